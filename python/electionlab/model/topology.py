"""The graph on which a protocol runs: a ring, a line, any other graph, or all to all."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Iterable, Sequence
from typing import Any

from electionlab._util.call_errors import explained
from electionlab._util.labels import Label


@explained
@dataclasses.dataclass(frozen=True, init=False)
class Topology:
    """The links between the members of a cluster. Pictures draw the nodes and links from it.

    The members of a `UserProtocol` can send to each other only along its edges.

    Attributes:
        order: Every member once: clockwise around a ring, along a line, or along a grid's rows.
        edges: The pairs of neighbours, or None if every member is linked to every other.
        directed: Whether an edge leads only from its first node to its second.

    Raises:
        ValueError: A node occurs twice in ``order``, or an edge is not two different nodes of it.

    Example:
        >>> import electionlab as el
        >>> el.ChangRoberts(3, order=[2, 3, 1]).topology
        Topology(order=(2, 3, 1), edges=((2, 3), (3, 1), (1, 2)), directed=True)
    """

    order: tuple[Label, ...]
    edges: tuple[tuple[Label, Label], ...] | None
    directed: bool

    def __init__(
        self,
        order: Iterable[Label],
        edges: Iterable[Sequence[Label]] | None = None,
        directed: bool = False,
    ) -> None:
        nodes = tuple(order) if isinstance(order, Iterable) else ()
        known = set(nodes)
        if not nodes or len(known) < len(nodes):
            raise ValueError(f"order={order!r}: must list every member exactly once")
        pairs = None if edges is None else tuple(_read_edge(edge, known) for edge in edges)
        vars(self).update(order=nodes, edges=pairs, directed=bool(directed))

    @functools.cached_property
    def _neighbours(self) -> dict[Label, set[Label]]:
        """The nodes to which each member's edges lead. It is empty if ``edges`` is None."""
        if self.edges is None:
            return {}
        found: dict[Label, set[Label]] = {node: set() for node in self.order}
        for a, b in self.edges:
            found[a].add(b)
            if not self.directed:
                found[b].add(a)
        return found

    def renamed(self, old: Iterable[Label], new: Iterable[Label]) -> Topology:
        """Returns the same graph with ``new[i]`` in place of each node ``old[i]``."""
        name = dict(zip(old, new, strict=False))
        edges = None if self.edges is None else [(name[a], name[b]) for a, b in self.edges]
        return Topology([name[node] for node in self.order], edges, self.directed)

    def numbered(self, labels: Sequence[Label]) -> Topology:
        """Returns the same graph with the number i in place of the node ``labels[i - 1]``.

        Raises:
            ValueError: ``labels`` are not the nodes of this topology.
        """
        if set(labels) != set(self.order):
            raise ValueError(
                f"topology.order={self.order!r}: must list the members, which are {list(labels)}"
            )
        return self.renamed(labels, range(1, len(labels) + 1))


def _read_edge(edge: Any, known: set[Label]) -> tuple[Label, Label]:
    ends = tuple(edge) if isinstance(edge, Iterable) and not isinstance(edge, str) else ()
    if len(ends) != 2 or ends[0] == ends[1] or not known.issuperset(ends):
        raise ValueError(f"edges: {edge!r} must be a pair of different nodes from `order`")
    return ends[0], ends[1]
