"""Lost leaders without a logged election, and the headline's claims about calm and outages."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

import electionlab as el
from electionlab.cli import app
from tests.python.tools.audit.log_variants import Files, audit_of, timed
from tests.python.tools.audit.test_audit import CAPTURES, LOGS, facts, files_of, whole

INFO = re.compile(r'\[INFO\]|level":"info"| INFO | I \| | INFO: ')
REFUSED = '[ERROR] raft: failed to make requestVote RPC: target="{{Voter {0} {0}:1}}" error="{1}"'
STEPS_DOWN = [
    (0, "[WARN]  raft: failed to contact: server-id=b time=500.1ms"),
    (0, "[WARN]  raft: failed to contact: server-id=c time=500.1ms"),
    (0, "[WARN]  raft: failed to contact quorum of nodes, stepping down"),
    (0, '[INFO]  raft: entering follower state: follower="Node at a:1 [Follower]"'),
]


def log(*lines: tuple[float, str]) -> Files:
    return {"log": [f"2031-01-01T10:00:{at:06.3f}Z {text}" for at, text in lines]}


def runs(at: float, term: int) -> tuple[float, str]:
    return at, f'[INFO]  raft: entering candidate state: node="Node at a:1 [Candidate]" term={term}'


def campaign(rounds: int, error: str) -> Files:
    lines = [*STEPS_DOWN, (1.5, "[WARN]  raft: heartbeat timeout reached, starting election")]
    for n in range(rounds):
        at = 1.5 + 1.5 * n
        lines += [(at, "[WARN]  raft: Election timeout reached, restarting election")] * bool(n)
        lines += [runs(at, 31 + n), *((at, REFUSED.format(peer, error)) for peer in "bc")]
    return log(*lines)


def window(files: Files, start: float, end: float) -> Files:
    return {
        n: [line for at, line in timed(lines) if start < at < end] for n, lines in files.items()
    }


@pytest.mark.parametrize(
    ("rounds", "error", "certain"),
    [(6, "connection refused", True), (1, "connection refused", False), (6, "i/o timeout", False)],
)
def test_an_outage_is_certain_only_if_it_lasts_and_concerns_a_majority(
    rounds: int, error: str, certain: bool, tmp_path: Path
) -> None:
    audit = audit_of(campaign(rounds, error), tmp_path)
    (change,) = audit.changes
    assert (change.from_, change.to, change.without_leader_ms) == ("a:1", None, None)
    assert audit.leaderless is not None
    assert audit.leaderless.certain == ("NO LEADER" in audit.headline) == certain


@pytest.mark.parametrize(("term", "count"), [(2, 0), (3, 0), (214, 1)])
def test_only_an_election_in_a_low_term_may_be_the_first(
    term: int, count: int, tmp_path: Path
) -> None:
    lines = [(0.0, "[WARN]  raft: heartbeat timeout reached, starting election"), runs(0, term)]
    audit = audit_of(log(*lines, (1, f"[INFO]  raft: election won: term={term} tally=2")), tmp_path)
    assert [(c.term, c.without_leader_ms) for c in audit.changes] == [(term, None)] * count
    assert bool(audit.doubt) == (term == 3)


@pytest.mark.parametrize(
    "line",
    [
        "[WARN]  core: leadership lost, stopping active operation",
        "[INFO]  agent.server: cluster leadership lost",
        '[ERROR] raft: peer has newer term, stopping replication: peer="{Voter c c:1}"',
        "[WARN]  raft: failed to contact quorum of nodes, stepping down",
    ],
)
def test_one_line_is_enough_to_show_a_loss(line: str, tmp_path: Path) -> None:
    assert [change.to for change in audit_of(log((0, line)), tmp_path).changes] == [None]


def test_one_followers_timeout_is_neither_a_loss_nor_calm(tmp_path: Path) -> None:
    line = "[WARN]  raft: heartbeat timeout reached, starting election: last-leader-id=b"
    audit = audit_of(log((0, line), runs(0, 9)), tmp_path)
    assert not audit.changes
    assert audit.doubt
    refused = (0.1, REFUSED.format("b", "connection refused"))
    (change,) = audit_of(log((0, line), runs(0, 9), refused), tmp_path).changes
    assert change.from_ == "b"


def test_a_zookeeper_election_without_an_epoch_has_a_winner(tmp_path: Path) -> None:
    lines = [(0.0, f"[myid:{n}] - Exception when following the leader") for n in (1, 2)]
    lines += [(0.1, f"[myid:{n}] - LOOKING") for n in (1, 2)]
    audit = audit_of(log(*lines, (1, "[myid:1] - FOLLOWING"), (1, "[myid:2] - LEADING")), tmp_path)
    assert [row[:3] for row in facts(audit)] == [(None, None, "2")]
    assert audit.leaderless is None


@pytest.mark.parametrize(
    ("synchronized", "after_s", "losses"), [(False, 0.01, 0), (True, 0.01, 1), (False, 55, 1)]
)
def test_zookeeper_servers_that_fail_to_join_a_leader_have_lost_none(
    synchronized: bool, after_s: float, losses: int, tmp_path: Path
) -> None:
    steps = [(0.0, "LOOKING"), (0.2, "FOLLOWING - LEADER ELECTION TOOK - 200 MS")]
    steps += [(0.205, "Getting a diff from the leader 0x0")] * synchronized
    steps += [(0.2 + after_s, "Exception when following the leader"), (0.3 + after_s, "LOOKING")]
    lines = [(at, f"[myid:{n}] - {text}") for at, text in steps for n in (1, 2)]
    assert len(audit_of(log(*lines), tmp_path).changes) == losses


def test_the_exit_code_says_if_nothing_was_read() -> None:
    line = '{"level":"info","ts":"2031-01-01T10:00:00Z","caller":"mvcc/index.go:2","msg":"compact"}'
    result = CliRunner().invoke(app, ["audit", "--json"], input=line + "\n")
    assert result.exit_code == 1
    assert json.loads(result.stdout)["doubt"]


@pytest.mark.slow
def test_every_output_works_without_a_successor(tmp_path: Path) -> None:
    audit_of(campaign(6, "connection refused"), tmp_path)
    out = {"html": "a.html", "debugger": "b.html", "csv": "c.csv", "save": "d", "plot": "e.png"}
    options = [f"--{name}={tmp_path / file}" for name, file in out.items()]
    result = CliRunner().invoke(app, ["audit", str(tmp_path / "log"), "--json", *options])
    assert result.exit_code == 0, result.output
    assert json.loads(result.stdout)["leaderless"]["certain"]
    assert "None" not in (tmp_path / "a.html").read_text("utf-8").partition("base64")[0]
    assert len(el.audit(tmp_path / "log").trace_of(0))


@pytest.mark.slow
@pytest.mark.parametrize("name", CAPTURES)
def test_partial_views_show_the_losses_and_invent_none(name: str, tmp_path: Path) -> None:
    files = files_of(name)
    assert all(change.term for change in whole(name).changes)
    for row in (LOGS / name / "faults.txt").read_text("utf-8").splitlines()[1:]:
        fault, began, leader, term = row.split()
        true = next(change for change in whole(name).changes if (change.term or 0) > int(term))
        if fault in ("isolate", "kill_majority", "pause_majority"):
            part = window(files, float(began) - 1, true.at.timestamp() - 0.5)
            own = part[f"member{leader}.log"]
            if re.search("quorum is not|quorum of nodes|sufficient", " ".join(own)):
                assert len(audit_of({"own": own}, tmp_path).changes) == 1, row
    warnings = {n: [line for line in lines if not INFO.search(line)] for n, lines in files.items()}
    audit = audit_of(warnings, tmp_path)
    assert len(audit.changes) <= len(whole(name).changes)
    assert audit.changes or audit.doubt


@pytest.mark.parametrize(
    "line",
    [
        "[myid:1] - INFO  - Notification time out: 400",
        "[myid:1] - INFO  - New election. My id = 1",
        "[myid:1] - INFO  - Notification: my state:LOOKING; n.sid:2",
        "I | raft: a1 no leader at term 2; dropping proposal",
        "W | etcdserver/api/etcdhttp: /health error; no leader",
        "I | raft: a1 [logterm: 1, index: 3] cast MsgVote for b2 [logterm: 1] at term 2",
    ],
)
def test_a_line_from_within_an_election_is_not_calm(line: str, tmp_path: Path) -> None:
    usual = "I | rafthttp: established a TCP streaming connection with peer b2"
    then = "I | raft: raft.node: a1 elected leader b2 at term 2"
    if "myid" in line:
        usual, then = "[myid:1] INFO binding to port", "[myid:1] INFO Set the current epoch to 1"
    assert not audit_of(log((0, usual)), tmp_path).doubt
    assert audit_of(log((0, usual), (1, line)), tmp_path).doubt
    assert not audit_of(log((0, usual), (1, line), (2, then)), tmp_path).leaderless


@pytest.mark.parametrize(
    ("line", "counts"),
    [
        ('[ERROR] agent: Coordinate update error: error="No cluster leader"', True),
        ("[ERR] agent: failed to sync remote state: No cluster leader", True),
        ('[ERROR] http: request failed: path="/v1/a" error="rpc error: No cluster leader"', True),
        ('{"@message":"failed to dequeue evaluation","error":"No cluster leader"}', True),
        ('[ERROR] core: x: error="local node not active but active cluster node not found"', True),
        ('[ERROR] http: request failed: error="no such key: No cluster leader"', False),
        ('[ERROR] http: request failed: path="/ error="No cluster leader""', False),
        ('[WARN]  core: x: error="Unexpected response code: 500 (No cluster leader)"', False),
    ],
)
def test_an_error_for_lack_of_a_leader_is_not_calm(line: str, counts: bool, tmp_path: Path) -> None:
    leads = (0, "[WARN]  raft: failed to contact: server-id=b time=500.1ms")
    named = (0.5, '[INFO]  raft: entering leader state: leader="Node at a:1 [Leader]"')
    later = (2, REFUSED.format("b", "i/o timeout"))
    assert bool(audit_of(log(leads, (1, line), later), tmp_path).doubt) == counts
    audit = audit_of(log(named, (1, line), later), tmp_path)
    assert bool(audit.leaderless) == counts
    found = (1.5, "[INFO]  agent.server: New leader elected: payload=b")
    assert not audit_of(log(named, (1, line), found, later), tmp_path).leaderless


def test_a_newly_followed_leader_is_calm_only_if_it_led_before(tmp_path: Path) -> None:
    lost = (0, "I | raft: raft.node: a1 lost leader b2 at term 8")
    follows = (1, "I | raft: raft.node: a1 elected leader b2 at term 8")
    assert audit_of(log(follows), tmp_path).doubt
    assert not audit_of(log(lost, follows), tmp_path).doubt


def test_two_announced_leaders_are_named(tmp_path: Path) -> None:
    line = "[INFO]  agent.server: New leader elected: payload=consul-"
    audit = audit_of(log((0, f"{line}1"), (9, f"{line}2")), tmp_path)
    assert [each.line for each in audit.last_lines] == [1, 2]
    assert "consul-1 and consul-2" in str(audit)


def test_one_late_check_gives_no_timeout(tmp_path: Path) -> None:
    late = [(at, text.replace("500.1ms", "1.3274s")) for at, text in STEPS_DOWN]
    assert audit_of(log(*late), tmp_path).settings_source == "assumed"


LOST = 0, "[INFO]  nomad: cluster leadership lost"
ZOOKEEPER = "[myid:{0}] - INFO  [QuorumPeer[myid={0}]:QuorumPeer@1] - {1}".format
HANDED_OVER = {
    "ts": "2031-01-01T10:00:00.000Z",
    "caller": "etcdserver/server.go:1",
    "msg": "leadership transfer finished",
    "local-member-id": "a1",
    "new-leader-member-id": "b2",
}
BROADCASTS = "Peer state changed: leading - broadcast"


@pytest.mark.parametrize(
    ("lines", "old", "new"),
    [
        (
            [LOST, runs(1, 52), (2, f"{STEPS_DOWN[3][1]} leader-address=b:1 leader-id=b")],
            "a:1",
            "b",
        ),
        ([LOST, runs(1, 52), (2, "[INFO]  raft: election won: term=52 tally=2")], "a:1", "a:1"),
        (
            [(0, json.dumps(HANDED_OVER, separators=(",", ":")))],
            "a1",
            "b2",
        ),
        (
            [
                (0, ZOOKEEPER(4, "Exception when following the leader")),
                (1, ZOOKEEPER(4, BROADCASTS)),
            ],
            None,
            "4",
        ),
    ],
)
def test_the_leaders_that_an_excerpt_names_are_listed(
    lines: list[tuple[float, str]], old: str | None, new: str, tmp_path: Path
) -> None:
    [change] = audit_of(log(*lines), tmp_path).changes
    assert (change.from_, change.to) == (old, new)
    assert {each.line for each in change.evidence} == set(range(1, len(lines) + 1))


def test_the_member_with_the_higher_term_is_named(tmp_path: Path) -> None:
    higher = '[ERROR] raft: peer has newer term, stopping replication: peer="{Voter node-c c:1}"'
    other = '[INFO]  raft: aborting pipeline replication: peer="{Voter node-b b:1}"'
    [change] = audit_of(log((0, higher), STEPS_DOWN[3], (0, other)), tmp_path).changes
    assert set(re.findall(r"node-\w", change.sentence)) == {"node-c"}


def test_a_lease_gets_a_cause_only_from_a_failed_request_even_if_wrapped(tmp_path: Path) -> None:
    head = "E0513 09:30:34.360783  leaderelection.go:1] "
    end = f"{head}failed to renew lease a/b: failed to tryAcquireOrRenew context deadline exceeded"
    request = [f"{head}Failed to update lock:", '  Put "https://api": context deadline exceeded']
    for lines, cause in ([end], "unknown"), ([*request, end], "slow"):
        [loss] = audit_of({"log": lines}, tmp_path).lease_losses
        assert (loss.cause, loss.at is None) == (cause, False)


def test_a_guessed_size_is_called_a_guess(tmp_path: Path) -> None:
    assert any("--members" in note for note in audit_of(log(runs(0, 9)), tmp_path).notes)
    assert not any("--members" in note for note in el.audit(tmp_path / "log", members=3).notes)


def test_text_after_an_address_is_not_part_of_a_members_name(tmp_path: Path) -> None:
    line = "[INFO] raft: aborting pipeline replication to peer b:1    10:00:00 [INFO] nomad: done"
    audit = audit_of(log(runs(0, 9), (1, line)), tmp_path)
    assert [member.name for member in audit.members] == ["a:1", "b:1"]


@pytest.mark.parametrize(
    "line",
    ["received terminated signal, shutting down", "failed to save Raft hard state and entries"],
)
def test_the_end_of_a_member_is_calm_only_if_it_followed(line: str, tmp_path: Path) -> None:
    usual = (0, "I | rafthttp: established a TCP streaming connection with peer b2")
    follows = (0, "I | raft: raft.node: a1 elected leader b2 at term 2")
    assert audit_of(log(usual, (9, line)), tmp_path).doubt
    assert not audit_of(log(follows, (9, line)), tmp_path).doubt


@pytest.mark.parametrize("term", [1, 2])
def test_a_pre_vote_after_a_restart_is_not_the_first_election(term: int, tmp_path: Path) -> None:
    lines = [
        f"newRaft a1 [peers: [], term: {term}, commit: 4]",
        f"a1 is starting a new election at term {term}",
        f"a1 became pre-candidate at term {term}",
        f"a1 became candidate at term {term + 1}",
        f"a1 became leader at term {term + 1}",
    ]
    audit = audit_of(log(*enumerate(f"I | raft: {line}" for line in lines)), tmp_path)
    assert bool(audit.changes or audit.doubt) == (term == 2)


def test_whole_seconds_give_neither_milliseconds_nor_a_short_timeout(tmp_path: Path) -> None:
    lines = campaign(4, "timeout")["log"][2:]
    (tmp_path / "log").write_text("\n".join(re.sub(r"\.\d{3}Z", "Z", line) for line in lines))
    result = el.audit(tmp_path / "log")
    assert not re.search(r"10:00:\d\d\.|inferred", str(result))
    # Without a successor, the lines after the loss are quoted too.
    assert any("restarting election" in line.text for line in result.changes[0].evidence)
