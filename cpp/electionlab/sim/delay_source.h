// Lets an estimator replace the random delays of a simulation with draws of its own.
#pragma once

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"
#include "electionlab/node/timer.h"

namespace electionlab {

/// Each function gets the simulation's own draw as `drawn`, and may return it unchanged.
class DelaySource {
 public:
    /// The delay that stands for a lost message.
    static constexpr Duration lost{INT64_MAX};

    /// Returns the delay of a message that is sent now, including retransmissions and reordering.
    virtual Duration message(NodeId from, NodeId to, Duration drawn) = 0;
    /// Returns the timeout of a timer that is being armed.
    virtual Duration timeout(NodeId node, const TimerSpec& spec, Duration drawn) = 0;

 protected:
    ~DelaySource() = default;
};

}  // namespace electionlab
