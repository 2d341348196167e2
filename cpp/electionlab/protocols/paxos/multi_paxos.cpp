// The rules of Multi-Paxos, with the numbers that they have in docs/protocols/multi_paxos.md. The
// messages, the state and the options are in multi_paxos.h.
#include "electionlab/protocols/paxos/multi_paxos.h"

#include <algorithm>
#include <string>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

namespace {

// Converts a slot number (a position in the log, counted from 1) to a zero-based vector index.
std::size_t slot_index(std::int64_t slot) { return static_cast<std::size_t>(slot - 1); }

bool by_slot(const MultiPaxos::Vote& a, const MultiPaxos::Vote& b) { return a.slot < b.slot; }

template <class List>
std::int64_t count(const List& list) {
    return static_cast<std::int64_t>(list.size());
}

// Updates `disk.entries` after the node accepts a proposal at log position `slot`. The log
// invariants read `disk.entries`. It is a copy of `disk.accepted` without the ballots.
void update_entries(MultiPaxos::Disk& disk, std::int64_t slot) {
    const auto entry = [&](std::int64_t index) {
        const auto& [ballot, value] = disk.accepted[slot_index(index)];
        return MultiPaxos::Entry{!ballot.used(), value};
    };
    if (slot <= count(disk.entries) && disk.entries.at(slot) != entry(slot)) {
        disk.entries.truncate(slot - 1);
    }
    while (disk.entries.size() < disk.accepted.size()) {
        disk.entries.push_back(entry(count(disk.entries) + 1));
    }
}

}  // namespace

// --- election: phase 1, once for all slots -------------------------------------------------------

// Rule 1. The candidate picks a new ballot. Acting as an acceptor, it immediately promises that
// ballot and writes the promise to its disk, so that it cannot reuse the ballot after a restart.
void MultiPaxos::become_candidate(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    s.disk.promised = {std::max(s.disk.promised.round, m.round_seen) + 1, ctx.self};
    effects.persist();
    m.role = Role::candidate;
    m.leader = no_node;
    m.promises.clear();
    m.reported.clear();
    record_promise(s, ctx.self, s.disk.accepted);
    effects.set_timer(Timer::leader, ctx.options.leader_timeout_of(ctx.self));
    effects.broadcast(Prepare{s.disk.promised});
    if (has_quorum(m.promises.size(), ctx.members)) {
        // In a cluster of one node, the candidate's own promise is already a quorum.
        become_leader(s, ctx, effects);
    }
}

// Rules 1 and 5. An acceptor promises unless it has promised a higher ballot, and writes its
// promise to disk before it replies.
void MultiPaxos::on(State& s, const Context& ctx, NodeId from, const Prepare& m, Effects& effects) {
    if (m.ballot < s.disk.promised) {
        effects.note(
            "[refuses_lower_ballot] refuses because it has promised ballot "
            "{round}.{proposer:node}",
            s.disk.promised.round, s.disk.promised.node);
        return effects.send(from, Nack{m.ballot, s.disk.promised});
    }
    if (m.ballot > s.disk.promised) {
        s.disk.promised = m.ballot;
        // The promise must be on the disk before the answer is sent.
        effects.persist();
        wait_for_a_leader(s, ctx, effects);
        effects.note("[promises_ballot] promises ballot {round}.{proposer:node}", m.ballot.round,
                     from);
    }
    effects.send(from, Promise{m.ballot, s.disk.accepted});
}

// Rule 2. A candidate leads once a majority has promised.
void MultiPaxos::on(State& s, const Context& ctx, NodeId from, const Promise& m, Effects& effects) {
    if (s.memory.role != Role::candidate || m.ballot != s.disk.promised) {
        effects.note("[ignores_promise] ignores a promise that it no longer needs");
        return;
    }
    record_promise(s, from, m.accepted);
    effects.note("[counts_promises] has {promises} of {members} promises", count(s.memory.promises),
                 ctx.members);
    if (has_quorum(s.memory.promises.size(), ctx.members)) {
        become_leader(s, ctx, effects);
    }
}

// Counts a promise from the node `from`. For each log slot, the candidate keeps the reported
// proposal that has the highest ballot. Once it leads, it must propose the same value again.
void MultiPaxos::record_promise(State& s, NodeId from, const std::vector<Accepted>& accepted) {
    Memory& m = s.memory;
    // The promises are a set, so a duplicated message counts only once.
    m.promises.insert(from);
    m.reported.resize(std::max(m.reported.size(), accepted.size()));
    for (std::size_t i = 0; i < accepted.size(); ++i) {
        if (accepted[i].ballot > m.reported[i].ballot) {
            m.reported[i] = accepted[i];
        }
    }
}

// A new leader re-proposes the values that the acceptors reported in phase 1. It fills each gap in
// the log with a no-op ("Paxos Made Simple", section 3).
void MultiPaxos::become_leader(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    m.role = Role::leader;
    m.leader = ctx.self;
    m.acceptors.clear();
    effects.cancel_timer(Timer::leader);
    effects.note("[leads_ballot] leads in ballot {round}.{proposer:node}", s.disk.promised.round,
                 s.disk.promised.node);
    const std::vector<Accepted> found = std::exchange(m.reported, {});
    for (const Accepted& slot : found) {
        propose(s, ctx, count(m.acceptors) + 1, slot.ballot.used() ? slot.value : Value{}, effects);
    }
    send_heartbeats(s, ctx, effects);
}

// Rule 4. The node has seen a higher ballot, but does not know yet whether that ballot's proposer
// has won. So the node becomes a follower and waits to hear from a leader.
void MultiPaxos::wait_for_a_leader(State& s, const Context& ctx, Effects& effects) {
    if (s.memory.role == Role::leader) {
        effects.note("[steps_down_higher_ballot] steps down because it sees a higher ballot");
        effects.cancel_timer(Timer::heartbeat);
    }
    s.memory.role = Role::follower;
    s.memory.leader = no_node;
    effects.set_timer(Timer::leader, ctx.options.leader_timeout_of(ctx.self));
}

void MultiPaxos::on(State& s, const Context& ctx, NodeId, const Nack& m, Effects& effects) {
    s.memory.round_seen = std::max(s.memory.round_seen, m.promised.round);
    if (s.memory.role != Role::follower && m.promised > s.disk.promised) {
        effects.note("[yields_to_ballot] yields to ballot {round}.{proposer:node}",
                     m.promised.round, m.promised.node);
        wait_for_a_leader(s, ctx, effects);
    }
}

// --- leadership: phase 2, slot after slot --------------------------------------------------------

// Rule 3. The leader puts a client's value into the next slot.
void MultiPaxos::on_command(State& s, const Context& ctx, const Command& command,
                            Effects& effects) {
    if (s.memory.role != Role::leader) {
        effects.note(
            "[refuses_client_not_leader] is not the leader, so the client must ask another node");
        return;
    }
    propose(s, ctx, count(s.memory.acceptors) + 1, std::get<Propose>(command).value, effects);
}

void MultiPaxos::propose(State& s, const Context& ctx, std::int64_t slot, Value value,
                         Effects& effects) {
    accept(s, s.disk.promised, slot, value, effects);
    s.memory.acceptors.emplace_back().insert(ctx.self);
    effects.broadcast(Accept{s.disk.promised, slot, value});
    advance_chosen(s, ctx, effects);
}

void MultiPaxos::accept(State& s, Ballot ballot, std::int64_t slot, Value value, Effects& effects) {
    s.disk.promised = ballot;
    s.disk.accepted.resize(std::max(s.disk.accepted.size(), static_cast<std::size_t>(slot)));
    Accepted& held = s.disk.accepted.at(slot_index(slot));
    auto& changed = s.disk.changed;
    if (held.ballot.used() && held.value != value) {
        changed.insert(std::upper_bound(changed.begin(), changed.end(), slot), slot);
    }
    held = {ballot, value};
    update_entries(s.disk, slot);
    const Vote vote{slot, ballot, value};
    auto& history = s.disk.history;
    history.insert(std::upper_bound(history.begin(), history.end(), vote, by_slot), vote);
    effects.persist();
}

void MultiPaxos::on(State& s, const Context& ctx, NodeId from, const Accept& m, Effects& effects) {
    if (m.ballot < s.disk.promised) {
        effects.note(
            "[refuses_lower_ballot] refuses because it has promised ballot "
            "{round}.{proposer:node}",
            s.disk.promised.round, s.disk.promised.node);
        return effects.send(from, Nack{m.ballot, s.disk.promised});
    }
    follow(s, ctx, from, m.ballot, effects);
    if (m.slot > count(s.disk.accepted) + 10'000) {
        return effects.note("[ignores_slot] ignores slot {slot} until it has caught up", m.slot);
    }
    const bool known = count(s.disk.accepted) >= m.slot &&
                       s.disk.accepted.at(slot_index(m.slot)).ballot == m.ballot;
    if (!known) {
        accept(s, m.ballot, m.slot, m.value, effects);
        effects.note("[accepts_slot] accepts slot {slot}", m.slot);
    }
    effects.send(from, AcceptReply{m.ballot, m.slot});
}

void MultiPaxos::on(State& s, const Context& ctx, NodeId from, const AcceptReply& m,
                    Effects& effects) {
    if (s.memory.role == Role::leader && m.ballot == s.disk.promised) {
        s.memory.acceptors.at(slot_index(m.slot)).insert(from);
        advance_chosen(s, ctx, effects);
    }
}

// The leader counts a log slot as chosen once a majority has accepted the slot's value in the
// leader's ballot.
void MultiPaxos::advance_chosen(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    while (m.chosen < count(m.acceptors) &&
           has_quorum(m.acceptors.at(slot_index(m.chosen + 1)).size(), ctx.members)) {
        ++m.chosen;
        effects.note("[learns_slot_chosen] knows that slot {slot} is chosen", m.chosen);
    }
}

void MultiPaxos::send_heartbeats(State& s, const Context& ctx, Effects& effects) {
    effects.broadcast(Heartbeat{s.disk.promised, count(s.memory.acceptors), s.memory.chosen});
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
}

void MultiPaxos::follow(State& s, const Context& ctx, NodeId leader, Ballot ballot,
                        Effects& effects) {
    if (s.memory.role == Role::leader) {
        effects.note("[steps_down_higher_ballot] steps down because it sees a higher ballot");
        effects.cancel_timer(Timer::heartbeat);
    }
    if (ballot > s.disk.promised) {
        s.disk.promised = ballot;
        effects.persist();
    }
    s.memory.role = Role::follower;
    s.memory.leader = leader;
    effects.set_timer(Timer::leader, ctx.options.leader_timeout_of(ctx.self));
}

void MultiPaxos::on(State& s, const Context& ctx, NodeId from, const Heartbeat& m,
                    Effects& effects) {
    if (m.ballot < s.disk.promised) {
        effects.note(
            "[rejects_stale_ballot] rejects a leader with the stale ballot {round}.{proposer:node}",
            m.ballot.round, m.ballot.node);
        return effects.send(from, Nack{m.ballot, s.disk.promised});
    }
    follow(s, ctx, from, m.ballot, effects);
    const auto& accepted = s.disk.accepted;
    const auto first_missing = std::find_if(
        accepted.begin(), accepted.end(), [&](const Accepted& a) { return a.ballot != m.ballot; });
    const std::int64_t held = first_missing - accepted.begin();
    s.memory.chosen = std::max(s.memory.chosen, std::min(held, m.chosen));
    // Resend the acknowledgements, because the earlier ones may have been lost. Skip the slots that
    // the leader already knows are chosen.
    for (std::int64_t slot = std::min(held, m.proposed); slot > 0 && slot > m.chosen; --slot) {
        effects.send(from, AcceptReply{m.ballot, slot});
    }
    if (held < m.proposed) {
        effects.send(from, Missing{m.ballot, held});
    }
}

void MultiPaxos::on(State& s, const Context&, NodeId from, const Missing& m, Effects& effects) {
    if (s.memory.role != Role::leader || m.ballot != s.disk.promised) {
        return;
    }
    for (std::int64_t slot = m.held + 1; slot <= count(s.memory.acceptors); ++slot) {
        effects.send(from, Accept{m.ballot, slot, s.disk.accepted.at(slot_index(slot)).value});
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

// With an initial leader, every node starts as if it had just heard from that leader in round 1.
void MultiPaxos::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader != no_node) {
        s.disk.promised = {1, ctx.initial_leader};
        s.memory.leader = ctx.initial_leader;
        effects.persist();
    }
    if (ctx.initial_leader == ctx.self) {
        s.memory.role = Role::leader;
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    } else {
        effects.set_timer(Timer::leader, ctx.options.leader_timeout_of(ctx.self));
    }
}

void MultiPaxos::on_restart(State&, const Context& ctx, Effects& effects) {
    effects.set_timer(Timer::leader, ctx.options.leader_timeout_of(ctx.self));
}

void MultiPaxos::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    if (timer == Timer::heartbeat) {
        return send_heartbeats(s, ctx, effects);
    }
    effects.note(
        "[runs_for_election] has not heard from a leader in time, so it runs for election");
    become_candidate(s, ctx, effects);
}

void MultiPaxos::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                            Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

// --- options and metadata ------------------------------------------------------------------------

void MultiPaxosOptions::validate(NodeId) const {
    if (heartbeat_interval.ns <= 0) {
        invalid("heartbeat_interval_ms", show(heartbeat_interval.to_ms()), "must be above 0");
    }
    if (leader_timeout.min.ns <= 0) {
        invalid("leader_timeout_ms", show(detail::option_value(leader_timeout)),
                "both ends must be above 0");
    }
}

About MultiPaxos::about() {
    return {.name = "multi_paxos",
            .title = "Multi-Paxos: leader election by Paxos",
            .source = "Lamport, Paxos Made Simple, SIGACT News 32(4), 2001, section 3",
            .assumptions =
                "crash faults, durable promises and acceptances; timing matters only for liveness",
            .cost = "2(n-1) messages and n-1 heartbeats per attempt",
            .weaknesses = "needs a majority; a node that cannot hear the leader unseats it",
            .epochs = true,
            .majority = true,
            .max_nodes = max_ballot_nodes,
            .epoch_word = "ballot",
            .ballot_base = ballots_per_round,
            .workload = true,
            .family = "paxos",
            .summary =
                "Each node waits to hear from a leader. The first to time out asks for promises."};
}

EL_SMALL Facts MultiPaxos::facts(const Options& options, NodeId nodes) {
    const bool is_ranked = options.rank_step.ns > 0;
    return {.usual_leader = is_ranked ? UsualLeader::lowest : UsualLeader::any,
            .heartbeat_interval = options.heartbeat_interval,
            .streams_heartbeats = true,
            .time_scale = options.leader_timeout.max,
            .election_time = capped_product(options.rank_step, is_ranked ? nodes : 0),
            .detection_timer = "leader",
            .reply_timeout = {options.leader_timeout.max, "leader_timeout_ms"},
            .deadlines = {.heartbeat = options.leader_timeout.min}};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<electionlab::Invariant<MultiPaxos>, 2> MultiPaxos::invariants() {
    using Node = Observable<MultiPaxos>;
    return {{{"promise_never_decreases",
              [](const Node& before, const Node& after) {
                  return before.disk.promised <= after.disk.promised;
              }},
             {"accepts_nothing_below_its_promise", [](const Node& before, const Node& after) {
                  const auto &old = before.disk.accepted, &now = after.disk.accepted;
                  for (std::size_t i = 0; i < now.size(); ++i) {
                      const bool same = i < old.size() && old[i] == now[i];
                      if (!same && now[i].ballot.used() && now[i].ballot < before.disk.promised) {
                          return false;
                      }
                  }
                  return old.size() <= now.size();
              }}}};
}

namespace {

using Vote = MultiPaxos::Vote;

/// Returns every proposal that a node has ever accepted in one slot.
std::span<const Vote> votes_in(const MultiPaxos::Disk& disk, std::int64_t slot) {
    const auto [first, last] =
        std::equal_range(disk.history.data(), disk.history.data() + disk.history.size(),
                         Vote{slot, {}, {}}, by_slot);
    return {first, last};
}

bool is_chosen(const AllNodes<MultiPaxos>& nodes, const Vote& vote) {
    NodeId acceptors = 0;
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const auto votes = votes_in(nodes.state(node).disk, vote.slot);
        acceptors += std::find(votes.begin(), votes.end(), vote) != votes.end() ? 1 : 0;
    }
    return has_quorum(acceptors, nodes.members());
}

/// Returns whether two different values have ever been accepted in this log slot. The test is
/// cheap, and the result is rarely true. If it is false, callers can skip a slow search of all
/// accepted proposals.
bool disputed(const AllNodes<MultiPaxos>& nodes, std::int64_t slot) {
    const MultiPaxos::Value* seen = nullptr;
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const auto& [disk, memory] = nodes.state(node);
        if (slot > count(disk.accepted)) {
            continue;
        }
        const auto& held = disk.accepted[slot_index(slot)];
        if (held.ballot.used() || slot <= memory.chosen) {
            if ((seen != nullptr && *seen != held.value) ||
                std::binary_search(disk.changed.begin(), disk.changed.end(), slot)) {
                return true;
            }
            seen = &held.value;
        }
    }
    return false;
}

bool one_value_in(const AllNodes<MultiPaxos>& nodes, std::int64_t slot) {
    const MultiPaxos::Value* chosen = nullptr;
    const auto is_new = [&](const auto& value) { return chosen == nullptr || *chosen != value; };
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const auto& [disk, memory] = nodes.state(node);
        if (slot <= memory.chosen && is_new(disk.accepted.at(slot_index(slot)).value) &&
            std::exchange(chosen, &disk.accepted[slot_index(slot)].value) != nullptr) {
            return false;
        }
        for (const Vote& vote : votes_in(disk, slot)) {
            if (is_new(vote.value) && is_chosen(nodes, vote) &&
                std::exchange(chosen, &vote.value) != nullptr) {
                return false;
            }
        }
    }
    return true;
}

/// Checks that no slot has two different chosen values. A value counts as chosen if a majority
/// accepted it or a node believes it to be chosen.
bool one_value_per_slot(const AllNodes<MultiPaxos>& nodes) {
    // Skip the check if the node that handled the last event has accepted no value. That node
    // cannot have caused a violation.
    if (nodes.every_member([&](NodeId node) { return nodes.state(node).disk.accepted.empty(); })) {
        return true;
    }
    const auto holds = [&](std::int64_t slot) {
        return !disputed(nodes, slot) || one_value_in(nodes, slot);
    };
    const Log<MultiPaxos::Entry>* longest = &nodes.state(1).disk.entries;
    for (NodeId node = 2; node <= nodes.members(); ++node) {
        const auto& entries = nodes.state(node).disk.entries;
        longest = entries.size() > longest->size() ? &entries : longest;
    }
    // Check only the log slots that can have had two different values. These are the slots in which
    // some node has replaced its value, and the slots after the common prefix of all logs.
    std::vector<std::int64_t> replaced;
    std::int64_t agreed = INT64_MAX, last = 0;
    for (NodeId node = 1; node <= nodes.members(); ++node) {
        const auto& disk = nodes.state(node).disk;
        replaced.insert(replaced.end(), disk.changed.begin(), disk.changed.end());
        const std::int64_t same = disk.entries.last_where(
            [&](std::int64_t slot) { return longest->starts_with(disk.entries, slot); });
        if (same < count(disk.accepted)) {
            agreed = std::min(agreed, same);
            last = std::max(last, count(disk.accepted));
        }
    }
    for (std::int64_t slot = last; slot > agreed; --slot) {
        if (!holds(slot)) {
            return false;
        }
    }
    std::sort(replaced.begin(), replaced.end());
    return std::all_of(replaced.begin(), std::unique(replaced.begin(), replaced.end()), holds);
}

}  // namespace

Epoch MultiPaxos::term_at(const State& s, std::int64_t slot) {
    return slot <= count(s.disk.accepted) ? s.disk.accepted[slot_index(slot)].ballot.epoch() : 0;
}

// Checks Multi-Paxos's form of log matching. If two logs have the same ballot in a slot, they must
// have the same value in that slot. Unlike in Raft, the earlier slots may still differ, because
// slots are decided independently.
bool MultiPaxos::logs_match(const State& a, const State& b) {
    const auto &first = a.disk.entries, &second = b.disk.entries;
    for (std::int64_t slot = std::min(count(first), count(second));
         !first.starts_with(second, slot); --slot) {
        if (term_at(a, slot) == term_at(b, slot) && first.at(slot) != second.at(slot)) {
            return false;
        }
    }
    return true;
}

std::vector<Property<MultiPaxos>> MultiPaxos::properties() {
    auto all = Logs::properties();
    all.push_back({"one_value_per_slot", one_value_per_slot});
    return all;
}

EL_PROTOCOL(multi_paxos, MultiPaxos)

}  // namespace electionlab
