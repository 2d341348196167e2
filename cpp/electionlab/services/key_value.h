// A key-value service modelled on etcd, with revisions, leases, transactions and watches.
//
// Source:      etcd 3.5: api/etcdserverpb/rpc.proto, server/storage/mvcc (revisions), server/lease/
//              lessor.go (leases), client/v3/lease.go and watch.go (what a client sends).
// Modelled:    One revision for the whole store, which every writing transaction increments. Each
//              key's create revision, mod revision and version. Keys attached to a lease, which are
//              deleted in one revision when the lease is revoked or expires. Transactions that
//              compare a create revision. Ranges by prefix, in order of creation. Watches that
//              start at a past revision. Compaction. Leases that get their full TTL again after a
//              restart (etcd's Promote).
// Left out:    Other comparisons and operations, values that are not numbers, users, and
//              replication by Raft. The service is a single simulated node, which may be down.
// Deviations:  The network here may duplicate and reorder messages, which etcd's connections do
//              not. The service therefore drops a write or watch request if it has seen a newer one
//              from that client. If a write is repeated, it only repeats its reply.
// Scenarios:   tests/scenarios/etcd_recipe/
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/fields.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"

namespace electionlab::kv {

using Revision = std::int64_t;
using LeaseId = std::int64_t;
inline constexpr LeaseId no_lease = 0;

struct KeyValue {
    std::string key;
    NodeId value = no_node;  ///< in an election, a key's value is the candidate
    Revision create_revision = 0;
    Revision mod_revision = 0;
    /// The key's version, which is 1 at creation and increases with every put.
    std::int64_t version = 0;
    LeaseId lease = no_lease;
    EL_FIELDS(KeyValue, key, value, create_revision, mod_revision, version, lease)
};

/// A change of one key, which is either a put or a deletion. It happened at revision
/// `kv.mod_revision`.
struct KeyEvent {
    bool deleted = false;
    KeyValue kv;
    EL_FIELDS(KeyEvent, deleted, kv)
};

// --- messages (a reply repeats the sequence number of its request) ---

struct LeaseGrant {
    std::int64_t request = 0;
    Duration ttl;
    Instant sent_at{};  ///< as in `LeaseKeepAlive`
    EL_FIELDS(LeaseGrant, request, ttl, sent_at)
};
struct LeaseGrantReply {
    std::int64_t request = 0;
    LeaseId lease = no_lease;
    Duration ttl;
    Instant sent_at{};  ///< of the try that created the lease
    EL_FIELDS(LeaseGrantReply, request, lease, ttl, sent_at)
};
struct LeaseKeepAlive {
    LeaseId lease = no_lease;
    /// The time at which the client sent this request, on the client's clock. The reply repeats
    /// this time, so that the client knows which request the reply answers. The real etcd needs no
    /// such field, because its replies arrive in the order of the requests.
    Instant sent_at;
    EL_FIELDS(LeaseKeepAlive, lease, sent_at)
};
struct LeaseKeepAliveReply {
    LeaseId lease = no_lease;
    Instant sent_at;
    Duration ttl;  ///< the renewed TTL, or 0 if the lease does not exist
    EL_FIELDS(LeaseKeepAliveReply, lease, sent_at, ttl)
};
struct LeaseRevoke {
    std::int64_t request = 0;
    LeaseId lease = no_lease;
    EL_FIELDS(LeaseRevoke, request, lease)
};

enum class Order : std::uint8_t { first_created, last_created };
struct Range {
    std::int64_t request = 0;
    std::string prefix;
    Order order = Order::first_created;
    /// If this is not 0, only keys created at or before this revision are returned.
    Revision max_create_revision = 0;
    std::int64_t limit = 0;  ///< the maximum number of keys, or 0 for all
    EL_FIELDS(Range, request, prefix, order, max_create_revision, limit)
};
struct RangeReply {
    std::int64_t request = 0;
    Revision revision = 0;  ///< the store's revision at the time of the reply
    std::vector<KeyValue> kvs;
    EL_FIELDS(RangeReply, request, revision, kvs)
};

enum class Then : std::uint8_t { put, erase };
/// A conditional write, as in an etcd transaction. If the stored key was created at revision
/// `create_revision`, the transaction puts or deletes the key. Otherwise it only reads the key. A
/// `create_revision` of 0 requires that the key does not exist.
struct Txn {
    std::int64_t request = 0;
    std::string key;
    Revision create_revision = 0;
    Then then = Then::put;
    NodeId value = no_node;  ///< in an election, a key's value is the candidate
    LeaseId lease = no_lease;
    EL_FIELDS(Txn, request, key, create_revision, then, value, lease)
};
struct TxnReply {
    std::int64_t request = 0;
    Revision revision = 0;
    bool succeeded = false;
    bool lease_not_found = false;  ///< whether the put failed because its lease does not exist
    std::optional<KeyValue> kv;    ///< the existing key, if the comparison failed
    EL_FIELDS(TxnReply, request, revision, succeeded, lease_not_found, kv)
};

/// Creates or replaces one of the client's watches. The watch reports all events from
/// `start_revision` on.
struct WatchCreate {
    std::int64_t request = 0;
    std::int64_t watch = 0;
    std::string key;
    bool prefix = false;  ///< whether to watch all keys that start with `key`
    Revision start_revision = 0;
    EL_FIELDS(WatchCreate, request, watch, key, prefix, start_revision)
};
struct WatchCancel {
    std::int64_t watch = 0;
    EL_FIELDS(WatchCancel, watch)
};
struct WatchReply {
    std::int64_t watch = 0;
    std::string key;  ///< the watched key or prefix
    /// True if the service has cancelled the watch, because compaction has already discarded the
    /// events at the watch's start revision.
    bool compacted = false;
    std::vector<KeyEvent> events;
    EL_FIELDS(WatchReply, watch, key, compacted, events)
};

// --- the service --------------------------------------------------------------------------------

struct GrantedLease {
    LeaseId id = no_lease;
    Duration ttl;
    EL_FIELDS(GrantedLease, id, ttl)
};

/// The service's durable state.
struct Store {
    /// The store's current revision. As in etcd, an empty store has revision 1.
    Revision revision = 1;
    Revision compacted = 0;
    LeaseId last_lease = no_lease;
    std::vector<KeyValue> keys;        ///< sorted by key
    std::vector<GrantedLease> leases;  ///< sorted by id
    std::vector<KeyEvent> history;     ///< the events after revision `compacted`
    EL_FIELDS(Store, revision, compacted, last_lease, keys, leases, history)

    /// The history keeps at most this many events. Older events are discarded, which etcd calls
    /// compaction.
    static constexpr std::size_t max_history = 128;

    [[nodiscard]] const KeyValue* find(std::string_view key) const;
    [[nodiscard]] const GrantedLease* find_lease(LeaseId id) const;
    [[nodiscard]] std::vector<KeyValue> range(const Range& asked) const;

    LeaseId grant(Duration ttl);
    /// Revokes a lease and deletes its keys in one revision. Returns false if the lease does not
    /// exist.
    bool revoke(LeaseId id);
    TxnReply commit(const Txn& txn);
    /// Returns the events of a key or prefix, from revision `from` on.
    [[nodiscard]] std::vector<KeyEvent> events(std::string_view key, bool prefix,
                                               Revision from) const;

 private:
    void put(const Txn& txn);
    void record_event(bool deleted, KeyValue kv);
};

struct Watch {
    NodeId client = no_node;
    std::int64_t watch = 0;
    std::string key;
    bool prefix = false;
    std::int64_t request = 0;  ///< The sequence number of the request that created the watch.
    Revision next = 0;         ///< the first revision not yet reported to the client
    EL_FIELDS(Watch, client, watch, key, prefix, request, next)
};
struct Expiry {
    LeaseId id = no_lease;
    Instant at;  ///< when the lease expires, on the service's clock
    EL_FIELDS(Expiry, id, at)
};
/// What the service remembers of a client, so that each of its writes takes effect only once.
struct Connection {
    NodeId client = no_node;
    /// The highest sequence number among the write requests received from this client.
    std::int64_t newest = -1;
    /// The latest replies, which the service sends again if the client repeats its request.
    std::optional<LeaseGrantReply> grant{};
    std::optional<TxnReply> txn{};
    EL_FIELDS(Connection, client, newest, grant, txn)

    /// Returns whether a write request is newer than all earlier ones, and records its number.
    bool accept(std::int64_t request);
};

/// The service's volatile state, which is lost in a crash.
struct Service {
    /// The time at which the service started, on its own clock. The service checks for expired
    /// leases at regular intervals from this time on.
    Instant started;
    std::vector<Watch> watches;
    std::vector<Expiry> expiries;
    std::vector<Connection> connections;
    EL_FIELDS(Service, started, watches, expiries, connections)

    /// Returns a client's connection, which is opened if necessary.
    Connection& connection(NodeId client);
    /// Sets the lease's expiry time to `ends`.
    void renew(LeaseId id, Instant ends);
    void drop(LeaseId id);
    /// Restarts every lease, so that it expires after its full TTL plus `extend`. etcd does the
    /// same when a server becomes leader.
    void promote(const Store& store, Instant now, Duration extend);
    /// Returns the leases that have expired by `now`.
    [[nodiscard]] std::vector<LeaseId> expired(Instant now) const;
    /// Returns when the service will next notice an expired lease. The service checks the leases
    /// only every `interval`, so this is the first check at or after the earliest expiry. Returns
    /// `never` if there are no leases.
    [[nodiscard]] Instant next_poll(Duration interval) const;

    /// Creates a watch, and sends the client all events since the watch's start revision. Does
    /// nothing if a newer request from this client has already created a watch with the same id.
    template <class Effects>
    void watch(const Store& store, NodeId client, const WatchCreate& asked, Effects& effects) {
        if (!replace_watch(client, asked)) {
            return;
        }
        if (asked.start_revision <= store.compacted) {
            effects.send(client, WatchReply{asked.watch, asked.key, true, {}});
            return;
        }
        watches.push_back(
            {client, asked.watch, asked.key, asked.prefix, asked.request, asked.start_revision});
        notify(store, watches.back(), effects);
    }
    void cancel(NodeId client, std::int64_t watch);
    /// Sends each watching client the events that match its watch and have not been reported to it
    /// yet.
    template <class Effects>
    void notify(const Store& store, Effects& effects) {
        for (Watch& watch : watches) {
            notify(store, watch, effects);
        }
    }

 private:
    /// Cancels the client's existing watch that has the same id as `asked`, and returns true.
    /// However, if the existing watch came from a newer request, `asked` is outdated. The function
    /// then changes nothing and returns false.
    bool replace_watch(NodeId client, const WatchCreate& asked);
    template <class Effects>
    static void notify(const Store& store, Watch& watch, Effects& effects) {
        if (watch.next > store.revision) {
            return;
        }
        std::vector<KeyEvent> events = store.events(watch.key, watch.prefix, watch.next);
        watch.next = store.revision + 1;
        if (!events.empty()) {
            effects.send(watch.client,
                         WatchReply{watch.watch, watch.key, false, std::move(events)});
        }
    }
};

/// Returns the time of the first periodic poll at or after `at`. Polls start at `first` and repeat
/// every `interval`. If the interval is 0, returns `at`.
Instant poll_at_or_after(Instant first, Duration interval, Instant at);

}  // namespace electionlab::kv
