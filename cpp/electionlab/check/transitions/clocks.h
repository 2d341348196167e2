// Models the nodes' clocks for the checker. To let time pass, the model makes the timestamps in
// node states and messages older (see `Clocks`). That is sound only if handlers use nothing but the
// age of a timestamp, so the model also detects handlers that break this rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/transitions/handlers.h"
#include "electionlab/check/transitions/protocol_instance.h"

namespace electionlab::check {

class ClockModel {
 public:
    ClockModel(const ProtocolInstance& instance, Handlers& handlers);

    /// Whether a timestamp stands for "never". Any very large value counts, because a protocol may
    /// have added an offset to `Instant::never()`.
    static bool is_never(Instant t) { return t.ns >= Instant::never().ns / 2; }

    /// Lets one tick pass for a node. Each timestamp in its state becomes older by the time that
    /// the clock advances in a tick.
    void age(LocalState& node) const;
    void age(InFlightMessage& message) const {
        age(instance_.instants(message), message.owners, message.from);
    }
    /// Replaces each timestamp that is too old to track by 0, so that equivalent states compare
    /// equal. The maximum tracked age is called the horizon (see `Clocks`). Returns whether a clock
    /// tick would still change the state.
    bool clamp(LocalState& node) const;
    bool clamp(InFlightMessage& message) const;

    /// Tests whether a handler depends on the value of the clock. It reruns the handler at other
    /// clock values and compares each result with the original outcome, `first`. If they differ,
    /// `reads_clock` becomes true. If the clocks run at different rates, this function also records
    /// which node's clock produced each timestamp in `first`.
    void check_handler(const Invocation& invocation, Outcome& first);
    /// Whether any handler has behaved differently at another clock value.
    [[nodiscard]] bool reads_clock() const { return reads_clock_; }

    /// Returns the node whose clock produced timestamp number `i`. Returns `otherwise` if `owners`
    /// has no entry for that timestamp.
    static NodeId owner(const std::vector<NodeId>& owners, std::size_t i, NodeId otherwise) {
        return i < owners.size() ? owners[i] : otherwise;
    }

 private:
    using Instants = std::vector<Instant*>;

    void age(const Instants& instants, const std::vector<NodeId>& owners, NodeId otherwise) const;
    static bool clamp(const Instants& instants, std::vector<NodeId>& owners, NodeId otherwise);
    void check_timestamps(const Invocation& invocation, Outcome& first);
    [[nodiscard]] std::int64_t shift_of(NodeId node, std::int64_t by) const;
    [[nodiscard]] Outcome run_shifted(Invocation invocation, std::int64_t by);
    [[nodiscard]] Outcome run_older(Invocation invocation, int way, std::int64_t oldest);
    [[nodiscard]] bool same_when_shifted(Outcome& first, Outcome& again, std::int64_t by) const;
    bool have_shifted(const Instants& first, const Instants& again, std::vector<NodeId>& owners,
                      std::int64_t by) const;
    [[nodiscard]] bool same_when_clamped(const Outcome& first, Outcome& again) const;
    [[nodiscard]] std::int64_t count_clamped(const Invocation& invocation) const;

    const ProtocolInstance& instance_;
    Handlers& handlers_;
    // The outcome of rerunning a handler. It is a member so that its buffers are reused.
    Outcome again_;
    // Whether a tick moves the stored timestamps back instead of advancing the clocks.
    bool ages_timestamps_ = false;
    bool rates_differ_ = false;
    bool reads_clock_ = false;
};

}  // namespace electionlab::check
