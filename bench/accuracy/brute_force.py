"""Judges tiny text logs by trying every run, as an independent check of the search.

It shares no code with the lab. Three servers begin in term 1 and hold elections, without logs.
"""

from __future__ import annotations

import functools
import random
from collections.abc import Iterator
from typing import NamedTuple

SERVERS = range(3)


class Line(NamedTuple):
    server: int
    word: str
    term: int
    peer: int

    def __str__(self) -> str:
        fields = {
            "start": "",
            "candidate": "term={0}",
            "leader": "term={0}",
            "grant": "term={0} to={1}",
            "granted": "term={0} from={1}",
            "accept": "term={0} leader_term={0} from={1}",
        }.get(self.word, "term={0} vote={1}")
        return f"0 INFO S{self.server} {self.word} {fields.format(self.term, self.peer)}"


class Server(NamedTuple):
    term: int = 1
    vote: int = -1
    role: str = "follower"
    disk: tuple[int, int] = (1, -1)


#: Everything that was ever sent. It can arrive at any later time.
Sent = frozenset[tuple[object, ...]]


def random_log(seed: int, last_term: int) -> list[Line]:
    draw, lines = random.Random(seed), []
    words = ["start", "follower", "candidate", "leader", "grant", "granted", "stored", "accept"]
    for word in draw.choices(words, k=draw.randint(3, 6)):
        server, peer = draw.sample(SERVERS, 2)
        if word in ("follower", "stored"):
            peer = draw.choice([-1, -1, server, peer])
        lines.append(Line(server, word, draw.randint(2, last_term), peer))
    return lines


def _steps(i: int, s: Server, sent: Sent, last_term: int) -> Iterator[tuple[Server, Sent]]:
    yield s._replace(role="follower"), sent
    if s.term < last_term:
        yield Server(s.term + 1, i, "candidate", s.disk), sent | {("request", s.term + 1, i)}
    for j in SERVERS:
        for term in range(s.term + 1, last_term + 1):
            if ("request", term, j) in sent:
                yield Server(term, disk=s.disk), sent
        if j != i and s.vote == -1 and ("request", s.term, j) in sent:
            yield s._replace(vote=j), sent
        if j != i and s.role == "candidate" and s.disk == s[:2] and ("vote", s.term, j, i) in sent:
            yield s._replace(role="leader"), sent | {("heartbeat", s.term, i)}


def _store(i: int, s: Server, sent: Sent) -> tuple[Server, Sent]:
    vote = set() if s.vote in (-1, i) else {("vote", s.term, i, s.vote)}
    return s._replace(disk=s[:2]), sent | vote


@functools.lru_cache(maxsize=100_000)
def _hidden(i: int, s: Server, sent: Sent, last: int, crashes: bool) -> list[tuple[Server, Sent]]:
    steps = list(_steps(i, s, sent, last))
    return [*steps, _store(i, s, sent)] if crashes else [_store(i, *step) for step in steps]


def _can_print(line: Line, s: Server, sent: Sent) -> bool:
    i, word, term, peer = line
    if word == "granted":
        return ("vote", term, peer, i) in sent
    if word == "accept":
        return (s.term, s.role) == (term, "follower") and ("heartbeat", term, peer) in sent
    if word in ("candidate", "leader"):
        return (s.term, s.role) == (term, word)
    return s[:2] == (term, peer) and (s.disk == s[:2] if word == "stored" else s.role == "follower")


def allowed(log: list[Line]) -> bool:
    """Whether some run prints each server's lines in order, with no other restarts."""
    last_term = max(line.term for line in log)
    lines = tuple(tuple(line for line in log if line.server == i) for i in SERVERS)
    todo: list[tuple[tuple[tuple[Server, int], ...], Sent]] = [(((Server(), 0),) * 3, frozenset())]
    seen = set(todo)
    while todo:
        servers, sent = todo.pop()
        if sum(done for _, done in servers) == len(log):
            return True
        for i, (s, done) in enumerate(servers):
            words = [line.word for line in lines[i][done:]]
            moves = [(*step, done) for step in _hidden(i, s, sent, last_term, "start" in words)]
            if words[:1] == ["start"]:
                moves.append((Server(*s.disk, disk=s.disk), sent, done + 1))
            elif words and _can_print(lines[i][done], s, sent):
                moves = [(s, sent, done + 1)]  # printing changes nothing, so it need not wait
            for after, messages, count in moves:
                state = (*servers[:i], (after, count), *servers[i + 1 :]), messages
                if state not in seen:
                    seen.add(state)
                    todo.append(state)
    return False
