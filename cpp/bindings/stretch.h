// Long work of the engine in stretches of some 10 to 40 ms, so that Ctrl-C is heard.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include <pybind11/pybind11.h>

namespace electionlab::bindings {

class Stretch {
 public:
    /// A stretch begins. Returns how many steps to make in it.
    std::int64_t begin() {
        began_ = Clock::now();
        return steps_;
    }

    /// It is over. Throws if Ctrl-C was pressed meanwhile.
    void end() {
        constexpr std::int64_t most = 200'000;
        const auto took = Clock::now() - began_;
        if (took < std::chrono::milliseconds(10)) {
            steps_ = std::min(2 * steps_, most);
        } else if (took > std::chrono::milliseconds(40)) {
            steps_ = std::max(steps_ / 4, std::int64_t{1});
        }
        if (PyErr_CheckSignals() != 0) {
            throw pybind11::error_already_set();
        }
    }

 private:
    using Clock = std::chrono::steady_clock;
    std::int64_t steps_ = 50;  // an event of a large cluster may take a millisecond
    Clock::time_point began_ = Clock::now();
};

/// Ends a stretch, lets other threads have a turn, calls `between` if it is a function, and begins
/// the next stretch.
inline std::int64_t next_stretch(Stretch& stretch, const pybind11::object& between) {
    stretch.end();
    {
        const pybind11::gil_scoped_release others;
    }
    if (!between.is_none()) {
        between();
    }
    return stretch.begin();
}

}  // namespace electionlab::bindings
