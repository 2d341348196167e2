"""Finds the constant latencies that come closest to Figure 16; see docs/validation/fig16.md."""

from __future__ import annotations

import itertools

import pandas as pd

from electionlab.studies import fig16


def scan_constant(
    trials: int = 600, seed: int = 16, *, timeout_policy: str = "redrawn", threads: int = 0
) -> pd.DataFrame:
    """Looks for constant latencies that come closest to the top panel without 150-150.

    Args:
        trials: The number of trials per curve and grid point. 600 take about half a minute.
        seed: Fixes every trial.
        timeout_policy: How timeouts are drawn; see ``Raft``.
        threads: The number of threads, or 0 for all cores.

    Returns:
        A line for each point: one_way_delay_ms, write_delay_ms, processing_ms, worst (the largest
        KS distance of the curves), and the distance of each curve; best first.
    """
    known, lines = fig16.published(), []
    delays = (0.25, 0.5, 0.75, 1.0, 1.25, 1.5, 2.0)
    writes = (0.0, 0.5, 0.75, 1.0, 1.25, 1.5, 2.0)
    for delay, write, handling in itertools.product(delays, writes, (0.0, 1.0, 1.5, 2.0, 2.5)):
        if not 1.8 <= delay + write + handling <= 5.0:
            continue
        point = fig16.Model(
            name="constant",
            one_way_delay_ms=delay,
            write_delay_ms=write,
            processing_ms=handling,
            timeout_policy=timeout_policy,
        )
        result = fig16.run(trials, seed, fig16.TOP[1:], threads, model=point, horizon_ms=60_000.0)
        far = {
            curve: fig16.ks_distance(times, known[curve].quantiles_ms)
            for curve, times in result.failover_ms.items()
        }
        lines.append(
            {
                "one_way_delay_ms": delay,
                "write_delay_ms": write,
                "processing_ms": handling,
                "worst": max(far.values()),
                **far,
            }
        )
    return pd.DataFrame(lines).sort_values("worst", ignore_index=True)


if __name__ == "__main__":
    print(scan_constant().head(10).round(3).to_string())
