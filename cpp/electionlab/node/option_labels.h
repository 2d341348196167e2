// Translates a protocol's options between the user's node labels and the engine's node ids.
//
// A user lists per-node values, such as Raft's `logs`, in the order in which the labels were given,
// or as a dictionary by label. A protocol reads them in the order of the ids.
#pragma once

#include <vector>

#include "electionlab/core/node_labels.h"
#include "electionlab/node/options.h"

namespace electionlab {

/// Returns the options `given` with ids in place of labels. Throws `InvalidArgument` for an unknown
/// label. Other mistakes are left for the protocol to report.
Value options_with_ids(const std::vector<OptionInfo>& infos, const Value& given,
                       const NodeLabels& labels, NodeId members);

/// The inverse of `options_with_ids`, for options that a protocol has accepted.
Value options_with_labels(const std::vector<OptionInfo>& infos, const Value& options,
                          const NodeLabels& labels);

}  // namespace electionlab
