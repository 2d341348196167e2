// Raft's rules for membership changes (Raft paper, section 6, and Ongaro's thesis, chapter 4), for
// leadership transfer and for resignation. Only raft_log.cpp includes this file.
//
// Each call of `Bug::...` marks a place where a bug can be injected. The bugs are off by default,
// and are defined in log_mutations.h.
#pragma once

#include <algorithm>
#include <bit>
#include <vector>

#include "electionlab/protocols/raft/election_rules.h"
#include "electionlab/protocols/raft/raft_log.h"

namespace electionlab {

// --- Configurations and quorums ------------------------------------------------------------------

auto RaftLog::membership_at(const State& s, Index index) -> const Membership& {
    static constexpr Membership none{};
    const auto& all = s.disk.configurations;
    const Index place = all.last_where([&](Index i) { return all.at(i).index <= index; });
    return place > 0 ? all.at(place) : none;
}

// A node uses the latest configuration in its log, whether or not it is committed (Raft paper,
// section 6).
const Configuration& RaftLog::active_configuration(const State& s, const Context& ctx) {
    return !Bug::configuration_on_apply(ctx) ? configuration(s)
                                             : membership_at(s, s.memory.commit_index).members;
}

// A joint configuration needs separate majorities of the old and of the new voters (Raft paper,
// section 6).
bool RaftLog::is_quorum(const State& s, const Context& ctx, const Nodes& nodes) {
    const Configuration& members = active_configuration(s, ctx);
    const bool reached = members.is_quorum([&](NodeId node) { return nodes.contains(node); },
                                           ctx.options.extensions.quorum);
    return Bug::learner_counted(ctx, members, nodes).value_or(reached);
}

NodeId RaftLog::voter_count(const State& s, const Context& ctx) {
    Nodes all = active_configuration(s, ctx).voters;
    active_configuration(s, ctx).old_voters.for_each([&](NodeId node) { all.insert(node); });
    return static_cast<NodeId>(all.size());
}

bool RaftLog::may_vote(const State& s, const Context& ctx, NodeId node) {
    const Configuration& members = active_configuration(s, ctx);
    return members.has_voter(node) || (Bug::learner_counted(ctx) && members.has_member(node));
}

// A voter that is being removed may still run for election until its removal is committed, because
// it may be the only node whose log is new enough to win (Ongaro's thesis, section 4.2.2).
bool RaftLog::may_campaign(const State& s, const Context& ctx, NodeId node) {
    const bool is_leaving =
        latest_membership(s).index > s.memory.commit_index &&
        membership_at(s, latest_membership(s).index - 1).members.has_voter(node);
    return (active_configuration(s, ctx).has_voter(node) || is_leaving) &&
           ctx.options.extensions.may_lead(node);
}

// Returns the nodes to which a leader sends entries. A member that is being removed is included
// until its removal is committed.
auto RaftLog::followers(const State& s, const Context& ctx) -> Nodes {
    const Configuration& members = active_configuration(s, ctx);
    const Configuration& committed = membership_at(s, s.memory.commit_index).members;
    Nodes nodes;
    for (NodeId node = 1; node <= ctx.members && leads(s); ++node) {
        if (members.has_member(node) ||
            (committed.has_member(node) && !Bug::removed_member_not_told(ctx))) {
            nodes.insert(node);
        }
    }
    nodes.erase(ctx.self);
    return nodes;
}

// Sends a removed member one last message, to tell it that its removal is committed. `before` holds
// the leader's followers from before the commit.
void RaftLog::tell_removed_members(const State& s, const Context& ctx, Nodes before,
                                   Effects& effects) {
    followers(s, ctx).for_each([&](NodeId node) { before.erase(node); });
    before.for_each([&](NodeId node) { send_entries(s, ctx, node, effects); });
}

// --- A client asks for a membership change -------------------------------------------------------

void RaftLog::on(State& s, const Context& ctx, const AddVoter& command, Effects& effects) {
    change_single_member(s, ctx, command.member, &Configuration::voters, effects);
}

void RaftLog::on(State& s, const Context& ctx, const AddLearner& command, Effects& effects) {
    change_single_member(s, ctx, command.member, &Configuration::learners, effects);
}

void RaftLog::on(State& s, const Context& ctx, const RemoveMember& command, Effects& effects) {
    change_single_member(s, ctx, command.member, nullptr, effects);
}

// Makes `node` a voter or a learner, depending on `into`. If `into` is null, the node is removed
// from the cluster. The change needs no joint consensus, because only one voter changes, so every
// old majority overlaps every new majority (Ongaro's thesis, section 4.1).
void RaftLog::change_single_member(State& s, const Context& ctx, NodeId node,
                                   Nodes Configuration::* into, Effects& effects) {
    if (node < 1 || node > ctx.members) {
        return effects.note(
            "[refuses_change_unknown_node] refuses the change because there is no node "
            "{member:node}",
            node);
    }
    Configuration members{.voters = configuration(s).voters, .learners = configuration(s).learners};
    members.voters.erase(node);
    members.learners.erase(node);
    if (into != nullptr) {
        (members.*into).insert(node);
    }
    begin_change(s, ctx, {members, false}, effects);
}

void RaftLog::on(State& s, const Context& ctx, const ChangeVoters& command, Effects& effects) {
    Configuration members{.voters = command.voters, .learners = configuration(s).learners};
    NodeId highest = no_node;
    command.voters.for_each([&](NodeId node) {
        members.learners.erase(node);
        highest = node;
    });
    if (highest > ctx.members) {
        return effects.note(
            "[refuses_change_unknown_node] refuses the change because there is no node "
            "{member:node}",
            highest);
    }
    begin_change(s, ctx, {members, !Bug::no_joint_consensus(ctx)}, effects);
}

// Accepts or refuses a request for a membership change. The leader refuses it while another change
// is in progress, unless that change is only waiting for a learner to catch up. The learner might
// never catch up, so the new request replaces the waiting change. During a leadership transfer, the
// leader accepts only a change that removes or demotes the target, and cancels the transfer.
void RaftLog::begin_change(State& s, const Context& ctx, const PendingChange& change,
                           Effects& effects) {
    const bool has_pending_change = !s.memory.change.members.empty();
    bool has_candidate = false;
    change.members.voters.for_each([&](NodeId node) {
        has_candidate |= node <= ctx.members && ctx.options.extensions.may_lead(node);
    });
    const NodeId target = s.memory.extensions.transfer_to;
    if (!leads(s)) {
        effects.note("[refuses_change_not_leader] refuses the change because it is not the leader");
    } else if (target != no_node && change.members.has_voter(target)) {
        effects.note("[refuses_change_handover] refuses the change because it is handing over");
    } else if (has_uncommitted_configuration(s, ctx) || configuration(s).is_joint() ||
               (has_pending_change && !has_committed_in_term(s))) {
        effects.note(
            "[refuses_change_in_progress] refuses the change because another one is in progress");
    } else if (!has_candidate) {
        effects.note(
            "[refuses_change_no_leader_left] refuses the change because no voter could lead "
            "afterwards");
    } else if (change.members.voters != configuration(s).voters &&
               ctx.options.extensions.quorum.kind != Quorum::Kind::majority) {
        effects.note(
            "[refuses_change_quorum] refuses the change because voters can only change with "
            "majority quorums");
    } else {
        if (has_pending_change) {
            effects.note(
                "[answers_change_replaced] answers that the change is replaced by a newer one");
        }
        effects.note("[accepts_change] accepts the change");
        s.memory.change = change;
        effects.expect_leader_change();
        if (target != no_node) {
            cancel_transfer_to_non_voter(s, effects);
        }
    }
}

// --- The leader carries out the change, one entry at a time --------------------------------------

bool RaftLog::has_uncommitted_configuration(const State& s, const Context& ctx) {
    return latest_membership(s).index > s.memory.commit_index && !Bug::overlapping_changes(ctx);
}

// A membership change can take several steps, each with its own configuration. Returns the
// configuration of the next step, or the current configuration if no step is possible yet.
Configuration RaftLog::next_configuration(const State& s, const Context& ctx) {
    Configuration next = configuration(s);
    const PendingChange& change = s.memory.change;
    if (next.is_joint() || change.members.empty()) {
        // If the configuration is joint, the next step is to drop the old voters. Any leader does
        // this, even one that did not start the change (Raft paper, section 6).
        next.old_voters.clear();
        return next;
    }
    // A new voter first catches up as a learner (Ongaro's thesis, section 4.2.1).
    bool caught_up = true;
    for (NodeId node = 1; node <= ctx.members && !Bug::no_catch_up(ctx); ++node) {
        if (change.members.has_voter(node) && !next.has_voter(node)) {
            const Index match = s.memory.progress[node - 1].match_index;
            caught_up = caught_up && next.learners.contains(node) &&
                        match >= std::max<Index>(latest_membership(s).index, 1) &&
                        fits_one_message(s, ctx, node);
            next.learners.insert(node);
        }
    }
    if (!caught_up) {
        return next;
    }
    const bool joint = change.joint && change.members.voters != next.voters;
    return {change.members.voters, joint ? next.voters : Nodes{}, change.members.learners};
}

// Takes the next step of a membership change, and returns whether the leader appended a
// configuration. If a committed change has removed the leader from the voters, the leader steps
// down (Raft paper, section 6).
bool RaftLog::advance_change(State& s, const Context& ctx, Effects& effects) {
    // The leader may change the configuration only after it has committed an entry of its own term.
    // Until then, a node with a competing configuration from an earlier term could still win an
    // election. Ongaro added this rule in 2015, to correct his thesis.
    const bool may_reconfigure = has_committed_in_term(s) || Bug::change_before_noop(ctx);
    if (!may_reconfigure || has_uncommitted_configuration(s, ctx)) {
        return false;
    }
    const bool is_committed = latest_membership(s).index <= s.memory.commit_index;
    if (is_committed && s.memory.change.members == configuration(s)) {
        effects.note("[answers_change_applied] answers that the change is applied as entry {index}",
                     latest_membership(s).index);
        s.memory.change = {};
    }
    if (is_committed && !configuration(s).has_voter(ctx.self) && !Bug::removed_leader_stays(ctx)) {
        effects.note("[steps_down_not_voter] steps down because it is no longer a voter");
        Election::step_down(s, ctx, effects);
        return false;
    }
    const Configuration next = next_configuration(s, ctx);
    if (next == configuration(s)) {
        return false;
    }
    next.voters.for_each([&](NodeId node) {
        if (!configuration(s).has_voter(node)) {
            // The new voter has had no time to reply yet, so CheckQuorum counts it as active.
            s.memory.answered.insert(node);
        }
    });
    effects.note(
        next.is_joint()
            ? Note("[appends_joint_configuration] appends a joint configuration as entry {index}",
                   s.disk.log.last_index() + 1)
            : Note("[appends_configuration] appends a new configuration as entry {index}",
                   s.disk.log.last_index() + 1));
    replicate(s, ctx, {.term = s.disk.current_term, .members = next}, effects);
    return true;
}

// Checks the invariant `one_configuration_at_a_time`, which has three parts:
// 1. The node's latest configuration is in the node's log.
// 2. Every quorum of that configuration overlaps every quorum of the previous configuration.
// 3. A leader appends a configuration only after the previous configuration is committed.
bool RaftLog::has_one_configuration(const State& s) {
    const auto& [index, now] = latest_membership(s);
    if (index <= 0) {
        return true;
    }
    if (index > s.disk.log.last_index() || s.disk.log.at(index).members != now) {
        return false;
    }
    const auto& [earlier, before] = membership_at(s, index - 1);
    // If a snapshot has replaced the previous configuration, there is nothing to compare.
    if (before.empty()) {
        return true;
    }
    const int changed = std::popcount(now.voters.words()[0] ^ before.voters.words()[0]);
    const bool overlap = before.is_joint() ? changed == 0
                         : now.is_joint()  ? now.old_voters == before.voters
                                           : changed <= 1;
    const bool appended_by_self = leads(s) && entry_id(s, index).term == s.disk.current_term;
    return overlap && (!appended_by_self || earlier <= s.memory.commit_index);
}

// --- Leadership transfer and resignation ---------------------------------------------------------

// The leader sends TimeoutNow only after the target has stored the leader's whole log, because the
// target could otherwise lose the election (Ongaro's thesis, section 3.10).
void RaftLog::hand_over(const State& s, const Context& ctx, Effects& effects) {
    const NodeId target = s.memory.extensions.transfer_to;
    if (s.memory.progress[target - 1].match_index < s.disk.log.last_index() &&
        !Bug::transfer_without_catch_up(ctx)) {
        effects.note("[updates_handover_target] first brings node {target:node} up to date",
                     target);
        return send_entries(s, ctx, target, effects);
    }
    effects.send(target, TimeoutNow{s.disk.current_term});
}

// A leader cancels a transfer whose target is removed or demoted, as etcd's raft does in
// `switchToConfig`. Otherwise the leader would refuse its clients until the transfer times out.
void RaftLog::cancel_transfer_to_non_voter(State& s, Effects& effects) {
    effects.note(
        "[cancels_handover_not_voter] cancels the handover because node {target:node} is leaving "
        "the voters",
        s.memory.extensions.transfer_to);
    Extensions::end_transfer(s, effects);
}

// Unlike a leadership transfer, a resignation makes the leader step down at once (Kafka's KIP-595).
void RaftLog::on(State& s, const Context& ctx, const Resign&, Effects& effects) {
    if (!leads(s)) {
        return effects.note("[refuses_to_resign] cannot resign because it is not the leader");
    }
    std::vector<NodeId> successors;
    const auto is_ahead = [&](NodeId a, NodeId b) {
        return s.memory.progress[a - 1].match_index > s.memory.progress[b - 1].match_index;
    };
    followers(s, ctx).for_each([&](NodeId node) {
        if (may_vote(s, ctx, node) && may_campaign(s, ctx, node)) {
            const auto place =
                std::upper_bound(successors.begin(), successors.end(), node, is_ahead);
            successors.insert(place, node);
        }
    });
    effects.note("[names_successors] resigns and names its successors, the most up-to-date first");
    followers(s, ctx).for_each(
        [&](NodeId node) { effects.send(node, Resignation{s.disk.current_term, successors}); });
    Election::step_down(s, ctx, effects);
}

// Handles the leader's resignation. The earlier a follower appears in `m.successors`, the sooner it
// runs for election.
//
// If two successors are equally up to date, the leader orders them by node id. The model checker
// can still treat the nodes as interchangeable, because this order affects only the length of a
// timeout.
void RaftLog::on(State& s, const Context& ctx, NodeId from, const Resignation& m,
                 Effects& effects) {
    if (!Election::accepts_leader(s, ctx, from, {m.term}, effects)) {
        return;
    }
    s.memory.leader = no_node;
    s.memory.resigned_term = m.term;
    // The leader's lease ended when it resigned, so this node need not withhold its vote any
    // longer.
    Extensions::stop_withholding(s);
    effects.cancel_timer(RaftTimer::election);
    Election::await_leader(s, ctx, effects);
    const Duration limit = ctx.options.election_timeout.min;
    Duration wait{};
    for (std::size_t i = 0; i < m.successors.size() && wait < limit; ++i) {
        if (m.successors[i] == ctx.self && may_campaign(s, ctx, ctx.self)) {
            effects.note("[is_successor] is successor number {rank} of node {leader:node}",
                         static_cast<Index>(i + 1), from);
            effects.set_timer(RaftTimer::election, TimerSpec::fixed(wait));
        }
        wait = std::max(wait * 2, ctx.options.successor_backoff);
    }
}

// Returns whether the leader of this node's term sent the message before or while it resigned. The
// node must ignore such a message. Otherwise it would follow that leader again, wait for a whole
// election timeout, and meanwhile refuse the successor's PreVote.
EL_COLD bool RaftLog::is_from_resigned_leader(const State& s, const Message& message) {
    const auto has_resigned_term = [&](const auto* m) {
        return m != nullptr && m->term == s.memory.resigned_term && m->term == s.disk.current_term;
    };
    return has_resigned_term(std::get_if<AppendEntries>(&message)) ||
           has_resigned_term(std::get_if<InstallSnapshot>(&message)) ||
           has_resigned_term(std::get_if<Heartbeat>(&message)) ||
           has_resigned_term(std::get_if<Resignation>(&message));
}

}  // namespace electionlab
