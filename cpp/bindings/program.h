// The nodes of `electionlab.Program`, which are processes that speak the line protocol.
//
// A test makes a great many requests, so what happens for each one is in C++: program.cpp turns
// events into requests and answers into effects, and program_steps.cpp gets the answers. Python
// starts and ends the processes, takes them back in time, and explains what has gone wrong.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include <pybind11/pybind11.h>
#include <pybind11/typing.h>

#include "electionlab/node/any_protocol.h"

#include "python_calls.h"
#include "references.h"

namespace electionlab::bindings {

/// Returns the protocol for an `electionlab.Program`.
std::shared_ptr<const AnyProtocol> make_program(const Tracked& program);

/// Answers requests from the record of earlier steps, and asks the program for new ones. The steps
/// are objects of the Python class `Step`. The Python class `Replicas` derives from this one.
class StepRecord {
 public:
    /// `recent` is how many steps are kept although no cluster needs them. `judged_fields` gives
    /// the type of each field that the judge reads in a message: int, bool or list.
    StepRecord(NodeId nodes, std::size_t recent, pybind11::dict judged_fields,
               pybind11::tuple kinds);

    /// Returns the step that follows `before`, which may be None, if the node gets this request.
    /// `self` is the Python object of this record.
    pybind11::object step(pybind11::handle self, NodeId node, pybind11::handle before,
                          pybind11::handle request);
    /// Drops the steps that no cluster needs.
    void forget();
    /// Whether this is an answer to a message, a timer or a proposal that needs neither an error
    /// nor a change. It may return false for such an answer, if it is unusual.
    [[nodiscard]] bool is_usual(pybind11::handle answer, NodeId node) const;

    /// Each node's process, and the step after which it is.
    pybind11::typing::Dict<pybind11::int_, pybind11::object> processes, at;
    std::int64_t asked = 0;
    /// The value of `time.monotonic` after which the program is asked nothing more.
    double deadline;

 private:
    std::unique_lock<std::mutex> locked();
    pybind11::object ask(pybind11::handle self, NodeId node, std::int64_t key,
                         pybind11::handle before, pybind11::handle request, pybind11::handle line);
    pybind11::object usual_answer(NodeId node, const std::string& output);
    [[nodiscard]] bool is_usual_send(pybind11::handle sent, NodeId node) const;
    void drop_dead_steps();

    NodeId nodes_;
    pybind11::dict judged_fields_;
    pybind11::tuple kinds_;
    pybind11::object step_class_, encode_, decode_, monotonic_;
    /// Clusters on several threads share the processes.
    std::mutex mutex_;
    /// Weak references to all steps, by their keys.
    std::unordered_map<std::int64_t, pybind11::object> steps_;
    std::deque<pybind11::object> recent_;
    std::size_t max_recent_, drop_at_;
    /// Each node's last line with its answer, because most ticks repeat it.
    std::vector<std::pair<std::string, pybind11::object>> last_;
};

/// The names in the line protocol and in the Python classes.
struct ProgramNames {
#define EL_NAME(name) name = interned(#name)
    pybind11::str EL_NAME(op), EL_NAME(now_ms), EL_NAME(from), EL_NAME(message), EL_NAME(timer),
        EL_NAME(propose), EL_NAME(value), EL_NAME(role), EL_NAME(term), EL_NAME(leader),
        EL_NAME(last_log_index), EL_NAME(commit_index), EL_NAME(send), EL_NAME(store),
        EL_NAME(apply), EL_NAME(wake_ms), EL_NAME(tick_ms), EL_NAME(to), EL_NAME(kind),
        EL_NAME(index), EL_NAME(key), EL_NAME(before), EL_NAME(answer), EL_NAME(crash),
        EL_NAME(judges_at_once), EL_NAME(latest), EL_NAME(broken), EL_NAME(pipes),
        EL_NAME(check_at), EL_NAME(request), EL_NAME(_new_step), EL_NAME(_judge_last_step);
#undef EL_NAME
};
const ProgramNames& program_names();

}  // namespace electionlab::bindings
