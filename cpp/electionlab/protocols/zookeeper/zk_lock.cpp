// The rules of the election with one lock znode, with the numbers that they have in
// docs/protocols/zk_lock.md. The messages, the state and the options are in zk_lock.h.
#include "electionlab/protocols/zookeeper/zk_lock.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

using namespace coordination;

namespace {

const std::string epoch_znode = "/controller_epoch";
const std::string breadcrumb = "/ActiveBreadCrumb";

const std::string& lock_of(LockFlavour flavour) {
    static const std::string names[] = {"/controller", "/ActiveStandbyElectorLock"};
    return names[flavour == LockFlavour::kafka ? 0 : 1];
}

std::int64_t integer_in(std::string_view digits) {
    std::int64_t value = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), value);
    return value;
}
NodeId node_in(std::string_view data) { return static_cast<NodeId>(integer_in(data)); }

// Returns the data to store in the lock znode. Kafka stores the holder and the epoch, such as "3 7"
// for node 3 in epoch 7. Hadoop stores only the holder, because it uses the id of the transaction
// that created the znode as the epoch.
std::string lock_data(LockFlavour flavour, NodeId node, Epoch epoch) {
    const std::string name = std::to_string(node);
    return flavour == LockFlavour::kafka ? name + " " + std::to_string(epoch) : name;
}
Epoch epoch_of(LockFlavour flavour, std::string_view data, Zxid czxid) {
    return flavour == LockFlavour::kafka ? integer_in(data.substr(data.find(' ') + 1)) : czxid;
}

// Returns the first request that a resigning leader sends.
ZkLock::Step first_resign_step(LockFlavour flavour) {
    return flavour != LockFlavour::kafka ? ZkLock::Step::remove_crumb : ZkLock::Step::release;
}

}  // namespace

// --- rules 1 to 3: competing for the lock --------------------------------------------------------

// Sends the next request, if there is one and the previous request has been answered.
void ZkLock::send_next_request(State& s, const Context& ctx, ClientEffects& work) {
    Memory& m = s.memory;
    if (!m.client.idle() || m.next == Step::nothing) {
        return;
    }
    const LockFlavour flavour = ctx.options.flavour;
    const std::string& lock = lock_of(flavour);
    SessionClient client(m.client, ctx.options.sessions, work);
    m.asked = std::exchange(m.next, Step::nothing);
    switch (m.asked) {
        case Step::read_lock:
            client.ask(GetData{{}, lock, true});
            return;
        case Step::read_epoch:
            client.ask(GetData{{}, epoch_znode, false});
            return;
        case Step::take:
            if (flavour == LockFlavour::kafka) {
                const Epoch epoch = m.lock_epoch + 1;
                client.ask(Multi{
                    {},
                    {{OpKind::create, lock, lock_data(flavour, ctx.self, epoch), any_version, true,
                      false},
                     {OpKind::set, epoch_znode, std::to_string(epoch), m.version, false, false}}});
            } else {
                client.ask(Create{.call = {},
                                  .path = lock,
                                  .data = lock_data(flavour, ctx.self, 0),
                                  .ephemeral = true});
            }
            return;
        case Step::read_crumb:
            client.ask(GetData{{}, breadcrumb, false});
            return;
        case Step::write_crumb:
            if (m.version == any_version) {
                client.ask(Create{.call = {},
                                  .path = breadcrumb,
                                  .data = std::to_string(ctx.self),
                                  .ephemeral = false});
            } else {
                client.ask(SetData{{}, breadcrumb, std::to_string(ctx.self), m.version});
            }
            return;
        case Step::remove_crumb:
            client.ask(Delete{{}, breadcrumb, m.version});
            return;
        case Step::release:
            if (flavour == LockFlavour::kafka) {
                client.ask(Delete{{}, lock, any_version});
            } else {
                client.ask(CloseSession{});
            }
            return;
        case Step::nothing:
            return;
    }
}

void ZkLock::on_lock_read(State& s, const Context& ctx, const Reply& r, ClientEffects& work) {
    Memory& m = s.memory;
    const bool kafka = ctx.options.flavour == LockFlavour::kafka;
    if (r.code == Code::no_node) {
        // The lock znode does not exist, so try to take the lock.
        m.is_candidate = true;
        m.acts = m.holds = m.resigns = false;
        m.leader = no_node;
        m.next = kafka ? Step::read_epoch : Step::take;
        return;
    }
    const Epoch epoch = epoch_of(ctx.options.flavour, r.data, r.stat->czxid);
    m.holds = r.stat->ephemeral_owner == m.client.session;
    // The node has resigned but still holds the lock, so it releases the lock now. This happens if
    // the node sent this read before it resigned, or if its request to release the lock was lost.
    if (m.holds && m.resigns) {
        m.next = first_resign_step(ctx.options.flavour);
        return;
    }
    if (!m.holds) {
        m.is_candidate = m.acts = false;
        if (std::exchange(m.resigns, false)) {
            // Another session holds the lock, so this node has nothing to release.
            m.next = Step::nothing;
        }
        // The lock belongs to another session. If the lock znode still names this node, it is left
        // over from an earlier session of this node, so nobody leads.
        m.leader = node_in(r.data) == ctx.self ? no_node : node_in(r.data);
        m.epoch = epoch;
        return;
    }
    m.lock_epoch = epoch;
    if (m.acts) {
        // The node already leads, and it read the lock only to set a watch.
        return;
    }
    if (kafka) {
        become_leader(s, ctx, work);
    } else {
        m.is_candidate = true;
        m.next = Step::read_crumb;
    }
}

void ZkLock::on_reply(State& s, const Context& ctx, const Reply& r, ClientEffects& work,
                      Effects& effects) {
    Memory& m = s.memory;
    const bool kafka = ctx.options.flavour == LockFlavour::kafka;
    const Step answered = std::exchange(m.asked, Step::nothing);
    switch (answered) {
        case Step::read_lock:
            return on_lock_read(s, ctx, r, work);
        case Step::read_epoch:
            m.lock_epoch = integer_in(r.data);
            m.version = r.stat->version;
            m.next = Step::take;
            return;
        case Step::take:
            if (r.code != Code::ok) {
                // Another node took the lock first, so read the lock to learn which node that is.
                m.is_candidate = false;
                m.next = Step::read_lock;
                return;
            }
            m.holds = true;
            if (kafka) {
                m.lock_epoch += 1;
                become_leader(s, ctx, work);
            } else {
                m.lock_epoch = r.stat->czxid;
                m.next = Step::read_crumb;
            }
            return;
        case Step::read_crumb: {
            m.version = r.code == Code::ok ? r.stat->version : any_version;
            const NodeId last = r.code == Code::ok ? node_in(r.data) : no_node;
            // YARN's `fenceOldActive` does nothing.
            if (last == no_node || last == ctx.self || ctx.options.flavour == LockFlavour::yarn) {
                m.next = Step::write_crumb;
                return;
            }
            work.notes.push_back(
                {"[fences_previous_leader] fences node {previous:node}, the previous leader",
                 last});
            m.fencing = last;
            effects.send(last, Fence{m.lock_epoch});
            effects.set_timer(Timer::fence, TimerSpec::fixed(ctx.options.fence_timeout));
            return;
        }
        case Step::write_crumb:
            if (r.code != Code::ok) {
                // The breadcrumb is the znode that names the latest leader, and only the holder of
                // the lock writes it. This node's write failed because another node has changed the
                // breadcrumb, so this node must have lost the lock.
                m.holds = m.is_candidate = false;
                m.next = Step::read_lock;
                return;
            }
            m.version = m.version == any_version ? 0 : m.version + 1;
            become_leader(s, ctx, work);
            return;
        case Step::remove_crumb:
            m.next = Step::release;
            return;
        case Step::release:
            // The lock znode has been deleted, so compete for the lock again. Only the Kafka
            // flavour reaches this case, because Hadoop releases the lock by closing the
            // session.
            m.resigns = m.holds = false;
            m.next = Step::read_lock;
            return;
        case Step::nothing:
            return;
    }
}

void ZkLock::become_leader(State& s, const Context& ctx, ClientEffects& work) {
    Memory& m = s.memory;
    work.notes.push_back({"[leads_with_lock] leads in epoch {epoch}", m.lock_epoch});
    m.acts = true;
    m.is_candidate = false;
    m.leader = ctx.self;
    m.epoch = m.lock_epoch;
    if (!m.client.watches_path(lock_of(ctx.options.flavour))) {
        // Read the lock znode in order to set a watch on it.
        m.next = Step::read_lock;
    }
}

void ZkLock::on_client_event(State& s, const Context& ctx, const ClientEvent& h,
                             ClientEffects& work, Effects& effects) {
    Memory& m = s.memory;
    switch (h.kind) {
        case ClientEvent::Kind::opened:
        // Read the lock znode to learn who holds the lock. This node itself may hold it, if an
        // earlier request succeeded but the reply was lost.
        case ClientEvent::Kind::reconnected:
            effects.cancel_timer(Timer::standby);
            m.next = Step::read_lock;
            return;
        case ClientEvent::Kind::disconnected:
            m.asked = m.next = Step::nothing;
            m.fencing = no_node;
            // `resigns` is deliberately not reset, so that a resignation continues after the node
            // has reconnected.
            m.is_candidate = false;
            effects.cancel_timer(Timer::fence);
            if (m.acts && ctx.options.step_down_on_disconnect) {
                work.notes.push_back(
                    {"[steps_down_disconnected] stops acting as leader because it cannot know "
                     "whether it still leads"});
                m.acts = false;
                m.leader = no_node;
            } else if (m.acts && ctx.options.flavour == LockFlavour::yarn) {
                // This is `enterNeutralMode` of YARN's elector service.
                effects.set_timer(Timer::standby,
                                  TimerSpec::fixed(ctx.options.sessions.session_timeout));
            }
            return;
        case ClientEvent::Kind::expired: {
            effects.cancel_timer(Timer::standby);
            if (m.acts) {
                work.notes.push_back(
                    {"[steps_down_session_expired] stops acting as leader because its session has "
                     "expired"});
            }
            const bool hadoop = ctx.options.flavour != LockFlavour::kafka;
            const bool gave_up = m.asked == Step::release || (hadoop && m.resigns);
            Memory fresh;
            fresh.connection_table = std::move(m.connection_table);
            fresh.client = std::move(m.client);
            fresh.woken = m.woken;
            m = std::move(fresh);
            effects.cancel_timer(Timer::fence);
            if (gave_up) {
                // The node closed its own session in order to release the lock. It waits for
                // `rejoin_delay` before it opens a new session.
                effects.set_timer(Timer::rejoin, TimerSpec::fixed(ctx.options.rejoin_delay));
            } else {
                SessionClient(m.client, ctx.options.sessions, work).open(s.disk.starts);
            }
            return;
        }
        case ClientEvent::Kind::event:
            ++m.woken;
            if (m.resigns) {
                return;
            }
            if (h.event.type == EventType::deleted) {
                m.acts = m.holds = false;
                m.leader = no_node;
                m.is_candidate = true;
            }
            m.next = Step::read_lock;
            return;
        case ClientEvent::Kind::reply:
            return on_reply(s, ctx, h.reply, work, effects);
    }
}

void ZkLock::handle(State& s, const Context& ctx, ClientEffects& work, Effects& effects) {
    const std::vector<ClientEvent> events = std::move(work.events);
    work.events.clear();
    for (const ClientEvent& client_event : events) {
        on_client_event(s, ctx, client_event, work, effects);
    }
    send_next_request(s, ctx, work);
    apply_effects<Timer>(work, service_of(ctx), effects);
}

// --- fencing (hdfs) ------------------------------------------------------------------------------

void ZkLock::on(State& s, const Context&, NodeId from, const Fence& m, Effects& effects) {
    if (s.memory.acts && s.memory.epoch < m.epoch) {
        effects.note("[is_fenced] is fenced because node {holder:node} holds the lock", from);
        s.memory.acts = false;
        s.memory.leader = no_node;
    }
    if (!s.memory.acts) {
        effects.send(from, Fenced{m.epoch});
    }
}

void ZkLock::on(State& s, const Context& ctx, NodeId from, const Fenced& m, Effects& effects) {
    if (s.memory.fencing != from || s.memory.lock_epoch != m.epoch) {
        return;
    }
    s.memory.fencing = no_node;
    s.memory.next = Step::write_crumb;
    effects.cancel_timer(Timer::fence);
    ClientEffects work;
    handle(s, ctx, work, effects);
}

// --- what the simulator and the model checker call -----------------------------------------------

void ZkLock::on_start(State& s, const Context& ctx, Effects& effects) {
    if (ctx.initial_leader == no_node) {
        return on_restart(s, ctx, effects);
    }
    if (ctx.self == service_of(ctx)) {
        return start_service(s, ctx, ctx.initial_leader, effects);
    }
    start_with_a_leader(s, ctx, effects);
}

void ZkLock::on_restart(State& s, const Context& ctx, Effects& effects) {
    if (ctx.self == service_of(ctx)) {
        return start_service(s, ctx, no_node, effects);
    }
    ++s.disk.starts;
    effects.persist();
    ClientEffects work;
    SessionClient(s.memory.client, ctx.options.sessions, work).open(s.disk.starts);
    apply_effects<Timer>(work, service_of(ctx), effects);
}

// Starts the ZooKeeper service. If the run has an initial leader, that leader already holds the
// lock, and all members already watch the lock znode.
void ZkLock::start_service(State& s, const Context& ctx, NodeId leader, Effects& effects) {
    const LockFlavour flavour = ctx.options.flavour;
    const bool warm = leader != no_node;
    if (s.disk.service.znodes.empty()) {
        s.disk.service = flavour == LockFlavour::kafka
                             ? make_database({{epoch_znode, warm ? "1" : "0"}})
                         : warm ? make_database({{breadcrumb, std::to_string(leader)}})
                                : make_database({});
        effects.persist();
    }
    ServiceEffects work;
    Service service(s.disk.service, s.memory.connection_table, ctx.options.sessions, work);
    service.start();
    if (warm) {
        const Watch watch{WatchKind::data, lock_of(flavour)};
        const Op lock{.kind = OpKind::create,
                      .path = lock_of(flavour),
                      .data = lock_data(flavour, leader, 1),
                      .ephemeral = true};
        service.admit(leader, {lock}, {watch});
        for (NodeId node = 1; node <= ctx.members; ++node) {
            if (node != leader) {
                service.admit(node, {}, {watch});
            }
        }
    }
    apply_effects(work, effects);
    effects.set_timer(Timer::tick, ctx.options.sessions.first_tick());
}

void ZkLock::start_with_a_leader(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    s.disk.starts = 1;
    effects.persist();
    // Compute the session id that `start_service` gives this member. (In a run with an initial
    // leader, every member starts with an open session.) A session's id is the number of the
    // transaction that created the session. Transaction 2 creates the leader's session, and
    // transaction 3 creates the lock. Transactions 4, 5 and so on create the other members'
    // sessions, in order of node id.
    const bool leads = ctx.self == ctx.initial_leader;
    const SessionId session =
        leads ? 2 : 3 + (ctx.self < ctx.initial_leader ? ctx.self : ctx.self - 1);
    ClientEffects work;
    SessionClient(m.client, ctx.options.sessions, work)
        .admitted(session, 1, 2 + ctx.members, {{WatchKind::data, lock_of(ctx.options.flavour)}});
    apply_effects<Timer>(work, service_of(ctx), effects);
    m.acts = m.holds = leads;
    m.leader = ctx.initial_leader;
    m.epoch = ctx.options.flavour == LockFlavour::kafka ? 1 : 3;
    m.lock_epoch = leads ? m.epoch : 0;
}

void ZkLock::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    if (timer == Timer::tick) {
        ServiceEffects work;
        Service service(s.disk.service, s.memory.connection_table, ctx.options.sessions, work);
        effects.set_timer(Timer::tick, service.tick());
        apply_effects(work, effects);
        return;
    }
    Memory& m = s.memory;
    ClientEffects work;
    SessionClient client(m.client, ctx.options.sessions, work);
    switch (timer) {
        case Timer::ping:
            client.ping_due();
            break;
        case Timer::silence:
            client.silence();
            break;
        case Timer::rejoin:
            client.open(s.disk.starts);
            break;
        case Timer::standby:
            if (m.acts) {
                work.notes.push_back(
                    {"[steps_down_still_disconnected] stops acting as leader because it has been "
                     "disconnected for a session timeout"});
                m.acts = false;
                m.leader = no_node;
            }
            break;
        default:
            if (m.fencing == no_node) {
                return;
            }
            m.fencing = no_node;
            if (ctx.options.unfenced == Unfenced::goes_on) {
                work.notes.push_back(
                    {"[proceeds_without_fencing] gets no answer from the previous leader but "
                     "proceeds anyway"});
                m.next = Step::write_crumb;
            } else {
                work.notes.push_back(
                    {"[releases_lock_without_fencing] gets no answer from the previous leader, so "
                     "it releases the lock"});
                m.next = Step::release;
            }
    }
    handle(s, ctx, work, effects);
}

void ZkLock::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                        Effects& effects) {
    std::visit(
        [&]<class Kind>(const Kind& m) {
            if constexpr (ForService<Kind>) {
                ServiceEffects work;
                Service(s.disk.service, s.memory.connection_table, ctx.options.sessions, work)
                    .receive(from, m);
                apply_effects(work, effects);
            } else if constexpr (ForClient<Kind>) {
                ClientEffects work;
                SessionClient(s.memory.client, ctx.options.sessions, work).receive(m);
                handle(s, ctx, work, effects);
            } else {
                on(s, ctx, from, m, effects);
            }
        },
        message);
}

void ZkLock::on_command(State& s, const Context& ctx, const Command&, Effects& effects) {
    Memory& m = s.memory;
    if (ctx.self > ctx.members || !m.acts) {
        effects.note("[has_no_lock] has no lock to release");
        return;
    }
    // The leader must stop acting before it releases the lock.
    m.acts = false;
    m.leader = no_node;
    m.resigns = true;
    m.next = first_resign_step(ctx.options.flavour);
    ClientEffects work;
    handle(s, ctx, work, effects);
}

View ZkLock::view(const State& s, const Context& ctx) {
    if (ctx.self > ctx.members) {
        return {Role::service, no_node, 0};
    }
    const Memory& m = s.memory;
    if (m.acts) {
        return {Role::leader, ctx.self, m.epoch};
    }
    if (m.is_candidate) {
        return {Role::candidate, no_node, 0};
    }
    return {Role::follower, m.leader, m.epoch};
}

EL_SMALL ElectionState ZkLock::election_state(const State& s, const Options&, NodeId) {
    return s.disk.service.election_state(s.memory.client.session);
}

// --- options and metadata ------------------------------------------------------------------------

EL_SMALL void ZkLockOptions::derive(const Value& given) { sessions.derive(given); }

void ZkLockOptions::validate(NodeId) const {
    sessions.validate();
    if (fence_timeout.ns <= 0) {
        invalid("fence_timeout_ms", show(fence_timeout.to_ms()), "must be above 0");
    }
}

About ZkLock::about() {
    return {.name = "zk_lock",
            .title = "ZooKeeper lock znode: Kafka's controller, YARN's active",
            .source =
                "Hunt et al., USENIX ATC 2010, section 2.4; Apache Kafka, KafkaZkClient; Apache "
                "Hadoop, ActiveStandbyElector",
            .assumptions =
                "the coordination service is up, reachable and keeps its disk; no majority "
                "of members is needed",
            .cost =
                "n-1 events and 4(n-1) requests with replies when a leader dies (hdfs: 3(n-1) + 2, "
                "and a Fence); regular pings to the service",
            .weaknesses =
                "every change wakes all nodes; no leader while the service is down; an isolated or "
                "paused leader may act after its session has expired",
            .epochs = true,
            .max_nodes = 1000,
            .reply_timer = "silence",
            .uses_tcp = true,
            .workload = true,
            .summary = "Each node tries to create the same entry, a znode. The first one leads."};
}

EL_SMALL Facts ZkLock::facts(const Options& options, NodeId) {
    Facts facts = options.sessions.facts();
    if (options.flavour != LockFlavour::kafka) {
        facts.members_talk = options.flavour == LockFlavour::hdfs;  // to fence the previous leader
        facts.election_time += options.fence_timeout + options.rejoin_delay;
    }
    facts.resign_command = "Resign";
    return facts;
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<ZkLock>, 2> ZkLock::invariants() {
    using Observable = electionlab::Observable<ZkLock>;
    return {{
        {"zxid_never_falls",
         [](const Observable& before, const Observable& after) {
             return after.disk.service.zxid >= before.disk.service.zxid;
         }},
        {"controller_epoch_never_falls",
         [](const Observable& before, const Observable& after) {
             const Znode* const was = before.disk.service.find(epoch_znode);
             const Znode* const is = after.disk.service.find(epoch_znode);
             return was == nullptr ||
                    (is != nullptr && integer_in(is->data) >= integer_in(was->data));
         }},
    }};
}

std::vector<Property<ZkLock>> ZkLock::properties() {
    using All = AllNodes<ZkLock>;
    return {
        {"ephemerals_have_sessions",
         [](const All& all) {
             const NodeId service = all.members() + 1;
             return !all.observable_changed(service) ||
                    all.state(service).disk.service.is_consistent();
         }},
        {"leader_of_a_live_session_has_the_lock",
         [](const All& all) {
             const NodeId service = all.members() + 1;
             const Database& db = all.state(service).disk.service;
             const auto has_lock = [&](NodeId node) {
                 const Memory& m = all.state(node).memory;
                 const auto is_own = [&](const Znode& z) { return z.owner == m.client.session; };
                 return !m.acts || db.find_session(m.client.session) == nullptr ||
                        std::any_of(db.znodes.begin(), db.znodes.end(), is_own);
             };
             return all.every_member(has_lock, service);
         }},
        {"breadcrumb_names_the_active",
         [](const All& all) {
             const NodeId service = all.members() + 1;
             const Database& db = all.state(service).disk.service;
             const auto is_named = [&](NodeId node) {
                 const Memory& m = all.state(node).memory;
                 if (!m.acts || db.find_session(m.client.session) == nullptr ||
                     db.find(lock_of(LockFlavour::yarn)) == nullptr) {
                     return true;
                 }
                 const Znode* const crumb = db.find(breadcrumb);
                 return crumb != nullptr && node_in(crumb->data) == node;
             };
             return all.every_member(is_named, service);
         }},
    };
}

EL_PROTOCOL(zk_lock, ZkLock)

}  // namespace electionlab
