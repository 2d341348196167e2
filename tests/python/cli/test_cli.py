"""The command line: what it prints, writes and exits with."""

from __future__ import annotations

import csv
import json
import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import typer

import electionlab as el
from electionlab import actions
from electionlab.cli.commands import COMMANDS, app
from electionlab.protocols.catalog import PROTOCOLS
from electionlab.studies import fig16
from tests.python.cli.helpers import PNG, call, document, refused
from tests.python.cli.helpers import in_a_folder as in_a_folder
from tests.support import ELECT_ONCE, ENGINE, ROOT, no_such_file
from tests.waiting import DEADLINE_S, read_until

SCENARIO = ROOT / "tests" / "scenarios" / "bully" / "textbook.scenario"


# --- run ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("protocol", [protocol.name for protocol in ENGINE])
def test_run_prints_an_election_and_a_failover(protocol: str) -> None:
    out = call("run", protocol, "--nodes", "5", "--crash", "leader@500ms", "--seed", "7").stdout
    lines = out.splitlines()
    assert lines[0].endswith("(nodes=5), seed 7")
    assert any("begins to act as leader" in line for line in lines)
    assert any(line.startswith("    500.000 ms") and "crash" in line for line in lines)
    assert "every live node follows it" in out
    assert "Fault crash: 1 requested, 1 took effect" in lines


@pytest.mark.parametrize("protocol", [protocol.name for protocol in ELECT_ONCE])
def test_run_says_that_a_protocol_elects_only_once(protocol: str) -> None:
    output = call("run", protocol, "--nodes", "5", "--seed", "7").stdout
    assert "every live node follows it" in output
    crashed = document("run", protocol, "-n", "5", "--crash", "leader@500ms", code=1)
    assert crashed["metrics"]["leaderships"] == 1
    assert crashed["outcome"]["leader"] is None


@pytest.mark.parametrize("protocol", [protocol.name for protocol in ENGINE])
def test_run_prints_json_that_matches_the_python_api(protocol: str) -> None:
    got = document("run", protocol, "-n", "4", "--crash", "leader@500ms", "--seed", "3")
    cluster = el.Cluster(
        PROTOCOLS[protocol](4), actions=[actions.at(500, actions.crash("leader"))], seed=3
    )
    assert cluster.run_until_settled()
    assert got["outcome"]["leader"] == cluster.leader
    assert got["outcome"]["at_ms"] == cluster.now
    assert got["outcome"]["agreed"] is True
    assert got["trace_hash"] == cluster.trace.hash
    assert got["events"] == cluster.event_count
    assert got["metrics"] == json.loads(json.dumps(dict(cluster.metrics)))
    assert got["fault_report"] == json.loads(json.dumps(dict(cluster.fault_report)))
    assert (got["protocol"], got["nodes"], got["seed"]) == (protocol, 4, 3)


def test_run_with_all_also_prints_routine_steps_and_trace_rows() -> None:
    short, whole = (call("run", "raft", "--until", "1s", *more).stdout for more in ([], ["--all"]))
    assert "routine steps were left out" in short
    assert "routine" not in whole
    assert len(whole.splitlines()) > len(short.splitlines())
    rows = document("run", "raft", "--all")["rows"]
    assert rows[0]["kind"] == "start"
    assert "rows" not in document("run", "raft")


def test_run_quiet_omits_the_events() -> None:
    assert "starts" not in call("run", "bully", "-q").stdout


OPTIONS: list[tuple[list[str], dict[str, Any], dict[str, Any]]] = [
    (["--until", "1s"], {}, {}),
    (["-o", "election_timeout_ms=200ms:1s", "-o", "tick_ms=10"], {},
     {"election_timeout_ms": (200, 1000), "tick_ms": 10.0}),
    (["-o", "timeout_policy=drawn_once", "-o", "logs=[[1,1],[1],[1]]"], {},
     {"timeout_policy": "drawn_once", "logs": [[1, 1], [1], [1]]}),
    (["--delay", "3"], {"network": el.Network(one_way_delay_ms=3)}, {}),
    (["--delay", "1:20ms", "--loss", "0.1", "--duplicate", "0.2"],
     {"network": el.Network(one_way_delay_ms=(1, 20), loss_probability=0.1,
                            duplicate_probability=0.2)}, {}),
    (["--write-delay", "250us:2", "--processing", "1"],
     {"machine": el.Machine(write_delay_ms=(0.25, 2), processing_ms=1)}, {}),
    (["--initial-leader", "2"], {"initial_leader": 2}, {}),
    (["--crash", "2@100:200ms"],
     {"actions": [actions.at(100, actions.crash(2, restart_after_ms=200))]}, {}),
    (["--crash", "2@100", "--restart", "2@0.3s"],
     {"actions": [actions.at(100, actions.crash(2)), actions.at(300, actions.restart(2))]}, {}),
    (["--pause", "leader@400:300"],
     {"actions": [actions.at(400, actions.pause("leader", resume_after_ms=300))]}, {}),
    (["--pause", "1@400", "--resume", "1@700"],
     {"actions": [actions.at(400, actions.pause(1)), actions.at(700, actions.resume(1))]}, {}),
    (["--partition", "1/2,3@400ms", "--heal", "800"],
     {"actions": [actions.at(400, actions.partition([1], [2, 3])),
                  actions.at(800, actions.heal())]}, {}),
    (["--partition", "1/2,3@400", "--heal", "800", "--partition", "1,2/3@800"],
     {"actions": [actions.at(400, actions.partition([1], [2, 3])), actions.at(800, actions.heal()),
                  actions.at(800, actions.partition([1, 2], [3]))]}, {}),
    (["--cut", "1/3@400", "--cut", "2/3@800", "--heal", "800"],
     {"actions": [actions.at(400, actions.cut(1, 3)), actions.at(800, actions.heal()),
                  actions.at(800, actions.cut(2, 3))]}, {}),
    (["--cut", "1,2/3@400"], {"actions": [actions.at(400, actions.cut([1, 2], 3))]}, {}),
]  # fmt: skip


@pytest.mark.parametrize(("arguments", "cluster", "options"), OPTIONS, ids=lambda v: str(v)[:40])
def test_each_option_means_what_the_library_means(
    arguments: list[str], cluster: dict[str, Any], options: dict[str, Any]
) -> None:
    same = el.Cluster(el.Raft(3, **options), seed=5, **cluster)
    same.run(until=1000)
    call_it = ["run", "raft", "-n", "3", "--seed", "5", "--until", "1s", *arguments]
    got = document(*call_it, code=0 if same.leader else 1)
    assert got["trace_hash"] == same.trace.hash


def test_run_waits_for_the_successor_of_a_leader_that_is_cut_off() -> None:
    out = call(*shlex.split("run raft -n 3 --initial-leader 1 --partition 1/2,3@100 -q")).stdout
    assert "Node 1 lost at 100.000 ms" in out
    assert "never" not in out


def test_one_leader_at_a_time_makes_split_brain_a_failure() -> None:
    split = ["run", "bully", "-n", "4", "--partition", "1,2/3,4@300ms", "--until", "900", "-q"]
    out = call(*split).stdout
    assert "Split brain at 900.000 ms: nodes 2 and 4 lead at once" in out
    assert "BROKEN" not in out
    assert (
        "BROKEN: one_leader_at_a_time, nodes 2 and 4, at "
        in call(*split, "--one-leader-at-a-time", code=1).stdout
    )


def test_run_explains_why_two_raft_nodes_have_no_leader_after_a_crash() -> None:
    arguments = ["run", "raft", "--nodes", "2", "--crash", "leader@500ms"]
    out = call(*arguments, "-q", code=1).stdout
    assert "no leader is possible: only 1 of 2 nodes is up, and a leader needs 2" in out
    got = document(*arguments, code=1)["outcome"]
    assert got["leader"] is None
    assert "no leader is possible" in got["explanation"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("suffix", "starts"), [(".png", PNG), (".svg", b"<?xml"), (".pdf", b"%PDF")]
)
def test_run_saves_a_plot_in_the_format_of_the_file_suffix(suffix: str, starts: bytes) -> None:
    plot = Path(f"run{suffix}")
    result = call("run", "ring", "-n", "3", "-q", "--plot", str(plot))
    assert plot.read_bytes().startswith(starts)
    assert plot.stat().st_size > 5_000
    assert f"plot: {plot}" in result.stderr


# --- run with a file ------------------------------------------------------------------------------


def test_a_saved_trace_prints_the_same_run() -> None:
    output = call("run", "ring", "--crash", "leader@500ms", "--save", "ring.jsonl").stdout
    assert call("run", "ring.jsonl").stdout == output
    run = document("run", "ring", "--crash", "leader@500ms")
    assert document("run", "ring.jsonl") == run
    call("run", "ring.jsonl", "-q", "--plot", "ring.png")
    assert Path("ring.png").read_bytes().startswith(PNG)
    assert el.Trace.load("ring.jsonl").hash == run["trace_hash"]


def test_replay_of_a_run_without_leader_exits_1() -> None:
    lost = ["run", "raft", "-n", "2", "--crash", "leader@500ms", "--until", "1s"]
    call(*lost, "--save", "lost.jsonl", code=1)
    call("run", "lost.jsonl", code=1)


def test_bad_trace_files_are_refused() -> None:
    call("run", "raft", "-q", "--save", "good.jsonl")
    good = Path("good.jsonl").read_bytes()
    bad = {
        "empty": b"",
        "half": good[: len(good) // 2],
        "no_end": b"".join(good.splitlines(keepends=True)[:-1]),
        "foreign": b"hello\n",
        "json": b'{"a": 1}\n',
        "binary": bytes(range(256)) * 20,
        "altered": good.replace(b'"rows": ', b'"rows": 1', 1),
    }
    assert bad["altered"] != good
    for name, data in bad.items():
        Path(name).write_bytes(data)
        assert name in refused("run", name)
    assert refused("run", "missing.jsonl") == f"missing.jsonl: {no_such_file()}"
    assert "directory" in refused("run", ".")


def test_run_checks_a_scenario_reports_differences_and_can_rewrite_it() -> None:
    text = SCENARIO.read_text(encoding="utf-8")
    result = call("run", str(SCENARIO))
    assert result.stdout == text
    assert result.stderr == f"{SCENARIO}: holds\n"
    changed = Path("changed.scenario")
    changed.write_text(text.replace("Coordinator: 1 sent", "Coordinator: 2 sent"), "utf-8")
    result = call("run", "-q", str(changed), code=1)
    assert result.stdout == ""
    assert "-Coordinator: 2 sent, 1 delivered" in result.stderr
    call("run", "-q", "--rewrite", str(changed))
    assert changed.read_text(encoding="utf-8") == text


def test_bad_scenarios_are_refused() -> None:
    Path("bad.scenario").write_text("cluster raft nodes=3\ncrash 9\n----\n", encoding="utf-8")
    assert refused("run", "bad.scenario").startswith("bad.scenario: line 2: ")
    Path("a.scenario").write_bytes(b"\xff\xfe\xff")
    assert refused("run", "a.scenario") == "a.scenario: not a scenario: it is not UTF-8 text"
    assert refused("run", "missing.scenario") == f"missing.scenario: {no_such_file()}"


# --- list and study fig16 -------------------------------------------------------------------------


def test_list_names_every_protocol_and_option() -> None:
    lines = call("list").stdout.partition("\n\n")[0].splitlines()
    for line, (name, cls) in zip(lines, PROTOCOLS.items(), strict=True):
        assert line.split(maxsplit=1) == [name, cls.about["title"]]
        out = call("list", name).stdout
        for option in cls.about["options"]:
            assert f"    {option['name']}=" in out
    listed = json.loads(call("list", "--json").stdout)
    assert listed == json.loads(json.dumps([cls.about for cls in PROTOCOLS.values()]))
    assert document("list", "raft") == listed[0]


def test_all_outputs_of_the_fig16_command_match_the_python_api() -> None:
    arguments = [
        "study",
        "fig16",
        "--trials",
        "40",
        "--curves",
        "150-300, 12-24",
        "--seed",
        "5",
        "--threads",
        "1",
    ]
    result = call(*arguments, "-q", "--csv", "trials.csv", "--plot", "fig.png")
    same = fig16.run(40, 5, ["150-300", "12-24"], 1)
    assert str(same) in result.stdout
    assert Path("fig.png").read_bytes().startswith(PNG)
    with Path("trials.csv").open(newline="", encoding="utf-8") as file:
        rows = list(csv.DictReader(file))
    for curve, times in same.failover_ms.items():
        written = [float(row["failover_ms"]) for row in rows if row["curve"] == curve]
        np.testing.assert_allclose(written, times)
    got = document(*arguments)
    assert (got["model"], got["seed"], got["unit"]) == ("fitted", 5, "ms")
    for line, row in zip(same.table().to_dict("records"), got["curves"], strict=True):
        assert row == line


def test_the_fig16_command_uses_the_chosen_model() -> None:
    arguments = ["study", "fig16", "--trials", "20", "--curves", "150-300"]
    got = document(*arguments, "--model", "constant")
    same = fig16.run(20, 16, "150-300", model=fig16.CONSTANT)
    assert got["curves"][0]["mean_ms"] == same.table()["mean_ms"][0]
    assert got["curves"][0]["mean_ms"] != document(*arguments)["curves"][0]["mean_ms"]


# --- errors ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("run rafft", "protocol='rafft': did you mean 'raft'? Must be one of raft, bully, ring"),
        ("run raft -n 0", "nodes=0: must be a whole number from 1 to 10000"),
        ("run raft --seed -1", "seed=-1"),
        ("run raft --until 5y", "--until '5y': must be a duration"),
        ("run raft --until nan", "--until 'nan': must be a duration"),
        ("run raft --delay 10:5", "one_way_delay_ms=[10.0, 5.0]"),
        ("run raft --loss 2", "loss_probability=2.0"),
        ("run raft --duplicate nan", "duplicate_probability"),
        ("run raft --write-delay x", "--write-delay 'x'"),
        ("run raft --processing -1", "--processing '-1'"),
        ("run raft --initial-leader 9", "initial_leader=9"),
        ("run raft -o foo=1", "foo=1: raft has no such option; it has election_timeout_ms"),
        ("run raft -o foo", "--option 'foo': must be NAME=VALUE"),
        ("run raft -o tick_ms=a", "--option tick_ms 'a': must be a duration"),
        ("run raft -o logs=x", "logs='x': must be a list"),
        ("run raft -o timeout_policy=nix", "timeout_policy='nix': must be one of 'redrawn'"),
        ("run raft --crash 9@5ms", "crash.node=9: must be a node from 1 to 5"),
        ("run raft --crash leader", "--crash 'leader': must be NODE@TIME"),
        ("run raft --crash bogus@5", "crash.node='bogus'"),
        ("run raft --restart 1@5:6", "--restart '1@5:6': must be NODE@TIME"),
        ("run raft --pause @5", "--pause '@5'"),
        ("run raft --resume 1", "--resume '1'"),
        ("run raft --partition 1,2@5", "--partition '1,2@5': must be groups"),
        ("run raft --partition 1/@5", "--partition '1/@5': must be groups"),
        ("run raft --cut 1/2/3@5", "--cut '1/2/3@5': must be FROM/TO@TIME"),
        ("run raft --heal x", "--heal 'x'"),
        ("run raft --plot x.foo", "--plot 'x.foo': must end in one of .png, .svg, .pdf"),
        ("run raft --plot no/x.png", f"--plot {str(Path('no/x.png'))!r}: there is no folder 'no'"),
        ("run raft --save no/x", f"--save {str(Path('no/x'))!r}: there is no folder 'no'"),
        ("run raft --save .", "--save '.': must be a file, not a folder"),
        (
            "study fig16 --model x",
            "--model='x': must be one of fitted, constant, constant_whole_ms",
        ),
        ("study fig16 --curves 5", "curves='5': must be ranges"),
        ("study fig16 --curves 300-150", "curves='300-150': must be ranges"),
        ("study fig16 --trials 0", "trials=0"),
        ("study fig16 --threads -1", "threads=-1"),
        ("study fig16 --seed -1", "seed=-1"),
        ("study fig16 --csv no/x", f"--csv {str(Path('no/x'))!r}: there is no folder 'no'"),
        ("run raft bully", "must be one protocol, one trace file, or only .scenario files"),
        ("run a.scenario b.jsonl", "must be one protocol, one trace file, or only .scenario"),
        ("run raft --rewrite", "--rewrite: does not apply to a protocol"),
        ("run a.jsonl --seed 0", "--seed: does not apply to a trace file, which takes only --json"),
        ("run a.jsonl --crash 1@5", "--crash: does not apply to a trace file"),
        ("run a.scenario --json", "--json: does not apply to a scenario file"),
        ("list rafft", "protocol='rafft': did you mean 'raft'?"),
        ("show bully --seed 2", "--seed: does not apply to a story, which takes only --html"),
        ("show handover --save a.jsonl", "--save: does not apply to a case"),
        ("show double-vote --runs 3", "--runs: does not apply to an exhibit"),
        ("show cases --html a.html", "--html: does not apply to a list"),
        ("sweep a.toml --resume", "--resume: needs the --out"),
        ("sweep a.toml --out a.parquet --x nodes", "--x: does not apply to a sweep without --plot"),
        ("sweep a.parquet --trials 5", "--trials: does not apply to saved results"),
        ("sweep a.parquet --plot a.png --x nodes --survival", "--survival: does not apply to a"),
        ("sweep a.parquet --json --statistic mean", "--statistic: does not apply to a sweep"),
        ("demo --trials 0", "trials=0"),
        ("demo --seed -1", "seed=-1"),
    ],
)
def test_a_usage_error_prints_one_line_and_exits_with_2(arguments: str, message: str) -> None:
    assert message in refused(*arguments.split())
    assert not list(Path().iterdir())  # nothing half done is left


@pytest.mark.needs("linux")
def test_a_full_disk_is_reported() -> None:
    line = refused("study", "fig16", "--trials", "2", "--curves", "150-300", "--csv", "/dev/full")
    assert line == "--csv '/dev/full': No space left on device"


@pytest.mark.parametrize(
    "arguments", [["bogus"], ["run"], ["run", "raft", "--bogus"], ["study", "x"]]
)
def test_unknown_arguments_print_the_usage_and_exit_with_2(arguments: list[str]) -> None:
    assert "Usage: " in call(*arguments, code=2).stderr


def test_the_help_lists_every_command_and_each_command_has_an_example() -> None:
    headings = re.findall(r"^(\w[\w ]*):$", call("--help").stdout, re.M)
    assert headings == [*COMMANDS, "Options"]
    listed = re.findall(r"^  ([a-z][a-z-]*)  +\w", call("--help").stdout, re.M)
    assert listed == [name for commands in COMMANDS.values() for name in commands]
    assert listed[0] == "demo"
    studies = [f"study {name}" for name in ("fig16", "detectors", "matrix")]
    for command in {*listed, *studies} - {"study"}:
        assert "Example" in call(*command.split(), "-h").stdout, command


def test_the_names_of_stories_cases_and_exhibits_are_all_distinct() -> None:
    lists = document("show")
    assert list(lists) == ["stories", "cases", "museum"]
    names = [*lists, *(item["name"] for items in lists.values() for item in items)]
    assert len(names) == len(set(names))
    text = call("show").stdout
    assert [name for name in lists if call("show", name).stdout in text] == ["stories", "cases"]


def test_a_protocols_name_never_means_a_file() -> None:
    saved = call("run", "ring", "--save", "raft").stdout
    assert call("run", "raft").stdout.startswith("Raft(")
    assert call("run", "./raft").stdout == saved


# --- as a program ---------------------------------------------------------------------------------


def program(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "electionlab", *arguments],
        capture_output=True,
        text=True,
        check=False,
        timeout=DEADLINE_S,
    )


def test_module_runs_and_says_its_version() -> None:
    done = program("--version")
    assert (done.returncode, done.stdout) == (0, f"electionlab {el.__version__}\n")
    text = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    assert 'electionlab = "electionlab.cli:main"' in text


@pytest.mark.slow
def test_failures_exit_with_1_or_2_and_print_no_traceback() -> None:
    done = program("run", "raft", "-n", "2", "--crash", "leader@500ms", "-q")
    assert (done.returncode, done.stderr) == (1, "")
    done = program("run", "rafft")
    assert done.returncode == 2
    names = ", ".join([*el.protocols.PROTOCOLS, *el.presets])
    assert done.stderr == f"error: protocol='rafft': did you mean 'raft'? Must be one of {names}\n"


@pytest.mark.slow
def test_a_closed_pipe_is_no_error() -> None:
    with subprocess.Popen(
        [sys.executable, "-m", "electionlab", "run", "ring", "-n", "9", "--until", "5s", "--all"],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.readline()
        process.stdout.close()
        assert process.stderr.read() == b""
        assert process.wait(DEADLINE_S) == 0


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_ctrl_c_keeps_the_finished_trials() -> None:
    with subprocess.Popen(
        [
            sys.executable,
            "-m",
            "electionlab",
            "study",
            "fig16",
            "--trials",
            "3000000",
            "--curves",
            "150-151",
            "--threads",
            "1",
            "--csv",
            "trials.csv",
            "--json",
        ],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stderr is not None
        read_until(process.stderr.fileno(), r"[1-9][\d.]*[kM]?/3\.00M")  # some trials are finished
        process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=DEADLINE_S)
    assert process.returncode == 130
    assert "interrupted: showing only the finished trials" in err
    (line,) = json.loads(out)["curves"]
    assert 0 < line["trials"] < 3_000_000
    with Path("trials.csv").open(encoding="utf-8") as file:
        assert sum(1 for _ in file) == line["trials"] + 1


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_a_closed_pipe_does_not_turn_a_failure_into_a_pass() -> None:
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as closed:
        words = [sys.executable, "-m", "electionlab", "test-raft", "--example"]
        assert subprocess.call(words, stdout=closed, timeout=DEADLINE_S) == 1


@pytest.mark.slow
def test_a_closed_pipe_loses_neither_plot_nor_exit_code() -> None:
    with subprocess.Popen(
        [sys.executable, "-m", "electionlab", "run", "raft", "--loss", "1", "--plot", "p.png"],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        assert process.stdout is not None
        process.stdout.close()
        process.stdout = None
        process.communicate(timeout=DEADLINE_S)
    assert process.returncode == 1  # no leader without messages
    assert Path("p.png").read_bytes().startswith(b"\x89PNG")


@pytest.mark.slow
def test_the_plot_and_the_trace_cannot_be_saved_to_the_same_file() -> None:
    result = subprocess.run(
        [sys.executable, "-m", "electionlab", "run", "raft", "--plot", "a.png", "--save", "a.png"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 2
    assert result.stderr == "error: --save 'a.png': must differ from the --plot file\n"
    assert not Path("a.png").exists()


def test_run_takes_addresses_as_labels() -> None:
    output = call(
        *shlex.split(
            "run raft -n 10.0.0.1,db.example:2379,::1 --initial-leader ::1 --crash ::1@100ms:1s "
            "--partition 10.0.0.1,db.example:2379/::1@200ms --heal 1s --until 1s "
            "--link '10.0.0.1/::1 delay=2ms' "
            "-o db.example:2379.election_timeout_ms=90:95 --save run.jsonl"
        )
    )
    assert "db.example:2379" in output.stdout
    assert el.Trace.load("run.jsonl").replay().leader == "db.example:2379"


@pytest.mark.parametrize("nodes", [[1, 2, 3], ["10.0.0.1", "10.0.0.2", "db:2379"]])
def test_a_sweep_file_takes_a_table_of_delays(nodes: list[Any]) -> None:
    a, b, c = nodes
    Path("regions.toml").write_text(f"""protocol = "raft"
nodes = {nodes}
trials = 2
[network]
round_trip_ms.east = {{ east = 1, west = [20, 30] }}
regions = {{ "{a}" = "east", "{b}" = "east", "{c}" = "west" }}
[over]
"options.{b}.pre_vote" = [false, true]
""")
    call("sweep", "regions.toml", "--out", "regions.parquet", "--threads", "1")


def test_the_main_help_imports_no_command() -> None:
    code = (
        "import sys; from electionlab.cli import app\n"
        "app(['--help'], standalone_mode=False); print(*sys.modules, file=sys.stderr)"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    imported = set(done.stderr.split())
    assert "typer" in imported
    assert not imported & {"numpy", "electionlab.protocols", "electionlab.cli.options"}


def test_the_main_help_summarises_each_command_as_its_own_help_does() -> None:
    group: Any = typer.main.get_command(app)
    for commands in COMMANDS.values():
        for name, entry in commands.items():
            assert group.get_command(None, name).get_short_help_str(100) == entry.summary


def test_a_run_that_stops_at_the_first_agreement_says_how_to_go_on() -> None:
    run = ["run", "raft", "-q", "--initial-leader", "1", "--loss", "0.6"]
    assert "--until" in call(*run).stderr
    assert not call(*run, "--until", "10ms").stderr


@pytest.mark.parametrize("option", ["--loss", "--duplicate"])
def test_a_probability_can_be_a_percentage(option: str) -> None:
    assert call("run", "raft", option, "25%").stdout == call("run", "raft", option, "0.25").stdout


def test_the_summary_lists_three_failovers_and_counts_them_all() -> None:
    crashes = [f"--crash=leader@{second}s:500ms" for second in range(1, 6)]
    out = call("run", "raft", "-q", *crashes).stdout
    assert out.count(" lost at ") == 3
    assert "5 failovers" in out


@pytest.mark.parametrize(("name", "other"), [("zookeeper", "zk_recipe"), ("etcd", "etcd_recipe")])
def test_a_product_with_two_elections_names_the_other_one(name: str, other: str) -> None:
    assert other in call("run", name, "--quiet").stdout.splitlines()[0]
    assert other not in str(document("run", name))


def test_a_message_whose_fields_are_all_empty_is_printed_without_them() -> None:
    printed = call("run", "bully", "-n", "3", "--crash", "3@100ms").stdout
    assert "node 2 sends Election to node 3" in printed
    assert "node 2 sends Election(missed 3) to node 3" in printed
