// Epochs that only grow: a protocol that compares them, and never asks how large one is, does the
// same when all of them are greater. So runs that never end can be found among states that do.
#pragma once

#include "electionlab/check/transitions/handlers.h"
#include "electionlab/check/transitions/subject.h"

namespace electionlab::check {

class Epochs {
 public:
    Epochs(const Subject& subject, Handlers& handlers) : subject_(subject), handlers_(handlers) {}

    /// The least that is not 0, of a node or a message; 0: there is none.
    template <class Thing>
    [[nodiscard]] Epoch least(const Thing& thing) const {
        Epoch least = 0;
        for (const Epoch epoch : subject_.epochs(thing)) {
            least = epoch != 0 && (least == 0 || epoch < least) ? epoch : least;
        }
        return least;
    }
    /// Makes all that are not 0 greater.
    template <class Thing>
    void raise(Thing& thing, Epoch by) const {
        subject_.raise_epochs(thing, by);
    }
    /// Whether the node would do the same if all epochs were greater, found out by running the
    /// handler again. Throws if that is not so though none is 0: then they are no epochs.
    [[nodiscard]] bool shifts(const Situation& situation, const Outcome& first);

 private:
    [[nodiscard]] bool shifts_by(Epoch by, Situation situation, Outcome expected);
    [[nodiscard]] bool has_none(const Situation& situation) const;

    const Subject& subject_;
    Handlers& handlers_;
};

}  // namespace electionlab::check
