"""A worker with other code is refused, and a trial that differs in this process gets a warning.

Warnings are errors in the tests, so every other sweep here shows that it gets none.
"""

from __future__ import annotations

import functools
import importlib.util
import multiprocessing
import re
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

import electionlab as el
from tests.python.model.python_protocols import PythonRaft
from tests.python.sweeps.test_changed_code import POLICIES, PROTOCOL, defined

pytestmark = pytest.mark.slow

Write = Callable[..., Any]
SPAWN = multiprocessing.get_context("spawn")
TRIAL = "n = N\ndef trial(c): return {'x': n}"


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


def test_a_worker_is_refused_after_an_edit_but_not_after_a_comment(write: Write, pool: Any) -> None:
    text = "def trial(c): return {'#': N}"
    measure(write(text).trial, pool)
    measure(write(f"# why\n\n{text}  # and how\r\n").trial, pool)
    edited = write(text, 5)
    with pytest.raises(ValueError, match=f"executor: a worker .*{edited.__name__}"):
        measure(edited.trial, pool)


def test_a_sweep_without_user_code_ignores_edits_and_repeats_nothing(
    write: Write, pool: Any
) -> None:
    measure(write(TRIAL).trial, pool)
    write(TRIAL, 5)
    with mock.patch("electionlab.sweeps.run.run_chunk") as run_here:
        el.sweep(el.Raft(3), trials=2, executor=pool)
    run_here.assert_not_called()


def test_an_edit_is_noticed_if_the_worker_has_run_no_user_code_yet(write: Write) -> None:
    with ProcessPoolExecutor(1, SPAWN, exec, (f"import {write(TRIAL).__name__}",)) as warm:
        el.sweep(el.Raft(3), trials=2, executor=warm)
        with pytest.raises(ValueError, match="executor: a worker"):
            measure(write(TRIAL, 5).trial, warm)


def test_a_module_may_be_edited_while_the_sweep_runs(write: Write, pool: Any) -> None:
    module = write(TRIAL)

    def edit(done: int, planned: int) -> None:
        if done:
            Path(module.__file__).write_text("n = 5", encoding="utf-8")

    result = measure(module.trial, pool, over={"nodes": range(1, 7)}, progress=edit)
    assert set(result.column("x")) == {3}


@pytest.mark.parametrize("first_runs_user_code", [True, False])
def test_a_file_may_be_saved_between_two_sweeps(write: Write, first_runs_user_code: bool) -> None:
    module = write(TRIAL)
    with ProcessPoolExecutor(1, SPAWN, exec, (f"import {module.__name__}",)) as workers:
        first = el.experiments.custom(module.trial) if first_runs_user_code else None
        el.sweep(el.Raft(3), experiment=first, trials=2, executor=workers)
        Path(module.__file__).write_text(TRIAL.replace("N", "5"), encoding="utf-8")
        assert set(measure(module.trial, workers)["x"]) == {3}
    # New workers import the saved file, which this process has not loaded.
    with ProcessPoolExecutor(1, SPAWN) as new, pytest.raises(ValueError, match="another version"):
        measure(module.trial, new)


def test_a_stale_worker_is_refused_after_ipythons_autoreload(write: Write, pool: Any) -> None:
    module = write(TRIAL)
    measure(module.trial, pool)
    Path(module.__file__).write_text(TRIAL.replace("N", "5"), encoding="utf-8")
    module.n = 5  # The extension updates a module in place.
    loaded = mock.patch.dict(sys.modules, {"IPython.extensions.autoreload": mock.Mock()})
    with loaded, pytest.raises(ValueError, match="another version"):
        measure(module.trial, pool)


def test_the_last_saved_trial_is_repeated_beside_a_new_one(
    write: Write, pool: Any, tmp_path: Path
) -> None:
    saved = {"save": tmp_path / "journal"}
    measure(write(TRIAL, 3).trial, None, first_trial=2, trials=2, **saved)
    trial = write(TRIAL, 5).trial
    with pytest.warns(el.types.UsageWarning, match="anyway"):
        measure(trial, None, trials=2, resume=True, **saved)
    with pytest.warns(el.types.UsageWarning, match="trial 3 differs"):
        measure(trial, pool, trials=8, resume="anyway", **saved)


def test_lazy_and_broken_modules_do_not_stop_a_sweep(write: Write, pool: Any) -> None:
    module = write("")
    Path(module.__file__).write_text("n = (", encoding="utf-8")
    importlib.util.LazyLoader(module.__loader__).exec_module(module)
    el.sweep(PythonRaft(3), trials=2, executor=pool)


def test_an_edit_to_an_installed_protocol_gets_a_warning(write: Write, pool: Any) -> None:
    el.sweep(write(PROTOCOL, 3, "site-packages").f(2), trials=2, executor=pool)
    with pytest.warns(el.types.UsageWarning, match=r"5\.0.*3\.0"):
        el.sweep(write(PROTOCOL, 5, "site-packages").f(2), trials=2, executor=pool)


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
    with pytest.raises(ValueError, match="executor: a worker"):
        el.sweeps.tradeoff(raft(300), {"nodes": [3]}, trials=2, executor=pool, progress=False)


def test_a_tradeoff_warns_once_if_a_trial_differs(write: Write, pool: Any) -> None:
    module = write("n = 200\n" + POLICIES["method"].replace("N", "n"))
    module.n = 300
    raft = el.Raft(3, timeout_policy=module.f)
    effort: dict[str, Any] = {"trials": 2, "max_trials": 1000, "count_events": 1000}
    with pytest.warns(el.types.UsageWarning, match="trial 1 at nodes=4") as caught:
        el.sweeps.tradeoff(raft, {"nodes": [3, 4]}, **effort, executor=pool, progress=False)
    assert len(caught) == 1


def test_a_setting_that_workers_lack_gets_a_warning_until_it_is_passed(
    write: Write, pool: Any
) -> None:
    module = write("n = 1e-9\ndef trial(c, given=None): return {'x': given or n}")
    module.n = 2e-9
    with pytest.warns(el.types.UsageWarning, match=r"trial 13 .*2e-09.*1e-09"):
        assert set(measure(module.trial, pool, first_trial=10)["x"]) == {1e-9}
    assert set(measure(functools.partial(module.trial, given=module.n), pool)["x"]) == {2e-9}


def test_a_global_generator_gets_a_warning_unless_each_trial_seeds_it(
    write: Write, pool: Any
) -> None:
    module = write(
        "import random\ng = random.Random(1)\ndef trial(c): return {'x': g.random()}\n"
        "def seeded(c):\n g.seed(c.seed)\n return trial(c)"
    )
    with pytest.warns(el.types.UsageWarning, match=r"cluster\.random"):
        measure(module.trial, pool, trials=2)
    measure(module.seeded, pool)


def test_a_worker_that_reloads_a_module_is_compared_again(write: Write, pool: Any) -> None:
    text = "n = [N]\ndef trial(c): return {'x': n[0]}"
    measure(write(text).trial, pool)
    name = write(text, 5).__name__
    pool.submit(execute, f"import {name}; importlib.reload({name})").result()
    assert set(measure(write(text, 5).trial, pool)["x"]) == {5}
    with pytest.raises(ValueError, match="executor: a worker"):
        measure(write(text).trial, pool)


@pytest.mark.parametrize("error", [OSError, SystemExit, KeyboardInterrupt])
def test_an_error_in_a_repeated_trial_does_not_cost_the_result(
    error: type[BaseException], write: Write, pool: Any
) -> None:
    module = write("error = None\ndef trial(c):\n if error: raise error\n return {'x': 7}")
    module.error = error
    if error is KeyboardInterrupt:
        with pytest.raises(KeyboardInterrupt):
            measure(module.trial, pool)
        result = el.partial_result()
    else:
        with pytest.warns(el.types.UsageWarning, match=error.__name__):
            result = measure(module.trial, pool)
    assert list(result["x"]) == [7] * 4


def test_missing_values_rounding_and_unused_state_are_no_difference(
    write: Write, pool: Any
) -> None:
    module = write(
        "import os\npid, parts = os.getpid(), [0.1, 0.2, 0.3]\ndef trial(c):\n print(pid)\n"
        " return dict(x=None, y=1e999, z=parts[0] + parts[1] + parts[2], leader=2, censored=True)"
    )
    module.parts.reverse()
    measure(module.trial, pool)


@pytest.mark.parametrize(
    "options",
    [
        {"experiment": el.experiments.leader_crash(horizon_ms=100)},
        {"until": el.sweeps.Precision("agreed_ms", "mean", 0.2), "first_trial": 5},
        {
            "over": {"experiment": [el.experiments.leader_crash(), el.experiments.cold_start()]},
            "metrics": ["messages"],
        },
    ],
    ids=["censored", "adaptive", "some metrics"],
)
def test_a_worker_gives_the_local_trials_of_protocols_and_policies_in_python(
    options: dict[str, Any], write: Write, pool: Any
) -> None:
    for protocol in (PythonRaft(3), el.Raft(3, timeout_policy=write(POLICIES["method"], 200).f)):
        local, remote = (
            el.sweep(protocol, trials=4, executor=executor, **options) for executor in (None, pool)
        )
        assert remote.digest == local.digest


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
N = 100
def trial(c): return {{"x": c.run_until_leader().at_ms}}
if __name__ == "__main__":
    study = dict(protocol=f(2), experiment=el.experiments.custom(trial), trials=6)
    with concurrent.futures.ProcessPoolExecutor(2, multiprocessing.get_context({method!r})) as pool:
        for executor in (None, pool, pool):
            assert set(el.sweep(**study, executor=executor)["x"]) == {{100}}
        N = 200
        el.sweep(**study, executor=pool)
""")
    done = subprocess.run([sys.executable, tmp_path / "script.py"], capture_output=True, text=True)
    assert (done.returncode, done.stderr.count("UsageWarning")) == (0, 1), done.stderr
    assert re.search(r"200\.0.*100\.0", done.stderr)


@pytest.mark.filterwarnings("ignore")
def test_dask_runs_the_present_code_of_a_notebooks_cell(client: Any) -> None:
    for ms in (100, 500):
        result = el.sweep(defined(PROTOCOL, ms)(2), trials=2, executor=client)
        assert set(result["agreed_ms"]) == {ms}


@pytest.mark.filterwarnings("ignore")
def test_dask_on_threads_sees_a_changed_global_of_a_class(folder: Path) -> None:
    from distributed import Client

    protocol = defined(PROTOCOL.replace(", N)", ", wait_ms)"), 0)
    variables = protocol.on_start.__globals__
    with Client(processes=False, dashboard_address="127.0.0.1:0", local_directory=folder) as client:
        for ms, executor in ((100, client), (300, client.get_executor()), (500, client)):
            variables["wait_ms"] = ms
            assert set(el.sweep(protocol(2), trials=2, executor=executor)["agreed_ms"]) == {ms}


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
