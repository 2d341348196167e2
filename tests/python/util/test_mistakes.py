"""A hurried mistake does what was meant, or gets an error or a warning that names the way out."""

from __future__ import annotations

import datetime
import pickle
import sys
import warnings
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import electionlab as el
from electionlab.cluster import cluster as cluster_module
from electionlab.types import UsageWarning

#: The outcome of code that is accepted without a word, and whose last expression is true.
WORKS = None


@cache
def swept() -> el.sweeps.Sweep:
    return el.sweep(el.Raft(5), {"nodes": [3, 5]}, trials=5, threads=1)


def checked(*invariants: Any) -> Any:
    return el.check(el.Raft(2), invariants or None, bounds=el.checker.Bounds(depth=2))


def never_elects() -> el.sweeps.Sweep:
    briefly = el.experiments.leader_crash(horizon_ms=100)
    over = {"election_timeout_ms": [150, 300]}
    with pytest.warns(UsageWarning, match="election_timeout_ms=150"):
        return el.sweep(el.Raft(5), over, experiment=briefly, trials=7, threads=1)


# Each line has code, its outcome, and the names that the message must contain. In the code, ``new``
# is a cluster of five at time 0, and ``c`` is one in which all nodes follow node 5.
# fmt: off
MISTAKES: list[tuple[str, type[Exception] | None, str]] = [
    # Protocols and settings
    ("el.Cluster(el.Raft)", ValueError, "protocol Raft(nodes=5)"),
    ("el.Cluster('raft', nodes=5)", ValueError, "Raft(nodes="),
    ("el.Cluster(5)", ValueError, "protocol Raft(nodes=5)"),
    ("el.Cluster(el.presets['etcd'])", ValueError, "make("),
    ("el.sweep([el.Bully(5), el.Ring(5)])", ValueError, "over={'protocol'"),
    ("el.sweep(el.presets['etcd'])", ValueError, "make("),
    ("el.Cluster(el.Raft(5), 7)", ValueError, "seed"),
    ("el.Cluster(el.Raft(5), pre_vote=True)", ValueError, "Raft(pre_vote="),
    ("el.Cluster(el.Raft(5), loss_probability=0.1)", ValueError, "Network(loss_probability="),
    ("el.Cluster(el.Raft(5), network=el.Link())", ValueError, "network Network"),
    ("el.Cluster(el.Bully(3), seed='abc')", ValueError, "seed"),
    ("el.Cluster(el.Raft(np.int64(3)), seed=np.int64(1)).seed == 1", WORKS, ""),
    ("el.Cluster(el.Raft(5), actions=el.actions.crash(1))", ValueError, "actions ["),
    ("el.Raft()", ValueError, "nodes"),
    ("el.Raft(5, seed=1)", ValueError, "Cluster( seed"),
    ("el.Raft(5, election_timeout=(150, 300))", ValueError, "election_timeout_ms?"),
    ("el.Raft(5, election_timeout_ms=(300, 150))", ValueError, "election_timeout_ms min max"),
    ("el.Raft(5, election_timeout_ms=(0.15, 0.3))", UsageWarning, "heartbeat_interval_ms"),
    ("el.Raft(5, election_timeout_ms='150-300')", ValueError, "election_timeout_ms (min,"),
    ("el.Raft(5, tick_ms=datetime.timedelta(seconds=1))", ValueError, "tick_ms total_seconds"),
    ("el.Raft(3, pre_vote='yes')", ValueError, "pre_vote"),
    ("el.Raft(3, quorum=2)", ValueError, "quorum at_least"),
    ("el.Raft(3, mutations='double_vote')", ValueError, "mutations"),
    ("el.Raft(3, mutations=['double_votes'])", ValueError, "'double_vote'?"),
    ("el.RaftLog(3, max_entries=2**63 - 1)", ValueError, f"max_entries {2**52}"),
    ("el.Raft(5).pre_vote = True", AttributeError, "replace(pre_vote="),
    ("c.seed = 3", AttributeError, "Cluster("),
    ("c.network = el.Network()", AttributeError, "set_link"),
    ("c.leader = 3", AttributeError, "initial_leader"),
    ("el.Network(loss_probability=5)", ValueError, "loss_probability"),
    ("el.Network(loss_probability='5%')", ValueError, "loss_probability"),
    ("el.Network(latency=10)", ValueError, "'one_way_delay_ms'?"),
    ("el.delays.normal(10)", ValueError, "deviation_ms"),
    ("'None' not in repr((el.Network(), el.Link(), el.Machine()))", WORKS, ""),
    # Data of the wrong shape
    ("el.Raft(3, logs=[1, 1, 2])", ValueError, "logs"),
    ("el.Raft(3, logs=[(2, 1)] * 3)", ValueError, "logs"),
    ("el.Raft(3, logs=[[1]] * 4)", ValueError, "logs 3"),
    ("el.Raft(3, terms=[1] * 4)", ValueError, "terms 3"),
    ("el.Raft(3, priorities=[1] * 4)", ValueError, "priorities 3"),
    ("el.Raft(3, priorities={3, 1, 2})", ValueError, "priorities list"),
    ("el.Raft(3, election_timeout_ms=(1, 2, 3))", ValueError, "election_timeout_ms"),
    ("el.Raft(3, witnesses=[1, 1])", ValueError, "witnesses"),
    ("el.Raft(3, quorum=el.Quorum.weighted([1] * 4))", ValueError, "quorum 3"),
    ("el.Raft(4, quorum={'grid': [2, 2, 2]})", ValueError, "quorum.grid"),
    ("el.Raft(3, quorum={'at_least': 2, 'needed': 3})", ValueError, "needed"),
    ("el.Paxos(3, values=[1, 2, 3, 4])", ValueError, "values 3"),
    ("el.Zab(3, histories=[(1, 1, 1, 1)] * 3)", ValueError, "histories zxid_counter"),
    ("el.Zab(3, histories=[(1, 1)] * 3)", ValueError, "histories zxid_counter"),
    ("el.FloodMax(3, topology='edges', edges=[(1, 2, 5), (2, 3, 1)])", ValueError, "edges"),
    ("el.FloodMax(2, topology='edges', edges=[dict(one=1, other=2, w=5)])", ValueError, "edges"),
    ("el.ChangRoberts(3, order={3, 1, 2})", ValueError, "order list"),
    ("el.ChangRoberts(3, order=range(3, 0, -1)).options['order'] == [3, 2, 1]", WORKS, ""),
    ("el.Network(one_way_delay_ms=(1, 2, 3))", ValueError, "one_way_delay_ms"),
    # Arguments of actions
    ("c.crash(0)", ValueError, "node"),
    ("c.crash('Leader')", ValueError, "'leader'"),
    ("c.crash([1, 2])", ValueError, "node crash"),
    ("c.crash(1, 2)", ValueError, "node"),
    ("c.crash(c.run_until_leader()).node == 5", WORKS, ""),
    ("c.crash(c.nodes[1]).node == 1", WORKS, ""),
    ("c.partition([[1, 2], [3, 4, 5]]); c._is_cut(1, 3) and not c._is_cut(1, 2)", WORKS, ""),
    ("c.partition([5, 1])", ValueError, "groups isolate"),
    ("c.partition([1, 2], [2, 3])", ValueError, "groups"),
    ("c.partition([5, 1], [2, 3])", UsageWarning, "[4] cut("),
    ("c.partition('leader', [1, 2, 3])", UsageWarning, "[4] cut("),
    ("c.partition('leader', [1, 2, 3, 4, 5])", WORKS, ""),
    ("c.at(500, el.actions.partition('leader', [1, 2, 3, 4]))", WORKS, ""),
    ("el.Cluster(el.Raft(3), actions=[el.actions.partition(1, 2)])", UsageWarning, "[3]"),
    ("c.at(500, el.actions.partition([1], [2, 3]))", UsageWarning, "[4, 5]"),
    ("c.isolate([1, 2]); c.partition([1, 2, 3], [4, 5])", UsageWarning, "heal("),
    ("c.heal(1)", ValueError, "sender receiver"),
    ("c.set_link(1, 2, loss_probability=0.5)", ValueError, "Link(loss_probability="),
    ("c.act(el.actions.crash)", ValueError, "el.actions.crash(1)"),
    ("c.at(500, c.crash('leader'))", ValueError, "el.actions.crash"),
    ("c.at(500, lambda: c.crash('leader'))", ValueError, "el.actions.crash"),
    ("c.at(100, el.actions.crash(1))", ValueError, "at_ms"),
    # Calls without effect
    ("new.crash('leader')", UsageWarning, "run_until_leader("),
    ("c.crash(1); c.crash(1)", UsageWarning, "restart("),
    ("c.crash(1, lose_disk=True)", UsageWarning, "restart_after_ms"),
    ("c.restart(1)", UsageWarning, "crash("),
    ("c.restart('random')", UsageWarning, "restart"),
    ("c.crash('leader'); c.restart('leader')", UsageWarning, "crash('leader').node"),
    ("c.pause('leader'); c.resume('leader')", UsageWarning, "pause('leader').node"),
    ("c.pause(1); c.pause(1)", UsageWarning, "resume("),
    ("c.pause(1); c.restart(1)", UsageWarning, "resume("),
    ("c.crash(1); c.resume(1)", UsageWarning, "restart("),
    ("c.resume(1)", UsageWarning, "pause("),
    ("c.crash(1); c.heal()", UsageWarning, "restart("),
    ("c.cut(1, 2); c.heal(2, 1)", UsageWarning, "heal()"),
    ("c.cut(1, 2); c.cut(1, 2)", UsageWarning, "heal("),
    ("c.cut()", UsageWarning, "at_random"),
    ("c.isolate(1); c.isolate(1)", UsageWarning, "heal("),
    ("c.crash(1); c.command(1, 'Read')", UsageWarning, "restart("),
    ("c.set_link(el.Link())", UsageWarning, "set_link"),
    ("c.set_clock(1, drift_ppm=0)", UsageWarning, "set_clock"),
    ("c.set_disk(1, 0)", UsageWarning, "set_disk"),
    ("c.slow(1, 0)", UsageWarning, "slow"),
    ("c.set_options(1, pre_vote=True); c.set_options(1, pre_vote=True)", UsageWarning, "set_opt"),
    ("c.tick(1, 0)", UsageWarning, "tick"),
    ("c.delay('HeartbeatReply', 0)", UsageWarning, "delay"),
    ("c.send('Heartbeat', 1, 1)", UsageWarning, "send"),
    # Running
    ("c.run(100)", ValueError, "until run_for(100)"),
    ("c.run(1000); c.run(1000)", UsageWarning, "run_for(1000)"),
    ("c.run_for('1s')", ValueError, "ms"),
    ("c.run_for(datetime.timedelta(seconds=1))", ValueError, "ms"),
    ("c.run(until=lambda: c.now > 500)", ValueError, "until lambda cluster"),
    ("c.run(until=c.leader != 5)", ValueError, "until lambda"),
    ("c.run(until='leader')", ValueError, "until run_until_leader"),
    ("c.run_until_leader(True)", ValueError, "within_ms"),
    ("c.isolate('leader'); c.run_until_leader()", UsageWarning, "run_until_new_leader"),
    ("c.pause('leader'); c.run_until_leader() != 5", WORKS, ""),
    ("new.undo(5)", ValueError, "events seek("),
    # Attributes
    ("c.run_until_leader().term == c.node(1).term == 1", WORKS, ""),
    ("c.run_until_leader() == c.leader == c.node(1).voted_for", WORKS, ""),
    ("c.nodes[1].node == c.node(1)['node'] == 1", WORKS, ""),
    ("c.metrics.split_votes == 0", WORKS, ""),
    ("el.presets.etcd is el.presets['etcd']", WORKS, ""),
    ("c.trace[0] == list(c.trace)[0]", WORKS, ""),
    ("c.kill(1)", AttributeError, "'crash'"),
    ("c.run_untill_leader()", AttributeError, "'run_until_leader'"),
    ("c.time", AttributeError, "'now'"),
    ("c.events", AttributeError, "'event_count'"),
    ("c.save('x')", AttributeError, "trace.save"),
    ("c.to_pandas()", AttributeError, "trace.to_frame"),
    ("c.split_votes", AttributeError, "metrics["),
    ("c[1]", TypeError, "nodes"),
    ("list(c)", TypeError, "nodes"),
    ("c.nodes[0]", KeyError, "label"),
    ("c.metrics()", TypeError, "metrics"),
    ("c.nodes()", TypeError, "nodes"),
    ("c.trace()", TypeError, "trace"),
    ("c.metrics.split_vote", AttributeError, "'split_votes'"),
    ("c.metrics['failover']", ValueError, "'failovers'?"),
    ("c.metrics['failovers'][0]", IndexError, "failovers[0]"),
    ("c.step().time", AttributeError, "'at_ms'"),
    ("c.pending[0].type", AttributeError, "'kind'"),
    ("c.node(1).is_leader", AttributeError, "'role'"),
    ("c.node(1).votedFor", AttributeError, "'voted_for'"),
    ("c.run_until_leader().id", AttributeError, "'node'"),
    ("c.crash(1); c.crash(2); c.crash(5); c.run_until_leader().node", AttributeError, "needs 3"),
    ("c.trace.to_pandas()", AttributeError, "'to_frame'"),
    ("c.trace.to_csv('a.csv')", AttributeError, "to_frame().to_csv"),
    ("el.Raft(5).run()", AttributeError, "Cluster(protocol).run"),
    ("el.Raft(5).pre_vote", AttributeError, "options["),
    ("el.raft(5)", AttributeError, "'Raft'"),
    ("el.ZooKeeper", AttributeError, "'Zab' 'ZkRecipe'"),
    ("el.crash('leader')", AttributeError, "actions.crash cluster.crash"),
    ("el.Bounds", AttributeError, "checker.Bounds"),
    ("el.actions.kill", AttributeError, "'crash'"),
    ("el.checker.Bound", AttributeError, "'Bounds'"),
    ("el.delays.uniform", AttributeError, "min_ms max_ms"),
    ("el.protocols.Raft", AttributeError, "electionlab.Raft"),
    # Files
    ("c.trace.save('run.html')", ValueError, "path to_html"),
    ("c.trace.save('nowhere/run.jsonl')", OSError, "nowhere"),
    ("c.trace.to_html()", ValueError, "path"),
    ("c.plot('run.png')", ValueError, "savefig"),
    # Sweeps
    ("el.sweep(el.Raft(5), election_timeout_ms=[(150, 300)])", ValueError, "over="),
    ("el.sweep(el.Raft(5), {'loss_probability': [0]})", ValueError, "network.loss_probability"),
    ("el.sweep(el.Raft(5), {'nodes': 3})", ValueError, "over list"),
    ("el.sweep(el.Raft(5), experiment='leader_crash')", ValueError, "leader_crash()"),
    ("el.sweep(el.Raft(5), experiment=el.experiments.pause).points[0].kind == 'pause'", WORKS, ""),
    ("el.sweep(el.Raft(5), trials=1e2)", ValueError, "trials"),
    ("never_elects()[0].estimate('agreed_ms')", UsageWarning, "agreed_ms 7 horizon_ms [(150,"),
    ("never_elects().estimates('agreed_ms')", UsageWarning, "agreed_ms 7 horizon_ms"),
    ("never_elects().to_frame()", UsageWarning, "7 horizon_ms"),
    ("swept().estimate('agreed_ms')", ValueError, "point at( estimates("),
    ("swept().ecdf('agreed_ms')", ValueError, "point at("),
    ("swept()['agreed_ms']", ValueError, "point at("),
    ("swept().at(nodes=3)['agreed_ms'].shape == (5,)", WORKS, ""),
    ("len(swept()) == len(list(swept())) == 2", WORKS, ""),
    ("swept().at(nodes=4)", ValueError, "[3, 5]"),
    ("swept().column('until_agreed_ms')", ValueError, "'agreed_ms'?"),
    ("swept().estimates('agreed_ms', 99)", ValueError, "statistic p99"),
    ("swept().plot_cdf()", AttributeError, "plot_ecdf"),
    ("swept().save('s.parquet')", AttributeError, "to_parquet"),
    ("swept().to_csv('s.csv')", AttributeError, "to_frame().to_csv"),
    ("swept().mean()", AttributeError, "estimate"),
    ("swept().agreed_ms", AttributeError, "column("),
    # Checks
    ("el.check(c)", ValueError, "protocol"),
    ("el.check(el.Raft(2), crashes=1)", ValueError, "faults=el.checker.Budget(crashes=...)"),
    ("el.check(el.Raft(2), {'mine': lambda state: False}).violated", WORKS, ""),
    ("bool(checked())", UsageWarning, "proved violated"),
    ("checked().ok", AttributeError, "proved violated"),
    ("checked().trace", AttributeError, "counterexample"),
    ("not checked(lambda state: state.nodes[0].role != '').violated", WORKS, ""),
    ("checked(lambda state: all(m.kind for m in state.messages))", RuntimeError, '["kind"]'),
]
# fmt: on


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("code", "outcome", "names"), MISTAKES, ids=[m[0] for m in MISTAKES])
def test_a_mistake_works_or_is_explained(
    code: str,
    outcome: type[Exception] | None,
    names: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(tmp_path)
    new = el.Cluster(el.Raft(5), seed=7)
    c = new.fork()
    c.run_until_leader(agreed=True)
    scope = {**globals(), "np": np, "sys": sys, "datetime": datetime, "new": new, "c": c}
    *before, last = code.split("; ")
    exec("; ".join(before), scope)
    if outcome is WORKS:
        assert eval(last, scope)
        return
    with pytest.raises(outcome) as raised:
        exec(last, scope)
    assert [name for name in names.split() if name not in str(raised.value)] == []


# --- warnings -------------------------------------------------------------------------------------


@pytest.mark.parametrize("labels", [["carol", "alice", "bob"], [0, 7, 3]])
def test_a_warning_shows_the_label_and_points_at_the_callers_line(labels: list[Any]) -> None:
    cluster = el.Cluster(el.Raft(labels), seed=1)
    cluster.crash(labels[0])
    with pytest.warns(UsageWarning, match=f"node {labels[0]} ") as caught:
        cluster.crash(labels[0])
    assert [warning.filename for warning in caught] == [__file__]
    with pytest.warns(UsageWarning, match=repr(labels[0])):
        cluster.partition(labels[1], labels[2])


def test_scheduled_and_replayed_actions_do_not_warn() -> None:
    never = el.actions.restart(1)
    scheduled = [el.actions.at(5, never), el.actions.at_random(never, every_ms=20)]
    cluster = el.Cluster(el.Raft(3), seed=1, actions=scheduled)
    cluster.when(never, role="leader")
    cluster.run(until=500)
    with pytest.warns(UsageWarning):
        cluster.act(never)
    assert cluster.fault_report["actions"]["restart"]["effective"] == 0
    cluster.seek(0)
    cluster.seek(cluster._last_event)
    assert pickle.loads(pickle.dumps(cluster)).trace.replay().now == 500


def test_a_command_that_waits_for_a_busy_node_does_not_warn() -> None:
    machine = el.Machine(write_delay_ms=5)
    cluster = el.Cluster(el.RaftLog(1), initial_leader=1, machine=machine, seed=1)
    cluster.run(until=20)
    for value in range(3):
        cluster.command(1, "Propose", value=value)
    assert cluster.fault_report["actions"]["command"]["effective"] < 3


def test_the_packages_own_calls_do_not_warn() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    exec("cluster.heal()", {"__name__": "electionlab.classroom.stories", "cluster": cluster})


def test_a_run_warns_if_the_default_limit_cuts_it_short(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cluster_module, "DEFAULT_MAX_EVENTS", 50)
    cluster = el.Cluster(el.Raft(3), seed=1)
    with pytest.warns(UsageWarning, match="max_events"):
        cluster.run_for(10_000, max_events=50)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        cluster.run_for(10_000, max_events=49)


def test_an_attribute_error_inside_a_property_is_not_hidden() -> None:
    class Mine(el.Cluster):
        @property
        def broken(self) -> Any:
            return self.now.inner  # type: ignore[attr-defined]

    with pytest.raises(AttributeError, match="inner"):
        _ = Mine(el.Raft(3)).broken


@pytest.mark.parametrize(
    ("make", "argument", "value"),
    [
        (lambda **given: el.Zab(3, **given), "histories", [(1, 1, 1, 1)] * 3),
        (lambda **given: el.FloodMax(3, **given), "edges", [(1, 2, 3)]),
        (lambda **given: el.Raft(3, **given), "election_timeout_ms", (100, 200, 300)),
        (el.Network, "one_way_delay_ms", (1, 2, 3)),
        (el.Network, "links", {(1, 2, 3): el.Link()}),
    ],
)
def test_a_list_that_is_longer_than_its_record_is_refused(
    make: Any, argument: str, value: Any
) -> None:
    with pytest.raises(ValueError, match=f"^{argument}="):
        make(**{argument: value})


# --- initial logs ---------------------------------------------------------------------------------


@pytest.mark.parametrize("raft", [el.Raft, el.RaftLog])
@pytest.mark.parametrize(
    ("logs", "winners"),
    [([[1, 1, 1, 1], [1, 1, 2], [1, 1, 2]], [2, 3]), ([[1, 1], [1, 2], [1]], [1, 2])],
)
def test_both_rafts_read_a_log_as_the_terms_of_its_entries(
    raft: Any, logs: list[list[int]], winners: list[int]
) -> None:
    def wins(node: int) -> bool:
        cluster = el.Cluster(raft(3, logs=logs), seed=1)
        cluster.deliver_all()
        assert {each.epoch for each in cluster.nodes.values()} == {2}
        cluster.fire(node, "election")
        cluster.deliver_all()
        return cluster.leader == node

    assert [node for node in (1, 2, 3) if wins(node)] == winners


@pytest.mark.parametrize("raft", [el.Raft, el.RaftLog])
@pytest.mark.parametrize(
    "options",
    [
        {"logs": [[1, 2], [1, 1, 2], [1]]},  # term 2 begins at two indexes
        {"logs": [[1, 3], [2, 3], [1]]},  # term 3 begins after two different entries
        {"logs": [[1, 1], [1, 1], [1, 2]]},  # a majority had newer logs than the leader of term 2
        {"logs": [[1, 2], [1], [1]], "terms": [2, 1, 1]},  # no majority has voted in term 2
    ],
    ids=repr,
)
def test_logs_that_raft_cannot_produce_must_be_asked_for(raft: Any, options: Any) -> None:
    with pytest.raises(ValueError, match=r"logs=.*allow_impossible"):
        raft(3, **options)
    assert raft(3, **options, allow_impossible=True).options["logs"] == options["logs"]


def test_a_later_leader_may_have_restored_the_entries_of_an_older_term() -> None:
    assert el.Raft(3, logs=[[1, 1], [1, 1], [1, 2]], terms=[3, 3, 2])


def test_histories_that_zab_cannot_produce_must_be_asked_for() -> None:
    histories = [(2, 2, 1), (1, 1, 4), (1, 1, 4)]
    with pytest.raises(ValueError, match=r"histories=.*allow_impossible"):
        el.Zab(3, histories=histories)
    assert el.Zab(3, histories=histories, allow_impossible=True)


def test_a_restart_before_the_start_says_so() -> None:
    with pytest.warns(el.types.UsageWarning, match="node 1 has not started"):
        el.Cluster(el.Raft(3)).restart(1)


@pytest.mark.parametrize("name", ["transfer_leadership", "handover"])
def test_a_guessed_method_points_to_the_command(name: str) -> None:
    with pytest.raises(AttributeError, match=r"command.*TransferLeadership.*to="):
        getattr(el.Cluster(el.Raft(3)), name)


def test_get_warns_of_an_unknown_metric_unless_it_has_a_default() -> None:
    metrics = el.Cluster(el.Raft(3)).metrics
    assert (metrics.get("no_leader_ms"), metrics.get("typo", 7)) == (0, 7)
    with pytest.warns(el.types.UsageWarning, match="no_leader_ms"):
        metrics.get("no_leader")


@pytest.mark.parametrize(
    ("protocol", "action"),
    [
        (el.ChangRoberts(5), el.actions.cut(2, 1)),
        (el.Franklin(5), el.actions.at(5, el.actions.cut(1, 3))),
        (
            el.FloodMax(list("abcd"), topology="line"),
            el.actions.cut("d", ["a", "b"], both_ways=True),
        ),
    ],
)
def test_cutting_links_that_a_graph_lacks_warns(protocol: Any, action: Any) -> None:
    with pytest.warns(el.types.UsageWarning, match="no link"):
        el.Cluster(protocol).act(action)


def test_cutting_a_link_that_may_carry_messages_does_not_warn() -> None:
    el.Cluster(el.ChangRoberts(5)).cut(2, 1, both_ways=True)
    el.Cluster(el.Franklin(5)).cut(2, [1, 4])
    el.Cluster(el.Ring(5)).cut(5, 2)
    el.Cluster(el.Ring(5), resource=el.Resource()).cut(5, 2)
