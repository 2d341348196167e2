// Chang and Roberts' election: a node forwards only ids greater than its own, so only the greatest
// id travels all the way around the ring. The node with that id becomes leader.
//
// Source:      E. Chang and R. Roberts, "An Improved Algorithm for Decentralized Extrema-Finding
//              in Circular Configurations of Processes", CACM 22(5), 1979, pages 281-283; in the
//              form of G. Coulouris et al., Distributed Systems, section 15.3 (5th ed.).
// Modelled:    The ring is unidirectional, and the ids may be in any order. Any set of nodes may
//              start the election. A node discards ids smaller than its own. The winner announces
//              itself with a separate message that circles the ring once.
// Left out:    Failure detection. The only election runs at startup, so a leader's crash goes
//              unnoticed.
// Deviations:  None known. As in the textbook, a node that did not start the election replaces the
//              first smaller id that it receives with its own id. If the node has already forwarded
//              a greater id, it never sends its own.
// Assumptions: No message is lost, no node crashes, and all nodes are up before the first message
//              arrives. Messages may have any delay and order. If a crash or a lost message
//              destroys the greatest id, nobody is elected.
// Cost:        If all n >= 2 nodes start, the election takes at most n(n+1)/2 Election messages (if
//              the ids descend clockwise) and at least 2n-1 (if they ascend). The average over all
//              orders is n H_n = n (1 + 1/2 + ... + 1/n). If only one node starts, and it is d hops
//              before the greatest id, the election takes d + n. Elected adds n messages.
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/chang_roberts/
#pragma once

#include <variant>

#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& chang_roberts_display();

struct ChangRoberts {
    using Options = IdRingOptions;

    // --- messages ---
    /// Carries an id around the ring until a node with a greater id discards it.
    struct Election {
        NodeId id = no_node;
        EL_FIELDS(Election, id)
    };
    /// Announces the winner. The message circles the ring once and stops at the winner.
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
        NodeId successor = no_node;  ///< the next node clockwise, to which all messages go
        /// A node becomes active by sending its own id, and passive by forwarding a greater id. The
        /// textbook calls both a participant.
        RingPart part = RingPart::asleep;
        NodeId leader = no_node;
        EL_FIELDS(Memory, successor, part, leader)
    };
    using State = electionlab::State<ChangRoberts>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId) {
        return {.usual_leader = UsualLeader::highest, .drawn_option = options.drawn_option()};
    }
    static constexpr auto display = chang_roberts_display;
    static Topology topology(const Options& options, NodeId members) {
        return Topology::ring(options.clockwise(), members, /*directed=*/true);
    }

 private:
    static void on(State& s, const Context& ctx, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, const Elected& m, Effects& effects);

    static void send_own_id(State& s, const Context& ctx, Effects& effects);
    static void win(State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
