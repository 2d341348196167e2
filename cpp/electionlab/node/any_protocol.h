// A protocol as the engine sees it: a table of functions over values that only the protocol knows.
//
// Simulator, checker and trials are compiled once over this class. `protocol_of.h` makes it from
// the struct that an author writes (protocol.h).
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
    /// What it has, and what it does not.
    struct Has {
        bool randomness = false;  ///< handlers read `context.random`
        bool invariants = false;  ///< of one node, across an event
        bool properties = false;  ///< of all nodes together
        bool commands = false;
        bool epochs = false;  ///< it tells which fields are epochs
        bool counted_draws =
            false;           ///< its state counts what it has drawn: the checker can explore it
        bool stale = false;  ///< it tells which messages can do nothing any more
        bool side_effects = false;  ///< a handler must not run again: a user's function may print
        bool log = false;           ///< it replicates a log
    };
    /// Where a context is made for its handlers.
    static constexpr std::size_t context_size = sizeof(Context<int>);

    /// A state has its disk at the beginning, and its memory at `memory_at`.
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

    // --- the types of its values ---
    [[nodiscard]] const ValueType& disk_type() const { return *disk_; }
    [[nodiscard]] const ValueType& memory_type() const { return *memory_; }
    [[nodiscard]] const ValueType& message_type() const { return *message_; }
    [[nodiscard]] const NodeType& node_type() const { return node_; }

    // --- what it is ---
    [[nodiscard]] const Has& has() const { return has_; }
    [[nodiscard]] virtual const Description& describe() const = 0;
    [[nodiscard]] virtual std::vector<ActorKind> actors(const void* options,
                                                        NodeId members) const = 0;

    // --- options ---
    /// Reads, checks and completes them; `InvalidArgument` names a bad one.
    [[nodiscard]] virtual std::shared_ptr<const void> read_options(const Value& given,
                                                                   NodeId nodes) const = 0;
    [[nodiscard]] virtual Value options_to_value(const void* options) const = 0;
    [[nodiscard]] virtual std::vector<std::string> option_warnings(const void* options) const = 0;
    /// The longest span of time that an option names.
    [[nodiscard]] virtual Duration longest_option(const void* options) const = 0;
    [[nodiscard]] virtual WriteRules write_rules(const void* options) const = 0;

    // --- inputs: each returns the node's view after it ---
    /// A context of the protocol's own type; the engine changes its plain part from event to event.
    virtual ContextBase& make_context(void* at, const void* options,
                                      const ContextBase& base) const = 0;
    [[nodiscard]] virtual std::unique_ptr<EffectBuffer> make_effects() const = 0;
    /// What is on a disk before the first start, and after it was lost. `leader`: of a warm start.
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

    // --- by hand; what is given fits the description ---
    /// Makes a message of the kind of that number; what is not given is 0, false or empty.
    virtual void make_message(void* message, std::size_t kind, const Value& fields) const = 0;
    /// Gives a field of a node's disk or memory another value; returns false if there is none.
    virtual bool set_field(void* state, const ContextBase&, std::string_view name,
                           const Value& value) const = 0;

    // --- what must hold: a bit for each that is broken, in the order of the description ---
    /// `told` is what messages may depend on of the disk so far.
    [[nodiscard]] virtual std::uint64_t broken_invariants(const void* published, const View& before,
                                                          const void* disk,
                                                          const View& after) const = 0;
    [[nodiscard]] virtual std::uint64_t broken_properties(const void* options,
                                                          const AllStates& states,
                                                          std::span<const View> views,
                                                          NodeId members) const = 0;
    /// Why the live nodes can elect nobody; nothing if the protocol does not say.
    [[nodiscard]] virtual std::optional<std::string> why_no_leader(
        const void* options, std::span<const View> views) const = 0;

    // --- only for a protocol that has a log ---
    /// The node's entries, each as {index, term, label, committed, applied, snapshot}.
    [[nodiscard]] virtual Value log(const void* /*state*/) const { return {}; }
    /// Clears the memory of a crashed node, except for what the log's promises must remember.
    /// The disk is already as the crash left it.
    virtual void forget(void* /*state*/, bool /*was_writing*/) const {}
    /// The members according to this node; null if membership never changes.
    [[nodiscard]] virtual const Configuration* configuration(const void* /*state*/) const {
        return nullptr;
    }

    // --- the trace ---
    virtual void encode(const void* message, std::vector<std::int64_t>& words) const = 0;

    // --- what the checker asks besides: where in a value something lies, in the order of its
    // fields ---
    enum class Part : std::uint8_t { disk, memory, message };
    virtual void find_instants(Part part, void* value, std::vector<Instant*>& found) const = 0;
    virtual void find_epochs(Part part, void* value, std::vector<Epoch>& found) const = 0;
    /// Adds `by` to each of those epochs that is not 0.
    virtual void raise_epochs(Part, void* /*value*/, Epoch /*by*/) const {}
    /// Node i is called names[i - 1] from now on; of protocols that may be `symmetric`.
    virtual void rename(Part part, void* value, std::span<const NodeId> names) const = 0;
    [[nodiscard]] virtual bool is_symmetric(const void* options) const = 0;
    [[nodiscard]] virtual bool is_stale(const void* state, const ContextBase&,
                                        const void* message) const = 0;
    /// How many lots a node has drawn, and of how many values each is one.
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
