// Hirschberg and Sinclair's election: a node probes further and further around the ring, in both
// directions, to find out whether any node has a greater id.
//
// Source:      D. S. Hirschberg and J. B. Sinclair, "Decentralized Extrema-Finding in Circular
//              Configurations of Processors", CACM 23(11), 1980, pages 627-628; the winner's
//              announcement as in Chang and Roberts' (see chang_roberts.h).
// Modelled:    The ring is bidirectional, and the ids may be in any order. Any set of nodes may
//              start the election. A node's probes travel 1, 2, 4, ... hops. The first node with a
//              greater id refuses a probe. If there is no such node, the last node reached approves
//              the probe. A node wins if its probe travels all the way around.
// Left out:    Failure detection. The only election runs at startup, so a leader's crash goes
//              unnoticed.
// Deviations:  If a message reaches a node that has not joined the election, the node joins before
//              it handles the message. The greatest id therefore wins no matter which nodes start.
// Assumptions: No message is lost or duplicated, no node crashes, and all nodes are up before the
//              first message arrives. Messages may have any delay and order. The number of nodes
//              need not be known.
// Cost:        For n >= 2 nodes, there are at most 1 + ceil(lg n) phases. Each phase takes fewer
//              than 8n probes and replies, so the total is at most 8n (1 + ceil(lg n)) messages.
//              The announcement adds n messages.
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/hirschberg_sinclair/
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& hirschberg_sinclair_display();

struct HirschbergSinclair {
    using Options = TwoWayRingOptions;

    // --- messages ---
    /// A probe that carries a candidate's id up to `reach` hops around the ring. It finds out
    /// whether any node on the way has a greater id.
    struct Election {
        NodeId id = no_node;
        std::int64_t hops = 0;  ///< the hops travelled so far, including the current one
        std::int64_t reach = 0;
        /// The direction in which the probe travels. The receiver cannot infer the direction from
        /// the sender, because in a ring of two nodes both neighbours are the same node.
        bool clockwise = false;
        EL_FIELDS(Election, id, hops, reach, clockwise)
    };
    /// The answer to a probe. The answer travels back to node `id`, which started the probe. `ok`
    /// is true if no node that the probe visited has a greater id.
    struct Reply {
        NodeId id = no_node;
        bool ok = false;
        bool clockwise = false;  ///< the reply's direction, which is opposite to the probe's
        EL_FIELDS(Reply, id, ok, clockwise)
    };
    /// Announces the winner. The message circles the ring once, clockwise, and stops at the winner.
    struct Elected {
        NodeId leader = no_node;
        EL_FIELDS(Elected, leader)
    };
    using Message = std::variant<Election, Reply, Elected>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        NodeId successor = no_node;    ///< the next node clockwise
        NodeId predecessor = no_node;  ///< the next node counterclockwise
        RingPart part = RingPart::asleep;
        std::int64_t reach = 0;  ///< how many hops the current probes travel: 1, 2, 4, ...
        bool ok_before = false;  ///< whether the counterclockwise probe met no greater id
        /// true if the clockwise probe returned without meeting a greater id
        bool ok_after = false;
        NodeId leader = no_node;
        EL_FIELDS(Memory, successor, predecessor, part, reach, ok_before, ok_after, leader)
    };
    using State = electionlab::State<HirschbergSinclair>;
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
    static constexpr auto display = hirschberg_sinclair_display;
    static Topology topology(const Options& options, NodeId members) {
        return Topology::ring(options.clockwise(), members, /*directed=*/false);
    }
    static std::vector<Property<HirschbergSinclair>> properties() {
        return {greatest_id_wins<HirschbergSinclair>()};
    }

 private:
    static void on(State& s, const Context& ctx, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, const Reply& m, Effects& effects);
    static void on(State& s, const Context& ctx, const Elected& m, Effects& effects);

    static void find_neighbours(State& s, const Context& ctx);
    static void send_probes(State& s, const Context& ctx, std::int64_t reach, Effects& effects);
    static void win(State& s, const Context& ctx, Effects& effects);
    static NodeId next(const State& s, bool clockwise) {
        return clockwise ? s.memory.successor : s.memory.predecessor;
    }
};

}  // namespace electionlab
