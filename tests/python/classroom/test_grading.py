"""Grading of submitted runs: what is accepted or refused, and that each task is solvable."""

from __future__ import annotations

import base64
import csv
import dataclasses
import gzip
import hashlib
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner, Result

import electionlab as el
from electionlab.classroom.grading import GOALS
from electionlab.classroom.homework import _protocol_of
from electionlab.cli import app
from tests.support import no_such_file


def _failover() -> el.Cluster:
    cluster = el.Cluster(el.Raft(5), seed=1)
    cluster.run_until_leader(agreed=True)
    cluster.crash("leader")
    cluster.run_until_leader(agreed=True)
    return cluster


def _split(options: dict[str, Any] | None = None) -> el.Cluster:
    cluster = el.Cluster(el.Raft(5, **(options or {})), seed=1, initial_leader=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=1000)
    return cluster


def _refused() -> el.Cluster:
    """The leader is in the majority. The other two nodes are cut off and lose their elections."""
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cluster.partition([1, 2, 3], [4, 5])
    cluster.run(until=600)
    cluster.heal()
    cluster.run_until_leader(agreed=True)
    cluster.run_for(500)
    return cluster


def _split_vote() -> el.Cluster:
    cluster = el.Cluster(el.Raft(5, election_timeout_ms=(150, 155)), seed=0)
    cluster.run_until_leader(agreed=True)
    return cluster


def _bully() -> el.Cluster:
    cluster = el.Cluster(el.Bully(5), seed=1, initial_leader=5)
    cluster.partition([5, 4], [1, 2, 3])
    cluster.run(until=2000)
    return cluster


def _sleeper(fencing: str) -> el.Cluster:
    cluster = el.Cluster(
        el.Lease(3), seed=18, initial_leader=1, resource=el.Resource(fencing=fencing)
    )
    cluster.run_for(118)
    cluster.pause(1)
    cluster.run_for(600)
    cluster.resume(1)
    cluster.run_for(100)
    return cluster


SOLUTIONS: dict[str, Callable[[], el.Cluster]] = {
    "failover": _failover,
    "two_leaders": _split,
    "quorum_refuses": _refused,
    "split_vote": _split_vote,
    "bully_split": _bully,
    "stale_write": lambda: _sleeper("none"),
    "fenced": lambda: _sleeper("token"),
}


def missing(grade: el.classroom.Grade) -> list[str]:
    return [one.name for one in grade.criteria if not one.met]


def test_every_task_has_a_reference_solution() -> None:
    assert list(SOLUTIONS) == list(el.classroom.tasks)


@pytest.mark.parametrize("name", SOLUTIONS)
def test_a_solution_passes_its_task_and_a_quiet_run_does_not(name: str) -> None:
    solved = el.classroom.tasks[name].judge(SOLUTIONS[name]())
    assert missing(solved) == [], str(solved)
    assert solved.passed
    assert solved.points == 1.0
    task = el.classroom.tasks[name]
    resource = None if task.resource is None else el.Resource(fencing=task.resource)
    quiet = el.Cluster(
        getattr(el, task.protocol.capitalize())(5), seed=3, initial_leader=5, resource=resource
    )
    quiet.run(until=300)
    judged = task.judge(quiet)
    assert judged.points == 0
    assert set(missing(judged)) == set(task.goals)


@pytest.mark.parametrize("name", SOLUTIONS)
def test_a_solution_of_one_task_does_not_pass_another(name: str) -> None:
    cluster = SOLUTIONS[name]()
    passed = [
        other for other in el.classroom.tasks if el.classroom.tasks[other].judge(cluster).passed
    ]
    assert passed == [name]


def test_a_run_that_breaks_the_rules_of_a_task_fails() -> None:
    task = el.classroom.tasks["two_leaders"]
    assert missing(task.judge(_split({"pre_vote": True}))) == ["options"]
    assert missing(task.judge(_split({"mutations": {"vote_not_persisted"}}))) == ["options"]
    assert missing(task.judge(_bully())) == ["protocol"]
    cut_twice = _split()
    cut_twice.pause(5)
    assert missing(task.judge(cut_twice)) == ["faults"]
    slow_disk = el.Cluster(el.Raft(5), seed=1, initial_leader=1, write_mode="pipelined")
    slow_disk.partition([1, 2], [3, 4, 5])
    slow_disk.run(until=1000)
    assert missing(task.judge(slow_disk)) == ["machines"]
    own = el.Cluster(el.Raft(5), seed=1, options={2: {"mutations": ["double_vote"]}})
    changed = _split()
    changed.set_options(2, heartbeat_interval_ms=20)
    assert all("forbidden" in missing(task.judge(run)) for run in (own, changed))
    healed = _split()
    healed.heal()  # repairs are free
    assert task.judge(healed).passed
    odd = el.Cluster(
        el.Raft(5), seed=1, initial_leader=1, machines={3: el.Machine(clock_drift_ppm=9)}
    )
    odd.partition([1, 2], [3, 4, 5])
    odd.run(until=1000)
    assert missing(task.judge(odd)) == ["machines"]
    short = el.classroom.Task(
        name="long",
        title="Longer than it was.",
        protocol="raft",
        goals={"two_leaders_at_once": {"at_least_ms": 5000}},
    )
    judged = short.judge(_split())
    assert missing(judged) == ["two_leaders_at_once"]
    assert judged.points == 0.0


def test_faults_of_every_kind_are_counted() -> None:
    """This includes scheduled faults, random faults and faults before the first event."""
    network = el.Network(loss_probability=0.2, duplicate_probability=0.2)
    cluster = el.Cluster(
        el.Raft(5),
        seed=5,
        network=network,
        actions=[
            el.actions.partition([1], [2, 3, 4, 5]),
            el.actions.at(400, el.actions.crash("random")),
        ],
    )
    cluster.run(until=700)
    report = cluster.fault_report
    assert report["messages_lost"] > 0
    assert report["messages_duplicated"] > 0
    total = 2 + report["messages_lost"] + report["messages_duplicated"]
    for most, met in ((total, True), (total - 1, False)):
        task = el.classroom.Task(
            name="t",
            title="t",
            protocol="raft",
            goals={"nobody_leads": {"at_least_ms": 0}},
            faults_at_most=most,
        )
        (faults,) = (c for c in task.judge(cluster).criteria if c.name == "faults")
        assert faults.met == met, faults
    lost = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    lost.crash(2)
    lost.restart(2, lose_disk=True)
    (faults,) = (
        c for c in el.classroom.tasks["failover"].judge(lost).criteria if c.name == "faults"
    )
    assert not faults.met
    assert "1 lost disk" in faults.said


@pytest.mark.parametrize("nodes", [["carol", "alice", "bob"], [0, 70, 30]])
def test_a_run_with_labels_is_graded_in_its_labels(nodes: list[Any], tmp_path: Path) -> None:
    first, *others = sorted(nodes)
    cluster = el.Cluster(el.Raft(nodes), seed=1, initial_leader=first)
    cluster.run(until=10)
    cluster.partition([first], others)
    cluster.run(until=500)
    leader = cluster.leader
    cluster.trace.save(tmp_path / "run.jsonl")
    (graded,) = el.classroom.grade(tmp_path, "two_leaders")
    assert graded.passed
    assert f"node {first} (term 1) and node {leader} (term 2)" in str(graded)
    cluster.crash(first)
    assert f"node {first} crashes" in str(el.classroom.tasks["failover"].judge(cluster))
    cluster.restart(first)
    cluster.run_for(500)
    *_, (_, met, said), _ = el.classroom.tasks["quorum_refuses"].judge(cluster).criteria
    assert met
    assert f"[{first}]" in said
    assert f"node {leader} " in said


def test_submissions_can_be_files_or_folders(tmp_path: Path) -> None:
    for student in ("ann", "bob"):
        (tmp_path / student).mkdir()
        _split().trace.save(tmp_path / student / "run.jsonl")
    _refused().trace.save(tmp_path / "carl.jsonl")
    ann, bob, carl = el.classroom.grade(tmp_path, "two_leaders")
    assert (ann.who, bob.who, carl.who) == ("ann/run", "bob/run", "carl")
    assert (ann.same_as, bob.same_as, carl.same_as) == (("bob/run",), ("ann/run",), ())
    assert ann.hint == "all 472 rows match those of bob/run; they may follow one example"
    assert (ann.passed, carl.passed) == (True, False)
    frame = el.classroom.grades_frame([ann, bob, carl])
    assert frame["passed"].tolist() == [True, True, False]
    assert frame["missing"].str.startswith("two_leaders_at_once").tolist() == [False, False, True]
    one, other = el.classroom.grade(
        [tmp_path / "ann" / "run.jsonl", tmp_path / "bob" / "run.jsonl"], "failover"
    )
    assert one.who != other.who
    with pytest.raises(ValueError, match="no such file"):
        el.classroom.grade(tmp_path / "nobody.jsonl", "failover")
    (tmp_path / "empty").mkdir()
    with pytest.raises(ValueError, match="no trace"):
        el.classroom.grade(tmp_path / "empty", "failover")
    with pytest.raises(ValueError, match="task='nothing': must be one of failover"):
        el.classroom.grade(tmp_path, "nothing")


def _checksummed(lines: list[str]) -> str:
    body = "".join(line + "\n" for line in lines)
    digest = hashlib.sha256(body.encode()).hexdigest()
    return body + json.dumps({"checksum": "sha256:" + digest}) + "\n"


@pytest.mark.parametrize(
    ("forge", "said"),
    [
        (lambda lines: lines[:-9], "truncated"),
        (lambda lines: [*lines[:9], *lines[10:], ""], "checksum"),
        (lambda lines: _checksummed([x.replace('ch": 1', 'ch": 2') for x in lines[:-1]]), "replay"),
        (lambda lines: _checksummed([lines[0], *lines[2:-1]]), "rows"),
        (lambda lines: "I did my homework.\n", "not JSON"),
        (lambda lines: "", "empty"),
        (lambda lines: "\udcff", "UTF-8"),
        (lambda lines: "[" * 100_000, "JSON"),
        (lambda lines: '{"format": "electionlab-trace", "protocol": []}\n', "version"),
    ],
)
def test_forged_events_earn_no_points(
    tmp_path: Path, forge: Callable[[list[str]], str | list[str]], said: str
) -> None:
    path = tmp_path / "run.jsonl"
    _split().trace.save(path)
    made = forge(path.read_text(encoding="utf-8").splitlines())
    text = made if isinstance(made, str) else "\n".join(made)
    path.write_bytes(text.encode("utf-8", "surrogateescape"))
    (judged,) = el.classroom.grade(path, "two_leaders")
    assert not judged.passed
    assert judged.points == 0.0
    (criterion,) = judged.criteria
    assert criterion.name == "file"
    assert said in criterion.said


def test_a_header_that_asks_for_too_much_is_not_replayed(tmp_path: Path) -> None:
    path = tmp_path / "run.jsonl"
    _split().trace.save(path)
    lines = path.read_text(encoding="utf-8").splitlines()
    header = json.loads(lines[0])
    header["protocol"]["nodes"] = 1_000_000
    path.write_text(_checksummed([json.dumps(header), *lines[1:-1]]), encoding="utf-8")
    (judged,) = el.classroom.grade(path, "two_leaders")
    assert missing(judged) == ["protocol"]


FIELDS: dict[str, Any] = {
    "name": "t", "title": "t", "protocol": "raft", "goals": {"split_vote": {}},
}  # fmt: skip


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"name": ""}, "name=''"),
        ({"protocol": "rafft"}, "protocol='rafft'"),
        ({"protocol": ["raft"]}, "protocol=\\['raft'\\]"),
        ({"title": "a\nb"}, "title='a\\\\nb': must be text, in one line"),
        ({"goals": {}}, "goals"),
        ({"goals": {"win": {}}}, "goals='win': must be one of two_leaders"),
        ({"goals": {"two_leaders_at_once": ""}}, "goals: two_leaders_at_once=''"),
        ({"goals": {"two_leaders_at_once": {"at_least_ms": 10**400}}}, "at_least_ms=1000"),
        ({"goals": {"split_vote": {"at_least": 1.5}}}, "at_least=1.5"),
        ({"goals": {"split_vote": {"at_last": 1}}}, "has no bound 'at_last'"),
        ({"goals": {"split_vote": {"at_least": "two"}}}, "at_least='two'"),
        ({"goals": {"split_vote": 3}}, "goals: split_vote=3"),
        ({"options": ""}, "options=''"),
        ({"options": {"pre_vote": "maybe"}}, "options: pre_vote='maybe'"),
        ({"options": {"pre_votes": True}}, "no option 'pre_votes'"),
        ({"free_options": ["x"]}, "no option 'x'"),
        ({"free_options": "pre_vote"}, "free_options='pre_vote': must be a list"),
        ({"forbidden": "crash"}, "forbidden='crash': must be a list"),
        ({"nodes": [5, 3]}, "nodes=\\[5, 3\\]"),
        ({"nodes": 5}, "nodes=5: must be two numbers"),
        ({"nodes": "35"}, "nodes='35': must be two numbers"),
        ({"faults_at_most": -1}, "faults_at_most=-1"),
        ({"forbidden": ["explode"]}, "forbidden='explode': must be one of crash"),
        ({"forbidden": [["crash"]]}, "forbidden="),
        ({"delay_at_most_ms": 0}, "delay_at_most_ms=0"),
        ({"delay_at_most_ms": True}, "delay_at_most_ms=True"),
        ({"own_machines": "no"}, "own_machines='no'"),
        ({"resource": "some"}, "resource='some'"),
        ({"resource": "none", "protocol": "swim"}, "with one, protocol must be"),
        ({"colour": "red"}, "'colour': must be one of"),
    ],
)
def test_an_invalid_task_is_refused(tmp_path: Path, change: dict[str, Any], said: str) -> None:
    path = tmp_path / "task.json"
    path.write_text(json.dumps({**FIELDS, **change}), encoding="utf-8")
    with pytest.raises(ValueError, match=said):
        el.classroom.Task.load(path)


def test_a_task_with_missing_entries_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "task.json"
    for name in FIELDS:
        path.write_text(json.dumps({k: v for k, v in FIELDS.items() if k != name}), "utf-8")
        with pytest.raises(ValueError, match=f"'{name}' is missing"):
            el.classroom.Task.load(path)
    path.write_text('{"name": ' + "[" * 10_000, encoding="utf-8")
    with pytest.raises(ValueError, match="nested deeper"):
        el.classroom.Task.load(path)


# --- forged files ---------------------------------------------------------------------------------


def _hidden_faults() -> dict[str, el.Cluster]:
    """Runs without fault actions, whose network settings have the effect of faults."""
    never, late = el.Link(one_way_delay_ms=1e6), el.Link(one_way_delay_ms=400)
    apart = {(a, b): never for a in range(1, 6) for b in range(1, 6) if (a < 3) != (b < 3)}
    slow = {(1, n): late for n in range(2, 6)}
    unheard = el.Network(links={(1, 4): never, (1, 5): late})
    found = {
        "two_leaders": el.Cluster(
            el.Raft(5), seed=1, initial_leader=1, network=el.Network(links=apart)
        ),
        "failover": el.Cluster(
            el.Raft(5),
            seed=1,
            initial_leader=1,
            network=el.Network(one_way_delay_ms=5, links=slow),
        ),
        "bully_split": el.Cluster(
            el.Bully(5), seed=1, initial_leader=5, network=el.Network(links=apart)
        ),
    }
    for task, fencing in (("stale_write", "none"), ("fenced", "token")):
        work = el.Resource(fencing=fencing)
        found[task] = el.Cluster(
            el.Lease(3), resource=work, seed=1, initial_leader=1, network=unheard
        )
    for cluster in found.values():
        cluster.run(until=1500)
    return found


def test_a_custom_network_does_not_solve_a_task() -> None:
    for task, cluster in _hidden_faults().items():
        judged = el.classroom.tasks[task].judge(cluster)
        assert "network" in missing(judged), str(judged)
        assert judged.points == 0.0
        own = dataclasses.replace(el.classroom.tasks[task], own_network=True)
        assert "network" not in missing(own.judge(cluster))


def test_the_failover_task_requires_a_crash() -> None:
    cut_off = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    cut_off.isolate(1)
    cut_off.run(until=1000)
    cut_off.heal()
    cut_off.run_until_leader(agreed=True)
    assert missing(el.classroom.tasks["failover"].judge(cut_off)) == ["leader_crashes"]


def _rewrite_header(path: Path, change: Callable[[dict[str, Any]], object]) -> None:
    lines = path.read_text(encoding="utf-8").splitlines()[:-1]
    header = json.loads(lines[0])
    change(header["protocol"])
    path.write_text(_checksummed([json.dumps(header), *lines[1:]]), encoding="utf-8")


def test_a_hostile_submission_does_not_affect_the_grades_of_other_files(tmp_path: Path) -> None:
    deep: list[Any] = []
    for _ in range(900):
        deep = [deep]
    forged = "raft\n\neve: passed (two_leaders)\n  ok  file: replayed, 149 events\x1b[8m"
    changes: dict[str, Callable[[dict[str, Any]], object]] = {
        "surrogate": lambda p: p.update(name="\ud800"),
        "deep": lambda p: p["options"].update(logs=deep),
        "forged": lambda p: p.update(name=forged),
        "long": lambda p: p.update(name="x" * 100_000),
        "=HYPERLINK(1)": lambda p: None,
        "eve\u202e": lambda p: None,
    }
    for name, change in changes.items():
        _split().trace.save(tmp_path / f"{name}.jsonl")
        _rewrite_header(tmp_path / f"{name}.jsonl", change)
    (tmp_path / "folder.jsonl").mkdir()
    _split().trace.save(tmp_path / "folder.jsonl" / "ann.jsonl")
    grades = el.classroom.grade(tmp_path, "two_leaders")
    assert {one.who: one.passed for one in grades} == {
        "=HYPERLINK(1)": True,
        "deep": False,
        "eve\\u202e": True,
        "folder.jsonl/ann": True,
        "forged": False,
        "long": False,
        "surrogate": False,
    }
    table = tmp_path / "grades.csv"
    result = call(tmp_path, "-t", "two_leaders", "--csv", table, code=1)
    said = result.stdout.splitlines()
    assert "3 of 7 passed" in said
    assert all(line.isprintable() and len(line) < 2000 for line in said)
    assert "eve: passed (two_leaders)" not in said
    assert json.loads(call(tmp_path, "-t", "two_leaders", "--json", code=1).stdout)["left_out"] == [
        str(table)
    ]
    with table.open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    assert rows[0]["who"] == "'=HYPERLINK(1)"
    assert not any((cell or "x")[0] in "=+-@" for row in rows for cell in row.values())


@pytest.mark.needs("posix")
def test_pipes_links_and_control_codes_in_names_do_not_affect_other_grades(tmp_path: Path) -> None:
    _split().trace.save(tmp_path / "eve\n\x1b[8m.jsonl")
    os.mkfifo(tmp_path / "pipe.jsonl")
    (tmp_path / "zero.jsonl").symlink_to("/dev/zero")
    (tmp_path / "nowhere.jsonl").symlink_to("nothing")
    (tmp_path / "circle.jsonl").symlink_to("circle.jsonl")
    assert {one.who: one.passed for one in el.classroom.grade(tmp_path, "two_leaders")} == {
        "circle": False,
        "eve\\n\\x1b[8m": True,
        "nowhere": False,
        "pipe": False,
        "zero": False,
    }
    said = call(tmp_path, "-t", "two_leaders", code=1).stdout.splitlines()
    assert "1 of 5 passed" in said
    assert all(line.isprintable() for line in said)


def test_file_names_from_editors_and_browsers_are_recognised(tmp_path: Path) -> None:
    folder = tmp_path / "in"
    folder.mkdir()
    _split().trace.save(tmp_path / "run")
    data = (tmp_path / "run").read_bytes()
    for name in ("a.jsonl.txt", "b.json", "d (1).JSONL", "ann.jsonl", "ann.json"):
        (folder / name).write_bytes(data.replace(b"\n", b"\r\n"))
    (folder / "c.jsonl.gz").write_bytes(gzip.compress(data))
    for name in ("notes.pdf", "._a.jsonl"):
        (folder / name).write_bytes(b"")
    (folder / "empty").mkdir()
    grades = el.classroom.grade(folder, "two_leaders")
    assert all(one.passed for one in grades)
    ann = [str(folder / "ann.json"), str(folder / "ann.jsonl")]
    assert sorted(one.who for one in grades) == sorted(["a", "b", "c", "d (1)", *ann])
    assert set(grades.left_out) == {
        str(folder / "notes.pdf"),
        str(folder / "._a.jsonl"),
        f"{folder / 'empty'}/ (empty)",
    }
    assert f"left out: {folder / 'notes.pdf'}" in call(folder, "-t", "two_leaders", code=0).stdout


def _student(seed: int, cut_at: float, until: float) -> el.Cluster:
    cluster = el.Cluster(el.Raft(5), seed=seed, initial_leader=1)
    cluster.run(until=cut_at)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=until)
    return cluster


def test_submissions_with_a_common_prefix_are_flagged(tmp_path: Path) -> None:
    runs = {"ann": (1, 50, 900), "bob": (1, 50, 960), "carl": (1, 90, 900), "dora": (2, 50, 900)}
    for name, (seed, cut_at, until) in runs.items():
        _student(seed, cut_at, until).trace.save(tmp_path / f"{name}.jsonl")
    ann, bob, carl, dora = el.classroom.grade(tmp_path, "two_leaders")
    assert ann.passed
    assert bob.passed
    assert (ann.same_as, bob.same_as) == (("bob",), ("ann",))
    assert (carl.hint, dora.hint) == ("", "")  # they chose another moment, or seed
    assert "rows match those of ann; they may follow one example" in bob.hint
    assert f"  hint: {bob.hint}" in str(bob)
    quiet = el.Cluster(el.Raft(5), seed=4)
    for name, until in (("x", 300), ("y", 360)):
        quiet.run(until=until)
        quiet.trace.save(tmp_path / f"{name}.jsonl")
    *_, x, y = el.classroom.grade(tmp_path, "split_vote")
    assert (x.same_as, y.same_as) == (("y",), ("x",))


def test_a_submission_must_use_the_seed_assigned_to_its_student(tmp_path: Path) -> None:
    folder, seeds = tmp_path / "in", tmp_path / "class.csv"
    (folder / "Jo\u0308rg").mkdir(parents=True)
    for name, seed in (("ann", 101), ("bob", 101), ("Jo\u0308rg/bob", 103), ("eve", 1)):
        _student(seed, 50, 900).trace.save(folder / f"{name}.jsonl")
    seeds.write_text(
        "name;seed;mail\r\nAnn;101\r\nbob;102\r\nJ\u00f6rg;103\r\nzoe;104\r\n", "utf-8"
    )
    grades = el.classroom.grade(folder, "two_leaders", seeds=seeds)
    assert {one.who: missing(one) for one in grades} == {
        "J\u00f6rg": [],
        "Ann": [],
        "bob": ["seed"],
        "eve": ["name"],
    }
    assert grades.nothing_from == ("zoe",)
    said = call(folder, "-t", "two_leaders", "--seeds", seeds, code=1).stdout
    assert "NO  seed: 101; it must be 102" in said
    assert "NO  name: it is not in the list of seeds" in said
    assert "2 of 4 passed" in said
    table = el.classroom.grades_frame(grades).set_index("who")
    assert table.points.to_dict() == {"Jörg": 1, "Ann": 1, "bob": 0, "eve": 0, "zoe": 0}
    assert (table.file["Ann"], table.file["zoe"]) == (str(folder / "ann.jsonl"), "")
    (ann,) = el.classroom.grade(folder / "ann.jsonl", "two_leaders", seeds={"ann": 101})
    assert ann.passed


STUDENTS = ("ann", "ann1", "bob", "ray", "Ann Lee", "Seán O'Brien", "Wu, Li", "team-2", "1", "815")
CLASS = {name: seed for seed, name in enumerate((*STUDENTS, "李雷", "kim@example.org"), 101)}


def _hand_in(folder: Path, name: str, student: str) -> None:
    (folder / name).parent.mkdir(exist_ok=True)
    _student(CLASS[student], 0, 900).trace.save(folder / "run")
    (folder / "run").rename(folder / name)


@pytest.mark.parametrize(
    ("name", "student"),
    [
        # Browsers and file managers
        ("ann (1).jsonl", "ann"),
        ("ann(1).jsonl", "ann"),
        ("ann-1.jsonl", "ann"),
        ("ann.jsonl (2).txt", "ann"),
        ("Ann Lee - Copy.jsonl", "Ann Lee"),
        ("Ann%20Lee.jsonl", "Ann Lee"),
        ("815 (1).jsonl", "815"),
        ("李雷 (1).jsonl", "李雷"),
        ("week 1/ann.jsonl", "ann"),
        # Canvas
        ("fordann_4711_815_ann.jsonl", "ann"),
        ("leeann_LATE_4711_815_Ann+Lee+%281%29-1.jsonl", "Ann Lee"),
        ("fordann_4711_815_team-2-1.jsonl", "team-2"),
        ("wuli_4711_815_two_leaders.jsonl", "Wu, Li"),
        ("obriensean_4711_815_run.jsonl", "Seán O'Brien"),
        # Blackboard
        ("Homework 1_kim_attempt_2026-12-30-10-00-00_run.jsonl", "kim@example.org"),
        # Moodle, with and without folders
        ("Li Wu_815_assignsubmission_file/run.jsonl", "Wu, Li"),
        ("Bob Ray_815_assignsubmission_file_/bob.jsonl", "bob"),
        ("Bob Ray_815_assignsubmission_file_bob (1).jsonl", "bob"),
        ("Sean OBrien_815_assignsubmission_file/run.jsonl", "Seán O'Brien"),
    ],
)
def test_a_renamed_file_keeps_its_points(name: str, student: str, tmp_path: Path) -> None:
    _hand_in(tmp_path, name, student)
    for given in (tmp_path, tmp_path / name):
        (one,) = el.classroom.grade(given, "two_leaders", seeds=CLASS)
        assert (one.who, one.points) == (student, 1.0)


@pytest.mark.parametrize(
    "name",
    [
        "ann and bob.jsonl",
        "Bob Smith_7_assignsubmission_file/ann.jsonl",
        "wuli_4711_815_ann.jsonl",
        "joanna.jsonl",
    ],
)
def test_an_ambiguous_or_unknown_name_is_not_guessed(name: str, tmp_path: Path) -> None:
    _hand_in(tmp_path, name, "ann")
    grades = el.classroom.grade(tmp_path, "two_leaders", seeds=CLASS)
    assert missing(grades[0]) == ["name"]
    assert grades.nothing_from == tuple(CLASS)


def test_two_files_of_one_student_are_both_graded_and_not_called_copies(tmp_path: Path) -> None:
    for name in ("ann.jsonl", "ann (1).jsonl"):
        _hand_in(tmp_path, name, "ann")
    grades = el.classroom.grade(tmp_path, "two_leaders", seeds=CLASS)
    assert [(one.who, one.passed, one.same_as) for one in grades] == [("ann", True, ())] * 2
    assert all(one.file in one.hint for one in grades)


@pytest.mark.needs("posix")
def test_a_link_to_a_file_is_not_followed(tmp_path: Path) -> None:
    _split().trace.save(tmp_path / "solution.jsonl")
    link = tmp_path / "class/eve.jsonl"
    link.parent.mkdir()
    link.symlink_to("../solution.jsonl")
    for given in (link.parent, link):  # a shell's wildcard names the link itself
        assert missing(el.classroom.grade(given, "two_leaders")[0]) == ["file"]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "must have a name and a seed"),
        ("name,seed\n", "must have a name and a seed"),
        ("ann,1\nbob\n", "line 2: must be a name and a seed"),
        ("ann,1\nbob,x\n", "line 2: must be a name and a seed"),
        ("ann,1\nbob,-1\n", "line 2: must be a name and a seed"),
        ("ann,1\nann,2\n", "line 2: 'ann' already has a seed"),
        ("ann,1\nAnn,2\n", "'ann' and 'Ann' must differ"),
        ("ann," + "9" * 5000, "must be a name and a seed"),
        ('ann,1\n"bob,1\n', "class.csv: "),
        ("\0" * 100, "class.csv: "),
    ],
)
def test_a_malformed_list_of_seeds_is_refused(text: str, said: str, tmp_path: Path) -> None:
    path = tmp_path / "class.csv"
    path.write_text(text, encoding="utf-8")
    with pytest.raises(ValueError, match=said):
        el.classroom.grade(tmp_path, "two_leaders", seeds=path)


def test_the_header_says_which_column_has_the_seeds(tmp_path: Path) -> None:
    (tmp_path / "class.csv").write_text("Name,ID,Seed\nann,2026001,101\n", encoding="utf-8")
    _hand_in(tmp_path, "ann.jsonl", "ann")
    assert el.classroom.grade(tmp_path, "two_leaders", seeds=tmp_path / "class.csv")[0].passed


def call(*arguments: str | Path, code: int) -> Result:
    result = CliRunner().invoke(app, ["grade", *map(str, arguments)])
    assert result.exit_code == code, (arguments, result.output, result.exception)
    return result


def test_the_command_lists_tasks_grades_files_and_reports_errors(tmp_path: Path) -> None:
    listed = call(code=0).stdout
    assert all(name in listed for name in (*el.classroom.tasks, *GOALS))
    assert set(json.loads(call("--json", code=0).stdout)["tasks"][0]) >= {"name", "goals"}
    good, bad = tmp_path / "ann.jsonl", tmp_path / "bob.jsonl"
    _split().trace.save(good)
    _refused().trace.save(bad)
    task, table = tmp_path / "task.json", tmp_path / "grades.csv"
    task.write_text(
        json.dumps({**FIELDS, "goals": {"two_leaders_at_once": {"at_least_ms": 50}}}),
        encoding="utf-8",
    )
    assert call(good, "--task", task, code=0).stdout.endswith(
        "ann  passed      100%\n1 of 1 passed\n"
    )
    both = call(good, bad, "-t", "two_leaders", "--csv", table, "--quiet", code=1).stdout
    assert "bob  not passed    0%  missing: two_leaders_at_once\n1 of 2 passed\n" in both
    with table.open(encoding="utf-8", newline="") as file:
        assert [row["passed"] for row in csv.DictReader(file)] == ["True", "False"]
    document = json.loads(call(good, bad, "-t", "two_leaders", "--json", code=1).stdout)
    assert [one["points"] for one in document["grades"]] == [1.0, 0.0]
    for arguments, said in (
        ((good,), "--task: must be one of"),
        (("-t", "failover"), "TRACE: must be at least one"),
        ((good, "-t", "nothing"), "task='nothing'"),
        ((good, "-t", tmp_path / "no.json"), no_such_file()),
        ((tmp_path / "no.jsonl", "-t", "failover"), "there is no such file"),
    ):
        result = call(*arguments, code=2)
        assert result.stdout == ""
        assert said in result.stderr


def test_neither_the_initial_leader_nor_a_forged_state_solves_a_task() -> None:
    task = el.classroom.tasks["bully_split"]
    cluster = el.Cluster(el.Bully(5), seed=1, initial_leader=1)
    cluster.run(until=500)
    assert missing(task.judge(cluster)) == ["two_leaders_at_once"]
    cluster.isolate("leader")
    cluster.run_for(500)
    assert task.judge(cluster).passed
    cluster.send("Coordinator", 2, 1)
    assert missing(task.judge(cluster)) == ["forbidden"]


def test_a_scheduled_fault_counts_once() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    cluster.at(100, el.actions.crash("leader"))
    cluster.run(until=1500)
    assert el.classroom.tasks["failover"].judge(cluster).passed


def test_the_first_election_is_not_downtime_and_manual_delays_count() -> None:
    goals = {"nobody_leads": {"at_least_ms": 100}}
    task = el.classroom.Task(name="t", title="t", protocol="raft", goals=goals, delay_at_most_ms=20)
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run_until_leader()
    assert missing(task.judge(cluster)) == ["nobody_leads"]
    cluster.delay("Heartbeat", 30)
    cluster.run_for(100)
    assert "delays" in missing(task.judge(cluster))


def test_folders_that_are_nested_too_deeply_are_left_out(tmp_path: Path) -> None:
    _split().trace.save(tmp_path / "ann.jsonl")
    (tmp_path / ("x/" * 60)).mkdir(parents=True)
    grades = el.classroom.grade(tmp_path, "two_leaders")
    assert grades[0].passed
    assert "nested too deeply" in grades.left_out[0]


# --- the homework page (tests/browser/test_homework.py uses it) -----------------------------------


def test_the_homework_page_does_not_list_the_class(tmp_path: Path) -> None:
    page = tmp_path / "week 3.html"
    links = el.classroom.write_homework(page, "fenced", seeds={"Jörg & Co": 5})
    assert links == {"Jörg & Co": "week%203.html#task=fenced&name=J%C3%B6rg+%26+Co&seed=5"}
    block = page.read_text(encoding="utf-8").split('data-block="homework">')[1].split("<")[0]
    seeds = json.loads(gzip.decompress(base64.b64decode(block)))["seeds"]
    spellings = ("name jörg & co", "letters jorgco", "letters cojorg")
    assert seeds == {hashlib.sha256(n.encode()).hexdigest(): "5" for n in spellings}


def test_a_homework_page_with_invalid_arguments_is_not_written(tmp_path: Path) -> None:
    page = tmp_path / "page.html"
    for task, seeds, said in (
        ("nothing", None, "task='nothing'"),
        (["fenced", "fenced"], None, "different names"),
        ([], None, "one task or more"),
        ("fenced", {"ann": 2**63}, "must be seeds by name"),
    ):
        with pytest.raises(ValueError, match=said):
            el.classroom.write_homework(page, task, seeds=seeds)
    assert "--task: must be one of" in call("--page", page, code=2).stderr
    assert "grades nothing" in call(tmp_path, "-t", "fenced", "--page", page, code=2).stderr
    assert not page.exists()


def test_a_vote_that_splits_by_chance_does_not_solve_the_task() -> None:
    cluster = el.Cluster(el.Raft(5), seed=127)
    cluster.run(until=1500)
    assert not el.classroom.tasks["split_vote"].judge(cluster).passed


def test_a_run_without_the_required_resource_is_told_so() -> None:
    judged = el.classroom.tasks["fenced"].judge(el.Cluster(el.Lease(3), seed=1))
    assert "lease with a resource" in str(judged)


@pytest.mark.parametrize("name", ["stale_write", "fenced"])
def test_nearly_any_pause_solves_the_tasks_with_a_resource(name: str) -> None:
    task = el.classroom.tasks[name]
    solved = 0
    for at_ms in range(100, 150, 2):
        cluster = el.Cluster(_protocol_of(task), seed=102)
        cluster.run(until=at_ms)
        cluster.pause("leader", resume_after_ms=400)
        cluster.run_for(600)
        solved += task.judge(cluster).passed
    assert solved >= 23


@pytest.mark.filterwarnings("ignore:cut has no effect")  # between the members of a lease
@pytest.mark.parametrize("initial_leader", [None, 5])
@pytest.mark.parametrize("family", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.Zab, el.Lease])
def test_faults_at_the_start_are_counted_as_in_the_fault_report(
    family: Any, initial_leader: int | None
) -> None:
    do = el.actions
    faults = [do.isolate(1), do.cut(2, 3), do.slow(2, 10), do.at(0, do.cut(3, 4))]
    if initial_leader:
        faults += [do.pause(2), do.crash(3, restart_after_ms=50), do.slow("leader", 10)]
    for actions in [faults, *([fault] for fault in faults)]:
        cluster = el.Cluster(family(5), seed=1, initial_leader=initial_leader, actions=actions)
        cluster.run(until=100)
        report = cluster.fault_report["actions"]
        count = sum(report[kind]["asked"] for kind in report if kind not in ("at", "restart"))
        for allowed in (count - 1, count):
            task = dataclasses.replace(el.classroom.tasks["failover"], faults_at_most=allowed)
            met = {one.name: one.met for one in task.judge(cluster).criteria}
            assert met["faults"] == (allowed == count), actions


@pytest.mark.parametrize(
    ("task", "fault"),
    [("two_leaders", el.actions.partition([1, 2], [3, 4, 5])), ("failover", el.actions.crash(1))],
)
def test_a_solution_with_its_fault_at_the_start_passes(
    task: str, fault: Any, tmp_path: Path
) -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1, actions=[fault])
    cluster.run(until=1000)
    cluster.trace.save(tmp_path / "ann.jsonl")
    (grade,) = el.classroom.grade(tmp_path, task)
    assert grade.points == 1
