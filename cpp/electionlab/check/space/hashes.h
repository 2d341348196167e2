// The hashes that fingerprints are sums of: with symmetry, one for each way to rename the nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/check/storage/stable_array.h"

namespace electionlab::check {

class Hashes {
 public:
    Hashes(Rules& rules, bool symmetry, const std::vector<NodeId>& pinned);

    /// Of each renaming; the first changes nothing.
    [[nodiscard]] const std::vector<std::vector<NodeId>>& names() const { return names_; }
    /// How many words each hash has.
    [[nodiscard]] std::size_t size() const { return names_.size(); }
    [[nodiscard]] const std::uint64_t* local(LocalId id) const {
        return size() == 1 ? &rules_.local(id).hash : locals_[id].data();
    }
    [[nodiscard]] const std::uint64_t* message(MessageId id) const {
        return size() == 1 ? &rules_.message(id).hash : messages_[id].data();
    }
    /// Works out those of nodes and messages that are new; one thread at a time.
    void learn();

 private:
    Rules& rules_;
    std::vector<std::vector<NodeId>> names_;
    StableArray<std::vector<std::uint64_t>> locals_;
    StableArray<std::vector<std::uint64_t>> messages_;
};

}  // namespace electionlab::check
