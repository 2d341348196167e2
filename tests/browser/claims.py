"""Checks the claims of a caption against the engine, without any code of the page."""

from __future__ import annotations

import bisect
import functools
import re
from collections.abc import Callable
from typing import Any

import electionlab as el

COUNTS = ("none", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine")
#: The page treats events as simultaneous if they are closer than this.
INSTANT_MS = 0.11


class Run:
    """A finished run, with the rows and the state of each event."""

    def __init__(self, cluster: el.Cluster) -> None:
        self.cluster, trace = cluster, cluster.trace
        self.rows = [trace[i] for i in range(len(trace))]
        self.events = [Event(self, number) for number in range(cluster.event_count + 1)]
        for row in self.rows:
            self.events[row["step"]].rows.append(row)
        self.times = [event.ms for event in self.events]

    def shown_at(self, ms: float) -> int:
        return bisect.bisect_right(self.times, ms + 1e-6) - 1

    def around(self, ms: float) -> list[Event]:
        """The event that is on the screen at this time, and those simultaneous with it."""
        now = self.times[self.shown_at(ms)]
        return self.events[self.shown_at(now - INSTANT_MS) + 1 : self.shown_at(ms + INSTANT_MS) + 1]


class Event:
    """One event, and the state right after it."""

    def __init__(self, run: Run, number: int) -> None:
        self.run, self.number = run, number
        self.rows: list[dict[str, Any]] = []
        self.members = range(1, run.cluster.protocol.nodes + 1)
        self.majority = len(self.members) // 2 + 1

    @property
    def ms(self) -> float:
        return self.rows[0]["time_ns"] / 1e6 if self.rows else 0.0

    @property
    def before(self) -> Event:
        return self.run.events[max(self.number - 1, 0)]

    @property
    def cluster(self) -> el.Cluster:
        self.run.cluster.seek(self.number)
        return self.run.cluster

    @functools.cached_property
    def nodes(self) -> dict[int, Any]:
        cluster = self.cluster
        return {n: cluster.node(n) for n in range(1, len(cluster.labels) + 1)}

    @property
    def live(self) -> list[int]:
        return [n for n in self.members if self.nodes[n].role != "down"]

    @property
    def leaders(self) -> list[int]:
        return [n for n in self.members if self.nodes[n].role == "leader"]

    @functools.cached_property
    def cuts(self) -> set[tuple[int, int]]:
        cluster = self.cluster
        return {(a, b) for a in self.nodes for b in self.nodes if a != b and cluster._is_cut(a, b)}

    @property
    def running(self) -> list[int]:
        return [n for n in self.live if self.nodes[n].role != "paused"]

    @property
    def candidates(self) -> list[int]:
        return [n for n in self.members if self.nodes[n].role == "candidate"]

    def reach(self, node: int) -> int:
        return sum(not {(node, n), (n, node)} & self.cuts for n in self.running)

    def found(self, kind: str, *, ever: bool = False, **wanted: Any) -> list[dict[str, Any]]:
        """The matching rows of this event, or with `ever` of all events up to this one."""
        rows = [row for row in self.run.rows if row["step"] <= self.number] if ever else self.rows
        return [
            row
            for row in rows
            if row["kind"] == kind
            and all({**(row.get("fields") or {}), **row}.get(k) == v for k, v in wanted.items())
        ]

    def ids(self, text: str) -> list[int]:
        """The nodes and services that a text names."""
        kinds = {n: self.run.cluster._actor_kind(n) for n in self.nodes if n not in self.members}
        return [*map(int, re.findall(r"\d+", text)), *(n for n in kinds if kinds[n] in text)]

    def all_follow(self, leader: int) -> bool:
        followed = {self.nodes[n].leader for n in self.live}
        return self.leaders == [leader] and followed == {leader}

    def votes(self, node: int, term: int) -> set[int]:
        replies = self.found("deliver", ever=True, node=node, term=term, granted=True)
        return {node} | {
            row["peer"] for row in replies if row["message_kind"] == "RequestVoteReply"
        }

    def voted(self, node: int, term: int) -> set[int]:
        """The nodes for which a node had voted in a term before this event."""
        rows = self.before.found("send", ever=True, node=node, term=term)
        replies = [row for row in rows if row["message_kind"] == "RequestVoteReply"]
        yes = {row["peer"] for row in replies if row["fields"]["granted"]}
        return yes | {node for row in rows if row["message_kind"] == "RequestVote"}

    def answers(self, node: int, granted: bool) -> list[dict[str, Any]]:
        return self.found("send", node=node, message_kind="RequestVoteReply", granted=granted)

    def campaigns(self, node: int, term: int | None = None) -> bool:
        view = self.nodes[node]
        timed_out = bool(self.found("timer", node=node, timer="election"))
        return timed_out and view.role == "candidate" and term in (None, view.epoch)

    def acted(self, action: str, who: str | int) -> bool:
        return bool(self.found("action", action=action, node=self.ids(str(who))[0]))


def bully_waited_in_vain(e: Event, node: int) -> bool:
    asked = e.found("send", ever=True, node=node, message_kind="Election")
    answers = e.found("deliver", ever=True, node=node, message_kind="Ok")
    return (
        bool(asked and e.found("timer", node=node, timer="answer"))
        and node in e.leaders
        and not any(row["peer"] > node and row["step"] > asked[-1]["step"] for row in answers)
    )


def crash_was_ago(e: Event, ms: int) -> bool:
    last = e.found("action", ever=True)[-1]
    return last["action"] == "crash" and abs(e.ms - last["time_ns"] / 1e6 - ms) <= 0.5


def takes_lease(e: Event, node: int, holder: int) -> bool:
    read = e.found("deliver", node=node, message_kind="GetReply")
    holders = [row["fields"]["record"]["holder"] for row in read]
    return holders == [holder] and bool(e.found("send", node=node, message_kind="Update"))


def reaches_service(e: Event) -> bool:
    service = len(e.members) + 1
    return service not in e.nodes or (e.nodes[service].role == "service" and e.reach(service) > 0)


WHO = r"(Node \d|The [a-zA-Z ]+?)"
#: Each claim is a pattern and a check of one event. Numbers, also in words, are passed as such.
CLAIMS: dict[str, Callable[..., Any]] = {
    r"^(\w+) computers? needs? (?:one|a) leader\.": lambda e, n: len(e.members) == n,
    rf"^{WHO} crashes\.": lambda e, who: e.acted("crash", who),
    rf"^{WHO} restarts\. It remembers only what it had written to its disk\.":
        lambda e, who: e.acted("restart", who),
    rf"^{WHO} pauses\. From outside, that looks like a crash\.": lambda e, w: e.acted("pause", w),
    rf"^{WHO} wakes up\. It does not know how long it slept\.": lambda e, w: e.acted("resume", w),
    r"The others do not know it yet\.": lambda e: e.live,
    r"No node is left\.": lambda e: not e.live,
    r"Only (\w+) of (\w+) nodes (?:is|are) left, which is not a majority\.":
        lambda e, k, n: len(e.live) == k < e.majority and len(e.members) == n,
    r"(\w+) of (\w+) nodes are still a majority\.":
        lambda e, k, n: len(e.live) == k >= e.majority and len(e.members) == n,
    r"^The network heals, so no link is cut any more\.":
        lambda e: e.before.cuts and not e.cuts,
    r"^Some links are cut\. The messages on them are lost\.": lambda e: e.cuts,
    r"^The network splits: (.*) cannot reach (.*)\.":
        lambda e, a, b: {(x, y) for x in e.ids(a) for y in e.ids(b)} <= e.cuts,
    r", (\d+) ms after the crash": crash_was_ago,
    r"^Not every node follows node (\d) now\.": lambda e, n: not e.all_follow(n),
    r"^Node (\d) steps down\.": lambda e, n: n in e.before.leaders and n not in e.leaders,
    r"^Nodes? (.*) steps? down to take part in another election\.":
        lambda e, who: set(e.ids(str(who))) & set(e.before.leaders) & set(e.candidates),
    r"^Nodes (.*) step down\.": lambda e, who: set(e.ids(who)) & set(e.before.leaders),
    r"^No more heartbeats come from node (\d), so the others' timeouts run out\.":
        lambda e, n: e.live and not e.leaders and n not in e.live
        and all(e.nodes[k].timers_due_ms for k in e.live),
    r"^(The .*) still names node (\d) as the leader, so the others must wait\.":
        lambda e, who, n: e.nodes[e.ids(who)[0]].leader == n and e.live and not e.leaders,
    r"^No timer is running.* nobody is elected\.":
        lambda e: not e.cluster.pending and not e.leaders,
    r"^This must never happen: it breaks the rule “(.*)”\.":
        lambda e, rule: e.found("violation", invariant=rule.replace(" ", "_")),
    r"^That was the last step by hand\. Play shows how the run goes on by itself\.":
        lambda e: e.found("action"),
    # Raft
    r"^Node (\d) is the first to time out, so it asks for votes in term (\d+)\.":
        lambda e, n, t: e.campaigns(n, t) and not e.before.found("timer", ever=True),
    r"^Node (\d) has not heard from a leader in time, so it asks for votes in term (\d+)\.":
        lambda e, n, t: e.campaigns(n, t),
    r"^Node (\d) has not won in time, so it asks again, in term (\d+)\.":
        lambda e, n, t: e.campaigns(n, t) and e.before.nodes[n].role == "candidate",
    r"^Node (\d) times out too, so it also asks for votes in term (\d+)\.":
        lambda e, n, t: e.campaigns(n, t)
        and any((x.role, x.epoch) == ("candidate", t) for x in e.before.nodes.values()),
    r"^Node (\d) asks for votes, but only (\w+) of (\w+) nodes (?:is|are) alive\.":
        lambda e, x, k, n: e.campaigns(x) and len(e.live) == k < e.majority and len(e.members) == n,
    r"^Node (\d) asks for votes, but it reaches only (\w+) of (\w+) nodes\.":
        lambda e, x, k, n: e.campaigns(x) and len(e.members) == n
        and len({(x, y) for y in e.live} - e.cuts) == k < e.majority,
    r"^Node (\d) asks for votes, but it reaches no other voter\.":
        lambda e, x: e.campaigns(x) and {(x, y) for y in e.live} - e.cuts == {(x, x)},
    r"It needs (\w+) votes\.": lambda e, k: k == e.majority,
    r"^Each node has one vote per term\. Node (\d) had not voted yet, so it says yes\.":
        lambda e, n: e.answers(n, True) and not e.voted(n, e.nodes[n].epoch),
    r"^Node (\d) has already voted in term (\d+), but it says yes to node (\d) too\.":
        lambda e, n, t, to: e.answers(n, True)[0]["peer"] == to and e.voted(n, t) - {to},
    r"^Node (\d) has voted for (?:itself|node (\d)), so it says no to node (\d)\.":
        lambda e, n, other, to: to == e.answers(n, False)[0]["peer"]
        and (other or n) in e.voted(n, e.nodes[n].epoch),
    r"^(\w+) of (\w+) votes are a majority, so node (\d) leads term (\d+)\.":
        lambda e, k, n, x, t: len(e.votes(x, t)) >= k >= e.majority and len(e.members) == n,
    r"^Its own vote is enough, so ": lambda e: e.majority == 1,
    r"^Node (\d) sees term (\d+)\. That is newer than its own, so it steps down\.":
        lambda e, n, t: n in e.before.leaders and e.before.nodes[n].epoch < t == e.nodes[n].epoch,
    # Bully
    r"^Node (\d) hears no leader, so it asks every higher node: are you alive\?":
        lambda e, n: e.found("timer", node=n, timer="leader") and n < len(e.members)
        and [row["peer"] for row in e.found("send", node=n)] == list(e.members[n:]),
    r"^Node (\d) is higher than node (\d), so it answers Ok: leave it to me\.":
        lambda e, a, b: a > b and e.found("send", node=a, peer=b, message_kind="Ok"),
    r"^No node above node (\d) is alive, so nobody answers it\.": lambda e, n: max(e.live) == n,
    r"^No higher node has answered node (\d) in time, so ": bully_waited_in_vain,
    r"^Node (\d) has the highest number, so ": lambda e, n: n == len(e.members),
    # Services
    r"^The .* has not heard from node (\d) for too long, so that node's session ends\.":
        lambda e, n: e.found("note", note="expires_session", client=n),
    r"^The lease is free, so the lease manager gives it to node (\d), with token (\d+)\.":
        lambda e, n, k: e.found("send", peer=n, holder=n, token=k)
        and not e.before.found("send", ever=True, token=k),
    r"^Node (\d) holds the lease with token (\d+), so ":
        lambda e, n, k: e.found("deliver", node=n, holder=n, token=k),
    r"^A lease has run out, so the .* deletes its key\.":
        lambda e: e.found("note", note="deletes_expired_keys"),
    r"^Node (\d) finds that the lease of node (\d) has run out, so it tries to take it\.":
        takes_lease,
    r"^Node (\d) has written its name into the record, so ":
        lambda e, n: e.found("deliver", node=n, message_kind="UpdateReply", written=True),
    r"^The record has changed since node (\d) read it, so the .* refuses its write\.":
        lambda e, n: e.found("send", peer=n, message_kind="UpdateReply", written=False),
}  # fmt: skip
#: These claims must hold for as long as their caption is on the screen.
LASTING_CLAIMS: dict[str, Callable[..., Any]] = {
    r"^Nodes (.*) time out too, so they also ask for votes in term (\d+)\.":
        lambda e, who, t: all(n in e.candidates and e.nodes[n].epoch == t for n in e.ids(who)),
    r"^Nodes (.*) lead\.": lambda e, who: set(e.ids(who)) <= set(e.leaders),
    r"^Nodes? (?=([\d, and]+) steps? down)": lambda e, w: not set(e.ids(str(w))) & set(e.leaders),
    r"^Node (\d)(?= .*asks (?:for votes|again))": lambda e, n: n in e.candidates,
    r"^Node (\d)(?= .*asks .*in term (\d+))": lambda e, n, t: e.nodes[n].epoch == t,
    r"^Node (\d) has voted for (?:itself|node (\d))":
        lambda e, n, other: e.nodes[n]["voted_for"] == (other or n),
    r"^Not every node follows node (\d)": lambda e, n: not e.all_follow(n),
    r"^Node (\d) crashes": lambda e, n: n not in e.live,
    r"the others must wait|the others' timeouts run out": lambda e: not e.leaders,
    r"^Every live node follows node (\d)": lambda e, n: e.all_follow(n),
    r"(?<!that )[Nn]ode (\d) (?:still )?leads\.": lambda e, n: n in e.leaders,
    r"^Node (\d) .*(?:so it leads|becomes leader)\.": lambda e, n: n in e.leaders,
    r"[Nn]ode (\d) leads term (\d+)\.": lambda e, n, t: n in e.leaders and e.nodes[n].epoch == t,
    r"^Node (\d) keeps leading\. What happens if you crash it\?": lambda e, n: n in e.leaders,
    r"^Nodes? (.*) keeps? leading\.": lambda e, who: set(e.ids(str(who))) <= set(e.leaders),
    r"^Waiting will not help\.": lambda e: not e.leaders and (
        max(map(e.reach, e.running), default=0) < e.majority or not reaches_service(e)),
    r"What happens if you heal the network\?": lambda e: e.cuts,
    r"What happens if you restart a node\?": lambda e: len(e.live) < len(e.members),
    r"What happens if you (restart|resume) (the .*|node \d)\?": lambda e, verb, who:
        e.nodes[e.ids(who)[0]].role == {"restart": "down", "resume": "paused"}[verb],
}  # fmt: skip


def names(e: Event, text: str, nodes: list[int]) -> bool:
    return text == f"{len(nodes)} nodes" or e.ids(text) == nodes


def is_split(e: Event, term: int) -> bool:
    votes = {n: e.voted(n, term) for n in e.members}
    votes |= {n: {e.nodes[n]["voted_for"]} - {None} for n in e.live if e.nodes[n].epoch == term}
    free = sum(not votes[n] for n in e.running)
    rivals = [n for n in e.candidates if e.nodes[n].epoch == term]
    best = max(sum(n in given for given in votes.values()) for n in rivals)
    return len(rivals) > 1 and best + free < e.majority


def queue(e: Event) -> list[int]:
    """The owners of the service's znodes or keys, oldest first."""
    nodes = el.debugger.Session(e.cluster.fork()).answer({"do": "state"})["snapshot"]["nodes"]
    values = nodes[str(len(e.members) + 1)].get("values", [])
    return [item["node"] for value in values for item in value.get("items", [])]


def is_out(e: Event, node: int, how: str) -> bool:
    if how == "is cut off":
        return (node, len(e.members) + 1) in e.cuts
    role = e.nodes[node].role
    return role == {"has crashed": "down", "is paused": "paused"}.get(how, role) != "leader"


def epoch_text(node: Any) -> str:
    return str(getattr(node, node.epoch_word) or 0)


def holders(e: Event) -> list[int]:
    """The members that have a lease, a znode or a key at the service."""
    holder = e.nodes[len(e.members) + 1].leader
    return [holder] if holder else queue(e)


def dissenters(e: Event) -> list[int]:
    return [n for n in e.running if e.nodes[n].leader != e.leaders[0]]


def are_apart(e: Event, a: int, b: int) -> bool:
    return bool({(a, b), (b, a)} & e.cuts)


#: Each sentence of the standing line must match one of these in full.
STANDING_CLAIMS: dict[str, Callable[..., Any]] = {
    r"Nobody leads": lambda e: not e.leaders,
    r"Node (\d) leads": lambda e, n: e.leaders == [n],
    r"(\w+) leaders": lambda e, k: len(e.leaders) == k > 1,
    r"(.*) lead at once": lambda e, who: names(e, re.sub(r" \(.*?\)", "", who), e.leaders)
        and all(epoch_text(e.nodes[int(n)]) == t
                for n, t in re.findall(r"(\d) \(\w+ (.*?)\)", who)),
    r"(.*) cannot talk to each other, and need no majority":
        lambda e, w: are_apart(e, *(e.ids(w) or e.leaders)) or e.cluster.protocol.topology.edges,
    r"Node (\d) does not know yet that \w+ (\S+) has begun": lambda e, n, t: any(
        epoch_text(e.nodes[k]) == str(t) and e.nodes[k].epoch > e.nodes[n].epoch
        for k in e.running),
    r"Node (\d) cannot reach a (?:majority|quorum)(?: \(only (\d) of \d voters\))?":
        lambda e, n, k: e.reach(n) < e.majority and k in (None, e.reach(n)),
    r"Node (\d) cannot reach a (?:majority|quorum), so it can commit nothing":
        lambda e, n: e.reach(n) < e.majority and e.cluster.protocol.about["majority"],
    r"Node (\d) cannot reach most of the other live nodes": lambda e, n: n in e.leaders and e.cuts,
    r"Node (\d) cannot reach the service": lambda e, n: are_apart(e, n, len(e.members) + 1)
        or e.nodes[len(e.members) + 1].role != "service",
    r"(.*) (?:is|are) cut off from it": lambda e, who: names(e, who, dissenters(e)) and e.cuts,
    r"(?:Nodes? [\d, and]+|\d nodes) (?:has|have) not started|The nodes are starting":
        lambda e: len(e.running) < len(e.members),
    r"Only (\d) of (\d) nodes (?:is|are) up, and a leader needs (\d)(?:; .*)?":
        lambda e, k, n, m: len(e.running) == k < e.majority == m and n == len(e.members),
    r"(\d) nodes? (?:is|are) up, which is not a quorum(?:; .*)?":
        lambda e, k: len(e.running) == k < e.majority,
    r"Node \d needs a majority of the voters .*": lambda e: len(e.running) < e.majority,
    r"Links are cut, and no node can talk to a (?:majority|quorum)":
        lambda e: max(map(e.reach, e.running)) < e.majority,
    r"No node is up|Every node is paused|No node has started yet": lambda e: not e.running,
    r"The service is (\w+) \(node (\d+)\)": lambda e, role, n: e.nodes[n].role == role,
    r"Links are cut, and no node can talk to the service":
        lambda e: not e.reach(len(e.members) + 1),
    r"No node holds a \w+": lambda e: not holders(e),
    r"The service has restarted, so it waits .*": lambda e: e.nodes[len(e.members) + 1]["waits"],
    r"Node (\d) (.*), and the others must wait until its \w+ expires":
        lambda e, n, how: holders(e)[0] == n and is_out(e, n, how),
    r"Node (\d) is up, but the \w+ of its earlier session must expire first":
        lambda e, n: holders(e)[0] == n and n in e.running,
    r"No timer is running, and no message is in flight(?:; \d+ \w+ lost)?":
        lambda e: all(p.kind == "action" for p in e.cluster.pending),
    r"Node (\d) was elected and (.*), but this protocol elects only once(?: \(MultiPaxos .*\))?":
        lambda e, n, how: is_out(e, n, how) and not e.cluster.protocol.about["fails_over"],
    r"The ring is broken, because node (\d) (.*)": is_out,
    r"The ring is broken between nodes (\d) and (\d)": are_apart,
    r"Node (\d) does not know yet that its \w+ is gone":
        lambda e, n: n in e.running and n not in holders(e),
    r"The vote is split, so nobody can win term (\d+)": is_split,
    r"(.*) (?:is|are) running for election": lambda e, who: names(e, who, e.candidates),
    r"Nodes ran for election (\d+) times, and nobody won(?:; links are cut)?":
        lambda e, k: e.cluster.metrics["candidacies"] >= k,
    r"The links lose (\d+) % of the messages":
        lambda e, k: k >= 33 and e.cluster.metrics["messages"]["sent"] >= 10,
    r"None of them has stepped down yet": lambda e: len(e.leaders) > 1,
    r"No node is running for election|No node has run for election yet": lambda e: not e.candidates,
    r"Node (\d) (.*), but (.*) still follows? it": lambda e, n, how, who: is_out(e, n, how)
        and names(e, who, [k for k in e.running if k != n and e.nodes[k].leader == n]),
    r"(?:A|(\d+)) stale writes? (?:was|were) accepted":
        lambda e, k: e.nodes[len(e.nodes)].disk["resource"]["stale"] == (k or 1),
}  # fmt: skip


def is_the_case(event: Event, line: str) -> bool:
    """Whether every sentence of a standing line is true after this event."""
    return all(
        any(
            (found := re.fullmatch(pattern, sentence)) and _holds(check, event, found)
            for pattern, check in STANDING_CLAIMS.items()
        )
        for sentence in line.strip(" .").split(". ")
    )


def _value(text: str | None) -> Any:
    if text and text.lower() in COUNTS:
        return COUNTS.index(text.lower())
    return int(text) if text and text.isdigit() else text


def _holds(check: Callable[..., Any], event: Event, found: re.Match[str]) -> bool:
    try:
        return bool(check(event, *map(_value, found.groups())))
    except IndexError:  # a row that the claim needs is missing
        return False


def fault_of(run: Run, text: str, start_ms: float, end_ms: float) -> str:
    """Says what is wrong with a caption that is on the screen in this period, or returns ""."""
    events, unchecked = run.around(start_ms), list(text)
    for event in events:
        for row in event.found("note"):  # the protocol's own words
            subject = text.removesuffix(f" {row['text']}.")
            if subject != text and event.ids(subject) == [row["node"]]:
                unchecked = []
    for pattern, check in (CLAIMS | LASTING_CLAIMS).items():
        if not (found := re.search(pattern, text)):
            continue
        unchecked[found.start() : found.end()] = " " * len(unchecked[found.start() : found.end()])
        if not any(_holds(check, event, found) for event in events):
            return f"false: {found[0]!r}"
        if pattern in LASTING_CLAIMS:
            later = run.events[events[-1].number + 1 : run.shown_at(end_ms - INSTANT_MS) + 1]
            if stale := [event for event in later if not _holds(check, event, found)]:
                return f"false from {stale[0].ms} ms on"
    rest = "".join(unchecked).strip(" .")
    return f"unchecked: {rest!r}" if rest else ""


#: What a caption may mention, and what the picture then has to show, as a text or a CSS class.
THINGS = {
    r"\b(\d+) ms": r"\b{} ms",
    r"(?:term|epoch|view|group) (\d+)": r"(?:^|term |epoch |view |group ){}$",
    r"token (\d+)": r"token:? {}\b",
    r"(#\d+|\d+\.\d+)": r"{}\b",
    r"(\w+) of (\w+) votes": r"{} of {} votes",
    r"needs (\w+) votes": r"needs {}",
    r"\b(client|resource|manager|API server)\b": r"{}",
    r"the service": r"service",
    r"(?:[Ii]ts|smallest|the|a) znode(?! to)": r"#\d|/lock|znodes",
    r"watches": r"\.el-watch",
    r"blue bar": r"\.el-remaining",
    r"blue ring": r"\.el-lease",
    r"form a ring|around the ring": r"\.el-edges|\.one-node",  # one node has no links
    r"sends a list|to the list and": r"^@[\d ]+$",
    r"answers Ok": r"^@Ok",
    r"says (yes|no)": r"\.el-says-{}",
    r"network splits|links are cut": r"\.el-wall|\.el-cut",
    r"crashes": r"crashed",
}


def missing_from(shown: list[str], text: str) -> list[str]:
    """The numbers and things that a caption mentions, but that the picture does not show.

    `shown` has the picture's texts apart from the names of nodes, with "@" before the label of a
    message, and the classes of its visible shapes.
    """
    missing = []
    for mention, needed in THINGS.items():
        for found in re.finditer(mention, text):
            wanted = needed.format(*(re.escape(str(_value(part))) for part in found.groups()))
            if not any(re.search(wanted, part) for part in shown):
                missing.append(found[0])
    rest = re.sub(r"(?i)\b(nodes?|leader|id) \d(, \d\b)*( and \d\b)?", "", text)
    numbers = set(re.findall(r"\d+", " ".join(shown)))
    return missing + [number for number in re.findall(r"\d+", rest) if number not in numbers]
