// The rules of Le Lann's election, with the numbers that they have in docs/protocols/le_lann.md.
// The messages, the state and the options are in le_lann.h.
#include "electionlab/protocols/ring/le_lann.h"

#include <algorithm>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. A node starts an election by sending its id to its successor.
void LeLann::send_own_id(State& s, const Context& ctx, Effects& effects) {
    s.memory.began = true;
    // In a ring of one node, the id returns to its sender immediately.
    if (s.memory.successor == ctx.self) {
        return collect(s, ctx, ctx.self, effects);
    }
    effects.send(s.memory.successor, Election{ctx.self});
}

// Rules 2 and 3. A node records every id, and forwards all but its own.
void LeLann::on_message(State& s, const Context& ctx, NodeId, const Message& message,
                        Effects& effects) {
    const NodeId id = std::get<Election>(message).id;
    if (!s.memory.began) {
        effects.note(
            "[joins_around_ring] joins the election and first sends its own id around the ring");
        send_own_id(s, ctx, effects);
    }
    if (id == ctx.self) {
        effects.note("[counts_ids] gets its own id back and has now seen {seen} of {members} ids",
                     static_cast<std::int64_t>(s.memory.collected.size()) + 1, ctx.members);
    } else {
        effects.note("[forwards_id] forwards id {id:node}", id);
        effects.send(s.memory.successor, Election{id});
    }
    collect(s, ctx, id, effects);
}

// Rule 4. Once a node has seen all ids, it knows that the highest one leads.
void LeLann::collect(State& s, const Context& ctx, NodeId id, Effects& effects) {
    if (s.memory.leader != no_node || s.memory.collected.contains(id)) {
        return;
    }
    s.memory.collected = s.memory.collected.with(id);
    if (s.memory.collected.size() == ctx.members) {
        s.memory.leader = *std::ranges::max_element(s.memory.collected);
        effects.note(
            "[decides_after_all_ids] has seen all ids and decides that node {leader:node} leads",
            s.memory.leader);
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

void LeLann::on_start(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    if (ctx.initial_leader != no_node) {
        s.memory.began = true;
        s.memory.leader = ctx.initial_leader;
    } else if (ctx.options.initiates(ctx.self)) {
        effects.note("[starts_around_ring] starts an election by sending its id around the ring");
        send_own_id(s, ctx, effects);
    }
}

// The paper does not cover crashes. A restarted node has lost its state, so it sends its id again.
void LeLann::on_restart(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    effects.note(
        "[restarts_around_ring] has restarted with no state, so it sends its id around the ring");
    send_own_id(s, ctx, effects);
}

View LeLann::view(const State& s, const Context& ctx) {
    const auto is_greater = [&](NodeId id) { return id > ctx.self; };
    return ring_view(ctx.self, s.memory.leader,
                     s.memory.began && std::ranges::none_of(s.memory.collected, is_greater));
}

// --- metadata ------------------------------------------------------------------------------------

About LeLann::about() {
    return {.name = "le_lann",
            .title = "Le Lann's ring election: every id goes all the way round",
            .source = "Le Lann, IFIP Congress 1977",
            .assumptions = "no message is lost, no node crashes, a ring of known size; any delay",
            .cost = "n^2 messages, no matter which nodes start",
            .weaknesses =
                "nodes wait forever if an id is lost; a leader's crash goes unnoticed; no epoch",
            .fails_over = false,
            .summary = "Every node's id travels around the ring once. The highest node leads."};
}

EL_PROTOCOL(le_lann, LeLann)

}  // namespace electionlab
