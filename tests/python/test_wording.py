"""Keeps out the phrases that break the writing rules in docs/CONTRIBUTING.md in any context."""

from __future__ import annotations

import re

import pytest
from support import ROOT

#: Patterns for the phrases to avoid, and what to write instead.
INSTEAD = {
    "time-outs?": "timeout",
    "for ever": "forever",
    "under way": "in flight, or in progress",
    "on (?:its|their) way": "in flight",
    "unless said": "by default",
    "st(?:ands?|anding|ood) for election": "run for election",
    "told runs?": "the run that is shown",
    "dear(?:er|est)?": "expensive",
}
SUFFIXES = {".md", ".txt", ".ipynb", ".py", ".pyi", ".js", ".h", ".cpp"}
#: A phrase may continue on the next line of a paragraph or a comment.
GAP = r"\s[\s/#]*"


def complaints(text: str) -> list[str]:
    text, found = text.lower(), []
    for pattern, better in INSTEAD.items():
        # A leading \b would make the search many times slower.
        for match in re.finditer(pattern.replace(" ", GAP) + r"(?![\w+/])", text):
            if not re.match(r"[\w+/]", text[match.start() - 1 : match.start()]):
                line = text.count("\n", 0, match.start()) + 1
                found.append(f"{line}: {match[0]!r}, write {better!r}")
    return found


def test_only_whole_phrases_are_found() -> None:
    assert len(complaints("Time-outs last for\n// ever.")) == 2
    assert complaints("A timeout for every node may endear it.") == []


@pytest.mark.parametrize(
    "files", ["README.md", "docs/**/*", "notebooks/*", "python/**/*", "cpp/**/*"]
)
def test_texts_use_the_agreed_words(files: str) -> None:
    paths = [path for path in sorted(ROOT.glob(files)) if path.suffix in SUFFIXES]
    assert paths
    found = [
        f"{path.relative_to(ROOT)}:{complaint}"
        for path in paths
        for complaint in complaints(path.read_text(encoding="utf-8"))
    ]
    assert not found, "\n".join(found)
