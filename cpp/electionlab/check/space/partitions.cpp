#include "electionlab/check/space/partitions.h"

#include <utility>

#include "electionlab/check/space/budget_used.h"
#include "electionlab/core/errors.h"

namespace electionlab::check {
namespace {

std::vector<Partitions::Groups> splits_in_two(NodeId actors) {
    std::vector<Partitions::Groups> all;
    for (std::uint64_t side = 1; side < (std::uint64_t{1} << (actors - 1)); ++side) {
        Partitions::Groups groups(2);
        for (NodeId node = 1; node <= actors; ++node) {
            // Always put the highest-numbered node in the first group. Otherwise each split would
            // be listed twice, with its two groups swapped.
            groups[node < actors ? side >> (node - 1) & 1 : 0].push_back(node);
        }
        all.push_back(std::move(groups));
    }
    return all;
}

}  // namespace

Partitions::Partitions(const FaultBudget& budget, NodeId actors) : actors_(actors) {
    if (budget.partitions == 0 && !budget.cut_from_start) {
        return;
    }
    const auto& given = budget.partition_family;
    for (const Groups& groups : given.empty() ? splits_in_two(actors) : given) {
        add(groups, false);
        if (budget.one_way && groups.size() == 2) {
            add(groups, true);
            add({groups[1], groups[0]}, true);
        }
    }
    if (all_.size() > BudgetUsed::max_partitions) {
        invalid("partitions", std::to_string(all_.size()) + " of them",
                "must be at most " + std::to_string(BudgetUsed::max_partitions) + "; give fewer");
    }
}

void Partitions::add(const Groups& groups, bool one_way) {
    Partition partition{groups, one_way, std::vector<std::uint64_t>(actors_, 0)};
    for (std::size_t a = 0; a < groups.size(); ++a) {
        for (std::size_t b = 0; b < groups.size(); ++b) {
            if (a == b || (one_way && a > b)) {
                continue;
            }
            for (const NodeId from : groups[a]) {
                for (const NodeId to : groups[b]) {
                    partition.cut[from - 1] |= std::uint64_t{1} << (to - 1);
                }
            }
        }
    }
    all_.push_back(std::move(partition));
}

std::string Partitions::text(std::uint32_t number, const NodeLabels& labels) const {
    std::string text;
    for (const std::vector<NodeId>& group : groups(number)) {
        text += text.empty() ? "" : is_one_way(number) ? " -/-> " : " | ";
        for (std::size_t i = 0; i < group.size(); ++i) {
            text += i == 0 ? "" : " ";
            text += labels.text(group[i]);
        }
    }
    return text;
}

}  // namespace electionlab::check
