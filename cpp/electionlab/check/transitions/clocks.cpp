#include "electionlab/check/transitions/clocks.h"

#include <algorithm>
#include <functional>

namespace electionlab::check {

ClockModel::ClockModel(const ProtocolInstance& instance, Handlers& handlers)
    : instance_(instance), handlers_(handlers) {
    if (instance.clocks && !instance.clocks->since_start) {
        const std::vector<Duration>& step = instance.clocks->step;
        ages_timestamps_ = true;
        rates_differ_ =
            std::adjacent_find(step.begin(), step.end(), std::not_equal_to<>()) != step.end();
    }
}

// --- ageing timestamps ---

void ClockModel::age(LocalState& node) const {
    if (ages_timestamps_) {
        age(instance_.instants(node), node.owners, node.node);
    } else {
        ++node.ticks;
    }
}

void ClockModel::age(const Instants& instants, const std::vector<NodeId>& owners,
                     NodeId otherwise) const {
    for (std::size_t i = 0; i < instants.size(); ++i) {
        Instant& t = *instants[i];
        if (t.ns > 0 && !is_never(t)) {
            const Duration step = instance_.clocks->step[owner(owners, i, otherwise) - 1];
            t.ns = std::max<std::int64_t>(0, t.ns - step.ns);
        }
    }
}

bool ClockModel::clamp(LocalState& node) const {
    return ages_timestamps_ ? clamp(instance_.instants(node), node.owners, node.node)
                            : instance_.clocks.has_value();
}

bool ClockModel::clamp(InFlightMessage& message) const {
    return ages_timestamps_ && clamp(instance_.instants(message), message.owners, message.from);
}

bool ClockModel::clamp(const Instants& instants, std::vector<NodeId>& owners, NodeId otherwise) {
    bool any_ages = false;
    for (std::size_t i = 0; i < instants.size(); ++i) {
        Instant& t = *instants[i];
        t.ns = std::max<std::int64_t>(0, t.ns);
        const bool ages = t.ns > 0 && !is_never(t);
        if (!ages && i < owners.size()) {
            // This timestamp no longer ages, so its owner no longer matters. Reset the owner, so
            // that equivalent states compare equal. (The owner is the node whose clock produced the
            // timestamp.)
            owners[i] = otherwise;
        }
        any_ages = any_ages || ages;
    }
    return any_ages;
}

// --- detecting handlers that depend on the clock's value ---

void ClockModel::check_handler(const Invocation& invocation, Outcome& first) {
    // A handler must not depend on the clock's value unless the checker knows that value. The value
    // is unknown if clocks are not modelled or their rates are unknown. To test the handler, rerun
    // it at a much later time and compare the results.
    const bool known =
        instance_.clocks && (instance_.clocks->exact || instance_.clocks->since_start);
    if (invocation.is_handled() && !reads_clock_ && !known) {
        handlers_.run(invocation, again_, seconds(1'000'000));
        reads_clock_ = !handlers_.same(first, again_);
    }
    if (ages_timestamps_ && (invocation.is_handled() || rates_differ_)) {
        check_timestamps(invocation, first);
    }
}

// Sets `reads_clock_` if the handler depends on the values of its timestamps and not just on their
// ages. Two tests rerun the handler and expect an equivalent result. The first test moves all
// clocks and timestamps forward. The second test moves back the timestamps that are too old to
// track (stored as 0). This function also records which node's clock produced each timestamp.
void ClockModel::check_timestamps(const Invocation& invocation, Outcome& first) {
    if (rates_differ_) {
        // Assume at first that each timestamp comes from this node's own clock. The reruns below
        // correct this where they can identify the clock.
        first.after.owners.assign(instance_.instants(first.after).size(), invocation.node.node);
        for (InFlightMessage& m : first.sends) {
            m.owners.assign(instance_.instants(m).size(), m.from);
        }
    }
    for (const std::int64_t by : {1'000'003'333'331, 2'000'503'333'317}) {
        if (!reads_clock_ || rates_differ_) {
            Outcome again = run_shifted(invocation, by);
            reads_clock_ = !same_when_shifted(first, again, by) || reads_clock_;
        }
    }
    const std::int64_t oldest = count_clamped(invocation);
    for (int way = 0; way < 3 && oldest > 0 && !reads_clock_; ++way) {
        Outcome again = run_older(invocation, way, oldest);
        reads_clock_ = !same_when_clamped(first, again);
    }
}

// Returns how many nanoseconds to add to the clock of `node`. The checker shifts the clocks when it
// reruns a handler at a later time. The result is `by` if all clocks run at the same rate.
std::int64_t ClockModel::shift_of(NodeId node, std::int64_t by) const {
    // If the clock rates differ, give each node's clock a different shift. A timestamp's shift then
    // shows which clock produced it. The formula ensures that no shift equals the difference
    // between two other shifts.
    return rates_differ_ ? by + by / 10'000 * node * node : by;
}

Outcome ClockModel::run_shifted(Invocation invocation, std::int64_t by) {
    const auto move = [&](const Instants& instants, const std::vector<NodeId>& owners,
                          NodeId otherwise) {
        for (std::size_t i = 0; i < instants.size(); ++i) {
            Instant& t = *instants[i];
            t.ns += t.ns > 0 && !is_never(t) ? shift_of(owner(owners, i, otherwise), by) : 0;
        }
    };
    const LocalState& node = invocation.node;
    move(instance_.instants(node), node.owners, node.node);
    if (const auto& message = invocation.message) {
        move(instance_.instants(*message), message->owners, message->from);
    }
    return handlers_.run(invocation, Duration{shift_of(node.node, by)});
}

// Whether two outcomes of a handler differ only by a shift in time. `first` is the original
// outcome, and `again` comes from a rerun with all clocks moved forward. Each timestamp must have
// moved by the same amount as one of the clocks. It may instead stay unchanged if it means "never"
// or is 0 (too old to track).
bool ClockModel::same_when_shifted(Outcome& first, Outcome& again, std::int64_t by) const {
    bool same = first.sends.size() == again.sends.size() &&
                have_shifted(instance_.instants(first.after), instance_.instants(again.after),
                             first.after.owners, by);
    again.after.owners = first.after.owners;
    for (std::size_t i = 0; i < first.sends.size() && same; ++i) {
        same = have_shifted(instance_.instants(first.sends[i]), instance_.instants(again.sends[i]),
                            first.sends[i].owners, by);
        again.sends[i].owners = first.sends[i].owners;
    }
    return same && handlers_.same(first, again);
}

// Returns whether each timestamp in `again` has moved by the same amount as some node's clock, and
// records that node in `owners`. `first` holds the timestamps from a handler call. `again` holds
// those from a rerun with the clocks moved forward. The function also overwrites `again` with
// `first`, so that the caller can compare everything else directly.
bool ClockModel::have_shifted(const Instants& first, const Instants& again,
                              std::vector<NodeId>& owners, std::int64_t by) const {
    bool same = first.size() == again.size();
    for (std::size_t i = 0; i < first.size() && same; ++i) {
        const std::int64_t on = again[i]->ns - first[i]->ns;
        same = on == 0 && (first[i]->ns <= 0 || is_never(*first[i]));
        for (NodeId node = 1; node <= instance_.actors && !same; ++node) {
            same = on == shift_of(node, by);
            if (same && rates_differ_) {
                owners[i] = node;
            }
        }
        *again[i] = *first[i];
    }
    return same;
}

// Reruns the handler to test that it treats all very old timestamps alike. A timestamp that is too
// old to track is stored as 0, and this function moves each such timestamp into the past by a
// different amount. `way` selects the amounts: 0 for a few nanoseconds, 1 for large increasing
// amounts, and 2 for large decreasing amounts.
Outcome ClockModel::run_older(Invocation invocation, int way, std::int64_t oldest) {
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
    const LocalState& node = invocation.node;
    Instants found;
    for (void* disk : {instance_.durable(node), instance_.published(node), instance_.disk(node)}) {
        i = 0;  // reset the counter, so that all three copies of the disk get the same changes
        found.clear();
        instance_.protocol.find_instants(Part::disk, disk, found);
        back(found);
    }
    found.clear();
    instance_.protocol.find_instants(Part::memory, instance_.memory(node), found);
    back(found);
    if (invocation.message) {
        back(instance_.instants(*invocation.message));
    }
    return handlers_.run(invocation);
}

bool ClockModel::same_when_clamped(const Outcome& first, Outcome& again) const {
    const auto equal_when_clamped = [](const Instants& a, const Instants& b) {
        bool same = a.size() == b.size();
        for (std::size_t i = 0; i < a.size() && same; ++i) {
            same = a[i]->ns == b[i]->ns || (a[i]->ns <= 0 && b[i]->ns <= 0);
            *b[i] = *a[i];
        }
        return same;
    };
    bool same =
        first.sends.size() == again.sends.size() &&
        equal_when_clamped(instance_.instants(first.after), instance_.instants(again.after));
    again.after.owners = first.after.owners;
    for (std::size_t i = 0; i < first.sends.size() && same; ++i) {
        same = equal_when_clamped(instance_.instants(first.sends[i]),
                                  instance_.instants(again.sends[i]));
        again.sends[i].owners = first.sends[i].owners;
    }
    return same && handlers_.same(first, again);
}

std::int64_t ClockModel::count_clamped(const Invocation& invocation) const {
    const auto count = [](const Instants& instants) {
        return std::count_if(instants.begin(), instants.end(),
                             [](const Instant* t) { return t->ns == 0; });
    };
    return count(instance_.instants(invocation.node)) +
           (invocation.message ? count(instance_.instants(*invocation.message)) : 0);
}

}  // namespace electionlab::check
