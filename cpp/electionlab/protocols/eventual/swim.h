// SWIM membership: random probes detect dead nodes, and membership updates are piggybacked on the
// probes. Each node follows the lowest member that it does not consider dead.
//
// Source:      A. Das, I. Gupta, A. Motivala, "SWIM: Scalable Weakly-consistent Infection-style
//              Process Group Membership Protocol", DSN 2002: section 3.1 (probing), 3.2 and 4.1
//              (dissemination), 4.2 (suspicion), 4.3 (round-robin probe targets).
// Modelled:    A probe uses Ping, then PingReq through k proxies, and Ack. The updates ALIVE,
//              SUSPECT and CONFIRM have incarnation numbers. Every message carries updates, and
//              those that were sent least often go first. Each update is sent
//              lambda * ceil(log2(n + 1)) times. Targets are probed in a random order that is
//              shuffled after each round.
// Left out:    Unknown nodes joining, and nodes leaving.
// Deviations:  SWIM only tracks membership, so the leader is our addition.
//              A node that was declared dead can return with a higher incarnation, which an older
//              CONFIRM does not override (as in HashiCorp's memberlist). Otherwise a restarted node
//              or the other side of a partition would stay out forever. For the same reason, dead
//              nodes are still probed in turn, but their silence is ignored.
//              If the receiver of a message is suspected or declared dead, the message says so in
//              its first update. The receiver can then refute this in its answer (memberlist's
//              "buddy system").
//              Incarnation numbers are stored on disk, and a restart increments the number.
//              Only the time of a node's first probe is random. That time seeds the node's other
//              choices.
// Assumptions: Nodes may crash and restart. Messages may be lost or delayed, but most probes are
//              answered in time.
// Cost:        Without faults, 2 messages per node and period, regardless of n. A target that does
//              not answer costs up to 4 more messages per proxy.
// Weaknesses:  The nodes' membership lists differ for a while. Partitions and false alarms lead to
//              two leaders. There is no epoch.
// Scenarios:   tests/scenarios/swim/
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& swim_display();

struct SwimOptions {
    Duration period = ms(200);
    Duration ping_timeout = ms(50);
    std::uint32_t proxies = 3;
    Duration suspicion_timeout = ms(600);
    std::uint32_t retransmissions = 3;
    std::uint32_t updates_per_message = 6;
    bool round_robin = true;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("period_ms", self.period,
               "The protocol period, in which each node probes one other node. Should exceed "
               "ping_timeout_ms plus four one-way delays.");
        option("ping_timeout_ms", self.ping_timeout,
               "How long a node waits for an Ack before it asks proxies. Should exceed two one-way "
               "delays.");
        option("proxies", self.proxies,
               "How many proxies are asked to ping a silent node (k); may be 0.");
        option("suspicion_timeout_ms", self.suspicion_timeout,
               "How long a suspect has to refute the suspicion before it is declared dead. 0 turns "
               "the suspicion mechanism off.");
        option(
            "retransmissions", self.retransmissions,
            "The factor lambda; at least 1. Each update is sent lambda * ceil(log2(n + 1)) times.");
        option("updates_per_message", self.updates_per_message,
               "How many updates a message can carry; 1 to 1000.");
        option("round_robin", self.round_robin,
               "Whether a node probes each target once per round, in random order (section 4.3). "
               "If False, it draws each target independently (3.1).");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given) {
        fit_interval(given, "ping_timeout_ms", ping_timeout, period);
    }
    [[nodiscard]] std::vector<std::string> warnings() const {
        if (ping_timeout < period) {
            return {};
        }
        return {"ping_timeout_ms=" + show(ping_timeout.to_ms()) + ": not below period_ms=" +
                show(period.to_ms()) + ", so no proxy is ever asked to ping"};
    }
};

struct Swim {
    using Options = SwimOptions;

    // --- membership ---
    enum class Status : std::uint8_t { alive, suspect, dead };
    /// A membership update, which says that a member is alive, suspected or dead in the given
    /// incarnation.
    struct Update {
        NodeId member = no_node;
        Status status = Status::alive;
        std::int64_t incarnation = 0;
        EL_FIELDS(Update, member, status, incarnation)
    };
    /// Returns whether `news` overrides the current information about a member (SWIM paper, section
    /// 4.2). `known` is the member's current status, and `incarnation` is its current incarnation
    /// number.
    static bool overrides(const Update& news, Status known, std::int64_t incarnation);

    // --- messages ---
    /// Probes whether the receiver is alive. The node that started the probe (`origin`) sends the
    /// ping directly, or a proxy sends it on that node's behalf.
    struct Ping {
        NodeId origin = no_node;  ///< the node that started the probe
        std::int64_t probe = 0;   ///< the origin's sequence number for this probe
        std::vector<Update> updates;
        EL_FIELDS(Ping, origin, probe, updates)
    };
    /// Asks a proxy to ping `target`, which has not answered the sender's own ping.
    struct PingReq {
        NodeId target = no_node;
        std::int64_t probe = 0;
        std::vector<Update> updates;
        EL_FIELDS(PingReq, target, probe, updates)
    };
    /// The answer to a ping. The answer travels back to the node that started the probe (`origin`).
    /// If a proxy sent the ping, that proxy relays the answer.
    struct Ack {
        NodeId origin = no_node;
        NodeId target = no_node;
        std::int64_t probe = 0;
        std::vector<Update> updates;
        EL_FIELDS(Ack, origin, target, probe, updates)
    };
    using Message = std::variant<Ping, PingReq, Ack>;

    // --- state ---
    struct Disk {
        std::int64_t incarnation = 0;
        EL_FIELDS(Disk, incarnation)
    };
    struct Member {
        Status status = Status::alive;
        std::int64_t incarnation = 0;
        EL_FIELDS(Member, status, incarnation)
    };
    /// A membership update that is still being gossiped. `sent` counts how many times this node has
    /// sent the update.
    struct Rumour {
        Update update;
        std::uint16_t sent = 0;
        EL_FIELDS(Rumour, update, sent)
    };
    struct Memory {
        NodeId leader = no_node;
        std::vector<Member> members;  ///< one entry per node, in the order of `nodes`
        std::vector<Rumour> rumours;
        std::vector<NodeId> order;  ///< this round's probe targets, in random order
        std::size_t next = 0;       ///< the index of the next target in `order`
        std::int64_t probe = 0;     ///< the sequence number of the current probe
        /// The target of the current probe, or `no_node` once the target has answered.
        NodeId target = no_node;
        /// The seed for this node's random choices. The seed is derived from the time of the node's
        /// first probe.
        std::int64_t key = 0;
        std::int64_t draws = 0;
        EL_FIELDS(Memory, leader, members, rumours, order, next, probe, target, key, draws)
    };
    using State = electionlab::State<Swim>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { period, ack, suspicion };
    static constexpr bool per_peer(Timer timer) { return timer == Timer::suspicion; }

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, NodeId about, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static View view(const State& s, const Context& ctx) {
        const bool leads = s.memory.leader == ctx.self;
        return {leads ? Role::leader : Role::follower, s.memory.leader, 0};
    }
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = swim_display;
    static constexpr std::array<Invariant<Swim>, 1> invariants();
    static std::vector<Property<Swim>> properties();

    /// Returns how many times each update is sent. For n members, this is `retransmissions` *
    /// ceil(log2(n + 1)).
    static std::uint32_t sends_per_update(const Options& options, NodeId members);

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Ping& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const PingReq& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ack& m, Effects& effects);

    // Ends a protocol period and probes the next target (SWIM paper, sections 3.1 and 4.3).
    static void probe_next(State& s, const Context& ctx, Effects& effects);
    // Asks other nodes to ping a target that has not answered (SWIM paper, section 3.1).
    static void ask_proxies(State& s, const Context& ctx, Effects& effects);
    // Chooses the node to probe next (SWIM paper, section 4.3).
    static NodeId next_target(State& s, const Context& ctx);
    // Applies a membership update if it overrides the known status (SWIM paper, section 4.2).
    static void apply_update(State& s, const Context& ctx, const Update& news, Effects& effects);
    static void refute(State& s, const Context& ctx, const Update& news, Effects& effects);
    static void queue_update(State& s, const Update& news);
    // Selects the updates to piggyback on a message to node `to` (SWIM paper, sections 3.2 and
    // 4.1).
    static std::vector<Update> gossip(State& s, const Context& ctx, NodeId to);
    static void choose_leader(State& s, const Context& ctx);
    static std::size_t draw(State& s, std::size_t below);
};

}  // namespace electionlab
