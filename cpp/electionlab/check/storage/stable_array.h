// An append-only array whose entries never move, so that other threads can read it while it grows.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/inlining.h"

namespace electionlab::check {

/// An append-only array whose entries never move in memory. Only one thread at a time may call
/// `add`. Once `add` has returned an index, any thread may read the entry at that index.
template <class T>
class StableArray {
 public:
    StableArray() = default;
    StableArray(const StableArray&) = delete;
    StableArray& operator=(const StableArray&) = delete;
    ~StableArray() {
        for (auto& block : blocks_) {
            delete[] block.load(std::memory_order_relaxed);
        }
    }

    /// Appends an entry and returns its index.
    std::uint32_t add(T value) {
        const std::uint32_t id = size_.load(std::memory_order_relaxed);
        EL_ASSERT(id < 0xffff'ffffU - first);
        const Place place = place_of(id);
        auto& block = blocks_[place.block];
        if (block.load(std::memory_order_relaxed) == nullptr) {
            block.store(new T[std::size_t{first} << place.block], std::memory_order_release);
        }
        block.load(std::memory_order_relaxed)[place.offset] = std::move(value);
        size_.store(id + 1, std::memory_order_release);
        return id;
    }
    EL_HOT const T& operator[](std::uint32_t id) const {
        const Place place = place_of(id);
        return blocks_[place.block].load(std::memory_order_acquire)[place.offset];
    }
    [[nodiscard]] T& at(std::uint32_t id) {
        const Place place = place_of(id);
        return blocks_[place.block].load(std::memory_order_acquire)[place.offset];
    }
    [[nodiscard]] std::uint32_t size() const { return size_.load(std::memory_order_acquire); }

 private:
    struct Place {
        std::uint32_t block;
        std::uint32_t offset;
    };
    // The number of entries in the first block. Each later block is twice as large as the one
    // before.
    static constexpr std::uint32_t first = 256;

    EL_HOT static Place place_of(std::uint32_t id) {
        const std::uint32_t n = id + first;
        // `| first` tells the compiler that the argument of `bit_width` is never 0, so the compiler
        // can omit its test for 0. The result stays the same, because `n` is at least `first`.
        const auto top = static_cast<std::uint32_t>(std::bit_width(n | first)) - 1;
        return {top - 8, n - (1U << top)};
    }

    std::array<std::atomic<T*>, 24> blocks_{};
    std::atomic<std::uint32_t> size_{0};
};

}  // namespace electionlab::check
