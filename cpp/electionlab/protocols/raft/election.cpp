#include "electionlab/protocols/raft/election.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <tuple>

#include "electionlab/node/protocol_of.h"
#include "electionlab/protocols/raft/election_rules.h"
#include "electionlab/protocols/raft/with_policy.h"

namespace electionlab {
namespace {

EL_SMALL void check_logs_and_terms(const RaftOptions& options, NodeId nodes) {
    const auto& logs = options.logs;
    const auto& terms = options.terms;
    const std::string each = " for each of the " + std::to_string(nodes) + " nodes";
    if (!logs.empty() && logs.size() != nodes) {
        invalid("logs", show(to_value(logs)), "must be empty or have one log" + each);
    }
    if (!terms.empty() && terms.size() != nodes) {
        invalid("terms", show(to_value(terms)), "must be empty or have one" + each);
    }
    for (std::size_t i = 0; i < logs.size(); ++i) {
        const std::vector<Term>& log = logs[i];
        if (!std::ranges::is_sorted(log) || (!log.empty() && log.front() <= 0)) {
            invalid("logs", show(to_value(log)),
                    "a log lists the term of each entry, such as [1, 1, 2], so the terms must be "
                    "above 0 and must not decrease");
        }
        if (!terms.empty() && !log.empty() && terms[i] < log.back()) {
            invalid("terms", show(to_value(terms)),
                    "must be at least the last term of each node's log, but the node with the "
                    "log " +
                        show(to_value(log)) + " has the term " + std::to_string(terms[i]));
        }
    }
}

// Rejects logs that contradict Log Matching (section 5.3) or the election restriction (5.4.1).
EL_SMALL void refuse_impossible_logs(const RaftOptions& options, NodeId nodes) {
    const auto refuse = [&](const std::string& because) {
        invalid("logs", show(to_value(options.logs)),
                "no run of Raft produces them: " + because +
                    "; pass allow_impossible=True to use them anyway");
    };
    // For each term, the end of its leader's log at the time of the election.
    std::map<Term, LogEnd> elected_with;
    for (const std::vector<Term>& log : options.logs) {
        LogEnd end;
        for (const Term term : log) {
            if (term != end.term && elected_with.try_emplace(term, end).first->second != end) {
                refuse("term " + std::to_string(term) +
                       " has one leader, so all logs must be equal up to its first entry");
            }
            end = {term, end.index + 1};
        }
    }
    if (elected_with.empty()) {
        return;
    }
    // Only the highest term is checked, because a later leader may have rewritten the logs of those
    // who voted in an earlier term. For the same reason, any node in a later term may have voted.
    const auto [term, winner] = *elected_with.rbegin();
    NodeSet<10240> voters;
    for (NodeId node = 1; node <= nodes; ++node) {
        const Term own = options.terms.empty() ? term : options.terms[node - 1];
        const LogEnd end = options.initial_log_end(node);
        const bool accepts = end.term == term || at_least_as_up_to_date(winner, end);
        if (options.extensions.may_vote(node) && (own > term || (own == term && accepts))) {
            voters.insert(node);
        }
    }
    if (!options.extensions.is_quorum(voters, nodes)) {
        refuse("no quorum can have elected the leader of term " + std::to_string(term) +
               ", because too many nodes have a lower term (see the option terms) or a newer log "
               "than that leader had");
    }
}

// Returns the distribution of the time from a random moment until the next of many events, if the
// intervals between the events are uniform in a to b (the residual life of a renewal process). Its
// density is constant up to a, and then falls linearly to 0 at b.
EL_SMALL Distribution residual_life(DurationRange interval) {
    constexpr int cells = 512;
    const auto a = static_cast<double>(interval.min.ns), b = static_cast<double>(interval.max.ns);
    std::vector<Duration> quantiles;
    for (int k = 0; k <= cells; ++k) {
        const auto flat = static_cast<std::int64_t>((a + b) * k / (2 * cells));
        const double before_b = std::sqrt((b - a) * (a + b) * (cells - k) / cells);
        quantiles.push_back(flat <= interval.min.ns
                                ? Duration{flat}
                                : interval.max - Duration{static_cast<std::int64_t>(before_b)});
    }
    return Distribution::empirical(std::move(quantiles));
}

}  // namespace

void RaftOptions::prepare(NodeId) {
    extensions.by_last_contact = timeout_policy == TimeoutPolicy::last_contact;
    if (extensions.by_last_contact) {
        time_to_next_check = residual_life({election_timeout.min, election_timeout.max});
    }
    extensions.prepare();
    election_timer = timer_for(election_timeout);
    highest_log_term = 0;
    for (NodeId node = 1; node <= logs.size(); ++node) {
        highest_log_term = std::max(highest_log_term, initial_log_end(node).term);
    }
}

const char* RaftOptions::broken_rule(DurationRange range, bool is_shaped) const {
    if (range.min.ns <= 0) {
        return is_shaped ? "a distribution needs a min_ms above 0, which is the shortest timeout"
                         : "both ends must be above 0";
    }
    if (range.max < range.min || range.max > longest_duration) {
        return "must be a pair (min, max) with min <= max <= 1e9";
    }
    if (is_shaped && timeout_policy != TimeoutPolicy::redrawn) {
        return "must be a range, because only the policy 'redrawn' draws from other distributions";
    }
    const bool fits = range.min >= tick && range.max.ns / 1'000'000 <= tick.ns;
    return fits || !uses_ticks() ? nullptr : "must be from one to a million times tick_ms";
}

EL_SMALL void RaftOptions::validate(NodeId nodes) const {
    const auto check = [&](const char* name, const RandomTimeout& timeout) {
        if (const char* rule = broken_rule({timeout.min, timeout.max}, timeout.shape != nullptr)) {
            invalid(name, show(timeout.to_value()), rule);
        }
    };
    // The check of `tick_ms` below says more about a range that does not fit the ticks.
    if (election_timeout.min.ns <= 0 || election_timeout.shape != nullptr) {
        check("election_timeout_ms", election_timeout);
    }
    if (heartbeat_interval.ns <= 0) {
        invalid("heartbeat_interval_ms", show(heartbeat_interval.to_ms()), "must be above 0");
    }
    if (tick.ns <= 0) {
        invalid("tick_ms", show(tick.to_ms()), "must be above 0");
    }
    if (uses_ticks() &&
        (election_timeout.min.ns < tick.ns || tick.ns * 1'000'000 < election_timeout.max.ns)) {
        invalid(
            "tick_ms", show(tick.to_ms()),
            "must be at most the minimum of election_timeout_ms and at least a millionth of it");
    }
    for (const RandomTimeout& timeout : candidate_timeouts.all) {
        check("candidate_timeout_ms", timeout);
    }
    check_logs_and_terms(*this, nodes);
    if (extensions.backoff_limit.ns != 0 &&
        (election_timeout.shape != nullptr || !candidate_timeouts.all.empty())) {
        invalid("backoff_limit_ms", show(extensions.backoff_limit.to_ms()),
                "must be 0 if election_timeout_ms is a distribution or candidate_timeout_ms is "
                "set; list the growing timeouts in candidate_timeout_ms instead");
    }
    if (const Duration limit = extensions.backoff_limit, max = election_timeout.max;
        limit.ns != 0 && (limit < max || limit.ns / 1024 > max.ns)) {
        invalid("backoff_limit_ms", show(limit.to_ms()),
                "must be 0, or 1 to 1024 times the maximum of election_timeout_ms");
    }
    extensions.validate(nodes, election_timeout.min);
    if (!allow_impossible) {
        refuse_impossible_logs(*this, nodes);
    }
    const bool quantised = timeout_policy == TimeoutPolicy::quantised ||
                           timeout_policy == TimeoutPolicy::quantised_per_term;
    if (extensions.stickiness_by_ticks && !quantised) {
        invalid("stickiness_by_ticks", "True",
                "needs timeout_policy='quantised' or 'quantised_per_term'");
    }
    if (extensions.stickiness_by_ticks && election_timeout.min < tick * 2) {
        invalid("tick_ms", show(tick.to_ms()),
                "must be at most half the minimum of election_timeout_ms, because "
                "stickiness_by_ticks is on");
    }
}

template <std::size_t MaxNodes>
void Raft<MaxNodes>::on_command(State& s, const Context& ctx, const Command& command,
                                Effects& effects) {
    std::visit([&](const auto& c) { RaftExtensions<Raft>::on(s, ctx, c, effects); }, command);
}

template <std::size_t MaxNodes>
WriteRules Raft<MaxNodes>::write_rules(const Options& options) {
    return RaftVendorRules<Raft>::write_rules(options.extensions);
}

template <std::size_t MaxNodes>
About Raft<MaxNodes>::about() {
    return {
        .name = "raft",
        .title = "Raft leader election",
        .source = "Ongaro and Ousterhout, USENIX ATC 2014, sections 5.1, 5.2, 5.4.1",
        .assumptions = "crash faults, durable votes; timing matters only for liveness",
        .cost = "2(n-1) messages per attempt",
        .weaknesses = "needs a majority; an isolated node inflates terms (see pre_vote)",
        .clock = "monotonic",
        .epochs = true,
        .majority = true,
        .votes_can_split = true,
        .epoch_word = "term",
        .reply_timer = "election",
        .workload = true,
        .family = "raft",
        .summary =
            "Each node waits for a random time, its timeout. Then it asks the others for votes.",
        .main_options =
            "election_timeout_ms heartbeat_interval_ms pre_vote check_quorum priorities"};
}

template <std::size_t MaxNodes>
EL_SMALL Facts Raft<MaxNodes>::facts(const Options& options, NodeId nodes) {
    const RaftExtensionOptions& extensions = options.extensions;
    const RandomTimeout& timeout = options.election_timeout;
    const bool are_alike = extensions.priorities.empty() && options.logs.empty() &&
                           options.terms.empty() &&
                           (extensions.quorum.kind == Quorum::Kind::majority ||
                            extensions.quorum.kind == Quorum::Kind::at_least);
    const Duration longest =
        timeout.shape != nullptr ? timeout.shape->usual_highest() : timeout.max;
    const Duration quorum_timeout =
        extensions.quorum_timeout.ns > 0 ? extensions.quorum_timeout : timeout.min;
    // A timer that counts ticks may begin just before one.
    const Duration shortest =
        timeout.shape != nullptr
            ? timeout.shape->lowest()
            : timeout.min -
                  (options.timeout_policy == TimeoutPolicy::redrawn ? Duration{} : options.tick);
    std::vector<NodeId> successors;
    for (NodeId node = 1; node <= nodes; ++node) {
        if (extensions.may_lead(node)) {
            successors.push_back(node);
        }
    }
    // A fixed log cannot catch up, so a newer log counts for more than a higher priority.
    std::sort(successors.begin(), successors.end(), [&](NodeId a, NodeId b) {
        const LogEnd one = options.initial_log_end(a), other = options.initial_log_end(b);
        return std::tuple(one.term, one.index, extensions.priority(a), b) >
               std::tuple(other.term, other.index, extensions.priority(b), a);
    });
    // PreVote needs a majority that has not heard from the leader, and CheckQuorum is content with
    // the replies of a majority.
    const bool is_plain = extensions.quorum.kind == Quorum::Kind::majority &&
                          extensions.nodes_are_equal() && options.retry_interval.ns == 0 &&
                          options.candidate_timeouts.all.empty();
    const auto majority = static_cast<NodeId>(quorum_size(nodes));
    ReplyTimeout reply_timeout{
        std::max({longest, options.candidate_timeouts.longest(), extensions.backoff_limit}),
        options.candidate_timeouts.all.empty() ? "election_timeout_ms" : "candidate_timeout_ms"};
    // With CheckQuorum, a new leader steps down unless its first heartbeats are answered in time.
    if (extensions.check_quorum && quorum_timeout < reply_timeout.length) {
        reply_timeout = {quorum_timeout, extensions.quorum_timeout.ns > 0 ? "quorum_timeout_ms"
                                                                          : "election_timeout_ms"};
    }
    return {
        .usual_leader = are_alike ? UsualLeader::any : UsualLeader::unknown,
        // If nodes keep their timeouts, the leader is usually the one that drew the shortest.
        .needs_election = options.timeout_policy == TimeoutPolicy::drawn_once,
        .heartbeat_interval = options.heartbeat_interval,
        .streams_heartbeats = extensions.streams_heartbeats,
        .time_scale = longest,
        .election_time = std::max(options.candidate_timeouts.longest(), extensions.quorum_timeout),
        .detection_timer = "election",
        .resign_command = "TransferLeadership",
        .successors = std::move(successors),
        .leader_check_period = extensions.check_quorum ? quorum_timeout : Duration{},
        .reply_timeout = reply_timeout,
        .deadlines = {.heartbeat = std::max(shortest, nanoseconds(1)),
                      .reply = extensions.check_quorum ? quorum_timeout : Duration{},
                      .heartbeat_misses = is_plain && extensions.pre_vote ? majority : 1,
                      .reply_misses = is_plain ? nodes - majority + 1 : 1}};
}

template <std::size_t MaxNodes>
auto Raft<MaxNodes>::initial_disk(const Options& options, NodeId node) -> Disk {
    Disk disk;
    disk.last_log = options.initial_log_end(node);
    disk.current_term = options.initial_term(node);
    return disk;
}

// Throws `InvalidArgument` if the option `initial_leader` names a node that could not have won an
// election.
template <std::size_t MaxNodes>
static void check_initial_leader(const RaftOptions& options, NodeId leader) {
    if (!options.extensions.may_campaign(leader)) {
        invalid("initial_leader", std::to_string(leader),
                "must be a node that may run for election: not in non_voters or witnesses, and not "
                "of priority 0");
    }
    if (options.logs.empty()) {
        return;
    }
    NodeSet<MaxNodes> voters;
    const auto members = static_cast<NodeId>(options.logs.size());
    for (NodeId node = 1; node <= members; ++node) {
        if (options.extensions.may_vote(node) &&
            Raft<MaxNodes>::Election::accepts_log(options, options.initial_log_end(leader),
                                                  options.initial_log_end(node))) {
            voters.insert(node);
        }
    }
    if (!options.extensions.is_quorum(voters, members)) {
        invalid(
            "initial_leader", std::to_string(leader),
            "must be a node that a quorum would vote for, but most other nodes have newer logs");
    }
}

template <std::size_t MaxNodes>
auto Raft<MaxNodes>::warm_disk(const Options& options, NodeId node, NodeId leader) -> Disk {
    Disk disk = initial_disk(options, node);
    for (const Term term : options.terms) {
        disk.current_term = std::max(disk.current_term, term);
    }
    ++disk.current_term;
    disk.voted_for = leader;
    if (node == leader) {
        check_initial_leader<MaxNodes>(options, leader);
    }
    return disk;
}

template <std::size_t MaxNodes>
ElectionState Raft<MaxNodes>::election_state(const State& s, const Options& options, NodeId node) {
    // With these bugs, a voter ignores all or a part of its log's end.
    const LogEnd end = options.has(RaftMutation::no_log_check) ? LogEnd{} : s.disk.last_log;
    return {
        .barred = options.extensions.may_lead(node)        ? ""
                  : options.extensions.priority(node) == 0 ? "has priority 0"
                                                           : "is a witness",
        .epoch = s.disk.current_term,
        .voted_for = s.disk.voted_for,
        .log_end = {options.has(RaftMutation::length_only_log_check) ? 0 : end.term, end.index}};
}

template <std::size_t MaxNodes>
bool Raft<MaxNodes>::has_caught_up(const State& s, const Context& ctx, NodeId follower) {
    return ctx.options.logs.empty() ||
           at_least_as_up_to_date(ctx.options.initial_log_end(follower), s.disk.last_log);
}

template <std::size_t MaxNodes>
std::uint64_t Raft<MaxNodes>::heartbeat_kinds() {
    return WriteRules::kinds<Message, Heartbeat, HeartbeatReply, RoundHeartbeat,
                             RoundHeartbeatReply>();
}

template <std::size_t MaxNodes>
constexpr std::array<Invariant<Raft<MaxNodes>>, 3> Raft<MaxNodes>::invariants() {
    return Election::invariants();
}

template struct RaftElection<Raft<64>>;
template struct RaftElection<Raft<10240>>;
template struct Raft<64>;
template struct Raft<10240>;

// Most simulations run Raft, and they spend most of their time in the two handlers below. The
// attribute EL_FLAT speeds these handlers up by inlining every function that they call, except for
// functions marked EL_COLD.
template <>
EL_FLAT View ProtocolOf<Raft<64>>::on_message(void* state, const ContextBase& context, NodeId from,
                                              const void* message, EffectBuffer& effects) const {
    return after(state, context, effects, [&](auto& s, auto& c, auto& e) {
        Raft<64>::on_message(s, c, from, *static_cast<const Message*>(message), e);
    });
}

template <>
EL_FLAT View ProtocolOf<Raft<64>>::on_timer(void* state, const ContextBase& context,
                                            std::uint32_t timer, NodeId,
                                            EffectBuffer& effects) const {
    return after(state, context, effects, [&](auto& s, auto& c, auto& e) {
        Raft<64>::on_timer(s, c, static_cast<RaftTimer>(timer), e);
    });
}

EL_PROTOCOL(raft, Raft<64>)
EL_PROTOCOL(raft_large, Raft<10240>)

}  // namespace electionlab
