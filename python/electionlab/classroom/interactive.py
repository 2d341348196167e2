"""Sliders that repeat an experiment in a notebook while the reader drags them."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from electionlab._util.call_errors import explained
from electionlab._util.validation import no_such
from electionlab.cluster.cluster import Cluster
from electionlab.debugger.session import Session
from electionlab.traces.trace import Trace

if TYPE_CHECKING:
    from electionlab.debugger.widget import Sliders

#: The figure holds the state after every event, so a longer run would stall the browser.
_MAX_EVENTS = 20_000


@explained
def sliders(
    experiment: Callable[..., tuple[str, Cluster | Trace]],
    messages: Iterable[str] = (),
    /,
    **values: Iterable[Any],
) -> Sliders:
    """Returns a notebook widget that runs an experiment again whenever a slider moves.

    It shows each node's roles over time, partitions and writes, and it can play the run.

    Args:
        experiment: Takes one keyword argument for each slider, and returns a pair: a sentence with
            the result, and the cluster or trace of a run with at most 20,000 events. A slider
            starts at the default of its argument, or else at its first value.
        messages: The kinds of messages to draw as arrows, such as ``["Election"]``. By default
            none.
        values: For each slider, the values that it offers.

    Raises:
        ValueError: The experiment lacks such an argument, a slider has no values, a default is
            not among them, the first result is not such a pair, or a kind of message is unknown.
        ModuleNotFoundError: The extra ``notebook`` is not installed.

    Example:
        ::

            def elect(nodes=3):
                cluster = el.Cluster(el.Raft(nodes), seed=1)
                return f"Node {cluster.run_until_leader().node} wins.", cluster

            el.classroom.sliders(elect, nodes=range(1, 8))
    """
    from electionlab.debugger.widget import Sliders

    arguments = inspect.signature(experiment).parameters
    kinds = [messages] if isinstance(messages, str) else list(messages)
    choices, first = {}, []
    for name, offered in values.items():
        if name not in arguments:
            known = ", ".join(arguments) or "it has none"
            raise ValueError(f"{name}: must be an argument of the experiment ({known})")
        options, start = list(offered), arguments[name].default
        if not options:
            raise ValueError(f"{name}={offered!r}: must have at least one value")
        if start is inspect.Parameter.empty:
            start = options[0]
        if start not in options:
            raise ValueError(f"{name}={offered!r}: must contain the argument's default, {start!r}")
        choices[name] = options
        first.append(options.index(start))

    def run(positions: list[int]) -> dict[str, Any]:
        chosen = {name: choices[name][at] for name, at in zip(choices, positions, strict=True)}
        match result := experiment(**chosen):
            case (str(sentence), Cluster(trace=trace) | (Trace() as trace)):
                return {"sentence": sentence, **_excerpt(trace, kinds)}
        raise ValueError(f"experiment: must return (sentence, cluster or trace), not {result!r}")

    run(first)  # so that a mistake fails the cell
    words = [[name, [str(value) for value in options]] for name, options in choices.items()]
    return Sliders(run, controls=words, first=first)


def _excerpt(trace: Trace, messages: list[str]) -> dict[str, Any]:
    """Returns a run as ``Excerpt`` in debugger/web/article.js reads it."""
    for kind in messages:
        if kind not in trace.message_kinds:
            raise no_such("messages", kind, trace.message_kinds)
    cluster = trace.replay()
    if cluster.event_count > _MAX_EVENTS:
        raise ValueError(
            f"experiment: its run has {cluster.event_count:,} events, "
            f"but must have at most {_MAX_EVENTS:,}"
        )
    session, event = Session(cluster, by_hand=True), 0
    parts: list[dict[str, Any]] = []
    while not parts or not parts[-1]["complete"]:
        parts.append(session.answer({"do": "animation", "event": event}))
        event += len(parts[-1]["states"]) - 1
    about = session.answer({"do": "hello"})["about"]
    return {"about": about, "parts": parts, "end": trace.end_ms, "messages": messages}
