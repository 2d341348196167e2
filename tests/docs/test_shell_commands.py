"""Commands can be pasted into zsh, a Mac's default shell, at whose prompt # starts no comment."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from markdown_it import MarkdownIt

from electionlab.cli.commands import COMMANDS
from tests.python.cli.helpers import call
from tests.support import ROOT

SHELLS = re.compile(r"(sh|bash|zsh|shell|console|powershell)\b")
QUOTED = re.compile(r"""'[^']*'|"[^"]*\"""")


def pages() -> Iterator[tuple[str, str]]:
    """Yields the name and the Markdown of each page, and of each text cell of a notebook."""
    folders = (".github", "bench", "cpp", "dev", "docs", "notebooks", "python", "tests")
    for pattern in ("*.md", *(f"{folder}/**/*.md" for folder in folders)):
        for path in ROOT.glob(pattern):
            yield str(path.relative_to(ROOT)), path.read_text(encoding="utf-8")
    for path in ROOT.glob("notebooks/*.ipynb"):
        for cell in json.loads(path.read_text(encoding="utf-8"))["cells"]:
            if cell["cell_type"] == "markdown":
                yield path.name, "".join(cell["source"])


def shell_blocks() -> Iterator[tuple[str, str]]:
    for name, text in pages():
        for token in MarkdownIt().parse(text):
            if token.type == "fence" and SHELLS.match(token.info):
                yield name, token.content


def help_examples() -> Iterator[tuple[str, str]]:
    names = [""]
    for commands in COMMANDS.values():
        for name, command in commands.items():
            subcommands = command.target if isinstance(command.target, dict) else [""]
            names += [f"{name} {subcommand}" for subcommand in subcommands]
    for name in names:
        text = call(*name.split(), "--help").stdout
        yield f"{name} --help", text[text.index("Example") :]


def test_no_shell_block_and_no_example_of_the_help_has_a_comment() -> None:
    blocks = [*shell_blocks(), *help_examples()]
    assert {"README.md", "study fig16 --help"} <= {name for name, _ in blocks}
    commented = [
        (name, line)
        for name, code in blocks
        for line in code.splitlines()
        if re.search(r"(^|\s)#", QUOTED.sub("''", line))
    ]
    assert commented == []
