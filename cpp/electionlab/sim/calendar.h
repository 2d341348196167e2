// A calendar queue (Brown 1988), used as the event queue when many events are pending.
//
// Time is divided into buckets of equal length, called days. Each event is represented by a key.
// The keys of the current day are in a heap. The following days form a ring buffer, with one
// unsorted list of keys per day. Keys that are too far in the future for the ring are in an
// overflow heap. The length of a day adapts to the observed rate of events.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <span>
#include <vector>

#include "electionlab/core/inlining.h"
#include "electionlab/sim/key_heap.h"

namespace electionlab {

class Calendar {
 public:
    /// Builds the queue from at least two keys.
    explicit Calendar(std::span<const QueueKey> keys) {
        for (const QueueKey& key : keys) {
            near_.push(key);
        }
        rebuild_from_keys();
    }

    [[nodiscard]] std::size_t size() const { return near_.size() + in_ring_ + far_.size(); }
    [[nodiscard]] bool empty() const { return near_.empty(); }
    [[nodiscard]] const QueueKey& top() const { return near_.top(); }

    EL_HOT void push(QueueKey key) {
        if (near_.empty()) {
            today_ = std::max(today_, key.at >> day_bits_);
        }
        place(key);
    }

    EL_HOT void pop() {
        near_.pop();
        if (near_.empty()) {
            advance_day();
        }
        // Periodically adapt the time span of the calendar's buckets to the observed rate of
        // events.
        if (++popped_ + skipped_ >= retune_after_ && !near_.empty()) {
            retune();
        }
    }

    EL_COLD bool remove(EventId event) {
        const bool found = near_.remove(event) || remove_later(event);
        if (near_.empty()) {
            advance_day();
        }
        return found;
    }

    template <class Visit>
    void for_each(const Visit& visit) const {
        for (const KeyHeap* heap : {&near_, &far_}) {
            for (const QueueKey& key : heap->keys()) {
                visit(key);
            }
        }
        for_each_marked([&](std::size_t day) {
            for (EventId event = heads_[day]; event != no_event; event = links_[event].next) {
                visit(links_[event].key);
            }
        });
    }

    void clear() {
        for_each_marked([&](std::size_t day) {
            heads_[day] = no_event;
            mark(static_cast<std::int64_t>(day), false);
        });
        near_.clear();
        far_.clear();
        in_ring_ = 0;
        today_ = 0;
        reset_statistics(0, 0);
    }

 private:
    static constexpr std::size_t min_days = 256;

    struct Link {
        QueueKey key;
        EventId next = no_event;
    };

    [[nodiscard]] std::int64_t days() const { return static_cast<std::int64_t>(heads_.size()); }
    [[nodiscard]] std::size_t bucket_of(std::int64_t day) const {
        return static_cast<std::size_t>(day) & (heads_.size() - 1);
    }

    static int bits_for(std::int64_t gap) {
        return static_cast<int>(std::bit_width(static_cast<std::uint64_t>(gap)));
    }

    EL_HOT void place(QueueKey key) {
        const std::int64_t day = key.at >> day_bits_;
        if (day <= today_) {
            near_.push(key);
        } else if (day - today_ < days()) {
            put(day, key);
        } else {
            put_far(key);
        }
    }
    EL_HOT void put(std::int64_t day, QueueKey key) {
        const EventId event = key.event();
        if (event >= links_.size()) {
            grow_links(event);
        }
        EventId& first = heads_[bucket_of(day)];
        links_[event] = {key, first};
        first = event;
        mark(day, true);
        ++in_ring_;
    }
    // Adds a key to the overflow heap, because its time lies beyond the last bucket of the ring. A
    // large overflow heap shows that the ring covers too little time, so the ring is then rebuilt.
    EL_COLD void put_far(QueueKey key) {
        far_.push(key);
        if (far_.size() > heads_.size()) {
            rebuild_from_keys();
        }
    }

    // Advances to the next non-empty bucket ("day"), if there is one, and moves its keys into the
    // heap `near_`.
    EL_COLD void advance_day() {
        if (in_ring_ + far_.size() == 0) {
            return;
        }
        today_ = in_ring_ > 0 ? next_day() : far_.top().at >> day_bits_;
        while (!far_.empty() && (far_.top().at >> day_bits_) - today_ < days()) {
            const QueueKey key = far_.top();
            far_.pop();
            place(key);
        }
        EventId& first = heads_[bucket_of(today_)];
        for (EventId event = first; event != no_event; event = links_[event].next) {
            near_.push(links_[event].key);
            --in_ring_;
        }
        first = no_event;
        mark(today_, false);
        ++days_advanced_;
        max_size_ = std::max(max_size_, size());
    }

    bool remove_later(EventId event) {
        if (event < links_.size()) {
            const std::int64_t day = links_[event].key.at >> day_bits_;
            for (EventId* at = &heads_[bucket_of(day)]; *at != no_event; at = &links_[*at].next) {
                if (*at == event) {
                    *at = links_[event].next;
                    mark(day, heads_[bucket_of(day)] != no_event);
                    --in_ring_;
                    return true;
                }
            }
        }
        return far_.remove(event);
    }

    EL_COLD void grow_links(EventId event) {
        links_.resize(std::max<std::size_t>(std::bit_ceil(std::size_t{event} + 1), 128));
    }

    // Updates the bitmap of non-empty buckets ("days"), which lets `next_day` skip 64 empty buckets
    // at a time.
    EL_HOT void mark(std::int64_t day, bool has_keys) {
        const std::uint64_t bit = std::uint64_t{1} << (bucket_of(day) % 64);
        std::uint64_t& word = marks_[bucket_of(day) / 64];
        word = has_keys ? word | bit : word & ~bit;
    }
    template <class Visit>
    void for_each_marked(const Visit& visit) const {
        for (std::size_t word = 0; in_ring_ > 0 && word < marks_.size(); ++word) {
            for (std::uint64_t bits = marks_[word]; bits != 0; bits &= bits - 1) {
                visit(word * 64 + static_cast<std::size_t>(std::countr_zero(bits)));
            }
        }
    }
    EL_HOT std::int64_t next_day() {
        const std::size_t from = bucket_of(today_ + 1);
        std::size_t word = from / 64;
        std::uint64_t bits = marks_[word] & (~std::uint64_t{0} << (from % 64));
        while (bits == 0) {
            word = (word + 1) & (marks_.size() - 1);
            bits = marks_[word];
            ++skipped_;
        }
        const std::size_t found = word * 64 + static_cast<std::size_t>(std::countr_zero(bits));
        return today_ + 1 + static_cast<std::int64_t>((found - from) & (heads_.size() - 1));
    }

    // Adapts the calendar to the observed events. It sets the length of a bucket ("day") to the
    // mean time between events, or to a quarter of the mean if events come in bursts. The ring gets
    // four buckets per queued key. These factors come from experiments, and their exact values
    // matter little.
    EL_COLD void retune() {
        const std::size_t queued = std::max(max_size_, size());
        const std::int64_t gap = (near_.top().at - tuned_at_) / popped_;
        int bits = day_bits_;
        if (gap > 0) {
            const int gap_bits = bits_for(gap);
            const std::int64_t in_a_day = popped_ / std::max<std::int64_t>(days_advanced_, 1);
            const bool bursts = in_a_day << std::clamp(gap_bits - day_bits_, 0, 20) >= 6;
            bits = std::max(bursts ? gap_bits - 2 : gap_bits, 0);
        }
        if (std::abs(bits - day_bits_) < 2 && heads_.size() >= 2 * queued &&
            heads_.size() <= 16 * std::max(queued, min_days / 4)) {
            return reset_statistics(near_.top().at, queued);
        }
        rebuild(bits, queued, all_keys());
    }

    // Rebuilds the ring of buckets when the event rate has not been measured. The bucket length
    // depends on the mean gap between events. This function estimates the gap from the earlier half
    // of the queued keys.
    EL_COLD void rebuild_from_keys() {
        std::vector<QueueKey> keys = all_keys();
        const auto middle = keys.begin() + static_cast<std::ptrdiff_t>(keys.size() / 2);
        std::nth_element(keys.begin(), middle, keys.end(),
                         [](const QueueKey& a, const QueueKey& b) { return a.before(b); });
        const std::int64_t gap = (middle->at - near_.top().at) / (middle - keys.begin());
        rebuild(gap > 0 ? bits_for(gap) : 14, keys.size(), keys);
    }

    [[nodiscard]] std::vector<QueueKey> all_keys() const {
        std::vector<QueueKey> keys;
        keys.reserve(size());
        for_each([&](const QueueKey& key) { keys.push_back(key); });
        return keys;
    }

    void rebuild(int day_bits, std::size_t capacity, const std::vector<QueueKey>& keys) {
        const std::int64_t first = near_.top().at;
        heads_.assign(std::bit_ceil(std::max(4 * capacity, min_days)), no_event);
        marks_.assign(heads_.size() / 64, 0);
        near_.clear();
        far_.clear();
        in_ring_ = 0;
        day_bits_ = day_bits;
        today_ = first >> day_bits;
        for (const QueueKey& key : keys) {
            place(key);
        }
        reset_statistics(first, capacity);
    }
    void reset_statistics(std::int64_t now, std::size_t keys) {
        tuned_at_ = now;
        popped_ = skipped_ = days_advanced_ = 0;
        max_size_ = 0;
        retune_after_ = static_cast<std::int64_t>(1024 + 4 * keys);
    }

    // The keys of the current bucket. The earliest key of the whole queue is always among them.
    KeyHeap near_;
    // Each bucket is a linked list of keys. This array stores the elements of all those lists,
    // indexed by `QueueKey::event()`.
    std::vector<Link> links_;
    // The head of each bucket's linked list, as an index into `links_`.
    std::vector<EventId> heads_;
    std::vector<std::uint64_t> marks_;  // one bit per bucket, set if the bucket has keys
    // The overflow heap, which holds the keys that are later than the last bucket of the ring.
    KeyHeap far_;
    std::int64_t today_ = 0;
    int day_bits_ = 0;  // a bucket ("day") lasts 2^day_bits_ ns
    std::size_t in_ring_ = 0;
    // Statistics since the last tuning, which `retune` uses to choose the bucket length. `popped_`
    // is the number of keys removed. `days_advanced_` is the number of buckets visited. `skipped_`
    // is the number of empty words skipped in the bitmap `marks_`.
    std::int64_t tuned_at_ = 0, popped_ = 0, days_advanced_ = 0, skipped_ = 0, retune_after_ = 0;
    std::size_t max_size_ = 0;
};

}  // namespace electionlab
