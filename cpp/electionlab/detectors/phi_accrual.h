// The phi accrual failure detector. It computes a suspicion level, phi, by comparing a peer's
// current silence with the recent gaps between the peer's heartbeats. The longer the silence, the
// higher phi.
//
// Source:      N. Hayashibara, X. Defago, R. Yared, T. Katayama, "The phi Accrual Failure
//              Detector", SRDS 2004. The options follow Akka's PhiAccrualFailureDetector.
// Modelled:    the detector fits a normal distribution to a window of gaps between arrivals. It
//              suspects a peer when phi(t) = -log10 P(gap > t) exceeds a threshold.
// Deviations:  The detector does not poll phi. Between heartbeats phi can only grow, so at each
//              heartbeat the detector computes the exact time at which phi will reach the
//              threshold. As in Akka, the first two gaps are guesses. Also as in Akka, a gap is not
//              recorded if the peer was suspected during it, because one long outage would distort
//              the estimate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/core/fields.h"
#include "electionlab/core/time.h"

namespace electionlab {

struct PhiAccrual {
    struct Options {
        double threshold;           ///< the value of phi at which the peer is suspected
        std::size_t window;         ///< how many recent gaps between heartbeats are kept
        Duration min_deviation;     ///< lower bound on the standard deviation of the gaps
        Duration acceptable_pause;  ///< added to the mean gap to tolerate ordinary pauses
        /// The gap between heartbeats that is assumed until real gaps have been measured.
        Duration first_estimate;
    };

    Instant last;                    ///< time of the last heartbeat, or of the start of monitoring
    std::vector<std::int64_t> gaps;  ///< ring buffer of the last `window` gaps, in ns
    std::size_t oldest = 0;
    /// The suspicion threshold in standard deviations, multiplied by 1e9. The peer is suspected
    /// when its silence exceeds the expected gap by this threshold. The value is 0 until `start`
    /// computes it from the threshold for phi.
    std::int64_t nano_deviations = 0;

    /// Starts to monitor a peer as if a heartbeat had just arrived. The history of gaps between
    /// heartbeats starts with two guesses, 3/4 and 5/4 of `first_estimate`. Returns the time until
    /// which the peer is trusted.
    Instant start(Instant now, const Options& options);
    /// Records a heartbeat, and returns the time when the sender will be suspected unless another
    /// heartbeat arrives. If the sender is already `suspected`, the gap since its previous
    /// heartbeat is not recorded, because an outage would distort the statistics.
    Instant heard(Instant now, bool suspected, const Options& options);

    [[nodiscard]] double mean_ns() const;
    [[nodiscard]] double deviation_ns(const Options& options) const;
    /// The suspicion level at `now`.
    [[nodiscard]] double phi(Instant now, const Options& options) const;

    EL_FIELDS(PhiAccrual, last, gaps, oldest, nano_deviations)

 private:
    [[nodiscard]] Instant trusted_until(const Options& options) const;
    void add_gap(std::int64_t gap, std::size_t window);
};

}  // namespace electionlab
