// Python bindings for the model checker. The search releases the GIL unless the protocol is written
// in Python.
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include <pybind11/functional.h>
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/check/check.h"
#include "electionlab/core/errors.h"

#include "convert.h"
#include "module.h"
#include "python_protocol.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

using Named = std::pair<std::string, py::function>;

// Converts global states to the tuples that Python predicates receive. Each distinct node state and
// message is converted once and then cached.
class StateConverter {
 public:
    /// `node_type` is the Python class that wraps the dictionary of a node's state.
    explicit StateConverter(py::object node_type) : node_type_(std::move(node_type)) {}

    py::object object(const check::Space& space, check::GlobalState state) {
        const NodeLabels& labels = space.rules().labels();
        py::tuple nodes(space.actors());
        for (NodeId node = 1; node <= space.actors(); ++node) {
            nodes[node - 1] = known(nodes_, state[node - 1], [&](std::uint32_t id) {
                return node_type_(to_python(space.rules().local_value(id), labels));
            });
        }
        py::list messages;
        for (const std::uint32_t item : space.items(state)) {
            if (space.is_message(item)) {
                messages.append(known(messages_, space.message_of(item), [&](std::uint32_t id) {
                    return to_python(space.rules().message_value(id), labels);
                }));
            }
        }
        return py::make_tuple(nodes, py::tuple(messages), space.partition_text(state));
    }

 private:
    using Map = std::unordered_map<std::uint32_t, py::object>;
    template <class Make>
    static py::object known(Map& map, std::uint32_t id, Make&& make) {
        const auto place = map.find(id);
        return place != map.end() ? place->second : map.emplace(id, make(id)).first->second;
    }
    py::object node_type_;
    Map nodes_, messages_;
};

class BoundReport {
 public:
    BoundReport(const Tracked& list, const py::object& protocol, std::int64_t nodes,
                const py::object& labels, const py::dict& options, const py::dict& request,
                const py::object& node_type, const std::vector<Named>& always,
                const std::vector<Named>& sometimes, const std::optional<py::function>& progress,
                const std::optional<Named>& eventually, const std::vector<Named>& between)
        : converter_(std::make_shared<StateConverter>(node_type)), failure_(py::none(), list) {
        if (nodes < 1 || nodes > 64) {
            invalid("nodes", std::to_string(nodes), "the checker takes 1 to 64 nodes");
        }
        const auto members = static_cast<NodeId>(nodes);
        const ChosenProtocol own = choose_protocol(protocol);
        const CatalogEntry& entry = own.entry;
        const bool in_python = static_cast<bool>(keep(own.references));
        const Description& description = entry.describe();
        const Value chosen = from_python(options, "options");
        const NodeLabels of_members = NodeLabels::from_value(from_python(labels, "nodes"), members);
        const auto make = [&](check::RulesRequest asked) {
            asked.labels = of_members;
            return entry.make_rules(chosen, members, asked);
        };
        const auto plain = make({});
        auto read = check::Request::from_value(from_python(request, "request"), description,
                                               members, plain->actors(), plain->labels());
        const auto add = [&](const std::vector<Named>& from, std::vector<check::Predicate>& to) {
            for (const auto& [title, function] : from) {
                to.push_back({title, predicate(function)});
            }
        };
        add(always, read.space.always);
        add(sometimes, read.search.sometimes);
        for (const auto& [title, function] : between) {
            read.space.between.push_back({title, step_predicate(function)});
        }
        if (in_python || !always.empty() || !sometimes.empty() || !between.empty()) {
            // Use one thread, because the search calls Python code, which needs the GIL and so
            // cannot run in parallel.
            read.search.threads = 1;
        }
        read.search.progress =
            [this, callback = progress ? keep(*progress) : py::handle()](const check::Progress& p) {
                const py::gil_scoped_acquire acquire;
                if (PyErr_CheckSignals() != 0) {
                    failure_.object = py::error_already_set().value();  // what the handler raised
                    by_signal_ = true;
                    return false;
                }
                const Value::Dict counts{{"states", p.states},
                                         {"transitions", p.transitions},
                                         {"handler_calls", report_->space().handler_calls()},
                                         {"comparisons", p.comparisons},
                                         {"depth", p.depth},
                                         {"frontier", p.frontier},
                                         {"bytes", p.bytes},
                                         {"seconds", p.seconds}};
                return !callback || py::cast<bool>(py::bool_(callback(to_python(counts))));
            };
        read.rules.shifts = eventually.has_value();
        auto rules = make(read.rules);
        report_ = std::make_unique<check::Report>(std::move(rules), std::move(read));
        std::optional<check::Predicate> goal;
        if (eventually) {
            goal = {eventually->first, predicate(eventually->second)};
        }
        const auto explore = [&] { goal ? report_->run_eventually(*goal) : report_->run(); };
        if (in_python) {
            explore();
        } else {
            const py::gil_scoped_release release;
            explore();
        }
        if (const auto& failure = goal ? report_->liveness().failure : report_->result().failure) {
            try {
                std::rethrow_exception(failure);
            } catch (py::error_already_set& error) {
                // A signal's handler may also run inside the progress callback or a predicate.
                // KeyboardInterrupt and SystemExit are no errors of theirs.
                by_signal_ = by_signal_ || !error.matches(PyExc_Exception);
                failure_.object = error.value();
                // The engine's copy would hide the traceback's frames from the garbage collector.
                const_cast<std::exception_ptr&>(failure) =
                    std::make_exception_ptr(std::runtime_error("an exception in Python"));
            } catch (const std::exception& error) {
                failure_.object = py::str(error.what());
            }
        }
    }

    [[nodiscard]] py::object result(bool liveness) const {
        py::dict all =
            labelled(liveness ? report_->liveness_value() : report_->to_value()).cast<py::dict>();
        all["failure"] = failure_.object;
        all["by_signal"] = by_signal_;
        if (by_signal_) {
            all["interrupted"] = true;
        }
        return all;
    }
    /// Returns the states of a run that the checker found, in order. `of` selects the run:
    /// "violation" (it breaks an invariant), "witness" (it reaches a requested condition), or the
    /// "prefix" or "cycle" of a liveness counterexample. `number` is the index of the violation or
    /// witness.
    [[nodiscard]] py::list states(std::size_t number, const std::string& of) {
        const auto& found = report_->result();
        const auto& lasso = report_->liveness().counterexample;
        const check::Path& path = of == "witness"  ? found.witnesses.at(number).path.value()
                                  : of == "prefix" ? lasso.value().prefix
                                  : of == "cycle"  ? lasso.value().cycle
                                                   : found.violations.at(number).path;
        py::list list;
        for (const auto& state : path.states) {
            list.append(converter_->object(report_->space(), state));
        }
        return list;
    }
    /// Returns the steps and states of the liveness counterexample, with its cycle repeated
    /// `rounds` times.
    [[nodiscard]] py::tuple unrolled(int rounds) {
        const check::Path path = report_->unrolled(rounds);
        py::list list;
        for (const auto& state : path.states) {
            list.append(converter_->object(report_->space(), state));
        }
        return py::make_tuple(labelled(report_->path_value(path)), list);
    }

 private:
    [[nodiscard]] py::object labelled(const Value& value) const {
        return to_python(value, report_->space().rules().labels());
    }
    // Keeps an object as long as the report. A thread can copy the result without holding the GIL.
    py::handle keep(const py::object& object) {
        return kept_.emplace_back(object, failure_).object;
    }
    std::function<bool(const check::Space&, check::GlobalState, check::GlobalState)> step_predicate(
        const py::function& function) {
        return [held = keep(function), converter = converter_](
                   const check::Space& space, check::GlobalState before, check::GlobalState after) {
            const py::gil_scoped_acquire acquire;
            return py::cast<bool>(
                py::bool_(held(converter->object(space, before), converter->object(space, after))));
        };
    }
    std::function<bool(const check::Space&, check::GlobalState)> predicate(
        const py::function& function) {
        return [held = keep(function), converter = converter_](const check::Space& space,
                                                               check::GlobalState state) {
            const py::gil_scoped_acquire acquire;
            return py::cast<bool>(py::bool_(held(converter->object(space, state))));
        };
    }

    std::shared_ptr<StateConverter> converter_;
    std::unique_ptr<check::Report> report_;
    bool by_signal_ = false;
    Tracked failure_;
    std::deque<Tracked> kept_;
};

template <class... Arguments>
Holder<BoundReport> make_report(Arguments... arguments) {
    const References references;
    return hold(std::make_unique<BoundReport>(references.list(), arguments...), references.object);
}

}  // namespace

void bind_check(py::module_& m) {
    m.def(
        "step_in_words",
        [](const py::dict& step) { return check::step_in_words(from_python(step, "step")); },
        py::arg("step"), "Describes a step of a counterexample in a sentence.");
    py::class_<BoundReport, Holder<BoundReport>>(
        m, "CheckReport", py::custom_type_setup(report_references<BoundReport>),
        "The result of a finished check; see electionlab.check.")
        .def(py::init(
                 &make_report<const py::object&, std::int64_t, const py::object&, const py::dict&,
                              const py::dict&, const py::object&, const std::vector<Named>&,
                              const std::vector<Named>&, const std::optional<py::function>&,
                              const std::optional<Named>&, const std::vector<Named>&>),
             py::arg("protocol"), py::arg("nodes"), py::arg("labels"), py::arg("options"),
             py::arg("request"), py::arg("node_type"), py::arg("always"), py::arg("sometimes"),
             py::arg("progress"), py::arg("eventually") = py::none(),
             py::arg("between") = std::vector<Named>{},
             "Runs the check.\n\n"
             "Raises:\n    ValueError: An argument is unknown or out of range; the message names "
             "it.")
        .def("result", &BoundReport::result, py::arg("liveness") = false,
             "All statistics of the check, as a dictionary.")
        .def("states", &BoundReport::states, py::arg("number"), py::arg("of") = "violation",
             "The states along a run, as (nodes, messages, partition). The run is a 'violation', a "
             "'witness', or a lasso's 'prefix' or 'cycle'.")
        .def("unrolled", &BoundReport::unrolled, py::arg("rounds"),
             "The steps and states of a lasso's prefix, followed by the given number of rounds of "
             "its cycle.");
}

}  // namespace electionlab::bindings
