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
// Modelled:    Votes ordered by (peer epoch, zxid, server), rounds (the logical clock),
//              notifications with the sender's state, the quorum and the wait that finalises it,
//              back-off of repeated notifications, late joiners that find the ensemble, the epoch
//              agreed on by FOLLOWERINFO, LEADERINFO and ACKEPOCH with both epochs on the disk,
//              NEWLEADER, ACK, UPTODATE, pings twice a tick, initLimit and syncLimit in ticks.
//              zab_log.cpp has synchronisation by DIFF, TRUNC or SNAP, and the broadcast phase.
// Left out:    Compaction, observers, changes of the ensemble, weights.
// Deviations:  ZooKeeper uses TCP connections, but here a link may lose, duplicate or reorder
//              individual messages. Each message therefore carries its epoch, a leader resends each
//              step to a learner that is silent for a tick, and a sender's vote only grows within a
//              round. At the longest interval a node resends its vote even if it hears others,
//              where ZooKeeper resends its last vote when a connection returns.
//              `Closed` models a closed connection or port. A node that crashes sends nothing, as
//              in a power failure, unless it gets the command CloseConnections just before. A node
//              that restarts closes its old connections.
//              A node counts its own vote directly instead of sending itself a message. NEWLEADER
//              includes the DIFF, TRUNC or SNAP, and a follower writes all of it at once. Pings
//              repeat the commit index. The leader counts its timeouts in its own ticks.
// Assumptions: Crash faults, a disk that keeps what was written; safety needs no timing at all.
// Cost:        With all n starting at once, (n-1)(2n-1) to n(n-1)(n+1)/2 notifications; then 7(n-1)
//              messages of discovery and synchronisation.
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
#include "electionlab/protocols/replication/log_invariants.h"

namespace electionlab {

/// A transaction's number: the epoch of the leader that made it, and its place in that epoch.
struct Zxid {
    Epoch epoch = 0;
    std::int64_t counter = 0;

    friend constexpr auto operator<=>(const Zxid&, const Zxid&) = default;
    EL_FIELDS(Zxid, epoch, counter)
};

/// Who should lead, and the end of that node's history.
struct ZabVote {
    NodeId leader = no_node;
    Zxid zxid;             ///< its last transaction
    Epoch peer_epoch = 0;  ///< the last epoch that it took part in

    EL_FIELDS(ZabVote, leader, zxid, peer_epoch)
};

/// The order that decides an election: peer epoch, then zxid, then the server's number.
constexpr bool better(const ZabVote& a, const ZabVote& b) {
    if (a.peer_epoch != b.peer_epoch) {
        return a.peer_epoch > b.peer_epoch;
    }
    return a.zxid != b.zxid ? a.zxid > b.zxid : a.leader > b.leader;
}

/// Documented bugs, for the museum; see docs/teaching/museum.md.
enum class ZabMutation : std::uint8_t {
    fle_backward_round,  ///< who is said to lead in an earlier round believes it
    fle_mixed_epochs,    ///< a follower goes on telling the epoch it voted in
};

/// What a node has on its disk at first.
struct ZabHistory {
    Epoch current_epoch = 0;
    Epoch zxid_epoch = 0;
    std::int64_t zxid_counter = 0;

    EL_FIELDS(ZabHistory, current_epoch, zxid_epoch, zxid_counter)
};

struct ZabOptions {
    Duration tick_time = ms(40);
    std::int64_t init_limit = 10;
    std::int64_t sync_limit = 5;
    Duration finalize_wait = ms(40);
    Duration min_notification_interval = ms(40);
    Duration max_notification_interval = ms(400);
    Duration connect_retry = ms(40);
    std::int64_t connect_tries = 5;
    std::vector<ZabHistory> histories;
    Mutations<ZabMutation> mutations;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("tick_time_ms", self.tick_time,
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
               "last zxid), starting with node 1. If empty, all nodes are new.");
        option("mutations", self.mutations, "Names of the bugs to inject; see docs/teaching/museum.md.");
    }
    void validate(NodeId nodes) const;

    [[nodiscard]] TimerSpec half_tick() const { return TimerSpec::fixed({tick_time.ns / 2}); }
    [[nodiscard]] TimerSpec init_time() const { return TimerSpec::fixed(tick_time * init_limit); }
    [[nodiscard]] TimerSpec sync_time() const { return TimerSpec::fixed(tick_time * sync_limit); }
    /// The wait before a vote is repeated, after so many repetitions.
    [[nodiscard]] TimerSpec notification_interval(std::int64_t repeated) const;
};

struct Zab {
    using Options = ZabOptions;
    using Vote = ZabVote;

    /// What a server does: LOOKING for a leader, FOLLOWING or LEADING.
    enum class Peer : std::uint8_t { looking, following, leading };
    /// How far a learner has come with its leader, on either side.
    enum class Stage : std::uint8_t { connecting, discovered, synchronised, broadcast, gone };

    /// How a follower gets the leader's history: by appending to its own, by truncating its own
    /// first, or by replacing it.
    enum class Sync : std::uint8_t { diff, trunc, snap };

    struct Transaction {
        Zxid zxid;
        std::int64_t value = 0;
        [[nodiscard]] std::string label() const { return std::to_string(value); }
        EL_FIELDS(Transaction, zxid, value)
    };

    // --- messages of the election ---
    /// "I vote for", or from a node that is not looking: "we have".
    struct Notification {
        Vote vote;
        Epoch round = 0;  ///< the election that the vote belongs to
        Peer state = Peer::looking;
        EL_FIELDS(Notification, vote, round, state)
    };
    // --- messages between a leader and its learners ---
    /// "I have accepted this epoch; which is the new one?"
    struct FollowerInfo {
        Epoch accepted_epoch = 0;
        EL_FIELDS(FollowerInfo, accepted_epoch)
    };
    /// "The new epoch": above all that a quorum has accepted.
    struct LeaderInfo {
        Epoch epoch = 0;
        EL_FIELDS(LeaderInfo, epoch)
    };
    /// "I accept it, and my history is this."
    struct AckEpoch {
        Epoch epoch = 0;
        bool counts = false;  ///< not if this epoch was accepted before: one acceptance for each
        Epoch current_epoch = 0;
        Zxid zxid;
        EL_FIELDS(AckEpoch, epoch, counts, current_epoch, zxid)
    };
    /// "This history opens the epoch."
    struct NewLeader {
        Epoch epoch = 0;
        Zxid zxid;
        Sync sync = Sync::diff;
        std::int64_t keep = 0;                    ///< how many transactions the follower keeps
        std::vector<Transaction> transactions{};  ///< those that follow them
        EL_FIELDS(NewLeader, epoch, zxid, sync, keep, transactions)
    };
    struct Ack {
        Epoch epoch = 0;
        std::int64_t held = 0;  ///< the length of the follower's history
        EL_FIELDS(Ack, epoch, held)
    };
    /// "A quorum has it: begin."
    struct UpToDate {
        Epoch epoch = 0;
        std::int64_t committed = 0;
        EL_FIELDS(UpToDate, epoch, committed)
    };
    /// From a leader, and back.
    struct Ping {
        Epoch epoch = 0;
        std::int64_t committed = 0;
        EL_FIELDS(Ping, epoch, committed)
    };
    /// The connection is closed, or there is none to be had.
    struct Closed {
        EL_FIELDS(Closed)
    };
    // --- messages of the broadcast phase ---
    struct Proposal {
        Epoch epoch = 0;
        std::int64_t after = 0;  ///< how many transactions precede these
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
    /// What the system does for a process that is killed: its connections are closed, and all who
    /// were connected learn it. For a crash of the node right after, which is silent by itself.
    struct CloseConnections {
        EL_FIELDS(CloseConnections)
    };
    /// A client asks the leader to broadcast a value.
    struct Propose {
        std::int64_t value = 0;
        EL_FIELDS(Propose, value)
    };
    using Command = std::variant<CloseConnections, Propose>;

    // --- state ---
    struct Disk {
        Epoch accepted_epoch = 0;  ///< of the last LEADERINFO that was accepted
        Epoch current_epoch = 0;   ///< of the last NEWLEADER that was accepted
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
    /// One of each node, ascending. It knows how many agree, so that a vote costs the same in any
    /// cluster.
    class Ballots {
     public:
        using value_type = Ballot;
        [[nodiscard]] auto begin() const { return all_.begin(); }
        [[nodiscard]] auto end() const { return all_.end(); }
        [[nodiscard]] std::size_t size() const { return all_.size(); }
        [[nodiscard]] const Ballot* find(NodeId node) const;
        /// In place of what this node said before.
        void put(const Ballot& ballot);
        void clear() {
            all_.clear();
            agreeing_ = 0;
        }
        /// How many say the same as this one; they are counted when another was asked about last.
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
        Ballot asked_{no_node, {}, -1};  // nothing yet: no ballot is of that round
        std::size_t agreeing_ = 0;       // with that
    };
    /// What a leader knows of a learner.
    struct Learner {
        NodeId node = no_node;
        Stage stage = Stage::connecting;  ///< what it has answered last; gone: it was closed
        std::int64_t deadline = 0;        ///< the last tick at which its silence does not matter
        bool accepted = false;            ///< its ACKEPOCH counts
        bool acknowledged = false;        ///< its ACK counts
        bool waited = false;              ///< a tick has begun since it was last told something
        std::int64_t held = 0;            ///< how many transactions it has acknowledged
        Zxid zxid{};                      ///< the end of its history before synchronisation
        EL_FIELDS(Learner, node, stage, deadline, accepted, acknowledged, waited, held, zxid)
    };
    enum class Phase : std::uint8_t { election, discovery, acceptance, synchronisation, broadcast };
    struct Memory {
        Peer peer = Peer::looking;
        // FastLeaderElection
        Epoch round = 0;            ///< the logical clock
        Vote proposal;              ///< whom this node votes for in this round
        Ballots votes;              ///< of this round
        Ballots ensemble;           ///< of nodes that are not looking, of any round
        bool finalizing = false;    ///< a quorum agrees; a better vote may still come
        std::int64_t repeated = 0;  ///< how often this round's vote was repeated
        // once it is decided
        Vote decided;
        Epoch decided_round = 0;
        Epoch epoch = 0;                  ///< the new epoch, once known
        Stage stage = Stage::connecting;  ///< a follower's
        std::int64_t refusals = 0;
        AckEpoch accepted;              ///< a follower's answer, to be repeated
        Phase phase = Phase::election;  ///< a leader's
        std::vector<Learner> learners;
        std::int64_t tick = 0;
        bool half = false;
        std::int64_t committed = 0;  ///< how many transactions it knows to be committed
        Witness<Transaction> witness;
        EL_FIELDS(Memory, peer, round, proposal, votes, ensemble, finalizing, repeated, decided,
                  decided_round, epoch, stage, refusals, accepted, phase, learners, tick, half,
                  committed, witness)
    };
    using State = electionlab::State<Zab>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { notification, finalize, connect, read, phase, tick };

    // --- inputs ---
    static Disk initial_disk(const Options& options, NodeId node);
    /// All have the leader's history, and its epoch.
    static Disk warm_disk(const Options& options, NodeId node, NodeId leader);
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static constexpr std::array<Promise<Zab>, 3> invariants();
    static std::vector<Property<Zab>> properties();

    // --- the log, as its promises see it ---
    using Logs = LogPromises<Zab>;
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

    // FastLeaderElection
    static void look(State& s, const Context& ctx, Effects& effects);
    static void send_notifications(State& s, const Context& ctx, Effects& effects);
    static void on_vote(State& s, const Context& ctx, NodeId from, const Notification& m,
                        Effects& effects);
    static void on_ensemble(State& s, const Context& ctx, NodeId from, const Notification& m,
                            Effects& effects);
    static bool leads_indeed(const State& s, const Context& ctx, const Ballots& ballots,
                             const Notification& m);
    static void count_votes(State& s, const Context& ctx, Effects& effects);
    static void decide(State& s, const Context& ctx, const Vote& vote, Epoch round,
                       Effects& effects);
    // a follower
    static void follow(State& s, const Context& ctx, Effects& effects);
    static bool is_from_leader(const State& s, NodeId from, Effects& effects);
    static void leave(State& s, const Context& ctx, Effects& effects);
    // a leader
    static void lead(State& s, const Context& ctx, Effects& effects);
    static Learner* learner(State& s, NodeId node);
    static Learner* learner_of(State& s, NodeId from, Epoch epoch, Effects& effects);
    static void choose_epoch(State& s, const Context& ctx, Effects& effects);
    static void accept_epoch(State& s, const Context& ctx, Effects& effects);
    static void establish(State& s, const Context& ctx, Effects& effects);
    static void next_step(const State& s, Learner& l, Effects& effects);
    static void half_tick(State& s, const Context& ctx, Effects& effects);
    static void close_silent(State& s, Effects& effects);
    // the history (zab_log.cpp)
    static NewLeader synchronisation(const State& s, const Learner& l);
    static void synchronise(State& s, const NewLeader& m, Effects& effects);
    static void propose(State& s, const Context& ctx, std::int64_t value, Effects& effects);
    static void commit(State& s, const Context& ctx, Effects& effects);
    static void learn(State& s, std::int64_t committed);
};

namespace detail {
template <>
inline constexpr bool is_list<Zab::Ballots> = true;
}  // namespace detail

}  // namespace electionlab
