// Golden runs. The hash of each run's whole trace is stored in tests/golden/<file>.txt. After a
// change that is meant to alter the runs, update the files with
//
//     ELECTIONLAB_REWRITE_GOLDEN=1 core_tests [golden]
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "story.h"

namespace golden {

struct Run {
    const char* name;
    const char* protocol;
    electionlab::NodeId nodes;
    electionlab::Value options;
    electionlab::Value config;
    double until_ms;
};

/// Building blocks for runs: a random fault plan, an action on a random node, unreliable links, and
/// machines with every kind of delay and drift.
electionlab::Value plan(const electionlab::Value& action, double interval_ms);
electionlab::Value random_node(const char* kind);
electionlab::Value bad_links();
electionlab::Value machines();

std::uint64_t play(const Run& run);

/// Compares these hashes with those in the file. Both must have the same names.
void check_hashes(const std::string& file, const std::map<std::string, std::uint64_t>& hashes);

/// Checks that each run has its stored hash, also when it is repeated or forked halfway. Each run
/// must have more than `rows` trace rows, a leader and no violation. The calling test needs the tag
/// [golden].
void check_runs(const std::string& file, const std::vector<Run>& runs, std::size_t rows = 500);

}  // namespace golden
