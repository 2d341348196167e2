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
    Expansion(Space& space, World world, Space::Worker& worker, std::vector<Transition>& out);
    void run();

 private:
    [[nodiscard]] NodeId first_to_start() const;
    // These functions list the steps of messages in flight, of nodes, of time and of partitions.
    void deliver_all();
    void look_at_in_flight();
    bool is_due(std::uint32_t item);
    void look_at_message(std::uint32_t item);
    void look_at_node(NodeId node);
    void let_fail(NodeId node);
    void let_time_pass();
    void cut_links();
    void judge(std::size_t first);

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
    bool is_one_more(const Step& step, const Reaction& reaction, std::size_t send, bool is_taken);
    // These functions enforce the bounds and record the steps that they cut off.
    bool is_crowded(std::size_t messages_then);
    void note_cut(const Step& step);

    [[nodiscard]] bool dies_for_good(const Step& step) const {
        return step.kind == StepKind::crash && space_.dead_stay_dead_;
    }

    Space& space_;
    Space::Worker& worker_;
    std::vector<Transition>& out_;
    const World world_;
    const World in_flight_;
    const Budget& budget_;
    const Used used_;
    const bool timed_;
    const bool keeps_;    // delivered messages stay in flight
    const bool adds_up_;  // fingerprints can be computed without building the successor
    bool all_go_out_;     // every sent message enters the network, up to the bound on copies
    bool is_direct_;      // plain reactions can take the fast path in `handle`
    bool may_fall_;       // a running node may crash, reboot, pause or resume
    bool time_may_pass_;
};

}  // namespace electionlab::check
