#include "electionlab/check/search/partial_order.h"

#include <algorithm>
#include <bit>

#include "electionlab/core/errors.h"

namespace electionlab::check {
namespace {

// An invisible step sends messages but changes no node's state. The partial-order reduction takes
// such steps immediately. They could produce new messages forever, so these constants limit how
// many it takes in a row. The limits are safe, because the ordinary search still tries the
// remaining steps.
constexpr std::size_t max_chain_length = 3;
constexpr int max_invisible_rounds = 4;
constexpr std::int64_t max_invisible_copies = 8;

}  // namespace

PartialOrderReduction::PartialOrderReduction(Space& space, Space::Worker& worker,
                                             const SearchSettings& settings)
    : space_(space),
      worker_(worker),
      settings_(settings),
      keeps_delivered_(space.settings().network == NetworkKind::duplicating),
      copies_(keeps_delivered_
                  ? 1
                  : std::min(space.settings().bounds.copies.value_or(1), max_invisible_copies)) {}

void PartialOrderReduction::take(std::vector<std::uint32_t>& state, std::vector<Step>* taken) {
    // Do nothing until the last node has started. Nodes start in the order of their ids, and no
    // other step is enabled before all of them have started.
    if (settings_.reduction != Reduction::full || !space_.node(state, space_.actors()).started) {
        return;
    }
    state_ = state;
    taken_.clear();
    for (int round = 0; round < (keeps_delivered_ ? max_invisible_rounds : 1); ++round) {
        const std::size_t before = taken_.size();
        take_one_round();
        if (taken_.size() == before) {
            break;
        }
    }
    // Keep the new state only if it still has all messages of the old state, because the reduction
    // must never remove a message. A message can go missing if a step consumes it and then sends an
    // identical one. The limit on identical messages in flight may block the new copy.
    if (space_.has_messages_of(state_, state)) {
        state.swap(state_);
        if (taken != nullptr) {
            taken->insert(taken->end(), taken_.begin(), taken_.end());
        }
    }
}

void PartialOrderReduction::take_one_round() {
    for (NodeId node = 1; node <= space_.actors(); ++node) {
        for (auto armed = space_.node(state_, node).armed; armed != 0; armed &= armed - 1) {
            const auto slot = static_cast<std::uint32_t>(std::countr_zero(armed));
            try_step({StepKind::fire, node, slot}, {InputKind::fire, slot});
        }
    }
    if (keeps_delivered_) {
        const GlobalState items = space_.items(state_);
        in_flight_.assign(items.begin(), items.end());
        for (const MessageId message : in_flight_) {
            try_delivery(message);
        }
    }
}

void PartialOrderReduction::try_delivery(MessageId message) {
    const MessageInfo& m = space_.rules().message(message);
    if (space_.enters_network(message, m.from, state_[m.from - 1], state_, space_.used(state_))) {
        try_step({StepKind::deliver, m.to, message}, {InputKind::deliver, message});
    }
}

void PartialOrderReduction::try_step(const Step& step, Input input) {
    const LocalInfo& local = space_.node(state_, step.node);
    if (!local.up || local.paused) {
        return;
    }
    const auto entry = space_.reactions_.find(state_[step.node - 1], input, worker_.memo);
    const Reaction& reaction = entry.known->reaction;
    if (!entry.fast_path || !settings_.is_invisible(space_.rules(), reaction)) {
        return;
    }
    chain_.push_back({step, entry.number});
    // Also try to deliver the messages that this step sends. No later behaviour is lost, because
    // the step changes no node and can send the same messages again at any time.
    if (!keeps_delivered_ && chain_.size() < max_chain_length) {
        for (const MessageId message : reaction.sends) {
            try_delivery(message);
        }
    }
    for (std::int64_t i = 0; i < copies_ && adds_message(reaction, step.node); ++i) {
        take_chain();
    }
    chain_.pop_back();
}

bool PartialOrderReduction::adds_message(const Reaction& reaction, NodeId sender) const {
    const GlobalState items = space_.items(state_);
    return std::any_of(reaction.sends.begin(), reaction.sends.end(), [&](MessageId message) {
        return std::count(items.begin(), items.end(), message) < copies_ &&
               space_.enters_network(message, sender, reaction.after, state_, space_.used(state_));
    });
}

void PartialOrderReduction::take_chain() {
    for (const Transition& transition : chain_) {
        next_.clear();
        space_.build(state_, transition, next_);
        state_.swap(next_);
        taken_.push_back(transition.step);
    }
}

Path without_unneeded_steps(Space& space, std::vector<Step> steps, std::vector<bool> optional) {
    for (;;) {
        Path path = follow(space, steps);
        EL_ASSERT(path.steps.size() == steps.size());
        for (auto i = std::ssize(steps) - 1; i >= 0; --i) {
            if (!optional[i]) {
                continue;
            }
            const std::vector<Step> rest(steps.begin() + i + 1, steps.end());
            if (follow(space, rest, path.states[i]).steps.size() == rest.size()) {
                steps.erase(steps.begin() + i);
                optional.erase(optional.begin() + i);
            }
        }
        if (steps.size() == path.steps.size()) {
            return path;
        }
    }
}

}  // namespace electionlab::check
