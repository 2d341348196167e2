#include "electionlab/sweep/trial_runner.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <span>
#include <type_traits>

#include "electionlab/core/random.h"
#include "electionlab/sim/livelock_guard.h"

namespace electionlab {
namespace {

constexpr double none = std::numeric_limits<double>::quiet_NaN();
// The number of events that a trial runs before it checks again whether it was cancelled.
constexpr std::int64_t slice = 4096;

// Returns the latest possible time of a trial's first action, such as a crash. All trials begin
// with the same events (`SharedPrefix`), which are simulated in advance up to this time. Returns a
// negative time if there are no actions. Nothing is then simulated in advance, because a trial may
// end at any event. Trials with different initial leaders share nothing either.
Instant latest_first_action(const Experiment& experiment) {
    Instant latest =
        experiment.moments.empty() || !experiment.leaders.empty() ? Instant{-1} : Instant::never();
    for (const Experiment::TimedAction& moment : experiment.moments) {
        latest = std::min(latest, Instant{} + moment.at.max);
    }
    return latest;
}

// Returns whether the simulation has met the trial's end condition, `until`.
bool is_over(const Simulation& simulation, Until until) {
    // A switch would make the usual condition wait for the tests of the others.
    if (until == Until::agreed) [[likely]] {
        return simulation.monitor().incumbent_is_agreed();
    }
    if (until == Until::elected) {
        return simulation.monitor().incumbent() != no_node;
    }
    return until == Until::committed &&
           simulation.monitor().commits().first_commit() != Instant::never();
}

bool aims_at_leader(const Action& action) {
    return action.target == Target::leader ||
           std::ranges::any_of(action.groups, [](const auto& group) {
               return std::ranges::count(group, placeholder(Target::leader)) > 0;
           });
}

}  // namespace

TrialRunner::TrialRunner(Simulation simulation, std::shared_ptr<const Experiment> experiment)
    : simulation_(std::move(simulation)),
      experiment_(std::move(experiment)),
      prefix_(simulation_, latest_first_action(*experiment_)),
      seed_(simulation_.config().seed) {
    baseline_.incumbent = simulation_.config().initial_leader;
    baseline_.was_agreed = baseline_.incumbent != no_node;
}

std::int64_t TrialRunner::run(std::int64_t first, std::int64_t count, TrialTable& table,
                              std::int64_t offset, const std::atomic<bool>& cancelled,
                              std::atomic<std::int64_t>& finished) {
    cancelled_ = &cancelled;
    std::int64_t unreported = 0, done = 0;
    while (done < count && run_trial(static_cast<std::uint64_t>(first + done), table,
                                     static_cast<std::size_t>(offset + done))) {
        ++done;
        if (++unreported == 64 || simulation_.steps() > slice) {
            finished.fetch_add(std::exchange(unreported, 0), std::memory_order_relaxed);
            if (cancelled.load(std::memory_order_relaxed)) {
                break;
            }
        }
    }
    finished.fetch_add(unreported, std::memory_order_relaxed);
    return done;
}

// Runs the simulation up to the time `until`, or until the predicate `stop` holds. Sets `found` if
// `stop` ended the run. Returns false if the trials were cancelled meanwhile.
template <class Stop>
bool TrialRunner::run_until(Simulation& simulation, Instant until, const Stop& stop,
                            bool& found) const {
    for (LivelockGuard livelock(simulation.actors());;) {
        const std::int64_t before = simulation.steps();
        if constexpr (std::is_null_pointer_v<Stop>) {
            simulation.run(until, slice);
        } else {
            found = simulation.run_until_views(until, slice, stop);
        }
        if (found || simulation.steps() - before < slice) {
            return true;
        }
        if (cancelled_->load(std::memory_order_relaxed)) {
            return false;
        }
        if (simulation.protocol().has().side_effects) {
            // Check for a livelock, in which events keep running but time never advances. Only
            // protocols written in Python declare side effects, so only they are checked.
            livelock.count(simulation.now(), slice);
        }
    }
}

// Runs a trial up to its last action. Returns false if the trial was cancelled.
bool TrialRunner::apply_actions(std::uint64_t trial) {
    const Experiment& experiment = *experiment_;
    experiment.draw_times(seed_, trial, due_);
    if (!experiment.leader_ids.empty()) {
        const auto turn = static_cast<std::size_t>(trial % experiment.leader_ids.size());
        simulation_.set_initial_leader(baseline_.incumbent = experiment.leader_ids[turn]);
    }
    if (due_.empty()) {
        simulation_.reset(seed_, trial);
    } else {
        prefix_.start(simulation_, seed_, trial, due_.front().first);
    }
    baseline_.measured = true;
    bool found = false;
    const Monitor& monitor = simulation_.monitor();
    for (const auto& [at, k] : due_) {
        if (simulation_.next_time() <= at && !run_until(simulation_, at, nullptr, found)) {
            return false;
        }
        simulation_.wait_until(at);
        const std::vector<Action>& actions = experiment.moments[k].actions;
        const Action& action = actions[static_cast<std::size_t>(trial % actions.size())];
        const bool starts_measuring = static_cast<std::int64_t>(k) == experiment.from;
        const bool is_fault = starts_measuring || (experiment.from < 0 && k == due_.front().second);
        if (starts_measuring) {
            simulation_.settle();
            if (simulation_.protocol().has().log) {
                simulation_.restart_commit_watch();
            }
            baseline_.from = at;
            baseline_.measures = monitor.measures();
            baseline_.sent = simulation_.messages_sent();
        }
        if (is_fault) {
            baseline_.elections = monitor.elections().size();
            baseline_.incumbent = monitor.incumbent();
            baseline_.was_agreed = monitor.elections().back().agreed != Instant::never();
        }
        // A script gets an error for some such actions, but one trial must not end a sweep.
        const bool misses = monitor.acting().empty() && aims_at_leader(action);
        if (!misses) {
            simulation_.apply(action);
        }
        if ((is_fault && misses) || (starts_measuring && experiment.only_leaderless &&
                                     monitor.elections().size() == baseline_.elections)) {
            baseline_.measured = false;
            break;
        }
    }
    return true;
}

// Returns the first failover since the experiment's fault, or null. Leaders that come and go during
// the first election do not count.
const Failover* TrialRunner::first_failover() const {
    const std::span<const Failover> all = simulation_.monitor().elections();
    const auto is_agreed = [](const Failover& each) { return each.agreed != Instant::never(); };
    for (std::size_t i = baseline_.elections; i < all.size(); ++i) {
        if (simulation_.config().initial_leader != no_node ||
            (!due_.empty() && (all[i].by_fault || std::ranges::any_of(all.first(i), is_agreed)))) {
            return &all[i];
        }
    }
    return nullptr;
}

// Runs `simulation` until the time `end`, or until it meets the experiment's end condition. Sets
// `found` in the second case. Returns false if the trials were cancelled meanwhile.
bool TrialRunner::run_to_end(Simulation& simulation, Instant end, bool& found) const {
    const auto stop = [until = experiment_->until](const Simulation& running) {
        return is_over(running, until);
    };
    found = stop(simulation);
    if (!found && !run_until(simulation, end, stop, found)) {
        return false;
    }
    // The last action may come after the horizon, and the trial then ends with that action.
    if (!found && end > simulation.now()) {
        simulation.wait_until(end);
    }
    return true;
}

// Runs one trial and writes its results to `row` of the table. Returns false if the trial was
// cancelled.
bool TrialRunner::run_trial(std::uint64_t trial, TrialTable& table, std::size_t row) {
    bool found = true;
    if (!apply_actions(trial) ||
        (baseline_.measured &&
         !run_to_end(simulation_, baseline_.from + experiment_->horizon, found))) {
        return false;
    }
    // The horizon is reported as the lower bound of an unfinished failover, so it must have lasted
    // that long.
    if (!found && experiment_->until != Until::horizon) {
        const Failover* const failover = first_failover();
        if (failover != nullptr &&
            !run_to_end(simulation_, failover->lost + experiment_->horizon, found)) {
            return false;
        }
    }
    simulation_.settle();
    write_row(found, table, row);
    return true;
}

std::optional<Instant> TrialRunner::start(std::uint64_t trial, const std::atomic<bool>& cancelled) {
    cancelled_ = &cancelled;
    return apply_actions(trial) && baseline_.measured ? std::optional(baseline_.from)
                                                      : std::nullopt;
}

bool TrialRunner::outlasts(Simulation& simulation, Instant end) const {
    bool found = false;
    return run_to_end(simulation, end, found) && !found;
}

EL_FLAT void TrialRunner::write_row(bool found, TrialTable& table, std::size_t row) const {
    const Monitor& monitor = simulation_.monitor();
    const Measures& after = monitor.measures();
    const Measures& before = baseline_.measured ? baseline_.measures : after;
    const std::span<const Failover> all = monitor.elections();
    const Failover* const end = all.data() + all.size();
    const Failover* first = baseline_.measured ? first_failover() : nullptr;
    const Instant since = first != nullptr ? first->lost : baseline_.from;
    table.leader[row] = monitor.incumbent() != no_node ? simulation_.leader() : no_node;
    bool is_first_election = false;
    if (first == nullptr) {
        first = baseline_.was_agreed || !baseline_.measured ? end : &all[baseline_.elections - 1];
        is_first_election = first == all.data();
    }
    table.old_leader[row] = first == end || is_first_election ? baseline_.incumbent : first->leader;
    // Later failovers are searched too, because the successor may fail before a stage is reached.
    const auto stage = [&](Instant Failover::* of) {
        for (const Failover* each = first; each != end; ++each) {
            if (each->*of != Instant::never()) {
                return each->*of < since ? none : (each->*of - since).to_ms();
            }
        }
        return none;
    };
    const auto lasted = [&](Duration Measures::* of) {
        return baseline_.measured ? (after.*of - before.*of).to_ms() : none;
    };
    table.from_ms[row] = baseline_.from.to_ms();
    table.detection_ms[row] = is_first_election ? none : stage(&Failover::detected);
    table.elected_ms[row] = stage(&Failover::elected);
    table.followed_ms[row] = is_first_election ? none : stage(&Failover::followed);
    table.agreed_ms[row] = stage(&Failover::agreed);
    table.elapsed_ms[row] =
        baseline_.measured ? (simulation_.now() - baseline_.from).to_ms() : none;
    table.no_leader_ms[row] = lasted(&Measures::no_leader);
    table.no_majority_leader_ms[row] = lasted(&Measures::no_majority_leader);
    table.no_agreed_leader_ms[row] = lasted(&Measures::no_agreed_leader);
    table.no_connected_leader_ms[row] =
        monitor.measures_connection() ? lasted(&Measures::no_connected_leader) : none;
    table.committed_ms[row] = table.no_commit_ms[row] = none;
    if (simulation_.protocol().has().log && baseline_.measured) [[unlikely]] {
        if (const Instant at = monitor.commits().first_commit(); at != Instant::never()) {
            table.committed_ms[row] = (at - baseline_.from).to_ms();
        }
        if (const auto total = monitor.commits().no_commit(simulation_.now())) {
            table.no_commit_ms[row] = total->to_ms();
        }
    }
    table.split_brain_ms[row] = lasted(&Measures::split_brain);
    table.candidacies[row] = after.candidacies - before.candidacies;
    table.epochs_with_candidates[row] =
        after.epochs_with_candidates - before.epochs_with_candidates;
    table.split_votes[row] = after.split_votes - before.split_votes;
    table.leaderships[row] = after.leaderships - before.leaderships;
    table.leader_changes[row] = after.leader_changes - before.leader_changes;
    table.false_elections[row] = after.false_elections - before.false_elections;
    table.messages[row] = baseline_.measured ? simulation_.messages_sent() - baseline_.sent : 0;
    table.event_count[row] = simulation_.steps();
    table.measured[row] = baseline_.measured ? 1 : 0;
    table.censored[row] = found || experiment_->until == Until::horizon ? 0 : 1;
    table.violated[row] = monitor.violations().empty() ? 0 : 1;
}

}  // namespace electionlab
