// Descriptions of a completed step (`Event`) and of a possible next step (`PendingEvent`).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/view.h"
#include "electionlab/sim/action.h"
#include "electionlab/sim/trace.h"

namespace electionlab {

/// The description of one step of a run. In a step, a node handles an input, or a message is lost
/// on arrival, or an action is applied.
struct Event {
    /// The step's number, counted from 1. A value of 0 means that no event was left to run.
    std::int64_t step = 0;
    Instant at;
    /// The kind of step, which is `start`, `deliver`, `drop`, `timer`, `wait`, `lapse` or `action`.
    RowKind kind = RowKind::start;
    /// A `DropReason`, an `ActionKind` or a `WaitReason`, depending on `kind`.
    std::uint8_t detail = 0;
    std::int8_t message_kind = -1;
    std::int8_t timer = -1;
    NodeId node = no_node;
    NodeId peer = no_node;
    std::int64_t message = -1;
    View view;  ///< the role, leader and epoch of `node` after the step

    explicit operator bool() const { return step != 0; }
};

/// An event that has not happened yet: a message in flight, an armed timer, a scheduled action or a
/// node's start. An event has the kind `waiting` if it is queued at a paused or busy node, or if a
/// paused sender holds it back. The user cannot make a `waiting` event run ahead of its turn.
struct PendingEvent {
    enum class Kind : std::uint8_t { message, timer, action, start, waiting };

    Kind kind = Kind::message;
    /// The time at which the event is due. If the event is queued at a busy node, this is the
    /// earliest time at which the node could handle it. If a paused node holds the event, the time
    /// is `Instant::never()`.
    Instant at;
    WaitReason waits = WaitReason::none;  ///< why the event is queued
    NodeId node = no_node;                ///< the message's receiver, or the timer's owner
    NodeId peer = no_node;                ///< the message's sender, or the peer of a per-peer timer
    /// The message's number. Actions such as `drop` use this number to select the message.
    std::int64_t message = -1;
    std::uint8_t copy = 0;  ///< distinguishes the copies of a duplicated message
    std::int8_t message_kind = -1;
    std::int8_t timer = -1;
    Instant sent;
    /// The contents of a message, or the description of a scheduled action.
    Value fields;
};

/// Counts how many times each kind of fault was requested, and how many times it had an effect.
struct FaultCounts {
    /// The number of times that each kind of action was requested, indexed by `ActionKind`.
    std::int64_t asked[action_kinds] = {};
    std::int64_t effective[action_kinds] = {};
    std::int64_t lost = 0;  ///< messages lost at random
    std::int64_t duplicated = 0;
    std::int64_t held_up = 0;  ///< messages delayed by reordering or retransmission
    /// The number of messages that were overtaken by a later message on the same link. The
    /// simulation starts to count only after some message has been sent on a link with a nonzero
    /// reorder probability.
    std::int64_t overtaken = 0;
    std::int64_t cut = 0;  ///< messages lost because their link was cut
    std::int64_t receiver_down = 0;
    std::int64_t unsent = 0;       ///< messages never sent because their sender crashed
    std::int64_t writes_lost = 0;  ///< durable writes that a crash interrupted
    std::int64_t disks_lost = 0;   ///< how many times a node lost a non-empty disk
    /// how many message, timeout and start events were queued because their node was paused
    std::int64_t held_by_pause = 0;
    /// The number of events that were delayed because their node was busy or slow. An event that
    /// waited in the queue and then also took processing time is counted once.
    std::int64_t held_by_load = 0;
    std::int64_t timers_on_drifting_clocks = 0;  ///< timers set on a clock that drifts
};

/// Describes the new leader that a run waits for.
struct NewLeader {
    std::int64_t after_step = 0;  ///< it must be elected in a later step than this one
    /// Whether every live member that has a two-way link to it must follow it.
    bool agreed = false;
    /// The previous leader. It does not count if it elects itself again in a minority.
    NodeId previous = no_node;
};

}  // namespace electionlab
