// The debugger without its page: the branches of a run, and the requests that move through them.
//
// Requests and replies are JSON-like dictionaries. In a notebook the Python module carries them,
// and in a saved page the WebAssembly module does, so both behave alike.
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

/// The names of the actions that a page may request: all that take effect immediately.
std::vector<std::string> allowed_actions();

/// Hooks for a caller that wraps clusters in objects of its own, as Python does.
struct Host {
    /// Copies the cluster of the current branch for a new branch.
    std::function<std::shared_ptr<Cluster>(Cluster&)> fork = [](Cluster& c) { return c.fork(); };
    /// Called after each new event in the current branch.
    std::function<void(Cluster&, const Event&)> observe = [](Cluster&, const Event&) {};
};

/// One possible history of the run.
struct Branch {
    std::string name;
    std::shared_ptr<Cluster> cluster;
    std::int64_t parent = -1;  ///< the branch that it split from; -1 for the first
    std::int64_t parted = 0;   ///< the last event that the two share
    /// A fork ends where it split, although its cluster remembers more, until something happens.
    std::optional<std::int64_t> end{};
    bool displaced = false;    ///< an action replaced this future, and "undo" returns to it
    std::int64_t version = 0;  ///< changes whenever the rows do
    std::optional<Trace> cached{};
    std::tuple<std::int64_t, std::size_t, std::shared_ptr<const Action>> seen{};

    [[nodiscard]] std::int64_t last() const { return end.value_or(cluster->last_step()); }
    [[nodiscard]] bool in_past() const { return cluster->steps() < last(); }
    /// A copy of the cluster right after an event.
    [[nodiscard]] std::unique_ptr<Cluster> at(std::int64_t event) const;
    /// The whole run, even if the cluster has gone back.
    const Trace& trace();
    /// Marks the rows as changed.
    void touch();
    /// Picks up changes that were made to the cluster outside the session.
    void refresh();
};

class Session {
 public:
    /// `cluster` must record; it becomes the first branch. `options` has `by_hand` (nothing happens
    /// on its own after the recorded run), `bookmarks` (a list of {event, label}) and `look`
    /// (entries that are passed on to the page in `about`).
    Session(std::shared_ptr<Cluster> cluster, const Value& options, Host host = {});

    /// Carries out the request named by `do`. If it is refused, the reply has an `error`.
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

    // One function for each request. The comment lists its arguments.
    Dict hello(const Value& request);
    Dict state(const Value& request);  // version: the timeline is left out if it is current
    Dict film(const Value& request);   // event
    Dict step(const Value& request);
    Dict seek(const Value& request);     // event, at_ms
    Dict advance(const Value& request);  // to_ms
    Dict run_to(const Value& request);   // what, within_ms
    Dict settle(const Value& request);
    Dict act(const Value& request);   // actions, event, at_ms, unseen
    Dict undo(const Value& request);  // event
    Dict fork(const Value& request);
    Dict switch_to(const Value& request);  // branch
    Dict compare(const Value& request);    // branch, event
    Dict rows(const Value& request);       // first, last
    Dict bookmark(const Value& request);   // label or remove
    Dict record(const Value& request);

    Cluster& cluster() { return *branch().cluster; }
    Dict state_with(const Value& request, const char* key, Value value);
    std::int64_t shown_event(const Value& request);
    std::int64_t named_branch(const Value& request) const;
    void happened(const Event& event);
    void run(Instant until, std::int64_t events);
    void go_to(std::int64_t event);
    Branch& add_branch(const std::string& origin);
    void keep_future(bool displaced);

    Host host_;
    bool by_hand_;
    Dict about_;
    std::vector<Branch> branches_;
    std::int64_t current_ = 0;
    std::vector<Bookmark> bookmarks_;
};

}  // namespace electionlab::debugger
