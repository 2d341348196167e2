// The back end of the debugger. It holds the alternative histories (branches) of a run, and answers
// requests from the debugger's web page.
//
// Requests and replies are JSON-like dictionaries. A notebook sends them through the Python module,
// and a saved web page sends them through the WebAssembly module. The debugger therefore behaves
// the same in both.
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

/// Returns the names of the actions that the debugger's page may request. Only actions that take
/// effect immediately are allowed.
std::vector<std::string> allowed_actions();

/// Callbacks that tell the host program about new branches and events. The Python bindings need
/// them to wrap each cluster in a Python object.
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
    /// The index of the branch from which this branch was forked, or -1 for the first branch.
    std::int64_t parent = -1;
    /// The number of the last event that this branch shares with its parent.
    std::int64_t parted = 0;
    /// If set, the branch ends at this event, and any later events that its cluster has recorded
    /// are hidden. A fork or an undo sets this field, and the next new event clears it.
    std::optional<std::int64_t> end{};
    /// Whether this branch is a saved copy of events that an action replaced. When the user applies
    /// an action at a past event, the debugger saves the later events in a new branch and sets this
    /// flag. Undoing the action switches back to the saved branch.
    bool displaced = false;
    /// A counter that is incremented whenever the branch's trace changes.
    std::int64_t version = 0;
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
    /// Checks whether code outside the debugger has changed the cluster, and if so, drops the
    /// cached trace.
    void refresh();
};

class Session {
 public:
    /// Starts a debugging session with `cluster` as its first branch. The cluster must record its
    /// history. The keys of `options` are:
    /// - `by_hand`: if true, the user must trigger every event after the end of the recorded run.
    /// - `bookmarks`: a list of {event, label}.
    /// - `appearance`: display settings, which are passed on to the debugger's page in `about`.
    Session(std::shared_ptr<Cluster> cluster, const Value& options, Host host = {});

    /// Carries out a request and returns the reply. `request["do"]` names the kind of request. If
    /// the request is invalid, the reply has the key `error`. A request names nodes by label.
    Value answer(const Value& request);

    /// Returns a copy of the current branch's cluster at the moment that the debugger's page shows.
    /// The request's keys `event` and `at_ms` name that moment, which may be ahead of the recorded
    /// run. Without `event`, it is the end of the branch.
    [[nodiscard]] std::unique_ptr<Cluster> shown(const Value& request);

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
    // Returns the current state of the session. The request's key `version` says which version of
    // the trace the debugger's page already has. The reply includes a summary of the trace
    // (`timeline`) only if that version is outdated.
    Dict state(const Value& request);
    Dict animation(const Value& request);  // reads the request's key `event`
    Dict step(const Value& request);
    Dict seek(const Value& request);     // reads the request's keys `event` and `at_ms`
    Dict advance(const Value& request);  // reads the request's key `to_ms`
    Dict run_to(const Value& request);   // reads the request's keys `what` and `within_ms`
    Dict deliver_all(const Value& request);
    // Reads the request's keys `actions`, `event`, `at_ms` and `unseen`.
    Dict act(const Value& request);
    Dict undo(const Value& request);  // reads the request's key `event`
    Dict fork(const Value& request);
    Dict switch_to(const Value& request);  // reads the request's key `branch`
    Dict compare(const Value& request);    // reads the request's keys `branch` and `event`
    Dict rows(const Value& request);       // reads the request's keys `first` and `last`
    // Adds a bookmark with the request's `label`. If the request has the key `remove`, it deletes
    // the bookmark with that index instead.
    Dict bookmark(const Value& request);
    Dict record(const Value& request);
    Dict judge(const Value& request);  // reads the request's keys `task`, `event` and `at_ms`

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
