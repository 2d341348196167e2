// Bully election: the live node with the highest id becomes leader, and announces this to all nodes
// with lower ids.
//
// Source:      H. Garcia-Molina, "Elections in a Distributed Computing System", IEEE Transactions
//              on Computers C-31(1), 1982, in the form of the textbooks (Tanenbaum and van Steen,
//              Distributed Systems, section 6.5 / 5.4.1).
// Modelled:    A node sends Election to all higher nodes, and they answer Ok. The winner sends
//              Coordinator to all lower nodes. The waits for Ok and for Coordinator have timeouts.
//              A node runs one election at a time. A recovered node takes over if it is the
//              highest. Followers detect a crash when the leader's heartbeats time out.
// Left out:    The 1982 paper's node states, its task reorganisation and group numbers.
// Deviations:  Election names the missing leader. A receiver that follows this leader starts its
//              own election, unless the leader has just announced itself again. Other receivers
//              only answer Ok, and a leader also sends Coordinator. Without this rule, every late
//              Election would start the elections again.
//              The option `minimum_nodes` comes from Elasticsearch before version 7, not from the
//              paper. With it, a node leads only while enough nodes have joined it. A node does not
//              join a new leader while it still hears from its current one.
//              A heartbeat from a higher node counts as Coordinator, so a node that missed the
//              announcement still learns who leads. A leader answers a heartbeat from a lower node
//              with Coordinator.
// Assumptions: Every message arrives within a known time, nodes crash but never pause, and there
//              are no partitions. Otherwise two nodes may lead at once, because no majority is
//              required.
// Cost:        If the highest node is dead and m nodes are above the one that detects this, the
//              election takes m(m+1)/2 Election, m(m-1)/2 Ok and n-2 Coordinator messages, so the
//              worst case is O(n^2). In the best case, m = 1, the option `announce_at_once` saves
//              the Election and its timeout (Coulouris et al., Distributed Systems, section 15.3).
// Weaknesses:  No epoch, hence no fencing token; split brain in a partition.
// Scenarios:   tests/scenarios/bully/
#pragma once

#include <variant>
#include <vector>

#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/shared/leader_timeout.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& bully_display();

/// Known bugs that the option `mutations` can inject. docs/validation/museum.md describes each one.
enum class BullyMutation : std::uint8_t {
    /// Bug: a node sends Election to the lower nodes instead of the higher ones, and becomes leader
    /// when one of them answers Ok.
    asks_lower_nodes,
    /// Bug: after receiving an Ok, a node waits for Coordinator without a timeout.
    no_second_timeout,
    /// Bug: a node starts a new election for every Election message that it receives, even if it is
    /// already running one.
    no_dedupe,
};

struct BullyOptions {
    Duration answer_timeout = ms(50);
    Duration coordinator_timeout = ms(150);
    Duration heartbeat_interval = ms(50);
    LeaderTimeout leader_timeout{{ms(200), ms(200)}};
    NodeId minimum_nodes = 1;
    bool announce_at_once = false;
    Mutations<BullyMutation> mutations;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("answer_timeout_ms", self.answer_timeout,
               "How long a node waits for an Ok after sending Election. Must exceed two one-way "
               "delays.");
        option("coordinator_timeout_ms", self.coordinator_timeout,
               "How long a node waits for Coordinator after an Ok before it starts a new election. "
               "Must exceed answer_timeout_ms plus two one-way delays. If not given, it is at "
               "least three times answer_timeout_ms.");
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between a leader's heartbeats; above 0.");
        option("leader_timeout_ms", self.leader_timeout,
               "How long the leader may be silent before a node considers it dead. From a range, "
               "a node draws a new timeout at each heartbeat. Should exceed the heartbeat "
               "interval plus the variation in delay.");
        option("minimum_nodes", self.minimum_nodes,
               "A node leads only while this many nodes follow it, including itself "
               "(Elasticsearch's minimum_master_nodes). If this is above 1, heartbeat_interval_ms "
               "must exceed two one-way delays.");
        option("announce_at_once", self.announce_at_once,
               "The shortcut of many courses: if the second highest node notices that the highest "
               "is silent, it announces itself without sending Election. A wrong suspicion then "
               "creates two leaders.");
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given);
    [[nodiscard]] std::vector<std::string> warnings() const {
        return late_heartbeats(heartbeat_interval, "leader_timeout_ms", leader_timeout);
    }
};

struct Bully {
    using Options = BullyOptions;

    // --- messages ---
    /// Starts an election. A node sends it to every higher node.
    struct Election {
        /// The leader that the sender stopped hearing from. It is `no_node` if the election has
        /// another cause, such as a start or restart of the sender.
        NodeId missed = no_node;
        EL_FIELDS(Election, missed)
    };
    /// A higher node's answer to Election: "I am alive, so I will take over the election."
    struct Ok {
        EL_FIELDS(Ok)
    };
    /// Announces the sender as leader. The leader sends this message to every lower node, and
    /// resends it to any node that missed the announcement.
    struct Coordinator {
        EL_FIELDS(Coordinator)
    };
    /// The leader sends this to every other node periodically, to show that it is alive.
    struct Heartbeat {
        EL_FIELDS(Heartbeat)
    };
    /// Tells a leader that the sender follows it. If the option `minimum_nodes` is above 1, a node
    /// sends Join whenever it accepts a Coordinator or a heartbeat.
    struct Join {
        EL_FIELDS(Join)
    };
    using Message = std::variant<Election, Ok, Coordinator, Heartbeat, Join>;

    // --- state ---
    /// Bully persists nothing, because the highest id wins and ids never change.
    struct Disk {
        EL_FIELDS(Disk)
    };
    enum class Phase : std::uint8_t { idle, awaits_answer, awaits_coordinator, awaits_followers };
    struct Memory {
        NodeId leader = no_node;
        /// The phase of the election that this node has started, or `idle` if it is not running
        /// one.
        Phase phase = Phase::idle;
        /// The leader that this node suspected when it started an election. If that leader
        /// announces itself again, the field stays set until the leader's next heartbeat. Until
        /// then, late Election messages that suspect the same leader do not start another election.
        NodeId missed = no_node;
        /// The nodes that have sent Join since the last heartbeat, in ascending order. The list is
        /// used only if the option `minimum_nodes` is above 1.
        std::vector<NodeId> followers;
        EL_FIELDS(Memory, leader, phase, missed, followers)
    };
    using State = electionlab::State<Bully>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { leader, answer, coordinator, heartbeat };

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = bully_display;
    static Voting voting(const Options& options) {
        return {options.minimum_nodes > 1 ? QuorumKind::custom : QuorumKind::none};
    }
    static bool has_quorum(const Options& options, const NodeGroup& nodes) {
        return nodes.size() >= options.minimum_nodes;
    }

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Election& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ok&, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Coordinator&, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Heartbeat&, Effects& effects);

    static void on(State& s, const Context& ctx, NodeId from, const Join&, Effects& effects);

    static bool sends_election_to(const Context& ctx, NodeId other);
    static void on_leader_timeout(State& s, const Context& ctx, Effects& effects);
    static void hold_election(State& s, const Context& ctx, NodeId missed, Effects& effects);
    static void announce(State& s, const Context& ctx, Effects& effects);
    static void become_leader(State& s, const Context& ctx, Effects& effects);
    static bool keeps_current_leader(const State& s, const Context& ctx, NodeId from);
    static bool has_enough_followers(const State& s, const Context& ctx);
    static void follow(State& s, const Context& ctx, NodeId leader, Effects& effects);
};

}  // namespace electionlab
