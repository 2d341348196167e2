"""Runs contests with the client, kazoo's recipe and the published mistakes on real servers."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from kazoo.client import KazooClient

from bench.servers.cluster import RealCluster
from bench.servers.contender import RECIPES
from bench.servers.contest import Contest
from bench.servers.recipes import flawed
from bench.servers.recipes.kazoo_builtin import KazooElection
from bench.servers.zookeeper import ZooKeeperEnsemble
from electionlab.traces.timeline import cut_spans
from tests.servers.helpers import (
    assert_matches_schema,
    assert_one_leader_per_epoch,
    call_etcd,
    keys_below,
    single_etcd,
)
from tests.waiting import DEADLINE_S, wait_until

#: A test can wait for the short TTL to expire, but an overloaded machine may also miss a renewal.
#: The long TTL does not expire while the contender runs. It is the longest that `zookeeper` grants.
SHORT_TTL_S, LONG_TTL_S = 2, 20
CORRECT = ("etcd", "zookeeper", "kazoo")


@pytest.fixture(scope="module")
def etcd() -> Iterator[RealCluster]:
    with single_etcd() as cluster:
        yield cluster


@pytest.fixture(scope="module")
def zookeeper() -> Iterator[RealCluster]:
    with ZooKeeperEnsemble(1, tick_ms=1000) as ensemble:
        yield ensemble


@pytest.fixture
def server(request: pytest.FixtureRequest, recipe: str) -> Any:
    """The server that the test's recipe needs."""
    return request.getfixturevalue(RECIPES[recipe][0])


@contextlib.contextmanager
def running(server: RealCluster, recipe: str, **options: Any) -> Iterator[Contest]:
    """A contest in which all contenders have started and one of them leads."""
    options = {"contenders": 2, "ttl_s": SHORT_TTL_S, **options}
    with Contest(server, recipe=recipe, **options) as contest:
        contest.wait_ready(DEADLINE_S)
        contest.wait_leader(DEADLINE_S)
        yield contest


def count(contest: Contest, node: int, kind: str) -> int:
    return sum((event.node, event.kind) == (node, kind) for event in contest.events)


def wait_for_empty_queue(server: RealCluster, path: str) -> None:
    if server.protocol == "etcd":
        wait_until(lambda: not keys_below(server.endpoints[0], path), "the leases expire")
        return
    client = KazooClient(server.endpoints[0], timeout=LONG_TTL_S)
    client.start(DEADLINE_S)
    try:
        wait_until(lambda: not client.get_children(path), "the sessions expire")
    finally:
        client.stop()
        client.close()


@pytest.mark.parametrize("recipe", CORRECT)
def test_a_leader_that_resigns_is_replaced_while_its_process_lives(
    server: RealCluster, recipe: str
) -> None:
    with running(server, recipe, contenders=3, ttl_s=LONG_TTL_S, rest_s=3600) as contest:
        (first,) = contest.leaders
        wait_until(lambda: contest.writes, "the leader writes")
        # It rests instead of campaigning again, and its process stays alive.
        assert contest.resign() == first
        second = contest.wait_leader(DEADLINE_S, other_than=first)
        assert contest.leaders == [second]
        wait_until(lambda: contest.writes[-1].node == second, "the next leader writes")
    assert contest.writes[0].token < contest.writes[-1].token
    assert len(contest.takeovers_ms) == 1


@pytest.mark.parametrize("recipe", CORRECT)
def test_a_crashed_leader_is_replaced_and_can_lead_again(server: RealCluster, recipe: str) -> None:
    with running(server, recipe) as contest:
        first = contest.crash(contest.wait_leader(DEADLINE_S))
        second = contest.wait_leader(DEADLINE_S, other_than=first)
        contest.restart(first)
        contest.crash(second)
        assert contest.wait_leader(DEADLINE_S) == first
    assert_one_leader_per_epoch(contest.trace)
    wait_for_empty_queue(server, contest.path)
    assert contest.crash_takeovers  # they need the time of the last renewal


def test_a_crashed_leader_is_replaced_only_when_its_lease_ends(etcd: RealCluster) -> None:
    (endpoint,) = etcd.endpoints
    with running(etcd, "etcd", ttl_s=3600) as contest:
        wait_until(lambda: len(keys_below(endpoint, contest.path)) == 2, "both are queued")
        first = contest.crash()
        assert contest.leaders == []
        leader_key, _ = keys_below(endpoint, contest.path)
        call_etcd(endpoint, "lease/revoke", {"ID": leader_key["lease"]})
        contest.wait_leader(DEADLINE_S, other_than=first)
    (takeover,) = contest.crash_takeovers
    assert takeover.renewed_ns < takeover.crashed_ns < takeover.led_ns


def test_a_leader_whose_key_is_deleted_stops_and_joins_the_queue_again(
    etcd: RealCluster,
) -> None:
    (endpoint,) = etcd.endpoints
    # Without fencing, no refused write can tell it to stop.
    with running(etcd, "etcd", ttl_s=3600, fenced=False) as contest:
        wait_until(lambda: len(keys_below(endpoint, contest.path)) == 2, "both are queued")
        (first,) = contest.leaders
        call_etcd(endpoint, "kv/deleterange", {"key": keys_below(endpoint, contest.path)[0]["key"]})
        wait_until(lambda: contest.leaders == [3 - first], "only the other one leads")
        contest.resign()
        wait_until(lambda: contest.leaders == [first], "the first one leads again")


@pytest.mark.parametrize(
    ("recipe", "fenced"), [("etcd", True), ("etcd", False), ("zookeeper", True)]
)
def test_only_fencing_stops_the_late_write_of_a_paused_leader(
    server: RealCluster, recipe: str, fenced: bool, tmp_path: Path
) -> None:
    with running(server, recipe, fenced=fenced) as contest:
        paused = contest.pause()
        token = max(event.token for event in contest.events if event.node == paused)
        # The storage learns the new token only from a write.
        wait_until(lambda: any(w.token > token for w in contest.writes), "a new leader writes")
        before = len(contest.writes)
        contest.resume(paused)
        late = wait_until(
            lambda: [write for write in contest.writes[before:] if write.token == token],
            "the old leader writes",
        )
        assert (late[0].node, late[0].accepted) == (paused, not fenced)
        wait_until(lambda: len(contest.leaders) == 1, "the old leader stops")
    tokens = [write.token for write in contest.writes if write.accepted]
    assert (tokens == sorted(tokens)) == fenced
    assert_one_leader_per_epoch(contest.trace)
    assert_matches_schema(contest.trace, tmp_path / "contest.jsonl")


@pytest.mark.parametrize("recipe", CORRECT)
def test_a_leader_that_is_cut_off_stops_by_itself(
    server: RealCluster, recipe: str, tmp_path: Path
) -> None:
    # Without fencing, no refused write can tell it to stop.
    with running(server, recipe, partitions=True, fenced=False) as contest:
        isolated = contest.cut_off(contest.wait_leader(DEADLINE_S))
        other = contest.wait_leader(DEADLINE_S, other_than=isolated)
        wait_until(lambda: isolated not in contest.leaders, "the isolated leader stops")
        contest.heal()
        contest.crash(other)
        assert contest.wait_leader(DEADLINE_S) == isolated
    assert_one_leader_per_epoch(contest.trace)
    assert_matches_schema(contest.trace, tmp_path / "contest.jsonl")
    assert [(isolated, 3) in span.links for span in cut_spans(contest.trace)] == [True]
    text = (tmp_path / "contest.jsonl").read_text(encoding="utf-8")
    assert "127.0.0.1" not in text  # not even in the contender's errors


def test_kazoos_recipe_does_not_wait_behind_its_own_old_lock(
    zookeeper: RealCluster,
) -> None:
    election = KazooElection(zookeeper.endpoints, "/again", name="only", ttl_s=LONG_TTL_S)
    with contextlib.closing(election):
        first = election.campaign()
        assert election.campaign().token > first.token


# --- published mistakes ---------------------------------------------------------------------------


def assert_both_keep_leading(contest: Contest) -> None:
    wait_until(lambda: len(contest.leaders) == 2, "both contenders lead")
    renewals = {node: count(contest, node, "renews") + 3 for node in (1, 2)}
    wait_until(
        lambda: all(count(contest, node, "renews") >= renewals[node] for node in renewals),
        "both have received the replies to two more renewals",
    )
    assert len(contest.leaders) == 2


def test_an_unconditional_put_elects_two_leaders(etcd: RealCluster) -> None:
    with running(etcd, "unconditional_put", ttl_s=5, fenced=False) as contest:
        late = 3 - contest.leaders[0]
        contest.crash(late)
        contest.restart(late)  # so it puts the key after the other one has won
        assert_both_keep_leading(contest)


def test_a_recipe_that_ignores_renewal_replies_has_two_leaders_after_a_pause(
    etcd: RealCluster,
) -> None:
    with running(etcd, "unread_renewal", fenced=False) as contest:
        paused = contest.pause()
        contest.wait_leader(DEADLINE_S, other_than=paused)
        contest.resume(paused)
        assert_both_keep_leading(contest)


class WaitsForeverError(Exception):
    """The contender waits for an event, although the queue holds nobody else."""


def test_the_flawed_recipe_waits_for_a_predecessor_that_is_gone(
    zookeeper: RealCluster,
) -> None:
    make = flawed.IgnoredVanishing
    first, second = (make(zookeeper.endpoints, "/gone", name=n, ttl_s=LONG_TTL_S) for n in "ab")
    with contextlib.closing(first), contextlib.closing(second):
        first.campaign()
        with mock.patch.multiple(flawed, time=mock.DEFAULT, threading=mock.DEFAULT) as modules:
            # The leader resigns after the other has listed the queue, and before it watches.
            modules["time"].sleep = lambda _: first.resign()
            modules["threading"].Event().wait.side_effect = WaitsForeverError
            with pytest.raises(WaitsForeverError):
                second.campaign()
        assert second.client.get_children("/gone") == [second.lock.node]
        modules["threading"].Event().set.assert_not_called()


def test_the_flawed_zookeeper_recipe_elects_one_leader_without_faults(
    zookeeper: RealCluster,
) -> None:
    with running(zookeeper, "ignored_vanishing", ttl_s=LONG_TTL_S) as contest:
        assert len(contest.leaders) == 1
