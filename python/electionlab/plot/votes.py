"""Plots who voted for whom in each election, against the line of the quorum."""

from __future__ import annotations

import collections
import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Any

from matplotlib.axes import Axes
from matplotlib.patches import Rectangle

from electionlab._util.call_errors import explained
from electionlab._util.text import counted, listed, wrapped
from electionlab.plot import charts, sizes, style
from electionlab.plot.label_placement import width_of
from electionlab.plot.lanes import describe, make_lanes
from electionlab.plot.layout import EDGE_IN
from electionlab.plot.sizes import Size
from electionlab.plot.titles import (
    EMPTY_RUN,
    capitalized,
    format_ms,
    healings,
    lacking_quorum,
    name_nodes,
)
from electionlab.traces import timeline
from electionlab.traces.elections import Election, Tally, elections, has_phases
from electionlab.traces.trace import Trace

# The height of a row in points, and the gap between two elections as a fraction of a row.
_ROW, _GAP = 19.0, 0.5
# About this many rows are drawn, and at most so many candidates of one election.
_MAX_ROWS, _MAX_CANDIDATES = 20, 7
_SMALLEST_FONT = 5
_SUCCESSES = ("won", "chosen")


@explained
@sizes.sized
def plot_votes(
    trace: Trace,
    *,
    ax: Axes | None = None,
    start_ms: float | None = None,
    end_ms: float | None = None,
    title: str | None = None,
    size: Size | None = None,
) -> Axes:
    """Draws who voted for whom in each term or ballot, and how that election ended.

    Each candidate has a row with one box per voter. The row is blue if it reaches the line of the
    quorum. A box is dashed if the vote has not reached the candidate in time, and red if its node
    voted twice. If a quorum is no fixed number of nodes, each row has its own line.

    A ballot of Paxos has a row of promises and a row of acceptances. Its value is *chosen* when
    the second row reaches the line, even if no node knows that yet. Each request for pre-votes
    is an election of its own. A round of Zab shows each node's last vote.

    An election without a winner has the first of these outcomes that applies:

    - *out of reach*: crashes, pauses or cut links keep every candidate from a quorum.
    - *split*: every candidate would need a vote that went to another one.
    - *refused*: too many nodes said no, for example because their logs are newer.
    - *overtaken*: a higher term or ballot ended it.
    - *abandoned*: its candidates gave up for another reason, such as finding a leader.
    - *still open*: the run ends before the election does.

    A long run shows its first and last elections and prefers those with a winner or with
    acceptances. A line counts the others by outcome. The election that ``initial_leader`` presumes
    is drawn only if there is no other.

    Args:
        trace: A run of Raft, RaftLog, Paxos, MultiPaxos or Zab.
        ax: Axes to draw on, or None for a new figure.
        start_ms: Leaves out the elections that begin before this time.
        end_ms: Leaves out the elections that begin after this time.
        title: The title. By default, a sentence that sums up the elections.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The axes, with the number of votes on x and the elections from top to bottom.

    Raises:
        ValueError: The protocol has no votes, the trace is read-only, or a time is out of range.
    """
    window, every = make_lanes(trace, start_ms, end_ms, None), elections(trace)
    found = [election for election in every if window.shows(election.start_ms)]
    if len(every) == 1 and math.isnan(every[0].start_ms):
        found = every
    share = sizes.current().height_share
    shown = _choose(found, _MAX_ROWS * share)
    groups = [(drawn, list(group)) for drawn, group in itertools.groupby(found, shown.__contains__)]
    height = max(sum(map(_height, shown)) + sum(not drawn for drawn, _ in groups), 1)
    letters = sum(len(name) + 1 for name in style.short_names(trace.labels, longest=13))
    is_new, width = ax is None, min(max(5.2 + letters / 12, 7.4), 11.0)
    ax = style.axes_or_new(ax, width, (height + 1) * _ROW / 72 / share)
    if is_new and (fixed := sizes.current().width_in):
        # There are no tick labels, so the table can use their margin.
        ax.figure.subplots_adjust(left=EDGE_IN / fixed)
    table = _Table(ax, trace, shown, height)
    for drawn, group in groups:
        if drawn:
            for election in group:
                table.draw(election)
        else:
            table.skip(group)
    notes = [describe(trace), "each box is a voter"]
    if table.font < _SMALLEST_FONT:
        notes.append("trace.votes() has their names")
    if any(tally.uncounted for election in shown for tally in election.tallies):
        notes.append("dashed: lost, too late or still in flight")
    if title is None and not len(trace):
        title = EMPTY_RUN
    elif title is None and not found:
        title = f"No election begins from {format_ms(window.start_ms)} to "
        title += format_ms(min(window.end_ms, trace.end_ms))
    style.write_title(ax, _headline(trace, found) if title is None else title, "; ".join(notes))
    return ax


def _height(election: Election) -> float:
    return max(min(len(election.tallies), _MAX_CANDIDATES + 1), 1.3) + _GAP


def _choose(found: Sequence[Election], rows: float) -> list[Election]:
    """Returns the most telling elections that fit into about so many rows."""
    if sum(map(_height, found)) <= 1.2 * rows:
        return list(found)
    broken = [e for e in found if len(e.winners) > 1 or e.double_voters]
    won = [e for e in found if e.outcome in _SUCCESSES and e.word != "pre-vote"]
    accepted = [e for e in reversed(found) if e.tallies[-1].kind == "acceptance"]
    from_both_ends = itertools.chain.from_iterable(zip(found, reversed(found), strict=True))
    chosen: list[Election] = []
    for election in dict.fromkeys(
        [*broken[:1], *won[-1:], found[0], found[-1], *won, *accepted, *from_both_ends]
    ):
        rows -= _height(election)
        if rows < 0 and len(chosen) > 1:
            break
        chosen.append(election)
    return chosen


class _Table:
    """Draws elections one below the other. A vote is one unit wide, and a row one unit high."""

    def __init__(self, ax: Axes, trace: Trace, shown: Sequence[Election], height: float) -> None:
        self.ax, self.trace, self.top = ax, trace, 0.0
        members = trace.labels[: trace.nodes]
        self.names = dict(zip(members, style.short_names(members, longest=13), strict=True))
        tallies = [tally for election in shown for tally in election.tallies]
        self.quorums = {tally.needed for tally in tallies}
        self.columns = max([1, *self.quorums, *(len(tally.voters) for tally in tallies)])
        width = 72 * charts.inches(ax)[0]
        left = max([62, *(9 * style.bold_width(_name(trace, e)) for e in shown)])
        left += max((width_of(self._row_name(tally)) for tally in tallies), default=0) + 20
        longest = max(map(style.bold_width, self.names.values()))
        self.unit = min(
            max(8 * longest + 12, 36), max(width - left - 95 - 9 * longest, 60) / self.columns
        )
        self.font = min(style.FONT_SIZE + 0.5, 0.76 * self.unit / longest)
        self.letters = max(int((width - left - self.columns * self.unit - 16) / 4.3), 20)
        self.left = -left / self.unit
        ax.set(xlim=(self.left, self.left + width / self.unit), ylim=(height, -1))
        ax.set_axis_off()

    def _row_name(self, tally: Tally) -> str:
        if tally.kind == "acceptance":
            return style.plain(f"accepted value {tally.value!r}")
        link = "to" if tally.kind == "promise" else "for"
        return style.escaped(f"{tally.kind}s {link} node {self.names[tally.candidate]}")

    def _write(self, x: float, y: float, text: str, gid: str, **look: Any) -> None:
        look = {"color": style.SOFT_INK, "va": "center_baseline", **look}
        style.write(self.ax, x, y, text, gid=gid, **look)

    def skip(self, group: Sequence[Election]) -> None:
        """Writes a line in place of some elections."""
        self.ax.axhline(self.top, color=style.LIGHT, linewidth=0.8)
        text = f"… not drawn: {_count_outcomes(group)}"
        self._write(self.left, self.top + 0.5, text, "left-out", style="italic")
        self.top += 1

    def draw(self, election: Election) -> None:
        """Draws an election's name, its rows, the line of its quorum and its outcome."""
        top, bottom = self.top, self.top + _height(election)
        self.top, middle, tallies = bottom, (top + bottom) / 2, election.tallies
        self.ax.axhline(top, color=style.LIGHT, linewidth=0.8)
        if tallies[0].kind == "vote":
            tallies = sorted(tallies, key=lambda tally: -len(tally.voters))
        first = middle - (min(len(tallies), _MAX_CANDIDATES + 1) - 1) / 2
        tallies, rest = tallies[:_MAX_CANDIDATES], tallies[_MAX_CANDIDATES:]
        edges = [top, *(first + k - 0.5 for k in range(1, len(tallies))), bottom]
        for k, tally in enumerate(tallies):
            self._draw_row(election, tally, first + k)
            self.ax.plot([tally.needed] * 2, edges[k : k + 2], color=style.INK, gid="quorum")
        if rest:
            text = f"… and {counted(len(rest), 'more candidate')}"
            self._write(-8 / self.unit, first + len(tallies), text, "left-out", ha="right")
        bold: dict[str, Any] = {"weight": "bold", "fontsize": 9, "color": style.INK}
        if top == 0:
            text = f"quorum: {tallies[0].needed}" if len(self.quorums) == 1 else "quorum"
            self._write(tallies[0].needed, -0.45, text, "quorum-name", ha="center", **bold)
        began = election.start_ms
        self._write(self.left, middle - 0.3, _name(self.trace, election), "election", **bold)
        when = "before the run" if math.isnan(began) else f"at {format_ms(began)}"
        self._write(self.left, middle + 0.35, when, "began")
        outcome, x = election.outcome, self.columns + 16 / self.unit
        bold["color"] = style.LEAD if outcome in _SUCCESSES else style.ROLES["candidate"].text
        if outcome == "won":
            outcome = f"won by {name_nodes([self.names[node] for node in election.winners])}"
        if len(election.winners) > 1:
            bold["color"] = style.NO
        reasons = wrapped("; ".join(_reasons(election)), self.letters, split_words=True)
        y = middle - 0.28 * len(reasons)
        self._write(x, y, outcome, "outcome", **bold)
        for k, line in enumerate(reasons):
            self._write(x, y + 0.62 + 0.5 * k, line, "reason")

    def _draw_row(self, election: Election, tally: Tally, y: float) -> None:
        self._write(-8 / self.unit, y, self._row_name(tally), "row", ha="right", color=style.INK)
        arrived, twice = tally.counted, election.double_voters
        role = style.ROLES["leader" if len(arrived) >= tally.needed else "candidate"]
        for x, voter in enumerate(arrived + tally.uncounted):
            fill, edge, ink, dashes = role.colour, role.edge, role.text, "-"
            # A quorum of promises or pre-votes is only a first step, unless it makes a leader.
            if (
                fill == style.LEAD
                and tally.kind != "acceptance"
                and (tally.kind == "pre-vote" or not election.winners)
            ):
                fill, ink = style.TIME_LEFT, style.LEAD
            if voter in twice:
                fill, edge, ink = style.NO, style.NO, "#FFFFFF"
            if voter not in arrived:
                fill, ink, dashes = "#FFFFFF", style.SOFT_INK, "--"
            box = Rectangle((x + 0.08, y - 0.41), 0.84, 0.82, fc=fill, ec=edge, ls=dashes, lw=0.8)
            self.ax.add_artist(box).set_gid("vote")
            if self.font >= _SMALLEST_FONT:
                look = {"color": ink, "fontsize": self.font, "weight": "bold", "ha": "center"}
                self._write(x + 0.5, y, self.names[voter], "voter", **look)


def _name(trace: Trace, election: Election) -> str:
    word = "pre-vote, term" if election.word == "pre-vote" else election.word
    return f"{word} {trace.epoch_text(election.epoch)}"


def _reasons(election: Election) -> Iterator[str]:
    """Yields the facts that explain an outcome."""
    has_quorum = any(len(tally.voters) >= tally.needed for tally in election.tallies)
    if election.double_voters:
        yield f"{name_nodes(election.double_voters)} voted twice"
    if election.outcome == "chosen":
        yield "a quorum accepted in this ballot"
    elif election.word == "round" and has_quorum and not election.winners:
        yield "the candidate has not taken over"
    elif election.word == "round" and election.winners and not has_quorum:
        yield "earlier votes for it complete the quorum"
    elif election.outcome == "overtaken":
        yield f"by a higher {'term' if election.word == 'pre-vote' else election.word}"
    elif election.outcome == "refused":
        refusers = {node for tally in election.tallies for node in tally.refusers}
        yield f"by {name_nodes(sorted(refusers))}"
    elif election.outcome == "out of reach" and not election.absent:
        yield f"no candidate reaches more than {counted(election.reach, 'node')}"
    elif election.outcome in ("split", "out of reach"):
        for why in dict.fromkeys(election.absent.values()):
            nodes = sorted(node for node in election.absent if election.absent[node] == why)
            yield f"{name_nodes(nodes)} {'is' if len(nodes) == 1 else 'are'} {why}"


def _count_outcomes(found: Sequence[Election]) -> str:
    """Returns a text such as "3 terms are split and 1 term is still open"."""
    counts = collections.Counter((election.word, election.outcome) for election in found)
    return listed(
        f"the quorum is out of reach in {counted(count, word)}"
        if outcome == "out of reach"
        else f"{counted(count, word)} {'is' if count == 1 else 'are'} "
        + ("won" if outcome == "chosen" else outcome)
        for (word, outcome), count in counts.items()
    )


def _lasting_leader(trace: Trace, found: Sequence[Election]) -> str:
    """Returns a clause on a node that leads during all of these elections, or "" if none does."""
    for reign in timeline.reigns(trace) if found else ():
        if reign.start_ms <= found[0].start_ms and not reign.end_ms <= found[-1].start_ms:
            lack = lacking_quorum(trace, found[-1].start_ms)
            return f", and node {trace.labels[reign.node - 1]} remains the leader{lack}"
    return ""


def _headline(trace: Trace, found: Sequence[Election]) -> str:
    for election in sorted(found, key=lambda election: -len(election.winners)):
        name, twice = _name(trace, election), election.double_voters
        cause = f"{name_nodes(twice)} {'votes' if len(twice) == 1 else 'vote'} twice"
        if len(election.winners) > 1:
            result = f"{name_nodes(sorted(election.winners))} each win {name}"
            return capitalized(f"{cause}, and {result}" if twice else result)
        if twice:
            return capitalized(f"{cause} in {name}")
    won = [e for e in found if e.outcome in _SUCCESSES and e.word != "pre-vote"]
    lost = [e for e in found if e.outcome not in _SUCCESSES]
    chosen: dict[Any, str] = {}
    for election in won:
        if election.outcome == "chosen":
            chosen.setdefault(election.tallies[-1].value, _name(trace, election))
    wins = [f"node {node} wins {_name(trace, e)}" for e in won for node in e.winners]
    if chosen:
        result = listed(
            f"the value {value!r} is chosen in {name}" for value, name in chosen.items()
        )
    elif len(wins) > 2 or len(set(wins)) < len(wins):
        result = f"{counted(len(won), won[0].word)} are won"
    elif not won and has_phases(trace):
        result = "no ballot has a quorum of acceptances"
    else:
        result = listed(wins) or f"nobody wins{_lasting_leader(trace, found)}"
    rest = _count_outcomes(lost)
    if len(lost) == 1 and lost[0].word != "pre-vote":
        rest = f"{_name(trace, lost[0])} is {lost[0].outcome}"
    is_after = won and lost and lost[-1].start_ms < won[0].start_ms
    if is_after and healings(trace, lost[0].start_ms, won[0].start_ms):
        result = f"after the network heals, {result}"
    gap = ";\n" if len(rest + result) > 76 else "; "
    return capitalized(gap.join(filter(None, [rest, result] if is_after else [result, rest])))
