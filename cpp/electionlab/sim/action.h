// Everything that is done to a running cluster from outside, as one kind of value.
//
// A fault by hand, a fault at a time, at a condition or at random, and a message chosen by the
// user are the same `Action`; a run is its configuration, its seed and the actions with the step
// before which each was taken. That is all a replay needs.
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

/// What can be done to a cluster. The numbers are part of every trace file: append, never renumber.
enum class ActionKind : std::uint8_t {
    crash,    ///< a node stops at once: memory lost, unfinished writes lost, unsent messages lost;
              ///< before its start: it does not start
    restart,  ///< it starts again with its disk, or with an empty one
    pause,    ///< it stands still (garbage collection, SIGSTOP): its events happen late, and
              ///< what it was about to send leaves late
    resume,
    partition,  ///< cuts every link between nodes of different groups
    cut,        ///< cuts the links from some nodes to some others, one way or both
    heal,       ///< restores the cut links from some nodes to others, or all cut links
    set_link,   ///< gives links another delay, loss, duplication, ...
    set_clock,  ///< sets a node's clock: its offset, its rate, or both
    slow,       ///< every message takes a node this long to handle; timers and starts take no time
    set_disk,   ///< every durable write of a node takes this long
    deliver,    ///< a message in flight arrives now; of several that are meant, the earliest
    drop,       ///< a message in flight is lost
    duplicate,  ///< a second copy of a message in flight
    delay,      ///< a message in flight takes longer
    fire,       ///< an armed timer expires now
    at,         ///< an action at a time
    when,       ///< an action at a condition
    at_random,  ///< actions at random
    command,    ///< a client or user asks a node for something that its protocol knows
    send,       ///< a message leaves a node that did not send it
    tick,       ///< time passes at one node only
    set_timer,  ///< a timer of a node will expire after so long
    set_state,  ///< fields of a node's disk or memory get other values: a vote, a term
    start,      ///< a node that has not started yet starts now, or after so long
    set_options,  ///< a node gets other values for some of the protocol's options
};

/// How many kinds there are: one more than the last.
inline constexpr std::size_t action_kinds = static_cast<std::size_t>(ActionKind::set_options) + 1;

/// Which node an action means; all but `node` are looked up when the action is carried out.
enum class Target : std::uint8_t {
    node,      ///< the given one
    leader,    ///< the acting leader of the highest epoch
    follower,  ///< the lowest live node that does not lead
    random,    ///< a live member, drawn from the seed
    trigger,   ///< of a condition: the node that met it
};

/// In a list of nodes: whom a target means, in place of a number.
constexpr NodeId placeholder(Target target) { return ~NodeId{0} - static_cast<NodeId>(target); }
/// What a node in a list stands for; `Target::node`: for itself.
constexpr Target target_of(NodeId node) {
    return node >= placeholder(Target::trigger) ? static_cast<Target>(~NodeId{0} - node)
                                                : Target::node;
}

/// Met when a node's view changes to this, or when it sends a message of this kind.
struct Condition {
    NodeId node = no_node;       ///< `no_node`: any node; or whoever leads by then
    std::optional<Role> role{};  ///< it takes this role
    Epoch epoch = 0;             ///< and its epoch is at least this
    std::string message{};       ///< it sends a message of this kind (instead of a role)
    int occurrence = 1;          ///< at the how-manieth time, 1 and up
};

struct Action;

/// Actions at random times, from the seed. `action` with target `random`, a partition without
/// groups or a cut without nodes is drawn anew each time, all from a stream of the plan's own.
struct FaultPlan {
    std::shared_ptr<const Action> action{};
    Distribution interval = Distribution::exponential(seconds(10));  ///< between two of them
    Distribution repair_after = Distribution::exponential(seconds(1));
    bool repair = true;  ///< restart, resume, heal after `repair_after`
    Instant from{};
    Instant until = Instant::never();
    NodeId keep_up = 0;  ///< crash or pause nobody when no more than so many members are up
    std::uint64_t seed = 0;
};

struct Action {
    ActionKind kind = ActionKind::heal;
    Target target = Target::node;
    NodeId node = no_node;
    bool lose_disk = false;                  ///< restart
    std::optional<Duration> repair_after{};  ///< crash: restart, pause: resume, after so long
    /// partition: the groups, a single one against all others; cut, heal, set_link, send and
    /// messages in flight: senders and receivers
    std::vector<std::vector<NodeId>> groups{};
    bool both_ways = false;              ///< cut, heal, set_link; unless told, set_link only
    std::int64_t message = 0;            ///< deliver, drop, duplicate, delay: its number; 0:
                                         ///< the first of `message_kind` between `groups`
    std::optional<std::uint8_t> copy{};  ///< which of those that share the number
    std::string message_kind{};          ///< send as well
    std::uint32_t timer = 0;             ///< fire, set_timer
    std::string timer_name{};            ///< the same timer, by name
    NodeId about = no_node;              ///< whom the timer is about
    std::string command{};               ///< command: its name
    Value fields{};                      ///< command, send, set_state, set_options
    bool waited = false;                 ///< of a command: it was put off because its node was busy
    Duration duration{};                 ///< delay: by how much; tick, set_timer, start
    std::optional<Duration> clock_offset{};   ///< set_clock: to so much ahead of true time
    std::optional<std::int64_t> drift_ppb{};  ///< set_clock: from now on so much faster
    Distribution distribution{};              ///< slow, set_disk
    Value link{};                             ///< set_link: what to change
    Instant at{};                             ///< at
    Condition condition{};                    ///< when
    std::shared_ptr<const Action> inner{};    ///< at, when
    FaultPlan plan{};                         ///< at_random

    /// It is done to one node.
    [[nodiscard]] bool has_node() const;
    /// It is done to a message in flight.
    [[nodiscard]] bool has_message() const {
        return kind >= ActionKind::deliver && kind <= ActionKind::delay;
    }
    /// Completes a partition of which only one side is given.
    void cut_from_all_others(NodeId actors);
    /// Which nodes or which message it means depends on when it is carried out.
    [[nodiscard]] bool is_unresolved() const;
    [[nodiscard]] Value to_value() const;
};

/// What an action may refer to, for reading it from a dictionary.
struct ActionScope {
    NodeId actors = 0;
    const Description* protocol = nullptr;  ///< nullptr: one without messages, timers and commands
    std::vector<std::string> services{};    ///< names of the actors after the members
    ClusterOptions options{};
};
/// That of a cluster.
ActionScope scope_of(const AnyProtocol& protocol, const void* options, NodeId members);

/// Reads {"action": "crash", "node": 3} and the like; `InvalidArgument` names the bad entry.
Action action_from_value(const Value& value, const ActionScope& scope);
/// Reads {"role": "candidate", "node": 2} and the like; `name` is what errors call it.
Condition condition_from_value(const Value& value, const ActionScope& scope,
                               const std::string& name);
/// A node by its number or by the name of a service.
NodeId node_from_value(const Value& value, const ActionScope& scope, const std::string& name);
/// One of those, or a list of them.
std::vector<NodeId> nodes_from_value(const Value& value, const ActionScope& scope,
                                     const std::string& name);

/// The offset or drift bounds of a clock: rates from half to double speed.
inline constexpr std::int64_t max_drift_ppb = 500'000'000;

}  // namespace electionlab
