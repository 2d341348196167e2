// The whole Raft: the election of raft.h with a replicated log, membership changes and snapshots.
//
// Source:      D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm"
//              (extended version), 2014: Figures 2 and 13, sections 5.3 to 8. Ongaro's thesis: 3.8
//              (lost disks), 3.10 (transfer), chapter 4 (single-server changes, as corrected on the
//              raft-dev list in 2015). Kafka's KIP-595 (EndQuorumEpoch).
// Modelled:    raft_log_replication_rules.h: AppendEntries, commits, clients and snapshots.
//              raft_log_membership_rules.h: changes of members, handovers and resignation.
// Left out:    Client sessions, and snapshots in chunks. The state machine is just the sequence of
//              applied entries, and a node applies an entry as soon as it knows it to be committed.
// Deviations:  A leader tells a member that it was removed, and nodes remember across restarts that
//              a configuration is committed. Both keep removed members from running for election.
//              A learner has caught up when one more message would complete its log.
// Scenarios:   tests/scenarios/raft_log/
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "electionlab/protocols/raft/raft_log_options.h"
#include "electionlab/protocols/replication/log_invariants.h"

namespace electionlab {

struct RaftLog : RaftMessages {
    using Options = RaftLogOptions;
    using Election = RaftElection<RaftLog>;
    using Logs = LogPromises<RaftLog>;
    using Bug = RaftLogMutation;
    using Index = std::int64_t;
    using Nodes = Configuration::Nodes;

    /// A client's value, a configuration, or neither: a leader's no-op.
    struct Entry {
        Term term = 0;
        std::optional<std::int64_t> value{};
        std::optional<Configuration> members{};
        EL_FIELDS(Entry, term, value, members)
        [[nodiscard]] std::string label() const;
    };
    /// A configuration and the index of its entry. The initial one has index 0.
    struct Membership {
        Index index = 0;
        Configuration members;
        EL_FIELDS(Membership, index, members)
    };

    // --- messages (Figures 2 and 13) ---
    struct AppendEntries {
        Term term = 0;
        LogEnd previous;  ///< the entry that precedes the new ones
        std::vector<Entry> entries;
        Index commit = 0;        ///< the leader's commit index
        std::int64_t round = 0;  ///< as in `RoundHeartbeat`, or 0
        EL_FIELDS(AppendEntries, term, previous, entries, commit, round)
    };
    /// The answer to both AppendEntries and InstallSnapshot.
    struct AppendReply {
        Term term = 0;
        bool success = false;
        Index index = 0;  ///< the logs match up to here; after a failure, they might
        std::int64_t round = 0;
        EL_FIELDS(AppendReply, term, success, index, round)
    };
    struct InstallSnapshot {
        Term term = 0;
        Log<Entry> applied;  ///< the state machine
        Membership configuration;
        EL_FIELDS(InstallSnapshot, term, applied, configuration)
    };
    /// KRaft's EndQuorumEpoch.
    struct Resignation {
        Term term = 0;
        std::vector<NodeId> successors;  ///< the most up-to-date first
        EL_FIELDS(Resignation, term, successors)
    };
    /// The PreVote of a node that has a `version`, as in RabbitMQ's Ra.
    struct VersionedPreVoteRequest {
        PreVoteRequest request;
        std::int64_t version = 0;
        EL_FIELDS(VersionedPreVoteRequest, request, version)
    };
    using Message = std::variant<VoteRequest, VoteReply, AppendEntries, AppendReply, PreVoteRequest,
                                 PreVoteReply, TimeoutNow, TransferVoteRequest, InstallSnapshot,
                                 Resignation, Heartbeat, HeartbeatReply, VersionedPreVoteRequest>;

    // --- commands ---
    struct Propose {
        std::int64_t value = 0;
        EL_FIELDS(Propose, value)
    };
    /// Adds the node as a learner unless it is one, and promotes it once it has caught up.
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
    /// Replaces the voters by joint consensus. New ones first catch up as learners.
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

    // --- state (Figure 2) ---
    struct Disk {
        Term current_term = 0;
        NodeId voted_for = no_node;
        /// The entries up to `snapshot_index` are the snapshot, and are only ever sent as a whole.
        Log<Entry> log;
        Index snapshot_index = 0;
        /// The snapshot's configuration, then those in the log. Empty if the disk was lost.
        Log<Membership> configurations;
        Index committed_configuration = 0;  ///< the index of the last one known to be committed
        EL_FIELDS(Disk, current_term, voted_for, log, snapshot_index, configurations,
                  committed_configuration)
    };
    struct Progress {
        Index next_index = 0;
        Index match_index = 0;  ///< for the leader itself: how much it knows to be on its disk
        EL_FIELDS(Progress, next_index, match_index)
        /// For the checker's symmetry: in this list, the position names the node.
        friend void rename_nodes(std::vector<Progress>& all, std::span<const NodeId> names) {
            const std::vector<Progress> before = all;
            for (std::size_t i = 0; i < all.size(); ++i) {
                all[names[i] - 1] = before[i];
            }
        }
    };
    /// A change of members that a client is waiting for.
    struct Goal {
        Configuration members;
        bool joint = false;
        EL_FIELDS(Goal, members, joint)
    };
    struct Memory {
        Role role = Role::follower;  ///< the first five are the election's; see `Raft::Memory`
        NodeId leader = no_node;
        Nodes votes;
        Nodes answered;
        RaftVariantMemory<64> more;
        Index commit_index = 0;
        std::vector<Progress> progress;  ///< leader: of each node, starting with node 1
        Goal change;                     ///< leader: has no members if there is none
        Index writing = 0;               ///< leader: the entry that `Timer::written` waits for
        Witness<Entry> witness;
        EL_FIELDS(Memory, role, leader, votes, answered, more, commit_index, progress, change,
                  writing, witness)
    };
    using State = electionlab::State<RaftLog>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    /// The election's timers, and then one that expires when the leader's write is done.
    enum class Timer : std::uint8_t { written = detail::count_values<RaftTimer>() };
    friend constexpr std::string_view enum_name(Timer timer) {
        return timer == Timer::written ? "written" : enum_name(static_cast<RaftTimer>(timer));
    }

    // --- inputs: raft_log.cpp ---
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
    static const Configuration& configuration(const State& s) { return latest(s).members; }
    static About about();
    static WriteRules write_rules(const Options& options);
    static constexpr std::array<Invariant<RaftLog>, 3> invariants();
    static std::vector<Property<RaftLog>> properties();
    /// Every term, including those of entries.
    static constexpr bool is_epoch(std::string_view, std::string_view field) {
        return field == "current_term" || field == "term" || field == "next_term";
    }
    static bool symmetric(const Options& options);
    static bool is_stale(const State& s, const Context& ctx, const Message& message);
    static std::optional<std::string> why_no_leader(const Options& options,
                                                    std::span<const View> views);

    // --- what the election asks; `Raft` explains the questions ---
    static LogEnd last_log(const State& s) { return end_at(s, s.disk.log.last_index()); }
    static bool is_quorum(const State& s, const Context& ctx, const Nodes& nodes);
    static NodeId electorate(const State& s, const Context& ctx);
    static bool all_vote(const Context&) { return false; }
    static bool may_vote(const State& s, const Context& ctx, NodeId node);
    /// Even a learner votes when asked, because it may not have heard of its promotion yet.
    static bool gives_votes(const Context&) { return true; }
    static bool may_campaign(const State& s, const Context& ctx, NodeId node);
    static bool may_read(const State& s, const Context& ctx) {
        return has_committed_in_term(s) || ctx.options.has(Bug::read_before_noop);
    }
    using FollowerReply = AppendReply;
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
    static void on(State&, const Context&, NodeId from, const AppendReply& m, Effects&);
    static void on(State&, const Context&, NodeId from, const InstallSnapshot& m, Effects&);
    static void on(State&, const Context&, NodeId from, const Resignation& m, Effects&);
    static void on(State&, const Context&, NodeId from, const VersionedPreVoteRequest& m, Effects&);
    static void on(State& s, const Context& ctx, const Propose& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const TakeSnapshot& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const AddVoter& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const AddLearner& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const RemoveMember& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const ChangeVoters& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const Resign& asked, Effects& effects);

 private:
    static bool leads(const State& s) { return s.memory.role == Role::leader; }
    static bool is_lost(const Disk& disk) { return disk.configurations.empty(); }
    /// The term is 0 if there is no such entry.
    static LogEnd end_at(const State& s, Index index) {
        const bool exists = index >= 1 && index <= s.disk.log.last_index();
        return {exists ? s.disk.log.at(index).term : 0, index};
    }
    static bool has_committed_in_term(const State& s) {
        return end_at(s, s.memory.commit_index).term == s.disk.current_term;
    }
    template <class Handler>
    static void handle(State& s, const Context& ctx, Effects& effects, const Handler& handler);
    static void lead(State& s, const Context& ctx, Effects& effects);
    static void forget_election(State& s, const Context& ctx);
    template <std::size_t i>
    static bool keeps_invariant(const Observable<RaftLog>& before,
                                const Observable<RaftLog>& after);

    // --- replication and snapshots ---
    static void append(State& s, const Entry& entry);
    static void truncate(State& s, const Context& ctx, Index last, Effects& effects);
    static void replicate(State& s, const Context& ctx, const Entry& entry, Effects& effects);
    static void send_entries(const State& s, const Context& ctx, NodeId to, Effects& effects,
                             std::int64_t round = 0);
    static bool fits_one_message(const State& s, const Context& ctx, NodeId to);
    static Index retry_index(const State& s, Index rejected);
    static Index store_entries(State& s, const Context& ctx, const AppendEntries& m, Effects&);
    static void back_up(State& s, const Context& ctx, NodeId from, Index hint, Effects& effects);
    static void await_own_write(State& s, const Context& ctx, Effects& effects);
    static void count_replicas(State& s, const Context& ctx, Effects& effects);
    static void commit(State& s, const Context& ctx, Index index, Effects& effects);
    static void answer(const State& s, Index last, const char* text, Effects& effects);

    // --- membership ---
    /// The last configuration at or before an index.
    static const Membership& membership_at(const State& s, Index index);
    static const Membership& latest(const State& s) { return membership_at(s, INT64_MAX); }
    static const Configuration& in_force(const State& s, const Context& ctx);
    static Nodes followers(const State& s, const Context& ctx);
    static void change_one(State& s, const Context& ctx, NodeId node, Nodes Configuration::* into,
                           Effects& effects);
    static void begin_change(State& s, const Context& ctx, const Goal& goal, Effects& effects);
    static bool is_changing(const State& s, const Context& ctx);
    static Configuration next_configuration(const State& s, const Context& ctx);
    static bool advance_change(State& s, const Context& ctx, Effects& effects);
    static bool has_one_configuration(const State& s);
};

}  // namespace electionlab
