// Defines the moment from which a lease holder counts the duration of its lease. The node that
// grants the lease counts the same duration on its own clock. If the holder starts counting later
// than that node, it may keep using a lease that has expired.
#pragma once

#include <cstdint>
#include <string_view>

namespace electionlab {

/// Says whether a lease holder counts the lease's duration from sending its request or from
/// receiving the reply. Only `sending` is safe. The granting node starts the lease before the reply
/// arrives, so with `receiving` the holder may keep using a lease that has expired.
enum class CountFrom : std::uint8_t { sending, receiving };

}  // namespace electionlab
