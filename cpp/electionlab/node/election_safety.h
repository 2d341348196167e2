// Election safety means that there is at most one leader per epoch, or at most one leader at a
// time. The simulator and the model checker test it in the same way for every protocol, using only
// each node's role and epoch.
#pragma once

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/core/fields.h"
#include "electionlab/core/ids.h"
#include "electionlab/node/view.h"

namespace electionlab {

inline constexpr std::string_view one_leader_per_epoch = "one_leader_per_epoch";
inline constexpr std::string_view one_leader_at_a_time = "one_leader_at_a_time";

/// Looks for a leader other than `node`. Returns the highest id among such leaders, or `no_node` if
/// there is none.
constexpr NodeId other_leader(std::span<const View> views, NodeId node) {
    for (auto i = static_cast<NodeId>(views.size()); i > 0; --i) {
        if (i != node && views[i - 1].leads()) {
            return i;
        }
    }
    return no_node;
}

/// Records which node has led each epoch. The check "at most one leader per epoch" needs this
/// history, because two nodes may lead the same epoch at different times.
struct EpochLeaders {
    struct Entry {
        Epoch epoch = 0;
        NodeId leader = no_node;
        EL_FIELDS(Entry, epoch, leader)
    };
    std::vector<Entry> entries;  ///< sorted by epoch

    EL_FIELDS(EpochLeaders, entries)

    /// Records that `node` leads in `epoch`. If a different node has already led that epoch,
    /// returns that node's id. Otherwise returns `no_node`.
    NodeId claim(Epoch epoch, NodeId node) {
        const auto place =
            std::lower_bound(entries.begin(), entries.end(), epoch,
                             [](const Entry& e, Epoch wanted) { return e.epoch < wanted; });
        if (place == entries.end() || place->epoch != epoch) {
            entries.insert(place, {epoch, node});
            return no_node;
        }
        return place->leader == node ? no_node : place->leader;
    }
    void clear() { entries.clear(); }
};

}  // namespace electionlab
