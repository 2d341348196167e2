"""What a user sees and types while steering a cluster by hand."""

from __future__ import annotations

import pickle
import random
import re
import warnings
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pandas as pd
import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS, Protocol
from electionlab.types import Ballot, Event, UsageWarning

every_protocol = pytest.mark.parametrize("make", PROTOCOLS.values(), ids=list(PROTOCOLS))


def asking(**settings: Any) -> el.Cluster:
    cluster = el.Cluster(el.Raft(3), seed=1, **settings)
    cluster.start_election(1)
    return cluster


def through_a_failover(cluster: el.Cluster) -> Iterator[Event]:
    for number in range(200):
        if number == 80 and cluster.leader is not None:
            cluster.crash("leader")
        if event := cluster.step():
            yield event


@every_protocol
def test_any_step_can_be_the_first_call_on_a_new_cluster(make: Any) -> None:
    started = el.Cluster(make(3), seed=1)
    while any(e.kind == "start" for e in started.pending):
        started.step()
    steps = [el.actions.tick(1, 5), el.actions.pause("random"), el.actions.crash("random")]
    for e in started.pending:
        if e.kind == "timer":
            steps.append(el.actions.fire(e.node, e.timer, about=e.about))
        else:
            steps.append(el.actions.deliver(e.message_kind, e.sender, e.receiver))
    for step in steps:
        new, expected = el.Cluster(make(3), seed=1), started.fork()
        assert new.peek(step) == expected.peek(step)
        assert new.act(step) == expected.act(step)
        assert new.trace.hash == expected.trace.hash


def test_the_first_candidate_reaches_the_nodes_that_start_after_it() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    seen: list[Event] = []
    cluster.observe(seen.append)
    cluster.start_election(1)
    cluster.deliver("RequestVote", 1, 3)
    assert cluster.nodes[3].voted_for == 1
    assert [event.step for event in seen] == [1, 2, 3, 4, 5]


def test_an_impossible_step_names_the_possible_ones_and_changes_nothing() -> None:
    cluster = el.Cluster(el.Bully(3), seed=1)
    with pytest.raises(ValueError, match="Election from 1 to 2"):
        cluster.deliver("Election", 2, 1)
    with pytest.raises(ValueError, match="'answer'"):
        cluster.fire(1, "coordinator")
    with pytest.raises(ValueError, match="initial_leader"):
        cluster.start_election(1)
    assert cluster.event_count == 0


@pytest.mark.parametrize(
    ("fault", "why"), [("crash", "down"), ("isolate", "cut"), ("pause", "paused")]
)
def test_a_delivery_that_the_receiver_cannot_take_says_why(fault: str, why: str) -> None:
    cluster = asking()
    getattr(cluster, fault)(2)
    with pytest.warns(UsageWarning, match=why):
        cluster.deliver("RequestVote", 1, 2)


@pytest.mark.parametrize(
    "make", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.Zab, lambda n: el.Raft(n, pre_vote=True)]
)
@pytest.mark.parametrize("fault", ["crash", "pause"])
@pytest.mark.parametrize("at_ms", [20, 100])
def test_a_candidate_is_warned_exactly_if_the_old_leader_will_send_it_back(
    make: Any, fault: str, at_ms: int
) -> None:
    cluster = el.Cluster(make(5), initial_leader=5, seed=1)
    cluster.run_for(at_ms)
    getattr(cluster, fault)(5)
    with warnings.catch_warnings(record=True) as told:
        warnings.simplefilter("always")
        cluster.start_election(4)
    assert bool(told) == cluster.run(lambda c: c.nodes[4].leader == 5, within_ms=10)
    assert told or (make, at_ms) != (el.Bully, 100)


def test_pending_is_a_list_with_a_row_for_each_event() -> None:
    cluster = el.Cluster(el.Raft(["<a>", "b", "c"]), seed=1)
    cluster.start_election("<a>")
    cluster.at(900, el.actions.crash("b"))
    pending = cluster.pending
    header, *rows = str(pending).splitlines()
    assert pending == list(pending)
    for event, row in zip(pending, rows, strict=True):
        for column in list(re.finditer(r"\w+ +", header))[1:]:
            assert (
                row[slice(*column.span())].strip() == (getattr(event, column[0].strip()) or "")
                or column[0].strip() == "node"
            )
    assert "term 1" in rows[0]
    assert "crash" in rows[-1]
    assert len(str(pending[:2]).splitlines()) == 3
    page = pending._repr_html_()  # type: ignore[attr-defined]
    assert (page.count("<tr>"), page.count("<a>")) == (len(pending) + 1, 0)


def test_an_entry_from_another_history_never_stands_for_a_different_message() -> None:
    cluster = asking()
    entry = cluster.pending[0]
    assert cluster.fork().deliver(entry).sender == 1
    cluster.undo()
    cluster.start_election(3)
    for step in (cluster.deliver, cluster.peek, cluster.fork().drop):
        with pytest.raises(ValueError, match="undone"):
            step(entry)


def test_a_printed_event_tells_its_own_effects_and_never_those_of_another() -> None:
    cluster = asking()
    event = cluster.deliver("RequestVote", 1, 2)
    cluster.run_for(100)
    assert "granted true" in str(event)
    cluster.seek(event.step - 1)
    assert "lost" in str(cluster.drop("RequestVote", 1, 2))
    assert "lost" not in str(event)
    alive = weakref.ref(cluster)
    del cluster
    assert alive() is None
    unrecorded = asking(record=False)
    for same in (pickle.loads(pickle.dumps(event)), unrecorded.deliver("RequestVote", 1, 2)):
        assert str(same) == str(event)
        assert "RequestVote" in str(same)


def test_sender_and_receiver_have_these_names_everywhere() -> None:
    cluster = asking()
    first = cluster.pending[0]
    event = cluster.deliver(first.message_kind, sender=1, receiver=2)
    trace = cluster.trace
    rows = [*trace, *trace.to_frame().itertuples(), *trace.messages().itertuples()]
    views: list[Any] = [
        first,
        event,
        *(row for row in rows if row.message == first.message and row.kind != "action"),
    ]
    assert [(view.sender, view.receiver) for view in views] == [(1, 2)] * 7
    assert (trace[0].sender, cluster.pending[-1].receiver) == (None, None)


@every_protocol
def test_every_message_can_be_typed_as_it_is_shown(make: Any) -> None:
    cluster = el.Cluster(make(["a", "b.2", "c"]), seed=1)
    seen = {e.message_kind: e for _ in through_a_failover(cluster) for e in cluster.pending}
    seen.pop("", None)
    for kind, e in seen.items():
        label = cluster._message_label(kind, e.fields, e.receiver)[0]
        assert re.findall(r"\b[A-Z]\w+|[{]", label) in ([], [kind])
        cluster.send(kind, e.sender, e.receiver, **e.fields)
        assert cluster.trace[-1].fields == e.fields == pickle.loads(pickle.dumps(e)).fields
    shouted = {kind.upper() for kind in cluster.trace.message_kinds}
    assert not shouted & set(re.findall(r"\w+", f"{cluster.trace} {make.about}"))


def empty_records(value: Any) -> Iterator[Any]:
    """Yields the ballots, proposals and votes that name no node and should have been None."""
    if isinstance(value, dict):
        if (
            len(value) <= 3
            and "role" not in value
            and any(
                value.get(key, 1) is None for key in ("node", "leader", "coordinator", "ballot")
            )
        ):
            yield value
        value = list(value.values())
    for item in value if isinstance(value, list) else ():
        yield from empty_records(item)


@every_protocol
def test_an_absent_proposal_vote_or_ballot_is_none(make: Any) -> None:
    cluster = el.Cluster(make(3), seed=1)
    for event in through_a_failover(cluster):
        node = cluster.nodes[event.node]
        assert not list(empty_records(list(node._fields().values())))
    assert not list(empty_records([list(row.fields.values()) for row in cluster.trace]))


def test_a_proposal_of_zero_is_not_absent() -> None:
    cluster = el.Cluster(el.Paxos(3, proposers=[1], values=[0, 0, 0]), seed=1)
    node = cluster.nodes[2]
    assert (node.ballot, node.promised, node.accepted, node.chosen) == (None,) * 4
    assert cluster.run(lambda c: c.nodes[2].chosen)
    assert cluster.nodes[2].chosen == {"ballot": "1.1", "value": 0}
    assert cluster.trace.messages("Promise")["accepted"].isna().all()
    cluster.set_state(2, accepted=None)
    assert cluster.nodes[2].accepted is None


@pytest.mark.parametrize("make", [el.Paxos, el.MultiPaxos])
@pytest.mark.parametrize("labels", [[2, 10, 11], ["10", "9", "x.y"]])
def test_ballots_have_one_form_and_the_order_of_their_epochs(
    make: Any, labels: list[Any], tmp_path: Path
) -> None:
    cluster = el.Cluster(make(labels), seed=1)
    ballots, acceptor = [], labels[2]
    for number, proposer in [(r, p) for r in (2, 10) for p in labels[:2]]:
        text = f"{number}.{proposer}"
        cluster.send("Prepare", proposer, acceptor, ballot=text)
        event = cluster.deliver("Prepare")
        node, row = cluster.nodes[acceptor], cluster.trace[-1]
        copy = pickle.loads(pickle.dumps(event))
        for ballot in (
            node.ballot,
            node["ballot"],
            node.promised,
            copy.ballot,
            row.ballot,
            row.fields["ballot"],
        ):
            assert (ballot, ballot.round, ballot.node) == (text, number, proposer)
        assert type(node.epoch) is int
        assert all(node.ballot > earlier for earlier in [None, *map(str, ballots)])
        ballots.append(node.ballot)
    assert sorted(random.Random(1).sample(ballots, 4)) == ballots
    for table in (cluster.trace.messages("Promise"), cluster.trace.votes()):
        assert list(table[::-1].sort_values("ballot")["ballot"]) == ballots
        table.to_parquet(tmp_path / "table")
        assert pd.read_parquet(tmp_path / "table")["ballot"].max() == ballots[-1]
    cluster.trace.save(tmp_path / "run.jsonl")
    assert el.Cluster.load(tmp_path / "run.jsonl").nodes[acceptor].promised == ballots[-1]


def test_the_checker_has_the_same_ballots() -> None:
    seen = set()

    def note(state: Any) -> bool:
        seen.update((node.ballot, node.promised) for node in state.nodes)
        return True

    el.check(el.MultiPaxos(2), bounds=el.checker.Bounds(epoch=1, depth=6), invariants=[note])
    assert seen == {(None, None), ("1.1", "1.1"), ("1.2", "1.2")}


@pytest.mark.parametrize("wrong", [1.2, 1002, "", "1", ".1", "1.", "1.4", "-1.1", "9" * 30 + ".1"])
def test_only_a_round_and_a_node_are_a_ballot(wrong: Any) -> None:
    with pytest.raises(ValueError, match=r"Prepare\.ballot="):
        el.Cluster(el.Paxos(3), seed=1).send("Prepare", 1, 2, ballot=wrong)


def test_a_ballot_is_not_compared_with_a_number_in_silence() -> None:
    number: Any = 1.2
    with pytest.warns(UsageWarning):
        assert (Ballot(1, 2) == number) is False
    with pytest.raises(TypeError):
        assert Ballot(1, 2) > number


@pytest.mark.parametrize(
    "make", [el.Bully, el.Ring, el.Raft, el.MultiPaxos, el.ZkRecipe, el.KubernetesLease]
)
@pytest.mark.parametrize(
    "wait",
    [{"until": lambda c: False}, {"until": {"role": "leader", "node": 1}}, {"until": "no_leader"}],
)
def test_a_wait_for_a_condition_gives_up_when_the_other_waits_do(make: Any, wait: Any) -> None:
    cluster = el.Cluster(make(3), initial_leader=3, seed=1)
    limit = cluster.fork().run_until_new_leader().at_ms
    with pytest.warns(UsageWarning, match="within_ms"):
        assert not cluster.run(**wait)
    assert cluster.now == limit
    assert cluster.run(lambda c: c.now > 2.1 * limit, within_ms=2 * limit)


@pytest.mark.parametrize("make", Protocol.__subclasses__())
def test_no_two_messages_or_timers_share_a_name_even_with_a_resource(make: Any) -> None:
    for names in ([kind["name"] for kind in make.about["messages"]], make.about["timers"]):
        assert len(set(names)) == len(names)


@pytest.mark.parametrize("step", ["deliver", "drop", "duplicate"])
def test_a_step_by_hand_takes_the_message_that_was_sent_first(step: str) -> None:
    for seed in range(20):
        cluster = el.Cluster(el.Raft(3), seed=seed)
        cluster.start_election(1)
        cluster.fire(1, "election")
        getattr(cluster, step)("RequestVote", 1, 2)
        left = sorted(e.fields["term"] for e in cluster.pending if e.receiver == 2)
        assert left == ([1, 1, 2] if step == "duplicate" else [2]), seed


@pytest.mark.parametrize("ends", [(1, [2, 3]), ([1, 2], 3), (1, [])])
@pytest.mark.parametrize("step", ["deliver", "drop", "duplicate"])
def test_a_step_by_hand_refuses_a_list_of_nodes(step: str, ends: Any) -> None:
    cluster = asking()
    before = cluster.event_count
    with pytest.raises(ValueError, match=r"(sender|receiver)=\[.*\]: must be one node"):
        getattr(cluster, step)("RequestVote", *ends)
    assert cluster.event_count == before


def test_an_acceptor_says_which_ballot_it_promises_and_accepts() -> None:
    cluster = el.Cluster(el.Paxos(["a", "b", "c"], proposers=["c"], values={"c": "z"}), seed=1)
    cluster.start_election("c")
    assert "promises ballot 1.c" in str(cluster.deliver("Prepare", "c", "b"))
    cluster.deliver("Promise", "b", "c")
    assert "accepts 'z' in ballot 1.c" in str(cluster.deliver("Accept", "c", "b"))


@pytest.mark.parametrize(
    ("protocol", "guess", "hint"),
    [
        (el.Bully(3), lambda c: c.run_until_agreed(), r"run_until_leader\(agreed=True\)"),
        (el.Paxos(3), lambda c: c.propose("x", node=1), "values="),
        (el.ChangRoberts(3), lambda c: c.start_election(1), "initiators="),
    ],
)
def test_a_wrong_guess_names_the_right_call(protocol: Any, guess: Any, hint: str) -> None:
    with pytest.raises((AttributeError, ValueError), match=hint):
        guess(el.Cluster(protocol, seed=1))
