// Adds a workload to a protocol, so that its leaders do jobs and write the results to a shared
// resource.
//
// The wrapped protocol gets one more actor, the resource, and a worker in every member. The worker
// sees only its own node's view of the election. When the node becomes leader, the worker takes
// over the resource, does one job after another, and writes each result. The worker checks that the
// node leads before it starts a job and before it writes. No real program can check more than that,
// so a node that was paused, or has not yet heard of a new leader, still writes.
//
// All invariants and properties of the election are still checked.
#pragma once

#include <memory>

#include "electionlab/node/any_protocol.h"

namespace electionlab {

/// Returns the protocol `election` with a workload added. The new protocol's name is the old name
/// followed by "_with_workload". `election` must outlive the result.
std::unique_ptr<const AnyProtocol> with_workload(const AnyProtocol& election);

}  // namespace electionlab
