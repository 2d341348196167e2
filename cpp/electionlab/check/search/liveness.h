// The liveness check. It verifies that every fair run eventually reaches a goal, or finds a fair
// run that never does.
//
// A run is fair if it does not postpone a step forever while that step stays enabled (weak
// fairness). Fairness applies to message deliveries, timers, clock ticks, the end of a pause and
// the healing of a partition. It does not force faults to happen. A counterexample is a lasso,
// which is a prefix of steps followed by a cycle that repeats forever. The cycle is empty if the
// prefix ends in a state in which no step has to happen.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "electionlab/check/search/search.h"
#include "electionlab/check/space/space.h"

namespace electionlab::check {

struct Lasso {
    Path prefix;
    /// The steps that repeat forever. They lead from the last state of `prefix` back to that state.
    /// There are no steps if the run ends in that state.
    Path cycle;
    Epoch shift = 0;  ///< how much one round of the cycle raises all epochs
};

struct LivenessResult {
    /// The number of explored states in which the goal does not hold.
    std::int64_t states = 0;
    std::int64_t transitions = 0;
    /// Whether the search explored every state that can be reached without passing through the
    /// goal.
    bool exhausted = false;
    bool interrupted = false;
    std::vector<std::string> bounds_hit;
    std::optional<Lasso> counterexample;
    double seconds = 0;
    std::exception_ptr failure{};
};

/// Searches for a fair run that starts in the initial state and never reaches `goal`. Steps beyond
/// the bounds are not explored, and they might lead to the goal. The search therefore does not
/// report a run in which fairness requires such a step.
///
/// To find runs with ever-growing epochs, the search renumbers the epochs of each state so that the
/// lowest is 1. It does this only if the protocol declares its epoch fields. The bound on epochs
/// then limits the difference between the highest and the lowest epoch, and `goal` must not depend
/// on absolute epoch numbers. The search skips steps that would behave differently with higher
/// epochs. Before it reports a cycle, it replays the cycle three times with the real epochs.
LivenessResult search_lasso(Space& space, const Predicate& goal,
                            const std::function<bool(const Progress&)>& progress);

/// Returns a liveness counterexample as a finite run, which is `lasso.prefix` followed by `rounds`
/// repetitions of `lasso.cycle`. Throws `std::runtime_error` if the cycle cannot be repeated.
Path unroll(Space& space, const Lasso& lasso, int rounds);

}  // namespace electionlab::check
