// Runs Raft's heartbeats among five nodes directly in C++, as the baseline for a bulk run from
// Python.
//
// Usage: call_loop < counts
// For each number of events that it reads, it prints the CPU time in nanoseconds.
#include <cstdint>
#include <ctime>
#include <iostream>
#include <memory>

#include "electionlab/catalog/catalog.h"
#include "electionlab/protocols/raft/election.h"
#include "electionlab/sim/simulation.h"

int main() {
    using namespace electionlab;
    auto config = std::make_shared<SimulationConfig>();
    config->seed = 1;
    config->initial_leader = 1;
    Simulation simulation(find_protocol("raft").protocol(), std::make_shared<RaftOptions>(), 5,
                          config);
    for (std::int64_t events = 0; std::cin >> events;) {
        const std::clock_t start = std::clock();
        simulation.run(Instant::never(), events);
        std::cout << static_cast<double>(std::clock() - start) * 1e9 / CLOCKS_PER_SEC << std::endl;
    }
    return 0;
}
