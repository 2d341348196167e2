"""Graphs of the states that the checker explores, for clusters small enough to draw.

>>> import electionlab as el
>>> graph = el.checker.state_graph(el.LeLann(2))
>>> len(graph.states), graph.complete
(13, True)
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label
from electionlab._util.optional import or_plain_text
from electionlab.checker.counterexample import CheckedState, in_words

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from electionlab.plot.sizes import Size


class GraphState(NamedTuple):
    """One reachable state of the cluster, as a vertex of a `StateGraph`.

    Attributes:
        state: The state itself.
        depth: The number of steps from the start.
        broken: The invariants that are violated in this state or by a step that leads to it.
        open: Whether some steps from here lead outside the graph.
    """

    state: CheckedState
    depth: int
    broken: tuple[str, ...]
    open: bool

    @property
    def leaders(self) -> list[Label]:
        """The nodes that act as leader."""
        return self.state.leaders


class GraphStep(NamedTuple):
    """One step from a state to the next, as an edge of a `StateGraph`.

    Attributes:
        source: The index of the state before the step.
        target: The index of the state after it.
        step: What happens, as in ``Run.steps``.
        broken: Names of the invariants that the step itself breaks.
    """

    source: int
    target: int
    step: Mapping[str, Any]
    broken: tuple[str, ...]

    @property
    def label(self) -> str:
        """A short description of the step."""
        return label_of(self.step)


def label_of(step: Mapping[str, Any]) -> str:
    """Returns a short label for a step, to be written on an arrow of the state graph.

    For example, "2→1 VoteReply" means that node 1 receives a VoteReply from node 2, and "2:
    election timer" means that node 2's election timer fires.
    """
    kind = step["step"]
    node = step.get("node", "")
    if "message" in step:
        m = step["message"]
        signs = {
            "deliver": "",
            "lose": "lose ",
            "duplicate": "copy ",
            "arrive_in_vain": "undelivered ",
        }
        return f"{signs[kind]}{m['from']}→{m['to']} {m['kind']}"
    if kind == "fire":
        return f"{node}: {step['timer']} timer" + (
            f" for {step['about']}" if "about" in step else ""
        )
    if kind == "command":
        return f"{node}: {step['command']}"
    if kind == "partition":
        sign = "/" if step["one_way"] else "|"
        groups = [[str(node) for node in group] for group in step["groups"]]
        comma = "," if any(len(node) > 1 for group in groups for node in group) else ""
        return "cut " + sign.join(comma.join(group) for group in groups)
    return f"{kind.replace('_', ' ')} {node}".strip()


@explained
class StateGraph:
    """A graph of reachable states and the steps between them.

    Attributes:
        states: A list of `GraphState`, ordered by distance from the start.
        steps: A list of `GraphStep`.
        complete: Whether the graph contains every state within the bounds.
        broken: The names of the invariants that are violated anywhere in the graph.
        title: The protocol and its options.
    """

    def __init__(self, protocol: Any, invariants: Sequence[str], found: Mapping[str, Any]) -> None:
        self.steps = [
            GraphStep(edge["from"], edge["to"], edge["step"], tuple(edge["broken"]))
            for edge in found["edges"]
        ]
        broken = [set(node["broken"]) for node in found["nodes"]]
        for step in self.steps:
            broken[step.target].update(step.broken)
        order = invariants
        self.states = [
            GraphState(
                CheckedState(*state),
                node["depth"],
                tuple(n for n in order if n in bad),
                node["open"],
            )
            for node, state, bad in zip(found["nodes"], found["states"], broken, strict=True)
        ]
        self.complete = not any(state.open for state in self.states)
        self.broken = [name for name in order if any(name in bad for bad in broken)]
        self.title = repr(protocol)

    def __repr__(self) -> str:
        whole = "all" if self.complete else "the nearest"
        return f"<StateGraph {whole} {len(self.states)} states, {len(self.steps)} steps>"

    def plot(
        self,
        *,
        ax: Axes | None = None,
        labels: bool | None = None,
        legend: bool = True,
        size: Size | None = None,
    ) -> Axes:
        """Draws the graph with `plot_state_graph`. A state's colour shows its number of leaders."""
        from electionlab.checker.plot import plot_state_graph

        return plot_state_graph(self, ax=ax, labels=labels, legend=legend, size=size)

    @or_plain_text
    def _repr_svg_(self) -> str:
        from electionlab.plot.svg_export import svg

        return svg(self.plot())

    def to_dot(self) -> str:
        """Returns the graph in Graphviz's DOT language, with the same colours as `plot` uses."""
        shapes = ("ellipse", "hexagon", "diamond")
        colours = ("#8CCBF0", "#0072B2", "#E69F00")
        lines = ["digraph states {", "  rankdir=LR;", '  node [style=filled, color="#000000"];']
        for number, state in enumerate(self.states):
            lead = min(len(state.leaders), 2)
            attributes = f'shape={shapes[lead]}, fillcolor="{colours[lead]}"'
            if lead == 1:
                attributes += ', fontcolor="#FFFFFF"'
            if state.broken:
                attributes += ', color="#D55E00", penwidth=3'
            roles = ", ".join(f"{n['node']} {n['role']}" for n in state.state.nodes)
            tip = "; ".join([roles, f"in flight {len(state.state.messages)}", *state.broken])
            lines.append(f"  {number} [{attributes}, tooltip={_quoted(tip)}];")
        for step in self.steps:
            attributes = f"label={_quoted(step.label)}, tooltip={_quoted(in_words(step.step))}"
            if step.broken:
                attributes += ', color="#D55E00", penwidth=3'
            lines.append(f"  {step.source} -> {step.target} [{attributes}];")
        return "\n".join([*lines, "}"]) + "\n"


def _quoted(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


__all__: Sequence[str] = ["GraphState", "GraphStep", "StateGraph", "label_of"]
