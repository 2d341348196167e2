// The whole Raft protocol. It adds a replicated log, membership changes and snapshots to the
// election of election.h.
//
// Source:      D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm"
//              (extended version), 2014: Figures 2 and 13, sections 5.3 to 8. Ongaro's thesis: 3.8
//              (lost disks), 3.10 (transfer), chapter 4 (single-server changes, as corrected on the
//              raft-dev list in 2015). Kafka's KIP-595 (EndQuorumEpoch).
// Modelled:    replication_rules.h: AppendEntries, commits, clients and snapshots.
//              membership_rules.h: membership changes, leadership transfer and resignation.
// Left out:    Client sessions, and snapshots in chunks. The state machine is just the sequence of
//              applied entries, and a node applies an entry as soon as it knows it to be committed.
// Deviations:  A leader tells a member that it was removed. A node also remembers across restarts
//              that a configuration is committed. Both rules keep removed members from running for
//              election. A learner counts as caught up once its missing entries fit into one
//              message.
// Scenarios:   tests/scenarios/raft_log/
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "electionlab/protocols/raft/raft_log_options.h"
#include "electionlab/protocols/shared/log_invariants.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& raft_log_display();

struct RaftLog : RaftMessages {
    using Options = RaftLogOptions;
    using Election = RaftElection<RaftLog>;
    using Extensions = RaftExtensions<RaftLog>;
    using WithTimeoutPolicy = RaftWithPolicy<RaftLog>;
    using Logs = LogInvariants<RaftLog>;
    using Bug = RaftLogBugs<RaftLog>;
    using Index = std::int64_t;
    using Nodes = Configuration::Nodes;

    /// A log entry holds a client's value or a configuration. A leader's no-op holds neither.
    struct Entry {
        Term term = 0;
        std::optional<LogValue> value{};
        std::optional<Configuration> members{};
        EL_FIELDS(Entry, term, value, members)
        [[nodiscard]] std::string label(const NodeLabels& labels = {}) const;
    };
    /// A configuration and the index of its log entry. The initial configuration has index 0.
    struct Membership {
        Index index = 0;
        Configuration members;
        EL_FIELDS(Membership, index, members)
    };

    // --- Messages (Figures 2 and 13) ---
    struct AppendEntries {
        Term term = 0;
        /// The term and index of the entry just before `entries`. The Raft paper calls them
        /// prevLogTerm and prevLogIndex.
        LogEnd previous;
        std::vector<Entry> entries;
        Index commit = 0;  ///< The leader's commit index.
        /// The leader numbers its rounds of heartbeats, and this field says which round the message
        /// belongs to (see `RoundHeartbeat`). It is 0 if no read or lease depends on the reply.
        std::int64_t round = 0;
        EL_FIELDS(AppendEntries, term, previous, entries, commit, round)
    };
    /// The reply to both AppendEntries and InstallSnapshot.
    struct AppendEntriesReply {
        Term term = 0;
        bool success = false;
        /// On success, the two logs match up to this index. On failure, this is the highest index
        /// at which the logs might match.
        Index index = 0;
        std::int64_t round = 0;
        EL_FIELDS(AppendEntriesReply, term, success, index, round)
    };
    struct InstallSnapshot {
        Term term = 0;
        Log<Entry> applied;  ///< The applied entries. They represent the state machine.
        Membership configuration;
        EL_FIELDS(InstallSnapshot, term, applied, configuration)
    };
    /// Tells the followers that the leader has resigned, like EndQuorumEpoch in Kafka's KRaft.
    struct Resignation {
        Term term = 0;
        /// The nodes that should run for election next. The node with the most complete log comes
        /// first.
        std::vector<NodeId> successors;
        EL_FIELDS(Resignation, term, successors)
    };
    /// A PreVote request that carries the sender's software version, as in RabbitMQ's Ra.
    struct VersionedPreVote {
        PreVote request;
        std::int64_t version = 0;
        EL_FIELDS(VersionedPreVote, request, version)
    };
    using Message =
        std::variant<RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply, PreVote,
                     PreVoteReply, TimeoutNow, TransferRequestVote, InstallSnapshot, Resignation,
                     Heartbeat, HeartbeatReply, VersionedPreVote>;

    // --- Commands ---
    struct Propose {
        LogValue value;
        EL_FIELDS(Propose, value)
    };
    /// Adds a voter. The node first joins as a learner, and is promoted once it has caught up.
    struct AddVoter {
        NodeId member = no_node;
        EL_FIELDS(AddVoter, member)
    };
    /// Adds a learner, or demotes a voter.
    struct AddLearner {
        NodeId member = no_node;
        EL_FIELDS(AddLearner, member)
    };
    struct RemoveMember {
        NodeId member = no_node;
        EL_FIELDS(RemoveMember, member)
    };
    /// Changes the set of voters, using joint consensus. New voters first catch up as learners.
    struct ChangeVoters {
        Nodes voters;
        EL_FIELDS(ChangeVoters, voters)
    };
    struct TakeSnapshot {
        EL_FIELDS(TakeSnapshot)
    };
    struct Resign {
        EL_FIELDS(Resign)
    };
    using Command = std::variant<Propose, Read, AddVoter, AddLearner, RemoveMember, ChangeVoters,
                                 TakeSnapshot, TransferLeadership, CancelTransfer, Resign>;

    // --- State (Figure 2) ---
    struct Disk {
        Term current_term = 0;
        NodeId voted_for = no_node;
        /// The whole log. A real node would delete the entries up to `snapshot_index`, but here
        /// they stay and serve as the snapshot's contents. A leader sends them only in
        /// InstallSnapshot, never in AppendEntries.
        Log<Entry> log;
        Index snapshot_index = 0;
        /// The snapshot's configuration, followed by the configurations in the log. The list is
        /// empty if the node has lost its disk.
        Log<Membership> configurations;
        /// The index of the last configuration that the node knows to be committed.
        Index committed_configuration = 0;
        EL_FIELDS(Disk, current_term, voted_for, log, snapshot_index, configurations,
                  committed_configuration)
    };
    struct Progress {
        Index next_index = 0;
        /// The last log index that the leader knows to be on the follower's disk. The leader also
        /// has a `Progress` for itself, which tracks its own disk.
        Index match_index = 0;
        EL_FIELDS(Progress, next_index, match_index)
        /// Reorders a list of `Progress` when the model checker permutes the node ids. The
        /// reordering is needed because the list is indexed by node id.
        friend void rename_nodes(std::vector<Progress>& all, std::span<const NodeId> names) {
            const std::vector<Progress> before = all;
            for (std::size_t i = 0; i < all.size(); ++i) {
                all[names[i] - 1] = before[i];
            }
        }
    };
    /// A membership change that a client has requested and is waiting for.
    struct PendingChange {
        Configuration members;
        bool joint = false;
        EL_FIELDS(PendingChange, members, joint)
    };
    struct Memory {
        /// The fields from `role` to `extensions` are the state of the election, and `Raft::Memory`
        /// documents them.
        Role role = Role::follower;
        NodeId leader = no_node;
        Nodes votes;
        Nodes answered;
        RaftExtensionMemory<64> extensions;
        Index commit_index = 0;
        /// The leader's replication progress for each node, in the order of `nodes`.
        std::vector<Progress> progress;
        /// The membership change that the leader is carrying out for a client. `change.members` is
        /// empty if no change is pending.
        PendingChange change;
        /// The index of the entry that the leader is writing to its own disk. `Timer::written`
        /// expires when that write is complete.
        Index writing = 0;
        /// The current term if its leader has resigned, and otherwise 0.
        Term resigned_term = 0;
        GhostState<Entry> ghost;
        EL_FIELDS(Memory, role, leader, votes, answered, extensions, commit_index, progress, change,
                  writing, resigned_term, ghost)
    };
    using State = electionlab::State<RaftLog>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    /// The election's timers (`RaftTimer`) plus one more. The timer `written` expires when the
    /// leader's disk write is complete.
    enum class Timer : std::uint8_t { written = detail::count_values<RaftTimer>() };
    friend constexpr std::string_view enum_name(Timer timer) {
        return timer == Timer::written ? "written" : enum_name(static_cast<RaftTimer>(timer));
    }

    // --- Functions that the simulator and the model checker call, defined in raft_log.cpp ---
    static Disk initial_disk(const Options& options, NodeId node);
    static Disk warm_disk(const Options& options, NodeId node, NodeId leader);
    static Disk empty_disk(const Options& options, NodeId node);
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context&) {
        return {s.memory.role, s.memory.leader, s.disk.current_term};
    }
    static LogView<Entry> log(const State& s) {
        const Index committed = std::max(s.memory.commit_index, s.disk.snapshot_index);
        return {s.disk.log, s.disk.current_term, committed, committed, s.disk.snapshot_index};
    }
    static const Configuration& configuration(const State& s) {
        return latest_membership(s).members;
    }
    static Voting voting(const Options& options) { return Raft<>::voting(options); }
    /// The engine asks only if the quorums are not majorities, and then the voters never change.
    static bool has_quorum(const Options& options, const NodeGroup& nodes) {
        return Raft<>::has_quorum(options, nodes);
    }
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = raft_log_display;
    static WriteRules write_rules(const Options& options);
    static constexpr std::array<Invariant<RaftLog>, 3> invariants();
    static std::vector<Property<RaftLog>> properties();
    /// Tells the model checker which fields hold terms, so that it can renumber them. The terms of
    /// log entries are renumbered too.
    static constexpr bool is_epoch(std::string_view, std::string_view field) {
        return field == "current_term" || field == "term" || field == "next_term" ||
               field == "resigned_term";
    }
    static bool symmetric(const Options& options);
    static bool is_stale(const State& s, const Context& ctx, const Message& message);
    static ElectionState election_state(const State& s, const Options& options, NodeId node);

    // --- The interface that `RaftElection` uses; `Raft` documents it ---
    static LogEnd last_log(const State& s) { return entry_id(s, s.disk.log.last_index()); }
    static bool is_quorum(const State& s, const Context& ctx, const Nodes& nodes);
    static NodeId voter_count(const State& s, const Context& ctx);
    static bool is_member(const State& s, const Context& ctx, NodeId node) {
        return active_configuration(s, ctx).has_member(node);
    }
    static bool all_are_voters(const Context&) { return false; }
    static bool may_vote(const State& s, const Context& ctx, NodeId node);
    /// Even a learner votes when a candidate asks, because the learner may have been promoted to
    /// voter without knowing it yet.
    static bool can_grant_votes(const Context&) { return true; }
    static bool may_campaign(const State& s, const Context& ctx, NodeId node);
    static bool may_read(const State& s, const Context& ctx);
    using FollowerReply = AppendEntriesReply;
    static bool needs_replies(const State& s, const Context&) {
        return s.memory.role != Role::follower;
    }
    static bool has_caught_up(const State& s, const Context& ctx, NodeId follower) {
        return s.memory.progress[follower - 1].match_index > 0 &&
               fits_one_message(s, ctx, follower);
    }
    static std::uint64_t heartbeat_kinds() {
        return WriteRules::kinds<Message, Heartbeat, HeartbeatReply>();
    }
    static void on_elected(State& s, const Context& ctx, Effects& effects);
    static void on_deposed(State& s, Effects& effects);
    static void broadcast(const State& s, const Context& ctx, const Heartbeat& m, Effects& effects);
    static void broadcast(const State& s, const Context& ctx, const RoundHeartbeat& m,
                          Effects& effects);
    static void hand_over(const State& s, const Context& ctx, Effects& effects);

    static void on(State&, const Context&, NodeId from, const AppendEntries& m, Effects&);
    static void on(State&, const Context&, NodeId from, const AppendEntriesReply& m, Effects&);
    static void on(State&, const Context&, NodeId from, const InstallSnapshot& m, Effects&);
    static void on(State&, const Context&, NodeId from, const Resignation& m, Effects&);
    static void on(State&, const Context&, NodeId from, const VersionedPreVote& m, Effects&);
    static void on(State& s, const Context& ctx, const Propose& command, Effects& effects);
    static void on(State& s, const Context& ctx, const TakeSnapshot& command, Effects& effects);
    static void on(State& s, const Context& ctx, const AddVoter& command, Effects& effects);
    static void on(State& s, const Context& ctx, const AddLearner& command, Effects& effects);
    static void on(State& s, const Context& ctx, const RemoveMember& command, Effects& effects);
    static void on(State& s, const Context& ctx, const ChangeVoters& command, Effects& effects);
    static void on(State& s, const Context& ctx, const Resign& command, Effects& effects);

 private:
    friend Bug;

    static bool leads(const State& s) { return s.memory.role == Role::leader; }
    static bool has_lost_disk(const Disk& disk) { return disk.configurations.empty(); }
    /// The term and index of the entry at `index`. The term is 0 if there is no such entry.
    static LogEnd entry_id(const State& s, Index index) {
        const bool exists = index >= 1 && index <= s.disk.log.last_index();
        return {exists ? s.disk.log.at(index).term : 0, index};
    }
    static bool has_committed_in_term(const State& s) {
        return entry_id(s, s.memory.commit_index).term == s.disk.current_term;
    }
    template <class Handler>
    static void run_handler(State& s, const Context& ctx, Effects& effects, const Handler& handler);
    static void advance_leader(State& s, const Context& ctx, Effects& effects);
    static void clear_unused_fields(State& s, const Context& ctx);
    template <std::size_t i>
    static bool keeps_invariant(const Observable<RaftLog>& before,
                                const Observable<RaftLog>& after);

    // --- Replication and snapshots, defined in replication_rules.h ---
    static void append(State& s, const Entry& entry);
    static void truncate(State& s, const Context& ctx, Index last, Effects& effects);
    static void replicate(State& s, const Context& ctx, const Entry& entry, Effects& effects);
    static void send_entries(const State& s, const Context& ctx, NodeId to, Effects& effects,
                             std::int64_t round = 0);
    static bool fits_one_message(const State& s, const Context& ctx, NodeId to);
    static void send_snapshot(const State& s, NodeId to, Index needed, Effects& effects);
    static Index retry_index(const State& s, Index rejected);
    static Index store_entries(State& s, const Context& ctx, const AppendEntries& m, Effects&);
    static void on_rejection(State& s, const Context& ctx, NodeId from, Index hint,
                             Effects& effects);
    static void tell_removed_members(const State& s, const Context& ctx, Nodes before,
                                     Effects& effects);
    static void await_own_write(State& s, const Context& ctx, Effects& effects);
    static void advance_commit_index(State& s, const Context& ctx, Effects& effects);
    static void commit(State& s, const Context& ctx, Index index, Effects& effects);
    static void answer_clients(const State& s, Index last, NoteFormat<std::int64_t, Index> format,
                               Effects& effects);

    // --- Membership changes, defined in membership_rules.h ---
    /// The last configuration in the log at or before `index`.
    static const Membership& membership_at(const State& s, Index index);
    static const Membership& latest_membership(const State& s) {
        return membership_at(s, INT64_MAX);
    }
    static const Configuration& active_configuration(const State& s, const Context& ctx);
    static Nodes followers(const State& s, const Context& ctx);
    static void change_single_member(State& s, const Context& ctx, NodeId node,
                                     Nodes Configuration::* into, Effects& effects);
    static void begin_change(State& s, const Context& ctx, const PendingChange& change,
                             Effects& effects);
    static bool has_uncommitted_configuration(const State& s, const Context& ctx);
    static Configuration next_configuration(const State& s, const Context& ctx);
    static bool advance_change(State& s, const Context& ctx, Effects& effects);
    static bool has_one_configuration(const State& s);
    static void cancel_transfer_to_non_voter(State& s, Effects& effects);
    static bool is_from_resigned_leader(const State& s, const Message& message);
};

}  // namespace electionlab
