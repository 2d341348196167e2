// Things that are kept once and have numbers: an equal one that comes later gets the same number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "electionlab/check/storage/stable_array.h"

namespace electionlab::check {

/// One thread at a time may look for things and add some; any may read those whose numbers it has.
template <class T>
class Collection {
 public:
    /// The number of an equal thing; `hash` must be equal for equal things.
    [[nodiscard]] std::optional<std::uint32_t> find(std::uint64_t hash, const T& thing) const {
        for (std::size_t i = hash & mask(); table_[i].number != free; i = (i + 1) & mask()) {
            if (table_[i].hash == hash && things_[table_[i].number] == thing) {
                return table_[i].number;
            }
        }
        return std::nullopt;
    }
    /// The number of a thing that is not there yet.
    std::uint32_t add(std::uint64_t hash, const T& thing) {
        const std::uint32_t number = things_.add(thing);
        if (std::size_t{number} * 2 >= table_.size()) {
            const std::vector<Entry> old = std::move(table_);
            table_.assign(old.size() * 2, {});
            for (const Entry& entry : old) {
                if (entry.number != free) {
                    insert(entry);
                }
            }
        }
        insert({hash, number});
        return number;
    }
    [[nodiscard]] const T& operator[](std::uint32_t number) const { return things_[number]; }

 private:
    static constexpr std::uint32_t free = ~std::uint32_t{0};
    struct Entry {
        std::uint64_t hash = 0;
        std::uint32_t number = free;
    };

    [[nodiscard]] std::size_t mask() const { return table_.size() - 1; }
    void insert(const Entry& entry) {
        std::size_t i = entry.hash & mask();
        while (table_[i].number != free) {
            i = (i + 1) & mask();
        }
        table_[i] = entry;
    }

    StableArray<T> things_;
    std::vector<Entry> table_ = std::vector<Entry>(256);
};

}  // namespace electionlab::check
