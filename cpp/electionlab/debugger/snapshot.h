// The data that the debugger's page draws: facts about a run, snapshots of its state, and trace
// rows.
//
// JavaScript cannot represent integers beyond 2^53 exactly, so they are sent as strings.
#pragma once

#include <cstddef>
#include <cstdint>

#include "electionlab/core/value.h"
#include "electionlab/sim/cluster.h"

namespace electionlab::debugger {

/// The debugger's page fetches trace rows in chunks of this size.
inline constexpr std::int64_t chunk_rows = 256;

/// The facts that all branches of a run share: protocol, nodes, seed, timers and commands.
Value::Dict about(const Cluster& cluster);

/// The current state: nodes, pending events, cut links and the number of violations.
Value snapshot(Cluster& cluster);

/// Returns a patch that turns the dictionary `before` into `after`. In the patch, the entry "="
/// holds the keys to set, "-" lists the keys to remove, and "~" holds patches for nested
/// dictionaries.
Value difference(const Value& before, const Value& after);

/// Returns the trace rows in [first, last), each with the line of text that the page's log shows.
Value::List log_rows(const Trace& trace, std::int64_t first, std::int64_t last);

/// Returns a summary of a run for the page's timeline, with these keys:
/// - `rows`: the number of trace rows.
/// - `starts`: [event, ms] for the first row of each chunk.
/// - `views`: the changes of the nodes' views, as columns.
/// - `marks`: [event, ms, node, kind, action] for each new leader, violation and action.
/// - `kinds`: the kinds of message that were sent.
/// - `links`: the pairs of nodes [a, b] that exchanged messages.
Value timeline(const Trace& trace);

/// The number of trace rows up to and including those of `event`.
std::int64_t rows_through(const Trace& trace, std::int64_t event);

/// The last event that has happened by the given time.
std::int64_t event_at(const Trace& trace, Instant time);

/// The last event up to which two traces are identical.
std::int64_t last_shared_event(const Trace& one, const Trace& other);

}  // namespace electionlab::debugger
