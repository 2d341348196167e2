#include "electionlab/check/search/liveness.h"

#include <exception>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "electionlab/check/transitions/protocol_rules.h"

#include "catch_shim.h"
#include "check/reference_model.h"

namespace liveness_test {

using namespace electionlab;
using namespace electionlab::check;

namespace {

struct TokenOptions {
    bool ends = false;
    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("ends", self.ends, "Node 1 has a timer that ends it.");
    }
};

// A protocol that passes a token around a ring forever. Optionally, a timer makes node 1 leader,
// which is the goal.
struct Token {
    using Options = TokenOptions;
    struct Pass {
        EL_FIELDS(Pass)
    };
    using Message = std::variant<Pass>;
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        bool ended = false;
        EL_FIELDS(Memory, ended)
    };
    using State = electionlab::State<Token>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;
    enum class Timer : std::uint8_t { end };
    static void on_start(State&, const Context& ctx, Effects& effects) {
        if (ctx.self == 1) {
            effects.send(2, Pass{});
            if (ctx.options.ends) {
                effects.set_timer(Timer::end, TimerSpec::fixed(ms(1)));
            }
        }
    }
    static void on_restart(State&, const Context&, Effects&) {}
    static void on_timer(State& s, const Context&, Timer, Effects&) { s.memory.ended = true; }
    static void on_message(State&, const Context& ctx, NodeId, const Message&, Effects& effects) {
        effects.send(ctx.self % ctx.members + 1, Pass{});
    }
    static View view(const State& s, const Context& ctx) {
        return s.memory.ended ? View{Role::leader, ctx.self, 0} : View{};
    }
    static About about() {
        return {.name = "token",
                .title = "A token",
                .source = "for tests",
                .assumptions = "none",
                .cost = "one message at a time",
                .weaknesses = "no end"};
    }
};

const Predicate ended{"ended", [](const Space& space, GlobalState state) {
                          return space.node(state, 1).view.leads();
                      }};

LivenessResult check_token_ring(bool ends, SpaceSettings settings = {}) {
    TokenOptions options;
    options.ends = ends;
    const auto rules = make_protocol_rules(protocol_of<Token>(),
                                           std::make_shared<const TokenOptions>(options), 3, {});
    Space space(*rules, std::move(settings));
    return search_lasso(space, ended, {});
}

}  // namespace

TEST_CASE("liveness: a fair cycle is found, and it returns to its first state",
          "[check][liveness]") {
    const LivenessResult result = check_token_ring(false);
    CHECK(result.exhausted);
    CHECK(result.states == 3);
    REQUIRE(result.counterexample);
    CHECK(result.counterexample->prefix.steps.empty());
    const Path& cycle = result.counterexample->cycle;
    CHECK(cycle.steps.size() == 3);
    CHECK(cycle.states.front() == cycle.states.back());
}

TEST_CASE("liveness: a cycle is unfair if an enabled timer never fires in it",
          "[check][liveness]") {
    const LivenessResult result = check_token_ring(true);
    CHECK(result.exhausted);
    CHECK_FALSE(result.counterexample);
    CHECK(result.bounds_hit.empty());
}

TEST_CASE("liveness: a pause must end, but a crash or a loss may be permanent",
          "[check][liveness]") {
    SpaceSettings pauses;
    pauses.budget.pauses = 1;
    CHECK_FALSE(check_token_ring(true, pauses).counterexample);
    SpaceSettings crashes;
    crashes.budget.crashes = 1;
    REQUIRE(check_token_ring(true, crashes).counterexample);
    SpaceSettings losses;  // even if the token is lost, the timer still fires
    losses.budget.losses = 1;
    CHECK_FALSE(check_token_ring(true, losses).counterexample);
    const LivenessResult lost = check_token_ring(false, losses);
    REQUIRE(lost.counterexample);
    // The shortest counterexample loses the token in its first step.
    CHECK(lost.counterexample->prefix.steps.size() == 1);
    CHECK(lost.counterexample->cycle.steps.empty());
}

TEST_CASE("liveness: with timing, a fair run lets time pass", "[check][liveness][time]") {
    SpaceSettings settings;
    settings.timing = Timing{us(250), {us(0), us(250)}, 0};
    // The token can circulate forever without time passing, but that is unfair, because a tick
    // stays enabled.
    CHECK_FALSE(check_token_ring(true, settings).counterexample);
    REQUIRE(check_token_ring(false, settings).counterexample);
}

TEST_CASE("liveness: a run is not reported if a bound cuts off its next steps",
          "[check][liveness][bounds]") {
    const auto rules = make_protocol_rules(
        protocol_of<reference::Model>(), std::make_shared<const reference::ModelOptions>(), 3, {});
    SpaceSettings settings;
    settings.bounds.epoch = 1;
    Space space(*rules, settings);
    const Predicate leads{"a leader", [](const Space& s, GlobalState state) {
                              return s.node(state, 1).view.leads() ||
                                     s.node(state, 2).view.leads() || s.node(state, 3).view.leads();
                          }};
    const LivenessResult result = search_lasso(space, leads, {});
    CHECK(result.exhausted);
    // The votes may split in term 1, but the bound hides whether term 2 elects a leader.
    CHECK_FALSE(result.counterexample);
    CHECK(result.bounds_hit == std::vector<std::string>{"epoch"});
}

namespace {

const Predicate any_node_leads{"a leader", [](const Space& space, GlobalState state) {
                                   bool leads = false;
                                   for (NodeId node = 1; node <= space.actors(); ++node) {
                                       leads = leads || space.node(state, node).view.leads();
                                   }
                                   return leads;
                               }};

// A single node that runs for election again and again, in ever higher terms. The options make it
// depend on absolute terms: it leads in term `leads_in`, or notices every second term.
struct EndlessCandidateOptions {
    std::int64_t leads_in = 0;
    bool every_second = false;
    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("leads_in", self.leads_in, "It leads in this term.");
        option("every_second", self.every_second, "It notes every second term.");
    }
};

struct EndlessCandidate {
    using Options = EndlessCandidateOptions;
    struct Nothing {
        EL_FIELDS(Nothing)
    };
    using Message = std::variant<Nothing>;
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        Epoch term = 0;
        bool second = false;
        EL_FIELDS(Memory, term, second)
    };
    using State = electionlab::State<EndlessCandidate>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;
    enum class Timer : std::uint8_t { election };
    static constexpr bool is_epoch(std::string_view of, std::string_view field) {
        return of == "Memory" && field == "term";
    }
    static void on_start(State&, const Context&, Effects& effects) { arm(effects); }
    static void on_restart(State&, const Context&, Effects&) {}
    static void on_timer(State& s, const Context& ctx, Timer, Effects& effects) {
        ++s.memory.term;
        s.memory.second = ctx.options.every_second && s.memory.term % 2 == 0;
        arm(effects);
    }
    static void on_message(State&, const Context&, NodeId, const Message&, Effects&) {}
    static View view(const State& s, const Context& ctx) {
        return {s.memory.term == ctx.options.leads_in && s.memory.term > 0 ? Role::leader
                                                                           : Role::follower,
                no_node, s.memory.term};
    }
    static About about() {
        return {.name = "endless_candidate",
                .title = "Runs for election forever",
                .source = "for tests",
                .assumptions = "none",
                .cost = "none",
                .weaknesses = "no end",
                .epochs = true};
    }

 private:
    static void arm(Effects& effects) {
        effects.set_timer(Timer::election, TimerSpec::fixed(ms(1)));
    }
};

struct LivenessCheck {
    std::unique_ptr<Rules> rules;
    std::unique_ptr<Space> space;
    LivenessResult result;
};

template <class P>
LivenessCheck check_eventual_leader(const typename P::Options& options, NodeId nodes,
                                    SpaceSettings settings) {
    RulesRequest request;
    request.shifts = true;
    LivenessCheck outcome;
    outcome.rules = make_protocol_rules(
        protocol_of<P>(), std::make_shared<const typename P::Options>(options), nodes, request);
    outcome.space = std::make_unique<Space>(*outcome.rules, std::move(settings));
    outcome.result = search_lasso(*outcome.space, any_node_leads, {});
    return outcome;
}

std::string failure_of(const LivenessResult& result) {
    try {
        if (result.failure) {
            std::rethrow_exception(result.failure);
        }
    } catch (const std::exception& error) {
        return error.what();
    }
    return "";
}

}  // namespace

TEST_CASE("liveness: a cycle may return to the same state with higher epochs",
          "[check][liveness][epochs]") {
    const NodeId nodes = GENERATE(NodeId{2}, NodeId{3});
    CAPTURE(nodes);
    SpaceSettings settings;
    settings.bounds.epoch = 2;
    settings.bounds.copies = 1;
    settings.bounds.messages = nodes == 2 ? 2 : 4;
    const auto [rules, space, result] =
        check_eventual_leader<reference::Model>({}, nodes, settings);
    REQUIRE(result.counterexample);
    const Lasso& lasso = *result.counterexample;
    REQUIRE(lasso.shift > 0);
    std::vector<std::uint32_t> raised = lasso.cycle.states.front();
    space->raise(raised, lasso.shift);
    CHECK(lasso.cycle.states.back() == raised);
    // After six rounds, all epochs have risen by six times the shift, and no node has led.
    const Path far = unroll(*space, lasso, 6);
    CHECK(far.steps.size() == lasso.prefix.steps.size() + 6 * lasso.cycle.steps.size());
    raised = lasso.cycle.states.front();
    space->raise(raised, 6 * lasso.shift);
    CHECK(far.states.back() == raised);
    for (const auto& state : far.states) {
        CHECK_FALSE(any_node_leads.holds(*space, state));
    }
    for (NodeId node = 1; node <= nodes; ++node) {
        const Epoch before = space->node(lasso.cycle.states.front(), node).view.epoch;
        CHECK(space->node(raised, node).view.epoch == before + 6 * lasso.shift);
    }
}

TEST_CASE("liveness: a single node that runs for election forever is a counterexample",
          "[check][liveness][epochs]") {
    const auto [rules, space, result] = check_eventual_leader<EndlessCandidate>({}, 1, {});
    REQUIRE(result.counterexample);
    CHECK(result.counterexample->shift == 1);
    CHECK(result.counterexample->cycle.steps.size() == 1);
    CHECK(result.exhausted);
    CHECK(result.states == 3);  // before term 1, in term 1, and in any later term
    CHECK(result.bounds_hit.empty());
}

TEST_CASE("liveness: a field that is wrongly declared as an epoch raises an error",
          "[check][liveness][epochs]") {
    EndlessCandidateOptions in_the_fourth;
    // The search never reaches term 4, but the replay of the cycle does.
    in_the_fourth.leads_in = 4;
    const auto [rules, space, result] =
        check_eventual_leader<EndlessCandidate>(in_the_fourth, 1, {});
    CHECK_FALSE(result.counterexample);
    CHECK(failure_of(result) ==
          "endless_candidate: the fields declared by is_epoch do not behave like epochs: a run "
          "that was "
          "found cannot be replayed with the actual epochs");
    EndlessCandidateOptions parity;
    parity.every_second =
        true;  // The handler behaves differently when it is rerun with a higher epoch.
    CHECK(
        failure_of(check_eventual_leader<EndlessCandidate>(parity, 1, {}).result) ==
        "endless_candidate: the fields declared by is_epoch do not behave like epochs: node 1 acts "
        "differently when all of them are increased");
    EndlessCandidateOptions second;
    second.leads_in = 2;  // the goal itself depends on the absolute term
    CHECK(failure_of(check_eventual_leader<EndlessCandidate>(second, 1, {}).result)
              .find("a leader: depends") == 0);
}

}  // namespace liveness_test
