// The set of visited states. For each state it stores a fingerprint (a 64-bit hash) and the id of
// the parent state. The search follows the parent ids to rebuild a counterexample.
//
// The set needs 19 to 27 bytes per state. A state takes 12 bytes in a hash table that is 53 to 80
// percent full, and 4 more bytes for the id of its parent.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "electionlab/check/storage/huge_page_array.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/random.h"

namespace electionlab::check {

/// The id of a visited state.
using StateId = std::uint32_t;
inline constexpr StateId no_state = ~StateId{0};

/// One shard of the visited set. Different threads may work on different shards.
class VisitedShard {
 public:
    VisitedShard() { resize(64); }

    /// Whether the state with this fingerprint was visited. This method is faster than `find`,
    /// because `find` also reads the state's id, which costs a second cache miss.
    [[nodiscard]] bool contains(std::uint64_t fingerprint) const {
        return fingerprints_[probe(fingerprint)] != 0;
    }
    /// Returns the id of the state with this fingerprint, or `no_state` if it was not visited.
    [[nodiscard]] StateId find(std::uint64_t fingerprint) const {
        const std::size_t i = probe(fingerprint);
        return fingerprints_[i] != 0 ? id_at(i) : no_state;
    }
    EL_HOT void prefetch(std::uint64_t fingerprint) const {
        const std::size_t first = bucket(fingerprint);
        fetch(&fingerprints_[first]);
        // Also prefetch the next cache line, in case the first one is full.
        fetch(&fingerprints_[std::min(first + buckets_per_line, size_ - 1)]);
    }
    /// Adds a state. Returns false if it was already in the set.
    bool add(std::uint64_t fingerprint, StateId id, StateId parent) {
        std::size_t bucket = probe(fingerprint);
        if (fingerprints_[bucket] != 0) {
            return false;
        }
        ids_[newest_bucket_] = newest_id_;
        if ((count_ + 1) * 5 > size_ * 4) {
            resize((size_ + size_ / 2) / buckets_per_line * buckets_per_line);
            bucket = probe(fingerprint);
        }
        fingerprints_[bucket] = fingerprint;
        fetch(&ids_[bucket]);
        newest_bucket_ = bucket;
        newest_id_ = id;
        if (count_ % block == 0) {
            parents_.push_back(std::make_unique_for_overwrite<StateId[]>(block));
        }
        parents_.back()[count_ % block] = parent;
        ++count_;
        return true;
    }
    [[nodiscard]] std::size_t size() const { return count_; }
    /// Returns the id of the state from which the `index`-th state of this shard was first reached.
    [[nodiscard]] StateId parent(std::size_t index) const {
        return parents_[index / block][index % block];
    }
    /// Returns the fingerprint of the state with this id. It is slow, because it scans the whole
    /// shard.
    [[nodiscard]] std::uint64_t fingerprint_of(StateId id) const {
        for (std::size_t i = 0; i < size_; ++i) {
            if (fingerprints_[i] != 0 && id_at(i) == id) {
                return fingerprints_[i];
            }
        }
        return 0;
    }
    [[nodiscard]] std::size_t bytes() const { return size_ * 12 + parents_.size() * block * 4; }

 private:
    static constexpr std::size_t block = 4096;
    static constexpr std::size_t buckets_per_line = 8;  // fingerprints per cache line

    EL_HOT static void fetch([[maybe_unused]] const void* address) {
#if defined(__GNUC__)
        __builtin_prefetch(address);
#endif
    }
    [[nodiscard]] StateId id_at(std::size_t bucket) const {
        return bucket == newest_bucket_ ? newest_id_ : ids_[bucket];
    }
    [[nodiscard]] std::size_t bucket(std::uint64_t fingerprint) const {
        // Map the fingerprint to a bucket by scaling it to the table size, so the size need not be
        // a power of two. Scaling uses the fingerprint's high bits. The low bits are unsuitable,
        // because they select the shard and are therefore the same for all fingerprints in this
        // table.
        return static_cast<std::size_t>(scale_word(fingerprint, size_));
    }
    // Returns the bucket that holds the fingerprint, or the empty bucket where it would be
    // inserted. It probes all buckets of one cache line before it moves to the next line.
    EL_HOT std::size_t probe(std::uint64_t fingerprint) const {
        std::size_t first = bucket(fingerprint);
        for (;;) {
            const std::size_t line = first & ~(buckets_per_line - 1);
            for (std::size_t i = first; i != first + buckets_per_line; ++i) {
                const std::size_t at = line | (i & (buckets_per_line - 1));
                if (fingerprints_[at] == fingerprint || fingerprints_[at] == 0) {
                    return at;
                }
            }
            // This cache line is full, so continue at the same offset in the next line.
            first += buckets_per_line;
            first -= first >= size_ ? size_ : 0;
        }
    }
    void resize(std::size_t size) {
        const auto old = std::move(fingerprints_);
        const auto old_ids = std::move(ids_);
        const std::size_t old_size = size_;
        size_ = size;
        fingerprints_ = make_huge_page_array<std::uint64_t>(size);
        std::fill_n(fingerprints_.get(), size, 0);
        ids_ = make_huge_page_array<StateId>(size);
        for (std::size_t i = 0; i < old_size; ++i) {
            if (old[i] != 0) {
                const std::size_t bucket = probe(old[i]);
                fingerprints_[bucket] = old[i];
                ids_[bucket] = old_ids[i];
            }
        }
    }

    std::size_t size_ = 0;
    std::size_t count_ = 0;
    HugePageArray<std::uint64_t> fingerprints_;  // 0 marks an empty bucket
    HugePageArray<StateId> ids_;
    // The bucket and the id of the state that was added last. Writing this id to `ids_` is
    // postponed until the next `add`, so that the memory can be prefetched in the meantime.
    std::size_t newest_bucket_ = 0;
    StateId newest_id_ = no_state;
    std::vector<std::unique_ptr<StateId[]>> parents_;
};

/// The whole visited set, divided into shards. The low bits of a state's fingerprint select its
/// shard. The low bits of the state's id hold the same shard number.
class Visited {
 public:
    static constexpr std::uint32_t shards = 16;

    [[nodiscard]] VisitedShard& shard(std::uint64_t fingerprint) {
        return shards_[fingerprint % shards];
    }
    [[nodiscard]] VisitedShard& at(std::uint32_t shard) { return shards_[shard]; }
    [[nodiscard]] StateId find(std::uint64_t fingerprint) const {
        return shards_[fingerprint % shards].find(fingerprint);
    }
    [[nodiscard]] bool contains(std::uint64_t fingerprint) const {
        return shards_[fingerprint % shards].contains(fingerprint);
    }
    EL_HOT void prefetch(std::uint64_t fingerprint) const {
        shards_[fingerprint % shards].prefetch(fingerprint);
    }
    /// Returns the id that the next state added to this shard will get.
    [[nodiscard]] StateId next_id(std::uint32_t shard) const {
        return static_cast<StateId>(shards_[shard].size() * shards + shard);
    }
    [[nodiscard]] StateId parent(StateId id) const {
        return shards_[id % shards].parent(id / shards);
    }
    [[nodiscard]] std::uint64_t fingerprint_of(StateId id) const {
        return shards_[id % shards].fingerprint_of(id);
    }
    [[nodiscard]] std::size_t size() const {
        std::size_t sum = 0;
        for (const VisitedShard& shard : shards_) {
            sum += shard.size();
        }
        return sum;
    }
    [[nodiscard]] std::size_t bytes() const {
        std::size_t sum = 0;
        for (const VisitedShard& shard : shards_) {
            sum += shard.bytes();
        }
        return sum;
    }

 private:
    VisitedShard shards_[shards];
};

}  // namespace electionlab::check
