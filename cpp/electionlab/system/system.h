// Everything in the engine that differs between Linux, macOS and Windows.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace electionlab::os {

/// Returns the number of threads to use if `wanted` are asked for. 0 asks for one per core.
unsigned usable_threads(unsigned wanted);

/// Asks for huge pages for this memory. Only Linux follows the request.
void request_huge_pages(void* begin, std::size_t bytes);

/// Whether `load_copy` can succeed on this system.
#ifdef _WIN32
inline constexpr bool can_load_libraries = false;
#else
inline constexpr bool can_load_libraries = true;
#endif

/// Returns whether a shared library is shorter than its headers say.
bool is_truncated_library(std::string_view content);

/// Writes `content` to a new file whose name begins with `prefix`, loads that file as a shared
/// library and deletes it. Returns null and sets `why` if a step fails.
void* load_copy(const std::string& prefix, const std::string& content, std::string& why);

/// Returns the address of `symbol` in a library from `load_copy`, or null if there is none.
void* find_symbol(void* library, const char* symbol);

}  // namespace electionlab::os
