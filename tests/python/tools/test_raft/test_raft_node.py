"""Talks to small subclasses of `RaftNode` through the line protocol."""

from __future__ import annotations

import json
import subprocess
import sys
import textwrap
from typing import Any

START = {"op": "start", "now_ms": 5.0, "node": 2, "nodes": 4, "seed": 7, "stored": None}
PROPOSE = {"op": "propose", "now_ms": 6.0, "value": 17}


def talk(handlers: str, *requests: dict[str, Any]) -> tuple[list[Any], str, int]:
    """Returns the answers, the standard error and the exit code of a class with this body."""
    body = textwrap.indent(textwrap.dedent(handlers), "    ")
    code = f"import sys\nfrom electionlab.raft_node import RaftNode\nclass N(RaftNode):\n{body}\n"
    done = subprocess.run(
        [sys.executable, "-c", code + "N.run()"],
        input="\n".join(map(json.dumps, requests)),
        capture_output=True,
        text=True,
        check=False,
    )
    return [json.loads(line) for line in done.stdout.splitlines()], done.stderr, done.returncode


def test_a_later_change_alters_neither_the_disk_nor_a_message() -> None:
    handlers = """
        def on_start(self, stored):
            self.log = stored.get("log", [])
        def on_pre_vote(self, sender, message):
            self.log.append(message.term)
            self.persist(log=self.log)
            self.send(sender, "Hello", log=self.log, peers=self.peers, majority=self.majority)
            self.log.append(0)
        def on_propose(self, value):
            self.role, self.term, self.commit_index = "leader", 3, 1
            self.apply(1, value)
    """
    message = {"op": "message", "now_ms": 6, "from": 1, "message": {"kind": "PreVote", "term": 9}}
    (_, first, second), _, code = talk(handlers, START | {"stored": {"log": [8]}}, message, PROPOSE)
    assert code == 0
    assert first["store"] == {"log": [8, 9]}
    hello = {"kind": "Hello", "log": [8, 9], "peers": [1, 3, 4], "majority": 3}
    assert first["send"] == [{"to": 1, "message": hello}]
    applied = [{"index": 1, "value": 17}]
    assert second == {
        "role": "leader",
        "term": 3,
        "commit_index": 1,
        "wake_ms": None,
        "apply": applied,
    }


def test_timers_end_once_and_in_order_unless_cancelled() -> None:
    handlers = """
        def on_start(self, stored):
            for timer, after_ms in [("c", 1), ("b", 20), ("a", 10), ("never", 15), ("c", 40)]:
                self.set_timer(timer, after_ms)
        def on_timeout(self, timer):
            self.send(1, timer)
            self.cancel_timer("never")
    """
    times = [{"op": "timer", "now_ms": now_ms} for now_ms in (30, 45)]
    answers, _, _ = talk(handlers, START, PROPOSE | {"now_ms": 30}, *times)
    assert [answer["wake_ms"] for answer in answers] == [15, 15, 45, None]
    kinds = [[sent["message"]["kind"] for sent in answer.get("send", ())] for answer in answers]
    assert kinds == [[], [], ["a", "b"], ["c"]]


def test_a_restart_and_a_load_repeat_the_random_numbers() -> None:
    handlers = """
        def on_propose(self, value):
            self.term += self.random.randrange(10**9)
    """
    again = [START, PROPOSE, START | {"seed": 8}, PROPOSE]
    answers, _, _ = talk(handlers, START, PROPOSE, {"op": "save"}, PROPOSE, *again)
    assert answers[1] == answers[5] != answers[7]
    assert talk(handlers, {"op": "load", **answers[2]}, PROPOSE)[0] == [{}, answers[3]]


def test_prints_and_tracebacks_go_to_standard_error() -> None:
    handlers = """
        def on_start(self, stored):
            print("started")
            self.term = sum(name in sys.modules for name in ("electionlab._core", "numpy"))
        def on_propose(self, value):
            raise KeyError("oops")
    """
    answers, errors, code = talk(handlers, START, PROPOSE, START)
    assert [answer["term"] for answer in answers] == [0]
    assert code == 1
    assert errors.startswith("started\nTraceback")
    assert "KeyError: 'oops'" in errors


def test_a_property_is_reported_but_a_method_is_neither_reported_nor_called() -> None:
    handlers = """
        def last_log_index(self):
            raise AssertionError
        def leader(self, term):
            raise AssertionError
        @property
        def commit_index(self):
            return 0
    """
    answers, errors, code = talk(handlers, START)
    assert code == 0, errors
    assert answers[0]["commit_index"] == 0
    assert not {"last_log_index", "leader"} & set(answers[0])
