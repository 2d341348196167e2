// The rules of Raft's variants: the members declared in raft.h that go beyond Figure 2. Only
// raft_rules.h includes this file. See raft_variants.h for sources and deviations.
#pragma once

#include <algorithm>
#include <utility>

#include "electionlab/protocols/raft/election.h"

namespace electionlab {

// --- withheld votes (thesis, 4.2.3)
// ---------------------------------------------------------------

template <class P>
bool RaftElection<P>::hears_leader(const State& s, const Context& ctx) {
    return s.memory.role == Role::leader ||
           (s.memory.more.withholds && ctx.clock < s.memory.more.withholds_until);
}

// The node may have learned of the candidate's term from another message, such as a late reply.
// The previous leader's lease still relies on it then.
template <class P>
bool RaftElection<P>::withholds_vote(const State& s, const Context& ctx, Term term) {
    const bool is_undecided =
        term == s.disk.current_term && s.disk.voted_for == no_node && s.memory.leader == no_node;
    const bool guards_lease = is_undecided && ctx.options.variants.reads == ReadPolicy::lease;
    return (term > s.disk.current_term || guards_lease) && hears_leader(s, ctx);
}

// A newer term does not end it: a lease may depend on the silence that was promised.
template <class P>
void RaftElection<P>::heard_leader(State& s, const Context& ctx, Effects& effects) {
    s.memory.more.withholds = true;
    s.memory.more.withholds_until = ctx.clock + ctx.options.election_timeout.min;
    if (ctx.options.variants.stickiness_by_ticks) {
        s.memory.more.withholds_until = Instant::never();
        effects.set_timer(Timer::election, ctx.options.minimum_timer());
    }
    s.memory.more.target_priority = 0;
    if (s.memory.more.polling) {
        stop_asking(s, effects);
    }
}

// Only the election timer counts the node's ticks: it tells when the one before the minimum is.
template <class P>
void RaftElection<P>::minimum_is_near(State& s, const Context& ctx, Effects& effects) {
    effects.note("has not heard from its leader for an election timeout minus one tick");
    s.memory.more.withholds_until = ctx.clock + ctx.options.tick;
    if (times_out(s, ctx)) {
        effects.set_timer(Timer::election, ctx.options.rest_timer());
    }
}

template <class P>
bool RaftElection<P>::accepts_unequal(const State& s, const Context& ctx, NodeId candidate,
                                      Effects& effects) {
    const RaftVariants& variants = ctx.options.variants;
    if (!P::gives_votes(ctx)) {
        effects.note("refuses because it is not a voter");
        return false;
    }
    if (!variants.priorities.empty() && variants.priority(candidate) < target_priority(s, ctx)) {
        effects.note("refuses because the priority of node {} is below {}", candidate,
                     target_priority(s, ctx));
        return false;
    }
    return true;
}

// --- priorities (NuRaft)
// --------------------------------------------------------------------------

template <class P>
std::int64_t RaftElection<P>::target_priority(const State& s, const Context& ctx) {
    return s.memory.more.target_priority > 0 ? s.memory.more.target_priority
                                             : ctx.options.variants.top_priority();
}

// The first timeout after a leader's silence compares with the highest priority of all; each one
// after it with a target that is lower by a fifth, and by 10 at least.
template <class P>
bool RaftElection<P>::waits_for_better(State& s, const Context& ctx, Effects& effects) {
    std::int64_t& target = s.memory.more.target_priority;
    if (target == 0) {
        target = ctx.options.variants.top_priority();
    } else {
        target = std::max<std::int64_t>(1, target - std::max<std::int64_t>(10, target / 5));
    }
    const std::int64_t own = ctx.options.variants.priority(ctx.self);
    if (own >= target && P::may_campaign(s, ctx, ctx.self)) {
        return false;
    }
    if (own < target) {
        effects.note("does not run for election because its priority {} is below {}", own, target);
    }
    s.memory.leader = no_node;
    await_leader(s, ctx, effects);
    return true;
}

// --- PreVote (thesis, 9.6)
// ------------------------------------------------------------------------

template <class P>
void RaftElection<P>::start_pre_vote(State& s, const Context& ctx, Effects& effects) {
    effects.note("has not heard from a leader in time, so it asks who would vote for it");
    if (s.memory.role == Role::candidate) {
        effects.cancel_timer(Timer::retry);
    }
    s.memory.role = Role::follower;
    s.memory.leader = no_node;
    if (ctx.options.has(RaftMutation::precandidate_keeps_leader)) {
        s.memory.more.withholds_until = ctx.clock + ctx.options.election_timeout.min;
    }
    forget_leader(s, ctx);
    s.memory.more.polling = true;
    s.memory.votes.clear();
    s.memory.votes.insert(ctx.self);
    s.memory.answered.clear();
    s.memory.answered.insert(ctx.self);
    if (P::is_quorum(s, ctx, s.memory.votes)) {
        return become_candidate(s, ctx, effects);
    }
    await_leader(s, ctx, effects);
    ask_voters(s, ctx, true, effects);
    if (ctx.options.retry_interval.ns > 0) {
        effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_interval));
    }
}

template <class P>
void RaftElection<P>::stop_asking(State& s, Effects& effects) {
    s.memory.more.polling = false;
    effects.cancel_timer(Timer::retry);
}

// Nothing is promised: neither term nor vote changes, and no timer starts anew.
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const PreVoteRequest& m,
                         Effects& effects) {
    if (m.next_term < s.disk.current_term &&
        ctx.options.has(RaftMutation::prevote_ignores_lower_term)) {
        return effects.note("ignores a PreVote request for the stale term {}", m.next_term);
    }
    doubt_leader(s, ctx, from);
    bool granted = false;
    const bool voted_for_another = m.next_term == s.disk.current_term &&
                                   s.disk.voted_for != no_node && s.disk.voted_for != from;
    if (hears_leader(s, ctx)) {
        effects.note("would not vote for node {} because there is still a leader", from);
    } else if (m.next_term < s.disk.current_term || voted_for_another) {
        effects.note("would not vote for node {} in term {}", from, m.next_term);
    } else if (!ctx.options.up_to_date(m.last_log, P::last_log(s)) &&
               !ctx.options.has(RaftMutation::prevote_without_log_check)) {
        effects.note("would not vote for node {}, whose log is behind its own", from);
    } else if (accepts(s, ctx, from, effects)) {
        granted = true;
        effects.note("would vote for node {} in term {}", from, m.next_term);
    }
    effects.send(from, PreVoteReply{s.disk.current_term, m.next_term, granted});
}

template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const PreVoteReply& m,
                         Effects& effects) {
    if (!s.memory.more.polling || m.next_term != s.disk.current_term + 1) {
        return;
    }
    if (!ctx.options.variants.pre_vote) {  // it was switched off while the node was asking
        return stop_asking(s, effects);
    }
    if (m.term < s.disk.current_term && ctx.options.has(RaftMutation::prevote_ignores_lower_term)) {
        return effects.note("ignores an answer from the stale term {}", m.term);
    }
    s.memory.answered.insert(from);
    if (!m.granted) {
        return;
    }
    s.memory.votes.insert(from);
    if (P::is_quorum(s, ctx, s.memory.votes)) {
        effects.note("learns that {} of {} would vote for it, so it runs for election",
                     static_cast<std::int64_t>(s.memory.votes.size()), P::electorate(s, ctx));
        become_candidate(s, ctx, effects);
    }
}

// The request of the moment, to all voters or to those that have not answered.
template <class P>
void RaftElection<P>::ask_voters(const State& s, const Context& ctx, bool all, Effects& effects) {
    const auto ask = [&](const auto& request) {
        if (all && P::all_vote(ctx)) {
            return effects.broadcast(request);
        }
        for (NodeId node = 1; node <= ctx.members; ++node) {
            if (!s.memory.answered.contains(node) && P::may_vote(s, ctx, node)) {
                effects.send(node, request);
            }
        }
    };
    if (s.memory.more.polling) {
        const PreVoteRequest request{s.disk.current_term + 1, P::last_log(s)};
        if constexpr (requires { typename P::VersionedPreVoteRequest; }) {
            if (ctx.options.version > 0) {
                return ask(typename P::VersionedPreVoteRequest{request, ctx.options.version});
            }
        }
        ask(request);
    } else if (s.memory.more.transferred) {
        ask(TransferVoteRequest{s.disk.current_term, P::last_log(s)});
    } else {
        ask(VoteRequest{s.disk.current_term, P::last_log(s)});
    }
}

// --- the leader in office: CheckQuorum (thesis, 6.2) and leadership transfer (3.10)
// ---------------

template <class P>
void RaftElection<P>::on_become_leader(State& s, const Context& ctx, Effects& effects) {
    auto& more = s.memory.more;
    more.rounds = {};
    more.leased = more.lease_given_up = false;
    more.timeouts = 0;
    if (ctx.options.variants.check_quorum) {
        s.memory.answered.clear();
        s.memory.answered.insert(ctx.self);
        effects.set_timer(Timer::election, ctx.options.quorum_timer());
    }
}

template <class P>
void RaftElection<P>::on_step_down(State& s, Effects& effects) {
    auto& more = s.memory.more;
    P::on_deposed(s, effects);
    end_transfer(s, effects);
    more.leased = false;
    more.rounds = {};
    const std::int64_t unanswered = more.reads.waiting + more.reads.queued;
    if (unanswered > 0) {
        effects.note("leaves {} reads unanswered because it is no longer the leader", unanswered);
        more.reads.refused += unanswered;
        more.reads.waiting = more.reads.queued = 0;
    }
}

template <class P>
void RaftElection<P>::heard_follower(State& s, const Context& ctx, NodeId from) {
    if (s.memory.role == Role::leader && P::may_vote(s, ctx, from)) {
        s.memory.answered.insert(from);
    }
}

template <class P>
void RaftElection<P>::heard_reply(State& s, const Context& ctx, NodeId from, Term term,
                                  Effects& effects) {
    if (term == 0 && ctx.options.variants.failure_detector) {
        return heard_process(s, ctx, from, effects);
    }
    if (term != s.disk.current_term) {
        return;
    }
    if (ctx.options.variants.check_quorum) {
        heard_follower(s, ctx, from);
    }
    if (ctx.options.variants.priority_takeover) {
        yield_to_better(s, ctx, from, effects);
    }
}

// The leader becomes a follower in its own term.
template <class P>
void RaftElection<P>::step_down(State& s, const Context& ctx, Effects& effects) {
    end_heartbeats(ctx, effects);
    on_step_down(s, effects);
    s.memory.role = Role::follower;
    s.memory.leader = no_node;
    await_leader(s, ctx, effects);
}

// A quorum timeout is over.
template <class P>
void RaftElection<P>::review_office(State& s, const Context& ctx, Effects& effects) {
    if (!P::is_quorum(s, ctx, s.memory.answered)) {
        effects.note("steps down because no quorum has answered within the quorum timeout");
        return step_down(s, ctx, effects);
    }
    s.memory.answered.clear();
    s.memory.answered.insert(ctx.self);
    effects.set_timer(Timer::election, ctx.options.quorum_timer());
}

template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, const TransferLeadership& asked,
                         Effects& effects) {
    auto& more = s.memory.more;
    if (s.memory.role != Role::leader) {
        return effects.note("cannot hand over because it is not the leader");
    }
    if (asked.to == ctx.self) {  // as in etcd
        return on(s, ctx, CancelTransfer{}, effects);
    }
    if (asked.to < 1 || asked.to > ctx.members || !P::may_campaign(s, ctx, asked.to)) {
        return effects.note("cannot hand over to node {}", asked.to);
    }
    if (more.transfer_to == asked.to) {
        return effects.note("is already handing over to node {}", asked.to);
    }
    effects.note("hands over to node {}", asked.to);
    if (more.transfer_to == no_node) {
        effects.set_timer(Timer::transfer, ctx.options.quorum_timer());
    }
    more.transfer_to = asked.to;
    if (!ctx.options.has(RaftMutation::transfer_keeps_lease)) {
        more.lease_given_up = true;  // for all of this term: the target may be told late
        more.leased = false;
    }
    P::hand_over(s, ctx, effects);
}

template <class P>
void RaftElection<P>::on(State& s, const Context&, const CancelTransfer&, Effects& effects) {
    if (s.memory.more.transfer_to == no_node) {
        return effects.note("has no handover to cancel");
    }
    effects.note("cancels the handover to node {} as requested", s.memory.more.transfer_to);
    end_transfer(s, effects);
}

template <class P>
void RaftElection<P>::end_transfer(State& s, Effects& effects) {
    if (s.memory.more.transfer_to != no_node) {
        s.memory.more.transfer_to = no_node;
        effects.cancel_timer(Timer::transfer);
    }
}

template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const TimeoutNow& m,
                         Effects& effects) {
    if (m.term < s.disk.current_term || s.memory.role == Role::leader ||
        !P::may_campaign(s, ctx, ctx.self)) {
        return effects.note("does not take over from node {}", from);
    }
    effects.note("runs for election to take over from node {}", from);
    if (s.memory.more.polling) {
        stop_asking(s, effects);
    }
    become_candidate(s, ctx, effects, true);
}

// Neither a leader that is heard nor a priority stands against it: the leader wants it so.
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const TransferVoteRequest& m,
                         Effects& effects) {
    const bool granted =
        P::gives_votes(ctx) && grants_vote(s, ctx, from, VoteRequest{m.term, m.last_log}, effects);
    effects.send(from, VoteReply{s.disk.current_term, granted});
}

// --- reads (thesis, 6.4 and 6.4.1)
// ----------------------------------------------------------------

template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, const Read&, Effects& effects) {
    auto& more = s.memory.more;
    if (s.memory.role != Role::leader || more.transfer_to != no_node) {
        effects.note(s.memory.role == Role::leader
                         ? "refuses the read because it is handing over"
                         : "refuses the read because it is not the leader");
        ++more.reads.refused;
        return;
    }
    if (ctx.options.variants.reads == ReadPolicy::unchecked && P::may_read(s, ctx)) {
        effects.note("answers the read in term {} without checking that it still leads",
                     s.disk.current_term);
        ++more.reads.answered;
    } else if (more.leased && ctx.clock < more.lease_until) {
        effects.note("answers the read in term {} because its lease lasts another {} us",
                     s.disk.current_term, (more.lease_until - ctx.clock).ns / 1000);
        ++more.reads.answered;
    } else {
        confirm(s, ctx, effects);
    }
}

// A round that was sent before the read was asked tells nothing about the moment of the read.
template <class P>
void RaftElection<P>::confirm(State& s, const Context& ctx, Effects& effects) {
    auto& more = s.memory.more;
    if (more.rounds.open != 0) {
        effects.note("delays the read until the next round of heartbeats");
        ++more.reads.queued;
        return;
    }
    effects.note("delays the read until a quorum confirms that it leads");
    ++more.reads.waiting;
    send_round(s, ctx, effects);
}

template <class P>
void RaftElection<P>::send_round(State& s, const Context& ctx, Effects& effects) {
    auto& rounds = s.memory.more.rounds;
    ++rounds.sent;
    P::broadcast(s, ctx, RoundHeartbeat{s.disk.current_term, rounds.sent}, effects);
    if (rounds.open == 0) {
        rounds.open = rounds.sent;
        rounds.opened = ctx.clock;
        rounds.acknowledged.clear();
        rounds.acknowledged.insert(ctx.self);
        close_round(s, ctx, effects);  // a leader that is a quorum by itself
    }
}

// If a quorum has acknowledged the open round, nobody else was elected before it was sent.
template <class P>
void RaftElection<P>::close_round(State& s, const Context& ctx, Effects& effects) {
    auto& more = s.memory.more;
    if (!P::is_quorum(s, ctx, more.rounds.acknowledged) || !P::may_read(s, ctx)) {
        return;
    }
    more.rounds.open = 0;
    if (ctx.options.variants.reads == ReadPolicy::lease && !more.lease_given_up) {
        more.leased = true;
        more.lease_until =
            more.rounds.opened + ctx.options.variants.lease(ctx.options.election_timeout.min);
    }
    if (more.reads.waiting > 0) {
        effects.note("answers the queued reads ({} in all) because a quorum has confirmed term {}",
                     more.reads.waiting, s.disk.current_term);
        more.reads.answered += more.reads.waiting;
    }
    more.reads.waiting = std::exchange(more.reads.queued, 0);
    if (more.reads.waiting > 0) {
        send_round(s, ctx, effects);
    }
}

template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const RoundHeartbeat& m,
                         Effects& effects) {
    if (m.term < s.disk.current_term) {
        effects.note("rejects a leader with the stale term {}", m.term);
        // The sender may lead again by now, and it numbers the rounds of each term from 1.
        return effects.send(from, RoundHeartbeatReply{s.disk.current_term, 0});
    }
    follow(s, ctx, from, effects);
    effects.send(from, RoundHeartbeatReply{s.disk.current_term, m.round});
}

template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const RoundHeartbeatReply& m,
                         Effects& effects) {
    auto& rounds = s.memory.more.rounds;
    if (s.memory.role != Role::leader || m.term != s.disk.current_term ||
        !P::may_vote(s, ctx, from)) {
        return;
    }
    heard_reply(s, ctx, from, m.term, effects);
    if (rounds.open != 0 && m.round >= rounds.open) {
        rounds.acknowledged.insert(from);
        close_round(s, ctx, effects);
    }
}

}  // namespace electionlab
