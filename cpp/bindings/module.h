// The functions that define the parts of the Python module. Each has its own source file.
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
void bind_policy(pybind11::module_& m);
void bind_program(pybind11::module_& m);
void bind_math(pybind11::module_& m);
void bind_scenario(pybind11::module_& m);
void bind_session(pybind11::module_& m);
void bind_values(pybind11::module_& m);

/// The C++ side of a Python `Event` object. The names of the event's message and timer are looked
/// up in the protocol's `description` on demand.
struct BoundEvent {
    Event event;
    const Description* description;
    NodeLabels labels;
    /// A weak reference to the cluster, whose trace tells what the node did, or None. The trace may
    /// hold another event at this step if the cluster has gone back more than `rewinds` times.
    pybind11::object cluster = pybind11::none();
    std::int64_t rewinds = 0;
};

BoundEvent bound_event(const Event& event, const Cluster& cluster);

/// Makes `Class.__new__(Class)` raise TypeError instead of returning an uninitialised object. Pass
/// this function to `custom_type_setup` when binding a class that has no constructor.
inline void forbid_construction(PyHeapTypeObject* heap_type) {
    heap_type->ht_type.tp_new = [](PyTypeObject* type, PyObject*, PyObject*) -> PyObject* {
        PyErr_Format(PyExc_TypeError, "%s: only a cluster can create these objects", type->tp_name);
        return nullptr;
    };
}

}  // namespace electionlab::bindings
