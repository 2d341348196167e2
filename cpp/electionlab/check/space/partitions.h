// Lists and numbers the possible network partitions, and records which links each partition cuts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "electionlab/check/space/budget.h"
#include "electionlab/core/ids.h"

namespace electionlab::check {

class Partitions {
 public:
    using Groups = std::vector<std::vector<NodeId>>;

    /// Lists the partitions in `budget.partition_family`. If that list is empty, every split into
    /// two groups is used instead. Throws `InvalidArgument` if there are too many partitions.
    Partitions(const FaultBudget& budget, NodeId actors);

    [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(all_.size()); }
    [[nodiscard]] bool cuts(std::uint32_t number, NodeId from, NodeId to) const {
        return (all_[number].cut[from - 1] >> (to - 1) & 1) != 0;
    }
    [[nodiscard]] const Groups& groups(std::uint32_t number) const { return all_[number].groups; }
    /// Whether only messages from the first group to the second are cut.
    [[nodiscard]] bool is_one_way(std::uint32_t number) const { return all_[number].one_way; }
    /// Formats a partition as "1 2 | 3", or as "1 2 -/-> 3" if it is one-way.
    [[nodiscard]] std::string text(std::uint32_t number, const NodeLabels& labels) const;

 private:
    struct Partition {
        Groups groups;
        bool one_way = false;
        // One bit mask for each sender. A set bit marks a receiver that the sender cannot reach.
        std::vector<std::uint64_t> cut;
    };
    void add(const Groups& groups, bool one_way);

    NodeId actors_;
    std::vector<Partition> all_;
};

}  // namespace electionlab::check
