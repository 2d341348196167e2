// A protocol written in Python: the engine sees no difference.
//
// The Python object's method `_handle` runs one input on copies of the state and returns new state
// and effects as plain tuples; nothing here decides anything. States and messages are shared
// references to objects that are never changed in place, so copying a node is cheap and safe.
// Every call needs the interpreter's lock, which a cluster of such a protocol therefore keeps.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include <pybind11/pybind11.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/node/any_protocol.h"
#include "electionlab/sim/cluster.h"

#include "convert.h"

namespace electionlab::bindings {

/// A Python object as a value: compared with ==, hashed and printed by its plain form.
class Object {
 public:
    Object() = default;
    explicit Object(pybind11::object object) : object_(std::move(object)) {}

    [[nodiscard]] pybind11::object get() const {
        return object_ ? object_ : pybind11::object(pybind11::none());
    }
    [[nodiscard]] Value to_value() const;
    [[nodiscard]] std::uint64_t hash() const;
    friend bool operator==(const Object& a, const Object& b) { return a.get().equal(b.get()); }

 private:
    pybind11::object object_;
};

struct PythonMessage {
    std::int32_t kind = 0;
    Object fields;  ///< a dict

    [[nodiscard]] Value to_value() const { return fields.to_value(); }

    friend bool operator==(const PythonMessage&, const PythonMessage&) = default;
};

/// What a user named or wrote.
struct ChosenProtocol {
    std::shared_ptr<const AnyProtocol> in_python;  ///< one written in Python; whatever is made of
                                                   ///< it keeps it alive
    CatalogEntry entry;
};

/// What a protocol in Python keeps of a node, by part, as copies.
pybind11::dict python_state(const NodeState& state);

/// By its name, or an `electionlab.UserProtocol`; `InvalidArgument` for anything else.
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
