// The visited set of the reduced search, which can tell whether a stored state subsumes a new one.
//
// A state subsumes another if its nodes are the same, it has all of the other's messages in flight,
// and it has used no more of the fault budget. The nodes can then do everything from the first
// state that they can do from the second.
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

/// One shard of the visited set. States with the same nodes must go to the same shard, and only one
/// thread at a time may use it.
class Covering {
 public:
    struct State {
        std::vector<std::uint32_t> world;  ///< cleared if a state of the same depth subsumes it
        std::uint32_t parent = 0;
        Step step{};  ///< the step from the parent to this state
    };

    explicit Covering(const Space& space) : space_(space) {}

    /// Returns a hash of the node states, the past leaders and the partition. It is the same for
    /// all permutations of the node ids.
    static std::uint64_t key(const Space& space, World world, std::vector<std::uint64_t>& sums) {
        space.sum_up_nodes(world, mix64(space.used(world).partition()), sums);
        return mix64(*std::min_element(sums.begin(), sums.end()));
    }

    /// Selects the stored states that have the same nodes as `state`, for `subsumes` and `add`.
    /// Returns whether there are any.
    bool select(World world) {
        group_ = &groups_[key(space_, world, sums_)];
        const std::uint64_t least = *std::min_element(sums_.begin(), sums_.end());
        renamings_.clear();
        for (std::uint32_t i = 0; i < sums_.size(); ++i) {
            if (sums_[i] == least) {
                renamings_.push_back(i);
            }
        }
        return !group_->empty();
    }

    /// Whether one of the selected states subsumes `state`.
    bool covers(World world) {
        return std::any_of(renamings_.begin(), renamings_.end(), [&](std::uint32_t renaming) {
            const Summary own = summary(world, renaming);
            return std::any_of(group_->rbegin(), group_->rend(), [&](const Summary& kept) {
                return kept.may_cover(own) && includes(states_[kept.index].world, kept, world, own);
            });
        });
    }

    /// Adds a state, which replaces the selected states that it subsumes. Those with an index of at
    /// least `level_begin` have not been expanded yet, and are cleared so that they never will be.
    void add(State state, std::size_t level_begin) {
        Summary own;
        for (const std::uint32_t renaming : renamings_) {
            own = summary(state.world, renaming);
            std::erase_if(*group_, [&](const Summary& kept) {
                const bool covered = own.may_cover(kept) &&
                                     includes(state.world, own, states_[kept.index].world, kept);
                if (covered && kept.index >= level_begin) {
                    words_ -= std::exchange(states_[kept.index].world, {}).size();
                }
                return covered;
            });
        }
        group_->push_back(own);
        words_ += state.world.size();
        states_.push_back(std::move(state));
    }

    [[nodiscard]] const State& operator[](std::size_t index) const { return states_[index]; }
    [[nodiscard]] std::size_t size() const { return states_.size(); }
    /// Estimates the memory in use, including the overhead of the allocator and the hash table.
    [[nodiscard]] std::size_t bytes() const {
        return states_.capacity() * sizeof(State) + size() * (sizeof(Summary) + 16) +
               words_ * sizeof(std::uint32_t) + groups_.size() * 72;
    }

 private:
    // A digest of a state that rules out most subsumptions without reading the messages.
    struct Summary {
        std::bitset<128> messages;  // a Bloom filter with one bit for each message
        Used used;
        std::uint32_t renaming = 0;
        std::uint32_t index = 0;

        [[nodiscard]] bool may_cover(const Summary& other) const {
            return (other.messages & ~messages).none() && used.is_within(other.used);
        }
    };

    [[nodiscard]] Summary summary(World world, std::uint32_t renaming) const {
        Summary made{{}, space_.used(world), renaming, static_cast<std::uint32_t>(size())};
        for (const MessageId message : space_.items(world)) {
            made.messages[space_.hashes_.message(message)[renaming] >> 57] = true;
        }
        return made;
    }

    bool includes(World more, const Summary& of_more, World fewer, const Summary& of_fewer) {
        if (of_more.renaming == of_fewer.renaming) {
            return space_.has_messages_of(more, fewer);
        }
        rename_messages(more, of_more.renaming, more_);
        rename_messages(fewer, of_fewer.renaming, fewer_);
        return std::includes(more_.begin(), more_.end(), fewer_.begin(), fewer_.end());
    }

    void rename_messages(World world, std::uint32_t renaming, std::vector<std::uint64_t>& out) {
        out.clear();
        for (const MessageId message : space_.items(world)) {
            out.push_back(space_.hashes_.message(message)[renaming]);
        }
        std::sort(out.begin(), out.end());
    }

    const Space& space_;
    std::vector<State> states_;
    std::size_t words_ = 0;
    // the summaries of the stored states, grouped by `key`
    std::unordered_map<std::uint64_t, std::vector<Summary>> groups_;
    std::vector<Summary>* group_ = nullptr;  // the group that `select` chose
    // The permutations that give the selected nodes their canonical hash.
    std::vector<std::uint32_t> renamings_;
    std::vector<std::uint64_t> sums_, more_, fewer_;
};

}  // namespace electionlab::check
