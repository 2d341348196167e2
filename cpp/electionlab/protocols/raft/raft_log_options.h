// The options of `RaftLog`. They include all election options, and add options for the log and the
// membership.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "electionlab/node/configuration.h"
#include "electionlab/protocols/raft/election.h"
#include "electionlab/protocols/raft/log_mutations.h"

namespace electionlab {

/// Identifies an injectable bug ("mutation") of either the election or the log, so that the option
/// `mutations` can name both kinds. The values of `RaftMutation` come first, followed by those of
/// `RaftLogMutation`.
enum class AnyRaftMutation : std::uint8_t {};
inline constexpr std::size_t election_mutations = detail::count_values<RaftMutation>();
constexpr std::string_view enum_name(AnyRaftMutation mutation) {
    const auto i = static_cast<std::size_t>(mutation);
    return i < election_mutations ? enum_name(static_cast<RaftMutation>(i))
                                  : enum_name(static_cast<RaftLogMutation>(i - election_mutations));
}

struct RaftLogOptions : RaftOptions {
    std::vector<NodeId> voters;
    std::vector<NodeId> learners;
    std::int64_t max_entries = 64;
    std::int64_t snapshot_threshold = 0;
    Duration successor_backoff = ms(20);
    std::int64_t version = 0;
    std::vector<std::int64_t> accepted_versions;
    Mutations<AnyRaftMutation> all_mutations;
    /// The initial configuration, which `prepare` derives from `voters` and `learners`.
    Configuration initial_members;

    static constexpr std::array live{"pre_vote", "priority_takeover", "accepted_versions"};

    static constexpr std::array per_node{"logs", "terms", "priorities"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        RaftOptions::describe(self, [&](std::string_view name, auto& field, std::string_view doc) {
            if (name != "non_voters" && name != "mutations") {
                option(name, field, doc);
            }
        });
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
        option("mutations", self.all_mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    /// Throws `InvalidArgument` with the name of the first invalid option.
    void validate(NodeId nodes) const;
    /// Sets `non_voters` and `mutations`, which are inherited from `RaftOptions`. Their
    /// values are computed from this struct's own options.
    void prepare(NodeId nodes);

    using RaftOptions::has;
    [[nodiscard]] bool has(RaftLogMutation mutation) const {
        return all_mutations.has(
            static_cast<AnyRaftMutation>(election_mutations + static_cast<std::size_t>(mutation)));
    }
};

}  // namespace electionlab
