// Conversions between the engine's `Value` and Python objects.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <pybind11/numpy.h>
#include <pybind11/pybind11.h>

#include "electionlab/core/node_labels.h"
#include "electionlab/core/value.h"

namespace electionlab::bindings {

/// Converts a value to None, bool, int, float, str, list or dict.
pybind11::object to_python(const Value& value);

/// Like the above, but node ids become labels, and `no_node` becomes None.
pybind11::object to_python(const Value& value, const NodeLabels& labels);

/// Converts a Python object to a `Value`. The object may be None, a bool, a number, a string, a
/// list, a dict, a tuple, a set or a NumPy value. A set becomes a sorted list, and a `Leader` or
/// `Node` becomes its label. Any other type throws an `InvalidArgument` (ValueError in Python) that
/// mentions `name`.
Value from_python(pybind11::handle object, const std::string& name);

/// Throws `InvalidArgument` if writing `object` out in full would take too long, because it is
/// nested too deeply or holds the same lists again and again. `from_python` includes this check.
void check_size(pybind11::handle object, const std::string& name);

/// Returns a read-only NumPy array that points at `data` without copying it. The array holds a
/// reference to `owner`, which keeps the memory alive.
template <class T>
pybind11::array view_array(const T* data, std::size_t size, std::shared_ptr<const void> owner) {
    auto* kept = new std::shared_ptr<const void>(std::move(owner));
    const pybind11::capsule base(
        kept, [](void* p) { delete static_cast<std::shared_ptr<const void>*>(p); });
    pybind11::array_t<T> array(static_cast<pybind11::ssize_t>(size), data, base);
    pybind11::detail::array_proxy(array.ptr())->flags &=
        ~pybind11::detail::npy_api::NPY_ARRAY_WRITEABLE_;
    return array;
}

}  // namespace electionlab::bindings
