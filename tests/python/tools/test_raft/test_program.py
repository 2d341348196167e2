"""`Program` is an ordinary protocol of the lab."""

import contextlib
import gc
import os
import pickle
import sys
import weakref
from pathlib import Path

import pytest

import electionlab as el
from electionlab._util import system
from electionlab.tools.test_raft import replicas
from electionlab.tools.test_raft.process import Process, ProgramError
from electionlab.tools.test_raft.replicas import NotRepeatableError
from electionlab.tools.test_raft.script import scripted

pytestmark = pytest.mark.needs("posix")

RAFT = [sys.executable, Path(__file__).with_name("raft.py")]
#: A node that counts its requests. The first argument is a statement that changes the answer.
COUNTER = """
import json, os, sys
for line in sys.stdin:
    request = json.loads(line)
    op = request["op"]
    count = request["saved"] if op == "load" else 0 if op == "start" else count + (op != "save")
    answer = {"role": "follower", "term": 0, "last_log_index": count}
    exec(sys.argv[1])
    print(json.dumps({"save": {"saved": count}, "load": {}}.get(op, answer)), flush=True)
"""


@pytest.fixture(scope="module")
def raft():
    with el.Program(RAFT) as program:
        yield program


@pytest.fixture
def counter():
    with contextlib.ExitStack() as stack:
        yield lambda change="", nodes=1: stack.enter_context(
            el.Program([sys.executable, "-S", "-c", COUNTER, change], nodes)
        )


@pytest.fixture
def asked(monkeypatch):
    """Records each request that reaches a process, as (process, op)."""
    found, ask = [], Process.ask

    def recording(self, line, begun=None):
        found.append((self, line.split(b'"')[3].decode()))
        answer = ask(self, line, begun)
        self.check_at = 0  # so that the next request comes here too, and not only to C++
        return answer

    monkeypatch.setattr(Process, "ask", recording)
    monkeypatch.setattr(Process, "_check_memory", lambda self: None)
    return found


def failover(program, seed=7):
    cluster = el.Cluster(program, seed=seed)
    first = cluster.run_until_leader().node
    cluster.propose(17)
    cluster.run_for(120)
    cluster.crash(first)
    cluster.run_until_leader()
    cluster.restart(first)
    cluster.propose(18)
    cluster.run_for(200)
    return cluster


def requests(cluster, node=1):
    return [step.request for step in cluster.history.steps() if step.node == node]


def timer_times(cluster):
    return [request["now_ms"] for request in requests(cluster) if request["op"] == "timer"]


def count(cluster):
    return cluster.history.latest[1].answer["last_log_index"]


# --- a Raft in a cluster --------------------------------------------------------------------------


@pytest.mark.slow
def test_a_cluster_fails_over_and_a_restarted_node_gets_its_disk(raft):
    cluster = failover(raft)
    assert cluster.agreed
    assert not cluster.violations
    assert [step.answer["commit_index"] for step in cluster.history.latest.values()] == [2, 2, 2]
    starts = [step.request for step in cluster.history.steps() if step.request["op"] == "start"]
    assert [start["stored"] for start in starts[:3]] == [None] * 3
    assert starts[3]["stored"]["log"] == [{"term": 1, "value": 17}]
    assert len({start["seed"] for start in starts}) == 4


@pytest.mark.slow
def test_a_seed_gives_the_same_run_in_the_processes_of_a_pickled_copy(raft):
    with pickle.loads(pickle.dumps(raft)) as copy:
        assert failover(copy).trace.hash == failover(raft).trace.hash
    assert failover(raft, seed=8).trace.hash != failover(raft).trace.hash


@pytest.mark.slow
def test_undo_and_a_second_run_ask_nothing(raft, asked):
    cluster = failover(raft)
    expected, length = cluster.trace.hash, cluster.history.length
    asked.clear()
    cluster.undo(10)
    assert cluster.history.length < length
    assert failover(raft).trace.hash == expected
    assert not asked


@pytest.mark.slow
def test_a_run_that_goes_back_equals_one_that_never_did(raft):
    def branch(cluster):
        cluster.propose(99)
        cluster.run_for(300)
        assert not cluster.violations
        return [step.answer for step in cluster.history.steps()]

    cluster = el.Cluster(raft, seed=3)
    cluster.run_until_leader()
    events = cluster.event_count
    cluster.crash("leader")
    cluster.run_for(600)
    cluster.undo(cluster.event_count - events)
    with raft.replace() as other:
        straight = el.Cluster(other, seed=3)
        straight.run_until_leader()
        assert branch(cluster) == branch(straight)


@pytest.mark.slow
def test_a_saved_trace_is_verified_by_new_processes(raft, tmp_path):
    trace, path = failover(raft).trace, tmp_path / "run.jsonl"
    trace.save(path)
    with raft.replace() as other:
        assert el.Trace.load(path, protocol=other).replay().trace.hash == trace.hash


@pytest.mark.slow
def test_a_trace_file_alone_starts_no_program(raft, tmp_path, asked):
    trace, path = failover(raft).trace, tmp_path / "run.jsonl"
    trace.save(path)
    asked.clear()
    with pytest.warns(UserWarning, match="read-only"):
        assert el.Trace.load(path).hash == trace.hash
    assert not asked


@pytest.mark.slow
def test_messages_are_readable_and_the_debugger_has_a_page(raft, tmp_path):
    trace = failover(raft).trace
    assert "vote_granted" in "".join(trace.lines())
    trace.to_html(tmp_path / "run.html", title="A failover")
    assert "A failover" in (tmp_path / "run.html").read_text(encoding="utf-8")


@pytest.mark.slow
def test_a_soak_proposes_values_and_finds_nothing(raft, asked):
    soak = el.studies.soak(raft, faults=1, seed=1, progress=False)
    assert (soak.broken, soak.runs, soak.bound_ms) == (0, 1, raft.agrees_within_ms)
    assert "propose" in {op for _, op in asked}


@pytest.mark.slow
def test_the_leader_writes_to_a_resource(raft):
    cluster = el.Cluster(raft, resource=el.Resource(), seed=1)
    leader = cluster.run_until_leader().node
    cluster.run_for(500)
    assert cluster.node(leader).role == "leader"
    assert "WriteReply" in "".join(cluster.trace.lines())


@pytest.mark.slow
def test_a_broken_rule_is_a_violation_that_shrinks():
    with el.Program([*RAFT, "vote-not-stored"]) as program:
        cluster = el.Cluster(program, seed=1)
        cluster.run_for(1)
        cluster.cut(1, 3)
        cluster.command(1, "Wait", ms=10_000)
        cluster.run_for(40)
        cluster.crash(2)
        cluster.restart(2)
        cluster.command(3, "Wait", ms=10_000)
        cluster.run_for(40)
        rule = cluster.history.broken.rule
        shrunk = el.checker.shrink(cluster)
        assert shrunk.name == rule
        assert len(shrunk) < shrunk.steps_before


@pytest.mark.slow
def test_a_sweep_gives_the_same_trials_on_several_threads(raft):
    def trials(program, threads):
        over = {"network.loss_probability": [0, 0.01, 0.02]}
        cold = el.experiments.cold_start()
        sweep = el.sweep(program, over, experiment=cold, trials=2, threads=threads, progress=False)
        return sweep.to_frame()

    with raft.replace() as other:
        assert trials(other, 3).equals(trials(raft, 1))


# --- going back -----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("offers", "expected", "processes"),
    [
        ([], ["start", *["timer"] * 5, "propose"], 2),
        (["restart"], ["start", *["timer"] * 5, "propose"], 1),
        (["save"], ["save", "load", "propose"], 2),
        (["restart", "save"], ["save", "load", "propose"], 1),
    ],
)
def test_a_fork_repeats_the_requests_or_loads_a_state(counter, asked, offers, expected, processes):
    cluster = el.Cluster(counter(f"if op == 'start': answer['offers'] = {offers}"), seed=1)
    cluster.run_for(55)
    first, second = cluster.fork(), cluster.fork()
    cluster.run_for(30)
    first.propose(1, node=1)
    assert len({process for process, _ in asked}) == processes
    asked.clear()
    second.propose(2, node=1)
    assert [op for _, op in asked] == expected
    cluster.run_for(10)
    assert (count(cluster), count(first), count(second)) == (9, 6, 6)


def test_a_run_goes_on_after_close_and_needs_no_cache(counter, monkeypatch):
    monkeypatch.setattr(replicas, "_RECENT_STEPS_KEPT", 1)
    program = counter("if count == 1: answer['store'] = 'early'")
    cluster = el.Cluster(program, seed=1, record=False)
    cluster.run_for(55)
    program.close()
    gc.collect()
    cluster.run_for(10)
    assert count(cluster) == 6
    cluster.crash(1)
    cluster.restart(1)
    cluster.run_for(1)
    assert requests(cluster)[-1]["stored"] == "early"


def test_a_program_that_does_not_repeat_itself_is_replayed_from_the_record(counter):
    cluster = el.Cluster(counter("answer['store'] = os.urandom(8).hex()"), seed=1)
    cluster.run_for(55)
    assert cluster.trace.replay().trace.hash == cluster.trace.hash
    cluster.undo(2)
    with pytest.raises(NotRepeatableError, match='"op":"start"'):
        cluster.propose(1, node=1)


# --- time -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("change", "times"),
    [
        ("", [10, 20, 30, 40]),
        ("if op == 'start': answer['tick_ms'] = 20", [20, 40]),
        ("answer['wake_ms'] = request['now_ms'] + 12.5", [12.5, 25, 37.5]),
        ("if op == 'start': answer['wake_ms'] = 7", [7]),
        ("answer['wake_ms'] = None", []),
        ("answer['wake_ms'] = -5", list(range(1, 46))),
    ],
    ids=["default", "ticks", "wake-ups", "once", "never", "in the past"],
)
def test_timers_come_as_the_program_asks(counter, change, times):
    cluster = el.Cluster(counter(change), seed=1)
    cluster.run_for(45.5)
    assert timer_times(cluster) == times


@pytest.mark.parametrize(
    ("change", "now_ms", "times"),
    [
        ("", 10, [10, 20, 30]),
        ("if op == 'start': answer['wake_ms'] = 30", 15, [30]),
        ("answer['wake_ms'] = [30, None][count]", 15, []),
        ("answer['wake_ms'] = [30, 20, None][count]", 15, [20]),
    ],
    ids=["ticks", "kept", "cancelled", "earlier"],
)
def test_a_request_between_timers(counter, change, now_ms, times):
    cluster = el.Cluster(counter(change), seed=1)
    cluster.run_for(15)
    cluster.propose(1, node=1)
    assert requests(cluster)[-1]["now_ms"] == now_ms
    cluster.run_for(20)
    assert timer_times(cluster) == times


@pytest.mark.parametrize("wake", ["", "answer['wake_ms'] = request['now_ms'] + 10"])
def test_wait_passes_time_at_one_node_until_it_sends(counter, wake):
    send = "if count == 7: answer['send'] = [{'to': 2, 'message': {'kind': 'Own', 'to': [1]}}]"
    cluster = el.Cluster(counter(f"{wake}\n{send}", nodes=2), seed=1)
    cluster.run_for(1)
    cluster.command(1, "Wait", ms=25)
    assert timer_times(cluster) == [10, 20]
    cluster.command(1, "Wait", ms=10_000)
    assert (timer_times(cluster)[-1], cluster.now, len(requests(cluster, 2))) == (70, 1, 1)
    cluster.run_for(15)
    assert timer_times(cluster)[-2:] == [70, 80]
    assert {"kind": "Own", "to": [1]} in [
        request.get("message") for request in requests(cluster, 2)
    ]


# --- errors ---------------------------------------------------------------------------------------


def test_a_crash_in_a_run_is_a_violation_with_the_traceback(counter):
    cluster = el.Cluster(counter("1 / (3 - count)"), seed=1)
    cluster.run_for(100)
    assert cluster.history.broken.rule == "no_crash"
    assert "ZeroDivisionError" in cluster.history.step.crash
    assert len(cluster.violations) == 1


@pytest.mark.parametrize(
    ("change", "kind"), [("sys.exit(1)", "crash"), ("answer['term'] = -count", "output")]
)
def test_other_misbehavior_is_raised_with_the_stderr(counter, change, kind):
    program = counter(f"print('last' + 'words', file=sys.stderr); {change}")
    with pytest.raises(ProgramError, match="lastwords") as caught:
        el.Cluster(program, seed=1).run_for(100)
    assert caught.value.kind == kind


@pytest.mark.parametrize(
    ("output", "fact"),
    [
        (r'{"role":"follower","term":0}\n{}', "second line"),
        ('{"role":"follower","term":0', "not a JSON object"),
        ('{"role":"follower","term":0,"store":' + "[" * 60 + "]" * 60 + "}", "deeper"),
        ('{"a":' + "[" * 9999, "deeper"),
    ],
    ids=["two lines", "cut off", "deep", "very deep"],
)
def test_a_wrong_line_after_right_ones_is_explained(output, fact):
    right = """read _; echo '{"role":"follower","term":0}'"""
    script = f"{right}; {right}; {right}; read _; printf '{output}\\n'; sleep 60"
    with el.Program(["sh", "-c", script], 1) as program:
        with pytest.raises(ProgramError, match=fact) as caught:
            el.Cluster(program, seed=1).run_for(100)
        assert '"now_ms":30.0' in str(caught.value)


def test_a_late_extra_line_is_blamed_on_the_request_before(tmp_path):
    go, done = tmp_path / "go", tmp_path / "done"
    os.mkfifo(go)
    os.mkfifo(done)
    answer = """echo '{"role":"follower","term":0}'"""
    script = f"read _; {answer}; read _; {answer}; cat '{go}'; {answer}; : > '{done}'; sleep 60"
    with el.Program(["sh", "-c", script], 1) as program:
        cluster = el.Cluster(program, seed=1)
        cluster.run_for(15)
        go.write_text("")
        done.read_text()
        with pytest.raises(ProgramError, match=r'second line.*"now_ms":10\.0'):
            cluster.run_for(10)


def test_the_memory_is_measured_although_all_answers_are_usual(counter, monkeypatch):
    program = counter()
    cluster = el.Cluster(program, seed=1)
    cluster.run_for(35)
    program._replicas._processes[1].check_at = 0
    monkeypatch.setattr(system.ProcessFamily, "used_memory", lambda self: 10**10)
    with pytest.raises(ProgramError, match="memory"):
        cluster.run_for(10)


@pytest.mark.parametrize("then", ["", "if count == 20: answer['role'] = 'king'"])
def test_a_run_that_is_judged_afterwards_ends_at_its_violation(counter, then):
    def schedule(script):
        script.wait(1, 50)
        script.wait(1, 500)

    program = counter(f"answer['term'] = int(count == 2)\n{then}")
    history = scripted(schedule)(program, 1, False).cluster.history
    assert (history.broken.rule, history.length) == ("term_never_decreases", 6)


def test_waits_add_up_without_rounding_errors(counter):
    cluster = el.Cluster(counter("if op == 'start': answer['wake_ms'] = 0.8"), seed=1)
    cluster.step()
    cluster.command(1, "Wait", ms=0.7)
    cluster.command(1, "Wait", ms=0.1)
    assert timer_times(cluster) == [0.8]


def test_a_run_goes_on_after_ctrl_c_during_a_request(counter, monkeypatch):
    offers = "if op == 'start': answer['offers'] = ['save']"
    program = counter(f"{offers}\nif op == 'propose': __import__('time').sleep(0.05)")
    cluster = el.Cluster(program, seed=1)
    cluster.run_for(25)
    cluster.fork().run_for(10)
    cluster.propose(1, node=1)  # this saves a state

    def interrupt(*_):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(replicas.Replicas, "_new_step", interrupt)
        with pytest.raises(KeyboardInterrupt):
            cluster.fork().propose(2, node=1)
    cluster.propose(3, node=1)
    assert count(cluster) == 4


def test_a_node_shows_its_state_and_refuses_wrong_commands(counter):
    change = "if count == 2: answer.update(store={'log': [1, 2]}, commit_index=0)"
    cluster = el.Cluster(counter(change), seed=1)
    cluster.run_for(35)
    node = cluster.node(1)
    assert (node["content"], node["last_log_index"], node["wake_ms"]) == ("log of length 2", 3, 40)
    assert node["commit_index"] == 0
    with pytest.raises(ValueError, match=r"^value=0"):
        cluster.command(1, "Propose", value=0)
    with pytest.raises(ValueError, match=r"^ms="):
        cluster.command(1, "Wait")
    cluster.crash(1)
    assert cluster.node(1).memory is None


def test_the_processes_end_when_the_program_is_no_longer_used(asked):
    el.Cluster(el.Program([sys.executable, "-S", "-c", COUNTER, ""], 1), seed=1).run_for(1)
    gc.collect()
    with pytest.raises(ValueError, match="closed"):
        asked[0][0].ask(b'{"op":"timer"}')


def test_an_answer_that_was_right_for_one_node_is_validated_for_another():
    idle, send = '"role":"follower","term":0', '"send":[{"to":2,"message":{"kind":"Hello"}}]'
    script = f"read _; echo '{{{idle}}}'; while read _; do echo '{{{idle},{send}}}'; done"
    with el.Program(["sh", "-c", script], 2) as program:
        cluster = el.Cluster(program, seed=1)
        cluster.run_for(1)
        cluster.command(1, "Propose", value=1)
        with pytest.raises(ProgramError, match="not the sender"):
            cluster.command(2, "Propose", value=1)


def test_options_for_one_node_are_refused(counter):
    with pytest.raises(ValueError, match="options="):
        el.Cluster(counter(nodes=2), options={2: {"memory_mb": 5}}, seed=1)


@pytest.mark.parametrize(
    "wrong",
    [{"command": "python a.py"}, {"command": []}, {"nodes": 0}, {"timeout_s": 0}, {"memory_mb": 0},
     {"env": {"A": 1}}, {"env": ["A"]}],
)  # fmt: skip
def test_a_wrong_argument_is_named(wrong):
    with pytest.raises(ValueError, match=f"^{next(iter(wrong))}="):
        el.Program(**{"command": ["cat"], **wrong})


def test_a_cluster_that_its_program_refers_to_is_freed():
    with el.Program(RAFT, nodes=1) as program:
        program.cluster = el.Cluster(program, seed=1)
        program.cluster.run_until_leader()
    alive = weakref.ref(program.cluster)
    del program
    gc.collect()
    assert alive() is None
