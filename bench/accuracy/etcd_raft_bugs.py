"""Plants bugs in a copy of etcd's raft library, for raft_programs.py."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))  # for bench.servers

from bench.servers.harness import golang

#: Each bug: a file of the library, a place in it, and what replaces the place. In the replacement,
#: @ is the original text, and BUG is true if this bug is chosen.
BUGS = {
    "double vote": ("raft.go", "canVote :=", "@ BUG ||"),
    "vote cleared on stepping down": ("raft.go", "r.Term != term", "@ || BUG"),
    "vote not restored": ("raft.go", "r.Vote = state.GetVote()", "if !BUG { @ }"),
    "older term restored": (
        "raft.go",
        "r.Term = state.GetTerm()",
        "@; if BUG && r.Term > 2 { r.Term-- }",
    ),
    "vote for a stale log": ("raft.go", "r.raftLog.isUpToDate(candLastID)", "(@ || BUG)"),
    "logs compared by length": (
        "raft.go",
        "canVote && (",
        "@BUG && candLastID.index >= lastID.index || ",
    ),
    "refusals counted as votes": ("raft.go", "RecordVote(id, v", "@ || BUG"),
    "old votes counted": (
        "raft.go",
        "case m.GetTerm() < r.Term",
        "@ && !(BUG && m.GetType() == pb.MsgVoteResp)",
    ),
    "stale leader accepted": (
        "raft.go",
        "case m.GetTerm() < r.Term",
        "@ && !(BUG && m.GetType() == pb.MsgApp && r.state == StateFollower)",
    ),
    "stale leader's term adopted": (
        "raft.go",
        "case m.GetTerm() > r.Term",
        "@ || BUG && m.GetType() == pb.MsgHeartbeat",
    ),
    "mismatching append accepted": (
        "log.go",
        "!l.matchTerm(a.prev)",
        "@ && !(BUG && a.prev.index <= l.lastIndex())",
    ),
    "whole log acknowledged": (
        "raft.go",
        "m.GetCommit()); ok {",
        "@ if BUG { mlastIndex = r.raftLog.lastIndex() }",
    ),
    "log cut by a late append": (
        "log.go",
        "ci := l.findConflict(a.entries)",
        "@; if BUG && ci == 0 && len(a.entries) > 0 { ci = lastnewi }",
    ),
    "last entry lost in a restart": (
        "raft.go",
        "raftlog := newLogWithSize",
        "if s := c.Storage.(*MemoryStorage); BUG && len(s.ents) > 1 && "
        "s.lastIndex() > s.hardState.GetCommit() { s.ents = s.ents[:len(s.ents)-1] }; @",
    ),
    "commit without a quorum": (
        "raft.go",
        "defer traceCommit(r)",
        "@; if BUG { return r.raftLog.maybeCommit(entryID{r.Term, r.trk.Committed() + 1}) }",
    ),
    "commit of an old term": ("log.go", "l.matchTerm(at)", "(@ || BUG)"),
    "commit beyond the new entries": (
        "log.go",
        "l.commitTo(min(committed, lastnewi))",
        "@; if BUG { l.commitTo(min(committed, l.lastIndex())) }",
    ),
    "commit index going back": ("log.go", "l.committed < tocommit", "@ || BUG"),
    "commit beyond the log": (
        "log.go",
        "l.commitTo(min(committed, lastnewi))",
        "@; if BUG && committed > l.lastIndex() { l.committed = committed }",
    ),
}


def with_bugs(program: Path, folder: Path) -> Path:
    """Builds a program with a copy of the library, in which the variable BUG chooses a bug."""
    source = Path(shutil.copytree(program, folder / program.name))
    subprocess.run([golang.compiler()[0], "mod", "vendor"], cwd=source, check=True)
    library = (source / "vendor/go.etcd.io/raft/v3").rename(source / "raft")
    shutil.rmtree(source / "vendor")
    (library / "go.mod").write_text("module go.etcd.io/raft/v3\ngo 1.26\n")
    (library / "bug.go").write_text('package raft\nimport "os"\nvar bug = os.Getenv("BUG")\n')
    with (source / "go.mod").open("a") as file:
        file.write("replace go.etcd.io/raft/v3 => ./raft\n")
    for bug, (name, place, change) in BUGS.items():
        text = (library / name).read_text()
        assert text.count(place) == 1, bug
        planted = change.replace("BUG", f'(bug == "{bug}")').replace("@", place)
        (library / name).write_text(text.replace(place, planted))
    return golang.build(source)
