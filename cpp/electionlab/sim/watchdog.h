// Lets a caller stop the engine in the middle of an event.
//
// A run can normally be stopped only between events. But a single action in an untrusted file can
// touch millions of links. So a loop must call `Watchdog::poll` if a replayed file controls how
// long the loop runs.
#pragma once

#include <functional>
#include <utility>

namespace electionlab {

/// A scope guard that can interrupt long loops. While a `Watchdog` exists, long loops on its thread
/// call `check` periodically. `check` stops a loop by throwing. A cluster that was stopped in this
/// way must be discarded.
class Watchdog {
 public:
    explicit Watchdog(std::function<void()> check)
        : check_(std::move(check)), outer_(std::exchange(current_, this)) {}
    ~Watchdog() { current_ = outer_; }
    Watchdog(const Watchdog&) = delete;
    Watchdog& operator=(const Watchdog&) = delete;

    static void poll() {
        if (current_ != nullptr && ++current_->polls_ % 256 == 0) {
            current_->check_();
        }
    }

    /// Like `poll`, for a loop in which every round is long.
    static void check_now() {
        if (current_ != nullptr) {
            current_->check_();
        }
    }

 private:
    static inline thread_local Watchdog* current_ = nullptr;
    std::function<void()> check_;
    Watchdog* outer_;
    unsigned polls_ = 0;
};

}  // namespace electionlab
