// The deadlines of all timers. Each timer has a fixed slot, so re-arming it is a single store.
//
// The earliest deadline is found in a tree with 64 children per block, and a block is rescanned
// only after its earliest timer has changed. For small clusters this is faster than a heap, because
// the timer that a heartbeat re-arms is rarely the earliest one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "electionlab/core/copied_list.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/random.h"
#include "electionlab/core/time.h"

namespace electionlab {

class TimerTable {
 public:
    struct Due {
        std::int64_t at = Instant::never().ns;  ///< `never` means that the timer is not armed
        /// The sequence number that breaks ties. An expired timer keeps it until it is set or
        /// cancelled.
        std::uint64_t order = 0;
    };
    struct Slot : Due {
        std::uint32_t draws = 0;  ///< the number of timeouts drawn for this timer
        RandomStream stream{};    ///< the source of those draws; key 0 means not yet computed
    };

    void reset(std::size_t slots) {
        slots = std::max(slots, std::size_t{1});  // so that `earliest` always has a slot to return
        slots_.assign(slots + 1, Slot{});
        std::size_t levels = 0;
        for (std::size_t blocks = slots; blocks > block_size; ++levels) {
            blocks = (blocks + block_size - 1) / block_size;
            if (levels == levels_.size()) {
                levels_.emplace_back();
            }
            levels_[levels].assign(blocks, unknown);
        }
        levels_.resize(levels);
        earliest_ = unknown;
        first_ = others_ = {};
    }

    EL_HOT void set(std::size_t slot, Instant at, std::uint64_t order) {
        const Due due{at.ns, order};
        static_cast<Due&>(slots_[slot]) = due;
        if (slot == earliest_) {
            earliest_ = unknown;
            first_ = others_;
        }
        if (before(due, first_)) {
            earliest_ = slot;
            others_ = std::exchange(first_, due);
        } else if (before(due, others_)) {
            others_ = due;
        }
        if (!levels_.empty()) {
            update_blocks(slot);
        }
    }
    /// Cancels a timer. If it has already expired and is queued at its node, that timeout becomes
    /// stale.
    EL_HOT void cancel(std::size_t slot) {
        if (slots_[slot].order != 0) {  // 0 means already cancelled, or never set
            set(slot, Instant::never(), 0);
        }
    }
    EL_HOT void expire(std::size_t slot) { set(slot, Instant::never(), slots_[slot].order); }
    /// Returns the index of the timer's next random draw.
    EL_HOT std::uint32_t draw(std::size_t slot) { return ++slots_[slot].draws; }
    EL_HOT RandomStream& stream(std::size_t slot) { return slots_[slot].stream; }
    /// Clears the cached random streams, because another trial has different ones.
    void forget_streams() {
        for (Slot& slot : slots_) {
            slot.stream = {};
        }
    }

    [[nodiscard]] bool armed(std::size_t slot) const {
        return slots_[slot].at != Instant::never().ns;
    }
    [[nodiscard]] const Slot& at(std::size_t slot) const { return slots_[slot]; }
    [[nodiscard]] std::size_t size() const { return slots_.size() - 1; }

    /// The slot that expires first. If no timer is armed, it returns a slot whose time is `never`.
    [[nodiscard]] std::size_t earliest() {
        if (earliest_ == unknown) {
            find_earliest();
        }
        return earliest_;
    }
    /// Whether every timer expires after (at, order). It searches for the earliest timer only if
    /// the cached bound does not decide this.
    [[nodiscard]] EL_HOT bool none_before(std::int64_t at, std::uint64_t order) {
        if (before({at, order}, first_)) {
            return true;
        }
        return earliest_ == unknown && before({at, order}, slots_[earliest()]);
    }

 private:
    static constexpr std::size_t block_size = 64;
    static constexpr std::size_t unknown = static_cast<std::size_t>(-1);  // must be recomputed

    EL_HOT static bool before(const Due& a, const Due& b) {
        return a.at < b.at || (a.at == b.at && a.order < b.order);
    }

    // Updates the cached minimum of each block that contains `slot`. If `slot` was that minimum,
    // the block must be rescanned.
    EL_COLD void update_blocks(std::size_t slot) {
        std::size_t block = slot;
        for (std::vector<std::size_t>& level : levels_) {
            block /= block_size;
            std::size_t& earliest = level[block];
            if (earliest == slot) {
                earliest = unknown;
            } else if (earliest != unknown && before(slots_[slot], slots_[earliest])) {
                earliest = slot;
            }
        }
    }

    EL_COLD void find_earliest() {
        if (levels_.empty()) {
            earliest_ = scan(0, size());
        } else {
            earliest_ = find(levels_.size() - 1, 0, levels_.back().size());
            others_ = slots_[earliest_];
        }
        first_ = slots_[earliest_];
    }

    // Returns the earliest slot in the blocks [begin, end) of a level.
    std::size_t find(std::size_t level, std::size_t begin, std::size_t end) {
        std::vector<std::size_t>& blocks = levels_[level];
        std::size_t best = unknown;
        for (std::size_t b = begin; b < end; ++b) {
            if (blocks[b] == unknown) {
                const std::size_t below = level == 0 ? size() : levels_[level - 1].size();
                const std::size_t first = b * block_size;
                const std::size_t last = std::min(first + block_size, below);
                blocks[b] = level == 0 ? scan(first, last) : find(level - 1, first, last);
            }
            best = best == unknown || before(slots_[blocks[b]], slots_[best]) ? blocks[b] : best;
        }
        return best;
    }

    // Returns the earliest slot in [begin, end), and sets `others_` to the second earliest
    // deadline. The slot at `end` serves as a sentinel, so that the loop needs no bounds check for
    // most slots.
    std::size_t scan(std::size_t begin, std::size_t end) {
        Slot* const slots = slots_.data();
        const std::int64_t behind = std::exchange(slots[end].at, std::int64_t{-1});
        const Slot* best = slots + begin;
        std::int64_t second = Instant::never().ns - 1;  // below `never`, to skip unarmed slots
        for (const Slot* slot = best + 1;; ++slot) {
            if (slot->at > second) {
                continue;
            }
            if (slot == slots + end) {
                break;
            }
            const bool is_earlier = before(*slot, *best);
            second = std::min(second, is_earlier ? best->at : slot->at);
            best = is_earlier ? slot : best;
        }
        slots[end].at = behind;
        others_ = {second, 0};
        return static_cast<std::size_t>(best - slots);
    }

    CopiedList<Slot> slots_;  // has one extra slot at the end, as a sentinel
    // The earliest slot of each block, for each level of the tree.
    CopiedList<std::vector<std::size_t>> levels_;
    std::size_t earliest_ = unknown;
    Due first_;   // the earliest deadline, or a lower bound for it while `earliest_` is unknown
    Due others_;  // a lower bound for the deadlines of all other timers
};

}  // namespace electionlab
