"""Quorum systems, which define the sets of nodes that are large enough to make a decision."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from electionlab._util.call_errors import explained


@explained
@dataclasses.dataclass(frozen=True)
class Quorum:
    """Defines which sets of nodes can make a decision. Create one with a class method.

    Any two quorums must share a node, because otherwise two quorums could make conflicting
    decisions. The engine rejects a definition that breaks this rule. Pass ``unsafe=True`` to see
    what goes wrong.

    Attributes:
        spec: The definition as the engine reads it, such as ``{"weights": [2, 1, 1]}``.

    Example:
        >>> import electionlab as el
        >>> el.Raft(nodes=4, quorum=el.Quorum.weighted([2, 1, 1, 1])).options["quorum"]
        {'weights': [2, 1, 1, 1], 'needed': 3}
        >>> el.Raft(nodes=4, quorum=el.Quorum.at_least(2))
        Traceback (most recent call last):
            ...
        ValueError: quorum={"at_least": 2}: has two quorums that share no node, ...
    """

    spec: Any

    @classmethod
    def majority(cls) -> Quorum:
        """Creates a quorum system that requires more than half of all nodes."""
        return cls("majority")

    @classmethod
    def at_least(cls, nodes: int, *, unsafe: bool = False) -> Quorum:
        """Creates a quorum system that accepts any set of at least ``nodes`` nodes."""
        return cls(_quorum_spec("at_least", nodes, unsafe))

    @classmethod
    def weighted(
        cls,
        weights: Sequence[int] | Mapping[Any, int],
        needed: int | None = None,
        *,
        unsafe: bool = False,
    ) -> Quorum:
        """Creates a quorum system that requires the nodes' weights to add up to ``needed``.

        Args:
            weights: Each node's weight (0 or greater), in the order of the protocol's ``nodes``
                or as a dict by label.
            needed: The required weight. The default is more than half of the total.
            unsafe: Allow quorums that share no node.
        """
        spec = _quorum_spec(
            "weights", dict(weights) if isinstance(weights, Mapping) else list(weights), unsafe
        )
        return cls(spec if needed is None else {**spec, "needed": needed})

    @classmethod
    def sets(cls, quorums: Iterable[Iterable[int | str]], *, unsafe: bool = False) -> Quorum:
        """Creates a quorum system that accepts any superset of one of the given sets of nodes."""
        return cls(_quorum_spec("sets", [list(nodes) for nodes in quorums], unsafe))

    @classmethod
    def grid(cls, rows: int, columns: int, *, unsafe: bool = False) -> Quorum:
        """Creates a quorum system that requires a full row and a full column of a grid.

        The nodes fill the grid row by row (Maekawa 1985).

        Args:
            rows: The number of rows, from 1 to 32.
            columns: The number of columns, from 1 to 32.
            unsafe: Has no effect, because a row and a column always meet.
        """
        return cls(_quorum_spec("grid", [rows, columns], unsafe))


def _quorum_spec(kind: str, value: Any, unsafe: bool) -> dict[str, Any]:
    return {kind: value, **({"unsafe": True} if unsafe else {})}
