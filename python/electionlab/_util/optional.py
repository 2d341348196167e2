"""Checks that optional libraries are installed, such as those of ``electionlab[parquet]``."""

import functools
import importlib
import sys
from collections.abc import Callable
from typing import Any, TypeVar

from electionlab._util import system

T = TypeVar("T")

#: For each optional library, the name of the extra in pyproject.toml that installs it. Those
#: without an extra come with the package, except in a browser.
EXTRAS = {
    "anywidget": "notebook",
    "kazoo": "real",
    "matplotlib": None,
    "pandas": None,
    "pyarrow": "parquet",
    "scipy": None,
}


def require(library: str) -> None:
    """Checks that an optional library can be imported. Call it before the import statement.

    Raises:
        ModuleNotFoundError: The library is not installed. The message says how to get it.
    """
    try:
        importlib.import_module(library)
    except ModuleNotFoundError as error:
        if error.name != library:
            raise
        if system.BROWSER:
            # JupyterLite downloads a library when a cell imports it.
            message = (
                f"this needs {library}: run `import {library}` in a cell, and if this site does "
                "not have it, install electionlab on your computer"
            )
        elif extra := EXTRAS[library]:
            # Only double quotes work in every shell.
            message = f'this needs {library}: pip install "electionlab[{extra}]"'
        else:
            message = f"this needs {library}: pip install {library}"
        raise ModuleNotFoundError(message, name=library) from None


def explain_missing_libraries() -> None:
    """Makes a notebook's cell that needs a missing optional library end with one line.

    JupyterLite counts a cell as failed only if it shows a traceback, so "Run All" goes on.
    """

    def explain(shell: Any, kind: Any, error: Any, traceback: Any, tb_offset: Any = None) -> None:
        library = (error.name or "").partition(".")[0]
        if library not in EXTRAS or sys.modules.get(library):
            shell.showtraceback((kind, error, traceback), tb_offset=tb_offset)
            return
        line = f"The rest of this cell needs {library}, which this site lacks. Go on with the next."
        shell.display_pub.publish({"text/plain": line}, metadata={"needs": library})

    if (ipython := sys.modules.get("IPython")) and (shell := ipython.get_ipython()):
        shell.set_custom_exc((ModuleNotFoundError,), explain)


def or_plain_text(render: Callable[[T], str]) -> Callable[[T], str | None]:
    """Decorates a method such as ``_repr_html_`` that needs an optional library.

    Without that library, the method returns None, so a notebook shows the object as plain text.
    """

    @functools.wraps(render)
    def rendered(self: T) -> str | None:
        try:
            return render(self)
        except ModuleNotFoundError as error:
            if error.name not in EXTRAS:
                raise
            return None

    return rendered
