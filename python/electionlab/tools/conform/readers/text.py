"""Reads any text log with the help of a pattern file; see docs/guides/printing_events.md."""

from __future__ import annotations

import functools
import os
import re
import warnings
from collections.abc import Callable, Iterable
from pathlib import Path

from electionlab._util import untrusted
from electionlab._util.validation import no_such
from electionlab.tools.conform.readers import tester
from electionlab.tools.conform.readers.victories import Shown, Victories
from electionlab.tools.conform.record import NOBODY, Message, RaftEvent, Record, in_order
from electionlab.tools.conform.unread import wording_of
from electionlab.tools.logs.lines import COLOUR

#: The keys are the kinds of event that a text log can report. Each value lists the fields that such
#: an event must have.
WORDS = {
    "start": (), "follower": ("term",), "candidate": ("term",), "leader": ("term",),
    "grant": ("term", "to"), "granted": ("term", "from"), "stored": ("term",),
    "accept": ("from", "leader_term"), "commit": ("index",), "apply": ("index", "value"),
}  # fmt: skip
_NEEDED = {word: frozenset(names) for word, names in WORDS.items()}
_NUMBERS = ("term", "leader_term", "index", "last_index", "last_term", "tally")
FIELDS = ("time", "server", "what", "role", "to", "from", "vote", "votes", "value", *_NUMBERS)
_OWN_FIELDS = frozenset(FIELDS[3:])
READY_PATTERNS = ("mit", "hashicorp")
_RULES = ("line", "reset", "ignore", *WORDS)
_ROLES = {
    "f": "follower", "follower": "follower", "precandidate": "follower",
    "pre-candidate": "follower", "c": "candidate", "candidate": "candidate", "l": "leader",
    "leader": "leader",
}  # fmt: skip
_PLAIN = re.compile(rf"({'|'.join(WORDS)})(?:$|[:,]? +(?=\w+=))", re.IGNORECASE | re.ASCII)
_SIMPLE_PAIRS = re.compile(r"(?:\w+=[-\w]+(?: |$))*")
_OWN_PAIR = re.compile(rf"(?:^| )({'|'.join(FIELDS[3:])})=(\S+)")
_PIECE = re.compile(r'"[^"]*"|[][(){}]|(?<!\S)(\w+)=')
_PLAIN_ANYWHERE = re.compile(rf"\b(?:{'|'.join(WORDS)}) (?:term|index|to|from)=")
_REFUSES = re.compile(r"=false\b(?:(?<=\bok=false)|(?<=\bsuccess=false)|(?<=granted=false))", re.I)
_COUNT = re.compile(r"([0-9]{1,9})(?:/[0-9]+)?")
_SERVERS = re.compile(r"[\[({]?[\w., -]+[])}]?")
_WHOLE = re.compile(r"-1|[0-9]{1,19}")
_NUMBER = re.compile(r"[0-9]{1,30}(?:\.[0-9]+)?")
_CLOCK = re.compile(r"([0-9]{1,2}):([0-9]{2}):([0-9]{2}(?:[.,][0-9]+)?)")
_NO_VOTE = ("-1", "none", "null", "nil", "<nil>")
#: A pattern sees only so many characters of a line, because a regular expression can be slow.
_LONGEST_LINE = 2000

Pattern = list[tuple[str, re.Pattern[str]]]


def read_pattern(path: str | os.PathLike[str]) -> Pattern:
    """Reads a pattern file, or one of the `READY_PATTERNS`.

    Raises:
        ValueError: The file is not a pattern; the message names the line.
        OSError: The file cannot be read.
    """
    source = Path(__file__).with_name(f"{path}.pattern") if path in READY_PATTERNS else path
    pattern, where = [], ""
    try:
        for line, text in enumerate(untrusted.read_text(source).decode().split("\n"), start=1):
            where = f"line {line}: "
            if text.strip() and not text.lstrip().startswith("#"):
                pattern.append(_rule(text))
        where = ""
        if all(word != "line" for word, _ in pattern):
            raise ValueError("must have a rule 'line = REGEX'")
    except (ValueError, re.error, OverflowError, RecursionError) as error:
        raise ValueError(untrusted.shown(f"pattern {path}: {where}{error}")) from None
    return pattern


def _rule(text: str) -> tuple[str, re.Pattern[str]]:
    word, _, source = (part.strip() for part in text.partition("="))
    if not source:
        raise ValueError("must have the form 'WORD = REGEX'")
    if word not in _RULES:
        raise no_such("word", word, _RULES)
    with warnings.catch_warnings():
        # Ignore Python's warnings about regex syntax whose meaning may change in a later version.
        warnings.simplefilter("ignore")
        regex = re.compile(source, re.IGNORECASE | re.ASCII)
    for group in regex.groupindex:
        if group not in FIELDS:
            raise no_such("group", group, FIELDS)
    if word == "line" and not {"server", "what"} <= set(regex.groupindex):
        raise ValueError("must have the groups (?P<server>...) and (?P<what>...)")
    return word, regex


def read(lines: Iterable[bytes], pattern: Pattern, servers: int | None) -> Record:
    """Converts the log lines that match the pattern to events, and counts all other lines.

    Raises:
        ValueError: No line has the pattern's form, or a number in one is not a number.
    """
    reader = _Reader(pattern)
    for line, data in enumerate(lines, start=1):
        text = data.decode(errors="replace")
        text, mark = tester.split_line((COLOUR.sub("", text) if "\x1b" in text else text).strip())
        if text:
            reader.add(line, text)
        if mark:
            reader.clusters.mark(line, mark)
            reader.forget()
    return reader.finish(servers)


class _Reader:
    def __init__(self, pattern: Pattern) -> None:
        self._heads = [rule for rule in pattern if rule[0] in ("line", "reset")]
        self._phrases = [rule for rule in pattern if rule[0] in WORDS]
        self._ignored = [regex for word, regex in pattern if word == "ignore"]
        self._may_be_phrase = _any_of([regex for _, regex in self._phrases])
        self.clusters = tester.Clusters()
        self._record = Record("text", self.clusters.events, [], "events", replayable=False)
        self._names: set[str] = set()
        self.shown: Shown = {}
        #: The lines that seem to be events but were not read, each with the reason.
        self._doubts: dict[int, str] = {}
        self._victories = Victories()
        self._texts: dict[int, str] = {}
        #: The line of each server's latest event.
        self._latest: dict[str, int] = {}
        #: The term in which each (voter, candidate) last granted a vote.
        self._grants: dict[tuple[str, str], int] = {}

    def forget(self) -> None:
        """Forgets the servers' states, because a new cluster may begin."""
        self.shown.clear()
        self._victories.end_cluster()

    def add(self, line: int, text: str) -> None:
        word, found = _first_match(self._heads, text[:_LONGEST_LINE])
        if word == "reset":
            self.clusters.reset(line)
            self.forget()
        elif found and found["server"]:
            what = found["what"] or ""
            if found.end("what") == _LONGEST_LINE:
                what += text[_LONGEST_LINE:]
            self._add_what(line, text, found, what)
        elif not self._is_ignored(text):
            reason = "does not match the rule 'line'"
            self._record.unread.add(line, text, reason, wording := wording_of(text))
            if "=" in text and _PLAIN_ANYWHERE.search(text):
                self._doubts[line] = f"seems to hold an event, but {reason}"
            else:
                self._victories.add_foreign(line, text, wording, self.shown)

    def _is_ignored(self, text: str) -> bool:
        return any(regex.match(text[:_LONGEST_LINE]) for regex in self._ignored)

    def _add_what(self, line: int, text: str, head: re.Match[str], what: str) -> None:
        server = _name(head["server"])
        self._names.add(server)
        if self._ignored and self._is_ignored(what):
            return
        flaw, reason = "", "matches no phrase"
        for word, more in self._readings(what):
            if word in ("grant", "granted", "accept") and _REFUSES.search(what[:_LONGEST_LINE]):
                flaw = f"is read as {word!r}, but seems to report a refusal"
                break
            fields = _groups(head) | more
            early = word == "candidate" and _role(fields) in ("follower", "leader")
            if early and "term" in fields and "term" not in more:
                # The term may be the old one or the new one.
                reason = "is printed before the role changes"
                break
            if word == "granted" and "term" not in fields:
                # The vote is of the candidate's current term, if the voter has said so.
                term = self._grants.get((_name(fields.get("from", "")), server))
                if term and term == self.shown.get(server, (0, None))[0]:
                    fields["term"] = str(term)
            if fields.keys() >= _NEEDED[word]:
                self._keep(_event(line, word, fields), text, word)
                return
            lacking = [name for name in WORDS[word] if name not in fields]
            flaw = flaw or f"is a {word} line without {' and '.join(map(repr, lacking))}"
        wording = wording_of(what)
        flaw = flaw or _misprint(wording)
        reason = flaw or reason
        if "term" in head.re.groupindex and (head["term"] or "").strip("0").isdecimal():
            reason += self._add_state(_event(line, "", _groups(head)), text)
        self._record.unread.add(line, text, reason, wording)
        if flaw:
            self._doubts[line] = flaw
        else:
            self._victories.add(line, server, what, wording, self.shown.get(server, (None,))[0])

    def _add_state(self, e: RaftEvent, text: str) -> str:
        """Keeps the term and the role of a line that is no event, and says what was read."""
        term, role = self.shown.get(e.server, (None, None))
        if e.term != term or e.role not in (None, role):
            self._keep(e, text, "")
        elif e.role:
            self._record.passing.discard(self._latest[e.server])
        return f", so only its {'term and role were' if e.role else 'term was'} read"

    def _readings(self, what: str) -> list[tuple[str, dict[str, str]]]:
        """Returns the words and fields that a text may stand for, with the likeliest first."""
        plain, start = _plain(what), what[:_LONGEST_LINE]
        readings = [plain] if plain else []
        if (plain and plain[1].keys() >= _NEEDED[plain[0]]) or not self._may_be_phrase(start):
            return readings
        for word, regex in self._phrases:
            if found := regex.match(start):
                fields = _groups(found)
                if len(what) > len(start):
                    # A field that reaches the end of what the pattern saw may have been cut.
                    fields = {n: v for n, v in fields.items() if found.end(n) < len(start)}
                readings.append((word, fields))
        return readings

    def _keep(self, e: RaftEvent, text: str, word: str) -> None:
        self.clusters.events.append(e)
        self._latest[e.server] = e.line
        if e.role and word not in ("start", "follower", "candidate", "leader"):
            self._record.passing.add(e.line)
        if word == "grant" and e.message:
            self._grants[e.server, e.message.receiver] = e.message.term
        self._texts[e.line] = text
        term, role = self.shown.get(e.server, (None, None))
        if e.kind == "restart" or e.term not in (None, term):
            term, role = e.term, None
        self.shown[e.server] = term, e.role or role
        if e.role:
            self._victories.see(e)

    def finish(self, servers: int | None) -> Record:
        record = self._record
        if not self._names:
            raise ValueError(
                "it is neither a state trace of etcd's raft library nor a trace of electionlab, "
                "and no line matches the pattern (the ready one expects lines like "
                "'008258 VOTE S1 ...'), so describe your lines in a file and pass it as the pattern"
            )
        record.servers = in_order(self._names.union(*(c.servers for c in record.clusters())))
        record.tested, record.leftovers = self.clusters.tested, self.clusters.leftovers
        for e in record.leftovers:
            record.unread.add(e.line, self._texts[e.line], "comes from a killed server", e.kind)
        for line in self._victories.unexplained():
            self._doubts[line] = "seems to announce a leader, but matches no phrase"
        if self._doubts:
            line, flaw = min(self._doubts.items())
            record.unread.doubt = f"line {line} {flaw}"
            if len(self._doubts) > 1:
                record.unread.doubt += f" ({len(self._doubts):,} lines in all have such a flaw)"
        _find_voters(record, servers)
        return record


def _find_voters(record: Record, servers: int | None) -> None:
    """Sets each cluster's voters from its start lines, or from the option ``servers``.

    The option wins, unless the start lines show clusters of different sizes.
    """
    clusters = record.clusters()
    started = [tester.members(cluster.events) for cluster in clusters]
    sizes_differ = len({len(members) for members in started if members}) > 1
    for cluster, members in zip(clusters, started, strict=True):
        voters = in_order(members)
        if servers is not None and not (members and sizes_differ):
            voters = record.servers if len(record.servers) <= servers else cluster.servers
            if servers < len(voters):
                raise ValueError(
                    f"servers={servers}: must be at least the {len(voters)} in the log"
                )
            voters = voters + [f"unnamed {n}" for n in range(1, servers - len(voters) + 1)]
        if voters:
            record.members[cluster.events[0].line] = tuple(voters)
    record.sized_by_starts = any(started) and (servers is None or sizes_differ)


def _any_of(regexes: list[re.Pattern[str]]) -> Callable[[str], object]:
    """Returns a quick test that is true if any of the regular expressions may match a text."""
    sources = [re.sub(r"(?<!\\)\(\?P<\w+>", "(?:", regex.pattern) for regex in regexes]
    # Joining would change the meaning of references to groups, and of flags.
    if any(re.search(r"\\[1-9]|\(\?[^:=!<]", source) for source in sources):
        return lambda _: True
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return re.compile("|".join(sources), re.IGNORECASE | re.ASCII).match


@functools.lru_cache(maxsize=4096)
def _misprint(wording: str) -> str:
    """Returns how a line seems to be a misprinted event, or "" if it does not."""
    first, _, rest = wording.lower().partition(" ")
    if any(re.search(rf"\b{name}\b", rest) for name in WORDS.get(first, ())[:1]):
        return f"begins with {first!r}, but does not go on with field=value"
    return ""


def _first_match(rules: Pattern, text: str) -> tuple[str, re.Match[str] | None]:
    for word, regex in rules:
        if found := regex.match(text):
            return word, found
    return "", None


def _groups(found: re.Match[str]) -> dict[str, str]:
    return {name: value for name, value in found.groupdict().items() if value}


@functools.lru_cache(maxsize=64)  # all servers print the same few lines at about the same time
def _plain(what: str) -> tuple[str, dict[str, str]] | None:
    """Reads an event's word with its ``field=value`` pairs."""
    found = _PLAIN.match(what)
    return (found[1].lower(), _pairs(what[found.end() :])) if found else None


def _pairs(text: str) -> dict[str, str]:
    """Reads ``field=value`` pairs. A value may have spaces, and any text in brackets or quotes."""
    if _SIMPLE_PAIRS.fullmatch(text):
        return dict(reversed(_OWN_PAIR.findall(text)))
    names, depth = [], 0
    for piece in _PIECE.finditer(text):
        if piece[0] in "([{":
            depth += 1
        elif piece[0] in ")]}":
            depth = max(0, depth - 1)
        elif piece[1] and not depth:
            names.append(piece)
    fields: dict[str, str] = {}
    for name, end in zip(names, [*(n.start() for n in names[1:]), len(text)], strict=False):
        value = text[name.end() : end].strip()
        if name[1] == "votes" and (listed := re.match(r"[\[({][^])}]*", value)):
            value = listed[0]
        elif name[1] != "value":
            value = value.partition(" ")[0].rstrip(",;.")
        if value and name[1] in _OWN_FIELDS:
            fields.setdefault(name[1], value)
    return fields


@functools.lru_cache(maxsize=256)
def _name(text: str) -> str:
    """Normalises a server's name, because logs often write S1 in one place and 1 in another."""
    return untrusted.shown(text[1:] if text[:1] in "Ss" and text[1:].isdecimal() else text, 80)


def _role(fields: dict[str, str]) -> str | None:
    return _ROLES.get(fields.get("role", "").lower().removeprefix("state"))


def _event(line: int, word: str, fields: dict[str, str]) -> RaftEvent:
    numbers = {}
    for name in _NUMBERS:
        if name in fields:
            if (number := _whole(fields[name])) is None:
                raise ValueError(f"line {line}: {name}={fields[name]!r}: must be a whole number")
            numbers[name] = number
    time = _time(fields.get("time", ""))
    e = RaftEvent(line, _name(fields["server"]), "state", time, numbers.get("term"))
    e.last, e.last_term = numbers.get("last_index"), numbers.get("last_term")
    e.role = _role(fields) if e.term else None
    if word in ("candidate", "leader"):
        e.tally = numbers.get("tally")
    if word in ("candidate", "leader") and (votes := fields.get("votes")):
        if e.tally is None and (count := _COUNT.fullmatch(votes)):
            e.tally = int(count[1])
        elif _SERVERS.fullmatch(votes) and not re.search("true|false", votes):
            e.counted = tuple(map(_name, re.findall(r"[\w.-]+", votes)))
    if (vote := fields.get("vote")) and vote.lower() not in _NO_VOTE:
        e.vote = _name(vote)
    elif vote:
        e.vote = NOBODY
    # A starting server may print term 0 before it has read its real term from disk. So treat a line
    # with term 0 as a restart, and leave the term unknown.
    if word == "start" or (word in ("follower", "stored") and e.term == 0):
        e.kind, e.role, e.term = "restart", "follower", e.term or None
    elif word == "grant":
        e.kind, e.vote = "send", None
        e.message = Message("VoteReply", e.server, _name(fields["to"]), numbers["term"], True)
    elif word == "granted":
        e.kind, e.term, e.role = "receive", None, None
        e.message = Message("VoteReply", _name(fields["from"]), e.server, numbers["term"], True)
    elif word == "accept":
        e.kind = "receive"
        leader = _name(fields["from"])
        e.message = Message("AppendEntries", leader, e.server, numbers["leader_term"], True)
    elif word == "commit":
        e.commit = numbers["index"]
    elif word == "apply":
        # Punctuation at the end belongs to the sentence around the value.
        value = fields["value"].rstrip(",;. ") or fields["value"]
        e.kind, e.detail = word, (numbers["index"], value)
    elif word == "stored":
        e.kind = word
    elif word:
        e.role = word
    return e


@functools.lru_cache(maxsize=256)
def _whole(text: str) -> int | None:
    # Some implementations use -1 for an empty log, so read -1 as 0.
    return max(0, int(text)) if _WHOLE.fullmatch(text) else None


def _time(text: str) -> float | None:
    """Reads a plain number as it is, and a time of day as seconds."""
    if _NUMBER.fullmatch(text):
        return float(text)
    if clock := _CLOCK.search(text):
        return 3600 * int(clock[1]) + 60 * int(clock[2]) + float(clock[3].replace(",", "."))
    return None
