"""Checks the client's five promises on the recorded history of one election.

The judge knows nothing of the client. A history is a list of events, each with a time ``t`` in
seconds and a ``kind``. They come from the contenders (contender.py), from the servers (servers.py)
and from the harness:

- ``begin`` with ``ttl_s``, and ``end``, after which nothing was observed.
- ``granted``: the proxy saw that ``who`` got a ``lease`` or session.
- ``fault``: lasts ``until``. It hit ``who``, or the servers if that is None; those count as hit
  until a majority works again. Its ``effect`` is "pause", "kill", "network", "servers", or
  "removal" of the key with ``token`` by an outsider. It is ``total`` if no request gets through,
  and has a ``delay_s`` if each message takes that much longer. With the effect "rival", a
  contender of another library leads from ``leads_s`` on. At ``revokes_s``, a frozen leader of etcd
  thaws. It may then revoke valid leases (etcd-io/etcd#15247), which counts as a removal.
- ``stall``: the machine did not run the harness ``until`` then. It counts as a pause of everybody.

Safety is checked on the order of events. Deadlines are generous, and pauses do not count.
"""

from __future__ import annotations

import itertools
import math
from collections import Counter, defaultdict
from dataclasses import dataclass, field

PROMISES = (1, 2, 3, 4, 5)
#: The deadline for what takes a few round trips.
AT_ONCE_S = 3.0
#: "At once" is checked only from this TTL on, as a renewal or an expiry would meet it otherwise.
LONG_TTL_S = 40
#: What is added to the TTL in all other deadlines.
MARGIN_S = 4.0


@dataclass
class Verdict:
    """The number of cases `checked` by promise, those `broken`, and `margins` in seconds.

    The margins are measured on the real clock, so they include stalls:

    - "warning": from when a leader that was cut off knew, until the servers let its key expire.
    - "notice": from an outsider's request to remove the leader's key, until the leader knew.
    - "revoked": from when a thawed server revoked a valid lease, until the leader knew.
    - "vacancy": an election's longest time without a leader, minus the TTL.
    - "handover": from a leader's call of resign or close, until its successor knew.
    """

    checked: Counter[int] = field(default_factory=Counter)
    broken: list[tuple[int, str]] = field(default_factory=list)
    margins: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))

    @property
    def passed(self) -> bool:
        """Whether nothing was broken, and each promise was put to the test."""
        return not self.broken and all(self.checked[promise] for promise in PROMISES)

    def check(self, promise: int, kept: bool, otherwise: str) -> None:
        self.checked[promise] += 1
        if not kept:
            self.broken.append((promise, otherwise))

    def add(self, other: Verdict) -> None:
        self.checked += other.checked
        self.broken += other.broken
        for name, values in other.margins.items():
            self.margins[name] += values


def judge(history: list[dict]) -> Verdict:
    case = _Case(history)
    if case.all("begin"):
        case.tokens()
        case.writes()
        case.losses()
        case.rivals()
        case.vacancies()
        case.leftovers()
    return case.verdict


class _Case:
    def __init__(self, history: list[dict]) -> None:
        self.verdict = Verdict()
        self.check, self.margins = self.verdict.check, self.verdict.margins
        self.history = sorted(history, key=lambda event: event["t"])
        self.by_kind = defaultdict(list)
        for event in self.history:
            self.by_kind[event["kind"]].append(event)
        self.ttl_s = max((event["ttl_s"] for event in self.all("begin")), default=0)
        self.end = max((event["t"] for event in self.history), default=0)

    def all(self, kind: str, **fields: object) -> list[dict]:
        return [e for e in self.by_kind[kind] if all(e.get(k) == v for k, v in fields.items())]

    def first(self, kind: str, after: float = -math.inf, **fields: object) -> float:
        """When this first happened, or infinity."""
        return next((e["t"] for e in self.all(kind, **fields) if e["t"] >= after), math.inf)

    def killed(self, who: str) -> float:
        return self.first("fault", who=who, effect="kill")

    def running_s(self, start: float, stop: float, who: str | None = None) -> float:
        """The time between two moments, without stalls and without the pauses of ``who``."""
        stop = min(stop, self.end)
        pauses = self.all("stall") + (self.all("fault", who=who, effect="pause") if who else [])
        total = 0.0
        for pause in sorted(pauses, key=lambda event: event["t"]):
            total += max(0.0, min(pause["t"], stop) - start)
            start = max(start, pause["until"])
        return total + max(0.0, stop - start)

    def at_once(self, until: float) -> bool:
        """Whether all connections were sound so far, and the TTL is long enough to tell."""
        faults = [e for e in self.all("fault") if e["effect"] != "removal" and e["t"] <= until]
        return self.ttl_s >= LONG_TTL_S and not faults

    def leader_at(self, revision: int) -> tuple[str, int] | None:
        """Who had the oldest key when the servers applied this revision, and its token."""
        gone = {e["token"] for e in self.all("deleted") if e["revision"] <= revision}
        keys = [e for e in self.all("created") if e["revision"] <= revision]
        queue = sorted((e["revision"], e["who"]) for e in keys if e["revision"] not in gone)
        return queue[0][::-1] if queue else None

    def tokens(self) -> None:
        """Promise 1: tokens rise, and each is that of a key which was first in the queue."""
        changes = self.all("created") + self.all("deleted")
        leaders = {self.leader_at(event["revision"]) for event in changes}
        for event in self.all("elected") + self.all("saw_leader"):
            claim = (event.get("name", event["who"]), event["token"])
            self.check(1, claim in leaders, f"{claim} was named as leader, but was never first")
        tokens = [event["token"] for event in self.all("elected", stale=False)]
        for old, new in itertools.pairwise(tokens):
            self.check(1, old < new, f"the token {new} came after {old}")

    def writes(self) -> None:
        """Promise 1: the servers applied only the leader's writes, and all that they confirmed."""
        for event in self.all("written"):
            who, token, _ = event["value"].split()
            leader = self.leader_at(event["revision"])
            text = f"{who} wrote with the token {token} while the leader was {leader}"
            self.check(1, leader == (who, int(token)), text)
        applied = {event["value"] for event in self.all("written")}
        for event in self.all("acknowledged"):
            self.check(1, event["value"] in applied, f"the write {event['value']!r} is missing")

    def losses(self) -> None:
        """Promises 2 and 3: when a leader learned that its key was gone."""
        for elected in self.all("elected"):
            who, token = elected["who"], elected["token"]
            gone = self.first("deleted", token=token)
            if self.killed(who) < min(gone, self.first("lost", token=token)) or gone == math.inf:
                continue
            lost = next(iter(self.all("lost", token=token)), {"t": math.inf})
            knew = min(lost["t"], self.killed(who))
            removed = self.first("fault", token=token)
            late_s = self.running_s(gone, knew, who)
            text = f"{who} was told {late_s:.3f} s after its key {token} was gone"
            thaws = (fault.get("revokes_s", math.inf) for fault in self.all("fault"))
            if any(t <= gone < min(t + 1, knew) for t in thaws):
                self.check(3, late_s <= self.ttl_s, text)
                self.margins["revoked"].append(late_s)
            elif removed > gone:
                # A successor's election also shows that the key is gone, and may be seen sooner.
                later = [e["t"] for e in self.all("elected") if e["token"] > token]
                # A program runs on while the command that has started it is paused.
                paused = None if lost.get("runs_on") else who
                believed_s = self.running_s(
                    min([gone, *later]), lost.get("believed_s") or 0, paused
                )
                if believed_s:
                    text = f"{who} still claimed to lead {believed_s:.3f} s after its key was gone"
                self.check(2, not believed_s and late_s <= AT_ONCE_S, text)
                if lost.get("why") == "expired" and self.cut_off(who, lost["t"], gone):
                    self.margins["warning"].append(gone - lost["t"])
            elif self.at_once(min(knew, gone + AT_ONCE_S)):
                self.check(3, late_s <= AT_ONCE_S, text)
                self.margins["notice"].append(min(lost["t"], self.end) - removed)
            else:
                self.check(2, late_s <= self.ttl_s, text)

    def rivals(self) -> None:
        """Promise 3: nobody leads beside a rival, or only briefly if the rival does not wait."""
        for rival in self.all("fault", effect="rival", hit=True):
            for lost in self.all("lost"):
                start = max(rival["leads_s"], self.first("elected", token=lost["token"]))
                both_s = self.running_s(start, min(rival["until"], lost["believed_s"] or 0))
                limit_s = 0 if rival["takes_turns"] else AT_ONCE_S
                self.check(
                    3, both_s <= limit_s, f"{lost['who']} led beside a rival for {both_s:.3f} s"
                )

    def cut_off(self, who: str, start: float, stop: float) -> bool:
        """Whether no request of ``who`` arrived, so that the servers let its key expire."""
        cuts = self.all("fault", who=who, total=True)
        return any(cut["t"] <= min(start, stop) and stop <= cut["until"] for cut in cuts)

    def vacancies(self) -> None:
        """Promise 4: how long nobody led, although a healthy contender wanted to."""
        for event in self.all("crashed"):
            self.check(4, False, f"{event['call']} of {event['who']} raised {event['error']}")
        terms, bids = [], []
        for e in self.all("elected"):
            ends = [self.first(kind, token=e["token"]) for kind in ("lost", "deleted")]
            # A leader that is cut off is of no use, even before it gives up.
            cuts = self.all("fault", who=e["who"], total=True)
            ends += [cut["t"] for cut in cuts if cut["t"] <= min(ends) <= cut["until"]]
            terms.append((e["who"], e["t"], min(*ends, self.killed(e["who"]))))
        for e in self.all("campaign"):
            ends = [self.first(k, e["t"], who=e["who"]) for k in ("elected", "withdrew", "close")]
            bids.append((e["who"], e["t"], min(*ends, self.killed(e["who"]))))
        faults = self.all("fault")

        def vacant(t: float) -> bool:
            hit = {e["who"]: e["effect"] for e in faults if e["t"] <= t < e["until"]}
            led = any(a <= t < b and hit.get(who) != "pause" for who, a, b in terms)
            wanted = any(a <= t < b and who not in hit for who, a, b in bids)
            return wanted and not led and None not in hit

        spans = [span[1:] for span in terms + bids] + [(e["t"], e["until"]) for e in faults]
        moments = sorted({min(t, self.end) for span in spans for t in span})
        new_faults, start = {event["t"] for event in faults}, None
        for t in moments:
            # Each new fault may cost another TTL.
            if start is not None and (not vacant(t) or t in new_faults or t == self.end):
                self.vacancy(start, t)
                start = None
            if start is None and vacant(t):
                start = t

    def vacancy(self, start: float, stop: float) -> None:
        took_s = self.running_s(start, stop)
        limit_s = AT_ONCE_S if self.at_once(stop) else self.ttl_s + MARGIN_S
        # A renewal that arrives late keeps its lease that much longer, whatever the client does.
        during = [e for e in self.all("fault") if e["t"] <= stop and start <= e["until"]]
        limit_s += max((fault.get("delay_s", 0) for fault in during), default=0)
        filled = bool(self.all("elected", t=stop))
        if filled or took_s > limit_s:  # any other was cut short, and shows nothing
            self.check(4, took_s <= limit_s, f"nobody led for {took_s:.3f} s")
        if filled and self.ttl_s < LONG_TTL_S:
            self.margins["vacancy"] = [max([stop - start - self.ttl_s, *self.margins["vacancy"]])]
        elif filled and self.at_once(stop):
            exits = [e["t"] for e in self.all("resign") + self.all("close") if e["t"] <= start]
            ended = [e for e in self.all("lost") if e["t"] <= stop]
            if exits and ended and ended[-1]["why"] == "resigned":
                self.margins["handover"].append(stop - max(exits))

    def leftovers(self) -> None:
        """Promise 5: what was left after an exit or a crash."""
        for event in self.all("closed"):
            self.check(5, not event["threads"], f"{event['who']} left {event['threads']} running")
        for event in self.all("close"):
            who = event["who"]
            if self.first("closed", who=who) == math.inf:
                self.check(5, False, f"close() of {who} did not return")
        for exit_ in self.all("closed") + self.all("fault", effect="kill"):
            who = exit_["who"]
            keys, granted = self.all("created", who=who), self.all("granted", who=who)
            ends = {e["key"]: self.first("deleted", token=e["revision"]) for e in keys}
            for lease in {event["lease"] for event in keys + granted}:
                ends[f"the lease {lease:x}"] = self.first("lease_ended", lease=lease)
            limit_s = AT_ONCE_S if self.at_once(exit_["t"]) else self.ttl_s + MARGIN_S
            for what, gone in ends.items():
                # A late request renews a lease, and so does a new leader among the servers. But a
                # fault excuses nothing that was overdue before it began.
                since = exit_["t"]
                for fault in self.all("fault"):
                    in_time = fault["t"] < gone and self.running_s(since, fault["t"]) <= limit_s
                    if in_time and fault["who"] in (who, None):
                        since = max(since, fault["until"])
                took_s = self.running_s(since, gone)
                if gone < math.inf or took_s > limit_s:
                    self.check(5, took_s <= limit_s, f"{what} outlived {who} by {took_s:.3f} s")
