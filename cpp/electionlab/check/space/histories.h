// A history records which node has led in each epoch so far. It is part of the global state if the
// check includes one leader per epoch.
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

/// Interns the histories. Id 0 is the empty history, in which no node has led.
class Histories {
 public:
    using Names = std::vector<std::vector<NodeId>>;

    /// Each history gets one hash for each permutation in `names`, which must outlive this object.
    explicit Histories(const Names& names);

    struct Claim {
        std::uint32_t history = 0;  ///< id of the history after the claim
        bool is_alone = true;       ///< no other node has led in this epoch
    };
    /// Records in `history` that `node` becomes leader in `epoch`.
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
