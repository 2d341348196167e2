// Zab's election as in ZooKeeper: FastLeaderElection finds a node that a quorum votes for.
// Discovery and synchronisation then make that node the leader of a new epoch.
//
// Source:      F. Junqueira, B. Reed and M. Serafini, "Zab: High-performance broadcast for
//              primary-backup systems", DSN 2011, phases 0 to 2; A. Medeiros, "ZooKeeper's atomic
//              broadcast protocol: Theory and practice", 2012, sections 3 and 4; and ZooKeeper's
//              own rules where they differ: FastLeaderElection, Leader, LearnerHandler and Learner
//              of its server (3.9). Most of this code was read. The papers were not, so their
//              phases are based on their widely known content. Discovery was compared with
//              ZooKeeper's published TLA+ specification.
// Modelled:    The election orders votes by (peer epoch, zxid, server id) and runs in rounds
//              (ZooKeeper's logical clock). Notifications carry the sender's state, and are
//              repeated with backoff. A node that sees a quorum waits briefly before it decides,
//              and a node that starts late finds the existing leader. FollowerInfo, LeaderInfo and
//              AckEpoch agree on the new epoch, and a node stores both its accepted and its current
//              epoch on disk. NewLeader, Ack and UpToDate complete the handshake. The leader pings
//              twice per tick, and initLimit and syncLimit are counted in ticks. zab_log.cpp has
//              synchronisation by DIFF, TRUNC or SNAP, and the broadcast phase.
// Left out:    Compaction, observers, changes of the ensemble, weights.
// Deviations:  ZooKeeper uses TCP connections, but here a link may lose, duplicate or reorder
//              individual messages. Four rules make up for that. Each message carries its epoch. A
//              leader resends a handshake message if the learner is silent for a tick. Within a
//              round, a node never replaces a peer's stored vote with a worse one. After its first
//              resend, a node keeps resending its vote even while it hears from other nodes,
//              whereas ZooKeeper resends its last vote when a connection is restored.
//              `Closed` models a closed connection or port. A node that crashes sends nothing, as
//              in a power failure, unless it gets the command CloseConnections just before. A node
//              that restarts closes its old connections.
//              A node counts its own vote directly instead of sending itself a message. NewLeader
//              includes the DIFF, TRUNC or SNAP, and a follower writes all of it at once. Pings
//              repeat the commit index. The leader counts its timeouts in its own ticks.
// Assumptions: Crash faults, a durable disk. Safety does not depend on timing.
// Cost:        If all n nodes start at once, the election takes between (n-1)(2n-1) and
//              n(n-1)(n+1)/2 notifications. Discovery and synchronisation take 7(n-1) messages.
// Weaknesses:  A node may wait up to max_notification_interval for a vote to be resent. A follower
//              that has accepted a higher epoch than the leader's cannot join it.
// Scenarios:   tests/scenarios/zab/
#pragma once

#include <array>
#include <compare>
#include <variant>
#include <vector>

#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/shared/log_invariants.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& zab_display();

/// A transaction id. It consists of the epoch of the leader that proposed the transaction, and a
/// counter within that epoch.
struct Zxid {
    Epoch epoch = 0;
    std::int64_t counter = 0;

    friend constexpr auto operator<=>(const Zxid&, const Zxid&) = default;
    EL_FIELDS(Zxid, epoch, counter)
};

/// A vote in FastLeaderElection. It names a candidate and says how recent that candidate's history
/// is.
struct ZabVote {
    NodeId leader = no_node;
    Zxid zxid;  ///< the candidate's last transaction
    /// The candidate's current epoch, which is the last epoch in which it took part.
    Epoch peer_epoch = 0;

    EL_FIELDS(ZabVote, leader, zxid, peer_epoch)
    static constexpr bool zero_is_none = true;
};

/// Returns whether vote `a` beats vote `b`. Votes are compared by peer epoch, then by zxid, then by
/// server id.
constexpr bool better(const ZabVote& a, const ZabVote& b) {
    if (a.peer_epoch != b.peer_epoch) {
        return a.peer_epoch > b.peer_epoch;
    }
    return a.zxid != b.zxid ? a.zxid > b.zxid : a.leader > b.leader;
}

/// Known bugs that the option `mutations` can inject. docs/validation/museum.md describes each one.
enum class ZabMutation : std::uint8_t {
    /// Bug: a node becomes the leader by counting votes from an earlier election round.
    fle_backward_round,
    /// Bug: after joining a leader, a follower still reports the old epoch from the winning vote,
    /// instead of the leader's new epoch.
    fle_mixed_epochs,
};

/// The initial contents of a node's disk.
struct ZabHistory {
    Epoch current_epoch = 0;
    Epoch zxid_epoch = 0;
    std::int64_t zxid_counter = 0;

    EL_FIELDS(ZabHistory, current_epoch, zxid_epoch, zxid_counter)
};

struct ZabOptions {
    Duration tick = ms(40);
    std::int64_t init_limit = 10;
    std::int64_t sync_limit = 5;
    Duration finalize_wait = ms(40);
    Duration min_notification_interval = ms(40);
    Duration max_notification_interval = ms(400);
    Duration connect_retry = ms(40);
    std::int64_t connect_tries = 5;
    std::vector<ZabHistory> histories;
    bool allow_impossible = false;
    Mutations<ZabMutation> mutations;

    static constexpr std::array cluster_wide{"allow_impossible"};

    static constexpr std::array per_node{"histories"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("tick_ms", self.tick,
               "Length of a tick; above 0. A leader pings twice per tick. ZooKeeper uses 2000.");
        option("init_limit", self.init_limit,
               "How many ticks each step of discovery and synchronisation may take; at least 1.");
        option("sync_limit", self.sync_limit,
               "How many ticks of silence make a leader and a follower disconnect; at least 1.");
        option("finalize_wait_ms", self.finalize_wait,
               "How long a quorum of votes must stay unchallenged; above 0. Should exceed two "
               "one-way delays. ZooKeeper uses 200.");
        option("min_notification_interval_ms", self.min_notification_interval,
               "How long a node that is looking for a leader initially waits before it resends its "
               "vote; above 0. ZooKeeper uses 200.");
        option("max_notification_interval_ms", self.max_notification_interval,
               "The interval between resends doubles up to this limit, which must be at least the "
               "initial interval. ZooKeeper uses 60000.");
        option(
            "connect_retry_ms", self.connect_retry,
            "Time between attempts to connect to the elected leader; above 0. ZooKeeper uses 100.");
        option("connect_tries", self.connect_tries,
               "How many refused connections make a follower start a new election; at least 1. "
               "ZooKeeper uses 5.");
        option("histories", self.histories,
               "Each node's initial disk as (current epoch, epoch of its last zxid, counter of its "
               "last zxid), in the order of `nodes`. If empty, all nodes are new.");
        option("allow_impossible", self.allow_impossible,
               "Also accept histories that no run of Zab can produce. Zab's guarantees do not hold "
               "for them.");
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given);

    [[nodiscard]] TimerSpec half_tick() const { return TimerSpec::fixed({tick.ns / 2}); }
    [[nodiscard]] TimerSpec init_time() const { return TimerSpec::fixed(tick * init_limit); }
    [[nodiscard]] TimerSpec sync_time() const { return TimerSpec::fixed(tick * sync_limit); }
    /// Returns how long a node waits before it resends its vote. `repeated` is the number of times
    /// that the node has already resent the vote.
    [[nodiscard]] TimerSpec notification_interval(std::int64_t repeated) const;
};

struct Zab {
    using Options = ZabOptions;
    using Vote = ZabVote;

    /// ZooKeeper's server states LOOKING, FOLLOWING and LEADING.
    enum class Peer : std::uint8_t { looking, following, leading };
    /// The progress of a follower's handshake with its leader. The follower and the leader each
    /// keep their own copy.
    enum class Stage : std::uint8_t { connecting, discovered, synchronised, broadcast, gone };

    /// How a follower gets the leader's history. With `diff` it appends the missing transactions,
    /// with `trunc` it first truncates its own history, and with `snap` it replaces its whole
    /// history.
    enum class Sync : std::uint8_t { diff, trunc, snap };

    struct Transaction {
        Zxid zxid;
        LogValue value;
        [[nodiscard]] std::string label() const { return value.label(); }
        EL_FIELDS(Transaction, zxid, value)
    };

    // --- messages of the election ---
    /// Carries a vote. A node that is still looking for a leader sends its current vote. A
    /// following or leading node sends the vote that won the election.
    struct Notification {
        Vote vote;
        Epoch round = 0;  ///< the election round that the vote belongs to
        Peer state = Peer::looking;
        EL_FIELDS(Notification, vote, round, state)
    };
    // --- messages between a leader and its learners ---
    /// A follower reports its last accepted epoch, and asks the leader for the new epoch.
    struct FollowerInfo {
        Epoch accepted_epoch = 0;
        EL_FIELDS(FollowerInfo, accepted_epoch)
    };
    /// The leader proposes a new epoch. That epoch is higher than all the accepted epochs that the
    /// leader has collected from a quorum.
    struct LeaderInfo {
        Epoch epoch = 0;
        EL_FIELDS(LeaderInfo, epoch)
    };
    /// A follower accepts the new epoch, and reports its current epoch and last zxid.
    struct AckEpoch {
        Epoch epoch = 0;
        /// Whether this message counts towards the leader's quorum. It is false if the follower had
        /// already accepted this epoch. Otherwise one follower could help two leaders to establish
        /// the same epoch.
        bool counts = false;
        Epoch current_epoch = 0;
        Zxid zxid;
        EL_FIELDS(AckEpoch, epoch, counts, current_epoch, zxid)
    };
    /// The leader sends the history with which the new epoch starts.
    struct NewLeader {
        Epoch epoch = 0;
        Zxid zxid;
        Sync sync = Sync::diff;
        /// The number of transactions that the follower keeps from the start of its own history.
        std::int64_t keep = 0;
        /// The transactions that the follower appends after the first `keep` transactions.
        std::vector<Transaction> transactions{};
        EL_FIELDS(NewLeader, epoch, zxid, sync, keep, transactions)
    };
    struct Ack {
        Epoch epoch = 0;
        std::int64_t held = 0;  ///< the length of the follower's history
        EL_FIELDS(Ack, epoch, held)
    };
    /// The leader tells a follower that a quorum has synchronised, so the broadcast phase begins.
    struct UpToDate {
        Epoch epoch = 0;
        std::int64_t committed = 0;
        EL_FIELDS(UpToDate, epoch, committed)
    };
    /// The leader's heartbeat. A follower answers it with a Ping of its own.
    struct Ping {
        Epoch epoch = 0;
        std::int64_t committed = 0;
        EL_FIELDS(Ping, epoch, committed)
    };
    /// Models a TCP connection that was closed or refused.
    struct Closed {
        EL_FIELDS(Closed)
    };
    // --- messages of the broadcast phase ---
    struct Proposal {
        Epoch epoch = 0;
        /// The number of transactions in the leader's history that precede `transactions`.
        std::int64_t after = 0;
        std::vector<Transaction> transactions;
        EL_FIELDS(Proposal, epoch, after, transactions)
    };
    struct AckProposal {
        Epoch epoch = 0;
        std::int64_t held = 0;
        EL_FIELDS(AckProposal, epoch, held)
    };
    struct Commit {
        Epoch epoch = 0;
        std::int64_t committed = 0;
        EL_FIELDS(Commit, epoch, committed)
    };
    using Message = std::variant<Notification, FollowerInfo, LeaderInfo, AckEpoch, NewLeader, Ack,
                                 UpToDate, Ping, Closed, Proposal, AckProposal, Commit>;

    // --- commands ---
    /// Closes all of the node's connections, as the operating system does when a process is killed.
    /// To model a killed process, give this command just before the crash. Otherwise peers notice
    /// the crash only through their timeouts.
    struct CloseConnections {
        EL_FIELDS(CloseConnections)
    };
    /// A client asks the leader to broadcast a value.
    struct Propose {
        LogValue value;
        EL_FIELDS(Propose, value)
    };
    using Command = std::variant<CloseConnections, Propose>;

    // --- state ---
    struct Disk {
        Epoch accepted_epoch = 0;  ///< the epoch of the last accepted LeaderInfo
        Epoch current_epoch = 0;   ///< the epoch of the last accepted NewLeader
        Zxid last_zxid;
        Log<Transaction> history{};
        EL_FIELDS(Disk, accepted_epoch, current_epoch, last_zxid, history)
    };
    struct Ballot {
        NodeId node = no_node;
        Vote vote;
        Epoch round = 0;
        Peer state = Peer::looking;
        EL_FIELDS(Ballot, node, vote, round, state)
    };
    /// Holds each node's latest vote (`Ballot`), sorted by node id. The class caches how many votes
    /// agree, so the time to count a new vote does not grow with the cluster size.
    class Ballots {
     public:
        using value_type = Ballot;
        [[nodiscard]] auto begin() const { return all_.begin(); }
        [[nodiscard]] auto end() const { return all_.end(); }
        [[nodiscard]] std::size_t size() const { return all_.size(); }
        [[nodiscard]] const Ballot* find(NodeId node) const;
        /// Stores a ballot, and replaces the previous ballot of the same node.
        void put(const Ballot& ballot);
        void clear() {
            all_.clear();
            agreeing_ = 0;
        }
        /// Returns how many stored ballots agree with `ballot`. The count is cached, so it is
        /// computed again only if the previous call asked about a different ballot.
        std::size_t agreeing_with(const Ballot& ballot);
        friend bool operator==(const Ballots& a, const Ballots& b) { return a.all_ == b.all_; }
        friend void from_value(const Value& value, Ballots& ballots) {
            ballots.clear();
            for (const Value& item : *value.get_if<Value::List>()) {
                Ballot ballot;
                electionlab::from_value(item, ballot);
                ballots.put(ballot);
            }
        }

     private:
        std::vector<Ballot> all_;
        // The ballot for which the count is cached. The initial round -1 matches no real ballot.
        Ballot cached_{no_node, {}, -1};
        std::size_t agreeing_ = 0;  // how many ballots agree with `cached_`
    };
    /// The state that the leader keeps about one learner. "Learner" is ZooKeeper's word for a node
    /// that connects to the leader.
    struct Learner {
        NodeId node = no_node;
        /// The last step of the handshake that the learner has answered, or `gone` if its
        /// connection is closed.
        Stage stage = Stage::connecting;
        /// A tick number. The leader closes the connection after this tick, unless it hears from
        /// the learner again.
        std::int64_t deadline = 0;
        bool accepted = false;      ///< whether the learner's AckEpoch counts towards the quorum
        bool acknowledged = false;  ///< whether the learner's Ack counts towards the quorum
        /// Whether a tick has begun since the leader last sent this learner a handshake message. If
        /// so, the leader resends the message at the next tick.
        bool waited = false;
        std::int64_t held = 0;  ///< how many transactions the learner has acknowledged
        /// The id of the learner's last transaction, as reported before synchronisation.
        Zxid zxid{};
        EL_FIELDS(Learner, node, stage, deadline, accepted, acknowledged, waited, held, zxid)
    };
    enum class Phase : std::uint8_t { election, discovery, acceptance, synchronisation, broadcast };
    struct Memory {
        Peer peer = Peer::looking;
        // The next fields are the state of the election (ZooKeeper's FastLeaderElection).
        Epoch round = 0;  ///< the election round, which ZooKeeper calls the logical clock
        Vote proposal;    ///< this node's vote in the current round
        Ballots votes;    ///< the votes received in the current round
        /// The votes received from nodes that already follow or lead. These votes may be from any
        /// election round.
        Ballots ensemble;
        /// True while a quorum agrees with this node's vote, but the node still waits briefly in
        /// case a better vote arrives.
        bool finalizing = false;
        std::int64_t repeated = 0;  ///< how many times the node has resent its vote in this round
        // This field and the following ones are used after the election is decided.
        Vote decided;
        Epoch decided_round = 0;
        Epoch epoch = 0;  ///< the new epoch, once known
        /// While the node follows, this is the progress of its handshake with the leader.
        Stage stage = Stage::connecting;
        std::int64_t refusals = 0;
        /// The AckEpoch message that this follower has sent. The follower keeps the message in case
        /// it must send it again.
        AckEpoch accepted;
        /// While the node leads, this is the phase of Zab that it has reached.
        Phase phase = Phase::election;
        std::vector<Learner> learners;
        std::int64_t tick = 0;
        bool half = false;
        std::int64_t committed = 0;  ///< how many transactions the node knows to be committed
        GhostState<Transaction> ghost;
        EL_FIELDS(Memory, peer, round, proposal, votes, ensemble, finalizing, repeated, decided,
                  decided_round, epoch, stage, refusals, accepted, phase, learners, tick, half,
                  committed, ghost)
    };
    using State = electionlab::State<Zab>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { notification, finalize, connect, read, phase, tick };

    // --- functions that the simulator and the model checker call ---
    static Disk initial_disk(const Options& options, NodeId node);
    /// Returns a node's disk for a run with an initial leader. Every node has that leader's history
    /// and epoch.
    static Disk warm_disk(const Options& options, NodeId node, NodeId leader);
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static WriteRules write_rules(const Options& options);
    static constexpr auto display = zab_display;
    static constexpr std::array<Invariant<Zab>, 3> invariants();
    static std::vector<Property<Zab>> properties();

    // --- access to the log for the log invariants ---
    using Logs = LogInvariants<Zab>;
    static LogView<Transaction> log(const State& s) {
        return {s.disk.history, s.disk.current_epoch, s.memory.committed};
    }
    static Epoch term_at(const State& s, std::int64_t index) {
        return s.disk.history.at(index).zxid.epoch;
    }

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Notification& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const FollowerInfo& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const LeaderInfo& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const AckEpoch& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const NewLeader& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ack& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const UpToDate& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ping& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Closed& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Proposal& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const AckProposal& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Commit& m, Effects& effects);

    // --- FastLeaderElection ---
    static void look_for_leader(State& s, const Context& ctx, Effects& effects);
    static void send_notifications(State& s, const Context& ctx, Effects& effects);
    static void on_vote(State& s, const Context& ctx, NodeId from, const Notification& m,
                        Effects& effects);
    static void on_ensemble(State& s, const Context& ctx, NodeId from, const Notification& m,
                            Effects& effects);
    static bool check_leader(const State& s, const Context& ctx, const Ballots& ballots,
                             const Notification& m);
    static void count_votes(State& s, const Context& ctx, Effects& effects);
    static void decide(State& s, const Context& ctx, const Vote& vote, Epoch round,
                       Effects& effects);
    // --- follower ---
    static void follow(State& s, const Context& ctx, Effects& effects);
    static bool is_from_leader(const State& s, NodeId from, Effects& effects);
    static void disconnect_and_look(State& s, const Context& ctx, Effects& effects);
    // --- leader ---
    static void lead(State& s, const Context& ctx, Effects& effects);
    static Learner* learner(State& s, NodeId node);
    static Learner* learner_of(State& s, NodeId from, Epoch epoch, Effects& effects);
    static void choose_epoch(State& s, const Context& ctx, Effects& effects);
    static void accept_epoch(State& s, const Context& ctx, Effects& effects);
    static void establish(State& s, const Context& ctx, Effects& effects);
    static void send_next_step(const State& s, Learner& l, Effects& effects);
    static void half_tick(State& s, const Context& ctx, Effects& effects);
    static void close_silent(State& s, Effects& effects);
    // --- synchronisation and broadcast (zab_log.cpp) ---
    static NewLeader synchronisation(const State& s, const Learner& l);
    static void synchronise(State& s, const NewLeader& m, Effects& effects);
    static void propose(State& s, const Context& ctx, LogValue value, Effects& effects);
    static void commit(State& s, const Context& ctx, Effects& effects);
    static void update_committed(State& s, std::int64_t committed);
};

namespace detail {
template <>
inline constexpr bool is_list<Zab::Ballots> = true;
}  // namespace detail

}  // namespace electionlab
