"""Tells a run of a program in numbered sentences."""

from __future__ import annotations

import bisect
import json
from collections.abc import Iterator
from typing import Any

from electionlab._util.text import listed
from electionlab._util.untrusted import shown
from electionlab.tools.test_raft.judge import HarmlessError, Judge
from electionlab.tools.test_raft.steps import History, Step

#: How many receivers, entries or values a sentence lists.
_MAX_LISTED_ITEMS = 4
_STATE_FIELDS = ("role", "term", "last_log_index", "commit_index")


class Story:
    """The steps of a run in which something happens, numbered from 1.

    Attributes:
        sentences: One for each such step. The nodes' first starts and idle timers have none.
        lines: For each sentence, the length of the history after its step.
    """

    def __init__(self, history: History | None) -> None:
        self.sentences: list[str] = []
        self.lines: list[int] = []
        steps = self._steps = history.steps() if history else []
        broken = history.broken if history else None
        self._strict = broken is None or isinstance(broken, HarmlessError)
        started = set()
        for line, step in enumerate(steps, 1):
            is_routine = is_idle(step) if step.node in started else not step.answer.get("send")
            if not is_routine or (broken and line == len(steps)):
                causes = _causes(step) if step.node in started else ["starts"]
                stores = ["writes to its disk"] if "store" in step.answer and step.before else []
                parts = causes + (list(_effects(step)) or stores)
                self.sentences.append(f"node {step.node} {listed(parts)}")
                self.lines.append(line)
            started.add(step.node)

    def at(self, line: int) -> str:
        """Returns the phrase for the step of this story that contains one of the judge's lines."""
        number = bisect.bisect_right(self.lines, line)
        return f"in step {number}" if number else "at the start"

    def _judge(self) -> Judge:
        return Judge(self._steps[0].request["nodes"], self.at, self._strict)

    def states(self, node: int) -> dict[int, str]:
        """Returns a node's state after each of its lines before the violation."""
        judge = self._judge()
        return {
            line: judge.describe(node)
            for line, step in enumerate(self._steps, 1)
            if not judge.read([step]).broken and step.node == node and not step.is_idle
        }

    def violation(self) -> str:
        """Judges the run again, so that its violation is described by the steps of this story."""
        broken = self._judge().read(self._steps).broken
        assert broken is not None
        return f"{self.at(broken.line)}, node {broken.node} {broken.description}"


def is_idle(step: Step) -> bool:
    """Whether a step is a timer after which the node sends, stores and shows nothing new."""
    return step.request["op"] == "timer" and not step.answer.get("send") and not changes(step)


def changes(step: Step) -> bool:
    """Whether a step changes anything that can be seen of its node."""
    if step.before is None or step.crash or step.answer.get("apply") or "store" in step.answer:
        return True
    old, new = step.before.answer, step.answer
    return any(old.get(name) != new.get(name) for name in _STATE_FIELDS)


def _value_text(value: Any) -> str:
    return "a no-op" if value is None else shown(json.dumps(value), 20)


def _list_first_items(parts: list[str]) -> str:
    more = len(parts) - _MAX_LISTED_ITEMS + 1
    return listed(parts if more < 2 else [*parts[: _MAX_LISTED_ITEMS - 1], f"{more} more"])


def _name_message(message: dict[str, Any]) -> str:
    """Names a message without its term, as the object of "sends" or "gets"."""
    kind = message["kind"]
    if kind == "RequestVote":
        return "vote request"
    if kind == "RequestVoteReply" and "vote_granted" in message:
        return "vote" if message["vote_granted"] else "refusal"
    if kind == "AppendEntriesReply" and "success" in message:
        return "acknowledgement" if message["success"] else "rejection"
    if kind == "AppendEntries" and "entries" in message:
        if not (count := len(message["entries"] or ())):
            return "heartbeat"
        if "prev_log_index" in message:
            first = message["prev_log_index"] + 1
            return f"entries {first} to {first + count - 1}" if count > 1 else f"entry {first}"
    if kind == "InstallSnapshot" and "last_included_index" in message:
        return f"snapshot (to entry {shown(message['last_included_index'], 20)})"
    return "heartbeat" if kind == "Heartbeat" else shown(kind, 40)


def _causes(step: Step) -> list[str]:
    request = step.request
    if request["op"] == "start":
        return ["crashes", f"restarts in term {step.answer['term']}"]
    if request["op"] == "propose":
        return [f"gets the proposal {request['value']}"]
    if request["op"] == "timer":
        leads = step.before is not None and step.before.answer["role"] == "leader"
        return ["wakes up" if leads or not step.answer.get("send") else "times out"]
    message = request["message"]
    what = _name_message(message)
    term = f" of term {shown(message['term'], 20)}" if "term" in message else ""
    if what.startswith("entr"):
        return [f"gets node {request['from']}'s append{term} with {what}"]
    if what == "heartbeat" and (previous := message.get("prev_log_index")):
        term += f" after entry {shown(previous, 20)}"
    return [f"gets node {request['from']}'s {what}{term}"]


def _effects(step: Step) -> Iterator[str]:
    if step.crash:
        yield "ends with an error"
        return
    new, request = step.answer, step.request
    old = step.before.answer if step.before else new
    sent: dict[str, list[str]] = {}
    for each in new.get("send", ()):
        receivers = sent.setdefault(_name_message(each["message"]), [])
        receivers += [] if str(each["to"]) in receivers else [str(each["to"])]
    if sent.pop("vote request", None):
        yield f"asks for votes in term {new['term']}"
    elif new["role"] != old["role"]:
        yield f"becomes {new['role']} in term {new['term']}"
    elif new["term"] != old["term"] and new["term"] != request.get("message", {}).get("term"):
        yield f"enters term {new['term']}"
    applied = [f"{_value_text(e.get('value'))} at index {e['index']}" for e in new.get("apply", ())]
    if applied:
        yield f"applies {_list_first_items(applied)}"
    elif new.get("commit_index") != old.get("commit_index") and "commit_index" in new:
        yield f"sets its commit index to {new['commit_index']}"
    for what, receivers in sent.items():
        is_reply = what in _REPLY_PHRASES or what.endswith("Reply")
        if is_reply and receivers == [str(request.get("from"))]:
            yield _REPLY_PHRASES.get(what, "replies")
        else:
            nodes = "nodes" if len(receivers) > 1 else "node"
            article = "" if what.startswith("entr") or what[:1].isupper() else "a "
            yield f"sends {article}{what} to {nodes} {_list_first_items(receivers)}"


_REPLY_PHRASES = {
    "vote": "grants it", "refusal": "refuses", "acknowledgement": "accepts",
    "rejection": "rejects",
}  # fmt: skip
