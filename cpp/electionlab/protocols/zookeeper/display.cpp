// What pictures show of Zab and of ZooKeeper's recipe and lock (see node/display.h).
#include "electionlab/services/display.h"

namespace electionlab {
namespace {

void zab_values(ShownNode& node) {
    const ShownField memory = node.state["memory"], proposal = memory["proposal"];
    if (const ShownField zxid = node.state["disk.last_zxid"]; zxid["epoch"]) {
        node.add("zxid", zxid.format("{epoch}:{counter}"));
    }
    if (memory["peer"].text() == "looking" && proposal["leader"]) {
        std::int64_t agreeing = 0;
        for (const ShownField& ballot : memory["votes"].items()) {
            agreeing += ballot["vote"].value() == proposal.value() ? 1 : 0;
        }
        node.voted_for = proposal["leader"].node();
        node.add("voted for", proposal["leader"].text());
        node.add_votes("votes", agreeing, node.state["voters"].number(), node.voted_for);
    }
}

// A node that has left the election answers with the leader that it follows.
MessageLabel zab_notification(const ShownField& message, const Value&) {
    if (message["state"].text() == "looking") {
        return {Sign::ask, message.format("vote for {vote.leader}")};
    }
    return {Sign::lead, message.format("leader {vote.leader}")};
}

void zookeeper_values(ShownNode& node) {
    if (!node.is_member()) {
        return add_znodes(node);
    }
    if (const ShownField own = node.state["memory.own"]) {
        node.add("znode", znode_text(own.text()));
    }
    std::string watched;
    for (const ShownField& watch : node.state["memory.client.watches"].items()) {
        watched.append(watched.empty() ? "" : " ").append(znode_text(watch["path"].text()));
    }
    if (!watched.empty()) {
        node.add("watches", watched);
    }
}

}  // namespace

const Display& zab_display() {
    using enum Sign;
    static const Display display{.labels = {{.kind = "Notification", .compute = zab_notification},
                                            {"FollowerInfo", ask, "follow"},
                                            {"LeaderInfo", ask, "epoch {epoch}?"},
                                            {"AckEpoch", yes, "yes"},
                                            {"NewLeader", entries, "history"},
                                            {"Ack", yes, "stored"},
                                            {"UpToDate", lead, "up to date"},
                                            {"Ping", beat, "ping"},
                                            {"Closed", no, "closed"},
                                            {"Proposal", entries, "proposal"},
                                            {"AckProposal", yes, "has {held}"},
                                            {"Commit", beat, "commit {committed}"}},
                                 .compute = zab_values};
    return display;
}

const Display& zk_recipe_display() {
    static const Display display{.labels = coordination_labels(), .compute = zookeeper_values};
    return display;
}

const Display& zk_lock_display() {
    static const Display display = [] {
        Display all = zk_recipe_display();
        all.labels.push_back({"Fence", Sign::ask, "step down"});
        all.labels.push_back({"Fenced", Sign::yes, "done"});
        return all;
    }();
    return display;
}

}  // namespace electionlab
