// One step of a run that the checker explores.
#pragma once

#include <cstdint>
#include <string_view>

#include "electionlab/check/transitions/rules.h"
#include "electionlab/core/ids.h"

namespace electionlab::check {

enum class StepKind : std::uint8_t {
    deliver,
    drop_at_down,  ///< a message is lost because its receiver is down or its link is cut
    lose,
    duplicate,
    fire,
    crash,
    restart,
    restart_empty,
    reboot,
    pause,
    resume,
    partition,
    heal,
    command,
    tick,  ///< time advances by one tick
    /// A node starts. This is a separate step only if starting involves a random draw.
    start,
};

using electionlab::enum_name;
constexpr std::string_view enum_name(StepKind kind) {
    constexpr std::string_view names[] = {"deliver", "arrive_in_vain", "lose",    "duplicate",
                                          "fire",    "crash",          "restart", "restart_empty",
                                          "reboot",  "pause",          "resume",  "partition",
                                          "heal",    "command",        "tick",    "start"};
    return static_cast<std::size_t>(kind) < 16 ? names[static_cast<std::size_t>(kind)] : "";
}

struct Step {
    StepKind kind = StepKind::deliver;
    NodeId node = no_node;  ///< the node that the step affects
    /// Identifies the message, timer, partition or command of this step, depending on `kind`.
    std::uint32_t what = 0;
    /// The number of the random outcome that this step uses, counted from 1. It is 0 if the step
    /// makes no random draw.
    std::uint32_t draw = 0;

    friend bool operator==(const Step&, const Step&) = default;
};

}  // namespace electionlab::check
