// A bit set of nodes, for example the nodes whose votes a candidate has received.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>

#include "electionlab/core/errors.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/inlining.h"

namespace electionlab {

/// A set of node ids from 1 to `MaxNodes`. It is trivially copyable, and `for_each` visits the ids
/// in ascending order.
template <std::size_t MaxNodes>
class NodeSet {
 public:
    static constexpr std::size_t capacity = MaxNodes;

    /// Throws `InvalidArgument` unless the node is from 1 to `MaxNodes`.
    constexpr void insert(NodeId node) {
        if (!fits(node)) [[unlikely]] {
            refuse(node);
        }
        words_[word(node)] |= bit(node);
    }
    constexpr void erase(NodeId node) {
        if (fits(node)) {
            words_[word(node)] &= ~bit(node);
        }
    }
    constexpr void clear() { words_.fill(0); }
    [[nodiscard]] constexpr bool contains(NodeId node) const {
        return fits(node) && (words_[word(node)] & bit(node)) != 0;
    }
    [[nodiscard]] constexpr std::size_t size() const {
        std::size_t count = 0;
        for (const std::uint64_t w : words_) {
            count += static_cast<std::size_t>(std::popcount(w));
        }
        return count;
    }
    template <class Visitor>
    constexpr void for_each(Visitor&& visit) const {
        for (std::size_t i = 0; i < words_.size(); ++i) {
            for (std::uint64_t w = words_[i]; w != 0; w &= w - 1) {
                visit(static_cast<NodeId>(i * 64 + static_cast<std::size_t>(std::countr_zero(w)) +
                                          1));
            }
        }
    }
    [[nodiscard]] constexpr const auto& words() const { return words_; }

    friend constexpr bool operator==(const NodeSet&, const NodeSet&) = default;

 private:
    static constexpr bool fits(NodeId node) { return node - 1 < MaxNodes; }
    [[noreturn]] EL_SMALL static void refuse(NodeId node) {
        const std::string most = std::to_string(MaxNodes);
        invalid("node", std::to_string(node),
                "a NodeSet<" + most + "> holds only the nodes 1 to " + most);
    }
    static constexpr std::size_t word(NodeId node) { return (node - 1) / 64; }
    static constexpr std::uint64_t bit(NodeId node) {
        return std::uint64_t{1} << ((node - 1) % 64);
    }

    std::array<std::uint64_t, (MaxNodes + 63) / 64> words_{};
};

template <class T>
inline constexpr bool is_node_set = false;
template <std::size_t MaxNodes>
inline constexpr bool is_node_set<NodeSet<MaxNodes>> = true;

}  // namespace electionlab
