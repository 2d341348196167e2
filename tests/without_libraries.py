"""A pytest plugin for Pyodide, for which PyPI has no Matplotlib, pandas, SciPy and the like.

A test that needs one of them is skipped, but the other tests in its file still run. A needless
import in a main feature still gets noticed, because tests/python/util/numpy_only.py then fails.
"""

from __future__ import annotations

import builtins
import importlib.util
import sys
from collections.abc import Generator
from typing import Any

import pytest

from tests.support import ROOT

LIBRARIES = ("PIL", "dask", "distributed", "loky", "matplotlib", "pandas", "pyarrow", "scipy")
MISSING = {name for name in LIBRARIES if importlib.util.find_spec(name) is None}

_import = builtins.__import__


class Placeholder:
    """Stands for whatever a test file could not import. A test that uses it is skipped."""

    def __init__(self, library: str) -> None:
        self._library = library

    def _skip(self, *_: Any, **__: Any) -> Any:
        pytest.skip(f"needs {self._library}", allow_module_level=True)

    __call__ = __contains__ = __eq__ = __getitem__ = __instancecheck__ = __iter__ = __len__ = _skip
    __reduce_ex__ = _skip
    __hash__ = object.__hash__

    def __bool__(self) -> bool:
        return True

    def __getattr__(self, name: str) -> Placeholder:
        # pytest searches a file's variables for tests and fixtures.
        if name.startswith(("__", "_pytest")) or name == "pytestmark":
            raise AttributeError(name)
        return self


def _import_or_placeholder(name: str, *arguments: Any, **options: Any) -> Any:
    try:
        return _import(name, *arguments, **options)
    except ModuleNotFoundError as error:
        importer = sys._getframe(1)
        at_the_top = importer.f_code.co_name == "<module>"
        if error.name in MISSING and at_the_top and _is_test_code(importer.f_code.co_filename):
            return Placeholder(error.name)
        raise


def _is_test_code(file: str) -> bool:
    return file.startswith((f"{ROOT}/tests/", f"{ROOT}/bench/"))


def pytest_configure(config: pytest.Config) -> None:
    # Many tests ask for two threads in passing. test_system.py checks this warning.
    config.addinivalue_line("filterwarnings", r"ignore:threads=\d+. has no effect")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(builtins, "__import__", _import_or_placeholder)
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    try:
        return (yield)
    except (ModuleNotFoundError, pytest.fail.Exception) as error:
        # `pytest.warns` replaces an exception with its own complaint that nothing has warned.
        cause = error if isinstance(error, ModuleNotFoundError) else error.__context__
        if isinstance(cause, ModuleNotFoundError) and cause.name in MISSING:
            pytest.skip(f"needs {cause.name}")
        raise


pytest_runtest_setup = pytest_runtest_call


@pytest.fixture(autouse=True)
def _skip_commands_that_lack_a_library(monkeypatch: pytest.MonkeyPatch) -> None:
    """The command line turns a missing library into a message, so no exception reaches pytest."""
    from typer.testing import CliRunner

    invoke = CliRunner.invoke

    def invoke_or_skip(*arguments: Any, **options: Any) -> Any:
        result = invoke(*arguments, **options)
        for library in MISSING:
            if f"error: this needs {library}:" in result.stderr:
                pytest.skip(f"needs {library}")
        return result

    monkeypatch.setattr(CliRunner, "invoke", invoke_or_skip)
