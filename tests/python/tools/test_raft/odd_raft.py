"""Rafts with unusual timing, for the rules of progress: python odd_raft.py NAME."""

import sys

from raft import Raft


class Scaled(Raft):
    timeout_ms = (150, 300)

    def reset_election_timer(self):
        self.set_timer("election", self.random.uniform(*self.timeout_ms))


class Fast(Scaled):
    timeout_ms, heartbeat_ms = (50, 100), 10


class Slow(Scaled):
    timeout_ms, heartbeat_ms = (3000, 6000), 500


class LateHeartbeat(Raft):
    heartbeat_ms = 150


class ResetAtNewTerm(Scaled):
    def on_message(self, sender, message):
        if message.term > self.term:
            self.reset_election_timer()
        super().on_message(sender, message)


class Fixed(ResetAtNewTerm):
    timeout_ms = (300, 300)


class Flag(Raft):
    """Sleeps for a random time, and then looks whether it has heard from anybody."""

    def on_start(self, stored):
        super().on_start(stored)
        self.set_timer("look", self.random.uniform(50, 350))

    def reset_election_timer(self):
        self.has_heard = True

    def on_timeout(self, timer):
        if timer != "look":
            super().on_timeout(timer)
            return
        self.set_timer("look", self.random.uniform(50, 350))
        if not self.has_heard and self.role != "leader":
            self.start_election()
        self.has_heard = False


class Sticky(Raft):
    """Ignores vote requests while it trusts a leader, as in section 6 of the paper."""

    heard_ms = -1000

    def on_message(self, sender, message):
        if message.kind == "AppendEntries" and message.term >= self.term:
            self.heard_ms = self.now_ms
        is_loyal = self.role == "leader" or self.now_ms - self.heard_ms < 150
        if message.kind != "RequestVote" or not is_loyal:
            super().on_message(sender, message)


class OneEntryPerHeartbeat(Raft):
    heartbeat_ms = 120

    def on_append_entries_reply(self, sender, message):
        if message.success:
            super().on_append_entries_reply(sender, message)
        elif self.role == "leader" and message.term == self.term:
            self.next_index[sender] = max(self.match_index[sender] + 1, self.next_index[sender] - 1)


class Retries(Raft):
    """Sends its last vote request again for a while, even after that election is over."""

    def ask_peers(self, kind):
        super().ask_peers(kind)
        index, term = len(self.log), self.term_at(len(self.log))
        self.asked = {"term": self.term, "last_log_index": index, "last_log_term": term}
        self.retry_until_ms = self.now_ms + 1000
        self.set_timer("retry", 70)

    def on_timeout(self, timer):
        if timer != "retry":
            super().on_timeout(timer)
        elif self.now_ms < self.retry_until_ms:
            self.send(self.peers[-1], "RequestVote", **self.asked)
            self.set_timer("retry", 70)


# --- The rest are wrong. ---


class Storm(Raft):
    def on_append_entries_reply(self, sender, message):
        super().on_append_entries_reply(sender, message)
        if self.role == "leader":
            self.send_heartbeats()


class MismatchKeepsTimer(Raft):
    is_mismatch = False

    def reset_election_timer(self):
        if not self.is_mismatch:
            super().reset_election_timer()

    def on_append_entries(self, sender, message):
        self.is_mismatch = message.prev_log_index > len(self.log)
        super().on_append_entries(sender, message)
        self.is_mismatch = False


class OnlyNewTermResets(ResetAtNewTerm):
    bug = "timer-not-reset-by-grant"


class BeatsOnlyInTermOne(Raft):
    def on_timeout(self, timer):
        if timer != "heartbeat" or self.term == 1:
            super().on_timeout(timer)


class NeverBacksUp(Raft):
    def on_append_entries_reply(self, sender, message):
        if message.success:
            super().on_append_entries_reply(sender, message)


class GrantStopsTimer(Raft):
    def on_request_vote(self, sender, message):
        super().on_request_vote(sender, message)
        self.cancel_timer("election")


class NeedsLongerLog(Raft):
    def is_up_to_date(self, message):
        return not self.log or message.last_log_index > len(self.log)


class RefusalSpendsVote(Raft):
    def on_request_vote(self, sender, message):
        if message.term == self.term and self.voted_for is None:
            self.voted_for = sender
            self.store()
        super().on_request_vote(sender, message)


class ForgetsLaggards(Raft):
    def on_append_entries(self, sender, message):
        if message.leader_commit > len(self.log):
            message.entries = []
        super().on_append_entries(sender, message)


class NeedsAllVotes(Raft):
    def count_vote(self, voter):
        self.votes.add(voter)
        if len(self.votes) > len(self.peers):
            self.become_leader()


class NeedsAllCopies(Raft):
    def commit_what_a_majority_has(self):
        if min(self.match_index.values()) == len(self.log):
            super().commit_what_a_majority_has()


class RareHeartbeat(Raft):
    heartbeat_ms = 400


if __name__ == "__main__":
    globals()[sys.argv[1]].run()
