"""What the notebooks say is true of their runs, also after the changes that they suggest."""

from __future__ import annotations

import re
from itertools import combinations, permutations

import matplotlib.pyplot as plt
import pytest
from scipy import stats

import electionlab as el
from tests.docs.student import Outcome, is_empty, notebook
from tests.support import ROOT

each_notebook = pytest.mark.parametrize("number", range(11))


@each_notebook
def test_every_suggested_change_runs_and_has_an_effect(number: int) -> None:
    book = notebook(number)
    assert book.suggested
    for _, new, end in book.suggestions():
        changed, before = book.suggested[new], book.outcomes[:end]
        printed = "".join(outcome.printed for outcome in before)
        titles = {title for outcome in before for title in outcome.titles}
        assert not printed.endswith(changed.printed) or set(changed.titles) - titles, new


@each_notebook
@pytest.mark.parametrize("seed", [2, 1229])
@pytest.mark.not_in_ci
def test_every_picture_shows_something_with_another_seed(number: int, seed: int) -> None:
    book = notebook(number)
    assert len(book.with_seed(seed).titles) == sum(book.draws)


def test_a_picture_without_roles_and_messages_counts_as_empty() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run(until=100)
    assert is_empty(cluster.trace.plot())
    plt.close("all")


@pytest.mark.parametrize(
    ("number", "old", "new", "claim"),
    [
        (1, "one_way_delay_ms=400", "one_way_delay_ms=100", "node 2"),
        (2, 'mutations={"no_log_check"}', "", "overwritten"),
        (2, 'mutations={"double_vote"}', "", "twice"),
        (4, "nodes=5), leader=1).trace", "nodes=5), leader=3).trace", "both lead"),
        (5, '{"proposes_own_value"}', "set()", "Bob"),
        (6, "step_down_on_disconnect=False", "step_down_on_disconnect=True", "both lead"),
        (7, '400, fencing="token"', '400, fencing="none"', "refuses"),
    ],
)
def test_a_title_drops_its_claim_when_the_cause_is_removed(
    number: int, old: str, new: str, claim: str
) -> None:
    assert claim in notebook(number).after(old).titles[0]
    assert claim not in notebook(number).changed(old, new).titles[0]


def test_the_tour_has_a_slow_detection_two_leaders_and_a_bug_that_can_be_removed() -> None:
    book, changed = notebook(0).after(), notebook(0).suggested
    for run in (book, changed["seed=8"]):
        assert run.failover.detection_ms > 5 * run.failover.election_ms
    assert book.split.metrics["split_brain_ms"] > 0
    assert not book.split.violations
    assert book.split.node(1).role == "follower"
    assert book.result.violated
    assert not changed["mutations=set()"].result.violated


def test_bully_and_rings_cost_what_the_notebook_predicts() -> None:
    changed, book = notebook(1).suggested, notebook(1).after()
    for m in range(1, 10):
        sent = book.run_election(el.Bully(10), noticed_by=10 - m).total_messages
        assert sent == book.bully_messages(10, 10 - m) == m * m + 10 - 2
    for order in map(list, permutations(range(1, 5))):
        assert book.hops(order) == book.run_election(el.ChangRoberts(order)).messages["Election"]
    lists = [e for e in changed["until=95"].ring.pending if e.message_kind == "Election"]
    assert [(event.sender, event.node) for event in lists] == [(4, 1)]
    assert book.late.metrics["split_brain_ms"] > 0
    assert changed["one_way_delay_ms=100"].late.metrics["candidacies"] == 0


def test_raft_needs_one_vote_for_each_node_and_a_new_enough_log() -> None:
    real, book = notebook(2).suggested["mutations=set()"].shop, notebook(2).after()
    assert len(book.race(el.Raft(5)).acting_leaders) == 1
    assert (book.shop.leader, real.leader) == (3, 2)
    for node in (2, 3):
        assert [entry.value for entry in book.shop.logs[node] if entry.value] == []
        assert [entry.value for entry in real.logs[node] if entry.value] == [101, 102, 103]
    for node, voters in el.classroom.who_can_win(book.logs).votes.items():
        assert book.votes_for(node, book.logs) == len(voters)


def test_stepping_through_five_nodes_counts_the_votes_of_five() -> None:
    book = notebook(2)
    first = next(index for index, code in enumerate(book.code) if "Raft(nodes=3)" in code)
    last = max(index for index, code in enumerate(book.code) if code == "step()")
    cells = [code.replace("nodes=3", "nodes=5") for code in book.code[first : last + 1]]
    outcome = book.run([*cells, "while not cluster.leader: step()"], {"el": el})
    assert "3 of 5" in outcome.printed
    assert "of 3" not in outcome.printed + outcome.titles[0]


def test_split_votes_and_spurious_elections_are_as_frequent_as_predicted() -> None:
    changed, book = notebook(3).suggested, notebook(3).after()
    for outcome in (notebook(3).after("delay = 10"), changed["delay = 4"]):
        shares = [int(share) for share in re.findall(r"(\d+)%", outcome.printed)]
        assert len(shares) == 8
        assert shares[::2] == pytest.approx(shares[1::2], abs=4)
    assert book.hurried.failovers[0].agreed_ms > 1000
    narrow, usual = (
        changed["(150, 200)"].result.at(election_timeout_ms=(150, high)).estimate
        for high in (200, 300)
    )
    assert narrow("agreed_ms", "median").high < usual("agreed_ms", "median").low
    assert narrow("agreed_ms", "p99").low > usual("agreed_ms", "p99").high
    assert book.cluster.metrics["leader_changes"] > 0
    assert book.ours == pytest.approx(book.real, rel=0.2)
    best = [run.choice.best.values for run in (book, changed["tolerated_per_month=200"])]
    assert [values["election_timeout_ms"] for values in best] == [(200, 350), (150, 300)]
    assert 2e4 < book.over_tcp.value / book.real < 1e5
    best = [run.realistic.best.values for run in (book, changed["actions=[]"])]
    assert [values["election_timeout_ms"] for values in best] == [(1600, 1900), (400, 700)]


def test_narrowing_the_range_splits_the_vote_at_a_value_that_depends_on_the_seed() -> None:
    count_split_votes, widest = notebook(3).after().count_split_votes, set()
    for seed in range(1, 9):
        runs = {high: count_split_votes(high, seed)[1] for high in range(160, 301, 10)}
        widest.add(max(high for high, run in runs.items() if run.metrics["split_votes"]))
    assert len(widest) > 1
    assert max(widest) < 300


def test_the_longest_pauses_decide_which_range_is_acceptable() -> None:
    outcome = notebook(3).changed("99: 300}", "99: 300, 99.9: 500}")
    assert outcome.realistic.best.values["election_timeout_ms"] == (800, 1100)


def test_the_notebook_on_quorums_draws_the_picture_of_the_readme() -> None:
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    (code,) = re.findall(r'```python\n([^`]*)\.figure\.savefig\("quorum.png"', readme)
    shown, book = notebook(4).run([code], {"el": el}), notebook(4)
    assert shown.titles in [outcome.titles for outcome in book.outcomes if outcome.titles]
    assert book.after().cut_in_two(el.Raft(5), leader=5).trace.hash == shown.cluster.trace.hash


@pytest.mark.parametrize("delay", [1, 10])
def test_thirty_delays_keep_split_votes_out_of_the_p99_and_fifteen_do_not(delay: int) -> None:
    over = {"election_timeout_ms": [(200, 200 + width * delay) for width in (15, 30)]}
    network = el.Network(one_way_delay_ms=delay)
    result = el.sweep(el.Raft(5), over, network=network, trials=10_000, seed=1)
    narrow, wide = (result.estimate("split_votes", "share", point=k) for k in (0, 1))
    assert wide.high < 0.01 < narrow.low
    narrow, wide = (result.estimate("agreed_ms", "p99", point=k) for k in (0, 1))
    assert wide.high < narrow.low


@pytest.mark.filterwarnings("ignore:.*election_timeout_ms")
def test_equal_timeouts_draw_a_few_terms_that_nobody_wins() -> None:
    outcome = notebook(3).changed("replace_leader(150, 160", "replace_leader(150, 150")
    assert outcome.hurried.node(2).term < 20
    assert "nobody" in outcome.titles[0]


def rerun(number: int, old: str, new: str, last: str) -> Outcome:
    """Changes a notebook, and runs it without its pictures up to the cell that has ``last``."""
    book = notebook(number)
    end = next(index for index, code in enumerate(book.code) if last in code)
    cells = [re.sub(r".*\.(plot|sliders).*", "", code) for code in book.code[: end + 1]]
    assert old in "".join(cells)
    return book.run([code.replace(old, new) for code in cells], {})


def test_a_longer_lease_does_not_cure_a_slow_clock() -> None:
    book = rerun(7, "lease_ttl_ms=1000", "lease_ttl_ms=3000", "def overstay_ms")
    assert 730 <= book.overlap <= 740  # 3000 / 0.8 - 3000, less 10 to 20 ms
    assert 10 <= book.ours - book.real <= 20


def test_the_predictions_about_duels_hold_on_a_slower_network() -> None:
    book = rerun(5, "delay = 10", "delay = 25", "longest = 40")
    for backoff_ms in range(51):
        assert book.ends_duel(backoff_ms) == bool(book.back_off(backoff_ms)[1].leader)
    assert book.slow == pytest.approx(25 / 40, abs=0.04)


def test_a_crash_wakes_a_member_also_with_a_longer_session() -> None:
    longer = "poll_interval_ms=0, session_timeout_ms=3000"
    assert rerun(6, "poll_interval_ms=0", longer, "woken").woken == 1


def test_only_intersecting_quorums_refuse_a_second_leader() -> None:
    changed, book = notebook(4).suggested, notebook(4).after()
    for size in range(2, 7):
        most = max(len(book.split_six(size, left).acting_leaders) for left in range(1, 6))
        assert book.is_safe(combinations(range(6), size)) == (most < 2) == (size >= 4)
    runs = [(el.Bully(5), 5), (el.Raft(5), 5), (el.Raft(5), 1)]
    assert [len(book.cut_in_two(*run).acting_leaders) for run in runs] == [2, 1, 2]
    logs = book.sell_twice().logs.values()
    assert {(log[-1].value, log[-1].committed) for log in logs} == {("Ann", False), ("Bob", True)}
    assert book.cluster.metrics["leader_changes"] > 2
    assert 0 < changed["el.RaftLog("].cluster.metrics["leader_changes"] <= 2
    assert changed["pre_vote=True"].cluster.metrics["leader_changes"] == 0


def test_a_value_is_chosen_only_by_a_majority_in_the_same_ballot() -> None:
    duel = notebook(5).after("until=8 * delay").cluster
    accepted = [duel.shown_values(node)["accepted"].split(" in ") for node in (1, 2)]
    values, ballots = map(set, zip(*accepted, strict=True))
    assert (values, len(ballots), duel.leader) == ({"2"}, 2, None)


def test_a_chosen_value_stays_and_a_duel_ends_as_predicted() -> None:
    changed, book = notebook(5).suggested, notebook(5).after()
    chosen = [run.bob_comes_late(set()).diagnosis.fields for run in (book, changed["until=15"])]
    assert [fields["value"] for fields in chosen] == ["Ann", "Bob"]
    for backoff_ms in range(21):
        assert book.ends_duel(backoff_ms) == bool(book.back_off(backoff_ms)[1].leader)
    for run in (book, changed["longest = 12"]):
        assert run.slow == pytest.approx(10 / run.longest, abs=0.03)
        assert min(run.times) == 45


def test_the_recipe_needs_no_majority_but_a_leader_that_steps_down() -> None:
    changed, book = notebook(6).suggested, notebook(6).after()
    assert [book.crash_the_first(count)[1].leader for count in range(5)] == [1, 2, 3, 4, 5]
    assert notebook(6).after("trusting").cluster.acting_leaders == [1, 2]
    metrics = changed["step_down_on_disconnect=True"].cluster.metrics
    assert metrics["split_brain_ms"] == 0
    assert 120 < metrics["no_leader_ms"] < 140
    for run in (book, changed["(2, 2, 4)"]):
        assert run.best_server(run.histories) == run.cluster.leader


def test_tokens_stop_stale_writes_and_a_drift_bound_stops_overlaps() -> None:
    changed, book = notebook(7).suggested, notebook(7).after()
    assert [book.paused(400, ms).resource["stale"] for ms in (150, 450)] == [1, 0]
    for ttl_ms in range(100, 451, 50):
        stale = [book.paused(640, ttl_ms, how).resource["stale"] for how in ("none", "token")]
        assert stale == [1, 0]
    leases = [book.lease, book.careful, changed["clock_drift_bound_ppm=50_000"].careful]
    overlaps = [book.cut_off(lease, book.slow).metrics["split_brain_ms"] for lease in leases]
    assert 10 <= book.overstay_ms(1000, 0.8) - overlaps[0] <= 20
    assert overlaps[1] == 0 < overlaps[2]


def test_the_checker_finds_the_second_vote_that_random_runs_miss() -> None:
    changed, book = notebook(8).suggested, notebook(8).after()
    assert (
        book.failed
        == 0
        < changed["every_ms=30, repair_after_ms=el.delays.exponential(1)"].failed
        < 20
    )
    runs = [book.replay(step)[1] for step in range(1, 8)]
    assert [run.node(2).voted_for for run in runs] == [None, None, 1, None, 3, 3, 3]
    assert [runs[-1].node(node).epoch for node in runs[-1].acting_leaders] == [1, 1]
    before, last = book.checked.counterexample.states[-2:]
    assert {last.node(node)["epoch"] for node in last.leaders} == {1, 2}
    assert [before.node(node)["epoch"] for node in before.leaders] == [2]  # the vote is late
    assert not changed["epoch=1"].checked.violated


def test_a_longer_timeout_slows_only_the_detection_unless_nodes_poll_a_service() -> None:
    changed, book = notebook(9).suggested, notebook(9).after()
    for name in book.six:
        rests = []
        for run in (book, changed["timeout=5000"]):
            trials = run.crashes.at(protocol=name)
            noticing, total = (trials.column(of).mean() for of in ("detection_ms", "agreed_ms"))
            assert noticing > 0.8 * total
            rests.append(total - noticing)
        assert (rests[1] > 1.2 * rests[0]) == (name in ("ZooKeeper", "Lease"))


def test_the_bully_in_python_sends_the_messages_of_the_engines() -> None:
    book = notebook(10).after()
    for nodes in range(2, 9):
        for node in range(1, nodes):
            ours, theirs, hasty = (
                el.classroom.run_election(protocol(nodes), noticed_by=node)
                for protocol in (book.MyBully, el.Bully, book.HastyBully)
            )
            assert ours.messages == theirs.messages
            assert ours.leader.node == theirs.leader.node == hasty.leader.node
            # Each election sends one message to the crashed node.
            assert hasty.lost["Election"] == 2 ** max(nodes - node - 1, 0)


def test_the_raft_in_python_has_the_failover_times_of_the_engines() -> None:
    changed, book = notebook(10).suggested, notebook(10).after()
    narrow, wide = (
        [trials["agreed_ms"] for trials in run.crashes]
        for run in (book, changed["timeouts = (150, 300)"])
    )
    for run in (book, changed["timeouts = (150, 300)"]):
        assert run.gap.low < 0 < run.gap.high
    assert stats.ks_2samp(*narrow).pvalue > 0.01
    assert stats.ks_2samp(*wide).pvalue > 0.01
    assert stats.ks_2samp(narrow[0], wide[1]).pvalue < 1e-6


def test_the_raft_in_python_votes_twice_only_without_persist() -> None:
    changed, book = notebook(10).suggested, notebook(10).after()
    trace = book.result.counterexample.trace
    votes = [row for row in trace if row.kind == "send" and row.message_kind == "Vote"]
    assert len({row.node for row in votes}) == 1 < len({row.peer for row in votes})
    assert changed["MyRaft(nodes=3)"].result.exhausted
    assert not changed["MyRaft(nodes=3)"].result.violated
