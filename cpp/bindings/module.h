// The parts of the Python module, one source file for each.
#pragma once

#include <pybind11/pybind11.h>

#include "electionlab/sim/cluster.h"

namespace electionlab::bindings {

void bind_catalog(pybind11::module_& m);
void bind_check(pybind11::module_& m);
void bind_trace(pybind11::module_& m);
void bind_events(pybind11::module_& m);
void bind_cluster(pybind11::module_& m);
void bind_trials(pybind11::module_& m);
void bind_math(pybind11::module_& m);
void bind_scenario(pybind11::module_& m);
void bind_session(pybind11::module_& m);
void bind_values(pybind11::module_& m);

/// An event as Python sees it: names are looked up when they are asked for.
struct BoundEvent {
    Event event;
    const Description* description;
};

/// For `custom_type_setup` of a class without a constructor: `Class.__new__(Class)` would else give
/// an object with nothing in it.
inline void made_by_the_engine_only(PyHeapTypeObject* heap_type) {
    heap_type->ht_type.tp_new = [](PyTypeObject* type, PyObject*, PyObject*) -> PyObject* {
        PyErr_Format(PyExc_TypeError, "%s: only a cluster can create these objects", type->tp_name);
        return nullptr;
    };
}

}  // namespace electionlab::bindings
