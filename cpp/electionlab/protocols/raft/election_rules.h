// The rules of Raft's election, in the order of Figure 2 of the Raft paper: the RequestVote RPC,
// the AppendEntries RPC, and the rules for all servers, followers, candidates and leaders. "Rule 1"
// to "Rule 5" are the numbers in docs/protocols/raft.md. The state and the messages are declared in
// election.h.
//
// To read plain Raft, skip the following two kinds of call. With the default options, they change
// nothing.
//   Extensions::...  Optional features such as PreVote and leases; see extension_rules.h.
//   Bug::...         A bug that the option `mutations` can inject; see mutations.h.
//
// The template parameter P is `Raft` for the election alone, or `RaftLog` for the whole protocol.
#pragma once

#include <array>
#include <variant>

#include "electionlab/protocols/raft/election.h"
#include "electionlab/protocols/raft/extension_rules.h"

namespace electionlab {

// --- RequestVote RPC -----------------------------------------------------------------------------

// Rule 3. The receiver of a vote request replies with its own term and its decision (Raft paper,
// section 5.2).
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const RequestVote& m,
                         Effects& effects) {
    const bool granted =
        Extensions::allow_vote(s, ctx, from, effects) && grants_vote(s, ctx, from, m, effects);
    effects.send(from, RequestVoteReply{s.disk.current_term, granted});
}

template <class P>
bool RaftElection<P>::grants_vote(State& s, const Context& ctx, NodeId from, const RequestVote& m,
                                  Effects& effects) {
    // Refuse the vote if the candidate's term is stale (Raft paper, section 5.1).
    if (m.term < s.disk.current_term) {
        effects.note(
            "[refuses_vote_stale_term] refuses because the request's term {term} is older than its "
            "own term {own_term}",
            m.term, s.disk.current_term);
        return false;
    }
    // Grant the vote only if no other candidate got it in this term (Raft paper, section 5.2), and
    // only if the candidate's log is at least as up-to-date as this node's log (Raft paper, section
    // 5.4.1).
    if (s.disk.voted_for != no_node && s.disk.voted_for != from && !Bug::double_vote(ctx)) {
        effects.note(
            "[refuses_vote_already_voted] refuses because its vote in term {term} went to node "
            "{voted_for:node}",
            m.term, s.disk.voted_for);
        return false;
    }
    if (!accepts_log(ctx.options, m.last_log, P::last_log(s))) {
        effects.note(
            "[refuses_vote_log_behind] refuses because the candidate's log is behind its own");
        return false;
    }
    if (s.disk.voted_for != from) {
        s.disk.voted_for = from;
        effects.persist();  // The vote must be on the disk before the reply is sent.
    }
    // Only a granted vote restarts the election timer. If a refusal restarted it too, a candidate
    // with a stale log could keep the other nodes from running for election.
    await_leader(s, ctx, effects);
    Extensions::cancel_pre_vote(s, effects);
    effects.note("[grants_vote] grants its vote in term {term} to node {candidate:node}", m.term,
                 from);
    return true;
}

// A voter rejects a candidate whose log is behind the voter's own. This is the election restriction
// (Raft paper, section 5.4.1).
template <class P>
bool RaftElection<P>::accepts_log(const RaftOptions& options, const LogEnd& candidate,
                                  const LogEnd& own) {
    const bool up_to_date = at_least_as_up_to_date(candidate, own);
    return Bug::wrong_log_check(options, candidate, own).value_or(up_to_date);
}

// --- AppendEntries RPC ---------------------------------------------------------------------------

// A heartbeat is an AppendEntries RPC without entries (Raft paper, section 5.2), so its receiver
// only checks the term. The remaining steps of that RPC concern the log, and are in
// replication_rules.h.
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const Heartbeat& m,
                         Effects& effects) {
    accepts_leader(s, ctx, from, m, effects);
    effects.send(from, HeartbeatReply{s.disk.current_term});
}

template <class P>
bool RaftElection<P>::accepts_leader(State& s, const Context& ctx, NodeId from, const Heartbeat& m,
                                     Effects& effects) {
    // Reject the leader if its term is stale (Raft paper, section 5.1). Otherwise follow it.
    if (m.term < s.disk.current_term && !Bug::two_term_variables(s, ctx, from, m.term, effects)) {
        effects.note("[rejects_stale_leader] rejects a leader with the stale term {term}", m.term);
        return false;
    }
    Bug::vote_cleared_by_leader(s, ctx, effects);
    Bug::vote_cleared_on_step_down(s, ctx, effects);
    follow(s, ctx, from, effects);
    return true;
}

// --- Rules for all servers -----------------------------------------------------------------------

// Rule 1. If a request or a reply carries a newer term, the receiver adopts that term and becomes a
// follower (Raft paper, section 5.1). Then it handles the message.
template <class P>
void RaftElection<P>::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                                 Effects& effects) {
    const auto receive = [&](const auto& m) {
        if (Extensions::ignore_message(s, ctx, from, m, effects)) {
            return;
        }
        if constexpr (requires { m.term; }) {
            if (m.term > s.disk.current_term && !Extensions::is_granted_pre_vote(m)) {
                adopt_term(s, ctx, m.term, effects);
            }
        }
        if constexpr (requires { RaftElection::on(s, ctx, from, m, effects); }) {
            on(s, ctx, from, m, effects);
        } else if constexpr (requires { P::on(s, ctx, from, m, effects); }) {
            P::on(s, ctx, from, m, effects);  // RaftLog handles the messages about the log.
        } else {
            Extensions::on(s, ctx, from, m, effects);
        }
    };
    std::visit(receive, message);
}

template <class P>
void RaftElection<P>::adopt_term(State& s, const Context& ctx, Term term, Effects& effects) {
    effects.note("[adopts_term] adopts the newer term {term}", term);
    if (s.memory.role == Role::leader) {
        stop_heartbeats(ctx, effects);
        // The node becomes a follower, so it starts its election timer. As leader it had no such
        // timer running.
        await_leader(s, ctx, effects);
        Extensions::on_step_down(s, effects);
    } else if (s.memory.role == Role::candidate) {
        stop_retries(ctx, effects);
    } else {
        Extensions::cancel_pre_vote(s, effects);
    }
    s.disk.current_term = term;
    s.disk.voted_for = no_node;
    effects.persist();
    s.memory.role = Role::follower;
    s.memory.leader = no_node;
    Extensions::on_new_term(s, ctx, effects);
}

// --- Rules for followers -------------------------------------------------------------------------

// A server starts as a follower (Raft paper, section 5.2).
template <class P>
void RaftElection<P>::on_start(State& s, const Context& ctx, Effects& effects) {
    Extensions::on_process_start(ctx, effects);
    if (ctx.initial_leader == no_node) {
        await_leader(s, ctx, effects);
    } else {
        start_with_leader(s, ctx, effects);
    }
}

// After a crash, a server is a follower again. It keeps its term, its vote and its log (Raft paper,
// Figure 2).
template <class P>
void RaftElection<P>::on_restart(State& s, const Context& ctx, Effects& effects) {
    Extensions::on_process_start(ctx, effects);
    await_leader(s, ctx, effects);
    Bug::vote_not_persisted(s, ctx);
    Extensions::on_restart(s, ctx, effects);
}

// Rules 4 and 5. A node that hears from the leader of its term restarts its election timer. If the
// node is a candidate, it also becomes a follower (Raft paper, section 5.2).
template <class P>
void RaftElection<P>::follow(State& s, const Context& ctx, NodeId leader, Effects& effects) {
    if (s.memory.role != Role::follower) {
        stop_heartbeats(ctx, effects);
        stop_retries(ctx, effects);
        Extensions::on_step_down(s, effects);
    }
    s.memory.role = Role::follower;
    s.memory.leader = leader;
    Extensions::reset_backoff(s);
    await_leader(s, ctx, effects);
    Extensions::on_leader_contact(s, ctx, effects);
}

// Rule 5. Restarts the election timer with a random timeout, which makes split votes rare (Raft
// paper, section 5.2).
template <class P>
void RaftElection<P>::await_leader(const State& s, const Context& ctx, Effects& effects) {
    if (has_election_timer(s, ctx) && !Extensions::set_timer_with_backoff(s, ctx, effects)) {
        effects.set_timer(Timer::election, ctx.options.election_timer);
    }
}

// Returns whether this node needs an election timer. Normally a node needs the timer only if it may
// run for election, so learners and removed members have no timer. If priorities are in use, every
// voter needs the timer. A voter requires a minimum priority from candidates, and it lowers this
// minimum at each timeout.
template <class P>
bool RaftElection<P>::has_election_timer(const State& s, const Context& ctx) {
    return P::may_campaign(s, ctx, ctx.self) || Extensions::need_election_timer(ctx) ||
           Bug::removed_server_campaigns(ctx);
}

// Rule 2. If the election timeout elapses, a follower becomes a candidate, and a candidate starts a
// new election (Raft paper, section 5.2).
template <class P>
void RaftElection<P>::on_election_timeout(State& s, const Context& ctx, Effects& effects) {
    if (Extensions::handle_election_timeout(s, ctx, effects)) {
        return;
    }
    effects.note(
        "[runs_for_election] has not heard from a leader in time, so it runs for election");
    become_candidate(s, ctx, effects);
}

// --- Rules for candidates ------------------------------------------------------------------------

// Rule 2. To start an election, a node increments its term, votes for itself, restarts its election
// timer and sends a vote request to all other servers (Raft paper, section 5.2).
template <class P>
void RaftElection<P>::become_candidate(State& s, const Context& ctx, Effects& effects,
                                       bool by_transfer) {
    ++s.disk.current_term;
    s.disk.voted_for = ctx.self;
    if (!Bug::candidacy_not_persisted(ctx)) {
        effects.persist();
    }
    s.memory.role = Role::candidate;
    s.memory.leader = no_node;
    count_own_vote(s, ctx);
    await_votes(s, ctx, effects);
    Extensions::on_become_candidate(s, ctx, by_transfer);
    if (P::is_quorum(s, ctx, s.memory.votes)) {
        return become_leader(s, ctx, effects);  // The node's own vote is already a quorum.
    }
    request_votes(s, ctx, /*is_retry=*/false, effects);
}

// In the paper, a candidate waits for the same election timeout as a follower.
template <class P>
void RaftElection<P>::await_votes(const State& s, const Context& ctx, Effects& effects) {
    if (!Extensions::set_candidate_timer(s, ctx, effects)) {
        await_leader(s, ctx, effects);
    }
}

template <class P>
void RaftElection<P>::count_own_vote(State& s, const Context& ctx) {
    s.memory.votes.clear();
    s.memory.votes.insert(ctx.self);
    s.memory.answered.clear();
    s.memory.answered.insert(ctx.self);
}

// A candidate sends its vote request to the voters. If retries are switched on, it repeats the
// request to each voter until that voter replies (Raft paper, section 5.1).
template <class P>
void RaftElection<P>::request_votes(const State& s, const Context& ctx, bool is_retry,
                                    Effects& effects) {
    if (!Extensions::replace_vote_request(s, ctx, is_retry, effects)) {
        send_to_voters(s, ctx, RequestVote{s.disk.current_term, P::last_log(s)}, is_retry, effects);
    }
    if (ctx.options.retry_interval.ns > 0) {
        effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_interval));
    }
}

// Rule 4. A candidate that receives votes from a majority of the servers becomes the leader (Raft
// paper, section 5.2).
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const RequestVoteReply& m,
                         Effects& effects) {
    const bool is_current = m.term == s.disk.current_term || Bug::stale_grants_counted(ctx);
    if (s.memory.role != Role::candidate || !is_current) {
        effects.note("[ignores_late_answer] ignores an answer that comes too late to matter");
        return;
    }
    s.memory.answered.insert(from);
    if (!m.granted) {
        return;
    }
    Bug::answers_counted(s, ctx, from);
    s.memory.votes.insert(from);  // The votes are a set, so a duplicated reply counts once.
    effects.note("[counts_votes] has {votes} of {voters} votes",
                 static_cast<std::int64_t>(s.memory.votes.size()), P::voter_count(s, ctx));
    if (P::is_quorum(s, ctx, s.memory.votes)) {
        become_leader(s, ctx, effects);
    }
}

// --- Rules for leaders ---------------------------------------------------------------------------

// Rule 4. A new leader immediately sends heartbeats to all servers, to prevent new elections (Raft
// paper, section 5.2).
template <class P>
void RaftElection<P>::become_leader(State& s, const Context& ctx, Effects& effects) {
    s.memory.role = Role::leader;
    s.memory.leader = ctx.self;
    effects.cancel_timer(Timer::election);
    stop_retries(ctx, effects);
    effects.note("[leads_term] leads term {term}", s.disk.current_term);
    Extensions::on_become_leader(s, ctx, effects);
    P::on_elected(s, ctx, effects);
    send_heartbeats(s, ctx, effects);
}

// The leader repeats its heartbeats at every heartbeat interval (Raft paper, section 5.2).
template <class P>
void RaftElection<P>::send_heartbeats(State& s, const Context& ctx, Effects& effects) {
    if (!Extensions::replace_heartbeat(s, ctx, effects)) {
        P::broadcast(s, ctx, Heartbeat{s.disk.current_term}, effects);
    }
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
}

// Handles the reply to a heartbeat. Plain Raft needs only the reply's term, which `on_message` has
// already checked. So the reply is just passed on to extensions such as CheckQuorum.
template <class P>
void RaftElection<P>::on(State& s, const Context& ctx, NodeId from, const HeartbeatReply& m,
                         Effects& effects) {
    Extensions::on_heartbeat_reply(s, ctx, from, m.term, effects);
}

// --- Timers and helpers that Figure 2 leaves to the implementation -------------------------------

template <class P>
void RaftElection<P>::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::election:
            return on_election_timeout(s, ctx, effects);
        case Timer::heartbeat:
            if (Extensions::handle_heartbeat_timeout(s, ctx, effects)) {
                return;
            }
            return send_heartbeats(s, ctx, effects);
        case Timer::retry:
            return request_votes(s, ctx, /*is_retry=*/true, effects);
        case Timer::transfer:
            return Extensions::on_transfer_timeout(s, effects);
    }
}

template <class P>
void RaftElection<P>::stop_heartbeats(const Context& ctx, Effects& effects) {
    if (!Extensions::need_heartbeat_timer(ctx)) {
        effects.cancel_timer(Timer::heartbeat);
    }
}

template <class P>
void RaftElection<P>::stop_retries(const Context& ctx, Effects& effects) {
    if (ctx.options.retry_interval.ns > 0) {
        effects.cancel_timer(Timer::retry);
    }
}

// Sends the request to every voter that has not replied yet.
template <class P>
template <class Request>
void RaftElection<P>::send_to_voters(const State& s, const Context& ctx, const Request& request,
                                     bool is_retry, Effects& effects) {
    if (!is_retry && P::all_are_voters(ctx)) {
        return effects.broadcast(request);
    }
    for (NodeId node = 1; node <= ctx.members; ++node) {
        if (!s.memory.answered.contains(node) && P::may_vote(s, ctx, node)) {
            effects.send(node, request);
        }
    }
}

// The leader becomes a follower without changing its term. It does so when CheckQuorum fails, when
// it resigns, and when it is removed from the voters.
template <class P>
void RaftElection<P>::step_down(State& s, const Context& ctx, Effects& effects) {
    stop_heartbeats(ctx, effects);
    Extensions::on_step_down(s, effects);
    s.memory.role = Role::follower;
    s.memory.leader = no_node;
    await_leader(s, ctx, effects);
}

// Starts a node in a run that begins with an elected leader (`initial_leader`). The run starts as
// if every follower had just handled that leader's first heartbeat.
template <class P>
void RaftElection<P>::start_with_leader(State& s, const Context& ctx, Effects& effects) {
    s.memory.leader = ctx.initial_leader;
    effects.persist();
    if (ctx.initial_leader == ctx.self) {
        s.memory.role = Role::leader;
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
        Extensions::on_become_leader(s, ctx, effects);
    } else {
        await_leader(s, ctx, effects);
        Extensions::on_start_with_leader(s, ctx, effects);
    }
}

// --- Stale messages and invariants, for the model checker ----------------------------------------

// Returns whether a reply is too late to have any effect on its receiver. Such a reply can never
// matter again, because terms never decrease and every new election has a new term.
template <class P>
bool RaftElection<P>::is_stale(const State& s, const Context& ctx, const Message& message) {
    if (!ctx.options.mutations.empty()) {
        // If any bug is injected, no reply counts as stale, because some bugs lower a node's term
        // or count old replies.
        return false;
    }
    const Term current = s.disk.current_term;
    if (const auto* reply = std::get_if<RequestVoteReply>(&message)) {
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
