"""The documentation as a site: ``python dev/generate/site.py`` builds it into build/site.

docs/internals/architecture.md explains why the generator is Sphinx with MyST. It reads the docs and
the notebooks in place, so the same links work in a checkout and on the site. The first page and
the folder course/ come from the code of ``electionlab course``.
"""

from __future__ import annotations

import operator
import posixpath
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from docutils import nodes
from sphinx import addnodes
from sphinx.pycode import ModuleAnalyzer

import electionlab as el
from electionlab.classroom import pages
from electionlab.debugger import write_runs

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "dev/generate"))

import museum  # noqa: E402
import tables  # noqa: E402

project = "electionlab"
author = "the electionlab authors"
copyright = author
release = version = el.__version__

extensions = ["myst_nb", "sphinx.ext.autodoc", "sphinx.ext.autosummary", "sphinx.ext.napoleon"]
root_doc = "docs/index"
include_patterns = ["docs/**", "notebooks/*.ipynb", "notebooks/README.md"]
exclude_patterns = ["build", ".*", "cpp", "tests", "python", "bench"]
html_theme = "furo"
html_title = "electionlab"
html_static_path = ["static", "../images/thumbnails/script.png", "../images/thumbnails/sweep.png"]
html_css_files = ["site.css"]
html_copy_source = False
html_show_sphinx = False
templates_path = ["templates"]

#: The theme's colours that each colour of the live pages replaces.
COLOURS = {
    "paper": ["background-primary", "sidebar-background", "sidebar-search-background"],
    "ink": ["foreground-primary", "sidebar-link-text--top-level"],
    "soft-ink": ["foreground-secondary", "foreground-muted"],
    "line": ["background-border"],
    "disc": ["background-hover"],
    "lead": ["brand-primary", "brand-content", "brand-visited"],
}


def theme(*, dark: bool) -> dict[str, str]:
    """The theme's variables, with the colours of the live pages."""
    values = pages.colours(dark=dark)
    return {f"color-{name}": values[own] for own, names in COLOURS.items() for name in names}


html_theme_options = {
    "light_css_variables": theme(dark=False),
    "dark_css_variables": theme(dark=True),
}

nb_execution_mode = "off"  # the tests run the notebooks; the site shows what they printed
nb_merge_streams = True
myst_enable_extensions = ["attrs_block"]  # only for the classes that this file adds
myst_heading_anchors = 4
myst_links_external_new_tab = False
suppress_warnings = ["mystnb.unknown_mime_type"]  # widgets need a kernel

default_role = "py:obj"  # a name in backticks in a docstring becomes a link
smartquotes_action = "D"  # only dashes, because docstrings quote Python strings
autodoc_typehints = "none"  # the signatures have them
autodoc_member_order = "groupwise"
napoleon_use_ivar = True  # attributes may be described at their definition as well


def one_signature(
    app: Any, what: str, name: str, thing: object, options: Any, lines: list[str]
) -> None:
    """Keeps only the first overload in the docstring of a method that the engine defines."""
    if "Overloaded function." in lines:
        first = next(i for i, line in enumerate(lines) if line.startswith("1. "))
        second = next(i for i, line in enumerate(lines) if line.startswith("2. "))
        lines[:] = lines[first + 1 : second]


# --- a run of each protocol, at the top of its page -----------------------------------------------


def run_of(name: str) -> el.Cluster:
    """A first election. The page is live, so the reader takes over from there."""
    cluster = el.Cluster(el.protocols.make_protocol(name, 5), seed=7)
    cluster.run_until_leader(agreed=True)
    return cluster


def add_runs(app: Any) -> None:
    """Writes one page with the runs of all protocols, so that they share one engine."""
    folder = Path(app.outdir) / "runs"
    folder.mkdir(parents=True, exist_ok=True)
    runs = {name: run_of(name).trace for name in el.protocols.PROTOCOLS}
    write_runs(folder / "protocols.html", "A live election", runs)


def comment_on(name: str, thing: object) -> list[str]:
    """The ``#:`` comment at a constant's definition. Autodoc does not follow re-exports to it."""
    variable = name.rpartition(".")[2]
    for path, module in list(sys.modules.items()):
        if path.startswith("electionlab.") and vars(module).get(variable) is thing:
            comments = ModuleAnalyzer.for_module(path).find_attr_docs()
            if ("", variable) in comments:
                return comments["", variable]
    raise LookupError(f"electionlab.{name} needs a #: comment at its definition")


def prepare(app: Any, page: str, source: list[str]) -> None:
    """Turns a paragraph of the API's names into their descriptions, and anchors into targets."""

    def entries(names: re.Match[str]) -> str:
        found = []
        for name in re.findall(r"`el\.(.*?)`", names[0]):
            thing = operator.attrgetter(name)(el)
            if isinstance(thing, type):
                options = ":members:\n   :inherited-members: object, Exception, tuple, dict"
                found.append(f".. autoclass:: electionlab.{name}\n   {options}\n")
            elif isinstance(thing, Mapping):
                text = "".join(f"   {line}\n" for line in comment_on(name, thing))
                found.append(f".. py:data:: electionlab.{name}\n\n{text}")
            else:
                found.append(f".. autofunction:: electionlab.{name}\n")
        return "\n".join(["```{eval-rst}", *found, "```"])

    source[0] = re.sub(r'<a id="([\w-]+)"></a>', r"(\1)=", source[0])  # as MyST writes it
    source[0] = tables.MARKER.sub("{.catalog}", source[0])  # a class for site.css
    if page == "docs/reference/api":
        source[0] = re.sub(r"(?m)(?<=\n\n)(`el\.[\w.]+`,\s)*`el\.[\w.]+`$", entries, source[0])


#: The story that opens a protocol's page.
STORY_OF = {
    "bully": "bully", "ring": "ring", "raft": "raft", "paxos": "paxos", "zk_recipe": "zookeeper",
    "lease": "lease",
}  # fmt: skip


def show_run(app: Any, page: str, source: list[str]) -> None:
    """Opens a protocol's page on its story, or else on its first paragraph and an election."""
    folder, _, name = page.rpartition("/")
    if folder != "docs/protocols" or name not in el.protocols.PROTOCOLS:
        return
    title, idea, rest = source[0].split("\n\n", 2)
    frame = '<iframe class="run" src="../../{}" title="A live election"></iframe>'.format
    if name in STORY_OF:
        number = list(el.classroom.stories.STORIES).index(STORY_OF[name]) + 1
        opening = [frame(f"course/students/stories.html#only={number}"), idea]
    else:
        opening = [f"{{.idea}}\n{idea}", frame(f"runs/protocols.html#run={name}")]
    source[0] = "\n\n".join([title, *opening, rest])


# --- the notebooks --------------------------------------------------------------------------------


def show_debuggers(app: Any, tree: nodes.document, page: str) -> None:
    """Replaces the output of a notebook's debugger with a live page."""
    addresses = {"el.Cluster(el.Raft(nodes=5), seed=7).debug()": "runs/protocols.html#run=raft"}
    for number, name in enumerate(el.classroom.stories.STORIES, 1):
        addresses[f"el.classroom.stories.{name}().debug()"] = (
            f"course/students/stories.html#only={number}"
        )
    for cell in list(tree.findall(nodes.container)):
        if cell.get("nb_element") == "cell_code":
            last_line = cell[0].astext().strip().rpartition("\n")[2]
            if address := addresses.get(last_line):
                source = f"../{address}"
                frame = f'<iframe class="run" src="{source}" title="A live run"></iframe>'
                cell[1:] = [nodes.raw("", frame, format="html")]


def explain_notebook(app: Any, tree: nodes.document, page: str) -> None:
    """Offers a notebook for download, and links the cells that need Python to where they run."""
    if not (ROOT / f"{page}.ipynb").exists():
        return
    download = f'<a href="../course/students/{page}.ipynb" download>'

    def paragraph(html: str) -> nodes.raw:
        return nodes.raw("", f"<p>{html}</p>", format="html")

    def invitation(purpose: str) -> nodes.raw:
        return paragraph(f"{download}Download this notebook</a> to {purpose}.")

    note = f"{download}<strong>Download the notebook</strong></a> to run it on your computer."
    note = f"This page shows saved outputs. {note}"
    next(tree.findall(nodes.section)).insert(1, nodes.note("", paragraph(note)))
    for cell in list(tree.findall(nodes.container)):
        if cell.get("nb_element") != "cell_code":
            continue
        for image in cell.findall(nodes.image):
            image["alt"] = "The picture that this cell shows"
        if "el.exercises.check(" in cell[0].astext():
            cell[1:] = []
            purpose = "check your answer"
        elif "widget" in cell["cell_metadata"].get("tags", ()) and not isinstance(
            cell[-1], nodes.raw
        ):
            for outputs in cell[1:]:
                del outputs[-2:-1]  # the still's caption, which tells the reader to run the cell
            purpose = "try this figure. This page shows only a picture of it"
        else:
            continue
        cell.parent.insert(cell.parent.index(cell) + 1, invitation(purpose))


# --- the museum -----------------------------------------------------------------------------------


def show_exhibits(app: Any, page: str, source: list[str]) -> None:
    """Draws the museum's figures, and puts the exhibits in place of the end of its page."""
    introduction, marker, _ = source[0].partition(museum.MARKER)
    if not marker:
        return
    for path in Path(el.museum.__file__).parent.glob("*.py"):
        app.env.note_dependency(str(path))
    images = {name: f"_images/museum/{name}.png" for name in app.config.museum_figures}
    for name, image in images.items():
        museum.draw(name, Path(app.outdir) / image)
    addresses = {name: "../" * page.count("/") + image for name, image in images.items()}
    source[0] = introduction + museum.catalogue(addresses)


# --- source files that the texts link to ----------------------------------------------------------

LANGUAGES = {".cpp": "cpp", ".h": "cpp", ".py": "python"}

#: The source files that are linked, by the name of the page that shows each.
linked: dict[str, Path] = {}


def link_sources(app: Any, tree: nodes.document, page: str) -> None:
    """A link to a source file leads to a page that shows the file, instead of a download."""
    for link in list(tree.findall(addnodes.download_reference)):
        path = (ROOT / page).parent.joinpath(link["reftarget"]).resolve()
        if path.suffix in LANGUAGES:
            shown = f"source/{path.relative_to(ROOT)}"
            linked[shown] = path
            uri = app.builder.get_relative_uri(page, shown)
            link.replace_self(nodes.reference("", "", *link.children, internal=True, refuri=uri))


def source_pages(app: Any) -> Iterator[tuple[str, dict[str, str], str]]:
    """The pages that show the linked source files."""
    for shown, path in sorted(linked.items()):
        code = app.builder.highlighter.highlight_block(
            path.read_text(encoding="utf-8"), LANGUAGES[path.suffix], linenos=False
        )
        title = str(path.relative_to(ROOT))
        yield shown, {"title": title, "body": f"<h1>{title}</h1>{code}"}, "page.html"


# --- the course kit -------------------------------------------------------------------------------

#: The texts that the site shows as the kit does, with their paths in the site. Sphinx still reads
#: them, for its menu, its search and its check of the links.
REDIRECTS = {root_doc: "index.html"} | {
    f"docs/{source.removesuffix('.md')}": f"course/{address}"
    for source, address in pages.ADDRESSES.items()
    if source.startswith("teaching/")
}


def add_kit(app: Any) -> None:
    """Writes the kit and the first page."""
    out = Path(app.outdir)
    pages.write_kit(out / "course", home="../index.html")
    first = pages.first_page(ROOT / "docs/site/first_page.html", "course/students/")
    (out / "index.html").write_text(first, encoding="utf-8")


def link_live_pages(app: Any, page: str, source: list[str]) -> None:
    """Makes a link whose title is an address in the kit lead there."""
    if page.startswith("docs/"):
        link = rf'<a href="{"../" * page.count("/")}course/\2">\1</a>'
        source[0] = re.sub(r'\[([^\[\]]+)\]\(\S+ "(\S+)"\)', link, source[0])


def redirect(app: Any, page: str, template: str, context: dict[str, Any], tree: Any) -> str | None:
    """Sends the reader of a page in `REDIRECTS` on."""
    if page not in REDIRECTS:
        return None
    context["target"] = "../" * page.count("/") + REDIRECTS[page]
    return "redirect.html"


# --- the menu, and accessibility ------------------------------------------------------------------

MENU_ENTRY = re.compile(r'^( *)[-|] \[(.*?)\]\((\S+)\.md(?: "(\S+)")?\)', re.M)
#: The pages whose lists and tables of links make up the menu.
INDEXES = (root_doc, "docs/protocols/index", "docs/reference/index", "docs/validation/index")
#: The pages below which the menu lists the numbered files of their folder.
NUMBERED = ("notebooks/README", "docs/teaching/solutions/index")


def add_menu(app: Any, page: str, source: list[str]) -> None:
    """Appends a page's part of the menu, which the `INDEXES` describe."""

    def append(entries: list[str], option: str = "") -> None:
        if entries:
            source[0] += "\n".join(["\n```{toctree}", ":hidden:", option, "", *entries, "```\n"])

    if page in NUMBERED:
        append(["[0-9]*"], ":glob:")
    for index in app.env.found_docs.intersection(INDEXES):
        contents = Path(app.srcdir, f"{index}.md")
        app.env.note_dependency(str(contents))
        for section in contents.read_text(encoding="utf-8").split("\n## "):
            entries, above = [], None
            for indent, title, path, live in MENU_ENTRY.findall(section):
                name = posixpath.normpath(posixpath.join(posixpath.dirname(index), path))
                target = f"site://course/{live}" if live else f"/{name}"
                if not indent:
                    above = name
                if page == (above if indent else index):
                    entries.append(target if indent else f"{title.replace('`', '')} <{target}>")
            append(entries, f":caption: {section.splitlines()[0]}" if page == root_doc else "")


def link_menu(app: Any, page: str, template: str, context: dict[str, Any], tree: Any) -> None:
    """Resolves ``site://PATH`` in the menu, because a toctree only takes pages and full URLs."""
    context["furo_navigation_tree"] = re.sub(
        r'class="reference external" href="site://([^"]+)"',
        lambda link: f'class="reference internal" href="{context["pathto"](link[1], True)}"',
        context["furo_navigation_tree"],
    )


def make_accessible(app: Any, page: str, template: str, context: dict[str, Any], tree: Any) -> None:
    """Gives the menu's headings a level, and lets the keyboard scroll wide code and tables."""
    menu = context["furo_navigation_tree"]
    context["furo_navigation_tree"] = menu.replace('"heading"', '"heading" aria-level="2"')
    if "body" in context:
        scrolls = r'<pre\b|<div(?= class="(?:table-wrapper|output text_html))'
        context["body"] = re.sub(scrolls, r'\g<0> tabindex="0"', context["body"])


def setup(app: Any) -> None:
    """Called by Sphinx."""
    # The figures take most of the build's time. To draw only some: -D museum_figures=NAME,NAME
    app.add_config_value("museum_figures", el.museum.names(), "env")
    app.connect("builder-inited", add_runs)
    app.connect("builder-inited", add_kit)
    app.connect("source-read", show_run)
    app.connect("source-read", show_exhibits)
    app.connect("autodoc-process-docstring", one_signature)
    app.connect("source-read", prepare)
    app.connect("source-read", link_live_pages)
    app.connect("source-read", add_menu)
    app.connect("doctree-resolved", show_debuggers)
    app.connect("doctree-resolved", explain_notebook)
    app.connect("doctree-resolved", link_sources)
    app.connect("html-page-context", link_menu, priority=600)  # after the theme has made the menu
    app.connect("html-page-context", make_accessible, priority=600)
    app.connect("html-page-context", redirect)
    app.connect("html-collect-pages", source_pages)
