// Lists all enabled transitions of a state in a fixed order, each with the fingerprint of its
// successor state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// Lists the transitions of one state, with the fingerprint of each successor state. This class
/// rarely builds a successor. Instead it computes the successor's fingerprint incrementally, by
/// adding and subtracting the hashes of the parts that the step changes.
class Expansion {
 public:
    /// Prepares to expand `state`. A later call of `run` appends the transitions to `out`.
    Expansion(Space& space, GlobalState state, Space::Worker& worker, std::vector<Transition>& out);
    void run();

 private:
    [[nodiscard]] NodeId first_to_start() const;
    // These functions add the enabled steps: message arrivals, timers, commands, faults, clock
    // ticks and partitions.
    void add_deliveries();
    void add_in_flight_steps();
    bool is_due(std::uint32_t item);
    void add_message_steps(std::uint32_t item);
    void add_node_steps(NodeId node);
    void add_fault_steps(NodeId node);
    void add_tick();
    void add_partition_steps();
    void check_step_predicates(std::size_t first);

    // These functions add a step in which a node handles an input. `handle` is the fast path for
    // the common case (see `Reactions::Entry::fast_path`). `handle_fully` covers all other cases,
    // and adds one transition for each value of a random draw.
    EL_HOT void handle(const Step& step, Input input);
    EL_COLD void handle_fully(const Step& step, Input input, const Reactions::Entry& entry);
    void handle_once(Step step, std::uint32_t choice, const Reactions::Entry& entry);
    [[nodiscard]] bool are_new(const std::vector<MessageId>& sends) const;
    // Adds a step that runs no handler, for example a step that loses a message. `more` points to
    // the hashes of the message that the step adds to the network. `less` points to the hashes of
    // the message that the step removes. Either pointer may be null.
    void add(const Step& step, const std::uint64_t* more = nullptr,
             const std::uint64_t* less = nullptr);
    // Computes the fingerprint of the successor state, and appends `transition` to the output. To
    // compute a fingerprint, the checker sums the hashes of a state's parts. `delta` is the amount
    // by which the node's new state and the sent messages change the sum.
    void finish(Transition& transition, const std::uint64_t* delta);
    [[nodiscard]] std::uint64_t fingerprint_after(const Transition& transition,
                                                  const std::uint64_t* delta) const;

    // These functions collect the hashes of the messages that must be subtracted from the next
    // state's fingerprint. These are the messages that the step removes from the network, and any
    // new messages that the network discards immediately.
    void drop(const Step& step, const Reaction& reaction);
    void drop_from_flight(const Step& step, LocalId after, bool is_taken);
    bool adds_copy(const Step& step, const Reaction& reaction, std::size_t send, bool is_taken);
    // These functions enforce the bounds and record the steps that exceed a bound.
    bool exceeds_message_bound(std::size_t messages_then);
    void record_cut_off(const Step& step);

    [[nodiscard]] bool crashes_permanently(const Step& step) const {
        return step.kind == StepKind::crash && space_.crashes_are_permanent_;
    }

    Space& space_;
    Space::Worker& worker_;
    std::vector<Transition>& out_;
    const GlobalState state_;
    const GlobalState in_flight_;
    const FaultBudget& budget_;
    const BudgetUsed used_;
    const bool timed_;
    // Whether a delivered message stays in flight, as it does in a duplicating network.
    const bool keeps_delivered_;
    // Whether a successor's fingerprint can be computed without building the successor.
    const bool is_incremental_;
    // Whether every sent message enters the network, unless it exceeds the limit on identical
    // messages in flight.
    bool all_sends_enter_;
    // Whether `handle` may use the fast path, which computes a successor's fingerprint by adding a
    // cached hash difference. The settings and the current state determine this flag.
    bool has_fast_path_;
    // Whether any node that is up could crash, reboot, pause or resume in this state.
    bool may_fail_;
    bool time_may_pass_;
};

}  // namespace electionlab::check
