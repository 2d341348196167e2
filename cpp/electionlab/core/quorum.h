// Quorum rules. All protocols count votes with these functions, so that the definition of a
// majority exists in only one place.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/fields.h"

namespace electionlab {

/// Returns the size of a majority of `nodes` nodes. Any two sets of this size share a node.
constexpr std::size_t quorum_size(std::size_t nodes) { return nodes / 2 + 1; }

/// Whether `count` nodes are a majority of the whole cluster, including its crashed nodes.
constexpr bool has_quorum(std::size_t count, std::size_t nodes) {
    return count >= quorum_size(nodes);
}

/// A quorum system, which defines which sets of nodes are enough to make a decision. Protocols take
/// a quorum system as an option.
///
/// `validate` rejects a system with two disjoint quorums, because the two quorums could make
/// conflicting decisions. Set `unsafe` to allow such a system.
///
/// Flexible Paxos has a weaker requirement. It uses a separate quorum system for each of its two
/// phases, and needs only that every quorum of one phase intersects every quorum of the other
/// phase. `intersect` tests that condition.
struct Quorum {
    enum class Kind : std::uint8_t { majority, at_least, weighted, listed };
    friend constexpr std::string_view enum_name(Kind which) {
        constexpr std::string_view names[] = {"majority", "at_least", "weights", "sets"};
        return static_cast<std::size_t>(which) < 4 ? names[static_cast<std::size_t>(which)] : "";
    }

    Kind kind = Kind::majority;
    /// The threshold for a quorum. It is a number of nodes for the kind `at_least`, and a total
    /// weight for the kind `weighted`.
    std::int64_t needed = 0;
    /// Each node's weight, starting with node 1. Only the kind `weighted` uses it.
    std::vector<std::int64_t> weights;
    /// The explicit list of quorums, used if `kind` is `listed`. Any superset of one of these sets
    /// is also a quorum.
    std::vector<IdList> sets;
    /// If true, `validate` accepts a system in which two quorums share no node.
    bool unsafe = false;

    EL_FIELDS(Quorum, kind, needed, weights, sets, unsafe)

    static Quorum at_least(std::int64_t nodes) { return {Kind::at_least, nodes, {}, {}, false}; }
    /// Creates a weighted quorum system. The weights of a quorum's nodes must add up to `least` or
    /// more. If `least` is 0, they must add up to more than half of the total weight.
    static Quorum weighted(std::vector<std::int64_t> node_weights, std::int64_t least = 0);
    static Quorum of_sets(std::vector<IdList> quorums) {
        return {Kind::listed, 0, {}, std::move(quorums), false};
    }

    /// Arranges the nodes in a grid, row by row. A quorum is one whole row plus one whole column,
    /// so any two quorums intersect (Maekawa 1985).
    static Quorum grid(NodeId rows, NodeId columns);

    /// Whether `votes`, a `NodeSet`, is a quorum in a cluster of `nodes` nodes.
    template <class Set>
    [[nodiscard]] bool is_met(const Set& votes, NodeId nodes) const {
        if (kind == Kind::majority) {
            return has_quorum(votes.size(), nodes);
        }
        return is_met_otherwise(votes);
    }

    /// Throws `InvalidArgument` if this quorum system does not fit a cluster of `nodes` nodes. It
    /// also throws if two quorums are disjoint, except when `unsafe` is set. The error message
    /// refers to the option as `name`.
    void validate(NodeId nodes, std::string_view name) const;

    // --- use as a protocol option ---
    static constexpr std::string_view option_type = "quorum";
    /// Parses a quorum system in one of these forms:
    ///   "majority"
    ///   {"at_least": 2}
    ///   {"weights": [2, 1, 1], "needed": 3}
    ///   {"sets": [[1, 2], [3]]}
    ///   {"grid": [rows, columns]}
    /// Each dictionary may also contain "unsafe": true. A grid is converted to an explicit list of
    /// quorums.
    static Quorum from_value(const Value& value, std::string_view name);
    [[nodiscard]] Value to_value() const;

 private:
    template <class Set>
    [[nodiscard]] bool is_met_otherwise(const Set& votes) const {
        if (kind == Kind::at_least) {
            return static_cast<std::int64_t>(votes.size()) >= needed;
        }
        if (kind == Kind::weighted) {
            std::int64_t weight = 0;
            votes.for_each(
                [&](NodeId node) { weight += node <= weights.size() ? weights[node - 1] : 0; });
            return weight >= needed;
        }
        for (const IdList& set : sets) {
            bool all = true;
            for (const NodeId node : set) {
                all = all && votes.contains(node);
            }
            if (all) {
                return true;
            }
        }
        return false;
    }
};

/// Returns whether every quorum of `a` intersects every quorum of `b`. The answer is exact for up
/// to 20 nodes. Larger clusters have too many subsets to try. For them, the function may wrongly
/// return false if `a` or `b` uses weights.
bool intersect(const Quorum& a, const Quorum& b, NodeId nodes);

}  // namespace electionlab
