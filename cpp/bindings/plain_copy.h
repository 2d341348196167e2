// A fast deep copy for the states and messages of protocols that are written in Python.
#pragma once

#include <pybind11/pybind11.h>

namespace electionlab::bindings {

/// Returns the same result as `copy.deepcopy`, but only for plain data. Plain data is None, bools,
/// numbers and strings, nested in lists, tuples, sets, dicts and ordinary dataclasses. Returns null
/// if `value` contains any other type, or a number that is not allowed in a node's state. The
/// caller then falls back to Python code.
pybind11::object copy_plain(pybind11::handle value);

}  // namespace electionlab::bindings
