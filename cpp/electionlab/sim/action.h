// An `Action` is any outside intervention in a running cluster, such as a fault or a command.
//
// Manual, scheduled, conditional and random faults all use this one type. A run can therefore be
// replayed from its configuration, its seed, and its actions with their step numbers.
#pragma once

#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/node_options.h"
#include "electionlab/sim/network.h"

namespace electionlab {

/// The kinds of action. Trace files store these numbers, so append new kinds and never renumber.
enum class ActionKind : std::uint8_t {
    /// Stops a node. It loses its memory, its unfinished writes and its unsent messages. A node
    /// that has not started yet will not start.
    crash,
    restart,  ///< starts a crashed node again, with its old disk or an empty one
    /// Freezes a node, like a garbage collection or SIGSTOP. Its events and its unsent messages are
    /// held until it resumes.
    pause,
    resume,
    partition,    ///< cuts every link between nodes of different groups
    cut,          ///< cuts the links from some nodes to others, in one or both directions
    heal,         ///< restores the cut links from some nodes to others, or all cut links
    set_link,     ///< changes the delay, loss rate or other settings of links
    set_clock,    ///< sets a node's clock: its offset, its rate, or both
    slow,         ///< sets a node's processing time per message; timers and starts take no time
    set_disk,     ///< sets how long each durable write of a node takes
    deliver,      ///< delivers a message in flight now; if several match, the one due first
    drop,         ///< drops a message in flight
    duplicate,    ///< duplicates a message in flight
    delay,        ///< delays a message in flight
    fire,         ///< makes an armed timer expire now
    at,           ///< schedules another action for a given time
    when,         ///< applies another action when a condition is met
    at_random,    ///< repeats another action at random times
    command,      ///< passes a request from a client or user to a node's protocol
    send,         ///< injects a message as if a node had sent it
    tick,         ///< advances time for one node only
    set_timer,    ///< arms a node's timer with a given timeout
    set_state,    ///< overwrites fields of a node's disk or memory, such as its vote or term
    start,        ///< starts a node that has not started yet, now or after a delay
    set_options,  ///< changes some of the protocol's options for one node
};

/// The number of action kinds.
inline constexpr std::size_t action_kinds = static_cast<std::size_t>(ActionKind::set_options) + 1;

/// Selects the node that an action applies to. Symbolic targets are resolved when the action is
/// executed.
enum class Target : std::uint8_t {
    node,      ///< the node given by number
    leader,    ///< the acting leader with the highest epoch
    follower,  ///< the lowest-numbered live node that is not a leader
    random,    ///< a random live member, chosen by the seed
    trigger,   ///< the node that met the condition of a `when`
};

/// A reserved node id that represents a symbolic target in a list of nodes.
constexpr NodeId placeholder(Target target) { return ~NodeId{0} - static_cast<NodeId>(target); }
/// The target that a placeholder id represents, or `Target::node` for an ordinary id.
constexpr Target target_of(NodeId node) {
    return node >= placeholder(Target::trigger) ? static_cast<Target>(~NodeId{0} - node)
                                                : Target::node;
}

/// The condition of a `when` action. It is met when a node takes the given role and epoch, or sends
/// a message of the given kind.
struct Condition {
    NodeId node = no_node;       ///< a node, `no_node` for any node, or the leader's placeholder
    std::optional<Role> role{};  ///< the role that the node must take
    Epoch epoch = 0;             ///< the lowest epoch that meets the condition
    std::string message{};       ///< the kind of message that the node must send, instead of a role
    int occurrence = 1;          ///< the action is applied the nth time that the condition is met
};

struct Action;

/// Repeats an action at random times. A `random` target, a partition without groups and a cut
/// without nodes are drawn again each time. Each plan has its own random stream.
struct FaultPlan {
    std::shared_ptr<const Action> action{};
    Distribution interval = Distribution::exponential(seconds(10));  ///< time between actions
    Distribution repair_after = Distribution::exponential(seconds(1));
    bool repair = true;  ///< whether each fault is undone after `repair_after`
    Instant from{};
    Instant until = Instant::never();
    NodeId keep_up = 0;  ///< crashes and pauses are skipped unless more members than this are up
    std::uint64_t seed = 0;
};

struct Action {
    ActionKind kind = ActionKind::heal;
    Target target = Target::node;
    NodeId node = no_node;
    bool lose_disk = false;                  ///< whether a restart finds an empty disk
    std::optional<Duration> repair_after{};  ///< if set, a crash or pause ends after this long
    /// For a partition, these are its groups, and a single group is cut off from all other nodes.
    /// For actions on links and messages, groups[0] holds the senders and groups[1] the receivers.
    std::vector<std::vector<NodeId>> groups{};
    /// Whether an action on links affects both directions. By default only `set_link` does.
    bool both_ways = false;
    /// The number of the message to deliver, drop, duplicate or delay. If it is 0, the action takes
    /// the first message of `message_kind` between `groups`.
    std::int64_t message = 0;
    std::optional<std::uint8_t> copy{};  ///< selects one copy of a duplicated message
    std::string message_kind{};          ///< the kind of message to select, or to send
    std::uint32_t timer = 0;             ///< the timer's index, for `fire` and `set_timer`
    std::string timer_name{};            ///< the name of that timer
    NodeId about = no_node;              ///< the peer, for a per-peer timer
    std::string command{};               ///< the name of the command
    Value fields{};       ///< the values for `command`, `send`, `set_state` and `set_options`
    bool waited = false;  ///< whether this command was deferred because its node was busy
    Duration duration{};  ///< the time span for `delay`, `tick`, `set_timer` and `start`
    std::optional<Duration> clock_offset{};   ///< for `set_clock`: the offset from true time
    std::optional<std::int64_t> drift_ppb{};  ///< for `set_clock`: the new drift
    Distribution distribution{};  ///< the processing time for `slow`, or write time for `set_disk`
    Value link{};                 ///< the link settings that `set_link` changes
    Instant at{};                 ///< the time at which an `at` action is due
    Condition condition{};        ///< the condition of a `when` action
    std::shared_ptr<const Action> inner{};  ///< the action that `at` or `when` applies
    FaultPlan plan{};                       ///< the plan of an `at_random` action

    /// Whether the action applies to a single node.
    [[nodiscard]] bool has_node() const;
    /// Whether the action applies to a message in flight.
    [[nodiscard]] bool has_message() const {
        return kind >= ActionKind::deliver && kind <= ActionKind::delay;
    }
    /// Completes a partition with only one group by adding all other actors as the second group.
    void cut_from_all_others(NodeId actors);
    /// Whether the action has placeholder nodes, or selects a message by kind. Such an action must
    /// be resolved when it is executed.
    [[nodiscard]] bool is_unresolved() const;
    [[nodiscard]] Value to_value() const;
};

/// The nodes, services and protocol names that an action may refer to. Parsing checks against them.
struct ActionScope {
    NodeId actors = 0;
    const Description* protocol = nullptr;  ///< if null, there are no messages, timers or commands
    std::vector<std::string> services{};    ///< the names of the services, in node order
    ClusterOptions options{};
};
/// The scope of a cluster with this protocol, these options and this many members.
ActionScope scope_of(const AnyProtocol& protocol, const void* options, NodeId members);

/// Parses an action such as {"action": "crash", "node": 3}. Throws `InvalidArgument` for a bad
/// entry.
Action action_from_value(const Value& value, const ActionScope& scope);
/// Parses a condition such as {"role": "candidate", "node": 2}. Error messages call it `name`.
Condition condition_from_value(const Value& value, const ActionScope& scope,
                               const std::string& name);
/// Parses a node, given by its number or by the name of a service.
NodeId node_from_value(const Value& value, const ActionScope& scope, const std::string& name);
/// Parses a node or a list of nodes.
std::vector<NodeId> nodes_from_value(const Value& value, const ActionScope& scope,
                                     const std::string& name);

/// The largest clock drift in either direction. A clock runs at 0.5 to 1.5 times the true rate.
inline constexpr std::int64_t max_drift_ppb = 500'000'000;

}  // namespace electionlab
