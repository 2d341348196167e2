// The options and the state of Raft's extensions, which go beyond Figure 2 of the paper. Their
// rules are in extension_rules.h and vendor_rules.h.
//
// Source:      D. Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014:
//              3.10 (leadership transfer), 4.2.1 (non-voting members), 4.2.3 (withheld votes),
//              6.2 (a leader without a majority steps down), 6.4 and 6.4.1 (reads), 9.6 (PreVote).
//              etcd's raft (CheckQuorum, the leader's use of its election timer), NuRaft
//              (docs/leader_election_priority.md: target priorities), Howard, Malkhi and
//              Spiegelman, "Flexible Paxos", OPODIS 2016 (configurable quorums).
// Modelled:    All of these features, alone or in any combination. Each is off by default.
// Left out:    Bringing the target's log up to date before a transfer (logs are fixed), and the
//              no-op entry that a leader commits before it serves reads. raft_log.h has both.
// Clock:       Leases and withheld votes use the monotonic clock, as current implementations do.
//              hashicorp/raft once used the wall clock.
// Deviations:  As in the thesis, a node that hears from a leader always refuses a PreVote, whereas
//              etcd refuses only if CheckQuorum is on. A leader that has sent TimeoutNow gives up
//              its lease for the rest of its term, because the message may arrive late. If leases
//              are used, a restarted node initially withholds its vote. Only a node's own election
//              timeout lowers its target priority, whereas NuRaft also lowers it when a vote
//              request arrives.
// Scenarios:   tests/scenarios/raft/
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "electionlab/core/fields.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/node_set.h"
#include "electionlab/core/quorum.h"
#include "electionlab/core/time.h"

namespace electionlab {

/// How a leader makes sure that it still leads before it answers a read (Ongaro's thesis,
/// section 6.4).
enum class ReadPolicy : std::uint8_t {
    /// The leader first waits until a quorum acknowledges a round of heartbeats, like etcd's
    /// ReadIndex.
    confirmed,
    /// The leader answers immediately while its lease is valid. Without a valid lease, it first
    /// waits until a quorum acknowledges a round of heartbeats (Ongaro's thesis, section 6.4.1).
    lease,
    /// The leader answers immediately, so it may return stale data if it has been replaced.
    unchecked,
};

struct RaftExtensionOptions {
    bool pre_vote = false;
    bool check_quorum = false;
    Duration quorum_timeout{};
    bool leader_stickiness = false;
    bool stickiness_by_ticks = false;
    ReadPolicy reads = ReadPolicy::confirmed;
    std::int64_t clock_drift_bound_ppm = 0;
    std::vector<std::int64_t> priorities;
    std::vector<NodeId> non_voters;
    std::vector<NodeId> witnesses;
    Quorum quorum;
    Duration backoff_limit{};
    bool priority_takeover = false;
    bool failure_detector = false;
    bool streams_heartbeats = true;
    bool heartbeats_wait_for_disk = true;
    bool vote_requests_wait_for_disk = true;
    bool election_timer_waits_for_disk = false;
    /// Whether the message and timer handlers can skip the checks for most extensions. `prepare`
    /// sets this flag if three conditions hold. All nodes are ordinary voters, election timeouts
    /// have no backoff, and no rule depends on when a node last heard from the leader.
    bool fast_path = false;
    /// Whether the leader only checks the term of a heartbeat reply and ignores the rest. `prepare`
    /// sets this flag unless an extension such as CheckQuorum needs the replies.
    bool ignores_replies = false;
    /// Whether the timeout policy is `last_contact`. `RaftOptions::prepare` sets this flag.
    bool by_last_contact = false;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("pre_vote", self.pre_vote,
               "Whether a node asks who would vote for it before it raises its term. A node that "
               "still hears from a leader says no (thesis, 9.6).");
        option("check_quorum", self.check_quorum,
               "A leader steps down when no quorum has answered its heartbeats for a quorum "
               "timeout (6.2).");
        option("quorum_timeout_ms", self.quorum_timeout,
               "How often a leader with check_quorum checks who has answered, and how long a "
               "handover may take. With 0, the minimum of election_timeout_ms is used.");
        option("leader_stickiness", self.leader_stickiness,
               "A node ignores vote requests while it leads, and for the minimum of "
               "election_timeout_ms after it last heard from the leader (4.2.3).");
        option("stickiness_by_ticks", self.stickiness_by_ticks,
               "For the quantised policies: a node counts its own ticks, rather than elapsed time, "
               "to decide how long to withhold votes and PreVotes. It withholds them only while it "
               "knows a leader, as in etcd.");
        option("reads", self.reads,
               "How a leader answers the command Read: after a confirming round of heartbeats, "
               "under a lease (votes are then withheld as with leader_stickiness), or unchecked.");
        option("clock_drift_bound_ppm", self.clock_drift_bound_ppm,
               "The assumed bound on clock drift, in parts per million; 0 to 999999. Leases are "
               "shortened accordingly.");
        option(
            "priorities", self.priorities,
            "Each node's priority, in the order of `nodes`; all equal if empty. A node below the "
            "target priority neither runs for election nor gets votes. The target falls while "
            "there is no leader. A node with priority 0 never runs.");
        option("non_voters", self.non_voters,
               "Nodes that follow the leader but neither vote nor run for election (learners).");
        option("witnesses", self.witnesses, "Nodes that vote but never run for election.");
        option("quorum", self.quorum,
               "Which sets of votes elect a leader. Any two must share a voter, unless the quorum "
               "is marked 'unsafe'.");
        option("backoff_limit_ms", self.backoff_limit,
               "After each failed election, a node doubles the maximum of its election timeout, up "
               "to this limit. With 0, the timeout never grows.");
        option("priority_takeover", self.priority_takeover,
               "A leader hands over to a follower that has a higher priority and has caught up.");
        option("failure_detector", self.failure_detector,
               "Every process tells all others at each heartbeat interval that it is alive, even "
               "while it writes. They count this like a heartbeat or an answer to one.");
        option("streams_heartbeats", self.streams_heartbeats,
               "Whether the real system sends heartbeats without waiting for answers, as etcd "
               "does and hashicorp/raft does not. It decides only how soon TCP resends a message.");
        option("heartbeats_wait_for_disk", self.heartbeats_wait_for_disk,
               "Whether a slow write delays heartbeats, as in etcd. If not, nodes send and answer "
               "them while they write, as in hashicorp/raft.");
        option("vote_requests_wait_for_disk", self.vote_requests_wait_for_disk,
               "Whether a candidate writes its own vote before it asks for others. If not, it asks "
               "first, but handles the answers only after the write.");
        option("election_timer_waits_for_disk", self.election_timer_waits_for_disk,
               "Whether the election timer starts only after the node has written its vote or its "
               "new entries.");
    }
    /// Throws `InvalidArgument` with the name of the first invalid option.
    void validate(NodeId nodes, Duration min_timeout) const;
    static void check_nodes(const std::vector<NodeId>& ids, NodeId nodes, std::string_view name);
    /// Computes `fast_path` and `ignores_replies` once, because the handlers test them at every
    /// event.
    void prepare() {
        fast_path = nodes_are_equal() && !tracks_leader() && backoff_limit.ns == 0;
        ignores_replies = !uses_replies();
    }
    [[nodiscard]] bool uses_replies() const {
        return !ignores_replies && (check_quorum || priority_takeover || failure_detector);
    }

    [[nodiscard]] NodeId voters(NodeId members) const {
        return members - static_cast<NodeId>(non_voters.size());
    }
    [[nodiscard]] EL_COLD bool may_vote(NodeId node) const {
        return non_voters.empty() || std::ranges::count(non_voters, node) == 0;
    }
    /// Whether all nodes are ordinary voters. That is the case if the options specify no
    /// non-voters, no witnesses and no priorities.
    [[nodiscard]] bool nodes_are_equal() const {
        return fast_path || (non_voters.empty() && witnesses.empty() && priorities.empty());
    }
    [[nodiscard]] EL_COLD bool may_campaign(NodeId node) const {
        return nodes_are_equal() || (may_vote(node) && may_lead(node));
    }
    /// Whether the node is eligible to lead, which means that it is not a witness and has a
    /// priority above 0. The caller must check separately that the node is a voter.
    [[nodiscard]] bool may_lead(NodeId node) const {
        return std::ranges::count(witnesses, node) == 0 && priority(node) > 0;
    }
    [[nodiscard]] std::int64_t priority(NodeId node) const {
        return priorities.empty() ? 1 : priorities[node - 1];
    }
    template <class Set>
    [[nodiscard]] bool is_quorum(const Set& nodes, NodeId members) const {
        return quorum.is_met(nodes, voters(members));
    }
    /// Whether a node ignores vote requests while it is in contact with a leader. Such a node
    /// always refuses PreVote requests, whatever this function returns.
    [[nodiscard]] bool withholds_votes() const {
        return !fast_path && (leader_stickiness || reads == ReadPolicy::lease);
    }
    /// Whether any rule depends on when a node last heard from its leader.
    [[nodiscard]] bool tracks_leader() const {
        return !fast_path &&
               (pre_vote || withholds_votes() || !priorities.empty() || by_last_contact);
    }
    /// Returns how long a leader's lease lasts on the leader's clock. The lease starts when the
    /// leader sends a round of heartbeats. A follower that acknowledges the round withholds its
    /// vote for `timeout`. The lease must end before the follower may vote again, even if the
    /// leader's clock is slow and the follower's is fast. With a maximum clock drift of r, the
    /// result is therefore `timeout * (1-r)/(1+r)`.
    [[nodiscard]] Duration lease(Duration timeout) const;
};

/// The volatile state that a node keeps for the extensions.
template <std::size_t MaxNodes>
struct RaftExtensionMemory {
    /// The leader's numbered rounds of heartbeats. When a quorum acknowledges a round, the leader
    /// knows that it still led when it sent that round.
    struct Rounds {
        /// The number of rounds of heartbeats that the leader has sent in this term.
        std::int64_t sent = 0;
        /// The number of the round that is still waiting for a quorum of acknowledgements, or 0 if
        /// no round is waiting.
        std::int64_t open = 0;
        Instant opened;  ///< The time on the leader's clock at which it sent round number `open`.
        /// The nodes that have acknowledged round number `open` or a later round.
        NodeSet<MaxNodes> acknowledged;
        EL_FIELDS(Rounds, sent, open, opened, acknowledged)
    };
    /// Counts the reads that clients have sent to this node since it last started.
    struct Reads {
        std::int64_t answered = 0;
        std::int64_t refused = 0;
        /// The number of reads that are waiting for a quorum to acknowledge the current round of
        /// heartbeats.
        std::int64_t waiting = 0;
        /// The number of reads that arrived while a round of heartbeats was already in flight.
        /// These reads must wait for the next round.
        std::int64_t queued = 0;
        EL_FIELDS(Reads, answered, refused, waiting, queued)
    };
    /// Whether the node is asking for PreVotes. Meanwhile its role is still follower.
    bool pre_candidate = false;
    /// Whether the node became a candidate through a leadership transfer.
    bool transferred = false;
    /// Whether the node has heard from a leader and started to withhold its vote. `withholds_until`
    /// is valid only if this flag is set.
    bool withholds = false;
    /// The number of election timeouts since the node last knew a leader. The backoff of the
    /// election timeout grows with this number.
    std::uint8_t timeouts = 0;
    /// The node withholds its vote until this time on its own clock. With the option
    /// `stickiness_by_ticks`, the node counts ticks instead, so this field is `Instant::never()`
    /// until the last tick begins.
    Instant withholds_until;
    /// The lowest priority that a candidate needs to get this node's vote. The special value 0
    /// means the highest priority of a member. The node resets the field to 0 whenever it hears
    /// from a leader.
    std::int64_t target_priority = 0;
    /// The target of the leadership transfer that is in progress, if any.
    NodeId transfer_to = no_node;
    /// Whether the leader has started a leadership transfer in this term. If so, it takes no lease
    /// for the rest of the term.
    bool lease_given_up = false;
    Instant lease_until;  ///< When the leader's lease ends, on its own clock.
    /// Whether the leader has acquired a lease. `lease_until` is valid only if this flag is set.
    bool leased = false;
    Rounds rounds;
    Reads reads;
    EL_FIELDS(RaftExtensionMemory, pre_candidate, transferred, withholds, timeouts, withholds_until,
              target_priority, transfer_to, lease_given_up, lease_until, leased, rounds, reads)
};

}  // namespace electionlab
