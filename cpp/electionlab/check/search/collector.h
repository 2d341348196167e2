// `Collector` does the bookkeeping for all searches. It records invariant violations and witnesses.
// A witness is an example run that reaches a requested condition. `Collector` also enforces the
// bounds, reports progress and builds the search result.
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

    /// Whether the search must evaluate invariants or predicates on each global state. If false,
    /// the search checks only the invariants that a single step can violate.
    [[nodiscard]] bool checks_states() const { return checks_states_; }
    /// Returns a bit mask of the `sometimes` (reachability) predicates that hold in `state`. The
    /// mask leaves out the predicates that already have an example run.
    [[nodiscard]] std::uint64_t witnessed_by(GlobalState state) const;
    /// Records a run that violates an invariant or satisfies a `sometimes` (reachability)
    /// predicate. `bits` has one bit for each violated invariant, and `wanted` has one bit for each
    /// satisfied predicate. Each invariant and predicate is reported only once, so the callback
    /// `path` builds the run only if there is something new to report.
    void found(std::uint64_t bits, std::uint64_t wanted, const std::function<Path()>& path);
    /// Whether the search should stop because it has found a violation and `stop_at_first` is set.
    [[nodiscard]] bool stops_at_violation() const {
        return settings_.stop_at_first && !result.violations.empty();
    }
    /// Checks the bounds and calls the progress callback. Returns false if the search must stop.
    bool should_continue(std::int64_t states, std::int64_t frontier, std::int64_t bytes,
                         std::int64_t comparisons = 0);
    void hit(const char* bound);
    void hit(const CutOff& cut_off);
    [[nodiscard]] bool stops() const { return stops_; }
    [[nodiscard]] double seconds() const;

    SearchResult finish(std::int64_t states);

    SearchResult result;

 private:
    /// Whether nothing is left to search for. That is the case if there are no invariants to check
    /// and every `sometimes` (reachability) predicate already has an example run.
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
