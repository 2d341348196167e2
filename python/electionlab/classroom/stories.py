"""Eight short simulations with captions. Each explains one idea behind leader election.

No trace is stored. Each story runs the engine, and attaches its captions to the run's events.
"""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

from electionlab._util.attributes import public_module
from electionlab._util.validation import meant, path_of
from electionlab.cluster.cluster import Cluster
from electionlab.model.network import Machine, Network, Resource
from electionlab.protocols import catalog
from electionlab.traces.trace import Trace

if TYPE_CHECKING:
    from electionlab.debugger.widget import Debugger


@dataclasses.dataclass(frozen=True)
class Story:
    """A short simulation with captions that explain its events to students.

    Attributes:
        title: What it is about.
        trace: The run.
        sentences: Maps each caption to the number of the event at which it appears.
    """

    title: str
    trace: Trace
    sentences: dict[str, int]

    def __str__(self) -> str:
        times = {event: f"{ms:8.0f} ms" for event, ms in _event_times(self.trace)}
        lines = (f"{times.get(event, times[0])}  {text}" for text, event in self.sentences.items())
        return "\n".join([self.title, *lines])

    def debug(self) -> Debugger:
        """Plays the story in a notebook; see `electionlab.Cluster.debug`."""
        return self.trace.replay().debug(bookmarks=self.sentences)

    def to_html(self, path: str | os.PathLike[str]) -> None:
        """Writes the story as a page that plays it; see `electionlab.Trace.to_html`."""
        self.trace.to_html(path, title=self.title, bookmarks=self.sentences)


def _event_times(trace: Trace) -> Iterator[tuple[int, float]]:
    """Yields the number and the time in ms of each event. The start is event 0."""
    yield 0, 0.0
    columns = trace._columns
    yield from zip(columns["step"].tolist(), (columns["time_ns"] / 1e6).tolist(), strict=True)


class _RowCursor:
    """A cursor that searches forward through the rows of a trace."""

    def __init__(self, cluster: Cluster) -> None:
        self.trace = cluster.trace
        self._next_index = 0

    def find(self, kind: str, **fields: Any) -> dict[str, Any]:
        """Returns the next trace row with this kind and these fields, or raises a LookupError."""
        for index in range(self._next_index, len(self.trace)):
            row = self.trace[index]
            known = {**row.get("fields", {}), **row}
            if row["kind"] == kind and all(known.get(name) == v for name, v in fields.items()):
                self._next_index = index + 1
                return row
        raise LookupError(f"the run has no further {kind} with {fields}")


def bully() -> Story:
    """The story of Bully, in which the live node with the highest number leads."""
    # Node 2's clock runs fast, so that it is the only one to time out when the leader crashes.
    fast = {2: Machine(clock_drift_ppm=300_000)}
    protocol = catalog.Bully(5, leader_timeout_ms=350)
    cluster = Cluster(protocol, seed=7, initial_leader=5, machines=fast)
    cluster.run(until=112)
    cluster.crash(5)
    cluster.run_until_leader(agreed=True)
    agreed, took = cluster.event_count, cluster.now - 112
    cluster.run_for(60)
    rows = _RowCursor(cluster)
    sentences = [
        ("The rule of Bully: the live node with the highest number leads.", 0),
        (
            "That is node 5. Its heartbeats tell the others that it is alive.",
            rows.find("send", message_kind="Heartbeat")["step"],
        ),
        ("Node 5 crashes. The others do not know it yet.", rows.find("action")["step"]),
        (
            "Node 2 hears no leader, so it asks every higher node: are you alive?",
            rows.find("timer", node=2, timer="leader")["step"],
        ),
        (
            "Node 4 is higher than node 2, so it answers Ok: leave it to me.",
            rows.find("send", node=4, message_kind="Ok")["step"],
        ),
        (
            "Node 4 asks node 5 as well. Nobody answers, because node 5 is down.",
            rows.find("drop", node=5, peer=4)["step"],
        ),
        (
            "No higher node has answered in time, so node 4 leads.",
            rows.find("leader", node=4)["step"],
        ),
        (f"Every live node follows node 4, {took:.0f} ms after the crash.", agreed),
    ]
    return Story("Bully", cluster.trace, dict(sentences))


def ring() -> Story:
    """The story of a ring election, in which a list collects the nodes and the highest leads."""
    # Node 2 times out so much earlier than the others that only its list travels.
    fast = {2: Machine(clock_drift_ppm=300_000)}
    protocol = catalog.Ring(5, leader_timeout_ms=300)
    cluster = Cluster(protocol, seed=7, initial_leader=5, machines=fast)
    cluster.run(until=60)
    cluster.crash(5)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(60)
    rows = _RowCursor(cluster)
    sentences = [
        ("These nodes form a ring. In an election, each sends only to the next one.", 0),
        ("Node 5 leads, because it has the highest number.", 5),
        ("Node 5 crashes. The others do not know it yet.", rows.find("action")["step"]),
        (
            "Node 2 hears no leader, so it sends a list around, with its own number on it.",
            rows.find("timer", node=2, timer="leader")["step"],
        ),
        (
            "Node 3 adds its number to the list and passes it on.",
            rows.find("deliver", node=3, message_kind="Election")["step"],
        ),
        (
            "Node 5 does not answer, so node 4 skips it.",
            rows.find("timer", node=4, timer="ack")["step"],
        ),
        (
            "Node 1 adds its number too. Now the list has every live node.",
            rows.find("deliver", node=1, message_kind="Election")["step"],
        ),
        (
            "The list is back at node 2, which announces the highest on it: node 4.",
            rows.find("deliver", node=2, visited=[2, 3, 4, 1])["step"],
        ),
        ("Node 4 hears that it was chosen, so it leads.", rows.find("leader", node=4)["step"]),
    ]
    return Story("Ring", cluster.trace, dict(sentences))


def raft() -> Story:
    """The story of Raft, in which a majority elects a leader and replaces it after a crash."""
    cluster = Cluster(catalog.Raft(5), seed=7)
    cluster.run_until_leader(agreed=True)
    cluster.run_for(190)  # after a crash at this time, term 2 has only one candidate
    cluster.crash("leader")
    cluster.run_until_leader(agreed=True)
    cluster.run_for(60)
    rows = _RowCursor(cluster)
    first = rows.find("timer", timer="election")
    voter = rows.find("send", message_kind="RequestVoteReply", granted=True)
    leader = rows.find("leader")
    beat = rows.find("timer", timer="heartbeat")
    crash = rows.find("action")
    second = rows.find("timer", timer="election")
    successor = rows.find("leader")
    sentences = [
        ("Five computers need one leader.", 0),
        ("Each node waits for a random time, its timeout. Its ring shows how much is left.", 0),
        (
            f"Node {first['node']} times out first, so it asks the others for their votes.",
            first["step"],
        ),
        (
            f"Each node has one vote per term. Node {voter['node']} had not voted yet, "
            "so it says yes.",
            voter["step"],
        ),
        (
            f"Three of five votes are a majority, so node {leader['node']} leads term 1.",
            leader["step"],
        ),
        (
            "The leader sends heartbeats. Each one restarts the timeouts of the others.",
            beat["step"],
        ),
        (f"Node {crash['node']} crashes. The others do not know it yet.", crash["step"]),
        (
            f"Node {second['node']} hears no heartbeat, "
            "so it times out and asks for votes in term 2.",
            second["step"],
        ),
        (
            f"Three of five votes are enough again, so node {successor['node']} leads term 2.",
            successor["step"],
        ),
    ]
    return Story("Raft", cluster.trace, dict(sentences))


def split_vote() -> Story:
    """The story of two candidates that split the votes, so that nobody wins the term."""
    cluster = Cluster(catalog.Raft(4), seed=1)
    cluster.run(lambda c: sorted(len(node["votes"]) for node in c.nodes.values()) == [0, 0, 2, 2])
    tie = cluster.event_count
    cluster.run_until_leader(agreed=True)
    cluster.run_for(60)
    rows = _RowCursor(cluster)
    one = rows.find("timer", timer="election")
    two = rows.find("timer", timer="election")
    refusal = rows.find("send", message_kind="RequestVoteReply", granted=False)
    again = rows.find("timer", timer="election")
    leader = rows.find("leader")
    sentences = [
        ("Four computers this time. Two of them will time out almost together.", 0),
        (f"Node {one['node']} times out, so it asks for votes.", one["step"]),
        (f"Node {two['node']} times out before it hears of that, so it asks too.", two["step"]),
        (
            f"Node {refusal['node']} has voted for itself, "
            f"so it says no to node {refusal['peer']}.",
            refusal["step"],
        ),
        ("Two votes against two. Three are needed, so nobody wins term 1.", tie),
        (
            "Both wait for a new random time. "
            f"Node {again['node']} times out first and asks again.",
            again["step"],
        ),
        (f"Node {leader['node']} has three of four votes, so it leads term 2.", leader["step"]),
    ]
    return Story("A split vote", cluster.trace, dict(sentences))


def partition() -> Story:
    """The story of two leaders in a partition, where only the one with a majority may answer."""
    cluster = Cluster(catalog.Raft(5), seed=3)
    cluster.run_until_leader(agreed=True)
    agreed = cluster.event_count
    cluster.run_for(60)
    old = int(cluster.leader or 0)
    friend = old % 5 + 1
    cluster.partition([old, friend], [n for n in range(1, 6) if n not in (old, friend)])
    split = cluster.event_count
    cluster.run(lambda c: len(c.acting_leaders) == 2)
    new, second = cluster.leader or 0, cluster.event_count
    cluster.run_for(60)
    for node in (old, new):
        cluster.command(node, "Read")
    asked = cluster.event_count
    cluster.run_for(90)
    cluster.heal()
    healed = cluster.event_count
    cluster.run_until_leader(agreed=True)
    cluster.run_for(60)
    rows = _RowCursor(cluster)
    candidate = rows.find("timer", timer="election", epoch=2)
    rows.find("action", action="command", node=new)
    rows.find("note", node=new, note="delays_read_for_quorum")
    answer = rows.find("note", node=new, note="answers_queued_reads")
    down = rows.find("view", node=old, role="follower")
    sentences = [
        ("Five computers elect a leader. Later, their network will split.", 0),
        (f"Node {old} leads term 1, and every node follows it.", agreed),
        (f"The network splits. Node {old} still leads, but it reaches only node {friend}.", split),
        (
            f"Node {candidate['node']} hears no heartbeat, so it asks for votes in term 2.",
            candidate["step"],
        ),
        (
            f"Node {new} has three of five votes, so it leads too. Node {old} does not know.",
            second,
        ),
        ("A client asks both leaders. Each one must first hear from a majority.", asked),
        (
            f"Node {new} hears from a majority, so it answers. "
            f"Node {old} does not, and must not answer.",
            answer["step"],
        ),
        (f"The network heals, so node {old} can hear of term 2.", healed),
        (
            f"Term 2 is newer than its own, so node {old} steps down. One leader is left.",
            down["step"],
        ),
    ]
    return Story("Two leaders", cluster.trace, dict(sentences))


def paxos() -> Story:
    """The story of two proposers that outbid each other until a majority accepts one value."""
    protocol = catalog.Paxos(
        3,
        proposers=[1, 2],
        propose_after_ms=20,
        stagger_ms=5,
        backoff_ms=(0, 40),
        round_timeout_ms=1000,
    )
    cluster = Cluster(protocol, seed=1, network=Network(one_way_delay_ms=10))
    cluster.run_until_leader(agreed=True)
    agreed = cluster.event_count
    cluster.run_for(30)
    rows = _RowCursor(cluster)
    sentences = [
        ("Three nodes must agree on one value: the number of their leader.", 0),
        (
            "Node 1 asks for a promise: ignore all ballots below my ballot 1.1.",
            rows.find("timer", node=1, timer="propose")["step"],
        ),
        (
            "Node 2 asks too. Its ballot 1.2 means round 1 and node 2, so it is higher.",
            rows.find("timer", node=2, timer="propose")["step"],
        ),
        (
            "Node 2 has promised ballot 1.2, so it refuses the lower ballot of node 1.",
            rows.find("send", node=2, message_kind="Nack")["step"],
        ),
        (
            "Node 2 has a majority of promises, so it asks: accept the value 2.",
            rows.find("send", node=2, message_kind="Accept")["step"],
        ),
        (
            "Node 1 tries again with the higher ballot 2.1. The two are in a duel.",
            rows.find("timer", node=1, timer="backoff")["step"],
        ),
        (
            "A majority has accepted the value 2, so node 2 leads.",
            rows.find("leader", node=2)["step"],
        ),
        (
            "The promises tell node 1 of the value 2, so it must propose it too.",
            rows.find("send", node=1, message_kind="Accept")["step"],
        ),
        ("Now every node knows that node 2 leads.", agreed),
    ]
    return Story("Paxos and a duel", cluster.trace, dict(sentences))


def zookeeper() -> Story:
    """The story of ZooKeeper's recipe, in which the znode with the smallest number leads."""
    # The followers do not poll for the leader's name, because the election does not need it.
    cluster = Cluster(catalog.ZkRecipe(3, poll_interval_ms=0), seed=7)
    cluster.run_until_leader()
    cluster.run_for(60)
    cluster.crash("leader")
    cluster.run_until_leader()
    cluster.run_for(30)
    rows = _RowCursor(cluster)
    created = [rows.find("deliver", message_kind="Create") for _ in range(3)]
    leader = rows.find("leader")
    watched = [rows.find("deliver", message_kind="Exists") for _ in range(2)]
    crash = rows.find("action")
    over = rows.find("send", message_kind="WatchEvent")
    successor = rows.find("leader")
    sentences = [
        ("Three nodes connect to a service that all of them can reach.", 0),
        (
            "Each node creates an entry, a znode. The service numbers them as they arrive.",
            created[-1]["step"],
        ),
        (f"Node {leader['node']} owns #0, the smallest znode, so it leads.", leader["step"]),
        ("Each other node watches only the znode before its own.", watched[-1]["step"]),
        (
            f"Node {crash['node']} crashes. "
            "Its znode stays until its session, the blue bar, runs out.",
            crash["step"],
        ),
        (
            f"The session is over, so the service deletes #0 and tells node {over['peer']}.",
            over["step"],
        ),
        (
            f"Node {successor['node']} owns #1, now the smallest znode, so it leads.",
            successor["step"],
        ),
    ]
    return Story("ZooKeeper's recipe", cluster.trace, dict(sentences))


def lease() -> Story:
    """The story of a paused leader whose lease expires, and whose late write is fenced off."""
    # Writes and requests for the lease are rare, so that a student can follow each of them.
    storage = Resource(work_ms=5, work_interval_ms=70)
    protocol = catalog.Lease(3, retry_interval_ms=(100, 130))
    cluster = Cluster(protocol, seed=18, initial_leader=1, resource=storage)
    cluster.run(until=60)
    cluster.run(lambda c: "write" in c.node(1).timers_due_ms)
    cluster.pause(1)
    cluster.run_until_leader()
    cluster.run_for(60)
    cluster.resume(1)
    cluster.run_for(25)
    rows = _RowCursor(cluster)
    write = rows.find("send", node=1, message_kind="Write")
    pause = rows.find("action", action="pause")
    expiry = rows.find("note", note="lease_expires")
    successor = rows.find("leader")
    takeover = rows.find("deliver", message_kind="TakeOver")
    late = rows.find("send", node=1, message_kind="Write")
    refused = rows.find("send", message_kind="WriteReply", accepted=False)
    node = successor["node"]
    sentences = [
        ("Node 1 holds a lease: it may lead until its blue ring runs out.", 4),
        ("The lease has a number, token 1. Each write to the resource carries it.", write["step"]),
        ("Node 1 pauses just before a write, so it cannot renew its lease.", pause["step"]),
        ("The lease has run out, so the manager may give it to another node.", expiry["step"]),
        (f"Node {node} gets the lease, with token 2, so it leads.", successor["step"]),
        (
            f"Node {node} shows token 2 to the resource, which remembers the highest token.",
            takeover["step"],
        ),
        ("Node 1 wakes up and writes with token 1, before it checks the clock.", late["step"]),
        ("The resource has already seen token 2, so it refuses this older write.", refused["step"]),
    ]
    return Story("A lease and a fence", cluster.trace, dict(sentences))


#: The stories by name, in a suitable order for teaching.
STORIES: dict[str, Callable[[], Story]] = {
    made.__name__: made
    for made in (bully, ring, raft, split_vote, partition, paxos, zookeeper, lease)
}


def story_named(name: str) -> Story:
    """Runs and returns the story with this name in `STORIES`.

    Raises:
        ValueError: There is no such story.
    """
    if name not in STORIES:
        raise ValueError(f"story {name!r}: {meant(name, STORIES)}")
    return STORIES[name]()


def write_stories(path: str | os.PathLike[str], names: Iterable[str] = tuple(STORIES)) -> None:
    """Writes stories as chapters of one page, which needs neither a server nor Python.

    Args:
        path: The file to write. An existing file is replaced atomically.
        names: The keys of `STORIES` to include, in order.

    Raises:
        ValueError: There is no such story.
        OSError: The file cannot be written.
    """
    from electionlab import debugger

    target = path_of("path", path)
    stories = [story_named(name) for name in names]
    debugger.write_stories(
        target, "How computers elect a leader", {s.title: (s.trace, s.sentences) for s in stories}
    )


__all__ = [
    "STORIES",
    "Story",
    "bully",
    "lease",
    "partition",
    "paxos",
    "raft",
    "ring",
    "split_vote",
    "story_named",
    "write_stories",
    "zookeeper",
]

public_module(__name__)
