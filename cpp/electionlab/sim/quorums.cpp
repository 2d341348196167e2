#include "electionlab/sim/quorums.h"

#include <algorithm>

#include "electionlab/core/inlining.h"
#include "electionlab/node/any_protocol.h"

namespace electionlab {

EL_SMALL Quorums::Quorums(const AnyProtocol& protocol, const void* options, NodeId members)
    : protocol_(&protocol),
      options_(options),
      members_(members),
      topology_(protocol.topology(options, members)) {
    NodeId node = members;
    for (const ActorKind& kind : protocol.actors(options, members)) {
        for (NodeId left = kind.count; left > 0; --left) {
            ++node;
            if (kind.name != "resource") {
                services_.push_back(node);
            }
        }
    }
    const Voting voting = protocol.voting(options);
    for (node = 1; !voting.non_voters.empty() && node <= members; ++node) {
        if (std::ranges::count(voting.non_voters, node) != 0) {
            non_voters_.push_back(node);
        }
    }
    kind_ =
        voting.kind == QuorumKind::none && !services_.empty() ? QuorumKind::service : voting.kind;
    needs_names_ = kind_ == QuorumKind::custom || (members_vote() && !non_voters_.empty());
}

bool Quorums::is_voter(NodeId node, const Configuration& current) const {
    return node <= members_ &&
           (current.empty() ? !std::binary_search(non_voters_.begin(), non_voters_.end(), node)
                            : current.has_voter(node));
}

bool Quorums::has_quorum_by_name(bool (*call)(const void*, NodeId), const void* contains,
                                 const Configuration& current) const {
    const auto is_in = [&](NodeId node) { return call(contains, node); };
    if (kind_ == QuorumKind::service) {
        NodeId member = 1;
        while (member <= members_ && !is_in(member)) {
            ++member;
        }
        return member <= members_ && std::ranges::all_of(services_, is_in);
    }
    std::vector<NodeId> nodes;
    nodes.reserve(members_);
    for (NodeId node = 1; node <= members_; ++node) {
        if (is_voter(node, current) && is_in(node)) {
            nodes.push_back(node);
        }
    }
    if (kind_ == QuorumKind::majority) {
        return electionlab::has_quorum(nodes.size(), members_ - non_voters_.size());
    }
    for (const NodeId service : services_) {
        if (is_in(service)) {
            nodes.push_back(service);
        }
    }
    return protocol_->has_quorum(options_, {nodes, members_});
}

}  // namespace electionlab
