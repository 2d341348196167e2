#include "electionlab/system/system.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <thread>

#if !defined(_WIN32) && !defined(__EMSCRIPTEN__)
#include <dlfcn.h>
#include <unistd.h>
#endif
#ifdef __ELF__
#include <link.h>
#endif
#ifdef __linux__
#include <sys/mman.h>
#endif
#ifdef __MINGW32__
#include <cxxabi.h>
#endif

namespace electionlab::os {

#ifdef __MINGW32__
// When a thread ends, MinGW frees the storage of its `thread_local` objects and runs their
// destructors, in the order in which the process first needed these two services. Normally that
// frees the storage first (gcc bug 80816). Registering a destructor at load time reverses the
// order.
[[gnu::constructor(101)]] static void run_thread_destructors_first() {
    abi::__cxa_thread_atexit([](void*) {}, nullptr, nullptr);
}
#endif

unsigned usable_threads(unsigned wanted) {
    if (!has_threads) {
        return 1;
    }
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

#if defined(_WIN32) || defined(__EMSCRIPTEN__)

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
