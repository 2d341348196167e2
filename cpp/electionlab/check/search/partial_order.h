// Partial-order reduction. Steps whose order cannot matter are taken immediately, in one fixed
// order.
//
// A step is called invisible if it only sends messages and leaves its node unchanged. A leader's
// heartbeat is an example. An invisible step that consumes no message cannot disable another step
// or change the outcome of another step. docs/guides/checker.md has the full argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/search/search.h"
#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// Applies partial-order reduction to a state by taking its invisible steps immediately. An
/// invisible step sends messages but changes no node. This class is not thread-safe, so each thread
/// needs its own instance.
class PartialOrderReduction {
 public:
    PartialOrderReduction(Space& space, Space::Worker& worker, const SearchSettings& settings);

    /// Applies to `state` the steps that only send messages and change no node. If `taken` is not
    /// null, these steps are appended to it. All messages that were in flight stay in flight.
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
    // Whether a delivered message stays in flight, as it does in a duplicating network.
    const bool keeps_delivered_;
    // The partial-order reduction does not send a message if this many copies are already in
    // flight.
    const std::int64_t copies_;
    // The sequence of steps being tried. Each step after the first delivers a message that the
    // previous step sends.
    std::vector<Transition> chain_;
    std::vector<Step> taken_;
    std::vector<std::uint32_t> state_, next_, in_flight_;
};

/// Replays `steps` without the unneeded ones, and returns the shortened run. Step i is unneeded if
/// `optional[i]` is true and all later steps are still possible without it.
Path without_unneeded_steps(Space& space, std::vector<Step> steps, std::vector<bool> optional);

}  // namespace electionlab::check
