// What must always hold, said once and checked by whoever runs a protocol: promises of one node
// across an event, and properties of all nodes at one moment. (That no two nodes lead at once, or
// in one epoch, is asked of every protocol's views: uniqueness.h.)
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "electionlab/core/ids.h"
#include "electionlab/node/state.h"
#include "electionlab/node/view.h"

namespace electionlab {

/// A node as the outside knows it: what its messages may depend on, and its view.
template <class P>
struct Observable {
    const typename P::Disk& disk;
    const View& view;
};

/// A promise about one node across one event, crashes and restarts included. It must hold between
/// equal states, so that nothing needs checking where nothing changed.
template <class P>
struct Invariant {
    std::string_view name;
    bool (*holds)(const Observable<P>& before, const Observable<P>& after);
};

/// What may have changed since all properties held.
struct Change {
    NodeId node =
        no_node;  ///< one of its handlers ran, and nothing else happened; `no_node`: anything
    bool observable = true;  ///< its disk or its view may be another, not only its memory
};

/// The states of all actors, wherever whoever runs them keeps them.
class AllStates {
 public:
    /// `first` is node 1's state, and the others follow every `stride` bytes.
    AllStates(const void* first, std::size_t stride, Change change = {})
        : first_(static_cast<const std::byte*>(first)), stride_(stride), change_(change) {}
    explicit AllStates(const void* const* each) : each_(each) {}

    [[nodiscard]] const void* of(NodeId node) const {
        return each_ != nullptr ? static_cast<const std::byte*>(each_[node - 1]) + offset_
                                : first_ + stride_ * (node - 1);
    }
    /// The states of a wrapped protocol, which begin `offset` bytes into these.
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
    std::size_t offset_ = 0;  // added to each of them
    const std::byte* first_ = nullptr;
    std::size_t stride_ = 0;
    Change change_;
};

/// Every actor's state and view at one moment; it refers to them and keeps nothing.
///
/// A node that is down has role `down`, the disk that a restart will find, and an empty memory.
///
/// A simulation asks after every event. In a large cluster a property should therefore look only at
/// what can have broken it since it held: `every_member`, `changed` and `known_changed` tell.
template <class P>
class AllNodes {
 public:
    AllNodes(const typename P::Options& options, const AllStates& states,
             std::span<const View> views, NodeId members)
        : options_(&options), states_(states), views_(views), members_(members) {}

    [[nodiscard]] const typename P::Options& options() const { return *options_; }
    [[nodiscard]] NodeId members() const { return members_; }
    /// Members and services.
    [[nodiscard]] NodeId actors() const { return static_cast<NodeId>(views_.size()); }
    [[nodiscard]] const State<P>& state(NodeId node) const {
        return *static_cast<const State<P>*>(states_.of(node));
    }
    [[nodiscard]] const View& view(NodeId node) const { return views_[node - 1]; }
    /// Of all actors, node 1 first.
    [[nodiscard]] std::span<const View> views() const { return views_; }

    /// Whether a node's state or view may have changed since all properties held.
    [[nodiscard]] bool changed(NodeId node) const {
        return states_.change().node == no_node || states_.change().node == node;
    }
    /// The same of its disk and its view alone. A handler that changes its disk must say `persist`.
    [[nodiscard]] bool observable_changed(NodeId node) const {
        return changed(node) && states_.change().observable;
    }
    /// Whether any node's disk or view may have changed.
    [[nodiscard]] bool observable_changed() const { return states_.change().observable; }
    /// Whether `holds(node)` is true for each member, asked only of those for which that may have
    /// changed. So it must depend on this node's state and view alone, and on the disk of `service`
    /// if one is given; or on pairs of nodes, with the same answer from both sides.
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

/// Something about all nodes together that holds in every state that can be reached.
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
