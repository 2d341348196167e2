// The checker's interface to a protocol. It identifies node states and messages by ids, and tells
// how a node reacts to an input.
//
// A small cluster has few distinct node states and messages, but very many combinations of them.
// The checker therefore stores each node state and each message once and gives it an id. A global
// state is an array of such ids, and a handler runs only once for each pair of node state and
// input. The search algorithms see only ids, so they are compiled once for all protocols.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "electionlab/check/storage/stable_array.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/node_labels.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/protocol.h"
#include "electionlab/node/timer.h"
#include "electionlab/node/view.h"

namespace electionlab::check {

/// A `LocalId` identifies a distinct state of one node. A `MessageId` identifies a distinct
/// message, including its sender and receiver.
using LocalId = std::uint32_t;
using MessageId = std::uint32_t;

/// The kinds of input that a node can receive.
enum class InputKind : std::uint8_t {
    start,
    deliver,
    fire,
    crash,
    restart,
    restart_empty,  ///< restart after the node's disk was lost
    reboot,         ///< crash and restart in one step
    pause,
    resume,
    command,
};

/// An input to a node. The field `what` holds a message id, a timer index or a client command
/// index, depending on `kind`.
struct Input {
    InputKind kind = InputKind::start;
    std::uint32_t what = 0;
    /// Selects the outcome of the handler's random draw. The value is from 0 to `Reaction::choices`
    /// - 1.
    std::uint32_t choice = 0;
};

/// The facts that the search algorithms need about a node's state. The struct fits into one cache
/// line.
struct alignas(64) LocalInfo {
    NodeId node = no_node;
    /// The node's role, leader and epoch. The role also shows whether the node is down or paused.
    View view;
    bool up = false;
    bool paused = false;
    /// Whether the node has started at least once.
    bool started = false;
    /// Whether a clock tick changes this state, for example by making a timestamp older.
    bool ages = false;
    /// The number of ticks since the start. It stays 0 unless `Clocks::since_start` is set.
    std::uint32_t ticks = 0;
    Epoch least_epoch = 0;  ///< the lowest nonzero epoch in the state, or 0
    /// One bit for each of the node's timers. The bit is set if the timer is armed.
    std::uint64_t armed = 0;
    std::uint64_t hash = 0;  ///< hash of the whole state, including the node's id
};

struct MessageInfo {
    NodeId from = no_node;
    NodeId to = no_node;
    std::uint32_t kind = 0;
    bool ages = false;
    Epoch least_epoch = 0;
    std::uint64_t hash = 0;  ///< hash of the content, the sender and the receiver
};

/// A client command. The checker may issue it at any point in a run, but only once.
struct GivenCommand {
    /// The node that receives the command. `no_node` stands for any node that acts as leader.
    NodeId node = no_node;
    std::string name{};
    Value fields{};
};

/// How the checker models the nodes' clocks.
///
/// To keep the state space finite, a clock always shows the same value, called the horizon. A tick
/// does not advance the clocks. Instead it decreases all timestamps in node states and messages,
/// which makes them older. A timestamp that reaches 0 stays at 0.
///
/// This model is sound under two conditions. A handler must use only the age of a timestamp, and it
/// must treat all ages beyond the horizon alike. The checker tests this by rerunning each handler
/// twice. The first rerun moves all clocks and timestamps forward. The second rerun makes
/// timestamps of 0 even older. If a result differs, `Rules::reads_clock` becomes true.
struct Clocks {
    /// For each member and service, how much local time passes in one tick.
    std::vector<Duration> step{};
    Duration longest_delay{};  ///< longest message delay, measured on the fastest clock
    /// The maximum age of a timestamp. All clocks stay fixed at this value. By default it is
    /// derived from the protocol's options.
    std::optional<Duration> horizon{};
    /// If true, the clocks advance and show the time since the start, instead of a constant value.
    bool since_start = false;
    /// Whether the clock rates are known exactly. If they are not, a handler's result must not
    /// depend on the value of its clock.
    bool exact = true;
};

/// The settings from which the checker builds its transition rules. The protocol's options and the
/// cluster's size are passed separately.
struct RulesRequest {
    NodeId initial_leader = no_node;
    std::vector<GivenCommand> commands{};
    /// Whether to run each handler twice on the same input, to check that it is deterministic.
    bool twice = false;
    /// Whether to check that each handler behaves the same when all epochs are raised. The result
    /// is stored in `Reaction::shifts`.
    bool shifts = false;
    /// The model of the nodes' clocks. If it is absent, all clocks stay at 0.
    std::optional<Clocks> clocks{};
    /// Options that differ between nodes, in the form that `ClusterOptions::read` accepts.
    Value options{};
    /// The labels of the members. They appear only in options and in texts for the user.
    NodeLabels labels{};
};

/// A change that a handler made to a timer. `armed` is true if the timer was set, and false if it
/// was cancelled.
struct TimerChange {
    std::uint32_t slot = 0;
    bool armed = false;
    TimerSpec spec{};
};

/// How a node reacts to an input: its next state, the messages that it sends and its timer changes.
struct Reaction {
    LocalId before = 0;
    LocalId after = 0;
    std::vector<MessageId> sends{};
    std::vector<TimerChange> timers{};
    /// One bit for each single-node invariant that this handler call violates.
    std::uint64_t broken = 0;
    /// Whether the node becomes leader, or stays leader with a new epoch.
    bool claims = false;
    /// Whether the node would react in the same way if all epochs were increased by the same
    /// amount.
    bool shifts = false;
    /// The number of equally likely outcomes of the handler's random draw, or 1 if there is no draw
    /// to explore.
    std::uint32_t choices = 1;
};

/// The transition rules of one protocol with fixed options and cluster size. All methods are
/// thread-safe.
class Rules {
 public:
    Rules() = default;
    Rules(const Rules&) = delete;
    Rules& operator=(const Rules&) = delete;
    virtual ~Rules() = default;

    [[nodiscard]] virtual const Description& description() const = 0;
    [[nodiscard]] virtual NodeId members() const = 0;
    [[nodiscard]] virtual NodeId actors() const = 0;
    /// The labels of the members and services.
    [[nodiscard]] virtual const NodeLabels& labels() const = 0;
    /// Returns the state of a node before it starts.
    virtual LocalId initial(NodeId node) = 0;
    /// Runs the handler for `input` on the node state `local`.
    virtual Reaction react(LocalId local, Input input) = 0;
    /// These functions return the id that a node state or message has after one clock tick. The
    /// tick makes its timestamps older.
    virtual LocalId aged(LocalId local) = 0;
    virtual MessageId aged_message(MessageId message) = 0;
    /// These functions add `by` to all nonzero epochs in a node state or message, and return the id
    /// of the result.
    virtual LocalId raised(LocalId local, Epoch by) = 0;
    virtual MessageId raised_message(MessageId message, Epoch by) = 0;
    /// Whether the protocol declares which of its fields are epochs.
    [[nodiscard]] virtual bool has_epochs() const = 0;
    /// Returns one bit for each cluster-wide property of the protocol that is violated. `locals`
    /// holds the states of all members and services.
    virtual std::uint64_t broken_properties(std::span<const LocalId> locals) = 0;
    /// Whether the protocol declares the message stale. A stale message can never again change the
    /// receiver's state or make the receiver send anything, so the search may drop it (see
    /// `SpaceSettings::drop_stale`).
    [[nodiscard]] virtual bool is_stale(LocalId receiver, MessageId message) const = 0;
    [[nodiscard]] virtual bool knows_stale() const = 0;
    /// Whether the nodes are interchangeable apart from their ids, so that symmetry reduction may
    /// permute the ids. The reduction never permutes the initial leader or a node that a client
    /// command mentions (see `SpaceSettings::pinned`).
    [[nodiscard]] virtual bool symmetric() const = 0;
    /// These functions return the hash that a node state or message would have after renaming the
    /// nodes. Node i is renamed to `names[i - 1]`.
    virtual std::uint64_t permuted_local_hash(LocalId local, std::span<const NodeId> names) = 0;
    virtual std::uint64_t permuted_message_hash(MessageId message,
                                                std::span<const NodeId> names) = 0;
    /// These functions convert a node state or message to a dictionary for display. Timestamps are
    /// shown relative to the current time. If `Clocks::since_start` is set, the timestamps in
    /// messages are shown as absolute times instead.
    [[nodiscard]] virtual Value local_value(LocalId local) const = 0;
    [[nodiscard]] virtual Value message_value(MessageId message) const = 0;
    /// Converts a message to a dictionary, so that a simulation can replay the checker's run. The
    /// timestamps are adjusted, because clocks stand still in the checker but advance in a
    /// simulation. The simulation's clocks must have started at `clock_value()` and run for `ticks`
    /// ticks. If a timestamp was too old for the checker to track, its true value may be earlier
    /// than the result shows. In that case, the dictionary gets the key "long_ago".
    [[nodiscard]] virtual Value message_value_at(MessageId message, std::int64_t ticks) const = 0;
    [[nodiscard]] virtual Duration clock_value() const = 0;
    [[nodiscard]] virtual std::string timer_name(std::uint32_t slot) const = 0;
    [[nodiscard]] virtual NodeId timer_about(std::uint32_t slot) const = 0;
    /// Describes a handler that gave two different results for the same input. Empty if none did.
    [[nodiscard]] virtual std::string nondeterminism() const = 0;
    /// Whether a handler has behaved differently when it was rerun at another clock value. The
    /// result of the search may then be incomplete (see `Clocks`).
    [[nodiscard]] virtual bool reads_clock() const = 0;
    /// Whether a handler has used randomness that the checker does not explore.
    [[nodiscard]] virtual bool has_unexplored_draws() const = 0;
    /// The number of values that are explored for each random draw, or 0 if draws are not explored.
    [[nodiscard]] virtual std::uint32_t draw_choices() const = 0;

    [[nodiscard]] const LocalInfo& local(LocalId id) const { return locals_[id]; }
    [[nodiscard]] const MessageInfo& message(MessageId id) const { return messages_[id]; }
    [[nodiscard]] std::uint32_t local_count() const { return locals_.size(); }
    [[nodiscard]] std::uint32_t message_count() const { return messages_.size(); }

 protected:
    StableArray<LocalInfo> locals_;
    StableArray<MessageInfo> messages_;
};

}  // namespace electionlab::check
