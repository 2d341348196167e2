// The safety searches, which explore the orders of events up to the bounds, with their settings and
// results.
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
};

/// The order in which a search explores the states.
enum class Order : std::uint8_t {
    breadth,  ///< breadth-first, so the first counterexample is a shortest one
    depth,    ///< depth-first, which needs little memory besides the visited set
    walks,    ///< random walks from the initial state, without a visited set
    swarm,    ///< many small randomised depth-first searches of growing depth
};

/// How a breadth-first search avoids states that cannot lead to anything new.
enum class Reduction : std::uint8_t {
    none,
    shortest,  ///< skips subsumed states, and still finds shortest runs
    full,      ///< also applies partial-order reduction
};

struct SearchSettings {
    Order order = Order::breadth;
    /// Compares whole states instead of fingerprints, so that a hash collision cannot hide a state.
    /// It requires breadth-first order.
    bool exact = false;
    std::uint64_t seed = 0;     ///< seed for random walks and swarm searches
    std::int64_t runs = 1000;   ///< number of walks, or of searches in a swarm
    int threads = 1;            ///< ignored by the depth-first and exact searches
    bool stop_at_first = true;  ///< stop at the first violation
    std::vector<Predicate> sometimes{};
    /// Called periodically. If it returns false, the search stops and returns its results so far.
    std::function<bool(const Progress&)> progress{};
    Reduction reduction = Reduction::none;
    /// Decides which reactions the partial-order reduction treats as independent of all other
    /// steps. Tests replace it with an unsound rule.
    bool (*is_invisible)(const Rules&, const Reaction&) =
        [](const Rules&, const Reaction& reaction) { return reaction.after == reaction.before; };
};

/// A run, as its steps and the states along them.
struct Path {
    std::vector<Step> steps;
    std::vector<std::vector<std::uint32_t>>
        states;  ///< The state before the first step, followed by the state after each step.
};

struct Violation {
    std::string invariant;
    Path path;
};

/// The run that was found to satisfy a `sometimes` predicate. `path` is absent if none was found.
struct Witness {
    std::string name;
    std::optional<Path> path;
};

struct SearchResult {
    /// The number of distinct states, including the initial one. Walks and swarms may count a state
    /// several times.
    std::int64_t states = 0;
    std::int64_t transitions = 0;      ///< enabled steps, summed over these states
    std::int64_t terminal = 0;         ///< states without an enabled step
    std::int64_t with_leader = 0;      ///< states in which a node acts as leader
    std::int64_t depth = 0;            ///< distance of the deepest state found
    std::vector<std::int64_t> levels;  ///< number of new states at each depth
    std::vector<Violation> violations;
    std::vector<Witness> witnesses;
    /// Names of the bounds that cut off the search, such as "epoch" or "depth".
    std::vector<std::string> bounds_hit;
    bool exhausted = false;       ///< every state within the bounds was explored
    bool interrupted = false;     ///< the progress callback or an exception stopped it
    std::int64_t peak_bytes = 0;  ///< peak memory used to store states
    double seconds = 0;
    /// An upper bound on the probability that two of the n states have the same fingerprint. It is
    /// n^2 / 2^65, or 0 for an exact search.
    double omission_probability = 0;
    std::int64_t collisions = 0;  ///< fingerprint collisions seen by an exact search
    bool shortest = false;        ///< every reported run is as short as possible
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
