"""Documented bugs in Raft's log replication, membership changes and snapshots."""

from __future__ import annotations

import functools
from typing import Any

from electionlab.actions import command
from electionlab.checker.counterexample import CheckedState
from electionlab.checker.search import Bounds, Budget
from electionlab.museum.exhibit import Exhibit, exhibit
from electionlab.museum.raft import COARSE, IN_TIME, node_1_leads
from electionlab.protocols.catalog import RaftLog


def _partition_budget(*sides: set[int], **faults: Any) -> Budget:
    """Returns a fault budget in which the given sides are partitioned for the whole run.

    A node that is on neither side can reach both.
    """
    return Budget(partition_family=[list(sides)], cut_from_start=True, heals=False, **faults)


def _election_bounds(count: int) -> Bounds:
    return Bounds(elections=count, copies=1)


def reads_see_entry_1(state: CheckedState) -> bool:
    """Whether every node that has answered a read has applied the first entry of its log."""
    readers = (node for node in state.nodes if node["memory"]["extensions"]["reads"]["answered"])
    return all(node["log"][0]["applied"] for node in readers)


_WRITE_COMMAND = command(1, "Propose", value=7)
_SHRINK_COMMANDS = (command(1, "RemoveMember", member=3), command(1, "RemoveMember", member=2))
#: The terms of the entries in three nodes' logs. Node 3's second entry is left over from a deposed
#: leader.
_DIVERGED_LOGS = [[1, 2], [1, 2], [1, 1]]
_REMOVED_MEMBER_NOT_TOLD: dict[str, Any] = {**COARSE, "mutations": {"removed_member_not_told"}}

_untimed_exhibit = functools.partial(
    exhibit,
    repaired=RaftLog(3),
    breaks="leader_completeness",
    initial_leader=1,
    bounds=_election_bounds(1),
    drop_stale=True,
    reduce=True,
)
_timed_exhibit = functools.partial(
    exhibit, breaks=node_1_leads, initial_leader=1, timing=IN_TIME, bounds=Bounds(epoch=2)
)

_REPLICATION_EXHIBITS = (
    _untimed_exhibit(
        """
        figure-8 (log): An entry is stored on a majority, but the next leader does not have it

        The run starts just before part (c) of Figure 8 in the Raft paper. Node 1 leads term 4 and
        copies an entry from term 2 to node 3. Three of the five nodes now store that entry, so node
        1 commits it. But node 5 can still win an election, because its last entry is from term 3,
        and it will then overwrite the committed entry. LogCabin, which was written by one of Raft's
        authors, had this bug in 2013.

        Sources: https://github.com/logcabin/logcabin/issues/44;
        Ongaro and Ousterhout, USENIX ATC 2014, section 5.4.2 and Figure 8

        Fix: The old entry stays uncommitted until an entry of term 4 reaches a majority
        """,
        flag="commit_old_terms",
        repaired=RaftLog(
            5, logs=[[1, 2], [1, 2], [1], [1], [1, 3]], max_entries=1, witnesses=[2, 3, 4]
        ),
        faults=_partition_budget({1, 2}, {4, 5}),
        length=11,
    ),
    _untimed_exhibit(
        """
        commit-old-terms (log): A leader commits an old term's entry by counting, and it is replaced

        The bug of Figure 8 needs neither five nodes nor prepared logs. Here three nodes start with
        equal logs, and nodes 1 and 3 take turns as leader because the link between them is down. In
        the end they have applied different entries at the same index. The check of the entry's term
        was missing in Canonical's Raft library, async-raft and PySyncObj.

        Sources: https://github.com/canonical/raft/issues/220;
        https://github.com/async-raft/async-raft/issues/108;
        https://github.com/bakwc/PySyncObj/issues/169

        Fix: A leader counts replicas only for entries of its own term

        Hides: If one message can carry all missing entries, the leader's no-op always arrives
        together with the old entry.
        """,
        repaired=RaftLog(3, max_entries=1, witnesses=[2]),
        hidden=RaftLog(3, witnesses=[2], mutations={"commit_old_terms"}),
        breaks="state_machine_safety",
        commands=(_WRITE_COMMAND,),
        faults=_partition_budget({1}, {3}),
        bounds=_election_bounds(3),
        length=22,
    ),
    _untimed_exhibit(
        """
        commit-beyond-new-entries (log): A follower applies a stale entry that was never committed

        AppendEntries shows that two logs match only up to the last entry in the message. The
        leader's commit index may be higher than that. A follower that adopts it anyway commits
        whatever an earlier leader left at those indexes. Followers in Copycat and in ScyllaDB's
        Raft library could commit obsolete entries.

        Sources: https://github.com/atomix/copycat/issues/265;
        https://github.com/scylladb/scylladb/issues/9965

        Fix: A follower commits no further than the last entry in the message
        """,
        repaired=RaftLog(3, logs=_DIVERGED_LOGS, max_entries=1),
        breaks="state_machine_safety",
        bounds=_election_bounds(0),
        length=5,
    ),
    _untimed_exhibit(
        """
        truncate-on-stale-append (log): A late heartbeat erases an entry that was acknowledged

        A follower discards everything after the entries that it receives, even if nothing
        conflicts. When an old message arrives late, the follower drops an entry that the leader
        counts towards a majority. A node without that entry can then be elected. Many students in
        MIT's course on distributed systems made this mistake.

        Sources: https://thesquareplanet.com/blog/students-guide-to-raft/

        Fix: A follower discards entries only if they conflict with the leader's
        """,
        commands=(_WRITE_COMMAND,),
        length=8,
    ),
    _untimed_exhibit(
        """
        match-from-log-length (log): A leader commits an entry that no follower has received

        When a follower reports success, the leader sets `matchIndex` to the length of its own log.
        But the log may have grown since the request was sent. The reply to an earlier heartbeat
        then commits an entry that only the leader has. The Students' Guide to Raft warns about this
        shortcut.

        Sources: https://thesquareplanet.com/blog/students-guide-to-raft/

        Fix: A reply acknowledges only the entries that its request covered
        """,
        commands=(_WRITE_COMMAND,),
        length=7,
    ),
    _untimed_exhibit(
        """
        entries-not-persisted (log): A follower acknowledges an entry and loses it in a crash

        A follower replies before the entry is on its disk, and the leader commits the entry. If the
        follower then loses power, only a minority has the entry, so the others can elect a leader
        without it. Zeebe's followers flushed their logs only on commit, and early versions of TiKV
        replied without syncing.

        Sources: https://github.com/camunda/camunda/issues/4160;
        https://github.com/tikv/tikv/issues/994

        Fix: A follower writes entries to disk before it acknowledges them
        """,
        commands=(_WRITE_COMMAND,),
        faults=_partition_budget({1}, {3}, reboots=1),
        length=7,
    ),
    _untimed_exhibit(
        """
        lost-disk-votes (log): A node loses its disk and helps to elect a leader with a stale log

        A committed entry is safe because every majority includes a node that has it, and that node
        refuses to vote for a candidate without it. A node that restarts with an empty disk has
        nothing to compare, so it votes for any candidate. In NATS, resetting the disk of one of
        three servers could lose acknowledged messages in this way.

        Sources: https://github.com/nats-io/nats-server/pull/7038;
        Ongaro, PhD thesis, Stanford 2014, section 3.8

        Fix: A node that has lost its disk stays silent, and a new member must replace it
        """,
        commands=(_WRITE_COMMAND,),
        faults=_partition_budget({1}, {3}, crashes=1, lost_disks=1),
        length=8,
    ),
    _timed_exhibit(
        """
        read-before-noop (log): A new leader answers a read before it knows what is committed

        A new leader has every committed entry, but it does not know yet which of its entries are
        committed. Confirming its leadership with a majority does not tell it. Here every node has
        entry 1, so a client may already know that this write succeeded, but node 1 answers a read
        without it. Both etcd and RedisRaft could return stale values just after an election.

        Sources: https://github.com/etcd-io/etcd/issues/7331;
        https://github.com/RedisLabs/redisraft/pull/22

        Fix: Reads wait until the leader has committed an entry of its own term
        """,
        repaired=RaftLog(3, **COARSE, logs=[[1, 1], [1], [1]], reads="confirmed"),
        breaks=reads_see_entry_1,
        commands=(command(1, "Read"),),
        length=8,
    ),
)

_MEMBERSHIP_EXHIBITS = (
    _untimed_exhibit(
        """
        change-before-noop (membership): Two leaders each remove one member, and a commit is lost

        Ongaro's thesis allows a leader to add or remove one member at a time, because any old
        majority then overlaps any new one. In 2015 he reported a bug in this rule. Two leaders of
        different terms can each make one change to the same configuration, and the two results need
        not have overlapping majorities. Here node 2 switches to {2,3,4}, so it needs only node 3 to
        commit an entry. Node 1 has switched to {1,3,4}, so it needs only node 4 to be elected.

        Sources: https://groups.google.com/d/msg/raft-dev/t4xj6dJTP6E/d2D9LrWRza8J;
        https://github.com/atomix/copycat/issues/23

        Fix: A leader commits an entry of its own term before it changes the members
        """,
        repaired=RaftLog(4, witnesses=[3, 4]),
        commands=(command(1, "RemoveMember", member=2), command(2, "RemoveMember", member=1)),
        faults=_partition_budget({1}, {2, 3}),
        bounds=_election_bounds(2),
        length=14,
    ),
    _untimed_exhibit(
        """
        overlapping-changes (membership): A leader removes both followers without asking either

        A configuration takes effect as soon as it is appended. If a leader may start a change
        before the previous one is committed, it can remove the other members one by one until it is
        a majority by itself. The others know nothing of this and elect their own leader. Jepsen saw
        RedisRaft lose updates after an isolated leader was asked to remove members.

        Sources: Ongaro, PhD thesis, Stanford 2014, section 4.1;
        https://github.com/RedisLabs/redisraft/issues/17

        Fix: A leader refuses a change until the previous one is committed
        """,
        commands=_SHRINK_COMMANDS,
        length=6,
    ),
    _untimed_exhibit(
        """
        no-joint-consensus (membership): Three voters become five at once, and two majorities form

        Nodes cannot all switch to a new configuration at the same moment. While a cluster grows
        from three voters to five, nodes 1, 4 and 5 are a majority of the new configuration, and
        nodes 2 and 3 are a majority of the old one. The first group commits an entry while the
        second elects a leader without it.

        Sources: Ongaro and Ousterhout, USENIX ATC 2014, section 6

        Fix: During the change, a commit needs a majority of both the old and the new voters
        """,
        repaired=RaftLog(5, non_voters=[4, 5]),
        commands=(command(1, "ChangeVoters", voters=[1, 2, 3, 4, 5]),),
        faults=_partition_budget({1, 4, 5}, {2, 3}),
        length=8,
    ),
    _untimed_exhibit(
        """
        configuration-on-apply (membership): Two removed members elect a leader of their own

        If a configuration takes effect only when it is applied, a node can fall two changes behind
        although its log contains both. Here the cluster shrinks to node 1. Node 2 forgets its
        commit index in a restart, so it goes back to the original three members and is elected by
        node 3. etcd does switch configurations when it applies them, and its maintainers found that
        this is safe only with extra rules. One of them is to write the commit index to disk.

        Sources: https://github.com/etcd-io/etcd/issues/11284;
        https://github.com/etcd-io/etcd/issues/7625

        Fix: A node uses the latest configuration in its log, whether or not it is committed
        """,
        repaired=RaftLog(3, witnesses=[3]),
        commands=(*_SHRINK_COMMANDS, _WRITE_COMMAND),
        faults=_partition_budget({1}, {3}, reboots=1),
        length=12,
    ),
    _untimed_exhibit(
        """
        learner-counted (membership): A leader and a learner commit an entry without a majority

        A learner receives the log and acknowledges entries like any follower, but it is not a
        voter. If the leader counts its reply, two of four nodes are enough to commit an entry. The
        other two are a real majority of the three voters, so they can elect a leader without that
        entry. The Raft implementation in octo-im counted learners towards its majorities.

        Sources: https://github.com/Mininglamp-OSS/octo-im/pull/43;
        Ongaro, PhD thesis, Stanford 2014, section 4.2.1

        Fix: Only voters count towards a majority
        """,
        repaired=RaftLog(4, non_voters=[4]),
        commands=(_WRITE_COMMAND,),
        faults=_partition_budget({1, 4}, {2, 3}),
        length=6,
    ),
    _timed_exhibit(
        """
        no-catch-up (membership): A cluster loses its quorum while it grows from one member to three

        When a cluster of one adds a voter, its quorum becomes two. If the new member is not running
        yet or has the wrong address, nothing can be committed and the leader steps down. The
        operator can neither add the third member nor undo the change, because both need a quorum.
        Several users of etcd locked themselves out in this way.

        Sources: https://github.com/etcd-io/etcd/issues/7820;
        https://github.com/etcd-io/etcd/issues/6420; https://github.com/etcd-io/etcd/issues/3505

        Fix: A new member joins as a learner and becomes a voter once it has caught up
        """,
        repaired=RaftLog(3, **COARSE, voters=[1], check_quorum=True),
        commands=(command(1, "AddVoter", member=2), command(1, "AddVoter", member=3)),
        faults=_partition_budget({1}, {2, 3}),
        length=14,
    ),
    _timed_exhibit(
        """
        removed-member-disrupts (membership): A removed member times out and unseats the leader

        The leader stops sending to a member as soon as it appends the entry that removes it. That
        member never receives the entry, so it still regards itself as a voter and runs for
        election. It cannot win, but its higher term forces the leader to step down. In etcd, a
        removed node caused endless elections.

        Sources: https://github.com/etcd-io/etcd/issues/796;
        Ongaro, PhD thesis, Stanford 2014, section 4.2.3

        Fix: Nodes ignore vote requests while they have a working leader

        Hides: By default, `RaftLog` tells a member that it was removed. That is enough as long as
        the member can be reached.
        """,
        flag="leader_stickiness=False",
        broken=RaftLog(3, **_REMOVED_MEMBER_NOT_TOLD),
        repaired=RaftLog(3, **_REMOVED_MEMBER_NOT_TOLD, leader_stickiness=True),
        hidden=RaftLog(3, **COARSE),
        commands=(command(1, "RemoveMember", member=3),),
        length=14,
    ),
    _untimed_exhibit(
        """
        snapshot-forgets-members (membership): A snapshot forgets two voters, and the cluster splits

        Compaction discards configuration entries along with all others, so the snapshot must record
        the members. Here node 1 makes nodes 2 and 3 voters, takes a snapshot, and falls back to the
        configuration in which it was the only voter. It then commits alone while the other two
        elect a leader. SwarmKit's first snapshots had no list of members, so a node could not
        rebuild the list after a restart. In this model the node forgets immediately.

        Sources: https://github.com/moby/swarmkit/pull/238;
        Ongaro, PhD thesis, Stanford 2014, chapter 5

        Fix: A snapshot includes the last configuration that it covers
        """,
        repaired=RaftLog(3, non_voters=[2, 3], snapshot_threshold=3),
        commands=(command(1, "ChangeVoters", voters=[1, 2, 3]), _WRITE_COMMAND),
        faults=_partition_budget({1}, {3}),
        length=10,
    ),
    _untimed_exhibit(
        """
        install-ignores-members (membership): A node installs a snapshot but keeps its old members

        A follower that catches up from a snapshot never sees the configuration entries that the
        snapshot replaces. If it loads only the data, it misses those changes. Here node 2 does not
        learn that it has joined the cluster. The in-memory store of async-raft discarded the
        snapshot's configuration, and Openraft could keep a stale one.

        Sources: https://github.com/async-raft/async-raft/issues/133;
        https://github.com/databendlabs/openraft/issues/1808

        Fix: A follower loads the configuration together with the snapshot
        """,
        repaired=RaftLog(2, voters=[1]),
        breaks="one_configuration_at_a_time",
        commands=(command(1, "AddVoter", member=2), command(1, "TakeSnapshot")),
        length=7,
    ),
)

EXHIBITS: tuple[Exhibit, ...] = _REPLICATION_EXHIBITS + _MEMBERSHIP_EXHIBITS
