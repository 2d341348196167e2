// The entry point of the model checker. It parses a request, runs the search and reports the
// result.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "electionlab/check/search/liveness.h"
#include "electionlab/check/search/search.h"
#include "electionlab/check/space/space.h"
#include "electionlab/core/value.h"

namespace electionlab::check {

/// The settings for one run of the model checker. `from_value` reads them from a dictionary.
/// Predicates are functions and cannot be stored in that dictionary, so the caller adds them
/// afterwards.
struct Request {
    SpaceSettings space{};
    SearchSettings search{};
    RulesRequest rules{};

    /// Parses a request, or throws `InvalidArgument` with the name of the invalid entry.
    ///
    /// If the key "invariants" is missing, the request selects all invariants that the protocol
    /// declares, plus "one leader per epoch" if the protocol has epochs. The key "commands" holds a
    /// list of entries such as {"node": 1, "command": "Propose", "fields": {...}}.
    /// Nodes are given by their `labels`, which must cover the services too.
    static Request from_value(const Value& value, const Description& protocol, NodeId members,
                              NodeId actors, const NodeLabels& labels = {});
};

/// Describes a step in a sentence. `step` is a dictionary from `Report::step_value`.
[[nodiscard]] std::string step_in_words(const Value& step);

/// Runs the model checker and holds its result. A report keeps the state space alive, so that the
/// caller can inspect the states of a counterexample afterwards. Both kinds of check throw
/// `InvalidArgument` if they find nothing because a bound allows no first step.
class Report {
 public:
    Report(std::unique_ptr<Rules> rules, Request request);

    /// Runs a liveness check, which searches for a fair run in which `goal` never holds.
    void run_eventually(const Predicate& goal);
    /// Runs a safety check. If a handler or predicate throws, the result holds the exception
    /// together with everything found until then.
    void run();

    [[nodiscard]] const SearchResult& result() const { return result_; }
    [[nodiscard]] const LivenessResult& liveness() const { return liveness_; }
    [[nodiscard]] Value liveness_value() const;
    [[nodiscard]] Space& space() const { return *space_; }
    [[nodiscard]] const Request& request() const { return request_; }
    /// Converts a step to a dictionary for display and replay. An example is {"step": "deliver",
    /// "node": 2, ...}. `ticks` is the number of clock ticks that passed before the step.
    [[nodiscard]] Value step_value(const Step& step, std::int64_t ticks) const;
    [[nodiscard]] Value path_value(const Path& path, std::int64_t ticks = 0) const;
    /// Returns the liveness counterexample as a finite run. The run first takes the steps that lead
    /// to the counterexample's cycle, and then repeats that cycle `rounds` times.
    [[nodiscard]] Path unrolled(int rounds);
    [[nodiscard]] Value to_value() const;

 private:
    void add_bounds(std::vector<std::string>& bounds_hit) const;
    void require_first_step(std::int64_t states);
    static std::int64_t count_ticks(const Path& path);

    std::unique_ptr<Rules> rules_;
    Request request_;
    std::unique_ptr<Space> space_;
    SearchResult result_;
    LivenessResult liveness_;
};

}  // namespace electionlab::check
