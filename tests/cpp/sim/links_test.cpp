// Tests what the links remember during a run. See network_test.cpp for whole clusters.
#include "electionlab/sim/links.h"

#include "catch_shim.h"

namespace links_test {

using namespace electionlab;

TEST_CASE("links: a second cut keeps the time of the first", "[sim][network]") {
    Links links;
    links.reset(Network{}, 3);
    Action action;
    action.groups = {{1}, {2}};
    action.both_ways = false;
    CHECK(links.cut(action, Instant{10}));
    CHECK_FALSE(links.cut(action, Instant{20}));
    CHECK_FALSE(links.was_cut_before(1, 2, Instant{10}));
    CHECK(links.was_cut_before(1, 2, Instant{11}));
    CHECK_FALSE(links.was_cut_before(2, 1, Instant{11}));
    CHECK(links.heal(action));
    CHECK_FALSE(links.was_cut_before(1, 2, Instant{11}));
    CHECK_FALSE(links.heal_all());
}

TEST_CASE("links: each direction keeps its latest arrival until a reset", "[sim][network]") {
    const NodeId actors = GENERATE(3, 100);  // large clusters use another kind of table
    Links links;
    links.reset(Network{}, actors);
    links.expect_arrival(1, actors, Instant{20});
    links.expect_arrival(1, actors, Instant{10});
    CHECK(links.last_arrival(1, actors).ns == 20);
    CHECK(links.last_arrival(actors, 1).ns == 0);
    links.reset(Network{}, actors);
    CHECK(links.last_arrival(1, actors).ns == 0);
}

TEST_CASE("links: only a later message on the same link overtakes", "[sim][network]") {
    Links links;
    links.reset(Network{}, 3);
    links.track_overtaking();
    CHECK_FALSE(links.record_arrival(1, 2, 7));
    CHECK_FALSE(links.record_arrival(1, 2, 7));  // a duplicate
    CHECK_FALSE(links.record_arrival(1, 3, 4));
    links.track_overtaking();
    CHECK(links.record_arrival(1, 2, 5));
    CHECK(links.record_arrival(1, 2, 6));
    links.reset(Network{}, 3);
    CHECK_FALSE(links.tracks_overtaking());
}

}  // namespace links_test
