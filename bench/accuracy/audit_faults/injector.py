"""Injects faults into one real cluster, and records the truth without reading its logs."""

from __future__ import annotations

import contextlib
import json
import logging
import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from bench.servers.etcd import EtcdCluster
from bench.servers.harness import discovery
from bench.servers.harness.processes import ServerError
from bench.servers.hashicorp import HashicorpCluster
from bench.servers.zookeeper import ZooKeeperEnsemble

Cluster = EtcdCluster | HashicorpCluster | ZooKeeperEnsemble
_POLL_S, _WRITE_EVERY_S, _SETTLE_WITHIN_S = 0.3, 0.5, 120


class FaultInjector:
    """A running cluster whose members are asked, through their API, who leads in which term.

    Each fault is a method that injects it, holds it for a random time and repairs it.

    Attributes:
        leaders: Each term that was seen to have a leader, with the member and the time (Unix, s).
        faults: Each injected fault, with its times and the terms before and after it.
        timeout_s: How long a follower waits for its leader. Faults last a multiple of this.
        brief: Whether faults end early, without waiting for a new leader.
    """

    def __init__(self, cluster: Cluster, seed: int, brief: bool = False) -> None:
        self.cluster, self.random, self.brief = cluster, random.Random(seed), brief
        self.members = list(range(1, cluster.nodes + 1))
        self.leaders: list[dict[str, Any]] = []
        self.faults: list[dict[str, Any]] = []
        self.leader = self.term = 0
        self._frozen: list[int] = []
        if isinstance(cluster, ZooKeeperEnsemble):
            self.system, self.timeout_s = "zookeeper", cluster.tick_ms * cluster.sync_limit / 1e3
        else:
            self.system = "etcd" if isinstance(cluster, EtcdCluster) else "hashicorp"
            self.timeout_s = cluster.election_ms / 1e3

    def _poll(self) -> bool:
        """Records a new leader, and returns whether all other members follow one."""
        agreeing = 0
        for node in set(self.members) - set(self._frozen):
            with contextlib.suppress(OSError):
                role, leader, term = self.cluster.status(node)
                if role == "leader" and term > self.term:
                    self.leader, self.term = node, term
                    self.leaders.append({"term": term, "member": node, "seen": time.time()})
                agreeing += role == ("leader" if node == self.leader else "follower") and (
                    self.system == "zookeeper" or (leader, term) == (self.leader, self.term)
                )
        return agreeing == len(self.members)

    def watch(self, seconds: float, every_s: float = _POLL_S) -> None:
        """Waits, and records any new leaders."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, every_s))
            self._poll()

    def settle(self) -> None:
        """Waits until all members have agreed on one leader for two timeouts."""
        began = stable_since = time.monotonic()
        while time.monotonic() - stable_since < 2 * self.timeout_s:
            time.sleep(_POLL_S)
            term = self.term
            if not self._poll() or term != self.term:
                stable_since = time.monotonic()
            if stable_since - began > _SETTLE_WITHIN_S:
                raise ServerError(f"the members agreed on no leader within {_SETTLE_WITHIN_S} s")

    def inject(self, fault: str) -> None:
        """Injects a fault at a random moment, repairs it and waits for the cluster to recover."""
        self.watch(self.random.uniform(0.5, 3), every_s=3)
        followers = [node for node in self.members if node != self.leader]
        self.random.shuffle(followers)
        record = {"fault": fault, "leader": self.leader, "followers": followers}
        record |= {"term_before": self.term, "began": time.time()}
        self.faults.append(record)
        try:
            getattr(self, f"_{fault}")(self.leader, followers)
            if fault != "short_timeout":
                self.settle()
        finally:
            record |= {"term_after": self.term, "ended": time.time()}

    def _hold(self, timeouts: float = 5) -> None:
        """Waits for a new leader for at most this many timeouts, and then a little longer."""
        if self.brief:
            at_once = self.faults[-1]["fault"] in ("kill", "stop")
            self.watch(0 if at_once else self.random.uniform(1.1, 2.5) * self.timeout_s)
        else:
            end = time.monotonic() + timeouts * self.timeout_s
            while self.term == self.faults[-1]["term_before"] and time.monotonic() < end:
                self.watch(_POLL_S)
            self.watch(self.random.uniform(0.2, 4))
        self.faults[-1] |= {"repaired": time.time(), "term_at_repair": self.term}

    def _disable(self, nodes: list[int], how: Callable[[int], int], timeouts: float = 30) -> None:
        for node in nodes:
            how(node)
        self._frozen = nodes
        self._hold(timeouts)
        self._frozen = []
        for node in nodes:
            (self.cluster.resume if how == self.cluster.pause else self.cluster.restart)(node)

    def _cut(self, directions: Iterable[tuple[int, int]], timeouts: float = 5) -> None:
        for sender, receiver in directions:
            self.cluster.cut(sender, receiver)
        self._hold(timeouts)
        self.cluster.heal()

    def _kill(self, leader: int, followers: list[int]) -> None:
        self._disable([leader], self.cluster.crash)

    def _stop(self, leader: int, followers: list[int]) -> None:
        self._disable([leader], self.cluster.terminate)

    def _pause(self, leader: int, followers: list[int]) -> None:
        self._disable([leader], self.cluster.pause)

    def _kill_majority(self, leader: int, followers: list[int]) -> None:
        self._disable(followers[: len(self.members) // 2 + 1], self.cluster.crash, 2.5)

    def _pause_majority(self, leader: int, followers: list[int]) -> None:
        self._disable(followers[: len(self.members) // 2 + 1], self.cluster.pause, 2.5)

    def _disk(self, leader: int, followers: list[int]) -> None:
        self.cluster.set_disk(leader, 3_600_000)
        self._hold(4)
        self.cluster.set_disk(leader, 0)

    def _transfer(self, leader: int, followers: list[int]) -> None:
        assert not isinstance(self.cluster, ZooKeeperEnsemble)
        with contextlib.suppress(OSError):  # the request may still take effect
            self.cluster.transfer(leader, followers[0])
        self._hold()

    def _isolate(self, leader: int, followers: list[int]) -> None:
        minority = [leader, *followers[: self.random.randrange(len(self.members) // 2)]]
        self.faults[-1]["minority"] = minority
        self.cluster.partition(minority)
        self._cut((), 10)

    def _cut_outgoing(self, leader: int, followers: list[int]) -> None:
        self._cut(((leader, node) for node in followers), 10)

    def _cut_incoming(self, leader: int, followers: list[int]) -> None:
        self._cut(((node, leader) for node in followers), 10)

    def _cut_follower(self, leader: int, followers: list[int]) -> None:
        self._cut([(leader, followers[0]), (followers[0], leader)], 3)

    def _rejoin(self, leader: int, followers: list[int]) -> None:
        self.cluster.partition(followers[:1])
        self._cut((), 3)

    def _jitter(self, leader: int, followers: list[int]) -> None:
        # Each system tolerates most of these delays, but not the longest ones.
        share = {"etcd": 1.5, "hashicorp": 0.55, "zookeeper": 0.6}[self.system]
        self.cluster.set_jitter(share * self.timeout_s * 1e3)
        self._hold(12)
        self.cluster.set_jitter(0)

    def _short_timeout(self, leader: int, followers: list[int]) -> None:
        """Restarts followers with a timeout below the heartbeat interval, and leaves them so."""
        assert not isinstance(self.cluster, ZooKeeperEnsemble)
        # Without PreVote, an impatient member ignores the leader, so a second restart could cost
        # the quorum. With PreVote, only an impatient majority can start an election.
        count = len(self.members) // 2 + 1 if self.cluster.pre_vote else 1
        self.cluster.election_ms //= 20
        if isinstance(self.cluster, EtcdCluster):
            self.cluster.heartbeat_ms //= 10
        for node in followers[:count]:
            if self.term == self.faults[-1]["term_before"]:
                self.cluster.terminate(node)
                self.cluster.restart(node)
                self.watch(3 * self.timeout_s)  # it may never follow a leader again
                self._hold()

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """Keeps a client writing twice a second."""
        done = threading.Event()

        def keep_writing(write: Callable[[int], object]) -> None:
            while not done.wait(_WRITE_EVERY_S):
                with contextlib.suppress(OSError):
                    write(self.leader or 1)

        with _client(self.cluster) as write:
            thread = threading.Thread(target=keep_writing, args=(write,), daemon=True)
            thread.start()
            try:
                yield
            finally:
                done.set()
                thread.join()

    def save(self, folder: Path) -> None:
        """Copies the members' logs into a folder, and writes truth.json beside them."""
        for node in self.members:
            log = self.cluster.processes.log(f"member{node}")
            # ZooKeeper logs our status requests, which would tell the audit when it was alive.
            lines = log.read_bytes().splitlines(keepends=True)
            kept = (line for line in lines if b"Processing srvr command" not in line)
            (folder / log.name).write_bytes(b"".join(kept))
        truth = {"system": self.system, "settings": self.cluster.system, "ended": time.time()}
        truth |= {"leaders": self.leaders, "faults": self.faults}
        (folder / "truth.json").write_text(json.dumps(truth, indent=1) + "\n", encoding="utf-8")


@contextlib.contextmanager
def _client(cluster: Cluster) -> Iterator[Callable[[int], object]]:
    """Provides a function that writes once, given the leader."""
    if not isinstance(cluster, ZooKeeperEnsemble):
        yield cluster.write
        return
    discovery.require_kazoo()
    from kazoo.client import KazooClient

    client = KazooClient(
        ",".join(cluster.endpoints),
        connection_retry={"max_tries": -1, "max_delay": 1},
        logger=logging.Logger("silent", logging.CRITICAL),
    )
    client.start(timeout=60)
    try:
        yield lambda leader: client.set_async("/", b"")
    finally:
        client.stop()
        client.close()


def capture(
    cluster: Cluster,
    faults: Iterable[str],
    folder: Path,
    seed: int,
    healthy_s: float = 0,
    *,
    brief: bool = False,
) -> FaultInjector:
    """Starts a cluster, leaves it alone for ``healthy_s``, injects the faults and saves the result.

    Raises:
        FileExistsError: The folder already exists.
        ServerError: The cluster did not start or recover. What happened until then is saved.
    """
    folder.mkdir(parents=True)
    injector = FaultInjector(cluster, seed, brief)
    with cluster, injector.writing():
        try:
            injector.settle()
            injector.watch(healthy_s, every_s=10)
            for fault in faults:
                injector.inject(fault)
        finally:
            injector.save(folder)
    return injector
