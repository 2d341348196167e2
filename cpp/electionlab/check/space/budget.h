// The settings that limit the state space: the fault budget, the network model, timing and bounds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/node_labels.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/view.h"

namespace electionlab::check {

/// A budget with this value allows a fault any number of times, so the checker does not count that
/// fault.
inline constexpr std::uint8_t unlimited = 255;

/// How many times the checker may inject each fault in one run. By default it injects no faults.
struct FaultBudget {
    std::uint8_t crashes = 0;
    std::uint8_t restarts = unlimited;  ///< restarts of crashed nodes
    /// The maximum number of reboots. A reboot crashes and restarts a node in a single step.
    std::uint8_t reboots = 0;
    std::uint8_t lost_disks = 0;  ///< restarts with an empty disk
    std::uint8_t losses = 0;      ///< lost messages
    std::uint8_t duplicates = 0;  ///< duplications of a message in flight
    std::uint8_t pauses = 0;
    std::uint8_t partitions = 0;
    /// The partitions that may occur. Each partition is a list of groups of nodes. If no partitions
    /// are listed, the cluster may split into any two groups.
    std::vector<std::vector<std::vector<NodeId>>> partition_family{};
    /// Whether the checker also tries partitions that block messages in only one direction.
    bool one_way = false;
    /// Whether a partition may heal.
    bool heals = true;
    /// Whether the run starts with the first partition of `partition_family` already in place.
    bool cut_from_start = false;

    static FaultBudget from_value(const Value& value, NodeId actors, const NodeLabels& labels);
};

/// The network model, which decides which of the messages in flight may arrive next.
enum class NetworkKind : std::uint8_t {
    multiset,     ///< any message may arrive next
    fifo,         ///< each link delivers its messages in the order of sending
    duplicating,  ///< a delivered message stays in flight and may arrive again, forever
};

/// The checker's model of time, in which time advances in ticks of equal length. The delay of a
/// message lies in the range `delay`. A timer runs on a clock whose rate is between 1 - `drift` and
/// 1 + `drift`. The checker rounds minimum durations down and maximum durations up to whole ticks,
/// so that it leaves out no possible behaviour.
struct Timing {
    Duration tick = ms(10);
    DurationRange delay{ms(10), ms(10)};
    /// The maximum relative error of a clock's rate. It widens the range of times at which each
    /// timer may fire, but it does not affect message delays. With a nonzero drift, the checker
    /// cannot know what a clock shows, so handlers must not depend on the clock's value.
    double drift = 0;
    /// For each member and service, how far its clock and its timers advance in one tick.
    std::vector<Duration> step{};
    /// The maximum age of a timestamp that the checker tracks. The checker treats all older
    /// timestamps as equally old (see `Clocks`).
    std::optional<Duration> horizon{};
    /// The simulated time at which the checker ends every run. If this limit is set, the nodes'
    /// clocks show the time since the start of the run.
    std::optional<Duration> until{};

    static Timing from_value(const Value& value, NodeId actors, const NodeLabels& labels);
};

/// Limits on the search. States beyond a bound are not explored, and the result names each bound
/// that was hit.
struct Bounds {
    std::optional<Epoch> epoch{};            ///< highest term, or highest round of a ballot
    std::optional<std::int64_t> depth{};     ///< maximum number of steps in a run
    std::optional<std::int64_t> messages{};  ///< maximum number of messages in flight
    /// The maximum number of identical messages in flight on a link. Further copies are dropped.
    /// Without this bound, a leader that repeats its heartbeat makes the state space infinite.
    std::optional<std::int64_t> copies{};
    std::optional<std::int64_t> states{};
    std::optional<double> seconds{};
    std::optional<std::int64_t> memory_bytes{};
    /// The maximum number of elections in a run. An election is a step in which a node raises its
    /// epoch, either on a timeout or while it becomes or remains a candidate.
    std::optional<std::int64_t> elections{};

    static Bounds from_value(const Value& value);
};

}  // namespace electionlab::check
