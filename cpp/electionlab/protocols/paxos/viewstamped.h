// Viewstamped Replication, in which the view number determines which node is the leader (the
// primary). There is no vote among candidates. In a view change, the nodes only agree to move to
// the next view, and they carry every committed operation over into that view.
//
// Source:      B. Oki and B. Liskov, "Viewstamped Replication", PODC 1988; B. Liskov and J.
//              Cowling, "Viewstamped Replication Revisited", MIT-CSAIL-TR-2012-021, 2012, sections
//              4.1 to 4.3 and 5.2. The flaw of 4.3: E. Michael, D. Ports, N. Sharma and A.
//              Szekeres, "Recovering Shared Objects Without Stable Storage", DISC 2017, extended
//              version, appendix B.1.
// Modelled:    Normal operation with Prepare, PrepareOk and Commit (the primary's heartbeat), the
//              view change, recovery with a nonce after a crash, and state transfer.
// Left out:    Clients and their table, checkpoints, reconfiguration, the service's execution.
// Deviations:  Views count from 1, and node 1 is the primary of view 1. The paper needs f+1 of 2f+1
//              nodes, whereas this code needs a majority of any number of nodes. Logs are sent
//              whole. A node that learns of a later view keeps its log until it receives the new
//              log, whereas section 5.2 truncates the log first. The nonce is a counter on disk,
//              which section 4.3 offers as an alternative to a clock. The option `durable_view`
//              follows the 1988 paper, in which a node writes its view to disk before announcing
//              it.
// Assumptions: Nodes fail by crashing. At most a minority is down or recovering at any time,
//              because the state is otherwise lost for good. If `durable_view` is off, every
//              view-change message must arrive or be lost before its sender has crashed and
//              recovered.
// Cost:        A view change of n nodes sends n(n-1) StartViewChange, n-1 DoViewChange and n-1
//              StartView: (n-1)(n+2), when all are up.
// Weaknesses:  If the next primary is down or slow, the view change takes one more timeout.
//              Messages carry whole logs.
// Scenarios:   tests/scenarios/viewstamped/
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/protocols/shared/log_invariants.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& viewstamped_display();

struct ViewstampedOptions {
    Duration heartbeat_interval = ms(50);
    Duration leader_timeout = ms(200);
    Duration view_change_timeout = ms(100);
    Duration retry_interval = ms(50);
    bool durable_view = false;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between an idle primary's Commits; above 0, below leader_timeout_ms.");
        option("leader_timeout_ms", self.leader_timeout,
               "How long the primary may be silent before a node starts a view change.");
        option("view_change_timeout_ms", self.view_change_timeout,
               "How long a view change may take before a node moves on to the next view. Should "
               "exceed four one-way delays.");
        option("retry_interval_ms", self.retry_interval,
               "How long a recovering node waits before it retries; above 0.");
        option("durable_view", self.durable_view,
               "Whether a node writes its view to disk before announcing it, so that it never "
               "recovers into an earlier view.");
    }
    /// Throws `InvalidArgument`, with the option's name, if an option is invalid.
    void validate(NodeId nodes) const;
    void derive(const Value& given) {
        fit_interval(given, "heartbeat_interval_ms", heartbeat_interval, leader_timeout);
    }
    [[nodiscard]] std::vector<std::string> warnings() const {
        return late_heartbeats(heartbeat_interval, "leader_timeout_ms", leader_timeout);
    }
};

struct Viewstamped {
    using Options = ViewstampedOptions;
    using Nodes = NodeSet<1000>;
    using Log = electionlab::Log<LogValue>;  ///< a log of client operations

    // --- messages of normal operation (section 4.1) ---
    struct Prepare {
        Epoch view = 0;
        std::int64_t number = 0;
        LogValue operation;
        /// How many operations are committed (the paper's commit-number).
        std::int64_t committed = 0;
        EL_FIELDS(Prepare, view, number, operation, committed)
    };
    /// A backup confirms that it holds the first `number` operations.
    struct PrepareOk {
        Epoch view = 0;
        std::int64_t number = 0;
        EL_FIELDS(PrepareOk, view, number)
    };
    struct Commit {
        Epoch view = 0;
        std::int64_t committed = 0;
        EL_FIELDS(Commit, view, committed)
    };
    // --- messages of the view change (section 4.2) ---
    struct StartViewChange {
        Epoch view = 0;
        EL_FIELDS(StartViewChange, view)
    };
    struct DoViewChange {
        Epoch view = 0;
        Log log;
        Epoch last_normal = 0;  ///< the latest view in which the sender's status was normal
        std::int64_t committed = 0;
        EL_FIELDS(DoViewChange, view, log, last_normal, committed)
    };
    struct StartView {
        Epoch view = 0;
        Log log;
        std::int64_t committed = 0;
        EL_FIELDS(StartView, view, log, committed)
    };
    // --- messages of recovery (section 4.3) ---
    struct Recovery {
        std::int64_t nonce = 0;
        /// The view that the sender has on its disk. It is 0 if the option `durable_view` is off.
        Epoch view = 0;
        EL_FIELDS(Recovery, nonce, view)
    };
    struct RecoveryResponse {
        Epoch view = 0;
        std::int64_t nonce = 0;
        Log log;  ///< the primary's log; empty if the sender is a backup
        /// The number of committed operations if the sender is the primary, and otherwise 0.
        std::int64_t committed = 0;
        EL_FIELDS(RecoveryResponse, view, nonce, log, committed)
    };
    // --- messages of state transfer (section 5.2) ---
    struct GetState {
        Epoch view = 0;
        EL_FIELDS(GetState, view)
    };
    struct NewState {
        Epoch view = 0;
        Log log;
        std::int64_t committed = 0;
        EL_FIELDS(NewState, view, log, committed)
    };
    using Message = std::variant<Prepare, PrepareOk, Commit, StartViewChange, DoViewChange,
                                 StartView, Recovery, RecoveryResponse, GetState, NewState>;

    /// A client asks the primary to execute an operation. The paper calls this message REQUEST, but
    /// the command has the same name in every protocol with a log.
    struct Propose {
        LogValue value;
        EL_FIELDS(Propose, value)
    };
    using Command = std::variant<Propose>;

    // --- state (Figure 2) ---
    enum class Status : std::uint8_t { normal, view_change, recovering };
    struct Disk {
        /// The nonce of the latest recovery. It is a counter that increases at every restart.
        std::int64_t nonce = 0;
        /// The node's latest view. It is written only if the option `durable_view` is on.
        Epoch view = 0;
        EL_FIELDS(Disk, nonce, view)
    };
    /// The replies that a view change or a recovery has collected so far.
    struct Found {
        Nodes senders;
        /// During a view change, this is the highest `last_normal` in the DoViewChange messages
        /// received so far. During a recovery, it is the highest view in the responses received so
        /// far.
        Epoch view = 0;
        Log log;
        std::int64_t committed = 0;
        /// Whether a recovering node has received a response from the primary of `view`.
        bool from_primary = false;
        EL_FIELDS(Found, senders, view, log, committed, from_primary)
    };
    struct Memory {
        Status status = Status::normal;
        Epoch view = 0;
        Epoch last_normal = 0;
        Log log;
        std::int64_t committed = 0;
        /// The number of operations that each node has acknowledged. Index 0 is node 1. Only the
        /// primary uses this field.
        std::vector<std::int64_t> prepared;
        Nodes starting;         ///< the other nodes that have sent StartViewChange for this view
        bool reported = false;  ///< whether this node has sent DoViewChange for this view
        Found found;
        GhostState<LogValue> ghost;
        EL_FIELDS(Memory, status, view, last_normal, log, committed, prepared, starting, reported,
                  found, ghost)
    };
    using State = electionlab::State<Viewstamped>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { leader, view_change, heartbeat, recovery };

    /// Returns the primary of a view. The nodes take turns, in the order of `nodes` in view 1.
    static constexpr NodeId primary_of(Epoch view, NodeId members) {
        return static_cast<NodeId>((view - 1) % members) + 1;
    }
    /// Returns how many responses a recovering node needs, which is f+1 in a cluster of 2f+1 nodes.
    /// Before the node lost its memory, it may have been part of a quorum that made a decision.
    /// With this many responses, at least one comes from another member of that quorum, so the node
    /// learns of the decision.
    static constexpr std::size_t answers_needed(NodeId members) {
        return members - quorum_size(members) + 1;
    }

    // --- functions that the simulator and the model checker call ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);
    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = viewstamped_display;
    static constexpr std::array<Invariant<Viewstamped>, 3> invariants();
    static std::vector<Property<Viewstamped>> properties();

    // --- access to the log for the log invariants ---
    using Logs = LogInvariants<Viewstamped>;
    static LogView<LogValue> log(const State& s) {
        return {s.memory.log, s.memory.view, s.memory.committed};
    }
    /// Returns the view to which a log entry belongs. Entries do not store a view number, so every
    /// entry is attributed to the last view in which the node's status was normal.
    static Epoch term_at(const State& s, std::int64_t) { return s.memory.last_normal; }

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Prepare& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const PrepareOk& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Commit& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const StartViewChange& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const DoViewChange& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const StartView& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Recovery& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const RecoveryResponse& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const GetState& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const NewState& m, Effects& effects);

    static bool accept_from_primary(State& s, const Context& ctx, NodeId from, Epoch view,
                                    Effects& effects);
    static void begin_view_change(State& s, const Context& ctx, Epoch view, Effects& effects);
    static void send_do_view_change(State& s, const Context& ctx, Effects& effects);
    static void record_do_view_change(State& s, const Context& ctx, NodeId from,
                                      const DoViewChange& m, Effects& effects);
    static void adopt_state(State& s, const Context& ctx, Epoch view, const Log& log,
                            std::int64_t committed, Effects& effects);
    static void set_view(State& s, const Context& ctx, Epoch view, Effects& effects);
    static void enter_normal_status(State& s, const Context& ctx, Effects& effects);
    static void advance_commit(State& s, const Context& ctx, Effects& effects);
    static void send_heartbeat(State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
