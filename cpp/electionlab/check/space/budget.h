// The settings that limit the state space: the fault budget, the network model, timing and bounds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/view.h"

namespace electionlab::check {

/// A budget value that allows a fault any number of times. Such faults are not counted in the
/// state.
inline constexpr std::uint8_t unlimited = 255;

/// How often the checker may inject each fault in one run. By default it injects none.
struct FaultBudget {
    std::uint8_t crashes = 0;
    std::uint8_t restarts = unlimited;  ///< restarts of crashed nodes
    std::uint8_t reboots = 0;           ///< crash and restart in one step
    std::uint8_t lost_disks = 0;        ///< restarts with an empty disk
    std::uint8_t losses = 0;            ///< lost messages
    std::uint8_t duplicates = 0;        ///< duplications of a message in flight
    std::uint8_t pauses = 0;
    std::uint8_t partitions = 0;
    /// The partitions that may occur, each as a list of groups. If it is empty, every split into
    /// two groups may occur.
    std::vector<std::vector<std::vector<NodeId>>> partition_family{};
    bool one_way = false;         ///< also try cuts that block only one direction
    bool heals = true;            ///< a partition may heal
    bool cut_from_start = false;  ///< the run starts with the first partition of the family

    static FaultBudget from_value(const Value& value, NodeId actors);
};

/// The network model, which decides which of the messages in flight may arrive next.
enum class NetworkKind : std::uint8_t {
    multiset,     ///< any message may arrive next
    fifo,         ///< each link delivers its messages in the order of sending
    duplicating,  ///< a delivered message stays in flight and may arrive again, forever
};

/// A discrete model of time. A message takes `delay`, and a timer takes its duration on a clock
/// whose rate is within 1 +- `drift`. Durations are rounded outwards to whole ticks, so that no
/// possible behaviour is left out.
struct Timing {
    Duration tick = ms(10);
    DurationRange delay{ms(10), ms(10)};
    double drift = 0;  ///< affects only timers; if nonzero, clock values count as unknown
    std::vector<Duration> step{};       ///< how far each actor's clock and timers advance per tick
    std::optional<Duration> horizon{};  ///< the oldest age of a timestamp; see `Clocks`
    std::optional<Duration> until{};    ///< bound on time; if set, clocks show the time since 0

    static Timing from_value(const Value& value, NodeId actors);
};

/// Limits on the search. States beyond a bound are not explored, and the result names each bound
/// that was hit.
struct Bounds {
    std::optional<Epoch> epoch{};            ///< highest term or ballot that a node may reach
    std::optional<std::int64_t> depth{};     ///< maximum number of steps in a run
    std::optional<std::int64_t> messages{};  ///< maximum number of messages in flight
    /// The maximum number of identical messages in flight on a link. Further copies are dropped.
    /// Without this bound, a leader that repeats its heartbeat makes the state space infinite.
    std::optional<std::int64_t> copies{};
    std::optional<std::int64_t> states{};
    std::optional<double> seconds{};
    std::optional<std::int64_t> memory_bytes{};
    /// The maximum number of elections in a run. A step counts as one if a node raises its epoch on
    /// a timer or as a candidate.
    std::optional<std::int64_t> elections{};

    static Bounds from_value(const Value& value);
};

}  // namespace electionlab::check
