// One trial after the other of an experiment, in one simulation.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "electionlab/sim/shared_prefix.h"
#include "electionlab/sim/simulation.h"
#include "electionlab/sweep/trials.h"

namespace electionlab {

class TrialRunner {
 public:
    /// `experiment` was prepared.
    TrialRunner(Simulation simulation, std::shared_ptr<const Experiment> experiment);

    /// Runs trials first..first+count-1 into `table` at `offset`; stops early when `cancelled` is
    /// set. Returns how many were finished, in order.
    std::int64_t run(std::int64_t first, std::int64_t count, TrialTable& table, std::int64_t offset,
                     const std::atomic<bool>& cancelled, std::atomic<std::int64_t>& finished);

 private:
    /// What a trial is measured from.
    struct Baseline {
        Instant from;
        Measures measures;
        std::int64_t sent = 0;
        std::size_t failovers = 0;
        bool measured = true;
    };

    template <class Stop>
    bool run_until(Instant until, const Stop& stop, bool& found);
    bool run_trial(std::uint64_t trial, TrialTable& table, std::size_t row);
    void draw_moments(std::uint64_t trial);
    void write_row(bool found, TrialTable& table, std::size_t row) const;

    Simulation simulation_;
    std::shared_ptr<const Experiment> experiment_;
    SharedPrefix prefix_;
    std::uint64_t seed_;
    std::vector<std::pair<Instant, std::size_t>> due_;  // when each moment comes in this trial
    Baseline baseline_;  // of this trial; of every one that is measured from time 0
    const std::atomic<bool>* cancelled_ = nullptr;
};

}  // namespace electionlab
