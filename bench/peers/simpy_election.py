"""Figure 16's experiment in SimPy: a process and a mailbox for each server.

    python bench/peers/simpy_election.py [TRIALS [DELAY_MS [SEED [FILE]]]]

At time 0, all five servers have just handled a heartbeat of server 0, which crashes within 75 ms.
Servers 3 and 4 have shorter logs. Timeouts are uniform in 150-300 ms, and a message takes DELAY_MS.
A trial ends when all four survivors follow a new leader. FILE gets the times since the crash.

A server waits for a message or its timeout, whichever comes first. A message is a process that
waits for the delay and then puts it in the mailbox.
"""

from __future__ import annotations

import random
import sys
import time
from array import array
from collections.abc import Generator
from typing import Any

import simpy

NODES = 5
LOW, HIGH = 150.0, 300.0
LOGS = [(1, 2), (1, 2), (1, 2), (1, 1), (1, 1)]


class Server:
    """One server. Server 0 crashes, and is modelled only by never answering."""

    def __init__(self, me: int, cluster: Cluster) -> None:
        self.me, self.cluster = me, cluster
        self.role, self.term = "follower", 1
        self.voted_for: int | None = 0
        self.leader: int | None = 0
        self.votes: set[int] = set()
        self.mailbox = simpy.Store(cluster.env)
        self.deadline = cluster.draw.uniform(LOW, HIGH)
        cluster.env.process(self.live())

    def live(self) -> Generator[Any, Any, None]:
        """Handles messages and timeouts forever."""
        env = self.cluster.env
        message = self.mailbox.get()
        while True:
            if self.role == "leader":
                yield message
            else:
                yield message | env.timeout(self.deadline - env.now)
            if message.triggered:
                self.handle(*message.value)
                message = self.mailbox.get()
            elif env.now >= self.deadline and self.role != "leader":
                self.become_candidate()

    def await_leader(self) -> None:
        """Restarts the election timeout."""
        self.deadline = self.cluster.env.now + self.cluster.draw.uniform(LOW, HIGH)

    def become_candidate(self) -> None:
        """Starts a new term, votes for itself and requests the other votes."""
        self.role, self.voted_for, self.leader = "candidate", self.me, None
        self.term += 1
        self.votes = {self.me}
        self.await_leader()
        self.send_all("request", self.term, LOGS[self.me])

    def send(self, to: int, *message: Any) -> None:
        """Sends a message."""
        self.cluster.env.process(self.cluster.deliver(to, (self.me, *message)))

    def send_all(self, *message: Any) -> None:
        """Sends a message to all other survivors."""
        for server in self.cluster.servers:
            if server is not self:
                self.send(server.me, *message)

    def adopt(self, term: int) -> None:
        """Steps down if the term is newer."""
        if term > self.term:
            if self.role == "leader":
                self.await_leader()
            self.term, self.role, self.voted_for, self.leader = term, "follower", None, None

    def handle(self, sender: int, kind: str, term: int, body: Any = None) -> None:
        """Handles one message."""
        self.adopt(term)
        if kind == "request":
            granted = (
                term == self.term and self.voted_for in (None, sender) and body >= LOGS[self.me]
            )
            if granted:
                self.voted_for = sender
                self.await_leader()
            self.send(sender, "vote", self.term, granted)
        elif kind == "vote":
            if body and self.role == "candidate" and term == self.term:
                self.votes.add(sender)
                if len(self.votes) > NODES // 2:
                    self.role, self.leader = "leader", self.me
                    self.send_all("heartbeat", self.term)
        elif term == self.term:
            self.role, self.leader = "follower", sender
            self.await_leader()
            self.cluster.check_agreement(sender)


class Cluster:
    """The four surviving servers."""

    def __init__(self, draw: random.Random, delay: float) -> None:
        self.env = simpy.Environment()
        self.draw, self.delay = draw, delay
        self.over = self.env.event()
        self.servers = [Server(i, self) for i in range(1, NODES)]

    def deliver(self, to: int, message: Any) -> Generator[Any, Any, None]:
        """Delivers a message after its delay."""
        yield self.env.timeout(self.delay)
        self.servers[to - 1].mailbox.put(message)

    def check_agreement(self, leader: int) -> None:
        """Ends the trial if all survivors follow this leader."""
        acts = self.servers[leader - 1].role == "leader"
        if acts and all(s.leader == leader for s in self.servers) and not self.over.triggered:
            self.over.succeed(self.env.now)


def trial(draw: random.Random, delay: float) -> float:
    """The time in ms from the crash until all survivors follow a new leader."""
    crash = draw.uniform(0.0, LOW / 2)
    cluster = Cluster(draw, delay)
    return float(cluster.env.run(until=cluster.over)) - crash


def main() -> None:
    """Runs the trials, and prints how long they took."""
    given = sys.argv[1:]
    count = int(given[0]) if given else 1000
    delay = float(given[1]) if len(given) > 1 else 5.0
    draw = random.Random(int(given[2]) if len(given) > 2 else 1)
    start = time.perf_counter()
    times = array("d", (trial(draw, delay) for _ in range(count)))
    took = time.perf_counter() - start
    print(f"elections {count} seconds {took:.9f} mean_ms {sum(times) / count:.4f}")
    if len(given) > 3:
        with open(given[3], "wb") as file:
            times.tofile(file)


if __name__ == "__main__":
    main()
