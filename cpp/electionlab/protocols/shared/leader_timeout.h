// The value of the option `leader_timeout_ms` of Bully and Ring.
#pragma once

#include <string_view>

#include "electionlab/core/distribution.h"

namespace electionlab {

/// A range of timeouts. The textbooks use a constant, so equal ends are written as one number.
struct LeaderTimeout : DurationRange {
    static constexpr std::string_view option_type = "range_ms";

    static LeaderTimeout from_value(const Value& value, std::string_view name) {
        return {range_from_ms(value, name)};
    }
    [[nodiscard]] Value to_value() const {
        return min == max ? Value(min.to_ms()) : Value(Value::List{min.to_ms(), max.to_ms()});
    }
};

}  // namespace electionlab
