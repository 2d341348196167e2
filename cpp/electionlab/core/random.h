// Counter-based random streams. The i-th number of a stream is computed directly from the stream's
// key and from i, so a stream has no mutable state.
//
// The generator is SplitMix64 with its published constants (Steele, Lea and Flood, "Fast Splittable
// Pseudorandom Number Generators", OOPSLA 2014). To draw from a range, we multiply a random word by
// the size of the range, and keep the high 64 bits (Lemire 2019). We omit Lemire's rejection step,
// which leaves a bias below range / 2^64.
//
// We do not use <random>, for two reasons. Its distributions give different results with different
// standard libraries. Its generators are also stateful, so one extra draw would change all later
// draws from the same generator.
#pragma once

#include <cstddef>
#include <cstdint>

#include "electionlab/core/ids.h"

namespace electionlab {

/// SplitMix64's finaliser: a bijection of 64-bit words that mixes every bit into every other.
constexpr std::uint64_t mix64(std::uint64_t z) {
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ULL;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebULL;
    return z ^ (z >> 31);
}

inline constexpr std::uint64_t golden_gamma = 0x9e3779b97f4a7c15ULL;

/// Says what a random stream is used for. The numeric values below determine the streams' random
/// numbers, and thus the reference traces in the tests (golden traces). So add new purposes at the
/// end, and never renumber.
enum class Purpose : std::uint32_t {
    /// Decides the loss, duplication, delay and reordering of a node's messages.
    network = 1,
    /// Draws timeouts. Each timer has its own stream, selected by the timer's index.
    timer = 2,
    timer_lateness = 3,
    disk = 4,
    processing = 5,
    start = 6,
    /// Draws the times and targets of random faults. Each `FaultPlan` has its own stream.
    fault_plan = 7,
    fault_target = 8,
    /// Random choices of the scenario, such as the time of the leader's crash within a heartbeat
    /// interval.
    scenario = 9,
    clock = 10,
    /// Random numbers that a protocol's handlers use. A node gets a new stream after each crash.
    protocol = 11,
};

/// A stream of random 64-bit words. Its key is derived from the simulation run, the node and the
/// stream's `Purpose`.
struct RandomStream {
    std::uint64_t key = 0;

    /// Returns the random number at position `index` of the stream. It is uniform over all 64-bit
    /// values.
    [[nodiscard]] constexpr std::uint64_t word(std::uint64_t index) const {
        return mix64(key + (index + 1) * golden_gamma);
    }
};

/// Returns the key from which all random streams of one simulation run are derived. `trial` is the
/// number of the run within an experiment.
constexpr std::uint64_t trial_key(std::uint64_t seed, std::uint64_t trial) {
    return mix64(mix64(seed + golden_gamma) ^ (trial * golden_gamma + 1));
}

/// Returns the random stream that `node` uses for `purpose`. `key` identifies the simulation run,
/// and comes from `trial_key`. `extra` distinguishes several streams with the same purpose, and
/// must be below 2^24.
constexpr RandomStream random_stream(std::uint64_t key, NodeId node, Purpose purpose,
                                     std::uint32_t extra = 0) {
    return {mix64(key ^ ((std::uint64_t{node} << 32 | std::uint64_t{extra} << 8 |
                          static_cast<std::uint32_t>(purpose)) *
                         golden_gamma))};
}

/// Maps a random 64-bit word to an integer from 0 to `span - 1`. The result is the high half of the
/// 128-bit product `word * span`.
constexpr std::uint64_t scale_word(std::uint64_t word, std::uint64_t span) {
#ifdef __SIZEOF_INT128__
    __extension__ using Wide = unsigned __int128;
    return static_cast<std::uint64_t>(static_cast<Wide>(word) * span >> 64);
#else
    const std::uint64_t a = word >> 32, b = word & 0xffffffffU;
    const std::uint64_t c = span >> 32, d = span & 0xffffffffU;
    const std::uint64_t middle = a * d + ((b * d) >> 32);
    const std::uint64_t low = (middle & 0xffffffffU) + b * c;
    return a * c + (middle >> 32) + (low >> 32);
#endif
}

/// Maps a random 64-bit word to an index from 0 to `size - 1`.
constexpr std::size_t uniform_index(std::uint64_t word, std::size_t size) {
    return static_cast<std::size_t>(scale_word(word, size));
}

/// Maps a random 64-bit word to a uniform integer from `low` to `high`, both included.
constexpr std::int64_t uniform_integer(std::uint64_t word, std::int64_t low, std::int64_t high) {
    const auto span = static_cast<std::uint64_t>(high) - static_cast<std::uint64_t>(low) + 1;
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(low) + scale_word(word, span));
}

/// Maps a random 64-bit word to true with probability `p`. The result is always false for p = 0,
/// and always true for p = 1.
constexpr bool chance(std::uint64_t word, double p) {
    if (p <= 0) {
        return false;
    }
    // Use only the top 53 bits of the word, because a double can hold 53 bits exactly. The constant
    // is 2^53.
    return static_cast<double>(word >> 11) < p * 9007199254740992.0;
}

/// Maps a random 64-bit word to a uniform number between 0 and 1. It splits this range into 2^52
/// equal parts and returns the midpoint of a part, so the result is never exactly 0 or 1.
constexpr double open_unit(std::uint64_t word) {
    return (static_cast<double>(word >> 12) + 0.5) * (1.0 / 4503599627370496.0);
}

}  // namespace electionlab
