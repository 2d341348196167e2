"""Documented bugs and textbook mistakes in Bully, ring elections and Paxos."""

from __future__ import annotations

import functools
from typing import Any

from electionlab.checker.counterexample import CheckedState
from electionlab.checker.search import Bounds, Budget, Timing
from electionlab.museum.exhibit import Exhibit, exhibit
from electionlab.protocols.catalog import Bully, Paxos, Ring

_PUNCTUAL_TIMING = Timing(tick_ms=10, one_way_delay_ms=10)
_JITTERY_TIMING = Timing(tick_ms=5, one_way_delay_ms=(5, 10))
_ONE_ROUND = Bounds(epoch=1, copies=1)


def _bully(**options: Any) -> Bully:
    return Bully(
        3,
        answer_timeout_ms=30,
        coordinator_timeout_ms=60,
        heartbeat_interval_ms=30,
        leader_timeout_ms=70,
        **options,
    )


def _ring(**options: Any) -> Ring:
    return Ring(
        3,
        ack_timeout_ms=30,
        round_timeout_ms=200,
        heartbeat_interval_ms=60,
        leader_timeout_ms=100,
        **options,
    )


def _paxos(**options: Any) -> Paxos:
    return Paxos(3, proposers=[1, 3], **options)


def _paxos_without_backoff(*proposers: int) -> Paxos:
    return Paxos(
        3,
        proposers=proposers,
        propose_after_ms=0,
        stagger_ms=5,
        backoff_ms=0,
        round_timeout_ms=100,
    )


# --- properties that the protocols do not define themselves ---------------------------------------


def one_election_at_a_time(state: CheckedState) -> bool:
    """No node has two Election messages in flight to the same receiver."""
    asked = [(m["sender"], m["receiver"]) for m in state.messages if m["kind"] == "Election"]
    return len(set(asked)) == len(asked)


def an_election_ends_for_all(state: CheckedState) -> bool:
    """No node remains a candidate once no Election or Coordinator message is in flight."""
    in_flight = any(m["kind"] in ("Election", "Coordinator") for m in state.messages)
    return in_flight or not any(node["role"] == "candidate" for node in state.nodes)


def a_list_goes_round_once(state: CheckedState) -> bool:
    """In every Election message, the sender is the last node on the `visited` list."""
    lists = [m for m in state.messages if m["kind"] == "Election"]
    return all(m["fields"]["visited"][-1] == m["sender"] for m in lists)


def the_living_agree_on_a_live_leader(state: CheckedState) -> bool:
    """All nodes that are up have ended their elections and follow one node that is up."""
    up = [node for node in state.nodes if node["role"] != "down"]
    leaders = {None if node["role"] == "candidate" else node["leader"] for node in up}
    return len(leaders) == 1 and leaders <= {node["node"] for node in up}


def a_value_is_chosen(state: CheckedState) -> bool:
    """At least one node has learned the chosen value."""
    return any(node["disk"]["chosen"] for node in state.nodes)


# --- the exhibits ---------------------------------------------------------------------------------

_BULLY_EXHIBITS = (
    exhibit(
        """
        bully-in-a-partition (A): Bully elects a leader on each side of a partition

        Before version 7, Elasticsearch elected its master much as Bully does: among the nodes that
        can see each other, the first in a fixed order leads. The setting
        discovery.zen.minimum_master_nodes said how many nodes had to see each other, and by default
        one was enough. In a partition, each side then had its own master and accepted writes.
        Version 7 replaced the setting with numbered elections and a voting configuration that the
        nodes maintain themselves. In this run, a node stops hearing its leader and asks the higher
        nodes. They are all on the other side, so it becomes leader. With minimum_nodes=2 it waits
        for a follower instead, and an isolated leader steps down before another node can take over.
        This fix relies on clocks, so a node that pauses for a while can still cause two leaders.

        Sources: https://github.com/elastic/elasticsearch/issues/10935;
        https://github.com/elastic/elasticsearch/issues/18573;
        https://github.com/elastic/elasticsearch/pull/26803;
        https://github.com/elastic/elasticsearch/issues/32006

        Fix: With minimum_nodes=2, an isolated node cannot lead
        """,
        flag="Bully",
        broken=_bully(),
        repaired=_bully(minimum_nodes=2),
        breaks="one_leader_at_a_time",
        faults=Budget(partitions=1),
        timing=_PUNCTUAL_TIMING,
        initial_leader=3,
        length=18,
    ),
    exhibit(
        """
        bully-late-answers (textbook): A late answer gives Bully two leaders

        Bully is correct only if every answer arrives before the timeout, and lecture notes often
        omit that assumption. Here a message takes up to 20 ms, so an answer can take 40 ms. A node
        that waits only 30 ms becomes leader although a higher node is alive and leads too. A
        timeout suggests that a node is dead, but does not prove it. With a timeout of 50 ms and no
        faults other than crashes, the checker explores every state and never finds two leaders.

        Sources: Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982; Chandra and Toueg,
        Journal of the ACM 43(2), 1996

        Fix: With a timeout of 50 ms, the node waits long enough for the answer
        """,
        flag="answer_timeout_ms=30",
        broken=Bully(
            3,
            answer_timeout_ms=30,
            coordinator_timeout_ms=100,
            heartbeat_interval_ms=30,
            leader_timeout_ms=70,
        ),
        repaired=Bully(
            3,
            answer_timeout_ms=50,
            coordinator_timeout_ms=100,
            heartbeat_interval_ms=30,
            leader_timeout_ms=70,
        ),
        breaks="one_leader_at_a_time",
        faults=Budget(crashes=2, restarts=0),
        timing=Timing(tick_ms=10, one_way_delay_ms=(10, 20)),
        length=21,
    ),
    exhibit(
        """
        bully-asks-lower (textbook): A Bully node that asks the lower nodes becomes a second leader

        Some notes explain Bully with nodes A(1), B(2) and C(3) like this: B sends Election to A, A
        answers because B is higher, and so B leads. That is backwards. Election goes to the higher
        nodes, and an answer means that the sender has lost. A node that asks only the lower nodes
        never asks the current leader. Here node 2 restarts, gets an answer from node 1, and leads
        alongside node 3, although no message is late or lost.

        Sources: Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982; Tanenbaum and van
        Steen, Distributed Systems, section on election algorithms

        Fix: A node that asks the higher nodes finds the current leader
        """,
        flag="asks_lower_nodes",
        repaired=_bully(),
        breaks="one_leader_at_a_time",
        faults=Budget(reboots=1),
        timing=_JITTERY_TIMING,
        initial_leader=3,
        length=5,
    ),
    exhibit(
        """
        bully-without-dedupe (B): Every Election message starts yet another election

        Notes often say that a higher node answers Election with Ok and starts its own election.
        They omit the words "unless it is already holding one". Without that condition, each
        Election triggers another to every higher node, so there is one message for each ascending
        chain of nodes. If the highest of n nodes crashes and all others notice at once, they send
        2^n - n - 1 messages instead of n(n - 1)/2. The checker tests the rule that keeps the cost
        down: a node holds one election at a time and asks each higher node once.

        Sources: Tanenbaum and van Steen, Distributed Systems, section on election algorithms;
        Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982

        Fix: A node that is already holding an election only answers Ok
        """,
        flag="no_dedupe",
        repaired=_bully(),
        breaks=one_election_at_a_time,
        faults=Budget(crashes=1, restarts=0),
        timing=_JITTERY_TIMING,
        length=2,
    ),
    exhibit(
        """
        bully-no-second-timeout (textbook): A Bully node waits forever for a Coordinator message

        A node that gets an Ok from a higher node leaves the election to that node and waits for
        Coordinator. Some notes give it no timeout for this wait, so it waits forever if the higher
        node crashes. Here nodes 3 and 2 both crash, and node 1 has no timer left to wake it. With a
        second timeout, node 1 starts a new election, gets no answer, and becomes leader.

        Sources: Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982; Tanenbaum and van
        Steen, Distributed Systems, section on election algorithms

        Fix: A second timeout lets the node start a new election
        """,
        flag="no_second_timeout",
        repaired=_bully(),
        breaks=the_living_agree_on_a_live_leader,
        eventually=True,
        faults=Budget(crashes=2, restarts=0),
        timing=_PUNCTUAL_TIMING,
        length=(20, 0),
    ),
)

_ring_exhibit = functools.partial(exhibit, repaired=_ring(), timing=_PUNCTUAL_TIMING)
_RING_EXHIBITS = (
    _ring_exhibit(
        """
        ring-first-on-list-leads (textbook): If the first node on the list wins, every initiator
        leads

        Some notes say that A's list comes back as (A, B), so A leads. In fact the highest node on
        the list leads, which is B. This matters because several nodes may start an election at
        once. Their lists contain the same nodes in different orders, so the choice must not depend
        on the order. If the first node on the list wins, every initiator elects itself.

        Sources: Tanenbaum and van Steen, Distributed Systems, section on election algorithms;
        Chang and Roberts, CACM 22(5), 1979

        Fix: If the highest node on the list wins, all lists give the same leader
        """,
        flag="first_on_list_leads",
        breaks="one_leader_at_a_time",
        length=14,
    ),
    _ring_exhibit(
        """
        ring-no-second-round (textbook): Only the initiator learns who won

        When the list returns, its initiator knows who leads, and some notes stop there. But the
        other nodes have only added themselves to the list. They do not know that it has returned or
        who else is on it, so they keep waiting for an election that is over. A second round, with a
        Coordinator message, tells them the result.

        Sources: Tanenbaum and van Steen, Distributed Systems, section on election algorithms;
        Chang and Roberts, CACM 22(5), 1979

        Fix: A Coordinator message travels around the ring and announces the winner
        """,
        flag="no_coordinator_round",
        breaks=an_election_ends_for_all,
        faults=Budget(reboots=1),
        initial_leader=3,
        length=8,
    ),
    _ring_exhibit(
        """
        ring-waits-for-the-dead (textbook): The list keeps getting lost at a crashed node

        Some notes say that B sends the list to C, which is dead, and that the list then reaches A.
        They omit the rule that makes this work: every hop is acknowledged, and a node skips a
        successor that does not acknowledge. Without that rule, the list is lost at the dead node. A
        waiting node times out and sends a new list, which is lost too, and this repeats forever.

        Sources: Tanenbaum and van Steen, Distributed Systems, section on election algorithms

        Fix: A node skips a successor that does not acknowledge the list
        """,
        flag="dead_not_skipped",
        breaks=the_living_agree_on_a_live_leader,
        eventually=True,
        faults=Budget(crashes=1, restarts=0),
        length=(9, 23),
    ),
    _ring_exhibit(
        """
        ring-orphan-message (B): A list circles forever because its initiator has crashed

        The initiator of a list removes it from the ring when it returns. If the initiator crashes
        first, the other nodes skip it, so the list circles forever. Every election can leave
        another such list behind. The fix is that any node removes a list that already contains its
        own number. In this run, a node forwards a list for the second time.

        Sources: Le Lann, IFIP Congress 1977; Chang and Roberts, CACM 22(5), 1979

        Fix: A node that finds itself on the list stops forwarding it
        """,
        flag="orphans_pass",
        breaks=a_list_goes_round_once,
        faults=Budget(crashes=1, restarts=0),
        length=12,
    ),
)

_paxos_exhibit = functools.partial(
    exhibit, repaired=_paxos(), breaks="one_value_chosen", bounds=_ONE_ROUND
)
_PAXOS_EXHIBITS = (
    _paxos_exhibit(
        """
        paxos-duel (A): Two proposers outbid each other forever

        A proposer collects its promises, but before its accept messages arrive, a rival gets the
        same acceptors to promise a higher ballot. The first proposer is refused, so it tries an
        even higher ballot, which in turn blocks the rival. No rule is broken and no message is
        lost, yet no value is ever chosen. The same steps repeat, with ballots two rounds higher
        each time. To make progress, Paxos needs one distinguished proposer. Waiting for a random
        time after each refusal eventually has the same effect.

        Sources: Lamport, Paxos Made Simple, SIGACT News 32(4), 2001, section 2.4

        Fix: A single proposer has no rival to outbid it
        """,
        flag="proposers=(1, 2)",
        broken=_paxos_without_backoff(1, 2),
        repaired=_paxos_without_backoff(1),
        breaks=a_value_is_chosen,
        eventually=True,
        bounds=Bounds(states=20_000),
        timing=_PUNCTUAL_TIMING,
        length=(12, 10),
    ),
    _paxos_exhibit(
        """
        acceptor-amnesia (B): An acceptor forgets its promise in a crash

        An acceptor promises a ballot and replies before the promise is on disk. It crashes,
        restarts without the promise, and takes part in a lower ballot. Both ballots then reach a
        quorum, with different values. An acceptor must write its state to stable storage before it
        replies.

        Sources: Lamport, Paxos Made Simple, SIGACT News 32(4), 2001, sections 2.2 and 2.5

        Fix: The acceptor writes its promise to disk before it replies
        """,
        flag="promise_not_persisted",
        faults=Budget(reboots=1),
        length=9,
    ),
    _paxos_exhibit(
        """
        paxos-own-value (textbook): A proposer insists on its own value, so two values are chosen

        Some notes say that a proposer with a majority of promises sends its own value, or even a
        commit. But it may send its own value only if no promise reports an accepted proposal.
        Otherwise accept(n, v) must carry the value of the highest-numbered proposal reported,
        because that value may already be chosen. In this run it is, and the proposer gets a second
        value chosen.

        Sources: Lamport, Paxos Made Simple, SIGACT News 32(4), 2001, section 2.2

        Fix: The proposer adopts the value that the promises report
        """,
        flag="proposes_own_value",
        length=8,
    ),
    _paxos_exhibit(
        """
        paxos-silent-promise (textbook): A promise omits the accepted value, so two values are
        chosen

        Some notes say that an acceptor answers prepare with a bare promise. A real promise has two
        parts. The acceptor agrees to refuse all lower ballots, and it reports the highest-numbered
        proposal that it has accepted. Without that report, a proposer cannot know that a value may
        already be chosen, so it proposes its own.

        Sources: Lamport, Paxos Made Simple, SIGACT News 32(4), 2001, section 2.2

        Fix: The promise reports the value that the acceptor has accepted
        """,
        flag="promise_reports_nothing",
        length=8,
    ),
)

EXHIBITS: tuple[Exhibit, ...] = (*_BULLY_EXHIBITS, *_RING_EXHIBITS, *_PAXOS_EXHIBITS)
