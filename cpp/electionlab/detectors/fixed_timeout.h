// The fixed-timeout detector suspects a peer when no heartbeat has arrived for a given time.
//
// Source:      the simple algorithm that W. Chen, S. Toueg and M. K. Aguilera compare with, "On the
//              Quality of Service of Failure Detectors", IEEE Transactions on Computers 51(5),
//              2002.
// Deviations:  their variant that discards very late heartbeats is left out. The timeout restarts
//              whenever a heartbeat arrives, however late, which is the weakness that NFD-S fixes.
#pragma once

#include "electionlab/core/time.h"

namespace electionlab {

struct FixedTimeout {
    /// Returns the time until which the sender of a heartbeat that arrives at `now` is trusted.
    static constexpr Instant trusted_until(Duration timeout, Instant now) { return now + timeout; }
};

}  // namespace electionlab
