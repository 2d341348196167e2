// Functions that find the timestamps, epochs and node ids inside a state or message, for use by the
// model checker.
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"

namespace electionlab {

/// Calls visit(instant) for each `Instant` in a value, in field order.
template <class T, class Visit>
void for_each_instant(T& value, Visit&& visit) {
    using Type = std::remove_const_t<T>;
    if constexpr (std::same_as<Type, Instant>) {
        visit(value);
    } else if constexpr (HasFields<Type>) {
        Type::for_each_field(
            value, [&](std::string_view, auto& field) { for_each_instant(field, visit); });
    } else if constexpr (detail::is_optional<Type>) {
        if (value) {
            for_each_instant(*value, visit);
        }
    } else if constexpr (detail::is_list<Type>) {
        for (auto& item : value) {
            for_each_instant(item, visit);
        }
    } else if constexpr (requires { std::variant_size<Type>::value; }) {
        std::visit([&](auto& inner) { for_each_instant(inner, visit); }, value);
    }
}

/// Matches a protocol that declares which of its fields hold epochs (terms or ballot rounds).
/// `P::is_epoch` takes a struct name and a field name. The model checker may add the same number to
/// every epoch in a state. The protocol must behave the same after this shift. Epoch 0 means "none"
/// and is never shifted.
template <class P>
concept HasEpochFields = requires(std::string_view name) {
    { P::is_epoch(name, name) } -> std::same_as<bool>;
};

/// Calls `visit(epoch)` for each epoch in `value`. `P::is_epoch` decides which fields are epochs.
template <class P, class T, class Visit>
void for_each_epoch(T& value, Visit&& visit) {
    using Type = std::remove_const_t<T>;
    if constexpr (HasFields<Type>) {
        Type::for_each_field(value, [&](std::string_view name, auto& field) {
            if constexpr (std::same_as<std::remove_cvref_t<decltype(field)>, Epoch>) {
                if (P::is_epoch(Type::type_name, name)) {
                    visit(field);
                }
            } else {
                for_each_epoch<P>(field, visit);
            }
        });
    } else if constexpr (detail::is_optional<Type>) {
        if (value) {
            for_each_epoch<P>(*value, visit);
        }
    } else if constexpr (!std::is_const_v<T> && requires { value.last_index(); }) {
        // The value is a replicated log, whose entries can be changed only through `rewrite`.
        value.rewrite([&](auto& entry) { for_each_epoch<P>(entry, visit); });
    } else if constexpr (detail::is_list<Type>) {
        for (auto& item : value) {
            for_each_epoch<P>(item, visit);
        }
    } else if constexpr (requires { std::variant_size<Type>::value; }) {
        std::visit([&](auto& inner) { for_each_epoch<P>(inner, visit); }, value);
    }
}

/// Replaces every node id in a value, so that node i becomes names[i - 1]. A `NodeId` that is not
/// declared as a node is refused, because a wrong guess would make the checker miss states.
template <class T>
void rename_nodes(T& value, std::span<const NodeId> names) {
    if constexpr (std::same_as<T, NodeId>) {
        value = value == no_node ? no_node : names[value - 1];
    } else if constexpr (HasFields<T>) {
        T::for_each_field(value, [&](std::string_view name, auto& field) {
            if (detail::is_counter(value, field)) {
                invalid("field", std::string(T::type_name).append(".").append(name),
                        "a symmetric protocol must list each NodeId or std::uint32_t in "
                        "EL_NODE_FIELDS; give a counter another type");
            }
            rename_nodes(field, names);
        });
    } else if constexpr (is_node_set<T>) {
        T renamed;
        value.for_each([&](NodeId node) { renamed.insert(names[node - 1]); });
        value = renamed;
    } else if constexpr (std::same_as<T, IdList>) {
        std::vector<NodeId> ids(value.begin(), value.end());
        rename_nodes(ids, names);
        value = IdList(std::span<const NodeId>(ids));
    } else if constexpr (detail::is_optional<T>) {
        if (value) {
            rename_nodes(*value, names);
        }
    } else if constexpr (requires {
                             value.last_index();
                             value.begin();
                         }) {  // the value is a replicated log
        value.rewrite([&](auto& entry) { rename_nodes(entry, names); });
    } else if constexpr (detail::is_list<T> || std::same_as<T, std::vector<NodeId>>) {
        for (auto& item : value) {
            rename_nodes(item, names);
        }
    } else if constexpr (requires { std::variant_size<T>::value; }) {
        std::visit([&](auto& inner) { rename_nodes(inner, names); }, value);
    }
}

}  // namespace electionlab
