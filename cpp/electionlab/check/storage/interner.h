// An interning table, which stores each distinct value once and identifies it by a number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "electionlab/check/storage/stable_array.h"

namespace electionlab::check {

/// A table that stores each distinct value once and gives it a number. Only one thread at a time
/// may call `find` or `add`. Any thread may read a stored value if it knows the value's number.
template <class T>
class Interner {
 public:
    /// Returns the number of the stored value that equals `value`, if any. Equal values must have
    /// equal hashes.
    [[nodiscard]] std::optional<std::uint32_t> find(std::uint64_t hash, const T& value) const {
        for (std::size_t i = hash & mask(); table_[i].number != free; i = (i + 1) & mask()) {
            if (table_[i].hash == hash && values_[table_[i].number] == value) {
                return table_[i].number;
            }
        }
        return std::nullopt;
    }
    /// Stores a value that is not in the table yet, and returns its number.
    std::uint32_t add(std::uint64_t hash, const T& value) {
        const std::uint32_t number = values_.add(value);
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
    [[nodiscard]] const T& operator[](std::uint32_t number) const { return values_[number]; }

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

    StableArray<T> values_;
    std::vector<Entry> table_ = std::vector<Entry>(256);
};

}  // namespace electionlab::check
