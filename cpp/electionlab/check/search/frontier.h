// The queue of states that are waiting to be expanded. For each state, the queue stores the id, the
// length and the 32-bit words. All of these are encoded as varints to save memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "electionlab/check/search/visited.h"
#include "electionlab/check/space/space.h"

namespace electionlab::check {

class Frontier {
 public:
    /// The queue is divided into chunks of this many states. A thread expands one chunk at a time.
    static constexpr std::size_t chunk = 128;

    /// Appends a state that `pack` has already encoded.
    void add(StateId id, std::span<const std::uint8_t> state) {
        std::uint8_t number[max_bytes];
        std::vector<std::uint8_t>& out = last_chunk();
        out.insert(out.end(), number, put(id, number));
        out.insert(out.end(), state.begin(), state.end());
    }
    /// Encodes and appends a state. `scratch` is a buffer that the caller reuses.
    void add(StateId id, GlobalState state, std::vector<std::uint8_t>& scratch) {
        const auto packed = pack(state, scratch, id);
        std::vector<std::uint8_t>& out = last_chunk();
        out.insert(out.end(), packed.begin(), packed.end());
    }
    /// Encodes `state` as varints into the buffer `out`, which grows if needed. Any extra
    /// `numbers`, such as the state's id, are written before the state. Returns the bytes that were
    /// written.
    template <class... Numbers>
    static std::span<const std::uint8_t> pack(GlobalState state, std::vector<std::uint8_t>& out,
                                              Numbers... numbers) {
        if (const std::size_t max_size = (state.size() + 2) * max_bytes; out.size() < max_size) {
            out.resize(max_size);
        }
        std::uint8_t* end = out.data();
        ((end = put(numbers, end)), ...);
        end = put(static_cast<std::uint32_t>(state.size()), end);
        for (const std::uint32_t word : state) {
            end = put(word, end);
        }
        return {out.data(), end};
    }
    [[nodiscard]] std::size_t size() const { return count_; }
    [[nodiscard]] std::size_t chunks() const { return chunks_.size(); }
    /// Calls `visit(id, state)` for each state in chunk `number`. Each state is decoded into
    /// `scratch`.
    template <class Visit>
    void for_each_in(std::size_t number, std::vector<std::uint32_t>& scratch, Visit&& visit) const {
        const std::uint8_t* at = chunks_[number].data();
        const std::uint8_t* const end = at + chunks_[number].size();
        while (at != end) {
            const StateId id = get(at);
            scratch.resize(get(at));
            for (std::uint32_t& word : scratch) {
                word = get(at);
            }
            visit(id, GlobalState(scratch));
        }
    }
    [[nodiscard]] std::size_t bytes() const {
        std::size_t sum = 0;
        for (const auto& each : chunks_) {
            sum += each.capacity();
        }
        return sum;
    }
    /// Frees the memory of one chunk of the queue. Call it after all states in that chunk have been
    /// expanded.
    void discard(std::size_t number) { chunks_[number] = {}; }
    void clear() {
        chunks_.clear();
        count_ = 0;
    }

 private:
    // Returns the chunk for the next state, and starts a new chunk if the last one is full.
    std::vector<std::uint8_t>& last_chunk() {
        if (count_++ % chunk == 0) {
            const std::size_t previous_size = chunks_.empty() ? 0 : chunks_.back().size();
            chunks_.emplace_back().reserve(previous_size + previous_size / 8);
        }
        return chunks_.back();
    }

    // The maximum number of bytes in the varint encoding of a 32-bit word. Each byte holds 7 bits
    // of the word, starting with the lowest bits. The top bit of a byte is set if more bytes
    // follow.
    static constexpr std::size_t max_bytes = 5;
    static std::uint8_t* put(std::uint32_t word, std::uint8_t* at) {
        for (; word >= 0x80; word >>= 7) {
            *at++ = static_cast<std::uint8_t>(word | 0x80);
        }
        *at++ = static_cast<std::uint8_t>(word);
        return at;
    }
    static std::uint32_t get(const std::uint8_t*& at) {
        std::uint32_t word = *at & 0x7fU;
        for (unsigned shift = 7; (*at++ & 0x80U) != 0; shift += 7) {
            word |= (*at & 0x7fU) << shift;
        }
        return word;
    }

    std::vector<std::vector<std::uint8_t>> chunks_;
    std::size_t count_ = 0;
};

}  // namespace electionlab::check
