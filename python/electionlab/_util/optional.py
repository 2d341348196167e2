"""Libraries that come with an extra: an import that fails says which one to install."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib.abc import MetaPathFinder
from typing import Any

#: Library -> the extra of pyproject.toml that brings it.
EXTRAS = {
    "anywidget": "notebook",
    "distributed": "dask",
    "matplotlib": "plot",
    "pandas": "sweep",
    "pyarrow": "parquet",
    "scipy": "sweep",
    "tomli": "sweep",
}


class _Missing(MetaPathFinder):
    """The last import finder. It reports missing libraries, but only for this package's imports."""

    def __init__(self, package: str) -> None:
        self._package = package

    def find_spec(self, name: str, path: Sequence[str] | None, target: Any = None) -> None:
        if name not in EXTRAS:
            return
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals.get("__name__", "").startswith("importlib"):
            frame = frame.f_back
        if frame.f_globals.get("__name__", "").startswith(f"{self._package}."):
            raise ModuleNotFoundError(
                f"this needs {name}: pip install '{self._package}[{EXTRAS[name]}]'", name=name
            )


def name_missing_extras(package: str) -> None:
    """Lets each import of a missing library inside the package name its extra."""
    sys.meta_path.append(_Missing(package))
