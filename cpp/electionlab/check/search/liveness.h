// The liveness check. It verifies that every fair run eventually reaches a goal, or finds a fair
// run that never does.
//
// A run is fair if no step stays enabled forever without being taken (weak fairness). This rule
// covers message deliveries, timers, clock ticks, the end of a pause and the healing of a
// partition. It does not cover faults. A counterexample consists of a prefix and a cycle that
// repeats forever (a lasso). The cycle is empty if fairness requires no further step after the
// prefix.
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
    Epoch shift = 0;  ///< how much all epochs grow in each pass through the cycle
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

/// Searches for a fair run that starts in the initial state and never reaches `goal`. A run is not
/// reported if fairness would force it to take a step beyond the bounds. The search does not
/// explore those steps, so they might reach the goal.
///
/// The search can find runs whose epochs grow forever, if the protocol declares its epoch fields.
/// To do so, it renumbers the epochs of each state so that the lowest is 1. The epoch bound then
/// limits the gap between the highest and the lowest epoch. `goal` must not depend on absolute
/// epoch numbers. The search skips steps that would behave differently with higher epochs. Before
/// it reports a cycle, it replays the cycle three times with the real numbers.
LivenessResult search_lasso(Space& space, const Predicate& goal,
                            const std::function<bool(const Progress&)>& progress);

/// Returns a liveness counterexample as a finite run, which is `lasso.prefix` followed by `rounds`
/// repetitions of `lasso.cycle`. Throws `std::runtime_error` if the cycle cannot be repeated.
Path unroll(Space& space, const Lasso& lasso, int rounds);

}  // namespace electionlab::check
