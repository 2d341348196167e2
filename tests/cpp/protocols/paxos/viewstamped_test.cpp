#include "electionlab/protocols/paxos/viewstamped.h"

#include <algorithm>
#include <string>
#include <vector>

#include "catch_shim.h"
#include "golden.h"
#include "leader_crash.h"
#include "machine.h"
#include "story.h"

namespace viewstamped_test {

using namespace story;
using V = Viewstamped;
using Replica = Machine<V>;
using Operations = V::Log;
using Status = V::Status;

namespace {

Replica member(NodeId self, NodeId count = 3, ViewstampedOptions options = {}) {
    Replica node(self, count, options);
    node.start();
    return node;
}

/// Returns a replica that has begun to change to the given view.
Replica changing(NodeId self, NodeId count, Epoch view, ViewstampedOptions options = {}) {
    Replica node = member(self, count, options);
    node.receive(self == 1 ? 2 : 1, V::StartViewChange{view});
    return node;
}

template <class Kind>
bool only(Replica& node, NodeId to, const Kind& message) {
    const auto sent = node.sent<Kind>();
    return node.effects.sends().size() == 1 && sent.size() == 1 && sent[0].first == to &&
           sent[0].second == message;
}

Value request(NodeId node, std::int64_t operation) {
    return Dict{{"action", "command"},
                {"node", node},
                {"command", "Propose"},
                {"fields", Dict{{"value", operation}}}};
}

std::vector<std::string> broken(const Story& s) {
    std::vector<std::string> names;
    for (const Violation& violation : s->monitor().violations()) {
        names.emplace_back(violation.invariant);
    }
    return names;
}

const Value patient = Dict{{"leader_timeout_ms", 1e5}, {"view_change_timeout_ms", 1e5}};

constexpr double delay = 10;  // the default link's largest one-way delay [ms]

/// Returns the longest run of consecutive dead nodes in the round-robin order of primaries.
NodeId longest_gap(const Story& s) {
    NodeId longest = 0, gap = 0;
    for (NodeId i = 0; i < 2 * s->members(); ++i) {
        gap = s.role(i % s->members() + 1) == Role::down ? gap + 1 : 0;
        longest = std::max(longest, gap);
    }
    return longest;
}

/// The bound is derived in docs/protocols/viewstamped.md, "How long after a crash". Each dead node
/// before the next live primary costs one view-change timeout, except that the crashed primary
/// costs the primary timeout.
double bound(const leader_crash::Crash& crash) {
    const double silence = 200, view_change = 100;
    const double dead = longest_gap(crash.story);
    const bool quiet = crash.moment == leader_crash::Moment::any;
    return silence + (dead - (quiet ? 1 : 0)) * view_change + 5 * delay;
}

}  // namespace

// --- normal operation (4.1) ----------------------------------------------------------------------

TEST_CASE("viewstamped: node 1 is the first primary, and later views rotate round-robin",
          "[viewstamped][4.1]") {
    CHECK(member(1).view() == View{Role::leader, 1, 1});
    CHECK(member(3).view() == View{Role::follower, 1, 1});
    CHECK(V::primary_of(1, 5) == 1);
    CHECK(V::primary_of(5, 5) == 5);
    CHECK(V::primary_of(6, 5) == 1);
    CHECK(V::primary_of(13, 5) == 3);
    Story s("viewstamped", 5, Dict{}, Dict{{"initial_leader", 3}});
    s.until(1000);
    CHECK(s.all_follow(3));
    CHECK(s.epoch(1) == 3);
    CHECK(s.sent("StartViewChange") == 0);
}

TEST_CASE("viewstamped: an operation is committed when a majority holds it, in order",
          "[viewstamped][safety][4.1]") {
    Replica primary = member(1, 5);
    primary.command(V::Propose{71});
    CHECK(only(primary, no_node, V::Prepare{1, 1, 71, 0}));
    primary.command(V::Propose{72});
    primary.receive(2, V::PrepareOk{1, 1});
    primary.receive(2, V::PrepareOk{1, 1});
    primary.receive(3, V::PrepareOk{0, 1});  // a reply from an earlier view
    CHECK(primary.state.memory.committed == 0);
    primary.receive(3, V::PrepareOk{1, 2});  // this also acknowledges operation 1
    CHECK(primary.state.memory.committed == 1);
    primary.receive(2, V::PrepareOk{1, 2});
    CHECK(primary.state.memory.committed == 2);
    primary.expire(V::Timer::heartbeat);
    CHECK(only(primary, no_node, V::Commit{1, 2}));
    primary.command(V::Propose{73});
    primary.expire(V::Timer::heartbeat);  // the uncommitted operation is resent
    CHECK(only(primary, no_node, V::Prepare{1, 3, 73, 2}));
}

TEST_CASE("viewstamped: a backup takes operations in order and asks for what it missed",
          "[viewstamped][safety][4.1]") {
    Replica backup = member(2);
    backup.receive(1, V::Prepare{1, 1, 71, 0});
    CHECK(only(backup, 1, V::PrepareOk{1, 1}));
    CHECK(backup.sets(V::Timer::leader));
    backup.receive(1, V::Prepare{1, 1, 71, 0});
    CHECK(only(backup, 1, V::PrepareOk{1, 1}));
    CHECK(backup.state.memory.log == Operations{71});
    backup.receive(1, V::Prepare{1, 3, 73, 1});
    CHECK(only(backup, 1, V::GetState{1}));
    CHECK(backup.state.memory.log == Operations{71});
    backup.receive(1, V::Commit{1, 1});
    CHECK(backup.state.memory.committed == 1);
    backup.receive(1, V::Commit{1, 3});
    CHECK(only(backup, 1, V::GetState{1}));
    CHECK(backup.state.memory.committed == 1);
    backup.receive(1, V::NewState{1, {71, 72, 73}, 2});
    CHECK(backup.state.memory.log == Operations{71, 72, 73});
    CHECK(backup.state.memory.committed == 2);
    CHECK(only(backup, 1, V::PrepareOk{1, 3}));
    backup.receive(1, V::NewState{1, {71, 72}, 2});  // an older, shorter state is ignored
    CHECK(backup.state.memory.log == Operations{71, 72, 73});
    backup.command(V::Propose{9});
    CHECK(backup.effects.sends().empty());
}

// --- the view change (4.2) -----------------------------------------------------------------------

TEST_CASE("viewstamped: a silent primary or a message of a later view starts a view change",
          "[viewstamped][4.2]") {
    const int how = GENERATE(0, 1, 2);
    Replica node = member(3, 5);
    if (how == 0) {
        node.expire(V::Timer::leader);
    } else if (how == 1) {
        node.receive(4, V::StartViewChange{2});
    } else {
        node.receive(4, V::DoViewChange{2, {}, 1, 0});
    }
    CHECK(only(node, no_node, V::StartViewChange{2}));
    CHECK(node.view() == View{Role::candidate, no_node, 2});
    CHECK(node.cancels(V::Timer::leader));
    CHECK(node.sets(V::Timer::view_change));
    node.expire(V::Timer::view_change);  // view 2 does not start in time, so the node tries view 3
    CHECK(only(node, no_node, V::StartViewChange{3}));
    node.receive(1, V::StartViewChange{2});
    CHECK(node.effects.sends().empty());
    CHECK(node.view().epoch == 3);
}

TEST_CASE("viewstamped: a node sends DoViewChange once, when a majority is changing the view",
          "[viewstamped][safety][4.2]") {
    Replica node = member(3, 5);
    node.receive(1, V::Prepare{1, 1, 71, 0});
    node.receive(1, V::Commit{1, 1});
    node.expire(V::Timer::leader);
    node.receive(4, V::StartViewChange{2});
    node.receive(4, V::StartViewChange{2});
    CHECK(node.effects.sends().empty());  // it needs StartViewChange from f = 2 other nodes
    node.receive(5, V::StartViewChange{2});
    CHECK(only(node, 2, V::DoViewChange{2, {71}, 1, 1}));
    node.receive(2, V::StartViewChange{2});
    CHECK(node.effects.sends().empty());
    node.receive(1, V::Prepare{1, 2, 72, 1});  // a Prepare of the old view is ignored
    CHECK(node.effects.sends().empty());
    CHECK(node.state.memory.log == Operations{71});
    node.expire(V::Timer::view_change);
    node.receive(4, V::StartViewChange{3});
    node.receive(5, V::StartViewChange{3});
    CHECK(node.view().epoch == 3);
    CHECK(node.state.memory.last_normal == 1);  // the node was never normal in view 2
}

TEST_CASE("viewstamped: the new primary takes the longest log of the latest normal view",
          "[viewstamped][safety][4.2]") {
    Replica node = changing(4, 5, 4);
    node.receive(1, V::DoViewChange{4, {1, 2, 3, 4}, 1, 4});
    const bool longest_first = GENERATE(true, false);
    node.receive(2,
                 V::DoViewChange{4, longest_first ? Operations{1, 2, 5} : Operations{1, 2}, 3, 1});
    node.receive(3,
                 V::DoViewChange{4, longest_first ? Operations{1, 2} : Operations{1, 2, 5}, 3, 2});
    // Its own DoViewChange is still missing.
    CHECK(node.state.memory.status == Status::view_change);
    node.receive(2, V::StartViewChange{4});
    const auto started = node.sent<V::StartView>();
    REQUIRE(started.size() == 1);
    CHECK(started[0].first == no_node);
    CHECK(started[0].second == V::StartView{4, {1, 2, 5}, 4});
    CHECK(node.view() == View{Role::leader, 4, 4});
    CHECK(node.sets(V::Timer::heartbeat));
    CHECK(node.cancels(V::Timer::view_change));
    // This arrives after the view has started.
    node.receive(5, V::DoViewChange{4, {1, 2, 3, 4, 5, 6}, 3, 6});
    CHECK(node.effects.sends().empty());
    CHECK(node.state.memory.log == Operations{1, 2, 5});
}

TEST_CASE("viewstamped: a new view needs DoViewChange from a majority, and duplicates count once",
          "[viewstamped][safety][4.2]") {
    Replica node = changing(2, 5, 2);
    node.receive(3, V::StartViewChange{2});
    CHECK(node.state.memory.found.senders.size() == 1);  // only its own DoViewChange so far
    node.receive(3, V::DoViewChange{2, {}, 1, 0});
    node.receive(3, V::DoViewChange{2, {}, 1, 0});
    node.receive(4, V::DoViewChange{1, {}, 1, 0});  // a message of an old view
    CHECK(node.view().role == Role::candidate);
    node.receive(4, V::DoViewChange{2, {}, 1, 0});
    CHECK(node.view().leads());
}

TEST_CASE(
    "viewstamped: a backup adopts the new view's log, and acknowledges uncommitted operations",
    "[viewstamped][safety][4.2]") {
    Replica node = member(3);
    node.receive(1, V::Prepare{1, 1, 71, 0});
    node.receive(1, V::Prepare{1, 2, 72, 0});
    node.receive(2, V::StartViewChange{2});
    node.receive(2, V::StartView{2, {71}, 0});
    CHECK(node.view() == View{Role::follower, 2, 2});
    CHECK(node.state.memory.log == Operations{71});
    CHECK(only(node, 2, V::PrepareOk{2, 1}));
    CHECK(node.sets(V::Timer::leader));
    node.receive(2, V::StartView{2, {}, 0});  // a second StartView is ignored
    CHECK(node.state.memory.log == Operations{71});
    node.receive(1, V::StartView{1, {5}, 0});
    CHECK(node.view().epoch == 2);
    node.receive(1, V::Commit{1, 0});  // the old primary does not reset the timeout
    CHECK_FALSE(node.sets(V::Timer::leader));
}

TEST_CASE(
    "viewstamped: a node that missed StartView requests the state, and keeps its log until then",
    "[viewstamped][safety][5.2]") {
    Replica node = member(1);  // the old primary
    node.command(V::Propose{71});
    node.receive(2, V::Commit{2, 0});
    CHECK(only(node, 2, V::GetState{2}));
    CHECK(node.view().leads());
    CHECK(node.state.memory.log == Operations{71});
    node.receive(2, V::NewState{2, {81, 82}, 1});
    CHECK(node.view() == View{Role::follower, 2, 2});
    CHECK(node.state.memory.log == Operations{81, 82});
    CHECK(node.cancels(V::Timer::heartbeat));

    Replica other = changing(3, 3, 2);
    other.receive(2, V::Commit{2, 0});
    CHECK(only(other, 2, V::GetState{2}));
    CHECK_FALSE(other.cancels(V::Timer::view_change));
    other.receive(2, V::NewState{2, {}, 0});
    CHECK(other.view() == View{Role::follower, 2, 2});

    Replica primary = member(1);
    primary.command(V::Propose{71});
    primary.receive(3, V::GetState{1});
    CHECK(only(primary, 3, V::NewState{1, {71}, 0}));
    primary.receive(3, V::GetState{2});
    CHECK(primary.effects.sends().empty());
}

TEST_CASE("viewstamped: a view change costs (n-1)(n+2) messages", "[viewstamped][cost]") {
    const NodeId n = GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u);
    Story s("viewstamped", n, patient, Dict{{"network", network(10)}});
    s.until(1);
    s.fire(n, "leader");  // the old primary is up and takes part
    s.until(45);
    CAPTURE(n);
    REQUIRE(s.all_follow(2));
    const std::int64_t others = n - 1, all = n;
    CHECK(s.sent("StartViewChange") == all * others);
    CHECK(s.sent("DoViewChange") == others);
    CHECK(s.sent("StartView") == others);
    CHECK(s.violations() == 0);
}

TEST_CASE("viewstamped: a committed operation outlives its primary", "[viewstamped][safety][4.2]") {
    Story s("viewstamped", 3, Dict{}, Dict{{"network", network(10)}});
    s.until(1);
    s.act(request(1, 71));
    s.until(25);
    CHECK(s.integer(1, "memory.committed") == 1);
    CHECK(s.integer(2, "memory.committed") == 0);
    s.crash(1);
    s.until(400);
    CHECK(s.all_follow(2));
    for (NodeId node = 2; node <= 3; ++node) {
        CHECK(s.field(node, "memory.log") == nodes({71}));
        CHECK(s.integer(node, "memory.committed") == 1);
    }
    s.restart(1);
    s.for_ms(100);
    CHECK(s.all_follow(2));
    CHECK(s.field(1, "memory.log") == nodes({71}));
    CHECK(s.violations() == 0);
}

// --- recovery (4.3) ------------------------------------------------------------------------------

TEST_CASE("viewstamped: a recovering node ignores other messages, and sends a new nonce",
          "[viewstamped][safety][4.3]") {
    Replica node = member(2, 5);
    node.restart();
    CHECK(only(node, no_node, V::Recovery{1, 0}));
    CHECK(node.effects.persists());
    CHECK(node.view() == View{Role::follower, no_node, 0});
    node.receive(1, V::Prepare{1, 1, 71, 0});
    node.receive(3, V::StartViewChange{2});
    node.receive(3, V::DoViewChange{2, {}, 1, 0});
    node.receive(3, V::StartView{3, {}, 0});
    node.receive(3, V::Recovery{1, 0});
    CHECK(node.effects.sends().empty());
    CHECK(node.state.memory.status == Status::recovering);
    node.expire(V::Timer::recovery);
    CHECK(only(node, no_node, V::Recovery{1, 0}));
    node.restart();
    CHECK(only(node, no_node, V::Recovery{2, 0}));
}

TEST_CASE("viewstamped: only normal nodes answer a recovery, and only the primary with its log",
          "[viewstamped][safety][4.3]") {
    Replica primary = member(1);
    primary.command(V::Propose{71});
    primary.receive(3, V::PrepareOk{1, 1});
    primary.receive(2, V::Recovery{4, 0});
    CHECK(only(primary, 2, V::RecoveryResponse{1, 4, {71}, 1}));
    Replica backup = member(3);
    backup.receive(1, V::Prepare{1, 1, 71, 1});
    backup.receive(2, V::Recovery{4, 0});
    CHECK(only(backup, 2, V::RecoveryResponse{1, 4, {}, 0}));
    backup.expire(V::Timer::leader);
    backup.receive(2, V::Recovery{4, 0});
    CHECK(backup.effects.sends().empty());
}

TEST_CASE(
    "viewstamped: recovery needs enough responses with its nonce, including the latest primary's",
    "[viewstamped][safety][4.3]") {
    Replica node(4, 5);
    node.restart();
    node.receive(1, V::RecoveryResponse{1, 1, {71}, 1});
    node.receive(2, V::RecoveryResponse{1, 0, {}, 0});  // a response to an earlier recovery
    node.receive(3, V::RecoveryResponse{1, 1, {}, 0});
    node.receive(3, V::RecoveryResponse{1, 1, {}, 0});
    CHECK(node.state.memory.status == Status::recovering);  // two of the three responses needed
    node.receive(5, V::RecoveryResponse{2, 1, {}, 0});      // this response reveals a later view
    CHECK(node.state.memory.status == Status::recovering);
    node.receive(2, V::RecoveryResponse{2, 1, {71, 72}, 1});
    CHECK(node.view() == View{Role::follower, 2, 2});
    CHECK(node.state.memory.log == Operations{71, 72});
    CHECK(node.state.memory.committed == 1);
    CHECK(node.cancels(V::Timer::recovery));
    CHECK(node.sets(V::Timer::leader));
    CHECK(only(node, 2, V::PrepareOk{2, 2}));
}

TEST_CASE("viewstamped: the responses that recovery needs intersect every majority",
          "[viewstamped][safety][4.3]") {
    for (NodeId n = 2; n <= 12; ++n) {
        const std::size_t q = quorum_size(n), a = V::answers_needed(n);
        // Two sets of a and q - 1 among the n - 1 other nodes must intersect.
        CHECK(a + (q - 1) == n);
        if (n % 2 == 1) {
            CHECK(a == q);  // f + 1 of 2f + 1
        }
    }
}

TEST_CASE("viewstamped: nodes that crash one after another each recover the whole log",
          "[viewstamped][fault][4.3]") {
    for (std::int64_t seed = 0; seed < seeds(100); ++seed) {
        const auto n = static_cast<NodeId>(3 + seed % 5);
        Story s("viewstamped", n, Dict{}, Dict{{"seed", seed}}, false);
        CAPTURE(seed, n);
        for (std::int64_t round = 0; round < 6; ++round) {
            REQUIRE(s.until_agreement(1000));
            s.act(request(s.leader(), round));
            s.for_ms(25);
            const auto victim = static_cast<NodeId>(1 + (seed + round * 5) % n);
            s.crash(victim);
            s.for_ms(static_cast<double>(seed % 7) * 50);
            s.restart(victim);
        }
        REQUIRE(s.until_agreement(1000));
        s.for_ms(100);
        for (NodeId node = 1; node <= n; ++node) {
            REQUIRE(s.field(node, "memory.log") == nodes({0, 1, 2, 3, 4, 5}));
            REQUIRE(s.integer(node, "memory.committed") == 6);
        }
        REQUIRE(s.violations() == 0);
    }
}

TEST_CASE("viewstamped: if a majority loses its memory at once, the state is lost for good",
          "[viewstamped][fault][4.3]") {
    Story s("viewstamped", 3, Dict{}, Dict{{"network", network(10)}});
    s.until(100);
    s.crash(1);
    s.crash(2);
    s.restart(1);
    s.restart(2);
    s.until(20'000);
    CHECK(s.leader() == no_node);
    CHECK(s.field(1, "memory.status") == Value("recovering"));
    CHECK(s.violations() == 0);
}

namespace {

/// Plays the counterexample of Michael et al. 2017, appendix B.1, in which view-change messages
/// from before a crash arrive after the recovery. Returns the cluster at the end.
Story late_view_change(bool durable_view) {
    Story s("viewstamped", 3, Dict{{"durable_view", durable_view}}, Dict{{"network", network(1)}});
    const auto recover = [&](NodeId node) {
        s.crash(node);
        s.restart(node);
        s.for_ms(1000);
        REQUIRE(s->monitor().agreed());  // all nodes are in normal status again
    };
    const auto hold = [&](const char* kind) {  // Delays the in-flight messages of one kind by 5 s.
        for (const PendingEvent& message : s.in_flight(kind)) {
            s.act(Dict{{"action", "delay"}, {"message", message.message}, {"by_ms", 5000}});
        }
    };
    const auto deliver = [&](const char* kind, NodeId from, NodeId to) {
        for (const PendingEvent& message : s.in_flight(kind)) {
            if (message.peer == from && message.node == to) {
                s.act_on_message("deliver", message.message);
                return true;
            }
        }
        return false;
    };
    s.until(0.5);
    s.fire(2, "leader");
    hold("StartViewChange");
    recover(2);
    if (s.role(3) == Role::follower) {
        s.fire(3, "leader");
        hold("StartViewChange");
        deliver("StartViewChange", 2, 3);
        hold("DoViewChange");
    }
    recover(3);
    if (s.epoch(1) == 1) {  // all are normal in view 1 again
        s.partition(groups({{1, 3}, {2}}));
        s.act(request(1, 71));
        s.for_ms(5);
        CHECK(s.integer(1, "memory.committed") == 1);
        s.act("heal");
        s.partition(groups({{1}, {2, 3}}));
        CHECK(deliver("StartViewChange", 3, 2));
        CHECK(deliver("DoViewChange", 3, 2));
    }
    s.for_ms(20);
    if (s.role(2) == Role::leader) {
        s.act(request(2, 99));
    }
    s.for_ms(10'000);
    return s;
}

}  // namespace

TEST_CASE("viewstamped: with diskless recovery (section 4.3), a late view change undoes a commit",
          "[viewstamped][safety][fault][4.3]") {
    const Story s = late_view_change(false);
    CHECK(s.role(1) == Role::leader);
    CHECK(s.role(2) == Role::leader);
    CHECK(s.field(1, "memory.log") == nodes({71}));
    CHECK(s.field(2, "memory.log") == nodes({99}));
    CHECK(broken(s) == std::vector<std::string>{"leader_completeness", "state_machine_safety"});
}

TEST_CASE("viewstamped: with a durable view nobody recovers into a view that it had left",
          "[viewstamped][safety][fault][4.3]") {
    const Story s = late_view_change(true);
    CHECK(s.violations() == 0);
    REQUIRE(s->monitor().agreed());
    CHECK(s.epoch(s.leader()) >= 2);

    ViewstampedOptions options;
    options.durable_view = true;
    Replica node = member(3, 5, options);
    CHECK(node.state.disk.view == 1);
    node.expire(V::Timer::leader);
    CHECK(node.effects.persists());
    CHECK(node.state.disk.view == 2);
    node.restart();
    CHECK(only(node, no_node, V::Recovery{1, 2}));
    node.receive(1, V::RecoveryResponse{1, 1, {}, 0});
    node.receive(2, V::RecoveryResponse{1, 1, {}, 0});
    node.receive(4, V::RecoveryResponse{1, 1, {}, 0});
    CHECK(node.state.memory.status == Status::recovering);
    node.receive(2, V::RecoveryResponse{2, 1, {}, 0});
    CHECK(node.view() == View{Role::follower, 2, 2});
    Replica other = member(1, 5, options);
    // The receiver changes to view 2 first, and responds only afterwards.
    other.receive(3, V::Recovery{1, 2});
    CHECK(only(other, no_node, V::StartViewChange{2}));
}

TEST_CASE("viewstamped: committed operations survive loss, crashes and partitions",
          "[viewstamped][safety][fault]") {
    std::int64_t most = 0;
    for (std::int64_t seed = 0; seed < seeds(150); ++seed) {
        const auto n = static_cast<NodeId>(3 + seed % 4);
        const Value crash = Dict{{"action", "at_random"},
                                 {"plan", Dict{{"do", golden::random_node("crash")},
                                               {"interval_ms", 900},
                                               {"repair_after_ms", 50},
                                               {"keep_up", n - 1}}}};
        Story s("viewstamped", n, Dict{{"durable_view", true}},
                Dict{{"seed", seed},
                     {"network", Dict{{"one_way_delay_ms", List{1, 20}},
                                      {"loss_probability", 0.05},
                                      {"duplicate_probability", 0.1}}},
                     {"actions", List{crash, golden::plan(Dict{{"action", "partition"}}, 900)}}},
                false);
        CAPTURE(seed, n);
        for (std::int64_t operation = 1; operation <= 30; ++operation) {
            s.for_ms(100);
            for (NodeId node = 1; node <= n; ++node) {
                if (s.role(node) == Role::leader) {
                    s.act(request(node, operation));
                }
            }
        }
        for (NodeId node = 1; node <= n; ++node) {
            most = std::max(most, s.integer(node, "memory.committed"));
        }
        REQUIRE(s.violations() == 0);
    }
    CHECK(most >= 20);
}

TEST_CASE("viewstamped: the properties detect a lost operation and a changed one",
          "[viewstamped][safety][properties]") {
    const auto holds = [](std::size_t which, const std::vector<State<V>>& states) {
        std::vector<View> views;
        for (const State<V>& state : states) {
            const NodeId self = static_cast<NodeId>(views.size()) + 1;
            const bool leads = V::primary_of(state.memory.view, 3) == self;
            views.push_back({leads ? Role::leader : Role::follower, self, state.memory.view});
        }
        const ViewstampedOptions options;
        return V::properties()[which].holds(
            AllNodes<V>(options, {states.data(), sizeof(State<V>)}, views, 3));
    };
    const auto node = [](Epoch view, Operations log, std::int64_t committed) {
        State<V> state;
        state.memory.view = state.memory.last_normal = view;
        state.memory.log = std::move(log);
        state.memory.committed = committed;
        return state;
    };
    constexpr std::size_t completeness = 2, safety = 3;
    CHECK(holds(safety, {node(1, {7, 8}, 2), node(1, {7}, 1), node(2, {7, 9}, 1)}));
    CHECK_FALSE(holds(safety, {node(1, {7, 8}, 2), node(1, {7}, 1), node(2, {7, 9}, 2)}));
    CHECK(holds(completeness, {node(1, {7, 8}, 1), node(2, {7, 9}, 1), node(1, {7}, 1)}));
    CHECK_FALSE(holds(completeness, {node(1, {7, 8}, 2), node(2, {7, 9}, 1), node(1, {7}, 1)}));
    // The stale primary of view 1 need not hold an operation committed in view 2.
    CHECK(holds(completeness, {node(1, {7}, 1), node(2, {7, 9}, 2), node(2, {7, 9}, 2)}));
}

// --- clusters ------------------------------------------------------------------------------------

TEST_CASE("viewstamped: a minority starts no view, and the old primary follows after the heal",
          "[viewstamped][safety][partition]") {
    for (std::int64_t seed = 0; seed < seeds(100); ++seed) {
        Story s("viewstamped", 5, Dict{}, Dict{{"seed", seed}}, false);
        CAPTURE(seed);
        s.until(100);
        s.partition(groups({{1, 2}, {3, 4, 5}}));
        s.for_ms(2000);
        REQUIRE(s.role(1) == Role::leader);
        REQUIRE(s.leader_of(2) <= 1);
        REQUIRE(s.leader() >= 3);
        s.act("heal");
        REQUIRE(s.until_agreement(2000));
        REQUIRE(s.violations() == 0);
    }
}

TEST_CASE("viewstamped: leader crash: 3 to 9 nodes have a new leader within the bound",
          "[viewstamped][liveness][safety][acceptance]") {
    leader_crash::survives(
        {.protocol = "viewstamped", .bound_ms = bound, .slowest_share = 0.9, .seeds = 2000},
        GENERATE(3u, 4u, 5u, 6u, 7u, 8u, 9u));
}

TEST_CASE("viewstamped: two nodes have no leader after a crash, and say why", "[viewstamped]") {
    Story s("viewstamped", 2);
    REQUIRE(s.until_agreement(1000));
    s.act(Dict{{"action", "crash"}, {"node", "leader"}});
    CHECK_FALSE(s.until_leader(10'000));
    CHECK(s->explain().text ==
          "no leader is possible: only 1 of 2 nodes is up, and a leader needs 2");
}

TEST_CASE("viewstamped: invalid options are refused by name", "[viewstamped][errors]") {
    const auto check = [](const Value& options) {
        return find_protocol("viewstamped").check_options(options, 3);
    };
    CHECK_THROWS_WITH(check(Dict{{"heartbeat_interval_ms", 0}}),
                      contains("heartbeat_interval_ms=0"));
    CHECK_THROWS_WITH(check(Dict{{"leader_timeout_ms", 0}}),
                      contains("leader_timeout_ms=0") && contains("above 0"));
    CHECK_THROWS_WITH(check(Dict{{"view_change_timeout_ms", 0}}),
                      contains("view_change_timeout_ms=0"));
    CHECK_THROWS_WITH(check(Dict{{"retry_interval_ms", 0}}), contains("retry_interval_ms=0"));
    CHECK_THROWS_WITH(check(Dict{{"durable_view", 3}}), contains("durable_view=3"));
}

TEST_CASE("viewstamped: golden runs match their stored hashes", "[viewstamped][golden]") {
    using namespace golden;
    check_runs("viewstamped",
               {{"viewstamped_crashes", "viewstamped", 5, Dict{},
                 Dict{{"seed", 51}, {"actions", List{plan(random_node("crash"), 900)}}}, 6000},
                {"viewstamped_bad", "viewstamped", 4, Dict{{"durable_view", true}},
                 Dict{{"seed", 52},
                      {"network", bad_links()},
                      {"every_node", machines()},
                      {"actions", List{plan(Dict{{"action", "partition"}}, 900)}}},
                 5000}});
}

}  // namespace viewstamped_test
