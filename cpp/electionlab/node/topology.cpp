#include "electionlab/node/topology.h"

#include "electionlab/core/inlining.h"

namespace electionlab {
namespace {

NodeId node_at(const std::vector<NodeId>& order, NodeId place) {
    return order.empty() ? place + 1 : order[place];
}

}  // namespace

EL_SMALL Topology Topology::ring(const std::vector<NodeId>& clockwise, NodeId members,
                                 bool directed) {
    // A single node has no link, and two nodes share one link unless each direction has its own.
    const NodeId count = members > 2 || (members == 2 && directed) ? members : members - 1;
    std::vector<std::pair<NodeId, NodeId>> links(count);
    for (NodeId place = 0; place < count; ++place) {
        links[place] = {node_at(clockwise, place), node_at(clockwise, (place + 1) % members)};
    }
    return {clockwise, std::move(links), directed};
}

EL_SMALL Value Topology::to_value(NodeId members) const {
    Value::List nodes, pairs;
    for (NodeId place = 0; place < members; ++place) {
        nodes.push_back(node_at(order, place));
    }
    if (edges) {
        for (const auto& [one, other] : *edges) {
            pairs.push_back(Value::List{one, other});
        }
    }
    return Value::Dict{{"order", std::move(nodes)},
                       {"edges", edges ? Value(std::move(pairs)) : Value()},
                       {"directed", directed},
                       {"uses_all_links", uses_all_links}};
}

}  // namespace electionlab
