"""`advise`: its estimates against formulas and plain simulation, its inputs and its output."""

from __future__ import annotations

import dataclasses
import gzip
import json
import re
import runpy
import shlex
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from electionlab.cli.advise import _round_trips
from electionlab.tools.advise.conditions import Time, place_members
from electionlab.tools.advise.prometheus import read_metrics
from tests.support import ROOT

#: The unedited metrics of a real cluster, after a minute of ten writes a second.
FILES = sorted((ROOT / "tests/data/metrics").glob("etcd-*.gz"))
PAGES = [gzip.decompress(path.read_bytes()).decode() for path in FILES]
UNKNOWN = dict.fromkeys(("round_trip_ms", "fsync_ms", "writes_per_second"))
METHOD = runpy.run_path(str(ROOT / "bench/accuracy/advice_method.py"))
CONSUL = 'consul_raft_leader_lastContact{quantile="%s"} %s\n'


def default_row(system: str, **given: Any) -> Any:
    return el.advise(system, **{"settings": [{}], "trials": 400, **given}).rows[0]


def command(line: str, **options: Any) -> Any:
    return CliRunner().invoke(app, ["advise", *shlex.split(line), "--trials", "400"], **options)


@pytest.mark.parametrize(
    ("system", "median_s", "messages", "config"),
    [
        ("etcd", (1.1, 1.3), 2400, "--heartbeat-interval=100 --election-timeout=1000"),
        ("consul", (9.5, 11), 3520, "performance { raft_multiplier = 5 }"),
        ("nomad", (1.9, 2.2), 4800, "server { raft_multiplier = 1 }"),
        ("vault", (9.5, 11), 3520, 'storage "raft" { performance_multiplier = 5 }'),
        ("zookeeper", (9.5, 10.2), 240, "tickTime=2000\nsyncLimit=5\ninitLimit=10"),
        ("kubernetes", (15, 18), 135, "--leader-elect-lease-duration=15s --leader-elect-renew-"),
        ("etcd-client", (8.3, 8.9), 216, "ttl_s=10"),
        ("zookeeper-client", (9.5, 10), 144, "ttl_s=10"),
    ],
)
def test_default_settings_give_the_expected_failover_and_traffic(
    system: str, median_s: Any, messages: int, config: str
) -> None:
    row = default_row(system)
    assert median_s[0] < row.failover_median_ms.value / 1000 < median_s[1]
    assert row.messages_per_minute.value == pytest.approx(messages, rel=0.01)
    assert row.needless_per_month.high < 1e-6
    assert row.config.startswith(config)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["etcd, slow disks", "ZooKeeper, pauses", "Kubernetes, pauses"])
def test_stalls_cause_as_many_changes_as_in_a_plain_simulation(name: str) -> None:
    case = METHOD["CASES"][name]
    estimated, counted = METHOD["compare"](case._replace(hours=case.hours // 2))
    assert counted > 80
    assert abs(estimated - counted) < 3 * counted**0.5


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "factor"),
    [
        ("etcd, 5 members, 15 % loss", 3),  # the count is small, and includes long-lasting terms
        ("Consul at 1, 4 % loss", 1.4),
        ("Kubernetes, 10 % loss", 2),
    ],
)
def test_packet_loss_causes_as_many_changes_as_in_a_plain_simulation(
    name: str, factor: float
) -> None:
    estimated, counted = METHOD["compare"](METHOD["CASES"][name])
    assert counted / factor < estimated < counted * factor


def test_rare_disk_stalls_get_a_confidence_interval_within_the_theoretical_bounds() -> None:
    """No stall below 0.8 s deposes etcd's leader, and every stall above 2 s does."""
    row = default_row("etcd", fsync_ms={50: 8, 99: 60})
    least, most = 10 * 86_400 * 30 * Time("", {50: 8, 99: 60}).above([2000, 800])
    assert 0 < least < row.needless_per_month.low < row.needless_per_month.high < most < 2
    assert row.needless_with_heavy_tails > 10


def test_only_etcd_loses_its_leader_to_a_slow_disk() -> None:
    disk = {50: 8, 99: 600}
    assert default_row("etcd", fsync_ms=disk).needless_per_month.low > 1000
    assert default_row("nomad", fsync_ms=disk).needless_per_month.high < 0.01


@pytest.mark.parametrize(
    ("outage", "length_ms", "slow_ms", "share"),
    [
        ("silent", 4000, None, 0),
        ("silent", 6000, None, 0.5),  # the second and last request leaves 5 s after the first
        ("refusing", 6000, None, 0),
        ("refusing", 9000, None, 0.5),  # the last one leaves after 8 s
        ("slow", 60_000, 3000, 0),
        ("slow", 60_000, 6000, 1),
    ],
)
@pytest.mark.slow
def test_api_server_outages_depose_the_expected_share_of_leaders(
    outage: str, length_ms: int, slow_ms: Any, share: float
) -> None:
    row = default_row(
        "kubernetes",
        api_outage=outage,
        api_outage_ms=length_ms,
        api_slow_ms=slow_ms,
        api_outages_per_hour=1 / 720,
        trials=2000,
    )
    assert row.needless_by_cause["api"] == pytest.approx(share, abs=0.1)
    assert row.writes_per_minute.value == pytest.approx(30, rel=0.01)


@pytest.mark.parametrize(
    ("system", "stall", "length_ms", "share"),
    [
        ("etcd-client", "pause", 5600, 0),  # it renews after 3.3 s, and gives up after 9 s
        ("etcd-client", "pause", 7333, 0.5),
        ("etcd-client", "pause", 9000, 1),
        ("etcd-client", "silent", 6700, 0.5),  # the third and last attempt leaves after 8.4 s
        ("zookeeper-client", "pause", 3900, 0),  # it renews after 2.5 s, and gives up after 6.5 s
        ("zookeeper-client", "pause", 5250, 0.5),
        ("zookeeper-client", "silent", 3750, 0.5),  # the second and last attempt leaves after 5 s
        ("zookeeper-client", "refusing", 3000, 0),
        ("zookeeper-client", "refusing", 6500, 1),
    ],
)
def test_stalls_depose_the_expected_share_of_the_clients_leaders(
    system: str, stall: str, length_ms: int, share: float
) -> None:
    given = {"api_outage": stall, "api_outage_ms": length_ms, "api_outages_per_hour": 1 / 720}
    if stall == "pause":
        given = {"pause_ms": length_ms, "pauses_per_hour": 1 / 720}
    assert default_row(system, **given).needless_per_month.value == pytest.approx(share, abs=0.02)


def test_a_client_whose_requests_all_time_out_gets_no_short_ttl() -> None:
    calm = "etcd-client --pauses-per-hour 0 --api-outages-per-hour 0"
    assert "ttl_s=5\n" in command(f"{calm} --round-trip 1s").output
    assert "ttl_s=2\n" in command(calm).output
    assert "ttl_s=10\n" in command("etcd-client").output


def test_the_recommendation_is_the_fastest_setting_that_survives_the_pauses() -> None:
    advice = el.advise("consul", pause_ms=1200, pauses_per_hour=1, round_trip_ms=1, trials=400)
    assert "faster setting 2 risks up to 720 a month, mostly from process pauses" in advice.reason
    assert list(advice.to_frame().query("recommended").raft_multiplier) == [3]
    assert dataclasses.replace(advice, tolerated_per_month=800).recommended is advice.rows[0]


def test_advise_exits_with_1_if_no_setting_can_be_recommended(tmp_path: Path) -> None:
    ran = command(f"etcd --setting 10/50 --round-trip 400 --plot '{tmp_path}/a.png'")
    assert ran.exit_code == 1
    assert "None of these settings" in ran.output
    assert (tmp_path / "a.png").exists()


@pytest.mark.parametrize(
    "texts", [["12/70/140"], ["0,12,70;12,0,140;70,140,0"], ["x/y=12", "z/x=70ms", "y/z=0.14s"]]
)
def test_all_input_formats_for_round_trips_agree(texts: list[str]) -> None:
    _, trips, _ = place_members(_round_trips(texts), 5, None)
    assert [trips[pair].median for pair in ((1, 2), (3, 1), (2, 5), (5, 4))] == [1, 12, 70, 140]


def test_metrics_of_a_real_etcd_are_parsed() -> None:
    found, note, *_ = read_metrics("etcd", FILES[0], UNKNOWN)
    shares = 1 - Time("", found["fsync_ms"]).above([1, 4, 16])
    assert 658 * shares == pytest.approx([211, 541, 653], abs=0.3)
    assert found["round_trip_ms"][0][1] == pytest.approx(4.781598 / 6)
    assert "Pages are missing" in note
    found, note, *_ = read_metrics("etcd", PAGES, UNKNOWN)
    assert np.shape(found["round_trip_ms"]) == (3, 3)
    assert "missing" not in note


def test_the_rate_of_fsyncs_comes_from_the_uptime() -> None:
    page = PAGES[0] + "process_start_time_seconds 1000\ngo_memstats_last_gc_time_seconds 2000\n"
    assert read_metrics("etcd", page, UNKNOWN)[0]["writes_per_second"] == 0.658


def test_metrics_that_contradict_the_advice_cause_a_warning() -> None:
    page = PAGES[0] + "etcd_server_leader_changes_seen_total 41\n"
    printed = command("etcd - --setting 1000/10000", input=page).output
    assert "Observed leader changes: 40 since" in printed
    assert "Warning: The pages hold only 658 fsyncs" in printed


def test_a_lease_that_allows_two_leaders_is_not_recommended() -> None:
    ran = command("kubernetes --setting 15s/14s/5s")
    assert ran.exit_code == 1
    assert "allows two leaders" in ran.output


def test_errors_of_the_advise_command_name_the_command_line_options() -> None:
    assert "--pause=2000.0, --pauses-per-hour: give both" in command("etcd --pause 2s").output


@pytest.mark.slow
def test_consul_metrics_are_read_from_standard_input() -> None:
    ran = command("consul - --setting 5 --json", input=CONSUL % (0.5, 30) + CONSUL % (0.99, 95))
    assert json.loads(ran.output)["assumptions"][0] == "A round trip takes 30 ms (p99 95 ms)."


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"system": "etdc"}, "did you mean 'etcd'"),
        ({"metrics": ""}, "page 1 has no samples"),
        ({"metrics": CONSUL % (0.5, 1)}, "no complete histogram etcd_disk_wal_fsync"),
        (
            {"metrics": [PAGES[0].replace("round_trip", "x"), PAGES[1]]},
            "no samples of etcd_network_peer",
        ),
        ({"metrics": PAGES[0].replace("} 541", "} 5")}, "not a cumulative histogram"),
        ({"metrics": [PAGES[0]] * 2}, "the same member"),
        ({"metrics": PAGES[0] + PAGES[1]}, "one page per member"),
        ({"metrics": [PAGES[0], re.sub('(To|_id)="', r'\1="0', PAGES[1])]}, "different clusters"),
        ({"system": "consul", "metrics": CONSUL % (0.5, "NaN") + "up 1"}, "only the leader"),
        ({"system": "zookeeper", "metrics": PAGES}, "only the pages of etcd"),
        ({"system": "consul", "metrics": PAGES}, "comes from etcd"),
        ({"metrics": PAGES, "members": 5}, "describe 3 members"),
        ({"metrics": "http://localhost:2379/metrics"}, "use curl"),
        ({"members": 2}, "members=2: must be at least 3"),
        ({"round_trip_ms": [1, 2]}, "square matrix"),
        ({"round_trip_ms": {"a/b": 1, "b/c": 2}}, "a/c is missing"),
        ({"round_trip_ms": {"a/b": 1}, "regions": ["a", "b", "c"]}, "regions='c'"),
        ({"fsync_ms": {50: 70, 99: 60}}, "fsync_ms=.*do not decrease"),
        ({"fsync_ms": {100: 60}}, "fsync_ms=.*below p100"),
        ({"fsync_ms": {"p99": 60}}, "fsync_ms=.*must be percentiles"),
        ({"members": 1}, "members=1: must be at least 3"),
        ({"current": {"tickTime": 1}}, "current='tickTime'"),
        ({"observed_per_month": -1}, "observed_per_month=-1"),
        ({"loss_probability": 1}, "loss_probability=1: must be a number from 0 to 0.3"),
        ({"pause_ms": 100}, "pauses_per_hour=None: give both"),
        ({"api_outage_ms": 1, "api_outages_per_hour": 1}, "only to kubernetes"),
        ({"settings": [{"election-timeout": 400}]}, "election-timeout=400.*500"),
        ({"settings": [{"tickTime": 1}]}, "tickTime.*heartbeat-interval"),
        ({"system": "kubernetes", "settings": [{"leaseDuration": 15}]}, "must be in ms"),
        ({"system": "etcd-client", "settings": [{"ttl_s": 10_000}]}, "ttl_s=10000.*2 to 600"),
        ({"system": "etcd-client", "loss_probability": 0.01}, "must be 0 for a client"),
        ({"system": "etcd-client", "round_trip_ms": [1, 2, 3]}, "the round trip to etcd"),
        ({"system": "etcd-client", "metrics": PAGES}, "only the pages of etcd"),
    ],
)
def test_bad_input_is_explained(given: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        el.advise(**{"system": "etcd", **given})


def test_terminal_codes_in_metrics_are_not_printed() -> None:
    ran = command("etcd - --setting 1000/10000", input=PAGES[0].replace('To="', 'To="\x1b]0;'))
    assert "etcd with 3 members" in ran.output
    assert "\x1b" not in ran.output
