// Supplies the parts of C++20 that the engine uses but the standard library of emscripten 3.1.6
// lacks. dev/generate/wasm.py includes this file before every source file.
#pragma once

#include <algorithm>
#include <charconv>
#include <functional>
#include <iterator>

#if _LIBCPP_VERSION < 14000
#define EL_OLD_LIBRARY

namespace std {

// Defined in entry.cpp.
to_chars_result to_chars(char* first, char* last, double value, chars_format format);

template <class To, class From>
constexpr To bit_cast(const From& from) noexcept {
    return __builtin_bit_cast(To, from);
}

namespace ranges {

#define EL_OVER_RANGE(name)                                            \
    constexpr auto name(auto&& range, const auto&... rest) {           \
        return std::name(std::begin(range), std::end(range), rest...); \
    }
EL_OVER_RANGE(all_of)
EL_OVER_RANGE(any_of)
EL_OVER_RANGE(binary_search)
EL_OVER_RANGE(count_if)
EL_OVER_RANGE(find_if)
EL_OVER_RANGE(is_sorted)
EL_OVER_RANGE(lower_bound)
EL_OVER_RANGE(max_element)
EL_OVER_RANGE(none_of)
EL_OVER_RANGE(partition_point)
EL_OVER_RANGE(replace)
EL_OVER_RANGE(sort)
#undef EL_OVER_RANGE

template <class Project = identity>
constexpr auto count(auto&& range, const auto& value, Project project = {}) {
    return ranges::count_if(range, [&](auto& item) { return std::invoke(project, item) == value; });
}

template <class Project = identity>
constexpr auto find(auto&& range, const auto& value, Project project = {}) {
    return ranges::find_if(range, [&](auto& item) { return std::invoke(project, item) == value; });
}

constexpr auto max(auto&& range) { return *ranges::max_element(range); }

void nth_element(auto&& range, auto nth) { std::nth_element(range.begin(), nth, range.end()); }

}  // namespace ranges
}  // namespace std
#endif
