#include "electionlab/catalog/loaded.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <mutex>
#include <system_error>

#include "electionlab/core/errors.h"
#include "electionlab/node/export.h"
#include "electionlab/services/workload.h"
#include "electionlab/system/system.h"

namespace electionlab {
namespace {

struct LoadedProtocols {
    std::mutex lock;
    // This is a deque so that pointers to its entries stay valid when it grows.
    std::deque<CatalogEntry> entries;
    std::map<std::string, const CatalogEntry*, std::less<>> by_name;
} loaded_protocols;

struct LoadedPolicies {
    std::mutex lock;
    std::map<std::string, const ExportedTimeoutPolicy*> by_build;
} loaded_policies;

std::string read_library(const std::string& path) {
    std::error_code error;
    // Only a regular file has a size. Reading anything else could fail or block forever.
    const std::uintmax_t size = std::filesystem::file_size(path, error);
    std::string content(error ? 0 : static_cast<std::size_t>(size), '\0');
    if (content.empty() ||
        !std::ifstream(path, std::ios::binary)
             .read(content.data(), static_cast<std::streamsize>(content.size()))) {
        const bool is_folder = std::filesystem::is_directory(path, error);
        invalid("path", "'" + path + "'",
                std::string("must be a readable library") + (is_folder   ? ", but is a folder"
                                                             : size == 0 ? ", but is empty"
                                                                         : ""));
    }
    return content;
}

// Throws unless the library was compiled for this version of the engine. The check searches the
// file's bytes for the version string. It does not load the library, because loading would already
// run the initialisers of an incompatible library.
void check_library_version(const std::string& path, const std::string& content) {
    static constexpr std::string_view before = EL_LIBRARY_MARK;
    const std::size_t mark = content.find(before);
    if (mark == std::string::npos) {
        invalid(
            "path", "'" + path + "'",
            "contains no protocol; use `electionlab build` to make a library from a source file");
    }
    // A damaged file can hold any bytes here, and the message must be readable text.
    const auto begin = content.begin() + static_cast<std::ptrdiff_t>(mark + before.size());
    const std::string version(
        begin, std::find_if(begin, content.end(), [](char c) { return c < ' ' || c > '~'; }));
    if (version != EL_LIBRARY_VERSION) {
        invalid("path", "'" + path + "'",
                "was compiled for " + version + ", but this is " +
                    EL_LIBRARY_VERSION "; compile it again with `electionlab build`");
    }
}

// Loads a private copy of the library. The process would crash if somebody overwrote a file that it
// has mapped, and dlopen returns the old code for a path that it has loaded before. The copy is
// made beside the library if possible, because the library may look for its own dependencies there.
// Returns the address of `symbol`, which stands for `what` in an error.
void* open_copy(const std::string& path, const std::string& content, const char* symbol,
                const std::string& what) {
    std::string why, why_not_elsewhere;
    void* library = os::load_copy(path, content, why);
    if (library == nullptr) {
        std::error_code error;
        library =
            os::load_copy((std::filesystem::temp_directory_path(error) / "electionlab").string(),
                          content, why_not_elsewhere);
    }
    if (library == nullptr) {
        invalid("path", "'" + path + "'",
                "cannot be loaded: " + why + "; from the temporary folder: " + why_not_elsewhere);
    }
    void* const found = os::find_symbol(library, symbol);
    if (found == nullptr) {
        invalid("path", "'" + path + "'", "cannot be loaded, because it exports no " + what);
    }
    return found;
}

void check_library_name(const std::string& path, std::string_view name) {
    if (name.empty() || !std::all_of(name.begin(), name.end(), [](char c) {
            return c == '_' || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
        })) {
        invalid("path", "'" + path + "'",
                "its protocol is called '" + std::string(name) +
                    "', but about().name may only contain lowercase letters, digits and _");
    }
    const auto has_name = [&](const CatalogEntry& entry) {
        return entry.describe().about.name == name;
    };
    if (std::ranges::any_of(catalog(), has_name) ||
        std::ranges::any_of(catalog_with_workload(), has_name)) {
        invalid("path", "'" + path + "'",
                "its protocol is called '" + std::string(name) +
                    "', like a built-in protocol; give it another name in about()");
    }
}

std::string read_checked_library(const std::string& path) {
    if (!os::can_load_libraries) {
        invalid("path", "'" + path + "'",
                "a C++ library cannot be loaded on Windows, so write the protocol "
                "or policy in Python, or use Linux, WSL or macOS");
    }
    std::string content = read_library(path);
    if (os::is_truncated_library(content)) {
        invalid(
            "path", "'" + path + "'",
            "is cut short or damaged; copy it again, or compile it again with `electionlab build`");
    }
    check_library_version(path, content);
    return content;
}

std::string build_name(const std::string& content) {
    return "build " + std::to_string(std::hash<std::string>{}(content));
}

}  // namespace

std::vector<std::string> load_protocol(const std::string& path) {
    const std::string content = read_checked_library(path);
    const std::string build = build_name(content), variant = build + " with a workload";
    auto& [lock, entries, by_name] = loaded_protocols;
    const std::lock_guard guard(lock);
    if (!by_name.contains(build)) {
        void* const make = open_copy(path, content, "electionlab_protocol", "protocol");
        const AnyProtocol& protocol = *reinterpret_cast<const AnyProtocol* (*)()>(make)();
        check_library_name(path, protocol.describe().about.name);
        by_name[build] = &entries.emplace_back(protocol);
        if (protocol.describe().about.workload) {
            by_name[variant] = &entries.emplace_back(with_workload(protocol));
        }
    }
    std::vector<std::string> builds;
    for (const std::string& name : {build, variant}) {
        if (const auto known = by_name.find(name); known != by_name.end()) {
            by_name[std::string(known->second->describe().about.name)] = known->second;
            builds.push_back(name);
        }
    }
    return builds;
}

const CatalogEntry* find_loaded(std::string_view name) {
    auto& all = loaded_protocols;
    const std::lock_guard guard(all.lock);
    const auto known = all.by_name.find(name);
    return known == all.by_name.end() ? nullptr : known->second;
}

EL_SMALL std::pair<std::string, std::string> load_timeout_policy(const std::string& path) {
    const std::string content = read_checked_library(path);
    const std::string build = build_name(content);
    const std::lock_guard guard(loaded_policies.lock);
    const ExportedTimeoutPolicy*& exported = loaded_policies.by_build[build];
    if (exported == nullptr) {
        exported = static_cast<const ExportedTimeoutPolicy*>(
            open_copy(path, content, "electionlab_timeout_policy", "timeout policy"));
    }
    return {build, exported->name};
}

EL_SMALL std::shared_ptr<const AnyTimeoutPolicy> make_loaded_policy(const std::string& build,
                                                                    const Value& parameters) {
    const std::lock_guard guard(loaded_policies.lock);
    const ExportedTimeoutPolicy* const exported = loaded_policies.by_build[build];
    if (exported == nullptr) {
        invalid("timeout_policy", "'" + build + "'", "has not been loaded in this process");
    }
    return std::shared_ptr<const AnyTimeoutPolicy>(exported->make(parameters));
}

}  // namespace electionlab
