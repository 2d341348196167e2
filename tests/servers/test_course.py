"""Tests the adapter for MIT's course with two programs that are no solutions of its homework."""

from __future__ import annotations

import contextlib
import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.tools.test_raft import course, course_probe, shrinking
from electionlab.tools.test_raft.judge import Judge
from electionlab.tools.test_raft.process import LimitError, Limits, Process, ProgramError
from electionlab.tools.test_raft.program import Program

pytestmark = pytest.mark.needs("posix")

LAYOUT = Path(__file__).with_name("course_layout")
TOY = Path(__file__).with_name("course_toy")


@pytest.fixture(scope="module", autouse=True)
def empty_cache(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Go's own cache stays, or each run would compile the standard library."""
    folder = tmp_path_factory.mktemp("cache")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(course, "cache_folder", lambda: folder)
        yield


def variant(source: Path, target: Path, *changes: tuple[str, str]) -> Path:
    shutil.copytree(source, target / "lab")
    (file,) = target.glob("lab/**/raft*/[rt]*.go")
    text = file.read_text()
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    file.write_text(text)
    return file.parent


def contents(folder: Path) -> dict[Path, bytes | None]:
    return {path: path.read_bytes() if path.is_file() else None for path in folder.rglob("*")}


def play(built: course.Built, restart: bool = True) -> tuple[Any, list[dict[str, Any]]]:
    """Gives two leaders in turn a value each, and returns the history and all messages."""
    with Program(built.command, env=built.env) as program:
        cluster = el.Cluster(program, seed=1)
        for value in (11, 12):
            cluster.run_for(2000)
            leader = cluster.leader
            cluster.command(leader, "Propose", value=value)
            cluster.run_for(300)
            if restart:
                cluster.crash(leader)
                cluster.restart(leader)
        cluster.run_for(2000)
        history = cluster.history
    assert history.broken is None
    sends = [sent for step in history.steps() for sent in step.answer.get("send", ())]
    return history, [sent["message"] for sent in sends]


def applied(history: Any) -> set[tuple[int, int]]:
    entries = [entry for step in history.steps() for entry in step.answer.get("apply", ())]
    return {(entry["index"], entry["value"]) for entry in entries}


def test_etcd_behind_the_interface_is_understood_and_its_folder_is_unchanged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    package = variant(LAYOUT, tmp_path)
    (package / "raft_test.go").write_text("package raft\nthis does not compile")
    (package / "test.go").write_text("package raft\ntype Test struct{ missing }")
    before = contents(tmp_path)
    monkeypatch.chdir(package)
    built = course.build(tmp_path)
    assert (built.notes, built.restarts) == ([], True)
    history, messages = play(built)
    assert Judge(3).read(history.steps()).gaps == {}
    assert applied(history) == {(2, 11), (4, 12)}
    assert [s.answer["last_log_index"] for s in history.steps() if "value" in s.request] == [2, 4]
    assert {step.answer["role"] for step in history.steps()} == {"follower", "candidate", "leader"}
    kinds = ("PreVote", "RequestVote", "AppendEntries", "Heartbeat")
    assert {m["kind"] for m in messages} == {kind + end for kind in kinds for end in ("", "Reply")}
    votes = [m for m in messages if m["kind"] == "RequestVote"]
    assert (votes[0]["last_log_index"], votes[0]["last_log_term"]) == (0, 0)
    assert (votes[-1]["last_log_index"], votes[-1]["last_log_term"]) == (4, votes[-1]["term"] - 1)
    assert play(built)[1] == messages
    monkeypatch.setattr(course, "_compile", None)
    assert course.build(package) == course.build(package.parent) == built
    assert contents(tmp_path) == before


def test_indexes_that_skip_no_ops_become_places_in_the_log(tmp_path: Path) -> None:
    built = course.build(variant(LAYOUT, tmp_path, ("countsNoOps = true", "countsNoOps = false")))
    history, _ = play(built)
    assert Judge(3).read(history.steps()).gaps == {}
    assert applied(history) == {(2, 11), (4, 12)}


@pytest.mark.parametrize(
    ("old", "new", "rule"),
    [
        ("", "", None),
        ("countsNoOps = true", "countsNoOps = false", None),
        ("Snapshot: args.Data", "Snapshot: nil", "no_crash"),
    ],
)
def test_snapshots_are_taken_and_judged(
    tmp_path: Path, old: str, new: str, rule: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shrinking, "WORK", 0)
    result = el.test_raft(variant(LAYOUT, tmp_path, (old, new)), schedule="late-snapshot", runs=1)
    assert (result.rule, result.unchecked) == (rule, {}), str(result)
    assert result.totals["snapshots"] > 0


def test_the_limits_hold_in_the_first_run(tmp_path: Path) -> None:
    package = variant(LAYOUT, tmp_path, ("package raft\n", "package raft // not in the cache\n"))
    with pytest.raises(LimitError):
        course.build(package, Limits(time_limit_s=0))


def test_a_solution_that_only_elects_and_does_not_persist(tmp_path: Path) -> None:
    changes = [(f"{name:11} = true", f"{name} = false") for name in ("hasLog", "persists")]
    built = course.build(variant(LAYOUT, tmp_path, *changes))
    assert any("persist" in note for note in built.notes)
    history, messages = play(built, restart=False)
    assert history.step.start["election_only"]
    assert {"RequestVote", "Heartbeat"} <= {message["kind"] for message in messages}
    result = el.test_raft(tmp_path, schedule="voter-restarts")
    assert (result.verdict, result.election_only, result.restarts) == ("unknown", True, False)


@pytest.mark.parametrize(
    ("samples", "expected"),
    [
        ([({".A": 1, ".B": 1}, 1), ({".A": 3, ".B": 3}, 3)], None),
        ([({".A": 1}, 1), ({".A": 1}, 1)], None),
        ([({".LastApplyIndex": 0}, 0), ({".LastApplyIndex": 1}, 3)], None),
        ([({".LogLen": 1, ".B": 0}, 0), ({".LogLen": 4, ".B": 3}, 3)], (".LogLen", -1)),
        ([({".LastLogIndex": 0, ".B": i}, i) for i in (0, 3)], (".LastLogIndex", 0)),
    ],
    ids=["ambiguous", "never varies", "misleading name", "name decides", "a bug stays visible"],
)
def test_a_field_is_left_out_unless_it_is_certain(samples: Any, expected: Any) -> None:
    found = course_probe._locate_number("last_log_index", samples, [])
    assert (found and (found["path"], found["add"])) == expected


def call(method: str, leads: bool, **known: Any) -> Any:
    return course_probe._Call({"method": method, "fields": {}}, 1, 1, leads, False, **known)


@pytest.mark.parametrize(
    ("yes", "no", "expected"),
    [
        ({".VoteGranted": 1}, {".VoteGranted": 0}, (".VoteGranted", [1])),
        ({".VoteGranted": 2}, {".VoteGranted": 1}, (".VoteGranted", [2])),
        ({".Info": "yes"}, {".Info": "too old"}, (".Info", ["yes"])),
        ({".Info": "yes", ".A": True}, {".Info": "too old", ".A": False}, (".A", [True])),
        ({".Info": ""}, {".Info": "too old"}, None),
        ({".Hint": 0}, {".Hint": 3}, None),
    ],
    ids=["a number", "an enum", "a text", "a flag comes first", "an empty text", "any number"],
)
def test_a_reply_need_not_say_yes_with_a_flag(yes: Any, no: Any, expected: Any) -> None:
    calls = [call("Ask", False, reply=reply, agreed=reply is yes) for reply in (yes, no)]
    found = course_probe._locate_flag("vote_granted", calls)
    assert (found and (found["path"], found["yes"])) == expected


def test_an_append_of_a_follower_is_no_vote_request() -> None:
    groups = course_probe._group_calls([call("AppendEntries", False), call("RequestVote", False)])
    assert [kind for kind, _ in groups.values()] == ["AppendEntries", "RequestVote"]


class Toy:
    def __init__(self, process: Process) -> None:
        self.process, self.now_ms = process, 0

    def ask(self, op: str, **fields: Any) -> dict[str, Any]:
        return self.process.ask(json.dumps({"op": op, "now_ms": self.now_ms, **fields}).encode())

    def at(self, now_ms: int) -> dict[str, Any]:
        self.now_ms = now_ms
        return self.ask("timer")


@contextlib.contextmanager
def toy(node: int = 1, seed: int = 1) -> Iterator[Toy]:
    built = course.build(TOY)
    with contextlib.closing(Process(built.command, built.env)) as process:
        started = Toy(process)
        assert started.ask("start", node=node, nodes=3, seed=seed, stored=None)["election_only"]
        yield started


def reported(answer: dict[str, Any]) -> list[str]:
    return [entry["value"] for entry in answer.get("apply", ())]


def test_the_habits_of_students(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """These checks share one test, so that parallel test processes build the toy only once."""
    monkeypatch.chdir(tmp_path)
    assert any("skeleton" in note for note in course.build(TOY).notes)
    draws = []
    for seed in (1, 1, 2):
        with toy(seed=seed) as node:
            draws.append(reported(node.ask("propose", value=1)))
    assert draws[0] == draws[1]
    assert [one != other for one, other in zip(draws[0], draws[2], strict=True)] == [True] * 7

    with toy() as caller, toy(node=2) as callee:
        assert reported(caller.ask("propose", value=2)) == ["true"], "one loop variable"

        # The caller holds its mutex, and the handler sleeps.
        (request,) = caller.ask("propose", value=3)["send"]
        assert "send" not in callee.ask("message", message=request["message"], **{"from": 1})
        (reply,) = callee.at(30)["send"]
        late = {"message": reply["message"], "from": 2}
        assert reported(caller.at(1990)) == []
        assert reported(caller.ask("message", **late)) == ["true", "42"]

        # This request is lost, and a copy of the earlier reply does not answer it.
        caller.ask("propose", value=3)
        assert reported(caller.ask("message", **late)) == reported(caller.at(3980)) == []
        assert reported(caller.at(3990)) == ["false", "0"]

        assert reported(caller.ask("propose", value=4)) == []
        assert reported(caller.at(4050)) == ["polled"]
    assert contents(tmp_path) == {}


def test_a_build_error_has_the_compilers_line(tmp_path: Path) -> None:
    package = variant(TOY, tmp_path, ("return 0, false", "return nonsense, false"))
    line = (package / "toy.go").read_text().partition("nonsense")[0].count("\n") + 1
    with pytest.raises(ProgramError, match=rf"raft/toy.go:{line}:\d+: undefined") as caught:
        course.build(package)
    assert caught.value.kind == "build"


def test_no_package_or_several_are_an_error(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="func Make"):
        course.build(tmp_path)
    packages = [variant(TOY, tmp_path / name) for name in ("ada", "bob")]
    with pytest.raises(ValueError, match="2 raft packages") as caught:
        course.build(tmp_path)
    assert all(str(package) in str(caught.value) for package in packages)
