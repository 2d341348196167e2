"""Lists common mistakes in lecture notes on leader election, with their corrections."""

from __future__ import annotations

import dataclasses
import re

from electionlab._util.call_errors import explained


@explained
@dataclasses.dataclass(frozen=True, kw_only=True)
class Mistake:
    """A wrong or incomplete claim that is commonly taught, with its correction.

    Attributes:
        claim: The claim, in short.
        right: The correction.
        source: The source of the correction.
        exhibits: Names in `electionlab.museum.EXHIBITS`; each shows what the claim leads to.
        pages: Pages of the documentation that show or measure it.
    """

    claim: str
    right: str
    source: str
    exhibits: tuple[str, ...] = ()
    pages: tuple[str, ...] = ()


# Each entry has a mistaken claim, its correction after "=>", and the source after "--". Square
# brackets list the museum exhibits and documentation pages that demonstrate the mistake.
_MISTAKES = """
Bully: B(2) sends Election to A(1), A answers because B is higher, so B leads.
=> Election goes to higher nodes only, and an answer means that the sender has lost.
-- Garcia-Molina 1982 [bully-asks-lower]

Ring: A's list comes back as (A, B), so A leads.
=> The highest node on the list leads, and a Coordinator message tells the others.
-- Tanenbaum and van Steen; Chang and Roberts 1979 [ring-first-on-list-leads, ring-no-second-round]

Ring: B sends the list to C, which is dead, and then A has it.
=> This works only because a node skips a successor that does not acknowledge the list.
-- Tanenbaum and van Steen [ring-waits-for-the-dead]

Bully: a higher node answers, and starts an election of its own.
=> It does so only if it is not already holding one. Otherwise the messages grow as 2^n.
-- Tanenbaum and van Steen [bully-without-dedupe]

Bully: a node needs only one timeout, for the answer.
=> It needs two. A node that got an Ok but no Coordinator starts a new election.
-- Garcia-Molina 1982 [bully-no-second-timeout]

Bully elects one leader.
=> That holds only with bounded delays, no pauses and no partitions.
-- Garcia-Molina 1982 [bully-late-answers, bully-in-a-partition, protocols/bully.md,
protocols/invitation.md]

An election costs O(n^2), or O(n).
=> A cost must say what it counts: messages or IDs, best or worst case, per election or per attempt.
-- counted here [bully-without-dedupe, reference/metrics.md, protocols/compare.md]

Raft: never vote for a candidate with a shorter log.
=> The last term matters more than the length, so a shorter log may have to win.
-- Ongaro and Ousterhout 2014, 5.4.1 [length-only-log-check, no-log-check]

Raft: each node votes once per term (with no mention of disks).
=> A node must write its term and vote to disk before it replies, or it may vote again after a
restart.
-- Ongaro and Ousterhout 2014, Figure 2 [vote-not-persisted]

Each node has its own random timeout.
=> A node draws a new timeout for every attempt. Otherwise the same nodes may tie forever.
-- Ongaro and Ousterhout 2014, 5.2 [fixed-timeout, validation/fig16.md]

Paxos: with a majority of promises the proposer sends its value, or a commit.
=> It sends accept(n, v) with the value of the highest proposal that the promises report. Acceptors
must report that proposal, and progress needs one proposer that is not interrupted.
-- Lamport 2001, 2.2 and 2.4 [paxos-own-value, paxos-silent-promise, acceptor-amnesia, paxos-duel]

ZooKeeper runs Paxos, or Raft; Zab is about ephemeral nodes.
=> Its servers run Zab and an election of their own. Ephemeral nodes are a feature for clients.
-- Junqueira, Reed and Serafini 2011 [protocols/zab.md, protocols/zk_recipe.md]

ZooKeeper: the smallest ephemeral node leads, and all watch it.
=> The nodes are ephemeral and sequential. Each client watches its predecessor, and lists the queue
again if the predecessor is already gone.
-- ZooKeeper recipes [recipe-watches-leader, no-recheck-after-exists, protocols/zk_recipe.md]

kazoo: exists(path, watch=True).
=> The watch must be a function, and the caller must check what exists() returns.
-- kazoo

etcd: a node leads if its put(key, me, lease) succeeds.
=> A put succeeds even if the key exists. Create the key in a transaction that checks for it.
-- etcd, package concurrency [protocols/etcd_recipe.md]

The lease expires, so there is one leader.
=> That holds only if clocks run at nearly the same rate and the holder counts from its request.
-- Gray and Cheriton 1989 [protocols/lease.md]

Fencing tokens prevent two leaders.
=> Two nodes may still act as leader, but the resource refuses the older token.
-- Burrows 2006; Kleppmann 2016 [no-fencing, reference/workload.md]

It timed out, so it is dead.
=> A timeout only suggests that a node is dead. It may just be slow.
-- Chandra and Toueg 1996 [bully-late-answers, guides/detectors.md]

There is at most one leader.
=> There is at most one per term. Leaders of different terms can exist at the same time.
-- Ongaro and Ousterhout 2014, 5.2 [guides/checker.md]

In a partition each side elects its leader.
=> That happens in Bully and in rings, but not in protocols that require a majority.
-- Ongaro and Ousterhout 2014, 5.2 [bully-in-a-partition, protocols/compare.md]

ZooKeeper elects the leaders of Kafka's partitions.
=> It elected the controller, which appoints them. Newer versions do not use ZooKeeper.
-- Kafka documentation

Bully is fast, ZooKeeper is fast, Raft is medium.
=> That ranking is not based on measurements.
-- measured here [protocols/compare.md]

With a leader exactly one node does the work.
=> At most one node leads each term. Doing work exactly once also needs fencing or idempotence.
-- Kleppmann 2016 [no-fencing, reference/workload.md]
"""


def _parse_mistake(text: str) -> Mistake:
    claim, right, source = re.split(" => | -- ", " ".join(text.split()))
    source, _, shown = source.removesuffix("]").partition(" [")
    places = shown.split(", ") if shown else []
    pages = tuple(place for place in places if place.endswith(".md"))
    exhibits = tuple(place for place in places if place not in pages)
    return Mistake(claim=claim, right=right, source=source, exhibits=exhibits, pages=pages)


#: The mistakes by number, grouped by algorithm.
TEXTBOOK: dict[int, Mistake] = dict(
    enumerate(map(_parse_mistake, _MISTAKES.strip().split("\n\n")), 1)
)
