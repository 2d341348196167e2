"""What the prose and the typed titles of the notebooks say is true of their own runs."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import matplotlib.pyplot as plt
import nbformat

import electionlab as el
from tests.support import ROOT


def variables_of(
    lesson: int, until: str | None = None, edits: dict[str, str] | None = None
) -> SimpleNamespace:
    """Runs a notebook, with a student's ``edits``, up to the cell that defines ``until``."""
    (path,) = ROOT.glob(f"notebooks/{lesson:02}_*.ipynb")
    names: dict[str, Any] = {}
    for cell in nbformat.read(path, 4).cells:
        if cell.cell_type == "code" and until not in names:
            for old, new in (edits or {}).items():
                cell.source = cell.source.replace(old, new)
            exec(cell.source, names)
            plt.close("all")
    return SimpleNamespace(**names)


def test_the_tour_has_a_slow_detection_and_two_leaders_of_different_terms() -> None:
    book = variables_of(0)
    assert book.failover.detection_ms > book.failover.election_ms
    assert book.split.metrics["split_brain_ms"] > 0
    assert not book.split.violations
    assert book.split.node(1).role == "follower"


def test_bully_and_rings_cost_what_their_formulas_say() -> None:
    book = variables_of(1)
    for m in range(1, 10):
        election = el.classroom.run_election(el.Bully(10), noticed_by=10 - m)
        assert election.messages["Election"] == m * (m + 1) // 2
        assert election.total_messages == m * m + 10 - 2
    assert (book.best, book.worst) == (2 * book.n - 1, book.n * (book.n + 1) // 2)
    assert book.back.leader == 3
    while len(book.late.acting_leaders) < 2:
        book.late.seek(book.late.event_count - 1)
    assert set(book.late.acting_leaders) == {2, 3}


def test_raft_needs_a_majority_and_a_new_enough_log() -> None:
    book = variables_of(2)
    for nodes in range(3, 8):
        for crashes in range(4):
            assert bool(book.survive(nodes, crashes)[1].leader) == (2 * crashes < nodes)
    answers = book.commit_without_node_3().trace.answers()
    assert list(answers["outcome"]) == ["applied"] * 6
    assert (book.stale.node(3).role, book.broken.leader) == ("candidate", 3)
    assert not book.stale.node(2).disk["voted_for"]
    for value in map(str, range(101, 107)):
        assert [n for n, log in book.broken.logs.items() if value in [e.label for e in log]] == [1]
    assert "leader_completeness" in {each["invariant"] for each in book.broken.violations}


def test_narrow_ranges_split_votes_and_the_median_prefers_a_narrower_one_than_p99() -> None:
    book = variables_of(3)
    assert book.crash()[1].leader is None
    assert all(book.crash(300, seed)[1].leader for seed in range(1, 11))

    def best(statistic: str) -> Any:
        points = {each: book.result.at(election_timeout_ms=each) for each in book.ranges}
        return min(points, key=lambda each: points[each].estimate("agreed_ms", statistic).value)

    assert best("median") < best("p99") < book.ranges[-1]
    shorter = el.sweeps.needless_elections(el.Raft(5), book.lossy, relative_error=0.1)
    assert 70 < shorter.value / book.rate.value < 140


def test_quorums_pre_vote_and_check_quorum_each_prevent_their_fault() -> None:
    book = variables_of(4)
    runs = [book.cut_in_two(el.Bully(5), 5), book.cut_in_two(el.Raft(5), 3)]
    overlaps = [run.metrics["split_brain_ms"] > 0 for run in (book.minority, *runs, book.checked)]
    assert overlaps == [True, True, False, True]
    assert book.checked.metrics["split_brain_ms"] < book.minority.metrics["split_brain_ms"] / 10
    assert len(book.split_six()[1].acting_leaders) == 2
    assert [len(book.split_six(4, cut)[1].acting_leaders) for cut in range(1, 6)] == [1, 1, 0, 1, 1]
    assert book.changes > 2
    assert book.plain.node(1).role == "follower"
    assert book.cut_one_link(pre_vote=True).metrics["leader_changes"] == 0
    assert book.starved(pre_vote=True).leader == 4
    assert book.starved().leader in {1, 2, 3}
    assert book.starved(pre_vote=True, check_quorum=True).leader in {1, 2, 3}


def test_a_duel_ends_with_a_backoff_above_the_delay_and_a_chosen_value_stays() -> None:
    book = variables_of(5)
    assert [ms for ms in range(21) if book.back_off(ms)[1].leader] == [*range(11, 21)]
    assert 220 < sum(ms > min(book.times_ms) for ms in book.times_ms) < 280
    assert variables_of(5, "later").cluster.node(3).leader == 1
    assert len(variables_of(5, "half").cluster.acting_leaders) == 2


def test_the_recipe_needs_no_majority_but_both_of_its_precautions() -> None:
    book = variables_of(6, "naive")
    assert [book.crash(count)[1].leader for count in range(5)] == [1, 2, 3, 4, 5]
    assert [book.wake(watch)[1] for watch in ("leader", "predecessor")] == [4, 1]
    assert book.failover.detection_ms > 10 * book.failover.election_ms
    znodes = book.cluster.node(3).disk["service"]["znodes"]
    assert sum(znode["path"].startswith("/election/1.") for znode in znodes) == 2
    assert book.cluster.leader is None
    assert set(variables_of(6, "stubborn").cluster.acting_leaders) == {1, 2}
    assert variables_of(6, "naive", {"=False": "=True"}).cluster.leader == 1
    metrics = variables_of(6, "stubborn", {"=False": "=True"}).cluster.metrics
    assert metrics["split_brain_ms"] == 0 < metrics["no_leader_ms"]


def test_tokens_stop_stale_writes_and_a_drift_bound_stops_overlaps() -> None:
    book = variables_of(7)
    assert book.paused(400).leader == 2
    assert [book.paused(400, ms).resource["stale"] for ms in (150, 450)] == [1, 0]
    for lease_ms in range(100, 451, 50):
        stale = [book.paused(640, lease_ms, how).resource["stale"] for how in ("none", "token")]
        assert stale == [1, 0]
    runs = [book.cluster, book.cut_off(book.ahead), book.cut_off(book.slow), book.careful]
    assert [run.metrics["split_brain_ms"] > 0 for run in runs] == [False, False, True, False]


def test_the_checker_finds_the_second_vote_that_random_runs_miss() -> None:
    book = variables_of(8)
    assert book.failed == 0
    assert 0 < variables_of(8, "failed", {"Raft(5": "Raft(3", "_ms=20": "_ms=50"}).failed < 40
    runs = [book.replay(step)[1] for step in range(1, book.steps + 1)]
    assert [run.node(2)["voted_for"] for run in runs] == [None, None, 1, None, 3, 3, 3]
    assert [runs[-1].node(node).epoch for node in runs[-1].acting_leaders] == [1, 1]
    assert not el.check(book.small, "one_leader_per_epoch", bounds=book.one_term).violated
    last = book.result.counterexample.states[-1]
    assert {last.node(node)["epoch"] for node in last.leaders} == {1, 2}
    before = book.found.states[-2]  # the vote is late, so the newer term has its leader first
    assert [before.node(node)["epoch"] for node in before.leaders] == [2]
    assert (book.lower, book.higher) == (2, 3)


def test_the_timeout_decides_the_speed_and_the_stability() -> None:
    book = variables_of(9)
    measured = book.four().measurement
    for name in book.names:
        noticing, electing = (measured(name, f"{of}_ms_p50") for of in ("detection", "election"))
        assert noticing.value > 50 * electing.value
    assert min(book.split["Raft"], book.split["Paxos"]) > 0
    unsafe = measured("raft", "runs_with_two_leaders_in_one_epoch", "partition")
    assert (book.runs, unsafe.value, round(unsafe.high, 2)) == (20, 0, 0.16)
    changes = list(book.changes.values())
    assert changes == sorted(set(changes), reverse=True)
