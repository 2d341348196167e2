#include "electionlab/system/system.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <thread>

#include "catch_shim.h"

namespace system_test {

using namespace electionlab;

TEST_CASE("system: the number of threads is as asked", "[core][system]") {
    CHECK(os::usable_threads(3) == 3);
    CHECK(os::usable_threads(0) >= 1);
}

// Without the remedy in system.cpp, MinGW has freed the object before its destructor runs.
TEST_CASE("system: a thread_local object is intact when its thread ends", "[core][threads]") {
    static std::ptrdiff_t intact = 0;
    struct Witness {
        std::array<std::uint64_t, 8> words{};
        ~Witness() { intact = std::ranges::count(words, 7U); }
    };
    std::thread([] {
        static thread_local Witness witness;
        witness.words.fill(7);
    }).join();
    CHECK(intact == 8);
}

}  // namespace system_test
