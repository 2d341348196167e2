// What takes time: messages in flight and armed timers, each with the ticks that it still takes, at
// least and at most. A tick takes one off all, and cannot come before what is due now has happened.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <tuple>
#include <vector>

#include "electionlab/check/space/budget.h"
#include "electionlab/check/transitions/rules.h"
#include "electionlab/check/storage/stable_array.h"

namespace electionlab::check {

/// Such things have numbers, and lie in states of the cluster by number.
class Deadlines {
 public:
    struct Item {
        bool timer = false;
        NodeId node = no_node;   ///< of a timer
        std::uint32_t what = 0;  ///< a message, or the slot of a timer
        std::int32_t least = 0;  ///< ticks
        std::int32_t most = 0;
        std::uint64_t hash = 0;
    };

    /// The timing's `step` is for all actors.
    Deadlines(Rules& rules, Timing timing);

    [[nodiscard]] const Item& operator[](std::uint32_t item) const { return items_[item]; }
    /// A message that is sent now.
    std::uint32_t sent(MessageId message);
    /// The same thing, with another message.
    std::uint32_t with_message(std::uint32_t item, MessageId message);
    std::uint32_t after_tick(std::uint32_t item);
    /// Arms and cancels the timers of a node, from `first` on in a state's words; `all`: those that
    /// it had are gone.
    void set_timers(const std::vector<TimerChange>& changes, NodeId node, bool all,
                    std::vector<std::uint32_t>& words, std::size_t first);

 private:
    std::uint32_t number(bool timer, NodeId node, std::uint32_t what, std::int64_t least,
                         std::int64_t most);
    std::uint32_t armed(NodeId node, const TimerChange& change);

    Rules& rules_;
    Timing timing_;
    std::int64_t delay_least_, delay_most_;  // ticks
    std::mutex mutex_;
    StableArray<Item> items_;
    std::map<std::tuple<bool, NodeId, std::uint32_t, std::int64_t, std::int64_t>, std::uint32_t>
        numbers_;
};

}  // namespace electionlab::check
