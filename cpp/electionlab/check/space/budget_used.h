// `BudgetUsed` records how much of the fault budget a run has used, in 64 bits of the global state.
// It counts each kind of fault. It also records the current partition and which client commands
// have been given.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <initializer_list>

#include "electionlab/check/space/budget.h"
#include "electionlab/check/space/step.h"
#include "electionlab/core/random.h"

namespace electionlab::check {

class BudgetUsed {
 public:
    BudgetUsed() = default;
    explicit constexpr BudgetUsed(std::uint64_t bits) : bits_(bits) {}

    static constexpr std::size_t max_commands = 12;
    static constexpr std::size_t max_partitions = (1U << 10) - 1;

    [[nodiscard]] std::uint64_t bits() const { return bits_; }
    [[nodiscard]] std::uint64_t hash() const {
        return bits_ == 0 ? 0 : mix64(bits_ ^ 0x5bd1e995bd1e9955ULL);
    }
    friend bool operator==(BudgetUsed, BudgetUsed) = default;

    /// Whether the budget allows this fault once more.
    [[nodiscard]] bool allows(StepKind fault, const FaultBudget& budget) const {
        const Count count = count_of(fault, budget);
        return count.limit == unlimited || get(count.field) < count.limit;
    }
    [[nodiscard]] bool has_given(std::uint32_t command) const {
        return (get(commands) >> command & 1) != 0;
    }
    [[nodiscard]] bool has_paused() const { return get(pauses) > 0; }
    /// The index of the current partition plus 1, or 0 if the network is not partitioned.
    [[nodiscard]] std::uint32_t partition() const { return static_cast<std::uint32_t>(get(cut)); }

    /// Returns how much of the fault budget has been used after `step`.
    [[nodiscard]] BudgetUsed after(const Step& step, const FaultBudget& budget) const {
        switch (step.kind) {
            case StepKind::deliver:
            case StepKind::drop_at_down:
            case StepKind::fire:
            case StepKind::resume:
            case StepKind::tick:
            case StepKind::start:
                return *this;
            case StepKind::heal:
                return with(cut, 0);
            case StepKind::command:
                return with(commands, get(commands) | std::uint64_t{1} << step.what);
            case StepKind::partition:
                return counted(step.kind, budget).with_partition(step.what);
            default:
                return counted(step.kind, budget);
        }
    }
    [[nodiscard]] BudgetUsed with_partition(std::uint32_t number) const {
        return with(cut, number + 1);
    }

    /// Whether fewer than `limit` elections have happened in this run. Elections are counted in the
    /// unused top bits of the `commands` field, with one bit for each election.
    [[nodiscard]] bool allows_election(std::int64_t limit) const { return elections() < limit; }
    [[nodiscard]] BudgetUsed after_election() const {
        const std::uint64_t highest = std::uint64_t{1} << (max_commands - 1);
        return with(commands, get(commands) | highest >> elections());
    }

    /// Whether this run has used at most as much of the budget as `other`. The comparison covers
    /// each kind of fault, each client command and the number of elections.
    [[nodiscard]] bool is_within(BudgetUsed other) const {
        for (const BitField field :
             {crashes, restarts, reboots, lost_disks, losses, duplicates, pauses, partitions}) {
            if (get(field) > other.get(field)) {
                return false;
            }
        }
        return (get(commands) & ~other.get(commands)) == 0;
    }

 private:
    struct BitField {
        std::uint8_t shift, bits;
    };
    struct Count {
        BitField field;
        std::uint8_t limit;
    };
    static constexpr BitField crashes{0, 5}, restarts{5, 5}, reboots{10, 5}, lost_disks{15, 5},
        losses{20, 6}, duplicates{26, 6}, pauses{32, 5}, partitions{37, 5},
        commands{42, max_commands}, cut{54, 10};

    static Count count_of(StepKind fault, const FaultBudget& budget) {
        switch (fault) {
            case StepKind::crash:
                return {crashes, budget.crashes};
            case StepKind::restart:
                return {restarts, budget.restarts};
            case StepKind::reboot:
                return {reboots, budget.reboots};
            case StepKind::restart_empty:
                return {lost_disks, budget.lost_disks};
            case StepKind::lose:
                return {losses, budget.losses};
            case StepKind::duplicate:
                return {duplicates, budget.duplicates};
            case StepKind::pause:
                return {pauses, budget.pauses};
            case StepKind::partition:
                return {partitions, budget.partitions};
            default:
                return {crashes, unlimited};
        }
    }
    // Returns the number of elections so far. Each election sets one more bit at the top of the
    // `commands` field, so this function counts the leading 1 bits. Client commands set the low
    // bits of the same field. Once the bound on elections is reached, a command's bit may lie next
    // to the election bits, and the result may then be too high.
    [[nodiscard]] int elections() const {
        return std::countl_one(get(commands) << (64 - max_commands));
    }
    static constexpr std::uint64_t mask(BitField field) {
        return (std::uint64_t{1} << field.bits) - 1;
    }
    [[nodiscard]] std::uint64_t get(BitField field) const {
        return bits_ >> field.shift & mask(field);
    }
    [[nodiscard]] BudgetUsed with(BitField field, std::uint64_t value) const {
        return BudgetUsed((bits_ & ~(mask(field) << field.shift)) | value << field.shift);
    }
    // Returns a copy in which the counter for `fault` is one higher. A fault with an unlimited
    // budget is not counted, because an ever-growing counter would make the state space infinite.
    [[nodiscard]] BudgetUsed counted(StepKind fault, const FaultBudget& budget) const {
        const Count count = count_of(fault, budget);
        return count.limit == unlimited ? *this : with(count.field, get(count.field) + 1);
    }

    std::uint64_t bits_ = 0;
};

}  // namespace electionlab::check
