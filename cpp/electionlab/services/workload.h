// Adds a workload to a protocol, so that its leaders do jobs and write the results to a shared
// resource.
//
// The workload adds one simulated node, the shared resource, and gives every member a worker. When
// a member becomes leader, its worker takes over the resource, does one job after another, and
// writes each result.
//
// Before each job and each write, the worker asks its own node whether it is still the leader. As
// in a real program, the answer may be out of date. An old leader can therefore still write after
// it has been replaced, if it was paused or has not yet heard of the new leader.
//
// All invariants and properties of the election protocol are still checked.
#pragma once

#include <memory>

#include "electionlab/node/any_protocol.h"

namespace electionlab {

/// Returns the protocol `election` with a workload added. The new protocol's name is the old name
/// followed by "_with_workload". `election` must outlive the result.
std::unique_ptr<const AnyProtocol> with_workload(const AnyProtocol& election);

/// Returns the description of the protocol that `with_workload` makes. It refers to the display of
/// `election`.
std::shared_ptr<const Description> describe_with_workload(const Description& election);

/// Like the other `with_workload`, but the result owns `election`. Traces refer to a description
/// after its protocol is gone, so the caller must keep `description` for as long as they exist.
std::shared_ptr<const AnyProtocol> with_workload(std::shared_ptr<const AnyProtocol> election,
                                                 std::shared_ptr<const Description> description);

/// Returns the election protocol's part of a node's disk. Its part of the memory comes first.
const void* election_disk(const void* disk);

}  // namespace electionlab
