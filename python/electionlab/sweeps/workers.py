"""Makes sure that a worker in another process runs the same code as the process that asks it.

Pickle sends most functions and classes by name, and a worker uses whatever it has under that name.
"""

from __future__ import annotations

import platform
import uuid
from collections.abc import Callable
from typing import Any

from electionlab._util.fingerprint import fingerprint
from electionlab._util.pool import RESTART_ADVICE
from electionlab.sweeps.points import Point, user_code
from electionlab.traces.trace import source_hash

#: In a worker, the checks that it has passed.
_passed: set[uuid.UUID] = set()
#: In a worker, the hashes of the variables before the first job of each check that is under way.
_before: dict[uuid.UUID, dict[str, set[str]]] = {}
#: In a worker, the variables that trials were seen to change, such as a cache.
_changed_by_trials: set[str] = set()


class CodeCheck:
    """Describes this process's build and the user's code of a point. It travels with each job."""

    def __init__(self, point: Point) -> None:
        assert point.protocol is not None
        assert point.work is not None
        self._id = uuid.uuid4()
        self._build, self._python = source_hash(), platform.python_version()
        self._roots = user_code(point.protocol, point.work)
        self._expected = fingerprint(self._roots)

    def run(self, job: Callable[..., Any], *args: Any) -> Any:
        """Returns ``job(*args)`` in a worker, or raises a ValueError if its code differs."""
        if self._id in _passed:
            return job(*args)
        if source_hash() != self._build:
            raise ValueError(
                f"executor: a worker on {platform.node()} has the build {source_hash()!r} of "
                f"electionlab, but this process has {self._build!r}. Install the same commit on "
                "all machines, and restart the workers and this process"
            )
        own = fingerprint(self._roots, like=self._expected)
        for name, hashes in self._expected.code.items():
            if hashes.isdisjoint(own.code.get(name, hashes)):
                raise self._refusal(f"another version of {name}")
        before = _before.setdefault(self._id, own.variables)
        try:
            return job(*args)
        finally:
            # This comes last, because only the trials can show that a variable is a cache.
            self._compare_variables(before)

    def _compare_variables(self, before: dict[str, set[str]]) -> None:
        after = fingerprint(self._roots, like=self._expected).variables
        _changed_by_trials.update([name for name in after if after[name] != before.get(name)])
        for name, hashes in after.items():
            if hashes != self._expected.variables[name] and name not in _changed_by_trials:
                raise self._refusal(
                    f"another value of {name}",
                    ", and also if earlier trials changed this value. If your program sets it "
                    "while it runs, hand it over instead, with functools.partial(function, "
                    "name=value) or as an attribute of your protocol",
                )
        _passed.add(self._id)
        _before.pop(self._id, None)

    def _refusal(self, what: str, more: str = "") -> ValueError:
        if (python := platform.python_version()) != self._python:
            more += (
                f". The worker also needs Python {self._python} instead of {python}, because code "
                "cannot be compared across versions"
            )
        return ValueError(
            f"executor: a worker on {platform.node()} has {what.replace(':', '.')} than this "
            f"process, so its trials are not used. {RESTART_ADVICE}{more}"
        )
