"""The use cases and hard cases: their claims, their plots and the command."""

from __future__ import annotations

import functools
import itertools
import json
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import pytest
from matplotlib.patches import Rectangle
from typer.testing import CliRunner, Result

import electionlab as el
from electionlab.classroom.case_studies.case import shown
from electionlab.classroom.case_studies.kafka import TopicPartition
from electionlab.classroom.case_studies.panels import Bars, Holders, Shares, Timeline
from electionlab.cli import app
from electionlab.traces import timeline
from tests.support import ROOT

RUNS = 30


@functools.cache
def result(name: str, seed: int = 1) -> el.classroom.CaseResult:
    return el.classroom.cases[name].run(seed=seed, runs=RUNS)


def fact(name: str, label: str, what: str, seed: int = 1) -> float:
    value = result(name, seed).facts[label][what]
    assert not isinstance(value, str), (name, label, value)
    return value


def leaders_of(name: str, label: str, seed: int) -> list[int]:
    """The nodes that lead in the run of a panel, in the order of their first leadership."""
    marks = timeline.marks(result(name, seed).clusters[label].trace)
    return list(dict.fromkeys(mark.node for mark in marks if mark.kind == "leader"))


# --- use cases, each with two seeds so that no claim depends on one -------------------------------

SEEDS = pytest.mark.parametrize("seed", [1, 77])


@SEEDS
def test_an_old_primary_overwrites_unless_it_is_fenced(seed: int) -> None:
    def of(label: str, what: str) -> float:
        return fact("database", label, what, seed)

    for label in ("raft, fencing: none", "bully, fencing: none", "bully, fencing: token"):
        assert of(label, "two primaries (ms)") > 300
        assert of(label, "writes of an old primary") >= of(label, "writes overwritten") > 5
        assert of(label, "damaged runs") == RUNS
    for label in ("raft, fencing: token", "bully, fencing: takeover"):
        # Two nodes still act as leader. Fencing only limits what they can do.
        assert of(label, "two primaries (ms)") > 300
        assert of(label, "writes refused") > 0
    assert of("lease, fencing: none", "two primaries (ms)") == 0
    for label in ("raft, fencing: token", "bully, fencing: takeover", "lease, fencing: none"):
        assert of(label, "writes of an old primary") == of(label, "damaged runs") == 0


@SEEDS
def test_a_scheduler_runs_jobs_twice_unless_results_are_fenced(seed: int) -> None:
    for name in ("raft", "lease"):
        assert fact("scheduler", f"{name}, fencing: none", "jobs done twice", seed) > RUNS
        assert (
            fact("scheduler", f"{name}, fencing: none", "runs with a job done twice", seed)
            > RUNS / 2
        )
        assert fact("scheduler", f"{name}, fencing: none", "results turned away", seed) == 0
        assert fact("scheduler", f"{name}, fencing: token", "jobs done twice", seed) == 0
        assert fact("scheduler", f"{name}, fencing: token", "results turned away", seed) > RUNS
        assert fact("scheduler", f"{name}, fencing: token", "jobs done, median", seed) > 40


@SEEDS
def test_kafkas_partition_leaders_are_appointed_by_an_elected_controller(seed: int) -> None:
    def of(label: str, what: str) -> float:
        return fact("kafka", label, what, seed)

    assert of("partition leader dies", "controllers elected") == 0
    assert of("partition leader dies", "partition leaders chosen") == 1
    assert of("controller dies", "controllers elected") == 1
    assert of("controller dies", "partition leaders chosen") == 1
    # The controller that picks partition leaders must be elected first.
    assert of("controller dies", "partition offline, median (ms)") > of(
        "partition leader dies", "partition offline, median (ms)"
    )
    assert of("clean", "acknowledged records lost") == 0
    assert of("unclean", "acknowledged records lost") == 30  # one each 10 ms for 300 ms
    assert of("clean", "partition offline (ms)") > of("unclean", "partition offline (ms)") > 250


@SEEDS
def test_yarns_timer_limits_the_time_with_two_leaders_and_a_breadcrumb_prevents_it(
    seed: int,
) -> None:
    def of(label: str, what: str) -> float:
        return fact("yarn", label, what, seed)

    assert of("lock only", "two active (ms)") > 400
    assert of("lock only", "runs with two active") == RUNS
    assert 0 < of("timer", "two active (ms)") < 200
    assert of("breadcrumb", "runs with two active") == 0
    assert of("unreachable, goes on", "runs with two active") == RUNS
    assert of("unreachable, gives up", "runs with two active") == 0
    facts = result("yarn", seed).facts
    took_over = {label: facts[label]["took over"] for label in result("yarn", seed).clusters}
    assert took_over == {
        "lock only": "yes",
        "timer": "yes",
        "breadcrumb": "yes",
        "unreachable, goes on": "yes",
        "unreachable, gives up": "no",
    }


@SEEDS
def test_a_configuration_regresses_unless_epochs_are_compared(seed: int) -> None:
    def of(label: str, what: str) -> float:
        return fact("configuration", label, what, seed)

    assert of("any write", "times the configuration went back") > 5
    assert 50 < of("any write", "older configuration visible (ms)") < 1000
    assert of("any write", "runs that went back") == RUNS
    for what in (
        "times the configuration went back",
        "older configuration visible (ms)",
        "runs that went back",
    ):
        assert of("compare epoch", what) == 0
    answered = "answered at the old leader"
    assert of("unchecked reads", answered) == 20 * 50
    assert of("unchecked reads", "stale at the old leader") > 500
    assert of("lease reads", answered) > 0
    assert of("lease reads", "stale at the old leader") == 0
    assert of("confirmed reads", answered) == 0


def test_the_spans_of_partition_leaders_cover_the_run_without_gaps() -> None:
    panels = [p for p in result("kafka").panels if isinstance(p, Holders)]
    for panel, victim, successor in zip(panels, (2, 1), (3, 2), strict=True):
        controller, *partitions = ([who for *_, who in spans] for spans in panel.lanes.values())
        assert controller == (["broker 1", "", "broker 2"] if victim == 1 else ["broker 1"])
        assert [leaders for leaders in partitions if len(leaders) > 1] == [
            [f"broker {victim}", "", f"broker {successor}"]
        ]
        for spans in panel.lanes.values():
            assert spans[0][0] == 0
            assert all(a[1] == b[0] for a, b in itertools.pairwise(spans))


def test_the_case_counts_no_more_configuration_regressions_than_stale_writes() -> None:
    """The resource counts writes with stale tokens, and the case counts them in the trace."""
    for seed in (1, 5, 9):
        found = el.classroom.cases["configuration"].run(seed=seed, runs=1)
        resource = found.clusters["any write"].resource
        assert resource is not None
        times = found.facts["any write"]["times the configuration went back"]
        assert isinstance(times, int)
        assert 0 < times <= resource["lower_tokens"]


@SEEDS
def test_a_handover_costs_message_delays_and_a_crash_costs_a_timeout(seed: int) -> None:
    # Delays are 5 to 10 ms, timeouts 150 to 300 ms.
    assert 0 < fact("handover", "handover", "no leader, median (ms)", seed) < 10
    assert fact("handover", "handover", "no leader, longest (ms)", seed) < 20
    assert 150 < fact("handover", "crash", "no leader, median (ms)", seed) < 300


@SEEDS
def test_spreading_leaders_spreads_the_load_and_the_impact_of_a_crash(seed: int) -> None:
    def of(label: str, what: str) -> float:
        return fact("bottleneck", label, what, seed)

    assert of("one group", "busiest node (%)") > 50
    assert of("all on one", "busiest node (%)") > 50
    assert 20 <= of("spread", "busiest node (%)") < 21
    jobs = [of(place, "jobs done") for place in ("one group", "all on one", "spread")]
    assert max(jobs) - min(jobs) <= 5
    # The price is that each group sends its own heartbeats.
    assert of("spread", "messages at members") > 3 * of("one group", "messages at members")
    assert of("all on one", "groups without a leader after a crash") == 5
    assert of("spread", "groups without a leader after a crash") == 1
    assert of("all on one", "most groups led by one node") > of(
        "spread", "most groups led by one node"
    )


# --- hard cases -----------------------------------------------------------------------------------


@SEEDS
def test_pre_vote_keeps_a_rejoining_node_from_deposing_the_leader(seed: int) -> None:
    assert fact("rejoining_node", "plain", "highest term", seed) > 5
    assert fact("rejoining_node", "plain", "leader changes", seed) >= 1
    assert fact("rejoining_node", "plain", "runs with the leader unseated", seed) == RUNS
    assert fact("rejoining_node", "PreVote", "highest term", seed) == 1
    assert fact("rejoining_node", "PreVote", "no leader (ms)", seed) == 0
    assert fact("rejoining_node", "PreVote", "runs with the leader unseated", seed) == 0


@SEEDS
@pytest.mark.parametrize("name", ["prevote_deadlock", "quorum_loss"])
def test_pre_vote_deadlocks_unless_check_quorum_is_on(name: str, seed: int) -> None:
    for which in ("", ", median"):
        assert fact(name, "PreVote", f"acknowledged{which} (%)", seed) < 5
        assert fact(name, "PreVote, CheckQuorum", f"acknowledged{which} (%)", seed) > 90
    assert fact(name, "PreVote", "leaderships", seed) == 1
    assert fact(name, "PreVote, CheckQuorum", "leaderships", seed) == 2
    # The final state shows no difference, because both runs end with a leader.
    assert result(name, seed).facts["PreVote"]["leads at the end"] != "nobody"
    assert result(name, seed).facts["PreVote, CheckQuorum"]["leads at the end"] != "nobody"


@SEEDS
def test_the_leader_keeps_changing_in_a_partial_network_unless_pre_vote_is_on(seed: int) -> None:
    assert fact("partial_network", "plain", "leaderships, median", seed) > 8
    assert fact("partial_network", "plain", "acknowledged, median (%)", seed) < 75
    for label in ("PreVote", "PreVote, CheckQuorum"):
        assert fact("partial_network", label, "leaderships, median", seed) == 1
        assert fact("partial_network", label, "acknowledged, median (%)", seed) > 98


@SEEDS
@pytest.mark.parametrize(
    ("name", "label", "leaders"),
    [
        ("handover", "handover", [1, 4]),
        ("bottleneck", "spread_2", [2]),
        ("rejoining_node", "PreVote", [1]),
        ("prevote_deadlock", "PreVote", [4]),
        ("quorum_loss", "PreVote", [3]),
        ("quorum_loss", "PreVote, CheckQuorum", [3, 1]),
    ],
)
def test_the_nodes_lead_that_a_title_names(
    name: str, label: str, leaders: list[int], seed: int
) -> None:
    assert leaders_of(name, label, seed) == leaders


@SEEDS
def test_the_nodes_that_a_title_blames_cause_the_trouble(seed: int) -> None:
    for label in ("lock only", "breadcrumb", "unreachable, goes on"):
        assert leaders_of("yarn", label, seed)[:-1] == [1]
    assert leaders_of("bottleneck", "spread_1", seed)[:-1] == [1]
    assert result("prevote_deadlock", seed).clusters["PreVote"].node(2).leader == 4
    terms = timeline.epoch_changes(result("rejoining_node", seed).clusters["plain"].trace)
    assert {node for node, _, term in terms if term == 3} == {5}


# --- a partition's leader -------------------------------------------------------------------------


def test_the_first_live_in_sync_replica_is_picked() -> None:
    partition = TopicPartition((2, 3, 4))
    assert (partition.leader, partition.epoch) == (2, 1)
    partition.choose({2, 3, 4})
    assert partition.epoch == 1  # a live leader is kept
    partition.shrink(3)
    partition.choose({3, 4})
    assert (partition.leader, partition.epoch) == (4, 2)


def test_without_an_in_sync_replica_an_election_is_unclean_or_fails() -> None:
    for unclean, leader, lost in ((False, None, 0), (True, 3, 5)):
        partition = TopicPartition((2, 3), unclean=unclean)
        partition.produce({2, 3}, set())
        partition.shrink(3)
        for _ in range(5):
            partition.produce({2, 3}, {3})
        assert (partition.acknowledged, partition.records) == (6, {2: 6, 3: 1})
        partition.shrink(2)
        assert partition.in_sync == {2}  # the last one stays
        partition.choose({3})
        assert (partition.leader, partition.lost) == (leader, lost)
        partition.choose({2, 3})
        assert partition.leader == (leader or 2)
        partition.produce({2, 3}, set())
        assert partition.in_sync == {2, 3}  # a replica that caught up is in sync again


def test_records_that_an_in_sync_replica_lacks_are_not_acknowledged() -> None:
    partition = TopicPartition((2, 3))
    partition.produce({2, 3}, {3})
    assert (partition.acknowledged, partition.records[2]) == (0, 1)


# --- the objects ----------------------------------------------------------------------------------


def test_every_case_has_a_kind_a_question_and_a_source() -> None:
    for name, case in el.classroom.cases.items():
        assert case.name == name
        assert case.kind in ("use", "hard")
        assert case.question.endswith("?")
        assert min(len(case.story), len(case.title), len(case.source)) > 5


@pytest.mark.slow
@pytest.mark.parametrize("name", list(el.classroom.cases))
def test_a_result_prints_its_facts_and_is_reproducible(name: str) -> None:
    found = result(name)
    text = str(found)
    for label, row in found.facts.items():
        assert " ".join([label, *map(shown, row.values())]) in " ".join(text.split())
    assert found.case.title in text
    assert "seed 1" in text
    assert found.clusters
    again = el.classroom.cases[name].run(seed=1, runs=RUNS)
    assert again.facts == found.facts
    for label, cluster in found.clusters.items():
        assert again.clusters[label].trace.hash == cluster.trace.hash, label


@pytest.mark.slow
@pytest.mark.parametrize("name", list(el.classroom.cases))
def test_a_plot_draws_every_panel_of_its_case(name: str) -> None:
    found = result(name)
    figure = found.plot().figure
    axes = figure.axes
    assert len(axes) == len(found.panels) >= 2
    for panel, one in zip(found.panels, axes, strict=True):
        assert one.get_title(loc="left").startswith(panel.title)
        if isinstance(panel, Timeline):
            assert panel.cluster in found.clusters
            assert len(one.get_yticks()) == len(found.clusters[panel.cluster].labels)
        elif isinstance(panel, Bars):
            drawn = sorted(p.get_width() for p in one.patches if isinstance(p, Rectangle))
            given = sorted(v for series in panel.values.values() for v in series.values())
            assert np.allclose(drawn, given)
        elif isinstance(panel, Holders):
            assert len(one.patches) == sum(len(spans) for spans in panel.lanes.values())
        else:
            assert isinstance(panel, Shares)
            assert len(one.lines) >= len(panel.values)
    figure.canvas.draw()
    boxes = [one.get_tightbbox() for one in axes]
    for upper, lower in itertools.pairwise(boxes):
        assert upper is not None
        assert lower is not None
        assert upper.y0 > lower.y1  # no panel's text reaches into the next one
    plt.close(figure)


def test_a_plot_uses_the_given_axes_and_checks_their_number() -> None:
    found = result("rejoining_node")
    figure, axes = plt.subplots(2)
    assert found.plot(ax=axes) is axes[0]
    with pytest.raises(ValueError, match="must be 2 axes"):
        found.plot(ax=[axes[0]])
    plt.close(figure)


def test_bad_case_arguments_are_refused() -> None:
    with pytest.raises(ValueError, match=r"case='kafak': .*ust be one of database, .*quorum_loss"):
        el.classroom.cases["kafak"]
    with pytest.raises(ValueError, match="runs=0: must be"):
        el.classroom.cases["rejoining_node"].run(runs=0)
    with pytest.raises(ValueError, match="seed=-1: must be"):
        el.classroom.cases["rejoining_node"].run(seed=-1)
    assert "kafak" not in el.classroom.cases


# --- the command ----------------------------------------------------------------------------------


def call(*arguments: str, code: int = 0) -> Result:
    found = CliRunner().invoke(app, ["show", *arguments])
    assert found.exit_code == code, (arguments, found.output, found.exception)
    return found


def test_the_command_lists_the_cases() -> None:
    text = call("cases").output
    for name, case in el.classroom.cases.items():
        assert f"  {name} " in text
        assert case.title in text
    listed = json.loads(call("cases", "--json").output)
    assert [one["name"] for one in listed] == list(el.classroom.cases)


def test_the_command_runs_a_case(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MPLBACKEND", "Agg")
    picture = tmp_path / "rejoining_node.png"
    text = call("rejoining_node", "--plot", str(picture)).output
    assert "highest term" in text
    assert picture.read_bytes().startswith(b"\x89PNG")
    reported = json.loads(call("handover", "--seed", "1", "--runs", str(RUNS), "--json").output)
    assert (reported["case"], reported["seed"], reported["runs"]) == ("handover", 1, RUNS)
    assert reported["facts"] == result("handover").facts


def test_the_command_refuses_bad_arguments() -> None:
    assert "did you mean 'rejoining_node'" in call("rejoining_nodes", code=2).output
    assert "--plot" in call("rejoining_node", "--plot", "rejoining_node.txt", code=2).output
    assert (
        "does not apply to a list" in call("cases", "--plot", "rejoining_node.png", code=2).output
    )
    assert "runs=0" in call("rejoining_node", "--runs", "0", code=2).output


def test_the_docs_give_the_title_question_and_story_of_every_case() -> None:
    page = " ".join((ROOT / "docs/teaching/cases.md").read_text(encoding="utf-8").split())
    for name, case in el.classroom.cases.items():
        assert f"electionlab show {name}" in page
        for text in (case.title, case.question, case.story):
            assert text in page, (name, text)
