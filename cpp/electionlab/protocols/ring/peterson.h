// Two elections for a unidirectional ring. One is by Peterson, and the other is by Dolev, Klawe and
// Rodeh. Both adapt Franklin's election. The nodes that still compete are called active. In each
// phase, an active node compares three ids: its own, and those of the two active nodes before it.
// If the middle id is the greatest, the node adopts that id. Otherwise the node drops out.
//
// Source:      G. L. Peterson, "An O(n log n) Unidirectional Algorithm for the Circular Extrema
//              Problem", ACM TOPLAS 4(4), 1982, pages 758-762; D. Dolev, M. Klawe and M. Rodeh, "An
//              O(n log n) Unidirectional Distributed Algorithm for Extrema Finding in a Circle",
//              Journal of Algorithms 3(3), 1982, pages 245-260: its first algorithm. Neither paper
//              was available in full, so the rules are based on their widely known content.
// Modelled:    Both algorithms, which were found independently, and Peterson's improved one (see
//              `PetersonVariant`). The ids may be in any order, and any set of nodes may start the
//              election. The winner's announcement circles the ring once.
// Left out:    Dolev, Klawe and Rodeh's refinements that need 1.5 and 1.356 n lg n messages.
//              Failure detection. The only election runs at startup, so a leader's crash goes
//              unnoticed.
// Deviations:  If a message reaches a node that has not joined the election, the node joins before
//              it handles the message. The greatest id therefore wins no matter which nodes start.
//              Peterson's improved variant is reconstructed from its idea and its message bound. We
//              chose the order of its two rules, and made it end like Dolev, Klawe and Rodeh's
//              algorithm.
// Assumptions: No message is lost, no node crashes, and all nodes are up before the first message
//              arrives. Links may have any delay but deliver in order (link option `fifo`), because
//              only their order distinguishes the two messages of a phase. If they are reordered,
//              all nodes may give up while ids circulate forever, or a node without the greatest id
//              may lead.
// Cost:        docs/protocols/peterson.md derives these bounds on Election for n >= 2 nodes.
//              peterson, dolev_klawe_rodeh: at most 2n floor(lg n) + n. At most floor(lg n) phases
//              have two or more active nodes and cost 2n each. The last costs at most n (exactly n
//              for dolev_klawe_rodeh).
//              peterson_improved: about 1.44 n lg n. There are at most p phases of exactly n
//              messages, where p is the greatest number with Fibonacci(p + 1) <= n.
//              Elected adds n.
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/peterson/
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& peterson_display();

enum class PetersonVariant : std::uint8_t {
    /// Peterson's basic algorithm. A competing node sends two messages per phase. The second
    /// message carries the greater of two ids: the node's current id, and the id of the previous
    /// competing node. A node wins when its own id returns to it.
    peterson,
    /// Peterson's improved algorithm. Each phase has one message, so a node compares its id with
    /// that of one neighbour only.
    peterson_improved,
    /// Dolev, Klawe and Rodeh's algorithm. In the second message of each phase, the sender passes
    /// on the id of the previous competing node. The last competing node announces the winner.
    dolev_klawe_rodeh,
};

struct PetersonOptions : IdRingOptions {
    PetersonVariant variant = PetersonVariant::peterson;

    static constexpr std::array cluster_wide{"shuffle", "variant"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        IdRingOptions::describe(self, option);
        option("variant", self.variant,
               "Which algorithm runs. Peterson's and Dolev, Klawe and Rodeh's send two messages "
               "per phase, and the improved one sends one.");
    }
};

struct Peterson {
    using Options = PetersonOptions;

    // --- messages ---
    /// Carries an id around the ring to the next node that is still competing.
    struct Election {
        NodeId id = no_node;
        EL_FIELDS(Election, id)
    };
    /// Announces the winner. The message circles the ring once and stops at the node that first
    /// sent it.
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
        RingPart part = RingPart::asleep;
        std::int64_t phase = 0;  ///< the current phase, counted from 1
        /// The id that this node currently competes with. The node starts with its own id, and may
        /// adopt another node's id in each phase.
        NodeId temporary_id = no_node;
        /// The id of the nearest counterclockwise node that still competes. It is `no_node` until
        /// the first message of this phase has arrived.
        NodeId neighbour_id = no_node;
        bool announced = false;  ///< whether this node has started the announcement of the winner
        NodeId leader = no_node;
        EL_FIELDS(Memory, successor, part, phase, temporary_id, neighbour_id, announced, leader)
    };
    using State = electionlab::State<Peterson>;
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
    static constexpr auto display = peterson_display;
    static Topology topology(const Options& options, NodeId members) {
        return Topology::ring(options.clockwise(), members, /*directed=*/true);
    }
    static std::vector<Property<Peterson>> properties() { return {greatest_id_wins<Peterson>()}; }

 private:
    static void on(State& s, const Context& ctx, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, const Elected& m, Effects& effects);

    static void begin(State& s, const Context& ctx, Effects& effects);
    static void on_first_message(State& s, const Context& ctx, NodeId id, Effects& effects);
    static void on_second_message(State& s, NodeId id, Effects& effects);
    static void on_single_message(State& s, NodeId id, Effects& effects);
    static void next_phase(State& s, NodeId id, Effects& effects);
    static void become_passive(State& s, Effects& effects);
    static void announce(State& s, const Context& ctx, NodeId leader, Effects& effects);
};

}  // namespace electionlab
