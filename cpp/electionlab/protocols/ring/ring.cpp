// The rules of the ring election, with the numbers that they have in docs/protocols/ring.md. The
// messages, the state and the options are in ring.h.
//
// `mutations.has(...)` is false unless a user injects that bug.
#include "electionlab/protocols/ring/ring.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "electionlab/node/protocol_of.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {
namespace {

NodeId successor(NodeId node, const Ring::Context& ctx) {
    return ctx.options.successor(node, ctx.members);
}

// Whether a message from this node to `target` would skip `node`.
bool skips(NodeId target, NodeId node, const Ring::Context& ctx) {
    NodeId next = successor(ctx.self, ctx);
    for (; next != target && next != ctx.self; next = successor(next, ctx)) {
        if (next == node) {
            return true;
        }
    }
    return false;
}

// The highest node that has joined a list. It wins unless the initiator is higher and still alive.
NodeId highest_joined(const IdList& visited) {
    return visited.size() < 2 ? no_node : *std::max_element(visited.begin() + 1, visited.end());
}

}  // namespace

// Rule 1. An initiator sends its successor a list that contains only itself.
void Ring::start_election(State& s, const Context& ctx, Effects& effects) {
    join_election(s, ctx, effects);
    forward(s, ctx, no_node, IdList{ctx.self}, effects);
}

void Ring::join_election(State& s, const Context& ctx, Effects& effects) {
    s.memory.electing = true;
    s.memory.leader = no_node;
    effects.cancel_timer(Timer::leader);
    effects.cancel_timer(Timer::heartbeat);
    effects.set_timer(Timer::round, TimerSpec::fixed(ctx.options.round_wait(ctx.members)));
}

// Rule 2. Each node acknowledges the list, adds itself and forwards it.
void Ring::on(State& s, const Context& ctx, NodeId from, const Election& m, Effects& effects) {
    effects.send(from, Ack{m.number});
    if (!m.visited.contains(ctx.self)) {
        join_election(s, ctx, effects);
        IdList visited = m.visited.with(ctx.self);
        if (drops_copy(s, no_node, visited, effects)) {
            return;
        }
        effects.note(
            "[joins_list] adds itself to the list from node {initiator:node} and forwards it",
            m.visited.front());
        return forward(s, ctx, no_node, std::move(visited), effects);
    }
    if (m.visited.front() != ctx.self && ctx.options.mutations.has(RingMutation::orphans_pass)) {
        effects.note("[forwards_list_again] has seen this list before but forwards it anyway");
        return forward(s, ctx, no_node, m.visited, effects);
    }
    if (m.visited.front() == ctx.self) {
        effects.note("[list_returns] gets its list back with {count} live nodes on it",
                     static_cast<std::int64_t>(m.visited.size()));
    } else {
        effects.note(
            "[initiator_gone] has seen this list before, so the initiator, node {initiator:node}, "
            "must be gone",
            m.visited.front());
    }
    announce(s, ctx, m.visited, effects);
}

// Rules 3 and 4. Chooses and announces the leader after the list of live nodes has circled the
// ring. The highest id on the list wins. The list normally returns to the node that started the
// election. If it stops at another node, the starting node has died and cannot win.
void Ring::announce(State& s, const Context& ctx, const IdList& visited, Effects& effects) {
    NodeId leader = ctx.self;
    for (const NodeId node : visited) {
        const bool initiator_died = node == visited.front() && node != ctx.self;
        if (!initiator_died) {
            leader = std::max(leader, node);
        }
    }
    if (ctx.options.mutations.has(RingMutation::first_on_list_leads)) {
        leader = visited.front();
        effects.note(
            "[declares_first_leader] declares node {leader:node} the leader because it is first on "
            "the list",
            leader);
    } else {
        effects.note(
            "[declares_highest_leader] declares node {leader:node} the leader because it is the "
            "highest on the list",
            leader);
    }
    follow(s, ctx, leader, effects);
    const IdList informed{ctx.self};
    if (!ctx.options.mutations.has(RingMutation::no_coordinator_round) &&
        !drops_copy(s, leader, informed, effects)) {
        forward(s, ctx, leader, informed, effects);
    }
}

void Ring::on(State& s, const Context& ctx, NodeId from, const Coordinator& m, Effects& effects) {
    effects.send(from, Ack{m.number});
    if (m.visited.contains(ctx.self)) {
        effects.note(
            "[discards_announcement] discards the announcement because it has forwarded it before");
        return;
    }
    // Rule 7. The list has missed this node, for example because it has only just restarted.
    if (m.leader < ctx.self && !ctx.options.mutations.has(RingMutation::first_on_list_leads)) {
        effects.note(
            "[refuses_announcement] is higher than node {leader:node}, so it refuses the "
            "announcement",
            m.leader);
        return;
    }
    follow(s, ctx, m.leader, effects);
    if (drops_copy(s, m.leader, m.visited, effects)) {
        return;
    }
    effects.note(
        "[forwards_announcement] accepts node {leader:node} as its leader and forwards the "
        "announcement",
        m.leader);
    forward(s, ctx, m.leader, m.visited.with(ctx.self), effects);
}

// Makes the node follow a newly elected leader. The node waits longer than usual for that leader's
// first heartbeat.
void Ring::follow(State& s, const Context& ctx, NodeId leader, Effects& effects) {
    follow(s, ctx, leader, ctx.options.first_heartbeat_timeout(ctx.members), effects);
}

void Ring::follow(State& s, const Context& ctx, NodeId leader, DurationRange timeout,
                  Effects& effects) {
    const bool led_before = !s.memory.electing && s.memory.leader == ctx.self;
    s.memory.electing = false;
    s.memory.leader = leader;
    effects.cancel_timer(Timer::round);
    if (leader != ctx.self) {
        effects.cancel_timer(Timer::heartbeat);
        effects.set_timer(Timer::leader, TimerSpec::between(timeout));
    } else if (!led_before) {
        effects.cancel_timer(Timer::leader);
        effects.broadcast(Heartbeat{});
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    }
}

// --- skipping a dead successor (rule 2) ----------------------------------------------------------

// Sends an Election or Coordinator message to the next node on the ring, and keeps a copy until the
// message is acknowledged.
void Ring::forward(State& s, const Context& ctx, NodeId leader, IdList ids, Effects& effects) {
    // In a ring of one node, the message returns to its sender immediately.
    if (ctx.members == 1) {
        if (leader == no_node) {
            announce(s, ctx, ids, effects);
        }
        return;
    }
    if (ctx.options.mutations.has(RingMutation::dead_not_skipped)) {
        s.memory.target = successor(ctx.self, ctx);
        return send_to_target(s, {leader, std::move(ids), 0}, effects);
    }
    if (s.memory.outbox.empty()) {
        s.memory.target = successor(ctx.self, ctx);
        effects.set_timer(Timer::ack, TimerSpec::fixed(ctx.options.ack_timeout));
    } else if (leader == no_node && skips(s.memory.target, ids.front(), ctx)) {
        // A list never passes its initiator untried, because a skipped node may have come back.
        s.memory.target = ids.front();
        effects.set_timer(Timer::ack, TimerSpec::fixed(ctx.options.ack_timeout));
    }
    s.memory.outbox.push_back({leader, std::move(ids), s.memory.next_number++});
    send_to_target(s, s.memory.outbox.back(), effects);
}

// A deviation. A node that was skipped because it was slow, or because its Ack was lost, still
// forwards its copy, so copies would multiply at every hop. A message is dropped if an
// unacknowledged one began at the same node, and announces the same leader or lists a node as high.
bool Ring::drops_copy(const State& s, NodeId leader, const IdList& ids, Effects& effects) {
    for (const Unacknowledged& sent : s.memory.outbox) {
        if (sent.leader == leader && sent.ids.front() == ids.front() &&
            (leader != no_node || highest_joined(sent.ids) >= highest_joined(ids))) {
            effects.note("[drops_copy] has just forwarded such a message, so it drops this copy");
            return true;
        }
    }
    return false;
}

void Ring::on(State& s, const Context& ctx, NodeId, const Ack& m, Effects& effects) {
    std::erase_if(s.memory.outbox, [&](const auto& message) { return message.number == m.number; });
    if (s.memory.outbox.empty()) {
        // Forget which nodes were skipped, so that the next message tries the immediate successor
        // again.
        s.memory.target = no_node;
        effects.cancel_timer(Timer::ack);
    } else {
        effects.set_timer(Timer::ack, TimerSpec::fixed(ctx.options.ack_timeout));
    }
}

void Ring::skip_successor(State& s, const Context& ctx, Effects& effects) {
    s.memory.target = successor(s.memory.target, ctx);
    if (s.memory.target != ctx.self) {
        effects.set_timer(Timer::ack, TimerSpec::fixed(ctx.options.ack_timeout));
        for (const auto& message : s.memory.outbox) {
            send_to_target(s, message, effects);
        }
        return;
    }
    // Every other node has been skipped, so this node is alone. If an election is in progress, this
    // node wins it.
    const std::vector<Unacknowledged> outbox = std::exchange(s.memory.outbox, {});
    s.memory.target = no_node;
    const bool holds_list = std::any_of(outbox.begin(), outbox.end(),
                                        [](const auto& m) { return m.leader == no_node; });
    if (holds_list) {
        effects.note("[leads_alone] hears from no other node, so it becomes leader");
        follow(s, ctx, ctx.self, effects);
    }
}

void Ring::send_to_target(const State& s, const Unacknowledged& message, Effects& effects) {
    if (message.leader == no_node) {
        effects.send(s.memory.target, Election{message.ids, message.number});
    } else {
        effects.send(s.memory.target, Coordinator{message.leader, message.ids, message.number});
    }
}

// --- timeouts and heartbeats (rules 5 and 6) -----------------------------------------------------

void Ring::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::leader:
            effects.note(
                "[leader_times_out] has not heard from leader {leader:node} in time, so it starts "
                "an election",
                s.memory.leader);
            return start_election(s, ctx, effects);
        case Timer::ack:
            effects.note(
                "[skips_node] gets no acknowledgement from node {peer:node}, so it skips that node",
                s.memory.target);
            return skip_successor(s, ctx, effects);
        case Timer::round:
            effects.note(
                "[election_times_out] has waited too long for the election to end, so it starts a "
                "new one");
            return start_election(s, ctx, effects);
        case Timer::heartbeat:
            effects.broadcast(Heartbeat{});
            effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
            return;
    }
}

void Ring::on(State& s, const Context& ctx, NodeId from, const Heartbeat&, Effects& effects) {
    if (!s.memory.electing && from >= s.memory.leader) {
        follow(s, ctx, from, ctx.options.leader_timeout, effects);
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

void Ring::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader == no_node) {
        effects.note("[knows_no_leader] knows no leader, so it starts an election");
        start_election(s, ctx, effects);
    } else if (ctx.initial_leader == ctx.self) {
        s.memory.leader = ctx.self;
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    } else {
        follow(s, ctx, ctx.initial_leader, ctx.options.leader_timeout, effects);
    }
}

void Ring::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.note("[restarts_and_starts_election] has restarted, so it starts an election");
    start_election(s, ctx, effects);
}

void Ring::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                      Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

View Ring::view(const State& s, const Context& ctx) {
    const Role role = s.memory.electing             ? Role::candidate
                      : s.memory.leader == ctx.self ? Role::leader
                                                    : Role::follower;
    return {role, s.memory.leader, 0};
}

// --- options and metadata ------------------------------------------------------------------------

void RingOptions::validate(NodeId nodes) const {
    RingOrder::validate(nodes);
    const auto positive = [](const char* name, Duration value) {
        if (value.ns <= 0) {
            invalid(name, show(value.to_ms()), "must be above 0");
        }
    };
    positive("ack_timeout_ms", ack_timeout);
    positive("round_timeout_ms", round_timeout);
    positive("heartbeat_interval_ms", heartbeat_interval);
    positive("leader_timeout_ms", leader_timeout.min);
}

About Ring::about() {
    return {.name = "ring",
            .title = "Ring election with a collected list",
            .source = "Tanenbaum and van Steen, Distributed Systems; Chang and Roberts, CACM 1979",
            .assumptions = "bounded delay, crash faults only, no partitions, a known ring",
            .cost = "2 x live messages per initiator (Theta(n^2) ids), as many acknowledgements",
            .weaknesses = "two leaders in a partition; no epoch to use as a fencing token",
            .workload = true,
            .summary = "A list travels around the ring. The highest node on it will lead."};
}

EL_SMALL Facts Ring::facts(const Options& options, NodeId nodes) {
    return {.usual_leader = UsualLeader::highest,
            .heartbeat_interval = options.heartbeat_interval,
            .streams_heartbeats = true,
            .time_scale = options.leader_timeout.max,
            .election_time =
                std::max(options.round_timeout, capped_product(options.ack_timeout, 2 * nodes)),
            .detection_timer = "leader",
            .drawn_option = options.drawn_option(),
            .reply_timeout = {options.ack_timeout, "ack_timeout_ms"},
            .deadlines = {.heartbeat = options.leader_timeout.min}};
}

Value Ring::Unacknowledged::to_value() const {
    return Value::Dict{{"message", leader == no_node ? "Election" : "Coordinator"},
                       {"leader", leader},
                       {"ids", electionlab::to_value(ids)},
                       {"number", number}};
}

EL_PROTOCOL(ring, Ring)

}  // namespace electionlab
