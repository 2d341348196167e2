"""My Raft. The comments follow Figure 2 of "In Search of an Understandable Consensus Algorithm".

Test it with: electionlab test-raft --election-only my_node.py

Every node knows self.node (its number), self.peers and self.majority. A handler can call:

    self.send(to, kind, term=self.term, ...)
    self.set_timer(name, after_ms) and self.cancel_timer(name)
    self.random.uniform(low, high)
    self.persist(term=self.term, ...), which replaces all that is on the disk
    self.apply(index, value)
    print(...)

The fields of a message are attributes, such as message.term. Its entries are a list of dicts.

Write the parts marked "Election" first. When they pass, write the parts marked "Log", and test
without --election-only.
"""

from electionlab.raft_node import RaftNode

ELECTION_TIMEOUT_MS = (150, 300)
HEARTBEAT_MS = 50


class MyNode(RaftNode):
    """One server. Keep all of its state in attributes of self."""

    def on_start(self, stored):
        """Runs at the first start, when ``stored`` is empty, and after every crash."""
        # Persistent state. Whenever it changes, persist it in the same handler.
        self.term = stored.get("term", 0)
        self.voted_for = stored.get("voted_for")
        self.log = stored.get("log", [])  # entry i is self.log[i - 1]: {"term": 2, "value": 17}
        # Volatile state.
        self.role = "follower"  # or "candidate" or "leader"
        self.commit_index = 0
        self.last_applied = 0
        # Election: start the election timer, with a random timeout.

    def on_timeout(self, timer):
        """Runs when the timer with this name ends. A timer ends only once."""
        # Election: at its election timeout, a follower or a candidate starts an election. It
        # raises its term, votes for itself, resets the timer and sends RequestVote to all peers.
        # Election: a leader sends AppendEntries to all peers, again and again.
        # Log: each peer gets the entries from its next index on.

    def on_message(self, sender, message):
        """Runs for every message, and calls one of the four handlers below."""
        # Election: a later term in any message makes this node a follower in that term.
        super().on_message(sender, message)

    def on_request_vote(self, sender, message):
        """RequestVote has term, last_log_index and last_log_term. An empty log has 0 and 0."""
        # Election: refuse an earlier term. Vote for at most one candidate in a term.
        # Log: vote only if the candidate's log is at least as up-to-date as this one (5.4.1).
        # Election: granting a vote resets the election timer. Send RequestVoteReply.

    def on_request_vote_reply(self, sender, message):
        """RequestVoteReply has term and vote_granted. It may come late, or twice."""
        # Election: with the votes of a majority, become the leader and send heartbeats.
        # Log: a new leader starts with a next index and a match index for each peer.

    def on_append_entries(self, sender, message):
        """AppendEntries has term, prev_log_index, prev_log_term, entries and leader_commit."""
        # Election: refuse an earlier term. Otherwise follow the sender, and reset the timer.
        # Log: refuse if this log has no entry with prev_log_term at prev_log_index (5.3).
        # Log: if an entry conflicts with a new one, delete it and all that follow it.
        # Log: append the entries that are not in the log yet.
        # Log: raise commit_index to leader_commit, but not beyond the last new entry.
        # Log: apply the committed entries in their order.
        # Election: send AppendEntriesReply.

    def on_append_entries_reply(self, sender, message):
        """AppendEntriesReply has term, success and match_index, the last index that matches."""
        # Log: after a success, update the sender's next index and match index.
        # Log: after a mismatch, lower its next index and try again (5.3).
        # Log: commit an entry of the current term that a majority has (5.4.2), and apply.

    def on_propose(self, value):
        """Runs when a client wants a value in the log."""
        # Log: a leader appends an entry. Any other node does nothing.


if __name__ == "__main__":
    MyNode.run()
