#include "electionlab/check/space/histories.h"

#include <algorithm>

#include "electionlab/core/fields.h"

namespace electionlab::check {

Histories::Histories(const Names& names) : names_(names) {
    all_.add({{}, std::vector<std::uint64_t>(names.size(), 0)});
    numbers_[{}] = 0;
}

Histories::Claim Histories::claim(std::uint32_t history, Epoch epoch, NodeId node) {
    // If the epoch already has a leader, the history does not change and no lock is needed.
    for (const EpochLeaders::Entry& entry : all_[history].leaders.entries) {
        if (entry.epoch == epoch) {
            return {history, entry.leader == node};
        }
    }
    const std::scoped_lock lock(mutex_);
    EpochLeaders leaders = all_[history].leaders;
    leaders.claim(epoch, node);
    std::vector<std::pair<Epoch, NodeId>> key;
    for (const EpochLeaders::Entry& entry : leaders.entries) {
        key.emplace_back(entry.epoch, entry.leader);
    }
    const auto [place, is_new] = numbers_.try_emplace(std::move(key), 0);
    if (is_new) {
        std::vector<std::uint64_t> hashes = hashes_of(leaders);
        place->second = all_.add({std::move(leaders), std::move(hashes)});
    }
    return {place->second, true};
}

std::vector<std::uint64_t> Histories::hashes_of(const EpochLeaders& leaders) const {
    std::vector<std::uint64_t> hashes;
    for (const std::vector<NodeId>& names : names_) {
        std::uint64_t sum = 0;
        for (const EpochLeaders::Entry& entry : leaders.entries) {
            std::uint64_t h = 0x1234'5678'9abc'def0ULL;
            hash_word(h, static_cast<std::uint64_t>(entry.epoch));
            hash_word(h, names[entry.leader - 1]);
            sum += h;
        }
        hashes.push_back(sum);
    }
    return hashes;
}

}  // namespace electionlab::check
