"""Documented bugs in elections that use leases, locks or a coordination service."""

from __future__ import annotations

from typing import Any

from electionlab.actions import command
from electionlab.checker.counterexample import CheckedState
from electionlab.checker.search import Bounds, Budget, Timing
from electionlab.model.network import Resource
from electionlab.museum.exhibit import Exhibit, exhibit
from electionlab.protocols.catalog import (
    Bully,
    KubernetesLease,
    Lease,
    Protocol,
    Zab,
    ZkLock,
    ZkRecipe,
)

#: ZooKeeper session settings for the model checks below. The session timeout is long enough for a
#: message delay of 100 ms, so a session expires only if a fault occurs.
_SESSION_OPTIONS: dict[str, Any] = {
    "session_timeout_ms": 900,
    "tick_ms": 300,
    "connect_timeout_ms": (300, 300),
}
_PUNCTUAL_TIMING = Timing(tick_ms=100, one_way_delay_ms=100)
_ONE_PAUSE = Budget(pauses=1)
#: A fault budget that allows one partition, which cuts node 1 off from node 2 and from the service
#: (node 3). The partition may heal or may last forever.
_NODE_1_ISOLATED = Budget(partitions=1, partition_family=[[{1}, {2, 3}]])
_TIMING_IN_SECONDS = Timing(tick_ms=250, one_way_delay_ms=250, until_ms=8000)

# --- properties to check --------------------------------------------------------------------------


def accepted_tokens_never_fall(state: CheckedState) -> bool:
    """The resource accepts no write whose token is below one that it has already seen."""
    resource = state.nodes[-1]["disk"]["resource"]
    return resource is None or resource["lower_tokens"] == 0


def nobody_writes_after_a_takeover(state: CheckedState) -> bool:
    """The resource accepts no write from a leader that has been replaced."""
    resource = state.nodes[-1]["disk"]["resource"]
    return resource is None or resource["stale"] == 0


def one_is_woken(state: CheckedState) -> bool:
    """Deleting a znode wakes at most one member."""
    gone = [
        message["fields"]["path"]
        for message in state.messages
        if message["kind"] == "WatchEvent" and message["fields"]["type"] == "deleted"
    ]
    return len(gone) == len(set(gone))


def somebody_leads(state: CheckedState) -> bool:
    """At least one node acts as leader."""
    return bool(state.leaders)


def no_leader_goes_back_in_rounds(state: CheckedState) -> bool:
    """A ZooKeeper leader's election round is never below the round of a vote that it sent.

    Only votes that are still in flight are compared.
    """
    at = {node["node"]: node["memory"] for node in state.nodes}
    return not any(
        message["kind"] == "Notification"
        and at[message["sender"]]["peer"] == "leading"
        and message["fields"]["round"] > at[message["sender"]]["round"]
        for message in state.messages
    )


def who_finds_an_ensemble_joins_it(state: CheckedState) -> bool:
    """No ZooKeeper server stays LOOKING once it knows of a leader that a majority follows."""
    # The answer of a server that was still catching up does not count, because it will change.
    final = {
        node["node"]: memory["decided"]
        for node in state.nodes
        if (memory := node["memory"]) and "broadcast" in (memory["stage"], memory["phase"])
    }
    for node in state.nodes:
        if not node["memory"] or node["memory"]["peer"] != "looking":
            continue
        heard = [b for b in node["memory"]["ensemble"] if final.get(b["node"]) == b["vote"]]
        for leader in (ballot["node"] for ballot in heard if ballot["state"] == "leading"):
            if 2 * sum(b["vote"]["leader"] == leader for b in heard) > len(state.nodes):
                return False
    return True


# --- the exhibits ---------------------------------------------------------------------------------


def _recipe(nodes: int, *mutations: str, **options: Any) -> Protocol:
    return ZkRecipe(
        nodes, poll_interval_ms=0, mutations=set(mutations), **_SESSION_OPTIONS, **options
    )


def _with_one_job(protocol: Protocol, fencing: str) -> Protocol:
    """Adds a workload in which each leader does one job that takes one tick."""
    return protocol.with_workload(
        Resource(fencing=fencing, work_ms=100, work_interval_ms=300, jobs=1)
    )


def _two_sites(fencing: str) -> Protocol:
    sites = Bully(
        2,
        answer_timeout_ms=30,
        coordinator_timeout_ms=60,
        heartbeat_interval_ms=30,
        leader_timeout_ms=50,
    )
    return sites.with_workload(Resource(fencing=fencing, work_ms=100, work_interval_ms=100, jobs=2))


def _ensemble(*mutations: str) -> Protocol:
    return Zab(
        3,
        tick_ms=80,
        init_limit=3,
        sync_limit=2,
        finalize_wait_ms=80,
        min_notification_interval_ms=120,
        max_notification_interval_ms=120,
        connect_retry_ms=80,
        mutations=set(mutations),
    )


def _lease(**options: Any) -> Protocol:
    return Lease(2, lease_ttl_ms=120, renew_interval_ms=40, retry_interval_ms=(40, 40), **options)


def _electors(*mutations: str, renew_deadline_ms: float = 1500) -> Protocol:
    return KubernetesLease(
        2,
        lease_duration_ms=2000,
        renew_deadline_ms=renew_deadline_ms,
        retry_period_ms=500,
        jitter_percent=0,
        request_timeout_ms=1000,
        mutations=set(mutations),
    )


EXHIBITS: tuple[Exhibit, ...] = (
    exhibit(
        """
        no-fencing (A): A paused lock holder wakes up, and its stale write is accepted

        A client checks that it holds a lock and then writes. Between the two steps it may pause,
        for garbage collection or because its machine is suspended. Its session expires, another
        client takes the lock, and both write. No lock service can prevent this. Kleppmann described
        the problem in 2016, and Jepsen observed lost updates with etcd's locks. The storage can
        prevent it if every write carries a number that grows with each holder, here the number of
        the holder's znode. It refuses any number below the highest that it has seen.

        Sources: https://github.com/etcd-io/etcd/issues/11457;
        https://jepsen.io/blog/2020-01-30-etcd-3.4.3;
        https://pkg.go.dev/go.etcd.io/etcd/v3@v3.5.5/contrib/lock

        Fix: With fencing tokens, the resource refuses the stale write
        """,
        flag="fencing='none'",
        broken=_with_one_job(_recipe(2), "none"),
        repaired=_with_one_job(_recipe(2), "token"),
        breaks=accepted_tokens_never_fall,
        faults=_ONE_PAUSE,
        timing=_PUNCTUAL_TIMING,
        initial_leader=1,
        length=38,
    ),
    exhibit(
        """
        recipe-trusts-old-node (A): A client claims the znode of its old session, so two clients
        lead

        A client of Curator's LeaderLatch reconnected with a new session and listed the queue. It
        found the znode from its old session, which had not expired yet, and became leader. The
        znode disappeared when that session expired, but the client did not notice, because clients
        do not watch their own znodes. The next client in the queue became leader too. The fix
        compares the znode's owner with the current session. Here the client gets its new session by
        restarting.

        Sources: https://github.com/apache/curator/issues/1211;
        https://github.com/apache/curator/issues/1137; https://github.com/apache/curator/pull/500

        Fix: The client checks which session owns the znode
        """,
        flag="trusts_old_node",
        repaired=_recipe(2),
        breaks="one_leader_at_a_time",
        faults=Budget(reboots=1),
        timing=_PUNCTUAL_TIMING,
        initial_leader=1,
        length=38,
    ),
    exhibit(
        """
        failover-without-fencing (A): The old primary keeps writing after a failover

        On 21 October 2018, GitHub's sites on the two US coasts lost contact for 43 seconds. The
        failover promoted databases in the west, but nothing stopped the primaries in the east. When
        the network healed, each side had writes that the other lacked, so the failover could not be
        undone. Service was degraded for 24 hours and 11 minutes. Here the higher node is cut off
        from the other node and the storage. The other node takes over, the network heals, and both
        write. Bully has no epochs to use as tokens, so in the fix the storage numbers each takeover
        itself.

        Sources: https://byu-se.github.io/idb/incidents/13.html;
        https://www.postmortems.app/postmortem/4da4ac8a-fb93-426e-9ae7-eb088f115959

        Fix: The storage accepts writes only from the latest primary
        """,
        flag="fencing='none'",
        broken=_two_sites("none"),
        repaired=_two_sites("takeover"),
        breaks=nobody_writes_after_a_takeover,
        faults=Budget(partitions=1, partition_family=[[{2}, {1, 3}]]),
        timing=Timing(tick_ms=10, one_way_delay_ms=10),
        initial_leader=2,
        length=27,
    ),
    exhibit(
        """
        kafka-unfenced-controller (B): A replaced Kafka controller keeps writing

        Kafka's controller was the broker that had created an ephemeral znode. A controller whose
        session had expired did not yet know that it had been replaced, so it kept writing its view
        of the partitions to ZooKeeper. Each controller has an epoch, which is incremented in the
        transaction that creates the znode. The fix makes every write conditional on that epoch.
        Here the controller pauses between checking and writing.

        Sources: https://github.com/apache/kafka/pull/5101;
        https://github.com/apache/kafka/pull/12506

        Fix: A write with an old controller epoch is refused
        """,
        flag="fencing='none'",
        broken=_with_one_job(ZkLock(2, **_SESSION_OPTIONS), "none"),
        repaired=_with_one_job(ZkLock(2, **_SESSION_OPTIONS), "token"),
        breaks=accepted_tokens_never_fall,
        faults=_ONE_PAUSE,
        timing=_PUNCTUAL_TIMING,
        initial_leader=1,
        length=47,
    ),
    exhibit(
        """
        recipe-orphan-node (B): A client reconnects and queues behind its own znode

        A client of Curator's LeaderSelector lost its connection and stepped down, but could not
        delete its znode. It reconnected in time, so its session and the znode survived. It then
        created a second znode and waited for the first to disappear. No client ever led again,
        because a session does not expire while its client is healthy.

        Sources: https://github.com/apache/curator/issues/723;
        https://github.com/apache/curator/issues/566

        Fix: The client remembers its znode when it reconnects
        """,
        flag="forgets_its_node",
        repaired=_recipe(1),
        breaks="one_znode_per_session",
        faults=Budget(losses=1),
        timing=_PUNCTUAL_TIMING,
        initial_leader=1,
        length=22,
    ),
    exhibit(
        """
        recipe-lost-reply (B): A reply is lost, so the client creates a second znode

        A client creates a sequential znode, but the reply with its name is lost. The client does
        not know that the znode exists, so it creates another and waits behind itself. Curator's
        LeaderSelector had this bug. The fix is a unique prefix in the name, which lets the client
        find its znode again. ZooKeeper's documentation added this advice after ZOOKEEPER-1262.

        Sources: https://github.com/apache/curator/issues/566;
        https://mail-archive.com/dev@zookeeper.apache.org/msg05728.html

        Fix: The client looks for its znode before it creates another
        """,
        flag="protected_create=False",
        broken=_recipe(1, protected_create=False),
        repaired=_recipe(1),
        breaks="one_znode_per_session",
        faults=Budget(losses=1),
        timing=_PUNCTUAL_TIMING,
        length=30,
    ),
    exhibit(
        """
        recipe-watches-leader (B): Every client watches the leader, so the whole herd wakes up

        If all waiting clients watch the leader's znode, they all wake up when it is deleted. They
        all list the queue, although only one of them can lead. If each client watches only the
        znode before its own, a deletion wakes just one.

        Sources: ZooKeeper Recipes and Solutions, Leader Election; Hunt et al., USENIX ATC 2010,
        section 2.4

        Fix: Each client watches its predecessor, so only one wakes up

        Hides: With two nodes, only one is waiting, so only one wakes up.
        """,
        flag="watch='leader'",
        broken=_recipe(3, watch="leader"),
        repaired=_recipe(3),
        breaks=one_is_woken,
        commands=(command(1, "Resign"),),
        timing=_PUNCTUAL_TIMING,
        length=31,
        hidden=_recipe(2, watch="leader"),
    ),
    exhibit(
        """
        no-recheck-after-exists (B): A client waits forever for a znode that is already gone

        A client lists the queue and calls exists() to watch the znode before its own. That znode is
        deleted between the two calls, so the watch waits for a znode that will never be created
        again. The recipe says to list the queue again in this case. A client that does not will
        wait forever, and so will every client behind it.

        Sources: ZooKeeper Recipes and Solutions, Locks, steps 4 and 5

        Fix: The client lists the queue again if its predecessor is gone
        """,
        repaired=_recipe(2),
        breaks=somebody_leads,
        eventually=True,
        commands=(command(1, "Resign"),),
        timing=_PUNCTUAL_TIMING,
        length=(46, 10),
    ),
    exhibit(
        """
        fle-backward-round (B): A ZooKeeper server becomes leader by going back a round

        A ZooKeeper server started a new election round. A quorum had not noticed that it had left,
        and replied that they were following it from an earlier round. The server became leader and
        went back to that round. Meanwhile the others started looking too, and elected it in the new
        round. The leader and its followers were now in different rounds, so other servers found no
        consistent quorum and could not join. With the fix, a server accepts that it leads only if
        the claim is from its current round. Rounds grow without limit, so the search is bounded by
        depth.

        Sources: https://issues.apache.org/jira/browse/ZOOKEEPER-1514;
        FLEBackwardElectionRoundTest in ZooKeeper's own tests

        Fix: The server trusts support only from its current round
        """,
        repaired=Zab(3, init_limit=1, sync_limit=1),
        breaks=no_leader_goes_back_in_rounds,
        bounds=Bounds(depth=9, copies=1),
        initial_leader=1,
        length=9,
    ),
    exhibit(
        """
        fle-mixed-epochs (B): A server cannot join because the ensemble reports two epochs

        A starting server asks the others whom they follow, and joins when a quorum gives the same
        answer. The leader reported its new epoch, but the followers reported the epoch in which
        they had voted. The answers never matched, so the server could never join a healthy
        ensemble. With the fix, every server that is up to date reports the new epoch. Leaders count
        their ticks without limit, so the search is bounded by depth.

        Sources: https://issues.apache.org/jira/browse/ZOOKEEPER-1732;
        https://github.com/apache/zookeeper/pull/703; Learner.syncWithLeader and Vote.equals in
        ZooKeeper 3.9

        Fix: The leader and its followers all report the new epoch
        """,
        repaired=_ensemble(),
        breaks=who_finds_an_ensemble_joins_it,
        faults=Budget(crashes=1),
        bounds=Bounds(depth=55, copies=1),
        timing=Timing(tick_ms=20, one_way_delay_ms=20),
        initial_leader=1,
        length=46,
    ),
    exhibit(
        """
        no-stop-callback (B): A leader that cannot renew its lease is never told to stop

        In an early version of client-go, a leader repeatedly failed to renew its record, and
        another elector took over the lease. The application was never told, because the callback
        that stops it came after a loop that kept retrying. It continued to lead a database
        alongside the new leader. The fix gives the retries a deadline that is shorter than the time
        the others wait. Request and record numbers grow without limit, so the search is bounded by
        time.

        Sources: https://github.com/kubernetes/kubernetes/issues/23731;
        https://github.com/kubernetes-retired/contrib/issues/690

        Fix: The leader stops when its renewal deadline passes
        """,
        repaired=_electors(),
        breaks="one_leader_at_a_time",
        faults=_NODE_1_ISOLATED,
        timing=_TIMING_IN_SECONDS,
        initial_leader=1,
        length=40,
    ),
    exhibit(
        """
        retry-longer-than-ttl (B): A leader keeps retrying after its lease has expired

        A change to Governor, the predecessor of Patroni, made the timeout and the number of
        attempts for etcd requests configurable. Its author was told why they had been small. With
        60 s and 5 attempts, a primary that cannot reach etcd stays primary for 5 minutes, and by
        then another node has taken the expired lock. All attempts together must end before the
        lease does. Here an elector's deadline is longer than its lease, a setting that is rejected
        without the flag.

        Sources: https://github.com/compose/governor/pull/47;
        https://github.com/kubernetes/kubernetes/issues/44887

        Fix: The leader gives up before its lease expires
        """,
        broken=_electors("retry_longer_than_ttl", renew_deadline_ms=4000),
        repaired=_electors(),
        breaks="one_leader_at_a_time",
        faults=_NODE_1_ISOLATED,
        timing=_TIMING_IN_SECONDS,
        initial_leader=1,
        length=39,
    ),
    exhibit(
        """
        wall-clock-lease (B): An elector trusts another clock's timestamp and takes a valid lease

        A lease record stores the time of its last renewal, by the holder's clock. An elector that
        compares this with its own clock mistakes a valid lease for an expired one once the clocks
        differ by more than the lease duration. client-go rejected a request to do this for faster
        takeovers after a restart. Its electors count from when they saw the record change, so
        clocks need to agree only in rate. Here the holder's clock runs at half speed.

        Sources: https://github.com/kubernetes/client-go/issues/448;
        https://github.com/vesoft-inc/nebula/issues/2723;
        https://github.com/etcd-io/etcd/issues/12291

        Fix: The elector counts from when it last saw the record change
        """,
        repaired=_electors(),
        breaks="one_leader_at_a_time",
        timing=Timing(tick_ms=250, one_way_delay_ms=250, until_ms=8000, rates={1: 0.5}),
        initial_leader=1,
        length=27,
    ),
    exhibit(
        """
        clock-drift (B): A holder with a slow clock outlasts its lease

        A holder measures its lease on its own clock. If that clock runs slow or stops for a while,
        the lease expires elsewhere first, and a second node starts to lead. A monotonic clock is
        not enough, as a report on TiKV's lease reads pointed out. The drift must be bounded, and
        the holder must allow for it. Here the holder's clock is 20 % slow and the manager's is 20 %
        fast.

        Sources: https://github.com/tikv/tikv/issues/964; Gray and Cheriton, Leases, SOSP 1989

        Fix: The holder uses only two thirds of its lease, so it stops in time
        """,
        flag="clock_drift_bound_ppm=0",
        broken=_lease(clock_drift_bound_ppm=0),
        repaired=_lease(clock_drift_bound_ppm=200_000),
        breaks="one_leader_at_a_time",
        faults=_NODE_1_ISOLATED,
        timing=Timing(tick_ms=10, one_way_delay_ms=10, rates={1: 0.8, 3: 1.2}),
        initial_leader=1,
        length=27,
    ),
    exhibit(
        """
        lease-counted-from-answer (B): A holder that counts from the reply outlasts its lease

        A lease begins when it is granted, but the holder finds out only when the reply arrives. A
        holder that counts from the reply, as etcd's client does, overestimates its lease by the
        delay of that reply. Two nodes then lead for a moment, even with perfect clocks. It is safe
        to count from the moment the request was sent.

        Sources: etcd 3.5, client/v3/lease.go, recvKeepAlive; Gray and Cheriton, Leases, SOSP 1989

        Fix: The holder counts from when it sent the request, so it stops in time
        """,
        flag="count_from='receiving'",
        broken=_lease(clock_drift_bound_ppm=0, count_from="receiving"),
        repaired=_lease(clock_drift_bound_ppm=0),
        breaks="one_leader_at_a_time",
        faults=_NODE_1_ISOLATED,
        timing=Timing(tick_ms=10, one_way_delay_ms=10),
        initial_leader=1,
        length=37,
    ),
)
