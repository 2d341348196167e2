"""What an installation holds, what an import loads, and the package in several threads."""

from __future__ import annotations

import ast
import importlib.metadata
import inspect
import json
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement

import electionlab as el
from electionlab import _core
from tests.links import dead_links
from tests.support import ROOT

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
#: For each optional library that the package imports, the extra that installs it.
EXTRAS = {"anywidget": "notebook", "kazoo": "zookeeper", "pyarrow": "parquet"}


def run(code: str, *options: str, **env: str) -> Any:
    """Runs code in a fresh interpreter, and parses its output as JSON."""
    result = subprocess.run(
        [sys.executable, *options, "-c", code],
        capture_output=True,
        text=True,
        check=False,
        env={"PYTHONPATH": ":".join(sys.path), **env},
    )
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


# --- import ---------------------------------------------------------------------------------------


def test_importing_the_package_loads_few_modules() -> None:
    before, after = run(
        "import json, sys; before = set(sys.modules); import electionlab;"
        "print(json.dumps([sorted(before), sorted(set(sys.modules) - before)]))"
    )
    assert "numpy" not in {*before, *after}
    own = [name for name in after if name.startswith("electionlab.")]
    assert own == ["electionlab._util", "electionlab._util.attributes"]  # for "did you mean"
    assert len(after) <= 90


def test_the_package_adds_no_import_hook_and_no_module_without_a_file() -> None:
    hooks, modules = run(
        """
import json, sys
before = [*sys.meta_path, *sys.path_hooks]
import electionlab as el
for name in el.__all__:
    getattr(el, name)
hooks = [repr(each) for each in [*sys.meta_path, *sys.path_hooks] if each not in before]
modules = {
    name: [type(module).__name__, module.__name__, bool(getattr(module, "__file__", None))]
    for name, module in sys.modules.items() if name.partition(".")[0] == "electionlab"
}
print(json.dumps([hooks, modules]))
"""
    )
    assert hooks == []
    assert modules == {name: ["module", name, True] for name in modules}


def test_using_a_public_name_changes_no_class_and_no_function() -> None:
    assert run(
        """
import json
from electionlab import actions
from electionlab.cluster.cluster import Cluster
before = dict(vars(Cluster)), actions.crash
import electionlab as el
for name in el.__all__:
    getattr(el, name)
print(json.dumps(before == (dict(vars(el.Cluster)), el.actions.crash)))
"""
    )


def test_a_scipy_function_can_be_pickled_after_the_import() -> None:
    assert run(
        "import json, pandas, electionlab, pickle, scipy.special;"
        "print(json.dumps(pickle.loads(pickle.dumps(scipy.special.erf)) is scipy.special.erf))"
    )


def test_asking_for_a_missing_name_imports_nothing() -> None:
    assert not run(
        "import json, sys, electionlab; before = set(sys.modules); hasattr(electionlab, 'erf');"
        "print(json.dumps(sorted(set(sys.modules) - before)))"
    )


def test_properties_return_the_built_in_types() -> None:
    cluster = el.Cluster(el.Raft(3), seed=1)
    cluster.run_until_leader()
    assert type(cluster.trace.hash) is str
    assert type(cluster.config) is dict
    for owner in (cluster, cluster.trace):
        for name, _ in inspect.getmembers(type(owner), inspect.isdatadescriptor):
            if not name.startswith("_") and name != "logs":  # Raft without a log has none
                assert not inspect.isroutine(getattr(owner, name)), name


def test_every_lazy_name_resolves() -> None:
    assert len(set(el.__all__)) == len(el.__all__)
    for name in dir(el):
        assert getattr(el, name) is not None
    with pytest.raises(AttributeError, match="no attribute 'Rafd'"):
        _ = el.Rafd


# --- a small installation -------------------------------------------------------------------------


def needed(requirements: list[str]) -> set[str]:
    """The distributions that these requirements install, including indirect ones."""
    found: set[str] = set()
    waiting = [Requirement(text) for text in requirements]
    while waiting:
        wanted = waiting.pop()
        if wanted.name not in found and (
            not wanted.marker or wanted.marker.evaluate({"extra": ""})
        ):
            found.add(wanted.name)
            waiting += map(Requirement, importlib.metadata.requires(wanted.name) or [])
    return found


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the package and its dependencies, without any extra."""
    site = tmp_path_factory.mktemp("site")
    for name in needed(PROJECT["dependencies"]):
        for file in importlib.metadata.files(name) or []:
            top = site / file.parts[0]
            if file.parts[0] not in ("..", "__pycache__") and not top.exists():
                top.symlink_to(
                    Path(str(file.locate())).parents[len(file.parts) - 1] / file.parts[0]
                )
    own = site / "electionlab"
    own.mkdir()
    for path in (*Path(el.__file__).parent.iterdir(), Path(_core.__file__)):
        if path.name != "__pycache__" and not (own / path.name).exists():
            (own / path.name).symlink_to(path)
    return site


def test_an_installation_without_extras_is_small(small: Path) -> None:
    sizes = {
        top.name: sum(
            file.stat().st_size
            for path in (top.resolve().rglob("*") if top.name != "electionlab" else top.iterdir())
            for file in (path.rglob("*") if path.is_symlink() and path.is_dir() else [path])
            if file.is_file() and "__pycache__" not in file.parts
        )
        for top in small.iterdir()
    }
    assert sizes["electionlab"] > 1e6
    assert sum(sizes.values()) <= 360e6, sizes  # SciPy has 140 MB of these


def test_a_minimal_installation_simulates_and_names_missing_libraries(small: Path) -> None:
    said = run(
        """
import json
import electionlab as el

cluster = el.Cluster(el.Raft(nodes=5), seed=7)
while not cluster.leader:
    cluster.step()
cluster.crash("leader")
cluster.run_until_leader(agreed=True)
cluster.undo(3)
said = {"lines": len(list(cluster.trace.lines())), "trace": cluster.trace.hash}
for what, call in {
    "anywidget": cluster.debug,
    "pyarrow": lambda: el.sweeps.Sweep.read_parquet("x.parquet"),
}.items():
    try:
        call()
    except ModuleNotFoundError as error:
        said[what] = str(error).splitlines()[0]
print(json.dumps(said))
""",
        "-S",
        PYTHONPATH=str(small),
    )
    assert said.pop("lines") > 50
    assert len(said.pop("trace")) > 8
    assert said == {
        "anywidget": "this needs anywidget: pip install anywidget",
        "pyarrow": "this needs pyarrow: pip install pyarrow",
    }


def test_every_module_imports_or_names_the_missing_library(small: Path) -> None:
    errors = run(
        """
import importlib, json, pkgutil
import electionlab as el

errors = {}
for info in pkgutil.walk_packages(el.__path__, "electionlab."):
    try:
        if not info.name.endswith(".__main__"):
            importlib.import_module(info.name)
    except ModuleNotFoundError as error:
        errors[info.name] = [error.name, str(error)]
print(json.dumps(errors))
""",
        "-S",
        PYTHONPATH=str(small),
    )
    assert "electionlab.debugger.widget" in errors
    for module, (library, message) in errors.items():
        assert f" needs {library}: pip install " in message, module


def test_a_function_requires_each_optional_library_that_it_imports() -> None:
    for path in Path(el.__file__).parent.rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        lines = text.split("\n")
        for function in ast.walk(ast.parse(text)):
            if isinstance(function, ast.FunctionDef):
                code = "\n".join(lines[function.lineno : function.end_lineno])
                for library in {*re.findall(r"(?m)^ +(?:from|import) (\w+)", code)} & {*EXTRAS}:
                    assert f'require("{library}")' in code, f"{path}:{function.lineno}"


def test_an_installation_without_extras_runs_all_code_of_the_readme(
    small: Path, tmp_path: Path
) -> None:
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    code, output = (
        "".join(re.findall(rf"```{kind}\n(.*?)```", readme, re.S)) for kind in ("python", "text")
    )
    command = [sys.executable, "-S", "-c", code]
    env = {"PYTHONPATH": str(small), "MPLBACKEND": "agg"}
    assert subprocess.check_output(command, text=True, cwd=tmp_path, env=env) == output
    assert (tmp_path / "timeouts.png").exists()


def test_help_needs_no_extra(small: Path) -> None:
    code = "import json, pydoc, electionlab; print(json.dumps(pydoc.render_doc(electionlab)))"
    assert "run_until_leader" in run(code, "-S", PYTHONPATH=str(small))


def test_a_minimal_installation_runs_the_demo_and_its_next_steps(
    small: Path, tmp_path: Path
) -> None:
    def python(*arguments: str) -> subprocess.CompletedProcess[str]:
        command, env = [sys.executable, "-S", *arguments], {"PYTHONPATH": str(small)}
        return subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, env=env)

    result = python("-m", "electionlab", "demo", "--trials", "3")
    assert result.returncode == 0, result.stderr
    assert (tmp_path / "out/playground.html").exists()
    for script in ("out/first.py", "out/first_sweep.py"):
        assert script in result.stdout
        assert python(script).returncode == 0
    (course,) = re.findall(r"electionlab (course .*)", result.stdout)
    assert "install jupyterlab anywidget" in python("-m", "electionlab", *course.split()).stdout


def test_the_installed_wheel_writes_the_whole_course_without_extras(
    small: Path, tmp_path: Path
) -> None:
    command = [sys.executable, "-S", "-m", "electionlab", "course", "."]
    subprocess.run(command, check=True, cwd=tmp_path, env={"PYTHONPATH": str(small)})
    assert len(list(tmp_path.glob("students/notebooks/*.ipynb"))) == 11
    assert len(list(tmp_path.glob("solutions/[0-9]*.html"))) == 10
    assert (tmp_path / "index.html").exists()
    assert dead_links(tmp_path) == []  # so all that the first page leads to is there


def test_sweeps_and_compare_need_no_extra(small: Path, tmp_path: Path) -> None:
    def call(arguments: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-S", "-m", "electionlab", *arguments.split()]
        env = {"PYTHONPATH": str(small)}
        return subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, env=env)

    (tmp_path / "s.toml").write_text('protocol = "bully"\n[over]\nnodes = [3, 5]', encoding="utf-8")
    for arguments in ("sweep s.toml --trials 50 --plot s.png", "compare bully lease --trials 20"):
        done = call(arguments)
        assert done.returncode == 0, done.stderr
    # A Parquet file does need one, and the sweep says so before it starts a journal.
    done = call("sweep s.toml --out s.parquet")
    assert (done.returncode, done.stderr) == (2, "error: this needs pyarrow: pip install pyarrow\n")
    assert {path.name for path in tmp_path.iterdir()} == {"s.toml", "s.png"}


def test_each_extra_installs_its_libraries() -> None:
    extras = PROJECT["optional-dependencies"]
    for library, extra in EXTRAS.items():
        assert library in {Requirement(text).name for text in extras[extra]}, library


# --- threads --------------------------------------------------------------------------------------


class Highest(el.UserProtocol):
    """The highest node declares itself leader."""

    messages = ("Lead",)
    timers = ()

    def memory(self, node: int) -> dict[str, Any]:
        return {"leader": 0}

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        leader = ctx.memory["leader"]
        return "leader" if leader == ctx.node else "follower", leader, 0

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        if ctx.node == ctx.members:
            ctx.memory["leader"] = ctx.node
            ctx.broadcast("Lead")

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.memory["leader"] = sender


def work(seed: int) -> list[Any]:
    """One thread's workload: a sweep, clusters of every kind and a check."""
    found = [el.sweep(el.Raft(nodes=3), trials=20, seed=seed, threads=2).digest]
    for protocol in (el.Raft(nodes=5), el.Bully(nodes=4), Highest(3)):
        cluster = el.Cluster(protocol, seed=seed)
        cluster.run(until=400)
        cluster.crash("leader")
        cluster.run(until=800)
        cluster.undo(5)
        found += [cluster.trace.hash, cluster.fork()._fingerprint, len(cluster.pending)]
    return [*found, el.check(el.Bully(nodes=2), "one_leader_at_a_time").states]


def test_concurrent_threads_get_the_same_results_as_sequential_ones() -> None:
    seeds = range(4)
    alone = [work(seed) for seed in seeds]
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(work, seeds)) == alone


@pytest.mark.skipif(
    not hasattr(sys, "_is_gil_enabled") or sys._is_gil_enabled(),
    reason="this Python has a global lock",
)
def test_importing_the_package_does_not_enable_the_gil() -> None:
    code = "import json, sys, electionlab._core; print(json.dumps(sys._is_gil_enabled()))"
    assert run(code, "-W", "error") is False
