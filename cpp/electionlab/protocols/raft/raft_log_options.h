// The options of the whole Raft: those of its election, and those of its log and membership.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "electionlab/node/configuration.h"
#include "electionlab/protocols/raft/election.h"

namespace electionlab {

/// Bugs in replication, membership changes and snapshots; see docs/teaching/museum.md.
enum class RaftLogMutation : std::uint8_t {
    commit_old_terms,               ///< entries of any term are committed by counting (Figure 8)
    no_noop,                        ///< a new leader appends nothing
    read_before_noop,               ///< reads do not wait for a commit in the leader's term
    no_consistency_check,           ///< a follower ignores the term of the preceding entry
    truncate_on_stale_append,       ///< a follower drops whatever follows the entries received
    commit_beyond_new_entries,      ///< a follower commits entries that were not compared
    stale_append_reply_counted,     ///< a leader counts acknowledgements from earlier terms
    match_from_log_length,          ///< an acknowledgement counts for the leader's whole log
    entries_not_persisted,          ///< a follower acknowledges entries without writing them
    change_before_noop,             ///< the bug of 2015: changes do not wait for the no-op
    overlapping_changes,            ///< a change does not wait for the previous one to commit
    no_joint_consensus,             ///< several voters change in a single step (Figure 10)
    configuration_on_apply,         ///< a configuration takes effect when it is applied
    configuration_not_rolled_back,  ///< a configuration outlives its truncated entry
    learner_counted,                ///< learners count towards a majority of the voters
    no_catch_up,                    ///< a new voter counts at once, even if it is not running
    removed_leader_stays,           ///< a leader that was removed keeps leading
    removed_member_not_told,        ///< a removed member is not sent the entry that removes it
    snapshot_forgets_members,       ///< a new snapshot keeps the previous one's configuration
    install_ignores_members,        ///< a follower installs a snapshot without its configuration
    stale_snapshot_installed,       ///< any snapshot replaces the follower's whole log
    lost_disk_votes,                ///< a node that lost its disk rejoins under its old identity
    transfer_without_catch_up,      ///< the target of a handover runs with an incomplete log
    rejected_heartbeat_ignored,     ///< a leader ignores a rejection unless it has entries to send
};

/// The election's mutations followed by the log's, so that one option can name both.
enum class AnyRaftMutation : std::uint8_t {};
inline constexpr std::size_t election_mutations = detail::count_values<RaftMutation>();
constexpr std::string_view enum_name(AnyRaftMutation mutation) {
    const auto i = static_cast<std::size_t>(mutation);
    return i < election_mutations ? enum_name(static_cast<RaftMutation>(i))
                                  : enum_name(static_cast<RaftLogMutation>(i - election_mutations));
}

struct RaftLogOptions : RaftOptions {
    std::vector<std::vector<Term>> entry_terms;
    std::vector<NodeId> voters;
    std::vector<NodeId> learners;
    std::int64_t max_entries = 64;
    std::int64_t snapshot_threshold = 0;
    Duration successor_backoff = ms(20);
    std::int64_t version = 0;
    std::vector<std::int64_t> accepted_versions;
    Mutations<AnyRaftMutation> all_mutations;
    Configuration first_members;  ///< set by `prepare`

    static constexpr std::array live{"pre_vote", "priority_takeover", "accepted_versions"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        RaftOptions::describe(self, [&](std::string_view name, auto& field, std::string_view doc) {
            if (name != "logs" && name != "non_voters" && name != "mutations") {
                option(name, field, doc);
            }
        });
        option("logs", self.entry_terms,
               "Each node's initial log as the terms of its entries, starting with node 1. Each "
               "entry's value is its index. By default, all logs are empty.");
        option("voters", self.voters,
               "The initial voters. By default, these are all nodes except the non_voters. A node "
               "in neither list waits until it is added.");
        option("non_voters", self.learners,
               "The initial learners, which receive the log but do not count towards a quorum.");
        option("max_entries", self.max_entries,
               "The maximum number of entries in one message; at least 1.");
        option("snapshot_threshold", self.snapshot_threshold,
               "A node takes a snapshot when it has applied this many entries since the last one. "
               "With 0, it only does so on the command TakeSnapshot.");
        option("successor_backoff_ms", self.successor_backoff,
               "How long the second successor of a resigning leader waits before it runs for "
               "election. The wait doubles for each further successor.");
        option("version", self.version,
               "The version of the node's software, which its PreVote requests carry; 0 for none.");
        option("accepted_versions", self.accepted_versions,
               "A node refuses the PreVote of a node with any other version. If empty, it accepts "
               "all versions.");
        option("mutations", self.all_mutations, "Names of the bugs to inject; see docs/teaching/museum.md.");
    }
    /// Throws `InvalidArgument` naming the option.
    void validate(NodeId nodes) const;
    /// Derives the election's `logs`, `non_voters` and `mutations` from the options above.
    void prepare(NodeId nodes);

    using RaftOptions::has;
    [[nodiscard]] bool has(RaftLogMutation mutation) const {
        return all_mutations.has(
            static_cast<AnyRaftMutation>(election_mutations + static_cast<std::size_t>(mutation)));
    }
};

}  // namespace electionlab
