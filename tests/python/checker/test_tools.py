"""The tools around the checker: its commands, the matrix, shrinking, statistics, limits."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import networkx as nx
import psutil
import pytest

import electionlab as el
from electionlab.checker.fault_matrix import ROWS
from electionlab.checker.shrinking import Trials, by_hand, watch_for
from tests.python.cli.helpers import PNG, call, document, in_a_folder, refused
from tests.support import ROOT
from tests.waiting import DEADLINE_S, interrupted, read_until

__all__ = ["in_a_folder"]  # every test runs in a folder of its own

ONE_TERM = el.checker.Bounds(epoch=1, copies=1)


def explore(protocol: Any, bounds: el.checker.Bounds) -> tuple[Any, dict[str, Any], dict[str, int]]:
    """Records each step of a search. Returns its result, and the states and depths by their text.

    The depths come from networkx, so they are independent of the order of the search.
    """
    steps: list[tuple[el.checker.CheckedState, el.checker.CheckedState]] = []

    def record(before: el.checker.CheckedState, after: el.checker.CheckedState) -> bool:
        steps.append((before, after))
        return True

    result = el.check(protocol, [], between=[record], bounds=bounds, threads=1)
    assert result.exhausted
    assert len(steps) == result.transitions
    graph = nx.DiGraph((repr(before), repr(after)) for before, after in steps)
    states = {repr(state): state for step in steps for state in step}
    return result, states, nx.shortest_path_length(graph, source=repr(steps[0][0]))


# --- electionlab check ----------------------------------------------------------------------------


def test_check_reports_the_verdict_and_its_bounds() -> None:
    printed = call("check", "raft", "--epoch", "1", "--copies", "1").stdout
    assert (
        "nothing is violated within the bounds (epoch <= 1, copies <= 1); this proves nothing"
        in printed
    )
    assert "10,141 states, 45,018 steps between them, to depth 15" in printed


def test_check_prints_plots_and_saves_the_shortest_counterexample() -> None:
    result = call(
        "check",
        "raft",
        "-i",
        "one_leader_at_a_time",
        "--epoch",
        "2",
        "--copies",
        "1",
        "--plot",
        "run.png",
        "--save",
        "run.jsonl",
        code=1,
    )
    assert "one_leader_at_a_time, 6 steps:" in result.stdout
    assert "leads term 2" in result.stdout
    assert Path("run.png").read_bytes().startswith(PNG)
    assert "one_leader_at_a_time" in call("run", "run.jsonl", "--quiet", code=1).stdout


def test_check_prints_json() -> None:
    mutation = 'mutations=["double_vote"]'
    said = document(
        "check",
        "raft",
        "-o",
        mutation,
        "--epoch",
        "1",
        "--copies",
        "1",
        "--depth",
        "8",
        "--all",
        code=1,
    )
    assert said["violated"] is True
    assert {run["invariant"]: len(run["steps"]) for run in said["counterexamples"]} == {
        "one_vote_per_term": 3,
        "one_leader_per_epoch": 6,
    }
    fine = document("check", "le_lann", "--states", "10000")
    assert fine["proved"] is True
    assert fine["states"] == 436


def test_check_takes_its_timing_from_the_options() -> None:
    options = [
        f"--option={name}_timeout_ms={ms}"
        for name, ms in (("answer", 30), ("coordinator", 60), ("leader", 50))
    ]
    bully = [
        "check",
        "bully",
        *options,
        "-o",
        "heartbeat_interval_ms=30",
        "--tick",
        "5",
        "-i",
        "one_leader_at_a_time",
        "--crashes",
        "2",
        "--restarts",
        "0",
    ]
    assert document(*bully, "--delay", "5:10")["states"] == 4266
    assert document(*bully, "--delay", "5..10")["proved"] is True
    assert document(*bully, "--delay", "5:20", code=1)["depth"] == 27


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (["raft", "--losses", "few"], "--losses 'few': must be a whole number of at least 0, or"),
        (["raft", "--crashes", "99"], "--crashes=99: must be a whole number from 0 to 31"),
        (["raft", "--memory", "much"], "--memory 'much': must be a number of bytes such as"),
        (["raft", "--tick", "5"], "--tick: needs --delay as well"),
        (["raft", "--invariant", "peace"], "--invariant='peace': is unknown"),
        (["raft", "--network", "tube"], "--network='tube': must be one of"),
        (["raft", "--plot", "run.doc"], "--plot 'run.doc': must end in"),
        (["raft", "--depth=-1"], "--depth=-1: must be a whole number of at least 0"),
        (["rafft"], "rafft"),
    ],
)
def test_check_names_a_bad_option(arguments: list[str], says: str) -> None:
    assert says in refused("check", *arguments)


def test_check_accepts_the_flags_that_it_suggests() -> None:
    short = ["check", "raft", "--states", "100"]
    flags = re.findall(r"(--\w+) (\w+)", " ".join(document(*short)["suggestions"]))
    assert flags
    for flag in flags:
        assert not document(*short, *flag)["violated"]


def test_bounds_end_a_check_with_a_partial_result() -> None:
    said = document("check", "raft", "--memory", "2MB", "--threads", "1")
    assert said["bounds_hit"] == ["memory"]
    assert said["states"] > 1000
    assert not said["exhausted"]
    assert 2_000_000 <= said["peak_bytes"] < 6_000_000
    said = document("check", "raft", "--seconds", "0.01", "--threads", "1")
    assert said["bounds_hit"] == ["seconds"]


# --- Ctrl-C, kill, progress -----------------------------------------------------------------------

LONG = ["check", "raft", "-n", "5", "--crashes", "1", "--losses", "3", "--epoch", "9", "--json"]
MAIN = """
import io, signal, sys
class Terminal(io.TextIOWrapper):  # not every machine has one to lend
    def isatty(self):
        return True
sys.stderr = Terminal(sys.stderr.buffer, encoding="utf-8", write_through=True)
signal.signal(signal.SIGINT, signal.default_int_handler)  # ignored in the background
from electionlab.cli import main
main()
"""


@pytest.fixture
def long_check(tmp_path: Path) -> Iterator[tuple[subprocess.Popen[str], int]]:
    """Starts a check that would take hours, with a terminal for its progress line."""
    ours, theirs = os.pipe()
    process = subprocess.Popen(
        [sys.executable, "-c", MAIN, *LONG, "--threads", "2"],
        stdout=subprocess.PIPE,
        stderr=theirs,
        text=True,
        cwd=tmp_path,
        env=os.environ | {"TMPDIR": str(tmp_path)},
    )
    os.close(theirs)
    try:
        yield process, ours
    finally:
        process.kill()
        process.communicate()
        os.close(ours)


#: A progress line that reports at least 2,000 states.
PROGRESS_LINE = r"([2-9]|\d\d)(,\d{3})+ states, depth \d+, frontier [\d,]+, [\d.]+ [kMG]?B"


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_ctrl_c_ends_a_check_with_a_partial_result(
    long_check: tuple[subprocess.Popen[str], int],
) -> None:
    process, terminal = long_check
    read_until(terminal, PROGRESS_LINE)
    process.send_signal(signal.SIGINT)
    stdout, _ = process.communicate(timeout=DEADLINE_S)
    assert process.returncode == 130
    said = json.loads(stdout)
    assert said["interrupted"] is True
    assert said["states"] > 1000
    assert said["verdict"] == "nothing is violated so far, but the search was stopped"


@pytest.mark.slow
@pytest.mark.needs("linux")
def test_a_killed_check_leaves_nothing_behind(
    long_check: tuple[subprocess.Popen[str], int], tmp_path: Path
) -> None:
    process, terminal = long_check
    read_until(terminal, PROGRESS_LINE)
    # Since Python 3.14, tqdm's lock starts Python's resource tracker, which ends with its parent.
    children = [child.cmdline() for child in psutil.Process(process.pid).children()]
    assert [words for words in children if "resource_tracker" not in words[-1]] == []
    process.kill()
    assert process.wait(DEADLINE_S) == -signal.SIGKILL
    assert list(tmp_path.iterdir()) == []


def test_a_check_shows_a_progress_line(capsys: pytest.CaptureFixture[str]) -> None:
    el.check(el.Raft(3), bounds=el.checker.Bounds(states=50_000), progress=True)
    assert re.search(r"states, depth \d+, frontier [\d,]+, [\d.]+ [kM]?B", capsys.readouterr().err)
    with pytest.raises(ValueError, match="progress=3: must be True, False or a function"):
        el.check(el.LeLann(2), progress=3)  # type: ignore[arg-type]


# --- step invariants ------------------------------------------------------------------------------


def campaigns_only_without_leader(
    before: el.checker.CheckedState, after: el.checker.CheckedState
) -> bool:
    stood = any(
        a["role"] != "candidate" and b["role"] == "candidate"
        for a, b in zip(before.nodes, after.nodes, strict=True)
    )
    return not (stood and before.leaders)


def terms_do_not_fall(before: el.checker.CheckedState, after: el.checker.CheckedState) -> bool:
    pairs = zip(before.nodes, after.nodes, strict=True)
    return all(a["epoch"] <= b["epoch"] for a, b in pairs)


def test_only_the_last_step_of_a_counterexample_violates_a_step_invariant() -> None:
    result = el.check(
        el.Raft(3),
        [],
        between=[campaigns_only_without_leader, terms_do_not_fall],
        bounds=el.checker.Bounds(epoch=2, copies=1, depth=6),
        stop_at_first=False,
    )
    assert result.invariants == ["campaigns_only_without_leader", "terms_do_not_fall"]
    (run,) = result.counterexamples
    assert run.name == "campaigns_only_without_leader"
    assert len(run) == 4
    said = [
        campaigns_only_without_leader(a, b)
        for a, b in zip(run.states, run.states[1:], strict=False)
    ]
    assert said == [True, True, True, False]
    cluster = run.cluster()
    assert [cluster.node(n).role for n in (1, 2, 3)] == [n["role"] for n in run.states[-1].nodes]


def test_a_step_between_visited_states_is_checked_too() -> None:
    """A repeated heartbeat forms a cycle, so it reaches no new state."""

    def no_heartbeats_are_heard(
        before: el.checker.CheckedState, after: el.checker.CheckedState
    ) -> bool:
        return not (before.leaders and len(after.messages) < len(before.messages))

    run = el.check(
        el.Raft(2), [], between={"quiet": no_heartbeats_are_heard}, bounds=ONE_TERM
    ).counterexample
    assert run is not None
    assert run.name == "quiet"

    _, _, depths = explore(el.Raft(2), ONE_TERM)

    def only_when_new(before: el.checker.CheckedState, after: el.checker.CheckedState) -> bool:
        return depths[repr(after)] > depths[repr(before)] or no_heartbeats_are_heard(before, after)

    run = el.check(el.Raft(2), [], between=[only_when_new], bounds=ONE_TERM).counterexample
    assert run is not None
    assert run.steps[-1]["step"] == "deliver"
    assert run.steps[-1]["message"]["kind"] == "Heartbeat"


@pytest.mark.parametrize(
    ("given", "says"),
    [
        ({"between": {"x": lambda a, b: 1 / 0}}, "ZeroDivisionError: division by zero"),
        ({"between": {"x": lambda a, b: 3}}, r"<lambda>\(state, state\)=3: must be True or False"),
        ({"sometimes": {"x": lambda s: 1 / 0}}, "ZeroDivisionError"),
    ],
)
def test_step_predicates_that_raise_leave_a_partial_result(
    given: dict[str, Any], says: str
) -> None:
    with pytest.raises(el.checker.CheckError, match=says) as caught:
        el.check(el.Raft(3), [], bounds=ONE_TERM, **given)
    assert caught.value.result.states == 1
    assert caught.value.result.interrupted


def test_step_invariants_must_be_functions() -> None:
    with pytest.raises(ValueError, match=r"between=.*must be functions of two CheckedStates by"):
        el.check(el.Raft(3), between={"x": 3})  # type: ignore[dict-item]


class Growing(el.UserProtocol):
    """A protocol whose memory is not comparable, from the start or after the first message."""

    messages = ("Hello",)

    def __init__(self, nodes: int, *, at_start: bool) -> None:
        super().__init__(nodes)
        self.at_start = at_start

    def memory(self, node: int) -> dict[str, Any]:
        return {"kept": None}

    def on_start(self, ctx: Any) -> None:
        if self.at_start:
            ctx.memory["kept"] = object()
        ctx.broadcast("Hello")

    def on_message(self, ctx: Any, sender: int, message: Any) -> None:
        ctx.memory["kept"] = object()

    def view(self, ctx: Any) -> tuple[str, int, int]:
        return "follower", 0, 0


@pytest.mark.parametrize(("at_start", "states"), [(True, 0), (False, 1)])
def test_a_state_that_cannot_be_compared_raises_a_check_error(at_start: bool, states: int) -> None:
    with pytest.raises(
        el.checker.CheckError, match=r"memory\.kept=<object.*must be made of"
    ) as caught:
        el.check(Growing(2, at_start=at_start), [], bounds=el.checker.Bounds())
    assert caught.value.result.states == states
    assert caught.value.result.depth == 0


# --- shrinking ------------------------------------------------------------------------------------


def bully() -> el.Cluster:
    """A run in which the leader is cut off repeatedly, and the others elect a new one."""
    plan = el.actions.at_random(el.actions.partition(), every_ms=4000)
    return el.Cluster(el.Bully(5), seed=1, actions=[plan], one_leader_at_a_time=True)


def raft(seed: int) -> el.Cluster:
    plans = [
        el.actions.at_random(el.actions.crash("random"), every_ms=1400),
        el.actions.at_random(el.actions.partition(), every_ms=1800),
    ]
    return el.Cluster(
        el.Raft(5, mutations={"double_vote"}),
        seed=seed,
        actions=plans,
        network=el.Network(loss_probability=0.05),
    )


def lease() -> el.Cluster:
    """A run in which paused holders resume as leaders after their lease has moved on."""
    plan = el.actions.at_random(el.actions.pause("leader"), every_ms=4000)
    return el.Cluster(el.Lease(3), seed=1, actions=[plan], one_leader_at_a_time=True)


RUNS: list[tuple[Any, str, int, int]] = [
    (bully, "one_leader_at_a_time", 518, 1),
    (lambda: raft(2), "one_leader_per_epoch", 794, 10),
    (lease, "one_leader_at_a_time", 1388, 6),
]


@pytest.mark.slow
@pytest.mark.parametrize(("make", "invariant", "before", "after"), RUNS)
def test_shrinking_gives_a_short_run_in_which_every_step_is_needed(
    make: Any, invariant: str, before: int, after: int, tmp_path: Path
) -> None:
    cluster = make()
    broken = lambda c: any(v["invariant"] == invariant for v in c.violations)  # noqa: E731
    cluster.run(until=broken, max_events=5000)
    trace = cluster.trace.hash
    run = el.checker.shrink(cluster, invariant)
    assert (run.steps_before, len(run)) == (before, after)
    assert cluster.trace.hash == trace
    # It breaks the same invariant with its last step, and not before.
    assert broken(run.cluster())
    assert not broken(run.cluster(len(run) - 1))
    # Removing any step removes the violation. Steps that become impossible are skipped.
    trials = Trials(by_hand(cluster, record=False), watch_for(invariant))
    for left_out in range(len(run)):
        rest = run.steps[:left_out] + run.steps[left_out + 1 :]
        assert trials.violating(rest) is None, left_out
    # The run can be printed, and saved for a replay.
    assert f"{invariant}, {after} step" in str(run)
    run.save(tmp_path / "run.jsonl")
    assert broken(el.Cluster.load(tmp_path / "run.jsonl"))
    assert run.plot() is not None


def test_a_manual_run_and_a_trace_shrink_alike() -> None:
    cluster = bully()
    cluster.run(until="violation")
    first, second = el.checker.shrink(cluster), el.checker.shrink(cluster.trace)
    assert first.steps == second.steps
    again = el.checker.shrink(first.cluster())
    assert [s["step"] for s in again.steps] == [s["step"] for s in first.steps]


def test_shrinking_treats_faults_commands_and_clock_changes_as_steps() -> None:
    cluster = el.Cluster(el.MultiPaxos(3), seed=1)
    cluster.run_until_leader()
    cluster.command("leader", "Propose", value=7)
    cluster.set_clock(2, drift_ppm=50.0)
    cluster.pause(3)
    cluster.resume(3)
    cluster.crash(1)
    cluster.restart(1)

    def nobody_restarts_after_a_proposal(at: el.Cluster) -> bool:
        done = at.fault_report["actions"]
        return not all(name in done and done[name]["effective"] for name in ("command", "restart"))

    run = el.checker.shrink(cluster, nobody_restarts_after_a_proposal)
    assert {"command", "crash", "restart"} <= {step["step"] for step in run.steps}
    assert "pause" not in {step["step"] for step in run.steps}
    assert "Propose(value 7)" in str(run)


def test_a_violation_in_the_initial_state_shrinks_to_no_steps() -> None:
    cluster = el.Cluster(el.Omega(3), seed=1, one_leader_at_a_time=True)
    cluster.run_for(10)
    run = el.checker.shrink(cluster)
    assert len(run) == 0
    assert run.cluster().violations


def test_a_run_that_cannot_be_shrunk_is_refused_by_name() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run_until_leader()
    with pytest.raises(ValueError, match="invariant=None: the run does not break it"):
        el.checker.shrink(cluster)
    with pytest.raises(ValueError, match=r"invariant='peace': .* it breaks nothing"):
        el.checker.shrink(cluster, "peace")
    with pytest.raises(
        ValueError, match=r"run=3: must be an electionlab.Cluster, a Trace or a run"
    ):
        el.checker.shrink(3)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="record=True"):
        el.checker.shrink(el.Cluster(el.Raft(3), record=False))
    with pytest.raises(ValueError, match="must be True or False"):
        el.checker.shrink(cluster, lambda c: 3)  # type: ignore[arg-type,return-value]


def test_no_event_happens_spontaneously_in_a_manual_run() -> None:
    cluster = lease()
    still = by_hand(cluster, record=True)
    events = still.event_count
    still.run_for(1e6)
    assert still.event_count == events


@pytest.mark.parametrize(
    "action",
    [
        el.actions.at_random(el.actions.command("leader", "Read"), every_ms=50),
        el.actions.at_random(el.actions.set_clock("leader", offset_ms=5), every_ms=50),
        el.actions.when(el.actions.command(1, "Read"), role="leader"),
    ],
    ids=["command", "clock", "when"],
)
def test_a_run_with_random_actions_shrinks(action: el.actions.Action) -> None:
    cluster = el.Cluster(
        el.Raft(3), seed=1, initial_leader=1, one_leader_at_a_time=True, actions=[action]
    )
    cluster.run(until=200)
    cluster.isolate(1)
    cluster.run_for(2000)
    assert cluster.violations
    assert len(el.checker.shrink(cluster)) < cluster.event_count


# --- statistics -----------------------------------------------------------------------------------


def test_the_statistics_of_a_check_match_the_steps_that_it_took() -> None:
    for protocol, bounds in ((el.LeLann(3), el.checker.Bounds()), (el.Raft(2), ONE_TERM)):
        result, states, depths = explore(protocol, bounds)
        assert len(states) == result.states
        levels = list(depths.values())
        assert [levels.count(depth) for depth in range(result.depth + 1)] == result.levels
        assert sum(bool(state.leaders) for state in states.values()) == result.with_leader


def test_a_counterexample_is_as_short_as_the_way_to_the_nearest_bad_state() -> None:
    bug = el.Raft(2, mutations={"double_vote"})
    _, states, depths = explore(bug, ONE_TERM)
    run = el.check(bug, "one_leader_at_a_time", bounds=ONE_TERM).counterexample
    assert run is not None
    assert len(run) == min(depths[text] for text, state in states.items() if len(state.leaders) > 1)


# --- the matrix -----------------------------------------------------------------------------------


def test_the_fault_matrix_reports_each_verdict() -> None:
    matrix = el.checker.matrix(["bully", "raft"], threads=2)
    assert {cell.condition: cell.text for cell in matrix if cell.row == "bully"} == {
        "crashes": "holds: proof",
        "restart": "violated: 32 steps",
        "delay": "violated: 7 steps",
        "partition": "violated: 14 steps",
        "pause": "violated: 14 steps",
        "clock": "violated: 25 steps",
    }
    assert {cell.text for cell in matrix if cell.row == "raft"} == {
        "holds: epoch <= 1, copies <= 1"
    }
    for cell in matrix:
        assert cell.result.with_leader > 0
        assert (cell.run is not None) == (cell.verdict == "violated")
        if cell.run is not None:  # the simulator confirms it
            assert cell.invariant in {v["invariant"] for v in cell.run.cluster().violations}


@pytest.mark.slow
def test_the_page_of_the_fault_matrix_shows_what_the_command_prints() -> None:
    page = (ROOT / "docs/protocols/matrix.md").read_text(encoding="utf-8")
    shown = page.split("```text\n")[1].split("```")[0]
    assert call("study", "matrix").stdout == shown


@pytest.mark.slow
def test_only_a_pause_or_wrong_clock_rates_break_a_lease() -> None:
    for cell in el.checker.matrix(["lease"]):
        assert cell.verdict == ("violated" if cell.condition in ("pause", "clock") else "holds")
        assert "clock" not in cell.result.bounds_hit


def test_unequal_clocks_give_raft_two_leaders_in_the_matrix_and_in_the_simulator() -> None:
    [cell] = el.checker.matrix(["raft_at_a_time"], ["clock"])
    assert cell.verdict == "violated"
    machines = {1: el.Machine(clock_drift_ppm=-500_000), 2: el.Machine(clock_drift_ppm=500_000)}
    network = el.Network(one_way_delay_ms=(5, 20))
    overlap_ms = 0
    for seed in range(100):
        cluster = el.Cluster(
            cell.protocol, seed=seed, network=network, machines=machines, initial_leader=1
        )
        cluster.run(until=2000)
        overlap_ms += cluster.metrics["split_brain_ms"]
    assert overlap_ms > 0


def test_a_cell_that_was_not_explored_says_so() -> None:
    cell = el.checker.matrix(["raft"], ["pause"], states=1000, threads=1).cell("raft", "pause")
    assert cell.verdict == "open"
    assert re.fullmatch(r"no violation to depth \d+", cell.note)
    assert not cell.result.exhausted


def test_the_fault_matrix_detects_a_raft_log_without_the_log_check(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def verdict() -> str:
        return (
            el.checker.matrix(["raft_log"], ["delay"], threads=1).cell("raft_log", "delay").verdict
        )

    assert verdict() == "holds"
    broken = el.RaftLog(3, mutations={"no_log_check"})
    monkeypatch.setitem(ROWS, "raft_log", replace(ROWS["raft_log"], protocol=lambda: broken))
    assert verdict() == "violated"


def test_the_fault_matrix_converts_to_a_table() -> None:
    matrix = el.checker.matrix(["bully"], ["crashes", "pause"], threads=1)
    frame = matrix.to_frame()
    assert frame["steps"].tolist() == [0, 14]
    assert frame["delay_ms"].tolist() == ["5 to 10", "5 to 10"]
    assert matrix.to_markdown().splitlines() == [
        "|  | crashes | pause |",
        "| --- | --- | --- |",
        "| bully, one leader at a time | holds: proof | violated: 14 steps |",
    ]
    assert str(matrix).splitlines() == [
        "one leader at a time  crashes     pause",
        "bully                 holds       breaks: 14",
        "",
        "'breaks: n' means that the shortest violation takes n steps",
        "holds: bully, one leader at a time: proof (crashes)",
    ]
    assert repr(matrix) == "<Matrix 1 holds, 1 violated, 0 open>"


def test_the_fault_matrix_names_a_bad_argument() -> None:
    with pytest.raises(ValueError, match="rows='ravt': did you mean 'raft'"):
        el.checker.matrix(["ravt"])
    with pytest.raises(ValueError, match="conditions='luck': must be one of crashes, restart"):
        el.checker.matrix(conditions=["luck"])
    with pytest.raises(ValueError, match="row='raft', condition='pause': must be among rows bully"):
        el.checker.matrix(["bully"], ["pause"], threads=1).cell("raft", "pause")


def test_the_fault_matrix_runs_from_the_command_line() -> None:
    printed = call("study", "matrix", "bully", "--under", "pause", "--csv", "m.csv").stdout
    assert "breaks: 14" in printed
    assert Path("m.csv").read_text("utf-8").startswith("row,protocol,invariant,condition,verdict")
    cells = document("study", "matrix", "bully", "--under", "pause")["cells"]
    assert [cell["steps"] for cell in cells] == [14]
    assert call("study", "matrix", "bully", "--under", "pause", "--markdown").stdout.startswith(
        "| "
    )
    assert "rows='ravt'" in refused("study", "matrix", "ravt")


def test_every_row_of_the_fault_matrix_can_be_checked() -> None:
    for row in ROWS.values():
        protocol = row.protocol()
        el.check(protocol, row.invariant, bounds=el.checker.Bounds(depth=1), threads=1)


@pytest.mark.parametrize("where", ["progress", "predicate"])
def test_ctrl_c_in_a_python_callback_stops_the_check(where: str) -> None:
    def pressed(*_: object) -> bool:
        raise KeyboardInterrupt

    bounds = el.checker.Bounds(states=1_000_000)
    if where == "progress":
        result = interrupted(el.check, el.Raft(3), bounds=bounds, progress=pressed)
    else:
        result = interrupted(el.check, el.Raft(3), [pressed], bounds=bounds)
    assert result.interrupted
    assert result.verdict == "nothing is violated so far, but the search was stopped"
