// Multi-Paxos, which runs one instance of Paxos for each position ("slot") of a log. A node becomes
// the leader by completing phase 1 of Paxos once for all slots.
//
// Source:      L. Lamport, "Paxos Made Simple", ACM SIGACT News 32(4), 2001, section 3. Practice:
//              T. Chandra, R. Griesemer and J. Redstone, "Paxos Made Live", PODC 2007, and R. van
//              Renesse and D. Altinbuken, "Paxos Made Moderately Complex", ACM Computing Surveys
//              47(3), 2015.
// Modelled:    The leader (the paper's distinguished proposer) runs phase 1 once, and then phase 2
//              for each slot. It proposes the values found in phase 1 again, fills gaps with
//              no-ops, sends heartbeats, and steps down when it sees a higher ballot. Failure
//              timeouts are random or depend on the node id. Lost requests and replies are sent
//              again.
// Left out:    Clients, snapshots, leases of the leader, membership change.
// Deviations:  Section 3 leaves failure detection open, so heartbeats and timeouts follow common
//              practice. A promise reports the whole log, and a new leader proposes all of it
//              again, even the slots that it knows are chosen.
// Assumptions: Crash faults, a durable disk. Safety needs no timing at all; liveness needs more
//              than half of all nodes up and connected, and a leader timeout well above four
//              one-way delays.
// Cost:        An uncontested election takes 2(n-1) messages and n-1 heartbeats. Each value after
//              that takes 2(n-1) messages.
// Weaknesses:  A node that cannot hear the leader keeps starting higher ballots, which force the
//              leader to step down.
// Scenarios:   tests/scenarios/multi_paxos/
#pragma once

#include <array>
#include <optional>
#include <variant>
#include <vector>

#include "electionlab/node/protocol.h"
#include "electionlab/protocols/paxos/ballot.h"
#include "electionlab/protocols/shared/log_invariants.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& multi_paxos_display();

struct MultiPaxosOptions {
    DurationRange leader_timeout{ms(150), ms(300)};
    Duration heartbeat_interval = ms(50);
    Duration rank_step{};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("leader_timeout_ms", self.leader_timeout,
               "Range of the time that a node waits to hear from a leader before it runs for "
               "election. Should exceed the heartbeat interval.");
        option("heartbeat_interval_ms", self.heartbeat_interval,
               "Time between a leader's heartbeats; above 0, below the leader timeout.");
        option("rank_step_ms", self.rank_step,
               "If above 0, timeouts are not random: a node waits for the minimum of "
               "leader_timeout_ms plus this time for each lower node. Should then exceed two "
               "one-way delays, so that the lowest node is not overtaken.");
    }
    /// Throws `InvalidArgument`, with the option's name, if an option is invalid.
    void validate(NodeId nodes) const;
    void derive(const Value& given) {
        fit_interval(given, "heartbeat_interval_ms", heartbeat_interval, leader_timeout);
    }
    [[nodiscard]] std::vector<std::string> warnings() const {
        return late_heartbeats(heartbeat_interval, "leader_timeout_ms", leader_timeout);
    }

    [[nodiscard]] TimerSpec leader_timeout_of(NodeId node) const {
        return rank_step.ns == 0 ? TimerSpec::between(leader_timeout)
                                 : TimerSpec::fixed(leader_timeout.min + rank_step * (node - 1));
    }
};

struct MultiPaxos {
    using Options = MultiPaxosOptions;
    using Nodes = NodeSet<max_ballot_nodes>;
    /// The value in one slot of the log. An empty value is a no-op.
    using Value = std::optional<LogValue>;

    /// The proposal with the highest ballot that an acceptor has accepted in one slot of the log.
    /// If the acceptor has accepted nothing in that slot, `ballot.round` is 0.
    struct Accepted {
        Ballot ballot;
        Value value;
        EL_FIELDS(Accepted, ballot, value)
        static constexpr bool zero_is_none = true;
    };

    // --- messages ---
    /// Phase 1a: a candidate asks for a promise that covers all slots at once.
    struct Prepare {
        Ballot ballot;
        EL_FIELDS(Prepare, ballot)
    };
    /// Phase 1b: an acceptor promises to accept no lower ballot, and reports what it has accepted.
    struct Promise {
        Ballot ballot;
        std::vector<Accepted> accepted;  ///< the acceptor's whole log, starting with slot 1
        EL_FIELDS(Promise, ballot, accepted)
    };
    /// Phase 2a: the leader asks the acceptors to accept a value in one slot.
    struct Accept {
        Ballot ballot;
        std::int64_t slot = 0;
        Value value;
        EL_FIELDS(Accept, ballot, slot, value)
    };
    /// Phase 2b: an acceptor confirms that it has accepted the value in this slot.
    struct AcceptReply {
        Ballot ballot;
        std::int64_t slot = 0;
        EL_FIELDS(AcceptReply, ballot, slot)
    };
    struct Heartbeat {
        Ballot ballot;
        /// The number of log slots for which the leader has proposed a value in this ballot.
        std::int64_t proposed = 0;
        /// The leader knows that all slots from 1 up to this one are chosen.
        std::int64_t chosen = 0;
        EL_FIELDS(Heartbeat, ballot, proposed, chosen)
    };
    /// A follower asks the leader to resend slots. The follower has accepted the first `held` slots
    /// in this ballot, and needs the slots after them.
    struct Missing {
        Ballot ballot;
        std::int64_t held = 0;
        EL_FIELDS(Missing, ballot, held)
    };
    /// An acceptor sends this to reject a message. `ballot` is the rejected message's ballot, and
    /// `promised` is the higher ballot that the acceptor has promised.
    struct Nack {
        Ballot ballot;
        Ballot promised;
        EL_FIELDS(Nack, ballot, promised)
    };
    using Message = std::variant<Prepare, Promise, Accept, AcceptReply, Heartbeat, Missing, Nack>;

    /// A client asks the leader to put a value into the next slot.
    struct Propose {
        LogValue value;
        EL_FIELDS(Propose, value)
    };
    using Command = std::variant<Propose>;

    // --- state ---
    /// One entry of an acceptor's history. It says that the acceptor once accepted `value` in the
    /// log position `slot` under `ballot`.
    struct Vote {
        std::int64_t slot = 0;
        Ballot ballot;
        Value value;
        EL_FIELDS(Vote, slot, ballot, value)
    };
    /// The content of one log slot. It leaves out the ballot, so that the entry stays the same when
    /// a new leader proposes the same value again.
    struct Entry {
        bool hole = false;  ///< True if the node has not accepted any value in this slot yet.
        Value value;
        [[nodiscard]] std::string label() const {
            return hole ? "" : value ? value->label() : "no-op";
        }
        EL_FIELDS(Entry, hole, value)
    };
    /// The acceptor's durable state. The acceptor writes it to disk before it sends an answer.
    struct Disk {
        Ballot promised;
        /// The accepted proposal of each slot, starting with slot 1.
        std::vector<Accepted> accepted;
        // Only the safety checks read the remaining fields.
        std::vector<Vote> history;  ///< every proposal ever accepted, ordered by slot
        /// The slots in which this node has replaced an accepted value with a different value, in
        /// ascending order.
        std::vector<std::int64_t> changed;
        /// A copy of `accepted` without the ballots, in the form that the log invariants read.
        Log<Entry> entries;
        EL_FIELDS(Disk, promised, accepted, history, changed, entries)
    };
    struct Memory {
        Role role = Role::follower;
        NodeId leader = no_node;
        /// The node knows that all slots from 1 up to this one are chosen.
        std::int64_t chosen = 0;
        std::int64_t round_seen = 0;  ///< the highest round that any Nack has reported
        Nodes promises;  ///< At a candidate, the nodes that have promised the candidate's ballot.
        /// While the node is a candidate, this holds one proposal per log slot. It is the proposal
        /// with the highest ballot that any promise has reported for that slot.
        std::vector<Accepted> reported;
        /// While the node leads, this holds one set of nodes per log slot. Each set contains the
        /// nodes that have accepted the leader's proposal for that slot.
        std::vector<Nodes> acceptors;
        GhostState<Entry, Ballot> ghost;
        EL_FIELDS(Memory, role, leader, chosen, round_seen, promises, reported, acceptors, ghost)
    };
    using State = electionlab::State<MultiPaxos>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { leader, heartbeat };

    // --- functions that the simulator and the model checker call ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static void on_command(State& s, const Context& ctx, const Command& command, Effects& effects);
    static View view(const State& s, const Context&) {
        return {s.memory.role, s.memory.leader, s.disk.promised.epoch()};
    }
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = multi_paxos_display;
    /// Tells the model checker which fields hold round numbers, so that it can renumber them. It
    /// may renumber a ballot's `round`, but not the ballot's `node`.
    static constexpr bool is_epoch(std::string_view of, std::string_view field) {
        return (of == "Ballot" && field == "round") || field == "round_seen";
    }
    static constexpr std::array<electionlab::Invariant<MultiPaxos>, 2> invariants();
    static std::vector<Property<MultiPaxos>> properties();

    // --- access to the log for the log invariants ---
    using Logs = LogInvariants<MultiPaxos>;
    static LogView<Entry, Ballot> log(const State& s) {
        return {s.disk.entries, s.disk.promised, s.memory.chosen};
    }
    static Epoch term_at(const State& s, std::int64_t slot);
    static bool logs_match(const State& a, const State& b);

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Prepare& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Promise& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Accept& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const AcceptReply& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Heartbeat& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Missing& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Nack& m, Effects& effects);

    static void wait_for_a_leader(State& s, const Context& ctx, Effects& effects);
    static void follow(State& s, const Context& ctx, NodeId leader, Ballot ballot,
                       Effects& effects);
    static void become_candidate(State& s, const Context& ctx, Effects& effects);
    static void record_promise(State& s, NodeId from, const std::vector<Accepted>& accepted);
    static void become_leader(State& s, const Context& ctx, Effects& effects);
    static void propose(State& s, const Context& ctx, std::int64_t slot, Value value,
                        Effects& effects);
    static void accept(State& s, Ballot ballot, std::int64_t slot, Value value, Effects& effects);
    static void advance_chosen(State& s, const Context& ctx, Effects& effects);
    static void send_heartbeats(State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
