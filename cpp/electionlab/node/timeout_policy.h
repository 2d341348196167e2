// A timeout policy chooses the election timeouts of Raft from what each node has observed. See
// docs/guides/timeout_policies.md. A policy in C++ is a struct like this one:
//
//     struct Doubling {
//         struct State {                  // one per node; a crash resets it
//             int timeouts = 0;
//             EL_FIELDS(State, timeouts)  // fields may also be doubles
//         };
//         bool observe(State& state, const Seen& seen) const;  // optional; true restarts the timer
//         TimerSpec timeout(State& state, const WaitingNode& node) const;  // or an optional one
//     };
//     EL_EXPORT_TIMEOUT_POLICY(Doubling)  // from export.h
//
// It may also define:
//
//     describe(self, option)  its members that are parameters, as in options.h
//     uses_random             true if it calls `WaitingNode::random`
//     uses_delays             true if it calls `Seen::delay`
//     drawn                   the `TimeoutPolicy` by which its ranges are drawn
#pragma once

#include <cstdint>
#include <optional>

#include "electionlab/core/errors.h"
#include "electionlab/core/random.h"
#include "electionlab/node/hooks.h"
#include "electionlab/node/options.h"
#include "electionlab/node/timer.h"
#include "electionlab/node/value_type.h"

namespace electionlab {

/// A node's role as a timeout policy sees it. A pre-candidate is asking for PreVotes.
enum class RaftRole : std::uint8_t { follower, pre_candidate, candidate, leader };

/// Something that a node has observed. Raft has already handled the event.
struct Seen {
    /// If one event causes several observations, they come in this order.
    enum Kind : std::uint8_t {
        timed_out,     ///< Its election timeout has elapsed.
        newer_term,    ///< It has adopted a newer term.
        heartbeat,     ///< It has heard from the leader.
        voted,         ///< It has granted its vote.
        granted,       ///< A voter has granted its current request for a vote or a PreVote.
        refused,       ///< A voter has refused that request.
        stepped_down,  ///< It no longer leads.
        won,           ///< It has become the leader.
    };

    Kind kind = timed_out;
    RaftRole role = RaftRole::follower;  ///< The node's role before the event.
    NodeId self = no_node;
    NodeId nodes = 0;       ///< The number of voters that the node knows.
    NodeId peer = no_node;  ///< The sender of the message, if the event is a message.
    Epoch term = 0;         ///< The node's term after the event.
    Instant clock;          ///< The node's monotonic clock.
    const Duration* in_flight = nullptr;

    /// How long ago the peer sent the message, or 0 if there is no peer.
    [[nodiscard]] Duration delay() const {
        if (in_flight == nullptr) {
            invalid("seen", "delay()", "needs `static constexpr bool uses_delays = true;`");
        }
        return peer == no_node ? Duration{} : *in_flight;
    }
};

/// A node that is setting its election timer.
struct WaitingNode {
    RaftRole role = RaftRole::follower;
    NodeId self = no_node;
    NodeId nodes = 0;  ///< The number of voters that the node knows.
    NodeId leader = no_node;
    Epoch term = 0;
    /// How many of its elections have timed out since it last knew a leader.
    std::int64_t failed_attempts = 0;
    Instant clock;  ///< The node's monotonic clock.
    std::optional<std::uint64_t> random_word{};

    /// A uniform number between 0 and 1 from the run's seed. It is new at each call of `timeout`.
    [[nodiscard]] double random() const {
        if (!random_word) {
            invalid("node", "random()", "needs `static constexpr bool uses_random = true;`");
        }
        return open_unit(*random_word);
    }
};

/// The interface through which the engine runs a policy, whether it is written in C++ or Python.
class AnyTimeoutPolicy {
 public:
    struct Traits {
        bool observes = false;
        /// The simulator is slower if it must provide random numbers or the delays of messages.
        bool uses_random = false;
        bool uses_delays = false;
        bool side_effects = false;  ///< See `AnyProtocol::Has`.
        TimeoutPolicy drawn = TimeoutPolicy::redrawn;
    };

    AnyTimeoutPolicy(const ValueType& state, const Traits& has) : state_type(state), traits(has) {}
    AnyTimeoutPolicy(const AnyTimeoutPolicy&) = delete;
    AnyTimeoutPolicy& operator=(const AnyTimeoutPolicy&) = delete;
    virtual ~AnyTimeoutPolicy() = default;

    /// Returns whether the node should restart its election timer.
    virtual bool observe(void* state, const Seen& seen) const = 0;
    /// Sets `timer` and returns true, or returns false to keep the timeout of Raft's options.
    virtual bool timeout(void* state, const WaitingNode& node, TimerSpec& timer) const = 0;
    /// The policy's parameters, including defaults.
    [[nodiscard]] virtual Value parameters() const { return Value::Dict{}; }

    const ValueType& state_type;
    const Traits traits;
};

/// Implements `AnyTimeoutPolicy` for a struct like the one at the top of this file.
template <class Policy>
class TimeoutPolicyOf final : public AnyTimeoutPolicy {
    using State = typename Policy::State;
    static_assert(detail::member_count<State>() == State::field_total,
                  "EL_FIELDS must name every member of the policy's State");
    static constexpr bool observes =
        requires(const Policy& policy, State& state, const Seen& seen) {
            detail::returns<bool>(policy.observe(state, seen));
        };
    static constexpr bool has_parameters = requires(Policy& policy) {
        Policy::describe(policy, [](std::string_view, auto&, std::string_view) {});
    };
    EL_HOOK(Policy, observe, "bool observe(State&, const Seen&) const", requires observes);
    EL_HOOK(Policy, describe, "static void describe(auto& self, auto&& option)",
            requires has_parameters);
    EL_HOOK(Policy, uses_random, "static constexpr bool uses_random",
            typename std::bool_constant<Policy::uses_random>);
    EL_HOOK(Policy, uses_delays, "static constexpr bool uses_delays",
            typename std::bool_constant<Policy::uses_delays>);
    EL_HOOK(Policy, drawn, "static constexpr TimeoutPolicy drawn",
            typename std::integral_constant<TimeoutPolicy, Policy::drawn>);
    static_assert(
        !requires { detail::takes_copy<State>(&Policy::observe); } &&
            !requires { detail::takes_copy<State>(&Policy::timeout); },
        "a policy must take State& by reference");

    static constexpr Traits declared_traits() {
        Traits declared{observes, requires { requires Policy::uses_random; },
                        requires { requires Policy::uses_delays; }};
        if constexpr (requires { Policy::drawn; }) {
            declared.drawn = Policy::drawn;
        }
        return declared;
    }

 public:
    explicit TimeoutPolicyOf(const Value& given)
        : AnyTimeoutPolicy(value_type<State>(), declared_traits()) {
        if constexpr (has_parameters) {
            policy_ = options_from_value<Policy>(given);
        } else {
            Reader(given, "").finish();
        }
    }

    bool observe([[maybe_unused]] void* state, [[maybe_unused]] const Seen& seen) const override {
        if constexpr (observes) {
            return policy_.observe(*static_cast<State*>(state), seen);
        }
        return false;
    }
    bool timeout(void* state, const WaitingNode& node, TimerSpec& timer) const override {
        const std::optional<TimerSpec> chosen = policy_.timeout(*static_cast<State*>(state), node);
        if (chosen) {
            timer = *chosen;
        }
        return chosen.has_value();
    }
    Value parameters() const override {
        if constexpr (has_parameters) {
            return options_to_value(policy_);
        }
        return Value::Dict{};
    }

 private:
    Policy policy_{};
};

/// What a library that contains a timeout policy exports.
struct ExportedTimeoutPolicy {
    const char* name;
    /// Creates the policy from a dictionary of parameters. The caller owns the result.
    const AnyTimeoutPolicy* (*make)(const Value& parameters);
};

}  // namespace electionlab
