// The checker's interface to a protocol. It identifies node states and messages by ids, and tells
// how a node reacts to an input.
//
// A small cluster has few distinct node states and messages, but very many combinations of them. So
// each node state and each message is interned, a global state is an array of ids, and a handler
// runs only once for each pair of node state and input. The searches see only ids, so they are
// compiled once for all protocols.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "electionlab/check/storage/stable_array.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/protocol.h"
#include "electionlab/node/timer.h"
#include "electionlab/node/view.h"

namespace electionlab::check {

/// The ids of an interned node state, and of an interned message with its sender and receiver.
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

/// An input to a node. Depending on `kind`, `what` is a message id, a timer slot or a command
/// index.
struct Input {
    InputKind kind = InputKind::start;
    std::uint32_t what = 0;
    std::uint32_t choice = 0;  ///< selects the random draw; see `Reaction::choices`
};

/// The facts about a node state that the searches need, packed into one cache line.
struct alignas(64) LocalInfo {
    NodeId node = no_node;
    View view;  ///< role, leader and epoch; the role may be down or paused
    bool up = false;
    bool paused = false;
    bool started = false;     ///< it has started at least once
    bool ages = false;        ///< a tick changes this state
    std::uint32_t ticks = 0;  ///< ticks so far; only used with `Clocks::since_start`
    Epoch least_epoch = 0;    ///< the lowest nonzero epoch in the state, or 0
    std::uint64_t armed = 0;  ///< one bit for each timer slot that is armed
    std::uint64_t hash = 0;   ///< hash of the whole state, including the node's id
};

struct MessageInfo {
    NodeId from = no_node;
    NodeId to = no_node;
    std::uint32_t kind = 0;
    bool ages = false;
    Epoch least_epoch = 0;
    std::uint64_t hash = 0;  ///< hash of the content, the sender and the receiver
};

/// A command that a client may give once, at any point in the run.
struct GivenCommand {
    NodeId node = no_node;  ///< `no_node` stands for any node that acts as leader
    std::string name{};
    Value fields{};
};

/// How the checker models the nodes' clocks.
///
/// To keep the state space finite, a clock always shows the same value, called the horizon. Instead
/// of advancing the clocks, a tick moves all timestamps in node states and messages back. A
/// timestamp that reaches 0 stays there.
///
/// This is sound if handlers use only the difference between a timestamp and their clock, and only
/// up to the horizon. To verify that, the checker reruns each handler with all clocks and
/// timestamps shifted forward, and again with the timestamps at 0 moved further back. If the result
/// differs, `Rules::reads_clock` becomes true.
struct Clocks {
    std::vector<Duration> step{};       ///< how far each actor's clock advances per tick
    Duration longest_delay{};           ///< longest message delay, measured on the fastest clock
    std::optional<Duration> horizon{};  ///< by default derived from the protocol's options
    bool since_start = false;  ///< clocks show the real time since the start, not the horizon
    bool exact = true;         ///< false if clock rates are unknown, so handlers must not read them
};

/// The settings that the transition rules depend on, besides the protocol's options and the
/// cluster's size.
struct RulesRequest {
    NodeId initial_leader = no_node;
    std::vector<GivenCommand> commands{};
    bool twice =
        false;  ///< Run each handler twice on the same input, to check that it is deterministic.
    bool shifts = false;             ///< compute `Reaction::shifts` for each reaction
    std::optional<Clocks> clocks{};  ///< if absent, all clocks stay at 0
    Value options{};                 ///< options for individual nodes; see `ClusterOptions::read`
};

/// A timer that a handler set (`armed`) or cancelled.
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
    std::uint64_t broken = 0;   ///< one bit for each node invariant that it violates
    bool claims = false;        ///< the node becomes leader, or stays leader with a new epoch
    bool shifts = false;        ///< the reaction is the same if all epochs are shifted up equally
    std::uint32_t choices = 1;  ///< number of equally likely outcomes of its random draw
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
    /// Returns the state of a node before it starts.
    virtual LocalId initial(NodeId node) = 0;
    /// Runs the handler for `input` on the node state `local`.
    virtual Reaction react(LocalId local, Input input) = 0;
    /// Return the id of a node state or message after one tick has aged its timestamps.
    virtual LocalId aged(LocalId local) = 0;
    virtual MessageId aged_message(MessageId message) = 0;
    /// Return the id of a node state or message with `by` added to all its nonzero epochs.
    virtual LocalId raised(LocalId local, Epoch by) = 0;
    virtual MessageId raised_message(MessageId message, Epoch by) = 0;
    /// Whether the protocol declares which of its fields are epochs.
    [[nodiscard]] virtual bool has_epochs() const = 0;
    /// Returns one bit for each of the protocol's cluster-wide properties that is violated.
    /// `locals` holds the states of all actors.
    virtual std::uint64_t broken_properties(std::span<const LocalId> locals) = 0;
    /// Whether the protocol declares the message stale, which means that it can never again change
    /// its receiver or make it send. The search may then drop it (see `SpaceSettings::drop_stale`).
    [[nodiscard]] virtual bool is_stale(LocalId receiver, MessageId message) const = 0;
    [[nodiscard]] virtual bool knows_stale() const = 0;
    /// Whether the nodes differ only in their ids, which allows symmetry reduction. The initial
    /// leader and the nodes that commands mention are never permuted (`SpaceSettings::pinned`).
    [[nodiscard]] virtual bool symmetric() const = 0;
    /// Return the hash that a node state or message would have if each node i had the id names[i -
    /// 1].
    virtual std::uint64_t permuted_local_hash(LocalId local, std::span<const NodeId> names) = 0;
    virtual std::uint64_t permuted_message_hash(MessageId message,
                                                std::span<const NodeId> names) = 0;
    /// Convert a node state or message to a dictionary for display. Timestamps are relative to the
    /// current time. With `Clocks::since_start`, those in messages stay absolute.
    [[nodiscard]] virtual Value local_value(LocalId local) const = 0;
    [[nodiscard]] virtual Value message_value(MessageId message) const = 0;
    /// Converts a message to a dictionary with the timestamps that it has in a simulated cluster
    /// after `ticks` ticks, if the clocks start at `clock_value()`. The key "long_ago" is set if a
    /// timestamp was clamped, so that its true value may be earlier.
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
