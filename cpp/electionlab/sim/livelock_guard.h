// Finds out that time stands still: a user's protocol may set a timer of 0 ms forever.
#pragma once

#include <cstdint>

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"

namespace electionlab {

class LivelockGuard {
 public:
    explicit LivelockGuard(NodeId actors) : actors_(actors) {}

    /// So many events have happened since the last call, the last of them `now`. Throws
    /// `std::runtime_error` after more at one instant than nodes need that all hear from all.
    void count(Instant now, std::int64_t events);

 private:
    std::int64_t actors_;
    Instant since_{-1};
    std::int64_t events_ = 0;
};

}  // namespace electionlab
