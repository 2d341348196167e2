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
    Value::Dict given;                ///< the options that were set for this node
    std::shared_ptr<const void> all;  ///< the cluster's options, overridden by `given`
};
/// Holds only the nodes that have options of their own.
using OptionsByNode = std::map<NodeId, NodeOptions>;

/// The options that a cluster was created with. Per-node options are derived from them.
struct ClusterOptions {
    const AnyProtocol* protocol = nullptr;
    const void* options = nullptr;
    NodeId members = 0;

    /// The names of the services, which are the actors numbered after the members.
    [[nodiscard]] std::vector<std::string> services() const;
    /// Applies `changes` to a node's options. Throws `InvalidArgument` if an option is invalid,
    /// must be the same at all nodes, or cannot change while the node is `running`. The message
    /// begins with `name`.
    [[nodiscard]] NodeOptions changed(const NodeOptions& before, const Value& changes, bool running,
                                      const std::string& name) const;
    /// Parses per-node options such as {"2": {"pre_vote": true}, "lease manager": {...}}. Null
    /// means none.
    [[nodiscard]] OptionsByNode read(const Value& by_node) const;
};

}  // namespace electionlab
