// Tests a clock's arithmetic. See clock_test.cpp for whole clusters.
#include "electionlab/sim/node_clock.h"

#include "catch_shim.h"

namespace node_clock_test {

using namespace electionlab;

TEST_CASE("node clock: a deadline is the first instant with enough local time", "[sim][clock]") {
    NodeClock clock(Duration{-5}, 300'000'000);
    clock.set_drift(Instant{17}, GENERATE(-500'000'000, -1, 0, 123'456'789, 500'000'000));
    for (Instant now{17}; now.ns < 30; ++now.ns) {
        for (Duration wait{0}; wait.ns < 12; ++wait.ns) {
            Instant first = now;
            while (clock.read(first) - clock.read(now) < wait) {
                ++first.ns;
            }
            REQUIRE(clock.deadline(now, wait).ns == first.ns);
        }
    }
}

TEST_CASE("node clock: a stopped clock moves only by hand, at its own rate", "[sim][clock]") {
    NodeClock clock(Duration{7}, 0, true);
    CHECK_FALSE(clock.runs_at_true_rate());
    clock.set_drift(Instant{1000}, 100'000'000);
    CHECK(clock.read(Instant{2000}).ns == 7);
    clock.advance(Duration{100});
    CHECK(clock.read(Instant{2000}).ns == 117);
}

}  // namespace node_clock_test
