// A replicated log that is cheap to copy and to compare.
//
// The engine copies a node's disk at every write and compares logs at every event, so both
// operations must be fast even for a long log. The entries therefore form an immutable linked list,
// newest first, and copies of a log share the list's links. Each link holds a 64-bit hash
// (`digest`) of all entries up to that link, so comparing two logs only compares two hashes. Each
// link also has a shortcut to an earlier link. The shortcuts span 1, 3, 7, 15, ... entries, so any
// index is reached in O(log n) steps.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <utility>
#include <vector>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"

namespace electionlab {

/// A list of log entries whose indexes start at 1. A `Log` can be a field of a node's state or of a
/// message. Such a field is displayed as a list of its entries.
template <class Entry>
class Log {
 public:
    using value_type = Entry;

    Log() = default;
    Log(std::initializer_list<Entry> entries) { append(entries); }

    [[nodiscard]] std::int64_t last_index() const { return last_ ? last_->index : 0; }
    [[nodiscard]] std::size_t size() const { return static_cast<std::size_t>(last_index()); }
    [[nodiscard]] bool empty() const { return !last_; }
    [[nodiscard]] const Entry& at(std::int64_t index) const { return link(index).entry; }
    [[nodiscard]] const Entry& back() const { return at(last_index()); }

    /// The first `count` entries, or all of them if there are fewer.
    [[nodiscard]] Log prefix(std::int64_t count) const {
        Log result;
        if (count > 0) {
            result.last_ = count < last_index() ? link(count + 1).previous : last_;
        }
        return result;
    }
    /// The entries that follow `index`.
    [[nodiscard]] std::vector<Entry> after(std::int64_t index) const {
        std::vector<Entry> entries;
        for (const Link* l = last_.get(); l != nullptr && l->index > index; l = l->previous.get()) {
            entries.push_back(l->entry);
        }
        std::reverse(entries.begin(), entries.end());
        return entries;
    }

    void push_back(Entry entry) { last_ = std::make_shared<const Link>(std::move(entry), last_); }
    void append(const std::vector<Entry>& entries) {
        for (const Entry& entry : entries) {
            push_back(entry);
        }
    }
    /// Keeps the first `count` entries.
    void truncate(std::int64_t count) { *this = prefix(count); }
    /// Calls change(entry) on every entry. The model checker uses this to permute node ids and to
    /// renumber terms.
    template <class Change>
    void rewrite(const Change& change) {
        for (Entry& entry : std::exchange(*this, {}).after(0)) {
            change(entry);
            push_back(std::move(entry));
        }
    }

    /// Whether both logs have at least `count` entries and agree on the first `count`.
    [[nodiscard]] bool starts_with(const Log& other, std::int64_t count) const {
        return count <= 0 ||
               (count <= last_index() && count <= other.last_index() &&
                (last_ == other.last_ || link(count).digest == other.link(count).digest));
    }
    [[nodiscard]] bool starts_with(const Log& other) const {
        return starts_with(other, other.last_index());
    }
    friend bool operator==(const Log& a, const Log& b) {
        return a.size() == b.size() && a.starts_with(b);
    }
    /// Returns the last index for which holds(index) is true, or 0 if there is none. The predicate
    /// must be true up to some index and false after it.
    template <class Holds>
    [[nodiscard]] std::int64_t last_where(const Holds& holds) const {
        const Link* l = last_.get();
        while (l != nullptr && !holds(l->index)) {
            l = l->shortcut != nullptr && !holds(l->shortcut->index) ? l->shortcut
                                                                     : l->previous.get();
        }
        return l != nullptr ? l->index : 0;
    }

    struct Iterator {
        const Log* log;
        std::int64_t index;
        const Entry& operator*() const { return log->at(index); }
        void operator++() { ++index; }
        bool operator==(const Iterator&) const = default;
    };
    [[nodiscard]] Iterator begin() const { return {this, 1}; }
    [[nodiscard]] Iterator end() const { return {this, last_index() + 1}; }

    friend void from_value(const Value& value, Log& log) {
        std::vector<Entry> entries;
        electionlab::from_value(value, entries);
        log = {};
        log.append(entries);
    }

 private:
    struct Link {
        Link(Entry added, std::shared_ptr<const Link> before)
            : entry(std::move(added)), previous(std::move(before)), shortcut(previous.get()) {
            if (previous) {
                index = previous->index + 1;
                digest = previous->digest;
                const Link* next = previous->shortcut;
                if (next != nullptr && next->shortcut != nullptr &&
                    previous->index - next->index == next->index - next->shortcut->index) {
                    // The two shortcuts that lead back from the previous link have the same length,
                    // so the new shortcut jumps over both. This gives shortcuts over 1, 3, 7, 15,
                    // ... entries.
                    shortcut = next->shortcut;
                }
            }
            hash_into(digest, entry);
        }
        // Frees the earlier links in a loop, because recursive destructor calls would overflow the
        // stack on a long log.
        ~Link() {
            while (previous.use_count() == 1) {
                previous = std::shared_ptr<const Link>(previous->previous);
            }
        }

        Entry entry;
        std::shared_ptr<const Link> previous;
        const Link* shortcut;
        std::int64_t index = 1;
        std::uint64_t digest = golden_gamma;
    };

    [[nodiscard]] const Link& link(std::int64_t index) const {
        EL_ASSERT(index >= 1 && index <= last_index());
        const Link* l = last_.get();
        while (l->index > index) {
            l = l->shortcut->index >= index ? l->shortcut : l->previous.get();
        }
        return *l;
    }

    std::shared_ptr<const Link> last_;
};

namespace detail {
template <class Entry>
inline constexpr bool is_list<Log<Entry>> = true;
}  // namespace detail

}  // namespace electionlab
