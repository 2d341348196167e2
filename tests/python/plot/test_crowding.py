"""The plain picture of a long fault has no block of arrows, and accounts for what it leaves out."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import matplotlib.pyplot as plt
import numpy as np
import pytest
from matplotlib.axes import Axes

import electionlab as el
from electionlab.plot.style import digits
from electionlab.plot.titles import headline
from electionlab.protocols import PROTOCOLS


@pytest.fixture(autouse=True)
def close_figures() -> Iterator[None]:
    yield
    plt.close("all")


def arrows(ax: Axes) -> Any:
    """Returns the time and the height at which each arrow begins."""
    lines = [c for c in ax.collections if str(c.get_gid()).startswith("message-lines")]
    return np.array([segment[0] for c in lines for segment in c.get_segments()])


def most_sendings_in_thirty_pixels(ax: Axes) -> int:
    starts = np.unique(np.c_[arrows(ax)[:, 0], arrows(ax)[:, 1].round()], axis=0)
    cells = np.c_[ax.transData.transform(starts)[:, 0] // 30, starts[:, 1]]
    return int(np.unique(cells, axis=0, return_counts=True)[1].max())


def left_out(ax: Axes) -> int:
    found = re.search(
        r"([\d,]+) (routine )?messages", " ".join(text.get_text() for text in ax.texts)
    )
    return int(found[1].replace(",", "")) if found else 0


def long_fault(name: str, fault: str, nodes: int = 5, lasting_ms: int = 10_000) -> el.Cluster:
    cluster = el.Cluster(PROTOCOLS[name](nodes), seed=1)
    leader = cluster.run_until_leader(agreed=True).node
    minority = [node for node in cluster.members if node != leader][: nodes // 2]
    if fault == "outage":
        for node in cluster.labels[nodes:] or [leader, *minority]:
            cluster.crash(node, restart_after_ms=lasting_ms)
    else:
        cluster.isolate(leader if fault == "leader cut off" else minority)
        cluster.at(cluster.now + lasting_ms, el.actions.heal())
    cluster.run_for(lasting_ms + 2000)
    return cluster


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["outage", "leader cut off", "minority cut off"])
@pytest.mark.parametrize(
    "name", ["bully", "ring", "raft", "multi_paxos", "zab", "zk_recipe", "lease"]
)
def test_a_long_fault_is_no_block_and_each_message_is_drawn_or_counted(
    name: str, fault: str
) -> None:
    trace = long_fault(name, fault).trace
    ax = trace.plot()
    assert most_sendings_in_thirty_pixels(ax) <= 15
    assert len(arrows(ax)) + left_out(ax) == len(trace.messages())


@pytest.mark.parametrize("zoom", [True, False])
@pytest.mark.parametrize(("fault", "nodes"), [("outage", 3), ("minority cut off", 5)])
def test_the_first_failed_term_is_drawn_and_the_hidden_ones_are_counted(
    fault: str, nodes: int, zoom: bool
) -> None:
    trace = long_fault("raft", fault, nodes, 30_000).trace
    ax = trace.plot(zoom=zoom)
    begun = trace.votes().groupby("epoch").time_ms.min()
    hidden = [term for term, at in begun.items() if abs(arrows(ax)[:, 0] - at).min() > 1e-3]
    assert hidden[0] == 3
    (label,) = [text for text in ax.texts if text.get_gid() == "subject-left-out"]
    assert int(label.get_text().split()[0]) == len(hidden) > 30
    assert begun[hidden[0]] < label.get_position()[0] < begun[hidden[-1]]


def test_a_window_with_room_shows_every_message() -> None:
    trace = long_fault("raft", "minority cut off").trace
    ax = trace.plot(start_ms=4000, end_ms=5000)
    assert (arrows(ax)[:, 0] >= 4000).sum() == trace.messages().sent_ms.between(4000, 5000).sum()


@pytest.mark.slow
def test_elections_that_overlap_on_slow_links_are_no_block() -> None:
    cluster = el.Cluster(el.Raft(5), seed=2, network=el.Network(one_way_delay_ms=200))
    cluster.run_for(20_000)
    assert 20 < len(arrows(cluster.trace.plot())) < 100


@pytest.mark.slow
def test_a_crowded_election_of_a_large_cluster_shows_the_messages_of_its_winner() -> None:
    cluster = el.Cluster(el.Bully(40), seed=1)
    cluster.run_for(40)
    own = cluster.trace.messages().query("sender == 40 or receiver == 40")
    assert len(arrows(cluster.trace.plot())) == len(own)


@pytest.mark.parametrize("name", ["raft", "multi_paxos", "zab", "zk_recipe", "lease", "bully"])
@pytest.mark.parametrize(("fault", "repair"), [("crash", "restart"), ("pause", "resume")])
def test_a_title_names_only_the_recovery_that_brings_the_quorum_back(
    name: str, fault: str, repair: str
) -> None:
    cluster = el.Cluster(PROTOCOLS[name](5), seed=1, initial_leader=5)
    cluster.run_for(123)
    for node in cluster.labels:
        getattr(cluster, fault)(node)
    repairs = []
    for node in (1, *cluster.labels[5:], 2, 3):
        if cluster.diagnosis.state == "impossible":
            cluster.run_for(1000)
            getattr(cluster, repair)(node)
            repairs.append(cluster.now)
    assert cluster.run_until_leader(agreed=True)
    title = headline(cluster.trace, 0, cluster.now)
    assert re.findall(r"at ([\d,]+) ms", title) == ["123", digits(repairs[-1])], title


def test_a_title_names_all_crashes_that_cost_the_quorum_together() -> None:
    cluster = el.Cluster(el.Raft(["ann", "bob", "cid"]), seed=1, initial_leader="ann")
    for node in ("ann", "bob"):
        cluster.run_for(50)
        cluster.crash(node)
    assert not cluster.run_until_leader()
    cluster.restart("ann")
    assert cluster.run_until_leader()
    assert "bob" in headline(cluster.trace, 0, cluster.now)


def test_a_leader_that_takes_up_its_lease_again_wins_no_election() -> None:
    cluster = el.Cluster(el.Lease(5), seed=39, network=el.Network(loss_probability=0.25))
    cluster.run_for(20_000)
    labels = [t.get_text() for t in cluster.trace.plot().texts if t.get_gid() == "subject-left-out"]
    counted = sum(int(label.split()[0]) for label in labels if label[0].isdigit())
    assert 0 < counted < cluster.trace.leaders().epoch.nunique()


def is_drawn(ax: Axes, messages: Any) -> Any:
    """For each of these messages, whether an arrow begins at its time of sending."""
    return abs(arrows(ax)[:, :1] - messages.sent_ms.to_numpy()).min(axis=0) < 1e-3


@pytest.mark.slow
@pytest.mark.parametrize(("writes", "gap_ms"), [(1, 0), (5, 230), (100, 20), (100, 1), (50, 0)])
@pytest.mark.parametrize("name", ["raft_log", "multi_paxos"])
def test_a_few_writes_are_drawn_and_many_are_no_block(name: str, writes: int, gap_ms: int) -> None:
    cluster = el.Cluster(PROTOCOLS[name](5), seed=5, initial_leader=5)
    cluster.run_for(300)
    cluster.isolate([1, 2])
    cluster.run_for(2010)
    times = []
    for value in range(writes):
        times.append(cluster.now)
        cluster.propose(value + 1)
        cluster.run_for(gap_ms)
    cluster.run_for(8000)
    ax, messages = cluster.trace.plot(), cluster.trace.messages()
    for at in times if writes <= 5 else times[:1]:
        assert is_drawn(ax, messages[messages.sent_ms == at]).any()
    assert len(arrows(ax)) < 60
    assert len(arrows(ax)) + left_out(ax) == len(messages)
    # The failed elections are counted beside the two lanes of the minority.
    heights = [t.get_position()[1] for t in ax.texts if t.get_gid() == "subject-left-out"]
    assert max(heights) < 1.5


@pytest.mark.parametrize("write_delay_ms", [0, 10])
def test_the_ballot_that_chooses_a_value_is_drawn(write_delay_ms: float) -> None:
    paxos = el.Paxos(3, proposers=[1], values=[7, 8, 9])
    cluster = el.Cluster(paxos, seed=1, machine=el.Machine(write_delay_ms=write_delay_ms))
    cluster.isolate(1)
    cluster.run_for(5000)
    cluster.heal()
    cluster.run_for(500)
    ballot = cluster.trace.messages().query("fate == 'delivered'")
    assert "Accepted" in set(ballot.kind)
    assert (arrows(cluster.trace.plot())[:, 0] >= ballot.sent_ms.min()).sum() == len(ballot)


def test_a_duel_is_drawn_until_an_accept_is_refused() -> None:
    paxos = el.Paxos(3, proposers=[1, 2], propose_after_ms=0, stagger_ms=5, backoff_ms=6)
    cluster = el.Cluster(paxos, network=el.Network(one_way_delay_ms=10), seed=1)
    cluster.run_for(1000)
    messages = cluster.trace.messages()
    refused_ms = messages.query("kind == 'Accept'").delivered_ms.min()
    assert is_drawn(cluster.trace.plot(), messages[messages.sent_ms <= refused_ms]).all()


def test_a_follower_keeps_its_line_where_messages_are_left_out() -> None:
    cluster = el.Cluster(el.Paxos(5, proposers=[1]), seed=1)
    cluster.partition([1, 2], [3, 4, 5])
    cluster.run_for(5000)
    (lines,) = [c for c in cluster.trace.plot().collections if c.get_gid() == "role-follower"]
    assert np.min(lines.get_linewidth()) > 0


def test_the_resends_around_a_write_stay_hidden() -> None:
    cluster = el.Cluster(el.RaftLog(3), seed=1)
    cluster.run_for(1000)
    cluster.crash("leader")
    cluster.run_for(500)
    cluster.propose("x=1")
    cluster.run_for(500)
    ax = cluster.trace.plot()
    (crosses,) = [c for c in ax.collections if c.get_gid() == "lost-receiver_down"]
    lost_ms = [at for at, _ in np.asarray(crosses.get_offsets()) if at > 1250]
    assert 1500 < min(lost_ms) <= max(lost_ms) < 1530


def test_hidden_pre_votes_get_a_label_beside_their_senders() -> None:
    cluster = el.Cluster(el.Raft(5, pre_vote=True), seed=1, initial_leader=5)
    cluster.isolate([1, 2])
    cluster.run_for(8000)
    (label,) = [t for t in cluster.trace.plot().texts if t.get_gid() == "subject-left-out"]
    assert re.findall(r"\d+", label.get_text()) == ["1", "2"]
    assert label.get_position()[1] < 1


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*round_timeout_ms")
def test_the_choosing_ballot_is_drawn_although_later_ones_have_begun() -> None:
    network = el.Network(one_way_delay_ms=(20, 60), loss_probability=0.2)
    cluster = el.Cluster(el.Paxos(5), seed=1, network=network)
    cluster.run_for(8000)
    last_accept = cluster.trace.messages().query("kind == 'Accept'").tail(1)
    assert is_drawn(cluster.trace.plot(), last_accept).all()
