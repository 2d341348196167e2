// Leases for leadership: a manager grants leadership for a limited time. A leader that cannot renew
// its lease steps down on its own.
//
// Source:      C. G. Gray, D. R. Cheriton, "Leases: An Efficient Fault-Tolerant Mechanism for
//              Distributed File Cache Consistency", SOSP 1989 (terms, renewal, clocks, the server's
//              recovery by waiting for the longest term); M. Burrows, "The Chubby Lock Service",
//              OSDI 2006, section 2.4 (sequencers, here fencing numbers).
// Modelled:    One manager, which is not a member; a single lease of fixed length; renewal, expiry
//              and release; a fencing number that grows with every grant; members that keep
//              retrying; recovery of the manager, either from durable grants or by waiting until
//              any lease must have expired.
// Left out:    Multiple leases, leases shared by readers, callbacks that ask a holder to release.
// Deviations:  In the paper, a holder subtracts a bound on clock error from its lease. Here the
//              bound is on clock rates, so a holder relies on D (1 - rho) / (1 + rho) of a lease of
//              length D, counted from when it sent the request.
// Assumptions: Every clock runs at a rate within 1 +- rho. All clocks are monotonic, so jumps of
//              the wall clock have no effect. A holder is not paused between reading its clock and
//              acting. The manager keeps its disk.
// Cost:        An Ask and an Answer per grant, per renewal, and per retry of a waiting member.
// Weaknesses:  The manager is a single point of failure; a pause past the end of the lease makes
//              two leaders, which only the fencing number can tell apart.
// Scenarios:   tests/scenarios/lease/
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/services/count_from.h"

namespace electionlab {

struct LeaseOptions {
    Duration lease_ttl = ms(150);
    Duration renew_interval = ms(50);
    DurationRange retry_interval{ms(30), ms(60)};
    std::int64_t drift_bound_ppm = 200;
    CountFrom count_from = CountFrom::sending;
    bool durable_grants = true;

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("lease_ttl_ms", self.lease_ttl,
               "How long a lease lasts on the manager's clock, counted from the last request that "
               "it granted; above 0.");
        option("renew_interval_ms", self.renew_interval,
               "Time between a holder's renewal requests. Must be below the part of lease_ttl_ms "
               "that the holder relies on.");
        option(
            "retry_interval_ms", self.retry_interval,
            "Range of the random time between requests from a member without the lease; above 0.");
        option("drift_bound_ppm", self.drift_bound_ppm,
               "The assumed bound rho on clock drift, in parts per million; below 500000. A holder "
               "relies on only (1 - rho) / (1 + rho) of lease_ttl_ms.");
        option("count_from", self.count_from,
               "When a holder starts timing its lease: on sending the request, or on receiving the "
               "answer, which is unsafe.");
        option("durable_grants", self.durable_grants,
               "Whether the manager stores the lease holder on disk. If not, it waits for a whole "
               "lease_ttl_ms after a crash before it grants a lease.");
    }
    void validate(NodeId nodes) const;

    /// What a holder relies on, on its own clock: lease_ttl (1 - rho) / (1 + rho), rounded down.
    [[nodiscard]] Duration held() const;
};

struct Lease {
    using Options = LeaseOptions;

    // --- messages ---
    /// "Give me the lease, or renew it": to the manager.
    struct Ask {
        Instant asked_at;  ///< on the asker's clock; the manager only sends it back
        EL_FIELDS(Ask, asked_at)
    };
    /// Who holds the lease, to everybody who asks: the asker itself if it was granted.
    struct Answer {
        Instant asked_at;         ///< of the request that this answers
        NodeId holder = no_node;  ///< nobody: the manager has crashed and waits
        Epoch token = 0;          ///< fencing number of the holder's lease; else of the last one
        EL_FIELDS(Answer, asked_at, holder, token)
    };
    /// "I do not act any more": gives the lease of this number back.
    struct Release {
        Epoch token = 0;
        Instant given_back_at{};  ///< on the holder's clock: what it asks later is another matter
        EL_FIELDS(Release, token, given_back_at)
    };
    using Message = std::variant<Ask, Answer, Release>;

    /// A member that holds the lease gives it back, and does not ask for a whole term.
    struct Resign {
        EL_FIELDS(Resign)
    };
    using Command = std::variant<Resign>;

    // --- state ---
    /// The manager's; members write nothing down.
    struct Disk {
        Epoch token = 0;          ///< of the last grant: rises, or a number would be given twice
        NodeId holder = no_node;  ///< with durable_grants: whose lease it was
        EL_FIELDS(Disk, token, holder)
    };
    struct Memory {
        NodeId holder =
            no_node;           ///< a member: whom it believes to hold the lease; the manager knows
        Epoch token = 0;       ///< a member: the highest number that it was told
        Instant until;         ///< own clock: when this belief, or the manager's lease, ends
        Instant since;         ///< a member: answers to what it asked before this do not count
        bool waits = false;    ///< the manager: grants nothing until the longest lease is over
        Epoch given_back = 0;  ///< a member: the number of the lease that it last gave back
        Instant asked_at;      ///< the manager: when its holder last asked, by the holder's clock
        EL_FIELDS(Memory, holder, token, until, since, waits, given_back, asked_at)
    };
    using State = electionlab::State<Lease>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { ask, expiry };
    static std::vector<ActorKind> actors(const Options&, NodeId) { return {{"lease manager", 1}}; }

    // --- inputs ---
    static Disk initial_disk(const Options&, NodeId) { return {}; }
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static constexpr std::array<Promise<Lease>, 1> invariants();
    static std::vector<Property<Lease>> properties();

 private:
    // the manager
    static void on(State& s, const Context& ctx, NodeId from, const Ask& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Release& m, Effects& effects);
    static void lend(State& s, const Context& ctx, NodeId holder, Effects& effects);
    static void set_free(State& s, const Context& ctx, Effects& effects);
    // a member
    static void on(State& s, const Context& ctx, NodeId from, const Answer& m, Effects& effects);
    static void ask(State& s, const Context& ctx, Effects& effects);
    static void ask_later(const State& s, const Context& ctx, Effects& effects);
    static void believe(State& s, const Context& ctx, NodeId holder, Instant until,
                        Effects& effects);
    static void forget(State& s, Effects& effects);
};

}  // namespace electionlab
