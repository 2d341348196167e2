// The C++ library: run a cluster, run many trials, or check a protocol. docs/guides/cpp.md is its
// guide.
//
//     namespace el = electionlab::api;
//     el::Cluster cluster(el::Raft(5).pre_vote(true), {.seed = 1});
//     const el::NodeId leader = cluster.run_until_leader();
//
// An invalid argument throws `InvalidArgument`, which names the argument and the allowed values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "electionlab/api/protocols.h"
#include "electionlab/core/node_set.h"
#include "electionlab/sim/diagnosis.h"
#include "electionlab/sim/metrics.h"
#include "electionlab/sweep/trial_table.h"

namespace electionlab::api {

// --- faults and other actions ---

/// A node's id, a service's name, or "leader", "follower" or "random". A word is looked up at the
/// moment when the action happens.
struct Node {
    Node(NodeId id) : value(id) {}
    Node(const char* word) : value(word) {}

    Value value;
};

/// A fault or a command. It has no effect until it is given to a cluster or to trials.
struct [[nodiscard]] Action {
    Value::Dict entries;  ///< the same entries as in an action of Python's `electionlab.actions`
};

/// Stops a node and erases its memory. If `restart_after` is given, the node restarts after that
/// time.
Action crash(const Node& node, std::optional<Duration> restart_after = {});
Action restart(const Node& node, bool lose_disk = false);
/// Freezes a node. If `resume_after` is given, the node resumes after that time.
Action pause(const Node& node, std::optional<Duration> resume_after = {});
Action resume(const Node& node);
/// Cuts all links between the groups. A single group is cut off from all other nodes.
Action partition(const std::vector<std::vector<NodeId>>& groups);
/// Cuts all links of one node.
Action isolate(const Node& node);
/// Cuts one link in one direction.
Action cut(const Node& sender, const Node& receiver);
/// Restores all links.
Action heal();
/// Makes a node act now as if its leader had timed out.
Action start_election(const Node& node);
/// Makes a leader leave in good order, by a handover or by releasing its lease or lock.
Action resign(const Node& node = "leader");
/// Gives the protocol a client's request, as in `command("leader", "Propose", {{"value", 7}})`.
Action command(const Node& node, const std::string& name, const Value::Dict& fields = {});
/// Schedules an action for a time that counts from the start of the run.
Action at(Duration time, const Action& action);

// --- one run ---

/// The settings of a run apart from its protocol.
struct Config {
    std::int64_t seed = 0;  ///< 0 or more; the same seed gives the same run as in Python
    Delay one_way_delay{ms(5), ms(10)};  ///< with measured samples, the links deliver in order
    double loss_probability = 0;
    double duplicate_probability = 0;
    Delay write_delay = ms(0);        ///< the time that a durable write takes
    NodeId initial_leader = no_node;  ///< the node that leads from time 0
    std::vector<Action> actions{};    ///< faults that are scheduled with `at`
    /// Whether two simultaneous leaders are a violation even if their epochs differ.
    bool one_leader_at_a_time = false;
    /// Whether a `Cluster` keeps its trace. It must be false above 10,000 nodes. Trials keep none.
    bool record = true;
};

/// One step of a run.
struct Event {
    Instant at;
    std::string kind;  ///< "start", "deliver", "drop", "timer", "wait", "lapse" or "action"
    std::string name;  ///< the name of the message, timer or action, if there is one
    NodeId node = no_node;
    NodeId sender = no_node;  ///< the sender of the message
};

/// The `RunMetrics` of a run, with those that do not apply to every run.
struct Metrics : RunMetrics {
    std::optional<Duration> no_majority_leader;   ///< empty where a service elects
    std::optional<Duration> no_connected_leader;  ///< empty on a ring or a graph
    std::optional<Duration> no_commit;            ///< empty if no leader accepted a proposal
    std::optional<Duration>
        recovery;               ///< from the last fault to agreement; empty without agreement
    std::int64_t messages = 0;  ///< the number of messages sent
};

/// How to wait for a leader, as in `run_until_leader({.agreed = true})`.
struct Wait {
    /// The longest wait. By default, it follows from the protocol's time scale, but the wait ends
    /// after a few failed elections if no leader is possible and no action is pending.
    std::optional<Duration> within{};
    /// Whether the live members must also follow the leader.
    bool agreed = false;
};

/// A simulated cluster, which starts at time 0. A copy continues independently of its original.
class Cluster {
 public:
    explicit Cluster(const ProtocolChoice& protocol, const Config& config = {});
    Cluster(const Cluster& other);
    Cluster& operator=(const Cluster& other);
    ~Cluster();

    /// Runs the next event. Returns nothing if no event is left.
    std::optional<Event> step();
    void run_for(Duration span);
    /// Runs until a node acts as leader, which may be true already. Returns that node, or `no_node`
    /// if the time is up.
    NodeId run_until_leader(const Wait& wait = {});
    /// Like `run_until_leader`, but waits for the next election. Use it after a partition, because
    /// the old leader may still act as leader. Only the members that the new leader reaches must
    /// agree.
    NodeId run_until_new_leader(const Wait& wait = {});
    /// Runs until all faults have been noticed, those that end have ended, and the leaders no
    /// longer change. Returns false if the time is up before that.
    bool run_until_settled(std::optional<Duration> within = {});
    /// Applies an action now. Returns false if it had no effect, like the crash of a node that is
    /// down.
    bool act(const Action& action);

    [[nodiscard]] Instant now() const;
    /// The acting leader, or `no_node`.
    [[nodiscard]] NodeId leader() const;
    /// Says who leads or which value was chosen, or else what is in the way.
    [[nodiscard]] Diagnosis explain() const;
    /// A node's role, leader and epoch.
    [[nodiscard]] View node(const Node& node) const;
    /// A node's whole state, as in `state(1)["disk"]["current_term"]`.
    [[nodiscard]] Value state(const Node& node) const;
    [[nodiscard]] Metrics metrics() const;
    [[nodiscard]] std::vector<Failover> failovers() const;
    [[nodiscard]] std::vector<Violation> violations() const;
    /// Everything that has happened, as lines of text. It needs `Config::record`.
    [[nodiscard]] std::string trace() const;

 private:
    struct Run;
    std::unique_ptr<Run> run_;
};

// --- many runs ---

/// An experiment. Without a fault, each trial measures the first election.
struct Trials {
    /// The default of `fault_at`. With a `std::optional`, a range would need two pairs of braces.
    static constexpr DurationRange after_election{{-1}, {-1}};

    std::int64_t count = 1000;      ///< from 1 to 1,000,000,000
    std::optional<Action> fault{};  ///< the measurement starts at this fault
    /// The range from which each trial draws the time of the fault. Only a fault may have it. By
    /// default, a leader is elected first, and the fault comes one to two settling times later.
    DurationRange fault_at = after_election;
    Until until = Until::agreed;
    /// The time limit of the measurement. By default it follows from the protocol's time scale.
    std::optional<Duration> horizon{};
    /// Whether a trial with a fault is measured only if that fault begins a failover.
    bool lost_leader_only = true;
    int threads = 0;  ///< from 0 (all cores) to 1024; the results do not depend on it
};

/// Runs the trials and returns one column for each metric. Throws if no trial was measured.
[[nodiscard]] TrialTable run_trials(const ProtocolChoice& protocol, const Trials& trials = {},
                                    const Config& config = {});

// --- all runs ---

/// The invariants, faults and bounds of a check.
struct Check {
    /// By default all that the protocol promises, or "one_leader_at_a_time" if it promises nothing.
    std::vector<std::string> invariants{};
    /// How often each fault may occur in one run. A crashed node may restart.
    int crashes = 0, lost_disks = 0, losses = 0, duplicates = 0, pauses = 0, partitions = 0;
    std::optional<std::int64_t> max_epoch{};   ///< the highest term, or round of a ballot
    std::optional<std::int64_t> max_depth{};   ///< steps in one run
    std::optional<std::int64_t> max_copies{};  ///< identical messages in flight on one link
    std::int64_t max_states = 1'000'000;
};

/// A step of a counterexample.
struct CheckedStep {
    Value entries;  ///< the same entries as in Python's `Run.steps`
};

/// Describes a step in a sentence, such as "node 2: timer election fires".
[[nodiscard]] std::string in_words(const CheckedStep& step);

struct CheckResult {
    /// The name of the violated invariant. It is empty if the search found no violation.
    std::string violated{};
    std::vector<CheckedStep> counterexample{};  ///< the steps that lead to the violation
    std::int64_t states = 0;
    /// The states in which a node leads. If there are none, the search saw no complete election.
    std::int64_t with_leader = 0;
    bool exhausted = false;  ///< whether the search visited every state within the bounds
    std::vector<std::string> bounds_hit{};  ///< the bounds that cut off runs, such as "epoch"
};

/// Explores every order of events breadth-first, and stops at the first violation. Any timer may
/// expire at any moment. An exception from a handler is passed on. Throws if a bound allows no
/// first step.
[[nodiscard]] CheckResult check(const ProtocolChoice& protocol, const Check& settings = {});

}  // namespace electionlab::api
