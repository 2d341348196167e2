"""What the prose and the typed titles of notebooks 0 to 4 say is true of their own runs."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import matplotlib.pyplot as plt
import nbformat
import pytest

import electionlab as el
from tests.support import ROOT

pytestmark = pytest.mark.slow


def variables_of(lesson: int) -> SimpleNamespace:
    (path,) = ROOT.glob(f"notebooks/{lesson:02}_*.ipynb")
    names: dict[str, Any] = {}
    for cell in nbformat.read(path, 4).cells:
        if cell.cell_type == "code":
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
