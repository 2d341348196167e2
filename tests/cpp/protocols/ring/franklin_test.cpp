#include "electionlab/protocols/ring/franklin.h"

#include "catch_shim.h"
#include "machine.h"
#include "rings.h"

namespace franklin_test {

using namespace rings;
using FranklinNode = Machine<Franklin>;
using Election = Franklin::Election;
using Elected = Franklin::Elected;

namespace {

/// Returns the paper's number of rounds, by simulating synchronous rounds in which only local
/// maxima stay active.
std::int64_t rounds(Ids active) {
    std::int64_t count = 1;
    for (; active.size() > 1; ++count) {
        Ids next;
        for (std::size_t i = 0, n = active.size(); i < n; ++i) {
            if (active[i] > active[(i + 1) % n] && active[i] > active[(i + n - 1) % n]) {
                next.push_back(active[i]);
            }
        }
        active = next;
    }
    return count;
}

std::int64_t cost(const Ids& order, const Ids& initiators = {},
                  const Value& config = Dict{{"network", network(1)}}) {
    return greatest_wins("franklin", static_cast<NodeId>(order.size()), ring(order, initiators),
                         config)
        .sent("Election");
}

}  // namespace

TEST_CASE("franklin: every order takes 2n messages a round and at most floor(lg n) + 1 rounds",
          "[franklin][cost]") {
    const NodeId most = seeds(40) > 20 ? 7 : 5;
    for (NodeId n = 2; n <= most; ++n) {
        std::int64_t greatest = 0;
        each_order(n, [&](const Ids& order) {
            const std::int64_t messages = cost(order);
            REQUIRE(messages == 2 * std::int64_t{n} * rounds(order));
            greatest = std::max(greatest, messages);
        });
        CAPTURE(n);
        CHECK(greatest == 2 * n * (floor_lg(n) + 1));  // some order reaches the bound
    }
}

TEST_CASE("franklin: on FIFO links, the cost depends on neither the initiators nor the delays",
          "[franklin][cost][fault]") {
    for (NodeId n = 2; n <= 4; ++n) {
        each_order(n, [&](const Ids& order) {
            each_set(n, [&](const Ids& set) {
                REQUIRE(cost(order, set) == 2 * std::int64_t{n} * rounds(order));
            });
        });
    }
    for (std::int64_t seed = 0; seed < seeds(2000); ++seed) {
        const auto n = static_cast<NodeId>(2 + seed % 15);
        const Ids order = shuffled(n, seed);
        CAPTURE(seed, order);
        REQUIRE(cost(order, {}, any_delay(seed, true)) == 2 * std::int64_t{n} * rounds(order));
    }
}

TEST_CASE("franklin: alternating ids of 2^k nodes take k + 1 rounds", "[franklin][cost]") {
    // Each id is its position with the bits reversed, so half of the active nodes survive each
    // round.
    for (int k = 1; k <= 7; ++k) {
        const NodeId n = NodeId{1} << k;
        Ids order;
        for (NodeId place = 0; place < n; ++place) {
            NodeId id = 0;
            for (int digit = 0; digit < k; ++digit) {
                id |= (place >> digit & 1) << (k - 1 - digit);
            }
            order.push_back(id + 1);
        }
        CAPTURE(n);
        CHECK(cost(order) == 2 * std::int64_t{n} * (k + 1));
    }
}

TEST_CASE("franklin: reordering changes the cost, but the greatest id still wins",
          "[franklin][fault]") {
    std::int64_t costlier = 0, cheaper = 0;
    for (std::int64_t seed = 0; seed < seeds(2000); ++seed) {
        const auto n = static_cast<NodeId>(20 + seed % 21);
        const Ids order = shuffled(n, seed);
        CAPTURE(seed, order);
        const Value far_apart =
            Dict{{"seed", seed},
                 {"network", Dict{{"one_way_delay_ms",
                                   Dict{{"kind", "pareto"}, {"scale_ms", 1}, {"shape", 1.1}}}}}};
        const std::int64_t messages = cost(order, {}, far_apart);
        const std::int64_t in_order = 2 * std::int64_t{n} * rounds(order);
        // This bound is not proved for reordered messages, but no run has exceeded it.
        REQUIRE(messages <= 2 * n * (floor_lg(n) + 1));
        costlier += messages > in_order ? 1 : 0;
        cheaper += messages < in_order ? 1 : 0;
    }
    CHECK(costlier > 0);
    CHECK(cheaper > 0);
}

TEST_CASE("franklin: a ring of one leads without a message", "[franklin]") {
    CHECK(cost({1}) == 0);
}

TEST_CASE("franklin: a node stays active between two smaller ids, and gives up at a greater one",
          "[franklin]") {
    FranklinNode node(3, 5);
    node.start();
    auto sent = node.sent<Election>();
    REQUIRE(sent.size() == 2);
    CHECK(sent[0] == std::pair{NodeId{4}, Election{3, true}});
    CHECK(sent[1] == std::pair{NodeId{2}, Election{3, false}});
    node.receive(2, Election{2, true});
    CHECK(node.effects.sends().empty());
    node.receive(4, Election{1, false});
    CHECK(node.sent<Election>().size() == 2);
    CHECK(node.state.memory.round == 2);
    node.receive(2, Election{1, true});
    node.receive(4, Election{5, false});
    CHECK(node.effects.sends().empty());
    CHECK(node.state.memory.part == RingPart::passive);
    node.receive(4, Election{5, false});
    CHECK(node.sent<Election>().at(0) == std::pair{NodeId{2}, Election{5, false}});
    node.receive(2, Election{1, true});
    CHECK(node.sent<Election>().at(0) == std::pair{NodeId{4}, Election{1, true}});
}

TEST_CASE("franklin: an id that is a round early is queued, and forwarded if the node gives up",
          "[franklin]") {
    FranklinNode node(3, 5);
    node.start();
    node.receive(2, Election{2, true});
    node.receive(2, Election{1, true});  // this id belongs to the next round
    CHECK(node.effects.sends().empty());
    SECTION("the node goes on, and compares it then") {
        node.receive(4, Election{1, false});
        CHECK(node.state.memory.round == 2);
        CHECK(node.state.memory.from_predecessor == IdList{1});
        node.receive(4, Election{2, false});
        CHECK(node.state.memory.round == 3);
    }
    SECTION("the node gives up, and passes it on") {
        node.receive(4, Election{4, false});
        REQUIRE(node.sent<Election>().size() == 1);
        CHECK(node.sent<Election>()[0] == std::pair{NodeId{4}, Election{1, true}});
    }
}

TEST_CASE(
    "franklin: a node whose id returns leads, announces that once, and discards the other copy",
    "[franklin]") {
    FranklinNode node(5, 5);
    node.start();
    node.receive(4, Election{5, true});
    REQUIRE(node.sent<Elected>().size() == 1);
    CHECK(node.sent<Elected>()[0] == std::pair{NodeId{1}, Elected{5}});
    CHECK(node.view() == View{Role::leader, 5, 0});
    node.receive(1, Election{5, false});
    CHECK(node.effects.sends().empty());
    node.receive(4, Elected{5});
    CHECK(node.effects.sends().empty());
    CHECK(node.view().leads());
}

TEST_CASE("franklin: a lost message may leave nobody elected, and never elects another",
          "[franklin][fault]") {
    std::int64_t none = 0;
    for (std::int64_t seed = 0; seed < seeds(1000); ++seed) {
        const auto n = static_cast<NodeId>(2 + seed % 8);
        Story s(
            "franklin", n, ring(shuffled(n, seed)),
            merged(any_delay(seed, true), Dict{{"network", Dict{{"one_way_delay_ms", List{0, 20}},
                                                                {"fifo", true},
                                                                {"loss_probability", 0.05}}}}),
            false);
        s.until(10'000);
        CAPTURE(seed);
        REQUIRE((s.leader() == no_node || s.leader() == n));
        REQUIRE(s.violations() == 0);
        none += s.leader() == no_node ? 1 : 0;
    }
    CHECK(none > 0);
}

TEST_CASE("franklin: with an initial leader, the nodes send nothing", "[franklin]") {
    Story s("franklin", 4, Dict{}, Dict{{"network", network(1)}, {"initial_leader", 2}});
    s.until(100);
    CHECK(s.all_follow(2));
    CHECK(s.sent("Election") == 0);
    s.crash(1);
    s.restart(1);
    s.for_ms(100);
    CHECK(s.role(1) == Role::candidate);  // the leader, node 2, discards node 1's id
    CHECK(s.in_flight().empty());
    CHECK(s.leader() == 2);
}

TEST_CASE("franklin: golden runs match their stored hashes", "[franklin][golden]") {
    golden::check_runs(
        "franklin",
        {
            {"in_order", "franklin", 24, ring(shuffled(24, 1)), odd_machines(1, true), 3000},
            {"overtaking", "franklin", 24, ring(shuffled(24, 2), {3, 7}), odd_machines(2, false),
             3000},
        },
        300);
}

}  // namespace franklin_test
