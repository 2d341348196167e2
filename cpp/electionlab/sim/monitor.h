// What is measured while a cluster runs, and what is checked: one definition each, used everywhere.
//
// It sees changes of views only (and the faults that explain them), never a protocol's state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/core/copied_list.h"
#include "electionlab/core/ids.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/time.h"
#include "electionlab/core/value.h"
#include "electionlab/node/configuration.h"
#include "electionlab/node/election_safety.h"
#include "electionlab/node/view.h"

namespace electionlab {

/// One loss of an acting leader, and how long each stage of the recovery took.
///
/// All are instants; `Instant::never()` where the stage was not reached.
struct Failover {
    Instant lost;             ///< the last acting leader crashed, was paused or stepped down
    NodeId leader = no_node;  ///< who it was
    bool by_fault = false;    ///< it crashed or was paused
    /// A live node first runs for election, or begins to act without: at `lost` if one ran.
    Instant detected = Instant::never();
    Instant elected = Instant::never();   ///< a live node first acts as leader again
    Instant followed = Instant::never();  ///< and a majority of all members follows it
    Instant agreed = Instant::never();    ///< and every live node follows it
    NodeId successor = no_node;
};

/// A property that broke: a result, not an error.
struct Violation {
    std::int64_t step = 0;
    Instant at;
    std::string_view invariant;
    NodeId node = no_node;
    NodeId other = no_node;
    Epoch epoch = 0;
};

/// A leader that a blocking write or a slow message keeps busy for so long handles nothing
/// meanwhile, and so does not act: it counts as one that is paused.
inline constexpr Duration stall_threshold = ms(100);

/// Sums over a run. "Acts as leader" is: up, in role leader, and not at a halt.
struct Measures {
    Instant first_leader = Instant::never();  ///< a node first acts as leader
    Instant first_agreement = Instant::never();
    Duration no_leader{};             ///< nobody acts as leader
    Duration no_majority_leader{};    ///< no acting leader is named by a majority of all members
    Duration no_agreed_leader{};      ///< the live nodes do not all name one acting leader
    Duration no_connected_leader{};   ///< no acting leader hears a majority and is heard by it
    Duration split_brain{};           ///< two or more act as leader
    std::int64_t leaderships = 0;     ///< a node begins to act as leader
    std::int64_t leader_changes = 0;  ///< another node leads than before, see `lead_changes`
    std::int64_t unexplained_changes = 0;  ///< ... with no fault since the last change
    /// A leader was replaced that had neither crashed nor stepped down by itself.
    std::int64_t false_elections = 0;
    std::int64_t candidacies = 0;   ///< a node runs for election (a new role or a new epoch)
    std::int64_t epochs_stood = 0;  ///< epochs in which somebody ran
    std::int64_t epochs_won = 0;    ///< ... and somebody came to lead
    std::int64_t split_votes = 0;   ///< ... and nobody did so far, and somebody ran in a later one
    std::int64_t failures_survived = 0;  ///< leaders lost to a fault, with agreement since
};

class Monitor {
 public:
    struct Checks {
        bool one_leader_per_epoch = false;
        bool one_leader_at_a_time = false;
    };

    void reset(NodeId members, Checks checks);

    /// A member's view changed. `views` are those of all members, the change made.
    EL_HOT void on_view(NodeId node, const View& before, const View& after, Instant now,
                        std::int64_t step, std::span<const View> views) {
        advance(now);
        count_follower(before, -1);
        count_follower(after, 1);
        if (before.role != after.role || after.role != Role::follower) {
            change_role(node, before, after, now, step, views);
        }
        if (acting_.empty()) {
            majority_ = agreed_ = connected_ = false;
        } else {
            update_agreement(views, now);
        }
    }
    /// A member was taken down or paused before it started: agreement does not wait for it any
    /// more.
    void on_never_started(NodeId node, Instant now, std::span<const View> views);
    /// Whether an acting leader has links both ways to live members that make a majority with it.
    /// To be told after each change of a link, and of a view while some links may be cut.
    void on_links(bool connected, Instant now) {
        advance(now);
        connected_ = connected;
    }
    /// The leader's configuration changed. From now on, only its members count for agreement, and
    /// only its voters for a majority.
    void on_configuration(const Configuration& members, Instant now, std::span<const View> views);
    /// Empty if all nodes are members.
    [[nodiscard]] const Configuration& configuration() const { return configuration_; }
    /// A fault was injected now: it explains the next change of leader.
    void on_fault(Instant now) {
        fault_since_change_ = true;
        last_fault_ = now;
    }
    /// Brings the sums of time up to `now`.
    EL_HOT void advance(Instant now) {
        if (now != counted_to_) {
            add_time(now);
        }
    }

    [[nodiscard]] const Measures& measures() const { return measures_; }
    [[nodiscard]] std::span<const Failover> failovers() const { return failovers_; }
    [[nodiscard]] std::span<const Violation> violations() const { return violations_; }
    void add_violation(const Violation& violation);

    [[nodiscard]] NodeId acting_leaders() const { return static_cast<NodeId>(acting_.size()); }
    [[nodiscard]] std::span<const NodeId> acting() const { return acting_; }
    [[nodiscard]] NodeId live_members() const { return live_; }
    /// One acting leader, every live member follows it, and nobody is still to be switched on.
    [[nodiscard]] bool agreed() const { return agreed_; }
    /// What keeps the members from agreement while somebody acts as leader, in words.
    [[nodiscard]] std::string why_not_agreed(std::span<const View> views) const;
    /// From the last fault (or the start) to the agreement that holds now; none if none holds.
    [[nodiscard]] std::optional<Duration> recovery() const {
        return agreed_ ? std::optional(std::max(Duration{}, agreed_since_ - last_fault_))
                       : std::nullopt;
    }
    /// The last node that began to act as leader and still does, of the highest epoch.
    [[nodiscard]] NodeId leader(std::span<const View> views) const;

    /// Of so many of the highest epochs it is known one by one whether they were contested and won;
    /// a node that stands in a lower one, thousands of elections too late, counts in no epoch.
    static constexpr std::size_t max_epochs_kept = 65536;
    [[nodiscard]] std::size_t epochs_kept() const { return epochs_.size(); }

 private:
    struct EpochRecord {
        Epoch epoch = 0;
        bool contested = false;  ///< somebody ran in it
        bool won = false;        ///< somebody came to lead in it
    };

    /// What is counted of each member.
    struct MemberInfo {
        NodeId followers = 0;    ///< live nodes that name it
        bool has_begun = false;  ///< it was live once, or taken down before
    };

    void add_time(Instant now);
    static bool live(const View& v) { return v.role != Role::down && v.role != Role::paused; }
    EL_HOT void count_follower(const View& view, int by) {
        if (live(view) && view.leader != no_node && view.leader <= members_) {
            member_info_[view.leader].followers += static_cast<NodeId>(by);
        }
    }
    void change_role(NodeId node, const View& before, const View& after, Instant now,
                     std::int64_t step, std::span<const View> views);
    void check_election_safety(NodeId node, const View& after, Instant now, std::int64_t step);
    void begin_leadership(NodeId node, const View& before, const View& after, Instant now,
                          std::int64_t step);
    [[nodiscard]] bool acts(NodeId node) const {
        return std::binary_search(acting_.begin(), acting_.end(), node);
    }
    void set_leader(NodeId node, Epoch epoch);
    void end_leadership(NodeId node, const View& before, const View& after,
                        std::span<const View> views);
    void note_candidacy(const View& before, const View& after, Instant now);
    void note_loss(NodeId node, const View& after, Instant now);
    void note_win(Epoch epoch);
    EpochRecord* record_of(Epoch epoch) {
        const bool is_last = !epochs_.empty() && epochs_.back().epoch == epoch;
        return is_last ? &epochs_.back() : find_record(epoch);
    }
    EpochRecord* find_record(Epoch epoch);
    EL_COLD NodeId pick_among_leaders(std::span<const View> views) const;
    [[nodiscard]] bool is_member(NodeId node) const {
        return configuration_.empty() || configuration_.has_member(node);
    }
    EL_COLD void update_agreement_with_configuration(std::span<const View> views);
    void update_agreement(std::span<const View> views, Instant now);

    NodeId members_ = 0;
    Checks checks_;
    Measures measures_;
    Configuration configuration_;
    CopiedList<Failover> failovers_;
    CopiedList<Violation> violations_;
    EpochLeaders leader_of_epoch_;
    CopiedList<MemberInfo> member_info_;  // by node
    CopiedList<NodeId> acting_;           // who acts as leader, ascending
    NodeId candidates_ = 0;               // members that run for election
    NodeId live_ = 0;
    NodeId begun_ = 0;  // members that have begun
    NodeId last_leader_ = no_node;
    Epoch last_leaders_epoch_ = 0;
    bool gave_up_ = false;            // the last leader crashed or stepped down by itself
    CopiedList<EpochRecord> epochs_;  // ascending
    Epoch last_contested_epoch_ = 0;  // the highest
    Epoch forgotten_ = 0;             // epochs up to this one are no longer known
    std::int64_t failures_open_ = 0;  // leaders lost to a fault, with no agreement since
    Instant last_fault_;
    Instant agreed_since_;
    bool fault_since_change_ = false;
    bool agreed_ = false;
    bool majority_ = false;
    bool connected_ = false;
    Instant counted_to_;
};

}  // namespace electionlab
