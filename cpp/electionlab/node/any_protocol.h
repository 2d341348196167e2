// The type-erased interface through which the engine runs a protocol. States, messages and options
// are passed as `void*`, because only the protocol knows their types.
//
// The simulator, the checker and the trial runner are compiled once against this class.
// `protocol_of.h` implements it for the struct that a protocol's author writes (see protocol.h).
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
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/effects.h"
#include "electionlab/node/properties.h"
#include "electionlab/node/protocol.h"
#include "electionlab/node/value_type.h"
#include "electionlab/node/view.h"

namespace electionlab {

struct Configuration;

class AnyProtocol {
 public:
    /// The optional features that a protocol has.
    struct Has {
        bool randomness = false;  ///< its handlers read `context.random`
        bool invariants = false;  ///< it has invariants of one node across an event
        bool properties = false;  ///< it has properties of all nodes together
        bool commands = false;
        bool epochs = false;  ///< it declares which of its fields are epochs
        /// Its state counts its random draws, so the checker can enumerate their outcomes.
        bool counted_draws = false;
        bool stale = false;  ///< it can identify messages that will never have an effect
        /// Its handlers may have side effects (a Python handler may print), so they must run only
        /// once.
        bool side_effects = false;
        bool log = false;  ///< it replicates a log
    };
    /// The size of the storage that the caller provides to `make_context`.
    static constexpr std::size_t context_size = sizeof(Context<int>);

    /// In a node's state, the disk is at offset 0 and the memory at offset `memory_at`.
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

    // --- options ---
    /// Parses and validates the options, and fills in defaults. Throws `InvalidArgument` for a bad
    /// one.
    [[nodiscard]] virtual std::shared_ptr<const void> read_options(const Value& given,
                                                                   NodeId nodes) const = 0;
    [[nodiscard]] virtual Value options_to_value(const void* options) const = 0;
    [[nodiscard]] virtual std::vector<std::string> option_warnings(const void* options) const = 0;
    /// The longest duration among all options.
    [[nodiscard]] virtual Duration longest_option(const void* options) const = 0;
    [[nodiscard]] virtual WriteRules write_rules(const void* options) const = 0;

    // --- handlers, which return the node's view after the event ---
    /// Constructs the protocol's `Context` in the storage `at`. The engine reuses it, and updates
    /// its `ContextBase` part before each event.
    virtual ContextBase& make_context(void* at, const void* options,
                                      const ContextBase& base) const = 0;
    [[nodiscard]] virtual std::unique_ptr<EffectBuffer> make_effects() const = 0;
    /// Sets `disk` to its contents before the first start. `leader` is the initial leader of a warm
    /// start, or `no_node`.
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

    // --- manual changes; the caller has checked the values against the description ---
    /// Builds a message of the kind with index `kind`. Missing fields are 0, false or empty.
    virtual void make_message(void* message, std::size_t kind, const Value& fields) const = 0;
    /// Sets a field of a node's disk or memory. Returns false if there is no such field.
    virtual bool set_field(void* state, const ContextBase&, std::string_view name,
                           const Value& value) const = 0;

    // --- safety checks, which return one bit per violation, in the order of the description ---
    /// Checks the invariants across one event. `published` is the disk state that the node's
    /// earlier messages may depend on.
    [[nodiscard]] virtual std::uint64_t broken_invariants(const void* published, const View& before,
                                                          const void* disk,
                                                          const View& after) const = 0;
    [[nodiscard]] virtual std::uint64_t broken_properties(const void* options,
                                                          const AllStates& states,
                                                          std::span<const View> views,
                                                          NodeId members) const = 0;
    /// Explains why the live nodes cannot elect a leader. Returns nullopt if the protocol has no
    /// rule of its own for this.
    [[nodiscard]] virtual std::optional<std::string> why_no_leader(
        const void* options, std::span<const View> views) const = 0;

    // --- only for a protocol that has a log ---
    /// The node's entries, each as {index, term, label, committed, applied, snapshot}.
    [[nodiscard]] virtual Value log(const void* /*state*/) const { return {}; }
    /// Clears the memory of a crashed node, except for the fields that the log invariants need. The
    /// disk must already be in its state after the crash.
    virtual void forget(void* /*state*/, bool /*was_writing*/) const {}
    /// The members according to this node; null if membership never changes.
    [[nodiscard]] virtual const Configuration* configuration(const void* /*state*/) const {
        return nullptr;
    }

    // --- the trace ---
    virtual void encode(const void* message, std::vector<std::int64_t>& words) const = 0;

    // --- for the checker; the `find_` functions append in field order ---
    enum class Part : std::uint8_t { disk, memory, message };
    virtual void find_instants(Part part, void* value, std::vector<Instant*>& found) const = 0;
    virtual void find_epochs(Part part, void* value, std::vector<Epoch>& found) const = 0;
    /// Adds `by` to every nonzero epoch in the value.
    virtual void raise_epochs(Part, void* /*value*/, Epoch /*by*/) const {}
    /// Renames node i to names[i - 1] in the value. Does nothing unless the protocol defines
    /// `symmetric`.
    virtual void rename(Part part, void* value, std::span<const NodeId> names) const = 0;
    [[nodiscard]] virtual bool is_symmetric(const void* options) const = 0;
    [[nodiscard]] virtual bool is_stale(const void* state, const ContextBase&,
                                        const void* message) const = 0;
    /// The number of random draws that a node has made. Each draw has `draw_range` possible
    /// outcomes.
    [[nodiscard]] virtual std::uint64_t draws_made(const void* state) const = 0;
    [[nodiscard]] virtual std::int64_t draw_range(const void* options, NodeId members) const = 0;

 private:
    const ValueType* disk_;
    const ValueType* memory_;
    const ValueType* message_;
    NodeType node_;
    Has has_;
};

}  // namespace electionlab
