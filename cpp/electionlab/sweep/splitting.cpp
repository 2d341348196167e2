#include "electionlab/sweep/splitting.h"

#include <algorithm>
#include <utility>

#include "electionlab/sweep/trial_runner.h"

namespace electionlab {
namespace {

// Sixty levels reach a probability of about 1e-31.
constexpr std::size_t max_levels = 60;
// The number of trials per particle that may be started to find enough measured ones.
constexpr std::size_t max_trials_per_particle = 100;

struct Particle {
    Simulation simulation;
    Instant from;  // the start of the measurement
};

// Returns the time that about 30 % of the particles outlast. Returns `limit` if that time is later,
// or if no particle outlasts it, because so many end at the same instant.
EL_SMALL Duration next_level(const TrialRunner& runner, const std::vector<Particle>& particles,
                             Duration limit) {
    std::vector<Duration> ends;
    Simulation ahead = particles.front().simulation;
    for (const Particle& particle : particles) {
        ahead = particle.simulation;
        (void)runner.outlasts(ahead, particle.from + limit);
        ends.push_back(ahead.now() - particle.from);
    }
    std::sort(ends.begin(), ends.end());
    const Duration level = ends[ends.size() * 7 / 10];
    return level < ends.back() ? level : limit;
}

}  // namespace

Splitting split(TrialRunner& runner, std::vector<Duration> levels, bool adds_levels,
                std::size_t count, std::int64_t first, const std::atomic<bool>& cancelled) {
    Splitting found;
    std::vector<Particle> particles;
    std::vector<std::int64_t> trials;
    particles.reserve(count);
    while (particles.size() < count && !cancelled &&
           found.trials < static_cast<std::int64_t>(count * max_trials_per_particle)) {
        const std::int64_t trial = first + found.trials++;
        if (const auto from = runner.start(static_cast<std::uint64_t>(trial), cancelled)) {
            particles.push_back({runner.simulation(), *from});
            trials.push_back(trial);
        }
    }
    found.measured = static_cast<std::int64_t>(particles.size());
    // `parents[k][i]` is the particle from which particle i was copied at level k.
    std::vector<std::vector<std::size_t>> parents;
    std::vector<std::size_t> alive, ended;
    for (std::size_t k = 0; k < levels.size() && particles.size() == count && !cancelled; ++k) {
        if (adds_levels && levels.size() < max_levels) {
            if (const Duration level = next_level(runner, particles, levels[k]);
                level < levels[k]) {
                levels.insert(levels.begin() + static_cast<std::ptrdiff_t>(k), level);
            }
        }
        alive.clear();
        ended.clear();
        for (std::size_t i = 0; i < count; ++i) {
            Simulation& simulation = particles[i].simulation;
            found.events -= simulation.steps();
            (runner.outlasts(simulation, particles[i].from + levels[k]) ? alive : ended)
                .push_back(i);
            found.events += simulation.steps();
        }
        found.survivors.push_back(static_cast<std::int64_t>(alive.size()));
        if (alive.empty() || k + 1 == levels.size()) {
            break;
        }
        // The survivors take turns to be copied. The turns begin at a random one, because the
        // estimate is unbiased only if each survivor expects the same number of copies.
        std::size_t turn = uniform_index(trial_key(runner.simulation().config().seed ^ mix64(k + 1),
                                                   static_cast<std::uint64_t>(first)),
                                         alive.size());
        std::vector<std::size_t>& parent = parents.emplace_back(count);
        for (const std::size_t i : alive) {
            parent[i] = i;
        }
        for (const std::size_t i : ended) {
            parent[i] = alive[turn++ % alive.size()];
            particles[i] = particles[parent[i]];
        }
        for (std::size_t i = 0; i < count; ++i) {
            particles[i].simulation.reseed(i);
        }
    }
    if (!alive.empty() && !cancelled) {
        std::size_t i = alive.front();
        found.example_seeds.resize(parents.size());
        for (std::size_t k = parents.size(); k-- > 0; i = parents[k][i]) {
            found.example_seeds[k] = static_cast<std::int64_t>(i);
        }
        found.example_trial = trials[i];
    }
    found.survivors.resize(levels.size());
    found.levels = std::move(levels);
    return found;
}

}  // namespace electionlab
