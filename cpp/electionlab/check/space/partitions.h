// Which partitions there may be, by number, and what each cuts.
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

    /// Those of the budget; every split in two if it names none. `InvalidArgument`: too many.
    Partitions(const Budget& budget, NodeId actors);

    [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(all_.size()); }
    [[nodiscard]] bool cuts(std::uint32_t number, NodeId from, NodeId to) const {
        return (all_[number].cut[from - 1] >> (to - 1) & 1) != 0;
    }
    [[nodiscard]] const Groups& groups(std::uint32_t number) const { return all_[number].groups; }
    /// Whether only messages from the first group to the second are cut.
    [[nodiscard]] bool is_one_way(std::uint32_t number) const { return all_[number].one_way; }
    /// "1 2 | 3", or "1 2 -/-> 3".
    [[nodiscard]] std::string text(std::uint32_t number) const;

 private:
    struct Partition {
        Groups groups;
        bool one_way = false;
        std::vector<std::uint64_t> cut;  // of each sender: a bit for each receiver
    };
    void add(const Groups& groups, bool one_way);

    NodeId actors_;
    std::vector<Partition> all_;
};

}  // namespace electionlab::check
