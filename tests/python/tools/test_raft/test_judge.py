"""Feeds the judge with steps that are written by hand, and with random runs of the tests' Raft."""

from __future__ import annotations

import collections
import json
import random
import runpy
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from electionlab.tools.test_raft import story
from electionlab.tools.test_raft.judge import CHECKED, Judge
from electionlab.tools.test_raft.spec import BrokenRuleError
from electionlab.tools.test_raft.steps import History, Step

Body = dict[str, Any]
RAFT = runpy.run_path(str(Path(__file__).with_name("raft.py")))


def ask(term: int, index: int = 0, last_term: int = 0) -> Body:
    return {
        "kind": "RequestVote",
        "term": term,
        "last_log_index": index,
        "last_log_term": last_term,
    }


def append(term: int, after: tuple[int, int], *entries: tuple[int, Any], commit: int = 0) -> Body:
    return {
        "kind": "AppendEntries",
        "term": term,
        "prev_log_index": after[0],
        "prev_log_term": after[1],
        "entries": [{"term": t, "value": v} for t, v in entries],
        "leader_commit": commit,
    }


class Run:
    """Nodes that say only what a solution of the course shows."""

    def __init__(self, nodes: int = 3, strict: bool = True) -> None:
        self.nodes, self.judge = nodes, Judge(nodes, strict=strict)
        self.history: Any = None
        self.shown: dict[int, Body] = {}
        for node in range(1, nodes + 1):
            self.start(node, 0)
        for value in (7, 8, 9):
            self.step(1, {"op": "propose", "value": value})

    def step(self, node: int, request: Body, **answer: Any) -> None:
        answer = {**self.shown.get(node, {}), **answer}
        self.shown[node] = {"role": answer["role"], "term": answer["term"]}
        before = None if request["op"] == "start" else self.history.latest[node]
        self.history = History(self.history, Step(0, before, node, request, answer))
        self.judge.add(self.history.step)

    def start(self, node: int, term: int, stored: Any = None, **answer: Any) -> None:
        request = {"op": "start", "nodes": self.nodes, "stored": stored}
        self.step(node, request, role="follower", term=term, **answer)

    def says(self, node: int, *bodies: Body, **answer: Any) -> None:
        peers = [peer for peer in range(1, self.nodes + 1) if peer != node]
        send = [{"to": peer, "message": body} for body in bodies for peer in peers]
        self.step(node, {"op": "timer"}, send=send, **answer)

    def gets(self, node: int, sender: int, body: Body, **answer: Any) -> None:
        self.step(node, {"op": "message", "from": sender, "message": body}, **answer)

    def replies(self, node: int, sender: int, body: Body, yes: bool = True, **answer: Any) -> Body:
        field = "vote_granted" if body["kind"] == "RequestVote" else "success"
        reply = {"kind": body["kind"] + "Reply", "term": body["term"], field: yes}
        reply.update(answer.pop("reply", {}))
        answer = {"role": "follower", "term": max(body["term"], self.shown[node]["term"]), **answer}
        self.gets(node, sender, body, send=[{"to": sender, "message": reply}], **answer)
        return reply

    def elects(self, node: int, voter: int, request: Body) -> None:
        self.says(node, request, term=request["term"], role="follower")
        self.gets(node, voter, self.replies(voter, node, request), role="leader")

    def copies(self, leader: int, follower: int, body: Body) -> None:
        self.says(leader, body)
        self.gets(leader, follower, self.replies(follower, leader, body))

    def applies(self, node: int, *entries: tuple[int, Any]) -> None:
        self.says(node, apply=[{"index": index, "value": value} for index, value in entries])


BOTH = append(1, (0, 0), (1, 7), (1, 8))


@pytest.fixture
def run() -> Run:
    """Node 1 leads term 1 with node 2's vote. Node 2 has acknowledged its entries 7 and 8."""
    run = Run()
    run.elects(1, 2, ask(1))
    run.copies(1, 2, BOTH)
    return run


def old_entry(run: Run) -> None:
    """Node 1 leads term 2, and node 2 has acknowledged entry 3 of term 1 only in term 2."""
    run.says(1, append(1, (2, 1), (1, 9)))
    run.elects(1, 2, ask(2, 3, 1))
    run.copies(1, 2, append(2, (2, 1), (1, 9)))


def rival(run: Run) -> None:
    """Node 2 leads term 2, and node 1 has an entry 3 that node 2 lacks."""
    run.says(1, append(1, (2, 1), (1, 9)))
    run.elects(2, 3, ask(2, 2, 1))


def usurper(run: Run) -> None:
    """Node 3 leads term 2 with an empty log. A stray reply keeps the judge from counting votes."""
    run.says(2, {"kind": "RequestVoteReply", "term": 1, "vote_granted": True})
    run.says(3, term=2, role="leader")


Story = Callable[[Run], Any]
BROKEN: dict[str, tuple[str, Story]] = {
    "a second vote after a restart": (
        "one_vote_per_term",
        lambda r: (r.says(3, ask(1), term=1), r.start(2, 1), r.replies(2, 3, ask(1))),
    ),
    "a candidate steps down and votes": (
        "one_vote_per_term",
        lambda r: (r.says(3, ask(1), term=1), r.replies(3, 1, BOTH), r.replies(3, 1, ask(1))),
    ),
    "a voter runs in the same term": ("one_vote_per_term", lambda r: r.says(2, ask(1, 2, 1))),
    "a restart wipes the term": ("term_never_decreases", lambda r: r.start(2, 0)),
    "the term falls": ("term_never_decreases", lambda r: r.says(2, term=0)),
    "a second leader": ("one_leader_per_epoch", lambda r: r.says(3, term=1, role="leader")),
    "a leader changes its term": ("leader_keeps_its_term", lambda r: r.says(1, term=2)),
    "an old vote counts": (
        "leader_has_quorum",
        lambda r: (
            r.says(2, ask(2, 2, 1), term=2),
            vote := r.replies(3, 2, ask(2, 2, 1)),
            r.says(2, ask(3, 2, 1), term=3),
            r.gets(2, 3, vote, role="leader"),
        ),
    ),
    "a refusal counts as a vote": (
        "leader_has_quorum",
        lambda r: (
            r.says(3, ask(2), term=2),
            r.gets(3, 2, r.replies(2, 3, ask(2), False), role="leader"),
        ),
    ),
    "a vote for a short log": (
        "vote_for_up_to_date_log",
        lambda r: (r.says(3, ask(2), term=2), r.replies(2, 3, ask(2))),
    ),
    "an old leader is obeyed": ("stale_term_rejected", lambda r: (rival(r), r.replies(3, 1, BOTH))),
    "a term is not adopted": ("newer_term_adopted", lambda r: r.replies(3, 1, BOTH, term=0)),
    "a heartbeat is not checked": ("log_matching", lambda r: r.copies(1, 3, append(1, (2, 1)))),
    "entries follow one of another term": (
        "log_matching",
        lambda r: (rival(r), r.copies(2, 1, append(2, (3, 2), (2, None)))),
    ),
    "too much is acknowledged": (
        "log_matching",
        lambda r: r.replies(3, 1, BOTH, reply={"match_index": 3}),
    ),
    "an entry changes its value": ("log_matching", lambda r: r.says(1, append(1, (0, 0), (1, 9)))),
    "a log grows on its own": ("log_matching", lambda r: r.says(2, ask(2, 3, 1), term=2)),
    "a late append cuts the log": (
        "acknowledged_entries_kept",
        lambda r: (r.copies(1, 2, append(1, (0, 0), (1, 7))), r.says(2, ask(2, 1, 1), term=2)),
    ),
    "a restart loses entries": (
        "acknowledged_entries_kept",
        lambda r: (r.start(2, 1), r.says(2, ask(2), term=2)),
    ),
    "a restart loses committed entries": (
        "no_committed_entry_lost",
        lambda r: (r.applies(1, (1, 7)), r.start(1, 1, last_log_index=0)),
    ),
    "a leader cuts its log": ("leader_append_only", lambda r: r.says(1, last_log_index=1)),
    "a follower sends entries": ("message_matches_state", lambda r: r.says(2, BOTH)),
    "a wrong previous term": ("message_matches_state", lambda r: r.says(1, append(1, (2, 0)))),
    "a commit without a majority": (
        "commit_has_quorum",
        lambda r: r.says(1, append(1, (2, 1), (1, 9), commit=3)),
    ),
    "Figure 8": ("commit_in_own_term", lambda r: (old_entry(r), r.says(1, commit_index=3))),
    "a follower commits early": (
        "commit_follows_leader",
        lambda r: (
            r.says(1, third := append(1, (2, 1), (1, 9))),
            r.replies(2, 1, third, commit_index=3),
        ),
    ),
    "a commit beyond the log": ("commit_within_log", lambda r: r.says(3, commit_index=1)),
    "the commit index falls": (
        "commit_never_decreases",
        lambda r: (r.says(1, commit_index=2), r.says(1, commit_index=1)),
    ),
    "a leader lacks a committed entry": (
        "leader_completeness",
        lambda r: (r.says(1, commit_index=1), usurper(r)),
    ),
    "two entries are committed at one index": (
        "state_machine_safety",
        lambda r: (
            usurper(r),
            r.copies(3, 2, append(2, (0, 0), (2, 9))),
            r.says(1, commit_index=1),
            r.says(3, commit_index=1),
        ),
    ),
    "a wrong value": ("state_machine_safety", lambda r: r.applies(2, (1, 8))),
    "a gap": ("applied_in_order", lambda r: r.applies(1, (2, 8))),
    "an entry is applied twice": ("applied_in_order", lambda r: r.applies(1, (1, 7), (1, 7))),
}
ALLOWED: dict[str, Story] = {
    "a deposed leader applies late, and sends an old heartbeat": lambda r: (
        rival(r),
        r.says(1, append(1, (2, 1), commit=2), term=2, role="follower"),
        r.applies(1, (1, 7), (2, 8)),
    ),
    "a restarted node applies again, or goes on": lambda r: (
        r.applies(1, (1, 7)),
        r.start(1, 1),
        r.applies(1, (1, 7)),
        r.start(1, 1),
        r.applies(1, (2, 8)),
    ),
    "an old request for votes is repeated": lambda r: (
        r.says(3, ask(1), term=1),
        r.replies(3, 1, BOTH),
        r.says(3, ask(1)),
        r.says(3, ask(2, 2, 1), ask(1), term=2),
    ),
    "a no-op shows only in the next election": lambda r: r.elects(1, 2, ask(2, 3, 1)),
    "a no-op is not applied": lambda r: (
        r.copies(1, 2, append(1, (2, 1), (1, None), (1, 9))),
        r.applies(1, (1, 7), (2, 8), (4, 9)),
    ),
    "an entry that was never sent is lost": lambda r: (
        r.says(1, last_log_index=3),
        r.start(1, 1),
        r.says(2, ask(2, 2, 1), term=2),
        r.replies(1, 2, ask(2, 2, 1)),
    ),
    "a crash undoes a write": lambda r: (
        r.says(3, store="a"),
        r.says(3, ask(1), term=1, store="b"),
        r.start(3, 0, "a"),
        r.replies(3, 1, ask(1)),
    ),
    "a refusal's term is not stored": lambda r: (r.replies(3, 1, ask(1), False), r.start(3, 0)),
    "a reply has the term from before the request": lambda r: (
        r.says(2, ask(2, 2, 1), term=2),
        r.gets(2, 3, r.replies(3, 2, ask(2, 2, 1), reply={"term": 0}), role="leader"),
    ),
    "a follower drops what its leader lacks": lambda r: (
        rival(r),
        r.says(2, append(2, (2, 1))),
        r.replies(1, 2, append(2, (2, 1))),
        r.says(1, ask(3, 2, 1), term=3),
    ),
    "an old entry that all nodes have is committed": lambda r: (
        old_entry(r),
        r.copies(1, 3, append(2, (0, 0), (1, 7), (1, 8), (1, 9))),
        r.says(1, commit_index=3),
    ),
    "a pre-vote is a RequestVote of the next term": lambda r: (
        r.says(2, ask(2, 2, 1), role="candidate"),
        r.replies(3, 2, ask(2, 2, 1), term=0),
    ),
    "a late request of the winner is granted": lambda r: (
        r.replies(2, 1, ask(1)),
        r.replies(3, 1, BOTH),
        r.replies(3, 1, ask(1)),
    ),
    "step 5 of Figure 2 lowers the commit index": lambda r: (
        r.says(1, one := append(1, (2, 1), commit=1)),
        r.replies(2, 1, one, commit_index=1),
        r.says(1, early := append(1, (0, 0), commit=2)),
        r.replies(2, 1, early, commit_index=0),
    ),
    "an old entry is committed with a new one": lambda r: (
        old_entry(r),
        r.copies(1, 2, append(2, (3, 1), (2, None))),
        r.says(1, commit_index=4),
    ),
    "a late append leaves the log as it is": lambda r: (
        r.copies(1, 2, append(1, (0, 0), (1, 7))),
        r.says(2, last_log_index=2),
    ),
    "a conflict cuts the log": lambda r: (
        r.says(1, last_log_index=6),
        r.elects(2, 3, ask(2, 2, 1)),
        r.copies(2, 1, append(2, (2, 1), (2, 9))),
        r.says(1, ask(3, 3, 2), term=3),
    ),
    "terms are skipped": lambda r: r.elects(2, 3, ask(10, 2, 1)),
}


@pytest.mark.parametrize("name", BROKEN)
def test_a_violation_is_found_in_its_step(run: Run, name: str) -> None:
    rule, play = BROKEN[name]
    with pytest.raises(BrokenRuleError) as caught:
        play(run)
    broken = caught.value
    print(broken.description)
    assert broken.rule == rule
    assert rule in CHECKED
    assert (broken.node, broken.line) == (run.history.step.node, run.history.length)
    # A user of test-raft sees steps and nodes, but not the judge's lines.
    assert not {"line", "server"} & set(story.Story(run.history).violation().split())


def test_each_rule_has_a_run_that_breaks_it() -> None:
    assert {rule for rule, _ in BROKEN.values()} == set(CHECKED)


def test_a_second_vote_names_the_step_of_the_first(run: Run) -> None:
    run.says(1, request := ask(2, 2, 1), term=2, role="follower")
    run.says(2, request, term=2)
    run.replies(3, 1, request)
    first = run.history.length
    run.start(3, 2)
    with pytest.raises(BrokenRuleError) as caught:
        run.replies(3, 2, request)
    assert (caught.value.rule, caught.value.earlier) == ("one_vote_per_term", first)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("then", ["leads", "grants"])
def test_a_candidate_may_give_up_but_its_new_vote_binds_it(then: str, restarts: bool) -> None:
    run = Run(5, strict=False)
    for node in (1, 2, 3):
        run.says(node, ask(1), term=1)
    for voter in (4, 5):
        run.gets(1, voter, run.replies(voter, 1, ask(1)))
    run.replies(1, 2, ask(1))
    vote = run.history.length
    run.says(1, ask(1))  # A thread that retries may not know yet.
    assert run.judge.harmless == "one_vote_per_term"
    if restarts:
        run.start(1, 1)
    with pytest.raises(BrokenRuleError, match=then) as caught:
        run.says(1, role="leader") if then == "leads" else run.replies(1, 3, ask(1))
    assert (caught.value.rule, caught.value.earlier) == ("one_vote_per_term", vote)


def test_a_violation_quotes_the_programs_own_text_unchanged(run: Run) -> None:
    with pytest.raises(BrokenRuleError):
        run.applies(2, (1, "server at line 3"))
    assert "server at line 3" in story.Story(run.history).violation()


@pytest.mark.parametrize("name", ALLOWED)
def test_what_is_odd_but_safe_is_allowed(run: Run, name: str) -> None:
    ALLOWED[name](run)
    assert run.judge.gaps == {}


def test_without_log_fields_only_the_applied_values_are_compared() -> None:
    run = Run()
    run.elects(1, 2, {"kind": "RequestVote", "term": 1})
    run.applies(1, (1, 7))
    assert "log_matching" in run.judge.gaps
    assert "state_machine_safety" not in run.judge.gaps
    with pytest.raises(BrokenRuleError) as caught:
        run.applies(2, (1, 8))
    assert caught.value.rule == "state_machine_safety"


@pytest.mark.parametrize("unknown_kinds", [False, True])
def test_only_unknown_messages_excuse_a_leader_without_votes_or_copies(unknown_kinds: bool) -> None:
    elects, commits = Run(), Run()
    commits.elects(1, 2, ask(1))
    for run, answer, rule in (
        (elects, {"role": "leader", "term": 1}, "leader_has_quorum"),
        (commits, {"apply": [{"index": 1, "value": 7}]}, "commit_has_quorum"),
    ):
        if unknown_kinds:
            run.says(1, {"kind": "Gossip"})
            run.says(1, **answer)
            assert rule in run.judge.gaps
        else:
            with pytest.raises(BrokenRuleError) as caught:
                run.says(1, **answer)
            assert caught.value.rule == rule


def test_a_late_reply_is_reported_as_a_gap(run: Run) -> None:
    run.says(2, ask(2, 2, 1), term=2)
    run.gets(3, 2, ask(2, 2, 1), term=2)
    run.says(3, vote := {"kind": "RequestVoteReply", "term": 2, "vote_granted": True})
    run.gets(2, 3, vote, role="leader")
    assert "leader_has_quorum" in run.judge.gaps


def storm(raft: type, seed: int, steps: int, nodes: int = 3, bare: bool = True) -> None:
    """Judges a run in this process that reorders, repeats and loses messages, and undoes writes.

    With ``bare``, the judge sees no match_index, log length or commit index.
    """
    draw, judge = random.Random(seed), Judge(nodes)
    programs: dict[int, Any] = {}
    latest: dict[int, Step] = {}
    disks: dict[int, Any] = {}
    flying: list[tuple[int, int, Body]] = []

    def step(node: int, request: Body, lost: bool = False) -> None:
        before = None if request["op"] == "start" else latest[node]
        request["now_ms"] = max(request.get("now_ms", 0), before.request["now_ms"] if before else 0)
        text = programs[node]._RaftNode__answer(json.loads(json.dumps(request)))
        answer, seen = json.loads(text), json.loads(text)
        if bare:
            seen = {k: v for k, v in seen.items() if k not in ("last_log_index", "commit_index")}
            for body in (request.get("message", {}), *(s["message"] for s in seen.get("send", ()))):
                body.pop("match_index", None)
        latest[node] = Step(0, before, node, request, seen)
        judge.add(latest[node])
        if not (lost and "store" in answer):
            disks[node] = answer.get("store", disks.get(node))
            flying.extend((node, sent["to"], sent["message"]) for sent in answer.get("send", ()))
        if lost:
            start(node)

    def start(node: int) -> None:
        programs[node] = raft(node, nodes, draw.getrandbits(31))
        step(node, {"op": "start", "stored": disks.get(node)})

    for node in range(1, nodes + 1):
        start(node)
    for value in range(1, steps):
        node, dice, lost = draw.randint(1, nodes), draw.random(), draw.random() < 0.02
        leads = latest[node].answer["role"] == "leader"
        if dice < 0.85 and flying:
            place = draw.randrange(max(0, len(flying) - draw.choice((3, 3, 6, 99))), len(flying))
            sender, to, body = flying[place] if draw.random() < 0.1 else flying.pop(place)
            step(to, {"op": "message", "from": sender, "message": dict(body)}, lost)
        elif leads and draw.random() < 0.5:
            step(node, {"op": "propose", "value": value}, lost)
        elif leads or draw.random() < 0.3:
            step(node, {"op": "timer", "now_ms": latest[node].answer["wake_ms"]}, lost)
    assert judge.gaps == {}


@pytest.mark.slow
@pytest.mark.parametrize("variant", ["", "no-op", "pre-vote"])
def test_a_correct_raft_raises_no_alarm(variant: str) -> None:
    for seed in range(12):
        print("seed", seed)
        storm(RAFT["VARIANTS"].get(variant, RAFT["Raft"]), seed, 600, 3 + seed % 3, seed % 2 == 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "rule"),
    [
        ("heartbeat-skips-log-check", "log_matching"),
        ("every-append-cuts-log", "acknowledged_entries_kept"),
        ("commit-of-old-term", "commit_in_own_term"),
        ("old-votes-counted", "leader_has_quorum"),
        ("match-index-from-log-length", "commit_has_quorum"),
        ("vote-not-stored", "one_vote_per_term"),
        ("logs-compared-by-length", "vote_for_up_to_date_log"),
        ("vote-cleared-by-append", "one_vote_per_term"),
    ],
)
def test_a_planted_bug_breaks_its_rule(bug: str, rule: str) -> None:
    raft = type("Buggy", (RAFT["Raft"],), {"bug": bug})
    found: collections.Counter[str] = collections.Counter()
    for seed in range(200):
        try:
            storm(raft, seed, 400)
        except BrokenRuleError as broken:
            print("seed", seed, broken.description)
            found[broken.rule] += 1
            if broken.rule == rule:
                return
    pytest.fail(f"only {dict(found)}")


def test_an_append_without_entries_or_a_position_is_told_as_a_heartbeat(run: Run) -> None:
    run.says(1, {"kind": "AppendEntries", "term": 1, "entries": []})
    assert "heartbeat" in story.Story(run.history).sentences[-1]
