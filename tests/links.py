"""Follows the links of Markdown files, notebooks and HTML pages."""

from __future__ import annotations

import functools
import json
import re
from collections.abc import Iterable
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt


def html_of(path: Path) -> str:
    """A file as a browser gets it. GitHub knows CommonMark and tables, but no MyST."""
    texts = [path.read_text(encoding="utf-8")]
    if path.suffix == ".html":
        return texts[0]
    if path.suffix == ".ipynb":
        cells = json.loads(texts[0])["cells"]
        texts = ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown"]
    return "".join(map(MarkdownIt().enable("table").render, texts))


class Document(HTMLParser):
    """The links of a file, and the anchors that a link to it can name."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.suffix = path.suffix
        self.links: list[str] = []
        self.anchors = {""}
        self.words = ""
        if path.suffix in (".md", ".ipynb", ".html"):
            self.feed(html_of(path))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.links += [value or "" for name, value in attrs if name in ("href", "src", "data-home")]
        self.anchors |= {value or "" for name, value in attrs if name == "id"}
        if re.fullmatch(r"h\d", tag):
            self.words = ""

    def handle_data(self, data: str) -> None:
        self.words += data

    def handle_endtag(self, tag: str) -> None:
        if self.suffix == ".html" or not re.fullmatch(r"h\d", tag):
            return
        slug = self.words.replace(" ", "-")  # Jupyter does no more than that
        if self.suffix == ".md":
            slug = re.sub(r"[^\w-]", "", slug.lower())
        anchor, repeats = slug, 0
        while anchor in self.anchors:
            repeats += 1
            anchor = f"{slug}-{repeats}"
        self.anchors.add(anchor)

    def has(self, anchor: str) -> bool:
        # A live page reads its settings from the anchor, and tests/browser tries those.
        return anchor in self.anchors or (self.suffix == ".html" and "engine" in self.anchors)


def dead_links(top: Path, files: Iterable[Path] | None = None) -> list[str]:
    """The links that lead to no file or anchor below ``top``. By default, it reads all files."""
    read, dead = functools.cache(Document), []
    for file in sorted(top.rglob("*") if files is None else files):
        for link in read(file).links:
            url = urlsplit(link)
            if url.scheme in ("http", "https", "mailto", "data", "attachment"):
                continue
            target = (file.parent / unquote(url.path or file.name)).resolve()
            inside = target.exists() and target.is_relative_to(top.resolve())
            if not inside or (url.fragment and not read(target).has(unquote(url.fragment))):
                dead.append(f"{file.relative_to(top).as_posix()}: {link}")
    return dead
