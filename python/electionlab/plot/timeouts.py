"""Plots the time that each node's timeouts have left, above the bars of its roles."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterable, Sequence

from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection, PolyCollection
from matplotlib.colors import to_rgba
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from electionlab._core import NEVER_MS
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab._util.text import listed
from electionlab._util.timeouts import TIMEOUTS
from electionlab.plot import sizes, style
from electionlab.plot.label_placement import LINE, Room, width_of
from electionlab.plot.lanes import (
    Lanes,
    draw_axes,
    draw_bars,
    draw_cuts,
    draw_marks,
    draw_split_brain,
    make_lanes,
    new_axes,
    room_of,
    write_headline,
    write_names,
)
from electionlab.plot.layout import lower_legend
from electionlab.plot.sizes import Size
from electionlab.plot.titles import (
    EMPTY_RUN,
    capitalized,
    diagnoses,
    faults_of,
    format_ms,
    healings,
    moment,
    name_nodes,
    takeovers,
)
from electionlab.traces import timeline
from electionlab.traces.timeouts import Timeout, timeouts
from electionlab.traces.trace import Trace

# As fractions of a lane: the height of the longest timeout, and where the role's bar ends.
_HEIGHT, _BASE = 0.54, style.ROLES["leader"].height / 2
_COLOURS = ("#3F7FBF", "#2A9078", "#AA5C9A", "#8A7A1E")
_EXPIRY = style.ROLES["candidate"].text
# A node with more expiries than this gets no labels for them.
_MAX_LABELS = 4
# The states of a diagnosis in which a leader can be reached or a value is chosen.
_SETTLED = ("agreed", "disputed", "decided")

Entries = list[tuple[Artist, str]]


@explained
@sizes.sized
def plot_timeouts(
    trace: Trace,
    *,
    ax: Axes | None = None,
    start_ms: float | None = None,
    end_ms: float | None = None,
    nodes: Iterable[Label | NamesNode] | None = None,
    title: str | None = None,
    size: Size | None = None,
) -> Axes:
    """Draws how each node's timeouts run down, are reset and expire.

    The height of the shade above a node is the time that its timeout has left, on one scale for
    all nodes. It jumps up when a heartbeat resets the timeout, and ends in a dot when the timeout
    expires. The bars and the red marks are those of `plot_roles`. After the end of the run, a
    dashed line leads each running timeout to the time at which it is due. A red cross on a slope
    marks a message that the network lost at random, if messages of its kind reset that timeout.

    All times are simulated times, so a node with a slow clock has a longer timeout. A timeout also
    runs out during a pause, although its node can react only afterwards. Timers that only pace a
    node's work, such as its heartbeats, are left out, unless the protocol is your own. The lane of
    a service shows its view of the lease, or of the session that is first in its queue.

    Args:
        trace: The run to draw.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".
        start_ms: The first time to show. By default, the start of the run.
        end_ms: The last time to show. By default, the end of the run. If the run ends without a
            reachable leader, the axis goes on until the running timeouts are due.
        nodes: The members and services to draw, from top to bottom. By default, all of them, and
            a ring or a line in its order.
        title: The title. By default, it says who times out first.

    Returns:
        The axes, with time in ms on x and one lane per node.

    Raises:
        ValueError: A time or a node is out of range, or the range has more than 50,000 events. Or
            the protocol has no timeouts, or the trace is read-only or from the model checker.
            Or an earlier plot has other lanes on the y axis of ``ax``, or another order.
    """
    lanes = make_lanes(trace, start_ms, end_ms, nodes)
    found = timeouts(lanes.trace, lanes.nodes, lanes.start_ms, lanes.end_ms)
    longest = max((t.due_ms - t.start_ms for t in found), default=0.0) or 1.0
    if longest >= NEVER_MS / 2:
        raise ValueError(
            f"trace: has a timeout of {format_ms(longest)}; must be below "
            f"{format_ms(NEVER_MS / 2)}, so leave out its node with nodes=. In a run of the model "
            "checker, no timer runs out by itself; trace.plot() shows the order of its steps"
        )
    right = _right_end(lanes, found) if end_ms is None else lanes.end_ms
    lanes = dataclasses.replace(lanes, end_ms=right, headroom=0.22)
    ax = new_axes(ax, lanes, 0.72 if len(lanes.nodes) <= 12 else 0.4)
    draw_axes(ax, lanes)
    names = draw_marks(ax, lanes) + draw_bars(ax, lanes)
    draw_cuts(ax, lanes)
    draw_split_brain(ax, lanes)
    slopes = _Slopes(ax, lanes, found, longest)
    entries = (
        slopes.draw_shades() + slopes.draw_resets() + slopes.draw_losses() + slopes.draw_ends()
    )
    room = room_of(ax)
    slopes.write_labels(room)
    write_names(room, names)
    style.show_legend(ax, entries, columns=5)
    lower_legend(ax)
    write_headline(ax, lanes, title=_headline(lanes, found) if title is None else title)
    return ax


def _commonest(names: Iterable[str]) -> str:
    """Returns a text such as "Heartbeat or RequestVote", or "Heartbeat or others" for more."""
    said = [name for name, _ in collections.Counter(names).most_common()]
    return listed(said if len(said) <= 2 else [said[0], "others"], "or")


def _right_end(lanes: Lanes, found: Sequence[Timeout]) -> float:
    """Returns an end of the axis that shows when the running timeouts are due, if that matters."""
    diagnosis = next(diagnoses(lanes.trace, [lanes.end_ms]))
    if diagnosis and diagnosis.state in _SETTLED:
        return lanes.end_ms
    due = [t.due_ms for t in found if t.ending == "running"]
    return max([lanes.end_ms, *(at + 0.03 * (at - lanes.start_ms) for at in due)])


@dataclasses.dataclass(frozen=True)
class _Slopes:
    """Draws each timeout as a slope that reaches its lane at the time at which it is due."""

    ax: Axes
    lanes: Lanes
    found: Sequence[Timeout]
    longest_ms: float

    def point(self, timeout: Timeout, at_ms: float) -> tuple[float, float]:
        """Returns the point of a slope at a time."""
        left = (timeout.due_ms - at_ms) / self.longest_ms
        return at_ms, self.lanes.y(timeout.node) - _BASE - _HEIGHT * left

    def draw_shades(self) -> Entries:
        """Draws the slopes and shades, with one colour for each kind of timeout."""
        entries: Entries = []
        lasting: dict[str, float] = collections.defaultdict(float)
        for t in self.found:
            lasting[t.name] += t.end_ms - t.start_ms
        for number, name in enumerate(sorted(lasting, key=lambda name: -lasting[name])):
            colour, shapes = _COLOURS[number % len(_COLOURS)], []
            for t in (t for t in self.found if t.name == name):
                base = self.point(t, t.due_ms)[1]
                slope = [self.point(t, at) for at in self.lanes.axis.corners(t.start_ms, t.end_ms)]
                shapes.append([(t.start_ms, base), *slope, (t.end_ms, base)])
            fill = to_rgba(colour, 0.22)
            shades = PolyCollection(shapes, facecolors=[fill], linewidths=0, gid="time-left")
            lines = LineCollection([s[1:-1] for s in shapes], colors=colour, linewidths=1.3)
            for collection in (shades, lines):
                self.ax.add_collection(collection, autolim=False)
            entries.append((Patch(fc=fill, ec=colour), f"{style.plain(name)}: time left"))
        return entries

    def draw_resets(self) -> Entries:
        """Draws a stroke wherever a timeout is reset, and names the messages that do so."""
        trace = self.lanes.trace
        resets = [t for t in self.found if t.ending == "reset"]
        begun = {(t.node, t.name, t.start_ms): t for t in self.found}
        strokes = []
        for t in resets:
            both = t, begun.get((t.node, t.name, t.end_ms), t)
            top = min(self.point(one, t.end_ms) for one in both)
            strokes.append([(t.end_ms, self.point(t, t.due_ms)[1]), top])
        width = min(0.7, 40 * len(self.lanes.nodes) / max(len(resets), 1))
        lines = LineCollection(strokes, colors=style.SOFT_INK, linewidths=width, gid="reset")
        self.ax.add_collection(lines, autolim=False)
        kinds, names = trace._columns["message_kind"], trace.message_kinds
        causes = (
            style.plain(names[kinds[t.reset_by]]) if t.reset_by >= 0 else "the node" for t in resets
        )
        key = Line2D([], [], color=style.SOFT_INK, linestyle="", marker="|", markersize=9)
        return [(key, f"reset by {_commonest(causes)}")] if resets else []

    def draw_losses(self) -> Entries:
        """Marks where a lost message would have arrived, if its kind resets a running timeout."""
        trace = self.lanes.trace
        kinds = trace._columns["message_kind"]
        resetting = {(t.name, int(kinds[t.reset_by])) for t in self.found if t.reset_by >= 0}
        lost = collections.defaultdict(list)
        for f in timeline.flights(trace, end_ms=self.lanes.end_ms):
            if f.fate == "loss" and self.lanes.shows(f.end_ms):
                lost[f.receiver].append(f)
        missed = [
            (self.point(t, f.end_ms), style.plain(trace.message_kinds[f.kind]))
            for t in self.found
            for f in lost[t.node]
            if t.start_ms <= f.end_ms < t.end_ms and (t.name, f.kind) in resetting
        ]
        if not missed:
            return []
        places, names = zip(*missed, strict=True)
        x, y = zip(*places, strict=True)
        crosses = self.ax.scatter(x, y, s=24, marker="x", color=style.NO, lw=1.3, zorder=5)
        crosses.set_gid("lost-loss")
        return [(crosses, f"lost {_commonest(names)}")]

    def draw_ends(self) -> Entries:
        """Marks the expiries, and continues the running timeouts beyond the end of the run."""
        ax, end_ms = self.ax, self.lanes.trace.end_ms
        entries: Entries = []
        expired = [self.point(t, t.end_ms) for t in self.found if t.ending == "expired"]
        running = [t for t in self.found if t.ending == "running"]
        due = [self.point(t, t.due_ms) for t in running if self.lanes.shows(t.due_ms)]
        for places, fill, name in ((expired, _EXPIRY, "expires"), (due, "#FFFFFF", "due")):
            if places:
                x, y = zip(*places, strict=True)
                dots = ax.scatter(x, y, s=28, facecolors=fill, edgecolors=_EXPIRY, zorder=6)
                dots.set(gid=f"mark-{name}", clip_on=False)
                entries.append((dots, "due, unless reset" if places is due else name))
        if self.lanes.end_ms > end_ms:
            rest = [[self.point(t, t.end_ms), self.point(t, t.due_ms)] for t in running]
            lines = LineCollection(rest, colors=style.GREY, linestyles="--", linewidths=0.9)
            ax.add_collection(lines, autolim=False)
            corners = [[top, due, (top[0], due[1])] for top, due in rest]
            ax.add_collection(PolyCollection(corners, facecolors="#E1E6EE"), autolim=False)
            future = ax.axvspan(end_ms, self.lanes.end_ms, color="#F6F7F9", linewidth=0, zorder=-1)
            entries.append((future, "after the run"))
        return entries

    def write_labels(self, room: Room) -> None:
        """Writes the times of expiries, and what was left of each node's closest calls."""
        trace, expiries = self.lanes.trace, collections.defaultdict(list)
        for t in self.found:
            if t.ending == "expired" and t.node <= trace.nodes:
                expiries[t.node].append(t.end_ms)

        def is_close_call(t: Timeout) -> bool:
            """Whether a wait was reset by a member that had timed out sooner."""
            sender = int(trace._columns["peer"][t.reset_by]) if t.reset_by >= 0 else 0
            return any(t.start_ms < at <= t.end_ms for at in expiries[sender])

        for t in self.found:
            end_ms = t.due_ms if t.ending == "running" else t.end_ms
            start, end = room.points([self.point(t, t.start_ms), self.point(t, end_ms)])
            room.take_line(start, end, LINE)
        for node in self.lanes.nodes:
            own = [t for t in self.found if t.node == node]
            expired = [t for t in own if t.ending == "expired"]
            for t in expired if len(expired) <= _MAX_LABELS else []:
                self._label(room, t, t.end_ms, f"at {moment(trace, t.end_ms)}", _EXPIRY)
            for t in own:
                if t.ending == "running" and self.lanes.shows(t.due_ms):
                    self._label(room, t, t.due_ms, f"due at {format_ms(t.due_ms)}", style.SOFT_INK)
            cut = [t for t in own if is_close_call(t)]
            for t in sorted(cut, key=lambda t: t.due_ms - t.end_ms)[:2]:
                text = f"{format_ms(t.due_ms - t.end_ms)} left"
                self._label(room, t, t.end_ms, text, style.SOFT_INK)

    def _label(self, room: Room, timeout: Timeout, at_ms: float, text: str, colour: str) -> None:
        ((x, y),), aside = room.points([self.point(timeout, at_ms)]), width_of(text) / 2 + 3
        places = [(x + dx, y + dy, 0.0) for dx in (-aside, aside) for dy in (11, 14, 18)]
        if timeout.ending == "running":
            places = [(x + aside + 5, y, 0.0), (x - aside + 8, y - 11, 0.0), *places]
        room.write(text, places, crossing=1, color=colour, gid="timeout-label")


def _main_fault(lanes: Lanes, found: Sequence[Timeout]) -> list[tuple[float, str]]:
    """Returns the likeliest cause of the first expiry after a fault, or [] without faults.

    That is the loss of a leader, or else the fault that is closest to the timeout's last reset.
    """
    faults = faults_of(lanes.trace, lanes.start_ms, lanes.end_ms)
    waits = [t for t in found if t.ending in ("expired", "running") and lanes.shows(t.due_ms)]
    waits = [t for t in waits if faults and t.end_ms >= faults[0][0]]
    if not waits:
        return faults[:1]
    wait = min(waits, key=lambda t: t.end_ms)
    losses = {reign.end_ms for reign in timeline.reigns(lanes.trace)}
    before = [fault for fault in faults if fault[0] <= wait.end_ms]
    return [min(before, key=lambda fault: (fault[0] not in losses, abs(fault[0] - wait.start_ms)))]


def _headline(lanes: Lanes, found: Sequence[Timeout]) -> str:
    """Says who times out first after a fault, and who leads next."""
    trace = lanes.trace
    if not len(trace):
        return EMPTY_RUN
    faults = _main_fault(lanes, found)
    since_ms = faults[0][0] if faults else lanes.start_ms
    expired = [t for t in found if t.ending == "expired" and t.end_ms >= since_ms]
    if candidates := expired or _about_to_expire(lanes, found, since_ms):
        is_next = any(t.ending == "expired" and t.end_ms < since_ms for t in found)
        state = _describe_earliest(trace, candidates, "next" if is_next else "first")
    else:
        state = _describe_no_expiry(lanes, "then" if faults else moment(trace, since_ms))
    if len(lanes.nodes) < trace.nodes:
        state = f"of the nodes shown, {state}"
    clauses = [f"{what} at {moment(trace, at_ms)}" for at_ms, what in faults]
    return _join_clauses([*clauses, state, *_describe_outcome(lanes, expired, since_ms)])


def _about_to_expire(lanes: Lanes, found: Sequence[Timeout], since_ms: float) -> list[Timeout]:
    """Returns the running timeouts that are due within the plot, unless resets still go on."""
    if any(t.ending == "reset" and t.start_ms > since_ms for t in found):
        return []
    return [t for t in found if t.ending == "running" and lanes.shows(t.due_ms)]


def _describe_earliest(trace: Trace, among: Sequence[Timeout], order: str) -> str:
    """Says who times out first. The timeouts have either all expired, or are all still running."""
    if among[0].ending == "expired":
        times = [t.end_ms for t in among]
        expires, times_out, time_out = "expires", "times out", "time out"
    else:
        times = [t.due_ms for t in among]
        expires, times_out, time_out = "is due", "is due to time out", "are due to time out"
    at_ms = min(times)
    earliest = [t for t, at in zip(among, times, strict=True) if at == at_ms]
    timer, node = earliest[0].name, earliest[0].node
    who, when = timeline.actor_names(trace)[node - 1], moment(trace, at_ms)
    protocol = trace._declared("base_name")
    if protocol not in TIMEOUTS:
        # The timer may only pace heartbeats, so its node need not have timed out.
        return f"the {timer} of {who} {expires} {order}, at {when}"
    if len(nodes := {t.node for t in earliest}) > 1:
        who = name_nodes([trace.labels[node - 1] for node in sorted(nodes)])
        return f"{who} {time_out} together at {when}"
    if node > trace.nodes:
        return f"the {timer} {expires} at the {who} at {when}"
    if len(TIMEOUTS[protocol]) > 1:
        return f"{who} {times_out} {order} ({timer}), at {when}"
    return f"{who} {times_out} {order}, at {when}"


def _describe_no_expiry(lanes: Lanes, since: str) -> str:
    trace = lanes.trace
    # A service may have more deadlines than its lane shows, such as one for each session.
    none = "none of these timeouts" if trace.actors > trace.nodes else "no timeout"
    return f"{none} expires from {since} until {moment(trace, min(lanes.end_ms, trace.end_ms))}"


def _describe_outcome(lanes: Lanes, expired: Sequence[Timeout], since_ms: float) -> list[str]:
    """Returns clauses that say who leads after the first expiry, or that nobody has won."""
    trace = lanes.trace
    first_ms = min((t.end_ms for t in expired), default=lanes.end_ms)
    reigns = takeovers(trace, first_ms, lanes.end_ms)
    if len(reigns) > 1:
        return [f"after that, a leader takes over {len(reigns):,} times"]
    if reigns:
        return _describe_takeover(trace, reigns[0], since_ms)
    if len(expired) > len({(t.node, t.name) for t in expired}):
        # A timeout has expired twice, so an attempt has failed.
        end_ms = min(lanes.end_ms, trace.end_ms)
        diagnosis = next(diagnoses(trace, [end_ms]))
        if diagnosis and diagnosis.state not in _SETTLED:
            return [f"nobody has won by {moment(trace, end_ms)}"]
    return []


def _describe_takeover(trace: Trace, reign: timeline.Reign, since_ms: float) -> list[str]:
    """Returns clauses that name a new leader, a healing before it, and a leader that remains."""
    names = timeline.actor_names(trace)
    takeover = f"{names[reign.node - 1]} leads at {moment(trace, reign.start_ms)}"
    spans = timeline.role_spans(trace)
    acting = (s for s in spans if s.start_ms < reign.start_ms < s.end_ms and s.role == "leader")
    if rival := next((span.node for span in acting if span.node != reign.node), 0):
        takeover += f", while {names[rival - 1]} still does"
    if healed := healings(trace, since_ms, reign.start_ms):
        return [f"the network heals at {moment(trace, healed[-1])}", takeover]
    return [takeover]


def _join_clauses(clauses: Sequence[str]) -> str:
    """Joins clauses to a title. A long title starts a new line after its second clause."""
    title = "; ".join(clauses)
    if len(title) > 95 and len(clauses) > 2:
        title = "; ".join(clauses[:2]) + ";\n" + "; ".join(clauses[2:])
    return capitalized(title)
