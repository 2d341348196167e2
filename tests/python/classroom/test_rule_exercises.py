"""The model checker accepts right rules however they are written, and refutes the wrong ones."""

from __future__ import annotations

import textwrap
from typing import Any

import pytest

import electionlab as el

PARAMETERS = {"1.1": "node, sender", "2.1": "node, candidate, term", "7.2": "token, memory"}
ADOPT = "if term > node.term: node.term, node.voted_for = term, None\n"
GRANT = "node.voted_for = candidate; return True\nreturn False"

RIGHT = {
    "raft: figure 2": (
        "2.1", f"{ADOPT}if term == node.term and node.voted_for in (None, candidate): {GRANT}"),
    "raft: early returns": ("2.1", f"""if term < node.term: return False\n{ADOPT}
if node.voted_for is not None: return node.voted_for == candidate
node.voted_for = candidate; return True"""),
    "raft: never repeats a vote": (
        "2.1", f"{ADOPT}if term == node.term and not node.voted_for: {GRANT}"),
    "raft: one condition": ("2.1", f"""if (term, node.voted_for is None) > (node.term, False):
    node.term = term; {GRANT}"""),
    "bully: textbook": ("1.1", "node.send_ok(sender)\nif not node.electing: node.start_election()"),
    "bully: compares, and answers last": ("1.1", """if sender > node.number: return False
if not node.electing: node.start_election()
node.send_ok(sender); return True"""),
    "bully: the highest survivor leads at once": ("1.1", """node.send_ok(sender)
if node.number == 3: node.become_leader()
elif not node.electing: node.start_election()"""),
    "fencing: highest": ("7.2", """memory["top"] = max(token, memory.get("top", float("-inf")))
return token == memory["top"]"""),
    "fencing: tokens as keys": ("7.2", "memory[token] = object()\nreturn token == max(memory)"),
}  # fmt: skip

#: The exercise, the function's body, and the invariant that the run breaks.
WRONG = {
    "raft: always grants": ("2.1", "return True", "one_leader_per_term"),
    "raft: never grants": ("2.1", "return False", "raft_rules"),
    "raft: votes twice": ("2.1", f"{ADOPT}if term == node.term: {GRANT}", "one_leader_per_term"),
    "raft: ignores the term": (
        "2.1", f"if node.voted_for is None: {GRANT}", "one_leader_per_term"),
    "raft: does not store the vote": (
        "2.1", f"{ADOPT}return term == node.term and node.voted_for is None",
        "one_leader_per_term"),
    "raft: does not store the term": (
        "2.1", f"if term > node.term or term == node.term and not node.voted_for: {GRANT}",
        "one_leader_per_term"),
    "raft: forgets its vote in the same term": (
        "2.1", f"{ADOPT.replace('>', '>=')}if term == node.term and not node.voted_for: {GRANT}",
        "one_leader_per_term"),
    "raft: keeps its old vote": ("2.1", f"""node.term = max(term, node.term)
if term == node.term and node.voted_for in (None, candidate): {GRANT}""", "raft_rules"),
    "raft: grants in an old term": (
        "2.1", f"{ADOPT}if node.voted_for in (None, candidate): {GRANT}", "raft_rules"),
    "raft: grants only in a newer term": (
        "2.1", f"if term > node.term: node.term = term; {GRANT}", "raft_rules"),
    "raft: adopts any other term": (
        "2.1", f"{ADOPT.replace('>', '!=')}if node.voted_for is None: {GRANT}",
        "one_leader_per_term"),
    "raft: counts its term up": ("2.1", f"""if term > node.term:
    node.term += 1; node.voted_for = None
if term >= node.term and node.voted_for is None: {GRANT}""", "one_leader_per_term"),
    "raft: stores a refused candidate": ("2.1", f"""{ADOPT}if term < node.term: return False
free = node.voted_for in (None, candidate); node.voted_for = candidate; return free""",
        "raft_rules"),
    "raft: votes only for higher nodes": (
        "2.1", f"{ADOPT}if term == node.term and candidate > (node.voted_for or 0): {GRANT}",
        "one_leader_per_term"),
    "raft: jumps far ahead": (
        "2.1", f"if term > node.term: node.term = 100; {GRANT}", "one_leader_per_term"),
    "bully: does nothing": ("1.1", "pass", "ends_well"),
    "bully: only answers": ("1.1", "node.send_ok(sender)", "ends_well"),
    "bully: never answers": ("1.1", "if not node.electing: node.start_election()", "one_leader"),
    "bully: answers only if idle": (
        "1.1", "if not node.electing: node.send_ok(sender); node.start_election()", "one_leader"),
    "bully: always starts an election": (
        "1.1", "node.send_ok(sender); node.start_election()", "one_election"),
    "bully: leads at once": ("1.1", "node.send_ok(sender); node.become_leader()", "one_leader"),
    "bully: compares the wrong way": (
        "1.1", "if sender > node.number: node.send_ok(sender); node.start_election()", "ends_well"),
    "bully: leads while it waits": ("1.1", """node.send_ok(sender)
if node.electing and node.number == 2: node.become_leader()
elif not node.electing: node.start_election()""", "one_leader"),
    "fencing: accepts all": ("7.2", "return True", "fencing"),
    "fencing: refuses all": ("7.2", "return False", "fencing"),
    "fencing: each token once": (
        "7.2", "new = token > max(memory, default=0); memory[token] = 1; return new", "fencing"),
    "fencing: keeps the first token": (
        "7.2", "return token >= memory.setdefault('top', token)", "fencing"),
    "fencing: keeps a refused token": (
        "7.2", "ok = token >= memory.get(0, 0); memory[0] = token; return ok", "fencing"),
    "fencing: allows no gap": ("7.2", """if token - memory.get(0, 0) not in (0, 1): return False
memory[0] = token; return True""", "fencing"),
}  # fmt: skip


def judged(name: str, body: str) -> el.exercises.Judgement:
    scope: dict[str, Any] = {"calls": []}
    exec(f"def rule({PARAMETERS[name]}):\n{textwrap.indent(body, '    ')}", scope)
    return el.exercises.judge(name, scope["rule"])


@pytest.mark.slow
@pytest.mark.parametrize("case", RIGHT)
def test_a_right_rule_passes_and_is_told_what_was_searched(case: str) -> None:
    judgement = judged(*RIGHT[case])
    assert judgement.right, judgement.why
    assert "states" in judgement.why


@pytest.mark.slow
@pytest.mark.parametrize("case", WRONG)
def test_a_wrong_rule_gets_a_run_that_replays(case: str) -> None:
    name, body, invariant = WRONG[case]
    judgement = judged(name, body)
    assert isinstance(judgement.run, el.checker.Run), judgement.why
    assert judgement.run.name == invariant
    cluster = judgement.run.cluster()
    if invariant.startswith("one_leader"):
        assert len(cluster.acting_leaders) == 2
    if name == "1.1":
        assert cluster.node(4).role == "down"


def test_two_leaders_take_six_steps_if_every_vote_is_granted() -> None:
    # Each of two candidates needs a timeout, a request and a reply.
    run = judged("2.1", "return True").run
    assert isinstance(run, el.checker.Run)
    assert len(run) == 6


@pytest.mark.parametrize(
    ("name", "body", "named"),
    [
        ("2.1", "node.votedFor = candidate; return True", "votedFor"),
        ("2.1", "node.voted_for = True; return True", "voted_for=True"),
        ("2.1", "node.term = 'one'; return True", "'one'"),
        ("2.1", "node.voted_for = candidate", "returns nothing"),
        ("2.1", "calls.append(1); return len(calls) == 1", "global variables"),
        ("1.1", "node.send_ok(9)", "9"),
        ("1.1", "node.send_ok()", "send_ok"),
        ("1.1", "node.electing = True", "electing"),
        ("7.2", "return token >= memory['highest']", "KeyError"),
    ],
)
def test_a_slip_in_a_rule_is_named_and_is_not_a_bug(name: str, body: str, named: str) -> None:
    judgement = judged(name, body)
    assert judgement.malformed
    assert named in judgement.why
