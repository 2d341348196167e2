"""The goals that a homework task can set."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from electionlab.cluster.cluster import Cluster
from electionlab.protocols.catalog import epoch_word

if TYPE_CHECKING:
    from electionlab.traces.timeline import CutSpan


class _View(NamedTuple):
    """A period from `start_ms` to `end_ms` in which a node keeps the same role and epoch.

    ``node`` is the engine's id, as in the trace's columns.
    """

    node: int
    role: str
    epoch: int
    start_ms: float
    end_ms: float


def _views(cluster: Cluster) -> list[_View]:
    trace = cluster.trace
    columns = trace.columns
    now: dict[int, tuple[str, int, float]] = {}
    found = []
    for row in (columns["kind"] == trace.row_kinds.index("view")).nonzero()[0].tolist():
        node, at = int(columns["node"][row]), columns["time_ns"][row] / 1e6
        role, epoch = trace.roles[columns["role"][row]], int(columns["epoch"][row])
        if node in now and now[node][:2] == (role, epoch):
            continue
        if node in now:
            found.append(_View(node, *now[node], at))
        now[node] = (role, epoch, at)
    found += [_View(node, *view, trace.end_ms) for node, view in now.items()]
    return sorted(found, key=lambda view: (view.start_ms, view.node))


def _during(
    views: Sequence[_View], spans: Iterable[CutSpan]
) -> Iterator[tuple[CutSpan, list[_View]]]:
    """Yields each period in which links are cut, with the nodes' roles during that period.

    The roles are the entries of ``views`` that overlap the period in time.
    """
    place, inside = 0, list[_View]()
    for span in spans:
        inside = [view for view in inside if view.end_ms > span.start_ms]
        while place < len(views) and views[place].start_ms < span.end_ms:
            if views[place].end_ms > span.start_ms:
                inside.append(views[place])
            place += 1
        yield span, inside


# --- goals ----------------------------------------------------------------------------------------


def _epoch(cluster: Cluster) -> str:
    return epoch_word(cluster.protocol.name)


def _named(cluster: Cluster, *nodes: int) -> str:
    """Lists the labels of some of the engine's ids."""
    return ", ".join(str(cluster.labels[node - 1]) for node in nodes)


def _two_leaders(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = float(bounds.get("at_least_ms", 0.0))
    together = float(cluster.metrics["split_brain_ms"])
    if together and (first := cluster.config["initial_leader"]) is not None:
        # The goal counts only if the student's faults caused the split brain. So repeat the run
        # without faults, and check that its split brain is shorter. For example, Bully has two
        # leaders even without faults if its initial leader has a low id.
        quiet = Cluster(cluster.protocol, seed=cluster.seed, initial_leader=first, record=False)
        quiet.run(until=cluster.now, max_events=cluster.event_count + 1000)
        if quiet.metrics["split_brain_ms"] >= together:
            return False, f"with initial_leader={first}, two nodes lead this long without any fault"
    leading = [v for v in _views(cluster) if v.role == "leader" and v.end_ms > v.start_ms]
    # `leading` holds the periods in which some node was leader, sorted by start time. The earliest
    # overlap of two periods is therefore between neighbours in this list.
    for before, view in itertools.pairwise(leading):
        if before.end_ms > view.start_ms:
            who = " and ".join(
                f"node {_named(cluster, one.node)}"
                + (f" ({_epoch(cluster)} {one.epoch})" if one.epoch else "")
                for one in sorted((before, view))
            )
            said = f"{who} both lead from {view.start_ms:.3f} ms; total overlap {together:.3f} ms"
            return together >= asked, said + (f", required: {asked:g} ms" if asked else "")
    return False, "two nodes never lead at the same time"


def _split_vote(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = int(bounds.get("at_least", 1))
    views = _views(cluster)
    last = max((view.epoch for view in views), default=0)
    candidates: dict[int, set[int]] = {}
    for view in views:
        if view.role == "candidate":
            candidates.setdefault(view.epoch, set()).add(view.node)
    won = {view.epoch for view in views if view.role == "leader"}
    split = {
        epoch: nodes
        for epoch, nodes in candidates.items()
        if len(nodes) > 1 and epoch not in won and epoch < last
    }
    if not split:
        return False, f"no {_epoch(cluster)} with two candidates ended without a winner"
    epoch, nodes = min(split.items())
    names = _named(cluster, *sorted(nodes))
    said = f"nodes {names} ran for election in {_epoch(cluster)} {epoch} and nobody won"
    return len(split) >= asked, f"{said}; split votes: {len(split)}, required: {asked}"


def _minority_refused(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    """Checks this goal: a node in the minority runs for election and loses.

    A side is a minority if it is not a quorum. The other side must have a leader meanwhile.
    """
    from electionlab.traces import timeline

    views, members = _views(cluster), cluster.protocol.nodes
    services = range(members + 1, cluster.actors + 1)
    said = "there is no partition"
    for span, inside in _during(views, timeline.cut_spans(cluster.trace)):
        groups = timeline.groups_of(span.links, members)
        if groups is None:
            continue
        said = "no node in the minority runs for election"
        # A node that leads from the instant of the cut had its votes before the cut.
        began = [v for v in inside if v.role == "leader" and v.start_ms > span.start_ms]
        for group in groups:
            reached = [node for node in services if (group[0], node) not in span.links]
            if cluster._forms_quorum([cluster.labels[node - 1] for node in (*group, *reached)]):
                continue
            candidates = [v for v in inside if v.node in group and v.role == "candidate"]
            if not candidates:
                continue
            side = _named(cluster, *group)
            if any(v.node in group for v in began):
                return False, f"{{{side}}}, a minority, elects a leader"
            winners = [v for v in inside if v.role == "leader" and v.node not in group]
            loser = _named(cluster, candidates[0].node)
            said = f"node {loser} runs for election in the minority [{side}] and loses"
            if winners:
                return True, f"{said}; node {_named(cluster, winners[0].node)} leads the others"
            said += ", but the other side has no leader either"
    return False, said


def _leader_replaced(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = int(bounds.get("at_least", 1))
    changes = int(cluster.metrics["leader_changes"])
    return changes >= asked, f"leader changes: {changes}, required: {asked}"


def _leader_crashes(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = int(bounds.get("at_least", 1))
    leads: set[int] = set()
    crashes = []
    for view in _views(cluster):
        if view.role == "down" and view.node in leads:
            crashes.append(view)
        (leads.add if view.role == "leader" else leads.discard)(view.node)
    if not crashes:
        return False, "no node crashes while it leads"
    node = _named(cluster, crashes[0].node)
    first = f"node {node} crashes at {crashes[0].start_ms:.3f} ms while it leads"
    return len(crashes) >= asked, f"{first}; leader crashes: {len(crashes)}, required: {asked}"


def _agreement(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    if cluster.agreed:
        return True, f"all live nodes follow node {cluster.leader}"
    return False, "the live nodes do not agree on a leader at the end"


def _nobody_leads(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = float(bounds.get("at_least_ms", 1000.0))
    first = cluster.metrics["first_leader_ms"]
    without = 0.0 if first is None else float(cluster.metrics["no_leader_ms"] - first)
    said = f"no leader for {without:.3f} ms after the first election, required: {asked:g} ms"
    return without >= asked, said


def _stale_accepted(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = int(bounds.get("at_least", 1))
    if cluster.resource is None:
        return False, "there is no resource; give the cluster one"
    stale = int(cluster.resource["stale"])
    return stale >= asked, f"stale writes accepted: {stale}, required: {asked}"


def _stale_refused(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    asked = int(bounds.get("at_least", 1))
    if cluster.resource is None:
        return False, "there is no resource; give the cluster one"
    refused, stale = int(cluster.resource["refused"]), int(cluster.resource["stale"])
    said = f"stale writes: {refused} refused and {stale} accepted"
    return refused >= asked and stale == 0, f"{said}, required: {asked} and 0"


def _invariant_broken(cluster: Cluster, bounds: Mapping[str, Any]) -> tuple[bool, str]:
    broken = sorted({str(violation["invariant"]) for violation in cluster.violations})
    asked = bounds.get("invariant")
    met = bool(broken) if asked is None else asked in broken
    return met, f"broken: {', '.join(broken) or 'none'}" + (f"; required: {asked}" if asked else "")


class Goal(NamedTuple):
    """A goal of a homework task, such as a split vote, which the student's run must achieve.

    Attributes:
        text: A description of the goal.
        bounds: The parameters that a task may set, such as ``at_least``, each with its type.
        judge: Takes a cluster and the bounds. Returns whether the goal is met, and why.
    """

    text: str
    bounds: Mapping[str, type]
    judge: Callable[[Cluster, Mapping[str, Any]], tuple[bool, str]]


#: The goals that a task can set, by name.
GOALS: dict[str, Goal] = {
    "two_leaders_at_once": Goal(
        "two nodes lead at the same time (split brain)", {"at_least_ms": float}, _two_leaders
    ),
    "split_vote": Goal(
        "two or more nodes run for election in one epoch (term), and nobody wins",
        {"at_least": int},
        _split_vote,
    ),
    "minority_refused": Goal(
        "a node in the minority runs for election and loses, while the other side has a leader",
        {},
        _minority_refused,
    ),
    "leader_crashes": Goal("a node crashes while it leads", {"at_least": int}, _leader_crashes),
    "leader_replaced": Goal("another node takes over", {"at_least": int}, _leader_replaced),
    "agreement_at_the_end": Goal("all live nodes follow the same leader", {}, _agreement),
    "nobody_leads": Goal(
        "the cluster has no leader for a while after the first election",
        {"at_least_ms": float},
        _nobody_leads,
    ),
    "stale_write_accepted": Goal(
        "a resource accepts a write from a leader that has been replaced",
        {"at_least": int},
        _stale_accepted,
    ),
    "stale_write_refused": Goal(
        "a resource refuses a stale write and never accepts one", {"at_least": int},
        _stale_refused,
    ),
    "invariant_broken": Goal("an invariant is violated", {"invariant": str}, _invariant_broken),
}  # fmt: skip
