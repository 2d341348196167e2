"""The runs of public_reports.py in which the members change, or differ from each other."""

from __future__ import annotations

from typing import Any

from report_case import LATE_HEARTBEATS, Case, timeouts, writes

import electionlab as el
from electionlab.actions import at

SHORT_LEASE = {"lease_duration_ms": 10_000, "renew_deadline_ms": 7000}


def restarted(node: int, at_ms: float, **options: Any) -> list[el.actions.Action]:
    """Restarts a node with other options."""
    steps = (
        el.actions.crash(node),
        el.actions.set_options(node, **options),
        el.actions.restart(node),
    )
    return [at(at_ms, step) for step in steps]


MEMBER_CASES = {
    # Changing the members
    "consul#15940": Case(
        "next leader: {failover_ms}",
        {
            "": {"actions": [at(1500, el.actions.command(1, "RemoveMember", member=2))]},
            "if it is not removed": {},
        },
        [
            at(1000, el.actions.crash(2)),
            at(2000, el.actions.crash(1)),
            at(2000, el.actions.restart(2)),
        ],
        cluster={"protocol": el.RaftLog(3)},
    ),
    "moby#34384": Case(
        "no leader for {no_leader_ms}",
        {
            "": {},
            "if it hands over first": {
                "actions": [at(900, el.actions.command(1, "TransferLeadership", to=2))]
            },
        },
        [at(1000, el.actions.command("leader", "RemoveMember", member=1))],
        run_ms=3000,
        cluster={"protocol": el.RaftLog(2)},
    ),
    "etcd-io/raft#83": Case(
        "{leader} leads",
        {"": el.RaftLog(3, mutations=["removed_leader_stays"]), "if it steps down": el.RaftLog(3)},
        [at(1000, el.actions.command(1, "RemoveMember", member=1))],
        run_ms=5000,
    ),
    "redis#2989": Case(
        "no leader for {no_leader_ms}",
        {
            "": {"actions": [at(1000, el.actions.crash(2))]},
            "one at a time": {"actions": [at(3000, el.actions.crash(2))]},
        },
        [
            at(1000, el.actions.crash(1)),
            at(2000, el.actions.command("leader", "ChangeVoters", voters=[2, 3, 4])),
        ],
        cluster={"protocol": el.RaftLog(6, non_voters=[4, 5, 6])},
    ),
    "braft#292": Case(
        "the follower has {committed} values",
        {
            "": {},
            "after a fourth write": {
                "actions": [at(4000, el.actions.command(1, "Propose", value=3))]
            },
            "if the leader reads the rejection": el.RaftLog(3, mutations=["lost_disk_votes"]),
        },
        [
            *writes(3, 50),
            at(1000, el.actions.crash(3)),
            at(1100, el.actions.restart(3, lose_disk=True)),
        ],
        run_ms=5000,
        cluster={
            "protocol": el.RaftLog(3, mutations=["lost_disk_votes", "rejected_heartbeat_ignored"])
        },
    ),
    # Members that differ
    "etcd#8501": Case(
        "next leader: {failover_ms}",
        {
            "": el.RaftLog(3, mutations=["prevote_ignores_lower_term"]),
            "if stale PreVotes are answered": el.RaftLog(3),
        },
        [
            *restarted(2, 200, pre_vote=True),
            at(400, el.actions.isolate(3)),
            *writes(1),
            *restarted(3, 2000, pre_vote=True),
            at(2000, el.actions.crash(1)),
            at(2020, el.actions.heal()),
        ],
    ),
    "ra#256": Case(
        "next leader: {failover_ms}",
        {
            "": {"options": {3: {"version": 1, "accepted_versions": [1]}}},
            "if the old member accepts version 2": {"options": {3: {"version": 1}}},
        },
        [at(1000, el.actions.crash(1))],
        cluster={"protocol": el.RaftLog(3, pre_vote=True, version=2, accepted_versions=[2])},
    ),
    "ClickHouse#100051": Case(
        "{leader} leads",
        {"": {"options": {4: {"election_timeout_ms": (600, 800)}}}, "with equal timeouts": {}},
        [at(1000, el.actions.pause(1, resume_after_ms=800))],
        run_ms=5000,
        cluster={"protocol": timeouts(1000, 2000, 4)},
    ),
    "vault#14153": Case(
        "leaderships: {leaderships}",
        {
            "": {},
            "with a longer timeout at first": {
                "actions": [
                    at(2000, el.actions.set_options(3, election_timeout_ms=(3000, 6000))),
                    at(6000, el.actions.set_options(3, election_timeout_ms=(150, 300))),
                ]
            },
        },
        [*LATE_HEARTBEATS, at(1000, el.actions.crash(3, restart_after_ms=2000))],
        cluster={"protocol": el.Raft(3)},
    ),
    "kubernetes#47671": Case(
        "two leaders for {split_brain_ms}",
        {
            "": {"options": {2: {**SHORT_LEASE, "mutations": ["own_lease_duration"]}}},
            "if it uses the leader's duration": {"options": {2: SHORT_LEASE}},
        },
        [at(5000, el.actions.isolate(1))],
        run_ms=60_000,
        cluster={
            "protocol": el.KubernetesLease(2, lease_duration_ms=30_000, renew_deadline_ms=20_000)
        },
    ),
}
