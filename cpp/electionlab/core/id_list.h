// An immutable, reference-counted list of node ids. It suits messages that collect ids as they
// travel, such as the election message of the Ring algorithm.
//
// The lists take their memory from a per-thread pool, so a running ring election does not allocate.
// Lists are compared and hashed by content.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <span>
#include <utility>

#include "electionlab/core/ids.h"

namespace electionlab {

class IdList {
 public:
    IdList() = default;
    IdList(std::initializer_list<NodeId> ids) : IdList(std::span(ids.begin(), ids.size())) {}
    explicit IdList(std::span<const NodeId> ids);
    IdList(const IdList& other);
    IdList(IdList&& other) noexcept : block_(std::exchange(other.block_, nullptr)) {}
    IdList& operator=(IdList other) noexcept {
        std::swap(block_, other.block_);
        return *this;
    }
    ~IdList();

    /// Returns a copy of this list with `node` appended.
    [[nodiscard]] IdList with(NodeId node) const;

    [[nodiscard]] std::span<const NodeId> ids() const;
    [[nodiscard]] std::size_t size() const { return ids().size(); }
    [[nodiscard]] bool empty() const { return block_ == nullptr; }
    [[nodiscard]] bool contains(NodeId node) const;
    /// The first id, or `no_node` if the list is empty.
    [[nodiscard]] NodeId front() const { return empty() ? no_node : ids().front(); }
    [[nodiscard]] auto begin() const { return ids().begin(); }
    [[nodiscard]] auto end() const { return ids().end(); }

    friend bool operator==(const IdList& a, const IdList& b);

 private:
    struct Block;
    class Pool;
    static IdList make(std::span<const NodeId> ids, std::size_t size);

    Block* block_ = nullptr;
};

}  // namespace electionlab
