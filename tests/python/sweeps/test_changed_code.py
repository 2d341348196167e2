"""Resuming and adding notice the trials of different code."""

from __future__ import annotations

import os
import pickle
import re
import subprocess
import sys
import types
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab._util.code_hash import code_hash
from electionlab.experiments import custom

# Each text defines `f`, whose behaviour depends on the number that replaces N.
VERSIONS = {
    "constant": "def f(c): return N",
    "closure": "f = (lambda n: lambda c: n)(N)",
    "default": "def f(c, n=N): return n",
    "keyword default": "def f(c, *, n=N): return n",
    "global": "n = N\ndef f(c): return n",
    "global in a comprehension": "n = N\ndef f(c): return [n for _ in c]",
    "helper": "def g(): return N\ndef f(c): return g()",
    "recursion": "def g(): return f(0) + N\ndef f(c): return c and g()",
    "cached helper": "import functools\n@functools.cache\ndef g(): return N\ndef f(c): return g()",
    "decorated": "import contextlib\n@contextlib.contextmanager\ndef g(): yield N\nf = lambda c: g",
    "partial": "import functools\nf = functools.partial(max, N)",
    "array": "import numpy as np\na = np.zeros(5000)\na[2500] = N\ndef f(c): return a",
    "set": "names = {'a', 'b', 'c', 'N'}\ndef f(c): return names",
    "cycle through a set": "class C: n = N\no = C()\no.all = {o}\ndef f(c): return o",
    "delay": "import electionlab as el\nd = el.delays.exponential(N)\ndef f(c): return d",
    "protocol": "import electionlab as el\np = el.Raft(N)\ndef f(c): return p",
    "attribute": "class C: pass\no = C()\no.n = N\ndef f(c): return o.n",
    "base class": "class B:\n def m(self): return N\nclass f(B): pass",
    "property": "class f:\n @property\n def m(self): return N",
    "static method": "class f:\n @staticmethod\n def m(): return N",
    "bound method": "class C:\n def m(self, c): return N\nf = C().m",
    "dataclass": "import dataclasses\n@dataclasses.dataclass\nclass f:\n n: 'int' = N",
    "enum": "import enum\nclass E(enum.Enum):\n A = N\ndef f(c): return E.A",
    "module": "import types\nm = types.ModuleType('mine')\nm.n = N\ndef f(c): return m.n",
    "beside a lock": "import threading\nheld = [threading.Lock(), N]\ndef f(c): return held",
    "attrs": "import attrs\n@attrs.frozen\nclass C: n: int\no = C(N)\nf = lambda: o",
    "dict with attributes": "class D(dict): __getattr__ = dict.get\nd = D(n=N)\nf = lambda: d.n",
}

PROTOCOL = """
import electionlab as el
class f(el.UserProtocol):
    timers = ("wait",)
    fails_over = False
    def memory(self, node): return {"leader": None}
    def on_start(self, ctx): ctx.set_timer("wait", N)
    def on_timer(self, ctx, timer): ctx.memory["leader"] = 1
    def view(self, ctx):
        leader = ctx.memory["leader"]
        return "leader" if leader == ctx.node else "follower", leader, 0
"""

POLICIES = {
    "method": "class P(el.TimeoutPolicy):\n def timeout(self, state, node): return N * node.rank\n"
    "f = P()",
    "function as a parameter": "class P(el.TimeoutPolicy):\n"
    " def __init__(self, g): self.g = g\n"
    " def timeout(self, state, node): return self.g(node)\n"
    "f = P(lambda node: N * node.rank)",
}


def defined(text: str, number: int) -> Any:
    """Runs the text as a notebook's cell would, and returns its `f`."""
    names: dict[str, Any] = {"__name__": "__main__", "el": el}
    exec(re.sub(r"\bN\b", str(number), text), names)
    return names["f"]


def takes(ms: float) -> el.experiments.Custom:
    return custom(lambda cluster: {"t": ms})


@pytest.mark.parametrize("kind", VERSIONS)
def test_the_hash_sees_every_change_but_no_comment(kind: str) -> None:
    text = VERSIONS[kind]
    assert code_hash(defined(text, 3)) != code_hash(defined(text, 5))
    assert code_hash(defined(text, 3)) == code_hash(defined(f"# moved\n\n{text}  # why", 3))


def test_the_hash_follows_an_import_inside_a_function(monkeypatch: pytest.MonkeyPatch) -> None:
    helpers = types.ModuleType("my_helpers")
    monkeypatch.setitem(sys.modules, "my_helpers", helpers)
    function = defined("def f(c):\n from my_helpers import g\n return g(c)", 0)
    hashes = set()
    for number in (3, 5):
        vars(helpers)["g"] = defined(VERSIONS["constant"], number)
        hashes.add(code_hash(function))
    assert len(hashes) == 2


@pytest.mark.slow
def test_the_hash_is_the_same_in_every_process() -> None:
    script = (
        f"from {__name__} import *\n"
        "print([code_hash(defined(text, 3)) for text in (*VERSIONS.values(), PROTOCOL)])"
    )
    outputs = {
        subprocess.check_output(
            [sys.executable, "-c", script],
            env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)},
        )
        for seed in "12"
    }
    assert len(outputs) == 1


def test_running_and_pickling_a_protocol_do_not_change_its_hash() -> None:
    from tests.python.model.python_protocols import PythonRaft

    protocol = PythonRaft(3)
    first = el.sweep(protocol, trials=2).points[0].code
    pickle.dumps(protocol)
    assert el.sweep(protocol, trials=2).points[0].code == first


def test_resuming_runs_a_changed_function_again_and_keeps_the_old_trials(tmp_path: Path) -> None:
    def run(ms: float, trials: int) -> el.sweeps.Sweep:
        return el.sweep(
            el.Raft(3), experiment=takes(ms), trials=trials, save=tmp_path / "j", resume=True
        )

    old = run(100, 2)
    with pytest.warns(el.types.UsageWarning, match="2 saved trials are not used"):
        new = run(900, 4)
    assert list(new["t"]) == [900] * 4
    assert new.points[0].seed == old.points[0].seed
    size = (tmp_path / "j").stat().st_size
    assert (run(100, 2).digest, run(900, 4).digest) == (old.digest, new.digest)
    assert (tmp_path / "j").stat().st_size == size  # nothing ran again


def test_resuming_warns_of_a_change_that_the_hash_misses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    experiment = custom(lambda cluster: {"t": os.getenv("WAIT_MS")})
    saved: dict[str, Any] = {"experiment": experiment, "save": tmp_path / "j", "resume": True}
    monkeypatch.setenv("WAIT_MS", "100")
    el.sweep(el.Raft(3), {"nodes": [4]}, trials=2, **saved)
    monkeypatch.setenv("WAIT_MS", "400")
    with pytest.warns(el.types.UsageWarning, match=r"trial 1 at nodes=4 .*400.*100") as caught:
        el.sweep(el.Raft(3), {"nodes": [3, 4, 5]}, trials=4, **saved)
    assert str(saved["save"]) in str(caught[0].message)


def test_resuming_anyway_uses_the_newest_saved_trials(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("electionlab.sweeps.chunks.LONG_S", 1000)  # Each sweep saves one batch.

    def run(row: dict[str, int], stamp: int = 0, **options: Any) -> list[float]:
        experiment = custom(lambda cluster, stamp=stamp: row)
        options = {"trials": 8, "resume": True, "save": tmp_path / "j", "threads": 1, **options}
        return list(el.sweep(el.Raft(3), experiment=experiment, **options)["t"])

    run({"t": 100, "dropped": 0}, first_trial=8)
    with pytest.warns(el.types.UsageWarning, match="anyway"):
        run({"t": 100})
    with pytest.warns(el.types.UsageWarning, match="anyway"):
        run({"t": 900}, first_trial=2, trials=4)
    saved = (tmp_path / "j").read_bytes()
    assert run({"t": 900}, stamp=1, resume="anyway", first_trial=2, trials=4) == [900] * 4
    assert (tmp_path / "j").read_bytes() == saved
    assert run({"t": 900}, stamp=2, resume="anyway", trials=10) == [900] * 10
    with pytest.warns(el.types.UsageWarning, match=r"500.*900"):
        assert run({"t": 500}, resume="anyway") == [900] * 8


@pytest.mark.slow
def test_a_tradeoff_resumes_anyway_with_the_trials_that_it_added(tmp_path: Path) -> None:
    policy = defined(POLICIES["method"], 500)
    study: dict[str, Any] = {"trials": 4, "max_trials": 1000, "count_events": 1000}
    study |= {"tolerated_per_month": 1e9, "save": tmp_path / "j", "progress": False}
    raft, over = el.Raft(3, timeout_policy=policy), {"heartbeat_interval_ms": [50, 51]}
    assert min(el.sweeps.tradeoff(raft, over, **study).sweep.trials) > 4
    saved = (tmp_path / "j").read_bytes()
    type(policy).stamp = 1
    el.sweeps.tradeoff(raft, over, **study, resume="anyway")
    assert (tmp_path / "j").read_bytes() == saved


def test_only_saved_trials_run_twice(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    experiment = custom(lambda cluster: {"t": sys.stdout.write(".")})
    for calls in (5, 2):
        el.sweep(el.Raft(3), experiment=experiment, trials=5, save=tmp_path / "j", resume=True)
        assert capsys.readouterr().out == "." * calls


def test_resuming_runs_a_changed_protocol_again(tmp_path: Path) -> None:
    el.sweep(defined(PROTOCOL, 100)(2), trials=2, save=tmp_path / "j")
    with pytest.warns(el.types.UsageWarning, match="2 saved trials are not used"):
        new = el.sweep(defined(PROTOCOL, 500)(2), trials=3, save=tmp_path / "j", resume=True)
    assert list(new["agreed_ms"]) == [500] * 3


@pytest.mark.parametrize("kind", POLICIES)
def test_resuming_runs_a_changed_timeout_policy_again(kind: str, tmp_path: Path) -> None:
    def run(ms: int) -> el.sweeps.Sweep:
        raft = el.Raft(3, timeout_policy=defined(POLICIES[kind], ms))
        cold = el.experiments.cold_start()
        return el.sweep(raft, experiment=cold, trials=2, save=tmp_path / "j", resume=True)

    old = run(100)
    assert run(100).digest == old.digest
    with pytest.warns(el.types.UsageWarning, match="2 saved trials are not used"):
        new = run(500)
    assert new.points[0].seed == old.points[0].seed
    np.testing.assert_allclose(new["elected_ms"] - old["elected_ms"], 400)


def test_timeout_policies_that_differ_only_in_code_can_be_compared() -> None:
    policies = [defined(POLICIES["method"], ms) for ms in (100, 500)]
    result = el.sweep(el.Raft(3), {"timeout_policy": policies}, trials=1)
    assert [point.values["timeout_policy"] for point in result.points] == ["P() #1", "P() #2"]
    assert result.column("agreed_ms")[0] < 500 < result.column("agreed_ms")[1]


def test_trials_of_another_build_are_neither_resumed_nor_added(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = el.sweep(el.Raft(3), trials=5, save=tmp_path / "j")
    for module in ("journal", "result"):
        monkeypatch.setattr(f"electionlab.sweeps.{module}.source_hash", lambda: "0123456789ab")
    with pytest.warns(el.types.UsageWarning, match="5 saved trials are not used"):
        new = el.sweep(el.Raft(3), trials=5, save=tmp_path / "j", resume=True)
    assert new.digest == old.digest
    with pytest.raises(ValueError, match=r"source_hash: .* do not match"):
        old + el.sweep(el.Raft(3), trials=5, first_trial=5)


def test_results_of_different_code_cannot_be_added() -> None:
    def run(ms: float, first: int) -> el.sweeps.Sweep:
        return el.sweep(el.Raft(3), experiment=takes(ms), trials=1, first_trial=first)

    assert (run(100, 0) + run(100, 1)).trials == (2,)
    with pytest.raises(ValueError, match="come from different code"):
        run(100, 0) + run(900, 1)


def test_protocols_that_differ_only_in_code_can_be_compared(tmp_path: Path) -> None:
    old, new = defined(PROTOCOL, 100), defined(PROTOCOL, 500)
    for resume in (True, True, "anyway"):
        over = {"protocol": [old(2), new(2)]}
        result = el.sweep(over=over, trials=1, save=tmp_path / "j", resume=resume)
        np.testing.assert_array_equal(result.column("agreed_ms"), [100, 500])
    assert [point.values["protocol"] for point in result.points] == [
        "f(nodes=2) #1",
        "f(nodes=2) #2",
    ]
    with pytest.raises(ValueError, match="are the same experiment"):
        el.sweep(over={"protocol": [old(2), old(2)]})
