// What a node does on an input: runs the protocol's handler on copies, as often as somebody asks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/check/transitions/subject.h"
#include "electionlab/core/random.h"

namespace electionlab::check {

/// A node, and what it is given.
struct Situation {
    KeptNode node{};
    std::optional<KeptMessage> message{};  ///< that is delivered
    Input input{};

    /// Whether the protocol has a say in it.
    [[nodiscard]] bool is_handled() const {
        return input.kind != InputKind::crash && input.kind != InputKind::pause &&
               input.kind != InputKind::resume;
    }
};

/// What the node did.
struct Outcome {
    KeptNode after{};
    std::vector<KeptMessage> sends{};
    std::vector<TimerChange> timers{};
    std::uint64_t broken = 0;  ///< a bit for each promise
    std::uint64_t draws = 0;   ///< that it used
};

class Handlers {
 public:
    Handlers(const Subject& subject, std::vector<GivenCommand> commands);

    /// `on`: how much more than usual the node's clock shows. An outcome that is used again keeps
    /// its memory.
    void run(const Situation& situation, Outcome& outcome, Duration on = {});
    [[nodiscard]] Outcome run(const Situation& situation, Duration on = {}) {
        Outcome outcome;
        run(situation, outcome, on);
        return outcome;
    }
    /// Whether nodes and messages are equal, and the timers set: their spans too where clocks
    /// count.
    [[nodiscard]] bool same(const Outcome& a, const Outcome& b) const;

    /// Into how many equal parts each draw by lot is divided; 0: draws are not explored.
    [[nodiscard]] std::uint32_t draw_choices() const { return choices_; }
    /// Whether the node drew in a way that is not explored.
    [[nodiscard]] bool draws_unseen(Situation situation, const Outcome& first);

 private:
    [[nodiscard]] RandomStream stream(const KeptNode& node, std::uint32_t choice) const;
    [[nodiscard]] std::uint64_t draws_made(const KeptNode& node) const;
    void crash(KeptNode& node) const;
    void call(const Situation& situation, KeptNode& node, const ContextBase& context);
    void finish(const View& before, Outcome& outcome);
    void take_sends(Outcome& outcome) const;

    const Subject& subject_;
    const AnyProtocol& protocol_;
    std::vector<GivenCommand> commands_;
    std::unique_ptr<EffectBuffer> effects_;
    std::uint32_t choices_ = 0;
};

}  // namespace electionlab::check
