// Defines the moment from which a lease holder counts the duration of its lease. The choice matters
// because the lease really expires by the clock of the node that granted it.
#pragma once

#include <cstdint>
#include <string_view>

namespace electionlab {

/// Says whether a lease holder counts the lease's duration from sending its request or from
/// receiving the reply. Only `sending` is safe, because the granting node may have started the
/// lease right after the request was sent.
enum class CountFrom : std::uint8_t { sending, receiving };

}  // namespace electionlab
