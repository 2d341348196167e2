// Lists all enabled transitions of a state in a fixed order, each with the fingerprint of its
// successor state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// Expands one state. Most fingerprints are computed incrementally, without building the successor,
/// by adding and subtracting the hashes of the parts that the step changes.
class Expansion {
 public:
    /// `run` appends the transitions to `out`.
    Expansion(Space& space, GlobalState state, Space::Worker& worker, std::vector<Transition>& out);
    void run();

 private:
    [[nodiscard]] NodeId first_to_start() const;
    // These functions list the steps of messages in flight, of nodes, of time and of partitions.
    void add_deliveries();
    void add_in_flight_steps();
    bool is_due(std::uint32_t item);
    void add_message_steps(std::uint32_t item);
    void add_node_steps(NodeId node);
    void add_fault_steps(NodeId node);
    void add_tick();
    void add_partition_steps();
    void check_step_predicates(std::size_t first);

    // Add a step that a node handles. `handle` is the fast path for plain reactions. `handle_fully`
    // covers all others, and adds one transition for each value of a random draw.
    EL_HOT void handle(const Step& step, Input input);
    EL_COLD void handle_fully(const Step& step, Input input, const Reactions::Entry& entry);
    void handle_once(Step step, std::uint32_t choice, const Reactions::Entry& entry);
    [[nodiscard]] bool are_new(const std::vector<MessageId>& sends) const;
    // Adds a step that no node handles. `more` and `less` are the hashes of the message that it
    // adds to or removes from the network.
    void add(const Step& step, const std::uint64_t* more = nullptr,
             const std::uint64_t* less = nullptr);
    // Computes the fingerprint of the successor and appends the transition. `delta` is the change
    // in the hash sums that the node's reaction causes.
    void finish(Transition& transition, const std::uint64_t* delta);
    [[nodiscard]] std::uint64_t fingerprint_after(const Transition& transition,
                                                  const std::uint64_t* delta) const;

    // Record the hashes of the messages that the step removes from the network, and of sent
    // messages that never enter it.
    void drop(const Step& step, const Reaction& reaction);
    void drop_from_flight(const Step& step, LocalId after, bool is_taken);
    bool adds_copy(const Step& step, const Reaction& reaction, std::size_t send, bool is_taken);
    // These functions enforce the bounds and record the steps that they cut off.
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
    const bool keeps_delivered_;  // delivered messages stay in flight
    const bool is_incremental_;   // fingerprints can be computed without building the successor
    bool all_sends_enter_;  // every sent message enters the network, up to the bound on copies
    bool has_fast_path_;    // plain reactions can take the fast path in `handle`
    bool may_fail_;         // a running node may crash, reboot, pause or resume
    bool time_may_pass_;
};

}  // namespace electionlab::check
