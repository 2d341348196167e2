// Helpers that build error messages for unknown names. The messages suggest the most similar valid
// name, and list all valid names.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/enums.h"
#include "electionlab/core/errors.h"

namespace electionlab {

/// Returns the entry of `names` that is most similar to `given`, or an empty string if no entry is
/// similar enough.
std::string closest(std::string_view given, const std::vector<std::string>& names);

/// The error text for an unknown value, such as "did you mean 'raft'? Must be one of 'raft',
/// 'ring'".
std::string must_be_one_of(std::string_view given, const std::vector<std::string>& names);

/// The error text for an unknown key, such as "did you mean term? Valid names are: term, index".
std::string unknown_name_hint(std::string_view given, const std::vector<std::string>& names);

/// All names of an enumeration's values.
template <class Enum>
std::vector<std::string> names_of() {
    std::vector<std::string> names;
    for (int v = 0; !enum_name(static_cast<Enum>(v)).empty(); ++v) {
        names.emplace_back(enum_name(static_cast<Enum>(v)));
    }
    return names;
}

/// Returns the enumerator named `given`. If there is none, throws an `InvalidArgument` that lists
/// the valid names.
template <class Enum>
Enum value_named(const std::string& parameter, std::string_view given) {
    const std::vector<std::string> names = names_of<Enum>();
    for (std::size_t v = 0; v < names.size(); ++v) {
        if (names[v] == given) {
            return static_cast<Enum>(v);
        }
    }
    invalid(parameter, "'" + std::string(given) + "'", must_be_one_of(given, names));
}

}  // namespace electionlab
