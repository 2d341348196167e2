"""Compares Linux and Windows. `bash dev/test.sh platforms` runs it on each of them.

python -m tests.platforms.exchange save FOLDER    writes this system's traces and results
python -m tests.platforms.exchange check FOLDER   checks what the other systems have written
python -m tests.platforms.exchange time FOLDER    measures the trials a second, once
python -m tests.platforms.exchange speed FOLDER   prints these measurements as ratios
"""

from __future__ import annotations

import hashlib
import json
import statistics
import sys
import time
from pathlib import Path

import electionlab as el
from tests.python.protocols.golden import run_with_every_fault

SEED = 30
SYSTEMS = ("linux", "win32")


def sweep(trials: int, **options: object) -> el.sweeps.Sweep:
    return el.sweep(el.Raft(nodes=5), trials=trials, seed=SEED, threads=1, **options)


def digest(result: el.sweeps.Sweep) -> str:
    return hashlib.sha256(result.column("agreed_ms").tobytes()).hexdigest()


def results() -> dict[str, object]:
    """Results that the golden runs do not cover, because they come from Python or the checker."""
    report = el.check(el.Raft(nodes=3), bounds=el.checker.Bounds(depth=9), threads=1)
    return {"sweep": digest(sweep(2000)), "states": report.states}


def save(folder: Path) -> None:
    own = folder / sys.platform
    own.mkdir(parents=True)
    for name in el.protocols.PROTOCOLS:
        run_with_every_fault(name).trace.save(own / f"{name}.jsonl")
    sweep(1000, save=own / "sweep.journal")
    (own / "results.json").write_text(json.dumps(results()), encoding="utf-8")


def check(folder: Path) -> None:
    own = folder / sys.platform
    mine = json.loads((own / "results.json").read_text(encoding="utf-8"))
    for system in SYSTEMS:
        if system == sys.platform:
            continue
        other = folder / system
        for name in el.protocols.PROTOCOLS:
            file = f"{name}.jsonl"
            replayed = el.Trace.load(other / file).replay()
            assert replayed.trace.hash == run_with_every_fault(name).trace.hash, (system, name)
            assert (other / file).read_bytes() == (own / file).read_bytes(), (system, name)
        assert json.loads((other / "results.json").read_text(encoding="utf-8")) == mine, system
        journal = own / f"from-{system}.journal"
        journal.write_bytes((other / "sweep.journal").read_bytes())
        assert digest(sweep(2000, save=journal, resume=True)) == mine["sweep"], system
        count = len(el.protocols.PROTOCOLS)
        print(f"{sys.platform} replays the {count} traces of {system}, and resumes its sweep")


def time_once(folder: Path) -> None:
    sweep(50_000)  # so that the imports are not timed
    trials, began = 1_000_000, time.perf_counter()
    sweep(trials)
    rate = trials / (time.perf_counter() - began)
    with (folder / sys.platform / "rates.txt").open("a", encoding="utf-8") as file:
        print(rate, file=file)


def speed(folder: Path) -> None:
    rates = {
        system: [float(word) for word in (folder / system / "rates.txt").read_bytes().split()]
        for system in SYSTEMS
    }
    print(f"el.sweep of five Raft nodes on one thread, seed {SEED}; the systems took turns")
    for system, own in rates.items():
        ratios = [a / b for a, b in zip(own, rates["linux"], strict=True)]
        print(
            f"{system:>10}: {statistics.median(own):9,.0f} trials/s, "
            f"{statistics.median(ratios):.2f} of Linux ({min(ratios):.2f} to {max(ratios):.2f})"
        )


if __name__ == "__main__":
    step, folder = sys.argv[1:]
    {"save": save, "check": check, "time": time_once, "speed": speed}[step](Path(folder))
