#include "electionlab/core/draws.h"

#include <cstdint>

#include "electionlab/core/random.h"

#include "catch_shim.h"

namespace draws_test {

using namespace electionlab;

TEST_CASE("draws: a random stream can be built that makes the given choice", "[core][draws]") {
    for (std::uint32_t choices = 1; choices <= 16; ++choices) {
        for (std::uint32_t choice = 0; choice < choices; ++choice) {
            for (const std::uint64_t index : {0ULL, 1ULL, 77ULL}) {
                CAPTURE(choices, choice, index);
                CHECK(scale_word(stream_with(index, choice, choices).word(index), choices) ==
                      choice);
            }
        }
    }
}

}  // namespace draws_test
