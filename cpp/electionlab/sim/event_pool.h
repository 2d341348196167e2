// The storage of pending events. The event queue and the inboxes hold only their ids.
#pragma once

#include <cstddef>
#include <cstdint>

#include "electionlab/core/ids.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/time.h"
#include "electionlab/node/cells.h"
#include "electionlab/sim/key_heap.h"

namespace electionlab {

/// A wakeup is the event at which a node takes the next entry from its inbox.
enum class PendingKind : std::uint8_t { start, message, timer, wakeup };

/// An event that has not been handled yet. A timer gets an entry only after it has expired, because
/// armed timers are in the `TimerTable`.
struct Pending {
    // For a message, this is the message's number. For a queued timeout, this is the sequence
    // number that the timer had when it expired. If the timer has a different number by the
    // time the timeout is handled, the timer was reset or cancelled in between.
    std::int64_t number = 0;
    Instant sent;            // when the message left its sender, or when it will leave
    std::int64_t body = -1;  // the offset of the message's fields in the trace
    NodeId from = no_node;   // the message's sender, or the peer of a per-peer timer
    NodeId to = no_node;
    std::uint32_t timer = 0;
    // The next event in the node's inbox. In an unused entry, it is the next unused entry.
    EventId next = no_event;
    // These fields are grouped into four bytes, so that a single store sets them all.
    struct Tags {
        PendingKind kind = PendingKind::message;
        // Whether the message was sent while its link was cut. Such a message is lost even if
        // the link is restored before the message would arrive.
        bool sent_into_cut = false;
        std::uint8_t copy = 0;  // distinguishes the copies of a duplicated message
        std::uint8_t unused = 0;
    } tags{};
    std::uint32_t message_kind = 0;
};

/// Stores each pending event with its message. Released entries are reused, so a run stops
/// allocating memory once the pool is large enough.
class EventPool {
 public:
    explicit EventPool(const ValueType& message_type) : cells_(message_type) {}
    void clear() {
        cells_.clear();
        first_free_ = no_event;
    }

    /// The memory of all entries, used or not, without any that their messages own.
    [[nodiscard]] std::size_t bytes() const { return cells_.size() * cells_.stride(); }

    /// The reference is valid until the next call of `allocate`.
    EL_HOT Pending& operator[](std::size_t event) { return cells_[event]; }
    EL_HOT const Pending& operator[](std::size_t event) const { return cells_[event]; }

    /// Returns an unused entry. It may hold an earlier event's fields, so the caller must set
    /// `tags` and every field that this kind of event uses.
    EL_HOT EventId allocate() {
        if (first_free_ == no_event) {
            return grow();
        }
        const EventId event = first_free_;
        first_free_ = cells_[event].next;
        return event;
    }
    /// Marks an entry as unused, and frees any memory that its message owns.
    void release(EventId event) { release(event, cells_[event]); }
    /// A faster form of `release`, for a caller that has already looked up the event's entry.
    EL_HOT void release(EventId event, Pending& entry) {
        cells_.forget(entry);
        entry.next = first_free_;
        first_free_ = event;
    }

    // A message is stored behind its entry, so `entry` must be in the pool and not a copy.
    static const void* message(const Pending& entry) { return Cells<Pending>::value(entry); }
    EL_HOT void set_message(Pending& entry, const void* from) { cells_.assign(entry, from); }

 private:
    EL_COLD EventId grow();

    Cells<Pending> cells_;
    EventId first_free_ = no_event;  // the head of the list of unused entries
};

}  // namespace electionlab
