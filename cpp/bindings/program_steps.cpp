#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>
#include <string_view>

#ifndef _WIN32
#include <poll.h>
#include <unistd.h>
#endif

#include "electionlab/core/fields.h"

#include "module.h"
#include "program.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

// What an exchange has achieved: how many bytes the program has got, and what it has written.
struct Exchanged {
    std::size_t sent = 0;
    std::string output;
};

// Sends a line through non-blocking pipes, and reads the answer if it comes at once. Sends nothing
// if earlier output is waiting. The program's debugging output can wait in its own pipe.
Exchanged exchange_at_once([[maybe_unused]] int to, [[maybe_unused]] int from,
                           [[maybe_unused]] std::string line) {
    Exchanged done;
#ifndef _WIN32
    // A wait shorter than the kernel's tick costs more, because a hardware timer is set for it.
    constexpr int soon_ms = 5;
    const py::gil_scoped_release others;
    pollfd output{from, POLLIN, 0};
    if (poll(&output, 1, 0) != 0) {
        return done;
    }
    line += '\n';
    done.sent = static_cast<std::size_t>(std::max<ssize_t>(0, write(to, line.data(), line.size())));
    if (done.sent == line.size() && poll(&output, 1, soon_ms) > 0) {
        char buffer[16'384];
        const ssize_t size = read(from, buffer, sizeof buffer);
        done.output.assign(buffer, static_cast<std::size_t>(std::max<ssize_t>(0, size)));
    }
#endif
    return done;
}

// Returns the key of a step, which is a hash of all requests since the process has started.
std::int64_t key_after(std::int64_t before, std::string_view line) {
    auto hash = static_cast<std::uint64_t>(before);
    for (std::size_t at = 0; at < line.size(); at += 8) {
        std::uint64_t word = 0;
        std::memcpy(&word, line.data() + at, std::min<std::size_t>(8, line.size() - at));
        hash_word(hash, word);
    }
    return static_cast<std::int64_t>(hash);
}

// The following tests are stricter than answers.py, which has the limits of the line protocol.

bool is_whole(py::handle value, long long low, long long high = 1LL << 60) {
    if (!value || !PyLong_CheckExact(value.ptr())) {
        return false;
    }
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(value.ptr(), &overflow);
    return overflow == 0 && low <= number && number <= high;
}

template <class Test>
bool all_items(py::handle dict, Test test) {
    PyObject* key = nullptr;
    PyObject* value = nullptr;
    bool all = dict && PyDict_CheckExact(dict.ptr());
    for (Py_ssize_t at = 0; all && PyDict_Next(dict.ptr(), &at, &key, &value) != 0;) {
        all = test(py::handle(key), py::handle(value));
    }
    return all;
}

template <class Test>
bool all_in_list(py::handle list, Test test, Py_ssize_t longest = 1000) {
    bool all = PyList_CheckExact(list.ptr()) && PyList_GET_SIZE(list.ptr()) <= longest;
    for (Py_ssize_t at = 0; all && at < PyList_GET_SIZE(list.ptr()); ++at) {
        all = test(py::handle(PyList_GET_ITEM(list.ptr(), at)));
    }
    return all;
}

// Whether all whole numbers in a value have 64 bits, and the value is not deeply nested.
bool is_small(py::handle value, int depth = 8) {
    const auto is_inner = [&](py::handle inner) { return depth > 0 && is_small(inner, depth - 1); };
    if (PyDict_CheckExact(value.ptr())) {
        return all_items(value, [&](py::handle, py::handle inner) { return is_inner(inner); });
    }
    if (PyList_CheckExact(value.ptr())) {
        return all_in_list(value, is_inner, PY_SSIZE_T_MAX);
    }
    using Limits = std::numeric_limits<std::int64_t>;
    return !PyLong_CheckExact(value.ptr()) || is_whole(value, Limits::min(), Limits::max());
}

// Whether a value is an object with a "value", and a whole number under `name`.
bool is_entry(py::handle entry, py::handle name, long long low) {
    return PyDict_CheckExact(entry.ptr()) && item(entry, program_names().value) &&
           is_whole(item(entry, name), low);
}

}  // namespace

const ProgramNames& program_names() {
    static const auto* const all = new ProgramNames;
    return *all;
}

StepRecord::StepRecord(NodeId nodes, std::size_t recent, py::dict judged_fields, py::tuple kinds)
    : deadline(std::numeric_limits<double>::infinity()),
      nodes_(nodes),
      judged_fields_(std::move(judged_fields)),
      kinds_(std::move(kinds)),
      step_class_(py::module_::import("electionlab.tools.test_raft.steps").attr("Step")),
      encode_(py::module_::import("msgspec.json").attr("encode")),
      decode_(py::module_::import("msgspec.json").attr("decode")),
      monotonic_(py::module_::import("time").attr("monotonic")),
      max_recent_(recent),
      drop_at_(2 * recent),
      last_(nodes + 1) {}

// The thread that has the lock may be waiting for the GIL.
std::unique_lock<std::mutex> StepRecord::locked() {
    std::unique_lock lock(mutex_, std::try_to_lock);
    if (!lock) {
        const py::gil_scoped_release others;
        lock.lock();
    }
    return lock;
}

py::object StepRecord::step(py::handle self, NodeId node, py::handle before, py::handle request) {
    const auto lock = locked();
    const py::bytes line = call_function(encode_, request);
    const std::int64_t key = key_after(
        before.is_none() ? 0 : attribute(before, program_names().key).cast<std::int64_t>(), line);
    const auto known = steps_.find(key);
    py::object step = known == steps_.end() ? py::none() : call_function(known->second);
    if (step.is_none()) {
        step = ask(self, node, key, before, request, line);
        steps_[key] = owned(PyWeakref_NewRef(step.ptr(), nullptr));
    }
    recent_.push_back(step);
    if (recent_.size() > max_recent_) {
        recent_.pop_front();
    }
    if (steps_.size() > drop_at_) {
        drop_dead_steps();
    }
    return step;
}

// Python takes over as soon as anything is unusual, and gets what has been exchanged so far.
py::object StepRecord::ask(py::handle self, NodeId node, std::int64_t key, py::handle before,
                           py::handle request, py::handle line) {
    const ProgramNames& names = program_names();
    const py::int_ id(node), number(key);
    const auto process = py::reinterpret_borrow<py::object>(item(processes, id));
    py::object begun = py::none();
    if (process && item(at, id).is(before) &&
        call_function(monotonic_).cast<double>() <
            std::min(deadline, attribute(process, names.check_at).cast<double>())) {
        // If an exception ends this function, nobody knows where the process is.
        if (PyDict_DelItem(at.ptr(), id.ptr()) != 0) {
            throw py::error_already_set();
        }
        const py::tuple pipes = attribute(process, names.pipes);
        const Exchanged done =
            exchange_at_once(pipes[0].cast<int>(), pipes[1].cast<int>(), line.cast<std::string>());
        if (const py::object answer = usual_answer(node, done.output)) {
            ++asked;
            py::setattr(process, names.request, line);
            py::object step = call_function(step_class_, number, before, id, request, answer);
            at[id] = step;
            return step;
        }
        begun = py::make_tuple(done.sent, py::bytes(done.output));
    }
    return call(self, names._new_step, number, before, id, request, begun);
}

// Returns the answer if the output is exactly one line with a usual answer, and null otherwise.
py::object StepRecord::usual_answer(NodeId node, const std::string& output) {
    auto& [last_output, last_answer] = last_[node];
    if (output == last_output) {
        return last_answer;
    }
    if (output.find('\n') + 1 != output.size()) {
        return {};
    }
    py::object answer;
    try {
        answer = call_function(decode_, py::bytes(output));
    } catch (const py::error_already_set& error) {
        if (!error.matches(PyExc_Exception)) {
            throw;
        }
    }
    if (!is_usual(answer, node)) {
        return {};
    }
    last_output = output;
    return last_answer = answer;
}

bool StepRecord::is_usual(py::handle answer, NodeId node) const {
    const ProgramNames& names = program_names();
    const auto is_applied = [&](py::handle entry) {
        return is_entry(entry, names.index, 1) && PyDict_Size(entry.ptr()) == 2;
    };
    const auto is_usual_field = [&](py::handle key, py::handle value) {
        const std::string_view name = text_in(key);
        if (name == "role") {
            const std::string_view role = text_in(value);
            return role == "follower" || role == "candidate" || role == "leader";
        }
        if (name == "term" || name == "last_log_index" || name == "commit_index") {
            return is_whole(value, 0);
        }
        if (name == "leader") {
            return value.is_none() || is_whole(value, 1, nodes_);
        }
        if (name == "wake_ms") {
            return value.is_none() || is_whole(value, 0, 1LL << 39) ||
                   (PyFloat_Check(value.ptr()) && std::abs(value.cast<double>()) < 1e12);
        }
        if (name == "send") {
            return all_in_list(value, [&](py::handle sent) { return is_usual_send(sent, node); });
        }
        return name == "store" || (name == "apply" && all_in_list(value, is_applied));
    };
    return all_items(answer, is_usual_field) && item(answer, names.role) &&
           item(answer, names.term) && is_small(answer);
}

bool StepRecord::is_usual_send(py::handle sent, NodeId node) const {
    const ProgramNames& names = program_names();
    const auto is_usual_field = [&](py::handle name, py::handle value) {
        const py::handle type = item(judged_fields_, name);
        if (type && type.ptr() != reinterpret_cast<PyObject*>(Py_TYPE(value.ptr()))) {
            return false;
        }
        if (type && PyList_CheckExact(value.ptr())) {
            return all_in_list(value, [&](py::handle one) { return is_entry(one, names.term, 0); });
        }
        return !type || PyBool_Check(value.ptr()) || is_whole(value, 0);
    };
    if (!PyDict_CheckExact(sent.ptr()) || PyDict_Size(sent.ptr()) != 2) {
        return false;
    }
    const py::handle to = item(sent, names.to), message = item(sent, names.message);
    return is_whole(to, 1, nodes_) && !is_whole(to, node, node) &&
           all_items(message, is_usual_field) && item(message, names.term) &&
           item(message, names.kind) &&
           PySequence_Contains(kinds_.ptr(), item(message, names.kind).ptr()) == 1;
}

void StepRecord::forget() {
    const auto lock = locked();
    recent_.clear();
    drop_dead_steps();
}

void StepRecord::drop_dead_steps() {
    std::erase_if(steps_, [](const auto& step) { return call_function(step.second).is_none(); });
    drop_at_ = 2 * std::max(max_recent_, steps_.size());
}

void bind_program(py::module_& m) {
    m.def(
        "exchange_at_once",
        [](int to, int from, const py::bytes& line) {
            const Exchanged done = exchange_at_once(to, from, line);
            return std::pair(done.sent, py::bytes(done.output));
        },
        py::arg("stdin"), py::arg("stdout"), py::arg("line"),
        "Sends a line and a newline to a program, unless earlier output is waiting. Returns the "
        "number of bytes sent, and the output that has come at once.");
    py::class_<StepRecord>(m, "StepRecord",
                           "The base of electionlab.tools.test_raft.replicas.Replicas.")
        .def(py::init<NodeId, std::size_t, py::dict, py::tuple>(), py::arg("nodes"),
             py::arg("recent"), py::arg("judged_fields"), py::arg("kinds"))
        .def("forget", &StepRecord::forget,
             "Drops the steps that no cluster needs. Keeping them slows the garbage collector.")
        .def("_is_usual", &StepRecord::is_usual, py::arg("answer"), py::arg("node"))
        .def_readonly("_processes", &StepRecord::processes)
        .def_readonly("_at", &StepRecord::at)
        .def_readwrite("asked", &StepRecord::asked)
        .def_readwrite("deadline", &StepRecord::deadline);
}

}  // namespace electionlab::bindings
