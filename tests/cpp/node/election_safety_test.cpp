#include "electionlab/node/election_safety.h"

#include <vector>

#include "catch_shim.h"

namespace election_safety_test {

using namespace electionlab;

TEST_CASE("election safety: other_leader finds another acting leader", "[node][properties]") {
    std::vector<View> views(5);
    CHECK(other_leader(views, 1) == no_node);
    views[2].role = Role::leader;
    CHECK(other_leader(views, 3) == no_node);
    CHECK(other_leader(views, 1) == 3);
    views[4].role = Role::leader;
    CHECK(other_leader(views, 3) == 5);
    CHECK(other_leader(views, 5) == 3);
    views[4].role = Role::paused;
    CHECK(other_leader(views, 3) == no_node);
}

TEST_CASE("election safety: a second leader of an epoch is detected, however late",
          "[node][properties]") {
    EpochLeaders leaders;
    CHECK(leaders.claim(3, 1) == no_node);
    CHECK(leaders.claim(7, 2) == no_node);
    CHECK(leaders.claim(5, 3) == no_node);
    CHECK(leaders.claim(3, 1) == no_node);  // the same leader again
    CHECK(leaders.claim(3, 2) == 1);
    CHECK(leaders.claim(5, 1) == 3);
    CHECK(leaders.claim(3, 1) == no_node);  // the first leader stays on record

    EpochLeaders same;
    for (const auto& [epoch, node] : {std::pair<Epoch, NodeId>{7, 2}, {5, 3}, {3, 1}}) {
        same.claim(epoch, node);
    }
    CHECK(same == leaders);  // the order of the claims does not matter
    CHECK(hash_of(same) == hash_of(leaders));
    leaders.clear();
    CHECK(leaders.claim(3, 9) == no_node);
}

}  // namespace election_safety_test
