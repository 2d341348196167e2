// A history records which node has been leader in each epoch so far. The history is part of the
// global state only when the checker verifies that each epoch has at most one leader.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "electionlab/check/storage/stable_array.h"
#include "electionlab/core/ids.h"
#include "electionlab/node/election_safety.h"

namespace electionlab::check {

/// A table of leader histories. A history records which node was leader in each epoch. The table
/// stores each distinct history once and gives it an id. Id 0 is the empty history, in which no
/// node has been leader.
class Histories {
 public:
    using Names = std::vector<std::vector<NodeId>>;

    /// `names` lists the permutations of the node ids, and must outlive this object. Each history
    /// gets one hash for each permutation.
    explicit Histories(const Names& names);

    struct Claim {
        /// The id of the history after the new leader has been added.
        std::uint32_t history = 0;
        /// Whether the node is the only one that has been leader in this epoch.
        bool is_alone = true;
    };
    /// Returns the history that results from `history` when `node` becomes leader in `epoch`.
    Claim claim(std::uint32_t history, Epoch epoch, NodeId node);
    [[nodiscard]] const std::uint64_t* hashes(std::uint32_t history) const {
        return all_[history].hashes.data();
    }

 private:
    struct History {
        EpochLeaders leaders;
        std::vector<std::uint64_t> hashes;
    };
    [[nodiscard]] std::vector<std::uint64_t> hashes_of(const EpochLeaders& leaders) const;

    const Names& names_;
    std::mutex mutex_;
    StableArray<History> all_;
    std::map<std::vector<std::pair<Epoch, NodeId>>, std::uint32_t> numbers_;
};

}  // namespace electionlab::check
