"""Plots a small state graph, with one column per search depth and one arrow per step."""

from __future__ import annotations

import itertools
import textwrap
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from electionlab._util.optional import require

require("matplotlib")

import numpy as np
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.patches import FancyArrowPatch

from electionlab.checker.counterexample import in_steps
from electionlab.plot import sizes, style
from electionlab.plot.sizes import Size

if TYPE_CHECKING:
    from electionlab.checker.graph import StateGraph

#: The styles for a state with no leader, with one leader, and with several leaders. Each entry is
#: (fill colour, marker shape, legend text, text colour).
STATE_STYLES: tuple[tuple[str, str, str, str], ...] = (
    (style.ROLES["follower"].colour, "o", "nobody leads", style.BLACK),
    (style.ROLES["leader"].colour, "h", "one leads", "#FFFFFF"),
    ("#E69F00", "D", "two or more lead", style.BLACK),
)
# By default, the arrows are labelled only if the graph has at most this many edges.
_LABELLED = 70
# The states are labelled with their numbers only if the graph has at most this many states.
_NUMBERED = 150


@sizes.sized
def plot_state_graph(
    graph: StateGraph,
    *,
    ax: Axes | None = None,
    labels: bool | None = None,
    legend: bool = True,
    size: Size | None = None,
) -> Axes:
    """Draws a state graph. States at the same distance from the start share a column.

    Arrows show the steps between states. Colour and shape show how many nodes act as leader. A red
    rim marks a state that violates an invariant, and a red arrow marks a step that violates one.
    Bold arrows show one shortest path to a violation. Three dots mark a state whose next steps are
    not all drawn.

    Args:
        graph: What `electionlab.checker.state_graph` returned.
        ax: Axes to draw on, or None for a new figure.
        size: The format of a new figure: "screen" (the default), "paper" or "slide".
        labels: Whether to label the arrows. By default, only small graphs have labels.
        legend: Whether to add a legend.

    Returns:
        The axes. They have no ticks, because the positions have no unit.
    """
    places = layered(graph)
    columns = max(state.depth for state in graph.states) + 1
    rows = max(np.bincount([state.depth for state in graph.states]))
    ax = style.axes_or_new(ax, min(max(1.6 * columns - 0.6, 4), 22), min(0.3 + 0.75 * rows, 16))
    ax.set_axis_off()
    if labels is None:
        labels = len(graph.steps) <= _LABELLED
    path = _path_to_violation(graph)
    _draw_steps(ax, graph, places, path, labels=labels)
    area = 330.0 if len(graph.states) <= 60 else 120.0
    for number, state in enumerate(graph.states):
        colour, shape, _, text = STATE_STYLES[min(len(state.leaders), 2)]
        rim = (style.VERMILLION, 2.6) if state.broken else (style.BLACK, 0.8)
        ax.scatter(
            *places[number],
            s=area,
            marker=shape,
            color=colour,
            edgecolors=rim[0],
            linewidths=rim[1],
            zorder=3,
            gid=f"state-{number}",
        )
        if len(graph.states) <= _NUMBERED:
            style.write(
                ax, *places[number], str(number), ha="center", va="center", color=text, zorder=4
            )
        if state.open:
            x, y = places[number]
            style.write(ax, x + 0.15, y, "...", ha="left", va="center", zorder=4)
    ax.set_xlim(-0.15, columns - 0.7)
    ax.set_ylim(-rows / 2, rows / 2)
    message = f"None of these {len(graph.states):,} states violates an invariant"
    if path:
        message = f"The shortest path to a violated invariant has {in_steps(len(path) - 1)}"
    style.write_title(ax, message, graph.title)
    if legend:
        style.show_legend(ax, _entries(graph), columns=4)
    return ax


def _path_to_violation(graph: StateGraph) -> list[int]:
    """Returns the states on one shortest path to a violation, or [] if there is no violation."""
    states = graph.states
    ends = [[number] for number, state in enumerate(states) if state.broken]
    ends += [[step.source, step.target] for step in graph.steps if step.broken]
    if not ends:
        return []
    path = min(ends, key=lambda end: states[end[0]].depth + len(end))
    before = {
        step.target: step.source
        for step in reversed(graph.steps)
        if states[step.source].depth < states[step.target].depth
    }
    while path[0] in before:
        path.insert(0, before[path[0]])
    return path


def layered(graph: StateGraph) -> list[tuple[float, float]]:
    """Returns the (x, y) position at which to draw each state.

    x is the state's distance from the initial state. y is chosen so that connected states are close
    to each other.
    """
    layers: list[list[int]] = [[] for _ in range(max(s.depth for s in graph.states) + 1)]
    for number, state in enumerate(graph.states):
        layers[state.depth].append(number)
    near: list[list[int]] = [[] for _ in graph.states]
    for step in graph.steps:
        if step.source != step.target:
            near[step.source].append(step.target)
            near[step.target].append(step.source)
    row = np.zeros(len(graph.states))

    def place(layer: Sequence[int]) -> None:
        for at, number in enumerate(layer):
            row[number] = (len(layer) - 1) / 2 - at

    for layer in layers:
        place(layer)
    # Reduce edge crossings with the barycentre method (Sugiyama, Tagawa and Toda 1981), in
    # alternating forward and backward passes.
    for sweep in range(6):
        order = layers if sweep % 2 == 0 else layers[::-1]
        for layer in order:
            means = {n: np.mean([row[m] for m in near[n]]) if near[n] else row[n] for n in layer}
            layer.sort(key=lambda n: (-means[n], n))
            place(layer)
    return [(float(state.depth), float(row[n])) for n, state in enumerate(graph.states)]


def _draw_steps(
    ax: Axes,
    graph: StateGraph,
    places: Sequence[tuple[float, float]],
    path: Sequence[int],
    *,
    labels: bool,
) -> None:
    together: dict[tuple[int, int], list[Any]] = {}
    for step in graph.steps:
        together.setdefault((step.source, step.target), []).append(step)
    on_path = set(itertools.pairwise(path))
    for (source, target), steps in sorted(together.items()):
        if source == target:
            # Draw no arrow for a step that leaves the state unchanged.
            continue
        broken = any(step.broken for step in steps)
        bold = (source, target) in on_path
        colour = style.VERMILLION if broken else style.BLACK if bold else "#8A8A8A"
        (x0, y0), (x1, y1) = places[source], places[target]
        # Use a straight arrow for a step to a column further right. Use a curved arrow for a step
        # within a column or back to an earlier one.
        bend = 0.0 if x1 > x0 else 0.35
        ax.add_patch(
            FancyArrowPatch(
                (x0, y0),
                (x1, y1),
                arrowstyle="-|>",
                mutation_scale=11,
                shrinkA=9,
                shrinkB=10,
                color=colour,
                linewidth=2.6 if bold else 0.9,
                connectionstyle=f"arc3,rad={bend}",
                zorder=2 if broken else 1,
                gid=f"step-{source}-{target}",
            )
        )
        if not labels:
            continue
        text = steps[0].label + (f" (+{len(steps) - 1})" if len(steps) > 1 else "")
        x, y = x0 + 0.48 * (x1 - x0), y0 + 0.48 * (y1 - y0)
        if bend:
            x, y = x + 0.18 * (y1 - y0), y - 0.18 * (x1 - x0)
        style.write(
            ax,
            x,
            y,
            textwrap.fill(text, 11, break_long_words=False),
            ha="center",
            va="center",
            color=colour if bold else "#555555",
            weight="bold" if bold else "normal",
            zorder=2.5,
            bbox={"facecolor": "white", "edgecolor": "none", "pad": 0.4, "alpha": 0.9},
        )


def _entries(graph: StateGraph) -> list[tuple[Artist, str]]:
    used = {min(len(state.leaders), 2) for state in graph.states}
    state: dict[str, Any] = {"color": "none", "markersize": 9, "markeredgecolor": style.BLACK}
    entries: list[tuple[Artist, str]] = [
        (Line2D([], [], marker=shape, markerfacecolor=colour, **state), text)
        for number, (colour, shape, text, _) in enumerate(STATE_STYLES)
        if number in used
    ]
    if any(one.broken for one in graph.states):
        rim = {**state, "markeredgecolor": style.VERMILLION, "markeredgewidth": 2.6}
        mark = Line2D([], [], marker="o", markerfacecolor="none", **rim)
        entries.append((mark, "violates " + ",\n".join(graph.broken)))
    elif any(step.broken for step in graph.steps):
        line = Line2D([], [], color=style.VERMILLION, linewidth=2.0)
        entries.append((line, "violates " + ",\n".join(graph.broken)))
    if any(one.open for one in graph.states):
        entries.append((Line2D([], [], marker="$...$", **state), "goes on"))
    return entries


__all__ = ["layered", "plot_state_graph"]
