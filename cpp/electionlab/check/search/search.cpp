#include "electionlab/check/search/search.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <unordered_map>
#include <utility>

#include "electionlab/check/search/collector.h"
#include "electionlab/check/search/visited.h"
#include "electionlab/check/storage/thread_pool.h"
#include "electionlab/core/random.h"

namespace electionlab::check {
namespace {

// A depth-first search that tries the steps of a state in their fixed order or in random order.
class DepthFirst {
 public:
    struct Limits {
        std::int64_t depth = -1;   // maximum number of steps, or -1 for no limit
        std::int64_t states = -1;  // maximum number of states, or -1 for no limit
        std::optional<RandomStream> random{};
    };
    /// A result that the search must report, with the steps that lead to it. `bits` has one bit for
    /// each violated invariant. `wanted` has one bit for each `sometimes` (reachability) predicate
    /// that holds.
    struct Finding {
        std::uint64_t bits = 0, wanted = 0;
        std::vector<Step> steps;
    };

    DepthFirst(Space& space, const Collector& collector, Limits limits)
        : space_(space), collector_(collector), limits_(limits) {}

    /// Runs the search. It calls `found` for each result to report, such as an invariant violation,
    /// and it calls `progress` periodically. The search stops if either callback returns false.
    void run(const std::function<bool(const Finding&)>& found,
             const std::function<bool()>& progress) {
        std::vector<std::uint32_t> start = space_.initial(worker_);
        visit(space_.fingerprint(start, worker_), 0);
        with_leader_ += has_leader(space_, start);
        Finding find{space_.broken(start), collector_.witnessed_by(start), {}};
        if ((find.bits != 0 || find.wanted != 0) && !found(find)) {
            return;
        }
        push(std::move(start));
        while (size_ != 0) {
            Frame& frame = frames_[size_ - 1];
            if (frame.next == frame.transitions.size()) {
                --size_;
                continue;
            }
            const Transition t = frame.transitions[frame.next++];
            if (t.broken != 0) {
                find = {t.broken, 0, steps()};
                if (!found(find)) {
                    return;
                }
            }
            if (!visit(t.fingerprint, size_)) {
                continue;
            }
            std::vector<std::uint32_t> next;
            space_.build(frame.state, t, next);
            if (is_new_) {
                with_leader_ += has_leader(space_, next);
                if (collector_.checks_states()) {
                    find = {space_.broken(next), collector_.witnessed_by(next), {}};
                    if (find.bits != 0 || find.wanted != 0) {
                        find.steps = steps();
                        if (!found(find)) {
                            return;
                        }
                    }
                }
            }
            deepest_ = std::max(deepest_, static_cast<std::int64_t>(size_));
            if (limits_.depth >= 0 && static_cast<std::int64_t>(size_) >= limits_.depth) {
                too_deep_ = true;
                continue;
            }
            if (limits_.states >= 0 && states() >= limits_.states) {
                return;
            }
            push(std::move(next));
            if (++expansions_ % 1024 == 0 && !progress()) {
                return;
            }
        }
        ended_ = true;
    }

    [[nodiscard]] std::int64_t states() const { return static_cast<std::int64_t>(visited_.size()); }
    [[nodiscard]] std::int64_t transitions() const { return transitions_; }
    [[nodiscard]] std::int64_t terminal() const { return terminal_; }
    [[nodiscard]] std::int64_t with_leader() const { return with_leader_; }
    [[nodiscard]] std::int64_t deepest() const { return deepest_; }
    [[nodiscard]] std::int64_t waiting() const { return static_cast<std::int64_t>(size_); }
    [[nodiscard]] bool ended() const { return ended_; }
    [[nodiscard]] bool too_deep() const { return too_deep_; }
    [[nodiscard]] const CutOff& cut_off() const { return worker_.cut_off; }
    [[nodiscard]] std::int64_t bytes() const {
        std::size_t sum = visited_.bytes() + depths_.capacity() * sizeof(std::uint32_t);
        for (const Frame& frame : frames_) {
            sum += frame.state.capacity() * sizeof(std::uint32_t) +
                   frame.transitions.capacity() * sizeof(Transition);
        }
        return static_cast<std::int64_t>(sum);
    }

 private:
    struct Frame {
        std::vector<std::uint32_t> state;
        std::vector<Transition> transitions;
        std::size_t next = 0;
    };

    // Marks a state as visited, and returns whether the search should explore its successors. A
    // state is normally explored only once. But if the depth is bounded and a shorter path reaches
    // the state, it is explored again, because more of its descendants now lie within the bound.
    bool visit(std::uint64_t fingerprint, std::size_t depth) {
        VisitedShard& shard = visited_.shard(fingerprint);
        const StateId known = shard.find(fingerprint);
        is_new_ = known == no_state;
        if (is_new_) {
            shard.add(fingerprint, static_cast<StateId>(states()), no_state);
            if (limits_.depth >= 0) {
                depths_.push_back(static_cast<std::uint32_t>(depth));
            }
            return true;
        }
        if (limits_.depth < 0 || depths_[known] <= depth) {
            return false;
        }
        depths_[known] = static_cast<std::uint32_t>(depth);
        return true;
    }

    void push(std::vector<std::uint32_t> state) {
        if (size_ == frames_.size()) {
            frames_.emplace_back();
        }
        Frame& frame = frames_[size_++];
        frame.state = std::move(state);
        frame.transitions.clear();
        frame.next = 0;
        space_.expand(frame.state, worker_, frame.transitions);
        if (is_new_) {  // do not count a revisited state twice
            transitions_ += static_cast<std::int64_t>(frame.transitions.size());
            terminal_ += frame.transitions.empty();
        }
        if (limits_.random) {  // Fisher-Yates shuffle
            for (std::size_t i = frame.transitions.size(); i > 1; --i) {
                std::swap(frame.transitions[i - 1],
                          frame.transitions[uniform_index(limits_.random->word(draws_++), i)]);
            }
        }
    }

    [[nodiscard]] std::vector<Step> steps() const {
        std::vector<Step> list;
        for (std::size_t i = 0; i < size_; ++i) {
            list.push_back(frames_[i].transitions[frames_[i].next - 1].step);
        }
        return list;
    }

    Space& space_;
    const Collector& collector_;
    Limits limits_;
    Space::Worker worker_;
    Visited visited_;
    // The smallest depth at which each state has been reached, indexed by the state's id.
    std::vector<std::uint32_t> depths_;
    // The search stack. Only the first `size_` frames are in use, and the rest are kept so that
    // their buffers can be reused.
    std::vector<Frame> frames_;
    std::size_t size_ = 0;
    bool is_new_ = true;
    std::uint64_t draws_ = 0;
    std::int64_t expansions_ = 0, transitions_ = 0, terminal_ = 0, with_leader_ = 0, deepest_ = 0;
    bool ended_ = false, too_deep_ = false;
};

// The result of one random walk. A walk ends when it finds something to report, when no step is
// enabled, or when it reaches the bound on depth.
struct Walk {
    std::vector<Step> steps;
    std::uint64_t bits = 0, wanted = 0;
    bool too_deep = false, ended = false;
    std::int64_t transitions = 0;
};

Walk walk(Space& space, const Collector& collector, RandomStream random, std::int64_t depth,
          Space::Worker& worker) {
    Walk run;
    std::vector<std::uint32_t> state = space.initial(worker), next;
    run.bits = space.broken(state);
    run.wanted = collector.witnessed_by(state);
    std::vector<Transition> transitions;
    while (run.bits == 0 && run.wanted == 0) {
        if (static_cast<std::int64_t>(run.steps.size()) == depth) {
            run.too_deep = true;
            break;
        }
        transitions.clear();
        space.expand(state, worker, transitions);
        run.transitions += static_cast<std::int64_t>(transitions.size());
        if (transitions.empty()) {
            run.ended = true;
            break;
        }
        const Transition& t =
            transitions[uniform_index(random.word(run.steps.size()), transitions.size())];
        run.steps.push_back(t.step);
        next.clear();
        space.build(state, t, next);
        state.swap(next);
        run.bits = t.broken;
        if (collector.checks_states()) {
            run.bits |= space.broken(state);
            run.wanted = collector.witnessed_by(state);
        }
    }
    return run;
}

// The default limit on the number of steps in a random walk. Without a limit, a walk would never
// end if the protocol always has another step to take.
constexpr std::int64_t default_depth = 200;

}  // namespace

SearchResult search_depth_first(Space& space, const SearchSettings& settings) {
    Collector collector(space, settings);
    DepthFirst search(space, collector, {space.settings().bounds.depth.value_or(-1), -1, {}});
    const auto note = [&] {
        collector.result.transitions = search.transitions();
        collector.result.depth = search.deepest();
    };
    try {
        search.run(
            [&](const DepthFirst::Finding& find) {
                collector.found(find.bits, find.wanted, [&] { return follow(space, find.steps); });
                return !collector.stops_at_violation();
            },
            [&] {
                note();
                return collector.should_continue(search.states(), search.waiting(), search.bytes());
            });
    } catch (...) {
        // Store the exception instead of propagating it, so that the caller still gets the results
        // found so far.
        collector.result.failure = std::current_exception();
        collector.result.interrupted = true;
    }
    note();
    collector.result.terminal = search.terminal();
    collector.result.with_leader = search.with_leader();
    collector.result.exhausted = search.ended();
    collector.hit(search.cut_off());
    if (search.too_deep()) {
        collector.hit("depth");
        collector.result.exhausted = false;
    }
    const auto n = static_cast<double>(search.states());
    collector.result.omission_probability = n * n / 0x1p65;
    collector.result.peak_bytes = std::max(collector.result.peak_bytes, search.bytes());
    return collector.finish(search.states());
}

SearchResult search_walks(Space& space, const SearchSettings& settings) {
    Collector collector(space, settings);
    ThreadPool thread_pool(settings.threads);
    std::vector<Space::Worker> workers(static_cast<std::size_t>(settings.threads));
    constexpr std::int64_t batch = 64;
    std::vector<Walk> walks(static_cast<std::size_t>(batch));
    const std::int64_t depth = space.settings().bounds.depth.value_or(default_depth);
    std::int64_t states = 0;
    try {
        for (std::int64_t first = 0; first < settings.runs && !collector.stops(); first += batch) {
            const std::int64_t count = std::min(batch, settings.runs - first);
            thread_pool.run(static_cast<std::size_t>(count), [&](int thread, std::size_t task) {
                const auto number = static_cast<std::uint64_t>(first) + task;
                walks[task] = walk(space, collector, {trial_key(settings.seed, number)}, depth,
                                   workers[static_cast<std::size_t>(thread)]);
            });
            for (std::size_t i = 0; i < static_cast<std::size_t>(count); ++i) {
                const Walk& run = walks[i];
                states += static_cast<std::int64_t>(run.steps.size()) + 1;
                collector.result.transitions += run.transitions;
                collector.result.terminal += run.ended;
                collector.result.depth =
                    std::max(collector.result.depth, static_cast<std::int64_t>(run.steps.size()));
                if (run.too_deep) {
                    collector.hit("depth");
                }
                if (!collector.stops_at_violation()) {
                    collector.found(run.bits, run.wanted, [&] { return follow(space, run.steps); });
                }
            }
            collector.should_continue(states, 0, 0);
        }
    } catch (...) {
        collector.result.failure = std::current_exception();
        collector.result.interrupted = true;
    }
    for (const Space::Worker& worker : workers) {
        collector.hit(worker.cut_off);
    }
    collector.hit("runs");
    return collector.finish(states);
}

// Runs a swarm search, which consists of many small depth-first searches. Together they reach
// further than one search of the same cost. Each small search tries the steps in its own random
// order. The searches run in groups called generations, and each generation doubles the limits on
// depth and on the number of states.
//
// Source: Holzmann, Joshi and Groce, "Swarm Verification Techniques", IEEE TSE 37(6), 2011.
SearchResult search_swarm(Space& space, const SearchSettings& settings) {
    Collector collector(space, settings);
    ThreadPool thread_pool(settings.threads);
    constexpr std::int64_t generation = 16;
    constexpr std::int64_t first_depth = 16, first_states = 1000;
    struct Member {
        std::int64_t states = 0, transitions = 0, deepest = 0, bytes = 0;
        bool saw_all = false;
        CutOff cut_off;
        std::optional<DepthFirst::Finding> find;
    };
    std::vector<Member> members(static_cast<std::size_t>(generation));
    std::atomic<const char*> ended_by{nullptr};
    const auto ends = [&](const char* why) {
        const char* none = nullptr;
        ended_by.compare_exchange_strong(none, why);
    };
    // Only thread 0 reports, so that the callback runs on the thread that started the search.
    Progress latest{};
    const auto report_progress = [&] {
        latest.seconds = collector.seconds();
        try {
            if (ended_by == nullptr && settings.progress && !settings.progress(latest)) {
                ends("caller");
            }
        } catch (...) {
            collector.result.failure = std::current_exception();
            ends("caller");
        }
    };
    std::int64_t states = 0;
    try {
        for (std::int64_t first = 0; first < settings.runs && !collector.stops();
             first += generation) {
            const auto doublings = std::min<std::int64_t>(first / generation, 20);
            DepthFirst::Limits limits;
            limits.depth = first_depth << doublings;
            if (const auto bound = space.settings().bounds.depth) {
                limits.depth = std::min(limits.depth, *bound);
            }
            limits.states = first_states << doublings;
            const std::int64_t count = std::min(generation, settings.runs - first);
            const auto run_member = [&](int thread, std::size_t task) {
                members[task] = {};
                if (ended_by != nullptr) {
                    return;
                }
                DepthFirst::Limits own = limits;
                own.random = {trial_key(settings.seed, static_cast<std::uint64_t>(first) + task)};
                DepthFirst search(space, collector, own);
                Member& member = members[task];
                search.run(
                    [&](const DepthFirst::Finding& find) {
                        member.find = find;
                        return false;
                    },
                    [&] {
                        const auto& bounds = space.settings().bounds;
                        if (bounds.seconds && collector.seconds() >= *bounds.seconds) {
                            ends("seconds");
                        } else if (bounds.memory_bytes &&
                                   search.bytes() * settings.threads >= *bounds.memory_bytes) {
                            ends("memory");
                        } else if (thread == 0) {
                            latest = {states + search.states(), collector.result.transitions,
                                      search.deepest(), search.waiting(), search.bytes()};
                            report_progress();
                        }
                        return ended_by == nullptr;
                    });
                member.saw_all = search.ended() && !search.too_deep();
                member.states = search.states();
                member.transitions = search.transitions();
                member.deepest = search.deepest();
                member.bytes = search.bytes();
                member.cut_off = search.cut_off();
            };
            thread_pool.run(static_cast<std::size_t>(count), run_member, report_progress);
            std::int64_t bytes = 0;
            for (std::size_t i = 0; i < static_cast<std::size_t>(count); ++i) {
                const Member& member = members[i];
                states += member.states;
                bytes += member.bytes;
                collector.result.transitions += member.transitions;
                collector.result.depth = std::max(collector.result.depth, member.deepest);
                collector.hit(member.cut_off);
                if (member.find && !collector.stops_at_violation()) {
                    collector.found(member.find->bits, member.find->wanted,
                                    [&] { return follow(space, member.find->steps); });
                }
            }
            collector.result.exhausted = !collector.stops_at_violation() && members[0].saw_all;
            if (collector.result.exhausted || ended_by != nullptr) {
                break;
            }
            collector.should_continue(states, 0, bytes);
        }
    } catch (...) {
        collector.result.failure = std::current_exception();
        collector.result.interrupted = true;
    }
    if (ended_by != nullptr && std::string(ended_by) == "caller") {
        collector.result.interrupted = true;
    } else if (!collector.result.exhausted) {
        collector.hit(ended_by == nullptr ? "runs" : ended_by.load());
    }
    return collector.finish(states);
}

// A breadth-first search that stores whole states instead of fingerprints. It is slower, but a hash
// collision cannot hide a state.
SearchResult search_exactly(Space& space, const SearchSettings& settings) {
    Collector collector(space, settings);
    SearchResult& result = collector.result;
    Space::Worker worker;
    struct State {
        const std::string* key;
        std::uint32_t parent;
        Step step;
    };
    std::unordered_map<std::string, std::uint32_t> numbers;
    std::unordered_map<std::uint64_t, std::uint32_t> by_fingerprint;
    std::vector<State> states;
    std::size_t bytes = 0;
    const auto key_of = [](GlobalState state) {
        return std::string(reinterpret_cast<const char*>(state.data()), state.size_bytes());
    };
    const auto state_of = [&](std::uint32_t number) {
        const std::string& key = *states[number].key;
        std::vector<std::uint32_t> state(key.size() / sizeof(std::uint32_t));
        std::copy(key.begin(), key.end(), reinterpret_cast<char*>(state.data()));
        return state;
    };
    const auto add = [&](GlobalState state, std::uint64_t fingerprint, std::uint32_t parent,
                         Step step) {
        const auto number = static_cast<std::uint32_t>(states.size());
        const auto [place, is_new] = numbers.try_emplace(key_of(state), number);
        if (!is_new) {
            return false;
        }
        result.collisions += !by_fingerprint.try_emplace(fingerprint, number).second;
        states.push_back({&place->first, parent, step});
        result.with_leader += has_leader(space, state);
        // Add an estimated 80 bytes for the state's entries in the two hash tables.
        bytes += sizeof(State) + place->first.capacity() + 80;
        return true;
    };
    const auto path_to = [&](std::uint32_t number, std::optional<Step> last) {
        std::vector<Step> steps;
        if (last) {
            steps.push_back(*last);
        }
        for (; number != 0; number = states[number].parent) {
            steps.push_back(states[number].step);
        }
        std::reverse(steps.begin(), steps.end());
        return follow(space, steps);
    };
    const auto size = [&] { return static_cast<std::int64_t>(states.size()); };
    try {
        const std::vector<std::uint32_t> start = space.initial(worker);
        add(start, space.fingerprint(start, worker), 0, {});
        collector.found(space.broken(start), collector.witnessed_by(start),
                        [&] { return path_to(0, {}); });
        std::vector<Transition> transitions;
        std::vector<std::uint32_t> next;
        // The search expands the states one depth at a time. This is the index of the last state at
        // the current depth.
        std::uint32_t level_end = 0;
        result.levels.push_back(1);
        bool should_continue = !collector.stops_at_violation();
        for (std::uint32_t at = 0; should_continue && at < states.size(); ++at) {
            const std::vector<std::uint32_t> state = state_of(at);
            transitions.clear();
            space.expand(state, worker, transitions);
            result.transitions += static_cast<std::int64_t>(transitions.size());
            result.terminal += transitions.empty();
            for (const Transition& t : transitions) {
                if (t.broken != 0) {
                    collector.found(t.broken, 0, [&] { return path_to(at, t.step); });
                }
                next.clear();
                space.build(state, t, next);
                if (add(next, t.fingerprint, at, t.step) && collector.checks_states()) {
                    const auto number = static_cast<std::uint32_t>(states.size() - 1);
                    collector.found(space.broken(next), collector.witnessed_by(next),
                                    [&] { return path_to(number, {}); });
                }
                if (collector.stops_at_violation()) {
                    break;
                }
            }
            should_continue = !collector.stops_at_violation();
            if (at % 1024 == 0) {
                should_continue =
                    should_continue && collector.should_continue(size(), size() - at,
                                                                 static_cast<std::int64_t>(bytes));
            }
            if (should_continue && at == level_end && size() > at + 1) {
                result.levels.push_back(size() - 1 - at);
                result.depth = static_cast<std::int64_t>(result.levels.size()) - 1;
                level_end = static_cast<std::uint32_t>(size() - 1);
                if (space.settings().bounds.depth &&
                    result.depth >= *space.settings().bounds.depth) {
                    collector.hit("depth");
                    should_continue = false;
                }
            }
        }
        result.exhausted = should_continue;
    } catch (...) {
        result.failure = std::current_exception();
        result.interrupted = true;
    }
    collector.hit(worker.cut_off);
    result.peak_bytes = std::max(result.peak_bytes, static_cast<std::int64_t>(bytes));
    result.shortest = true;
    return collector.finish(size());
}

SearchResult search(Space& space, const SearchSettings& settings) {
    switch (settings.order) {
        case Order::breadth:
            break;
        case Order::depth:
            return search_depth_first(space, settings);
        case Order::walks:
            return search_walks(space, settings);
        case Order::swarm:
            return search_swarm(space, settings);
    }
    if (settings.reduction != Reduction::none) {
        return search_reduced(space, settings);
    }
    return settings.exact ? search_exactly(space, settings) : search_breadth_first(space, settings);
}

Path follow(Space& space, const std::vector<Step>& steps, GlobalState from) {
    Space::Worker worker;
    Path path;
    path.states.push_back(from.empty() ? space.initial(worker)
                                       : std::vector(from.begin(), from.end()));
    std::vector<Transition> transitions;
    for (const Step& step : steps) {
        transitions.clear();
        const std::vector<std::uint32_t> state = path.states.back();
        space.expand(state, worker, transitions);
        const auto t = std::find_if(transitions.begin(), transitions.end(),
                                    [&](const Transition& each) { return each.step == step; });
        if (t == transitions.end()) {
            break;
        }
        path.steps.push_back(step);
        path.states.emplace_back();
        space.build(state, *t, path.states.back());
    }
    return path;
}

}  // namespace electionlab::check
