// How every trial of one configuration begins.
//
// Up to the first event that chance could move, trials differ only in the times at which their
// random timers will expire and their messages will arrive. That part is run once. A trial copies
// it and draws these times, which gives the same run, event for event, as to start from nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/core/time.h"
#include "electionlab/node/timer.h"
#include "electionlab/sim/simulation.h"

namespace electionlab {

class SharedPrefix {
 public:
    /// Runs the opening in `simulation`, but not beyond `until`.
    SharedPrefix(Simulation& simulation, Instant until);

    /// Makes `simulation` a trial that has gone on to some moment not later than `until`; to time 0
    /// where trials have nothing in common.
    void start(Simulation& simulation, std::uint64_t seed, std::uint64_t trial,
               Instant until) const;

 private:
    struct RandomTimer {
        std::size_t slot;
        NodeId node;
        std::uint32_t timer;
        NodeId about;
        Instant armed;
        Duration min;
        Duration max;
    };
    struct RandomMessage {
        std::uint32_t place;
        std::uint64_t order;
        std::uint64_t draw;
    };
    /// After all events up to its time.
    struct Snapshot {
        Simulation simulation;
        std::vector<RandomTimer> timers;
        std::vector<RandomMessage> messages;
    };
    static constexpr int max_events = 1000;
    static constexpr std::size_t max_snapshots = 32;

    static bool can_share_prefix(const Simulation& simulation);
    static bool track_timers(const Simulation& simulation, std::vector<RandomTimer>& timers);
    static Instant first_random_event(const Simulation& simulation,
                                      const std::vector<RandomTimer>& timers);
    static std::vector<RandomMessage> random_messages(const Simulation& simulation);

    std::vector<Snapshot> snapshots_;  // ascending
};

}  // namespace electionlab
