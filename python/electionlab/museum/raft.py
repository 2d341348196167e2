"""Documented election bugs in Raft and in systems with Raft-like elections."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any

from electionlab.actions import command
from electionlab.checker.counterexample import CheckedState
from electionlab.checker.search import Bounds, Budget, Timing
from electionlab.model.quorums import Quorum
from electionlab.museum.exhibit import Exhibit, exhibit
from electionlab.protocols.catalog import Raft

# --- properties to check --------------------------------------------------------------------------


def leader_has_every_committed_entry(state: CheckedState) -> bool:
    """Whether each leader's log is at least as up to date as the logs of a majority.

    This is the election restriction (Raft paper, section 5.4.1).
    """
    logs = [node["disk"]["last_log"] for node in state.nodes]
    ends = sorted(((log["term"], log["index"]) for log in logs), reverse=True)
    on_a_majority = ends[len(ends) // 2]
    leaders = [node["disk"]["last_log"] for node in state.nodes if node["role"] == "leader"]
    return all((log["term"], log["index"]) >= on_a_majority for log in leaders)


def node_1_leads(state: CheckedState) -> bool:
    """Whether node 1, the initial leader, still leads."""
    return bool(state.nodes[0]["role"] == "leader")


def node_1_leads_while_the_link_is_cut(state: CheckedState) -> bool:
    """Whether node 1 leads, or the network is not partitioned."""
    return state.partition == "" or node_1_leads(state)


def a_node_leads(state: CheckedState) -> bool:
    """Whether there is a leader."""
    return bool(state.leaders)


def a_node_is_candidate(state: CheckedState) -> bool:
    """Whether there is a candidate."""
    return any(node["role"] == "candidate" for node in state.nodes)


def replaced_leaders_answer_no_read(before: CheckedState, after: CheckedState) -> bool:
    """Whether no replaced leader answers a read immediately in this step.

    A leader counts as replaced if another node leads a newer term. Reads that waited for a majority
    are exempt, because the leader was current when they arrived.
    """
    newest = max((n["epoch"] for n in after.nodes if n["role"] == "leader"), default=0)
    return not any(
        _reads_answered(new) > _reads_answered(old) + _reads_waiting(old) and new["epoch"] < newest
        for old, new in zip(before.nodes, after.nodes, strict=True)
    )


def _reads_answered(node: Mapping[str, Any]) -> int:
    return int(node["memory"]["extensions"]["reads"]["answered"])


def _reads_waiting(node: Mapping[str, Any]) -> int:
    return int(node["memory"]["extensions"]["reads"]["waiting"])


# --- search settings ------------------------------------------------------------------------------

_ONE_TERM = Bounds(epoch=1, copies=1)
#: Coarse timing for model checking Raft. `IN_TIME` makes a tick last 10 ms and a message take one
#: tick. `COARSE` makes a leader send two heartbeats within the shortest election timeout.
IN_TIME = Timing(tick_ms=10, one_way_delay_ms=10)
COARSE: dict[str, Any] = {"election_timeout_ms": (40, 50), "heartbeat_interval_ms": 20}


# --- votes and quorums ----------------------------------------------------------------------------

_ONE_LOG_BEHIND: dict[str, Any] = {"logs": [[1], [1, 1], [1, 1]], "terms": [1, 1, 1]}
_LONG_AND_OLD_LOG: dict[str, Any] = {"logs": [[1, 1, 1], [2, 2], [2, 2]], "terms": [2, 2, 2]}

_vote_exhibit = functools.partial(
    exhibit, repaired=Raft(3), breaks="one_leader_per_epoch", bounds=_ONE_TERM
)
_VOTE_EXHIBITS = (
    _vote_exhibit(
        """
        double-vote (A): Nodes vote twice in one term, so two leaders are elected

        A voter checks the term of a request, but not whether it has already voted in that term. Two
        candidates can then both win a majority. In Kerala, two nodes in a cluster of four won the
        same term, each with the votes of the other two.

        Sources: https://github.com/djjonno/kerala/issues/18; Ongaro and Ousterhout, USENIX ATC
        2014, section 5.2

        Fix: A node that has already voted refuses the request
        """,
        length=6,
    ),
    _vote_exhibit(
        """
        vote-not-persisted (A): A voter forgets its vote in a crash and votes again

        A node writes its term to disk, but not its vote. After a restart it votes again in the same
        term, so a second leader is elected. Several implementations kept votes only in memory.
        Another writes the term and the vote separately, and its authors were asked what happens if
        it crashes between the two writes.

        Sources: https://github.com/hashicorp/raft/issues/661;
        https://github.com/stateIs0/lu-raft-kv/issues/33;
        https://github.com/mgodave/barge/issues/5; Ongaro and Ousterhout, USENIX ATC 2014, Figure
        2

        Fix: The vote is on disk, so it survives the crash
        """,
        faults=Budget(reboots=1),
        length=7,
    ),
    _vote_exhibit(
        """
        candidacy-not-persisted (A): A candidate forgets in a crash that it voted for itself

        A candidate increments its term and votes for itself, but writes neither to disk. After a
        restart it is back in the old term, so it votes for another candidate in a term that it has
        already won. In raft-java, the routine that starts an election saved neither field.

        Sources: https://github.com/wenweihu86/raft-java/issues/57; Ongaro and Ousterhout, USENIX
        ATC 2014, Figure 2

        Fix: The candidate writes its term and its vote to disk first
        """,
        faults=Budget(reboots=1),
        length=7,
    ),
    _vote_exhibit(
        """
        vote-cleared-by-leader (A): A node clears its vote when it hears from the leader

        A node that hears from the leader of its term considers the election over and clears its
        vote. When a late request from the losing candidate arrives, the node votes a second time.
        Zeebe cleared the vote whenever the known leader changed, and Redpanda cleared it with every
        batch from the leader. A node may clear its vote only when its term increases.

        Sources: https://github.com/camunda/camunda/issues/5356;
        https://github.com/redpanda-data/redpanda/pull/19

        Fix: The node keeps its vote until the term changes
        """,
        length=7,
    ),
    _vote_exhibit(
        """
        vote-cleared-on-step-down (A): A node clears its vote when it steps down within a term

        A candidate that hears from a leader of its own term steps down. To do so, it calls the
        routine for entering a new term, which clears its vote. Without PreVote this is harmless,
        because it had voted for itself, and CCF's developers rated the bug as minor. With PreVote,
        a node that only asks for PreVotes steps down in the same way, and it forgets that it
        voted for the leader.

        Sources: https://github.com/microsoft/CCF/issues/5891;
        https://github.com/microsoft/CCF/pull/8094; https://github.com/ktoso/akka-raft/issues/56

        Fix: The node steps down but keeps its vote

        Hides: Without PreVote, three nodes never elect two leaders in one term.
        """,
        repaired=Raft(3, pre_vote=True),
        bounds=Bounds(epoch=1, copies=1, depth=12),
        symmetry=True,
        length=12,
        hidden=Raft(3, mutations={"vote_cleared_on_step_down"}),
    ),
    _vote_exhibit(
        """
        quorum-of-one (A): With a quorum of one, both nodes elect themselves

        If one vote is enough, each node can elect itself. Before version 7, Elasticsearch had a
        setting for how many master-eligible nodes must see each other, and by default one was
        enough. When the link between two nodes failed, both became master, and both remained master
        after the link came back.

        Sources: https://github.com/elastic/elasticsearch/issues/10935;
        https://github.com/sighupio/module-logging/issues/18

        Fix: With a majority quorum, a candidate needs the other node's vote
        """,
        flag="quorum",
        broken=Raft(2, quorum=Quorum.at_least(1, unsafe=True)),
        repaired=Raft(2),
        length=2,
    ),
    _vote_exhibit(
        """
        half-quorum (A): If half of the votes are enough, each half elects a leader

        If two of four votes are enough to win, the other two votes are enough as well.
        Elasticsearch's operators had to set the quorum by hand. They copied the sample value from
        the configuration file into clusters of every size, until it was replaced with an
        explanation. Only nodes 1 and 2 run for election here, to keep the search small.

        Sources: https://github.com/elastic/elasticsearch/pull/26803;
        https://github.com/elastic/elasticsearch/issues/18573

        Fix: A candidate needs three of the four votes

        Hides: With three nodes, two votes are a majority.
        """,
        flag="quorum",
        broken=Raft(4, witnesses=[3, 4], quorum=Quorum.at_least(2, unsafe=True)),
        repaired=Raft(4, witnesses=[3, 4]),
        length=6,
        hidden=Raft(3, witnesses=[3], quorum=Quorum.at_least(2)),
    ),
    _vote_exhibit(
        """
        no-log-check (A): A node that lacks a committed entry becomes leader

        Voters grant their vote to whoever asks first, without comparing logs. A node can then
        become leader although it lacks an entry that a majority holds, and it overwrites committed
        data. Early versions of akka-raft and jgroups-raft sent the position of the last log entry,
        but voters ignored it.

        Sources: https://github.com/ktoso/akka-raft/issues/51;
        https://github.com/jgroups-extras/jgroups-raft/issues/14; Ongaro and Ousterhout, USENIX
        ATC 2014, section 5.4.1

        Fix: The voter refuses a candidate whose log is behind its own
        """,
        repaired=Raft(3, **_ONE_LOG_BEHIND),
        breaks=leader_has_every_committed_entry,
        bounds=Bounds(epoch=2, copies=1),
        length=3,
    ),
    _vote_exhibit(
        """
        length-only-log-check (A): A node with a longer but older log becomes leader

        Many texts say that a voter refuses a candidate with a shorter log. But a longer log may end
        in an older term and lack entries that were committed since. The log with the higher last
        term is newer, and length matters only if the terms are equal. noraft compared only the
        index. Neo4j refused every shorter log, which protects committed entries but makes elections
        fail.

        Sources: https://github.com/sile/noraft/pull/22; https://github.com/neo4j/neo4j/pull/6289;
        Ongaro and Ousterhout, USENIX ATC 2014, section 5.4.1

        Fix: The voter compares the last terms first, so it refuses
        """,
        repaired=Raft(3, **_LONG_AND_OLD_LOG),
        breaks=leader_has_every_committed_entry,
        bounds=Bounds(epoch=3, copies=1, depth=6),
        length=3,
    ),
    _vote_exhibit(
        """
        answers-counted (B): A candidate counts a duplicated vote twice

        A candidate counts granted votes without checking who sent them. A duplicated reply, or a
        reply to a repeated request, then counts as a second voter. Both akka-raft and xraft had
        this bug. The example in xraft's report has five nodes, because with three nodes one reply
        is enough anyway. Only nodes 1 and 2 run for election here, to keep the search small.

        Sources: https://github.com/ktoso/akka-raft/issues/45;
        https://github.com/xnnyygn/xraft/issues/27

        Fix: The candidate counts each voter only once

        Hides: With three nodes, a candidate needs only one reply.
        """,
        repaired=Raft(5, witnesses=[3, 4, 5]),
        network="duplicating",
        bounds=Bounds(epoch=1),
        length=8,
        hidden=Raft(3, witnesses=[3], mutations={"answers_counted"}),
    ),
    _vote_exhibit(
        """
        stale-grants-counted (B): A candidate counts a vote from an earlier term

        A candidate starts a second election and counts a late reply from its first. That voter has
        promised nothing for the new term, so it votes for another candidate. Candidates in
        akka-raft did not check the term of a reply, and a randomized test with nine nodes found two
        leaders.

        Sources: https://github.com/ktoso/akka-raft/issues/46;
        https://github.com/ktoso/akka-raft/issues/47

        Fix: The candidate ignores replies from earlier terms
        """,
        bounds=Bounds(epoch=2, copies=1, depth=9),
        length=7,
    ),
    _vote_exhibit(
        """
        two-term-variables (B): A node with two term variables goes back a term and votes twice

        A node checks vote requests against the last proposed term, but checks a leader's messages
        against the term of the last leader that it followed. After voting in a newer term, it
        accepts a late message from the old leader and returns to the old term. It can then vote in
        the newer term again. NebulaGraph kept two such variables.

        Sources: https://github.com/vesoft-inc/nebula/issues/685;
        https://github.com/vesoft-inc/nebula/issues/2405

        Fix: With one term variable, the node rejects the old leader's message
        """,
        bounds=Bounds(epoch=2, copies=1, depth=10),
        symmetry=True,
        length=10,
    ),
)

# --- leaders that are disturbed, and leaders that stay too long -----------------------------------

_NODE_3_ISOLATED = Budget(partitions=1, partition_family=[[{1, 2}, {3}]])
_BAD_LINK = Budget(partitions=1, partition_family=[[{1}, {3}]])
_NODE_1_ISOLATED = Budget(partitions=1, partition_family=[[{1}, {2, 3}]])
_QUORUM_TIMEOUT_OPTIONS: dict[str, Any] = {
    "election_timeout_ms": (60, 70),
    "heartbeat_interval_ms": 10,
    "quorum_timeout_ms": 30,
}

_leadership_exhibit = functools.partial(
    exhibit, timing=IN_TIME, initial_leader=1, bounds=Bounds(epoch=2)
)
_LEADERSHIP_EXHIBITS = (
    _leadership_exhibit(
        """
        no-prevote (A): A node rejoins with a higher term and unseats a healthy leader

        An isolated follower keeps running for election and increments its term each time. When it
        rejoins, it cannot win, but its higher term unseats a leader that all other nodes could
        hear. Three-node clusters of both Consul and etcd lost their leader when a follower was
        reconnected. With PreVote, a node asks whether it could win before it increments its term.

        Sources: https://github.com/hashicorp/consul/issues/1782;
        https://github.com/etcd-io/etcd/pull/9352; Ongaro, PhD thesis, Stanford 2014, section 9.6

        Fix: With PreVote, the isolated node does not increment its term
        """,
        flag="pre_vote=False",
        broken=Raft(3, **COARSE),
        repaired=Raft(3, **COARSE, pre_vote=True),
        breaks=node_1_leads,
        faults=_NODE_3_ISOLATED,
        length=13,
    ),
    _leadership_exhibit(
        """
        one-bad-link (A): One broken link unseats the leader

        The leader and one follower cannot hear each other, but a third node hears both. The
        follower runs for election, the third node adopts the new term, and the leader learns of
        that term and steps down. On 2 November 2020, a switch at Cloudflare failed in this way
        between members of an etcd cluster. The cluster held one election after another, and the API
        and dashboard were impaired for six hours and 33 minutes. With PreVote, the third node
        refuses because it still hears a leader. The check covers only the time while the link is
        broken.

        Sources: https://blog.cloudflare.com/a-byzantine-failure-in-the-real-world/; Ongaro, PhD
        thesis, Stanford 2014, section 9.6

        Fix: With PreVote, the follower does not increment its term
        """,
        flag="pre_vote=False",
        broken=Raft(3, **COARSE),
        repaired=Raft(3, **COARSE, pre_vote=True),
        breaks=node_1_leads_while_the_link_is_cut,
        faults=_BAD_LINK,
        length=15,
    ),
    _leadership_exhibit(
        """
        removed-server-campaigns (B): A removed server runs for election and unseats the leader

        A server that has been removed from the cluster gets no heartbeats, so it keeps timing out
        and requesting votes with ever higher terms. In LogCabin, removed servers could unseat the
        leader of the remaining ones. A leader that had removed itself repeatedly won elections and
        stepped down. Here node 4 is no longer a voter, but its election timer still runs.

        Sources: https://github.com/logcabin/logcabin/issues/205;
        https://github.com/logcabin/logcabin/issues/56

        Fix: A server without a vote never runs for election
        """,
        repaired=Raft(4, **COARSE, non_voters=[4]),
        breaks=node_1_leads,
        faults=Budget(partitions=1, partition_family=[[{1, 2, 3}, {4}]]),
        length=15,
    ),
    _leadership_exhibit(
        """
        coarse-check-quorum (B): A leader checks its quorum too rarely and steps down too late

        A leader periodically checks whether a majority has replied since its last check. If it
        checks once per election timeout, it can keep leading for almost two timeouts after it is
        cut off, but the others elect a successor after one. SOFAJRaft's leader checked twice per
        timeout but counted the replies of a whole timeout. There were two leaders for two seconds,
        and lease reads could be stale. SOFAJRaft now checks the lease on every read.

        Sources: https://github.com/sofastack/sofa-jraft/pull/34;
        https://github.com/hashicorp/consul/issues/54

        Fix: The leader checks twice per election timeout, so it steps down in time
        """,
        flag="quorum_timeout_ms=60",
        broken=Raft(3, **(_QUORUM_TIMEOUT_OPTIONS | {"quorum_timeout_ms": 60}), check_quorum=True),
        repaired=Raft(3, **_QUORUM_TIMEOUT_OPTIONS, check_quorum=True),
        breaks="one_leader_at_a_time",
        faults=_NODE_1_ISOLATED,
        length=30,
    ),
    _leadership_exhibit(
        """
        check-quorum-off (B): An isolated leader keeps leading after it has been replaced

        An isolated leader never learns of a newer term, so it keeps leading. Its clients wait in
        vain or get stale answers. In Ongaro's thesis, a leader steps down if a majority has not
        replied within an election timeout, and etcd calls this CheckQuorum. If the leader checks at
        least twice in the time that the others need to elect a successor, the two never overlap.

        Sources: Ongaro, PhD thesis, Stanford 2014, section 6.2;
        https://aphyr.com/posts/316-jepsen-etcd-and-consul

        Fix: With CheckQuorum, the isolated leader steps down in time
        """,
        flag="check_quorum=False",
        broken=Raft(3, **_QUORUM_TIMEOUT_OPTIONS),
        repaired=Raft(3, **_QUORUM_TIMEOUT_OPTIONS, check_quorum=True),
        breaks="one_leader_at_a_time",
        faults=_NODE_1_ISOLATED,
        length=19,
    ),
)

# --- elections that never succeed -----------------------------------------------------------------

_EQUAL_TIMEOUTS: dict[str, Any] = {"election_timeout_ms": 40, "heartbeat_interval_ms": 20}
_NODE_BEHIND_IN_TERM: dict[str, Any] = {
    **COARSE,
    "pre_vote": True,
    "logs": [[1, 1, 1], [1, 1], [1]],
    "terms": [3, 3, 1],
}
_ONE_CRASH = Budget(crashes=1, restarts=0)
_SHORT_LOG_IS_NEWEST: dict[str, Any] = {
    **COARSE,
    "pre_vote": True,
    "logs": [[1] * 5, [1] * 4, [2, 2, 2]],
    "terms": [2, 2, 2],
    "allow_impossible": True,
}
_LEADER_SOON_REPLACED: dict[str, Any] = {
    **COARSE,
    "pre_vote": True,
    "check_quorum": True,
    "quorum_timeout_ms": 10,
    "logs": [[1, 1, 1], [1, 1], [1]],
}

_leaderless_exhibit = functools.partial(
    exhibit, breaks=a_node_leads, eventually=True, timing=IN_TIME
)
_LEADERLESS_EXHIBITS = (
    _leaderless_exhibit(
        """
        prevote-ignores-lower-term (B): Nodes in different terms ignore each other's PreVotes
        forever

        Raft normally drops messages from older terms. But a PreVote request does not raise the
        receiver's term, so a node that is behind stays behind, and the others drop both its
        requests and its replies. After the leader crashes, the two remaining nodes form a majority
        but never elect a leader. etcd had this bug. Its replies now carry the term of the request,
        and a node that is behind is told so. All logs differ in this run, so only one of any two
        nodes can win, which rules out split votes.

        Sources: https://github.com/etcd-io/etcd/issues/8243;
        https://github.com/etcd-io/etcd/pull/8288

        Fix: The node that is behind learns the newer term
        """,
        repaired=Raft(3, **_NODE_BEHIND_IN_TERM),
        faults=_ONE_CRASH,
        length=(7, 9),
    ),
    _leaderless_exhibit(
        """
        longer-and-later-log-check (B): Two nodes each reject the other's log, so neither is elected

        A voter refuses if its own last term is higher or if its own log is longer. The Raft paper
        compares lengths only when the last terms are equal. If one node has the longer log and
        another has the higher last term, neither votes for the other. A cluster of three that loses
        its third node then never elects a leader. HashiCorp's Raft had this bug until one of Raft's
        authors read the code. PreVote is on here, because without it two nodes can split the vote
        forever under any rule.

        Sources: https://github.com/hashicorp/raft/issues/94;
        https://github.com/neo4j/neo4j/pull/6289; Ongaro and Ousterhout, USENIX ATC 2014, section
        5.4.1

        Fix: The log with the higher last term wins, even if it is shorter
        """,
        repaired=Raft(3, **_SHORT_LOG_IS_NEWEST),
        faults=_ONE_CRASH,
        length=(7, 10),
    ),
    _leaderless_exhibit(
        """
        precandidate-keeps-leader (B): Nodes refuse each other's PreVotes for a leader that is gone

        A node times out and asks for PreVotes, but it still treats the old leader as alive. It
        therefore refuses the requests of other nodes for another election timeout. The others do
        the same, so no node ever becomes a candidate. In etcd's raft, a pre-candidate kept the ID
        of the old leader and based its replies on it. Here the first leader steps down immediately,
        because its quorum timeout is shorter than a round trip.

        Sources: https://github.com/etcd-io/etcd/issues/9586;
        https://github.com/etcd-io/etcd/pull/8334

        Fix: A node forgets the old leader when it times out
        """,
        repaired=Raft(3, **_LEADER_SOON_REPLACED),
        breaks=a_node_is_candidate,
        initial_leader=1,
        length=(9, 19),
    ),
    _leaderless_exhibit(
        """
        fixed-timeout (A): With equal timeouts, every election ends in a split vote

        All nodes time out together and vote for themselves, so nobody wins, and they all start the
        next term together. Raft avoids this by drawing a new timeout for every attempt. goraft did
        not do so after a split vote. openraft drew one timeout at startup and kept it, so two nodes
        could tie forever. The checker ignores probabilities, so it would also find the run in which
        the new draws are always equal. Only an order among the nodes rules that out, which is why
        the fix shown here uses priorities.

        Sources: Ongaro and Ousterhout, USENIX ATC 2014, section 5.2;
        https://github.com/goraft/raft/issues/13; https://github.com/fluree/db/pull/1845

        Fix: Priorities let one node run before the others
        """,
        flag="election_timeout_ms",
        broken=Raft(3, **_EQUAL_TIMEOUTS),
        repaired=Raft(3, **_EQUAL_TIMEOUTS, priorities=[3, 2, 1]),
        length=(26, 19),
    ),
)

# --- reads ----------------------------------------------------------------------------------------

_LEASE_READS: dict[str, Any] = {**COARSE, "reads": "lease"}
#: Raft options for a check with drifting clocks, in which time advances in ticks of 20 ms. The
#: leader's clock runs at 0.8 times real speed, so its heartbeat interval of 16 ms is exactly one
#: tick. A follower's clock runs at 1.2 times real speed, so its timeout of 48 ms is two ticks.
_LEASE_READS_ON_CLOCKS: dict[str, Any] = {
    "election_timeout_ms": 48,
    "heartbeat_interval_ms": 16,
    "reads": "lease",
    "witnesses": [3],
}
_READ_COMMAND = command(1, "Read")

_read_exhibit = functools.partial(
    exhibit, breaks=replaced_leaders_answer_no_read, between=True, initial_leader=1
)
_READ_EXHIBITS = (
    _read_exhibit(
        """
        unchecked-reads (B): A replaced leader answers a read with stale data

        A leader answers reads from its local state. If it has been replaced without knowing it, it
        returns stale data. Jepsen found such reads in etcd and Consul in 2014. A leader must hear
        from a majority after it receives a read and before it answers.

        Sources: https://aphyr.com/posts/316-jepsen-etcd-and-consul; Ongaro, PhD thesis, Stanford
        2014, section 6.4

        Fix: The leader waits for a majority before it answers
        """,
        flag="unchecked",
        broken=Raft(3, reads="unchecked"),
        repaired=Raft(3, reads="confirmed"),
        commands=(_READ_COMMAND,),
        bounds=Bounds(epoch=2, copies=1, depth=6),
        length=4,
    ),
    _read_exhibit(
        """
        transfer-keeps-lease (B): A leader keeps using its lease after handing over

        To hand over, a leader tells its successor to run for election immediately, and the others
        may vote even though they still hear a leader. The leader's lease depends on their not
        voting, so it is no longer valid. If the old leader keeps the lease and never hears from the
        new one, it abandons the transfer after a timeout and answers reads again. TiKV fixed this
        by clearing the lease, and the same question was raised for etcd and raft-rs.

        Sources: https://github.com/tikv/tikv/issues/1593;
        https://github.com/etcd-io/etcd/issues/12704; https://github.com/tikv/raft-rs/issues/234

        Fix: The leader gives up its lease when it starts the transfer
        """,
        repaired=Raft(3, **_LEASE_READS),
        commands=(_READ_COMMAND, command(1, "TransferLeadership", to=2)),
        faults=Budget(partitions=1, partition_family=[[{1}, {2}]]),
        timing=IN_TIME,
        bounds=Bounds(epoch=2, depth=17),
        length=17,
    ),
    _read_exhibit(
        """
        lease-clock-drift (B): A leader with a slow clock answers a read after its lease has ended

        A leader measures its lease on its own clock, and the voters use their clocks to decide how
        long to withhold their votes. If its clock is slow and theirs are fast, they elect a
        successor while it still trusts its lease. The leader must shorten the lease by the largest
        possible drift. TiKV and etcd learned that neither ticks nor wall clocks are reliable here,
        because a blocked thread or an adjusted clock acts like a slow clock. In this run, node 1's
        clock runs at a rate of 0.8 and the others at 1.2. Node 3 votes but never runs for election.

        Sources: https://github.com/tikv/tikv/issues/964;
        https://github.com/etcd-io/etcd/issues/6005; Ongaro, PhD thesis, Stanford 2014, section
        6.4.1

        Fix: The leader shortens its lease to allow for clock drift
        """,
        flag="clock_drift_bound_ppm=0",
        broken=Raft(3, **_LEASE_READS_ON_CLOCKS),
        repaired=Raft(3, **_LEASE_READS_ON_CLOCKS, clock_drift_bound_ppm=200_000),
        commands=(_READ_COMMAND,),
        timing=Timing(tick_ms=20, one_way_delay_ms=(0, 20), rates={1: 0.8, 2: 1.2, 3: 1.2}),
        bounds=Bounds(epoch=2, depth=12),
        length=12,
    ),
)

EXHIBITS: tuple[Exhibit, ...] = (
    _VOTE_EXHIBITS + _LEADERSHIP_EXHIBITS + _LEADERLESS_EXHIBITS + _READ_EXHIBITS
)
