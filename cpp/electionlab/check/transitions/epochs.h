// Shifts the epochs in node states and messages. A protocol that only compares epochs behaves the
// same when all of them are increased by the same amount. The liveness check uses this to find runs
// with ever-growing epochs in a finite state space.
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
    /// Reruns the handler with all nonzero epochs increased by the same amount, and returns whether
    /// the handler behaves the same. An epoch of 0 is not increased, so it can explain a
    /// difference. If the handler behaves differently although no epoch is 0, this method throws,
    /// because the protocol has declared its epoch fields wrongly.
    [[nodiscard]] bool shifts(const Invocation& invocation, const Outcome& first);

 private:
    [[nodiscard]] bool shifts_by(Epoch by, Invocation invocation, Outcome expected);
    [[nodiscard]] bool has_zero_epoch(const Invocation& invocation) const;

    const ProtocolInstance& instance_;
    Handlers& handlers_;
};

}  // namespace electionlab::check
