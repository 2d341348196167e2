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

    /// Adds `events` to the number of events since time last advanced. Throws `std::runtime_error`
    /// once that number reaches 100,000 or 20 n² for n nodes, whichever is larger. This limit is
    /// more than an exchange between all pairs of nodes needs.
    void count(Instant now, std::int64_t events);

 private:
    std::int64_t actors_;
    Instant since_{-1};
    std::int64_t events_ = 0;
};

}  // namespace electionlab
