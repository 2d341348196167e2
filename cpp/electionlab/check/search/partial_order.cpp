#include "electionlab/check/search/partial_order.h"

#include <algorithm>
#include <bit>

#include "electionlab/core/errors.h"

namespace electionlab::check {
namespace {

// Invisible steps may produce new messages forever, so these limits stop them. That is sound,
// because the search still tries the remaining ones as ordinary steps.
constexpr std::size_t longest_chain = 3;
constexpr int max_quiet_rounds = 4;
constexpr std::int64_t max_quiet_copies = 8;

}  // namespace

QuietSteps::QuietSteps(Space& space, Space::Worker& worker, const SearchSettings& settings)
    : space_(space),
      worker_(worker),
      settings_(settings),
      keeps_(space.settings().network == NetworkKind::duplicating),
      copies_(keeps_ ? 1 : std::min(space.settings().bounds.copies.value_or(1), max_quiet_copies)) {
}

void QuietSteps::take(std::vector<std::uint32_t>& world, std::vector<Step>* taken) {
    // Nodes start in order, and nothing else can happen until the last one has started.
    if (settings_.reduction != Reduction::full || !space_.node(world, space_.actors()).started) {
        return;
    }
    world_ = world;
    taken_.clear();
    for (int round = 0; round < (keeps_ ? max_quiet_rounds : 1); ++round) {
        const std::size_t before = taken_.size();
        take_one_round();
        if (taken_.size() == before) {
            break;
        }
    }
    // Discard the result if a chain consumed a message that the bound on copies did not let it
    // replace.
    if (space_.has_messages_of(world_, world)) {
        world.swap(world_);
        if (taken != nullptr) {
            taken->insert(taken->end(), taken_.begin(), taken_.end());
        }
    }
}

void QuietSteps::take_one_round() {
    for (NodeId node = 1; node <= space_.actors(); ++node) {
        for (auto armed = space_.node(world_, node).armed; armed != 0; armed &= armed - 1) {
            const auto slot = static_cast<std::uint32_t>(std::countr_zero(armed));
            try_step({StepKind::fire, node, slot}, {InputKind::fire, slot});
        }
    }
    if (keeps_) {
        const World items = space_.items(world_);
        in_flight_.assign(items.begin(), items.end());
        for (const MessageId message : in_flight_) {
            try_delivery(message);
        }
    }
}

void QuietSteps::try_delivery(MessageId message) {
    const MessageInfo& m = space_.rules().message(message);
    if (space_.goes_out(message, m.from, world_[m.from - 1], world_, space_.used(world_))) {
        try_step({StepKind::deliver, m.to, message}, {InputKind::deliver, message});
    }
}

void QuietSteps::try_step(const Step& step, Input input) {
    const LocalInfo& local = space_.node(world_, step.node);
    if (!local.up || local.paused) {
        return;
    }
    const auto entry = space_.reactions_.find(world_[step.node - 1], input, worker_.memo);
    const Reaction& reaction = entry.known->reaction;
    if (!entry.plain || !settings_.is_quiet(space_.rules(), reaction)) {
        return;
    }
    chain_.push_back({step, entry.number});
    // Also try to deliver the messages that this step sends. That consumes nothing, because the
    // chain can send them again.
    if (!keeps_ && chain_.size() < longest_chain) {
        for (const MessageId message : reaction.sends) {
            try_delivery(message);
        }
    }
    for (std::int64_t i = 0; i < copies_ && adds_message(reaction, step.node); ++i) {
        take_chain();
    }
    chain_.pop_back();
}

bool QuietSteps::adds_message(const Reaction& reaction, NodeId sender) const {
    const World items = space_.items(world_);
    return std::any_of(reaction.sends.begin(), reaction.sends.end(), [&](MessageId message) {
        return std::count(items.begin(), items.end(), message) < copies_ &&
               space_.goes_out(message, sender, reaction.after, world_, space_.used(world_));
    });
}

void QuietSteps::take_chain() {
    for (const Transition& transition : chain_) {
        next_.clear();
        space_.build(world_, transition, next_);
        world_.swap(next_);
        taken_.push_back(transition.step);
    }
}

Path without_needless(Space& space, std::vector<Step> steps, std::vector<bool> optional) {
    for (;;) {
        Path path = follow(space, steps);
        EL_ASSERT(path.steps.size() == steps.size());
        for (auto i = std::ssize(steps) - 1; i >= 0; --i) {
            if (!optional[i]) {
                continue;
            }
            const std::vector<Step> rest(steps.begin() + i + 1, steps.end());
            if (follow(space, rest, path.worlds[i]).steps.size() == rest.size()) {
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
