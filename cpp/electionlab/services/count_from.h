// Defines the moment from which a holder times its lease. The choice matters because another node's
// clock decides when the lease really expires.
#pragma once

#include <cstdint>
#include <string_view>

namespace electionlab {

/// Whether a holder times its lease from sending the request or from receiving the reply. Only
/// `sending` is safe, because the grantor may have started the lease right after the request was
/// sent.
enum class CountFrom : std::uint8_t { sending, receiving };

}  // namespace electionlab
