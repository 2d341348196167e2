"""What all Python tests share; helper functions stand in support.py."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from hypothesis import HealthCheck, settings

import electionlab as el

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

#: What they wait for is done by other processes (servers, a browser, workers that are killed),
#: and a machine that is busy with something else may make them wait longer than they allow.
WITH_OTHER_PROCESSES = {
    "test_check_tools",
    "test_debugger_browser",
    "test_first_sight",
    "test_real_drills",
    "test_real_etcd",
    "test_real_existing",
    "test_real_zookeeper",
    "test_reality",
    "test_sweep_executors",
    "test_sweep_journal",
}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rewrite", action="store_true", help="write what the docs' examples print into the docs"
    )


@pytest.fixture
def only_the_catalogue_afterwards() -> Iterator[None]:
    """Forgets the protocols that a test has loaded from libraries."""
    known = dict(el.protocols.PROTOCOLS)
    yield
    el.protocols.PROTOCOLS.clear()
    el.protocols.PROTOCOLS.update(known)


@pytest.fixture(scope="session")
def browser() -> Iterator[Any]:
    """Chromium; a process can drive only one at a time."""
    from tests.browser.pages import chromium

    with chromium() as started:
        yield started


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Marks what a test needs, and retries tests that wait for other processes up to twice."""
    # This one compiles for two minutes. At the end, it would leave the other workers idle.
    items.sort(key=lambda item: item.name != "test_a_rebuilt_module_matches_the_native_engine")
    for item in items:
        if "browser" in getattr(item, "fixturenames", ()):
            item.add_marker(pytest.mark.browser)
        if item.path.stem in ("test_real_etcd", "test_real_existing", "test_real_zookeeper"):
            item.add_marker(pytest.mark.server)
        if item.path.stem in WITH_OTHER_PROCESSES:
            item.add_marker(pytest.mark.flaky(reruns=2, reruns_delay=2))
