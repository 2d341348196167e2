"""Raft's election timeouts as data, and as a policy in Python."""

from __future__ import annotations

import collections
import dataclasses
import multiprocessing
import pickle
import warnings
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy import stats

import electionlab as el
from electionlab.debugger.session import Session

COLD = el.experiments.cold_start(until="elected")
TICKS = {"tick_ms": 10, "leader_stickiness": True, "stickiness_by_ticks": True}

AT_ONCE = el.experiments.leader_crash(warm_up_ms=0)


def timeouts_of(cluster: el.Cluster, node: int, count: int) -> list[float]:
    """The next lengths of a node's election timeout, if it hears from nobody."""
    cluster.isolate(node)
    times = [cluster.now]
    while len(times) <= count:
        event = cluster.step()
        assert event is not None
        if event.kind == "timer" and event.node == node:
            times.append(cluster.now)
    return [round(float(gap), 6) for gap in np.diff(times)]


def eventful(protocol: Any, **settings: Any) -> el.Cluster:
    """A run with losses, crashes and partitions."""
    faults = [
        el.actions.at_random(
            el.actions.crash("leader"), every_ms=900, repair_after_ms=el.delays.exponential(400)
        ),
        el.actions.at_random(
            el.actions.partition(), every_ms=1500, repair_after_ms=el.delays.exponential(600)
        ),
    ]
    network = el.Network(one_way_delay_ms=(1, 30), loss_probability=0.05)
    cluster = el.Cluster(protocol, network=network, actions=faults, seed=3, **settings)
    cluster.run(4000)
    return cluster


def rows(cluster: el.Cluster) -> list[str]:
    return list(cluster.trace._row_lines(0))


# --- as data --------------------------------------------------------------------------------------


def test_a_timeout_has_the_given_distribution() -> None:
    raft = el.Raft(1, election_timeout_ms=el.delays.exponential(40, min_ms=150))
    times = el.sweep(raft, experiment=COLD, trials=4000).column("elected_ms")
    assert stats.kstest(times, stats.expon(150, 40).cdf).pvalue > 0.001


@pytest.mark.parametrize(
    "delay",
    [
        el.delays.normal(200, 40, min_ms=150),
        el.delays.lognormal(50, 1, min_ms=150),
        el.delays.pareto(50, 2, min_ms=150),
        el.delays.hyperexponential(20, 200, 0.3, min_ms=150),
        el.delays.empirical([150, 160, 400]),
        el.delays.percentiles({50: 160, 99: 400}, min_ms=150),
        el.delays.histogram({200: 50, 400: 100}, min_ms=150),
    ],
    ids=lambda delay: delay.spec["kind"],
)
def test_every_distribution_can_be_a_timeout(delay: el.delays.Delay) -> None:
    raft = el.Raft(1, election_timeout_ms=delay)
    assert repr(raft) == f"Raft(nodes=1, election_timeout_ms=el.delays.{delay!r})"
    times = el.sweep(raft, experiment=COLD, trials=1000).column("elected_ms")
    assert times.min() >= 150
    assert stats.ks_2samp(times, delay.sample_ms(1000, seed=1)).statistic < 0.09


@pytest.mark.parametrize("make", [el.Raft, el.RaftLog])
@pytest.mark.parametrize("pre_vote", [False, True])
def test_each_attempt_has_its_timeout_until_a_leader_is_heard(make: Any, pre_vote: bool) -> None:
    attempts = [(20, 20), (40, 40), (70, 70)]
    own = {3: {"election_timeout_ms": 200, "candidate_timeout_ms": attempts}}
    cluster = el.Cluster(make(3, pre_vote=pre_vote), options=own, initial_leader=1, seed=1)
    # The first timer starts when the heartbeat of time 0 arrives.
    assert timeouts_of(cluster, 3, 5) == [7.5 + 200, 20, 40, 70, 70]
    cluster.heal()
    cluster.run_for(2000)
    if cluster.node(3).role == "leader":
        cluster.command(3, "TransferLeadership", to=1)
        cluster.run_for(500)
    assert timeouts_of(cluster, 3, 3)[1:] == [20, 40]


@pytest.mark.parametrize(
    ("given", "meant"),
    [(30, [[30, 30]]), ((20, 40), [[20, 40]]), ([20, 40], [[20, 40]]), ([(20, 40)], [[20, 40]])],
)
def test_two_numbers_are_one_range(given: Any, meant: Any) -> None:
    assert el.Raft(3, candidate_timeout_ms=given).options["candidate_timeout_ms"] == meant


@pytest.mark.parametrize(
    ("options", "named"),
    [
        ({"candidate_timeout_ms": [20, 40, 80]}, "candidate_timeout_ms"),
        ({"candidate_timeout_ms": [20, (40, 80)]}, "candidate_timeout_ms"),
        ({"candidate_timeout_ms": (0, 10)}, "candidate_timeout_ms"),
        ({"election_timeout_ms": el.delays.normal(200, 20)}, "election_timeout_ms.*min_ms"),
        ({"candidate_timeout_ms": (20, 40), "backoff_limit_ms": 900}, "backoff_limit_ms"),
        (
            {"election_timeout_ms": el.delays.pareto(9, 2, min_ms=99), "timeout_policy": "rounded"},
            "election_timeout_ms.*redrawn",
        ),
    ],
)
def test_timeouts_that_cannot_work_are_refused(options: dict[str, Any], named: str) -> None:
    with pytest.raises(ValueError, match=named):
        el.Raft(3, **options)


def test_timeouts_as_data_survive_a_saved_trace(tmp_path: Path) -> None:
    skewed = el.delays.lognormal(60, 0.5, min_ms=150)
    raft = el.RaftLog(5, election_timeout_ms=skewed, candidate_timeout_ms=[(20, 40), skewed])
    cluster = eventful(raft, options={2: {"candidate_timeout_ms": skewed}})
    cluster.set_options(3, election_timeout_ms=el.delays.exponential(9, min_ms=120))
    cluster.run_for(500)
    cluster.trace.save(tmp_path / "run.jsonl")
    assert el.Trace.load(tmp_path / "run.jsonl").replay()._fingerprint == cluster._fingerprint


def test_the_checker_finds_the_same_states_for_any_distribution() -> None:
    def states(**options: Any) -> int:
        return el.check(el.Raft(2, **options), bounds=el.checker.Bounds(depth=8)).states

    skewed = el.delays.exponential(50, min_ms=150)
    assert states(election_timeout_ms=skewed, candidate_timeout_ms=(20, 40)) == states()


# --- in Python ------------------------------------------------------------------------------------


@dataclasses.dataclass
class Fixed(el.TimeoutPolicy):
    result: Any = (150, 300)
    drawn: str = "redrawn"

    def timeout(self, state: Any, node: Any) -> Any:
        return self.result


class Diary(el.TimeoutPolicy):
    """Keeps all that a node is told, and lets it decide the timeouts."""

    def initial_state(self) -> Any:
        return {"seen": [], "asked": collections.deque(maxlen=50)}

    def observe(self, state: Any, seen: Any) -> None:
        state["seen"].append([seen.kind, seen.peer, seen.role, seen.term, seen.delay_ms])

    def timeout(self, state: Any, node: Any) -> Any:
        state["asked"].append([node.role, node.failed_attempts, node.label, node.rank, node.random])
        return 150 + len(state["seen"]) % 7 + 100 * node.random, 300


def diary(cluster: el.Cluster, node: Any, part: str = "seen") -> list[list[Any]]:
    return list(cluster.node(node).memory["timeout_policy"][part])


@pytest.mark.parametrize("make", [el.Raft, el.RaftLog])
@pytest.mark.parametrize(
    ("drawn", "options"),
    [
        ("redrawn", {}),
        ("redrawn", {"pre_vote": True, "check_quorum": True, "retry_interval_ms": 20}),
        ("redrawn", {"reads": "lease", "non_voters": [5]}),
        ("redrawn", {"priorities": [1, 50, 100, 0, 100], "priority_takeover": True}),
        ("redrawn", {"failure_detector": True, "leader_stickiness": True}),
        ("quantised_per_term", {**TICKS, "pre_vote": True, "check_quorum": True}),
        ("last_contact", {"pre_vote": True, "check_quorum": True}),
    ],
)
def test_a_policy_that_returns_the_range_gives_the_built_in_run(
    make: Any, drawn: str, options: dict[str, Any]
) -> None:
    built_in = rows(eventful(make(5, timeout_policy=drawn, **options)))
    for result in ((150, 300), None):
        assert rows(eventful(make(5, timeout_policy=Fixed(result, drawn), **options))) == built_in


def test_a_policy_works_with_a_workload_and_in_a_large_cluster() -> None:
    settings = {"resource": el.Resource()}
    trace = eventful(el.Raft(5, timeout_policy=Fixed((200, 250))), **settings).trace
    same = eventful(el.Raft(5, election_timeout_ms=(200, 250)), **settings)
    assert list(trace._row_lines(0)) == rows(same)
    large = el.Cluster(el.Raft(70, timeout_policy=Fixed((500, 900))), seed=1)
    assert large.run_until_leader()
    assert large.now > 500


@pytest.mark.parametrize("make", [el.Raft, el.RaftLog])
def test_a_policy_sees_an_election_by_the_labels_of_the_nodes(make: Any) -> None:
    protocol = make(["c", "a", "b"], pre_vote=True, timeout_policy=Diary())
    cluster = el.Cluster(protocol, network=el.Network(one_way_delay_ms=4), seed=1)
    cluster.run(1)
    cluster.set_timer("b", "election", 10)
    cluster.run(34)
    assert diary(cluster, "b") == [
        ["timed_out", None, "follower", 0, None],
        ["granted", "a", "pre_candidate", 1, 4],
        ["granted", "a", "candidate", 1, 4],
        ["won", "a", "candidate", 1, 4],
    ]
    assert diary(cluster, "c")[:3] == [
        ["newer_term", "b", "follower", 1, 4],
        ["voted", "b", "follower", 1, 4],
        ["heartbeat", "b", "follower", 1, 4],
    ]
    assert [asked[:4] for asked in diary(cluster, "b", "asked")] == [
        [role, 0, "b", 2] for role in ("follower", "pre_candidate", "candidate")
    ]


def test_a_policy_sees_refusals_failed_attempts_and_a_deposed_leader() -> None:
    raft = el.Raft(3, logs=[[1], [1], []], check_quorum=True, timeout_policy=Diary())
    cluster = el.Cluster(raft, seed=1)
    cluster.run(1)
    for _ in range(3):
        cluster.fire(3, "election")
        cluster.run_for(30)
    assert [seen[0] for seen in diary(cluster, 3)] == ["timed_out", "refused", "refused"] * 3
    assert [asked[1] for asked in diary(cluster, 3, "asked")] == [0, 0, 1, 2]
    leader = cluster.run_until_leader().node
    cluster.isolate(leader)
    cluster.run(lambda c: c.node(leader).role != "leader")
    assert diary(cluster, leader)[-1][:3] == ["stepped_down", None, "leader"]


@pytest.mark.parametrize("make", [el.Raft, el.RaftLog])
def test_a_crash_resets_the_state(make: Any) -> None:
    cluster = el.Cluster(make(3, timeout_policy=Diary()), initial_leader=1, seed=1)
    cluster.run(200)
    first = diary(cluster, 2, "asked")[0]
    assert diary(cluster, 2)
    cluster.crash(2)
    cluster.restart(2)
    assert diary(cluster, 2) == []
    assert diary(cluster, 2, "asked") != [first]


def test_observe_can_restart_the_timer() -> None:
    class Patient(el.TimeoutPolicy):
        def observe(self, state: Any, seen: Any) -> Any:
            return np.bool_(seen.kind == "refused")

    options = {"logs": [[1], []], "election_timeout_ms": 200, "candidate_timeout_ms": 60}
    raft = el.Raft(2, timeout_policy=Patient(), **options)
    cluster = el.Cluster(raft, network=el.Network(one_way_delay_ms=5), seed=1)
    cluster.run(1)
    cluster.fire(2, "election")
    cluster.run(lambda c: c.node(2).epoch == 3)
    assert cluster.now == 1 + 10 + 60


def test_undo_forks_and_pickles_have_their_own_state() -> None:
    cluster = eventful(el.RaftLog(5, timeout_policy=Diary()))
    events, before = cluster.event_count, cluster._fingerprint
    copies = [cluster.fork(), pickle.loads(pickle.dumps(cluster))]
    cluster.run_for(1000)
    for copy in copies:
        assert copy._fingerprint == before
        copy.run_for(1000)
        assert copy._fingerprint == cluster._fingerprint
    after, last = cluster._fingerprint, cluster.event_count
    cluster.seek(events)
    cluster.run(5000)
    assert (cluster._fingerprint, cluster.event_count) == (after, last)


def test_a_saved_trace_replays_only_with_its_policy(tmp_path: Path) -> None:
    raft = el.Raft(5, timeout_policy=Diary())
    cluster, path = eventful(raft), tmp_path / "run.jsonl"
    cluster.trace.save(path)
    assert el.Trace.load(path, protocol=raft).replay()._fingerprint == cluster._fingerprint
    with pytest.warns(UserWarning, match=r"read-only.*timeout_policy=Diary\(\)"):
        assert el.Trace.load(path).hash == cluster.trace.hash


def test_the_debugger_shows_the_state_but_its_page_cannot_continue_the_run() -> None:
    cluster = el.Cluster(el.Raft(3, timeout_policy=Diary()), seed=1)
    cluster.run(400)
    assert cluster.options["timeout_policy"] == Diary()
    session = Session(cluster)
    assert "newer_term" in str(session.answer({"do": "state"}))
    assert session.saved().why_replay


def test_random_numbers_are_uniform_and_follow_the_seed() -> None:
    class Drawing(el.TimeoutPolicy):
        def timeout(self, state: Any, node: Any) -> Any:
            return 100 + 50 * node.random

    def times(seed: int) -> Any:
        raft = el.Raft(1, timeout_policy=Drawing())
        return el.sweep(raft, experiment=COLD, trials=1000, seed=seed).column("elected_ms")

    assert stats.kstest(times(1), stats.uniform(100, 50).cdf).pvalue > 0.001
    assert (times(1) == times(1)).all()
    assert (times(1) != times(2)).all()


@pytest.mark.parametrize(
    "result", [200, np.float32(200), [160, 200.5], np.array([160, 200])], ids=repr
)
def test_a_policy_can_return_all_that_the_option_accepts(result: Any) -> None:
    as_data = eventful(el.Raft(3, election_timeout_ms=result))
    assert rows(eventful(el.Raft(3, timeout_policy=Fixed(result)))) == rows(as_data)


def test_a_policy_can_return_a_distribution() -> None:
    heavy = el.delays.pareto(9, 2, min_ms=160)
    as_data = eventful(el.Raft(3, election_timeout_ms=heavy)).trace._columns
    returned = eventful(el.Raft(3, timeout_policy=Fixed(heavy))).trace._columns
    assert (returned["kind"] == as_data["kind"]).all()
    # The option draws from a table, which is exact to a millionth.
    assert returned["time_ns"] == pytest.approx(as_data["time_ns"], rel=1e-6)


@pytest.mark.parametrize(
    "result",
    [0, -1, 1e10, float("nan"), True, "200", (300, 150), (1, 2, 3), {}, el.delays.exponential(9)],
    ids=repr,
)
def test_a_bad_timeout_is_refused(result: Any) -> None:
    with pytest.raises(ValueError, match=r"^timeout_policy\.timeout\(\)="):
        el.Cluster(el.Raft(3, timeout_policy=Fixed(result))).run(10)


def test_mistakes_in_a_policy_are_named() -> None:
    class Returns(el.TimeoutPolicy):
        def observe(self, state: Any, seen: Any) -> Any:
            return state

    class Assigns(el.TimeoutPolicy):
        def observe(self, state: Any, seen: Any) -> None:
            self.count = 1

    with pytest.raises(ValueError, match=r"observe\(\)=\{\}"):
        el.Cluster(el.Raft(3, timeout_policy=Returns())).run(500)
    with pytest.raises(AttributeError, match=r"self\.count"):
        el.Cluster(el.Raft(3, timeout_policy=Assigns())).run(500)
    for wrong in (Diary, el.TimeoutPolicy(), lambda state, node: 200):
        with pytest.raises(ValueError, match=r"^timeout_policy="):
            el.Raft(3, timeout_policy=wrong)
    with pytest.raises(ValueError, match="drawn = "):
        el.presets["etcd"].make(nodes=3, timeout_policy=Diary())
    with pytest.raises(ValueError, match="the same at all nodes"):
        el.Cluster(el.Raft(3), options={1: {"timeout_policy": Diary()}})
    with pytest.raises(ValueError, match=r"^timeout_policy=.*checker"):
        el.check(el.Raft(3, timeout_policy=Diary()))
    with pytest.raises(ValueError, match="timeout_policy"):
        el.Bully(3, timeout_policy=Diary())


def test_an_error_in_a_policy_reaches_the_caller_and_undoes_the_event() -> None:
    class Broken(el.TimeoutPolicy):
        def observe(self, state: Any, seen: Any) -> None:
            state["touched"] = True
            raise ZeroDivisionError(seen.kind)

    raft = el.Raft(3, timeout_policy=Broken())
    cluster = el.Cluster(raft, seed=1)
    with pytest.raises(ZeroDivisionError, match="timed_out"):
        cluster.run(500)
    assert [(n.epoch, n.memory["timeout_policy"]) for n in cluster.nodes.values()] == [
        (0, None)
    ] * 3
    with pytest.raises(ZeroDivisionError):
        el.sweep(raft, experiment=AT_ONCE, trials=10)


@pytest.mark.parametrize(
    ("drawn", "options"),
    [("redrawn", {"leader_stickiness": True}), ("quantised", TICKS), ("last_contact", {})],
)
def test_short_timeouts_are_not_held_up_by_withheld_votes(drawn: str, options: Any) -> None:
    """The failovers equal those of a cluster whose minimum is as short as the policy's."""
    shared = {"pre_vote": True, "heartbeat_interval_ms": 50, **options}
    policy = Fixed((100, 200), drawn)
    tuned = el.Raft(5, election_timeout_ms=(1000, 2000), timeout_policy=policy, **shared)
    short = el.Raft(5, election_timeout_ms=(100, 200), timeout_policy=drawn, **shared)
    assert rows(eventful(tuned)) == rows(eventful(short))


def test_a_timeout_that_would_break_a_lease_is_refused() -> None:
    with pytest.raises(ValueError, match=r"reads='lease'.*150"):
        el.Cluster(el.Raft(3, reads="lease", timeout_policy=Fixed((100, 200)))).run(10)


def test_a_resigning_leader_still_tells_its_successor_when_to_run() -> None:
    cluster = el.Cluster(el.RaftLog(3, timeout_policy=Fixed((900, 999))), initial_leader=1, seed=1)
    cluster.run(100)
    cluster.command(1, "Resign")
    cluster.run_for(100)
    assert cluster.leader not in (None, 1)


def swept(**settings: Any) -> Any:
    over = {"timeout_policy": ["redrawn", Fixed(), Fixed((150, 160)), Diary()]}
    return el.sweep(
        el.Raft(5), over, experiment=AT_ONCE, trials=50, common_random_numbers=True, **settings
    )


def test_policies_can_be_swept_and_their_trials_opened() -> None:
    result = swept()
    times = [result.column("agreed_ms", point=point) for point in range(4)]
    assert (times[0] == times[1]).all()
    assert (times[0] != times[2]).all()
    assert result.digest == swept(threads=1).digest
    assert result.cluster(3, 7).node(1).memory["timeout_policy"] is None


def test_the_code_of_a_policy_is_in_the_id_of_a_point_but_not_in_its_seed() -> None:
    def version(ms: int) -> Any:
        class Mine(el.TimeoutPolicy):
            def timeout(self, state: Any, node: Any) -> Any:
                return ms

        return el.sweep(el.Raft(1, timeout_policy=Mine()), experiment=COLD, trials=2).points[0]

    assert version(100).id == version(100).id != version(900).id
    assert version(100).seed == version(900).seed


@pytest.mark.slow
def test_a_sweep_of_policies_is_the_same_in_other_processes_and_on_dask() -> None:
    from distributed import Client

    with ProcessPoolExecutor(1, mp_context=multiprocessing.get_context("spawn")) as pool:
        assert swept(executor=pool).digest == swept().digest
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        with Client(n_workers=1, processes=False, dashboard_address=None) as client:
            assert swept(executor=client).digest == swept().digest


def test_a_policy_does_not_silently_remove_the_rule_of_a_preset() -> None:
    preset = el.presets["hashicorp_raft"]
    raft = preset.make(3)
    with pytest.raises(ValueError, match="drawn = 'last_contact'"):
        preset.make(3, timeout_policy=Fixed(None))
    with pytest.raises(ValueError, match="drawn = 'last_contact'"):
        el.sweep(raft, over={"timeout_policy": [Fixed(None)]})
    assert raft.replace(timeout_policy="redrawn").replace(timeout_policy=Fixed(None))
    both = {"timeout_policy": ["last_contact", Fixed(None, "last_contact")]}
    without, with_policy = el.sweep(
        raft, both, experiment=AT_ONCE, trials=20, common_random_numbers=True
    )
    assert (without["agreed_ms"] == with_policy["agreed_ms"]).all()


class Calls(el.TimeoutPolicy):
    def __init__(self, rule: Any, data: Any = None) -> None:
        self.rule, self.data = rule, data

    def timeout(self, state: Any, node: Any) -> Any:
        return self.rule(self.data)


@pytest.mark.parametrize(
    ("data", "rule"),
    [(np.random.default_rng(1), lambda rng: rng.uniform(150, 300)), ([], lambda a: a.append(1))],
)
def test_a_sweep_warns_if_its_trials_change_the_shared_policy(data: Any, rule: Any) -> None:
    with pytest.warns(el.types.UsageWarning, match=r"self\.data of Calls") as caught:
        el.sweep(el.Raft(3, timeout_policy=Calls(rule, data)), trials=3)
    assert caught[0].filename == __file__


def test_policies_that_call_different_functions_are_not_equal() -> None:
    assert Calls(lambda _: 200) == Calls(lambda _: 200)
    assert Calls(lambda _: 200) != Calls(lambda _: 900)


def test_a_state_that_could_never_change_is_refused() -> None:
    class Counts(Fixed):
        def initial_state(self) -> Any:
            return 0

    with pytest.raises(ValueError, match=r"initial_state\(\)=0"):
        el.Raft(3, timeout_policy=Counts())


def test_a_protocol_without_policies_names_the_policy_that_it_was_given() -> None:
    with pytest.raises(ValueError, match=r"^timeout_policy=Diary\(\)"):
        el.Zab(3, timeout_policy=Diary())


@pytest.mark.slow
def test_a_policy_that_repeats_the_range_of_hashicorp_raft_gains_nothing() -> None:
    raft = el.presets["hashicorp_raft"].make(3)
    same = Fixed(tuple(raft.options["election_timeout_ms"]), "last_contact")
    result = el.sweep(raft, {"timeout_policy": ["last_contact", same]}, trials=1000)
    gain = result.difference(0, 1, "agreed_ms", "mean")
    assert -150 < gain.low < 0 < gain.high < 150


@pytest.mark.parametrize(
    "protocol", [el.RaftLog(7, voters=[1, 2, 3]), el.Raft(5, non_voters=[4, 5])]
)
def test_a_policy_is_told_the_number_of_voters(protocol: Any) -> None:
    told = set()

    class Listener(el.TimeoutPolicy):
        def observe(self, state: Any, seen: Any) -> None:
            told.add(seen.nodes)

        def timeout(self, state: Any, node: Any) -> None:
            told.add(node.nodes)

    assert el.Cluster(protocol.replace(timeout_policy=Listener()), seed=1).run_until_leader()
    assert told == {3}


@pytest.mark.parametrize(
    "delay",
    [
        el.delays.normal(220, 30),
        el.delays.exponential(200),
        el.delays.lognormal(200, 0.3),
        el.delays.pareto(400, 2),
        el.delays.hyperexponential(200, 900, 0.1),
        el.delays.empirical([0, 200, 300]),
        el.delays.percentiles({50: 200, 99: 400}),
        el.delays.histogram({200: 50, 400: 100}),
    ],
)
def test_a_timeout_without_a_minimum_is_refused_with_a_call_that_works(delay: Any) -> None:
    uses: list[Any] = [
        lambda d: el.Raft(3, election_timeout_ms=d),
        lambda d: el.RaftLog(3, candidate_timeout_ms=[(20, 40), d]),
        lambda d: el.Cluster(el.Raft(3), options={2: {"candidate_timeout_ms": d}}),
        lambda d: el.Cluster(el.Raft(3)).set_options(2, election_timeout_ms=d),
        lambda d: el.sweep(el.Raft(3), {"election_timeout_ms": [d]}, trials=1),
        lambda d: el.Cluster(el.Raft(3, timeout_policy=Fixed(d))).run_for(1),
    ]
    for use in uses:
        with pytest.raises(ValueError, match=r"timeout.*=.*el\.delays\.") as refusal:
            use(delay)
        use(eval(str(refusal.value).partition("write ")[2].partition(" (point")[0]))
