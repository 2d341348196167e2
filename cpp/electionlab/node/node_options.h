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
    Value::Dict given;  ///< The options that were set specifically for this node.
    /// The complete options of this node. They are the cluster's options, overridden by `given`.
    std::shared_ptr<const void> all;
};
/// Maps a node's id to that node's options. A node has no entry if it just uses the cluster's
/// options.
using OptionsByNode = std::map<NodeId, NodeOptions>;

/// The options that a cluster was created with. Per-node options are derived from them.
struct ClusterOptions {
    const AnyProtocol* protocol = nullptr;
    const void* options = nullptr;
    NodeId members = 0;
    NodeLabels labels{};

    /// The names of the services, such as a lease manager. A service is a simulated node that is
    /// not a member of the cluster. The ids of the services follow those of the members.
    [[nodiscard]] std::vector<std::string> services() const;
    /// Returns the node's options `before` with `changes` applied. Throws `InvalidArgument`, with a
    /// message that begins with `name`, in these cases:
    ///  - A new value is invalid.
    ///  - A changed option must be the same at all nodes.
    ///  - The node is `running`, but a changed option may change only while the node is down.
    [[nodiscard]] NodeOptions changed(const NodeOptions& before, const Value& changes, bool running,
                                      const std::string& name) const;
    /// Parses per-node options such as {"2": {"pre_vote": true}, "lease manager": {...}}. A null
    /// value means that no node has options of its own.
    [[nodiscard]] OptionsByNode read(const Value& by_node) const;
};

}  // namespace electionlab
