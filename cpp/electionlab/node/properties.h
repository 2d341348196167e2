// A protocol's safety conditions, which both the simulator and the checker test. An invariant
// relates one node's state before and after an event. A property is about all nodes at one moment.
// Election safety is the same for all protocols, and is in election_safety.h.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/node/state.h"
#include "electionlab/node/view.h"

namespace electionlab {

/// The part of a node that other nodes can observe. It consists of the node's view (role, leader
/// and epoch) and the disk state that its messages may depend on.
template <class P>
struct Observable {
    const typename P::Disk& disk;
    const View& view;
};

/// An invariant of one node across one event, including crashes and restarts. It must hold when
/// `before` equals `after`, because the engine skips the check if nothing has changed.
template <class P>
struct Invariant {
    std::string_view name;
    bool (*holds)(const Observable<P>& before, const Observable<P>& after);
};

/// Describes the changes since all properties last held, so that a check can skip unchanged nodes.
struct Change {
    /// The only node whose handler has run, or `no_node` if anything may have changed.
    NodeId node = no_node;
    /// Whether that node's disk or view may have changed. If false, only its memory has changed.
    bool observable = true;
};

/// Gives access to the type-erased states of all nodes, including services. It does not own the
/// states.
class AllStates {
 public:
    /// Uses states that are stored in one array. `first` points to node 1's state, and consecutive
    /// states are `stride` bytes apart.
    AllStates(const void* first, std::size_t stride, Change change = {})
        : first_(static_cast<const std::byte*>(first)), stride_(stride), change_(change) {}
    explicit AllStates(const void* const* each) : each_(each) {}

    [[nodiscard]] const void* of(NodeId node) const {
        return each_ != nullptr ? static_cast<const std::byte*>(each_[node - 1]) + offset_
                                : first_ + stride_ * (node - 1);
    }
    /// For a protocol that wraps another one, returns the states of the inner protocol. Each inner
    /// state begins `offset` bytes into the outer state.
    [[nodiscard]] AllStates inner(std::size_t offset) const {
        AllStates states = *this;
        if (each_ != nullptr) {
            states.offset_ += offset;
        } else {
            states.first_ += offset;
        }
        return states;
    }
    [[nodiscard]] const Change& change() const { return change_; }

 private:
    const void* const* each_ = nullptr;
    // A byte offset that is added to each pointer in `each_`.
    std::size_t offset_ = 0;
    const std::byte* first_ = nullptr;
    std::size_t stride_ = 0;
    Change change_;
};

/// The state and the `View` of every member and service at one moment, as a property check sees
/// them. This class does not own the data.
///
/// A node that is down has the role `down`, an empty memory, and the disk that it will restart
/// with.
///
/// A simulation checks properties after every event. To stay fast in a large cluster, a property
/// should use `every_member`, `changed` and `observable_changed` to examine only the nodes that
/// have changed.
template <class P>
class AllNodes {
 public:
    AllNodes(const typename P::Options& options, const AllStates& states,
             std::span<const View> views, NodeId members)
        : options_(&options), states_(states), views_(views), members_(members) {}

    [[nodiscard]] const typename P::Options& options() const { return *options_; }
    [[nodiscard]] NodeId members() const { return members_; }
    /// The number of members plus services.
    [[nodiscard]] NodeId actors() const { return static_cast<NodeId>(views_.size()); }
    [[nodiscard]] const State<P>& state(NodeId node) const {
        return *static_cast<const State<P>*>(states_.of(node));
    }
    [[nodiscard]] const View& view(NodeId node) const { return views_[node - 1]; }
    /// The views of all actors, starting with node 1.
    [[nodiscard]] std::span<const View> views() const { return views_; }

    /// Whether a node's state or view may have changed since the last check at which all properties
    /// held.
    [[nodiscard]] bool changed(NodeId node) const {
        return states_.change().node == no_node || states_.change().node == node;
    }
    /// Whether a node's disk or view may have changed. This relies on handlers calling `persist`
    /// whenever they change the disk.
    [[nodiscard]] bool observable_changed(NodeId node) const {
        return changed(node) && states_.change().observable;
    }
    /// Whether any node's disk or view may have changed.
    [[nodiscard]] bool observable_changed() const { return states_.change().observable; }
    /// Whether `holds(node)` is true for every member. To save time, members that have not changed
    /// since the last successful check are skipped. `holds` may therefore depend only on that
    /// node's state and view, and on the disk of `service` if one is given. It may also compare the
    /// node with other nodes, if the comparison is symmetric.
    template <class Holds>
    [[nodiscard]] bool every_member(const Holds& holds, NodeId service = no_node) const {
        const NodeId only = states_.change().node;
        if (only != no_node && !(only == service && observable_changed())) {
            return only > members_ || holds(only);
        }
        for (NodeId node = 1; node <= members_; ++node) {
            if (!holds(node)) {
                return false;
            }
        }
        return true;
    }

 private:
    const typename P::Options* options_;
    AllStates states_;
    std::span<const View> views_;
    NodeId members_;
};

/// A condition on all nodes together that must hold in every reachable state.
template <class P>
struct Property {
    std::string_view name;
    bool (*holds)(const AllNodes<P>& nodes);
};

template <class P>
std::vector<Property<P>> properties_of() {
    if constexpr (requires { P::properties(); }) {
        return P::properties();
    } else {
        return {};
    }
}

}  // namespace electionlab
