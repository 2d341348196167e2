// After a handler, properties examine only the nodes that changed. This test compares that with a
// check of all nodes.
#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/random.h"
#include "electionlab/sim/simulation.h"

#include "catch_shim.h"
#include "story.h"

namespace properties_test {

using namespace story;

namespace {

// The violated properties, found by checking all nodes.
std::uint64_t broken_now(const Simulation& s) {
    std::vector<const void*> states;
    std::vector<View> views;
    for (NodeId node = 1; node <= s.actors(); ++node) {
        states.push_back(s.disk(node));  // a state begins with its disk
        views.push_back(s.view(node));
    }
    return s.protocol().broken_properties(s.options(), AllStates(states.data()), views,
                                          s.members());
}

// Applies a random crash, restart (possibly without the disk), pause or resume. Returns whether the
// action triggers a check of the properties.
bool interfere(Simulation& s, std::uint64_t word) {
    Action action;
    action.kind = static_cast<ActionKind>(word % 4);
    action.node = static_cast<NodeId>(1 + word / 4 % s.actors());
    action.lose_disk = action.kind == ActionKind::restart && word / 64 % 2 == 0;
    s.apply(action);
    return action.kind == ActionKind::crash || action.kind == ActionKind::restart;
}

// Runs with a fault every `gap` steps, and requires that each violation is reported at the step at
// which a full check finds it. Returns their number.
std::size_t compare_checks(Simulation& s, std::uint64_t seed, std::uint64_t gap) {
    const std::vector<std::string>& names = s.protocol().describe().properties;
    std::size_t found = 0;
    const auto chance = random_stream(seed, 1, Purpose::fault_plan);
    std::uint64_t before = 0;
    for (std::uint64_t step = 1; step <= 3000; ++step) {
        const std::size_t known = s.monitor().violations().size();
        if (step % gap != 0) {
            s.step();
        } else if (!interfere(s, chance.word(step))) {
            continue;  // after a pause or resume, the next event does the check
        }
        const std::uint64_t now = broken_now(s);
        for (std::size_t i = 0; i < names.size(); ++i) {
            const auto violations = s.monitor().violations().subspan(known);
            const bool reported =
                std::any_of(violations.begin(), violations.end(),
                            [&](const Violation& v) { return v.invariant == names[i]; });
            const bool breaks = ((now & ~before) >> i & 1) != 0;
            if (reported != breaks) {
                FAIL(names[i] << " differs at step " << step);
            }
            found += reported ? 1 : 0;
        }
        before = now;
    }
    return found;
}

}  // namespace

TEST_CASE("properties: the incremental check finds the same violations as a full check",
          "[sim][properties]") {
    static_assert(static_cast<int>(ActionKind::resume) == 3);
    std::size_t found = 0;
    for (const CatalogEntry& entry : catalog()) {
        const std::vector<std::string>& names = entry.describe().properties;
        for (std::uint64_t seed = 1; !names.empty() && seed <= 8; ++seed) {
            CAPTURE(entry.describe().about.name, seed);
            const AnyProtocol& protocol = entry.protocol(4);
            auto config = std::make_shared<SimulationConfig>(
                SimulationConfig::from_value(Dict{{"network", network(5.0)}}, 4, {}));
            config->seed = seed;
            config->initial_leader = seed % 2 == 0 ? 1 : no_node;
            Simulation s(protocol, protocol.read_options(Dict{}, 4), 4, config);
            found += compare_checks(s, seed, 60);
        }
    }
    CHECK(found > 10);
}

TEST_CASE("properties: skipping unchanged logs delays the violation of no planted bug",
          "[sim][properties]") {
    const Dict propose{{"action", "command"},
                       {"node", "leader"},
                       {"command", "Propose"},
                       {"fields", Dict{{"value", 7}}}};
    const auto every = [](int ms, const Dict& action) {
        return Dict{{"action", "at_random"}, {"plan", Dict{{"do", action}, {"interval_ms", ms}}}};
    };
    const Dict busy{
        {"initial_leader", 1},
        {"network", Dict{{"one_way_delay_ms", List{1, 60}}, {"loss_probability", 0.1}}},
        {"actions", List{every(70, propose), every(1500, Dict{{"action", "partition"}})}}};
    std::size_t found = 0;
    for (const char* name : {"raft_log", "zab", "multi_paxos", "viewstamped"}) {
        const AnyProtocol& protocol = find_protocol(name).protocol(3);
        std::vector<Value> variants(4, Value(Dict{}));
        for (const OptionInfo& option : protocol.describe().options) {
            for (const std::string& bug : option.choices) {
                if (option.type == "mutations") {
                    variants.emplace_back(Dict{{option.name, List{Value(bug)}}});
                }
            }
        }
        std::uint64_t seed = 0;
        for (const Value& variant : variants) {
            ++seed;
            CAPTURE(name, show(variant), seed);
            const auto options = protocol.read_options(variant, 3);
            auto config = std::make_shared<SimulationConfig>(
                SimulationConfig::from_value(busy, 3, scope_of(protocol, options.get(), 3)));
            config->seed = seed;
            Simulation s(protocol, options, 3, config);
            found += compare_checks(s, seed, 25);
        }
    }
    CHECK(found > 20);
}

}  // namespace properties_test
