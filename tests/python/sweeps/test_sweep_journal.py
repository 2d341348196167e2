"""However a sweep ends, its journal loses no finished trial and counts none twice.

The tests cover 200 kills. 160 are simulated by truncating a complete journal at a random byte,
which is what a killed process leaves behind. The other 40 send SIGKILL to a real process at a
random time, and each new process resumes from the journal of the previous one.
"""

from __future__ import annotations

import multiprocessing
import os
import random
import signal
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab.sweeps.journal import Journal, JournalError, _read_record
from tests.waiting import interrupted

CUTS = 160
KILLS = 40
MANY = 3000  #: trials for each point where a process is killed: some time for it to be killed in

SWEEP: dict[str, Any] = {
    "over": {"election_timeout_ms": [(150, 155), (150, 300)], "nodes": [3, 5]},
    "experiment": el.experiments.leader_crash(),
    "metrics": ["agreed_ms", "messages"],
    "trials": 120,
    "seed": 4,
}


def run(**options: Any) -> el.sweeps.Sweep:
    return el.sweep(el.Raft(nodes=5), **{**SWEEP, **options})


@pytest.fixture(scope="module")
def reference(tmp_path_factory: pytest.TempPathFactory) -> tuple[bytes, str]:
    """An uninterrupted result, as the bytes of its file, and its digest."""
    result = run()
    path = tmp_path_factory.mktemp("reference") / "result.parquet"
    result.to_parquet(path)
    return path.read_bytes(), result.digest


@pytest.fixture
def journal(tmp_path: Path) -> Path:
    path = tmp_path / "run.journal"
    run(save=path, threads=1)
    return path


def ends_of_records(path: Path) -> list[int]:
    ends, size = [0], path.stat().st_size
    with path.open("rb") as file:
        while ends[-1] < size:
            assert _read_record(file, size)
            ends.append(file.tell())
    return ends


def trials_in(path: Path) -> list[tuple[str, int]]:
    """Every trial of every chunk of a journal, as (point's id, number)."""
    found = []
    about = {
        "version": el.__version__,
        "seed": 4,
        "common_random_numbers": False,
        "metrics": ["agreed_ms", "messages"],
    }
    log = Journal(path, about, resume=True)
    for point, first, count, columns in log.chunks():
        assert {len(column) for column in columns.values()} == {count}
        found += [(point, first + k) for k in range(count)]
    log.close()
    return found


@pytest.mark.slow
def test_a_truncated_journal_resumes_to_the_same_result(
    journal: Path, reference: tuple[bytes, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    data, ends = journal.read_bytes(), ends_of_records(journal)
    rng = random.Random(1)
    places = [0, 1, *ends[1:], *(end - 1 for end in ends[1:]), *(end + 1 for end in ends[1:-1])]
    places += [rng.randrange(len(data)) for _ in range(CUTS - len(places))]
    assert len(places) >= CUTS
    ran: list[int] = []
    from electionlab.sweeps import chunks

    def counting(work: Any, seed: int, first: int, trials: int, *rest: Any) -> Any:
        ran.append(trials)
        return original(work, seed, first, trials, *rest)

    original = chunks.run_chunk
    monkeypatch.setattr(chunks, "run_chunk", counting)
    for cut in places:
        journal.write_bytes(data[:cut])
        kept = len(trials_in(journal)) if cut >= ends[1] else 0
        ran.clear()
        result = run(save=journal, resume=True, threads=2)
        assert result.digest == reference[1], cut
        assert sum(ran) == 480 - kept, cut  # what was finished is not run again
        all_trials = trials_in(journal)
        assert len(all_trials) == len(set(all_trials)) == 480, cut


# Forks sweeping processes and kills each after a while. Forking avoids slow imports.
KILLER = """
import os, signal, sys, time
from tests.python.sweeps.test_sweep_journal import MANY, run
from electionlab.sweeps import chunks
chunks.MAX_TRIALS = MANY // 10
run(trials=1)
for line in sys.stdin:
    child = os.fork()
    if child == 0:
        run(save=sys.argv[1], resume=True, threads=2, trials=MANY)
        os._exit(0)
    time.sleep(float(line))
    os.kill(child, signal.SIGKILL)
    _, status = os.waitpid(child, 0)
    ended = "killed" if os.WIFSIGNALED(status) else f"exit {os.WEXITSTATUS(status)}"
    print(ended, flush=True)
"""


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_a_killed_sweep_resumes_to_the_same_result(tmp_path: Path) -> None:
    path, script = tmp_path / "run.journal", tmp_path / "killer.py"
    script.write_text(KILLER)
    rng = random.Random(2)
    started = time.monotonic()
    whole = run(save=path, trials=MANY)
    usual_s = time.monotonic() - started
    path.unlink()
    kills, resumed, before = 0, 0, 0
    with subprocess.Popen(
        [sys.executable, str(script), str(path)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": os.pathsep.join([str(Path(__file__).parent), *sys.path])},
    ) as killer:
        assert killer.stdin is not None
        assert killer.stdout is not None
        # Go on until some process has continued the work of a killed one, and was killed too.
        while kills < KILLS or resumed == 0:
            killer.stdin.write(f"{rng.uniform(0, usual_s)}\n")
            killer.stdin.flush()
            ended = killer.stdout.readline().strip()
            if ended == "exit 0":  # it finished before the kill, so the next starts over
                path.unlink()
                before = 0
                continue
            assert ended == "killed"
            kills += 1
            if path.exists() and path.stat().st_size:
                there = trials_in(path)
                assert len(there) == len(set(there)) >= before  # nothing finished was lost
                resumed += len(there) > before > 0
                before = len(there)
        killer.stdin.close()
    result = run(save=path, resume=True, trials=MANY)
    assert result.digest == whole.digest
    result.to_parquet(tmp_path / "result.parquet")
    whole.to_parquet(tmp_path / "whole.parquet")
    assert (tmp_path / "result.parquet").read_bytes() == (tmp_path / "whole.parquet").read_bytes()
    assert len(set(trials_in(path))) == len(trials_in(path)) == 4 * MANY


def test_interrupted_run_is_in_the_journal(tmp_path: Path, reference: tuple[bytes, str]) -> None:
    """Ctrl-C arrives during the first chunk."""
    path = tmp_path / "run.journal"

    def press(done: int, planned: int) -> None:
        if done and path.exists():
            signal.raise_signal(signal.SIGINT)

    first = interrupted(run, save=path, progress=press)
    assert first.interrupted
    assert 0 < sum(first.trials) == len(trials_in(path))
    second = run(save=path, resume=True)
    assert (second.interrupted, second.digest) == (False, reference[1])


@pytest.mark.filterwarnings("ignore:until.*max_trials")
def test_adaptive_sweep_resumes_to_the_same_number_of_trials(tmp_path: Path) -> None:
    path = tmp_path / "run.journal"
    options = {
        "until": el.sweeps.Precision("agreed_ms", "median", 0.02, max_trials=2000),
        "trials": 50,
    }
    whole = run(save=path, **options)
    data = path.read_bytes()
    for share in (0.1, 0.5, 0.9):
        path.write_bytes(data[: int(share * len(data))])
        assert run(save=path, resume=True, **options).digest == whole.digest
    # The journal may hold more trials than this sweep needs. They are left alone.
    assert run(save=path, resume=True).digest == run().digest


def test_a_damaged_journal_or_one_of_another_sweep_is_refused(journal: Path) -> None:
    data, ends = journal.read_bytes(), ends_of_records(journal)
    with pytest.raises(ValueError, match="already exists; continue it with resume=True"):
        run(save=journal)
    for options, message in (
        ({"seed": 5}, "belongs to another sweep: seed is 4 there, 5 here"),
        ({"metrics": None}, "belongs to another sweep: metrics"),
        ({"common_random_numbers": True}, "common_random_numbers is False there"),
    ):
        with pytest.raises(JournalError, match=message):
            run(save=journal, resume=True, **options)
    rng = random.Random(3)
    for _ in range(60):
        at = rng.randrange(ends[1], ends[-2])  # not in the last record, which may be unfinished
        damaged = bytearray(data)
        damaged[at] ^= 1 << rng.randrange(8)
        journal.write_bytes(damaged)
        with pytest.raises(JournalError, match="was altered"):
            run(save=journal, resume=True)
    for text in (b"hello", b"PAR1" * 100, data[8:]):
        journal.write_bytes(text)
        with pytest.raises(JournalError, match="is not a sweep journal"):
            run(save=journal, resume=True)
        assert journal.read_bytes() == text  # and nothing was written over it
    with pytest.raises(ValueError, match="there is no folder"):
        run(save=journal.parent / "none" / "x.journal")
    with pytest.raises(ValueError, match="save=3: must be the path of a file"):
        run(save=3)


def test_journal_in_use_is_refused(journal: Path) -> None:
    about = {
        "version": el.__version__,
        "seed": 4,
        "common_random_numbers": False,
        "metrics": ["agreed_ms", "messages"],
    }
    log = Journal(journal, about, resume=True)
    with pytest.raises(JournalError, match="is in use by another process"):
        run(save=journal, resume=True)
    log.close()
    run(save=journal, resume=True)


def test_a_journal_can_be_resumed_with_more_or_fewer_points(tmp_path: Path) -> None:
    path = tmp_path / "run.journal"
    small = {"over": {"nodes": [3]}}
    run(save=path, **small)
    size = path.stat().st_size
    larger = run(save=path, resume=True, over={"nodes": [3, 5]})
    assert larger.digest == run(over={"nodes": [3, 5]}).digest
    assert path.stat().st_size > size
    assert run(save=path, resume=True, **small).digest == run(**small).digest


@pytest.mark.needs("linux")
def test_forked_workers_do_not_keep_the_lock(tmp_path: Path) -> None:
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        for trials in (10, 20):
            result = el.sweep(
                el.Raft(3), trials=trials, executor=pool, save=tmp_path / "j", resume=True
            )
            assert result.trials == (trials,)


@pytest.mark.parametrize("name", ["run.parquet", "run.CSV"])
def test_a_name_that_promises_another_format_is_refused(name: str, tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=r"run\.journal"):
        run(save=tmp_path / name)
    assert not any(tmp_path.iterdir())


def test_a_journal_is_recognized_and_resumed_under_any_name(journal: Path) -> None:
    path = journal.rename(journal.with_suffix(".parquet"))
    with pytest.raises(ValueError, match="resume=True"):
        el.sweeps.Sweep.read_parquet(path)
    assert run(save=path, resume=True).digest == run().digest
