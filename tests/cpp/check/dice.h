// Seeded random choices for tests that generate random check requests.
#pragma once

#include <cstdint>

#include "electionlab/core/random.h"

namespace electionlab {

class Dice {
 public:
    explicit Dice(std::uint64_t seed) : stream_(random_stream(seed, 1, Purpose::scenario)) {}
    std::int64_t up_to(std::int64_t most) {
        return uniform_integer(stream_.word(index_++), 0, most);
    }
    bool one_in(std::int64_t many) { return up_to(many - 1) == 0; }

 private:
    RandomStream stream_;
    std::uint64_t index_ = 0;
};

}  // namespace electionlab
