// Single-decree Paxos, in which proposers, acceptors and learners agree on exactly one value.
//
// Source:      L. Lamport, "Paxos Made Simple", ACM SIGACT News 32(4), 2001, sections 2.2 to 2.5;
//              for separate quorums in the two phases, H. Howard, D. Malkhi and A. Spiegelman,
//              "Flexible Paxos: Quorum Intersection Revisited", OPODIS 2016.
// Modelled:    Every node is a proposer, an acceptor and a learner, and runs both phases. Options
//              set which nodes propose, their values and start times, how long a proposer backs off
//              after it sees a higher ballot, and how nodes learn the chosen value. The two phases
//              may use any quorums that intersect.
// Left out:    More than one decision (see multi_paxos.h), membership change.
// Deviations:  An acceptor that refuses a request sends a Nack. The paper recommends this but also
//              allows ignoring the request (2.5). A node that has learned the chosen value stores
//              it on disk and answers every request with it. Requests go to all nodes rather than
//              to one quorum.
// Assumptions: Crash faults and a durable disk. Safety does not depend on timing. Liveness requires
//              one proposer to be undisturbed for three one-way delays.
// Cost:        With one proposer, choosing a value takes 4(n-1) messages. Announcing the value to
//              the other nodes takes n-1 more.
// Weaknesses:  Duelling proposers may overtake each other forever. The chosen leader is never
//              replaced, even if it crashes.
// Scenarios:   tests/scenarios/paxos/
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "electionlab/node/mutations.h"
#include "electionlab/node/protocol.h"
#include "electionlab/protocols/paxos/ballot.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& paxos_display();

/// How the nodes learn which value was chosen ("Paxos Made Simple", section 2.3).
enum class Learning : std::uint8_t {
    announced,  ///< Acceptors answer the proposer, which then tells all nodes the chosen value.
    proposer,   ///< Acceptors answer the proposer, and no other node is told.
    broadcast,  ///< Every acceptor tells all nodes which proposal it has accepted.
};

/// Known bugs that the option `mutations` can inject. docs/validation/museum.md describes each one.
enum class PaxosMutation : std::uint8_t {
    promise_not_persisted,    ///< bug: an acceptor forgets its promise in a crash
    proposes_own_value,       ///< bug: a proposer ignores the values accepted earlier
    promise_reports_nothing,  ///< bug: a promise omits the accepted proposal
};

struct PaxosOptions {
    std::vector<NodeId> proposers;
    DurationRange propose_after{ms(0), ms(100)};
    Duration stagger{};
    std::vector<std::optional<LogValue>> values;
    DurationRange backoff{ms(20), ms(100)};
    Duration round_timeout = ms(100);
    Learning learning = Learning::announced;
    Quorum prepare_quorum;
    Quorum accept_quorum;
    Mutations<PaxosMutation> mutations;

    static constexpr std::array per_node{"values"};

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("proposers", self.proposers,
               "The nodes that propose, in this order; all nodes if empty.");
        option("propose_after_ms", self.propose_after,
               "Range of the time from a proposer's start to its first proposal.");
        option("stagger_ms", self.stagger,
               "Each proposer waits this much longer than the one before it in the list.");
        option("values", self.values,
               "The number or text that each node proposes, in the order of `nodes` or as a dict. "
               "Only the proposers need one. If empty, each node proposes itself and the chosen "
               "node leads.");
        option("backoff_ms", self.backoff,
               "Range of the time that an overtaken proposer waits before it retries. With 0 it "
               "retries immediately, and with equal ends the wait is fixed.");
        option("round_timeout_ms", self.round_timeout,
               "How long a proposer waits for answers from a quorum before it retries; above 0.");
        option("learning", self.learning,
               "How nodes learn the chosen value. Acceptances go to the proposer, which tells "
               "everyone, or to the proposer only, or to all nodes.");
        option("prepare_quorum", self.prepare_quorum,
               "Which nodes must promise before a proposer may send its value.");
        option("accept_quorum", self.accept_quorum,
               "Which nodes must accept a proposal for its value to be chosen. Every accept quorum "
               "must share a node with every prepare quorum, unless one of the two is marked "
               "'unsafe'.");
        option("mutations", self.mutations,
               "Names of the bugs to inject; see docs/validation/museum.md.");
    }
    /// Throws `InvalidArgument`, with the option's name, if an option is invalid.
    void validate(NodeId nodes) const;

    /// Returns the value that `node` proposes, if it has one.
    [[nodiscard]] std::optional<LogValue> value_of(NodeId node) const {
        return values.empty() ? LogValue::of_node(node) : values[node - 1];
    }
};

struct Paxos {
    using Options = PaxosOptions;
    using Nodes = NodeSet<max_ballot_nodes>;

    /// A value together with the ballot in which it was proposed.
    struct Proposal {
        Ballot ballot;
        LogValue value{};
        EL_FIELDS(Proposal, ballot, value)
        static constexpr bool zero_is_none = true;

        [[nodiscard]] bool made() const { return ballot.used(); }
    };

    // --- messages (section 2.2) ---
    /// Phase 1a: a proposer asks the acceptors to promise that they will accept no lower ballot.
    struct Prepare {
        Ballot ballot;
        EL_FIELDS(Prepare, ballot)
    };
    /// Phase 1b: an acceptor promises to accept no lower ballot.
    struct Promise {
        Ballot ballot;
        /// The proposal with the highest ballot that the acceptor has accepted. If the acceptor has
        /// accepted nothing, `accepted.ballot.round` is 0.
        Proposal accepted;
        EL_FIELDS(Promise, ballot, accepted)
    };
    /// Phase 2a: a proposer asks the acceptors to accept its proposal.
    struct Accept {
        Proposal proposal;
        EL_FIELDS(Accept, proposal)
    };
    /// Phase 2b: an acceptor tells the learners that it has accepted a proposal.
    struct Accepted {
        Proposal proposal;
        EL_FIELDS(Accepted, proposal)
    };
    /// An acceptor rejects a request because it has already promised a higher ballot.
    struct Nack {
        Ballot ballot;
        Ballot promised;
        EL_FIELDS(Nack, ballot, promised)
    };
    /// Tells a node which proposal was chosen ("Paxos Made Simple", section 2.3).
    struct Chosen {
        Proposal proposal;
        EL_FIELDS(Chosen, proposal)
    };
    using Message = std::variant<Prepare, Promise, Accept, Accepted, Nack, Chosen>;

    // --- state ---
    /// The state that a node persists before it sends an answer ("Paxos Made Simple", section 2.5).
    struct Disk {
        Ballot promised;    ///< the highest ballot that the acceptor has promised
        Proposal accepted;  ///< the highest proposal that the acceptor has accepted
        Proposal chosen;    ///< the proposal that the learner knows to be chosen
        /// The latest proposals that this acceptor accepted, oldest first. Only the safety checks
        /// read this list.
        std::vector<Proposal> history;
        EL_FIELDS(Disk, promised, accepted, chosen, history)
    };
    enum class Phase : std::uint8_t { idle, preparing, accepting, backing_off };
    static constexpr std::size_t max_remembered = 16;  ///< the maximum length of `Disk::history`
    struct Memory {
        Phase phase = Phase::idle;  ///< the proposer's progress in its current attempt
        Ballot last_tried;          ///< the ballot of the proposer's current or last attempt
        Nodes promises;             ///< the acceptors that have promised `last_tried`
        /// Of the accepted proposals that the promises have reported, this is the one with the
        /// highest ballot.
        Proposal reported;
        std::int64_t round_seen = 0;  ///< the highest round that the proposer has heard of
        Ballot heard;     ///< the highest ballot for which the learner has seen an acceptance
        Nodes acceptors;  ///< the acceptors that have accepted the ballot `heard`
        EL_FIELDS(Memory, phase, last_tried, promises, reported, round_seen, heard, acceptors)
    };
    using State = electionlab::State<Paxos>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { propose, backoff, round };

    // --- functions that the simulator and the model checker call ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);
    static View view(const State& s, const Context& ctx);
    static std::optional<Decision> decision(const State& s);
    static ElectionState election_state(const State& s, const Options& options, NodeId node);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = paxos_display;
    static Voting voting(const Options& options) {
        const bool are_majorities = options.prepare_quorum.kind == Quorum::Kind::majority &&
                                    options.accept_quorum.kind == Quorum::Kind::majority;
        return {are_majorities ? QuorumKind::majority : QuorumKind::custom};
    }
    /// Nodes can choose a value on their own only if they can complete both phases.
    static bool has_quorum(const Options& options, const NodeGroup& nodes) {
        return options.prepare_quorum.is_met(nodes, nodes.members) &&
               options.accept_quorum.is_met(nodes, nodes.members);
    }
    /// Tells the model checker which fields hold round numbers, so that it can renumber them. It
    /// may renumber a ballot's `round`, but not the ballot's `node`.
    static constexpr bool is_epoch(std::string_view of, std::string_view field) {
        return (of == "Ballot" && field == "round") || field == "round_seen";
    }
    static constexpr std::array<electionlab::Invariant<Paxos>, 4> invariants();
    static std::vector<Property<Paxos>> properties();

 private:
    static void on(State& s, const Context& ctx, NodeId from, const Prepare& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Promise& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Accept& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Accepted& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Nack& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Chosen& m, Effects& effects);

    static void schedule_proposal(const State& s, const Context& ctx, Effects& effects);
    static void prepare(State& s, const Context& ctx, Effects& effects);
    static void send_accept(State& s, const Context& ctx, Effects& effects);
    static void accept(State& s, const Context& ctx, const Proposal& proposal, Effects& effects);
    static void abandon_ballot(State& s, const Context& ctx, Ballot to, Effects& effects);
    static void count_acceptance(State& s, const Context& ctx, NodeId acceptor,
                                 const Proposal& proposal, Effects& effects);
    static void learn(State& s, const Proposal& chosen, Effects& effects);
};

}  // namespace electionlab
