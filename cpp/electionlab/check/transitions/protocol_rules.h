// The rules of any protocol, read off its handlers.
#pragma once

#include <memory>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/node/any_protocol.h"

namespace electionlab::check {

/// `options` must be validated, and the commands checked.
std::unique_ptr<Rules> make_protocol_rules(const AnyProtocol& protocol,
                                           std::shared_ptr<const void> options, NodeId members,
                                           RulesRequest request);

}  // namespace electionlab::check
