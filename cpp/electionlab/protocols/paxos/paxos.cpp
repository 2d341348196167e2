// The rules of Paxos for proposers, acceptors and learners, with the numbers that they have in
// docs/protocols/paxos.md. The messages, the state and the options are in paxos.h.
// `mutations.has(...)` is false unless a user injects that bug.
#include "electionlab/protocols/paxos/paxos.h"

#include <algorithm>
#include <string>

#include "electionlab/node/protocol_of.h"

namespace electionlab {
namespace {

// A script can make a node propose although it is not among the proposers.
LogValue required_value(const PaxosOptions& options, NodeId node) {
    const std::optional<LogValue> value = options.value_of(node);
    if (!value) {
        invalid("values", show(detail::option_value(options.values)),
                "must have a value for the initial leader, and for a node that is made to propose");
    }
    return *value;
}

}  // namespace

// --- proposer ------------------------------------------------------------------------------------

// Rule 1, phase 1a. The proposer picks a ballot higher than any that it has seen. It is also an
// acceptor, so it makes the first promise itself. It writes this promise to disk, so that it cannot
// reuse the ballot after a restart.
void Paxos::prepare(State& s, const Context& ctx, Effects& effects) {
    if (s.disk.chosen.made()) {
        return;
    }
    Memory& m = s.memory;
    m.last_tried = {std::max(s.disk.promised.round, m.round_seen) + 1, ctx.self};
    m.phase = Phase::preparing;
    m.promises.clear();
    m.promises.insert(ctx.self);
    m.reported = s.disk.accepted;
    s.disk.promised = m.last_tried;
    effects.persist();
    effects.broadcast(Prepare{m.last_tried});
    effects.cancel_timer(Timer::backoff);
    effects.set_timer(Timer::round, TimerSpec::fixed(ctx.options.round_timeout));
    if (ctx.options.prepare_quorum.is_met(m.promises, ctx.members)) {
        send_accept(s, ctx, effects);
    }
}

// The proposer receives a promise (phase 1b). A promise may report an accepted proposal. The
// proposer keeps the reported proposal with the highest ballot, because it must propose the same
// value.
void Paxos::on(State& s, const Context& ctx, NodeId from, const Promise& m, Effects& effects) {
    if (s.memory.phase != Phase::preparing || m.ballot != s.memory.last_tried) {
        effects.note("[ignores_promise] ignores a promise that it no longer needs");
        return;
    }
    s.memory.promises.insert(from);
    if (m.accepted.ballot > s.memory.reported.ballot) {
        s.memory.reported = m.accepted;
    }
    if (ctx.options.prepare_quorum.is_met(s.memory.promises, ctx.members)) {
        send_accept(s, ctx, effects);
    }
}

// Rule 2, phase 2a. The proposer asks all acceptors to accept a value. If the promises reported an
// accepted proposal, it must use that proposal's value. Otherwise it uses its own value.
void Paxos::send_accept(State& s, const Context& ctx, Effects& effects) {
    s.memory.phase = Phase::accepting;
    const bool bound =
        s.memory.reported.made() && !ctx.options.mutations.has(PaxosMutation::proposes_own_value);
    const Proposal proposal{s.memory.last_tried, bound ? s.memory.reported.value
                                                       : required_value(ctx.options, ctx.self)};
    effects.note(bound ? Note("[proposes_accepted_value] has a quorum of promises and must propose "
                              "{value:log_value}, which was accepted before",
                              proposal.value.word())
                       : Note("[proposes_own_value] has a quorum of promises and proposes its own "
                              "value {value:log_value}",
                              proposal.value.word()));
    effects.broadcast(Accept{proposal});
    accept(s, ctx, proposal, effects);
}

void Paxos::on(State& s, const Context& ctx, NodeId, const Nack& m, Effects& effects) {
    s.memory.round_seen = std::max(s.memory.round_seen, m.promised.round);
    abandon_ballot(s, ctx, m.promised, effects);
}

// Rule 5. A proposer that learns of a higher ballot abandons its own ("Paxos Made Simple", sections
// 2.4 and 2.5).
void Paxos::abandon_ballot(State& s, const Context& ctx, Ballot to, Effects& effects) {
    const bool proposes = s.memory.phase == Phase::preparing || s.memory.phase == Phase::accepting;
    if (!proposes || to <= s.memory.last_tried) {
        return;
    }
    effects.note("[yields_to_ballot] yields to ballot {round}.{proposer:node}", to.round, to.node);
    s.memory.round_seen = std::max(s.memory.round_seen, to.round);
    if (ctx.options.backoff.max.ns == 0) {
        return prepare(s, ctx, effects);
    }
    s.memory.phase = Phase::backing_off;
    effects.cancel_timer(Timer::round);
    effects.set_timer(Timer::backoff, TimerSpec::between(ctx.options.backoff));
}

// --- acceptor ------------------------------------------------------------------------------------

// Rules 1 and 4, phase 1b. An acceptor promises to accept no lower ballot, unless it has already
// made a promise for a higher ballot.
void Paxos::on(State& s, const Context& ctx, NodeId from, const Prepare& m, Effects& effects) {
    if (s.disk.chosen.made()) {
        return effects.send(from, Chosen{s.disk.chosen});
    }
    if (m.ballot < s.disk.promised) {
        effects.note(
            "[refuses_lower_ballot] refuses because it has promised ballot "
            "{round}.{proposer:node}",
            s.disk.promised.round, s.disk.promised.node);
        return effects.send(from, Nack{m.ballot, s.disk.promised});
    }
    if (m.ballot > s.disk.promised) {
        s.disk.promised = m.ballot;
        effects.note("[promises_ballot] promises ballot {round}.{proposer:node}", m.ballot.round,
                     m.ballot.node);
        if (!ctx.options.mutations.has(PaxosMutation::promise_not_persisted)) {
            // The promise must be on the disk before the answer is sent.
            effects.persist();
        }
    }
    const bool silent = ctx.options.mutations.has(PaxosMutation::promise_reports_nothing);
    effects.send(from, Promise{m.ballot, silent ? Proposal{} : s.disk.accepted});
    abandon_ballot(s, ctx, m.ballot, effects);
}

// Rules 2 and 4, phase 2b. An acceptor accepts the proposal unless it has promised a higher ballot.
void Paxos::on(State& s, const Context& ctx, NodeId from, const Accept& m, Effects& effects) {
    const Ballot ballot = m.proposal.ballot;
    if (s.disk.chosen.made()) {
        return effects.send(from, Chosen{s.disk.chosen});
    }
    if (ballot < s.disk.promised) {
        effects.note(
            "[refuses_lower_ballot] refuses because it has promised ballot "
            "{round}.{proposer:node}",
            s.disk.promised.round, s.disk.promised.node);
        return effects.send(from, Nack{ballot, s.disk.promised});
    }
    accept(s, ctx, m.proposal, effects);
    abandon_ballot(s, ctx, ballot, effects);
}

void Paxos::accept(State& s, const Context& ctx, const Proposal& proposal, Effects& effects) {
    if (s.disk.accepted != proposal) {
        s.disk.promised = proposal.ballot;
        s.disk.accepted = proposal;
        if (s.disk.history.size() == max_remembered) {
            s.disk.history.erase(s.disk.history.begin());
        }
        s.disk.history.push_back(proposal);
        // The acceptance must be on the disk before any learner hears of it.
        effects.persist();
        effects.note("[accepts_proposal] accepts {value:log_value} in ballot {ballot:ballot}",
                     proposal.value.word(), proposal.ballot.epoch());
    }
    if (ctx.options.learning == Learning::broadcast) {
        effects.broadcast(Accepted{proposal});
        count_acceptance(s, ctx, ctx.self, proposal, effects);
    } else if (proposal.ballot.node == ctx.self) {
        count_acceptance(s, ctx, ctx.self, proposal, effects);
    } else {
        effects.send(proposal.ballot.node, Accepted{proposal});
    }
}

// --- learner -------------------------------------------------------------------------------------

void Paxos::on(State& s, const Context& ctx, NodeId from, const Accepted& m, Effects& effects) {
    count_acceptance(s, ctx, from, m.proposal, effects);
}

// Rule 3. A value is chosen when a quorum has accepted it in one ballot ("Paxos Made Simple",
// section 2.3). A learner counts acceptances only for the highest ballot that it has seen. Ignoring
// lower ballots is safe, because once a value is chosen, every higher ballot proposes the same
// value.
void Paxos::count_acceptance(State& s, const Context& ctx, NodeId acceptor,
                             const Proposal& proposal, Effects& effects) {
    Memory& m = s.memory;
    if (s.disk.chosen.made() || proposal.ballot < m.heard) {
        return;
    }
    if (proposal.ballot > m.heard) {
        m.heard = proposal.ballot;
        m.acceptors.clear();
    }
    // The acceptors are a set, so a duplicated message counts only once.
    m.acceptors.insert(acceptor);
    if (!ctx.options.accept_quorum.is_met(m.acceptors, ctx.members)) {
        return;
    }
    effects.note(
        "[learns_value_chosen] learns that {value:log_value} is chosen because a quorum accepted "
        "it",
        proposal.value.word());
    learn(s, proposal, effects);
    if (ctx.options.learning == Learning::announced) {
        effects.broadcast(Chosen{proposal});
    }
}

void Paxos::on(State& s, const Context&, NodeId, const Chosen& m, Effects& effects) {
    if (!s.disk.chosen.made()) {
        effects.note("[hears_value_chosen] is told that {value:log_value} is chosen",
                     m.proposal.value.word());
        learn(s, m.proposal, effects);
    }
}

void Paxos::learn(State& s, const Proposal& chosen, Effects& effects) {
    s.disk.chosen = chosen;
    effects.persist();
    s.memory = {};
    effects.cancel_timer(Timer::propose);
    effects.cancel_timer(Timer::backoff);
    effects.cancel_timer(Timer::round);
}

// --- what the simulator and the model checker call -----------------------------------------------

// If the run has an initial leader, every node starts as if it had learned that round 1 chose this
// leader's value.
void Paxos::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader != no_node) {
        const Ballot first{1, ctx.initial_leader};
        s.disk.promised = first;
        s.disk.accepted = s.disk.chosen = {first, required_value(ctx.options, ctx.initial_leader)};
        s.disk.history = {s.disk.accepted};
        effects.persist();
    }
    schedule_proposal(s, ctx, effects);
}

void Paxos::on_restart(State& s, const Context& ctx, Effects& effects) {
    schedule_proposal(s, ctx, effects);
}

void Paxos::schedule_proposal(const State& s, const Context& ctx, Effects& effects) {
    const auto& listed = ctx.options.proposers;
    const auto place = std::find(listed.begin(), listed.end(), ctx.self);
    if (s.disk.chosen.made() || (!listed.empty() && place == listed.end())) {
        return;
    }
    const std::int64_t before = listed.empty() ? ctx.self - 1 : place - listed.begin();
    const Duration extra = ctx.options.stagger * before;
    effects.set_timer(Timer::propose, TimerSpec{ctx.options.propose_after.min + extra,
                                                ctx.options.propose_after.max + extra});
}

void Paxos::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::propose:
            effects.note("[begins_to_propose] begins to propose");
            break;
        case Timer::backoff:
            effects.note("[retries_after_backoff] has waited long enough, so it retries");
            break;
        case Timer::round:
            effects.note("[retries_without_quorum] gets no answer from a quorum, so it retries");
            break;
    }
    prepare(s, ctx, effects);
}

void Paxos::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                       Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

// --- options and metadata ------------------------------------------------------------------------

void PaxosOptions::validate(NodeId nodes) const {
    const auto among = [&](NodeId node) { return node >= 1 && node <= nodes; };
    NodeSet<max_ballot_nodes> listed;
    for (const NodeId node : proposers) {
        if (!among(node)) {
            invalid("proposers", show(detail::option_value(proposers)),
                    "must be nodes from 1 to " + std::to_string(nodes) +
                        ", each once, or empty for all nodes");
        }
        if (listed.contains(node)) {
            invalid("proposers", show(to_value(proposers)), "must not contain a node twice");
        }
        listed.insert(node);
    }
    if (!values.empty() && values.size() != nodes) {
        invalid(
            "values", show(detail::option_value(values)),
            "must be empty or have one entry for each of the " + std::to_string(nodes) + " nodes");
    }
    for (NodeId node = 1; node <= nodes; ++node) {
        if (!value_of(node) && (proposers.empty() || listed.contains(node))) {
            invalid("values", show(detail::option_value(values)),
                    "must have a value for each of `proposers`, which are all nodes by default");
        }
    }
    if (round_timeout.ns <= 0) {
        invalid("round_timeout_ms", show(round_timeout.to_ms()), "must be above 0");
    }
    // Validate `prepare_quorum` and `accept_quorum` separately. In Paxos, two quorums of the same
    // phase need not intersect, so set `unsafe` to make `Quorum::validate` skip that test. Every
    // prepare quorum must still intersect every accept quorum. The code after the loop checks this.
    for (const auto& [quorum, name] : {std::pair{&prepare_quorum, "prepare_quorum"},
                                       std::pair{&accept_quorum, "accept_quorum"}}) {
        Quorum alone = *quorum;
        alone.unsafe = true;
        alone.validate(nodes, name);
    }
    if (!prepare_quorum.unsafe && !accept_quorum.unsafe &&
        !intersect(prepare_quorum, accept_quorum, nodes)) {
        invalid("accept_quorum", show(accept_quorum.to_value()),
                "must share a node with every prepare_quorum, which is " +
                    show(prepare_quorum.to_value()) +
                    "; set 'unsafe': True in one of them to see two values chosen");
    }
}

About Paxos::about() {
    return {
        .name = "paxos",
        .title = "Paxos, single decree",
        .source = "Lamport, Paxos Made Simple, SIGACT News 32(4), 2001, sections 2.2 to 2.5",
        .assumptions =
            "crash faults, durable promises and acceptances; timing matters only for liveness",
        .cost = "4(n-1) messages with one proposer, and n-1 to tell all",
        .weaknesses =
            "duelling proposers may never finish; it chooses once, so it takes MultiPaxos "
            "(multi_paxos) to replace a failed leader",
        .epochs = true,
        .fails_over = false,
        .failover_hint = " (MultiPaxos replaces a failed leader)",
        .max_nodes = max_ballot_nodes,
        .epoch_word = "ballot",
        .candidate_word = "proposer",
        .ballot_base = ballots_per_round,
        .family = "paxos",
        .summary =
            "A node that wants to decide needs a majority twice: for a promise, and for a value. "
            "Only MultiPaxos replaces a failed leader."};
}

EL_SMALL Facts Paxos::facts(const Options& options, NodeId nodes) {
    return {.usual_leader = options.proposers.empty() && options.stagger.ns == 0
                                ? UsualLeader::any
                                : UsualLeader::unknown,
            .time_scale = options.round_timeout + options.backoff.max,
            .election_time = options.propose_after.max + capped_product(options.stagger, nodes),
            .detection_timer = "propose",
            .success = options.values.empty() ? Success::leader : Success::value,
            .reply_timeout = {options.round_timeout, "round_timeout_ms"}};
}

// --- view, invariants and properties -------------------------------------------------------------

std::optional<Decision> Paxos::decision(const State& s) {
    const Proposal& chosen = s.disk.chosen;
    if (!chosen.made()) {
        return std::nullopt;
    }
    return Decision{chosen.value.to_value(), chosen.ballot.epoch()};
}

EL_SMALL ElectionState Paxos::election_state(const State& s, const Options& options, NodeId) {
    ElectionState state{.accept_quorum = &options.accept_quorum};
    for (const Proposal& proposal : s.disk.history) {
        state.accepted.push_back({proposal.value.to_value(), proposal.ballot.epoch()});
    }
    return state;
}

// Returns the node's role, leader and epoch. By default, each node proposes its own id, so the
// chosen value is the leader's id. The epoch is the higher of two ballots: the promised ballot and
// the ballot of the chosen value. A node makes no more promises after it learns the chosen value,
// so its epoch then stays fixed.
View Paxos::view(const State& s, const Context& ctx) {
    const Disk& disk = s.disk;
    if (disk.chosen.made()) {
        const Epoch epoch = std::max(disk.promised, disk.chosen.ballot).epoch();
        const auto leader =
            ctx.options.values.empty() ? static_cast<NodeId>(disk.chosen.value.word()) : no_node;
        return {leader == ctx.self ? Role::leader : Role::follower, leader, epoch};
    }
    const bool proposes = s.memory.phase == Phase::preparing || s.memory.phase == Phase::accepting;
    return {proposes ? Role::candidate : Role::follower, no_node, disk.promised.epoch()};
}

constexpr std::array<electionlab::Invariant<Paxos>, 4> Paxos::invariants() {
    using Node = Observable<Paxos>;
    return {{{"promise_never_decreases",
              [](const Node& before, const Node& after) {
                  return before.disk.promised <= after.disk.promised;
              }},
             {"acceptance_never_decreases",
              [](const Node& before, const Node& after) {
                  return before.disk.accepted.ballot <= after.disk.accepted.ballot;
              }},
             {"accepts_nothing_below_its_promise",
              [](const Node& before, const Node& after) {
                  return before.disk.accepted == after.disk.accepted ||
                         !after.disk.accepted.made() ||
                         before.disk.promised <= after.disk.accepted.ballot;
              }},
             {"learned_value_never_changes", [](const Node& before, const Node& after) {
                  return !before.disk.chosen.made() ||
                         (after.disk.chosen.made() &&
                          before.disk.chosen.value == after.disk.chosen.value);
              }}}};
}

namespace {

using PaxosNodes = AllNodes<Paxos>;

bool contains(const std::vector<Paxos::Proposal>& history, const Paxos::Proposal& proposal) {
    return std::find(history.begin(), history.end(), proposal) != history.end();
}

/// Returns whether a quorum has ever accepted this proposal. Each node keeps a history of the
/// proposals that it has accepted, but the history can be incomplete in two cases:
///  - The history has a limited length, so it may have dropped the proposal.
///  - The node has not started yet, so it has not recorded the initial leader's proposal.
/// If `count_unknown` is true, the node is assumed to have accepted the proposal in both cases.
bool is_chosen(const PaxosNodes& nodes, const Paxos::Proposal& proposal, bool count_unknown) {
    Paxos::Nodes acceptors;
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const Paxos::Disk& disk = nodes.state(node).disk;
        const bool unstarted = nodes.view(node).role == Role::down && !disk.promised.used();
        const bool forgot = disk.history.size() == Paxos::max_remembered &&
                            disk.history.front().ballot > proposal.ballot;
        if (contains(disk.history, proposal) || (count_unknown && (unstarted || forgot))) {
            acceptors.insert(node);
        }
    }
    return nodes.options().accept_quorum.is_met(acceptors, nodes.members());
}

/// Returns whether all accepted and learned proposals have the same value.
bool one_value_known(const PaxosNodes& nodes) {
    const Paxos::Proposal* first = nullptr;
    bool one = true;
    const auto compare_value = [&](const Paxos::Proposal& proposal) {
        first = first == nullptr ? &proposal : first;
        one = one && first->value == proposal.value;
    };
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const Paxos::Disk& disk = nodes.state(node).disk;
        std::for_each(disk.history.begin(), disk.history.end(), compare_value);
        if (disk.chosen.made()) {
            compare_value(disk.chosen);
        }
    }
    return one;
}

/// Checks that only one value is ever chosen ("Paxos Made Simple", section 2.1). A value counts as
/// chosen if a quorum accepted it or a node learned it.
bool one_value_chosen(const PaxosNodes& nodes) {
    if (one_value_known(nodes)) {
        return true;
    }
    bool any = false, one = true;
    LogValue value;
    const auto chosen = [&](const Paxos::Proposal& proposal) {
        one = one && (!any || value == proposal.value);
        any = true;
        value = proposal.value;
    };
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const Paxos::Disk& disk = nodes.state(node).disk;
        if (disk.chosen.made()) {
            chosen(disk.chosen);
        }
        for (const Paxos::Proposal& proposal : disk.history) {
            if ((!any || proposal.value != value) && is_chosen(nodes, proposal, false)) {
                chosen(proposal);
            }
        }
    }
    return one;
}

/// Checks that a node learns a value only if that value was chosen ("Paxos Made Simple",
/// section 2.1).
bool learned_was_chosen(const PaxosNodes& nodes) {
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const Paxos::Proposal& learned = nodes.state(node).disk.chosen;
        if (learned.made() && !is_chosen(nodes, learned, true)) {
            return false;
        }
    }
    return true;
}

/// Checks that every accepted value was proposed by some node. It follows that only a proposed
/// value can be chosen ("Paxos Made Simple", section 2.1).
bool accepted_was_proposed(const PaxosNodes& nodes) {
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const Paxos::Proposal& accepted = nodes.state(node).disk.accepted;
        bool known = !accepted.made();
        for (NodeId proposer = 1; !known && proposer <= nodes.members(); ++proposer) {
            known = nodes.options().value_of(proposer) == accepted.value;
        }
        if (!known) {
            return false;
        }
    }
    return true;
}

}  // namespace

std::vector<Property<Paxos>> Paxos::properties() {
    return {{"one_value_chosen", one_value_chosen},
            {"learned_was_chosen", learned_was_chosen},
            {"accepted_was_proposed", accepted_was_proposed}};
}

EL_PROTOCOL(paxos, Paxos)

}  // namespace electionlab
