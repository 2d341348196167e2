// A cache of the nodes' reactions to inputs. It also stores how each reaction changes the hash sums
// from which fingerprints are computed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "electionlab/check/space/hashes.h"
#include "electionlab/check/storage/stable_array.h"
#include "electionlab/check/transitions/rules.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/random.h"

namespace electionlab::check {

class Reactions {
 public:
    /// Selects the invariants and bounds that are evaluated for each reaction.
    struct Checks {
        /// For each node invariant of the protocol, its bit in `Known::broken`, or
        /// `not_checked`.
        std::vector<std::uint32_t> node_invariant_bits;
        bool per_epoch = false;            ///< one leader per epoch is checked
        std::optional<Epoch> max_epoch{};  ///< the bound on epochs
        bool elections = false;            ///< elections are counted
    };
    static constexpr std::uint32_t not_checked = ~std::uint32_t{0};

    struct Known {
        Reaction reaction{};
        std::vector<std::uint64_t> delta{};  ///< change in the hash sum, for each permutation
        std::uint64_t broken = 0;            ///< one bit for each invariant that it violates
        bool exceeds_epoch_bound = false;    ///< it exceeds the bound on epochs
        bool is_election = false;  ///< it starts an election; only set if elections are counted
    };

    /// The most frequently used facts about a reaction, packed into half a cache line.
    struct alignas(32) Entry {
        std::uint64_t key = 0;
        const Known* known = nullptr;  ///< null if this slot of the table is empty
        std::uint64_t delta =
            /// The change in the unpermuted hash sum, including the removal of the delivered
            /// message.
            0;
        std::uint32_t number = 0;
        /// True if the fast path can handle it: a delivery or timer that draws no random number,
        /// hits no bound, elects no leader and violates no invariant.
        bool plain = false;
    };
    /// A per-thread hash table of the reactions that this thread has looked up. It needs no lock.
    class Memo {
        friend class Reactions;
        /// Returns the slot that holds `key`, or the empty slot where it would be inserted.
        EL_HOT std::size_t slot_of(std::uint64_t key) const {
            std::size_t i = key * golden_gamma >> shift_;
            while (entries_[i].key != key && entries_[i].known != nullptr) {
                i = (i + 1) & (entries_.size() - 1);
            }
            return i;
        }
        const Entry& add(const Entry& entry) { return entries_[slot_of(entry.key)] = entry; }
        void grow();

        int shift_ = 64 - 10;  // Fibonacci hashing: the top bits of a product select the slot
        std::vector<Entry> entries_ = std::vector<Entry>(1024);
        std::size_t count_ = 0;
    };

    Reactions(Rules& rules, Hashes& hashes, Checks checks)
        : rules_(rules), hashes_(hashes), checks_(std::move(checks)) {}

    EL_HOT const Entry& find(LocalId local, Input input, Memo& memo) {
        const Entry& entry = memo.entries_[memo.slot_of(key_of(local, input))];
        return entry.known != nullptr ? entry : find_slow_path(local, input, memo);
    }
    [[nodiscard]] const Reaction& operator[](std::uint32_t number) const {
        return all_[number].reaction;
    }
    [[nodiscard]] std::uint32_t size() const { return all_.size(); }

 private:
    static std::uint64_t key_of(LocalId local, Input input) {
        return std::uint64_t{local} << 32 | static_cast<std::uint32_t>(input.kind) << 28 |
               input.choice << 24 | input.what;
    }
    EL_COLD const Entry& find_slow_path(LocalId local, Input input, Memo& memo);
    std::uint32_t compute(LocalId local, Input input);

    Rules& rules_;
    Hashes& hashes_;
    Checks checks_;
    std::mutex mutex_;
    StableArray<Known> all_;
    std::unordered_map<std::uint64_t, std::uint32_t> numbers_;
};

}  // namespace electionlab::check
