"""The lab's Raft obeys the paper's rules at each event, and each planted bug breaks its rule."""

from __future__ import annotations

import json
import random
import re
from typing import Any

import pytest

import electionlab as el
from electionlab.studies.soak_testing.nemesis import KINDS, fault_schedule
from tests.python.protocols.raft_rules.events import Run
from tests.python.protocols.raft_rules.replay import first_violation

VARIANTS: list[dict[str, Any]] = [
    {},
    {"pre_vote": True, "check_quorum": True},
    {"leader_stickiness": True, "retry_interval_ms": 30, "backoff_limit_ms": 900},
    {"reads": "lease"},
    {"priorities": [3, 2, 1, 0], "priority_takeover": True},
    {"non_voters": [4], "witnesses": [3]},
    {"quorum": el.Quorum.weighted([2, 1, 1, 1])},
    {"failure_detector": True, "pre_vote": True},
    {"heartbeats_wait_for_disk": False, "election_timer_waits_for_disk": True},
    {"vote_requests_wait_for_disk": False},
    {"timeout_policy": "quantised", "leader_stickiness": True, "stickiness_by_ticks": True},
]
#: The rule that each exhibit's shortest failing run breaks first.
MUSEUM = {
    "double-vote": "one_vote_per_term",
    "vote-not-persisted": "one_vote_per_term",
    "vote-cleared-by-leader": "one_vote_per_term",
    "vote-cleared-on-step-down": "one_vote_per_term",
    "candidacy-not-persisted": "term_never_decreases",
    "two-term-variables": "term_never_decreases",
    "lost-disk-votes": "term_never_decreases",
    "quorum-of-one": "leader_has_quorum",
    "half-quorum": "leader_has_quorum",
    "answers-counted": "leader_has_quorum",
    "stale-grants-counted": "leader_has_quorum",
    "configuration-on-apply": "leader_has_quorum",
    "no-log-check": "vote_for_up_to_date_log",
    "length-only-log-check": "vote_for_up_to_date_log",
    "removed-server-campaigns": "only_voters_run",
    "figure-8": "commit_in_own_term",
    "commit-old-terms": "commit_in_own_term",
    "match-from-log-length": "commit_has_quorum",
    "learner-counted": "commit_has_quorum",
    "snapshot-forgets-members": "commit_has_quorum",
    "commit-beyond-new-entries": "commit_follows_leader",
    "truncate-on-stale-append": "acknowledged_entries_kept",
    "entries-not-persisted": "acknowledged_entries_kept",
    "change-before-noop": "one_configuration_at_a_time",
    "overlapping-changes": "one_configuration_at_a_time",
    "no-joint-consensus": "one_configuration_at_a_time",
    "unchecked-reads": "replaced_leaders_answer_no_read",
    "transfer-keeps-lease": "replaced_leaders_answer_no_read",
    "lease-clock-drift": "replaced_leaders_answer_no_read",
    "read-before-noop": "read_after_own_commit",
    # These break no rule, because a leader may be deposed or step down.
    "no-prevote": None,
    "one-bad-link": None,
    "removed-member-disrupts": None,
    "no-catch-up": None,
    # These break no rule, because failing to elect a leader is safe.
    "fixed-timeout": None,
    "prevote-ignores-lower-term": None,
    "longer-and-later-log-check": None,
    "precandidate-keeps-leader": None,
    # These break no rule, because leaders of different terms may overlap.
    "coarse-check-quorum": None,
    "check-quorum-off": None,
    # The shortest run ends before the node acts on its wrong members. A test below goes on.
    "install-ignores-members": None,
}


def run_with_faults(seed: int, ms: float = 3000, same_members: bool = False) -> el.Trace:
    """Runs one variant of either Raft under the random faults that it is meant to survive."""
    draw = random.Random(seed)
    options = dict(VARIANTS[seed // 2 % len(VARIANTS)])
    nodes = 4 if {"priorities", "witnesses", "quorum"} & set(options) else draw.randint(1, 5)
    spared = ["lost disk", *(["clock drift", "early timer"] if "reads" in options else [])]
    if seed % 2:
        options |= {"snapshot_threshold": draw.choice([0, 3]), "max_entries": draw.choice([1, 64])}
    protocol = (el.RaftLog if seed % 2 else el.Raft)(nodes, **options)
    faults = fault_schedule(
        protocol, protocol.labels, [kind for kind in KINDS if kind not in spared], ms, seed
    )
    if same_members:
        faults = [x for x in faults if not re.search("Voter|Learner|Member", str(dict(x)))]
    slow = [el.actions.set_disk(node, draw.choice([0, 30])) for node in range(1, nodes + 1)]
    cluster = el.Cluster(
        protocol,
        seed=seed,
        actions=[*slow, *faults],
        initial_leader=draw.choice([None, 1]),
        write_mode=draw.choice(["blocking", "pipelined"]),
    )
    cluster.run(until=ms)
    return cluster.trace


def broken_rule(trace: el.Trace) -> str | None:
    violation = first_violation(Run(trace))
    return violation and violation.rule


def assert_allowed(trace: el.Trace) -> None:
    assert first_violation(Run(trace)) is None
    # A violation with a note says that two nodes lead at once, which different terms may do.
    rows = map(json.loads, trace._row_lines())
    assert not [row for row in rows if row["kind"] == "violation" and "note" not in row]


@pytest.mark.parametrize("seed", range(2 * len(VARIANTS)))
def test_runs_under_random_faults_break_no_rule(seed: int) -> None:
    assert_allowed(run_with_faults(seed, same_members=seed % 3 == 0))


def test_a_node_that_has_lost_its_disk_breaks_no_rule() -> None:
    cluster = el.Cluster(el.RaftLog(3), seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.crash(1, restart_after_ms=10, lose_disk=True)
    cluster.run(until=1000)
    assert_allowed(cluster.trace)


def test_a_cluster_that_starts_in_different_terms_and_grows_breaks_no_rule() -> None:
    cluster = el.Cluster(el.RaftLog(4, voters=[1, 2, 3], terms=[1, 2, 3, 0]), seed=1)
    cluster.run_until_leader(agreed=True)
    cluster.add_member(4)
    cluster.run_for(100)
    cluster.crash("leader")
    cluster.run_for(600)
    assert_allowed(cluster.trace)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [name for name, e in el.museum.EXHIBITS.items() if "raft" in e.broken.name]
)
def test_a_museum_exhibit_breaks_its_rule(name: str) -> None:
    exhibit = el.museum.EXHIBITS[name]
    found = exhibit.check(exhibit.broken)
    assert broken_rule(el.museum.Shown(exhibit, found, found).run.cluster().trace) == MUSEUM[name]


def test_a_node_that_ignores_a_snapshots_members_is_caught_when_it_runs_for_election() -> None:
    protocol = el.RaftLog(3, mutations=["install_ignores_members"], snapshot_threshold=1)
    cluster = el.Cluster(protocol, seed=1, initial_leader=1)
    cluster.deliver_all()
    cluster.crash(3, restart_after_ms=400)
    for member in (3, 2):
        cluster.command(1, "AddLearner", member=member)
        cluster.run_for(100)
    cluster.run(until=700)
    cluster.crash(1)
    cluster.run(until=1200)
    assert broken_rule(cluster.trace) == "only_voters_run"
