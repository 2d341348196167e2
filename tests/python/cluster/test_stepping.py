"""Manual stepping, with which a test sets up one specific situation."""

from __future__ import annotations

import copy
import inspect
import pickle
import re
from collections.abc import Callable
from typing import Any

import pytest

import electionlab as el
from electionlab import _core, actions
from electionlab.debugger.session import Session
from tests.support import ROOT, messages_in_flight, settled, whole_state

# --- one name everywhere --------------------------------------------------------------------------

PAGE = (ROOT / "docs/internals/scenarios.md").read_text(encoding="utf-8")
LINES = re.findall(r"^\| `(cluster\..*)` \| `(.*)` \|$", PAGE, re.M)


@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
def test_the_documented_python_and_scenario_examples_agree() -> None:
    assert len(LINES) >= 15
    cluster = el.Cluster(el.Raft(3), seed=1)
    lines = ["cluster raft nodes=3 seed=1"]
    for number, (python, scenario) in enumerate(LINES):
        events = cluster.event_count
        exec(python, {"cluster": cluster, "el": el})
        assert cluster.event_count > events, python
        lines.append(scenario)
        printed = _core.run_scenario("\n".join([*lines, "tell", "----"])).split("----\n")[1]
        assert printed.splitlines() == list(cluster.trace.lines()), (number, python, scenario)


def test_an_action_has_the_same_name_everywhere() -> None:
    functions = {
        name
        for name, function in inspect.getmembers(actions, inspect.isfunction)
        if function.__annotations__.get("return") == "Action" and not name.startswith("_")
    }
    assert functions == {*_core.action_kinds, "isolate"}
    for name in functions:
        assert name in el.actions.__all__
        assert callable(getattr(el.Cluster, name)), name
    assert {*_core.session_actions, "at", "when", "at_random", "reseed"} == functions


# --- manual actions are recorded ------------------------------------------------------------------

DONE: dict[str, Callable[[el.Cluster], Any]] = {
    "deliver_all": lambda c: c.deliver_all(),
    "deliver": lambda c: c.deliver("Heartbeat", "leader", "follower"),
    "drop": lambda c: c.drop("Heartbeat"),
    "delay": lambda c: c.delay("Heartbeat", 40, receiver=2),
    "duplicate": lambda c: c.duplicate("Heartbeat", "leader"),
    "send": lambda c: c.send("RequestVote", 2, [1, 3], term=7),
    "tick": lambda c: c.tick("leader", 170),
    "tick of a follower": lambda c: c.tick("follower", 400),
    "set_timer": lambda c: c.set_timer(2, "election", 3),
    "set_state": lambda c: c.set_state("follower", current_term=5, voted_for=1),
    "set_options": lambda c: c.set_options("leader", heartbeat_interval_ms=20),
    "isolate": lambda c: c.isolate("leader"),
    "partition": lambda c: c.partition("leader", [1, 2, 3]),
    "cut": lambda c: c.cut("leader", [1, 2, 3]),
    "set_link": lambda c: c.set_link(el.Link(one_way_delay_ms=90), "leader", "follower"),
    "run": lambda c: c.run({"role": "candidate"}, within_ms=200),
    "at": lambda c: (c.at(c.now + 5, el.actions.isolate("leader")), c.run_for(50)),
    "when": lambda c: (
        c.when(el.actions.isolate("trigger"), node="leader", message="Heartbeat"),
        c.run_for(500),
    ),
    "at_random": lambda c: (
        c.at_random(
            el.actions.isolate("random"), every_ms=100, repair_after_ms=el.delays.exponential(30)
        ),
        c.at_random(el.actions.tick("random", 50), every_ms=100),
        c.run_for(900),
    ),
}


@pytest.mark.parametrize("what", DONE)
@pytest.mark.parametrize("record", [True, False])
def test_manual_actions_are_recorded(what: str, record: bool) -> None:
    cluster = settled(el.Raft(3), record=record)
    cluster.run({"message": "Heartbeat"})
    before, events, other = cluster._fingerprint, cluster.event_count, copy.copy(cluster)
    DONE[what](cluster)
    assert cluster._fingerprint != before
    DONE[what](other)
    other.run_for(500)
    after = cluster._fingerprint
    if record:
        after = whole_state(cluster)
        assert whole_state(pickle.loads(pickle.dumps(cluster))) == after
        assert whole_state(cluster.trace.replay()) == after
        last = cluster.event_count
        cluster.seek(events)
        assert cluster._fingerprint == before
        cluster.seek(last)
        assert cluster.trace.hash == after["trace"]
    cluster.run_for(500)
    assert cluster._fingerprint == other._fingerprint


def test_rows_record_actions_as_replayable_data() -> None:
    cluster = settled(el.Raft(3))
    leader = cluster.leader
    others = [n for n in (1, 2, 3) if n != leader]
    cluster.isolate("leader")
    cluster.send("RequestVote", others[0], others[1], term=9)
    cluster.deliver("RequestVote", others[0])
    trace = cluster.trace
    done = [trace._action(row) for row in range(len(trace))]
    shown = [repr(action) for action in done if action is not None]
    assert shown[0] == f"partition([{leader}], {others})"
    assert shown[1] == f"send('RequestVote', {others[0]}, {others[1]}, term=9)"
    assert re.fullmatch(r"deliver\(message=\d+, copy=0\)", shown[2])
    assert repr(el.actions.at(5, el.actions.isolate("leader"))) == "at(5, isolate('leader'))"
    assert (
        repr(el.actions.drop("RequestVoteReply", receiver=2))
        == "drop('RequestVoteReply', receiver=2)"
    )
    assert repr(el.actions.set_state(2, current_term=3)) == "set_state(2, current_term=3)"


def test_a_violation_caused_by_manual_actions_shrinks() -> None:
    cluster = settled(el.Raft(3), one_leader_at_a_time=True)
    old = cluster.leader
    assert old
    cluster.isolate(old)
    other = old % 3 + 1
    cluster.set_state(other, current_term=8)
    cluster.tick(other, 400)
    term = cluster.node(other).epoch
    cluster.send("RequestVoteReply", 6 - old - other, other, term=term, granted=True)
    cluster.deliver_all()
    assert cluster.violations
    run = el.checker.shrink(cluster)
    assert len(run) < cluster.event_count
    assert run.cluster().violations


# --- individual calls -----------------------------------------------------------------------------


@pytest.mark.parametrize("name", el.protocols.PROTOCOLS)
def test_settle_lets_no_time_pass_and_does_not_depend_on_delays(name: str) -> None:
    outcomes = set()
    for seed in range(3):
        cluster = el.Cluster(el.protocols.make_protocol(name, 3), seed=seed, initial_leader=3)
        cluster.deliver_all()
        assert cluster.now == 0
        assert not messages_in_flight(cluster)
        outcomes.add(str([(node.role, node.leader) for node in cluster.nodes.values()]))
    # These make random choices.
    if name not in ("itai_rodeh", "flood_max", "swim", "zk_recipe", "zk_lock"):
        assert len(outcomes) == 1


def test_settle_gives_up_on_an_endless_exchange() -> None:
    class Echo(el.UserProtocol):
        messages = ("Ping",)

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "follower", 0, 0

        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            ctx.broadcast("Ping")

        def on_message(
            self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
        ) -> None:
            ctx.send(sender, "Ping")

    cluster = el.Cluster(Echo(2), seed=1)
    with pytest.raises(
        RuntimeError, match="max_events=500: nodes are still exchanging messages at 0"
    ):
        cluster.deliver_all(max_events=500)
    assert cluster.event_count == 500


def test_settle_leaves_queued_messages_pending() -> None:
    cluster = settled(el.Raft(3))
    leader = cluster.leader
    assert leader
    other = leader % 3 + 1
    cluster.pause(other)
    cluster.run({"message": "Heartbeat"})
    cluster.deliver_all()
    assert [p.node for p in cluster.pending if p.kind == "waiting"] == [other]


def test_tick_advances_time_at_one_node_only() -> None:
    cluster = settled(el.Raft(3, heartbeat_interval_ms=50))
    leader = cluster.leader
    assert leader
    now, due, clocks = cluster.now, cluster.node(leader).timers_due_ms, []
    sent = cluster.metrics["messages"]["by_kind"]["Heartbeat"]["sent"]
    clocks = [node.clock_ms for node in cluster.nodes.values()]
    cluster.tick("leader", 500)
    assert cluster.now == now
    assert cluster.metrics["messages"]["by_kind"]["Heartbeat"]["sent"] == sent + 2 * 10
    passed = [
        node.clock_ms - clock for node, clock in zip(cluster.nodes.values(), clocks, strict=True)
    ]
    assert passed == pytest.approx([500.0 * (n == leader) for n in (1, 2, 3)])
    assert cluster.node(leader).timers_due_ms == pytest.approx(due)


def test_set_state_is_durable_and_causes_no_violation() -> None:
    cluster = settled(el.Raft(3))
    cluster.set_state("follower", current_term=1, voted_for=0)
    cluster.set_state("leader", current_term=6)
    assert cluster.node("leader").epoch == 6
    assert cluster.node("leader").durable["current_term"] == 6
    cluster.run_for(1000)
    assert not cluster.violations
    cluster = el.Cluster(el.Raft(3), seed=1, resource=el.Resource())
    assert cluster.run_until_leader()
    cluster.set_state("leader", current_term=6)
    assert cluster.node("leader").epoch == 6


def test_every_field_of_every_protocol_can_be_set() -> None:
    for name, protocol in el.protocols.PROTOCOLS.items():
        cluster = el.Cluster(protocol(3), seed=1)
        cluster.run_for(300)
        for node in cluster.nodes.values():
            both = {*node.disk} & {*node.memory}  # a field in both is set in both
            fields = {
                name: value
                for name, value in {**node.disk, **node.memory}.items()
                if name not in both or node.disk[name] == node.memory[name]
            }
            before = cluster.node(node.node)
            cluster.set_state(node.node, **fields)
            assert cluster.node(node.node) == before, name


def test_an_unexpected_message_does_not_crash_the_engine() -> None:
    for name, protocol in el.protocols.PROTOCOLS.items():
        cluster = el.Cluster(protocol(3), seed=1)
        cluster.run_for(300)
        for kind in protocol.about["messages"]:
            for sender, receiver in (
                (1, 2),
                (3, 1),
                (len(cluster.labels), 2),
                (2, len(cluster.labels)),
            ):
                if sender != receiver:
                    cluster.send(kind["name"], sender, receiver)
            cluster.run_for(20)
        cluster.run_for(1000)
        assert cluster.event_count, name


def test_a_node_can_be_started_manually() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1, actions=[el.actions.start(3, after_ms=60_000)])
    assert cluster.run_until_leader()
    assert cluster.node(3).role == "down"
    cluster.run_for(100)
    event = cluster.start(3)
    assert (event.kind, event.node) == ("start", 3)
    assert cluster.run_until_leader(200, agreed=True)
    with pytest.raises(ValueError, match="node=3: has already started"):
        cluster.start(3)


def test_run_until_a_condition_respects_its_time_limit() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    assert cluster.run({"role": "candidate"}, within_ms=1000)
    assert [node.role for node in cluster.nodes.values()].count("candidate") == 1
    assert cluster.run({"role": "candidate"}, within_ms=0)
    assert not cluster.run({"epoch": 99}, within_ms=50)
    now = cluster.now
    assert not cluster.run(lambda c: c.violations != [], within_ms=25)
    assert cluster.now == pytest.approx(now + 25)
    assert cluster.run(until="elected", within_ms=5000)
    with pytest.raises(ValueError, match=r"until.role='boss'"):
        cluster.run({"role": "boss"})
    with pytest.raises(ValueError, match="within_ms=5: allowed only with a condition"):
        cluster.run(1e5, within_ms=5)


def test_services_have_names() -> None:
    cluster = el.Cluster(
        el.Lease(3),
        seed=1,
        machines={"lease manager": el.Machine(write_delay_ms=3)},
        network=el.Network(
            one_way_delay_ms=5, links={((1, 2), "lease manager"): el.Link(one_way_delay_ms=9)}
        ),
    )
    assert cluster.config["nodes"][0]["node"] == 4
    assert [(e["sender"], e["receiver"]) for e in cluster.config["network"]["links"]] == [
        (1, 4),
        (2, 4),
    ]
    assert cluster.crash("lease manager").node == 4
    assert cluster._view("lease manager")[0] == "down"
    with pytest.raises(ValueError, match="or 'leader', 'follower', 'random', 'lease manager'"):
        cluster.restart("manager")


def test_node_names_are_accepted_wherever_numbers_are() -> None:
    cluster = settled(el.Raft(5))
    leader = cluster.leader
    assert leader
    assert cluster.node("leader") == cluster.node(leader)
    assert cluster._view("leader") == cluster._view(leader)
    cluster.cut("leader", [1, 2, 3, 4, 5])
    assert all(cluster._is_cut("leader", n) for n in range(1, 6) if n != leader)
    cluster.heal()
    cluster.partition("leader", [1, 2, 3, 4, 5])
    assert cluster._is_cut(leader % 5 + 1, "leader")
    cluster.heal("leader", range(1, 6), both_ways=True)
    cluster.isolate(["leader", leader % 5 + 1])
    assert not cluster._is_cut(leader, leader % 5 + 1)
    cluster.crash("leader")
    with pytest.raises(ValueError, match="node='leader': nobody leads"):
        cluster.node("leader")


MISTAKES: list[tuple[Callable[[el.Cluster], Any], str]] = [
    (lambda c: c.send("Heart", 1, 2), r"send.message='Heart': did you mean 'Heartbeat"),
    (lambda c: c.send("RequestVoteReply", 1, 9), r"send.receiver=9: must be a node from 1 to 3"),
    (lambda c: c.send("RequestVoteReply", 1, 2, vote=1), r"RequestVoteReply.vote"),
    (
        lambda c: c.send("RequestVoteReply", 1, 2, term="x"),
        r"RequestVoteReply.term='x': must be a whole number",
    ),
    (
        lambda c: c.drop("RequestVoteReply", 1, 2),
        r"message='RequestVoteReply': no such message is in flight",
    ),
    (lambda c: c.drop(1, 1, 2), r"only with a message kind"),
    (lambda c: c.tick(1, -1), r"tick.for_ms=-1"),
    (lambda c: c.set_timer(1, "election", None), r"set_timer.after_ms=None"),
    (lambda c: c.set_timer(1, "x", 5), r"set_timer.timer='x': must be one of 'election'"),
    (lambda c: c.set_state(1), r"set_state=nothing: needs a field"),
    (lambda c: c.set_state(1, vote=2), r"set_state.vote"),
    (lambda c: c.set_state(1, voted_for=9), r"voted_for=9: must be a node from 1 to 3"),
    (lambda c: c.start(1), r"node=1: has already started"),
    (lambda c: c.isolate([]), r"node=\[\]: must be a node or a group"),
    (lambda c: c.command(1, "TransferLeadership"), r"TransferLeadership.to=None: must be given"),
    (
        lambda c: c.command(1, "TransferLeadership", to=4),
        r"to=4: must be a node from 1 to 3",
    ),
]


@pytest.mark.parametrize(("call", "says"), MISTAKES)
def test_a_mistake_is_refused_and_changes_nothing(
    call: Callable[[el.Cluster], Any], says: str
) -> None:
    cluster = settled(el.Raft(3))
    before = whole_state(cluster)
    with pytest.raises(ValueError, match=says):
        call(cluster)
    assert whole_state(cluster) == before


def test_a_timer_that_cannot_expire_says_why() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.start(1, after_ms=100)
    with pytest.raises(ValueError, match="node=1: has not started yet"):
        cluster.fire(1, "election")
    cluster.start(1)
    cluster.deliver_all()
    with pytest.raises(ValueError, match="node='leader': nobody leads"):
        cluster.fire("leader", "heartbeat")
    with pytest.raises(ValueError, match="node='leader': nobody leads"):
        cluster.isolate("leader")
    cluster.crash(1)
    with pytest.raises(ValueError, match="node=1: is down"):
        cluster.fire(1, "election")


@pytest.mark.parametrize("how", ["by hand", "by the network"])
@pytest.mark.parametrize("which", [0, 1])
def test_an_action_on_a_duplicate_affects_only_that_copy(how: str, which: int) -> None:
    twice = el.Network(duplicate_probability=1.0 if how == "by the network" else 0.0)
    cluster = settled(el.Raft(3), network=twice)
    cluster.tick("leader", 60)

    def copies() -> list[el.types.PendingEvent]:
        return [p for p in messages_in_flight(cluster) if p.message == number]

    number = max(p.message for p in cluster.pending if p.message_kind == "Heartbeat")
    if how == "by hand":
        cluster.duplicate(number)
        cluster.delay(number, 3)
    chosen, other = copies()[:: 1 - 2 * which]
    cluster.delay(chosen, 50)
    assert {p.copy: p.at_ms for p in copies()} == pytest.approx(
        {chosen.copy: (chosen.at_ms or 0) + 50, other.copy: other.at_ms}
    )
    cluster.duplicate(chosen)
    assert len({p.copy for p in copies()}) == 3
    event = cluster.deliver(chosen)
    assert event.message == number
    assert chosen.copy not in {p.copy for p in copies()}
    cluster.drop(other)
    assert len(copies()) == 1
    with pytest.raises(ValueError, match="is not in flight"):
        cluster.drop(other)


class Counter(el.UserProtocol):
    messages = ("Add",)
    timers = ("beat",)

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return "follower", 0, 0

    def disk(self, node: int) -> dict[str, Any]:
        return {"sum": 0}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.set_timer("beat", 50)

    def on_timer(self, ctx: el.protocols.NodeContext, timer: str, about: int = 0) -> None:
        ctx.broadcast("Add", by=1)
        ctx.set_timer("beat", 50)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.disk["sum"] += message.by


def test_python_protocols_support_manual_stepping() -> None:
    cluster = el.Cluster(Counter(3), seed=1)
    cluster.deliver_all()
    cluster.tick(1, 500)
    cluster.send("Add", 3, 2, by=100)
    cluster.set_state(3, sum=1000)
    cluster.deliver_all()
    assert [node.disk["sum"] for node in cluster.nodes.values()] == [0, 110, 1010]
    with pytest.raises(ValueError, match="set_state='total': is not a field of node 1"):
        cluster.set_state(1, total=3)
    assert whole_state(pickle.loads(pickle.dumps(cluster))) == whole_state(cluster)


def test_the_debugger_session_supports_manual_stepping() -> None:
    session = Session(el.Cluster(el.Raft(3), seed=1))
    for request in (
        {"do": "deliver_all"},
        {"do": "act", "actions": [{"action": "tick", "node": 1, "for_ms": 300}]},
        {"do": "deliver_all"},
        {"do": "act", "actions": [{"action": "isolate", "node": "leader"}]},
        {"do": "run_to", "what": {"role": "candidate"}, "within_ms": 1000},
    ):
        answer = session.answer(request)
        assert "error" not in answer, answer
        assert not answer.get("note")
    assert session.cluster._is_cut(1, 2)
    assert session.answer({"do": "run_to", "what": {"epoch": 99}, "within_ms": 5})["note"]


def test_a_very_long_tick_leaves_no_timer_in_the_past() -> None:
    cluster = el.Cluster(el.Raft(1), seed=1, initial_leader=1, record=False)
    cluster.deliver_all()
    cluster.tick(1, 1e8)
    assert [event.at_ms for event in cluster.pending] == [50]


@pytest.mark.parametrize(
    ("protocol", "action"),
    [
        (el.MultiPaxos, el.actions.send("Accept", 1, 2, ballot="9.1", slot=0)),
        (
            el.MultiPaxos,
            el.actions.send("AcceptReply", 2, 1, ballot="1.1", slot=10**9),
        ),
        (el.Viewstamped, el.actions.set_state(1, committed=-1)),
        (el.Swim, el.actions.set_state(2, order=[1, 3], next=10**9)),
        (el.Omega, el.actions.set_state(2, leader=0)),
        (el.Lease, el.actions.set_timer(4, "ask", 0)),
    ],
)
def test_an_impossible_state_is_an_error_and_not_a_crash(
    protocol: Any, action: el.actions.Action
) -> None:
    cluster = el.Cluster(protocol(3), seed=1, initial_leader=1, actions=[el.actions.at(1, action)])
    with pytest.raises(ValueError, match="a state that its protocol cannot handle"):
        cluster.run_for(1000)
