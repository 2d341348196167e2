// Who has led in which epoch so far, as states remember it where one leader per epoch is asked for.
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

/// Histories have numbers; number 0 is that nobody has led.
class Histories {
 public:
    using Names = std::vector<std::vector<NodeId>>;

    /// Hashes are told for each renaming of the nodes in `names`, which must outlive this.
    explicit Histories(const Names& names);

    struct Claim {
        std::uint32_t history = 0;  ///< after it
        bool is_alone = true;       ///< nobody else has led in this epoch
    };
    /// A node begins to lead.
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
