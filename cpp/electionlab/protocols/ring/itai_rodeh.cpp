// The rules of Itai and Rodeh's election, with the numbers that they have in
// docs/protocols/itai_rodeh.md. The messages, the state and the options are in itai_rodeh.h.
#include "electionlab/protocols/ring/itai_rodeh.h"

#include <string>
#include <tuple>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. In each round, an active node draws an id and sends it clockwise.
void ItaiRodeh::next_round(State& s, const Context& ctx, Effects& effects) {
    s.memory.part = RingPart::active;
    ++s.memory.round;
    s.memory.id =
        uniform_integer(ctx.random.word(s.memory.drawn), 1, ctx.options.greatest_id(ctx.members));
    ++s.memory.drawn;
    effects.note("[draws_id] draws id {id} in round {round}", s.memory.id, s.memory.round);
    // In a ring of one node, that node wins immediately.
    if (s.memory.successor == ctx.self) {
        return win(s, ctx, effects);
    }
    effects.send(s.memory.successor, Election{s.memory.round, s.memory.id, 1, true});
}

// Rules 2 to 4. A passive node forwards every message. An active node compares the message's round
// and id with its own, and recognises its own message by its n hops.
void ItaiRodeh::on(State& s, const Context& ctx, const Election& m, Effects& effects) {
    if (s.memory.part == RingPart::asleep) {
        effects.note("[joins_on_message] joins the election before it handles the message");
        next_round(s, ctx, effects);
    }
    if (s.memory.leader_hops == 0) {
        effects.note("[leader_discards_drawn_id] is already the leader, so it discards id {id}",
                     m.id);
        return;
    }
    Election onward{m.round, m.id, m.hops + 1, m.unique};
    if (s.memory.part == RingPart::passive) {
        effects.note("[forwards_drawn_id] forwards id {id} of round {round}", m.id, m.round);
        effects.send(s.memory.successor, onward);
        return;
    }
    const auto theirs = std::tie(m.round, m.id);
    const auto own = std::tie(s.memory.round, s.memory.id);
    if (theirs > own) {
        effects.note(
            "[forwards_greater_drawn_id] forwards id {id} of round {round}, which is greater than "
            "its own",
            m.id, m.round);
        s.memory.part = RingPart::passive;
        effects.send(s.memory.successor, onward);
    } else if (theirs < own) {
        effects.note(
            "[discards_smaller_drawn_id] discards id {id} of round {round}, which is smaller than "
            "its own",
            m.id, m.round);
    } else if (m.hops != ctx.options.known_size(ctx.members)) {
        effects.note(
            "[marks_id_not_unique] also drew id {id} in round {round}, so it marks the id as not "
            "unique",
            m.id, m.round);
        onward.unique = false;
        effects.send(s.memory.successor, onward);
    } else if (m.unique) {
        win(s, ctx, effects);
    } else {
        effects.note(
            "[id_returns_not_unique] gets its id {id} back, but another node drew the same id",
            m.id);
        next_round(s, ctx, effects);
    }
}

// Rule 5. The leader sends an announcement around the ring, which counts its hops.
void ItaiRodeh::win(State& s, const Context& ctx, Effects& effects) {
    effects.note(
        "[id_returns_unique] gets its id {id} back and becomes leader, because no other node drew "
        "that id",
        s.memory.id);
    s.memory.part = RingPart::won;
    s.memory.leader_hops = 0;
    if (s.memory.successor != ctx.self) {
        effects.send(s.memory.successor, Elected{1});
    }
}

void ItaiRodeh::on(State& s, const Context& ctx, const Elected& m, Effects& effects) {
    if (m.hops == ctx.options.known_size(ctx.members)) {
        effects.note(
            "[announcement_returns] gets its announcement back, so every node knows the leader");
        return;
    }
    effects.note(
        "[learns_leader_distance] learns that the leader is {hops} hops back and forwards the "
        "announcement",
        m.hops);
    s.memory.part = RingPart::passive;
    s.memory.leader_hops = m.hops;
    effects.send(s.memory.successor, Elected{m.hops + 1});
}

// --- what the simulator and the model checker call -----------------------------------------------

void ItaiRodeh::on_start(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    if (ctx.initial_leader != no_node) {
        s.memory.part = RingPart::passive;
        s.memory.leader_hops = ctx.options.hops_between(ctx.initial_leader, ctx.self, ctx.members);
    } else if (ctx.options.initiates(ctx.self)) {
        next_round(s, ctx, effects);
    }
}

// The paper does not cover crashes. A restarted node has lost its state, so it starts again from
// round 1.
void ItaiRodeh::on_restart(State& s, const Context& ctx, Effects& effects) {
    s.memory.successor = ctx.options.successor(ctx.self, ctx.members);
    effects.note("[restarts_without_state] has restarted with no state");
    next_round(s, ctx, effects);
}

void ItaiRodeh::on_message(State& s, const Context& ctx, NodeId, const Message& message,
                           Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, m, effects); }, message);
}

View ItaiRodeh::view(const State& s, const Context& ctx) {
    const std::int64_t hops = s.memory.leader_hops;
    return ring_view(ctx.self, hops < 0 ? no_node : ctx.options.before(ctx.self, hops, ctx.members),
                     s.memory.part == RingPart::active);
}

// --- options and metadata ------------------------------------------------------------------------

void ItaiRodehOptions::validate(NodeId nodes) const {
    IdRingOptions::validate(nodes);
    constexpr std::int64_t limit = 1'000'000'000;
    if (ids > limit) {
        invalid("ids", std::to_string(ids), "must be from 0 to 1000000000");
    }
    if (ring_size > limit) {
        invalid("ring_size", std::to_string(ring_size), "must be from 0 to 1000000000");
    }
}

NodeId ItaiRodehOptions::before(NodeId node, std::int64_t hops, NodeId members) const {
    const std::int64_t back = hops % members;
    if (clockwise().empty()) {
        return static_cast<NodeId>((node - 1 + members - back) % members + 1);
    }
    const auto place = static_cast<std::int64_t>(position(node));
    return clockwise()[static_cast<std::size_t>((place + members - back) % members)];
}

std::int64_t ItaiRodehOptions::hops_between(NodeId from, NodeId to, NodeId members) const {
    std::int64_t hops = 0;
    for (; from != to; from = successor(from, members)) {
        ++hops;
    }
    return hops;
}

About ItaiRodeh::about() {
    return {.name = "itai_rodeh",
            .title = "Itai and Rodeh's election on anonymous rings: random ids",
            .source = "Itai and Rodeh, FOCS 1981; as in Fokkink and Pang, ENTCS 128(6), 2005",
            .assumptions =
                "the ring's size is known, no message is lost or duplicated, no node crashes; any "
                "delay, in any order",
            .cost = "O(n log n) messages on average, unbounded in the worst case; n to announce",
            .weaknesses =
                "several leaders if the assumed ring size is wrong; a leader's crash goes "
                "unnoticed; no epoch",
            .fails_over = false,
            .summary = "These nodes have no ids, so each one draws a number at random."};
}

// --- properties ----------------------------------------------------------------------------------

std::vector<Property<ItaiRodeh>> ItaiRodeh::properties() {
    return {{"one_winner", [](const AllNodes<ItaiRodeh>& nodes) {
                 const auto has_won = [&](NodeId node) {
                     return nodes.state(node).memory.part == RingPart::won;
                 };
                 return nodes.every_member([&](NodeId node) {
                     for (NodeId other = 1; has_won(node) && other <= nodes.members(); ++other) {
                         if (other != node && has_won(other)) {
                             return false;
                         }
                     }
                     return true;
                 });
             }}};
}

EL_PROTOCOL(itai_rodeh, ItaiRodeh)

}  // namespace electionlab
