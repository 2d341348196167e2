// Models the nodes' clocks for the checker. When time passes, the clocks stand still and all stored
// timestamps become older instead (see `Clocks`). This works only if handlers use a timestamp's age
// and never its absolute value. The model detects handlers that break this rule.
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

    /// Lets one tick pass for a node. Every timestamp in the node's state becomes one tick older,
    /// as measured by the clock.
    void age(LocalState& node) const;
    void age(InFlightMessage& message) const {
        age(instance_.instants(message), message.owners, message.from);
    }
    /// Sets very old timestamps to 0, so that equivalent states compare equal. The age limit is
    /// called the horizon (see `Clocks`). Returns whether a clock tick would still change the
    /// state.
    bool clamp(LocalState& node) const;
    bool clamp(InFlightMessage& message) const;

    /// Tests whether a handler depends on the value of the clock. It reruns the handler at other
    /// clock values and compares each result with the original outcome, `first`. If they differ,
    /// `reads_clock` becomes true. If the clocks run at different rates, this function also records
    /// which node's clock produced each timestamp in `first`.
    void check_handler(const Invocation& invocation, Outcome& first);
    /// Whether `check_handler` has found a handler whose result depends on the clock.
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
    // If true, a tick leaves the clocks unchanged and makes the stored timestamps older instead.
    bool ages_timestamps_ = false;
    bool rates_differ_ = false;
    bool reads_clock_ = false;
};

}  // namespace electionlab::check
