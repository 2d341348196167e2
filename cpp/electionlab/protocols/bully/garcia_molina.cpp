// The rules of Garcia-Molina's Bully, with the numbers that they have in
// docs/protocols/garcia_molina.md. The messages, the state and the options are in garcia_molina.h.
#include "electionlab/protocols/bully/garcia_molina.h"

#include "electionlab/node/protocol_of.h"

namespace electionlab {

// Rules 1 and 2. An election is a series of loops of remote calls: ask the higher nodes, halt the
// lower ones, announce the new coordinator, and hand out the task. `finish_loop` goes from each
// loop to the next.
void GarciaMolina::election(State& s, const Context& ctx, Effects& effects) {
    start_loop(s, ctx, Loop::ask, effects);
}

void GarciaMolina::finish_loop(State& s, const Context& ctx, Effects& effects) {
    switch (s.memory.loop) {
        case Loop::ask:
            effects.note(
                "[halts_lower_nodes] is the highest live node, so it halts all lower nodes");
            s.memory.status = Status::election;
            s.memory.halted_by = ctx.self;
            s.memory.up = {};
            return start_loop(s, ctx, Loop::halt, effects);
        // All lower nodes are halted, so this node is now elected (the paper's "election point").
        case Loop::halt:
            effects.note("[reorganises] is elected by {count} nodes and reorganises them",
                         static_cast<std::int64_t>(s.memory.up.size()) + 1);
            s.memory.coordinator = ctx.self;
            s.memory.status = Status::reorganization;
            s.memory.task = s.memory.up.with(ctx.self);
            return start_loop(s, ctx, Loop::announce, effects);
        case Loop::announce:
            return start_loop(s, ctx, Loop::ready, effects);
        case Loop::ready:
            effects.note("[coordinates_task] coordinates the task");
            s.memory.status = Status::normal;
            break;
        default:
            break;
    }
    stop_loop(s, effects);
    set_idle_timer(s, ctx, effects);
}

void GarciaMolina::on(State&, const Context&, NodeId from, const AreYouThere& m, Effects& effects) {
    effects.send(from, Answer{m.call, true});
}

// Rule 3. A node that receives Halt stops its current activity, which is either its normal work or
// its own election.
void GarciaMolina::on(State& s, const Context& ctx, NodeId from, const Halt& m, Effects& effects) {
    effects.note("[is_halted] is halted by node {sender:node}", from);
    stop_loop(s, effects);
    s.memory.status = Status::election;
    s.memory.halted_by = from;
    effects.send(from, Answer{m.call, true});
    set_idle_timer(s, ctx, effects);
}

// A node accepts the sender as its new coordinator only if the node's most recent Halt message came
// from that sender.
void GarciaMolina::on(State& s, const Context& ctx, NodeId from, const NewCoordinator& m,
                      Effects& effects) {
    if (s.memory.halted_by == from && s.memory.status == Status::election) {
        effects.note("[accepts_coordinator] accepts node {coordinator:node} as its coordinator",
                     from);
        stop_loop(s, effects);
        s.memory.coordinator = from;
        s.memory.status = Status::reorganization;
        set_idle_timer(s, ctx, effects);
    }
    effects.send(from, Answer{m.call, true});
}

void GarciaMolina::on(State& s, const Context& ctx, NodeId from, const Ready& m, Effects& effects) {
    if (s.memory.coordinator == from && s.memory.status == Status::reorganization) {
        effects.note("[gets_task] gets its task from node {coordinator:node}", from);
        stop_loop(s, effects);
        s.memory.task = m.task;
        s.memory.status = Status::normal;
        set_idle_timer(s, ctx, effects);
    }
    effects.send(from, Answer{m.call, true});
}

// Rule 4. Implements the paper's procedure Check, in which the coordinator periodically asks every
// other node whether it is in state Normal.
void GarciaMolina::check(State& s, const Context& ctx, Effects& effects) {
    start_loop(s, ctx, Loop::check, effects);
}

void GarciaMolina::on(State& s, const Context& ctx, NodeId from, const AreYouNormal& m,
                      Effects& effects) {
    effects.send(from, Answer{m.call, s.memory.status == Status::normal});
    if (s.memory.status == Status::normal && s.memory.coordinator == from &&
        s.memory.loop == Loop::none) {
        set_idle_timer(s, ctx, effects);
    }
}

// Rule 5. Implements the paper's procedure Timeout, which runs when a node has had no call from its
// coordinator for too long.
void GarciaMolina::timeout(State& s, const Context& ctx, Effects& effects) {
    if (s.memory.status == Status::election) {
        effects.note(
            "[election_times_out] has waited too long for the election to end, so it starts a new "
            "one");
        return election(s, ctx, effects);
    }
    if (s.memory.coordinator == ctx.self) {
        effects.note(
            "[higher_node_times_out] starts a new election because the higher node it deferred to "
            "is silent");
        return election(s, ctx, effects);
    }
    effects.note(
        "[checks_coordinator] has not heard from coordinator {coordinator:node}, so it asks "
        "whether that node is alive",
        s.memory.coordinator);
    start_loop(s, ctx, Loop::probe, effects);
}

// Rule 6. A node that restarts holds an election.
void GarciaMolina::recovery(State& s, const Context& ctx, Effects& effects) {
    effects.note("[recovers] recovers and starts an election");
    s.memory.status = Status::election;
    s.memory.halted_by = no_node;
    election(s, ctx, effects);
}

// --- loops of remote calls -----------------------------------------------------------------------

void GarciaMolina::start_loop(State& s, const Context& ctx, Loop loop, Effects& effects) {
    effects.cancel_timer(Timer::answer);
    effects.cancel_timer(Timer::check);
    effects.cancel_timer(Timer::leader);
    s.memory.loop = loop;
    s.memory.callee = loop == Loop::ask || loop == Loop::halt ? ctx.self : no_node;
    call_next(s, ctx, effects);
}

// Sends a remote call to the next node. A node calls its peers one at a time, in one of these
// loops:
//  - `probe` calls only the coordinator.
//  - `ask` calls the nodes with higher ids, in ascending order.
//  - `halt` calls the nodes with lower ids, in descending order.
//  - `announce` and `ready` call the nodes that answered Halt (`up`).
//  - `check` calls all other nodes.
void GarciaMolina::call_next(State& s, const Context& ctx, Effects& effects) {
    NodeId& to = s.memory.callee;
    switch (s.memory.loop) {
        case Loop::none:
            return;
        case Loop::probe:
            to = to == no_node ? s.memory.coordinator : no_node;
            break;
        case Loop::ask:
            to = to < ctx.members ? to + 1 : no_node;
            break;
        case Loop::halt:
            to = to - 1;
            break;
        case Loop::check:
            to = to + 1 == ctx.self ? to + 2 : to + 1;
            to = to <= ctx.members ? to : no_node;
            break;
        case Loop::announce:
        case Loop::ready: {
            // Find the next node to call. The nodes that answered Halt (`up`) are called in
            // descending order of id.
            NodeId next = no_node;
            for (const NodeId node : s.memory.up) {
                if ((to == no_node || node < to) && node > next) {
                    next = node;
                }
            }
            to = next;
            break;
        }
    }
    if (to == no_node) {
        return finish_loop(s, ctx, effects);
    }
    const std::int64_t call = ++s.memory.call;
    switch (s.memory.loop) {
        case Loop::halt:
            effects.send(to, Halt{call});
            break;
        case Loop::announce:
            effects.send(to, NewCoordinator{call});
            break;
        case Loop::ready:
            effects.send(to, Ready{call, s.memory.task});
            break;
        case Loop::check:
            effects.send(to, AreYouNormal{call});
            break;
        default:
            effects.send(to, AreYouThere{call});
            break;
    }
    effects.set_timer(Timer::answer, TimerSpec::fixed(ctx.options.answer_timeout));
}

void GarciaMolina::on(State& s, const Context& ctx, NodeId from, const Answer& m,
                      Effects& effects) {
    if (s.memory.loop != Loop::none && s.memory.callee == from && s.memory.call == m.call) {
        on_call_returned(s, ctx, m.yes, effects);
    }
}

void GarciaMolina::on_call_returned(State& s, const Context& ctx, bool yes, Effects& effects) {
    switch (s.memory.loop) {
        case Loop::ask:
            effects.note(
                "[defers_to_higher_node] hears that the higher node {peer:node} is alive, so it "
                "defers to that node",
                s.memory.callee);
            stop_loop(s, effects);
            return set_idle_timer(s, ctx, effects);
        case Loop::probe:
            // The coordinator has answered, so it is alive. A coordinator with a lower id than this
            // node cannot have won an election, so it must be the configured initial leader. In
            // that case, this node starts an election to take over.
            if (s.memory.coordinator < ctx.self) {
                effects.note(
                    "[challenges_coordinator] is higher than coordinator {coordinator:node}, which "
                    "was silent, so it starts an election",
                    s.memory.coordinator);
                return election(s, ctx, effects);
            }
            stop_loop(s, effects);
            return set_idle_timer(s, ctx, effects);
        case Loop::check:
            if (!yes) {
                effects.note(
                    "[finds_node_not_normal] finds that node {peer:node} is not in state Normal, "
                    "so it starts an election",
                    s.memory.callee);
                return election(s, ctx, effects);
            }
            break;
        case Loop::halt:
            s.memory.up = s.memory.up.with(s.memory.callee);
            break;
        default:
            break;
    }
    call_next(s, ctx, effects);
}

void GarciaMolina::on_call_timeout(State& s, const Context& ctx, Effects& effects) {
    switch (s.memory.loop) {
        case Loop::probe:
        case Loop::announce:
        case Loop::ready:
            effects.note(
                "[call_times_out] gets no answer from node {peer:node}, so it starts an election",
                s.memory.callee);
            return election(s, ctx, effects);
        default:
            // The called node has not answered, so it counts as down and the loop skips it.
            return call_next(s, ctx, effects);
    }
}

void GarciaMolina::stop_loop(State& s, Effects& effects) {
    s.memory.loop = Loop::none;
    s.memory.callee = no_node;
    effects.cancel_timer(Timer::answer);
    effects.cancel_timer(Timer::check);
}

void GarciaMolina::set_idle_timer(const State& s, const Context& ctx, Effects& effects) {
    if (view(s, ctx).leads()) {
        effects.cancel_timer(Timer::leader);
        effects.set_timer(Timer::check, TimerSpec::fixed(ctx.options.check_interval));
    } else {
        effects.set_timer(Timer::leader, TimerSpec::fixed(ctx.options.leader_timeout));
    }
}

// --- what the simulator and the model checker call -----------------------------------------------

// If the run has an initial leader, every node starts as if that leader had just won an election
// and sent its final Ready message.
void GarciaMolina::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader == no_node) {
        return recovery(s, ctx, effects);
    }
    for (NodeId node = 1; node <= ctx.members; ++node) {
        s.memory.task = s.memory.task.with(node);
        if (node != ctx.self && ctx.initial_leader == ctx.self) {
            s.memory.up = s.memory.up.with(node);
        }
    }
    s.memory.status = Status::normal;
    s.memory.coordinator = s.memory.halted_by = ctx.initial_leader;
    set_idle_timer(s, ctx, effects);
}

void GarciaMolina::on_restart(State& s, const Context& ctx, Effects& effects) {
    recovery(s, ctx, effects);
}

void GarciaMolina::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::answer:
            return on_call_timeout(s, ctx, effects);
        case Timer::check:
            return check(s, ctx, effects);
        case Timer::leader:
            return timeout(s, ctx, effects);
    }
}

void GarciaMolina::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                              Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

View GarciaMolina::view(const State& s, const Context& ctx) {
    const Memory& m = s.memory;
    if (m.status == Status::normal && m.coordinator == ctx.self) {
        return {Role::leader, ctx.self, 0};
    }
    const bool is_candidate = m.loop >= Loop::ask && m.loop <= Loop::ready;
    return {is_candidate ? Role::candidate : Role::follower,
            m.status == Status::normal ? m.coordinator : no_node, 0};
}

// --- options and metadata ------------------------------------------------------------------------

void GarciaMolinaOptions::validate(NodeId) const {
    if (answer_timeout.ns <= 0) {
        invalid("answer_timeout_ms", show(answer_timeout.to_ms()), "must be above 0");
    }
    if (check_interval.ns <= 0) {
        invalid("check_interval_ms", show(check_interval.to_ms()), "must be above 0");
    }
    if (leader_timeout.ns <= 0) {
        invalid("leader_timeout_ms", show(leader_timeout.to_ms()), "must be above 0");
    }
}

About GarciaMolina::about() {
    return {
        .name = "garcia_molina",
        .title = "Garcia-Molina's Bully, with states and reorganisation",
        .source = "Garcia-Molina, IEEE Transactions on Computers C-31(1), 1982, appendix I",
        .assumptions = "bounded delay, crash faults only, no pauses, no partitions",
        .cost = "8(n-1) when all start, 9n-16 when the highest crashes",
        .weaknesses =
            "takes 6(n-1) delays; stays split after a partition heals; no epoch to use as a "
            "fencing token",
        .summary =
            "Each node asks the higher ones whether they are alive. The highest one coordinates."};
}

EL_SMALL Facts GarciaMolina::facts(const Options& options, NodeId nodes) {
    return {.usual_leader = UsualLeader::highest,
            .heartbeat_interval = options.check_interval,
            .time_scale = options.leader_timeout,
            .election_time = capped_product(options.answer_timeout, 2 * nodes),
            .detection_timer = "leader",
            .timers_drift = true,
            .reply_timeout = {options.answer_timeout, "answer_timeout_ms"}};
}

// --- properties ----------------------------------------------------------------------------------

// Returns whether all members whose status is at least `status` agree. The order of the statuses is
// down < election < reorganization < normal. The function `same` compares two members.
template <class Same>
static bool agree(const AllNodes<GarciaMolina>& nodes, GarciaMolina::Status status,
                  const Same& same) {
    return nodes.every_member([&](NodeId node) {
        const GarciaMolina::Memory& m = nodes.state(node).memory;
        for (NodeId other = 1; m.status >= status && other <= nodes.members(); ++other) {
            const GarciaMolina::Memory& first = nodes.state(other).memory;
            if (other != node && first.status >= status) {
                // Equality is transitive, so one comparison per node is enough.
                return same(m, first);
            }
        }
        return true;
    });
}

// These properties check Assertion 1 of Garcia-Molina's paper: all nodes agree on the coordinator
// and on the task that it assigned. This holds only under the paper's assumptions (for example,
// that delays are bounded).
std::vector<Property<GarciaMolina>> GarciaMolina::properties() {
    using Nodes = AllNodes<GarciaMolina>;
    return {
        {"one_coordinator",
         [](const Nodes& nodes) {
             return agree(nodes, Status::reorganization, [](const Memory& a, const Memory& b) {
                 return a.coordinator == b.coordinator;
             });
         }},
        {"one_task",
         [](const Nodes& nodes) {
             return agree(nodes, Status::normal,
                          [](const Memory& a, const Memory& b) { return a.task == b.task; });
         }},
    };
}

EL_PROTOCOL(garcia_molina, GarciaMolina)

}  // namespace electionlab
