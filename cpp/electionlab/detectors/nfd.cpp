#include "electionlab/detectors/nfd.h"

#include <algorithm>

namespace electionlab {

Instant NfdS::heard(std::int64_t number, Duration eta, Duration delta) {
    latest = std::max(latest, number);
    return freshness_point(latest + 1, eta, delta);
}

Instant NfdE::heard(std::int64_t number, Instant now, Duration eta, Duration alpha,
                    std::size_t window) {
    if (number > latest) {  // ignore duplicate and reordered heartbeats
        latest = number;
        const std::int64_t offset = (now - Instant{} - eta * number).ns;
        if (offsets.size() < window) {
            offsets.push_back(offset);
        } else {
            offsets.at(oldest) = offset;
            oldest = (oldest + 1) % window;
        }
    }
    return expected_arrival(latest + 1, eta) + alpha;
}

Instant NfdE::expected_arrival(std::int64_t i, Duration eta) const {
    // Subtract the first offset from each offset before summing. The differences are small, so
    // their sum cannot overflow.
    std::int64_t sum = 0;
    for (const std::int64_t offset : offsets) {
        sum += offset - offsets[0];
    }
    const auto count = static_cast<std::int64_t>(offsets.size());
    const std::int64_t mean = count == 0 ? 0 : offsets[0] + sum / count;
    return Instant{mean} + eta * i;
}

}  // namespace electionlab
