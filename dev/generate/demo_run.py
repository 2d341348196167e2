#!/usr/bin/env python3
"""Records the election that dev/demo_page.py shows before the engine is compiled."""

from __future__ import annotations

import gzip
import re
from pathlib import Path

import electionlab as el
from electionlab.debugger import Session

COMMITTED = Path(__file__).resolve().parents[1] / "demo_run.jsonl.gz"


def recorded() -> bytes:
    """Five Raft nodes elect their first leader. The page opens there, so that it can be crashed."""
    cluster = el.Cluster(el.Raft(nodes=5), seed=7)
    cluster.run_until_leader(agreed=True)
    return Session(cluster).saved().opened_at(cluster.event_count).embedded().text.encode()


def is_fresh() -> bool:
    """Whether the committed run is today's. Which build of the engine recorded it may differ."""
    if not COMMITTED.exists():
        return False
    build = re.compile(rb'"(engine|source_hash)": "[^"]*"')
    return build.sub(b"", gzip.decompress(COMMITTED.read_bytes())) == build.sub(b"", recorded())


if __name__ == "__main__" and not is_fresh():
    COMMITTED.write_bytes(gzip.compress(recorded(), mtime=0))
