#include "electionlab/core/distribution.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <map>
#include <mutex>
#include <string>

#include "electionlab/core/errors.h"
#include "electionlab/core/exact_math.h"
#include "electionlab/core/fields.h"

namespace electionlab {
namespace {

constexpr std::array kind_names = {"constant",         "uniform",   "exponential",
                                   "normal",           "lognormal", "pareto",
                                   "hyperexponential", "empirical", "percentiles"};

// `tabulated` divides the 64-bit words into cells of equal width.
constexpr int cell_bits = 55;
constexpr std::size_t cells = std::size_t{1} << (64 - cell_bits);

Duration rounded(double ns) {
    const double clamped = std::clamp(ns, 0.0, static_cast<double>(longest_duration.ns));
    return {static_cast<std::int64_t>(clamped + 0.5)};
}

double as_number(const Value& value, std::string_view name, const char* of = "") {
    if (const auto* d = value.get_if<double>()) {
        return *d;
    }
    if (const auto* i = value.get_if<std::int64_t>()) {
        return static_cast<double>(*i);
    }
    invalid(std::string(name), show(value), std::string("must be a number") + of);
}

double positive_shape(Reader& in, std::string_view key) {
    const double shape = as_number(in.take(key), in.name(key));
    if (!(shape > 0 && shape <= 1000)) {
        invalid(in.name(key), show(Value(shape)), "must be above 0 and at most 1000");
    }
    return shape;
}

// A configuration is copied, hashed and sent to workers many times, which is slow with a list of
// thousands of measurements. So a longer list than this is written as one text, "gaps_ns". It holds
// the distance of each quantile from the one before it (or from 0), separated by spaces.
constexpr std::size_t max_listed_quantiles = 10;

std::string write_gaps(const std::vector<Duration>& quantiles) {
    std::string text;
    Duration before;
    for (const Duration quantile : quantiles) {
        text += std::to_string(quantile.ns - before.ns);
        text += ' ';
        before = quantile;
    }
    text.pop_back();
    return text;
}

std::vector<Duration> read_gaps(const std::string& text, const std::string& name) {
    const auto require = [&](bool good) {
        if (!good) {
            invalid(name, "...",
                    "must be two or more whole numbers with a space between them, whose sum is at "
                    "most 1e15");
        }
    };
    std::vector<Duration> quantiles;
    std::int64_t sum = 0;
    for (std::size_t at = 0; at <= text.size(); ++at) {
        std::int64_t gap = 0;
        do {
            require(text[at] >= '0' && text[at] <= '9');
            gap = 10 * gap + (text[at] - '0');
            require(sum + gap <= longest_duration.ns);
        } while (++at < text.size() && text[at] != ' ');
        sum += gap;
        quantiles.push_back(Duration{sum});
    }
    require(quantiles.size() >= 2);
    return quantiles;
}

// Returns `read()`, or its earlier result for the same text. Each batch of trials parses its
// configuration again, and so does each repair of a link.
template <class Read>
Distribution cached(const std::string& text, const Read& read) {
    constexpr std::size_t max_bytes = 64'000'000;
    static std::mutex mutex;
    static auto* const kept = new std::map<std::string, Distribution>;
    static std::size_t bytes = 0;
    const std::lock_guard lock(mutex);
    if (const auto found = kept->find(text); found != kept->end()) {
        return found->second;
    }
    if (bytes > max_bytes) {
        kept->clear();
        bytes = 0;
    }
    bytes += 1000 + 4 * text.size();  // About what an entry and its table need.
    return kept->emplace(text, read()).first->second;
}

}  // namespace

struct Distribution::Table {
    std::vector<Duration> quantiles;
    // For each quantile, the percentage of the distribution that lies below it. The fields
    // `percents`, `scores` and `logs` are used only if the distribution's kind is `percentiles`.
    std::vector<double> percents{};
    // For each entry of `percents`, the matching z-score of the standard normal distribution.
    std::vector<double> scores{};
    // For each entry of `quantiles`, the natural logarithm of its value in nanoseconds.
    std::vector<double> logs{};
    // For `tabulated`: the draw in ns at the start of each cell of words, and whether the
    // interpolation is accurate in that cell.
    std::vector<double> grid{};
    std::array<bool, cells> is_smooth{};
    // The text that `quantiles` was read from, if any.
    std::string gaps{};

    bool operator==(const Table& other) const {
        return quantiles == other.quantiles && percents == other.percents && grid == other.grid;
    }
};

Duration duration_from_ms(const Value& value, std::string_view name) {
    const double ms = as_number(value, name, " of milliseconds");
    if (!(ms >= 0 && ms <= longest_duration.to_ms())) {
        invalid(std::string(name), show(value),
                "must be a number of milliseconds from 0 to 1e9, and finite");
    }
    return rounded(ms * 1e6);
}

DurationRange range_from_ms(const Value& value, std::string_view name) {
    const auto* list = value.get_if<Value::List>();
    if (list == nullptr) {
        (void)as_number(value, name, " of milliseconds, or a pair (min, max) such as (150, 300)");
        const Duration both = duration_from_ms(value, name);
        return {both, both};
    }
    if (list->size() != 2) {
        invalid(std::string(name), show(value), "must be one number or a pair (min, max)");
    }
    const DurationRange range{duration_from_ms((*list)[0], name),
                              duration_from_ms((*list)[1], name)};
    if (range.min > range.max) {
        invalid(std::string(name), show(value), "must be a pair (min, max) with min <= max");
    }
    return range;
}

Distribution Distribution::constant(Duration value) {
    Distribution d;
    d.min_ = value;
    return d;
}

Distribution Distribution::uniform(Duration min, Duration max) {
    if (min == max) {
        return constant(min);
    }
    Distribution d;
    d.kind_ = Kind::uniform;
    d.min_ = min;
    d.other_ = max;
    return d;
}

Distribution Distribution::exponential(Duration mean, Duration min) {
    Distribution d;
    d.kind_ = Kind::exponential;
    d.min_ = min;
    d.other_ = mean;
    return d;
}

Distribution Distribution::normal(Duration mean, Duration deviation, Duration min) {
    Distribution d;
    d.kind_ = Kind::normal;
    d.min_ = min;
    d.other_ = mean;
    d.shape_ = static_cast<double>(deviation.ns);
    return d;
}

Distribution Distribution::lognormal(Duration median, double sigma, Duration min) {
    Distribution d;
    d.kind_ = Kind::lognormal;
    d.min_ = min;
    d.other_ = median;
    d.shape_ = sigma;
    return d;
}

Distribution Distribution::pareto(Duration scale, double shape, Duration min) {
    Distribution d;
    d.kind_ = Kind::pareto;
    d.min_ = min;
    d.other_ = scale;
    d.shape_ = shape;
    return d;
}

Distribution Distribution::hyperexponential(Duration mean, Duration tail_mean,
                                            double tail_probability, Duration min) {
    Distribution d = exponential(mean, min);
    d.kind_ = Kind::hyperexponential;
    d.tail_ = tail_mean;
    d.shape_ = tail_probability;
    return d;
}

Distribution Distribution::empirical(std::vector<Duration> quantiles) {
    EL_ASSERT(quantiles.size() >= 2 && std::is_sorted(quantiles.begin(), quantiles.end()));
    Distribution d;
    d.kind_ = Kind::empirical;
    d.min_ = quantiles.front();
    d.other_ = quantiles.back();
    d.table_ = std::make_shared<const Table>(Table{std::move(quantiles)});
    return d;
}

Distribution Distribution::read_percentiles(const Value& value, const std::string& name) {
    const auto require = [&](bool good) {
        if (!good) {
            invalid(name, show(value),
                    "must be two or more percentiles between 0 and 100 (exclusive), with times "
                    "above 0 that do not decrease, such as {50: 8, 99: 60}");
        }
    };
    const auto* pairs = value.get_if<Value::List>();
    require(pairs != nullptr && pairs->size() >= 2);
    Table table;
    for (const Value& each : *pairs) {
        const auto* pair = each.get_if<Value::List>();
        require(pair != nullptr && pair->size() == 2);
        const double percent = as_number((*pair)[0], name);
        const Duration time = duration_from_ms((*pair)[1], name);
        require(percent > 1e-100 && percent / 100 < 1 && time.ns > 0);
        const double score = exact::normal_quantile(percent / 100);
        require(table.scores.empty() ||
                (score > table.scores.back() && time >= table.quantiles.back()));
        table.quantiles.push_back(time);
        table.percents.push_back(percent);
        table.scores.push_back(score);
        table.logs.push_back(exact::log(static_cast<double>(time.ns)));
    }
    Distribution d;
    d.kind_ = Kind::percentiles;
    d.table_ = std::make_shared<const Table>(std::move(table));
    return d;
}

EL_SMALL Distribution Distribution::tabulated() const {
    Table table = table_ ? *table_ : Table{};
    for (std::uint64_t cell = 0; cell < cells; ++cell) {
        table.grid.push_back(static_cast<double>(draw_by_formula(cell << cell_bits).ns));
    }
    // The fourth differences bound the error of a cubic, and they also reveal kinks and jumps.
    const auto fourth_difference = [](const double* y) {
        return std::abs(y[0] - 4 * y[1] + 6 * y[2] - 4 * y[3] + y[4]);
    };
    for (std::size_t cell = 2; cell + 3 < cells; ++cell) {
        const double* const y = &table.grid[cell - 2];
        table.is_smooth[cell] =
            std::max(fourth_difference(y), fourth_difference(y + 1)) < 4e-6 * y[2];
    }
    Distribution copy = *this;
    copy.table_ = std::make_shared<const Table>(std::move(table));
    return copy;
}

Duration Distribution::draw_shaped(std::uint64_t word) const {
    const auto cell = static_cast<std::size_t>(word >> cell_bits);
    if (!table_ || !table_->is_smooth[cell]) {
        return draw_by_formula(word);
    }
    // Lagrange's cubic through the two values before the word and the two after it.
    const double* const y = &table_->grid[cell - 1];
    const double t = open_unit(word << (64 - cell_bits));
    const double inner = (t + 1) * (t - 2) * 0.5 * (y[1] * (t - 1) - y[2] * t);
    const double outer = t * (t - 1) * (1.0 / 6) * (y[3] * (t + 1) - y[0] * (t - 2));
    return {std::max(min_.ns, static_cast<std::int64_t>(inner + outer + 0.5))};
}

Duration Distribution::draw_by_formula(std::uint64_t word) const {
    const double u = open_unit(word);
    const auto min = static_cast<double>(min_.ns);
    const auto other = static_cast<double>(other_.ns);
    switch (kind_) {
        case Kind::exponential:
            return rounded(min - other * exact::log(u));
        case Kind::normal:
            return std::max(min_, rounded(other + shape_ * exact::normal_quantile(u)));
        case Kind::lognormal:
            return rounded(min + other * exact::exp(std::clamp(shape_ * exact::normal_quantile(u),
                                                               -600.0, 600.0)));
        case Kind::pareto:
            return rounded(min +
                           other * (exact::exp(std::min(-exact::log(u) / shape_, 600.0)) - 1));
        case Kind::hyperexponential: {
            // A hyperexponential draw needs two random choices, but only one uniform number `u` is
            // available. So `u` first selects one of the two exponential distributions. It is then
            // rescaled to (0, 1) and used to draw from the selected distribution.
            const bool in_tail = u < shape_;
            const double rest = in_tail ? u / shape_ : (u - shape_) / (1 - shape_);
            const double mean = in_tail ? static_cast<double>(tail_.ns) : other;
            return rounded(min - mean * exact::log(std::max(rest, 1e-300)));
        }
        case Kind::empirical: {
            const double place = u * static_cast<double>(table_->quantiles.size() - 1);
            const auto cell = static_cast<std::size_t>(place);
            const auto low = static_cast<double>(table_->quantiles[cell].ns);
            const auto high = static_cast<double>(table_->quantiles[cell + 1].ns);
            return rounded(low + (place - static_cast<double>(cell)) * (high - low));
        }
        case Kind::percentiles: {
            const std::vector<double>& scores = table_->scores;
            const std::vector<double>& logs = table_->logs;
            const double score = exact::normal_quantile(u);
            const auto i = static_cast<std::size_t>(
                std::lower_bound(scores.begin() + 1, scores.end() - 1, score) - scores.begin());
            const double sigma = (logs[i] - logs[i - 1]) / (scores[i] - scores[i - 1]);
            const double log = std::clamp(logs[i] + sigma * (score - scores[i]), -600.0, 600.0);
            return std::max(min_, rounded(exact::exp(log)));
        }
        default:
            return min_;
    }
}

Duration Distribution::usual_highest() const {
    // Some kinds map high words to long durations, and others map low words to them.
    constexpr std::uint64_t percent = ~std::uint64_t{0} / 100;
    return kind_ <= Kind::uniform ? highest() : std::max(draw(percent), draw(99 * percent));
}

Duration Distribution::highest() const {
    switch (kind_) {
        case Kind::constant:
            return min_;
        case Kind::uniform:
        case Kind::empirical:
            return other_;
        default:
            return longest_duration;
    }
}

std::uint64_t Distribution::hash() const {
    std::uint64_t hash = static_cast<std::uint64_t>(kind_);
    for (const Duration part : {min_, other_, tail_}) {
        hash_into(hash, part);
    }
    hash_word(hash, std::bit_cast<std::uint64_t>(shape_));
    if (table_) {
        hash_into(hash, table_->quantiles);
        for (const double percent : table_->percents) {
            hash_word(hash, std::bit_cast<std::uint64_t>(percent));
        }
    }
    return hash;
}

bool operator==(const Distribution& a, const Distribution& b) {
    return a.kind_ == b.kind_ && a.min_ == b.min_ && a.other_ == b.other_ && a.shape_ == b.shape_ &&
           a.tail_ == b.tail_ &&
           (a.table_ == b.table_ || (a.table_ && b.table_ && *a.table_ == *b.table_));
}

Value Distribution::to_value() const {
    Value::Dict dict{{"kind", kind_names[static_cast<std::size_t>(kind_)]}};
    const auto add = [&](const char* name, Value value) {
        dict.emplace_back(name, std::move(value));
    };
    if (kind_ == Kind::constant) {
        add("ms", min_.to_ms());
        return dict;
    }
    if (kind_ == Kind::empirical && table_->quantiles.size() > max_listed_quantiles) {
        add("gaps_ns", table_->gaps.empty() ? write_gaps(table_->quantiles) : table_->gaps);
        return dict;
    }
    if (kind_ == Kind::empirical) {
        Value::List list;
        for (const Duration q : table_->quantiles) {
            list.emplace_back(q.to_ms());
        }
        add("quantiles_ms", std::move(list));
        return dict;
    }
    if (kind_ == Kind::percentiles) {
        Value::List pairs;
        for (std::size_t i = 0; i < table_->percents.size(); ++i) {
            pairs.emplace_back(Value::List{table_->percents[i], table_->quantiles[i].to_ms()});
        }
        add("times_ms", std::move(pairs));
        if (min_.ns > 0) {
            add("min_ms", min_.to_ms());
        }
        return dict;
    }
    add("min_ms", min_.to_ms());
    switch (kind_) {
        case Kind::uniform:
            add("max_ms", other_.to_ms());
            break;
        case Kind::exponential:
            add("mean_ms", other_.to_ms());
            break;
        case Kind::normal:
            add("mean_ms", other_.to_ms());
            add("deviation_ms", shape_ / 1e6);
            break;
        case Kind::lognormal:
            add("median_ms", other_.to_ms());
            add("sigma", shape_);
            break;
        case Kind::hyperexponential:
            add("mean_ms", other_.to_ms());
            add("tail_mean_ms", tail_.to_ms());
            add("tail_probability", shape_);
            break;
        default:
            add("scale_ms", other_.to_ms());
            add("shape", shape_);
    }
    return dict;
}

Distribution Distribution::from_value(const Value& value, std::string_view name) {
    if (const auto* list = value.get_if<Value::List>();
        list != nullptr && list->size() > max_listed_quantiles) {
        invalid(std::string(name), "[...]",
                "must be one number, a pair (min, max) or a distribution; for measurements, write "
                "el.delays.empirical(samples_ms)");
    }
    if (value.get_if<Value::Dict>() == nullptr) {
        const DurationRange range = range_from_ms(value, name);
        return uniform(range.min, range.max);
    }
    Reader in(value, std::string(name));
    const std::string kind = in.text("kind", "");
    const auto duration = [&](std::string_view key) {
        return duration_from_ms(in.take(key), in.name(key));
    };
    const auto min = [&] {
        const Value& v = in.take("min_ms");
        return v.is_null() ? Duration{} : duration_from_ms(v, in.name("min_ms"));
    };
    Distribution result;
    if (kind == "constant") {
        result = constant(duration("ms"));
    } else if (kind == "uniform") {
        const Duration low = min(), high = duration("max_ms");
        if (low > high) {
            invalid(in.name("max_ms"), show(Value(high.to_ms())), "must be at least min_ms");
        }
        result = uniform(low, high);
    } else if (kind == "exponential") {
        result = exponential(duration("mean_ms"), min());
    } else if (kind == "normal") {
        result = normal(duration("mean_ms"), duration("deviation_ms"), min());
    } else if (kind == "lognormal") {
        result = lognormal(duration("median_ms"), positive_shape(in, "sigma"), min());
    } else if (kind == "pareto") {
        result = pareto(duration("scale_ms"), positive_shape(in, "shape"), min());
    } else if (kind == "hyperexponential") {
        const Duration mean = duration("mean_ms"), tail = duration("tail_mean_ms");
        result = hyperexponential(mean, tail, in.number("tail_probability", 0.5, 0, 1), min());
    } else if (kind == "empirical" && in.has("gaps_ns")) {
        const std::string gaps = in.text("gaps_ns", "");
        result = cached(gaps, [&] {
            Table table{read_gaps(gaps, in.name("gaps_ns"))};
            table.gaps = gaps;
            Distribution read = empirical(table.quantiles);
            read.table_ = std::make_shared<const Table>(std::move(table));
            return read;
        });
    } else if (kind == "empirical") {
        std::vector<Duration> quantiles;
        const Value& list = in.take("quantiles_ms");
        if (const auto* items = list.get_if<Value::List>()) {
            for (const Value& item : *items) {
                quantiles.push_back(duration_from_ms(item, in.name("quantiles_ms")));
            }
        }
        if (quantiles.size() < 2 || !std::is_sorted(quantiles.begin(), quantiles.end())) {
            invalid(in.name("quantiles_ms"), show(list), "must be two or more ascending numbers");
        }
        result = empirical(std::move(quantiles));
    } else if (kind == "percentiles") {
        result = read_percentiles(in.take("times_ms"), in.name("times_ms"));
        result.min_ = min();
    } else {
        invalid(in.name("kind"), show(Value(kind)),
                "must be constant, uniform, exponential, normal, lognormal, pareto, "
                "hyperexponential, empirical or percentiles");
    }
    in.finish();
    return result;
}

}  // namespace electionlab
