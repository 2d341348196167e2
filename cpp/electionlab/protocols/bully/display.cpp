// What pictures show of Bully and Garcia-Molina's elections (see node/display.h).
#include "electionlab/node/display.h"

namespace electionlab {
namespace {

void bully_values(ShownNode& node) {
    if (const std::string phase = node.state["memory.phase"].text(); phase != "idle") {
        node.add("waits for", phase == "awaits_answer"        ? "Ok"
                              : phase == "awaits_coordinator" ? "leader"
                                                              : "followers");
    }
}

}  // namespace

const Display& bully_display() {
    using enum Sign;
    static const Display display{.labels = {{"Election", ask, "Election"},
                                            {"Ok", yes, "Ok"},
                                            {"Coordinator", lead, "Coordinator"},
                                            {"Heartbeat", beat, "heartbeat"},
                                            {"Join", yes, "join"}},
                                 .compute = bully_values};
    return display;
}

const Display& garcia_molina_display() {
    using enum Sign;
    static const Display display{.labels = {{"AreYouThere", ask, "there?"},
                                            {"AreYouNormal", beat, "normal?"},
                                            {"Halt", ask, "halt"},
                                            {"NewCoordinator", lead, "coordinator"},
                                            {"Ready", lead, "ready"},
                                            {"Answer", ack, "yes", "yes"},
                                            {"Answer", no, "no"}},
                                 .values = {{"state", "{memory.status}"}}};
    return display;
}

const Display& invitation_display() {
    using enum Sign;
    static const Display display{
        .labels = {{"AreYouCoordinator", beat, "coordinator?"},
                   {"AreYouThere", ask, "there?"},
                   {"Invite", ask, "join {group}?"},
                   {"Accept", yes, "accept"},
                   {"Ready", lead, "ready"},
                   // A coordinator asks everybody all the time, so a "no" is routine as well.
                   {"Answer", ack, "{yes}"}},
        .values = {{"state", "{memory.status}"}, {"members", "{memory.up}", "memory.up"}}};
    return display;
}

}  // namespace electionlab
