#include "electionlab/protocols/ring/ring.h"

#include "electionlab/core/random.h"

#include "catch_shim.h"
#include "machine.h"
#include "story.h"

namespace ring_test {

using namespace story;
using RingNode = Machine<Ring>;

namespace {

Story warm(NodeId count, const Value& options = Dict{{"leader_timeout_ms", 1e6}},
           const Value& config = Dict{}) {
    Story s("ring", count, options,
            merged(Dict{{"network", network(5)}, {"initial_leader", count}}, config));
    s.until(1);
    return s;
}

std::int64_t rounds(const Story& s) { return s.delivered("Election") + s.delivered("Coordinator"); }

std::size_t circulating(const Story& s) {
    return s.in_flight("Election").size() + s.in_flight("Coordinator").size();
}

}  // namespace

TEST_CASE("ring: in the textbook example, C fails, A collects the list (A, B), and B leads",
          "[ring][example]") {
    Story s = warm(3);
    s.crash(3);
    s.fire(1, "leader");
    s.until(12);
    // B has added itself to the list. It waits in vain for C's acknowledgement, and then skips C.
    CHECK(s.field(2, "memory.target") == Value(3));
    s.until(47);
    const auto back = s.in_flight("Election");
    REQUIRE(back.size() == 1);
    CHECK(back[0].node == 1);
    CHECK(*back[0].fields.find("visited") == nodes({1, 2}));
    s.until(200);
    CHECK(s.all_follow(2));
    CHECK(rounds(s) == 4);  // two trips around the ring of two live nodes
}

TEST_CASE("ring: any single initiator causes two deliveries per live node", "[ring][cost]") {
    const NodeId n = GENERATE(3u, 4u, 5u, 6u, 7u, 8u, 9u, 10u);
    for (NodeId initiator = 1; initiator <= n; ++initiator) {
        for (NodeId dead = 0; dead <= n; ++dead) {  // 0 means that no node is dead
            if (dead == initiator) {
                continue;
            }
            Story s = warm(n, Dict{{"leader_timeout_ms", 1e6}, {"round_timeout_ms", 1e6}});
            if (dead != 0) {
                s.crash(dead);
            }
            // The leader has no timer for its own silence, so a restart makes it the initiator.
            if (initiator == n) {
                s.crash(n);
                s.restart(n);
            } else {
                s.fire(initiator, "leader");
            }
            s.until(800);
            const NodeId live = dead == 0 ? n : n - 1;
            CAPTURE(n, initiator, dead, live);
            REQUIRE(s.all_follow(dead == n ? n - 1 : n));
            CHECK(rounds(s) == 2 * live);
            CHECK(s.delivered("Ack") == 2 * live);
            CHECK(circulating(s) == 0);
        }
    }
}

TEST_CASE("ring: k simultaneous initiators send k times the messages and elect the same leader",
          "[ring][cost]") {
    const NodeId n = GENERATE(3u, 5u, 8u, 10u);
    for (NodeId k = 1; k < n; ++k) {
        Story s = warm(n, Dict{{"leader_timeout_ms", 1e6}, {"round_timeout_ms", 1e6}});
        s.crash(n);
        for (NodeId initiator = 1; initiator <= k; ++initiator) {
            s.fire(initiator, "leader");
        }
        s.until(1000);
        CAPTURE(n, k);
        REQUIRE(s.all_follow(n - 1));
        CHECK(rounds(s) == std::int64_t{k} * 2 * (n - 1));
        CHECK(circulating(s) == 0);
    }
}

TEST_CASE("ring: no orphan message circulates forever when its initiator dies",
          "[ring][liveness]") {
    for (std::int64_t seed = 0; seed < seeds(1500); ++seed) {
        const auto n = static_cast<NodeId>(3 + seed % 7);
        Story s("ring", n, Dict{}, Dict{{"seed", seed}, {"initial_leader", n}}, false);
        const RandomStream stream{mix64(static_cast<std::uint64_t>(seed))};
        const auto initiator = static_cast<NodeId>(uniform_integer(stream.word(0), 1, n - 1));
        s.until(100);
        s.fire(initiator, "leader");
        s.for_ms(200 * open_unit(stream.word(1)));
        s.crash(initiator);
        // Allow for two trips with one skip each, the round timeout of a lost list, and two more
        // trips.
        s.for_ms(2 * (n * 10 + 40) + 600 + 2 * (n * 10 + 40));
        CAPTURE(seed, n, initiator);
        REQUIRE(circulating(s) == 0);
        REQUIRE(s.all_follow(n));
        const auto sent = s.sent("Election");
        s.for_ms(2000);
        REQUIRE(s.sent("Election") == sent);
    }
}

TEST_CASE("ring: lost acknowledgements cost messages, not the election", "[ring][fault]") {
    for (std::int64_t seed = 0; seed < seeds(300); ++seed) {
        Story s("ring", 5, Dict{}, Dict{{"seed", seed}, {"initial_leader", 5}}, false);
        s.until(100);
        s.crash(5);
        // Every acknowledgement of the election is lost.
        while (s.now_ms() < 600 && s->step()) {
            for (const PendingEvent& ack : s.in_flight("Ack")) {
                s.act_on_message("drop", ack.message);
            }
        }
        CAPTURE(seed);
        REQUIRE(s.dropped("by_hand") > 0);
        s.for_ms(2500);
        REQUIRE(s.all_follow(4));
        REQUIRE(circulating(s) == 0);
    }
}

TEST_CASE("ring: a node that is alone leads itself", "[ring]") {
    Story one("ring", 1);
    REQUIRE(one.until_agreement(10));
    Story s = warm(4, Dict{});
    s.crash(4);
    s.crash(3);
    s.crash(2);
    REQUIRE(s.until_agreement(200 + 3 * 40 + 10));
    CHECK(s.all_follow(1));
}

TEST_CASE("ring: large rings elect a leader with a third of their nodes dead, at bounded cost",
          "[ring][liveness][cost]") {
    const NodeId n = GENERATE(20u, 50u, 100u);
    // A trip around the largest ring takes more than 200 ms, and the winner learns its victory only
    // within one trip.
    const double leader_timeout = n == 100 ? 4000 : 200;
    Story s("ring", n, Dict{{"leader_timeout_ms", leader_timeout}}, Dict{{"seed", 5}}, false);
    s.until(3000);
    const std::int64_t all = n;
    CAPTURE(n);
    REQUIRE(s.all_follow(n));
    CHECK(rounds(s) == 2 * all * all);  // at a cold start, every node is an initiator
    CHECK(s.sent("Ack") == 2 * all * all);
    for (NodeId node = 2; node <= n / 3; ++node) {
        s.crash(node);
    }
    s.crash(n);
    const NodeId live = n - n / 3, dead = n / 3;
    // The documented bound applies, because no election is running.
    REQUIRE(s.until_agreement(leader_timeout + 10 + 2 * (live * 10 + dead * 40)));
    s.for_ms(10'000);
    REQUIRE(s.all_follow(n - 1));
    CHECK(circulating(s) == 0);
    CHECK(rounds(s) <= 2 * all * all + 2 * std::int64_t{live} * live + 4 * all * live);
}

TEST_CASE("ring: a node skips a dead successor, and tries it again with the next message",
          "[ring]") {
    RingNode node(2, 5);
    node.initial_leader = 5;
    node.start();
    node.expire(Ring::Timer::leader);
    REQUIRE(node.sent<Ring::Election>().size() == 1);
    CHECK(node.sent<Ring::Election>()[0].first == 3);
    node.expire(Ring::Timer::ack);
    CHECK(node.sent<Ring::Election>()[0].first == 4);
    const auto number = node.sent<Ring::Election>()[0].second.number;
    node.receive(4, Ring::Ack{number});
    CHECK(node.cancels(Ring::Timer::ack));
    CHECK(node.state.memory.outbox.empty());
    node.receive(1, Ring::Election{IdList{4, 5, 1}, 8});
    CHECK(node.sent<Ring::Ack>().size() == 1);
    REQUIRE(node.sent<Ring::Election>().size() == 1);
    // Node 3 is tried again, because it may be back.
    CHECK(node.sent<Ring::Election>()[0].first == 3);
    CHECK(node.sent<Ring::Election>()[0].second.visited == IdList{4, 5, 1, 2});
}

TEST_CASE("ring: a list never passes its initiator untried", "[ring]") {
    RingNode node(2, 6);
    node.initial_leader = 6;
    node.start();
    node.expire(Ring::Timer::leader);
    node.expire(Ring::Timer::ack);
    node.expire(Ring::Timer::ack);  // nodes 3 and 4 are skipped, and node 5 has not answered yet
    const auto receiver_of_list = [&](const IdList& visited) {
        node.receive(1, Ring::Election{visited, 1});
        return node.sent<Ring::Election>().at(0).first;
    };
    CHECK(receiver_of_list({1}) == 5);
    node.receive(1, Ring::Coordinator{6, IdList{4, 1}, 2});
    CHECK(node.sent<Ring::Coordinator>().at(0).first == 5);
    CHECK(receiver_of_list({4, 1}) == 4);
    CHECK(node.sets(Ring::Timer::ack));  // node 4 gets a whole timeout to answer
}

TEST_CASE("ring: a node neither follows nor forwards the announcement of a lower node", "[ring]") {
    RingNode node(3, 4);
    node.start();
    node.receive(2, Ring::Coordinator{2, IdList{1, 2}, 1});
    CHECK(node.sent<Ring::Ack>().size() == 1);
    CHECK(node.sent<Ring::Coordinator>().empty());
    CHECK(node.view().role == Role::candidate);
    CHECK_FALSE(node.cancels(Ring::Timer::round));
    node.receive(2, Ring::Coordinator{3, IdList{1, 2}, 2});
    CHECK(node.view().leads());
}

TEST_CASE("ring: the highest node leads in the end, whenever it restarts", "[ring][liveness]") {
    for (std::int64_t seed = 0; seed < seeds(1000); ++seed) {
        const auto n = static_cast<NodeId>(3 + seed % 4);
        Story s("ring", n, Dict{}, Dict{{"seed", seed}, {"initial_leader", n}}, false);
        const RandomStream stream{mix64(static_cast<std::uint64_t>(seed))};
        s.until(100);
        s.crash(n);
        s.for_ms(150 + 250 * open_unit(stream.word(0)));
        s.restart(n);
        s.for_ms(2000);
        CAPTURE(seed, n);
        REQUIRE(s.all_follow(n));
    }
}

TEST_CASE(
    "ring: outside an election, heartbeats count if they come from the leader or a higher node",
    "[ring]") {
    RingNode node(2, 5);
    node.initial_leader = 4;
    node.start();
    node.receive(4, Ring::Heartbeat{});
    CHECK(node.sets(Ring::Timer::leader));
    node.receive(3, Ring::Heartbeat{});
    CHECK_FALSE(node.sets(Ring::Timer::leader));
    CHECK(node.view().leader == 4);
    node.receive(5, Ring::Heartbeat{});
    CHECK(node.view().leader == 5);
    node.expire(Ring::Timer::leader);
    CHECK(node.sets(Ring::Timer::round));
    node.receive(5, Ring::Heartbeat{});
    CHECK(node.view().role == Role::candidate);
}

TEST_CASE(
    "ring: a leader that receives a list stops its heartbeats, and awaits each acknowledgement",
    "[ring]") {
    RingNode node(5, 5);
    node.initial_leader = 5;
    node.start();
    node.receive(4, Ring::Election{IdList{3, 4}, 1});
    CHECK(node.view().role == Role::candidate);
    CHECK(node.cancels(Ring::Timer::heartbeat));
    node.receive(4, Ring::Election{IdList{4}, 2});
    const auto& outbox = node.state.memory.outbox;
    REQUIRE(outbox.size() == 2);
    node.receive(1, Ring::Ack{outbox[1].number});
    CHECK(outbox.size() == 1);
    CHECK(node.sets(Ring::Timer::ack));
}

TEST_CASE("ring: if the initiator dies, the next node that gets its list again announces a leader",
          "[ring]") {
    RingNode node(1, 5);
    node.initial_leader = 5;
    node.start();
    // The list returns to node 1, so its initiator, node 5, was skipped and is dead.
    node.receive(4, Ring::Election{IdList{5, 1, 2, 3, 4}, 7});
    REQUIRE(node.sent<Ring::Coordinator>().size() == 1);
    CHECK(node.sent<Ring::Coordinator>()[0].second.leader == 4);
    CHECK(node.sent<Ring::Election>().empty());
    CHECK(node.view() == View{Role::follower, 4, 0});

    RingNode initiator(5, 5);
    initiator.start();
    // The initiator's own list returns.
    initiator.receive(4, Ring::Election{IdList{5, 1, 2, 3, 4}, 7});
    REQUIRE(initiator.sent<Ring::Coordinator>().size() == 1);
    CHECK(initiator.sent<Ring::Coordinator>()[0].second.leader == 5);
    CHECK(initiator.view().leads());
}

TEST_CASE("ring: an announcement stops after it has circled the ring", "[ring]") {
    RingNode node(2, 3);
    node.start();
    node.receive(1, Ring::Coordinator{3, IdList{1}, 5});
    REQUIRE(node.sent<Ring::Coordinator>().size() == 1);
    CHECK(node.sent<Ring::Coordinator>()[0].second.visited == IdList{1, 2});
    node.receive(1, Ring::Coordinator{3, IdList{2, 3, 1}, 6});
    CHECK(node.sent<Ring::Ack>().size() == 1);
    CHECK(node.sent<Ring::Coordinator>().empty());
}

TEST_CASE(
    "ring: a copy of an unacknowledged list is dropped, unless it has collected a higher node",
    "[ring]") {
    RingNode node(1, 6);
    node.initial_leader = 6;
    node.start();
    const auto forwards = [&](const IdList& visited) {
        node.receive(visited.ids().back(), Ring::Election{visited, 1});
        CHECK(node.sent<Ring::Ack>().size() == 1);
        return !node.sent<Ring::Election>().empty();
    };
    CHECK(forwards({6, 3}));
    CHECK_FALSE(forwards({6, 3}));
    CHECK_FALSE(forwards({6, 2}));
    CHECK(forwards({6, 4, 3}));  // node 4 wins if the initiator has died
    CHECK(forwards({5, 3}));
    node.receive(2, Ring::Ack{node.state.memory.outbox.back().number});
    CHECK(forwards({5, 3}));
}

TEST_CASE("ring: a copy of an unacknowledged announcement is obeyed, but not forwarded", "[ring]") {
    RingNode node(3, 5);
    node.start();
    const auto forwards = [&](NodeId leader, const IdList& visited) {
        node.receive(2, Ring::Coordinator{leader, visited, 1});
        CHECK(node.view().leader == leader);
        return !node.sent<Ring::Coordinator>().empty();
    };
    CHECK(forwards(5, {1}));
    CHECK(forwards(4, {1}));
    CHECK_FALSE(forwards(5, {1, 2}));
    CHECK(forwards(5, {2}));
    // Two copies of the node's own list return, and it announces their result once.
    node.receive(2, Ring::Election{IdList{3, 5, 2}, 2});
    CHECK(node.sent<Ring::Coordinator>().size() == 1);
    node.receive(2, Ring::Election{IdList{3, 4, 5, 2}, 3});
    CHECK(node.sent<Ring::Coordinator>().empty());
}

TEST_CASE("ring: each side of a partition elects its own leader, and a heal ends that",
          "[ring][split_brain]") {
    Story s("ring", 5, Dict{}, Dict{{"network", network(5)}, {"initial_leader", 5}});
    s.until(100.5);
    s.partition(groups({{1, 2}, {3, 4, 5}}));
    s.until(1500);
    CHECK(s.role(2) == Role::leader);
    CHECK(s.role(5) == Role::leader);
    CHECK(s.metrics().split_brain > ms(500));
    s.act("heal");
    s.for_ms(1500);
    CHECK(s.all_follow(5));
}

}  // namespace ring_test
