#include "electionlab/protocols/bully/bully.h"

#include "catch_shim.h"
#include "machine.h"
#include "story.h"

namespace bully_test {

using namespace story;
using BullyNode = Machine<Bully>;

namespace {

// Returns a cluster that follows its highest node. By default, no follower times out until a test
// fires its timer.
Story warm(NodeId count, const Value& options = Dict{{"leader_timeout_ms", 1e6}},
           const Value& config = Dict{}) {
    Story s("bully", count, options,
            merged(Dict{{"network", network(5)}, {"initial_leader", count}}, config));
    s.until(1);
    return s;
}

}  // namespace

TEST_CASE("bully: in the textbook example, B detects that C has failed and becomes leader",
          "[bully][example]") {
    Story s = warm(3);
    s.crash(3);
    s.fire(2, "leader");
    // B asks only C: there is nobody else above it.
    CHECK(s.sent("Election") == 1);
    const auto asked = s.in_flight("Election");
    REQUIRE(asked.size() == 1);
    CHECK(asked[0].node == 3);
    s.until(100);
    CHECK(s.all_follow(2));
    // A takes no part in the election, and only learns the result.
    CHECK(s.sent("Ok") == 0);
    CHECK(s.sent("Coordinator") == 1);
    for (const TraceRow& r : s.rows(RowKind::deliver)) {
        const auto& kind = s->description().messages[static_cast<std::size_t>(r.message_kind)].name;
        CHECK((r.node != 1 || kind == "Coordinator" || kind == "Heartbeat"));
    }
}

TEST_CASE("bully: an election's message counts match the closed forms for every detector",
          "[bully][cost]") {
    const std::int64_t n = GENERATE(3, 4, 5, 6, 7, 8, 9, 10);
    for (std::int64_t detector = 1; detector < n; ++detector) {
        Story s = warm(static_cast<NodeId>(n));
        s.crash(static_cast<NodeId>(n));
        s.fire(static_cast<NodeId>(detector), "leader");
        s.until(200);
        const std::int64_t m = n - detector;
        CAPTURE(n, detector, m);
        REQUIRE(s.all_follow(static_cast<NodeId>(n - 1)));
        CHECK(s.sent("Election") == m * (m + 1) / 2);
        CHECK(s.sent("Ok") == m * (m - 1) / 2);
        CHECK(s.sent("Coordinator") == n - 2);
    }
}

TEST_CASE("bully: the closed forms hold with the delays of a real network, too", "[bully][cost]") {
    for (std::int64_t seed = 0; seed < seeds(200); ++seed) {
        Story s("bully", 6, Dict{{"leader_timeout_ms", 1e6}},
                Dict{{"seed", seed}, {"initial_leader", 6}}, false);
        s.until(1);
        s.crash(6);
        s.fire(1, "leader");
        s.until(200);
        CAPTURE(seed);
        REQUIRE(s.all_follow(5));
        REQUIRE(s.sent("Election") == 15);
        REQUIRE(s.sent("Ok") == 10);
        REQUIRE(s.sent("Coordinator") == 4);
    }
}

TEST_CASE("bully: a node starts no second election while its first is running", "[bully]") {
    BullyNode node(2, 4);
    node.initial_leader = 4;
    node.start();
    node.receive(1, Bully::Election{4});
    CHECK(node.sent<Bully::Ok>().size() == 1);
    CHECK(node.sent<Bully::Election>().size() == 2);  // to nodes 3 and 4
    CHECK(node.sets(Bully::Timer::answer));
    node.receive(1, Bully::Election{4});
    CHECK(node.sent<Bully::Ok>().size() == 1);
    CHECK(node.sent<Bully::Election>().empty());
    CHECK_FALSE(node.sets(Bully::Timer::answer));  // the running timeout is not restarted
    node.receive(3, Bully::Ok{});
    node.receive(1, Bully::Election{4});
    CHECK(node.sent<Bully::Election>().empty());
}

TEST_CASE("bully: a leader answers Ok and tells the sender alone who leads", "[bully]") {
    const bool top = GENERATE(true, false);
    BullyNode node(4, top ? 4 : 5);
    node.start();
    if (!top) {
        node.expire(Bully::Timer::answer);
    }
    REQUIRE(node.view().leads());
    // The sender has just started, or it has missed the heartbeats of node 4 or 5.
    for (const NodeId missed : {no_node, NodeId{4}, NodeId{5}}) {
        node.receive(2, Bully::Election{missed});
        REQUIRE(node.sent<Bully::Ok>().size() == 1);
        const auto announced = node.sent<Bully::Coordinator>();
        REQUIRE(announced.size() == 1);
        CHECK(announced[0].first == 2);
        CHECK(node.sent<Bully::Election>().empty());
        CHECK(node.view().leads());
        CHECK_FALSE(node.sets(Bully::Timer::heartbeat));  // the heartbeat timer is not restarted
    }
    node.receive(3, Bully::Heartbeat{});  // a lower node claims to lead, and is corrected
    REQUIRE(node.sent<Bully::Coordinator>().size() == 1);
    CHECK(node.sent<Bully::Coordinator>()[0].first == 3);
}

TEST_CASE("bully: a follower starts an election only if the missing leader is its own", "[bully]") {
    BullyNode node(2, 4);
    node.start();
    node.receive(3, Bully::Coordinator{});
    REQUIRE(node.view() == View{Role::follower, 3, 0});
    for (const NodeId missed : {no_node, NodeId{4}, NodeId{2}}) {
        node.receive(1, Bully::Election{missed});
        CHECK(node.sent<Bully::Ok>().size() == 1);
        CHECK(node.sent<Bully::Election>().empty());
        CHECK(node.view() == View{Role::follower, 3, 0});
        CHECK_FALSE(node.sets(Bully::Timer::leader));  // Election does not reset the leader timeout
    }
    node.receive(1, Bully::Heartbeat{});  // a lower node's claim to lead is ignored
    CHECK(node.view() == View{Role::follower, 3, 0});
    node.receive(1, Bully::Election{3});
    CHECK(node.sent<Bully::Ok>().size() == 1);
    const auto asked = node.sent<Bully::Election>();
    REQUIRE(asked.size() == 2);
    CHECK(asked[0].second.missed == 3);  // its Election names the missing leader
    CHECK(node.view().role == Role::candidate);
    node.receive(3, Bully::Ok{});
    node.expire(Bully::Timer::coordinator);
    REQUIRE(node.sent<Bully::Election>().size() == 2);
    CHECK(node.sent<Bully::Election>()[0].second.missed == 3);
    // The leader is alive, so late Election messages about it are stale.
    node.receive(3, Bully::Coordinator{});
    node.receive(1, Bully::Election{3});
    CHECK(node.sent<Bully::Ok>().size() == 1);
    CHECK(node.view() == View{Role::follower, 3, 0});
    // After this heartbeat, a report that the leader is missing counts again.
    node.receive(3, Bully::Heartbeat{});
    node.receive(1, Bully::Election{3});
    CHECK(node.view().role == Role::candidate);
}

TEST_CASE("bully: a cold start costs O(n^2) messages, however late they arrive", "[bully][cost]") {
    const NodeId n = GENERATE(2u, 3u, 5u, 10u, 20u, 50u, 100u);
    for (std::int64_t seed = 0; seed < seeds(20); ++seed) {
        Story s("bully", n, Dict{}, Dict{{"seed", seed}}, false);
        s.until(1000);
        const std::int64_t pairs = std::int64_t{n} * (n - 1) / 2;
        CAPTURE(n, seed, pairs);
        REQUIRE(s.all_follow(n));
        REQUIRE(s.sent("Election") == pairs);
        REQUIRE(s.sent("Ok") == pairs);
        // One round of announcements, and at most one more to each node that asked.
        REQUIRE(s.sent("Coordinator") >= n - 1);
        REQUIRE(s.sent("Coordinator") <= 2 * (n - 1));
    }
}

TEST_CASE("bully: a restart or a false alarm starts no election storm", "[bully][cost]") {
    const NodeId n = GENERATE(5u, 20u, 50u, 100u);
    for (std::int64_t seed = 0; seed < seeds(10); ++seed) {
        Story s("bully", n, Dict{}, Dict{{"seed", seed}, {"initial_leader", n}}, false);
        s.until(100);
        CAPTURE(n, seed);
        s.crash(1);
        s.until(200);
        s.restart(1);
        s.until(400);
        REQUIRE(s.all_follow(n));
        REQUIRE(s.sent("Election") == n - 1);
        REQUIRE(s.sent("Ok") == n - 1);
        REQUIRE(s.sent("Coordinator") == 1);
        // Node 1 wrongly suspects the leader, so all higher nodes start elections.
        s.fire(1, "leader");
        s.until(1000);
        REQUIRE(s.all_follow(n));
        // Each node starts one election, and one more if a heartbeat arrived in between.
        REQUIRE(s.sent("Election") <= n - 1 + std::int64_t{2} * (n * (n - 1) / 2));
    }
}

TEST_CASE("bully: lost messages only delay the election of a leader", "[bully][liveness][fault]") {
    const NodeId n = GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u);
    for (std::int64_t seed = 0; seed < seeds(200); ++seed) {
        Story s("bully", n, Dict{},
                Dict{{"seed", seed}, {"network", network(8, Dict{{"loss_probability", 0.3}})}},
                false);
        CAPTURE(n, seed);
        REQUIRE(s.until_agreement(20'000));
        s.until(3000 + 10 * static_cast<double>(seed % 100));
        s.crash(n);
        REQUIRE(s.until_agreement(30'000));
        // Without further loss, the cluster is stable after the three timeouts and two delays.
        s.act(Dict{{"action", "set_link"}, {"link", Dict{{"loss_probability", 0}}}});
        s.for_ms(2 * (200 + 150 + 50 + 20));
        REQUIRE(s.all_follow(n - 1));
        const auto changes = s.metrics().leaderships;
        s.for_ms(2000);
        REQUIRE(s.all_follow(n - 1));
        REQUIRE(s.metrics().leaderships == changes);
    }
}

TEST_CASE("bully: Election goes only to higher nodes, and Coordinator only to lower ones",
          "[bully]") {
    BullyNode node(3, 5);
    node.start();
    const auto asked = node.sent<Bully::Election>();
    REQUIRE(asked.size() == 2);
    CHECK(asked[0].first == 4);
    CHECK(asked[1].first == 5);
    node.expire(Bully::Timer::answer);
    const auto announced = node.sent<Bully::Coordinator>();
    REQUIRE(announced.size() == 2);
    CHECK(announced[0].first == 1);
    CHECK(announced[1].first == 2);
    CHECK(node.view().leads());
}

TEST_CASE("bully: a leader yields only to a higher node, and then stops its heartbeats",
          "[bully]") {
    BullyNode node(4, 5);
    node.start();
    node.expire(Bully::Timer::answer);
    REQUIRE(node.view().leads());
    node.receive(2, Bully::Coordinator{});
    CHECK(node.view().leads());
    node.receive(5, Bully::Coordinator{});
    CHECK(node.view() == View{Role::follower, 5, 0});
    CHECK(node.cancels(Bully::Timer::heartbeat));
}

TEST_CASE("bully: with minimum_nodes, a node leads only while enough nodes follow it",
          "[bully][safety]") {
    BullyOptions options;
    options.minimum_nodes = 3;
    BullyNode node(5, 5, options);
    node.start();
    node.receive(2, Bully::Join{});
    node.receive(2, Bully::Join{});  // a duplicate counts once
    CHECK(node.view().role == Role::candidate);
    node.receive(1, Bully::Join{});
    CHECK(node.view() == View{Role::leader, 5, 0});
    node.expire(Bully::Timer::heartbeat);  // the count of followers restarts here
    CHECK(node.view().leads());
    node.receive(2, Bully::Join{});
    node.expire(Bully::Timer::heartbeat);
    CHECK_FALSE(node.view().leads());

    BullyNode follower(1, 5, options);
    follower.initial_leader = 4;
    follower.start();
    follower.receive(5, Bully::Coordinator{});  // the follower still hears from node 4
    CHECK(follower.view().leader == 4);
    CHECK(follower.sent<Bully::Join>().empty());
}

TEST_CASE("bully: a node leads if it gets no Ok, and retries if it gets no Coordinator",
          "[bully]") {
    BullyNode node(2, 3);
    node.start();
    node.receive(3, Bully::Ok{});
    CHECK(node.cancels(Bully::Timer::answer));
    CHECK(node.sets(Bully::Timer::coordinator));
    CHECK(node.view().role == Role::candidate);
    node.receive(3, Bully::Ok{});  // a second answer changes nothing
    CHECK_FALSE(node.sets(Bully::Timer::coordinator));
    node.expire(Bully::Timer::coordinator);  // node 3 answered and died
    CHECK(node.sent<Bully::Election>().size() == 1);
    node.expire(Bully::Timer::answer);
    CHECK(node.view() == View{Role::leader, 2, 0});
}

TEST_CASE("bully: a node that answers and dies is noticed by the coordinator timeout", "[bully]") {
    Story s = warm(4);
    s.crash(4);
    s.fire(1, "leader");
    // Nodes 2 and 3 have received Election. Node 3 answers nodes 1 and 2, and then crashes.
    s.until(7);
    s.until(12);
    s.crash(3);
    s.until(500);
    CHECK(s.all_follow(2));
}

TEST_CASE("bully: a recovered higher node takes over", "[bully]") {
    Story s = warm(4, Dict{});
    s.crash(4);
    REQUIRE(s.until_agreement(1000));
    CHECK(s.leader() == 3);
    s.restart(4);
    CHECK(s.role(4) == Role::leader);  // there is no higher node to ask
    s.for_ms(6);
    CHECK(s.all_follow(4));
    s.crash(2);
    s.for_ms(20);
    s.restart(2);  // a lower node that recovers changes nothing
    s.for_ms(500);
    CHECK(s.all_follow(4));
}

TEST_CASE("bully: a partition creates two leaders, and only the higher remains after the heal",
          "[bully][split_brain]") {
    Story s("bully", 4, Dict{}, Dict{{"network", network(5)}, {"initial_leader", 4}});
    s.until(100.5);
    s.partition(groups({{1, 2}, {3, 4}}));
    s.until(400);
    CHECK(s.role(2) == Role::leader);
    CHECK(s.role(4) == Role::leader);
    CHECK(s.leader_of(1) == 2);
    CHECK(s.metrics().split_brain > ms(50));
    s.until(500.5);
    s.act("heal");
    s.until(700);
    CHECK(s.all_follow(4));
    const Duration once = s.metrics().split_brain;
    s.until(3000);
    CHECK(s.metrics().split_brain == once);
}

TEST_CASE("bully: the one_leader_at_a_time check reports two simultaneous leaders",
          "[bully][split_brain]") {
    Story s("bully", 4, Dict{},
            Dict{{"network", network(5)}, {"initial_leader", 4}, {"one_leader_at_a_time", true}});
    s.until(100.5);
    s.partition(groups({{1, 2}, {3, 4}}));
    s.until(400);
    REQUIRE(s.violations() == 1);
    CHECK(s->monitor().violations()[0].invariant == "one_leader_at_a_time");
    CHECK(s->monitor().violations()[0].node == 2);
    CHECK(s->monitor().violations()[0].other == 4);
}

TEST_CASE("bully: timeouts must be above zero", "[bully][errors]") {
    const char* name = GENERATE("answer_timeout_ms", "coordinator_timeout_ms",
                                "heartbeat_interval_ms", "leader_timeout_ms");
    CHECK_THROWS_WITH(find_protocol("bully").check_options(Dict{{name, 0}}, 3), contains(name));
}

}  // namespace bully_test
