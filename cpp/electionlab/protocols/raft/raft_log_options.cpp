#include "electionlab/protocols/raft/raft_log_options.h"

#include <algorithm>
#include <string>

namespace electionlab {

void RaftLogOptions::validate(NodeId nodes) const {
    if (max_entries < 1) {
        invalid("max_entries", std::to_string(max_entries), "must be at least 1");
    }
    if (version > 0 && !extensions.pre_vote) {
        invalid("version", std::to_string(version), "needs pre_vote=True");
    }
    RaftExtensionOptions::check_nodes(voters, nodes, "voters");
    RaftExtensionOptions::check_nodes(learners, nodes, "non_voters");
    for (const NodeId node : voters) {
        if (std::ranges::count(learners, node) != 0) {
            invalid("voters", show(to_value(voters)), "must not be among non_voters");
        }
    }
    RaftLogOptions prepared = *this;
    prepared.prepare(nodes);
    // A witness (a voter that never runs for election) may join the cluster later, so it does not
    // have to be among the initial voters.
    RaftExtensionOptions::check_nodes(extensions.witnesses, nodes, "witnesses");
    std::erase_if(prepared.extensions.witnesses,
                  [&](NodeId node) { return !prepared.initial_members.has_voter(node); });
    const auto may_lead = [&](NodeId node) { return extensions.may_lead(node); };
    if (!voters.empty() &&
        (extensions.priorities.empty() || extensions.priorities.size() == nodes) &&
        std::none_of(voters.begin(), voters.end(), may_lead)) {
        invalid("voters", show(to_value(voters)),
                "must include a node that is not a witness and has a priority above 0");
    }
    prepared.RaftOptions::validate(nodes);
}

void RaftLogOptions::prepare(NodeId nodes) {
    initial_members = {};
    extensions.non_voters.clear();
    for (NodeId node = 1; node <= nodes; ++node) {
        if (std::ranges::count(learners, node) != 0) {
            initial_members.learners.insert(node);
        } else if (voters.empty() || std::ranges::count(voters, node) != 0) {
            initial_members.voters.insert(node);
        }
        if (!initial_members.has_voter(node)) {
            extensions.non_voters.push_back(node);
        }
    }
    Value::List names;
    for (std::size_t i = 0; i < election_mutations; ++i) {
        if (all_mutations.has(static_cast<AnyRaftMutation>(i))) {
            names.emplace_back(enum_name(static_cast<RaftMutation>(i)));
        }
    }
    mutations = Mutations<RaftMutation>::from_value(names, "mutations");
    RaftOptions::prepare(nodes);
}

}  // namespace electionlab
