// Trials that measure a failure detector: how often it suspects a live node, and how fast it
// detects a crash.
//
// The trials work with any protocol, because they only read which leader each node follows. The
// node `watcher` counts as trusting the node `watched` while it follows `watched` as its leader.
// The trials therefore measure the detector's effect on the election, not its internal state.
//
// Source of the measures: W. Chen, S. Toueg, M. K. Aguilera, "On the Quality of Service of Failure
// Detectors", IEEE Transactions on Computers 51(5), 2002, section 2.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "electionlab/core/time.h"
#include "electionlab/sim/cluster.h"

namespace electionlab {

/// The settings of a trial that measures a failure detector. After a warm-up, the trial counts
/// false suspicions for a while. It then crashes the watched node and measures how long the watcher
/// takes to suspect that node.
struct DetectorWatch {
    NodeId watched = 1;
    NodeId watcher = 2;
    /// The time that the detector gets to adapt before the measurement starts.
    Duration warm_up = seconds(5);
    Duration observe = seconds(60);  ///< time in which false suspicions are counted
    /// The time from the end of the observation to the crash is drawn uniformly from this range.
    DurationRange crash_after{Duration{0}, ms(100)};
    Duration horizon = seconds(10);  ///< how long the trial continues after the crash
};

/// The results, with one array per measure and one entry per trial.
struct DetectorTable {
    std::vector<std::int64_t> mistakes;  ///< false suspicions during the observation
    std::vector<double> suspected_ms;    ///< total duration of those suspicions
    /// The time from the crash to the start of the final suspicion. It is 0 if the node was already
    /// suspected, and NaN if the node is still trusted when the trial ends.
    std::vector<double> detection_ms;
};

/// Creates the cluster for a trial, at time 0.
using ClusterMaker = std::function<std::unique_ptr<Cluster>(std::uint64_t trial)>;

/// Runs `count` trials, beginning with trial number `first`, and returns their results.
DetectorTable watch_detector(const ClusterMaker& make_cluster, const DetectorWatch& experiment,
                             std::uint64_t seed, std::int64_t first, std::int64_t count);

}  // namespace electionlab
