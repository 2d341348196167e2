// Probability distributions of delays, sampled by inverse transform from one random 64-bit word.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/inlining.h"
#include "electionlab/core/random.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"

namespace electionlab {

/// A probability distribution of durations, such as a link's one-way delay, the time of a disk
/// write or the gap between faults.
///
/// Every kind of distribution uses exactly one random 64-bit word per draw, so replacing one
/// distribution does not shift the random numbers that later draws get. Results are whole
/// nanoseconds from 0 to `longest_duration`.
class Distribution {
 public:
    enum class Kind : std::uint8_t {
        constant,     ///< always `min`
        uniform,      ///< min..max, both included
        exponential,  ///< min + an exponential with the given mean
        normal,       ///< a normal distribution, with values below `min` raised to `min`
        /// `min` plus a log-normal value with the given median and sigma.
        lognormal,
        /// `min` plus a heavy-tailed Pareto value.
        /// That value is scale * (U^(-1/shape) - 1), where U is uniform between 0 and 1.
        pareto,
        /// `min` plus a value from one of two exponential distributions, chosen at random for each
        /// draw. The second distribution models the tail.
        hyperexponential,
        empirical,  ///< Interpolates linearly between equally spaced quantiles.
        /// A distribution that has exactly the given percentiles. Between two neighbouring
        /// percentiles, it follows a log-normal curve. Values below `min` are raised to `min`.
        percentiles,
    };

    constexpr Distribution() = default;
    static Distribution constant(Duration value);
    static Distribution uniform(Duration min, Duration max);
    static Distribution exponential(Duration mean, Duration min = {});
    static Distribution normal(Duration mean, Duration deviation, Duration min = {});
    static Distribution lognormal(Duration median, double sigma, Duration min = {});
    static Distribution pareto(Duration scale, double shape, Duration min = {});
    static Distribution hyperexponential(Duration mean, Duration tail_mean, double tail_probability,
                                         Duration min = {});
    static Distribution empirical(std::vector<Duration> quantiles);

    /// Returns a copy that draws several times faster, by cubic interpolation in a table of 4 kB. A
    /// draw differs from this distribution's by at most a millionth of its value. Where the
    /// interpolation cannot achieve that, as in the tails, the copy uses the formula.
    [[nodiscard]] Distribution tabulated() const;

    /// Maps a uniformly random 64-bit word to a duration from this distribution.
    [[nodiscard]] EL_HOT Duration draw(std::uint64_t word) const {
        switch (kind_) {
            case Kind::constant:
                return min_;
            case Kind::uniform:
                return {uniform_integer(word, min_.ns, other_.ns)};
            default:
                return draw_shaped(word);
        }
    }
    /// Draws a duration, using the random number at position `index` of the stream. A constant
    /// distribution needs no random number, so it skips computing one.
    [[nodiscard]] EL_HOT Duration draw(RandomStream stream, std::uint64_t index) const {
        return kind_ == Kind::constant ? min_ : draw(stream.word(index));
    }
    [[nodiscard]] bool is_zero() const { return kind_ == Kind::constant && min_.ns == 0; }
    [[nodiscard]] Kind kind() const { return kind_; }
    /// The smallest duration that can be drawn.
    [[nodiscard]] Duration lowest() const { return min_; }
    /// The largest duration that can be drawn, or `longest_duration` if the tail is unbounded.
    [[nodiscard]] Duration highest() const;
    /// The upper end of a uniform range, and about the 99th percentile of any other distribution.
    [[nodiscard]] Duration usual_highest() const;
    [[nodiscard]] Duration median() const { return draw(std::uint64_t{1} << 63); }

    /// Returns a dictionary such as {"kind": "uniform", "min_ms": 5.0, "max_ms": 10.0}.
    /// `from_value` parses this form. It also accepts a number of milliseconds for a constant
    /// distribution, and a pair [min, max] for a uniform one.
    [[nodiscard]] Value to_value() const;
    static Distribution from_value(const Value& value, std::string_view name);

    [[nodiscard]] std::uint64_t hash() const;

    friend bool operator==(const Distribution& a, const Distribution& b);

 private:
    struct Table;

    static Distribution read_percentiles(const Value& value, const std::string& name);
    [[nodiscard]] Duration draw_shaped(std::uint64_t word) const;
    [[nodiscard]] Duration draw_by_formula(std::uint64_t word) const;

    Kind kind_ = Kind::constant;
    Duration min_;
    // The second parameter, whose meaning depends on `kind_`. It is the maximum (uniform), the mean
    // (exponential, normal), the median (lognormal) or the scale (pareto).
    Duration other_;
    // The third parameter, whose meaning depends on `kind_`. It is the standard deviation in ns
    // (normal), sigma (lognormal), the shape (pareto) or the tail's probability (hyperexponential).
    double shape_ = 0;
    Duration tail_;  // the mean of a hyperexponential's tail
    // The table of quantiles, which only the kinds `empirical` and `percentiles` and the results of
    // `tabulated` have.
    std::shared_ptr<const Table> table_{};
};

/// Parses a duration in milliseconds, rounded to the nearest nanosecond. Throws `InvalidArgument`
/// if it is not a number, is negative or exceeds `longest_duration`.
Duration duration_from_ms(const Value& value, std::string_view name);

/// Parses a pair (min, max) of milliseconds, or a single number that serves as both.
DurationRange range_from_ms(const Value& value, std::string_view name);

}  // namespace electionlab
