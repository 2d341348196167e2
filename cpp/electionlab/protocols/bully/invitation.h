// Garcia-Molina's Invitation algorithm: nodes form groups, each with one coordinator, and groups
// that can reach each other merge. The algorithm is designed for networks that can be partitioned.
//
// Source:      H. Garcia-Molina, "Elections in a Distributed Computing System", IEEE Transactions
//              on Computers C-31(1), 1982, section IV and appendix II (the Invitation Election
//              Algorithm). Only the beginning of the paper was available. The rest is based on its
//              widely known content and was compared with two public implementations.
// Modelled:    The states Down, Election, Reorganization and Normal. The calls AreYouCoordinator,
//              AreYouThere, Invitation, Accept and Ready. The procedures Check, Merge, Timeout and
//              Recovery. Before Merge, a coordinator waits so that higher coordinators can go
//              first. A group number consists of the coordinator's id and a durable counter, so it
//              is unique. The task is just the list of participants.
// Left out:    What the task does. Down is the state of a node that is not running.
// Deviations:  Handlers cannot block, so a remote call consists of a numbered message and its
//              answer. Where the paper calls nodes in a loop, a node here sends all calls at once
//              and waits for the last answer or a timeout. Links may reorder messages, so Ready may
//              overtake the answer to Accept. Ready then also counts as that answer.
//              AreYouCoordinator names the caller's group and counts as a heartbeat in that group.
//              A coordinator that is invited while it waits to merge does not merge.
// Assumptions: Crash faults and a durable counter. Timing matters only for liveness, so messages
//              may be late or lost and nodes may pause.
// Cost:        2(n-1) messages per check; 5(n-1) to merge all n nodes, regardless of their groups.
// Weaknesses:  No majority is required, so each side of a partition has a coordinator. Group
//              numbers do not say which group is newer, so they cannot be used for fencing.
// Scenarios:   tests/scenarios/invitation/
#pragma once

#include <array>
#include <variant>
#include <vector>

#include "electionlab/core/id_list.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& invitation_display();

struct InvitationOptions {
    Duration check_interval = ms(50);
    Duration answer_timeout = ms(30);
    Duration invitation_timeout = ms(50);
    Duration merge_delay = ms(100);
    Duration leader_timeout = ms(200);

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("check_interval_ms", self.check_interval,
               "How often a coordinator looks for other coordinators; above 0.");
        option("answer_timeout_ms", self.answer_timeout,
               "How long a node waits for the answers to a call; above 0. Should exceed two "
               "one-way delays.");
        option("invitation_timeout_ms", self.invitation_timeout,
               "How long a coordinator waits for acceptances; above 0. Should exceed three one-way "
               "delays.");
        option("merge_delay_ms", self.merge_delay,
               "Before merging, a coordinator waits this long times the difference between the "
               "highest coordinator's id that it found and its own; above 0. Should exceed the sum "
               "of check_interval_ms, answer_timeout_ms and a one-way delay.");
        option("leader_timeout_ms", self.leader_timeout,
               "How long a node waits for a call from its coordinator before it probes the "
               "coordinator. Should exceed check_interval_ms.");
    }
    void validate(NodeId nodes) const;
    void derive(const Value& given) {
        fit_interval(given, "check_interval_ms", check_interval, leader_timeout);
    }
    [[nodiscard]] std::vector<std::string> warnings() const {
        if (check_interval < leader_timeout) {
            return {};
        }
        return {"check_interval_ms=" + show(check_interval.to_ms()) +
                ": not below leader_timeout_ms=" + show(leader_timeout.to_ms()) +
                ", so members may suspect a coordinator that is alive"};
    }
};

/// Identifies a group of nodes. Each group number is unique, because no coordinator uses a counter
/// value twice.
struct GroupNumber {
    std::int64_t counter = 0;
    NodeId coordinator = no_node;

    EL_FIELDS(GroupNumber, counter, coordinator)
    static constexpr bool is_ballot = true;
};

struct Invitation {
    using Options = InvitationOptions;

    // --- messages: remote calls and their answers ---
    struct AreYouCoordinator {
        std::int64_t call = 0;
        /// The caller's group. The members of that group treat this call as a heartbeat.
        GroupNumber group;
        EL_FIELDS(AreYouCoordinator, call, group)
    };
    /// A member asks its coordinator: "Do you still coordinate this group, and am I in it?"
    struct AreYouThere {
        std::int64_t call = 0;
        GroupNumber group;
        EL_FIELDS(AreYouThere, call, group)
    };
    /// An invitation to join a group. The group's coordinator sends the invitation, and an invited
    /// coordinator forwards it to its own members. Unlike the other calls, Invite gets no Answer.
    struct Invite {
        GroupNumber group;
        EL_FIELDS(Invite, group)
    };
    struct Accept {
        std::int64_t call = 0;
        GroupNumber group;
        EL_FIELDS(Accept, call, group)
    };
    struct Ready {
        std::int64_t call = 0;
        GroupNumber group;
        IdList task;
        EL_FIELDS(Ready, call, group, task)
    };
    struct Answer {
        std::int64_t call = 0;
        bool yes = true;
        EL_FIELDS(Answer, call, yes)
    };
    using Message = std::variant<AreYouCoordinator, AreYouThere, Invite, Accept, Ready, Answer>;

    // --- state ---
    struct Disk {
        std::int64_t counter = 0;  ///< the number of groups that this node has created
        EL_FIELDS(Disk, counter)
    };
    enum class Status : std::uint8_t { down, election, reorganization, normal };
    /// The step of the protocol that a node is waiting to complete.
    /// - `check`: a coordinator searches for other coordinators (the paper's procedure Check).
    /// - `defer`: a coordinator waits before it merges groups.
    /// - `invite`: a merging coordinator waits for nodes to accept its invitation.
    /// - `ready`: a merging coordinator waits for the answers to its Ready messages.
    /// - `accept`: an invited node waits for the answer to its Accept.
    /// - `probe`: a member asks whether its coordinator is alive (the procedure Timeout).
    enum class Step : std::uint8_t { none, check, defer, invite, ready, accept, probe };
    struct Memory {
        Status status = Status::down;  ///< the node's state, S(i).s in the paper
        GroupNumber group;  ///< the group and its coordinator, S(i).g and S(i).c in the paper
        IdList up;          ///< the members other than the coordinator, S(i).Up in the paper
        /// The task that the coordinator has assigned (S(i).d in the paper). Here a task is just
        /// the list of participating nodes.
        IdList task;
        Step step = Step::none;
        /// The sequence number of the current remote call. Answers with another number are ignored.
        std::int64_t call = 0;
        IdList awaited;  ///< the nodes that have not yet answered the current call
        /// The other coordinators that this node found in its latest round of AreYouCoordinator
        /// calls.
        IdList found;
        EL_FIELDS(Memory, status, group, up, task, step, call, awaited, found)
    };
    using State = electionlab::State<Invitation>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { step, check, leader };

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = invitation_display;
    static constexpr std::array<Invariant<Invitation>, 1> invariants();
    static std::vector<Property<Invitation>> properties();
    /// Encodes a group number as one integer, by appending the coordinator's id to the decimal
    /// digits of the counter. For example, the third group that node 2 creates is encoded as
    /// 300002, and shown as 3.2.
    static Epoch epoch_of(const GroupNumber& group);

 private:
    static void on(State& s, const Context& ctx, NodeId from, const AreYouCoordinator& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const AreYouThere& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Invite& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Accept& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ready& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Answer& m, Effects& effects);

    static void recovery(State& s, const Context& ctx, Effects& effects);
    static void check(State& s, const Context& ctx, Effects& effects);
    static void finish_check(State& s, const Context& ctx, Effects& effects);
    static void merge(State& s, const Context& ctx, Effects& effects);
    static void send_ready(State& s, const Context& ctx, Effects& effects);
    static void timeout(State& s, const Context& ctx, Effects& effects);
    static void new_group(State& s, const Context& ctx, Effects& effects);
    static void finish_step(State& s, const Context& ctx, Effects& effects);
    static void start_step(State& s, Step step, const IdList& callees, Duration time_limit,
                           Effects& effects);
    static void stop_step(State& s, Effects& effects);
    static void set_idle_timer(const State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
