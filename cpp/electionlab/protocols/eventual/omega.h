// A communication-efficient implementation of the eventual leader detector Omega. Once the cluster
// is stable, only the leader sends messages.
//
// Source:      M. K. Aguilera, C. Delporte-Gallet, H. Fauconnier, S. Toueg,
//              "Communication-efficient leader election and consensus with limited link synchrony",
//              PODC 2004, the algorithm for one eventually timely source and fair lossy links.
// Modelled:    A node that believes it leads sends Alive with its accusation count and phase. If a
//              peer's Alive is late, the node sends that peer an Accusation and increases the
//              timeout for that peer. Of the nodes heard from recently, the one with the fewest
//              accusations leads, and the lowest id breaks ties. A node that steps down voluntarily
//              starts a new phase, so that accusations about its silence do not count.
// Left out:    The paper's consensus algorithm, which builds on Omega.
// Deviations:  Nodes can restart, whereas crashes in the paper are permanent. The accusation count
//              is stored on disk, and a restart counts as an accusation, so an unstable node does
//              not regain leadership. If an initial leader is given, each lower node starts with
//              one accusation. If an Alive reports a lower count than the receiver knows, the
//              receiver replies with the higher count. This happens only if the sender lost its
//              disk.
// Assumptions: The messages from some live node to all others eventually become timely. Other links
//              may be slow or lossy, but do not lose every message forever. Counts are durable.
// Cost:        Once stable, the leader sends n-1 messages per interval. During a change of leader,
//              every node that claims leadership sends n-1.
// Weaknesses:  Two leaders in a partition and until the cluster is stable. No epoch, hence no
//              fencing token.
// Scenarios:   tests/scenarios/omega/
#pragma once

#include <array>
#include <utility>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& omega_display();

struct OmegaOptions {
    Duration heartbeat_interval = ms(50);
    Duration timeout = ms(150);
    Duration timeout_increment = ms(10);

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between a leader's Alive messages (eta); above 0.");
        option("timeout_ms", self.timeout,
               "The initial timeout for a peer. Should exceed the heartbeat interval, ideally by "
               "more than the variation in delay.");
        option("timeout_increment_ms", self.timeout_increment,
               "How much a timeout grows each time it expires; above 0.");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given) {
        fit_interval(given, "heartbeat_interval_ms", heartbeat_interval, timeout);
    }
    [[nodiscard]] std::vector<std::string> warnings() const {
        return late_heartbeats(heartbeat_interval, "timeout_ms", timeout);
    }
};

struct Omega {
    using Options = OmegaOptions;

    // --- messages ---
    /// The leader's heartbeat. A node that believes it is the leader sends this message to all
    /// other nodes once per heartbeat interval.
    struct Alive {
        /// How many times other nodes have accused the sender of being slow.
        std::int64_t accusations = 0;
        std::int64_t phase = 0;  ///< how many times the sender has stepped down voluntarily
        EL_FIELDS(Alive, accusations, phase)
    };
    /// Accuses the receiver of being slow. A node sends this message when it times out waiting for
    /// the receiver's Alive heartbeat.
    struct Accusation {
        /// The `phase` in the last heartbeat from the accused node. A node's phase counts how many
        /// times it has stepped down voluntarily. The accused node ignores an accusation with an
        /// old phase, because its silence was intentional.
        std::int64_t phase = 0;
        EL_FIELDS(Accusation, phase)
    };
    /// Tells the receiver how many times it has been accused. A node sends this message if the
    /// receiver reported too few accusations in its Alive heartbeat.
    struct Reminder {
        std::int64_t accusations = 0;
        EL_FIELDS(Reminder, accusations)
    };
    using Message = std::variant<Alive, Accusation, Reminder>;

    // --- state ---
    struct Disk {
        /// How many times other nodes have accused this node of being slow. Each restart also
        /// counts as one accusation.
        std::int64_t accusations = 0;
        EL_FIELDS(Disk, accusations)
    };
    struct Peer {
        std::int64_t accusations = 0;  ///< the highest accusation count that the peer has reported
        std::int64_t phase = 0;
        std::int64_t expiries = 0;  ///< how many times the timeout for this peer has expired
        bool active = false;  ///< whether the peer's last Alive arrived less than a timeout ago
        EL_FIELDS(Peer, accusations, phase, expiries, active)
    };
    struct Memory {
        NodeId leader = no_node;
        std::int64_t phase = 0;
        /// One entry per node, in the order of `nodes`. The node's own entry is unused.
        std::vector<Peer> peers;
        EL_FIELDS(Memory, leader, phase, peers)
    };
    using State = electionlab::State<Omega>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { alive, silence };
    static constexpr bool per_peer(Timer timer) { return timer == Timer::silence; }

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
    static constexpr auto display = omega_display;
    static constexpr std::array<Invariant<Omega>, 1> invariants();
    static std::vector<Property<Omega>> properties();

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Alive& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Accusation& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Reminder& m, Effects& effects);

    /// Returns a node's rank, which is the pair of its accusation count and its id. Among the nodes
    /// heard from recently, the node with the lowest rank leads.
    static std::pair<std::int64_t, NodeId> rank_of(const State& s, const Context& ctx, NodeId node);
    static void update_leader(State& s, const Context& ctx, Effects& effects);
    static void accept_count(State& s, const Context& ctx, std::int64_t count, Effects& effects);
    static void send_alive(State& s, const Context& ctx, Effects& effects);
    static void restart_timeout(State& s, const Context& ctx, NodeId peer, Effects& effects);
};

}  // namespace electionlab
