// The set of states that the reduced search has visited. It can tell whether a stored state
// subsumes a new state. If so, exploring the new state would find nothing more.
//
// State A subsumes state B if three conditions hold. Each node has the same state in A and B. Every
// message in flight in B is also in flight in A. A has used no more of the fault budget than B. The
// nodes can then do everything from A that they can do from B.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// One shard of the visited set. Global states with the same node states must go to the same shard,
/// because they are compared with each other. Only one thread at a time may use a shard.
class SubsumptionTable {
 public:
    struct Entry {
        /// The stored state. It is cleared if another state at the same depth makes it redundant.
        std::vector<std::uint32_t> state;
        std::uint32_t parent = 0;
        Step step{};  ///< the step from the parent to this state
    };

    explicit SubsumptionTable(const Space& space) : space_(space) {}

    /// Returns the hash by which global states are grouped for comparison. It covers the state of
    /// each node, the leaders of past epochs and the current partition, but not the messages in
    /// flight. With symmetry reduction, renaming the nodes does not change this hash.
    static std::uint64_t key(const Space& space, GlobalState state,
                             std::vector<std::uint64_t>& sums) {
        space.sum_up_nodes(state, mix64(space.used(state).partition()), sums);
        return mix64(*std::min_element(sums.begin(), sums.end()));
    }

    /// Selects the group of stored states whose nodes all match the nodes in `state`. Returns false
    /// if the group is empty. Later calls of `subsumes` and `add` use this group.
    bool select(GlobalState state) {
        group_ = &groups_[key(space_, state, sums_)];
        const std::uint64_t least = *std::min_element(sums_.begin(), sums_.end());
        permutations_.clear();
        for (std::uint32_t i = 0; i < sums_.size(); ++i) {
            if (sums_[i] == least) {
                permutations_.push_back(i);
            }
        }
        comparisons_ += group_->size() * permutations_.size();
        return !group_->empty();
    }

    /// Whether the search can skip `state` because a stored state allows all the same behaviour.
    /// The caller must call `select(state)` first.
    bool subsumes(GlobalState state) {
        return std::any_of(
            permutations_.begin(), permutations_.end(), [&](std::uint32_t permutation) {
                const Summary own = summary(state, permutation);
                return std::any_of(group_->rbegin(), group_->rend(), [&](const Summary& kept) {
                    return kept.may_subsume(own) &&
                           includes(entries_[kept.index].state, kept, state, own);
                });
            });
    }

    /// Stores a new state. The caller must call `select` first. If the new state makes a stored
    /// state redundant, later comparisons skip the stored state. If that state has not been
    /// expanded yet, it is also cleared, so that the search never expands it. The unexpanded states
    /// start at index `level_begin`.
    void add(Entry entry, std::size_t level_begin) {
        Summary own;
        for (const std::uint32_t permutation : permutations_) {
            own = summary(entry.state, permutation);
            std::erase_if(*group_, [&](const Summary& kept) {
                const bool subsumed = own.may_subsume(kept) &&
                                      includes(entry.state, own, entries_[kept.index].state, kept);
                if (subsumed && kept.index >= level_begin) {
                    words_ -= std::exchange(entries_[kept.index].state, {}).size();
                }
                return subsumed;
            });
        }
        group_->push_back(own);
        words_ += entry.state.size();
        entries_.push_back(std::move(entry));
    }

    [[nodiscard]] const Entry& operator[](std::size_t index) const { return entries_[index]; }
    [[nodiscard]] std::size_t size() const { return entries_.size(); }
    /// The total size of the groups that were selected, which is what the comparisons cost.
    [[nodiscard]] std::size_t comparisons() const { return comparisons_; }
    /// Estimates the memory in use, including the overhead of the allocator and the hash table.
    [[nodiscard]] std::size_t bytes() const {
        return entries_.capacity() * sizeof(Entry) + size() * (sizeof(Summary) + 16) +
               words_ * sizeof(std::uint32_t) + groups_.size() * 72;
    }

 private:
    // A small digest of a state. Two digests are usually enough to show that neither state makes
    // the other redundant. Only the remaining pairs of states need the slow comparison of their
    // messages in flight.
    struct Summary {
        // A Bloom filter of the messages in flight. Each message sets one bit.
        std::bitset<128> messages;
        BudgetUsed used;
        std::uint32_t permutation = 0;
        std::uint32_t index = 0;

        [[nodiscard]] bool may_subsume(const Summary& other) const {
            return (other.messages & ~messages).none() && used.is_within(other.used);
        }
    };

    [[nodiscard]] Summary summary(GlobalState state, std::uint32_t permutation) const {
        Summary made{{}, space_.used(state), permutation, static_cast<std::uint32_t>(size())};
        for (const MessageId message : space_.items(state)) {
            made.messages[space_.hashes_.message(message)[permutation] >> 57] = true;
        }
        return made;
    }

    bool includes(GlobalState more, const Summary& of_more, GlobalState fewer,
                  const Summary& of_fewer) {
        if (of_more.permutation == of_fewer.permutation) {
            return space_.has_messages_of(more, fewer);
        }
        permute_messages(more, of_more.permutation, more_);
        permute_messages(fewer, of_fewer.permutation, fewer_);
        return std::includes(more_.begin(), more_.end(), fewer_.begin(), fewer_.end());
    }

    void permute_messages(GlobalState state, std::uint32_t permutation,
                          std::vector<std::uint64_t>& out) {
        out.clear();
        for (const MessageId message : space_.items(state)) {
            out.push_back(space_.hashes_.message(message)[permutation]);
        }
        std::sort(out.begin(), out.end());
    }

    const Space& space_;
    std::vector<Entry> entries_;
    std::size_t words_ = 0;
    std::size_t comparisons_ = 0;
    // The summaries of the stored states, grouped by the hash that `key` returns.
    std::unordered_map<std::uint64_t, std::vector<Summary>> groups_;
    // The entry of `groups_` that belongs to the state last passed to `select`.
    std::vector<Summary>* group_ = nullptr;
    // With symmetry reduction, `select` hashes a state once for each permutation of the node ids.
    // This list holds the indices of the permutations with the smallest hash.
    std::vector<std::uint32_t> permutations_;
    std::vector<std::uint64_t> sums_, more_, fewer_;
};

}  // namespace electionlab::check
