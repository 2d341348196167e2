// The rules of SWIM, with the numbers that they have in docs/protocols/swim.md. The messages, the
// state and the options are in swim.h.
#include "electionlab/protocols/eventual/swim.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "electionlab/core/random.h"
#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rule 1. Ends a protocol period and probes the next node. The previously probed node becomes a
// suspect if it has not answered, either directly or through a proxy.
void Swim::probe_next(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    if (m.key == 0) {
        m.key = static_cast<std::int64_t>(
            mix64(static_cast<std::uint64_t>(ctx.clock.ns) ^ ctx.self * golden_gamma) | 1);
    }
    if (m.target != no_node && m.members.at(m.target - 1).status == Status::alive) {
        effects.note(
            "[suspects] suspects node {target:node}, which has not answered for a whole period",
            m.target);
        apply_update(s, ctx, {m.target, Status::suspect, m.members.at(m.target - 1).incarnation},
                     effects);
    }
    effects.set_timer(Timer::period, TimerSpec::fixed(ctx.options.period));
    m.target = next_target(s, ctx);
    ++m.probe;
    if (m.target != no_node) {
        effects.send(m.target, Ping{ctx.self, m.probe, gossip(s, ctx, m.target)});
        effects.set_timer(Timer::ack, TimerSpec::fixed(ctx.options.ping_timeout));
    }
}

// By default, a node probes its peers round-robin, and shuffles their order after each round. Two
// probes of the same peer are therefore less than two rounds apart (SWIM paper, section 4.3).
NodeId Swim::next_target(State& s, const Context& ctx) {
    Memory& m = s.memory;
    if (!ctx.options.round_robin && ctx.members > 1) {
        const auto other = static_cast<NodeId>(1 + draw(s, ctx.members - 1));
        return other < ctx.self ? other : other + 1;
    }
    if (m.next == m.order.size()) {
        m.order.clear();
        for (NodeId node = 1; node <= ctx.members; ++node) {
            if (node != ctx.self) {
                m.order.push_back(node);
            }
        }
        for (std::size_t left = m.order.size(); left > 1; --left) {
            std::swap(m.order[left - 1], m.order[draw(s, left)]);
        }
        m.next = 0;
    }
    return m.order.empty() ? no_node : m.order.at(m.next++);
}

void Swim::on(State& s, const Context& ctx, NodeId from, const Ping& m, Effects& effects) {
    effects.send(from, Ack{m.origin, ctx.self, m.probe, gossip(s, ctx, from)});
}

void Swim::ask_proxies(State& s, const Context& ctx, Effects& effects) {
    const Memory& m = s.memory;
    if (m.target == no_node || m.members.at(m.target - 1).status == Status::dead) {
        // Do not ask proxies to ping a node that is already declared dead. A dead node gets the
        // direct ping only to give it a chance to rejoin.
        return;
    }
    std::vector<NodeId> others;
    for (NodeId node = 1; node <= ctx.members; ++node) {
        if (node != ctx.self && node != m.target && m.members.at(node - 1).status != Status::dead) {
            others.push_back(node);
        }
    }
    const std::size_t asked = std::min<std::size_t>(ctx.options.proxies, others.size());
    effects.note(
        "[pings_indirectly] gets no answer from node {target:node}, so it asks {count} others to "
        "try",
        m.target, static_cast<std::int64_t>(asked));
    for (std::size_t i = 0; i < asked; ++i) {
        std::swap(others[i], others[i + draw(s, others.size() - i)]);
        effects.send(others[i], PingReq{m.target, m.probe, gossip(s, ctx, others[i])});
    }
}

void Swim::on(State& s, const Context& ctx, NodeId from, const PingReq& m, Effects& effects) {
    if (m.target == no_node || m.target == ctx.self) {
        return;
    }
    effects.note("[pings_on_behalf] pings node {target:node} on behalf of node {origin:node}",
                 m.target, from);
    effects.send(m.target, Ping{from, m.probe, gossip(s, ctx, m.target)});
}

void Swim::on(State& s, const Context& ctx, NodeId, const Ack& m, Effects& effects) {
    if (m.origin == no_node) {
        return;
    }
    if (m.origin != ctx.self) {
        effects.note("[reports_alive] tells node {origin:node} that node {target:node} is alive",
                     m.origin, m.target);
        effects.send(m.origin, Ack{m.origin, m.target, m.probe, gossip(s, ctx, m.origin)});
    } else if (m.probe == s.memory.probe && m.target == s.memory.target) {
        s.memory.target = no_node;
        effects.cancel_timer(Timer::ack);
    }
}

std::size_t Swim::draw(State& s, std::size_t below) {
    const RandomStream stream{static_cast<std::uint64_t>(s.memory.key)};
    return uniform_index(stream.word(static_cast<std::uint64_t>(s.memory.draws++)), below);
}

// Rule 2. A suspect is declared dead unless it refutes the suspicion in time.
void Swim::apply_update(State& s, const Context& ctx, const Update& news, Effects& effects) {
    Member& member = s.memory.members.at(news.member - 1);
    if (news.member == ctx.self) {
        return refute(s, ctx, news, effects);
    }
    if (!overrides(news, member.status, member.incarnation)) {
        return;
    }
    if (news.status == Status::suspect && ctx.options.suspicion_timeout.ns > 0) {
        effects.set_timer(Timer::suspicion, news.member,
                          TimerSpec::fixed(ctx.options.suspicion_timeout));
    } else if (member.status == Status::suspect) {
        effects.cancel_timer(Timer::suspicion, news.member);
    }
    member = {news.status, news.incarnation};
    if (news.status == Status::suspect && ctx.options.suspicion_timeout.ns == 0) {
        member.status = Status::dead;
    }
    queue_update(s, {news.member, member.status, member.incarnation});
    choose_leader(s, ctx);
}

// An update with a higher incarnation number always overrides the known status. If the numbers are
// equal, `suspect` overrides `alive`, and `dead` overrides both.
bool Swim::overrides(const Update& news, Status known, std::int64_t incarnation) {
    switch (news.status) {
        case Status::alive:
            return news.incarnation > incarnation;
        case Status::suspect:
            return known == Status::alive ? news.incarnation >= incarnation
                                          : news.incarnation > incarnation;
        case Status::dead:
            return known == Status::dead ? news.incarnation > incarnation
                                         : news.incarnation >= incarnation;
    }
    return false;
}

// Handles an update about this node itself. If the update says that the node is suspected or dead,
// the node refutes it by announcing a higher incarnation number. No other node may raise that
// number.
void Swim::refute(State& s, const Context& ctx, const Update& news, Effects& effects) {
    if (news.status == Status::alive) {
        return;
    }
    // If the update is about an older incarnation, this node has already refuted it. Gossip the
    // refutation again, because the sender must have missed it.
    if (news.incarnation < s.disk.incarnation) {
        return queue_update(s, {ctx.self, Status::alive, s.disk.incarnation});
    }
    effects.note(
        "[refutes_suspicion] hears that it is suspected or declared dead, and refutes this with "
        "incarnation {incarnation}",
        news.incarnation + 1);
    s.disk.incarnation = news.incarnation + 1;
    effects.persist();
    s.memory.members.at(ctx.self - 1) = {Status::alive, s.disk.incarnation};
    queue_update(s, {ctx.self, Status::alive, s.disk.incarnation});
    choose_leader(s, ctx);
}

void Swim::on_timer(State& s, const Context& ctx, Timer timer, NodeId about, Effects& effects) {
    switch (timer) {
        case Timer::period:
            return probe_next(s, ctx, effects);
        case Timer::ack:
            return ask_proxies(s, ctx, effects);
        case Timer::suspicion: {
            const Member& member = s.memory.members.at(about - 1);
            effects.note(
                "[declares_dead] declares node {peer:node} dead because the suspicion was not "
                "refuted",
                about);
            return apply_update(s, ctx, {about, Status::dead, member.incarnation}, effects);
        }
    }
}

// Rule 3. Queues a membership update for gossip. The new update replaces any queued update about
// the same member.
void Swim::queue_update(State& s, const Update& news) {
    std::erase_if(s.memory.rumours,
                  [&](const Rumour& rumour) { return rumour.update.member == news.member; });
    s.memory.rumours.push_back({news, 0});
}

std::vector<Swim::Update> Swim::gossip(State& s, const Context& ctx, NodeId to) {
    std::vector<Update> updates;
    const Member& receiver = s.memory.members.at(to - 1);
    if (receiver.status != Status::alive) {
        updates.push_back({to, receiver.status, receiver.incarnation});
    }
    std::vector<Rumour>& rumours = s.memory.rumours;
    std::stable_sort(rumours.begin(), rumours.end(),
                     [](const Rumour& a, const Rumour& b) { return a.sent < b.sent; });
    std::size_t capacity = ctx.options.updates_per_message;
    for (Rumour& rumour : rumours) {
        const bool included = !updates.empty() && rumour.update == updates.front();
        if (capacity > 0 && !included) {
            updates.push_back(rumour.update);
            ++rumour.sent;
            --capacity;
        }
    }
    const std::uint32_t limit = sends_per_update(ctx.options, ctx.members);
    std::erase_if(rumours, [&](const Rumour& rumour) { return rumour.sent >= limit; });
    return updates;
}

std::uint32_t Swim::sends_per_update(const Options& options, NodeId members) {
    return options.retransmissions * static_cast<std::uint32_t>(std::bit_width(members));
}

void Swim::choose_leader(State& s, const Context& ctx) {
    s.memory.leader = ctx.self;
    for (NodeId node = ctx.members; node >= 1; --node) {
        if (s.memory.members.at(node - 1).status != Status::dead && node < s.memory.leader) {
            s.memory.leader = node;
        }
    }
    // If a run has an initial leader, every node with a lower id starts out marked as dead, even in
    // its own membership list. A node that is marked as dead must not choose itself. Until it
    // announces that it is alive, it follows the lowest member that is not dead.
    if (s.memory.members.at(ctx.self - 1).status == Status::dead) {
        for (NodeId node = 1; node <= ctx.members; ++node) {
            if (s.memory.members.at(node - 1).status != Status::dead) {
                s.memory.leader = node;
                return;
            }
        }
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

void Swim::on_start(State& s, const Context& ctx, Effects& effects) {
    s.memory.members.resize(ctx.members);
    // The live node with the lowest id leads. To make the initial leader that node, mark all nodes
    // with lower ids as dead.
    for (NodeId lower = 1; lower < ctx.initial_leader; ++lower) {
        s.memory.members.at(lower - 1).status = Status::dead;
    }
    choose_leader(s, ctx);
    effects.set_timer(Timer::period, TimerSpec{{}, ctx.options.period});
}

void Swim::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.note("[restarts_in_incarnation] has restarted in incarnation {incarnation}",
                 s.disk.incarnation + 1);
    ++s.disk.incarnation;
    effects.persist();
    s.memory.members.resize(ctx.members);
    s.memory.members.at(ctx.self - 1).incarnation = s.disk.incarnation;
    // Skip the probe numbers that the node may have used before the crash, so that it ignores late
    // answers to those probes.
    s.memory.probe = s.disk.incarnation * 1'000'000;
    queue_update(s, {ctx.self, Status::alive, s.disk.incarnation});
    choose_leader(s, ctx);
    effects.set_timer(Timer::period, TimerSpec{{}, ctx.options.period});
}

void Swim::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                      Effects& effects) {
    std::visit(
        [&](const auto& m) {
            for (const Update& news : m.updates) {
                // Skip an update that names no member. Such an update can occur in a message that a
                // script has injected.
                if (news.member != no_node) {
                    apply_update(s, ctx, news, effects);
                }
            }
            // This node may start out marked as dead, even in its own membership list. That happens
            // if its id is lower than the initial leader's. The node then announces that it is
            // alive when it receives its first message.
            if (s.memory.members.at(ctx.self - 1).status == Status::dead) {
                refute(s, ctx, {ctx.self, Status::dead, s.disk.incarnation}, effects);
            }
            on(s, ctx, from, m, effects);
        },
        message);
}

// --- options and metadata ------------------------------------------------------------------------

void SwimOptions::validate(NodeId) const {
    if (ping_timeout.ns <= 0) {
        invalid("ping_timeout_ms", show(ping_timeout.to_ms()), "must be above 0");
    }
    if (period.ns <= 0) {
        invalid("period_ms", show(period.to_ms()), "must be above 0");
    }
    if (proxies > 1000) {
        invalid("proxies", std::to_string(proxies), "must be from 0 to 1000");
    }
    if (retransmissions < 1 || retransmissions > 1000) {
        invalid("retransmissions", std::to_string(retransmissions), "must be from 1 to 1000");
    }
    if (updates_per_message < 1 || updates_per_message > 1000) {
        invalid("updates_per_message", std::to_string(updates_per_message),
                "must be from 1 to 1000");
    }
}

About Swim::about() {
    return {.name = "swim",
            .title = "SWIM membership, lowest member leads",
            .source = "Das, Gupta and Motivala, DSN 2002; the leader is an addition",
            .assumptions = "crash faults; most probes answered in time; durable incarnations",
            .cost = "2 messages per node and period, regardless of n; no message for an election",
            .weaknesses = "views differ for a while; two leaders in a partition; no epoch",
            .clock = "monotonic",
            .max_nodes = 1000,
            .summary = "Each node asks another whether it is alive. The lowest live node leads."};
}

EL_SMALL Facts Swim::facts(const Options& options, NodeId nodes) {
    // A node may probe every other node twice before it probes the leader again.
    return {.usual_leader = UsualLeader::lowest,
            .heartbeat_interval = options.period,
            .time_scale = options.period + options.suspicion_timeout,
            .election_time = capped_product(options.period, 2 * nodes),
            .timers_drift = true};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<Swim>, 1> Swim::invariants() {
    return {{{"incarnation_never_decreases",
              [](const Observable<Swim>& before, const Observable<Swim>& after) {
                  return after.disk.incarnation >= before.disk.incarnation;
              }}}};
}

std::vector<Property<Swim>> Swim::properties() {
    // No node may record a higher incarnation number for a peer than the peer's own number. The
    // check looks only at the node that handled the last event. The other nodes' records stay
    // valid, because a peer never lowers its own number (see `invariants`).
    return {{"incarnations_are_raised_by_their_owner_only", [](const AllNodes<Swim>& nodes) {
                 return nodes.every_member([&](NodeId node) {
                     const std::vector<Member>& known = nodes.state(node).memory.members;
                     return std::all_of(known.begin(), known.end(), [&](const Member& member) {
                         const auto other = static_cast<NodeId>(&member - known.data() + 1);
                         return member.incarnation == 0 ||
                                member.incarnation <= nodes.state(other).disk.incarnation;
                     });
                 });
             }}};
}

EL_PROTOCOL(swim, Swim)

}  // namespace electionlab
