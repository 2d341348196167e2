"""What all Python tests share; helper functions stand in support.py."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings

import electionlab as el
from electionlab._util import system
from tests.waiting import ctrl_c_raises

#: What a test can ask for with ``@pytest.mark.needs(...)``: whether this system has it, and how the
#: reason for the skip names it. Linux has everything.
FEATURES = {
    "posix": (system.LINUX or system.MACOS, "POSIX signals, pipes, links or permissions"),
    "names": (not system.WINDOWS, "file names that Windows forbids"),
    "linux": (system.LINUX, "Linux"),
}

#: The main protocols of the six families, in lower case and without underscores. The names of
#: the museum's exhibits have "recipe" for ZooKeeper's.
FAMILIES = {"bully", "ring", "raft", "paxos", "multipaxos", "zab", "zkrecipe", "recipe", "lease"}

# Windows and macOS always have a display, on which Matplotlib would make a window for each figure.
os.environ["MPLBACKEND"] = "agg"
os.environ["MATPLOTLIBRC"] = os.devnull  # the tests measure text, so the user's fonts must stay out

# Reproducible, and without a database of its own in the checkout: a failure prints its example.
settings.register_profile(
    "electionlab",
    derandomize=True,
    database=None,
    deadline=None,
    print_blob=True,
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
)
settings.load_profile("electionlab")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rewrite", action="store_true", help="write what the docs' examples print into the docs"
    )
    parser.addoption(
        "--ci", action="store_true", help="obey the markers not_in_ci and cross_product"
    )


def part_for_ci(items: list[pytest.Item]) -> list[pytest.Item]:
    """Of a cross product, CI runs the first case and those that name one of `FAMILIES`."""
    kept, seen = [], set()
    for item in items:
        test, _, case = item.nodeid.removesuffix("]").partition("[")
        is_optional = item.get_closest_marker("cross_product") and test in seen
        seen.add(test)
        if is_optional and FAMILIES.isdisjoint(case.lower().replace("_", "").split("-")):
            continue
        if not item.get_closest_marker("not_in_ci"):
            kept.append(item)
    return kept


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("ci"):
        kept = part_for_ci(items)
        config.hook.pytest_deselected(items=list(set(items) - set(kept)))
        items[:] = kept
    for item in items:
        for mark in item.iter_markers("needs"):
            for present, name in map(FEATURES.__getitem__, mark.args):
                if not present:
                    item.add_marker(pytest.mark.skip(reason=f"needs {name}"))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Counts the skipped tests by their reason."""
    reasons = Counter(
        report.longrepr[2].removeprefix("Skipped: ")
        + (" (a whole file)" if report.when == "collect" else "")
        for report in terminalreporter.stats.get("skipped", [])
    )
    if reasons:
        terminalreporter.section("tests that do not apply here")
    for reason, count in reasons.most_common():
        terminalreporter.line(f"{count:5} {reason}")


@pytest.fixture
def only_the_catalogue_afterwards() -> Iterator[None]:
    """Forgets the protocols that a test has loaded from libraries."""
    known = dict(el.protocols.PROTOCOLS)
    yield
    el.protocols.PROTOCOLS.clear()
    el.protocols.PROTOCOLS.update(known)


@pytest.fixture(autouse=True, scope="session")
def _as_in_a_terminal() -> Iterator[None]:
    """A long call respects an ignored SIGINT, which tests in the background would inherit."""
    with ctrl_c_raises():
        yield
