// ZooKeeper's election recipe: each node creates a numbered ephemeral znode, and watches the znode
// with the next lower number. The node with the smallest number leads.
//
// Source:      "ZooKeeper Recipes and Solutions", section Leader Election, with the notes of
//              section Locks on exists() and on the guid; Hunt et al., USENIX ATC 2010, section 2.4
//              (simple locks without herd effect); Apache Curator's LeaderLatch for details that
//              the recipe leaves open.
// Modelled:    The nodes form a queue of sequential ephemeral znodes. Each node watches its
//              predecessor, or optionally the leader (which the recipe warns against). A node lists
//              the znodes again if exists() finds nothing. After a lost reply, a node finds its
//              znode by the unique prefix (guid) of the name. A node may learn late that its
//              session has expired, may step down while it is disconnected, and may resign.
// Left out:    Creating /election; a second service.
// Deviations:  None known. The recipe wakes only one node and does not say how the others learn who
//              leads. Here they list the znodes every `poll_interval` (LeaderLatch.getLeader also
//              asks the service). The guid is not random, but is built from the node's id and its
//              counts of starts and sessions.
// Assumptions: The service is up, reachable, and keeps its disk. No majority of members is needed,
//              and members need not reach each other.
// Cost:        A leader's death costs 1 watch event and 1 round trip to list the znodes. If all
//              nodes watch the leader, it costs n-1 of each, plus n-2 round trips to set new
//              watches. Each member also sends a ping, and gets an answer, three times per session
//              timeout.
// Weaknesses:  There is no leader while the service is down. An isolated leader is not told that
//              its session has expired. With step_down_on_disconnect it stops in time if delays and
//              clock drift are bounded (docs/protocols/zk_recipe.md), but a paused leader does not.
// Scenarios:   tests/scenarios/zk_recipe/
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"
#include "electionlab/services/coordination.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& zk_recipe_display();

/// Which znode a waiting member watches.
enum class WatchedZnode : std::uint8_t {
    /// The znode just before the member's own, as in the recipe. A leader's death then wakes only
    /// one member.
    predecessor,
    leader,  ///< The leader's znode. A leader's death then wakes all members (the herd effect).
};

/// Known bugs that the option `mutations` can inject. docs/validation/museum.md describes each one.
enum class ZkRecipeMutation : std::uint8_t {
    /// Bug: a member mistakes a znode from its earlier session for its current znode.
    trusts_old_node,
    /// Bug: if exists() finds that the znode to watch is already gone, the member still waits for
    /// the watch to fire.
    no_recheck_after_exists,
    forgets_its_node,  ///< bug: a member creates a second znode after a broken connection
};

struct ZkRecipeOptions {
    coordination::SessionOptions sessions;
    WatchedZnode watch = WatchedZnode::predecessor;
    bool step_down_on_disconnect = true;
    bool protected_create = true;
    Duration poll_interval = ms(50);
    Mutations<ZkRecipeMutation> mutations;

    // `Connect` carries no timeout, so the service and its clients must have the same one.
    static constexpr std::array cluster_wide{"session_timeout_ms"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        coordination::SessionOptions::describe(self.sessions, option);
        option("watch", self.watch,
               "The znode that a waiting member watches: its predecessor's, or the leader's, which "
               "wakes all of them at once.");
        option(
            "step_down_on_disconnect", self.step_down_on_disconnect,
            "Whether a leader stops acting while it is disconnected (Curator's LeaderLatch does), "
            "or only when it learns that its session has expired.");
        option(
            "protected_create", self.protected_create,
            "Whether a member that lost the reply to its create looks for its znode, by the guid "
            "in the name, before it makes another.");
        option(
            "poll_interval_ms", self.poll_interval,
            "How often a follower lists the znodes to find out who leads. With 0, it does so only "
            "when a watch fires. If not given, it follows the session timeout as tick_ms does.");
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    /// Throws `InvalidArgument` if an option is invalid. The error message names the option.
    void validate(NodeId nodes) const;
    void derive(const Value& given);
};

struct ZkRecipe {
    using Options = ZkRecipeOptions;

    using Message = coordination::Messages<>;

    // --- commands ---
    /// Tells a member to delete its znode and create a new one, which moves the member to the end
    /// of the queue of candidates.
    struct Resign {
        EL_FIELDS(Resign)
    };
    using Command = std::variant<Resign>;

    // --- state ---
    struct Disk {
        std::int64_t starts = 0;  ///< how many times this member has started
        /// The durable state of the coordination service. Members do not use it.
        coordination::Database service;
        EL_FIELDS(Disk, starts, service)
    };
    /// The kind of request that a member has sent to ZooKeeper and that is not yet answered.
    enum class Asked : std::uint8_t { nothing, create, list, exists, remove };
    struct Memory {
        /// The volatile state of the coordination service. Members do not use it.
        coordination::ConnectionTable connection_table;
        /// The member's session with the coordination service. This field and all fields below it
        /// are used only by members, not by the service.
        coordination::Client client;
        /// Counts the znodes that this node has tried to create since it started. The count is part
        /// of each znode's name, so that the node can recognise its current znode.
        std::int64_t attempts = 0;
        std::string own;  ///< the name of this node's znode, or empty until the node knows the name
        Asked asked = Asked::nothing;
        bool must_list = false;
        bool resigning = false;
        std::string to_watch;  ///< the znode to watch with the next exists() call
        bool acts = false;     ///< whether this node acts as leader
        /// Whether this node is a candidate. A node becomes a candidate when it learns that the
        /// leader's znode was deleted. It stays one until it has listed the znodes to find the new
        /// leader.
        bool is_candidate = false;
        /// The node whose znode had the lowest sequence number when this node last listed the
        /// znodes.
        NodeId leader = no_node;
        Epoch epoch = 0;         ///< the sequence number of the leader's znode, plus 1
        std::int64_t woken = 0;  ///< how many watch events this node has received
        EL_FIELDS(Memory, connection_table, client, attempts, own, asked, must_list, resigning,
                  to_watch, acts, is_candidate, leader, epoch, woken)
    };
    using State = electionlab::State<ZkRecipe>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { tick, ping, silence, poll };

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
    static constexpr auto display = zk_recipe_display;
    static constexpr std::array<Invariant<ZkRecipe>, 2> invariants();
    static std::vector<Property<ZkRecipe>> properties();

 private:
    static NodeId service_of(const Context& ctx) { return ctx.members + 1; }
    static void start_service(State& s, const Context& ctx, NodeId leader, Effects& effects);
    static void start_in_the_queue(State& s, const Context& ctx, Effects& effects);

    static void handle(State& s, const Context& ctx, coordination::ClientEffects& work);
    static void on_client_event(State& s, const Context& ctx, const coordination::ClientEvent& h,
                                coordination::ClientEffects& work);
    static void on_reply(State& s, const Context& ctx, const coordination::Reply& m,
                         coordination::ClientEffects& work);
    static void on_listing(State& s, const Context& ctx, const SharedList<std::string>& names,
                           coordination::ClientEffects& work);
    static void send_next_request(State& s, const Context& ctx, coordination::ClientEffects& work);
};

}  // namespace electionlab
