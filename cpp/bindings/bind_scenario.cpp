// Python bindings that run scenario files with the same code as the C++ tests.
#include <chrono>

#include <pybind11/pybind11.h>

#include "electionlab/catalog/scenario.h"
#include "electionlab/sim/watchdog.h"

#include "batch_sizer.h"
#include "module.h"

namespace py = pybind11;

namespace electionlab::bindings {

static py::object run_watched(const py::function& work, const py::function& check) {
    auto next = std::chrono::steady_clock::now();
    const Watchdog watchdog([&] {
        if (const auto now = std::chrono::steady_clock::now(); now >= next) {
            const py::gil_scoped_acquire acquire;
            check();
            next = now + std::chrono::milliseconds(10);
        }
    });
    return work();
}

void bind_scenario(py::module_& m) {
    m.def("run_watched", &run_watched, py::arg("work"), py::arg("check"),
          "Returns work(). During long events, the engine calls check(), which may raise.");
    m.def(
        "run_scenario",
        [](const std::string& text, const py::object& between) {
            BatchSizer batches;
            return run_scenario(text, [&] { return next_batch(batches, between); });
        },
        py::arg("text"), py::arg("between") = py::none(),
        "Runs a scenario and returns its text with every output replaced by what the engine "
        "prints. The result equals the input if the scenario passes. Periodically calls `between`, "
        "which may raise an exception to stop the run.\n\n"
        "Raises:\n    ValueError: A directive is invalid; the message names its line.");
}

}  // namespace electionlab::bindings
