// The rules of Raft's election, as in Figure 2 of the paper. raft.h declares them and names the
// sources. They serve both the election alone (raft.cpp) and the whole protocol (raft_log.cpp).
#pragma once

#include <array>
#include <variant>

#include "electionlab/protocols/raft/election.h"
#include "electionlab/protocols/raft/extension_rules.h"
#include "electionlab/protocols/raft/vendor_rules.h"

namespace electionlab {

// Servers start as followers (5.2). A warm start is the state in which everybody has just handled
// the first heartbeat of a leader.
template <class P>
void RaftElection<P>::on_start(State& s, const Context& ctx, Effects& effects) {
    start_detector(ctx, effects);
    if (ctx.initial_leader != no_node) {
        s.memory.leader = ctx.initial_leader;
        effects.persist();
    }
    if (ctx.initial_leader == ctx.self) {
        s.memory.role = Role::leader;
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
        on_become_leader(s, ctx, effects);
    } else {
        await_leader(s, ctx, effects);
        if (ctx.initial_leader != no_node && ctx.options.variants.tracks_leader()) {
            heard_leader(s, ctx, effects);
        }
    }
}

template <class P>
void RaftElection<P>::on_restart(State& s, const Context& ctx, Effects& effects) {
    start_detector(ctx, effects);
    if (ctx.options.has(RaftMutation::vote_not_persisted)) {
        s.disk.voted_for = no_node;
    }
    await_leader(s, ctx, effects);
    if (ctx.options.variants.reads == ReadPolicy::lease) {
        heard_leader(s, ctx, effects);  // perhaps it did, just before the crash: a lease may hold
    }
}

template <class P>
void RaftElection<P>::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::election:
            if (s.memory.role == Role::leader) {
                return review_office(s, ctx, effects);
            }
            if (s.memory.more.withholds_until == Instant::never()) {
                return minimum_is_near(s, ctx, effects);
            }
            if (!ctx.options.variants.priorities.empty() && waits_for_better(s, ctx, effects)) {
                return;
            }
            if (ctx.options.variants.backoff_limit.ns > 0) {
                count_timeout(s, ctx);
            }
            if (ctx.options.variants.pre_vote) {
                return start_pre_vote(s, ctx, effects);
            }
            effects.note("has not heard from a leader in time, so it runs for election");
            return become_candidate(s, ctx, effects);
        case Timer::heartbeat:
            if (ctx.options.variants.failure_detector) {
                return show_alive(s, ctx, effects);
            }
            return send_heartbeats(s, ctx, effects);
        case Timer::retry:
            return repeat_vote_requests(s, ctx, effects);
        case Timer::transfer:
            effects.note("aborts the handover to node {} because it is taking too long",
                         s.memory.more.transfer_to);
            return end_transfer(s, effects);
    }
}

// All servers (Figure 2): a message with a newer term makes the receiver a follower of that term.
template <class P>
void RaftElection<P>::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                                 Effects& effects) {
    const auto receive = [&]<class Kind>(const Kind& m) {
        if constexpr (std::same_as<Kind, VoteRequest>) {  // thesis, 4.2.3
            if (ctx.options.variants.withholds_votes() && withholds_vote(s, ctx, m.term)) {
                effects.note("ignores the request from node {} because there is still a leader",
                             from);
                return doubt_leader(s, ctx, from);
            }
        }
        if constexpr (requires { m.term; }) {
            bool newer = m.term > s.disk.current_term;
            if constexpr (std::same_as<Kind, PreVoteReply>) {
                newer = newer && !m.granted;  // a node that says yes wants it to run
            }
            if (newer) {
                adopt_term(s, ctx, m.term, effects);
            }
        }
        if constexpr (requires { P::on(s, ctx, from, m, effects); }) {
            P::on(s, ctx, from, m, effects);  // a message about the log
        } else {
            on(s, ctx, from, m, effects);
        }
    };
    std::visit(receive, message);
}

// RequestVote, receiver (Figure 2, 5.2, 5.4.1).
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const VoteRequest& m,
                         Effects& effects) {
    const bool granted = accepts(s, ctx, from, effects) && grants_vote(s, ctx, from, m, effects);
    effects.send(from, VoteReply{s.disk.current_term, granted});
}

template <class P>
bool RaftElection<P>::grants_vote(State& s, const Context& ctx, NodeId from, const VoteRequest& m,
                                  Effects& effects) {
    if (m.term < s.disk.current_term) {
        effects.note("refuses because the request's term {} is older than its own term {}", m.term,
                     s.disk.current_term);
    } else if (s.disk.voted_for != no_node && s.disk.voted_for != from &&
               !ctx.options.has(RaftMutation::double_vote)) {
        effects.note("refuses because its vote in term {} went to node {}", m.term,
                     s.disk.voted_for);
    } else if (!ctx.options.up_to_date(m.last_log, P::last_log(s))) {
        effects.note("refuses because the candidate's log is behind its own");
    } else {
        if (s.disk.voted_for != from) {
            s.disk.voted_for = from;
            effects.persist();  // the vote is on the disk before the answer leaves
        }
        // Only a granted vote starts the timer anew; a refusal must not delay a better candidate.
        await_leader(s, ctx, effects);
        if (s.memory.more.polling) {
            stop_asking(s, effects);
        }
        effects.note("grants its vote in term {} to node {}", m.term, from);
        return true;
    }
    return false;
}

// RequestVote, answer at the candidate (5.2).
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const VoteReply& m,
                         Effects& effects) {
    const bool of_this_term =
        m.term == s.disk.current_term || ctx.options.has(RaftMutation::stale_grants_counted);
    if (s.memory.role != Role::candidate || !of_this_term) {
        effects.note("ignores an answer that comes too late to matter");
        return;
    }
    s.memory.answered.insert(from);
    if (!m.granted) {
        return;
    }
    if (ctx.options.has(RaftMutation::answers_counted)) {
        // A mere count: any node stands for one more vote.
        while (s.memory.votes.contains(from) && s.memory.votes.size() < ctx.members) {
            from = from % ctx.members + 1;
        }
    }
    s.memory.votes.insert(from);  // a set: a duplicated answer counts once
    effects.note("has {} of {} votes", static_cast<std::int64_t>(s.memory.votes.size()),
                 P::electorate(s, ctx));
    if (P::is_quorum(s, ctx, s.memory.votes)) {
        become_leader(s, ctx, effects);
    }
}

// AppendEntries without entries, receiver (5.2).
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const Heartbeat& m,
                         Effects& effects) {
    accepts_leader(s, ctx, from, m, effects);
    effects.send(from, HeartbeatReply{s.disk.current_term});
}

template <class P>
bool RaftElection<P>::accepts_leader(State& s, const Context& ctx, NodeId from, const Heartbeat& m,
                                     Effects& effects) {
    if (m.term < s.disk.current_term && s.memory.leader == no_node &&
        ctx.options.has(RaftMutation::two_term_variables)) {
        effects.note("goes back to term {} because it has not followed a leader in a newer term",
                     m.term);
        s.disk.current_term = m.term;
        s.disk.voted_for = from;
    }
    if (m.term < s.disk.current_term) {
        effects.note("rejects a leader with the stale term {}", m.term);
        return false;
    }
    const bool steps_down = s.memory.role != Role::follower || s.memory.more.polling;
    if (ctx.options.has(RaftMutation::vote_cleared_by_leader) ||
        (steps_down && ctx.options.has(RaftMutation::vote_cleared_on_step_down))) {
        s.disk.voted_for = no_node;
    }
    follow(s, ctx, from, effects);
    return true;
}

// A newer term in the answer has already made a stale leader step down.
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const HeartbeatReply& m,
                         Effects& effects) {
    if (ctx.options.variants.uses_replies()) {
        heard_reply(s, ctx, from, m.term, effects);
    }
}

// Candidates (5.2): new term, vote for oneself, new timeout, ask everybody.
template <class P>
void RaftElection<P>::become_candidate(State& s, const Context& ctx, Effects& effects, bool told) {
    ++s.disk.current_term;
    s.disk.voted_for = ctx.self;
    if (!ctx.options.has(RaftMutation::candidacy_not_persisted)) {
        effects.persist();
    }
    s.memory.role = Role::candidate;
    s.memory.leader = no_node;
    s.memory.more.polling = false;
    s.memory.more.transferred = told;
    s.memory.votes.clear();
    s.memory.votes.insert(ctx.self);
    s.memory.answered.clear();
    s.memory.answered.insert(ctx.self);
    await_leader(s, ctx, effects);
    forget_leader(s, ctx);
    if (P::is_quorum(s, ctx, s.memory.votes)) {
        return become_leader(s, ctx, effects);  // a cluster of one
    }
    ask_voters(s, ctx, true, effects);
    if (ctx.options.retry_interval.ns > 0) {
        effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_interval));
    }
}

template <class P>
void RaftElection<P>::become_leader(State& s, const Context& ctx, Effects& effects) {
    s.memory.role = Role::leader;
    s.memory.leader = ctx.self;
    effects.cancel_timer(Timer::election);
    end_retries(ctx, effects);
    effects.note("leads term {}", s.disk.current_term);
    on_become_leader(s, ctx, effects);
    P::on_elected(s, ctx, effects);
    send_heartbeats(s, ctx, effects);
}

template <class P>
void RaftElection<P>::adopt_term(State& s, const Context& ctx, Term term, Effects& effects) {
    effects.note("adopts the newer term {}", term);
    if (s.memory.role == Role::leader) {  // leaders have no election timer running
        end_heartbeats(ctx, effects);
        await_leader(s, ctx, effects);
        on_step_down(s, effects);
    } else if (s.memory.role == Role::candidate) {
        end_retries(ctx, effects);
    } else if (s.memory.more.polling) {
        stop_asking(s, effects);
    }
    s.disk.current_term = term;
    s.disk.voted_for = no_node;
    effects.persist();
    s.memory.role = Role::follower;
    s.memory.leader = no_node;
    if (ctx.options.variants.stickiness_by_ticks) {
        forget_leader(s, ctx);
        if (!times_out(s, ctx)) {  // its timer was only counting the ticks since the last heartbeat
            effects.cancel_timer(Timer::election);
        }
        await_leader(s, ctx, effects);  // etcd counts anew in each term
    }
}

// Leaders (5.2): heartbeats at once on election and then at every interval.
template <class P>
void RaftElection<P>::send_heartbeats(State& s, const Context& ctx, Effects& effects) {
    if (ctx.options.variants.reads == ReadPolicy::lease || s.memory.more.rounds.open != 0) {
        send_round(s, ctx, effects);
    } else {
        P::broadcast(s, ctx, Heartbeat{s.disk.current_term}, effects);
    }
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
}

// Requests are repeated until they are answered (5.1).
template <class P>
void RaftElection<P>::repeat_vote_requests(State& s, const Context& ctx, Effects& effects) {
    ask_voters(s, ctx, false, effects);
    effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_interval));
}

// Terms never decrease, and a node that runs again takes a new term.
template <class P>
bool RaftElection<P>::is_stale(const State& s, const Context& ctx, const Message& message) {
    if (!ctx.options.mutations.empty()) {
        return false;  // with some of them terms decrease, or old answers count
    }
    const Term current = s.disk.current_term;
    if (const auto* reply = std::get_if<VoteReply>(&message)) {
        return reply->term < current ||
               (reply->term == current && s.memory.role != Role::candidate);
    }
    const auto* reply = std::get_if<typename P::FollowerReply>(&message);
    return reply != nullptr &&
           (reply->term < current || (reply->term == current && !P::needs_replies(s, ctx)));
}

template <class P>
constexpr std::array<Invariant<P>, 3> RaftElection<P>::invariants() {
    using Observable = electionlab::Observable<P>;
    return {{
        {"term_never_decreases",
         [](const Observable& before, const Observable& after) {
             return after.disk.current_term >= before.disk.current_term;
         }},
        {"one_vote_per_term",
         [](const Observable& before, const Observable& after) {
             return after.disk.current_term != before.disk.current_term ||
                    before.disk.voted_for == no_node ||
                    after.disk.voted_for == before.disk.voted_for;
         }},
        {"leader_keeps_its_term",
         [](const Observable& before, const Observable& after) {
             return !before.view.leads() || !after.view.leads() ||
                    before.view.epoch == after.view.epoch;
         }},
    }};
}

}  // namespace electionlab
