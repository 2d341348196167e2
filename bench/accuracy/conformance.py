"""Compares `electionlab conform` with the truth; docs/reference/conform.md has the results.

python bench/accuracy/conformance.py lab 440    # our own Raft under random faults
python bench/accuracy/conformance.py etcd 200   # runs of etcd's library; needs Go
python bench/accuracy/conformance.py bugs 50    # the same, with bugs planted in a copy of it
python bench/accuracy/conformance.py cuts 7     # recorded runs without each 7 lines in turn
python bench/accuracy/conformance.py lies 200   # recorded runs with one falsified field
"""

from __future__ import annotations

import collections
import gzip
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

import electionlab as el
from bench.servers.harness import golang
from electionlab.studies.soak_testing.nemesis import KINDS, fault_schedule

DRIVER = Path(__file__).with_name("etcd_raft_driver")
#: Recorded with the driver. A trace with a bug ends at the event that shows the bug.
TRACES = Path(__file__).parents[2] / "tests/data/conformance"
VARIANTS: list[dict[str, Any]] = [
    {},
    {"pre_vote": True, "check_quorum": True},
    {"leader_stickiness": True, "retry_interval_ms": 30, "backoff_limit_ms": 900},
    {"reads": "lease"},
    {"priorities": [3, 2, 1, 0], "priority_takeover": True},
    {"non_voters": [4], "witnesses": [3]},
    {"quorum": el.Quorum.weighted([2, 1, 1, 1])},
    {"failure_detector": True, "pre_vote": True},
    {"heartbeats_wait_for_disk": False, "election_timer_waits_for_disk": True},
    {"vote_requests_wait_for_disk": False},
    {"timeout_policy": "quantised", "leader_stickiness": True, "stickiness_by_ticks": True},
]

#: Each bug: the rule that should be named, a file of the library, a place in it, and what replaces
#: the place. In the replacement, @ is the original text, and BUG is true if this bug is chosen.
BUGS = {
    "double vote": ("one_vote_per_term", "raft.go", "canVote :=", "@ BUG ||"),
    "vote cleared on stepping down": (
        "one_vote_per_term", "raft.go", "r.Term != term", "@ || BUG"),
    "vote not restored": (
        "one_vote_per_term", "raft.go", "r.Vote = state.GetVote()", "if !BUG { @ }"),
    "older term restored": (
        "term_never_decreases", "raft.go", "r.Term = state.GetTerm()",
        "@; if BUG && r.Term > 2 { r.Term-- }"),
    "vote for a stale log": (
        "vote_for_up_to_date_log", "raft.go", "r.raftLog.isUpToDate(candLastID)", "(@ || BUG)"),
    "logs compared by length": (
        "vote_for_up_to_date_log", "raft.go", "canVote && (",
        "@BUG && candLastID.index >= lastID.index || "),
    "refusals counted as votes": (
        "leader_has_quorum", "raft.go", "RecordVote(id, v", "@ || BUG"),
    "old votes counted": (
        "leader_has_quorum", "raft.go", "case m.GetTerm() < r.Term",
        "@ && !(BUG && m.GetType() == pb.MsgVoteResp)"),
    "stale leader accepted": (
        "stale_term_rejected", "raft.go", "case m.GetTerm() < r.Term",
        "@ && !(BUG && m.GetType() == pb.MsgApp && r.state == StateFollower)"),
    "stale leader's term adopted": (
        "term_never_decreases", "raft.go", "case m.GetTerm() > r.Term",
        "@ || BUG && m.GetType() == pb.MsgHeartbeat"),
    "mismatching append accepted": (
        "log_matching", "log.go", "!l.matchTerm(a.prev)",
        "@ && !(BUG && a.prev.index <= l.lastIndex())"),
    "whole log acknowledged": (
        "log_matching", "raft.go", "m.GetCommit()); ok {",
        "@ if BUG { mlastIndex = r.raftLog.lastIndex() }"),
    "log cut by a late append": (
        "acknowledged_entries_kept", "log.go", "ci := l.findConflict(a.entries)",
        "@; if BUG && ci == 0 && len(a.entries) > 0 { ci = lastnewi }"),
    "last entry lost in a restart": (
        "acknowledged_entries_kept", "raft.go", "raftlog := newLogWithSize",
        "if s := c.Storage.(*MemoryStorage); BUG && len(s.ents) > 1 && "
        "s.lastIndex() > s.hardState.GetCommit() { s.ents = s.ents[:len(s.ents)-1] }; @"),
    "commit without a quorum": (
        "commit_has_quorum", "raft.go", "defer traceCommit(r)",
        "@; if BUG { return r.raftLog.maybeCommit(entryID{r.Term, r.trk.Committed() + 1}) }"),
    "joint commit by the new voters": (
        "commit_has_quorum", "raft.go", "defer traceCommit(r)",
        "@; if t := r.trk; BUG { t.Voters[1] = nil; "
        "return r.raftLog.maybeCommit(entryID{r.Term, t.Committed()}) }"),
    "commit of an old term": ("commit_in_own_term", "log.go", "l.matchTerm(at)", "(@ || BUG)"),
    "commit beyond the new entries": (
        "commit_follows_leader", "log.go", "l.commitTo(min(committed, lastnewi))",
        "@; if BUG { l.commitTo(min(committed, l.lastIndex())) }"),
    "commit index going back": (
        "commit_never_decreases", "log.go", "l.committed < tocommit", "@ || BUG"),
    "commit beyond the log": (
        "commit_within_log", "log.go", "l.commitTo(min(committed, lastnewi))",
        "@; if BUG && committed > l.lastIndex() { l.committed = committed }"),
    "overlapping changes": (
        "one_configuration_at_a_time", "raft.go", "alreadyPending :=", "@ !BUG &&"),
}  # fmt: skip


def run_with_faults(seed: int, ms: float = 3000, same_members: bool = False) -> el.Trace:
    """Runs one variant of either Raft under the random faults that it is meant to survive."""
    draw = random.Random(seed)
    options = dict(VARIANTS[seed // 2 % len(VARIANTS)])
    nodes = 4 if {"priorities", "witnesses", "quorum"} & set(options) else draw.randint(1, 5)
    spared = ["lost disk", *(["clock drift", "early timer"] if "reads" in options else [])]
    if seed % 2:
        options |= {"snapshot_threshold": draw.choice([0, 3]), "max_entries": draw.choice([1, 64])}
    protocol = (el.RaftLog if seed % 2 else el.Raft)(nodes, **options)
    faults = fault_schedule(
        protocol, protocol.labels, [kind for kind in KINDS if kind not in spared], ms, seed
    )
    if same_members:
        faults = [x for x in faults if not re.search("Voter|Learner|Member", str(dict(x)))]
    slow = [el.actions.set_disk(node, draw.choice([0, 30])) for node in range(1, nodes + 1)]
    cluster = el.Cluster(
        protocol,
        seed=seed,
        actions=[*slow, *faults],
        initial_leader=draw.choice([None, 1]),
        write_mode=draw.choice(["blocking", "pipelined"]),
    )
    cluster.run(until=ms)
    return cluster.trace


def lines_of(path: Path) -> list[str]:
    return gzip.decompress(path.read_bytes()).decode().splitlines()


def judged(lines: list[str], folder: Path, **options: Any) -> el.types.Conformance:
    (folder / "record").write_text("\n".join(lines), encoding="utf-8")
    return el.conform(folder / "record", **options)


def sampled(lines: list[str], share: float, seed: int) -> list[str]:
    """Leaves out a share of the lines, but never the header of a lab trace."""
    draw = random.Random(seed)
    return [line for line in lines if draw.random() > share or "electionlab-trace" in line]


def damaged(lines: list[str], seed: int) -> Iterator[tuple[str, list[str]]]:
    """Yields a record as it is, then with lines left out, fields left out and clocks skewed."""
    draw = random.Random(seed)
    header = lines[:1] if "electionlab-trace" in lines[0] else []
    body = lines[len(header) :]
    yield "complete", lines
    share = draw.choice([0.02, 0.1, 0.5, 0.9])
    yield "lines left out", sampled(lines, share, seed)

    def thinned(fields: dict[str, Any]) -> dict[str, Any]:
        needed = ("tag", "event", "name", "nid")
        return {k: v for k, v in fields.items() if k in needed or draw.random() > 0.1}

    yield "fields left out", header + [json.dumps(json.loads(x, object_hook=thinned)) for x in body]
    offsets: dict[Any, float] = collections.defaultdict(lambda: draw.uniform(0, share * len(body)))
    rows = map(json.loads, body)
    times = [
        i + offsets[r.get("node") or r.get("event", {}).get("nid")] for i, r in enumerate(rows)
    ]
    yield "clocks skewed", header + [line for _, line in sorted(zip(times, body, strict=True))]


def _accepts(records: Iterator[list[str]], folder: Path) -> bool:
    verdicts: collections.Counter[tuple[str, str]] = collections.Counter()
    events = 0
    for seed, lines in enumerate(records):
        for how, kept in damaged(lines, seed):
            result = judged(kept, folder)
            verdicts[how, result.verdict] += 1
            events += result.events * (how == "complete")
            if result.verdict == "invalid":
                print(f"seed {seed}, {how}: {result}")
    print(f"{events:,} events", *sorted(verdicts.items()), sep="\n")
    return ("complete", "unknown") not in verdicts and all(v != "invalid" for _, v in verdicts)


def _drive(program: Path, folder: Path, runs: int, bug: str = "") -> list[Path]:
    subprocess.run(
        [program, folder, "0", str(runs), "2000"],
        env={**os.environ, "BUG": bug},
        check=True,
        capture_output=bool(bug),
    )
    return [folder / f"{seed}.ndjson" for seed in range(runs)]


def with_bugs(program: Path, folder: Path, *tags: str) -> Path:
    """Builds a program with a copy of the library, in which the variable BUG chooses a bug."""
    source = Path(shutil.copytree(program, folder / program.name))
    subprocess.run([golang.compiler()[0], "mod", "vendor"], cwd=source, check=True)
    library = (source / "vendor/go.etcd.io/raft/v3").rename(source / "raft")
    shutil.rmtree(source / "vendor")
    (library / "go.mod").write_text("module go.etcd.io/raft/v3\ngo 1.26\n")
    (library / "bug.go").write_text('package raft\nimport "os"\nvar bug = os.Getenv("BUG")\n')
    with (source / "go.mod").open("a") as file:
        file.write("replace go.etcd.io/raft/v3 => ./raft\n")
    for bug, (_, name, place, change) in BUGS.items():
        text = (library / name).read_text()
        assert text.count(place) == 1, bug
        planted = change.replace("BUG", f'(bug == "{bug}")').replace("@", place)
        (library / name).write_text(text.replace(place, planted))
    return golang.build(source, tags)


def _bugs(runs: int, folder: Path) -> bool:
    program, caught = with_bugs(DRIVER, folder, "with_tla"), True
    for bug, (rule, *_) in BUGS.items():
        results = [el.conform(path) for path in _drive(program, folder, runs, bug)]
        named = collections.Counter(result.rule or result.verdict for result in results)
        others = {name: count for name, count in named.items() if name not in (rule, "valid")}
        print(f"| {bug} | `{rule}` | {named[rule]} |", others or "", flush=True)
        caught &= named[rule] > 0
    return caught


def _cuts(length: int, folder: Path) -> bool:
    verdicts: collections.Counter[str] = collections.Counter()
    for path in sorted(TRACES.glob("allowed_*")):
        lines = lines_of(path)[:1000]
        for cut in range(0, len(lines), length):
            result = judged(lines[:cut] + lines[cut + length :], folder)
            verdicts[result.verdict] += 1
            if result.rule:
                print(f"{path.name}, line {cut + 1}: {result}")
    print(verdicts)
    return "invalid" not in verdicts


def _lies(count: int, folder: Path) -> bool:
    starts = [lines_of(path)[:400] for path in sorted(TRACES.glob("allowed_*"))]
    draw, records = random.Random(0), []
    for _ in range(count):
        lines, place = draw.choice(starts), draw.randrange(40, 300)
        row = json.loads(lines[place])
        event = row["event"]
        fields = [(event, "log"), (event, "role"), *((event["state"], x) for x in event["state"])]
        fields += [(event["msg"], x) for x in ("term", "index", "reject") if "msg" in event]
        owner, name = draw.choice(fields)
        if name == "role":
            owner[name] = "StateCandidate" if owner[name] == "StateLeader" else "StateLeader"
        elif name == "vote":
            owner[name] = str(int(owner[name]) % 3 + 1)
        else:
            owner[name] = not owner[name] if name == "reject" else owner[name] + 3
        records.append([*lines[:place], json.dumps(row), *lines[place + 1 :]])
    for complete in (False, True):
        refused = sum(bool(judged(x, folder, complete=complete).rule) for x in records)
        print(f"{complete=}: {refused}")
    return True


def main(what: str, runs: int, folder: Path) -> bool:
    if what == "lab":
        traces = (run_with_faults(seed, same_members=seed % 3 == 0) for seed in range(runs))
        return _accepts((list(trace.file_lines()) for trace in traces), folder)
    if what == "etcd":
        paths = _drive(golang.build(DRIVER, tags=["with_tla"]), folder, runs)
        return _accepts((path.read_text().splitlines() for path in paths), folder)
    others = {"bugs": _bugs, "cuts": _cuts, "lies": _lies}
    return others[what](runs, folder)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(not main(sys.argv[1], int(sys.argv[2]), Path(scratch)))
