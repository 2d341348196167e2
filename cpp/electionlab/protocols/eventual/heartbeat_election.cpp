// The rules of the heartbeat election, with the numbers that they have in
// docs/protocols/heartbeat_election.md. The messages, the state and the options are in
// heartbeat_election.h.
#include "electionlab/protocols/eventual/heartbeat_election.h"

#include <algorithm>
#include <cstddef>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

namespace {

// The detector NFD-S (Chen, Toueg and Aguilera) needs synchronised clocks, so it uses the wall
// clock. The other detectors only measure intervals, so they use the monotonic clock.
Instant clock_of(const HeartbeatElection::Context& ctx) {
    return ctx.options.detector == DetectorKind::nfd_s ? ctx.wall_clock() : ctx.clock;
}

}  // namespace

// Rule 1. A node sends heartbeat number i when its clock shows i intervals.
void HeartbeatElection::schedule_heartbeat(State& s, const Context& ctx, Effects& effects) {
    const Duration interval = ctx.options.heartbeat_interval;
    NextBeat next = next_beat(interval, clock_of(ctx), s.memory.beats);
    // Heartbeat number i is due at time i * `interval`. If the timer keeps firing early, the
    // heartbeat numbers get ahead of the clock. The node would then wait a long time for its next
    // heartbeat. To avoid this wait, it recomputes the number from its clock. It does so only for
    // the `fixed` and `phi` detectors, because they ignore heartbeat numbers.
    const DetectorKind kind = ctx.options.detector;
    if ((kind == DetectorKind::fixed || kind == DetectorKind::phi) && next.wait > interval * 2) {
        next = next_beat(interval, clock_of(ctx), INT64_MIN / 2);
    }
    s.memory.beats = next.number;
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(next.wait));
}

// Rule 2. Each heartbeat sets the deadline for the next. A peer that misses it is suspected.
void HeartbeatElection::on_message(State& s, const Context& ctx, NodeId from,
                                   const Message& message, Effects& effects) {
    PeerWatch& peer = s.memory.watch.at(from - 1);
    const bool was_suspected = peer.suspected;
    const std::int64_t number = std::get<Heartbeat>(message).number;
    const auto time_left = peer.heard(ctx.options, number, clock_of(ctx));
    if (!time_left) {
        effects.note(
            "[heartbeat_too_late] receives heartbeat {number} from node {sender:node} too late for "
            "it to count",
            number, from);
        return;
    }
    effects.set_timer(Timer::suspect, from, TimerSpec::fixed(*time_left));
    if (was_suspected) {
        effects.note("[trusts_again] hears from node {sender:node} and trusts it again", from);
        choose_leader(s, ctx);
    }
}

void HeartbeatElection::on_timer(State& s, const Context& ctx, Timer timer, NodeId about,
                                 Effects& effects) {
    if (timer == Timer::heartbeat) {
        // Choose the leader again before sending the heartbeat. Every node first follows the
        // configured initial leader. If this node has a better id than that leader, this call lets
        // it take over at its first heartbeat.
        choose_leader(s, ctx);
        effects.broadcast(Heartbeat{s.memory.beats});
        return schedule_heartbeat(s, ctx, effects);
    }
    effects.note(
        "[heartbeat_times_out] suspects node {peer:node} because no heartbeat arrived in time",
        about);
    s.memory.watch.at(about - 1).suspect();
    choose_leader(s, ctx);
}

// Rules 3 and 4. A node follows the best node that it does not suspect. With `pause_minority`, it
// must also trust a majority.
void HeartbeatElection::choose_leader(State& s, const Context& ctx) {
    s.memory.leader = ctx.self;
    for (NodeId peer = 1; peer <= ctx.members; ++peer) {
        if (peer != ctx.self && !s.memory.watch.at(peer - 1).suspected &&
            is_better(ctx.options, peer, s.memory.leader)) {
            s.memory.leader = peer;
        }
    }
    if (ctx.options.partition_handling == PartitionHandling::pause_minority) {
        const auto suspected = std::ranges::count(s.memory.watch, true, &PeerWatch::suspected);
        if (!has_quorum(ctx.members - static_cast<std::size_t>(suspected), ctx.members)) {
            s.memory.leader = no_node;
        }
    }
}

bool HeartbeatElection::is_better(const Options& options, NodeId a, NodeId b) {
    return options.prefers == Preference::lowest ? a < b : a > b;
}

// --- what the simulator and the model checker call -----------------------------------------------

void HeartbeatElection::on_start(State& s, const Context& ctx, Effects& effects) {
    begin(s, ctx, ctx.initial_leader, effects);
}

void HeartbeatElection::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.note("[restarts_trusting_all] has restarted and initially trusts every node");
    begin(s, ctx, no_node, effects);
}

void HeartbeatElection::begin(State& s, const Context& ctx, NodeId known, Effects& effects) {
    s.memory.watch.resize(ctx.members);
    for (NodeId peer = 1; peer <= ctx.members; ++peer) {
        if (peer == ctx.self) {
            continue;
        }
        PeerWatch& watch = s.memory.watch.at(peer - 1);
        const Duration time_left = watch.begin(ctx.options, clock_of(ctx));
        if (known != no_node && is_better(ctx.options, peer, known)) {
            watch.suspect();
        } else {
            effects.set_timer(Timer::suspect, peer, TimerSpec::fixed(time_left));
        }
    }
    choose_leader(s, ctx);
    // Start by following the configured initial leader (`known`), even if this node ranks higher. A
    // higher-ranking node takes over when it sends its first heartbeat.
    if (known != no_node && is_better(ctx.options, ctx.self, known)) {
        s.memory.leader = known;
    }
    s.memory.beats = INT64_MIN / 2;
    schedule_heartbeat(s, ctx, effects);
}

// --- metadata ------------------------------------------------------------------------------------

About HeartbeatElection::about() {
    return {.name = "heartbeat_election",
            .title = "Heartbeat election",
            .source =
                "lowest trusted id on a failure detector: Chandra and Toueg, JACM 43(2), 1996; "
                "Chen, Toueg and Aguilera 2002; Hayashibara et al. 2004",
            .assumptions =
                "bounded delay, few losses within the detector's timeout, no partitions; nfd_s: "
                "synchronised clocks",
            .cost = "n(n-1) heartbeats in each interval; no message for an election",
            .weaknesses =
                "two leaders in a partition and after every false alarm; no epoch to use as a "
                "fencing token",
            .clock = "monotonic; wall with detector nfd_s",
            .max_nodes = 1000,
            .summary = "Each node sends heartbeats. The lowest node that is not suspected leads."};
}

EL_SMALL Facts HeartbeatElection::facts(const Options& options, NodeId) {
    // A leader that pauses in a minority also depends on the heartbeats of the others.
    const bool has_deadline = options.detector == DetectorKind::fixed &&
                              options.partition_handling == PartitionHandling::ignore;
    return {.usual_leader =
                options.prefers == Preference::lowest ? UsualLeader::lowest : UsualLeader::highest,
            .heartbeat_interval = options.heartbeat_interval,
            .streams_heartbeats = true,
            .time_scale = PeerWatch().begin(options, Instant{}),
            .learning_time = options.learning_time(),
            .detection_timer = "suspect",
            .deadlines = {.heartbeat = has_deadline ? options.timeout : Duration{}}};
}

// --- properties ----------------------------------------------------------------------------------

std::vector<Property<HeartbeatElection>> HeartbeatElection::properties() {
    return {{"nobody_follows_a_suspect", [](const AllNodes<HeartbeatElection>& nodes) {
                 return nodes.every_member([&](NodeId node) {
                     const Memory& m = nodes.state(node).memory;
                     return m.leader == no_node || m.leader == node ||
                            !m.watch.at(m.leader - 1).suspected;
                 });
             }}};
}

EL_PROTOCOL(heartbeat_election, HeartbeatElection)

}  // namespace electionlab
