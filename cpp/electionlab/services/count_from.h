// The moment from which a holder counts its lease, when another node's clock decides the expiry.
#pragma once

#include <cstdint>
#include <string_view>

namespace electionlab {

/// Whether a lease is counted from sending the request or from receiving the reply. Only `sending`
/// is safe, because the grantor may have started the lease that early.
enum class CountFrom : std::uint8_t { sending, receiving };

}  // namespace electionlab
