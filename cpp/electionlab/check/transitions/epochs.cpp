#include "electionlab/check/transitions/epochs.h"

#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>

namespace electionlab::check {

bool Epochs::shifts(const Invocation& invocation, const Outcome& first) {
    if (!instance_.protocol.has().epochs) {
        return false;
    }
    const bool same = shifts_by(1, invocation, first) && shifts_by(1000, invocation, first);
    if (!same && !has_zero_epoch(invocation)) {
        throw std::runtime_error(
            std::string(instance_.description().about.name) +
            ": the fields declared by is_epoch do not behave like epochs: node " +
            instance_.labels.text(invocation.node.node) +
            " acts differently when all of them are increased");
    }
    return same;
}

bool Epochs::shifts_by(Epoch by, Invocation invocation, Outcome expected) {
    raise(invocation.node, by);
    if (invocation.message) {
        raise(*invocation.message, by);
    }
    Outcome again = handlers_.run(invocation);
    raise(expected.after, by);
    again.after.owners = expected.after.owners;
    if (expected.sends.size() != again.sends.size() || expected.broken != again.broken) {
        return false;
    }
    for (std::size_t i = 0; i < expected.sends.size(); ++i) {
        raise(expected.sends[i], by);
        again.sends[i].owners = expected.sends[i].owners;
    }
    return handlers_.same(expected, again);
}

// Whether any epoch in the node's state or in the message is 0. Such an epoch can make a correct
// handler fail the checker's test of epochs. The test adds a constant to the handler's input
// epochs, and expects the output epochs to grow by the same constant. But the test leaves an epoch
// of 0 unchanged.
bool Epochs::has_zero_epoch(const Invocation& invocation) const {
    const auto any_is_0 = [](const std::vector<Epoch>& epochs) {
        return std::any_of(epochs.begin(), epochs.end(), [](Epoch epoch) { return epoch == 0; });
    };
    return any_is_0(instance_.epochs(invocation.node)) ||
           (invocation.message && any_is_0(instance_.epochs(*invocation.message)));
}

}  // namespace electionlab::check
