#include "electionlab/check/transitions/epochs.h"

#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>

namespace electionlab::check {

bool Epochs::shifts(const Situation& situation, const Outcome& first) {
    if (!subject_.protocol.has().epochs) {
        return false;
    }
    const bool same = shifts_by(1, situation, first) && shifts_by(1000, situation, first);
    if (!same && !has_none(situation)) {
        throw std::runtime_error(
            std::string(subject_.description().about.name) +
            ": the fields declared by is_epoch do not behave like epochs: node " +
            std::to_string(situation.node.node) +
            " acts differently when all of them are increased");
    }
    return same;
}

bool Epochs::shifts_by(Epoch by, Situation situation, Outcome expected) {
    raise(situation.node, by);
    if (situation.message) {
        raise(*situation.message, by);
    }
    Outcome again = handlers_.run(situation);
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

// Whether any epoch in the input is 0. A zero is not shifted, so a handler that increments it may
// legitimately give a different result.
bool Epochs::has_none(const Situation& situation) const {
    const auto any_is_0 = [](const std::vector<Epoch>& epochs) {
        return std::any_of(epochs.begin(), epochs.end(), [](Epoch epoch) { return epoch == 0; });
    };
    return any_is_0(subject_.epochs(situation.node)) ||
           (situation.message && any_is_0(subject_.epochs(*situation.message)));
}

}  // namespace electionlab::check
