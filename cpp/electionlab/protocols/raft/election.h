// Raft leader election: randomised timeouts, one vote per term, a majority decides.
//
// Source:      D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm",
//              USENIX ATC 2014: Figure 2, sections 5.1, 5.2 and 5.4.1.
// Modelled:    Terms, three roles, votes made durable before they are answered, heartbeats (empty
//              AppendEntries), the up-to-date rule by last term and then index, retried requests.
//              Features beyond Figure 2 (PreVote, CheckQuorum, leases, ...) are off by default and
//              live in raft_variants.h and raft_variants_rules.h. The rest is in raft_rules.h.
// Left out:    Log replication (a log is just a fixed last term and index) and membership changes.
//              raft_log.h adds them to this same election.
// Deviations:  None known. Retries (5.1) are off by default: a candidate then just times out.
// Assumptions: Crash faults, a disk that keeps what was written; safety needs no timing at all,
//              liveness needs broadcast time << election timeout << time between failures (5.6).
// Cost:        n-1 vote requests and n-1 answers per attempt; the number of attempts is unbounded.
// Weaknesses:  A node that cannot hear the leader disrupts it with rising terms (see pre_vote).
// Scenarios:   tests/scenarios/raft/
#pragma once

#include <array>
#include <iterator>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "electionlab/core/inlining.h"
#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/raft/extensions.h"

namespace electionlab {

using Term = Epoch;

/// The end of a node's log: all that an election looks at (5.4.1).
struct LogEnd {
    Term term = 0;           ///< term of the last entry
    std::int64_t index = 0;  ///< its index; 0: the log is empty

    EL_FIELDS(LogEnd, term, index)
};

/// Whether a log that ends in `a` is at least as up-to-date as one that ends in `b`: the later
/// last term wins; in the same term the longer log (5.4.1).
constexpr bool at_least_as_up_to_date(const LogEnd& a, const LogEnd& b) {
    return a.term != b.term ? a.term > b.term : a.index >= b.index;
}

/// Documented bugs, for the museum; see docs/teaching/museum.md.
enum class RaftMutation : std::uint8_t {
    double_vote,                 ///< a voter does not look whom it voted for
    vote_not_persisted,          ///< the disk has the term, and not the vote in it
    candidacy_not_persisted,     ///< who stands writes neither its new term nor its own vote
    vote_cleared_by_leader,      ///< who hears the leader of its term forgets its vote
    vote_cleared_on_step_down,   ///< who gives way to a leader of its own term forgets its vote
    no_log_check,                ///< a voter does not compare logs
    length_only_log_check,       ///< a voter compares the lengths of the logs alone
    longer_and_later_log_check,  ///< a log must not be behind in length nor in its last term
    answers_counted,             ///< a candidate counts granted votes, whoever sent them
    stale_grants_counted,        ///< a candidate counts votes of its earlier terms
    two_term_variables,          ///< heartbeats are compared with the term of the last leader
    removed_server_campaigns,    ///< a non-voter runs for election nevertheless
    prevote_ignores_lower_term,  ///< PreVote's messages of older terms are passed over in silence
    precandidate_keeps_leader,   ///< who asks for PreVotes takes its leader for alive once more
    transfer_keeps_lease,        ///< a leader that hands over keeps its lease
    prevote_without_log_check,   ///< a node grants a PreVote without comparing logs
};

struct RaftOptions {
    DurationRange election_timeout{ms(150), ms(300)};
    Duration heartbeat_interval = ms(50);
    TimeoutPolicy timeout_policy = TimeoutPolicy::redrawn;
    Duration tick = ms(1);
    Duration retry_interval{};
    std::vector<LogEnd> logs;
    std::vector<Term> terms;
    RaftVariants variants;
    Mutations<RaftMutation> mutations;

    static constexpr std::array live{"pre_vote", "priority_takeover"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("election_timeout_ms", self.election_timeout,
               "Range of the election timeout, including both ends. Should exceed the heartbeat "
               "interval.");
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between a leader's heartbeats; above 0.");
        option("timeout_policy", self.timeout_policy,
               "How a timeout is drawn from its range: each time the timer is set (the paper), "
               "once per start, at each tick past the minimum, as a whole number of ticks, each "
               "time and rounded to whole ticks (LogCabin), or as a whole number of ticks once per "
               "term (etcd).");
        option("tick_ms", self.tick, "Length of a tick for the policies with ticks; above 0.");
        option("retry_interval_ms", self.retry_interval,
               "How often a candidate resends its request to nodes that have not answered. With 0, "
               "it never does.");
        option("logs", self.logs,
               "The end of each node's log as (last term, last index), starting with node 1. (0, "
               "0) is an empty log. By default, all logs are empty.");
        option("terms", self.terms,
               "Each node's initial term, starting with node 1. It must be at least the last term "
               "in the node's log, which is also the default.");
        RaftVariants::describe(self.variants, option);
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/teaching/museum.md.");
    }
    /// Throws `InvalidArgument` naming the option.
    void validate(NodeId nodes) const;
    void prepare(NodeId) { variants.prepare(); }
    [[nodiscard]] std::vector<std::string> warnings() const {
        return late_heartbeats(heartbeat_interval, "election_timeout_ms", election_timeout);
    }

    /// The term on a node's disk at first: no log goes beyond it.
    [[nodiscard]] Term first_term(NodeId node) const {
        if (node <= terms.size()) {
            return terms[node - 1];
        }
        return node <= logs.size() ? logs[node - 1].term : 0;
    }
    [[nodiscard]] bool has(RaftMutation mutation) const { return mutations.has(mutation); }
    /// Whether a candidate's log may win the vote of a node with that log (5.4.1).
    [[nodiscard]] bool up_to_date(const LogEnd& candidate, const LogEnd& own) const;
    [[nodiscard]] TimerSpec election_timer() const {
        return {election_timeout.min, election_timeout.max, timeout_policy, tick};
    }
    /// `election_timer` in two parts, for `stickiness_by_ticks`: to the tick before the minimum,
    /// and from there.
    [[nodiscard]] TimerSpec minimum_timer() const {
        const Duration most = tick * (election_timeout.min.ns / tick.ns - 1);
        return {most, most, timeout_policy, tick};
    }
    [[nodiscard]] TimerSpec rest_timer() const {
        const std::int64_t extra =
            election_timeout.max.ns / tick.ns - election_timeout.min.ns / tick.ns;
        return {tick, tick * (extra + 1), timeout_policy, tick};
    }
    /// A leader's, for `check_quorum` and for `TransferLeadership`.
    [[nodiscard]] TimerSpec quorum_timer() const {
        return TimerSpec::fixed(variants.quorum_timeout.ns > 0 ? variants.quorum_timeout
                                                               : election_timeout.min);
    }
};

enum class RaftTimer : std::uint8_t { election, heartbeat, retry, transfer };

/// The messages and commands of the election.
struct RaftMessages {
    // --- messages (Figure 2) ---
    struct VoteRequest {
        Term term = 0;    ///< the candidate's term
        LogEnd last_log;  ///< end of the candidate's log
        EL_FIELDS(VoteRequest, term, last_log)
    };
    struct VoteReply {
        Term term = 0;  ///< the voter's term, for the candidate to update itself
        bool granted = false;
        EL_FIELDS(VoteReply, term, granted)
    };
    struct Heartbeat {
        Term term = 0;  ///< the leader's term
        EL_FIELDS(Heartbeat, term)
    };
    struct HeartbeatReply {
        Term term = 0;  ///< the follower's term, for a stale leader to step down
        EL_FIELDS(HeartbeatReply, term)
    };

    // --- messages of the variants ---
    struct PreVoteRequest {
        Term next_term = 0;  ///< the term in which the sender would stand; nobody adopts it
        LogEnd last_log;
        EL_FIELDS(PreVoteRequest, next_term, last_log)
    };
    struct PreVoteReply {
        Term term = 0;       ///< the voter's term, for the sender to update itself
        Term next_term = 0;  ///< what was asked
        bool granted = false;
        EL_FIELDS(PreVoteReply, term, next_term, granted)
    };
    /// Leadership transfer (thesis, 3.10): the receiver must run for election at once.
    struct TimeoutNow {
        Term term = 0;
        EL_FIELDS(TimeoutNow, term)
    };
    /// A vote request of a node that its leader told to run: it may disrupt (4.2.3).
    struct TransferVoteRequest {
        Term term = 0;
        LogEnd last_log;
        EL_FIELDS(TransferVoteRequest, term, last_log)
    };
    /// A heartbeat whose answer tells which one it answers, for leases and confirmed reads (6.4).
    struct RoundHeartbeat {
        Term term = 0;
        std::int64_t round = 0;
        EL_FIELDS(RoundHeartbeat, term, round)
    };
    struct RoundHeartbeatReply {
        Term term = 0;
        std::int64_t round = 0;
        EL_FIELDS(RoundHeartbeatReply, term, round)
    };

    // --- what a client asks of the leader ---
    /// Once a hand-over has begun, another target replaces the first, but gets no more time.
    struct TransferLeadership {
        NodeId to = no_node;
        EL_FIELDS(TransferLeadership, to)
    };
    /// The leader stays; a target that was told already may run nevertheless.
    struct CancelTransfer {
        EL_FIELDS(CancelTransfer)
    };
    struct Read {
        EL_FIELDS(Read)
    };
};

/// The rules of the election, as a part of the protocol P. They ask P about its log and its
/// members; the end of `Raft` below lists the questions.
template <class P>
struct RaftElection : RaftMessages {
    using State = typename P::State;
    using Context = typename P::Context;
    using Message = typename P::Message;
    using Effects = typename P::Effects;
    using Timer = RaftTimer;

    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    /// Whether the message is an answer that can no longer have an effect.
    static bool is_stale(const State& s, const Context& ctx, const Message& message);
    static constexpr std::array<Invariant<P>, 3> invariants();

    static void on(State& s, const Context& ctx, NodeId from, const VoteRequest& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const VoteReply& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Heartbeat& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const HeartbeatReply& m,
                   Effects& effects);

    /// Follows the sender of a heartbeat, unless its term is stale.
    EL_HOT static bool accepts_leader(State& s, const Context& ctx, NodeId from, const Heartbeat& m,
                                      Effects& effects);
    static bool grants_vote(State& s, const Context& ctx, NodeId from, const VoteRequest& m,
                            Effects& effects);
    /// `told`: by its leader, which hands over (thesis, 3.10).
    static void become_candidate(State& s, const Context& ctx, Effects& effects, bool told = false);
    static void become_leader(State& s, const Context& ctx, Effects& effects);
    static void adopt_term(State& s, const Context& ctx, Term term, Effects& effects);
    static void send_heartbeats(State& s, const Context& ctx, Effects& effects);
    static void repeat_vote_requests(State& s, const Context& ctx, Effects& effects);
    /// The election timeout begins, at a node that has one.
    EL_HOT static void await_leader(const State& s, const Context& ctx, Effects& effects) {
        if (ctx.options.variants.plain && times_out(s, ctx)) {
            effects.set_timer(Timer::election, ctx.options.election_timer());
        } else if (times_out(s, ctx)) {
            effects.set_timer(Timer::election, grown_timer(s, ctx));
        }
    }
    EL_HOT static void end_heartbeats(const Context& ctx, Effects& effects) {
        if (!ctx.options.variants.failure_detector) {  // which shares the timer
            effects.cancel_timer(Timer::heartbeat);
        }
    }
    /// With priorities, even a node that may not run has a timeout. Its target priority must fall,
    /// or it would vote for nobody.
    EL_HOT static bool times_out(const State& s, const Context& ctx) {
        return P::may_campaign(s, ctx, ctx.self) ||
               (!ctx.options.variants.priorities.empty() && P::gives_votes(ctx)) ||
               ctx.options.has(RaftMutation::removed_server_campaigns);
    }
    /// Nobody is asked again.
    EL_HOT static void end_retries(const Context& ctx, Effects& effects) {
        if (ctx.options.retry_interval.ns > 0) {
            effects.cancel_timer(Timer::retry);
        }
    }
    /// A leader of this term is heard. (Here because it is inlined at every heartbeat.)
    EL_HOT static void follow(State& s, const Context& ctx, NodeId leader, Effects& effects) {
        if (s.memory.role != Role::follower) {  // a candidate gives way to the winner of its term
            end_heartbeats(ctx, effects);
            end_retries(ctx, effects);
            on_step_down(s, effects);
        }
        s.memory.role = Role::follower;
        s.memory.leader = leader;
        s.memory.more.timeouts = 0;
        await_leader(s, ctx, effects);
        if (ctx.options.variants.tracks_leader()) {
            heard_leader(s, ctx, effects);
        }
    }

    // --- the variants: raft_variants_rules.h; cold, so that `on_message` is not blown up ---
    EL_COLD static void on(State& s, const Context& ctx, NodeId from, const PreVoteRequest& m,
                           Effects& effects);
    EL_COLD static void on(State& s, const Context& ctx, NodeId from, const PreVoteReply& m,
                           Effects& effects);
    EL_COLD static void on(State& s, const Context& ctx, NodeId from, const TimeoutNow& m,
                           Effects& effects);
    EL_COLD static void on(State& s, const Context& ctx, NodeId from, const TransferVoteRequest& m,
                           Effects& effects);
    EL_COLD static void on(State& s, const Context& ctx, NodeId from, const RoundHeartbeat& m,
                           Effects& effects);
    EL_COLD static void on(State& s, const Context& ctx, NodeId from, const RoundHeartbeatReply& m,
                           Effects& effects);
    static void on(State& s, const Context& ctx, const TransferLeadership& asked, Effects& effects);
    static void on(State& s, const Context& ctx, const CancelTransfer& asked, Effects& effects);
    static void end_transfer(State& s, Effects& effects);
    static void on(State& s, const Context& ctx, const Read& asked, Effects& effects);

    /// Whether this node would vote for that one at all, whatever term and log.
    EL_HOT static bool accepts(const State& s, const Context& ctx, NodeId candidate,
                               Effects& effects) {
        return ctx.options.variants.all_alike() || accepts_unequal(s, ctx, candidate, effects);
    }
    EL_COLD static bool accepts_unequal(const State& s, const Context& ctx, NodeId candidate,
                                        Effects& effects);
    EL_COLD static bool hears_leader(const State& s, const Context& ctx);
    EL_COLD static void heard_leader(State& s, const Context& ctx, Effects& effects);
    EL_COLD static void minimum_is_near(State& s, const Context& ctx, Effects& effects);
    /// For `stickiness_by_ticks`: who knows no leader withholds nothing.
    static void forget_leader(State& s, const Context& ctx) {
        if (ctx.options.variants.stickiness_by_ticks) {
            s.memory.more.withholds = false;
            s.memory.more.withholds_until = {};
        }
    }
    EL_COLD static bool withholds_vote(const State& s, const Context& ctx, Term term);
    EL_COLD static void heard_follower(State& s, const Context& ctx, NodeId from);
    EL_COLD static void heard_reply(State& s, const Context& ctx, NodeId from, Term term, Effects&);
    EL_COLD static bool waits_for_better(State& s, const Context& ctx, Effects& effects);
    static std::int64_t target_priority(const State& s, const Context& ctx);
    EL_COLD static void start_pre_vote(State& s, const Context& ctx, Effects& effects);
    EL_COLD static void stop_asking(State& s, Effects& effects);
    static void ask_voters(const State& s, const Context& ctx, bool all, Effects& effects);
    EL_COLD static void on_become_leader(State& s, const Context& ctx, Effects& effects);
    EL_COLD static void on_step_down(State& s, Effects& effects);
    static void step_down(State& s, const Context& ctx, Effects& effects);
    EL_COLD static void review_office(State& s, const Context& ctx, Effects& effects);
    static void confirm(State& s, const Context& ctx, Effects& effects);
    EL_COLD static void send_round(State& s, const Context& ctx, Effects& effects);
    static void close_round(State& s, const Context& ctx, Effects& effects);

    // --- what real systems have added: raft_systems_rules.h ---
    EL_COLD static void count_timeout(State& s, const Context& ctx);
    EL_COLD static TimerSpec grown_timer(const State& s, const Context& ctx);
    static void yield_to_better(State& s, const Context& ctx, NodeId follower, Effects& effects);
    static void start_detector(const Context& ctx, Effects& effects);
    EL_COLD static void show_alive(State& s, const Context& ctx, Effects& effects);
    static void heard_process(State& s, const Context& ctx, NodeId from, Effects& effects);
    static void doubt_leader(State& s, const Context& ctx, NodeId candidate);
    static WriteRules write_rules(const RaftVariants& variants);
};

/// The election alone, for clusters of up to `MaxNodes` nodes (it only sizes the set of votes).
template <std::size_t MaxNodes = 64>
struct Raft : RaftMessages {
    using Options = RaftOptions;
    using Election = RaftElection<Raft>;
    using Message = std::variant<VoteRequest, VoteReply, Heartbeat, HeartbeatReply, PreVoteRequest,
                                 PreVoteReply, TimeoutNow, TransferVoteRequest, RoundHeartbeat,
                                 RoundHeartbeatReply>;
    using Command = std::variant<TransferLeadership, CancelTransfer, Read>;

    // --- state (Figure 2) ---
    /// Persistent state: written to the disk before any message that depends on it leaves.
    struct Disk {
        Term current_term = 0;
        NodeId voted_for = no_node;  ///< the candidate that got this node's vote in current_term
        LogEnd last_log;
        EL_FIELDS(Disk, current_term, voted_for, last_log)
    };
    /// Volatile state: gone after a crash.
    struct Memory {
        Role role = Role::follower;
        NodeId leader = no_node;
        NodeSet<MaxNodes> votes;  ///< candidate: who granted its vote in current_term
        /// Candidate: who answered at all, for retries. Leader with check_quorum: who answered
        /// since it last looked.
        NodeSet<MaxNodes> answered;
        RaftVariantMemory<MaxNodes> more;  ///< of the variants
        EL_FIELDS(Memory, role, leader, votes, answered, more)
    };
    using State = electionlab::State<Raft>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    /// A leader has no election timeout; with check_quorum its election timer is the quorum timeout
    /// (as in etcd).
    using Timer = RaftTimer;

    // --- inputs ---
    static Disk initial_disk(const Options& options, NodeId node);
    /// The leader's term is the first that nobody has seen before; all have voted for it.
    static Disk warm_disk(const Options& options, NodeId node, NodeId leader);
    static void on_start(State& s, const Context& ctx, Effects& effects) {
        Election::on_start(s, ctx, effects);
    }
    static void on_restart(State& s, const Context& ctx, Effects& effects) {
        Election::on_restart(s, ctx, effects);
    }
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
        Election::on_timer(s, ctx, timer, effects);
    }
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects) {
        Election::on_message(s, ctx, from, message, effects);
    }
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects) {
        std::visit([&](const auto& asked) { Election::on(s, ctx, asked, effects); }, command);
    }

    static View view(const State& s, const Context&) {
        return {s.memory.role, s.memory.leader, s.disk.current_term};
    }
    static About about();
    static WriteRules write_rules(const Options& options) {
        return Election::write_rules(options.variants);
    }
    /// Terms, but for those of logs, which are given and stay.
    static constexpr bool is_epoch(std::string_view of, std::string_view field) {
        return of != "LogEnd" &&
               (field == "current_term" || field == "term" || field == "next_term");
    }
    static constexpr std::array<Invariant<Raft>, 3> invariants();

    /// Nodes differ by their names only, unless they were given different parts.
    static bool symmetric(const Options& options) {
        return options.variants.all_alike() && options.logs.empty() && options.terms.empty() &&
               !options.has(RaftMutation::answers_counted) &&
               (options.variants.quorum.kind == Quorum::Kind::majority ||
                options.variants.quorum.kind == Quorum::Kind::at_least);
    }
    static bool is_stale(const State& s, const Context& ctx, const Message& message) {
        return Election::is_stale(s, ctx, message);
    }

    /// Why these live nodes can elect nobody; empty when they can.
    static std::string why_no_leader(const Options& options, std::span<const View> views);

    // --- what the election asks; here, logs and members never change ---
    static const LogEnd& last_log(const State& s) { return s.disk.last_log; }
    static bool is_quorum(const State&, const Context& ctx, const NodeSet<MaxNodes>& nodes) {
        return ctx.options.variants.is_quorum(nodes, ctx.members);
    }
    /// The 5 in "has 2 of 5 votes".
    static NodeId electorate(const State&, const Context& ctx) { return ctx.members; }
    static bool all_vote(const Context& ctx) { return ctx.options.variants.non_voters.empty(); }
    /// Whether that node's vote counts.
    static bool may_vote(const State&, const Context& ctx, NodeId node) {
        return ctx.options.variants.may_vote(node);
    }
    /// Whether this node votes when it is asked to.
    static bool gives_votes(const Context& ctx) { return ctx.options.variants.may_vote(ctx.self); }
    EL_HOT static bool may_campaign(const State&, const Context& ctx, NodeId node) {
        return ctx.options.variants.all_alike() || ctx.options.variants.may_campaign(node);
    }
    /// Whether the leader knows all that is committed.
    static bool may_read(const State&, const Context&) { return true; }
    /// The answer to a heartbeat, and whether one of the current term can still matter.
    using FollowerReply = HeartbeatReply;
    static bool needs_replies(const State&, const Context& ctx) {
        return ctx.options.variants.uses_replies();
    }
    /// Whether a follower's log is complete enough for a handover.
    static bool has_caught_up(const State& s, const Context& ctx, NodeId follower);
    /// The messages that `heartbeats_wait_for_disk` refers to.
    static std::uint64_t heartbeat_kinds();
    /// Called just before a new leader's first heartbeat.
    static void on_elected(State&, const Context&, Effects&) {}
    /// Called when a leader gives way, before its term and role change.
    static void on_deposed(State&, Effects&) {}
    static void broadcast(const State&, const Context&, const auto& heartbeat, Effects& effects) {
        effects.broadcast(heartbeat);
    }
    static void hand_over(const State& s, const Context&, Effects& effects) {
        effects.send(s.memory.more.transfer_to, TimeoutNow{s.disk.current_term});
    }
};

extern template struct RaftElection<Raft<64>>;
extern template struct RaftElection<Raft<10240>>;
extern template struct Raft<64>;
extern template struct Raft<10240>;

}  // namespace electionlab
