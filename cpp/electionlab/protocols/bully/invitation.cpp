// The rules of the Invitation algorithm, with the numbers that they have in
// docs/protocols/invitation.md. The messages, the state and the options are in invitation.h.
#include "electionlab/protocols/bully/invitation.h"

#include <algorithm>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

namespace {

IdList without(const IdList& list, NodeId node) {
    IdList rest;
    for (const NodeId id : list) {
        if (id != node) {
            rest = rest.with(id);
        }
    }
    return rest;
}

}  // namespace

// Rule 1. Implements the paper's procedure Recovery, in which the node forms a new group that
// contains only itself.
void Invitation::recovery(State& s, const Context& ctx, Effects& effects) {
    stop_step(s, effects);
    new_group(s, ctx, effects);
    effects.note("[forms_own_group] forms group {group} by itself", s.memory.group.counter);
    s.memory.up = {};
    s.memory.task = IdList{ctx.self};
    s.memory.status = Status::normal;
    set_idle_timer(s, ctx, effects);
}

void Invitation::new_group(State& s, const Context& ctx, Effects& effects) {
    ++s.disk.counter;
    effects.persist();
    s.memory.group = {s.disk.counter, ctx.self};
}

// Rule 2. Implements the paper's procedure Check, in which a coordinator periodically asks every
// other node whether it is a coordinator too.
void Invitation::check(State& s, const Context& ctx, Effects& effects) {
    IdList others;
    for (NodeId node = 1; node <= ctx.members; ++node) {
        others = node == ctx.self ? others : others.with(node);
    }
    s.memory.found = {};
    start_step(s, Step::check, others, ctx.options.answer_timeout, effects);
    for (const NodeId node : others) {
        effects.send(node, AreYouCoordinator{s.memory.call, s.memory.group});
    }
    if (others.empty()) {
        finish_step(s, ctx, effects);
    }
}

void Invitation::on(State& s, const Context& ctx, NodeId from, const AreYouCoordinator& m,
                    Effects& effects) {
    effects.send(from, Answer{m.call, view(s, ctx).leads()});
    const bool is_member = s.memory.status == Status::normal && m.group == s.memory.group;
    // A call from the node's own coordinator counts as a heartbeat.
    if (is_member && s.memory.step == Step::none) {
        set_idle_timer(s, ctx, effects);
    }
}

// Decides what this coordinator does after it has searched for other coordinators. If all of them
// have lower ids, it merges their groups with its own immediately. Otherwise it waits for an
// invitation from the coordinator with the highest id. The further its own id is below the highest
// id, the longer it waits.
void Invitation::finish_check(State& s, const Context& ctx, Effects& effects) {
    if (s.memory.found.empty()) {
        stop_step(s, effects);
        return set_idle_timer(s, ctx, effects);
    }
    const NodeId highest = *std::max_element(s.memory.found.begin(), s.memory.found.end());
    if (highest < ctx.self) {
        return merge(s, ctx, effects);
    }
    effects.note(
        "[awaits_invitation] finds the higher coordinator {coordinator:node}, so it waits for an "
        "invitation",
        highest);
    const Duration wait_for = ctx.options.merge_delay * (highest - ctx.self);
    start_step(s, Step::defer, {}, std::min(wait_for, longest_duration), effects);
}

// Rule 3. A coordinator invites its own members and the other coordinators into a new group. Then
// it calls Ready on each node that has accepted.
void Invitation::merge(State& s, const Context& ctx, Effects& effects) {
    const IdList members = s.memory.up, coordinators = s.memory.found;
    stop_step(s, effects);
    s.memory.status = Status::election;
    new_group(s, ctx, effects);
    effects.note("[merges_groups] merges {count} other groups with its own into group {group}",
                 static_cast<std::int64_t>(coordinators.size()), s.memory.group.counter);
    s.memory.up = {};
    for (const NodeId node : coordinators) {
        effects.send(node, Invite{s.memory.group});
    }
    for (const NodeId node : members) {
        effects.send(node, Invite{s.memory.group});
    }
    start_step(s, Step::invite, {}, ctx.options.invitation_timeout, effects);
}

void Invitation::on(State& s, const Context& ctx, NodeId from, const Accept& m, Effects& effects) {
    if (s.memory.status == Status::election && s.memory.group == m.group &&
        s.memory.group.coordinator == ctx.self && !s.memory.up.contains(from)) {
        s.memory.up = s.memory.up.with(from);
    }
    effects.send(from, Answer{m.call, true});
}

void Invitation::send_ready(State& s, const Context& ctx, Effects& effects) {
    s.memory.status = Status::reorganization;
    s.memory.task = s.memory.up.with(ctx.self);
    start_step(s, Step::ready, s.memory.up, ctx.options.answer_timeout, effects);
    for (const NodeId node : s.memory.up) {
        effects.send(node, Ready{s.memory.call, s.memory.group, s.memory.task});
    }
    if (s.memory.up.empty()) {
        finish_step(s, ctx, effects);
    }
}

// Rule 4. A node accepts an invitation only in state Normal. If the node was coordinating a group,
// it also forwards the invitation to the members of that group.
void Invitation::on(State& s, const Context& ctx, NodeId from, const Invite& m, Effects& effects) {
    if (s.memory.status == Status::normal && m.group == s.memory.group) {
        effects.note("[already_in_group] is already in this group");
        return;
    }
    if (s.memory.status != Status::normal || m.group.coordinator == ctx.self) {
        effects.note(
            "[declines_invitation] cannot accept the invitation from node {sender:node} now", from);
        return;
    }
    effects.note(
        "[accepts_invitation] accepts the invitation to group {group} of node {coordinator:node}",
        m.group.counter, m.group.coordinator);
    const bool coordinated = s.memory.group.coordinator == ctx.self;
    const IdList members = s.memory.up;
    stop_step(s, effects);
    s.memory.status = Status::election;
    s.memory.group = m.group;
    s.memory.up = {};
    if (coordinated) {
        for (const NodeId member : members) {
            if (member != m.group.coordinator) {
                effects.send(member, Invite{m.group});
            }
        }
    }
    start_step(s, Step::accept, IdList{m.group.coordinator}, ctx.options.answer_timeout, effects);
    effects.send(m.group.coordinator, Accept{s.memory.call, m.group});
}

void Invitation::on(State& s, const Context& ctx, NodeId from, const Ready& m, Effects& effects) {
    const bool accepted = s.memory.status == Status::reorganization ||
                          (s.memory.status == Status::election && s.memory.step == Step::accept);
    if (accepted && s.memory.group == m.group) {
        effects.note("[joins_group] is in group {group} of node {coordinator:node}",
                     m.group.counter, from);
        stop_step(s, effects);
        s.memory.task = m.task;
        s.memory.status = Status::normal;
        set_idle_timer(s, ctx, effects);
    }
    effects.send(from, Answer{m.call, true});
}

// Rule 5. Implements the paper's procedure Timeout, which runs when a member has had no call from
// its coordinator for too long. The member normally asks the coordinator whether it is still in the
// group.
//
// A node that is still waiting for Ready does not ask, but forms a new group. It may have accepted
// the invitation too late, and then Ready will never come. Asking would not reveal this, because
// the coordinator might still call the node a member.
void Invitation::timeout(State& s, const Context& ctx, Effects& effects) {
    if (s.memory.status != Status::normal) {
        effects.note("[ready_times_out] times out waiting for Ready from node {coordinator:node}",
                     s.memory.group.coordinator);
        return recovery(s, ctx, effects);
    }
    effects.note(
        "[checks_coordinator] has not heard from coordinator {coordinator:node}, so it asks "
        "whether that node is alive",
        s.memory.group.coordinator);
    start_step(s, Step::probe, IdList{s.memory.group.coordinator}, ctx.options.answer_timeout,
               effects);
    effects.send(s.memory.group.coordinator, AreYouThere{s.memory.call, s.memory.group});
}

void Invitation::on(State& s, const Context& ctx, NodeId from, const AreYouThere& m,
                    Effects& effects) {
    const bool member = m.group == s.memory.group && s.memory.group.coordinator == ctx.self &&
                        s.memory.up.contains(from);
    effects.send(from, Answer{m.call, member});
}

// --- remote calls and their time limits ----------------------------------------------------------

void Invitation::start_step(State& s, Step step, const IdList& callees, Duration time_limit,
                            Effects& effects) {
    effects.cancel_timer(Timer::check);
    effects.cancel_timer(Timer::leader);
    s.memory.step = step;
    ++s.memory.call;
    s.memory.awaited = callees;
    effects.set_timer(Timer::step, TimerSpec::fixed(time_limit));
}

void Invitation::on(State& s, const Context& ctx, NodeId from, const Answer& m, Effects& effects) {
    if (m.call != s.memory.call || !s.memory.awaited.contains(from)) {
        return;
    }
    s.memory.awaited = without(s.memory.awaited, from);
    if (s.memory.step == Step::check && m.yes) {
        s.memory.found = s.memory.found.with(from);
    }
    if (s.memory.step == Step::probe && !m.yes) {
        effects.note("[not_in_group] is not a member of the group of node {coordinator:node}",
                     from);
        return recovery(s, ctx, effects);
    }
    if (s.memory.awaited.empty()) {
        finish_step(s, ctx, effects);
    }
}

// Ends the current step of the protocol. This runs when all called nodes have answered, or when the
// step's timer fires.
void Invitation::finish_step(State& s, const Context& ctx, Effects& effects) {
    const bool complete = s.memory.awaited.empty();
    switch (s.memory.step) {
        case Step::none:
            return;
        case Step::check:
            return finish_check(s, ctx, effects);
        case Step::defer:
            return merge(s, ctx, effects);
        case Step::invite:
            return send_ready(s, ctx, effects);
        case Step::ready:
            if (!complete) {
                effects.note("[loses_member] lost a member before the group was ready");
                return recovery(s, ctx, effects);
            }
            effects.note("[coordinates_group] coordinates group {group} of {count} nodes",
                         s.memory.group.counter, static_cast<std::int64_t>(s.memory.task.size()));
            s.memory.status = Status::normal;
            break;
        case Step::accept:
            if (!complete) {
                effects.note("[acceptance_times_out] gets no answer to its acceptance");
                return recovery(s, ctx, effects);
            }
            s.memory.status = Status::reorganization;
            break;
        case Step::probe:
            if (!complete) {
                effects.note(
                    "[coordinator_times_out] gets no answer from its coordinator "
                    "{coordinator:node}",
                    s.memory.group.coordinator);
                return recovery(s, ctx, effects);
            }
            break;
    }
    stop_step(s, effects);
    set_idle_timer(s, ctx, effects);
}

void Invitation::stop_step(State& s, Effects& effects) {
    s.memory.step = Step::none;
    s.memory.awaited = {};
    s.memory.found = {};
    effects.cancel_timer(Timer::step);
}

void Invitation::set_idle_timer(const State& s, const Context& ctx, Effects& effects) {
    if (s.memory.group.coordinator == ctx.self) {
        effects.cancel_timer(Timer::leader);
        effects.set_timer(Timer::check, TimerSpec::fixed(ctx.options.check_interval));
    } else {
        effects.cancel_timer(Timer::check);
        effects.set_timer(Timer::leader, TimerSpec::fixed(ctx.options.leader_timeout));
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

// If the run has an initial leader, every node starts as a member of that leader's first group, as
// if the node had just received the leader's Ready message.
void Invitation::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader == no_node) {
        return recovery(s, ctx, effects);
    }
    s.memory.status = Status::normal;
    s.memory.group = {1, ctx.initial_leader};
    for (NodeId node = 1; node <= ctx.members; ++node) {
        s.memory.task = s.memory.task.with(node);
    }
    if (ctx.initial_leader == ctx.self) {
        s.memory.up = without(s.memory.task, ctx.self);
        s.disk.counter = 1;
        effects.persist();
    }
    set_idle_timer(s, ctx, effects);
}

void Invitation::on_restart(State& s, const Context& ctx, Effects& effects) {
    // Skip the call numbers that the node may have used before the crash, so that it ignores late
    // answers to those calls.
    s.memory.call = s.disk.counter * 1'000'000;
    recovery(s, ctx, effects);
}

void Invitation::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::step:
            return finish_step(s, ctx, effects);
        case Timer::check:
            return check(s, ctx, effects);
        case Timer::leader:
            return timeout(s, ctx, effects);
    }
}

void Invitation::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                            Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

Epoch Invitation::epoch_of(const GroupNumber& group) {
    return group.counter * 10 * max_nodes + group.coordinator;
}

View Invitation::view(const State& s, const Context& ctx) {
    const Memory& m = s.memory;
    const Epoch epoch = epoch_of(m.group);
    const bool coordinates = m.group.coordinator == ctx.self;
    if (m.status == Status::normal) {
        return {coordinates ? Role::leader : Role::follower, m.group.coordinator, epoch};
    }
    return {coordinates ? Role::candidate : Role::follower, no_node, epoch};
}

// --- options and metadata ------------------------------------------------------------------------

void InvitationOptions::validate(NodeId) const {
    const auto positive = [](const char* name, Duration value) {
        if (value.ns <= 0) {
            invalid(name, show(value.to_ms()), "must be above 0");
        }
    };
    positive("check_interval_ms", check_interval);
    positive("answer_timeout_ms", answer_timeout);
    positive("invitation_timeout_ms", invitation_timeout);
    positive("merge_delay_ms", merge_delay);
    if (leader_timeout.ns <= 0) {
        invalid("leader_timeout_ms", show(leader_timeout.to_ms()), "must be above 0");
    }
}

About Invitation::about() {
    return {
        .name = "invitation",
        .title = "Garcia-Molina's Invitation algorithm",
        .source = "Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982, appendix II",
        .assumptions = "crash faults, a durable counter; timing matters only for liveness",
        .cost = "2(n-1) messages per check, 5(n-1) to merge all nodes",
        .weaknesses =
            "a coordinator on each side of a partition; group numbers cannot be used for fencing",
        .loose_epochs = true,
        .epoch_word = "group",
        .ballot_base = epoch_of({.counter = 1}),
        .summary = "Each node leads its own group. Groups that meet are merged into one."};
}

EL_SMALL Facts Invitation::facts(const Options& options, NodeId nodes) {
    return {.usual_leader = UsualLeader::highest,
            .heartbeat_interval = options.check_interval,
            .time_scale = options.leader_timeout,
            .election_time = capped_product(options.merge_delay, nodes) +
                             options.invitation_timeout + options.answer_timeout,
            .detection_timer = "leader",
            .timers_drift = true,
            .reply_timeout = {options.answer_timeout, "answer_timeout_ms"}};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<Invitation>, 1> Invitation::invariants() {
    using Observable = electionlab::Observable<Invitation>;
    return {{{"counter_never_decreases", [](const Observable& before, const Observable& after) {
                  return after.disk.counter >= before.disk.counter;
              }}}};
}

// This property checks Assertion 3 of Garcia-Molina's paper. It says that the members of a group
// agree on their coordinator and on their task. A group's number contains the coordinator's id, so
// only the task needs to be compared.
std::vector<Property<Invitation>> Invitation::properties() {
    return {{"one_task_per_group", [](const AllNodes<Invitation>& nodes) {
                 return nodes.every_member([&](NodeId a) {
                     const Memory& one = nodes.state(a).memory;
                     for (NodeId b = 1; one.status == Status::normal && b <= nodes.members(); ++b) {
                         const Memory& other = nodes.state(b).memory;
                         if (b != a && other.status == Status::normal && one.group == other.group) {
                             // Equality is transitive, so it is enough to compare each node with
                             // the first other member of its group.
                             return one.task == other.task;
                         }
                     }
                     return true;
                 });
             }}};
}

EL_PROTOCOL(invitation, Invitation)

}  // namespace electionlab
