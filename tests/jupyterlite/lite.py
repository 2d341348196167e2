"""Serves the site that dev/site.sh has built, and operates its JupyterLite."""

from __future__ import annotations

import contextlib
import functools
import http.server
import json
import threading
from collections.abc import Iterator
from typing import Any

import nbformat
from playwright.sync_api import Browser, Page

from tests.browser.pages import Watched
from tests.browser.views import expect_role, skip_to
from tests.support import ROOT
from tests.waiting import DEADLINE_S

SITE = ROOT / "build/site"
#: GitHub Pages serves a project's site below such a path, so no address may start at the root.
SUB_PATH = "/some/course"
TOUR = "00_tour_in_ten_minutes"
#: The tour's first code cell, which opens the debugger.
DEBUGGER = 2


class _Handler(http.server.SimpleHTTPRequestHandler):
    def translate_path(self, path: str) -> str:
        inside = path.startswith(f"{SUB_PATH}/")
        return super().translate_path(path.removeprefix(SUB_PATH) if inside else "/outside")

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def served() -> Iterator[str]:
    """Serves the site as plain files without special headers, and provides its address."""
    assert (SITE / "lite").exists(), "the site has no JupyterLite; build it: bash dev/site.sh"
    handler = functools.partial(_Handler, directory=str(SITE))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}{SUB_PATH}"
        finally:
            server.shutdown()


@contextlib.contextmanager
def offline(browser: Browser, site: str, **options: Any) -> Iterator[Watched]:
    """A new reader's page, which can reach only the site's host and fails if it tries another."""
    nowhere = {"server": "http://127.0.0.1:1", "bypass": "<-loopback>,127.0.0.1"}
    requests: list[str] = []
    with Watched(browser, proxy=nowhere, reduced_motion="reduce", **options) as watched:
        # Unlike the page, the context also sees the requests of the service worker.
        watched.context.on("request", lambda request: requests.append(request.url))
        # Python starts inside the page, and a cell may compute for a long time.
        watched.page.set_default_timeout(5 * 1000 * DEADLINE_S)
        yield watched
    host = site.removesuffix(SUB_PATH)
    foreign = {url for url in requests if not url.startswith((f"{host}/", "data:", "blob:"))}
    assert not foreign, f"the page asked other hosts: {foreign}"


def packages() -> set[str]:
    """The names of the Python packages that the site has."""
    lock = SITE / "lite/static/pyodide/pyodide-lock.json"
    return set(json.loads(lock.read_text(encoding="utf-8"))["packages"])


def address_of(site: str, notebook: str) -> str:
    return f"{site}/lite/lab/index.html?path=notebooks/{notebook}"


def run_cell(page: Page, number: int, source: str | None = None) -> nbformat.NotebookNode:
    """Runs a cell, after replacing its code if a source is given. Returns it with its outputs."""
    page.evaluate(
        """([number, source]) => {
            const notebook = jupyterapp.shell.currentWidget.content;
            notebook.activeCellIndex = number;
            if (source !== null) notebook.activeCell.model.sharedModel.setSource(source);
            window.done = null;
            const finish = () => window.done = notebook.widgets[number].model.toJSON();
            jupyterapp.commands.execute("notebook:run-cell").then(finish, finish);
        }""",
        [number, source],
    )
    return nbformat.from_dict(page.wait_for_function("window.done", polling=50).json_value())


def printed(cell: nbformat.NotebookNode) -> str:
    """The text that a cell has printed. It must not have raised an error."""
    assert [output for output in cell.outputs if output.output_type == "error"] == []
    return "".join(output.get("text", "") for output in cell.outputs)


def replace_the_leader(tour: Page) -> None:
    """Opens the tour's debugger, crashes the leader with a click, and skips to the next leader."""
    printed(run_cell(tour, DEBUGGER))
    skip_to(tour, "node 5 leads term 1")
    expect_role(tour, 5, "leader")
    tour.click("[data-node='5']")
    expect_role(tour, 5, "crashed")
    skip_to(tour, "leads term 2")
