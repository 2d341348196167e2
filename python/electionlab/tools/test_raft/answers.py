"""Validates a program's answers against docs/reference/line_protocol.md."""

from __future__ import annotations

import difflib
import json
from typing import Any

from electionlab._util.untrusted import shown
from electionlab.tools.test_raft.process import ProgramError

#: The maximum number of messages in one answer.
MAX_MESSAGES = 1000
#: The maximum number of applied entries in one answer.
MAX_APPLIED = 100_000
#: How deeply lists and objects may be nested in a message or in an applied value.
MAX_NESTING = 16

_MAX_INT = 2**63 - 1
_MIN_INT = -(2**63)
#: The largest term that the engine takes, and so the limit for indexes too.
_MAX_COUNT = 2**62
#: Above this, a float no longer holds a time to the microsecond.
_MAX_MS = 1e12
_ROLES = ("follower", "candidate", "leader")
_OFFERS = ("restart", "save")
_ANSWER_KEYS = (
    "role", "term", "leader", "last_log_index", "commit_index", "send", "store", "apply", "wake_ms",
)  # fmt: skip
_START_KEYS = ("tick_ms", "offers", "election_only")
#: The fields that the judge reads, besides the term. Each is a bool, a list of entries, or a whole
#: number with this minimum. Many programs write -1 for a term or a match that does not exist.
_MESSAGE_FIELDS: dict[str, dict[str, Any]] = {
    "RequestVote": {"last_log_index": 0, "last_log_term": -1},
    "RequestVoteReply": {"vote_granted": bool},
    "AppendEntries": {
        "prev_log_index": 0,
        "prev_log_term": -1,
        "entries": list,
        "leader_commit": 0,
    },
    "AppendEntriesReply": {"success": bool, "match_index": -1},
    "Heartbeat": {"leader_commit": 0},
    "HeartbeatReply": {},
}
#: The type of each such field, whatever the kind of the message.
JUDGED_FIELDS = {"term": int} | {
    name: int if isinstance(wanted, int) else wanted
    for fields in _MESSAGE_FIELDS.values()
    for name, wanted in fields.items()
}
_ABSENT_FIELD: Any = object()


class _FieldError(Exception):
    """A wrong field. Callers add to the front of its path, so that right answers build no text."""

    def __init__(self, path: str, value: Any, allowed: str) -> None:
        self.path, self.value, self.allowed = path, value, allowed

    def inside(self, path: str) -> _FieldError:
        self.path = path + self.path
        return self


def checked_answer(
    answer: dict[str, Any], request: dict[str, Any], node: int, nodes: int
) -> dict[str, Any]:
    """Validates the answer of a node to a request, and returns it, changed in place.

    An optional field that is null is removed, except that "store" and "wake_ms" stay, a "leader" of
    0 or null becomes None, and "entries" becomes an empty list. Every entry gets a "value".

    Raises:
        ProgramError: A field is missing, unknown or wrong.
    """
    op = request["op"]
    try:
        if op == "save":
            _check_keys(answer, ("saved",))
            if "saved" not in answer:
                raise _FieldError("saved", _ABSENT_FIELD, "must be the state of the process")
        elif op != "load":
            _check_step(answer, op, node, nodes)
    except _FieldError as wrong:
        path = shown(wrong.path, 100)
        what = (
            f"no {path}"
            if wrong.value is _ABSENT_FIELD
            else f"{path}={_value_text(wrong.value, 80)}"
        )
        raise ProgramError(
            "output",
            f"node {node} answered with {what}: {wrong.allowed} (the request was "
            f"{_value_text(request, 200)})",
        ) from None
    return answer


def _check_step(answer: dict[str, Any], op: str, node: int, nodes: int) -> None:
    for key, value in tuple(answer.items()):
        if key in ("role", "term", "store"):
            continue
        if key == "wake_ms":
            if value is not None:
                _check_time(key, value, -_MAX_MS)
        elif key == "leader":
            if value is not None and not (type(value) is int and 0 <= value <= nodes):
                raise _FieldError(key, value, f"must be 1 to {nodes}, or 0 or null for nobody")
            answer[key] = value or None
        elif value is None and (key in _ANSWER_KEYS or key in _START_KEYS):
            del answer[key]
        elif key in ("last_log_index", "commit_index"):
            _check_whole(key, value, 0)
        elif key == "send":
            _check_send(value, node, nodes)
        elif key == "apply":
            _check_apply(value)
        elif key not in _START_KEYS:
            raise _unknown_key_error(
                key, value, _ANSWER_KEYS + _START_KEYS if op == "start" else _ANSWER_KEYS
            )
        elif op != "start":
            raise _FieldError(key, value, 'is allowed only in the answer to "start"')
        elif key == "tick_ms":
            _check_time(key, value, 0.1)
        elif key == "election_only":
            _check_bool(key, value)
        elif type(value) is not list or any(offer not in _OFFERS for offer in value):
            raise _FieldError(key, value, 'must be a list of "restart", "save" or both')
    if (role := answer.get("role", _ABSENT_FIELD)) not in _ROLES:
        raise _FieldError("role", role, 'must be "follower", "candidate" or "leader"')
    _check_whole("term", answer.get("term", _ABSENT_FIELD), 0)


def _check_send(send: Any, node: int, nodes: int) -> None:
    _check_objects("send", send, MAX_MESSAGES)
    for i, sent in enumerate(send):
        try:
            to, message = sent.get("to", _ABSENT_FIELD), sent.get("message", _ABSENT_FIELD)
            if len(sent) != 2 or to is _ABSENT_FIELD or message is _ABSENT_FIELD:
                _check_keys(sent, ("to", "message"))
            if type(to) is not int or not 1 <= to <= nodes or to == node:
                raise _FieldError("to", to, f"must be a node from 1 to {nodes}, but not the sender")
            if type(message) is not dict:
                raise _FieldError("message", message, 'must be an object with a "kind"')
        except _FieldError as wrong:
            raise wrong.inside(f"send[{i}].") from None
        try:
            _check_message(message)
        except _FieldError as wrong:
            raise wrong.inside(f"send[{i}].message.") from None


def _check_message(message: dict[str, Any]) -> None:
    kind = message.get("kind", _ABSENT_FIELD)
    if type(kind) is not str or not 0 < len(kind) <= 100 or not kind.isprintable():
        raise _FieldError("kind", kind, 'must be a name, such as "RequestVote"')
    if (fields := _MESSAGE_FIELDS.get(kind)) is not None:
        _check_whole("term", message.get("term", _ABSENT_FIELD), 0)
        for name, wanted in fields.items():
            if (value := message.get(name, _ABSENT_FIELD)) is _ABSENT_FIELD:
                continue
            if wanted is list:
                message[name] = _entries(value)
            elif value is None:
                del message[name]
            elif wanted is bool:
                _check_bool(name, value)
            else:
                _check_whole(name, value, wanted)
    _check_values(message, MAX_NESTING)


def _entries(entries: Any) -> Any:
    if entries is None:
        return []
    _check_objects("entries", entries, MAX_APPLIED)
    for i, entry in enumerate(entries):
        term = entry.get("term", _ABSENT_FIELD)
        if type(term) is not int or term < 0:
            _check_whole(f"entries[{i}].term", term, 0)
        entry.setdefault("value", None)
    return entries


def _check_apply(applied: Any) -> None:
    _check_objects("apply", applied, MAX_APPLIED)
    for i, entry in enumerate(applied):
        try:
            _check_keys(entry, ("index", "value"))
            _check_whole("index", entry.get("index", _ABSENT_FIELD), 1)
            entry.setdefault("value", None)
            _check_values(entry, MAX_NESTING)
        except _FieldError as wrong:
            raise wrong.inside(f"apply[{i}].") from None


def _check_values(values: Any, depth: int) -> None:
    """Checks that the engine can carry everything in an object or a list."""
    is_object = type(values) is dict
    items: Any = values.items() if is_object else enumerate(values)
    for key, value in items:
        try:
            kind = type(value)
            if kind is int:
                if not _MIN_INT <= value <= _MAX_INT:
                    raise _FieldError("", value, "must fit a signed 64-bit integer, or be a string")
            elif value and (kind is list or kind is dict):
                if depth == 1:
                    raise _FieldError("", value, f"must be nested at most {MAX_NESTING} deep")
                _check_values(value, depth - 1)
        except _FieldError as wrong:
            dot = "." if depth < MAX_NESTING else ""
            raise wrong.inside(f"{dot}{key}" if is_object else f"[{key}]") from None


def _check_objects(name: str, value: Any, limit: int) -> None:
    if type(value) is not list or len(value) > limit:
        raise _FieldError(name, value, f"must be a list of at most {limit:,} objects")
    for i, item in enumerate(value):
        if type(item) is not dict:
            raise _FieldError(f"{name}[{i}]", item, "must be an object")


def _check_keys(found: dict[str, Any], known: tuple[str, ...]) -> None:
    for key, value in found.items():
        if key not in known:
            raise _unknown_key_error(key, value, known)


def _unknown_key_error(key: str, value: Any, known: tuple[str, ...]) -> _FieldError:
    close = difflib.get_close_matches(key[:100].lower(), known, 1)
    hint = f'did you mean "{close[0]}"? The' if close else "the"
    return _FieldError(key, value, f"there is no such field; {hint} fields are {', '.join(known)}")


def _check_whole(name: str, value: Any, minimum: int) -> None:
    if type(value) is not int or not minimum <= value <= _MAX_COUNT:
        raise _FieldError(name, value, f"must be a whole number from {minimum} to 2^62")


def _check_bool(name: str, value: Any) -> None:
    if type(value) is not bool:
        raise _FieldError(name, value, "must be true or false")


def _check_time(name: str, value: Any, minimum: float) -> None:
    if type(value) not in (int, float) or not minimum <= value <= _MAX_MS:
        raise _FieldError(name, value, f"must be milliseconds from {minimum:g} to {_MAX_MS:g}")


def _value_text(value: Any, limit: int) -> str:
    return shown(json.dumps(value, separators=(",", ":")), limit)
