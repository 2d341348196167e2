// The rules of Viewstamped Replication, with the numbers that they have in
// docs/protocols/viewstamped.md. The messages, the state and the options are in viewstamped.h.
#include "electionlab/protocols/paxos/viewstamped.h"

#include <algorithm>
#include <string>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// --- rule 1: normal operation (section 4.1) ------------------------------------------------------

void Viewstamped::on_command(State& s, const Context& ctx, const Command& command,
                             Effects& effects) {
    Memory& m = s.memory;
    if (!view(s, ctx).leads()) {
        effects.note(
            "[refuses_client_not_primary] is not the primary, so the client must ask another node");
        return;
    }
    m.log.push_back(std::get<Propose>(command).value);
    m.prepared.at(ctx.self - 1) = m.log.last_index();
    effects.broadcast(Prepare{m.view, m.log.last_index(), m.log.back(), m.committed});
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    advance_commit(s, ctx, effects);
}

// Returns whether this backup should process a message from a primary. If so, the backup restarts
// its timeout for hearing from the primary. The backup ignores a message from an older view. If it
// has not entered the message's view yet, it asks the sender for that view's state ("Viewstamped
// Replication Revisited", section 5.2).
bool Viewstamped::accept_from_primary(State& s, const Context& ctx, NodeId from, Epoch view,
                                      Effects& effects) {
    Memory& m = s.memory;
    if (view < m.view) {
        effects.note("[ignores_stale_view] ignores the stale view {view}", view);
        return false;
    }
    if (view > m.view || m.status != Status::normal) {
        effects.note(
            "[missed_view_start] has missed the start of view {view}, so it asks for the state",
            view);
        effects.send(from, GetState{view});
        return false;
    }
    effects.set_timer(Timer::leader, TimerSpec::fixed(ctx.options.leader_timeout));
    return true;
}

void Viewstamped::on(State& s, const Context& ctx, NodeId from, const Prepare& p,
                     Effects& effects) {
    Memory& m = s.memory;
    if (!accept_from_primary(s, ctx, from, p.view, effects)) {
        return;
    }
    if (p.number > m.log.last_index() + 1) {
        effects.note(
            "[missed_earlier_operations] has missed operations before number {operation}, so it "
            "asks for them",
            p.number);
        return effects.send(from, GetState{m.view});
    }
    if (p.number == m.log.last_index() + 1) {
        m.log.push_back(p.operation);
    }
    m.committed = std::max(m.committed, std::min(p.committed, m.log.last_index()));
    effects.send(from, PrepareOk{m.view, m.log.last_index()});
}

void Viewstamped::on(State& s, const Context& ctx, NodeId from, const PrepareOk& p,
                     Effects& effects) {
    Memory& m = s.memory;
    if (p.view == m.view && view(s, ctx).leads()) {
        m.prepared.at(from - 1) = std::max(m.prepared.at(from - 1), p.number);
        advance_commit(s, ctx, effects);
    }
}

// An operation is committed once a majority of the nodes have it in their logs. The primary counts
// as one of these nodes.
void Viewstamped::advance_commit(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    const auto held = [&](std::int64_t number) {
        return static_cast<std::size_t>(std::count_if(m.prepared.begin(), m.prepared.end(),
                                                      [&](std::int64_t n) { return n >= number; }));
    };
    EL_ASSERT(m.committed >= 0);
    while (m.committed < m.log.last_index() && has_quorum(held(m.committed + 1), ctx.members)) {
        ++m.committed;
        effects.note("[commits_operation] commits operation {operation}", m.committed);
    }
}

// The primary resends all uncommitted operations. If there are none, it sends Commit as its
// heartbeat.
void Viewstamped::send_heartbeat(State& s, const Context& ctx, Effects& effects) {
    const Memory& m = s.memory;
    for (std::int64_t number = m.committed + 1; number <= m.log.last_index(); ++number) {
        effects.broadcast(Prepare{m.view, number, m.log.at(number), m.committed});
    }
    if (m.committed == m.log.last_index()) {
        effects.broadcast(Commit{m.view, m.committed});
    }
    effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
}

void Viewstamped::on(State& s, const Context& ctx, NodeId from, const Commit& c, Effects& effects) {
    Memory& m = s.memory;
    if (!accept_from_primary(s, ctx, from, c.view, effects)) {
        return;
    }
    m.committed = std::max(m.committed, std::min(c.committed, m.log.last_index()));
    if (c.committed > m.log.last_index()) {
        effects.note(
            "[missed_committed_operations] has missed operations up to number {operation}, so it "
            "asks for them",
            c.committed);
        effects.send(from, GetState{m.view});
    }
}

// --- rules 2 to 4: the view change (section 4.2) -------------------------------------------------

void Viewstamped::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::leader:
            effects.note("[primary_times_out] has not heard from the primary of view {view}",
                         s.memory.view);
            return begin_view_change(s, ctx, s.memory.view + 1, effects);
        case Timer::view_change:
            effects.note("[gives_up_view] gives up on view {view}", s.memory.view);
            return begin_view_change(s, ctx, s.memory.view + 1, effects);
        case Timer::heartbeat:
            return send_heartbeat(s, ctx, effects);
        case Timer::recovery:
            effects.broadcast(Recovery{s.disk.nonce, s.disk.view});
            effects.set_timer(Timer::recovery, TimerSpec::fixed(ctx.options.retry_interval));
            return;
    }
}

// Rule 2. The node moves to the new view and sends StartViewChange to all other nodes.
void Viewstamped::begin_view_change(State& s, const Context& ctx, Epoch view, Effects& effects) {
    Memory& m = s.memory;
    set_view(s, ctx, view, effects);
    m.status = Status::view_change;
    m.starting.clear();
    m.reported = false;
    m.found = {};
    m.prepared.clear();
    effects.cancel_timer(Timer::leader);
    effects.cancel_timer(Timer::heartbeat);
    effects.set_timer(Timer::view_change, TimerSpec::fixed(ctx.options.view_change_timeout));
    effects.note("[changes_view] changes to view {view}, whose primary is node {primary:node}",
                 view, primary_of(view, ctx.members));
    effects.broadcast(StartViewChange{view});
    send_do_view_change(s, ctx, effects);
}

void Viewstamped::on(State& s, const Context& ctx, NodeId from, const StartViewChange& m,
                     Effects& effects) {
    if (m.view > s.memory.view) {
        begin_view_change(s, ctx, m.view, effects);
    }
    if (m.view == s.memory.view && s.memory.status == Status::view_change) {
        // The senders are a set, so a duplicated message counts only once.
        s.memory.starting.insert(from);
        send_do_view_change(s, ctx, effects);
    }
}

// Rule 2. The node sends DoViewChange to the new primary once it knows that a majority (including
// itself) is changing to this view. From then on, no earlier view can make progress.
void Viewstamped::send_do_view_change(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    if (m.reported || !has_quorum(m.starting.size() + 1, ctx.members)) {
        return;
    }
    m.reported = true;
    const DoViewChange mine{m.view, m.log, m.last_normal, m.committed};
    const NodeId primary = primary_of(m.view, ctx.members);
    if (primary == ctx.self) {
        record_do_view_change(s, ctx, ctx.self, mine, effects);
    } else {
        effects.send(primary, mine);
    }
}

void Viewstamped::on(State& s, const Context& ctx, NodeId from, const DoViewChange& m,
                     Effects& effects) {
    if (m.view > s.memory.view) {
        begin_view_change(s, ctx, m.view, effects);
    }
    if (m.view == s.memory.view && s.memory.status == Status::view_change) {
        record_do_view_change(s, ctx, from, m, effects);
    }
}

// Rule 3. The new primary collects logs from a majority. Each log comes with `last_normal`, the
// last view in which its sender operated normally. The primary adopts the log with the highest
// `last_normal`. If there is a tie, the longest log wins. The adopted log contains every committed
// operation, because a majority stores each one, and any two majorities overlap.
void Viewstamped::record_do_view_change(State& s, const Context& ctx, NodeId from,
                                        const DoViewChange& report, Effects& effects) {
    Memory& m = s.memory;
    Found& found = m.found;
    found.senders.insert(from);
    found.committed = std::max(found.committed, report.committed);
    if (report.last_normal > found.view ||
        (report.last_normal == found.view && report.log.size() > found.log.size())) {
        found.view = report.last_normal;
        found.log = report.log;
    }
    if (!found.senders.contains(ctx.self) || !has_quorum(found.senders.size(), ctx.members)) {
        return;
    }
    m.log = found.log;
    m.committed = found.committed;
    effects.note("[becomes_primary] is the primary of view {view}, with {operations} operations",
                 m.view, m.log.last_index());
    effects.broadcast(StartView{m.view, m.log, m.committed});
    enter_normal_status(s, ctx, effects);
    advance_commit(s, ctx, effects);
}

// Rule 3. A backup adopts the new primary's log and returns to normal status.
void Viewstamped::on(State& s, const Context& ctx, NodeId from, const StartView& m,
                     Effects& effects) {
    const bool waits = m.view == s.memory.view && s.memory.status == Status::view_change;
    if (m.view > s.memory.view || waits) {
        adopt_state(s, ctx, m.view, m.log, m.committed, effects);
        effects.note("[follows_in_view] follows node {primary:node} in view {view}", from, m.view);
    }
}

// Replaces this node's view and log with those that a primary sent.
void Viewstamped::adopt_state(State& s, const Context& ctx, Epoch view, const Log& log,
                              std::int64_t committed, Effects& effects) {
    Memory& m = s.memory;
    set_view(s, ctx, view, effects);
    m.log = log;
    m.committed = std::max(m.committed, committed);
    enter_normal_status(s, ctx, effects);
    if (m.committed < m.log.last_index()) {
        effects.send(primary_of(view, ctx.members), PrepareOk{view, m.log.last_index()});
    }
}

void Viewstamped::set_view(State& s, const Context& ctx, Epoch view, Effects& effects) {
    s.memory.view = view;
    if (ctx.options.durable_view) {
        s.disk.view = view;
        // The view must be on the disk before any other node hears of it.
        effects.persist();
    }
}

void Viewstamped::enter_normal_status(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    m.status = Status::normal;
    m.last_normal = m.view;
    m.starting.clear();
    m.found = {};
    m.prepared.clear();
    effects.cancel_timer(Timer::view_change);
    effects.cancel_timer(Timer::recovery);
    if (primary_of(m.view, ctx.members) == ctx.self) {
        m.prepared.assign(ctx.members, 0);
        m.prepared.at(ctx.self - 1) = m.log.last_index();
        effects.cancel_timer(Timer::leader);
        effects.set_timer(Timer::heartbeat, TimerSpec::fixed(ctx.options.heartbeat_interval));
    } else {
        effects.cancel_timer(Timer::heartbeat);
        effects.set_timer(Timer::leader, TimerSpec::fixed(ctx.options.leader_timeout));
    }
}

// --- rule 5: recovery (section 4.3) --------------------------------------------------------------

// A restarted node has lost its state, so it asks the other nodes for the current state. The
// request carries a new nonce, so that the node can recognise and ignore responses to an earlier
// recovery.
void Viewstamped::on_restart(State& s, const Context& ctx, Effects& effects) {
    s.memory.status = Status::recovering;
    ++s.disk.nonce;
    effects.persist();
    effects.note("[starts_recovery] has lost its memory, so it starts recovery with nonce {nonce}",
                 s.disk.nonce);
    effects.broadcast(Recovery{s.disk.nonce, s.disk.view});
    effects.set_timer(Timer::recovery, TimerSpec::fixed(ctx.options.retry_interval));
}

// A node answers a Recovery message only if its own status is normal. If the message carries a
// later view than the node's own, the node starts a change to that view instead.
void Viewstamped::on(State& s, const Context& ctx, NodeId from, const Recovery& m,
                     Effects& effects) {
    if (m.view > s.memory.view) {
        begin_view_change(s, ctx, m.view, effects);
    }
    if (s.memory.status != Status::normal) {
        return;
    }
    RecoveryResponse answer{s.memory.view, m.nonce, {}, 0};
    if (view(s, ctx).leads()) {
        answer.log = s.memory.log;
        answer.committed = s.memory.committed;
    }
    effects.send(from, answer);
}

// The node has recovered once it has enough responses that carry its current nonce. The responses
// must include one from the primary of the highest view that they report.
void Viewstamped::on(State& s, const Context& ctx, NodeId from, const RecoveryResponse& answer,
                     Effects& effects) {
    Found& found = s.memory.found;
    if (s.memory.status != Status::recovering || answer.nonce != s.disk.nonce) {
        effects.note("[ignores_earlier_recovery] ignores an answer to an earlier recovery");
        return;
    }
    found.senders.insert(from);
    if (answer.view > found.view) {
        found.view = answer.view;
        found.from_primary = false;
    }
    if (answer.view == found.view && from == primary_of(answer.view, ctx.members)) {
        found.from_primary = true;
        found.log = answer.log;
        found.committed = answer.committed;
    }
    if (found.senders.size() >= answers_needed(ctx.members) && found.from_primary &&
        found.view >= s.disk.view) {
        effects.note("[recovers_into_view] has recovered into view {view}", found.view);
        const Found complete = found;
        adopt_state(s, ctx, complete.view, complete.log, complete.committed, effects);
    }
}

// --- rule 6: state transfer (section 5.2) --------------------------------------------------------

void Viewstamped::on(State& s, const Context&, NodeId from, const GetState& m, Effects& effects) {
    if (s.memory.status == Status::normal && m.view == s.memory.view) {
        effects.send(from, NewState{s.memory.view, s.memory.log, s.memory.committed});
    }
}

void Viewstamped::on(State& s, const Context& ctx, NodeId, const NewState& m, Effects& effects) {
    const bool same = m.view == s.memory.view;
    const bool missing =
        s.memory.status == Status::view_change || s.memory.log.size() < m.log.size();
    if (m.view > s.memory.view || (same && missing)) {
        effects.note("[receives_view_state] has the state of view {view}", m.view);
        adopt_state(s, ctx, m.view, m.log, m.committed, effects);
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

// The nodes start in view 1 and need no messages, because they all know that node 1 is the primary
// of view 1. If the run has an initial leader, they instead start in the first view that has this
// leader as its primary.
void Viewstamped::on_start(State& s, const Context& ctx, Effects& effects) {
    set_view(s, ctx, ctx.initial_leader != no_node ? ctx.initial_leader : 1, effects);
    enter_normal_status(s, ctx, effects);
}

// A recovering node ignores every message except RecoveryResponse ("Viewstamped Replication
// Revisited", section 4.3).
void Viewstamped::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                             Effects& effects) {
    if (s.memory.status == Status::recovering) {
        if (const auto* answer = std::get_if<RecoveryResponse>(&message)) {
            on(s, ctx, from, *answer, effects);
        }
        return;
    }
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

View Viewstamped::view(const State& s, const Context& ctx) {
    const Memory& m = s.memory;
    if (m.status == Status::recovering) {
        return {Role::follower, no_node, 0};
    }
    if (m.status == Status::view_change) {
        return {Role::candidate, no_node, m.view};
    }
    const NodeId primary = primary_of(m.view, ctx.members);
    return {primary == ctx.self ? Role::leader : Role::follower, primary, m.view};
}

// --- options and metadata ------------------------------------------------------------------------

void ViewstampedOptions::validate(NodeId) const {
    if (heartbeat_interval.ns <= 0) {
        invalid("heartbeat_interval_ms", show(heartbeat_interval.to_ms()), "must be above 0");
    }
    if (leader_timeout.ns <= 0) {
        invalid("leader_timeout_ms", show(leader_timeout.to_ms()), "must be above 0");
    }
    if (view_change_timeout.ns <= 0) {
        invalid("view_change_timeout_ms", show(view_change_timeout.to_ms()), "must be above 0");
    }
    if (retry_interval.ns <= 0) {
        invalid("retry_interval_ms", show(retry_interval.to_ms()), "must be above 0");
    }
}

About Viewstamped::about() {
    return {.name = "viewstamped",
            .title = "Viewstamped Replication's view change",
            .source =
                "Oki and Liskov, PODC 1988; Liskov and Cowling, MIT-CSAIL-TR-2012-021, 2012, "
                "sections 4 and 5.2",
            .assumptions = "crash faults, never more than a minority down or recovering",
            .cost = "(n-1)(n+2) messages per view change",
            .weaknesses =
                "loses a timeout if the next primary is down; without durable views, a slow "
                "view-change message may undo committed operations",
            .epochs = true,
            .majority = true,
            .max_nodes = Viewstamped::Nodes::capacity,
            .epoch_word = "view",
            .workload = true,
            .summary = "The nodes take turns as leader. Each turn is a numbered view."};
}

EL_SMALL Facts Viewstamped::facts(const Options& options, NodeId) {
    return {.usual_leader = UsualLeader::any,
            .heartbeat_interval = options.heartbeat_interval,
            .streams_heartbeats = true,
            .time_scale = options.leader_timeout,
            .election_time = options.view_change_timeout + options.retry_interval,
            .detection_timer = "leader",
            .reply_timeout = {options.view_change_timeout, "view_change_timeout_ms"},
            .deadlines = {.heartbeat = options.leader_timeout}};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<Viewstamped>, 3> Viewstamped::invariants() {
    using Node = Observable<Viewstamped>;
    return {{{"view_never_decreases",
              [](const Node& before, const Node& after) {
                  // A node that is down or recovering reports view 0, which does not count as a
                  // decrease.
                  const bool forgot = after.view.epoch == 0;
                  return forgot || before.view.epoch <= after.view.epoch;
              }},
             {"nonce_never_decreases",
              [](const Node& before, const Node& after) {
                  return before.disk.nonce <= after.disk.nonce;
              }},
             {"durable_view_never_decreases", [](const Node& before, const Node& after) {
                  return before.disk.view <= after.disk.view;
              }}}};
}

std::vector<Property<Viewstamped>> Viewstamped::properties() { return Logs::properties(); }

EL_PROTOCOL(viewstamped, Viewstamped)

}  // namespace electionlab
