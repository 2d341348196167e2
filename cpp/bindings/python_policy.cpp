#include "python_policy.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "electionlab/catalog/loaded.h"
#include "electionlab/node/timeout_policy.h"

#include "module.h"
#include "plain_copy.h"
#include "python_calls.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

py::object policy_function(const char* name) {
    return py::module_::import("electionlab.model.timeout_policy").attr(name);
}

// A node's state in a Python policy. It is null until the policy is first called for the node.
// Copies of a simulation share the object until one of them calls the policy.
struct PolicyState : Tracked {
    [[nodiscard]] EL_SMALL Value to_value() const {
        return object ? from_python(policy_function("shown_state")(object), "state") : Value();
    }
    [[nodiscard]] EL_SMALL std::uint64_t hash() const { return hash_of(to_value().to_json()); }
    friend bool operator==(const PolicyState& a, const PolicyState& b) {
        return a.to_value() == b.to_value();
    }
};

// The arguments of a policy's methods are struct sequences, because Python creates and reads those
// several times faster than objects of a bound class.
PyStructSequence_Field seen_fields[] = {
    {"kind", "What the node has observed, such as 'heartbeat' or 'refused'."},
    {"peer", "The label of the message's sender, or None."},
    {"role", "The node's role before the event."},
    {"term", "The node's term after the event."},
    {"clock_ms", "The node's own monotonic clock."},
    {"delay_ms", "How long ago the peer sent the message, or None."},
    {"label", "The node's label."},
    {"nodes", "The number of voters that the node knows."},
    {nullptr, nullptr}};
PyStructSequence_Field waiting_fields[] = {
    {"role", "'follower', 'pre_candidate' or 'candidate'."},
    {"failed_attempts", "How many of its elections have timed out since it last knew a leader."},
    {"term", "The node's term."},
    {"leader", "The label of the leader that it follows, or None."},
    {"clock_ms", "The node's own monotonic clock."},
    {"label", "The node's label."},
    {"rank", "The node's place among the sorted labels, from 1."},
    {"nodes", "The number of voters that the node knows."},
    {"random", "A uniform number between 0 and 1 from the run's seed, new at each call."},
    {nullptr, nullptr}};
PyTypeObject* seen_type = nullptr;
PyTypeObject* waiting_type = nullptr;

// Makes a struct sequence, which takes over the new references in `fields`.
template <std::size_t size>
py::object record_of(PyTypeObject* type, PyObject* const (&fields)[size]) {
    py::object record = owned(PyStructSequence_New(type));
    for (std::size_t i = 0; i < size; ++i) {
        PyStructSequence_SET_ITEM(record.ptr(), static_cast<Py_ssize_t>(i), fields[i]);
    }
    if (std::ranges::count(fields, nullptr) > 0) {
        throw py::error_already_set();
    }
    return record;
}

template <class Enum>
std::vector<py::object> interned_names_of() {
    std::vector<py::object> names;
    for (const std::string_view name : detail::value_names<Enum>) {
        names.push_back(interned(std::string(name).c_str()));
    }
    return names;
}

class PythonPolicy final : public AnyTimeoutPolicy {
 public:
    // `methods` is the result of `TimeoutPolicy._methods`.
    EL_SMALL PythonPolicy(const py::tuple& methods, NodeId nodes, const NodeLabels& labels,
                          const Tracked& list)
        : AnyTimeoutPolicy(value_type<PolicyState>(), {!methods[1].is_none(), true, true, true}),
          initial_(methods[0], list),
          observe_(methods[1], list),
          timeout_(methods[2], list) {
        for (NodeId node = no_node; node <= nodes; ++node) {
            labels_.push_back(to_python(labels.label(node)));
        }
    }

    bool observe(void* state, const Seen& seen) const override {
        const py::object result = call(
            observe_, state,
            record_of(
                seen_type,
                {item(kinds_, seen.kind), label(seen.peer), item(roles_, seen.role),
                 PyLong_FromLongLong(seen.term), PyFloat_FromDouble(seen.clock.to_ms()),
                 seen.peer == no_node ? label(no_node) : PyFloat_FromDouble(seen.delay().to_ms()),
                 label(seen.self), PyLong_FromLongLong(seen.nodes)}));
        if (result.is_none() || PyBool_Check(result.ptr())) {
            return result.ptr() == Py_True;
        }
        return policy_function("read_restart")(result).ptr() == Py_True;
    }

    bool timeout(void* state, const WaitingNode& node, TimerSpec& timer) const override {
        if (timeout_.object.is_none()) {
            return false;
        }
        const py::object result =
            call(timeout_, state,
                 record_of(waiting_type,
                           {item(roles_, node.role), PyLong_FromLongLong(node.failed_attempts),
                            PyLong_FromLongLong(node.term), label(node.leader),
                            PyFloat_FromDouble(node.clock.to_ms()), label(node.self),
                            PyLong_FromLongLong(node.self), PyLong_FromLongLong(node.nodes),
                            PyFloat_FromDouble(node.random())}));
        if (result.is_none()) {
            return false;
        }
        PyObject* const given = result.ptr();
        const bool is_pair = PyTuple_CheckExact(given) && PyTuple_GET_SIZE(given) == 2;
        timer = TimerSpec::between({plain_ms(is_pair ? PyTuple_GET_ITEM(given, 0) : given),
                                    plain_ms(is_pair ? PyTuple_GET_ITEM(given, 1) : given)});
        if (timer.min.ns <= 0 || timer.max < timer.min) {
            timer = read_timeout(result);
        }
        return true;
    }

 private:
    template <class Index>
    static PyObject* item(const std::vector<py::object>& all, Index index) {
        return all[static_cast<std::size_t>(index)].inc_ref().ptr();
    }
    // The action `set_state` can make a node follow a leader that does not exist.
    PyObject* label(NodeId node) const {
        return item(labels_, node < labels_.size() ? node : no_node);
    }

    // Converts a Python int or float that is a valid number of milliseconds. Returns 0 otherwise.
    static Duration plain_ms(PyObject* given) {
        int overflow = 0;
        const double ms = PyFloat_Check(given) ? PyFloat_AS_DOUBLE(given)
                          : PyLong_CheckExact(given)
                              ? static_cast<double>(PyLong_AsLongLongAndOverflow(given, &overflow))
                              : 0;
        return {ms > 0 && ms <= longest_duration.to_ms() ? static_cast<std::int64_t>(ms * 1e6 + 0.5)
                                                         : 0};
    }

    // Converts any other result of `timeout`, or throws.
    EL_SMALL TimerSpec read_timeout(const py::object& result) const {
        for (const auto& [object, timer] : known_) {
            if (object.is(result)) {
                return timer;
            }
        }
        const char* const name = "timeout_policy.timeout()";
        const Value value = from_python(policy_function("read_timeout")(result), name);
        const Distribution read = Distribution::from_value(value, name);
        if (value.get_if<Value::Dict>() == nullptr) {
            return TimerSpec::between({read.lowest(), read.highest()});
        }
        const TimerSpec timer =
            TimerSpec::drawn_from(distributions_.try_emplace(read.hash(), read).first->second);
        if (known_.size() < 32) {
            known_.emplace_back(result, timer);
        }
        return timer;
    }

    py::object call(const Tracked& method, void* state, const py::object& record) const {
        Tracked& own = *static_cast<PolicyState*>(state);
        if (!own.object || Py_REFCNT(own.object.ptr()) > 1) {
            const py::object& shared = own.object ? own.object : initial_.object;
            const py::object copy = copy_plain(shared);
            own = Tracked(copy ? copy : policy_function("copied_state")(shared), initial_);
        }
        return call_function(method.object, own.object, record);
    }

    Tracked initial_;
    Tracked observe_;
    Tracked timeout_;
    std::vector<py::object> labels_;  // by id, so the first is None
    std::vector<py::object> kinds_ = interned_names_of<Seen::Kind>();
    std::vector<py::object> roles_ = interned_names_of<RaftRole>();
    // The distributions that the policy has returned, by their hash. Running timers point to them.
    mutable std::map<std::uint64_t, Distribution> distributions_;
    // The first objects of the class `Delay` that the policy has returned, which cannot change.
    mutable std::vector<std::pair<py::object, TimerSpec>> known_;
};

}  // namespace

EL_SMALL ProtocolWithOptions choose_protocol(const py::object& protocol, NodeId nodes,
                                             const py::dict& options, const Value& config) {
    const ChosenProtocol chosen = choose_protocol(protocol);
    if (chosen.references) {
        return {chosen.entry, from_python(options, "options"), chosen.references};
    }
    const py::object given = options.attr("get")("timeout_policy");
    if (!py::hasattr(given, "_methods")) {
        return {chosen.entry, from_python(options, "options")};
    }
    const py::dict plain = options.attr("copy")();
    plain["timeout_policy"] = given.attr("drawn");
    const auto build = given.attr("_build").cast<std::string>();
    std::shared_ptr<const AnyTimeoutPolicy> policy;
    py::object references;
    if (build.empty()) {
        const References made;
        references = made.object;
        policy = std::make_shared<PythonPolicy>(given.attr("_methods")(), nodes,
                                                NodeLabels::from_value(config["labels"], nodes),
                                                made.list());
    } else {
        policy = make_loaded_policy(build, from_python(given.attr("_parameters")(), "parameters"));
    }
    return {CatalogEntry(chosen.entry.protocol(nodes).with_timeout_policy(policy)),
            from_python(plain, "options"), references};
}

EL_SMALL void bind_policy(py::module_& m) {
    const auto make_type = [](PyStructSequence_Desc description) {
        PyTypeObject* const type = PyStructSequence_NewType(&description);
        if (type == nullptr) {
            throw py::error_already_set();
        }
        return type;
    };
    seen_type = make_type({"electionlab.Seen", "Something that a node has observed.", seen_fields,
                           std::size(seen_fields) - 1});
    waiting_type = make_type({"electionlab.WaitingNode", "A node that sets its election timer.",
                              waiting_fields, std::size(waiting_fields) - 1});
    m.def(
        "load_timeout_policy",
        [](const std::string& path) {
            const auto [build, name] = load_timeout_policy(path);
            return py::make_tuple(build, name);
        },
        py::arg("path"),
        "Loads the timeout policy in a library. Returns the engine's name for this build, and the "
        "name of the policy's struct.");
    m.def(
        "check_timeout_policy",
        [](const std::string& build, const py::dict& parameters) {
            const auto policy = make_loaded_policy(build, from_python(parameters, "parameters"));
            return py::make_tuple(to_python(policy->parameters()), enum_name(policy->traits.drawn),
                                  policy->traits.observes);
        },
        py::arg("build"), py::arg("parameters"),
        "The parameters of a loaded policy with defaults filled in, how its ranges are drawn, and "
        "whether it defines observe.");
}

}  // namespace electionlab::bindings
