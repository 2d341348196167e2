// Runs a protocol's handlers for the checker. Each handler works on a copy of the node's state, so
// the same call can be repeated.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "electionlab/check/transitions/protocol_instance.h"
#include "electionlab/check/transitions/rules.h"
#include "electionlab/core/random.h"

namespace electionlab::check {

/// The arguments of one handler call: a node's state and the input that it receives.
struct Invocation {
    LocalState node{};
    std::optional<InFlightMessage> message{};  ///< set if the input is a delivery
    Input input{};

    /// Whether the input runs a handler of the protocol. Crashes, pauses and resumes do not.
    [[nodiscard]] bool is_handled() const {
        return input.kind != InputKind::crash && input.kind != InputKind::pause &&
               input.kind != InputKind::resume;
    }
};

/// The result of one handler call: the node's new state, its messages and its timer changes.
struct Outcome {
    LocalState after{};
    std::vector<InFlightMessage> sends{};
    std::vector<TimerChange> timers{};
    std::uint64_t broken = 0;  ///< one bit for each node invariant that was violated
    std::uint64_t draws = 0;   ///< number of random draws that the handler made
};

class Handlers {
 public:
    Handlers(const ProtocolInstance& instance, std::vector<GivenCommand> commands);

    /// Runs the handler with the node's clock advanced by `clock_offset`. Passing the same
    /// `outcome` again reuses its buffers.
    void run(const Invocation& invocation, Outcome& outcome, Duration clock_offset = {});
    [[nodiscard]] Outcome run(const Invocation& invocation, Duration clock_offset = {}) {
        Outcome outcome;
        run(invocation, outcome, clock_offset);
        return outcome;
    }
    /// Whether two outcomes have equal node states, messages and timer changes. The timers'
    /// durations are compared only if time is modelled.
    [[nodiscard]] bool same(const Outcome& a, const Outcome& b) const;

    /// The number of values that are explored for each random draw, or 0 if draws are not explored.
    [[nodiscard]] std::uint32_t draw_choices() const { return choices_; }
    /// Whether the handler used randomness that the checker does not explore.
    [[nodiscard]] bool has_unexplored_draws(Invocation invocation, const Outcome& first);

 private:
    [[nodiscard]] RandomStream stream(const LocalState& node, std::uint32_t choice) const;
    [[nodiscard]] std::uint64_t draws_made(const LocalState& node) const;
    void crash(LocalState& node) const;
    void call(const Invocation& invocation, LocalState& node, const ContextBase& context);
    void finish(const View& before, Outcome& outcome);
    void take_sends(Outcome& outcome) const;

    const ProtocolInstance& instance_;
    const AnyProtocol& protocol_;
    std::vector<GivenCommand> commands_;
    std::unique_ptr<EffectBuffer> effects_;
    std::uint32_t choices_ = 0;
};

}  // namespace electionlab::check
