"""Each public name has one home, and editors complete it there."""

from __future__ import annotations

import importlib
import inspect
import json
import os
import pkgutil
import re
import shutil
import subprocess
from collections.abc import Iterator
from importlib.resources import files
from pathlib import Path
from types import ModuleType
from typing import Any

import jedi
import pytest

import electionlab as el
from tests.support import ROOT

PACKAGE = Path(el.__file__).parent


def exported(module: ModuleType) -> dict[str, Any]:
    """The public names of a module, including its public submodules."""
    if module is el:
        return {name: getattr(el, name) for name in dir(el) if not name.startswith("_")}
    return {name: getattr(module, name) for name in module.__all__}


def public_modules(module: ModuleType = el, path: str = "el") -> Iterator[tuple[str, ModuleType]]:
    yield path, module
    for name, value in exported(module).items():
        if inspect.ismodule(value):
            yield from public_modules(value, f"{path}.{name}")


MODULES = dict(public_modules())
#: What an editor must offer after each expression and a dot.
EXPECTED = {path: set(exported(module)) for path, module in MODULES.items()} | {
    "el.Cluster(el.Raft(5))": {name for name in dir(el.Cluster) if not name.startswith("_")},
    "el.Cluster(el.Raft(5)).trace": {name for name in dir(el.Trace) if not name.startswith("_")},
}


def test_the_top_level_holds_the_protocols_and_the_entry_points() -> None:
    protocols = {cls.__name__ for cls in el.protocols.PROTOCOLS.values() if not cls.library}
    assert set(el.__all__) == protocols | {
        "Cluster",
        "Link",
        "Machine",
        "Network",
        "Quorum",
        "Resource",
        "TimeoutPolicy",
        "Trace",
        "Program",
        "UserProtocol",
        "__version__",
        "check",
        "compare",
        "partial_result",
        "playground",
        "presets",
        "sweep",
        "test_raft",
    }


@pytest.mark.parametrize("path", MODULES)
def test_a_public_submodule_can_be_imported_by_its_name(path: str) -> None:
    name = "electionlab" + path.removeprefix("el")
    assert importlib.import_module(name) is MODULES[path]
    assert MODULES[path].__name__ == name


def test_a_public_module_lists_only_its_public_names() -> None:
    for path, module in MODULES.items():
        assert set(dir(module)) - {"__version__"} == set(exported(module)), path


def test_each_public_name_is_exported_by_one_module() -> None:
    homes: dict[int, str] = {}
    for path, module in MODULES.items():
        for name, value in exported(module).items():
            assert homes.setdefault(id(value), path) == path, name


def test_no_public_name_hides_a_module() -> None:
    found = pkgutil.walk_packages(el.__path__, "electionlab.")
    for name in (info.name for info in found if not info.name.endswith(".__main__")):
        parent, _, last = name.rpartition(".")
        module = importlib.import_module(name)
        package = importlib.import_module(parent)
        assert getattr(package, last) is module, name
        # Importing the module would also replace a name that has not been loaded yet.
        stub = Path(package.__path__[0], "__init__.pyi")
        if stub.exists():
            text = stub.read_text(encoding="utf-8")
            assert not re.search(rf"^from \.\S+ import {last} ", text, re.MULTILINE), name


@pytest.mark.parametrize("path", MODULES)
def test_each_public_function_and_class_has_a_docstring(path: str) -> None:
    for name, value in exported(MODULES[path]).items():
        if inspect.isfunction(value) or inspect.isclass(value):
            assert value.__doc__, name
            assert not value.__doc__.startswith(f"{name}("), name  # a dataclass without a text


def test_the_api_page_lists_names_that_exist() -> None:
    page = (ROOT / "docs/reference/api.md").read_text(encoding="utf-8")
    names = re.findall(r"`(el[\w.]*)\.(\w+)`", page)
    assert names
    for path, name in names:
        assert name in EXPECTED[path], (path, name)


def test_a_missing_top_level_name_is_suggested_from_its_submodule() -> None:
    with pytest.raises(
        AttributeError, match=r"no attribute 'crash'; did you mean 'actions\.crash'"
    ):
        _ = el.crash  # type: ignore[attr-defined]


# --- editors --------------------------------------------------------------------------------------


def test_jedi_completes_every_public_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(jedi.settings, "cache_directory", str(tmp_path))
    project = jedi.Project(tmp_path, added_sys_path=[str(PACKAGE.parent)])
    environment = jedi.InterpreterEnvironment()
    for expression, names in EXPECTED.items():
        code = f"import electionlab as el\n{expression}."
        offered = jedi.Script(code, project=project, environment=environment).complete()
        assert names - {each.name for each in offered} == set(), expression


def test_jedi_knows_the_arguments_of_an_action(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(jedi.settings, "cache_directory", str(tmp_path))
    project = jedi.Project(tmp_path, added_sys_path=[str(PACKAGE.parent)])
    code = "import electionlab as el\nel.Cluster(el.Raft(3)).crash("
    script = jedi.Script(code, project=project, environment=jedi.InterpreterEnvironment())
    assert {"node", "restart_after_ms"} <= {p.name for p in script.get_signatures()[0].params}


def _node() -> str:
    # Pyright's own launcher would download Node.js. Playwright already brings one.
    return shutil.which("node") or str(files("playwright") / "driver/node")


def test_pyright_accepts_a_script_that_runs(tmp_path: Path) -> None:
    (tmp_path / "electionlab").symlink_to(PACKAGE)
    (tmp_path / "script.py").write_text(
        "import electionlab as el\n"
        "c = el.Cluster(el.Raft(['a', 'b'], priorities={'a': 1, 'b': 2}))\n"
        "print(*c.violations, *c.acting_leaders, c.config['seed'], c.metrics.no_leader_ms)\n"
    )
    command = [_node(), str(files("pyright") / "dist/index.js"), "script.py"]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout


class LanguageServer:
    """A minimal client of the Language Server Protocol."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin
        assert process.stdout
        self._input, self._output = process.stdin, process.stdout
        self._requests = 0

    def _send(self, **message: Any) -> None:
        body = json.dumps({"jsonrpc": "2.0", **message}).encode()
        self._input.write(b"Content-Length: %d\r\n\r\n%b" % (len(body), body))
        self._input.flush()

    def notify(self, method: str, **params: Any) -> None:
        self._send(method=method, params=params)

    def request(self, method: str, **params: Any) -> Any:
        self._requests += 1
        self._send(id=self._requests, method=method, params=params)
        while True:
            header = self._output.readline()
            assert header, "the language server has exited"
            self._output.readline()
            message = json.loads(self._output.read(int(header.split(b":")[1])))
            if "method" not in message and message["id"] == self._requests:
                return message["result"]


@pytest.fixture
def pyright(tmp_path: Path) -> Iterator[LanguageServer]:
    """Pyright, in a project whose environment holds only this package."""
    # Pyright hides more names of an installed library than of a project's own files.
    site = tmp_path / "venv/lib/python3/site-packages"
    site.mkdir(parents=True)
    (site / "electionlab").symlink_to(PACKAGE)
    (tmp_path / "pyrightconfig.json").write_text(json.dumps({"venvPath": ".", "venv": "venv"}))
    command = [_node(), str(files("pyright") / "dist/langserver.index.js"), "--stdio"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            server = LanguageServer(process)
            folders = [{"uri": tmp_path.as_uri(), "name": "project"}]
            server.request(
                "initialize", processId=os.getpid(), workspaceFolders=folders, capabilities={}
            )
            server.notify("initialized")
            server.notify("workspace/didChangeConfiguration", settings={})
            yield server
        finally:
            process.kill()


@pytest.mark.timeout(600)
def test_pyright_completes_every_public_name(pyright: LanguageServer, tmp_path: Path) -> None:
    lines = ["import electionlab as el", *(f"{expression}." for expression in EXPECTED)]
    document = {"uri": (tmp_path / "script.py").as_uri()}
    pyright.notify(
        "textDocument/didOpen",
        textDocument={**document, "languageId": "python", "version": 1, "text": "\n".join(lines)},
    )
    for line, (expression, names) in enumerate(EXPECTED.items(), start=1):
        position = {"line": line, "character": len(lines[line])}
        offered = pyright.request(
            "textDocument/completion", textDocument=document, position=position
        )
        assert names - {item["label"] for item in offered["items"]} == set(), expression
