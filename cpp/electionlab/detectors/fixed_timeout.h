// The fixed-timeout detector suspects a peer when no heartbeat has arrived for a given time.
//
// Source:      W. Chen, S. Toueg, M. K. Aguilera, "On the Quality of Service of Failure Detectors",
//              IEEE Transactions on Computers 51(5), 2002. The paper uses this simple algorithm as
//              its baseline.
// Deviations:  The paper also has a variant that discards very late heartbeats. Here every
//              heartbeat restarts the timeout, however late it is. The NFD-S detector (nfd.h) fixes
//              this weakness.
#pragma once

#include "electionlab/core/time.h"

namespace electionlab {

struct FixedTimeout {
    /// Returns when the trust in a peer expires, given that its heartbeat arrived at `now`.
    static constexpr Instant trusted_until(Duration timeout, Instant now) { return now + timeout; }
};

}  // namespace electionlab
