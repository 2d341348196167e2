// A node's state, split into a durable part and a volatile part.
#pragma once

#include "electionlab/core/fields.h"

namespace electionlab {

/// A node's state, as a plain value. A crash erases `memory`, and resets `disk` to its last
/// persisted value.
template <class P>
struct State {
    typename P::Disk disk;
    typename P::Memory memory;

    EL_FIELDS(State, disk, memory)
};

}  // namespace electionlab
