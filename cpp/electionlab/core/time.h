// Simulated time is counted in whole nanoseconds, so that sums are exact and a simulation gives the
// same result on every platform.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>

namespace electionlab {

/// A span of time in nanoseconds. The 64 bits are enough for 292 years.
struct Duration {
    std::int64_t ns = 0;

    friend constexpr auto operator<=>(Duration, Duration) = default;
    friend constexpr Duration operator+(Duration a, Duration b) { return {a.ns + b.ns}; }
    friend constexpr Duration operator-(Duration a, Duration b) { return {a.ns - b.ns}; }
    friend constexpr Duration operator*(Duration a, std::int64_t k) { return {a.ns * k}; }
    friend constexpr Duration operator/(Duration a, std::int64_t k) { return {a.ns / k}; }
    constexpr Duration& operator+=(Duration other) {
        ns += other.ns;
        return *this;
    }
    /// The span in milliseconds, for display only. The engine never bases a decision on it.
    [[nodiscard]] constexpr double to_ms() const { return static_cast<double>(ns) / 1e6; }
};

/// A point in simulated time, in nanoseconds since the cluster started.
struct Instant {
    std::int64_t ns = 0;

    friend constexpr auto operator<=>(Instant, Instant) = default;
    friend constexpr Instant operator+(Instant t, Duration d) { return {t.ns + d.ns}; }
    friend constexpr Duration operator-(Instant a, Instant b) { return {a.ns - b.ns}; }
    [[nodiscard]] constexpr double to_ms() const { return static_cast<double>(ns) / 1e6; }

    /// A time after all events. It is the deadline of an unarmed timer, for example.
    static constexpr Instant never() { return {std::numeric_limits<std::int64_t>::max()}; }
};

constexpr Duration nanoseconds(std::int64_t n) { return {n}; }
constexpr Duration us(std::int64_t n) { return {n * 1'000}; }
constexpr Duration ms(std::int64_t n) { return {n * 1'000'000}; }
constexpr Duration seconds(std::int64_t n) { return {n * 1'000'000'000}; }

/// The longest duration that an option may have, about 11 days. The limit keeps sums of durations
/// from overflowing.
inline constexpr Duration longest_duration = seconds(1'000'000);

/// Returns `span * count`, but at most `longest_duration`. Neither may be negative.
constexpr Duration capped_product(Duration span, std::int64_t count) {
    return count > 0 && span.ns > longest_duration.ns / count ? longest_duration : span * count;
}

/// A range of durations that includes both ends.
struct DurationRange {
    Duration min;
    Duration max;

    friend constexpr bool operator==(const DurationRange&, const DurationRange&) = default;
};

}  // namespace electionlab
