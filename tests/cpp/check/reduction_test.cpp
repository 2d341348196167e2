// Compares the reduced searches with the plain search, on protocols whose rules are drawn at
// random.
#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <numeric>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "electionlab/check/check.h"
#include "electionlab/check/transitions/protocol_rules.h"
#include "electionlab/node/protocol_of.h"

#include "catch_shim.h"
#include "check/dice.h"
#include "story.h"

namespace reduction_test {

using namespace electionlab;
using namespace electionlab::check;

namespace random_model {

struct RandomOptions {
    std::int64_t seed = 0;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("seed", self.seed, "Chooses the rules.");
    }
};

// A protocol whose seed decides what a node does for each combination of state and input.
struct Random {
    using Options = RandomOptions;
    struct Note {
        std::int64_t topic = 0;
        EL_FIELDS(Note, topic)
    };
    struct Meet {
        NodeId peer = no_node;
        EL_FIELDS(Meet, peer)
        EL_NODE_FIELDS(Meet, peer)
    };
    using Message = std::variant<Note>;
    using Command = std::variant<Meet>;
    struct Disk {
        std::int64_t phase = 0;
        EL_FIELDS(Disk, phase)
    };
    struct Memory {
        NodeId peer = no_node;
        EL_FIELDS(Memory, peer)
        EL_NODE_FIELDS(Memory, peer)
    };
    using State = electionlab::State<Random>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;
    enum class Timer : std::uint8_t { tick };

    static void on_start(State& s, const Context& ctx, Effects& effects) {
        s.disk.phase = ctx.self == ctx.initial_leader ? 3 : 0;
        effects.persist();
        on_restart(s, ctx, effects);
    }
    static void on_restart(State&, const Context&, Effects& effects) { arm(effects); }
    static void on_timer(State& s, const Context& ctx, Timer, Effects& effects) {
        react(s, ctx, 3, s.memory.peer, effects);
    }
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects) {
        react(s, ctx, std::get<Note>(message).topic, from, effects);
    }
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects) {
        react(s, ctx, 4, std::get<Meet>(command).peer, effects);
    }
    static View view(const State& s, const Context& ctx) {
        const bool leads = s.disk.phase == 3;
        return {leads ? Role::leader : Role::follower, leads ? ctx.self : no_node,
                s.disk.phase / 2};
    }
    static About about() {
        return {.name = "random",
                .title = "Random rules",
                .source = "for tests",
                .assumptions = "none",
                .cost = "any",
                .weaknesses = "many",
                .epochs = true};
    }
    static bool symmetric(const Options&) { return true; }

 private:
    static void arm(Effects& effects) { effects.set_timer(Timer::tick, TimerSpec::fixed(ms(1))); }
    static void react(State& s, const Context& ctx, std::int64_t input, NodeId peer,
                      Effects& effects) {
        Dice rule(static_cast<std::uint64_t>(ctx.options.seed * 1000 + s.disk.phase * 100 +
                                             input * 10 + (peer == s.memory.peer)));
        if (rule.one_in(2)) {
            s.disk.phase = std::min<std::int64_t>(s.disk.phase + 1 + rule.one_in(4), 5);
            s.memory.peer = rule.one_in(3) ? peer : s.memory.peer;
            effects.persist();
        }
        if (rule.one_in(input < 3 ? 4 : 2)) {
            arm(effects);
        }
        if (rule.one_in(3)) {
            return;
        }
        if (peer == no_node) {
            effects.broadcast(Note{rule.up_to(1)});
        } else if (peer != ctx.self) {
            effects.send(peer, Note{rule.up_to(2)});
        }
    }
};

Value::Dict random_request(Dice& dice) {
    Value::Dict faults;
    for (const char* fault :
         {"crashes", "restarts", "reboots", "losses", "duplicates", "pauses", "partitions"}) {
        if (dice.one_in(5)) {
            faults.emplace_back(fault, dice.one_in(4) ? 0 : 1);
            if (std::string_view(fault) == "crashes" && dice.one_in(2)) {
                faults.emplace_back("lost_disks", Value(faults.back().second));
            }
        }
    }
    Value::Dict bounds{{"states", 1500}, {"epoch", dice.up_to(2)}};
    if (!dice.one_in(5)) {
        bounds.emplace_back("copies", dice.one_in(4) ? 2 : 1);
    }
    if (dice.one_in(3)) {
        bounds.emplace_back("elections", dice.up_to(2));
    }
    Value::List commands;
    if (dice.one_in(3)) {
        commands.push_back(Value::Dict{{"node", dice.one_in(2) ? Value("leader") : Value(1)},
                                       {"command", "Meet"},
                                       {"fields", Value::Dict{{"peer", 1 + dice.up_to(1)}}}});
    }
    return {{"network", dice.one_in(3) ? "duplicating" : "multiset"},
            {"faults", faults},
            {"bounds", bounds},
            {"commands", commands},
            {"initial_leader", dice.one_in(4) ? Value(1) : Value()},
            {"invariants", Value::List{"one_leader_per_epoch", "one_leader_at_a_time"}}};
}

struct Explored {
    SearchResult result;
    std::set<std::uint64_t> nodes;  // every combination of node states that was reached
    std::set<std::string> violated;
    std::map<std::string, std::size_t> lengths;
};

std::uint64_t canonical_hash(Rules& rules, const std::vector<LocalId>& locals) {
    std::vector<NodeId> names(locals.size());
    std::iota(names.begin(), names.end(), NodeId{1});
    std::uint64_t least = UINT64_MAX;
    do {
        std::uint64_t sum = 0;
        for (const LocalId local : locals) {
            sum += rules.permuted_local_hash(local, names);
        }
        least = std::min(least, sum);
    } while (std::next_permutation(names.begin(), names.end()));
    return least;
}

Explored explore_model(std::int64_t seed, SearchSettings settings, bool symmetry = false) {
    Dice dice(static_cast<std::uint64_t>(seed));
    const NodeId n = dice.one_in(2) ? 2 : 3;
    const AnyProtocol& protocol = protocol_of<Random>();
    Request request = Request::from_value(random_request(dice), protocol.describe(), n, n);
    request.space.symmetry = symmetry && request.space.budget.partitions == 0;
    const auto rules = make_protocol_rules(
        protocol, std::make_shared<const RandomOptions>(RandomOptions{seed}), n, request.rules);
    std::mutex mutex;
    std::set<std::vector<LocalId>> reached;
    request.space.always.push_back({"records", [&](const Space&, GlobalState state) {
                                        const std::scoped_lock lock(mutex);
                                        reached.emplace(state.data(), state.data() + n);
                                        return true;
                                    }});
    Space space(*rules, request.space);
    settings.stop_at_first = false;
    Explored found{search(space, settings), {}, {}, {}};
    if (found.result.exhausted) {
        for (const std::vector<LocalId>& locals : reached) {
            found.nodes.insert(canonical_hash(*rules, locals));
        }
    }
    for (const auto& violation : found.result.violations) {
        found.violated.insert(violation.invariant);
        found.lengths[violation.invariant] = violation.path.steps.size();
    }
    return found;
}

}  // namespace random_model

using random_model::explore_model;

TEST_CASE("reduction: random protocols reach the same node states and get the same verdicts",
          "[check][reduction]") {
    const std::int64_t models = story::few_seeds ? 10 : 300;
    std::int64_t compared = 0, violated = 0, plain_states = 0, reduced_states = 0;
    for (std::int64_t seed = 0; compared < models; ++seed) {
        const auto plain = explore_model(seed, {});
        if (!plain.result.exhausted || plain.result.states < 30) {
            continue;
        }
        ++compared;
        violated += !plain.violated.empty();
        for (const Reduction reduction : {Reduction::shortest, Reduction::full}) {
            for (const bool symmetry : {false, true}) {
                CAPTURE(seed, enum_name(reduction), symmetry);
                const auto reduced = explore_model(seed, {.reduction = reduction}, symmetry);
                REQUIRE(reduced.result.exhausted);
                REQUIRE(reduced.nodes == plain.nodes);
                REQUIRE(reduced.violated == plain.violated);
                REQUIRE((reduced.result.shortest || reduction == Reduction::full));
                REQUIRE((reduced.lengths == plain.lengths || !reduced.result.shortest));
                plain_states += plain.result.states;
                reduced_states += reduced.result.states;
            }
        }
        CAPTURE(seed);
        REQUIRE(explore_model(seed, {.threads = 3, .reduction = Reduction::full}).nodes ==
                plain.nodes);
    }
    if (!story::few_seeds) {  // ten models are too few for statistics
        CHECK(violated >= models / 10);
        CHECK(compared - violated >= models / 10);
        CHECK(reduced_states * 2 < plain_states);
    }
}

// A step that leaves the role and the epoch unchanged cannot affect either invariant. It is still
// not independent, because it changes what its node does next.
TEST_CASE("reduction: the comparison catches an unsound independence rule", "[check][reduction]") {
    SearchSettings unsound{.reduction = Reduction::full};
    unsound.is_invisible = [](const Rules& rules, const Reaction& reaction) {
        return rules.local(reaction.before).view == rules.local(reaction.after).view;
    };
    bool misses_a_violation = false;
    for (std::int64_t seed = 0; seed < 400 && !misses_a_violation; ++seed) {
        const auto planted = explore_model(seed, unsound);
        misses_a_violation = planted.result.exhausted && planted.violated.empty() &&
                             !explore_model(seed, {}).violated.empty();
    }
    CHECK(misses_a_violation);
}

}  // namespace reduction_test
