// The protocol instance that the checker explores, and the checker's types for node states and
// messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/node/any_protocol.h"
#include "electionlab/node/cells.h"
#include "electionlab/node/node_options.h"
#include "electionlab/node/timer_layout.h"

namespace electionlab::check {

/// The complete state of one node between two inputs.
struct LocalState {
    NodeId node = no_node;
    Box cell{};  ///< the protocol's state, in the layout of `NodeType`
    /// One bit for each of the node's timers. The bit is set if the timer is armed.
    std::uint64_t armed = 0;
    bool up = false;
    bool paused = false;
    bool started = false;
    /// The number of ticks since the start. It stays 0 unless `Clocks::since_start` is set.
    std::uint32_t ticks = 0;
    /// For each timestamp in this state, the node whose clock produced it. The list is empty if all
    /// clocks run at the same rate.
    std::vector<NodeId> owners{};

    friend bool operator==(const LocalState&, const LocalState&) = default;
};

/// A message in flight.
struct InFlightMessage {
    NodeId from = no_node;
    NodeId to = no_node;
    std::uint32_t kind = 0;
    Box message{};
    std::vector<NodeId> owners{};

    friend bool operator==(const InFlightMessage& a, const InFlightMessage& b) {
        return a.from == b.from && a.to == b.to && a.message == b.message && a.owners == b.owners;
    }
};

/// A protocol together with its options, cluster size and clocks. The classes that compute
/// transitions share one instance.
class ProtocolInstance {
 public:
    /// The caller must have validated `options`. Throws `InvalidArgument` if a node has more than
    /// 64 timers.
    ProtocolInstance(const AnyProtocol& protocol, std::shared_ptr<const void> options,
                     NodeId members, NodeId initial_leader, std::optional<Clocks> clocks,
                     const Value& by_node, const NodeLabels& member_labels);

    const AnyProtocol& protocol;
    const std::shared_ptr<const void> options;
    const NodeLabels labels;  ///< of the members and services
    const OptionsByNode own_options;
    const NodeId members;
    const NodeId actors;
    const NodeId initial_leader;
    const std::optional<Clocks> clocks;
    /// The constant value that every clock shows. To let time pass, the checker moves the stored
    /// timestamps back instead of advancing the clocks. This value is unused if
    /// `Clocks::since_start` is set.
    const Duration clock_value;
    const TimerLayout timers;

    [[nodiscard]] const Description& description() const { return protocol.describe(); }
    [[nodiscard]] const void* options_of(NodeId node) const {
        const auto own = own_options.find(node);
        return own == own_options.end() ? options.get() : own->second.all.get();
    }

    // These functions return writable pointers to the parts of a node's state, although `n` is
    // const. The checker shares its stored node states, so a caller may write only to its own copy
    // of a state.
    [[nodiscard]] void* disk(const LocalState& n) const { return type().disk(cell(n)); }
    [[nodiscard]] void* memory(const LocalState& n) const { return type().memory(cell(n)); }
    [[nodiscard]] void* published(const LocalState& n) const { return type().published(cell(n)); }
    [[nodiscard]] void* durable(const LocalState& n) const { return type().durable(cell(n)); }
    /// These functions return pointers to all timestamps in a node state or message. The order of
    /// the timestamps is always the same.
    [[nodiscard]] std::vector<Instant*> instants(const LocalState& node) const;
    [[nodiscard]] std::vector<Instant*> instants(const InFlightMessage& message) const;
    /// These functions return the values of all fields that the protocol declares as epochs.
    [[nodiscard]] std::vector<Epoch> epochs(const LocalState& node) const;
    [[nodiscard]] std::vector<Epoch> epochs(const InFlightMessage& message) const;
    void raise_epochs(LocalState& node, Epoch by) const;
    void raise_epochs(InFlightMessage& message, Epoch by) const;

    /// These functions return a hash of all fields that `operator==` compares.
    [[nodiscard]] std::uint64_t hash(const LocalState& node) const;
    [[nodiscard]] std::uint64_t hash(const InFlightMessage& message) const;

    /// Holds the context that is passed to a node's handlers, in the protocol's own context type.
    class Context {
     public:
        Context(const ProtocolInstance& instance, const LocalState& node);
        ContextBase& operator*() { return *reinterpret_cast<ContextBase*>(at_); }
        const ContextBase& operator*() const { return *reinterpret_cast<const ContextBase*>(at_); }

     private:
        alignas(ValueType::alignment) std::byte at_[AnyProtocol::context_size];
    };
    /// The value of the node's clock.
    [[nodiscard]] Instant clock(const LocalState& node) const {
        return clocks && clocks->since_start ? Instant{} + clocks->step[node.node - 1] * node.ticks
                                             : Instant{} + clock_value;
    }
    /// Returns the node's role, leader and epoch. A crashed node has the role `down`, and a paused
    /// node has the role `paused`.
    [[nodiscard]] View view(const LocalState& node) const;

 private:
    [[nodiscard]] const NodeType& type() const { return protocol.node_type(); }
    static void* cell(const LocalState& node) { return const_cast<void*>(node.cell.get()); }
};

}  // namespace electionlab::check
