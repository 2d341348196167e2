#!/usr/bin/env python3
"""Clicks through the debugger with every protocol, and saves a screenshot of each.

    dev/generate/screenshots.py [NAME...] [--nodes N] [--dark] [--width PIXELS] [--docs]
    dev/generate/screenshots.py --notebooks [02 05]
    dev/generate/screenshots.py --thumbnails

The screenshots go to build/debugger. Each one shows a failover, after one click has crashed the
leader and another has dropped a message. With --docs, it writes those in docs/images instead.
With --notebooks, it runs the widgets of the notebooks in JupyterLab, and stores a still picture of
each in its notebook, taken at its telling moment.
With --thumbnails, it writes docs/images/thumbnails, with one picture of each story and article.
"""

from __future__ import annotations

import argparse
import io
import sys
import tempfile
from pathlib import Path
from typing import Any

import nbformat
import notebooks
import small_png
from PIL import Image, ImageChops, ImageOps

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

import electionlab as el  # noqa: E402
from electionlab.classroom import articles, pages  # noqa: E402
from electionlab.debugger import Session  # noqa: E402
from tests.browser.jupyter import jupyterlab, notebook, open_notebook  # noqa: E402
from tests.browser.pages import SCREENSHOTS, Watched, chromium  # noqa: E402
from tests.browser.views import choose, command, compare, partition  # noqa: E402

DOCS = ROOT / "docs" / "images"


def session_in_progress(name: str, nodes: int) -> Session:
    """A run that has elected a leader and has messages in flight."""
    kind = el.protocols.PROTOCOLS[name]
    cluster = el.Cluster(kind(nodes=nodes), seed=7)
    if not kind.about["fails_over"]:  # it elects only once, so stop during that election
        cluster.run(max_events=2 * nodes + 2)
        return Session(cluster)
    cluster.run_until_leader(agreed=True)
    cluster.run(lambda c: sum(p.kind == "message" for p in c.pending) > 1, max_events=200)
    return Session(cluster)


def cause_failover(watched: Watched, session: Session) -> None:
    """Clicks as a teacher would: crash the leader, drop a message, let the others find out."""
    page, cluster = watched.page, session.cluster
    leader = cluster.leader
    if leader:
        choose(page, f"[data-node='{leader}']", "crash")
        page.wait_for_selector(f"[data-node='{leader}'][aria-label*=down]")
    if page.locator("[data-message]").count():
        page.dispatch_event("[data-message]", "click")  # in a large cluster, a node may cover it
        page.click(".el-menu button:has-text('drop')")
    elected = cluster.event_count + (6 if type(cluster.protocol).about["fails_over"] else 0)

    def busy(cluster: el.Cluster) -> bool:
        campaigning = any(n.role == "candidate" for n in cluster.nodes.values())
        in_flight = sum(p.kind == "message" for p in cluster.pending)
        return campaigning and in_flight > 2 and cluster.event_count > elected

    cluster.run(busy, max_events=400)
    if cluster.pending:
        page.click("[data-do=step]")
        page.wait_for_function(f"document.querySelector('[max=\"{cluster.event_count}\"]')")
    service = len(cluster.labels) if len(cluster.labels) > cluster.protocol.nodes else ""
    page.select_option("[aria-label=node]", str(service))
    page.mouse.move(0, 0)
    page.wait_for_timeout(400)


def write_docs(browser: Any) -> None:
    """The screenshots of docs/guides/debugger.md."""
    with (
        tempfile.TemporaryDirectory() as folder,
        Watched(browser, viewport={"width": 1280, "height": 720}, color_scheme="light") as watched,
    ):
        cluster = el.Cluster(el.Raft(5), seed=7)
        cluster.run(until=300)
        cluster.trace.to_html(Path(folder, "raft.html"))
        watched.page.goto(f"{Path(folder, 'raft.html').as_uri()}#1@188")
        watched.page.wait_for_selector(".el-caption:not(:empty)")
        small_png.write(watched.page.screenshot(), DOCS / "debugger_simple.png")
    view = {"width": 1280, "height": 720}
    with Watched(browser, viewport=view, color_scheme="light") as watched:
        session = session_in_progress("raft", 5)
        watched.show(session)
        cause_failover(watched, session)
        small_png.write(watched.page.screenshot(), DOCS / "debugger.png")
    with Watched(browser, viewport=view, color_scheme="light") as watched:
        session = session_in_progress("zk_recipe", 4)
        watched.show(session)
        cause_failover(watched, session)
        small_png.write(watched.page.screenshot(), DOCS / "debugger_service.png")
    with Watched(browser, viewport=view, color_scheme="light") as watched:
        session = session_in_progress("raft", 5)
        watched.show(session)
        page = watched.page
        command(page, "Branches", "fork here")
        partition(page, "5 4 | 1 2 3")
        page.wait_for_selector("[data-key='cut 1 4']", state="attached")
        page.keyboard.press("n")
        page.wait_for_selector(".el-standing.el-harm")
        session.branches[0].run(until=session.cluster.now)
        compare(page)
        page.wait_for_selector("[data-since=there] >> nth=0")
        page.wait_for_timeout(300)
        small_png.write(page.screenshot(), DOCS / "debugger_branches.png")


def write_readme(browser: Any) -> None:
    """The README's picture of the live page: the election after a leader's crash."""
    cluster = el.Cluster(el.Raft(5), seed=3)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(140)
    cluster.crash("leader")
    cluster.run_until_new_leader()
    moment_ms = cluster.now - 4  # the votes are in flight
    view = {"width": 1100, "height": 620}
    with (
        tempfile.TemporaryDirectory() as folder,
        Watched(browser, viewport=view, color_scheme="light", device_scale_factor=1.5) as watched,
    ):
        cluster.trace.to_html(path := Path(folder, "raft.html"))
        watched.page.goto(f"{path.as_uri()}#1@{moment_ms}")
        watched.page.wait_for_selector(".el-caption:not(:empty)")
        small_png.write(watched.page.screenshot(animations="disabled"), DOCS / "live_page.png")


def write_logs(browser: Any) -> None:
    """The screenshot of replicated logs in docs/guides/debugger.md."""
    cluster = el.Cluster(el.RaftLog(nodes=5, voters=[1, 2, 3]), seed=1, initial_leader=1)
    cluster.deliver_all()
    cluster.command(1, "Propose", value=101)
    cluster.run_for(100)
    cluster.fire(2, "election")
    cluster.run_for(40)
    cluster.command(2, "AddLearner", member=4)
    cluster.run_for(100)
    cluster.command(2, "Propose", value=102)
    cluster.run_for(3)
    view = {"width": 1280, "height": 720}
    with Watched(browser, viewport=view, color_scheme="light", reduced_motion="reduce") as watched:
        watched.show(Session(cluster), view="simple")
        watched.page.wait_for_selector(".el-cell >> text=102")
        small_png.write(watched.page.screenshot(), DOCS / "debugger_logs.png")


def write_playground(browser: Any) -> None:
    """The picture of docs/teaching/playground.md: a trial on a laptop, and the start on a phone."""
    shown = (
        (1280, 720, "timeout=150-151&trial=838&at=221"),
        (390, 1000, "at=600"),
    )
    picture = Image.new("RGB", (1280 + 30 + 280, 720), "#d5d9df")
    with tempfile.TemporaryDirectory() as folder:
        el.classroom.write_playground(path := Path(folder, "playground.html"))
        for left, (width, height, address) in zip((0, 1310), shown, strict=True):
            with Watched(browser, viewport={"width": width, "height": height}) as watched:
                watched.page.goto(f"{path.as_uri()}#{address}")
                watched.page.wait_for_selector(".el-histogram[aria-busy=false]")
                watched.page.wait_for_selector(".el-caption:not(:empty)")
                shot = Image.open(io.BytesIO(watched.page.screenshot()))
            picture.paste(shot.resize((width * 720 // height, 720)), (left, 0))
    small_png.write(picture, DOCS / "playground.png")


def write_thumbnail(page: Any, selector: str, name: str, size: tuple[int, int]) -> None:
    """Saves a picture of an element, padded to ``size`` so that the cards in a row line up."""
    shot = Image.open(io.BytesIO(page.locator(selector).screenshot(animations="disabled")))
    # The box is rounded up to whole pixels, so its last rows can show the element below.
    shot = shot.crop((0, 0, shot.width, shot.height - 4))
    paper = shot.getpixel((0, 0))
    drawn = ImageChops.difference(shot, Image.new(shot.mode, shot.size, paper)).getbbox()
    small = ImageOps.pad(shot.crop(drawn), size, color=paper)
    small_png.write(small, DOCS / "thumbnails" / f"{name}.png")


def write_articles(browser: Any) -> None:
    """The thumbnail of each article, which shows the lanes of one of its figures."""
    shown = {"same_timeout": 150, "votes": 2, "fenced": 440}
    view = {"width": 390, "height": 780}
    with (
        tempfile.TemporaryDirectory() as folder,
        Watched(browser, viewport=view, color_scheme="light", device_scale_factor=2) as watched,
    ):
        page = watched.page
        for name, (key, value) in zip(pages.ARTICLES, shown.items(), strict=True):
            page.goto(pages.write_article(name, Path(folder)).as_uri())
            position = articles.FIGURES[key].values.index(value)
            page.fill(f"#{key} .el-control input", str(position))
            page.wait_for_selector(f"#{key}[aria-busy=false]")
            write_thumbnail(page, f"#{key} .el-lanes", name, (700, 380))


def run_in_first_cell(page: Any, source: str) -> None:
    """Replaces the code of a notebook's first cell, and runs it. It must not raise an error."""
    outputs = page.evaluate(
        """async source => {
            const notebook = jupyterapp.shell.currentWidget.content;
            notebook.activeCellIndex = 0;
            notebook.activeCell.model.sharedModel.setSource(source);
            await jupyterapp.commands.execute("notebook:run-cell");
            return notebook.widgets[0].model.toJSON().outputs;
        }""",
        source,
    )
    assert all(output["output_type"] != "error" for output in outputs), outputs


def go_to_telling_moment(widget: Any) -> None:
    """Brings a widget to the moment that its still shows.

    A run that opens at its start goes to its last sentence, which is the end of a story or of the
    first election. In the full view, it goes to its first leader. Any other run stays where the
    cell has left it.
    """
    widget.locator("[data-node][transform]").first.wait_for(state="attached")
    if widget.locator(".el-scene .el-clock").all_inner_texts() == ["0 ms"]:
        for _ in range(20):  # a run in which nobody wins has no last sentence
            widget.locator(".el-skip").click()
            if widget.locator(".el-main.el-ready").count():
                break
    elif widget.locator(".el-time", has_text="event 0 of").count():
        widget.locator(".el-full").press("n")
        widget.locator(".el-time", has_not_text="event 0 of").wait_for()
    if widget.locator(".el-clock").all_inner_texts() == ["0 ms"]:
        raise ValueError("the widget's run ends at 0 ms, so it has no moment to show")
    widget.page.mouse.move(0, 0)


def write_stills(browser: Any, prefixes: list[str]) -> None:
    """Stores a screenshot of each widget, for readers who preview a notebook without running it."""
    names = [path.name for path in notebooks.found()]
    for prefix in prefixes:
        if not any(name.startswith(prefix) for name in names):
            raise SystemExit(f"--notebooks {prefix}: must be the start of one of {names}")
    options = {"device_scale_factor": 1.5, "reduced_motion": "reduce"}
    with (
        tempfile.TemporaryDirectory() as folder,
        jupyterlab(Path(folder)) as address,
        Watched(browser, viewport={"width": 1000, "height": 1800}, **options) as watched,
    ):
        page = watched.page
        notebook(Path(folder, "stills.ipynb"), "")
        open_notebook(page, address.format(file="stills.ipynb"))
        page.evaluate("jupyterapp.shell.collapseLeft()")
        for path in notebooks.found():
            book = notebooks.read(path)
            cells = [cell for cell in book.cells if cell.cell_type == "code"]
            while cells and not notebooks.has_tag(cells[-1], "widget"):
                cells.pop()
            if not cells or not path.name.startswith(tuple(prefixes) or ""):
                continue
            for cell in cells:
                run_in_first_cell(page, cell.source)
                if notebooks.has_tag(cell, "widget"):
                    widget = page.locator(".jp-OutputArea-output:has(.el-frame)").last
                    go_to_telling_moment(widget)
                    page.wait_for_timeout(1000)  # for the fonts and the first transition
                    width_px = round(widget.bounding_box()["width"])
                    notebooks.set_still(cell, widget.screenshot(), width_px)
            nbformat.write(book, path)
            print(f"{path.name}: written, {path.stat().st_size / 1000:.0f} kB", flush=True)


#: The sentence of each story that its thumbnail shows, and how many ms after its start.
MOMENTS = {
    "bully": (4, 3), "ring": (5, 4), "raft": (3, 6), "split_vote": (4, 9),
    "partition": (6, 0), "paxos": (4, 2), "zookeeper": (3, 3), "lease": (6, 4),
}  # fmt: skip


def write_stories(browser: Any) -> None:
    """The thumbnail of each story."""
    stories = el.classroom.stories
    size = {"width": 390, "height": 760}
    with (
        tempfile.TemporaryDirectory() as folder,
        Watched(browser, viewport=size, color_scheme="light", device_scale_factor=2) as watched,
    ):
        page, path = watched.page, Path(folder, "stories.html")
        stories.write_stories(path)
        for number, (name, tell) in enumerate(stories.STORIES.items(), 1):
            story, (sentence, later_ms) = tell(), MOMENTS[name]
            event = list(story.sentences.values())[sentence]
            columns = story.trace._columns
            ms = columns["time_ns"][columns["step"] == event][0] / 1e6 + later_ms + 0.01
            page.goto("about:blank")
            page.goto(f"{path.as_uri()}#{number}@{ms}")
            page.wait_for_selector(".el-caption:not(:empty)")
            write_thumbnail(page, ".el-scene-ring", name, (640, 640))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="protocols; all if none is named")
    parser.add_argument("--nodes", type=int, default=5)
    parser.add_argument("--dark", action="store_true")
    parser.add_argument("--width", type=int, default=1280)
    parser.add_argument("--docs", action="store_true")
    parser.add_argument("--notebooks", nargs="*", metavar="PREFIX", help="all if none is named")
    parser.add_argument("--thumbnails", action="store_true")
    chosen = parser.parse_args()
    names = chosen.names or list(el.protocols.PROTOCOLS)
    scheme = "dark" if chosen.dark else "light"
    with chromium() as browser:
        if chosen.notebooks is not None:
            write_stills(browser, chosen.notebooks)
            return 0
        if chosen.thumbnails:
            write_stories(browser)
            write_articles(browser)
            return 0
        if chosen.docs:
            write_docs(browser)
            write_readme(browser)
            write_logs(browser)
            write_playground(browser)
            return 0
        for name in names:
            session = session_in_progress(name, chosen.nodes)
            view = {"width": chosen.width, "height": 720}
            with Watched(browser, viewport=view, color_scheme=scheme) as watched:
                watched.show(session)
                cause_failover(watched, session)
                watched.screenshot(f"{name}-{chosen.nodes}-{scheme}-{chosen.width}")
                print(name, session.cluster, *watched.errors)
                if watched.errors:
                    return 1
    print(f"look at them: {SCREENSHOTS.relative_to(ROOT)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
