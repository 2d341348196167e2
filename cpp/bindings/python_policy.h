// Gives Raft a timeout policy that is written in Python, or that comes from a library.
#pragma once

#include <pybind11/pybind11.h>

#include "python_protocol.h"

namespace electionlab::bindings {

/// A protocol together with its options as the engine reads them.
struct ProtocolWithOptions {
    CatalogEntry entry;
    Value options;
    /// Its `References` if the protocol calls Python and thus needs the GIL, and null otherwise.
    pybind11::object references{};
};

/// Like `choose_protocol`, but the option `timeout_policy` may be an `electionlab.TimeoutPolicy`.
/// `config` provides the labels of the nodes.
ProtocolWithOptions choose_protocol(const pybind11::object& protocol, NodeId nodes,
                                    const pybind11::dict& options, const Value& config);

}  // namespace electionlab::bindings
