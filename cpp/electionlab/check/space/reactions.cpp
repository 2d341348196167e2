#include "electionlab/check/space/reactions.h"

#include <algorithm>

#include "electionlab/core/errors.h"

namespace electionlab::check {

const Reactions::Entry& Reactions::find_slow_path(LocalId local, Input input, Memo& memo) {
    EL_ASSERT(input.what < (1U << 24) && input.choice < 16);
    const std::uint32_t number = compute(local, input);
    const Known& known = all_[number];
    const bool arrives = input.kind == InputKind::deliver;
    const bool fast_path = (arrives || input.kind == InputKind::fire) &&
                           known.reaction.choices == 1 && !known.exceeds_epoch_bound &&
                           !known.is_election && known.broken == 0 &&
                           !(checks_.per_epoch && known.reaction.claims);
    const std::uint64_t given = arrives ? rules_.message(input.what).hash : 0;
    if (++memo.count_ * 2 > memo.entries_.size()) {
        memo.grow();
    }
    return memo.add({key_of(local, input), &known, known.delta[0] - given, number, fast_path});
}

void Reactions::Memo::grow() {
    const std::vector<Entry> old = std::exchange(entries_, std::vector<Entry>(entries_.size() * 2));
    --shift_;
    for (const Entry& entry : old) {
        if (entry.known != nullptr) {
            add(entry);
        }
    }
}

std::uint32_t Reactions::compute(LocalId local, Input input) {
    const std::scoped_lock lock(mutex_);
    const std::uint64_t key = key_of(local, input);
    if (const auto place = numbers_.find(key); place != numbers_.end()) {
        return place->second;
    }
    Known k;
    k.reaction = rules_.react(local, input);
    const Reaction& r = k.reaction;
    hashes_.update();
    for (std::size_t i = 0; i < hashes_.size(); ++i) {
        std::uint64_t delta = hashes_.local(r.after)[i] - hashes_.local(local)[i];
        for (const MessageId m : r.sends) {
            delta += hashes_.message(m)[i];
        }
        k.delta.push_back(delta);
    }
    for (std::size_t i = 0; i < checks_.node_invariant_bits.size(); ++i) {
        if ((r.broken >> i & 1) != 0 && checks_.node_invariant_bits[i] != not_checked) {
            k.broken |= std::uint64_t{1} << checks_.node_invariant_bits[i];
        }
    }
    const Epoch per_round = std::max<Epoch>(rules_.description().about.ballot_base, 1);
    k.exceeds_epoch_bound =
        checks_.max_epoch && rules_.local(r.after).view.epoch / per_round > *checks_.max_epoch;
    const LocalInfo& before = rules_.local(local);
    const View& after = rules_.local(r.after).view;
    k.is_election = checks_.elections && before.up && after.epoch > before.view.epoch &&
                    (input.kind == InputKind::fire || after.role == Role::candidate);
    const std::uint32_t number = all_.add(std::move(k));
    numbers_.emplace(key, number);
    return number;
}

}  // namespace electionlab::check
