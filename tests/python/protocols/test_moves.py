"""Plays the README's moves on each row of tests/moves.txt, in Python and on the command line."""

from __future__ import annotations

import dataclasses
import json
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import numpy as np
import pytest

import electionlab as el
from electionlab.protocols.catalog import PROTOCOLS, make_protocol
from tests.python.cli.helpers import call, document, in_a_folder, refused  # noqa: F401
from tests.support import ROOT

TRIALS = 20


@dataclasses.dataclass(frozen=True)
class Row:
    """A row of the table, with all times multiplied by ``scale``."""

    name: str
    x100: str
    crash: str
    low: str
    high: str
    partition: str
    pause: str
    check: str
    protocol: str = ""
    options: str = "{}"
    scale: int = 1

    @property
    def fault_ms(self) -> int:
        return 3 * int(self.high) * self.scale

    @property
    def delay_ms(self) -> tuple[int, int]:
        return 5 * self.scale, 10 * self.scale

    def given(self) -> tuple[str, dict[str, Any]]:
        """The name and the options that a user would give."""
        if self.name in el.presets:
            return self.name, {}
        name, options = self.protocol or self.name, json.loads(self.options)
        for option, value in PROTOCOLS[name](3).options.items():
            if self.scale > 1 and option.endswith("_ms") and np.any(value):
                options[option] = np.multiply(value, self.scale).tolist()
        return name, options

    def make(self) -> Any:
        name, options = self.given()
        return el.presets[name].make(3) if name in el.presets else PROTOCOLS[name](3, **options)

    def cluster(self) -> el.Cluster:
        return el.Cluster(self.make(), seed=1, network=el.Network(one_way_delay_ms=self.delay_ms))

    def before_fault(self) -> tuple[el.Cluster, Any]:
        """A cluster at the time of the fault, and the node that the fault hits."""
        cluster = self.cluster()
        cluster.run_for(self.fault_ms)
        assert (cluster.leader is None) == (self.crash == "value")
        return cluster, cluster.leader or 1

    def sweep(self, experiment: Any = None, trials: int = TRIALS) -> Any:
        network = el.Network(one_way_delay_ms=self.delay_ms)
        return el.sweep(
            self.make(),
            experiment=experiment,
            network=network,
            trials=trials,
            threads=1,
            common_random_numbers=True,
        )

    def command(self, verb: str) -> list[str]:
        name, options = self.given()
        words = [verb, name, "--nodes=3"]
        for option, value in options.items():
            text = ":".join(map(str, np.ravel(value))) if option.endswith("_ms") else value
            words += ["-o", f"{option}={text}"]
        if verb == "run":
            words += ["--seed=1", "--delay={}:{}".format(*self.delay_ms)]
        return words

    def sweep_file(self, more: str = "") -> str:
        name, options = self.given()
        lines = [
            f'protocol = "{name}"\nnodes = 3\ntrials = {TRIALS}\ncommon_random_numbers = true',
            f"network.one_way_delay_ms = {list(self.delay_ms)}",
            *(f"options.{option} = {value}" for option, value in options.items()),
            more,
        ]
        Path("sweep.toml").write_text("\n".join(lines), encoding="utf-8")
        return "sweep.toml"


LINES = (ROOT / "tests/moves.txt").read_text(encoding="utf-8").splitlines()
CELLS: list[Any] = [line.split(maxsplit=9) for line in LINES if not line.startswith("#")]
TABLE = [Row(*cells) for cells in CELLS]
FAMILIES = [row for row in TABLE if row.x100 == "yes"]


@pytest.fixture(
    params=[
        pytest.param(
            row, id=f"{row.name}-x{row.scale}", marks=() if row in FAMILIES else pytest.mark.slow
        )
        for row in TABLE + [dataclasses.replace(row, scale=100) for row in FAMILIES]
    ]
)
def row(request: pytest.FixtureRequest) -> Any:
    return request.param


def test_the_table_has_every_protocol_and_preset() -> None:
    rows = {row.name: row for row in TABLE}
    assert set(rows) >= {name for name, cls in PROTOCOLS.items() if not cls.library}
    for name, preset in el.presets.items():
        copied = make_protocol(rows[name].protocol, 3, json.loads(rows[name].options))
        assert copied == preset.make(3)


def test_the_nodes_agree_and_the_explanation_says_on_what(row: Row) -> None:
    cluster = row.cluster()
    elected = cluster.run_until_leader(agreed=True)
    if row.crash == "value":
        assert not elected
        assert cluster.diagnosis.state == "decided"
        assert "value 8 was chosen" in cluster.explain()
    else:
        assert elected
        assert {cluster.nodes[node].leader for node in cluster.members} == {elected.node}
        assert cluster.diagnosis.state == "agreed"
        assert f"node {elected.node} " in cluster.explain()
    outcome = document(*row.command("run"))["outcome"]
    assert (outcome["at_ms"], outcome["explanation"]) == (cluster.now, cluster.explain())


def test_a_crashed_leader_is_replaced_or_the_reason_is_given(row: Row) -> None:
    cluster, old = row.before_fault()
    command = [*row.command("run"), f"--crash=leader@{row.fault_ms}"]
    if row.crash == "value":
        with pytest.warns(el.types.UsageWarning, match="has no leader"):
            cluster.crash("leader")
        assert "has no leader" in refused(*command)
        return
    cluster.crash("leader")
    cause = cluster.diagnosis.cause
    new = cluster.run_until_new_leader()
    if row.crash == "once":
        assert not new
        assert cause == document(*command, code=1)["outcome"]["cause"] == "elects_once"
        return
    assert cause in ("unnoticed", "not_expired")
    assert new
    assert new.node != old
    assert cluster.run_until_settled()
    assert cluster.diagnosis.state == "agreed"
    [failover] = [f for f in cluster.metrics["failovers"] if f["lost_ms"] == row.fault_ms]
    assert int(row.low) / 2 < failover["elected_ms"] / row.scale < int(row.high) * 2
    run = document(*command)
    assert run["outcome"]["leader"] == cluster.leader != old
    assert failover["elected_ms"] in [f["elected_ms"] for f in run["metrics"]["failovers"]]


@pytest.mark.parametrize("fault", ["partition", "pause"])
def test_a_leader_that_is_cut_off_or_paused_causes_the_known_split_brain(
    row: Row, fault: str
) -> None:
    cluster, old = row.before_fault()
    before_ms = cluster.metrics["split_brain_ms"]
    if fault == "pause":
        cluster.pause(old, resume_after_ms=row.fault_ms)
        option = f"--pause={old}@{row.fault_ms}:{row.fault_ms}"
    else:
        rest = [node for node in cluster.labels if node != old]
        cluster.partition([old], rest)
        option = f"--partition={old}/{','.join(map(str, rest))}@{row.fault_ms}"
    cluster.run_for(row.fault_ms - 1)
    assert bool(set(cluster.acting_leaders) - {old}) == (row.crash == "successor")
    cluster.run_until_settled()
    run = document(*row.command("run"), option, code=1 if cluster.violations else 0)
    for leaders, metrics in (
        (len(cluster.acting_leaders), cluster.metrics),
        (run["outcome"]["acting_leaders"], run["metrics"]),
    ):
        past = "ends" if metrics["split_brain_ms"] > before_ms else "none"
        assert ("lasts" if leaders > 1 else past) == getattr(row, fault)
    found = cluster.diagnosis
    assert (run["outcome"]["state"], run["outcome"]["cause"]) == (found.state, found.cause)
    assert found.cause or found.state in ("agreed", "decided")
    assert not cluster.violations or row.check == "broken"


@pytest.mark.slow
def test_the_plot_of_a_crash_states_the_outcome(row: Row, monkeypatch: pytest.MonkeyPatch) -> None:
    # The command calls `Trace.plot`, so one figure tests both. Rendering it would take much longer.
    drawn: list[Any] = []
    monkeypatch.setattr("electionlab.plot.saving.save", lambda ax, _: drawn.append(ax))
    cluster, old = row.before_fault()
    options = f"--crash={old}@{row.fault_ms}", "--plot=run.png"
    run = document(*row.command("run"), *options, code=1 if row.crash == "once" else 0)
    title = drawn[0].get_title("left").replace("\n", " ")
    plt.close("all")
    outcome = {"once": "only once", "value": "value 8"}.get(row.crash)
    if run["metrics"]["split_brain_ms"] > cluster.metrics["split_brain_ms"]:
        outcome = "both lead"
    assert f"Node {old} " in title
    assert (outcome or f"follows node {run['outcome']['leader']}") in title


def test_the_default_sweep_measures_every_trial(row: Row) -> None:
    result = row.sweep()
    assert result.experiment == ("leader_crash()" if row.crash == "successor" else "cold_start()")
    assert result.unmeasured == (0,)
    assert not result["censored"].any()
    assert int(row.low) <= np.median(result["agreed_ms"]) / row.scale <= int(row.high)
    if row.crash == "successor":
        assert (result["leader"] != result["old_leader"]).all()
    assert str(result) in call("sweep", row.sweep_file(), "--threads=1").stdout


@pytest.mark.parametrize("fault", ["partition", "pause"])
@pytest.mark.filterwarnings("ignore:.*violated an invariant")
def test_a_sweep_outlasts_its_fault_or_is_refused(row: Row, fault: str) -> None:
    if row.crash != "successor":
        reason = "elects only once" if row.crash == "once" else "has no leader"
        for kind in (fault, "leader_crash"):
            with pytest.raises(ValueError, match=reason):
                row.sweep(getattr(el.experiments, kind)())
        assert reason in refused("sweep", row.sweep_file(f'experiment = "{fault}"'))
        return
    result = row.sweep(getattr(el.experiments, fault)(), trials=5)
    assert result.unmeasured == (0,)
    # If two leaders remain although all nodes can communicate again, the nodes never agree.
    assert set(result["censored"]) == {row.pause == "lasts"}
    assert not result["violated"].any() or row.check == "broken"
    assert (result["leader_changes"] > 0).all()
    assert result["split_brain_ms"].any() == (getattr(row, fault) != "none")


@pytest.mark.parametrize("family", FAMILIES, ids=lambda row: row.name)
def test_times_multiplied_by_100_give_results_multiplied_by_100(family: Row) -> None:
    slow = dataclasses.replace(family, scale=100)
    assert slow.sweep()["agreed_ms"] == pytest.approx(100 * family.sweep()["agreed_ms"], rel=1e-4)


def test_a_bounded_check_sees_a_leader_and_gives_the_known_verdict(row: Row) -> None:
    bounds = el.checker.Bounds(epoch=2, copies=1, states=3000)
    leader = 3 if row.check == "deep" else None
    result = el.check(row.make(), initial_leader=leader, bounds=bounds, threads=1, progress=False)
    assert result.violated == (row.check == "broken")
    assert (result.with_leader > 0) == (row.crash != "value")
    options = ["--epoch=2", "--copies=1", "--states=3000", "--threads=1"]
    options += [f"--initial-leader={leader}"] if leader else []
    printed = document(*row.command("check"), *options, code=int(result.violated))
    assert printed["states"] == result.states > 1


@pytest.mark.parametrize("fault", ["--crash", "--pause"])
def test_a_fault_of_the_leader_is_refused_while_nobody_leads(fault: str) -> None:
    command = "run", "etcd", fault, "leader@500ms"
    assert refused(*command).startswith(f"{fault} leader@500ms: nobody leads")
    assert document(*command, "--initial-leader=1")["outcome"]["leader"] != 1


def test_a_fault_after_the_end_of_the_run_gets_a_warning() -> None:
    assert "--crash" in call("run", "bully", "--crash=5@2s", "--until=1s", "-q").stderr


def test_the_command_line_can_change_an_option_of_a_preset() -> None:
    options = document("run", "etcd", "-n", "a,b,c", "-o", "pre_vote=false")["options"]
    assert (options["pre_vote"], options["check_quorum"]) == (False, True)
