// What one step of a cluster did, and what may happen next.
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

/// One step: an input that a node handled, a message lost on arrival, or an action.
struct Event {
    std::int64_t step = 0;  ///< 1 and up; 0: nothing was left to happen
    Instant at;
    RowKind kind = RowKind::start;  ///< start, deliver, drop, timer, wait, lapse or action
    std::uint8_t detail = 0;  ///< drop: `DropReason`; action: `ActionKind`; wait: `WaitReason`
    std::int8_t message_kind = -1;
    std::int8_t timer = -1;
    NodeId node = no_node;
    NodeId peer = no_node;
    std::int64_t message = -1;
    View view;  ///< of `node`, after the step

    explicit operator bool() const { return step != 0; }
};

/// Something that may happen next: a message in flight, an armed timer, a scheduled action, a
/// start; or something that waits: it has arrived, but its node is paused or busy, or it has not
/// left, because its sender is paused. What waits happens in its turn only.
struct PendingEvent {
    enum class Kind : std::uint8_t { message, timer, action, start, waiting };

    Kind kind = Kind::message;
    Instant at;  ///< when it is due, if nobody interferes; of what waits: the earliest
                 ///< moment; `Instant::never()` while a pause holds it
    WaitReason waits = WaitReason::none;  ///< why it waits
    NodeId node = no_node;                ///< receiver, or the timer's node
    NodeId peer = no_node;                ///< sender
    std::int64_t message = -1;            ///< its number, for `deliver`, `drop`, ...
    std::uint8_t copy = 0;                ///< tells those that share a number apart
    std::int8_t message_kind = -1;
    std::int8_t timer = -1;
    Instant sent;
    Value fields;  ///< the message's fields, or the action
};

/// How often each fault was asked for and how often it changed anything.
struct FaultCounts {
    std::int64_t asked[action_kinds] = {};  ///< by `ActionKind`
    std::int64_t effective[action_kinds] = {};
    std::int64_t lost = 0;  ///< messages lost by chance
    std::int64_t duplicated = 0;
    std::int64_t held_up = 0;    ///< messages delayed by reordering or retransmission
    std::int64_t overtaken = 0;  ///< messages that arrived after one sent later on their link;
                                 ///< counted once a link that reorders has carried something
    std::int64_t cut = 0;        ///< messages lost to a cut link
    std::int64_t receiver_down = 0;
    std::int64_t unsent = 0;         ///< messages that a crash kept from leaving
    std::int64_t writes_lost = 0;    ///< durable writes that a crash interrupted
    std::int64_t disks_lost = 0;     ///< disks that were lost with something on them
    std::int64_t held_by_pause = 0;  ///< arrivals, expiries and starts that came to a paused node
    std::int64_t held_by_load = 0;   ///< those that waited for a busy node or took a slow one time,
                                     ///< each once
    std::int64_t timers_on_odd_clocks = 0;  ///< timers set on a clock that drifts
};

}  // namespace electionlab
