// The rules of FloodMax, with the numbers that they have in docs/protocols/flood_max.md. The
// messages, the state and the options are in flood_max.h.
#include "electionlab/protocols/ring/flood_max.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <string>
#include <utility>

#include "electionlab/node/protocol_of.h"
#include "electionlab/protocols/ring/id_ring.h"

namespace electionlab {

// Rules 1 to 3. In each round, a node sends the highest id that it knows to its neighbours. After
// the last round, it follows that id. In the optimised variant, it sends only what is new.
void FloodMax::next_round(State& s, const Context& ctx, bool learned, Effects& effects) {
    ++s.memory.round;
    if (s.memory.round > s.memory.rounds) {
        s.memory.leader = s.memory.greatest;
        effects.note(
            "[decides_after_last_round] has finished all rounds and decides that node "
            "{leader:node} leads",
            s.memory.leader);
        return;
    }
    if (learned || ctx.options.variant == FloodVariant::plain) {
        effects.note("[starts_round] starts round {round} by sending id {id:node}", s.memory.round,
                     s.memory.greatest);
        for (const NodeId neighbour : s.memory.neighbours) {
            effects.send(neighbour, Greatest{s.memory.round, s.memory.greatest});
        }
    }
    if (ctx.options.variant == FloodVariant::optimised) {
        effects.set_timer(Timer::round, TimerSpec::fixed(ctx.options.round));
    }
}

void FloodMax::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                          Effects& effects) {
    const auto& m = std::get<Greatest>(message);
    if (s.memory.leader != no_node) {
        effects.note("[already_decided] has already decided, so it ignores id {id:node}", m.id);
        return;
    }
    const bool ahead = m.round > s.memory.round;
    effects.note(ahead ? Note("[hears_id_from_next_round] hears id {id:node} from node "
                              "{sender:node}, which is a round ahead",
                              m.id, from)
                       : Note("[hears_id] hears id {id:node} from node {sender:node}", m.id, from));
    Inbox& inbox = ahead ? s.memory.next : s.memory.now;
    ++inbox.messages;
    inbox.greatest = std::max(inbox.greatest, m.id);
    if (ctx.options.variant == FloodVariant::plain) {
        end_round(s, ctx, effects);
    }
}

// In the optimised variant, the timer ends a round. In the plain variant, a round ends when every
// neighbour's message has arrived.
void FloodMax::end_round(State& s, const Context& ctx, Effects& effects) {
    const bool counts = ctx.options.variant == FloodVariant::plain;
    const auto all = static_cast<std::int64_t>(s.memory.neighbours.size());
    if (counts && s.memory.now.messages < all) {
        return;
    }
    const bool learned = s.memory.now.greatest > s.memory.greatest;
    s.memory.greatest = std::max(s.memory.greatest, s.memory.now.greatest);
    s.memory.now = std::exchange(s.memory.next, Inbox{});
    next_round(s, ctx, learned, effects);
    // All messages of the next round may have arrived already, so check whether that round can end
    // too.
    if (counts && s.memory.leader == no_node) {
        end_round(s, ctx, effects);
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

void FloodMax::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader != no_node) {
        s.memory.leader = ctx.initial_leader;
        return;
    }
    begin(s, ctx, effects);
}

// Lynch's description of FloodMax does not cover crashes. A restarted node has lost its state, so
// it starts again from round 1.
void FloodMax::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.note("[restarts_without_state] has restarted with no state");
    begin(s, ctx, effects);
}

void FloodMax::on_timer(State& s, const Context& ctx, Timer, Effects& effects) {
    end_round(s, ctx, effects);
}

void FloodMax::begin(State& s, const Context& ctx, Effects& effects) {
    s.memory.neighbours = IdList(ctx.options.neighbours(ctx.self, ctx.members));
    s.memory.rounds = ctx.options.rounds(ctx.members);
    s.memory.greatest = ctx.self;
    next_round(s, ctx, true, effects);
}

View FloodMax::view(const State& s, const Context& ctx) {
    return ring_view(ctx.self, s.memory.leader, s.memory.greatest == ctx.self);
}

// --- options and metadata ------------------------------------------------------------------------

namespace {

/// Returns the length of the shortest path from node `from` to each node, counted in edges. An
/// unreachable node gets the value `nodes`, which is longer than any real path.
std::vector<NodeId> distances(const FloodMaxOptions& options, NodeId from, NodeId nodes) {
    std::vector<std::vector<NodeId>> adjacent(nodes + std::size_t{1});
    for (const Edge& edge : options.edges) {
        adjacent[edge.one].push_back(edge.other);
        adjacent[edge.other].push_back(edge.one);
    }
    std::vector<NodeId> distance(nodes + std::size_t{1}, nodes);
    std::vector<NodeId> reached{from};
    distance[from] = 0;
    for (std::size_t i = 0; i < reached.size(); ++i) {
        for (const NodeId node : adjacent[reached[i]]) {
            if (distance[node] == nodes) {
                distance[node] = distance[reached[i]] + 1;
                reached.push_back(node);
            }
        }
    }
    distance.erase(distance.begin());
    return distance;
}

/// Returns the number of columns in the grid. This is the option `columns`, unless that option is
/// 0. In that case, it is the width of the smallest square grid that holds all nodes.
NodeId grid_columns(const FloodMaxOptions& options, NodeId nodes) {
    NodeId columns = options.columns;
    if (columns == 0) {
        while (columns * columns < nodes) {
            ++columns;
        }
    }
    return columns;
}

std::string show_edge(const Edge& edge) {
    return "(" + std::to_string(edge.one) + ", " + std::to_string(edge.other) + ")";
}

void check_edges(const FloodMaxOptions& options, NodeId nodes) {
    std::set<std::pair<NodeId, NodeId>> seen;
    for (const Edge& edge : options.edges) {
        if (std::min(edge.one, edge.other) < 1 || std::max(edge.one, edge.other) > nodes) {
            invalid("edges", show_edge(edge),
                    "must be two different nodes from 1 to " + std::to_string(nodes));
        }
        if (edge.one == edge.other) {
            invalid("edges", show_edge(edge), "must not link a node to itself");
        }
        if (!seen.insert(std::minmax(edge.one, edge.other)).second) {
            invalid("edges", show_edge(edge), "must contain each pair only once");
        }
    }
    const auto reached = distances(options, 1, nodes);
    const auto lost = std::ranges::count(reached, nodes);
    if (nodes > 1 && lost > 0) {
        invalid("edges", std::to_string(options.edges.size()) + " of them",
                "must connect all nodes, but the lowest node has no path to " +
                    std::to_string(lost) + " of the others");
    }
}

}  // namespace

void FloodMaxOptions::validate(NodeId nodes) const {
    check_order(order, nodes);
    if (topology == GraphShape::edges) {
        check_edges(*this, nodes);
        if (!order.empty()) {
            invalid("order", show(to_value(order)), "must be empty with topology='edges'");
        }
    } else if (!edges.empty()) {
        invalid("edges", std::to_string(edges.size()) + " of them",
                "must be empty without topology='edges'");
    }
    if (columns > (topology == GraphShape::grid ? nodes : 0)) {
        invalid("columns", std::to_string(columns),
                topology == GraphShape::grid ? "must be at most " + std::to_string(nodes)
                                             : "must be 0 without topology='grid'");
    }
    if (round.ns <= 0) {
        invalid("round_ms", show(round.to_ms()), "must be above 0");
    }
}

std::vector<NodeId> FloodMaxOptions::neighbours(NodeId node, NodeId members) const {
    std::vector<NodeId> found;
    if (topology == GraphShape::edges) {
        for (const Edge& edge : edges) {
            if (edge.one == node || edge.other == node) {
                found.push_back(edge.one == node ? edge.other : edge.one);
            }
        }
        std::ranges::sort(found);
        return found;
    }
    const auto id_at = [&](NodeId place) { return order.empty() ? place + 1 : order[place]; };
    const NodeId place = order.empty()
                             ? node - 1
                             : static_cast<NodeId>(std::ranges::find(order, node) - order.begin());
    const NodeId columns_used =
        topology == GraphShape::grid ? grid_columns(*this, members) : members;
    const auto is_adjacent = [&](NodeId other) {
        const NodeId low = std::min(place, other), high = std::max(place, other);
        switch (topology) {
            case GraphShape::ring:
                return high - low == 1 || (low == 0 && high == members - 1);
            case GraphShape::star:
                return low == 0;
            case GraphShape::complete:
                return true;
            default:
                // This case covers both the grid and the line, because a line is a grid of one row.
                return high - low == columns_used || (high - low == 1 && high % columns_used != 0);
        }
    };
    for (NodeId other = 0; other < members; ++other) {
        if (other != place && is_adjacent(other)) {
            found.push_back(id_at(other));
        }
    }
    std::ranges::sort(found);
    return found;
}

NodeId FloodMaxOptions::rounds(NodeId members) const {
    if (members == 1) {
        return 0;
    }
    if (diameter != 0 || true_diameter != 0) {
        return diameter != 0 ? diameter : true_diameter;
    }
    switch (topology) {
        case GraphShape::ring:
            return members / 2;
        case GraphShape::line:
            return members - 1;
        case GraphShape::star:
            return members == 2 ? 1 : 2;
        case GraphShape::complete:
            return 1;
        case GraphShape::grid: {
            // A grid's diameter is the distance between its opposite corners.
            const NodeId width = std::min(grid_columns(*this, members), members);
            return width - 1 + (members - 1) / width;
        }
        default: {
            NodeId greatest = 0;
            for (NodeId node = 1; node <= members; ++node) {
                greatest = std::max(greatest, std::ranges::max(distances(*this, node, members)));
            }
            return greatest;
        }
    }
}

About FloodMax::about() {
    return {.name = "flood_max",
            .title = "FloodMax: the greatest id floods a graph, round by round",
            .source = "Lynch, Distributed Algorithms, 1996, section 4.1",
            .assumptions =
                "a connected graph of known diameter, no message is lost or duplicated, no node "
                "crashes; optimised: all nodes start together and delays are shorter than a round",
            .cost = "diameter x 2 edges; optimised: at most that",
            .weaknesses =
                "several leaders if the diameter is underestimated or the optimised variant's "
                "rounds are too short; a leader's crash goes unnoticed; no epoch",
            .fails_over = false,
            .summary = "In each round, every node passes on the highest id that it knows."};
}

EL_SMALL Facts FloodMax::facts(const Options& options, NodeId nodes) {
    return {.usual_leader = UsualLeader::highest,
            .time_scale = options.round,
            .election_time = capped_product(options.round, std::max(nodes, options.diameter))};
}

EL_SMALL Topology FloodMax::topology(const Options& options, NodeId members) {
    if (options.topology == GraphShape::complete) {
        return {.order = options.order};
    }
    std::vector<std::pair<NodeId, NodeId>> edges;
    for (NodeId node = 1; node <= members; ++node) {
        for (const NodeId neighbour : options.neighbours(node, members)) {
            if (node < neighbour) {
                edges.emplace_back(node, neighbour);
            }
        }
    }
    return {.order = options.order, .edges = std::move(edges)};
}

// --- properties ----------------------------------------------------------------------------------

std::vector<Property<FloodMax>> FloodMax::properties() {
    return {{"greatest_id_wins", [](const AllNodes<FloodMax>& nodes) {
                 return nodes.every_member([&](NodeId node) {
                     const Memory& memory = nodes.state(node).memory;
                     return memory.round == 0 || memory.leader != node || node == nodes.members();
                 });
             }}};
}

EL_PROTOCOL(flood_max, FloodMax)

}  // namespace electionlab
