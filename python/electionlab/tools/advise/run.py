"""Implements `advise`, which compares timeout settings under a cluster's measured conditions."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from electionlab._util.call_errors import explained
from electionlab._util.progress import keep_on_ctrl_c
from electionlab._util.text import listed
from electionlab._util.validation import milliseconds, no_such, real_number, whole_number
from electionlab.delays import DelayLike
from electionlab.sweeps.choice import rate
from electionlab.sweeps.estimates import Estimate, estimate
from electionlab.tools.advise.conditions import (
    SPREADS,
    Conditions,
    NoTailError,
    Stalls,
    Time,
    duration,
    place_members,
)
from electionlab.tools.advise.costs import HOURS_PER_MONTH, Costs, Rate
from electionlab.tools.advise.observed import Observed
from electionlab.tools.advise.prometheus import read_metrics
from electionlab.tools.advise.renewals import RenewalCosts
from electionlab.tools.advise.result import Advice, Row
from electionlab.tools.advise.systems import SYSTEMS, System
from electionlab.tools.advise.vendors import ETCD_FSYNC_MS, ETCD_ROUND_TRIPS, on_etcd, vendor_rules

Measured = DelayLike | Mapping[Any, float] | None
_OUTAGES = ("silent", "refusing", "slow")
_DEFAULTS = {"round_trip_ms": 1, "fsync_ms": {50: 2, 99: 10}, "writes_per_second": 10}
_ARGUMENT_WORDS = {
    "pauses_per_hour": "process pauses", "round_trip_ms": "round trips", "fsync_ms": "fsync times",
    "writes_per_second": "write rate", "api_outages_per_hour": "server outages",
}  # fmt: skip


@explained
def advise(
    system: str,
    *,
    members: int | None = None,
    round_trip_ms: Any = None,
    regions: Sequence[str] | None = None,
    loss_probability: float = 0.0,
    fsync_ms: Measured = None,
    writes_per_second: float | None = None,
    metrics: Any = None,
    pause_ms: Measured = None,
    pauses_per_hour: float | None = None,
    api_outage: str = "silent",
    api_outage_ms: Measured = None,
    api_outages_per_hour: float | None = None,
    api_slow_ms: float | None = None,
    settings: Sequence[Mapping[str, int]] | None = None,
    current: Mapping[str, int] | None = None,
    observed_per_month: float | None = None,
    tolerated_per_month: float = 1.0,
    trials: int = 2000,
    seed: int = 0,
) -> Advice:
    """Estimates what each choice of timeouts costs a cluster, and recommends one.

    A time can be a number, a (min, max) pair, percentiles such as ``{50: 8, 99: 60}`` or a `Delay`.
    Percentiles must reach p99. For a single one, such as ``{99: 60}``, the intervals cover a p99 of
    2 to 30 times the median. A timeout below the default is recommended only with measurements.

    Args:
        system: One of etcd, consul, nomad, vault, zookeeper and kubernetes. For the TTL of
            `electionlab.client`, etcd-client or zookeeper-client.
        members: The number of voting members or replicas. By default 3, or one per region.
            Kubernetes and the clients may have just 1.
        round_trip_ms: One time for all links (1 ms by default), or times between regions, given as
            ``{"east/west": 70}``, as a matrix, or as a list for A/B, A/C and B/C.
        regions: Each member's region. By default, the members are spread evenly.
        loss_probability: The share of packets that each link loses, up to 0.3.
        fsync_ms: How long an fsync takes. By default 2 ms at the median and 10 ms at p99.
        writes_per_second: How many fsyncs the leader makes per second; 10 by default.
        metrics: Prometheus pages, as paths or texts. Other arguments take precedence over them.
        pause_ms: How long a process freezes, for example to collect garbage.
        pauses_per_hour: How often each member freezes. Use 0 if you know that it never does.
        api_outage: How the API server fails: silent, refusing or slow. For a client, the API
            server is etcd or ZooKeeper.
        api_outage_ms: How long an outage of the API server lasts.
        api_outages_per_hour: How often the API server has an outage.
        api_slow_ms: The time that a slow API server adds to each request.
        settings: The settings to compare, such as ``[{"election-timeout": 2000}]``.
        current: The setting that the cluster runs now. It is added to the table.
        observed_per_month: How many leader changes a month you really see. By default, they are
            read from etcd's metrics.
        tolerated_per_month: How many needless leader changes a month you accept.
        trials: The number of crashes to simulate per setting. More give narrower intervals.
        seed: The random seed. The same seed gives the same result.

    Raises:
        ValueError: An argument is invalid, or a page lacks a series that is needed.
    """
    if not isinstance(system, str) or system not in SYSTEMS:
        raise no_such("system", system, SYSTEMS)
    product = SYSTEMS[system]
    tolerated = real_number("tolerated_per_month", tolerated_per_month, above=0)
    given = dict(zip(_DEFAULTS, (round_trip_ms, fsync_ms, writes_per_second), strict=True))
    given, note, warnings, observed = read_metrics(product.family, metrics, given, members)
    if observed_per_month is not None:
        changes = real_number("observed_per_month", observed_per_month, at_least=0, at_most=10**7)
        observed = Observed(changes, HOURS_PER_MONTH)
    rates = {"pauses_per_hour": pauses_per_hour, "api_outages_per_hour": api_outages_per_hour}
    measured = {name for name, value in (given | rates).items() if value is not None}
    given = {name: _DEFAULTS[name] if value is None else value for name, value in given.items()}

    def conditions_with(spread: float) -> tuple[Conditions, str]:
        stalls = _read_stalls("pause", pause_ms, pauses_per_hour, spread)
        outages = _read_stalls("api_outage", api_outage_ms, api_outages_per_hour, spread)
        stalls += _read_outages(system, api_outage, outages, api_slow_ms)
        return _read_conditions(product, members, regions, loss_probability, stalls, given, spread)

    try:
        conditions, places = conditions_with(SPREADS[0])
    except NoTailError as error:
        verdict = ""
        if error.name == "fsync_ms" and on_etcd(system) and error.ms > ETCD_FSYNC_MS:
            verdict = f" Fix the disk first, because etcd's FAQ asks for {ETCD_FSYNC_MS} ms at p99."
        raise ValueError(f"{error}{verdict}") from None
    others = [conditions_with(spread)[0] for spread in SPREADS[1:] if conditions.guessed]
    current = None if current is None else product.complete(current, "current")
    # Require at least 400 simulated crashes, because with fewer the confidence interval of the 99th
    # percentile has no upper limit.
    trials = whole_number("trials", trials, 400, 10**6)
    # A recommendation from some of the settings would mislead.
    with keep_on_ctrl_c(lambda: None):
        rows = tuple(
            _estimate_row(product, setting, [conditions, *others], trials, seed)
            for setting in _settings_to_compare(product, conditions.members, settings, current)
        )
    assumptions = (places, note, *_assumptions(product, conditions, measured), *product.caveats)
    advice = Advice(
        system=system,
        members=conditions.members,
        rows=rows,
        tolerated_per_month=tolerated,
        assumptions=tuple(filter(None, assumptions)),
        current=current,
        observed=observed,
        guesses=tuple(_describe_guesses(product, conditions, measured).values()),
    )
    if "fsync_ms" in measured:
        advice = dataclasses.replace(advice, disk_problem=_disk_problem(advice, conditions))
    advice = _add_objections(advice, conditions, measured)
    if product.family == "hashicorp" and round_trip_ms is None:
        # The time since the last contact overstates the round trip, so no limit applies to it.
        measured.discard("round_trip_ms")
    best = advice.recommended
    rules = vendor_rules(system, conditions, measured, best.setting if best else None)
    return dataclasses.replace(
        advice, vendor_rules=tuple(rules), warnings=(*_side_effects(advice), *warnings)
    )


def _read_stalls(
    name: str, length: Measured, per_hour: float | None, spread: float
) -> list[Stalls]:
    if length is None and per_hour in (None, 0):
        return []
    if length is None or per_hour is None:
        raise ValueError(
            f"{name}_ms={length!r}, {name}s_per_hour={per_hour!r}: give both or neither"
        )
    time = Time(f"{name}_ms", length, spread)
    return [
        Stalls(name, time, real_number(f"{name}s_per_hour", per_hour, at_least=0, at_most=10**6))
    ]


def _read_outages(
    system: str, kind: str, outages: list[Stalls], slow_ms: float | None
) -> list[Stalls]:
    if kind not in _OUTAGES:
        raise no_such("api_outage", kind, _OUTAGES)
    if outages and not SYSTEMS[system].service:
        raise ValueError(
            f"api_outage_ms={outages[0].length}: applies only to kubernetes and the clients, not "
            f"to {system}"
        )
    if kind == "slow" and SYSTEMS[system].family == "client":
        raise ValueError(f"api_outage='slow': must be silent or refusing for {system}")
    if kind != "silent" and not outages:
        raise ValueError(f"api_outage={kind!r}: needs api_outage_ms and api_outages_per_hour")
    if (kind == "slow") != bool(slow_ms):
        raise ValueError(f"api_slow_ms={slow_ms!r}: must be given exactly if api_outage is 'slow'")
    extra = milliseconds("api_slow_ms", slow_ms or 0)
    return [dataclasses.replace(outage, kind=kind, slow_ms=extra) for outage in outages]


def _read_conditions(
    system: System,
    members: int | None,
    regions: Any,
    loss: float,
    stalls: list[Stalls],
    given: dict[str, Any],
    spread: float,
) -> tuple[Conditions, str]:
    members, trips, places = place_members(given["round_trip_ms"], members, regions, spread)
    if not system.service and members < 3:
        raise ValueError(f"members={members}: must be at least 3 to survive the leader's crash")
    if system.service and len(set(trips.values())) > 1:
        raise ValueError(
            f"round_trip_ms={given['round_trip_ms']!r}: must be one time, the round trip to "
            f"{system.service}"
        )
    if system.family == "client" and loss:
        raise ValueError(
            f"loss_probability={loss!r}: must be 0 for a client; give the percentiles of "
            "round_trip_ms instead, which include the retransmissions"
        )
    fsync = Time("fsync_ms", given["fsync_ms"], spread)
    for name, time in (("fsync_ms", fsync), *(("round_trip_ms", trip) for trip in trips.values())):
        if time.p99 > 30_000:
            raise ValueError(f"{name}={time}: must be at most 30 s at p99")
    writes = real_number("writes_per_second", given["writes_per_second"], at_least=0, at_most=10**6)
    # Limit the write rate to the number of fsyncs that the disk can complete per second. Extra
    # writes cause no extra fsyncs, because queued writes share one fsync.
    writes = min(writes, 1000 / max(float(fsync.delay.sample_ms(10_000).mean()), 1e-3))
    if system.family in ("etcd", "kubernetes", "client") and writes:
        stalls = [Stalls("disk", fsync, 3600 * writes), *stalls]
    return Conditions(
        members=members,
        round_trips=trips,
        loss=real_number("loss_probability", loss, at_least=0, at_most=0.3),
        fsync=fsync,
        writes_per_second=writes,
        stalls=tuple(stalls),
    ), places


def _timeout_ms(system: System, members: int, setting: Mapping[str, int]) -> float:
    return float(system.model(members, *setting.values()).leader_timeout_ms)


def _settings_to_compare(
    system: System, members: int, given: Any, current: dict[str, int] | None
) -> list[dict[str, int]]:
    """Returns the complete and valid settings to compare, including the current one."""
    if given is None:
        given = [dict(zip(system.default, each, strict=True)) for each in system.choices]
    if not isinstance(given, (list, tuple)) or not given:
        raise ValueError(f"settings={given!r}: must be a list such as [{system.default}]")
    settings = [system.complete(setting, "settings") for setting in given]
    timeouts = [_timeout_ms(system, members, setting) for setting in settings]
    if current and current not in settings:
        own_ms = _timeout_ms(system, members, current)
        settings.insert(sum(ms <= own_ms for ms in timeouts), current)
    return settings


def _needless_changes(costs: Costs | RenewalCosts) -> tuple[Estimate, Estimate, dict[str, Rate]]:
    """Returns the messages a minute, and the needless changes a month in total and by cause."""
    messages, network = costs.of_network()
    rates = {"network": network}
    for stalls in costs.conditions.stalls:
        rates["api" if stalls.kind in _OUTAGES else stalls.kind] = costs.of_stalls(stalls)
    parts = [dataclasses.astuple(each.lognormal)[:5] for each in rates.values()]
    value, low, high, trials, censored = map(sum, zip(*parts, strict=True))
    at_most = network.lognormal.at_most and network.lognormal.value > value / 10
    total = Estimate(high if at_most else value, low, high, trials, censored, at_most=at_most)
    return messages, total, rates


def _estimate_row(
    system: System, setting: dict[str, int], plausible: list[Conditions], trials: int, seed: int
) -> Row:
    """Estimates a setting's costs under the first conditions. The others widen the interval."""
    model = system.model(plausible[0].members, *setting.values())
    costs: list[Costs | RenewalCosts] = [
        RenewalCosts(model, conditions, trials, seed)
        if system.family == "client"
        else Costs(system.family, model, conditions, trials, seed)
        for conditions in plausible
    ]
    # A run without a new leader is the slowest of all.
    failovers = np.nan_to_num(costs[0].failovers_ms(), nan=np.inf)
    messages, totals, rates = zip(*map(_needless_changes, costs), strict=True)
    low, high = min(total.low for total in totals), max(total.high for total in totals)
    return Row(
        setting=setting,
        config=system.template.format(*system.values(setting)),
        failover_median_ms=estimate(failovers, "median"),
        failover_p99_ms=estimate(failovers, "p99"),
        needless_per_month=dataclasses.replace(totals[0], low=low, high=high),
        needless_by_cause={cause: each.lognormal.value for cause, each in rates[0].items()},
        main_cause=max(rates[0], key=lambda cause: max(r[cause].lognormal.high for r in rates)),
        needless_with_heavy_tails=max(sum(each.heavy for each in r.values()) for r in rates),
        messages_per_minute=messages[0],
        writes_per_minute=costs[0].lease_writes()
        if isinstance(costs[0], Costs) and system.service
        else None,
        objection=model.objection,
    )


def _in_words(names: Sequence[str]) -> str:
    return listed(_ARGUMENT_WORDS[name] for name in names)


def _describe_guesses(
    system: System, conditions: Conditions, measured: Collection[str]
) -> dict[str, str]:
    """Says what is assumed for each missing argument that the system's stability depends on."""
    needed = {"pauses_per_hour": "no process pauses"}
    if system.service:
        needed["api_outages_per_hour"] = f"no outages of {system.service}"
    else:
        lossless = "" if conditions.loss else " without packet loss"
        needed["round_trip_ms"] = f"round trips of {conditions.round_trips[1, 2]}{lossless}"
    if system.family == "etcd":
        needed["fsync_ms"] = f"fsyncs of {conditions.fsync}"
    return {name: guess for name, guess in needed.items() if name not in measured}


def _add_objections(advice: Advice, conditions: Conditions, measured: Collection[str]) -> Advice:
    """Rules out the timeouts that look stable only because the simulation lacks some knowledge."""
    system = SYSTEMS[advice.system]
    default_ms = _timeout_ms(system, advice.members, system.default)
    # Each entry is the shortest timeout that may be recommended, and the reason.
    limits = []
    if missing := list(_describe_guesses(system, conditions, measured)):
        why = f"may work, but measure your {_in_words(missing)} before you go below the default"
        limits.append((default_ms, why))
    if advice.disk_problem:
        limits.append((default_ms, "is below the default, which is unwise with this disk"))
    # etcd's rule allows for the network's variance, which a constant round trip does not have.
    steady = all(trip.median == trip.p99 for trip in conditions.round_trips.values())
    if system.family == "etcd" and steady and not conditions.loss:
        why = (
            f"is shorter than the {ETCD_ROUND_TRIPS} round trips that etcd asks for, and is stable "
            "only if your round trips never vary"
        )
        limits.append((round(ETCD_ROUND_TRIPS * conditions.slowest_ms, 2), why))
    if (running := advice.running) and advice.unexplained:
        why = f"is shorter than {advice.label(running)}, which has more changes than predicted"
        limits.append((_timeout_ms(system, advice.members, running.setting), why))

    def checked(row: Row) -> Row:
        timeout_ms = _timeout_ms(system, advice.members, row.setting)
        reasons = (why for least_ms, why in limits if timeout_ms < least_ms)
        return dataclasses.replace(row, objection=row.objection or next(reasons, ""))

    return dataclasses.replace(advice, rows=tuple(map(checked, advice.rows)))


def _disk_problem(advice: Advice, conditions: Conditions) -> str:
    """Says what is wrong with the disk, if it deposes leaders or is slow beside the timeout."""
    system, row, p99 = SYSTEMS[advice.system], advice.running, conditions.fsync.p99
    effect = ""
    if row and "disk" in row.needless_by_cause:
        changes, most = row.needless_by_cause["disk"], row.needless_per_month.high
        start = f" At {advice.label(row)}, slow fsyncs cause"
        if changes > advice.tolerated_per_month:
            effect = f"{start} about {rate(changes)} leader changes a month."
        elif most > advice.tolerated_per_month and row.main_cause == "disk":
            effect = f"{start} up to {rate(most)} leader changes a month."
    if not effect and p99 <= _timeout_ms(system, advice.members, system.default) / 10:
        return ""
    if system.family in ("hashicorp", "zookeeper"):
        effect = " The table assumes that this never deposes a leader, so it may be too optimistic."
    rule = ""
    if on_etcd(advice.system) and round(p99, 2) > ETCD_FSYNC_MS:
        rule = f", and etcd's FAQ asks for less than {ETCD_FSYNC_MS} ms"
    return (
        f"Fix the disk first. An fsync takes {duration(p99)} at p99{rule}.{effect} Writes wait for "
        "the disk, whatever the timeout."
    )


def _side_effects(advice: Advice) -> Iterator[str]:
    """Yields what the recommended setting's failover would do to the cluster's clients."""
    system, best = SYSTEMS[advice.system], advice.recommended
    if best is None or system.service:
        return
    median, p99 = best.failover_median_ms.value, best.failover_p99_ms.value
    takes = f"With {advice.label(best)}, a failover takes {duration(median)} (p99 {duration(p99)})."
    # A controller's second and last request leaves after half of its deadline, if the first hangs.
    deadline_ms = SYSTEMS["kubernetes"].default["renewDeadline"]
    own_ms, default_ms = (
        _timeout_ms(system, advice.members, each) for each in (best.setting, system.default)
    )
    if system.family == "etcd" and p99 > deadline_ms / 2:
        risk = f"can lose their leases after {duration(deadline_ms / 2)}, if their requests hang"
        if p99 > deadline_ms:
            share = "most" if median > deadline_ms else "some"
            risk = f"lose their leases in {share} failovers, because they give up after "
            risk += duration(deadline_ms)
        yield (
            f"{takes} If this etcd serves Kubernetes, controllers with default settings {risk}. "
            "Give that time as an outage to advise kubernetes, or to advise etcd-client for your "
            "own leases."
        )
    elif own_ms > default_ms and median > deadline_ms:
        yield (
            f"{takes} Clients cannot write in that time, so check that their timeouts, locks and "
            "sessions outlast it."
        )


def _assumptions(system: System, conditions: Conditions, measured: Collection[str]) -> list[str]:
    unknown = [name for name in _DEFAULTS if name not in measured]
    defaults = f"These figures are guesses, not yours: the {_in_words(unknown)}." if unknown else ""
    tails = (
        "Beyond the highest given percentile, times follow a log-normal tail. The intervals do not "
        "cover this guess."
    )
    if conditions.guessed:
        usual, least, most = SPREADS
        tails = (
            "One percentile does not fix a tail. The estimate assumes a log-normal one whose p99 "
            f"is {usual} times the median, and the intervals of needless changes cover {least} to "
            f"{most} times. Give the median too, to narrow them."
        )
    alone = ""
    if conditions.members == 1:
        alone = (
            "There is no standby. The time without a leader assumes that the crashed process "
            "restarts at once and waits for its old lease to expire, so allow for its restart."
        )
    loss = "The network loses no packets and has no outages."
    if conditions.loss:
        loss = (
            f"Every link loses {100 * conditions.loss:g} % of its packets, independently and never "
            "in bursts. TCP resends a packet after 200 ms plus the round trip, and then backs off."
        )
    pauses = "No process ever freezes. Real ones do, so give their pauses if you know them."
    service = system.service.replace("the ", "The ")
    outages = f"{service} never fails." if service else ""
    for stalls in conditions.stalls:
        often = f"for {stalls.length}, at a rate of {stalls.per_hour:g} an hour."
        if stalls.kind == "pause":
            pauses = f"Each member freezes {often}"
        elif stalls.kind in _OUTAGES:
            by = f" by {duration(stalls.slow_ms)}" if stalls.slow_ms else ""
            outages = f"{service} is {stalls.kind}{by} {often}"
    return [
        loss,
        f"An fsync takes {conditions.fsync}, and there are "
        f"{round(conditions.writes_per_second, 3):g} a second.",
        defaults,
        pauses,
        outages,
        alone,
        f'{tails} The column "if tails are heavy" uses a power law instead.',
        "A crash is silent, like a power failure. Any member may be the leader. Stalls do not "
        "overlap.",
    ]
