// Loads protocols and timeout policies from shared libraries built with node/export.h.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/catalog/catalog.h"

namespace electionlab {

/// Loads a protocol from a private copy of the shared library at `path`, so the file may be
/// overwritten afterwards. The library is never unloaded.
///
/// Returns a unique name for this build of the library. `find_protocol` accepts that name from then
/// on. If several builds of a protocol are loaded, the protocol's own name (`about().name`) refers
/// to the one that was loaded last. Throws `InvalidArgument` if the file is cut short, contains no
/// protocol, was compiled for another version of the engine, or uses the name of a built-in
/// protocol, and always on Windows.
/// If the protocol declares `About::workload`, the name of that variant follows in the result.
std::vector<std::string> load_protocol(const std::string& path);

/// Finds a loaded protocol by its own name, or by the unique name that `load_protocol` returned.
/// Returns nullptr if there is none.
const CatalogEntry* find_loaded(std::string_view name);

/// Like `load_protocol`, for a library that holds a timeout policy. Returns a unique name for this
/// build of the library, and the name of the policy's struct.
std::pair<std::string, std::string> load_timeout_policy(const std::string& path);

/// Creates the policy of a loaded `build`. Throws `InvalidArgument` for a bad parameter.
std::shared_ptr<const AnyTimeoutPolicy> make_loaded_policy(const std::string& build,
                                                           const Value& parameters);

}  // namespace electionlab
