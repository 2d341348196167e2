"""The engine names the cause of a cluster's state, and every front end shows that answer."""

from __future__ import annotations

import random
import re
from typing import Any

import pytest
from matplotlib.figure import Figure

import electionlab as el
from electionlab.debugger import Session
from electionlab.plot.titles import headline
from tests.python.cli.helpers import call

A = el.actions
NAMES = ["a", "b", "c"]
CRASH, ISOLATE = [A.crash("c")], [A.isolate("c")]


@pytest.mark.parametrize(
    ("protocol", "faults", "wait_ms", "cause", "fields"),
    [
        (el.Bully(NAMES), CRASH, 1, "unnoticed", {"node": "c", "nodes": ["a", "b"]}),
        (el.Bully(NAMES), ISOLATE, 1000, "leaders_apart", {"nodes": ["b", "c"]}),
        (el.Ring(NAMES), ISOLATE, 2000, "leaders_apart", {"nodes": ["b", "c"]}),
        (el.MultiPaxos(NAMES), ISOLATE, 1, "leader_cut_off", {"node": "c", "reached": ["c"]}),
        (el.MultiPaxos(NAMES), [*CRASH, A.pause("a")], 1, "no_quorum", {"voters_up": ["b"]}),
        (el.Raft(NAMES, witnesses=["a", "b"]), CRASH, 1000, "nobody_eligible", {}),
        (
            el.Raft(NAMES, quorum={"weights": [1, 1, 3]}),
            CRASH,
            500,
            "no_quorum",
            {"voters_up": ["a", "b"]},
        ),
        (el.Lease(NAMES), CRASH, 1, "not_expired", {"node": "c"}),
        (el.KubernetesLease(NAMES), CRASH, 1, "not_expired", {"node": "c"}),
        (el.EtcdRecipe(NAMES), CRASH, 1, "not_expired", {"node": "c"}),
        (el.ZkLock(NAMES), CRASH, 1, "not_expired", {"node": "c"}),
        (el.ZkRecipe(NAMES), [A.pause("c")], 1, "not_expired", {"node": "c"}),
        (el.Lease(NAMES), ISOLATE, 1, "leader_without_service", {"node": "c"}),
        (el.ZkRecipe(NAMES), ISOLATE, 2000, "claim_gone", {"node": "c"}),
    ],
)
@pytest.mark.parametrize("resource", [None, el.Resource()])
def test_the_cause_after_a_fault_of_the_leader(
    protocol: Any, faults: Any, wait_ms: int, cause: str, fields: Any, resource: Any
) -> None:
    actions = [A.at(100, fault) for fault in faults]
    cluster = el.Cluster(protocol, seed=1, initial_leader="c", actions=actions, resource=resource)
    cluster.run_for(100 + wait_ms)
    assert (cluster.diagnosis.cause, cluster.diagnosis.fields) == (cause, fields)


@pytest.mark.parametrize(
    ("network", "cause"),
    [
        (el.Network(loss_probability=1), "quorum_unreachable"),
        (el.Network(one_way_delay_ms=200), "slow_links"),
        (el.Network(loss_probability=0.9), "message_loss"),
    ],
)
def test_the_page_and_the_plot_get_the_cause_from_the_engine(network: Any, cause: str) -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, network=network)
    cluster.run_for(1500)
    found = cluster.diagnosis
    assert found.cause == cause
    assert found.reason in headline(cluster.trace, 0, 1500)
    assert Session(cluster).answer({"do": "state"})["snapshot"]["diagnosis"] == vars(found)


@pytest.mark.parametrize("seed", range(40))
def test_raft_elects_nobody_exactly_if_that_is_called_impossible(seed: int) -> None:
    chance = random.Random(seed)
    logs = [[1] * chance.randrange(3) for _ in range(5)]
    protocol = chance.choice([el.Raft, el.RaftLog])(5, witnesses=[1, 2], logs=logs)
    cluster = el.Cluster(protocol, seed=seed)
    cluster.run_for(1)
    for node in chance.sample(range(1, 6), chance.randint(1, 2)):
        cluster.crash(node)
    cluster.cut(*chance.sample(range(1, 6), 2), both_ways=True)
    is_possible = cluster.diagnosis.state != "impossible"
    assert bool(cluster.run_until_leader(10_000)) == is_possible


@pytest.mark.parametrize("values", [[7, 8, 9], ["A", "B", "C"]])
def test_a_chosen_value_is_a_success(values: list[Any]) -> None:
    cluster = el.Cluster(el.Paxos(3, values=values), seed=1)
    said = f"{values[1]!r} was chosen (learned in ballot 1.2)"
    assert said in cluster.run_until_leader().reason
    assert cluster.now < 1000
    assert {node.chosen["value"] for node in cluster.nodes.values()} == {values[1]}
    assert (cluster.diagnosis.state, cluster.diagnosis.fields["value"]) == ("decided", values[1])
    assert said in headline(cluster.trace, 0, 1000)


def test_a_run_succeeds_only_if_a_value_is_chosen() -> None:
    run = ["run", "paxos", "-q", "-n", "3", "-o", 'values=["A","B","C"]']
    assert "was chosen" in call(*run).stdout
    call(*run, "--loss", "1", code=1)


def test_two_chosen_values_are_no_decision() -> None:
    alone = {"at_least": 1, "unsafe": True}
    protocol = el.Paxos(2, values=[7, 8], prepare_quorum=alone, accept_quorum=alone)
    cluster = el.Cluster(protocol, seed=1, actions=[A.isolate(1)])
    cluster.run_for(500)
    assert (cluster.diagnosis.state, cluster.diagnosis.fields["values"]) == ("disputed", [7, 8])


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("raft -n 3 --crash leader@500ms --crash follower@500ms", "no leader is possible"),
        ("bully --crash leader@500ms --until 550ms", "nodes 1, 2, 3 and 4 still follow it"),
    ],
)
def test_the_summary_of_a_run_without_a_leader_is_the_diagnosis(arguments: str, said: str) -> None:
    out = call("run", "-q", *arguments.split(), code=1).stdout
    assert said in out
    assert "node follows it" not in out


@pytest.mark.parametrize("protocol", [el.Paxos(3), el.MultiPaxos(NAMES)])
def test_a_ballot_is_written_in_one_way(protocol: Any) -> None:
    cluster = el.Cluster(protocol, seed=1)
    leader = cluster.run_until_leader(agreed=True)
    trace = cluster.trace
    for shown in (
        cluster.explain(),
        leader,
        repr(cluster.nodes[leader]),
        trace,
        trace.to_mermaid(),
    ):
        assert cluster.shown_values(leader)["promised"] in str(shown)
        assert str(leader.epoch) not in str(shown)


@pytest.mark.parametrize("protocol", [el.Lease, el.ZkRecipe])
def test_a_holder_that_gets_no_answers_may_keep_its_claim(protocol: Any) -> None:
    cluster = el.Cluster(protocol(3), initial_leader=1, seed=1)
    cluster.run_for(100)
    cluster.cut(4, 1)
    assert not cluster.run_until_new_leader(within_ms=10_000)
    assert (cluster.diagnosis.cause, cluster.diagnosis.fields) == ("holder_unanswered", {"node": 1})
    cluster.cut(1, 4)
    assert cluster.diagnosis.cause == "not_expired"
    assert cluster.run_until_new_leader()


@pytest.mark.parametrize(
    "protocol",
    [
        el.ZkRecipe(3, session_timeout_ms=6000),
        el.ZkLock(3, session_timeout_ms=6000),
        el.EtcdRecipe(3),
        el.KubernetesLease(3, stable_identity=False),
    ],
)
def test_the_claim_of_a_restarted_leader_must_expire(protocol: Any) -> None:
    cluster = el.Cluster(protocol, seed=1)
    while cluster.leader is None:
        assert cluster.diagnosis.cause != "not_expired"
        cluster.step()
    node = cluster.crash("leader", restart_after_ms=100).node
    cluster.run_for(2000)
    assert (cluster.diagnosis.cause, cluster.diagnosis.fields) == ("not_expired", {"node": node})


@pytest.mark.parametrize("protocol", [el.Raft, el.MultiPaxos, el.Zab, el.ZkRecipe])
def test_loss_is_blamed_only_while_the_links_have_it(protocol: Any) -> None:
    cluster = el.Cluster(protocol(5), seed=1)
    cluster.run_for(60_000)
    cluster.set_link(el.Link(loss_probability=0.95))
    cluster.crash("leader")
    cluster.run_for(30_000)
    found = cluster.diagnosis
    assert (found.cause, found.fields) == ("message_loss", {"loss_probability": 0.95})
    cluster.set_link(el.Link(loss_probability=0.01))
    assert cluster.diagnosis.cause != "message_loss"


@pytest.mark.parametrize("needed", [2, 3, 4])
def test_a_value_is_named_as_soon_as_an_accept_quorum_has_it(needed: int) -> None:
    protocol = el.Paxos(
        5,
        proposers=[1],
        values={1: "apple"},
        prepare_quorum=el.Quorum.at_least(4),
        accept_quorum=el.Quorum.at_least(needed),
    )
    cluster = el.Cluster(protocol, seed=1)
    while cluster.diagnosis.state != "decided":
        accepted = sum(bool(node.disk["history"]) for node in cluster.nodes.values())
        assert ("apple" in cluster.explain()) == (accepted >= needed)
        cluster.step()


def test_nobody_is_eligible_once_all_members_have_left_the_election() -> None:
    cluster = el.Cluster(el.EtcdRecipe(3), seed=1)
    for _ in range(3):
        cluster.run_for(1000)
        cluster.command("leader", "Resign")
    cluster.run_for(1000)
    assert cluster.diagnosis.cause == "nobody_eligible"
    cluster.command(2, "Campaign")
    assert cluster.run_until_leader().node == 2


@pytest.mark.parametrize("protocol", [el.Raft, el.RaftLog, el.MultiPaxos, el.Zab, el.Viewstamped])
def test_the_side_without_a_majority_is_blamed_for_a_partition(protocol: Any) -> None:
    cluster = el.Cluster(protocol(5), seed=1, initial_leader=1)
    minority = cluster.fork()
    cluster.partition([1, 2, 3], [4, 5])
    cluster.run(until=2000)
    assert (cluster.diagnosis.cause, cluster.diagnosis.fields) == (
        "followers_cut_off",
        {"nodes": [4, 5]},
    )
    assert "majority" not in headline(cluster.trace, 0, cluster.now)
    minority.partition([1, 2], [3, 4, 5])
    minority.run(until=20)
    assert minority.diagnosis.cause == "leader_cut_off"
    assert minority.diagnosis.reason in headline(minority.trace, 0, minority.now)


def test_titles_name_the_leader_that_lacks_a_majority_and_the_one_that_keeps_it() -> None:
    cluster = el.Cluster(el.Raft(5), seed=1, initial_leader=1)
    healthy = cluster.fork()
    cluster.isolate(1)
    cluster.run_until_new_leader()
    assert "node 1 cannot reach a majority" in headline(cluster.trace, 0, cluster.now)
    healthy.partition([1, 2, 3], [4, 5])
    healthy.run(until=1000)
    ax = healthy.trace.plot_votes(ax=Figure().subplots())
    assert "node 1 remains the leader" in ax.get_title("left")


def test_an_earlier_election_is_not_denied() -> None:
    cluster = el.Cluster(el.Raft(5), seed=7)
    cluster.run_for(1)
    assert "yet" in cluster.diagnosis.reason
    cluster.crash(cluster.run_until_leader())
    assert cluster.diagnosis.cause == "no_candidate"
    assert "yet" not in cluster.diagnosis.reason


RINGS = [el.ChangRoberts, el.LeLann, el.Franklin, el.HirschbergSinclair, el.Peterson, el.ItaiRodeh]


@pytest.mark.parametrize("ring", RINGS)
def test_a_node_on_a_ring_is_a_candidate_only_while_it_takes_part_and_may_win(ring: Any) -> None:
    for seed in range(10):
        cluster = el.Cluster(ring([2, 9, 4, 7, 1, 8, 3, 6], initiators=[4]), seed=seed)
        cluster.run_for(1)
        seen = [{4}]
        while cluster.leader is None:
            now = {label for label, node in cluster.nodes.items() if node.role == "candidate"}
            assert cluster.now > 1 or now == {4}, seed
            assert not (now - seen[-1]) & set().union(*seen), seed  # A loser does not return.
            seen.append(now)
            cluster.step()
        assert len(seen[-1]) <= (2 if ring is el.Peterson else 1), seed  # It ends within a phase.


@pytest.mark.parametrize("seed", range(12))
def test_titles_of_a_ring_tell_its_crash_and_all_of_its_split_brain(seed: int) -> None:
    crashed = el.Cluster(el.Ring(5), seed=seed)
    crashed.run_until_leader(agreed=True)
    split = crashed.fork()
    crashed.crash("leader")
    crashed.run_until_new_leader(agreed=True)
    assert headline(crashed.trace, 0, crashed.now).startswith("Node 5 crashes")
    split.isolate("leader")
    split.run(until=1000)
    title, total = headline(split.trace, 0, 1000), split.metrics["split_brain_ms"]
    assert f"for {total:.0f} ms in all" in title or f"from {1000 - total:.0f} ms on" in title


@pytest.mark.parametrize("protocol", [el.Raft, el.RaftLog, el.MultiPaxos, el.Zab, el.Viewstamped])
def test_a_title_names_no_moment_at_which_a_lost_majority_was_still_there(protocol: Any) -> None:
    for seed in range(16):
        chance, nodes = random.Random(seed), 3 + seed % 2 * 2
        cluster = el.Cluster(protocol(nodes), seed=seed)
        for crashes in range(1 + nodes // 2):
            cluster.run(until=800 + 2000 * crashes)
            lost_ms = cluster.now
            cluster.crash(chance.choice(["leader", "follower"]))
        cluster.run_for(chance.choice([20, 1200]))
        title = headline(cluster.trace, 0, cluster.now)
        assert cluster.diagnosis.reason in title, (seed, title)
        times = [
            float(ms.replace(",", "")) for ms in re.findall(r"(?:at|from) ([\d,.]+) ms", title)
        ]
        assert "in the end" in title or max(times) >= lost_ms, (seed, title)


@pytest.mark.parametrize("protocol", [el.Lease(3), el.ZkRecipe(3), el.EtcdRecipe(3)], ids=repr)
def test_a_title_dates_the_loss_of_a_service_after_another_crash(protocol: Any) -> None:
    cluster = el.Cluster(protocol, seed=1, initial_leader=1)
    cluster.run(until=100)
    cluster.crash(2)
    cluster.run(until=200)
    cluster.crash(4)
    cluster.run_for(10)
    assert "in the end" in headline(cluster.trace, 0, cluster.now)


@pytest.mark.parametrize("name", ["double-vote", "bully-late-answers", "paxos-own-value"])
def test_the_held_messages_of_a_counterexample_are_no_slow_links(name: str) -> None:
    exhibit = el.museum.EXHIBITS[name]
    cluster = exhibit.check(exhibit.broken).counterexample.cluster()
    if name == "paxos-own-value":
        assert all(ballot in cluster.diagnosis.summary for ballot in ("1.1", "1.3"))
    for event in range(cluster.event_count + 1):
        cluster.seek(event)
        assert cluster.diagnosis.cause != "slow_links"
