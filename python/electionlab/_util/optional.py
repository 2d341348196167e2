"""Checks that optional libraries are installed, such as those of ``electionlab[sweep]``."""

import functools
import importlib
from collections.abc import Callable
from typing import TypeVar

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
    "scipy": "sweep",
    "tomli": "sweep",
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
