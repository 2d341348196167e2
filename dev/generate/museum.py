#!/usr/bin/env python3
"""Writes docs/teaching/museum.md, and with --pictures the pictures in it; names after it: only of these."""

from __future__ import annotations

import sys
from pathlib import Path

from electionlab import museum
from electionlab.museum import Exhibit

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/teaching/museum.md"
PICTURES = ROOT / "docs/images/museum"
MAX_BYTES = 60_000

INTRODUCTION = """\
# The museum of election bugs

This page collects bugs from real systems and mistakes from lecture notes. Each one is a flag that
you can turn on in a protocol: `el.Raft(3, mutations={"double_vote"})`. [The checker](checker.md)
finds the shortest run in which the bug does harm. It also shows that the repaired protocol passes
within the same bounds. You can inspect, draw and replay every step of the run.

```sh
electionlab show museum                            # lists them
electionlab show double-vote --plot double_vote.png --save double_vote.jsonl
```

```python
import electionlab as el

shown = el.museum.run("double-vote")
print(len(shown.run), shown.broken.violated, shown.repaired.violated)
print(shown.beside())
```

```text
6 True False
The repaired protocol behaves differently at step 3:
  broken: grants its vote in term 1 to node 2
  repaired: refuses because its vote in term 1 went to node 1
```

`shown.run` is the failing run. `shown.run.cluster(step=3)` returns a cluster at that step, which
you can continue by hand. `shown.beside().cluster()` returns the repaired cluster after the same
steps. Each picture shows the failing run above the repaired one, and a yellow band marks the step
at which they diverge.

The exhibits about logs and membership use `el.RaftLog`, and most of them violate
[a promise of the log](protocols/logs.md). Their pictures show each log as a row of cells, in which
the number is the entry's term and a solid cell is committed. To keep the searches small, many of
them cut some links or let only some nodes run for election. Each run is the shortest one under its
search settings, and the repaired protocol is checked only under those settings.
`python bench/membership_bug.py` searches for [the membership bug of 2015](#change-before-noop)
without these restrictions. It finds the bug in about 10 CPU seconds.
"""

GROUPS = {
    "A": "Failures of real systems",
    "B": "More failures of real systems",
    "log": "Failures of the replicated log",
    "membership": "Failures of membership changes and snapshots",
    "textbook": "Textbook mistakes",
}


def page() -> str:
    """The text of the page; it is made of the exhibits alone."""
    parts = [INTRODUCTION]
    every = list(museum.EXHIBITS.values())
    rows = ["| exhibit | violates | steps | source |", "|---|---|---|---|"]
    rows += [
        f"| [{e.name}](#{e.name}) | `{e.invariant}` | {_length(e)} | {_link(e.sources[0])} |"
        for e in every
    ]
    parts.append("\n".join(rows) + "\n")
    for group, title in GROUPS.items():
        parts += [f"## {title}\n"] if any(e.group == group for e in every) else []
        parts += [_section(e) for e in every if e.group == group]
    return "\n".join([*parts, _textbook()])


def _textbook() -> str:
    lines = [
        "## What is taught, and what is right",
        "",
        "These claims appear in many notes on leader election. `el.museum.TEXTBOOK` lists them.",
        "",
        "| | claim | correction | source | see |",
        "|---|---|---|---|---|",
    ]
    for number, mistake in museum.TEXTBOOK.items():
        see = [f"[{name}](#{name})" for name in mistake.exhibits]
        see += [f"[{page.removesuffix('.md').split('/')[-1]}]({page})" for page in mistake.pages]
        lines.append(
            f"| {number} | {mistake.claim} | {mistake.right} | {mistake.source} | "
            f"{', '.join(see) or 'nothing to run'} |"
        )
    return "\n".join(lines) + "\n"


def _length(exhibit: Exhibit) -> str:
    if isinstance(exhibit.length, int):
        return str(exhibit.length)
    prefix, cycle = exhibit.length
    return f"{prefix} + {cycle} forever" if cycle else f"{prefix}, then stuck"


def _link(source: str) -> str:
    """An address as a link of a few characters; anything else as it is."""
    if not source.startswith("https://"):
        return source
    short = source.removeprefix("https://").rstrip("/")
    for host in ("github.com/", "www.", "issues.apache.org/jira/browse/"):
        short = short.removeprefix(host)
    short = short.replace("/issues/", "#").replace("/pull/", "#")
    return f"[{short}]({source})"


def _section(exhibit: Exhibit) -> str:
    kind = "goal" if exhibit.eventually else "invariant"
    facts = [
        ("flag", f"`{exhibit.flag}` in `{exhibit.broken!r}`"),
        ("repaired", f"`{exhibit.repaired!r}`"),
        (kind, f"`{exhibit.invariant}`"),
        ("shortest run", exhibit.steps),
        ("search settings", ", ".join(_asked(exhibit)) or "any order of events, no faults"),
        ("where it is harmless", exhibit.hides),
        ("sources", "; ".join(_link(source) for source in exhibit.sources)),
        ("command", f"`electionlab show {exhibit.name}`"),
    ]
    lines = [
        f'<a id="{exhibit.name}"></a>',
        "",
        f"### {exhibit.title}",
        "",
        exhibit.story,
        "",
        f"![{exhibit.title}: the run, and below it the same steps of the repaired protocol]"
        f"(../images/museum/{exhibit.name}.png)",
        "",
        "| | |",
        "|---|---|",
        *(f"| {name} | {text} |" for name, text in facts if text),
    ]
    return "\n".join(lines) + "\n"


def _asked(exhibit: Exhibit) -> list[str]:
    """What may happen in the runs, without what is as always."""
    said = []
    for value in (exhibit.faults, exhibit.bounds, exhibit.timing):
        if value is not None:
            fresh = type(value)()
            given = {
                name: getattr(value, name)
                for name in value.__dataclass_fields__
                if getattr(value, name) != getattr(fresh, name)
            }
            said.append(
                f"`{type(value).__name__}({', '.join(f'{n}={v!r}' for n, v in given.items())})`"
            )
    if exhibit.network != "multiset":
        said.append(f"`network={exhibit.network!r}`")
    for command in exhibit.commands:
        fields = ", ".join(f"{name}={value}" for name, value in command["fields"].items())
        said.append(f"`{command['command']}({fields})` at node {command['node']}")
    if exhibit.initial_leader is not None:
        said.append(f"node {exhibit.initial_leader} leads at the start")
    return said


def draw(name: str) -> None:
    """Draws the picture of an exhibit, small enough for a page."""
    import matplotlib
    from PIL import Image

    matplotlib.use("Agg")
    from electionlab.plot.saving import save

    PICTURES.mkdir(parents=True, exist_ok=True)
    path = PICTURES / f"{name}.png"
    save(museum.run(name).plot()[0], path, dpi=100.0)
    with Image.open(path) as picture:
        full = picture.convert("RGB")
    for colours, method in ((240, Image.Quantize.MEDIANCUT), (64, Image.Quantize.FASTOCTREE)):
        full.quantize(colours, method, dither=Image.Dither.NONE).save(path, optimize=True)
        if path.stat().st_size < MAX_BYTES:
            break
    print(f"{path.relative_to(ROOT)}: {path.stat().st_size:,} bytes")


def main() -> int:
    arguments = sys.argv[1:]
    if arguments[:1] == ["--pictures"]:
        for name in arguments[1:] or museum.names():
            draw(name)
    elif arguments:
        print(f"unknown: {arguments[0]}; there is --pictures [NAME...]", file=sys.stderr)
        return 2
    PAGE.write_text(page(), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
