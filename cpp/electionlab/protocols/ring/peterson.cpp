// The rules of Peterson's election and its variants, with the numbers that they have in
// docs/protocols/peterson.md. The messages, the state and the options are in peterson.h.
#include "electionlab/protocols/ring/peterson.h"

#include <algorithm>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. In each phase, an active node sends its temporary id. A passive node forwards every
// message.
void Peterson::begin(State& s, const Context& ctx, Effects& effects) {
    // In a ring of one node, that node wins immediately.
    if (s.memory.successor == ctx.self) {
        return announce(s, ctx, ctx.self, effects);
    }
    next_phase(s, ctx.self, effects);
}

void Peterson::next_phase(State& s, NodeId id, Effects& effects) {
    s.memory.part = RingPart::active;
    ++s.memory.phase;
    s.memory.temporary_id = id;
    s.memory.neighbour_id = no_node;
    effects.send(s.memory.successor, Election{id});
}

void Peterson::on(State& s, const Context& ctx, const Election& m, Effects& effects) {
    if (s.memory.part == RingPart::asleep) {
        effects.note("[joins_with_id] joins the election and first sends its own id");
        begin(s, ctx, effects);
    }
    // In Peterson's basic algorithm, a node wins when its own id returns to it. The other variants
    // cannot use this rule. They may forward a losing id one step past the node that holds the
    // greatest id, so a losing id can also return to its owner.
    const bool returned_id_wins = ctx.options.variant == PetersonVariant::peterson;
    if (s.memory.leader == ctx.self) {
        effects.note("[leader_discards_id] is already the leader, so it discards id {id:node}",
                     m.id);
    } else if (returned_id_wins && m.id == ctx.self) {
        effects.note("[own_id_returns] gets its own id back, so it becomes leader");
        announce(s, ctx, ctx.self, effects);
    } else if (s.memory.part == RingPart::passive) {
        effects.note("[forwards_id] forwards id {id:node}", m.id);
        effects.send(s.memory.successor, m);
    } else if (!returned_id_wins && m.id == s.memory.temporary_id &&
               s.memory.neighbour_id == no_node) {
        effects.note(
            "[carried_id_returns] gets id {id:node} back, so no other node is active and node "
            "{leader:node} leads",
            m.id, m.id);
        announce(s, ctx, m.id, effects);
    } else if (ctx.options.variant == PetersonVariant::peterson_improved) {
        on_single_message(s, m.id, effects);
    } else if (s.memory.neighbour_id == no_node) {
        on_first_message(s, ctx, m.id, effects);
    } else {
        on_second_message(s, m.id, effects);
    }
}

// Rules 2 and 3. Handles the first of the two messages of a phase. This message carries the id of
// the nearest counterclockwise node that still competes. The receiver stores the id and sends the
// second message.
void Peterson::on_first_message(State& s, const Context& ctx, NodeId id, Effects& effects) {
    s.memory.neighbour_id = id;
    const NodeId sent_id =
        ctx.options.variant == PetersonVariant::peterson ? std::max(s.memory.temporary_id, id) : id;
    effects.note(
        "[receives_neighbour_id] receives its neighbour's id {received:node} and sends {sent:node}",
        id, sent_id);
    effects.send(s.memory.successor, Election{sent_id});
}

// Handles the second message of a phase. Let A and B be the next two competing nodes
// counterclockwise, with A the nearer. The first message carried A's id. In Dolev, Klawe and
// Rodeh's variant, this message carries B's id. In Peterson's variant, it carries the greater of
// the two ids. The receiver adopts A's id if it is greater than both B's id and the receiver's id.
// Otherwise the receiver drops out.
void Peterson::on_second_message(State& s, NodeId id, Effects& effects) {
    const NodeId neighbour = s.memory.neighbour_id;
    if (neighbour > s.memory.temporary_id && neighbour >= id) {
        effects.note(
            "[takes_local_maximum] takes its neighbour's id {id:node}, which is a local maximum",
            neighbour);
        next_phase(s, neighbour, effects);
    } else {
        become_passive(s, effects);
    }
}

void Peterson::become_passive(State& s, Effects& effects) {
    effects.note("[gives_up_in_phase] gives up in phase {phase}", s.memory.phase);
    s.memory.part = RingPart::passive;
    s.memory.temporary_id = s.memory.neighbour_id = no_node;
}

// Rule 4. Handles a message of the improved variant, which has only one message per phase. In odd
// phases, an id survives if it is greater than the previous competing id on the ring. In even
// phases, an id survives if it is greater than the next competing id.
void Peterson::on_single_message(State& s, NodeId id, Effects& effects) {
    const NodeId own = s.memory.temporary_id;
    if (s.memory.phase % 2 == 1 ? own > id : id > own) {
        effects.note(s.memory.phase % 2 == 1 ? Note("[keeps_greater_id] keeps id {greater:node}, "
                                                    "which is greater than {smaller:node}",
                                                    std::max(own, id), std::min(own, id))
                                             : Note("[takes_greater_id] takes id {greater:node}, "
                                                    "which is greater than {smaller:node}",
                                                    std::max(own, id), std::min(own, id)));
        next_phase(s, std::max(own, id), effects);
    } else {
        become_passive(s, effects);
    }
}

// Rule 5. Elected travels once around the ring.
void Peterson::announce(State& s, const Context& ctx, NodeId leader, Effects& effects) {
    s.memory.part = leader == ctx.self ? RingPart::won : RingPart::passive;
    s.memory.announced = true;
    s.memory.leader = leader;
    if (s.memory.successor != ctx.self) {
        effects.send(s.memory.successor, Elected{leader});
    }
}

void Peterson::on(State& s, const Context& ctx, const Elected& m, Effects& effects) {
    if (s.memory.announced) {
        effects.note(
            m.leader == s.memory.leader
                ? Note("[announcement_returns] gets its announcement back, so every node knows the "
                       "leader")
                : Note("[hears_second_leader] hears that node {leader:node} leads, too", m.leader));
        return;
    }
    effects.note(m.leader == ctx.self ? Note("[own_id_wins] hears that its id has won, so it "
                                             "becomes leader and forwards the announcement")
                                      : Note("[forwards_announcement] accepts node {leader:node} "
                                             "as its leader and forwards the announcement",
                                             m.leader));
    s.memory.part = m.leader == ctx.self ? RingPart::won : RingPart::passive;
    s.memory.leader = m.leader;
    effects.send(s.memory.successor, m);
}

// --- what the simulator and the model checker call -----------------------------------------------

void Peterson::on_start(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    if (ctx.initial_leader != no_node) {
        s.memory.part = RingPart::passive;
        s.memory.leader = ctx.initial_leader;
    } else if (ctx.options.initiates(ctx.self)) {
        effects.note("[starts_with_id] starts an election by sending its id");
        begin(s, ctx, effects);
    }
}

// The papers do not cover crashes. A restarted node has lost its state, so it sends its id again.
void Peterson::on_restart(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    effects.note("[restarts_with_id] has restarted with no state, so it sends its id");
    begin(s, ctx, effects);
}

void Peterson::on_message(State& s, const Context& ctx, NodeId, const Message& message,
                          Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, m, effects); }, message);
}

// --- metadata ------------------------------------------------------------------------------------

About Peterson::about() {
    return {.name = "peterson",
            .title = "Peterson's and Dolev, Klawe and Rodeh's ring elections: n log n, one way",
            .source =
                "Peterson, TOPLAS 4(4), 1982; Dolev, Klawe and Rodeh, J. Algorithms 3(3), "
                "1982",
            .assumptions = "no message is lost, no node crashes; any delay; links deliver in order",
            .cost =
                "at most 2n floor(lg n) + n messages (improved: about 1.44 n lg n), n to "
                "announce",
            .weaknesses =
                "may fail if messages are reordered; a leader's crash goes unnoticed; no epoch",
            .fails_over = false,
            .needs_fifo = true,
            .summary =
                "Each node compares its id with those of two neighbours. About half give up each "
                "time."};
}

EL_PROTOCOL(peterson, Peterson)

}  // namespace electionlab
