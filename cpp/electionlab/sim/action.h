// An `Action` is any outside intervention in a running cluster, such as a fault or a command.
//
// Manual, scheduled, conditional and random faults are all actions. To replay a run, the simulator
// therefore needs only the configuration, the seed, and the actions with their step numbers.
#pragma once

#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/core/enums.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/node_options.h"
#include "electionlab/sim/network.h"

namespace electionlab {

/// The kinds of action. Trace files store these numbers, so append new kinds and never renumber.
enum class ActionKind : std::uint8_t {
    /// Stops a node. The node loses its memory, its unfinished writes and its unsent messages. If
    /// the node has not started yet, its start is cancelled.
    crash,
    restart,  ///< starts a crashed node again, with its old disk or an empty one
    /// Freezes a node, like a garbage collection pause or SIGSTOP. The node's events and unsent
    /// messages are held until the node resumes.
    pause,
    resume,
    partition,  ///< cuts every link between nodes of different groups
    cut,        ///< cuts the links from some nodes to others, in one or both directions
    /// Restores the cut links between the given nodes. If no nodes are given, it restores all cut
    /// links.
    heal,
    set_link,   ///< changes the delay, loss rate or other settings of links
    set_clock,  ///< sets a node's clock: its offset, its rate, or both
    /// Sets how long a node takes to process each message. Timer and start events still take no
    /// time.
    slow,
    set_disk,  ///< sets how long each durable write of a node takes
    /// Delivers a message in flight now. If several messages match, the one that was sent first is
    /// delivered.
    deliver,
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
    reseed,       ///< gives the rest of the run other random numbers
    /// Makes a node notice a lost leader now, through `Facts::detection_timer`.
    start_election,
    /// Makes a leader leave in good order. It is executed as the command `Facts::resign_command`.
    resign,
};

/// The number of action kinds.
inline constexpr std::size_t action_kinds = detail::count_values<ActionKind>();

/// The properties that a kind of action can have.
enum class ActionProperty : std::uint8_t {
    /// It harms a node, a link or a message.
    is_fault,
    /// It ends a fault.
    is_repair,
    /// It only schedules another action.
    schedules,
    /// It applies to one node.
    has_node,
    /// It applies to a message in flight.
    has_message,
    /// It names links by their senders and receivers.
    has_links,
    /// In a run with an initial leader, it waits until the nodes have started.
    needs_running_nodes,
    /// It finds nothing to act on before the first event.
    needs_first_event,
    /// It may change who reaches whom.
    changes_links,
    /// It cuts or restores links.
    changes_cuts,
    /// It changes a node's clock, processor or disk.
    changes_machine,
    /// It bypasses the protocol's rules, so a handler may meet an impossible state.
    forges,
    /// The debugger's page may not apply it.
    is_for_scripts,
};

/// Returns the properties of a kind, one bit for each. The compiler rejects a kind without a row.
constexpr unsigned action_properties(ActionKind kind) {
    using enum ActionKind;
    using enum ActionProperty;
    const auto row = [](auto... all) { return ((1U << static_cast<unsigned>(all)) | ...); };
    // clang-format off
    switch (kind) {
        case crash:          return row(is_fault, has_node, needs_running_nodes);
        case restart:        return row(is_repair, has_node, needs_running_nodes,
                                        needs_first_event);
        case pause:          return row(is_fault, has_node, needs_running_nodes);
        case resume:         return row(is_repair, has_node, needs_running_nodes,
                                        needs_first_event);
        case partition:      return row(is_fault, needs_running_nodes, changes_links, changes_cuts);
        case cut:            return row(is_fault, has_links, needs_running_nodes, changes_links,
                                        changes_cuts);
        case heal:           return row(is_repair, has_links, needs_running_nodes, changes_links,
                                        changes_cuts);
        case set_link:       return row(is_fault, has_links, needs_running_nodes, changes_links);
        case set_clock:      return row(is_fault, has_node, changes_machine);
        case slow:           return row(is_fault, has_node, changes_machine);
        case set_disk:       return row(is_fault, has_node, changes_machine);
        case deliver:        return row(has_message, needs_first_event);
        case drop:           return row(is_fault, has_message, needs_first_event);
        case duplicate:      return row(is_fault, has_message, needs_first_event);
        case delay:          return row(is_fault, has_message, needs_first_event);
        case fire:           return row(has_node, needs_first_event);
        case at:             return row(schedules, is_for_scripts);
        case when:           return row(schedules, is_for_scripts);
        case at_random:      return row(schedules, is_for_scripts);
        case command:        return row(has_node, needs_running_nodes);
        case send:           return row(needs_first_event, forges);
        case tick:           return row(has_node, needs_first_event);
        case set_timer:      return row(has_node, needs_first_event, forges);
        case set_state:      return row(has_node, needs_first_event, forges);
        case start:          return row(has_node);
        case set_options:    return row(has_node);
        case reseed:         return row(is_for_scripts);
        case start_election: return row(has_node, needs_running_nodes, needs_first_event);
        case resign:         return row(has_node, needs_running_nodes, needs_first_event);
    }
    // clang-format on
    return 0;
}

constexpr bool has_property(ActionKind kind, ActionProperty property) {
    return (action_properties(kind) >> static_cast<unsigned>(property) & 1U) != 0;
}
constexpr bool is_fault(ActionKind kind) { return has_property(kind, ActionProperty::is_fault); }

/// Selects the node that an action applies to. A symbolic target, such as `leader`, is replaced
/// with an actual node at the moment when the action is executed.
enum class Target : std::uint8_t {
    node,      ///< the node given by number
    leader,    ///< the acting leader that `Monitor::leader` names
    follower,  ///< the first live voter that does not lead, or else the first such learner
    random,    ///< a random live member of the current membership, chosen by the seed
    trigger,   ///< the node that met the condition of the enclosing `when` action
};

/// Returns the reserved node id that represents a symbolic target, such as "the leader", in a list
/// of nodes.
constexpr NodeId placeholder(Target target) { return ~NodeId{0} - static_cast<NodeId>(target); }
/// The target that a placeholder id represents, or `Target::node` for an ordinary id.
constexpr Target target_of(NodeId node) {
    return node >= placeholder(Target::trigger) ? static_cast<Target>(~NodeId{0} - node)
                                                : Target::node;
}

/// The condition that triggers a `when` action. There are two forms. The first is met when a node
/// reaches the given role and epoch. The second is met when a node sends a message of the given
/// kind.
struct Condition {
    /// The node that must meet the condition. `no_node` means any node, and
    /// `placeholder(Target::leader)` means the current leader.
    NodeId node = no_node;
    std::optional<Role> role{};  ///< the role that the node must take
    Epoch epoch = 0;             ///< the node's epoch must be at least this value
    /// If not empty, the condition is met when the node sends a message of this kind.
    std::string message{};
    /// How many times the condition must be met before the action is applied.
    int occurrence = 1;
    /// If true, the count starts again after the action, so that the action is repeated.
    bool every = false;
};

struct Action;

/// A schedule that repeats an action, such as a crash, at random times. If the action's target is
/// `random`, each repetition picks a new node. If the action is a partition or a cut that names no
/// nodes, each repetition picks new nodes too. Each plan has its own stream of random numbers.
struct FaultPlan {
    std::shared_ptr<const Action> action{};
    Distribution interval = Distribution::exponential(seconds(10));  ///< time between actions
    Distribution repair_after = Distribution::exponential(seconds(1));
    bool repair = true;  ///< whether each fault is undone after `repair_after`
    Instant from{};
    Instant until = Instant::never();
    /// The minimum number of members that must stay up. A crash or a pause is skipped if it would
    /// leave too few members running.
    NodeId keep_up = 0;
    /// Whether a crash or a pause is skipped if the remaining live nodes would not be a quorum.
    bool keeps_quorum = false;
    std::uint64_t seed = 0;
};

struct Action {
    ActionKind kind = ActionKind::heal;
    Target target = Target::node;
    NodeId node = no_node;
    bool lose_disk = false;                  ///< whether a restart finds an empty disk
    std::optional<Duration> repair_after{};  ///< if set, the duration of the crash or pause
    /// The groups of nodes that the action applies to. For a partition, each group is one side. If
    /// a partition has only one group, all other nodes form the second side. For actions on links
    /// and messages, groups[0] holds the senders and groups[1] holds the receivers.
    std::vector<std::vector<NodeId>> groups{};
    bool both_ways = false;  ///< whether an action on links also affects the opposite direction
    /// The number of the message to deliver, drop, duplicate or delay. If the number is 0, the
    /// action selects the message by its kind (`message_kind`), its sender (groups[0]) and its
    /// receiver (groups[1]). Among the matching messages, it takes the one that was sent first.
    std::int64_t message = 0;
    std::optional<std::uint8_t> copy{};  ///< selects one copy of a duplicated message
    std::string message_kind{};          ///< the kind of message to select, or to send
    std::uint32_t timer = 0;             ///< the timer's index, for `fire` and `set_timer`
    std::string timer_name{};            ///< the name of the timer that `timer` selects
    /// For a timer that exists once per peer, this field selects the peer.
    NodeId about = no_node;
    std::string command{};  ///< the name of the command
    /// The field or option values of a `command`, `send`, `set_state` or `set_options` action.
    Value fields{};
    /// True if this is a `command` action that was postponed because its node was busy.
    bool waited = false;
    Duration duration{};  ///< the time span for `delay`, `tick`, `set_timer` and `start`
    /// The clock's new offset from true time, in a `set_clock` action.
    std::optional<Duration> clock_offset{};
    /// The clock's new drift in parts per billion, in a `set_clock` action.
    std::optional<std::int64_t> drift_ppb{};
    /// The new processing time in a `slow` action, or the new write time in a `set_disk` action.
    Distribution distribution{};
    Value link{};                           ///< the link settings that `set_link` changes
    Instant at{};                           ///< the time at which an `at` action is due
    Condition condition{};                  ///< the condition of a `when` action
    std::shared_ptr<const Action> inner{};  ///< the action that `at` or `when` applies
    FaultPlan plan{};                       ///< the plan of an `at_random` action
    std::uint64_t seed = 0;                 ///< the seed of a `reseed` action

    /// Whether the action applies to a single node.
    [[nodiscard]] bool has_node() const { return has_property(kind, ActionProperty::has_node); }
    /// Whether the action applies to a message in flight.
    [[nodiscard]] bool has_message() const {
        return has_property(kind, ActionProperty::has_message);
    }
    /// Whether the action is a fault of a node or a link, a command, or aimed at a role.
    [[nodiscard]] bool needs_running_nodes() const {
        return has_property(kind, ActionProperty::needs_running_nodes) || target != Target::node;
    }
    /// Completes a partition that has only one group, by adding all other nodes as the second
    /// group.
    void cut_from_all_others(NodeId actors);
    /// Returns whether the action's nodes or message must still be looked up when the action is
    /// executed. That is the case if `groups` holds a symbolic node such as "the leader", or if the
    /// action selects a message by kind instead of by number.
    [[nodiscard]] bool is_unresolved() const;
    [[nodiscard]] Value to_value() const;
};

/// The context in which actions are parsed. It lists the nodes, services, messages, timers and
/// commands of a cluster. The parser rejects an action that refers to anything else.
struct ActionScope {
    NodeId actors = 0;
    /// The protocol's description. If it is null, an action cannot name any message, timer or
    /// command.
    const Description* protocol = nullptr;
    /// The names of the services (nodes that are not members, such as a lease manager), in the
    /// order of their node ids.
    std::vector<std::string> services{};
    ClusterOptions options{};

    [[nodiscard]] const NodeLabels& labels() const { return options.labels; }
};
/// Returns the `ActionScope` of a cluster with this protocol, these options and this many members.
/// `labels` covers the members, and the scope's labels also cover the services.
ActionScope scope_of(const AnyProtocol& protocol, const void* options, NodeId members,
                     const NodeLabels& labels = {});

/// Parses an action such as {"action": "crash", "node": 3}. Throws `InvalidArgument` for a bad
/// entry.
Action action_from_value(const Value& value, const ActionScope& scope);
/// Parses a condition such as {"role": "candidate", "node": 2}. Error messages refer to the
/// condition as `name`.
Condition condition_from_value(const Value& value, const ActionScope& scope,
                               const std::string& name);
/// Parses a node, given by its label or by the name of a service.
NodeId node_from_value(const Value& value, const ActionScope& scope, const std::string& name);
/// Parses a node or a list of nodes.
std::vector<NodeId> nodes_from_value(const Value& value, const ActionScope& scope,
                                     const std::string& name);

/// The largest allowed clock drift in either direction, in parts per billion. A clock therefore
/// runs at 0.5 to 1.5 times the true rate.
inline constexpr std::int64_t max_drift_ppb = 500'000'000;

}  // namespace electionlab
