// Rules that real systems have added to Raft's election. Only raft_rules.h includes this file.
// docs/protocols/raft_variants.md names the report behind each of them.
#pragma once

#include <algorithm>

#include "electionlab/protocols/raft/election.h"

namespace electionlab {

// --- a wait that grows after each failed election ------------------------------------------------

// The first timeout only starts an election. Each further one means that an election has failed.
// The count stops at the limit, so that the number of states stays finite.
template <class P>
void RaftElection<P>::count_timeout(State& s, const Context& ctx) {
    if (grown_timer(s, ctx).max < ctx.options.variants.backoff_limit) {
        ++s.memory.more.timeouts;
    }
}

template <class P>
TimerSpec RaftElection<P>::grown_timer(const State& s, const Context& ctx) {
    const Duration limit = ctx.options.variants.backoff_limit;
    TimerSpec timer = ctx.options.election_timer();
    for (int failed = 1; failed < s.memory.more.timeouts && timer.max < limit; ++failed) {
        timer.max = std::min(timer.max * 2, limit);
    }
    return timer;
}

// --- a node with a higher priority takes over ----------------------------------------------------

// The follower has just answered, so it is alive. If it were behind, it could not win.
template <class P>
void RaftElection<P>::yield_to_better(State& s, const Context& ctx, NodeId follower,
                                      Effects& effects) {
    const RaftVariants& variants = ctx.options.variants;
    if (s.memory.role == Role::leader && s.memory.more.transfer_to == no_node &&
        variants.priority(follower) > variants.priority(ctx.self) &&
        P::may_campaign(s, ctx, follower) && P::has_caught_up(s, ctx, follower)) {
        effects.note("sees that node {} has a higher priority", follower);
        on(s, ctx, TransferLeadership{follower}, effects);
    }
}

// --- a failure detector apart from Raft's heartbeats ---------------------------------------------

// The detector runs on the heartbeat timer, whatever the node's role.
template <class P>
void RaftElection<P>::start_detector(const Context& ctx, Effects& effects) {
    if (ctx.options.variants.failure_detector) {
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    }
}

// Only the answers to the detector's pings are simulated. They have term 0, which no leader has,
// because the detector knows nothing about Raft.
template <class P>
void RaftElection<P>::show_alive(State& s, const Context& ctx, Effects& effects) {
    effects.note("tells the failure detectors that its process is alive");
    effects.broadcast(HeartbeatReply{0});
    if (s.memory.role == Role::leader) {
        return send_heartbeats(s, ctx, effects);
    }
    start_detector(ctx, effects);
}

// A live process counts as a working leader or follower, although it may be neither.
template <class P>
void RaftElection<P>::heard_process(State& s, const Context& ctx, NodeId from, Effects& effects) {
    if (from == s.memory.leader) {
        effects.note("keeps following node {} because its process is alive", from);
        follow(s, ctx, from, effects);
    } else if (ctx.options.variants.check_quorum) {
        heard_follower(s, ctx, from);
    }
}

// A leader that asks for votes has restarted or stepped down. Without this rule, its followers
// would refuse every candidate for as long as its process lives.
template <class P>
void RaftElection<P>::doubt_leader(State& s, const Context& ctx, NodeId candidate) {
    if (ctx.options.variants.failure_detector && candidate == s.memory.leader) {
        s.memory.leader = no_node;
    }
}

// --- what waits for the disk ---------------------------------------------------------------------

template <class P>
WriteRules RaftElection<P>::write_rules(const RaftVariants& variants) {
    WriteRules rules;
    if (!variants.vote_requests_wait_for_disk) {
        rules.sent_before_write = WriteRules::kinds<Message, VoteRequest, TransferVoteRequest>();
    }
    if (!variants.heartbeats_wait_for_disk) {
        rules.sent_during_writes = P::heartbeat_kinds();
    }
    if (variants.failure_detector) {
        rules.sent_during_writes |= WriteRules::kinds<Message, HeartbeatReply>();
    }
    if (variants.election_timer_waits_for_disk) {
        rules.timers_after_write = std::uint64_t{1} << static_cast<unsigned>(Timer::election);
    }
    return rules;
}

}  // namespace electionlab
