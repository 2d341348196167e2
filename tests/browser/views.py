"""Operates the debugger's two views. Every function waits for the state that it needs."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from playwright.sync_api import expect

from tests.waiting import wait_until


def expect_text(page: Any, selector: str, text: str | re.Pattern[str]) -> None:
    """Waits until the first element that matches the selector contains the text."""
    expect(page.locator(selector).first).to_contain_text(text)


def expect_role(page: Any, node: int, text: str) -> None:
    """Waits until the accessible name of a node, which includes its role, contains the text."""
    label = re.compile(re.escape(text))
    expect(page.locator(f"[data-node='{node}']").first).to_have_attribute("aria-label", label)


# --- the full view --------------------------------------------------------------------------------


def expect_event(page: Any, event: int) -> None:
    expect_text(page, ".el-time", re.compile(f"^event {event} of"))


def choose(page: Any, target: str, entry: str) -> None:
    """Clicks an element, and then an entry of the menu that opens.

    The ring replaces its messages when the rows of the log arrive, shortly after an event. So never
    force a click, because a forced click fails if its element has just been replaced.
    """
    page.locator(target).first.click()
    page.locator(".el-menu button", has_text=re.compile(entry)).first.click()
    expect(page.locator(".el-menu")).to_have_count(0)


def open_menu(page: Any, name: str) -> None:
    """Opens a menu of the toolbar."""
    page.click(f"[data-menu={name}]")


def command(page: Any, menu: str, entry: str) -> None:
    choose(page, f"[data-menu={menu}]", entry)


def compare(page: Any) -> None:
    """Shows the first of the other branches beside this one."""
    open_menu(page, "Branches")
    page.select_option("[data-do=compare]", index=1)


def set_speed(page: Any, ms_per_second: int) -> None:
    open_menu(page, "Run")
    page.select_option("[data-do=speed]", str(ms_per_second))


def partition(page: Any, groups: str) -> None:
    open_menu(page, "Network")
    page.fill("[aria-label='partition groups']", groups)
    page.keyboard.press("Enter")


def open_commands(page: Any, node: int) -> None:
    """Opens the part of a node's menu that has its commands and the stepping actions."""
    page.dispatch_event(f"[data-node='{node}']", "click")
    page.click(".el-menu summary")


def download(page: Any, button: str, path: Path) -> Path:
    with page.expect_download() as given:
        command(page, "Page", f"^save.* {button}$")
    given.value.save_as(path)
    return path


# --- the simple view ------------------------------------------------------------------------------


def caption(page: Any) -> str:
    """The current sentence, once the view has loaded."""
    page.wait_for_selector(".el-scene .el-standing b")
    return str(page.inner_text(".el-caption")).replace("\u00a0", " ")


def expect_caption(page: Any, text: str) -> None:
    expect_text(page, ".el-caption", text)


def skip(page: Any) -> None:
    """Goes to the next sentence, and waits for the part of the run that this may load."""
    page.click(".el-skip")
    page.wait_for_function("() => !window.unanswered")


def skip_to(page: Any, text: str) -> None:
    """Pauses the animation, and skips forward to the sentence that contains the text."""
    if text in caption(page):
        return
    if page.get_attribute(".el-play", "aria-label") == "Pause":
        page.click(".el-play")
    for _ in range(16):
        skip(page)
        if text in caption(page):
            return
    raise AssertionError(f"no sentence contains {text!r}; the last one is {caption(page)!r}")


def play_until(page: Any, text: str) -> None:
    """Advances a paused clock in small steps, until the sentence contains the text."""
    clock = page.locator("body").page.clock  # this also works for a frame
    wait_until(lambda: text in caption(page) or clock.run_for(200), f"it shows {text!r}")


def play_until_shown(page: Any, selector: str) -> None:
    """Advances a paused clock in small steps, until the page has a matching element."""
    wait_until(lambda: page.locator(selector).count() or page.clock.run_for(50), selector)
