// The results of one run. docs/reference/metrics.md defines them.
#pragma once

#include <cstdint>
#include <string_view>

#include "electionlab/core/ids.h"
#include "electionlab/core/time.h"

namespace electionlab {

/// The record of one failover. It says when the leader was lost and when each stage of the recovery
/// was reached.
///
/// If the recovery has not reached a stage, the time of that stage is `Instant::never()`.
struct Failover {
    Instant lost;             ///< when the incumbent stopped acting or was cut off
    NodeId leader = no_node;  ///< the leader that was lost
    bool by_fault = false;    ///< false if the leader stepped down
    /// Whether the leader stepped down of its own accord before it was agreed on. Only the monitor
    /// has such records, because results count them as part of the election before.
    bool continues_election = false;
    /// When a live node first stopped following the lost leader, or became a candidate or a leader.
    /// It equals `lost` if a node already was a candidate, unless that node is only left over from
    /// the last election.
    Instant detected = Instant::never();
    Instant elected = Instant::never();  ///< when there was an incumbent again
    /// The time at which a quorum had begun to follow the new leader.
    Instant followed = Instant::never();
    /// The time at which all live members that reach the new leader followed it.
    Instant agreed = Instant::never();
    /// The leader on which the members agreed, or until then the first one that was elected.
    NodeId successor = no_node;
    /// Which loss of an incumbent this was, from 1. A blip, which nobody noticed, leaves a gap.
    std::uint32_t number = 0;
};

/// The record of a violated invariant or property. A violation is reported as a result of the run,
/// and no exception is thrown for it.
struct Violation {
    std::int64_t step = 0;
    Instant at;
    std::string_view invariant;
    NodeId node = no_node;
    NodeId other = no_node;
    Epoch epoch = 0;
};

/// The times and counts that the monitor measures over a whole run. A node "acts as leader" if it
/// is up, has the leader role, and is not paused. A leader that is blocked for a heartbeat
/// interval or longer counts as paused.
struct RunMetrics {
    Instant first_leader = Instant::never();  ///< when a node first acted as leader
    Instant first_agreement = Instant::never();
    Duration no_leader{};  ///< time without an acting leader
    /// The total time during which no leader is followed by a quorum. If the members do not
    /// vote, a majority of them takes the place of the quorum.
    Duration no_majority_leader{};
    /// The total time during which the live members do not all follow the same leader.
    Duration no_agreed_leader{};
    /// The total time during which no leader can exchange messages with a quorum.
    Duration no_connected_leader{};
    Duration split_brain{};           ///< time with two or more acting leaders
    std::int64_t leaderships = 0;     ///< how many times a node began to act as leader
    std::int64_t leader_changes = 0;  ///< how many times a different node became the incumbent
    /// The elections that were won although the last incumbent had not crashed, resigned or handed
    /// over. If it was paused or cut off, they count only once it is back.
    std::int64_t spurious_elections = 0;
    /// How many times a node became a candidate, or ran for election again in a new epoch.
    std::int64_t candidacies = 0;
    std::int64_t epochs_with_candidates = 0;  ///< the number of epochs that had a candidate
    std::int64_t epochs_won = 0;  ///< the number of epochs that had both a candidate and a leader
    /// The number of epochs that had several candidates but no leader. An epoch counts once a node
    /// has run for election in a later one. It stays 0 unless the protocol declares
    /// `About::votes_can_split`.
    std::int64_t split_votes = 0;
};

}  // namespace electionlab
