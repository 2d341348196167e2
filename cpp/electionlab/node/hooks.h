// Compile-time checks of hooks, which are the members that the engine looks for in a protocol, its
// options or a timeout policy.
//
// `requires { P::hook(); }` is false both if the hook is absent and if it is private, not static or
// has other parameters. To tell these cases apart, a class derives from P and from `HookNames`. A
// name is ambiguous in that class exactly if P has any member of that name.
#pragma once

#include <concepts>
#include <type_traits>

namespace electionlab::detail {

struct HookNames {
    int Timer, Command, Logs, WithTimeoutPolicy, on_restart, on_timer, on_command, per_peer, draws,
        drawn, draw_range, initial_disk, empty_disk, warm_disk, invariants, properties,
        configuration, has_quorum, voting, election_state, actors, topology, display, facts,
        decision, write_rules, symmetric, is_stale, is_epoch, logs_match, term_at;
    int validate, derive, prepare, warnings, cluster_wide, per_node, live;
    int observe, describe, uses_random, uses_delays;
};

template <class T>
struct WithHookNames : T, HookNames {};  // A protocol, its options and a policy cannot be `final`.

// These match a function that takes a T by value, and would thus lose its changes to it.
template <class T, class Result, class... Parameters>
    requires(std::same_as<T, Parameters> || ...)
void takes_copy(Result (*)(Parameters...));
template <class T, class Result, class Owner, class... Parameters>
    requires(std::same_as<T, Parameters> || ...)
void takes_copy(Result (Owner::*)(Parameters...) const);

// Matches an expression that converts to T.
template <class T>
void returns(std::type_identity_t<T>);

}  // namespace electionlab::detail

/// Fails to compile if `Owner` has a member `name`, unless the requirement after `declaration`
/// holds.
#define EL_HOOK(Owner, name, declaration, ...)                  \
    static_assert(                                              \
        requires {                                              \
            &::electionlab::detail::WithHookNames<Owner>::name; \
        } || requires { __VA_ARGS__; }, #name " must be public and declared as: " declaration)
