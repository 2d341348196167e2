// A protocol with its size and options. Programs include electionlab/electionlab.h instead.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/distribution.h"
#include "electionlab/node/protocol_of.h"

namespace electionlab::api {

// This lets one alias reach the engine's types too, as in `el::ms` and `el::View`.
using namespace electionlab;

/// A constant or random duration: `ms(5)`, the uniform range `{ms(5), ms(10)}`, or a
/// `Distribution`.
struct Delay {
    Delay(Duration constant) : value(constant.to_ms()) {}
    Delay(Duration min, Duration max) : value(Value::List{min.to_ms(), max.to_ms()}) {}
    Delay(DurationRange range) : Delay(range.min, range.max) {}
    Delay(const Distribution& distribution) : value(distribution.to_value()) {}

    Value value;
};

/// A protocol, its number of nodes and its options. It is the base class of `Raft` and the other
/// built-in protocols, and of `UserProtocol`. Everything that runs it validates the options first.
class ProtocolChoice {
 public:
    /// Returns a sentence for each option whose value is allowed but probably a mistake.
    [[nodiscard]] std::vector<std::string> warnings() const;

 protected:
    ProtocolChoice(std::string_view name, NodeId nodes) : name_(name), nodes_(nodes) {}
    ProtocolChoice(const AnyProtocol& own, NodeId nodes, const Value& options)
        : own_(&own), nodes_(nodes), options_(*options.get_if<Value::Dict>()) {}

    void set(std::string_view option, const Value& value);
    void set(std::string_view option, Duration value) { set(option, value.to_ms()); }
    void set(std::string_view option, const Delay& value) { set(option, value.value); }
    void set(std::string_view option, const Value::List& value) { set(option, Value(value)); }

 private:
    friend struct FoundProtocol;

    std::string_view name_;
    const AnyProtocol* own_ = nullptr;
    NodeId nodes_;
    Value::Dict options_;
};

/// Your own protocol struct `P` (see node/protocol.h). Only the options that `P::Options::describe`
/// lists are passed on.
template <class P>
struct UserProtocol : ProtocolChoice {
    explicit UserProtocol(NodeId nodes, const typename P::Options& options = {})
        : ProtocolChoice(protocol_of<P>(), nodes, options_to_value(options)) {}
};

}  // namespace electionlab::api
