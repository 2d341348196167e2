"""The comparison table: its measurements are well defined, correct and reproducible."""

from __future__ import annotations

import json
import math
import pickle
import re
from typing import Any

import numpy as np
import pandas as pd
import pytest
from matplotlib.figure import Figure
from typer.testing import CliRunner

import electionlab as el
from electionlab import cli, compare
from electionlab.studies import FAULTS, Comparison, comparable
from electionlab.studies.comparison.costs import fitted_order, measure_election, orders_to_try
from electionlab.studies.comparison.equal_conditions import (
    MAIN_PROTOCOLS,
    differences,
    read_subjects,
)
from electionlab.studies.comparison.faults import FaultContext, cuts
from electionlab.studies.comparison.measurement import number_text, percent_text, range_text
from electionlab.studies.comparison.run import FAMILIAR
from electionlab.studies.comparison.runner import LARGE_SIZES, SIZES
from electionlab.studies.comparison.selection import estimates_of, trial
from electionlab.studies.comparison.settings import Subject, actors_of
from electionlab.sweeps import Estimate
from electionlab.sweeps.run import for_each_seed


@pytest.fixture(scope="module")
def three() -> Comparison:
    return compare(["raft", "bully", "le_lann"], runs=20, trials=40, hours=2, threads=2)


#: Protocols that guarantee one leader, or one per epoch, and replace one that is cut off.
UNIQUE = [
    n
    for n, cls in el.protocols.PROTOCOLS.items()
    if cls.about["fails_over"] and cls.about["epochs"]
]
T = 5000.0
FEW: dict[str, Any] = {"runs": 1, "trials": 3, "hours": 1, "threads": 1}
REQUIREMENTS = ["uniqueness", "liveness", "fault tolerance", "performance", "stability"]


def order_of(comparison: Comparison, protocol: str, metric: str) -> str:
    """Returns how a metric grows with the cluster size."""
    found = [m for m in comparison.measurements if (m.protocol, m.metric) == (protocol, metric)]
    return fitted_order([m.nodes for m in found], [m.value for m in found]).order


def subject_of(given: Any) -> Subject:
    return read_subjects(given, None, None)[0]


def cell(result: Comparison, name: str, heading: str) -> str:
    """Returns the protocol's cell in the only column whose heading contains this text."""
    return str(result.table().filter(like=heading).loc[name].item())


def under(name: str, fault: Any, runs: int) -> dict[str, float]:
    """Measures a protocol under one of `FAULTS`, or under what a function returns for a seed."""
    subject = subject_of(name)
    actors = actors_of(subject.protocol)

    def play(seed: int) -> dict[str, float]:
        context = FaultContext(T, 60 * T, 5, actors, seed)
        arguments = fault(seed) if callable(fault) else FAULTS[fault].during(context)
        return trial(subject.protocol, arguments, subject.network, 60 * T, 1000, seed)

    found = estimates_of(for_each_seed(play, runs, seed=1), 60 * T / 3.6e6, epochs=True)
    return {metric: one.value for (_, metric), one in found.items()}


# --- building blocks ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("order", "cost"),
    [
        ("1", lambda n: 7.0),
        ("log n", lambda n: 3 * math.log2(n) + 1),
        ("n", lambda n: 2 * (n - 1)),
        ("n log n", lambda n: 4 * n * math.log2(n) - 5),
        ("n^2", lambda n: n * (n + 1) / 2),
        ("n^3", lambda n: n**3 / 8 + 2),
    ],
)
def test_the_growth_order_of_a_closed_form_is_found(order: str, cost: Any) -> None:
    found = fitted_order(SIZES, [cost(n) for n in SIZES])
    assert found.order == found.name == order
    assert math.isfinite(found.factor)
    assert math.isfinite(found.offset)


def test_statistically_indistinguishable_orders_are_both_named() -> None:
    rng = np.random.default_rng(2)
    found = fitted_order(SIZES, [4 * n + rng.normal(0, 3) for n in SIZES])
    assert found.name == "n .. n log n"
    assert re.fullmatch(r"[\d.]+ n \.\. [\d.]+ n log n", str(found))
    assert fitted_order(SIZES, [4 * n for n in SIZES]).name == "n"
    # A constant cost cannot be distinguished from one that barely grows either.
    assert fitted_order(SIZES, [5 + rng.normal(0, 1) for _ in SIZES]).name.startswith("1")
    assert str(fitted_order(SIZES, [0.0] * len(SIZES))) == "constant"


def test_fitting_an_order_needs_three_points() -> None:
    assert fitted_order([3, 5], [1.0, 2.0])[0] == ""
    assert fitted_order([3, 5, 7, 9], [4.0, 8.0, 12.0, math.nan])[0] == ""  # one is unknown
    assert fitted_order([3, 5, 7], [9.0, 5.0, 1.0])[0] == ""  # it shrinks
    assert str(fitted_order([3, 5, 7], [9.0, 5.0, 1.0])) == "unknown"
    found = fitted_order([3, 5, 7, 9], [4.0, 8.0, 12.0, 16.0])
    assert found[:3] == ("n", pytest.approx(2.0), pytest.approx(-2.0))


def test_comparable_protocols_get_the_requested_timeouts() -> None:
    assert comparable("raft", 3, 100).options["election_timeout_ms"] == [100, 200]
    assert comparable("bully", 3, 100).options["leader_timeout_ms"] == 100
    for name in el.protocols.PROTOCOLS:
        assert comparable(name, 5).nodes == 5


def test_every_fault_takes_effect() -> None:
    assert all(under("bully", fault, 3)["leader_changes_per_h"] > 0 for fault in FAULTS)
    drift = FAULTS["drift"].during(FaultContext(300, 1000, 5, 5, 1))["machine"]
    cluster = el.Cluster(el.Bully(5), machine=drift, seed=1)
    cluster.run(until=1000)
    assert {node.clock_ms for node in cluster.nodes.values()} != {1000.0}


def test_partitions_include_services_and_are_reproducible() -> None:
    protocol = el.ZkRecipe(4)
    assert (actors_of(protocol), actors_of(el.Raft(4))) == (5, 4)
    assert actors_of(el.Lease(4).with_workload(el.Resource(fencing="token"))) == 5
    given = FaultContext(100, 10_000, 4, 5, 7)
    plan = cuts(given)
    assert plan == cuts(given)
    assert plan != cuts(FaultContext(100, 10_000, 4, 5, 8))
    groups = [action["do"]["groups"] for action in plan if action["do"]["action"] == "partition"]
    assert len(groups) > 5
    assert all(sorted(left + right) == [1, 2, 3, 4, 5] for left, right in groups)
    assert len({tuple(left) for left, _ in groups}) > 3
    times = [action["at_ms"] for action in plan]
    assert times == sorted(times)
    assert times[-1] <= 10_000


@pytest.mark.parametrize("name", UNIQUE)
def test_the_faults_that_test_uniqueness_really_cause_leader_changes(name: str) -> None:
    """A uniqueness claim means nothing unless the faults really cause leader changes."""
    for fault in ("partition", "late", "drift"):
        assert under(name, fault, 4)["leader_changes_per_h"] > 0, fault


def test_drift_breaks_a_lease_and_late_messages_break_bully() -> None:
    def late(seed: int) -> dict[str, Any]:
        actions = FAULTS["late"].during(FaultContext(T, 60 * T, 5, 5, seed))["actions"]
        cutting = ("partition", "heal")
        return {"actions": [a for a in actions if a.get("do", {}).get("action") not in cutting]}

    assert under("lease", "partition", 20)["runs_with_two_leaders_at_once"] == 0
    assert under("lease", "drift", 20)["runs_with_two_leaders_at_once"] > 0.3
    assert under("bully", late, 20)["runs_with_two_leaders_at_once"] > 0.5


def test_a_pause_counts_the_instants_at_which_the_old_leader_still_acts() -> None:
    value = under("raft", "pause", 10)
    assert value["time_with_two_leaders"] == 0
    assert value["two_leaders_at_once_per_h"] > 0
    assert value["runs_with_two_leaders_at_once"] > 0.5


def test_kubernetes_with_the_comparisons_timeouts_is_stable_despite_late_messages() -> None:
    def late(_: int) -> dict[str, Any]:
        tail = el.delays.hyperexponential(3, 2 * T, 0.03, min_ms=5)
        return {"network": el.Network(one_way_delay_ms=tail)}

    value = under("kubernetes_lease", late, 20)
    assert value["time_with_two_leaders"] == 0
    assert value["leader_changes_per_h"] < 10


# --- costs ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "cost"),
    [
        # One event, one listing and its reply.
        ("zk_recipe", lambda n: 3),
        # n-1 events, 4 (n-1) requests with replies.
        ("zk_lock", lambda n: 9 * (n - 1)),
        # 2 (n-1) for votes less the dead node's, n-1 heartbeats and the answers of the living.
        ("raft", lambda n: 2 * (n - 1) - 1 + (n - 1) + (n - 2)),
        ("multi_paxos", lambda n: 2 * (n - 1) - 1 + (n - 1)),
        # All survivors notice. A node with k higher nodes sends k Elections, and all of those nodes
        # except the dead one answer. The highest survivor informs the n-2 others.
        ("bully", lambda n: sum(range(1, n)) + sum(range(n - 1)) + n - 2),
        ("lease", lambda n: 0),
        ("heartbeat_election", lambda n: 0),
        ("garcia_molina", lambda n: 9 * n - 16),
        ("viewstamped", lambda n: (n - 1) * n + (n - 2)),
    ],
)
@pytest.mark.parametrize("nodes", [3, 5])
def test_failover_message_counts_match_the_closed_forms(name: str, cost: Any, nodes: int) -> None:
    subject = subject_of(name)
    found = [measure_election(subject, nodes, 200 * T, seed).messages for seed in range(1, 16)]
    assert np.median(found) == cost(nodes), found
    assert min(found) == cost(nodes), found


@pytest.fixture(scope="module")
def rings() -> Comparison:
    names = ["le_lann", "chang_roberts", "franklin", "peterson", "hirschberg_sinclair"]
    return compare(names, runs=2, trials=200, hours=1, threads=2)


@pytest.mark.slow
def test_rings_in_random_orders_grow_as_their_papers_say(rings: Comparison) -> None:
    for name, growth in rings.orders.items():
        # Franklin's rounds grow in steps, so n often fits about as well.
        assert growth.name in (["n^2"] if name == "le_lann" else ["n log n", "n .. n log n"])


@pytest.mark.slow
def test_chang_roberts_matches_its_average_and_worst_case(rings: Comparison) -> None:
    for n in (5, 25, *LARGE_SIZES):
        usual = rings.measurement("chang_roberts", "first_messages", nodes=n)
        mean = n * sum(1 / k for k in range(1, n + 1)) + n
        assert usual.value == pytest.approx(mean, rel=0.12), n
        worst = rings.measurement("chang_roberts", "worst_order_messages", nodes=n)
        assert worst.value == n * (n + 1) / 2 + n
    assert order_of(rings, "chang_roberts", "worst_order_messages") == "n^2"
    assert order_of(rings, "franklin", "worst_order_messages") == "n log n"


@pytest.mark.parametrize("n", [3, 5, 8, 13])
def test_ring_orders_are_permutations(n: int) -> None:
    assert all(sorted(order) == list(range(1, n + 1)) for order in orders_to_try(n))


def test_ring_protocols_that_assume_fifo_links_are_compared_on_fifo_links() -> None:
    for name, fifo in (("peterson", True), ("franklin", True), ("chang_roberts", None)):
        assert subject_of(name).network.fifo is fifo


def test_paxos_with_one_proposer_has_its_closed_form() -> None:
    paxos = compare(["paxos"], runs=10, trials=10, hours=1)
    for n in SIZES:  # 4 (n-1), and n-1 to tell all
        assert paxos.measurement("paxos", "one_proposer_messages", nodes=n).value == 5 * (n - 1)
    assert order_of(paxos, "paxos", "one_proposer_messages") == "n"
    assert paxos.orders["paxos"].order in ("n^2", "n^3")


# --- elections that happen once -------------------------------------------------------------------


@pytest.mark.slow
def test_protocols_that_elect_only_once_are_compared_under_every_fault(rings: Comparison) -> None:
    frame = compare(["le_lann", "paxos"], runs=20, trials=5, hours=1).to_frame()
    for name in ("le_lann", "paxos"):
        ends = frame[(frame.protocol == name) & frame.metric.str.startswith("runs_that_end_with")]
        for _, cells in ends.groupby("fault"):
            value = cells.set_index("metric").value
            parts = ("one_leader", "no_leader", "two_leaders")
            assert sum(value[f"runs_that_end_with_{part}"] for part in parts) == pytest.approx(1)
        assert set(ends.fault) == set(FAULTS)

    def value(protocol: str, fault: str, metric: str) -> float:
        asked = {"protocol": protocol, "fault": fault, "metric": metric}
        return float(frame[(frame[[*asked]] == list(asked.values())).all(axis=1)].value.item())

    # A cut loses a ring's message forever, but a delayed one still arrives. Paxos retries.
    assert value("le_lann", "partition", "runs_that_end_with_no_leader") > 0.5
    for fault in ("late", "pause", "drift"):
        assert value("le_lann", fault, "runs_that_end_with_agreement") == 1
    assert value("paxos", "partition", "runs_that_end_with_two_leaders") == 0
    assert re.match(r"one leader [\d.]+ % \[", rings.verdict("le_lann", "pause"))


def test_viewstamped_has_no_primary_when_too_many_nodes_lost_their_state() -> None:
    """A recovering node counts as failed, so nobody can answer if a majority is recovering."""
    stuck = 0
    for seed in range(1, 41):
        trouble = FAULTS["crash"].during(FaultContext(T, 60 * T, 5, 5, seed))
        cluster = el.Cluster(comparable("viewstamped"), seed=seed, record=False, **trouble)
        cluster.run(until=60 * T)
        for node in cluster.nodes.values():
            if node.role == "down":
                cluster.restart(node.node)
        if not cluster.run_until_leader(200 * T, agreed=True):
            stuck += 1
            status = [node.memory["status"] for node in cluster.nodes.values()]
            assert status.count("recovering") > 2, (seed, status)
    assert stuck > 0


# --- equal terms ----------------------------------------------------------------------------------


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
def test_a_name_a_class_and_an_object_run_with_the_same_options(name: str) -> None:
    cls = el.protocols.PROTOCOLS[name]
    by_name, by_class, by_object = (subject_of(each).make(5) for each in (name, cls, cls(5)))
    assert by_name == by_class == by_object


def test_the_whole_catalogue_is_on_equal_terms() -> None:
    built_in = [cls for cls in el.protocols.PROTOCOLS.values() if not cls.library]
    assert differences(read_subjects(built_in, None, None)) == {}


def test_a_renamed_copy_gets_the_times_of_its_original() -> None:
    copy = type("MyBully", (el.Bully,), {"name": "my_bully"})
    assert subject_of(copy).options == subject_of("bully").options


def test_pre_vote_is_about_as_fast_as_plain_raft() -> None:
    found = compare([el.Raft(5, pre_vote=True), "raft"], **FEW)
    first, second = (found.measurement(n, "failover_ms_p50").value for n in found.protocols)
    assert first == pytest.approx(second, rel=0.3)
    assert not found.differences
    table = str(found).split("\n\n")[0]
    assert table.splitlines()[0].split() == " ".join(REQUIREMENTS).split()


def test_the_others_follow_a_protocol_with_its_own_size_and_timeout() -> None:
    raft = el.Raft(3, election_timeout_ms=(150, 300))
    bully, kept = subjects = read_subjects(["bully", raft], None, None)
    assert (bully.protocol, kept.protocol) == (comparable("bully", 3, 150), raft)
    assert differences(subjects) == {}


@pytest.mark.parametrize("name", el.presets)
def test_a_preset_keeps_its_times_unless_a_timeout_is_given(name: str) -> None:
    made = el.presets[name].make(5)
    assert all(subject_of(each).protocol == made for each in (name, el.presets[name], made))
    subjects = read_subjects([made, "bully"], 3, 7000)
    assert [(each.protocol.nodes, each.timeout_ms) for each in subjects] == [(3, 7000)] * 2


def test_every_remaining_difference_is_found() -> None:
    def found(*protocols: Any) -> list[str]:
        return list(differences(read_subjects(protocols, None, None)))

    assert found("etcd", "kubernetes") == ["timeouts"]
    assert found("etcd", "raft") == ["heartbeats"]
    narrow, wide = (el.Raft(3, election_timeout_ms=(1000, end)) for end in (1100, 20_000))
    assert found(narrow, wide) == ["timeout ranges"]
    assert "timeout ranges" in found(wide, "bully")
    assert found(wide, wide.replace(pre_vote=True)) == []
    assert found(el.ChangRoberts(["b", "a", "c"]), "franklin") == ["ring orders"]
    with pytest.raises(ValueError, match=r"timeout_ms=None.*time_scale_ms"):
        found(LowestLeads, "bully")
    facts = {"time_scale_ms": 600, "heartbeat_interval_ms": 200}
    declared = type("Declared", (LowestLeads,), facts)
    assert found(declared, "bully") == []
    assert found(declared, "raft") == ["timeouts"]


def test_differences_stand_in_a_warning_above_the_table_and_in_the_charts() -> None:
    import matplotlib.pyplot as plt

    with pytest.warns(el.types.UsageWarning) as caught:
        found = compare([comparable("bully", 3, T), comparable("bully", 4, 10 * T)], **FEW)
    assert list(found.differences) == ["timeouts", "cluster sizes"]
    assert [str(each.message) for each in caught] == list(found.differences.values())
    for text in (str(found), found._repr_html_()):
        assert text.index("50000") < text.index("uniqueness")
    for ax in found.plot().figure.axes:
        assert "timeouts" in ax.get_title(loc="left")
        assert len(ax.get_yticklabels()) == 2
    plt.close("all")


def test_a_chosen_value_counts_as_success() -> None:
    found = compare(el.Paxos(3, values=[7, 8, 9]), **FEW)
    (name,) = found.protocols
    assert found.measurement(name, "first_ms_p50").censored == 0
    for ending in ("one_leader", "agreement"):
        assert found.measurement(name, f"runs_that_end_with_{ending}", "crash").value == 1


def test_a_comparison_does_not_depend_on_the_number_of_threads() -> None:
    one, several = (compare(el.Ring(3), **FEW | {"runs": 3, "threads": n}) for n in (1, 3))
    pd.testing.assert_frame_equal(one.to_frame(), several.to_frame())


class LowestLeads(el.UserProtocol):
    """Every node sends pings, and the lowest node that was heard recently leads."""

    messages = ("Ping",)
    timers = ("beat", "look")

    def memory(self, node: int) -> Any:
        return {"heard": [], "leader": 0}

    def on_start(self, ctx: Any) -> None:
        ctx.set_timer("beat", 0)
        ctx.set_timer("look", 500)

    def on_timer(self, ctx: Any, timer: str) -> None:
        if timer == "beat":
            ctx.broadcast("Ping")
            ctx.set_timer("beat", 200)
        else:
            ctx.memory["leader"] = min([ctx.node, *ctx.memory["heard"]])
            ctx.memory["heard"] = []
            ctx.set_timer("look", 500)

    def on_message(self, ctx: Any, sender: int, message: Any) -> None:
        ctx.memory["heard"] = [*ctx.memory["heard"], sender]

    def view(self, ctx: Any) -> Any:
        leader = ctx.memory["leader"]
        return ("leader" if leader == ctx.node else "follower"), leader, 0


@pytest.mark.slow
def test_user_protocols_are_reported_and_compared() -> None:
    with pytest.warns(el.types.UsageWarning, match="timeouts differ"):
        found = compare([LowestLeads(3), el.Raft(3)], timeout_ms=500, runs=2, trials=3, hours=1)
    mine, raft = found.protocols
    assert (mine, raft) == ("LowestLeads(nodes=3)", "Raft(nodes=3)")
    assert (found.nodes, found.timeout_ms) == (3, 500)
    assert found.measurement(mine, "time_with_two_leaders", "partition").value > 0
    # Pings go on as before: an election costs nothing.
    assert found.measurement(mine, "failover_messages").value == 0
    assert found.measurement(raft, "failover_messages").value == 6
    assert len(found.table()) == 2
    assert found.orders[mine].order == ""
    found.plot()


# --- the table ------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_table_has_every_measurement_with_seed_runs_and_interval(three: Comparison) -> None:
    frame = three.to_frame()
    assert set(frame.protocol) == {"raft", "bully", "le_lann"}
    assert (frame.trials[frame.value.notna()] > 0).all()
    assert (frame.seed == 1).all()
    known = frame.dropna(subset=["value", "low"])
    assert (known.low <= known.value + 1e-9).all()
    assert (known.value <= known.high + 1e-9).all()
    shares = known[
        known.metric.str.startswith(("time_", "runs_")) | (known.metric == "leader_share")
    ]
    assert (shares.low >= 0).all()
    assert (shares.high <= 1).all()
    assert (known.low[known.metric != "failover_messages"] >= 0).all()
    table = three.table()
    assert list(table.index) == ["raft", "bully", "le_lann"]
    assert list(dict.fromkeys(column.split(":")[0] for column in table.columns)) == REQUIREMENTS


def test_the_table_shows_the_metrics_that_its_headings_name(three: Comparison) -> None:
    def one(metric: str, fault: str = "") -> Estimate:
        return three.measurement("bully", metric, fault)

    def shown(heading: str) -> list[float]:
        return [float(text) for text in re.findall(r"[\d.]+", cell(three, "bully", heading))]

    changes = one("leader_changes_per_h", "hour")
    for heading, exact in {
        "two leaders": [100 * max(one("time_with_two_leaders", f).value for f in FAULTS)],
        "recover": [100 * min(one("runs_that_agree_again", f).value for f in FAULTS)],
        "time with a leader": [100 * one("time_led", "crash").value],
        "extra messages": [one("failover_messages").value],
        "leader changes": [changes.low, changes.high],
    }.items():
        assert shown(heading) == list(map(round, exact)), heading
    times = [one(f"failover_ms_{q}").value for q in ("p50", "p95")]
    assert shown("failover time") == [round(ms, -2) for ms in times]


def test_a_protocol_that_elects_once_has_no_cell_under_the_headings_of_failovers(
    three: Comparison,
) -> None:
    assert cell(three, "le_lann", "failover time") == cell(three, "raft", "election time") == "-"
    assert cell(three, "le_lann", ": messages") == "25"
    repeated, once, _ = str(three).split("\n\n")
    assert ("le_lann" in repeated, "le_lann" in once, "raft" in once) == (False, True, False)
    page = three._repr_html_()
    assert all(heading in page for heading in three.table().columns)


@pytest.mark.parametrize("name", MAIN_PROTOCOLS)
def test_the_time_with_a_leader_counts_from_the_first_agreement(name: str) -> None:
    """Replays the nodes' roles in the traces, which also show that only members crash."""
    subject, end_ms, shares = subject_of(name), 60 * T, []
    for seed in range(1, 3 * 2**64, 2**64):
        context = FaultContext(T, end_ms, 5, actors_of(subject.protocol), seed)
        crashes = FAULTS["crash"].during(context)
        cluster = el.Cluster(subject.protocol, network=subject.network, seed=seed, **crashes)
        cluster.run(until=end_ms)
        rows = cluster.trace.to_frame()
        assert set(rows.node[rows.role == "down"]) <= {1, 2, 3, 4, 5}
        views = rows[(rows.kind == "view") & (rows.node <= 5)]
        ends = [*views.time_ms[1:], end_ms]
        nodes, led_ms, begin_ms = {}, 0.0, math.inf
        for row, until_ms in zip(views.fillna({"leader": 0}).itertuples(), ends, strict=True):
            nodes[row.node] = row.role, row.leader
            leaders = [node for node, (role, _) in nodes.items() if role == "leader"]
            followed = {leader for role, leader in nodes.values() if role != "down"}
            if len(nodes) == 5 and len(leaders) == 1 and followed == set(leaders):
                begin_ms = min(begin_ms, row.time_ms)
            if leaders and row.time_ms >= begin_ms:
                led_ms += until_ms - row.time_ms
        shares.append(led_ms / (end_ms - begin_ms))
    assert min(shares) < 1
    assert under(name, "crash", 3)["time_led"] == pytest.approx(np.mean(shares), abs=1e-9)


def test_a_cluster_that_never_agrees_is_measured_from_its_start(stuck: Comparison) -> None:
    assert cell(stuck, stuck.protocols[-1], "time with a leader") == "0 %"


def test_the_runs_decide_whether_two_leaders_had_different_terms(three: Comparison) -> None:
    broken = el.Raft(5, election_timeout_ms=(T, T + 5), mutations=["double_vote"])
    wrong = compare(broken.replace(heartbeat_interval_ms=T / 3), **FEW)
    assert "two led in one term" in cell(wrong, wrong.protocols[0], "two leaders")
    assert "different terms" in cell(three, "raft", "two leaders")
    assert "no terms" in cell(three, "bully", "two leaders")


def test_an_overlap_that_takes_no_time_is_not_printed_as_zero() -> None:
    found = compare(["raft", "zk_recipe"], **FEW)
    assert found.measurement("zk_recipe", "time_with_two_leaders", "pause").value == 0
    assert cell(found, "zk_recipe", "two leaders") == "< 0.01 %, different epochs (pause)"
    assert "never crash, which favours zk_recipe." in str(found)


def test_costs_agree_with_the_closed_forms(three: Comparison) -> None:
    # In Le Lann with all nodes as initiators, each size costs exactly n^2 messages.
    for n in SIZES:
        one = three.measurement("le_lann", "first_messages", nodes=n)
        assert (one.value, str(one)) == (n * n, f"{n * n}")  # equal runs give no interval
    assert three.orders["le_lann"].order == "n^2"
    assert three.orders["le_lann"].factor == pytest.approx(1)
    # Raft sends 4n-6 per attempt. Attempts grow with n, so a few trials cannot fix the order.
    assert "n" in [name for name, _ in three.orders["raft"].close]
    # Bully: every live node notices; a quadratic number of Elections.
    assert three.orders["bully"].name == "n^2"


def test_failover_is_no_faster_than_the_timeouts_allow(three: Comparison) -> None:
    for name, least in (("raft", T * 2 / 3 - 10), ("bully", T * 2 / 3 - 10)):
        assert three.measurement(name, "detection_ms_p05").value >= least
        low, mid, high = (
            three.measurement(name, f"failover_ms_{q}").value for q in ("p05", "p50", "p95")
        )
        assert least < low < mid < high < 1.6 * T
    assert math.isnan(three.measurement("le_lann", "failover_ms_p50").value)


def test_the_leader_carries_half_of_the_messages(three: Comparison) -> None:
    # Every heartbeat and every reply has the leader at exactly one end.
    assert three.measurement("raft", "leader_share").value == pytest.approx(0.5, abs=0.01)
    assert three.measurement("bully", "leader_share").value == pytest.approx(0.5, abs=0.01)


def test_fencing_with_the_epoch_helps_raft_and_not_bully(three: Comparison) -> None:
    stale = {
        (name, fencing): three.measurement(
            name, f"stale_writes_per_1000_fencing_{fencing}", "partition"
        ).value
        for name in ("raft", "bully")
        for fencing in ("none", "token")
    }
    assert stale["raft", "none"] > 0
    assert stale["raft", "token"] == 0
    assert stale["bully", "none"] > 0
    assert stale["bully", "token"] > 0


@pytest.mark.slow
def test_the_textbook_table_is_shown_beside_the_measurements(three: Comparison) -> None:
    familiar = three.familiar()
    assert list(familiar.index) == ["bully", "raft"]
    assert FAMILIAR["raft"] == ("medium", "strong", "medium")
    assert list(familiar["claimed complexity (not measured)"]) == ["low", "medium"]
    assert familiar.loc["bully", "runs with two leaders in one epoch"] == "no epochs"
    assert familiar.loc["raft", "runs with two leaders in one epoch"] == "0 % [0, 16]"
    assert str(three.orders["bully"]).endswith(" n^2")
    for name in familiar.index:
        for column, metric, fault, unit in (
            ("extra messages per failover", "failover_messages", "", 1),
            ("time with two leaders in partitions", "time_with_two_leaders", "partition", 100),
            ("median failover time, ms", "failover_ms_p50", "", 1),
        ):
            one = three.measurement(name, metric, fault)
            figures = [float(text) for text in re.findall(r"[\d.]+", familiar.loc[name, column])]
            exact = [unit * figure for figure in (one.value, one.low, one.high)]
            exact = [figure for figure in exact if not math.isnan(figure)]
            error = np.nan_to_num(unit * (one.high - one.low)) / 4
            assert figures == pytest.approx(exact, abs=error), (name, column)
    assert compare(["le_lann"], runs=1, trials=1, hours=1).familiar().empty
    with pytest.raises(ValueError, match="there is no 'beauty' of 'raft'"):
        three.measurement("raft", "beauty")


@pytest.mark.slow
def test_a_comparison_accepts_another_cluster_size() -> None:
    seven = compare(["raft", "le_lann"], nodes=7, runs=3, trials=5, hours=1, threads=2)
    assert seven.nodes == 7
    assert seven.measurement("raft", "failover_ms_p50").nodes == 7
    assert seven.measurement("raft", "time_with_two_leaders", "partition").nodes == 7
    assert seven.measurement("le_lann", "first_messages").value == 49
    assert cell(seven, "le_lann", ": messages") == "49"
    assert list(seven.familiar().index) == ["raft"]


def test_the_plot_shows_every_protocol(three: Comparison) -> None:
    import matplotlib.pyplot as plt

    axes = three.plot().figure.axes
    split, failover, cost = ([label.get_text() for label in ax.get_yticklabels()] for ax in axes)
    assert set(split) == set(failover) == set(filter(three.fails_over, three.protocols))
    assert set(cost) == set(three.protocols)
    medians = [three.measurement(name, "failover_ms_p50").value for name in failover]
    assert np.array_equal(axes[1].lines[0].get_xdata(), sorted(medians))
    assert medians == sorted(medians)
    assert "ms" in axes[1].get_xlabel()
    bully = three.measurement("bully", "failover_messages", nodes=25).value
    assert axes[2].texts[cost.index("bully")].get_text() == f"{bully:.0f}   (n²)"
    assert "two leaders at once in 2 of" in axes[0].get_title(loc="left")
    assert "5 nodes, 20 runs" in axes[0].texts[-1].get_text()
    with pytest.raises(ValueError, match="must be three axes"):
        three.plot(ax=axes[:2])
    plt.close("all")


@pytest.fixture(scope="module")
def stuck() -> Comparison:
    """A Raft that works, a Bully that waits too long, and a protocol that never starts."""

    class Idle(el.UserProtocol):
        fails_over, time_scale_ms = True, 400

        def view(self, ctx: Any) -> Any:
            return "follower", None, 0

    waiting = el.Bully(3, leader_timeout_ms=400, answer_timeout_ms=1e6, coordinator_timeout_ms=3e6)
    with pytest.warns(el.types.UsageWarning):
        return compare([comparable("raft", 3), waiting, Idle], runs=2, trials=7, hours=1)


def test_a_failover_that_does_not_finish_is_a_lower_bound(stuck: Comparison) -> None:
    works, deaf, unstarted = stuck.protocols
    assert not stuck.measurement(works, "failover_ms_p50").at_least
    failover = stuck.measurement(deaf, "failover_ms_p50")
    assert (failover.value, failover.at_least, failover.censored) == (200 * 400, True, 7)
    assert stuck.measurement(unstarted, "first_ms_p50").text("ms") == "> 80,000 ms"
    for name in (deaf, unstarted):
        assert " ".join(stuck.table().filter(like="performance").loc[name]).count("> ") == 3
    assert str(stuck).count("7 of 7 failovers") == 2


def test_a_lower_bound_never_wins_a_ranking(stuck: Comparison) -> None:
    import matplotlib.pyplot as plt

    _, failover, cost = stuck.plot().figure.axes
    for ax in (failover, cost):
        assert ax.get_yticklabels()[0].get_text() == stuck.protocols[0]
        assert sum("7 of 7" in t.get_text() and "> " in t.get_text() for t in ax.texts) == 2
        assert "2 of 3" in ax.get_title(loc="left")
    assert len(failover.lines[0].get_xdata()) == 1
    plt.close("all")


def test_a_metric_that_does_not_apply_is_not_censored(three: Comparison) -> None:
    for metric in ("failover_ms_p50", "failover_messages"):
        one = three.measurement("le_lann", metric)
        assert (str(one), one.censored, one.at_least) == ("does not apply", 0, False)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ({"protocols": [el.Raft(2)]}, "nodes=2: must be"),
        ({"protocols": ["raft", "raft"]}, "protocols='raft': must be given once"),
        ({"protocols": 3}, "protocols=3: must be a list"),
        ({"protocols": []}, "must be a list of names"),
        ({"protocols": ["rafft"]}, "protocol='rafft': did you mean 'raft'"),
        ({"nodes": 2}, "nodes=2: must be a whole number from 3 to 64"),
        ({"timeout_ms": -1}, "timeout_ms=-1: must be a number above 0"),
        ({"trials": 0}, "trials=0"),
        ({"hours": 0}, "hours=0"),
    ],
)
def test_bad_comparisons_are_refused(arguments: dict[str, Any], said: str) -> None:
    with pytest.raises(ValueError, match=said):
        compare(**{"protocols": ["raft"], **arguments})


# --- the command line -----------------------------------------------------------------------------


def run(*arguments: str) -> str:
    result = CliRunner().invoke(cli.app, arguments, catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.mark.slow
def test_compare_runs_from_the_command_line(tmp_path: Any) -> None:
    few = ["compare", "raft", "chang_roberts", "--runs", "3", "--trials", "5", "--hours", "1", "-q"]
    csv, picture = tmp_path / "figures.csv", tmp_path / "picture.png"
    printed = run(*few, "--csv", str(csv), "--plot", str(picture))
    assert printed == f"{compare(few[1:3], runs=3, trials=5, hours=1)}\n"
    assert len(pd.read_csv(csv)) > 100
    assert picture.stat().st_size > 10_000
    document = json.loads(run(*few, "--json"))
    assert document["seed"] == 1
    assert {f["protocol"] for f in document["figures"]} == {"raft", "chang_roberts"}


@pytest.mark.parametrize(
    ("share", "text"),
    [(0, "0"), (1e-9, "< 0.01"), (0.00009, "< 0.01"), (0.00123, "0.1"), (0.384, "38"), (1, "100"),
     (0.99999, "> 99.99"), (0.9995, "99.95"), (0.996, "99.6")],
)  # fmt: skip
def test_a_share_is_never_rounded_to_none_or_all(share: float, text: str) -> None:
    one = Estimate(share, max(share - 0.05, 0), min(share + 0.05, 1), 100, 0)
    assert percent_text(one) == f"{text} %"


@pytest.mark.parametrize(
    ("numbers", "bare", "with_interval"),
    [
        ((4160, 4052, 4301), "4200", "4200 [4100, 4300]"),
        ((4160, 3100, 5400), "4000", "4000 [3000, 5000]"),
        ((6.9, 3.4, 10.4), "7", "7 [3, 10]"),
        ((6.94, 6.91, 6.98), "6.9", "6.94 [6.91, 6.98]"),
        ((7038, 6800, math.inf), "7000", "7000 [6800, inf]"),
        ((0, 0, 0.37), "0", "0 [0, 0.4]"),
        ((19, math.nan, math.nan), "19", "19"),
    ],
)
def test_a_number_has_only_the_digits_that_its_interval_supports(
    numbers: tuple[float, float, float], bare: str, with_interval: str
) -> None:
    one = Estimate(*numbers, 100, 0)
    assert (number_text(one), number_text(one, interval=True)) == (bare, with_interval)


def test_messages_are_whole_and_a_lower_bound_is_rounded_down() -> None:
    for mean in (0.01, -0.01):
        assert number_text(Estimate(mean, -0.05, 0.05, 200, 0), whole=True) == "0"
    assert number_text(Estimate(625, math.nan, math.nan, 200, 0), whole=True) == "625"
    assert number_text(Estimate(1990, 1985, math.inf, 200, 5, at_least=True)) == "> 1900"
    assert range_text(Estimate(0, 0, 0.37, 10, 0)) == "0 to 0.4"


@pytest.mark.parametrize("patience_ms", [60, 150, 1000])
def test_the_recovery_time_counts_unfinished_runs_as_the_slowest(patience_ms: int) -> None:
    raft = el.Raft(5, election_timeout_ms=(150, 160))
    crash = {"initial_leader": 1, "actions": [el.actions.at(900, el.actions.crash("leader"))]}
    times = []
    for seed in range(1, 41 * 2**64, 2**64):
        cluster = el.Cluster(raft, network=el.Network(one_way_delay_ms=(5, 10)), seed=seed, **crash)
        cluster.run(until=1000)
        cluster.restart(1)
        finished = cluster.run_until_leader(patience_ms, agreed=True)
        times.append(cluster.now - 1000 if finished else math.inf)
    median = sorted(times)[20]
    network = subject_of(raft).network
    runs = for_each_seed(lambda s: trial(raft, crash, network, 1000, patience_ms, s), 41, seed=1)
    found = estimates_of(runs, 1, epochs=True)["liveness", "recovery_ms"]
    assert (found.trials, found.censored) == (41, times.count(math.inf))
    assert (found.value, found.at_least) == (min(median, patience_ms), median == math.inf)


def test_under_the_same_crashes_the_faster_protocol_is_down_less() -> None:
    fast, slow = (
        el.Raft(3, election_timeout_ms=(t, 2 * t), heartbeat_interval_ms=t / 3)
        for t in (3000, 30_000)
    )
    with pytest.warns(el.types.UsageWarning, match="timeouts differ"):
        result = el.compare([fast, slow], runs=3, trials=1, hours=1, threads=1)
    down = [1 - result.measurement(n, "time_in_agreement", "crash").value for n in result.protocols]
    assert down[0] < down[1] / 3
    assert "120 s" in result.heading


def test_the_plain_comparison_has_the_six_families_and_all_has_every_protocol() -> None:
    def names(given: Any) -> list[str]:
        return [subject.label for subject in read_subjects(given, None, None)]

    assert names(None) == ["bully", "ring", "raft", "multi_paxos", "zab", "zk_recipe", "lease"]
    assert names("all") == names(["all"]) == list(el.protocols.PROTOCOLS)


@pytest.mark.slow
def test_other_sizes_are_measured_only_on_demand_and_change_no_number(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    sizes = set()

    def spy(subject: Any, nodes: int, *rest: Any) -> Any:
        sizes.add(nodes)
        return measure_election(subject, nodes, *rest)

    monkeypatch.setattr("electionlab.studies.comparison.runner.measure_election", spy)
    lazy = compare(["bully", "lease"], **FEW)
    printed = str(lazy), str(lazy.familiar()), lazy.verdict("lease", "pause")
    assert sizes == {5}
    copy = pickle.loads(pickle.dumps(lazy))
    assert lazy.orders["bully"].order == "n^2"
    assert sizes == set(SIZES)
    eager = compare(["bully", "lease"], lazy=False, **FEW)
    assert printed == (str(eager), str(eager.familiar()), eager.verdict("lease", "pause"))
    for other in (lazy, copy):
        pd.testing.assert_frame_equal(other.to_frame(), eager.to_frame())


def test_the_label_of_a_fault_names_all_that_it_includes(three: Comparison) -> None:
    ax = three.plot(ax=list(Figure().subplots(3)))
    for fault, label in zip(FAULTS.values(), ax.get_xticklabels(), strict=True):
        injected = repr(fault.during(FaultContext(T, 60 * T, 5, 5, 1)))
        for kind in ("partition", "crash", "pause", "drift"):
            assert (kind in label.get_text()) == (kind in injected), (fault.name, kind)
    assert "partition" in cell(three, "bully", "two leaders")


def test_the_labelled_failover_times_have_tick_marks(three: Comparison) -> None:
    ax = three.plot(ax=list(Figure().subplots(3))).figure.axes[1]
    assert ax.xaxis.get_major_ticks()[0].tick1line.get_markersize() > 0


def test_the_message_rates_of_a_comparison_follow_from_the_heartbeats() -> None:
    found = el.compare(["raft"], runs=4, trials=4, hours=1)
    # Four heartbeats and their four replies are sent three times in 5 s.
    quiet = 8 * 3 / 5
    assert found.measurement("raft", "quiet_messages_per_s").value == pytest.approx(quiet)
    # A node that is down does not reply, and about one in ten is down.
    assert 0.8 * quiet < found.measurement("raft", "messages_per_s", "crash").value < 1.1 * quiet
