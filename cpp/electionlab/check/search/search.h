// Declares the searches for safety violations, with their settings and results. Each search
// explores the possible orders of events until it reaches the bounds.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/check/space/space.h"
#include "electionlab/core/value.h"

namespace electionlab::check {

struct Progress {
    std::int64_t states = 0;
    std::int64_t transitions = 0;
    std::int64_t depth = 0;
    std::int64_t frontier = 0;  ///< states found but not yet expanded
    std::int64_t bytes = 0;
    double seconds = 0;
    /// How many pairs of states a reduction has had to compare. It is 0 without a reduction.
    std::int64_t comparisons = 0;
};

/// The order in which a search explores the states.
enum class Order : std::uint8_t {
    breadth,  ///< breadth-first, so the first counterexample is a shortest one
    depth,    ///< depth-first, which needs little memory besides the visited set
    walks,    ///< random walks from the initial state, without a visited set
    swarm,    ///< many small randomised depth-first searches, with a growing depth limit
};

/// How a breadth-first search avoids states that cannot lead to anything new.
enum class Reduction : std::uint8_t {
    none,
    /// Skips a new state if a visited state can already do everything that the new state can do.
    /// The reported runs are still as short as possible.
    shortest,
    /// Applies partial-order reduction, in addition to skipping redundant states as `shortest`
    /// does.
    full,
};

struct SearchSettings {
    Order order = Order::breadth;
    /// Compares whole states instead of fingerprints, so that a hash collision cannot hide a state.
    /// It requires breadth-first order.
    bool exact = false;
    std::uint64_t seed = 0;  ///< seed for random walks and swarm searches
    /// The number of random walks, or the number of depth-first searches in a swarm search.
    std::int64_t runs = 1000;
    /// The number of threads. The depth-first and exact searches always use one.
    int threads = 1;
    bool stop_at_first = true;  ///< stop at the first violation
    std::vector<Predicate> sometimes{};
    /// Called periodically. If it returns false, the search stops and returns its results so far.
    std::function<bool(const Progress&)> progress{};
    Reduction reduction = Reduction::none;
    /// Decides whether partial-order reduction may take a step immediately, instead of trying it in
    /// every order. Doing so is sound if the step is independent of all other steps. By default, a
    /// step qualifies if it does not change its node's state. Tests replace this function with a
    /// deliberately unsound version.
    bool (*is_invisible)(const Rules&, const Reaction&) =
        [](const Rules&, const Reaction& reaction) { return reaction.after == reaction.before; };
};

/// The steps of a run, and the states that the run passes through.
struct Path {
    std::vector<Step> steps;
    /// The state before the first step, followed by the state after each step.
    std::vector<std::vector<std::uint32_t>> states;
};

struct Violation {
    std::string invariant;
    Path path;
};

/// An example run for the `sometimes` (reachability) predicate called `name`. The predicate holds
/// in the last state of the run. `path` is absent if the search found no such run.
struct Witness {
    std::string name;
    std::optional<Path> path;
};

struct SearchResult {
    /// The number of distinct states, including the initial one. Random walks and swarm searches
    /// may count a state several times.
    std::int64_t states = 0;
    /// The number of enabled steps, summed over all explored states.
    std::int64_t transitions = 0;
    std::int64_t terminal = 0;     ///< states without an enabled step
    std::int64_t with_leader = 0;  ///< states in which a node acts as leader
    /// The number of steps from the initial state to the deepest state that was found.
    std::int64_t depth = 0;
    std::vector<std::int64_t> levels;  ///< number of new states at each depth
    std::vector<Violation> violations;
    std::vector<Witness> witnesses;
    /// Names of the bounds that cut off the search, such as "epoch" or "depth".
    std::vector<std::string> bounds_hit;
    /// Whether every state within the bounds was explored.
    bool exhausted = false;
    /// Whether the progress callback or an exception stopped the search.
    bool interrupted = false;
    std::int64_t peak_bytes = 0;  ///< peak memory used to store states
    double seconds = 0;
    /// An upper bound on the probability that the search missed a state because two states have the
    /// same fingerprint. It is n^2 / 2^65 for n states, or 0 for an exact search.
    double omission_probability = 0;
    std::int64_t collisions = 0;  ///< fingerprint collisions seen by an exact search
    /// Whether every reported run is known to be as short as possible.
    bool shortest = false;
    /// The exception from a handler or predicate that ended the search, if any.
    std::exception_ptr failure{};
};

/// Runs the search that `settings` selects.
SearchResult search(Space& space, const SearchSettings& settings);

SearchResult search_breadth_first(Space& space, const SearchSettings& settings);
SearchResult search_reduced(Space& space, const SearchSettings& settings);
SearchResult search_exactly(Space& space, const SearchSettings& settings);
SearchResult search_depth_first(Space& space, const SearchSettings& settings);
SearchResult search_walks(Space& space, const SearchSettings& settings);
SearchResult search_swarm(Space& space, const SearchSettings& settings);

/// Replays `steps` from the initial state, or from `from` if given. It stops at the first step that
/// is not enabled.
Path follow(Space& space, const std::vector<Step>& steps, GlobalState from = {});

}  // namespace electionlab::check
