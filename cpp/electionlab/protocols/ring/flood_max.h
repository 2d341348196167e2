// FloodMax: in each round, every node of a connected graph tells its neighbours the greatest id it
// knows. The number of rounds is the graph's diameter.
//
// Source:      N. A. Lynch, Distributed Algorithms, 1996, section 4.1 (FloodMax and OptFloodMax).
//              In OptFloodMax, a node sends an id only if it learned that id in the previous round.
// Modelled:    Both algorithms, as the variants `plain` and `optimised`. The graph is a ring, a
//              line, a star, a complete graph, a grid, or any list of edges.
// Left out:    One-way edges. Failure detection. The only election runs at startup, so a leader's
//              crash goes unnoticed.
// Deviations:  The source assumes synchronous rounds, whereas here each node counts its own rounds.
//              `plain` needs no clock and works with any delay, because a round ends when a message
//              has arrived from every neighbour.
//              With `optimised`, a node stays silent unless it has learned a greater id. Its
//              neighbours cannot wait for its message, so a timer ends each round after `round_ms`.
// Assumptions: No message is lost or duplicated, no node crashes, and the diameter or an upper
//              bound is known. `plain` needs all nodes to be up before the first message arrives,
//              and allows any delay and order. `optimised` needs all nodes to start together, all
//              clocks to run at the same rate, and delays that are shorter than a round. Otherwise
//              it may elect several leaders.
// Cost:        `plain` sends two messages per edge in each round, and `optimised` at most that
//              many. With `optimised`, a node of degree d sends d messages in the first round and
//              after each round in which it learns of a greater id.
// Weaknesses:  No failure detection, no second election; no epoch, hence no fencing token.
// Scenarios:   tests/scenarios/flood_max/
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

#include "electionlab/core/id_list.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& flood_max_display();

enum class FloodVariant : std::uint8_t { plain, optimised };

enum class GraphShape : std::uint8_t { ring, line, star, complete, grid, edges };

/// An undirected edge, which lets two nodes send to each other.
struct Edge {
    NodeId one = no_node;
    NodeId other = no_node;
    EL_FIELDS(Edge, one, other)
    static constexpr bool consists_of_nodes = true;
};

struct FloodMaxOptions {
    FloodVariant variant = FloodVariant::plain;
    GraphShape topology = GraphShape::ring;
    std::vector<Edge> edges;
    std::vector<NodeId> order;
    NodeId columns = 0;
    NodeId diameter = 0;
    Duration round = ms(20);

    static constexpr std::array cluster_wide{"variant", "topology", "columns", "round_ms"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("variant", self.variant,
               "Whether a node sends in every round, or only after it learns of a greater id.");
        option("topology", self.topology,
               "The shape of the graph. With 'edges', the option `edges` defines it.");
        option("edges", self.edges,
               "Pairs of neighbours, for topology='edges' only. Each pair appears once, and "
               "together they must connect all nodes.");
        option("order", self.order,
               "The ids along the ring or line, outward from a star's centre, or along a grid's "
               "rows. If empty, they ascend from 1.");
        option("columns", self.columns,
               "The number of columns in a grid, whose last row may be shorter. With 0, the grid "
               "is as square as possible.");
        option("diameter", self.diameter,
               "The diameter that the nodes assume, which is the number of rounds. With 0, they "
               "know the true diameter.");
        option("round_ms", self.round,
               "How long a round of variant='optimised' lasts. Should exceed every one-way delay.");
    }
    void validate(NodeId nodes) const;
    /// Computes the diameter once, so that the nodes need not each compute it.
    void prepare(NodeId nodes) { true_diameter = rounds(nodes); }

    /// Returns the neighbours of `node` in ascending order.
    [[nodiscard]] std::vector<NodeId> neighbours(NodeId node, NodeId members) const;
    /// Returns the number of rounds. This is the option `diameter`, or the graph's true diameter if
    /// the option is 0.
    [[nodiscard]] NodeId rounds(NodeId members) const;

    /// The graph's diameter as computed by `prepare`, or 0 before that call.
    NodeId true_diameter = 0;
};

struct FloodMax {
    using Options = FloodMaxOptions;

    // --- messages ---
    /// Tells a neighbour the greatest id that the sender knows at the start of round `round`.
    struct Greatest {
        std::int64_t round = 0;
        NodeId id = no_node;
        EL_FIELDS(Greatest, round, id)
    };
    using Message = std::variant<Greatest>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    /// A summary of the messages received in one round.
    struct Inbox {
        std::int64_t messages = 0;
        NodeId greatest = no_node;
        EL_FIELDS(Inbox, messages, greatest)
    };
    struct Memory {
        IdList neighbours;          ///< the nodes to which this node sends
        std::int64_t rounds = 0;    ///< the total number of rounds
        std::int64_t round = 0;     ///< the current round, counted from 1
        NodeId greatest = no_node;  ///< the greatest id known at the start of this round
        Inbox now;                  ///< A summary of the messages received for the current round.
        /// A summary of the messages from neighbours that are already in the next round.
        Inbox next;
        NodeId leader = no_node;
        EL_FIELDS(Memory, neighbours, rounds, round, greatest, now, next, leader)
    };
    using State = electionlab::State<FloodMax>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { round };

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = flood_max_display;
    static Topology topology(const Options& options, NodeId members);
    static std::vector<Property<FloodMax>> properties();

 private:
    static void begin(State& s, const Context& ctx, Effects& effects);
    static void next_round(State& s, const Context& ctx, bool learned, Effects& effects);
    static void end_round(State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
