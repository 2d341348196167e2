// The bugs that can be injected into Raft's election. docs/validation/museum.md describes each one.
//
// Raft's code calls `Bug::name(...)` where the bug `name` takes effect. The call does nothing
// unless the option `mutations` lists that bug. An inactive call returns `false` or `std::nullopt`
// if it has a result.
#pragma once

#include <cstdint>
#include <optional>

#include "electionlab/core/inlining.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

enum class RaftMutation : std::uint8_t {
    double_vote,         ///< Bug: a voter does not check whether it has already voted.
    vote_not_persisted,  ///< Bug: a node writes its term to the disk, but not its vote.
    /// Bug: a candidate writes neither its new term nor its own vote to the disk.
    candidacy_not_persisted,
    vote_cleared_by_leader,  ///< Bug: a node forgets its vote when it hears from the leader.
    /// Bug: a node forgets its vote when it becomes a follower again in the same term.
    vote_cleared_on_step_down,
    no_log_check,  ///< Bug: a voter does not compare the candidate's log with its own.
    /// Bug: a voter compares only the lengths of the logs, and ignores their last terms.
    length_only_log_check,
    /// Bug: a voter rejects a candidate with a shorter log, even if the candidate's last entry has
    /// a newer term.
    longer_and_later_log_check,
    answers_counted,       ///< Bug: a candidate counts a duplicated vote twice.
    stale_grants_counted,  ///< Bug: a candidate counts votes from its earlier terms.
    /// Bug: a node accepts a heartbeat from a stale term, because it compares the heartbeat's term
    /// with its last leader's term instead of with its own current term.
    two_term_variables,
    removed_server_campaigns,    ///< Bug: a node that is not a voter still runs for election.
    prevote_ignores_lower_term,  ///< Bug: a node silently drops PreVote messages from older terms.
    /// Bug: a node that starts a PreVote acts as if it had just heard from its leader, so it
    /// refuses the PreVotes of other nodes.
    precandidate_keeps_leader,
    transfer_keeps_lease,       ///< Bug: a leader keeps its lease during a leadership transfer.
    prevote_without_log_check,  ///< Bug: a node grants a PreVote without comparing logs.
};

/// Implements the bugs that can be injected into the election of the protocol P. The election's
/// rules call these functions as `Bug::name(...)`.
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
    /// Implements the three bugs in the comparison of logs. If one of them is injected, the
    /// function returns whether the faulty comparison accepts the candidate's log. Otherwise it
    /// returns no value.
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

    /// The note lets a trace show the step that breaks the rule.
    EL_SMALL static void forget_vote(State& s, Effects& effects) {
        if (s.disk.voted_for != no_node) {
            effects.note(
                "[forgets_vote] forgets that it voted for node {candidate:node} in term {term}",
                s.disk.voted_for, s.disk.current_term);
            s.disk.voted_for = no_node;
        }
    }

    /// Erases the vote at a restart if this bug is injected. The effect is the same as if the vote
    /// had never been written to the disk.
    static void vote_not_persisted(State& s, const Context& ctx) {
        if (ctx.options.has(RaftMutation::vote_not_persisted)) {
            s.disk.voted_for = no_node;
        }
    }

    EL_HOT static void vote_cleared_by_leader(State& s, const Context& ctx, Effects& effects) {
        if (ctx.options.has(RaftMutation::vote_cleared_by_leader)) {
            forget_vote(s, effects);
        }
    }

    EL_HOT static void vote_cleared_on_step_down(State& s, const Context& ctx, Effects& effects) {
        if (ctx.options.has(RaftMutation::vote_cleared_on_step_down) &&
            (s.memory.role != Role::follower || s.memory.extensions.pre_candidate)) {
            forget_vote(s, effects);
        }
    }

    /// If this bug is injected, a duplicated vote counts twice. `votes` is a set and cannot hold
    /// the same voter twice. So the function fakes the second vote by adding a node that has not
    /// voted yet.
    static void answers_counted(State& s, const Context& ctx, NodeId voter) {
        if (ctx.options.has(RaftMutation::answers_counted)) {
            while (s.memory.votes.contains(voter) && s.memory.votes.size() < ctx.members) {
                voter = voter % ctx.members + 1;
            }
            s.memory.votes.insert(voter);
        }
    }

    /// Bug: a node that knows no leader accepts a stale heartbeat, and lowers its own term to
    /// `term`. Returns whether the bug took effect.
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

    /// Returns whether the node drops a PreVote request or reply. It does so only if this bug is
    /// injected and the message's `term` is older than the node's term.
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
