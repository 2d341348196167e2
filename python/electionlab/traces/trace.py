"""The trace of a run, which you can read as columns, a table or text, and save to a file.

A trace file is in JSON Lines format. The first line is a header with everything that a replay
needs. Each further line is one row of the trace, and the last line holds a checksum. Loading a file
replays the run and compares every row, so a loaded trace is exact.
"""

from __future__ import annotations

import dataclasses
import hashlib
import html
import json
import os
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

import numpy.typing as npt

from electionlab import _core
from electionlab._util.call_errors import explained
from electionlab._util.labels import Label, NamesNode
from electionlab._util.optional import require
from electionlab._util.validation import path_of, whole_number
from electionlab.actions import Action
from electionlab.model.topology import Topology
from electionlab.traces import availability, client_history

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

    from electionlab.cluster.cluster import Cluster
    from electionlab.plot.sizes import Size

FORMAT = "electionlab-trace"
VERSION = 1
_ROW_KINDS = _core.row_kinds
_ROLES = _core.roles
_DROPS = _core.drop_reasons
_ACTIONS = _core.action_kinds


class TraceError(ValueError):
    """Raised if a trace file is truncated, altered, not a trace, or of an unknown version."""


@dataclasses.dataclass(frozen=True)
class Note:
    """A trace entry in which a node explains one of its decisions, such as granting a vote.

    Programs should read `id` and `fields`. Those are stable, whereas `text` may be reworded.

    Attributes:
        step: The number of the event, as in ``Event.step``.
        node: The node that wrote the note, or None if there is none.
        id: A name such as "grants_vote". It is "free_text" if the note has only a sentence.
        fields: Whole numbers and labels by name, such as ``{"candidate": 2, "term": 3}``.
        node_fields: The names of the fields that hold a node, such as ``("candidate",)``.
        text: The sentence, such as "grants its vote in term 3 to node 2".
    """

    step: int
    node: Label | None
    id: str
    fields: dict[str, Any]
    node_fields: tuple[str, ...]
    text: str = dataclasses.field(compare=False)


@explained
class Trace:
    """The event log of a simulated run, from its start to the moment the trace was taken.

    Attributes:
        protocol: The protocol's name.
        nodes: The number of members.
        actors: The number of members plus services.
        seed: The seed of the run.
        recipe: A dictionary with everything that is needed to replay the run.
    """

    def __init__(self, core: _core.Trace, recipe: dict[str, Any], about: dict[str, Any]) -> None:
        self._core = core
        self.recipe = recipe
        self._about = about
        self.protocol: str = recipe["protocol"]["name"]
        self.nodes: int = recipe["protocol"]["nodes"]
        self.actors: int = about["actors"]
        self.seed: int = recipe["config"]["seed"]

    def __len__(self) -> int:
        return len(self._core)

    @property
    def columns(self) -> dict[str, npt.NDArray[Any]]:
        """The trace's columns by name, as read-only NumPy arrays that share the engine's memory.

        The columns are step, time_ns, kind, node, peer, message, message_kind, timer, detail, role,
        leader, epoch, other_ns, body, text, first and second. Kinds and roles are indices into
        ``row_kinds`` and ``roles``.
        """
        return self._core.columns()

    @property
    def row_kinds(self) -> list[str]:
        """The kinds of rows. A number in the column ``kind`` is an index into this list."""
        return list(_ROW_KINDS)

    @property
    def roles(self) -> list[str]:
        """The names of the roles. A number in the column ``role`` is an index into this list."""
        return list(_ROLES)

    @property
    def message_kinds(self) -> list[str]:
        """The kinds of messages. The column ``message_kind`` holds indices into this list."""
        return list(self._about["messages"])

    @property
    def timers(self) -> list[str]:
        """The names of the timers. A number in the column ``timer`` is an index into this list."""
        return list(self._about["timers"])

    @property
    def end_ms(self) -> float:
        """Simulated time at which the trace was taken."""
        return float(self.recipe["end_ns"]) / 1e6

    @property
    def labels(self) -> Sequence[Label]:
        """The labels of the members in sorted order, followed by those of the services.

        In `columns`, the number i stands for ``labels[i - 1]``, and 0 for no node.
        """
        labels: Sequence[Label] = self._about.get("labels") or range(1, self.actors + 1)
        return labels

    @property
    def topology(self) -> Topology:
        """The protocol's links between the members. For real servers they are all to all."""
        protocol = self._about.get("object")
        return Topology(range(1, self.nodes + 1)) if protocol is None else protocol.topology

    def message(self, row: int) -> dict[str, Any] | None:
        """Returns the fields of the message in a trace row, or None if the row has none."""
        fields: dict[str, Any] | None = self._core.message(row)
        return fields

    def action(self, row: int) -> Action | None:
        """Returns the action in a trace row, with labels in place of words like "leader".

        You can repeat the action with ``cluster.act(trace.action(row))``.

        Returns:
            The action, or None if the row holds no action. A random action that was skipped also
            gives None.
        """
        done = self._core.action(row)
        return None if done is None else Action(done)

    def text(self, row: int) -> str:
        """Returns the text of a trace row's note, violation or action. It may be empty."""
        return self._core.text(row)

    def note(self, row: int) -> Note | None:
        """Returns the `Note` in a trace row, or None if the row's kind is not "note".

        Raises:
            IndexError: There is no such row.
        """
        entry = self.row(row)
        if entry["kind"] != "note":
            return None
        return Note(
            step=entry.get("step", 0),
            node=entry.get("node"),
            id=entry.get("note", "free_text"),
            fields=entry.get("fields", {}),
            node_fields=tuple(entry.get("node_fields", ())),
            text=entry.get("text", ""),
        )

    def notes(self, event: _core.Event | int | None = None) -> list[Note]:
        """Returns the notes in which nodes explain their decisions, for one event or for all.

        Args:
            event: An event that ``cluster.step()`` returned, or its number. By default, all events.

        Raises:
            ValueError: ``event`` is not the number of an event in this trace.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.Raft(nodes=3), seed=1)
            >>> _ = cluster.run_until_leader()
            >>> [note.fields for note in cluster.trace.notes() if note.id == "leads_term"]
            [{'term': 1}]
        """
        columns = self.columns
        wanted = columns["kind"] == _ROW_KINDS.index("note")
        if event is not None:
            step = event.step if isinstance(event, _core.Event) else event
            last = int(columns["step"].max(initial=0))
            wanted &= columns["step"] == whole_number("event", step, 0, last)
        return [note for row in wanted.nonzero()[0].tolist() if (note := self.note(row))]

    def line(self, row: int) -> str:
        """Formats one trace row as a readable line of text.

        Raises:
            IndexError: There is no such row.
        """
        return self._core.line(row)

    def lines(self, *, details: bool = True) -> Iterator[str]:
        """Yields each trace row as a readable line of text.

        Args:
            details: Include each event's effects: messages sent, disk writes, changes of a node's
                role, leader or epoch, and the nodes' reasons.
        """
        kinds = self.columns["kind"]
        leading = {
            _ROW_KINDS.index(k)
            for k in ("start", "deliver", "drop", "timer", "action", "wait", "lapse")
        }
        for row in range(len(self)):
            if details or kinds[row] in leading:
                yield self._core.line(row)

    def __str__(self) -> str:
        return "\n".join(self.lines())

    def __repr__(self) -> str:
        steps = int(self.columns["step"][-1]) if len(self) else 0
        return (
            f"Trace({self.protocol}, nodes={self.nodes}, seed={self.seed}, events={steps}, "
            f"rows={len(self)}, end_ms={self.end_ms:.3f})"
        )

    def _repr_html_(self) -> str:
        """Renders the trace for a notebook, as a diagram followed by the first rows.

        The diagram is omitted if the run is too large.
        """
        shown = 40
        lines = [html.escape(self._core.line(row)) for row in range(min(shown, len(self)))]
        more = len(self) - len(lines)
        tail = f"\n… {more:,} more rows" if more > 0 else ""
        from electionlab import plot

        return (
            f"<div><b>{html.escape(repr(self))}</b><br>{plot.trace_html(self)}"
            f"<details><summary>{len(self):,} rows</summary>"
            f"<pre style='line-height:1.25;overflow-x:auto'>{chr(10).join(lines)}{tail}</pre>"
            f"</details></div>"
        )

    @property
    def hash(self) -> str:
        """A hash of all rows as 16 hex digits. Equal runs have equal hashes on any machine.

        The hash includes the id and the fields of each note. It excludes the text, so rewording a
        note does not change the hash.
        """
        return self._core.hash()

    def row(self, index: int) -> dict[str, Any]:
        """Returns one trace row as a dictionary, with names such as "leader" instead of codes.

        If the row has a description in words, the key ``text`` holds that description.

        Raises:
            ValueError: ``index`` is not a whole number.
            IndexError: There is no such row.
        """
        size = len(self)
        if isinstance(index, bool) or not hasattr(type(index), "__index__"):
            raise ValueError(f"index={index!r}: must be a whole number from {-size} to {size - 1}")
        if not -size <= index < size:
            raise IndexError(f"row {index} of a trace with {size} rows")
        entry: dict[str, Any] = self._core.entry(index)
        return entry

    def to_frame(self) -> pd.DataFrame:
        """Returns the trace as a pandas DataFrame.

        Returns:
            A table with the columns step, time_ms, kind, node, peer, message, message_kind, timer,
            reason, action, role, leader, epoch, sent_ms, due_ms, note, text. Times are milliseconds
            since the start. Names (kind, message_kind, timer, reason, action, role) are categories.
            ``note`` is the id of the row's note. Missing values are NaN in names and times, 0 in
            node, peer and leader, -1 in message, and "" in note and text.
        """
        import numpy as np

        require("pandas")
        import pandas as pd

        c = self.columns
        kinds = c["kind"]

        def names(column: npt.NDArray[Any], values: list[str]) -> pd.Categorical[str]:
            codes: list[int] = column.tolist()
            return pd.Categorical.from_codes(codes, categories=pd.Index(values, dtype="str"))

        def detail(kind: str) -> npt.NDArray[Any]:
            return np.where(kinds == _ROW_KINDS.index(kind), c["detail"].astype(np.int64), -1)

        other = np.where(c["other_ns"] >= 0, c["other_ns"] / 1e6, np.nan)
        sends = kinds == _ROW_KINDS.index("send")
        arrives = (c["message"] >= 0) & ~sends
        # Find each row's note id, such as "grants_vote". The id depends only on the code in the
        # column `text`, so decode just one row per code.
        examples = {code: row for row, code in enumerate(c["text"].tolist())}
        ids = {code: self.row(row).get("note", "") for code, row in examples.items()}
        return pd.DataFrame(
            {
                "step": np.array(c["step"]),
                "time_ms": c["time_ns"] / 1e6,
                "kind": names(kinds, _ROW_KINDS),
                "node": np.array(c["node"]),
                "peer": np.array(c["peer"]),
                "message": np.array(c["message"]),
                "message_kind": names(c["message_kind"], self.message_kinds),
                "timer": names(c["timer"], self.timers),
                # Drop reason 0 means "no reason". Subtracting 1 turns it into -1, which pandas
                # treats as a missing value.
                "reason": names(np.maximum(detail("drop") - 1, -1), _DROPS[1:]),
                "action": names(detail("action"), _ACTIONS),
                "role": names(np.where(c["node"] > 0, c["role"].astype(np.int64), -1), _ROLES),
                "leader": np.array(c["leader"]),
                "epoch": np.array(c["epoch"]),
                "sent_ms": np.where(arrives, other, np.nan),
                "due_ms": np.where(sends, other, np.nan),
                "note": pd.Series([ids[code] for code in c["text"].tolist()], dtype="str"),
                "text": pd.Series([self._core.text(i) for i in range(len(self))], dtype="str"),
            }
        )

    def answers(self) -> pd.DataFrame:
        """Returns the clients' requests in a `RaftLog` run, with their outcomes.

        A request is a proposal, a read or a membership change.

        If a node misses a request because it is down or paused, that request is not listed.

        Returns:
            One row per request, in order. ``asked_ms`` is when the ``node`` handled it, and
            ``answered_ms`` is NaN if the node never answered. ``request`` is "value", "change" or
            "read". ``entry`` is the index of the request's entry, or of the last entry that a read
            saw. ``outcome`` is "applied", "not leader", "refused" (the trace says why), "pending",
            or "unknown" if the leader stepped down or crashed, so that the entry may or may not
            commit.

        Raises:
            ValueError: The trace is from another protocol.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.RaftLog(nodes=3), seed=1, initial_leader=1)
            >>> _ = cluster.run(until=10), cluster.command(1, "Propose", value=7)
            >>> _ = cluster.command(2, "Propose", value=8), cluster.run(until=100)
            >>> cluster.trace.answers()[["value", "outcome"]].values.tolist()
            [[7, 'applied'], [8, 'not leader']]
        """
        return client_history.answers(self)

    def acknowledged(self, *, within_ms: float = 300.0) -> pd.DataFrame:
        """Returns the periods in which a quorum was acknowledging a leader's heartbeats.

        A Raft leader counts as acknowledged while a quorum has answered it within the last
        ``within_ms``. Only answers to heartbeats of the leader's current term count, and the leader
        itself is part of the quorum. The option ``quorum`` defines the quorum. By default it is a
        majority of the voting members.

        Args:
            within_ms: The maximum age of an answer. Must be above 0.

        Returns:
            One row per span, sorted by time, with the columns from_ms, to_ms (float64), node and
            epoch (int64; the term). Spans can overlap only if they belong to different nodes.

        Raises:
            ValueError: The trace is not from a Raft run, or ``within_ms`` is not above 0.

        Example:
            >>> import electionlab as el
            >>> cluster = el.Cluster(el.Raft(nodes=3), seed=1, initial_leader=1)
            >>> _ = cluster.run(until=1000), cluster.partition([1], [2, 3]), cluster.run(until=1500)
            >>> cluster.trace.acknowledged()[["node", "epoch"]].values.tolist()
            [[1, 1], [3, 2]]
        """
        return availability.acknowledged(self, within_ms=within_ms)

    def acknowledged_share(self, *, within_ms: float = 300.0) -> float:
        """Returns the fraction of the run in which a quorum was acknowledging some leader.

        Args:
            within_ms: The maximum age of an answer. Must be above 0; see `acknowledged`.

        Returns:
            The time with at least one acknowledged leader, divided by the length of the run. NaN if
            the run has zero length.

        Raises:
            ValueError: As for `acknowledged`.
        """
        return availability.acknowledged_share(self, within_ms=within_ms)

    # --- files ------------------------------------------------------------------------------------

    def _file_lines(self) -> Iterator[str]:
        header = {
            "format": FORMAT,
            "version": VERSION,
            "engine": _core.__version__,
            "rows": len(self),
            "hash": self.hash,
            **self.recipe,
        }
        yield json.dumps(header, ensure_ascii=False, allow_nan=False)
        yield from self.row_lines()

    def row_lines(self, first: int = 0) -> Iterator[str]:
        """Yields the trace rows from index ``first`` onward, each as one line of JSON."""
        return map(self._core.json, range(first, len(self)))

    def file_lines(self) -> Iterator[str]:
        """Yields the lines of the trace file, without newlines. The last one is the checksum."""
        digest = hashlib.sha256()
        for line in self._file_lines():
            digest.update(line.encode() + b"\n")
            yield line
        yield json.dumps({"checksum": "sha256:" + digest.hexdigest()})

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the trace as JSON lines. An existing file is replaced atomically.

        Raises:
            OSError: The file cannot be written.
        """
        target = path_of("path", path)
        with tempfile.TemporaryDirectory(dir=target.parent, prefix=".trace-") as folder:
            part = Path(folder, "part")
            with part.open("w", encoding="utf-8", newline="\n") as out:
                for line in self.file_lines():
                    out.write(line + "\n")
            os.replace(part, target)

    @staticmethod
    def load(path: str | os.PathLike[str], *, protocol: Any = None) -> Trace:
        """Loads a trace file, and verifies it by replaying the run and comparing every row.

        A trace of real servers cannot be replayed, so it is only verified against its checksum.

        Args:
            path: A file that ``save`` wrote.
            protocol: The protocol object, if the run used a protocol written in Python.

        Raises:
            TraceError: The file is truncated, altered, not a trace, or in another format version;
                the message says which.
            OSError: The file cannot be read.
        """
        from electionlab.cluster import replay

        return replay.load_trace(path, protocol=protocol)

    def replay(self) -> Cluster:
        """Replays the run, and returns a new `Cluster` in the final state.

        You can continue from that state or undo events.
        """
        from electionlab.cluster import cluster

        return cluster.Cluster._from_recipe(self.recipe, self._about.get("object"))

    def __reduce__(self) -> tuple[Any, ...]:
        return _replayed, (self.recipe, self._about.get("object"))

    # --- plots ------------------------------------------------------------------------------------

    def to_html(
        self,
        path: str | os.PathLike[str],
        *,
        title: str | None = None,
        positions: Mapping[Any, tuple[float, float]] | None = None,
        bookmarks: Mapping[str, int] | None = None,
        view: Literal["simple", "full"] = "simple",
    ) -> None:
        """Writes a single HTML file that plays the run as an animation.

        The page needs no server, Python or network access. It contains the engine, so the reader
        can crash nodes, cut links, go back and save a trace. If the protocol is written in Python
        or was loaded from a library, the page can only play the recorded run, and it tells the
        reader so.

        Args:
            path: The file to write. An existing file is replaced atomically.
            title: The page title. By default it shows the protocol, node count and seed.
            positions: Where to draw the nodes, as ``{node: (x, y)}`` with x to the right and y up.
                By default they follow the protocol's topology, or else form a ring.
            bookmarks: Captions and their event numbers, such as ``{"Node 5 leads.": 12}``. The
                simple view shows each caption when the run reaches its event. In the full view,
                click one to jump to it.
            view: The view that opens first.

        Raises:
            OSError: The file cannot be written.
            ValueError: A position refers to an unknown node or is not two finite numbers, or a
                bookmark refers to an unknown event.
        """
        from electionlab import debugger

        debugger.write_html(
            self, path, title=title, positions=positions, bookmarks=bookmarks, view=view
        )

    def plot(
        self,
        *,
        ax: Axes | None = None,
        start_ms: float | None = None,
        end_ms: float | None = None,
        nodes: Iterable[Label | NamesNode] | None = None,
        kinds: Iterable[str] | None = None,
        max_messages: int = 2000,
        labels: Literal["auto", "all", "none"] = "auto",
        late_after_ms: float | None = None,
        zoom: bool = False,
        logs: bool = True,
        title: str | None = None,
        legend: bool = True,
        size: Size | None = None,
    ) -> Axes:
        """Draws the space-time diagram; see `electionlab.plot.plot_space_time`."""
        from electionlab import plot

        return plot.plot_space_time(
            self, ax=ax, start_ms=start_ms, end_ms=end_ms, nodes=nodes, kinds=kinds,
            max_messages=max_messages, labels=labels, late_after_ms=late_after_ms, zoom=zoom,
            logs=logs, title=title, legend=legend, size=size,
        )  # fmt: skip

    def animate(
        self,
        path: str | os.PathLike[str] | None = None,
        *,
        seconds: float | None = None,
        start_ms: float | None = None,
        end_ms: float | None = None,
        kinds: Iterable[str] | None = None,
        max_messages: int = 1000,
    ) -> str:
        """Renders the run as an animated SVG or GIF.

        See `electionlab.plot.animation_svg` and `electionlab.plot.save_gif` for what they show.

        Args:
            path: The file to write, ending in .svg or .gif. By default no file is written.
            seconds: The length of the animation. By default 20 for an SVG and 10 for a GIF.
            start_ms: The first time to show. By default, the start of the run.
            end_ms: The last time to show. By default, the end of the run.
            kinds: The kinds of messages to show. By default, all of them.
            max_messages: The maximum number of messages to draw. A note says if there are more.

        Returns:
            The source of the SVG, or the path of the GIF.

        Raises:
            ValueError: An option is out of range, or the path does not end in .svg or .gif.
            OSError: The file cannot be written.
        """
        target = None if path is None else path_of("path", path)
        if target is not None and target.suffix.lower() not in (".svg", ".gif"):
            raise ValueError(f"path={str(target)!r}: must end in .svg or .gif")
        from electionlab import plot

        options: dict[str, Any] = {} if seconds is None else {"seconds": seconds}
        options.update(start_ms=start_ms, end_ms=end_ms, kinds=kinds, max_messages=max_messages)
        if target is not None and target.suffix.lower() == ".gif":
            plot.save_gif(self, target, **options)
            return str(target)
        text = plot.animation_svg(self, **options)
        if target is not None:
            target.write_text(text, encoding="utf-8")
        return text

    def plot_roles(
        self,
        *,
        ax: Axes | None = None,
        start_ms: float | None = None,
        end_ms: float | None = None,
        nodes: Iterable[Label | NamesNode] | None = None,
        title: str | None = None,
        legend: bool = True,
        size: Size | None = None,
    ) -> Axes:
        """Draws each node's role over time; see `electionlab.plot.plot_roles`."""
        from electionlab import plot

        return plot.plot_roles(
            self, ax=ax, start_ms=start_ms, end_ms=end_ms, nodes=nodes, title=title, legend=legend,
            size=size,
        )  # fmt: skip


def _replayed(recipe: dict[str, Any], protocol: Any) -> Trace:
    from electionlab.cluster import cluster

    return cluster.Cluster._from_recipe(recipe, protocol).trace
