// Kubernetes' leader election: the leader must keep renewing a lease record on the API server, or
// another node takes over. Each member runs client-go's election loop, which is called the elector.
//
// Source:      kubernetes/client-go, tools/leaderelection/leaderelection.go (Run, acquire, renew,
//              tryAcquireOrRenew, release) and resourcelock/leaselock.go, as of Kubernetes 1.31.
//              The timeout of a request, half of RenewDeadline, is from controller-runtime.
// Modelled:    LeaderElectionRecord with all its fields and its resolution of whole seconds;
//              optimistic concurrency by resource version; a leader's fast update and the slow path
//              through Get; JitterUntil and PollImmediateUntil; ReleaseOnCancel; an identity made
//              of host and process. As in Go, observed time comes from the local monotonic clock.
//              The record holds wall-clock times, but no decision depends on them.
// Left out:    The callbacks, metrics, the health check, coordinated election (KEP-4355), and an
//              API server of several replicas.
// Deviations:  An elector that stops leading runs again immediately. client-go leaves this decision
//              to the application. Most applications exit, which corresponds to a crash and a
//              restart here.
// Assumptions: The API server keeps its disk, nobody deletes the lease, and nodes do not pause. The
//              ratio of the fastest to the slowest clock rate is below LeaseDuration /
//              (RenewDeadline + RetryPeriod + the duration of one attempt). The comment in
//              client-go gives it as about LeaseDuration / RenewDeadline.
// Cost:        The leader needs 2 messages per RetryPeriod. Every other node needs 2 messages per
//              attempt, and waits between RetryPeriod and RetryPeriod * (1 + JitterFactor) before
//              the next attempt. An election needs 4 messages.
// Weaknesses:  client-go provides no fencing, as its own documentation says. A leader keeps acting
//              until its RenewDeadline, even if it sees that another node holds the lease.
// Scenarios:   tests/scenarios/kubernetes_lease/
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& kubernetes_lease_display();

/// Known bugs that the option `mutations` can inject. docs/validation/museum.md describes each one.
enum class KubernetesMutation : std::uint8_t {
    no_stop_callback,       ///< bug: a leader keeps acting after its renew deadline
    wall_clock_lease,       ///< bug: a candidate trusts the holder's wall-clock timestamp
    retry_longer_than_ttl,  ///< bug: renew_deadline_ms may exceed lease_duration_ms
    own_lease_duration,     ///< bug: a candidate uses its own lease duration, not the holder's
};

struct KubernetesOptions {
    Duration lease_duration = seconds(15);
    Duration renew_deadline = seconds(10);
    Duration retry_period = seconds(2);
    std::int64_t jitter_percent = 120;
    Duration request_timeout = seconds(5);
    bool release_on_cancel = false;
    bool stable_identity = false;
    Mutations<KubernetesMutation> mutations;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("lease_duration_ms", self.lease_duration,
               "How long the record must stay unchanged before a candidate takes over; at least "
               "1000. The record stores it rounded down to whole seconds.");
        option("renew_deadline_ms", self.renew_deadline,
               "How long a leader tries to renew before it gives up; below lease_duration_ms and "
               "above retry_period_ms times the jitter factor. If not given, it is at most two "
               "thirds of lease_duration_ms.");
        option("retry_period_ms", self.retry_period,
               "Time between a leader's renewals, and between retries; above 0. If not given, it "
               "is at most a fifth of renew_deadline_ms.");
        option("jitter_percent", self.jitter_percent,
               "A candidate adds a random delay of up to this percentage of retry_period_ms to "
               "each wait; at most 10000. client-go's JitterFactor of 1.2 corresponds to 120.");
        option("request_timeout_ms", self.request_timeout,
               "How long a request to the API server may take; above 0. If not given, it is at "
               "most half of renew_deadline_ms.");
        option("release_on_cancel", self.release_on_cancel,
               "Whether a leader that stops clears the record, so that its successor does not have "
               "to wait.");
        option("stable_identity", self.stable_identity,
               "Whether a restarted process keeps its identity, as it does if the identity is just "
               "the pod's name.");
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given);

    /// Returns the shortest and the longest time that a candidate waits between two attempts to
    /// acquire the lease.
    [[nodiscard]] DurationRange jittered() const {
        return {retry_period, retry_period + Duration{retry_period.ns / 100 * jitter_percent}};
    }
};

struct KubernetesLease {
    using Options = KubernetesOptions;

    /// The lease record that the API server stores (client-go's LeaderElectionRecord). `holder` and
    /// `process` together identify the lease holder.
    struct Record {
        NodeId holder = no_node;
        std::int64_t process = 0;
        std::int64_t lease_duration_seconds = 0;
        /// When the holder acquired the lease, by the holder's wall clock. No decision depends on
        /// this time.
        Instant acquire_time;
        Instant renew_time;
        Epoch leader_transitions = 0;
        EL_FIELDS(Record, holder, process, lease_duration_seconds, acquire_time, renew_time,
                  leader_transitions)
    };

    // --- messages ---
    struct Get {
        std::int64_t request = 0;
        EL_FIELDS(Get, request)
    };
    struct GetReply {
        std::int64_t request = 0;
        bool found = false;
        std::int64_t resource_version = 0;
        Record record;
        EL_FIELDS(GetReply, request, found, resource_version, record)
    };
    /// Asks the API server to create the lease record. The request fails if the record already
    /// exists.
    struct Create {
        std::int64_t request = 0;
        Record record;
        EL_FIELDS(Create, request, record)
    };
    /// Asks the API server to replace the lease record. The request succeeds only if
    /// `resource_version` is still the record's current version.
    struct Update {
        std::int64_t request = 0;
        std::int64_t resource_version = 0;
        Record record;
        EL_FIELDS(Update, request, resource_version, record)
    };
    struct UpdateReply {
        std::int64_t request = 0;
        bool written = false;  ///< false if the write was rejected as a conflict
        std::int64_t resource_version = 0;
        EL_FIELDS(UpdateReply, request, written, resource_version)
    };
    using Message = std::variant<Get, GetReply, Create, Update, UpdateReply>;

    // --- commands ---
    /// Tells a member to stop its election loop. This models a Go program that cancels its context
    /// after finishing its work.
    struct Cancel {
        EL_FIELDS(Cancel)
    };
    /// Tells a member to restart its election loop after a Cancel command.
    struct Run {
        EL_FIELDS(Run)
    };
    /// Tells the API server to delete the lease, as an operator might.
    struct DeleteLease {
        EL_FIELDS(DeleteLease)
    };
    /// Like Cancel, but a new process soon takes the member's place, as after the deletion of a
    /// pod.
    struct Resign {
        EL_FIELDS(Resign)
    };
    using Command = std::variant<Cancel, Run, DeleteLease, Resign>;

    // --- state ---
    struct Disk {
        /// Whether the lease record exists. Only the API server uses this field.
        bool exists = false;
        /// The version of the lease record, which every write increments. Only the API server uses
        /// this field.
        std::int64_t resource_version = 0;
        Record record;  ///< The stored lease record. Only the API server uses this field.
        /// A member increases this number each time it starts. A lease holder is identified by its
        /// node id and this number.
        std::int64_t process = 0;
        EL_FIELDS(Disk, exists, resource_version, record, process)
    };
    enum class Phase : std::uint8_t { acquiring, renewing, releasing, stopped };
    enum class Step : std::uint8_t { none, fast_update, get, create, update, release };
    /// The state of a member's election loop (client-go's LeaderElector). The API server does not
    /// use this state.
    struct Memory {
        Phase phase = Phase::acquiring;
        /// Whether the member acts as leader. In client-go, a member does so from the callback
        /// OnStartedLeading until the callback OnStoppedLeading.
        bool acts = false;
        /// The lease record's `leader_transitions` when this member last acquired or renewed the
        /// lease.
        Epoch epoch = 0;
        /// Whether a renewal of the lease is in progress. The leader retries the renewal until it
        /// succeeds or the renew deadline passes.
        bool in_loop = false;
        Step step = Step::none;    ///< the request whose reply the member is waiting for
        std::int64_t request = 0;  ///< the sequence number of the latest request
        /// The local time at which the current attempt to acquire or renew the lease began.
        Instant tried_at;
        /// The last lease record that the member has read or written (client-go's observedRecord).
        Record observed;
        /// The local time at which `observed` was set (client-go's observedTime).
        Instant observed_at;
        /// The lease record that the last Get returned (client-go's observedRawRecord).
        Record got;
        Record written;                     ///< the lease record that the member is trying to write
        std::int64_t resource_version = 0;  ///< the lease's version at the last read or write
        EL_FIELDS(Memory, phase, acts, epoch, in_loop, step, request, tried_at, observed,
                  observed_at, got, written, resource_version)
    };
    using State = electionlab::State<KubernetesLease>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { retry, deadline, request };
    static std::vector<ActorKind> actors(const Options&, NodeId) { return {{"API server", 1}}; }

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context& ctx);
    static ElectionState election_state(const State& s, const Options& options, NodeId node);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = kubernetes_lease_display;
    static constexpr std::array<Invariant<KubernetesLease>, 1> invariants();

 private:
    // --- the API server ---
    static void on(State& s, const Context& ctx, NodeId from, const Get& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Create& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Update& m, Effects& effects);
    static void store(State& s, NodeId from, std::int64_t request, bool allowed,
                      const Record& record, Effects& effects);
    // --- a member ---
    static void on(State& s, const Context& ctx, NodeId from, const GetReply& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const UpdateReply& m,
                   Effects& effects);
    static void run(State& s, const Context& ctx, Effects& effects);
    static void try_acquire_or_renew(State& s, const Context& ctx, Effects& effects);
    static void get(State& s, const Context& ctx, Effects& effects);
    static void update(State& s, const Context& ctx, Step step, const Record& record,
                       Effects& effects);
    static void finish_attempt(State& s, const Context& ctx, bool succeeded, Effects& effects);
    static void renew(State& s, const Context& ctx, Effects& effects);
    static void stop(State& s, const Context& ctx, bool cancelled, Effects& effects);
    static void finish_stopping(State& s, const Context& ctx, bool cancelled, Effects& effects);
};

}  // namespace electionlab
