#!/usr/bin/env python3
"""Rewrites the tables in the docs that list what the package has, such as a protocol's options.

A page asks for a table with a comment such as ``<!-- table: options raft -->``. The table is stored
in the page, below the comment, so that it can also be read in a checkout.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import electionlab as el
from electionlab.classroom import pages
from electionlab.tools.test_raft.run import SCHEDULES
from electionlab.tools.test_raft.statements import CAUSES, STATEMENTS

DOCS = Path(__file__).resolve().parents[2] / "docs"
MARKER = re.compile(r"^<!-- table: (?P<words>[\w ]+) -->$", re.M)
#: The head of a table, followed by its rows.
Rows = Iterator[tuple[str, ...]]


def escaped(text: str) -> str:
    """Text as Markdown. A command's flag becomes code, or the site would join its two hyphens."""
    return re.sub(r"--[\w=-]+", r"`\g<0>`", re.sub(r"[|*<\\]", r"\\\g<0>", text))


def literal(value: Any) -> str:
    """A value as one writes it in Python."""
    if isinstance(value, list) and value:
        return f"({', '.join(map(literal, value))})"
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return json.dumps(value) if isinstance(value, str) else repr(value)


def options(protocol: str, base: str = "") -> Rows:
    """The options of a protocol, without those that it has in common with the protocol `base`."""
    yield "option", "default", "meaning"
    common = el.protocols.PROTOCOLS[base].about["options"] if base else []
    for option in el.protocols.PROTOCOLS[protocol].about["options"]:
        if option in common:
            continue
        museum = "[the museum](../validation/museum.md)"
        meaning = escaped(option["doc"]).replace("docs/validation/museum.md", museum)
        if option["choices"] and museum not in meaning:
            meaning += f" Choices: {', '.join(f'`{literal(c)}`' for c in option['choices'])}."
        yield f"`{option['name']}`", f"`{literal(option['default'])}`", meaning


def presets() -> Rows:
    yield "preset", "system, and the source of the numbers"
    for name, preset in el.presets.items():
        protocol = f"[`{preset.protocol}`](../protocols/{preset.protocol}.md)"
        yield f"`{name}`", f"**{preset.system}**, modelled by {protocol}. {escaped(preset.source)}."


def differences() -> Rows:
    yield "preset", "how the model differs"
    for name, preset in el.presets.items():
        yield f"`{name}`", escaped(preset.differs)


def tasks() -> Rows:
    yield "task", "what the student must do"
    for task in el.classroom.tasks.values():
        yield f"`{task.name}`", escaped(task.title)


def stories() -> Rows:
    yield "story", "idea", "picture"
    for number, (name, tell) in enumerate(el.classroom.stories.STORIES.items(), 1):
        alt, idea = pages.STORY_CARDS[name]
        picture = f'<img src="../images/thumbnails/{name}.png" width="200" alt="{alt}">'
        yield f"**{number}. {tell().title}**", idea, picture


def exhibits() -> Rows:
    yield "exhibit", "what goes wrong", "source"
    for name, exhibit in el.museum.EXHIBITS.items():
        yield f"`{name}`", escaped(exhibit.title), exhibit.sources[0]


def misconceptions() -> Rows:
    yield "claim", "correction", "source"
    for mistake in el.museum.TEXTBOOK.values():
        yield mistake.claim, mistake.right, mistake.source


def raft_rules() -> Rows:
    yield "rule", "meaning", "usual cause", "paper"
    for name, cause in CAUSES.items():
        yield f"`{name}`", escaped(STATEMENTS[name].sentence), cause, STATEMENTS[name].paper


def raft_schedules() -> Rows:
    yield "schedule", "what happens", "nodes", "runs", "needs"
    for name, each in SCHEDULES.items():
        features = {"a log": each.needs_log, "a restart": each.needs_restart}
        needs = ", ".join(feature for feature, needed in features.items() if needed)
        yield f"`{name}`", escaped(each.description), str(each.nodes), str(each.runs), needs


TABLES: dict[str, Callable[..., Rows]] = {
    table.__name__: table
    for table in (
        options,
        presets,
        differences,
        tasks,
        stories,
        exhibits,
        misconceptions,
        raft_rules,
        raft_schedules,
    )
}


def refreshed(text: str) -> str:
    """Returns the text of a page with a current table below each comment that asks for one."""

    def table(old: re.Match[str]) -> str:
        name, *arguments = old["words"].split()
        head, *rows = TABLES[name](*arguments)
        lines = [f"| {' | '.join(row)} |\n" for row in (head, ("---",) * len(head), *rows)]
        return f"<!-- table: {old['words']} -->\n{''.join(lines)}"

    return re.sub(MARKER.pattern + r"\n(?:\|.*\n)*", table, text, flags=re.M)


if __name__ == "__main__":
    for page in sorted(DOCS.rglob("*.md")):
        before = page.read_text(encoding="utf-8")
        if (after := refreshed(before)) != before:
            page.write_text(after, encoding="utf-8", newline="\n")
            print(page.relative_to(DOCS.parent))
