"""A Raft for the tests of `electionlab test-raft`: python raft.py [a name in BUGS or VARIANTS]."""

import sys

from electionlab.raft_node import RaftNode

#: Mistakes that students make. Most are from Jon Gjengset's "Students' Guide to Raft".
BUGS = {
    "timer-reset-by-any-vote-request": "a refused vote request resets the election timer",
    "timer-reset-by-stale-append": "an append of an earlier term resets the election timer",
    "timer-not-reset-by-grant": "granting a vote does not reset the election timer",
    "timer-not-reset-by-heartbeat": "only an append with entries resets the election timer",
    "vote-kept-in-new-term": "a later term does not clear the vote",
    "candidate-never-retries": "only a follower starts an election",
    "log-longer-and-later": "a candidate's log must be both as long and as late as the voter's",
    "heartbeat-skips-log-check": "an append without entries always succeeds",
    "every-append-cuts-log": "a follower cuts its log even without a conflict",
    "commit-of-old-term": "a leader commits an earlier term's entry by counting its copies",
    "old-votes-counted": "a candidate counts votes of an earlier term",
    "match-index-from-log-length": "a success is taken to cover the leader's whole log",
    "vote-not-stored": "the vote is not written to the disk",
    "logs-compared-by-length": "a voter compares only the lengths of the logs",
    "vote-cleared-by-append": "an append of the current term clears the vote",
    "half-is-a-majority": "two of four votes elect a leader",
    "batch-overcounted": "a leader sends 100 entries at once, but counts all that it has",
    "snapshot-drops-log": "a follower drops the entries after a new snapshot",
    "snapshot-goes-back": "a follower applies again what follows an old snapshot",
    "snapshot-clears-vote": "a snapshot of the current term clears the vote",
    "snapshot-reply-sets-term": "a leader takes the term of any reply to a snapshot",
}


class Raft(RaftNode):
    """Figure 2 of the paper, with its hint for skipping a whole term after a mismatch."""

    bug = ""
    heartbeat_ms = 50

    def on_start(self, stored):
        self.term = stored.get("term", 0)
        self.voted_for = stored.get("voted_for")
        self.log = stored.get("log", [])
        self.commit_index = self.last_applied = 0
        self.reset_election_timer()

    @property
    def last_log_index(self):
        return len(self.log)

    def term_at(self, index):
        return self.log[index - 1]["term"] if index else 0

    def store(self):
        if self.bug == "vote-not-stored":
            self.persist(term=self.term, log=self.log)
        else:
            self.persist(term=self.term, voted_for=self.voted_for, log=self.log)

    def reset_election_timer(self):
        self.set_timer("election", self.random.uniform(150, 300))

    def on_timeout(self, timer):
        if timer == "heartbeat":
            self.send_heartbeats()
            return
        self.reset_election_timer()
        if self.role == "follower" or self.bug != "candidate-never-retries":
            self.start_election()

    def on_message(self, sender, message):
        if message.term > self.term:
            if self.role == "leader":
                self.cancel_timer("heartbeat")
                self.reset_election_timer()
            self.role, self.term = "follower", message.term
            if self.bug != "vote-kept-in-new-term":
                self.voted_for = None
            self.store()
        super().on_message(sender, message)

    # --- elections ---

    def start_election(self):
        self.role, self.term, self.voted_for = "candidate", self.term + 1, self.node
        self.store()
        self.votes = set()
        self.ask_peers("RequestVote")
        self.count_vote(self.node)

    def ask_peers(self, kind):
        index, term = len(self.log), self.term_at(len(self.log))
        for peer in self.peers:
            self.send(peer, kind, term=self.term, last_log_index=index, last_log_term=term)

    def is_up_to_date(self, message):
        index, term = len(self.log), self.term_at(len(self.log))
        if self.bug == "logs-compared-by-length":
            return message.last_log_index >= index
        if self.bug == "log-longer-and-later":
            return message.last_log_term >= term and message.last_log_index >= index
        return (message.last_log_term, message.last_log_index) >= (term, index)

    def on_request_vote(self, sender, message):
        if self.bug == "timer-reset-by-any-vote-request" and self.role != "leader":
            self.reset_election_timer()
        is_free = message.term == self.term and self.voted_for in (None, sender)
        granted = is_free and self.is_up_to_date(message)
        if granted:
            self.voted_for = sender
            self.store()
            if self.bug != "timer-not-reset-by-grant" and self.role != "leader":
                self.reset_election_timer()
        self.send(sender, "RequestVoteReply", term=self.term, vote_granted=granted)

    def on_request_vote_reply(self, sender, message):
        is_current = message.term == self.term or self.bug == "old-votes-counted"
        if self.role == "candidate" and is_current and message.vote_granted:
            self.count_vote(sender)

    def count_vote(self, voter):
        self.votes.add(voter)
        half = self.bug == "half-is-a-majority" and 2 * len(self.votes) > len(self.peers)
        if half or len(self.votes) >= self.majority:
            self.become_leader()

    def become_leader(self):
        self.role = "leader"
        self.next_index = dict.fromkeys(self.peers, len(self.log) + 1)
        self.match_index = dict.fromkeys(self.peers, 0)
        self.cancel_timer("election")
        self.send_heartbeats()

    # --- the log ---

    def on_propose(self, value):
        if self.role == "leader":
            self.log.append({"term": self.term, "value": value})
            self.store()
            self.send_heartbeats()
            self.commit_what_a_majority_has()

    def send_heartbeats(self):
        for peer in self.peers:
            self.send_entries(peer)
        self.set_timer("heartbeat", self.heartbeat_ms)

    def send_entries(self, peer):
        prev = self.next_index[peer] - 1
        self.send(
            peer,
            "AppendEntries",
            term=self.term,
            prev_log_index=prev,
            prev_log_term=self.term_at(prev),
            entries=self.log[prev : prev + 100 if self.bug == "batch-overcounted" else None],
            leader_commit=self.commit_index,
        )

    def on_append_entries(self, sender, message):
        if message.term < self.term:
            if self.bug == "timer-reset-by-stale-append" and self.role != "leader":
                self.reset_election_timer()
            self.refuse(sender, len(self.log) + 1)
            return
        self.role = "follower"
        if self.bug == "vote-cleared-by-append" and self.voted_for is not None:
            self.voted_for = None
            self.store()
        if message.entries or self.bug != "timer-not-reset-by-heartbeat":
            self.reset_election_timer()

        prev = message.prev_log_index
        if message.entries or self.bug != "heartbeat-skips-log-check":
            if prev > len(self.log):
                self.refuse(sender, len(self.log) + 1)
                return
            if self.term_at(prev) != message.prev_log_term:
                terms = [entry["term"] for entry in self.log]
                self.refuse(sender, terms.index(self.term_at(prev)) + 1)
                return

        last = prev + len(message.entries)
        if self.bug == "every-append-cuts-log" and len(self.log) > prev:
            self.log[prev:] = message.entries
            self.store()
        for index, entry in enumerate(message.entries, prev + 1):
            if index > len(self.log) or self.term_at(index) != entry["term"]:
                self.log[index - 1 :] = message.entries[index - prev - 1 :]
                self.store()
                break
        self.commit(min(message.leader_commit, last, len(self.log)))
        self.send(sender, "AppendEntriesReply", term=self.term, success=True, match_index=last)

    def refuse(self, leader, retry_at):
        self.send(leader, "AppendEntriesReply", term=self.term, success=False, retry_at=retry_at)

    def on_append_entries_reply(self, sender, message):
        if self.role != "leader" or message.term != self.term:
            return
        if message.success:
            is_guessed = self.bug == "match-index-from-log-length"
            if self.bug == "batch-overcounted":
                is_guessed = message.match_index == self.next_index[sender] + 99
            match = len(self.log) if is_guessed else message.match_index
            self.match_index[sender] = max(self.match_index[sender], match)
            self.next_index[sender] = self.match_index[sender] + 1
            self.commit_what_a_majority_has()
        elif message.retry_at < self.next_index[sender]:
            self.next_index[sender] = message.retry_at
            self.send_entries(sender)

    def commit_what_a_majority_has(self):
        index = sorted([len(self.log), *self.match_index.values()])[-self.majority]
        if self.term_at(index) == self.term or self.bug == "commit-of-old-term":
            self.commit(index)

    def commit(self, index):
        self.commit_index = max(self.commit_index, index)
        while self.last_applied < self.commit_index:
            self.last_applied += 1
            self.apply(self.last_applied, self.log[self.last_applied - 1]["value"])


class ElectionOnly(Raft):
    election_only = True

    def on_propose(self, value):
        pass


class NoOp(Raft):
    def become_leader(self):
        super().become_leader()
        self.on_propose(None)


class Ticks(Raft):
    tick_ms = 10


class SlowHeartbeat(Raft):
    heartbeat_ms = 140


class PreVote(Raft):
    """Section 9.6 of Ongaro's dissertation. Its messages carry the sender's current term."""

    def on_start(self, stored):
        super().on_start(stored)
        self.heard_ms = self.pre_votes = None

    def start_election(self):
        self.pre_votes = set()
        self.ask_peers("PreVote")
        self.count_pre_vote(self.node)

    def on_message(self, sender, message):
        is_from_leader = message.kind == "AppendEntries" and message.term >= self.term
        if is_from_leader:
            self.heard_ms = self.now_ms
        if is_from_leader or message.term > self.term:
            self.pre_votes = None
        super().on_message(sender, message)

    def on_pre_vote(self, sender, message):
        has_leader = self.heard_ms is not None and self.now_ms - self.heard_ms < 150
        is_free = message.term == self.term and self.role != "leader" and not has_leader
        granted = is_free and self.is_up_to_date(message)
        self.send(sender, "PreVoteReply", term=self.term, vote_granted=granted)

    def on_pre_vote_reply(self, sender, message):
        is_asking = self.pre_votes is not None and self.role != "leader"
        if is_asking and message.term == self.term and message.vote_granted:
            self.count_pre_vote(sender)

    def count_pre_vote(self, voter):
        self.pre_votes.add(voter)
        if len(self.pre_votes) >= self.majority:
            self.pre_votes = None
            self.reset_election_timer()
            super().start_election()


class FirstLog(Raft):
    def on_start(self, stored):
        super().on_start(stored or {"term": 1, "log": [{"term": 1, "value": None}] * 2})
        self.commit(1)


class Snapshots(Raft):
    """Figure 13, with a snapshot at every third entry. Its state is the list of applied entries."""

    def send_entries(self, peer):
        last = self.last_applied // 3 * 3
        if self.next_index[peer] > last:
            return super().send_entries(peer)
        end = {"last_included_index": last, "last_included_term": self.term_at(last)}
        return self.send(peer, "InstallSnapshot", term=self.term, data=self.log[:last], **end)

    def on_install_snapshot(self, sender, message):
        last = message.last_included_index if message.term == self.term else 0
        if last:
            self.role = "follower"
            self.reset_election_timer()
            if self.bug == "snapshot-clears-vote":
                self.voted_for = None
        if last > self.commit_index or (last and self.bug == "snapshot-goes-back"):
            if self.log[:last] != message.data or self.bug == "snapshot-drops-log":
                self.log = message.data
                self.store()
            self.commit_index, self.last_applied = max(last, self.commit_index), last
        self.send(sender, "InstallSnapshotReply", term=self.term, last=last)

    def on_install_snapshot_reply(self, sender, message):
        if self.bug == "snapshot-reply-sets-term":
            self.term = message.term
        if self.role == "leader" and message.term == self.term:
            self.next_index[sender] = max(self.next_index[sender], message.last + 1)


#: Other correct programs.
VARIANTS = {
    "election-only": ElectionOnly,
    "first-log": FirstLog,
    "snapshots": Snapshots,
    "no-op": NoOp,
    "ticks": Ticks,
    "pre-vote": PreVote,
    "slow-heartbeat": SlowHeartbeat,
}

if __name__ == "__main__":
    name = sys.argv[1] if sys.argv[1:] else ""
    if name in BUGS:
        Raft.bug = name
    elif name and name not in VARIANTS:
        sys.exit(f"{name!r}: must be one of {', '.join([*BUGS, *VARIANTS])}")
    VARIANTS.get(name, Snapshots if name.startswith("snapshot-") else Raft).run()
