// Raft's rules for changing the members (section 6; thesis, chapter 4) and for passing on the
// leadership. Only raft_log.cpp includes this file.
#pragma once

#include <algorithm>
#include <bit>
#include <vector>

#include "electionlab/protocols/raft/raft_log.h"

namespace electionlab {

// --- who counts ----------------------------------------------------------------------------------

auto RaftLog::membership_at(const State& s, Index index) -> const Membership& {
    static constexpr Membership none{};
    const auto& all = s.disk.configurations;
    const Index place = all.last_where([&](Index i) { return all.at(i).index <= index; });
    return place > 0 ? all.at(place) : none;
}

// A node uses the latest configuration in its log, whether or not it is committed.
const Configuration& RaftLog::in_force(const State& s, const Context& ctx) {
    return ctx.options.has(Bug::configuration_on_apply)
               ? membership_at(s, s.memory.commit_index).members
               : configuration(s);
}

bool RaftLog::is_quorum(const State& s, const Context& ctx, const Nodes& nodes) {
    const Configuration& members = in_force(s, ctx);
    if (ctx.options.has(Bug::learner_counted) && !members.is_joint()) {
        std::size_t count = 0;
        nodes.for_each([&](NodeId node) { count += members.has_member(node); });
        return has_quorum(count, members.voters.size());
    }
    return members.is_quorum([&](NodeId node) { return nodes.contains(node); },
                             ctx.options.variants.quorum);
}

NodeId RaftLog::electorate(const State& s, const Context& ctx) {
    Nodes all = in_force(s, ctx).voters;
    in_force(s, ctx).old_voters.for_each([&](NodeId node) { all.insert(node); });
    return static_cast<NodeId>(all.size());
}

bool RaftLog::may_vote(const State& s, const Context& ctx, NodeId node) {
    return ctx.options.has(Bug::learner_counted) ? in_force(s, ctx).has_member(node)
                                                 : in_force(s, ctx).has_voter(node);
}

// Until its removal is committed, a node may be the only one whose log can win (thesis, 4.2.2).
bool RaftLog::may_campaign(const State& s, const Context& ctx, NodeId node) {
    const bool is_leaving = latest(s).index > s.memory.commit_index &&
                            membership_at(s, latest(s).index - 1).members.has_voter(node);
    return (in_force(s, ctx).has_voter(node) || is_leaving) && ctx.options.variants.may_lead(node);
}

// The nodes that a leader sends to. They include a member whose removal is not yet committed.
auto RaftLog::followers(const State& s, const Context& ctx) -> Nodes {
    const Configuration& members = in_force(s, ctx);
    const Configuration& committed = membership_at(s, s.memory.commit_index).members;
    Nodes nodes;
    for (NodeId node = 1; node <= ctx.members && leads(s); ++node) {
        if (members.has_member(node) ||
            (committed.has_member(node) && !ctx.options.has(Bug::removed_member_not_told))) {
            nodes.insert(node);
        }
    }
    nodes.erase(ctx.self);
    return nodes;
}

// --- a client asks for a change ------------------------------------------------------------------

void RaftLog::on(State& s, const Context& ctx, const AddVoter& asked, Effects& effects) {
    change_one(s, ctx, asked.member, &Configuration::voters, effects);
}

void RaftLog::on(State& s, const Context& ctx, const AddLearner& asked, Effects& effects) {
    change_one(s, ctx, asked.member, &Configuration::learners, effects);
}

void RaftLog::on(State& s, const Context& ctx, const RemoveMember& asked, Effects& effects) {
    change_one(s, ctx, asked.member, nullptr, effects);
}

// If only one voter changes, every old majority overlaps every new one (thesis, 4.1).
void RaftLog::change_one(State& s, const Context& ctx, NodeId node, Nodes Configuration::* into,
                         Effects& effects) {
    if (node < 1 || node > ctx.members) {
        return effects.note("refuses the change because there is no node {}", node);
    }
    Configuration members{.voters = configuration(s).voters, .learners = configuration(s).learners};
    members.voters.erase(node);
    members.learners.erase(node);
    if (into != nullptr) {
        (members.*into).insert(node);
    }
    begin_change(s, ctx, {members, false}, effects);
}

void RaftLog::on(State& s, const Context& ctx, const ChangeVoters& asked, Effects& effects) {
    Configuration members{.voters = asked.voters, .learners = configuration(s).learners};
    NodeId highest = no_node;
    asked.voters.for_each([&](NodeId node) {
        members.learners.erase(node);
        highest = node;
    });
    if (highest > ctx.members) {
        return effects.note("refuses the change because there is no node {}", highest);
    }
    begin_change(s, ctx, {members, !ctx.options.has(Bug::no_joint_consensus)}, effects);
}

// A change that waits for a learner might wait forever, so a new request replaces it.
void RaftLog::begin_change(State& s, const Context& ctx, const Goal& goal, Effects& effects) {
    const bool has_goal = !s.memory.change.members.empty();
    bool has_candidate = false;
    goal.members.voters.for_each([&](NodeId node) {
        has_candidate |= node <= ctx.members && ctx.options.variants.may_lead(node);
    });
    if (!leads(s)) {
        effects.note("refuses the change because it is not the leader");
    } else if (s.memory.more.transfer_to != no_node) {
        effects.note("refuses the change because it is handing over");
    } else if (is_changing(s, ctx) || configuration(s).is_joint() ||
               (has_goal && !has_committed_in_term(s))) {
        effects.note("refuses the change because another one is in progress");
    } else if (!has_candidate) {
        effects.note("refuses the change because no voter could lead afterwards");
    } else if (goal.members.voters != configuration(s).voters &&
               ctx.options.variants.quorum.kind != Quorum::Kind::majority) {
        effects.note("refuses the change because voters can only change with majority quorums");
    } else {
        if (has_goal) {
            effects.note("answers that the change is replaced by a newer one");
        }
        effects.note("accepts the change");
        s.memory.change = goal;
    }
}

// --- the leader carries it out, one entry at a time ----------------------------------------------

bool RaftLog::is_changing(const State& s, const Context& ctx) {
    return latest(s).index > s.memory.commit_index && !ctx.options.has(Bug::overlapping_changes);
}

// The next step towards the goal, or the current configuration if there is nothing to do yet.
Configuration RaftLog::next_configuration(const State& s, const Context& ctx) {
    Configuration next = configuration(s);
    const Goal& goal = s.memory.change;
    if (next.is_joint() || goal.members.empty()) {  // any leader completes a joint change
        next.old_voters.clear();
        return next;
    }
    bool caught_up = true;  // thesis, 4.2.1
    for (NodeId node = 1; node <= ctx.members && !ctx.options.has(Bug::no_catch_up); ++node) {
        if (goal.members.has_voter(node) && !next.has_voter(node)) {
            const Index match = s.memory.progress[node - 1].match_index;
            caught_up = caught_up && next.learners.contains(node) &&
                        match >= std::max<Index>(latest(s).index, 1) &&
                        fits_one_message(s, ctx, node);
            next.learners.insert(node);
        }
    }
    if (!caught_up) {
        return next;
    }
    const bool joint = goal.joint && goal.members.voters != next.voters;
    return {goal.members.voters, joint ? next.voters : Nodes{}, goal.members.learners};
}

// Returns whether it appended a configuration.
bool RaftLog::advance_change(State& s, const Context& ctx, Effects& effects) {
    // The correction of 2015. Until the leader commits in its own term, a rival configuration
    // from an earlier term could still win an election.
    const bool is_established =
        has_committed_in_term(s) || ctx.options.has(Bug::change_before_noop);
    if (!is_established || is_changing(s, ctx)) {
        return false;
    }
    const bool is_committed = latest(s).index <= s.memory.commit_index;
    if (is_committed && s.memory.change.members == configuration(s)) {
        effects.note("answers that the change is applied as entry {}", latest(s).index);
        s.memory.change = {};
    }
    if (is_committed && !configuration(s).has_voter(ctx.self) &&
        !ctx.options.has(Bug::removed_leader_stays)) {
        effects.note("steps down because it is no longer a voter");
        Election::step_down(s, ctx, effects);
        return false;
    }
    const Configuration next = next_configuration(s, ctx);
    if (next == configuration(s)) {
        return false;
    }
    next.voters.for_each([&](NodeId node) {
        if (!configuration(s).has_voter(node)) {
            s.memory.answered.insert(node);  // for check_quorum: it has had no time to answer
        }
    });
    effects.note(next.is_joint() ? "appends a joint configuration as entry {}"
                                 : "appends a new configuration as entry {}",
                 s.disk.log.last_index() + 1);
    replicate(s, ctx, {.term = s.disk.current_term, .members = next}, effects);
    return true;
}

// The promise: a node's configuration is the one in its log, its quorums overlap those of the
// previous configuration, and a leader appends it only after the previous one is committed.
bool RaftLog::has_one_configuration(const State& s) {
    const auto& [index, now] = latest(s);
    if (index <= 0) {
        return true;
    }
    if (index > s.disk.log.last_index() || s.disk.log.at(index).members != now) {
        return false;
    }
    const auto& [earlier, before] = membership_at(s, index - 1);
    if (before.empty()) {  // compacted
        return true;
    }
    const int changed = std::popcount(now.voters.words()[0] ^ before.voters.words()[0]);
    const bool overlap = before.is_joint() ? changed == 0
                         : now.is_joint()  ? now.old_voters == before.voters
                                           : changed <= 1;
    const bool is_its_own = leads(s) && end_at(s, index).term == s.disk.current_term;
    return overlap && (!is_its_own || earlier <= s.memory.commit_index);
}

// --- passing on the leadership -------------------------------------------------------------------

// The target could lose the election unless it has the leader's whole log (thesis, 3.10).
void RaftLog::hand_over(const State& s, const Context& ctx, Effects& effects) {
    const NodeId target = s.memory.more.transfer_to;
    if (s.memory.progress[target - 1].match_index < s.disk.log.last_index() &&
        !ctx.options.has(Bug::transfer_without_catch_up)) {
        effects.note("first brings node {} up to date", target);
        return send_entries(s, ctx, target, effects);
    }
    effects.send(target, TimeoutNow{s.disk.current_term});
}

// Unlike a handover, a resignation takes effect at once (KIP-595).
void RaftLog::on(State& s, const Context& ctx, const Resign&, Effects& effects) {
    if (!leads(s)) {
        return effects.note("cannot resign because it is not the leader");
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
    effects.note("resigns and names its successors, the most up-to-date first");
    followers(s, ctx).for_each(
        [&](NodeId node) { effects.send(node, Resignation{s.disk.current_term, successors}); });
    Election::step_down(s, ctx, effects);
}

// The rank only sets a timeout, so ties that are broken by node id do not spoil the symmetry.
void RaftLog::on(State& s, const Context& ctx, NodeId from, const Resignation& m,
                 Effects& effects) {
    if (!Election::accepts_leader(s, ctx, from, {m.term}, effects)) {
        return;
    }
    s.memory.leader = no_node;
    s.memory.more.withholds = false;  // the leader's lease ended when it resigned
    s.memory.more.withholds_until = {};
    effects.cancel_timer(RaftTimer::election);
    Election::await_leader(s, ctx, effects);
    const Duration limit = ctx.options.election_timeout.min;
    Duration wait{};
    for (std::size_t i = 0; i < m.successors.size() && wait < limit; ++i) {
        if (m.successors[i] == ctx.self && may_campaign(s, ctx, ctx.self)) {
            effects.note("is successor number {} of node {}", static_cast<Index>(i + 1), from);
            effects.set_timer(RaftTimer::election, TimerSpec::fixed(wait));
        }
        wait = std::max(wait * 2, ctx.options.successor_backoff);
    }
}

}  // namespace electionlab
