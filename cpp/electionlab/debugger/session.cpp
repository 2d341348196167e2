#include "electionlab/debugger/session.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/names.h"
#include "electionlab/debugger/goals.h"
#include "electionlab/debugger/snapshot.h"

namespace electionlab::debugger {
namespace {

using List = Value::List;

// One request runs at most this many events, so that the debugger's page stays responsive.
constexpr std::int64_t max_events = 20'000;
constexpr std::int64_t animation_events = 200;
// A batch of the animation ends early when its snapshots hold this many pending events in all.
constexpr std::size_t animation_pending = 20'000;
constexpr std::int64_t max_compared_rows = 200;
// An exported recording stores a full snapshot of the cluster once every `key_interval` events. For
// each event in between, it stores only what that event changed.
constexpr std::int64_t key_interval = 128;
constexpr std::size_t max_branches = 256, max_actions = 2500, longest_label = 200;
// The animation ends if the wait for the next event is longer than this. The value must equal
// FAR_MS in the debugger's JavaScript.
constexpr Duration far_future = seconds(10'000);
constexpr const char* by_hand_note =
    "Nothing happens on its own here: choose a message or a timer.";

std::int64_t number_in(const Value& request, const char* key, std::int64_t low, std::int64_t high) {
    if (request[key].is_null()) {
        invalid(key, "None", "must be a whole number");
    }
    return Reader(request, "").integer(key, 0, low, high);
}

Instant time_in(const Value& request, const char* key) {
    return {std::llround(Reader(request, "").number(key, 0, 0, 1e12) * 1e6)};
}

Instant next_due(const Cluster& cluster) {
    Instant soonest = Instant::never();
    for (const PendingEvent& event : cluster.pending()) {
        soonest = std::min(soonest, event.at);
    }
    return soonest;
}

// Advances the cluster's clock to `time`. Does nothing if an event is due at or before `time`.
void wait_until(Cluster& cluster, Instant time) {
    if (cluster.now() < time && time < next_due(cluster)) {
        cluster.run(time, 1, StopWhen::never, {});
    }
}

// Returns a predicate that detects a new leader. The predicate is true after an event in which a
// node became leader, or in which a leader moved to a new epoch.
std::function<bool(const Event&)> new_leader_in(const Cluster& cluster) {
    auto test = [&cluster, views = std::vector<View>(cluster.members())](const Event&) mutable {
        bool found = false;
        for (NodeId node = 1; node <= cluster.members(); ++node) {
            const View now = cluster.view(node), was = std::exchange(views[node - 1], now);
            found |= now.role == Role::leader && (was.role != now.role || was.epoch != now.epoch);
        }
        return found;
    };
    test({});
    return test;
}

Value rows_between(const Trace& trace, std::int64_t after, std::int64_t last) {
    const std::int64_t begin = rows_through(trace, after), end = rows_through(trace, last);
    const std::int64_t cut = std::min(end, begin + max_compared_rows);
    return Value::Dict{{"rows", log_rows(trace, begin, cut)}, {"more", end - cut}};
}

// Returns a snapshot of the cluster after each event from `first` to `last`. The first snapshot is
// complete, and each later one holds only the differences from the previous snapshot. After
// the second snapshot, the list ends as soon as they hold more than `most_pending` pending events.
List states_of(Cluster& copy, std::int64_t first, std::int64_t last,
               std::size_t most_pending = SIZE_MAX) {
    List states;
    Value before;
    std::size_t pending = 0;
    for (std::int64_t event = first; event <= last; ++event) {
        if (states.size() >= 2 && pending > most_pending) {
            break;
        }
        copy.seek(event);
        Value now = snapshot(copy);
        pending += now["pending"].get_if<Value::Dict>()->size();
        states.push_back(event == first ? now : difference(before, now));
        before = std::move(now);
    }
    return states;
}

std::string label_in(const Value& mark, std::int64_t event) {
    std::string label = Reader(mark, "").text("label", "");
    for (std::size_t i = 0, characters = 0; i < label.size(); ++i) {
        // Counts UTF-8 characters by skipping continuation bytes.
        if ((label[i] & 0xc0) != 0x80 && ++characters > longest_label) {
            label.resize(i);
        }
    }
    return label.empty() ? "event " + std::to_string(event) : label;
}

}  // namespace

std::vector<std::string> allowed_actions() {
    std::vector<std::string> names{"isolate"};
    for (std::size_t i = 0; i < action_kinds; ++i) {
        if (const auto kind = static_cast<ActionKind>(i);
            !has_property(kind, ActionProperty::is_for_scripts)) {
            names.emplace_back(enum_name(kind));
        }
    }
    std::ranges::sort(names);
    return names;
}

// --- branches ------------------------------------------------------------------------------------

std::unique_ptr<Cluster> Branch::at(std::int64_t event) const {
    auto copy = cluster->fork();
    copy->seek(event);
    return copy;
}

const Trace& Branch::trace() {
    if (!cached) {
        cached = in_past() ? at(last())->trace() : cluster->trace();
    }
    return *cached;
}

void Branch::touch() {
    ++version;
    cached.reset();
}

void Branch::refresh() {
    const std::vector<JournalEntry> journal = cluster->journal();
    std::shared_ptr<const Action> newest;
    for (const JournalEntry& entry : journal) {
        newest = entry.action ? entry.action : newest;
    }
    const decltype(seen) now{cluster->last_step(), journal.size(), newest};
    const bool left_end = end && (*end > cluster->last_step() || *end < cluster->steps());
    if (left_end) {
        end.reset();
    }
    if (std::exchange(seen, now) != now || left_end) {
        touch();
    }
}

Branch& Session::add_branch(const std::string& origin) {
    if (branches_.size() >= max_branches) {
        invalid("branches", std::to_string(max_branches), "no more can be added");
    }
    const std::int64_t event = cluster().steps();
    const std::string name = "branch " + std::to_string(branches_.size() + 1) + " (" + origin +
                             " event " + std::to_string(event) + ")";
    branches_.push_back({name, host_.fork(cluster()), current_, event, branch().end});
    return branches_.back();
}

// Saves the events after the current event as a new branch of the run. Call this function before
// changing the run at a past event, because such a change discards all later events.
void Session::save_later_events(bool displaced) {
    if (!branch().in_past()) {
        return;
    }
    Branch& kept = add_branch("what followed");
    kept.displaced = displaced;
    kept.cluster->seek(kept.last());
    for (Bookmark& mark : bookmarks_) {
        if (mark.branch == current_ && mark.event > kept.parted) {
            mark.branch = std::ssize(branches_) - 1;
        }
    }
}

// --- requests ------------------------------------------------------------------------------------

Session::Session(std::shared_ptr<Cluster> first, const Value& options, Host host)
    : host_(std::move(host)), by_hand_(options["by_hand"] == Value(true)), about_(about(*first)) {
    branches_.push_back({"branch 1", std::move(first)});
    about_.emplace_back("by_hand", by_hand_);
    if (const auto* appearance = options["appearance"].get_if<Dict>()) {
        about_.insert(about_.end(), appearance->begin(), appearance->end());
    }
    if (const auto* marks = options["bookmarks"].get_if<List>()) {
        for (const Value& mark : *marks) {
            const std::int64_t event = number_in(mark, "event", 0, branch().last());
            bookmarks_.push_back({0, event, label_in(mark, event)});
        }
    }
}

Value Session::answer(const Value& request) {
    using S = Session;
    static constexpr std::pair<const char*, Dict (S::*)(const Value&)> handlers[] = {
        {"hello", &S::hello},
        {"state", &S::state},
        {"animation", &S::animation},
        {"step", &S::step},
        {"seek", &S::seek},
        {"advance", &S::advance},
        {"run_to", &S::run_to},
        {"deliver_all", &S::deliver_all},
        {"act", &S::act},
        {"undo", &S::undo},
        {"fork", &S::fork},
        {"switch", &S::switch_to},
        {"compare", &S::compare},
        {"rows", &S::rows},
        {"bookmark", &S::bookmark},
        {"record", &S::record},
        {"judge", &S::judge}};
    for (Branch& each : branches_) {
        each.refresh();
    }
    // Prepare the error message for an unknown request. The message lists all valid requests. The
    // loop below adds every name except "export", which the session's caller handles.
    std::string error = "do=" + show(request["do"]) + ": must be one of export";
    try {
        for (const auto& [name, handler] : handlers) {
            if (request["do"] == Value(name)) {
                return (this->*handler)(with_large_labels(request, cluster().labels()));
            }
            error.append(", ").append(name);
        }
    } catch (const InvalidArgument& refusal) {
        error = refusal.what();
    }
    return state_with(request, "error", error);
}

Value::Dict Session::hello(const Value& request) { return state_with(request, "about", about_); }

Value::Dict Session::state(const Value& request) {
    branch().refresh();
    List branches, bookmarks;
    for (const Branch& b : branches_) {
        const Value parent = b.parent < 0 ? Value() : Value(b.parent);
        branches.emplace_back(
            Dict{{"name", b.name}, {"parent", parent}, {"parted", b.parted}, {"last", b.last()}});
    }
    for (const Bookmark& m : bookmarks_) {
        bookmarks.emplace_back(Dict{{"branch", m.branch}, {"event", m.event}, {"label", m.label}});
    }
    const Value version = List{current_, branch().version};
    const std::int64_t event = cluster().steps();
    Dict reply{{"branch", current_},
               {"branches", std::move(branches)},
               {"version", version},
               {"last", branch().last()},
               {"snapshot", snapshot(cluster())},
               {"before", event == 0 ? Value() : snapshot(*branch().at(event - 1))},
               {"bookmarks", std::move(bookmarks)}};
    if (request["version"] != version) {
        reply.emplace_back("timeline", timeline(branch().trace()));
    }
    return reply;
}

Value::Dict Session::state_with(const Value& request, const char* key, Value value) {
    Dict reply = state(request);
    reply.emplace_back(key, std::move(value));
    return reply;
}

// Validates and returns `request["event"]`, the number of the event that the debugger's page shows.
// Normally the event must be part of the recorded run. A request with the key `at_ms` may name a
// later event, because it comes from an animation that can be ahead of the recorded run.
std::int64_t Session::shown_event(const Value& request) {
    const bool ahead = !by_hand_ && !request["at_ms"].is_null();
    return number_in(request, "event", 0, branch().last() + (ahead ? max_events : 0));
}

std::unique_ptr<Cluster> Session::shown(const Value& request) {
    const std::int64_t event = request["event"].is_null() ? branch().last() : shown_event(request);
    auto copy = branch().at(std::min(event, branch().last()));
    copy->run(Instant::never(), event - copy->steps(), StopWhen::never, {});
    wait_until(*copy, time_in(request, "at_ms"));
    return copy;
}

std::int64_t Session::named_branch(const Value& request) const {
    return number_in(request, "branch", 0, std::ssize(branches_) - 1);
}

// --- moving in time ------------------------------------------------------------------------------

void Session::on_event(const Event& event) {
    branch().end.reset();
    branch().touch();
    host_.observe(cluster(), event);
}

void Session::run(Instant until, std::int64_t events) {
    cluster().run(until, events, StopWhen::never, [this](const Event& event) {
        on_event(event);
        return false;
    });
}

// Moves the cluster to the state right after `event`. If that event lies beyond the end of the
// recorded run, the missing events are simulated.
void Session::go_to(std::int64_t event) {
    cluster().seek(std::min(event, branch().last()));
    run(Instant::never(), event - cluster().steps());
}

Value::Dict Session::step(const Value& request) {
    if (by_hand_ && !branch().in_past()) {
        return state_with(request, "note", by_hand_note);
    }
    const std::int64_t next = cluster().steps() + 1;
    go_to(next);
    return state_with(request, "note", cluster().steps() < next ? "No events are left." : "");
}

Value::Dict Session::seek(const Value& request) {
    go_to(shown_event(request));
    return state(request);
}

// Returns the snapshots and trace rows that the debugger's page needs to animate the run, starting
// at `request["event"]`. The animation may go beyond the end of the recorded run. Those further
// events are simulated on a copy of the cluster, so the recorded run is unchanged.
Value::Dict Session::animation(const Value& request) {
    const std::int64_t first = number_in(request, "event", 0, branch().last() + max_events);
    const auto copy = branch().at(branch().last());
    const auto is_over = [&] { return by_hand_ || next_due(*copy) - copy->now() > far_future; };
    while (copy->steps() < first + animation_events && !is_over() && copy->step()) {
    }
    const std::int64_t end = copy->steps(), begin = std::min(first, end);
    const bool ends_there = is_over();
    List states =
        states_of(*copy, begin, std::min(first + animation_events, end), animation_pending);
    const std::int64_t last = begin + std::ssize(states) - 1;
    const bool complete = last == end && ends_there;
    const Trace& trace = last <= branch().last() ? branch().trace() : copy->trace();
    List log = log_rows(trace, rows_through(trace, first), rows_through(trace, last));
    return {{"states", std::move(states)},
            {"rows", std::move(log)},
            {"complete", complete},
            {"ahead", !by_hand_}};
}

Value::Dict Session::advance(const Value& request) {
    const Instant time = time_in(request, "to_ms");
    if (branch().in_past()) {
        go_to(std::clamp(event_at(branch().trace(), time), cluster().steps(), branch().last()));
    } else if (!by_hand_ && time > cluster().now()) {
        run(time, max_events);
    }
    const bool idle = !branch().in_past() && (by_hand_ || cluster().pending().empty());
    return state_with(request, "idle", idle);
}

// Runs until the leader changes, an invariant is violated, or a given condition holds. The
// request's key `what` selects one of the three. The search uses a copy of the cluster, so the real
// cluster does not advance if nothing is found.
Value::Dict Session::run_to(const Value& request) {
    if (by_hand_) {
        throw InvalidArgument(by_hand_note);
    }
    const Value &what = request["what"], &within = request["within_ms"];
    const auto copy = branch().at(branch().last());
    const Instant start = copy->now();
    const Instant until =
        start + (within.is_null() ? copy->time_limit() : duration_from_ms(within, "within_ms"));
    bool found = false;
    std::string sought = "match";
    if (what == Value("leader")) {
        sought = "leader change";
        found = copy->run(until, max_events, StopWhen::never, new_leader_in(*copy));
    } else if (what == Value("violation")) {
        sought = "violation";
        found = copy->run(until, max_events, StopWhen::violation, {});
    } else if (what.get_if<Dict>() != nullptr) {
        const Condition condition = condition_from_value(what, copy->scope(), "what");
        const auto holds = [&](const Event&) { return copy->holds(condition); };
        found = holds({}) || copy->run(until, max_events, StopWhen::never, holds);
    } else {
        invalid("what", show(what), "must be 'leader', 'violation' or a condition");
    }
    if (found) {
        go_to(copy->steps());
        return state_with(request, "note", "");
    }
    const std::string searched = std::to_string((copy->now() - start).ns / ms(1).ns);
    return state_with(
        request, "note",
        "There is no " + sought + " within the next " + searched + " ms unless you intervene.");
}

// --- changing the run ----------------------------------------------------------------------------

// Delivers all messages in flight without letting time pass.
Value::Dict Session::deliver_all(const Value& request) {
    save_later_events(false);
    for (std::int64_t events = 0; events < max_events; ++events) {
        const Event* event = cluster().deliver_next();
        if (event == nullptr) {
            return state(request);
        }
        on_event(*event);
    }
    throw InvalidArgument("Messages are still in flight after " + std::to_string(max_events) +
                          " events.");
}

Value::Dict Session::act(const Value& request) {
    const auto* given = request["actions"].get_if<List>();
    if (given == nullptr || given->empty() || given->size() > max_actions) {
        throw InvalidArgument("actions: must be a list of 1 to " + std::to_string(max_actions) +
                              " actions");
    }
    const std::vector<std::string> allowed = allowed_actions();
    std::vector<Action> actions;
    for (const Value& action : *given) {
        const std::string name = Reader(action, "action").text("action", "");
        if (std::find(allowed.begin(), allowed.end(), name) == allowed.end()) {
            invalid("action", show(name), must_be_one_of(name, allowed));
        }
        actions.push_back(action_from_value(action, cluster().scope()));
    }
    const auto event = request["event"].is_null() ? cluster().steps() : shown_event(request);
    const Instant time = time_in(request, "at_ms");

    // Try the actions on a copy first, so that either all of them are applied or none.
    const auto trial = branch().at(std::min(event, branch().last()));
    trial->run(Instant::never(), event - trial->steps(), StopWhen::never, {});
    wait_until(*trial, time);
    for (const Action& action : actions) {
        trial->apply(action);
    }

    go_to(event);
    // Applying an action in the past discards all later events. Save them as a branch, so that the
    // user can return to them. Skip this if the user has never seen them.
    if (request["unseen"] != Value(true)) {
        save_later_events(true);
    }
    wait_until(cluster(), time);
    for (const Action& action : actions) {
        on_event(cluster().apply(action));
    }
    return state(request);
}

// Undoes the actions that were applied after the request's `event`. The run continues as if those
// actions had never happened.
Value::Dict Session::undo(const Value& request) {
    const std::int64_t event = number_in(request, "event", 0, branch().last());
    for (std::size_t i = branches_.size(); i-- > 0;) {
        Branch& other = branches_[i];
        if (other.displaced && other.parted == event &&
            last_shared_event(other.trace(), branch().trace()) >= event) {
            for (Bookmark& mark : bookmarks_) {
                if (mark.branch == current_ && mark.event <= event) {
                    mark.branch = static_cast<std::int64_t>(i);
                }
            }
            other.displaced = false;
            current_ = static_cast<std::int64_t>(i);
            cluster().seek(event);
            return state(request);
        }
    }
    cluster().seek(event);
    save_later_events(false);
    branch().end = event;
    branch().touch();
    return state(request);
}

Value::Dict Session::fork(const Value& request) {
    Branch& added = add_branch("from");
    added.end = added.parted;
    current_ = std::ssize(branches_) - 1;
    return state(request);
}

Value::Dict Session::switch_to(const Value& request) {
    current_ = named_branch(request);
    return state(request);
}

// --- inspecting the run --------------------------------------------------------------------------

// Compares the current branch of the run with another branch. The reply holds a snapshot of the
// other branch, and the trace rows of both branches since they diverged. By default, the snapshot
// is taken at the current branch's simulated time.
Value::Dict Session::compare(const Value& request) {
    const std::int64_t number = named_branch(request);
    Branch& other = branches_[static_cast<std::size_t>(number)];
    const std::int64_t event =
        Reader(request, "")
            .integer("event", event_at(other.trace(), cluster().now()), 0, other.last());
    const std::int64_t parted = last_shared_event(branch().trace(), other.trace());
    return {{"branch", number},
            {"name", other.name},
            {"last", other.last()},
            {"parted", parted},
            {"snapshot", snapshot(*other.at(event))},
            {"since", Dict{{"here", rows_between(branch().trace(), parted, cluster().steps())},
                           {"there", rows_between(other.trace(), parted, event)}}}};
}

Value::Dict Session::rows(const Value& request) {
    const std::int64_t first = number_in(request, "first", 0, INT32_MAX);
    const std::int64_t last = number_in(request, "last", first, first + 4 * chunk_rows);
    return {{"version", List{current_, branch().version}},
            {"first", first},
            {"rows", log_rows(branch().trace(), first, last)}};
}

Value::Dict Session::bookmark(const Value& request) {
    if (request["remove"].is_null()) {
        bookmarks_.push_back({current_, cluster().steps(), label_in(request, cluster().steps())});
    } else {
        const std::int64_t index = number_in(request, "remove", 0, std::ssize(bookmarks_) - 1);
        bookmarks_.erase(bookmarks_.begin() + static_cast<std::ptrdiff_t>(index));
    }
    return state(request);
}

Value::Dict Session::judge(const Value& request) {
    return {{"criteria", homework::judge(*shown(request), request["task"])}};
}

// Exports the current branch of the run as JSON Lines, so that a web page can play it back without
// the simulator. The output holds a header, every trace row, and the state after every event.
Value::Dict Session::record(const Value&) {
    const Trace& trace = branch().trace();
    const std::int64_t last = branch().last();
    List marks;
    for (const Bookmark& m : bookmarks_) {
        if (m.branch == current_ && m.event <= last) {
            marks.emplace_back(Dict{{"branch", 0}, {"event", m.event}, {"label", m.label}});
        }
    }
    std::string text;
    const auto write = [&](const List& lines) {
        for (const Value& line : lines) {
            text.append(line.to_json()).push_back('\n');
        }
    };
    write(List(1, Dict{{"about", about_},
                       {"events", last},
                       {"key", key_interval},
                       {"timeline", timeline(trace)},
                       {"bookmarks", marks}}));
    for (std::int64_t row = 0; row < std::ssize(trace); row += chunk_rows) {
        write(log_rows(trace, row, row + chunk_rows));
    }
    const auto copy = branch().at(0);
    for (std::int64_t event = 0; event <= last; event += key_interval) {
        write(states_of(*copy, event, std::min(event + key_interval - 1, last)));
    }
    return {{"text", std::move(text)}};
}

}  // namespace electionlab::debugger
