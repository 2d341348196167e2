// Python bindings for a simulated cluster: running it, injecting faults, going back in its history
// and inspecting it.
#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>

#include <pybind11/critical_section.h>
#include <pybind11/functional.h>
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>
#include <pybind11/typing.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/core/errors.h"
#include "electionlab/debugger/snapshot.h"
#include "electionlab/sim/livelock_guard.h"

#include "batch_sizer.h"
#include "cluster_guard.h"
#include "convert.h"
#include "module.h"
#include "python_policy.h"
#include "python_protocol.h"

namespace py = pybind11;

namespace electionlab::bindings {

py::object pending_list(const Cluster& cluster);

BoundEvent bound_event(const Event& event, const Cluster& cluster) {
    return {event, &cluster.description(), cluster.labels(), py::weakref(python_object(cluster)),
            cluster.rewinds()};
}

namespace {

// Wraps an event in a Python object. This is faster than `py::cast`, because the type is looked up
// only once.
py::object event_object(const Event& event, const Cluster& cluster) {
    static const py::detail::type_info* const type = py::detail::get_type_info(typeid(BoundEvent));
    return py::reinterpret_steal<py::object>(py::detail::type_caster_generic::cast(
        new BoundEvent(bound_event(event, cluster)), py::return_value_policy::take_ownership, {},
        type, nullptr, nullptr));
}

Holder<Cluster> make(const py::object& protocol, std::int64_t nodes, const py::dict& options,
                     const py::dict& config, bool record) {
    const NodeId limit = choose_protocol(protocol).entry.describe().about.max_nodes;
    if (nodes < 1 || nodes > limit) {
        invalid("nodes", std::to_string(nodes),
                "must be a whole number from 1 to " + std::to_string(limit));
    }
    const auto members = static_cast<NodeId>(nodes);
    const Value setup = from_python(config, "config");
    const ProtocolWithOptions own = choose_protocol(protocol, members, options, setup);
    return hold(own.entry.make_cluster(own.options, members, setup, record), own.references);
}

Action read_action(const Cluster& cluster, const py::dict& action) {
    return action_from_value(from_python(action, "action"), cluster.scope());
}

// Converts a node's label to its id, and throws if the cluster has no such node. The conversion
// is not left to pybind11, because its error message would list C++ signatures instead of the
// allowed values.
NodeId check_node(const Cluster& cluster, const py::handle& node, const char* name = "node") {
    return find_node(cluster, from_python(node, name), name);
}

using Labels = py::typing::List<py::typing::Union<py::int_, py::str>>;

// Returns the labels of the nodes, services apart, for which `holds` is true.
Labels labels_where(const Cluster& cluster, const std::function<bool(NodeId)>& holds) {
    Labels labels;
    for (NodeId node = 1; node <= cluster.members(); ++node) {
        if (holds(node)) {
            labels.append(to_python(cluster.labels().label(node)));
        }
    }
    return labels;
}

Instant instant_of(double ms, const char* name) {
    return Instant{} + duration_from_ms(Value(ms), name);
}

// The fields of `NewLeader`, as Python passes them.
using Awaited = std::tuple<std::int64_t, bool, NodeId>;

NewLeader new_leader_of(const Awaited& wanted) {
    return {std::get<0>(wanted), std::get<1>(wanted), std::get<2>(wanted)};
}

// Runs the cluster in short batches, so that Python can handle Ctrl-C between them. The GIL is
// normally released during a batch. It stays held if there is a `watch` callback or if the
// protocol or its timeout policy is written in Python.
bool run(Cluster& cluster, std::optional<double> until_ms, std::int64_t max_steps,
         const std::string& stop, const std::optional<py::function>& watch,
         const std::optional<py::dict>& condition, const std::optional<Awaited>& new_leader) {
    const Instant until = until_ms ? instant_of(*until_ms, "until") : Instant::never();
    const auto when = value_named<StopWhen>("stop", stop);
    if (max_steps < 0) {
        invalid("max_events", std::to_string(max_steps), "must be at least 0");
    }
    std::function<bool(const Event&)> watcher;
    if (watch) {
        watcher = [&](const Event& event) {
            return between_events(cluster, [&] {
                return py::cast<bool>(py::bool_((*watch)(event_object(event, cluster))));
            });
        };
    }
    Condition wanted;
    if (condition) {
        wanted = condition_from_value(from_python(*condition, "until"), cluster.scope(), "until");
        if (cluster.holds(wanted)) {
            return true;
        }
        watcher = [&, inner = std::move(watcher)](const Event& event) {
            return (inner && inner(event)) || cluster.holds(wanted);
        };
    }
    if (new_leader) {
        watcher = [&, inner = std::move(watcher)](const Event& event) {
            return (inner && inner(event)) ||
                   cluster.new_leader(new_leader_of(*new_leader)) != no_node;
        };
    }
    BatchSizer batches;
    const bool in_python = static_cast<bool>(python_side(cluster).references);
    LivelockGuard livelock(cluster.actors());
    while (max_steps > 0) {
        const std::int64_t before = cluster.steps();
        const std::int64_t steps = std::min(batches.begin(), max_steps);
        bool stopped = false;
        {
            const ClusterGuard guard(cluster);
            if (watch || in_python) {
                stopped = cluster.run(until, steps, when, watcher);
            } else {
                const py::gil_scoped_release release;
                stopped = cluster.run(until, steps, when, watcher);
            }
        }
        batches.end();
        const std::int64_t made = cluster.steps() - before;
        if (stopped || made < steps) {
            return stopped;
        }
        max_steps -= made;
        if (in_python) {
            livelock.count(cluster.now(), made);
        }
    }
    return false;
}

// Returns a copy of the cluster. The copy has the same Python class as the original. It is created
// with `__new__`, so `__init__` does not run.
py::object forked(const py::object& cluster) {
    const auto& original = cluster.cast<const Cluster&>();
    auto copy = hold(original.fork(), python_side(original).references);
    PyTypeObject* const type = Py_TYPE(cluster.ptr());
    const auto made =
        py::reinterpret_steal<py::object>(type->tp_new(type, py::tuple().ptr(), nullptr));
    if (!made) {
        throw py::error_already_set();
    }
    static const py::detail::type_info* const info = py::detail::get_type_info(typeid(Cluster));
    auto* const object = reinterpret_cast<py::detail::instance*>(made.ptr());
    auto place = object->get_value_and_holder(info);
    place.value_ptr() = copy.get();
    info->init_instance(object, &copy);
    return made;
}

Trace trace_copy(const Cluster& cluster) {
    BatchSizer batches;
    while (!cluster.write_trace(batches.begin())) {
        next_batch(batches, py::none());
        if (cluster.use == Cluster::Use::inside_event) {
            invalid("cluster", "a running cluster", "another thread has started running it");
        }
    }
    return cluster.trace();
}

py::list journal_list(const Cluster& cluster) {
    return to_python(journal_to_value(cluster.journal()), cluster.labels());
}

void replay(Cluster& cluster, const py::list& journal, std::int64_t last, std::int64_t end_ns,
            const py::object& between) {
    const auto entries = journal_from_value(from_python(journal, "journal"), cluster.scope());
    const ClusterGuard guard(cluster);
    BatchSizer batches;
    cluster.replay(entries, last, Instant{end_ns}, [&] {
        return between_events(cluster, [&] { return next_batch(batches, between); });
    });
}

}  // namespace

void bind_cluster(py::module_& m) {
    m.attr("NEVER_MS") = manual_delay.to_ms();
    py::class_<Cluster, Holder<Cluster>> cluster(
        m, "Cluster", py::custom_type_setup(report_references<Cluster>),
        "A simulated cluster of any protocol. The class electionlab.Cluster adds "
        "checks and conveniences; use that one.");
    cluster
        .def(
            py::init(&make), py::arg("protocol"), py::arg("nodes"), py::arg("options"),
            py::arg("config"), py::arg("record") = true,
            "A cluster at time 0.\n\nArgs:\n    protocol: Name of a protocol of the catalogue, or "
            "a protocol object written in Python.\n    nodes: How many members, 1 to the "
            "protocol's max_nodes.\n    "
            "options: The protocol's options.\n    config: Network, nodes, seed and schedule.\n    "
            "record: Keep the history, which the trace and undo need.\n\nRaises:\n    ValueError: "
            "An argument is unknown or out of range; the message names it.")
        .def(
            "_start_trial",
            [](Cluster& c, std::uint64_t trial) {
                const ClusterGuard guard(c);
                c.start_trial(trial);
            },
            py::arg("trial"),
            "Resets the cluster to run another trial of the same seed. Requires record=False.")
        .def("_forked", &forked,
             "An independent copy of the same class. Python attributes are not copied.")
        .def(
            "step",
            [](Cluster& c) -> py::typing::Optional<BoundEvent> {
                const ClusterGuard guard(c);
                const Event& event = c.step();
                return event ? event_object(event, c) : py::none();
            },
            "step(self) -> electionlab._core.Event | None\n\nRuns the next event.\n\n"
            "Returns:\n    The event, or None if no events are left.\n\nExample:\n"
            "    >>> import electionlab as el\n"
            "    >>> cluster = el.Cluster(el.Raft(3), seed=1)\n"
            "    >>> [cluster.step().kind for _ in range(5)]\n"
            "    ['start', 'start', 'start', 'timer', 'deliver']")
        .def("_run_engine", &run, py::arg("until_ms"), py::arg("max_steps"), py::arg("stop"),
             py::arg("watch"), py::arg("condition") = py::none(),
             py::arg("new_leader") = py::none(), "See electionlab.Cluster.run.")
        .def(
            "_deliver_next",
            [](Cluster& c) -> py::typing::Optional<BoundEvent> {
                const ClusterGuard guard(c);
                const Event* event = c.deliver_next();
                return event != nullptr ? event_object(*event, c) : py::none();
            },
            "Runs one event of electionlab.Cluster.deliver_all. Returns None if there are no more.")
        .def(
            "act",
            [](Cluster& c, const py::dict& action) {
                const Action read = read_action(c, action);
                const ClusterGuard guard(c);
                return bound_event(c.apply(read), c);
            },
            py::arg("action"),
            "Applies an action to the cluster now, such as a fault, a message, a timer or a "
            "schedule.\n\n"
            "Args:\n    action: A dictionary such as {'action': 'crash', 'node': 3}.\n\n"
            "Returns:\n    The event, which is one step of the run.\n\n"
            "Raises:\n    ValueError: The action is unknown, out of range, or refers to a message "
            "or timer that does not exist. The cluster is unchanged.")
        .def(
            "_starts_node_before",
            [](Cluster& c, const py::dict& action) {
                return c.starts_node_before(read_action(c, action));
            },
            py::arg("action"), "Whether `act` would first let a node start.")
        .def_property_readonly("_rewinds", &Cluster::rewinds,
                               "How often the cluster has gone back.")
        .def(
            "_act_after",
            [](Cluster& c, double ms, const py::dict& action) {
                const ClusterGuard guard(c);
                if (ms > 0) {
                    c.run(c.now() + duration_from_ms(ms, "ms"), 1000, StopWhen::never, {});
                }
                c.apply(read_action(c, action));
                return python_history(c.history_variable());
            },
            py::arg("ms"), py::arg("action"),
            "Runs for a moment, applies an action, and returns the history variable. One call is "
            "much cheaper than three.")
        .def(
            "_peek_trace",
            [](const Cluster& c, const std::optional<py::dict>& action) {
                if (!action) {
                    return c.peek(nullptr);
                }
                const Action read = read_action(c, *action);
                return c.peek(&read);
            },
            py::arg("action") = py::none(),
            "The trace that the next event or the action would produce. The cluster is unchanged.")
        .def(
            "seek",
            [](Cluster& c, std::int64_t event) {
                if (c.use != Cluster::Use::idle) {
                    invalid("event", std::to_string(event),
                            "cannot go back while a run is in progress; end the run first");
                }
                const ClusterGuard guard(c);
                c.seek(event);
            },
            py::arg("event"),
            "Goes to the state right after an event of this run, backwards or forwards.\n\nArgs:\n"
            "    event: Its number; 0 is the start.\n\nRaises:\n    ValueError: The run has no "
            "such "
            "event, or is not recorded.")
        .def(
            "_pending_events", [](const Cluster& c) { return pending_list(c); },
            "All pending events, in the order in which they are due.")
        .def(
            "_node_fields",
            [](const Cluster& c, const py::object& node) {
                return to_python(c.node(check_node(c, node)), c.labels());
            },
            py::arg("node"), "A node's state as a dictionary of its fields.")
        .def(
            "_find_label",
            [](const Cluster& c, const py::object& node) {
                return to_python(c.labels().label(check_node(c, node)));
            },
            py::arg("node"), "The label of a node.")
        .def(
            "_complete_before_change",
            [](const Cluster& c, const py::object& snapshot) {
                py::list& all = python_side(c).snapshots;
                const py::scoped_critical_section lock(all);
                while (!all.empty() && all[all.size() - 1]().is_none()) {
                    all.attr("pop")();
                }
                all.append(py::weakref(py::handle(snapshot)));
            },
            py::arg("snapshot"),
            "Calls `snapshot._complete` before the next change, if the snapshot still exists.")
        .def(
            "_shown",
            [](const Cluster& c, const py::object& node) {
                return to_python(debugger::shown_of(c, check_node(c, node)), c.labels());
            },
            py::arg("node"), "What the protocol shows of a node in pictures.")
        .def(
            "_message_label",
            [](const Cluster& c, const std::string& kind, const py::object& fields,
               const py::object& receiver) {
                const Value message = from_python(fields, "fields");
                const MessageLabel label =
                    label_of(c.description().display, kind, {&message, c.labels()},
                             from_python(receiver, "receiver"));
                return py::make_tuple(label.text, enum_name(label.sign));
            },
            py::arg("kind"), py::arg("fields"), py::arg("receiver"),
            "The label and the sign of a message in flight.")
        .def(
            "_python_state",
            [](const Cluster& c, const py::object& node) {
                return python_state(c, check_node(c, node));
            },
            py::arg("node"),
            "Copies of the disk, durable disk and memory of a node whose protocol is written in "
            "Python.")
        .def(
            "_history", [](const Cluster& c) { return python_history(c.history_variable()); },
            "The history variable of a protocol that is written in Python, or None.")
        .def(
            "_view",
            [](const Cluster& c, const py::object& node) {
                const View v = c.view(check_node(c, node));
                return py::make_tuple(enum_name(v.role), to_python(c.labels().label(v.leader)),
                                      v.epoch);
            },
            py::arg("node"),
            "view(self, node: object) -> tuple\n\nA node's role, the leader it follows, and its "
            "epoch.")
        .def(
            "_is_cut",
            [](const Cluster& c, const py::object& from, const py::object& to) {
                return c.is_cut(check_node(c, from, "sender"), check_node(c, to, "receiver"));
            },
            py::arg("sender"), py::arg("receiver"),
            "is_cut(self, sender: object, receiver: object) -> bool\n\nWhether messages in this "
            "direction are lost.")
        .def(
            "_forms_quorum",
            [](const Cluster& c, const py::list& nodes) {
                std::vector<bool> given(c.actors() + 1);
                for (const py::handle node : nodes) {
                    given[check_node(c, node, "nodes")] = true;
                }
                return c.quorums().has_quorum(
                    [&](NodeId node) -> bool { return node < given.size() && given[node]; },
                    c.configuration());
            },
            py::arg("nodes"),
            "Like electionlab.Cluster.has_quorum, but a protocol without quorums counts a majority "
            "of its members, as the metrics do.")
        .def(
            "_is_voter",
            [](const Cluster& c, const py::object& node) {
                return c.quorums().is_voter(check_node(c, node), c.configuration());
            },
            py::arg("node"),
            "is_voter(self, node: object) -> bool\n\n"
            "False for a service, a non-voter, a learner and a node that is not in the current "
            "membership. True for all other members.")
        .def_property_readonly(
            "_quorum_kind", [](const Cluster& c) { return enum_name(c.quorums().kind()); },
            "What a leader needs: 'majority' (of the voters), 'custom' (another rule, such as "
            "weights), 'service' (only the protocol's services) or 'none'.")
        .def_property_readonly(
            "now", [](const Cluster& c) { return c.now().to_ms(); },
            "The simulated time in milliseconds since the start.\n\nExample:\n"
            "    >>> import electionlab as el\n"
            "    >>> cluster = el.Cluster(el.Ring(3), seed=1)\n"
            "    >>> cluster.run_for(250)\n"
            "    >>> cluster.now\n"
            "    250.0")
        .def_property_readonly(
            "_now_ns", [](const Cluster& c) { return c.now().ns; },
            "The simulated time in whole nanoseconds since the start.")
        .def_property_readonly("event_count", &Cluster::steps, "How many events have happened.")
        .def_property_readonly("_last_event", &Cluster::last_step,
                               "The last event of the recorded run. It is greater than "
                               "`event_count` after going back.")
        .def_property_readonly(
            "members",
            [](Cluster& c) {
                return labels_where(c, [&](NodeId node) { return c.monitor().is_member(node); });
            },
            "The labels of the current members, in sorted order. Services are not members, and "
            "neither are machines that have been removed or have never joined.")
        .def(
            "_services", [](const Cluster& c) { return c.scope().services; },
            "The names of the services, in the order of their ids.")
        .def(
            "_actor_kind",
            [](const Cluster& c, const py::object& node) {
                return c.actor_kind(check_node(c, node));
            },
            py::arg("node"),
            "actor_kind(self, node: object) -> str\n\nReturns 'member' for a member, or the kind "
            "of service for a service.")
        .def_property_readonly(
            "leader",
            [](const Cluster& c) -> py::typing::Union<py::int_, py::str, py::none> {
                return to_python(c.labels().label(c.leader()));
            },
            "The node that acts as leader, or None. If several nodes act as leader, this is the "
            "incumbent of docs/reference/metrics.md, or during a failover the one with the "
            "highest epoch.\n\nExample:\n"
            "    >>> import electionlab as el\n"
            "    >>> cluster = el.Cluster(el.Bully(3), seed=1)\n"
            "    >>> cluster.run_for(1000)\n"
            "    >>> cluster.leader\n"
            "    3")
        .def_property_readonly("_leader_id", &Cluster::leader,
                               "The id of `leader`, or 0 if there is none.")
        .def_property_readonly(
            "agreed", [](Cluster& c) { return c.monitor().agreed(); },
            "Whether one node acts as leader, every live node follows it, and every member has "
            "started.")
        .def_property_readonly(
            "acting_leaders",
            [](const Cluster& c) {
                return labels_where(c, [&](NodeId node) { return c.view(node).leads(); });
            },
            "The labels of the nodes that act as leader, in sorted order.\n\nExample:\n"
            "    >>> import electionlab as el\n"
            "    >>> cluster = el.Cluster(el.Bully(3), seed=1, initial_leader=3)\n"
            "    >>> _ = cluster.isolate(3), cluster.run_for(1000)\n"
            "    >>> cluster.acting_leaders\n"
            "    [2, 3]")
        .def_property_readonly(
            "live_members",
            [](Cluster& c) {
                return labels_where(c, [&](NodeId node) {
                    const Role role = c.view(node).role;
                    return role != Role::down && role != Role::paused &&
                           c.monitor().is_member(node);
                });
            },
            "The labels of the `members` that are up and not paused.")
        .def(
            "_diagnosis",
            [](const Cluster& c) { return to_python(c.labels().labelled(c.explain().to_value())); },
            "The attributes of electionlab.Cluster.diagnosis.")
        .def(
            "_epoch_text",
            [](const Cluster& c, Epoch epoch) {
                return epoch_text(c.description().about, epoch, c.labels());
            },
            py::arg("epoch"), "An epoch as a person reads it.")
        .def(
            "_own_epoch",
            [](const Cluster& c, Epoch epoch) {
                return to_python(own_epoch(c.description().about, epoch), c.labels());
            },
            py::arg("epoch"), "An epoch in the protocol's own form: a number, a Ballot or None.")
        .def(
            "_time_limit_ms", [](const Cluster& c) { return c.time_limit().to_ms(); },
            "The default limit of a wait that begins now.")
        .def(
            "_shortest_wait_ms", [](const Cluster& c) { return c.shortest_wait().to_ms(); },
            "The time after which a wait for a leader may give up.")
        .def("_seems_hopeless", &Cluster::seems_hopeless,
             "Whether no election can succeed, no action is pending, and no bug is planted.")
        .def(
            "_run_until_settled",
            [](Cluster& c, double within_ms, const py::function& advance) {
                const ClusterGuard guard(c, Cluster::Use::between_events);
                return c.run_until_settled(
                    c.now() + duration_from_ms(within_ms, "within_ms"),
                    [&](Instant until) { return advance(until.to_ms()).cast<bool>(); });
            },
            py::arg("within_ms"), py::arg("advance"), "See electionlab.Cluster.run_until_settled.")
        .def(
            "_new_leader_id",
            [](const Cluster& c, const Awaited& wanted) {
                return c.new_leader(new_leader_of(wanted));
            },
            py::arg("wanted"),
            "The leader that electionlab.Cluster.run_until_new_leader waits for, or 0.")
        .def(
            "_last_leader_change",
            [](Cluster& c) {
                const auto change = c.monitor().last_change();
                return std::tuple(change.step, change.node, change.epoch);
            },
            "The event of the last leader change or 0, and the new leader's id and epoch.")
        .def(
            "_metrics",
            [](Cluster& c) { return to_python(metrics_to_value(c.monitor(), c.now())); },
            "The metrics of the run so far, as a dictionary.")
        .def(
            "_failovers",
            [](Cluster& c) {
                return to_python(failovers_to_value(c.monitor().merged_failovers()), c.labels());
            },
            "Every loss of an acting leader and its recovery, as dictionaries.")
        .def(
            "violations",
            [](Cluster& c) {
                return to_python(violations_to_value(c.monitor().violations()), c.labels());
            },
            "Every violation of an invariant, as dictionaries.")
        .def(
            "_faults",
            [](const Cluster& c) { return to_python(faults_to_value(c.fault_counts())); },
            "How often each fault was requested and took effect.")
        .def(
            "_actions_without_effect",
            [](const Cluster& c) {
                std::int64_t count = 0;
                for (std::size_t kind = 0; kind < action_kinds; ++kind) {
                    count += c.fault_counts().asked[kind] - c.fault_counts().effective[kind];
                }
                return count;
            },
            "How many actions have had no effect so far.")
        .def(
            "_traffic", [](const Cluster& c) { return to_python(c.traffic(), c.labels()); },
            "Messages sent, delivered and dropped, by kind and by node.")
        .def("_trace_copy", &trace_copy, "A copy of the trace so far.")
        .def_property_readonly("_records", &Cluster::records, "Whether trace and history are kept.")
        .def("_fingerprint", &Cluster::fingerprint,
             "A 64-bit hash of all state that determines the rest of the run.")
        .def(
            "options", [](const Cluster& c) { return to_python(c.options()); },
            "The protocol's options, with defaults filled in.")
        .def(
            "config", [](const Cluster& c) { return to_python(c.config().to_value()); },
            "The settings for network, nodes, seed and schedule, with defaults filled in.")
        .def("_journal", &journal_list, "The actions applied to the cluster, in order.")
        .def("_replay", &replay, py::arg("journal"), py::arg("last"), py::arg("end_ns"),
             py::arg("between") = py::none(),
             "Replays a journal on a fresh cluster. Periodically calls `between`, which may "
             "inspect the cluster or raise an exception to stop the replay.");
    // Without this overload, a call with arguments would make pybind11 print the C++ signature. The
    // docstring of `step` begins with its signature, because `help` would otherwise list both.
    py::options options;
    options.disable_function_signatures();
    cluster.def("step", [](const Cluster&, const py::args& args, const py::kwargs& named) {
        const py::list given(args + py::tuple(named.attr("values")()));
        const std::string count = py::isinstance<py::int_>(given[0]) ? py::repr(given[0]) : "N";
        throw py::value_error(
            "Cluster.step runs one event and takes no arguments; to run several, write "
            "run(max_events=" +
            count + ")");
    });
}

}  // namespace electionlab::bindings
