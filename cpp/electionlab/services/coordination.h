// A coordination service modelled on ZooKeeper, and its client. The service has a tree of small
// files (znodes), sessions that expire when the client is silent, and one-shot watches.
//
// Source:      P. Hunt, M. Konar, F. P. Junqueira, B. Reed, "ZooKeeper: Wait-free Coordination for
//              Internet-scale Systems", USENIX ATC 2010, section 2; the ZooKeeper Programmer's
//              Guide (data model, sessions, watches); ZooKeeper's server and Java client for
//              further details (session expiry in ticks, the client's read timeout, restoring
//              watches, cversion).
// Modelled:    create, delete, exists, getData, setData, getChildren, multi; ephemeral and
//              sequential znodes; versions; zxids; one-shot watches on data, existence and
//              children; sessions, pings, expiry, reconnection; a transaction is durable before it
//              is answered.
// Left out:    The servers behind the service, and their elections. The service is a single
//              simulated node that is always up to date. After a restart, every session gets its
//              full timeout again, as it would from a new ZooKeeper leader. Passwords, access lists
//              and pipelined requests are also left out.
// Deviations:  ZooKeeper uses TCP, but here messages may be lost, duplicated or reordered.
//              Connections and messages are therefore numbered, and a client that notices a missing
//              message treats the connection as silent.
//              A client restores its watches in Connect, whereas ZooKeeper sends a separate
//              SetWatches.
//              A client has no TCP port, so it sends the number of times that it has started. This
//              number identifies outdated messages from before a restart.
//
// To use this service, a protocol keeps a `Database` on its disk. In memory, it keeps a
// `ConnectionTable` and a `Client`. It must also declare the messages below and the timers `tick`,
// `ping` and `silence`. The service collects its messages and other effects in `ServiceEffects`,
// and the client uses `ClientEffects`. The protocol then calls `apply_effects` to perform these
// effects.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "electionlab/core/fields.h"
#include "electionlab/core/shared_list.h"
#include "electionlab/node/effects.h"
#include "electionlab/node/facts.h"

namespace electionlab::coordination {

/// A transaction id. Transactions are numbered in order, without gaps.
using Zxid = std::int64_t;
/// A session's id, or 0 for no session. It equals the id (zxid) of the transaction that created the
/// session, so no two sessions have the same id.
using SessionId = std::int64_t;

inline constexpr std::int64_t any_version = -1;

enum class Code : std::uint8_t {
    ok,
    no_node,
    node_exists,
    bad_version,
    not_empty,
    no_children_for_ephemerals
};

enum class EventType : std::uint8_t { created, deleted, data_changed, children_changed };

/// The kind of change that a watch waits for. getData() sets a `data` watch, and getChildren() sets
/// a `children` watch. exists() sets a `data` watch if the znode exists, and otherwise an
/// `existence` watch. `data` and `existence` watches fire on the same events, and differ only when
/// they are restored after a reconnection.
enum class WatchKind : std::uint8_t { data, existence, children };

struct Watch {
    WatchKind kind = WatchKind::data;
    std::string path;
    EL_FIELDS(Watch, kind, path)
};

/// A znode's metadata, as returned by exists and getData.
struct Stat {
    Zxid czxid = 0;             ///< the transaction that created the znode
    Zxid mzxid = 0;             ///< the transaction that last changed the znode's data
    Zxid pzxid = 0;             ///< the transaction that last changed the znode's children
    std::int64_t version = 0;   ///< how many times the znode's data has changed
    std::int64_t cversion = 0;  ///< how many times the znode's children have changed
    SessionId ephemeral_owner = 0;
    std::int64_t num_children = 0;
    EL_FIELDS(Stat, czxid, mzxid, pzxid, version, cversion, ephemeral_owner, num_children)
};

// --- messages: client to service -----------------------------------------------------------------

/// Opens a new session if `session` is 0, and otherwise reconnects to that session.
struct Connect {
    SessionId session = 0;
    /// How many times the client's node has started. The service repeats this number in its answer,
    /// so that the client can ignore answers to requests from before a restart.
    std::int64_t life = 0;
    std::int64_t connection = 0;  ///< the number of connection attempts since the client started
    Zxid last_zxid = 0;           ///< the latest zxid that the client has seen
    /// The watches that the client had set before it reconnected. The service restores each watch,
    /// or fires it if its znode has changed in the meantime.
    std::vector<Watch> watches;
    EL_FIELDS(Connect, session, life, connection, last_zxid, watches)
};

/// A request's header. `xid` is the request's sequence number within its connection.
struct Call {
    SessionId session = 0;
    std::int64_t connection = 0;
    std::int64_t xid = 0;
    EL_FIELDS(Call, session, connection, xid)
};

/// A client's heartbeat. `call.xid` repeats the sequence number of the client's last request, so
/// that the service can tell whether a request was lost.
struct Ping {
    Call call;
    EL_FIELDS(Ping, call)
};
struct Create {
    Call call;
    std::string path;
    std::string data;
    bool ephemeral = false;
    bool sequential = false;
    EL_FIELDS(Create, call, path, data, ephemeral, sequential)
};
struct Delete {
    Call call;
    std::string path;
    std::int64_t version = any_version;
    EL_FIELDS(Delete, call, path, version)
};
struct SetData {
    Call call;
    std::string path;
    std::string data;
    std::int64_t version = any_version;
    EL_FIELDS(SetData, call, path, data, version)
};
struct Exists {
    Call call;
    std::string path;
    bool watch = false;
    EL_FIELDS(Exists, call, path, watch)
};
struct GetData {
    Call call;
    std::string path;
    bool watch = false;
    EL_FIELDS(GetData, call, path, watch)
};
struct GetChildren {
    Call call;
    std::string path;
    bool watch = false;
    EL_FIELDS(GetChildren, call, path, watch)
};

enum class OpKind : std::uint8_t { create, remove, set, check };

/// One operation of a `Multi` transaction.
struct Op {
    OpKind kind = OpKind::check;
    std::string path;
    std::string data;
    std::int64_t version = any_version;
    bool ephemeral = false;
    bool sequential = false;
    EL_FIELDS(Op, kind, path, data, version, ephemeral, sequential)
};
/// Several operations that are applied atomically, under one zxid.
struct Multi {
    Call call;
    std::vector<Op> ops;
    EL_FIELDS(Multi, call, ops)
};
/// Ends the session, which deletes its ephemeral znodes immediately.
struct CloseSession {
    Call call;
    EL_FIELDS(CloseSession, call)
};

// --- messages: service to client -----------------------------------------------------------------

struct Connected {
    SessionId session = 0;
    std::int64_t life = 0;
    std::int64_t connection = 0;
    EL_FIELDS(Connected, session, life, connection)
};
/// Tells a client that its session has ended. A client considers its session alive until it
/// receives this message.
struct Expired {
    SessionId session = 0;
    EL_FIELDS(Expired, session)
};
/// Tells a client that its connection is closed, for example because a newer connection has
/// replaced it or the service has restarted.
struct ConnectionClosed {
    SessionId session = 0;
    std::int64_t connection = 0;
    EL_FIELDS(ConnectionClosed, session, connection)
};
/// The answer to a ping.
struct Pong {
    SessionId session = 0;
    std::int64_t connection = 0;
    /// Whether the service has received every request that the client sent before the ping.
    bool complete = false;
    /// How many replies and watch events the service has sent on this connection.
    std::int64_t sent = 0;
    EL_FIELDS(Pong, session, connection, complete, sent)
};
/// The service's answer to a request. Replies and watch events share one sequence of numbers per
/// connection, and `order` is this reply's number. The client hands both to the protocol in the
/// order of their numbers.
struct Reply {
    SessionId session = 0;
    std::int64_t connection = 0;
    std::int64_t order = 0;
    std::int64_t xid = 0;
    Zxid zxid = 0;  ///< the id of the service's latest transaction
    Code code = Code::ok;
    /// In a reply to Create, the path of the new znode, including any sequence number.
    std::string path;
    /// The znode's metadata, in a reply to Create, SetData, Exists or GetData.
    std::optional<Stat> stat;
    std::string data;
    SharedList<std::string> children;  ///< the children's names in ascending order
    EL_FIELDS(Reply, session, connection, order, xid, zxid, code, path, stat, data, children)
};
struct WatchEvent {
    SessionId session = 0;
    std::int64_t connection = 0;
    std::int64_t order = 0;
    Zxid zxid = 0;  ///< the id of the service's latest transaction
    EventType type = EventType::created;
    std::string path;
    EL_FIELDS(WatchEvent, session, connection, order, zxid, type, path)
};

using Request =
    std::variant<Create, Delete, SetData, Exists, GetData, GetChildren, Multi, CloseSession>;
using ToService = std::variant<Connect, Ping, Create, Delete, SetData, Exists, GetData, GetChildren,
                               Multi, CloseSession>;
using ToClient = std::variant<Connected, Expired, ConnectionClosed, Pong, Reply, WatchEvent>;

/// The message type of a protocol that uses the coordination service. It holds the service's
/// messages and the protocol's own messages, which are listed in `Own`.
template <class... Own>
using Messages = std::variant<Connect, Ping, Create, Delete, SetData, Exists, GetData, GetChildren,
                              Multi, CloseSession, Connected, Expired, ConnectionClosed, Pong,
                              Reply, WatchEvent, Own...>;

namespace detail {
template <class T, class Variant>
inline constexpr bool one_of = false;
template <class T, class... Kinds>
inline constexpr bool one_of<T, std::variant<Kinds...>> = (std::same_as<T, Kinds> || ...);
}  // namespace detail

template <class T>
concept ForService = detail::one_of<T, ToService>;
template <class T>
concept ForClient = detail::one_of<T, ToClient>;

// --- options -------------------------------------------------------------------------------------

struct SessionOptions {
    Duration session_timeout = ms(300);
    Duration tick = ms(50);
    DurationRange connect_timeout{ms(50), ms(100)};
    DurationRange ping_interval{};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("session_timeout_ms", self.session_timeout,
               "How long a client may be silent before the service expires its session, rounded up "
               "to the next tick.");
        option("tick_ms", self.tick,
               "How often the service checks for silent sessions. The session timeout must be 2 to "
               "20 ticks. If not given, it is the value nearest to 2000 that makes 6 to 20 ticks.");
        option("connect_timeout_ms", self.connect_timeout,
               "Range of the time that a client waits for an answer before it tries to connect "
               "again. Should exceed a round trip. If not given, it is a sixth to a third of the "
               "session timeout.");
        option("ping_interval_ms", self.ping_interval,
               "Range of the time after which an idle client sends a ping. With 0, it is a third "
               "of the session timeout, as in ZooKeeper's own client.");
    }
    /// Throws `InvalidArgument`, with the option's name, if an option is invalid.
    void validate() const;
    void derive(const Value& given);
    /// The facts of an election that rests on such sessions.
    [[nodiscard]] Facts facts() const;

    /// Returns ZooKeeper's tick of 2 s, or the nearest that gives the session 6 to 20 ticks.
    [[nodiscard]] Duration usual_tick() const;
    /// Returns the number of ticks that a silent session counts down. It is the whole ticks of the
    /// session timeout, plus one. The extra tick is needed because the first tick may come
    /// immediately after the client's last message.
    [[nodiscard]] std::int64_t session_ticks() const {
        // A tick such as a sixth of the timeout was rounded up, by less than 1 ns for each of 20.
        return (session_timeout.ns + 19) / tick.ns + 1;
    }
    /// Returns the part of the session timeout that is left after its whole ticks.
    [[nodiscard]] Duration remainder() const {
        return std::max(Duration{}, session_timeout - tick * (session_ticks() - 1));
    }
    /// The server started at some earlier time, so its ticks have no fixed phase to the pings.
    [[nodiscard]] TimerSpec first_tick() const { return {Duration{}, tick}; }
    /// Returns how long the client waits for a silent service before it drops the connection. As in
    /// ZooKeeper's client, this is 2/3 of the session timeout. By default, the client pings twice
    /// within that time.
    [[nodiscard]] Duration read_timeout() const { return {session_timeout.ns * 2 / 3}; }
    [[nodiscard]] TimerSpec ping_timer() const {
        return ping_interval.max.ns > 0 ? TimerSpec::between(ping_interval)
                                        : TimerSpec::fixed({session_timeout.ns / 3});
    }
};

// --- the service ---------------------------------------------------------------------------------

struct Znode {
    std::string path;
    std::string data;
    Zxid czxid = 0;
    Zxid mzxid = 0;
    Zxid pzxid = 0;
    std::int64_t version = 0;
    /// How many children were ever created. The next sequential child gets this number.
    std::int64_t creates = 0;
    std::int64_t children = 0;
    SessionId owner = 0;  ///< the session that owns the znode, or 0 if the znode is not ephemeral
    EL_FIELDS(Znode, path, data, czxid, mzxid, pzxid, version, creates, children, owner)

    [[nodiscard]] Stat stat() const;
};

struct Session {
    SessionId id = 0;
    NodeId client = no_node;
    EL_FIELDS(Session, id, client)
};

/// The service's durable state, which consists of the tree of znodes, the sessions and the id of
/// the last transaction.
struct Database {
    Zxid zxid = 0;
    SharedList<Znode> znodes;      ///< sorted by path
    SharedList<Session> sessions;  ///< sorted by id
    EL_FIELDS(Database, zxid, znodes, sessions)

    [[nodiscard]] const Znode* find(std::string_view path) const;
    [[nodiscard]] const Session* find_session(SessionId id) const;
    /// Describes the ephemeral znodes as a queue, from the oldest to the newest. On a client, whose
    /// database is empty, the result has the session `own`.
    [[nodiscard]] ElectionState election_state(SessionId own) const;
    /// Whether every ephemeral znode belongs to a session that is open.
    [[nodiscard]] bool is_consistent() const;
    /// Returns the names of a znode's children in ascending order.
    [[nodiscard]] SharedList<std::string> children_of(const std::string& path) const;
};

/// Returns a database with the given persistent znodes. The list must name each parent before its
/// children.
Database make_database(const std::vector<std::pair<std::string, std::string>>& paths_and_data);

/// The service's state for one session's connection. It is lost in a crash.
struct Connection {
    SessionId session = 0;
    /// The sequence number of the client's current connection. It is 0 if the client has not
    /// connected since the service started.
    std::int64_t number = 0;
    std::int64_t taken = 0;       ///< the sequence number (xid) of the last request handled
    std::int64_t sent = 0;        ///< the sequence number of the last reply or event sent
    std::int64_t ticks_left = 0;  ///< the ticks until only the timeout's remainder is left
    std::vector<Watch> watches;
    EL_FIELDS(Connection, session, number, taken, sent, ticks_left, watches)
};

/// The volatile state of the service, which is lost in a crash.
struct ConnectionTable {
    std::vector<Connection> connections;  ///< one for each session, sorted by session id
    bool awaits_remainder = false;        ///< see `Service::tick`
    EL_FIELDS(ConnectionTable, connections, awaits_remainder)
};

/// The messages, trace notes and disk write that the service requests while it handles one event.
struct ServiceEffects {
    std::vector<std::pair<NodeId, ToClient>> sends;
    std::vector<Note> notes;
    bool persist = false;
};

/// The logic of the ZooKeeper-like service. Its state is kept separately, in a durable `Database`
/// and a volatile `ConnectionTable`.
class Service {
 public:
    Service(Database& database, ConnectionTable& connection_table, const SessionOptions& options,
            ServiceEffects& work)
        : db_(database), connection_table_(connection_table), options_(options), work_(work) {}

    /// Starts or restarts the service. No client is connected, and every session gets its full
    /// timeout.
    void start();
    void receive(NodeId client, const ToService& message);
    /// Advances one tick, and expires the sessions that have been silent for too long. Returns the
    /// timeout after which it must be called again.
    TimerSpec tick();
    /// Sets up a session for a client that is already connected when the simulation starts. The
    /// session gets the given ephemeral znodes and watches.
    void admit(NodeId client, const std::vector<Op>& ephemerals, std::vector<Watch> watches);

 private:
    struct Change {
        EventType type;
        std::string path;
    };
    void on(NodeId client, const Connect& m);
    void on(NodeId client, const Ping& m);
    template <class RequestType>
    void on(NodeId client, const RequestType& m);

    void answer(Connection& c, const Create& m, Reply& reply);
    void answer(Connection& c, const Delete& m, Reply& reply);
    void answer(Connection& c, const SetData& m, Reply& reply);
    void answer(Connection& c, const Multi& m, Reply& reply);
    void answer(Connection& c, const Exists& m, Reply& reply);
    void answer(Connection& c, const GetData& m, Reply& reply);
    void answer(Connection& c, const GetChildren& m, Reply& reply);
    void answer(Connection& c, const CloseSession& m, Reply& reply);

    Connection* find(SessionId session);
    Connection* connection_of(NodeId client, const Call& call);
    SessionId open_session(NodeId client);
    void end_session(SessionId session);
    void commit(SessionId session, const std::vector<Op>& ops, Reply& reply);
    Code apply(Database& db, SessionId session, Zxid zxid, const Op& op,
               std::vector<Change>& changes, Reply& reply) const;
    void fire(const std::vector<Change>& changes);
    void send_event(Connection& c, EventType type, const std::string& path);
    void restore_watches(Connection& c, const Connect& m);

    Database& db_;
    ConnectionTable& connection_table_;
    const SessionOptions& options_;
    ServiceEffects& work_;
};

// --- the client ----------------------------------------------------------------------------------

/// The state of a client's session, as in ZooKeeper's client library. A lost connection only moves
/// the client from `connected` back to `connecting`. The client considers the session ended only
/// when the service sends Expired.
enum class ClientState : std::uint8_t { none, connecting, connected };

/// A reply or watch event that may have arrived out of order. The client buffers it until all
/// earlier replies and events have arrived.
struct Early {
    std::int64_t order = 0;
    std::optional<Reply> reply;
    std::optional<WatchEvent> event;
    EL_FIELDS(Early, order, reply, event)
};

struct Client {
    ClientState link = ClientState::none;
    SessionId session = 0;
    std::int64_t life = 0;
    std::int64_t connection = 0;  ///< the sequence number of the latest connection attempt
    std::int64_t xid = 0;         ///< the sequence number of the last request on this connection
    bool waiting = false;         ///< whether the last request is still unanswered
    /// If the pending request sets a watch, this is that watch.
    std::optional<Watch> asked_watch;
    std::int64_t received = 0;  ///< the sequence number of the last reply or event delivered
    Zxid last_zxid = 0;
    std::vector<Watch> watches;  ///< the watches that are set and have not fired
    std::vector<Early> early;    ///< messages that arrived out of order, sorted by `order`
    EL_FIELDS(Client, link, session, life, connection, xid, waiting, asked_watch, received,
              last_zxid, watches, early)

    [[nodiscard]] bool idle() const { return link == ClientState::connected && !waiting; }
    [[nodiscard]] bool watches_path(std::string_view path) const;
};

/// An event that the ZooKeeper client reports to the election protocol.
struct ClientEvent {
    enum class Kind : std::uint8_t {
        opened,       ///< a new session was opened
        reconnected,  ///< the client has reconnected to the same session
        /// The connection is lost, so the outcome of any pending request is unknown.
        disconnected,
        expired,  ///< the session has ended, and its ephemeral znodes are deleted
        reply,
        event,
    };
    Kind kind;
    Reply reply{};
    WatchEvent event{};
};

struct ClientEffects {
    std::vector<ToService> sends;
    std::vector<ClientEvent> events;
    std::vector<Note> notes;
    /// If this has a value, the client's ping timer is restarted with that timeout.
    std::optional<TimerSpec> ping;
    /// If set, the silence timer is restarted with this timeout. The timer detects that the service
    /// has gone silent.
    std::optional<TimerSpec> silence;
    bool cancel_ping = false;
    bool cancel_silence = false;
};

/// The logic of a ZooKeeper client. Its state is kept separately, in a `Client`.
class SessionClient {
 public:
    SessionClient(Client& client, const SessionOptions& options, ClientEffects& work)
        : c_(client), options_(options), work_(work) {}

    /// Opens a new session. `life` is the number of times that the client has started.
    void open(std::int64_t life);
    /// Puts the client directly into the connected state, with a session that `Service::admit` has
    /// created.
    void admitted(SessionId session, std::int64_t life, Zxid last_zxid, std::vector<Watch> watches);
    /// Sends a request. The client must be `idle()`.
    void ask(Request request);
    void receive(const ToClient& message);
    void ping_due();
    /// Handles the expiry of the silence timer. That timer expires when the service has been silent
    /// for 2/3 of the session timeout, or when a connection attempt has gone unanswered for
    /// `connect_timeout`.
    void silence();

 private:
    void connect();
    void disconnect();
    void reset_read_timeout();
    void on(const Connected& m);
    void on(const Expired& m);
    void on(const ConnectionClosed& m);
    void on(const Pong& m);
    void on(const Reply& m) { enqueue({m.order, m, {}}, m.session, m.connection); }
    void on(const WatchEvent& m) { enqueue({m.order, {}, m}, m.session, m.connection); }
    void enqueue(Early message, SessionId session, std::int64_t connection);
    void deliver_in_order();
    void deliver(const Reply& m);
    void deliver(const WatchEvent& m);

    Client& c_;
    const SessionOptions& options_;
    ClientEffects& work_;
};

// --- applying the effects ------------------------------------------------------------------------

template <class Effects>
void apply_effects(ServiceEffects& work, Effects& effects) {
    if (work.persist) {
        effects.persist();
    }
    for (const Note& note : work.notes) {
        effects.note(note);
    }
    for (auto& [to, message] : work.sends) {
        std::visit([&, client = to](auto& m) { effects.send(client, std::move(m)); }, message);
    }
}

/// Applies a client's effects from `work`, and sends its messages to node `service`. The caller
/// must handle `work.events` itself. The enum `Timer` must have the values `ping` and `silence`.
template <class Timer, class Effects>
void apply_effects(ClientEffects& work, NodeId service, Effects& effects) {
    for (const Note& note : work.notes) {
        effects.note(note);
    }
    if (work.cancel_ping) {
        effects.cancel_timer(Timer::ping);
    }
    if (work.cancel_silence) {
        effects.cancel_timer(Timer::silence);
    }
    if (work.ping) {
        effects.set_timer(Timer::ping, *work.ping);
    }
    if (work.silence) {
        effects.set_timer(Timer::silence, *work.silence);
    }
    for (ToService& message : work.sends) {
        std::visit([&](auto& m) { effects.send(service, std::move(m)); }, message);
    }
}

}  // namespace electionlab::coordination
