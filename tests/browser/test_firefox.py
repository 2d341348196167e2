"""The lesson and a homework in Debian's Firefox, with real clicks and keys and in real time."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from tests.browser.pages import SCREENSHOTS
from tests.waiting import DEADLINE_S, wait_until

pytestmark = [
    pytest.mark.not_in_ci,
    # Marionette leaves files open, and uses parts of Python that are deprecated.
    pytest.mark.filterwarnings("ignore::ResourceWarning", "ignore::DeprecationWarning"),
]
ENTER, RIGHT = "\ue007", "\ue014"  # WebDriver's codes


class Firefox:
    def __init__(self, driver: Any, folder: Path) -> None:
        self.driver, self.kit, self.downloads = driver, folder / "students", folder / "downloads"

    def open(self, name: str) -> None:
        self.driver.navigate(f"{self.kit.as_uri()}/{name}")

    def click(self, selector: str) -> None:
        self.driver.find_element("css selector", selector).click()

    def type(self, keys: str) -> None:
        self.driver.actions.sequence("key", "keyboard").send_keys(keys).perform()

    def wait_for(self, selector: str, words: str) -> None:
        script = "return document.querySelector(arguments[0])?.textContent ?? ''"
        wait_until(
            lambda: words in " ".join(self.driver.execute_script(script, [selector]).split()),
            f"{selector} says {words!r}",
        )

    def play_story(self, number: int) -> None:
        """Opens a story from the first page, pauses it, and goes through it with the arrow key."""
        story = list(el.classroom.stories.STORIES.values())[number - 1]()
        first, *others = story.sentences
        self.open("index.html")
        self.click(f"a[href='stories.html#{number}']")
        self.wait_for(".el-caption", first)
        self.type(" ")
        for sentence in others:
            self.type(RIGHT)
            self.wait_for(".el-caption", sentence)
        self.screenshot(f"story-{number}")

    def screenshot(self, name: str) -> None:
        SCREENSHOTS.mkdir(parents=True, exist_ok=True)
        picture = self.driver.screenshot(format="binary", full=False)
        (SCREENSHOTS / f"firefox-{name}.png").write_bytes(picture)


@pytest.fixture
def firefox(tmp_path: Path) -> Iterator[Firefox]:
    program = shutil.which("firefox-esr") or pytest.skip("it needs Debian's firefox-esr")
    from marionette_driver.marionette import Marionette

    el.classroom.write_course(tmp_path)
    (tmp_path / "downloads").mkdir()
    prefs = {"browser.download.folderList": 2, "browser.download.dir": str(tmp_path / "downloads")}
    log = str(tmp_path / "firefox.log")
    driver = Marionette(bin=program, headless=True, prefs=prefs, gecko_log=log)
    try:
        driver.start_session()
        driver.timeout.implicit = DEADLINE_S
        driver.set_window_rect(width=1280, height=800)
        started = Firefox(driver, tmp_path)
        yield started
        started.screenshot("last")
    finally:
        driver.cleanup()


def test_the_lesson_gives_the_answers_of_the_handout(firefox: Firefox) -> None:
    firefox.play_story(1)
    firefox.click("[data-node='5'] .el-halo")
    firefox.wait_for(".el-caption", "Every live node follows node 5")

    firefox.play_story(3)
    firefox.driver.find_element("css selector", ".el-play[aria-label=Play]")  # it has stopped
    firefox.click(".el-is-leader .el-halo")
    firefox.wait_for(".el-caption", "leads term 3")
    firefox.click(".el-is-leader .el-halo")
    firefox.wait_for(".el-standing", "2 of 5")
    firefox.screenshot("no-majority")
    firefox.click("[data-node='5'] .el-halo")
    firefox.wait_for(".el-caption", "Every live node follows")

    for number in (4, 5, 8):
        firefox.play_story(number)
    firefox.open("playground.html#timeout=150-151")
    firefox.click(".el-run-many")
    firefox.wait_for(".el-standing", "split")
    firefox.driver.find_element("css selector", "[data-bin]")
    firefox.screenshot("playground")


def test_a_homework_that_was_saved_twice_passes(firefox: Firefox) -> None:
    seeds = {"Ann Lée": 101, "bob": 102}
    el.classroom.write_homework(firefox.kit / "week3.html", "two_leaders", seeds=seeds)
    firefox.open("week3.html")
    firefox.click(".el-student")
    firefox.type(f"Ann Lée{ENTER}")
    firefox.wait_for(".el-checklist", "101")
    firefox.wait_for(".el-caption", "Every live node follows")
    for target in (".el-split", ".el-is-leader .el-halo", ".el-main"):
        firefox.click(target)
    firefox.wait_for(".el-verdict", "Solved")
    firefox.screenshot("homework")

    def saved() -> int:
        return sum(path.stat().st_size > 0 for path in firefox.downloads.glob("*.jsonl"))

    for count in (1, 2):
        firefox.click(".el-save")
        wait_until(lambda count=count: saved() == count, "the run is saved")
    grades = el.classroom.grade(firefox.downloads, "two_leaders", seeds=seeds)
    print(*(one.file for one in grades))
    assert [(one.who, one.passed) for one in grades] == [("Ann Lée", True)] * 2
