#include "electionlab/node/effects.h"

#include <utility>

namespace electionlab {

EffectBuffer::EffectBuffer(const EffectBuffer& other)
    : message_(other.message_),
      stride_(other.stride_),
      published_(other.published_),
      needs_cleanup_(other.needs_cleanup_),
      persist_(other.persist_),
      publishes_disk_(other.publishes_disk_),
      wants_notes_(other.wants_notes_),
      timers_(other.timers_),
      notes_(other.notes_) {
    for (const Head& head : other.sends()) {
        void* const message = next_message();
        message_->create(message);
        message_->assign(message, &head + 1);
        sent(head.to, head.kind);
    }
}

EffectBuffer::~EffectBuffer() {
    drop_sends();
    ::operator delete(begin_);
}

void EffectBuffer::add_note(const char* format, std::int64_t first, std::int64_t second) {
    notes_.push_back(Note::unchecked(format, first, second));
    needs_cleanup_ = true;
}

void EffectBuffer::clean_up() {
    drop_sends();
    notes_.clear();
    needs_cleanup_ = !message_->is_trivial();
}

void EffectBuffer::drop_sends() {
    for (std::byte* at = begin_; at != end_ && !message_->is_trivial(); at += stride_) {
        message_->destroy(at + sizeof(Head));
    }
    end_ = begin_;
}

void EffectBuffer::grow() {
    const auto used = static_cast<std::size_t>(end_ - begin_);
    const std::size_t capacity = used == 0 ? 4 * stride_ : 2 * used;
    auto* const begin = static_cast<std::byte*>(::operator new(capacity + piece));
    for (std::size_t at = 0; at != used; at += stride_) {
        const Head& head = *reinterpret_cast<const Head*>(begin_ + at);
        ::new (static_cast<void*>(begin + at)) Head(head);
        message_->create(begin + at + sizeof(Head));
        message_->assign(begin + at + sizeof(Head), &head + 1);
    }
    drop_sends();
    ::operator delete(std::exchange(begin_, begin));
    end_ = begin + used;
    limit_ = begin + capacity;
}

}  // namespace electionlab
