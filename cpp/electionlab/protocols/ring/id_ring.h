// Options and helpers that the ring elections share.
//
// The published algorithms allow the ids to be in any order around the ring, and the number of
// messages depends on that order. Here a node's id is its node number, and the option `order` sets
// the order of the nodes around the ring.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/node/options.h"
#include "electionlab/node/properties.h"
#include "electionlab/node/view.h"

namespace electionlab {

/// The option `shuffle`, which is a truth value or a seed.
struct Shuffle {
    static constexpr std::string_view option_type = "seed";
    static constexpr std::string_view doc =
        "With True, each run and each trial draws its own uniformly random order, which is used "
        "instead of `order`. A whole number above 0 is the seed of one order for all runs.";

    std::int64_t seed = 0;
    bool in_each_run = false;

    static Shuffle from_value(const Value& value, std::string_view name);
    [[nodiscard]] Value to_value() const { return seed != 0 ? Value(seed) : Value(in_each_run); }
};

/// The options that arrange the nodes around a ring.
struct RingOrder {
    std::vector<NodeId> order;
    Shuffle shuffle{};

    static constexpr std::array cluster_wide{"shuffle"};

    void validate(NodeId nodes) const;
    /// Builds the lookup tables, so that a node of a large ring finds its position in constant
    /// time.
    void prepare(NodeId nodes);
    [[nodiscard]] const char* drawn_option() const { return shuffle.in_each_run ? "shuffle" : ""; }

    /// Returns the next node clockwise. In a ring of one node, returns `node` itself.
    [[nodiscard]] NodeId successor(NodeId node, NodeId members) const;
    /// Returns the ids in clockwise order, as set by the option `order` or `shuffle`. An empty list
    /// means that the ids ascend from 1.
    [[nodiscard]] const std::vector<NodeId>& clockwise() const;
    /// Returns the index of `node` in the list `clockwise()`. The list must not be empty.
    [[nodiscard]] std::size_t position(NodeId node) const;

    /// The lookup tables that `prepare` builds. Each table stays empty unless the corresponding
    /// option is set.
    struct Tables {
        std::vector<NodeId> shuffled{};  ///< the ids in random order, with `shuffle` as the seed
        std::vector<NodeId> position{};  ///< each node's index in `clockwise()`
    };
    Tables tables{};
};

struct IdRingOptions : RingOrder {
    std::vector<NodeId> initiators;
    std::vector<bool> is_initiator{};  ///< a lookup table by node, which `prepare` builds

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("order", self.order,
               "The ids in clockwise order, each exactly once. If empty, they ascend from 1. "
               "Messages travel clockwise only.");
        option("initiators", self.initiators,
               "Nodes that start an election on startup; all nodes if empty. The others join when "
               "a message reaches them.");
        option("shuffle", self.shuffle, Shuffle::doc);
    }
    void validate(NodeId nodes) const;
    void prepare(NodeId nodes);

    [[nodiscard]] bool initiates(NodeId node) const;
};

/// Checks the option `order`, which must either be empty or contain each id from 1 to `nodes`
/// exactly once. Throws `InvalidArgument` otherwise.
void check_order(const std::vector<NodeId>& order, NodeId nodes);

/// The options of a ring whose nodes send in both directions.
struct TwoWayRingOptions : IdRingOptions {
    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("order", self.order,
               "The ids in clockwise order, each exactly once. If empty, they ascend from 1. "
               "Messages travel both ways.");
        option("initiators", self.initiators,
               "Nodes that start an election on startup; all nodes if empty. The others join when "
               "a message reaches them.");
        option("shuffle", self.shuffle, Shuffle::doc);
    }

    /// Returns the next node counterclockwise. In a ring of one node, returns `node` itself.
    [[nodiscard]] NodeId predecessor(NodeId node, NodeId members) const;
};

/// A node's status in a ring election.
enum class RingPart : std::uint8_t {
    asleep,   ///< the node has not joined the election yet
    active,   ///< the node may still win
    passive,  ///< the node has lost, and only forwards messages
    won,
};

/// Returns the role and the leader that node `self` reports in a ring election. A node that has not
/// joined yet, or has lost, is a follower without a leader. These elections have no epochs, so the
/// reported epoch is 0.
constexpr View ring_view(NodeId self, NodeId leader, bool may_win) {
    if (leader == no_node) {
        return {may_win ? Role::candidate : Role::follower, no_node, 0};
    }
    return {leader == self ? Role::leader : Role::follower, leader, 0};
}

/// Returns a safety property which checks that only the node with the greatest id wins. The
/// property implies that there is at most one winner.
template <class P>
Property<P> greatest_id_wins() {
    return {"greatest_id_wins", [](const AllNodes<P>& nodes) {
                return nodes.every_member([&](NodeId node) {
                    return node == nodes.members() ||
                           nodes.state(node).memory.part != RingPart::won;
                });
            }};
}

}  // namespace electionlab
