#include "electionlab/sim/event_pool.h"

#include <string>

#include "electionlab/core/errors.h"
#include "electionlab/sim/watchdog.h"

namespace electionlab {

EventId EventPool::grow() {
    Watchdog::poll();
    const auto event = static_cast<EventId>(cells_.size());
    if (event >> QueueKey::event_bits != 0) {
        invalid("messages in flight", std::to_string(event),
                "a simulation holds at most 16777216; the protocol floods the network, or a node "
                "is paused for too long");
    }
    cells_.add();
    return event;
}

}  // namespace electionlab
