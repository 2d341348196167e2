"""Node labels, the numbers or names by which a user knows the nodes.

The engine numbers the nodes from 1 by the rank of their labels, and translates at its boundary.
"""

from __future__ import annotations

import itertools
import re
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Protocol, runtime_checkable

from electionlab import _core
from electionlab._util.validation import UsageWarning, user_stacklevel, whole_number

#: A node's label. If a protocol is given a count of nodes, the labels are 1, 2, 3 and so on.
Label = int | str
#: A protocol's argument ``nodes``: a count, the labels, or a graph from networkx.
NodesArgument = int | Iterable[Label]


@runtime_checkable
class NamesNode(Protocol):
    """An object that stands for a node, such as a `Leader` or a `Node`."""

    def _node_label(self) -> Label: ...


def label_of(node: Any) -> Any:
    """Returns the label of a `Leader` or a `Node`. Other values stay as they are."""
    return node._node_label() if hasattr(type(node), "_node_label") else node


def checked_label(name: str, node: Any) -> Label:
    """Validates the type of an argument that names a node, and returns the label."""
    node = label_of(node)
    if isinstance(node, str):
        return str(node)
    try:
        return whole_number(name, node, -(2**63), 2**63 - 1)
    except ValueError:
        raise ValueError(
            f"{name}={node!r}: must be a node's label, which is a whole number or text"
        ) from None


def is_graph(nodes: Any) -> bool:
    """Whether ``nodes`` is a graph from networkx. The test does not import networkx."""
    return hasattr(nodes, "edges") and hasattr(nodes, "is_directed")


def read_nodes(nodes: Any, max_nodes: int, services: Sequence[str] = ()) -> int | list[Label]:
    """Validates a protocol's argument ``nodes``, and returns the count or the list of labels.

    The labels 1 to n in ascending order are the same as the count n.
    """
    if isinstance(nodes, (str, bytes, Mapping)) or not isinstance(nodes, Iterable):
        try:
            return whole_number("nodes", nodes, 1, max_nodes)
        except ValueError as error:
            raise ValueError(f"{error}, a list of labels or a networkx graph") from None
    if getattr(nodes, "ndim", None) == 0:
        return whole_number("nodes", nodes, 1, max_nodes)
    given = list(nodes)
    if not 1 <= len(given) <= max_nodes:
        raise ValueError(f"nodes={len(given)} labels: must be from 1 to {max_nodes} labels")
    try:
        labels = [checked_label("nodes", node) for node in given]
    except ValueError as error:
        if not is_graph(nodes):
            raise
        raise ValueError(f"{error}; use networkx.relabel_nodes(graph, str)") from None
    _core.check_labels(labels, list(services))
    if isinstance(nodes, (set, frozenset)):
        # A set has no order, and Python's order for text differs from run to run.
        labels.sort()
    return len(labels) if labels == list(range(1, len(labels) + 1)) else labels


def warn_of_numbers_in_labels(nodes: int | Sequence[Label], usual_leader: str) -> None:
    """Warns if rank decides who leads, and labels such as P9 and P10 sort against their numbers."""
    if isinstance(nodes, int) or usual_leader not in ("highest", "lowest"):
        return
    for pair in itertools.pairwise(sorted(node for node in nodes if isinstance(node, str))):
        low, high = (re.split(r"(\d+)", label) for label in pair)
        if low[::2] == high[::2] and [*map(int, low[1::2])] > [*map(int, high[1::2])]:
            warnings.warn(
                f"nodes: the {usual_leader} node leads, and {pair[1]!r} ranks above {pair[0]!r}, "
                "because text is sorted character by character. Pad the numbers with zeros, or "
                "use numbers as labels",
                UsageWarning,
                stacklevel=user_stacklevel(),
            )
            return


def ranked(nodes: int | Sequence[Label], services: Sequence[str] = ()) -> Sequence[Label]:
    """Returns the labels of the members and services in the order of the engine's ids.

    Args:
        nodes: The count of members or their labels.
        services: The services' names. They are labels only if the members have labels.
    """
    if isinstance(nodes, int):
        return range(1, nodes + len(services) + 1)
    return (*sorted(nodes), *services)


def ring_order(graph: Any) -> list[Any] | None:
    """Returns a graph's nodes in order around it, or None if the graph is not a single cycle."""
    order = [next(iter(graph))]
    seen = set(order)
    while (node := next((n for n in graph.adj[order[-1]] if n not in seen), None)) is not None:
        order.append(node)
        seen.add(node)
    is_closed = order[0] in graph.adj[order[-1]]
    return order if is_closed and len(order) == len(graph) == len(graph.edges()) else None
