// Each protocol lists its options once, in a `describe` function like the one below. Parsing,
// printing, the documentation and the Python classes are all derived from that list.
//
//     struct RaftOptions {
//         DurationRange election_timeout{ms(150), ms(300)};
//         template <class Self, class Visit>
//         static void describe(Self& self, Visit&& option) {
//             option("election_timeout_ms", self.election_timeout, "How long ... [ms]");
//         }
//         void derive(const Value& given);  // optional: fits the other options to those given
//         void validate(NodeId nodes) const;          // optional: refuses wrong values
//         std::vector<std::string> warnings() const;  // optional: about dubious values
//         void prepare(NodeId nodes);   // optional: precomputes lookup tables
//         static constexpr std::array cluster_wide{"topology"};  // optional: see OptionScope
//         static constexpr std::array per_node{"logs"};          // optional: see OptionInfo
//         static constexpr std::array live{"pre_vote"};          // optional: see OptionScope
//     };
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/core/encoding.h"
#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"
#include "electionlab/core/log_value.h"
#include "electionlab/core/names.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"

namespace electionlab {

/// Says whether an option may differ between nodes, and when a node's value may change.
enum class OptionScope : std::uint8_t {
    /// The option must be the same at all nodes. This applies to options whose value is a list or a
    /// quorum system, and to the options named in `Options::cluster_wide`.
    cluster,
    /// A node's value may change only while the node is down. This is the default.
    restart,
    /// A node's value for the option may change at any time. All duration options have this scope,
    /// and so do the options listed in `Options::live`.
    live,
};

/// The description of one option, for the documentation and for Python.
struct OptionInfo {
    /// The option's name, which includes its unit, as in election_timeout_ms.
    std::string name;
    /// The option's type, which is "range_ms", "timeout_ms", "timeouts_ms", "ms", "integer",
    /// "number", "boolean", "choice", "list", "seed", "quorum" or "mutations".
    std::string type;
    Value default_value;
    std::string doc;
    /// The allowed values, if the type is "choice" or "mutations".
    std::vector<std::string> choices;
    OptionScope scope = OptionScope::restart;
    /// Whether the option is a list of nodes, or of structs that consist of nodes. Users write the
    /// nodes' labels there.
    bool names_nodes = false;
    /// Whether the option is a list with one entry per node, as `Options::per_node` declares.
    bool per_node = false;
    /// Whether the option is a list in which an entry may be None.
    bool has_optional_entries = false;
};

namespace detail {

template <class T>
std::string option_type() {
    if constexpr (requires { T::option_type; }) {
        return std::string(T::option_type);
    } else if constexpr (std::same_as<T, DurationRange>) {
        return "range_ms";
    } else if constexpr (std::same_as<T, Duration>) {
        return "ms";
    } else if constexpr (std::same_as<T, bool>) {
        return "boolean";
    } else if constexpr (NamedEnum<T>) {
        return "choice";
    } else if constexpr (std::integral<T>) {
        return "integer";
    } else if constexpr (std::floating_point<T>) {
        return "number";
    } else {
        return "list";
    }
}

template <class T>
Value option_value(const T& option) {
    if constexpr (std::same_as<T, DurationRange>) {
        return Value::List{option.min.to_ms(), option.max.to_ms()};
    } else if constexpr (std::floating_point<T>) {
        return option;
    } else if constexpr (std::same_as<T, NodeId>) {
        // A single number of this type is a count, such as a graph's diameter.
        return std::int64_t{option};
    } else {
        return to_value(option);
    }
}

template <class T>
EL_SMALL void read_option(T& option, const Value& value, std::string_view name) {
    if constexpr (std::same_as<T, DurationRange>) {
        option = range_from_ms(value, name);
    } else if constexpr (std::same_as<T, Duration>) {
        option = duration_from_ms(value, name);
    } else if constexpr (requires { T::from_value(value, name); }) {
        option = T::from_value(value, name);
    } else if constexpr (is_optional<T>) {
        option.reset();
        if (!value.is_null()) {
            read_option(option.emplace(), value, name);
        }
    } else if constexpr (std::same_as<T, LogValue>) {
        option = LogValue::parse(value, std::string(name));
    } else if constexpr (std::same_as<T, bool>) {
        const auto* b = value.get_if<bool>();
        if (b == nullptr) {
            invalid(std::string(name), show(value), "must be true or false");
        }
        option = *b;
    } else if constexpr (NamedEnum<T>) {
        const auto* text = value.get_if<std::string>();
        if (text == nullptr) {
            invalid(std::string(name), show(value), must_be_one_of("", names_of<T>()));
        }
        option = value_named<T>(std::string(name), *text);
    } else if constexpr (std::floating_point<T>) {
        const auto* whole = value.get_if<std::int64_t>();
        const auto* real = value.get_if<double>();
        if (whole == nullptr && (real == nullptr || !std::isfinite(*real))) {
            invalid(std::string(name), show(value), "must be a finite number");
        }
        option = whole != nullptr ? static_cast<T>(*whole) : static_cast<T>(*real);
    } else if constexpr (std::integral<T>) {
        const auto* i = value.get_if<std::int64_t>();
        if (i == nullptr || *i < 0) {
            invalid(std::string(name), show(value), "must be a whole number of at least 0");
        }
        // Options are saved as JSON, whose readers may keep only 53 bits of a number.
        constexpr auto most =
            std::min<std::uint64_t>(std::numeric_limits<T>::max(), std::uint64_t{1} << 52);
        if (std::cmp_greater(*i, most)) {
            invalid(std::string(name), show(value), "must be at most " + std::to_string(most));
        }
        option = static_cast<T>(*i);
    } else if constexpr (HasFields<T>) {
        // A struct can be given as a list, such as (1, 2), or as a dictionary, such as {"one": 1,
        // "other": 2}.
        const auto* list = value.get_if<Value::List>();
        std::string fields;
        bool fits = (list != nullptr ? list->size() : value.keys().size()) == T::field_total;
        T::for_each_field(option, [&](std::string_view field, auto&) {
            fields.append(fields.empty() ? "" : ", ").append(field);
            fits = fits && (list != nullptr || value.find(field) != nullptr);
        });
        if (!fits) {
            invalid(std::string(name), show(value),
                    "each entry must have exactly " + std::to_string(T::field_total) +
                        " values: " + fields);
        }
        std::size_t at = 0;
        T::for_each_field(option, [&](std::string_view field, auto& target) {
            read_option(target, list != nullptr ? (*list)[at++] : value[field], name);
        });
    } else {
        const auto* list = value.get_if<Value::List>();
        if (list == nullptr) {
            invalid(std::string(name), show(value), "must be a list");
        }
        if constexpr (requires { option.front().begin(); }) {
            if (!list->empty() && list->front().template get_if<Value::List>() == nullptr) {
                invalid(std::string(name), show(value), "must be a list of lists");
            }
        }
        option.clear();
        for (const Value& item : *list) {
            option.emplace_back();
            read_option(option.back(), item, name);
        }
    }
}

template <class Options>
OptionScope option_scope(const OptionInfo& option) {
    if constexpr (requires { Options::cluster_wide; }) {
        if (std::count(Options::cluster_wide.begin(), Options::cluster_wide.end(), option.name)) {
            return OptionScope::cluster;
        }
    }
    if constexpr (requires { Options::live; }) {
        if (std::count(Options::live.begin(), Options::live.end(), option.name)) {
            return OptionScope::live;
        }
    }
    return option.type == "list" || option.type == "quorum" ? OptionScope::cluster
           : option.type.ends_with("ms")                    ? OptionScope::live
                                                            : OptionScope::restart;
}

}  // namespace detail

/// The options as a dictionary, with the names and units that Python uses.
template <class Options>
EL_SMALL Value options_to_value(const Options& options) {
    Value::Dict dict;
    Options::describe(options, [&](std::string_view name, const auto& option, std::string_view) {
        dict.emplace_back(std::string(name), detail::option_value(option));
        if (detail::is_counter(options, option)) {
            dict.back().second = detail::as_numbers(dict.back().second);
        }
    });
    return dict;
}

/// Warnings about option values that are valid but probably unintended, one sentence each.
template <class Options>
std::vector<std::string> option_warnings(const Options& options) {
    if constexpr (requires { options.warnings(); }) {
        return options.warnings();
    } else {
        return {};
    }
}

/// The shortest time that a timeout can have, which is a duration or a range.
template <class Timeout>
Duration shortest_of(const Timeout& timeout) {
    if constexpr (requires { timeout.min; }) {
        return timeout.min;
    } else {
        return timeout;
    }
}

/// Returns a warning if the heartbeat `interval` is not shorter than the followers' timeout. With
/// such settings, followers time out although the leader is alive, so the cluster would hold
/// elections forever. `silence` is the followers' timeout, and `name` is the name of the option
/// that sets it.
template <class Silence>
std::vector<std::string> late_heartbeats(Duration interval, std::string_view name,
                                         const Silence& silence) {
    if (interval < shortest_of(silence)) {
        return {};
    }
    // A distribution may consist of thousands of samples.
    const Value value = detail::option_value(silence);
    return {"heartbeat_interval_ms=" + show(interval.to_ms()) + ": not below " + std::string(name) +
            (value.get_if<Value::Dict>() != nullptr
                 ? ", which can be " + show(shortest_of(silence).to_ms())
                 : "=" + show(value)) +
            ", so followers may suspect a leader that is alive"};
}

/// Sets an option to `value`, unless its `name` is among the `given` options.
template <class T>
void unless_given(const Value& given, std::string_view name, T& option, const T& value) {
    if (given[name].is_null()) {
        option = value;
    }
}

/// Shortens an interval to a third of the timeout that must outlast it, unless the interval's
/// `name` is among the `given` options.
template <class Timeout>
void fit_interval(const Value& given, std::string_view name, Duration& interval,
                  const Timeout& timeout) {
    // A tiny timeout was probably given in seconds, so the warning about it must stay.
    if (const Duration least = shortest_of(timeout); least >= ms(3)) {
        unless_given(given, name, interval, std::min(interval, Duration{least.ns / 3}));
    }
}

/// Parses a dictionary of a protocol's options, and uses the defaults for missing options. Throws
/// `InvalidArgument` for a malformed or unknown entry. This function does not apply the protocol's
/// own rules, so the caller must call `validate` on the result.
template <class Options>
EL_SMALL Options options_from_value(const Value& value) {
    Options options;
    Reader in(value, "");
    Options::describe(options, [&](std::string_view name, auto& option, std::string_view) {
        const Value& given = in.take(name);
        if (!given.is_null()) {
            detail::read_option(option, given, name);
        }
    });
    in.finish();
    if constexpr (requires { options.derive(value); }) {
        options.derive(value);
    }
    return options;
}

template <class Options>
EL_SMALL std::vector<OptionInfo> option_infos() {
    std::vector<OptionInfo> infos;
    const Options defaults;
    Options::describe(
        defaults, [&](std::string_view name, const auto& option, std::string_view doc) {
            using T = std::remove_cvref_t<decltype(option)>;
            OptionInfo info{std::string(name),
                            detail::option_type<T>(),
                            detail::option_value(option),
                            std::string(doc),
                            {}};
            if constexpr (NamedEnum<T>) {
                info.choices = field_info<T>("").names;
            } else if constexpr (requires { typename T::Choice; }) {
                info.choices = field_info<typename T::Choice>("").names;
            }
            info.names_nodes = NodeIds<T> || requires { T::value_type::consists_of_nodes; };
            if (detail::is_counter(defaults, option)) {
                info.names_nodes = false;
                info.default_value = detail::as_numbers(info.default_value);
            } else if (!BuiltIn<Options> && detail::has_uint32<T> && !info.names_nodes) {
                invalid("EL_NODE_FIELDS", info.name,
                        "an option that names nodes must be a std::vector<NodeId>");
            }
            info.has_optional_entries = requires(T list) { list.front().has_value(); };
            infos.push_back(std::move(info));
        });
    for (OptionInfo& info : infos) {
        info.scope = detail::option_scope<Options>(info);
        if constexpr (requires { Options::per_node; }) {
            info.per_node = std::ranges::count(Options::per_node, info.name) > 0;
        }
    }
    return infos;
}

}  // namespace electionlab
