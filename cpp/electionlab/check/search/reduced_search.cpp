// A breadth-first search that applies partial-order reduction (partial_order.h) and skips subsumed
// states (subsumption.h).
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
        : space_(space), crew_(settings.threads), all_(space, settings), result_(all_.result) {
        for (int i = 0; i < settings.threads; ++i) {
            threads_.emplace_back(space, settings);
        }
        for (std::uint32_t i = 0; i < part_count; ++i) {
            parts_.push_back({Covering(space)});
        }
    }

    SearchResult run() {
        result_.shortest = true;
        try {
            explore();
        } catch (...) {  // keep the results found so far
            result_.failure = std::current_exception();
            result_.interrupted = true;
        }
        for (const Thread& thread : threads_) {
            all_.hit(thread.worker.cut_off);
            result_.transitions += thread.transitions;
            result_.terminal += thread.terminal;
            result_.with_leader += thread.with_leader;
        }
        const auto n = static_cast<double>(states());
        result_.omission_probability = n * n / 0x1p65;
        return all_.finish(states());
    }

 private:
    // A state's id is its index in its shard times `shard_count`, plus the shard.
    static constexpr std::uint32_t part_count = 16;
    static constexpr std::size_t piece_size = 64;  // states per task
    static constexpr std::size_t batch_size = 32;  // tasks per batch

    // A step from a stored state. The initial state has no parent.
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
    // The output of one task, which is the successors of a few states, grouped by shard.
    struct Piece {
        std::array<std::vector<Candidate>, part_count> candidates;
        std::vector<std::uint32_t> words;
        std::vector<Finding> findings;
    };
    struct Part {
        Covering table;
        std::size_t level_begin = 0;  // index of the first state of the level being filled
        std::vector<Finding> findings{};
    };
    struct Thread {
        Thread(Space& space, const SearchSettings& settings) : quiet(space, worker, settings) {
            worker.needs_fingerprints = false;
        }
        Space::Worker worker;
        QuietSteps quiet;
        std::vector<Transition> steps;
        std::vector<std::uint32_t> world;
        std::vector<std::uint64_t> sums;
        std::int64_t transitions = 0, terminal = 0, with_leader = 0;
    };

    void explore() {
        Thread& own = threads_[0];
        const std::vector<std::uint32_t> start = space_.initial(own.worker);
        Part& part = parts_[part_of(start, own)];
        offer(part, start, {}, own);
        report(part.findings);
        while (next_level() && !all_.stops()) {
            if (result_.depth == space_.settings().bounds.depth) {
                all_.hit("depth");
                return;
            }
            for (std::span<const StateId> left = level_; !left.empty() && !all_.stops();) {
                const std::size_t count = std::min(left.size(), piece_size * batch_size);
                expand_batch(left.first(count));
                left = left.subspan(count);
                tell_progress(left.size());
            }
        }
        result_.exhausted = !all_.stops();
    }

    bool next_level() {
        level_.clear();
        std::int64_t found = 0;
        for (std::uint32_t p = 0; p < part_count; ++p) {
            Part& part = parts_[p];
            for (; part.level_begin < part.table.size(); ++part.level_begin, ++found) {
                if (!part.table[part.level_begin].world.empty()) {
                    level_.push_back(static_cast<StateId>(part.level_begin * part_count + p));
                }
            }
        }
        if (found != 0) {
            result_.depth = std::ssize(result_.levels);
            result_.levels.push_back(found);
        }
        return found != 0;
    }

    // Expands a batch of states in parallel. Each shard then inserts its candidates in the order of
    // the batch, so the result is the same for any number of threads.
    void expand_batch(std::span<const StateId> batch) {
        crew_.run((batch.size() + piece_size - 1) / piece_size, [&](int thread, std::size_t piece) {
            const auto rest = batch.subspan(piece * piece_size);
            for (const StateId id : rest.first(std::min(rest.size(), piece_size))) {
                expand(id, pieces_[piece], threads_[thread]);
            }
        });
        crew_.run(part_count, [&](int thread, std::size_t p) {
            for (Piece& piece : pieces_) {
                for (const Candidate& c : piece.candidates[p]) {
                    offer(parts_[p], {&piece.words[c.begin], c.length}, c.edge, threads_[thread]);
                }
                piece.candidates[p].clear();
            }
        });
        for (Piece& piece : pieces_) {
            piece.words.clear();
            report(piece.findings);
        }
        for (Part& part : parts_) {
            report(part.findings);
        }
    }

    void expand(StateId id, Piece& piece, Thread& own) {
        const World world = state(id).world;
        own.steps.clear();
        space_.expand(world, own.worker, own.steps);
        own.transitions += std::ssize(own.steps);
        own.terminal += own.steps.empty();
        for (const Transition& t : own.steps) {
            const Edge edge{id, t.step};
            if (t.broken != 0) {
                piece.findings.push_back({edge, t.broken, 0});
            }
            if (space_.gains_nothing(world, t)) {
                continue;
            }
            const std::size_t begin = piece.words.size();
            space_.build(world, t, piece.words);
            const World next = World(piece.words).subspan(begin);
            piece.candidates[part_of(next, own)].push_back({edge, begin, next.size()});
        }
    }

    void offer(Part& part, World world, const Edge& edge, Thread& own) {
        const bool nodes_are_known = part.table.select(world);
        if (nodes_are_known && part.table.covers(world)) {
            return;
        }
        own.world.assign(world.begin(), world.end());
        own.quiet.take(own.world);
        part.table.add({own.world, edge.parent, edge.step}, part.level_begin);
        own.with_leader += has_leader(space_, world);
        if (!nodes_are_known && all_.looks_at_states()) {
            const Finding finding{edge, space_.broken(world), all_.wanted_in(world)};
            if (finding.broken != 0 || finding.wanted != 0) {
                part.findings.push_back(finding);
            }
        }
    }

    void report(std::vector<Finding>& findings) {
        for (const Finding& finding : findings) {
            if (!all_.has_enough()) {
                all_.found(finding.broken, finding.wanted, [&] { return path_to(finding.edge); });
            }
        }
        findings.clear();
    }

    // Rebuilds the run that ends with `edge`. Invisible steps are not stored, so they are
    // recomputed.
    Path path_to(Edge edge) {
        std::vector<Step> chosen;
        while (edge.parent != no_state) {
            chosen.insert(chosen.begin(), edge.step);
            edge = {state(edge.parent).parent, state(edge.parent).step};
        }
        std::vector<std::uint32_t> world = space_.initial(threads_[0].worker);
        std::vector<Step> steps;
        std::vector<bool> is_quiet;
        for (const Step& step : chosen) {
            threads_[0].quiet.take(world, &steps);
            is_quiet.resize(steps.size(), true);
            steps.push_back(step);
            is_quiet.push_back(false);
            world = follow(space_, {step}, world).worlds.back();
        }
        Path path = without_needless(space_, steps, is_quiet);
        // The run is certainly a shortest one if it needs no invisible steps, because no run has
        // fewer steps than the level at which it was found.
        result_.shortest = result_.shortest && path.steps.size() == chosen.size();
        return path;
    }

    void tell_progress(std::size_t waiting) {
        std::size_t bytes = level_.capacity() * sizeof(StateId);
        for (const Part& part : parts_) {
            bytes += part.table.bytes();
            waiting += part.table.size() - part.level_begin;
        }
        for (Thread& thread : threads_) {
            result_.transitions += std::exchange(thread.transitions, 0);
        }
        all_.goes_on(states(), static_cast<std::int64_t>(waiting),
                     static_cast<std::int64_t>(bytes));
    }

    std::size_t part_of(World world, Thread& own) const {
        return static_cast<std::size_t>(Covering::key(space_, world, own.sums) % part_count);
    }
    [[nodiscard]] const Covering::State& state(StateId id) const {
        return parts_[id % part_count].table[id / part_count];
    }
    // Counts the stored states, including those that a later state has subsumed.
    [[nodiscard]] std::int64_t states() const {
        std::size_t sum = 0;
        for (const Part& part : parts_) {
            sum += part.table.size();
        }
        return static_cast<std::int64_t>(sum);
    }

    Space& space_;
    ThreadPool crew_;
    Collector all_;
    SearchResult& result_;
    std::deque<Thread> threads_;
    std::vector<Part> parts_;
    std::array<Piece, batch_size> pieces_;
    std::vector<StateId> level_;  // the states that are being expanded
};

}  // namespace

SearchResult search_reduced(Space& space, const SearchSettings& settings) {
    return ReducedSearch(space, settings).run();
}

}  // namespace electionlab::check
