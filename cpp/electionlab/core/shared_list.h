// A copy-on-write list, whose copies share their storage until one of them is modified. States and
// messages keep their large parts in such lists, because they are copied and compared at every
// event.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "electionlab/core/fields.h"

namespace electionlab {

template <class T>
class SharedList {
 public:
    using value_type = T;

    SharedList() = default;
    SharedList(std::vector<T> items) : items_(std::make_shared<std::vector<T>>(std::move(items))) {}

    [[nodiscard]] std::span<const T> all() const {
        return items_ == nullptr ? std::span<const T>() : std::span<const T>(*items_);
    }
    [[nodiscard]] std::size_t size() const { return all().size(); }
    [[nodiscard]] bool empty() const { return all().empty(); }
    [[nodiscard]] auto begin() const { return all().begin(); }
    [[nodiscard]] auto end() const { return all().end(); }
    [[nodiscard]] const T& operator[](std::size_t i) const { return all()[i]; }

    /// Returns the items for modification. If another list shares the items, they are copied first.
    [[nodiscard]] std::vector<T>& own() {
        if (items_ == nullptr || items_.use_count() != 1) {
            items_ = std::make_shared<std::vector<T>>(begin(), end());
        }
        // This list is now the only owner of the items, but another thread may have shared and read
        // them until a moment ago. The fence ensures that the other thread's reads happen before
        // the caller's writes.
        std::atomic_thread_fence(std::memory_order_acquire);
        return *items_;
    }

    /// Whether both lists use the same storage, which proves that they are equal.
    [[nodiscard]] bool shares_with(const SharedList& other) const { return items_ == other.items_; }
    friend bool operator==(const SharedList& a, const SharedList& b) {
        return a.shares_with(b) ||
               (a.size() == b.size() && std::equal(a.begin(), a.end(), b.begin()));
    }
    friend void from_value(const Value& value, SharedList& list) {
        std::vector<T> items;
        electionlab::from_value(value, items);
        list = std::move(items);
    }

 private:
    std::shared_ptr<std::vector<T>> items_;
};

namespace detail {
template <class T>
inline constexpr bool is_list<SharedList<T>> = true;
}  // namespace detail

/// Caches the latest result of a function that takes a `SharedList`. The result is reused for the
/// same list, or for an unmodified copy of that list.
template <class T, class Result>
class ListCache {
 public:
    template <class Make>
    const Result& of(const SharedList<T>& list, const Make& make) {
        if (!is_cached_ || !list.shares_with(list_)) {
            result_ = make(list);
            // The cache recognises a list by the address of its storage. Keep a copy of the list,
            // so that the storage stays allocated and no other list can get the same address.
            list_ = list;
            is_cached_ = true;
        }
        return result_;
    }

 private:
    SharedList<T> list_;
    Result result_{};
    bool is_cached_ = false;
};

}  // namespace electionlab
