#include "electionlab/services/display.h"

#include <algorithm>
#include <map>
#include <set>

#include "electionlab/core/distribution.h"
#include "electionlab/services/coordination.h"

namespace electionlab {

std::string znode_text(const std::string& path) {
    // ZooKeeper appends ten digits to the name of a sequential znode.
    constexpr std::size_t digits = 10;
    const std::size_t start = path.find_last_not_of("0123456789") + 1;
    if (path.size() - start != digits) {
        return path == "/ActiveStandbyElectorLock" ? "/lock" : path;
    }
    return "#" + path.substr(std::min(path.find_first_not_of('0', start), path.size() - 1));
}

namespace {

std::string znode_of(const ShownField& message) { return znode_text(message["path"].text()); }

MessageLabel znode_read(const ShownField& message, const Value&) {
    return {Sign::ask, (message["watch"] ? "watch " : "read ") + znode_of(message)};
}

MessageLabel znode_change(const ShownField& message, const Value&) {
    std::string type = message["type"].text();
    std::ranges::replace(type, '_', ' ');
    return {Sign::lead, znode_of(message) + " " + type};
}

MessageLabel coordination_reply(const ShownField& message, const Value&) {
    if (std::string code = message["code"].text(); code != "ok") {
        std::ranges::replace(code, '_', ' ');
        return {Sign::no, code == "no node" ? "no znode" : code == "node exists" ? "exists" : code};
    }
    if (message["children"]) {
        // Shorter numbers are smaller.
        std::set<std::pair<std::size_t, std::string>> in_order;
        for (const ShownField& child : message["children"].items()) {
            const std::string name = znode_text(child.text());
            in_order.emplace(name.size(), name);
        }
        std::string text;
        for (const auto& child : in_order) {
            text.append(text.empty() ? "" : " ").append(child.second);
        }
        return {Sign::yes, text};
    }
    return {Sign::yes, message["path"] ? "created " + znode_of(message) : "ok"};
}

}  // namespace

std::vector<LabelRule> coordination_labels() {
    using enum Sign;
    return {{"Connect", ask, "connect"},
            {"Ping", beat, "ping"},
            {"Create", ask, "create"},
            {.kind = "Delete",
             .compute = [](const ShownField& m,
                           const Value&) { return MessageLabel{ask, "delete " + znode_of(m)}; }},
            {"SetData", entries, "set {path}"},
            {.kind = "Exists", .compute = znode_read},
            {.kind = "GetData", .compute = znode_read},
            {"GetChildren", ask, "list"},
            {"Multi", ask, "create and set"},
            {"CloseSession", ask, "close"},
            {"Connected", yes, "connected"},
            {"Expired", no, "expired"},
            {"ConnectionClosed", no, "closed"},
            {"Pong", ack, "pong"},
            {.kind = "Reply", .compute = coordination_reply},
            {.kind = "WatchEvent", .compute = znode_change}};
}

void add_znodes(ShownNode& service) {
    const ShownField& state = service.state;
    std::map<std::int64_t, NodeId> clients;
    for (const ShownField& session : state["disk.service.sessions"].items()) {
        clients[session["id"].number()] = session["client"].node();
    }
    // A session expires when its `ticks_left` and then the timeout's remainder have passed.
    const coordination::SessionOptions options{
        .session_timeout = duration_from_ms(state["options.session_timeout_ms"].ms(), ""),
        .tick = duration_from_ms(state["options.tick_ms"].ms(), "")};
    const double tick = options.tick.to_ms(), total = options.session_timeout.to_ms() + tick;
    const double extra =
        state["memory.connection_table.awaits_remainder"] ? 0 : options.remainder().to_ms() - tick;
    std::map<std::int64_t, Countdown> countdowns;
    std::map<std::string, std::vector<NodeId>> watchers;
    for (const ShownField& connection : state["memory.connection_table.connections"].items()) {
        const std::int64_t session = connection["session"].number();
        if (const ShownField next_tick = state["timers.tick"]) {
            countdowns[session] = {next_tick.ms() + connection["ticks_left"].ms() * tick + extra,
                                   total};
        }
        for (const ShownField& watch : connection["watches"].items()) {
            watchers[watch["path"].text()].push_back(clients[session]);
        }
    }
    std::multimap<std::int64_t, QueueItem> by_age;
    for (const ShownField& znode : state["disk.service.znodes"].items()) {
        if (const std::int64_t session = znode["owner"].number(); session != 0) {
            QueueItem item{znode_of(znode), clients[session], watchers[znode["path"].text()]};
            if (countdowns.contains(session)) {
                item.countdown = countdowns[session];
            }
            by_age.emplace(znode["czxid"].number(), std::move(item));
        }
    }
    std::vector<QueueItem> items;
    for (const auto& entry : by_age) {
        items.push_back(entry.second);
    }
    service.add_queue("znodes", items);
}

std::vector<LabelRule> key_value_labels() {
    using enum Sign;
    const auto found = [](const ShownField& m, const Value&) {
        const std::vector<ShownField> keys = m["kvs"].items();
        return MessageLabel{yes, keys.empty() ? "no key" : keys[0].format("rev {create_revision}")};
    };
    const auto transaction = [](const ShownField& m, const Value&) {
        return MessageLabel{ask, m["then"].text() == "put" ? "put key" : "delete key"};
    };
    const auto change = [](const ShownField& m, const Value&) {
        const std::vector<ShownField> events = m["events"].items();
        if (events.empty()) {
            return MessageLabel{no, "compacted"};
        }
        return MessageLabel{lead, events.back()["deleted"] ? "key deleted" : "key put"};
    };
    return {{"LeaseGrant", ask, "lease?"},
            {"LeaseGrantReply", yes, "lease"},
            {"LeaseKeepAlive", beat, "keep alive"},
            {"LeaseKeepAliveReply", ack, "renewed", "ttl"},
            {"LeaseKeepAliveReply", no, "expired"},
            {"LeaseRevoke", ask, "revoke"},
            {"Range", ask, "key before?", "max_create_revision"},
            {"Range", ask, "first key?"},
            {.kind = "RangeReply", .compute = found},
            {.kind = "Txn", .compute = transaction},
            {"TxnReply", yes, "rev {revision}", "succeeded"},
            {"TxnReply", no, "no lease", "lease_not_found"},
            {"TxnReply", no, "failed"},
            {"WatchCreate", beat, "watch"},  // a client repeats its watches regularly
            {"WatchCancel", beat, "unwatch"},
            {.kind = "WatchReply", .compute = change}};
}

Display display_with_workload(const Display* election) {
    using enum Sign;
    Display all;
    if (election != nullptr) {
        all.labels = election->labels;
    }
    static constexpr auto answer = [](const ShownField& m, const Value&) {
        return m["accepted"] ? MessageLabel{yes, "ok"} : MessageLabel{no, "refused"};
    };
    // A write that the resource accepts may be stale, so its reply must not look like success.
    const auto write_reply = [](const ShownField& m, const Value& options) {
        return m["accepted"] ? MessageLabel{ack, "stored"} : answer(m, options);
    };
    all.labels.insert(all.labels.begin(), {{"TakeOver", ask, "take over, token {token}"},
                                           {.kind = "TakeOverReply", .compute = answer},
                                           {"Write", entries, "write token {token}"},
                                           {.kind = "WriteReply", .compute = write_reply}});
    all.compute = [election](ShownNode& node) {
        const ShownField outer = node.state, resource = outer["disk.resource"];
        if (outer["kind"].text() == "resource") {
            node.add("highest token", std::to_string(resource["highest_token"].number()));
            if (resource["stale"]) {  // Only the simulation knows this; the resource said "ok".
                node.add("stale writes", resource.format("{stale} accepted"));
                return;
            }
            const std::string refused = resource["refused"] ? ", {refused} refused" : "";
            node.add("writes", resource ? resource.format("{accepted} ok" + refused) : "0 ok");
            return;
        }
        Value::Dict fields = *outer.value().get_if<Value::Dict>();
        for (auto& [name, part] : fields) {
            if (name == "disk" || name == "memory") {
                part = Value(part["election"]);
            }
        }
        const Value inner(std::move(fields));
        node.state = ShownField(&inner, outer.labels());
        add_values(election, node);
        node.state = outer;
    };
    return all;
}

}  // namespace electionlab
