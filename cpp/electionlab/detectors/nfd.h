// The failure detectors NFD-S and NFD-E. They compute each deadline from the time at which the next
// heartbeat is expected. In contrast, a fixed timeout counts from the arrival of the previous
// heartbeat.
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

/// The state of the NFD-S failure detector for one peer. The detector remembers only the highest
/// sequence number among the heartbeats received from that peer.
struct NfdS {
    std::int64_t latest = 0;

    /// Returns the deadline for heartbeat i, which the paper calls the freshness point tau_i. After
    /// that time, the peer is trusted only if heartbeat i or a later one has arrived. `eta` is the
    /// heartbeat interval, and `delta` is the allowed delay.
    static constexpr Instant freshness_point(std::int64_t i, Duration eta, Duration delta) {
        return Instant{} + eta * i + delta;
    }
    /// Records the heartbeat with the given sequence number. Returns the time until which the
    /// sender is trusted. That time may already have passed.
    Instant heard(std::int64_t number, Duration eta, Duration delta);

    EL_FIELDS(NfdS, latest)
};

/// The state of the NFD-E failure detector for one peer. The detector predicts the next heartbeat's
/// arrival from the offsets of recent heartbeats. An offset is a heartbeat's arrival time minus its
/// scheduled send time. Heartbeat i is scheduled at i times the heartbeat interval.
struct NfdE {
    std::int64_t latest = 0;
    /// A ring buffer with the offsets of the most recent heartbeats, in nanoseconds.
    std::vector<std::int64_t> offsets;
    /// The index in `offsets` that is overwritten next, once the buffer is full.
    std::size_t oldest = 0;

    /// Records that heartbeat `number` arrived at `now` on the receiver's clock. Returns the time
    /// until which its sender is trusted.
    Instant heard(std::int64_t number, Instant now, Duration eta, Duration alpha,
                  std::size_t window);
    /// Returns the expected arrival time of heartbeat i, which the paper calls EA_i. It is the
    /// scheduled send time plus the mean offset between sending and arrival. `eta` is the heartbeat
    /// interval.
    [[nodiscard]] Instant expected_arrival(std::int64_t i, Duration eta) const;

    EL_FIELDS(NfdE, latest, offsets, oldest)
};

}  // namespace electionlab
