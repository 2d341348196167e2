// Every step that can be taken in one state, in a fixed order, with the fingerprint of where it
// leads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/space/space.h"

namespace electionlab::check {

/// Most fingerprints are known without making the state: the sums of the state before, and what the
/// step adds and takes away.
class Expansion {
 public:
    /// Steps are appended to `out`.
    Expansion(Space& space, World world, Space::Worker& worker, std::vector<Transition>& out);
    void run();

 private:
    [[nodiscard]] NodeId first_to_start() const;
    // What can happen to what is in flight, to each node, and to the cluster.
    void deliver_all();
    void look_at_in_flight();
    bool is_due(std::uint32_t item);
    void look_at_message(std::uint32_t item);
    void look_at_node(NodeId node);
    void let_fail(NodeId node);
    void let_time_pass();
    void cut_links();
    void judge(std::size_t first);

    // A step that a node handles. Most add only what the handler did; the others are looked at in
    // each way in which the node may draw by lot.
    EL_HOT void handle(const Step& step, Input input);
    EL_COLD void handle_fully(const Step& step, Input input, const Reactions::Entry& entry);
    void handle_once(Step step, std::uint32_t choice, const Reactions::Entry& entry);
    [[nodiscard]] bool are_new(const std::vector<MessageId>& sends) const;
    // Any other step, with what it puts into flight and takes out.
    void add(const Step& step, const std::uint64_t* more = nullptr,
             const std::uint64_t* less = nullptr);
    // The fingerprint of where it leads, if a node adds `delta`.
    void finish(Transition& transition, const std::uint64_t* delta);
    [[nodiscard]] std::uint64_t fingerprint_after(const Transition& transition,
                                                  const std::uint64_t* delta) const;

    // Notes what of the messages in flight and of those sent is not in flight afterwards.
    void drop(const Step& step, const Reaction& reaction);
    void drop_from_flight(const Step& step, LocalId after, bool is_taken);
    bool is_one_more(const Step& step, const Reaction& reaction, std::size_t send, bool is_taken);
    // The bounds.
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
    const bool keeps_;    // messages stay in flight when they arrive
    const bool adds_up_;  // what a step adds and takes away is known without making the state
    bool all_go_out_;     // whatever is sent gets into flight, unless it is one copy too many
    bool is_direct_;      // and a plain reaction adds only what the handler did
    bool may_fall_;       // nodes that are up
    bool time_may_pass_;
};

}  // namespace electionlab::check
