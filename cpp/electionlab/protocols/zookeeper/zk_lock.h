// Election by a ZooKeeper lock. All nodes race to create the same znode. The winner leads, and the
// other nodes watch the znode. Kafka's controller and YARN's active ResourceManager were elected
// this way.
//
// Source:      Hunt et al., USENIX ATC 2010, section 2.4 (simple locks); Apache Kafka before KRaft:
//              KafkaController.elect and
//              KafkaZkClient.registerControllerAndIncrementControllerEpoch; Apache Hadoop:
//              org.apache.hadoop.ha.ActiveStandbyElector, and YARN's
//              ActiveStandbyElectorBasedElectorService.
// Modelled:    kafka: one transaction (a multi) creates /controller and increments
//              /controller_epoch. It succeeds only if the version of /controller_epoch is
//              unchanged, so each epoch has at most one controller.
//              hdfs: the new holder reads the breadcrumb, a persistent znode that names the
//              previous leader. If the breadcrumb names another node, the holder fences that node.
//              The holder writes its own name to the breadcrumb before it acts. A leader that
//              resigns removes the breadcrumb to avoid needless fencing.
//              yarn: as hdfs, but nobody is fenced. A leader steps down by itself one session
//              timeout after it has lost its connection.
// Left out:    Creating the persistent znodes; effects of fencing outside the election; the
//              election of partition leaders by Kafka's controller.
// Deviations:  /controller stores the epoch as well as the node, whereas Kafka's brokers learn the
//              epoch from the controller's requests. Fencing is a message that the previous leader
//              obeys and answers. The option `unfenced` decides what happens without an answer. In
//              Hadoop, the list of fencing methods decides this.
// Assumptions: The service is up and reachable, and keeps its disk. No majority of members is
//              needed, but fencing must be able to reach the previous leader.
// Cost:        A leader's death causes n-1 watch events. kafka then needs 4(n-1) requests with
//              replies. hdfs needs 3(n-1) + 2 such requests and a Fence message, because the winner
//              also reads and watches its own znode.
// Weaknesses:  Every change wakes all nodes, and chance decides the winner because there is no
//              queue. There is no leader while the service is down. An isolated or paused leader
//              may act after its session has expired.
// Scenarios:   tests/scenarios/zk_lock/
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/services/coordination.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& zk_lock_display();

enum class LockFlavour : std::uint8_t {
    /// Kafka's controller election, in which taking the lock also increments an epoch that is
    /// stored in a second znode.
    kafka,
    /// YARN's election. It uses the same elector as HDFS, but ignores the call to fence.
    yarn,
    /// HDFS's election, in which a "breadcrumb" znode names the previous leader. The new leader
    /// fences that node before it starts to act.
    hdfs,
};

/// What the new holder of the lock does if the previous leader does not confirm that it has
/// stopped. The holder either leads anyway (`goes_on`) or releases the lock (`gives_up`).
enum class Unfenced : std::uint8_t { goes_on, gives_up };

struct ZkLockOptions {
    coordination::SessionOptions sessions;
    LockFlavour flavour = LockFlavour::kafka;
    bool step_down_on_disconnect = false;
    Duration fence_timeout = ms(50);
    Unfenced unfenced = Unfenced::goes_on;
    Duration rejoin_delay = ms(1000);

    // `Connect` carries no timeout, so the service and its clients must have the same one.
    static constexpr std::array cluster_wide{"session_timeout_ms", "flavour"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        coordination::SessionOptions::describe(self.sessions, option);
        option("flavour", self.flavour,
               "With 'kafka', taking the lock increments an epoch znode. With 'yarn', a leader "
               "steps down one session timeout after it loses its connection. With 'hdfs', the "
               "previous leader is fenced before the next one acts.");
        option(
            "step_down_on_disconnect", self.step_down_on_disconnect,
            "Whether a leader stops acting while it is disconnected, or only when it learns that "
            "its session has expired (Kafka's controller).");
        option(
            "fence_timeout_ms", self.fence_timeout,
            "For 'hdfs': how long the previous leader has to answer. Should exceed a round trip.");
        option("unfenced", self.unfenced,
               "For 'hdfs': whether the new holder acts anyway ('goes_on') or releases the lock "
               "('gives_up') if the previous leader does not answer.");
        option(
            "rejoin_delay_ms", self.rejoin_delay,
            "For 'yarn' and 'hdfs': how long a node waits to rejoin after it releases the lock.");
    }
    /// Throws `InvalidArgument` if an option is invalid. The error message names the option.
    void validate(NodeId nodes) const;
    void derive(const Value& given);
};

struct ZkLock {
    using Options = ZkLockOptions;

    // --- messages between members (the coordination service defines its own messages) ---
    /// Tells the previous leader to stop acting. `epoch` is the id of the transaction that created
    /// the sender's lock znode (its czxid).
    struct Fence {
        Epoch epoch = 0;
        EL_FIELDS(Fence, epoch)
    };
    /// The answer to a Fence message. The sender confirms that it is not acting as leader.
    struct Fenced {
        Epoch epoch = 0;
        EL_FIELDS(Fenced, epoch)
    };
    using Message = coordination::Messages<Fence, Fenced>;

    // --- commands ---
    /// Tells the leader to release the lock and then compete for it again.
    struct Resign {
        EL_FIELDS(Resign)
    };
    using Command = std::variant<Resign>;

    // --- state ---
    struct Disk {
        std::int64_t starts = 0;  ///< the number of times that this member has started
        /// The durable state of the coordination service. Members do not use it.
        coordination::Database service;
        EL_FIELDS(Disk, starts, service)
    };
    /// The requests that a member sends to the service.
    enum class Step : std::uint8_t {
        nothing,
        read_lock,   ///< read and watch the lock znode, to learn who leads
        read_epoch,  ///< read the epoch znode (Kafka only)
        take,        ///< create the lock znode
        read_crumb,  ///< read the znode that names the previous leader (Hadoop's "breadcrumb")
        /// Write this node's id to the "breadcrumb" znode, which names the latest leader (Hadoop
        /// only).
        write_crumb,
        /// Delete the "breadcrumb" znode when resigning, so that the next leader does not have to
        /// fence this node off (Hadoop only).
        remove_crumb,
        release,  ///< give up the lock by deleting it (Kafka) or closing the session (Hadoop)
    };
    struct Memory {
        /// The volatile state of the coordination service. Members do not use it.
        coordination::ConnectionTable connection_table;
        /// The member's session with the coordination service. This field and all fields below it
        /// are used only by members, not by the service.
        coordination::Client client;
        Step asked = Step::nothing;  ///< the request in flight
        Step next = Step::nothing;   ///< the request to send once `asked` is answered
        /// The epoch of this node's lock. In the Kafka flavour, the node first stores the previous
        /// epoch here. It reads that epoch from the epoch znode before it takes the lock.
        Epoch lock_epoch = 0;
        /// The version that the node expects a znode to have at its next conditional write, or -1
        /// if the znode does not exist. The Kafka flavour writes to the epoch znode. The Hadoop
        /// flavours write to the "breadcrumb" znode, which names the latest leader.
        std::int64_t version = 0;
        bool holds = false;  ///< whether this node holds the lock
        /// The previous leader, while this node waits for that leader to answer a Fence message
        /// (HDFS only).
        NodeId fencing = no_node;
        bool resigns = false;
        bool acts = false;  ///< whether this node acts as leader
        /// Whether this node is a candidate. A node becomes a candidate when it sees that the lock
        /// is free. If it gets the lock, it stays a candidate until it starts to act as leader.
        bool is_candidate = false;
        NodeId leader = no_node;
        Epoch epoch = 0;         ///< the epoch of the known leader
        std::int64_t woken = 0;  ///< how many watch events this node has received
        EL_FIELDS(Memory, connection_table, client, asked, next, lock_epoch, version, holds,
                  fencing, resigns, acts, is_candidate, leader, epoch, woken)
    };
    using State = electionlab::State<ZkLock>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { tick, ping, silence, fence, rejoin, standby };

    // --- inputs ---
    static std::vector<ActorKind> actors(const Options&, NodeId) {
        return {{"coordination service", 1}};
    }
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context& ctx);
    static ElectionState election_state(const State& s, const Options& options, NodeId node);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = zk_lock_display;
    static constexpr std::array<Invariant<ZkLock>, 2> invariants();
    static std::vector<Property<ZkLock>> properties();

 private:
    static NodeId service_of(const Context& ctx) { return ctx.members + 1; }
    static void start_service(State& s, const Context& ctx, NodeId leader, Effects& effects);
    static void start_with_a_leader(State& s, const Context& ctx, Effects& effects);

    static void on(State& s, const Context& ctx, NodeId from, const Fence& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Fenced& m, Effects& effects);

    static void handle(State& s, const Context& ctx, coordination::ClientEffects& work,
                       Effects& effects);
    static void on_client_event(State& s, const Context& ctx, const coordination::ClientEvent& h,
                                coordination::ClientEffects& work, Effects& effects);
    static void on_reply(State& s, const Context& ctx, const coordination::Reply& m,
                         coordination::ClientEffects& work, Effects& effects);
    static void on_lock_read(State& s, const Context& ctx, const coordination::Reply& m,
                             coordination::ClientEffects& work);
    static void become_leader(State& s, const Context& ctx, coordination::ClientEffects& work);
    static void send_next_request(State& s, const Context& ctx, coordination::ClientEffects& work);
};

}  // namespace electionlab
