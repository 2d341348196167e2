"""The exhibits on the museum's page, and their figures. The site's build calls this module."""

from __future__ import annotations

import html
from collections.abc import Mapping
from pathlib import Path

from electionlab import museum
from electionlab.museum import Exhibit

#: The line in docs/validation/museum.md after which the site shows each exhibit in full.
MARKER = "<!-- The site's build replaces the rest of this page with the exhibits. -->"
#: The size limit of a figure, because the page shows about seventy of them.
MAX_BYTES = 60_000

GROUPS = {
    "A": "Failures of real systems",
    "B": "More failures of real systems",
    "log": "Failures of the replicated log",
    "membership": "Failures of membership changes and snapshots",
    "textbook": "Textbook mistakes",
}


def catalogue(images: Mapping[str, str]) -> str:
    """The Markdown that the site shows after `MARKER`.

    Args:
        images: The address of each exhibit's figure. An exhibit without an entry gets no figure.
    """
    every = list(museum.EXHIBITS.values())
    rows = ["| exhibit | violates | steps | source |", "|---|---|---|---|"]
    rows += [
        f"| [{e.name}](#{e.name}) | `{e.invariant}` | {_length(e)} | {_link(e.sources[0])} |"
        for e in every
    ]
    parts = ["\n".join(rows) + "\n"]
    for group, title in GROUPS.items():
        parts += [f"## {title}\n"] if any(e.group == group for e in every) else []
        parts += [_section(e, images.get(e.name)) for e in every if e.group == group]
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
        see += [f"[{Path(page).stem}](../{page})" for page in mistake.pages]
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
    """Turns a URL into a link with a short text, and leaves any other source unchanged."""
    if not source.startswith("https://"):
        return source
    short = source.removeprefix("https://").rstrip("/")
    for host in ("github.com/", "www.", "issues.apache.org/jira/browse/"):
        short = short.removeprefix(host)
    short = short.replace("/issues/", "#").replace("/pull/", "#")
    return f"[{short}]({source})"


def _section(exhibit: Exhibit, image: str | None) -> str:
    alt = f"{exhibit.title}: the run, and below it the same steps of the repaired protocol"
    kind = "goal" if exhibit.eventually else "invariant"
    facts = [
        ("flag", f"`{exhibit.flag}` in `{exhibit.broken!r}`"),
        ("repaired", f"`{exhibit.repaired!r}`"),
        (kind, f"`{exhibit.invariant}`"),
        ("shortest run", exhibit.steps),
        (
            "search settings",
            ", ".join(_search_settings(exhibit)) or "any order of events, no faults",
        ),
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
        f'<img src="{image}" alt="{html.escape(alt)}">' if image else "",
        "",
        "| | |",
        "|---|---|",
        *(f"| {name} | {text} |" for name, text in facts if text),
    ]
    return "\n".join(lines) + "\n"


def _search_settings(exhibit: Exhibit) -> list[str]:
    """The search settings that differ from the defaults."""
    settings = []
    for value in (exhibit.faults, exhibit.bounds, exhibit.timing):
        if value is not None:
            fresh = type(value)()
            given = {
                name: getattr(value, name)
                for name in value.__dataclass_fields__
                if getattr(value, name) != getattr(fresh, name)
            }
            settings.append(
                f"`{type(value).__name__}({', '.join(f'{n}={v!r}' for n, v in given.items())})`"
            )
    if exhibit.network != "multiset":
        settings.append(f"`network={exhibit.network!r}`")
    for command in exhibit.commands:
        fields = ", ".join(f"{name}={value}" for name, value in command["fields"].items())
        settings.append(f"`{command['command']}({fields})` at node {command['node']}")
    if exhibit.initial_leader is not None:
        settings.append(f"node {exhibit.initial_leader} leads at the start")
    return settings


def draw(name: str, path: Path) -> None:
    """Writes an exhibit's figure as a PNG file, with fewer colours if it would be too large."""
    import matplotlib
    from PIL import Image

    matplotlib.use("Agg")
    from electionlab.plot.saving import save

    path.parent.mkdir(parents=True, exist_ok=True)
    save(museum.run(name).plot(), path, dpi=100.0)
    with Image.open(path) as image:
        full = image.convert("RGB")
    octree = Image.Quantize.FASTOCTREE
    for colours, method in ((240, Image.Quantize.MEDIANCUT), (64, octree), (40, octree)):
        full.quantize(colours, method, dither=Image.Dither.NONE).save(path, optimize=True)
        if path.stat().st_size < MAX_BYTES:
            break
