"""Says which kinds of event a record has, and which rules it shows too little to check."""

from __future__ import annotations

import collections

from electionlab.tools.conform.record import RaftEvent, Record
from electionlab.tools.conform.rules import RULES

_TEXT_MESSAGES = {
    ("send", "VoteReply"): "grant", ("receive", "VoteReply"): "granted",
    ("receive", "AppendEntries"): "accept",
}  # fmt: skip
_TRACE = "a complete trace"
_LAB = "a complete trace of the lab"
_LOGS = "last_index with last_term"
_TERM = "the term on commit lines"
_SIZE = "the cluster's size"
#: What a text log must show for each rule to be checked. A rule that is not listed needs a complete
#: trace. One of the alternatives is enough, and the first one is recommended to the user.
_NEEDS: dict[str, list[tuple[str, ...]]] = {
    "term_never_decreases": [("terms",)],
    "terms_come_from_elections": [("candidate lines",)],
    "one_vote_per_term": [("grant lines",), ("granted lines",), ("votes",)],
    "vote_for_up_to_date_log": [("grant lines", _LOGS)],
    "leader_has_quorum": [("leader lines", _SIZE)],
    "one_leader_per_epoch": [("leader lines",), ("accept lines",)],
    "stale_term_rejected": [("accept lines",)],
    "log_matching": [("leader lines", _LOGS)],
    "leader_append_only": [("leader lines", _LOGS)],
    "acknowledged_entries_kept": [("accept lines", _LOGS)],
    "no_committed_entry_lost": [("commit lines", _LOGS)],
    "leader_completeness": [("commit lines", _TERM, _LOGS)],
    "commit_has_quorum": [("commit lines", _TERM, _LOGS, _SIZE)],
    "commit_in_own_term": [("commit lines", _TERM, _LOGS)],
    "commit_follows_leader": [("commit lines", _TERM, _LOGS)],
    "commit_never_decreases": [("commit lines",)],
    "commit_within_log": [("commit lines", _LOGS)],
    "state_machine_safety": [("apply lines",), ("commit lines", _LOGS)],
}
#: A trace with gaps does not show enough for these rules, but a text log can.
_TEXT_OR_COMPLETE = ("stale_term_rejected", "no_committed_entry_lost", "state_machine_safety")
#: A restart explains whatever would break these rules in a text log.
_EXCUSED_BY_RESTARTS = (
    "acknowledged_entries_kept",
    "no_committed_entry_lost",
    "commit_in_own_term",
)
_ONLY_IN_THE_LAB = ("replaced_leaders_answer_no_read", "read_after_own_commit")


def _kind(e: RaftEvent) -> str:
    """Returns the word that a pattern uses for an event of a text log."""
    if e.message:
        return _TEXT_MESSAGES[e.kind, e.message.kind]
    if e.kind == "state":
        return "commit" if e.commit is not None else e.role or "term"
    return "start" if e.kind == "restart" else e.kind


def kinds(record: Record) -> dict[str, int]:
    """Counts a record's events by kind, with the commonest first."""
    events = (e for e in record.events if e.kind != "reset")
    if record.format == "text":
        return dict(collections.Counter(_kind(e) for e in events).most_common())
    counts = collections.Counter(e.message.kind if e.message else e.kind for e in events)
    return dict(counts.most_common())


def unchecked(record: Record, missing: str) -> dict[str, tuple[str, ...]]:
    """Returns the rules that could not be checked at all, each with what the record lacks."""
    if missing == "nothing" and record.replayable:
        return {} if record.format == "electionlab" else dict.fromkeys(_ONLY_IN_THE_LAB, (_LAB,))
    shown = _shown(record, missing)
    lacks: dict[str, tuple[str, ...]] = {}
    for rule in RULES:
        options = _NEEDS.get(rule, [(_LAB if rule in _ONLY_IN_THE_LAB else _TRACE,)])
        if rule in ("message_matches_state", "message_was_sent") and record.format != "text":
            continue
        if rule in _TEXT_OR_COMPLETE and record.format != "text":
            lacks[rule] = (_TRACE,)
        elif missing == "restarts" and (
            rule == "commit_never_decreases"
            or (rule in _EXCUSED_BY_RESTARTS and record.format == "text")
        ):
            lacks[rule] = ("every restart",)
        elif not any(shown.issuperset(needs) for needs in options):
            lacks[rule] = tuple(need for need in options[0] if need not in shown)
    return lacks


def _shown(record: Record, missing: str) -> set[str]:
    """Returns which of the things that `_NEEDS` names are in a record."""
    shown = set()
    text = record.format == "text"
    for e in record.events:
        if e.term is not None:
            shown.add("terms")
        if e.role in ("candidate", "leader"):
            shown.add(e.role + " lines")
        if e.commit is not None:
            shown.add("commit lines")
            if e.term is not None or missing == "nothing":
                shown.add(_TERM)
        if e.vote or e.counted:
            shown.add("votes")
        if e.last is not None and (e.last_term is not None or not text):
            shown.add(_LOGS)
        if e.message:
            shown.add(_TEXT_MESSAGES.get((e.kind, e.message.kind), "") + " lines")
        elif e.kind == "apply":
            shown.add("apply lines")
        if e.voters:
            shown.add(_SIZE)
    clusters = record.clusters()
    elected = [c for c in clusters if any(e.role == "leader" for e in c.events)] or clusters
    if all(c.fixed for c in elected) or (text and missing == "nothing"):
        shown.add(_SIZE)
    return shown
