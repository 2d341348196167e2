// The rules of Bully, with the numbers that they have in docs/protocols/bully.md. The messages, the
// state and the options are in bully.h.
//
// In plain Bully, `mutations.has(...)`, `minimum_nodes > 1`, `keeps_current_leader` and
// `announce_at_once` are false, and `has_enough_followers` is true.
#include "electionlab/protocols/bully/bully.h"

#include <algorithm>
#include <string>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. To hold an election, a node sends Election to all higher nodes and waits for an answer.
void Bully::hold_election(State& s, const Context& ctx, NodeId missed, Effects& effects) {
    effects.cancel_timer(Timer::leader);
    effects.cancel_timer(Timer::heartbeat);
    effects.cancel_timer(Timer::coordinator);
    s.memory.followers.clear();
    s.memory.leader = no_node;
    s.memory.missed = missed;
    if (ctx.self == ctx.members) {
        effects.note(
            ctx.options.minimum_nodes > 1
                ? Note("[announces_as_highest] has no higher node to ask, so it announces itself")
                : Note("[leads_as_highest] has no higher node to ask, so it becomes leader"));
        return announce(s, ctx, effects);
    }
    s.memory.phase = Phase::awaits_answer;
    for (NodeId other = 1; other <= ctx.members; ++other) {
        if (sends_election_to(ctx, other)) {
            effects.send(other, Election{missed});
        }
    }
    effects.set_timer(Timer::answer, TimerSpec::fixed(ctx.options.answer_timeout));
}

bool Bully::sends_election_to(const Context& ctx, NodeId other) {
    return ctx.options.mutations.has(BullyMutation::asks_lower_nodes) ? other < ctx.self
                                                                      : other > ctx.self;
}

// Rule 2. A node that receives Election answers Ok. Then it holds its own election, unless it is
// already holding one or knows of a working leader.
void Bully::on(State& s, const Context& ctx, NodeId from, const Election& m, Effects& effects) {
    effects.send(from, Ok{});
    if (ctx.options.mutations.has(BullyMutation::no_dedupe)) {
        effects.note(
            "[answers_and_starts_election] answers node {sender:node} and starts an election",
            from);
        hold_election(s, ctx, m.missed, effects);
    } else if (s.memory.phase != Phase::idle) {
        effects.note(
            "[answers_during_election] answers node {sender:node} and continues its own election",
            from);
    } else if (s.memory.leader == ctx.self) {
        effects.note("[answers_with_leader] answers node {sender:node} and tells it who leads",
                     from);
        effects.send(from, Coordinator{});
    } else if (m.missed == s.memory.leader && s.memory.missed != s.memory.leader) {
        effects.note(
            "[answers_and_misses_leader] answers node {sender:node} and starts its own election, "
            "because it follows the same missing leader",
            from);
        hold_election(s, ctx, m.missed, effects);
    } else {
        effects.note(
            "[answers_and_keeps_leader] answers node {sender:node} but keeps following leader "
            "{leader:node}",
            from, s.memory.leader);
    }
}

// Rule 3. A node that gets no Ok in time (`Timer::answer`) has won. It sends Coordinator to all
// lower nodes, and they follow it.
void Bully::announce(State& s, const Context& ctx, Effects& effects) {
    for (NodeId lower = 1; lower < ctx.self; ++lower) {
        effects.send(lower, Coordinator{});
    }
    if (has_enough_followers(s, ctx)) {
        return become_leader(s, ctx, effects);
    }
    s.memory.phase = Phase::awaits_followers;
    effects.set_timer(Timer::answer, TimerSpec::fixed(ctx.options.answer_timeout));
}

void Bully::become_leader(State& s, const Context& ctx, Effects& effects) {
    s.memory.phase = Phase::idle;
    s.memory.leader = ctx.self;
    s.memory.missed = no_node;
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
}

void Bully::on(State& s, const Context& ctx, NodeId from, const Coordinator&, Effects& effects) {
    if (from < ctx.self) {
        effects.note(
            "[rejects_lower_leader] is higher than node {sender:node}, so it does not follow that "
            "node",
            from);
        return;
    }
    if (keeps_current_leader(s, ctx, from)) {
        effects.note(
            "[keeps_live_leader] still hears from leader {leader:node}, so it does not follow node "
            "{sender:node}",
            s.memory.leader, from);
        return;
    }
    effects.note("[accepts_leader] accepts node {leader:node} as its leader", from);
    follow(s, ctx, from, effects);
    if (ctx.options.minimum_nodes > 1) {
        effects.send(from, Join{});
    }
}

void Bully::follow(State& s, const Context& ctx, NodeId leader, Effects& effects) {
    if (s.memory.phase != Phase::idle || s.memory.leader == ctx.self) {
        effects.cancel_timer(Timer::answer);
        effects.cancel_timer(Timer::coordinator);
        effects.cancel_timer(Timer::heartbeat);
    }
    s.memory.phase = Phase::idle;
    s.memory.leader = leader;
    s.memory.followers.clear();
    if (s.memory.missed != leader) {
        s.memory.missed = no_node;
    }
    effects.set_timer(Timer::leader, TimerSpec::between(ctx.options.leader_timeout));
}

// Rule 4. A node that gets an Ok has lost, and waits for Coordinator. If none comes in time
// (`Timer::coordinator`), it starts again.
void Bully::on(State& s, const Context& ctx, NodeId from, const Ok&, Effects& effects) {
    if (s.memory.phase != Phase::awaits_answer) {
        return;
    }
    effects.cancel_timer(Timer::answer);
    if (ctx.options.mutations.has(BullyMutation::asks_lower_nodes)) {
        effects.note(
            "[leads_after_lower_answer] gets an answer from the lower node {sender:node}, so it "
            "becomes leader",
            from);
        return announce(s, ctx, effects);
    }
    effects.note(
        "[higher_node_answers] hears that the higher node {sender:node} is alive, so it will not "
        "lead",
        from);
    s.memory.phase = Phase::awaits_coordinator;
    if (!ctx.options.mutations.has(BullyMutation::no_second_timeout)) {
        effects.set_timer(Timer::coordinator, TimerSpec::fixed(ctx.options.coordinator_timeout));
    }
}

// Rule 5. A restarted node does not know the leader, so it starts an election. The node becomes
// leader if it has the highest id of all live nodes.
void Bully::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.note("[restarts_and_starts_election] has restarted, so it starts an election");
    hold_election(s, ctx, no_node, effects);
}

// Rule 6. The leader sends heartbeats. A follower that hears none in time holds an election.
void Bully::on(State& s, const Context& ctx, NodeId from, const Heartbeat&, Effects& effects) {
    if (from < ctx.self) {
        if (view(s, ctx).leads()) {
            effects.note(
                "[corrects_lower_leader] corrects the lower node {sender:node}, which believes "
                "that it leads",
                from);
            effects.send(from, Coordinator{});
        }
        // The heartbeat comes from a node with a lower id, so this node does not follow the sender.
        // Only a leader replies to such a heartbeat.
        return;
    }
    if (keeps_current_leader(s, ctx, from)) {
        return;
    }
    if (s.memory.phase == Phase::idle) {
        s.memory.missed = no_node;
    }
    if (s.memory.phase != Phase::idle || from >= s.memory.leader) {
        follow(s, ctx, from, effects);
        if (ctx.options.minimum_nodes > 1) {
            effects.send(from, Join{});
        }
    }
}

// The shortcut `announce_at_once` needs the node's own timeout. A node that only hears of the crash
// through an Election still asks the higher nodes, as in the courses' worst case.
void Bully::on_leader_timeout(State& s, const Context& ctx, Effects& effects) {
    const NodeId leader = s.memory.leader;
    if (ctx.options.announce_at_once && leader == ctx.members && ctx.self + 1 == leader) {
        effects.note(
            "[announces_at_once] has not heard from leader {leader:node} in time and no other node "
            "is higher, so it announces itself at once",
            leader);
        s.memory.leader = no_node;
        s.memory.missed = leader;
        return announce(s, ctx, effects);
    }
    effects.note(
        "[leader_times_out] has not heard from leader {leader:node} in time, so it starts an "
        "election",
        leader);
    hold_election(s, ctx, leader, effects);
}

// The timeouts of rules 3, 4 and 6.
void Bully::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::leader:
            return on_leader_timeout(s, ctx, effects);
        case Timer::answer:
            if (s.memory.phase == Phase::awaits_followers) {
                effects.note(
                    "[too_few_followers] has too few followers, so it starts another election");
                return hold_election(s, ctx, no_node, effects);
            }
            effects.note(ctx.options.minimum_nodes > 1
                             ? Note("[announces_without_answer] gets no answer from a higher node, "
                                    "so it announces itself")
                             : Note("[leads_without_answer] gets no answer from a higher node, so "
                                    "it becomes leader"));
            return announce(s, ctx, effects);
        case Timer::coordinator:
            effects.note(
                "[coordinator_message_times_out] got an Ok but no Coordinator, so it starts a new "
                "election");
            return hold_election(s, ctx, s.memory.missed, effects);
        case Timer::heartbeat:
            if (!has_enough_followers(s, ctx)) {
                effects.note(
                    "[steps_down_too_few_followers] has too few followers, so it steps down and "
                    "starts an election");
                return hold_election(s, ctx, no_node, effects);
            }
            s.memory.followers.clear();
            effects.broadcast(Heartbeat{});
            effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
            return;
    }
}

// --- the option `minimum_nodes` ------------------------------------------------------------------

// Followers answer each heartbeat with Join. The leader counts these answers to check that it still
// has enough followers.
void Bully::on(State& s, const Context& ctx, NodeId from, const Join&, Effects& effects) {
    std::vector<NodeId>& followers = s.memory.followers;
    const auto place = std::ranges::lower_bound(followers, from);
    const bool known = place != followers.end() && *place == from;
    if (known || (s.memory.phase != Phase::awaits_followers && s.memory.leader != ctx.self)) {
        return;
    }
    followers.insert(place, from);
    if (s.memory.phase == Phase::awaits_followers && has_enough_followers(s, ctx)) {
        effects.note("[has_enough_followers] has enough followers, so it becomes leader");
        effects.cancel_timer(Timer::answer);
        become_leader(s, ctx, effects);
    }
}

// Returns whether the node refuses to follow `from` because it already follows another leader. A
// node refuses only if the option `minimum_nodes` is above 1. In that case a leader needs a quorum
// of followers, so one node must not count as a follower of two leaders at once.
bool Bully::keeps_current_leader(const State& s, const Context& ctx, NodeId from) {
    const NodeId leader = s.memory.leader;
    return ctx.options.minimum_nodes > 1 && s.memory.phase == Phase::idle && leader != no_node &&
           leader != ctx.self && leader != from;
}

bool Bully::has_enough_followers(const State& s, const Context& ctx) {
    return s.memory.followers.size() + 1 >= ctx.options.minimum_nodes;
}

// --- what the simulator and the model checker call -----------------------------------------------

void Bully::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader == no_node) {
        effects.note("[knows_no_leader] knows no leader, so it starts an election");
        hold_election(s, ctx, no_node, effects);
    } else if (ctx.initial_leader == ctx.self) {
        s.memory.leader = ctx.self;
        for (NodeId lower = 1; lower < ctx.options.minimum_nodes; ++lower) {
            s.memory.followers.push_back(lower < ctx.self ? lower : lower + 1);
        }
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    } else {
        follow(s, ctx, ctx.initial_leader, effects);
    }
}

void Bully::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                       Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

View Bully::view(const State& s, const Context& ctx) {
    const Role role = s.memory.phase != Phase::idle ? Role::candidate
                      : s.memory.leader == ctx.self ? Role::leader
                                                    : Role::follower;
    return {role, s.memory.leader, 0};
}

// --- options and metadata ------------------------------------------------------------------------

EL_SMALL void BullyOptions::derive(const Value& given) {
    fit_interval(given, "heartbeat_interval_ms", heartbeat_interval, leader_timeout);
    unless_given(given, "coordinator_timeout_ms", coordinator_timeout,
                 std::max(coordinator_timeout, capped_product(answer_timeout, 3)));
}

void BullyOptions::validate(NodeId nodes) const {
    const auto positive = [](const char* name, Duration value) {
        if (value.ns <= 0) {
            invalid(name, show(value.to_ms()), "must be above 0");
        }
    };
    positive("answer_timeout_ms", answer_timeout);
    positive("coordinator_timeout_ms", coordinator_timeout);
    positive("heartbeat_interval_ms", heartbeat_interval);
    positive("leader_timeout_ms", leader_timeout.min);
    if (minimum_nodes < 1 || minimum_nodes > nodes) {
        invalid("minimum_nodes", std::to_string(minimum_nodes),
                "must be between 1 and " + std::to_string(nodes));
    }
}

About Bully::about() {
    return {
        .name = "bully",
        .title = "Bully election",
        .source = "Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982; textbook form",
        .assumptions = "bounded delay, crash faults only, no pauses, no partitions",
        .cost = "m(m+1)/2 Election + m(m-1)/2 Ok + n-2 Coordinator, m = nodes above the detector",
        .weaknesses = "two leaders in a partition; no epoch to use as a fencing token",
        .workload = true,
        .family = "bully",
        .summary = "The rule of Bully: the highest live node leads."};
}

EL_SMALL Facts Bully::facts(const Options& options, NodeId) {
    return {.usual_leader = UsualLeader::highest,
            .heartbeat_interval = options.heartbeat_interval,
            .streams_heartbeats = true,
            .time_scale = options.leader_timeout.max,
            .election_time = options.answer_timeout + options.coordinator_timeout,
            .detection_timer = "leader",
            .reply_timeout = {options.answer_timeout, "answer_timeout_ms"},
            // A leader that needs a minimum of nodes also depends on their replies.
            .deadlines = {.heartbeat =
                              options.minimum_nodes > 1 ? Duration{} : options.leader_timeout.min}};
}

EL_PROTOCOL(bully, Bully)

}  // namespace electionlab
