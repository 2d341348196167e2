// The rules of Franklin's election, with the numbers that they have in docs/protocols/franklin.md.
// The messages, the state and the options are in franklin.h.
#include "electionlab/protocols/ring/franklin.h"

#include <algorithm>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. An active node sends its id in both directions, and waits for one id from each side.
void Franklin::next_round(State& s, const Context& ctx, Effects& effects) {
    s.memory.part = RingPart::active;
    ++s.memory.round;
    // In a ring of one node, that node wins immediately.
    if (s.memory.successor == ctx.self) {
        return win(s, ctx, effects);
    }
    effects.send(s.memory.successor, Election{ctx.self, true});
    effects.send(s.memory.predecessor, Election{ctx.self, false});
}

void Franklin::on(State& s, const Context& ctx, const Election& m, Effects& effects) {
    if (s.memory.part == RingPart::asleep) {
        effects.note("[joins_both_ways] joins the election and first sends its own id both ways");
        next_round(s, ctx, effects);
    }
    if (s.memory.leader == ctx.self) {
        effects.note("[leader_discards_id] is already the leader, so it discards id {id:node}",
                     m.id);
    } else if (s.memory.part == RingPart::passive) {
        forward(s, m, effects);
    } else if (m.id == ctx.self) {
        win(s, ctx, effects);
    } else {
        IdList& waiting = m.clockwise ? s.memory.from_predecessor : s.memory.from_successor;
        waiting = waiting.with(m.id);
        compare(s, ctx, effects);
    }
}

// Rule 2. Compares the node's id with the ids of its two nearest competitors, one on each side.
// Each side has a queue of received ids. The function takes the oldest id from each queue, and does
// nothing if either queue is empty. One call per received message is enough, because a message
// completes at most one pair.
void Franklin::compare(State& s, const Context& ctx, Effects& effects) {
    IdList& before = s.memory.from_predecessor;
    IdList& after = s.memory.from_successor;
    if (before.empty() || after.empty()) {
        return;
    }
    if (std::max(before.front(), after.front()) > ctx.self) {
        effects.note(
            "[loses_to_neighbour] gives up because one of its neighbours {before:node} and "
            "{after:node} is greater",
            before.front(), after.front());
        return become_passive(s, effects);
    }
    effects.note(
        "[stays_active] is greater than its neighbours {before:node} and {after:node}, so it stays "
        "active",
        before.front(), after.front());
    before = IdList(before.ids().subspan(1));
    after = IdList(after.ids().subspan(1));
    next_round(s, ctx, effects);
}

// Makes the node passive. A passive node has lost the election and only forwards messages. The
// first id in each of its two queues has just been compared. The node forwards the remaining ids,
// because they are meant for the next node that still competes.
void Franklin::become_passive(State& s, Effects& effects) {
    s.memory.part = RingPart::passive;
    for (const NodeId id : s.memory.from_predecessor.ids().subspan(1)) {
        forward(s, {id, true}, effects);
    }
    for (const NodeId id : s.memory.from_successor.ids().subspan(1)) {
        forward(s, {id, false}, effects);
    }
    s.memory.from_predecessor = s.memory.from_successor = IdList{};
}

// Rule 3. A passive node forwards every message.
void Franklin::forward(const State& s, const Election& m, Effects& effects) {
    effects.note("[forwards_id] forwards id {id:node}", m.id);
    effects.send(m.clockwise ? s.memory.successor : s.memory.predecessor, m);
}

// Rule 4. A node that receives its own id becomes leader, and sends Elected once around the ring.
void Franklin::win(State& s, const Context& ctx, Effects& effects) {
    effects.note(
        "[leads_as_last_active] gets its own id back in round {round}, so it is the last active "
        "node and becomes leader",
        s.memory.round);
    s.memory.part = RingPart::won;
    s.memory.leader = ctx.self;
    s.memory.from_predecessor = s.memory.from_successor = IdList{};
    if (s.memory.successor != ctx.self) {
        effects.send(s.memory.successor, Elected{ctx.self});
    }
}

void Franklin::on(State& s, const Context& ctx, const Elected& m, Effects& effects) {
    if (m.leader == ctx.self) {
        effects.note(
            "[announcement_returns] gets its announcement back, so every node knows the leader");
        return;
    }
    effects.note(
        "[forwards_announcement] accepts node {leader:node} as its leader and forwards the "
        "announcement",
        m.leader);
    s.memory.part = RingPart::passive;
    s.memory.leader = m.leader;
    effects.send(s.memory.successor, m);
}

// --- what the simulator and the model checker call -----------------------------------------------

void Franklin::on_start(State& s, const Context& ctx, Effects& effects) {
    find_neighbours(s, ctx);
    if (ctx.initial_leader != no_node) {
        s.memory.part = RingPart::passive;
        s.memory.leader = ctx.initial_leader;
    } else if (ctx.options.initiates(ctx.self)) {
        effects.note("[starts_both_ways] starts an election by sending its id both ways");
        next_round(s, ctx, effects);
    }
}

// The paper does not cover crashes. A restarted node has lost its state, so it sends its id again.
void Franklin::on_restart(State& s, const Context& ctx, Effects& effects) {
    find_neighbours(s, ctx);
    effects.note("[restarts_both_ways] has restarted with no state, so it sends its id both ways");
    next_round(s, ctx, effects);
}

void Franklin::on_message(State& s, const Context& ctx, NodeId, const Message& message,
                          Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, m, effects); }, message);
}

void Franklin::find_neighbours(State& s, const Context& ctx) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    s.memory.predecessor = ctx.options.predecessor(ctx.self, ctx.members);
}

// --- metadata ------------------------------------------------------------------------------------

About Franklin::about() {
    return {
        .name = "franklin",
        .title = "Franklin's ring election: only local maxima stay active",
        .source = "Franklin, CACM 25(5), 1982",
        .assumptions =
            "no message is lost, no node crashes; any delay; the cost holds only if links "
            "deliver in order",
        .cost =
            "2n messages a round, at most floor(lg n) + 1 rounds, n to announce: at most "
            "2n floor(lg n) + 3n",
        .weaknesses =
            "may never finish if a message is lost; a leader's crash goes unnoticed; no epoch",
        .fails_over = false,
        .needs_fifo = true,
        .summary =
            "Each node compares itself with both neighbours. Only the highest of three goes on."};
}

EL_PROTOCOL(franklin, Franklin)

}  // namespace electionlab
