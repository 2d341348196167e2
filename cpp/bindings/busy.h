// Keeps Python from touching a cluster in the middle of an event.
#pragma once

#include <mutex>
#include <utility>

#include <pybind11/pybind11.h>

#include "electionlab/core/errors.h"
#include "electionlab/sim/cluster.h"

namespace electionlab {

// While a call is in progress a cluster is in between: another thread, or a handler of its own
// protocol, must not touch it. An observer may: it is called between two events.
class Busy {
 public:
    explicit Busy(Cluster& cluster, Cluster::Use use = Cluster::Use::inside_event)
        : cluster_(cluster), before_(claim(cluster, use)) {}
    ~Busy() { cluster_.use = before_; }
    Busy(const Busy&) = delete;
    Busy& operator=(const Busy&) = delete;

    [[noreturn]] static void refuse() {
        invalid("cluster", "a running cluster",
                "another thread is running it, or one of its own protocol's handlers called it");
    }

 private:
    static Cluster::Use claim(Cluster& cluster, Cluster::Use use) {
#ifdef Py_GIL_DISABLED
        // Two threads may have come past `load` below at the same moment.
        static std::mutex claims;
        const std::scoped_lock lock(claims);
        if (use == Cluster::Use::inside_event && cluster.use == use) {
            refuse();
        }
#endif
        return std::exchange(cluster.use, use);
    }

    Cluster& cluster_;
    Cluster::Use before_;
};

}  // namespace electionlab

namespace pybind11::detail {

// Every call from Python to a cluster comes through here. pybind11 would make up an object for one
// whose __init__ has not run, or failed.
template <>
struct type_caster<electionlab::Cluster> : type_caster_base<electionlab::Cluster> {
    bool load(handle source, bool convert) {
        static PyTypeObject* const cluster_type = reinterpret_cast<PyTypeObject*>(
            get_type_handle(typeid(electionlab::Cluster), true).ptr());
        auto* const object = reinterpret_cast<instance*>(source.ptr());
        const bool is_cluster = source && PyObject_TypeCheck(source.ptr(), cluster_type);
        if (is_cluster && object->simple_layout && object->simple_holder_constructed) {
            value = object->simple_value_holder[0];  // the usual one, without looking types up
        } else if (is_cluster) {
            for (const auto& part : values_and_holders(object)) {
                if (!part.holder_constructed()) {
                    electionlab::invalid("cluster", "an uninitialised cluster",
                                         "its __init__ has not run, or has failed; call "
                                         "super().__init__(...) before anything else");
                }
            }
        }
        if (value == nullptr && !type_caster_base<electionlab::Cluster>::load(source, convert)) {
            return false;
        }
        using electionlab::Cluster;
        if (value != nullptr && static_cast<Cluster*>(value)->use == Cluster::Use::inside_event) {
            electionlab::Busy::refuse();
        }
        return true;
    }
};

}  // namespace pybind11::detail
