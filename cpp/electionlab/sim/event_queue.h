// The priority queue of future events. It is a sorted array while it is small, and a calendar queue
// once it is large.
//
// The sorted array and the calendar queue both order events by (time, sequence number), so the
// choice between them never changes a run.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "electionlab/core/inlining.h"
#include "electionlab/sim/calendar.h"
#include "electionlab/sim/key_heap.h"

namespace electionlab {

/// A small sorted array of the event queue's keys, earliest first. Insertion scans from the back,
/// because most new events are later than the queued ones.
class SortedKeys {
 public:
    SortedKeys() = default;
    SortedKeys(const SortedKeys& other) { *this = other; }
    // Copies the keys, and keeps the offsets that they have in `other`. The offsets matter even for
    // an empty array, because `close` marks an array as unused by moving `begin_` and `end_` to the
    // end of the storage.
    SortedKeys& operator=(const SortedKeys& other) {
        begin_ = keys_ + (other.begin_ - other.keys_);
        end_ = std::copy(other.begin_, other.end_, begin_);
        return *this;
    }

    [[nodiscard]] bool empty() const { return begin_ == end_; }
    [[nodiscard]] const QueueKey& top() const { return *begin_; }
    [[nodiscard]] std::span<const QueueKey> keys() const { return {begin_, end_}; }
    void clear() { begin_ = end_ = keys_; }

    /// Whether the keys reach the end of the storage. If so, call `move_down` before the next
    /// `push`.
    [[nodiscard]] bool is_at_end() const { return end_ == limit_; }
    /// Disables the array after its keys have moved to a calendar queue. The array then appears
    /// both empty and full. `EventQueue` therefore uses the calendar queue for every pop and every
    /// push.
    void close() { begin_ = end_ = limit_; }
    void move_down() {
        end_ = std::copy(begin_, end_, keys_);
        begin_ = keys_;
    }
    EL_HOT void push(QueueKey key) {
        QueueKey* at = end_++;
        for (; at != begin_ && key.before(at[-1]); --at) {
            *at = at[-1];
        }
        *at = key;
    }
    void pop() { ++begin_; }
    /// Removes the key of `event`. Returns whether the key was
    /// found.
    EL_COLD bool remove(EventId event) {
        const auto is_it = [&](const QueueKey& key) { return key.event() == event; };
        QueueKey* const end = std::exchange(end_, std::remove_if(begin_, end_, is_it));
        return end_ != end;
    }

 private:
    QueueKey keys_[64];
    QueueKey* begin_ = keys_;
    QueueKey* end_ = keys_;
    // The end of the storage. It is kept in a field so that each push need not compute it.
    QueueKey* const limit_ = std::end(keys_);
};

class EventQueue {
 public:
    EventQueue() = default;
    EventQueue(const EventQueue& other)
        : sorted_(other.sorted_), calendar_(copy(other.calendar_)) {}
    EventQueue& operator=(const EventQueue& other) {
        if (this != &other) {
            sorted_ = other.sorted_;
            calendar_ = copy(other.calendar_);
        }
        return *this;
    }
    EventQueue(EventQueue&&) = default;
    EventQueue& operator=(EventQueue&&) = default;
    ~EventQueue() = default;

    // Test the sorted array first, because small clusters do not use the calendar queue.
    [[nodiscard]] bool empty() const {
        return sorted_.empty() && (!calendar_ || calendar_->empty());
    }
    [[nodiscard]] std::size_t size() const {
        return calendar_ ? calendar_->size() : sorted_.keys().size();
    }
    [[nodiscard]] const QueueKey& top() const {
        return sorted_.empty() ? calendar_->top() : sorted_.top();
    }

    /// Calls `visit` for every key, in no particular order.
    template <class Visit>
    void for_each(const Visit& visit) const {
        if (calendar_) {
            return calendar_->for_each(visit);
        }
        for (const QueueKey& key : sorted_.keys()) {
            visit(key);
        }
    }
    /// All keys, earliest first.
    [[nodiscard]] EL_COLD std::vector<QueueKey> keys() const {
        std::vector<QueueKey> keys;
        keys.reserve(size());
        for_each([&](const QueueKey& key) { keys.push_back(key); });
        std::sort(keys.begin(), keys.end(),
                  [](const auto& a, const auto& b) { return a.before(b); });
        return keys;
    }

    void clear() { calendar_ ? calendar_->clear() : sorted_.clear(); }

    EL_HOT void push(QueueKey key) {
        if (sorted_.is_at_end() && !calendar_) [[unlikely]] {
            make_room();
        }
        sorted_.is_at_end() ? calendar_->push(key) : sorted_.push(key);
    }
    EL_HOT void pop() { sorted_.empty() ? calendar_->pop() : sorted_.pop(); }

    /// Removes the key of `event`. This takes linear time, so it
    /// is used only for actions such as dropping a message.
    EL_COLD bool remove(EventId event) {
        return calendar_ ? calendar_->remove(event) : sorted_.remove(event);
    }

 private:
    // With more keys than this, a calendar queue is faster than the sorted array.
    static constexpr std::size_t calendar_threshold = 32;

    static std::unique_ptr<Calendar> copy(const std::unique_ptr<Calendar>& other) {
        return other ? std::make_unique<Calendar>(*other) : nullptr;
    }
    EL_COLD void make_room() {
        if (sorted_.keys().size() > calendar_threshold) {
            calendar_ = std::make_unique<Calendar>(sorted_.keys());
            sorted_.close();
        } else {
            sorted_.move_down();
        }
    }

    SortedKeys sorted_;
    // The calendar queue, or null while the queue is small. Once the calendar exists, it holds all
    // keys.
    std::unique_ptr<Calendar> calendar_;
};

}  // namespace electionlab
