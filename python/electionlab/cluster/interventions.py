"""Exposes every function of `electionlab.actions` as a method of `Cluster`."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec

from electionlab import actions
from electionlab._core import Event
from electionlab._util.call_errors import explained

P = ParamSpec("P")


def _done(
    make: Callable[P, actions.Action],
) -> Callable[Concatenate[Interventions, P], Event]:
    """Turns a function that creates an action into a method that performs the action."""

    @functools.wraps(make)
    def method(self: Interventions, /, *args: P.args, **kwargs: P.kwargs) -> Event:
        return self.act(make(*args, **kwargs))

    itself = inspect.Parameter("self", inspect.Parameter.POSITIONAL_ONLY)
    taken = inspect.signature(make).parameters.values()
    method.__signature__ = inspect.Signature([itself, *taken])  # type: ignore[attr-defined]
    return method


@explained
class Interventions:
    """The methods of `electionlab.Cluster` that each perform one `Action`."""

    if TYPE_CHECKING:

        def act(self, action: Mapping[str, Any]) -> Event:
            """See `electionlab.Cluster.act`."""

    at = _done(actions.at)
    at_random = _done(actions.at_random)
    command = _done(actions.command)
    crash = _done(actions.crash)
    cut = _done(actions.cut)
    delay = _done(actions.delay)
    deliver = _done(actions.deliver)
    drop = _done(actions.drop)
    duplicate = _done(actions.duplicate)
    fire = _done(actions.fire)
    heal = _done(actions.heal)
    isolate = _done(actions.isolate)
    pause = _done(actions.pause)
    restart = _done(actions.restart)
    resume = _done(actions.resume)
    send = _done(actions.send)
    set_clock = _done(actions.set_clock)
    set_disk = _done(actions.set_disk)
    set_link = _done(actions.set_link)
    set_options = _done(actions.set_options)
    set_state = _done(actions.set_state)
    set_timer = _done(actions.set_timer)
    slow = _done(actions.slow)
    start = _done(actions.start)
    tick = _done(actions.tick)
    when = _done(actions.when)

    def partition(self, *groups: actions.NodesLike) -> Event:
        """Cuts every link between nodes of different groups. Other nodes keep their links."""
        if not groups:
            raise ValueError("groups=(): must be two or more groups with nodes in each")
        return self.act(actions.partition(*groups))
