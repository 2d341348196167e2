// The rules of Hirschberg and Sinclair's election, with the numbers that they have in
// docs/protocols/hirschberg_sinclair.md. The messages, the state and the options are in
// hirschberg_sinclair.h.
#include "electionlab/protocols/ring/hirschberg_sinclair.h"

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. A node sends its id in both directions, for at most `reach` hops.
void HirschbergSinclair::send_probes(State& s, const Context& ctx, std::int64_t reach,
                                     Effects& effects) {
    s.memory.part = RingPart::active;
    s.memory.reach = reach;
    s.memory.ok_before = s.memory.ok_after = false;
    // In a ring of one node, that node wins immediately.
    if (s.memory.successor == ctx.self) {
        return win(s, ctx, effects);
    }
    effects.send(s.memory.successor, Election{ctx.self, 1, reach, true});
    effects.send(s.memory.predecessor, Election{ctx.self, 1, reach, false});
}

// Rule 2. A higher receiver refuses the id. A lower one forwards it, or approves it after the last
// hop.
void HirschbergSinclair::on(State& s, const Context& ctx, const Election& m, Effects& effects) {
    if (s.memory.part == RingPart::asleep) {
        effects.note("[joins_probing] joins the election and first probes its neighbours");
        send_probes(s, ctx, 1, effects);
    }
    if (m.id < ctx.self) {
        effects.note("[refuses_smaller_id] refuses id {id:node}, which is smaller than its own",
                     m.id);
        effects.send(next(s, !m.clockwise), Reply{m.id, false, !m.clockwise});
    } else if (m.id == ctx.self) {
        // The node's own probe has travelled around the whole ring, so the node wins. It sent a
        // probe in each direction, and ignores the one that returns second.
        if (s.memory.leader != ctx.self) {
            win(s, ctx, effects);
        }
    } else {
        s.memory.part = RingPart::passive;
        if (m.hops < m.reach) {
            effects.note(
                "[forwards_greater_id] forwards id {id:node}, which is greater than its own", m.id);
            effects.send(next(s, m.clockwise), Election{m.id, m.hops + 1, m.reach, m.clockwise});
        } else {
            effects.note(
                "[approves_id] approves id {id:node}, which is greater than its own and was not "
                "stopped earlier",
                m.id);
            effects.send(next(s, !m.clockwise), Reply{m.id, true, !m.clockwise});
        }
    }
}

// Rule 3. A node that both sides approve asks again with twice the reach. One that is refused has
// lost.
void HirschbergSinclair::on(State& s, const Context& ctx, const Reply& m, Effects& effects) {
    if (m.id != ctx.self) {
        effects.note("[forwards_reply] forwards a reply to node {receiver:node}", m.id);
        effects.send(next(s, m.clockwise), m);
        return;
    }
    if (s.memory.part != RingPart::active) {
        effects.note("[already_lost] has already lost");
        return;
    }
    if (!m.ok) {
        effects.note(
            "[loses_within_distance] gives up because a node within distance {distance} is greater",
            s.memory.reach);
        s.memory.part = RingPart::passive;
        return;
    }
    (m.clockwise ? s.memory.ok_before : s.memory.ok_after) = true;
    if (s.memory.ok_before && s.memory.ok_after) {
        effects.note(
            "[doubles_distance] finds no greater node within distance {distance}, so it probes "
            "twice as far",
            s.memory.reach);
        send_probes(s, ctx, 2 * s.memory.reach, effects);
    }
}

// Rule 4. A node that receives its own id becomes leader, and sends Elected once around the ring.
void HirschbergSinclair::win(State& s, const Context& ctx, Effects& effects) {
    effects.note(
        "[probe_returns] gets its own probe back (reach {distance}), so it is the greatest and "
        "becomes leader",
        s.memory.reach);
    s.memory.part = RingPart::won;
    s.memory.leader = ctx.self;
    if (s.memory.successor != ctx.self) {
        effects.send(s.memory.successor, Elected{ctx.self});
    }
}

void HirschbergSinclair::on(State& s, const Context& ctx, const Elected& m, Effects& effects) {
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

void HirschbergSinclair::on_start(State& s, const Context& ctx, Effects& effects) {
    find_neighbours(s, ctx);
    if (ctx.initial_leader != no_node) {
        s.memory.part = RingPart::passive;
        s.memory.leader = ctx.initial_leader;
    } else if (ctx.options.initiates(ctx.self)) {
        effects.note("[starts_probing] starts an election by probing its neighbours");
        send_probes(s, ctx, 1, effects);
    }
}

// The paper does not cover crashes. A restarted node has lost its state, so it starts again by
// sending probes to both neighbours.
void HirschbergSinclair::on_restart(State& s, const Context& ctx, Effects& effects) {
    find_neighbours(s, ctx);
    effects.note("[restarts_probing] has restarted with no state, so it probes its neighbours");
    send_probes(s, ctx, 1, effects);
}

void HirschbergSinclair::on_message(State& s, const Context& ctx, NodeId, const Message& message,
                                    Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, m, effects); }, message);
}

void HirschbergSinclair::find_neighbours(State& s, const Context& ctx) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    s.memory.predecessor = ctx.options.predecessor(ctx.self, ctx.members);
}

// --- metadata ------------------------------------------------------------------------------------

About HirschbergSinclair::about() {
    return {
        .name = "hirschberg_sinclair",
        .title = "Hirschberg and Sinclair's ring election: probes that double their reach",
        .source = "Hirschberg and Sinclair, CACM 23(11), 1980",
        .assumptions = "no message is lost or duplicated, no node crashes; any delay, in any order",
        .cost = "at most 8n (1 + ceil(lg n)) messages, n to announce",
        .weaknesses =
            "may never elect a leader if a message is lost; a leader's crash goes unnoticed; no "
            "epoch",
        .fails_over = false,
        .summary = "Each node asks its neighbours, then twice as far. A higher node stops it."};
}

EL_PROTOCOL(hirschberg_sinclair, HirschbergSinclair)

}  // namespace electionlab
