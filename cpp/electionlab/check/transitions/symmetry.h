// Permutes the node ids in a state or message, for symmetry reduction. Node i becomes names[i - 1].
#pragma once

#include <span>

#include "electionlab/check/transitions/protocol_instance.h"

namespace electionlab::check {

[[nodiscard]] LocalState permuted(const ProtocolInstance& instance, LocalState node,
                                  std::span<const NodeId> names);
[[nodiscard]] InFlightMessage permuted(const ProtocolInstance& instance, InFlightMessage message,
                                       std::span<const NodeId> names);

}  // namespace electionlab::check
