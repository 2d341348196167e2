"""Tracks which states a Raft server may find on its disk after a crash.

A recorded run shows when a server's state changes, but not when the change reaches the disk. A
restart may therefore restore the last state that is known to be stored, or any later state. A state
is known to be stored once a message has arrived that the server sends only after writing that state
to disk.
"""

from __future__ import annotations

import bisect
import dataclasses

from electionlab.tools.conform.record import NOBODY, Disk, Log, Message
from electionlab.tools.conform.rules import BrokenRuleError, at


@dataclasses.dataclass(slots=True)
class Queued:
    """An outgoing message that may have to wait until its sender's state is on disk.

    Attributes:
        log: The sender's log when it queued the message.
        needs: The position in `Storage.states` that must be stored before the message leaves.
        lost: If a restart has lost that state, (the rule that an arrival would break, what was
            lost, the restart's line). Otherwise None.
    """

    line: int
    log: Log
    needs: int = 0
    lost: tuple[str, str, int] | None = None


class Storage:
    """The history of one server's term, vote and log, and how much of it is certainly on disk."""

    def __init__(self, first: Disk) -> None:
        self.states = [first]
        self._last_stored_place = 0
        self._proof_of_storing = ""
        self._durable_messages: list[Queued] = []

    def queue(self, line: int, durable: bool) -> Queued:
        """Records that the server queues an outgoing message.

        If ``durable`` is true, the message is sent only once the server's current state is on disk.
        """
        queued = Queued(line, self.states[-1].log)
        if durable:
            queued.needs = len(self.states) - 1
            self._durable_messages.append(queued)
        return queued

    def arrived(self, queued: Queued, line: int) -> None:
        """Records that a message arrived. The arrival can prove that the sender saved its state."""
        if queued.needs > self._last_stored_place:
            self._last_stored_place = queued.needs
            self._proof_of_storing = (
                f" before its message of line {queued.line} arrived at line {line}"
            )

    def could_repeat(self, reply: Message, line: int) -> bool:
        """Whether the server could have sent this reply again after the input line ``line``."""
        grants = reply.kind == "VoteReply" and reply.ok
        last = (reply.at or 0) if reply.acknowledges else 0
        since = self.states[bisect.bisect(self.states, line, key=lambda state: state.line) :]
        return any(
            s.term == reply.term and s.log.last >= last and (s.vote == reply.receiver or not grants)
            for s in since
        )

    def find_log(self, last: int) -> Log | None:
        """Returns the server's log after a restart, given that the log has ``last`` entries.

        Returns None if every log that could be on its disk is shorter. If several logs could be on
        its disk, the entries in which they differ get an unknown term.
        """
        logs = [
            state.log for state in self.states[self._last_stored_place :] if state.log.last >= last
        ]
        if not logs:
            return None
        shared = min(last, *(logs[0].common(log) for log in logs))
        return logs[0].prefix(shared).extended(last, None)

    def restore_log(self, log: Log, line: int) -> None:
        """Checks that the log after a restart still has every entry that was on disk.

        An entry may be missing only if a leader had replaced it.
        """
        kept, later = self.states[-1].log.last, self.states[-1].log
        losses = {}
        for place in range(len(self.states) - 1, self._last_stored_place - 1, -1):
            own = self.states[place].log
            kept, later = min(kept, own.common(later)), own
            if log.agrees(own, kept):
                break
            losses[place] = ("acknowledged_entries_kept", f"its entry {kept}", line)
        self._apply_losses(losses)

    def restore_vote(self, term: int, vote: str, line: int) -> None:
        """Checks that the term and vote after a restart are no older than those on disk."""
        losses = {}
        for place in range(self._last_stored_place, len(self.states)):
            state = self.states[place]
            if term < state.term:
                losses[place] = ("term_never_decreases", f"its term {state.term}", line)
            elif term == state.term and state.vote not in (NOBODY, vote):
                what = f"its vote of term {term} for server {state.vote}"
                losses[place] = ("one_vote_per_term", what, line)
        self._apply_losses(losses)

    def _apply_losses(self, losses: dict[int, tuple[str, str, int]]) -> None:
        if self._last_stored_place in losses:
            rule, what, _ = losses[self._last_stored_place]
            line = self.states[self._last_stored_place].line
            when = (
                f"had to store{self._proof_of_storing}"
                if self._proof_of_storing
                else f"had on disk {at(line)}"
            )
            raise BrokenRuleError(rule, f"restarts without {what}, which it {when}", line)
        for queued in self._durable_messages:
            queued.lost = queued.lost or losses.get(queued.needs)

    def restarted(self, disk: Disk) -> None:
        """Records a restart. The restored state counts as stored, and queued messages are gone."""
        self.states.append(disk)
        self._last_stored_place, self._proof_of_storing, self._durable_messages = (
            len(self.states) - 1,
            "",
            [],
        )
