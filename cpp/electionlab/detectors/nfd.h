// The failure detectors NFD-S and NFD-E. They set each deadline from the time at which a heartbeat
// is due, not from the arrival of the previous one.
//
// Source:      W. Chen, S. Toueg, M. K. Aguilera, "On the Quality of Service of Failure Detectors",
//              IEEE Transactions on Computers 51(5), 2002. NFD-S is in sections 3 and 4, and
//              NFD-E in section 6.3.
// Modelled:    heartbeat m_i is sent at time i * eta. From the freshness point tau_i on, only m_i
//              and later heartbeats count. NFD-S uses tau_i = i * eta + delta. NFD-E uses
//              tau_i = EA_i + alpha, where EA_i is the expected arrival of m_i, estimated from the
//              last n heartbeats.
// Deviations:  a peer is trusted until its first heartbeat is due (see detector.h). In the paper
//              it is suspected at the start.
// Assumptions: NFD-S needs synchronised clocks. NFD-E needs clocks that run at the same rate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/core/fields.h"
#include "electionlab/core/time.h"

namespace electionlab {

/// The state of NFD-S for one peer, which is the number of the latest heartbeat received from it.
struct NfdS {
    std::int64_t latest = 0;

    /// Returns the deadline for heartbeat i, which the paper calls the freshness point tau_i. From
    /// that time on, heartbeats numbered below i no longer count. `eta` is the heartbeat interval,
    /// and `delta` is the allowed delay.
    static constexpr Instant freshness_point(std::int64_t i, Duration eta, Duration delta) {
        return Instant{} + eta * i + delta;
    }
    /// Records heartbeat `number`. Returns the time until which its sender is trusted, which may
    /// already have passed.
    Instant heard(std::int64_t number, Duration eta, Duration delta);

    EL_FIELDS(NfdS, latest)
};

/// The state of the NFD-E detector for one peer. For each recent heartbeat it stores an offset,
/// which is the arrival time minus the nominal send time (the heartbeat's number times the
/// heartbeat interval).
struct NfdE {
    std::int64_t latest = 0;
    std::vector<std::int64_t> offsets;  ///< ring buffer of the last n offsets, in ns
    std::size_t oldest = 0;             ///< index to overwrite next, once the buffer is full

    /// Records that heartbeat `number` arrived at `now` on the receiver's clock. Returns the time
    /// until which its sender is trusted.
    Instant heard(std::int64_t number, Instant now, Duration eta, Duration alpha,
                  std::size_t window);
    /// Returns the expected arrival time of heartbeat i, which the paper calls EA_i. It is the
    /// nominal send time i * `eta` plus the mean of the recorded offsets.
    [[nodiscard]] Instant expected_arrival(std::int64_t i, Duration eta) const;

    EL_FIELDS(NfdE, latest, offsets, oldest)
};

}  // namespace electionlab
