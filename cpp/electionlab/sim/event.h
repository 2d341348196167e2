// Descriptions of a completed step (`Event`) and of a possible next step (`PendingEvent`).
#pragma once

#include <cstdint>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/view.h"
#include "electionlab/sim/action.h"
#include "electionlab/sim/trace.h"

namespace electionlab {

/// One step of a run, in which a node handles an input, a message is lost on arrival, or an action
/// is applied.
struct Event {
    std::int64_t step = 0;  ///< counts from 1; 0 means that no event was left
    Instant at;
    RowKind kind = RowKind::start;  ///< start, deliver, drop, timer, wait, lapse or action
    /// A `DropReason`, an `ActionKind` or a `WaitReason`, depending on `kind`.
    std::uint8_t detail = 0;
    std::int8_t message_kind = -1;
    std::int8_t timer = -1;
    NodeId node = no_node;
    NodeId peer = no_node;
    std::int64_t message = -1;
    View view;  ///< the view of `node` after the step

    explicit operator bool() const { return step != 0; }
};

/// An event that has not happened yet: a message in flight, an armed timer, a scheduled action or a
/// node's start. An event of kind `waiting` is queued at a paused or busy node, or held back by a
/// paused sender. Such an event cannot be run out of order.
struct PendingEvent {
    enum class Kind : std::uint8_t { message, timer, action, start, waiting };

    Kind kind = Kind::message;
    /// When the event is due, unless an action interferes. For a queued event this is the earliest
    /// possible time, or `Instant::never()` while a pause holds it.
    Instant at;
    WaitReason waits = WaitReason::none;  ///< why the event is queued
    NodeId node = no_node;                ///< the message's receiver, or the timer's owner
    NodeId peer = no_node;                ///< the message's sender, or the peer of a per-peer timer
    std::int64_t message = -1;            ///< the message's number, by which actions refer to it
    std::uint8_t copy = 0;                ///< distinguishes the copies of a duplicated message
    std::int8_t message_kind = -1;
    std::int8_t timer = -1;
    Instant sent;
    Value fields;  ///< the message's fields, or the action
};

/// How often each fault was asked for and how often it changed anything.
struct FaultCounts {
    std::int64_t asked[action_kinds] = {};  ///< indexed by `ActionKind`
    std::int64_t effective[action_kinds] = {};
    std::int64_t lost = 0;  ///< messages lost at random
    std::int64_t duplicated = 0;
    std::int64_t held_up = 0;  ///< messages delayed by reordering or retransmission
    /// Messages that arrived after a later message on the same link. Counting starts with the first
    /// message on a link that reorders.
    std::int64_t overtaken = 0;
    std::int64_t cut = 0;  ///< messages lost to a cut link
    std::int64_t receiver_down = 0;
    std::int64_t unsent = 0;         ///< messages never sent because their sender crashed
    std::int64_t writes_lost = 0;    ///< durable writes that a crash interrupted
    std::int64_t disks_lost = 0;     ///< lost disks that were not empty
    std::int64_t held_by_pause = 0;  ///< messages, timeouts and starts queued at a paused node
    /// Events that were queued at a busy node, or that took processing time. Each counts once.
    std::int64_t held_by_load = 0;
    std::int64_t timers_on_odd_clocks = 0;  ///< timers set on a clock that drifts
};

}  // namespace electionlab
