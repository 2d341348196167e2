// Type erasure for protocol values. The engine stores, copies, compares and prints a protocol's
// states and messages through the virtual functions of `ValueType`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <new>
#include <type_traits>

#include "electionlab/core/fields.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/value.h"
#include "electionlab/node/message.h"

namespace electionlab {

class ValueType {
 public:
    /// Values are aligned to this many bytes, and their sizes are rounded up to a multiple of it.
    static constexpr std::size_t alignment = 8;

    ValueType(std::size_t size, bool is_trivial)
        : size_((size + alignment - 1) / alignment * alignment), is_trivial_(is_trivial) {}
    ValueType(const ValueType&) = delete;
    ValueType& operator=(const ValueType&) = delete;
    virtual ~ValueType() = default;

    [[nodiscard]] std::size_t size() const { return size_; }
    /// Whether the type is trivially copyable, so that it needs no constructor or destructor calls.
    [[nodiscard]] bool is_trivial() const { return is_trivial_; }

    virtual void create(void* at) const = 0;
    virtual void destroy(void* value) const = 0;
    virtual void assign(void* to, const void* from) const = 0;
    [[nodiscard]] virtual bool equal(const void* a, const void* b) const = 0;
    virtual void hash(std::uint64_t& hash, const void* value) const = 0;
    [[nodiscard]] virtual Value to_value(const void* value) const = 0;

 private:
    std::size_t size_;
    bool is_trivial_;
};

/// Implements `ValueType` for the C++ type T, which is a protocol's disk, memory or message type.
template <class T>
class ValueTypeOf final : public ValueType {
 public:
    ValueTypeOf() : ValueType(sizeof(T), std::is_trivially_copyable_v<T>) {
        static_assert(alignof(T) <= alignment);
    }

    void create(void* at) const override { ::new (at) T{}; }
    void destroy(void* value) const override { static_cast<T*>(value)->~T(); }
    void assign(void* to, const void* from) const override { of(to) = of(from); }
    bool equal(const void* a, const void* b) const override { return of(a) == of(b); }
    void hash(std::uint64_t& hash, const void* value) const override {
        if constexpr (requires { MessageTraits<T>::hash(of(value)); }) {
            hash_word(hash, MessageTraits<T>::hash(of(value)));
        } else {
            hash_into(hash, of(value));
        }
    }
    Value to_value(const void* value) const override {
        if constexpr (requires { MessageTraits<T>::to_value(of(value)); }) {
            return MessageTraits<T>::to_value(of(value));
        } else {
            return electionlab::to_value(of(value));
        }
    }

 private:
    static T& of(void* value) { return *static_cast<T*>(value); }
    static const T& of(const void* value) { return *static_cast<const T*>(value); }
};

/// The single `ValueType` instance for T.
template <class T>
const ValueType& value_type() {
    static const ValueTypeOf<T> type;
    return type;
}

/// Describes how one node's state is laid out in storage. The storage holds the node's disk and
/// memory, and two more copies of the disk. The "durable" copy is what would survive a crash. The
/// "published" copy is the disk as it was when the node last sent messages.
class NodeType final : public ValueType {
 public:
    /// The disk is at offset 0, and the memory at offset `memory_at`.
    NodeType(const ValueType& disk, const ValueType& memory, std::size_t memory_at)
        : ValueType(memory_at + memory.size() + 2 * disk.size(),
                    disk.is_trivial() && memory.is_trivial()),
          disk_(&disk),
          memory_(&memory),
          memory_at_(memory_at),
          published_at_(memory_at_ + memory_->size()),
          durable_at_(published_at_ + disk_->size()) {}

    // --- access to the parts of a node's storage (disk and memory form its `State`) ---
    [[nodiscard]] std::size_t memory_at() const { return memory_at_; }
    EL_HOT void* disk(void* node) const { return node; }
    EL_HOT void* memory(void* node) const { return at(node, memory_at_); }
    /// The disk as it was when the node last sent messages. Other nodes may have observed this
    /// state.
    EL_HOT void* published(void* node) const { return at(node, published_at_); }
    /// The disk state that would survive a crash.
    EL_HOT void* durable(void* node) const { return at(node, durable_at_); }
    [[nodiscard]] const void* disk(const void* node) const { return node; }
    [[nodiscard]] const void* memory(const void* node) const { return at(node, memory_at_); }
    [[nodiscard]] const void* published(const void* node) const { return at(node, published_at_); }
    [[nodiscard]] const void* durable(const void* node) const { return at(node, durable_at_); }

    void create(void* node) const override {
        for_each([&](const ValueType& type, std::size_t part) { type.create(at(node, part)); });
    }
    void destroy(void* node) const override {
        for_each([&](const ValueType& type, std::size_t part) { type.destroy(at(node, part)); });
    }
    void assign(void* to, const void* from) const override {
        for_each([&](const ValueType& type, std::size_t part) {
            type.assign(at(to, part), at(from, part));
        });
    }
    bool equal(const void* a, const void* b) const override {
        bool same = true;
        for_each([&](const ValueType& type, std::size_t part) {
            same = same && type.equal(at(a, part), at(b, part));
        });
        return same;
    }
    void hash(std::uint64_t& hash, const void* node) const override {
        for_each([&](const ValueType& type, std::size_t part) { type.hash(hash, at(node, part)); });
    }
    [[nodiscard]] Value to_value(const void* node) const override {
        return Value::Dict{{"disk", disk_->to_value(disk(node))},
                           {"memory", memory_->to_value(memory(node))},
                           {"durable", disk_->to_value(durable(node))}};
    }

 private:
    static void* at(void* node, std::size_t part) { return static_cast<std::byte*>(node) + part; }
    static const void* at(const void* node, std::size_t part) {
        return static_cast<const std::byte*>(node) + part;
    }
    template <class Visit>
    void for_each(const Visit& visit) const {
        visit(*disk_, 0);
        visit(*memory_, memory_at_);
        visit(*disk_, published_at_);
        visit(*disk_, durable_at_);
    }

    const ValueType* disk_;
    const ValueType* memory_;
    std::size_t memory_at_;
    std::size_t published_at_;
    std::size_t durable_at_;
};

}  // namespace electionlab
