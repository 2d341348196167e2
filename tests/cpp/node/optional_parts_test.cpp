// Tests the optional parts of the protocol interface with one small protocol that uses them all:
// per-peer timers, commands, properties, `empty_disk`, a quorum option, and fields that hold text,
// optional values and lists of structs.
#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "electionlab/node/protocol_of.h"
#include "electionlab/node/timer_layout.h"
#include "electionlab/sim/recorded_cluster.h"

#include "catch_shim.h"
#include "machine.h"
#include "story.h"

namespace optional_parts_test {

using namespace story;

struct WatchOptions {
    Duration beat = ms(20);
    DurationRange patience{ms(50), ms(60)};
    Quorum quorum;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("beat_ms", self.beat, "Time between a node's signs of life.");
        option("patience_ms", self.patience, "Silence after which a peer is suspected.");
        option("quorum", self.quorum, "Whom a leader must not suspect, itself included.");
    }
    void validate(NodeId nodes) const { quorum.validate(nodes, "quorum"); }
};

// Every node has a failure detector timer for each peer. The lowest node that is not suspected
// leads, as long as it trusts a quorum. Clients write entries, which every node appends to its log.
struct Watch {
    using Options = WatchOptions;
    struct Entry {
        std::int64_t number = 0;
        std::string text;
        EL_FIELDS(Entry, number, text)
    };
    struct Alive {
        EL_FIELDS(Alive)
    };
    struct Append {
        std::vector<Entry> entries;
        std::optional<Entry> last;
        EL_FIELDS(Append, entries, last)
    };
    using Message = std::variant<Alive, Append>;

    struct Write {
        std::string text;
        std::optional<NodeId> to;  // if set, only this node receives the entry
        EL_FIELDS(Write, text, to)
        EL_NODE_FIELDS(Write, to)
    };
    struct Forget {
        EL_FIELDS(Forget)
    };
    struct WatchMyself {
        EL_FIELDS(WatchMyself)
    };
    struct WatchNobody {
        EL_FIELDS(WatchNobody)
    };
    using Command = std::variant<Write, Forget, WatchMyself, WatchNobody>;

    struct Disk {
        std::vector<Entry> log;
        bool formatted = true;
        EL_FIELDS(Disk, log, formatted)
    };
    struct Memory {
        NodeSet<64> suspected;
        EL_FIELDS(Memory, suspected)
    };
    using State = electionlab::State<Watch>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;
    enum class Timer : std::uint8_t { suspect, beat };
    static constexpr bool per_peer(Timer timer) { return timer == Timer::suspect; }

    static Disk empty_disk(const Options&, NodeId) { return {{}, false}; }
    static void on_start(Watch::State&, const Context& ctx, Effects& effects) {
        effects.set_timer(Timer::beat, TimerSpec::fixed(ctx.options.beat));
        for (NodeId peer = 1; peer <= ctx.members; ++peer) {
            if (peer != ctx.self) {
                watch(ctx, peer, effects);
            }
        }
    }
    static void on_restart(Watch::State& s, const Context& ctx, Effects& effects) {
        on_start(s, ctx, effects);
    }
    static void watch(const Context& ctx, NodeId peer, Effects& effects) {
        effects.set_timer(Timer::suspect, peer, TimerSpec::between(ctx.options.patience));
    }
    static void on_timer(Watch::State& s, const Context& ctx, Timer timer, NodeId about,
                         Effects& effects) {
        if (timer == Timer::suspect) {
            s.memory.suspected.insert(about);
            effects.note("[suspects] suspects node {peer:node}", about);
            return;
        }
        REQUIRE(about == no_node);
        effects.broadcast(Alive{});
        effects.set_timer(Timer::beat, TimerSpec::fixed(ctx.options.beat));
    }
    static void on_message(Watch::State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects) {
        s.memory.suspected.erase(from);
        watch(ctx, from, effects);
        if (const auto* append = std::get_if<Append>(&message)) {
            s.disk.log.insert(s.disk.log.end(), append->entries.begin(), append->entries.end());
            effects.persist();
        }
    }
    static void on_command(Watch::State& s, const Context& ctx, const Command& command,
                           Effects& effects) {
        if (const auto* write = std::get_if<Write>(&command)) {
            const Entry entry{static_cast<std::int64_t>(s.disk.log.size()) + 1, write->text};
            s.disk.log.push_back(entry);
            effects.persist();
            if (write->to) {
                effects.send(*write->to, Append{{entry}, entry});
            } else {
                effects.broadcast(Append{{entry}, std::nullopt});
            }
        } else if (std::holds_alternative<Forget>(command)) {
            s.disk = {{}, false};
            effects.persist();
            effects.broadcast(Alive{});
        } else if (std::holds_alternative<WatchMyself>(command)) {
            watch(ctx, ctx.self, effects);
        } else {
            effects.set_timer(Timer::suspect, TimerSpec::fixed(ms(1)));
        }
    }
    static View view(const Watch::State& s, const Context& ctx) {
        NodeSet<64> trusted;
        NodeId lowest = no_node;
        for (NodeId node = ctx.members; node >= 1; --node) {
            if (!s.memory.suspected.contains(node)) {
                trusted.insert(node);
                lowest = node;
            }
        }
        const bool leads = lowest == ctx.self && ctx.options.quorum.is_met(trusted, ctx.members);
        return {leads ? Role::leader : Role::follower, lowest, 0};
    }
    static About about() {
        return {.name = "watch",
                .title = "Watch",
                .source = "test",
                .assumptions = "",
                .cost = "",
                .weaknesses = ""};
    }
    static constexpr std::array<electionlab::Invariant<Watch>, 2> invariants() {
        using Observable = electionlab::Observable<Watch>;
        return {{{"log_never_shrinks",
                  [](const Observable& before, const Observable& after) {
                      return after.disk.log.size() >= before.disk.log.size();
                  }},
                 {"stays_formatted", [](const Observable& before, const Observable& after) {
                      return after.disk.formatted || !before.disk.formatted;
                  }}}};
    }
    static std::vector<Property<Watch>> properties() {
        return {{"logs_agree",
                 [](const AllNodes<Watch>& nodes) {
                     for (NodeId a = 1; a <= nodes.actors(); ++a) {
                         for (NodeId b = 1; b < a; ++b) {
                             const auto& one = nodes.state(a).disk.log;
                             const auto& other = nodes.state(b).disk.log;
                             const auto both =
                                 static_cast<std::ptrdiff_t>(std::min(one.size(), other.size()));
                             if (!std::equal(one.begin(), one.begin() + both, other.begin())) {
                                 return false;
                             }
                         }
                     }
                     return true;
                 }},
                {"nobody_suspects_itself", [](const AllNodes<Watch>& nodes) {
                     for (NodeId node = 1; node <= nodes.members(); ++node) {
                         if (nodes.state(node).memory.suspected.contains(node)) {
                             return false;
                         }
                     }
                     return true;
                 }}};
    }
};

namespace {

using Timer = Watch::Timer;

Story watch(NodeId members, std::uint64_t seed = 1, WatchOptions given = {},
            SimulationConfig config = {}) {
    given.validate(members);
    config.seed = seed;
    return Story(make_recorded_cluster(
        protocol_of<Watch>(), std::make_shared<const WatchOptions>(std::move(given)), members,
        std::make_shared<const SimulationConfig>(std::move(config)), true));
}

Value command(NodeId node, const char* name, const Value& fields = Dict{}) {
    return Dict{{"action", "command"}, {"node", node}, {"command", name}, {"fields", fields}};
}

Value write(NodeId node, const char* text) { return command(node, "Write", Dict{{"text", text}}); }

std::vector<std::string> broken(const Story& s) {
    std::vector<std::string> names;
    for (const Violation& violation : s->monitor().violations()) {
        names.emplace_back(violation.invariant);
    }
    return names;
}

bool trace_contains(const Story& s, std::string_view words) {
    return s.trace_text().find(words) != std::string::npos;
}

}  // namespace

// --- per-peer timers ---

TEST_CASE("timer layout: timers and slots map one to one", "[node][timers]") {
    const NodeId actors = GENERATE(1u, 2u, 5u, 64u);
    const TimerLayout mixed({false, true, false, true}, actors);
    CHECK(mixed.per_node() == 2 + 2 * actors);
    std::set<std::size_t> slots;
    for (NodeId node = 1; node <= actors; ++node) {
        for (std::uint32_t timer = 0; timer < 5; ++timer) {
            for (NodeId about = 0; about <= actors + 1; ++about) {
                const bool per_peer = timer == 1 || timer == 3;
                const bool there =
                    timer < 4 &&
                    (per_peer ? about >= 1 && about <= actors && about != node : about == no_node);
                REQUIRE(mixed.has(node, timer, about) == there);
                if (there) {
                    const std::size_t slot = mixed.slot(node, timer, about);
                    REQUIRE(slot < actors * mixed.per_node());
                    REQUIRE(slots.insert(slot).second);
                    const auto place = mixed.place(slot);
                    REQUIRE((place.node == node && place.timer == timer && place.about == about));
                }
            }
        }
    }
    const TimerLayout plain({false, false, false}, actors);
    CHECK(plain.per_node() == 3);  // ordinary timers need no slots per peer
    CHECK(plain.has(1, 2, no_node));
    CHECK_FALSE(plain.has(1, 3, no_node));
    CHECK_FALSE(plain.has(1, 2, 1));
    CHECK(plain.place(plain.slot(actors, 2, no_node)).timer == 2);
}

TEST_CASE("peer timers: the handler receives the timer's peer", "[node][timers]") {
    Machine<Watch> node(1, 4);
    node.start();
    CHECK(node.effects.timers().size() == 4);
    node.expire(Timer::suspect, 3);
    CHECK(node.state.memory.suspected.contains(3));
    CHECK(node.state.memory.suspected.size() == 1);
}

TEST_CASE("peer timers: a detector suspects only the peer that has gone silent", "[node][timers]") {
    const auto seed = static_cast<std::uint64_t>(GENERATE(range(1, 6)));
    CAPTURE(seed);
    Story s = watch(4, seed);
    s.until(105);
    std::set<std::pair<NodeId, NodeId>> watched;
    for (const PendingEvent& event : s->pending()) {
        if (event.timer == 0) {
            watched.emplace(event.node, event.peer);
        }
    }
    CHECK(watched.size() == 12);
    CHECK(s.field(1, "timers_due_ms").find("suspect about 2") != nullptr);
    CHECK(s.field(1, "timers_due_ms").find("suspect about 1") == nullptr);
    CHECK(s.leader() == 1);

    s.crash(1);
    CHECK(s.field(1, "timers_due_ms") == Value(Dict{}));
    s.for_ms(70);  // the last message takes up to 10 ms, and the timeout up to 60
    for (NodeId node = 2; node <= 4; ++node) {
        CHECK(s.field(node, "memory.suspected") == Value(List{1}));
    }
    CHECK(s.leader() == 2);
    for (const TraceRow& row : s.rows(RowKind::timer)) {
        REQUIRE(row.peer == (row.timer == 0 ? 1U : no_node));
    }
    CHECK(trace_contains(s, "node 3: its suspect timer for node 1 expires"));
    CHECK(trace_contains(s, "node 3: its beat timer expires"));
}

TEST_CASE("peer timers: each has its own random draws, and arming one leaves the others unchanged",
          "[node][timers]") {
    Story s = watch(5);
    s->step();  // node 1 starts
    std::set<std::int64_t> due;
    for (const PendingEvent& event : s->pending()) {
        if (event.timer == 0) {
            due.insert(event.at.ns);
        }
    }
    CHECK(due.size() == 4);
    for (NodeId peer = 2; peer <= 5; ++peer) {  // node 1 hears only from node 2
        if (peer != 2) {
            s.cut(nodes({static_cast<int>(peer)}), nodes({1}), false);
        }
    }
    s.until(49);
    const Value timers = s.field(1, "timers_due_ms");
    CHECK(due.count(static_cast<std::int64_t>(
              *timers.find("suspect about 3")->get_if<double>() * 1e6 + 0.5)) == 1);
    CHECK(*timers.find("suspect about 2")->get_if<double>() > 70);
}

TEST_CASE("peer timers: fire needs the peer, and rejects a timer that is not armed",
          "[node][timers]") {
    Story s = watch(3);
    s.until(10);
    const auto fire = [](const char* timer, NodeId about) {
        return Value(Dict{{"action", "fire"}, {"node", 1}, {"timer", timer}, {"about", about}});
    };
    const Event event = s.act(fire("suspect", 3));
    CHECK(event.kind == RowKind::timer);
    CHECK(event.peer == 3);
    CHECK(s.field(1, "memory.suspected") == Value(List{3}));
    const auto before = s->fingerprint();
    CHECK_THROWS_WITH(s.act(fire("suspect", 3)), contains("about 3 is not armed at node 1"));
    CHECK_THROWS_WITH(s.act(fire("suspect", 1)), contains("not armed"));
    CHECK_THROWS_WITH(s.fire(1, "suspect"), contains("fire.about=None") && contains("each peer"));
    CHECK_THROWS_WITH(s.act(fire("beat", 2)),
                      contains("fire.about=2") && contains("does not belong to a peer"));
    CHECK_THROWS_WITH(s.act(fire("suspect", 4)), contains("fire.about=4"));
    CHECK(s->fingerprint() == before);
}

TEST_CASE("peer timers: a timeout during a pause is queued, and ignored if its timer is reset",
          "[node][timers][fault]") {
    Story s = watch(3);
    s.until(55);
    s.pause(3);
    s.crash(1);
    s.for_ms(100);
    // Node 3 has queued heartbeats of node 2, followed by its timeouts for both peers.
    s.resume(3);
    s.for_ms(5);
    CHECK(s.field(3, "memory.suspected") == Value(List{1}));
    CHECK(trace_contains(s, "node 3: its suspect timer for node 1 is queued"));
    const auto lapses = s.rows(RowKind::lapse);
    CHECK(std::any_of(lapses.begin(), lapses.end(),
                      [](const TraceRow& row) { return row.peer == 2; }));
}

TEST_CASE("peer timers: seek, replay and fork preserve them", "[node][timers][history]") {
    Story s = watch(4, 3);
    s.until(80);
    s.act(Dict{{"action", "set_clock"}, {"node", 2}, {"drift_ppm", 200'000}});
    s.act(Dict{{"action", "fire"}, {"node", 2}, {"timer", "suspect"}, {"about", 4}});
    s.crash(1);
    s.for_ms(50);
    s.restart(1);
    s.for_ms(200);
    const auto end = s->fingerprint();
    const auto hash = s->trace().hash();
    const auto steps = s->steps();
    Story again = watch(4, 3);
    again->replay(s->journal(), steps, s->now());
    CHECK(again->fingerprint() == end);
    CHECK(again->trace().hash() == hash);
    s->seek(steps / 2);
    s->seek(steps);
    s->seek(0);
    s->seek(steps);
    CHECK(s->trace().hash() == hash);
    Story fork = s.fork();
    CHECK(fork->fingerprint() == s->fingerprint());
}

TEST_CASE("timers: setting a timer with an invalid peer fails an assertion",
          "[node][timers][errors]") {
    Story s = watch(3);
    s.until(30);
    const auto before = s->fingerprint();
    CHECK_THROWS_AS(s.act(command(1, "WatchMyself")), EngineBug);
    CHECK_THROWS_AS(s.act(command(1, "WatchNobody")), EngineBug);
    CHECK(s->fingerprint() == before);
    s.for_ms(100);  // the cluster keeps running
    CHECK(s.leader() == 1);
}

// --- commands ---

TEST_CASE("command: a command reaches its handler in one step", "[node][command]") {
    Story s = watch(3);
    s.until(30);
    const auto steps = s->steps();
    const Event event = s.act(write(2, "blue {}"));
    CHECK(event.kind == RowKind::action);
    CHECK(event.node == 2);
    CHECK(s->steps() == steps + 1);
    CHECK(trace_contains(s, "node 2: command Write(text blue {})"));
    s.for_ms(15);
    for (NodeId node = 1; node <= 3; ++node) {
        CHECK(s.field(node, "durable.log").to_json() == R"([{"number": 1, "text": "blue {}"}])");
    }
    CHECK(trace_contains(s, "Append(entries [{\"number\": 1, \"text\": \"blue {}\"}], last None)"));
    s.act(command(1, "Write", Dict{{"text", "red"}, {"to", 3}}));
    s.for_ms(15);
    CHECK(s.field(3, "durable.log").get_if<List>()->size() == 2);
    CHECK(s.field(2, "durable.log").get_if<List>()->size() == 1);
    CHECK(s.asked(ActionKind::command) == 2);
    CHECK(s.effective(ActionKind::command) == 2);
}

TEST_CASE("command: a command can be scheduled, triggered and replayed",
          "[node][command][history]") {
    Story s = watch(3);
    s.act(Dict{{"action", "at"}, {"at_ms", 40}, {"do", write(2, "timed")}});
    Value when = write(1, "by the leader");
    when = merged(when, Dict{{"node", "trigger"}});
    s.act(Dict{{"action", "when"},
               {"condition", Dict{{"role", "leader"}, {"occurrence", 2}}},
               {"do", when}});
    s.until(100);
    s.crash(1);
    s.until(300);
    CHECK(s.field(3, "durable.log").to_json() ==
          R"([{"number": 1, "text": "timed"}, {"number": 2, "text": "by the leader"}])");
    Story again = watch(3);
    again->replay(s->journal(), s->steps(), s->now());
    CHECK(again->trace().hash() == s->trace().hash());
    CHECK(again->fingerprint() == s->fingerprint());
}

TEST_CASE("command: a down or paused node ignores it, and a busy node handles it later",
          "[node][command][fault]") {
    SimulationConfig config;
    config.every_node.write_delay = Distribution::constant(ms(8));
    Story s = watch(3, 1, {}, config);
    s.until(5);
    s.act(write(1, "first"));
    s.act(write(1, "second"));  // while the first is being written
    CHECK(s.field(1, "disk.log").get_if<List>()->size() == 1);
    CHECK(s.effective(ActionKind::command) == 1);
    s.until(13);
    CHECK(s.field(1, "disk.log").get_if<List>()->size() == 2);
    CHECK(s.asked(ActionKind::command) == 2);
    CHECK(s.effective(ActionKind::command) == 2);
    s.until(100);
    s.crash(2);
    s.pause(3);
    s.act(write(2, "to nobody"));
    s.act(write(3, "to nobody"));
    CHECK(s.asked(ActionKind::command) == 4);
    CHECK(s.effective(ActionKind::command) == 2);
    CHECK(s.field(3, "disk.log").get_if<List>()->size() == 2);
}

TEST_CASE("command: an unknown or invalid command is rejected and changes nothing",
          "[node][command][errors]") {
    Story s = watch(3);
    s.until(30);
    const auto before = s->fingerprint();
    CHECK_THROWS_WITH(s.act(command(1, "Wrote")),
                      contains("command='Wrote'") && contains("'Forget'"));
    CHECK_THROWS_WITH(s.act(command(1, "Write", Dict{{"text", 3}})), contains("Write.text=3"));
    CHECK_THROWS_WITH(s.act(command(1, "Write", Dict{{"txt", "x"}})), contains("Write.txt='x'"));
    CHECK_THROWS_WITH(s.act(command(1, "Write", 3)), contains("must be a dictionary"));
    CHECK_THROWS_WITH(s.act(command(4, "Forget")), contains("command.node=4"));
    CHECK(s->fingerprint() == before);
    Story bully("bully", 3);
    CHECK_THROWS_WITH(bully.act(command(1, "Forget")), contains("takes no commands"));
}

// --- invariants and properties ---

TEST_CASE("properties: they are checked after every event, and a violation is reported once",
          "[node][properties]") {
    Story s = watch(3);
    s.until(30);
    s.act(write(1, "same"));
    s.for_ms(15);
    CHECK(broken(s).empty());
    s.partition(groups({{1}, {2, 3}}));
    s.act(write(1, "one"));
    CHECK(broken(s).empty());  // node 1's log is longer, but does not conflict
    s.act(write(2, "other"));
    CHECK(broken(s) == std::vector<std::string>{"logs_agree"});
    const Violation violation = s->monitor().violations()[0];
    CHECK(violation.node == 2);
    CHECK(violation.step == s->steps());
    CHECK(trace_contains(s, "VIOLATION at node 2: logs_agree"));
    s.for_ms(30);
    CHECK(broken(s).size() == 1);
    CHECK(describe<Watch>().properties ==
          std::vector<std::string>{"logs_agree", "nobody_suspects_itself"});
}

TEST_CASE("properties: a crashed node is checked with only the writes that reached its disk",
          "[node][properties][fault]") {
    SimulationConfig config;
    config.every_node.write_delay = Distribution::constant(ms(4));
    Story s = watch(2, 1, {}, config);
    s.until(5);
    s.partition(groups({{1}, {2}}));
    s.act(write(1, "a"));
    s.act(write(2, "b"));
    CHECK(broken(s).size() == 1);
    s.crash(2);  // its write has not finished
    CHECK(s.field(2, "disk.log") == Value(List{}));
    s.restart(2);
    s.act(write(2, "c"));
    CHECK(broken(s).size() == 2);  // the property held in between, so it is reported again
}

TEST_CASE("invariants: two violations in one event are both reported", "[node][properties]") {
    Story s = watch(3);
    s.until(30);
    s.act(write(1, "x"));
    s.for_ms(15);
    s.act(command(1, "Forget"));
    CHECK(broken(s) == std::vector<std::string>{"log_never_shrinks", "stays_formatted"});
    s.for_ms(100);
    CHECK(broken(s).size() == 2);
}

// --- disks and quorums ---

TEST_CASE("empty disk: a lost disk is replaced by the protocol's empty_disk", "[node][fault]") {
    Story s = watch(3);
    s.until(30);
    s.act(write(1, "x"));
    s.for_ms(15);
    s.crash(2);
    s.act(Dict{{"action", "restart"}, {"node", 2}, {"lose_disk", true}});
    CHECK(s.field(2, "disk").to_json() == R"({"log": [], "formatted": false})");
    CHECK(s.field(2, "durable") == s.field(2, "disk"));
    CHECK(s.faults().disks_lost == 1);
    CHECK(electionlab::empty_disk<Watch>({}, 1) == Watch::Disk{{}, false});
}

TEST_CASE("quorum option: a safe one keeps one leader in a partition, an unsafe one does not",
          "[node][quorum][safety]") {
    const auto leaders = [](Quorum quorum) {
        WatchOptions options;
        options.quorum = std::move(quorum);
        Story s = watch(5, 1, options);
        s.until(50);
        s.partition(groups({{1, 2}, {3, 4, 5}}));
        s.for_ms(100);
        return s->monitor().acting_leaders();
    };
    CHECK(leaders({}) == 1);
    CHECK(leaders(Quorum::weighted({3, 1, 1, 1, 1})) == 1);
    CHECK(leaders(Quorum::of_sets({{1, 2}, {1, 3}, {1, 4}, {2, 3, 4}})) == 1);
    Quorum two = Quorum::at_least(2);
    CHECK_THROWS_AS(leaders(two), InvalidArgument);
    two.unsafe = true;
    CHECK(leaders(two) == 2);
}

TEST_CASE("quorum option: it can be parsed, printed and described", "[node][quorum][options]") {
    const Value given = Dict{{"quorum", Dict{{"weights", List{2, 1, 1}}}}};
    const auto options = options_from_value<WatchOptions>(given);
    CHECK(options.quorum == Quorum::weighted({2, 1, 1}, 3));
    CHECK(options_to_value(options).find("quorum")->to_json() ==
          R"({"weights": [2, 1, 1], "needed": 3})");
    CHECK(option_infos<WatchOptions>()[2].type == "quorum");
    CHECK(option_infos<WatchOptions>()[2].default_value == Value("majority"));
    CHECK_THROWS_WITH(options_from_value<WatchOptions>(Dict{{"quorum", 3}}), contains("quorum=3"));
}

}  // namespace optional_parts_test
