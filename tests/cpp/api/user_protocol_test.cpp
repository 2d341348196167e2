// Tests how a run and the checker treat the receivers of a user's own protocol.
#include <string>
#include <variant>

#include "electionlab/electionlab.h"

#include "catch_shim.h"

namespace user_protocol_test {

namespace el = electionlab::api;

// Node 1 sends one message, and each node that receives it leads.
struct Appoints {
    struct Options {
        int receiver = 2;
        bool at_start = false;
        static void describe(auto& self, auto&& option) {
            option("receiver", self.receiver, "The node that gets the message.");
            option("at_start", self.at_start, "Whether node 1 sends it without waiting.");
        }
    };
    struct Lead {
        EL_FIELDS(Lead)
    };
    using Message = std::variant<Lead>;
    enum class Timer : std::uint8_t { send };
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        bool leads = false;
        EL_FIELDS(Memory, leads)
    };
    using State = el::State<Appoints>;
    using Context = el::Context<Options>;
    using Effects = el::Effects<Message>;

    static el::About about() { return {.name = "appoints", .title = "Node 1 appoints a leader"}; }
    static el::View view(const State& s, const Context& ctx) {
        return s.memory.leads ? el::View{el::Role::leader, ctx.self, 0}
                              : el::View{el::Role::follower, el::no_node, 0};
    }
    static void on_start(State& s, const Context& ctx, Effects& effects) {
        if (ctx.self == 1 && ctx.options.at_start) {
            on_timer(s, ctx, Timer::send, effects);
        } else if (ctx.self == 1) {
            effects.set_timer(Timer::send, el::TimerSpec::fixed(el::ms(10)));
        }
    }
    static void on_timer(State&, const Context& ctx, Timer, Effects& effects) {
        effects.send(static_cast<el::NodeId>(ctx.options.receiver), Lead{});
    }
    static void on_message(State& s, const Context&, el::NodeId, const Message&, Effects&) {
        s.memory.leads = true;
    }
};

TEST_CASE("api: a message to the sender or to a node that does not exist is an error", "[api]") {
    const int receiver = GENERATE(1, 4, 1000);
    const bool at_start = GENERATE(false, true);
    CAPTURE(receiver, at_start);
    const el::UserProtocol<Appoints> protocol(3, {.receiver = receiver, .at_start = at_start});
    const auto error = contains("node 1 sends a message to node " + std::to_string(receiver));
    CHECK_THROWS_WITH(el::Cluster(protocol).run_for(el::ms(100)), error);
    CHECK_THROWS_WITH(el::run_trials(protocol, {.count = 2}), error);
    CHECK_THROWS_WITH(el::check(protocol), error);
}

TEST_CASE("api: a message reaches the last node, and one to no_node reaches all others", "[api]") {
    const bool to_all = GENERATE(false, true);
    const el::UserProtocol<Appoints> protocol(3, {.receiver = to_all ? 0 : 3});
    el::Cluster cluster(protocol);
    cluster.run_for(el::ms(100));
    CHECK_FALSE(cluster.node(1).leads());
    CHECK(cluster.node(2).leads() == to_all);
    CHECK(cluster.node(3).leads());
    const el::CheckResult result = el::check(protocol);
    CHECK(result.with_leader > 0);
    CHECK(result.violated == (to_all ? "one_leader_at_a_time" : ""));
}

}  // namespace user_protocol_test
