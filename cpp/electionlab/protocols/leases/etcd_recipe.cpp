// The rules of etcd's election, with the numbers that they have in docs/protocols/etcd_recipe.md.
// The messages, the state and the options are in etcd_recipe.h.
#include "electionlab/protocols/leases/etcd_recipe.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

namespace {

constexpr std::string_view prefix = "leader/";
// The ids of a member's two etcd watches. `predecessor_watch` reports the deletion of the key that
// was created just before the member's own key. `leader_watch` reports a change of leader.
constexpr std::int64_t predecessor_watch = 1, leader_watch = 2;
using Step = EtcdRecipe::Step;

NodeId service(const EtcdRecipe::Context& ctx) { return ctx.members + 1; }
bool is_service(const EtcdRecipe::Context& ctx) { return ctx.self == service(ctx); }
bool leads(const EtcdRecipe::Member& m) {
    return m.step == Step::leading || m.step == Step::proclaiming;
}

// Returns a request number that this node has never used, not even before a restart.
std::int64_t next_request(EtcdRecipe::State& s) {
    return s.disk.process * (std::int64_t{1} << 32) + ++s.memory.member.requests;
}

}  // namespace

// --- rule 1: a member's session ------------------------------------------------------------------

void EtcdRecipe::on(State& s, const Context& ctx, NodeId, const kv::LeaseGrantReply& m,
                    Effects& fx) {
    if (s.memory.member.step != Step::granting || m.request != s.memory.member.campaign) {
        // The reply is stale. The lease that it grants is never renewed, so it will simply expire.
        return;
    }
    const Instant from = ctx.options.count_from == CountFrom::sending ? m.sent_at : ctx.clock;
    begin_session(s, ctx, m.lease, from, fx);
    campaign(s, ctx, Step::putting, fx);
}

void EtcdRecipe::on(State& s, const Context& ctx, NodeId, const kv::LeaseKeepAliveReply& m,
                    Effects& fx) {
    Member& member = s.memory.member;
    if (m.lease != member.lease || m.lease == kv::no_lease) {
        return;
    }
    if (m.ttl.ns == 0) {
        fx.note("[learns_lease_expired] learns that its lease has expired");
        return lose_session(s, ctx, fx);
    }
    const Instant from = ctx.options.count_from == CountFrom::sending ? m.sent_at : ctx.clock;
    member.deadline = std::max(member.deadline, from + m.ttl);
    member.next_keep_alive = ctx.clock + Duration{m.ttl.ns / 3};
    set_session_timers(s, ctx, fx);
}

void EtcdRecipe::begin_session(State& s, const Context& ctx, kv::LeaseId lease, Instant from,
                               Effects& effects) {
    Member& m = s.memory.member;
    m.lease = lease;
    m.session_from = ctx.clock;
    m.next_keep_alive = ctx.clock;
    m.deadline = from + ctx.options.session_ttl;
    set_session_timers(s, ctx, effects);
}

// Sets the timers for the next keep-alive and for the end of the session. etcd's client checks both
// times by polling, so each timer is rounded up to the next poll. The session ends at the first
// poll strictly after the session's deadline.
void EtcdRecipe::set_session_timers(State& s, const Context& ctx, Effects& effects) {
    const Member& m = s.memory.member;
    const auto wait = [&](Duration poll, Instant at) {
        return TimerSpec::fixed(
            std::max(Duration{}, kv::poll_at_or_after(m.session_from, poll, at) - ctx.clock));
    };
    effects.set_timer(Timer::keep_alive, wait(ctx.options.keep_alive_poll, m.next_keep_alive));
    effects.set_timer(Timer::deadline,
                      wait(ctx.options.deadline_poll,
                           m.deadline + nanoseconds(ctx.options.deadline_poll.ns > 0 ? 1 : 0)));
}

void EtcdRecipe::lose_session(State& s, const Context& ctx, Effects& effects) {
    cancel_campaign(s, effects);
    s.memory.member.lease = kv::no_lease;
    effects.cancel_timer(Timer::keep_alive);
    effects.cancel_timer(Timer::deadline);
    if (s.memory.member.step == Step::out || s.memory.member.step == Step::resigning) {
        s.memory.member.step = Step::out;
    } else {
        campaign(s, ctx, Step::granting, effects);
    }
}

// --- rules 2 and 3: a member's campaign ----------------------------------------------------------

std::string EtcdRecipe::key_of(kv::LeaseId lease) {
    constexpr char digits[] = "0123456789abcdef";
    std::string hex;
    for (kv::LeaseId left = lease; left > 0; left /= 16) {
        hex.insert(hex.begin(), digits[left % 16]);
    }
    return std::string(prefix) + hex;
}

// Moves the member's election campaign to `step` and sends that step's request to etcd.
void EtcdRecipe::campaign(State& s, const Context& ctx, Step step, Effects& effects) {
    Member& m = s.memory.member;
    m.step = step;
    m.campaign = next_request(s);
    send_request(s, ctx, effects);
}

// Sends the request of the current step, and sets a timer to retry it. A retry stands in for TCP,
// which discards no answer. So it keeps the request's number, and a slow answer still counts.
void EtcdRecipe::send_request(const State& s, const Context& ctx, Effects& effects) {
    const Member& m = s.memory.member;
    effects.set_timer(Timer::campaign,
                      TimerSpec::fixed(m.step == Step::waiting ? ctx.options.watch_check
                                                               : ctx.options.retry_interval));
    switch (m.step) {
        case Step::granting:
            effects.send(service(ctx),
                         kv::LeaseGrant{m.campaign, ctx.options.session_ttl, ctx.clock});
            return;
        case Step::putting:
            effects.send(service(ctx),
                         kv::Txn{m.campaign, key_of(m.lease), 0, kv::Then::put, ctx.self, m.lease});
            return;
        case Step::looking:
            effects.send(service(ctx), kv::Range{m.campaign, std::string(prefix),
                                                 kv::Order::last_created, m.revision - 1, 1});
            return;
        case Step::waiting:
            effects.send(service(ctx), kv::WatchCreate{m.campaign, predecessor_watch, m.waits_for,
                                                       false, m.waits_from});
            return;
        case Step::proclaiming:
            effects.send(service(ctx), kv::Txn{m.campaign, key_of(m.lease), m.revision,
                                               kv::Then::put, ctx.self, m.lease});
            return;
        case Step::resigning:
        case Step::returning:
            effects.send(service(ctx), kv::Txn{m.campaign, key_of(m.lease), m.revision,
                                               kv::Then::erase, no_node, kv::no_lease});
            return;
        case Step::out:
        case Step::leading:
            effects.cancel_timer(Timer::campaign);
            return;
    }
}

void EtcdRecipe::on(State& s, const Context& ctx, NodeId, const kv::TxnReply& m, Effects& fx) {
    Member& member = s.memory.member;
    if (m.request != member.campaign) {
        return;
    }
    if (m.lease_not_found) {
        fx.note("[learns_lease_expired] learns that its lease has expired");
        lose_session(s, ctx, fx);
    } else if (member.step == Step::putting) {
        member.revision = m.succeeded ? m.revision : m.kv ? m.kv->create_revision : 0;
        campaign(s, ctx, Step::looking, fx);
    } else if (member.step == Step::proclaiming && m.succeeded) {
        campaign(s, ctx, Step::leading, fx);
    } else if (member.step == Step::proclaiming) {
        // The write failed because the member's key is gone. etcd reports this as
        // ErrElectionNotLeader.
        fx.note("[learns_key_gone] learns that its key is gone, so it does not lead");
        lose_session(s, ctx, fx);
    } else if (member.step == Step::resigning) {
        campaign(s, ctx, Step::out, fx);
    } else if (member.step == Step::returning) {
        campaign(s, ctx, Step::putting, fx);
    }
}

void EtcdRecipe::on(State& s, const Context& ctx, NodeId, const kv::RangeReply& m, Effects& fx) {
    Member& member = s.memory.member;
    if (m.request == member.observe) {
        member.observe = 0;
        if (m.kvs.empty()) {
            // There is no leader, so watch the election's key prefix to learn when the first key is
            // created.
            member.leader = no_node;
            member.leader_revision = 0;
            member.observed = std::string(prefix);
            member.observed_from = m.revision;
        } else {
            member.leader = m.kvs[0].value;
            member.leader_revision = m.kvs[0].create_revision;
            member.observed = m.kvs[0].key;
            member.observed_from = m.revision + 1;
        }
        observe(s, ctx, fx);
    } else if (member.step == Step::looking && m.request == member.campaign) {
        if (m.kvs.empty()) {
            fx.note(
                "[leads_with_oldest_key] finds no key older than its own (revision {revision}), so "
                "it becomes leader",
                member.revision);
            campaign(s, ctx, Step::leading, fx);
        } else {
            member.waits_for = m.kvs[0].key;
            member.waits_from = m.revision;
            campaign(s, ctx, Step::waiting, fx);
        }
    }
}

void EtcdRecipe::on(State& s, const Context& ctx, NodeId, const kv::WatchReply& m, Effects& fx) {
    Member& member = s.memory.member;
    const auto has = [&](bool deleted) {
        return std::any_of(m.events.begin(), m.events.end(),
                           [&](const kv::KeyEvent& e) { return e.deleted == deleted; });
    };
    const bool gone = m.compacted || has(true), put = m.compacted || has(false);
    if (m.watch == predecessor_watch && member.step == Step::waiting && m.key == member.waits_for &&
        gone) {
        campaign(s, ctx, Step::looking, fx);
    } else if (m.watch == leader_watch && member.observe == 0 && m.key == member.observed &&
               (m.key == prefix ? put : gone)) {
        // The leader has changed. The owner of the oldest key leads, so read the oldest key again.
        member.observed.clear();
        observe(s, ctx, fx);
    }
}

void EtcdRecipe::cancel_campaign(State& s, Effects& effects) {
    effects.cancel_timer(Timer::campaign);
    s.memory.member.campaign = 0;
    s.memory.member.waits_for.clear();
}

// --- rule 4: resigning and the other commands ----------------------------------------------------

void EtcdRecipe::on_command(State& s, const Context& ctx, const Command& command,
                            Effects& effects) {
    Member& m = s.memory.member;
    if (is_service(ctx)) {
        effects.note("[not_a_contender] does not take part in elections");
    } else if (std::holds_alternative<Campaign>(command)) {
        if (m.step == Step::out) {
            effects.expect_leader_change();
            campaign(s, ctx, m.lease == kv::no_lease ? Step::granting : Step::putting, effects);
        } else if (m.step == Step::resigning) {
            // The member may campaign again only after its old key has been deleted.
            m.step = Step::returning;
        }
    } else if (std::holds_alternative<Proclaim>(command)) {
        if (m.step == Step::leading) {
            campaign(s, ctx, Step::proclaiming, effects);
        }
    } else if (m.step == Step::out || m.step == Step::granting) {
        effects.note("[not_in_election] has not joined an election yet");
    } else if (std::holds_alternative<Resign>(command) ||
               std::holds_alternative<Requeue>(command)) {
        effects.note("[resigns] resigns");
        cancel_campaign(s, effects);
        const bool returns = std::holds_alternative<Requeue>(command);
        campaign(s, ctx, returns ? Step::returning : Step::resigning, effects);
    } else {
        effects.note("[closes_session] closes its session");
        effects.send(service(ctx), kv::LeaseRevoke{next_request(s), m.lease});
        cancel_campaign(s, effects);
        m.step = Step::out;
        m.lease = kv::no_lease;
        effects.cancel_timer(Timer::keep_alive);
        effects.cancel_timer(Timer::deadline);
    }
}

// --- rule 5: observing the leader ----------------------------------------------------------------

// Keeps track of the leader. If the member has no watch yet, it asks etcd for the oldest key,
// because the leader owns that key. Otherwise the member registers its watch again, in case the
// watch was lost.
void EtcdRecipe::observe(State& s, const Context& ctx, Effects& effects) {
    Member& m = s.memory.member;
    if (m.observed.empty()) {
        if (m.observe == 0) {
            m.observe = next_request(s);
        }
        effects.send(service(ctx),
                     kv::Range{m.observe, std::string(prefix), kv::Order::first_created, 0, 1});
        effects.set_timer(Timer::observe, TimerSpec::fixed(ctx.options.retry_interval));
    } else {
        effects.send(service(ctx), kv::WatchCreate{next_request(s), leader_watch, m.observed,
                                                   m.observed == prefix, m.observed_from});
        effects.set_timer(Timer::observe, TimerSpec::fixed(ctx.options.watch_check));
    }
}

// --- the service ---------------------------------------------------------------------------------

void EtcdRecipe::on(State& s, const Context& ctx, NodeId from, const kv::LeaseGrant& m,
                    Effects& fx) {
    kv::Connection& client = s.memory.service.connection(from);
    if (client.accept(m.request)) {
        const kv::LeaseId lease = s.disk.store.grant(m.ttl);
        s.memory.service.renew(lease, ctx.clock + m.ttl);
        fx.note("[grants_session_lease] grants node {client:node} lease {lease}", from, lease);
        fx.persist();
        set_expiry(s, ctx, fx);
        client.grant = {m.request, lease, m.ttl, m.sent_at};
    }
    if (client.grant && client.grant->request == m.request) {
        fx.send(from, *client.grant);
    }
}

// Renews a lease. If the lease has already expired, the service replies that the lease does not
// exist, even if it has not deleted the lease yet. Real etcd gives the same reply, but first waits
// for the deletion.
void EtcdRecipe::on(State& s, const Context& ctx, NodeId from, const kv::LeaseKeepAlive& m,
                    Effects& fx) {
    const kv::GrantedLease* lease = s.disk.store.find_lease(m.lease);
    const auto over = s.memory.service.expired(ctx.clock);
    if (lease == nullptr || std::find(over.begin(), over.end(), m.lease) != over.end()) {
        fx.send(from, kv::LeaseKeepAliveReply{m.lease, m.sent_at, {}});
        return;
    }
    s.memory.service.renew(m.lease, ctx.clock + lease->ttl);
    set_expiry(s, ctx, fx);
    fx.send(from, kv::LeaseKeepAliveReply{m.lease, m.sent_at, lease->ttl});
}

void EtcdRecipe::on(State& s, const Context& ctx, NodeId from, const kv::LeaseRevoke& m,
                    Effects& fx) {
    if (s.memory.service.connection(from).accept(m.request) && s.disk.store.revoke(m.lease)) {
        s.memory.service.drop(m.lease);
        set_expiry(s, ctx, fx);
        persist_and_notify(s, fx);
    }
}

void EtcdRecipe::on(State& s, const Context&, NodeId from, const kv::Range& m, Effects& fx) {
    fx.send(from, kv::RangeReply{m.request, s.disk.store.revision, s.disk.store.range(m)});
}

void EtcdRecipe::on(State& s, const Context&, NodeId from, const kv::Txn& m, Effects& fx) {
    kv::Connection& client = s.memory.service.connection(from);
    if (client.accept(m.request)) {
        client.txn = s.disk.store.commit(m);
        if (client.txn->succeeded) {
            persist_and_notify(s, fx);
        }
    }
    if (client.txn && client.txn->request == m.request) {
        fx.send(from, *client.txn);
    }
}

void EtcdRecipe::on(State& s, const Context&, NodeId from, const kv::WatchCreate& m, Effects& fx) {
    s.memory.service.watch(s.disk.store, from, m, fx);
}

void EtcdRecipe::on(State& s, const Context&, NodeId from, const kv::WatchCancel& m, Effects&) {
    s.memory.service.cancel(from, m.watch);
}

void EtcdRecipe::expire_leases(State& s, const Context& ctx, Effects& effects) {
    for (const kv::LeaseId lease : s.memory.service.expired(ctx.clock)) {
        effects.note(
            "[deletes_expired_keys] finds that lease {lease} has expired, so it deletes the "
            "lease's keys",
            lease);
        s.disk.store.revoke(lease);
        s.memory.service.drop(lease);
    }
    set_expiry(s, ctx, effects);
    persist_and_notify(s, effects);
}

void EtcdRecipe::set_expiry(const State& s, const Context& ctx, Effects& effects) {
    const Instant at = s.memory.service.next_poll(ctx.options.server_poll);
    if (at == Instant::never()) {
        effects.cancel_timer(Timer::expiry);
    } else {
        effects.set_timer(Timer::expiry, TimerSpec::fixed(std::max(Duration{}, at - ctx.clock)));
    }
}

void EtcdRecipe::persist_and_notify(State& s, Effects& effects) {
    effects.persist();
    s.memory.service.notify(s.disk.store, effects);
}

// --- what the simulator and the model checker call -----------------------------------------------

void EtcdRecipe::on_start(State& s, const Context& ctx, Effects& effects) {
    if (is_service(ctx)) {
        s.memory.service.started = ctx.clock;
        // Create the initial leader's lease and key, as if that leader had just won an election.
        if (ctx.initial_leader != no_node) {
            const Duration ttl = ctx.options.session_ttl;
            const kv::LeaseId lease = s.disk.store.grant(ttl);
            s.memory.service.renew(lease, ctx.clock + ttl);
            (void)s.disk.store.commit(
                {0, key_of(lease), 0, kv::Then::put, ctx.initial_leader, lease});
            effects.persist();
            set_expiry(s, ctx, effects);
        }
        return;
    }
    s.disk.process = 1;
    effects.persist();
    if (ctx.initial_leader == ctx.self) {
        s.memory.member.step = Step::leading;
        s.memory.member.revision = 2;
        begin_session(s, ctx, 1, ctx.clock, effects);
    } else {
        campaign(s, ctx, Step::granting, effects);
    }
    observe(s, ctx, effects);
}

void EtcdRecipe::on_restart(State& s, const Context& ctx, Effects& effects) {
    if (is_service(ctx)) {
        effects.note("[renews_all_leases] has restarted, so it renews all leases");
        s.memory.service.started = ctx.clock;
        s.memory.service.promote(s.disk.store, ctx.clock, ctx.options.promote_extend);
        set_expiry(s, ctx, effects);
        return;
    }
    // Increase `process` at every restart. It forms the high bits of each request number, so
    // request numbers stay unique. A lost disk would reset `process`, so use the current time in
    // milliseconds as a minimum.
    s.disk.process = std::max(s.disk.process + 1, ctx.clock.ns / ms(1).ns);
    effects.persist();
    campaign(s, ctx, Step::granting, effects);
    observe(s, ctx, effects);
}

void EtcdRecipe::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    Member& m = s.memory.member;
    switch (timer) {
        case Timer::expiry:
            return expire_leases(s, ctx, effects);
        case Timer::keep_alive:
            // The member resends the keep-alive at every poll interval until the service answers.
            effects.send(service(ctx), kv::LeaseKeepAlive{m.lease, ctx.clock});
            effects.set_timer(Timer::keep_alive, TimerSpec::fixed(ctx.options.keep_alive_poll));
            return;
        case Timer::deadline:
            effects.note(
                "[session_times_out] has had no reply about its lease for a whole TTL, so its "
                "session ends");
            return lose_session(s, ctx, effects);
        case Timer::campaign:
            // The member resends its unanswered request, or registers its watch again.
            return send_request(s, ctx, effects);
        case Timer::observe:
            return observe(s, ctx, effects);
    }
}

void EtcdRecipe::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                            Effects& effects) {
    std::visit(
        [&]<class M>(const M& m) {
            constexpr bool is_request =
                std::same_as<M, kv::LeaseGrant> || std::same_as<M, kv::LeaseKeepAlive> ||
                std::same_as<M, kv::LeaseRevoke> || std::same_as<M, kv::Range> ||
                std::same_as<M, kv::Txn> || std::same_as<M, kv::WatchCreate> ||
                std::same_as<M, kv::WatchCancel>;
            // Only the etcd service handles requests, and only members handle replies. A script can
            // inject a message for the wrong kind of node, and that node ignores the message.
            if (is_request == is_service(ctx)) {
                on(s, ctx, from, m, effects);
            }
        },
        message);
}

View EtcdRecipe::view(const State& s, const Context& ctx) {
    if (is_service(ctx)) {
        return {Role::service, no_node, s.disk.store.revision};
    }
    const Member& m = s.memory.member;
    if (leads(m)) {
        return {Role::leader, ctx.self, m.revision};
    }
    return {Role::follower, m.leader == ctx.self ? no_node : m.leader, m.leader_revision};
}

EL_SMALL ElectionState EtcdRecipe::election_state(const State& s, const Options&, NodeId) {
    std::map<std::int64_t, const kv::KeyValue*> by_age;
    for (const auto& key : s.disk.store.keys) {
        by_age[key.create_revision] = &key;
    }
    const Member& m = s.memory.member;
    ElectionState state{.barred = m.step == Step::out ? "has left the election" : "",
                        .claim = "key",
                        .is_queued = m.revision != 0,
                        .session = by_age.empty() ? m.lease : by_age.begin()->second->lease};
    for (const auto& entry : by_age) {
        state.queue.push_back(entry.second->value);
    }
    return state;
}

// --- options and metadata ------------------------------------------------------------------------

void EtcdOptions::validate(NodeId) const {
    if (session_ttl < seconds(1) || session_ttl.ns % seconds(1).ns != 0) {
        invalid("session_ttl_ms", show(session_ttl.to_ms()),
                "must be a whole number of seconds, at least 1000");
    }
    const auto above_0 = [](const char* name, Duration value) {
        if (value.ns <= 0) {
            invalid(name, show(value.to_ms()), "must be above 0");
        }
    };
    above_0("keep_alive_poll_ms", keep_alive_poll);
    above_0("retry_interval_ms", retry_interval);
    above_0("watch_check_ms", watch_check);
    const auto not_negative = [](const char* name, Duration value) {
        if (value.ns < 0) {
            invalid(name, show(value.to_ms()), "must be 0 or more");
        }
    };
    not_negative("deadline_poll_ms", deadline_poll);
    not_negative("server_poll_ms", server_poll);
    not_negative("promote_extend_ms", promote_extend);
}

About EtcdRecipe::about() {
    return {
        .name = "etcd_recipe",
        .title = "etcd's election (clientv3/concurrency)",
        .source = "etcd 3.5, client/v3/concurrency: election.go, key.go, session.go",
        .assumptions = "the service keeps its disk; no assumption guarantees one leader at a time",
        .cost = "6 messages and a watch to join; a crash wakes only the next in line",
        .weaknesses =
            "two leaders for a second, because clients time a session from the reply and poll for "
            "its end",
        .clock = "monotonic",
        .epochs = true,
        .uses_tcp = true,
        .workload = true,
        .summary = "Each node writes a key with a lease. The oldest key leads."};
}

EL_SMALL Facts EtcdRecipe::facts(const Options& options, NodeId) {
    return {
        .usual_leader = UsualLeader::any,
        .heartbeat_interval = {options.session_ttl.ns / 3},
        .time_scale = options.session_ttl,
        .election_time = options.server_poll + options.deadline_poll + options.promote_extend +
                         options.retry_interval + options.watch_check,
        .resign_command = "Requeue",
        .members_talk = false,
        .timers_drift = true,
        // A keep-alive leaves a third of the TTL and up to a poll after the last reply.
        .reply_timeout = {{options.session_ttl.ns / 3 * 2 - options.keep_alive_poll.ns},
                          "session_ttl_ms"},
        // Two round trips, a third of the TTL and a poll lie between two keep-alives.
        .deadlines = {.request = {options.session_ttl.ns / 3 - options.keep_alive_poll.ns / 2}}};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<EtcdRecipe>, 1> EtcdRecipe::invariants() {
    return {{{"revision_never_falls",
              [](const Observable<EtcdRecipe>& before, const Observable<EtcdRecipe>& after) {
                  return after.disk.store.revision >= before.disk.store.revision;
              }}}};
}

std::vector<Property<EtcdRecipe>> EtcdRecipe::properties() {
    return {
        {"keys_are_tied_to_leases", [](const AllNodes<EtcdRecipe>& nodes) {
             if (!nodes.observable_changed(nodes.actors())) {
                 return true;
             }
             const kv::Store& store = nodes.state(nodes.actors()).disk.store;
             return std::all_of(store.keys.begin(), store.keys.end(), [&](const kv::KeyValue& kv) {
                 return store.find_lease(kv.lease) != nullptr &&
                        kv.create_revision <= kv.mod_revision && kv.mod_revision <= store.revision;
             });
         }}};
}

EL_PROTOCOL(etcd_recipe, EtcdRecipe)

}  // namespace electionlab
