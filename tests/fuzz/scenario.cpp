// libFuzzer's target: a scenario file runs or is refused with a reason, whatever is in it.
#include "electionlab/catalog/scenario.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "electionlab/core/errors.h"

namespace {

struct EnoughStepsError {};

/// Clusters of a hundred nodes or more only cost time.
bool is_large(std::string_view text) {
    constexpr std::string_view name = "nodes=";
    for (std::size_t at = text.find(name); at != text.npos; at = text.find(name, at + 1)) {
        if (text.substr(at + name.size()).find_first_not_of("0123456789") > 2) {
            return true;
        }
    }
    return false;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (is_large(text)) {
        return 0;
    }
    int stretches = 0;
    try {
        electionlab::run_scenario(text, [&]() -> std::int64_t {
            if (++stretches > 10) {
                throw EnoughStepsError();
            }
            return 500;
        });
    } catch (const electionlab::InvalidArgument&) {
    } catch (const EnoughStepsError&) {
    }
    return 0;
}
