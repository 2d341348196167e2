// A cache of reactions. A reaction is the result of running a node's handler on one input: the
// node's next state, its messages and its timer changes. The cache also stores how each reaction
// changes the sum of hashes from which a state's fingerprint is computed.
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
    /// Selects the invariants and bounds that are evaluated on the result of each handler call.
    struct Checks {
        /// Maps each node invariant of the protocol to the position of its bit in `Known::broken`.
        /// The entry is `not_checked` if that invariant is not checked.
        std::vector<std::uint32_t> node_invariant_bits;
        /// Whether to check that each epoch has at most one leader.
        bool per_epoch = false;
        std::optional<Epoch> max_epoch{};  ///< the highest epoch that a node may reach
        /// Whether to count elections, which is needed only if their number is bounded.
        bool elections = false;
    };
    static constexpr std::uint32_t not_checked = ~std::uint32_t{0};

    struct Known {
        Reaction reaction{};
        /// A global state's fingerprint is derived from a sum of hashes. This is how much the
        /// handler call changes that sum, through the node's new state and the messages that it
        /// sends. There is one entry for each permutation of the node ids.
        std::vector<std::uint64_t> delta{};
        /// One bit for each invariant that this handler call violates.
        std::uint64_t broken = 0;
        /// Whether the node's new epoch is higher than the bound on epochs.
        bool exceeds_epoch_bound = false;
        /// Whether the node starts an election. It is always false unless elections are counted.
        bool is_election = false;
    };

    /// The most frequently used facts about a reaction (a node's response to one input), packed
    /// into half a cache line.
    struct alignas(32) Entry {
        std::uint64_t key = 0;
        const Known* known = nullptr;  ///< null if this bucket of the table is empty
        /// A state's fingerprint is derived from a sum of hashes, and `delta` is the amount that
        /// the step adds to this sum. Unlike `Known::delta`, it accounts for the removal of the
        /// delivered message. It applies only to the original node ids, not to the permutations
        /// that symmetry reduction uses.
        std::uint64_t delta = 0;
        std::uint32_t number = 0;
        /// Whether the search can use its fast path for this handler call. The input must be a
        /// message or a timer. The call must not draw a random number, exceed a bound, elect a
        /// leader or violate an invariant.
        bool fast_path = false;
    };
    /// A per-thread hash table that caches the results of handler calls. Each thread has its own
    /// table, so no lock is needed.
    class Memo {
        friend class Reactions;
        /// Returns the bucket that holds `key`, or the empty bucket where it would be inserted.
        EL_HOT std::size_t bucket_of(std::uint64_t key) const {
            auto i = static_cast<std::size_t>(key * golden_gamma >> shift_);
            while (entries_[i].key != key && entries_[i].known != nullptr) {
                i = (i + 1) & (entries_.size() - 1);
            }
            return i;
        }
        const Entry& add(const Entry& entry) { return entries_[bucket_of(entry.key)] = entry; }
        void grow();

        // The table uses Fibonacci hashing. A key is multiplied by a constant and shifted right by
        // this many bits to get its bucket.
        int shift_ = 64 - 10;
        std::vector<Entry> entries_ = std::vector<Entry>(1024);
        std::size_t count_ = 0;
    };

    Reactions(Rules& rules, Hashes& hashes, Checks checks)
        : rules_(rules), hashes_(hashes), checks_(std::move(checks)) {}

    EL_HOT const Entry& find(LocalId local, Input input, Memo& memo) {
        const Entry& entry = memo.entries_[memo.bucket_of(key_of(local, input))];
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
