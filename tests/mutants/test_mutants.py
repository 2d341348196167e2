"""Tests of run.py, and that every listed mutant still matches the current sources."""

from __future__ import annotations

import importlib.util
import re
import sys

import pytest

from electionlab.protocols.catalog import PROTOCOLS
from tests.support import ROOT

_spec = importlib.util.spec_from_file_location("mutants", ROOT / "tests/mutants/run.py")
assert _spec is not None
assert _spec.loader is not None
mutants = importlib.util.module_from_spec(_spec)
sys.modules["mutants"] = mutants  # The dataclass decorator looks the module up there.
_spec.loader.exec_module(mutants)


def test_every_protocol_has_mutants() -> None:
    assert set(mutants.every_protocol()) == set(PROTOCOLS)


@pytest.mark.parametrize("protocol", mutants.every_protocol())
def test_each_mutant_matches_and_changes_the_source(protocol: str) -> None:
    found = mutants.read(protocol)
    assert len({m.title for m in found}) == len(found)
    sources = {path.name: path.read_text() for path in mutants.SOURCES.glob("*/*.*")}
    for m in found:
        old = sources[m.file][m.start : m.end]
        assert old.split() != m.new.split()
        made = mutants.switched(sources[m.file], [m], protocol)
        assert f"mutant_{protocol} == {m.number}" in made
        assert old in made


def test_the_table_in_the_docs_counts_the_current_mutants() -> None:
    text = (ROOT / "docs/validation/mutants.md").read_text()
    rows = {name: int(count) for name, count in re.findall(r"^\| (\w+) \| (\d+) \|", text, re.M)}
    total = rows.pop("all")
    assert rows == {name: len(mutants.read(name)) for name in mutants.every_protocol()}
    assert total == sum(rows.values())


def _mutant(number: int, text: str, old: str, new: str) -> object:
    start = text.index(old)
    return mutants.Mutant("p", number, "", "", old, new, start=start, end=start + len(old))


def test_switches_of_expressions_and_statements_nest() -> None:
    text = "if (a < b) { write(); } answer(a < b);"
    made = mutants.switched(
        text,
        [
            _mutant(1, text, "a < b", "true"),
            _mutant(2, text, "a < b", "a > b"),
            _mutant(3, text, "write();", ""),
            _mutant(4, text, "if (a < b) { write(); }", "write();"),
        ],
        "p",
    )
    condition = "(mutant_p == 2 ? (a > b) : ((mutant_p == 1 ? (true) : (a < b))))"
    write = "if (mutant_p == 3) {  } else { write(); }"
    whole = f"if (mutant_p == 4) {{ write(); }} else {{ if ({condition}) {{ {write} }} }}"
    assert made.endswith(f"{whole} answer(a < b);")


def test_mutants_that_overlap_are_refused() -> None:
    text = "a + b + c"
    with pytest.raises(SystemExit, match="overlaps"):
        mutants.switched(
            text, [_mutant(1, text, "a + b", "a"), _mutant(2, text, "b + c", "b")], "p"
        )
