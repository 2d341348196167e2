"""Finds lines of a text log that were not understood, but may say that their server leads."""

from __future__ import annotations

import collections
import functools
import re

from electionlab.tools.conform.record import RaftEvent

#: Phrases that announce a victory, whatever else the line is about.
_WINS = re.compile(
    r"(?:bec[oa]m|convert|chang|switch|turn|promot|transition)\w* (?:\w+ ){0,3}leader\b"
    r"|(?:[-=]>|→|\bis|\bam|'m) ?(?:now |the |a |new )*leader\b|\bwon\b(?!')|\belected\b"
    r"|\bwins (?:the )?election|^now (?:the )?leader\b|^\[?leader[](]"
    r"|^(?:state|role) ?[:=] ?leader\b"
)
_MENTIONS = re.compile(
    r"\blead(?:er|ership|s|ing)?\b(?!'s)|\bwin(?:s|ner|ning)?\b|\bvictor|\btakes? over"
    r"|\b(?:majority|quorum|enough)\b.*\b(?:vot|elect)|\b(?:vot|elect).*\b(?:majority|quorum)\b"
    r"|\belection (?:succe|win)|\b(?:got|has|have|reached|achieved) (?:a |the )?(?:majority|quorum)"
)
#: After these mentions, the rest of the line tells what the winner does next.
_TITLE = re.compile(r"\bnew leader\b|\bleader (?:for|of|in|at) t(?:erm)?\b")
_DENIES = re.compile(
    r"\b(?:not|no|non|never|cannot|if|whether|from leader|another|other|someone|already)\b|n't"
    r"|\b(?:try|want|wait|step|fail)"
)
_TAKES_BACK = re.compile(r"\bfalse\b|\?|(?:\bto|[-=]>|→) ?follower")
#: A mere mention of a leader is harmless beside these words. They belong to other work than an
#: election, or to a leader that is another server or has gone.
_OTHER_MATTERS = re.compile(
    r"\b(?:heart|hb\b|append|ae\b|entr|commit|appl|snapshot|replic|command|index|idx|time|tick"
    r"|follow|old|stale|outdated|previous|former|current leader|known|unknown|lost"
    r"|los[ei]|resign|transfer|reject|refus|den[iy]|ignor|hear|contact|found|discover|recogni"
    r"|accept|need|only|without|sen[dt]|retry|persist|(?:high|low|bigg|small|larg|great|new)er)"
    r"|\b(?:redirect|forward|reply|ack\b|match|check|see|majority ?(?:is\b|[:=]))"
    r"|\b(?:from|by|of|for|with|than) (?:\w+ )?leader|\bleader ?id"
)
_WORD_BREAK = re.compile(r"(?<=[a-z])(?=[A-Z])|_")
_TERM = re.compile(r"\bT(?:erm)?\b\W{0,3}([0-9]{1,19})|\bT([0-9]{1,19})", re.IGNORECASE)
_SERVER = r"\b(?:s|server|node|peer|raft)\W{0,2}([0-9]+)"
_ANY_SERVER = re.compile(_SERVER, re.IGNORECASE)
#: A server that is named as the leader, or as the subject of a victory.
_NAMED_LEADER = re.compile(
    rf"\bleader(?: is)?[ :=(\[]{{1,3}}(?:{_SERVER}|(-?[0-9]+))"
    rf"|{_SERVER}\W{{1,2}}(?:is|as|has|was|won|wins|bec[oa]mes?)\b",
    re.IGNORECASE,
)
_LONGEST = 200

#: The term and the role that each server showed last.
Shown = dict[str, tuple[int | None, str | None]]


class Victories:
    """Collects claims of leadership, and keeps those that no ``leader`` event accounts for.

    Programs often print a victory in two ways, so the event may come before or after the claim.
    """

    def __init__(self) -> None:
        self._doubted: list[int] = []
        #: The (server, term) of this cluster's leaders.
        self._led: set[tuple[str, int | None]] = set()
        #: Each server's claims since its last role, as the first line for each (wording, term).
        self._open: dict[str, dict[tuple[str, int | None], int]] = collections.defaultdict(dict)
        #: The mentions that a role has not explained, each with its wording.
        self._mentions: dict[int, str] = {}
        #: A server wins a term once, so a mention that it repeats in one role is about other work.
        self._routine: set[str] = set()

    def add(self, line: int, server: str, text: str, wording: str, shown: int | None) -> None:
        """Takes an unread line. ``shown`` is the term that its server showed last."""
        claim, leads = _claim(wording), (server, shown) in self._led
        if not claim or (claim == "mention" and (leads or wording in self._routine)):
            return
        text = text[:_LONGEST]
        names = (_NAMED_LEADER.findall(text) or [()])[0]
        if claim != "victory" and not names:
            names = _ANY_SERVER.findall(text)
        if any(names) and server not in names:
            return
        term = int(found[1] or found[2]) if (found := _TERM.search(text)) else None
        if (server, term) in self._led or (leads and term is None):
            return
        if claim == "mention":
            if (wording, term) in self._open[server]:
                self._routine.add(wording)
            self._mentions[line] = wording
        self._open[server].setdefault((wording, term), line)

    def add_foreign(self, line: int, text: str, wording: str, shown: Shown) -> None:
        """Takes a line of another form than the pattern's, if it names a known server."""
        found = _claim(wording) == "victory" and _ANY_SERVER.search(text[:_LONGEST])
        if found and found[1] in shown:
            self.add(line, found[1], text, wording, shown[found[1]][0])

    def see(self, e: RaftEvent) -> None:
        """Takes an event that shows a role."""
        leads = e.role == "leader"
        if leads:
            self._led.add((e.server, e.term))
        if claims := self._open.pop(e.server, None):
            explained = (None, e.term) if leads else ()
            self._doubted += [line for (_, term), line in claims.items() if term not in explained]

    def end_cluster(self) -> None:
        """Forgets the leaders, because the next cluster has the same names and terms."""
        self._led.clear()

    def unexplained(self) -> list[int]:
        """Returns the lines that may hide a leader."""
        lines = self._doubted + [line for claims in self._open.values() for line in claims.values()]
        return [line for line in lines if self._mentions.get(line) not in self._routine]


@functools.lru_cache(maxsize=4096)
def _claim(wording: str) -> str:
    """Returns "victory", "title", "mention" for any other line that may report one, or ""."""
    words = _WORD_BREAK.sub(" ", wording).lower()
    if _TAKES_BACK.search(words):
        return ""
    if found := _WINS.search(words):
        return "" if _DENIES.search(words, 0, found.end()) else "victory"
    end = title.end() if (title := _TITLE.search(words)) else len(words)
    if _DENIES.search(words) or _OTHER_MATTERS.search(words, 0, end):
        return ""
    return "title" if title else "mention" if _MENTIONS.search(words) else ""
