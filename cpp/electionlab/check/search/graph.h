// Builds part of the state graph. The part is kept small enough to draw.
#pragma once

#include <cstdint>
#include <vector>

#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// The states in breadth-first order, and the transitions between them.
struct StateGraph {
    struct Node {
        std::vector<std::uint32_t> state;
        std::int64_t depth = 0;
        std::uint64_t broken = 0;  ///< one bit for each invariant that this state violates
        /// Whether some successors of this state were left out of the graph.
        bool open = false;
    };
    struct Edge {
        std::size_t from = 0;
        std::size_t to = 0;
        Step step{};
        std::uint64_t broken = 0;  ///< one bit for each invariant that the step itself violates
    };
    std::vector<Node> nodes;
    std::vector<Edge> edges;
};

/// Returns the graph of the `limit` states that are nearest to the initial state. The graph has
/// fewer states if the search reaches the bound on depth first. It leaves out the steps that exceed
/// a bound. With symmetry reduction, states that differ only by a renaming of the nodes count as
/// one state.
StateGraph state_graph(Space& space, std::size_t limit);

}  // namespace electionlab::check
