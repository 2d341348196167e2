// How long runs and trials last, unless the caller gives an end. Python, the command line, the C++
// library and sweeps all take their waits from here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>

#include "electionlab/core/time.h"

namespace electionlab {

class Simulation;
struct Action;
struct FaultPlan;
struct SimulationConfig;

/// Twice the time in which the nodes notice a fault and hold one election. It follows from the
/// protocol's `Facts`, and from the present delays of links and machines. If the protocol has no
/// time scale, its longest running timer takes that place, but at least a second.
[[nodiscard]] Duration settling_time(const Simulation& simulation);

/// How long to wait at most for an outcome, if the faults take the time `span`. It is that time and
/// ten settling times, rounded up to whole minutes.
[[nodiscard]] Duration time_limit(Duration settling_time, Duration span = {});

/// The latest time at which an action that is applied at `at` is known to have ended.
[[nodiscard]] Duration end_of(const Action& action, Duration at);
[[nodiscard]] Duration end_of(const FaultPlan& plan, Duration at);

/// The latest usual time at which a node is switched on.
[[nodiscard]] Instant latest_start(const SimulationConfig& config);

/// A value that changes whenever a leader is elected, lost or newly agreed on.
using LeadershipState = std::tuple<std::int64_t, std::size_t, std::size_t, bool, bool>;
[[nodiscard]] LeadershipState leadership_state(const Simulation& simulation);

/// Tells when a cluster has settled. That is so when no fault or repair is due, and a settling time
/// has passed in which no leader was elected, lost or newly agreed on. Under a fault plan without
/// an end, the cluster may never be that quiet, so one settling time is enough.
class Settling {
 public:
    /// Returns the time up to which the simulation must run before the next call, or nullopt if it
    /// has settled.
    [[nodiscard]] std::optional<Instant> next_check(const Simulation& simulation);

 private:
    std::optional<Instant> since_;
    LeadershipState leadership_;
    std::optional<Instant> last_scheduled_;
};

}  // namespace electionlab
