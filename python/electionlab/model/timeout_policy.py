"""Rules of your own for the election timeouts of Raft. See docs/guides/timeout_policies.md."""

from __future__ import annotations

import copy
import dataclasses
import math
import os
import sys
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping
from numbers import Integral, Real
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from electionlab import _core
from electionlab._util.call_errors import explained
from electionlab._util.code_hash import code_hash
from electionlab._util.labels import Label
from electionlab._util.validation import UsageWarning, is_real, path_of, user_stacklevel
from electionlab.delays import Delay, DelayLike

if TYPE_CHECKING:

    class Seen(NamedTuple):
        """Something that a node has observed."""

        kind: str
        peer: Label | None
        role: str
        term: int
        clock_ms: float
        delay_ms: float | None
        label: Label
        nodes: int

    class WaitingNode(NamedTuple):
        """A node that sets its election timer."""

        role: str
        failed_attempts: int
        term: int
        leader: Label | None
        clock_ms: float
        label: Label
        rank: int
        nodes: int
        random: float


class TimeoutPolicy:
    """Base class of a rule that chooses Raft's election timeouts from what a node has observed.

    Override `timeout`, and usually `observe` and `initial_state`. Pass an instance as the option
    ``timeout_policy`` of `electionlab.Raft` or `electionlab.RaftLog`. The instance holds only
    parameters. Everything that changes belongs in ``state``, of which each node has its own.

    >>> import electionlab as el
    >>> class Ranked(el.TimeoutPolicy):
    ...     def timeout(self, state, node):
    ...         return 150 + 30 * node.rank
    >>> el.Cluster(el.Raft(3, timeout_policy=Ranked()), seed=1).run_until_leader().node
    1

    Attributes:
        drawn: How a range that `timeout` returns is drawn. It is one of the names that the option
            ``timeout_policy`` accepts, such as ``"quantised_per_term"`` for etcd's ticks.
        library: The path of the library that it was loaded from. Empty for a policy in Python.
    """

    drawn: str = "redrawn"
    library: ClassVar[str] = ""
    # The engine's name for the build of the library.
    _build: ClassVar[str] = ""

    def initial_state(self) -> Any:
        """Returns the state of a node when it starts or restarts. By default it is an empty dict.

        The state can be any mutable object that `copy.deepcopy` can copy.
        """
        return {}

    def observe(self, state: Any, seen: Seen) -> bool | None:
        """Updates ``state`` in place, after Raft has handled an event at the node.

        Args:
            state: The node's state.
            seen: Its ``kind`` is "timed_out", "newer_term", "heartbeat", "voted", "granted",
                "refused", "stepped_down" or "won". It also has ``peer`` (the sender or None),
                ``role`` (before the event), ``term``, ``clock_ms``, ``delay_ms`` (how long ago the
                peer sent the message), ``label`` and ``nodes`` (the number of voters).

        Returns:
            True if the node should restart its election timer, and otherwise None or False.
        """
        return None

    def timeout(self, state: Any, node: WaitingNode) -> DelayLike | None:
        """Chooses the timeout whenever a node that does not lead sets its election timer.

        Args:
            state: The node's state.
            node: Its ``role`` is "follower", "pre_candidate" or "candidate". It also has
                ``failed_attempts`` (since it last knew a leader), ``term``, ``leader``,
                ``clock_ms``, ``label``, ``rank`` (from 1), ``nodes`` and ``random`` (a uniform
                number between 0 and 1 from the run's seed).

        Returns:
            A number of milliseconds above 0, a range (min, max), a distribution with a ``min_ms``,
            or None for the timeout that Raft's options give.
        """
        return None

    def _methods(self) -> tuple[Any, Any, Any]:
        """Returns the initial state and the two methods for the engine, with None for a default."""
        shared = copy.copy(self)
        state = shared.initial_state()
        if isinstance(state, (Real, str)):
            raise ValueError(
                f"timeout_policy.initial_state()={state!r}: must be an object that the methods can "
                f"change in place, such as {{'value': {state!r}}}"
            )
        vars(shared)["_is_shared"] = True
        observe, timeout = (
            None if getattr(method, "__func__", None) is default else method
            for method, default in (
                (shared.observe, TimeoutPolicy.observe),
                (shared.timeout, TimeoutPolicy.timeout),
            )
        )
        return state, observe, timeout

    def _observes(self) -> bool:
        return type(self).observe is not TimeoutPolicy.observe

    def _parameters(self) -> dict[str, Any]:
        # A dataclass may keep its fields in slots.
        own: Any = self
        if dataclasses.is_dataclass(own):
            return {field.name: getattr(own, field.name) for field in dataclasses.fields(own)}
        return dict(vars(self))

    if not TYPE_CHECKING:

        def __setattr__(self, name: str, value: Any) -> None:
            if "_is_shared" in vars(self):
                raise AttributeError(
                    f"self.{name} cannot be assigned during a run, because all nodes and trials "
                    f"share the policy; keep the value in the argument `state`"
                )
            super().__setattr__(name, value)

    def __repr__(self) -> str:
        given = ", ".join(f"{name}={value!r}" for name, value in self._parameters().items())
        return f"{type(self).__name__}({given})"

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, TimeoutPolicy):
            return NotImplemented
        return type(self) is type(other) and self._comparison_key() == other._comparison_key()

    def _comparison_key(self) -> tuple[Any, str]:
        """Returns the parameters as plain data, and the code of those that are functions."""
        given = self._parameters()
        return shown_state(given), code_hash([each for each in given.values() if callable(each)])

    def __hash__(self) -> int:
        return hash(type(self))


def checked_policy(options: Mapping[str, Any], *, is_supported: bool) -> TimeoutPolicy | None:
    """Returns the value of the option ``timeout_policy`` if it is a policy of the user's own.

    Raises:
        ValueError: The value is meant as such a policy, but cannot work as one.
    """
    given = options.get("timeout_policy")
    if isinstance(given, type) and issubclass(given, TimeoutPolicy):
        raise ValueError(f"timeout_policy={given.__name__}: must be an instance; add ()")
    if not isinstance(given, TimeoutPolicy):
        if callable(given) or hasattr(given, "timeout"):
            raise ValueError(
                f"timeout_policy={given!r}: must be a name, or an instance of a class that is "
                "derived from electionlab.TimeoutPolicy"
            )
        return None
    if not is_supported:
        raise ValueError(f"timeout_policy={given!r}: works only with Raft and RaftLog")
    if not given.library and given._methods()[1:] == (None, None):
        raise ValueError(f"timeout_policy={given!r}: must define timeout(self, state, node)")
    if options.get("stickiness_by_ticks") is True and not str(given.drawn).startswith("quantised"):
        raise ValueError(
            f"timeout_policy={given!r}: stickiness_by_ticks=True needs timeouts in ticks, so set "
            "drawn = 'quantised_per_term' (as in etcd) or 'quantised' in the policy's class"
        )
    return given


def check_replacement(old: Mapping[str, Any], changes: Mapping[str, Any]) -> None:
    """Raises ValueError if a policy in ``changes`` would silently drop a named one in ``old``."""
    named, given = old.get("timeout_policy", "redrawn"), changes.get("timeout_policy")
    is_default = isinstance(given, TimeoutPolicy) and given.drawn == "redrawn"
    if is_default and isinstance(named, str) and named != "redrawn":
        raise ValueError(
            f"timeout_policy={given!r}: would also remove the rule {named!r}, which changes the "
            f"results by itself. To keep it, set drawn = {named!r} in the policy's class. To "
            "remove it, first call replace(timeout_policy='redrawn') on the protocol"
        )


def warn_if_learning(policies: Iterable[TimeoutPolicy | None]) -> None:
    """Warns if one of these policies, which are measured without a warm-up, defines `observe`."""
    for policy in policies:
        if policy is not None and policy._observes():
            warnings.warn(
                f"timeout_policy: {type(policy).__name__} defines observe, and may be measured "
                "before it has learned. Give warm_up_ms to the experiment or to "
                "spurious_elections, and raise it until the answer stops moving. If the policy "
                "needs no time, give 0",
                UsageWarning,
                stacklevel=user_stacklevel(),
            )
            return


def watch_parameters(policies: Iterable[TimeoutPolicy | None]) -> Callable[[], None]:
    """Returns a function that warns if a parameter, such as a list, has changed since this call."""
    distinct = {id(policy): policy for policy in policies if policy is not None}
    watched = [
        (f"self.{name} of {type(policy).__name__}", value, code_hash(value))
        for policy in distinct.values()
        for name, value in policy._parameters().items()
        if not callable(value)
    ]

    def warn_if_changed() -> None:
        if changed := [name for name, value, before in watched if code_hash(value) != before]:
            warnings.warn(
                f"timeout_policy: the trials changed {changed[0]}, which all nodes and trials "
                "share. If the timeouts depend on it, the trials are not independent and do not "
                "repeat. Keep it in `state`, and take random numbers from node.random",
                UsageWarning,
                stacklevel=user_stacklevel(),
            )

    return warn_if_changed


# The engine calls the next four functions for the cases that it does not handle itself.


def read_timeout(result: Any) -> Any:
    """Converts what `TimeoutPolicy.timeout` has returned to plain data, or raises ValueError."""
    if isinstance(result, Delay):
        result._check_as_timeout("timeout_policy.timeout()")
        return dict(result.spec)
    plain = result.tolist() if hasattr(result, "tolist") else result
    ends = plain if isinstance(plain, (tuple, list)) and len(plain) == 2 else [plain]
    if not all(map(is_real, ends)):
        raise ValueError(
            f"timeout_policy.timeout()={result!r}: must be a number of milliseconds, a pair "
            "(min, max), a distribution of electionlab.delays, or None"
        )
    return plain


def read_restart(result: Any) -> bool:
    """Converts what `TimeoutPolicy.observe` has returned to a bool, or raises ValueError."""
    if (numpy := sys.modules.get("numpy")) and isinstance(result, numpy.bool_):
        return bool(result)
    raise ValueError(
        f"timeout_policy.observe()={result!r}: must be True to restart the election timer, False "
        "or None; change `state` in place instead of returning it"
    )


def copied_state(state: Any) -> Any:
    """Returns a deep copy of a node's state, or raises ValueError."""
    try:
        return copy.deepcopy(state)
    except Exception as error:
        raise ValueError(f"timeout_policy: state={state!r}: cannot be copied ({error})") from error


def shown_state(state: Any, depth: int = 0) -> Any:
    """Converts a node's state to plain data, for the debugger and the cluster's fingerprint."""
    if state is None or isinstance(state, (bool, str)):
        return state
    if isinstance(state, Integral):
        return int(state) if abs(int(state)) < 2**63 else hex(int(state))
    if isinstance(state, Real):
        return float(state) if math.isfinite(state) else str(state)
    # A state may contain itself.
    if depth > 8:
        return "..."
    if hasattr(state, "tolist"):
        return shown_state(state.tolist(), depth + 1)
    if isinstance(state, Mapping):
        return {str(key): shown_state(item, depth + 1) for key, item in state.items()}
    if isinstance(state, Collection):
        items = sorted(state, key=repr) if isinstance(state, (set, frozenset)) else state
        return [shown_state(item, depth + 1) for item in items]
    if dataclasses.is_dataclass(state) and not isinstance(state, type):
        fields = {field.name: getattr(state, field.name) for field in dataclasses.fields(state)}
        return shown_state(fields, depth)
    if hasattr(state, "__dict__") and not callable(state):
        return shown_state(vars(state), depth)
    # The repr of other objects may contain an address, which differs between runs.
    return getattr(state, "__qualname__", type(state).__name__)


class _LoadedPolicy(TimeoutPolicy):
    """A timeout policy that is written in C++. Its parameters are keyword arguments."""

    _defines_observe: ClassVar[bool]

    def __init__(self, **parameters: Any) -> None:
        given = {
            name: dict(value.spec) if isinstance(value, Delay) else value
            for name, value in parameters.items()
        }
        cls = type(self)
        checked, cls.drawn, cls._defines_observe = _core.check_timeout_policy(self._build, given)
        vars(self).update(checked)

    def _observes(self) -> bool:
        return self._defines_observe

    def __reduce__(self) -> tuple[Any, ...]:
        # Pickle cannot import this class, so another process loads the library again.
        return _restore_policy, (self._build, self.library, self._parameters())


_LOADED_CLASSES: dict[str, type[_LoadedPolicy]] = {}


@explained
def load_timeout_policy(path: str | os.PathLike[str]) -> type[Any]:
    """Loads a timeout policy from a library that was compiled with ``electionlab build``.

    After you rebuild the library, call this function again, because an existing class keeps running
    the old code.

    Args:
        path: The library, such as ``"backoff.so"``. Its code runs with the full privileges of this
            process.

    Returns:
        A class that is derived from `electionlab.TimeoutPolicy`, with the policy's parameters as
        keyword arguments.

    Raises:
        ValueError: The file is cut short, holds no timeout policy, or was compiled for another
            version of electionlab.
    """
    library = os.path.realpath(path_of("path", path))
    build, name = _core.load_timeout_policy(library)
    about = {"_build": build, "library": library, "__module__": __name__}
    return _LOADED_CLASSES.setdefault(build, type(name, (_LoadedPolicy,), about))


def _restore_policy(build: str, library: str, parameters: dict[str, Any]) -> TimeoutPolicy:
    if build not in _LOADED_CLASSES:
        load_timeout_policy(library)
    if build not in _LOADED_CLASSES:
        raise ValueError(
            f"path={library!r}: has been rebuilt since it was loaded; load it again, and give any "
            "workers the same file"
        )
    return _LOADED_CLASSES[build](**parameters)
