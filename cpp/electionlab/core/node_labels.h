// The names by which a user knows the nodes of a cluster, such as 7, 12 and 3, or "alice" and
// "bob".
//
// Protocols and the simulator work only with the ids 1..n. A node's id is the rank of its label in
// sorted order, so an algorithm that elects the highest id elects the highest label. Labels are
// translated where values enter and leave the engine.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/core/value.h"

namespace electionlab {

class NodeLabels {
 public:
    /// Creates the default labels, in which each node's label is its id.
    NodeLabels() = default;
    /// Parses the labels of the members, in the user's order. Null gives the default labels. Throws
    /// `InvalidArgument` unless `given` holds `members` different integers or `members` different
    /// names.
    static NodeLabels from_value(const Value& given, NodeId members);
    /// Returns a copy that also covers the services, whose labels are their names.
    [[nodiscard]] NodeLabels with_services(const std::vector<std::string>& names) const;

    /// The labels of all nodes in the order of their ids, or null for the default labels.
    [[nodiscard]] Value all() const;
    /// The inverse of `all`, for labels that only need to be shown.
    static NodeLabels from_all(const Value& all);
    friend bool operator==(const NodeLabels& a, const NodeLabels& b) {
        return a.data_ == b.data_ || a.all() == b.all();
    }

    [[nodiscard]] bool are_ids() const { return data_ == nullptr; }
    /// The ids of the members in the user's order. Empty for the default labels.
    [[nodiscard]] const std::vector<NodeId>& order() const;

    /// A node's label, or null for `no_node`.
    [[nodiscard]] Value label(NodeId node) const;
    /// A node's label as it appears in a sentence.
    [[nodiscard]] std::string text(NodeId node) const;
    /// Returns a copy of `value` in which every node id (see `Value::is_node`) is a label.
    [[nodiscard]] Value labelled(const Value& value) const;

    /// Returns the node from 1 to `last` that has this label, or `no_node` if there is none. A
    /// value that is already a node id stands for itself.
    [[nodiscard]] NodeId find(const Value& label, NodeId last) const;
    /// Like `find`, for a label that was turned into text to serve as a dictionary key.
    [[nodiscard]] NodeId find_key(const std::string& key, NodeId last) const;
    /// Like `find`, but throws an `InvalidArgument` about the parameter `name` if there is none.
    [[nodiscard]] NodeId read(const Value& label, NodeId last, const std::string& name) const;
    /// The error text for an unknown label, such as "must be a node from 1 to 5".
    [[nodiscard]] std::string must_be_a_node(NodeId last) const;

 private:
    struct Data;
    std::shared_ptr<const Data> data_;
};

}  // namespace electionlab
