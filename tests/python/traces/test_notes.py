"""Notes are data: each has an id and named fields, and nothing depends on its sentence."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import electionlab as el
from electionlab import _core
from electionlab.traces import client_history
from tests.python.classroom.test_grading import SOLUTIONS
from tests.python.protocols.raft_rules.events import NOTES
from tests.support import ROOT, rows, settled

FORMAT = re.compile(r'"\[(\w+)\] ([^"]*)"')
FIELD = r"\{\w+(?::\w+)?\}"


def engine_source() -> str:
    """The engine's code without comments, with adjacent string literals joined."""
    files = sorted((ROOT / "cpp/electionlab").rglob("*.*"))
    text = "".join(f.read_text(encoding="utf-8") for f in files if f.stem != "note")
    return re.sub(r'"\s+"', "", re.sub(r"(?m)^\s*//.*", "", text))


def test_every_built_in_note_has_an_id_that_always_has_the_same_fields() -> None:
    source = engine_source()
    assert not re.findall(r'\b(?:[Nn]ote|notes\.push_back)\([\s{]*"[^[].*', source)
    fields: dict[str, set[str]] = {}
    for name, sentence in FORMAT.findall(source):
        found = set(re.findall(FIELD, sentence))
        assert fields.setdefault(name, found) == found, name
    for name, (_, field) in NOTES.items():
        assert fields[name] & {f"{{{field}}}", f"{{{field}:node}}"}, name
    assert {*client_history._REQUEST_NOTES, *client_history._ANSWER_NOTES} <= fields.keys()


def test_trace_notes_returns_the_notes_of_an_event() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    while (event := cluster.step()) and event.message_kind != "RequestVote":
        pass
    assert event
    trace = cluster.trace
    adopts, grants = trace.notes(event)
    assert (adopts.id, adopts.fields, adopts.node_fields) == ("adopts_term", {"term": 1}, ())
    assert (grants.id, grants.node, grants.step) == ("grants_vote", event.node, event.step)
    assert grants.fields == {"candidate": event.sender, "term": 1}
    assert grants.node_fields == ("candidate",)
    assert grants.text in str(trace)
    assert trace.notes(event.step) == trace.notes()[-2:] == [adopts, grants]
    assert trace._note(0) is None
    with pytest.raises(ValueError, match=f"event={event.step + 1}: must be"):
        trace.notes(event.step + 1)


def test_rows_of_actions_and_violations_have_structured_fields() -> None:
    cluster = settled(el.Bully(3), one_leader_at_a_time=True)
    cluster.partition([1, 2], [3])
    cluster.run_for(1000)
    with pytest.warns(el.types.UsageWarning):
        cluster.crash("leader", lose_disk=True)
    partition, crash = rows(cluster.trace, kind="action")
    assert partition["fields"] == {"groups": [[1, 2], [3]]}
    assert (crash["note"], crash["fields"]) == ("targets_leader", {"lose_disk": True})
    [violation] = rows(cluster.trace, kind="violation")
    assert violation["invariant"] == cluster.violations[0]["invariant"]
    assert (violation["fields"], violation["node_fields"]) == ({"other": 3}, ["other"])


def test_the_hash_covers_the_arguments_of_an_action() -> None:
    hashes = set()
    for processing_ms in (1, 2):
        cluster = el.Cluster(el.Raft(3), seed=1)
        cluster.slow(1, processing_ms)
        hashes.add(cluster.trace.hash)
    assert len(hashes) == 2


def test_rewording_free_text_does_not_break_a_saved_trace(tmp_path: Path) -> None:
    class Talker(el.UserProtocol):
        sentence = "says hello"

        def on_start(self, ctx: el.protocols.NodeContext) -> None:
            ctx.note(self.sentence)

        def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
            return "follower", 0, 0

    cluster = el.Cluster(Talker(1), seed=1)
    cluster.run()
    cluster.trace.save(tmp_path / "run.jsonl")
    Talker.sentence = "[greets] greets {everybody}"
    loaded = el.Trace.load(tmp_path / "run.jsonl", protocol=Talker(1))
    assert loaded.hash == cluster.trace.hash
    assert [(note.id, note.text) for note in loaded.notes()] == [("free_text", Talker.sentence)]


# --- an engine in which every sentence is reworded ------------------------------------------------

#: Prints what the engine in argv[1] makes of the trace files in argv[2].
READ_TRACES = """
import importlib.util, json, pathlib, sys

spec = importlib.util.spec_from_file_location("electionlab._core", sys.argv[1])
sys.modules[spec.name] = importlib.util.module_from_spec(spec)
spec.loader.exec_module(sys.modules[spec.name])
import electionlab as el

results = {}
for path in sorted(pathlib.Path(sys.argv[2]).glob("*.jsonl")):
    cluster = el.Cluster.load(path)
    trace = cluster.trace
    result = results[path.stem] = {"hash": trace.hash, "file": list(trace._file_lines())}
    result["sentences"] = [note.text for note in trace.notes()]
    if path.stem in el.classroom.tasks:
        result["passed"] = el.classroom.tasks[path.stem].judge(cluster).passed
    if trace.protocol == "raft_log":
        result["answers"] = trace.answers().to_csv()
print(json.dumps(results))
"""


def reworded_engine(folder: Path) -> Path:
    """A copy of the compiled module in which each note says only "?" and its fields."""
    module = Path(str(_core.__file__))
    data = module.read_bytes()
    formats = set(FORMAT.findall(engine_source()))
    assert len(formats) > 300
    for name, sentence in formats:
        old = f"[{name}] {sentence}\0".encode()
        new = f"[{name}] ?{''.join(re.findall(FIELD, sentence))}\0".encode()
        assert old in data, f"{name}: the compiled module is older than its source"
        # The end stays, because the linker may have let another string share it.
        data = data.replace(old, new + old[len(new) :])
    (folder / module.name).write_bytes(data)
    (folder / "lib").mkdir()
    shutil.copy(module.parent / "lib/source_hash.txt", folder / "lib")  # trace files name it
    return folder / module.name


def read_traces(module: Path, folder: Path) -> dict[str, Any]:
    command = [sys.executable, "-c", READ_TRACES, str(module), str(folder)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return dict(json.loads(done.stdout))


def run_with_clients() -> el.Cluster:
    cluster = settled(el.RaftLog(3))
    for command, fields in [("Propose", {"value": 7}), ("Read", {}), ("AddLearner", {"member": 3})]:
        cluster.command("leader", command, **fields)
        cluster.command("follower", command, **fields)
        cluster.run_for(100)
    return cluster


def run_with_double_vote() -> el.Cluster:
    cluster = el.Cluster(el.Raft(5, mutations=["double_vote"], election_timeout_ms=150), seed=1)
    cluster.run(until=1000)
    return cluster


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="other systems may reject an edited library")
@pytest.mark.filterwarnings("ignore::electionlab.types.UsageWarning")  # commands are refused
def test_rewording_every_note_changes_no_file_hash_or_grade(tmp_path: Path) -> None:
    runs = {name: solve() for name, solve in SOLUTIONS.items()}
    runs |= {"clients": run_with_clients(), "double_vote": run_with_double_vote()}
    for name, protocol in el.protocols.PROTOCOLS.items():
        runs[f"protocol_{name}"] = cluster = el.Cluster(protocol(3), seed=1)
        cluster.run(max_events=100)
    for name, cluster in runs.items():
        cluster.trace.save(tmp_path / f"{name}.jsonl")

    before = read_traces(Path(str(_core.__file__)), tmp_path)
    after = read_traces(reworded_engine(tmp_path), tmp_path)

    assert after.keys() == runs.keys()
    for name in runs:
        old, new = before[name].pop("sentences"), after[name].pop("sentences")
        assert len(old) == len(new), name
        assert all(a != b and b.startswith("?") for a, b in zip(old, new, strict=True)), name
        assert not any('"text"' in line for line in after[name]["file"]), name
    assert after == before
    assert all(after[task]["passed"] for task in el.classroom.tasks)
    assert after["clients"]["answers"].count("applied") >= 2


@pytest.mark.parametrize("family", [el.Bully, el.Ring, el.Raft, el.Paxos, el.ZkRecipe, el.Lease])
def test_describe_tells_one_event_with_its_notes(family: type) -> None:
    cluster = el.Cluster(family(["ann", "bob", "cy"]), seed=1)
    while cluster.leader is None:
        event = cluster.step()
        text = cluster.trace.describe(event)
        assert [line.split()[0] for line in text.splitlines() if " ms  " in line] == [
            f"{event.at_ms:.3f}"
        ]
        assert all(note.text in text for note in cluster.trace.notes(event))
    assert text in str(cluster.trace)
    with pytest.raises(ValueError, match="event=999"):
        cluster.trace.describe(999)


@pytest.mark.parametrize(
    ("durable", "expected"), [(False, "unknown_lease_expires"), (True, "lease_expires")]
)
def test_a_restarted_lease_manager_names_only_a_holder_that_it_knows(
    durable: bool, expected: str
) -> None:
    cluster = el.Cluster(el.Lease(3, durable_grants=durable), seed=1, initial_leader=1)
    cluster.run_for(1)
    cluster.crash(1)
    cluster.crash("lease manager", restart_after_ms=10)
    cluster.run_for(400)
    (note,) = [note for note in cluster.trace.notes() if note.id.endswith("lease_expires")]
    assert note.id == expected
    assert "None" not in note.text
