// The data that the debugger's page draws: facts about a run, single moments, and trace rows.
//
// JavaScript cannot hold whole numbers beyond 2^53 exactly, so those are turned into text.
#pragma once

#include <cstddef>
#include <cstdint>

#include "electionlab/core/value.h"
#include "electionlab/sim/cluster.h"

namespace electionlab::debugger {

/// The page fetches rows in chunks of this size.
inline constexpr std::int64_t chunk_rows = 256;

/// The facts that all branches of a run share: protocol, nodes, seed, timers and commands.
Value::Dict about(const Cluster& cluster);

/// The current state: nodes, pending events, cut links and the number of violations.
Value snapshot(Cluster& cluster);

/// The patch from one dictionary to another: "=" sets keys, "-" removes them, "~" patches them.
Value difference(const Value& before, const Value& after);

/// The rows from `first` up to but excluding `last`, each with its line for the log.
Value::List log_rows(const Trace& trace, std::int64_t first, std::int64_t last);

/// An index of a run. `rows`: their number. `starts`: [event, ms] of the first row of each chunk.
/// `views`: changes of view, as columns. `marks`: [event, ms, node, kind, action] of new leaders,
/// violations and actions. `kinds`: the message kinds sent. `links`: [a, b] that carried messages.
Value timeline(const Trace& trace);

/// The number of rows up to and including an event.
std::int64_t rows_through(const Trace& trace, std::int64_t event);

/// The last event that has happened by the given time.
std::int64_t event_at(const Trace& trace, Instant time);

/// The last event up to which two traces are identical.
std::int64_t last_shared_event(const Trace& one, const Trace& other);

}  // namespace electionlab::debugger
