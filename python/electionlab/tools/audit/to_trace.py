"""Converts the result of a log audit to a trace that the plots and the debugger can show."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence

from electionlab.tools.audit.all_down import RUNNING
from electionlab.tools.audit.incident import Incident, Verdict
from electionlab.tools.audit.timeline import ClusterLog, time_of
from electionlab.tools.logs.events import ALL_KINDS, Kind, LogEvent
from electionlab.tools.logs.formats import ETCD, HASHICORP, ZOOKEEPER
from electionlab.tools.logs.roles import RoleObservation, observation_of
from electionlab.traces.observed import ObservedTrace, Recorder

#: Follows the name of a member whose log was not given.
NO_LOG = " (no log)"
_PROTOCOLS = {ETCD: "raft", HASHICORP: "raft", ZOOKEEPER: "zab"}
_ABSENCE_AFTER = {Kind.CRASH: "down", Kind.PAUSE: "paused", Kind.RESUME: "", Kind.START: ""}
_MESSAGE_NAMES = {"MsgVote": "VoteRequest", "MsgPreVote": "PreVoteRequest"}


@dataclasses.dataclass(frozen=True)
class Views:
    """Builds traces for plotting from the members' logged roles and the audit's findings."""

    record: ClusterLog
    cases: Sequence[tuple[Incident, Verdict]]

    def trace(self, first: int, last: int) -> ObservedTrace:
        """Returns a trace that covers the leader changes with indexes ``first`` to ``last``.

        The trace's entry ``system["began"]`` holds the Unix time that corresponds to its time 0.
        """
        record, cases = self.record, self.cases[first : last + 1]
        times = [case.failed_at(verdict) for case, verdict in cases]
        for case, _ in cases:
            times += [case.elected, min(case.left, case.until, case.elected + 3 * case.timeout)]
        if cases and last == len(self.cases) - 1 and cases[-1][0].loss:
            times += [
                event.at
                for event in record.all({Kind.TIMEOUT, Kind.RETRY, Kind.CANDIDATE}, max(times))[-1:]
            ]
        times = times or [event.at for event in record.all(ALL_KINDS)] or [0.0]
        margin = cases[0][0].timeout if cases else 1.0
        start = min(times) - margin
        recorder = Recorder(
            _PROTOCOLS[record.form],
            max(1, len(record.members)),
            {"server": record.form.name, "began": start},
            messages=_MESSAGE_NAMES.values(),
            names=[record.called(m) + ("" if m in record.logs else NO_LOG) for m in record.members],
        )
        nodes = {member: node for node, member in enumerate(record.members, start=1)}
        for member in record.members:
            self._add_roles(recorder, nodes, member, start)
        self._add_requests(recorder, nodes, start)
        for _, verdict in cases:
            for event in verdict.evidence:
                if event and event.member and event.at > start:
                    at, text = (
                        _to_nanoseconds(event.at - start),
                        f"logs: {record.short_text(event)}",
                    )
                    recorder.add(at, "note", node=nodes[event.member], text=text)
        return recorder.trace(_to_nanoseconds(max(times) + margin - start))

    def _deduce_events(self, member: str) -> Iterator[LogEvent]:
        """Deduces events for one member from the leader changes, and yields them.

        An example is a crash, which the member's own log does not show.
        """
        for joins in self.record.log(member).all({Kind.JOINS}):
            yield LogEvent(Kind.FOLLOWER, joins.at)
        for case, verdict in self.cases:
            failed = case.failed_at(verdict)
            if any(start.member == member for start in verdict.restarts):
                last = self.record.log(member).last(RUNNING, before=verdict.restarts[0].at)
                yield LogEvent(Kind.CRASH, max(failed, last.at + 1e-6 if last else failed))
            if member == case.new:
                yield LogEvent(Kind.LEADER, case.elected, term=case.won.term)
            if member == case.old:
                yield LogEvent(Kind.LEADER, max(case.since, 0.0), term=case.term)
                if case.elected - case.slack < case.left < case.elected + case.slack:
                    # The old leader stepped down so close to the election that clock errors hide
                    # which came first. Show it stepping down first, because the logs do not prove
                    # that there were two leaders at once.
                    yield LogEvent(Kind.FOLLOWER, case.elected - 1e-5)
                if verdict.cause == "paused":
                    yield LogEvent(Kind.FOLLOWER, failed + 1e-6)
                    yield from (
                        LogEvent(Kind.PAUSE, failed),
                        LogEvent(Kind.RESUME, case.left - 1e-6),
                    )
                elif verdict.cause in ("killed", "stopped") or case.exited({Kind.START, Kind.DIED}):
                    yield LogEvent(Kind.CRASH, failed)
                elif not case.exit:
                    yield LogEvent(
                        Kind.FOLLOWER, min(failed, case.loss.at) if case.loss else failed
                    )
            elif verdict.cause == "quorum" and any(
                e and (e.member, e.kind) == (member, Kind.START) and e.at > failed
                for e in verdict.evidence
            ):
                yield LogEvent(Kind.CRASH, failed)

    def _add_roles(
        self, recorder: Recorder, nodes: dict[str, int], member: str, start: float
    ) -> None:
        node, away, view = nodes[member], "", RoleObservation(0, "follower", 0, 0)
        logged = [event for event in self.record.log(member).events if event.kind != Kind.PAUSE]
        views = {0: (view.role, 0, 0)}
        for event in sorted([*logged, *self._deduce_events(member)], key=time_of):
            at = _to_nanoseconds(event.at - start)
            kind = Kind.START if away == "down" and event.kind == Kind.LEADER else event.kind
            if _ABSENCE_AFTER.get(kind, away) != away:
                away = _ABSENCE_AFTER[kind]
                if at:
                    action = "restart" if kind == Kind.START else kind.value
                    recorder.add(at, "action", node=node, action=action)
            if kind == Kind.START:
                view = RoleObservation(0, "follower", 0, view.epoch)
            view = observation_of(event, view, node, nodes.get(event.peer, 0)) or view
            views[at] = (away or view.role, 0 if away else view.leader, view.epoch)
        for at, seen in views.items():
            recorder.view(at, node, *seen)

    def _add_requests(self, recorder: Recorder, nodes: dict[str, int], start: float) -> None:
        """Adds a vote request to the trace if both its sender and its receiver logged it."""
        pairs: dict[LogEvent, LogEvent] = {}
        for asked in self.record.all({Kind.ASKED}, start):
            if asked.detail in _MESSAGE_NAMES:
                after = max(start, asked.at - 60)
                sent = self.record.log(asked.peer).all(
                    {Kind.ASKS}, after, asked.at + 0.002, asked.member
                )
                if sent := [e for e in sent if e.detail == asked.detail and e not in pairs]:
                    pairs[sent[-1]] = asked
        for number, (asks, asked) in enumerate(pairs.items()):
            a, b = nodes[asks.member], nodes[asked.member]
            left, came = (
                _to_nanoseconds(asks.at - start),
                _to_nanoseconds(max(asks.at, asked.at) - start),
            )
            message = {"message": number, "message_kind": _MESSAGE_NAMES[asks.detail]}
            recorder.add(left, "send", node=a, peer=b, other_ns=came, **message)
            recorder.add(came, "deliver", node=b, peer=a, other_ns=left, **message)


def _to_nanoseconds(seconds: float) -> int:
    return round(min(max(seconds, 0), 9e9) * 1e6) * 1000
