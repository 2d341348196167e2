"""The rules that each product's vendor publishes, which `advise` prints beside its own advice."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Iterator

from electionlab.tools.advise.conditions import Conditions, duration

#: etcd's FAQ asks for a p99 of the fsync time below this limit.
ETCD_FSYNC_MS = 10
#: etcd's tuning guide asks for an election timeout of at least this many round trips.
ETCD_ROUND_TRIPS = 10
#: For each product: the limits of the typical round trip and of its p99 in ms, and their source.
_LATENCY_LIMITS = {
    "consul": (50, 100, "Consul's server resource requirements"),
    "nomad": (10, None, "Nomad's production requirements"),
    "vault": (8, None, "Vault's reference architecture for integrated storage"),
}


@dataclasses.dataclass(frozen=True)
class VendorRule:
    """A rule from a product's own documentation.

    Attributes:
        source: Where the rule is published.
        rule: What it says.
        kept: Whether the cluster and the recommended setting keep it, or None if that is unknown.
        finding: The figures behind `kept`, or "".
    """

    source: str
    rule: str
    kept: bool | None = None
    finding: str = ""

    def __str__(self) -> str:
        verdict = {True: "Kept: ", False: "NOT KEPT: ", None: ""}[self.kept]
        rule = f"{self.source}: {self.rule}."
        return f"{rule} {verdict}{self.finding}." if self.finding else rule


def vendor_rules(
    system: str, conditions: Conditions, measured: Collection[str], setting: dict[str, int] | None
) -> Iterator[VendorRule]:
    """Yields a system's rules, and checks them against the recommended ``setting``, if any.

    ``measured`` names the arguments of `advise` that are known. A default is never judged.
    """
    if system == "etcd":
        yield _etcd_timeout_rule(conditions, "round_trip_ms" in measured, setting)
    if system in ("consul", "vault"):
        yield VendorRule(
            f"{system.title()}'s configuration reference",
            "a multiplier of 1 is recommended for production, and the default of 5 suits minimal "
            "servers",
        )
    if system in _LATENCY_LIMITS:
        yield _latency_rule(system, conditions, "round_trip_ms" in measured)
    if system == "kubernetes":
        yield _openshift_rule(conditions, setting)
    if system == "etcd-client":
        yield VendorRule("etcd's source code", "a lease lasts at least 1.5 election timeouts")
    if system == "zookeeper-client":
        rule = VendorRule("ZooKeeper's programmer's guide", "a session lasts 2 to 20 ticks")
        if setting:
            ticks = setting["ttl_s"] / 2
            finding = f"{setting['ttl_s']} s are {ticks:g} ticks of the default length"
            rule = dataclasses.replace(rule, kept=2 <= ticks <= 20, finding=finding)
        yield rule
    if system in ("zookeeper", "zookeeper-client"):
        yield VendorRule(
            "ZooKeeper's administrator's guide", "give the transaction log a device of its own"
        )
    if on_etcd(system):
        rule = VendorRule("etcd's FAQ", f"an fsync should take less than {ETCD_FSYNC_MS} ms at p99")
        if "fsync_ms" in measured:
            p99 = conditions.fsync.p99
            finding = f"yours takes {duration(p99)}"
            rule = dataclasses.replace(rule, kept=round(p99, 2) <= ETCD_FSYNC_MS, finding=finding)
        yield rule


def on_etcd(system: str) -> bool:
    """Returns whether the system's fsyncs are those of etcd."""
    return system in ("etcd", "etcd-client", "kubernetes")


def _etcd_timeout_rule(
    conditions: Conditions, measured: bool, setting: dict[str, int] | None
) -> VendorRule:
    source = "etcd's tuning guide"
    rule = f"the election timeout must be at least {ETCD_ROUND_TRIPS} round trips"
    if not measured:
        return VendorRule(source, rule)
    least_ms = round(ETCD_ROUND_TRIPS * conditions.slowest_ms, 2)
    finding = f"your slowest link needs {duration(least_ms)}"
    if setting is None:
        return VendorRule(source, rule, None, finding.capitalize())
    timeout_ms = setting["election-timeout"]
    finding += f", and we recommend {duration(timeout_ms)}"
    if timeout_ms < least_ms:
        finding += ". Follow the guide unless your figures include the network's worst days"
    return VendorRule(source, rule, timeout_ms >= least_ms, finding)


def _latency_rule(system: str, conditions: Conditions, measured: bool) -> VendorRule:
    typical_ms, p99_ms, source = _LATENCY_LIMITS[system]
    rule = f"the latency between servers should be below {typical_ms} ms"
    if p99_ms:
        rule = f"a round trip should average less than {typical_ms} ms, with p99 below {p99_ms} ms"
    if not measured:
        return VendorRule(source, rule)
    trips = conditions.round_trips.values()
    slow = [t for t in trips if t.median >= typical_ms or (p99_ms and t.p99 >= p99_ms)]
    worst = max(slow or trips, key=lambda trip: trip.median)
    return VendorRule(source, rule, not slow, f"a round trip takes {worst}")


def _openshift_rule(conditions: Conditions, setting: dict[str, int] | None) -> VendorRule:
    source = "OpenShift's library-go"
    rule = (
        "use 137s/107s/26s to outlast 60 s without the API server. A controller outlasts "
        "(floor(renewDeadline / retryPeriod) - 1) * retryPeriod"
    )
    if setting is None:
        return VendorRule(source, rule)
    outlasts_ms = (setting["renewDeadline"] // setting["retryPeriod"] - 1) * setting["retryPeriod"]
    finding = f"that is {duration(outlasts_ms)} for the recommended setting"
    for stalls in conditions.stalls:
        if stalls.kind in ("silent", "refusing"):
            longest_ms = round(stalls.length.p99, 2)
            finding += f", and your outages last up to {duration(longest_ms)} (p99)"
            if outlasts_ms <= longest_ms:
                finding += ", which leaves no margin"
            return VendorRule(source, rule, outlasts_ms > longest_ms, finding)
    return VendorRule(source, rule, None, finding.capitalize())
