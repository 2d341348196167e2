// What pictures show of Paxos and Viewstamped Replication (see node/display.h).
#include "electionlab/node/display.h"

namespace electionlab {
namespace {

void add_promises(ShownNode& node) {
    node.add_votes("promises", std::ssize(node.state["memory.promises"].items()),
                   node.state["voters"].number(), node.state["node"].node());
}

void paxos_values(ShownNode& node) {
    const ShownField disk = node.state["disk"], accepted = disk["accepted"];
    node.add("promised", disk["promised"].text());
    node.add("accepted", accepted ? accepted.format("{value} in {ballot}") : "–");
    if (disk["chosen"]) {
        node.add("chosen", disk["chosen.value"].text());
    } else if (node.state["role"].text() == "candidate") {
        add_promises(node);
    }
}

void multi_paxos_values(ShownNode& node) {
    node.add("promised", node.state["disk.promised"].text());
    if (const std::string role = node.state["role"].text();
        role == "candidate" || role == "leader") {
        add_promises(node);
    }
}

void viewstamped_values(ShownNode& node) {
    const ShownField memory = node.state["memory"];
    if (memory["status"].text() == "view_change") {
        // The node itself has started the view change as well.
        node.add_votes("view change", std::ssize(memory["starting"].items()) + 1,
                       node.state["voters"].number(), node.state["node"].node());
    } else if (memory["status"].text() == "recovering") {
        node.add("state", "recovering");
    }
}

}  // namespace

const Display& paxos_display() {
    using enum Sign;
    static const Display display{
        .labels = {{"Prepare", ask, "Prepare {ballot}"},
                   {"Promise", yes, "Promise {ballot} (has {accepted.value})", "accepted"},
                   {"Promise", yes, "Promise {ballot}"},
                   {"Accept", entries, "Accept {proposal.ballot}: {proposal.value}"},
                   {"Accepted", yes, "Accepted {proposal.ballot}: {proposal.value}"},
                   {"Nack", no, "Nack {promised}"},
                   {"Chosen", lead, "Chosen: {proposal.value}"}},
        .compute = paxos_values};
    return display;
}

const Display& multi_paxos_display() {
    using enum Sign;
    static const Display display{.labels = {{"Prepare", ask, "Prepare {ballot}"},
                                            {"Promise", yes, "Promise {ballot}"},
                                            {"Accept", entries, "Accept slot {slot}"},
                                            {"AcceptReply", yes, "AcceptReply slot {slot}"},
                                            {"Heartbeat", beat, "heartbeat"},
                                            {"Missing", ask, "has only {held}"},
                                            {"Nack", no, "Nack {promised}"}},
                                 .compute = multi_paxos_values};
    return display;
}

const Display& viewstamped_display() {
    using enum Sign;
    static const Display display{.labels = {{"Prepare", entries, "Prepare {number}"},
                                            {"PrepareOk", yes, "PrepareOk {number}"},
                                            {"Commit", beat, "Commit {committed}"},
                                            {"StartViewChange", ask, "view {view}?"},
                                            {"DoViewChange", yes, "DoViewChange {view}"},
                                            {"StartView", lead, "StartView {view}"},
                                            {"Recovery", ask, "Recovery"},
                                            {"RecoveryResponse", yes, "in view {view}"},
                                            {"GetState", ask, "GetState"},
                                            {"NewState", entries, "NewState"}},
                                 .compute = viewstamped_values};
    return display;
}

}  // namespace electionlab
