// Tests each metric on runs that are short enough to work out by hand.
#include "electionlab/sim/monitor.h"

#include <optional>
#include <vector>

#include "catch_shim.h"
#include "story.h"

namespace monitor_test {

using namespace story;

namespace {

// A monitor without a simulation, to which the test reports view changes directly.
struct ManualMonitor {
    explicit ManualMonitor(NodeId members, Monitor::Checks checks = {true, false})
        : views(members, View{Role::down, no_node, 0}) {
        monitor.reset(members, checks);
    }
    void set_view(std::int64_t at_ms, NodeId node, Role role, NodeId leader, Epoch epoch) {
        const View before = views[node - 1];
        views[node - 1] = {role, leader, epoch};
        monitor.on_view(node, before, views[node - 1],
                        {views, network, Instant{} + ms(at_ms), ++step});
    }
    void all_start() {
        for (NodeId node = 1; node <= views.size(); ++node) {
            set_view(0, node, Role::follower, no_node, 0);
        }
    }
    Monitor monitor;
    Network network;
    std::vector<View> views;
    std::int64_t step = 0;
};

}  // namespace

TEST_CASE("metrics: the times of a Bully failover match a hand calculation",
          "[sim][metrics][bully]") {
    // Messages take 5 ms. Node 3 crashes at 100.5, and its last heartbeat arrives at 105. Nodes 1
    // and 2 time out 200 ms later, at 305. Node 2 waits for an answer until 355 and then leads,
    // which node 1 learns at 360.
    Story s("bully", 3, Dict{}, Dict{{"network", network(5)}, {"initial_leader", 3}});
    s.until(100.5);
    CHECK(s.metrics().no_leader.ns == 0);
    s.crash(3);
    s.until(400);
    const auto failovers = s->monitor().failovers();
    REQUIRE(failovers.size() == 1);
    const Failover& f = failovers[0];
    CHECK(f.lost.to_ms() == 100.5);
    CHECK(f.leader == 3);
    CHECK(f.by_fault);
    CHECK(f.detected == Instant{} + ms(305));
    CHECK(f.elected == Instant{} + ms(355));
    CHECK(f.followed == Instant{} + ms(360));  // two of three are a majority
    CHECK(f.agreed == Instant{} + ms(360));
    CHECK(f.successor == 2);
    CHECK(s.metrics().no_leader.to_ms() == 254.5);
    CHECK(s.metrics().no_majority_leader.to_ms() == 259.5);
    CHECK(s.metrics().no_agreed_leader.to_ms() == 259.5);
    CHECK(s.metrics().leaderships == 2);
    CHECK(s.metrics().leader_changes == 1);
    CHECK(s.metrics().candidacies == 2);
    CHECK(s.metrics().split_brain.ns == 0);
    const Value shown = failovers_to_value(failovers);
    CHECK(shown.to_json() ==
          R"([{"lost_ms": 100.5, "leader": 3, "by_fault": true, "successor": 2, )"
          R"("detection_ms": 204.5, "election_ms": 50.0, "elected_ms": 254.5, )"
          R"("followed_ms": 259.5, "agreed_ms": 259.5}])");
}

TEST_CASE("metrics: the duration of split brain in Bully matches a hand calculation",
          "[sim][metrics][split_brain]") {
    // The partition at 100.5 loses the heartbeats sent at 100, so nodes 1 and 2 last heard from the
    // leader at 55. They time out at 255, and node 2 leads from 305. After the heal at 500.5, node
    // 2's heartbeat reaches node 4 at 510. Node 4 announces itself again, and node 2 steps down at
    // 515.
    Story s("bully", 4, Dict{}, Dict{{"network", network(5)}, {"initial_leader", 4}});
    s.until(100.5);
    s.partition(groups({{1, 2}, {3, 4}}));
    s.until(500.5);
    CHECK(s.metrics().split_brain.to_ms() == 195.5);
    s.act("heal");
    s.until(1000);
    CHECK(s.metrics().split_brain.to_ms() == 210.0);
    CHECK(s.metrics().no_leader.ns == 0);
    CHECK(s->monitor().failovers().empty());  // there was always a leader
}

TEST_CASE("metrics: the times of the first leader and the first agreement are recorded",
          "[sim][metrics]") {
    Story s("bully", 3, Dict{}, Dict{{"network", network(5)}});
    s.until(100);
    CHECK(s.metrics().first_leader == Instant{});  // node 3 leads from its start
    CHECK(s.metrics().first_agreement == Instant{} + ms(5));
    CHECK(s.metrics().no_agreed_leader == ms(5));
}

TEST_CASE("metrics: agreement waits for every member that ever starts", "[sim][metrics]") {
    ManualMonitor t(3);
    t.set_view(0, 1, Role::follower, no_node, 0);
    t.set_view(0, 2, Role::follower, no_node, 0);
    t.set_view(5, 1, Role::leader, 1, 1);
    t.set_view(6, 2, Role::follower, 1, 1);
    CHECK_FALSE(t.monitor.agreed());  // node 3 has not started yet
    t.set_view(7, 3, Role::follower, no_node, 0);
    CHECK_FALSE(t.monitor.agreed());
    t.set_view(8, 3, Role::follower, 1, 1);
    CHECK(t.monitor.agreed());
    t.set_view(9, 2, Role::down, no_node, 0);
    CHECK(t.monitor.agreed());  // crashed nodes do not count
    CHECK(t.monitor.live_members() == 2);
}

TEST_CASE("metrics: agreement does not wait for a member that crashed before its start",
          "[sim][metrics]") {
    ManualMonitor t(3);
    t.set_view(0, 1, Role::follower, no_node, 0);
    t.set_view(0, 2, Role::leader, 2, 1);
    t.set_view(5, 1, Role::follower, 2, 1);
    CHECK_FALSE(t.monitor.agreed());
    t.monitor.await_start(3, false, {t.views, t.network, Instant{} + ms(7)});
    CHECK(t.monitor.agreed());
    CHECK(t.monitor.metrics().first_agreement == Instant{} + ms(7));
    t.set_view(8, 1, Role::follower, no_node, 1);
    CHECK_FALSE(t.monitor.agreed());
    t.set_view(9, 1, Role::leader, 1, 2);
    CHECK_FALSE(t.monitor.agreed());
}

TEST_CASE("metrics: a replaced leader that resumes is no leader change until it is followed",
          "[sim][metrics]") {
    ManualMonitor t(3);
    t.all_start();
    const Epoch newer = GENERATE(0, 2);  // 0 models a protocol without epochs
    t.set_view(10, 3, Role::leader, 3, newer / 2);
    t.set_view(20, 3, Role::paused, 3, newer / 2);
    t.set_view(30, 2, Role::leader, 2, newer);
    CHECK(t.monitor.metrics().leader_changes == 1);
    CHECK(t.monitor.metrics().spurious_elections == 0);
    t.set_view(40, 3, Role::leader, 3, newer / 2);
    CHECK(t.monitor.metrics().spurious_elections == 1);
    CHECK(t.monitor.metrics().leader_changes == 1);
    if (newer == 0) {  // as in Bully, the successor steps down
        t.set_view(50, 2, Role::follower, 3, 0);
        CHECK(t.monitor.metrics().leader_changes == 2);
        CHECK(t.monitor.metrics().spurious_elections == 1);
    } else {
        t.set_view(50, 2, Role::down, no_node, 0);  // the remaining leader has an old epoch
        CHECK(t.monitor.metrics().leader_changes == 1);
    }
}

TEST_CASE("metrics: an election is spurious if the leader neither crashed nor resigned",
          "[sim][metrics]") {
    ManualMonitor t(3);
    t.all_start();
    t.set_view(10, 1, Role::leader, 1, 1);
    std::int64_t expected = 0;
    SECTION("it crashed") { t.set_view(20, 1, Role::down, no_node, 0); }
    SECTION("it handed over") { t.monitor.on_handover(); }
    SECTION("it resigned") {
        t.monitor.on_request(1, Instant{} + ms(20));
        t.set_view(20, 1, Role::follower, no_node, 1);
    }
    SECTION("it stepped down long after a request") {
        t.monitor.on_request(1, Instant{} + ms(10));
        t.set_view(20, 1, Role::follower, no_node, 1);
        expected = 1;
    }
    SECTION("it is still acting") { expected = 1; }
    SECTION("it saw a newer term") {
        t.set_view(20, 1, Role::follower, no_node, 2);
        expected = 1;
    }
    t.set_view(30, 2, Role::leader, 2, 2);
    CHECK(t.monitor.metrics().leader_changes == 1);
    CHECK(t.monitor.metrics().spurious_elections == expected);
}

TEST_CASE("metrics: a paused leader does not count as acting until it resumes", "[sim][metrics]") {
    ManualMonitor t(3);
    t.all_start();
    t.set_view(10, 1, Role::leader, 1, 1);
    t.set_view(20, 1, Role::paused, 1, 1);
    CHECK(t.monitor.acting_leaders() == 0);
    t.set_view(50, 1, Role::leader, 1, 1);
    t.monitor.advance(Instant{} + ms(60));
    CHECK(t.monitor.metrics().no_leader == ms(40));  // 0 to 10 and 20 to 50
    CHECK(t.monitor.metrics().leaderships == 2);
    CHECK(t.monitor.metrics().leader_changes == 0);  // it is the same node
    REQUIRE(t.monitor.failovers().size() == 1);
    CHECK(t.monitor.failovers()[0].by_fault);
    CHECK(t.monitor.failovers()[0].successor == no_node);  // no quorum follows it yet
    t.set_view(60, 2, Role::follower, 1, 1);
    CHECK(t.monitor.failovers().empty());  // nobody noticed
}

TEST_CASE("metrics: a term without a winner is a split vote once a later term has a candidate",
          "[sim][metrics]") {
    ManualMonitor t(4);
    t.all_start();
    t.set_view(10, 1, Role::candidate, no_node, 1);
    t.set_view(10, 2, Role::candidate, no_node, 1);
    CHECK(t.monitor.metrics().split_votes == 0);
    t.set_view(20, 1, Role::candidate, no_node, 2);
    CHECK(t.monitor.metrics().split_votes == 1);
    t.set_view(30, 1, Role::leader, 1, 2);
    t.set_view(40, 3, Role::candidate, no_node, 3);
    CHECK(t.monitor.metrics().split_votes == 1);  // term 2 was won
    CHECK(t.monitor.metrics().epochs_with_candidates == 3);
    CHECK(t.monitor.metrics().epochs_won == 1);
    CHECK(t.monitor.metrics().candidacies == 4);
}

TEST_CASE("metrics: a term that is won after a later term began is not a split vote",
          "[sim][metrics]") {
    // The vote that decides term 1 is slow, and node 2 runs in term 2 before it arrives.
    ManualMonitor t(5);
    t.all_start();
    t.set_view(10, 1, Role::candidate, no_node, 1);
    t.set_view(11, 2, Role::candidate, no_node, 1);
    t.set_view(20, 2, Role::candidate, no_node, 2);
    CHECK(t.monitor.metrics().split_votes == 1);  // for now
    t.set_view(21, 1, Role::leader, 1, 1);
    CHECK(t.monitor.metrics().split_votes == 0);
    CHECK(t.monitor.metrics().epochs_won == 1);
    t.set_view(30, 2, Role::leader, 2, 2);
    CHECK(t.monitor.metrics().epochs_with_candidates == 2);
    CHECK(t.monitor.metrics().epochs_won == 2);
    CHECK(t.monitor.metrics().split_votes == 0);
}

TEST_CASE("metrics: failed candidacies in a minority do not hide the majority's elections",
          "[sim][metrics]") {
    // Nodes 4 and 5 are cut off and run in terms 2, 3 and 4. The others then lose their leader of
    // term 1, and elect leaders in terms 2 and 3. Each term must be counted once.
    ManualMonitor t(5);
    t.all_start();
    t.set_view(5, 1, Role::leader, 1, 1);
    for (const Epoch term : {2, 3, 4}) {
        t.set_view(10 * term, 4, Role::candidate, no_node, term);
        t.set_view(10 * term, 5, Role::candidate, no_node, term);
    }
    CHECK(t.monitor.metrics().epochs_with_candidates == 3);
    CHECK(t.monitor.metrics().split_votes == 2);  // term 4 may still be won
    t.set_view(50, 1, Role::down, no_node, 0);
    t.set_view(60, 2, Role::candidate, no_node, 2);
    t.set_view(70, 2, Role::leader, 2, 2);
    CHECK(t.monitor.metrics().epochs_with_candidates == 3);
    CHECK(t.monitor.metrics().epochs_won == 1);
    CHECK(t.monitor.metrics().split_votes == 1);
    t.set_view(80, 2, Role::down, no_node, 0);
    t.set_view(90, 3, Role::candidate, no_node, 3);
    t.set_view(95, 3, Role::leader, 3, 3);
    CHECK(t.monitor.metrics().epochs_with_candidates == 3);
    CHECK(t.monitor.metrics().epochs_won == 2);
    CHECK(t.monitor.metrics().split_votes == 0);
    CHECK(t.monitor.metrics().candidacies == 8);
}

TEST_CASE("metrics: an older epoch whose first candidate comes late is still counted",
          "[sim][metrics]") {
    // Epochs can appear out of order. Node 2 runs in epoch 7, and then node 1 runs in epoch 4 and
    // wins.
    ManualMonitor t(3);
    t.all_start();
    t.set_view(10, 2, Role::candidate, no_node, 7);
    t.set_view(20, 1, Role::candidate, no_node, 4);
    CHECK(t.monitor.metrics().epochs_with_candidates == 2);
    CHECK(t.monitor.metrics().split_votes == 0);  // it has no rival yet
    t.set_view(25, 3, Role::candidate, no_node, 4);
    CHECK(t.monitor.metrics().split_votes == 1);
    t.set_view(30, 1, Role::leader, 1, 4);
    CHECK(t.monitor.metrics().epochs_won == 1);
    CHECK(t.monitor.metrics().split_votes == 0);
    t.set_view(40, 1, Role::paused, 1, 4);
    t.set_view(50, 1, Role::leader, 1, 4);  // the same leader of the same epoch
    CHECK(t.monitor.metrics().epochs_won == 1);
    CHECK(t.monitor.violations().empty());
}

TEST_CASE("metrics: hundreds of thousands of epochs are counted, in bounded memory",
          "[sim][metrics]") {
    ManualMonitor t(3);
    t.all_start();
    const Epoch last = 300'000;
    for (Epoch term = 1; term <= last; ++term) {
        t.set_view(term, 1, Role::candidate, no_node, term);
        if (term % 3 == 1) {
            t.set_view(term, 2, Role::candidate, no_node, term);
        } else if (term % 3 == 0) {
            t.set_view(term, 1, Role::leader, 1, term);
            t.set_view(term, 1, Role::follower, no_node, term);
        }
    }
    CHECK(t.monitor.metrics().epochs_with_candidates == last);
    CHECK(t.monitor.metrics().epochs_won == last / 3);
    CHECK(t.monitor.metrics().split_votes == last / 3);
    CHECK(t.monitor.epochs_kept() <= Monitor::max_epochs_kept);
    t.set_view(last, 2, Role::candidate, no_node, last - 1);  // a recent epoch is still on record
    CHECK(t.monitor.metrics().epochs_with_candidates == last);
    t.set_view(last, 2, Role::leader, 2, last);
    CHECK(t.monitor.violations().size() == 1);  // node 1 already led that epoch
    t.set_view(last, 2, Role::candidate, no_node, last + 1);
    t.set_view(last, 2, Role::candidate, no_node, last + 2);
    t.set_view(last, 2, Role::follower, no_node, last + 2);
    const auto before = t.monitor.metrics().epochs_with_candidates;
    t.set_view(last, 3, Role::candidate, no_node, 5);  // this epoch's record has been discarded
    CHECK(t.monitor.metrics().epochs_with_candidates == before);
}

TEST_CASE("metrics: if no candidate is seen, the election counts as the detection",
          "[sim][metrics][raft]") {
    // The only node crashes at 100 and restarts at 300. After its election timeout of 200 ms it
    // becomes candidate and leader in one step.
    Story s("raft", 1, Dict{{"election_timeout_ms", 200}}, Dict{{"initial_leader", 1}});
    s.until(100);
    s.crash(1);
    s.until(300);
    s.restart(1);
    s.until(1000);
    const auto failovers = s->monitor().failovers();
    REQUIRE(failovers.size() == 1);
    CHECK(failovers[0].lost == Instant{} + ms(100));
    CHECK(failovers[0].detected == Instant{} + ms(500));
    CHECK(failovers[0].elected == Instant{} + ms(500));
    CHECK(failovers[0].agreed == Instant{} + ms(500));
    CHECK(failovers[0].successor == 1);
}

TEST_CASE("metrics: a leader loss that a candidate causes is detected immediately",
          "[sim][metrics]") {
    // Node 2 runs for election at 10, and the leader sees the newer term and steps down at 15.
    // There already is a candidate, so the detection takes no time.
    ManualMonitor t(3);
    t.all_start();
    t.set_view(0, 1, Role::leader, 1, 1);
    t.set_view(10, 2, Role::candidate, no_node, 2);
    t.set_view(15, 1, Role::follower, no_node, 2);
    REQUIRE(t.monitor.failovers().size() == 1);
    CHECK(t.monitor.failovers()[0].detected == Instant{} + ms(15));
    t.set_view(20, 2, Role::leader, 2, 2);
    CHECK(t.monitor.failovers()[0].elected == Instant{} + ms(20));
    // A candidate that is down or paused does not count as a detection.
    t.set_view(30, 3, Role::candidate, no_node, 3);
    t.set_view(31, 3, Role::paused, no_node, 3);
    t.set_view(40, 2, Role::down, no_node, 0);
    REQUIRE(t.monitor.failovers().size() == 2);
    CHECK(t.monitor.failovers()[1].detected == Instant::never());
}

TEST_CASE("metrics: recovery is counted from the last fault to the agreement that lasts",
          "[sim][metrics][liveness]") {
    ManualMonitor t(3);
    t.all_start();
    CHECK(t.monitor.recovery() == std::nullopt);  // no agreement yet
    t.set_view(10, 3, Role::leader, 3, 1);
    t.set_view(12, 1, Role::follower, 3, 1);
    t.set_view(14, 2, Role::follower, 3, 1);
    CHECK(t.monitor.recovery() == ms(14));  // without a fault, it counts from the start
    t.set_view(50, 3, Role::down, no_node, 0);
    t.monitor.on_fault(Instant{} + ms(50));
    CHECK(t.monitor.recovery() == std::nullopt);
    t.set_view(60, 2, Role::leader, 2, 2);
    t.set_view(65, 1, Role::follower, 2, 2);
    CHECK(t.monitor.recovery() == ms(15));
    t.monitor.on_fault(Instant{} + ms(80));  // a fault without effect so far
    CHECK(t.monitor.recovery() == ms(0));
    t.set_view(90, 1, Role::candidate, no_node, 3);  // now the fault has an effect
    CHECK(t.monitor.recovery() == std::nullopt);
    t.set_view(95, 1, Role::follower, 2, 2);
    CHECK(t.monitor.recovery() == ms(15));
}

TEST_CASE("metrics: two leaders of one epoch are a violation, whenever they led",
          "[sim][metrics][safety]") {
    ManualMonitor t(3);
    t.all_start();
    t.set_view(10, 1, Role::leader, 1, 4);
    t.set_view(20, 1, Role::down, no_node, 0);
    t.set_view(30, 2, Role::leader, 2, 4);  // later, but in the same epoch
    REQUIRE(t.monitor.violations().size() == 1);
    CHECK(t.monitor.violations()[0].invariant == "one_leader_per_epoch");
    CHECK(t.monitor.violations()[0].node == 2);
    CHECK(t.monitor.violations()[0].other == 1);
    CHECK(t.monitor.violations()[0].epoch == 4);
    t.set_view(40, 3, Role::leader, 3, 5);  // leaders of different epochs may overlap
    CHECK(t.monitor.violations().size() == 1);
    CHECK(t.monitor.newest_leader(t.views) == 3);
}

TEST_CASE("metrics: the leader's share of the traffic counts sent and received messages",
          "[sim][metrics]") {
    Story s("raft", 5, Dict{{"election_timeout_ms", 1e6}},
            Dict{{"network", network(5)}, {"initial_leader", 1}});
    s.until(1040);
    // There are only heartbeats and replies, so the leader is at one end of every message.
    CHECK(at_path(s->traffic(), "leader_share") == Value(0.5));
    CHECK(integer_at(s->traffic(), "sent") == 2 * 4 * 20);
    CHECK(integer_at(s->traffic(), "delivered") == 2 * 4 * 20);
    CHECK(at_path(s->traffic(), "by_node").get_if<List>()->at(0).to_json() ==
          R"({"node": 1, "sent": 80, "delivered": 80})");
}

}  // namespace monitor_test
