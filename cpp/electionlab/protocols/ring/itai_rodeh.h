// Itai and Rodeh's election for a ring of anonymous nodes. Each node draws a random id, and the
// node with the greatest id becomes leader. If several nodes tie for the greatest id, they draw
// again.
//
// Source:      A. Itai and M. Rodeh, "Symmetry Breaking in Distributive Networks", FOCS 1981, pages
//              150-158, and Information and Computation 88(1), 1990, pages 60-87; in the form of W.
//              Fokkink and J. Pang, "Simplifying Itai-Rodeh Leader Election for Anonymous Rings",
//              ENTCS 128(6), 2005, pages 53-68, where a message carries an id, a round number, a
//              hop count and a bit.
// Modelled:    The ring is unidirectional, and its size is known. In each round, nodes discard
//              smaller ids as in Chang and Roberts' election. A bit in the message shows whether
//              another node drew the same id. The winner's announcement circles the ring once.
// Left out:    Failure detection. The only election runs at startup, so a leader's crash goes
//              unnoticed.
// Deviations:  If a message reaches a node that has not joined the election, the node joins before
//              it handles the message.
//              Nodes have no names, so the announcement counts hops to tell each node where the
//              leader is. `view` converts this position to a node number for display.
//              Node numbers are used only to arrange the ring (`order`), and the algorithm never
//              reads them.
// Assumptions: No message is lost or duplicated, no node crashes, and all nodes are up before the
//              first message arrives. Messages may have any delay and order. The ring's size is
//              known, and several nodes may lead if `ring_size` is too small. With only one
//              possible id nobody ever leads, because no deterministic algorithm can elect one of
//              several identical nodes (Angluin, STOC 1980).
// Cost:        The election ends with probability 1, but its duration is unbounded. On average it
//              takes O(n log n) Election messages, and Elected adds n.
//              With n = 2 and equal delays, r rounds take exactly 3 + 4 (r - 1) Election messages.
//              With K possible ids, the average is then 3 + 4 / (K - 1).
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/itai_rodeh/
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& itai_rodeh_display();

struct ItaiRodehOptions : IdRingOptions {
    std::int64_t ids = 0;
    std::int64_t ring_size = 0;

    static constexpr std::array cluster_wide{"ids", "shuffle"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("order", self.order,
               "The nodes in clockwise order, each exactly once. If empty, they ascend from 1. "
               "Messages travel clockwise only.");
        option("initiators", self.initiators,
               "Nodes that start an election on startup; all nodes if empty. The others join when "
               "a message reaches them.");
        option(
            "ids", self.ids,
            "Ids are drawn from 1 to this number; at most 10^9. With 0, the ring's size is used.");
        option(
            "ring_size", self.ring_size,
            "The ring size that the nodes assume; at most 10^9. With 0, they know the true size.");
        option("shuffle", self.shuffle, Shuffle::doc);
    }
    void validate(NodeId nodes) const;

    [[nodiscard]] std::int64_t known_size(NodeId members) const {
        return ring_size == 0 ? members : ring_size;
    }
    [[nodiscard]] std::int64_t greatest_id(NodeId members) const {
        return ids == 0 ? known_size(members) : ids;
    }
    /// Returns the node that is `hops` steps counterclockwise from `node`.
    [[nodiscard]] NodeId before(NodeId node, std::int64_t hops, NodeId members) const;
    /// Returns the number of clockwise hops from `from` to `to`.
    [[nodiscard]] std::int64_t hops_between(NodeId from, NodeId to, NodeId members) const;
};

struct ItaiRodeh {
    using Options = ItaiRodehOptions;
    static constexpr bool draws = true;

    // --- messages ---
    /// Carries the random id that a node drew in round `round`. The message travels around the ring
    /// and back to that node, unless a node with a greater id discards it.
    struct Election {
        std::int64_t round = 0;
        std::int64_t id = 0;
        std::int64_t hops = 0;  ///< the hops travelled so far, including the current one
        /// True until the message passes another node that drew the same id in the same round.
        bool unique = false;
        EL_FIELDS(Election, round, id, hops, unique)
    };
    /// Announces the winner, which is `hops` steps counterclockwise from the receiver. The message
    /// circles the ring once.
    struct Elected {
        std::int64_t hops = 0;
        EL_FIELDS(Elected, hops)
    };
    using Message = std::variant<Election, Elected>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    struct Memory {
        NodeId successor = no_node;  ///< the next node clockwise, to which all messages go
        RingPart part = RingPart::asleep;
        std::int64_t round = 0;   ///< the current round, counted from 1
        std::int64_t id = 0;      ///< the random id drawn for this round
        std::uint64_t drawn = 0;  ///< how many random numbers the node has used
        /// The distance to the leader in counterclockwise hops, or -1 if the leader is unknown.
        std::int64_t leader_hops = -1;
        EL_FIELDS(Memory, successor, part, round, id, drawn, leader_hops)
    };
    using State = electionlab::State<ItaiRodeh>;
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
        return {.usual_leader = UsualLeader::any, .drawn_option = options.drawn_option()};
    }
    static constexpr auto display = itai_rodeh_display;
    static Topology topology(const Options& options, NodeId members) {
        return Topology::ring(options.clockwise(), members, /*directed=*/true);
    }
    static std::uint64_t drawn(const State& s) { return s.memory.drawn; }
    static std::int64_t draw_range(const Options& options, NodeId members) {
        return options.greatest_id(members);
    }
    static std::vector<Property<ItaiRodeh>> properties();

 private:
    static void on(State& s, const Context& ctx, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, const Elected& m, Effects& effects);

    static void next_round(State& s, const Context& ctx, Effects& effects);
    static void win(State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
