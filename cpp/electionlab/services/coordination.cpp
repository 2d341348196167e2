#include "electionlab/services/coordination.h"

#include <algorithm>
#include <cstdio>
#include <map>

#include "electionlab/core/errors.h"
#include "electionlab/node/options.h"

namespace electionlab::coordination {

namespace {

std::string parent_of(std::string_view path) {
    const std::size_t slash = path.rfind('/');
    return std::string(slash == 0 ? "/" : path.substr(0, slash));
}

// Appends a sequence number of ten digits, so that names with the same prefix sort by number.
std::string numbered(const std::string& path, std::int64_t number) {
    char digits[24];
    std::snprintf(digits, sizeof digits, "%010lld", static_cast<long long>(number));
    return path + digits;
}

template <class Znodes>
auto place_of(Znodes& znodes, std::string_view path) {
    return std::lower_bound(
        znodes.begin(), znodes.end(), path,
        [](const Znode& z, std::string_view p) { return z.path.compare(p) < 0; });
}

// Returns a mutable reference to a znode, which must exist.
Znode& own(Database& db, std::string_view path) { return *place_of(db.znodes.own(), path); }

void insert(Database& db, Znode znode) {
    std::vector<Znode>& znodes = db.znodes.own();
    znodes.insert(place_of(znodes, znode.path), std::move(znode));
}

bool fires(WatchKind kind, EventType type) {
    switch (type) {
        case EventType::created:
        case EventType::data_changed:
            return kind != WatchKind::children;
        case EventType::deleted:
            return true;
        case EventType::children_changed:
            return kind == WatchKind::children;
    }
    return false;
}

// Adds a watch, unless an identical one is already set.
void add_watch(std::vector<Watch>& watches, const Watch& watch) {
    if (std::find(watches.begin(), watches.end(), watch) == watches.end()) {
        watches.push_back(watch);
    }
}

// Removes the watches that are triggered by this event. Returns whether any were removed.
bool remove_fired_watches(std::vector<Watch>& watches, EventType type, std::string_view path) {
    return std::erase_if(
               watches, [&](const Watch& w) { return w.path == path && fires(w.kind, type); }) != 0;
}

}  // namespace

Facts SessionOptions::facts() const {
    const TimerSpec ping = ping_timer();
    return {.usual_leader = UsualLeader::any,
            .heartbeat_interval = {(ping.min + ping.max).ns / 2},
            .time_scale = session_timeout,
            .election_time = tick * 2 + connect_timeout.max,
            .members_talk = false,
            .timers_drift = ping_interval.max.ns > 0,
            .reply_timeout = {connect_timeout.max, "connect_timeout_ms"},
            .deadlines = ping.min == ping.max ? Deadlines{.reply = read_timeout()}
                                              : Deadlines{.request = read_timeout() - ping.max}};
}

Duration SessionOptions::usual_tick() const {
    const Duration least{(session_timeout.ns + 19) / 20};
    // Round up, so that six ticks leave no remainder.
    return std::max(least, std::min(Duration{(session_timeout.ns + 5) / 6}, seconds(2)));
}

EL_SMALL void SessionOptions::derive(const Value& given) {
    const Duration sixth{session_timeout.ns / 6};
    unless_given(given, "tick_ms", tick, usual_tick());
    unless_given(given, "connect_timeout_ms", connect_timeout, {sixth, sixth * 2});
}

void SessionOptions::validate() const {
    if (session_timeout.ns <= 0) {
        invalid("session_timeout_ms", show(session_timeout.to_ms()), "must be above 0");
    }
    if (tick.ns <= 0 || tick.ns * 2 > session_timeout.ns || tick.ns * 20 < session_timeout.ns) {
        invalid("tick_ms", show(tick.to_ms()),
                "must be from a twentieth to a half of session_timeout_ms");
    }
    if (connect_timeout.min.ns <= 0) {
        invalid("connect_timeout_ms", show(electionlab::detail::option_value(connect_timeout)),
                "both ends must be above 0");
    }
    if (ping_interval.max.ns > 0 &&
        (ping_interval.min.ns <= 0 || ping_interval.max >= read_timeout())) {
        invalid("ping_interval_ms", show(electionlab::detail::option_value(ping_interval)),
                "must be 0, or both ends above 0 and below 2/3 of session_timeout_ms");
    }
}

// --- the tree ------------------------------------------------------------------------------------

Stat Znode::stat() const {
    // ZooKeeper's `cversion` is the number of child creations plus the number of child deletions.
    // There were `creates` creations and `creates - children` deletions, so the sum is `2 * creates
    // - children`.
    return {czxid, mzxid, pzxid, version, 2 * creates - children, owner, children};
}

const Znode* Database::find(std::string_view path) const {
    const auto place = place_of(znodes, path);
    return place != znodes.end() && place->path == path ? &*place : nullptr;
}

const Session* Database::find_session(SessionId id) const {
    const auto place = std::lower_bound(sessions.begin(), sessions.end(), id,
                                        [](const Session& s, SessionId i) { return s.id < i; });
    return place != sessions.end() && place->id == id ? &*place : nullptr;
}

EL_SMALL ElectionState Database::election_state(SessionId own) const {
    std::map<Zxid, const Session*> by_age;
    for (const Znode& znode : znodes) {
        if (const Session* session = find_session(znode.owner)) {
            by_age[znode.czxid] = session;
        }
    }
    ElectionState state{.claim = "znode",
                        .session = by_age.empty() ? own : by_age.begin()->second->id};
    for (const auto& entry : by_age) {
        state.queue.push_back(entry.second->client);
    }
    return state;
}

bool Database::is_consistent() const {
    return std::all_of(znodes.begin(), znodes.end(), [&](const Znode& znode) {
        return znode.owner == 0 || find_session(znode.owner) != nullptr;
    });
}

static std::vector<std::string> names_below(const SharedList<Znode>& znodes,
                                            std::string_view path) {
    const std::string prefix = path == "/" ? "/" : std::string(path) + "/";
    std::vector<std::string> names;
    for (auto at = place_of(znodes, prefix); at != znodes.end() && at->path.starts_with(prefix);
         ++at) {
        const std::string_view name = std::string_view(at->path).substr(prefix.size());
        if (!name.empty() && name.find('/') == std::string_view::npos) {
            names.emplace_back(name);
        }
    }
    return names;
}

SharedList<std::string> Database::children_of(const std::string& path) const {
    struct Listing {
        std::string path;
        SharedList<std::string> names;
    };
    const auto list = [&](const SharedList<Znode>& all) {
        return Listing{path, names_below(all, path)};
    };
    static thread_local ListCache<Znode, Listing> last;
    const Listing& made = last.of(znodes, list);
    return made.path == path ? made.names : list(znodes).names;
}

Database make_database(const std::vector<std::pair<std::string, std::string>>& paths_and_data) {
    Database db;
    db.znodes.own().push_back({.path = "/", .data = ""});
    for (const auto& [path, data] : paths_and_data) {
        EL_ASSERT(db.find(parent_of(path)) != nullptr);
        Znode& parent = own(db, parent_of(path));
        ++db.zxid;
        ++parent.creates;
        ++parent.children;
        parent.pzxid = db.zxid;
        insert(db,
               {.path = path, .data = data, .czxid = db.zxid, .mzxid = db.zxid, .pzxid = db.zxid});
    }
    return db;
}

// Applies one operation to `db`. If the operation is part of a `Multi` transaction and fails, the
// caller discards the whole transaction.
Code Service::apply(Database& db, SessionId session, Zxid zxid, const Op& op,
                    std::vector<Change>& changes, Reply& reply) const {
    if (op.kind == OpKind::create) {
        const Znode* const parent = db.find(parent_of(op.path));
        if (parent == nullptr) {
            return Code::no_node;
        }
        if (parent->owner != 0) {
            return Code::no_children_for_ephemerals;
        }
        const std::string path = op.sequential ? numbered(op.path, parent->creates) : op.path;
        if (db.find(path) != nullptr) {
            return Code::node_exists;
        }
        Znode& changed = own(db, parent_of(op.path));
        ++changed.creates;
        ++changed.children;
        changed.pzxid = zxid;
        Znode znode{.path = path, .data = op.data, .czxid = zxid, .mzxid = zxid, .pzxid = zxid};
        znode.owner = op.ephemeral ? session : 0;
        reply.path = path;
        reply.stat = znode.stat();
        insert(db, std::move(znode));
        changes.push_back({EventType::created, path});
        changes.push_back({EventType::children_changed, parent_of(path)});
        return Code::ok;
    }
    const Znode* const znode = db.find(op.path);
    if (znode == nullptr) {
        return Code::no_node;
    }
    if (op.version != any_version && op.version != znode->version) {
        return Code::bad_version;
    }
    if (op.kind == OpKind::remove) {
        if (znode->children != 0) {
            return Code::not_empty;
        }
        std::vector<Znode>& znodes = db.znodes.own();
        znodes.erase(place_of(znodes, op.path));
        Znode& parent = own(db, parent_of(op.path));
        --parent.children;
        parent.pzxid = zxid;
        changes.push_back({EventType::deleted, op.path});
        changes.push_back({EventType::children_changed, parent_of(op.path)});
    } else if (op.kind == OpKind::set) {
        Znode& changed = own(db, op.path);
        changed.data = op.data;
        ++changed.version;
        changed.mzxid = zxid;
        reply.stat = changed.stat();
        changes.push_back({EventType::data_changed, op.path});
    }
    return Code::ok;
}

// Applies the operations as one atomic transaction with a single zxid. The result is persisted
// before any reply or watch event is sent.
void Service::commit(SessionId session, const std::vector<Op>& ops, Reply& reply) {
    const Zxid zxid = db_.zxid + 1;
    std::vector<Change> changes;
    if (ops.size() == 1) {
        reply.code = apply(db_, session, zxid, ops.front(), changes, reply);
    } else {
        Database after = db_;
        for (const Op& op : ops) {
            reply.code = apply(after, session, zxid, op, changes, reply);
            if (reply.code != Code::ok) {
                reply.path.clear();
                reply.stat.reset();
                return;
            }
        }
        db_ = std::move(after);
    }
    // Use up the new transaction id (zxid) only if the transaction changed the tree. A transaction
    // changes nothing if it failed or if it only checked versions.
    if (!changes.empty()) {
        db_.zxid = zxid;
        work_.persist = true;
        fire(changes);
    }
}

// --- watches -------------------------------------------------------------------------------------

void Service::fire(const std::vector<Change>& changes) {
    for (const Change& change : changes) {
        for (Connection& c : connection_table_.connections) {
            if (remove_fired_watches(c.watches, change.type, change.path)) {
                send_event(c, change.type, change.path);
            }
        }
    }
}

void Service::send_event(Connection& c, EventType type, const std::string& path) {
    work_.sends.emplace_back(db_.find_session(c.session)->client,
                             WatchEvent{c.session, c.number, ++c.sent, db_.zxid, type, path});
}

// Restores a client's watches after a reconnection. A watch fires immediately if its znode changed
// while the client was away.
void Service::restore_watches(Connection& c, const Connect& m) {
    for (const Watch& watch : m.watches) {
        const Znode* const znode = db_.find(watch.path);
        if (watch.kind == WatchKind::existence) {
            if (znode != nullptr) {
                send_event(c, EventType::created, watch.path);
                continue;
            }
        } else if (znode == nullptr) {
            send_event(c, EventType::deleted, watch.path);
            continue;
        } else if (watch.kind == WatchKind::data && znode->mzxid > m.last_zxid) {
            send_event(c, EventType::data_changed, watch.path);
            continue;
        } else if (watch.kind == WatchKind::children && znode->pzxid > m.last_zxid) {
            send_event(c, EventType::children_changed, watch.path);
            continue;
        }
        add_watch(c.watches, watch);
    }
}

// --- sessions ------------------------------------------------------------------------------------

void Service::start() {
    connection_table_.connections.clear();
    for (const Session& session : db_.sessions) {
        connection_table_.connections.push_back(
            {.session = session.id, .ticks_left = options_.session_ticks(), .watches = {}});
    }
}

Connection* Service::find(SessionId session) {
    const auto place =
        std::lower_bound(connection_table_.connections.begin(), connection_table_.connections.end(),
                         session, [](const Connection& c, SessionId s) { return c.session < s; });
    return place != connection_table_.connections.end() && place->session == session ? &*place
                                                                                     : nullptr;
}

SessionId Service::open_session(NodeId client) {
    const SessionId session = ++db_.zxid;
    db_.sessions.own().push_back({session, client});
    connection_table_.connections.push_back(
        {.session = session, .ticks_left = options_.session_ticks(), .watches = {}});
    work_.persist = true;
    return session;
}

// Ends a closed or expired session, and deletes its ephemeral znodes in one transaction.
void Service::end_session(SessionId session) {
    const Zxid zxid = ++db_.zxid;
    std::erase_if(db_.sessions.own(), [&](const Session& s) { return s.id == session; });
    std::erase_if(connection_table_.connections,
                  [&](const Connection& c) { return c.session == session; });
    std::vector<Op> ops;
    for (const Znode& znode : db_.znodes) {
        if (znode.owner == session) {
            ops.push_back({.kind = OpKind::remove, .path = znode.path, .data = ""});
        }
    }
    std::vector<Change> changes;
    Reply ignored;
    for (const Op& op : ops) {
        apply(db_, session, zxid, op, changes, ignored);
    }
    work_.persist = true;
    fire(changes);
}

// ZooKeeper rounds "now + timeout" up to its next tick (ExpiryQueue.update). We cannot read a
// clock, which stands still in the checker. So we count down the timeout's whole ticks, and then
// wait for its remainder. That gives exactly the expiries of a server whose ticks come that much
// later.
TimerSpec Service::tick() {
    const Duration remainder = options_.remainder();
    const bool has_waited = std::exchange(connection_table_.awaits_remainder, false);
    std::vector<SessionId> silent;
    for (Connection& c : connection_table_.connections) {
        c.ticks_left -= has_waited ? 0 : 1;
        if (c.ticks_left == 0) {
            silent.push_back(c.session);
        }
    }
    if (!silent.empty() && remainder.ns > 0 && !has_waited) {
        connection_table_.awaits_remainder = true;
        return TimerSpec::fixed(remainder);
    }
    for (const SessionId session : silent) {
        const NodeId client = db_.find_session(session)->client;
        const std::int64_t number = find(session)->number;
        work_.notes.push_back(
            {"[expires_session] expires session {session} because node {client:node} has been "
             "silent for too long",
             session, client});
        end_session(session);
        if (number != 0) {
            work_.sends.emplace_back(client, ConnectionClosed{session, number});
        }
    }
    return TimerSpec::fixed(has_waited ? options_.tick - remainder : options_.tick);
}

void Service::admit(NodeId client, const std::vector<Op>& ephemerals, std::vector<Watch> watches) {
    Connection& c = *find(open_session(client));
    c.number = 1;
    c.watches = std::move(watches);
    for (const Op& op : ephemerals) {
        std::vector<Change> changes;
        Reply ignored;
        apply(db_, c.session, ++db_.zxid, op, changes, ignored);
    }
}

// --- requests ------------------------------------------------------------------------------------

void Service::receive(NodeId client, const ToService& message) {
    std::visit([&](const auto& m) { on(client, m); }, message);
}

void Service::on(NodeId client, const Connect& m) {
    SessionId session = m.session;
    if (m.last_zxid > db_.zxid) {
        work_.notes.push_back(
            {"[refuses_newer_client] refuses a client that has seen zxid {client_zxid}, because "
             "its own last zxid is {own_zxid}",
             m.last_zxid, db_.zxid});
        return;
    }
    if (session == 0) {
        session = open_session(client);
    }
    Connection* const c = find(session);
    if (c == nullptr) {
        work_.sends.emplace_back(client, Expired{session});
        return;
    }
    if (m.connection <= c->number) {
        // Ignore this Connect, because it is a duplicate or a later connection attempt has already
        // arrived.
        return;
    }
    *c = {.session = session,
          .number = m.connection,
          .ticks_left = options_.session_ticks(),
          .watches = {}};
    work_.sends.emplace_back(client, Connected{session, m.life, m.connection});
    restore_watches(*c, m);
}

// Returns the connection to which a request belongs, and restarts the timeout of the client's
// session. If the session has ended or the request's connection is outdated, sends ConnectionClosed
// to the client and returns null.
Connection* Service::connection_of(NodeId client, const Call& call) {
    Connection* const c = find(call.session);
    if (c == nullptr || call.connection != c->number) {
        work_.sends.emplace_back(client, ConnectionClosed{call.session, call.connection});
        return nullptr;
    }
    c->ticks_left = options_.session_ticks();
    return c;
}

void Service::on(NodeId client, const Ping& m) {
    if (const Connection* const c = connection_of(client, m.call)) {
        work_.sends.emplace_back(client,
                                 Pong{c->session, c->number, c->taken >= m.call.xid, c->sent});
    }
}

template <class RequestType>
void Service::on(NodeId client, const RequestType& m) {
    Connection* c = connection_of(client, m.call);
    if (c == nullptr || m.call.xid != c->taken + 1) {
        // Drop the request if its connection is outdated. Also drop it if its sequence number (xid)
        // is not the next one, because the request is then a duplicate or has overtaken an earlier
        // request.
        return;
    }
    c->taken = m.call.xid;
    Reply reply{.session = c->session,
                .connection = c->number,
                .xid = m.call.xid,
                .path = "",
                .stat = {},
                .data = "",
                .children = {}};
    answer(*c, m, reply);
    c = find(m.call.session);
    // Number the reply last, so that it comes after the watch events that the request caused. The
    // client delivers replies and watch events in the order of their numbers.
    reply.order = c == nullptr ? 0 : ++c->sent;
    reply.zxid = db_.zxid;
    if (c != nullptr) {
        work_.sends.emplace_back(client, std::move(reply));
    } else {
        work_.sends.emplace_back(client, Expired{m.call.session});
    }
}

void Service::answer(Connection& c, const Create& m, Reply& reply) {
    commit(c.session, {{OpKind::create, m.path, m.data, any_version, m.ephemeral, m.sequential}},
           reply);
}

void Service::answer(Connection& c, const Delete& m, Reply& reply) {
    commit(c.session, {{.kind = OpKind::remove, .path = m.path, .data = "", .version = m.version}},
           reply);
}

void Service::answer(Connection& c, const SetData& m, Reply& reply) {
    commit(c.session, {{.kind = OpKind::set, .path = m.path, .data = m.data, .version = m.version}},
           reply);
}

void Service::answer(Connection& c, const Multi& m, Reply& reply) {
    commit(c.session, m.ops, reply);
}

void Service::answer(Connection& c, const Exists& m, Reply& reply) {
    const Znode* const znode = db_.find(m.path);
    if (m.watch) {
        add_watch(c.watches, {znode != nullptr ? WatchKind::data : WatchKind::existence, m.path});
    }
    if (znode == nullptr) {
        reply.code = Code::no_node;
    } else {
        reply.stat = znode->stat();
    }
}

void Service::answer(Connection& c, const GetData& m, Reply& reply) {
    const Znode* const znode = db_.find(m.path);
    if (znode == nullptr) {
        reply.code = Code::no_node;
        return;
    }
    if (m.watch) {
        add_watch(c.watches, {WatchKind::data, m.path});
    }
    reply.data = znode->data;
    reply.stat = znode->stat();
}

void Service::answer(Connection& c, const GetChildren& m, Reply& reply) {
    const Znode* const znode = db_.find(m.path);
    if (znode == nullptr) {
        reply.code = Code::no_node;
        return;
    }
    if (m.watch) {
        add_watch(c.watches, {WatchKind::children, m.path});
    }
    reply.children = db_.children_of(m.path);
}

void Service::answer(Connection& c, const CloseSession&, Reply&) { end_session(c.session); }

// --- the client ----------------------------------------------------------------------------------

bool Client::watches_path(std::string_view path) const {
    return std::any_of(watches.begin(), watches.end(),
                       [&](const Watch& w) { return w.path == path && w.kind == WatchKind::data; });
}

void SessionClient::open(std::int64_t life) {
    const std::int64_t connection = c_.connection;
    c_ = {};
    c_.life = life;
    // Keep the connection counter, so that the new session does not reuse a connection number.
    c_.connection = connection;
    connect();
}

void SessionClient::admitted(SessionId session, std::int64_t life, Zxid last_zxid,
                             std::vector<Watch> watches) {
    c_.link = ClientState::connected;
    c_.session = session;
    c_.life = life;
    c_.connection = 1;
    c_.last_zxid = last_zxid;
    c_.watches = std::move(watches);
    work_.ping = options_.ping_timer();
    reset_read_timeout();
}

void SessionClient::connect() {
    c_.link = ClientState::connecting;
    ++c_.connection;
    c_.xid = 0;
    c_.waiting = false;
    c_.asked_watch.reset();
    c_.received = 0;
    c_.early.clear();
    work_.ping.reset();
    work_.cancel_ping = true;
    work_.silence = TimerSpec::between(options_.connect_timeout);
    work_.sends.emplace_back(Connect{c_.session, c_.life, c_.connection, c_.last_zxid, c_.watches});
}

void SessionClient::disconnect() {
    work_.events.push_back({ClientEvent::Kind::disconnected});
    connect();
}

void SessionClient::reset_read_timeout() {
    work_.silence = TimerSpec::fixed(options_.read_timeout());
}

void SessionClient::ask(Request request) {
    EL_ASSERT(c_.idle());
    c_.waiting = true;
    ++c_.xid;
    c_.asked_watch.reset();
    std::visit(
        [&](auto& m) {
            m.call = {c_.session, c_.connection, c_.xid};
            if constexpr (requires { m.watch; }) {
                using RequestType = std::remove_cvref_t<decltype(m)>;
                const auto kind = std::same_as<RequestType, GetChildren> ? WatchKind::children
                                  : std::same_as<RequestType, Exists>    ? WatchKind::existence
                                                                         : WatchKind::data;
                if (m.watch) {
                    c_.asked_watch = Watch{kind, m.path};
                }
            }
            work_.sends.emplace_back(std::move(m));
        },
        request);
    // Restart the ping timer, because a request keeps the session alive just as a ping does.
    work_.ping = options_.ping_timer();
}

void SessionClient::ping_due() {
    work_.sends.emplace_back(Ping{{c_.session, c_.connection, c_.xid}});
    work_.ping = options_.ping_timer();
}

void SessionClient::silence() {
    if (c_.link == ClientState::connected) {
        work_.notes.push_back(
            {"[service_times_out] disconnects because the service has been silent for 2/3 of the "
             "session timeout"});
        disconnect();
    } else {
        connect();
    }
}

void SessionClient::receive(const ToClient& message) {
    std::visit([&](const auto& m) { on(m); }, message);
}

void SessionClient::on(const Connected& m) {
    if (c_.link != ClientState::connecting || m.life != c_.life || m.connection != c_.connection ||
        (c_.session != 0 && m.session != c_.session)) {
        return;
    }
    const bool is_new = c_.session == 0;
    c_.link = ClientState::connected;
    c_.session = m.session;
    work_.ping = options_.ping_timer();
    reset_read_timeout();
    work_.events.push_back({is_new ? ClientEvent::Kind::opened : ClientEvent::Kind::reconnected});
    deliver_in_order();
}

void SessionClient::on(const Expired& m) {
    if (c_.link == ClientState::none || m.session != c_.session) {
        return;
    }
    const std::int64_t life = c_.life, connection = c_.connection;
    c_ = {};
    c_.life = life;
    c_.connection = connection;
    work_.ping.reset();
    work_.silence.reset();
    work_.cancel_ping = work_.cancel_silence = true;
    work_.events.push_back({ClientEvent::Kind::expired});
}

void SessionClient::on(const ConnectionClosed& m) {
    if (c_.link == ClientState::connected && m.session == c_.session &&
        m.connection == c_.connection) {
        work_.notes.push_back(
            {"[connection_closed] is disconnected because its connection was closed"});
        disconnect();
    }
}

// Resets the read timeout, but only if the Pong shows that no request, reply or watch event is
// missing. After a lost message, the client therefore times out and reconnects.
void SessionClient::on(const Pong& m) {
    if (c_.link == ClientState::connected && m.session == c_.session &&
        m.connection == c_.connection && m.complete && m.sent == c_.received) {
        reset_read_timeout();
    }
}

void SessionClient::enqueue(Early message, SessionId session, std::int64_t connection) {
    if (c_.link == ClientState::none || session != c_.session || connection != c_.connection ||
        message.order <= c_.received) {
        // Drop the message, because it is a duplicate or belongs to an earlier connection.
        return;
    }
    const auto place =
        std::lower_bound(c_.early.begin(), c_.early.end(), message.order,
                         [](const Early& e, std::int64_t order) { return e.order < order; });
    if (place == c_.early.end() || place->order != message.order) {
        c_.early.insert(place, std::move(message));
    }
    if (c_.link == ClientState::connected) {
        deliver_in_order();
    }
}

void SessionClient::deliver_in_order() {
    while (!c_.early.empty() && c_.early.front().order == c_.received + 1) {
        const Early next = std::move(c_.early.front());
        c_.early.erase(c_.early.begin());
        c_.received = next.order;
        reset_read_timeout();
        if (next.reply) {
            deliver(*next.reply);
        } else {
            deliver(*next.event);
        }
    }
}

void SessionClient::deliver(const Reply& m) {
    c_.last_zxid = std::max(c_.last_zxid, m.zxid);
    c_.waiting = false;
    if (c_.asked_watch) {
        const bool found = m.code == Code::ok;
        if (c_.asked_watch->kind == WatchKind::existence) {
            add_watch(c_.watches,
                      {found ? WatchKind::data : WatchKind::existence, c_.asked_watch->path});
        } else if (found) {
            add_watch(c_.watches, *c_.asked_watch);
        }
    }
    c_.asked_watch.reset();
    work_.events.push_back({ClientEvent::Kind::reply, m});
}

void SessionClient::deliver(const WatchEvent& m) {
    c_.last_zxid = std::max(c_.last_zxid, m.zxid);
    remove_fired_watches(c_.watches, m.type, m.path);
    work_.events.push_back({ClientEvent::Kind::event, {}, m});
}

}  // namespace electionlab::coordination
