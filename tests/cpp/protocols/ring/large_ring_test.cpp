// Tests of very large rings, which cover the shuffled order and a whole election.
#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "electionlab/protocols/ring/id_ring.h"

#include "catch_shim.h"
#include "rings.h"

namespace large_ring_test {

using namespace rings;

namespace {

IdRingOptions shuffled_ring(NodeId nodes, std::int64_t seed) {
    IdRingOptions options;
    options.shuffle.seed = seed;
    options.validate(nodes);
    options.prepare(nodes);
    return options;
}

/// Returns the number of Election messages for an order. Each id travels clockwise to the next
/// greater id, and the greatest circles the whole ring. A stack sums these distances in linear
/// time.
std::int64_t messages_by_order(const Ids& clockwise) {
    const std::size_t n = clockwise.size();
    auto sum = static_cast<std::int64_t>(n);
    std::vector<std::size_t> in_flight;  // the positions of ids that have met no greater id yet
    for (std::size_t at = 0; at < 2 * n; ++at) {
        while (!in_flight.empty() && clockwise[in_flight.back()] < clockwise[at % n]) {
            sum += static_cast<std::int64_t>(at - in_flight.back());
            in_flight.pop_back();
        }
        if (at < n) {
            in_flight.push_back(at);
        }
    }
    return sum;
}

}  // namespace

TEST_CASE("id_ring: a shuffled order contains every node once, and is fixed by its seed",
          "[rings][options]") {
    Ids order = shuffled_ring(1000, 3).clockwise();
    CHECK(order != ascending(1000));
    CHECK(order != shuffled_ring(1000, 4).clockwise());
    std::ranges::sort(order);
    CHECK(order == ascending(1000));
    CHECK(shuffled_ring(8, 1).clockwise() == Ids{7, 3, 5, 1, 8, 6, 2, 4});
    CHECK(shuffled_ring(1, 1).clockwise() == Ids{1});
}

TEST_CASE("id_ring: all shuffled orders are equally likely", "[rings][options]") {
    std::map<Ids, int> times;
    const int seeds = 6000;
    for (int seed = 1; seed <= seeds; ++seed) {
        ++times[shuffled_ring(3, seed).clockwise()];
    }
    REQUIRE(times.size() == 6);
    double chi_squared = 0;
    for (const auto& [order, count] : times) {
        chi_squared += (count - seeds / 6.0) * (count - seeds / 6.0) / (seeds / 6.0);
    }
    CHECK(chi_squared < 20.5);  // with 5 degrees of freedom, p = 0.001
}

TEST_CASE("id_ring: the lookup tables agree with a linear search", "[rings][options]") {
    TwoWayRingOptions slow;
    slow.order = {3, 1, 5, 2, 4};
    slow.initiators = {2, 5};
    TwoWayRingOptions fast = slow;
    fast.prepare(5);
    CHECK(slow.tables.position.empty());
    CHECK(fast.tables.position.size() == 6);
    for (NodeId node = 1; node <= 5; ++node) {
        CAPTURE(node);
        CHECK(fast.successor(node, 5) == slow.successor(node, 5));
        CHECK(fast.predecessor(node, 5) == slow.predecessor(node, 5));
        CHECK(fast.predecessor(fast.successor(node, 5), 5) == node);
        CHECK(fast.initiates(node) == slow.initiates(node));
    }
    CHECK(fast.successor(3, 5) == 1);
    CHECK(fast.successor(4, 5) == 3);
    CHECK(fast.initiates(5));
    CHECK_FALSE(fast.initiates(1));
}

TEST_CASE("id_ring: `order` and `shuffle` cannot be combined", "[rings][options][errors]") {
    const auto make = [](const Value& options) { return Story("chang_roberts", 3, options); };
    CHECK_THROWS_WITH(make(Dict{{"order", List{1, 3, 2}}, {"shuffle", 1}}),
                      contains("shuffle=1: must be False when `order` is given"));
    CHECK_THROWS_WITH(make(Dict{{"shuffle", -1}}), contains("shuffle=-1"));
    CHECK(make(Dict{{"shuffle", 5}})->options().find("order")->to_json() == "[]");
}

TEST_CASE("chang_roberts: a large shuffled ring sends exactly the messages that its order predicts",
          "[chang_roberts][cost][scale]") {
    const auto n = static_cast<NodeId>(seeds(100'000));
    const std::int64_t seed = GENERATE(1, 2);
    CAPTURE(n, seed);
    const std::int64_t expected = messages_by_order(shuffled_ring(n, seed).clockwise());
    Story s("chang_roberts", n, Dict{{"shuffle", seed}}, any_delay(seed, false), false);
    REQUIRE(s.until_leader(1e9));
    CHECK(s.leader() == n);
    CHECK(s.sent("Election") == expected);
    CHECK(s.delivered("Election") == expected);
    CHECK(s.sent("Elected") == 1);
    // The mean is n * H_n, and the standard deviation over all orders is about 0.6 n.
    double mean = 0;
    for (NodeId k = 1; k <= n; ++k) {
        mean += static_cast<double>(n) / k;
    }
    CHECK(static_cast<double>(expected) > mean - 3.0 * n);
    CHECK(static_cast<double>(expected) < mean + 3.0 * n);
    REQUIRE(s.until_agreement(1e9));
    CHECK(s.sent("Elected") <= n);
    CHECK(s.violations() == 0);
}

TEST_CASE("chang_roberts: a ring of more than 10000 nodes cannot record a trace",
          "[chang_roberts][errors]") {
    CHECK_THROWS_WITH(Story("chang_roberts", 10'001, Dict{}, Dict{}, true),
                      contains("record=True: must be False with more than 10000 nodes"));
    CHECK(Story("chang_roberts", 10'001, Dict{}, Dict{}, false)->members() == 10'001);
}

}  // namespace large_ring_test
