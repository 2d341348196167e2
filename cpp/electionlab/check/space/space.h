// The state space: the global states of a cluster and the transitions between them.
//
// A global state is an array of 32-bit words. The array starts with one state id for each member
// and service. It then holds an id for the history of leaders, the fault budget used so far, and
// the messages in flight. Each part has a hash. The fingerprint is derived from the sum of these
// hashes, so a step can update it incrementally. With symmetry reduction, the checker tries all
// permutations of the node ids and uses the smallest sum.
//
// Some protocols draw a random number when a node starts. For these protocols, no node has started
// in the initial state. The first steps of a run start the nodes in id order, and the search tries
// every possible random number.
//
// expansion.cpp lists the enabled steps of a state, and successor.cpp builds the state after a
// step.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "electionlab/check/space/budget.h"
#include "electionlab/check/space/budget_used.h"
#include "electionlab/check/space/deadlines.h"
#include "electionlab/check/space/hashes.h"
#include "electionlab/check/space/histories.h"
#include "electionlab/check/space/partitions.h"
#include "electionlab/check/space/reactions.h"
#include "electionlab/check/space/step.h"
#include "electionlab/check/transitions/rules.h"
#include "electionlab/core/random.h"

namespace electionlab::check {

using GlobalState = std::span<const std::uint32_t>;

class Space;

/// A named condition on a global state.
struct Predicate {
    std::string name{};
    std::function<bool(const Space&, GlobalState)> holds{};
};

/// A named condition on a transition. It receives the states before and after the step.
struct BetweenPredicate {
    std::string name{};
    std::function<bool(const Space&, GlobalState before, GlobalState after)> holds{};
};

struct SpaceSettings {
    NetworkKind network = NetworkKind::multiset;
    FaultBudget budget{};
    Bounds bounds{};
    /// The model of time. If it is absent, events may happen in any order.
    std::optional<Timing> timing{};
    bool symmetry = false;
    /// Whether to remove messages that can no longer have an effect. The search then visits fewer
    /// global states, but it still reaches the same states of individual nodes.
    bool drop_stale = false;
    /// Whether to check that each epoch has at most one leader. States then also record which node
    /// led each epoch.
    bool per_epoch = false;
    /// Whether to check that at most one node acts as leader at any time.
    bool at_a_time = false;
    /// These two bit masks select which of the protocol's own safety conditions are checked.
    /// `node_invariants` selects conditions on a single node, and `properties` selects conditions
    /// on the whole cluster.
    std::uint64_t node_invariants = 0;
    std::uint64_t properties = 0;
    std::vector<Predicate> always{};
    std::vector<BetweenPredicate> between{};
    /// The client commands that may occur in a run. Each one is given at most once.
    std::vector<GivenCommand> commands{};
    std::vector<NodeId> pinned{};  ///< nodes that symmetry reduction must not permute
};

/// An enabled step, with the fingerprint of the state that it leads to.
struct Transition {
    Step step{};
    /// If a node handles the step, this is the index of the handler's cached result in `Reactions`.
    std::uint32_t reaction = 0;
    /// Whether the step counts as an election for `Bounds::elections`.
    bool is_election = false;
    std::uint64_t fingerprint = 0;
    std::uint64_t broken = 0;  ///< one bit for each invariant that the step itself violates
};

/// Records which bounds have cut off part of the state space.
struct CutOff {
    bool time = false;
    bool epoch = false;
    bool messages = false;
    bool copies = false;
    bool elections = false;
};

class Space {
 public:
    Space(Rules& rules, SpaceSettings settings);

    /// The options, caches and scratch buffers of one search thread.
    class Worker {
     public:
        CutOff cut_off;
        bool ignores_epoch_bound = false;
        bool ignores_step_predicates = false;
        /// Whether transitions need fingerprints. If false, computing them may be skipped.
        bool needs_fingerprints = true;
        /// Whether to build every successor state and compute its fingerprint from scratch. Tests
        /// set this flag to verify the incremental fingerprints.
        bool disables_fast_paths = false;
        /// An optional output list of the steps that were skipped because they exceed a bound. It
        /// includes only clock ticks and steps that a node handles.
        std::vector<Step>* cut_steps = nullptr;

     private:
        friend class Space;
        friend class Expansion;
        friend class PartialOrderReduction;
        Reactions::Memo memo;
        std::vector<std::uint64_t> sums, own;
        std::vector<const std::uint64_t*> added, dropped;
        std::vector<std::uint32_t> scratch;
        std::vector<const LocalInfo*> locals;  // the nodes of the state being expanded
    };

    /// Returns the initial state. Normally all members and services are already running in it. But
    /// if starting a node needs a random number, no node has started yet.
    [[nodiscard]] std::vector<std::uint32_t> initial(Worker& worker);
    [[nodiscard]] std::uint64_t fingerprint(GlobalState state, Worker& worker) const;
    /// Appends all enabled transitions of `state` to `out`, in a fixed order.
    void expand(GlobalState state, Worker& worker, std::vector<Transition>& out);
    /// Builds the state that `transition` leads to, and appends its 32-bit words to `out`.
    void build(GlobalState state, const Transition& transition, std::vector<std::uint32_t>& out);
    /// Whether every message in flight in `fewer` is also in flight in `more`, with at least as
    /// many copies. The network must be unordered, and time must not be modelled.
    [[nodiscard]] bool has_messages_of(GlobalState more, GlobalState fewer) const;
    /// Whether the search can skip `transition` because it changes no node, changes no link and
    /// adds no new message to the network. Call this function only if the network is unordered and
    /// time is not modelled.
    [[nodiscard]] bool gains_nothing(GlobalState state, const Transition& transition) const;
    /// Returns the lowest nonzero epoch in any node or message, or 0 if there is none.
    [[nodiscard]] Epoch least_epoch(GlobalState state) const;
    /// Adds `by` to every nonzero epoch in the state.
    void raise(std::vector<std::uint32_t>& state, Epoch by);
    /// Whether the step would have the same effect if all epochs were increased by the same amount.
    /// The liveness check relies on this when it renumbers the epochs.
    [[nodiscard]] bool shifts(const Transition& t) const {
        return !is_handled(t.step) || reactions_[t.reaction].shifts;
    }
    /// How many different pairs of a node state and an input have been passed to a handler.
    [[nodiscard]] std::int64_t handler_calls() const { return reactions_.size(); }
    /// Whether any run has reached the bound on time.
    [[nodiscard]] bool hit_time_bound() const { return hit_time_bound_.load(); }
    /// Returns one bit for each invariant that this state violates.
    [[nodiscard]] std::uint64_t broken(GlobalState state) const;
    /// Returns one bit for each invariant that `state` violates. Its predecessor `before` must
    /// already have been checked. If no node has changed, the built-in invariants need no new
    /// check. The function then returns 0, unless the user gave `always` predicates.
    [[nodiscard]] std::uint64_t broken_since(GlobalState before, GlobalState state) const {
        const bool same = settings_.always.empty() &&
                          std::equal(before.begin(), before.begin() + actors_, state.begin());
        return same ? 0 : broken(state);
    }

    /// The names of all invariants that are checked, in the order of their bits.
    [[nodiscard]] const std::vector<std::string>& invariants() const { return invariants_; }
    [[nodiscard]] const SpaceSettings& settings() const { return settings_; }
    [[nodiscard]] Rules& rules() const { return rules_; }
    [[nodiscard]] NodeId actors() const { return actors_; }
    /// Returns the ids of the messages in flight. If time is modelled, the result also includes the
    /// armed timers. The checker calls such a message or timer an item.
    [[nodiscard]] std::span<const std::uint32_t> items(GlobalState state) const {
        return state.subspan(head_);
    }
    [[nodiscard]] bool is_message(std::uint32_t item) const {
        return !deadlines_ || !(*deadlines_)[item].timer;
    }
    [[nodiscard]] MessageId message_of(std::uint32_t item) const {
        return deadlines_ ? (*deadlines_)[item].what : item;
    }
    [[nodiscard]] const LocalInfo& node(GlobalState state, NodeId node) const {
        return rules_.local(state[node - 1]);
    }
    /// Verifies the protocol's `is_stale` function against all node states seen so far. A message
    /// that it declares stale must have no effect. Returns a description of the first error, or an
    /// empty string if there is none.
    [[nodiscard]] std::string wrongly_stale();
    [[nodiscard]] const Partitions& partitions() const { return partitions_; }
    /// Formats the current partition as "1 2 | 3". It is empty if no link is cut.
    [[nodiscard]] std::string partition_text(GlobalState state) const;
    /// Converts a global state to a dictionary for display.
    [[nodiscard]] Value state_value(GlobalState state) const;

 private:
    friend class Expansion;
    friend class Successor;
    friend class PartialOrderReduction;
    friend class SubsumptionTable;

    static Reactions::Checks name_invariants(const Description& protocol,
                                             const SpaceSettings& settings,
                                             std::vector<std::string>& names);
    [[nodiscard]] BudgetUsed used(GlobalState state) const {
        return BudgetUsed(state[actors_ + 1] | std::uint64_t{state[actors_ + 2]} << 32);
    }
    [[nodiscard]] BudgetUsed used_after(BudgetUsed before, const Transition& t) const {
        const BudgetUsed then = before.after(t.step, settings_.budget);
        return t.is_election ? then.after_election() : then;
    }
    void set_used(std::uint32_t* state, BudgetUsed used) const {
        state[actors_ + 1] = static_cast<std::uint32_t>(used.bits());
        state[actors_ + 2] = static_cast<std::uint32_t>(used.bits() >> 32);
    }
    static bool is_handled(const Step& step) {
        return step.node != no_node && step.kind != StepKind::drop_at_down &&
               step.kind != StepKind::lose && step.kind != StepKind::duplicate;
    }

    // --- messages in flight ---
    std::uint32_t sent(MessageId message) {
        return deadlines_ ? deadlines_->sent(message) : message;
    }
    [[nodiscard]] const std::uint64_t* item_hashes(std::uint32_t item) const {
        return deadlines_ ? &(*deadlines_)[item].hash : hashes_.message(item);
    }
    [[nodiscard]] bool is_cut(BudgetUsed used, const MessageInfo& m) const {
        return used.partition() != 0 && partitions_.cuts(used.partition() - 1, m.from, m.to);
    }
    [[nodiscard]] bool is_dead(LocalId id) const {
        const LocalInfo& local = rules_.local(id);
        return local.started && !local.up;
    }
    /// Whether `message` enters the network. `node` is the sender, and `after` is the sender's
    /// state after sending. The message is discarded if its link is cut, if its receiver is
    /// permanently down, or if `drop_stale` is set and the message can no longer have an effect.
    [[nodiscard]] bool enters_network(MessageId message, NodeId node, LocalId after,
                                      GlobalState state, BudgetUsed used) const;
    /// Whether `item` is a stale message to `node`, given that the node is in the state `local`. A
    /// stale message can never have an effect again. The result is false if `item` is a timer.
    [[nodiscard]] bool is_stale(std::uint32_t item, NodeId node, LocalId local) const {
        return is_message(item) && rules_.message(message_of(item)).to == node &&
               rules_.is_stale(local, message_of(item));
    }
    /// Whether another copy of the message `item` would exceed the bound on identical messages in
    /// flight.
    [[nodiscard]] bool exceeds_copy_bound(GlobalState in_flight, std::uint32_t item) const;
    void sort_items(std::vector<std::uint32_t>& state, std::size_t begin) const;

    // --- fingerprints ---
    static std::uint64_t from_sum(std::uint64_t sum) {
        const std::uint64_t hash = mix64(sum + golden_gamma);
        return hash == 0 ? 1 : hash;
    }
    void sum_up(GlobalState state, std::vector<std::uint64_t>& sums) const;
    /// Fills `sums` with one sum per permutation of the node ids. Each sum is `base`, plus the
    /// hashes of all node states, plus the hash of the leader history.
    void sum_up_nodes(GlobalState state, std::uint64_t base,
                      std::vector<std::uint64_t>& sums) const;

    Rules& rules_;
    SpaceSettings settings_;
    NodeId actors_;
    std::size_t head_;
    bool crashes_are_permanent_;
    // Whether the start of each node is a separate step. That is needed if starting involves a
    // random draw.
    bool starts_by_step_ = false;
    std::atomic<bool> hit_time_bound_{false};
    std::vector<std::string> invariants_;
    // The position of the bit for "one leader per epoch" in a mask of violated invariants. This bit
    // comes right after the bits for the invariants of single nodes.
    std::size_t per_epoch_bit_ = 0;
    Partitions partitions_;
    Hashes hashes_;
    Histories histories_;
    Reactions reactions_;
    std::optional<Deadlines> deadlines_;  // absent if time is not modelled
};

}  // namespace electionlab::check
