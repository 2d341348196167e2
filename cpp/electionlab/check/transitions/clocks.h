// What clocks do: moments that nodes and messages keep fall behind them (see `Clocks`), and a
// handler that asks more of its clock than how far back a moment is, is found out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/transitions/handlers.h"
#include "electionlab/check/transitions/subject.h"

namespace electionlab::check {

class Moments {
 public:
    Moments(const Subject& subject, Handlers& handlers);

    /// Never, as an instant in a state may say.
    static bool is_never(Instant t) { return t.ns >= Instant::never().ns / 2; }

    /// Makes it what it is after a tick.
    void age(KeptNode& node) const;
    void age(KeptMessage& message) const {
        age(subject_.instants(message), message.owners, message.from);
    }
    /// Makes it what is kept: nothing is longer ago than the horizon. Returns whether time changes
    /// it.
    bool settle(KeptNode& node) const;
    bool settle(KeptMessage& message) const;

    /// Runs the handler again at other times, to see whether it does the same; where clocks go at
    /// different rates, finds out whose clock each moment of `first` is of.
    void look_at(const Situation& situation, Outcome& first);
    /// Whether a handler did something else at another time.
    [[nodiscard]] bool reads_clock() const { return reads_clock_; }

    /// Whose clock the i-th moment is of.
    static NodeId owner(const std::vector<NodeId>& owners, std::size_t i, NodeId otherwise) {
        return i < owners.size() ? owners[i] : otherwise;
    }

 private:
    using Instants = std::vector<Instant*>;

    void age(const Instants& instants, const std::vector<NodeId>& owners, NodeId otherwise) const;
    static bool settle(const Instants& instants, std::vector<NodeId>& owners, NodeId otherwise);
    void look_at_moments(const Situation& situation, Outcome& first);
    [[nodiscard]] std::int64_t moved(NodeId node, std::int64_t by) const;
    [[nodiscard]] Outcome run_moved(Situation situation, std::int64_t by);
    [[nodiscard]] Outcome run_older(Situation situation, int way, std::int64_t oldest);
    [[nodiscard]] bool same_moved(Outcome& first, Outcome& again, std::int64_t by) const;
    bool have_moved(const Instants& first, const Instants& again, std::vector<NodeId>& owners,
                    std::int64_t by) const;
    [[nodiscard]] bool same_settled(const Outcome& first, Outcome& again) const;
    [[nodiscard]] std::int64_t count_oldest(const Situation& situation) const;

    const Subject& subject_;
    Handlers& handlers_;
    Outcome again_;        // of a second run; kept for its memory
    bool counts_ = false;  // clocks go on, and show one time whenever something happens
    bool many_rates_ = false;
    bool reads_clock_ = false;
};

}  // namespace electionlab::check
