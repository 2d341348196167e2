"""What all Python tests share; helper functions stand in support.py."""

from __future__ import annotations

from collections.abc import Iterator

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
