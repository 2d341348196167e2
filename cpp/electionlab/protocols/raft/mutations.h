// The bugs that can be injected into Raft's election. docs/teaching/museum.md describes each one.
//
// A rule calls `Bug::name(...)` at the point where the bug changes it. Unless the option
// `mutations` contains that name, the call does nothing and returns false or no value.
#pragma once

#include <cstdint>
#include <optional>

#include "electionlab/core/inlining.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

enum class RaftMutation : std::uint8_t {
    double_vote,                 ///< A voter does not check whether it has already voted.
    vote_not_persisted,          ///< A node writes its term to the disk, but not its vote.
    candidacy_not_persisted,     ///< A candidate writes neither its new term nor its own vote.
    vote_cleared_by_leader,      ///< A node forgets its vote when it hears from the leader.
    vote_cleared_on_step_down,   ///< A node forgets its vote when it steps down within a term.
    no_log_check,                ///< A voter does not compare the candidate's log with its own.
    length_only_log_check,       ///< A voter compares only the lengths of the logs.
    longer_and_later_log_check,  ///< A voter rejects a shorter log, even if its last term is newer.
    answers_counted,             ///< A candidate counts a duplicated vote twice.
    stale_grants_counted,        ///< A candidate counts votes from its earlier terms.
    /// A node compares a heartbeat's term with the term of its last leader instead of its own
    /// current term.
    two_term_variables,
    removed_server_campaigns,    ///< A node that is not a voter still runs for election.
    prevote_ignores_lower_term,  ///< A node silently drops PreVote messages from older terms.
    precandidate_keeps_leader,   ///< A pre-candidate acts as if it had just heard from its leader.
    transfer_keeps_lease,        ///< A leader keeps its lease during a leadership transfer.
    prevote_without_log_check,   ///< A node grants a PreVote without comparing logs.
};

/// The code of the injectable bugs. The rules of the protocol P refer to this struct as `Bug`.
template <class P>
struct RaftBugs {
    using State = typename P::State;
    using Context = typename P::Context;
    using Effects = typename P::Effects;

    // --- Bugs that skip a check or a step of a rule ---
    static bool double_vote(const Context& ctx) {
        return ctx.options.has(RaftMutation::double_vote);
    }
    static bool candidacy_not_persisted(const Context& ctx) {
        return ctx.options.has(RaftMutation::candidacy_not_persisted);
    }
    static bool stale_grants_counted(const Context& ctx) {
        return ctx.options.has(RaftMutation::stale_grants_counted);
    }
    static bool removed_server_campaigns(const Context& ctx) {
        return ctx.options.has(RaftMutation::removed_server_campaigns);
    }
    static bool transfer_keeps_lease(const Context& ctx) {
        return ctx.options.has(RaftMutation::transfer_keeps_lease);
    }
    static bool prevote_without_log_check(const Context& ctx) {
        return ctx.options.has(RaftMutation::prevote_without_log_check);
    }

    // --- Bugs that replace a check or add a step ---
    /// If one of the three bugs in the comparison of logs is injected, returns whether the faulty
    /// comparison accepts the candidate's log. Otherwise returns no value.
    static std::optional<bool> wrong_log_check(const auto& options, const auto& candidate,
                                               const auto& own) {
        if (options.has(RaftMutation::no_log_check)) {
            return true;
        }
        if (options.has(RaftMutation::length_only_log_check)) {
            return candidate.index >= own.index;
        }
        if (options.has(RaftMutation::longer_and_later_log_check)) {
            return candidate.index >= own.index && candidate.term >= own.term;
        }
        return std::nullopt;
    }

    /// If this bug is injected, erases the vote at a restart, which has the same effect as never
    /// writing the vote to the disk.
    static void vote_not_persisted(State& s, const Context& ctx) {
        if (ctx.options.has(RaftMutation::vote_not_persisted)) {
            s.disk.voted_for = no_node;
        }
    }

    EL_HOT static void vote_cleared_by_leader(State& s, const Context& ctx) {
        if (ctx.options.has(RaftMutation::vote_cleared_by_leader)) {
            s.disk.voted_for = no_node;
        }
    }

    EL_HOT static void vote_cleared_on_step_down(State& s, const Context& ctx) {
        if (ctx.options.has(RaftMutation::vote_cleared_on_step_down) &&
            (s.memory.role != Role::follower || s.memory.extensions.pre_candidate)) {
            s.disk.voted_for = no_node;
        }
    }

    /// If this bug is injected, counts a duplicated vote twice. The votes are a set, so the
    /// duplicate is recorded under a node that has not voted yet.
    static void answers_counted(State& s, const Context& ctx, NodeId voter) {
        if (ctx.options.has(RaftMutation::answers_counted)) {
            while (s.memory.votes.contains(voter) && s.memory.votes.size() < ctx.members) {
                voter = voter % ctx.members + 1;
            }
            s.memory.votes.insert(voter);
        }
    }

    /// If this bug is injected, a node that has no leader in its own term goes back to the stale
    /// term of a heartbeat. Returns whether the node did so.
    EL_HOT static bool two_term_variables(State& s, const Context& ctx, NodeId leader, Epoch term,
                                          Effects& effects) {
        if (s.memory.leader != no_node || !ctx.options.has(RaftMutation::two_term_variables)) {
            return false;
        }
        effects.note(
            "[reverts_term] goes back to term {term} because it has not followed a leader in a "
            "newer term",
            term);
        s.disk.current_term = term;
        s.disk.voted_for = leader;
        return true;
    }

    /// Returns whether this bug is injected and makes the node drop a PreVote request or reply from
    /// an older term.
    static bool prevote_ignores_lower_term(const State& s, const Context& ctx, Epoch term) {
        return term < s.disk.current_term &&
               ctx.options.has(RaftMutation::prevote_ignores_lower_term);
    }

    static void precandidate_keeps_leader(State& s, const Context& ctx) {
        if (ctx.options.has(RaftMutation::precandidate_keeps_leader)) {
            s.memory.extensions.withholds_until = ctx.clock + ctx.options.election_timeout.min;
        }
    }
};

}  // namespace electionlab
