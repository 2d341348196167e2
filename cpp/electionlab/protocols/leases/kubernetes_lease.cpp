// The rules of Kubernetes' leader election, with the numbers that they have in
// docs/protocols/kubernetes_lease.md. The messages, the state and the options are in
// kubernetes_lease.h.
#include "electionlab/protocols/leases/kubernetes_lease.h"

#include <algorithm>
#include <string>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

namespace {

using K = KubernetesLease;

NodeId server(const K::Context& ctx) { return ctx.members + 1; }
bool is_server(const K::Context& ctx) { return ctx.self == server(ctx); }

// Returns whether this process holds the lease, according to the last lease record that it saw
// (client-go's IsLeader).
bool is_leader(const K::State& s, const K::Context& ctx) {
    return s.memory.observed.holder == ctx.self &&
           s.memory.observed.process == (ctx.options.stable_identity ? 0 : s.disk.process);
}

// Returns whether the lease that this member last saw was still valid at `tried_at`. That is the
// start of the member's current attempt to acquire or renew the lease. client-go uses the monotonic
// clock, so a jump of the wall clock does not affect the result.
bool is_lease_valid(const K::State& s, const K::Context& ctx) {
    const Duration lease = ctx.options.mutations.has(KubernetesMutation::own_lease_duration)
                               ? ctx.options.lease_duration
                               : seconds(s.memory.observed.lease_duration_seconds);
    if (ctx.options.mutations.has(KubernetesMutation::wall_clock_lease)) {
        return s.memory.observed.renew_time + lease > s.memory.tried_at + ctx.stepped;
    }
    return s.memory.observed_at + lease > s.memory.tried_at;
}

// Returns whether two lease records would be serialised to the same bytes. Serialisation keeps only
// whole seconds, so the comparison ignores fractions of a second.
bool same_bytes(K::Record a, K::Record b) {
    for (Instant* time : {&a.acquire_time, &a.renew_time, &b.acquire_time, &b.renew_time}) {
        time->ns -= time->ns % seconds(1).ns;
    }
    return a == b;
}

void set_observed(K::State& s, const K::Context& ctx, const K::Record& record) {
    s.memory.observed = record;
    s.memory.observed_at = ctx.clock;
}

K::Record own_record(const K::Context& ctx, std::int64_t process, Instant now) {
    return {.holder = ctx.self,
            .process = ctx.options.stable_identity ? 0 : process,
            .lease_duration_seconds = ctx.options.lease_duration.ns / seconds(1).ns,
            .acquire_time = now,
            .renew_time = now,
            .leader_transitions = 0};
}

}  // namespace

// --- rules 1 to 4: an elector's tryAcquireOrRenew ------------------------------------------------

void KubernetesLease::try_acquire_or_renew(State& s, const Context& ctx, Effects& effects) {
    s.memory.tried_at = ctx.clock;
    // A leader with a valid lease updates the lease record without reading it first (step 1 of
    // client-go's tryAcquireOrRenew).
    if (is_leader(s, ctx) && is_lease_valid(s, ctx)) {
        Record record = own_record(ctx, s.disk.process, ctx.wall_clock());
        record.acquire_time = s.memory.observed.acquire_time;
        record.leader_transitions = s.memory.observed.leader_transitions;
        return update(s, ctx, Step::fast_update, record, effects);
    }
    get(s, ctx, effects);
}

// Reads the lease record from the API server (step 2 of client-go's tryAcquireOrRenew).
void KubernetesLease::get(State& s, const Context& ctx, Effects& effects) {
    s.memory.step = Step::get;
    effects.send(server(ctx), Get{++s.memory.request});
    effects.set_timer(Timer::request, TimerSpec::fixed(ctx.options.request_timeout));
}

void KubernetesLease::update(State& s, const Context& ctx, Step step, const Record& record,
                             Effects& effects) {
    s.memory.step = step;
    s.memory.written = record;
    const std::int64_t request = ++s.memory.request;
    if (step == Step::create) {
        effects.send(server(ctx), Create{request, record});
    } else {
        effects.send(server(ctx), Update{request, s.memory.resource_version, record});
    }
    effects.set_timer(Timer::request, TimerSpec::fixed(ctx.options.request_timeout));
}

void KubernetesLease::on(State& s, const Context& ctx, NodeId, const GetReply& m,
                         Effects& effects) {
    if (s.memory.step != Step::get || m.request != s.memory.request) {
        // The reply belongs to a request that the member has abandoned.
        return;
    }
    Record record = own_record(ctx, s.disk.process, s.memory.tried_at + ctx.stepped);
    if (!m.found) {
        return update(s, ctx, Step::create, record, effects);
    }
    s.memory.resource_version = m.resource_version;
    // A member measures the lease's duration on its own clock, starting when it sees the lease
    // record change. It ignores the timestamps in the record (step 3 of client-go's
    // tryAcquireOrRenew).
    if (!same_bytes(s.memory.got, m.record)) {
        s.memory.got = m.record;
        set_observed(s, ctx, m.record);
    }
    if (m.record.holder != no_node && is_lease_valid(s, ctx) && !is_leader(s, ctx)) {
        if (s.memory.acts) {
            effects.note(
                "[leads_despite_other_holder] sees that node {holder:node} holds the lease, but "
                "keeps acting as leader",
                m.record.holder);
        }
        return finish_attempt(s, ctx, false, effects);
    }
    // Write the lease record. If this member is a new holder, also increment the count of leader
    // transitions (step 4 of client-go's tryAcquireOrRenew).
    record.leader_transitions = m.record.leader_transitions;
    if (is_leader(s, ctx)) {
        record.acquire_time = m.record.acquire_time;
    } else {
        ++record.leader_transitions;
    }
    update(s, ctx, Step::update, record, effects);
}

void KubernetesLease::on(State& s, const Context& ctx, NodeId, const UpdateReply& m,
                         Effects& effects) {
    const Step step = s.memory.step;
    if (step == Step::none || step == Step::get || m.request != s.memory.request) {
        return;
    }
    if (m.written) {
        s.memory.resource_version = m.resource_version;
        set_observed(s, ctx, s.memory.written);
    }
    if (step == Step::release) {
        finish_stopping(s, ctx, !s.memory.acts, effects);
    } else if (step == Step::fast_update && !m.written) {
        effects.note(
            "[rereads_record] cannot renew from its cached record, so it reads the record again");
        get(s, ctx, effects);
    } else {
        finish_attempt(s, ctx, m.written, effects);
    }
}

// --- rules 5 to 7: an elector's Run, acquire, renew and release ----------------------------------

void KubernetesLease::run(State& s, const Context& ctx, Effects& effects) {
    s.memory.phase = Phase::acquiring;
    try_acquire_or_renew(s, ctx, effects);
}

void KubernetesLease::finish_attempt(State& s, const Context& ctx, bool succeeded,
                                     Effects& effects) {
    Memory& m = s.memory;
    m.step = Step::none;
    effects.cancel_timer(Timer::request);
    if (!succeeded) {
        if (m.phase == Phase::acquiring) {
            effects.set_timer(Timer::retry, TimerSpec::between(ctx.options.jittered()));
        }
        // A leader that failed to renew needs no new timer, because its next retry is already
        // scheduled.
        return;
    }
    m.acts = true;
    m.epoch = m.observed.leader_transitions;
    if (m.phase == Phase::acquiring) {
        effects.note(
            "[acquires_lease] acquires the lease after {transitions} transitions and becomes "
            "leader",
            m.epoch);
        m.phase = Phase::renewing;
        return renew(s, ctx, effects);
    }
    m.in_loop = false;
    effects.cancel_timer(Timer::deadline);
    effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_period));
}

// Starts a renewal. The leader tries immediately and then once per `retry_period`, until an attempt
// succeeds or the renew deadline passes.
void KubernetesLease::renew(State& s, const Context& ctx, Effects& effects) {
    s.memory.in_loop = true;
    effects.set_timer(Timer::deadline, TimerSpec::fixed(ctx.options.renew_deadline));
    effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_period));
    try_acquire_or_renew(s, ctx, effects);
}

// Stops the member's election loop. There are two reasons for a stop:
//  - If `cancelled` is true, the program asked for it. The member stops acting as leader
//    immediately.
//  - Otherwise the member has missed its renew deadline. As in client-go, it keeps acting as leader
//    until any attempt to release the lease has ended.
void KubernetesLease::stop(State& s, const Context& ctx, bool cancelled, Effects& effects) {
    Memory& m = s.memory;
    m.in_loop = false;
    m.step = Step::none;
    for (const Timer timer : {Timer::retry, Timer::deadline, Timer::request}) {
        effects.cancel_timer(timer);
    }
    const bool led = m.phase == Phase::renewing;
    m.acts = m.acts && !cancelled;
    if (!led || !ctx.options.release_on_cancel || !is_leader(s, ctx)) {
        return finish_stopping(s, ctx, cancelled, effects);
    }
    m.phase = Phase::releasing;
    update(s, ctx, Step::release,
           {.holder = no_node,
            .process = 0,
            .lease_duration_seconds = 1,
            .acquire_time = ctx.wall_clock(),
            .renew_time = ctx.wall_clock(),
            .leader_transitions = m.observed.leader_transitions},
           effects);
}

void KubernetesLease::finish_stopping(State& s, const Context& ctx, bool cancelled,
                                      Effects& effects) {
    s.memory.acts = false;
    s.memory.step = Step::none;
    effects.cancel_timer(Timer::request);
    if (cancelled) {
        s.memory.phase = Phase::stopped;
    } else {
        run(s, ctx, effects);
    }
}

// --- the API server ------------------------------------------------------------------------------

void KubernetesLease::on(State& s, const Context&, NodeId from, const Get& m, Effects& effects) {
    effects.send(from, GetReply{m.request, s.disk.exists, s.disk.resource_version, s.disk.record});
}

void KubernetesLease::on(State& s, const Context&, NodeId from, const Create& m, Effects& effects) {
    store(s, from, m.request, !s.disk.exists, m.record, effects);
}

void KubernetesLease::on(State& s, const Context&, NodeId from, const Update& m, Effects& effects) {
    store(s, from, m.request, s.disk.exists && m.resource_version == s.disk.resource_version,
          m.record, effects);
}

void KubernetesLease::store(State& s, NodeId from, std::int64_t request, bool allowed,
                            const Record& record, Effects& effects) {
    if (allowed) {
        s.disk.exists = true;
        s.disk.record = record;
        ++s.disk.resource_version;
        effects.persist();
    } else {
        effects.note(
            "[rejects_conflicting_write] rejects the write from node {client:node} because the "
            "record has changed since it was read",
            from);
    }
    effects.send(from, UpdateReply{request, allowed, s.disk.resource_version});
}

// --- what the simulator and the model checker call -----------------------------------------------

void KubernetesLease::on_start(State& s, const Context& ctx, Effects& effects) {
    const NodeId first = ctx.initial_leader;
    if (is_server(ctx)) {
        if (first != no_node) {
            s.disk.exists = true;
            s.disk.resource_version = 1;
            s.disk.record = own_record(ctx, 1, ctx.wall_clock());
            s.disk.record.holder = first;
            effects.persist();
        }
        return;
    }
    s.disk.process = 1;
    effects.persist();
    // The initial leader starts as if it had just created the lease record.
    if (first == ctx.self) {
        s.memory.phase = Phase::renewing;
        s.memory.acts = true;
        s.memory.resource_version = 1;
        set_observed(s, ctx, own_record(ctx, 1, ctx.wall_clock()));
        effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_period));
    } else {
        run(s, ctx, effects);
    }
}

void KubernetesLease::on_restart(State& s, const Context& ctx, Effects& effects) {
    if (!is_server(ctx)) {
        // In Kubernetes, a restarted process gets a new random identity. Here it gets a new
        // `process` number instead. The number is at least the current time in milliseconds, so
        // that it is unique even if the disk was lost.
        s.disk.process = std::max(s.disk.process + 1, ctx.clock.ns / ms(1).ns);
        // Skip the request numbers that the member may have used before the crash, so that it
        // ignores late replies to those requests.
        s.memory.request = s.disk.process * 1'000'000;
        effects.persist();
        run(s, ctx, effects);
    }
}

void KubernetesLease::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    Memory& m = s.memory;
    switch (timer) {
        case Timer::retry:
            if (m.phase == Phase::acquiring) {
                try_acquire_or_renew(s, ctx, effects);
            } else if (m.phase == Phase::stopped) {
                m = {};
                on_restart(s, ctx, effects);
            } else if (m.phase == Phase::renewing && !m.in_loop) {
                renew(s, ctx, effects);
            } else if (m.phase == Phase::renewing) {
                // Like client-go's PollImmediateUntil, the leader skips a retry if its previous
                // attempt is still in progress.
                effects.set_timer(Timer::retry, TimerSpec::fixed(ctx.options.retry_period));
                if (m.step == Step::none) {
                    try_acquire_or_renew(s, ctx, effects);
                }
            }
            return;
        case Timer::deadline:
            if (ctx.options.mutations.has(KubernetesMutation::no_stop_callback)) {
                return;
            }
            effects.note(
                "[misses_renew_deadline] has not renewed its lease by the renew deadline, so it "
                "steps down");
            return stop(s, ctx, false, effects);
        case Timer::request:
            effects.note("[api_server_times_out] gets no answer from the API server");
            if (m.step == Step::fast_update) {
                return get(s, ctx, effects);
            }
            if (m.step == Step::release) {
                return finish_stopping(s, ctx, !m.acts, effects);
            }
            return finish_attempt(s, ctx, false, effects);
    }
}

void KubernetesLease::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                                 Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

void KubernetesLease::on_command(State& s, const Context& ctx, const Command& command,
                                 Effects& effects) {
    if (std::holds_alternative<DeleteLease>(command)) {
        if (is_server(ctx) && s.disk.exists) {
            effects.note("[deletes_lease] deletes the lease, including its count of transitions");
            effects.expect_leader_change();
            s.disk.exists = false;
            s.disk.record = {};
            ++s.disk.resource_version;
            effects.persist();
        }
    } else if (is_server(ctx)) {
        effects.note("[has_no_elector] is not running an elector");
    } else if (std::holds_alternative<Run>(command)) {
        // The Run command restarts a cancelled election loop immediately, even if the loop's
        // request to release the lease is still unanswered.
        if (s.memory.phase == Phase::stopped ||
            (s.memory.phase == Phase::releasing && !s.memory.acts)) {
            effects.expect_leader_change();
            run(s, ctx, effects);
        }
    } else if (s.memory.phase == Phase::releasing) {
        // Cancel arrived while the member was already releasing the lease. Clear `acts`, so that
        // the election loop does not restart after the release.
        s.memory.acts = false;
    } else if (s.memory.phase != Phase::stopped) {
        effects.note("[cancels_elector] has done its work and cancels its elector");
        effects.expect_leader_change();
        stop(s, ctx, true, effects);
        if (std::holds_alternative<Resign>(command)) {
            // By then the release has ended, and every other member has had its turn.
            const Duration turn = std::max(ctx.options.request_timeout, ctx.options.jittered().max);
            effects.set_timer(Timer::retry, TimerSpec::fixed(turn + ctx.options.retry_period));
        }
    }
}

View KubernetesLease::view(const State& s, const Context& ctx) {
    if (is_server(ctx)) {
        return {Role::service, s.disk.record.holder, s.disk.record.leader_transitions};
    }
    if (s.memory.acts) {
        return {Role::leader, ctx.self, s.memory.epoch};
    }
    const Record& known = s.memory.observed;
    const bool other = known.holder != ctx.self;
    return {Role::follower, other ? known.holder : no_node, known.leader_transitions};
}

EL_SMALL ElectionState KubernetesLease::election_state(const State& s, const Options& options,
                                                       NodeId) {
    if (s.disk.exists) {
        return {
            .claim = "lease", .queue = {s.disk.record.holder}, .session = s.disk.record.process};
    }
    return {.claim = "lease", .session = options.stable_identity ? 0 : s.disk.process};
}

// --- options and metadata ------------------------------------------------------------------------

EL_SMALL void KubernetesOptions::derive(const Value& given) {
    const auto at_most = [&](std::string_view name, Duration& option, std::int64_t ns) {
        // `validate` must blame the time that was given as 0, and not one that follows it.
        if (ns > 0) {
            unless_given(given, name, option, std::min(option, Duration{ns}));
        }
    };
    if (!mutations.has(KubernetesMutation::retry_longer_than_ttl)) {
        at_most("renew_deadline_ms", renew_deadline, lease_duration.ns * 2 / 3);
    }
    at_most("retry_period_ms", retry_period, renew_deadline.ns / 5);
    at_most("request_timeout_ms", request_timeout, renew_deadline.ns / 2);
}

void KubernetesOptions::validate(NodeId) const {
    const auto above = [](const char* name, Duration value, Duration bound, const std::string& of) {
        if (value <= bound) {
            invalid(name, show(value.to_ms()), "must be above " + of);
        }
    };
    above("retry_period_ms", retry_period, {}, "0");
    above("request_timeout_ms", request_timeout, {}, "0");
    if (jitter_percent < 0 || jitter_percent > 10'000) {
        invalid("jitter_percent", std::to_string(jitter_percent), "must be from 0 to 10000");
    }
    if (lease_duration < seconds(1)) {
        invalid("lease_duration_ms", show(lease_duration.to_ms()), "must be at least 1000");
    }
    if (!mutations.has(KubernetesMutation::retry_longer_than_ttl)) {
        above("lease_duration_ms", lease_duration, renew_deadline,
              "renew_deadline_ms, " + show(renew_deadline.to_ms()));
    }
    const Duration tries{retry_period.ns / 100 * jitter_percent};
    above("renew_deadline_ms", renew_deadline, tries,
          "retry_period_ms times jitter_percent, " + show(tries.to_ms()));
}

About KubernetesLease::about() {
    return {
        .name = "kubernetes_lease",
        .title = "Kubernetes' leader election (client-go)",
        .source = "kubernetes/client-go, tools/leaderelection, as of Kubernetes 1.31",
        .assumptions = "the API server keeps the lease; clock rates and latency bounded; no pauses",
        .cost = "2 messages per elector and RetryPeriod, 4 for an election",
        .weaknesses =
            "does not fence; a leader keeps acting until RenewDeadline even if it sees another "
            "leader",
        .clock = "monotonic",
        .epochs = true,
        .uses_tcp = true,
        .workload = true,
        .family = "kubernetes",
        .summary = "The leader's name is stored in one record. The leader must renew it in time."};
}

EL_SMALL Facts KubernetesLease::facts(const Options& options, NodeId) {
    return {
        .usual_leader = UsualLeader::any,
        .heartbeat_interval = options.retry_period,
        .time_scale = options.lease_duration,
        .election_time = capped_product(options.retry_period, 2 + options.jitter_percent / 100) +
                         options.request_timeout,
        .resign_command = "Resign",
        .members_talk = false,
        .timers_drift = true,
        .reply_timeout = {options.request_timeout, "request_timeout_ms"},
        // The others must also see a renewal, and its time stamp has only whole seconds.
        .deadlines = {
            .renewal = options.retry_period + options.renew_deadline,
            .request = std::min(
                {options.request_timeout, options.renew_deadline,
                 Duration{std::max<std::int64_t>(
                     1, (options.lease_duration - options.retry_period - seconds(1)).ns / 3)}})}};
}

// --- invariants ----------------------------------------------------------------------------------

constexpr std::array<Invariant<KubernetesLease>, 1> KubernetesLease::invariants() {
    return {{{"resource_version_rises", [](const Observable<KubernetesLease>& before,
                                           const Observable<KubernetesLease>& after) {
                  return after.disk.resource_version >= before.disk.resource_version &&
                         (after.disk.resource_version != before.disk.resource_version ||
                          after.disk.record == before.disk.record);
              }}}};
}

EL_PROTOCOL(kubernetes_lease, KubernetesLease)

}  // namespace electionlab
