#include "electionlab/protocols/zookeeper/zk_lock.h"

#include <algorithm>
#include <string>
#include <vector>

#include "catch_shim.h"
#include "golden.h"
#include "leader_crash.h"
#include "machine.h"
#include "story.h"

namespace zk_lock_test {

using namespace story;
using namespace electionlab::coordination;

namespace {

// --- one member, with the test playing the service -----------------------------------------------

ZkLockOptions flavoured(LockFlavour flavour) {
    ZkLockOptions options;
    options.flavour = flavour;
    return options;
}

struct Member : Machine<ZkLock> {
    explicit Member(ZkLockOptions given) : Machine(2, 3, std::move(given)) {
        start();
        receive(4, Connected{7, 1, 1});
    }
    template <class Kind>
    Kind asked() {
        const auto found = sent<Kind>();
        REQUIRE(found.size() == 1);
        return found[0].second;
    }
    Reply reply(Code code = Code::ok) const {
        Reply r;
        r.session = state.memory.client.session;
        r.connection = state.memory.client.connection;
        r.order = state.memory.client.received + 1;
        r.xid = state.memory.client.xid;
        r.code = code;
        return r;
    }
    void answer(Code code, const std::string& data = "", Stat stat = {}) {
        Reply r = reply(code);
        r.data = data;
        r.stat = code == Code::ok ? stat : Stat{};
        receive(4, r);
    }
    void event(EventType type, const std::string& path) {
        receive(4, WatchEvent{state.memory.client.session, state.memory.client.connection,
                              state.memory.client.received + 1, 50, type, path});
    }
    bool silent() { return effects.sends().empty(); }
};

const std::string controller = "/controller", active = "/ActiveStandbyElectorLock",
                  crumb = "/ActiveBreadCrumb";
Stat stat(coordination::Zxid czxid, std::int64_t version, SessionId owner) {
    return {czxid, czxid, czxid, version, 0, owner, 0};
}

Member kafka_controller() {
    Member m(flavoured(LockFlavour::kafka));
    m.answer(Code::no_node);
    m.answer(Code::ok, "4", stat(1, 4, 0));
    m.answer(Code::ok);
    REQUIRE(m.view() == View{Role::leader, 2, 5});
    return m;
}

// Returns a member that holds the lock with czxid 30, and has just read `last` from the breadcrumb.
Member holder(const std::string& last, Unfenced unfenced = Unfenced::goes_on) {
    ZkLockOptions options = flavoured(LockFlavour::hdfs);
    options.unfenced = unfenced;
    Member m(options);
    m.answer(Code::no_node);
    m.answer(Code::ok, "", stat(30, 0, 7));
    REQUIRE(m.asked<GetData>().path == crumb);
    REQUIRE(m.view().role == Role::candidate);
    last.empty() ? m.answer(Code::no_node) : m.answer(Code::ok, last, stat(9, 2, 0));
    return m;
}

}  // namespace

TEST_CASE("zk_lock: kafka's controller creates the lock and raises the epoch in one transaction",
          "[zk_lock][safety]") {
    Member m(flavoured(LockFlavour::kafka));
    CHECK(m.asked<GetData>().path == controller);
    CHECK(m.asked<GetData>().watch);
    m.answer(Code::no_node);
    CHECK(m.asked<GetData>().path == "/controller_epoch");
    CHECK(m.view() == View{Role::candidate, no_node, 0});
    m.answer(Code::ok, "4", stat(1, 9, 0));
    const Multi multi = m.asked<Multi>();
    REQUIRE(multi.ops.size() == 2);
    CHECK(multi.ops[0] == Op{OpKind::create, controller, "2 5", any_version, true, false});
    CHECK(multi.ops[1] == Op{OpKind::set, "/controller_epoch", "5", 9, false, false});
    CHECK_FALSE(m.view().leads());
    m.answer(Code::ok);
    CHECK(m.view() == View{Role::leader, 2, 5});
    CHECK(m.asked<GetData>().watch);  // the leader watches its own lock znode
    m.answer(Code::ok, "2 5", stat(30, 0, 7));
    CHECK(m.view().leads());
    CHECK(m.silent());
}

TEST_CASE("zk_lock: a node that loses the race reads the winner and watches the lock",
          "[zk_lock]") {
    const Code lost = GENERATE(Code::node_exists, Code::bad_version);
    Member m(flavoured(LockFlavour::kafka));
    m.answer(Code::no_node);
    m.answer(Code::ok, "4", stat(1, 9, 0));
    m.answer(lost);
    CHECK(m.asked<GetData>().path == controller);
    CHECK(m.view().role == Role::follower);
    m.answer(Code::ok, "3 5", stat(30, 0, 8));
    CHECK(m.view() == View{Role::follower, 3, 5});
    CHECK(m.silent());
    m.event(EventType::deleted, controller);
    CHECK(m.view() == View{Role::candidate, no_node, 0});
    CHECK(m.asked<GetData>().path == controller);
    m.answer(Code::ok, "1 6", stat(40, 0, 9));  // another node has already taken the lock
    CHECK(m.view() == View{Role::follower, 1, 6});
}

TEST_CASE("zk_lock: after a lost reply, a node recognises its lock by the owning session",
          "[zk_lock][safety]") {
    Member m(flavoured(LockFlavour::kafka));
    m.answer(Code::no_node);
    m.answer(Code::ok, "4", stat(1, 9, 0));
    m.expire(ZkLock::Timer::silence);
    m.receive(4, Connected{7, 1, 2});
    m.answer(Code::ok, "2 5", stat(30, 0, 7));
    CHECK(m.view() == View{Role::leader, 2, 5});

    Member other(flavoured(LockFlavour::kafka));
    // The lock names this node, but belongs to an earlier session.
    other.answer(Code::ok, "2 5", stat(30, 0, 6));
    CHECK(other.view() == View{Role::follower, no_node, 5});
}

TEST_CASE("zk_lock: a leader stops at the loss of its znode, at its expiry, or when disconnected",
          "[zk_lock][safety]") {
    Member gone = kafka_controller();
    gone.event(EventType::deleted, controller);
    CHECK_FALSE(gone.view().leads());

    Member stays = kafka_controller();
    stays.expire(ZkLock::Timer::silence);
    CHECK(stays.view().leads());
    stays.receive(4, Expired{7});
    CHECK_FALSE(stays.view().leads());
    CHECK(stays.asked<Connect>().session == 0);

    Member careful = kafka_controller();
    careful.options.step_down_on_disconnect = true;
    careful.expire(ZkLock::Timer::silence);
    CHECK(careful.view() == View{Role::follower, no_node, 5});
    careful.receive(4, Connected{7, 1, 2});
    careful.answer(Code::ok, "2 5", stat(30, 0, 7));
    CHECK(careful.view() == View{Role::leader, 2, 5});
}

TEST_CASE("zk_lock: hdfs's holder writes the breadcrumb before it acts", "[zk_lock][safety]") {
    Member first = holder("");
    CHECK(first.asked<Create>().path == crumb);
    CHECK_FALSE(first.asked<Create>().ephemeral);
    CHECK_FALSE(first.view().leads());
    first.answer(Code::ok, "", stat(31, 0, 0));
    CHECK(first.view() == View{Role::leader, 2, 30});  // the epoch is the lock's czxid

    Member again = holder("2");  // the breadcrumb names this node, so there is nobody to fence
    CHECK(again.asked<SetData>().version == 2);
    CHECK(again.sent<ZkLock::Fence>().empty());
    again.answer(Code::bad_version);  // another node wrote the breadcrumb, so the lock is lost
    CHECK_FALSE(again.view().leads());
    CHECK(again.asked<GetData>().path == active);
}

TEST_CASE("zk_lock: hdfs's holder first fences the previous leader", "[zk_lock][safety]") {
    Member m = holder("3");
    REQUIRE(m.sent<ZkLock::Fence>().size() == 1);
    CHECK(m.sent<ZkLock::Fence>()[0].first == 3);
    CHECK(m.asked<ZkLock::Fence>().epoch == 30);
    CHECK(m.sets(ZkLock::Timer::fence));
    m.receive(1, ZkLock::Fenced{30});  // an answer from the wrong node
    m.receive(3, ZkLock::Fenced{29});  // an answer to an earlier Fence
    CHECK(m.silent());
    m.receive(3, ZkLock::Fenced{30});
    CHECK(m.asked<SetData>().data == "2");
    CHECK(m.cancels(ZkLock::Timer::fence));
    CHECK_FALSE(m.view().leads());
    m.answer(Code::ok, "", stat(9, 3, 0));
    CHECK(m.view().leads());
}

TEST_CASE(
    "zk_lock: if Fence is not answered, the holder proceeds or releases the lock, as configured",
    "[zk_lock][safety]") {
    Member bold = holder("3", Unfenced::goes_on);
    bold.expire(ZkLock::Timer::fence);
    CHECK(bold.asked<SetData>().path == crumb);

    Member careful = holder("3", Unfenced::gives_up);
    careful.expire(ZkLock::Timer::fence);
    careful.asked<CloseSession>();
    careful.receive(4, Expired{7});
    CHECK(careful.silent());
    CHECK(careful.sets(ZkLock::Timer::rejoin));
    careful.expire(ZkLock::Timer::rejoin);
    CHECK(careful.asked<Connect>().session == 0);
}

TEST_CASE(
    "zk_lock: a fenced leader stops and then answers, but ignores a Fence of an earlier epoch",
    "[zk_lock][safety]") {
    Member m = holder("");
    m.answer(Code::ok, "", stat(31, 0, 0));
    REQUIRE(m.view().leads());
    m.receive(3, ZkLock::Fence{29});  // a stale Fence from before this node's election
    CHECK(m.view().leads());
    CHECK(m.silent());
    m.receive(3, ZkLock::Fence{40});
    CHECK_FALSE(m.view().leads());
    CHECK(m.asked<ZkLock::Fenced>().epoch == 40);
    m.receive(3, ZkLock::Fence{41});  // a node that is not acting answers at once
    CHECK(m.asked<ZkLock::Fenced>().epoch == 41);
}

TEST_CASE("zk_lock: a resigning leader deletes its own breadcrumb, and then releases the lock",
          "[zk_lock]") {
    Member m = holder("3");
    m.receive(3, ZkLock::Fenced{30});
    m.answer(Code::ok, "", stat(9, 3, 0));
    m.answer(Code::ok, "2", stat(30, 0, 7));  // the reply to the read that sets its watch
    m.command(ZkLock::Resign{});
    CHECK_FALSE(m.view().leads());
    CHECK(m.asked<Delete>().path == crumb);
    CHECK(m.asked<Delete>().version == 3);  // the version that this node wrote
    m.answer(Code::ok);
    m.asked<CloseSession>();

    Member k = kafka_controller();
    k.answer(Code::ok, "2 5", stat(30, 0, 7));
    k.command(ZkLock::Resign{});
    CHECK(k.asked<Delete>().path == controller);
}

// --- clusters ------------------------------------------------------------------------------------

namespace {

constexpr double d = 10, tick = 50, timeout = 300, fence = 50;
NodeId service(const Story& s) { return s->members() + 1; }
const Dict steady{{"network", network(d)}, {"initial_leader", 1}};
const Dict kafka{{"flavour", "kafka"}}, hdfs{{"flavour", "hdfs"}};

}  // namespace

TEST_CASE("zk_lock: a leader's death wakes all remaining nodes", "[zk_lock][cost]") {
    const NodeId n = GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u);
    for (const bool is_hdfs : {false, true}) {
        CAPTURE(n, is_hdfs);
        Story s("zk_lock", n, is_hdfs ? hdfs : kafka, steady);
        s.until(400);
        REQUIRE(s.leader() == 1);
        for (NodeId dead = 1; dead < n; ++dead) {
            const auto events = s.delivered("WatchEvent"), replies = s.sent("Reply"),
                       fences = s.sent("Fence");
            s.act(Dict{{"action", "crash"}, {"node", "leader"}});
            s.for_ms(timeout + tick + 15 * d + fence);
            const std::int64_t left = n - dead;
            REQUIRE(s.leader() != no_node);
            CHECK(s.delivered("WatchEvent") - events == left);
            // In kafka, each node reads the lock and the epoch, tries to create the lock, and reads
            // it again. In hdfs, each node reads, creates and reads, and the winner also reads and
            // writes the breadcrumb.
            CHECK(s.sent("Reply") - replies == (is_hdfs ? 3 * left + 2 : 4 * left));
            CHECK(s.sent("Fence") - fences == (is_hdfs ? 1 : 0));
        }
        CHECK(s.violations() == 0);
    }
}

TEST_CASE("zk_lock: an epoch has one controller, and epochs go up by one", "[zk_lock][safety]") {
    for (std::int64_t seed = 0; seed < seeds(100); ++seed) {
        Story s("zk_lock", 7, kafka, Dict{{"seed", seed}}, false);
        CAPTURE(seed);
        for (Epoch epoch = 1; epoch < 7; ++epoch) {
            REQUIRE(s.until_agreement(1000));
            REQUIRE(s.epoch(s.leader()) == epoch);
            for (NodeId node = 1; node <= 7; ++node) {
                REQUIRE((s.role(node) == Role::down || s.epoch(node) == epoch));
            }
            s.act(Dict{{"action", "crash"}, {"node", "leader"}});
        }
        REQUIRE(s.violations() == 0);
    }
}

TEST_CASE("zk_lock: the race for the lock does not favour the node that came first",
          "[zk_lock][fairness]") {
    // In 200 races between two nodes that are woken together, each wins many. In zk_recipe, the
    // order of arrival would decide them all.
    std::int64_t lower = 0;
    const std::int64_t runs = seeds(200);
    for (std::int64_t seed = 0; seed < runs; ++seed) {
        Story s("zk_lock", 3, kafka, Dict{{"seed", seed}, {"initial_leader", 1}}, false);
        s.until(100);
        s.crash(1);
        CAPTURE(seed);
        REQUIRE(s.until_agreement(1000));
        lower += s.leader() == 2 ? 1 : 0;
    }
    CAPTURE(lower);
    CHECK((runs < 200 || (lower > 60 && lower < 140)));
}

TEST_CASE("zk_lock: a leader that resigns is not fenced, but one that crashes is",
          "[zk_lock][safety]") {
    Story quit("zk_lock", 3, hdfs, steady);
    quit.until(400);
    quit.act(Dict{{"action", "command"}, {"node", 1}, {"command", "Resign"}});
    REQUIRE(quit.until_agreement(20 * d + 1000 + 10 * d));
    CHECK(quit.leader() != 1);
    CHECK(quit.sent("Fence") == 0);
    CHECK(quit.metrics().no_leader.ns < ms(150).ns);  // the failover waits for no timeout

    Story crash("zk_lock", 3, hdfs, steady);
    crash.until(400);
    crash.crash(1);
    REQUIRE(crash.until_agreement(1000));
    CHECK(crash.sent("Fence") == 1);
    CHECK(crash.sent("Fenced") == 0);
}

TEST_CASE("zk_lock: a leader cut off from the service keeps acting in kafka, but is fenced in hdfs",
          "[zk_lock][safety][fault]") {
    const auto run = [](const Value& options) {
        Story s("zk_lock", 4, options, merged(steady, Dict{{"one_leader_at_a_time", true}}));
        s.until(400);
        s.cut(List{1}, List{service(s)}, true);
        s.for_ms(1000);
        return s;
    };
    const Story two = run(kafka);
    CHECK(two.role(1) == Role::leader);
    CHECK(two.metrics().split_brain.ns > ms(400).ns);
    CHECK(two.violations() == 1);
    const Story none = run(merged(kafka, Dict{{"step_down_on_disconnect", true}}));
    CHECK(none.violations() == 0);
    CHECK(none.leader() > 1);
    const Story fenced = run(hdfs);
    CHECK(fenced.role(1) == Role::follower);
    CHECK(fenced.sent("Fenced") == 1);
    CHECK(fenced.violations() == 0);
    CHECK(fenced.leader() > 1);
}

TEST_CASE("zk_lock: an unreachable old leader means either two leaders or no new one",
          "[zk_lock][safety][fault]") {
    const auto run = [](const char* unfenced) {
        Story s("zk_lock", 4, merged(hdfs, Dict{{"unfenced", unfenced}}),
                merged(steady, Dict{{"one_leader_at_a_time", true}}));
        s.until(400);
        s.cut(List{1}, List{2, 3, 4, 5}, true);  // cut node 1 off from all other nodes
        s.for_ms(3000);
        return s;
    };
    const Story two = run("goes_on");
    CHECK(two.role(1) == Role::leader);
    CHECK(two.leader() > 1);
    CHECK(two.violations() == 1);
    Story one = run("gives_up");
    CHECK(one.leader() == 1);  // the old leader keeps acting, and no other node starts
    CHECK(one.violations() == 0);
    CHECK(one.sent("Fence") > 3);
    one.act("heal");
    REQUIRE(one.until_agreement(3000));
    CHECK(one.violations() == 0);
}

TEST_CASE("zk_lock: if a holder that cannot fence gives up, no pause creates two leaders",
          "[zk_lock][safety][fault]") {
    std::int64_t changes = 0, bold = 0;
    for (std::int64_t seed = 0; seed < seeds(100); ++seed) {
        const auto run = [&](const char* unfenced) {
            Story s("zk_lock", 4,
                    merged(hdfs, Dict{{"unfenced", unfenced}, {"rejoin_delay_ms", 100}}),
                    Dict{{"seed", seed},
                         {"one_leader_at_a_time", true},
                         {"actions", List{golden::plan(golden::random_node("pause"), 800)}}},
                    false);
            s.until(10'000);
            changes += s.metrics().leader_changes;
            return s.violations();
        };
        CAPTURE(seed);
        REQUIRE(run("gives_up") == 0);
        bold += run("goes_on") > 0 ? 1 : 0;
    }
    CHECK(changes > 0);
    CHECK((bold > 0 || seeds(100) < 100));
}

TEST_CASE("zk_lock: without the service nobody is elected", "[zk_lock][fault]") {
    Story s("zk_lock", 3, kafka, steady);
    s.until(400);
    s.crash(service(s));
    s.crash(1);
    s.for_ms(3000);
    CHECK(s.leader() == no_node);
    s.restart(service(s));
    REQUIRE(s.until_agreement(2 * timeout));
    CHECK(s.epoch(s.leader()) == 2);
    CHECK(s.violations() == 0);
}

TEST_CASE("zk_lock: each epoch has at most one leader despite loss, crashes and partitions",
          "[zk_lock][safety][fault]") {
    std::int64_t changes = 0;
    for (std::int64_t seed = 0; seed < seeds(60); ++seed) {
        const Dict links{{"one_way_delay_ms", List{1, 30}},
                         {"loss_probability", 0.03},
                         {"duplicate_probability", 0.1},
                         {"reorder_probability", 0.1}};
        const List actions{golden::plan(golden::random_node("crash"), 1500),
                           golden::plan(Dict{{"action", "crash"}, {"node", 6}}, 4000),
                           golden::plan(Dict{{"action", "partition"}}, 2500)};
        Story s("zk_lock", 5,
                merged(seed % 2 == 0 ? kafka : hdfs,
                       Dict{{"step_down_on_disconnect", seed % 3 == 0},
                            {"rejoin_delay_ms", 200},
                            {"unfenced", seed % 4 < 2 ? "goes_on" : "gives_up"}}),
                Dict{{"seed", seed},
                     {"network", links},
                     {"every_node", Dict{{"write_delay_ms", List{0, 5}}}},
                     {"actions", actions}},
                false);
        s.until(10'000);
        CAPTURE(seed);
        REQUIRE(s.violations() == 0);
        REQUIRE(s.metrics().leaderships > 0);
        changes += s.metrics().leader_changes;
    }
    CHECK(changes >= seeds(60) / 2);
}

TEST_CASE("zk_lock: invalid options are refused by name", "[zk_lock][errors]") {
    const auto check = [](const Value& options) {
        return find_protocol("zk_lock").check_options(options, 3);
    };
    CHECK_THROWS_WITH(check(Dict{{"session_timeout_ms", 0}}), contains("session_timeout_ms=0"));
    CHECK_THROWS_WITH(check(Dict{{"fence_timeout_ms", 0}}), contains("fence_timeout_ms=0"));
    CHECK_THROWS_WITH(check(Dict{{"flavour", "hbase"}}),
                      contains("flavour='hbase'") && contains("'hdfs'"));
    CHECK_THROWS_WITH(check(Dict{{"unfenced", true}}), contains("unfenced"));
}

// The bounds are derived in docs/protocols/zk_lock.md, "How long after a crash".
TEST_CASE("leader crash: the lock znode with 2 to 9 finds a new leader within its bound",
          "[zk_lock][liveness][safety][acceptance]") {
    leader_crash::Expectation expectation{.protocol = "zk_lock"};
    expectation.options = kafka;
    expectation.bound_ms = [](const leader_crash::Crash&) { return d + timeout + tick + 9 * d; };
    expectation.slowest_share = 0.9;
    expectation.seeds = 500;
    const NodeId n = GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u);
    leader_crash::survives(expectation, n);
    expectation.options = hdfs;
    expectation.bound_ms = [](const leader_crash::Crash&) {
        return d + timeout + tick + 9 * d + fence;
    };
    leader_crash::survives(expectation, n);
}

TEST_CASE("zk_lock: golden runs match their stored hashes", "[zk_lock][golden][determinism]") {
    golden::check_runs(
        "zk_lock",
        {{"kafka_calm", "zk_lock", 5, kafka, Dict{{"seed", 1}}, 5000},
         {"kafka_crashes", "zk_lock", 5, kafka,
          Dict{{"seed", 2}, {"actions", List{golden::plan(golden::random_node("crash"), 500)}}},
          6000},
         {"kafka_bad_links", "zk_lock", 5, kafka,
          Dict{{"seed", 3}, {"network", golden::bad_links()}, {"every_node", golden::machines()}},
          6000},
         {"hdfs_pauses", "zk_lock", 4, hdfs,
          Dict{{"seed", 4}, {"actions", List{golden::plan(golden::random_node("pause"), 600)}}},
          6000},
         {"hdfs_service_crashes", "zk_lock", 4, merged(hdfs, Dict{{"unfenced", "gives_up"}}),
          Dict{{"seed", 5},
               {"actions", List{golden::plan(Dict{{"action", "crash"}, {"node", 5}}, 900),
                                golden::plan(golden::random_node("crash"), 1500)}}},
          6000},
         {"hdfs_warm", "zk_lock", 6, hdfs,
          Dict{{"seed", 6},
               {"initial_leader", 4},
               {"actions", List{golden::plan(Dict{{"action", "partition"}}, 900)}}},
          6000}});
}

}  // namespace zk_lock_test
