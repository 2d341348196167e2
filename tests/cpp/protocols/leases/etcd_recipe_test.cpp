#include "electionlab/protocols/leases/etcd_recipe.h"

#include <algorithm>
#include <string>

#include "electionlab/core/random.h"

#include "catch_shim.h"
#include "golden.h"
#include "leader_crash.h"
#include "machine.h"
#include "story.h"

namespace etcd_recipe_test {

using namespace story;
using EtcdNode = Machine<EtcdRecipe>;

namespace {

kv::Txn put(std::string key, NodeId value, kv::LeaseId lease = kv::no_lease,
            kv::Revision expected = 0) {
    return {1, std::move(key), expected, kv::Then::put, value, lease};
}
kv::Txn erase(std::string key, kv::Revision expected) {
    return {1, std::move(key), expected, kv::Then::erase, 0, kv::no_lease};
}
std::vector<std::int64_t> values(const std::vector<kv::KeyValue>& kvs) {
    std::vector<std::int64_t> found;
    for (const kv::KeyValue& kv : kvs) {
        found.push_back(kv.value);
    }
    return found;
}

Value command(NodeId node, const char* name) {
    return Dict{{"action", "command"}, {"node", node}, {"command", name}};
}

// Returns options for 10 s sessions whose expiry both sides notice immediately, without polling.
Value plain(const Value& more = Dict{}) {
    return merged(Dict{{"session_ttl_ms", 10'000}, {"deadline_poll_ms", 0}, {"server_poll_ms", 0}},
                  more);
}

}  // namespace

// --- the service --------------------------------------------------------------------------------

TEST_CASE("etcd_recipe: a key records the store's revisions at its creation and last write",
          "[etcd_recipe][lease]") {
    kv::Store store;
    CHECK(store.revision == 1);
    CHECK(store.commit(put("a", 10)).revision == 2);
    CHECK(store.commit(put("b", 20)).revision == 3);
    const kv::TxnReply again = store.commit(put("a", 11, kv::no_lease, 2));
    CHECK(again.succeeded);
    CHECK(*store.find("a") == kv::KeyValue{"a", 11, 2, 4, 2, kv::no_lease});
    CHECK(*store.find("b") == kv::KeyValue{"b", 20, 3, 3, 1, kv::no_lease});
    // A key that is deleted and created again gets a new create revision and version 1.
    CHECK(store.commit(erase("a", 2)).revision == 5);
    CHECK(store.find("a") == nullptr);
    store.commit(put("a", 12));
    CHECK(*store.find("a") == kv::KeyValue{"a", 12, 6, 6, 1, kv::no_lease});
}

TEST_CASE("etcd_recipe: a transaction whose comparison fails reads the key and writes nothing",
          "[etcd_recipe][lease]") {
    kv::Store store;
    store.commit(put("a", 10));
    const kv::Store before = store;
    kv::TxnReply reply = store.commit(put("a", 11));
    CHECK_FALSE(reply.succeeded);
    REQUIRE(reply.kv);
    CHECK(*reply.kv == *store.find("a"));
    CHECK(reply.revision == 2);
    reply = store.commit(erase("a", 3));
    CHECK_FALSE(reply.succeeded);
    reply = store.commit(erase("b", 3));
    CHECK_FALSE(reply.succeeded);
    CHECK_FALSE(reply.kv);
    CHECK(store == before);
}

TEST_CASE("etcd_recipe: a range request returns the keys with a prefix, in order of creation",
          "[etcd_recipe][lease]") {
    kv::Store store;
    store.commit(put("leader/9", 1));
    store.commit(put("leader/1", 2));
    store.commit(put("leader", 7));
    store.commit(put("leades/", 8));
    store.commit(put("leader/5", 3));
    store.commit(put("leader/9", 4, kv::no_lease, 2));  // a second put keeps the create revision
    using kv::Order;
    CHECK(values(store.range({1, "leader/", Order::first_created, 0, 0})) ==
          std::vector<std::int64_t>{4, 2, 3});
    CHECK(values(store.range({1, "leader/", Order::last_created, 0, 1})) ==
          std::vector<std::int64_t>{3});
    CHECK(values(store.range({1, "leader/", Order::last_created, 5, 1})) ==
          std::vector<std::int64_t>{2});
    CHECK(store.range({1, "leader/", Order::last_created, 1, 1}).empty());
}

TEST_CASE("etcd_recipe: revoking a lease deletes its keys in one revision",
          "[etcd_recipe][lease]") {
    kv::Store store;
    const kv::LeaseId a = store.grant(seconds(1)), b = store.grant(seconds(1));
    CHECK(store.revision == 1);  // granting a lease does not advance the revision
    store.commit(put("x", 1, a));
    store.commit(put("y", 2, b));
    store.commit(put("z", 3, a));
    REQUIRE(store.revision == 4);
    CHECK(store.revoke(a));
    CHECK(store.revision == 5);
    CHECK(values(store.keys) == std::vector<std::int64_t>{2});
    CHECK(store.events("", true, 5).size() == 2);
    CHECK_FALSE(store.revoke(a));
    CHECK(store.revision == 5);
    // etcd's error "requested lease not found"
    const kv::TxnReply late = store.commit(put("x", 1, a));
    CHECK(late.lease_not_found);
    CHECK_FALSE(late.succeeded);
    CHECK(store.revision == 5);
    CHECK(store.grant(seconds(1)) == 3);  // lease ids are never reused
}

TEST_CASE("etcd_recipe: a watch reports all events from its start revision, including past ones",
          "[etcd_recipe][lease]") {
    EtcdNode service(4, 3);
    service.self = 4;
    service.start();
    const auto told = [&](NodeId client) {
        std::vector<std::pair<bool, kv::Revision>> events;
        for (const auto& [to, reply] : service.sent<kv::WatchReply>()) {
            for (const kv::KeyEvent& e : reply.events) {
                if (to == client) {
                    events.emplace_back(e.deleted, e.kv.mod_revision);
                }
            }
        }
        return events;
    };
    using Events = std::vector<std::pair<bool, kv::Revision>>;
    std::int64_t request = 0;
    const auto commits = [&](kv::Txn txn) {
        txn.request = ++request;
        service.receive(1, txn);
    };
    commits(put("a", 1));    // revision 2
    commits(erase("a", 2));  // revision 3
    commits(put("a", 2));    // revision 4
    service.receive(2, kv::WatchCreate{1, 9, "a", false, 3});
    CHECK(told(2) == Events{{true, 3}, {false, 4}});
    commits(put("b", 1));  // revision 5
    CHECK(told(2).empty());
    commits(erase("a", 4));
    CHECK(told(2) == Events{{true, 6}});
    // Creating the same watch again replaces it.
    service.receive(2, kv::WatchCreate{2, 9, "a", false, 3});
    CHECK(told(2).size() == 3);
    CHECK(service.state.memory.service.watches.size() == 1);
    service.receive(2, kv::WatchCancel{9});
    commits(put("a", 3));
    CHECK(told(2).empty());
}

TEST_CASE("etcd_recipe: a watch that starts before the history is refused as compacted",
          "[etcd_recipe][lease]") {
    kv::Store store;
    store.commit(put("a", 0));
    for (int i = 0; i < 1000; ++i) {
        store.commit(put("a", i, kv::no_lease, 2));
    }
    CHECK(store.history.size() == kv::Store::max_history);
    CHECK(store.compacted == store.revision - 128);
    kv::Service service;
    Effects<EtcdRecipe::Message> effects;
    service.watch(store, 1, {1, 9, "a", false, store.compacted}, effects);
    REQUIRE(effects.sends().size() == 1);
    CHECK(std::get<kv::WatchReply>(effects.sends()[0].message).compacted);
    CHECK(service.watches.empty());
    effects.clear();
    service.watch(store, 1, {1, 9, "a", false, store.compacted + 1}, effects);
    CHECK(std::get<kv::WatchReply>(effects.sends()[0].message).events.size() == 128);
}

TEST_CASE("etcd_recipe: an expired lease cannot be renewed, even before the poll that deletes it",
          "[etcd_recipe][lease][safety]") {
    EtcdNode service(3, 2);
    service.start();
    service.receive(1, kv::LeaseGrant{1, seconds(9)});
    const kv::LeaseId lease = service.state.disk.store.leases.at(0).id;
    const auto renewed = [&](Instant at) {
        service.clock = at;
        service.receive(1, kv::LeaseKeepAlive{lease, at});
        const auto replies = service.sent<kv::LeaseKeepAliveReply>();
        REQUIRE(replies.size() == 1);
        CHECK(replies[0].second.lease == lease);
        CHECK(replies[0].second.sent_at == at);
        return replies[0].second.ttl;
    };
    CHECK(renewed(Instant{} + ms(8'900)) == seconds(9));
    CHECK(renewed(Instant{17'899'999'999}) == seconds(9));
    const Instant over{26'899'999'999};
    CHECK(renewed(over) == Duration{});
    CHECK(service.state.disk.store.leases.size() == 1);  // the poll that deletes it comes at 27 s
    service.clock = Instant{} + seconds(27);
    service.expire(EtcdRecipe::Timer::expiry);
    CHECK(service.state.disk.store.leases.empty());
    CHECK(renewed(service.clock) == Duration{});
}

TEST_CASE("etcd_recipe: a repeated write takes effect once, and gets the same answer again",
          "[etcd_recipe][lease][safety]") {
    EtcdNode service(4, 3);
    service.start();
    service.receive(1, kv::LeaseGrant{5, seconds(9), Instant{1}});
    const auto granted = service.sent<kv::LeaseGrantReply>();
    REQUIRE(granted.size() == 1);
    service.receive(1, kv::LeaseGrant{5, seconds(9), Instant{2}});
    CHECK(service.sent<kv::LeaseGrantReply>() == granted);
    CHECK_FALSE(service.effects.persists());
    CHECK(service.state.disk.store.leases.size() == 1);
    // The second put is a Proclaim, which would succeed again.
    for (const kv::Revision expected : {0, 2}) {
        kv::Txn txn = put("a", 1, kv::no_lease, expected);
        txn.request = 6 + expected;
        service.receive(1, txn);
        const auto written = service.sent<kv::TxnReply>();
        const kv::Store store = service.state.disk.store;
        REQUIRE(written.at(0).second.succeeded);
        service.receive(1, txn);
        CHECK(service.sent<kv::TxnReply>() == written);
        CHECK(service.state.disk.store == store);
    }
}

TEST_CASE("etcd_recipe: the service drops overtaken requests", "[etcd_recipe][lease]") {
    EtcdNode service(4, 3);
    service.start();
    service.receive(1, kv::LeaseGrant{5, seconds(9)});
    CHECK(service.sent<kv::LeaseGrantReply>().size() == 1);
    service.receive(1, kv::LeaseGrant{3, seconds(9)});
    CHECK(service.effects.sends().empty());
    CHECK(service.state.disk.store.leases.size() == 1);
    kv::Txn late = put("a", 1);
    late.request = 4;
    service.receive(1, late);
    CHECK(service.effects.sends().empty());
    CHECK(service.state.disk.store.revision == 1);
    service.receive(2, late);  // another client has its own request numbers
    CHECK(service.sent<kv::TxnReply>().size() == 1);
    CHECK(service.effects.persists());
    // An old read is still answered.
    service.receive(1, kv::Range{3, "", kv::Order::first_created, 0, 0});
    CHECK(service.sent<kv::RangeReply>().size() == 1);
    service.receive(1, kv::WatchCreate{7, 9, "a", false, 3});
    service.receive(1, kv::WatchCreate{6, 9, "b", false, 3});
    REQUIRE(service.state.memory.service.watches.size() == 1);
    CHECK(service.state.memory.service.watches[0].key == "a");
}

TEST_CASE("etcd_recipe: a time is rounded up to the next poll", "[etcd_recipe][lease]") {
    const Instant first{7};
    const auto poll = [&](std::int64_t at) {
        return kv::poll_at_or_after(first, nanoseconds(10), Instant{at}).ns;
    };
    CHECK(poll(3) == 3);
    CHECK(poll(7) == 7);
    CHECK(poll(8) == 17);
    CHECK(poll(17) == 17);
    CHECK(poll(18) == 27);
    CHECK(kv::poll_at_or_after(first, {}, Instant{9}).ns == 9);
}

// --- the election -------------------------------------------------------------------------------

TEST_CASE("etcd_recipe: keys are named by their lease in hexadecimal", "[etcd_recipe][lease]") {
    CHECK(EtcdRecipe::key_of(1) == "leader/1");
    CHECK(EtcdRecipe::key_of(0x694d) == "leader/694d");
}

TEST_CASE("etcd_recipe: members lead in the order of their create revisions",
          "[etcd_recipe][lease]") {
    // Each death or resignation makes the next in line leader: first come, first served.
    Story s("etcd_recipe", 5, plain(), Dict{{"seed", 5}, {"one_leader_at_a_time", true}});
    s.until(1000);
    std::vector<std::pair<Epoch, NodeId>> line;
    for (NodeId node = 1; node <= 5; ++node) {
        line.emplace_back(s.integer(node, "memory.member.revision"), node);
    }
    std::sort(line.begin(), line.end());
    Epoch last = 0;
    for (std::size_t i = 0; i < 5; ++i) {
        const auto [revision, node] = line[i];
        REQUIRE(s.leader() == node);
        CHECK(s.epoch(node) == revision);
        CHECK(revision > last);
        last = revision;
        if (i % 2 == 0) {
            s.act(command(node, "Resign"));
            s.for_ms(100);
        } else {
            s.crash(node);
            s.for_ms(10'100);
        }
    }
    CHECK(s.violations() == 0);
}

TEST_CASE("etcd_recipe: a member ignores stale replies and events about other keys",
          "[etcd_recipe][lease][safety]") {
    EtcdOptions options;
    options.count_from = CountFrom::sending;
    EtcdNode node(1, 3, options);
    node.start();
    const EtcdRecipe::Member& m = node.state.memory.member;
    node.receive(4, kv::LeaseGrantReply{m.campaign - 1, 8, seconds(60)});
    CHECK(m.step == EtcdRecipe::Step::granting);
    node.receive(4, kv::LeaseGrantReply{m.campaign, 9, seconds(60)});
    node.receive(4, kv::TxnReply{m.campaign - 1, 7, true, false, {}});
    CHECK(m.step == EtcdRecipe::Step::putting);
    node.receive(4, kv::TxnReply{m.campaign, 7, true, false, {}});
    CHECK(m.step == EtcdRecipe::Step::looking);
    node.receive(4, kv::RangeReply{m.campaign, 8, {{"leader/3", 2, 5, 5, 1, 3}}});
    REQUIRE(node.sent<kv::WatchCreate>().size() == 1);
    // Revision 9 is the next to be written.
    CHECK(node.sent<kv::WatchCreate>()[0].second.start_revision <= 9);
    for (const char* key : {"leader/2", "leader/3"}) {
        CHECK(m.step == EtcdRecipe::Step::waiting);
        node.receive(4, kv::WatchReply{1, key, false, {{true, {key, 2, 0, 9, 0, 0}}}});
    }
    CHECK(m.step == EtcdRecipe::Step::looking);

    node.clock = Instant{} + seconds(30);
    node.receive(4, kv::LeaseKeepAliveReply{9, Instant{} + seconds(29), seconds(60)});
    // An older reply that arrives out of order does not shorten the session.
    node.receive(4, kv::LeaseKeepAliveReply{9, Instant{} + seconds(20), seconds(60)});
    CHECK(m.deadline == Instant{} + seconds(89));
}

TEST_CASE("etcd_recipe: a leader steps down if Proclaim finds its key gone",
          "[etcd_recipe][lease][safety]") {
    const bool found = GENERATE(true, false);
    EtcdNode node(1, 3);
    node.initial_leader = 1;
    node.start();
    node.command(EtcdRecipe::Proclaim{});
    node.receive(4, kv::TxnReply{node.state.memory.member.campaign, 7, found, false, {}});
    CHECK(node.view().leads() == found);
}

TEST_CASE("etcd_recipe: a reply to a request from before a restart is ignored",
          "[etcd_recipe][lease][safety]") {
    EtcdNode node(1, 3);
    node.start();
    const std::int64_t request = node.state.memory.member.campaign;
    node.restart();
    node.receive(4, kv::LeaseGrantReply{request, 8, seconds(60)});
    CHECK(node.state.memory.member.step == EtcdRecipe::Step::granting);
}

TEST_CASE("etcd_recipe: a leader's death wakes only the next in line",
          "[etcd_recipe][lease][cost]") {
    const NodeId n = GENERATE(3u, 5u, 9u);
    Story s("etcd_recipe", n, plain(), Dict{{"network", network(5)}, {"initial_leader", 1}});
    s.until(500);
    s.crash(1);
    s.until(9'990);
    const std::int64_t before = s.sent("Range");
    std::int64_t waiting = 0;
    for (NodeId node = 2; node <= n; ++node) {
        waiting += s.field(node, "memory.member.waits_for") == Value("leader/1") ? 1 : 0;
    }
    CHECK(waiting == 1);
    s.until(10'300);
    REQUIRE(s.leader() != no_node);
    // One candidate reads whether it is next, and each of the n - 1 observers reads who leads.
    CHECK(s.sent("Range") - before == 1 + (n - 1));
}

TEST_CASE("etcd_recipe: if a key in the middle is deleted, its successor watches the key before it",
          "[etcd_recipe][lease]") {
    Story s("etcd_recipe", 3, plain(), Dict{{"network", network(5)}, {"initial_leader", 1}});
    s.until(500);
    const NodeId second = s.field(2, "memory.member.waits_for") == Value("leader/1") ? 2 : 3;
    const NodeId third = 5 - second;
    s.act(command(second, "Resign"));
    s.for_ms(100);
    CHECK(s.leader() == 1);
    CHECK(s.field(third, "memory.member.waits_for") == Value("leader/1"));
    CHECK(s.field(second, "memory.member.step") == Value("out"));
    s.act(command(second, "Campaign"));
    s.for_ms(100);
    s.act(command(1, "Resign"));
    s.for_ms(100);
    CHECK(s.all_follow(third));  // the member that campaigned again is last in line
}

TEST_CASE("etcd_recipe: closing a session hands over at once", "[etcd_recipe][lease]") {
    Story s("etcd_recipe", 3, plain(),
            Dict{{"network", network(5)}, {"initial_leader", 1}, {"one_leader_at_a_time", true}});
    s.until(500);
    s.act(command(1, "Close"));
    s.for_ms(30);  // enough for the revocation, the watch event and a read
    CHECK(s.leader() != 1);
    CHECK(s.leader() != no_node);
    CHECK(s.violations() == 0);
}

TEST_CASE("etcd_recipe: a lost answer to the put makes no second key",
          "[etcd_recipe][lease][fault]") {
    Story s("etcd_recipe", 2, plain(), Dict{{"network", network(5)}, {"initial_leader", 2}});
    while (s.in_flight("TxnReply").empty()) {
        s->step();
    }
    s.act_on_message("drop", s.in_flight("TxnReply")[0].message);
    s.until(2000);
    CHECK(s.sent("Txn") == 2);
    CHECK(s.field(1, "memory.member.step") == Value("waiting"));
    CHECK(s.field(3, "disk.store.revision") == Value(3));
    CHECK(s.integer(1, "memory.member.revision") == 3);
}

TEST_CASE("etcd_recipe: a lost reply to a lease grant makes no second lease",
          "[etcd_recipe][lease][fault]") {
    Story s("etcd_recipe", 2, plain(), Dict{{"network", network(5)}, {"initial_leader", 2}});
    while (s.in_flight("LeaseGrantReply").empty()) {
        s->step();
    }
    s.act_on_message("drop", s.in_flight("LeaseGrantReply")[0].message);
    s.until(2000);
    CHECK(s.sent("LeaseGrant") == 2);
    CHECK(s.field(3, "disk.store.leases").get_if<List>()->size() == 2);
    CHECK(s.field(1, "memory.member.step") == Value("waiting"));
}

TEST_CASE("etcd_recipe: an answer counts even if it takes longer than the retry interval",
          "[etcd_recipe][lease][liveness]") {
    Story s("etcd_recipe", 2, plain(), Dict{{"network", network(600)}});
    // The winner needs three round trips: for its lease, its key and the older keys.
    s.until(3599);
    CHECK(s.leader() == no_node);
    s.until(3600);
    REQUIRE(s.leader() != no_node);
    s.until(30'000);
    CHECK(s.all_follow(s.leader()));
    CHECK(s.field(3, "disk.store.last_lease") == Value(2));
    CHECK(s.field(3, "disk.store.revision") == Value(3));
}

TEST_CASE("etcd_recipe: counted from sending, a session begins with the try that made its lease",
          "[etcd_recipe][lease][safety]") {
    Story s("etcd_recipe", 1, plain(Dict{{"count_from", "sending"}}),
            Dict{{"network", network(5)}});
    s.until(1);
    s.cut(nodes({2}), nodes({1}), false);
    s.until(3999);
    s.act("heal");
    s.until(4010);
    CHECK(s.due_ns(1, "deadline") == seconds(10).ns);
}

TEST_CASE("etcd_recipe: a lost event is resent when the watch is re-registered",
          "[etcd_recipe][lease][fault]") {
    Story s("etcd_recipe", 2, plain(), Dict{{"network", network(5)}, {"initial_leader", 2}});
    s.until(500);
    s.act(command(2, "Resign"));
    s.until(506);
    for (const PendingEvent& event : s.in_flight("WatchReply")) {
        s.act_on_message("drop", event.message);
    }
    s.until(1000);
    CHECK(s.leader() == no_node);
    s.until(2600);
    CHECK(s.all_follow(1));
}

TEST_CASE("etcd_recipe: Proclaim rewrites the leader's key, and detects that the key is gone",
          "[etcd_recipe][lease]") {
    Story s("etcd_recipe", 2, plain(), Dict{{"network", network(5)}, {"initial_leader", 1}});
    s.until(500);
    s.act(command(1, "Proclaim"));
    s.until(520);
    const Value key = (*s.field(3, "disk.store.keys").get_if<List>())[0];
    CHECK(at_path(key, "version") == Value(2));
    CHECK(at_path(key, "create_revision") == Value(2));
    CHECK(s.role(1) == Role::leader);
    CHECK(s.epoch(1) == 2);
    s.pause(1);
    s.until(11'000);
    REQUIRE(s.role(2) == Role::leader);
    // The clock is set back so that the node cannot notice the expiry by itself.
    s.act(Dict{{"action", "set_clock"}, {"node", 1}, {"offset_ms", -20'000}});
    s.resume(1);
    s.act(command(1, "Proclaim"));
    s.for_ms(11);
    CHECK(s.role(1) == Role::follower);
}

// --- sessions -----------------------------------------------------------------------------------

TEST_CASE(
    "etcd_recipe: a keep-alive is sent TTL / 3 after a reply, and repeated until it is answered",
    "[etcd_recipe][lease][cost]") {
    Story s("etcd_recipe", 1, Dict{}, Dict{{"network", network(5)}, {"initial_leader", 1}});
    s.until(19'999);
    CHECK(s.sent("LeaseKeepAlive") == 1);  // the first keep-alive is sent immediately
    // The reply came at 10 ms, so the next keep-alive is due at 20.010 s and sent at the poll of
    // 20.5 s.
    s.until(20'499);
    CHECK(s.sent("LeaseKeepAlive") == 1);
    s.cut(nodes({2}), nodes({1}), false);
    s.until(20'500);
    CHECK(s.sent("LeaseKeepAlive") == 2);
    s.until(22'999);
    CHECK(s.sent("LeaseKeepAlive") == 6);
}

TEST_CASE("etcd_recipe: a session ends at the first poll after a TTL without a reply",
          "[etcd_recipe][lease][safety]") {
    const bool sending = GENERATE(false, true);
    Story s("etcd_recipe", 1, Dict{{"count_from", sending ? "sending" : "receiving"}},
            Dict{{"network", network(5)}, {"initial_leader", 1}});
    s.until(30'000);  // the second keep-alive left at 20.5 s and was answered at 20.51 s
    s.cut(nodes({1}), nodes({2}), true);
    // The deadline is 80.5 or 80.51 s, and the poll at 81 s notices it.
    s.until(80'999.999'999);
    CHECK(s.role(1) == Role::leader);
    s.until(81'000);
    CHECK(s.role(1) == Role::follower);
    CHECK(s.sent("LeaseGrant") == 1);  // it immediately requests a new session
}

TEST_CASE("etcd_recipe: with perfect clocks, two nodes lead while a session outlasts its lease",
          "[etcd_recipe][lease][safety]") {
    // The service and the client poll at the same times. The last keep-alive arrives at 20.505 s,
    // so the lease expires at 80.505 s and the client's deadline is 80.51 s. Both notice at 81 s.
    const auto two_lead = [](const Value& options, std::int64_t* stopped, std::int64_t* acts) {
        Story s(
            "etcd_recipe", 2, options,
            Dict{{"network", network(5)}, {"initial_leader", 1}, {"one_leader_at_a_time", true}});
        s.until(30'000);
        s.cut(nodes({1}), nodes({3}), true);
        *stopped = s.due_ns(1, "deadline");
        // Three delays: the event, the read and its reply.
        *acts = s.due_ns(3, "expiry") + ms(15).ns;
        s.until(100'000);
        CHECK(s.role(2) == Role::leader);
        CHECK((s.violations() > 0) == (s.metrics().split_brain.ns > 0));
        return s.metrics().split_brain.ns;
    };
    std::int64_t stopped = 0, acts = 0;
    // With etcd's defaults and aligned polls, the old leader stops before the new one starts.
    CHECK(two_lead(Dict{}, &stopped, &acts) == 0);
    CHECK(stopped == seconds(81).ns);
    CHECK(acts == seconds(81).ns + ms(15).ns);
    // If the service notices earlier, as it does when its polls are not aligned, the overlap is
    // half a second.
    CHECK(two_lead(Dict{{"server_poll_ms", 0}}, &stopped, &acts) == ms(480).ns);
    CHECK(acts == ms(80'505 + 15).ns);
    // Without polls there is no overlap, because the old leader is late by one delay and the new
    // one needs three.
    CHECK(two_lead(Dict{{"server_poll_ms", 0}, {"deadline_poll_ms", 0}}, &stopped, &acts) == 0);
    CHECK(stopped == ms(80'510).ns);
    // Counting from the sending does not help while the client polls. The two changes together
    // remove the overlap.
    CHECK(two_lead(Dict{{"server_poll_ms", 0}, {"count_from", "sending"}}, &stopped, &acts) ==
          ms(480).ns);
    CHECK(two_lead(Dict{{"server_poll_ms", 0}, {"deadline_poll_ms", 0}, {"count_from", "sending"}},
                   &stopped, &acts) == 0);
    CHECK(stopped == ms(80'500).ns);
}

TEST_CASE("etcd_recipe: a candidate whose own key has expired still wins, and steps down later",
          "[etcd_recipe][lease][safety]") {
    // waitDeletes checks only earlier keys. Node 2's messages are lost for a while, so its lease
    // expires. Its clock is slow, so it has not noticed that when the leader resigns.
    Story s(
        "etcd_recipe", 3, plain(),
        Dict{{"network", network(5)},
             {"initial_leader", 1},
             {"nodes", List{Dict{{"node", 2}, {"config", Dict{{"clock_drift_ppm", -300'000}}}}}}});
    s.until(200);
    REQUIRE(s.field(2, "memory.member.waits_for") == Value("leader/1"));
    s.cut(nodes({2}), nodes({4}), false);
    s.until(10'300);
    const Value keys = s.field(4, "disk.store.keys");
    for (const Value& key : *keys.get_if<List>()) {
        REQUIRE_FALSE(at_path(key, "value") == Value(2));
    }
    s.act("heal");
    s.act(command(1, "Resign"));
    s.for_ms(26);
    CHECK(s.role(2) == Role::leader);  // node 3 leads too, because its key is the oldest
    CHECK(s.role(3) == Role::leader);
    s.for_ms(1'000);
    CHECK(s.role(2) == Role::follower);  // node 2 has learned that its lease has expired
    CHECK(s.all_follow(3));
}

TEST_CASE("etcd_recipe: after a crash of the service, all leases get their full TTL again",
          "[etcd_recipe][lease][fault]") {
    Story s("etcd_recipe", 3, plain(),
            Dict{{"network", network(5)}, {"one_leader_at_a_time", true}});
    s.until(5'000);
    const NodeId leader = s.leader();
    const Epoch revision = s.epoch(leader);
    s.crash(4);
    s.for_ms(4'000);
    CHECK(s.leader() == leader);
    s.restart(4);
    s.crash(leader);
    const double back = s.now_ms();
    REQUIRE(s.until_leader(20'000));
    CHECK(s.now_ms() - back > 11'000);  // one TTL plus promote_extend_ms
    // at the latest when the watch is re-registered
    CHECK(s.now_ms() - back <= 11'000 + 2'000 + 20);
    CHECK(s.epoch(s.leader()) > revision);
    CHECK(s.violations() == 0);
}

TEST_CASE("etcd_recipe: bad options are refused", "[etcd_recipe][lease][format]") {
    const auto refused = [](const char* name, const Value& value, const std::string& must) {
        CHECK_THROWS_WITH(Story("etcd_recipe", 3, Dict{{name, value}}),
                          contains(name) && contains(must));
    };
    refused("session_ttl_ms", 999, "must be a whole number of seconds, at least 1000");
    refused("session_ttl_ms", 1500, "must be a whole number of seconds, at least 1000");
    refused("keep_alive_poll_ms", 0, "must be above 0");
    refused("retry_interval_ms", 0, "must be above 0");
    refused("watch_check_ms", 0, "must be above 0");
}

TEST_CASE(
    "etcd_recipe: with sessions counted from sending and no polls, no fault makes two leaders",
    "[etcd_recipe][lease][safety][fault]") {
    std::int64_t leaderships = 0;
    for (std::int64_t seed = 0; seed < seeds(150); ++seed) {
        Story s(
            "etcd_recipe", 4,
            plain(Dict{
                {"count_from", "sending"}, {"session_ttl_ms", 3'000}, {"keep_alive_poll_ms", 100}}),
            Dict{{"seed", seed},
                 {"network", Dict{{"one_way_delay_ms", List{0.1, 90}},
                                  {"loss_probability", 0.1},
                                  {"duplicate_probability", 0.2}}},
                 {"one_leader_at_a_time", true}},
            false);
        CAPTURE(seed);
        const RandomStream stream{mix64(static_cast<std::uint64_t>(seed))};
        for (std::uint64_t i = 0; i < 20; ++i) {
            s.for_ms(500 + 4'000 * open_unit(stream.word(3 * i)));
            const auto victim = static_cast<NodeId>(1 + stream.word(3 * i + 1) % 5);
            switch (stream.word(3 * i + 2) % 5) {
                case 0:
                    s.crash(victim);
                    break;
                case 1:
                    s.restart(victim);
                    break;
                case 2:
                    s.cut(List{victim}, nodes({5}), victim % 2 == 0);
                    break;
                case 3:
                    s.act(command(victim, seed % 2 == 0 ? "Resign" : "Campaign"));
                    break;
                default:
                    s.act("heal");
                    break;
            }
        }
        REQUIRE(s.violations() == 0);
        leaderships += s.metrics().leaderships;
        // After all faults are repaired, the cluster must elect a leader again.
        s.act("heal");
        for (NodeId node = 1; node <= 5; ++node) {
            s.restart(node);
            if (node < 5) {
                s.act(command(node, "Campaign"));
            }
        }
        s.for_ms(20'000);
        REQUIRE(s.leader() != no_node);
    }
    CHECK(leaderships > seeds(150));
}

// --- the leader crashes -------------------------------------------------------------------------

TEST_CASE("etcd_recipe: whenever the leader crashes, 2 to 9 members have a new one in time",
          "[etcd_recipe][lease][liveness][acceptance]") {
    // The bound is TTL + server_poll + 4 delays. It is derived in docs/protocols/etcd_recipe.md.
    leader_crash::survives(
        {.protocol = "etcd_recipe",
         .bound_ms = [](const leader_crash::Crash&) { return 60'000 + 500 + 4 * 10; },
         .stays_ms = 30'000,
         .patience_ms = 70'000,
         .heartbeat_ms = 21'000,
         .slowest_share = 0.95,
         .seeds = 300},
        GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u));
}

TEST_CASE("etcd_recipe: golden runs match their stored hashes", "[etcd_recipe][lease][golden]") {
    golden::check_runs(
        "etcd_recipe",
        {
            {"etcd_plain", "etcd_recipe", 3, Dict{}, Dict{{"seed", 1}}, 300'000},
            {"etcd_crashes", "etcd_recipe", 5, Dict{{"session_ttl_ms", 5'000}},
             Dict{{"seed", 2},
                  {"actions", List{golden::plan(golden::random_node("crash"), 10'000)}}},
             100'000},
            {"etcd_bad_world", "etcd_recipe", 5,
             Dict{{"session_ttl_ms", 3'000}, {"count_from", "sending"}},
             Dict{
                 {"seed", 3}, {"network", golden::bad_links()}, {"every_node", golden::machines()}},
             60'000},
        });
}

}  // namespace etcd_recipe_test
