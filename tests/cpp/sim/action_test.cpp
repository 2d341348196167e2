// Tests the parsing of actions, and that an invalid action is rejected without changing the
// cluster.
#include "electionlab/sim/action.h"

#include "catch_shim.h"
#include "story.h"

namespace action_test {

using namespace story;

namespace {

Story running(const char* protocol = "raft") {
    Story s(protocol, 3, Dict{}, Dict{{"network", network(5)}});
    s.until(170);
    return s;
}

// Returns the arguments of some actions of one kind: one action for each message, timer or command.
std::vector<Dict> arguments_of(ActionKind kind, const Story& s) {
    const Description& protocol = s->description();
    const Dict any_crash{{"action", "crash"}, {"node", "random"}};
    std::vector<Dict> all;
    using enum ActionKind;
    switch (kind) {
        case crash:
        case pause:
        case start_election:
            return {{{"node", 1}}};
        case restart:
            return {{{"node", 3}}, {{"node", 3}, {"lose_disk", true}}};
        case resume:
            return {{{"node", 2}}};
        case start:
            return {{{"node", 3}}};
        case resign:
            return {{{"node", "leader"}}};
        case partition:
            return {{{"groups", groups({{1, 2}, {3, 4, 5}})}}};
        case cut:
        case heal:
            return {{{"sender", 1}, {"receiver", nodes({2, 4})}}};
        case set_link:
            return {{{"link", Dict{{"fifo", true}}}}};
        case set_clock:
            return {{{"node", 1}, {"offset_ms", -30}, {"drift_ppm", 500}}};
        case slow:
            return {{{"node", 1}, {"processing_ms", 7}}};
        case set_disk:
            return {{{"node", 1}, {"write_delay_ms", 7}}};
        case tick:
            return {{{"node", 1}, {"for_ms", 400}}};
        case reseed:
            return {{{"seed", 1}}};
        case at:
            return {{{"at_ms", s.now_ms() + 5}, {"do", any_crash}}};
        case when:
            return {{{"condition", Dict{{"role", "leader"}}}, {"do", any_crash}}};
        case at_random:
            return {
                {{"plan", Dict{{"do", any_crash}, {"interval_ms", 100}, {"repair_after_ms", 50}}}}};
        case deliver:
        case drop:
        case duplicate:
        case delay:
            for (const KindInfo& message : protocol.messages) {
                all.push_back({{"message", message.name}});
                if (kind == delay) {
                    all.back().emplace_back("by_ms", 40);
                }
            }
            break;
        case send:
            for (const KindInfo& message : protocol.messages) {
                all.push_back({{"message", message.name}, {"sender", 1}, {"receiver", 4}});
            }
            break;
        case command:
            for (const KindInfo& request : protocol.commands) {
                Dict fields;
                for (const FieldInfo& field : request.fields) {
                    if (field.type == FieldType::log_value || field.is_node()) {
                        fields.emplace_back(field.name, 4);
                    }
                }
                all.push_back({{"node", "leader"}, {"command", request.name}, {"fields", fields}});
            }
            break;
        case fire:
        case set_timer:
            for (std::size_t timer = 0; timer < protocol.timers.size(); ++timer) {
                all.push_back({{"node", 1}, {"timer", protocol.timers[timer]}});
                if (protocol.per_peer[timer]) {
                    all.back().emplace_back("about", 4);
                }
                if (kind == set_timer) {
                    all.back().emplace_back("after_ms", 1);
                }
            }
            break;
        case set_state:
            for (const FieldInfo& field : protocol.memory) {
                all.push_back({{"node", 1},
                               {"fields", Dict{{field.name, s.field(4, "memory." + field.name)}}}});
            }
            break;
        case set_options:
            for (const OptionInfo& option : protocol.options) {
                all.push_back(
                    {{"node", 1}, {"options", Dict{{option.name, option.default_value}}}});
            }
            break;
    }
    return all;
}

}  // namespace

// This test is mainly for the sanitizers, because the sizes and types of messages, timers and
// states differ from protocol to protocol.
TEST_CASE("action: every kind of action runs in every protocol that has a use for it", "[sim]") {
    for (const CatalogEntry& entry : catalog()) {
        // No node has started at first. Then the first election is in progress, and then it is
        // over.
        std::vector<Story> moments;
        moments.emplace_back(entry.describe().about.name, 5);
        for (const double within_ms : {1, 5000}) {
            Story& s = moments.emplace_back(entry.describe().about.name, 5);
            s.until_agreement(within_ms);
            s.pause(2);
            s.crash(3);
            while (s.in_flight().empty() && s->step()) {
            }
        }
        for (std::size_t i = 0; i < action_kinds; ++i) {
            const auto kind = static_cast<ActionKind>(i);
            CAPTURE(entry.describe().about.name, enum_name(kind));
            int applied = 0;
            std::string refusals;
            for (const Story& moment : moments) {
                for (Dict action : arguments_of(kind, moment)) {
                    action.emplace_back("action", enum_name(kind));
                    CAPTURE(Value(action).to_json());
                    Story s = moment.fork();
                    try {
                        s.act(action);
                        ++applied;
                        s.for_ms(60);  // This throws if a forged state cannot be handled.
                    } catch (const InvalidArgument& refusal) {
                        refusals.append(refusal.what()).append("\n");
                    }
                }
            }
            CAPTURE(refusals);
            // Not every protocol runs a timer, or has a way to start an election or to resign.
            const bool is_optional = kind == ActionKind::fire ||
                                     kind == ActionKind::start_election ||
                                     kind == ActionKind::resign;
            CHECK((applied > 0 || refusals.empty() || is_optional));
        }
    }
}

TEST_CASE("action: an invalid action is rejected by name and changes nothing", "[sim][errors]") {
    Story s = running();
    const auto state = s->fingerprint(), trace = s->trace().hash();
    const auto steps = s->steps();
    const auto refused = [&](const Value& action, auto&& message) {
        CHECK_THROWS_WITH(s.act(action), message);
        CHECK_THROWS_AS(s.act(action), InvalidArgument);
        CHECK(s->fingerprint() == state);
        CHECK(s->trace().hash() == trace);
        CHECK(s->steps() == steps);
        CHECK(s.asked(ActionKind::crash) == 0);
    };
    refused(Dict{{"action", "explode"}}, contains("'explode'") && contains("'crash'"));
    refused(Dict{{"action", "crash"}}, contains("crash.node=None"));
    refused(Dict{{"action", "crash"}, {"node", 0}}, contains("crash.node=0") && contains("1 to 3"));
    refused(Dict{{"action", "crash"}, {"node", 4}}, contains("crash.node=4") && contains("1 to 3"));
    refused(Dict{{"action", "crash"}, {"node", -1}}, contains("crash.node=-1"));
    refused(Dict{{"action", "crash"}, {"node", "boss"}},
            contains("'boss'") && contains("'leader'"));
    refused(Dict{{"action", "crash"}, {"node", 1}, {"nod", 1}}, contains("crash.nod"));
    refused(Dict{{"action", "crash"}, {"node", 1}, {"restart_after_ms", -1}},
            contains("crash.restart_after_ms=-1"));
    refused(Dict{{"action", "drop"}}, contains("drop.message"));
    refused(Dict{{"action", "drop"}, {"message", 0}}, contains("drop.message=0"));
    refused(Dict{{"action", "drop"}, {"message", 987654}},
            contains("message=987654") && contains("not in flight"));
    refused(Dict{{"action", "delay"}, {"message", 1}}, contains("delay.by_ms"));
    refused(Dict{{"action", "fire"}, {"node", 1}, {"timer", "lunch"}},
            contains("fire.timer='lunch'") && contains("'election'"));
    refused(Dict{{"action", "fire"}, {"node", 1}, {"timer", "heartbeat"}},
            contains("'heartbeat'") && contains("not armed at node 1"));
    refused(Dict{{"action", "at"}, {"at_ms", 100}, {"do", Dict{{"action", "heal"}}}},
            contains("at_ms=100.0") && contains("past") && contains("170.0"));
    refused(Dict{{"action", "at"}, {"at_ms", 500}, {"do", Dict{{"action", "crash"}, {"node", 9}}}},
            contains("crash.node=9"));
    refused(Dict{{"action", "partition"}, {"groups", groups({{1, 2}, {2, 3}})}},
            contains("partition.groups=2") && contains("two groups"));
    refused(Dict{{"action", "cut"}, {"sender", nodes({1})}}, contains("cut.receiver"));
    refused(Dict{{"action", "cut"}, {"sender", nodes({1})}, {"receiver", nodes({7})}},
            contains("cut.receiver=7"));
    refused(Dict{{"action", "set_clock"}, {"node", 1}, {"drift_ppm", 600'000}},
            contains("set_clock.drift_ppm"));
    refused(Dict{{"action", "set_link"}, {"link", Dict{{"loss_probability", 2}}}},
            contains("link.loss_probability=2"));
    refused(Dict{{"action", "when"}, {"condition", Dict{}}, {"do", Dict{{"action", "heal"}}}},
            contains("when"));
    refused(Dict{{"action", "when"},
                 {"condition", Dict{{"message", "Ok"}}},
                 {"do", Dict{{"action", "heal"}}}},
            contains("when.message='Ok'") && contains("'RequestVote'"));
    refused(Dict{{"action", "at_random"},
                 {"plan", Dict{{"do", Dict{{"action", "heal"}}}, {"interval_ms", 0}}}},
            contains("plan.interval_ms"));
    refused(Dict{{"action", "at_random"},
                 {"plan", Dict{{"do", Dict{{"action", "heal"}}},
                               {"interval_ms", Dict{{"kind", "exponential"}, {"mean_ms", 0}}}}}},
            contains("plan.interval_ms"));  // every draw is 0, so time would stop
    refused(
        Dict{{"action", "at_random"},
             {"plan",
              Dict{{"do",
                    Dict{{"action", "at"}, {"at_ms", 900}, {"do", Dict{{"action", "heal"}}}}}}}},
        contains("plan.do"));
    refused(
        Dict{{"action", "at_random"},
             {"plan", Dict{{"do", Dict{{"action", "heal"}}}, {"from_ms", 900}, {"until_ms", 800}}}},
        contains("plan.until_ms=800") && contains("plan.from_ms=900"));
}

TEST_CASE("action: only the immediate action of a condition may target the trigger",
          "[sim][errors]") {
    Story s = running();
    const Value crash = Dict{{"action", "crash"}, {"node", "trigger"}};
    const Value later = Dict{{"action", "at"}, {"at_ms", 5000}, {"do", crash}};
    const auto when = [](const Value& action) {
        return Dict{{"action", "when"}, {"condition", Dict{{"role", "leader"}}}, {"do", action}};
    };
    const Value plan = Dict{{"action", "at_random"}, {"plan", Dict{{"do", crash}}}};
    for (const Value& action : {crash, later, Value(when(later)), plan, Value(when(plan))}) {
        CAPTURE(action.to_json());
        CHECK_THROWS_WITH(s.act(action), contains("crash.node='trigger': must be a node"));
    }
    s.act(when(crash));
    s.act(Dict{{"action", "at"}, {"at_ms", 5000}, {"do", when(crash)}});
}

TEST_CASE("action: a condition on an epoch is rejected if the protocol has no epochs",
          "[sim][errors]") {
    const auto when = [](std::int64_t epoch) {
        return Dict{{"action", "when"},
                    {"condition", Dict{{"role", "leader"}, {"epoch", epoch}}},
                    {"do", Dict{{"action", "heal"}}}};
    };
    Story ring("ring", 3);
    CHECK_THROWS_WITH(ring.act(when(2)),
                      contains("when.epoch=2") && contains("ring has no epochs"));
    ring.act(when(0));
    Story working("ring_with_workload", 3);
    CHECK_THROWS_WITH(working.act(when(1)), contains("when.epoch=1"));
    Story("raft", 3).act(when(1));
    Story("invitation", 3).act(when(1));  // it has loose epochs, which count
}

TEST_CASE("action: to_value and action_from_value are inverse", "[sim][format]") {
    Story s = running();
    const std::vector<Value> all = {
        Dict{{"action", "crash"}, {"node", 1}, {"restart_after_ms", 5.0}, {"lose_disk", true}},
        Dict{{"action", "restart"}, {"node", "random"}, {"lose_disk", true}},
        Dict{{"action", "pause"}, {"node", "leader"}, {"resume_after_ms", 7.5}},
        Dict{{"action", "resume"}, {"node", "follower"}},
        Dict{{"action", "partition"}, {"groups", groups({{1, 2}, {3}})}},
        Dict{{"action", "cut"},
             {"sender", nodes({1})},
             {"receiver", nodes({2, 3})},
             {"both_ways", false}},
        Dict{{"action", "heal"},
             {"sender", nodes({1})},
             {"receiver", nodes({2})},
             {"both_ways", true}},
        Dict{{"action", "heal"}},
        Dict{{"action", "set_link"}, {"both_ways", true}, {"link", Dict{{"fifo", true}}}},
        Dict{{"action", "set_clock"}, {"node", 2}, {"offset_ms", -3.5}, {"drift_ppm", 0.001}},
        Dict{{"action", "slow"},
             {"node", 2},
             {"processing_ms", Distribution::exponential(ms(2)).to_value()}},
        Dict{{"action", "set_disk"},
             {"node", 2},
             {"write_delay_ms", Distribution::uniform(ms(2), ms(3)).to_value()}},
        Dict{{"action", "deliver"}, {"message", 12}},
        Dict{{"action", "delay"}, {"message", 12}, {"by_ms", 3.25}},
        Dict{{"action", "fire"}, {"node", 2}, {"timer", "election"}},
        Dict{{"action", "at"}, {"at_ms", 900.0}, {"do", Dict{{"action", "heal"}}}},
        Dict{{"action", "when"},
             {"condition",
              Dict{{"node", 2}, {"epoch", 3}, {"occurrence", 4}, {"role", "candidate"}}},
             {"do", Dict{{"action", "crash"}, {"node", "trigger"}}}},
    };
    for (const Value& action : all) {
        CAPTURE(action.to_json());
        CHECK(s.action(action).to_value() == action);
    }
    const Value plan = s.action(Dict{{"action", "at_random"},
                                     {"plan", Dict{{"do", Dict{{"action", "heal"}}},
                                                   {"interval_ms", 10},
                                                   {"repair_after_ms", false},
                                                   {"until_ms", 99},
                                                   {"keep_up", 2},
                                                   {"seed", 4}}}})
                           .to_value();
    CHECK(s.action(plan).to_value() == plan);
}

TEST_CASE("action: a message in flight can be delivered, dropped, duplicated or delayed",
          "[sim][adversary]") {
    Story s("raft", 3, Dict{{"election_timeout_ms", 1e6}, {"heartbeat_interval_ms", 50}},
            Dict{{"network", network(20)}, {"initial_leader", 1}});
    s.until(51);
    auto flying = s.in_flight("Heartbeat");
    REQUIRE(flying.size() == 2);
    const Event event = s.act_on_message("deliver", flying[0].message);
    CHECK(event.kind == RowKind::deliver);
    CHECK(event.node == flying[0].node);
    CHECK(event.at == Instant{} + ms(51));  // delivered early, in a single step
    CHECK(event.step == s->steps());
    CHECK(s.delivered("Heartbeat") == 1);

    s.act_on_message("duplicate", flying[1].message);
    CHECK(s.in_flight("Heartbeat").size() == 2);
    CHECK(s.faults().duplicated == 1);
    s.act(Dict{{"action", "delay"}, {"message", flying[1].message}, {"by_ms", 15}});
    s.until(84.9);
    CHECK(s.delivered("Heartbeat") == 2);  // one copy arrives at 70 ms
    s.until(85);
    CHECK(s.delivered("Heartbeat") == 3);  // the other arrives at 85 ms

    s.until(101);
    flying = s.in_flight("Heartbeat");
    REQUIRE(flying.size() == 2);
    const Event lost = s.act_on_message("drop", flying[0].message);
    CHECK(lost.kind == RowKind::drop);
    CHECK(lost.detail == static_cast<std::uint8_t>(DropReason::by_hand));
    s.until(140);
    CHECK(s.delivered("Heartbeat") == 4);
    CHECK(s.dropped("by_hand") == 1);
}

TEST_CASE("action: a message that has not left its node cannot be delivered by hand",
          "[sim][adversary][disk]") {
    // The sender has not finished the write that the message depends on, and even a manual delivery
    // must wait for it.
    Story s("raft", 3, Dict{{"election_timeout_ms", 1e6}},
            Dict{{"network", network(5)}, {"every_node", Dict{{"write_delay_ms", 10}}}});
    s.until(1);
    s.fire(1, "election");
    const auto requests = s.in_flight("RequestVote");
    REQUIRE(requests.size() == 2);
    CHECK_THROWS_WITH(s.act_on_message("deliver", requests[0].message), contains("not been sent"));
    s.until(11);
    s.act_on_message("deliver", requests[0].message);
    CHECK(s.delivered("RequestVote") == 1);
}

TEST_CASE("action: fire makes a timer expire now, as one step", "[sim][adversary]") {
    Story s("bully", 3, Dict{}, Dict{{"initial_leader", 3}});
    s.until(10);
    const auto steps = s->steps();
    const Event event = s.fire(1, "leader");
    CHECK(event.kind == RowKind::timer);
    CHECK(event.node == 1);
    CHECK(s->steps() == steps + 1);
    CHECK(s.role(1) == Role::candidate);
    CHECK(s.due_ns(1, "leader") == -1);
}

}  // namespace action_test
