// Permutes the node ids in a state or message, for symmetry reduction. Node i becomes names[i - 1].
#pragma once

#include <span>

#include "electionlab/check/transitions/subject.h"

namespace electionlab::check {

[[nodiscard]] KeptNode renamed(const Subject& subject, KeptNode node,
                               std::span<const NodeId> names);
[[nodiscard]] KeptMessage renamed(const Subject& subject, KeptMessage message,
                                  std::span<const NodeId> names);

}  // namespace electionlab::check
