// Compile-time reflection for the names of an enumeration's values.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <type_traits>
#include <utility>

namespace electionlab {

namespace detail {

// Returns the name of the enumerator `Value`. The name is cut out of this function's own signature,
// in which the compiler spells out the template argument. If no enumerator has this value, the
// signature shows a cast such as "(Role)7", and the result is empty.
template <auto Value>
constexpr std::string_view spelled() {
#if defined(_MSC_VER) && !defined(__clang__)
    std::string_view text = __FUNCSIG__;
    text = text.substr(0, text.rfind(">("));
#else
    std::string_view text = __PRETTY_FUNCTION__;
    text = text.substr(text.find("Value = ") + 8);
    text = text.substr(0, text.find_first_of(";]"));
#endif
    text.remove_prefix(text.rfind(':') + 1);
    return text.find(')') == std::string_view::npos ? text : std::string_view();
}

// A copy of the enumerator's name. Without the copy, the binary would contain the long function
// signature from which `spelled` takes the name.
template <auto Value>
inline constexpr auto kept_name = [] {
    std::array<char, spelled<Value>().size()> name{};
    for (std::size_t i = 0; i < name.size(); ++i) {
        name[i] = spelled<Value>()[i];
    }
    return name;
}();

template <class Enum, std::size_t Count = 0>
constexpr std::size_t count_values() {
    if constexpr (spelled<static_cast<Enum>(Count)>().empty()) {
        return Count;
    } else {
        return count_values<Enum, Count + 1>();
    }
}

template <class Enum>
inline constexpr auto value_names = []<std::size_t... Value>(std::index_sequence<Value...>) {
    return std::array<std::string_view, sizeof...(Value)>{std::string_view(
        kept_name<static_cast<Enum>(Value)>.data(), kept_name<static_cast<Enum>(Value)>.size())...};
}(std::make_index_sequence<count_values<Enum>()>{});

}  // namespace detail

/// Returns the name of an enumerator, or an empty string for a value past the last enumerator. The
/// values must count up from 0. An enumeration can overload this function to use other names.
///
/// The enumeration must not be a member of a class template, because clang may not have
/// instantiated its enumerators yet when this function reads their names.
template <class Enum>
    requires std::is_enum_v<Enum>
constexpr std::string_view enum_name(Enum value) {
    constexpr auto& names = detail::value_names<Enum>;
    const auto index = static_cast<std::size_t>(value);
    return index < names.size() ? names[index] : std::string_view();
}

}  // namespace electionlab
