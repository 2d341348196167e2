"""The Python side of the debugger, which answers requests from the debugger's web page.

The logic lives in the engine (cpp/electionlab/debugger), so a notebook and a standalone HTML page
run the same code. This module only validates the arguments and exports files.
"""

from __future__ import annotations

import contextlib
import reprlib
from collections.abc import Mapping
from typing import Any

from electionlab import _core
from electionlab._util.labels import checked_label
from electionlab._util.validation import real_number, whole_number
from electionlab.cluster.cluster import Cluster
from electionlab.debugger.page import SavedRun, name_of, page_of
from electionlab.model import placement
from electionlab.traces.trace import Trace

Positions = Mapping[Any, tuple[float, float]]


class Session:
    """The state behind the debugger's web page. It answers requests and holds the run's branches.

    A branch is one alternative history of the run, with its own `Cluster`.

    Args:
        cluster: The cluster of the first branch. The session changes this object, not a copy.
        positions: Where to draw the nodes, by label. By default they follow the topology.
        by_hand: If true, no event happens on its own after the recorded run, so the user chooses
            each message and timer.
        bookmarks: The initial bookmarks, as event numbers by name.

    Raises:
        ValueError: The run is not recorded, or a position or a bookmark is out of range.
    """

    def __init__(
        self,
        cluster: Cluster,
        *,
        positions: Positions | None = None,
        by_hand: bool = False,
        bookmarks: Mapping[str, int] | None = None,
    ) -> None:
        if not isinstance(cluster, Cluster):
            raise ValueError(f"cluster={cluster!r}: must be an electionlab.Cluster")
        if not cluster._records:
            raise ValueError("cluster: must have record=True; one with record=False cannot go back")
        places = places_of(cluster.trace, positions)
        options = {
            "by_hand": by_hand,
            "bookmarks": checked_bookmarks(bookmarks, cluster._last_event),
            "appearance": {"positions": places},
        }
        self._core = _core.make_session(cluster, options)

    @property
    def branches(self) -> list[Cluster]:
        """One cluster for each branch (alternative history) of the run."""
        return self._core.clusters()

    @property
    def current(self) -> int:
        """The index in `branches` of the branch that the debugger shows."""
        return self._core.current

    @property
    def cluster(self) -> Cluster:
        """The cluster of the branch (alternative history) that the debugger currently shows."""
        return self.branches[self.current]

    @property
    def bookmarks(self) -> list[dict[str, Any]]:
        """All bookmarks, each with its branch, event and label."""
        return list(self._core.answer({"do": "state"})["bookmarks"])

    def answer(self, request: Any) -> dict[str, Any]:
        """Carries out a request from the debugger's web page, and returns the reply.

        Args:
            request: A dictionary. Its entry ``do`` names the request.

        Returns:
            The reply, with the request's ``id``. If the request was refused, ``error`` says why.
        """
        if not isinstance(request, Mapping):
            return {"id": None, "error": "request: must be a dictionary"}
        do = request.get("do")
        try:
            reply = (
                self._export_file(request) if do == "export" else self._core.answer(dict(request))
            )
        # Catch everything, because a user's protocol may raise any exception and the web page must
        # still get a reply.
        except Exception as error:
            reply = {"error": str(error) or repr(error)}
            with contextlib.suppress(Exception):
                reply |= self._core.answer({"do": "state"})
        return {"id": request.get("id"), "do": do} | reply

    def saved(self, title: str | None = None, name: str = "") -> SavedRun:
        """Packs the run that the debugger shows into a `SavedRun`, for a standalone HTML page."""
        trace, recording = self._whole_trace(), self._core.answer({"do": "record"})
        if "error" in recording:
            raise ValueError(recording["error"])
        title = name_of(trace) if title is None else str(title)
        return SavedRun(title, trace, recording["text"], name)

    def _whole_trace(self) -> Trace:
        """Returns the whole trace of the run that the debugger shows, including undone events."""
        copy = self.cluster.fork()
        copy.seek(self._core.answer({"do": "state"})["last"])
        return copy.trace

    def _export_file(self, request: Mapping[str, Any]) -> dict[str, Any]:
        what = request.get("what")
        if what == "trace":
            return {"text": self._whole_trace()._file_text()}
        if what == "html":
            run = self.saved()
            return {"text": page_of(run.title, [run])}
        raise ValueError(f"what={what!r}: must be 'trace' or 'html'")


def places_of(trace: Trace, positions: Positions | None) -> dict[str, list[float]] | None:
    """Returns the nodes' positions by id for the web page, or None for the page's own circle.

    Raises:
        ValueError: A key of ``positions`` is not a node, or a value is not a position.
    """
    if positions is None:
        if trace.topology.edges is None:
            return None
        positions = placement.positions(trace.topology, trace.labels[trace.nodes :])
    if not isinstance(positions, Mapping):
        raise ValueError(f"positions={positions!r}: must be a dict {{node: (x, y)}}")
    ids = {label: number for number, label in enumerate(trace.labels, start=1)}
    found = {}
    for node, place in positions.items():
        number = ids.get(checked_label("positions", node))
        if number is None:
            raise ValueError(f"positions={node!r}: must be one of the nodes {reprlib.repr([*ids])}")
        try:
            x, y = (real_number("positions", value) for value in place)
        except (TypeError, ValueError):
            raise ValueError(f"positions[{node!r}]={place!r}: must be two finite numbers") from None
        found[str(number)] = [x, y]
    return found


def checked_bookmarks(bookmarks: Mapping[str, int] | None, events: int) -> list[dict[str, Any]]:
    """Converts bookmarks to the web page's format. Raises ValueError if they are invalid."""
    if bookmarks is None:
        return []
    if not isinstance(bookmarks, Mapping):
        raise ValueError(f"bookmarks={bookmarks!r}: must be a dict {{name: event}}")
    return [
        {
            "event": whole_number(f"bookmarks[{name!r}]", event, 0, events),
            "label": str(name),
        }
        for name, event in bookmarks.items()
    ]
