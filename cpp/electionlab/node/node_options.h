// Per-node overrides of the cluster's protocol options, for example during a rolling upgrade.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "electionlab/node/any_protocol.h"

namespace electionlab {

/// The options of one node.
struct NodeOptions {
    Value::Dict given;  ///< the options that were set for this node
    /// All options of this node, which are the cluster's options with `given` applied on top.
    std::shared_ptr<const void> all;
};
/// Per-node options by node id. A node that uses the cluster's options unchanged has no entry.
using OptionsByNode = std::map<NodeId, NodeOptions>;

/// The options that a cluster was created with. Per-node options are derived from them.
struct ClusterOptions {
    const AnyProtocol* protocol = nullptr;
    const void* options = nullptr;
    NodeId members = 0;

    /// The names of the services, such as a lease manager. A service is a simulated node that is
    /// not a member of the cluster. The ids of the services follow those of the members.
    [[nodiscard]] std::vector<std::string> services() const;
    /// Returns a node's options with `changes` applied. Throws `InvalidArgument` if a changed
    /// option is invalid, must be the same at all nodes, or cannot change while the node is
    /// `running`. The error message begins with `name`.
    [[nodiscard]] NodeOptions changed(const NodeOptions& before, const Value& changes, bool running,
                                      const std::string& name) const;
    /// Parses per-node options such as {"2": {"pre_vote": true}, "lease manager": {...}}. A null
    /// value means that no node has options of its own.
    [[nodiscard]] OptionsByNode read(const Value& by_node) const;
};

}  // namespace electionlab
