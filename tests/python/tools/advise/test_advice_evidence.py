"""What `advise` makes of scarce measurements, and what it says beside its recommendation."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest

import electionlab as el
from electionlab.sweeps.estimates import Estimate
from electionlab.tools.advise.conditions import Time
from electionlab.tools.advise.observed import Observed
from electionlab.tools.advise.prometheus import read_metrics
from electionlab.tools.advise.systems import SYSTEMS
from tests.python.tools.advise.test_advise import PAGES, UNKNOWN, command

SLOW_DISK = {50: 4, 99: 120}


def advise(system: str, *settings: tuple[int, ...], **given: Any) -> Any:
    named = [dict(zip(SYSTEMS[system].default, each, strict=True)) for each in settings]
    return el.advise(system, settings=named or [{}], trials=400, **given)


def counters(changes: int, hours: float) -> str:
    return (
        f"etcd_server_leader_changes_seen_total {changes + 1}\nprocess_start_time_seconds 1000\n"
        f"go_memstats_last_gc_time_seconds {1000 + 3600 * hours}\n"
    )


@pytest.mark.slow
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_slow_disk_comes_before_the_table(system: str) -> None:
    advice = advise(system, fsync_ms={50: 20, 99: 3000})
    assert advice.disk_problem
    assert str(advice).split("\n\n")[1].split() == advice.disk_problem.split()
    assert not advise(system, fsync_ms={50: 1, 99: 4}).disk_problem


@pytest.mark.slow
def test_the_recommendation_names_what_was_not_measured() -> None:
    bare = advise("etcd")
    assert len(bare.guesses) == 3
    assert all(guess in bare.reason for guess in bare.guesses)
    assert not advise("etcd", round_trip_ms=1, fsync_ms=2, pauses_per_hour=0).guesses


@pytest.mark.slow
def test_the_disk_is_not_blamed_for_pauses() -> None:
    assert advise("etcd", fsync_ms={50: 2, 99: 60}).disk_problem
    assert not advise(
        "etcd", fsync_ms={50: 8, 99: 20}, pause_ms=3000, pauses_per_hour=1
    ).disk_problem


@pytest.mark.slow
def test_only_a_long_failover_of_etcd_warns_of_the_controllers() -> None:
    assert not advise("etcd").warnings
    [warning] = advise("etcd", (1000, 10_000)).warnings
    assert "Kubernetes" in warning
    [warning] = advise("consul", (10,)).warnings
    assert "Kubernetes" not in warning


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "name", "ms", "more"),
    [
        ("etcd", "fsync_ms", 25, {}),
        ("etcd-client", "pause_ms", 3000, {"pauses_per_hour": 1}),
        ("zookeeper-client", "round_trip_ms", 800, {}),
        ("kubernetes", "api_outage_ms", 4000, {"api_outages_per_hour": 1}),
    ],
)
def test_the_interval_for_a_lone_p99_covers_the_plausible_medians(
    system: str, name: str, ms: float, more: Any
) -> None:
    alone = advise(system, **{name: {99: ms}}, **more).rows[0].needless_per_month
    rates = [
        advise(system, **{name: {50: ms / ratio, 99: ms}}, **more).rows[0].needless_per_month.value
        for ratio in (2, 8, 30)
    ]
    assert alone.low <= min(rates) < max(rates) <= alone.high
    assert alone.value == pytest.approx(rates[1])


def test_a_lone_percentile_is_kept_and_its_assumption_is_named() -> None:
    assert Time("", {99.9: 200}).above(200) == pytest.approx(0.001)
    result = json.loads(command("etcd-client --pause p99=3s --pauses-per-hour 1 --json").output)
    assert any("2 to 30" in sentence for sentence in result["assumptions"])


@pytest.mark.parametrize(
    "line",
    [
        "etcd --round-trip p60=25",
        "etcd --round-trip p50=20,p60=25",
        "consul --round-trip a/b=p50=20,p95=25",
        "etcd --fsync p50=10,p90=150",
        "zookeeper-client --pause p50=1s,p90=2s --pauses-per-hour 1",
        "kubernetes --api-outage p50=5s --api-outages-per-hour 1",
    ],
)
def test_percentiles_below_p99_are_refused(line: str) -> None:
    ran = command(line)
    assert ran.exit_code == 2
    assert "p99" in ran.output
    assert line.split()[1] in ran.output


def test_a_refused_percentile_can_still_show_that_the_disk_is_slow() -> None:
    assert "FAQ" in command("etcd --fsync p90=150").output
    assert "FAQ" not in command("etcd --fsync p90=5").output


@pytest.mark.slow
def test_etcds_rule_of_ten_round_trips_decides_if_the_network_is_assumed_steady() -> None:
    advice = advise("etcd", (100, 1000), (500, 5000), round_trip_ms=500)
    assert advice.recommended is advice.rows[1]
    assert advice.vendor_rules[0].kept


@pytest.mark.parametrize(
    ("system", "given", "kept"),
    [
        ("etcd", {}, [None, None]),
        ("etcd", {"round_trip_ms": (130, 150), "fsync_ms": 5}, [False, True]),
        ("consul", {"round_trip_ms": 60}, [None, False]),
        ("nomad", {"round_trip_ms": 9}, [True]),
        ("vault", {"round_trip_ms": 9}, [None, False]),
        ("zookeeper", {}, [None]),
        ("kubernetes", {"api_outage_ms": 8000, "api_outages_per_hour": 1e-4}, [False, None]),
        ("kubernetes", {"api_outage_ms": 7000, "api_outages_per_hour": 1e-4}, [True, None]),
        ("etcd-client", {"fsync_ms": 11}, [None, False]),
        ("zookeeper-client", {}, [True, None]),
    ],
)
@pytest.mark.slow
def test_the_vendors_rules_are_checked_and_printed(system: str, given: Any, kept: Any) -> None:
    advice = advise(system, **given)
    assert [rule.kept for rule in advice.vendor_rules] == kept
    assert all(rule.source in str(advice) for rule in advice.vendor_rules)


@pytest.mark.slow
@pytest.mark.parametrize("system", [name for name in SYSTEMS if name != "nomad"])
def test_a_timeout_below_the_default_needs_every_measurement(system: str) -> None:
    product = SYSTEMS[system]
    known: dict[str, Any] = {"pauses_per_hour": 0}
    known |= {"api_outages_per_hour": 0} if product.service else {"round_trip_ms": 1}
    known |= {"fsync_ms": 2} if system == "etcd" else {}
    settings = product.choices[0], tuple(product.default.values())
    assert advise(system, *settings, **known).recommended.setting != product.default
    for missing in known:
        advice = advise(system, *settings, **{**known, missing: None})
        assert advice.recommended.setting == product.default, missing


@pytest.mark.slow
def test_a_slow_disk_rules_out_timeouts_below_the_default() -> None:
    known = {"pauses_per_hour": 0, "round_trip_ms": 1, "fsync_ms": {50: 20, 99: 3000}}
    advice = advise("consul", (1,), (5,), **known)
    assert advice.recommended is advice.rows[1]


@pytest.mark.slow
def test_the_observed_rate_comes_from_the_member_with_the_longest_uptime() -> None:
    pages = [PAGES[0] + counters(9, 1), PAGES[1] + counters(6, 72)]
    advice = advise("etcd", metrics=pages, fsync_ms=SLOW_DISK)
    assert advice.to_dict()["observed"]["per_month"] == pytest.approx(60)
    assert advice.comparison.split()[:4] == str(advice).split("\n\n")[4].split()[:4]


@pytest.mark.parametrize(
    ("changes", "hours", "predicted", "verdict"),
    [
        (68, 166, 520, "agrees"), (68, 166, 1, "more"), (0, 166, 520, "fewer"),
        (0, 1, 520, "unknown"), (1, 166, 0, "unknown"), (68, None, 520, "unknown"),
        (0, 2000, 0.01, "agrees"), (3, 720, 0.001, "more"),
    ],
)  # fmt: skip
def test_a_count_is_compared_within_its_noise(
    changes: int, hours: Any, predicted: float, verdict: str
) -> None:
    estimate = Estimate(predicted, 0.8 * predicted, 1.2 * predicted, 0, 0)
    assert Observed(changes, hours).compare(estimate) == verdict


@pytest.mark.slow
def test_unexplained_changes_rule_out_any_recommendation() -> None:
    line = "consul --setting 1 --setting 5 --current 4 --pauses-per-hour 0 --round-trip 1 --json"
    for observed, setting in ((0, {"raft_multiplier": 1}), (4, None), (90, None)):
        done = command(f"{line} --observed {observed}")
        result = json.loads(done.output)
        assert [row["setting"]["raft_multiplier"] for row in result["rows"]] == [1, 4, 5]
        assert (result["recommended"] or {}).get("setting") == setting
        assert done.exit_code == (0 if setting else 1)


@pytest.mark.slow
def test_a_quiet_month_refutes_a_table_with_thousands_of_changes() -> None:
    line = "etcd --fsync p50=10ms,p99=200ms --setting 1000/10000 --current 100/1000"
    assert [command(line + more).exit_code for more in ("", " --observed 0")] == [0, 1]


@pytest.mark.slow
def test_a_pasted_histogram_of_fsyncs_is_enough() -> None:
    pasted = "".join(
        f"  {line}\n" for line in PAGES[0].splitlines() if "fsync_duration_seconds_b" in line
    )
    advice = advise("etcd", metrics=pasted, pauses_per_hour=0)
    assert ["round trips" in guess for guess in advice.guesses] == [True]


def test_a_page_with_only_buckets_is_enough() -> None:
    buckets = "".join(line for line in PAGES[0].splitlines(keepends=True) if "_bucket" in line)
    whole, cut = (read_metrics("etcd", page, UNKNOWN) for page in (PAGES[0], buckets))
    assert cut.warnings == whole.warnings
    longest = [max(map(max, each.given["round_trip_ms"])) for each in (whole, cut)]
    assert longest[1] == pytest.approx(longest[0], rel=0.4)
    assert not read_metrics("etcd", re.sub(r"(\d)\n", r"\g<1>00\n", buckets), UNKNOWN).warnings


@pytest.mark.parametrize("system", ["kubernetes", "etcd-client", "zookeeper-client"])
def test_a_single_replica_loses_its_lease_to_a_long_outage(system: str) -> None:
    row = advise(system, members=1, api_outage_ms=30_000, api_outages_per_hour=1 / 720).rows[0]
    assert row.needless_per_month.value == pytest.approx(1)
    assert 8000 < row.failover_median_ms.value < 20_000
