#include "electionlab/sim/livelock_guard.h"

#include <algorithm>
#include <stdexcept>
#include <string>

#include "electionlab/core/value.h"

namespace electionlab {

void LivelockGuard::count(Instant now, std::int64_t events) {
    events_ = now == since_ ? events_ + events : 0;
    since_ = now;
    if (events_ >= std::max(std::int64_t{100'000}, 20 * actors_ * actors_)) {
        const std::string at = format_number("%.3f ms", now.to_ms());
        throw std::runtime_error(std::to_string(events_) + " events at " + at +
                                 ": time stands still. Does a timer of 0 ms keep resetting itself, "
                                 "or do nodes keep answering each other with no delay?");
    }
}

}  // namespace electionlab
