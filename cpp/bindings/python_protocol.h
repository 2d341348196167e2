// Adapts a protocol written in Python to the interface that the engine uses for every protocol.
//
// The Python method `_handle` processes one input on a copy of the node's state. It returns the new
// state and the effects as plain tuples, and this adapter converts them to C++ types. States and
// messages are never changed in place, so copies of a node can safely share them. Every call needs
// the GIL, so a cluster that runs a Python protocol holds the GIL throughout the run.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include <pybind11/pybind11.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/node/any_protocol.h"
#include "electionlab/sim/cluster.h"

#include "convert.h"
#include "references.h"

namespace electionlab::bindings {

/// Wraps a Python object so that the engine can treat it as a value. Two wrappers are compared with
/// Python's `==`. For hashing and printing, the object is converted to plain data.
class Object {
 public:
    Object() = default;
    Object(pybind11::object object, const Tracked& list) : held_(std::move(object), list) {}

    [[nodiscard]] pybind11::object get() const {
        return held_.object ? held_.object : pybind11::object(pybind11::none());
    }
    [[nodiscard]] Value to_value() const;
    [[nodiscard]] std::uint64_t hash() const;
    friend bool operator==(const Object& a, const Object& b) { return a.get().equal(b.get()); }

 private:
    Tracked held_;
};

struct PythonMessage {
    std::int32_t kind = 0;
    Object fields;  ///< the message's fields as a Python dict

    [[nodiscard]] Value to_value() const { return fields.to_value(); }

    friend bool operator==(const PythonMessage&, const PythonMessage&) = default;
};

/// The protocol that a caller selected, either by its name or as a Python object.
struct ChosenProtocol {
    CatalogEntry entry;
    /// The `References` of a protocol that is written in Python, and null for any other.
    pybind11::object references{};
};

/// Returns copies of a Python protocol's node state, under the keys "disk", "durable" and "memory".
/// If the cluster has a workload, these are the election protocol's parts.
pybind11::dict python_state(const Cluster& cluster, NodeId node);

/// Returns the Python object that the value of a history variable holds, or None for null.
pybind11::object python_history(const void* history);

/// Returns the protocol that `protocol` refers to. The argument is either the name of a protocol or
/// an `electionlab.UserProtocol`. Any other object throws `InvalidArgument`.
ChosenProtocol choose_protocol(const pybind11::object& protocol);

}  // namespace electionlab::bindings

namespace electionlab {

template <>
struct MessageTraits<bindings::PythonMessage> {
    static std::size_t kind(const bindings::PythonMessage& m) {
        return static_cast<std::size_t>(m.kind);
    }
    static Value to_value(const bindings::PythonMessage& m) { return m.to_value(); }
    static std::uint64_t hash(const bindings::PythonMessage& m) {
        return mix64(m.fields.hash() + static_cast<std::uint64_t>(m.kind));
    }
    template <class Sink>
    static void encode(const bindings::PythonMessage& m, Sink& sink) {
        encode_any(m.to_value(), sink);
    }
};

}  // namespace electionlab
