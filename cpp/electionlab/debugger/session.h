// The back end of the debugger. It holds the branches of a run and answers the page's requests.
//
// Requests and replies are JSON-like dictionaries. They pass through the Python module in a
// notebook and through the WebAssembly module in a saved page, so both behave alike.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "electionlab/core/value.h"
#include "electionlab/sim/cluster.h"

namespace electionlab::debugger {

/// The names of the actions that a page may request, which are those that take effect immediately.
std::vector<std::string> allowed_actions();

/// Hooks for a caller that wraps clusters in objects of its own, as Python does.
struct Host {
    /// Copies the cluster of the current branch for a new branch.
    std::function<std::shared_ptr<Cluster>(Cluster&)> fork = [](Cluster& c) { return c.fork(); };
    /// Called after each new event in the current branch.
    std::function<void(Cluster&, const Event&)> observe = [](Cluster&, const Event&) {};
};

/// One possible history of the run. The user gets a new branch by forking the run or by changing it
/// at an earlier event.
struct Branch {
    std::string name;
    std::shared_ptr<Cluster> cluster;
    std::int64_t parent = -1;  ///< index of the branch that it was forked from; -1 for the first
    /// The number of the last event that this branch shares with its parent.
    std::int64_t parted = 0;
    /// If set, the branch ends at this event, although its cluster has recorded later events. A
    /// fork or an undo sets this field, and the next new event clears it.
    std::optional<std::int64_t> end{};
    /// Whether this branch was created to save the events that an action in the past replaced.
    /// Undoing that action switches back to this branch.
    bool displaced = false;
    std::int64_t version = 0;  ///< incremented whenever the trace rows change
    std::optional<Trace> cached{};
    std::tuple<std::int64_t, std::size_t, std::shared_ptr<const Action>> seen{};

    [[nodiscard]] std::int64_t last() const { return end.value_or(cluster->last_step()); }
    [[nodiscard]] bool in_past() const { return cluster->steps() < last(); }
    /// Returns a copy of the cluster as it was right after `event`.
    [[nodiscard]] std::unique_ptr<Cluster> at(std::int64_t event) const;
    /// Returns the trace of the whole branch, even if the cluster is at an earlier event.
    const Trace& trace();
    /// Marks the trace rows as changed, and drops the cached trace.
    void touch();
    /// Picks up changes that were made to the cluster outside the session.
    void refresh();
};

class Session {
 public:
    /// `cluster` becomes the first branch, and must record its history. The keys of `options` are:
    /// - `by_hand`: if true, no event happens automatically after the recorded run.
    /// - `bookmarks`: a list of {event, label}.
    /// - `appearance`: entries that are passed on to the page in `about`.
    Session(std::shared_ptr<Cluster> cluster, const Value& options, Host host = {});

    /// Carries out the request that the key `do` names, and returns the reply. If the request is
    /// invalid, the reply has the key `error`.
    Value answer(const Value& request);

    [[nodiscard]] std::int64_t current() const { return current_; }
    [[nodiscard]] const std::vector<Branch>& branches() const { return branches_; }
    [[nodiscard]] Branch& branch() { return branches_[static_cast<std::size_t>(current_)]; }

 private:
    using Dict = Value::Dict;
    struct Bookmark {
        std::int64_t branch;
        std::int64_t event;
        std::string label;
    };

    // Each of these functions handles one kind of request. The comment next to a function lists the
    // keys that it reads from the request.
    Dict hello(const Value& request);
    // Reads the key `version`. The reply includes the timeline only if that version is outdated.
    Dict state(const Value& request);
    Dict animation(const Value& request);  // key: event
    Dict step(const Value& request);
    Dict seek(const Value& request);     // keys: event, at_ms
    Dict advance(const Value& request);  // key: to_ms
    Dict run_to(const Value& request);   // keys: what, within_ms
    Dict settle(const Value& request);
    Dict act(const Value& request);   // keys: actions, event, at_ms, unseen
    Dict undo(const Value& request);  // key: event
    Dict fork(const Value& request);
    Dict switch_to(const Value& request);  // key: branch
    Dict compare(const Value& request);    // keys: branch, event
    Dict rows(const Value& request);       // keys: first, last
    // Reads the key `label` to add a bookmark, or `remove` with the index of a bookmark to delete.
    Dict bookmark(const Value& request);
    Dict record(const Value& request);

    Cluster& cluster() { return *branch().cluster; }
    Dict state_with(const Value& request, const char* key, Value value);
    std::int64_t shown_event(const Value& request);
    std::int64_t named_branch(const Value& request) const;
    void on_event(const Event& event);
    void run(Instant until, std::int64_t events);
    void go_to(std::int64_t event);
    Branch& add_branch(const std::string& origin);
    void save_later_events(bool displaced);

    Host host_;
    bool by_hand_;
    Dict about_;
    std::vector<Branch> branches_;
    std::int64_t current_ = 0;
    std::vector<Bookmark> bookmarks_;
};

}  // namespace electionlab::debugger
