"""Draws replicated logs as rows of coloured cells, as in Figure 7 of the Raft paper.

A cell's colour and number give the entry's term. The cell is solid if its node knows that the entry
is committed. All lengths in this file are in typographic points.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.patches import FancyBboxPatch, Rectangle
from matplotlib.transforms import Affine2D, ScaledTranslation, Transform

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label
from electionlab.cluster.cluster import Cluster
from electionlab.cluster.no_effect import not_started
from electionlab.cluster.outcomes import LogEntry, Node
from electionlab.plot import sizes, style
from electionlab.plot.lanes import Lanes
from electionlab.plot.sizes import Size
from electionlab.plot.titles import capitalized, name_nodes
from electionlab.protocols.catalog import Protocol, epoch_word

Log = Sequence[LogEntry]
#: The columns of a plot that shows logs. Each log index maps to the (left edge, width) of its
#: column. Omitted entries share one column that shows "…". The key of this column is -i, where i is
#: the first omitted index.
Columns = dict[int, tuple[float, float]]

# The height of a log entry's cell, in points, in a plot of its own and beside a space-time diagram.
_LARGE_CELL, _MEDIUM_CELL = 31.0, 24.0
# The width, in points, of the panel that shows the final logs beside a space-time diagram.
_PANEL_WIDTH = 190.0
# The room, in points, for a text such as "3 known committed" after a row.
_COUNT_WIDTH = 105.0
_NOT_A_MEMBER = "not a member"
_SNAPSHOT_COLOUR, _WHITE, _NOTE_COLOUR = "#B8B8B8", "#FFFFFF", "#555555"


@explained
@sizes.sized
def plot_logs(
    cluster: Cluster,
    *,
    ax: Axes | None = None,
    title: str | None = None,
    size: Size | None = None,
) -> Axes:
    """Draws each member's log as a row of cells, with one colour per term.

    A cell is solid if its node knows that the entry is committed. A rounded cell is a membership
    configuration, written as ``{voters}+{learners}``, or ``{old}&{new}`` if it is joint. A grey
    band marks a snapshot. If the logs are too long, dots replace some entries. Entries that look
    like their neighbours are replaced first.

    Args:
        cluster: The cluster to draw. Use ``trace.replay()`` or ``run.cluster()`` to get one.
        ax: Axes to draw on, or None for a new figure.
        title: The title. By default, a sentence that compares the logs.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".

    Returns:
        The axes.

    Raises:
        ValueError: The protocol has no log.

    Source: Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm, Figure 7.
    """
    name = cluster.protocol.name
    nodes = [n for n in map(cluster.node, cluster.protocol.topology.order) if n.log is not None]
    if not nodes:
        raise ValueError(f"cluster.protocol={name!r}: must have a log, as electionlab.RaftLog does")
    logs, word, pitch = [n.log or [] for n in nodes], epoch_word(cluster.protocol), _LARGE_CELL + 8
    term = _term_writer(word, cluster._epoch_text)
    height = pitch * len(nodes) + 14
    needed = _total_width(_choose_columns(logs, _LARGE_CELL, 560, term)) + _COUNT_WIDTH + 1
    ax = style.axes_or_new(ax, max(needed, 340) / 72, height / 72 / sizes.current().height_share)
    available = ax.bbox.width / ax.figure.dpi * 72
    columns = _choose_columns(logs, _LARGE_CELL, available - _COUNT_WIDTH, term)
    ax.set(xlim=(-3, available - 3), ylim=(pitch / 2 + 14 - height, pitch / 2 + 14))
    ax.set_axis_off()
    _write_indexes(ax, Affine2D().translate(0, pitch / 2) + ax.transData, columns)
    notes, unstarted = _memberships(nodes), not_started(cluster)
    for row, (node, log, note) in enumerate(zip(nodes, logs, notes, strict=True)):
        place = Affine2D().translate(0, -pitch * row) + ax.transData
        _draw_row(ax, place, log, columns, _LARGE_CELL, f"log-{node.node}", term)
        end = _total_width({i: column for i, column in columns.items() if abs(i) <= len(log)})
        counts = "\n".join(_counts(log))
        style.write(ax, end + 5, 0, counts, transform=place, va="center", color=_NOTE_COLOUR)
        role = f"{node.role} in {word} {cluster._epoch_text(node.epoch)}"
        role = {"follower": "", "down": "down", "paused": "paused"}.get(node.role, role)
        role = "" if node.node in unstarted else role
        left: dict[str, Any] = {"transform": place, "ha": "right", "va": "center"}
        style.write(
            ax,
            -9,
            5 if note else 0,
            f"node {node.node}" + (f", {role}" if role else ""),
            fontsize=9,
            weight="bold" if node.role == "leader" else "normal",
            color=style.NO if role == "down" else style.BLACK,
            **left,
        )
        style.write(ax, -9, -7, note, color=_NOTE_COLOUR, **left)
    caption = f"{style.plain(name)}, seed {cluster.seed}, at {style.digits(cluster.now)} ms"
    compared = {
        node.node: log
        for node, log, note in zip(nodes, logs, notes, strict=True)
        if log or note != _NOT_A_MEMBER
    }
    if title is None:
        title = _describe_overwritten(cluster, compared) or _logs_headline(compared)
    style.write_title(ax, title, caption)
    return ax


def _conflicting_indexes(logs: Sequence[Log]) -> Iterator[int]:
    """Yields the indexes at which two logs have different entries."""
    for index, entries in enumerate(itertools.zip_longest(*logs), 1):
        if len({(e.term, e.label) for e in entries if e and e.label}) > 1:
            yield index


def _name_entries(indexes: Iterable[int]) -> str:
    """Returns a text such as "the committed entries 3 to 5"."""
    first, *rest = sorted(set(indexes))
    if not rest:
        return f"the committed entry {first:,}"
    if rest[-1] - first > len(rest):
        return f"{len(rest) + 1:,} committed entries"
    return f"the committed entries {first:,} {'to' if rest[1:] else 'and'} {rest[-1]:,}"


def _describe_overwritten(cluster: Cluster, logs: Mapping[Label, Log]) -> str:
    """Says which nodes once had committed entries and now have others, or returns ""."""
    if not cluster.violations:
        return ""
    try:
        trace = cluster.trace
    except ValueError:  # The run is not recorded.
        return ""
    past, c = trace.replay(), trace._columns
    committed: dict[int, tuple[int, str]] = {}
    held = set()
    # A node loses entries, or forgets that they are committed, only after its view has changed.
    for step in np.unique(c["step"][c["kind"] == trace._row_kinds.index("view")]).tolist():
        past.seek(max(step - 1, 0))
        for node, old in past.logs.items():
            held |= {(node, e.index, e.term, e.label) for e in old}
            committed = {e.index: (e.term, e.label) for e in old if e.committed} | committed
    lost = {}
    for node, log in logs.items():
        had = [index for index, entry in committed.items() if (node, index, *entry) in held]
        now = {e.index: (e.term, e.label) for e in log if e.label}
        # Multi-Paxos proposes the same value again in a later ballot.
        part = slice(trace._has_ballots, None)
        gone = [i for i in had if now.get(i, ())[part] != committed[i][part]]
        if any(index in now and not log[index - 1].snapshot for index in gone):
            lost[node] = gone
    if not lost:
        return ""
    most = max(lost.values(), key=len)
    nodes = [node for node in lost if lost[node] == most]
    verb = "has" if len(nodes) == 1 else "have"
    return capitalized(f"{name_nodes(nodes)} {verb} overwritten {_name_entries(most)}")


def _logs_headline(by_node: Mapping[Label, Log]) -> str:
    logs = list(by_node.values())
    if not any(logs):
        return "All logs are empty"
    last = max((e.index for log in logs for e in log if e.committed), default=0)
    committed = {0: "no entry is known to be", 1: "entry 1 is"}.get(last, f"{last:,} entries are")
    if index := next(_conflicting_indexes(logs), 0):
        return f"The logs first differ at index {index:,}; {committed} committed"
    missing = {
        node: frozenset(range(1, last + 1)) - {e.index for e in log if e.label or e.snapshot}
        for node, log in by_node.items()
    }
    if nodes := [node for node in missing if missing[node]]:
        is_same = len({missing[node] for node in nodes}) == 1
        entries = _name_entries(missing[nodes[0]]) if is_same else "committed entries"
        return capitalized(
            f"{name_nodes(nodes)} {'lacks' if len(nodes) == 1 else 'lack'} {entries}"
        )
    lengths = [sum(bool(e.label) for e in log) for log in logs]
    behind = sum(length < max(lengths) for length in lengths)
    state = {0: "The logs are equal", 1: "One log is behind"}.get(behind)
    return f"{state or f'{behind} logs are behind'}; {committed} committed"


def configuration_of(disk: Any) -> dict[str, list[int]] | None:
    """Returns the latest membership configuration stored on a node's disk, or None.

    The search is recursive, because the protocol's state is nested inside ``disk`` if the cluster
    has a `Resource`.
    """
    if not isinstance(disk, Mapping):
        return None
    if disk.get("configurations"):
        return dict(disk["configurations"][-1]["members"])
    return next(filter(None, map(configuration_of, disk.values())), None)


def _memberships(nodes: Sequence[Node]) -> list[str]:
    """Returns a membership label for each node, such as "learner".

    If every node is a voter, all labels are empty.
    """
    views = [configuration_of(node.disk) for node in nodes]
    if all(not v or (len(v["voters"]) == len(nodes) and not v["old_voters"]) for v in views):
        return [""] * len(nodes)
    notes = []
    for node, view in zip(nodes, views, strict=True):
        groups = [view[name] for name in ("old_voters", "voters") if view and view[name]]
        if any(node.node in group for group in groups):
            sets = ("{" + ",".join(map(str, group)) + "}" for group in groups)
            notes.append(style.plain("voter in " + "&".join(sets), longest=40))
        elif view and node.node in view["learners"]:
            notes.append("learner")
        else:
            notes.append("" if node.role == "down" else _NOT_A_MEMBER)
    return notes


# --- cells ----------------------------------------------------------------------------------------


def _is_configuration(entry: LogEntry) -> bool:
    return entry.label.startswith("{")


def _entry_label(entry: LogEntry) -> str:
    return style.plain(entry.label, longest=24)


def _total_width(columns: Columns) -> float:
    return sum(width for _, width in columns.values())


def _term_writer(word: str, epoch_text: Callable[[int], str]) -> Callable[[int], str]:
    return lambda term: f"{word} {epoch_text(term)}"


def _choose_columns(
    logs: Sequence[Log], height: float, available: float, term: Callable[[int], str]
) -> Columns:
    """Chooses which log indexes fit into the available width, and gives each one a column.

    If not all indexes fit, the last index has the highest priority. Next comes the first index at
    which two logs conflict, and then the indexes at which a log's cells change their appearance.
    The newest remaining indexes fill the rest of the space.
    """
    rows = list(itertools.zip_longest(*logs))
    last = len(rows)

    def width_of(entry: LogEntry) -> float:
        letters = max(len(_entry_label(entry)), len(term(entry.term)), len(str(entry.index)))
        return height * (0.17 * letters + (0.4 if _is_configuration(entry) else 0.3))

    def lay_out(indexes: Iterable[int]) -> Columns:
        columns: Columns = {}
        for before, index in itertools.pairwise([0, *sorted(indexes)]):
            if index > before + 1:
                columns[-before - 1] = _total_width(columns), 6 + 0.4 * height
            widths = (width_of(entry) for entry in rows[index - 1] if entry)
            columns[index] = _total_width(columns), max(height, *widths)
        return columns

    appearances = [
        [e and (e.term, e.committed, e.snapshot, _is_configuration(e)) for e in r] for r in rows
    ]
    changes = (
        i + k
        for i in range(last - 1, 0, -1)
        if appearances[i - 1] != appearances[i]
        for k in (1, 0)
    )
    first = [*itertools.islice(_conflicting_indexes(logs), 1), *changes]
    chosen = {last} - {0}
    for index in itertools.chain(first, range(last, 0, -1)):
        if _total_width(lay_out(chosen | {index})) > available:
            break
        chosen.add(index)
    return lay_out(chosen)


def _draw_row(
    ax: Axes,
    place: Transform,
    log: Log,
    columns: Columns,
    height: float,
    gid: str,
    term: Callable[[int], str],
) -> None:
    """Draws one log as a row of cells, starting at the origin of the transform ``place``."""
    common: dict[str, Any] = {"transform": place, "clip_on": False, "zorder": 3.5}
    text: dict[str, Any] = {"ha": "center", "va": "center_baseline", "in_layout": False, **common}
    gap = height / 20
    shown = [(i, log[abs(i) - 1], *at) for i, at in columns.items() if abs(i) <= len(log)]
    if not log:
        style.write(ax, 2, 0, "empty", color=style.GREY, va="center", style="italic", **common)
    if end := max((x + width for _, entry, x, width in shown if entry.snapshot), default=0):
        corner = (-2, -height / 2 - 2.5)
        band = Rectangle(corner, end + 2, height + 5, color=_SNAPSHOT_COLOUR, linewidth=0, **common)
        ax.add_artist(band).set_gid(f"{gid}-snapshot")
    for index, entry, x, width in shown:
        middle = x + width / 2
        if index < 0:
            style.write(ax, middle, 1, "…", **text)
        # Draw no cell for omitted entries, which have a negative index. Draw no cell for a hole in
        # a Multi-Paxos log either. A hole is an entry without a label.
        if index < 0 or not entry.label:
            continue
        colour = style.TERMS[entry.term % len(style.TERMS)]
        face, ink = (colour, _WHITE) if entry.committed else (_WHITE, colour)
        rounded = f"round,pad=0,rounding_size={0.42 * height}"
        cell = FancyBboxPatch(
            (x + gap, gap - height / 2),
            width - 2 * gap,
            height - 2 * gap,
            boxstyle=rounded if _is_configuration(entry) else "square,pad=0",
            facecolor=face,
            edgecolor=colour,
            linewidth=0.4 + height / 25,
            gid=f"{gid}-{index}",
            **common,
        )
        ax.add_artist(cell)
        y, size = 0.2 * height, 0.26 * height
        look: dict[str, Any] = {"color": ink, "fontsize": size, **text}
        style.write(ax, middle, y, term(entry.term), **look)
        style.write(ax, middle, -0.8 * y, _entry_label(entry), weight="bold", **look)


def _write_indexes(ax: Axes, place: Transform, columns: Columns) -> None:
    text_style: dict[str, Any] = {"transform": place, "color": _NOTE_COLOUR, "va": "bottom"}
    for index, (x, width) in columns.items():
        if index > 0:
            style.write(
                ax, x + width / 2, 0, str(index), ha="center", gid="log-index", **text_style
            )
    if not ax.axison:
        style.write(ax, -9, 0, "log index", ha="right", **text_style)


def _counts(log: Log) -> Iterator[str]:
    """Yields the labels that explain a row's solid cells and its grey band."""
    if known := sum(entry.committed for entry in log):
        yield f"{known:,} known committed"
    if compacted := sum(entry.snapshot for entry in log):
        yield f"{compacted:,} in a snapshot"


# --- in a space-time diagram ----------------------------------------------------------------------


def draw_logs(ax: Axes, lanes: Lanes) -> bool:
    """Adds the nodes' logs to a space-time diagram, and returns whether there are any.

    Each node's final log is drawn to the right of its lane, and the axes shrink to make room.
    """
    protocol, points = lanes.trace._about.get("object"), 72 / ax.figure.dpi
    if not isinstance(protocol, Protocol) or ax.bbox.height * points < _MEDIUM_CELL * len(
        lanes.nodes
    ):
        return False
    if not Cluster(protocol, seed=0, record=False).logs:
        return False
    members = _final_members(lanes)
    logs = {node: state.log or [] for node, state in enumerate(members, 1) if node in lanes}
    if not any(logs.values()):
        return False
    box = ax.get_position()
    panel = min(_PANEL_WIDTH, 0.4 * ax.bbox.width * points)
    ax.set_position((box.x0, box.y0, box.width * (1 - panel / points / ax.bbox.width), box.height))
    ax.set_in_layout(True)
    term = _term_writer(lanes.trace.epoch_word, lanes.trace.epoch_text)
    columns = _choose_columns(list(logs.values()), _MEDIUM_CELL, panel - 12, term)
    top = _transform_near(ax, lanes.end_ms, 0, 12, _MEDIUM_CELL / 2 + 3)
    _write_indexes(ax, top, columns)
    style.write(ax, 0, 13, "final logs", transform=top, weight="bold")
    for node, membership in enumerate(_memberships(members), 1):
        if node in lanes:
            place = _transform_near(ax, lanes.end_ms, lanes.y(node), 12, 0)
            gid = f"log-{members[node - 1].node}"
            _draw_row(ax, place, logs[node], columns, _MEDIUM_CELL, gid, term)
            note = "; ".join(filter(None, [*_counts(logs[node]), membership]))
            style.write(
                ax, 1, -_MEDIUM_CELL / 2 - 10, note, transform=place, color=_NOTE_COLOUR, fontsize=7
            )
    return True


def _transform_near(ax: Axes, at_ms: float, lane: float, right: float, up: float) -> Transform:
    """Returns a Matplotlib transform for drawing near the position (``at_ms``, ``lane``).

    The transform's unit is the typographic point. Its origin lies ``right`` points to the right of
    the position and ``up`` points above it.
    """
    points = Affine2D().translate(right, up).scale(1 / 72) + ax.figure.dpi_scale_trans
    return points + ScaledTranslation(at_ms, lane, ax.transData)  # type: ignore[arg-type]


def _final_members(lanes: Lanes) -> list[Node]:
    """Replays the run, and returns the members' states at the end of the visible time range."""
    cluster, c = lanes.trace.replay(), lanes.trace._columns
    cluster.seek(int(c["step"][c["time_ns"] / 1e6 <= lanes.end_ms].max(initial=0)))
    return [cluster.node(label) for label in lanes.trace.labels[: lanes.trace.nodes]]
