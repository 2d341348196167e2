// The states of a cluster and the steps between them, as rows of numbers.
//
// A state ("world") is: the number of each actor's state; who led in which epoch so far, if that is
// asked; how much of the budget is used; and the messages in flight. Its fingerprint is a sum over
// these parts, so that a step changes it by what it adds and takes away; with symmetry, the least
// sum over all renamings of the nodes.
//
// A protocol that draws by lot at its start begins with nodes that have not started: they do so
// first, in the order of their numbers, each in as many ways as it may draw.
//
// Which steps there are is in expansion.cpp, where one leads in successor.cpp.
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

using World = std::span<const std::uint32_t>;

class Space;

/// Something that is asked of a state.
struct Predicate {
    std::string name{};
    std::function<bool(const Space&, World)> holds{};
};

/// Something that is asked of a step: of the state before it, and the one after it.
struct BetweenPredicate {
    std::string name{};
    std::function<bool(const Space&, World before, World after)> holds{};
};

struct SpaceSettings {
    NetworkKind network = NetworkKind::multiset;
    Budget budget{};
    Bounds bounds{};
    std::optional<Timing> timing{};  ///< without, anything may happen at any moment
    bool symmetry = false;
    /// Messages that can do nothing any more are taken out of flight: fewer states, and the same
    /// states of nodes.
    bool drop_stale = false;
    bool per_epoch = false;  ///< ask for one leader per epoch; states then tell who led
    bool at_a_time = false;  ///< ask for one leader at a time
    std::uint64_t node_invariants =
        0;  ///< which of the protocol's promises and properties are asked
    std::uint64_t properties = 0;
    std::vector<Predicate> always{};
    std::vector<BetweenPredicate> between{};
    std::vector<GivenCommand> commands{};  ///< each at most once
    std::vector<NodeId> pinned{};          ///< nodes that symmetry must not rename
};

/// A step that can be taken in a state, and what it leads to.
struct Transition {
    Step step{};
    std::uint32_t reaction = 0;  ///< of the steps that a node handles
    bool is_election = false;    ///< it counts towards `Bounds::elections`
    std::uint64_t fingerprint = 0;
    std::uint64_t broken = 0;  ///< a bit for each invariant that the step itself breaks
};

/// What a bound has cut off.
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

    /// What one thread needs for itself.
    class Worker {
     public:
        CutOff cut_off;
        bool ignores_epoch_bound = false;
        bool needs_fingerprints = true;  ///< if false, those of transitions may be missing
        /// Makes every state that a step leads to, and its fingerprint from that: what is known
        /// without is tested against it.
        bool takes_no_shortcuts = false;
        /// Where asked for: the steps that nodes or time would take but for a bound.
        std::vector<Step>* cut_steps = nullptr;

     private:
        friend class Space;
        friend class Expansion;
        friend class QuietSteps;
        Reactions::Memo memo;
        std::vector<std::uint64_t> sums, own;
        std::vector<const std::uint64_t*> added, dropped;
        std::vector<std::uint32_t> scratch;
        std::vector<const LocalInfo*> locals;  // of the nodes of a world
    };

    /// All actors started, in the order of their numbers.
    [[nodiscard]] std::vector<std::uint32_t> initial(Worker& worker);
    [[nodiscard]] std::uint64_t fingerprint(World world, Worker& worker) const;
    /// Every step that can be taken, in a fixed order.
    void expand(World world, Worker& worker, std::vector<Transition>& out);
    /// Where a step leads; appends the world to `out`.
    void build(World world, const Transition& transition, std::vector<std::uint32_t>& out);
    /// Whether every message of `fewer` is in flight in `more`, at least as many times. Like the
    /// next function, it is only for unordered networks without timing.
    [[nodiscard]] bool has_messages_of(World more, World fewer) const;
    /// True only if the step changes no node and no link, and puts nothing new in flight.
    [[nodiscard]] bool gains_nothing(World world, const Transition& transition) const;
    /// The least epoch of nodes and messages that is not 0; 0: there is none.
    [[nodiscard]] Epoch least_epoch(World world) const;
    /// All epochs that are not 0 are greater by so much.
    void raise(std::vector<std::uint32_t>& world, Epoch by);
    /// Whether the step would be the same in higher epochs.
    [[nodiscard]] bool shifts(const Transition& t) const {
        return !is_handled(t.step) || reactions_[t.reaction].shifts;
    }
    /// Whether the time that is explored was over somewhere.
    [[nodiscard]] bool time_was_over() const { return time_was_over_.load(); }
    /// A bit for each invariant that does not hold in this state.
    [[nodiscard]] std::uint64_t broken(World world) const;
    /// The same after a step from a state that was asked: as long as no node changes, what depends
    /// on nodes alone is not asked again, and told as if it held.
    [[nodiscard]] std::uint64_t broken_since(World before, World world) const {
        const bool same = settings_.always.empty() &&
                          std::equal(before.begin(), before.begin() + actors_, world.begin());
        return same ? 0 : broken(world);
    }

    /// Names of all invariants asked, in the order of their bits.
    [[nodiscard]] const std::vector<std::string>& invariants() const { return invariants_; }
    [[nodiscard]] const SpaceSettings& settings() const { return settings_; }
    [[nodiscard]] Rules& rules() const { return rules_; }
    [[nodiscard]] NodeId actors() const { return actors_; }
    /// What is in flight, and with time the armed timers.
    [[nodiscard]] std::span<const std::uint32_t> items(World world) const {
        return world.subspan(head_);
    }
    [[nodiscard]] bool is_message(std::uint32_t item) const {
        return !deadlines_ || !(*deadlines_)[item].timer;
    }
    [[nodiscard]] MessageId message_of(std::uint32_t item) const {
        return deadlines_ ? (*deadlines_)[item].what : item;
    }
    [[nodiscard]] const LocalInfo& node(World world, NodeId node) const {
        return rules_.local(world[node - 1]);
    }
    /// What is wrong with what the protocol says of stale messages, in the states looked at so far;
    /// empty: nothing.
    [[nodiscard]] std::string wrongly_stale();
    [[nodiscard]] const Partitions& partitions() const { return partitions_; }
    /// Which links are cut: "1 2 | 3"; empty when none is.
    [[nodiscard]] std::string partition_text(World world) const;
    /// By field, for people.
    [[nodiscard]] Value world_value(World world) const;

 private:
    friend class Expansion;
    friend class Successor;
    friend class QuietSteps;
    friend class Covering;

    static Reactions::Asked name_invariants(const Description& protocol,
                                            const SpaceSettings& settings,
                                            std::vector<std::string>& names);
    [[nodiscard]] Used used(World world) const {
        return Used(world[actors_ + 1] | std::uint64_t{world[actors_ + 2]} << 32);
    }
    [[nodiscard]] Used used_after(Used before, const Transition& t) const {
        const Used then = before.after(t.step, settings_.budget);
        return t.is_election ? then.after_election() : then;
    }
    void set_used(std::uint32_t* world, Used used) const {
        world[actors_ + 1] = static_cast<std::uint32_t>(used.bits());
        world[actors_ + 2] = static_cast<std::uint32_t>(used.bits() >> 32);
    }
    static bool is_handled(const Step& step) {
        return step.node != no_node && step.kind != StepKind::drop_at_down &&
               step.kind != StepKind::lose && step.kind != StepKind::duplicate;
    }

    // --- what is in flight ---
    std::uint32_t sent(MessageId message) {
        return deadlines_ ? deadlines_->sent(message) : message;
    }
    [[nodiscard]] const std::uint64_t* item_hashes(std::uint32_t item) const {
        return deadlines_ ? &(*deadlines_)[item].hash : hashes_.message(item);
    }
    [[nodiscard]] bool is_cut(Used used, const MessageInfo& m) const {
        return used.partition() != 0 && partitions_.cuts(used.partition() - 1, m.from, m.to);
    }
    [[nodiscard]] bool is_dead(LocalId id) const {
        const LocalInfo& local = rules_.local(id);
        return local.started && !local.up;
    }
    /// Whether a message that `node`, now in state `after`, sends can get anywhere.
    [[nodiscard]] bool goes_out(MessageId message, NodeId node, LocalId after, World world,
                                Used used) const;
    /// Whether something in flight is a message for this node, and stale there.
    [[nodiscard]] bool is_stale(std::uint32_t item, NodeId node, LocalId local) const {
        return is_message(item) && rules_.message(message_of(item)).to == node &&
               rules_.is_stale(local, message_of(item));
    }
    /// Whether a message more would be one copy too many.
    [[nodiscard]] bool is_copy_too_many(World in_flight, std::uint32_t item) const;
    void sort_items(std::vector<std::uint32_t>& world, std::size_t begin) const;

    // --- fingerprints ---
    static std::uint64_t from_sum(std::uint64_t sum) {
        const std::uint64_t hash = mix64(sum + golden_gamma);
        return hash == 0 ? 1 : hash;
    }
    void sum_up(World world, std::vector<std::uint64_t>& sums) const;
    /// `base` plus the hashes of the nodes and of who has led, for each renaming.
    void sum_up_nodes(World world, std::uint64_t base, std::vector<std::uint64_t>& sums) const;

    Rules& rules_;
    SpaceSettings settings_;
    NodeId actors_;
    std::size_t head_;
    bool dead_stay_dead_;
    bool starts_by_step_ = false;  // nodes draw when they start
    std::atomic<bool> time_was_over_{false};
    std::vector<std::string> invariants_;
    std::size_t per_epoch_bit_ = 0;  // the promises come before it
    Partitions partitions_;
    Hashes hashes_;
    Histories histories_;
    Reactions reactions_;
    std::optional<Deadlines> deadlines_;  // without, anything may happen at any moment
};

}  // namespace electionlab::check
