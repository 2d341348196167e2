#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "electionlab/check/search/collector.h"
#include "electionlab/check/search/frontier.h"
#include "electionlab/check/search/search.h"
#include "electionlab/check/search/visited.h"
#include "electionlab/check/storage/thread_pool.h"
#include "electionlab/core/errors.h"

namespace electionlab::check {
namespace {

// A transition or state that the search must report. It either violates an invariant or satisfies a
// `sometimes` predicate (a condition that the user expects to be reachable).
struct Finding {
    StateId from = no_state;        // the parent state, or `no_state` for the initial state
    std::uint64_t fingerprint = 0;  // fingerprint of the state that was reached
    std::uint64_t bits = 0;         // one bit for each violated invariant
    // One bit for each `sometimes` (reachability) predicate that holds in the state.
    std::uint64_t wanted = 0;
};

// The results of expanding one chunk of the search queue. A chunk is a group of consecutive states.
// In a multi-threaded search, `candidates` lists the successor states that may be new, in the order
// of discovery.
struct ChunkResult {
    struct Candidate {
        std::uint64_t fingerprint;
        StateId parent;
        std::uint32_t at;  // offset of the encoded state in `packed`
        std::uint32_t length;
        // Whether a node acts as leader in this state.
        bool leads;
    };
    std::vector<Candidate> candidates[Visited::shards];
    std::vector<std::uint8_t> packed;
    std::vector<Finding> findings;
    std::int64_t transitions = 0;
    std::int64_t terminal = 0;
    std::int64_t with_leader[Visited::shards] = {};

    void clear() {
        for (auto& list : candidates) {
            list.clear();
        }
        packed.clear();
        findings.clear();
        transitions = terminal = 0;
        std::fill(std::begin(with_leader), std::end(with_leader), 0);
    }
};

class BreadthFirst {
 public:
    BreadthFirst(Space& space, const SearchSettings& settings)
        : space_(space),
          thread_pool_(settings.threads),
          collector_(space, settings),
          result_(collector_.result),
          single_threaded_(settings.threads == 1) {
        thread_data_.resize(static_cast<std::size_t>(settings.threads));
    }

    SearchResult run() {
        try {
            explore();
        } catch (...) {
            // Store the exception instead of propagating it, so that the caller still gets the
            // results found so far.
            result_.failure = std::current_exception();
            result_.interrupted = true;
        }
        return finish();
    }

 private:
    // The number of queue chunks in one batch. The threads' results are merged after each batch.
    static constexpr std::size_t batch_size = 64;
    // The search expands states in groups of this size to reduce cache misses. It first prefetches
    // the hash table entries for all successors of a group, and only then looks them up.
    static constexpr std::size_t group = 8;

    // A state that has been expanded, but whose successors have not been looked up yet. Its
    // transitions start at index `first` of `ThreadData::transitions`. The state itself takes
    // `length` words of `ThreadData::words`, starting at index `at`.
    struct Expanded {
        StateId id;
        std::size_t first, at, length;
    };
    // The caches and scratch buffers that belong to one search thread.
    struct ThreadData {
        Space::Worker worker;
        std::vector<Expanded> group;
        std::vector<Transition> transitions;
        std::vector<std::uint32_t> words, state, built;
        std::vector<std::uint8_t> packed;
    };

    void explore() {
        begin();
        std::size_t shard = 0, first = 0;
        while (!collector_.stops()) {
            if (shard == Visited::shards) {
                if (!next_level()) {
                    break;
                }
                shard = first = 0;
                continue;
            }
            // Fill the next batch with up to `batch_size` chunks of queued states, in queue order.
            tasks_.clear();
            while (shard < Visited::shards && tasks_.size() < batch_size) {
                if (first < frontier_[shard].chunks()) {
                    tasks_.emplace_back(shard, first++);
                } else {
                    ++shard;
                    first = 0;
                }
            }
            if (!tasks_.empty()) {
                run_batch();
                report_progress();
            }
        }
    }

    void begin() {
        const std::vector<std::uint32_t> start = space_.initial(thread_data_[0].worker);
        const std::uint64_t fingerprint = space_.fingerprint(start, thread_data_[0].worker);
        const auto shard = static_cast<std::uint32_t>(fingerprint % Visited::shards);
        const StateId id = visited_.next_id(shard);
        visited_.at(shard).add(fingerprint, id, no_state);
        frontier_[shard].add(id, start, thread_data_[0].packed);
        result_.levels.push_back(1);
        result_.with_leader += has_leader(space_, start);
        Finding finding{no_state, fingerprint, space_.broken(start),
                        collector_.witnessed_by(start)};
        if (finding.bits != 0 || finding.wanted != 0) {
            level_findings_.push_back(finding);
        }
        report_findings();
    }

    void run_batch() {
        batch_findings_.clear();
        chunk_results_.resize(std::max(chunk_results_.size(), tasks_.size()));
        thread_pool_.run(tasks_.size(),
                         [this](int thread, std::size_t task) { expand(thread, task); });
        // Each shard of the visited set is filled by a single thread, which inserts the new states
        // in queue order. The result is therefore the same for any number of threads.
        if (!single_threaded_) {
            thread_pool_.run(Visited::shards, [this](int, std::size_t shard) {
                insert_candidates(static_cast<std::uint32_t>(shard));
            });
        }
        for (std::size_t task = 0; task < tasks_.size(); ++task) {
            const ChunkResult& f = chunk_results_[task];
            result_.transitions += f.transitions;
            result_.terminal += f.terminal;
            for (const std::int64_t count : f.with_leader) {
                result_.with_leader += count;
            }
            level_findings_.insert(level_findings_.end(), f.findings.begin(), f.findings.end());
            frontier_[tasks_[task].first].discard(tasks_[task].second);
        }
    }

    // Computes the successors of the states in one chunk of the search queue. To reduce cache
    // misses, this function works on small groups of states. It first prefetches the hash table
    // entries for all successors of a group, and only then looks them up.
    void expand(int thread, std::size_t task) {
        ChunkResult& f = chunk_results_[task];
        f.clear();
        ThreadData& own = thread_data_[static_cast<std::size_t>(thread)];
        const auto visit_group = [&] {
            for (std::size_t i = 0; i < own.group.size(); ++i) {
                visit_successors(
                    own.group[i],
                    i + 1 < own.group.size() ? own.group[i + 1].first : own.transitions.size(), own,
                    f);
            }
            own.group.clear();
            own.transitions.clear();
            own.words.clear();
        };
        const auto [shard, chunk] = tasks_[task];
        frontier_[shard].for_each_in(chunk, own.state, [&](StateId id, GlobalState state) {
            const std::size_t first = own.transitions.size();
            space_.expand(state, own.worker, own.transitions);
            for (std::size_t i = first; i < own.transitions.size(); ++i) {
                visited_.prefetch(own.transitions[i].fingerprint);
            }
            own.group.push_back({id, first, own.words.size(), state.size()});
            own.words.insert(own.words.end(), state.begin(), state.end());
            if (own.group.size() == group) {
                visit_group();
            }
        });
        visit_group();
    }

    void visit_successors(const Expanded& expanded, std::size_t end, ThreadData& own,
                          ChunkResult& f) {
        const GlobalState state(own.words.data() + expanded.at, expanded.length);
        f.transitions += static_cast<std::int64_t>(end - expanded.first);
        f.terminal += end == expanded.first;
        for (std::size_t i = expanded.first; i < end; ++i) {
            const Transition& t = own.transitions[i];
            if (t.broken != 0) {
                f.findings.push_back({expanded.id, t.fingerprint, t.broken, 0});
            }
            if (single_threaded_) {
                insert_directly(expanded.id, state, t, own, f);
            } else if (!visited_.contains(t.fingerprint)) {
                const GlobalState next = build_successor(expanded.id, state, t, own, f);
                const auto packed = Frontier::pack(next, own.packed);
                f.candidates[t.fingerprint % Visited::shards].push_back(
                    {t.fingerprint, expanded.id, static_cast<std::uint32_t>(f.packed.size()),
                     static_cast<std::uint32_t>(packed.size()), has_leader(space_, next)});
                f.packed.insert(f.packed.end(), packed.begin(), packed.end());
            }
        }
    }

    // Inserts a successor state directly into the visited set. Only a single-threaded search may do
    // this.
    //
    // Several transitions in a batch may reach the same violating state. A multi-threaded search
    // records the state once per transition. This function does the same, so that the result does
    // not depend on the number of threads.
    void insert_directly(StateId from, GlobalState state, const Transition& t, ThreadData& own,
                         ChunkResult& f) {
        const auto shard = static_cast<std::uint32_t>(t.fingerprint % Visited::shards);
        const StateId id = visited_.next_id(shard);
        if (visited_.at(shard).add(t.fingerprint, id, from)) {
            const std::size_t before = f.findings.size();
            const GlobalState next = build_successor(from, state, t, own, f);
            next_[shard].add(id, next, own.packed);
            f.with_leader[shard] += has_leader(space_, next);
            if (f.findings.size() != before) {
                batch_findings_.emplace(t.fingerprint, f.findings.back());
            }
        } else if (!batch_findings_.empty()) {
            if (const auto found = batch_findings_.find(t.fingerprint);
                found != batch_findings_.end()) {
                f.findings.push_back(found->second);
                f.findings.back().from = from;
            }
        }
    }

    // Builds and returns a successor state. Adds a finding to `f` if that state violates an
    // invariant or satisfies a `sometimes` (reachability) predicate.
    GlobalState build_successor(StateId from, GlobalState state, const Transition& t,
                                ThreadData& own, ChunkResult& f) {
        own.built.clear();
        space_.build(state, t, own.built);
        const GlobalState next(own.built);
        if (collector_.checks_states()) {
            const Finding finding{from, t.fingerprint, space_.broken_since(state, next),
                                  collector_.witnessed_by(next)};
            if (finding.bits != 0 || finding.wanted != 0) {
                f.findings.push_back(finding);
            }
        }
        return next;
    }

    void insert_candidates(std::uint32_t shard) {
        VisitedShard& table = visited_.at(shard);
        for (std::size_t task = 0; task < tasks_.size(); ++task) {
            ChunkResult& f = chunk_results_[task];
            const auto& list = f.candidates[shard];
            for (std::size_t i = 0; i < list.size(); ++i) {
                if (i + 8 < list.size()) {
                    table.prefetch(list[i + 8].fingerprint);
                }
                const ChunkResult::Candidate& c = list[i];
                const StateId id = visited_.next_id(shard);
                if (table.add(c.fingerprint, id, c.parent)) {
                    f.with_leader[shard] += c.leads;
                    next_[shard].add(id, {&f.packed[c.at], c.length});
                }
            }
        }
    }

    // Finishes the current depth of the search and starts the next depth. Returns false if the
    // search is over. Also reports the finished depth's invariant violations, and its example runs
    // for `sometimes` (reachability) predicates. These runs are as short as possible, because all
    // smaller depths have been searched.
    bool next_level() {
        std::size_t found = 0;
        for (const Frontier& shard : next_) {
            found += shard.size();
        }
        report_findings();
        if (found != 0) {
            result_.levels.push_back(static_cast<std::int64_t>(found));
        }
        if (collector_.stops() || found == 0) {
            result_.exhausted = found == 0;
            return false;
        }
        for (std::uint32_t shard = 0; shard < Visited::shards; ++shard) {
            frontier_[shard] = std::move(next_[shard]);
            next_[shard].clear();
        }
        const auto depth = static_cast<std::int64_t>(result_.levels.size()) - 1;
        if (space_.settings().bounds.depth && depth >= *space_.settings().bounds.depth) {
            collector_.hit("depth");
            return false;
        }
        return true;
    }

    void report_findings() {
        std::sort(level_findings_.begin(), level_findings_.end(),
                  [](const Finding& a, const Finding& b) {
                      return std::pair(a.fingerprint, a.from) < std::pair(b.fingerprint, b.from);
                  });
        for (const Finding& finding : level_findings_) {
            if (!collector_.stops_at_violation()) {
                collector_.found(finding.bits, finding.wanted, [&] { return path_to(finding); });
            }
        }
        level_findings_.clear();
    }

    [[nodiscard]] Path path_to(const Finding& finding) {
        std::vector<std::uint64_t> wanted{finding.fingerprint};
        for (StateId id = finding.from; id != no_state; id = visited_.parent(id)) {
            wanted.push_back(visited_.fingerprint_of(id));
        }
        wanted.pop_back();  // Remove the initial state, because no step is needed to reach it.
        std::reverse(wanted.begin(), wanted.end());
        Path path;
        path.states.push_back(space_.initial(thread_data_[0].worker));
        std::vector<Transition> transitions;
        for (std::size_t i = 0; i < wanted.size(); ++i) {
            transitions.clear();
            const std::vector<std::uint32_t> state = path.states.back();
            space_.expand(state, thread_data_[0].worker, transitions);
            const bool last = i + 1 == wanted.size();
            const auto fits = [&](const Transition& t) {
                if (t.fingerprint != wanted[i]) {
                    return false;
                }
                if (!last || finding.bits == 0) {
                    return true;
                }
                std::vector<std::uint32_t> next;
                space_.build(state, t, next);
                return ((t.broken | space_.broken(next)) & finding.bits) == finding.bits;
            };
            const auto t = std::find_if(transitions.begin(), transitions.end(), fits);
            EL_ASSERT(t != transitions.end());
            path.steps.push_back(t->step);
            path.states.emplace_back();
            space_.build(state, *t, path.states.back());
        }
        return path;
    }

    [[nodiscard]] std::int64_t bytes() const {
        std::size_t sum = visited_.bytes();
        for (std::uint32_t shard = 0; shard < Visited::shards; ++shard) {
            sum += frontier_[shard].bytes() + next_[shard].bytes();
        }
        for (const ChunkResult& f : chunk_results_) {
            sum += f.packed.capacity();
        }
        return static_cast<std::int64_t>(sum);
    }

    // Reports progress, and tells the search to stop if a bound has been reached. It is called
    // after each batch of states.
    void report_progress() {
        std::size_t waiting = 0;
        for (const Frontier& shard : next_) {
            waiting += shard.size();
        }
        result_.depth = static_cast<std::int64_t>(result_.levels.size()) - 1;
        if (!collector_.should_continue(static_cast<std::int64_t>(visited_.size()),
                                        static_cast<std::int64_t>(waiting), bytes())) {
            // The search was stopped partway through a level. Report the violations and example
            // runs found so far. They are still as short as possible, because all earlier levels
            // are complete.
            report_findings();
        }
    }

    SearchResult finish() {
        result_.depth = static_cast<std::int64_t>(result_.levels.size()) - 1;
        for (const ThreadData& each : thread_data_) {
            collector_.hit(each.worker.cut_off);
        }
        const auto n = static_cast<double>(visited_.size());
        result_.omission_probability = n * n / 0x1p65;
        result_.shortest = true;
        return collector_.finish(static_cast<std::int64_t>(visited_.size()));
    }

    Space& space_;
    ThreadPool thread_pool_;
    Collector collector_;
    SearchResult& result_;
    std::vector<ThreadData> thread_data_;
    Visited visited_;
    Frontier frontier_[Visited::shards];
    Frontier next_[Visited::shards];
    // The chunks of queued states that are being expanded. Each pair holds the index of a shard and
    // the index of a chunk in that shard's queue.
    std::vector<std::pair<std::size_t, std::size_t>> tasks_;
    std::vector<ChunkResult> chunk_results_;
    // The findings at the current depth that have not been reported yet. A finding is an invariant
    // violation, or a state that satisfies a `sometimes` (reachability) predicate.
    std::vector<Finding> level_findings_;
    const bool single_threaded_;
    // Maps the fingerprint of a state to the finding (such as an invariant violation) in that
    // state. The map covers only the current batch of states, and only a single-threaded search
    // uses it.
    std::unordered_map<std::uint64_t, Finding> batch_findings_;
};

}  // namespace

SearchResult search_breadth_first(Space& space, const SearchSettings& settings) {
    return BreadthFirst(space, settings).run();
}

}  // namespace electionlab::check
