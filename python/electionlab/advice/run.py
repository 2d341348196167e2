"""Implements `advise`, which compares timeout settings under a cluster's measured conditions."""

from __future__ import annotations

import dataclasses
import numbers
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from electionlab._util.call_errors import explained
from electionlab._util.validation import above_zero, milliseconds, no_such, whole_number
from electionlab.advice.conditions import Conditions, Stalls, Time, place_members
from electionlab.advice.costs import Costs
from electionlab.advice.formatting import duration
from electionlab.advice.prometheus import read_metrics
from electionlab.advice.renewals import RenewalCosts
from electionlab.advice.result import Advice, Row
from electionlab.advice.systems import SYSTEMS, System
from electionlab.delays import DelayLike
from electionlab.sweeps.estimates import Estimate, estimate

Measured = DelayLike | Mapping[Any, float] | None
_OUTAGES = ("silent", "refusing", "slow")
_UNPROVEN = "may work, but measure your process pauses before you go below the default"
_DEFAULTS = {"round_trip_ms": 1, "fsync_ms": {50: 2, 99: 10}, "writes_per_second": 10}


@explained
def advise(
    system: str, *, members: int | None = None, round_trip_ms: Any = None,
    regions: Sequence[str] | None = None, loss_probability: float = 0.0, fsync_ms: Measured = None,
    writes_per_second: float | None = None, metrics: Any = None, pause_ms: Measured = None,
    pauses_per_hour: float | None = None, api_outage: str = "silent",
    api_outage_ms: Measured = None, api_outages_per_hour: float | None = None,
    api_slow_ms: float | None = None, settings: Sequence[Mapping[str, int]] | None = None,
    tolerated_per_month: float = 1.0, trials: int = 2000, seed: int = 0,
) -> Advice:  # fmt: skip
    """Estimates what each choice of timeouts costs a cluster, and recommends one.

    A time can be a number, a (min, max) pair, percentiles such as ``{50: 8, 99: 60}`` or a `Delay`.

    Args:
        system: One of etcd, consul, nomad, vault, zookeeper and kubernetes. For the TTL of
            `electionlab.client`, etcd-client or zookeeper-client.
        members: The number of voting members or replicas. By default 3, or one per region.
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
        tolerated_per_month: How many needless leader changes a month you accept.
        trials: The number of crashes to simulate per setting. More give narrower intervals.
        seed: The random seed. The same seed gives the same result.

    Raises:
        ValueError: An argument is invalid, or a page lacks a series that is needed.
    """
    if not isinstance(system, str) or system not in SYSTEMS:
        raise no_such("system", system, SYSTEMS)
    product = SYSTEMS[system]
    tolerated = above_zero("tolerated_per_month", tolerated_per_month)
    given = dict(zip(_DEFAULTS, (round_trip_ms, fsync_ms, writes_per_second), strict=True))
    given, note, warnings = read_metrics(product.family, metrics, given, members)
    given = {name: _DEFAULTS[name] if value is None else value for name, value in given.items()}
    stalls = _stalls("pause", pause_ms, pauses_per_hour)
    stalls += _outages(system, api_outage, api_outage_ms, api_outages_per_hour, api_slow_ms)
    conditions, places = _conditions(product, members, regions, loss_probability, stalls, given)
    cautious = pauses_per_hour is None and settings is None
    rows = _rows(product, conditions, settings, cautious, trials, seed)
    assumptions = (places, note, *_assumptions(product, conditions), *product.caveats)
    return Advice(
        system=system, members=conditions.members, rows=rows, tolerated_per_month=tolerated,
        assumptions=tuple(filter(None, assumptions)), warnings=warnings,
    )  # fmt: skip


def _number(name: str, value: Any, most: float) -> float:
    if (
        isinstance(value, bool)
        or not isinstance(value, numbers.Real)
        or not 0 <= float(value) <= most
    ):
        percent = f" ({most:.0%})" if most < 1 else ""
        raise ValueError(f"{name}={value!r}: must be a number from 0 to {most:,}{percent}")
    return float(value)


def _stalls(name: str, length: Measured, per_hour: float | None) -> list[Stalls]:
    if length is None and per_hour in (None, 0):
        return []
    if length is None or per_hour is None:
        raise ValueError(
            f"{name}_ms={length!r}, {name}s_per_hour={per_hour!r}: give both or neither"
        )
    return [Stalls(name, Time(f"{name}_ms", length), _number(f"{name}s_per_hour", per_hour, 10**6))]


def _outages(
    system: str, kind: str, length: Measured, per_hour: float | None, slow_ms: float | None
) -> list[Stalls]:
    if kind not in _OUTAGES:
        raise no_such("api_outage", kind, _OUTAGES)
    outages = _stalls("api_outage", length, per_hour)
    if outages and not SYSTEMS[system].service:
        raise ValueError(
            f"api_outage_ms={length!r}: applies only to kubernetes and the clients, not to {system}"
        )
    if kind == "slow" and SYSTEMS[system].family == "client":
        raise ValueError(f"api_outage='slow': must be silent or refusing for {system}")
    if kind != "silent" and length is None:
        raise ValueError(f"api_outage={kind!r}: needs api_outage_ms and api_outages_per_hour")
    if (kind == "slow") != bool(slow_ms):
        raise ValueError(f"api_slow_ms={slow_ms!r}: must be given exactly if api_outage is 'slow'")
    extra = milliseconds("api_slow_ms", slow_ms or 0)
    return [dataclasses.replace(outage, kind=kind, slow_ms=extra) for outage in outages]


def _conditions(
    system: System, members: int | None, regions: Any, loss: float, stalls: list[Stalls],
    given: dict[str, Any],
) -> tuple[Conditions, str]:  # fmt: skip
    members, trips, places = place_members(given["round_trip_ms"], members, regions)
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
    fsync = Time("fsync_ms", given["fsync_ms"])
    for name, time in (("fsync_ms", fsync), *(("round_trip_ms", trip) for trip in trips.values())):
        if time.p99 > 30_000:
            raise ValueError(f"{name}={time}: must be at most 30 s at p99")
    writes = _number("writes_per_second", given["writes_per_second"], 10**6)
    # Limit the write rate to the number of fsyncs that the disk can complete per second. Extra
    # writes cause no extra fsyncs, because queued writes share one fsync.
    writes = min(writes, 1000 / max(float(fsync.delay.sample_ms(10_000).mean()), 1e-3))
    if system.family in ("etcd", "kubernetes", "client") and writes:
        stalls = [Stalls("disk", fsync, 3600 * writes), *stalls]
    return Conditions(
        members=members, round_trips=trips, loss=_number("loss_probability", loss, 0.3),
        fsync=fsync, writes_per_second=writes, stalls=tuple(stalls),
    ), places  # fmt: skip


def _rows(
    system: System, conditions: Conditions, settings: Any, cautious: bool, trials: int, seed: int
) -> tuple[Row, ...]:
    # Require at least 400 simulated crashes, because with fewer the confidence interval of the 99th
    # percentile has no upper limit.
    trials = whole_number("trials", trials, 400, 10**6)
    if settings is None:
        settings = [dict(zip(system.default, each, strict=True)) for each in system.choices]
    if not isinstance(settings, (list, tuple)) or not settings:
        raise ValueError(f"settings={settings!r}: must be a list such as [{system.default}]")
    settings = [system.complete(setting) for setting in settings]
    models = [system.model(conditions.members, *setting.values()) for setting in settings]
    shortest = 0.0
    # If the user has not said how long processes pause, do not recommend a timeout below the
    # system's default. Consul, Nomad and Vault are exempt, because their vendor recommends the
    # shortest timeout.
    if cautious and system.family != "hashicorp":
        shortest = system.model(conditions.members, *system.default.values()).leader_timeout_ms

    def costs(model: Any) -> Costs | RenewalCosts:
        if system.family == "client":
            return RenewalCosts(model, conditions, trials, seed)
        return Costs(system.family, model, conditions, trials, seed)

    return tuple(
        _row(system, setting, costs(model), shortest)
        for setting, model in zip(settings, models, strict=True)
    )


def _row(
    system: System, setting: dict[str, int], costs: Costs | RenewalCosts, shortest_ms: float
) -> Row:
    # A run without a new leader is the slowest of all.
    failovers = np.nan_to_num(costs.failovers_ms(), nan=np.inf)
    messages, network = costs.of_network()
    rates = {"network": network}
    for stalls in costs.conditions.stalls:
        rates["api" if stalls.kind in _OUTAGES else stalls.kind] = costs.of_stalls(stalls)
    parts = [dataclasses.astuple(rate.lognormal)[:5] for rate in rates.values()]
    value, low, high, trials, censored = map(sum, zip(*parts, strict=True))
    return Row(
        setting=setting,
        config=system.template.format(*system.values(setting)),
        failover_median_ms=estimate(failovers, "median"),
        failover_p99_ms=estimate(failovers, "p99"),
        needless_per_month=Estimate(value, low, high, trials, censored),
        needless_by_cause={cause: rate.lognormal.value for cause, rate in rates.items()},
        needless_with_heavy_tails=sum(rate.heavy for rate in rates.values()),
        messages_per_minute=messages,
        writes_per_minute=costs.lease_writes()
        if isinstance(costs, Costs) and system.service
        else None,
        objection=_UNPROVEN
        if costs.model.leader_timeout_ms < shortest_ms
        else costs.model.objection,
    )


def _assumptions(system: System, conditions: Conditions) -> list[str]:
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
        pauses,
        outages,
        "Beyond the highest given percentile, times follow a log-normal tail. The intervals do not "
        'cover this guess. The column "if tails are heavy" uses a power law instead.',
        "A crash is silent, like a power failure. Any member may be the leader. Stalls do not "
        "overlap.",
    ]
