// Franklin's ring election. A node is active while it may still win. In each round, an active node
// compares its id with the ids of the nearest active nodes on both sides. The node stays active
// only if its id is greater than both.
//
// Source:      W. R. Franklin, "On an Improved Algorithm for Decentralized Extrema Finding in
//              Circular Configurations of Processors", CACM 25(5), 1982, pages 336-337; the
//              winner's announcement as in Chang and Roberts' (see chang_roberts.h).
// Modelled:    The ring is bidirectional, and the ids may be in any order. Any set of nodes may
//              start the election. A node that has lost forwards every message. The winner's
//              announcement circles the ring once.
// Left out:    Failure detection. The only election runs at startup, so a leader's crash goes
//              unnoticed.
// Deviations:  If a message reaches a node that has not joined the election, the node joins before
//              it handles the message. The greatest id therefore wins no matter which nodes start.
//              In the paper, a node reads from a link only when it needs the next message. Here
//              messages may arrive early, so the node queues them in order of arrival.
// Assumptions: No message is lost, no node crashes, and all nodes are up before the first message
//              arrives. Links may have any delay but deliver in order (link option `fifo`). If
//              messages are reordered, a node may compare its id with one from another round. The
//              greatest id still wins, but the rounds then depend on the delays as well as on the
//              order of the ids.
// Cost:        For n >= 2 nodes, each round takes exactly 2n Election messages. There are at most
//              floor(lg n) + 1 rounds, because at most half of the active nodes can be local
//              maxima. Elected adds n messages, so the total is at most 2n floor(lg n) + 3n.
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/franklin/
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "electionlab/core/id_list.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& franklin_display();

struct Franklin {
    using Options = TwoWayRingOptions;

    // --- messages ---
    /// Carries the id of an active node (one that may still win) to the next active node.
    struct Election {
        NodeId id = no_node;
        /// The direction in which the message travels. The receiver cannot infer the direction from
        /// the sender, because in a ring of two nodes both neighbours are the same node.
        bool clockwise = false;
        EL_FIELDS(Election, id, clockwise)
    };
    /// Announces the winner. The message circles the ring once, clockwise, and stops at the winner.
    struct Elected {
        NodeId leader = no_node;
        EL_FIELDS(Elected, leader)
    };
    using Message = std::variant<Election, Elected>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        NodeId successor = no_node;    ///< the next node clockwise
        NodeId predecessor = no_node;  ///< the next node counterclockwise
        RingPart part = RingPart::asleep;
        std::int64_t round = 0;  ///< the current round, counted from 1
        /// The ids that came from the predecessor and have not been compared yet, oldest first.
        IdList from_predecessor;
        IdList from_successor;
        NodeId leader = no_node;
        EL_FIELDS(Memory, successor, predecessor, part, round, from_predecessor, from_successor,
                  leader)
    };
    using State = electionlab::State<Franklin>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx) {
        return ring_view(ctx.self, s.memory.leader, s.memory.part == RingPart::active);
    }
    static About about();
    static Facts facts(const Options& options, NodeId) {
        return {.usual_leader = UsualLeader::highest, .drawn_option = options.drawn_option()};
    }
    static constexpr auto display = franklin_display;
    static Topology topology(const Options& options, NodeId members) {
        return Topology::ring(options.clockwise(), members, /*directed=*/false);
    }
    static std::vector<Property<Franklin>> properties() { return {greatest_id_wins<Franklin>()}; }

 private:
    static void on(State& s, const Context& ctx, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, const Elected& m, Effects& effects);

    static void find_neighbours(State& s, const Context& ctx);
    static void next_round(State& s, const Context& ctx, Effects& effects);
    static void compare(State& s, const Context& ctx, Effects& effects);
    static void become_passive(State& s, Effects& effects);
    static void forward(const State& s, const Election& m, Effects& effects);
    static void win(State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
