// Models the nodes' clocks for the checker. It ages the timestamps in node states and messages (see
// `Clocks`), and detects handlers that depend on more than the age of a timestamp.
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

    /// Whether a timestamp stands for "never". It allows for offsets that were added to
    /// `Instant::never()`.
    static bool is_never(Instant t) { return t.ns >= Instant::never().ns / 2; }

    /// Applies one tick to a node's state, which makes each of its timestamps one clock step older.
    void age(KeptNode& node) const;
    void age(KeptMessage& message) const {
        age(subject_.instants(message), message.owners, message.from);
    }
    /// Clamps timestamps that are older than the horizon to 0, so that equivalent states compare
    /// equal. Returns whether a tick would still change the state.
    bool settle(KeptNode& node) const;
    bool settle(KeptMessage& message) const;

    /// Reruns the handler at other clock values, and sets `reads_clock` if it behaves differently.
    /// If clock rates differ, it also records which node's clock each timestamp in `first` belongs
    /// to.
    void look_at(const Situation& situation, Outcome& first);
    /// Whether any handler has behaved differently at another clock value.
    [[nodiscard]] bool reads_clock() const { return reads_clock_; }

    /// Returns the node whose clock the i-th timestamp belongs to, or `otherwise` if none is
    /// recorded.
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
    Outcome again_;        // result of a rerun; a member so that its buffers are reused
    bool counts_ = false;  // ticks age the timestamps instead of advancing the clocks
    bool many_rates_ = false;
    bool reads_clock_ = false;
};

}  // namespace electionlab::check
