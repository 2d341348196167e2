"""Places the nodes of a topology in the plane, for the plots, the GIF and the debugger."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

import numpy as np
import numpy.typing as npt

from electionlab._util.labels import Label
from electionlab.model.topology import Topology

Points = npt.NDArray[np.float64]
#: Undirected edges, each as the two places of its nodes in the order, the lower first.
Links = set[tuple[int, int]]

# Stress majorization needs n^2 operations per iteration, so a larger graph is drawn on a circle.
_MAX_MAJORIZED_NODES = 400
# For a graph of at most this many nodes, several layouts are computed and the clearest one is used.
_MAX_COMPARED_NODES = 40


def reading_order(topology: Topology) -> tuple[Label, ...]:
    """Returns the members in the order in which a picture shows them.

    This is ``topology.order``, unless the edges form a single path or cycle in another order.
    """
    neighbours: dict[Label, list[Label]] = {node: [] for node in topology.order}
    for a, b in topology.edges or ():
        neighbours[a].append(b)
        if not topology.directed:
            neighbours[b].append(a)
    place = {node: at for at, node in enumerate(topology.order)}
    # A grid of two rows and two columns is also a cycle, but it is read row by row.
    is_square = _links(topology, place) == {(0, 1), (0, 2), (1, 3), (2, 3)}
    if is_square or max(map(len, neighbours.values())) > 2:
        return topology.order
    ends = (node for node in place if len(neighbours[node]) == 1 and not topology.directed)
    walk = [next(ends, topology.order[0])]
    left = set(place) - set(walk)
    while onward := [node for node in neighbours[walk[-1]] if node in left]:
        walk.append(min(onward, key=place.__getitem__))
        left.remove(walk[-1])
    return topology.order if left else tuple(walk)


def positions(
    topology: Topology, services: Sequence[Label] = ()
) -> dict[Label, tuple[float, float]]:
    """Returns where to draw each node, as ``{node: (x, y)}`` with x to the right and y up.

    A ring goes clockwise around the unit circle from the top, and so do members that are linked all
    to all. A line runs from left to right, a grid is drawn row by row, and a star has its hub in
    the middle. In any other graph of up to 400 nodes, the distance between two nodes approximates
    the length of the shortest path between them. The same topology always gives the same result.

    Args:
        topology: The members and their links.
        services: Further nodes. They go inside a circle of members, and below any other shape.

    Returns:
        Coordinates from -1 to 1, for the members in `reading_order` and then the services.
    """
    order = reading_order(topology)
    count, extra = len(order), len(services)
    links = _links(topology, {node: at for at, node in enumerate(order)})
    around = {(at, at + 1) for at in range(count - 1)} | {(0, count - 1)}
    ring = links == around and len(topology.edges or ()) >= count
    uniform = not links or 3 <= len(links) == math.comb(count, 2)
    points = None if ring or uniform else _place_graph(count, links)
    if points is None:
        inside = np.zeros((1, 2)) if extra == 1 else 0.4 * _circle_points(extra, shift=0.5)
        points = np.vstack([_circle_points(count), inside])
    elif extra:
        across = np.linspace(-1, 1, extra + 2)[1:-1]
        below = np.column_stack([across, np.full(extra, points[:, 1].min() - 0.7)])
        points = _centre_and_scale(np.vstack([points, below]))
    nodes = (*order, *services)
    # Adding 0.0 turns -0.0 into 0.0.
    rounded = (points.round(6) + 0.0).tolist()
    return {node: (x, y) for node, (x, y) in zip(nodes, rounded, strict=True)}


def _links(topology: Topology, place: dict[Label, int]) -> Links:
    ends = ((place[a], place[b]) for a, b in topology.edges or ())
    return {(min(pair), max(pair)) for pair in ends}


def _grid_columns(count: int, links: Links) -> int | None:
    """Returns the number of columns if the links form a grid row by row. A line has one row."""
    widest = max((b - a for a, b in links), default=1)
    columns = count if widest == 1 else widest
    across = {(at, at + 1) for at in range(count - 1) if (at + 1) % columns}
    down = {(at, at + columns) for at in range(count - columns)}
    return columns if links == across | down else None


def _circle_points(count: int, shift: float = 0.0) -> Points:
    angle = 2 * np.pi * (np.arange(count) + shift) / max(count, 1)
    return np.column_stack([np.sin(angle), np.cos(angle)])


def _centre_and_scale(points: Points) -> Points:
    """Centres the points, and scales them so that their longer side reaches from -1 to 1."""
    centred: Points = points - (points.min(axis=0) + points.max(axis=0)) / 2
    return centred / (float(np.abs(centred).max()) or 1.0)


def _place_graph(count: int, links: Links) -> Points | None:
    """Places a graph that is not a ring. Returns None if the graph is too large for that."""
    if columns := _grid_columns(count, links):
        down, across = np.divmod(np.arange(count, dtype=float), columns)
        return _centre_and_scale(np.column_stack([across, -down]))
    degrees = np.bincount([end for link in links for end in link], minlength=count)
    if 3 <= len(links) == degrees.max() == count - 1:
        return np.insert(_circle_points(count - 1), degrees.argmax(), 0.0, axis=0)
    if count > _MAX_MAJORIZED_NODES:
        return None
    hops = _hop_counts(count, links)
    layouts = [
        _centre_and_scale(_rotate_upright(_majorize_stress(start, hops), links))
        for start in _starting_layouts(hops)
    ]
    if len(layouts) == 1:
        return layouts[0]
    return min(layouts, key=lambda points: _rate_clutter(points, links))


def _hop_counts(count: int, links: Links) -> Points:
    """Returns the lengths of all shortest paths (Floyd and Warshall).

    Two nodes without a path between them count as one hop farther apart than any other two.
    """
    hops = np.full((count, count), np.inf)
    np.fill_diagonal(hops, 0.0)
    for a, b in links:
        hops[a, b] = hops[b, a] = 1.0
    for via in range(count):
        hops = np.minimum(hops, hops[:, [via]] + hops[[via], :])
    return np.where(np.isinf(hops), hops[np.isfinite(hops)].max() + 1, hops)


def _starting_layouts(hops: Points) -> Iterator[Points]:
    """Yields the layouts from which the majorization starts, the preferred one first."""
    count = len(hops)
    # The golden angle gives every node its own small offset, so that no two nodes coincide.
    turn = np.arange(count) * np.pi * (3 - math.sqrt(5))
    offsets = np.column_stack([np.sin(turn), np.cos(turn)])
    # Choose four nodes that are far apart. The distances to each pair of them give one coordinate.
    west = int(hops.max(axis=1).argmax())
    east = int(hops[west].argmax())
    north = int(np.minimum(hops[west], hops[east]).argmax())
    south = int(hops[[west, east, north]].min(axis=0).argmax())
    yield np.column_stack([hops[west] - hops[east], hops[south] - hops[north]]) + 0.1 * offsets
    if count > _MAX_COMPARED_NODES:
        return
    yield _circle_points(count)
    # Two concentric circles suit many symmetric graphs, such as Petersen's.
    if count % 2 == 0:
        yield np.vstack([_circle_points(count // 2), 0.5 * _circle_points(count // 2)])
    # NumPy guarantees that this generator gives the same numbers in every version.
    yield from np.random.RandomState(0).uniform(-1, 1, (5, count, 2))


def _majorize_stress(points: Points, hops: Points) -> Points:
    """Moves the points until their distances approximate ``hops``.

    Source: Gansner, Koren and North, Graph Drawing by Stress Majorization, 2004, section 2.
    """
    weights = np.divide(1.0, hops**2, out=np.zeros_like(hops), where=hops > 0)
    # The constant makes the Laplacian invertible, and keeps the centre of the points at the origin.
    inverse = np.linalg.inv(np.diag(weights.sum(axis=1)) - weights + 1.0)
    for _ in range(200):
        x, y = points.T
        pull = weights * hops / np.maximum(np.hypot(x[:, None] - x, y[:, None] - y), 1e-9)
        before, points = points, inverse @ (pull.sum(axis=1)[:, None] * points - pull @ points)
        if np.abs(points - before).max() < 1e-3:
            break
    # Nodes that are alike can end up on the same spot, so push them half a hop apart.
    for _ in range(10):
        apart = points[:, None] - points
        distance = np.maximum(np.linalg.norm(apart, axis=2, keepdims=True), 1e-9)
        points = points + 0.3 * (apart * np.maximum(0.5 / distance - 1, 0)).sum(axis=1)
    return points


def _rotate_upright(points: Points, links: Links) -> Points:
    """Rotates a layout whose links meet at right angles, so that they run across and down."""
    spots = points[:, 0] + 1j * points[:, 1]
    # Raising a direction to the fourth power makes directions equal that differ by right angles.
    tilt = sum(np.exp(4j * np.angle(spots[b] - spots[a])) for a, b in sorted(links))
    if abs(tilt) > 0.8 * len(links):
        spots = spots * np.exp(-0.25j * np.angle(tilt))
    return np.column_stack([spots.real, spots.imag])


def _rate_clutter(points: Points, links: Links) -> tuple[float, int]:
    """Rates a layout: first by how close nodes come to other nodes' links, then by crossings."""
    one, other = np.array(sorted(links), dtype=int).reshape(-1, 2).T
    spots = points[:, 0] + 1j * points[:, 1]
    along = spots[other] - spots[one]
    # Each node as each link sees it: the link runs from 0 to 1 on the real axis.
    seen = (spots[None, :] - spots[one, None]) / (along[:, None] + 1e-12)
    clearance = np.abs(seen - seen.real.clip(0, 1)) * np.abs(along)[:, None]
    for end in (one, other):
        clearance[np.arange(len(end)), end] = np.inf
    enough = 0.45 / math.sqrt(len(points))
    straddles = seen.imag[:, one] * seen.imag[:, other] < -1e-9
    crowding = np.maximum(1 - clearance / enough, 0).sum()
    return round(float(crowding), 1), int((straddles & straddles.T).sum())
