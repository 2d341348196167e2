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

// A transition or state that violates an invariant or satisfies a `sometimes` predicate.
struct Find {
    StateId from = no_state;        // the parent state, or `no_state` for the initial state
    std::uint64_t fingerprint = 0;  // fingerprint of the state that was reached
    std::uint64_t bits = 0;         // one bit for each violated invariant
    std::uint64_t wanted = 0;       // one bit for each `sometimes` predicate that holds
};

// The results of expanding one chunk of the frontier. With several threads it also lists the
// successors that may be new, in order.
struct Findings {
    struct Candidate {
        std::uint64_t fingerprint;
        StateId parent;
        std::uint32_t at;  // offset of the encoded state in `packed`
        std::uint32_t length;
        bool leads;  // the state has a leader
    };
    std::vector<Candidate> candidates[Visited::parts];
    std::vector<std::uint8_t> packed;
    std::vector<Find> finds;
    std::int64_t transitions = 0;
    std::int64_t terminal = 0;
    std::int64_t with_leader[Visited::parts] = {};

    void clear() {
        for (auto& list : candidates) {
            list.clear();
        }
        packed.clear();
        finds.clear();
        transitions = terminal = 0;
        std::fill(std::begin(with_leader), std::end(with_leader), 0);
    }
};

class BreadthFirst {
 public:
    BreadthFirst(Space& space, const SearchSettings& settings)
        : space_(space),
          crew_(settings.threads),
          all_(space, settings),
          result_(all_.result),
          is_alone_(settings.threads == 1) {
        looking_.resize(static_cast<std::size_t>(settings.threads));
    }

    SearchResult run() {
        try {
            explore();
        } catch (...) {  // keep the results found so far
            result_.failure = std::current_exception();
            result_.interrupted = true;
        }
        return finish();
    }

 private:
    static constexpr std::size_t batch = 64;  // chunks per batch
    static constexpr std::size_t group = 8;   // states per prefetch group

    // An expanded state, with the index of its first transition and the position of its words.
    struct Expanded {
        StateId id;
        std::size_t first, at, length;
    };
    // The worker and the scratch buffers of one thread.
    struct Looking {
        Space::Worker worker;
        std::vector<Expanded> group;
        std::vector<Transition> transitions;
        std::vector<std::uint32_t> words, world, built;
        std::vector<std::uint8_t> packed;
    };

    void explore() {
        begin();
        std::size_t part = 0, first = 0;
        while (!all_.stops()) {
            if (part == Visited::parts) {
                if (!next_level()) {
                    break;
                }
                part = first = 0;
                continue;
            }
            // Collect the next chunks of the frontier into a batch, in order.
            pieces_.clear();
            while (part < Visited::parts && pieces_.size() < batch) {
                if (first < frontier_[part].chunks()) {
                    pieces_.emplace_back(part, first++);
                } else {
                    ++part;
                    first = 0;
                }
            }
            if (!pieces_.empty()) {
                look_at_batch();
                tell();
            }
        }
    }

    void begin() {
        const std::vector<std::uint32_t> start = space_.initial(looking_[0].worker);
        const std::uint64_t fingerprint = space_.fingerprint(start, looking_[0].worker);
        const auto part = static_cast<std::uint32_t>(fingerprint % Visited::parts);
        const StateId id = visited_.next_id(part);
        visited_.at(part).add(fingerprint, id, no_state);
        frontier_[part].add(id, start, looking_[0].packed);
        result_.levels.push_back(1);
        result_.with_leader += has_leader(space_, start);
        Find find{no_state, fingerprint, space_.broken(start), all_.wanted_in(start)};
        if (find.bits != 0 || find.wanted != 0) {
            finds_.push_back(find);
        }
        judge_level();
    }

    void look_at_batch() {
        found_now_.clear();
        findings_.resize(std::max(findings_.size(), pieces_.size()));
        crew_.run(pieces_.size(), [this](int thread, std::size_t piece) { expand(thread, piece); });
        // One thread inserts the candidates of each shard, in the order of the frontier, so the
        // result is the same for any number of threads.
        if (!is_alone_) {
            crew_.run(Visited::parts,
                      [this](int, std::size_t part) { take(static_cast<std::uint32_t>(part)); });
        }
        for (std::size_t piece = 0; piece < pieces_.size(); ++piece) {
            const Findings& f = findings_[piece];
            result_.transitions += f.transitions;
            result_.terminal += f.terminal;
            for (const std::int64_t count : f.with_leader) {
                result_.with_leader += count;
            }
            finds_.insert(finds_.end(), f.finds.begin(), f.finds.end());
            frontier_[pieces_[piece].first].forget(pieces_[piece].second);
        }
    }

    // Expands one chunk of the frontier. It works on groups of states, and prefetches the hash
    // slots of all their successors before the first lookup.
    void expand(int thread, std::size_t piece) {
        Findings& f = findings_[piece];
        f.clear();
        Looking& own = looking_[static_cast<std::size_t>(thread)];
        const auto look_at_group = [&] {
            for (std::size_t i = 0; i < own.group.size(); ++i) {
                look(own.group[i],
                     i + 1 < own.group.size() ? own.group[i + 1].first : own.transitions.size(),
                     own, f);
            }
            own.group.clear();
            own.transitions.clear();
            own.words.clear();
        };
        const auto [part, chunk] = pieces_[piece];
        frontier_[part].for_each_in(chunk, own.world, [&](StateId id, World world) {
            const std::size_t first = own.transitions.size();
            space_.expand(world, own.worker, own.transitions);
            for (std::size_t i = first; i < own.transitions.size(); ++i) {
                visited_.prefetch(own.transitions[i].fingerprint);
            }
            own.group.push_back({id, first, own.words.size(), world.size()});
            own.words.insert(own.words.end(), world.begin(), world.end());
            if (own.group.size() == group) {
                look_at_group();
            }
        });
        look_at_group();
    }

    void look(const Expanded& state, std::size_t end, Looking& own, Findings& f) {
        const World world(own.words.data() + state.at, state.length);
        f.transitions += static_cast<std::int64_t>(end - state.first);
        f.terminal += end == state.first;
        for (std::size_t i = state.first; i < end; ++i) {
            const Transition& t = own.transitions[i];
            if (t.broken != 0) {
                f.finds.push_back({state.id, t.fingerprint, t.broken, 0});
            }
            if (is_alone_) {
                take_now(state.id, world, t, own, f);
            } else if (!visited_.contains(t.fingerprint)) {
                const World next = make(state.id, world, t, own, f);
                const auto packed = Frontier::pack(next, own.packed);
                f.candidates[t.fingerprint % Visited::parts].push_back(
                    {t.fingerprint, state.id, static_cast<std::uint32_t>(f.packed.size()),
                     static_cast<std::uint32_t>(packed.size()), has_leader(space_, next)});
                f.packed.insert(f.packed.end(), packed.begin(), packed.end());
            }
        }
    }

    // Inserts a successor directly into the visited set, which is possible with a single thread. To
    // give the same result as several threads, it reports a violating state once for each
    // transition that reaches it in this batch.
    void take_now(StateId from, World world, const Transition& t, Looking& own, Findings& f) {
        const auto part = static_cast<std::uint32_t>(t.fingerprint % Visited::parts);
        const StateId id = visited_.next_id(part);
        if (visited_.at(part).add(t.fingerprint, id, from)) {
            const std::size_t before = f.finds.size();
            const World next = make(from, world, t, own, f);
            next_[part].add(id, next, own.packed);
            f.with_leader[part] += has_leader(space_, next);
            if (f.finds.size() != before) {
                found_now_.emplace(t.fingerprint, f.finds.back());
            }
        } else if (!found_now_.empty()) {
            if (const auto found = found_now_.find(t.fingerprint); found != found_now_.end()) {
                f.finds.push_back(found->second);
                f.finds.back().from = from;
            }
        }
    }

    // Builds a successor state, and records it if it violates an invariant or satisfies a
    // `sometimes` predicate.
    World make(StateId from, World world, const Transition& t, Looking& own, Findings& f) {
        own.built.clear();
        space_.build(world, t, own.built);
        const World next(own.built);
        if (all_.looks_at_states()) {
            const Find find{from, t.fingerprint, space_.broken_since(world, next),
                            all_.wanted_in(next)};
            if (find.bits != 0 || find.wanted != 0) {
                f.finds.push_back(find);
            }
        }
        return next;
    }

    void take(std::uint32_t part) {
        VisitedPart& table = visited_.at(part);
        for (std::size_t piece = 0; piece < pieces_.size(); ++piece) {
            Findings& f = findings_[piece];
            const auto& list = f.candidates[part];
            for (std::size_t i = 0; i < list.size(); ++i) {
                if (i + 8 < list.size()) {
                    table.prefetch(list[i + 8].fingerprint);
                }
                const Findings::Candidate& c = list[i];
                const StateId id = visited_.next_id(part);
                if (table.add(c.fingerprint, id, c.parent)) {
                    f.with_leader[part] += c.leads;
                    next_[part].add(id, {&f.packed[c.at], c.length});
                }
            }
        }
    }

    // Reports the findings of a finished level, which have shortest paths, and moves to the next
    // level. Returns false if the search is over.
    bool next_level() {
        std::size_t found = 0;
        for (const Frontier& part : next_) {
            found += part.size();
        }
        judge_level();
        if (found != 0) {
            result_.levels.push_back(static_cast<std::int64_t>(found));
        }
        if (all_.stops() || found == 0) {
            result_.exhausted = found == 0;
            return false;
        }
        for (std::uint32_t part = 0; part < Visited::parts; ++part) {
            frontier_[part] = std::move(next_[part]);
            next_[part].clear();
        }
        const auto depth = static_cast<std::int64_t>(result_.levels.size()) - 1;
        if (space_.settings().bounds.depth && depth >= *space_.settings().bounds.depth) {
            all_.hit("depth");
            return false;
        }
        return true;
    }

    void judge_level() {
        std::sort(finds_.begin(), finds_.end(), [](const Find& a, const Find& b) {
            return std::pair(a.fingerprint, a.from) < std::pair(b.fingerprint, b.from);
        });
        for (const Find& find : finds_) {
            if (!all_.has_enough()) {
                all_.found(find.bits, find.wanted, [&] { return path_to(find); });
            }
        }
        finds_.clear();
    }

    [[nodiscard]] Path path_to(const Find& find) {
        std::vector<std::uint64_t> wanted{find.fingerprint};
        for (StateId id = find.from; id != no_state; id = visited_.parent(id)) {
            wanted.push_back(visited_.fingerprint_of(id));
        }
        if (find.from == no_state) {
            wanted.pop_back();
        } else {
            wanted.pop_back();  // the initial state needs no step
        }
        std::reverse(wanted.begin(), wanted.end());
        Path path;
        path.worlds.push_back(space_.initial(looking_[0].worker));
        std::vector<Transition> transitions;
        for (std::size_t i = 0; i < wanted.size(); ++i) {
            transitions.clear();
            const std::vector<std::uint32_t> world = path.worlds.back();
            space_.expand(world, looking_[0].worker, transitions);
            const bool last = i + 1 == wanted.size();
            const auto fits = [&](const Transition& t) {
                if (t.fingerprint != wanted[i]) {
                    return false;
                }
                if (!last || find.bits == 0) {
                    return true;
                }
                std::vector<std::uint32_t> next;
                space_.build(world, t, next);
                return ((t.broken | space_.broken(next)) & find.bits) == find.bits;
            };
            const auto t = std::find_if(transitions.begin(), transitions.end(), fits);
            EL_ASSERT(t != transitions.end());
            path.steps.push_back(t->step);
            path.worlds.emplace_back();
            space_.build(world, *t, path.worlds.back());
        }
        return path;
    }

    [[nodiscard]] std::int64_t bytes() const {
        std::size_t sum = visited_.bytes();
        for (std::uint32_t part = 0; part < Visited::parts; ++part) {
            sum += frontier_[part].bytes() + next_[part].bytes();
        }
        for (const Findings& f : findings_) {
            sum += f.packed.capacity();
        }
        return static_cast<std::int64_t>(sum);
    }

    // Checks the bounds and reports progress after each batch.
    void tell() {
        std::size_t waiting = 0;
        for (const Frontier& part : next_) {
            waiting += part.size();
        }
        result_.depth = static_cast<std::int64_t>(result_.levels.size()) - 1;
        if (!all_.goes_on(static_cast<std::int64_t>(visited_.size()),
                          static_cast<std::int64_t>(waiting), bytes())) {
            judge_level();  // findings of an unfinished level also have shortest paths
        }
    }

    SearchResult finish() {
        result_.depth = static_cast<std::int64_t>(result_.levels.size()) - 1;
        for (const Looking& each : looking_) {
            all_.hit(each.worker.cut_off);
        }
        const auto n = static_cast<double>(visited_.size());
        result_.omission_probability = n * n / 0x1p65;
        result_.shortest = true;
        return all_.finish(static_cast<std::int64_t>(visited_.size()));
    }

    Space& space_;
    ThreadPool crew_;
    Collector all_;
    SearchResult& result_;
    std::vector<Looking> looking_;
    Visited visited_;
    Frontier frontier_[Visited::parts];
    Frontier next_[Visited::parts];
    // the current batch, as pairs of shard and chunk
    std::vector<std::pair<std::size_t, std::size_t>> pieces_;
    std::vector<Findings> findings_;
    std::vector<Find> finds_;  // the findings of the current level
    const bool is_alone_;
    // With a single thread, the findings of the current batch by fingerprint.
    std::unordered_map<std::uint64_t, Find> found_now_;
};

}  // namespace

SearchResult search_breadth_first(Space& space, const SearchSettings& settings) {
    return BreadthFirst(space, settings).run();
}

}  // namespace electionlab::check
