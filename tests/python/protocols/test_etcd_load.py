"""RaftLog under load.

test_docs.py checks the comparison with real etcd in docs/validation/etcd_load.md.
"""

from __future__ import annotations

import etcd_load
import pytest

import electionlab as el


@pytest.mark.parametrize(
    ("preset", "clients", "replaced"),
    [("etcd", 4, True), ("etcd", 0, False), ("hashicorp_raft", 4, False)],
)
def test_a_stalled_leader_is_replaced_only_in_the_expected_cases(
    preset: str, clients: int, replaced: bool
) -> None:
    for seed in range(5):
        took_ms = etcd_load.simulated_failover(preset, "stall", clients, seed)
        assert (took_ms is not None) == replaced


@pytest.mark.parametrize(("crash_ms", "kept"), [(9, 0), (19, 1), (21, 3), (31, 4)])
def test_disk_writes_are_batched_with_a_queued_write_but_not_one_in_progress(
    crash_ms: int, kept: int
) -> None:
    cluster = el.Cluster(el.RaftLog(3), initial_leader=1, write_mode="pipelined", seed=1)
    cluster.deliver_all()
    cluster.set_disk(1, 10)
    for at_ms in (1, 2, 3, 12):
        cluster.at(at_ms, el.actions.command(1, "Propose", value=at_ms))
    cluster.run(until=1 + crash_ms)
    cluster.crash(1)
    assert len(cluster.node(1).disk["log"]) == 1 + kept


@pytest.mark.parametrize("name", list(el.presets))
def test_only_raft_and_zab_presets_support_a_log(name: str) -> None:
    preset = el.presets[name]
    if preset.protocol not in ("raft", "zab"):
        with pytest.raises(ValueError, match="log=True: must be False"):
            preset.make(3, log=True)
        return
    cluster = el.Cluster(preset.make(3, log=True), seed=1)
    cluster.run_until_leader(agreed=True)
    cluster.command("leader", "Propose", value=7)
    cluster.run_for(2000)
    assert [(log[-1].label, log[-1].committed) for log in cluster.logs.values()] == [
        ("7", True)
    ] * 3
