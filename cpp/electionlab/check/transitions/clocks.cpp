#include "electionlab/check/transitions/clocks.h"

#include <algorithm>
#include <functional>

namespace electionlab::check {

Moments::Moments(const Subject& subject, Handlers& handlers)
    : subject_(subject), handlers_(handlers) {
    if (subject.clocks && !subject.clocks->since_start) {
        const std::vector<Duration>& step = subject.clocks->step;
        counts_ = true;
        many_rates_ =
            std::adjacent_find(step.begin(), step.end(), std::not_equal_to<>()) != step.end();
    }
}

// --- ageing timestamps ---

void Moments::age(KeptNode& node) const {
    if (counts_) {
        age(subject_.instants(node), node.owners, node.node);
    } else {
        ++node.ticks;
    }
}

void Moments::age(const Instants& instants, const std::vector<NodeId>& owners,
                  NodeId otherwise) const {
    for (std::size_t i = 0; i < instants.size(); ++i) {
        Instant& t = *instants[i];
        if (t.ns > 0 && !is_never(t)) {
            const Duration step = subject_.clocks->step[owner(owners, i, otherwise) - 1];
            t.ns = std::max<std::int64_t>(0, t.ns - step.ns);
        }
    }
}

bool Moments::settle(KeptNode& node) const {
    return counts_ ? settle(subject_.instants(node), node.owners, node.node)
                   : subject_.clocks.has_value();
}

bool Moments::settle(KeptMessage& message) const {
    return counts_ && settle(subject_.instants(message), message.owners, message.from);
}

bool Moments::settle(const Instants& instants, std::vector<NodeId>& owners, NodeId otherwise) {
    bool any_ages = false;
    for (std::size_t i = 0; i < instants.size(); ++i) {
        Instant& t = *instants[i];
        t.ns = std::max<std::int64_t>(0, t.ns);
        const bool ages = t.ns > 0 && !is_never(t);
        if (!ages && i < owners.size()) {
            owners[i] = otherwise;  // a timestamp that no longer ages needs no owner
        }
        any_ages = any_ages || ages;
    }
    return any_ages;
}

// --- detecting handlers that depend on the clock's value ---

void Moments::look_at(const Situation& situation, Outcome& first) {
    // If clocks are not modelled or their rates are unknown, a handler must not read them at all.
    const bool known = subject_.clocks && (subject_.clocks->exact || subject_.clocks->since_start);
    if (situation.is_handled() && !reads_clock_ && !known) {
        handlers_.run(situation, again_, seconds(1'000'000));
        reads_clock_ = !handlers_.same(first, again_);
    }
    if (counts_ && (situation.is_handled() || many_rates_)) {
        look_at_moments(situation, first);
    }
}

// Reruns the handler with all clocks and timestamps shifted forward, and then with the clamped
// timestamps moved further back. It also records which node's clock each timestamp belongs to.
void Moments::look_at_moments(const Situation& situation, Outcome& first) {
    if (many_rates_) {  // default owners, in case the reruns cannot identify them
        first.after.owners.assign(subject_.instants(first.after).size(), situation.node.node);
        for (KeptMessage& m : first.sends) {
            m.owners.assign(subject_.instants(m).size(), m.from);
        }
    }
    for (const std::int64_t by : {1'000'003'333'331, 2'000'503'333'317}) {
        if (!reads_clock_ || many_rates_) {
            Outcome again = run_moved(situation, by);
            reads_clock_ = !same_moved(first, again, by) || reads_clock_;
        }
    }
    const std::int64_t oldest = count_oldest(situation);
    for (int way = 0; way < 3 && oldest > 0 && !reads_clock_; ++way) {
        Outcome again = run_older(situation, way, oldest);
        reads_clock_ = !same_settled(first, again);
    }
}

// Returns how far a node's clock is shifted for a rerun.
std::int64_t Moments::moved(NodeId node, std::int64_t by) const {
    // The shifts are chosen so that none equals the difference of two others.
    return many_rates_ ? by + by / 10'000 * node * node : by;
}

Outcome Moments::run_moved(Situation situation, std::int64_t by) {
    const auto move = [&](const Instants& instants, const std::vector<NodeId>& owners,
                          NodeId otherwise) {
        for (std::size_t i = 0; i < instants.size(); ++i) {
            Instant& t = *instants[i];
            t.ns += t.ns > 0 && !is_never(t) ? moved(owner(owners, i, otherwise), by) : 0;
        }
    };
    const KeptNode& node = situation.node;
    move(subject_.instants(node), node.owners, node.node);
    if (const auto& message = situation.message) {
        move(subject_.instants(*message), message->owners, message->from);
    }
    return handlers_.run(situation, Duration{moved(node.node, by)});
}

// Whether the rerun equals the first run, except that each timestamp has shifted together with some
// node's clock. Timestamps that are clamped or "never" need not shift.
bool Moments::same_moved(Outcome& first, Outcome& again, std::int64_t by) const {
    bool same = first.sends.size() == again.sends.size() &&
                have_moved(subject_.instants(first.after), subject_.instants(again.after),
                           first.after.owners, by);
    again.after.owners = first.after.owners;
    for (std::size_t i = 0; i < first.sends.size() && same; ++i) {
        same = have_moved(subject_.instants(first.sends[i]), subject_.instants(again.sends[i]),
                          first.sends[i].owners, by);
        again.sends[i].owners = first.sends[i].owners;
    }
    return same && handlers_.same(first, again);
}

// Whether each timestamp has shifted by the offset of some node's clock. It records that node in
// `owners`, and undoes the shift in `again`.
bool Moments::have_moved(const Instants& first, const Instants& again, std::vector<NodeId>& owners,
                         std::int64_t by) const {
    bool same = first.size() == again.size();
    for (std::size_t i = 0; i < first.size() && same; ++i) {
        const std::int64_t on = again[i]->ns - first[i]->ns;
        same = on == 0 && (first[i]->ns <= 0 || is_never(*first[i]));
        for (NodeId node = 1; node <= subject_.actors && !same; ++node) {
            same = on == moved(node, by);
            if (same && many_rates_) {
                owners[i] = node;
            }
        }
        *again[i] = *first[i];
    }
    return same;
}

// Reruns the handler with each clamped timestamp moved further back by a different amount. `way`
// selects one of three patterns.
Outcome Moments::run_older(Situation situation, int way, std::int64_t oldest) {
    std::int64_t i = 0;
    const auto back = [&](const Instants& instants) {
        for (Instant* t : instants) {
            if (t->ns == 0) {
                ++i;
                t->ns = way == 0   ? -i
                        : way == 1 ? -(seconds(1'000).ns + ms(977).ns * i)
                                   : -(seconds(1'000).ns + ms(977).ns * (oldest - i));
            }
        }
    };
    using Part = AnyProtocol::Part;
    const KeptNode& node = situation.node;
    Instants found;
    for (void* disk : {subject_.stable(node), subject_.published(node), subject_.disk(node)}) {
        i = 0;  // restart the count, so that all three copies of the disk change alike
        found.clear();
        subject_.protocol.find_instants(Part::disk, disk, found);
        back(found);
    }
    found.clear();
    subject_.protocol.find_instants(Part::memory, subject_.memory(node), found);
    back(found);
    if (situation.message) {
        back(subject_.instants(*situation.message));
    }
    return handlers_.run(situation);
}

bool Moments::same_settled(const Outcome& first, Outcome& again) const {
    const auto are_settled = [](const Instants& a, const Instants& b) {
        bool same = a.size() == b.size();
        for (std::size_t i = 0; i < a.size() && same; ++i) {
            same = a[i]->ns == b[i]->ns || (a[i]->ns <= 0 && b[i]->ns <= 0);
            *b[i] = *a[i];
        }
        return same;
    };
    bool same = first.sends.size() == again.sends.size() &&
                are_settled(subject_.instants(first.after), subject_.instants(again.after));
    again.after.owners = first.after.owners;
    for (std::size_t i = 0; i < first.sends.size() && same; ++i) {
        same = are_settled(subject_.instants(first.sends[i]), subject_.instants(again.sends[i]));
        again.sends[i].owners = first.sends[i].owners;
    }
    return same && handlers_.same(first, again);
}

std::int64_t Moments::count_oldest(const Situation& situation) const {
    const auto count = [](const Instants& instants) {
        return std::count_if(instants.begin(), instants.end(),
                             [](const Instant* t) { return t->ns == 0; });
    };
    return count(subject_.instants(situation.node)) +
           (situation.message ? count(subject_.instants(*situation.message)) : 0);
}

}  // namespace electionlab::check
