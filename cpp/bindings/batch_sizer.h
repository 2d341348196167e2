// Splits a long computation of the engine into batches of about 10 to 40 ms, so that Python can
// handle Ctrl-C between two batches.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include <pybind11/pybind11.h>

#include "electionlab/sim/watchdog.h"

namespace electionlab::bindings {

class BatchSizer {
 public:
    /// Starts a batch, and returns the number of steps to run in it.
    std::int64_t begin() {
        began_ = Clock::now();
        return steps_;
    }

    /// Ends a batch, and adapts the size of the next batch to the time that this one took. Throws
    /// if Ctrl-C was pressed meanwhile.
    void end() {
        constexpr std::int64_t max_steps = 200'000;
        const auto took = Clock::now() - began_;
        if (took < std::chrono::milliseconds(10)) {
            steps_ = std::min(2 * steps_, max_steps);
        } else if (took > std::chrono::milliseconds(40)) {
            steps_ = std::max(steps_ / 4, std::int64_t{1});
        }
        if (PyErr_CheckSignals() != 0) {
            throw pybind11::error_already_set();
        }
        Watchdog::check_now();  // only the main thread receives signals
    }

 private:
    using Clock = std::chrono::steady_clock;
    // The number of steps in the next batch. It starts small, because one event of a large cluster
    // may take 1 ms.
    std::int64_t steps_ = 50;
    Clock::time_point began_ = Clock::now();
};

/// Ends the current batch of work and starts the next one. Between the two batches, it briefly
/// releases the GIL so that other threads can run, and calls the callback `between` if that is not
/// None. Returns the number of steps to run in the new batch.
inline std::int64_t next_batch(BatchSizer& batches, const pybind11::object& between) {
    batches.end();
    {
        const pybind11::gil_scoped_release others;
    }
    if (!between.is_none()) {
        between();
    }
    return batches.begin();
}

}  // namespace electionlab::bindings
