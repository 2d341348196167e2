"""Reads from a trace who voted for whom. Nodes are labels here."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from electionlab import _core
from electionlab._util.ballot import Ballot, parse_ballot
from electionlab._util.labels import Label

if TYPE_CHECKING:
    from electionlab.traces.trace import Row, Trace


class Vote(NamedTuple):
    """A vote, cast in the event number ``step``. One that a warm start presumes has no time."""

    time_ms: float
    epoch: int
    voter: Label
    candidate: Label
    step: int


def votes(trace: Trace) -> list[Vote]:
    """Returns the votes of `electionlab.Trace.votes`, with their repetitions."""
    family = trace._declared("family")
    if "observed" in trace.recipe:
        raise ValueError("votes: a trace of a real system does not record votes")
    if family not in _VOTE_READERS:
        raise ValueError(
            f"trace.protocol={trace.protocol!r}: votes are known only for the families "
            f"{', '.join(_VOTE_READERS)}; trace.messages() shows what the nodes of any protocol "
            "sent"
        )
    return list(_VOTE_READERS[family][0](trace))


def period(trace: Trace) -> str:
    """Returns whether the votes of a run count within an "epoch" or a "round"."""
    return _VOTE_READERS[trace._declared("family")][1]


def ballot_in(trace: Trace, fields: Mapping[str, Any]) -> Ballot:
    """Returns the ballot of a message or a proposal. A read-only trace has it as plain text."""
    if ballot := parse_ballot(fields["ballot"], type(trace.labels[0])):
        return ballot
    raise ValueError(f"ballot={fields['ballot']!r}: must be a round and a node, such as '2.1'")


def epoch_of(trace: Trace, ballot: Ballot) -> int:
    """Returns the epoch that stands for a ballot of Paxos."""
    rank = trace.labels.index(ballot.node) + 1
    return ballot.round * int(trace._declared("ballot_base")) + rank


def own_rows(trace: Trace, *kinds: str, messages: Sequence[str] = ()) -> Iterator[Row]:
    """Yields the members' rows of some kinds, and the rows in which they send some messages.

    Messages that an action has forged or duplicated are left out, because no node decided on them.
    """
    c, code = trace._columns, trace._row_kinds.index
    forging = [_core.action_kinds.index(name) for name in ("send", "duplicate")]
    forged = c["step"][(c["kind"] == code("action")) & np.isin(c["detail"], forging)]
    sent = [place for place, name in enumerate(trace.message_kinds) if name in messages]
    wanted = (c["kind"] == code("send")) & np.isin(c["message_kind"], sent)
    wanted &= ~np.isin(c["step"], forged)
    wanted |= np.isin(c["kind"], [code(kind) for kind in kinds])
    return map(trace._row, np.flatnonzero(wanted & (c["node"] <= trace.nodes)).tolist())


def _raft_votes(trace: Trace) -> Iterator[Vote]:
    learners = trace.recipe["protocol"]["options"].get("non_voters", ())
    for row in own_rows(trace, "start", "view", "note"):
        at, node = row["time_ns"] / 1e6, row["node"]
        if row["kind"] == "start":
            # Only a warm start gives a node a leader at its start.
            if row.get("leader") is not None and node not in learners:
                yield Vote(math.nan, row["epoch"], node, row["leader"], row.step)
        elif row["kind"] == "view" and row["role"] in ("candidate", "leader"):
            yield Vote(at, row["epoch"], node, node, row.step)
        elif row.get("note") == "grants_vote":
            yield Vote(at, row["fields"]["term"], node, row["fields"]["candidate"], row.step)


def _paxos_votes(trace: Trace) -> Iterator[Vote]:
    for row in own_rows(trace, "start", "leader", messages=("Prepare", "Promise")):
        at, node = row["time_ns"] / 1e6, row["node"]
        if row["kind"] == "start":
            if row["epoch"]:
                yield Vote(
                    math.nan, row["epoch"], node, trace.recipe["config"]["initial_leader"], row.step
                )
        elif row["kind"] == "send":
            ballot = ballot_in(trace, row.fields)
            yield Vote(at, epoch_of(trace, ballot), node, ballot.node, row.step)
        elif trace.nodes == 1:
            # A lone node has nobody to send Prepare to.
            yield Vote(at, row["epoch"], node, node, row.step)


def _zab_votes(trace: Trace) -> Iterator[Vote]:
    for row in own_rows(trace, messages=("Notification",)):
        fields = row["fields"]
        if fields["state"] == "looking":
            yield Vote(
                row["time_ns"] / 1e6,
                fields["round"],
                row["node"],
                fields["vote"]["leader"],
                row.step,
            )


#: For each family that a protocol may declare, how to read its votes, and within what they count.
_VOTE_READERS = {
    "raft": (_raft_votes, "epoch"),
    "paxos": (_paxos_votes, "epoch"),
    "zab": (_zab_votes, "round"),
}
