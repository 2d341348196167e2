// Adds a constant to all epochs in node states and messages. This does not change how a protocol
// behaves, as long as the protocol only compares epochs. The liveness check can therefore use a
// finite state space to find runs whose epochs grow forever.
#pragma once

#include "electionlab/check/transitions/handlers.h"
#include "electionlab/check/transitions/protocol_instance.h"

namespace electionlab::check {

class Epochs {
 public:
    Epochs(const ProtocolInstance& instance, Handlers& handlers)
        : instance_(instance), handlers_(handlers) {}

    /// Returns the lowest nonzero epoch in a node state or message, or 0 if there is none.
    template <class Thing>
    [[nodiscard]] Epoch least(const Thing& thing) const {
        Epoch least = 0;
        for (const Epoch epoch : instance_.epochs(thing)) {
            least = epoch != 0 && (least == 0 || epoch < least) ? epoch : least;
        }
        return least;
    }
    /// Adds `by` to every nonzero epoch in a node state or message.
    template <class Thing>
    void raise(Thing& thing, Epoch by) const {
        instance_.raise_epochs(thing, by);
    }
    /// Returns whether the handler behaves the same when all nonzero epochs are increased by the
    /// same amount. It may behave differently if an epoch is 0, because that epoch is not
    /// increased. Any other difference means that the protocol has declared its epoch fields
    /// wrongly, so this method throws.
    [[nodiscard]] bool shifts(const Invocation& invocation, const Outcome& first);

 private:
    [[nodiscard]] bool shifts_by(Epoch by, Invocation invocation, Outcome expected);
    [[nodiscard]] bool has_zero_epoch(const Invocation& invocation) const;

    const ProtocolInstance& instance_;
    Handlers& handlers_;
};

}  // namespace electionlab::check
