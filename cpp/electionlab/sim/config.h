// The configuration of a simulated cluster apart from its protocol: network, nodes, seed and
// initial actions.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/core/draws.h"
#include "electionlab/core/ids.h"
#include "electionlab/sim/action.h"
#include "electionlab/sim/network.h"

namespace electionlab {

/// How a node behaves while one of its durable writes is in progress.
enum class WriteMode : std::uint8_t {
    blocking,  ///< the node handles nothing until the write is done (a synchronous fsync)
    /// The node keeps handling events, but its messages wait until its earlier writes are done.
    pipelined,
};

/// The settings of one simulated node: the speed of its CPU and disk, its start time, and the
/// accuracy of its clock.
struct NodeConfig {
    /// The time that the node needs to handle one message. Messages are handled one at a time.
    /// Timer and start events take no time, but they wait behind earlier messages.
    Distribution processing;
    Distribution write_delay;     ///< the time that a durable write takes
    Distribution timer_lateness;  ///< the delay between a timer's expiry and its handler
    Distribution start;           ///< when the node is switched on
    Duration clock_offset{};      ///< the reading of the node's clock at time 0
    /// How much faster than true time the clock runs, in parts per billion. A slow clock has a
    /// negative drift.
    std::int64_t clock_drift_ppb = 0;
    /// The maximum clock drift. `clock_drift_ppb` is the minimum. If the two differ, each run draws
    /// the node's drift at random between them.
    std::int64_t clock_drift_max_ppb = 0;
    /// Whether the node has a monotonic clock. Handlers read the time as `context.clock`. Without a
    /// monotonic clock, that time jumps whenever the wall clock is set. Timers are unaffected by
    /// such jumps in either case.
    bool monotonic_clock = true;
    /// Nodes with the same nonzero seed draw the same sequence of timeouts.
    std::uint32_t timeout_seed = 0;

    [[nodiscard]] Value to_value() const;
    static NodeConfig from_value(const Value& value, const NodeConfig& otherwise,
                                 std::string_view name);
};

struct SimulationConfig {
    /// The labels by which the user knows the nodes. They have no effect on the run.
    NodeLabels labels;
    std::uint64_t seed = 0;
    std::uint64_t trial = 0;
    Network network;
    WriteMode write_mode = WriteMode::blocking;
    NodeConfig every_node;
    /// Configurations for individual nodes, sorted by node id. A node that is listed here does not
    /// use `every_node`.
    std::vector<std::pair<NodeId, NodeConfig>> nodes;
    OptionsByNode options;
    NodeId initial_leader = no_node;
    /// Actions that are applied before the first event, usually to schedule faults.
    std::vector<Action> actions;
    /// If true, two simultaneous leaders count as a safety violation even if their epochs differ.
    bool one_leader_at_a_time = false;

    // The next three settings make the nodes see what they saw in a run of the model checker.

    /// If true, every node's clock keeps showing its offset. Timers still run.
    bool stopped_clocks = false;
    /// If true, the handlers draw from `fixed_stream`.
    bool fixed_draws = false;
    /// Random draws of the handlers whose outcomes are given. The seed decides all other draws.
    std::vector<Draw> draws;

    [[nodiscard]] const NodeConfig& node(NodeId id) const;
    [[nodiscard]] Value to_value() const;
    /// Parses a configuration. If an entry is invalid, it throws an `InvalidArgument` that names
    /// the entry, its value and the allowed values. The caller must already have read the entry
    /// "labels" into `scope`.
    static SimulationConfig from_value(const Value& value, NodeId members,
                                       const ActionScope& scope);
};

}  // namespace electionlab
