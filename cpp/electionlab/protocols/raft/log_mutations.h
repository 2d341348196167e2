// The bugs that can be injected into Raft's replication, membership changes and snapshots. They
// work like the election's bugs in mutations.h. docs/teaching/museum.md describes each one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "electionlab/node/configuration.h"

namespace electionlab {

enum class RaftLogMutation : std::uint8_t {
    commit_old_terms,            ///< A leader commits entries of old terms by counting replicas.
    no_noop,                     ///< A new leader does not append a no-op entry.
    read_before_noop,            ///< A leader serves reads before it commits in its own term.
    no_consistency_check,        ///< A follower ignores the term of the preceding entry.
    truncate_on_stale_append,    ///< A follower drops all entries after the received ones.
    commit_beyond_new_entries,   ///< A follower commits entries beyond the received ones.
    stale_append_reply_counted,  ///< A leader counts acknowledgements from earlier terms.
    /// A leader assumes that a follower that acknowledges any entry has the leader's whole log.
    match_from_log_length,
    entries_not_persisted,  ///< A follower acknowledges entries without writing them.
    change_before_noop,     ///< A leader changes the members before its no-op commits.
    overlapping_changes,    ///< A membership change starts before the previous one commits.
    /// Several voters change in a single step, without joint consensus (Raft paper, Figure 10).
    no_joint_consensus,
    configuration_on_apply,  ///< A configuration takes effect only when it is applied.
    /// A node keeps using a configuration after it has deleted that configuration's entry from its
    /// log.
    configuration_not_rolled_back,
    learner_counted,             ///< Learners count towards a majority of the voters.
    no_catch_up,                 ///< A new voter counts at once, even if it is not running.
    removed_leader_stays,        ///< A leader that was removed keeps leading.
    removed_member_not_told,     ///< A removed member is not sent the entry that removes it.
    snapshot_forgets_members,    ///< A new snapshot keeps the previous snapshot's configuration.
    install_ignores_members,     ///< A follower installs a snapshot without its configuration.
    stale_snapshot_installed,    ///< Even a stale snapshot replaces the follower's whole log.
    lost_disk_votes,             ///< A node that lost its disk rejoins under its old identity.
    transfer_without_catch_up,   ///< A leader transfers leadership to a follower that is behind.
    rejected_heartbeat_ignored,  ///< A leader ignores a rejection unless it has entries to send.
};

/// The code of the injectable bugs. P is `RaftLog`, whose rules refer to this struct as `Bug`.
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

    /// If this bug is injected, raises `limit`, the highest index that a follower may commit, to
    /// the end of the follower's log.
    static void commit_beyond_new_entries(const State& s, const Context& ctx, Index& limit) {
        if (ctx.options.has(RaftLogMutation::commit_beyond_new_entries)) {
            limit = s.disk.log.last_index();
        }
    }

    /// If this bug is injected, raises the index that a follower has acknowledged to the end of the
    /// leader's log.
    static void match_from_log_length(const State& s, const Context& ctx, Index& acknowledged) {
        if (ctx.options.has(RaftLogMutation::match_from_log_length)) {
            acknowledged = s.disk.log.last_index();
        }
    }

    /// Returns whether the leader ignores a rejection from this follower.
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

    /// If this bug is injected, puts the initial configuration on an empty disk, so that a node
    /// that has lost its disk takes part again.
    static void lost_disk_votes(const typename P::Options& options, typename P::Disk& disk) {
        if (options.has(RaftLogMutation::lost_disk_votes)) {
            disk.configurations.push_back({0, options.initial_members});
        }
    }

    /// If this bug is injected, lets the leader resend entries that a follower acknowledged before
    /// it lost its disk.
    static void lost_disk_votes(const Context& ctx, typename P::Progress& progress, Index hint) {
        if (ctx.options.has(RaftLogMutation::lost_disk_votes) && hint < progress.match_index) {
            progress.match_index = 0;
        }
    }
};

}  // namespace electionlab
