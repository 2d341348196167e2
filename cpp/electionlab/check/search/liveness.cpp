#include "electionlab/check/search/liveness.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <set>
#include <stdexcept>
#include <string>
#include <unordered_map>
#include <utility>

#include "electionlab/core/errors.h"

namespace electionlab::check {
namespace {

using Clock = std::chrono::steady_clock;
using Index = std::uint32_t;
constexpr Index no_index = ~Index{0};

// Whether fairness applies to this kind of step. A fair run cannot postpone such a step forever
// while the step stays enabled.
bool is_fair(StepKind kind) {
    return kind == StepKind::deliver || kind == StepKind::drop_at_down || kind == StepKind::fire ||
           kind == StepKind::tick || kind == StepKind::resume || kind == StepKind::heal ||
           kind == StepKind::start;
}

// Returns a copy of `step` in which `what` is a plain message id. The fairness check needs an id
// that does not change. If time is modelled, the original `what` includes the message's remaining
// delay and changes at every tick.
Step by_message(const Space& space, Step step) {
    if (step.kind == StepKind::deliver || step.kind == StepKind::drop_at_down ||
        step.kind == StepKind::lose || step.kind == StepKind::duplicate) {
        step.what = space.message_of(step.what);
    }
    return step;
}

[[noreturn]] void throw_not_epochs(const Space& space) {
    throw std::runtime_error(std::string(space.rules().description().about.name) +
                             ": the fields declared by is_epoch do not behave like epochs: a run "
                             "that was found cannot be replayed with the actual epochs");
}

class LassoSearch {
 public:
    LassoSearch(Space& space, const Predicate& goal,
                const std::function<bool(const Progress&)>& progress)
        : space_(space),
          goal_(goal),
          progress_(progress),
          start_(Clock::now()),
          shifts_(space.rules().has_epochs()) {
        worker_.cut_steps = &cut_steps_;
        unbounded_worker_.ignores_epoch_bound = true;
    }

    LivenessResult run() {
        try {
            explore();
            if (!result_.interrupted) {
                find_terminal_state();
                for (const bool shifted : {false, true}) {
                    if (!result_.counterexample && (shifts_ || !shifted)) {
                        find_cycle(shifted);
                    }
                }
            }
        } catch (...) {
            result_.failure = std::current_exception();
            result_.interrupted = true;
        }
        result_.states = static_cast<std::int64_t>(nodes_.size());
        result_.seconds = seconds();
        return std::move(result_);
    }

 private:
    struct Edge {
        // The successor state, or `no_index` if the step reaches the goal or exceeds a bound.
        Index to;
        // The step that this edge takes. If the step involves a message, `step.what` identifies the
        // message. It leaves out the message's remaining delay, so it does not change as time
        // passes.
        Step step;
        // The amount that the search subtracted from all nonzero epochs after this step. The search
        // lowers the epochs until the lowest is 1. This makes a run with ever-growing epochs appear
        // as a cycle.
        Epoch shift;
    };
    struct Node {
        std::vector<std::uint32_t> state;
        std::vector<Edge> edges;
        Index parent = no_index;
        // Whether a bound stopped the search before the successors of this state were explored.
        bool cut_off = false;
        // Whether the stored epochs are lower than the real ones, because the search subtracted the
        // same amount from all of them.
        bool lowered = false;
    };

    [[nodiscard]] double seconds() const {
        return std::chrono::duration<double>(Clock::now() - start_).count();
    }

    void hit(const char* bound) {
        if (std::find(result_.bounds_hit.begin(), result_.bounds_hit.end(), bound) ==
            result_.bounds_hit.end()) {
            result_.bounds_hit.emplace_back(bound);
        }
    }

    Index add(std::vector<std::uint32_t> state, std::uint64_t key, Index parent, bool lowered) {
        const auto number = static_cast<Index>(nodes_.size());
        numbers_.emplace(key, number);
        state_bytes_ += state.size() * sizeof(std::uint32_t);
        nodes_.push_back({std::move(state), {}, parent, false, lowered});
        return number;
    }

    // Subtracts the same amount from all nonzero epochs in `state` so that the lowest becomes 1,
    // and returns that amount.
    Epoch lower(std::vector<std::uint32_t>& state) {
        const Epoch least = shifts_ ? space_.least_epoch(state) : 0;
        if (least > 1) {
            space_.raise(state, 1 - least);
        }
        return least > 1 ? least - 1 : 0;
    }

    [[nodiscard]] bool is_goal(const std::vector<std::uint32_t>& state, bool lowered) {
        const bool holds = goal_.holds(space_, state);
        if (lowered) {
            std::vector<std::uint32_t> higher = state;
            space_.raise(higher, 1);
            if (goal_.holds(space_, higher) != holds) {
                throw std::runtime_error(
                    goal_.name + ": depends on absolute epoch numbers, but is " +
                    "checked on states that keep only the differences between epochs");
            }
        }
        return holds;
    }

    // Builds the graph of all states that are reachable without passing through the goal.
    void explore() {
        std::vector<std::uint32_t> start = space_.initial(worker_);
        first_shift_ = lower(start);
        if (is_goal(start, first_shift_ > 0)) {
            result_.exhausted = true;
            return;
        }
        const std::uint64_t first = space_.fingerprint(start, worker_);
        add(std::move(start), first, no_index, first_shift_ > 0);
        const Bounds& bounds = space_.settings().bounds;
        std::vector<Transition> transitions;
        // Caches whether the goal holds in a state. The key is a hash of the state.
        std::unordered_map<std::uint64_t, bool> reached;
        for (Index at = 0; at < nodes_.size(); ++at) {
            if (at % 1024 == 0 && !should_continue(at)) {
                result_.interrupted = true;
                return;
            }
            const char* const bound =
                bounds.states && static_cast<std::int64_t>(nodes_.size()) >= *bounds.states
                    ? "states"
                : bounds.memory_bytes && bytes() >= *bounds.memory_bytes           ? "memory"
                : bounds.seconds && at % 1024 == 0 && seconds() >= *bounds.seconds ? "seconds"
                                                                                   : nullptr;
            if (bound != nullptr) {
                hit(bound);
                for (Index rest = at; rest < nodes_.size(); ++rest) {
                    nodes_[rest].cut_off = true;
                }
                return;
            }
            transitions.clear();
            cut_steps_.clear();
            worker_.cut_off = {};
            const std::vector<std::uint32_t> state = nodes_[at].state;
            space_.expand(state, worker_, transitions);
            if (nodes_[at].lowered) {
                std::erase_if(transitions, [&](const Transition& t) {
                    if (!space_.shifts(t)) {
                        worker_.cut_off.epoch = true;
                        cut_steps_.push_back(t.step);
                    }
                    return !space_.shifts(t);
                });
            }
            for (const Step& step : cut_steps_) {
                nodes_[at].edges.push_back({no_index, by_message(space_, step), 0});
            }
            for (const auto& [was_hit, name] : {std::pair{worker_.cut_off.epoch, "epoch"},
                                                {worker_.cut_off.messages, "messages"},
                                                {worker_.cut_off.copies, "copies"},
                                                {worker_.cut_off.elections, "elections"}}) {
                if (was_hit) {
                    hit(name);
                }
            }
            result_.transitions += static_cast<std::int64_t>(transitions.size());
            for (const Transition& t : transitions) {
                add_edge(at, state, t, reached);
            }
        }
        result_.exhausted = true;
    }

    void add_edge(Index at, const std::vector<std::uint32_t>& state, const Transition& t,
                  std::unordered_map<std::uint64_t, bool>& reached) {
        const Step step = by_message(space_, t.step);
        std::uint64_t key = t.fingerprint;
        std::vector<std::uint32_t> next;
        Epoch shift = 0;
        bool lowered = nodes_[at].lowered;
        if (shifts_) {
            space_.build(state, t, next);
            shift = lower(next);
            lowered = lowered || shift > 0;
            key = space_.fingerprint(next, worker_);
            key = lowered ? mix64(key) : key;
        }
        if (const auto known = numbers_.find(key); known != numbers_.end()) {
            nodes_[at].edges.push_back({known->second, step, shift});
            return;
        }
        if (!shifts_) {
            space_.build(state, t, next);
        }
        const auto [place, is_new] = reached.try_emplace(key, false);
        if (is_new) {
            place->second = is_goal(next, lowered);
        }
        const Index to = place->second ? no_index : add(std::move(next), key, at, lowered);
        nodes_[at].edges.push_back({to, step, shift});
    }

    bool should_continue(Index at) {
        return !progress_ ||
               progress_({static_cast<std::int64_t>(nodes_.size()), result_.transitions, 0,
                          static_cast<std::int64_t>(nodes_.size() - at), bytes(), seconds()});
    }

    // Estimates how many bytes the search uses for its states, their edges and its two hash tables.
    [[nodiscard]] std::int64_t bytes() const {
        constexpr std::size_t entries = 2 * 40;
        const std::size_t states = nodes_.size() * (sizeof(Node) + entries) + state_bytes_;
        return static_cast<std::int64_t>(states) +
               result_.transitions * static_cast<std::int64_t>(sizeof(Edge)) * 3 / 2;
    }

    // Looks for a liveness counterexample that simply ends before it reaches the goal. A fair run
    // may end in a state in which only optional steps, such as faults, are enabled. The states are
    // stored in breadth-first order, so the first match gives the shortest such run.
    void find_terminal_state() {
        for (Index at = 0; at < nodes_.size(); ++at) {
            const auto& edges = nodes_[at].edges;
            if (!nodes_[at].cut_off && std::none_of(edges.begin(), edges.end(), [](const Edge& e) {
                    return is_fair(e.step.kind);
                })) {
                report(at, {});
                return;
            }
        }
    }

    // Searches the state graph for a cycle that a fair run can repeat forever. It finds the
    // strongly connected components with an iterative form of Tarjan's algorithm (1972), and checks
    // each component. `shifted` selects the kind of cycle. If it is true, the epochs must grow in
    // each round of the cycle. If it is false, they must not grow.
    void find_cycle(bool shifted) {
        std::vector<Index> order(nodes_.size(), no_index), low(nodes_.size(), 0);
        std::vector<bool> on_stack(nodes_.size(), false);
        std::vector<Index> stack;
        std::vector<std::pair<Index, std::size_t>> path;
        Index count = 0;
        for (Index root = 0; root < nodes_.size() && !result_.counterexample; ++root) {
            if (order[root] != no_index || nodes_[root].cut_off) {
                continue;
            }
            const auto enter = [&](Index at) {
                order[at] = low[at] = count++;
                stack.push_back(at);
                on_stack[at] = true;
                path.emplace_back(at, 0);
            };
            enter(root);
            while (!path.empty()) {
                const Index at = path.back().first;
                if (path.back().second < nodes_[at].edges.size()) {
                    const Edge& edge = nodes_[at].edges[path.back().second++];
                    const Index to = edge.to;
                    if (to == no_index || nodes_[to].cut_off || (edge.shift > 0 && !shifted)) {
                        continue;
                    }
                    if (order[to] == no_index) {
                        enter(to);
                    } else if (on_stack[to]) {
                        low[at] = std::min(low[at], order[to]);
                    }
                    continue;
                }
                path.pop_back();
                if (!path.empty()) {
                    low[path.back().first] = std::min(low[path.back().first], low[at]);
                }
                if (low[at] == order[at]) {
                    std::vector<Index> component;
                    do {
                        component.push_back(stack.back());
                        on_stack[stack.back()] = false;
                        stack.pop_back();
                    } while (component.back() != at);
                    if (!result_.counterexample) {
                        check_component(component, shifted);
                    }
                }
            }
        }
    }

    using Label = std::tuple<StepKind, NodeId, std::uint32_t>;
    static Label label(const Step& step) { return {step.kind, step.node, step.what}; }

    // Whether a fair cycle must take `step` if the step stays enabled. `shifted` means that the
    // epochs grow each time the cycle repeats. Fairness then ignores messages that carry an epoch.
    // These messages cannot stay in flight forever, because each repetition has new messages with
    // higher epochs.
    [[nodiscard]] bool needs_fairness(const Step& step, bool shifted) const {
        const bool of_message =
            step.kind == StepKind::deliver || step.kind == StepKind::drop_at_down;
        return is_fair(step.kind) &&
               !(shifted && of_message && space_.rules().message(step.what).least_epoch != 0);
    }

    // Reports a counterexample if a fair run can stay in this strongly connected component forever.
    // A fair run must eventually take any delivery, timer or similar step that is enabled in all of
    // the component's states. So these steps must have edges that stay inside the component. If
    // `shifted` is true, the component must also have an edge that raises the epochs.
    void check_component(std::vector<Index> component, bool shifted) {
        std::sort(component.begin(), component.end());
        const auto inside = [&](Index at) {
            return at != no_index && std::binary_search(component.begin(), component.end(), at);
        };
        bool moves = false, raises = false;
        std::map<Label, std::size_t> enabled_in;  // the number of states that enable each step
        std::set<Label> taken;
        for (const Index at : component) {
            std::set<Label> here;
            for (const Edge& e : nodes_[at].edges) {
                const bool stays = inside(e.to) && (e.shift == 0 || shifted);
                moves = moves || stays;
                raises = raises || (stays && e.shift > 0);
                if (needs_fairness(e.step, shifted)) {
                    here.insert(label(e.step));
                    if (stays) {
                        taken.insert(label(e.step));
                    }
                }
            }
            for (const Label& each : here) {
                ++enabled_in[each];
            }
        }
        if (!moves || (shifted && !raises)) {
            return;
        }
        for (const auto& [each, states] : enabled_in) {
            if (states == component.size() && !taken.contains(each)) {
                return;
            }
        }
        make_cycle(component, enabled_in, shifted);
    }

    // Builds and reports a fair cycle through the strongly connected component. A cycle is fair if
    // it postpones no delivery, timer or similar step forever. So the cycle must either take each
    // such step or visit a state in which the step is disabled.
    void make_cycle(const std::vector<Index>& component,
                    const std::map<Label, std::size_t>& enabled_in, bool shifted) {
        const Index first = component.front();  // the state nearest to the initial state
        // The cycle built so far. Each entry holds an edge and the state that the edge starts from.
        std::vector<std::pair<Index, const Edge*>> walk;
        Index at = first;
        const auto stays = [&](const Edge& e) {
            return e.to != no_index && (e.shift == 0 || shifted) &&
                   std::binary_search(component.begin(), component.end(), e.to);
        };
        const auto enables = [&](Index node, const Label& wanted) {
            return std::any_of(nodes_[node].edges.begin(), nodes_[node].edges.end(),
                               [&](const Edge& e) { return label(e.step) == wanted; });
        };
        // Extends the cycle under construction (`walk`) by the shortest path to a target. A target
        // is any state for which `good_state` is true, or any edge for which `good_edge` is true.
        // If the current state is already a target, nothing is added.
        const auto extend_walk = [&](const auto& good_state, const auto& good_edge) {
            std::map<Index, std::pair<Index, const Edge*>> from{{at, {no_index, nullptr}}};
            std::deque<Index> queue{at};
            while (!queue.empty()) {
                const Index here = queue.front();
                queue.pop_front();
                const Edge* last = nullptr;
                bool found = good_state(here);
                for (const Edge& e : nodes_[here].edges) {
                    if (!found && stays(e) && good_edge(e)) {
                        last = &e;
                        found = true;
                    }
                }
                if (found) {
                    std::vector<std::pair<Index, const Edge*>> steps;
                    for (Index back = here; from[back].second != nullptr; back = from[back].first) {
                        steps.push_back(from[back]);
                    }
                    walk.insert(walk.end(), steps.rbegin(), steps.rend());
                    at = here;
                    if (last != nullptr) {
                        walk.emplace_back(here, last);
                        at = last->to;
                    }
                    return;
                }
                for (const Edge& e : nodes_[here].edges) {
                    if (stays(e) && !from.contains(e.to)) {
                        from[e.to] = {here, &e};
                        queue.push_back(e.to);
                    }
                }
            }
            EL_ASSERT(false);
        };
        const auto no_edge = [](const Edge&) { return false; };
        const auto no_state = [](Index) { return false; };
        if (shifted) {
            extend_walk(no_state, [](const Edge& e) { return e.shift > 0; });
        }
        for (const auto& entry : enabled_in) {
            const Label wanted = entry.first;
            const bool done = std::any_of(walk.begin(), walk.end(), [&](const auto& step) {
                return label(step.second->step) == wanted || !enables(step.first, wanted);
            });
            if (!done) {
                extend_walk([&](Index node) { return !enables(node, wanted); },
                            [&](const Edge& e) { return label(e.step) == wanted; });
            }
        }
        if (walk.empty()) {
            extend_walk(no_state, [](const Edge&) { return true; });
        }
        extend_walk([&](Index node) { return node == first; }, no_edge);
        std::vector<const Edge*> edges;
        for (const auto& step : walk) {
            edges.push_back(step.second);
        }
        report(first, edges);
    }

    void report(Index at, const std::vector<const Edge*>& cycle) {
        std::vector<Index> ancestors;
        for (Index back = at; back != no_index; back = nodes_[back].parent) {
            ancestors.push_back(back);
        }
        std::reverse(ancestors.begin(), ancestors.end());
        Lasso lasso;
        raised_ = first_shift_;
        lasso.prefix.states.push_back(nodes_[ancestors.front()].state);
        space_.raise(lasso.prefix.states.back(), raised_);
        for (std::size_t i = 1; i < ancestors.size(); ++i) {
            const auto& edges = nodes_[ancestors[i - 1]].edges;
            append_edge(lasso.prefix, *std::find_if(edges.begin(), edges.end(), [&](const Edge& e) {
                            return e.to == ancestors[i];
                        }));
        }
        lasso.cycle.states.push_back(lasso.prefix.states.back());
        const Epoch before = raised_;
        for (const Edge* edge : cycle) {
            append_edge(lasso.cycle, *edge);
        }
        lasso.shift = raised_ - before;
        if (shifts_) {
            for (const auto& state : unroll(space_, lasso, 3).states) {
                if (goal_.holds(space_, state)) {
                    throw_not_epochs(space_);
                }
            }
        }
        result_.counterexample = std::move(lasso);
    }

    // Appends the step of `edge` and the resulting state to the counterexample `path`. The search
    // stores states with renumbered epochs, in which the lowest epoch is 1. A counterexample must
    // show the real epochs, so this function undoes the renumbering.
    void append_edge(Path& path, const Edge& edge) {
        std::vector<Transition> transitions;
        space_.expand(path.states.back(), unbounded_worker_, transitions);
        Step step = edge.step;
        if (raised_ > 0 && step.node != no_node && is_of_message(step)) {
            step.what = space_.rules().raised_message(step.what, raised_);
        }
        std::vector<std::uint32_t> wanted = nodes_[edge.to].state;
        if (raised_ + edge.shift > 0) {
            space_.raise(wanted, raised_ + edge.shift);
        }
        const std::uint64_t fingerprint = space_.fingerprint(wanted, hash_worker_);
        const auto t =
            std::find_if(transitions.begin(), transitions.end(), [&](const Transition& each) {
                return each.fingerprint == fingerprint && by_message(space_, each.step) == step;
            });
        if (t == transitions.end()) {
            throw_not_epochs(space_);
        }
        path.steps.push_back(t->step);
        path.states.push_back(std::move(wanted));
        raised_ += edge.shift;
    }
    static bool is_of_message(const Step& step) {
        return step.kind == StepKind::deliver || step.kind == StepKind::drop_at_down ||
               step.kind == StepKind::lose || step.kind == StepKind::duplicate;
    }

    Space& space_;
    const Predicate& goal_;
    const std::function<bool(const Progress&)>& progress_;
    Clock::time_point start_;
    // The steps that are enabled in the current state, but were skipped because they exceed a
    // bound.
    std::vector<Step> cut_steps_;
    bool shifts_;
    std::size_t state_bytes_ = 0;
    // The amount that was subtracted from all nonzero epochs of the initial state, so that its
    // lowest epoch is 1.
    Epoch first_shift_ = 0;
    // The offset from stored epochs to real epochs while a counterexample is built. In a stored
    // state, the epochs are renumbered so that the lowest is 1.
    Epoch raised_ = 0;
    Space::Worker worker_, hash_worker_, unbounded_worker_;
    std::vector<Node> nodes_;
    std::unordered_map<std::uint64_t, Index> numbers_;
    LivenessResult result_;
};

}  // namespace

LivenessResult search_lasso(Space& space, const Predicate& goal,
                            const std::function<bool(const Progress&)>& progress) {
    return LassoSearch(space, goal, progress).run();
}

Path unroll(Space& space, const Lasso& lasso, int rounds) {
    Space::Worker worker, other;
    worker.ignores_epoch_bound = true;
    Path path = lasso.prefix;
    std::vector<Transition> transitions;
    for (int round = 0; round < rounds; ++round) {
        const Epoch raised = lasso.shift * round;
        for (std::size_t i = 0; i < lasso.cycle.steps.size(); ++i) {
            transitions.clear();
            const std::vector<std::uint32_t> state = path.states.back();
            space.expand(state, worker, transitions);
            std::vector<std::uint32_t> wanted = lasso.cycle.states[i + 1];
            if (raised > 0) {
                space.raise(wanted, raised);
            }
            const std::uint64_t fingerprint = space.fingerprint(wanted, other);
            const auto t =
                std::find_if(transitions.begin(), transitions.end(), [&](const Transition& each) {
                    return each.fingerprint == fingerprint &&
                           each.step.kind == lasso.cycle.steps[i].kind &&
                           each.step.node == lasso.cycle.steps[i].node;
                });
            if (t == transitions.end()) {
                throw_not_epochs(space);
            }
            path.steps.push_back(t->step);
            path.states.push_back(std::move(wanted));
        }
    }
    return path;
}

}  // namespace electionlab::check
