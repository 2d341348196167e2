"""Every guarantee on a protocol's page has a test, listed in tests/data/guarantees.txt."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

import electionlab as el
from electionlab.studies.soak_testing.configurations import CONFIGURATIONS
from tests.support import ROOT

#: The pages that cover several protocols.
OVERVIEWS = (
    "compare",
    "coordination",
    "detectors",
    "index",
    "matrix",
    "paxos_family",
    "rings",
    "services",
    "zookeeper",
)
PAGES = sorted(
    page for page in (ROOT / "docs" / "protocols").glob("*.md") if page.stem not in OVERVIEWS
)


def _listed() -> dict[str, list[tuple[str, str]]]:
    """The guarantees of each page, each with its test."""
    found: dict[str, list[tuple[str, str]]] = {}
    page = ""
    text = (ROOT / "tests/data/guarantees.txt").read_text(encoding="utf-8")
    for line in text.splitlines():
        if line.startswith("["):
            page = line[1:-1]
            found[page] = []
        elif line and not line.startswith("#"):
            words, bar, test = line.rpartition(" | ")
            assert bar, line
            found[page].append((words, test))
    return found


GUARANTEES = _listed()


def _names() -> Iterator[str]:
    """All test names that a guarantee may refer to."""
    for file in (ROOT / "tests" / "cpp").rglob("*_test.cpp"):
        yield from re.findall(r'TEST_CASE\(\s*"([^"]+)"', file.read_text(encoding="utf-8"))
    for file in (ROOT / "tests").rglob("test_*.py"):
        yield from re.findall(r"^def (test_\w+)", file.read_text(encoding="utf-8"), re.MULTILINE)
    for file in (ROOT / "tests" / "scenarios").rglob("*.scenario"):
        yield file.relative_to(ROOT).as_posix()
    yield from (f"soak: {line}" for line in CONFIGURATIONS)


def test_each_guarantee_names_an_existing_test() -> None:
    names = list(_names())
    tests = {test for entries in GUARANTEES.values() for _, test in entries}
    assert not [test for test in tests if not any(name.startswith(test) for name in names)]


def test_the_guarantees_file_has_a_section_for_each_protocol_page() -> None:
    assert sorted(GUARANTEES) == [page.stem for page in PAGES]


@pytest.mark.parametrize(
    ("protocol", "command", "delays"),
    [
        (el.Lease(2, retry_interval_ms=60), "Resign", 3),
        (
            el.KubernetesLease(2, retry_period_ms=60, jitter_percent=0, release_on_cancel=True),
            "Cancel",
            6,
        ),
    ],
    ids=["lease", "kubernetes"],
)
def test_a_released_lease_is_taken_over_within_the_bound(
    protocol: el.protocols.Protocol, command: str, delays: int
) -> None:
    """The bound is one wait plus `delays` delays, and one delay fewer would not be enough."""
    wait_ms, delay_ms, slowest_ms = 60, 10, 0.0
    # In the worst case, one fast request overtakes the release and all other messages are slow.
    network = el.Network(one_way_delay_ms=el.delays.empirical([1, delay_ms, delay_ms, delay_ms]))
    for seed in range(500):
        cluster = el.Cluster(protocol, seed=seed, initial_leader=1, network=network, record=False)
        cluster.run(until=1000 + seed)
        messages = [each for each in cluster.pending if each.kind == "message"]
        if any(1 in (each.sender, each.node) for each in messages):
            continue  # a renewal is in flight: see the next two tests
        released_ms = cluster.now
        cluster.command(1, command)
        slowest_ms = max(slowest_ms, cluster.run_until_leader().at_ms - released_ms)
        assert cluster.leader == 2
    assert wait_ms + (delays - 1) * delay_ms < slowest_ms <= wait_ms + delays * delay_ms


def test_a_late_renewal_does_not_undo_a_release() -> None:
    cluster = el.Cluster(el.Lease(2, retry_interval_ms=60), seed=1, initial_leader=1)
    cluster.run(until=50)
    cluster.command(1, "Resign")
    cluster.deliver("Release")
    assert cluster.run_until_leader().at_ms <= 50 + 60 + 3 * 10
    assert "ignores_released_holder" in [note.id for note in cluster.trace.notes()]


def test_a_release_during_a_renewal_is_refused_in_kubernetes() -> None:
    cluster = el.Cluster(el.KubernetesLease(2, release_on_cancel=True), seed=1, initial_leader=1)
    cluster.run(until=2000)
    cluster.deliver("Update")
    cluster.command(1, "Cancel")
    assert cluster.run_until_leader().at_ms > 2000 + 15_000


@pytest.mark.parametrize("name", ["zk_recipe", "zk_lock"])
@pytest.mark.parametrize("steps_down", [True, False])
def test_stepping_down_on_disconnect_prevents_a_second_leader(name: str, steps_down: bool) -> None:
    found = el.studies.soak(
        el.protocols.make_protocol(name, 3, {"step_down_on_disconnect": steps_down}),
        kinds=["crash", "partition", "one-way cut", "isolation", "loss"],
        one_leader_at_a_time=True,
        faults=2000,
        seed=1,
        max_failures=0,
    )
    assert bool(found.broken) is not steps_down, found


def test_a_paused_etcd_leader_wakes_up_as_a_second_leader() -> None:
    cluster = el.Cluster(el.EtcdRecipe(2), seed=1, initial_leader=1, one_leader_at_a_time=True)
    cluster.run(until=1000)
    cluster.pause(1)
    cluster.run_for(70_000)
    assert (cluster.leader, cluster.violations) == (2, [])
    cluster.resume(1)
    assert [each["invariant"] for each in cluster.violations] == ["one_leader_at_a_time"]


def test_paxos_never_replaces_the_chosen_node() -> None:
    cluster = el.Cluster(el.Paxos(3), seed=1)
    cluster.run_until_leader(agreed=True)
    chosen = cluster.leader
    cluster.crash(chosen)
    assert not cluster.run_until_leader(within_ms=60_000)
    cluster.restart(chosen)
    assert cluster.run_until_leader(agreed=True)
    assert cluster.leader == chosen
