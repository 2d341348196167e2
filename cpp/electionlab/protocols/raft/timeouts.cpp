#include "electionlab/protocols/raft/timeouts.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <string>

#include "electionlab/core/errors.h"

namespace electionlab {

EL_SMALL RandomTimeout RandomTimeout::from_value(const Value& value, std::string_view name) {
    const Distribution read = Distribution::from_value(value, name);
    if (read.kind() <= Distribution::Kind::uniform) {
        return {read.lowest(), read.highest()};
    }
    static std::mutex mutex;
    static auto* const kept = new std::map<std::uint64_t, Distribution>;
    const std::lock_guard lock(mutex);
    const auto [place, is_new] = kept->try_emplace(read.hash());
    if (is_new) {
        // A follower draws a timeout at every heartbeat, so the formula would slow trials down.
        place->second = read.tabulated();
    }
    return {read.lowest(), read.highest(), &place->second};
}

EL_SMALL Value RandomTimeout::to_value() const {
    return shape != nullptr ? shape->to_value() : Value::List{min.to_ms(), max.to_ms()};
}

EL_SMALL TimeoutsByAttempt TimeoutsByAttempt::from_value(const Value& value,
                                                         std::string_view name) {
    const auto is_scalar = [](const Value& item) {
        return item.get_if<Value::List>() == nullptr && item.get_if<Value::Dict>() == nullptr;
    };
    const auto* list = value.get_if<Value::List>();
    if (list == nullptr || (list->size() == 2 && std::ranges::all_of(*list, is_scalar))) {
        return {{RandomTimeout::from_value(value, name)}};
    }
    // A node counts its attempts in one byte.
    if (list->size() > 255 || std::ranges::any_of(*list, is_scalar)) {
        invalid(std::string(name), show(value),
                "must be one timeout, or a list of up to 255 ranges or distributions, one per "
                "attempt; write (50, 50) for an attempt of exactly 50 ms");
    }
    TimeoutsByAttempt timeouts;
    for (const Value& item : *list) {
        timeouts.all.push_back(RandomTimeout::from_value(item, name));
    }
    return timeouts;
}

EL_SMALL Value TimeoutsByAttempt::to_value() const {
    Value::List list;
    for (const RandomTimeout& timeout : all) {
        list.push_back(timeout.to_value());
    }
    return list;
}

EL_SMALL Duration TimeoutsByAttempt::longest() const {
    Duration longest;
    for (const RandomTimeout& timeout : all) {
        longest = std::max(longest, timeout.longest());
    }
    return longest;
}

}  // namespace electionlab
