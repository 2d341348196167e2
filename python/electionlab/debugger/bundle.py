"""Joins scripts, styles, runs and the WebAssembly engine into one HTML page.

``dev/demo.sh`` uses this module before anything is compiled or installed. So it needs only the
standard library, as do the tables that it imports.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import html
import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, NamedTuple, cast, get_args

from electionlab._util.palette import TERMS
from electionlab._util.timeouts import SKIPS_TIME, TIMEOUTS

FOLDER = Path(__file__).parent / "web"
#: The simulation engine, compiled to WebAssembly by ``dev/generate.sh wasm``.
ENGINE = FOLDER / "engine.wasm.gz"
#: The JavaScript modules, in the order in which the page's script joins them. A module must come
#: after those that it needs while it loads, such as the module of a base class.
SCRIPTS = (
    "elements", "about", "sources", "cells", "marks", "lanes", "steps", "layout", "animation",
    "sentences", "standing", "simple_ring", "key", "simple", "ring", "space_time", "log",
    "inspector", "beside", "menus", "page", "frame", "engine", "address", "saved",
)  # fmt: skip
#: The files that only the widget and pages with their own data need, such as the playground.
DATA_SCRIPTS = ("histogram", "controls", "playground", "homework", "article", "widget")
STYLES = ("simple", "full", "cells", "playground", "article")
View = Literal["simple", "full"]
#: What a page says until its engine has started.
LOADING = "electionlab is loading the simulation…"


class EmbeddedRun(NamedTuple):
    """A `page.SavedRun` whose recording and trace have been joined into one ``text``."""

    title: str
    text: str
    name: str = ""
    why_replay: str = ""


def module_body(name: str, joined: Sequence[str] = ()) -> str:
    """Returns a JavaScript module without its imports and named exports.

    The result shares one scope with the modules in ``joined``, so it can import only from them, and
    it cannot rename anything. A default export stays, because the notebook's widget needs it.
    """
    text = (FOLDER / f"{name}.js").read_text(encoding="utf-8")
    names, files = r"\s*\w+(,\s*\w+)*,?\s*", "|".join(joined)
    text = re.sub(rf'^import \{{{names}\}} from "\./({files})\.js";', "", text, flags=re.M)
    text = re.sub(r"^export (?=(async|class|const|function|let)\b)", "", text, flags=re.M)
    left = re.search(r"^ *(import|export(?! default ))[ {*][^;]*", text, re.M)
    assert not left, (
        f'{name}.js: cannot join `{left[0]}`. Write `import {{ a, b }} from "./file.js";` with a '
        "file of the same page (see SCRIPTS), and write `export` in front of a declaration."
    )
    return text


def script(*, with_data: bool = True) -> str:
    """Returns the page's JavaScript module, joined from its source files.

    It leaves out indentation and lines of comments, which are a quarter of the text.
    """
    names = (*SCRIPTS, *DATA_SCRIPTS) if with_data else SCRIPTS
    texts = [module_body(name, names) for name in names]
    if with_data:
        texts.insert(len(SCRIPTS), "/* data */")  # "save as HTML" drops the files after this mark
    text = "\n".join(texts)
    lines = (line.lstrip() for line in text.split("\n"))
    code = "\n".join(line for line in lines if line and not line.startswith("//"))
    shared = {
        "TERM_COLOURS": TERMS,
        "TIMEOUTS": TIMEOUTS,
        "SKIPS_TIME": SKIPS_TIME,
        "LOADING": LOADING,
    }
    return "".join(f"const {name} = {json.dumps(it)};\n" for name, it in shared.items()) + code


def style() -> str:
    """Returns the page's style sheet, joined from its source files."""
    return "\n".join((FOLDER / f"{name}.css").read_text(encoding="utf-8") for name in STYLES)


def checked_view(view: Any) -> View:
    """Validates the name of a debugger view ("simple" or "full"), and returns it."""
    if view not in get_args(View):
        raise ValueError(f"view={view!r}: must be 'simple' or 'full'")
    return cast(View, view)


def join_page(
    title: str,
    runs: Sequence[EmbeddedRun],
    view: View = "simple",
    data: Mapping[str, Any] | None = None,
    body: str = "",
) -> str:
    """Returns the HTML of a standalone page. `page.page_of` explains the arguments."""
    body = body or f'<p class="el-loading">{LOADING}</p>'
    live = bool(data) or not all(run.why_replay for run in runs)
    engine = _data_block({"id": "engine"}, ENGINE.read_bytes()) if live else ""
    blocks = "".join(map(_run_block, runs)) + engine
    for name, value in (data or {}).items():
        blocks += _data_block({"data-block": name}, _gzip_text(json.dumps(value)))
    # The Content Security Policy allows only this script and this style sheet, so a malicious trace
    # cannot inject code. 'wasm-unsafe-eval' lets the script compile WebAssembly, but it does not
    # allow eval().
    start, css = "\nstartPage(document);\n", style()
    code, saved = script(with_data=bool(data)) + start, script(with_data=False) + start
    scripts = " ".join(f"'{_csp_digest(text)}'" for text in dict.fromkeys((code, saved)))
    scripts += " 'wasm-unsafe-eval'" if live else ""
    policy = (
        f"default-src 'none'; script-src {scripts}; style-src '{_csp_digest(css)}'; "
        "img-src data:; worker-src blob:; base-uri 'none'; form-action 'none'"
    )
    return (
        '<!doctype html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n'
        f'<meta http-equiv="Content-Security-Policy" content="{policy}">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{html.escape(title)}</title>\n<style>{css}</style>\n</head>\n"
        '<body class="el-page">\n'
        '<noscript>This page needs JavaScript. In Jupyter, click "Trust HTML" above. '
        "To save your work from this page, open it outside Jupyter.</noscript>\n"
        f'<div id="debugger" data-view="{checked_view(view)}">{body}</div>\n'
        f'{blocks}<script type="module">{code}</script>\n</body>\n</html>\n'
    )


def _run_block(run: EmbeddedRun) -> str:
    labels = {"data-name": run.name, "data-replay": run.why_replay, "data-title": run.title}
    return _data_block(labels, _gzip_text(run.text))


def _gzip_text(text: str) -> bytes:
    return gzip.compress(text.encode(), mtime=0)


def _data_block(attributes: dict[str, str], data: bytes) -> str:
    named = "".join(f' {name}="{html.escape(value)}"' for name, value in attributes.items())
    text = base64.b64encode(data).decode()
    return f'<script type="application/octet-stream"{named}>{text}</script>\n'


def _csp_digest(text: str) -> str:
    return "sha256-" + base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
