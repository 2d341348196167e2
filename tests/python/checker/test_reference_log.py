"""The checker and `el.RaftLog` against a second Raft and a second search, both in plain Python.

They share no code with the engine. The counts can only be equal if both remember the same things,
so a node here also has the two fields that the engine keeps in order to check invariants.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

import electionlab as el

Log = tuple[tuple[int, int | None], ...]  # each entry is a term and a value
Message = tuple[Any, ...]  # sender, receiver, kind, term, and the fields of that kind


class Node(NamedTuple):
    me: int
    term: int = 0
    vote: int | None = None
    log: Log = ()
    role: str = "follower"
    leader: int | None = None
    commit: int = 0
    progress: tuple[tuple[int, int], ...] = ()  # nextIndex and matchIndex of each node
    disk_at_last_send: Any = None  # its disk when it last sent a message
    ghost: tuple[Log, int] = ((), 0)  # what it has committed as a leader, and in which term

    def term_at(self, index: int) -> int:
        return self.log[index - 1][0] if 1 <= index <= len(self.log) else 0

    def log_end(self) -> tuple[int, int]:
        return self.term_at(len(self.log)), len(self.log)

    def as_follower(self, **changes: Any) -> Node:
        return self._replace(role="follower", leader=None, progress=())._replace(**changes)

    def after_sending(self) -> Node:
        return self._replace(disk_at_last_send=(self.term, self.vote, self.log))


class Model(NamedTuple):
    nodes: int  # two or three, so that any two nodes are a majority
    last_term: int
    network: str
    logs: tuple[tuple[int, ...], ...] = ()  # without logs, the first node starts as the leader
    values: tuple[int, ...] = ()
    reboots: int = 0


class State(NamedTuple):
    nodes: tuple[Node, ...]
    network: frozenset[Message]
    values: frozenset[int]  # not proposed yet
    reboots: int


Reaction = tuple[Node, list[Message]]


def entries_for(node: Node, to: int) -> Message:
    before = node.progress[to][0] - 1
    fields = before, node.term_at(before), node.log[before:], node.commit
    return node.me, to, "append", node.term, *fields


def replicate(node: Node, *values: int | None) -> Reaction:
    node = node._replace(log=node.log + tuple((node.term, value) for value in values))
    return node, [entries_for(node, to) for to in range(len(node.progress)) if to != node.me]


def campaign(node: Node, size: int) -> Reaction:
    node = node._replace(term=node.term + 1, vote=node.me, role="candidate", leader=None)
    others = set(range(size)) - {node.me}
    return node, [(node.me, to, "request", node.term, node.log_end()) for to in others]


def store(node: Node, before: int, term: int, entries: Log, commit: int) -> tuple[Node, bool, int]:
    if before > len(node.log):
        return node, False, len(node.log)
    if node.term_at(before) != term:
        older = sum(entry[0] < node.term_at(before) for entry in node.log)
        return node, False, max(older, node.commit)
    end = before + len(entries)
    log = node.log if node.log[before:end] == entries else node.log[:before] + entries
    return node._replace(log=log, commit=max(node.commit, min(commit, end))), True, end


def acknowledge(node: Node, sender: int, success: bool, index: int) -> Reaction:
    progress = list(node.progress)
    next_index, match = progress[sender]
    if not success and max(index, match) + 1 < next_index:
        progress[sender] = max(index, match) + 1, match
        node = node._replace(progress=tuple(progress))
        return node, [entries_for(node, sender)]
    if success and index > match:
        progress[sender] = index + 1, index
        progress[node.me] = progress[node.me][0], max(progress[node.me][1], index)
        if index > node.commit and node.term_at(index) == node.term:
            node = node._replace(commit=index, ghost=(node.log[:index], node.term))
    return node._replace(progress=tuple(progress)), []


def receive(node: Node, message: Message, size: int) -> Reaction:
    sender, me, kind, term, *fields = message
    if term > node.term:
        node = node.as_follower(term=term, vote=None)
    current = term == node.term
    if kind == "request":
        grants = current and node.vote in (None, sender) and fields[0] >= node.log_end()
        node = node._replace(vote=sender) if grants else node
        return node, [(me, sender, "vote", node.term, grants)]
    if kind == "vote" and current and node.role == "candidate" and fields[0]:
        progress = ((len(node.log) + 1, 0),) * size
        return replicate(node._replace(role="leader", leader=me, progress=progress), None)
    if kind == "append":
        success, index = False, len(node.log)
        if current:
            node, success, index = store(node.as_follower(leader=sender), *fields)
        return node, [(me, sender, "stored", node.term, success, index)]
    if kind == "stored" and current and node.role == "leader":
        return acknowledge(node, sender, *fields)
    return node, []


def after(state: State, node: Node, sends: list[Message]) -> State:
    nodes = list(state.nodes)
    nodes[node.me] = node.after_sending() if sends else node
    return state._replace(nodes=tuple(nodes), network=state.network.union(sends))


def successors(state: State, model: Model) -> Iterator[State]:
    for message in state.network:
        left = state.network if model.network == "duplicating" else state.network - {message}
        reaction = receive(state.nodes[message[1]], message, model.nodes)
        yield after(state._replace(network=left), *reaction)
    for node in state.nodes:
        if node.role == "leader":
            yield after(state, *replicate(node))  # a heartbeat
            for value in state.values:
                yield after(state._replace(values=state.values - {value}), *replicate(node, value))
        elif node.term < model.last_term:
            yield after(state, *campaign(node, model.nodes))
        if state.reboots < model.reboots:
            yield after(state._replace(reboots=state.reboots + 1), node.as_follower(commit=0), [])


def start(model: Model) -> State:
    nodes = [
        Node(me, terms[-1], log=tuple((term, i) for i, term in enumerate(terms, 1)))
        for me, terms in enumerate(model.logs)
    ]
    if not nodes:
        log = ((1, None),)
        nodes = [Node(me, 1, 0, log, leader=0, commit=1) for me in range(model.nodes)]
        progress = ((2, 1),) * model.nodes
        nodes[0] = nodes[0]._replace(role="leader", progress=progress, ghost=(log, 1))
    return State(tuple(n.after_sending() for n in nodes), frozenset(), frozenset(model.values), 0)


def explore(model: Model) -> tuple[set[State], int, list[int]]:
    """All states, the number of transitions, and the number of states at each distance."""
    seen: set[State] = set()
    level, levels, transitions = {start(model)}, [], 0
    while level:
        seen |= level
        levels.append(len(level))
        found = [following for state in level for following in successors(state, model)]
        transitions += len(found)
        level = set(found) - seen
    return seen, transitions, levels


#: Each model with its numbers of states and transitions, as docs/guides/checker.md gives them.
MODELS = {
    "replication": (Model(3, 1, "multiset", values=(7,)), 9920, 65232),
    "repair": (Model(2, 3, "multiset", logs=((1, 1, 1), (1, 2))), 277, 948),
    "failover": (Model(2, 2, "duplicating", values=(7,), reboots=1), 9519, 98656),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS)
def test_both_searches_find_the_same_states_and_transitions(name: str) -> None:
    model, *documented = MODELS[name]
    states, transitions, levels = explore(model)
    # With two nodes, no election leads to the logs of "repair", but they keep the model small.
    terms = [log[-1] for log in model.logs]
    raft = el.RaftLog(model.nodes, logs=model.logs, terms=terms, allow_impossible=True)
    asked: dict[str, Any] = {
        "faults": el.checker.Budget(reboots=model.reboots),
        "bounds": el.checker.Bounds(epoch=model.last_term, copies=1),
        "network": model.network,
        "commands": [
            el.actions.command("leader", "Propose", value=value) for value in model.values
        ],
        "initial_leader": None if model.logs else 1,
    }
    result = el.check(raft, raft.about["properties"], **asked)
    assert result.exhausted
    assert not result.violated
    assert (result.states, result.transitions, result.levels) == (len(states), transitions, levels)
    assert [len(states), transitions] == documented

    # The reduction skips states, but no combination of terms, roles, logs and commit indexes.
    reached = set()

    def records(state: el.checker.CheckedState) -> bool:
        logs = [tuple((e["term"], e["value"]) for e in n["disk"]["log"]) for n in state.nodes]
        rest = [(n["epoch"], n["role"], n["memory"]["commit_index"]) for n in state.nodes]
        reached.add(tuple(zip(logs, rest, strict=True)))
        return True

    assert el.check(raft, [records], reduction="full", **asked).states < len(states)
    assert reached == {tuple((n.log, (n.term, n.role, n.commit)) for n in s.nodes) for s in states}
