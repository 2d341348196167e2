// Adds a workload to a protocol, so that its leaders do jobs and write the results to a shared
// resource.
//
// The workload adds one simulated node, the shared resource, and gives every member a worker. A
// worker knows only whether its own node believes that it is the leader. When the node becomes
// leader, the worker takes over the resource, does one job after another, and writes each result.
// The worker checks its node's leadership before it starts a job and before it writes. No real
// program can check more than that. A replaced leader therefore still writes if it was paused or
// has not yet heard of the new leader.
//
// All invariants and properties of the election protocol are still checked.
#pragma once

#include <memory>

#include "electionlab/node/any_protocol.h"

namespace electionlab {

/// Returns the protocol `election` with a workload added. The new protocol's name is the old name
/// followed by "_with_workload". `election` must outlive the result.
std::unique_ptr<const AnyProtocol> with_workload(const AnyProtocol& election);

}  // namespace electionlab
