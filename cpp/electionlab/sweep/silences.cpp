#include "electionlab/sweep/silences.h"

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/exact_math.h"
#include "electionlab/sim/delay_source.h"
#include "electionlab/sim/livelock_guard.h"
#include "electionlab/sim/simulation.h"

namespace electionlab::silences {
namespace {

// A rank is a random number below `ranks`, ordered so that a low rank gives a long delay.
constexpr std::uint64_t ranks = std::uint64_t{1} << 52;
// Likelihood ratios are cut off here, so that their products stay finite. A cut can only raise a
// weight, and only to a negligible value.
constexpr double max_ratio = 1e100;

std::span<const Value> items(const Value& value) {
    const auto* list = value.get_if<Value::List>();
    return list != nullptr ? std::span<const Value>(*list) : std::span<const Value>();
}

EL_SMALL double number(const Value& value, double high) {
    const auto* whole = value.get_if<std::int64_t>();
    const auto* real = value.get_if<double>();
    const double read = whole != nullptr  ? static_cast<double>(*whole)
                        : real != nullptr ? *real
                                          : -1;
    if (!(read >= 0 && read <= high)) {
        invalid("request", show(value), "must be a number from 0 to " + show(Value(high)));
    }
    return read;
}

int integer(const Value& value, double high) { return static_cast<int>(number(value, high)); }

// Returns the duration with the given rank.
EL_COLD Duration ranked(const Distribution& distribution, std::uint64_t rank) {
    const Distribution::Kind kind = distribution.kind();
    const bool falls = kind == Distribution::Kind::exponential ||
                       kind == Distribution::Kind::pareto ||
                       kind == Distribution::Kind::hyperexponential;
    return distribution.draw(falls ? rank << 12 : ~(rank << 12));
}

// Something that draws delays, such as one direction of a link.
struct Source {
    // A message's delay has three independent parts: the link's delay, loss and reordering. A
    // timeout has only the first part.
    using Parts = std::array<std::uint64_t, 3>;
    struct Draw {
        int step;
        int level;
    };

    Purpose purpose = Purpose::network;
    NodeId from = no_node;
    NodeId to = no_node;
    Link link;
    Duration streamed;
    // A draw reaches level k if one of its parts is longer than k steps, which is the case if that
    // part's rank is below `limits[k]`. `chances[k]` is the probability of this. A timeout reaches
    // level k if it is among the shortest 4^-k of all timeouts.
    std::vector<Parts> limits;
    std::vector<double> chances;

    // The draws of the current run, and for each step the index of the first draw not before it.
    std::vector<Draw> draws;
    std::vector<std::size_t> first_draw;

    [[nodiscard]] EL_COLD Duration part(std::size_t which, std::uint64_t rank) const {
        if (which == 0) {
            return ranked(link.delay, rank);
        }
        if (which == 1) {
            return link.delay_by_loss(rank << 12, streamed).value_or(DelaySource::lost);
        }
        return chance(rank << 12, link.reorder)
                   ? ranked(link.reorder_delay,
                            std::min(ranks - 1, static_cast<std::uint64_t>(
                                                    static_cast<double>(rank) / link.reorder)))
                   : Duration{};
    }

    EL_SMALL void find_levels(Duration step, int longest) {
        limits.assign(1, {ranks, 0, 0});
        chances.assign(1, 1);
        for (int level = 1; level <= longest; ++level) {
            if (purpose == Purpose::timer) {
                limits.push_back({ranks >> std::min(2 * level, 52), 0, 0});
                chances.push_back(static_cast<double>(limits.back()[0]) / ranks);
                continue;
            }
            Parts limit{};
            double any = 0;
            for (std::size_t i = 0; i < limit.size(); ++i) {
                const std::uint64_t most = level == 1 ? ranks : limits.back()[i];
                const auto is_long = [&](std::uint64_t count) {
                    return count <= most && part(i, count - 1).ns > step.ns * level;
                };
                // Search from the longest delay on, because a hyperexponential is not monotonic.
                std::uint64_t bit = 1;
                for (; is_long(bit); bit *= 2) {
                    limit[i] = bit;
                }
                for (bit /= 4; bit > 0; bit /= 2) {
                    limit[i] += is_long(limit[i] + bit) ? bit : 0;
                }
                any += (1 - any) * static_cast<double>(limit[i]) / ranks;
            }
            limits.push_back(limit);
            chances.push_back(any);
        }
    }

    [[nodiscard]] int parts_at(const Parts& drawn, int level) const {
        const Parts& limit = limits[static_cast<std::size_t>(level)];
        return (drawn[0] < limit[0]) + (drawn[1] < limit[1]) + (drawn[2] < limit[2]);
    }
    [[nodiscard]] double chance_of(int level) const {
        return chances[static_cast<std::size_t>(level)];
    }
};

// A silence covers the steps from `start` to `end - 1`. Step 0 begins at the common end.
struct Silence {
    int start = 0;
    int end = 0;
    double share = 1;
    bool once = false;
    // For timeouts, the levels from which a forced draw picks one.
    int least = 0;
    int most = 0;

    bool operator==(const Silence&) const = default;
};
// The silences of one source that differ only in their start.
struct Row {
    std::size_t source = 0;
    Silence longest;
    // By level, how much more likely a draw is if it is forced. It is 0 if none can be.
    std::vector<double> gains{};
};
struct Pattern {
    double share = 0;
    std::vector<Silence> silences;
};
struct Group {
    std::vector<std::vector<std::size_t>> units;
    std::vector<double> shares;
    std::vector<Pattern> patterns;
    // For each unit, pattern and source in turn, the place of the silence in `Sampler::ratios_`.
    std::vector<std::size_t> places;
};

class Sampler final : public DelaySource {
 public:
    EL_SMALL Sampler(Simulation& simulation, const Value& request, const ActionScope& scope,
                     const std::atomic<bool>& stop)
        : simulation_(simulation),
          stop_(stop),
          step_(std::max(duration_from_ms(request["step_ms"], "step_ms"), nanoseconds(1))),
          ends_(range_from_ms(request["end_ms"], "end_ms")),
          warm_up_(duration_from_ms(request["warm_up_ms"], "warm_up_ms")),
          before_(integer(request["before"], 200)),
          after_(integer(request["after"], 200)),
          longest_(integer(request["longest"], 200)),
          earliest_(-before_ - after_ - longest_) {
        if (ends_.min.ns / step_.ns < -earliest_) {
            invalid("end_ms", show(request["end_ms"]), "must leave room for the longest silence");
        }
        for (const Value& each : items(request["sources"])) {
            read_source(each, scope);
        }
        for (const Value& each : items(request["groups"])) {
            read_group(each);
        }
    }

    EL_COLD void run(std::uint64_t trial, Table& table) {
        const std::uint64_t seed = simulation_.config().seed;
        simulation_.reset(seed, trial);
        if (!sources_.empty()) {
            warm_up(trial);
            simulation_.draw_delays_from(this);
        }
        stream_ = random_stream(trial_key(seed, trial), no_node, Purpose::scenario);
        words_ = 0;
        end_ = Instant{uniform_integer(word(), ends_.min.ns, ends_.max.ns)};
        choose_silences(table);
        for (Source& source : sources_) {
            source.draws.clear();
            source.first_draw.clear();
        }
        double weight = 0;
        is_counted_ = false;
        failovers_ = simulation_.monitor().failovers().size();
        elections_ = simulation_.monitor().metrics().spurious_elections;
        while (run_to_election()) {
            if (step_of(simulation_.now()) >= -before_) {
                weight += 1 / likelihood_ratio();
                table.times_ms.push_back((simulation_.now() - Instant{}).to_ms());
            }
        }
        table.weights.push_back(weight);
        table.leaderless.push_back(simulation_.monitor().metrics().first_leader >
                                   time_of(-longest_));
    }

    Duration message(NodeId from, NodeId to, Duration drawn) override {
        const std::size_t i = find(Purpose::network, from, to);
        return i < sources_.size() ? draw_now(i) : drawn;
    }
    Duration timeout(NodeId node, const TimerSpec& spec, Duration drawn) override {
        const bool is_shaped = spec.policy == TimeoutPolicy::from_distribution;
        if (!is_shaped && (spec.policy != TimeoutPolicy::redrawn || spec.min == spec.max)) {
            return drawn;
        }
        const std::size_t i = find(Purpose::timer, node, no_node);
        if (i == sources_.size()) {
            return drawn;
        }
        const Silence& silence = silences_[i];
        const int step = step_of(simulation_.now());
        const bool forces =
            step >= silence.start && step < silence.end && chance(word(), silence.share);
        const auto level = forces ? uniform_integer(word(), silence.least, silence.most) : 0;
        const std::uint64_t rank = draw_ranks(sources_[i], step, static_cast<int>(level))[0];
        return is_shaped ? ranked(*spec.distribution, ranks - 1 - rank)
                         : Duration{uniform_integer(rank << 12, spec.min.ns, spec.max.ns)};
    }

 private:
    EL_SMALL void read_source(const Value& given, const ActionScope& scope) {
        Source& source = sources_.emplace_back();
        source.from = node_from_value(given["from"], scope, "from");
        if (given["kind"] == Value("link")) {
            source.to = node_from_value(given["to"], scope, "to");
            source.link = simulation_.config().network.link(source.from, source.to);
            source.streamed = simulation_.facts().streamed();
        } else {
            source.purpose = Purpose::timer;
        }
        source.find_levels(step_, longest_);
    }

    EL_SMALL void read_group(const Value& given) {
        Group& group = groups_.emplace_back();
        for (const Value& each : items(given["patterns"])) {
            Pattern& pattern = group.patterns.emplace_back();
            pattern.share = number(each["share"], 1);
            for (const Value& silence : items(each["silences"])) {
                pattern.silences.push_back(
                    {-integer(silence["start"], longest_), -integer(silence["end"], longest_),
                     number(silence["share"], 1), silence["once"] == Value(true)});
                if (const auto levels = items(silence["levels"]); levels.size() == 2) {
                    Silence& added = pattern.silences.back();
                    added.once = false;
                    added.most = integer(levels[1], longest_);
                    added.least = integer(levels[0], added.most);
                }
            }
        }
        bool fits = !group.patterns.empty();
        for (const Value& each : items(given["units"])) {
            auto& unit = group.units.emplace_back();
            for (const Value& index : items(each)) {
                unit.push_back(static_cast<std::size_t>(
                    integer(index, static_cast<double>(sources_.size()) - 1)));
            }
            for (const Pattern& pattern : group.patterns) {
                fits &= pattern.silences.size() == unit.size();
            }
        }
        for (const Value& share : items(given["shares"])) {
            plain_share_ -= group.shares.emplace_back(number(share, 1));
        }
        if (!fits || group.shares.size() != group.units.size() || plain_share_ <= 0) {
            invalid("groups", show(given), "must fit its units, and leave a share for plain runs");
        }
        for (const auto& unit : group.units) {
            for (const Pattern& pattern : group.patterns) {
                for (std::size_t k = 0; k < unit.size(); ++k) {
                    group.places.push_back(place_of(unit[k], pattern.silences[k]));
                }
            }
        }
    }

    // The silences hit the links of the initial leader, but a protocol may ignore that setting and
    // elect another node. Such a run starts again, with other random numbers.
    EL_COLD void warm_up(std::uint64_t trial) {
        const SimulationConfig& config = simulation_.config();
        for (std::uint64_t again = 1; warm_up_.ns > 0 && !stop_; ++again) {
            run_until(Instant{} + warm_up_, [](const Simulation&) { return false; });
            const NodeId leader = simulation_.monitor().incumbent();
            if (leader == no_node || leader == config.initial_leader ||
                again > 5 * std::uint64_t{simulation_.members()}) {
                return;
            }
            simulation_.reset(config.seed, mix64(trial + mix64(again)));
        }
    }

    std::uint64_t word() { return stream_.word(words_++); }
    [[nodiscard]] Instant time_of(int step) const { return end_ + Duration{step_.ns * step}; }
    // Returns `earliest_ - 1` for all times that are too early to matter.
    [[nodiscard]] int step_of(Instant t) const {
        const std::int64_t since = (t - time_of(earliest_)).ns;
        return earliest_ + (since < 0 ? -1 : static_cast<int>(since / step_.ns));
    }
    [[nodiscard]] std::size_t find(Purpose purpose, NodeId from, NodeId to) const {
        std::size_t i = 0;
        while (i < sources_.size() && (sources_[i].from != from || sources_[i].to != to ||
                                       sources_[i].purpose != purpose)) {
            ++i;
        }
        return i;
    }

    EL_COLD void choose_silences(Table& table) {
        silences_.assign(sources_.size(), {});
        double rest = open_unit(word());
        for (std::size_t g = 0; g < groups_.size() && rest > 0; ++g) {
            const Group& group = groups_[g];
            std::size_t wanted = 0;
            while (wanted < group.shares.size() && rest > 0) {
                rest -= group.shares[wanted++];
            }
            for (std::size_t u = 0; rest <= 0 && u < group.units.size(); ++u) {
                if (scale_word(word(), group.units.size() - u) >= wanted) {
                    continue;
                }
                --wanted;
                std::size_t p = 0;
                for (double left = open_unit(word()) - group.patterns[0].share;
                     left > 0 && p + 1 < group.patterns.size();) {
                    left -= group.patterns[++p].share;
                }
                for (std::size_t k = 0; k < group.units[u].size(); ++k) {
                    silences_[group.units[u][k]] = group.patterns[p].silences[k];
                }
                for (const std::size_t value : {table.weights.size(), g, p}) {
                    table.choices.push_back(static_cast<double>(value));
                }
            }
        }
    }

    // Makes a draw on the condition that it reaches `level`, and records it.
    EL_COLD Source::Parts draw_ranks(Source& source, int step, int level) {
        const Source::Parts& limit = source.limits[static_cast<std::size_t>(level)];
        Source::Parts drawn;
        // Force one part, chosen by its probability. A draw in which k parts reach the level can
        // arise in k ways, so keep it with the probability 1 / k.
        do {
            drawn = {word() >> 12, word() >> 12, word() >> 12};
            if (level == 0) {
                break;
            }
            std::uint64_t rank = scale_word(word(), limit[0] + limit[1] + limit[2]);
            std::size_t i = 0;
            for (; rank >= limit[i]; ++i) {
                rank -= limit[i];
            }
            drawn[i] = rank;
        } while (scale_word(word(), static_cast<std::uint64_t>(source.parts_at(drawn, level))) !=
                 0);
        while (level < longest_ && source.parts_at(drawn, level + 1) > 0) {
            ++level;
        }
        while (static_cast<int>(source.first_draw.size()) <= step - earliest_) {
            source.first_draw.push_back(source.draws.size());
        }
        source.draws.push_back({step, level});
        return drawn;
    }

    EL_COLD Duration draw(Source& source, int step, int level) {
        const Source::Parts drawn = draw_ranks(source, step, level);
        const Duration resent = source.part(1, drawn[1]);
        return resent == lost ? lost : source.part(0, drawn[0]) + resent + source.part(2, drawn[2]);
    }

    Duration draw_now(std::size_t i) {
        Silence& silence = silences_[i];
        const int step = step_of(simulation_.now());
        int level = 0;
        if (step >= silence.start && step < silence.end) {
            level = silence.end - step;
            level = sources_[i].chance_of(level) > 0 && chance(word(), silence.share) ? level : 0;
            silence.end = silence.once && level > 0 ? silence.start : silence.end;
        }
        return draw(sources_[i], step, level);
    }

    // Runs to the next election, and returns false if the run ends first. If the leader steps down
    // before its successor is elected, the election counts at that earlier time, because a long
    // silence can postpone the election itself beyond the end of the run. Plain runs count exactly
    // what the monitor counts.
    bool run_to_election() {
        const auto is_election = [this](const Simulation& simulation) {
            const Monitor& monitor = simulation.monitor();
            if (elections_ < monitor.metrics().spurious_elections) {
                ++elections_;
                return !std::exchange(is_counted_, false);
            }
            if (!sources_.empty() && std::exchange(failovers_, monitor.failovers().size()) <
                                         monitor.failovers().size()) {
                const Role role = simulation.view(monitor.failovers().back().leader).role;
                return (role == Role::follower || role == Role::candidate) &&
                       !std::exchange(is_counted_, true);
            }
            return false;
        };
        return run_until(time_of(after_) + Duration{-1}, is_election);
    }

    template <class Found>
    bool run_until(Instant end, const Found& found) {
        constexpr std::int64_t events_per_check = 4096;
        for (LivelockGuard livelock(simulation_.actors()); !stop_;) {
            const std::int64_t steps = simulation_.steps();
            if (simulation_.run(end, events_per_check, found)) {
                return true;
            }
            if (simulation_.steps() - steps < events_per_check) {
                return false;
            }
            livelock.count(simulation_.now(), events_per_check);
        }
        return false;
    }

    // Fills `ratios[n]` with how much more likely the draws until now are under a silence that is
    // like those of `row`, but ends at the step `end` and is n steps long.
    void fill_ratios(const Row& row, int end, double* ratios) const {
        const Source& source = sources_[row.source];
        const Silence silence = row.longest;
        const double* gains = row.gains.data();
        const auto first_draw = [&](int step) {
            const auto place = static_cast<std::size_t>(step - earliest_);
            return place < source.first_draw.size() ? source.first_draw[place]
                                                    : source.draws.size();
        };
        // A longer silence adds earlier draws, so each ratio follows from the one before.
        double ratio = ratios[0] = 1;
        std::size_t i = first_draw(end);
        for (int n = 1; n <= silence.end - silence.start; ++n) {
            const std::size_t first = first_draw(end - n);
            for (; i > first; --i) {
                const int level = source.draws[i - 1].level;
                double forced = 0;
                if (source.purpose == Purpose::timer) {
                    forced = gains[level];
                } else if (gains[n] == 0) {
                    continue;
                } else if (level >= n) {
                    forced = gains[n];
                }
                // With `once`, the later draws are natural if this one was forced.
                ratio = (1 - silence.share) * ratio +
                        silence.share * forced * (silence.once ? 1 : ratio);
                ratio = std::min(ratio, max_ratio);
            }
            ratios[n] = ratio;
        }
    }

    // Finds or adds the row of `ratios_` for a silence of a source, and returns the silence's
    // place.
    EL_SMALL std::size_t place_of(std::size_t source, const Silence& silence) {
        auto row = std::ranges::find_if(rows_, [&](const Row& known) {
            Silence alike = silence;
            alike.start = known.longest.start;
            return known.source == source && known.longest == alike;
        });
        if (row == rows_.end()) {
            row = rows_.insert(row, {source, silence});
            const Source& own = sources_[source];
            double sum = 0;
            for (int level = 0; level <= longest_; ++level) {
                const double gain = own.chance_of(level) > 0 ? 1 / own.chance_of(level) : 0;
                if (level >= silence.least && level <= silence.most) {
                    sum += gain / (silence.most - silence.least + 1);
                }
                row->gains.push_back(own.purpose == Purpose::timer ? sum : gain);
            }
        }
        row->longest.start = std::min(row->longest.start, silence.start);
        return static_cast<std::size_t>((row - rows_.begin()) * (longest_ + 1) +
                                        std::max(silence.end - silence.start, 0));
    }

    // Returns the likelihood ratio of the mixture for the draws until now, summed over all shifts
    // of the silences with which an election at this time would count.
    EL_COLD double likelihood_ratio() {
        const auto width = static_cast<std::size_t>(longest_ + 1);
        ratios_.resize(rows_.size() * width);
        const int now = step_of(simulation_.now());
        double total = plain_share_ * (before_ + after_);
        for (int shift = now - after_ + 1; shift <= now + before_; ++shift) {
            for (std::size_t r = 0; r < rows_.size(); ++r) {
                fill_ratios(rows_[r], rows_[r].longest.end + shift, &ratios_[r * width]);
            }
            for (const Group& group : groups_) {
                const std::size_t* place = group.places.data();
                // `means_[m]` is the mean ratio over all ways to silence m of the units so far.
                means_.assign(group.units.size() + 1, 0);
                means_[0] = 1;
                for (std::size_t n = 1; n <= group.units.size(); ++n) {
                    const std::size_t sources = group.units[n - 1].size();
                    double ratio = 0;
                    for (const Pattern& pattern : group.patterns) {
                        double product = pattern.share;
                        for (std::size_t k = 0; k < sources; ++k) {
                            product *= ratios_[*place++];
                        }
                        ratio += product;
                    }
                    ratio = std::min(ratio, max_ratio);
                    for (std::size_t m = n; m > 0; --m) {
                        const double in = static_cast<double>(m) / static_cast<double>(n);
                        means_[m] =
                            std::min((1 - in) * means_[m] + in * ratio * means_[m - 1], max_ratio);
                    }
                }
                for (std::size_t m = 0; m < group.shares.size(); ++m) {
                    total += group.shares[m] * means_[m + 1];
                }
            }
        }
        return total;
    }

    Simulation& simulation_;
    const std::atomic<bool>& stop_;
    Duration step_;
    DurationRange ends_;
    Duration warm_up_;
    int before_, after_, longest_;
    int earliest_;  // the first step whose draws can affect a weight
    std::vector<Source> sources_;
    std::vector<Group> groups_;
    double plain_share_ = 1;
    std::vector<Row> rows_;
    std::vector<double> ratios_;  // for each row and each length, at one shift
    std::vector<double> means_;

    // The state of the current run.
    RandomStream stream_;
    std::uint64_t words_ = 0;
    Instant end_;
    std::vector<Silence> silences_;  // one for each source
    std::size_t failovers_ = 0;
    std::int64_t elections_ = 0;
    bool is_counted_ = false;  // whether the next election was counted when the leader stepped down
};

}  // namespace

Table sample(Simulation simulation, const Value& request, const ActionScope& scope,
             const std::atomic<bool>& stop) {
    Sampler sampler(simulation, request, scope, stop);
    Table table;
    const auto first = static_cast<std::uint64_t>(number(request["first"], 1e15));
    const auto runs = static_cast<std::uint64_t>(number(request["runs"], 1e7));
    for (std::uint64_t trial = first; trial < first + runs && !stop; ++trial) {
        sampler.run(trial, table);
    }
    return table;
}

}  // namespace electionlab::silences
