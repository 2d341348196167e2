// The bugs that can be injected into Raft's replication, membership changes and snapshots. They
// work like the election's bugs in mutations.h. docs/validation/museum.md describes each one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "electionlab/node/configuration.h"

namespace electionlab {

enum class RaftLogMutation : std::uint8_t {
    /// Bug: a leader commits an entry of an older term as soon as a majority stores that entry.
    commit_old_terms,
    no_noop,  ///< Bug: a new leader does not append a no-op entry.
    /// Bug: a leader serves reads before it has committed an entry of its own term.
    read_before_noop,
    /// Bug: a follower accepts new entries without checking the term of the entry that precedes
    /// them.
    no_consistency_check,
    /// Bug: a follower deletes all entries that follow the received ones, even if they do not
    /// conflict.
    truncate_on_stale_append,
    /// Bug: a follower commits entries of its log that lie beyond the last entry in the leader's
    /// message.
    commit_beyond_new_entries,
    stale_append_reply_counted,  ///< Bug: a leader counts acknowledgements from earlier terms.
    /// Bug: when a follower acknowledges any entry, the leader assumes that the follower has the
    /// leader's whole log.
    match_from_log_length,
    /// Bug: a follower acknowledges entries without writing them to its disk.
    entries_not_persisted,
    /// Bug: a new leader starts a membership change before its no-op entry is committed.
    change_before_noop,
    /// Bug: a membership change starts before the previous change is committed.
    overlapping_changes,
    /// Bug: several voters change in a single step, without joint consensus (Raft paper, Figure
    /// 10).
    no_joint_consensus,
    /// Bug: a node starts to use a new configuration only when it applies the entry, instead of
    /// when it appends the entry.
    configuration_on_apply,
    /// Bug: a node keeps using a configuration after it has deleted that configuration's entry from
    /// its log.
    configuration_not_rolled_back,
    learner_counted,  ///< Bug: learners count towards a majority of the voters.
    /// Bug: a new node becomes a voter immediately, without first catching up as a learner. It
    /// becomes a voter even if it is not running.
    no_catch_up,
    removed_leader_stays,  ///< Bug: a leader keeps leading after it was removed from the voters.
    /// Bug: when a member is removed, the leader does not send that member the log entry for the
    /// removal.
    removed_member_not_told,
    /// Bug: a new snapshot stores the previous snapshot's configuration instead of the current one.
    snapshot_forgets_members,
    /// Bug: a follower installs a snapshot, but ignores the configuration in that snapshot.
    install_ignores_members,
    /// Bug: a follower replaces its whole log with a received snapshot, even if the snapshot is
    /// stale.
    stale_snapshot_installed,
    lost_disk_votes,  ///< Bug: a node that has lost its disk rejoins under its old identity.
    /// Bug: a leader transfers its leadership to a follower whose log is behind.
    transfer_without_catch_up,
    /// Bug: a leader ignores a follower's rejection if it believes that the follower already has
    /// the whole log.
    rejected_heartbeat_ignored,
};

/// Implements the bugs that can be injected into `RaftLog`, which is the template parameter P. The
/// rules of `RaftLog` call these functions as `Bug::name(...)`.
template <class P>
struct RaftLogBugs {
    using State = typename P::State;
    using Context = typename P::Context;
    using Effects = typename P::Effects;
    using Index = typename P::Index;

    // --- Bugs that skip a check or a step of a rule ---
    static bool commit_old_terms(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::commit_old_terms);
    }
    static bool no_noop(const Context& ctx) { return ctx.options.has(RaftLogMutation::no_noop); }
    static bool read_before_noop(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::read_before_noop);
    }
    static bool no_consistency_check(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::no_consistency_check);
    }
    static bool stale_append_reply_counted(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::stale_append_reply_counted);
    }
    static bool entries_not_persisted(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::entries_not_persisted);
    }
    static bool change_before_noop(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::change_before_noop);
    }
    static bool overlapping_changes(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::overlapping_changes);
    }
    static bool no_joint_consensus(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::no_joint_consensus);
    }
    static bool configuration_on_apply(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::configuration_on_apply);
    }
    static bool configuration_not_rolled_back(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::configuration_not_rolled_back);
    }
    static bool learner_counted(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::learner_counted);
    }
    static bool no_catch_up(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::no_catch_up);
    }
    static bool removed_leader_stays(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::removed_leader_stays);
    }
    static bool removed_member_not_told(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::removed_member_not_told);
    }
    static bool stale_snapshot_installed(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::stale_snapshot_installed);
    }
    static bool transfer_without_catch_up(const Context& ctx) {
        return ctx.options.has(RaftLogMutation::transfer_without_catch_up);
    }

    // --- Bugs that replace a value or add a step ---
    static void truncate_on_stale_append(State& s, const Context& ctx, Index last_new,
                                         Effects& effects) {
        if (ctx.options.has(RaftLogMutation::truncate_on_stale_append)) {
            P::truncate(s, ctx, std::max(last_new, s.disk.snapshot_index), effects);
        }
    }

    /// `limit` is the highest index that a follower may commit. If this bug is injected, the
    /// function raises `limit` to the end of the follower's log.
    static void commit_beyond_new_entries(const State& s, const Context& ctx, Index& limit) {
        if (ctx.options.has(RaftLogMutation::commit_beyond_new_entries)) {
            limit = s.disk.log.last_index();
        }
    }

    /// `acknowledged` is the last index that a follower has acknowledged. If this bug is injected,
    /// the function raises `acknowledged` to the end of the leader's log.
    static void match_from_log_length(const State& s, const Context& ctx, Index& acknowledged) {
        if (ctx.options.has(RaftLogMutation::match_from_log_length)) {
            acknowledged = s.disk.log.last_index();
        }
    }

    /// Returns whether this injected bug makes the leader ignore a rejection from `follower`. The
    /// bug applies only if the leader believes that the follower has its whole log.
    static bool rejected_heartbeat_ignored(const State& s, const Context& ctx, NodeId follower) {
        return ctx.options.has(RaftLogMutation::rejected_heartbeat_ignored) &&
               s.memory.progress[follower - 1].match_index == s.disk.log.last_index();
    }

    /// If this bug is injected, returns the result of a quorum check that also counts learners.
    /// Otherwise returns no value.
    static std::optional<bool> learner_counted(const Context& ctx, const Configuration& members,
                                               const Configuration::Nodes& nodes) {
        if (!learner_counted(ctx) || members.is_joint()) {
            return std::nullopt;
        }
        std::size_t count = 0;
        nodes.for_each([&](NodeId node) { count += members.has_member(node); });
        return has_quorum(count, members.voters.size());
    }

    static void snapshot_forgets_members(const State& s, const Context& ctx,
                                         Configuration& of_snapshot) {
        if (ctx.options.has(RaftLogMutation::snapshot_forgets_members)) {
            of_snapshot = P::membership_at(s, s.disk.snapshot_index).members;
        }
    }

    static void install_ignores_members(const State& s, const Context& ctx,
                                        Configuration& of_snapshot) {
        if (ctx.options.has(RaftLogMutation::install_ignores_members)) {
            of_snapshot = P::configuration(s);
        }
    }

    /// If this bug is injected, the function writes the initial configuration to an empty disk. A
    /// node that has lost its disk then rejoins the cluster.
    static void lost_disk_votes(const typename P::Options& options, typename P::Disk& disk) {
        if (options.has(RaftLogMutation::lost_disk_votes)) {
            disk.configurations.push_back({0, options.initial_members});
        }
    }

    /// If this bug is injected, the leader forgets which entries a follower acknowledged before the
    /// follower lost its disk. The leader can then send those entries again.
    static void lost_disk_votes(const Context& ctx, typename P::Progress& progress, Index hint) {
        if (ctx.options.has(RaftLogMutation::lost_disk_votes) && hint < progress.match_index) {
            progress.match_index = 0;
        }
    }
};

}  // namespace electionlab
