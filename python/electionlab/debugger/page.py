"""Builds a standalone HTML page that holds the debugger, some runs and the WebAssembly engine."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from electionlab._util.files import write_atomically
from electionlab._util.validation import whole_number
from electionlab.debugger.bundle import (
    ENGINE,
    EmbeddedRun,
    View,
    checked_view,
    join_page,
    script,
    style,
)
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.traces.trace import Trace


@dataclasses.dataclass(frozen=True)
class SavedRun:
    """The data that a standalone HTML page stores for one run.

    Attributes:
        title: Shown above the caption.
        trace: The trace that the page's engine replays.
        recording: Every row and state, for playing the run without the engine.
        name: The name that selects this run in the page's URL, as in ``#run=raft``. Runs without
            names are shown as chapters.
    """

    title: str
    trace: Trace
    recording: str
    name: str = ""

    @property
    def why_replay(self) -> str:
        """The reason why the HTML page cannot continue this run beyond its recording.

        It is "" if the page can continue the run.
        """
        protocol = self.trace.recipe["protocol"]
        if "observed" in self.trace.recipe:
            return "it shows a real system"
        if self.trace.why_read_only:
            return "the engine could not reproduce or verify its trace"
        if getattr(self.trace._about.get("object"), "_is_program", False):
            return "a page cannot run your program"
        if protocol["in_python"]:
            return "its protocol is written in Python"
        if protocol.get("timeout_policy"):
            return "its timeout policy is not built in"
        return "its protocol was loaded from a library" if protocol.get("library") else ""

    def opened_at(self, event: int, inspected: Mapping[str, Any] | None = None) -> SavedRun:
        """Returns a copy that the page opens at an event; `display.html_of` has the details."""
        line, _, rest = self.recording.partition("\n")
        head = json.loads(line)
        head["opens_at"] = whole_number("opens_at", event, 0, head["events"])
        head["inspected"] = inspected
        return dataclasses.replace(self, recording=f"{json.dumps(head)}\n{rest}")

    def embedded(self) -> EmbeddedRun:
        """Returns the run as the plain text that a page holds."""
        # The trace's last line is its checksum, which the page computes when the reader saves it.
        *lines, _checksum = self.trace._file_lines()
        text = self.recording + "\n".join([*lines, ""])
        return EmbeddedRun(self.title, text, self.name, self.why_replay)


def name_of(trace: Trace) -> str:
    """The default title of a run, such as "ZooKeeper's election recipe"."""
    known = PROTOCOLS.get(trace._declared("base_name"))
    # A title in the catalog may go on with an explanation after a colon.
    name = known.about["title"].partition(":")[0] if known else trace.protocol.replace("_", " ")
    return f"{name[:1].upper()}{name[1:]}"


def page_of(
    title: str,
    runs: Sequence[SavedRun],
    view: View = "simple",
    data: Mapping[str, Any] | None = None,
    body: str = "",
) -> str:
    """Returns the HTML of a standalone page that shows the given runs.

    A page that makes its own runs, such as the playground, gets JSON ``data`` under the name of its
    kind instead (``PAGE_KINDS`` in web/saved.js). The page includes the WebAssembly engine only if
    it has such data, or if the engine can continue one of the runs. ``body`` is trusted HTML that
    the page shows before its script runs, such as the text of an article.
    """
    return join_page(title, [run.embedded() for run in runs], view, data, body)


def write_page(target: Path, text: str) -> None:
    """Writes an HTML page to ``target``. An existing file is replaced atomically."""
    write_atomically(target, [text])


__all__ = [
    "ENGINE",
    "SavedRun",
    "View",
    "checked_view",
    "name_of",
    "page_of",
    "script",
    "style",
    "write_page",
]
