"""The notebooks that start a real etcd reproduce their committed outputs."""

from __future__ import annotations

import sys

from tests.support import ROOT

sys.path.insert(0, str(ROOT / "dev/generate"))
import notebooks


def test_notebooks_with_a_server_reproduce_the_committed_outputs() -> None:
    books = list(filter(notebooks.uses_a_server, map(notebooks.read, notebooks.found())))
    assert books
    for committed in books:
        assert notebooks.differences(committed, notebooks.execute(committed)) == []
