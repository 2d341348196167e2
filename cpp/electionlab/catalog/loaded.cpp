#include "electionlab/catalog/loaded.h"

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <mutex>
#include <set>

#include <dlfcn.h>
#include <unistd.h>

#include "electionlab/core/errors.h"
#include "electionlab/node/export.h"

namespace electionlab {
namespace {

struct LoadedProtocols {
    std::mutex lock;
    // This is a deque so that pointers to its entries stay valid when it grows.
    std::deque<CatalogEntry> entries;
    std::map<std::string, const CatalogEntry*, std::less<>> by_name;
    std::set<std::string> opened;  // paths of the libraries that have been opened
} loaded_protocols;

std::string read_library(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    std::string content(std::istreambuf_iterator<char>(file), {});
    if (!file || content.empty()) {
        invalid("path", "'" + path + "'", "must be a readable library");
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
    const std::string version = content.c_str() + mark + before.size();
    if (version != EL_LIBRARY_VERSION) {
        invalid("path", "'" + path + "'",
                "was compiled for " + version + ", but this is " +
                    EL_LIBRARY_VERSION "; compile it again with `electionlab build`");
    }
}

const AnyProtocol& open_library(const std::string& path) {
    void* const library = dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL);
    void* const make = library == nullptr ? nullptr : dlsym(library, "electionlab_protocol");
    if (make == nullptr) {
        invalid("path", "'" + path + "'", std::string("cannot be loaded: ") + dlerror());
    }
    return *reinterpret_cast<const AnyProtocol* (*)()>(make)();
}

// Loads a rebuilt library through a temporary copy. The copy is needed because dlopen returns the
// old library for a path that it has loaded before, even if the file has changed.
const AnyProtocol& open_copy(const std::string& path, const std::string& content) {
    std::string copy = path + ".XXXXXX";
    const int file = mkstemp(copy.data());
    if (file < 0) {
        invalid("path", "'" + path + "'",
                "was rebuilt, and can only be reloaded if its folder is writable");
    }
    close(file);
    std::ofstream(copy, std::ios::binary) << content;
    const struct Remover {
        const std::string& path;
        ~Remover() { std::filesystem::remove(path); }
    } remover{copy};
    return open_library(copy);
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

}  // namespace

std::string load_protocol(const std::string& file) {
    const std::string path = std::filesystem::weakly_canonical(file);
    const std::string content = read_library(path);
    check_library_version(path, content);
    const std::string build = "build " + std::to_string(std::hash<std::string>{}(content));
    auto& [lock, entries, by_name, opened] = loaded_protocols;
    const std::lock_guard guard(lock);
    auto known = by_name.find(build);
    if (known == by_name.end()) {
        const bool is_new = opened.insert(path).second;
        const AnyProtocol& protocol = is_new ? open_library(path) : open_copy(path, content);
        check_library_name(path, protocol.describe().about.name);
        known = by_name.emplace(build, &entries.emplace_back(protocol)).first;
    }
    by_name[std::string(known->second->describe().about.name)] = known->second;
    return build;
}

const CatalogEntry* find_loaded(std::string_view name) {
    auto& all = loaded_protocols;
    const std::lock_guard guard(all.lock);
    const auto known = all.by_name.find(name);
    return known == all.by_name.end() ? nullptr : known->second;
}

}  // namespace electionlab
