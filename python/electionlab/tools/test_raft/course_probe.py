"""Learns what the fields of a course solution's messages mean, from their names and a short run.

In the run, nothing is lost and no two things happen at once, so the right value of each field of
Figure 2 is known. A field is accepted if it has Figure 2's name, or if it had the right values.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from electionlab.tools.test_raft.process import Limits, Process, ProgramError

_NODES = (1, 2, 3)
_STEP_MS = 20.0
#: Larger than any term or index of the run, so that a proposed value is known wherever it appears.
_FIRST_VALUE = 700_001
#: The only index at which the adapter asks for a snapshot in this run.
_SNAPSHOT_INDEX = 19
#: What the names of the fields look like, in lower case and without their struct's name.
_FIELD_NAME_PATTERNS = {
    "term": r"^(cur\w*|leaders?|candidates?|followers?|voter|peer|my|reply|entry|command)?term$",
    "leader_commit": r"commit",
    "last_log_term": r"last.*term|logterm",
    "last_log_index": r"last.*(index|idx)|log(index|idx|len)",
    "prev_log_term": r"^p(re|er).*term",
    "prev_log_index": r"^p(re|er).*(index|idx)",
    "last_included_term": r"term",
    "last_included_index": r"(last|snap|inclu|base|first|^)(log)?(index|idx)|inclu.*i",
    "vote_granted": r"grant|^(is)?voted?$",
    "success": r"^(is)?(succ|ok$|accept)",
}
_ENUM_NAME_PATTERN = r"err|stat|result|code|type|reason|outcome"
#: The fields of each kind's request, and the flag of its reply.
_FIELDS = {
    "RequestVote": (("last_log_term", "last_log_index"), "vote_granted"),
    "AppendEntries": (("leader_commit", "prev_log_term", "prev_log_index"), "success"),
    "InstallSnapshot": (("last_included_term", "last_included_index"), ""),
}

Fields = dict[str, Any]


@dataclasses.dataclass
class _Call:
    """One RPC of the run, with its structs as values by path."""

    message: Fields
    sender: int
    #: The sender's term, and whether the sender led when it called.
    term: int
    leads: bool
    #: Whether the cluster had been calm for so long that all logs were equal and committed.
    settled: bool
    reply: Fields | None = None
    reply_term: int | None = None
    #: Whether the receiver had to agree, if that is known.
    agreed: bool | None = None
    #: The right values of Figure 2's fields, as far as they are known.
    right: dict[str, int] = dataclasses.field(default_factory=dict)

    @property
    def args(self) -> Fields:
        return dict(self.message["fields"])


class _Run:
    """Elects three leaders in turn, and has each commit two values."""

    def __init__(self, processes: Mapping[int, Process], limits: Limits) -> None:
        self._processes, self._limits = processes, limits
        self._now_ms = 0.0
        self._answers: dict[int, Fields] = {}
        self._messages_in_flight: list[tuple[int, int, Fields]] = []
        self._open_calls: dict[str, _Call] = {}
        self._isolated_node: int | None = None
        self._logs_settled = False
        #: Whether all logs were equal and committed before the last proposal.
        self._settled_before_proposal = False
        self.calls: list[_Call] = []
        #: The index that Start returned and the leader's term, for each proposed value.
        self.proposed: dict[int, tuple[int | None, int]] = {}
        self.stores = self.blocks = self.compacts = False
        self.snapshot_calls: list[_Call] = []
        #: How many leaders there have been up to the snapshot. Each may have added a no-op.
        self.terms_led = 0

    def play(self) -> None:
        for node in _NODES:
            self._ask_node(
                node, op="start", node=node, nodes=len(_NODES), seed=7919 * node, stored=None
            )
        for _ in range(3):
            self._pass_time(10_000, self._leader)
            self._isolated_node = None
            self._pass_time(600)
            if not (leader := self._leader()):
                return
            term = self._answers[leader]["term"]
            for second in (False, True):
                self._settled_before_proposal = second
                value = _FIRST_VALUE + len(self.proposed)
                answer = self._ask_node(leader, op="propose", value=value)
                self.proposed[value] = answer.get("last_log_index"), term
                self._pass_time(400)
            self._logs_settled = True
            self._pass_time(400)
            self._logs_settled = self._settled_before_proposal = False
            for call in self.calls:
                if not call.leads and (call.sender, call.term) == (leader, term):
                    call.agreed = True
            self._isolated_node = leader
        # Requests of an old term show what a refusal looks like.
        old = {(c.message["method"], c.leads): c for c in self.calls if c.term < term and c.agreed}
        for call in old.values():
            again = dataclasses.replace(call, reply=None, agreed=False, settled=False, right={})
            self._open_calls[call.message["wire"].split()[0]] = again
            self.calls.append(again)
            to = next(node for node in _NODES if node != call.sender)
            self._ask_node(to, op="message", message=call.message, **{"from": call.sender})

    def send_snapshot(self) -> None:
        """Lets a follower fall behind a snapshot, which the leader of a later term must send."""
        self._isolated_node = None
        known, self.calls, term = self.calls, [], 0
        methods = {call.message["method"] for call in known}

        def new_calls() -> list[_Call]:
            return [call for call in self.calls if call.message["method"] not in methods]

        try:
            self._pass_time(10_000 if self.proposed else 0, self._leader)
            if not (leader := self._leader()):
                return
            term = self._answers[leader]["term"]
            self._isolated_node = leader % len(_NODES) + 1
            for value in range(1, _SNAPSHOT_INDEX):
                self._ask_node(leader, op="propose", value=value)
            self._pass_time(3000, lambda: self.compacts)
            if self.compacts:
                self._pass_time(400)
                self._isolated_node = leader
                self._pass_time(10_000, self._leader)
                if successor := self._leader():
                    self._ask_node(successor, op="propose", value=_SNAPSHOT_INDEX)
                self._pass_time(5000, lambda: any(call.reply for call in new_calls()))
                self._pass_time(200)
        finally:
            self.terms_led = len({c.term for c in known + self.calls if c.leads and c.term <= term})
            self.snapshot_calls, self.calls = new_calls(), known
            for call in self.snapshot_calls:
                last = {"last_included_index": _SNAPSHOT_INDEX, "last_included_term": term}
                call.right = {"term": call.term, **last}

    def _leader(self) -> int | None:
        leaders = [node for node in _NODES if self._answers[node]["role"] == "leader"]
        return next((node for node in leaders if node != self._isolated_node), None)

    def _pass_time(self, ms: float, done: Callable[[], object] = lambda: False) -> None:
        end_ms = self._now_ms + ms
        while self._now_ms < end_ms and not done():
            self._now_ms += _STEP_MS
            for node in _NODES:
                if node != self._isolated_node:
                    self._ask_node(node, op="timer")
                # The limit is for solutions that answer every reply with a new request.
                for _ in range(50):
                    if not self._messages_in_flight:
                        break
                    sender, to, message = self._messages_in_flight.pop(0)
                    if self._isolated_node not in (sender, to):
                        self._ask_node(to, op="message", message=message, **{"from": sender})

    def _ask_node(self, node: int, /, **request: Any) -> Fields:
        self._limits.check()
        line = json.dumps({**request, "now_ms": self._now_ms}).encode()
        answer = self._answers[node] = self._processes[node].ask(line)
        if "lacks" in answer:
            text = f"the solution's ApplyMsg lacks the course's field {answer['lacks']!r:.40}"
            raise ProgramError("build", text)
        self.stores |= "store" in answer
        self.compacts |= bool(answer.get("store", {}).get("snapshot"))
        self.blocks |= "blocks" in answer
        for sent in answer.get("send", ()):
            message = sent["message"]
            name = message["wire"].split()[0]
            self._messages_in_flight.append((node, sent["to"], message))
            if message["kind"] == "Request":
                leads = answer["role"] == "leader"
                call = self._open_calls[name] = _Call(
                    message, node, answer["term"], leads, self._logs_settled
                )
                call.agreed = True if leads and self._settled_before_proposal else None
                self.calls.append(call)
            else:
                self._open_calls[name].reply = message["fields"]
                self._open_calls[name].reply_term = answer["term"]
        return answer


def learn(command: Sequence[str], env: Mapping[str, str], limits: Limits) -> Fields:
    """Runs the adapter in its probe mode, and returns its settings, with notes for the user.

    Raises:
        ProgramError: The solution misbehaves. A crash counts only if nothing was sent before.
    """
    notes, crashed = [], False
    with contextlib.ExitStack() as stack:
        run = _Run(
            {
                node: stack.enter_context(
                    contextlib.closing(Process(command, env, limits.timeout_s, limits.memory_mb))
                )
                for node in _NODES
            },
            limits,
        )
        try:
            run.play()
            run.send_snapshot()
        except ProgramError as error:
            if error.kind == "hang":
                sentence = (
                    "a goroutine of the solution never waits, so virtual time cannot pass: look "
                    "for a loop without time.Sleep, or for a select with an empty default"
                )
                rest = "".join(str(error).partition("\n")[1:])
                raise ProgramError("hang", sentence + rest) from None
            if error.kind != "crash" or not run.calls:
                raise
            crashed = True
            notes.append("The solution crashed in a first, calm run, so less of it is understood.")
    entries, entry = _find_entries(run)
    log = _work_out_right_values(run, entries, entry)
    no_log = not entries and not any(index for index, _ in run.proposed.values())
    election_only = no_log and (bool(run.proposed) or not run.calls)
    if not run.calls:
        notes.append("The solution sent no RPC in 10 s, so it may still be the course's skeleton.")
    elif election_only:
        notes.append("Start adds nothing to a log yet, so only elections are tested.")
    restarts = run.stores or not run.calls
    if not restarts:
        notes.append(
            "The solution does not persist anything yet, so it is tested as with --no-restarts. "
            "Raft is not safe without persist(), so test again when you have written it."
        )
    if run.blocks:
        notes.append(
            "The solution holds its mutex while it sleeps or waits for a reply. Meanwhile it "
            "answers nobody, and a lost reply keeps it waiting for 2 s."
        )
    places = {value: index for index, (_, value) in enumerate(log, 1)}
    renumbered = None in places and any(
        index and places.get(value, index) != index for value, (index, _) in run.proposed.items()
    )
    if renumbered:
        notes.append("The solution does not count its no-ops, but the indexes shown here do.")
    methods: dict[str, list[Fields]] = {}
    groups = _group_calls(run.calls)
    for call in run.snapshot_calls:
        call.right["last_included_index"] += run.terms_led if renumbered else 0
        groups.setdefault((call.message["method"], ()), ("InstallSnapshot", []))[1].append(call)
    for (method, when), (kind, calls) in groups.items():
        reading = _locate_fields(kind, calls, entries, entry, election_only)
        methods.setdefault(method, []).append({**reading, "when": dict(when)})
        notes += _missing_field_notes(method, reading, election_only)
    # A snapshot that travels unseen would look like a fault of the log.
    is_unclear = run.compacts and not (run.snapshot_calls or crashed)
    return {
        "snapshots": not is_unclear,
        "gap": "the adapter does not understand the solution's snapshots" if is_unclear else "",
        "election_only": election_only,
        "renumbered": renumbered,
        "methods": methods,
        "restarts": restarts,
        "notes": list(dict.fromkeys(notes)),
    }


def _find_entries(run: _Run) -> tuple[str | None, dict[str, Fields]]:
    """Returns the path of the list in which proposed values travel, and the fields of an entry."""
    found = [
        (path, inner, entry, run.proposed[value][1])
        for call in run.calls
        for path, entries in call.args.items()
        if isinstance(entries, list)
        for entry in entries
        for inner, value in entry.items()
        if isinstance(value, int) and value in run.proposed
    ]
    if len({(path, inner) for path, inner, _, _ in found}) != 1:
        return None, {}
    term = _locate_number("term", [(entry, term) for _, _, entry, term in found], [])
    if term is None:
        return None, {}
    return found[0][0], {"term": term, "value": {"path": found[0][1]}}


def _work_out_right_values(
    run: _Run, entries: str | None, entry: dict[str, Fields]
) -> list[tuple[int, int | None]]:
    """Fills in each call's right values, and returns the log as (term, value or None)."""
    log: list[tuple[int, int | None]] = []

    def end(prefix: str, index: int) -> dict[str, int]:
        return {f"{prefix}_index": index, f"{prefix}_term": log[index - 1][0] if index else 0}

    for call in run.calls:
        call.right = {"term": call.term}
        carried = [
            (one.get(entry["term"]["path"], 0), value if value in run.proposed else None)
            for one in call.args.get(entries or "", ())
            for value in [one.get(entry["value"]["path"])]
        ]
        new = [one for one in carried if one not in log and one[0] > 0]
        if new and call.agreed:
            call.right["leader_commit"] = len(log)
        log += new
        if call.agreed is False:
            continue
        if not call.leads:
            call.right |= end("last_log", len(log)) if entries or not run.proposed else {}
        elif carried and carried[0] in log:
            call.right |= end("prev_log", log.index(carried[0]))
        elif call.settled and entries and not carried:
            call.right |= {**end("prev_log", len(log)), "leader_commit": len(log)}
    return log


def _group_calls(calls: list[_Call]) -> dict[tuple[str, Any], tuple[str, list[_Call]]]:
    """Returns the kind and the calls for each method and each value of the flags that matter."""
    groups: dict[tuple[str, Any], list[_Call]] = {}
    seen = {
        (call.message["method"], path, value)
        for call in calls
        for path, value in call.args.items()
        if isinstance(value, bool) and (not call.leads or "beat" in _field_name(path))
    }
    for call in calls:
        method = call.message["method"]
        flags = tuple(
            (path, value)
            for path, value in sorted(call.args.items())
            if {(method, path, True), (method, path, False)} <= seen
        )
        groups.setdefault((method, flags), []).append(call)
    # A leader may still send the last vote requests, and a deposed one its last entries.
    # A faulty solution may even begin to send entries before it leads.
    votes = [
        key
        for key, group in groups.items()
        if not group[0].leads and not re.search("append|beat", key[0].lower())
    ]
    kinds = dict.fromkeys(groups, "AppendEntries") | dict.fromkeys(votes, "Other")
    kinds |= {key: "InstallSnapshot" for key in groups if "snap" in key[0].lower()}
    votes = [key for key in votes if kinds[key] == "Other"]
    # Of two ways to ask for votes, the one that is used first is the pre-vote.
    if len(votes) <= 2:
        kinds |= dict(zip(reversed(votes), ("RequestVote", "PreVote"), strict=False))
    return {key: (kinds[key], group) for key, group in groups.items()}


def _locate_fields(
    kind: str, calls: list[_Call], entries: str | None, entry: Fields, election_only: bool
) -> Fields:
    """Returns where one kind of request and its reply keep the fields of Figure 2."""
    names, flag = _FIELDS.get(kind, ((), ""))
    carriers = [call for call in calls if entries and call.args.get(entries)]
    args: Fields = {}
    # A field that is ambiguous at first may be clear once the others are found.
    for name in ("term", *(() if election_only else names)) * 2:
        if name in args:
            continue
        # A heartbeat may name any position, so requests with entries are better evidence.
        evidence = carriers if carriers and name.startswith("prev") else calls
        samples = [(call.args, call.right.get(name)) for call in evidence]
        if kind == "PreVote" and not _locate_number(name, samples, []):
            samples = [(call.args, call.term + 1) for call in calls]
        trusted = kind != "AppendEntries" or bool(carriers) or not name.startswith("prev")
        trusted &= name != "last_included_index"  # it may leave out the no-ops
        if source := _locate_number(name, samples, [one["path"] for one in args.values()], trusted):
            args[name] = source
    replies = [call for call in calls if call.reply is not None]
    term = _locate_number("term", [(call.reply or {}, call.reply_term) for call in replies], [])
    reply = {"term": term} if term else {}
    if kind == "AppendEntries" and not carriers and "prev_log_index" not in args:
        if entries or election_only:
            kind, flag, args = "Heartbeat", "", {"term": args["term"]} if "term" in args else {}
    elif kind == "AppendEntries" and entries:
        args["entries"] = {"path": entries}
    if kind == "PreVote":
        flag = "vote_granted"
    if flag and (source := _locate_flag(flag, replies)):
        reply[flag] = source
    return {"kind": kind, "args": args, "reply": reply, "entry": entry}


def _field_name(path: str) -> str:
    return path.rpartition(".")[2].lower().replace("_", "")


def _locate_number(
    name: str, samples: list[tuple[Fields, int | None]], taken: list[str], trusted: bool = True
) -> Fields | None:
    """Returns the path of a number and what to add to it, or None if that is not certain.

    Args:
        name: The field's name in Figure 2.
        samples: Structs, each with the field's right value if that is known.
        taken: Paths that have another meaning.
        trusted: Whether Figure 2's own name is enough. Wrong values in it are then a bug.
    """
    paths = {path for one, _ in samples for path, value in one.items() if type(value) is int}
    is_term = name.endswith("term")
    # A log that is empty may end in any term.
    known = [(one, right) for one, right in samples if right or (right == 0 and not is_term)]
    adds = {
        path: [right - one[path] for one, right in known if path in one]
        for path in paths - set(taken)
    }
    allowed = [{0}] if is_term else [{0}, {1}, {-1}]
    fitting = [path for path in adds if set(adds[path]) in allowed]
    exact = [path for path in adds if _field_name(path) == _field_name(name)]
    named = exact or [
        path for path in adds if re.search(_FIELD_NAME_PATTERNS[name], _field_name(path))
    ]
    if named or len({right for _, right in known}) < 2:
        fitting = [path for path in fitting if path in named]
    if len(fitting) == 1:
        return {"path": fitting[0], "add": adds[fitting[0]][0]}
    if trusted and len(exact) == 1:
        seen = adds[exact[0]]
        usual = max(seen, key=seen.count, default=0)
        return {"path": exact[0], "add": usual if {usual} in allowed else 0}
    return None


def _locate_flag(name: str, calls: list[_Call]) -> Fields | None:
    """Returns where a reply says yes or no, and the values for yes, or None if it is unclear."""
    values: dict[str, dict[bool | None, set[Any]]] = {}
    for call in calls:
        for path, value in (call.reply or {}).items():
            if isinstance(value, (int, str)):
                values.setdefault(path, {True: set(), False: set(), None: set()})
                values[path][call.agreed].add(value)
    types = {path: type(value) for call in calls for path, value in (call.reply or {}).items()}
    named = [path for path in values if re.search(_FIELD_NAME_PATTERNS[name], _field_name(path))]
    if len(flags := [path for path in named if types[path] is bool]) == 1:
        return {"path": flags[0], "yes": [True]}
    yes = {
        path: [*seen[True]]
        for path, seen in values.items()
        if len(seen[True]) == 1 and seen[False] and not seen[True] & seen[False]
    }
    # A number or an empty text may differ by chance, so it needs a name that fits.
    named += [path for path in values if re.search(_ENUM_NAME_PATTERN, _field_name(path))]
    texts = [path for path in yes if types[path] is str and yes[path] != [""]]
    telling = [path for path in yes if types[path] is bool or path in named] or texts
    return {"path": telling[0], "yes": yes[telling[0]]} if len(telling) == 1 else None


def _missing_field_notes(method: str, reading: Fields, election_only: bool) -> list[str]:
    """Returns a note if fields of Figure 2 were not found in a method's structs."""
    kind = reading["kind"]
    if kind == "Other" or "term" not in reading["args"]:
        return [f"The RPC {method} was not understood, so it is delivered but not judged."]
    if kind not in _FIELDS:
        return []
    names, flag = _FIELDS[kind]
    wanted = [*names, "entries"] if kind == "AppendEntries" else names
    found = reading["args"] | reading["reply"]
    missing = [
        name for name in (*(() if election_only else wanted), flag) if name and name not in found
    ]
    if not missing:
        return []
    return [f"No field of {method} was recognized as {' or '.join(missing)}, so less is checked."]
