// The partial-order reduction: steps whose order cannot matter are taken at once, in one order.
//
// A step is quiet if it leaves its node unchanged and only sends messages, like a leader's
// heartbeat. Unless it uses up a message, it cannot disable any other step or change its outcome.
// docs/guides/checker.md has the full argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/search/search.h"
#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// Each thread needs its own.
class QuietSteps {
 public:
    QuietSteps(Space& space, Space::Worker& worker, const SearchSettings& settings);

    /// Takes the quiet steps that put more messages in flight, and appends them to `taken` if
    /// given. Every message that was in flight is still in flight afterwards.
    void take(std::vector<std::uint32_t>& world, std::vector<Step>* taken = nullptr);

 private:
    void take_one_round();
    void try_delivery(MessageId message);
    void try_step(const Step& step, Input input);
    [[nodiscard]] bool adds_message(const Reaction& reaction, NodeId sender) const;
    void take_chain();

    Space& space_;
    Space::Worker& worker_;
    const SearchSettings& settings_;
    const bool keeps_;               // a message stays in flight when it arrives
    const std::int64_t copies_;      // how many copies of a message are worth having
    std::vector<Transition> chain_;  // each step delivers a message that the previous one sends
    std::vector<Step> taken_;
    std::vector<std::uint32_t> world_, next_, in_flight_;
};

/// The run along `steps`, without the optional steps that no later step depends on.
Path without_needless(Space& space, std::vector<Step> steps, std::vector<bool> optional);

}  // namespace electionlab::check
