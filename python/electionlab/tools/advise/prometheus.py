"""Reads round-trip and fsync times from the Prometheus /metrics pages of a cluster's members."""

from __future__ import annotations

import collections
import itertools
import math
import os
import re
from typing import Any, NamedTuple

from electionlab._util.untrusted import read_text, shown
from electionlab.delays import histogram, percentiles
from electionlab.tools.advise.conditions import MAX_MEMBERS
from electionlab.tools.advise.observed import Observed

MAX_BYTES = 20_000_000
_FSYNC_METRIC = "etcd_disk_wal_fsync_duration_seconds"
_ROUND_TRIP_METRIC = "etcd_network_peer_round_trip_time_seconds"
_CHANGES_METRIC = "etcd_server_leader_changes_seen_total"
_LAST_CONTACT_METRIC = "raft_leader_lastContact"
_SAMPLE = re.compile(r"([\w:]{1,200})(?:\{(.{0,2000})\})?[ \t]+(\S+)", re.ASCII)
_LABEL = re.compile(r'\b(\w{1,50})="([^"]{0,200})"')


def _parse_number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return math.nan


class _Page:
    """One member's Prometheus samples, parsed from a file or from the text of its /metrics page."""

    def __init__(self, given: Any, number: int) -> None:
        if isinstance(given, str) and ("\n" in given or not given):
            self.name, text = f"page {number}", given
        elif isinstance(given, (str, os.PathLike)):
            self.name = shown(given, 200)
            if self.name.startswith(("http:", "https:")):
                raise ValueError("URLs are not fetched; use curl URL | electionlab advise SYSTEM -")
            text = read_text(given, MAX_BYTES).decode(errors="replace")
        else:
            raise ValueError(f"{given!r} must be a path or the text of a /metrics page")
        text = text.replace("etcd_wal_fsync_durations_seconds", _FSYNC_METRIC)  # as in etcd 2
        matches = (_SAMPLE.match(line.strip()) for line in text.split("\n"))
        self._samples = [m.groups("") for m in matches if m and 0 <= _parse_number(m[3]) < 1e13]
        if not self._samples:
            raise ValueError(f"{self.name} has no samples in Prometheus' text format")

    def value(self, name: str) -> float:
        """Returns the value of the metric ``name``, or 0 if the metric is missing."""
        return dict(self.series(name)).get("", 0.0)

    def series(self, suffix: str, label: str = "") -> list[tuple[str, float]]:
        """Returns (label value, sample value) for each metric whose name ends in ``suffix``."""
        return [
            (dict(_LABEL.findall(labels)).get(label, ""), float(value))
            for name, labels, value in self._samples
            if name.endswith(suffix)
        ]

    def means(self, name: str, label: str) -> dict[str, float]:
        """Returns the mean of the histogram ``name`` for each value of ``label``.

        Without the histogram's sum and count, each sample counts as the middle of its bucket.
        """
        sums = dict(self.series(f"{name}_sum", label))
        counts = dict(self.series(f"{name}_count", label))
        if not sums or not counts:
            sums, counts, starts = collections.defaultdict(float), {}, dict[str, float]()
            limits = [_parse_number(limit) for limit, _ in self.series(f"{name}_bucket", "le")]
            buckets = zip(limits, self.series(f"{name}_bucket", label), strict=True)
            for limit, (key, count) in sorted(each for each in buckets if each[0] > 0):
                start, before = starts.get(key, 0), counts.get(key, 0)
                starts[key], counts[key] = limit if limit < math.inf else 2 * start, count
                sums[key] += (count - before) * (start + starts[key]) / 2
        return {key: sums[key] / n for key, n in counts.items() if n >= 1 and key in sums}


class Metrics(NamedTuple):
    """The completed arguments of `advise`, and what else the pages say."""

    given: dict[str, Any]
    assumptions: str = ""
    warnings: tuple[str, ...] = ()
    observed: Observed | None = None


def read_metrics(
    family: str, sources: Any, given: dict[str, Any], members: int | None = None
) -> Metrics:
    """Fills in the missing (None) arguments of `advise` from Prometheus metrics pages.

    Raises:
        ValueError: A needed series is missing or damaged, or the pages do not belong together.
        OSError: A file cannot be read.
    """
    if sources is None:
        return Metrics(given)
    try:
        if family not in ("etcd", "hashicorp"):
            raise ValueError("only the pages of etcd, Consul, Nomad and Vault can be read")
        sources = sources if isinstance(sources, (list, tuple)) else [sources]
        if not 1 <= len(sources) <= MAX_MEMBERS:
            raise ValueError(f"must be 1 to {MAX_MEMBERS} pages, not {len(sources)}")
        pages = [_Page(source, number) for number, source in enumerate(sources, 1)]
        found = dict(given)
        if family == "hashicorp":
            return Metrics(found, _read_hashicorp(pages, found))
        note = _read_etcd(pages, found, members)
        return Metrics(found, note, _warnings(pages, given), _observed_changes(pages))
    except ValueError as error:
        raise ValueError(f"metrics: {shown(error)}") from None


def _read_hashicorp(pages: list[_Page], found: dict[str, Any]) -> str:
    if found["round_trip_ms"] is not None:
        return "The metrics were not used, because you gave the round trips."
    worst: dict[float, float] = {}
    for page in pages:
        if page.series("etcd_server_id"):
            raise ValueError(f"{page.name} comes from etcd, so it has no {_LAST_CONTACT_METRIC}")
        for quantile, ms in page.series(_LAST_CONTACT_METRIC, "quantile"):
            if 0 < (level := 100 * _parse_number(quantile)) < 100:
                # The samples are rounded to whole milliseconds, so use at least 1 ms.
                worst[level] = max(ms, worst.get(level, 1.0))
    if len(worst) < 2:
        raise ValueError(
            f"no page has quantiles of {_LAST_CONTACT_METRIC}; only the leader reports them, "
            "so include its page"
        )
    found["round_trip_ms"] = percentiles(worst)
    return (
        "raft.leader.lastContact stands in for the round trip. It overstates it, because it "
        "includes the wait between messages, but it covers only the recent past."
    )


def _read_etcd(pages: list[_Page], found: dict[str, Any], members: int | None) -> str:
    notes = []
    if found["fsync_ms"] is None:
        buckets = _fsync_buckets(pages)
        try:
            found["fsync_ms"] = histogram(buckets)
        except ValueError:
            raise ValueError(
                f"the buckets of {_FSYNC_METRIC} are not a cumulative histogram"
            ) from None
        notes.append(f"The metrics hold {buckets[math.inf]:,.0f} fsyncs, pooled over all pages.")
    if found["writes_per_second"] is None:
        found["writes_per_second"] = max(map(_fsyncs_per_second, pages)) or None
    if found["round_trip_ms"] is None and any(
        page.means(_ROUND_TRIP_METRIC, "To") for page in pages
    ):
        ids, known = _round_trips(pages)
        if members not in (None, len(ids)):
            raise ValueError(
                f"the pages describe {len(ids)} members, so give the round trips for {members}"
            )
        slowest = max(known.values())
        found["round_trip_ms"] = [
            [0 if a == b else known.get(frozenset((a, b)), slowest) for b in ids] for a in ids
        ]
        notes.append("etcd reports smoothed round trips, which hide latency spikes.")
        if missing := math.comb(len(ids), 2) - len(known):
            notes.append(
                f"Pages are missing, so the slowest round trip stands in for {missing} more."
            )
    return " ".join(notes)


def _fsync_buckets(pages: list[_Page]) -> dict[float, float]:
    buckets: dict[float, float] = collections.defaultdict(float)
    for page in pages:
        own = page.series(f"{_FSYNC_METRIC}_bucket", "le")
        if not dict(own).get("+Inf"):
            raise ValueError(
                f"{page.name} has no complete histogram {_FSYNC_METRIC}, up to the bucket "
                'le="+Inf"; pass an etcd member\'s whole page, or give the fsync times yourself'
            )
        for limit, count in own:
            buckets[1000 * _parse_number(limit)] += count
    return buckets


def _fsync_count(page: _Page) -> float:
    # People often save only the buckets, so prefer the last of them to the histogram's count.
    buckets = dict(page.series(f"{_FSYNC_METRIC}_bucket", "le"))
    return buckets.get("+Inf") or page.value(f"{_FSYNC_METRIC}_count")


def _fsyncs_per_second(page: _Page) -> float:
    return _fsync_count(page) / _uptime_s(page) if _uptime_s(page) > 600 else 0.0


def _uptime_s(page: _Page) -> float:
    """Estimates a member's uptime in seconds from the time of its last garbage collection.

    A metrics page has no timestamp. But Go collects garbage at least every two minutes, so the last
    collection is close to the time at which the page was saved.
    """
    start = page.value("process_start_time_seconds")
    return start and page.value("go_memstats_last_gc_time_seconds") - start


def _observed_changes(pages: list[_Page]) -> Observed | None:
    """Returns the leader changes that the member with the longest uptime has seen."""
    counting = [page for page in pages if page.value(_CHANGES_METRIC) >= 1]
    if not counting:
        return None
    page = max(
        counting, key=lambda page: (round(_uptime_s(page) / 3600), page.value(_CHANGES_METRIC))
    )
    hours = _uptime_s(page) / 3600
    # Subtract one, because etcd also counts the first election as a leader change.
    return Observed(page.value(_CHANGES_METRIC) - 1, hours if hours > 0.1 else None)


def _warnings(pages: list[_Page], given: dict[str, Any]) -> tuple[str, ...]:
    fsyncs = sum(map(_fsync_count, pages))
    if given["fsync_ms"] is not None or fsyncs >= 10_000:
        return ()
    return (
        f"The pages hold only {fsyncs:,.0f} fsyncs, which say little about rare stalls. Save "
        "them again after some days under normal load.",
    )


def _round_trips(pages: list[_Page]) -> tuple[list[str], dict[frozenset[str], float]]:
    """Returns the members' ids, and the mean round trip in ms for each pair that was measured."""
    known: dict[frozenset[str], float] = {}
    views = []
    for page in pages:
        means = page.means(_ROUND_TRIP_METRIC, "To")
        own = [name for name, _ in page.series("etcd_server_id", "server_id")]
        if len(own) > 1 or (not own and len(pages) > 1):
            raise ValueError(f"{page.name} must have one etcd_server_id; pass one page per member")
        member = own[0] if own else "self"
        peers = means.keys() - {member}
        if not peers:
            raise ValueError(
                f"{page.name} has no samples of {_ROUND_TRIP_METRIC}; "
                "pass the page of a member that has peers, or give the round trips yourself"
            )
        views.append((page.name, member, peers))
        for peer in peers:
            pair = frozenset((member, peer))
            known[pair] = max(known.get(pair, 0), 1000 * means[peer])
    for (a, member, _), (b, other, peers) in itertools.permutations(views, 2):
        if member not in peers:
            source = "the same member" if member == other else "different clusters"
            raise ValueError(f"{a} and {b} come from {source}")
    # A member's metrics page still lists peers that have been removed from the cluster. So count
    # only the members that appear on every page.
    ids = set.intersection(*({member, *peers} for _, member, peers in views))
    if len(ids) > MAX_MEMBERS:
        raise ValueError(f"the pages name {len(ids)} members, but the limit is {MAX_MEMBERS}")
    return sorted(ids), {pair: ms for pair, ms in known.items() if pair <= ids}
