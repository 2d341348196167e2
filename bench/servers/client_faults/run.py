"""Injects faults into elections on real servers, and prints what the judge says, as Markdown.

    python -m bench.servers.client_faults.run [etcd] [zookeeper] [--faults 1000] [--seed N]

This is the long run, and tests/client_faults has the short one. The seed repeats the choices, but
not the timing. The history of each trial that broke a promise is saved in build/client_faults.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import json
import random
import secrets
import statistics
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from bench.servers.client_faults import scenarios
from bench.servers.client_faults.harness import STYLES, SYSTEMS, TTL_S, Run, Trial
from bench.servers.client_faults.judge import AT_ONCE_S, LONG_TTL_S, PROMISES, Verdict, judge
from bench.servers.client_faults.planted import BUGS
from bench.servers.client_faults.proxy import WATCH_EVENT

#: A scenario, and its TTL.
Job = tuple[Callable, int]
SAVED = Path(__file__).parents[3] / "build" / "client_faults"
#: Some trials of the long run have this TTL, to show any margin that grows with the TTL.
MIDDLE_TTL_S = 10


@dataclass
class Report:
    """The outcome on one system.

    Attributes:
        injected: The faults that hit, by kind.
        verdicts: By kind of fault. Trials that no fault hit are under "none".
        circumstances: How many of the faults hit an election with a pipeline, or a failed step.
        lost: For each request of a life cycle, the ways in which it was lost.
        planted: For each planted bug, the promises that the judge found broken.
        unfinished: Why scenarios gave up without a broken promise.
    """

    server: str = ""
    injected: Counter[str] = field(default_factory=Counter)
    styles: Counter[str] = field(default_factory=Counter)
    circumstances: Counter[str] = field(default_factory=Counter)
    verdicts: dict[str, Verdict] = field(default_factory=lambda: defaultdict(Verdict))
    total: Verdict = field(default_factory=Verdict)
    lost: dict[tuple[str, int], set[tuple[bool, str]]] = field(default_factory=dict)
    planted: dict[str, set[int]] = field(default_factory=lambda: defaultdict(set))
    unfinished: list[str] = field(default_factory=list)
    trials: int = 0
    failed_steps: int = 0
    stalls_s: list[float] = field(default_factory=list)

    @property
    def unnoticed(self) -> list[str]:
        """The planted bugs that the judge did not blame on the right promise."""
        return [name for name, found in self.planted.items() if BUGS[name].promise not in found]


def paths(count: int) -> list[str]:
    """Names of elections, many of which begin with the name of another."""
    return [f"/jobs{n // 4}{('', '/a', '/a2', '/a/b')[n % 4]}" for n in range(count)]


def hits(events: Iterable[dict]) -> list[dict]:
    return [event for event in events if event["kind"] == "fault" and event["hit"]]


async def play_all(run: Run, jobs: Iterable[Job], lanes: int, rounds: int = 1) -> None:
    """Plays the jobs side by side. One whose fault missed, or that gave up, gets two more tries."""
    queue = iter(jobs)

    async def lane(path: str) -> None:
        for scenario, ttl_s in queue:
            for _ in range(3):
                trial = await run.play(scenario, path, ttl_s, rounds=rounds, styles=STYLES)
                if not trial.gave_up and (hits(trial.events) or not hasattr(scenario, "func")):
                    break

    await asyncio.gather(*map(lane, paths(lanes)))


async def discover(run: Run) -> list[tuple[str, int]]:
    """The requests of a life cycle without faults, each as its label and its number."""
    for _ in range(3):
        trial = await run.play(scenarios.life_cycle, "/discover")
        # The client logs a retry, which is no part of a life cycle without faults.
        if not trial.gave_up and not any("retried" in e.get("text", "") for e in trial.events):
            break
    seen = trial.contenders[0].proxy.seen
    return [(label, nth + 1) for label, count in seen.items() for nth in range(count)]


def losses(requests: list[tuple[str, int]], hows: Callable[[], list[str]]) -> Iterator[Job]:
    for (label, nth), after in itertools.product(requests, (False, True)):
        for how in hows() if after or label != WATCH_EVENT else []:
            yield partial(scenarios.lose_request, label=label, nth=nth, after=after, how=how), TTL_S


async def plant(run: Run) -> None:
    """Plays each planted bug. A stall may hide one, which then gets two more tries."""
    few = asyncio.Semaphore(4)

    async def play(name: str) -> None:
        bug = BUGS[name]
        scenario = partial(getattr(scenarios, bug.scenario), **bug.arguments)
        for _ in range(3):
            async with few:
                path, ttl_s = f"/planted{next(run.numbers)}", LONG_TTL_S if bug.long_ttl else TTL_S
                trial = await run.play(scenario, path, ttl_s, bug=name, styles=bug.styles)
            await asyncio.sleep(AT_ONCE_S + 1 if bug.promise == 5 else 0.5)  # until it is overdue
            if bug.promise in dict(judge(trial.history()).broken):
                return

    await asyncio.gather(*(play(name) for name in BUGS if run.system in BUGS[name].systems))


def _stop_all_servers(ttls: float, how: str) -> Callable:
    return partial(scenarios.stop_all, ttls=ttls, how=how)


_ISOLATE_SERVER, _CRASH_SERVER = (
    partial(scenarios.lose_one, how=how) for how in ("isolate", "crash")
)


async def short(run: Run) -> list[tuple[str, int]]:
    """Loses one request with each label before and after it takes effect. Most faults come once."""
    choose = random.Random(run.seed).choice
    at_once = [job for job in scenarios.LOCAL if job[1] >= LONG_TTL_S]
    within_ttl = [job for job in scenarios.LOCAL if job[1] < LONG_TTL_S]

    async def faults() -> list[tuple[str, int]]:
        counts = Counter(label for label, _ in await discover(run))
        # How often a client renews or reads again depends on timing, so the last may not come.
        some = [(label, choose(range(1, max(2, count)))) for label, count in counts.items()]
        jobs = [*within_ttl, *losses(some, lambda: [choose(["silence", "reset"])])]
        await play_all(run, jobs, 10)
        return some

    await run.play(scenarios.no_fault, "/warm")  # the first requests to a JVM are slow
    # These never wait for a TTL, so two of them keep two cores busy. Beside all the others, a
    # contender could spend the whole deadline for "at once" waiting for the processor.
    await play_all(run, at_once, 2)
    requests, _ = await asyncio.gather(faults(), plant(run))
    for strike in (_stop_all_servers(3, "crash"), _ISOLATE_SERVER):
        await scenarios.hit_servers(run, paths(3), strike)
    return requests


async def long(run: Run, faults: int, lanes: int) -> list[tuple[str, int]]:
    await run.play(scenarios.no_fault, "/warm")
    requests = await discover(run)
    strikes = [_stop_all_servers(ttls, how) for ttls in (0.5, 3) for how in ("pause", "crash")] * 2
    strikes += (
        [_ISOLATE_SERVER] * 5
        + [_CRASH_SERVER, scenarios.freeze_leader] * 3
        + [_stop_all_servers(30, h) for h in ("crash", "pause", "crash")]
    )

    def jobs() -> Iterator[Job]:
        yield from losses(requests, lambda: ["silence", "reset"])
        for turn in itertools.count():
            for scenario, ttl_s in scenarios.LOCAL:
                if sum(len(hits(trial.events)) for trial in run.trials) >= faults:
                    return
                yield scenario, MIDDLE_TTL_S if ttl_s == TTL_S and turn < 2 else ttl_s

    async def hit_servers() -> None:
        for strike in strikes:
            await scenarios.hit_servers(run, paths(4), strike, styles=STYLES)

    # The systems take turns at the part that needs the processor.
    parts = [hit_servers, lambda: play_all(run, jobs(), lanes, rounds=5)]
    for part in parts if run.system == "etcd" else reversed(parts):
        await part()
    return requests


def execute(system: str, seed: int, plan: Callable) -> Report:
    """Starts the servers, follows a plan such as `short`, and asks the judge."""

    async def main() -> Report:
        async with Run(SYSTEMS[system](), seed) as run:
            requests = await plan(run)
            await run.settle()
            report = Report(run.servers.system["server"], lost={each: set() for each in requests})
        report.injected.update(fault["name"] for fault in hits(run.events))
        report.stalls_s = [e["until"] - e["t"] for e in run.events if e["kind"] == "stall"]
        for trial in run.trials:
            _add_trial(report, trial)
        return report

    return asyncio.run(main())


def _add_trial(report: Report, trial: Trial) -> None:
    history = trial.history()
    verdict = judge(history)
    if trial.bug:
        report.planted[trial.bug] |= {promise for promise, _ in verdict.broken}
        return
    if verdict.broken or trial.gave_up:
        SAVED.mkdir(parents=True, exist_ok=True)
        path = SAVED / f"{trial.run.system}-{trial.run.seed}-{trial.number}.jsonl"
        path.write_text("".join(json.dumps(event) + "\n" for event in history), encoding="utf-8")
        verdict.broken = [(promise, f"{text} ({path.name})") for promise, text in verdict.broken]
        if not verdict.broken:
            report.unfinished.append(f"{trial.gave_up} ({path.name})")
    has_pipeline = any(event.get("style") == "command" for event in trial.events)
    has_failed_step = any(event["kind"] == "step_fails" for event in trial.events)
    for fault in hits(trial.events):
        report.injected[fault["name"]] += 1
        report.circumstances.update(pipeline=int(has_pipeline), failed_step=int(has_failed_step))
        if "request" in fault:
            label, nth, *way = fault["request"]
            report.lost[label, nth].add(tuple(way))
    during = hits(event for event in history if event["t"] <= trial.finished_s)
    report.verdicts[during[-1]["name"] if during else "none"].add(verdict)
    report.total.add(verdict)
    report.trials += 1
    for event in trial.events:
        report.failed_steps += event["kind"] == "step_fails"
        if event["kind"] == "joined":
            report.styles.update({event["style"]: 1, "with TLS and a name": int(event["tls"])})


def _margin_cell(verdict: Verdict, margin: str, worst: Callable) -> str:
    values = verdict.margins[margin]
    return f"{statistics.median(values):.3f} / {worst(values):.3f}" if values else ""


def markdown(report: Report) -> str:
    """A table of faults, in which each margin is the median and the worst case, in seconds."""
    lines = [
        f"| Fault on {report.server} | Injected | Cases checked | Broken promises "
        "| Warning (s) | Notice (s) | No leader beyond the TTL (s) |",
        "|---|--:|--:|--:|--:|--:|--:|",
    ]
    for name, verdict in [*sorted(report.verdicts.items()), ("**all**", report.total)]:
        count = report.injected.total() if verdict is report.total else report.injected[name]
        cells = [name, f"{count:,}", f"{verdict.checked.total():,}", len(verdict.broken)]
        cells += [_margin_cell(verdict, "warning", min), _margin_cell(verdict, "notice", max)]
        lines.append(f"| {' | '.join(map(str, cells))} | {_margin_cell(verdict, 'vacancy', max)} |")
    total = report.total
    partly = [f"{label} {n} ({len(w)})" for (label, n), w in report.lost.items() if len(w) < 4]
    lines += [
        "",
        f"- Elections: {report.trials:,}. Cases checked for the promises 1 to 5: "
        + "; ".join(f"{total.checked[promise]:,}" for promise in PROMISES),
        "- Contenders: "
        + "; ".join(f"{n:,} {style}" for style, n in sorted(report.styles.items())),
        f"- Steps that were made to fail, besides the faults: {report.failed_steps:,}",
        f"- Faults in an election with a shell pipeline: {report.circumstances['pipeline']:,}; "
        f"with a failed step: {report.circumstances['failed_step']:,}",
        f"- Handover after a clean exit (s): {_margin_cell(total, 'handover', max)}, in "
        f"{len(total.margins['handover']):,} cases",
        f"- Valid leases of leaders that a thawed server revoked: {len(total.margins['revoked'])}, "
        f"noticed within {max(total.margins['revoked'], default=0):.2f} s",
        f"- Requests in a life cycle: {dict(Counter(label for label, _ in report.lost))}",
        f"- Lost in fewer than four ways: {', '.join(partly) or 'none'}",
        f"- Stalls of the machine: {sum(report.stalls_s):.0f} s in all, the longest "
        f"{max(report.stalls_s, default=0):.2f} s",
        *(f"- BROKEN, promise {promise}: {text}" for promise, text in total.broken),
        *(f"- Unfinished: {text}" for text in report.unfinished),
        *(f"- Planted: {name} broke {sorted(found)}" for name, found in report.planted.items()),
    ]
    return "\n".join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("systems", nargs="*", default=list(SYSTEMS), help=" or ".join(SYSTEMS))
    parser.add_argument("--faults", type=int, default=1000, help="at least this many per system")
    parser.add_argument("--lanes", type=int, default=16, help="elections side by side")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(10**6))
    options = parser.parse_args()
    if not set(options.systems) <= set(SYSTEMS):
        parser.error(f"systems={options.systems}: must be among {list(SYSTEMS)}")
    print(f"Seed {options.seed}", flush=True)
    began, passed = time.monotonic(), True
    plan = partial(long, faults=options.faults, lanes=options.lanes)
    with ProcessPoolExecutor(len(options.systems)) as pool:
        for report in pool.map(partial(execute, seed=options.seed, plan=plan), options.systems):
            print(f"\n{markdown(report)}", flush=True)
            passed &= report.total.passed
    print(f"\n{'Passed' if passed else 'FAILED'} in {(time.monotonic() - began) / 60:.1f} min")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
