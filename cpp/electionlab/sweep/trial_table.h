// The end conditions and the results of trials.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <string_view>
#include <vector>

namespace electionlab {

/// The goal of a trial. Unless its only faults are crashes that leave no leader, the trial also
/// waits until the cluster has settled (see sim/waits.h). A chosen value takes the place of a
/// leader.
enum class Until : std::uint8_t {
    agreed,   ///< every live member that reaches the incumbent follows it
    elected,  ///< there is an incumbent, which is a leader that is not cut off
    /// The trial always runs for its maximum duration, `Experiment::horizon`.
    horizon,
    /// A new log entry has been committed since the measurement began.
    committed,
};

/// The metrics that add up during a trial, in the order of the bits of `TrialTable::lower_bounds`.
inline constexpr std::string_view trial_totals[] = {
    "no_leader_ms",   "no_majority_leader_ms", "no_agreed_leader_ms",    "no_connected_leader_ms",
    "split_brain_ms", "candidacies",           "epochs_with_candidates", "split_votes",
    "leaderships",    "leader_changes",        "spurious_elections",     "no_commit_ms"};
static_assert(std::size(trial_totals) == 12,
              "lower_bounds has no free bit, and saved sweeps depend on the order of its bits");

/// An allocator that leaves new elements uninitialised. Resizing the result arrays therefore does
/// not touch their memory. The worker threads touch it first, so they share that cost.
template <class T>
struct UninitializedAllocator : std::allocator<T> {
    template <class U>
    struct rebind {
        using other = UninitializedAllocator<U>;
    };
    void construct(T* at) { ::new (static_cast<void*>(at)) T; }
};
template <class T>
using TrialColumn = std::vector<T, UninitializedAllocator<T>>;

/// The results of many trials, with one array per metric and one entry per trial. Times are in
/// milliseconds, as docs/reference/metrics.md defines them. A time is NaN if the trial ended
/// before the event happened. If `Experiment::lost_leader_only` skips a trial, that trial has
/// `measured` = 0, NaN times and zero counts.
struct TrialTable {
    /// When the measurement started, counted from the start of the trial.
    TrialColumn<double> from_ms;
    /// When a member first stopped following the lost leader, or ran for election.
    TrialColumn<double> detection_ms;
    TrialColumn<double> elected_ms;    ///< when a successor led
    TrialColumn<double> followed_ms;   ///< when a quorum followed one leader
    TrialColumn<double> agreed_ms;     ///< when all that reach the successor followed it
    TrialColumn<double> committed_ms;  ///< when a new log entry was first committed
    TrialColumn<double> elapsed_ms;    ///< when the trial ended
    TrialColumn<double> no_leader_ms;  ///< time without an acting leader
    /// The total time during which no acting leader was followed by a quorum.
    TrialColumn<double> no_majority_leader_ms;
    /// Time in which the live nodes did not all follow one leader.
    TrialColumn<double> no_agreed_leader_ms;
    /// Time without a leader that could exchange messages with a quorum.
    TrialColumn<double> no_connected_leader_ms;
    /// Time in which nothing could be committed, or NaN if no leader accepted a proposal.
    TrialColumn<double> no_commit_ms;
    TrialColumn<double> split_brain_ms;     ///< time with two or more acting leaders
    TrialColumn<std::int64_t> candidacies;  ///< how many times a member ran for election
    /// The number of epochs in which an election was held. It is 0 for a protocol without epochs.
    TrialColumn<std::int64_t> epochs_with_candidates;
    TrialColumn<std::int64_t> split_votes;  ///< see `RunMetrics::split_votes`
    TrialColumn<std::int64_t> leaderships;  ///< the number of times that a member became leader
    /// the number of times that leadership moved to a different node
    TrialColumn<std::int64_t> leader_changes;
    /// The elections won although the last leader had not crashed, resigned or handed over.
    TrialColumn<std::int64_t> spurious_elections;
    TrialColumn<std::int64_t> messages;     ///< number of messages sent until the last agreement
    TrialColumn<std::int64_t> event_count;  ///< number of events in the whole trial
    TrialColumn<std::int64_t> old_leader;   ///< the id of the leader that was lost, or 0
    TrialColumn<std::int64_t> leader;       ///< the id of the leader at the end, or 0
    /// 1 if the trial was measured, and 0 if `Experiment::lost_leader_only` skipped it.
    TrialColumn<std::uint8_t> measured;
    /// 1 if the trial reached its time limit (`Experiment::horizon`) before its end condition was
    /// met.
    TrialColumn<std::uint8_t> censored;
    TrialColumn<std::uint8_t> violated;  ///< 1 if an invariant was violated
    /// Bit i is set if the end of the trial cut `trial_totals[i]` short. The next four bits are
    /// the stages from `detection_ms` to `agreed_ms` that an election had still to reach.
    TrialColumn<std::uint16_t> lower_bounds;

    /// Calls `visit(name, column)` for each column.
    template <class Self, class Visit>
    static void for_each(Self& self, Visit&& visit) {
        visit("from_ms", self.from_ms);
        visit("detection_ms", self.detection_ms);
        visit("elected_ms", self.elected_ms);
        visit("followed_ms", self.followed_ms);
        visit("agreed_ms", self.agreed_ms);
        visit("committed_ms", self.committed_ms);
        visit("elapsed_ms", self.elapsed_ms);
        visit("no_leader_ms", self.no_leader_ms);
        visit("no_majority_leader_ms", self.no_majority_leader_ms);
        visit("no_agreed_leader_ms", self.no_agreed_leader_ms);
        visit("no_connected_leader_ms", self.no_connected_leader_ms);
        visit("no_commit_ms", self.no_commit_ms);
        visit("split_brain_ms", self.split_brain_ms);
        visit("candidacies", self.candidacies);
        visit("epochs_with_candidates", self.epochs_with_candidates);
        visit("split_votes", self.split_votes);
        visit("leaderships", self.leaderships);
        visit("leader_changes", self.leader_changes);
        visit("spurious_elections", self.spurious_elections);
        visit("messages", self.messages);
        visit("event_count", self.event_count);
        visit("old_leader", self.old_leader);
        visit("leader", self.leader);
        visit("measured", self.measured);
        visit("censored", self.censored);
        visit("violated", self.violated);
        visit("lower_bounds", self.lower_bounds);
    }
    void resize(std::size_t trials) {
        for_each(*this, [&](std::string_view, auto& column) { column.resize(trials); });
    }
    [[nodiscard]] std::size_t size() const { return from_ms.size(); }
};

}  // namespace electionlab
