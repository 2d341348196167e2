// Allocates arrays that are accessed in random order. A large array uses huge pages if the system
// offers them, because huge pages avoid most TLB misses.
#pragma once

#include <cstddef>
#include <memory>
#include <new>

#include "electionlab/system/system.h"

namespace electionlab::check {

struct HugePageArrayDelete {
    std::align_val_t alignment{};
    void operator()(void* array) const noexcept { ::operator delete(array, alignment); }
};
/// An array of numbers that is aligned to a cache line.
template <class T>
using HugePageArray = std::unique_ptr<T[], HugePageArrayDelete>;

/// Allocates an array of `size` uninitialised entries.
template <class T>
HugePageArray<T> make_huge_page_array(std::size_t size) {
    constexpr std::size_t page = std::size_t{2} << 20, line = 64;
    const std::size_t bytes = size * sizeof(T);
    const auto alignment = std::align_val_t{bytes < page ? line : page};
    void* const array = ::operator new(bytes, alignment);
    if (bytes >= page) {
        // Request huge pages only for the pages that the array fills completely, because a partly
        // used huge page wastes memory.
        os::request_huge_pages(array, bytes / page * page);
    }
    return HugePageArray<T>(static_cast<T*>(array), HugePageArrayDelete{alignment});
}

}  // namespace electionlab::check
