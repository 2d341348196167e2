#include "electionlab/check/space/space.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "electionlab/check/space/expansion.h"
#include "electionlab/check/space/successor.h"
#include "electionlab/core/errors.h"
#include "electionlab/node/election_safety.h"

namespace electionlab::check {
namespace {

// Returns `settings` with a clock rate for every member and service. A missing rate is filled in so
// that the clock runs at the speed of real time.
SpaceSettings complete(SpaceSettings settings, NodeId actors) {
    if (settings.timing) {
        settings.timing->step.resize(actors, settings.timing->tick);
    }
    return settings;
}

EL_HOT void add_hashes(std::vector<std::uint64_t>& sums, const std::uint64_t* hashes) {
    for (std::uint64_t& sum : sums) {
        sum += *hashes++;
    }
}

}  // namespace

Space::Space(Rules& rules, SpaceSettings settings)
    : rules_(rules),
      settings_(complete(std::move(settings), rules.actors())),
      actors_(rules.actors()),
      head_(rules.actors() + 3),
      crashes_are_permanent_(settings_.budget.restarts == 0 && settings_.budget.lost_disks == 0),
      partitions_(settings_.budget, actors_),
      hashes_(rules, settings_.symmetry, settings_.pinned),
      histories_(hashes_.names()),
      reactions_(rules, hashes_, name_invariants(rules.description(), settings_, invariants_)) {
    per_epoch_bit_ = static_cast<std::size_t>(std::popcount(settings_.node_invariants));
    if (settings_.timing) {
        deadlines_.emplace(rules, *settings_.timing);
    }
}

// Appends the names of the checked invariants to `names`, and returns the checks to apply after
// each handler call. Name i corresponds to bit i in a mask of violated invariants. The invariants
// of single nodes come first. They are followed by "one leader per epoch", the invariants of global
// states, and the predicates on steps (`between`).
Reactions::Checks Space::name_invariants(const Description& protocol, const SpaceSettings& settings,
                                         std::vector<std::string>& names) {
    Reactions::Checks checks;
    checks.per_epoch = settings.per_epoch;
    checks.max_epoch = settings.bounds.epoch;
    checks.elections = settings.bounds.elections.has_value();
    for (std::size_t i = 0; i < protocol.invariants.size(); ++i) {
        const bool is_checked = (settings.node_invariants >> i & 1) != 0;
        checks.node_invariant_bits.push_back(is_checked ? static_cast<std::uint32_t>(names.size())
                                                        : Reactions::not_checked);
        if (is_checked) {
            names.push_back(protocol.invariants[i]);
        }
    }
    if (settings.per_epoch) {
        names.emplace_back(one_leader_per_epoch);
    }
    for (std::size_t i = 0; i < protocol.properties.size(); ++i) {
        if ((settings.properties >> i & 1) != 0) {
            names.push_back(protocol.properties[i]);
        }
    }
    if (settings.at_a_time) {
        names.emplace_back(one_leader_at_a_time);
    }
    for (const Predicate& predicate : settings.always) {
        names.push_back(predicate.name);
    }
    for (const BetweenPredicate& predicate : settings.between) {
        names.push_back(predicate.name);
    }
    if (names.size() > 64) {
        invalid("invariants", std::to_string(names.size()), "must be at most 64");
    }
    if (settings.commands.size() > BudgetUsed::max_commands) {
        invalid("commands", std::to_string(settings.commands.size()),
                "must be at most " + std::to_string(BudgetUsed::max_commands));
    }
    const auto left =
        static_cast<std::int64_t>(BudgetUsed::max_commands - settings.commands.size());
    if (settings.bounds.elections > left) {
        invalid("bounds.elections", std::to_string(*settings.bounds.elections),
                "plus the number of commands must be at most " +
                    std::to_string(BudgetUsed::max_commands));
    }
    return checks;
}

std::vector<std::uint32_t> Space::initial(Worker& worker) {
    std::vector<std::uint32_t> state(head_, 0);
    if (settings_.budget.cut_from_start) {
        set_used(state.data(), BudgetUsed().with_partition(0));
    }
    for (NodeId node = 1; node <= actors_; ++node) {
        state[node - 1] = rules_.initial(node);
        const Reaction& r =
            reactions_.find(state[node - 1], {InputKind::start}, worker.memo).known->reaction;
        starts_by_step_ = starts_by_step_ || r.choices > 1;
    }
    if (starts_by_step_) {
        return state;
    }
    for (NodeId node = 1; node <= actors_; ++node) {
        const Reaction& r =
            reactions_.find(state[node - 1], {InputKind::start}, worker.memo).known->reaction;
        state[node - 1] = r.after;
        for (const MessageId m : r.sends) {
            const std::uint32_t item = sent(m);
            const auto in_flight = items(state);
            if (settings_.network != NetworkKind::duplicating ||
                std::find(in_flight.begin(), in_flight.end(), item) == in_flight.end()) {
                state.push_back(item);
            }
        }
        if (deadlines_) {
            deadlines_->set_timers(r.timers, node, false, state, head_);
        }
        if (settings_.per_epoch && r.claims) {
            state[actors_] =
                histories_.claim(state[actors_], rules_.local(r.after).view.epoch, node).history;
        }
    }
    sort_items(state, head_);
    return state;
}

void Space::expand(GlobalState state, Worker& worker, std::vector<Transition>& out) {
    Expansion(*this, state, worker, out).run();
}

void Space::build(GlobalState state, const Transition& transition,
                  std::vector<std::uint32_t>& out) {
    Successor(*this, state, transition, out).make();
}

// --- messages in flight ---

bool Space::enters_network(MessageId message, NodeId node, LocalId after, GlobalState state,
                           BudgetUsed used) const {
    if (!crashes_are_permanent_ && !settings_.drop_stale && used.partition() == 0) {
        return true;
    }
    const MessageInfo& m = rules_.message(message);
    const LocalId receiver = m.to == node ? after : state[m.to - 1];
    return !(crashes_are_permanent_ && is_dead(receiver)) && !is_cut(used, m) &&
           !(settings_.drop_stale && rules_.is_stale(receiver, message));
}

bool Space::exceeds_copy_bound(GlobalState in_flight, std::uint32_t item) const {
    return settings_.bounds.copies &&
           std::count(in_flight.begin(), in_flight.end(), item) >= *settings_.bounds.copies;
}

// Both states keep their messages sorted in the same order. So it is enough to test whether the
// messages of `fewer` are a subsequence of the messages of `more`.
bool Space::has_messages_of(GlobalState more, GlobalState fewer) const {
    std::size_t next = head_;
    for (const MessageId message : items(more)) {
        next += next < fewer.size() && fewer[next] == message;
    }
    return next == fewer.size();
}

bool Space::gains_nothing(GlobalState state, const Transition& transition) const {
    const Step& step = transition.step;
    if (!is_handled(step)) {
        return step.kind == StepKind::lose || step.kind == StepKind::drop_at_down;
    }
    const Reaction& r = reactions_[transition.reaction];
    const GlobalState in_flight = items(state);
    const auto is_redundant = [&](MessageId m) {
        const bool is_full =
            settings_.network == NetworkKind::duplicating
                ? std::find(in_flight.begin(), in_flight.end(), m) != in_flight.end()
                : exceeds_copy_bound(in_flight, m);
        return is_full || !enters_network(m, step.node, r.after, state, used(state));
    };
    return r.after == r.before && std::all_of(r.sends.begin(), r.sends.end(), is_redundant);
}

// Sorts the messages and timers that start at `state[begin]`, so that equal states have the same
// encoding. They are sorted by the hash of their content, because their ids depend on which thread
// saw them first. With FIFO links, the messages are only grouped by link, because each link must
// keep the order of sending.
void Space::sort_items(std::vector<std::uint32_t>& state, std::size_t begin) const {
    const auto first = state.begin() + static_cast<std::ptrdiff_t>(begin);
    if (settings_.network != NetworkKind::fifo) {
        std::sort(first, state.end(), [&](std::uint32_t a, std::uint32_t b) {
            const std::uint64_t x = deadlines_ ? (*deadlines_)[a].hash : rules_.message(a).hash;
            const std::uint64_t y = deadlines_ ? (*deadlines_)[b].hash : rules_.message(b).hash;
            return std::pair(x, a) < std::pair(y, b);
        });
        return;
    }
    std::stable_sort(first, state.end(), [&](MessageId a, MessageId b) {
        const MessageInfo& x = rules_.message(a);
        const MessageInfo& y = rules_.message(b);
        return std::pair(x.from, x.to) < std::pair(y.from, y.to);
    });
}

// --- fingerprints ---

void Space::sum_up_nodes(GlobalState state, std::uint64_t base,
                         std::vector<std::uint64_t>& sums) const {
    sums.assign(hashes_.size(), base);
    for (const LocalId id : state.first(actors_)) {
        add_hashes(sums, hashes_.local(id));
    }
    if (state[actors_] != 0) {
        add_hashes(sums, histories_.hashes(state[actors_]));
    }
}

void Space::sum_up(GlobalState state, std::vector<std::uint64_t>& sums) const {
    const std::size_t count = hashes_.size();
    if (count == 1 && !deadlines_ && settings_.network != NetworkKind::fifo) {  // fast path
        std::uint64_t sum = used(state).hash();
        for (const LocalId id : state.first(actors_)) {
            sum += rules_.local(id).hash;
        }
        for (const MessageId id : items(state)) {
            sum += rules_.message(id).hash;
        }
        sums.assign(1, sum + (state[actors_] != 0 ? *histories_.hashes(state[actors_]) : 0));
        return;
    }
    sum_up_nodes(state, used(state).hash(), sums);
    const auto in_flight = items(state);
    if (settings_.network != NetworkKind::fifo) {
        for (const std::uint32_t item : in_flight) {
            add_hashes(sums, item_hashes(item));
        }
        return;
    }
    std::uint64_t place = 0;  // position of the message in its link's queue
    for (std::size_t k = 0; k < in_flight.size(); ++k) {
        const MessageInfo& m = rules_.message(in_flight[k]);
        const bool same_link = k > 0 && rules_.message(in_flight[k - 1]).from == m.from &&
                               rules_.message(in_flight[k - 1]).to == m.to;
        place = same_link ? place + 1 : 0;
        const std::uint64_t* hashes = hashes_.message(in_flight[k]);
        for (std::size_t i = 0; i < count; ++i) {
            sums[i] += mix64(hashes[i] + place * golden_gamma);
        }
    }
}

std::uint64_t Space::fingerprint(GlobalState state, Worker& worker) const {
    sum_up(state, worker.own);
    return from_sum(*std::min_element(worker.own.begin(), worker.own.end()));
}

// --- epochs ---

Epoch Space::least_epoch(GlobalState state) const {
    Epoch least = 0;
    const auto note = [&](Epoch epoch) {
        least = epoch != 0 && (least == 0 || epoch < least) ? epoch : least;
    };
    for (NodeId node = 1; node <= actors_; ++node) {
        note(rules_.local(state[node - 1]).least_epoch);
    }
    for (const std::uint32_t item : items(state)) {
        if (is_message(item)) {
            note(rules_.message(message_of(item)).least_epoch);
        }
    }
    return least;
}

void Space::raise(std::vector<std::uint32_t>& state, Epoch by) {
    for (std::size_t i = 0; i < actors_; ++i) {
        if (rules_.local(state[i]).least_epoch != 0) {
            state[i] = rules_.raised(state[i], by);
        }
    }
    for (std::size_t i = head_; i < state.size(); ++i) {
        if (is_message(state[i]) && rules_.message(message_of(state[i])).least_epoch != 0) {
            const MessageId raised = rules_.raised_message(message_of(state[i]), by);
            state[i] = deadlines_ ? deadlines_->with_message(state[i], raised) : raised;
        }
    }
    sort_items(state, head_);
}

// --- invariants ---

std::uint64_t Space::broken(GlobalState state) const {
    std::uint64_t broken = 0;
    std::size_t bit = per_epoch_bit_ + (settings_.per_epoch ? 1 : 0);
    if (settings_.properties != 0) {
        const std::uint64_t failed = rules_.broken_properties(state.first(actors_));
        for (std::uint64_t asked = settings_.properties; asked != 0; asked &= asked - 1) {
            broken |= (failed >> std::countr_zero(asked) & 1) << bit++;
        }
    }
    if (settings_.at_a_time) {
        std::size_t leaders = 0;
        for (NodeId node = 1; node <= actors_; ++node) {
            leaders += rules_.local(state[node - 1]).view.leads();
        }
        broken |= std::uint64_t{leaders > 1} << bit++;
    }
    for (const Predicate& predicate : settings_.always) {
        broken |= std::uint64_t{!predicate.holds(*this, state)} << bit++;
    }
    return broken;
}

// Verifies that it is safe to ignore the messages that the protocol declares stale. The check
// covers every change of a node's state that the search has seen. If a message is stale in the old
// state, it must have no effect in that state. It must also still be stale in the new state. By
// induction, a stale message then never has an effect.
std::string Space::wrongly_stale() {
    for (std::uint32_t i = 0; i < reactions_.size(); ++i) {
        const LocalId before = reactions_[i].before;
        const LocalId after = reactions_[i].after;
        for (MessageId m = 0; m < rules_.message_count(); ++m) {
            if (rules_.message(m).to != rules_.local(before).node || !rules_.is_stale(before, m)) {
                continue;
            }
            const bool stays = rules_.is_stale(after, m);
            const LocalInfo& local = rules_.local(before);
            bool acts = false;
            if (local.up && !local.paused) {
                const Reaction r = rules_.react(before, {InputKind::deliver, m});
                acts = r.after != before || !r.sends.empty() || r.broken != 0;
            }
            if (acts || !stays) {
                return "node " + rules_.labels().text(local.node) + " calls " +
                       show(rules_.labels().labelled(rules_.message_value(m))) + " stale, but it " +
                       (acts ? "acts on it" : "no longer calls it stale after another event");
            }
        }
    }
    return {};
}

// --- conversion for display ---

std::string Space::partition_text(GlobalState state) const {
    const std::uint32_t number = used(state).partition();
    return number == 0 ? "" : partitions_.text(number - 1, rules_.labels());
}

Value Space::state_value(GlobalState state) const {
    Value::List nodes;
    for (NodeId node = 1; node <= actors_; ++node) {
        nodes.push_back(rules_.local_value(state[node - 1]));
    }
    Value::List in_flight;
    for (const std::uint32_t item : items(state)) {
        if (is_message(item)) {
            in_flight.push_back(rules_.message_value(message_of(item)));
        }
    }
    return Value::Dict{{"nodes", std::move(nodes)},
                       {"messages", std::move(in_flight)},
                       {"partition", partition_text(state)}};
}

}  // namespace electionlab::check
