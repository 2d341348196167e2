// Estimates the rate of spurious elections by importance sampling.
//
// Each run forces some links to be silent for a while, or some timeouts to be very short. An
// election is then weighted by the inverse of its likelihood ratio, which is taken over the whole
// mixture of silences and over all times at which they could have been placed. The estimate is
// therefore unbiased for every mixture. `sweeps/rare_events/spurious.py` chooses the mixture, and
// docs/validation/rare_events.md explains the method.
#pragma once

#include <atomic>
#include <vector>

#include "electionlab/core/value.h"

namespace electionlab {
class Simulation;
struct ActionScope;
}  // namespace electionlab

namespace electionlab::silences {

/// The results of `sample`. The first two lists have one entry per run.
struct Table {
    /// The sum of the weights of the run's elections. Its mean is the number of elections per step.
    std::vector<double> weights;
    /// 1 if no node had become leader before the silences could begin.
    std::vector<double> leaderless;
    /// Three numbers for each unit that a run silenced: the run, the group and the pattern.
    std::vector<double> choices;
    /// The time of each election that counts, run after run.
    std::vector<double> times_ms;
};

/// Runs the trials that `request` describes. Times on the grid are counted in steps of "step_ms".
///
/// - "first", "runs": the numbers of the runs.
/// - "warm_up_ms": the time by which the initial leader must lead. No delay is forced before it.
/// - "end_ms": the range from which each run draws the time at which its silences end.
/// - "before", "after": elections count up to this many steps before and after that time.
/// - "longest": no silence is longer than this many steps.
/// - "sources": each has a "kind". A "link" has "from" and "to". A "timeout" has "from".
///   Without sources, the runs are plain simulations that count their elections.
/// - "groups": each has "units", which are lists of indices of sources, and "shares", which are the
///   probabilities that a run silences 1, 2, ... of these units. The remaining probability goes to
///   runs without a silence. Each silenced unit draws one of the group's "patterns". A pattern has
///   a "share", and "silences" with one entry for each source of a unit.
/// - A silence lasts from "start" to "end" steps before the common end. Each delay that is drawn
///   in it is forced, with the probability "share", to outlast it. With "once", at most one is.
///   A timeout is instead forced to be among the shortest 4^-k, for a k in the range "levels".
///
/// If another thread sets `stop`, the call returns soon, and its table is meaningless.
Table sample(Simulation simulation, const Value& request, const ActionScope& scope,
             const std::atomic<bool>& stop);

}  // namespace electionlab::silences
