#include "electionlab/protocols/raft/extensions.h"

#include <string>

#include "electionlab/node/options.h"

namespace electionlab {

void RaftExtensionOptions::check_nodes(const std::vector<NodeId>& ids, NodeId nodes,
                                       std::string_view name) {
    for (const NodeId id : ids) {
        if (id < 1 || id > nodes) {
            invalid(std::string(name), show(to_value(ids)),
                    "must be different nodes from 1 to " + std::to_string(nodes));
        }
        if (std::ranges::count(ids, id) > 1) {
            invalid(std::string(name), show(to_value(ids)), "must not contain a node twice");
        }
    }
}

void RaftExtensionOptions::validate(NodeId nodes, Duration min_timeout) const {
    const std::string all = std::to_string(nodes);
    if (clock_drift_bound_ppm < 0 || clock_drift_bound_ppm > 999'999) {
        invalid("clock_drift_bound_ppm", std::to_string(clock_drift_bound_ppm),
                "must be from 0 to 999999");
    }
    if (reads == ReadPolicy::lease && lease(min_timeout).ns < 1) {
        invalid("clock_drift_bound_ppm", std::to_string(clock_drift_bound_ppm),
                "is so large that the minimum of election_timeout_ms leaves no time for a lease");
    }
    constexpr std::int64_t highest = 1'000'000'000;
    if (!priorities.empty() &&
        (priorities.size() != nodes ||
         std::ranges::any_of(priorities, [](auto p) { return p < 0 || p > highest; }))) {
        invalid("priorities", show(to_value(priorities)),
                "must be empty or have one from 0 to 1000000000 for each of the " + all + " nodes");
    }
    if (priority_takeover && priorities.empty()) {
        invalid("priority_takeover", "True", "needs priorities");
    }
    check_nodes(non_voters, nodes, "non_voters");
    check_nodes(witnesses, nodes, "witnesses");
    for (const NodeId node : witnesses) {
        if (!may_vote(node)) {
            invalid("witnesses", show(to_value(witnesses)), "must not be among non_voters");
        }
    }
    bool has_candidate = false;
    for (NodeId node = 1; node <= nodes; ++node) {
        has_candidate = has_candidate || may_campaign(node);
    }
    if (!has_candidate) {
        const std::string_view name = !non_voters.empty()  ? "non_voters"
                                      : !witnesses.empty() ? "witnesses"
                                                           : "priorities";
        invalid(std::string(name),
                show(name == "priorities"   ? to_value(priorities)
                     : name == "non_voters" ? to_value(non_voters)
                                            : to_value(witnesses)),
                "must leave a node that may run for election");
    }
    const bool by_name =
        quorum.kind == Quorum::Kind::weighted || quorum.kind == Quorum::Kind::listed;
    quorum.validate(by_name ? nodes : voters(nodes), "quorum");
    for (const NodeId node : non_voters) {
        const bool counts =
            (quorum.kind == Quorum::Kind::weighted && quorum.weights[node - 1] > 0) ||
            (quorum.kind == Quorum::Kind::listed &&
             std::ranges::any_of(quorum.sets,
                                 [&](const IdList& set) { return set.contains(node); }));
        if (counts) {
            invalid("quorum", show(quorum.to_value()),
                    "must not count a node that is among non_voters");
        }
    }
}

// Computes `timeout * slow / fast`, rounded down to whole nanoseconds. The product could overflow,
// so the quotient and the remainder of `timeout / fast` are scaled separately.
Duration RaftExtensionOptions::lease(Duration timeout) const {
    constexpr std::int64_t million = 1'000'000;
    const std::int64_t slow = million - clock_drift_bound_ppm,
                       fast = million + clock_drift_bound_ppm;
    return {timeout.ns / fast * slow + timeout.ns % fast * slow / fast};
}

}  // namespace electionlab
