#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "electionlab/catalog/catalog.h"
#include "electionlab/check/check.h"

#include "catch_shim.h"
#include "check/dice.h"
#include "story.h"

namespace expansion_test {

using namespace electionlab;
using namespace electionlab::check;

namespace {

// Returns a request with a random selection of faults, bounds and network model.
Value random_check_request(Dice& dice, bool knows_stale) {
    Value::Dict faults, bounds{{"epoch", 2}};
    for (const char* fault :
         {"crashes", "restarts", "reboots", "losses", "duplicates", "pauses", "partitions"}) {
        if (dice.one_in(3)) {
            faults.emplace_back(fault, dice.up_to(2));
            if (std::string_view(fault) == "crashes" && dice.one_in(2)) {
                faults.emplace_back("lost_disks", Value(faults.back().second));
            }
        }
    }
    if (dice.one_in(3)) {
        bounds.emplace_back("copies", 1 + dice.up_to(1));
    }
    if (dice.one_in(3)) {
        bounds.emplace_back("messages", 2 + dice.up_to(6));
    }
    if (dice.one_in(3)) {
        bounds.emplace_back("elections", 1 + dice.up_to(2));
    }
    const char* const networks[] = {"multiset", "duplicating", "fifo"};
    const std::int64_t network = dice.up_to(2);
    Value::Dict request{{"network", networks[network]}, {"faults", faults}, {"bounds", bounds}};
    if (dice.one_in(3)) {
        request.emplace_back("drop_stale", knows_stale);
    }
    if (network != 2 && dice.one_in(4)) {
        request.emplace_back("timing", Value::Dict{{"tick_ms", 50.0}, {"one_way_delay_ms", 50.0}});
    }
    return request;
}

bool same(const Transition& a, const Transition& b) {
    return a.step == b.step && a.reaction == b.reaction && a.fingerprint == b.fingerprint &&
           a.broken == b.broken;
}

}  // namespace

// The fast paths compute a fingerprint incrementally. Without them, the successor state is built
// and hashed from scratch.
TEST_CASE("state space: each step leads to the same fingerprint with and without the fast paths",
          "[check][expansion]") {
    for (const char* const protocol : {"raft", "bully", "paxos", "itai_rodeh"}) {
        const CatalogEntry& entry = find_protocol(protocol);
        std::int64_t compared = 0;
        for (std::int64_t seed = 0; seed < story::seeds(400); ++seed) {
            CAPTURE(protocol, seed);
            Dice dice(static_cast<std::uint64_t>(seed));
            const auto plain = entry.make_rules(Value::Dict{}, 3, {});
            Request request = Request::from_value(random_check_request(dice, plain->knows_stale()),
                                                  entry.describe(), 3, plain->actors());
            const auto rules = entry.make_rules(Value::Dict{}, 3, request.rules);
            request.space.symmetry = rules->symmetric() && !request.space.timing &&
                                     request.space.budget.partitions == 0 && dice.one_in(2);
            Space space(*rules, request.space);
            Space::Worker worker, slow;
            slow.disables_fast_paths = true;
            std::vector<std::uint32_t> state = space.initial(worker), next;
            for (int depth = 0; depth < 40; ++depth) {
                std::vector<Transition> steps, expected;
                space.expand(state, worker, steps);
                space.expand(state, slow, expected);
                REQUIRE(steps.size() == expected.size());
                for (std::size_t i = 0; i < steps.size(); ++i) {
                    CAPTURE(depth, i, enum_name(steps[i].step.kind));
                    REQUIRE(same(steps[i], expected[i]));
                    ++compared;
                }
                if (steps.empty()) {
                    break;
                }
                next.clear();
                const auto chosen = dice.up_to(static_cast<std::int64_t>(steps.size()) - 1);
                space.build(state, steps[static_cast<std::size_t>(chosen)], next);
                state.swap(next);
            }
            CHECK(worker.cut_off.copies == slow.cut_off.copies);
            CHECK(worker.cut_off.messages == slow.cut_off.messages);
        }
        CHECK(compared > 2 * story::seeds(400));
    }
}

}  // namespace expansion_test
