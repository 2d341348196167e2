// Partial-order reduction. Steps whose order cannot matter are taken immediately, in one fixed
// order.
//
// A step is invisible if it leaves its node unchanged and only sends messages, like a leader's
// heartbeat. Unless it consumes a message, it cannot disable any other step or change its outcome.
// docs/guides/checker.md has the full argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/search/search.h"
#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// Takes the invisible steps of a state. It is not thread-safe, so each thread needs its own
/// instance.
class PartialOrderReduction {
 public:
    PartialOrderReduction(Space& space, Space::Worker& worker, const SearchSettings& settings);

    /// Takes the invisible steps that put more messages in flight, and appends them to `taken` if
    /// given. Every message that was in flight is still in flight afterwards.
    void take(std::vector<std::uint32_t>& state, std::vector<Step>* taken = nullptr);

 private:
    void take_one_round();
    void try_delivery(MessageId message);
    void try_step(const Step& step, Input input);
    [[nodiscard]] bool adds_message(const Reaction& reaction, NodeId sender) const;
    void take_chain();

    Space& space_;
    Space::Worker& worker_;
    const SearchSettings& settings_;
    const bool keeps_delivered_;     // delivered messages stay in flight
    const std::int64_t copies_;      // it stops sending a message at this many copies
    std::vector<Transition> chain_;  // each step delivers a message that the previous one sends
    std::vector<Step> taken_;
    std::vector<std::uint32_t> state_, next_, in_flight_;
};

/// Returns the run along `steps`, leaving out each optional step that no later step depends on.
Path without_unneeded_steps(Space& space, std::vector<Step> steps, std::vector<bool> optional);

}  // namespace electionlab::check
