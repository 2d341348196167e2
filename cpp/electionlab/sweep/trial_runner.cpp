#include "electionlab/sweep/trial_runner.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <span>
#include <type_traits>

#include "electionlab/core/random.h"
#include "electionlab/sim/livelock_guard.h"
#include "electionlab/sim/waits.h"
#include "electionlab/sim/watchdog.h"

namespace electionlab {
namespace {

constexpr double none = std::numeric_limits<double>::quiet_NaN();
// The number of events that a trial runs before it checks again whether it was cancelled.
constexpr std::int64_t slice = 4096;

// Returns the latest possible time of a trial's first action, such as a crash. All trials begin
// with the same events (`SharedPrefix`), which are simulated in advance up to this time. Returns a
// negative time if there are no actions. Nothing is then simulated in advance, because a trial may
// end at any event. The same holds while a trial waits for its first leader.
Instant latest_first_action(const Experiment& experiment) {
    Instant latest =
        experiment.moments.empty() || experiment.elects_first ? Instant{-1} : Instant::never();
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

// Whether the action asks a node to start an election or to resign, which it cannot do now.
EL_HOT bool is_unable(const Simulation& simulation, const Action& action) {
    if (action.kind != ActionKind::start_election && action.kind != ActionKind::resign) {
        return false;
    }
    const NodeId node = action.target == Target::leader ? simulation.leader() : action.node;
    return node != no_node && !simulation.why_unable(action.kind, node).empty();
}

// Returns the partition of a moment with a `leader_side`. Services are on the other side, and a
// resource keeps its links to both.
EL_SMALL Action leader_partition(const Simulation& simulation,
                                 const Experiment::TimedAction& moment, RandomStream random) {
    const Quorums& quorums = simulation.quorums();
    const Configuration& current = simulation.monitor().configuration();
    const NodeId members = simulation.members(), leader = simulation.leader();
    std::vector<NodeId> order{leader}, rest;
    for (NodeId k = 0; k + 1 < members; ++k) {
        const NodeId node = (leader + k) % members + 1;
        (quorums.is_voter(node, current) ? order : rest).push_back(node);
    }
    const auto voters = static_cast<NodeId>(order.size());
    for (NodeId k = 1; moment.random_side && k < voters; ++k) {
        std::swap(order[k], order[uniform_integer(random.word(k), k, voters - 1)]);
    }
    order.insert(order.end(), rest.begin(), rest.end());
    std::vector<NodeId> place(simulation.actors() + 1, members);
    for (NodeId k = 0; k < members; ++k) {
        place[order[k]] = k;
    }
    const auto is_quorum = [&](NodeId count, bool of_leader) {
        return quorums.has_quorum(
            [&](NodeId node) { return node < place.size() && (place[node] < count) == of_leader; },
            current);
    };
    NodeId size = *moment.leader_side;
    if (size == 0 && quorums.kind() == QuorumKind::service) {
        // No set of members is a quorum without the services, so any size would do.
        size = std::max<NodeId>(1, (members - 1) / 2);
    } else if (size == 0) {
        if (is_quorum(1, true)) {
            invalid("initial_leader", show(simulation.config().labels.label(leader)),
                    "is a quorum by itself, so no partition puts it in a minority; choose another "
                    "leader, or give leader_side");
        }
        do {
            ++size;
        } while (size + 1 < voters && !is_quorum(size + 1, true) && is_quorum(size + 1, false));
    }
    Action partition{.kind = ActionKind::partition};
    partition.groups.resize(2);
    for (NodeId node = 1; node <= members; ++node) {
        partition.groups[place[node] < size ? 0 : 1].push_back(node);
    }
    partition.groups[1].insert(partition.groups[1].end(), quorums.services().begin(),
                               quorums.services().end());
    return partition;
}

// Returns the longest time from a trial's first action until the end of its last fault.
EL_SMALL Duration span_of_faults(const Experiment& experiment, const SimulationConfig& config) {
    Duration first = experiment.moments.empty() ? Duration{} : longest_duration, last;
    std::vector<Duration> latest;
    for (const Experiment::TimedAction& moment : experiment.moments) {
        const Duration at = moment.at.max + (moment.after < 0 ? Duration{} : latest[moment.after]);
        latest.push_back(at);
        first = std::min(first, moment.after < 0 ? moment.at.min : at);
        last = std::max(last, end_of(moment.action, at));
    }
    last = std::max(last, latest_start(config) - Instant{});
    for (const Action& action : config.actions) {
        last = std::max(last, end_of(action, {}));
    }
    return last - first;
}

// These masks follow the order of `trial_totals`.
constexpr std::uint16_t all_totals = (1 << std::size(trial_totals)) - 1;
constexpr std::uint16_t all_but_commits = all_totals >> 1;
constexpr std::uint16_t split_votes_bit =
    1 << (std::ranges::find(trial_totals, "split_votes") - trial_totals);

EL_HOT std::uint16_t growing_times(const Monitor& monitor) {
    return static_cast<std::uint16_t>(int{monitor.acting().empty()} |
                                      !monitor.has_majority_leader() << 1 | !monitor.agreed() << 2 |
                                      !monitor.has_connected_leader() << 3 |
                                      (monitor.acting_leaders() > 1) << 4);
}

EL_SMALL std::uint16_t grown_totals(const RunMetrics& a, const RunMetrics& b) {
    int mask = 0, bit = 0;
    for (const auto time :
         {&RunMetrics::no_leader, &RunMetrics::no_majority_leader, &RunMetrics::no_agreed_leader,
          &RunMetrics::no_connected_leader, &RunMetrics::split_brain}) {
        mask |= (a.*time != b.*time) << bit++;
    }
    for (const auto count : {&RunMetrics::candidacies, &RunMetrics::epochs_with_candidates,
                             &RunMetrics::split_votes}) {
        mask |= (a.*count != b.*count) << bit++;
    }
    return static_cast<std::uint16_t>(mask);
}

}  // namespace

TrialRunner::TrialRunner(Simulation simulation, std::shared_ptr<const Experiment> experiment)
    : simulation_(std::move(simulation)),
      experiment_(std::move(experiment)),
      prefix_(simulation_, simulation_.facts().success == Success::value
                               ? Instant{-1}
                               : latest_first_action(*experiment_)),
      chooses_value_(simulation_.facts().success == Success::value),
      seed_(simulation_.config().seed) {
    simulation_.reset(0, 0);
    settling_time_ = settling_time(simulation_);
    // Without a declared time scale, the waits depend on the timers that run at the start and after
    // the first election. The fixed seed keeps them equal in all trials.
    if (simulation_.facts().time_scale.ns == 0 &&
        !simulation_.protocol().describe().timers.empty()) {
        simulation_.run(Instant{}, simulation_.actors());
        settling_time_ = settling_time(simulation_);
        const auto agree = [](const Simulation& running) {
            return is_over(running, Until::agreed);
        };
        if (!agree(simulation_)) {
            simulation_.run_until_views(Instant{} + settling_time_, slice, agree);
        }
        settling_time_ = std::max(settling_time_, settling_time(simulation_));
    }
    horizon_ = experiment_->horizon.value_or(
        time_limit(settling_time_, span_of_faults(*experiment_, simulation_.config())));
    baseline_.incumbent = simulation_.config().initial_leader;
    baseline_.last_agreed = baseline_.incumbent != no_node ? 0 : -1;
}

std::int64_t TrialRunner::run(std::int64_t first, std::int64_t count, TrialTable& table,
                              std::int64_t offset, const std::atomic<bool>& cancelled,
                              std::atomic<std::int64_t>& finished) {
    cancelled_ = &cancelled;
    std::int64_t unreported = 0, done = 0;
    try {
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
    } catch (...) {
        finished += unreported;  // so that the caller can tell which trial has thrown
        throw;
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
        Watchdog::check_now();  // nobody sets `cancelled_` if the trials run on the calling thread
        if (simulation.protocol().has().side_effects) {
            // Check for a livelock, in which events keep running but time never advances. Only
            // protocols written in Python declare side effects, so only they are checked.
            livelock.count(simulation.now(), slice);
        }
    }
}

// Like `run_until`, for a protocol that chooses a value. No view shows a decision, so it looks
// after every event. With `stops`, it ends at the experiment's goal.
bool TrialRunner::run_for_value(Simulation& simulation, Instant until, bool stops,
                                bool& found) const {
    const auto stop = [&](const Simulation& running) {
        const NodeId node = running.last_event().node;
        if (first_decision_ == Instant::never() && node != no_node && node <= running.members() &&
            running.decision(node)) {
            first_decision_ = running.now();
        }
        if (first_decision_ != Instant::never() && all_decided_ == Instant::never() &&
            running.has_decided()) {
            all_decided_ = running.now();
        }
        return stops && has_reached_goal(running);
    };
    found = stop(simulation);
    for (LivelockGuard livelock(simulation.actors()); !found && simulation.next_time() <= until;) {
        if (cancelled_->load(std::memory_order_relaxed)) {
            return false;
        }
        found = simulation.run(until, slice, stop);
        livelock.count(simulation.now(), slice);
    }
    return true;
}

bool TrialRunner::has_reached_goal(const Simulation& simulation) const {
    const Until until = experiment_->until;
    if (!chooses_value_) [[likely]] {
        return is_over(simulation, until);
    }
    for (NodeId node = 1; until == Until::elected && node <= simulation.members(); ++node) {
        if (simulation.decision(node)) {
            return true;
        }
    }
    return until == Until::agreed && simulation.has_decided();
}

// Runs the trial up to the time `until`. Returns false if it was cancelled, as do the functions
// below. `watch` is called like the predicate of `run_until`, and must return false.
template <class Watch>
bool TrialRunner::advance(Instant until, const Watch& watch) {
    bool found = false;
    if (chooses_value_
            ? !run_for_value(simulation_, until, false, found)
            : simulation_.next_time() <= until && !run_until(simulation_, until, watch, found)) {
        return false;
    }
    simulation_.wait_until(until);
    return true;
}

// Runs until the members agree on a leader, and makes the times of the actions count from that
// leader's next heartbeat. If the goal is not agreement, the members may never agree, so a settling
// time after the election is enough.
bool TrialRunner::await_first_leader() {
    Instant end =
        latest_start(simulation_.config()) + std::max(horizon_, time_limit(settling_time_));
    for (const Until stage : {Until::elected, Until::agreed}) {
        const auto stop = [stage](const Simulation& running) { return is_over(running, stage); };
        if (bool found = stop(simulation_); !found && !run_until(simulation_, end, stop, found)) {
            return false;
        }
        end = experiment_->until == Until::agreed ? end : simulation_.now() + settling_time_;
    }
    const Instant now = simulation_.now(),
                  elected = std::min(now, simulation_.monitor().elections().back().elected);
    const Duration interval = std::max(nanoseconds(1), simulation_.facts().heartbeat_interval);
    const Instant origin =
        elected + interval * (((now - elected).ns + interval.ns - 1) / interval.ns);
    for (auto& due : due_) {
        due.first = origin + (due.first - Instant{});
    }
    return true;
}

// Runs a trial up to its last action.
bool TrialRunner::apply_actions(std::uint64_t trial) {
    const Experiment& experiment = *experiment_;
    experiment.draw_times(seed_, trial, due_);
    if (due_.empty()) {
        simulation_.reset(seed_, trial);
    } else {
        prefix_.start(simulation_, seed_, trial, due_.front().first);
    }
    first_decision_ = all_decided_ = Instant::never();
    if (experiment.elects_first && !await_first_leader()) {
        return false;
    }
    baseline_.measured = true;
    baseline_.must_settle = baseline_.is_cut_short = false;
    const Monitor& monitor = simulation_.monitor();
    Instant end = baseline_.effects_end = Instant::never();
    for (const auto& [at, k] : due_) {
        // The limit moves if a failover has begun after the start of the measurement.
        for (; !baseline_.is_cut_short; end = limit()) {
            if (!advance(std::min(at, end))) {
                return false;
            }
            if (at <= end) [[likely]] {
                break;
            }
            baseline_.is_cut_short = limit() <= end;
        }
        if (baseline_.is_cut_short) {
            break;
        }
        const Experiment::TimedAction& moment = experiment.moments[k];
        const std::uint32_t losses = monitor.losses();
        const bool is_fault = experiment.from < 0 ? k == due_.front().second
                                                  : static_cast<std::int64_t>(k) == experiment.from;
        if (is_fault) {
            simulation_.settle();
            if (simulation_.protocol().has().log) {
                simulation_.restart_commit_watch();
            }
            baseline_.from = at;
            baseline_.metrics = monitor.metrics();
            baseline_.sent = simulation_.messages_sent();
            baseline_.losses = losses;
            baseline_.incumbent = monitor.incumbent();
            baseline_.last_agreed = monitor.last_agreed();
            end = at + horizon_;
        }
        // A script gets an error for some such actions, but one trial must not end a sweep.
        const bool misses =
            (monitor.acting().empty() && (moment.leader_side || aims_at_leader(moment.action))) ||
            is_unable(simulation_, moment.action);
        if (applied_ != nullptr) [[unlikely]] {
            applied_->push_back({at, k, misses, {}});
        }
        if (!misses && moment.leader_side) [[unlikely]] {
            const Action split = leader_partition(
                simulation_, moment,
                random_stream(trial_key(seed_, trial), no_node, Purpose::scenario, 1));
            simulation_.apply(split);
            if (applied_ != nullptr) {
                applied_->back().sides = split.groups;
            }
        } else if (!misses) {
            simulation_.apply(moment.action);
        }
        const bool begins_failover = monitor.losses() > losses;
        if (is_fault && (misses || (experiment.lost_leader_only && !begins_failover))) {
            baseline_.measured = false;
            break;
        }
        if (is_fault ? begins_failover : baseline_.effects_end != Instant::never()) {
            baseline_.effects_end = at + simulation_.facts().time_scale;
        }
        // A trigger has no effect before it schedules its action.
        const ActionKind kind = moment.action.kind;
        baseline_.must_settle |= kind != ActionKind::crash && kind != ActionKind::when;
    }
    // If crashes leave no leader, a successor shows that they were noticed.
    baseline_.must_settle |= !due_.empty() && monitor.incumbent() != no_node;
    return true;
}

// Returns how many of `Monitor::elections` began before the experiment's fault. A count taken at
// that time would not do, because the last of them may turn out to be a blip.
std::size_t TrialRunner::earlier_elections() const {
    const std::span<const Failover> all = simulation_.monitor().elections();
    std::size_t count = all.size();
    while (all[count - 1].number > baseline_.losses) {
        --count;
    }
    return count;
}

// Returns the first failover since the experiment's fault, or null. Leaders that come and go during
// the first election do not count.
const Failover* TrialRunner::first_failover() const {
    const std::span<const Failover> all = simulation_.monitor().elections();
    const auto is_agreed = [](const Failover& each) { return each.agreed != Instant::never(); };
    for (std::size_t i = earlier_elections(); i < all.size(); ++i) {
        if (!all[i].by_fault && all[i].lost > baseline_.effects_end) {
            continue;  // The fault was a blip, and this is a spurious election of its own.
        }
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
    if (chooses_value_ ? !run_for_value(simulation, end, true, found)
                       : !found && !run_until(simulation, end, stop, found)) {
        return false;
    }
    if (!found && end > simulation.now()) {
        simulation.wait_until(end);
    }
    return true;
}

// Returns the time at which the trial must end. The horizon is reported as the lower bound of an
// unfinished failover, so such a failover must have lasted that long.
Instant TrialRunner::limit() const {
    const bool is_waiting = experiment_->until != Until::horizon && !has_reached_goal(simulation_);
    const Failover* const failover = is_waiting ? first_failover() : nullptr;
    return (failover != nullptr ? failover->lost : baseline_.from) + horizon_;
}

// Runs until the cluster has settled at its goal, or until the limit. Sets `found` if it is then at
// its goal, and notes which totals could still grow.
bool TrialRunner::settle(bool& found) {
    const Instant end = baseline_.from + horizon_;
    RunMetrics before;
    LeadershipState leadership = leadership_state(simulation_);
    std::int64_t sent = simulation_.messages_sent();
    const auto note_change = [&](const Simulation& running) {
        if (const auto now = leadership_state(running); std::exchange(leadership, now) != now) {
            sent = running.messages_sent();
        }
        return false;
    };
    for (Settling settling; simulation_.now() <= end;) {
        simulation_.settle();
        const std::optional<Instant> next = settling.next_check(simulation_);
        if (!next && (found = has_reached_goal(simulation_))) {
            if (!simulation_.has_endless_plan()) {
                lower_bounds_ = grown_totals(before, simulation_.monitor().metrics());
            }
            quiet_messages_ = simulation_.messages_sent() - sent;
            return true;
        }
        before = simulation_.monitor().metrics();
        // After a scheduled action, the goal comes first, as it does after the experiment's own.
        const bool seeks_goal = !next || *next <= simulation_.last_scheduled();
        if (next && !advance(std::min(*next, end), note_change)) {
            return false;
        }
        if (seeks_goal && !(found = has_reached_goal(simulation_))) {
            if (!run_to_end(simulation_, end, found)) {
                return false;
            }
            leadership = leadership_state(simulation_);
            sent = simulation_.messages_sent();
        }
        if (next > end || (seeks_goal && !found)) {
            break;
        }
    }
    lower_bounds_ = all_totals;
    return run_to_end(simulation_, limit(), found);
}

// Runs one trial and writes its results to `row` of the table.
bool TrialRunner::run_trial(std::uint64_t trial, TrialTable& table, std::size_t row) {
    if (!apply_actions(trial)) {
        return false;
    }
    const Monitor& monitor = simulation_.monitor();
    const Until until = experiment_->until;
    // A scheduled fault, such as a restart, needs time to act as well.
    const auto must_settle = [&] {
        const Instant scheduled = simulation_.last_scheduled();
        return until != Until::horizon &&
               (baseline_.must_settle ||
                (scheduled.ns >= 0 && scheduled + settling_time_ > baseline_.from));
    };
    bool found = true;
    lower_bounds_ = 0;
    quiet_messages_ = 0;
    if (baseline_.is_cut_short) [[unlikely]] {
        found = has_reached_goal(simulation_);
        lower_bounds_ = all_totals;
    } else if (baseline_.measured) {
        if (!run_to_end(simulation_, baseline_.from + horizon_, found) ||
            (!found && !run_to_end(simulation_, limit(), found))) {
            return false;
        }
        if (until == Until::horizon) [[unlikely]] {
            // Under endless faults, or none, the totals of a fixed time are what the caller asks
            // for.
            if (!due_.empty() && !simulation_.has_endless_plan()) {
                const Instant last = std::max(due_.back().first, simulation_.last_scheduled());
                const bool is_open = last + settling_time_ > simulation_.now() ||
                                     (!chooses_value_ && !monitor.incumbent_is_agreed());
                lower_bounds_ = is_open ? all_totals : growing_times(monitor);
            }
        } else if (!found) {
            lower_bounds_ = all_totals;
        } else if (must_settle()) [[unlikely]] {
            if (!settle(found)) {
                return false;
            }
        } else if (!chooses_value_) {
            // An election ends its split votes, although the followers have yet to hear of it.
            lower_bounds_ = monitor.agreed() ? growing_times(monitor)
                            : experiment_->until == Until::elected
                                ? all_but_commits & ~split_votes_bit
                                : all_but_commits;
        }
    }
    simulation_.settle();
    write_row(found, table, row);
    if (chooses_value_ && baseline_.measured) [[unlikely]] {
        const auto time_to = [&](Instant t) {
            return t == Instant::never() || t < baseline_.from ? none
                                                               : (t - baseline_.from).to_ms();
        };
        table.elected_ms[row] = time_to(first_decision_);
        table.agreed_ms[row] = time_to(all_decided_);
        table.no_leader_ms[row] = table.no_majority_leader_ms[row] =
            table.no_agreed_leader_ms[row] = table.no_connected_leader_ms[row] =
                table.split_brain_ms[row] = none;
    }
    return true;
}

EL_SMALL std::vector<TrialRunner::Applied> TrialRunner::actions_of(std::uint64_t trial) {
    static const std::atomic<bool> never{false};
    std::vector<Applied> applied;
    applied_ = &applied;
    start(trial, never);
    applied_ = nullptr;
    return applied;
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
    const RunMetrics& after = monitor.metrics();
    const RunMetrics& before = baseline_.measured ? baseline_.metrics : after;
    const std::span<const Failover> all = monitor.elections();
    const Failover* const end = all.data() + all.size();
    const Failover* first = baseline_.measured ? first_failover() : nullptr;
    const Instant since = first != nullptr ? first->lost : baseline_.from;
    table.leader[row] = monitor.incumbent();
    bool is_first_election = false;
    if (first == nullptr) {
        first = &all[earlier_elections() - 1];
        first = first->number <= baseline_.last_agreed || !baseline_.measured ? end : first;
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
    const auto lasted = [&](Duration RunMetrics::* of) {
        return baseline_.measured ? (after.*of - before.*of).to_ms() : none;
    };
    table.from_ms[row] = baseline_.from.to_ms();
    table.detection_ms[row] = is_first_election ? none : stage(&Failover::detected);
    table.elected_ms[row] = stage(&Failover::elected);
    table.followed_ms[row] = is_first_election ? none : stage(&Failover::followed);
    table.agreed_ms[row] = stage(&Failover::agreed);
    table.lower_bounds[row] = lower_bounds_;
    if (!found && first != end && since + horizon_ <= simulation_.now()) [[unlikely]] {
        const int awaited = int{std::isnan(table.detection_ms[row]) && !is_first_election} |
                            std::isnan(table.elected_ms[row]) << 1 |
                            (std::isnan(table.followed_ms[row]) && !is_first_election &&
                             monitor.measures_majorities())
                                << 2 |
                            std::isnan(table.agreed_ms[row]) << 3;
        table.lower_bounds[row] |= static_cast<std::uint16_t>(awaited << std::size(trial_totals));
    }
    table.elapsed_ms[row] =
        baseline_.measured ? (simulation_.now() - baseline_.from).to_ms() : none;
    table.no_leader_ms[row] = lasted(&RunMetrics::no_leader);
    table.no_majority_leader_ms[row] =
        monitor.measures_majorities() ? lasted(&RunMetrics::no_majority_leader) : none;
    table.no_agreed_leader_ms[row] = lasted(&RunMetrics::no_agreed_leader);
    table.no_connected_leader_ms[row] =
        monitor.measures_connection() ? lasted(&RunMetrics::no_connected_leader) : none;
    table.committed_ms[row] = table.no_commit_ms[row] = none;
    if (simulation_.protocol().has().log && baseline_.measured) [[unlikely]] {
        if (const Instant at = monitor.commits().first_commit(); at != Instant::never()) {
            table.committed_ms[row] = (at - baseline_.from).to_ms();
        }
        if (const auto total = monitor.commits().no_commit(simulation_.now())) {
            table.no_commit_ms[row] = total->to_ms();
        }
    }
    table.split_brain_ms[row] = lasted(&RunMetrics::split_brain);
    table.candidacies[row] = after.candidacies - before.candidacies;
    table.epochs_with_candidates[row] =
        after.epochs_with_candidates - before.epochs_with_candidates;
    table.split_votes[row] = after.split_votes - before.split_votes;
    table.leaderships[row] = after.leaderships - before.leaderships;
    table.leader_changes[row] = after.leader_changes - before.leader_changes;
    table.spurious_elections[row] = after.spurious_elections - before.spurious_elections;
    table.messages[row] =
        baseline_.measured ? simulation_.messages_sent() - quiet_messages_ - baseline_.sent : 0;
    table.event_count[row] = simulation_.steps();
    table.measured[row] = baseline_.measured ? 1 : 0;
    table.censored[row] = found || experiment_->until == Until::horizon ? 0 : 1;
    table.violated[row] = monitor.violations().empty() ? 0 : 1;
}

}  // namespace electionlab
