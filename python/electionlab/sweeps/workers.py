"""Refuses a worker that has another build, or another source of one of the user's modules.

Pickle sends most functions and classes by name, and a worker uses whatever it has under that name.
"""

from __future__ import annotations

import functools
import hashlib
import inspect
import platform
import sys
import tokenize
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from electionlab._util.code_hash import is_installed
from electionlab._util.pool import RESTART_ADVICE
from electionlab.traces.trace import source_hash

#: Each module's spec, which a reload replaces, and the hash of its file when it was first seen.
_imported: dict[str, tuple[object, str]] = {}


@functools.lru_cache(maxsize=1024)
def _hash_without_comments(lines: tuple[str, ...]) -> str:
    tokens = tokenize.generate_tokens(iter(lines).__next__)
    comments = dict(token.start for token in tokens if token.type == tokenize.COMMENT)
    code = (line[: comments.get(number)].rstrip() for number, line in enumerate(lines, 1))
    return hashlib.sha256("\n".join(filter(None, code)).encode()).hexdigest()


def _module_hashes(names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yields the name and the hash of each of these modules that is imported and the user's."""
    for name in names:
        # A worker of `multiprocessing` imports the script as `__mp_main__`.
        if name.partition(".")[0] in ("electionlab", "__main__", "__mp_main__"):
            continue
        module = sys.modules.get(name)
        file = str(inspect.getattr_static(module, "__file__", ""))  # `getattr` loads a lazy module.
        if not file.endswith(".py") or is_installed(file):
            continue
        spec, known = inspect.getattr_static(module, "__spec__", None), _imported.get(name)
        if known is None or known[0] is not spec:
            try:
                with tokenize.open(file) as lines:
                    known = _imported[name] = spec, _hash_without_comments(tuple(lines))
            except (OSError, SyntaxError, ValueError, tokenize.TokenError):
                continue  # The file was removed, or is being edited.
        yield name, known[1]


@functools.cache
def _hash_inherited_modules() -> None:
    """Runs at a worker's first job of any kind, because the files may be edited after it."""
    dict(_module_hashes(sys.modules.copy()))


class CodeCheck:
    """Describes this process's build and the user's modules. It travels with each job."""

    def __init__(self, *, has_user_code: bool) -> None:
        self._build = source_hash()
        if "IPython.extensions.autoreload" in sys.modules:
            _imported.clear()  # It reloads a module without replacing its spec.
        # Like a worker, hash the files at a sweep of any kind, because they may be edited after it.
        modules = dict(_module_hashes(sys.modules.copy()))
        self._modules = modules if has_user_code else {}

    def run(self, job: Callable[..., Any], *args: Any) -> Any:
        """Returns ``job(*args)`` in a worker, or raises a ValueError if its code differs."""
        if source_hash() != self._build:
            raise ValueError(
                f"executor: a worker on {platform.node()} has the build {source_hash()!r} of "
                f"electionlab, but this process has {self._build!r}. Install the same commit on "
                "all machines, and restart the workers and this process"
            )
        _hash_inherited_modules()
        self._compare_modules()
        try:
            return job(*args)
        finally:
            self._compare_modules()  # The trials may have imported more of them.

    def _compare_modules(self) -> None:
        for name, found in _module_hashes(self._modules):
            if found != self._modules[name]:
                raise ValueError(
                    f"executor: a worker on {platform.node()} has another version of the module "
                    f"{name} than this process, so its trials are not used. {RESTART_ADVICE}"
                )
