"""Groups the votes of a run by term, ballot or round, and finds out how each election ended.

Nodes are labels here. A step is the number of an event.
"""

from __future__ import annotations

import bisect
import collections
import dataclasses
import itertools
import math
from collections.abc import Callable, Collection, Iterator
from typing import TYPE_CHECKING, Any

from electionlab import _core
from electionlab._util.labels import Label
from electionlab.traces import timeline, votes

if TYPE_CHECKING:
    from electionlab.cluster.cluster import Cluster
    from electionlab.traces.trace import Row, Trace

IsQuorum = Callable[[Collection[Label]], bool]
# The smallest quorum is searched among all subsets of at most this many nodes.
_MAX_SEARCHED = 10


@dataclasses.dataclass
class Tally:
    """The votes of one kind for one candidate.

    Attributes:
        candidate: The candidate or proposer.
        kind: "vote", "pre-vote", "promise" or "acceptance".
        start: The step of the first vote.
        end: The step in which the candidate left the election, if it did.
        voters: For each voter, the step in which its vote arrived, or inf if it never did.
        refusers: The nodes that refused.
        needed: The size of the smallest quorum that begins with these voters.
        value: The value that was accepted.
    """

    candidate: Label
    kind: str
    start: int
    end: float = math.inf
    voters: dict[Label, float] = dataclasses.field(default_factory=dict)
    refusers: set[Label] = dataclasses.field(default_factory=set)
    needed: int = 0
    value: Any = None

    @property
    def counted(self) -> list[Label]:
        """The voters whose votes arrived in time, in order of arrival."""
        arrived = [voter for voter, step in self.voters.items() if step < self.end]
        return sorted(arrived, key=self.voters.__getitem__)

    @property
    def uncounted(self) -> list[Label]:
        """The voters whose votes were lost, came too late or are still in flight."""
        return [voter for voter, step in self.voters.items() if step >= self.end]


@dataclasses.dataclass(eq=False)
class Election:
    """A term, a ballot, a round of Zab, or one node's request for pre-votes.

    Attributes:
        word: "term", "ballot", "round" or "pre-vote".
        epoch: Its number.
        start_ms: The time of the first vote, or NaN if ``initial_leader`` presumes the election.
        tallies: One for each candidate, or in Paxos for each phase.
        winners: The step in which each winner won. Only a broken protocol has several.
        outcome: "won", "chosen", "split", "out of reach", "refused", "overtaken", "abandoned" or
            "still open".
        absent: The nodes that were "down", "paused" or "cut off" from all candidates. It is empty
            if the quorum is out of reach only because the candidates miss different nodes.
        reach: The largest number of nodes that a losing candidate reached, counting itself.
    """

    word: str
    epoch: int
    start_ms: float
    tallies: list[Tally] = dataclasses.field(default_factory=list)
    winners: dict[Label, int] = dataclasses.field(default_factory=dict)
    outcome: str = ""
    absent: dict[Label, str] = dataclasses.field(default_factory=dict)
    reach: int = 0

    def tally(self, candidate: Label, kind: str, step: int) -> Tally:
        """Returns a candidate's tally, which begins in ``step`` if there is none yet."""
        for tally in self.tallies:
            if (tally.candidate, tally.kind) == (candidate, kind):
                return tally
        self.tallies.append(Tally(candidate, kind, step))
        return self.tallies[-1]

    @property
    def double_voters(self) -> list[Label]:
        """The nodes that voted for more than one candidate."""
        cast = collections.Counter((v, t.kind) for t in self.tallies for v in t.voters)
        return sorted(voter for (voter, _), count in cast.items() if count > 1)


def elections(trace: Trace) -> list[Election]:
    """Returns the elections of a run in the order in which they begin.

    Raises:
        ValueError: The protocol has no votes, or the trace is read-only.
    """
    cast, cluster, run = votes.votes(trace), trace.replay(), _Run(trace)
    if votes.period(trace) == "round":
        found = list(_rounds(run, cast))
    else:
        found = [*_pre_votes(run), *_epochs(run, cast)]
    highest = max((e.epoch for e in found if e.word != "pre-vote"), default=0)

    def decisive_step(election: Election) -> int:
        return min(election.winners.values(), default=election.tallies[0].start)

    # The membership can change, so the protocol is asked at the time of each election.
    for election in sorted(found, key=decisive_step):
        cluster.seek(decisive_step(election))
        for tally in election.tallies:
            is_quorum = run.phases.get(tally.kind, cluster.has_quorum)
            tally.needed = _needed(tally, cluster, is_quorum)
            if tally.kind == "acceptance" and is_quorum(tally.voters):
                election.outcome = "chosen"
            elif tally.kind == "pre-vote" and tally.needed == 1:
                election.winners[tally.candidate] = tally.start
        if not election.outcome:
            later = highest > election.epoch - (election.word == "pre-vote")
            election.outcome = "won" if election.winners else _loss(run, election, is_quorum, later)
    return sorted(found, key=lambda election: min(tally.start for tally in election.tallies))


class _Run:
    """Looks up the views, links and messages of a run by step."""

    def __init__(self, trace: Trace) -> None:
        self.trace, self.members = trace, trace.labels[: trace.nodes]
        self.views: dict[Label, list[Row]] = {node: [] for node in self.members}
        for row in votes.own_rows(trace, "view"):
            self.views[row.node].append(row)
        self.notes = list(votes.own_rows(trace, "note"))
        #: The step in which each node of Paxos learns the value, after which it votes no more.
        self.learned = {
            row.node: row.step
            for row in self.notes
            if row.note in ("learns_value_chosen", "hears_value_chosen")
        }
        self.phases = _phase_quorums(trace)
        self._cuts = timeline.cut_changes(trace)
        c, code = trace._columns, trace._row_kinds.index

        def rows(kind: str, *names: str) -> Iterator[tuple[Any, ...]]:
            return zip(*(c[name][c["kind"] == code(kind)].tolist() for name in names), strict=True)

        delivered = dict(reversed(list(rows("deliver", "message", "step"))))
        self._arrivals: dict[tuple[int, Label], float] = {}
        for step, peer, message in rows("send", "step", "peer", "message"):
            key = step, trace.labels[peer - 1]
            self._arrivals.setdefault(key, delivered.get(message, math.inf))

    def add_vote(self, tally: Tally, voter: Label, step: int) -> None:
        """Adds a vote, which travels in the first message that ``step`` sends to the candidate."""
        arrival = self._arrivals.get((step, tally.candidate), step)
        tally.voters[voter] = min(arrival, tally.voters.get(voter, math.inf))

    def cause(self, step: int) -> Row:
        """Returns the row of a step's event, which follows the action if one has triggered it."""
        first = bisect.bisect_left(self.trace._columns["step"], step)
        return self.trace[first + int(self.trace[first].kind == "action")]

    def first_view(self, node: Label, after: int, test: Callable[[Row], bool]) -> float:
        """Returns the first later step in which a node's new view passes a test, or inf."""
        views = self.views[node]
        first = bisect.bisect_right(views, after, key=lambda view: view["step"])
        return next((views[k].step for k in range(first, len(views)) if test(views[k])), math.inf)

    def absent(self, candidate: Label, step: float) -> dict[Label, str]:
        """Returns the nodes that cannot answer a candidate after a step, each with the reason."""
        cut = self._cuts[bisect.bisect_right(self._cuts, step, key=lambda c: c.step) - 1].links
        own, found = self.members.index(candidate) + 1, {}
        for number, (node, views) in enumerate(self.views.items(), 1):
            seen = bisect.bisect_right(views, step, key=lambda view: view["step"])
            # Nodes that start together do so in separate steps.
            role = views[max(seen - 1, 0)].role if views else "down"
            if role in ("down", "paused"):
                found[node] = role
            elif (own, number) in cut or (number, own) in cut:
                found[node] = "cut off"
        return found


def _epochs(run: _Run, cast: list[votes.Vote]) -> list[Election]:
    """Returns Raft's terms or Paxos's ballots."""
    trace = run.trace
    kind = "promise" if trace._has_ballots else "vote"
    found: dict[int, Election] = {}

    def election_of(epoch: int, at_ms: float) -> Election:
        return found.setdefault(epoch, Election(trace.epoch_word, epoch, at_ms))

    def end_of(vote: votes.Vote) -> float:
        return run.first_view(
            vote.candidate,
            vote.step,
            lambda view: view.epoch != vote.epoch or view.role in ("follower", "down"),
        )

    for vote in cast:
        election = election_of(vote.epoch, vote.time_ms)
        tally = election.tally(vote.candidate, kind, vote.step)
        run.add_vote(tally, vote.voter, vote.step)
        if math.isnan(vote.time_ms):
            election.winners[vote.candidate] = vote.step
        elif vote.voter == vote.candidate:
            learned = run.learned.get(vote.voter, 0)
            # The step that ends a candidacy may still have counted a vote.
            tally.end = min(end_of(vote), learned if learned >= vote.step else math.inf) + 1
    # In single-decree Paxos, the leader is the chosen value and need not have won a ballot.
    if not has_phases(trace):
        for row in votes.own_rows(trace, "leader"):
            if row.epoch in found:
                found[row.epoch].winners.setdefault(row.node, row.step)
    for row in votes.own_rows(trace, messages=("RequestVoteReply",)):
        if not row.fields["granted"] and row.fields["term"] in found:
            for tally in found[row.fields["term"]].tallies:
                if tally.candidate == row.peer and tally.start < row.step < tally.end:
                    tally.refusers.add(row.node)
    for row in run.notes:
        if row.note == "accepts_proposal":
            election = election_of(row.fields["ballot"], row.time_ms)
            ballot = trace._own_epoch(row.fields["ballot"])
            # An acceptance counts whether or not anybody hears of it.
            tally = election.tally(ballot.node, "acceptance", row.step)
            tally.voters.setdefault(row.node, row.step)
            tally.value = row.fields["value"]
    return list(found.values())


def _pre_votes(run: _Run) -> Iterator[Election]:
    """Yields one election for each time that a node asks for pre-votes."""
    latest: dict[Label, Election] = {}

    def end_of(start: Row) -> float:
        return run.first_view(
            start.node,
            start.step,
            lambda view: (
                view.epoch != start.epoch or view.leader is not None or view.role == "down"
            ),
        )

    for row in votes.own_rows(run.trace, "note", "deliver", messages=("PreVoteReply",)):
        if row.note == "starts_pre_vote":
            if row.node in latest:
                tally = latest[row.node].tallies[0]
                tally.end = min(tally.end, row.step)
            tally = Tally(row.node, "pre-vote", row.step, end_of(row), {row.node: row.step})
            latest[row.node] = Election("pre-vote", row.epoch + 1, row.time_ms, [tally])
            yield latest[row.node]
        elif row.note == "wins_pre_vote" and row.node in latest:
            latest[row.node].winners[row.node] = row.step
            latest[row.node].tallies[0].end = math.inf
        elif row.kind == "deliver" and row.message_kind == "PreVoteReply" and row.node in latest:
            # A late answer to an earlier request for the same term counts too.
            if row.fields["granted"] and row.fields["next_term"] == latest[row.node].epoch:
                run.add_vote(latest[row.node].tallies[0], row.peer, row.step)
        elif row.kind == "send" and row.peer in latest:
            tally = latest[row.peer].tallies[0]
            if row.fields["next_term"] != latest[row.peer].epoch:
                continue
            if row.fields["granted"]:
                run.add_vote(tally, row.node, row.step)
            else:
                tally.refusers.add(row.node)


def _rounds(run: _Run, cast: list[votes.Vote]) -> Iterator[Election]:
    """Yields Zab's rounds, with each node's last vote.

    A restarted node counts its rounds from 1 again, so a number can occur more than once.
    """
    current: dict[int, Election] = {}
    looking: dict[Label, Election] = {}
    ends = [row for row in run.notes if row.note in ("wins_vote", "asks_for_epoch")]
    ends += [view for views in run.views.values() for view in views if view.role == "down"]

    def leave(node: Label, step: int) -> None:
        if (left := looking.pop(node, None)) and left not in looking.values():
            del current[left.epoch]
            for tally in left.tallies:
                tally.end = step + 1

    events: list[votes.Vote | Row] = [*cast, *ends]
    for event in sorted(events, key=lambda event: event.step):
        if not isinstance(event, votes.Vote):
            if event.note == "wins_vote" and event.node in looking:
                looking[event.node].winners[event.node] = event.step
            elif event.note == "wins_vote":
                # A lone node sends its vote to nobody.
                own = {event.node: event.step}
                tally = Tally(event.node, "vote", event.step, voters=own)
                yield Election("round", 1, event.time_ms, [tally], own)
            leave(event.node, event.step)
            continue
        if event.epoch not in current:
            current[event.epoch] = Election("round", event.epoch, event.time_ms)
            yield current[event.epoch]
        election = current[event.epoch]
        if looking.get(event.voter) is not election:
            leave(event.voter, event.step)
        looking[event.voter] = election
        if any(
            t.candidate in election.winners and event.voter in t.voters for t in election.tallies
        ):
            continue
        election.tally(event.candidate, "vote", event.step).voters.setdefault(
            event.voter, event.step
        )
        for tally in election.tallies:
            if tally.candidate != event.candidate:
                tally.voters.pop(event.voter, None)
        election.tallies = [tally for tally in election.tallies if tally.voters]


def has_phases(trace: Trace) -> bool:
    """Whether a ballot needs a quorum of acceptances after its quorum of promises."""
    return "accept_quorum" in trace.recipe["protocol"]["options"]


def _phase_quorums(trace: Trace) -> dict[str, IsQuorum]:
    """Returns the rule of each phase of Paxos, whose own `has_quorum` demands both at once."""
    options, members = trace.recipe["protocol"]["options"], trace.labels[: trace.nodes]
    config = {} if isinstance(members, range) else {"labels": list(members)}

    def without(other: str) -> IsQuorum:
        relaxed = {**options, other: {"at_least": 1, "unsafe": True}}
        cluster = _core.Cluster(trace.protocol, trace.nodes, relaxed, config, False)
        return lambda nodes: cluster._forms_quorum(list(nodes))

    if not has_phases(trace):
        return {}
    return {"promise": without("accept_quorum"), "acceptance": without("prepare_quorum")}


def _needed(tally: Tally, cluster: Cluster, is_quorum: IsQuorum) -> int:
    """Returns how many of the votes made a quorum, or how many there would have to be."""
    cast = tally.counted + tally.uncounted
    for count in range(1, len(cast) + 1):
        if is_quorum(cast[:count]):
            return count
    others = [node for node in cluster.labels[: cluster.protocol.nodes] if node not in cast]
    for node in list(others):
        if len(others) > _MAX_SEARCHED and is_quorum({*cast, *others} - {node}):
            others.remove(node)
    count = len(others)
    while any(is_quorum([*cast, *more]) for more in itertools.combinations(others, count - 1)):
        count -= 1
    return len(cast) + count


def _loss(run: _Run, election: Election, is_quorum: IsQuorum, has_later: bool) -> str:
    """Returns the outcome of an election without a winner, and notes who was absent."""
    first_kind, last_kind = election.tallies[0].kind, election.tallies[-1].kind
    end = max(tally.end for tally in election.tallies if tally.kind == first_kind)
    tallies = [tally for tally in election.tallies if tally.kind == last_kind]
    reaches, election.absent = _reaches(run, tallies, end)
    election.reach = max(map(len, reaches))
    if not any(map(is_quorum, reaches)):
        if election.reach and is_quorum(set(run.members) - set(election.absent)):
            election.absent = {}
        return "out of reach"
    # A node of Zab can still change its vote.
    votes_are_final = election.word != "round"
    if votes_are_final and (why := _why_hopeless(run, election.epoch, tallies, reaches, is_quorum)):
        return why
    if end == math.inf or last_kind == "acceptance":
        return "still open"
    if has_later and election.word in ("term", "ballot"):
        return "overtaken"
    return "abandoned"


def _reaches(
    run: _Run, tallies: list[Tally], end: float
) -> tuple[list[set[Label]], dict[Label, str]]:
    """Returns the nodes that each candidate reached, and those that were absent for all of them."""
    reaches: list[set[Label]] = []
    absences = []
    for tally in tallies:
        absent = run.absent(tally.candidate, min(tally.end, end) - 1)
        if end < math.inf:
            missed = run.absent(tally.candidate, tally.start)
            absent |= {node: why for node, why in missed.items() if node not in tally.voters}
        absences.append(absent)
        if absent.get(tally.candidate) == "down" and tally.kind != "acceptance":
            reaches.append(set())
        else:
            reaches.append(set(run.members) - set(absent) | set(tally.counted))
    return reaches, {n: why for n, why in absences[0].items() if all(n in a for a in absences)}


def _why_hopeless(
    run: _Run, epoch: int, tallies: list[Tally], reaches: list[set[Label]], is_quorum: IsQuorum
) -> str | None:
    """Says why no candidate can win the votes of a quorum any more. Returns None if one can."""
    voted = {voter for tally in tallies for voter in tally.voters}
    is_accepting = tallies[0].kind == "acceptance"

    def is_hopeless(lost: Callable[[Tally], set[Label]]) -> bool:
        pairs = zip(tallies, reaches, strict=True)
        return not any(is_quorum(reach - (lost(t) - set(t.voters))) for t, reach in pairs)

    if is_hopeless(lambda _: voted):
        return "split"
    if is_hopeless(lambda tally: voted | tally.refusers):
        return "refused"
    ahead = {node for node, views in run.views.items() if views and views[-1].epoch > epoch}
    # In Paxos, a promise is of no use if its node can no longer accept.
    can_accept = run.phases.get("acceptance")
    if can_accept and not is_accepting and not can_accept(set(run.members) - ahead):
        return "overtaken"
    if is_hopeless(lambda _: voted | ahead):
        return "overtaken"
    if is_accepting and is_hopeless(lambda _: ahead | set(run.learned)):
        return "abandoned"
    return None
