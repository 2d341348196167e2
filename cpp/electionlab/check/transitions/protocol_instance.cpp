#include "electionlab/check/transitions/protocol_instance.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/random.h"

namespace electionlab::check {
namespace {

using Part = AnyProtocol::Part;

NodeId count_actors(const AnyProtocol& protocol, const void* options, NodeId members) {
    NodeId actors = members;
    for (const ActorKind& kind : protocol.actors(options, members)) {
        actors += kind.count;
    }
    return actors;
}

// Returns the horizon. The checker tracks the age of a timestamp only up to the horizon, and all
// clocks always show this value. The default is twice the longest duration in the protocol's
// options, plus the longest message delay. Older timestamps no longer matter.
Duration horizon_of(const AnyProtocol& protocol, const void* options, const OptionsByNode& own,
                    const std::optional<Clocks>& clocks) {
    if (!clocks || clocks->since_start) {
        return {};
    }
    Duration longest = protocol.longest_option(options);
    for (const auto& entry : own) {
        longest = std::max(longest, protocol.longest_option(entry.second.all.get()));
    }
    return clocks->horizon.value_or(longest * 2 + clocks->longest_delay);
}

}  // namespace

ProtocolInstance::ProtocolInstance(const AnyProtocol& of, std::shared_ptr<const void> with,
                                   NodeId nodes, NodeId leader, std::optional<Clocks> time,
                                   const Value& by_node, const NodeLabels& member_labels)
    : protocol(of),
      options(std::move(with)),
      labels(member_labels.with_services(ClusterOptions{&of, options.get(), nodes}.services())),
      own_options(ClusterOptions{&of, options.get(), nodes, labels}.read(by_node)),
      members(nodes),
      actors(count_actors(of, options.get(), nodes)),
      initial_leader(leader),
      clocks(std::move(time)),
      clock_value(horizon_of(of, options.get(), own_options, clocks)),
      timers(of.describe().per_peer, actors) {
    EL_ASSERT(!clocks || clocks->step.size() == actors);
    for (NodeId node = 1; node <= actors; ++node) {
        if (const std::uint64_t early = of.write_rules(options_of(node)).early(); early != 0) {
            const auto kind = static_cast<std::size_t>(std::countr_zero(early));
            invalid("protocol", show(description().about.name),
                    "with these options, node " + labels.text(node) + " sends " +
                        description().messages[kind].name +
                        " without waiting for its disk. The checker completes every write at once, "
                        "so it would miss a crash between the two. Let all messages wait for the "
                        "disk, or use a simulation");
        }
    }
    if (timers.per_node() > 64) {
        invalid("nodes", std::to_string(members),
                "the checker takes at most 64 timers per node, but this protocol needs " +
                    std::to_string(timers.per_node()));
    }
}

std::vector<Instant*> ProtocolInstance::instants(const LocalState& node) const {
    std::vector<Instant*> found;
    protocol.find_instants(Part::disk, disk(node), found);
    protocol.find_instants(Part::memory, memory(node), found);
    protocol.find_instants(Part::disk, durable(node), found);
    protocol.find_instants(Part::disk, published(node), found);
    return found;
}

std::vector<Instant*> ProtocolInstance::instants(const InFlightMessage& message) const {
    std::vector<Instant*> found;
    protocol.find_instants(Part::message, const_cast<void*>(message.message.get()), found);
    return found;
}

std::vector<Epoch> ProtocolInstance::epochs(const LocalState& node) const {
    std::vector<Epoch> found;
    if (protocol.has().epochs) {
        protocol.find_epochs(Part::disk, disk(node), found);
        protocol.find_epochs(Part::memory, memory(node), found);
        protocol.find_epochs(Part::disk, durable(node), found);
        protocol.find_epochs(Part::disk, published(node), found);
    }
    return found;
}

std::vector<Epoch> ProtocolInstance::epochs(const InFlightMessage& message) const {
    std::vector<Epoch> found;
    if (protocol.has().epochs) {
        protocol.find_epochs(Part::message, const_cast<void*>(message.message.get()), found);
    }
    return found;
}

void ProtocolInstance::raise_epochs(LocalState& node, Epoch by) const {
    protocol.raise_epochs(Part::disk, disk(node), by);
    protocol.raise_epochs(Part::memory, memory(node), by);
    protocol.raise_epochs(Part::disk, durable(node), by);
    protocol.raise_epochs(Part::disk, published(node), by);
}

void ProtocolInstance::raise_epochs(InFlightMessage& message, Epoch by) const {
    protocol.raise_epochs(Part::message, message.message.get(), by);
}

std::uint64_t ProtocolInstance::hash(const LocalState& node) const {
    const ValueType& disks = protocol.disk_type();
    std::uint64_t h = golden_gamma;
    hash_word(h, node.node);
    disks.hash(h, disk(node));
    protocol.memory_type().hash(h, memory(node));
    for (const void* copy : {durable(node), published(node)}) {
        std::uint64_t of_copy = 0;
        if (!disks.equal(copy, disk(node))) {
            of_copy = golden_gamma;
            disks.hash(of_copy, copy);
        }
        hash_word(h, of_copy);
    }
    hash_word(h, node.armed);
    hash_word(h, (node.up ? 1U : 0U) + (node.paused ? 2U : 0U) + (node.started ? 0U : 4U));
    if (node.ticks != 0) {
        hash_word(h, node.ticks);
    }
    for (const NodeId owner : node.owners) {
        hash_word(h, owner);
    }
    return h;
}

std::uint64_t ProtocolInstance::hash(const InFlightMessage& message) const {
    std::uint64_t h = ~golden_gamma;
    hash_word(h, message.from);
    hash_word(h, message.to);
    protocol.message_type().hash(h, message.message.get());
    for (const NodeId owner : message.owners) {
        hash_word(h, owner);
    }
    return h;
}

ProtocolInstance::Context::Context(const ProtocolInstance& instance, const LocalState& node) {
    instance.protocol.make_context(at_, instance.options_of(node.node),
                                   {node.node,
                                    instance.members,
                                    instance.actors,
                                    instance.initial_leader,
                                    instance.clock(node),
                                    {}});
}

View ProtocolInstance::view(const LocalState& node) const {
    if (!node.up) {
        return {Role::down, no_node, 0};
    }
    const Context context(*this, node);
    View view = protocol.view(node.cell.get(), *context);
    if (node.paused) {
        view.role = Role::paused;
    }
    return view;
}

}  // namespace electionlab::check
