// Detects a run in which time never advances, for example because a protocol keeps setting a timer
// of 0 ms.
#pragma once

#include <cstdint>

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"

namespace electionlab {

class LivelockGuard {
 public:
    explicit LivelockGuard(NodeId actors) : actors_(actors) {}

    /// Adds `events` to the number of events that have run at the simulated time `now`. Throws
    /// `std::runtime_error` once the total reaches max(100,000, 20 n²), where n is the number of
    /// nodes. This limit still allows all pairs of nodes to exchange messages within one instant.
    void count(Instant now, std::int64_t events);

 private:
    std::int64_t actors_;
    Instant since_{-1};
    std::int64_t events_ = 0;
};

}  // namespace electionlab
