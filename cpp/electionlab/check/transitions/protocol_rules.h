// Derives the checker's transition rules for any protocol by running its handlers.
#pragma once

#include <memory>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/node/any_protocol.h"

namespace electionlab::check {

/// Creates the checker's transition rules for a cluster of `members` nodes that run `protocol`. The
/// caller must have validated `options` and the commands in `request`.
std::unique_ptr<Rules> make_protocol_rules(const AnyProtocol& protocol,
                                           std::shared_ptr<const void> options, NodeId members,
                                           RulesRequest request);

}  // namespace electionlab::check
