#include "electionlab/protocols/ring/id_ring.h"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <string>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/random.h"

namespace electionlab {
namespace {

void check_ids(const char* name, const std::vector<NodeId>& ids, NodeId nodes) {
    std::vector<bool> seen(nodes + std::size_t{1});
    for (const NodeId id : ids) {
        if (id < 1 || id > nodes) {
            invalid(name, show(to_value(ids)),
                    "must contain nodes from 1 to " + std::to_string(nodes));
        }
        if (seen[id]) {
            invalid(name, show(to_value(ids)), "must not contain a node twice");
        }
        seen[id] = true;
    }
}

}  // namespace

void check_order(const std::vector<NodeId>& order, NodeId nodes) {
    check_ids("order", order, nodes);
    if (!order.empty() && order.size() != nodes) {
        invalid("order", show(to_value(order)),
                "must contain each of the " + std::to_string(nodes) + " nodes, or be empty");
    }
}

Shuffle Shuffle::from_value(const Value& value, std::string_view name) {
    if (const auto* truth = value.get_if<bool>()) {
        return {.in_each_run = *truth};
    }
    const auto* number = value.get_if<std::int64_t>();
    if (number == nullptr || *number < 0 || *number > std::int64_t{1} << 52) {
        invalid(std::string(name), show(value),
                "must be True, False or a whole number from 0 to 2^52");
    }
    return {.seed = *number};
}

void RingOrder::validate(NodeId nodes) const {
    check_order(order, nodes);
    if ((shuffle.seed != 0 || shuffle.in_each_run) && !order.empty()) {
        invalid("shuffle", show(shuffle.to_value()), "must be False when `order` is given");
    }
}

void IdRingOptions::validate(NodeId nodes) const {
    RingOrder::validate(nodes);
    check_ids("initiators", initiators, nodes);
}

void RingOrder::prepare(NodeId nodes) {
    if (shuffle.seed != 0) {
        // Put the ids in a random order with the Fisher-Yates shuffle.
        const RandomStream stream = random_stream(
            trial_key(static_cast<std::uint64_t>(shuffle.seed), 0), no_node, Purpose::scenario);
        tables.shuffled.resize(nodes);
        std::iota(tables.shuffled.begin(), tables.shuffled.end(), NodeId{1});
        for (NodeId left = nodes; left > 1; --left) {
            const auto other = uniform_integer(stream.word(left), 0, std::int64_t{left} - 1);
            std::swap(tables.shuffled[left - 1], tables.shuffled[static_cast<std::size_t>(other)]);
        }
    }
    if (!clockwise().empty()) {
        tables.position.resize(nodes + std::size_t{1});
        for (NodeId at = 0; at < nodes; ++at) {
            tables.position[clockwise()[at]] = at;
        }
    }
}

void IdRingOptions::prepare(NodeId nodes) {
    RingOrder::prepare(nodes);
    if (!initiators.empty()) {
        is_initiator.resize(nodes + std::size_t{1});
        for (const NodeId node : initiators) {
            is_initiator[node] = true;
        }
    }
}

const std::vector<NodeId>& RingOrder::clockwise() const {
    EL_ASSERT(shuffle.seed == 0 || !tables.shuffled.empty());
    return shuffle.seed == 0 ? order : tables.shuffled;
}

std::size_t RingOrder::position(NodeId node) const {
    if (!tables.position.empty()) {
        return tables.position[node];
    }
    const std::vector<NodeId>& ring = clockwise();
    return static_cast<std::size_t>(std::ranges::find(ring, node) - ring.begin());
}

NodeId RingOrder::successor(NodeId node, NodeId members) const {
    const std::vector<NodeId>& ring = clockwise();
    if (ring.empty()) {
        return node == members ? 1 : node + 1;
    }
    const std::size_t at = position(node) + 1;
    return at == ring.size() ? ring.front() : ring[at];
}

NodeId TwoWayRingOptions::predecessor(NodeId node, NodeId members) const {
    const std::vector<NodeId>& ring = clockwise();
    if (ring.empty()) {
        return node == 1 ? members : node - 1;
    }
    const std::size_t at = position(node);
    return at == 0 ? ring.back() : ring[at - 1];
}

bool IdRingOptions::initiates(NodeId node) const {
    if (!is_initiator.empty()) {
        return is_initiator[node];
    }
    return initiators.empty() || std::ranges::find(initiators, node) != initiators.end();
}

}  // namespace electionlab
