"""The tests' Raft in the shapes that real programs have: python shapes.py SHAPE ... [BUG]."""

import sys

from raft import BUGS, VARIANTS, Raft


class OneEntry(Raft):
    """Sends at most one entry in a message."""

    def send(self, to, kind, **fields):
        if kind == "AppendEntries":
            fields["entries"] = fields["entries"][:1]
        super().send(to, kind, **fields)


class Lazy(Raft):
    """Sends entries, and commits them, only when a heartbeat is due."""

    is_due = False

    def on_timeout(self, timer):
        self.is_due = True
        if timer == "heartbeat":
            self.commit_what_a_majority_has()
        super().on_timeout(timer)
        self.is_due = False

    def send_entries(self, peer):
        if self.is_due:
            super().send_entries(peer)

    def commit_what_a_majority_has(self):
        if self.is_due:
            super().commit_what_a_majority_has()


class OneCall(Raft):
    """Waits for the reply to an AppendEntries, for up to 2 s, before it sends the next one."""

    def become_leader(self):
        self.busy_until_ms = dict.fromkeys(self.peers, 0)
        super().become_leader()

    def send(self, to, kind, **fields):
        if kind == "AppendEntries":
            if self.now_ms < self.busy_until_ms[to]:
                return
            self.busy_until_ms[to] = self.now_ms + 2000
        super().send(to, kind, **fields)

    def on_append_entries_reply(self, sender, message):
        if self.role == "leader":
            self.busy_until_ms[sender] = 0
        super().on_append_entries_reply(sender, message)


class Sticky(Raft):
    """Ignores vote requests while it leads, and for 150 ms after a start or a leader's message."""

    def on_start(self, stored):
        super().on_start(stored)
        self.deaf_until_ms = self.now_ms + 150

    def on_message(self, sender, message):
        if message.kind == "AppendEntries" and message.term >= self.term:
            self.deaf_until_ms = self.now_ms + 150
        is_deaf = self.role == "leader" or self.now_ms < self.deaf_until_ms
        if message.kind != "RequestVote" or not is_deaf:
            super().on_message(sender, message)


class OldReplies(Raft):
    """A bug: a leader counts the acknowledgments of its earlier terms."""

    def on_append_entries_reply(self, sender, message):
        if message.success:
            message.match_index = min(message.match_index, len(self.log))
            message.term = self.term
        super().on_append_entries_reply(sender, message)


class UnstoredEntries(Raft):
    """A bug: a follower does not store the entries that it accepts."""

    def on_append_entries(self, sender, message):
        self.store = lambda: None
        super().on_append_entries(sender, message)
        del self.store


SHAPES = {
    "one-entry": OneEntry,
    "lazy": Lazy,
    "one-call": OneCall,
    "sticky": Sticky,
    "old-replies": OldReplies,
    "unstored-entries": UnstoredEntries,
    **VARIANTS,
}

if __name__ == "__main__":
    Raft.bug = next((name for name in sys.argv[1:] if name in BUGS), "")
    bases = [SHAPES[name] for name in sys.argv[1:] if name not in BUGS]
    # A saved state names its class, so the class must be a global.
    Shaped = type("Shaped", (*bases, Raft), {})
    Shaped.run()
