"""The pictures of timeouts, votes and failover times, against naive computations from the run."""

from __future__ import annotations

import random
from typing import Any

import numpy as np
import pytest
from matplotlib.axes import Axes
from matplotlib.figure import Figure

import electionlab as el
from electionlab.plot.titles import headline
from electionlab.traces.elections import elections
from electionlab.traces.timeouts import timeouts

TEN_MS = el.Network(one_way_delay_ms=10)


def axes() -> Axes:
    return Figure(figsize=(11, 5)).add_subplot()


def drawn(ax: Axes, gid: str) -> list[Any]:
    return [artist for artist in ax.get_children() if artist.get_gid() == gid]


def texts(ax: Axes, gid: str) -> list[str]:
    return [text.get_text() for text in drawn(ax, gid)]


def failover(protocol: Any, fault: str = "crash", **options: Any) -> el.Cluster:
    cluster = el.Cluster(protocol, seed=1, **options)
    cluster.run_until_leader()
    cluster.run_for(120)
    getattr(cluster, fault)("leader")
    cluster.run_until_new_leader()
    return cluster


def minority(until: float, **options: Any) -> el.Cluster:
    cluster = el.Cluster(el.Raft(5, **options), seed=2, initial_leader=3)
    cluster.run(until=100)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run(until=until)
    return cluster


def stale_candidate(**options: Any) -> el.Cluster:
    """Node 3 misses three committed entries, and then runs for election."""
    cluster = el.Cluster(el.RaftLog(3, **options), seed=1, initial_leader=1)
    cluster.run(until=30)
    cluster.isolate(3)
    for value in (101, 102, 103):
        cluster.propose(value)
    cluster.run(until=90)
    cluster.crash(1)
    cluster.heal()
    cluster.fire(3, "election")
    cluster.run_for(90)
    return cluster


# --- timeouts -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("protocol", "fault", "timers"),
    [
        (el.Raft(["a", "b", "c"]), "pause", ["election"]),
        (el.Bully(3), "crash", ["leader", "answer", "coordinator"]),
        (el.Ring(3), "pause", ["leader", "ack", "round"]),
        (el.MultiPaxos(3), "crash", ["leader"]),
        (el.Zab(3), "crash", ["finalize", "read", "phase"]),
        (el.ZkRecipe(3), "pause", ["silence"]),
    ],
)
def test_the_height_of_a_shade_is_the_time_left(protocol: Any, fault: str, timers: Any) -> None:
    cluster = failover(protocol, fault, machine=el.Machine(clock_drift_ppm=(-1e5, 1e5)))
    trace = cluster.trace
    ax = trace.plot_timeouts(ax=axes())
    shapes = [path.vertices for shade in drawn(ax, "time-left") for path in shade.get_paths()]
    scales = []
    for at in np.linspace(1.234, trace.end_ms - 1, 25):
        cluster.seek(max(row.step for row in trace if row.time_ms <= at))
        for lane, node in enumerate(trace.labels[:3]):
            due = cluster.node(node).timers_due_ms
            left = sorted(due[name] - at for name in timers if due.get(name, 0) > at)
            here = [s for s in shapes if round(s[0, 1]) == lane and s[1, 0] <= at < s[2, 0]]
            heights = sorted(s[0, 1] - np.interp(at, s[1:3, 0], s[1:3, 1]) for s in here)
            scales += [height / ms for height, ms in zip(heights, left, strict=True)]
    assert scales == pytest.approx([scales[0]] * len(scales))
    dots = [x for x, y in drawn(ax, "mark-expires")[0].get_offsets() if y < 2.5]
    assert sorted(dots) == pytest.approx([row.time_ms for row in trace if row.timer in timers])


def test_heartbeats_reset_a_timeout_and_a_running_one_shows_when_it_is_due() -> None:
    cluster = el.Cluster(el.Raft(3), network=TEN_MS, seed=1, initial_leader=1)
    cluster.run(until=120)
    assert cluster.trace.plot_timeouts(ax=axes()).get_xlim()[1] == 120
    cluster.crash(1)
    ax = cluster.trace.plot_timeouts(ax=axes())
    assert sorted(s[0, 0] for s in drawn(ax, "reset")[0].get_segments()) == [60, 60, 110, 110]
    due = [event.at_ms for event in cluster.pending if event.timer == "election"]
    assert sorted(drawn(ax, "mark-due")[0].get_offsets()[:, 0]) == due
    assert ax.get_xlim()[1] > due[-1]
    assert f"{due[0]:.0f} ms" in ax.get_title("left")


def test_each_heartbeat_resets_a_timeout_or_is_marked_as_lost() -> None:
    raft = el.Raft(2, election_timeout_ms=(900, 1000), heartbeat_interval_ms=50)
    lossy = el.Network(one_way_delay_ms=10, loss_probability=0.3)
    cluster = el.Cluster(raft, network=lossy, seed=1, initial_leader=1)
    cluster.run(until=620)
    ax = cluster.trace.plot_timeouts(ax=axes())
    resets = [stroke[0, 0] for stroke in drawn(ax, "reset")[0].get_segments()]
    lost = drawn(ax, "lost-loss")[0].get_offsets()[:, 0]
    assert sorted([*resets, *lost]) == pytest.approx(range(60, 620, 50))


def test_a_timeout_is_nearest_to_the_name_of_its_own_node() -> None:
    ax = failover(el.Raft(3)).trace.plot_timeouts(ax=axes())
    for path in drawn(ax, "time-left")[0].get_paths():
        assert len({np.abs(ax.get_yticks() - y).argmin() for y in path.vertices[:, 1]}) == 1


def test_a_slow_clock_makes_the_holders_lease_outlast_the_managers() -> None:
    slow = {1: el.Machine(clock_drift_ppm=-300_000)}
    trace = failover(el.Lease(2), "pause", initial_leader=1, machines=slow).trace
    found = timeouts(trace, [1, 2, 3], 0, trace.end_ms)
    holder = [t for t in found if t.node == 1][-1]
    (manager,) = (t for t in found if t.node == 3 and t.ending == "expired")
    assert manager.end_ms - manager.start_ms == pytest.approx(150)
    assert holder.due_ms > manager.due_ms
    assert [t.start_ms for t in found if t.node == 2] == [trace.end_ms]


@pytest.mark.parametrize("drift", [0, -100_000, 100_000])
@pytest.mark.parametrize("protocol", [el.ZkRecipe(2), el.EtcdRecipe(2)])
def test_the_leaders_session_expires_once_at_the_service(protocol: Any, drift: int) -> None:
    trace = failover(protocol, machines={3: el.Machine(clock_drift_ppm=drift)}).trace
    (session,) = (t for t in timeouts(trace, [3], 0, trace.end_ms) if t.ending == "expired")
    noticed = [r.time_ms for r in trace if r.node == 3 and "expire" in (r.note or "")]
    # etcd looks for expired leases only twice a second.
    slack = 600 if isinstance(protocol, el.EtcdRecipe) else 0
    assert noticed[0] - slack - 1e-3 <= session.end_ms <= noticed[0]


def test_a_leader_that_finds_its_quorum_does_not_time_out() -> None:
    cluster = el.Cluster(el.Raft(3, check_quorum=True), seed=1, initial_leader=1)
    cluster.run(until=700)
    assert {t.ending for t in timeouts(cluster.trace, [1], 0, 700)} == {"passed", "running"}


@pytest.mark.parametrize(("fault", "more_ms"), [("crash", 0), ("pause", 400), ("isolate", 400)])
def test_a_title_does_not_blame_a_timeout_on_a_harmless_fault(fault: str, more_ms: int) -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=3)
    cluster.run(until=111)
    cluster.crash(1)
    cluster.run(until=777)
    getattr(cluster, fault)(3)
    cluster.run_for(more_ms)
    title = cluster.trace.plot_timeouts(ax=axes()).get_title("left")
    assert "777 ms" in title
    assert "111 ms" not in title


def test_a_title_names_all_nodes_that_crash_together() -> None:
    cluster = el.Cluster(el.Raft(7), seed=1, initial_leader=3)
    cluster.run(until=100)
    for node in (1, 3, 5):
        cluster.crash(node)
    cluster.run_until_leader()
    assert "1, 3 and 5" in headline(cluster.trace, 0, cluster.now)


# --- votes ----------------------------------------------------------------------------------------


def test_each_vote_is_a_box_and_only_the_winner_reaches_the_line() -> None:
    cluster = failover(el.Raft(list("abcde"), election_timeout_ms=(150, 165)), initial_leader="a")
    ax = cluster.trace.plot_votes(ax=axes())
    rows = {text.get_position()[1]: text.get_text()[-1] for text in drawn(ax, "row")}
    boxes = [(text.get_text(), rows[text.get_position()[1]]) for text in drawn(ax, "voter")]
    notes = cluster.trace.notes()
    cast = [(n.node, n.fields["candidate"]) for n in notes if n.id == "grants_vote"]
    cast += [(n.node, n.node) for n in notes if n.id == "runs_for_election"]
    assert sorted(boxes) == sorted(cast)
    assert {line.get_xdata()[0] for line in drawn(ax, "quorum")} == {3}
    third = [y for x, y in (text.get_position() for text in drawn(ax, "voter")) if 2 < x < 3]
    assert [rows[y] for y in third] == [cluster.leader]
    assert texts(ax, "outcome").count("split") == cluster.metrics["split_votes"] > 0


@pytest.mark.parametrize(
    "protocol",
    [
        el.Raft(4, pre_vote=True),
        el.Raft(1, pre_vote=True),
        el.Raft(3, quorum={"weights": [3, 1, 1]}),
        el.RaftLog(3),
        el.MultiPaxos(5),
    ],
)
def test_an_election_is_won_exactly_if_a_row_reaches_its_line(protocol: Any) -> None:
    network = el.Network(one_way_delay_ms=(1, 120), loss_probability=0.2)
    for seed in range(8):
        cluster, draw = el.Cluster(protocol, network=network, seed=seed), random.Random(seed)
        for _ in range(4):
            cluster.run_for(draw.uniform(310, 600))
            cluster.crash(draw.choice(cluster.labels), restart_after_ms=300)
        found = elections(cluster.trace)
        for e in found:
            assert [t.candidate for t in e.tallies if len(t.counted) >= t.needed] == [*e.winners]
        asked = sum(note.id == "starts_pre_vote" for note in cluster.trace.notes())
        epochs = {row.epoch for row in cluster.trace if row.role in ("candidate", "leader")}
        assert len(found) == len(epochs) + asked


def test_each_way_to_lose_has_its_outcome() -> None:
    def outcomes(cluster: el.Cluster) -> set[str]:
        return {election.outcome for election in elections(cluster.trace)[1:]}

    assert outcomes(minority(900)) == outcomes(minority(900, pre_vote=True)) == {"out of reach"}
    assert outcomes(stale_candidate()) == {"refused"}
    cluster = el.Cluster(el.Raft(3), seed=1, initial_leader=1)
    cluster.run(until=10)
    cluster.fire(2, "election")
    assert outcomes(cluster) == {"still open"}
    cluster.fire(2, "election")
    assert outcomes(cluster) == {"overtaken", "still open"}


def test_one_absent_node_of_five_is_not_why_a_quorum_is_out_of_reach() -> None:
    cluster = el.Cluster(el.Raft(5), seed=3, initial_leader=5)
    cluster.run(until=200)
    cluster.partition([1, 2], [3, 4], [5])
    cluster.run(until=1000)
    first = elections(cluster.trace)[1]
    assert (first.outcome, first.absent, first.reach) == ("out of reach", {}, 2)
    assert "2" in texts(cluster.trace.plot_votes(ax=axes()), "reason")[0]
    assert set(elections(minority(900).trace)[1].absent) == {3, 4, 5}


def test_a_value_is_chosen_by_a_quorum_of_acceptances_in_one_ballot() -> None:
    quorums: dict[str, Any] = {"prepare_quorum": {"at_least": 2}, "accept_quorum": {"at_least": 4}}
    outcomes = set()
    for seed in range(10):
        cluster = el.Cluster(el.Paxos(5, **quorums), seed=seed)
        cluster.run(until=120)
        for election in elections(cluster.trace):
            ballot = f"{election.epoch // 1000}.{election.epoch % 1000}"
            acceptors = {
                node
                for node in cluster.labels
                if any(one["ballot"] == ballot for one in cluster.node(node).disk["history"])
            }
            assert {voter for tally in election.tallies[1:] for voter in tally.voters} == acceptors
            assert (election.outcome == "chosen") == (len(acceptors) >= 4)
            assert [tally.needed for tally in election.tallies] in ([2], [2, 4])
            outcomes.add((election.outcome, bool(acceptors)))
    assert {("chosen", True), ("overtaken", True)} <= outcomes


def test_zab_keeps_the_last_votes_of_a_round_whose_number_is_used_again() -> None:
    cluster = failover(el.Zab(3))
    cluster.restart(3)
    cluster.run_for(200)
    assert [
        (e.epoch, e.outcome, {t.candidate: set(t.voters) for t in e.tallies})
        for e in elections(cluster.trace)
    ] == [(1, "won", {3: {1, 2, 3}}), (2, "won", {2: {1, 2}}), (1, "abandoned", {3: {3}})]


def test_a_rebooted_leader_of_zab_that_wins_with_one_new_vote_gets_a_reason() -> None:
    cluster = el.Cluster(el.Zab(3), seed=1)
    cluster.run_until_leader(agreed=True)
    cluster.crash(3, restart_after_ms=0)
    cluster.run_for(1)
    vote = cluster.node(1)["decided"]
    cluster.send("Notification", 1, 3, vote=vote, round=1, state="following")
    cluster.run_for(29)
    again = elections(cluster.trace)[1]
    assert (again.outcome, again.tallies[0].counted) == ("won", [3])
    assert texts(cluster.trace.plot_votes(ax=axes(), end_ms=again.start_ms), "reason")


def test_terms_that_are_left_out_are_counted() -> None:
    cluster = minority(8000)
    ax = cluster.trace.plot_votes(ax=axes())
    hidden = cluster.node(1).term - 1 - len(texts(ax, "election"))
    assert f" {hidden} terms" in texts(ax, "left-out")[0]


def test_a_counterexample_shows_the_double_vote_and_both_winners() -> None:
    broken = el.Raft(3, mutations={"vote_not_persisted"})
    faults, bounds = el.checker.Budget(reboots=1), el.checker.Bounds(epoch=1, copies=1)
    run = el.check(broken, "one_leader_per_epoch", faults=faults, bounds=bounds).counterexample
    assert run is not None
    (election,) = elections(run.trace)
    one, other = sorted(row.node for row in run.trace if row.kind == "leader")
    (twice,) = election.double_voters
    assert all(twice in tally.counted for tally in election.tallies)
    for ax in (run.trace.plot_votes(ax=axes()), run.plot(ax=axes())):
        assert f"{one} and {other}" in ax.get_title("left")
        assert "term 1" in ax.get_title("left")
    with pytest.raises(ValueError, match="model checker"):
        run.trace.plot_timeouts(start_ms=run.trace.end_ms - 1)


def test_an_acceptance_that_is_delivered_by_hand_counts_for_its_ballot() -> None:
    found = elections(el.museum.run("paxos-own-value").run.trace)
    assert [(e.outcome, e.tallies[-1].value) for e in found] == [("chosen", 1), ("chosen", 3)]


def test_the_title_of_a_counterexample_does_not_blame_the_delays_of_its_replay() -> None:
    trace = el.museum.run("paxos-duel").run.trace
    assert "round trip" not in headline(trace, 0, trace.end_ms)


# --- histograms -----------------------------------------------------------------------------------


@pytest.mark.parametrize("xscale", ["linear", "log"])
def test_every_trial_is_in_a_bar_or_is_counted(xscale: Any) -> None:
    result = el.sweep(
        el.Raft(5),
        {"election_timeout_ms": [(150, 160), (150, 300)]},
        experiment=el.experiments.leader_crash(horizon_ms=2500),
        trials=300,
        seed=1,
    )
    ax = result.plot_histogram(ax=axes(), xscale=xscale)
    times, splits = (result.column(name, point=0) for name in ("agreed_ms", "split_votes"))
    heights, counts = [], []
    for k in range(4):
        top, edges, base = drawn(ax, f"histogram-0-{k}")[0].get_data()
        own = times[np.minimum(splits, 3) == k, None]
        counts.append(((edges[:-1] <= own) & (own < edges[1:])).sum(axis=0))
        heights.append(top - base)
    assert heights / np.max(heights) == pytest.approx(counts / np.max(counts))
    unfinished = np.isnan(times).sum()
    assert f"({unfinished} not within" in ax.get_yticklabels()[0].get_text()
    beyond = 300 - unfinished - np.sum(counts)
    assert beyond == 0 if xscale == "log" else f" {beyond} more" in texts(ax, "summary-0")[0]


@pytest.mark.parametrize(
    "protocol", [el.MultiPaxos(5, leader_timeout_ms=(150, 155)), el.Viewstamped(5)]
)
def test_a_failed_ballot_or_view_is_no_split_vote(protocol: Any) -> None:
    lossy = el.Network(loss_probability=0.3, transport="udp")
    cold = el.experiments.schedule([], until="horizon", horizon_ms=5000)
    result = el.sweep(protocol, network=lossy, experiment=cold, trials=30, seed=1)
    assert result.column("epochs_with_candidates").max() > 1
    assert not result.column("split_votes").any()
    assert result.plot_histogram("no_leader_ms", ax=axes()).get_legend() is None


@pytest.mark.parametrize(
    ("experiment", "is_failover"),
    [
        (el.experiments.leader_crash(), True),
        (el.experiments.partition(), True),
        (el.experiments.schedule([(900, el.actions.crash("leader"))]), True),
        (el.experiments.schedule([(0, el.actions.crash(1))]), False),
        (el.experiments.cold_start(), False),
    ],
)
def test_a_first_election_is_not_labelled_as_a_failover(experiment: Any, is_failover: bool) -> None:
    result = el.sweep(el.Raft(3), experiment=experiment, trials=5, seed=1)
    labels = {result.plot_ecdf(m, ax=axes()).get_xlabel() for m in ("elected_ms", "agreed_ms")}
    assert ["failover" in label for label in labels] == [is_failover] * 2


def test_unfinished_trials_do_not_suggest_a_split_brain() -> None:
    crash = el.experiments.leader_crash(horizon_ms=100)
    result = el.sweep(el.Raft(3), experiment=crash, trials=5, seed=1)
    assert ">" not in result.plot_histogram("split_brain_ms", ax=axes()).get_title("left")


# --- windows and titles ---------------------------------------------------------------------------


def test_pictures_and_tables_use_the_protocols_word_for_a_candidate() -> None:
    cluster = el.Cluster(el.Paxos(3, proposers=[1], propose_after_ms=0), network=TEN_MS, seed=1)
    cluster.run(until=15)
    pictures = cluster.plot(ax=axes()), cluster.trace.plot(ax=axes())
    for said in (str(cluster.nodes), *(str([t.get_text() for t in ax.texts]) for ax in pictures)):
        assert el.Paxos.about["candidate_word"] in said
        assert cluster.node(1).role not in said


def test_a_run_that_does_not_fit_is_refused() -> None:
    with pytest.raises(ValueError, match="protocol='bully'"):
        failover(el.Bully(3)).trace.plot_votes()
    with pytest.raises(ValueError, match="protocol='chang_roberts'"):
        el.Cluster(el.ChangRoberts(3), seed=1).trace.plot_timeouts()


@pytest.mark.parametrize("method", ["plot", "plot_roles", "plot_timeouts", "plot_votes"])
def test_a_window_after_the_end_of_the_run_is_refused(method: str) -> None:
    cluster = el.Cluster(el.Raft(3), seed=2)
    cluster.run(until=180)
    with pytest.raises(ValueError, match=r"start_ms=190.*180"):
        getattr(cluster.trace, method)(start_ms=190)


@pytest.mark.parametrize("seed", [1, 2])
def test_zoom_stretches_the_chosen_messages(seed: int) -> None:
    cluster, kinds = el.Cluster(el.Raft(3), seed=seed), ["RequestVote", "RequestVoteReply"]
    cluster.run(until=1000)
    times = [row.time_ms for row in cluster.trace if row.message_kind in kinds]
    ax = cluster.trace.plot(ax=axes(), kinds=kinds)
    left, right = ax.transData.transform([(times[0], 0), (times[-1], 0)])[:, 0]
    assert right - left > ax.bbox.width / 3
    assert ax.get_xlim() == (0, 1000)


def test_a_title_counts_frequent_takeovers_although_leaders_overlap() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1)
    for _ in range(4):
        cluster.run_for(500)
        cluster.isolate("leader")
        cluster.run_until_new_leader()
        cluster.heal()
    assert cluster.metrics["split_brain_ms"] > 0
    assert f" {cluster.metrics['leaderships']} times" in headline(cluster.trace, 0, cluster.now)


def test_a_title_says_that_the_partition_healed_before_the_election() -> None:
    cluster = minority(700)
    cluster.heal()
    cluster.run_for(500)
    assert cluster.leader == 2
    assert "heals at 700 ms" in headline(cluster.trace, 0, cluster.now)
    assert "heals" not in headline(cluster.trace, 0, 699)


@pytest.mark.parametrize(
    ("highs", "verbs"),
    [
        ([160, 200], ["falls"]),
        ([300, 900], ["rises"]),
        ([160, 250, 251, 900], ["falls", "rises"]),
        ([900, 160, 300], []),
    ],
)
def test_the_title_of_a_curve_follows_its_shape(highs: list[int], verbs: list[str]) -> None:
    over = {"election_timeout_ms": [(150, high) for high in highs]}
    result = el.sweep(el.Raft(5), over, trials=300, seed=1)
    title = result.plot_lines("election_timeout_ms", "agreed_ms", "mean", ax=axes()).get_title(
        "left"
    )
    assert [word for word in title.split() if word in ("falls", "rises")] == verbs


def test_the_title_of_logs_tells_missing_entries_from_overwritten_ones() -> None:
    safe = stale_candidate()
    safe.run_until_leader()
    safe.run_for(200)
    assert "overwritten" not in safe.plot_logs(ax=axes()).get_title("left")
    broken = stale_candidate(mutations={"no_log_check"})
    first, *_, last = (e.index for e in broken.logs[1] if e.label.isdigit())
    entries = f"the committed entries {first} to {last}"
    assert broken.plot_logs(ax=axes()).get_title("left") == f"Node 2 has overwritten {entries}"
    broken.seek(max(row.step for row in broken.trace if row.time_ms < 90))
    assert broken.plot_logs(ax=axes()).get_title("left") == f"Node 3 lacks {entries}"


@pytest.mark.parametrize(
    ("crashed", "clause"),
    [(3, "none of these timeouts expires"), (4, "The coordination service crashes")],
)
def test_a_title_speaks_of_a_service_only_as_its_lane_does(crashed: int, clause: str) -> None:
    cluster = el.Cluster(el.ZkRecipe(3), seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.crash(crashed)  # the session of node 3 expires, but only the leader's is drawn
    cluster.run(until=600)
    assert clause in cluster.trace.plot_timeouts().get_title("left")


def test_a_split_vote_in_the_majority_is_split_although_a_cut_off_node_runs_too() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, network=el.Network(one_way_delay_ms=5))
    cluster.partition([1, 2], [3, 4, 5])
    for node in (1, 3, 4):
        cluster.start_election(node)
    cluster.run(until=50)
    assert "split" in cluster.trace.plot_votes().get_title("left")
