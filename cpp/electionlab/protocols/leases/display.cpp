// What pictures show of the elections that rest on a lease (see node/display.h).
#include "electionlab/services/display.h"

#include <map>

namespace electionlab {
namespace {

// Returns the countdown of a timer that was set to the option `duration`.
std::optional<Countdown> countdown_of(const ShownField& timer, const ShownField& duration) {
    return timer ? std::optional(Countdown{timer.ms(), duration.ms()}) : std::nullopt;
}

MessageLabel lease_answer(const ShownField& message, const Value& receiver) {
    if (message["holder"].value() == receiver) {
        return {Sign::yes, message.format("lease {token}")};
    }
    return {Sign::no, message["holder"] ? message.format("held by {holder}") : "wait"};
}

void lease_values(ShownNode& node) {
    const ShownField& state = node.state;
    const auto left = countdown_of(state["timers.expiry"], state["options.lease_ttl_ms"]);
    if (node.is_member()) {
        if (state["memory.holder"].node() == state["node"].node()) {
            node.add("lease", state.format("token {memory.token}"), left);
        }
    } else if (state["memory.holder"]) {
        node.add("lease", state.format("node {memory.holder}, token {disk.token}"), left);
    } else if (node.is_up()) {
        node.add("lease", state["memory.waits"] ? "unknown" : "free", left);
    }
}

void kubernetes_values(ShownNode& node) {
    const ShownField &state = node.state, memory = state["memory"];
    if (!node.is_member()) {
        node.add("holder", state["disk.exists"] ? state["disk.record.holder"].text() : "–");
        node.add("version", state["disk.resource_version"].text());
        node.add("transitions", state["disk.record.leader_transitions"].text());
    } else if (memory["acts"]) {
        node.add("lease", "held",
                 countdown_of(state["timers.deadline"], state["options.renew_deadline_ms"]));
    } else if (memory["observed.holder"]) {
        // The API server never expires the record. Each member counts from the last change it saw.
        const double total = memory["observed.lease_duration_seconds"].ms() * 1000;
        node.add("lease", memory.format("of node {observed.holder}"),
                 Countdown{memory["observed_at"].ms() + total + node.clock_offset_ms, total});
    }
}

void etcd_values(ShownNode& node) {
    const ShownField& state = node.state;
    if (node.is_member()) {
        if (state["memory.member.revision"]) {
            node.add("key", state.format("rev {memory.member.revision}"));
        }
        return;
    }
    constexpr std::int64_t on_predecessor = 1;  // the id of that watch in etcd_recipe.cpp
    std::map<std::int64_t, QueueItem> by_revision;
    for (const ShownField& key : state["disk.store.keys"].items()) {
        QueueItem& item = by_revision[key["create_revision"].number()];
        item = {key.format("rev {create_revision}"), key["value"].node()};
        // Every member also watches the leader's key, but that watch decides no election.
        for (const ShownField& watch : state["memory.service.watches"].items()) {
            if (watch["key"].value() == key["key"].value() &&
                watch["watch"].number() == on_predecessor) {
                item.watchers.push_back(watch["client"].node());
            }
        }
        for (const ShownField& expiry : state["memory.service.expiries"].items()) {
            if (expiry["id"].value() == key["lease"].value()) {
                item.countdown = Countdown{expiry["at"].ms() + node.clock_offset_ms,
                                           state["options.session_ttl_ms"].ms()};
            }
        }
    }
    std::vector<QueueItem> items;
    for (const auto& entry : by_revision) {
        items.push_back(entry.second);
    }
    node.add_queue("keys", items);
}

}  // namespace

const Display& lease_display() {
    static const Display display{.labels = {{"Ask", Sign::ask, "lease?"},
                                            {.kind = "Answer", .compute = lease_answer},
                                            {"Release", Sign::ask, "release {token}"}},
                                 .compute = lease_values};
    return display;
}

const Display& kubernetes_lease_display() {
    using enum Sign;
    static const Display display{
        .labels = {{"Get", ask, "get"},
                   {"GetReply", no, "held by {record.holder}", "record.holder"},
                   {"GetReply", yes, "free"},
                   {"Create", entries, "create"},
                   {"Update", entries, "holder {record.holder}", "record.holder"},
                   {"Update", entries, "release"},
                   {"UpdateReply", yes, "ok", "written"},
                   {"UpdateReply", no, "refused"}},
        .compute = kubernetes_values};
    return display;
}

const Display& etcd_recipe_display() {
    static const Display display{.labels = key_value_labels(), .compute = etcd_values};
    return display;
}

}  // namespace electionlab
