#include "electionlab/check/space/successor.h"

#include <algorithm>
#include <utility>

#include "electionlab/core/errors.h"

namespace electionlab::check {

Successor::Successor(Space& space, GlobalState before, const Transition& transition,
                     std::vector<std::uint32_t>& out)
    : space_(space),
      before_(before),
      transition_(transition),
      step_(transition.step),
      out_(out),
      begin_(out.size()),
      keeps_order_(!space.deadlines_ && space.settings_.network != NetworkKind::fifo) {}

void Successor::make() {
    const bool takes =
        step_.kind == StepKind::drop_at_down || step_.kind == StepKind::lose ||
        (step_.kind == StepKind::deliver && space_.settings_.network != NetworkKind::duplicating);
    if (takes) {
        copy_without(step_.what);
    } else {
        out_.insert(out_.end(), before_.begin(), before_.end());
    }
    if (step_.kind == StepKind::duplicate) {
        put(step_.what);
    } else if (step_.kind == StepKind::tick) {
        tick();
    } else if (Space::is_handled(step_)) {
        react(space_.reactions_[transition_.reaction]);
    }
    space_.set_used(&out_[begin_], space_.used_after(space_.used(before_), transition_));
    if (!keeps_order_) {
        space_.sort_items(out_, begin_ + space_.head_);
    }
}

void Successor::react(const Reaction& reaction) {
    const NodeId node = step_.node;
    out_[begin_ + node - 1] = reaction.after;
    if (space_.settings_.drop_stale && reaction.after != before_[node - 1]) {
        remove_items(
            [&](std::uint32_t item) { return space_.is_stale(item, node, reaction.after); });
    }
    for (const MessageId m : reaction.sends) {
        if (space_.enters_network(m, node, reaction.after, before_, space_.used(before_))) {
            put(space_.sent(m));
        }
    }
    if (space_.deadlines_) {
        Deadlines& deadlines = *space_.deadlines_;
        if (step_.kind == StepKind::fire) {
            const auto fired = std::find_if(first_item(), out_.end(), [&](std::uint32_t item) {
                const Deadlines::Item& each = deadlines[item];
                return each.timer && each.node == node && each.what == step_.what;
            });
            EL_ASSERT(fired != out_.end());
            out_.erase(fired);
        }
        const bool new_life = step_.kind == StepKind::crash || step_.kind == StepKind::reboot;
        deadlines.set_timers(reaction.timers, node, new_life, out_, begin_ + space_.head_);
    }
    if (space_.settings_.per_epoch && reaction.claims) {
        const Epoch epoch = space_.rules_.local(reaction.after).view.epoch;
        out_[begin_ + space_.actors_] =
            space_.histories_.claim(before_[space_.actors_], epoch, node).history;
    }
    // The node will never restart, so drop the messages to it.
    if (step_.kind == StepKind::crash && space_.crashes_are_permanent_) {
        remove_items([&](std::uint32_t item) {
            return space_.is_message(item) &&
                   space_.rules_.message(space_.message_of(item)).to == node;
        });
    }
}

void Successor::tick() {
    for (std::size_t i = begin_; i < begin_ + space_.actors_; ++i) {
        if (space_.rules_.local(out_[i]).ages) {
            out_[i] = space_.rules_.aged(out_[i]);
        }
    }
    for (auto item = first_item(); item != out_.end(); ++item) {
        *item = space_.deadlines_->after_tick(*item);
    }
}

void Successor::copy_without(std::uint32_t item) {
    const auto head = before_.begin() + static_cast<std::ptrdiff_t>(space_.head_);
    const auto taken = std::find(head, before_.end(), item);
    EL_ASSERT(taken != before_.end());
    out_.insert(out_.end(), before_.begin(), taken);
    out_.insert(out_.end(), taken + 1, before_.end());
}

void Successor::put(std::uint32_t item) {
    if (space_.settings_.network == NetworkKind::duplicating &&
        std::find(first_item(), out_.end(), item) != out_.end()) {
        return;
    }
    if (space_.exceeds_copy_bound(GlobalState(out_).subspan(begin_ + space_.head_), item)) {
        return;
    }
    out_.push_back(item);
    if (keeps_order_) {
        const auto order = [&](std::uint32_t id) {
            return std::pair(space_.rules_.message(id).hash, id);
        };
        const auto own = order(item);
        std::uint32_t* place = &out_.back();
        for (; place != &out_[begin_ + space_.head_] && own < order(place[-1]); --place) {
            *place = place[-1];
        }
        *place = item;
    }
}

}  // namespace electionlab::check
