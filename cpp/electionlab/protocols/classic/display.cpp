// What pictures show of the classic elections (see node/display.h).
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

const Display& ring_display() {
    using enum Sign;
    static const Display display{.labels = {{"Election", ask, "{visited}"},
                                            {"Coordinator", lead, "leader {leader}"},
                                            {"Ack", ack, "ack"},
                                            {"Heartbeat", beat, "heartbeat"}}};
    return display;
}

const Display& le_lann_display() {
    static const Display display{.labels = {{"Election", Sign::ask, "{id}"}},
                                 .values = {{"seen", "{memory.collected}", "memory.collected"}}};
    return display;
}

const Display& chang_roberts_display() {
    static const Display display{
        .labels = {{"Election", Sign::ask, "{id}"}, {"Elected", Sign::lead, "leader {leader}"}}};
    return display;
}

const Display& franklin_display() {
    static const Display display{
        .labels = chang_roberts_display().labels,
        .values = {{"state", "{memory.part}"}, {"round", "{memory.round}", "memory.round"}}};
    return display;
}

const Display& peterson_display() {
    static const Display display{
        .labels = chang_roberts_display().labels,
        .values = {{"state", "{memory.part}"},
                   {"temporary id", "{memory.temporary_id}", "memory.temporary_id"}}};
    return display;
}

const Display& hirschberg_sinclair_display() {
    using enum Sign;
    static const Display display{
        .labels = {{"Election", ask, "{id}, hop {hops}/{reach}"},
                   {"Reply", yes, "{id} ok", "ok"},
                   {"Reply", no, "{id} no"},
                   {"Elected", lead, "leader {leader}"}},
        .values = {{"state", "{memory.part}"}, {"reach", "{memory.reach}", "memory.reach"}}};
    return display;
}

const Display& itai_rodeh_display() {
    using enum Sign;
    static const Display display{.labels = {{"Election", ask, "id {id}", "unique"},
                                            {"Election", ask, "id {id}, tie"},
                                            {"Elected", lead, "elected"}},
                                 .values = {{"state", "{memory.part}"},
                                            {"id", "{memory.id}", "memory.round"},
                                            {"round", "{memory.round}", "memory.round"}}};
    return display;
}

const Display& flood_max_display() {
    static const Display display{
        .labels = {{"Greatest", Sign::ask, "{id}"}},
        .values = {{"greatest", "{memory.greatest}", "memory.round"},
                   {"round", "{memory.round} of {memory.rounds}", "memory.round"}}};
    return display;
}

}  // namespace electionlab
