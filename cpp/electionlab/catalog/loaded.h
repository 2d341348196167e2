// Protocols from outside: libraries that were made with node/export.h.
#pragma once

#include <string>
#include <string_view>

#include "electionlab/catalog/catalog.h"

namespace electionlab {

/// Loads the protocol in a library, and never unloads it.
///
/// Returns the name under which `find_protocol` knows exactly this build of it from then on; under
/// its own name (`about().name`) it knows the build that was loaded last. `InvalidArgument` if the
/// file holds no protocol, was compiled for another engine, or has the name of one in the
/// catalogue.
std::string load_protocol(const std::string& path);

/// A loaded protocol by either name; nullptr if there is none.
const CatalogEntry* find_loaded(std::string_view name);

}  // namespace electionlab
