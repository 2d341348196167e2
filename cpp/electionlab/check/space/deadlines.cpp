#include "electionlab/check/space/deadlines.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "electionlab/core/fields.h"

namespace electionlab::check {

Deadlines::Deadlines(Rules& rules, Timing timing)
    : rules_(rules),
      timing_(std::move(timing)),
      min_delay_(timing_.delay.min.ns / timing_.tick.ns),
      max_delay_((timing_.delay.max.ns + timing_.tick.ns - 1) / timing_.tick.ns) {}

std::uint32_t Deadlines::sent(MessageId message) {
    return number(false, no_node, message, min_delay_, max_delay_);
}

std::uint32_t Deadlines::with_message(std::uint32_t item, MessageId message) {
    return number(false, no_node, message, items_[item].min_ticks, items_[item].max_ticks);
}

std::uint32_t Deadlines::after_tick(std::uint32_t item) {
    const Item& each = items_[item];
    const bool ages = !each.timer && rules_.message(each.what).ages;
    return number(each.timer, each.node, ages ? rules_.aged_message(each.what) : each.what,
                  std::max(each.min_ticks - 1, 0), std::max(each.max_ticks - 1, 0));
}

void Deadlines::set_timers(const std::vector<TimerChange>& changes, NodeId node, bool all,
                           std::vector<std::uint32_t>& words, std::size_t first) {
    const auto forget = [&](std::uint32_t slot, bool any) {
        const auto is_it = [&](std::uint32_t item) {
            const Item& each = items_[item];
            return each.timer && each.node == node && (any || each.what == slot);
        };
        words.erase(
            std::remove_if(words.begin() + static_cast<std::ptrdiff_t>(first), words.end(), is_it),
            words.end());
    };
    if (all) {
        forget(0, true);
    }
    for (const TimerChange& change : changes) {
        forget(change.slot, false);
        if (change.armed) {
            words.push_back(armed(node, change));
        }
    }
}

std::uint32_t Deadlines::armed(NodeId node, const TimerChange& change) {
    const Duration step = timing_.step[node - 1];
    const TimerSpec& spec = change.spec;
    if (timing_.drift == 0) {
        return number(true, node, change.slot, spec.min.ns / step.ns,
                      (spec.max.ns + step.ns - 1) / step.ns);
    }
    const auto ticks = static_cast<double>(step.ns);
    const double min_ticks = static_cast<double>(spec.min.ns) / (1 + timing_.drift) / ticks;
    const double max_ticks = static_cast<double>(spec.max.ns) / (1 - timing_.drift) / ticks;
    return number(true, node, change.slot, static_cast<std::int64_t>(std::floor(min_ticks)),
                  static_cast<std::int64_t>(std::ceil(max_ticks)));
}

std::uint32_t Deadlines::number(bool timer, NodeId node, std::uint32_t what, std::int64_t min_ticks,
                                std::int64_t max_ticks) {
    const std::scoped_lock lock(mutex_);
    const auto [place, is_new] = numbers_.try_emplace({timer, node, what, min_ticks, max_ticks}, 0);
    if (is_new) {
        // Hash the message's content instead of its id, because the id depends on which thread saw
        // the message first.
        std::uint64_t hash = timer ? 0x7469'6d65'7200'0001ULL : rules_.message(what).hash;
        hash_word(hash, timer ? std::uint64_t{node} << 32 | what : 0);
        hash_word(hash, static_cast<std::uint64_t>(min_ticks));
        hash_word(hash, static_cast<std::uint64_t>(max_ticks));
        place->second = items_.add({timer, node, what, static_cast<std::int32_t>(min_ticks),
                                    static_cast<std::int32_t>(max_ticks), hash});
    }
    return place->second;
}

}  // namespace electionlab::check
