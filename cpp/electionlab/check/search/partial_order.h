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

/// Takes the invisible steps of a state, which are the steps that only send messages and change no
/// node. This class is not thread-safe, so each thread needs its own instance.
class PartialOrderReduction {
 public:
    PartialOrderReduction(Space& space, Space::Worker& worker, const SearchSettings& settings);

    /// Applies to `state` the steps that change no node but put more messages in flight. Appends
    /// those steps to `taken` unless it is null. Every message that was in flight is still in
    /// flight afterwards.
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
    // The reduction stops sending a message once this many copies of it are in flight.
    const std::int64_t copies_;
    // The sequence of steps being tried. Each step after the first delivers a message that the
    // previous step sends.
    std::vector<Transition> chain_;
    std::vector<Step> taken_;
    std::vector<std::uint32_t> state_, next_, in_flight_;
};

/// Returns the run along `steps`, leaving out each optional step that no later step depends on.
Path without_unneeded_steps(Space& space, std::vector<Step> steps, std::vector<bool> optional);

}  // namespace electionlab::check
