"""Protocols compiled outside this project, using the example from the documentation."""

from __future__ import annotations

import os
import pickle
import re
import subprocess
import sys
import textwrap
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import cloudpickle
import pytest

import electionlab as el
from tests.support import CLANG, ROOT, settled, whole_state

TEXT = (ROOT / "docs/guides/adding_a_protocol.md").read_text(encoding="utf-8")
EXAMPLE = re.search(r"^```cpp lowest.cpp\n(.*?)^```$", TEXT, re.M | re.S)


pytestmark = pytest.mark.usefixtures("only_the_catalogue_afterwards")


def electionlab(*arguments: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "electionlab", *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def build(folder: Path, compiler: str = "c++", **changes: str) -> Path:
    """Compiles the example after replacing some strings in it."""
    assert EXAMPLE is not None
    source = EXAMPLE[1]
    for old, new in changes.items():
        assert old in source
        source = re.sub(rf"\b{old}\b", new, source)
    (folder / "lowest.cpp").write_text(source, encoding="utf-8")
    done = electionlab("build", folder / "lowest.cpp", "--cxx", compiler)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == f"{folder / 'lowest.so'}\n"
    return folder / "lowest.so"


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("outside"), "g++")


@pytest.fixture
def lowest(library: Path) -> Any:
    return el.protocols.load_protocol(library)


def test_a_plugin_from_another_compiler_gives_the_same_run(library: Path, tmp_path: Path) -> None:
    run = ("run", "lowest", "--crash", "leader@300ms", "--seed", 3)
    of_clang, of_gcc = build(tmp_path, CLANG), library
    done = electionlab("--load", of_clang, *run)
    assert done.returncode == 0, done.stderr
    assert "hears from no lower node, so it leads" in done.stdout
    assert done.stdout == electionlab("--load", of_gcc, *run).stdout


def test_a_plugin_class_behaves_like_a_built_in_one(lowest: Any) -> None:
    assert lowest.__name__ == "Lowest"
    assert "leader_timeout_ms: Silence after which a node leads" in lowest.__doc__
    assert repr(lowest(5, leader_timeout_ms=120)) == "Lowest(nodes=5, leader_timeout_ms=120)"
    assert el.protocols.make_protocol("lowest", 5) == lowest(5)
    with pytest.raises(ValueError, match=r"leader_timeout_ms=0\.0: must be above 0"):
        lowest(5, leader_timeout_ms=0)
    with pytest.raises(ValueError, match="leader_timeout"):
        lowest(5, patiense_ms=1)
    with pytest.warns(
        UserWarning, match=r"heartbeat_interval_ms=100\.0: not below leader_timeout_ms"
    ):
        lowest(5, heartbeat_interval_ms=100)


def test_a_plugin_supports_faults_and_traces(lowest: Any, tmp_path: Path) -> None:
    cluster = settled(lowest(5))
    assert cluster.leader == 1
    before = whole_state(cluster)
    cluster.crash("leader")
    leader = cluster.run_until_leader(agreed=True)
    assert isinstance(leader, el.types.Leader)
    assert leader.node == 2
    cluster.trace.save(tmp_path / "run.jsonl")
    assert el.Trace.load(tmp_path / "run.jsonl").hash == cluster.trace.hash
    cluster.trace.to_html(tmp_path / "run.html")
    page = (tmp_path / "run.html").read_text(encoding="utf-8")
    assert 'data-replay="its protocol was loaded from a library"' in page
    assert 'id="engine"' not in page
    assert whole_state(pickle.loads(pickle.dumps(cluster))) == whole_state(cluster)
    cluster.undo(cluster.event_count - before["events"])
    assert whole_state(cluster) == before


def test_the_checker_finds_two_leaders_in_a_plugin_protocol(lowest: Any) -> None:
    found = el.check(lowest(2), "one_leader_at_a_time", bounds=el.checker.Bounds(depth=6))
    assert found.violated


def test_a_sweep_of_a_plugin_gives_the_same_result_in_other_processes(lowest: Any) -> None:
    """New processes load the library themselves."""

    def swept(executor: Any) -> Any:
        return el.sweep(lowest(5), {"leader_timeout_ms": [100, 200]}, trials=20, executor=executor)

    with ProcessPoolExecutor(2, mp_context=get_context("spawn")) as pool:
        assert swept(pool).digest == swept(None).digest


@pytest.mark.parametrize("pickler", [pickle, cloudpickle], ids=lambda module: module.__name__)
def test_a_pickled_plugin_loads_in_a_fresh_process(
    pickler: Any, lowest: Any, tmp_path: Path
) -> None:
    (tmp_path / "object").write_bytes(pickler.dumps(lowest(3, leader_timeout_ms=150)))
    code = f"import pickle; print(pickle.load(open({str(tmp_path / 'object')!r}, 'rb')))"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "Lowest(nodes=3, leader_timeout_ms=150)\n"


def test_a_trace_names_its_library_but_never_loads_it_implicitly(
    lowest: Any, tmp_path: Path
) -> None:
    settled(lowest(3)).trace.save(tmp_path / "run.jsonl")
    done = electionlab("run", tmp_path / "run.jsonl")
    assert done.returncode == 2
    assert "protocol 'lowest' from 'lowest.so': load that library first" in done.stderr
    done = electionlab("--load", lowest.library, "run", tmp_path / "run.jsonl", "-q")
    assert (done.returncode, done.stderr) == (0, "")


def test_each_class_runs_the_code_that_it_was_loaded_with(lowest: Any, tmp_path: Path) -> None:
    first = el.protocols.load_protocol(build(tmp_path, Heartbeat="Beat", silence="long_silence"))
    again = el.protocols.load_protocol(
        build(tmp_path, Heartbeat="Alive")
    )  # the same file, built again
    assert el.protocols.load_protocol(tmp_path / "lowest.so") is again
    assert el.protocols.PROTOCOLS["lowest"] is again
    for cls, message, timer in (
        (lowest, "Heartbeat", "silence"),
        (first, "Beat", "long_silence"),
        (again, "Alive", "silence"),
    ):
        cluster = settled(cls(3))
        assert list(cluster.metrics["messages"]["by_kind"]) == [message]
        assert list(cluster.node(3).timers_due_ms) == [timer]


def test_a_sweep_does_not_resume_with_the_trials_of_another_build(
    lowest: Any, library: Path, tmp_path: Path
) -> None:
    (tmp_path / "other.so").write_bytes(library.read_bytes() + b"another build")
    other = el.protocols.load_protocol(tmp_path / "other.so")
    old = el.sweep(lowest(3), trials=5, save=tmp_path / "journal")
    with pytest.warns(el.types.UsageWarning, match="5 saved trials are not used"):
        new = el.sweep(other(3), trials=5, save=tmp_path / "journal", resume=True)
    assert new.points[0].seed == old.points[0].seed
    both = el.sweep(over={"protocol": [lowest(3), other(3)]}, trials=5)
    assert [point.id for point in both.points] == [old.points[0].id, new.points[0].id]
    assert both.cluster(1, 4).event_count == new["event_count"][4]


def test_a_worker_runs_only_the_build_of_a_plugin_that_the_sweep_names(
    library: Path, tmp_path: Path
) -> None:
    def built(mark: bytes) -> Any:
        (tmp_path / "own.so").write_bytes(library.read_bytes() + mark)
        return el.protocols.load_protocol(tmp_path / "own.so")(3)

    with ProcessPoolExecutor(1, mp_context=get_context("spawn")) as pool:
        for mark in (b"first", b"second"):
            far = el.sweep(built(mark), trials=5, executor=pool)
            assert far.digest == el.sweep(built(mark), trials=5).digest
        overwritten, _ = built(b"third"), built(b"fourth")
        with pytest.raises(ValueError, match="has been rebuilt"):
            el.sweep(overwritten, trials=5, executor=pool)


def test_a_plugin_cannot_reuse_a_built_in_name(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="called 'raft', like a built-in protocol"):
        el.protocols.load_protocol(build(tmp_path, lowest="raft"))


def test_library_for_another_version_is_refused(library: Path, tmp_path: Path) -> None:
    content = library.read_bytes()
    version = re.search(rb"electionlab ([\d.]+), headers \w+, libstdc\+\+", content)
    assert version is not None
    other = version[0].replace(b"electionlab 0", b"electionlab 9"), version[0][:-9] + b"libc++   "
    for text in other:
        (tmp_path / "old.so").write_bytes(content.replace(version[0], text))
        with pytest.raises(ValueError, match="electionlab build") as error:
            el.protocols.load_protocol(tmp_path / "old.so")
        assert f"was compiled for {text.decode()}, but this is {version[0].decode()};" in str(
            error.value
        )


def test_a_file_that_is_not_a_plugin_is_refused(tmp_path: Path) -> None:
    (tmp_path / "text.so").write_text("int main() {}")
    with pytest.raises(ValueError, match="contains no protocol"):
        el.protocols.load_protocol(tmp_path / "text.so")
    with pytest.raises(ValueError, match=r"none\.so'.*must be a readable library"):
        el.protocols.load_protocol(tmp_path / "none.so")


def survives(code: str, folder: Path) -> str:
    """Runs the code in another process, because a crash would end this one. Returns its output."""
    script = "import os, pathlib, shutil\nimport electionlab as el\n" + textwrap.dedent(code)
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=folder, capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def test_a_loaded_library_can_be_overwritten_emptied_or_deleted(
    library: Path, tmp_path: Path
) -> None:
    code = f"""
        mine = pathlib.Path("mine.so")
        for extra in (b"", b"", b"another build"):
            shutil.copy({str(library)!r}, mine)
            with mine.open("ab") as file:
                file.write(extra)
            cluster = el.Cluster(el.protocols.load_protocol(mine)(3), seed=1)
            cluster.run_for(500)
            mine.write_bytes(b"")
            cluster.run_for(500)
        mine.unlink()
        cluster.run_for(500)
        print(cluster.leader, os.listdir())
    """
    assert survives(code, tmp_path) == "1 []\n"


def test_a_library_that_is_cut_short_anywhere_is_refused(library: Path, tmp_path: Path) -> None:
    code = f"""
        shutil.copy({str(library)!r}, "cut.so")
        size = os.path.getsize("cut.so")
        # Try every length within the headers at both ends, and several lengths within each page.
        lengths = {{*range(1024), *range(0, size, 509), *range(size - 128, size)}}
        reasons = set()
        for length in sorted(lengths, reverse=True):
            os.truncate("cut.so", length)
            try:
                el.protocols.load_protocol("cut.so")
            except ValueError as error:
                reasons.add((length >= 4, "cut short" in str(error)))
            else:
                print("loaded", length)
        print(sorted(reasons))
    """
    assert survives(code, tmp_path) == "[(False, False), (True, True)]\n"


def test_folders_pipes_and_garbage_are_refused_with_their_path(
    library: Path, tmp_path: Path
) -> None:
    content = library.read_bytes()
    mark = content.index(b"A protocol compiled for ") + 24
    files = {
        "empty": b"",
        "zeros": bytes(len(content)),
        "no header": bytes(64) + content[64:],
        "wild header": content[:4] + b"\xff" * 60 + content[64:],
        "wild segments": content[:64] + b"\xff" * 448 + content[512:],
        "wild version": content[:mark] + b"\xff" * 8 + content[mark + 8 :],
    }
    for name, data in files.items():
        (tmp_path / name).write_bytes(data)
    (tmp_path / "folder").mkdir()
    os.mkfifo(tmp_path / "pipe")
    code = """
        for name in os.listdir():
            try:
                el.protocols.load_protocol(name)
            except ValueError as error:
                print(str(error).startswith(f"path={os.path.realpath(name)!r}: "))
        print(len(os.listdir()))
    """
    assert survives(code, tmp_path).split() == ["True"] * 8 + ["8"]


def test_a_plugin_can_define_its_own_quorums(tmp_path: Path) -> None:
    assert EXAMPLE is not None
    rule = "static bool has_quorum(const Options&, const NodeGroup& n) { return n.contains(2); }"
    source = EXAMPLE[1].replace("static About about()", rule + "\nstatic About about()")
    (tmp_path / "lowest.cpp").write_text(source, encoding="utf-8")
    assert electionlab("build", tmp_path / "lowest.cpp").returncode == 0
    cluster = settled(el.protocols.load_protocol(tmp_path / "lowest.so")(5))
    assert (cluster.has_quorum([2]), cluster.has_quorum([1, 3, 4, 5])) == (True, False)
    before = cluster.metrics["no_connected_leader_ms"]
    cluster.crash(2)
    cluster.run_for(100)
    assert cluster.metrics["no_connected_leader_ms"] - before == pytest.approx(100)


COUNTER = """
#include "electionlab/node/export.h"
using namespace electionlab;

struct Counter {
    struct Options {
        Duration least = ms(10);
        std::vector<std::uint32_t> sizes{2};
        std::vector<NodeId> friends;
        EL_NODE_FIELDS(Options, friends)
        static void describe(auto& self, auto&& option) {
            option("least_ms", self.least, "The shortest timeout.");
            option("sizes", self.sizes, "Numbers.");
            option("friends", self.friends, "Nodes.");
        }
    };
    struct Twos {
        std::uint32_t count = 2;
        std::optional<std::uint32_t> maybe = 2;
        std::vector<std::uint32_t> counts{0, 2};
        NodeId peer = 2;
        std::vector<NodeId> peers{2};
        EL_FIELDS(Twos, count, maybe, counts, peer, peers)
        EL_NODE_FIELDS(Twos, peer, peers)
    };
    using Message = std::variant<Twos>;
    using Command = Message;
    using Memory = Twos;
    enum class Timer : std::uint8_t { wait };
    struct Disk {
        std::uint32_t starts = 0;
        NodeSet<2> started;
        EL_FIELDS(Disk, starts, started)
    };
    static About about() { return {.name = "counter", .title = "Counts its starts"}; }
    static View view(const auto&, const auto&) { return {}; }
    static bool symmetric(const Options&) { return true; }
    static void on_start(auto& s, const auto& ctx, auto& effects) {
        ++s.disk.starts;
        s.disk.started.insert(ctx.self);
        effects.persist();
        effects.broadcast(Twos{});
        effects.note("[twos] {count} and {peer:node}", s.memory.count, s.memory.peer);
        effects.set_timer(Timer::wait, TimerSpec::between({ctx.options.least, ms(20)}));
    }
    static void on_timer(auto&, const auto&, Timer, auto&) {}
    static void on_message(auto&, const auto&, NodeId, const Message&, auto&) {}
    static void on_command(auto& s, const auto&, const Command& command, auto&) {
        s.memory = std::get<Twos>(command);
    }
};
"""


@pytest.fixture(scope="module")
def counter_library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    source = tmp_path_factory.mktemp("counter") / "counter.cpp"
    source.write_text(COUNTER + "EL_EXPORT_PROTOCOL(Counter)", encoding="utf-8")
    done = electionlab("build", source)
    assert (done.returncode, done.stderr) == (0, "")
    return source.with_suffix(".so")


@pytest.fixture
def counter(counter_library: Path) -> Any:
    return el.protocols.load_protocol(counter_library)


def test_only_declared_node_fields_are_shown_as_labels(counter: Any) -> None:
    protocol = counter(["alice", "bob"], sizes=[1, 9], friends=["bob"])
    assert [list(protocol.options[name]) for name in ("sizes", "friends")] == [[1, 9], ["bob"]]
    cluster = el.Cluster(protocol, seed=1)
    cluster.run(until=50)
    twos = {"count": 2, "maybe": 2, "counts": [0, 2], "peer": "bob", "peers": ["bob"]}
    assert cluster.nodes["alice"].memory == twos
    assert cluster.nodes["alice"].disk == {"starts": 1, "started": ["alice"]}
    assert next(row.fields for row in cluster.trace if row.kind == "send") == twos
    assert any("2 and bob" in str(row) for row in cluster.trace)
    others: dict[str, Any] = {"count": 7, "counts": [0, 9], "peer": "alice"}
    cluster.command("bob", "Twos", **(twos | others))
    assert cluster.nodes["bob"].memory == twos | others


def test_symmetry_never_guesses_whether_a_field_is_a_node(counter: Any) -> None:
    with pytest.raises(el.checker.CheckError, match="EL_NODE_FIELDS"):
        el.check(counter(2), "one_leader_at_a_time", symmetry=True)


def test_a_restart_runs_on_start_by_default(counter: Any) -> None:
    cluster = el.Cluster(counter(2), seed=1)
    cluster.run(until=50)
    cluster.crash(1)
    cluster.restart(1)
    cluster.run(until=100)
    assert [cluster.nodes[node].disk["starts"] for node in (1, 2)] == [2, 1]


@pytest.mark.parametrize(
    ("nodes", "least_ms", "error"), [(3, 10, "node=3: a NodeSet<2>"), (2, 30, "timer wait=.30")]
)
def test_a_small_node_set_and_a_reversed_timer_range_are_refused(
    counter: Any, nodes: int, least_ms: int, error: str
) -> None:
    protocol = counter(nodes, least_ms=least_ms)
    with pytest.raises(ValueError, match=error):
        el.Cluster(protocol, seed=1).run(until=50)
    with pytest.raises(el.checker.CheckError, match=error):
        el.check(protocol, "one_leader_at_a_time", symmetry=False)
    with pytest.raises(ValueError, match=error):
        el.sweep(protocol, trials=20, threads=2)


def test_every_hook_that_does_not_fit_is_a_compile_error(tmp_path: Path) -> None:
    header = (ROOT / "cpp/electionlab/node/hooks.h").read_text(encoding="utf-8")
    protocol, options, policy = (
        re.findall(r"\w+", names) for names in re.findall(r"^    int ([^;]*);", header, re.M)
    )
    policy.append("drawn")
    protocol.remove("Timer")  # In GCC, a function does not hide the type of the base class.

    def wrong(names: list[str]) -> str:
        return "".join(f"static void {name}(char*, char*, char*);" for name in names)

    protocols = [
        (wrong(protocol), protocol),
        (f"struct Options {{ {wrong(options)} }};", options),
        ("private: static std::vector<Property<P>> properties();", ["properties"]),
        ("std::vector<Property<P>> properties();", ["properties"]),
        ("static std::array<Invariant<P>, 1> invariants();", ["invariants"]),
        ("static bool has_quorum(Options&, NodeGroup&);", ["has_quorum"]),
        ("private: enum class Timer {};", ["Timer", "on_timer"]),
        ("bool draws = true;", ["draws"]),
        ("struct Options : Counter::Options { bool validate(NodeId) const; };", ["validate"]),
        (
            "static void on_restart(State<P>, const Context<Options>&, Effects<Message>&);",
            ["handler"],
        ),
    ]
    policies = [
        (wrong(policy), policy),
        ("private: bool observe(State&, const Seen&) const;", ["observe"]),
        ("bool observe(State, const Seen&) const;", ["policy"]),
    ]
    # One run of the compiler serves all cases.
    source = COUNTER.replace("symmetric(const Options&)", "symmetric(const auto&)")
    source += "struct Policy { struct State { EL_FIELDS(State) }; };"
    expected: list[str] = []
    for base, adapter, cases in (
        ("Counter", "ProtocolOf", protocols),
        ("Policy", "TimeoutPolicyOf", policies),
    ):
        for members, names in cases:
            source += f"\nnamespace case_{len(expected)} {{ struct P : {base} {{ {members} }};"
            source += f"auto size = sizeof({adapter}<P>); }}"
            expected += names
    (tmp_path / "wrong.cpp").write_text(source, encoding="utf-8")
    errors = electionlab("build", tmp_path / "wrong.cpp", "--cxx", "g++").stderr
    refused = re.findall(r"static assertion failed: (?:a )?(\w+) must", errors)
    assert sorted(refused) == sorted(expected)
    assert errors.count("error:") == len(expected)


def test_build_reports_compiler_errors_and_bad_arguments(tmp_path: Path) -> None:
    (tmp_path / "bad.cpp").write_text("int main() { return }")
    done = electionlab("build", tmp_path / "bad.cpp")
    assert done.returncode == 1
    assert "error:" in done.stderr
    assert [file.name for file in tmp_path.iterdir()] == ["bad.cpp"]
    done = electionlab("build", tmp_path / "bad.cpp", "--cxx", "no-such-compiler")
    assert (done.returncode, "no such compiler" in done.stderr) == (2, True)
    assert electionlab("build", tmp_path / "none.cpp").returncode == 2


def test_cmake_builds_a_plugin_in_three_lines(tmp_path: Path) -> None:
    assert EXAMPLE is not None
    lines = re.search(r"^```cmake CMakeLists.txt\n(.*?)^```$", TEXT, re.M | re.S)
    assert lines is not None
    (tmp_path / "lowest.cpp").write_text(EXAMPLE[1], encoding="utf-8")
    (tmp_path / "CMakeLists.txt").write_text(lines[1], encoding="utf-8")
    found = electionlab("build", "--cmake-dir").stdout.strip()
    for command in (
        ["cmake", "-S", ".", "-B", "build", f"-Delectionlab_protocol_DIR={found}"],
        ["cmake", "--build", "build"],
    ):
        subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    done = electionlab("--load", tmp_path / "build/liblowest.so", "run", "lowest", "-q")
    assert done.returncode == 0, done.stderr


THROWING = """
import importlib, re, sys, pytest
for name in sys.argv[2:]:
    importlib.import_module(name)
import electionlab as el, numpy, pyarrow
lowest = el.protocols.load_protocol(sys.argv[1])
faults = el.checker.Budget(crashes=1, restarts=1)
for _ in range(3):
    with pytest.raises(ValueError, match="must be above 0"):
        lowest(5, leader_timeout_ms=0)
    with pytest.raises(el.checker.CheckError, match="planted"):
        el.check(lowest(2), "one_leader_at_a_time", threads=2, faults=faults, stop_at_first=False)
    with pytest.raises(pyarrow.ArrowInvalid, match="Integer value 300 not in range"):
        pyarrow.array(numpy.array([300])).cast("int8")
    # The node restarts in few trials, so the error strikes in the middle of a batch.
    crashes = el.actions.at_random(el.actions.crash(2), every_ms=(1, 50_000), repair_after_ms=1)
    how = {"actions": [crashes], "threads": 1}
    with pytest.raises(IndexError, match="planted") as caught:
        el.sweep(lowest(3), **how)
    trial = int(re.search(r"in trial (\\d+)", caught.exconly())[1])
    el.sweep(lowest(3), trials=trial, **how)
    with pytest.raises(IndexError, match="planted"):
        el.sweep(lowest(3), first_trial=trial, trials=1, **how)
"""


@pytest.mark.parametrize("compiler", ["g++", CLANG])
def test_exceptions_of_a_plugin_reach_python_although_the_module_has_its_own_runtime(
    tmp_path: Path, compiler: str
) -> None:
    planted = (
        'on_restart(State&, const Context&, Effects&) { throw std::out_of_range("planted"); } '
        "static void unused"
    )
    library = build(tmp_path, compiler, on_restart=planted)
    for order in (["numpy", "pyarrow"], ["electionlab._core"]):
        subprocess.run([sys.executable, "-c", THROWING, library, *order], check=True)
