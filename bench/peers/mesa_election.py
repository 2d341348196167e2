"""Figure 16's experiment in Mesa: an agent for each server, on its discrete-event simulator.

    python bench/peers/mesa_election.py [TRIALS [DELAY_MS [SEED [FILE]]]]

The experiment of heap_loop.py. Mesa's usual steps of equal length would round every time; its
DEVSimulator keeps them as they are, and goes from one event to the next.
"""

from __future__ import annotations

import random
import warnings
from typing import Any

import mesa
from mesa.experimental.devs import DEVSimulator
from timed_trials import run

NODES = 5
LOW, HIGH = 150.0, 300.0
LOGS = [(1, 2), (1, 2), (1, 2), (1, 1), (1, 1)]


class Server(mesa.Agent):
    """One server. Server 0 crashes, and is modelled only by never answering."""

    def __init__(self, model: Cluster, me: int) -> None:
        super().__init__(model)
        self.me = me
        self.role, self.term = "follower", 1
        self.voted_for: int | None = 0
        self.leader: int | None = 0
        self.votes: set[int] = set()
        self.timeout: Any = None
        self.await_leader()

    def await_leader(self) -> None:
        """Restarts the election timeout."""
        self.stop_waiting()
        span = self.model.draw.uniform(LOW, HIGH)
        self.timeout = self.model.simulator.schedule_event_relative(self.become_candidate, span)

    def stop_waiting(self) -> None:
        """Cancels the election timeout, because a leader has none."""
        if self.timeout is not None:
            self.timeout.cancel()
            self.timeout = None

    def become_candidate(self) -> None:
        """Starts a new term, votes for itself and requests the other votes."""
        self.role, self.voted_for, self.leader = "candidate", self.me, None
        self.term += 1
        self.votes = {self.me}
        self.await_leader()
        self.send_all("request", self.term, LOGS[self.me])

    def send(self, to: Server, *message: Any) -> None:
        """Sends a message."""
        self.model.simulator.schedule_event_relative(
            to.handle, self.model.delay, function_args=[self, *message]
        )

    def send_all(self, *message: Any) -> None:
        """Sends a message to all other survivors."""
        for server in self.model.servers:
            if server is not self:
                self.send(server, *message)

    def adopt(self, term: int) -> None:
        """Steps down if the term is newer."""
        if term > self.term:
            if self.role == "leader":
                self.await_leader()
            self.term, self.role, self.voted_for, self.leader = term, "follower", None, None

    def handle(self, sender: Server, kind: str, term: int, body: Any = None) -> None:
        """Handles one message."""
        self.adopt(term)
        if kind == "request":
            granted = (
                term == self.term and self.voted_for in (None, sender.me) and body >= LOGS[self.me]
            )
            if granted:
                self.voted_for = sender.me
                self.await_leader()
            self.send(sender, "vote", self.term, granted)
        elif kind == "vote":
            if body and self.role == "candidate" and term == self.term:
                self.votes.add(sender.me)
                if len(self.votes) > NODES // 2:
                    self.role, self.leader = "leader", self.me
                    self.stop_waiting()
                    self.send_all("heartbeat", self.term)
        elif term == self.term:
            self.role, self.leader = "follower", sender.me
            self.await_leader()
            self.model.check_agreement(sender)


class Cluster(mesa.Model):
    """The four surviving servers."""

    def __init__(self, draw: random.Random, delay: float) -> None:
        super().__init__(seed=1)
        self.simulator = DEVSimulator()
        self.simulator.setup(self)
        self.draw, self.delay = draw, delay
        self.over = False
        self.servers = [Server(self, i) for i in range(1, NODES)]

    def check_agreement(self, leader: Server) -> None:
        """Ends the trial if all survivors follow this leader."""
        if leader.role == "leader" and all(s.leader == leader.me for s in self.servers):
            self.over = True


def trial(draw: random.Random, delay: float) -> float:
    """The time in ms from the crash until all survivors follow a new leader."""
    crash = draw.uniform(0.0, LOW / 2)
    cluster = Cluster(draw, delay)
    while not cluster.over:
        cluster.simulator.run_next_event()
    return float(cluster.simulator.time) - crash


if __name__ == "__main__":
    warnings.simplefilter("ignore")  # some versions warn about deprecations
    run(trial, 1000)
