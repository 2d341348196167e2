// The interface through which the Python bindings control and inspect a simulated cluster.
//
// A cluster is a simulation plus the history that is needed to undo steps. The history consists of
// periodic checkpoints and a journal of the applied actions.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "electionlab/core/value.h"
#include "electionlab/node/protocol.h"
#include "electionlab/sim/action.h"
#include "electionlab/sim/config.h"
#include "electionlab/sim/diagnosis.h"
#include "electionlab/sim/event.h"
#include "electionlab/sim/monitor.h"
#include "electionlab/sim/trace.h"

namespace electionlab {

/// A condition that stops a run before its time limit. If the protocol chooses a value, those that
/// wait for a leader also hold once the nodes have decided, because no leader will come.
enum class StopWhen : std::uint8_t {
    never,
    elected,      ///< there is an incumbent, which is a leader that is not cut off
    agreed,       ///< every live member that reaches the incumbent follows it
    any_leader,   ///< a node acts as leader
    sole_leader,  ///< one node acts as leader and every live member follows it
    no_leader,    ///< no node acts as leader
    violation,    ///< an invariant is violated
};

/// One entry of the journal. The journal lists a run's outside interventions, so that the run can
/// be replayed. An entry says that `action` was applied at time `at`, after step `after_step`. If
/// it has no action, it says that time advanced to `at`.
struct JournalEntry {
    std::int64_t after_step = 0;
    Instant at;
    std::shared_ptr<const Action> action{};
};

/// A callback through which the caller controls a long operation. The operation calls it at the
/// start and then after each batch of steps. The callback returns the size of the next batch, or
/// throws to cancel the operation.
using NextBatch = std::function<std::int64_t()>;

/// Type-erased pointers to the parts of a node's state. `durable` is the disk state that would
/// survive if the node crashed now.
struct NodeState {
    const void* disk;
    const void* durable;
    const void* memory;
};

class Cluster {
 public:
    virtual ~Cluster() = default;

    // --- running the cluster (see `Simulation` for details) ---
    virtual const Event& step() = 0;
    /// Applies an action. If it needs running nodes, those whose start is due now start first.
    virtual const Event& apply(const Action& action) = 0;
    /// Whether `apply` would first let a node start.
    [[nodiscard]] virtual bool starts_node_before(const Action& action) = 0;
    /// Takes one step without advancing time. It runs an event that is due now, or else delivers
    /// the oldest message in flight. Returns nullptr if there is neither.
    virtual const Event* deliver_next() = 0;
    /// Runs the cluster until the time `until`, but for at most `max_steps` steps. The run ends
    /// early if `stop` holds or if `watch` returns true after an event. `stop` is also tested
    /// before the first step. If the run does not end early, the clock advances to `until`. Returns
    /// whether `stop` or `watch` ended the run.
    virtual bool run(Instant until, std::int64_t max_steps, StopWhen stop,
                     const std::function<bool(const Event&)>& watch) = 0;

    /// The default limit of a wait that begins now (see waits.h).
    [[nodiscard]] virtual Duration time_limit() const = 0;
    /// The time from now until the scheduled faults have ended and a few elections could be held.
    /// A wait for a leader that has no limit of its own then asks `seems_hopeless`.
    [[nodiscard]] virtual Duration shortest_wait() const = 0;
    /// Whether no election can succeed, no action is pending, and no bug is planted. That is no
    /// proof, because a late vote may still elect a node. So a wait gives up only if a fork finds
    /// no leader within `time_limit` either.
    [[nodiscard]] virtual bool seems_hopeless() = 0;
    /// Runs until the cluster has settled (see waits.h) with a success or without a chance of one,
    /// but at most until `end`. Returns whether it has. `advance` must run the cluster up to a
    /// time, and may return false to give up.
    virtual bool run_until_settled(Instant end, const std::function<bool(Instant)>& advance) = 0;

    /// Resets the cluster to time 0 for another run. The seed stays the same, but the new `trial`
    /// number gives the run different random numbers. Resetting is faster than making a new
    /// cluster. Throws `InvalidArgument` if the cluster records its history.
    virtual void start_trial(std::uint64_t trial) = 0;

    // --- undo and replay ---
    // `seek` and `replay` throw `InvalidArgument` if the cluster does not record its history.
    virtual std::unique_ptr<Cluster> fork() const = 0;
    /// Moves backwards or forwards in the recorded run, to the state right after step `step`.
    virtual void seek(std::int64_t step) = 0;
    /// The last step of the recorded run. It exceeds `steps()` after seeking backwards.
    [[nodiscard]] virtual std::int64_t last_step() const = 0;
    /// How often `seek` has moved backwards.
    [[nodiscard]] virtual std::int64_t rewinds() const = 0;
    [[nodiscard]] virtual std::vector<JournalEntry> journal() const = 0;
    /// Replays a run from its journal on a fresh cluster, up to step `last` and time `end`.
    virtual void replay(
        const std::vector<JournalEntry>& journal, std::int64_t last, Instant end,
        const NextBatch& next_batch = [] { return INT64_MAX; }) = 0;
    /// Previews the effect of `action`, or of the next event if `action` is null. The step runs on
    /// a copy of the cluster, and the trace of that step is returned.
    [[nodiscard]] virtual Trace peek(const Action* action) const = 0;

    // --- inspection ---
    [[nodiscard]] virtual Instant now() const = 0;
    [[nodiscard]] virtual std::int64_t steps() const = 0;
    [[nodiscard]] virtual NodeId members() const = 0;
    [[nodiscard]] virtual NodeId actors() const = 0;
    [[nodiscard]] virtual std::string actor_kind(NodeId node) const = 0;
    /// The nodes, messages and timers that an action may refer to in this cluster.
    [[nodiscard]] virtual const ActionScope& scope() const = 0;
    /// The labels by which the user knows the nodes.
    [[nodiscard]] const NodeLabels& labels() const { return scope().labels(); }
    [[nodiscard]] virtual View view(NodeId node) const = 0;
    /// The reading of a node's monotonic clock.
    [[nodiscard]] virtual Instant clock(NodeId node) const = 0;
    [[nodiscard]] virtual NodeId leader() const = 0;
    [[nodiscard]] virtual std::vector<PendingEvent> pending() const = 0;
    /// Returns whether the condition is true now. If the condition names a kind of message, it is
    /// true while such a message is in flight. Otherwise it is true while a node has the
    /// condition's role and has reached the condition's epoch.
    [[nodiscard]] virtual bool holds(const Condition& condition) const = 0;
    /// A node's state as a dictionary: {"disk": {...}, "memory": {...}, "clock_ms": ..., ...}.
    [[nodiscard]] virtual Value node(NodeId node) const = 0;
    /// A node's state in the protocol's own types.
    [[nodiscard]] virtual NodeState state(NodeId node) const = 0;
    /// The value of the protocol's history variable, or null if it has none yet.
    [[nodiscard]] virtual const void* history_variable() const = 0;
    [[nodiscard]] virtual bool is_cut(NodeId from, NodeId to) const = 0;
    [[nodiscard]] virtual const Monitor& monitor() = 0;
    [[nodiscard]] virtual const Facts& facts() const = 0;
    [[nodiscard]] virtual const Quorums& quorums() const = 0;
    /// The membership that the most recent leader uses, or the initial one. It is empty if the
    /// protocol has no membership changes.
    [[nodiscard]] virtual const Configuration& configuration() const = 0;
    [[nodiscard]] virtual const FaultCounts& fault_counts() const = 0;
    /// Returns traffic statistics: the number of messages by kind and by node, the number of
    /// dropped messages by reason, and the leaders' share of all traffic.
    [[nodiscard]] virtual Value traffic() const = 0;
    /// Returns the trace of all steps so far. The trace is computed on demand, and the reference is
    /// valid only until the next call on this cluster.
    [[nodiscard]] virtual const Trace& trace() const = 0;
    /// Adds at most `max_steps` more steps to the trace, and returns whether the trace is complete.
    /// A caller can use this to write a long trace in portions and stay responsive.
    virtual bool write_trace(std::int64_t max_steps) const = 0;
    [[nodiscard]] virtual bool records() const = 0;
    [[nodiscard]] virtual std::uint64_t fingerprint() const = 0;
    [[nodiscard]] virtual const Description& description() const = 0;
    [[nodiscard]] virtual Value options() const = 0;
    [[nodiscard]] virtual Topology topology() const = 0;
    [[nodiscard]] virtual const SimulationConfig& config() const = 0;
    [[nodiscard]] virtual Diagnosis explain() const = 0;
    [[nodiscard]] virtual NodeId new_leader(const NewLeader& wanted) const = 0;

    /// What the cluster is currently doing. The Python bindings set this during each call, so that
    /// they can reject unsafe concurrent or reentrant calls.
    enum class Use : std::uint8_t { idle, between_events, inside_event } use = Use::idle;
    /// The thread that runs a callback, while `use` is `between_events`.
    unsigned long user = 0;
};

/// Parses a node's label, the name of a service, or 'leader'. Throws `InvalidArgument` if 'leader'
/// is given while the cluster has no leader.
NodeId find_node(const Cluster& cluster, const Value& node, const std::string& name = "node");
/// Converts the measurements of a run, such as the time without a leader, to the dictionary that
/// Python exposes as `metrics`. A key that holds a time ends in its unit, as in `elapsed_ms`.
Value metrics_to_value(const Monitor& monitor, Instant now);
/// These two functions convert a journal of actions to and from the form that a trace file stores.
Value journal_to_value(std::span<const JournalEntry> journal);
std::vector<JournalEntry> journal_from_value(const Value& journal, const ActionScope& scope);
Value faults_to_value(const FaultCounts& counts);
Value failovers_to_value(std::span<const Failover> failovers);
Value violations_to_value(std::span<const Violation> violations);

}  // namespace electionlab
