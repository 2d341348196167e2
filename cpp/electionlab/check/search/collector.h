// The bookkeeping that all searches share. It records violations and witnesses, enforces the
// bounds, reports progress and builds the result.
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

    /// Whether any invariant or `sometimes` predicate must be evaluated on states, not only on
    /// steps.
    [[nodiscard]] bool checks_states() const { return checks_states_; }
    /// Returns one bit for each `sometimes` predicate that holds in `state` and has no witness yet.
    [[nodiscard]] std::uint64_t witnessed_by(GlobalState state) const;
    /// Records a run that violates the invariants in `bits` and satisfies the `sometimes`
    /// predicates in `wanted`. It calls `path` to build the run only if one of them is new.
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
    /// Whether every `sometimes` predicate has a witness and there are no invariants to check.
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
