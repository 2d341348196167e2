// Keeps Python code from using a cluster while the cluster is in the middle of an event.
#pragma once

#include <mutex>
#include <utility>

#include <pybind11/pybind11.h>

#include "electionlab/core/errors.h"
#include "electionlab/sim/cluster.h"

#include "references.h"

namespace electionlab {

inline pybind11::handle python_object(const Cluster& cluster) {
    static const auto* const type = pybind11::detail::get_type_info(typeid(Cluster));
    const pybind11::handle self = pybind11::detail::get_object_handle(&cluster, type);
    EL_ASSERT(self.ptr() != nullptr);
    return self;
}

inline bindings::PythonSide& python_side(const Cluster& cluster) {
    const pybind11::handle self = python_object(cluster);
    return *bindings::holder_in<bindings::Holder<Cluster>>(self.ptr())->get_deleter().side;
}

// A snapshot reads the cluster only on demand. Those that still exist must do so before it changes.
inline void complete_snapshots(const Cluster& cluster) {
    pybind11::list& snapshots = python_side(cluster).snapshots;
    if (snapshots.empty()) {
        return;
    }
    for (std::size_t i = 0; i < snapshots.size(); ++i) {
        if (const pybind11::object snapshot = snapshots[i](); !snapshot.is_none()) {
            snapshot.attr("_complete")();
        }
    }
    snapshots.clear();
}

// Marks a cluster as in use for the duration of a call. The cluster's state is inconsistent during
// an event, so other threads and the protocol's own handlers must not access it. Observer callbacks
// may access the cluster, because they are called between two events.
class ClusterGuard {
 public:
    explicit ClusterGuard(Cluster& cluster, Cluster::Use use = Cluster::Use::inside_event)
        : cluster_(cluster), before_(claim(cluster, use)) {}
    ~ClusterGuard() { cluster_.use = before_; }
    ClusterGuard(const ClusterGuard&) = delete;
    ClusterGuard& operator=(const ClusterGuard&) = delete;

    [[noreturn]] static void refuse() {
        invalid("cluster", "a running cluster",
                "another thread is running it, or one of its own protocol's handlers called it");
    }

 private:
    static Cluster::Use claim(Cluster& cluster, Cluster::Use use) {
        if (use == Cluster::Use::inside_event) {
            complete_snapshots(cluster);
        }
#ifdef Py_GIL_DISABLED
        static std::mutex claims;
        const std::scoped_lock lock(claims);
#endif
        // `type_caster::load` below has checked this, but another thread may have run since.
        if (use == Cluster::Use::inside_event && cluster.use == use) {
            refuse();
        }
        // Python may switch threads during a callback. Another thread may then read the cluster,
        // but must not change it, because the guards of two threads would not end in reverse order.
        if (cluster.use == Cluster::Use::between_events &&
            cluster.user != PyThread_get_thread_ident()) {
            refuse();
        }
        if (use == Cluster::Use::between_events) {
            cluster.user = PyThread_get_thread_ident();
        }
        return std::exchange(cluster.use, use);
    }

    Cluster& cluster_;
    Cluster::Use before_;
};

// Runs a callback that may use a running cluster, and returns its result.
auto between_events(Cluster& cluster, const auto& callback) {
    const ClusterGuard guard(cluster, Cluster::Use::between_events);
    auto result = callback();
    complete_snapshots(cluster);
    return result;
}

}  // namespace electionlab

namespace pybind11::detail {

// Converts the cluster argument of every call from Python. Unlike pybind11's default conversion,
// this one rejects a cluster that is in use. It also rejects a cluster whose `__init__` has not run
// or has failed.
template <>
struct type_caster<electionlab::Cluster> : type_caster_base<electionlab::Cluster> {
    bool load(handle source, bool convert) {
        static PyTypeObject* const cluster_type = reinterpret_cast<PyTypeObject*>(
            get_type_handle(typeid(electionlab::Cluster), true).ptr());
        auto* const object = reinterpret_cast<instance*>(source.ptr());
        const bool is_cluster = source && PyObject_TypeCheck(source.ptr(), cluster_type);
        if (is_cluster && object->simple_layout && object->simple_holder_constructed) {
            value = object->simple_value_holder[0];  // fast path without a type lookup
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
            electionlab::ClusterGuard::refuse();
        }
        return true;
    }
};

}  // namespace pybind11::detail
