"""Where a picture of a cluster puts the nodes, their links and their texts.

The cluster plot and the GIF share this geometry. Nodes are the engine's ids here, as in
`electionlab.traces.timeline`, and only the texts show their labels.
"""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from electionlab._util.labels import Label
from electionlab.model.placement import positions
from electionlab.model.topology import Topology
from electionlab.traces.timeline import CutLinks, groups_of

Points = npt.NDArray[np.float64]
Link = tuple[int, int]

# The links of more members than this would fill the picture, if they are all to all.
_MAX_ALL_TO_ALL = 16


@dataclasses.dataclass(frozen=True)
class NodeMap:
    """The nodes of a cluster in the plane. Row ``id - 1`` of each array belongs to that node.

    Attributes:
        labels: The label of each member, followed by those of the services.
        members: The number of members.
        topology: The links between the members, with ids as nodes.
        places: Shape (nodes, 2): x to the right and y up, both from -1 to 1.
    """

    labels: Sequence[Label]
    members: int
    topology: Topology
    places: Points

    @classmethod
    def of(cls, topology: Topology, labels: Sequence[Label], members: int) -> NodeMap:
        """Places the nodes of a topology, whose nodes are the first ``members`` of ``labels``."""
        numbered = topology.numbered(labels[:members])
        at = positions(numbered, range(members + 1, len(labels) + 1))
        return cls(labels, members, numbered, np.array([at[node] for node in sorted(at)]))

    @property
    def links(self) -> list[Link]:
        """The links to draw between members. A large all-to-all cluster has none."""
        if self.topology.edges is not None:
            return [(int(a), int(b)) for a, b in self.topology.edges]
        few = self.members <= _MAX_ALL_TO_ALL
        return list(itertools.combinations(range(1, self.members + 1), 2)) if few else []

    @property
    def service_links(self) -> list[Link]:
        """The links to draw from each service to every other node."""
        if self.members > _MAX_ALL_TO_ALL:
            return []
        services = range(self.members + 1, len(self.labels) + 1)
        return [(node, service) for service in services for node in range(1, service)]

    def drawn_cuts(self, cut: CutLinks) -> CutLinks:
        """Returns the cut links to draw.

        A partition also separates nodes that are not neighbours, and those pairs are left out.
        """
        if self.topology.edges is None or groups_of(cut, self.members) is None:
            return cut
        linked = set(map(frozenset, self.topology.edges))
        return frozenset(
            link for link in cut if frozenset(link) in linked or max(link) > self.members
        )

    @property
    def is_circle(self) -> bool:
        """Whether the members lie on the unit circle."""
        on_it = np.allclose(np.hypot(*self.places[: self.members].T), 1.0, atol=1e-4)
        return bool(on_it and not self._is_line)

    @property
    def _is_line(self) -> bool:
        return self.members > 1 and float(np.ptp(self.places[: self.members, 1])) == 0

    def node_diameter(self) -> float:
        """Returns the largest diameter of a node that leaves room for links and messages."""
        if self.is_circle:
            return 2.64 / len(self.places)
        spots = self.places @ (1, 1j)
        gaps = (np.abs(spots[:at] - spots[at]).min() for at in range(1, len(spots)))
        return 0.55 * float(min(gaps, default=1.0))

    def text_directions(self) -> Points:
        """Returns, for each member, the unit vector that points to a free spot for its text."""
        places = self.places[: self.members]
        if self.is_circle:
            return places
        if self._is_line:
            # Neighbours take turns below and above the line, so that each text has more room.
            up = np.argsort(np.argsort(places[:, 0])) % 2
            return np.column_stack([np.zeros(len(up)), 2.0 * up - 1])
        angles: list[list[float]] = [[] for _ in self.places]
        for link in self.links + self.service_links:
            for a, b in (link, link[::-1]):
                angles[a - 1].append(np.angle((self.places[b - 1] - self.places[a - 1]) @ (1, 1j)))
        turns = np.array([_widest_gap(own) for own in angles[: self.members]])
        return np.column_stack([np.cos(turns), np.sin(turns)])


def _widest_gap(angles: Sequence[float]) -> float:
    """Returns the angle in the middle of the widest gap between the given angles."""
    around = np.sort(angles or [np.pi / 2])
    gaps = np.diff(around, append=around[0] + 2 * np.pi)
    widest = gaps.round(3).argmax()
    return float(around[widest] + gaps[widest] / 2)
