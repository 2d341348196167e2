// Raft's options beyond Figure 2 of the paper, and the state that a node keeps for them.
//
// Source:      D. Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014:
//              3.10 (leadership transfer), 4.2.1 (non-voting members), 4.2.3 (withheld votes),
//              6.2 (a leader without a majority steps down), 6.4 and 6.4.1 (reads), 9.6 (PreVote).
//              etcd's raft (CheckQuorum, the leader's use of its election timer), NuRaft
//              (docs/leader_election_priority.md: target priorities), Howard, Malkhi and
//              Spiegelman, "Flexible Paxos", OPODIS 2016 (quorums as a value).
// Modelled:    All of these, each by itself and together; every one is off by default.
// Left out:    Bringing the target's log up to date before a transfer (logs are fixed), and the
//              no-op entry that a leader commits before it serves reads. raft_log.h has both.
// Clock:       Leases and withheld votes use the monotonic clock, as current implementations do.
//              hashicorp/raft once used the wall clock.
// Deviations:  PreVote follows the thesis, so a node that hears from a leader says no. etcd does
//              this only with CheckQuorum. A leader that has sent TimeoutNow gives up its lease for
//              the rest of its term, because the message may arrive late. If leases are used, a
//              restarted node initially withholds its vote. NuRaft also lowers the target priority
//              when a vote request arrives, but here only the node's own timeout does.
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

/// How a leader makes sure that it still leads before it answers a read (thesis, 6.4).
enum class ReadPolicy : std::uint8_t {
    confirmed,  ///< after a round of heartbeats that a quorum acknowledged (6.4, etcd's ReadIndex)
    lease,      ///< at once while its lease holds, else confirmed (6.4.1)
    unchecked,  ///< at once: a leader that was replaced answers with old data
};

struct RaftVariants {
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
    bool heartbeats_wait_for_disk = true;
    bool vote_requests_wait_for_disk = true;
    bool election_timer_waits_for_disk = false;
    /// Known to be: all nodes are alike, timeouts do not grow, and nothing depends on when a leader
    /// was heard.
    bool plain = false;
    /// Known to be: no rule uses the answers to heartbeats, apart from their terms.
    bool ignores_replies = false;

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
        option("priorities", self.priorities,
               "Each node's priority, starting with node 1; all equal if empty. A node below the "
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
    /// Throws `InvalidArgument` naming the option.
    void validate(NodeId nodes, Duration least_timeout) const;
    static void check_nodes(const std::vector<NodeId>& ids, NodeId nodes, std::string_view name);
    /// Finds out whether they are `plain`, which handlers ask at every event.
    void prepare() {
        plain = all_alike() && !tracks_leader() && backoff_limit.ns == 0;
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
    /// Whether all nodes have the same part.
    [[nodiscard]] bool all_alike() const {
        return plain || (non_voters.empty() && witnesses.empty() && priorities.empty());
    }
    [[nodiscard]] EL_COLD bool may_campaign(NodeId node) const {
        return all_alike() || (may_vote(node) && may_lead(node));
    }
    /// Whether the node may run for election, provided that it is a voter.
    [[nodiscard]] bool may_lead(NodeId node) const {
        return std::ranges::count(witnesses, node) == 0 && priority(node) > 0;
    }
    [[nodiscard]] std::int64_t priority(NodeId node) const {
        return priorities.empty() ? 1 : priorities[node - 1];
    }
    /// The highest priority, where everybody's target begins.
    [[nodiscard]] std::int64_t top_priority() const {
        return *std::ranges::max_element(priorities);
    }
    template <class Set>
    [[nodiscard]] bool is_quorum(const Set& nodes, NodeId members) const {
        return quorum.is_met(nodes, voters(members));
    }
    /// Whether votes, and not only answers to a PreVote, are withheld.
    [[nodiscard]] bool withholds_votes() const {
        return !plain && (leader_stickiness || reads == ReadPolicy::lease);
    }
    /// Whether anything depends on when the leader was last heard.
    [[nodiscard]] bool tracks_leader() const {
        return !plain && (pre_vote || withholds_votes() || !priorities.empty());
    }
    /// How long a leader's lease lasts on its own clock, from the sending of the round. Who
    /// acknowledged it withholds its vote for `timeout` on its own clock. With clock rates between
    /// 1 - r and 1 + r the lease ends first if it is timeout (1 - r) / (1 + r).
    [[nodiscard]] Duration lease(Duration timeout) const;
};

/// What a node keeps in memory for the variants.
template <std::size_t MaxNodes>
struct RaftVariantMemory {
    /// Rounds of heartbeats, to know that a quorum followed after a certain moment.
    struct Rounds {
        std::int64_t sent = 0;           ///< rounds sent in this term
        std::int64_t open = 0;           ///< the round that waits for a quorum; 0: none
        Instant opened;                  ///< when it was sent, on the own clock
        NodeSet<MaxNodes> acknowledged;  ///< who answered it or a later one
        EL_FIELDS(Rounds, sent, open, opened, acknowledged)
    };
    /// Reads asked of this node, since its start.
    struct Reads {
        std::int64_t answered = 0;
        std::int64_t refused = 0;
        std::int64_t waiting = 0;  ///< for the open round
        std::int64_t queued = 0;   ///< for the round after it
        EL_FIELDS(Reads, answered, refused, waiting, queued)
    };
    bool polling = false;              ///< PreVote: asks who would vote for it
    bool transferred = false;          ///< candidate: its leader told it to run
    bool withholds = false;            ///< it has heard a leader, see withholds_until
    std::uint8_t timeouts = 0;         ///< with backoff_limit: since it last knew a leader
    Instant withholds_until;           ///< on the own clock: no vote before; never: not known yet
    std::int64_t target_priority = 0;  ///< 0: the highest of all, a leader has been heard
    NodeId transfer_to = no_node;      ///< leader: whom it hands over to
    bool lease_given_up = false;       ///< leader: it has told another to run in this term
    Instant lease_until;               ///< leader: on the own clock
    bool leased = false;               ///< leader: lease_until means something
    Rounds rounds;
    Reads reads;
    EL_FIELDS(RaftVariantMemory, polling, transferred, withholds, timeouts, withholds_until,
              target_priority, transfer_to, lease_given_up, lease_until, leased, rounds, reads)
};

}  // namespace electionlab
