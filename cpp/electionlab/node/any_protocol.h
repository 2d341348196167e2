// The type-erased interface through which the engine runs a protocol. States, messages and options
// are passed as `void*`, because only the protocol knows their types.
//
// The simulator, the model checker and the code that runs experiments access a protocol only
// through `AnyProtocol`, so they are compiled once for all protocols. The adapter in protocol_of.h
// implements `AnyProtocol` for a concrete protocol struct (see protocol.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/core/node_labels.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/effects.h"
#include "electionlab/node/properties.h"
#include "electionlab/node/protocol.h"
#include "electionlab/node/value_type.h"
#include "electionlab/node/view.h"
#include "electionlab/node/voting.h"

namespace electionlab {

class AnyTimeoutPolicy;
struct Configuration;

class AnyProtocol {
 public:
    /// The optional features that a protocol has.
    struct Has {
        /// The protocol's handlers draw random numbers from `context.random`.
        bool randomness = false;
        /// The protocol defines invariants, which compare one node before and after an event.
        bool invariants = false;
        /// The protocol defines properties, which are conditions on all nodes at one moment.
        bool properties = false;
        bool commands = false;
        /// The protocol declares which of its fields hold epochs (terms or ballots).
        bool epochs = false;
        /// Whether each node's state counts the random numbers that the node has drawn. The model
        /// checker needs this count to try every outcome of a random draw.
        bool counted_draws = false;
        /// The protocol can tell whether a message is stale, which means that delivering the
        /// message can never have an effect.
        bool stale = false;
        /// Whether the protocol's handlers may have side effects. For example, a Python handler may
        /// print. The engine normally writes a trace by replaying the run, but it must not run such
        /// handlers a second time.
        bool side_effects = false;
        /// The protocol replicates a log.
        bool log = false;
        /// The protocol keeps a history variable. This requires `properties`.
        bool history = false;
        /// The protocol does not declare whether or what its handlers draw, so only `draws_made`
        /// tells that a handler has drawn. This requires `randomness` and `counted_draws`.
        bool undeclared_draws = false;
    };
    /// The number of bytes that the caller of `make_context` must provide for the context.
    static constexpr std::size_t context_size = sizeof(Context<int>);

    /// A node's state is one block of bytes. Its durable part (`disk`) is at offset 0, and its
    /// volatile part (`memory`) is at offset `memory_at`.
    AnyProtocol(const ValueType& disk, const ValueType& memory, const ValueType& message,
                std::size_t memory_at, const Has& has)
        : disk_(&disk),
          memory_(&memory),
          message_(&message),
          node_(disk, memory, memory_at),
          has_(has) {}
    AnyProtocol(const AnyProtocol&) = delete;
    AnyProtocol& operator=(const AnyProtocol&) = delete;
    virtual ~AnyProtocol() = default;

    // --- value types ---
    [[nodiscard]] const ValueType& disk_type() const { return *disk_; }
    [[nodiscard]] const ValueType& memory_type() const { return *memory_; }
    [[nodiscard]] const ValueType& message_type() const { return *message_; }
    [[nodiscard]] const NodeType& node_type() const { return node_; }

    // --- metadata ---
    [[nodiscard]] const Has& has() const { return has_; }
    [[nodiscard]] virtual const Description& describe() const = 0;
    [[nodiscard]] virtual std::vector<ActorKind> actors(const void* options,
                                                        NodeId members) const = 0;
    [[nodiscard]] virtual Topology topology(const void* options, NodeId members) const = 0;
    [[nodiscard]] virtual Facts facts(const void* options, NodeId members) const = 0;

    /// Returns a variant of this protocol in which `policy` chooses the election timeouts. Throws
    /// `InvalidArgument` if the protocol is not Raft.
    [[nodiscard]] virtual std::shared_ptr<const AnyProtocol> with_timeout_policy(
        const std::shared_ptr<const AnyTimeoutPolicy>& /*policy*/) const {
        refuse_timeout_policy();
    }

    // --- options ---
    /// Parses and validates the options, and fills in defaults. Throws `InvalidArgument` if an
    /// option is invalid.
    [[nodiscard]] virtual std::shared_ptr<const void> read_options(const Value& given,
                                                                   NodeId nodes) const = 0;
    [[nodiscard]] virtual Value options_to_value(const void* options) const = 0;
    [[nodiscard]] virtual std::vector<std::string> option_warnings(const void* options) const = 0;
    /// Returns the longest duration that occurs in the options, such as the longest timeout.
    [[nodiscard]] virtual Duration longest_option(const void* options) const = 0;
    [[nodiscard]] virtual WriteRules write_rules(const void* options) const = 0;

    // --- quorums (see voting.h) ---
    [[nodiscard]] virtual Voting voting(const void* options) const = 0;
    /// The engine calls this function only if the kind of quorum is `custom`.
    [[nodiscard]] virtual bool has_quorum(const void* options, const NodeGroup& nodes) const = 0;

    // --- event handlers; each returns the node's role, leader and epoch after the event ---
    /// Constructs the protocol's `Context` in the storage that `at` points to. The engine reuses
    /// this context for all events, and updates its `ContextBase` part before each event.
    virtual ContextBase& make_context(void* at, const void* options,
                                      const ContextBase& base) const = 0;
    [[nodiscard]] virtual std::unique_ptr<EffectBuffer> make_effects() const = 0;
    /// Fills `disk` with the contents that it has before the node's first start. `leader` is the
    /// node that already leads when the run begins, or `no_node` if the cluster starts without a
    /// leader.
    virtual void initial_disk(void* disk, const void* options, NodeId node,
                              NodeId leader) const = 0;
    virtual void empty_disk(void* disk, const void* options, NodeId node) const = 0;
    virtual View on_start(void* state, const ContextBase&, EffectBuffer&) const = 0;
    virtual View on_restart(void* state, const ContextBase&, EffectBuffer&) const = 0;
    virtual View on_message(void* state, const ContextBase&, NodeId from, const void* message,
                            EffectBuffer&) const = 0;
    virtual View on_timer(void* state, const ContextBase&, std::uint32_t timer, NodeId about,
                          EffectBuffer&) const = 0;
    virtual View on_command(void* state, const ContextBase&, const std::string& name,
                            const Value& fields, EffectBuffer&) const = 0;
    [[nodiscard]] virtual View view(const void* state, const ContextBase&) const = 0;
    /// The value that a node knows to be chosen. It matters only with `Success::value`.
    [[nodiscard]] virtual std::optional<Decision> decision(const void* /*state*/) const {
        return std::nullopt;
    }

    // --- messages and state changes that a user injects (the caller validates the values) ---
    /// Builds a message from `fields`. `kind` is the index of the message's type in
    /// `describe().messages`. Fields that are not given are 0, false or empty.
    virtual void make_message(void* message, std::size_t kind, const Value& fields) const = 0;
    /// Sets a field of a node's disk or memory. Returns false if there is no such field.
    virtual bool set_field(void* state, const ContextBase&, std::string_view name,
                           const Value& value) const = 0;

    // --- safety checks ---
    // Each check returns a bit mask. Bit i is set if the i-th invariant or property in `describe()`
    // is violated.
    /// Checks whether an event has violated a node's invariants. `before` and `after` hold the
    /// node's role, leader and epoch before and after the event. `disk` is the node's current disk.
    /// `published` is its disk at the time when it last sent messages.
    [[nodiscard]] virtual std::uint64_t broken_invariants(const void* published, const View& before,
                                                          const void* disk,
                                                          const View& after) const = 0;
    [[nodiscard]] virtual std::uint64_t broken_properties(const void* options,
                                                          const AllStates& states,
                                                          std::span<const View> views,
                                                          NodeId members) const = 0;
    /// Gives `history` its next value after an event at `node`, before the properties are checked.
    virtual void update_history(HistoryVariable& /*history*/, NodeId /*node*/,
                                const AllStates& /*states*/, std::span<const View>) const {}
    [[nodiscard]] virtual ElectionState election_state(const void* /*state*/,
                                                       const void* /*options*/, NodeId) const {
        return {};
    }

    // --- only for a protocol that has a log ---
    /// Returns the entries of the node's log, each as a dictionary with the keys index, term,
    /// label, committed, applied and snapshot.
    [[nodiscard]] virtual Value log(const void* /*state*/, const NodeLabels& = {}) const {
        return {};
    }
    [[nodiscard]] virtual LogProgress log_progress(const void* /*state*/) const { return {}; }
    /// Clears the memory of a crashed node, except for its ghost state. The ghost state is history
    /// that only the safety checks of the replicated log read. Before this call, the caller must
    /// reset the node's disk to the contents that survived the crash.
    virtual void forget(void* /*state*/, bool /*was_writing*/) const {}
    /// Returns the cluster membership that this node currently uses, or null if the protocol has no
    /// membership changes.
    [[nodiscard]] virtual const Configuration* configuration(const void* /*state*/) const {
        return nullptr;
    }

    // --- the trace ---
    virtual void encode(const void* message, std::vector<std::int64_t>& words) const = 0;

    // --- for the model checker ---
    // `value` points to a node's disk, a node's memory or a message, and `part` says which of the
    // three it is. `find_instants` appends the timestamps in `value` to `found`, and `find_epochs`
    // appends the epochs. Both functions visit the fields in declaration order.
    enum class Part : std::uint8_t { disk, memory, message };
    virtual void find_instants(Part part, void* value, std::vector<Instant*>& found) const = 0;
    virtual void find_epochs(Part part, void* value, std::vector<Epoch>& found) const = 0;
    /// Adds `by` to every nonzero epoch in the value.
    virtual void raise_epochs(Part, void* /*value*/, Epoch /*by*/) const {}
    /// Replaces each node id i in `value` with names[i - 1]. The model checker uses this function
    /// to merge states that differ only in node ids (symmetry reduction). The function has an
    /// effect only if the protocol defines `symmetric`.
    virtual void rename(Part part, void* value, std::span<const NodeId> names) const = 0;
    [[nodiscard]] virtual bool is_symmetric(const void* options) const = 0;
    [[nodiscard]] virtual bool is_stale(const void* state, const ContextBase&,
                                        const void* message) const = 0;
    /// `draws_made` returns how many random numbers the node has drawn. `draw_range` returns how
    /// many outcomes one draw can have.
    [[nodiscard]] virtual std::uint64_t draws_made(const void* state) const = 0;
    [[nodiscard]] virtual std::int64_t draw_range(const void* options, NodeId members) const = 0;

 private:
    [[noreturn]] EL_SMALL void refuse_timeout_policy() const {
        invalid("protocol", std::string(describe().about.name), "cannot have a timeout policy");
    }

    const ValueType* disk_;
    const ValueType* memory_;
    const ValueType* message_;
    NodeType node_;
    Has has_;
};

}  // namespace electionlab
