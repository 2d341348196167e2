"""`conform` refuses the textbook bugs in small traces, accepts their neighbours, and warns."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from conformance import TRACES, judged, lines_of

import electionlab as el


class Run:
    """Writes a complete trace of the servers 1, 2 and 3, as etcd's library would.

    ``alone`` names a server that takes itself for the only voter. The servers obey the test, and
    check nothing.
    """

    def __init__(self, alone: int = 0) -> None:
        self.lines: list[str] = []
        self.time = 0
        self._voters = {n: [str(n)] if n == alone else ["1", "2", "3"] for n in (1, 2, 3)}
        self._states: dict[int, dict[str, Any]] = {
            n: {"term": 1, "vote": 0, "commit": 0, "role": "Follower", "log": []} for n in (1, 2, 3)
        }
        for n in self._states:
            self.event(n, "BecomeFollower")

    def event(self, n: int, name: str, msg: dict[str, Any] | None = None, **changes: Any) -> None:
        s = self._states[n]
        s.update(changes)
        self.time += 1
        event = {
            "name": name,
            "nid": str(n),
            "state": {"term": s["term"], "vote": str(s["vote"]), "commit": s["commit"]},
            "role": "State" + s["role"],
            "log": len(s["log"]),
            "conf": [self._voters[n], []],
            "msg": msg,
        }
        self.lines.append(json.dumps({"tag": "trace", "ts": self.time, "event": event}))

    def _deliver(self, sender: int, to: int, kind: str, **fields: Any) -> None:
        name = {"Vote": "RequestVoteRequest", "VoteResp": "RequestVoteResponse"}.get(
            kind, "AppendEntriesRequest" if kind == "App" else "AppendEntriesResponse"
        )
        term = self._states[sender]["term"]
        msg = {"type": "Msg" + kind, "term": term, "from": str(sender), "to": str(to), **fields}
        self.event(sender, "Send" + name, msg)
        self.event(to, "Receive" + name, msg)

    def _follow(self, n: int, sender: int) -> None:
        if (term := self._states[sender]["term"]) > self._states[n]["term"]:
            self.event(n, "BecomeFollower", term=term, vote=0, role="Follower")

    def campaign(self, n: int, term: int) -> None:
        self.event(n, "BecomeCandidate", term=term, vote=n, role="Candidate")

    def vote(self, voter: int, n: int, adopts: bool = True, grants: bool = True) -> None:
        log = self._states[n]["log"]
        self._deliver(n, voter, "Vote", index=len(log), logTerm=log[-1] if log else 0)
        if adopts:
            self._follow(voter, n)
        self._deliver(voter, n, "VoteResp", reject=not grants)
        if grants:
            self._states[voter]["vote"] = n

    def win(self, n: int) -> None:
        self.event(n, "BecomeLeader", role="Leader")

    def elect(self, n: int, term: int, *voters: int) -> None:
        self.campaign(n, term)
        for voter in voters:
            self.vote(voter, n)
        self.win(n)

    def append(self, n: int, count: int) -> None:
        s = self._states[n]
        self.event(n, "ApplyConfChange", log=s["log"] + count * [s["term"]])

    def replicate(self, n: int, follower: int, last: int, **outcome: Any) -> None:
        """Sends the first entries. By default, the follower is left with exactly those."""
        s = self._states[n]
        self._deliver(n, follower, "App", index=0, logTerm=0, entries=last, commit=s["commit"])
        self._follow(follower, n)
        self._states[follower].update({"log": s["log"][:last]} | outcome)
        self._deliver(follower, n, "AppResp", reject=False, index=last)

    def commit(self, n: int, index: int) -> None:
        self.event(n, "Commit", commit=index)

    def restart(self, n: int, **restored: Any) -> None:
        self.event(n, "InitState", role="Follower", **restored)
        self.event(n, "BecomeFollower")


Judge = Callable[[Run], el.types.Conformance]


@pytest.fixture
def judge(tmp_path: Path) -> Judge:
    return lambda run: judged(run.lines, tmp_path)


def outcome(result: el.types.Conformance) -> str:
    return result.rule or result.verdict


def with_entries(count: int, alone: int = 0) -> Run:
    """Returns a run in which server 1 leads term 2, and has copied its entries to server 2."""
    run = Run(alone)
    run.elect(1, 2, 2)
    run.append(1, count)
    run.replicate(1, 2, count)
    return run


@pytest.mark.parametrize(("index", "expected"), [(2, "commit_in_own_term"), (3, "valid")])
def test_an_old_entry_is_committed_only_with_a_new_one(
    judge: Judge, index: int, expected: str
) -> None:
    run = with_entries(2)
    run.elect(2, 3, 3)
    run.append(2, 1)
    run.replicate(2, 3, index)
    run.commit(2, index)
    assert outcome(judge(run)) == expected


@pytest.mark.parametrize(
    ("commit", "kept", "expected"),
    [(0, 2, "acknowledged_entries_kept"), (4, 2, "no_committed_entry_lost"), (4, 6, "valid")],
)
def test_a_late_append_does_not_cut_the_log(
    judge: Judge, commit: int, kept: int, expected: str
) -> None:
    run = with_entries(6)
    run.commit(1, commit)
    run.replicate(1, 2, 6, commit=commit)
    run.replicate(1, 2, 2, log=kept * [2])
    assert outcome(judge(run)) == expected


def test_a_conflict_cuts_the_log(judge: Judge) -> None:
    run = Run()
    run.elect(1, 2, 2)
    run.append(1, 6)
    run.elect(2, 3, 3)
    run.append(2, 2)
    run.replicate(2, 1, 2)
    assert outcome(judge(run)) == "valid"


@pytest.mark.parametrize(("voters", "expected"), [((), "leader_has_quorum"), ((2,), "valid")])
def test_a_leader_needs_a_quorum(judge: Judge, voters: tuple[int, ...], expected: str) -> None:
    run = Run()
    run.elect(1, 2, *voters)
    assert outcome(judge(run)) == expected


@pytest.mark.parametrize(("adopts", "expected"), [(False, "newer_term_adopted"), (True, "valid")])
def test_even_a_refusal_adopts_the_newer_term(judge: Judge, adopts: bool, expected: str) -> None:
    run = Run()
    run.campaign(1, 2)
    run.vote(2, 1, adopts=adopts, grants=False)
    assert outcome(judge(run)) == expected


@pytest.mark.parametrize(("commit", "expected"), [(1, "leader_completeness"), (0, "valid")])
def test_a_leader_has_every_committed_entry(judge: Judge, commit: int, expected: str) -> None:
    run = with_entries(1, alone=3)
    run.commit(1, commit)
    run.elect(3, 3)
    assert outcome(judge(run)) == expected


@pytest.mark.parametrize(("commit", "expected"), [(1, "state_machine_safety"), (0, "valid")])
def test_only_one_entry_is_committed_at_an_index(judge: Judge, commit: int, expected: str) -> None:
    run = with_entries(1, alone=3)
    run.elect(3, 3)
    run.append(3, 1)
    run.commit(1, commit)
    run.commit(3, 1)
    assert outcome(judge(run)) == expected


@pytest.mark.parametrize(("commit", "expected"), [(2, "commit_follows_leader"), (1, "valid")])
def test_a_follower_commits_no_more_than_its_leader(
    judge: Judge, commit: int, expected: str
) -> None:
    run = with_entries(2)
    run.commit(1, 1)
    run.replicate(1, 2, 2, commit=commit)
    assert outcome(judge(run)) == expected


def test_the_voter_that_forgets_is_blamed_with_its_lines(judge: Judge) -> None:
    run = Run()
    run.elect(1, 2, 2)
    run.restart(2, vote=0)
    result = judge(run)
    assert result.rule == "one_vote_per_term"
    assert result.sentence.startswith("server 2 ")
    events = [json.loads(line)["event"] for line in result.evidence.values()]
    assert [(e["nid"], e["name"]) for e in events] == [
        ("2", "SendRequestVoteResponse"),
        ("2", "BecomeFollower"),
    ]


def test_a_member_without_lines_is_pointed_out(judge: Judge) -> None:
    run = with_entries(1)
    run.lines = [line for line in run.lines if '"nid": "3"' not in line]
    assert "{3} have no lines" in judge(run).assumption


def warnings(result: el.types.Conformance) -> str:
    assert result.verdict == "valid"
    assert all(warning.split()[-1] in str(result) for warning in result.warnings)
    return " ".join(result.warnings)


#: Eight terms, each with its leader, the leader before it, and the third server.
TURNS = [(term, term % 3 + 1, (term - 1) % 3 + 1, (term + 1) % 3 + 1) for term in range(2, 10)]


@pytest.mark.parametrize("ends", [False, True])
def test_split_votes_that_never_end_are_pointed_out(judge: Judge, ends: bool) -> None:
    run = Run()
    for term, *servers in TURNS:
        for n in servers:
            run.campaign(n, term)
    if ends:
        run.elect(1, 10, 2)
    assert ("split votes" in warnings(judge(run))) != ends


def test_a_server_that_is_cut_off_may_run_in_vain(judge: Judge) -> None:
    run = with_entries(1)
    for term in range(2, 32):
        run.campaign(3, term)
    assert not warnings(judge(run))


@pytest.mark.parametrize(("wait", "hasty"), [(20, True), (300, False)])
def test_elections_just_after_a_heartbeat_are_pointed_out(
    judge: Judge, wait: int, hasty: bool
) -> None:
    run = Run()
    for term, leader, _, successor in TURNS:
        run.elect(leader, term, successor)
        for _ in range(3):
            run.time += 100
            run.replicate(leader, successor, 0)
        run.time += wait
    assert ("heartbeat interval" in warnings(judge(run))) == hasty


@pytest.mark.parametrize("restarts", [False, True])
def test_leaders_that_are_replaced_within_reach_are_pointed_out(
    judge: Judge, restarts: bool
) -> None:
    run = Run()
    for term, leader, predecessor, _ in TURNS:
        if restarts:
            run.restart(predecessor)
        run.elect(leader, term, predecessor)
    assert ("are replaced" in warnings(judge(run))) != restarts


def test_voters_that_change_without_a_joint_configuration_are_refused(tmp_path: Path) -> None:
    rows = [json.loads(line) for line in lines_of(TRACES / "allowed_0.ndjson.gz")]
    first = next(n for n, row in enumerate(rows) if row["event"]["conf"][1])
    rows[first]["event"]["conf"][1] = []
    result = judged([json.dumps(row) for row in rows[: first + 1]], tmp_path)
    assert (result.rule, result.event) == ("one_configuration_at_a_time", first)
