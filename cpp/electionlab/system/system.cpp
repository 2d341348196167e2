#include "electionlab/system/system.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <thread>

#ifndef _WIN32
#include <dlfcn.h>
#include <unistd.h>
#endif
#ifdef __ELF__
#include <link.h>
#endif
#ifdef __linux__
#include <sched.h>
#include <sys/mman.h>
#endif
#ifdef __MINGW32__
#include <cxxabi.h>
#include <pthread.h>
#endif

#ifdef __MINGW32__
// The compiler registers the destructor of each `thread_local` object with `__cxa_thread_atexit`.
// This definition replaces that of libstdc++, which has two faults under MinGW:
//
// - It may run the destructors after the objects' storage has been freed (gcc bug 80816).
// - It calls FreeLibrary after each destructor. So a `std::thread` that ends holds the global mutex
//   of winpthreads, and waits for the loader lock of Windows. A thread of Python that ends takes
//   these two locks in the opposite order, and the process deadlocks.
namespace {

struct ThreadDestructor {
    void (*destroy)(void*);
    void* object;
    ThreadDestructor* previous;
};

thread_local ThreadDestructor* last_destructor = nullptr;
pthread_key_t destructors_key;

// Keys are cleaned up in the order of their creation, so this one precedes that of the storage.
[[gnu::constructor(101)]] void create_destructors_key() {
    pthread_key_create(&destructors_key, [](void*) {
        while (const ThreadDestructor* destructor = last_destructor) {
            last_destructor = destructor->previous;
            destructor->destroy(destructor->object);
            delete destructor;
        }
    });
}

}  // namespace

extern "C" int abi::__cxa_thread_atexit(void (*destroy)(void*), void* object, void*) noexcept {
    last_destructor = new ThreadDestructor{destroy, object, last_destructor};
    return pthread_setspecific(destructors_key, last_destructor);
}
#endif

namespace electionlab::os {

unsigned usable_threads(unsigned wanted) {
#ifdef __linux__
    // A batch job may use only some of its machine's cores.
    if (cpu_set_t cores; wanted == 0 && sched_getaffinity(0, sizeof cores, &cores) == 0) {
        return static_cast<unsigned>(CPU_COUNT(&cores));
    }
#endif
    return wanted != 0 ? wanted : std::max(1U, std::thread::hardware_concurrency());
}

void request_huge_pages([[maybe_unused]] void* begin, [[maybe_unused]] std::size_t bytes) {
#ifdef __linux__
    madvise(begin, bytes, MADV_HUGEPAGE);
#endif
}

// dlopen would map the missing part of a truncated ELF file, and the first access to it would end
// the process with SIGBUS. The loader of macOS makes this check itself.
bool is_truncated_library([[maybe_unused]] std::string_view content) {
#ifdef __ELF__
    const auto lacks = [&](std::uint64_t offset, std::uint64_t size) {
        return offset > content.size() || size > content.size() - offset;
    };
    ElfW(Ehdr) header;
    if (!content.starts_with(ELFMAG)) {
        return false;
    }
    if (lacks(0, sizeof header)) {
        return true;
    }
    std::memcpy(&header, content.data(), sizeof header);
    if (lacks(header.e_phoff, header.e_phnum * sizeof(ElfW(Phdr))) ||
        lacks(header.e_shoff, header.e_shnum * sizeof(ElfW(Shdr)))) {
        return true;
    }
    for (std::size_t i = 0; i < header.e_phnum; ++i) {
        ElfW(Phdr) segment;
        std::memcpy(&segment, content.data() + header.e_phoff + i * sizeof segment, sizeof segment);
        if (lacks(segment.p_offset, segment.p_filesz)) {
            return true;
        }
    }
#endif
    return false;
}

#ifdef _WIN32

void* load_copy(const std::string&, const std::string&, std::string& why) {
    why = "this system cannot load libraries";
    return nullptr;
}

void* find_symbol(void*, const char*) { return nullptr; }

#else

void* load_copy(const std::string& prefix, const std::string& content, std::string& why) {
    std::string copy = prefix + ".XXXXXX";
    const int file = mkstemp(copy.data());
    void* library = nullptr;
    why = "a copy cannot be written to " + copy;
    if (file >= 0) {
        close(file);
        if (std::ofstream out(copy, std::ios::binary); out << content << std::flush) {
            library = dlopen(copy.c_str(), RTLD_NOW | RTLD_LOCAL);
            why = library == nullptr ? dlerror() : "";
        }
        unlink(copy.c_str());
    }
    return library;
}

void* find_symbol(void* library, const char* symbol) { return dlsym(library, symbol); }

#endif

}  // namespace electionlab::os
