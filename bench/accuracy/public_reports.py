"""The runs behind docs/validation/public_reports.md: failed elections in real systems, simulated.

>>> import public_reports
>>> print(public_reports.CASES["moby#25275"].measured())
no leader for 20 s
with five managers: 163 ms

`python dev/generate/report_images.py` runs all of them, and updates the page and its figures.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from report_case import LATE_HEARTBEATS, Case, timeouts, writes
from reports_on_members import MEMBER_CASES

import electionlab as el
from electionlab.actions import at

# --- the cases, in the order of the page ----------------------------------------------------------

Options = Mapping[str, Any]

NOBODY: Options = {"initial_leader": None}
#: Node 3's timers run out before those of the others.
HASTY: Options = {"machines": {3: el.Machine(clock_drift_ppm=500_000)}}
HASHICORP: Options = el.presets["hashicorp_raft"].options
KRAFT: Options = el.presets["kafka_kraft"].options
ZOOKEEPER: Options = el.presets["zookeeper"].options
#: HashiCorp's times with `raft_multiplier` 5.
PATIENT = el.presets["hashicorp_raft"].from_settings(
    7, heartbeat_timeout_ms=5000, leader_lease_timeout_ms=2500
)
CHECKED: Options = {"pre_vote": True, "check_quorum": True}
PAUSE: Options = {"partition_handling": "pause_minority"}
#: Last log entries. In the first case node 2 lacks one entry, and in the second node 3 lacks seven.
BEHIND = [[1] * 5, [1] * 4, [1] * 5]
OLD = [[1] * 9, [1] * 9, [1, 1]]
#: Kubernetes' API server, the actor after two members.
SHORT_OUTAGE = el.actions.crash(3, restart_after_ms=20_000)
OPENSHIFT: Options = {
    "lease_duration_ms": 137_000,
    "renew_deadline_ms": 107_000,
    "retry_period_ms": 26_000,
}


CASES = {
    # No leader, or a late one
    "moby#25275": Case(
        "no leader for {no_leader_ms}",
        {"": el.Raft(3), "with five managers": el.Raft(5)},
        [at(1000, el.actions.crash(1)), at(1000, el.actions.crash(2))],
    ),
    "redis#6424": Case(
        "next leader: {failover_ms}",
        {"": el.Raft(4, non_voters=[2, 3, 4]), "if all vote": el.Raft(4)},
        [at(1000, el.actions.crash(1))],
    ),
    "jraft#993": Case(
        "next leader: {failover_ms}",
        {
            "": el.Raft(3, logs=BEHIND, priorities=[100, 100, 0]),
            "priority 1 instead of 0": el.Raft(3, logs=BEHIND, priorities=[100, 100, 1]),
        },
        [at(1000, el.actions.crash(1))],
    ),
    "async-raft#50": Case(
        "first leader: {first_leader_ms}",
        {"": timeouts(200, 200, 2), "random timeouts": el.Raft(2)},
        cluster=NOBODY,
    ),
    "canonical/raft#197": Case(
        "first leader: {first_leader_ms}",
        {"": {"machine": el.Machine(timeout_seed=1)}, "with different seeds": {}},
        cluster={**NOBODY, "protocol": el.Raft(3)},
    ),
    "redis#4334": Case(
        "next leader: {failover_ms}, at most {max_failover_ms}",
        {"": timeouts(500, 530, 17), "timeouts spread over a second": timeouts(500, 1500, 17)},
        [at(1000, el.actions.crash(1))],
        cluster={"network": el.Network(one_way_delay_ms=(5, 30))},
    ),
    "rethinkdb#6038": Case(
        "first leader: {first_leader_ms}, at most {max_first_leader_ms}",
        {
            "": el.Raft(3),
            "timeouts four times as long": timeouts(600, 1200),
            "`backoff_limit_ms` 5000": el.Raft(3, backoff_limit_ms=5000),
        },
        run_ms=600_000,
        cluster={**NOBODY, "machine": el.Machine(write_delay_ms=(100, 250))},
    ),
    "rethinkdb#5279": Case(
        "first leader: {first_leader_ms}, at most {max_first_leader_ms}",
        {
            "": el.Raft(3),
            "if vote requests leave during the write": el.Raft(
                3, vote_requests_wait_for_disk=False
            ),
        },
        run_ms=120_000,
        cluster={**NOBODY, "machine": el.Machine(write_delay_ms=(120, 140))},
    ),
    "elasticsearch#98185": Case(
        "agreement: {recovery_ms}",
        {
            "": timeouts(100, 200, 16, heartbeat_interval_ms=50),
            "timeouts of 1 to 2 s": timeouts(1000, 2000, 16),
        },
        run_ms=60_000,
        cluster={
            **NOBODY,
            "machine": el.Machine(processing_ms=(5, 10)),
            "network": el.Network(one_way_delay_ms=(20, 40)),
        },
    ),
    "zookeeper#588": Case(
        "first leader: {first_leader_ms}, at most {max_first_leader_ms}",
        {"": el.Zab(5, **ZOOKEEPER), "`initLimit` 2": el.Zab(5, **{**ZOOKEEPER, "init_limit": 2})},
        [el.actions.crash(4)],
        run_ms=25_000,
        runs=301,
        cluster={
            **NOBODY,
            "machines": {5: el.Machine(start_ms=(150, 400))},
            "network": el.Network(one_way_delay_ms=(1, 80)),
        },
    ),
    "openraft#357": Case(
        "next leader: at most {max_failover_ms}",
        {"": el.Raft(3, logs=OLD), "`pre_vote`": el.Raft(3, logs=OLD, pre_vote=True)},
        [at(200, el.actions.crash(1))],
        runs=101,
        cluster=HASTY,
    ),
    "ClickHouse#121252": Case(
        "highest term after one crash: {epoch}, at most {max_epoch}",
        {
            "": el.RaftLog(3, pre_vote=True, mutations=["prevote_without_log_check"]),
            "if PreVote compares logs": el.RaftLog(3, pre_vote=True),
        },
        [el.actions.cut(1, 3), *writes(5, 50), at(1000, el.actions.crash(1))],
        run_ms=4000,
        cluster=HASTY,
    ),
    "hashicorp/raft#609": Case(
        "next leader: at most {max_failover_ms}",
        {"": el.Raft(3, logs=OLD, pre_vote=True)},
        [at(200, el.actions.crash(1))],
        runs=101,
        cluster=HASTY,
    ),
    "ra#439": Case(
        "next leader: at most {max_failover_ms}",
        {"": el.Raft(7, logs=[[1], [1, 1], [1, 1, 1], *[[1] * 4] * 4], pre_vote=True)},
        [at(150, el.actions.crash(node)) for node in (5, 6, 7)],
        runs=101,
        cluster={"initial_leader": 7},
    ),
    "canonical/raft#279": Case(
        "first leader: {first_leader_ms}",
        {
            "": el.Raft(
                4, terms=[1, 1, 3, 3], pre_vote=True, mutations=["prevote_ignores_lower_term"]
            ),
            "if its answer counts": el.Raft(4, terms=[1, 1, 3, 3], pre_vote=True),
        },
        [el.actions.crash(1)],
        cluster=NOBODY,
    ),
    "hashicorp/raft#606": Case(
        "no leader for {no_leader_ms}, at most {max_no_leader_ms}",
        {"": el.Raft(3, **CHECKED)},
        [el.actions.crash(3), at(1000, el.actions.cut(2, 1)), at(1250, el.actions.heal())],
    ),
    "kuberhealthy#1533": Case(
        "no leader for {no_leader_ms} of 10 min",
        {
            "": {
                "actions": [
                    el.actions.when(el.actions.crash("trigger"), node=1, role="follower"),
                    el.actions.when(
                        el.actions.crash("trigger"), node=2, role="follower", occurrence=2
                    ),
                ]
            },
            "if the elector is run again": {},
        },
        [at(60_000, SHORT_OUTAGE), at(120_000, SHORT_OUTAGE)],
        run_ms=600_000,
        cluster={"protocol": el.KubernetesLease(2)},
    ),
    "kubernetes#77585": Case(
        "a leader {recovery_ms} after the restart",
        {
            "": {
                "protocol": el.KubernetesLease(2),
                "actions": [at(605_000, el.actions.restart(2))],
            },
            "if the old leader starts under its old name": {
                "protocol": el.KubernetesLease(2, stable_identity=True),
                "actions": [at(605_000, el.actions.restart(1))],
            },
        },
        [at(5000, el.actions.crash(1)), at(5000, el.actions.crash(2))],
        run_ms=660_000,
    ),
    # A healthy leader is replaced
    "consul#1674": Case(
        "leaderships: {leaderships}",
        {
            "": {"protocol": el.Raft(3), "actions": LATE_HEARTBEATS},
            "if the leader is back in touch at once": el.Raft(3),
            "`pre_vote`": {"protocol": el.Raft(3, pre_vote=True), "actions": LATE_HEARTBEATS},
        },
        [at(1000, el.actions.crash(3, restart_after_ms=2000))],
    ),
    "braft#463": Case(
        "leaderships: {leaderships}",
        {
            "": el.Raft(3),
            "`leader_stickiness`": el.Raft(3, leader_stickiness=True),
            "`pre_vote`": el.Raft(3, pre_vote=True),
        },
        [at(1000, el.actions.partition([1, 2], [3])), at(3000, el.actions.heal())],
    ),
    "old-raft-rs#27": Case(
        "leaderships in 20 s: {leaderships}",
        {"": el.Raft(5), "`pre_vote`": el.Raft(5, pre_vote=True)},
        [at(1000, el.actions.cut([1, 2, 3, 4], 5))],
    ),
    "redpanda#31547": Case(
        "no leader for {no_leader_ms}, at most {max_no_leader_ms}",
        {"": el.Raft(3, **CHECKED)},
        [
            at(200, el.actions.command(1, "TransferLeadership", to=3)),
            at(211, el.actions.cut(3, [1, 2])),
            at(241, el.actions.heal()),
        ],
    ),
    "graft#29": Case(
        "changes of leader in 10 min: {leader_changes}",
        {"": timeouts(500, 1000), "timeouts of 1 to 2 s": timeouts(1000, 2000)},
        [
            el.actions.at_random(
                el.actions.pause("leader"), every_ms=30_000, repair_after_ms=(100, 900)
            )
        ],
        run_ms=600_000,
    ),
    "nomad#1369": Case(
        "leaderships in 10 min: {leaderships}",
        {"": el.Raft(7, **HASHICORP), "`raft_multiplier` 5": PATIENT},
        [
            el.actions.at_random(
                el.actions.set_link(el.Link(one_way_delay_ms=600)),
                every_ms=30_000,
                repair_after_ms=(500, 1500),
            )
        ],
        run_ms=600_000,
    ),
    "etcd#7617": Case(
        "changes of leader in 10 s: {leader_changes}",
        {
            "": el.RaftLog(5),
            "timeouts ten times as long": el.RaftLog(5, election_timeout_ms=(1500, 3000)),
            "if heartbeats do not wait": el.RaftLog(5, heartbeats_wait_for_disk=False),
        },
        [at(200, el.actions.set_disk(1, 400.0)), *writes(10)],
        run_ms=10_200,
    ),
    "ratis#130": Case(
        "leaderships: {leaderships}, at most {max_leaderships}",
        {
            "": el.Raft(3),
            "if the timer starts after the write": el.Raft(3, election_timer_waits_for_disk=True),
        },
        [el.actions.crash(3), at(1, el.actions.fire(1, "election"))],
        run_ms=5000,
        cluster={
            **NOBODY,
            "machines": {2: el.Machine(write_delay_ms=220)},
            "options": {1: {"election_timeout_ms": (300, 400)}},
        },
    ),
    "yugabyte-db#254": Case(
        "changes of leader: {leader_changes}",
        {"": el.RaftLog(3), "`failure_detector`": el.RaftLog(3, failure_detector=True)},
        [at(200, el.actions.set_disk(1, 1000.0)), *writes(1)],
        run_ms=3000,
    ),
    "consul#916": Case(
        "changes of leader in a minute: {leader_changes}",
        {"": el.Swim(5, suspicion_timeout_ms=0), "if a suspect may object": el.Swim(5)},
        [
            at(
                1000,
                el.actions.set_link(el.Link(loss_probability=0.5), 5, [1, 2, 3, 4], both_ways=True),
            )
        ],
        run_ms=61_000,
    ),
    "library-go#1104": Case(
        "no leader for {no_leader_ms}",
        {"": el.KubernetesLease(3), "with OpenShift's times": el.KubernetesLease(3, **OPENSHIFT)},
        [at(60_000, el.actions.crash(4, restart_after_ms=60_000))],
        run_ms=300_000,
    ),
    "microk8s#2203": Case(
        "no leader for {no_leader_ms}",
        {
            "": el.KubernetesLease(2, lease_duration_ms=60_000),
            "renew deadline of 50 s, too": el.KubernetesLease(
                2, lease_duration_ms=60_000, renew_deadline_ms=50_000
            ),
        },
        [at(60_000, SHORT_OUTAGE)],
        run_ms=300_000,
    ),
    "patroni#1195": Case(
        "no leader for {no_leader_ms}",
        {"": el.ZkRecipe(2), "if it goes on": el.ZkRecipe(2, step_down_on_disconnect=False)},
        [at(1000, el.actions.crash(3, restart_after_ms=2000))],
    ),
    # A leader in name only
    "cockroach#79699": Case(
        "no leader that can commit for {no_connected_leader_ms} of 20 s",
        {
            "": el.Raft(3),
            "`check_quorum`": el.Raft(3, check_quorum=True),
            "and `pre_vote`": el.Raft(3, **CHECKED),
        },
        [at(1000, el.actions.cut([2, 3], 1))],
    ),
    "hashicorp/raft#503": Case(
        "of 10 values, {committed} are committed",
        {
            "": el.RaftLog(3, **CHECKED, heartbeats_wait_for_disk=False),
            "if heartbeats wait for the disk": el.RaftLog(3, **CHECKED),
        },
        [at(200, el.actions.set_disk(1, 1e9)), *writes(10), at(10_000, el.actions.crash(1))],
        run_ms=11_000,
    ),
    "scylladb#15167": Case(
        "{leader} leads",
        {
            "": el.RaftLog(2, **CHECKED, failure_detector=True),
            "with Raft's own heartbeats": el.RaftLog(2, **CHECKED),
        },
        [at(1000, el.actions.crash(2)), at(1010, el.actions.restart(2, lose_disk=True))],
        run_ms=5000,
    ),
    "nats-server#7038": Case(
        "{leader} leads",
        {
            "": {"actions": [at(1100, el.actions.restart(2, lose_disk=True))]},
            "if the disk is kept": {"actions": [at(1100, el.actions.restart(2))]},
        },
        [at(1000, el.actions.crash(2)), at(1200, el.actions.crash(1))],
        cluster={"protocol": el.Raft(3, logs=[[1] * 5, [1] * 5, [1, 1, 1]])},
    ),
    # Handing over
    "redpanda#2606": Case(
        "no leader for {no_leader_ms}",
        {"": el.Raft(3, logs=BEHIND), "once it has caught up": el.Raft(3)},
        [at(1000, el.actions.command(1, "TransferLeadership", to=2))],
    ),
    "ra#251": Case(
        "no leader for {no_leader_ms}, then {leader} leads",
        {"": el.Raft(2)},
        [at(1000, el.actions.command(1, "TransferLeadership", to=2))],
    ),
    "ra#525": Case(
        "{leader} leads",
        {"": el.Raft(5, non_voters=[5]), "once it votes": el.Raft(5)},
        [at(1000, el.actions.command(1, "TransferLeadership", to=5))],
    ),
    "jraft#951": Case(
        "{leader} leads",
        {
            "": {},
            "after a transfer": {
                "actions": [at(20_000, el.actions.command("leader", "TransferLeadership", to=1))]
            },
            "`priority_takeover`": el.Raft(3, priorities=[100, 80, 60], priority_takeover=True),
        },
        [el.actions.crash(1, restart_after_ms=5000)],
        cluster={**NOBODY, "protocol": el.Raft(3, priorities=[100, 80, 60])},
    ),
    "vault#1719": Case(
        "no leader for {no_leader_ms}",
        {
            "": {"actions": [at(20_000, el.actions.crash(1))]},
            "if it is shut down": {"actions": [at(20_000, el.actions.command(1, "Close"))]},
        },
        run_ms=60_000,
        cluster={"protocol": el.EtcdRecipe(2, session_ttl_ms=15_000)},
    ),
    "kubernetes-client#4318": Case(
        "no leader for {no_leader_ms}",
        {
            "": el.KubernetesLease(2),
            "`release_on_cancel`": el.KubernetesLease(2, release_on_cancel=True),
        },
        [at(20_000, el.actions.command(1, "Cancel"))],
        run_ms=60_000,
    ),
    **MEMBER_CASES,
    # Two leaders
    "kafka#14428": Case(
        "two leaders for {split_brain_ms} of a minute",
        {"": el.Raft(3, **{**KRAFT, "check_quorum": False}), "with the check": el.Raft(3, **KRAFT)},
        [at(1000, el.actions.partition([1], [2, 3]))],
        run_ms=61_000,
    ),
    "KurrentDB#3181": Case(
        "two leaders for {split_brain_ms} of 20 s",
        {"": el.Raft(3), "`check_quorum`": el.Raft(3, check_quorum=True)},
        [el.actions.partition([1], [2, 3])],
        run_ms=20_000,
    ),
    "curator#980": Case(
        "two leaders for {split_brain_ms}",
        {"": el.ZkRecipe(2, step_down_on_disconnect=False), "if it stops": el.ZkRecipe(2)},
        [at(1000, el.actions.cut(1, 3, both_ways=True)), at(3000, el.actions.heal())],
    ),
    "etcd#10811": Case(
        "writes of the old holder that were accepted: {stale}",
        {
            "": {"resource": el.Resource(fencing="none")},
            "with a fencing token": {"resource": el.Resource(fencing="token")},
        },
        [at(6000, el.actions.cut(1, 3, both_ways=True))],
        cluster={"protocol": el.EtcdRecipe(2, session_ttl_ms=5000)},
    ),
    "kthena#1793": Case(
        "writes of the old holder that were accepted: {stale}",
        {
            "": {"resource": el.Resource(fencing="none", keeps_working=True)},
            "if it stops": {"resource": el.Resource(fencing="none")},
            "with a fencing token": {"resource": el.Resource(keeps_working=True)},
        },
        [at(1000, el.actions.cut(1, 3, both_ways=True))],
        run_ms=30_000,
        cluster={"protocol": el.KubernetesLease(2)},
    ),
    "etcd#22387": Case(
        "two leaders for at most {max_split_brain_ms}",
        {"": el.EtcdRecipe(3, session_ttl_ms=5000)},
        [
            at(3000, el.actions.cut(2, 4, both_ways=True)),
            at(7600, el.actions.heal()),
            at(7600, el.actions.command(1, "Resign")),
        ],
    ),
    "pinniped#800": Case(
        "two leaders for {split_brain_ms}",
        {
            "": el.KubernetesLease(3, retry_period_ms=500, release_on_cancel=True),
            "if it does not release": el.KubernetesLease(3, retry_period_ms=500),
        },
        [
            at(3000, el.actions.cut(1, 4, both_ways=True)),
            at(12_000, el.actions.heal()),
            at(12_000, el.actions.set_link(el.Link(one_way_delay_ms=4000), 4, 1)),
        ],
        run_ms=40_000,
    ),
    "rabbitmq-server#1161": Case(
        "two leaders for {split_brain_ms} of 10 s",
        {"": el.HeartbeatElection(3, **PAUSE), "Raft": el.Raft(3, **CHECKED)},
        [at(1000, el.actions.cut(1, 2, both_ways=True))],
        run_ms=11_000,
    ),
    "corosync#182": Case(
        "two leaders for {split_brain_ms}",
        {
            "": {"machines": {7: el.Machine(clock_drift_ppm=-500_000)}},
            "if all are equally fast": {},
        },
        [at(1000, el.actions.partition([1, 2, 3, 4], [5, 6, 7]))],
        cluster={
            "protocol": el.HeartbeatElection(7, prefers="highest", **PAUSE),
            "initial_leader": 7,
        },
    ),
    "metallb#740": Case(
        "two leaders for {split_brain_ms} of 10 s",
        {
            "": {"actions": [at(1000, el.actions.partition([1], [2, 3, 4, 5]))]},
            "if only the link between two is cut": {
                "actions": [at(1000, el.actions.cut(1, 2, both_ways=True))]
            },
        },
        run_ms=11_000,
        cluster={"protocol": el.Swim(5)},
    ),
    "keepalived#166": Case(
        "changes of leader: {leader_changes}, then {leader} leads",
        {
            "": el.HeartbeatElection(
                2, prefers="highest", heartbeat_interval_ms=1000, timeout_ms=3500
            )
        },
        [at(10_500, el.actions.pause(2, resume_after_ms=5000))],
        cluster={"initial_leader": 2},
    ),
    "nats-server#6999": Case(
        "two leaders for {split_brain_ms} of 30 s",
        {"": el.HeartbeatElection(3, detector="nfd_s"), "monotonic clock": el.HeartbeatElection(3)},
        [at(1000, el.actions.set_clock(2, offset_ms=60_000))],
        run_ms=31_000,
    ),
}
