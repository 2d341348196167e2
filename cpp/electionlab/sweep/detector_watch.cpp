#include "electionlab/sweep/detector_watch.h"

#include <limits>

#include "electionlab/core/random.h"
#include "electionlab/sim/watchdog.h"

namespace electionlab {
namespace {

/// Runs a cluster and records when `experiment.watcher` suspects that `experiment.watched` has
/// failed. It counts the suspicions and adds up their durations.
struct SuspicionTracker {
    const DetectorWatch& experiment;
    Cluster& cluster;
    bool suspects;
    Instant since;
    std::int64_t mistakes = 0;
    Duration suspected{};

    SuspicionTracker(const DetectorWatch& what, Cluster& where)
        : experiment(what), cluster(where), suspects(suspects_now()), since(where.now()) {}
    [[nodiscard]] bool suspects_now() const {
        return cluster.view(experiment.watcher).leader != experiment.watched;
    }
    void run(Instant until) {
        cluster.run(until, std::numeric_limits<std::int64_t>::max(), StopWhen::never,
                    [this](const Event&) {
                        Watchdog::poll();
                        if (suspects_now() != suspects) {
                            change();
                        }
                        return false;
                    });
    }
    void change() {
        if (suspects) {
            suspected += cluster.now() - since;
        } else {
            ++mistakes;
        }
        suspects = !suspects;
        since = cluster.now();
    }
};

}  // namespace

DetectorTable watch_detector(const ClusterMaker& make_cluster, const DetectorWatch& experiment,
                             std::uint64_t seed, std::int64_t first, std::int64_t count) {
    DetectorTable table;
    Action crash;
    crash.kind = ActionKind::crash;
    crash.node = experiment.watched;
    for (std::int64_t i = first; i < first + count; ++i) {
        const auto trial = static_cast<std::uint64_t>(i);
        const std::unique_ptr<Cluster> cluster = make_cluster(trial);
        const Instant begin = Instant{} + experiment.warm_up;
        const Instant end = begin + experiment.observe;
        SuspicionTracker(experiment, *cluster).run(begin);

        SuspicionTracker alive(experiment, *cluster);
        alive.run(end);
        table.mistakes.push_back(alive.mistakes);
        table.suspected_ms.push_back(
            (alive.suspected + (alive.suspects ? end - alive.since : Duration{})).to_ms());

        const auto stream = random_stream(trial_key(seed, trial), no_node, Purpose::scenario);
        const Instant at =
            end + Duration{uniform_integer(stream.word(0), experiment.crash_after.min.ns,
                                           experiment.crash_after.max.ns)};
        SuspicionTracker(experiment, *cluster).run(at);
        SuspicionTracker dead(experiment, *cluster);
        cluster->apply(crash);
        dead.run(at + experiment.horizon);
        table.detection_ms.push_back(dead.suspects ? (dead.since - at).to_ms()
                                                   : std::numeric_limits<double>::quiet_NaN());
        table.violated.push_back(cluster->monitor().violations().empty() ? 0 : 1);
    }
    return table;
}

}  // namespace electionlab
