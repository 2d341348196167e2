#include "electionlab/check/space/expansion.h"

#include <algorithm>
#include <bit>

namespace electionlab::check {

Expansion::Expansion(Space& space, GlobalState state, Space::Worker& worker,
                     std::vector<Transition>& out)
    : space_(space),
      worker_(worker),
      out_(out),
      state_(state),
      in_flight_(space.items(state)),
      budget_(space.settings_.budget),
      used_(space.used(state)),
      timed_(space.deadlines_.has_value()),
      keeps_delivered_(space.settings_.network == NetworkKind::duplicating),
      is_incremental_(space.settings_.network != NetworkKind::fifo && !timed_),
      time_may_pass_(timed_ && !in_flight_.empty()) {
    const SpaceSettings& settings = space.settings_;
    all_sends_enter_ = !keeps_delivered_ && !settings.drop_stale && used_.partition() == 0;
    worker.locals.resize(space.actors_);
    for (NodeId node = 1; node <= space.actors_; ++node) {
        const LocalInfo& local = space.node(state, node);
        worker.locals[node - 1] = &local;
        all_sends_enter_ =
            all_sends_enter_ && !(space.crashes_are_permanent_ && local.started && !local.up);
    }
    has_fast_path_ = is_incremental_ && all_sends_enter_ && space.hashes_.size() == 1 &&
                     !settings.bounds.messages && !worker.disables_fast_paths;
    may_fail_ = used_.allows(StepKind::crash, budget_) || used_.allows(StepKind::reboot, budget_) ||
                used_.allows(StepKind::pause, budget_) || used_.has_paused();
    space.sum_up(state, worker.sums);
}

void Expansion::run() {
    const std::size_t first = out_.size();
    if (const NodeId node = first_to_start(); node != no_node) {
        handle({StepKind::start, node}, {InputKind::start});
        return;
    }
    const bool only_arrive =
        !used_.allows(StepKind::lose, budget_) && !used_.allows(StepKind::duplicate, budget_);
    if (has_fast_path_ && only_arrive) {
        add_deliveries();
    } else {
        add_in_flight_steps();
    }
    for (NodeId node = 1; node <= space_.actors_; ++node) {
        add_node_steps(node);
    }
    add_tick();
    add_partition_steps();
    if (!space_.settings_.between.empty() && !worker_.ignores_step_predicates) {
        check_step_predicates(first);
    }
}

NodeId Expansion::first_to_start() const {
    for (NodeId node = 1; node <= space_.actors_ && space_.starts_by_step_; ++node) {
        if (!worker_.locals[node - 1]->started) {
            return node;
        }
    }
    return no_node;
}

// --- listing the enabled steps ---

// Adds the arrival of each message in flight as a step. This is the fast path, used when the fault
// budget allows no loss or duplication.
void Expansion::add_deliveries() {
    for (std::size_t k = 0; k < in_flight_.size(); ++k) {
        const std::uint32_t id = in_flight_[k];
        if (k > 0 && in_flight_[k - 1] == id) {
            // Skip this message because it is identical to the previous one. Delivering either copy
            // gives the same result.
            continue;
        }
        const NodeId to = space_.rules_.message(id).to;
        const LocalInfo& receiver = *worker_.locals[to - 1];
        if (!receiver.up) {
            add({StepKind::drop_at_down, to, id}, nullptr, space_.hashes_.message(id));
        } else if (!receiver.paused) {
            handle({StepKind::deliver, to, id}, {InputKind::deliver, id});
        }
    }
}

void Expansion::add_in_flight_steps() {
    const auto same_link = [&](std::uint32_t a, std::uint32_t b) {
        const MessageInfo& x = space_.rules_.message(a);
        const MessageInfo& y = space_.rules_.message(b);
        return x.from == y.from && x.to == y.to;
    };
    const bool in_order = space_.settings_.network == NetworkKind::fifo;
    for (std::size_t k = 0; k < in_flight_.size(); ++k) {
        const std::uint32_t item = in_flight_[k];
        const bool waits_for_another =
            k > 0 && (in_order ? same_link(in_flight_[k - 1], item) : in_flight_[k - 1] == item);
        if (!waits_for_another && (!timed_ || is_due(item))) {
            add_message_steps(item);
        }
    }
}

// Returns whether `item` is a message that may arrive now. If `item` is a timer that may fire now,
// the function adds the step that fires it, and returns false. If the item's deadline has been
// reached, the function also prevents the next clock tick.
bool Expansion::is_due(std::uint32_t item) {
    const Deadlines::Item& each = (*space_.deadlines_)[item];
    const NodeId node = each.timer ? each.node : space_.rules_.message(each.what).to;
    // Time may advance past the deadlines of a paused node, because the node handles its messages
    // and timers late.
    const bool waits = worker_.locals[node - 1]->paused;
    time_may_pass_ = time_may_pass_ && (each.max_ticks > 0 || waits);
    if (each.timer && each.min_ticks == 0 && !waits) {
        handle({StepKind::fire, node, each.what}, {InputKind::fire, each.what});
    }
    return !each.timer && each.min_ticks == 0;
}

void Expansion::add_message_steps(std::uint32_t item) {
    const MessageId message = space_.message_of(item);
    const MessageInfo& m = space_.rules_.message(message);
    const LocalInfo& receiver = *worker_.locals[m.to - 1];
    const bool is_undeliverable = !receiver.up || space_.is_cut(used_, m);
    if (!is_undeliverable && !receiver.paused) {
        handle({StepKind::deliver, m.to, item}, {InputKind::deliver, message});
    }
    if (is_undeliverable && !keeps_delivered_) {
        add({StepKind::drop_at_down, m.to, item}, nullptr, space_.item_hashes(item));
    } else if (used_.allows(StepKind::lose, budget_)) {
        add({StepKind::lose, m.to, item}, nullptr, space_.item_hashes(item));
    }
    if (!keeps_delivered_ && used_.allows(StepKind::duplicate, budget_) &&
        !exceeds_message_bound(in_flight_.size() + 1)) {
        if (space_.exceeds_copy_bound(in_flight_, item)) {
            worker_.cut_off.copies = true;
        } else {
            add({StepKind::duplicate, m.to, item}, space_.item_hashes(item));
        }
    }
}

void Expansion::add_node_steps(NodeId node) {
    const LocalInfo& local = *worker_.locals[node - 1];
    if (local.up && !local.paused) {
        for (std::uint64_t armed = timed_ ? 0 : local.armed; armed != 0; armed &= armed - 1) {
            const auto slot = static_cast<std::uint32_t>(std::countr_zero(armed));
            handle({StepKind::fire, node, slot}, {InputKind::fire, slot});
        }
        const std::vector<GivenCommand>& commands = space_.settings_.commands;
        for (std::uint32_t c = 0; c < commands.size(); ++c) {
            const NodeId to = commands[c].node;
            if ((to == no_node ? local.view.leads() : to == node) && !used_.has_given(c)) {
                handle({StepKind::command, node, c}, {InputKind::command, c});
            }
        }
    }
    if ((may_fail_ || !local.up) && node <= space_.rules_.members()) {
        add_fault_steps(node);
    }
}

void Expansion::add_fault_steps(NodeId node) {
    const LocalInfo& local = *worker_.locals[node - 1];
    const auto may = [&](StepKind step, InputKind input) {
        if (used_.allows(step, budget_)) {
            handle({step, node}, {input});
        }
    };
    if (!local.up) {
        may(StepKind::restart, InputKind::restart);
        may(StepKind::restart_empty, InputKind::restart_empty);
        return;
    }
    may(StepKind::crash, InputKind::crash);
    may(StepKind::reboot, InputKind::reboot);
    if (local.paused) {
        handle({StepKind::resume, node}, {InputKind::resume});
    } else {
        may(StepKind::pause, InputKind::pause);
    }
}

void Expansion::add_tick() {
    if (!time_may_pass_) {
        return;
    }
    const Step tick{StepKind::tick};
    const Timing& timing = *space_.settings_.timing;
    if (timing.until && timing.tick * (worker_.locals[0]->ticks + 1) > *timing.until) {
        worker_.cut_off.time = true;
        record_cut_off(tick);
        space_.hit_time_bound_ = true;
    } else {
        add(tick);
    }
}

void Expansion::add_partition_steps() {
    if (used_.partition() != 0) {
        if (budget_.heals) {
            add({StepKind::heal});
        }
    } else if (used_.allows(StepKind::partition, budget_)) {
        for (std::uint32_t number = 0; number < space_.partitions_.size(); ++number) {
            add({StepKind::partition, no_node, number});
        }
    }
}

// Evaluates the user's `between` predicates for `out_[first]` and all later transitions. Such a
// predicate compares the states before and after a step. Each violated predicate sets a bit in the
// transition's `broken` mask.
void Expansion::check_step_predicates(std::size_t first) {
    const std::vector<BetweenPredicate>& asked = space_.settings_.between;
    const std::size_t bit = space_.invariants_.size() - asked.size();
    std::vector<std::uint32_t> after;
    for (std::size_t i = first; i < out_.size(); ++i) {
        after.clear();
        space_.build(state_, out_[i], after);
        for (std::size_t k = 0; k < asked.size(); ++k) {
            out_[i].broken |= std::uint64_t{!asked[k].holds(space_, state_, after)} << (bit + k);
        }
    }
}

// --- adding a transition with its fingerprint ---

void Expansion::handle(const Step& step, Input input) {
    const Reactions::Entry& entry =
        space_.reactions_.find(state_[step.node - 1], input, worker_.memo);
    if (has_fast_path_ && entry.fast_path &&
        (!space_.settings_.bounds.copies || are_new(entry.known->reaction.sends))) {
        // Construct the transition directly in the output vector. Filling a temporary and copying
        // it is slower, because the CPU stalls when it reads the fields that it has just written.
        Transition& transition = out_.emplace_back();
        transition.step = {step.kind, step.node, step.what, step.draw};
        transition.reaction = entry.number;
        transition.fingerprint = Space::from_sum(worker_.sums[0] + entry.delta);
    } else {
        handle_fully(step, input, entry);
    }
}

bool Expansion::are_new(const std::vector<MessageId>& sends) const {
    for (std::size_t i = 0; i < sends.size(); ++i) {
        const auto earlier = sends.begin() + static_cast<std::ptrdiff_t>(i);
        if (std::find(in_flight_.begin(), in_flight_.end(), sends[i]) != in_flight_.end() ||
            std::find(sends.begin(), earlier, sends[i]) != earlier) {
            return false;
        }
    }
    return true;
}

void Expansion::handle_fully(const Step& step, Input input, const Reactions::Entry& entry) {
    const std::uint32_t choices = entry.known->reaction.choices;
    handle_once(step, 0, entry);
    for (input.choice = 1; input.choice < choices; ++input.choice) {
        handle_once(step, input.choice,
                    space_.reactions_.find(state_[step.node - 1], input, worker_.memo));
    }
}

void Expansion::handle_once(Step step, std::uint32_t choice, const Reactions::Entry& entry) {
    const Reactions::Known& known = *entry.known;
    const Reaction& reaction = known.reaction;
    step.draw = reaction.choices > 1 ? choice + 1 : 0;
    if (known.exceeds_epoch_bound && !worker_.ignores_epoch_bound) {
        worker_.cut_off.epoch = true;
        record_cut_off(step);
        return;
    }
    if (known.is_election && !used_.allows_election(*space_.settings_.bounds.elections)) {
        worker_.cut_off.elections = true;
        record_cut_off(step);
        return;
    }
    worker_.added.clear();
    worker_.dropped.clear();
    drop(step, reaction);
    const std::size_t gone =
        is_incremental_ ? worker_.dropped.size() : step.kind == StepKind::deliver;
    if (!reaction.sends.empty() &&
        exceeds_message_bound(in_flight_.size() + reaction.sends.size() - gone)) {
        record_cut_off(step);
        return;
    }
    Transition transition{step, entry.number, known.is_election, 0, known.broken};
    if (space_.settings_.per_epoch && reaction.claims) {
        const std::uint32_t before = state_[space_.actors_];
        const auto claim = space_.histories_.claim(
            before, space_.rules_.local(reaction.after).view.epoch, step.node);
        transition.broken |= std::uint64_t{!claim.is_alone} << space_.per_epoch_bit_;
        worker_.added.push_back(space_.histories_.hashes(claim.history));
        worker_.dropped.push_back(space_.histories_.hashes(before));
    }
    finish(transition, known.delta.data());
}

void Expansion::add(const Step& step, const std::uint64_t* more, const std::uint64_t* less) {
    worker_.added.assign(more != nullptr, more);
    worker_.dropped.assign(less != nullptr, less);
    Transition transition{step};
    finish(transition, nullptr);
}

void Expansion::finish(Transition& transition, const std::uint64_t* delta) {
    if (!worker_.needs_fingerprints) {
        transition.fingerprint = 0;
    } else if (is_incremental_ && !worker_.disables_fast_paths) {
        transition.fingerprint = fingerprint_after(transition, delta);
    } else {
        worker_.scratch.clear();
        space_.build(state_, transition, worker_.scratch);
        transition.fingerprint = space_.fingerprint(worker_.scratch, worker_);
    }
    out_.push_back(transition);
}

std::uint64_t Expansion::fingerprint_after(const Transition& transition,
                                           const std::uint64_t* delta) const {
    const BudgetUsed then = space_.used_after(used_, transition);
    const std::uint64_t also = then == used_ ? 0 : then.hash() - used_.hash();
    std::uint64_t lowest = ~std::uint64_t{0};
    for (std::size_t i = 0; i < worker_.sums.size(); ++i) {
        std::uint64_t sum = worker_.sums[i] + also + (delta != nullptr ? delta[i] : 0);
        for (const std::uint64_t* hashes : worker_.added) {
            sum += hashes[i];
        }
        for (const std::uint64_t* hashes : worker_.dropped) {
            sum -= hashes[i];
        }
        lowest = std::min(lowest, sum);
    }
    return Space::from_sum(lowest);
}

// --- messages that leave the network or never enter it (must match successor.cpp) ---

void Expansion::drop(const Step& step, const Reaction& reaction) {
    const std::vector<MessageId>& sends = reaction.sends;
    if (!is_incremental_) {
        const auto is_too_many = [&](MessageId m) {
            return space_.exceeds_copy_bound(in_flight_, space_.sent(m));
        };
        worker_.cut_off.copies =
            worker_.cut_off.copies || (space_.settings_.bounds.copies &&
                                       std::any_of(sends.begin(), sends.end(), is_too_many));
        return;
    }
    const bool is_taken = step.kind == StepKind::deliver && !keeps_delivered_;
    if (is_taken) {
        worker_.dropped.push_back(space_.hashes_.message(step.what));
    }
    if (all_sends_enter_ && !space_.settings_.bounds.copies && step.kind != StepKind::crash) {
        return;
    }
    if (crashes_permanently(step) ||
        (space_.settings_.drop_stale && reaction.after != state_[step.node - 1])) {
        drop_from_flight(step, reaction.after, is_taken);
    }
    for (std::size_t i = 0; i < sends.size(); ++i) {
        if (!space_.enters_network(sends[i], step.node, reaction.after, state_, used_) ||
            !adds_copy(step, reaction, i, is_taken)) {
            worker_.dropped.push_back(space_.hashes_.message(sends[i]));
        }
    }
}

// Drops messages that are in flight to `step.node`. If that node crashes permanently, all messages
// to it are dropped. Otherwise a message is dropped only if it is stale, which means that it can
// have no effect on the node's new state `after`.
void Expansion::drop_from_flight(const Step& step, LocalId after, bool is_taken) {
    for (const MessageId id : in_flight_) {
        if (is_taken && id == step.what) {
            // Skip the delivered copy of the message, because the caller has already dropped it.
            is_taken = false;
        } else if (space_.rules_.message(id).to == step.node &&
                   (crashes_permanently(step) || space_.is_stale(id, step.node, after))) {
            worker_.dropped.push_back(space_.hashes_.message(id));
        }
    }
}

// Whether sending `reaction.sends[send]` adds a copy of that message to the network. It does not if
// the number of copies in flight is already at its limit. In a `duplicating` network, the limit is
// one copy.
bool Expansion::adds_copy(const Step& step, const Reaction& reaction, std::size_t send,
                          bool is_taken) {
    const auto& limit = space_.settings_.bounds.copies;
    if (!keeps_delivered_ && !limit) {
        return true;
    }
    const MessageId m = reaction.sends[send];
    const auto earlier = reaction.sends.begin() + static_cast<std::ptrdiff_t>(send);
    const std::ptrdiff_t copies = std::count(in_flight_.begin(), in_flight_.end(), m) -
                                  (is_taken && step.what == m) +
                                  std::count(reaction.sends.begin(), earlier, m);
    if (limit && copies >= *limit) {
        worker_.cut_off.copies = true;
        return false;
    }
    return !(keeps_delivered_ && copies > 0);
}

// --- bounds ---

bool Expansion::exceeds_message_bound(std::size_t messages_then) {
    const auto& limit = space_.settings_.bounds.messages;
    const bool exceeded = limit && messages_then > static_cast<std::uint64_t>(*limit);
    worker_.cut_off.messages = worker_.cut_off.messages || exceeded;
    return exceeded;
}

void Expansion::record_cut_off(const Step& step) {
    if (worker_.cut_steps != nullptr) {
        worker_.cut_steps->push_back(step);
    }
}

}  // namespace electionlab::check
