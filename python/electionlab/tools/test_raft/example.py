"""A Raft that only elects, and has one bug. `electionlab test-raft --example` finds it."""

from electionlab.raft_node import RaftNode


class Node(RaftNode):
    """One server without a log."""

    election_only = True

    def on_start(self, stored):
        """Loads what is on the disk."""
        self.term, self.voted_for = stored.get("term", 0), stored.get("voted_for")
        self.reset_timer()

    def save(self):
        """Writes to the disk."""
        self.persist(term=self.term)

    def reset_timer(self):
        """Starts the election timer again."""
        self.set_timer("timer", self.random.uniform(150, 300))

    def on_timeout(self, timer):
        """Sends heartbeats, or runs for election."""
        if self.role == "leader":
            for peer in self.peers:
                self.send(peer, "Heartbeat", term=self.term)
            self.set_timer("timer", 50)
            return
        self.role, self.term, self.voted_for = "candidate", self.term + 1, self.node
        self.votes = {self.node}
        self.save()
        self.reset_timer()
        for peer in self.peers:
            self.send(peer, "RequestVote", term=self.term)

    def on_message(self, sender, message):
        """Adopts a later term, and then calls the handler for the message."""
        if message.term > self.term:
            if self.role == "leader":
                self.reset_timer()
            self.role, self.term, self.voted_for = "follower", message.term, None
            self.save()
        super().on_message(sender, message)

    def on_request_vote(self, sender, message):
        """Votes for the first candidate of a term."""
        granted = message.term == self.term and self.voted_for in (None, sender)
        if granted:
            self.voted_for = sender
            self.save()
            self.reset_timer()
        self.send(sender, "RequestVoteReply", term=self.term, vote_granted=granted)

    def on_request_vote_reply(self, sender, message):
        """Counts a vote."""
        if self.role == "candidate" and message.term == self.term and message.vote_granted:
            self.votes.add(sender)
            if len(self.votes) >= self.majority:
                self.role = "leader"
                self.on_timeout("timer")

    def on_heartbeat(self, sender, message):
        """Follows the leader of the current term."""
        if message.term == self.term:
            self.role = "follower"
            self.reset_timer()
        self.send(sender, "HeartbeatReply", term=self.term)

    def on_heartbeat_reply(self, sender, message):
        """Does nothing, because only the reply's term matters."""


if __name__ == "__main__":
    Node.run()
