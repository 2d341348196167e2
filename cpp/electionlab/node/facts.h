// What a protocol declares about its behaviour with given options. Experiments, waits, explanations
// and pictures read these facts, so none of them needs to know a protocol by its name. Facts that
// do not depend on the options are in `About`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"

namespace electionlab {

struct Quorum;

/// Who leads a healthy cluster whose machines and links are all alike.
enum class UsualLeader : std::uint8_t {
    unknown,  ///< only an election can tell, so experiments begin with one
    any,      ///< it makes no difference which of the nodes that may lead does so
    highest,
    lowest,
};

/// What counts as the success of a run.
enum class Success : std::uint8_t {
    leader,  ///< the live members follow one leader
    value,   ///< a value is chosen, and nobody leads; see `Decision`
};

/// A value that a node knows to be chosen.
struct Decision {
    Value value;
    Epoch epoch = 0;  ///< the epoch in which the node learned it, if the protocol has epochs
};

/// What a node knows of the election beyond its `View`. Only the diagnosis reads it.
struct ElectionState {
    std::string_view barred{};  ///< why this member never runs for election, such as "is a witness"

    // --- where members vote ---
    Epoch epoch = 0;  ///< the epoch of `voted_for`
    NodeId voted_for = no_node;
    /// The term and index of the last log entry. A node votes for no node with a lower pair.
    std::pair<std::int64_t, std::int64_t> log_end{};

    // --- where a service elects ---
    std::string_view claim{};     ///< what the service grants until it expires, such as "lease"
    std::vector<NodeId> queue{};  ///< the members with a claim at this service; the first may lead
    bool has_forgotten = false;   ///< whether this service waits out claims that it lost in a crash
    bool is_queued = false;       ///< whether this member believes that it is in the queue
    /// A member's present session or process, or at the service that of the first claim. It is 0
    /// everywhere if a member can take up its claim again after a restart.
    std::int64_t session = 0;

    // --- where members choose a value ---
    std::vector<Decision> accepted{};       ///< the proposals that this node has accepted
    const Quorum* accept_quorum = nullptr;  ///< who must accept a proposal to choose its value
};

/// The longest round trip with which an election works, and the option that sets it.
struct ReplyTimeout {
    Duration length{};
    std::string_view option{};  ///< such as "answer_timeout_ms"
};

/// The leader of an idle cluster stays for as long as its messages meet all of these deadlines.
/// They give an upper bound of the spurious elections, so a deadline may be too short, but never
/// too long. 0 means no such deadline, and if all are 0, nothing is promised.
struct Deadlines {
    Duration heartbeat{};  ///< from the arrival of one heartbeat to that of the next
    Duration reply{};      ///< from the reply to one heartbeat to the next reply
    Duration renewal{};    ///< from the sending of an answered renewal to the next answer
    Duration request{};    ///< for the round trip of every single request
    /// How many followers must miss the deadline of the heartbeats, or of the replies, at once. If
    /// it is above 1, a silent link may cause at most one attempt to depose the leader per
    /// deadline.
    NodeId heartbeat_misses = 1;
    NodeId reply_misses = 1;
};

/// Every field has a safe default, so a protocol declares only what it knows.
struct Facts {
    UsualLeader usual_leader = UsualLeader::unknown;
    /// Whether an election has a lasting effect on the timers, which a start with an initial
    /// leader lacks. Experiments then begin with an election, although the nodes are alike.
    bool needs_election = false;
    /// The time between a leader's signs of life, such as heartbeats or renewals. 0 is unknown.
    Duration heartbeat_interval{};
    /// Whether heartbeats are sent without waiting for an answer to the last one. Over TCP, the
    /// next heartbeat then reveals a loss early.
    bool streams_heartbeats = false;
    /// The longest silence of a leader that goes unnoticed, such as the longest election timeout or
    /// a lease's duration. With 0, it is the longest duration among the options.
    Duration time_scale{};
    /// The longest time for which one attempt to elect a leader then waits for further timers.
    Duration election_time{};
    /// How long a failure detector must hear heartbeats until it has forgotten its first guess.
    Duration learning_time{};
    /// The timer by which a node notices a lost leader. It is empty if a service does that.
    std::string detection_timer{};
    /// The command by which a leader leaves in good order, if there is one.
    std::string resign_command{};
    /// If that command names a successor in its field `to`, the nodes that it may name, best first.
    std::vector<NodeId> successors{};
    Success success = Success::leader;
    /// False if the members send only to services, so that the links between them do not matter.
    bool members_talk = true;
    /// Whether timeouts grow with each false suspicion, so that mistakes have no steady rate.
    bool timeouts_grow = false;
    /// The option that each run replaces with a seed of its own, such as a ring's `shuffle`.
    std::string drawn_option{};

    // The next three fields let an experiment put a fault at a random phase of all timers.

    /// Whether the nodes' timers start together, and then drift apart by jitter or delays.
    bool timers_drift = false;
    /// The periods of other timers that affect a failover, such as a leader's ticks.
    std::vector<Duration> periods{};
    /// How often a leader checks that it may still lead, if that has a period of its own.
    Duration leader_check_period{};

    /// Slower links cause a warning, and the diagnosis blames them. Without this fact, the
    /// diagnosis uses `time_scale`.
    ReplyTimeout reply_timeout{};
    Deadlines deadlines{};

    /// The time between heartbeats if they are streamed, and otherwise 0.
    [[nodiscard]] Duration streamed() const {
        return streams_heartbeats ? heartbeat_interval : Duration{};
    }
    /// A dictionary with the names of the fields. The key of a time ends in "_ms".
    [[nodiscard]] Value to_value() const;
};

}  // namespace electionlab
