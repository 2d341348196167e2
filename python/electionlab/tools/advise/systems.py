"""Translates the settings of real systems into simulated protocols."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Mapping
from typing import Any

from electionlab._util.validation import no_such, whole_number
from electionlab.client._election import SAFETY_MARGIN
from electionlab.protocols.catalog import Protocol
from electionlab.protocols.presets import presets


@dataclasses.dataclass(frozen=True)
class Model:
    """A model of a real system with given settings: a protocol to simulate, and its timing.

    Attributes:
        protocol: The protocol to simulate.
        interval_ms: The time between heartbeats or renewals.
        leader_timeout_ms: How long a leader carries on without an answer.
        longest_ms: The silence of a leader after which another member is certain to run for
            election.
        message_share: The real system's messages per simulated message in an idle cluster.
        objection: Why these settings must not be recommended, if there is a reason.
    """

    protocol: Protocol
    interval_ms: float
    leader_timeout_ms: float
    longest_ms: float
    message_share: float = 1.0
    objection: str = ""


@dataclasses.dataclass(frozen=True)
class Renewals:
    """When a leader of `electionlab.client` renews its lease, and when it gives up.

    Attributes:
        ttl_ms: The TTL of the lease, or the session timeout.
        interval_ms: The time between two renewals.
        leader_timeout_ms: How long after a successful renewal the leader gives up.
        requests: The number of requests in one renewal.
        scan_ms: How often the servers look for expired leases.
        objection: Always empty, because every TTL is safe.
    """

    ttl_ms: float
    interval_ms: float
    leader_timeout_ms: float
    requests: int
    scan_ms: float
    objection: str = ""

    @property
    def request_timeout_ms(self) -> float:
        """How long the client waits for one reply."""
        return min(5000, self.ttl_ms / 4)

    def attempts_ms(self, failure_ms: float) -> list[float]:
        """Returns when the leader tries to renew in time, if each attempt takes this long to fail.

        The times count from the last successful renewal.
        """
        times = [self.interval_ms]
        while True:
            # The client's pauses double, and its jitter shortens them by a quarter on average.
            pause_ms = 0.75 * min(1000, self.request_timeout_ms / 2, 10 * 2 ** len(times))
            if times[-1] + failure_ms + pause_ms >= self.leader_timeout_ms:
                return times
            times.append(times[-1] + failure_ms + pause_ms)


@dataclasses.dataclass(frozen=True, kw_only=True)
class System:
    """A real product, such as etcd, with its timeout settings and the way to simulate them.

    Attributes:
        title: The product's name.
        family: "etcd", "hashicorp", "zookeeper", "kubernetes" or "client".
        default: Its default settings, with times in ms unless the name ends in "_s".
        choices: Sensible values for these settings, from the shortest timeout to the longest.
        template: A format string that writes the settings as flags or configuration.
        model: Creates the `Model` or the `Renewals` from the number of members and the settings.
        caveats: What the operator should know about the model.
        service: The servers that hold the members' lease, or "" if the members vote.
    """

    title: str
    family: str
    default: dict[str, int]
    choices: tuple[tuple[int, ...], ...]
    template: str
    model: Callable[..., Any]
    caveats: tuple[str, ...]
    service: str = ""

    def complete(self, setting: Any, parameter: str) -> dict[str, int]:
        """Validates the given settings, and adds the default for each setting that is missing."""
        if not isinstance(setting, Mapping):
            raise ValueError(f"{parameter}={setting!r}: a setting must look like {self.default}")
        for name in setting:
            if name not in self.default:
                raise no_such(parameter, name, self.default)
        given = {**self.default, **setting}
        return {name: whole_number(name, value, 1, 600_000) for name, value in given.items()}

    def values(self, setting: Mapping[str, int]) -> list[str]:
        """Formats the values of the settings in the system's own notation, such as "15s"."""
        in_seconds = self.family == "kubernetes"
        return [f"{value / 1000:g}s" if in_seconds else str(value) for value in setting.values()]


def _etcd_model(members: int, heartbeat: int, election: int) -> Model:
    whole_number("heartbeat-interval", heartbeat, 1, 10_000)
    # etcd itself requires a timeout of at least five heartbeat intervals and at most 50 s.
    whole_number("election-timeout", election, 5 * heartbeat, 50_000)
    protocol = presets["etcd"].from_settings(
        members, log=True, heartbeat_interval_ms=heartbeat, election_timeout_ms=election
    )
    timeout = protocol.options["election_timeout_ms"][0]
    return Model(protocol, heartbeat, timeout, 2 * timeout)


def _hashicorp_model(members: int, multiplier: int, *, nomad: bool) -> Model:
    whole_number("multiplier", multiplier, 1, 10)
    preset = presets["hashicorp_raft"]
    scaled = ["heartbeat_timeout_ms", "leader_lease_timeout_ms"]
    if nomad:  # Only Nomad scales CommitTimeout too.
        scaled.append("commit_timeout_ms")
    settings = {name: multiplier * preset.settings[name] for name in scaled}
    protocol = preset.from_settings(members, log=True, **settings)
    timeout, interval = settings["heartbeat_timeout_ms"], protocol.options["heartbeat_interval_ms"]
    # The model sends a heartbeat with every append, but real servers send one only every 0.1 to 0.2
    # timeouts.
    share = (1 + interval / (0.15 * timeout)) / 2
    return Model(protocol, interval, settings["leader_lease_timeout_ms"], 3 * timeout, share)


def _zookeeper_model(members: int, tick: int, sync: int, init: int) -> Model:
    whole_number("tickTime", tick, 1, 20_000)
    protocol = presets["zookeeper"].from_settings(
        members,
        tick_time_ms=tick,
        sync_limit=whole_number("syncLimit", sync, 1, 100),
        init_limit=whole_number("initLimit", init, 1, 10_000),
    )
    return Model(protocol, tick / 2, tick * sync, tick * (sync + 1))


def _kubernetes_model(members: int, lease: int, deadline: int, retry: int) -> Model:
    if not lease > deadline > 1.2 * retry or lease < 1000:
        raise ValueError(
            f"leaseDuration={lease}, renewDeadline={deadline}, retryPeriod={retry}: must be in ms, "
            "with leaseDuration > renewDeadline > 1.2 * retryPeriod and a lease of at least 1000"
        )
    protocol = presets["kubernetes"].from_settings(
        members, lease_duration_ms=lease, renew_deadline_ms=deadline, retry_period_ms=retry
    )
    objection = ""
    # Two leaders are possible if the lease can expire before its holder gives up. Kubernetes stores
    # the lease's duration in whole seconds, so round the duration down for this check.
    if deadline + retry >= lease // 1000 * 1000:
        objection = "allows two leaders unless leaseDuration exceeds renewDeadline + retryPeriod"
    return Model(protocol, retry, deadline, lease + 4.4 * retry, objection=objection)


def _etcd_client_model(members: int, ttl_s: int) -> Renewals:
    ttl = 1000 * whole_number("ttl_s", ttl_s, 2, 600)
    return Renewals(ttl, ttl / 3, (1 - SAFETY_MARGIN) * ttl, requests=2, scan_ms=500)


def _zookeeper_client_model(members: int, ttl_s: int) -> Renewals:
    ttl = 1000 * whole_number("ttl_s", ttl_s, 4, 600)
    # The client counts from the renewal before the last, which is one interval older.
    return Renewals(ttl, ttl / 4, (1 - SAFETY_MARGIN) * ttl - ttl / 4, requests=1, scan_ms=2000)


def _client_system(
    server: str, model: Callable[..., Renewals], ttls: list[int], caveat: str
) -> System:
    return System(
        title=f"electionlab.client on {server}",
        family="client",
        default={"ttl_s": 10},
        choices=tuple((ttl,) for ttl in ttls),
        template="ttl_s={}",
        model=model,
        service=server,
        caveats=(
            f"Members are the copies of your service. Round trips and fsyncs are {server}'s, and "
            "a slow fsync delays every renewal. Messages are those of the renewals.",
            caveat,
        ),
    )


def _hashicorp_product(title: str, block: str, name: str, default: int) -> System:
    return System(
        title=title,
        family="hashicorp",
        default={name: default},
        choices=((1,), (2,), (3,), (5,), (7,), (10,)),
        template=f"{block} {{{{ {name} = {{}} }}}}",
        model=functools.partial(_hashicorp_model, nomad=title == "Nomad"),
        caveats=(
            "Pre-vote is on. A slow disk does not delay heartbeats. A leader steps down after any "
            "pause that outlasts its lease, which is 500 ms times the multiplier.",
            "Messages are those of Raft in an idle cluster, without gossip.",
        ),
    )


SYSTEMS = {
    "etcd": System(
        title="etcd",
        family="etcd",
        default={"heartbeat-interval": 100, "election-timeout": 1000},
        choices=(
            (50, 500), (100, 1000), (200, 1000), (150, 1500), (250, 2500), (500, 2500),
            (500, 5000), (1000, 10_000),
        ),
        template="--heartbeat-interval={} --election-timeout={}",
        model=_etcd_model,
        caveats=("Pre-vote is on, as in etcd 3.5 and later. Messages are counted while idle.",),
    ),
    "consul": _hashicorp_product("Consul", "performance", "raft_multiplier", 5),
    "nomad": _hashicorp_product("Nomad", "server", "raft_multiplier", 1),
    "vault": _hashicorp_product("Vault", 'storage "raft"', "performance_multiplier", 5),
    "zookeeper": System(
        title="ZooKeeper",
        family="zookeeper",
        default={"tickTime": 2000, "syncLimit": 5, "initLimit": 10},
        choices=(
            (200, 5, 100), (500, 4, 40), (2000, 2, 10), (2000, 3, 10), (2000, 5, 10),
            (2000, 10, 10), (2000, 15, 20),
        ),
        template="tickTime={}\nsyncLimit={}\ninitLimit={}",
        model=_zookeeper_model,
        caveats=(
            "If only the leader's process dies, its connections close and the election starts at "
            "once, whatever the settings. A slow disk does not delay pings.",
            "Followers need no snapshot, so keep initLimit ticks long enough to copy your data. "
            "By default, tickTime also limits session timeouts to between 2 and 20 ticks.",
        ),
    ),
    "kubernetes": System(
        title="Kubernetes leader election",
        family="kubernetes",
        default={"leaseDuration": 15_000, "renewDeadline": 10_000, "retryPeriod": 2000},
        choices=(
            (6000, 4000, 1000), (15_000, 10_000, 2000), (30_000, 20_000, 4000),
            (60_000, 40_000, 5000), (90_000, 75_000, 10_000), (137_000, 107_000, 26_000),
        ),
        template="--leader-elect-lease-duration={} --leader-elect-renew-deadline={} "
        "--leader-elect-retry-period={}",
        model=_kubernetes_model,
        service="the API server",
        caveats=(
            "Round trips and fsyncs are the API server's. A request times out after half of "
            "renewDeadline, but not before 1 s. A request that meets a silent server is never "
            "answered.",
        ),
    ),
    "etcd-client": _client_system(
        "etcd", _etcd_client_model, [2, 3, 5, 10, 15, 20, 30, 60],
        "etcd grants the TTL that you ask for.",
    ),
    "zookeeper-client": _client_system(
        "ZooKeeper", _zookeeper_client_model, [4, 6, 10, 15, 20, 30, 40],
        "tickTime is 2000, so ZooKeeper grants 4 to 40 s. A session on a follower can last up to "
        "half a tick longer than this table assumes.",
    ),
}  # fmt: skip
