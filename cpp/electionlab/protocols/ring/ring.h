// Ring election: a message travels once around the ring and collects a list of the live nodes. The
// highest node on that list becomes leader.
//
// Source:      The list-collecting form of the textbooks (Tanenbaum and van Steen, Distributed
//              Systems, "A Ring Algorithm"); after G. Le Lann, IFIP 1977, and E. Chang and R.
//              Roberts, CACM 22(5), 1979, who circulate ids rather than lists.
// Modelled:    Election collects the live nodes, and Coordinator circles the ring once to announce
//              the result. Every hop is acknowledged, and a successor that does not acknowledge is
//              skipped. Several nodes may start an election at once. Followers detect a crash when
//              the leader's heartbeats time out.
// Left out:    Joining nodes; the option `order` fixes the ring for the whole run.
// Deviations:  If an initiator dies, its message stops at the first node that sees the message
//              twice, so nothing circulates forever. If a node receives a heartbeat from a node
//              with a higher id than its leader's, it follows the sender. Two concurrent elections
//              therefore end with one leader. A node drops copies of a message that it has sent and
//              that is not yet acknowledged, because they would multiply at every hop. A list is
//              always offered to its initiator, even if that node has just been skipped. A node
//              refuses the announcement of a lower node, so the highest one leads in the end.
// Assumptions: Delays are bounded, and nodes fail only by crashing. They may restart at any time. A
//              node that is slow or has just restarted may be skipped, so a lower node may lead
//              until the next election.
// Cost:        For each initiator, every live node receives two messages and acknowledges both. The
//              messages carry lists, so they contain Theta(n^2) ids in total.
// Weaknesses:  No epoch, hence no fencing token; each part of a partition elects its own leader.
// Scenarios:   tests/scenarios/ring/
#pragma once

#include <algorithm>
#include <variant>
#include <vector>

#include "electionlab/core/id_list.h"
#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/ring/id_ring.h"
#include "electionlab/protocols/shared/leader_timeout.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& ring_display();

/// Known bugs that the option `mutations` can inject. docs/validation/museum.md describes each one.
enum class RingMutation : std::uint8_t {
    first_on_list_leads,   ///< bug: the initiator becomes leader instead of the highest node
    no_coordinator_round,  ///< bug: the result is not announced to the other nodes
    /// Bug: a node expects no acknowledgement, so it never skips a dead successor.
    dead_not_skipped,
    orphans_pass,  ///< bug: an Election whose initiator has died keeps circulating
};

struct RingOptions : RingOrder {
    Duration ack_timeout = ms(40);
    Duration round_timeout = ms(600);
    Duration heartbeat_interval = ms(50);
    LeaderTimeout leader_timeout{{ms(200), ms(200)}};
    Mutations<RingMutation> mutations;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("order", self.order,
               "The ids in clockwise order, each exactly once. If empty, they ascend from 1. "
               "Elections travel clockwise only.");
        option("ack_timeout_ms", self.ack_timeout,
               "How long a node waits for an acknowledgement before it skips its successor. Must "
               "exceed two one-way delays.");
        option("round_timeout_ms", self.round_timeout,
               "How long a node waits for an election to end before it starts a new one. It waits "
               "at least 2 n ack_timeout_ms, enough for two rounds that skip all other nodes.");
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between a leader's heartbeats; above 0.");
        option("leader_timeout_ms", self.leader_timeout,
               "How long the leader may be silent before a node considers it dead. From a range, "
               "a node draws a new timeout at each heartbeat. Should exceed the heartbeat "
               "interval plus the variation in delay. After an election, a node "
               "waits at least n ack_timeout_ms, because the winner may hear the result only after "
               "the other nodes have been skipped.");
        option("shuffle", self.shuffle, Shuffle::doc);
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given) {
        fit_interval(given, "heartbeat_interval_ms", heartbeat_interval, leader_timeout);
    }
    [[nodiscard]] std::vector<std::string> warnings() const {
        return late_heartbeats(heartbeat_interval, "leader_timeout_ms", leader_timeout);
    }

    /// Returns how long a node waits for a new leader's first heartbeat. The wait can exceed
    /// `leader_timeout`, because the winner does not know at once that it has won. The announcement
    /// must first travel around the ring to the winner.
    [[nodiscard]] DurationRange first_heartbeat_timeout(NodeId members) const {
        const Duration least = std::max(leader_timeout.min, ack_timeout * std::int64_t{members});
        return {least, least + (leader_timeout.max - leader_timeout.min)};
    }
    /// Returns how long a node waits for an election to end. The wait covers at least two trips
    /// around the ring, because with a shorter wait, elections could restart forever without
    /// finishing.
    [[nodiscard]] Duration round_wait(NodeId members) const {
        return std::max(round_timeout, ack_timeout * (2 * std::int64_t{members}));
    }
};

struct Ring {
    using Options = RingOptions;

    // --- messages ---
    /// Travels around the ring and collects the ids of the live nodes in `visited`. The first id is
    /// that of the node that started the election. `number` is the sender's sequence number, which
    /// the receiver returns in an Ack.
    struct Election {
        IdList visited;
        std::int64_t number = 0;
        EL_FIELDS(Election, visited, number)
    };
    /// Announces the leader. `visited` lists the nodes that have already received the announcement.
    struct Coordinator {
        NodeId leader = no_node;
        IdList visited;
        std::int64_t number = 0;
        EL_FIELDS(Coordinator, leader, visited, number)
    };
    /// Acknowledges the Election or Coordinator with this sequence number, and so shows that the
    /// acknowledging node is alive.
    struct Ack {
        std::int64_t number = 0;
        EL_FIELDS(Ack, number)
    };
    /// The leader sends its heartbeats directly to every other node, rather than around the ring.
    struct Heartbeat {
        EL_FIELDS(Heartbeat)
    };
    using Message = std::variant<Election, Coordinator, Ack, Heartbeat>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    /// A message that was sent to the next node on the ring and is not yet acknowledged. `ids` is
    /// the message's list of visited nodes.
    struct Unacknowledged {
        NodeId leader = no_node;  ///< the announced leader, or `no_node` for an Election
        IdList ids;
        std::int64_t number = 0;
        EL_FIELDS(Unacknowledged, leader, ids, number)
        [[nodiscard]] Value to_value() const;
    };
    struct Memory {
        NodeId leader = no_node;
        bool electing = false;  ///< whether the node takes part in an unfinished election
        /// The node to which a message was last sent. This is the nearest successor that has not
        /// been skipped, or a skipped node whose own list shows that it is back.
        NodeId target = no_node;
        /// The sequence number of the next message. Numbers restart at 1 after a crash, so an old
        /// Ack may match a new message. If the new message is lost, the node then does not resend
        /// it. This only causes a delay, because the election times out and starts again.
        std::int64_t next_number = 1;
        std::vector<Unacknowledged> outbox;
        EL_FIELDS(Memory, leader, electing, target, next_number, outbox)
    };
    using State = electionlab::State<Ring>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { leader, ack, round, heartbeat };

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = ring_display;
    /// Elections travel clockwise. Acknowledgements, heartbeats and messages that skip a dead node
    /// leave the ring, but the ring is still what a picture should show.
    static Topology topology(const Options& options, NodeId members) {
        Topology ring = Topology::ring(options.clockwise(), members, /*directed=*/true);
        ring.uses_all_links = true;
        return ring;
    }

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Coordinator& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ack& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Heartbeat&, Effects& effects);

    static void start_election(State& s, const Context& ctx, Effects& effects);
    static void join_election(State& s, const Context& ctx, Effects& effects);
    static void announce(State& s, const Context& ctx, const IdList& visited, Effects& effects);
    static void follow(State& s, const Context& ctx, NodeId leader, Effects& effects);
    static void follow(State& s, const Context& ctx, NodeId leader, DurationRange timeout,
                       Effects& effects);
    static void forward(State& s, const Context& ctx, NodeId leader, IdList ids, Effects& effects);
    static bool drops_copy(const State& s, NodeId leader, const IdList& ids, Effects& effects);
    static void skip_successor(State& s, const Context& ctx, Effects& effects);
    static void send_to_target(const State& s, const Unacknowledged& message, Effects& effects);
};

}  // namespace electionlab
