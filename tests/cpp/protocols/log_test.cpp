#include <array>
#include <vector>

#include "electionlab/protocols/raft/raft_log.h"
#include "electionlab/protocols/shared/log_invariants.h"
#include "electionlab/protocols/zookeeper/zab.h"

#include "catch_shim.h"

namespace log_test {

using namespace electionlab;

namespace {

/// A minimal protocol for testing the log invariants. Each test plays the part of its handlers.
struct Bare {
    struct Entry {
        Epoch term = 0;
        std::int64_t value = 0;
        EL_FIELDS(Entry, term, value)
    };
    struct Options {};
    using Disk = Log<Entry>;
    struct Memory {
        View view;
        std::int64_t committed = 0;
        GhostState<Entry> ghost;
    };
    static LogView<Entry> log(const State<Bare>& s) {
        return {s.disk, s.memory.view.epoch, s.memory.committed};
    }
    static View view(const State<Bare>& s, int) { return s.memory.view; }
};
static_assert(check_fields<Bare::Entry>());
using BareInvariants = LogInvariants<Bare>;

/// Whether `leader_append_only` holds after a faulty handler has emptied the node's log.
template <class P>
bool may_truncate(State<P> state, auto P::Disk::* log) {
    const typename P::Options options;
    const typename P::Context context(options, {.self = 1, .members = 1});
    (state.disk.*log).push_back({});
    P::Logs::watch(state, context, [&] { (state.disk.*log).truncate(0); });
    const View view = P::view(state, context);
    return P::properties().front().holds({options, {&state, sizeof(state)}, {&view, 1}, 1});
}

}  // namespace

TEST_CASE("log: in Raft and Zab, a follower may truncate its log but a leader may not", "[log]") {
    State<RaftLog> raft{};
    CHECK(may_truncate(raft, &RaftLog::Disk::log));
    raft.memory.role = Role::leader;
    CHECK_FALSE(may_truncate(raft, &RaftLog::Disk::log));
    State<Zab> zab{};
    CHECK(may_truncate(zab, &Zab::Disk::history));
    zab.memory.peer = Zab::Peer::leading;
    zab.memory.phase = Zab::Phase::broadcast;
    CHECK_FALSE(may_truncate(zab, &Zab::Disk::history));
}

TEST_CASE("log: a log behaves like a vector, and changing it does not affect its copies", "[log]") {
    const RandomStream stream{7};
    std::uint64_t draw = 0;
    const auto below = [&](std::int64_t n) {
        return uniform_integer(stream.word(draw++), 0, n - 1);
    };
    Log<std::int64_t> log;
    std::vector<std::int64_t> model;
    for (int step = 0; step < 200; ++step) {
        const auto old_log = log;
        const auto old_model = model;
        model.resize(static_cast<std::size_t>(below(log.last_index() + 1)));
        log.truncate(std::ssize(model));
        for (std::int64_t more = below(70); more > 0; --more) {
            log.push_back(model.emplace_back(below(2)));
        }
        REQUIRE(hash_of(log) == hash_of(model));
        REQUIRE(old_log.after(0) == old_model);
        const auto differs =
            std::mismatch(model.begin(), model.end(), old_model.begin(), old_model.end()).first;
        REQUIRE(log.last_where([&](std::int64_t i) { return log.starts_with(old_log, i); }) ==
                differs - model.begin());
    }
}

TEST_CASE("log: a long log is searched in few steps and freed without recursion", "[log]") {
    Log<std::int64_t> log;
    log.append(std::vector<std::int64_t>(200'000));
    for (const std::int64_t wanted : {0, 1, 77'777, 131'072, 200'000}) {
        int steps = 0;
        CHECK(log.last_where([&](std::int64_t i) { return ++steps, i <= wanted; }) == wanted);
        CHECK(steps < 100);
    }
}

TEST_CASE("log: the fast check of log matching agrees with its definition", "[log]") {
    std::vector<Bare::Disk> logs(1);
    for (std::size_t i = 0; logs[i].size() < 3; ++i) {
        for (Epoch term = logs[i].empty() ? 1 : logs[i].back().term; term <= 3; ++term) {
            for (const std::int64_t value : {0, 1}) {
                logs.emplace_back(Bare::Disk(logs[i])).push_back({term, value});
            }
        }
    }
    const auto log_matching = BareInvariants::properties().at(1).holds;
    const std::array<View, 2> views{};
    for (const auto& a : logs) {
        for (const auto& b : logs) {
            bool equal = true, matching = true;
            for (std::int64_t i = 1; i <= std::min(a.last_index(), b.last_index()); ++i) {
                equal = equal && a.at(i) == b.at(i);
                matching = matching && (equal || a.at(i).term != b.at(i).term);
            }
            const State<Bare> states[] = {{a, {}}, {b, {}}};
            REQUIRE(log_matching({{}, {states, sizeof(states[0])}, views, 2}) == matching);
        }
    }
}

TEST_CASE("log: the ghost state records a leader that commits and steps down at once", "[log]") {
    State<Bare> s{{{1, 71}, {1, 72}}, {{Role::leader, 1, 1}, 0, {}}};
    BareInvariants::watch(s, 0, [&] { s.memory = {{Role::follower, no_node, 1}, 1, {}}; });
    const GhostState<Bare::Entry> recorded{s.disk.prefix(1), 1};
    BareInvariants::watch(s, 0, [&] { s.disk.truncate(1); });  // a follower may truncate its log
    BareInvariants::forget(s, false);
    CHECK(s.memory.ghost == recorded);
    s.memory.committed = 1;
    BareInvariants::watch(s, 0, [&] { s.disk = {{2, 99}}; });
    CHECK(s.memory.ghost.dropped);
}

}  // namespace log_test
