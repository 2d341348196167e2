"""Determines a cluster's timeouts."""

from __future__ import annotations

import dataclasses
import math
import re
import statistics

from electionlab.tools.audit.timeline import ClusterLog
from electionlab.tools.logs.events import Kind
from electionlab.tools.logs.formats import ETCD, HASHICORP

#: Common values of hashicorp/raft's election timeout in seconds, the most likely first.
_COMMON_TIMEOUTS = (1, 5, 2, 3, 0.5, 10, 7, 0.3, 0.2, 0.1, 0.05, 15)


@dataclasses.dataclass(frozen=True)
class Settings:
    """A cluster's timeout settings. All times are in seconds.

    Attributes:
        timeout: The minimum time that a follower waits for its leader.
        heartbeat: The heartbeat interval, or ZooKeeper's tick.
        source: "given", "logged", "inferred" (from the timing of lines) or "assumed".
        pre_vote: Whether candidates ask for pre-votes.
        lease: How long a hashicorp/raft leader waits for a majority, or 0 if that is not known.
    """

    timeout: float
    heartbeat: float
    source: str
    pre_vote: bool = False
    lease: float = 0.0


def settings_of(record: ClusterLog, timeout: float | None, heartbeat: float | None) -> Settings:
    """Returns the cluster's timeout settings.

    The arguments take precedence over values from the logs. If neither gives a value, the system's
    default is used.
    """

    def logged(kind: Kind) -> float:
        values = [value for e in record.all({kind}) if (value := e.span or min(e.term, 1e7))]
        return statistics.mode(values) if values else 0.0

    if record.form is ETCD:
        pre_vote = any(event.detail for event in record.all({Kind.CANDIDATE}))
        stated, beat = logged(Kind.ELECTION), heartbeat or logged(Kind.HEARTBEAT)
        # k3s starts its embedded etcd with five times etcd's default intervals.
        k3s = any(
            " k3s[" in event.source
            for event in record.all({Kind.FOLLOWER, Kind.CANDIDATE, Kind.FSYNC})[:9]
        )
        wait = timeout or stated or 10 * (beat or (0.5 if k3s else 0.1))
        found = Settings(wait, beat or wait / 10, "logged" if stated else "assumed", pre_vote)
    elif record.form is HASHICORP:
        found = _infer_hashicorp_settings(record, timeout)
    else:
        tick, limit = heartbeat or logged(Kind.TICK) / 1000 or 2.0, logged(Kind.SYNC_LIMIT)
        found = Settings(tick * (limit or 5), tick, "logged" if limit else "assumed")
    if timeout:
        found = dataclasses.replace(found, timeout=timeout, source="given")
    return dataclasses.replace(found, heartbeat=heartbeat or found.heartbeat)


def settings_at(record: ClusterLog, common: Settings, member: str, at: float) -> Settings:
    """Returns the settings that an etcd member logged at its last start before ``at``.

    Returns the cluster-wide settings ``common`` if the member logged none, or if the user gave the
    timeout.
    """
    timeout, beat = (
        record.log(member).last({kind}, before=at) for kind in (Kind.ELECTION, Kind.HEARTBEAT)
    )
    if timeout and beat and timeout.span and beat.span and common.source != "given":
        return dataclasses.replace(common, timeout=timeout.span, heartbeat=beat.span)
    return common


def timer_lengths(record: ClusterLog, member: str, after: float, before: float) -> list[float]:
    """Returns how many seconds a hashicorp/raft candidate waited before each election retry.

    Each wait lasts between one and two election timeouts.
    """
    log = record.log(member)
    pairs = (
        (log.last({Kind.CANDIDATE, Kind.PRE_VOTE}, after, e.at), e)
        for e in log.all({Kind.RETRY}, after, before)
    )
    return [end.at - began.at for began, end in pairs if began]


def _infer_hashicorp_settings(record: ClusterLog, given: float | None) -> Settings:
    """Infers hashicorp/raft's timeout settings from the timing of its log lines.

    The settings have to be inferred because Consul and Nomad do not log them. Only Vault does.
    """
    waits = [w for m in record.logs for w in timer_lengths(record, m, -math.inf, math.inf)[:3]]
    for log in record.logs.values():
        for timeout in log.all({Kind.TIMEOUT})[:10]:
            if not timeout.peer and (began := log.last({Kind.FOLLOWER}, before=timeout.at)):
                waits.append(timeout.at - began.at)
    typical = statistics.median_low(waits) if len(waits) > 1 else 0.0
    if typical < 2 and any(event.coarse for event in record.all({Kind.RETRY, Kind.TIMEOUT})):
        typical = 0.0  # Whole seconds cannot tell short timeouts apart.
    # Estimate the lease timeout, which is how long a leader waits for answers from a majority. When
    # a follower has been silent for longer than this timeout, the leader logs the length of the
    # silence. The logged lengths are therefore just above the timeout.
    # A leader that checks late logs any length, so a length must recur or fit the waits.
    silences = [e for e in record.all({Kind.SILENCE}) if e.span > 0.04 and e.span % 0.025 < 0.008]
    spans = [span for span, _ in {(round(e.span // 0.025 / 40, 3), e.at // 2) for e in silences}]
    lease = min(statistics.multimode(spans), default=0.0)
    if spans.count(lease) < 2 and not lease <= typical <= 4.2 * lease:
        lease = 0.0
    stated = re.search(
        r"LeaseTimeout:([1-9]\d{6,11})", "".join(e.text for e in record.all({Kind.LEASE}))
    )
    if stated:
        lease = int(stated[1]) / 1e9
    choices = (2 * lease, lease, *_COMMON_TIMEOUTS)
    fits = next((t for t in choices if t and t <= typical <= 2.1 * t), 0.0)
    wait = given or (2 * lease if stated or (lease and fits > 2 * lease) else fits or 2 * lease)
    source = "logged" if stated else "inferred" if wait else "assumed"
    return Settings(
        wait or 1.0, (wait or 1.0) / 10, source, bool(record.all({Kind.PRE_VOTE})), lease
    )
