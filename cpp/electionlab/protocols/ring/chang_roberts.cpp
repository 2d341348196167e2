// The rules of Chang and Roberts' election, with the numbers that they have in
// docs/protocols/chang_roberts.md. The messages, the state and the options are in chang_roberts.h.
#include "electionlab/protocols/ring/chang_roberts.h"

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. A node starts an election by sending its id to its successor.
void ChangRoberts::send_own_id(State& s, const Context& ctx, Effects& effects) {
    s.memory.part = RingPart::active;
    // In a ring of one node, that node wins immediately.
    if (s.memory.successor == ctx.self) {
        return win(s, ctx, effects);
    }
    effects.send(s.memory.successor, Election{ctx.self});
}

// Rule 2. A node forwards a higher id. It discards a lower id, and sends its own id instead if it
// has not taken part yet.
void ChangRoberts::on(State& s, const Context& ctx, const Election& m, Effects& effects) {
    if (m.id > ctx.self) {
        effects.note("[forwards_greater_id] forwards id {id:node}, which is greater than its own",
                     m.id);
        s.memory.part = RingPart::passive;
        effects.send(s.memory.successor, m);
    } else if (m.id < ctx.self && s.memory.part == RingPart::asleep) {
        effects.note(
            "[replaces_id] joins the election and sends its own id instead of id {id:node}", m.id);
        send_own_id(s, ctx, effects);
    } else if (m.id < ctx.self) {
        effects.note("[discards_smaller_id] discards id {id:node}, which is smaller than its own",
                     m.id);
    } else if (s.memory.leader == no_node) {
        effects.note(
            "[leads_as_greatest] gets its own id back, so it is the greatest and becomes leader");
        win(s, ctx, effects);
    }
}

// Rule 3. A node that receives its own id becomes leader, and sends Elected once around the ring.
void ChangRoberts::win(State& s, const Context& ctx, Effects& effects) {
    s.memory.part = RingPart::won;
    s.memory.leader = ctx.self;
    if (s.memory.successor != ctx.self) {
        effects.send(s.memory.successor, Elected{ctx.self});
    }
}

void ChangRoberts::on(State& s, const Context& ctx, const Elected& m, Effects& effects) {
    if (m.leader == ctx.self) {
        effects.note(
            "[announcement_returns] gets its announcement back, so every node knows the leader");
        return;
    }
    effects.note(
        "[forwards_announcement] accepts node {leader:node} as its leader and forwards the "
        "announcement",
        m.leader);
    s.memory.leader = m.leader;
    effects.send(s.memory.successor, m);
}

// --- what the simulator and the model checker call -----------------------------------------------

void ChangRoberts::on_start(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    if (ctx.initial_leader != no_node) {
        s.memory.part = RingPart::passive;
        s.memory.leader = ctx.initial_leader;
    } else if (ctx.options.initiates(ctx.self)) {
        effects.note("[starts_with_id] starts an election by sending its id");
        send_own_id(s, ctx, effects);
    }
}

// The paper does not cover crashes. A restarted node has lost its state, so it sends its id again.
void ChangRoberts::on_restart(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    effects.note("[restarts_with_id] has restarted with no state, so it sends its id");
    send_own_id(s, ctx, effects);
}

void ChangRoberts::on_message(State& s, const Context& ctx, NodeId, const Message& message,
                              Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, m, effects); }, message);
}

View ChangRoberts::view(const State& s, const Context& ctx) {
    return ring_view(ctx.self, s.memory.leader, s.memory.part == RingPart::active);
}

// --- metadata ------------------------------------------------------------------------------------

About ChangRoberts::about() {
    return {.name = "chang_roberts",
            .title = "Chang and Roberts' ring election: only greater ids are passed on",
            .source = "Chang and Roberts, CACM 22(5), 1979",
            .assumptions = "no message is lost, no node crashes; any delay, in any order",
            .cost =
                "if all nodes start: 2n-1 to n(n+1)/2 Election, n H_n on average over all orders; "
                "n Elected",
            .weaknesses =
                "nobody is elected if the greatest id is lost; a leader's crash goes unnoticed; no "
                "epoch",
            .fails_over = false,
            .max_nodes = 1'000'000,
            .family = "chang_roberts",
            .summary = "Each node sends its id around the ring. A higher node stops it."};
}

EL_PROTOCOL(chang_roberts, ChangRoberts)

}  // namespace electionlab
