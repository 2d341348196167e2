// The bookkeeping that all searches share. It records invariant violations and witnesses (runs that
// reach a requested condition), enforces the bounds, reports progress and builds the result.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "electionlab/check/search/search.h"
#include "electionlab/check/space/space.h"

namespace electionlab::check {

class Collector {
 public:
    Collector(const Space& space, const SearchSettings& settings);

    /// Whether the search has conditions to evaluate on each state. If false, only the steps
    /// between states need to be checked.
    [[nodiscard]] bool checks_states() const { return checks_states_; }
    /// Returns one bit for each `sometimes` (reachability) predicate that holds in `state` and for
    /// which no example run has been found yet.
    [[nodiscard]] std::uint64_t witnessed_by(GlobalState state) const;
    /// Records a run that violates the invariants in the bit mask `bits` and satisfies the
    /// `sometimes` (reachability) predicates in the bit mask `wanted`. The callback `path` builds
    /// the run, and is called only if one of these results is new.
    void found(std::uint64_t bits, std::uint64_t wanted, const std::function<Path()>& path);
    /// Whether the search should stop because it has found a violation and `stop_at_first` is set.
    [[nodiscard]] bool stops_at_violation() const {
        return settings_.stop_at_first && !result.violations.empty();
    }
    /// Checks the bounds and calls the progress callback. Returns false if the search must stop.
    bool should_continue(std::int64_t states, std::int64_t frontier, std::int64_t bytes);
    void hit(const char* bound);
    void hit(const CutOff& cut_off);
    [[nodiscard]] bool stops() const { return stops_; }
    [[nodiscard]] double seconds() const;

    SearchResult finish(std::int64_t states);

    SearchResult result;

 private:
    /// Whether nothing is left to search for, because an example run has been found for every
    /// `sometimes` (reachability) predicate and there are no invariants to check.
    [[nodiscard]] bool has_all_witnesses() const;

    const Space& space_;
    const SearchSettings& settings_;
    std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
    bool checks_states_;
    std::uint64_t broken_ = 0, seen_ = 0;
    std::vector<std::optional<Path>> witnesses_;
    bool stops_ = false;
};

/// Whether any node acts as leader in this state.
bool has_leader(const Space& space, GlobalState state);

}  // namespace electionlab::check
