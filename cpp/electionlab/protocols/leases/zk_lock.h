// A lock znode: all nodes race to create it, the winner leads, and the others watch it. Kafka's
// controller and YARN's active ResourceManager were elected this way.
//
// Source:      Hunt et al., USENIX ATC 2010, section 2.4 (simple locks); Apache Kafka before KRaft:
//              KafkaController.elect and
//              KafkaZkClient.registerControllerAndIncrementControllerEpoch; Apache Hadoop:
//              org.apache.hadoop.ha.ActiveStandbyElector.
// Modelled:    kafka: one multi creates /controller and increments /controller_epoch if its version
//              is unchanged, so each epoch has at most one controller.
//              yarn: the new holder reads the breadcrumb, a persistent znode that names the
//              previous leader. If that is another node, the holder fences it. It writes its own
//              name before it acts. A leader that resigns removes the breadcrumb to avoid needless
//              fencing.
// Left out:    Creating the persistent znodes; effects of fencing outside the election; the
//              election of partition leaders by Kafka's controller.
// Deviations:  /controller stores the epoch as well as the node (Kafka's brokers learn it from the
//              controller's requests). Fencing is a message that the previous leader obeys and
//              answers. An option decides what happens without an answer (in Hadoop, the list of
//              fencing methods does).
// Assumptions: The service is up and reachable, and keeps its disk. No majority of members is
//              needed, but fencing must be able to reach the previous leader.
// Cost:        A leader's death causes n-1 events. kafka then needs 4(n-1) requests with replies,
//              and yarn 3(n-1) + 2 and a Fence (the winner also reads and watches its own znode).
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

enum class LockFlavour : std::uint8_t {
    kafka,  ///< an epoch znode, raised with the lock
    yarn,   ///< a breadcrumb, and the last active fenced before the next acts
};

/// What a new holder does when the one to be fenced does not answer.
enum class Unfenced : std::uint8_t { goes_on, gives_up };

struct ZkLockOptions {
    coordination::SessionOptions sessions;
    LockFlavour flavour = LockFlavour::kafka;
    bool step_down_on_disconnect = false;
    Duration fence_timeout = ms(50);
    Unfenced unfenced = Unfenced::goes_on;
    Duration rejoin_delay = ms(1000);

    static constexpr std::array cluster_wide{"flavour"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        coordination::SessionOptions::describe(self.sessions, option);
        option("flavour", self.flavour,
               "With 'kafka', taking the lock increments an epoch znode. With 'yarn', the previous "
               "leader is fenced before the next one acts.");
        option(
            "step_down_on_disconnect", self.step_down_on_disconnect,
            "Whether a leader stops acting while it is disconnected, or only when it learns that "
            "its session has expired (Kafka's controller).");
        option(
            "fence_timeout_ms", self.fence_timeout,
            "For 'yarn': how long the previous leader has to answer. Should exceed a round trip.");
        option("unfenced", self.unfenced,
               "For 'yarn': whether the new holder acts anyway ('goes_on') or releases the lock "
               "('gives_up') if the previous leader does not answer.");
        option("rejoin_delay_ms", self.rejoin_delay,
               "For 'yarn': how long a node waits to rejoin after it releases the lock.");
    }
    /// Throws `InvalidArgument` naming the option.
    void validate(NodeId nodes) const;
};

struct ZkLock {
    using Options = ZkLockOptions;

    // --- messages, besides the service's ---
    /// Stop acting as the active: the sender holds the lock under this czxid.
    struct Fence {
        Epoch epoch = 0;
        EL_FIELDS(Fence, epoch)
    };
    /// It does not act.
    struct Fenced {
        Epoch epoch = 0;
        EL_FIELDS(Fenced, epoch)
    };
    using Message = coordination::Messages<Fence, Fenced>;

    // --- commands ---
    /// Give the lock up, and join the race again.
    struct Resign {
        EL_FIELDS(Resign)
    };
    using Command = std::variant<Resign>;

    // --- state ---
    struct Disk {
        std::int64_t starts = 0;         ///< of a member
        coordination::Database service;  ///< the service's
        EL_FIELDS(Disk, starts, service)
    };
    /// A request to the service.
    enum class Step : std::uint8_t {
        nothing,
        read_lock,     ///< getData and a watch: who leads?
        read_epoch,    ///< kafka
        take,          ///< create the lock
        read_crumb,    ///< yarn: who was the last active?
        write_crumb,   ///< yarn
        remove_crumb,  ///< yarn, resigning
        release,       ///< resigning: the lock, or the whole session
    };
    struct Memory {
        coordination::Desk desk;      ///< the service's
        coordination::Client client;  ///< from here on a member's
        Step asked = Step::nothing;   ///< in flight
        Step next = Step::nothing;    ///< to be asked when that is answered
        Epoch lock_epoch = 0;         ///< of the lock it holds; of the epoch znode as read
        std::int64_t version = 0;  ///< of the epoch znode, or of the breadcrumb; -1: there is none
        bool holds = false;        ///< the lock is its own
        NodeId fencing = no_node;  ///< yarn: whose answer it waits for
        bool resigns = false;
        bool acts = false;    ///< as leader
        bool stands = false;  ///< the lock is free, or taken and not yet used
        NodeId leader = no_node;
        Epoch epoch = 0;         ///< of the leader that it knows
        std::int64_t woken = 0;  ///< events that reached it
        EL_FIELDS(Memory, desk, client, asked, next, lock_epoch, version, holds, fencing, resigns,
                  acts, stands, leader, epoch, woken)
    };
    using State = electionlab::State<ZkLock>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { tick, ping, silence, fence, rejoin };

    // --- inputs ---
    static std::vector<ActorKind> actors(const Options&, NodeId) {
        return {{"coordination service", 1}};
    }
    static Disk initial_disk(const Options&, NodeId) { return {}; }
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static constexpr std::array<Promise<ZkLock>, 2> invariants();
    static std::vector<Property<ZkLock>> properties();

 private:
    static NodeId service_of(const Context& ctx) { return ctx.members + 1; }
    static void start_service(State& s, const Context& ctx, NodeId leader, Effects& effects);
    static void start_with_a_leader(State& s, const Context& ctx, Effects& effects);

    static void on(State& s, const Context& ctx, NodeId from, const Fence& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Fenced& m, Effects& effects);

    static void handle(State& s, const Context& ctx, coordination::ClientWork& work,
                       Effects& effects);
    static void on_happening(State& s, const Context& ctx, const coordination::Happening& h,
                             coordination::ClientWork& work, Effects& effects);
    static void on_reply(State& s, const Context& ctx, const coordination::Reply& m,
                         coordination::ClientWork& work, Effects& effects);
    static void on_lock_read(State& s, const Context& ctx, const coordination::Reply& m,
                             coordination::ClientWork& work);
    static void act(State& s, const Context& ctx, coordination::ClientWork& work);
    static void go_on(State& s, const Context& ctx, coordination::ClientWork& work);
};

}  // namespace electionlab
