// The names of an enumeration's values, as the source spells them.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <type_traits>
#include <utility>

namespace electionlab {

namespace detail {

// The compiler spells the value in the name of this function; a number without a name it spells as
// one, with the type before it in parentheses.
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

// A copy of the name alone, so that the rest does not stay in the program.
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

/// The name of a value, empty past the last one; values count up from 0. An enumeration whose
/// values are called otherwise than they are spelled has a function of its own. It must not be a
/// member of a class template: clang may not know the names of its values yet.
template <class Enum>
    requires std::is_enum_v<Enum>
constexpr std::string_view enum_name(Enum value) {
    constexpr auto& names = detail::value_names<Enum>;
    const auto index = static_cast<std::size_t>(value);
    return index < names.size() ? names[index] : std::string_view();
}

}  // namespace electionlab
