// A breadth-first search that explores fewer states than the ordinary one. It applies partial-order
// reduction (partial_order.h). It also skips a new state if a visited state allows all the same
// behaviour (subsumption.h).
#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <vector>

#include "electionlab/check/search/collector.h"
#include "electionlab/check/search/partial_order.h"
#include "electionlab/check/search/search.h"
#include "electionlab/check/search/subsumption.h"
#include "electionlab/check/search/visited.h"
#include "electionlab/check/storage/thread_pool.h"

namespace electionlab::check {
namespace {

class ReducedSearch {
 public:
    ReducedSearch(Space& space, const SearchSettings& settings)
        : space_(space),
          thread_pool_(settings.threads),
          collector_(space, settings),
          result_(collector_.result) {
        for (int i = 0; i < settings.threads; ++i) {
            threads_.emplace_back(space, settings);
        }
        for (std::uint32_t i = 0; i < shard_count; ++i) {
            shards_.push_back({SubsumptionTable(space)});
        }
    }

    SearchResult run() {
        result_.shortest = true;
        try {
            explore();
        } catch (...) {
            // Store the exception instead of propagating it, so that the caller still gets the
            // results found so far.
            result_.failure = std::current_exception();
            result_.interrupted = true;
        }
        for (const Thread& thread : threads_) {
            collector_.hit(thread.worker.cut_off);
            result_.transitions += thread.transitions;
            result_.terminal += thread.terminal;
            result_.with_leader += thread.with_leader;
        }
        const auto n = static_cast<double>(states());
        result_.omission_probability = n * n / 0x1p65;
        return collector_.finish(states());
    }

 private:
    // The visited set is split into this many shards. A state's id is `index_in_shard * shard_count
    // + shard`.
    static constexpr std::uint32_t shard_count = 16;
    static constexpr std::size_t task_size = 64;   // states per task
    static constexpr std::size_t batch_size = 32;  // tasks per batch

    // Records how the search reached a state: by taking `step` from the state `parent`. For the
    // initial state, `parent` is `no_state`.
    struct Edge {
        StateId parent = no_state;
        Step step{};
    };
    struct Finding {
        Edge edge;
        std::uint64_t broken, wanted;
    };
    struct Candidate {
        Edge edge;
        std::size_t begin, length;  // position of the state in the task's `words`
    };
    // The output of one task in the thread pool. It holds the successors of a few states. The
    // visited set is split into shards, and the successors are grouped by shard.
    struct Task {
        std::array<std::vector<Candidate>, shard_count> candidates;
        std::vector<std::uint32_t> words;
        std::vector<Finding> findings;
    };
    struct Shard {
        SubsumptionTable table;
        // The index in `table` of the first state at the newest depth of the search. The states
        // from this index on have not been expanded yet.
        std::size_t level_begin = 0;
        std::vector<Finding> findings{};
    };
    struct Thread {
        Thread(Space& space, const SearchSettings& settings) : reduction(space, worker, settings) {
            worker.needs_fingerprints = false;
        }
        Space::Worker worker;
        PartialOrderReduction reduction;
        std::vector<Transition> steps;
        std::vector<std::uint32_t> state;
        std::vector<std::uint64_t> sums;
        std::int64_t transitions = 0, terminal = 0, with_leader = 0;
    };

    void explore() {
        Thread& own = threads_[0];
        const std::vector<std::uint32_t> start = space_.initial(own.worker);
        Shard& shard = shards_[shard_of(start, own)];
        insert(shard, start, {}, own);
        report(shard.findings);
        while (next_level() && !collector_.stops()) {
            if (result_.depth == space_.settings().bounds.depth) {
                collector_.hit("depth");
                return;
            }
            for (std::span<const StateId> left = level_; !left.empty() && !collector_.stops();) {
                const std::size_t count = std::min(left.size(), task_size * batch_size);
                expand_batch(left.first(count));
                left = left.subspan(count);
                report_progress(left.size());
            }
        }
        result_.exhausted = !collector_.stops();
    }

    bool next_level() {
        level_.clear();
        std::int64_t found = 0;
        for (std::uint32_t p = 0; p < shard_count; ++p) {
            Shard& shard = shards_[p];
            for (; shard.level_begin < shard.table.size(); ++shard.level_begin, ++found) {
                if (!shard.table[shard.level_begin].state.empty()) {
                    level_.push_back(static_cast<StateId>(shard.level_begin * shard_count + p));
                }
            }
        }
        if (found != 0) {
            result_.depth = std::ssize(result_.levels);
            result_.levels.push_back(found);
        }
        return found != 0;
    }

    // Expands a batch of states in parallel. Each shard of the visited set then inserts its share
    // of the successors in batch order, so the result does not depend on the number of threads.
    void expand_batch(std::span<const StateId> batch) {
        thread_pool_.run((batch.size() + task_size - 1) / task_size,
                         [&](int thread, std::size_t task) {
                             const auto rest = batch.subspan(task * task_size);
                             for (const StateId id : rest.first(std::min(rest.size(), task_size))) {
                                 expand(id, tasks_[task], threads_[thread]);
                             }
                         });
        thread_pool_.run(shard_count, [&](int thread, std::size_t p) {
            for (Task& task : tasks_) {
                for (const Candidate& c : task.candidates[p]) {
                    insert(shards_[p], {&task.words[c.begin], c.length}, c.edge, threads_[thread]);
                }
                task.candidates[p].clear();
            }
        });
        for (Task& task : tasks_) {
            task.words.clear();
            report(task.findings);
        }
        for (Shard& shard : shards_) {
            report(shard.findings);
        }
    }

    void expand(StateId id, Task& task, Thread& own) {
        const GlobalState state = entry(id).state;
        own.steps.clear();
        space_.expand(state, own.worker, own.steps);
        own.transitions += std::ssize(own.steps);
        own.terminal += own.steps.empty();
        for (const Transition& t : own.steps) {
            const Edge edge{id, t.step};
            if (t.broken != 0) {
                task.findings.push_back({edge, t.broken, 0});
            }
            if (space_.gains_nothing(state, t)) {
                continue;
            }
            const std::size_t begin = task.words.size();
            space_.build(state, t, task.words);
            const GlobalState next = GlobalState(task.words).subspan(begin);
            task.candidates[shard_of(next, own)].push_back({edge, begin, next.size()});
        }
    }

    void insert(Shard& shard, GlobalState state, const Edge& edge, Thread& own) {
        const bool nodes_are_known = shard.table.select(state);
        if (nodes_are_known && shard.table.subsumes(state)) {
            return;
        }
        own.state.assign(state.begin(), state.end());
        own.reduction.take(own.state);
        shard.table.add({own.state, edge.parent, edge.step}, shard.level_begin);
        own.with_leader += has_leader(space_, state);
        if (!nodes_are_known && collector_.checks_states()) {
            const Finding finding{edge, space_.broken(state), collector_.witnessed_by(state)};
            if (finding.broken != 0 || finding.wanted != 0) {
                shard.findings.push_back(finding);
            }
        }
    }

    void report(std::vector<Finding>& findings) {
        for (const Finding& finding : findings) {
            if (!collector_.stops_at_violation()) {
                collector_.found(finding.broken, finding.wanted,
                                 [&] { return path_to(finding.edge); });
            }
        }
        findings.clear();
    }

    // Rebuilds the run that ends with `edge`. The search does not store the extra send-only steps
    // that partial-order reduction takes, so this function recomputes them.
    Path path_to(Edge edge) {
        std::vector<Step> chosen;
        while (edge.parent != no_state) {
            chosen.insert(chosen.begin(), edge.step);
            edge = {entry(edge.parent).parent, entry(edge.parent).step};
        }
        std::vector<std::uint32_t> state = space_.initial(threads_[0].worker);
        std::vector<Step> steps;
        std::vector<bool> is_invisible;
        for (const Step& step : chosen) {
            threads_[0].reduction.take(state, &steps);
            is_invisible.resize(steps.size(), true);
            steps.push_back(step);
            is_invisible.push_back(false);
            state = follow(space_, {step}, state).states.back();
        }
        Path path = without_unneeded_steps(space_, steps, is_invisible);
        // The search minimises only the number of steps that it chooses itself. Partial-order
        // reduction may add more steps. If the run contains any added steps, a shorter run may
        // exist.
        result_.shortest = result_.shortest && path.steps.size() == chosen.size();
        return path;
    }

    void report_progress(std::size_t waiting) {
        std::size_t bytes = level_.capacity() * sizeof(StateId), comparisons = 0;
        for (const Shard& shard : shards_) {
            bytes += shard.table.bytes();
            comparisons += shard.table.comparisons();
            waiting += shard.table.size() - shard.level_begin;
        }
        for (Thread& thread : threads_) {
            result_.transitions += std::exchange(thread.transitions, 0);
        }
        collector_.should_continue(states(), static_cast<std::int64_t>(waiting),
                                   static_cast<std::int64_t>(bytes),
                                   static_cast<std::int64_t>(comparisons));
    }

    std::size_t shard_of(GlobalState state, Thread& own) const {
        return static_cast<std::size_t>(SubsumptionTable::key(space_, state, own.sums) %
                                        shard_count);
    }
    [[nodiscard]] const SubsumptionTable::Entry& entry(StateId id) const {
        return shards_[id % shard_count].table[id / shard_count];
    }
    // Counts the stored states, including those that a later state has made redundant.
    [[nodiscard]] std::int64_t states() const {
        std::size_t sum = 0;
        for (const Shard& shard : shards_) {
            sum += shard.table.size();
        }
        return static_cast<std::int64_t>(sum);
    }

    Space& space_;
    ThreadPool thread_pool_;
    Collector collector_;
    SearchResult& result_;
    std::deque<Thread> threads_;
    std::vector<Shard> shards_;
    std::array<Task, batch_size> tasks_;
    std::vector<StateId> level_;  // the states that are being expanded
};

}  // namespace

SearchResult search_reduced(Space& space, const SearchSettings& settings) {
    return ReducedSearch(space, settings).run();
}

}  // namespace electionlab::check
