// A protocol at work: its members also do what they were elected for, on a resource.
//
// It is the protocol with one more actor, the resource, and a worker in every member. The worker
// sees its own node's view and nothing else of the election: when the node begins to lead it takes
// the resource over, then does one job after the other, each for a while, and writes each one's
// result. It looks whether the node leads before it starts a job and before it writes. That is all
// a program can do: a node that was paused, or has not heard yet, writes all the same.
//
// All of the election's promises and properties are still checked.
#pragma once

#include <memory>

#include "electionlab/node/any_protocol.h"

namespace electionlab {

/// `election` must outlive it; it is called NAME_with_workload.
std::unique_ptr<const AnyProtocol> with_workload(const AnyProtocol& election);

}  // namespace electionlab
