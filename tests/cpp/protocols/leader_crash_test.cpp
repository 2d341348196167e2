// Raft, Bully and Ring elect a new leader within a bound after every leader crash (see
// leader_crash.h). The bounds are derived in docs/protocols/*.md, "How long after a crash".
#include "leader_crash.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "catch_shim.h"
#include "story.h"

namespace leader_crash_test {

using namespace story;
using leader_crash::Crash, leader_crash::Moment, leader_crash::survives;

namespace {

constexpr double delay = 10;  // the default link's largest one-way delay [ms]

// Raft has no certain bound, because votes may split again and again. Let b be the longest election
// timeout and p the chance of a lost term. At most p^k of all crashes of a stable leader take
// longer than k * b + 4 delays. A crash during an election gets one more term, because the timers
// were not set together.
constexpr double raft_min = 150, raft_max = 300;
double raft_lost_term(NodeId live) {
    return 1 - std::pow(1 - 3 * delay / (raft_max - raft_min), static_cast<double>(live));
}
double raft_terms(double terms) { return terms * raft_max + 4 * delay; }

// Returns a bound that fewer than one in 10^9 crashes exceed.
double raft_bound(const Crash& crash) {
    const double terms = std::log(1e-9) / std::log(raft_lost_term(crash.nodes - crash.dead));
    return raft_terms(std::ceil(terms) + 1);
}

// Bully's bound is max(L, C) + A + 2 delays, with L = leader_timeout, C = coordinator_timeout and A
// = answer_timeout.
double bully_bound(const Crash&) { return std::max(200, 150) + 50 + 2 * delay; }

// Let T be the time of one trip around the ring. If no election is running, Ring's bound is L +
// delay + 2 T. During an election, it is delay + max(2 T + L, R) + 2 T. Here R = max(round_timeout,
// 2 n ack_timeout), and L = max(leader_timeout, n ack_timeout) because the crash may come before
// the first heartbeat.
double ring_bound(const Crash& crash) {
    const double live = crash.nodes - crash.dead, dead = crash.dead;
    const bool quiet = crash.moment == Moment::any && crash.story.in_flight("Election").empty() &&
                       crash.story.in_flight("Coordinator").empty();
    const double round = live * delay + dead * 40.0;
    const double restart = std::max(600.0, 2 * 40.0 * (live + dead));
    const double silence = std::max(200.0, 40.0 * (live + dead));
    return quiet ? silence + delay + 2 * round
                 : delay + std::max(2 * round + silence, restart) + 2 * round;
}

// Counts how many of Raft's failovers took longer than k terms, to compare that with the bound p^k.
struct LateTerms {
    static constexpr int max_terms = 5;
    void add(const Crash& crash, double took_ms) {
        const double p = raft_lost_term(crash.nodes - crash.dead);
        for (int k = 1; k <= max_terms; ++k) {
            late[k - 1] += took_ms > raft_terms(k + (crash.moment != Moment::any ? 1 : 0)) ? 1 : 0;
            allowed[k - 1] += std::pow(p, k);
        }
        ++count;
    }
    void check() const {
        for (int k = 1; k <= max_terms; ++k) {
            CAPTURE(k, count);
            CHECK(late[k - 1] <= allowed[k - 1]);
        }
        // The bounds are generous. In practice, two terms are nearly always enough.
        CHECK(late[1] <= 0.02 * count + 3);
    }
    std::array<double, max_terms> late{}, allowed{};
    double count = 0;
};

}  // namespace

TEST_CASE("leader crash: Raft of 3 to 9 finds a new leader whenever the old one dies",
          "[raft][liveness][safety][acceptance]") {
    LateTerms late;
    survives({.protocol = "raft",
              .bound_ms = raft_bound,
              .stays = false,  // a Raft node may still time out by bad luck
              .seen = [&](const Crash& crash, double took) { late.add(crash, took); }},
             GENERATE(3u, 4u, 5u, 6u, 7u, 8u, 9u));
    late.check();
}

TEST_CASE("leader crash: Bully of 2 to 9 finds a new leader whenever the old one dies",
          "[bully][liveness][acceptance]") {
    survives({.protocol = "bully",
              .bound_ms = bully_bound,
              .successor = leader_crash::highest_live,
              .slowest_share = 0.95},
             GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u));
}

TEST_CASE("leader crash: Ring of 2 to 9 finds a new leader whenever the old one dies",
          "[ring][liveness][acceptance]") {
    survives({.protocol = "ring",
              .bound_ms = ring_bound,
              .successor = leader_crash::highest_live,
              .slowest_share = 0.8},
             GENERATE(2u, 3u, 4u, 5u, 6u, 7u, 8u, 9u));
}

TEST_CASE("leader crash: a Raft cluster of two elects no new leader, and reports the reason",
          "[raft][liveness]") {
    for (std::int64_t seed = 0; seed < seeds(200); ++seed) {
        Story s("raft", 2, Dict{}, Dict{{"seed", seed}}, false);
        CAPTURE(seed);
        REQUIRE(s.until_agreement(20'000));
        REQUIRE(s->explain().state == Diagnosis::State::agreed);
        s.act(Dict{{"action", "crash"}, {"node", "leader"}});
        REQUIRE_FALSE(s.until_leader(10'000));
        REQUIRE(s->explain().text ==
                "no leader is possible: only 1 of 2 nodes is up, and a leader needs 2");
        REQUIRE(s.violations() == 0);
    }
}

}  // namespace leader_crash_test
