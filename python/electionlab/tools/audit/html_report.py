"""Renders an audit as one self-contained HTML page, without scripts and with all text escaped."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping, Sequence
from html import escape

from electionlab.tools.audit.changes import Change, Evidence
from electionlab.tools.audit.lease_losses import LeaseLoss

_STYLE = """
body { font: 15px/1.45 system-ui, sans-serif; color: #1b1b1b; background: #fff;
       max-width: 62em; margin: 2em auto; padding: 0 1em; overflow-wrap: break-word }
h1 { font-size: 1.45em } h2 { font-size: 1.15em; margin: 1.2em 0 .4em }
h3 { font-size: 1em; margin: 0 } p, ul { margin: .4em 0 }
img { max-width: 100% } section { border-top: 1px solid #ccc; padding: .8em 0; break-inside: avoid }
.cause { background: #b3261e; color: #fff; border-radius: 3px; padding: .1em .5em; margin: 0 .5em }
.unknown { background: #595959 } .transferred, .stopped { background: #0072b2 }
.note { background: #fff4d6; padding: .3em .6em } summary, footer { color: #595959 }
summary { font-size: 13px; cursor: pointer } pre { white-space: pre-wrap }
section { overflow-x: auto }
td, pre { font: 12px/1.4 ui-monospace, monospace } td { vertical-align: top; padding-right: 1em }
td:nth-child(-n+2) { white-space: nowrap }
"""
#: The page opens with one sentence for each of so many changes, so that the advice stays in view.
_MAX_IN_SUMMARY = 5
_CONTENT_SECURITY_POLICY = "default-src 'none'; style-src 'unsafe-inline'; img-src data:"


def report_of(
    headline: str,
    remarks: Sequence[str],
    notes: Sequence[str],
    png: bytes,
    changes: Sequence[Change],
    signs: Mapping[str, Sequence[str]],
    steps: Sequence[str],
    leases: Sequence[LeaseLoss],
    last_lines: Sequence[Evidence],
) -> str:
    """Returns the HTML of the report. The plot is left out if ``png`` is empty."""
    title, data = escape(headline), base64.b64encode(png).decode()
    return "\n".join(
        [
            '<!doctype html>\n<html lang="en">\n<head>\n<meta charset="utf-8">',
            f'<meta http-equiv="Content-Security-Policy" content="{_CONTENT_SECURITY_POLICY}">',
            '<meta name="viewport" content="width=device-width, initial-scale=1">',
            f"<title>{title}</title>\n<style>{_STYLE}</style>\n</head>\n<body>\n<h1>{title}</h1>",
            _bullet_list(
                f"{x.when} {x.cause}: {x.title}. {x.etcd_sentence}"
                for x in leases[:_MAX_IN_SUMMARY]
            ),
            _bullet_list(f"{c.time} {c.cause}: {c.sentence}" for c in changes[:_MAX_IN_SUMMARY]),
            "<p>The other changes follow below.</p>" if len(changes) > _MAX_IN_SUMMARY else "",
            *(f'<p class="note">{escape(note)}</p>' for note in notes),
            _evidence_table(last_lines) if last_lines else "",
            f"<h2>What to do next</h2>\n{_bullet_list(steps)}" if steps else "",
            "<h2>Lost leases</h2>" if leases else "",
            *map(_lease_section, leases),
            "<h2>Timeline and evidence</h2>" if changes else "",
            data and f'<img alt="Roles over time" src="data:image/png;base64,{data}">',
            *map(_change_section, changes),
            "<h2>Warning signs</h2>" if signs else "",
            *(f"<h3>{escape(name)}</h3>{_bullet_list(texts)}" for name, texts in signs.items()),
            "<h2>Input, settings and clocks</h2>",
            *(f"<p>{escape(remark)}</p>" for remark in remarks),
            "<footer>Written by electionlab audit. Times are in UTC, corrected for the clock "
            "offsets.",
            "</footer>\n</body>\n</html>\n",
        ]
    )


def _bullet_list(texts: Iterable[str]) -> str:
    items = "".join(f"<li>{escape(text)}" for text in texts)
    return items and f"<ul>{items}</ul>"


def _change_section(change: Change) -> str:
    return (
        f'<section><h3>{change.time} <span class="cause {change.cause}">{change.cause}</span> '
        f"{escape(change.title.replace(' -> ', ' → '))}</h3>\n"
        f"<p>{escape(change.sentence)}</p>\n{_evidence_table(change.evidence)}</section>"
    )


def _lease_section(loss: LeaseLoss) -> str:
    return (
        f'<section><h3>{loss.when} <span class="cause {loss.cause}">{loss.cause}</span> '
        f"{escape(loss.title)}</h3>\n<p>{escape(loss.sentence)} {escape(loss.etcd_sentence)}</p>\n"
        f"{_evidence_table(loss.evidence, timed=bool(loss.at))}</section>"
    )


def _evidence_table(evidence: Sequence[Evidence], timed: bool = True) -> str:
    rows = "".join(
        f"<tr><td>{line.time if timed else ''}<td>{escape(line.member)}<td>{escape(line.message)}"
        for line in evidence
    )
    lines = "\n".join(f"{line.file}:{line.line}: {line.text}" for line in evidence)
    return (
        f"<table>{rows}</table>\n"
        f"<details><summary>Original lines</summary><pre>{escape(lines)}</pre></details>"
    )
