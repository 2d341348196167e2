// Python bindings for a debugger session. The clusters that a session works on are owned by Python
// objects.
#include <memory>

#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include "electionlab/debugger/goals.h"
#include "electionlab/debugger/session.h"

#include "cluster_guard.h"
#include "convert.h"
#include "module.h"

namespace py = pybind11;

// pybind11's smart holders need a deleter that can be copied, which a `Holder` does not have.
template <>
struct py::detail::move_only_holder_caster_unique_ptr_with_smart_holder_support_enabled<
    electionlab::debugger::Session> : std::false_type {};

namespace electionlab::bindings {
namespace {

// Returns a shared pointer to the C++ cluster inside the Python object `cluster`. The pointer keeps
// that Python object alive.
std::shared_ptr<Cluster> shared_cluster(const py::object& cluster, const Tracked& list) {
    return {std::make_shared<Tracked>(cluster, list), &cluster.cast<Cluster&>()};
}

py::object object_of(Cluster& cluster) {
    return py::cast(&cluster, py::return_value_policy::reference);
}

auto make_session(const py::object& first, const py::dict& options) {
    const References references;
    const Tracked& list = references.list();
    debugger::Host host;
    host.fork = [&list](Cluster& cluster) {
        return between_events(
            cluster, [&] { return shared_cluster(object_of(cluster).attr("fork")(), list); });
    };
    host.observe = [](Cluster& cluster, const Event& event) {
        between_events(cluster, [&] {
            return object_of(cluster).attr("_notify")(bound_event(event, cluster));
        });
    };
    return hold(std::make_unique<debugger::Session>(
                    shared_cluster(first, list), from_python(options, "options"), std::move(host)),
                references.object);
}

py::object answer_request(debugger::Session& session, const py::dict& request) {
    const Value given = from_python(request, "request");
    for (const debugger::Branch& branch : session.branches()) {
        if (branch.cluster->use != Cluster::Use::idle) {
            invalid("cluster", "a running cluster", "must finish its run first");
        }
        complete_snapshots(*branch.cluster);
    }
    const ClusterGuard guard(*session.branch().cluster);
    return to_python(session.answer(given));
}

}  // namespace

void bind_session(py::module_& m) {
    using debugger::Session;
    const auto setup = [](PyHeapTypeObject* type) {
        forbid_construction(type);
        report_references<Session>(type);
    };
    py::class_<Session, Holder<Session>>(
        m, "Session", py::custom_type_setup(setup),
        "The debugger's session. Use electionlab.debugger.Session instead.")
        .def("answer", &answer_request, py::arg("request"), "Carries out a request of the page.")
        .def_property_readonly("current", &Session::current, "The index of the current branch.")
        .def(
            "clusters",
            [](const Session& session) {
                py::list clusters;
                for (const debugger::Branch& branch : session.branches()) {
                    clusters.append(object_of(*branch.cluster));
                }
                return clusters;
            },
            "The cluster of each branch.");
    m.def("make_session", &make_session, py::arg("cluster"), py::arg("options"),
          "Starts a session on an electionlab.Cluster that records.");
    m.attr("session_actions") = debugger::allowed_actions();
    m.def(
        "homework_goals", [] { return py::dict(to_python(homework::goals())); },
        "The goals that a homework task can set, by name.");
    m.def(
        "judge_homework",
        [](Cluster& cluster, const py::dict& task) {
            const Value given = from_python(task, "task");
            const ClusterGuard guard(cluster);
            return py::list(to_python(homework::judge(cluster, given)));
        },
        py::arg("cluster"), py::arg("task"),
        "Judges a run against a task's goals and rules. See electionlab.classroom.Task.judge.");
}

}  // namespace electionlab::bindings
