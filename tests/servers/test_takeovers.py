"""The two calibrations that kill the leader among client processes."""

from __future__ import annotations

import pytest

from bench.servers.calibration.run import calibrate


@pytest.mark.parametrize("system", ["etcd-lease", "zk-session"])
def test_a_killed_leader_is_replaced_only_after_its_ttl(system: str) -> None:
    result = calibrate(system, kills=2, contenders=2, trials=50, progress=False)
    assert result.formula is not None
    since_renewal_ms = result.measured.since_renewal_ms
    assert len(result.real_ms) == len(since_renewal_ms) == 2
    assert result.real_ms.min() > 0
    # The proxy sees a grant only in its reply, when the lease is a little older.
    assert since_renewal_ms.min() > 0.9 * result.formula.low_ms
