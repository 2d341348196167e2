// Timers beside the nodes: one slot per (node, timer), so that re-arming is a store.
//
// The earliest slot is found by scanning blocks of 64, blocks of 64 blocks, and so on; a block is
// scanned again only after its earliest slot moved later. With few nodes that beats every heap,
// because a heartbeat re-arms a timer that is nearly never the earliest.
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
        std::int64_t at = Instant::never().ns;  ///< never: not armed
        std::uint64_t order = 0;  ///< among those of one instant; what has expired keeps it until
                                  ///< it is set or cancelled
    };
    struct Slot : Due {
        std::uint32_t draws = 0;  ///< how often it was set for a time of its own
        RandomStream stream{};    ///< from which these are drawn; key 0: not worked out yet
    };

    void reset(std::size_t slots) {
        slots = std::max(slots, std::size_t{1});  // there is always an earliest one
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
    /// Also of a timer that is not armed: an expiry of it that still waits becomes stale.
    EL_HOT void cancel(std::size_t slot) {
        if (slots_[slot].order != 0) {  // else it was cancelled before, or never set
            set(slot, Instant::never(), 0);
        }
    }
    EL_HOT void expire(std::size_t slot) { set(slot, Instant::never(), slots_[slot].order); }
    /// Counts one more time that is drawn for a timer.
    EL_HOT std::uint32_t draw(std::size_t slot) { return ++slots_[slot].draws; }
    EL_HOT RandomStream& stream(std::size_t slot) { return slots_[slot].stream; }
    /// For another trial, which draws from others.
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

    /// The slot that expires first; an unarmed one (at = never) when none is armed.
    [[nodiscard]] std::size_t earliest() {
        if (earliest_ == unknown) {
            find_earliest();
        }
        return earliest_;
    }
    /// Whether no timer expires before that; looks for the earliest only if that is not clear.
    [[nodiscard]] EL_HOT bool none_before(std::int64_t at, std::uint64_t order) {
        if (before({at, order}, first_)) {
            return true;
        }
        return earliest_ == unknown && before({at, order}, slots_[earliest()]);
    }

 private:
    static constexpr std::size_t block_size = 64;
    static constexpr std::size_t unknown = static_cast<std::size_t>(-1);  // to be looked for

    EL_HOT static bool before(const Due& a, const Due& b) {
        return a.at < b.at || (a.at == b.at && a.order < b.order);
    }

    // When the earliest slot of a block changes, it may be so no longer.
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

    // The earliest slot of some blocks of a level.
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

    // The earliest slot of some; `others_` is when the second of them expires. The slot behind them
    // is made to end the search, which so need not ask at each whether it was the last.
    std::size_t scan(std::size_t begin, std::size_t end) {
        Slot* const slots = slots_.data();
        const std::int64_t behind = std::exchange(slots[end].at, std::int64_t{-1});
        const Slot* best = slots + begin;
        std::int64_t second = Instant::never().ns - 1;  // who is not armed is passed over at once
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

    CopiedList<Slot> slots_;                       // and one more, which is never armed
    CopiedList<std::vector<std::size_t>> levels_;  // the earliest slot of each block
    std::size_t earliest_ = unknown;
    Due first_;   // when that one expires; while it is unknown, none expires before
    Due others_;  // no other one expires before
};

}  // namespace electionlab
