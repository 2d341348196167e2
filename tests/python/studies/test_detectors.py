"""Failure detectors: phi, the closed form of NFD-S against the engine, the curve and its plot."""

from __future__ import annotations

import csv
import itertools
import json
import math
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import pytest
from scipy import integrate, stats
from typer.testing import CliRunner

import electionlab as el
from electionlab import _core
from electionlab.cli import app
from electionlab.model.survival import survival
from electionlab.studies.detectors import DEFAULT_VALUES, PARAMETERS, detector_curve, estimates_of

DELAYS: dict[str, el.delays.Delay] = {
    "constant": el.delays.Delay(_core.check_distribution(20.0, "delay")),
    "uniform": el.delays.Delay(_core.check_distribution((5.0, 60.0), "delay")),
    "exponential": el.delays.exponential(20.0, min_ms=3.0),
    "hyperexponential": el.delays.hyperexponential(5.0, 80.0, 0.1, min_ms=2.0),
    "normal": el.delays.normal(30.0, 15.0, min_ms=10.0),
    "lognormal": el.delays.lognormal(20.0, 1.0, min_ms=4.0),
    "pareto": el.delays.pareto(10.0, 1.5, min_ms=5.0),
    "percentiles": el.delays.percentiles({10: 2, 50: 8, 90: 12, 99: 60}),
    "empirical": el.delays.empirical([1.0, 4.0, 4.0, 9.0, 30.0, 90.0]),
}


# --- phi ------------------------------------------------------------------------------------------


def test_phi_is_the_normal_tail_to_1e_9_far_into_the_tail() -> None:
    z = np.concatenate([np.linspace(-8, 40, 4801), np.geomspace(40, 1e6, 200)])
    silence = 100 + 7 * z
    reference = -stats.norm.logsf(z) / math.log(10)
    assert (
        np.max(np.abs(el.sweeps.formulas.phi(silence, mean_ms=100, deviation_ms=7) / reference - 1))
        < 1e-9
    )


def test_phi_accepts_arrays_and_refuses_a_bad_deviation() -> None:
    assert isinstance(el.sweeps.formulas.phi(120, mean_ms=100, deviation_ms=10), float)
    assert np.shape(el.sweeps.formulas.phi([[1, 2, 3]], mean_ms=[[1], [2]], deviation_ms=1)) == (
        2,
        3,
    )
    for bad in (0, -1, math.nan, [1, 0]):
        with pytest.raises(ValueError, match=r"deviation_ms=.*must be above 0"):
            el.sweeps.formulas.phi(1, mean_ms=1, deviation_ms=bad)
    with pytest.raises(ValueError, match="silence_ms=inf: must be finite"):
        el.sweeps.formulas.phi(math.inf, mean_ms=1, deviation_ms=1)


# --- NFD-S ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", DELAYS)
def test_the_survival_function_matches_the_engines_samples(kind: str) -> None:
    delay = DELAYS[kind]
    drawn = delay.sample_ms(200_000, seed=1)
    later, corners = survival(delay)
    at = np.unique(np.concatenate([np.quantile(drawn, np.linspace(0.01, 0.99, 25)), corners]))
    share = (drawn[:, None] > at[None, :]).mean(axis=0)
    # 5 standard deviations of a share of 200,000.
    assert np.all(np.abs(share - later(at)) <= 5 * 0.5 / math.sqrt(200_000))


@pytest.mark.parametrize("kind", DELAYS)
@pytest.mark.parametrize("delta", [0.0, 15.0, 50.0, 130.0])
def test_the_closed_form_matches_an_independent_integration(kind: str, delta: float) -> None:
    """Theorem 5 written down a second time, with another integrator."""
    eta, loss = 50.0, 0.1
    quality = el.sweeps.formulas.nfd_s_quality(
        heartbeat_interval_ms=eta,
        freshness_shift_ms=delta,
        one_way_delay_ms=DELAYS[kind],
        loss_probability=loss,
    )
    later, corners = survival(DELAYS[kind])

    def missing(j: int, x: float) -> float:
        age = delta + x - j * eta
        return loss + (1 - loss) * (1.0 if age < 0 else float(later(np.array([age]))[0]))

    def u(x: float) -> float:
        return math.prod(missing(j, x) for j in range(math.ceil(delta / eta) + 1))

    q_0 = 1 - missing(0, eta)
    points = sorted({(c - delta) % eta for c in (*corners, 0.0)} | {0.0, eta})
    area = sum(
        integrate.quad(u, a, b, limit=200, epsabs=1e-10)[0] for a, b in itertools.pairwise(points)
    )
    assert quality.detection_bound_ms == delta + eta
    assert quality.p_s == pytest.approx(q_0 * u(0), rel=1e-12)
    assert quality.mistake_recurrence_ms == pytest.approx(eta / (q_0 * u(0)), rel=1e-12)
    assert quality.mistake_duration_ms == pytest.approx(area / (q_0 * u(0)), rel=1e-6)
    assert quality.query_accuracy == pytest.approx(1 - area / eta, abs=1e-8)


def test_the_closed_form_handles_perfect_and_dead_links() -> None:
    def quality(**changes: float) -> el.sweeps.formulas.NfdQuality:
        given = {"heartbeat_interval_ms": 50, "freshness_shift_ms": 30, "one_way_delay_ms": 10}
        return el.sweeps.formulas.nfd_s_quality(**{**given, **changes})

    perfect = quality()
    assert perfect.mistake_recurrence_ms == math.inf
    assert math.isnan(perfect.mistake_duration_ms)
    assert perfect.query_accuracy == 1.0
    assert perfect.mistakes_per_s == 0.0
    dead = quality(loss_probability=1)  # never trusted, so no mistake ever starts
    assert dead.mistake_recurrence_ms == math.inf
    assert dead.query_accuracy == 0.0


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        (
            {"heartbeat_interval_ms": 0},
            "heartbeat_interval_ms=0: must be a number of milliseconds above 0",
        ),
        ({"heartbeat_interval_ms": math.nan}, "heartbeat_interval_ms=nan: must be a number"),
        ({"freshness_shift_ms": -1}, "freshness_shift_ms=-1: must be a number"),
        ({"loss_probability": 1.5}, "loss_probability=1.5: must be a number from 0 to 1"),
        ({"loss_probability": math.nan}, "loss_probability=nan: must be a number from 0 to 1"),
        ({"one_way_delay_ms": -1}, "one_way_delay_ms=-1"),
    ],
)
def test_the_closed_form_names_a_bad_argument(changes: dict[str, float], message: str) -> None:
    given = {"heartbeat_interval_ms": 50, "freshness_shift_ms": 30, "one_way_delay_ms": 10}
    with pytest.raises(ValueError, match=message):
        el.sweeps.formulas.nfd_s_quality(**{**given, **changes})


@pytest.mark.parametrize("kind", ["uniform", "exponential", "normal", "pareto"])
def test_the_engine_agrees_with_theorem_5(kind: str) -> None:
    """Within 99.99 % confidence intervals, for three shifts."""
    network = el.Network(one_way_delay_ms=DELAYS[kind], loss_probability=0.05)
    curve = el.studies.detector_curve(
        {"nfd_s": [12, 40, 65]}, network=network, trials=100, observe_ms=20_000, seed=11, threads=2
    )
    widen = stats.norm.ppf(0.99995) / stats.norm.ppf(0.975)
    for line in curve.to_dict("records"):
        exact = el.sweeps.formulas.nfd_s_quality(
            heartbeat_interval_ms=50,
            freshness_shift_ms=line["value"],
            one_way_delay_ms=DELAYS[kind],
            loss_probability=0.05,
        )
        assert line["exact_mistakes_per_s"] == exact.mistakes_per_s
        assert line["undetected"] == 0
        assert line["detection_max_ms"] <= exact.detection_bound_ms
        for name, low, high, value in (
            ("mistakes_per_s", "mistakes_low_per_s", "mistakes_high_per_s", exact.mistakes_per_s),
            ("duration_ms", "duration_low_ms", "duration_high_ms", exact.mistake_duration_ms),
            ("accuracy", "accuracy_low", "accuracy_high", exact.query_accuracy),
        ):
            half = (line[high] - line[low]) / 2 * widen
            assert line["mistakes"] > 100
            assert abs(line[name] - value) <= half, (line["value"], name, line[name], value, half)


def test_closed_form_is_not_offered_where_it_does_not_apply() -> None:
    base = el.studies.detector_curve("nfd_s", trials=1, observe_ms=10)
    assert base["exact_mistakes_per_s"].notna().all()
    for network in (
        el.Network(duplicate_probability=0.1),
        el.Network(reorder_probability=0.1),
        el.Network(fifo=True),
        el.Network(links={(1, 2): el.Link(loss_probability=0.5)}),
    ):
        other = el.studies.detector_curve("nfd_s", network=network, trials=1, observe_ms=10)
        assert other["exact_mistakes_per_s"].isna().all()


# --- the curve ------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def curve() -> pd.DataFrame:
    return el.studies.detector_curve(
        {"fixed": [60, 100, 150, 600], "nfd_s": [40, 100, 600], "phi": [1, 2, 30]},
        trials=40,
        observe_ms=10_000,
        seed=3,
        threads=2,
    )


def test_the_detector_curve_does_not_depend_on_the_number_of_threads(
    curve: pd.DataFrame,
) -> None:
    again = el.studies.detector_curve(
        {"nfd_s": [100], "fixed": [150]}, trials=40, observe_ms=10_000, seed=3, threads=1
    )
    for _, line in again.iterrows():
        same = curve[
            (curve["detector"] == line["detector"]) & (curve["value"] == line["value"])
        ].iloc[0]
        assert line.equals(same), (line, same)


def test_a_longer_timeout_trades_speed_for_accuracy(curve: pd.DataFrame) -> None:
    for detector in curve["detector"].unique():
        lines = curve[curve["detector"] == detector]
        assert lines["mistakes_per_s"].is_monotonic_decreasing, detector
        assert lines["detection_p50_ms"].is_monotonic_increasing, detector
        assert lines["accuracy"].is_monotonic_increasing, detector
        assert lines["mistakes"].iloc[0] > 50 * max(lines["mistakes"].iloc[-1], 1), detector


def test_the_columns_of_the_detector_curve_are_consistent(curve: pd.DataFrame) -> None:
    f = curve
    assert (f["parameter"] == f["detector"].map(PARAMETERS)).all()
    assert (f["observed_s"] == 400).all()
    assert (f["seed"] == 3).all()
    np.testing.assert_allclose(f["mistakes_per_s"], f["mistakes"] / 400)
    some = f[f["mistakes"] > 0]
    np.testing.assert_allclose(some["recurrence_ms"] * some["mistakes_per_s"], 1000)
    np.testing.assert_allclose(
        1 - some["accuracy"], some["duration_ms"] * some["mistakes_per_s"] / 1000, rtol=1e-6
    )
    for name in ("mistakes_{}per_s", "duration_{}ms", "accuracy{}", "detection_{}ms"):
        value = some[name.format("")]
        low = some[name.format("_low" if name[-1] == "}" else "low_")]
        high = some[name.format("_high" if name[-1] == "}" else "high_")]
        known = low.notna()
        assert ((low <= value) & (value <= high))[known].all(), name
    none = f[f["mistakes"] == 0]
    assert len(none)
    assert (none["recurrence_ms"] == math.inf).all()
    # No event in 400 s: less than 3.7 expected, with 97.5 % confidence.
    np.testing.assert_allclose(none["mistakes_high_per_s"], -math.log(0.025) / 400)


def test_detection_time_without_jitter_matches_the_formula() -> None:
    # Without jitter or loss, only the crash time is random. Detection takes delta + eta, minus a
    # uniform fraction of eta.
    c = el.studies.detector_curve(
        {"nfd_s": [100]}, network=el.Network(one_way_delay_ms=5), trials=400, observe_ms=100, seed=2
    )
    line = c.iloc[0]
    assert line["mistakes"] == 0
    assert line["detection_ms"] == pytest.approx(125, abs=4 * 50 / math.sqrt(12 * 400))
    assert 100 <= line["detection_p50_ms"] <= line["detection_max_ms"] <= 150


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"detectors": "swim"}, "detectors='swim': must be some of fixed, nfd_s, nfd_e, phi"),
        ({"detectors": {}}, "must name at least one"),
        ({"detectors": {"fixed": [math.nan]}}, r"detectors\['fixed'\]=nan: must be a finite"),
        ({"detectors": {"fixed": ["1"]}}, r"detectors\['fixed'\]='1': must be a finite"),
        ({"detectors": {"fixed": [0]}}, "timeout_ms=0.0: must be above 0"),
        ({"detectors": {"phi": [-1]}}, "phi_threshold=-1.0: must be above 0"),
        ({"trials": 0}, "trials=0: must be a whole number from 1"),
        ({"seed": -1}, "seed=-1: must be a whole number from 0"),
        ({"threads": -1}, "threads=-1: must be a whole number from 0"),
        ({"observe_ms": 0}, "observe_ms=0: must be a number of milliseconds above 0"),
        ({"observe_ms": math.inf}, "observe_ms=inf: must be a number of milliseconds"),
        ({"warm_up_ms": -1, "detectors": "phi"}, "warm_up_ms=-1"),
        ({"horizon_ms": math.nan, "detectors": "phi"}, "horizon_ms=nan"),
        ({"heartbeat_interval_ms": 0}, "heartbeat_interval_ms=0.0: must be above 0"),
        ({"network": 3}, "network=3: must be an electionlab.Network"),
        ({"options": {"phi_window": 1}}, "phi_window=1"),
        ({"options": {"nonsense": 1}}, "nonsense"),
    ],
)
def test_detector_curve_names_a_bad_argument(arguments: dict[str, object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        el.studies.detector_curve(**arguments)  # type: ignore[arg-type]


def test_the_engine_refuses_unknown_nodes() -> None:
    given = {
        "warm_up_ms": 0,
        "observe_ms": 1,
        "crash_after_ms": 0,
        "horizon_ms": 1,
        "seed": 1,
        "trials": 1,
    }
    for name in ("watched", "watcher"):
        with pytest.raises(ValueError, match=f"{name}=3: must be a node, from 1 to 2"):
            _core.watch_detector("heartbeat_election", 2, {}, {}, **given, **{name: 3})
    with pytest.raises(ValueError, match="nodes=1"):
        _core.watch_detector("heartbeat_election", 1, {}, {}, **given)


@pytest.mark.parametrize("protocol", ["swim", "omega", "bully"])
def test_failure_detection_can_be_measured_in_other_protocols(protocol: str) -> None:
    table = _core.watch_detector(
        protocol,
        3,
        {},
        {"initial_leader": 3} if protocol == "bully" else {},
        watched=3 if protocol == "bully" else 1,
        watcher=2,
        warm_up_ms=1000.0,
        observe_ms=2000.0,
        crash_after_ms=(0.0, 200.0),
        horizon_ms=5000.0,
        seed=1,
        trials=5,
    )
    assert table["mistakes"].tolist() == [0] * 5
    assert table["suspected_ms"].tolist() == [0.0] * 5
    assert np.all((table["detection_ms"] > 0) & (table["detection_ms"] < 2000))


# --- plots and the command ------------------------------------------------------------------------


def test_the_plot_shows_each_detectors_curve_and_its_bounds(curve: pd.DataFrame) -> None:
    curve = curve.copy()
    curve.loc[[0, 1], "undetected"] = 3
    own = plt.figure().add_subplot()
    assert el.studies.plot_detector_curve(curve, ax=own) is own

    def drawn(gid: str) -> set[tuple[float, ...]]:
        return {tuple(np.ravel(line.get_xydata())) for line in own.lines if line.get_gid() == gid}

    seen, unseen = curve[curve["mistakes"] > 0], curve[curve["mistakes"] == 0]
    places = list(zip(seen["mistakes_per_s"], seen["detection_ms"], strict=True))
    assert drawn("setting") >= set(places)
    assert drawn("bound-up") == set(places[:2])
    assert {rate for rate, _ in drawn("bound-left")} == set(unseen["mistakes_high_per_s"])
    assert len({line.get_color() for line in own.lines if line.get_gid() == "setting"}) == 3
    plt.close("all")


def test_each_detector_has_default_parameter_values_in_ascending_order() -> None:
    assert set(DEFAULT_VALUES) == set(PARAMETERS)
    for values in DEFAULT_VALUES.values():
        assert list(values) == sorted(values)


@pytest.mark.slow
def test_the_detectors_command_prints_its_results_and_refuses_bad_options(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MPLBACKEND", "Agg")
    run = CliRunner()
    base = [
        "study",
        "detectors",
        "-d",
        "fixed=100,200",
        "-d",
        "phi=2",
        "--trials",
        "5",
        "--observe",
        "1s",
    ]
    printed = run.invoke(app, [*base, "--csv", "d.csv", "--plot", "d.png"])
    assert printed.exit_code == 0, printed.output
    assert "timeout_ms 200" in printed.stdout
    assert Path("d.png").read_bytes().startswith(b"\x89PNG")
    lines = list(csv.DictReader(Path("d.csv").read_text(encoding="utf-8").splitlines()))
    assert [(line["detector"], float(line["value"])) for line in lines] == [
        ("fixed", 100.0),
        ("fixed", 200.0),
        ("phi", 2.0),
    ]
    document = json.loads(run.invoke(app, [*base, "--json"]).stdout)
    assert document["seed"] == 1
    assert [p["mistakes"] for p in document["points"]] == [int(line["mistakes"]) for line in lines]
    for arguments, message in (
        (["-d", "fixed=a"], "--detector 'fixed=a': must be NAME or NAME=NUMBERS"),
        (["-d", "nfd"], "must be some of fixed"),
        (["--loss", "2"], "loss_probability=2"),
        (["--delay", "x"], "--delay 'x': must be a duration"),
        (["--plot", "d.foo"], "--plot 'd.foo': must end in"),
    ):
        refused = run.invoke(app, ["study", "detectors", *arguments])
        assert refused.exit_code == 2
        assert message in refused.output


@pytest.mark.slow
def test_undetected_crashes_make_the_detection_time_a_lower_bound() -> None:
    curve = detector_curve({"fixed": [300]}, trials=40, observe_ms=5000, horizon_ms=270, seed=1)
    line = curve.iloc[0]
    assert 0 < line["undetected"] < 40
    assert line["detection_high_ms"] == math.inf
    assert (line["detection_max_ms"], line["detection_max_at_least"]) == (270, True)
    assert line["detection_ms"] > 270 * line["undetected"] / 40
    assert estimates_of(line.to_dict())[0].at_least
