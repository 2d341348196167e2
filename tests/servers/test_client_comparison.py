"""A short form of bench/client.py, which asserts no times."""

from __future__ import annotations

import asyncio
import contextlib

from bench import client as bench


def test_an_overlap_ends_with_the_loss_and_leaves_out_a_pause() -> None:
    events = [
        {"t": 1, "kind": "elected", "who": "a"},
        {"t": 10, "kind": "fault", "who": "a", "effect": "pause", "until": 25},
        {"t": 20, "kind": "elected", "who": "b"},
        {"t": 27, "kind": "log", "who": "a", "text": f"{bench.EXITS}expired"},
        {"t": 27, "kind": "lost", "who": "a", "why": "exit"},
        {"t": 41, "kind": "elected", "who": "a"},
    ]
    assert bench.Outcome.of(events, "a", 10, 40) == bench.Outcome(
        watched_s=30, stopped_s=17, why="exit", two_s=2, elected_s=10, exits=["leader: expired"]
    )
    early = bench.Outcome.of(events, "a", 10, 26)
    assert (early.stopped_s, early.two_s, early.ongoing) == (None, 1, True)


def test_all_clients_hand_over_and_only_ours_notices_a_deleted_key() -> None:
    async def play() -> tuple[dict, dict]:
        async with contextlib.AsyncExitStack() as stack:
            runs = await bench.start_servers(stack, seed=1)
            times_ms = await bench.handovers(runs, 2)
            cases = {c: bench.Case(runs, c, bench.FAULTS["key deleted"], 3) for c in times_ms}
            await bench.inject(cases.values(), gap_s=0)
            return times_ms, {client: await case.outcome for client, case in cases.items()}

    times_ms, outcomes = asyncio.run(play())
    bench.report_handovers(times_ms)
    assert bench.report_faults({("key deleted", c): each for c, each in outcomes.items()})
    for ours, peer in bench.PAIRS:
        assert (outcomes[ours].why, outcomes[ours].ongoing) == ("deleted", False)
        assert (outcomes[peer].why, outcomes[peer].ongoing) == ("", True)
