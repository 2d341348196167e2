"""The fixtures of the tests of JupyterLite, and the report on the notebooks' cells."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from tests.browser.conftest import browser as browser
from tests.jupyterlite.lite import served


@pytest.fixture(scope="session")
def site() -> Iterator[str]:
    with served() as address:
        yield address


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Counts the cells that ran, names the slowest, and lists those that could not run."""
    stats = terminalreporter.stats
    cells = [
        cell
        for report in stats.get("passed", []) + stats.get("failed", [])
        for name, cell in report.user_properties
        if name == "cell"
    ]
    if not cells:
        return
    write = terminalreporter.write_line
    terminalreporter.section("the notebooks' cells in JupyterLite")
    ran = [cell for cell in cells if not cell["needs"]]
    write(f"{len(ran)} of {len(cells)} cells ran to their end. The slowest, in CPU seconds:")
    for cell in sorted(cells, key=lambda cell: -cell["cpu_s"])[:10]:
        stopped = f", until it needed {cell['needs']}" if cell["needs"] else ""
        write(f"{cell['cpu_s']:6.1f} {cell['name']}{stopped}")
    for library in sorted({cell["needs"] for cell in cells} - {None}):
        names = [cell["name"] for cell in cells if cell["needs"] == library]
        write(f"{len(names)} are not tested, because they need {library}: {' '.join(names)}")
