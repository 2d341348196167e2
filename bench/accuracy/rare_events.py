"""Compares `tail` and `spurious_elections` with plain counting, on random configurations.

    python bench/accuracy/rare_events.py [--estimator tail] [--configurations 200] [--seed 1]

The exit code is 1 unless, in each row of the summary, 90 % of the answers overlap the 95 % interval
of the count, and no plain value is wrong by more than a factor of 3. A value is plain if it has no
warning and is not a bound. A refusal counts as an answer that does not overlap.

Two in five draws have a histogram, samples or percentiles with outliers, on links, disks or timers.

Elections are counted in runs much shorter than a month. If timeouts grow for ever, as in Omega,
this overstates the rate of a month, so such a case can expose an estimate but not confirm it.
"""

from __future__ import annotations

import argparse
import dataclasses
import itertools
import math
import sys
import time
import warnings
from collections.abc import Sequence
from random import Random
from typing import Any, NamedTuple

import numpy as np
from scipy import stats

import electionlab as el
from electionlab import actions, delays

MIN_OVERLAP, MAX_FACTOR = 0.9, 3
MONTH_MS = 30 * 24 * 3_600_000
#: The threshold leaves this many of the plain trials above it.
TRIALS, LONG_TRIALS = 60_000, 25
RUNS, EVENTS_PER_RUN, MIN_ELECTIONS = 8, 300_000, 40
#: The rows of the summary, with the estimator's arguments. The 1,600 trials of `tail` expect 0.7
#: long failovers. Its loose relative_error keeps a warning about precision from excusing errors.
ROWS: dict[str, dict[str, dict[str, Any]]] = {
    "tail": {
        "tail": {"particles": 100, "max_repetitions": 16, "relative_error": 0.3, "threads": 1}
    },
    "spurious_elections": {
        f"spurious_elections, count_events={events}": {
            "count_events": events,
            "relative_error": 0.15,
            "max_trials": 10_000,
        }
        for events in (0, 1_000_000)
    },
}
BURST = actions.set_link(el.Link(loss_probability=0.7))
FAULTS = (actions.pause("random"), actions.crash("random"), actions.partition(), BURST)
POLICIES = ("drawn_once", "redrawn_each_tick", "quantised", "quantised_per_term", "last_contact")
OTHER_PROTOCOLS = (
    el.MultiPaxos, el.Viewstamped, el.Zab, el.Omega, el.HeartbeatElection, el.Swim, el.Lease,
    el.ZkLock,
)  # fmt: skip


class Case(NamedTuple):
    """The arguments of an estimator, the counted truth, and how many draws were discarded."""

    arguments: dict[str, Any]
    value: float
    low: float
    high: float
    redrawn: int = 0


class Verdict(NamedTuple):
    """How an answer compares with the truth. Only a plain value has a ``factor``."""

    text: str
    overlaps: bool = False
    factor: float | None = None
    bound: bool = False
    warned: bool = False
    refused: bool = False

    @property
    def far_off(self) -> bool:
        """Whether the answer is a plain value that is wrong by more than the allowed factor."""
        return self.factor is not None and self.factor > MAX_FACTOR


class Backoff(el.TimeoutPolicy):
    """A policy that learns: each timeout widens the range, and each heartbeat narrows it."""

    def initial_state(self) -> dict[str, float]:
        """Starts with a wide range."""
        return {"width_ms": 150}

    def observe(self, state: Any, seen: Any) -> None:
        """Adapts the width of the range."""
        factor = {"timed_out": 1.5, "heartbeat": 0.7}.get(seen.kind, 1)
        state["width_ms"] = min(max(factor * state["width_ms"], 80), 600)

    def timeout(self, state: Any, node: Any) -> Any:
        """Returns the range."""
        return 150, 150 + state["width_ms"]


def log_uniform(rng: Random, low: float, high: float) -> float:
    """Draws a number with two significant digits, evenly over the orders of magnitude."""
    return float(f"{low * (high / low) ** rng.random():.2g}")


def draw_protocol(rng: Random) -> tuple[Any, dict[str, Any]]:
    """Draws a protocol, and the ``warm_up_ms`` that it needs, if any."""
    nodes, kind = rng.choice([3, 3, 3, 4, 5]), rng.random()
    if kind < 0.02:  # These are few, because counting with a policy in Python is slow.
        return el.Raft(3, timeout_policy=Backoff()), {"warm_up_ms": 200}
    if kind < 0.27:
        return el.presets[rng.choice(["etcd", "etcd", *el.presets])].make(nodes), {}
    if kind < 0.55:
        return rng.choice(OTHER_PROTOCOLS)(nodes), {}
    options: dict[str, Any] = {
        "election_timeout_ms": (150, rng.choice([200, 300, 450])),
        "heartbeat_interval_ms": rng.choice([25, 50, 75]),
        "pre_vote": rng.random() < 0.3,
        "check_quorum": rng.random() < 0.3,
    }
    if kind < 0.72:
        options["timeout_policy"] = rng.choice(POLICIES)
    elif kind < 0.77:
        options["election_timeout_ms"] = delays.lognormal(100, 0.5, min_ms=120)
    return rng.choice([el.Raft, el.Raft, el.RaftLog])(nodes, **options), {}


def draw_measured(rng: Random, usual_ms: float, outlier_ms: float, share: float) -> delays.Delay:
    """Draws a histogram, samples or percentiles, of which about ``share`` are outliers."""
    kind, total = rng.random(), max(round(2 / share), 200)
    if kind < 0.4:
        usual = {usual_ms: total // 2, 2 * usual_ms: total * 9 // 10, 4 * usual_ms: total - 2}
        return delays.histogram(usual | {outlier_ms: total - 2, 2 * outlier_ms: total})
    if kind < 0.8:
        samples = delays.lognormal(usual_ms, 0.4).sample_ms(total, seed=rng.getrandbits(60))
        return delays.empirical([outlier_ms, 2 * outlier_ms, *samples[2:]])
    return delays.percentiles({50: usual_ms, 90: 2 * usual_ms, 100 - 200 / total: outlier_ms})


def with_measured(rng: Random, setup: dict[str, Any], delay: delays.Delay) -> dict[str, Any]:
    """Gives a measured delay to the links, the disks or the timers."""
    name = rng.choice(["one_way_delay_ms", "round_trip_ms", "write_delay_ms", "timer_lateness_ms"])
    given: dict[str, Any] = {name: delay}
    if hasattr(el.Machine, name):
        return setup | {"machine": el.Machine(**given)}
    given = {"one_way_delay_ms": None, "round_trip_ms": None, "fifo": rng.random() < 0.5} | given
    return setup | {"network": dataclasses.replace(setup["network"], **given)}


def draw_setup(
    rng: Random, protocol: Any, typical_ms: float, loss: float, *, outliers: bool = True
) -> dict[str, Any]:
    """Draws links and machines for a protocol whose failover takes about ``typical_ms``."""
    delay_ms = min(round(typical_ms * log_uniform(rng, 0.004, 0.05), 1), 80)
    heavy = rng.choice([delays.pareto(delay_ms, 2.5), delays.lognormal(delay_ms, 1)])
    network: dict[str, Any] = {
        "one_way_delay_ms": heavy if rng.random() < 0.15 else (delay_ms, 2 * delay_ms),
        "loss_probability": loss,
    }
    if rng.random() < 0.25:
        network["retransmission_timeout_ms"] = 200
    if rng.random() < 0.12:
        network["reorder_probability"] = log_uniform(rng, 1e-5, 1e-3)
        network["reorder_delay_ms"] = (2 * typical_ms, 20 * typical_ms)
    if rng.random() < 0.25:
        lossy = el.Link(loss_probability=min(3 * loss + 0.01, 0.6))
        slow = el.Link(one_way_delay_ms=(3 * delay_ms, 5 * delay_ms))
        pairs = rng.sample(list(itertools.permutations(protocol.labels, 2)), rng.randint(1, 4))
        network["links"] = {pair: rng.choice([lossy, slow]) for pair in pairs}
    setup: dict[str, Any] = {"network": el.Network(**network)}
    if rng.random() < 0.15:
        stall: dict[str, Any] = {rng.choice(["write_delay_ms", "timer_lateness_ms"]): heavy}
        machine = el.Machine(**stall)
        setup.update({"machine": machine} if rng.random() < 0.7 else {"machines": {2: machine}})
    if outliers and rng.random() < 0.4:
        outlier_ms, share = typical_ms * log_uniform(rng, 0.5, 20), log_uniform(rng, 2e-5, 2e-3)
        return with_measured(rng, setup, draw_measured(rng, delay_ms, outlier_ms, share))
    return setup


def failovers_ms(trials: int, seed: int, **arguments: Any) -> Any:
    """Returns the sorted times of plain trials, with inf for those that did not finish."""
    runs = el.sweep(
        **arguments, trials=trials, seed=seed, metrics=["agreed_ms"], threads=1, progress=False
    )
    unfinished, times = (runs.column(name, measured=True) for name in ("censored", "agreed_ms"))
    return np.sort(np.where(unfinished, math.inf, times))


def count_tail(rng: Random, protocol: Any, warm_up: Any, typical_ms: float) -> Case | None:
    """Draws a configuration and counts its longest failovers. None means that it could not."""
    loss = log_uniform(rng, 0.001, 0.1) if rng.random() < 0.55 else 0
    arguments = {"protocol": protocol, **draw_setup(rng, protocol, typical_ms, loss)}
    arguments["experiment"] = el.experiments.leader_crash(horizon_ms=100 * typical_ms, **warm_up)
    if rng.random() < 0.25:
        fault = rng.choice(FAULTS)
        every_ms = typical_ms * log_uniform(rng, 30, 10_000)
        lasting_ms = typical_ms * log_uniform(rng, 1, 20)
        repair_ms = (lasting_ms, 2 * lasting_ms)
        arguments["actions"] = [
            actions.at_random(fault, every_ms=every_ms, repair_after_ms=repair_ms)
        ]
    if np.isinf(failovers_ms(1000, rng.getrandbits(60), **arguments)).sum() > 2:
        return None
    times = failovers_ms(TRIALS, rng.getrandbits(60), **arguments)
    # The binomial interval also holds for a threshold that is an order statistic of its trials.
    return share_above(times, float(times[-LONG_TRIALS - 1]), arguments)


def count_rare_cause(rng: Random, protocol: Any, warm_up: Any, typical_ms: float) -> Case | None:
    """Like `count_tail`, but one rare fault, held message or outlier causes most long failovers.

    This is the hardest case for splitting, and rates that are drawn blindly seldom produce it.
    """
    setup = draw_setup(rng, protocol, typical_ms, rng.choice([0, 0, 0.01]), outliers=False)
    crash = el.experiments.leader_crash(horizon_ms=100 * typical_ms, **warm_up)
    base = {"protocol": protocol, "experiment": crash, **setup}
    above_ms = float(failovers_ms(TRIALS // 4, rng.getrandbits(60), **base)[-1])
    if math.isinf(above_ms):
        return None
    fault, lasting_ms = rng.choice([*FAULTS, None, None]), (above_ms, 2 * above_ms)
    is_outlier, outlier_seed = rng.random() < 0.4, rng.getrandbits(60)

    def with_cause(chance: float) -> dict[str, Any]:
        if is_outlier:
            same = Random(outlier_seed)
            delay = draw_measured(same, min(typical_ms / 100, 80), above_ms, chance / 2)
            return with_measured(same, base, delay)
        if fault is None:
            held = {"reorder_probability": chance, "reorder_delay_ms": lasting_ms}
            return base | {"network": dataclasses.replace(setup["network"], **held)}
        action = actions.at_random(fault, every_ms=typical_ms / chance, repair_after_ms=lasting_ms)
        return base | {"actions": [action]}

    share = float(np.mean(failovers_ms(3000, rng.getrandbits(60), **with_cause(0.02)) > above_ms))
    if share < 0.002:
        return None
    arguments = with_cause(0.02 / share * LONG_TRIALS / TRIALS)
    return share_above(failovers_ms(TRIALS, rng.getrandbits(60), **arguments), above_ms, arguments)


def share_above(times: Any, above_ms: float, arguments: dict[str, Any]) -> Case | None:
    """Counts the longer times, unless they are too few, or so many that `tail` could count them."""
    longer = int((times > above_ms).sum())
    if not LONG_TRIALS / 2 < longer < 2 * LONG_TRIALS:
        return None
    low, high = stats.binomtest(longer, times.size).proportion_ci()
    return Case({**arguments, "above_ms": above_ms}, longer / times.size, low, high)


def elections(events: int, seed: int, **arguments: Any) -> tuple[int, float]:
    """Returns the elections in one plain run without crashes, and its length in months."""
    cluster = el.Cluster(**arguments, seed=seed, record=False)
    # The first terms are not typical of a month, in which the long terms take most of the time.
    cluster.run(max_events=events // 5)
    start_ms, before = cluster.now, cluster.metrics["spurious_elections"]
    cluster.run(max_events=events - events // 5)
    return cluster.metrics["spurious_elections"] - before, (cluster.now - start_ms) / MONTH_MS


def count_spurious(rng: Random, protocol: Any, warm_up: Any, typical_ms: float) -> Case | None:
    """Draws a configuration and counts its elections. None means that it could not."""
    setup_seed, wanted = rng.getrandbits(60), rng.choice([3, 3, 10])
    events = EVENTS_PER_RUN // (2 if warm_up else 1)
    # Bisection finds about the lowest loss at which there is enough to count.
    low, high, arguments = 0.0005, 0.6, None
    for _ in range(6):
        loss = float(f"{math.sqrt(low * high):.2g}")
        tried = {"protocol": protocol, **draw_setup(Random(setup_seed), protocol, typical_ms, loss)}
        if elections(events // 4, rng.getrandbits(60), **tried)[0] >= wanted:
            high, arguments = loss, tried
        else:
            low = loss
    if arguments is None:
        return None
    runs = [elections(events, rng.getrandbits(60), **arguments) for _ in range(RUNS)]
    counts, months = np.transpose(runs)
    # If one term can fill a run, the runs are too short to stand for a month.
    if counts.sum() < MIN_ELECTIONS or not counts.all():
        return None
    rate = counts.sum() / months.sum()
    half = stats.t.ppf(0.975, RUNS - 1) * stats.sem(counts - rate * months) / months.mean()
    return Case(arguments | warm_up, rate, rate - half, rate + half)


def draw(estimator: str, seed: int, index: int) -> Case:
    """Draws configurations until the truth of one can be counted. It calls no estimator."""
    for_tail = count_tail if index % 4 else count_rare_cause
    count = for_tail if estimator == "tail" else count_spurious
    rng, redrawn = Random(f"{estimator} {seed} {index}"), 0
    with warnings.catch_warnings():
        # Faults leave some trials without a leader to crash, which neither side counts.
        warnings.simplefilter("ignore", UserWarning)
        while True:
            protocol, warm_up = draw_protocol(rng)
            typical_ms = round(np.median(failovers_ms(100, 0, protocol=protocol)))
            if case := count(rng, protocol, warm_up, typical_ms):
                return case._replace(redrawn=redrawn)
            redrawn += 1


def judge(estimator: str, case: Case, **options: Any) -> Verdict:
    """Runs an estimator with these further arguments, and compares its answer with the truth."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        # The counted trials have no warm-up either.
        warnings.filterwarnings("ignore", "actions: the random faults begin with each trial")
        try:
            found = getattr(el.sweeps, estimator)(**case.arguments, **options)
        except ValueError as error:
            return Verdict(f"refused: {error}", refused=True)
    bound = found.at_least or found.at_most
    factor = max(found.value / case.value, case.value / found.value) if found.value else math.inf
    return Verdict(
        f"{found.sign}{found.value:.3g} [{found.low:.3g}, {found.high:.3g}], "
        f"counted {case.value:.3g} [{case.low:.3g}, {case.high:.3g}]"
        + "".join(f"; {each.message}" for each in caught),
        overlaps=found.low <= case.high and case.low <= found.high,
        factor=None if bound or caught else factor,
        bound=bound,
        warned=bool(caught),
    )


def summarize(rows: dict[str, list[Verdict]]) -> bool:
    """Prints a Markdown table, and returns whether each row meets the goals."""
    print("\n| estimator | cases | overlap | plain | worst factor | bounds | warned | refused |")
    print("|---|--:|--:|--:|--:|--:|--:|--:|")
    met, criteria = True, []
    for name, row in rows.items():
        overlap = sum(each.overlaps for each in row) / len(row)
        factors = [each.factor for each in row if each.factor is not None]
        print(
            f"| {name} | {len(row)} | {100 * overlap:.1f} % | {len(factors)} "
            f"| {max(factors, default=math.nan):.2f} | {sum(each.bound for each in row)} "
            f"| {sum(each.warned for each in row)} | {sum(each.refused for each in row)} |"
        )
        overlaps, is_near = overlap >= MIN_OVERLAP, not any(each.far_off for each in row)
        criteria.append(
            f"{name}: at least {100 * MIN_OVERLAP:.0f} % overlap the count: "
            f"{'yes' if overlaps else 'NO'}; no plain value is wrong by more than a factor of "
            f"{MAX_FACTOR}: {'yes' if is_near else 'NO'}"
        )
        met &= overlaps and is_near
    print("", *criteria, sep="\n")
    return met


def plain_raft_has_no_warning(seed: int) -> bool:
    """Prints what `tail` says of plain Raft near 1e-9, and returns whether it is a plain value."""
    start = time.process_time()
    found = el.sweeps.tail(el.Raft(3), 2000, network=el.Network(one_way_delay_ms=6), seed=seed)
    print(f"\nPlain Raft above 2 s: {found.text()}, in {time.process_time() - start:.1f} s of CPU.")
    return not (found.warning or found.sign)


def main(argv: Sequence[str] | None = None) -> int:
    """Runs the benchmark, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--estimator", choices=list(ROWS), help="by default both")
    parser.add_argument("--configurations", type=int, default=200, help="for each estimator")
    parser.add_argument("--seed", type=int, default=1)
    given = parser.parse_args(argv)
    print(f"seed {given.seed}")
    rows: dict[str, list[Verdict]] = {}
    for estimator in [given.estimator] if given.estimator else ROWS:
        redrawn = 0
        for index in range(given.configurations):
            case = draw(estimator, given.seed, index)
            redrawn += case.redrawn
            for name, options in ROWS[estimator].items():
                verdict = judge(estimator, case, seed=index, **options)
                rows.setdefault(name, []).append(verdict)
                if verdict.far_off or not verdict.overlaps:
                    print(f"{name}, case {index}: {verdict.text}\n    {case.arguments}", flush=True)
        print(f"{estimator}: {redrawn} draws could not be counted and were drawn again.")
    met = summarize(rows)
    if "tail" in rows:
        met &= plain_raft_has_no_warning(given.seed)
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
