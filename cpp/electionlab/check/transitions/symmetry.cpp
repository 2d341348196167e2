#include "electionlab/check/transitions/symmetry.h"

namespace electionlab::check {
namespace {

using Part = AnyProtocol::Part;

NodeId name_of(NodeId node, std::span<const NodeId> names) {
    return node == no_node ? no_node : names[node - 1];
}

void rename(std::vector<NodeId>& owners, std::span<const NodeId> names) {
    for (NodeId& node : owners) {
        node = name_of(node, names);
    }
}

}  // namespace

LocalState permuted(const ProtocolInstance& instance, LocalState node,
                    std::span<const NodeId> names) {
    node.node = names[node.node - 1];
    for (void* disk : {instance.disk(node), instance.durable(node), instance.published(node)}) {
        instance.protocol.rename(Part::disk, disk, names);
    }
    instance.protocol.rename(Part::memory, instance.memory(node), names);
    rename(node.owners, names);
    // Some timers belong to a peer. Move them to the peer's new id if they are armed. The
    // protocol's `rename` does not do this, because timers are stored outside the protocol's state.
    std::uint64_t armed = 0;
    for (std::size_t slot = 0; slot < instance.timers.per_node(); ++slot) {
        if ((node.armed >> slot & 1) != 0) {
            const auto place = instance.timers.place(slot);
            armed |= std::uint64_t{1}
                     << instance.timers.slot_in_node(place.timer, name_of(place.about, names));
        }
    }
    node.armed = armed;
    return node;
}

InFlightMessage permuted(const ProtocolInstance& instance, InFlightMessage message,
                         std::span<const NodeId> names) {
    message.from = names[message.from - 1];
    message.to = names[message.to - 1];
    instance.protocol.rename(Part::message, message.message.get(), names);
    rename(message.owners, names);
    return message;
}

}  // namespace electionlab::check
