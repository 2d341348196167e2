"""Saved files outlive the version that wrote them."""

from __future__ import annotations

import gzip
import json
import pickle
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from electionlab.cluster import replay
from electionlab.plot import lanes, saving, titles, values
from electionlab.sweeps.censoring import lower_bounds
from electionlab.traces import trace as trace_module
from tests.python.traces.test_trace import busy_cluster, put, with_checksum
from tests.support import ENGINE, ROOT

# Some of the random actions in `busy_cluster` have no effect.
pytestmark = pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")
VERSIONS = sorted((ROOT / "tests/data/saved").iterdir())
Change = Callable[[dict[str, Any]], object]
RENAMED_OPTION = put("protocol", "options", "takeover", False)
OTHER_EVENTS = put("config", "seed", 2)
RENAMED_PROTOCOL = put("protocol", "name", "old_raft")
OTHER_SOURCES = put("source_hash", "fedcba987654")


@pytest.fixture(autouse=True)
def known_sources(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (replay, trace_module):
        monkeypatch.setattr(module, "source_hash", lambda: "0123456789ab")


def split(nodes: Any = 3) -> el.Cluster:
    first, *others = el.Raft(nodes).labels
    cluster = el.Cluster(el.Raft(nodes), seed=1, initial_leader=first)
    cluster.partition([first], others)
    cluster.run(until=450)
    return cluster


def saved(trace: el.Trace, path: Path, *changes: Change) -> Path:
    """Saves a trace with a changed header and a valid checksum, as another version might."""
    first, *rows, _ = trace._file_lines()
    header = json.loads(first)
    for change in changes:
        change(header)
    path.write_bytes(with_checksum("\n".join([json.dumps(header), *rows, ""]).encode()))
    return path


def read_only(path: Path, why: str = "") -> el.Trace:
    with pytest.warns(UserWarning, match=f"read-only.*{why}") as caught:
        trace = el.Trace.load(path)
    assert caught[0].filename == __file__
    assert trace.why_read_only in str(caught[0].message)
    return trace


# --- the files of each version --------------------------------------------------------------------


@pytest.mark.parametrize("folder", VERSIONS, ids=lambda folder: folder.name)
def test_the_trace_of_every_version_opens(folder: Path) -> None:
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*opened read-only")
        trace = el.Trace.load(folder / "trace.jsonl.gz")
    first, second = trace.leaders().itertuples()
    assert (first.node, first.term, first.to_ms, first.ended) == ("alice", 1, 20, "crashed")
    votes = trace.votes()
    assert sorted(votes.voter[votes.candidate == second.node]) == ["bob", "carol"]
    assert trace.messages("RequestVoteReply").granted.any()
    assert "node alice" in str(trace)


@pytest.mark.parametrize("folder", VERSIONS, ids=lambda folder: folder.name)
def test_the_homework_of_every_version_passes_or_is_known_to_be_old(folder: Path) -> None:
    (grade,) = el.classroom.grade(folder / "two_leaders.jsonl.gz", "two_leaders")
    assert [c.name for c in grade.criteria if not c.met] in ([], ["version"])


@pytest.mark.parametrize("folder", VERSIONS, ids=lambda folder: folder.name)
def test_the_sweep_of_every_version_opens(folder: Path) -> None:
    result = el.sweeps.Sweep.read_parquet(folder / "sweep.parquet")
    assert [p.values["election_timeout_ms"] for p in result.points] == [(150, 200), (150, 300)]
    assert result.to_frame("trial").agreed_ms.gt(0).sum() == 20
    assert len(result.to_frame()) == 2
    assert str(result)


def test_each_bit_of_lower_bounds_keeps_the_meaning_that_it_has_in_saved_sweeps() -> None:
    # A file does not name its bits, so another order would misread it without any error.
    saved_order = [
        "no_leader_ms", "no_majority_leader_ms", "no_agreed_leader_ms", "no_connected_leader_ms",
        "split_brain_ms", "candidacies", "epochs_with_candidates", "split_votes",
        "leaderships", "leader_changes", "spurious_elections", "no_commit_ms",
        "detection_ms", "elected_ms", "followed_ms", "agreed_ms",
    ]  # fmt: skip
    definition = {"experiment": {"until": "horizon", "horizon_ms": 170}}
    one_bit_per_trial = 1 << np.arange(16)
    for bit, metric in enumerate(saved_order):
        _, is_bound = lower_bounds(metric, np.full(16, np.nan), None, definition, one_bit_per_trial)
        assert list(np.flatnonzero(is_bound)) == [bit], metric


def test_the_engine_writes_the_stages_into_the_last_four_bits_of_lower_bounds() -> None:
    crash = el.experiments.leader_crash(until="horizon", horizon_ms=170)
    result = el.sweep(el.Raft(5), experiment=crash, trials=200, seed=1)
    for bit, stage in enumerate(["detection_ms", "elected_ms", "followed_ms", "agreed_ms"], 12):
        assert (result["lower_bounds"] >> bit & 1 == np.isnan(result[stage])).all(), stage


# --- read-only traces -----------------------------------------------------------------------------


@pytest.mark.parametrize("nodes", [3, ["carol", "alice", "bob"], [0, 7, 3]])
@pytest.mark.parametrize(
    ("change", "why"), [(RENAMED_OPTION, "takeover"), (OTHER_EVENTS, "replay")]
)
def test_a_trace_that_no_longer_replays_opens_read_only(
    nodes: Any, change: Change, why: str, tmp_path: Path
) -> None:
    live = split(nodes).trace
    path = saved(live, tmp_path / "run.jsonl", change, OTHER_SOURCES)
    trace = read_only(path, f"fedcba987654.*{why}")
    assert live.why_read_only is None
    assert (trace.hash, trace.labels, trace.notes()) == (live.hash, live.labels, live.notes())
    for table in ("messages", "votes", "leaders"):
        pd.testing.assert_frame_equal(getattr(trace, table)(), getattr(live, table)())
    assert trace.to_mermaid() == live.to_mermaid()
    assert str(pickle.loads(pickle.dumps(trace))) == str(trace)
    trace.save(tmp_path / "copy.jsonl")
    assert (tmp_path / "copy.jsonl").read_bytes() == path.read_bytes()
    for needs_engine in (trace.replay, lambda: el.Cluster.load(path)):
        with pytest.raises(ValueError, match=f"fedcba987654.*{why}"):
            needs_engine()


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ENGINE)
def test_a_read_only_trace_has_the_same_rows_as_the_run(protocol: Any, tmp_path: Path) -> None:
    live = busy_cluster(protocol).trace
    trace = read_only(saved(live, tmp_path / "run.jsonl", RENAMED_PROTOCOL), "old_raft")
    frames = (each.to_frame().drop(columns="text") for each in (trace, live))
    pd.testing.assert_frame_equal(*frames)
    pd.testing.assert_frame_equal(trace.messages(), live.messages())
    assert len(list(trace.lines())) == len(live)
    assert "sends" in str(trace)


@pytest.mark.slow
def test_a_read_only_trace_is_plotted_and_has_a_page(tmp_path: Path) -> None:
    live = split(["carol", "alice", "bob"]).trace
    trace = read_only(saved(live, tmp_path / "run.jsonl", RENAMED_OPTION))
    # A file has no states, so only the values of the nodes and the diagnosis are missing.
    assert values.samples_of(lanes.make_lanes(live, None, None, None))
    assert not values.samples_of(lanes.make_lanes(trace, None, None, None))
    title = trace.plot_roles().get_title("left")
    assert title
    assert live.plot_roles().get_title("left").startswith(f"{title},")
    saving.save(trace.plot(), tmp_path / "run.png")
    trace.to_html(tmp_path / "run.html")
    assert 'id="engine"' not in (tmp_path / "run.html").read_text(encoding="utf-8")


@pytest.mark.slow
def test_a_read_only_ring_gives_the_same_gif(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Only a run that replays has a diagnosis for its title.
    monkeypatch.setattr(titles, "diagnoses", lambda _, times_ms: (None for _ in times_ms))
    cluster = el.Cluster(el.ChangRoberts(["carol", "alice", "dan", "bob"]), seed=1)
    cluster.run(until=15)
    cluster.cut("dan", "bob")
    cluster.run(until=40)
    trace = read_only(saved(cluster.trace, tmp_path / "run.jsonl", OTHER_EVENTS, OTHER_SOURCES))
    trace.seed = cluster.seed  # the caption shows it
    for name, one in (("live.gif", cluster.trace), ("saved.gif", trace)):
        one.animate(tmp_path / name, seconds=0.2)
    assert (tmp_path / "saved.gif").read_bytes() == (tmp_path / "live.gif").read_bytes()


def test_a_table_that_needs_the_protocol_works_or_says_why_not(tmp_path: Path) -> None:
    live, path = split().trace, tmp_path / "run.jsonl"
    assert read_only(saved(live, path, OTHER_EVENTS)).acknowledged().equals(live.acknowledged())
    with pytest.raises(ValueError, match=r"read-only.*takeover"):
        read_only(saved(live, path, RENAMED_OPTION)).acknowledged()


def test_a_read_only_ring_keeps_its_order(tmp_path: Path) -> None:
    cluster = el.Cluster(el.ChangRoberts([3, 7, 1, 12]), seed=1)
    cluster.run()
    path = saved(cluster.trace, tmp_path / "run.jsonl", OTHER_EVENTS)
    assert read_only(path).topology == cluster.trace.topology


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (put("about", "services", ["x"] * 2000), "at most 1000"),
        (put("about", "messages", {"a\nb": []}), "must be plain text"),
    ],
)
def test_the_names_in_a_header_have_limits(change: Change, said: str, tmp_path: Path) -> None:
    path = saved(split().trace, tmp_path / "run.jsonl", OTHER_EVENTS, change)
    with pytest.raises(el.types.TraceError, match=said):
        el.Trace.load(path)


def test_a_trace_opens_without_its_library(tmp_path: Path) -> None:
    library = put("protocol", "library", "mine.so")
    trace = read_only(saved(split().trace, tmp_path / "run.jsonl", RENAMED_PROTOCOL, library))
    assert "load_protocol" in str(trace.why_read_only)
    assert "altered" not in str(trace.why_read_only)


def test_the_command_run_shows_the_rows_of_a_file_that_does_not_replay(tmp_path: Path) -> None:
    path = saved(split().trace, tmp_path / "run.jsonl", RENAMED_OPTION, OTHER_SOURCES)
    result = CliRunner().invoke(app, ["run", str(path)])
    assert result.exit_code == 2
    assert "grants_vote" in result.stdout
    assert "takeover" in result.stderr


# --- grading --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("changes", "missed"),
    [
        ([OTHER_SOURCES], []),
        ([OTHER_EVENTS], ["file"]),
        ([RENAMED_OPTION], ["file"]),
        ([OTHER_EVENTS, OTHER_SOURCES], ["version"]),
        ([RENAMED_OPTION, put("engine", "0.0.9")], ["version"]),
        ([put("version", 2)], ["version"]),
        ([put("rows", 3), OTHER_SOURCES], ["file"]),
    ],
)
def test_grading_tells_another_version_from_an_altered_file_and_passes_neither(
    changes: list[Change], missed: list[str], tmp_path: Path
) -> None:
    path = saved(split().trace, tmp_path / "run.jsonl", *changes)
    (grade,) = el.classroom.grade(path, "two_leaders")
    assert [c.name for c in grade.criteria if not c.met] == missed
    assert (grade.passed, grade.points) == ((False, 0) if missed else (True, 1))
    assert ("altered" in str(grade)) == (missed == ["file"])


def test_a_build_that_does_not_know_its_sources_accuses_nobody(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (replay, trace_module):
        monkeypatch.setattr(module, "source_hash", lambda: "")
    path = saved(split().trace, tmp_path / "run.jsonl", OTHER_EVENTS)
    assert el.classroom.grade(path, "two_leaders")[0].criteria[0].name == "version"


def test_wrong_options_from_another_version_get_a_hint(tmp_path: Path) -> None:
    default = put("protocol", "options", "pre_vote", True)
    path = saved(split().trace, tmp_path / "run.jsonl", default, OTHER_SOURCES)
    (grade,) = el.classroom.grade(path, "two_leaders")
    assert not grade.passed
    assert "fedcba987654" in grade.hint


# --- pickles and paths ----------------------------------------------------------------------------


class Claimer(el.UserProtocol):
    winner = 1

    def view(self, ctx: el.protocols.NodeContext) -> Any:
        return "leader" if ctx.node == self.winner else "follower", self.winner, 1


@pytest.mark.parametrize("part", [lambda cluster: cluster, lambda cluster: cluster.trace])
def test_a_pickle_never_replays_to_another_run(
    part: Callable[[el.Cluster], object], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = el.Cluster(Claimer(2), seed=1)
    cluster.run()
    data = pickle.dumps(part(cluster))
    assert repr(pickle.loads(data)) == repr(part(cluster))
    monkeypatch.setattr(Claimer, "winner", 2)
    with pytest.raises(el.types.TraceError, match="replays to another run"):
        pickle.loads(data)


@pytest.mark.parametrize(
    ("name", "call"), [("run.html", "to_html"), ("run.PNG", "plot"), ("run.csv", "to_frame")]
)
def test_a_trace_is_not_saved_under_the_name_of_another_format(
    name: str, call: str, tmp_path: Path
) -> None:
    with pytest.raises(ValueError, match=call):
        split().trace.save(tmp_path / name)
    assert not list(tmp_path.iterdir())


def test_a_name_that_ends_in_gz_gives_a_compressed_trace(tmp_path: Path) -> None:
    trace, path = split().trace, tmp_path / "run.jsonl.gz"
    trace.save(path)
    assert gzip.decompress(path.read_bytes()).decode().splitlines() == list(trace._file_lines())
    assert el.Trace.load(path).hash == trace.hash


def test_a_missing_folder_is_named(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError, match=r"run\.jsonl.*folder does not exist") as error:
        split().trace.save(tmp_path / "nowhere" / "run.jsonl")
    assert error.value.filename == str(tmp_path / "nowhere")
