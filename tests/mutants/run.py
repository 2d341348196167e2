#!/usr/bin/env python3
"""Breaks the protocols' rules on purpose, one at a time, and checks that their tests notice.

    tests/mutants/run.py               all mutants; prints the table of docs/validation/mutants.md
    tests/mutants/run.py raft paxos    the mutants of some protocols
    tests/mutants/run.py --short       a dozen mutants, in about a minute

tests/mutants/<protocol>.txt holds the mutants, and docs/validation/mutants.md explains the format.
All mutants of a protocol are compiled into one program, and an environment variable selects one.
So each mutant costs only one run of the protocol's C++ tests, which stops at the first failure.
"""

from __future__ import annotations

import argparse
import functools
import html
import json
import os
import re
import resource
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LISTS = ROOT / "tests" / "mutants"
SOURCES = ROOT / "cpp" / "electionlab" / "protocols"
# Raft's folder holds two protocols, and most of its files are not named after either.
RAFT_SOURCES = {
    "raft": (
        "election.cpp",
        "extensions.cpp",
        "election_rules.h",
        "extension_rules.h",
        "vendor_rules.h",
    ),
    "raft_log": (
        "raft_log.cpp",
        "raft_log_options.cpp",
        "replication_rules.h",
        "membership_rules.h",
    ),
}
SHORT = {"bully": 4, "lease": 4, "multi_paxos": 4}  # how many mutants of each --short tries
# The tests of these two protocols also have the tag [lease], so they must be excluded.
OTHERS = {"lease": "~[etcd_recipe]~[kubernetes_lease]"}
MAX_SECONDS, MAX_MEMORY = 30, 4 << 30  # Limits per run, since a mutant may send messages forever.


@dataclass
class Mutant:
    """One broken rule: the change to the source, and the result of running the tests on it."""

    protocol: str
    number: int
    title: str
    anchor: str = ""
    old: str = ""
    new: str = ""
    reason: str = ""  # why no test notices it, if none does
    file: str = ""
    start: int = 0
    end: int = 0
    killed_by: str = ""  # "rule" or "golden"; empty: it survives
    test: str = ""  # the test that failed


def every_protocol() -> list[str]:
    """The names of all protocols that have mutants."""
    return sorted(path.stem for path in LISTS.glob("*.txt"))


def read(protocol: str) -> list[Mutant]:
    """The mutants of a protocol, each with its place in the sources."""
    sources = {path.name: path.read_text(encoding="utf-8") for path in _sources_of(protocol)}
    fields = {"@": "anchor", "-": "old", "+": "new", "=": "reason"}
    mutants = []
    text = (LISTS / f"{protocol}.txt").read_text(encoding="utf-8")
    for number, block in enumerate(re.split(r"\n\s*\n", text.strip()), 1):
        title, *lines = block.splitlines()
        mutant = Mutant(protocol, number, title)
        for line in lines:
            name = fields[line[0]]
            setattr(mutant, name, f"{getattr(mutant, name)} {line[2:].strip()}".strip())
        _find(mutant, sources)
        mutants.append(mutant)
    return mutants


def _sources_of(protocol: str) -> list[Path]:
    """The files that hold a protocol's rules, such as zab.cpp and zab_log.cpp."""
    names = RAFT_SOURCES.get(protocol, (f"{protocol}.cpp", f"{protocol}_*.cpp"))
    return [path for name in names for path in sorted(SOURCES.glob(f"*/{name}"))]


def _find(mutant: Mutant, sources: dict[str, str]) -> None:
    """Locates the code to replace, which is the first match after the anchor or the only match."""
    once = mutant.anchor or mutant.old
    places = [(name, hit) for name in sources for hit in _pattern(once).finditer(sources[name])]
    where = f"tests/mutants/{mutant.protocol}.txt: '{mutant.title}'"
    if len(places) != 1:
        raise SystemExit(f"{where}: in the sources {len(places)} times, not once: {once}")
    mutant.file, hit = places[0]
    piece = _pattern(mutant.old).search(sources[mutant.file], hit.start())
    if piece is None:
        raise SystemExit(f"{where}: after '{once}' there is no {mutant.old}")
    mutant.start, mutant.end = piece.span()


def _pattern(source: str) -> re.Pattern[str]:
    """A pattern that matches this code with any whitespace between its tokens."""
    parts = [re.escape(part) for part in re.findall(r"\w+|\S", source)]
    ends = r"\b" if re.search(r"\w$", source) else ""
    return re.compile(r"(?<![\w.])" + r"\s*".join(parts) + ends)


def switched(text: str, mutants: list[Mutant], protocol: str) -> str:
    """Rewrites a source so that an environment variable can switch on each of these mutants."""
    switch = (
        f"#ifndef MUTANT_{protocol}\n#define MUTANT_{protocol}\n"
        f"#include <cstdlib>\ninline const int mutant_{protocol} = [] {{\n"
        f'    const char* const chosen = std::getenv("ELECTIONLAB_MUTANT_{protocol}");\n'
        "    return chosen == nullptr ? 0 : std::atoi(chosen);\n}();\n#endif\n"
    )
    return switch + _switched(text, 0, len(text), mutants)


def _switched(text: str, start: int, end: int, mutants: list[Mutant]) -> str:
    parts, at = [], start
    rest = sorted(mutants, key=lambda m: (m.start, -m.end))
    while rest:
        first = rest[0]
        here = [m for m in rest if (m.start, m.end) == (first.start, first.end)]
        inside = [m for m in rest if m not in here and m.start < first.end]
        rest = [m for m in rest if m.start >= first.end]
        if any(m.end > first.end for m in inside):
            raise SystemExit(f"{first.protocol}: '{first.title}' overlaps with another mutant")
        piece = _switched(text, first.start, first.end, inside)
        for m in here:
            chosen = f"mutant_{m.protocol} == {m.number}"
            if re.search(r";[\s}]*$", m.old):  # statements
                piece = f"if ({chosen}) {{ {m.new} }} else {{ {piece} }}"
            else:
                piece = f"({chosen} ? ({m.new}) : ({piece}))"
        parts += [text[at : first.start], piece]
        at = first.end
    return "".join(parts) + text[at:end]


def build(tree: Path, protocols: dict[str, list[Mutant]], jobs: int) -> Path:
    """Builds the C++ tests, linked with sources that contain all mutants of these protocols."""
    if not (tree / "build.ninja").exists():
        _configure(tree)
    cache = (tree / "CMakeCache.txt").read_text(encoding="utf-8")
    program = re.findall(r"^CMAKE_MAKE_PROGRAM:\w+=(.*)$", cache, re.M)[0]
    ninja = [program, "-C", str(tree), f"-j{jobs}"]
    link = _run([*ninja, "-t", "commands", "core_tests"]).splitlines()[-1]
    parts = shlex.split(link.removeprefix(": && ").removesuffix(" && :"))
    first = next(i for i, part in enumerate(parts) if part.endswith(".o"))
    _run([*ninja, "core_tests"])

    compiler = _compiler(tree)
    headers_since = max(path.stat().st_mtime for path in (ROOT / "cpp").rglob("*.h"))

    def with_mutants(protocol: str, source: Path) -> str:
        own = [m for m in protocols[protocol] if m.file == source.name]
        return switched(source.read_text(encoding="utf-8"), own, protocol)

    def compile_with(protocol: str, source: Path) -> str:
        copy = tree / "mutants" / source.name
        made = copy.with_suffix(".o")
        text = with_mutants(protocol, source)
        fresh = made.exists() and made.stat().st_mtime > headers_since
        if not fresh or copy.read_text(encoding="utf-8") != text:
            copy.parent.mkdir(exist_ok=True)
            copy.write_text(text, encoding="utf-8")
            made.unlink(missing_ok=True)
            _run([*compiler, "-o", str(made), "-c", str(copy)], tree)
        return str(made)

    # A header copied by an earlier run would hide the current one.
    shutil.rmtree(tree / "mutants" / "electionlab", ignore_errors=True)
    all_sources = [(name, source) for name in protocols for source in _sources_of(name)]
    for name, header in all_sources:
        if header.suffix == ".h":
            copy = tree / "mutants" / header.relative_to(ROOT / "cpp")
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(with_mutants(name, header), encoding="utf-8")
            headers_since = copy.stat().st_mtime
    all_sources = [(name, source) for name, source in all_sources if source.suffix == ".cpp"]
    with ThreadPoolExecutor(jobs) as pool:
        mutated = list(pool.map(lambda pair: compile_with(*pair), all_sources))
    # The linker takes the first definition that it finds, so the mutated objects go first.
    binary = tree / "core_mutants"
    parts[parts.index("-o") + 1] = str(binary)
    _run([*parts[:first], "-Wl,--allow-multiple-definition", *mutated, *parts[first:]], tree)
    return binary


def _configure(tree: Path) -> None:
    options = ["TESTS=ON", "PRECOMPILE=ON", "TESTS_FLAGS=-O0"]
    flags = ["-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_CXX_FLAGS_DEBUG=-O1", "--log-level=WARNING"]
    flags += [f"-DELECTIONLAB_{option}" for option in options]
    _run(["cmake", "-S", str(ROOT), "-B", str(tree), "-G", "Ninja", *flags])


def _compiler(tree: Path) -> list[str]:
    """The command that compiles a source of the engine."""
    entries = json.loads((tree / "compile_commands.json").read_text(encoding="utf-8"))
    engine = next(
        entry["command"]
        for entry in entries
        if re.search(r" -o CMakeFiles/electionlab\.dir/\S+\.o ", entry["command"])
    )
    # The mutated copies of headers must come first on the include path.
    compiler = [*shlex.split(engine.partition(" -o ")[0]), "-w"]
    compiler.insert(1, f"-I{tree / 'mutants'}")
    return compiler


def _run(command: list[str], folder: Path = ROOT) -> str:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{shlex.join(command)[:300]} failed:\n{done.stdout}{done.stderr}"[-6000:])
    return done.stdout


def _limit() -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (MAX_SECONDS, MAX_SECONDS))
    resource.setrlimit(resource.RLIMIT_AS, (MAX_MEMORY, MAX_MEMORY))


@functools.cache
def failure(binary: Path, tests: str, mutant: tuple[str, int] | None = None) -> str:
    """The name of the first test that fails with the given mutant, or "" if all tests pass."""
    switch = {f"ELECTIONLAB_MUTANT_{mutant[0]}": str(mutant[1])} if mutant else {}
    done = subprocess.run(
        [str(binary), tests, "--abort", "--reporter", "xml"],
        env={**os.environ, "ELECTIONLAB_FEW_SEEDS": "1", **switch},
        capture_output=True,
        text=True,
        errors="replace",
        preexec_fn=_limit,
        check=False,
    )
    cases = re.findall(r'<TestCase name="([^"]*)"', done.stdout)
    # Not every protocol has golden runs of its own.
    return html.unescape(cases[-1]) if cases and done.returncode != 0 else ""


def examine(binary: Path, mutant: Mutant) -> Mutant:
    """Runs short tests first, and last those that compare hashes of whole runs."""
    long = "~[cost]~[liveness]~[fault]"
    for kind, tag in (("rule", f"{long}~[golden]"), ("rule", "~[golden]"), ("golden", "[golden]")):
        tests = f"[{mutant.protocol}]{OTHERS.get(mutant.protocol, '')}{tag}"
        mutant.test = failure(binary, tests, (mutant.protocol, mutant.number))
        if mutant.test:
            if failure(binary, re.sub(r'([,["\\])', r"\\\1", mutant.test)):
                raise SystemExit(f"without a mutant this test fails, too: {mutant.test}")
            mutant.killed_by = kind
            break
    return mutant


def row(name: str, mutants: list[Mutant]) -> str:
    """A line of the table."""
    kinds = [m.killed_by for m in mutants]
    counts = [len(kinds), kinds.count("rule"), kinds.count("golden"), kinds.count("")]
    return f"| {name} | {' | '.join(map(str, counts))} |"


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("protocols", nargs="*", help="default: all of tests/mutants")
    parser.add_argument("--short", action="store_true", help="a dozen mutants")
    parser.add_argument("--tree", type=Path, default=ROOT / "build/mutants", help="build folder")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="parallel processes")
    given = parser.parse_args()
    names = given.protocols or (SHORT if given.short else every_protocol())
    protocols = {name: read(name) for name in names}
    tree = given.tree.resolve()
    binary = build(tree, protocols, given.jobs)
    print("| protocol | mutants | a rule's test fails | only a golden run | survive |")
    print("|---|---:|---:|---:|---:|", flush=True)
    tried: list[Mutant] = []
    with ThreadPoolExecutor(given.jobs) as pool:
        for name, mutants in protocols.items():
            chosen = mutants[: SHORT.get(name, 5)] if given.short else mutants
            tried += pool.map(functools.partial(examine, binary), chosen)
            print(row(name, tried[-len(chosen) :]), flush=True)
    print(row("all", tried))
    (tree / "mutants.tsv").write_text(
        "".join(f"{m.protocol}\t{m.killed_by}\t{m.title}\t{m.test}\n" for m in tried), "utf-8"
    )
    survivors = [m for m in tried if not m.killed_by]
    for m in survivors:
        print(f"\n{m.protocol}: {m.title} {m.reason or 'NOT EXPLAINED'}")
    return 1 if any(not m.reason for m in survivors) else 0


if __name__ == "__main__":
    sys.exit(main())
