// Defines when a lease holder starts to count down its lease. The node that grants the lease also
// counts it down, on its own clock. If the holder starts later than the granting node, the holder
// may keep using an expired lease.
#pragma once

#include <cstdint>
#include <string_view>

namespace electionlab {

/// When a lease holder starts to time its lease: on sending the request, or on receiving the reply.
/// Only `sending` is safe. With `receiving`, the holder starts later than the granting node, so it
/// may keep using an expired lease.
enum class CountFrom : std::uint8_t { sending, receiving };

}  // namespace electionlab
