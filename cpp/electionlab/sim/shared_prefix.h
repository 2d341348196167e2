// Speeds up a series of simulated runs (trials) by simulating their common beginning only once.
//
// All trials run the same events until the first event whose time is random. These events are the
// shared prefix. At the end of the prefix, trials differ only in when their pending timers will
// expire and their messages will arrive. Each trial therefore starts from a copy of the simulation
// at that point, and draws only those times. The result is exactly the same as if the trial had
// started at time 0. A trial that loses or duplicates a message starts from an earlier copy.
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
    /// Runs `simulation` through the events that all trials share, and saves snapshots along the
    /// way. It runs no event later than `until`.
    SharedPrefix(Simulation& simulation, Instant until);

    /// Starts a trial in `simulation` from the latest snapshot that was taken at or before the time
    /// `until`. If there is no such snapshot, the trial starts at time 0.
    void start(Simulation& simulation, std::uint64_t seed, std::uint64_t trial,
               Instant until) const;

 private:
    struct RandomTimer {
        std::size_t slot;
        NodeId node;
        std::uint32_t timer;
        NodeId about;
        Instant armed;
        TimerSpec spec;
    };
    struct RandomMessage {
        EventId event;
        std::uint64_t order;
        std::uint64_t sent_before;  ///< how many messages its sender had sent before it
    };
    /// A copy of the simulation, taken after all events of one instant have run. `timers` and
    /// `messages` list the pending events that need a new random time in each trial.
    struct Snapshot {
        Simulation simulation;
        std::vector<RandomTimer> timers;
        std::vector<RandomMessage> messages;
    };
    static constexpr int max_events = 1000;
    static constexpr std::size_t max_snapshots = 32;

    static bool can_share_prefix(const Simulation& simulation);
    static bool has_message_fault(const Simulation& prefix, std::uint64_t key);
    static bool track_timers(const Simulation& simulation, std::vector<RandomTimer>& timers);
    static Instant first_random_event(const Simulation& simulation,
                                      const std::vector<RandomTimer>& timers);
    static std::vector<RandomMessage> random_messages(const Simulation& simulation);

    std::vector<Snapshot> snapshots_;  // in order of time
};

}  // namespace electionlab
