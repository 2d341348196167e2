// The current membership of a cluster in which nodes can be added and removed (Raft paper, section
// 6).
#pragma once

#include "electionlab/core/fields.h"
#include "electionlab/core/node_set.h"
#include "electionlab/core/quorum.h"

namespace electionlab {

struct Configuration {
    using Nodes = NodeSet<64>;

    Nodes voters{};
    /// The voters of the old membership, while a membership change by joint consensus is in
    /// progress. At other times this set is empty.
    Nodes old_voters{};
    /// The nodes that receive the log but do not count towards a quorum.
    Nodes learners{};
    EL_FIELDS(Configuration, voters, old_voters, learners)

    [[nodiscard]] bool empty() const { return voters == Nodes{}; }
    [[nodiscard]] bool is_joint() const { return old_voters != Nodes{}; }
    [[nodiscard]] bool has_voter(NodeId node) const {
        return voters.contains(node) || old_voters.contains(node);
    }
    [[nodiscard]] bool has_member(NodeId node) const {
        return has_voter(node) || learners.contains(node);
    }
    /// Returns whether the agreeing nodes form a quorum. A node agrees if `agrees(node)` is true.
    /// During joint consensus, both the old voters and the new voters must reach a quorum.
    [[nodiscard]] bool is_quorum(const auto& agrees, const Quorum& rule = {}) const {
        const auto among = [&](const Nodes& all) {
            Nodes agreeing;
            all.for_each([&](NodeId node) {
                if (agrees(node)) {
                    agreeing.insert(node);
                }
            });
            return rule.is_met(agreeing, static_cast<NodeId>(all.size()));
        };
        return among(voters) && (!is_joint() || among(old_voters));
    }
};

}  // namespace electionlab
