// The rules of Omega, with the numbers that they have in docs/protocols/omega.md. The messages, the
// state and the options are in omega.h.
#include "electionlab/protocols/eventual/omega.h"

#include <algorithm>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. A node that considers itself leader sends Alive to all others.
void Omega::send_alive(State& s, const Context& ctx, Effects& effects) {
    effects.broadcast(Alive{s.disk.accusations, s.memory.phase});
    effects.set_timer(Timer::alive, TimerSpec::fixed(ctx.options.heartbeat_interval));
}

// Rule 2. A peer is active until its next Alive is late. Then the node accuses it.
void Omega::on(State& s, const Context& ctx, NodeId from, const Alive& m, Effects& effects) {
    Peer& peer = s.memory.peers.at(from - 1);
    const auto leading = rank_of(s, ctx, s.memory.leader);
    if (m.accusations < peer.accusations) {
        effects.note(
            "[sends_reminder] knows of {count} accusations against node {peer:node}, so it sends a "
            "reminder",
            peer.accusations, from);
        effects.send(from, Reminder{peer.accusations});
    }
    peer.accusations = std::max(peer.accusations, m.accusations);
    peer.phase = m.phase;
    peer.active = true;
    restart_timeout(s, ctx, from, effects);
    if (rank_of(s, ctx, from) < leading || rank_of(s, ctx, s.memory.leader) != leading) {
        update_leader(s, ctx, effects);
    }
}

void Omega::restart_timeout(State& s, const Context& ctx, NodeId peer, Effects& effects) {
    const Duration step = ctx.options.timeout_increment;
    const std::int64_t steps =
        std::min(s.memory.peers.at(peer - 1).expiries, longest_duration.ns / step.ns);
    effects.set_timer(Timer::silence, peer, TimerSpec::fixed(ctx.options.timeout + step * steps));
}

void Omega::on_timer(State& s, const Context& ctx, Timer timer, NodeId about, Effects& effects) {
    if (timer == Timer::alive) {
        return send_alive(s, ctx, effects);
    }
    effects.note("[accuses] has not heard from node {peer:node} in time, so it accuses that node",
                 about);
    Peer& peer = s.memory.peers.at(about - 1);
    peer.active = false;
    ++peer.expiries;
    effects.send(about, Accusation{peer.phase});
    update_leader(s, ctx, effects);
}

// Rule 3. Chooses the leader. The candidates are this node and the peers that it has heard from
// recently. The candidate with the fewest accusations wins, and the lowest id breaks ties.
void Omega::update_leader(State& s, const Context& ctx, Effects& effects) {
    auto [least, best] = rank_of(s, ctx, ctx.self);
    for (NodeId node = 1; node <= ctx.members; ++node) {
        const Peer& peer = s.memory.peers.at(node - 1);
        if (node != ctx.self && peer.active &&
            (peer.accusations < least || (peer.accusations == least && node < best))) {
            best = node;
            least = peer.accusations;
        }
    }
    if (best == s.memory.leader) {
        return;
    }
    const bool led = s.memory.leader == ctx.self;
    s.memory.leader = best;
    if (best == ctx.self) {
        effects.note(
            "[leads_as_best] has not heard from a better node recently, so it becomes leader");
        send_alive(s, ctx, effects);
    } else {
        effects.note(
            "[follows_least_accused] follows node {leader:node}, whose accusation count is {count}",
            best, least);
        if (led) {
            ++s.memory.phase;
            effects.cancel_timer(Timer::alive);
        }
    }
}

std::pair<std::int64_t, NodeId> Omega::rank_of(const State& s, const Context& ctx, NodeId node) {
    return {node == ctx.self ? s.disk.accusations : s.memory.peers.at(node - 1).accusations, node};
}

// Rule 4. Handles an accusation, which says that this node's heartbeat was late. The node ignores
// accusations from an earlier `phase`. It increments `phase` whenever it steps down voluntarily. It
// then stops its heartbeats, so its peers accuse it although it has not failed.
void Omega::on(State& s, const Context& ctx, NodeId from, const Accusation& m, Effects& effects) {
    if (m.phase != s.memory.phase) {
        effects.note(
            "[dismisses_accusation] stepped down voluntarily in phase {phase}, so the accusation "
            "from node {sender:node} does not count",
            m.phase, from);
        return;
    }
    effects.note("[is_accused] is accused by node {sender:node}", from);
    accept_count(s, ctx, s.disk.accusations + 1, effects);
}

void Omega::on(State& s, const Context& ctx, NodeId, const Reminder& m, Effects& effects) {
    accept_count(s, ctx, m.accusations, effects);
}

void Omega::accept_count(State& s, const Context& ctx, std::int64_t count, Effects& effects) {
    if (count > s.disk.accusations) {
        s.disk.accusations = count;
        effects.persist();
        update_leader(s, ctx, effects);
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

void Omega::on_start(State& s, const Context& ctx, Effects& effects) {
    s.memory.peers.resize(ctx.members);
    if (ctx.initial_leader != no_node) {
        for (NodeId lower = 1; lower < ctx.initial_leader; ++lower) {
            s.memory.peers.at(lower - 1).accusations = 1;
        }
        if (ctx.self < ctx.initial_leader) {
            s.disk.accusations = 1;
            effects.persist();
        }
        if (ctx.self != ctx.initial_leader) {
            s.memory.peers.at(ctx.initial_leader - 1).active = true;
            restart_timeout(s, ctx, ctx.initial_leader, effects);
        }
    }
    update_leader(s, ctx, effects);
}

void Omega::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.note("[restart_counts_as_accusation] has restarted and counts that as an accusation");
    s.memory.peers.resize(ctx.members);
    ++s.disk.accusations;
    effects.persist();
    update_leader(s, ctx, effects);
}

void Omega::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                       Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

// --- options and metadata ------------------------------------------------------------------------

void OmegaOptions::validate(NodeId) const {
    if (heartbeat_interval.ns <= 0) {
        invalid("heartbeat_interval_ms", show(heartbeat_interval.to_ms()), "must be above 0");
    }
    if (timeout.ns <= 0) {
        invalid("timeout_ms", show(timeout.to_ms()), "must be above 0");
    }
    if (timeout_increment.ns <= 0) {
        invalid("timeout_increment_ms", show(timeout_increment.to_ms()), "must be above 0");
    }
}

About Omega::about() {
    return {.name = "omega",
            .title = "Omega, communication-efficient",
            .source = "Aguilera, Delporte-Gallet, Fauconnier and Toueg, PODC 2004",
            .assumptions =
                "one live node whose messages become timely, fair lossy links, durable counts",
            .cost = "n-1 Alive per interval once stable, all from the leader",
            .weaknesses = "two leaders in a partition and while it settles; no epoch",
            .max_nodes = 1000,
            .summary = "Each node counts accusations. The node that was accused least leads."};
}

EL_SMALL Facts Omega::facts(const Options& options, NodeId) {
    return {.usual_leader = UsualLeader::lowest,
            .heartbeat_interval = options.heartbeat_interval,
            .streams_heartbeats = true,
            .time_scale = options.timeout,
            .detection_timer = "silence",
            .timeouts_grow = true,
            .deadlines = {.heartbeat = options.timeout}};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<Omega>, 1> Omega::invariants() {
    return {{{"accusations_never_decrease",
              [](const Observable<Omega>& before, const Observable<Omega>& after) {
                  return after.disk.accusations >= before.disk.accusations;
              }}}};
}

std::vector<Property<Omega>> Omega::properties() {
    return {
        {"nobody_leads_behind_an_active_better_one", [](const AllNodes<Omega>& nodes) {
             return nodes.every_member([&](NodeId node) {
                 const Memory& m = nodes.state(node).memory;
                 const std::int64_t own = nodes.state(node).disk.accusations;
                 for (NodeId other = 1; m.leader == node && other <= nodes.members(); ++other) {
                     const Peer& peer = m.peers.at(other - 1);
                     if (other != node && peer.active &&
                         (peer.accusations < own || (peer.accusations == own && other < node))) {
                         return false;
                     }
                 }
                 return true;
             });
         }}};
}

EL_PROTOCOL(omega, Omega)

}  // namespace electionlab
