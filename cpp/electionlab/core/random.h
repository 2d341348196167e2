// Counter-based random streams. The i-th number of a stream is computed directly from the stream's
// key and from i, so a stream has no mutable state.
//
// The generator is SplitMix64 with its published constants (Steele, Lea and Flood, "Fast Splittable
// Pseudorandom Number Generators", OOPSLA 2014). A bounded draw is the high word of a 64 x 64 bit
// product (Lemire 2019). It omits the rejection step, so its bias is below range / 2^64.
//
// We do not use <random>, because its distributions differ between standard libraries, and because
// an extra draw in one place must not shift the draws elsewhere.
#pragma once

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

/// The purpose of a random stream. The golden traces depend on these numbers, so append new
/// purposes and never renumber.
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

/// A stream of random 64-bit words. Its key identifies the trial, the node and the purpose.
struct RandomStream {
    std::uint64_t key = 0;

    /// Word number `index` of the stream, uniform over all 64-bit values.
    [[nodiscard]] constexpr std::uint64_t word(std::uint64_t index) const {
        return mix64(key + (index + 1) * golden_gamma);
    }
};

/// The key from which all random streams of one trial are derived.
constexpr std::uint64_t trial_key(std::uint64_t seed, std::uint64_t trial) {
    return mix64(mix64(seed + golden_gamma) ^ (trial * golden_gamma + 1));
}

/// The random stream for a trial key, a node and a purpose. `extra`, which must be below 2^24,
/// distinguishes several streams with the same purpose.
constexpr RandomStream random_stream(std::uint64_t key, NodeId node, Purpose purpose,
                                     std::uint32_t extra = 0) {
    return {mix64(key ^ ((std::uint64_t{node} << 32 | std::uint64_t{extra} << 8 |
                          static_cast<std::uint32_t>(purpose)) *
                         golden_gamma))};
}

/// Maps a uniform word to 0..span-1 by taking the high word of their 128-bit product.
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

/// Uniform over the whole numbers low..high, both ends included.
constexpr std::int64_t uniform_integer(std::uint64_t word, std::int64_t low, std::int64_t high) {
    const auto span = static_cast<std::uint64_t>(high) - static_cast<std::uint64_t>(low) + 1;
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(low) + scale_word(word, span));
}

/// True with probability p; exact for 0 and 1.
constexpr bool chance(std::uint64_t word, double p) {
    if (p <= 0) {
        return false;
    }
    // Use only the top 53 bits of the word, because a double represents those exactly. The constant
    // is 2^53.
    return static_cast<double>(word >> 11) < p * 9007199254740992.0;
}

/// A uniform number in the open interval (0, 1). It is the midpoint of one of 2^52 equal cells, so
/// it is never 0 or 1.
constexpr double open_unit(std::uint64_t word) {
    return (static_cast<double>(word >> 12) + 0.5) * (1.0 / 4503599627370496.0);
}

}  // namespace electionlab
