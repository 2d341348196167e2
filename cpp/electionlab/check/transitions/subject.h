// The protocol that is explored, with its options and size; and what is kept of its nodes and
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

/// A node between two inputs.
struct KeptNode {
    NodeId node = no_node;
    Box cell{};               ///< see `NodeType`; what was told is of protocols with promises
    std::uint64_t armed = 0;  ///< a bit for each slot of a timer
    bool up = false;
    bool paused = false;
    bool started = false;
    std::uint32_t ticks = 0;       ///< since the start, where clocks show it
    std::vector<NodeId> owners{};  ///< where clocks differ: whose clock each moment is of

    friend bool operator==(const KeptNode&, const KeptNode&) = default;
};

/// A message in flight.
struct KeptMessage {
    NodeId from = no_node;
    NodeId to = no_node;
    std::uint32_t kind = 0;
    Box message{};
    std::vector<NodeId> owners{};

    friend bool operator==(const KeptMessage& a, const KeptMessage& b) {
        return a.from == b.from && a.to == b.to && a.message == b.message && a.owners == b.owners;
    }
};

/// What all who answer questions about a protocol look up.
class Subject {
 public:
    /// `options` must be validated; `InvalidArgument` if a node has more than 64 timers.
    Subject(const AnyProtocol& protocol, std::shared_ptr<const void> options, NodeId members,
            NodeId initial_leader, std::optional<Clocks> clocks, const Value& by_node);

    const AnyProtocol& protocol;
    const std::shared_ptr<const void> options;
    const OptionsByNode own_options;
    const NodeId members;
    const NodeId actors;
    const NodeId initial_leader;
    const std::optional<Clocks> clocks;
    const Duration
        clocks_show;  ///< whenever something happens, unless they show the time since the start
    const TimerLayout timers;

    [[nodiscard]] const Description& description() const { return protocol.describe(); }
    [[nodiscard]] const void* options_of(NodeId node) const {
        const auto own = own_options.find(node);
        return own == own_options.end() ? options.get() : own->second.all.get();
    }

    // --- the parts of a node: whoever changes them has a copy of it ---
    [[nodiscard]] void* disk(const KeptNode& n) const { return type().disk(cell(n)); }
    [[nodiscard]] void* memory(const KeptNode& n) const { return type().memory(cell(n)); }
    [[nodiscard]] void* published(const KeptNode& n) const { return type().published(cell(n)); }
    [[nodiscard]] void* stable(const KeptNode& n) const { return type().stable(cell(n)); }
    /// All moments in it, in the order of its parts (disk, memory, stable, told) and their fields.
    [[nodiscard]] std::vector<Instant*> instants(const KeptNode& node) const;
    [[nodiscard]] std::vector<Instant*> instants(const KeptMessage& message) const;
    /// The same for what the protocol says are epochs.
    [[nodiscard]] std::vector<Epoch> epochs(const KeptNode& node) const;
    [[nodiscard]] std::vector<Epoch> epochs(const KeptMessage& message) const;
    void raise_epochs(KeptNode& node, Epoch by) const;
    void raise_epochs(KeptMessage& message, Epoch by) const;

    /// Of everything that is compared.
    [[nodiscard]] std::uint64_t hash(const KeptNode& node) const;
    [[nodiscard]] std::uint64_t hash(const KeptMessage& message) const;

    /// A context of the protocol's own type, for a handler of this node.
    class Context {
     public:
        Context(const Subject& subject, const KeptNode& node);
        ContextBase& operator*() { return *reinterpret_cast<ContextBase*>(at_); }
        const ContextBase& operator*() const { return *reinterpret_cast<const ContextBase*>(at_); }

     private:
        alignas(ValueType::alignment) std::byte at_[AnyProtocol::context_size];
    };
    /// What the node's clock shows.
    [[nodiscard]] Instant clock(const KeptNode& node) const {
        return clocks && clocks->since_start ? Instant{} + clocks->step[node.node - 1] * node.ticks
                                             : Instant{} + clocks_show;
    }
    /// As everybody outside sees it: down, paused, ...
    [[nodiscard]] View view(const KeptNode& node) const;

 private:
    [[nodiscard]] const NodeType& type() const { return protocol.node_type(); }
    static void* cell(const KeptNode& node) { return const_cast<void*>(node.cell.get()); }
};

}  // namespace electionlab::check
