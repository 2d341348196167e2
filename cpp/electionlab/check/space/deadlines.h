// Tracks when each message may arrive and when each timer may fire, for checks that model time.
// Each message or timer has a minimum and a maximum number of ticks left, and a tick decrements
// both numbers. When a maximum reaches 0, that message or timer must be handled before time can
// advance.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <tuple>
#include <vector>

#include "electionlab/check/space/budget.h"
#include "electionlab/check/storage/stable_array.h"
#include "electionlab/check/transitions/rules.h"

namespace electionlab::check {

/// A table that assigns an id to each distinct `Item`. An item is a message in flight or an armed
/// timer, together with its remaining ticks. Global states store these ids.
class Deadlines {
 public:
    struct Item {
        bool timer = false;
        NodeId node = no_node;  ///< the timer's node; unused for a message
        /// The id of the message, or the index of the timer among its node's timers.
        std::uint32_t what = 0;
        /// The message may arrive, or the timer may fire, after at least `min_ticks` and at most
        /// `max_ticks` more ticks.
        std::int32_t min_ticks = 0;
        std::int32_t max_ticks = 0;
        std::uint64_t hash = 0;
    };

    /// `timing.step` must hold the length of a tick for the clock of every member and service.
    Deadlines(Rules& rules, Timing timing);

    [[nodiscard]] const Item& operator[](std::uint32_t item) const { return items_[item]; }
    /// Returns the id of the `Item` for a `message` that has just been sent. The item still has the
    /// whole network delay to wait.
    std::uint32_t sent(MessageId message);
    /// Returns the id of an `Item` that holds `message` and has the same remaining ticks as `item`.
    std::uint32_t with_message(std::uint32_t item, MessageId message);
    std::uint32_t after_tick(std::uint32_t item);
    /// Applies a node's timer changes to the global state that is encoded in `words`. The state's
    /// messages and timers begin at `words[first]`. If `all` is true, this function first cancels
    /// all timers of the node.
    void set_timers(const std::vector<TimerChange>& changes, NodeId node, bool all,
                    std::vector<std::uint32_t>& words, std::size_t first);

 private:
    std::uint32_t number(bool timer, NodeId node, std::uint32_t what, std::int64_t min_ticks,
                         std::int64_t max_ticks);
    std::uint32_t armed(NodeId node, const TimerChange& change);

    Rules& rules_;
    Timing timing_;
    std::int64_t min_delay_, max_delay_;  // bounds on a message's delay, in ticks
    std::mutex mutex_;
    StableArray<Item> items_;
    std::map<std::tuple<bool, NodeId, std::uint32_t, std::int64_t, std::int64_t>, std::uint32_t>
        numbers_;
};

}  // namespace electionlab::check
