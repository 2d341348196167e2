"""Reconstructs the leaders' logs so that they fit every entry that a recorded run mentions.

A leader's log begins with entries that it inherited from an earlier leader's log, and continues
with entries of its own term. The logs therefore form a tree of terms. Each recorded fact gives a
lower or an upper bound on the number of entries that a leader inherited. If a lower bound exceeds
an upper bound, the recorded run is invalid.
"""

from __future__ import annotations

import collections

from electionlab.tools.conform import spec
from electionlab.tools.conform.partial.facts import Facts
from electionlab.tools.conform.record import Entry, RaftEvent
from electionlab.tools.conform.rules import BrokenRuleError, StepLimit, at

_EMPTY = Entry(0, 0, 0)


class History:
    """The Raft logs of all leaders, as far as the recorded events determine them.

    Attributes:
        committed: For each term, the highest index that is known to be committed by its end.

    Raises:
        BrokenRuleError: No history fits the facts.
    """

    def __init__(self, facts: Facts, budget: StepLimit) -> None:
        self._facts, self._budget = facts, budget
        #: For each term, the newest entry that the term's leader is known to have inherited from an
        #: earlier term.
        self._parent: dict[int, Entry] = {}
        #: Maps each term to the last entry that its leader had when it won the election. A term is
        #: left out if that entry is not known exactly.
        self._base: dict[int, Entry] = {}
        #: For each term, bounds on how many entries the leader inherited from earlier terms.
        #: `_most` holds the upper bounds, and `_fewest` holds the lower bounds. Each bound is
        #: paired with the input line that proves it.
        self._most: dict[int, tuple[int, int]] = {}
        self._fewest: dict[int, tuple[int, int]] = {}
        self._commits: dict[int, tuple[int, int]] = collections.defaultdict(lambda: (0, 0))
        self.committed: dict[int, int] = {}
        self._newest_committed: dict[int, Entry] = {}
        self._rule = "log_matching"
        self._add_elections()
        for e in facts.events:
            self._add_event(e)
        self._add_own_commits()
        self._propagate_commits()

    def is_own(self, term: int, index: int) -> bool:
        """Whether the leader of ``term`` certainly created the entry at ``index`` itself."""
        return term in self._most and index > self._most[term][0]

    def newest(self, term: int, index: int, line: int = 0) -> Entry:
        """Returns the newest entry that the leader of ``term`` is known to have.

        Only entries at or before ``index`` are considered.
        """
        while not self.is_own(term, index):
            self._budget.spend()
            if term not in self._parent:
                return _EMPTY
            term, index = self._parent[term].term, min(index, self._parent[term].at)
        return Entry(term, index, line)

    def first_own(self, term: int) -> tuple[int, int]:
        """Returns the lowest index for which `is_own` holds, and the line that shows it."""
        most, line = self._most[term]
        return most + 1, line

    def committed_term(self, term: int, index: int) -> int:
        """Returns a lower bound on the term of the entry at ``index``.

        The entry must have been committed in ``term`` or earlier.
        """
        entry = self._newest_committed.get(term, _EMPTY)
        return self.newest(entry.term, min(index, entry.at)).term

    def _add_elections(self) -> None:
        for term, (leader, _) in self._facts.leaders.items():
            campaign = self._facts.timelines[leader].campaigns[term]
            if campaign.inherited:
                self._at_least(term, *campaign.inherited)
            for shortest in campaign.lasts.values[:1]:
                self._at_most(term, shortest, campaign.lasts.last_below(shortest + 1))
            if end := self._facts.candidates_log(term, leader):
                self._at_most(term, end.at, end.line)
                self._has(term, end)
                self._base[term] = end

    def _add_event(self, e: RaftEvent) -> None:
        m = e.message
        if end := e.log_end:
            campaign = self._facts.timelines[e.server].campaigns.get(e.term or 0)
            leads = e.role == "leader" or (campaign and e.line in campaign.rises)
            self._has(e.term if leads and e.term else end.term, end)
        if m and m.at and m.at_term:
            owner = m.term if m.kind == "AppendEntries" else m.at_term
            self._has(owner, Entry(m.at_term, m.at, e.line))
        for source in (e, m):
            if source and source.term and (source.commit or 0) > self._commits[source.term][0]:
                self._commits[source.term] = source.commit or 0, e.line

    def _add_own_commits(self) -> None:
        for term, (leader, _) in self._facts.leaders.items():
            for line, (index, _) in self._facts.timelines[leader].campaigns[term].rises.items():
                inherited, shown = self._fewest.get(term, (0, 0))
                if not spec.counts_copies(index, inherited):
                    description = (
                        f"commits entry {index} from an earlier term {at(line)}, without an entry "
                        f"of its own term {term}"
                    )
                    raise BrokenRuleError("commit_in_own_term", description, shown).by(leader, line)
                self._at_most(term, index - 1, line)

    def _propagate_commits(self) -> None:
        self._rule = "leader_completeness"
        commit, entry = (0, 0), _EMPTY
        for term in sorted({*self._commits, *self._most}):
            if term in self._facts.leaders or term in self._most:
                self._at_least(term, *commit)
                self._has(term, entry)
            if self._commits[term][0] > commit[0]:
                commit = self._commits[term]
            entry = max(entry, self.newest(term, *commit))
            self.committed[term], self._newest_committed[term] = commit[0], entry

    def _has(self, term: int, entry: Entry) -> None:
        """Records that the leader of ``term`` has ``entry`` in its log.

        If the leader inherited the entry, the earlier leaders that passed it on had it too, so the
        entry is also recorded for them.
        """
        if entry.at == 0:
            return
        self._at_most(entry.term, entry.at - 1, entry.line)
        while term != entry.term and term > self._facts.record.first_term:
            self._budget.spend()
            base, parent = self._base.get(term), self._parent.get(term, _EMPTY)
            if entry.term > term:
                raise self._conflict(term, str(entry), entry.line, "that term is newer", 0)
            if base and entry[:2] > base[:2]:
                reason = f"its log ends with {base} {at(base.line)}"
                raise self._conflict(term, str(entry), entry.line, reason, base.line)
            if entry[:2] > parent[:2]:
                self._at_least(term, entry.at, entry.line)
                self._parent[term], parent, entry = entry, entry, parent
            if entry.at == 0:
                return
            term = parent.term

    def _at_least(self, term: int, count: int, line: int) -> None:
        if term > self._facts.record.first_term and count > self._fewest.get(term, (0, 0))[0]:
            self._fewest[term] = count, line
            self._compare(term)

    def _at_most(self, term: int, count: int, line: int) -> None:
        if not self.is_own(term, count + 1):
            self._most[term] = count, line
            self._compare(term)

    def _compare(self, term: int) -> None:
        fewest, line = self._fewest.get(term, (0, 0))
        if self.is_own(term, fewest):
            most, other = self._most[term]
            reason = f"line {other} shows that it inherited no entry beyond index {most}"
            raise self._conflict(term, f"entry {fewest}", line, reason, other)

    def _conflict(self, term: int, what: str, line: int, why: str, other: int) -> BrokenRuleError:
        source = "the commit" if self._rule == "leader_completeness" else "the log"
        description = (
            f"shows that the leader of term {term} has no possible log, because {source} "
            f"{at(line)} requires it to inherit {what}, but {why}"
        )
        return BrokenRuleError(self._rule, description, other).by(None, line)
