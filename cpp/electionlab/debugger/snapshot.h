// The data that the debugger's page draws: facts about a run, snapshots of its state, and trace
// rows.
//
// The data refers to nodes by id, with 0 for no node. Only the protocol's own fields (of a message,
// a disk or a memory) and sentences hold labels, because the page shows them as they are.
//
// JavaScript cannot represent integers beyond 2^53 exactly, so such integers are sent as strings.
#pragma once

#include <cstddef>
#include <cstdint>

#include "electionlab/core/value.h"
#include "electionlab/node/display.h"
#include "electionlab/sim/cluster.h"

namespace electionlab::debugger {

/// The debugger's page fetches trace rows in chunks of this size.
inline constexpr std::int64_t chunk_rows = 256;

/// Returns the facts that never change during a run, such as the protocol, the nodes' labels, the
/// topology, the seed, and the names of the timers and commands.
Value::Dict about(const Cluster& cluster);

/// Returns a copy of a request in which each label that the page received as a string, because it
/// is too large for JavaScript, is a number again.
Value with_large_labels(const Value& request, const NodeLabels& labels);

/// Returns what the protocol shows of a node (see node/display.h), under the keys `epoch_text`,
/// `values`, `votes` and `voted_for`.
Value::Dict shown_of(const Cluster& cluster, NodeId node);

/// Returns the label of a row's message. The row must have one.
MessageLabel label_of_row(const Trace& trace, const TraceRow& row);

/// The current state: nodes, pending events, cut links, the diagnosis and the number of violations.
Value snapshot(Cluster& cluster);

/// Returns a patch that turns the dictionary `before` into `after`. In the patch, the entry "="
/// holds the keys to set, "-" lists the keys to remove, and "~" holds patches for nested
/// dictionaries.
Value difference(const Value& before, const Value& after);

/// Returns the trace rows in [first, last), each with the line of text that the page's log shows.
Value::List log_rows(const Trace& trace, std::int64_t first, std::int64_t last);

/// Returns a summary of a run for the timeline on the debugger's page, with these keys:
/// - `rows`: the number of trace rows.
/// - `starts`: [event, ms] for the first trace row in each chunk of `chunk_rows` rows.
/// - `views`: every change of a node's role, leader or epoch, stored as parallel arrays.
/// - `marks`: [event, ms, node, kind, action] for each new leader, violation and action.
/// - `kinds`: the kinds of message that were sent.
/// - `links`: the pairs of nodes [a, b] that exchanged messages.
Value timeline(const Trace& trace);

/// Returns the number of trace rows that were written up to and including event number `event`.
std::int64_t rows_through(const Trace& trace, std::int64_t event);

/// Returns the number of the last event that happened at or before `time`.
std::int64_t event_at(const Trace& trace, Instant time);

/// Returns the number of the last event before the two traces diverge.
std::int64_t last_shared_event(const Trace& one, const Trace& other);

}  // namespace electionlab::debugger
