// Builds the global state that a transition leads to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "electionlab/check/space/space.h"

namespace electionlab::check {

class Successor {
 public:
    /// Prepares to apply `transition` to the state `before`. Calling `make` then encodes the new
    /// state as 32-bit words and appends them to `out`.
    Successor(Space& space, GlobalState before, const Transition& transition,
              std::vector<std::uint32_t>& out);
    void make();

 private:
    using Iterator = std::vector<std::uint32_t>::iterator;

    void react(const Reaction& reaction);
    void tick();
    // Returns the position in `out_` of the new state's first item. An item is a message in flight
    // or an armed timer. Timers are items only if time is modelled.
    [[nodiscard]] Iterator first_item() {
        return out_.begin() + static_cast<std::ptrdiff_t>(begin_ + space_.head_);
    }
    void copy_without(std::uint32_t item);
    void put(std::uint32_t item);
    template <class Gone>
    void remove_items(const Gone& gone) {
        out_.erase(std::remove_if(first_item(), out_.end(), gone), out_.end());
    }

    Space& space_;
    const GlobalState before_;
    const Transition& transition_;
    const Step& step_;
    std::vector<std::uint32_t>& out_;
    const std::size_t begin_;
    // Whether each new message is inserted at its sorted position, so that no final sort is needed.
    bool keeps_order_;
};

}  // namespace electionlab::check
