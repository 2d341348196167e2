// Copies of what protocols written in Python keep and send, without Python's help.
#pragma once

#include <pybind11/pybind11.h>

namespace electionlab::bindings {

/// What `copy.deepcopy` gives for None, truth values, numbers, text, and lists, tuples, sets, dicts
/// and ordinary dataclasses of them. Null if there is anything else in `value`, or a number that a
/// state may not hold: then Python has to decide.
pybind11::object copy_plain(pybind11::handle value);

}  // namespace electionlab::bindings
