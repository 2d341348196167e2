"""Writes the saved trace, sweep and homework in tests/data/saved that later versions must read.

They go into a folder named after the version. Once that version is released, its folder is never
written again; see "Saved files outlive a release" in docs/reference/traces.md.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import electionlab as el

ROOT = Path(__file__).resolve().parents[2]


def main() -> int:
    tags = ["git", "tag", "--list", f"v{el.__version__}", el.__version__]
    if subprocess.check_output(tags, cwd=ROOT):
        print(f"{el.__version__} is released, so its files stay as they are", file=sys.stderr)
        return 1
    folder = ROOT / "tests" / "data" / "saved" / el.__version__
    folder.mkdir(parents=True, exist_ok=True)

    cluster = el.Cluster(el.Raft(["carol", "alice", "bob"]), seed=1, initial_leader="alice")
    cluster.run(until=20)
    cluster.crash("alice")
    cluster.run_until_leader(agreed=True)
    cluster.trace.save(folder / "trace.jsonl.gz")

    homework = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    homework.partition([1], [2, 3])
    homework.run(until=450)
    homework.trace.save(folder / "two_leaders.jsonl.gz")

    timeouts = {"election_timeout_ms": [(150, 200), (150, 300)]}
    el.sweep(el.Raft(3), over=timeouts, trials=10, seed=1).to_parquet(folder / "sweep.parquet")
    print(f"wrote {folder.relative_to(ROOT)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
