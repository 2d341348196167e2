// A fast deep copy for the states and messages of protocols that are written in Python.
#pragma once

#include <pybind11/pybind11.h>

namespace electionlab::bindings {

/// Returns the same result as `copy.deepcopy` for None, bools, numbers and strings, and for lists,
/// tuples, sets, dicts and ordinary dataclasses of them. Returns null if `value` contains another
/// type, or a number that a state may not hold. The caller then falls back to Python code.
pybind11::object copy_plain(pybind11::handle value);

}  // namespace electionlab::bindings
