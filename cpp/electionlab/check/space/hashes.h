// Stores the hashes of node states and messages, which are summed to get a global state's
// fingerprint. With symmetry reduction, each node state and message has one hash for every
// permutation of the node ids.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/storage/stable_array.h"
#include "electionlab/check/transitions/rules.h"

namespace electionlab::check {

class Hashes {
 public:
    Hashes(Rules& rules, bool symmetry, const std::vector<NodeId>& pinned);

    /// The permutations of the node ids. The first one is the identity.
    [[nodiscard]] const std::vector<std::vector<NodeId>>& names() const { return names_; }
    /// The number of permutations of the node ids. Each node state or message has this many hashes.
    [[nodiscard]] std::size_t size() const { return names_.size(); }
    [[nodiscard]] const std::uint64_t* local(LocalId id) const {
        return size() == 1 ? &rules_.local(id).hash : locals_[id].data();
    }
    [[nodiscard]] const std::uint64_t* message(MessageId id) const {
        return size() == 1 ? &rules_.message(id).hash : messages_[id].data();
    }
    /// Computes the hashes of the node states and messages that were first seen since the last
    /// call. This method is not thread-safe.
    void update();

 private:
    Rules& rules_;
    std::vector<std::vector<NodeId>> names_;
    StableArray<std::vector<std::uint64_t>> locals_;
    StableArray<std::vector<std::uint64_t>> messages_;
};

}  // namespace electionlab::check
