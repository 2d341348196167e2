// A failure detector that any protocol can embed. The option `detector` selects one of four
// algorithms, which all have the same interface.
//
// When a heartbeat arrives, the detector computes a deadline. The sender is trusted until that
// deadline, and is suspected afterwards. The protocol keeps one `PeerWatch` and one timer for each
// peer, and uses them like this:
//
//     on_start    effects.set_timer(Timer::suspect, peer, watch.begin(options, clock))
//     heartbeat   if (const auto timeout = watch.heard(options, number, clock)) { set_timer ... }
//     timer       watch.suspect()
//
// Heartbeats are numbered. Heartbeat i is sent when the sender's clock shows i times the heartbeat
// interval.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/detectors/fixed_timeout.h"
#include "electionlab/detectors/nfd.h"
#include "electionlab/detectors/phi_accrual.h"
#include "electionlab/node/options.h"
#include "electionlab/node/timer.h"

namespace electionlab {

enum class DetectorKind : std::uint8_t {
    fixed,  ///< Suspects a peer when a fixed time has passed since its last heartbeat arrived.
    /// The NFD-S detector expects each heartbeat within a fixed time after it was sent. It
    /// therefore needs synchronised clocks.
    nfd_s,
    /// The NFD-E detector estimates when each heartbeat should arrive, and adds a safety margin.
    nfd_e,
    /// The phi accrual detector compares the time since the last heartbeat with the recent gaps
    /// between heartbeats.
    phi,
};

struct DetectorOptions {
    DetectorKind detector = DetectorKind::fixed;
    Duration heartbeat_interval = ms(50);
    Duration timeout = ms(200);
    Duration freshness_shift = ms(150);
    Duration freshness_margin = ms(150);
    std::uint32_t arrival_window = 32;
    // The phi accrual detector suspects a peer when the suspicion level phi reaches this value. Phi
    // has no unit.
    double phi_threshold = 8;
    std::uint32_t phi_window = 200;
    Duration phi_min_deviation = ms(10);
    Duration phi_acceptable_pause = ms(0);

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("detector", self.detector,
               "The failure detector: a fixed timeout, Chen, Toueg and Aguilera's NFD-S (needs "
               "synchronised clocks) or NFD-E, or phi accrual.");
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between a node's heartbeats (eta); above 0.");
        option("timeout_ms", self.timeout,
               "For 'fixed': how long a peer may be silent before it is suspected. Should exceed "
               "the heartbeat interval plus the variation in delay.");
        option("freshness_shift_ms", self.freshness_shift,
               "For 'nfd_s': how long after it is sent a heartbeat is due (delta). Should exceed "
               "the usual delay.");
        option("freshness_margin_ms", self.freshness_margin,
               "For 'nfd_e': how long after its expected arrival a heartbeat is due (alpha).");
        option("arrival_window", self.arrival_window,
               "For 'nfd_e': how many past arrivals are used to predict the next; 1 to 100000.");
        option("phi_threshold", self.phi_threshold,
               "For 'phi': the suspicion level at which a peer is suspected; above 0, at most "
               "1000000.");
        option("phi_window", self.phi_window,
               "For 'phi': how many gaps between arrivals are kept; 2 to 100000.");
        option("phi_min_deviation_ms", self.phi_min_deviation,
               "For 'phi': a lower bound on the standard deviation of the gaps; above 0.");
        option("phi_acceptable_pause_ms", self.phi_acceptable_pause,
               "For 'phi': time added to the mean gap to tolerate ordinary pauses.");
    }
    void validate() const;
    void derive(const Value& given);
    [[nodiscard]] std::vector<std::string> warnings() const;
    /// Returns the time in which the detector fills its window, or 0 if it has none.
    [[nodiscard]] Duration learning_time() const;

    [[nodiscard]] PhiAccrual::Options phi() const {
        return {phi_threshold, phi_window, phi_min_deviation, phi_acceptable_pause,
                heartbeat_interval};
    }
};

/// The failure detector's state for one peer: whether the peer is suspected, and the history of its
/// heartbeats.
struct PeerWatch {
    bool suspected = false;
    NfdS nfd_s;
    NfdE nfd_e;
    PhiAccrual phi;

    /// Starts to monitor a peer, which is trusted at first. Returns how long the peer stays trusted
    /// if no heartbeat arrives. NFD-S and NFD-E trust the peer until its next heartbeat is overdue.
    /// The fixed-timeout and phi accrual detectors act as if a heartbeat had just arrived.
    Duration begin(const DetectorOptions& options, Instant now);
    /// Records the arrival of heartbeat `number`. Returns how much longer the peer is trusted, or
    /// nullopt if the heartbeat came too late to restore trust.
    std::optional<Duration> heard(const DetectorOptions& options, std::int64_t number, Instant now);
    /// Marks the peer as suspected. Call this when the timeout from `begin` or `heard` expires.
    void suspect() { suspected = true; }

    EL_FIELDS(PeerWatch, suspected, nfd_s, nfd_e, phi)
};

/// The number of the next heartbeat to send, and the time to wait before sending it.
struct NextBeat {
    std::int64_t number;
    Duration wait;
};
NextBeat next_beat(Duration interval, Instant now, std::int64_t last);

}  // namespace electionlab
