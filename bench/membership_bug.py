"""How long the checker takes to find Raft's single-server membership bug of 2015.

    python bench/membership_bug.py

Unlike the museum's exhibit, this search cuts no links, lets every node run for election, and lets
any leader receive either command. Needs electionlab installed. Nothing here is a test.
"""

from __future__ import annotations

import time

import electionlab as el


def main() -> None:
    """Prints the result of the search, its CPU time and the run that it found."""
    start = time.process_time()
    result = el.check(
        el.RaftLog(4, mutations={"change_before_noop"}),
        ["leader_completeness"],
        initial_leader=1,
        commands=[el.actions.command("leader", "RemoveMember", member=node) for node in (1, 2)],
        bounds=el.checker.Bounds(elections=2, seconds=120),
        network="duplicating",
        symmetry=True,
        drop_stale=True,
        reduction="full",
        threads=2,
    )
    print(f"{result}\n  {time.process_time() - start:.1f} CPU seconds\n{result.counterexample}")


if __name__ == "__main__":
    main()
