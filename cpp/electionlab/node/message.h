// A protocol declares its messages and commands as variants of small structs. This file derives
// their names and field lists from those structs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "electionlab/core/encoding.h"
#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"

namespace electionlab {

/// Describes one type of message or command by its name and its fields.
struct KindInfo {
    std::string name;
    std::vector<FieldInfo> fields;

    /// Whether the fields are known only at run time, as for a protocol written in Python.
    [[nodiscard]] bool is_dynamic() const { return fields.size() == 1 && fields[0].name.empty(); }
    /// Decodes the output of `MessageTraits::encode` into a dictionary, and advances `at` past it.
    [[nodiscard]] Value decode(const std::int64_t*& at) const {
        return is_dynamic() ? decode_field(fields[0], at) : decode_fields(fields, at);
    }
};

/// Encodes, prints and hashes a protocol's messages. This template is specialised for variants
/// below, and Python protocols provide their own specialisation.
template <class Message>
struct MessageTraits;

template <class... Kinds>
struct MessageTraits<std::variant<Kinds...>> {
    static_assert((check_fields<Kinds>() && ...));

    static std::size_t kind(const std::variant<Kinds...>& message) { return message.index(); }
    template <class Sink>
    static void encode(const std::variant<Kinds...>& message, Sink& sink) {
        std::visit([&](const auto& m) { encode_fields(m, sink); }, message);
    }
    static Value to_value(const std::variant<Kinds...>& message) {
        return std::visit([](const auto& m) { return electionlab::to_value(m); }, message);
    }
    static std::uint64_t hash(const std::variant<Kinds...>& message) {
        std::uint64_t hash = mix64(message.index() + 1);
        std::visit([&](const auto& m) { hash_into(hash, m); }, message);
        return hash;
    }
};

template <class... Kinds>
EL_SMALL std::vector<KindInfo> message_kinds(std::type_identity<std::variant<Kinds...>>) {
    return {KindInfo{std::string(Kinds::type_name), field_infos<Kinds>()}...};
}

/// Builds a command from its name and its field values. `check_command` must have validated both.
/// This template is specialised for variants below, and Python protocols provide their own
/// specialisation.
template <class Command>
struct CommandTraits;

template <class... Kinds>
struct CommandTraits<std::variant<Kinds...>> {
    static_assert((check_fields<Kinds>() && ...));

    static std::variant<Kinds...> make(std::string_view name, const Value& fields) {
        std::variant<Kinds...> command;
        const auto read = [&]<class Kind>(std::type_identity<Kind>) {
            if (name == Kind::type_name) {
                Kind kind;
                from_value(fields, kind);
                command = std::move(kind);
            }
            return name == Kind::type_name;
        };
        const bool known = (read(std::type_identity<Kinds>{}) || ...);
        EL_ASSERT(known);
        return command;
    }
};

/// Checks that `name` and `fields` form a valid command for a protocol, and throws
/// `InvalidArgument` if they do not. `kinds` describes the commands that the protocol accepts.
void check_command(const std::vector<KindInfo>& kinds, const std::string& name,
                   const Value& fields);

}  // namespace electionlab
