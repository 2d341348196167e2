// Le Lann's election: every id travels all the way around the ring, so every node learns the
// greatest id. The node with that id becomes leader.
//
// Source:      G. Le Lann, "Distributed Systems - Towards a Formal Approach", Information
//              Processing 77 (IFIP Congress), 1977, pages 155-160; as the textbooks tell it (G.
//              Tel, Introduction to Distributed Algorithms, section 7.2).
// Modelled:    The ring is unidirectional, and the ids may be in any order. Any set of nodes may
//              start the election. Each node sends its own id, and records and forwards the other
//              ids. A node removes its own id from the ring when that id returns.
// Left out:    The token whose loss starts the election. Failure detection. The only election runs
//              at startup, so a leader's crash goes unnoticed.
// Deviations:  A node that receives an id before it has joined the election first sends its own id.
//              All nodes therefore see all ids and decide, no matter which nodes start. In Tel's
//              version only the initiators send ids, and the other nodes never learn that the
//              election is over.
//              In the source, links deliver in order, so a node's own id returns last and the node
//              decides at that moment. Here messages may be reordered (link option `fifo`), so a
//              node knows n and decides when it has seen all n ids, including its own.
//              The node with the greatest id leads.
// Assumptions: No message is lost, no node crashes, and all nodes are up before the first message
//              arrives. Messages may have any delay. If an id is lost, the nodes that it did not
//              reach wait forever.
// Cost:        Exactly n^2 messages for n >= 2, in every order and for every set of initiators.
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/le_lann/
#pragma once

#include <variant>

#include "electionlab/core/id_list.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& le_lann_display();

struct LeLann {
    using Options = IdRingOptions;

    // --- messages ---
    /// An id that travels around the ring.
    struct Election {
        NodeId id = no_node;
        EL_FIELDS(Election, id)
    };
    using Message = std::variant<Election>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        NodeId successor = no_node;  ///< the next node clockwise, to which all messages go
        bool began = false;          ///< whether the node has sent its own id
        /// The ids that the node has received so far. The node adds its own id only when that id
        /// comes back around the ring.
        IdList collected;
        NodeId leader = no_node;
        EL_FIELDS(Memory, successor, began, collected, leader)
    };
    using State = electionlab::State<LeLann>;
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
    static constexpr auto display = le_lann_display;
    static Topology topology(const Options& options, NodeId members) {
        return Topology::ring(options.clockwise(), members, /*directed=*/true);
    }

 private:
    static void send_own_id(State& s, const Context& ctx, Effects& effects);
    static void collect(State& s, const Context& ctx, NodeId id, Effects& effects);
};

}  // namespace electionlab
