// Timer specifications. A protocol gives a range for the timeout, and the simulator draws from it.
#pragma once

#include <cstdint>
#include <string_view>

#include "electionlab/core/time.h"

namespace electionlab {

/// How a randomised timeout is drawn from its range. Each policy occurs in a real system.
enum class TimeoutPolicy : std::uint8_t {
    redrawn,     ///< drawn again whenever the timer is armed (Raft, section 5.2)
    drawn_once,  ///< drawn once each time the node starts
    /// Drawn again at every tick after `min`. The timer fires once the elapsed time exceeds the
    /// draw.
    redrawn_each_tick,
    quantised,  ///< a whole number of ticks of the node's own ticker
    /// Redrawn and rounded to whole ticks, so both ends of the range are half as likely (LogCabin).
    rounded,
    quantised_per_term,  ///< quantised, but kept until the term changes or the node restarts (etcd)
};

/// The timeout of a timer, measured on the node's own clock. An untimed check ignores it.
struct TimerSpec {
    Duration min;
    Duration max;
    TimeoutPolicy policy = TimeoutPolicy::redrawn;
    Duration tick{};  ///< the tick length, for the policies that use ticks

    static constexpr TimerSpec fixed(Duration d) { return {d, d}; }
    static constexpr TimerSpec between(DurationRange range) { return {range.min, range.max}; }
};

}  // namespace electionlab
