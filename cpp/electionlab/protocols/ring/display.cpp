// What pictures show of the elections on rings and graphs (see node/display.h).
#include "electionlab/node/display.h"

namespace electionlab {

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
        .values = {{"greatest", "{memory.greatest}", "memory.round"}},
        .compute = [](ShownNode& node) {
            const ShownField round = node.state["memory.round"], last = node.state["memory.rounds"];
            if (node.is_up() && round) {
                // A node that has decided has counted past its last round.
                node.add("round", (round.number() > last.number() ? last : round).text() + " of " +
                                      last.text());
            }
        }};
    return display;
}

}  // namespace electionlab
