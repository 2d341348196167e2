"""Runs every cell of every notebook in JupyterLite, and compares it with the committed output.

A cell may stop only because it needs a library that this build of the site lacks. It must not
fail. The report at the end lists those cells as NOTEBOOK[EXECUTION COUNT].
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import nbformat
import pytest
from playwright.sync_api import Page

from tests.browser.jupyter import open_notebook
from tests.jupyterlite.lite import address_of, offline, packages
from tests.support import ROOT

sys.path.insert(0, str(ROOT / "dev/generate"))
import notebooks
from jupyterlite import ONLY_IN_RELEASE


def cpu_seconds(chromium: Any) -> float:
    """The CPU time of Chromium's pages. Unlike the clock, it does not depend on other programs."""
    processes = chromium.send("SystemInfo.getProcessInfo")["processInfo"]
    return sum(process["cpuTime"] for process in processes if process["type"] == "renderer")


@pytest.fixture(scope="module")
def page(site: str, browser: Any) -> Iterator[Page]:
    """One kernel for all notebooks, because starting one takes longer than most notebooks."""
    with offline(browser, site) as watched:
        open_notebook(watched.page, address_of(site, notebooks.found()[0].name))
        yield watched.page


def execute(page: Page, source: str) -> list[nbformat.NotebookNode]:
    """Sends code to the page's kernel, and returns its outputs."""
    page.evaluate(
        """code => {
            const kernel = jupyterapp.shell.currentWidget.sessionContext.session.kernel;
            const request = kernel.requestExecute({ code, stop_on_error: false }), messages = [];
            window.done = null;
            request.onIOPub = ({ header, content }) => messages.push({ header, content });
            request.done.then(({ content }) =>
                window.done = JSON.stringify([content.status, messages]));
        }""",
        source,
    )
    status, messages = json.loads(page.wait_for_function("window.done", polling=100).json_value())
    assert status == "ok", messages  # or else "Run All" would stop here
    kinds = ("stream", "display_data", "execute_result", "error")
    return [nbformat.v4.output_from_msg(m) for m in messages if m["header"]["msg_type"] in kinds]


@pytest.mark.parametrize("path", notebooks.found(), ids=lambda path: path.stem)
def test_notebook_prints_its_committed_outputs_in_the_browser(
    path: Path, page: Page, browser: Any, record_property: Any
) -> None:
    chromium = browser.new_browser_cdp_session()
    expected, found = {}, {}
    assert execute(page, "%reset -f") == []
    for committed in notebooks.read(path).cells:
        if committed.cell_type != "code":
            continue
        cell = nbformat.from_dict(committed)
        began = cpu_seconds(chromium)
        cell.outputs = execute(page, cell.source)
        cpu_s = cpu_seconds(chromium) - began
        notebooks.drop_widgets(cell)
        name = f"{path.name[:2]}[{cell.execution_count}]"
        expected[name], found[name], needs = notebooks.compared_without_libraries(committed, cell)
        assert needs in {None, *ONLY_IN_RELEASE} - packages(), name
        record_property("cell", {"name": name, "cpu_s": cpu_s, "needs": needs})
    assert found == expected
