#include "electionlab/check/space/hashes.h"

#include <algorithm>
#include <numeric>

namespace electionlab::check {

Hashes::Hashes(Rules& rules, bool symmetry, const std::vector<NodeId>& pinned) : rules_(rules) {
    std::vector<NodeId> names(rules.actors());
    std::iota(names.begin(), names.end(), NodeId{1});
    const auto stays = [&](NodeId node) { return names[node - 1] == node; };
    do {
        if (std::all_of(pinned.begin(), pinned.end(), stays)) {
            names_.push_back(names);
        }
    } while (symmetry && std::next_permutation(names.begin(), names.begin() + rules.members()));
}

void Hashes::update() {
    if (size() == 1) {
        return;
    }
    const auto of_all_names = [&](const auto& hash) {
        std::vector<std::uint64_t> hashes;
        for (const std::vector<NodeId>& names : names_) {
            hashes.push_back(hash(names));
        }
        return hashes;
    };
    for (LocalId id = locals_.size(); id < rules_.local_count(); ++id) {
        locals_.add(
            of_all_names([&](const auto& names) { return rules_.permuted_local_hash(id, names); }));
    }
    for (MessageId id = messages_.size(); id < rules_.message_count(); ++id) {
        messages_.add(of_all_names(
            [&](const auto& names) { return rules_.permuted_message_hash(id, names); }));
    }
}

}  // namespace electionlab::check
