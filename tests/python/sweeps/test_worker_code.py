"""A worker with other code never contributes a trial, and one with the same code always does."""

from __future__ import annotations

import importlib
import multiprocessing
import re
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.sweeps import workers
from tests.python.sweeps.test_changed_code import POLICIES, PROTOCOL, VERSIONS, defined

pytestmark = pytest.mark.slow

Write = Callable[..., Any]
SPAWN = multiprocessing.get_context("spawn")
TRIAL = "\ndef trial(c): return {'x': f is not None}"
EDITS = VERSIONS | {
    "dict": "d = {'n': N}\ndef f(c): c['n'] = d['n']",
    "key": "k = N\ndef f(c): c[k] = 1",
    "list that was empty": "d = [1] * (N - 3)\ndef f(c): return d",
    "class attribute": "class f: n = N",
    "removed method": "class f:\n if N == 3:\n  def m(self): pass",
    "table of functions": "d = {'g': lambda: N}\ndef f(c): return d",
    "beside a cache": "d, n = {}, N\ndef f(c): d[c] = n",
    "graph": "import networkx\ng = networkx.path_graph(N)\ndef f(c): return g",
    "data frame": "import pandas\nd = pandas.DataFrame({'n': [N]})\ndef f(c): return d",
    "columns": "import pandas\nd = pandas.DataFrame({'N': [1]})\ndef f(c): return d.add(1)",
    "distribution": "from scipy import stats\nd = stats.norm(N)\ndef f(c): return d",
    "vectorized": "import numpy\nf = numpy.vectorize(lambda x: N)",
    "file name": "import pathlib\np = pathlib.Path(__file__).with_name('N')\ndef f(c): return p",
    "named tuple": "import typing\nclass T(typing.NamedTuple): n: int\nt = T(N)\nf = lambda: t",
    "slots": "class f:\n __slots__ = ('a',)\n def m(self): return N",
    "object with slots": "class C: __slots__ = 'n', 'unset'\no = C()\no.n = N\nf = lambda: o",
    "listed object with slots": "import abc\nclass C(abc.ABC):\n __slots__ = ('n',)\n"
    " def __init__(self): self.n = N\nd = [C()]\nf = lambda: d",
    "sequence with slots": "from collections.abc import Sized\nclass C(Sized):\n"
    " __slots__ = ('n',)\n def __len__(self): return self.n\no = C()\no.n = N\nf = lambda: o",
    "partly pickled": "class C:\n def __getstate__(self): return {'n': self.n}\n"
    "o = C()\no.n, o.raw = N, 0\nf = lambda: o",
    "attrs": "import attrs\n@attrs.frozen\nclass C: n: int\no = C(N)\nf = lambda: o",
    "setter": "class C:\n def put(self, n): self.d[0] = n\no = C()\no.d = {}\no.put(N)\n"
    "f = lambda: o",
    "setter of a class": "class f:\n d = {}\n def put(n): f.d[0] = n\nf.put(N)",
    "name of a written attribute": "n = N\ndef f(c): c.n.append(n)",
    "key of a counter": "k = N\ndef f(c):\n c[k] += 1\n c[k:9] += 1\n c[k].append(k < c < 9)",
    "series in an object": "import pandas\nclass C: pass\no = C()\no.d = pandas.Series([N])\n"
    "f = lambda: o.d.add(1)",
    "method of a cache": "class C:\n def add(self): return N\no = C()\nf = lambda: o.add()",
    "overridden setting": "class C: pass\no = C()\no.n = N\ndef f(c): o.n = c or o.n",
    "copy of a default": "def f(d=[N]):\n d = d[:]\n d[0] += 1\n return lambda: d",
    "dict with attributes": "class D(dict): __getattr__ = dict.get\nd = D(n=N)\nf = lambda: d.n",
    "abstract class": "import abc\nclass f(abc.ABC):\n @abc.abstractmethod\n def m(self): N + self",
}
# Each text defines `f`, which keeps something that differs between processes.
STATES = {
    "dict": "d = {}\ndef f(n):\n if n not in d: d[n] = n",
    "rarely written": "d, e = {0: 0}, [0]\ndef f(n):\n if n == 2: d[n, str(n)] = e.append(n)",
    "rarely written attribute": "class C: pass\no = C()\no.d = []\n"
    "def f(n):\n if n == 2: o.d.append(n)",
    "rarely written slot": "class C: __slots__ = ('d',)\no = C()\no.d = []\n"
    "def f(n):\n if n == 2: o.d.append(n)",
    "rarely counted": "d = [0, 0, 0]\ndef f(n):\n if n == 2: d[n] += 1",
    "rarely grouped": "d = {2: []}\ndef f(n):\n if n == 2: d[n].append(n)",
    "rarely counted attributes": "class C: d = []\no = C()\no.a = 0\n"
    "def f(n):\n if n == 2:\n  o.a += 1\n  C.d.append(n)",
    "lazy array": "import numpy\nd = None\ndef f(n):\n global d\n if n == 2: d = numpy.ones(n)",
    "lazy global": "d = None\ndef f(n):\n global d\n d = d or n",
    "counter": "import collections\nd = collections.Counter()\ndef f(n): d[n] += 1",
    "through a helper": "d = {}\ndef put(to, n): to[n] = n\ndef f(n): put(d, n)",
    "default": "def f(n, d={}): d[n] = n",
    "closure": "def make():\n d = {}\n return lambda n: d.setdefault(n, n)\nf = make()",
    "class attribute": "class C: d = {}\ndef f(n): C.d[n] = n",
    "new attribute": "class C: pass\ndef f(n): C.n = n",
    "object": "class C:\n def m(self, n): self.n = n\no = C()\ndef f(n): o.m(n)",
    "functools": "import functools\n@functools.cache\ndef f(n): return n",
    "generator": "import numpy, random\ng = numpy.random.default_rng(), random.Random()\n"
    "def f(n): return g",
    "environment": "import logging, sys\nfrom os import environ\n"
    "d = logging.getLogger(__name__), sys.stdout, environ\ndef f(n): return d",
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    found = tmp_path_factory.mktemp("modules")
    (found / "site-packages").mkdir()
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(found)
        patch.syspath_prepend(found / "site-packages")
        # Python would not notice an edit of the same length within the same second.
        patch.setattr(sys, "dont_write_bytecode", True)
        patch.setenv("PYTHONDONTWRITEBYTECODE", "1")
        yield found


@pytest.fixture(scope="module")
def pool(folder: Path) -> Iterator[ProcessPoolExecutor]:
    with ProcessPoolExecutor(1, SPAWN) as started:
        yield started


@pytest.fixture(scope="module")
def client(folder: Path) -> Iterator[Any]:
    from distributed import Client

    local = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0", "local_directory": folder}
    with Client(n_workers=1, threads_per_worker=2, **local) as started:
        yield started


@pytest.fixture
def write(folder: Path) -> Iterator[Write]:
    """Yields a function that writes the user's module, and imports it afresh."""
    name = f"study_{uuid.uuid4().hex}"

    def written(text: str, number: int = 3, where: str = "") -> Any:
        text = "import electionlab as el\n" + re.sub(r"\bN\b", str(number), text)
        (folder / where / f"{name}.py").write_text(text, encoding="utf-8")
        sys.modules.pop(name, None)
        importlib.invalidate_caches()
        return importlib.import_module(name)

    yield written
    sys.modules.pop(name, None)


def measure(trial: Any, executor: Any, nodes: int = 3, **options: Any) -> el.sweeps.Sweep:
    options = {"trials": 4, "experiment": el.experiments.custom(trial), **options}
    return el.sweep(el.Raft(nodes), executor=executor, **options)


def execute(code: str) -> None:
    exec(code)


@pytest.mark.parametrize("kind", EDITS)
def test_a_worker_is_refused_after_an_edit_but_not_after_a_comment(
    kind: str, write: Write, pool: Any
) -> None:
    measure(write(EDITS[kind] + TRIAL).trial, pool)
    measure(write("# why\n" + EDITS[kind] + TRIAL).trial, pool)
    with pytest.raises(ValueError, match="executor: a worker"):
        measure(write(EDITS[kind] + TRIAL, 5).trial, pool)


@pytest.mark.parametrize("kind", STATES)
def test_state_that_differs_between_processes_is_no_other_code(
    kind: str, write: Write, pool: Any
) -> None:
    module = write(STATES[kind] + "\ndef trial(c):\n f(c.protocol.nodes)\n return {'x': 1}")
    for nodes, executor in ((2, None), (3, pool), (4, None), (3, pool), (5, pool)):
        measure(module.trial, executor, nodes)


@pytest.mark.parametrize("where", ["", "site-packages"])
def test_an_edited_protocol_is_refused(where: str, write: Write, pool: Any) -> None:
    el.sweep(write(PROTOCOL, 3, where).f(2), trials=2, executor=pool)
    with pytest.raises(ValueError, match=r"executor: a worker .*\.f\.on_start"):
        el.sweep(write(PROTOCOL, 5, where).f(2), trials=2, executor=pool)


def test_the_rates_of_a_tradeoff_refuse_an_edited_policy(
    write: Write, pool: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raft(ms: int) -> el.Raft:
        return el.Raft(3, timeout_policy=write(POLICIES["method"], ms).f)

    el.sweep(raft(200), trials=2, executor=pool)
    # The failovers run in this process, or they would be refused first.
    monkeypatch.setattr(
        "electionlab.sweeps.timeout_choice.run.sweep",
        lambda *given, executor, **options: el.sweep(*given, **options),
    )
    with pytest.raises(ValueError, match=r"P\.timeout"):
        el.sweeps.tradeoff(raft(300), {"nodes": [3]}, trials=2, executor=pool, progress=False)


def test_a_value_that_only_this_process_has_set_is_refused(write: Write, pool: Any) -> None:
    module = write("n = 1\ndef trial(c): return {'x': n}")
    measure(module.trial, pool)
    module.n = 2
    with pytest.raises(ValueError, match=rf"{module.__name__}\.n "):
        measure(module.trial, pool)


def test_a_worker_that_reloads_a_module_is_compared_again(write: Write, pool: Any) -> None:
    text = "n = [N]\ndef trial(c): return {'x': n[0]}"
    measure(write(text).trial, pool)
    name = write(text, 5).__name__
    pool.submit(execute, f"import {name}; importlib.reload({name})").result()
    assert set(measure(write(text, 5).trial, pool)["x"]) == {5}
    with pytest.raises(ValueError, match="executor: a worker"):
        measure(write(text).trial, pool)


def test_an_initializer_may_fill_a_variable(write: Write, pool: Any) -> None:
    module = write("n = None\ndef load():\n global n\n n = 7\ndef trial(c): return {'x': n}")
    pool.submit(module.load).result()
    assert set(measure(module.trial, pool)["x"]) == {7}


def test_another_version_of_a_library_is_no_other_code(
    write: Write, pool: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("numpy.__version__", "1.0")
    measure(write("import numpy\ndef trial(c): return {'x': numpy.mean([1])}").trial, pool)


def test_a_constant_counts_although_its_object_also_holds_a_cache(write: Write, pool: Any) -> None:
    text = "class C: pass\no = C()\no.n = N\ndef trial(c):\n o.last = c.seed\n return {'x': o.n}"
    measure(write(text).trial, pool)
    with pytest.raises(ValueError, match=r"\.o\.n "):
        measure(write(text, 5).trial, pool)


def test_the_methods_of_a_parameter_are_code_too(write: Write, pool: Any) -> None:
    def run(number: int, executor: Any) -> str:
        text = "import dataclasses\n@dataclasses.dataclass\nclass C:\n def m(self): return N"
        module = write(text + "\ndef trial(c, p): return {'x': p[0].m()}", number)
        custom = el.experiments.custom(module.trial, p=[module.C()])
        return el.sweep(el.Raft(3), experiment=custom, trials=1, executor=executor).points[0].code

    assert run(3, pool) != run(5, None)
    with pytest.raises(ValueError, match=r"\.C\.m "):
        run(5, pool)


@pytest.mark.parametrize("make", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.Zab, el.Lease])
def test_a_worker_gives_the_local_trials_of_each_family(make: Any, write: Write, pool: Any) -> None:
    module = write("def trial(c): return {'x': c.run_until_leader().at_ms}")
    for experiment in (None, el.experiments.custom(module.trial)):
        local, remote = (
            el.sweep(make(5), experiment=experiment, trials=8, seed=1, executor=executor)
            for executor in (None, pool)
        )
        assert remote.digest == local.digest


def test_another_build_is_refused(pool: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("electionlab.sweeps.workers.source_hash", lambda: "0123456789ab")
    with pytest.raises(ValueError, match="0123456789ab"):
        el.sweep(el.Raft(3), trials=2, executor=pool)


@pytest.mark.parametrize("method", multiprocessing.get_all_start_methods())
def test_a_scripts_own_code_runs_with_each_start_method(method: str, tmp_path: Path) -> None:
    (tmp_path / "script.py").write_text(f"""{PROTOCOL}
import concurrent.futures, multiprocessing
N, cache = 100, {{}}
def trial(c): return {{"x": cache.setdefault(c.seed, c.run_until_leader().at_ms)}}
if __name__ == "__main__":
    study = dict(protocol=f(2), experiment=el.experiments.custom(trial), trials=6)
    with concurrent.futures.ProcessPoolExecutor(2, multiprocessing.get_context({method!r})) as pool:
        for executor in (None, pool, pool):
            assert set(el.sweep(**study, executor=executor)["x"]) == {{100}}
        N = 200
        el.sweep(**study, executor=pool)
""")
    done = subprocess.run([sys.executable, tmp_path / "script.py"], capture_output=True, text=True)
    assert "__main__.N " in done.stderr.splitlines()[-1]


@pytest.mark.filterwarnings("ignore")
def test_dask_runs_the_present_code_of_a_notebooks_cell(client: Any) -> None:
    need_a_module = {"beside a lock", "cached helper", "dict with attributes", "file name"}
    for kind in sorted(EDITS.keys() - need_a_module):
        for number in (3, 5):
            # All cells use the same names, so one that has a cache could hide a false alarm.
            client.run(exec, f"import {workers.__name__} as w; w._changed_by_trials.clear()", {})
            used = defined(EDITS[kind], number)
            measure(lambda c, used=used: {"x": 1}, client, trials=1)
    for ms in (100, 500):
        result = el.sweep(defined(PROTOCOL, ms)(2), trials=2, executor=client)
        assert set(result["agreed_ms"]) == {ms}


@pytest.mark.filterwarnings("ignore")
def test_a_refusal_keeps_the_journal_and_new_workers_continue_it(
    write: Write, client: Any, tmp_path: Path
) -> None:
    text = "def trial(c): return {'x': N}"
    saved: dict[str, Any] = {"save": tmp_path / "j", "resume": True}
    measure(write(text).trial, client, **saved)
    before = saved["save"].read_bytes()
    edited = write(text + "\ndef added(c): return {}", 5)
    for trial in (edited.trial, edited.added):
        with pytest.raises(ValueError, match="executor: a worker"):
            measure(trial, client, **saved)
    assert saved["save"].read_bytes() == before
    client.restart()
    assert set(measure(edited.trial, client, **saved)["x"]) == {5}
