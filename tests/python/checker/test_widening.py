"""A check without bounds chooses them, does a fixed amount of work, and says what it tried."""

from __future__ import annotations

import pickle
from typing import Any

import pytest

import electionlab as el
from electionlab.checker import Bounds, Budget, CheckResult, Timing, widening
from electionlab.protocols.catalog import PROTOCOLS
from tests.python.checker.protocols import MiniRaft, Stamps
from tests.python.cli.helpers import call, document


@pytest.fixture
def little_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(widening, "MAX_WORK", 100_000)


def figures(result: CheckResult) -> list[Any]:
    return [(s.states, s.transitions, s.depth, s.bounds, s.faults) for s in result.searches]


def test_the_first_search_finds_a_bug_that_needs_a_restart() -> None:
    result = el.check(MiniRaft(3, forgets_vote=True))
    assert result.counterexample is not None
    assert {"crash", "restart"} <= {step["step"] for step in result.counterexample.steps}
    assert len(result.searches) == 1
    assert result.states < 10_000


def test_a_later_search_finds_a_bug_that_needs_a_duplicate() -> None:
    class CountsGreetings(el.UserProtocol):
        """Node 1 greets node 2 once, and node 2 leads too if it is greeted twice."""

        messages = ("Hello",)

        def memory(self, node: int) -> Any:
            return {"greetings": 0}

        def on_start(self, ctx: Any) -> None:
            if ctx.node == 1:
                ctx.send(2, "Hello")

        def on_restart(self, ctx: Any) -> None:
            pass

        def on_message(self, ctx: Any, sender: int, message: Any) -> None:
            ctx.memory["greetings"] += 1

        def view(self, ctx: Any) -> Any:
            leads = ctx.node == 1 or ctx.memory["greetings"] > 1
            return ("leader", ctx.node, 0) if leads else ("follower", None, 0)

    result = el.check(CountsGreetings(2))
    assert result.counterexample is not None
    assert [search.faults.duplicates for search in result.searches] == [0, 1]


@pytest.mark.usefixtures("little_work")
def test_a_check_that_runs_out_of_work_says_what_it_tried() -> None:
    result = el.check(el.RaftLog(3))
    assert not any((result.violated, result.proved, result.exhausted, result.interrupted))
    assert result.widened
    assert "work" in result.bounds_hit
    first = result.searches[0]
    assert (first.faults.crashes, first.bounds.elections, first.bounds.copies) == (1, 2, 1)
    assert result.not_tried == ["lost_disks", "commands"]
    assert result.suggestions
    for search in result.searches:
        assert f"{search.states:,} states" in str(result)
    assert str(pickle.loads(pickle.dumps(result))) == str(result)


@pytest.mark.usefixtures("little_work")
@pytest.mark.parametrize("reduction", ["full", "none"])
def test_the_answer_does_not_depend_on_the_threads(reduction: str) -> None:
    one, three = (el.check(el.Raft(3), threads=n, reduction=reduction) for n in (1, 3))
    assert figures(one) == figures(three)
    assert str(one) == str(three)


@pytest.mark.slow
@pytest.mark.usefixtures("little_work")
@pytest.mark.parametrize("make", [*PROTOCOLS.values(), MiniRaft, Stamps])
def test_every_protocol_gets_an_answer_about_some_invariant(make: Any) -> None:
    result = el.check(make(3))
    assert result.invariants
    assert result.proved or result.violated or result.suggestions
    assert str(result.counterexample or result)


def test_a_protocol_that_promises_nothing_is_checked_for_one_leader_at_a_time() -> None:
    assert el.check(el.Bully(3)).verdict.startswith("one_leader_at_a_time is violated")
    assert el.check(el.Bully(3), [], bounds=Bounds(depth=2)).invariants == []


def test_given_bounds_are_kept_and_bring_no_faults() -> None:
    bounds = Bounds(epoch=1, copies=1)
    result = el.check(MiniRaft(3, forgets_vote=True), bounds=bounds)
    assert not result.widened
    assert (result.searches, result.bounds, result.faults) == ([result], bounds, Budget())
    assert result.not_tried == ["crashes", "lost_disks", "duplicates"]


def test_given_faults_are_kept_and_the_search_ends_with_a_proof() -> None:
    result = el.check(el.LeLann(3), faults=Budget())
    assert result.proved
    assert [search.faults for search in result.searches] == [Budget()]
    assert not result.suggestions


def test_with_time_a_late_message_does_not_stand_for_a_loss() -> None:
    result = el.check(el.LeLann(2), faults=Budget(), timing=Timing())
    assert {"losses", "pauses", "partitions"} <= set(result.not_tried)


def test_a_search_that_fills_its_states_suggests_a_bound_on_copies() -> None:
    result = el.check(el.Raft(2), bounds=Bounds(epoch=1, states=2000))
    assert "copies=1" in result.suggestions[0]


@pytest.mark.usefixtures("little_work")
def test_the_runs_of_earlier_searches_are_kept() -> None:
    result = el.check(el.Raft(2), sometimes={"led": lambda state: bool(state.leaders)})
    assert len(result.searches) > 1
    assert result.witnesses["led"] is result.searches[0].witnesses["led"] is not None


def test_stopping_ends_the_whole_series() -> None:
    result = el.check(el.Raft(3), progress=lambda _: False)
    assert result.interrupted
    assert len(result.searches) == 1
    assert "work" not in result.bounds_hit


@pytest.mark.usefixtures("little_work")
def test_the_command_widens_like_the_function() -> None:
    said = document("check", "raft")
    assert [s["states"] for s in said["searches"]] == [f[0] for f in figures(el.check(el.Raft(3)))]
    assert not document("check", "raft", "--depth", "2")["widened"]
    without = document("check", "raft", "--crashes", "0")
    assert {search["faults"]["crashes"] for search in without["searches"]} == {0}


@pytest.mark.parametrize("order", [[1, 3, 2, 4], [1, 4, 2, 3]])
def test_the_chosen_bound_on_copies_does_not_refute_a_ring_on_fifo_links(order: list[int]) -> None:
    ring = el.Peterson(4, order=order, variant="dolev_klawe_rodeh")
    assert el.check(ring, network="fifo", faults=Budget(), bounds=Bounds(copies=1)).violated
    assert el.check(ring, network="fifo", faults=Budget()).proved


@pytest.mark.slow
def test_a_violation_on_fifo_links_stays_if_the_search_with_all_copies_is_too_large() -> None:
    model: dict[str, Any] = {"network": "fifo", "faults": Budget(pauses=1), "initial_leader": 1}
    result = el.check(el.ZkRecipe(2), "one_leader_at_a_time", **model)
    assert result.counterexamples[0].cluster().acting_leaders == [1, 2]
    assert result.bounds_hit == ["copies"]


@pytest.mark.parametrize(
    ("tick_ms", "delay_ms", "is_rounded"),
    [
        (10, 5, True),
        (10, (5, 10), True),
        (10, (10, 15), True),
        (10, (0, 20), False),
        (5, 5, False),
        (3.3, 9.9, False),
        (None, 10, False),
        (10, None, False),
    ],
)
def test_a_violation_says_if_delays_were_rounded(
    tick_ms: Any, delay_ms: Any, is_rounded: bool
) -> None:
    timing = Timing(tick_ms=tick_ms, one_way_delay_ms=delay_ms)
    result = el.check(
        el.Bully(2), "one_leader_at_a_time", timing=timing, faults=Budget(partitions=1)
    )
    assert result.violated
    assert ("tick_ms" in str(result)) == is_rounded


def test_the_command_names_its_own_option_for_rounded_delays() -> None:
    line = "check lease -n 2 -i one_leader_at_a_time --delay 5:10 --partitions 1"
    assert "--tick" in call(*line.split(), code=1).stdout


def test_the_timed_example_of_the_help_finds_two_leaders() -> None:
    line = "check bully --delay 10 --crashes 1 -i one_leader_at_a_time"
    assert document(*line.split(), code=1)["depth"] == 41
