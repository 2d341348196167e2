// What nodes do on inputs, worked out once and looked up from then on; and what that adds to the
// sums that fingerprints are made of.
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
    /// What the searches ask of a reaction.
    struct Asked {
        std::vector<std::uint32_t> node_invariant_bits;  ///< invariant of each promise; `not_asked`
        bool per_epoch = false;                          ///< who claims to lead
        std::optional<Epoch> max_epoch{};                ///< nodes go no further
        bool elections = false;                          ///< which reactions start one
    };
    static constexpr std::uint32_t not_asked = ~std::uint32_t{0};

    struct Known {
        Reaction reaction{};
        std::vector<std::uint64_t> delta{};  ///< of the node and what it sends, for each renaming
        std::uint64_t broken = 0;            ///< a bit for each invariant
        bool too_far = false;                ///< beyond the bound on epochs
        bool is_election = false;            ///< only set if asked for
    };

    /// What is asked most of a reaction, in half a line of cache.
    struct alignas(32) Entry {
        std::uint64_t key = 0;
        const Known* known = nullptr;  ///< a free place has none
        std::uint64_t delta =
            0;  ///< without renamings, the message that the node was given taken away
        std::uint32_t number = 0;
        /// Something arrived or fired; no draw, no bound, no claim, nothing broken.
        bool plain = false;
    };
    /// What one thread has looked up so far.
    class Memo {
        friend class Reactions;
        /// Where a key is, or would be.
        EL_HOT std::size_t place_of(std::uint64_t key) const {
            std::size_t i = key * golden_gamma >> shift_;
            while (entries_[i].key != key && entries_[i].known != nullptr) {
                i = (i + 1) & (entries_.size() - 1);
            }
            return i;
        }
        const Entry& add(const Entry& entry) { return entries_[place_of(entry.key)] = entry; }
        void grow();

        int shift_ = 64 - 10;  // the highest bits of a product choose the place
        std::vector<Entry> entries_ = std::vector<Entry>(1024);
        std::size_t count_ = 0;
    };

    Reactions(Rules& rules, Hashes& hashes, Asked asked)
        : rules_(rules), hashes_(hashes), asked_(std::move(asked)) {}

    EL_HOT const Entry& find(LocalId local, Input input, Memo& memo) {
        const Entry& entry = memo.entries_[memo.place_of(key_of(local, input))];
        return entry.known != nullptr ? entry : learn(local, input, memo);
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
    EL_COLD const Entry& learn(LocalId local, Input input, Memo& memo);
    std::uint32_t work_out(LocalId local, Input input);

    Rules& rules_;
    Hashes& hashes_;
    Asked asked_;
    std::mutex mutex_;
    StableArray<Known> all_;
    std::unordered_map<std::uint64_t, std::uint32_t> numbers_;
};

}  // namespace electionlab::check
