"""Shows a run in the debugger, as a widget or as a saved page."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from electionlab._util.validation import path_of, whole_number
from electionlab.cluster.cluster import Cluster
from electionlab.debugger.observed import saved_run
from electionlab.debugger.page import View, checked_view, page_of, write_page
from electionlab.debugger.session import Positions, Session
from electionlab.traces.read_only import ReadOnlyTrace
from electionlab.traces.trace import Trace

if TYPE_CHECKING:
    from electionlab.debugger.widget import Debugger


def show(
    cluster: Cluster,
    *,
    positions: Positions | None = None,
    height: int | None = None,
    by_hand: bool = False,
    bookmarks: Mapping[str, int] | None = None,
    view: View = "simple",
) -> Debugger:
    """Returns a debugger widget for a cluster; see `electionlab.Cluster.debug`.

    Args:
        cluster: The cluster to debug.
        positions: Where to draw the nodes, by label. By default they follow the topology.
        height: In pixels, 300 to 4000. By default 500 for the simple view (660 with logs) and 660
            for the full one.
        by_hand: If true, no event happens on its own after the recorded run, so the user chooses
            each message and timer.
        bookmarks: Captions and their event numbers. The simple view shows each caption when the run
            reaches its event.
        view: The view to open, "simple" or "full".

    Raises:
        ValueError: The run is not recorded, or an argument is out of range.
        ModuleNotFoundError: The extra ``notebook`` is not installed.
    """
    session = Session(cluster, positions=positions, by_hand=by_hand, bookmarks=bookmarks)
    checked_view(view)
    heights = {"simple": 500 if cluster.node(cluster.labels[0]).log is None else 660, "full": 660}
    if height is not None:
        heights = dict.fromkeys(heights, whole_number("height", height, 300, 4000))
    from electionlab.debugger.widget import Debugger

    return Debugger(session, view=view, heights=heights)


def html_of(
    trace: Trace,
    *,
    title: str | None = None,
    view: View = "simple",
    opens_at: int | None = None,
    inspected: Mapping[str, Any] | None = None,
    **options: Any,
) -> str:
    """Returns the HTML of a standalone page for a run. The options are those of `Session`.

    With ``opens_at``, ``inspected`` names the "node" on which the page opens. Its "notes" are lists
    of an event and the lines to show above that node's state from then on.
    """
    if isinstance(trace, ReadOnlyTrace):
        run = saved_run(trace, title, **options)
    else:
        run = Session(trace.replay(), **options).saved(title)
    if opens_at is not None:
        run = run.opened_at(opens_at, inspected)
    return page_of(run.title, [run], view)


def write_html(trace: Trace, path: str | os.PathLike[str], **options: Any) -> None:
    """Writes a standalone HTML page that plays a run; see `electionlab.Trace.to_html`."""
    write_page(path_of("path", path), html_of(trace, **options))


def write_stories(
    path: Path, title: str, stories: Mapping[str, tuple[Trace, Mapping[str, int]]]
) -> None:
    """Writes one HTML page that plays several runs as chapters.

    ``stories`` maps each chapter's title to a pair (trace, captions). ``captions`` maps the text of
    each caption to the number of the event at which the caption appears.
    """
    chapters = [
        Session(trace.replay(), bookmarks=sentences).saved(chapter)
        for chapter, (trace, sentences) in stories.items()
    ]
    write_page(path, page_of(title, chapters))


def write_runs(path: Path, title: str, runs: Mapping[str, Trace]) -> None:
    """Writes one HTML page that holds several runs but only one copy of the engine.

    Appending ``#run=NAME`` to the page's URL selects a run.
    """
    saved = [Session(trace.replay()).saved(name=name) for name, trace in runs.items()]
    write_page(path, page_of(title, saved))
