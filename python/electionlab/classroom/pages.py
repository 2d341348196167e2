"""Builds the pages of the course kit, for ``electionlab course`` and for docs/site/conf.py.

The texts are Markdown files of docs/, and the markup of the first pages is in web/. A *source* is
a path below docs/, and an *address* is a path below the kit's top folder.

A clone has no live pages, so a link in the Markdown leads to a text, and its title may give the
address of a live page: ``[try it](playground.md "students/playground.html#nodes=4")``.
"""

from __future__ import annotations

import base64
import html
import json
import posixpath
import re
import shutil
from pathlib import Path
from string import Template
from typing import Any

import pygments
from markdown_it import MarkdownIt
from markdown_it.token import Token
from pygments.formatters.html import HtmlFormatter
from pygments.lexers.python import PythonLexer

from electionlab import _core
from electionlab.classroom import articles
from electionlab.classroom.homework import write_homework
from electionlab.classroom.playgrounds import write_playground
from electionlab.classroom.stories import STORIES, write_stories
from electionlab.cluster.cluster import Cluster
from electionlab.debugger import write_runs
from electionlab.debugger.bundle import style
from electionlab.debugger.page import write_page
from electionlab.protocols.catalog import Raft

_CLONE = Path(__file__).resolve().parent.parent.parent.parent
#: The folder that holds docs/ and notebooks/. The build installs what the kit needs of them beside
#: the engine. An editable installation has both copies, and only the clone's follows the edits.
ROOT = _CLONE if (_CLONE / "cpp/electionlab").is_dir() else Path(_core.__file__).parent / "lib"
DOCS = ROOT / "docs"
_WEB = Path(__file__).parent / "web"

#: For each story, what its thumbnail shows, and its idea.
STORY_CARDS = {
    "bully": ("Node 2 challenges the higher nodes", "The live node with the highest number leads."),
    "ring": (
        "A list skips the crashed node",
        "A list collects the live nodes, and the highest leads.",
    ),
    "raft": (
        "A candidate collects votes",
        "A majority elects a leader, and replaces it after a crash.",
    ),
    "split_vote": (
        "Two candidates have 2 of 4 votes each",
        "Two candidates tie, so nobody wins the term.",
    ),
    "partition": (
        "A client asks both sides of a partition",
        "Only the leader with a majority may answer.",
    ),
    "paxos": ("A proposer has 2 of 3 promises", "Two proposers outbid each other until one wins."),
    "zookeeper": (
        "Each node watches the znode before its own",
        "The znode with the smallest number leads.",
    ),
    "lease": (
        "A write with an old token is in flight",
        "A paused leader writes too late, and is refused.",
    ),
}
#: For each article, what its thumbnail shows.
ARTICLES = {
    "why_random_timeouts": "Four candidates split the vote in every term",
    "why_a_majority": "Each side of a partition has a leader",
    "why_fencing_tokens": "The resource refuses a stale write",
}
#: The address of each source that becomes a page without a script.
TEXTS = {
    "teaching/lesson.md": "lesson.html",
    "teaching/handout.md": "students/handout.html",
    "guides/installation.md": "students/installation.html",
    **{
        f"teaching/solutions/{path.name}": f"solutions/{path.stem}.html"
        for path in sorted(DOCS.glob("teaching/solutions/*.md"))
    },
}
#: The address that takes the place of a source in a link.
ADDRESSES = {
    **TEXTS,
    **{f"teaching/articles/{name}.md": f"students/{name}.html" for name in ARTICLES},
    "teaching/stories.md": "students/index.html#stories",
    **{
        f"../notebooks/{path.name}": f"students/{path.stem}.html"
        for path in ROOT.glob("notebooks/*.ipynb")
    },
}


def notebooks() -> list[Path]:
    """Returns the course's notebooks, in the order of their numbers.

    Raises:
        FileNotFoundError: This installation has no notebooks.
    """
    found = sorted(ROOT.glob("notebooks/*.ipynb"))
    if not found:
        raise FileNotFoundError(f"the notebooks are missing from {ROOT}; reinstall electionlab")
    return found


# --- Markdown -------------------------------------------------------------------------------------


def title_of(source: str) -> str:
    """Returns the first heading of a text."""
    return _first_heading((DOCS / source).read_text(encoding="utf-8"))


def _first_heading(markdown: str) -> str:
    return markdown.partition("\n")[0].removeprefix("# ")


def _outside_reference(source: str) -> str:
    """Returns the Markdown that follows the text of a link to a file that the kit lacks."""
    return f" (`{posixpath.normpath(f'docs/{source}')}` in electionlab's source)"


def _relative(address: str, page: str) -> str:
    """Returns the link from one address to another."""
    folder = page[: page.rfind("/") + 1]
    return address.removeprefix(folder) if address.startswith(folder) else f"../{address}"


def _highlight(code: str, language: str, _attributes: str = "") -> str:
    if language != "python":
        return ""  # markdown-it then shows the plain text
    return str(pygments.highlight(code, PythonLexer(), HtmlFormatter(nowrap=True)))


def _render(source: str, text: str | None = None) -> str:
    """Returns a text as HTML, with the anchors that GitHub gives it and with the kit's links.

    The text is read from the source's file, unless it is given.
    """
    markdown = MarkdownIt(options_update={"highlight": _highlight}).enable("table")
    page = ADDRESSES[source]
    tokens = markdown.parse((DOCS / source).read_text(encoding="utf-8") if text is None else text)
    for index, block in enumerate(tokens):
        if block.type == "heading_open":
            words = re.sub(r"[^\w -]", "", tokens[index + 1].content.lower())
            block.attrs["id"] = words.replace(" ", "-")
        missing = None
        for token in block.children or ():
            if token.type == "image":
                name = posixpath.basename(str(token.attrs["src"]))
                token.attrs["src"] = _relative(f"students/images/{name}", page)
            elif token.type == "link_open":
                missing = _retarget(token, source)
                token.hidden = bool(missing)
            elif token.type == "link_close" and missing:
                token.type = "html_inline"
                token.content = markdown.renderInline(_outside_reference(missing))
    body: str = markdown.renderer.render(tokens, markdown.options, {})
    # The keyboard can scroll wide code and tables only if they take the focus.
    body = body.replace("<pre>", '<pre tabindex="0">')
    body = re.sub(r"(?s)<table>.*?</table>", r'<div class="table" tabindex="0">\g<0></div>', body)
    # A paragraph of underscores becomes a line to write on, which is as wide as the page.
    return re.sub(r"<p>_+</p>", '<p class="line"></p>', body)


def _retarget(link: Token, source: str) -> str | None:
    """Points a link at its page in the kit. If there is none, it returns the missing source."""
    href = str(link.attrs["href"])
    if re.match(r"\w+:|#", href):
        return None
    path, mark, anchor = href.partition("#")
    target = posixpath.normpath(posixpath.join(posixpath.dirname(source), path))
    target = target.removeprefix("../docs/")  # a notebook's way into the docs
    if "title" in link.attrs:
        address = str(link.attrs.pop("title"))
    elif target in ADDRESSES:
        address = ADDRESSES[target] + mark + anchor
    else:
        return target
    link.attrs["href"] = _relative(address, ADDRESSES[source])
    return None


# --- notebooks ------------------------------------------------------------------------------------

#: A Markdown link that leaves the folder of the notebooks, as its text and its path.
_OUTSIDE_LINK = re.compile(r"\[([^\[\]]+)\]\((\.\./[^)#\s]+)[^)]*\)")
_STILL_CAPTION = (
    '<p class="note">This is a still picture, which is live in Jupyter. Without Python, try '
    '<a href="index.html#stories">the stories</a> or <a href="playground.html">the playground</a>.'
    "</p>"
)


def student_copy(notebook: Path) -> str:
    """Returns the text of a notebook that links to no file but notebooks, and gives no result away.

    Other links become plain references, because Jupyter opens nothing above its folder. Of the
    outputs, only the still pictures of the widgets remain.
    """
    content = json.loads(notebook.read_text(encoding="utf-8"))
    for cell in content["cells"]:
        if cell["cell_type"] == "markdown":
            text = _OUTSIDE_LINK.sub(_link_as_text, "".join(cell["source"]))
            cell["source"] = text.splitlines(keepends=True)
            continue
        cell["execution_count"] = None
        if "widget" not in cell["metadata"].get("tags", []):
            cell["outputs"] = []
    return json.dumps(content, indent=1, sort_keys=True, ensure_ascii=False) + "\n"


def _link_as_text(link: re.Match[str]) -> str:
    text, source = link[1], link[2].removeprefix("../docs/")
    folder, _, page = ADDRESSES.get(source, "").partition("#")[0].partition("/")
    if folder == "students":
        return f"{text} (`{page}` among the course's pages)"
    return text + _outside_reference(source)


def _cells_of(notebook: Path) -> list[dict[str, Any]]:
    return list(json.loads(notebook.read_text(encoding="utf-8"))["cells"])


def _notebook_title(notebook: Path) -> str:
    return _first_heading("".join(_cells_of(notebook)[0]["source"]))


def _notebook_link(notebook: Path, students: str = "") -> str:
    return f'<a href="{students}{notebook.stem}.html">{html.escape(_notebook_title(notebook))}</a>'


def _render_notebook(notebook: Path, following: Path | None) -> str:
    """Returns a notebook with its saved outputs as HTML. The predictions are saved folded."""
    source, parts = f"../notebooks/{notebook.name}", []
    for cell in _cells_of(notebook):
        text = "".join(cell["source"])
        if cell["cell_type"] == "markdown":
            parts.append(_render(source, text))
            continue
        outputs = [_render_output(output) for output in cell["outputs"]]
        if "widget" in cell["metadata"].get("tags", []):
            outputs[-2] = _STILL_CAPTION  # the saved caption says "run this cell"
        shown = "".join(outputs).replace("<pre>", '<pre tabindex="0">')
        parts += [_render(source, f"```python\n{text}\n```"), f'<div class="output">{shown}</div>']
    if following:
        parts.append(f"<p><b>Next:</b> {_notebook_link(following)}</p>")
    # The link holds the file itself, because browsers ignore `download` for a local file.
    copy = base64.b64encode(student_copy(notebook).encode()).decode()
    note = (
        '<p class="note">This page shows saved results. To change the code or to check an '
        'exercise, <a href="installation.html#on-your-computer">install electionlab</a> and '
        f'<a href="data:application/x-ipynb+json;base64,{copy}" download="{notebook.name}">'
        "download the notebook</a>.</p>"
    )
    return "".join(parts).replace("</h1>", f"</h1>{note}", 1)


def _render_output(output: dict[str, Any]) -> str:
    data = output.get("data") or {"text/plain": output["text"]}
    if "image/png" in data:
        address = f"data:image/png;base64,{data['image/png'].strip()}"
        return f'<img alt="The figure of this cell" src="{address}">'
    if "text/html" in data:
        return "".join(data["text/html"])
    return f"<pre>{html.escape(''.join(data['text/plain']).rstrip())}</pre>"


# --- whole pages ----------------------------------------------------------------------------------


def colours(*, dark: bool) -> dict[str, str]:
    """Returns the colours of the live pages by name, so that other pages have the same look."""
    selector = ".el-frame.el-dark" if dark else ".el-frame"
    rule = style().partition(f"\n{selector} {{")[2].partition("}")[0]
    return dict(re.findall(r"--el-([\w-]+): (#\w+)", rule))


def _fill(template: Path, **values: str) -> str:
    return Template(template.read_text(encoding="utf-8")).substitute(values)


def _document(title: str, body: str) -> str:
    light, dark = (
        " ".join(f"--{name}: {value};" for name, value in colours(dark=dark).items())
        for dark in (False, True)
    )
    css = (_WEB / "pages.css").read_text(encoding="utf-8")
    title = html.escape(title)
    return _fill(_WEB / "document.html", title=title, light=light, dark=dark, css=css, body=body)


def first_page(template: Path, students: str, home: str = "index.html") -> str:
    """Returns a page that opens on a live election.

    Args:
        template: The page's body. It may use ``$opening``, the lists ``$stories``, ``$articles``
            and ``$notebooks``, and the two other arguments.
        students: The link from this page to the students' folder, with its final slash.
        home: Where the name in the page's header leads.
    """

    def card(address: str, name: str, title: str, alt: str, text: str = "") -> str:
        picture = f'<img src="{students}images/{name}.png" alt="{alt}">'
        return f'<li><a href="{students}{address}">{picture}{title}</a>{text}</li>'

    body = _fill(
        template,
        students=students,
        home=home,
        opening=_fill(_WEB / "opening.html", students=students),
        stories="\n".join(
            card(f"stories.html#{number}", name, f"{number}. {tell().title}", *STORY_CARDS[name])
            for number, (name, tell) in enumerate(STORIES.items(), 1)
        ),
        articles="\n".join(
            card(f"{name}.html", name, title_of(f"teaching/articles/{name}.md"), alt)
            for name, alt in ARTICLES.items()
        ),
        notebooks="\n".join(f"<li>{_notebook_link(path, students)}</li>" for path in notebooks()),
    )
    return _document("electionlab: a laboratory for leader election", body)


def write_article(name: str, folder: Path) -> Path:
    """Writes one of `ARTICLES` as a page in ``folder``, and returns its path."""
    source, path = f"teaching/articles/{name}.md", folder / f"{name}.html"
    write_page(path, articles.page(title_of(source), _render(source)))
    return path


def write_kit(folder: Path, home: str | None = None) -> None:
    """Writes the pages, pictures and notebooks of the kit, and replaces existing ones.

    Args:
        folder: The kit's top folder.
        home: The address to which every page links back. By default, the students' pages link to
            their own first page, and the others to the teacher's.
    """

    def home_of(page: str) -> str:
        own = "students/index.html" if page.startswith("students/") else "index.html"
        return _relative(home or own, page)

    students = folder / "students"
    for made in (students / "images", students / "notebooks", folder / "solutions"):
        made.mkdir(parents=True, exist_ok=True)
    for name in (*STORIES, *ARTICLES):
        picture = DOCS / f"images/thumbnails/{name}.png"
        shutil.copyfile(picture, students / "images" / picture.name)

    election = Cluster(Raft(5), seed=7)
    election.run_until_leader(agreed=True)
    write_runs(students / "election.html", "A live election", {"raft": election.trace})
    write_stories(students / "stories.html")
    write_playground(students / "playground.html")
    write_homework(students / "homework.html")
    for name in ARTICLES:
        write_article(name, students)
    for path in sorted(students.glob("*.html")):  # web/frame.js of the debugger makes the link
        root = f'<div data-home="{home_of(f"students/{path.name}")}" id="debugger"'
        write_page(path, path.read_text(encoding="utf-8").replace('<div id="debugger"', root, 1))

    def write_text(page: str, title: str, text: str, look: str = "text") -> None:
        header = f'<header><a href="{home_of(page)}">electionlab</a></header>'
        body = f'<div class="{look}">{header}<main>{text}</main></div>'
        write_page(folder / page, _document(title, body))

    for source, page in TEXTS.items():
        write_text(page, title_of(source), _render(source))
    for path, following in zip(notebooks(), [*notebooks()[1:], None], strict=True):
        (students / "notebooks" / path.name).write_bytes(student_copy(path).encode())
        text = _render_notebook(path, following)
        write_text(f"students/{path.stem}.html", _notebook_title(path), text, "text notebook")
    for template, page in (("teacher", "index.html"), ("students", "students/index.html")):
        text = first_page(_WEB / f"{template}.html", _relative("students/", page), home_of(page))
        write_page(folder / page, text)
