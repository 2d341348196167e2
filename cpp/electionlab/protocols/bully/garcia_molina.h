// The Bully algorithm as Garcia-Molina published it. The winner halts all nodes with lower ids,
// announces itself as coordinator, and then assigns them a task. No node ever works for two
// coordinators at once.
//
// Source:      H. Garcia-Molina, "Elections in a Distributed Computing System", IEEE Transactions
//              on Computers C-31(1), 1982, sections II and III and appendix I (the Bully Election
//              Algorithm). Only the beginning of the paper was available. The rest, including the
//              section numbers, is based on its widely known content.
// Modelled:    The states Down, Election, Reorganization and Normal, and the procedures Election,
//              Recovery, Check and Timeout. A node makes the calls AreYouThere, AreYouNormal, Halt,
//              NewCoordinator and Ready one at a time, in the paper's order. Each node remembers
//              which node halted it. The task is just the list of participants.
// Left out:    What the task does. Down is the state of a node that is not running.
// Deviations:  Handlers cannot block, so a remote call consists of a numbered message and its
//              answer. A recovering node enters state Election immediately. A node probes its
//              coordinator after a timeout, and any call from the coordinator restarts that
//              timeout.
// Assumptions: The paper's assumptions 1 to 9. They include that every message arrives within a
//              known time, and that nodes never pause and always answer. These do not hold in
//              practice. Nodes may crash and recover.
// Cost:        8(n-1) messages if all n nodes start at once, and 9n-16 if the highest node crashes.
// Weaknesses:  An election takes 6(n-1) message delays. A partition leaves two coordinators, even
//              after it heals.
// Scenarios:   tests/scenarios/garcia_molina/
#pragma once

#include <variant>
#include <vector>

#include "electionlab/core/id_list.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

/// What pictures show of this protocol. It is defined in display.cpp.
const Display& garcia_molina_display();

struct GarciaMolinaOptions {
    Duration answer_timeout = ms(50);
    Duration check_interval = ms(50);
    Duration leader_timeout = ms(200);

    template <class Self, class Visit>
    static void describe(Self& self, Visit&& option) {
        option("answer_timeout_ms", self.answer_timeout,
               "How long a node waits for the answer to a call before it considers the other node "
               "down. Must exceed two one-way delays.");
        option("check_interval_ms", self.check_interval,
               "Time from one round of a coordinator's calls to the next; above 0.");
        option("leader_timeout_ms", self.leader_timeout,
               "How long a node waits for a call from its coordinator before it probes the "
               "coordinator or, if halted, starts an election. Should exceed check_interval_ms.");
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

struct GarciaMolina {
    using Options = GarciaMolinaOptions;

    // --- messages: remote calls and their answers ---
    struct AreYouThere {
        std::int64_t call = 0;
        EL_FIELDS(AreYouThere, call)
    };
    struct AreYouNormal {
        std::int64_t call = 0;
        EL_FIELDS(AreYouNormal, call)
    };
    struct Halt {
        std::int64_t call = 0;
        EL_FIELDS(Halt, call)
    };
    struct NewCoordinator {
        std::int64_t call = 0;
        EL_FIELDS(NewCoordinator, call)
    };
    struct Ready {
        std::int64_t call = 0;
        IdList task;
        EL_FIELDS(Ready, call, task)
    };
    struct Answer {
        std::int64_t call = 0;
        bool yes = true;  ///< the result of AreYouNormal; always true for the other calls
        EL_FIELDS(Answer, call, yes)
    };
    using Message = std::variant<AreYouThere, AreYouNormal, Halt, NewCoordinator, Ready, Answer>;

    // --- state ---
    struct Disk {
        EL_FIELDS(Disk)
    };
    enum class Status : std::uint8_t { down, election, reorganization, normal };
    /// The loops in which a node calls other nodes one at a time.
    /// - `probe` asks whether the coordinator is alive (the paper's procedure Timeout).
    /// - `ask`, `halt`, `announce` and `ready` are the four steps of the procedure Election.
    /// - `check` asks whether the other nodes are in state Normal (the procedure Check).
    enum class Loop : std::uint8_t { none, probe, ask, halt, announce, ready, check };
    struct Memory {
        Status status = Status::down;  ///< the node's state, S(i).s in the paper
        NodeId coordinator = no_node;  ///< the node's coordinator, S(i).c in the paper
        NodeId halted_by = no_node;    ///< the node that halted this one, S(i).h in the paper
        IdList up;                     ///< the nodes that answered Halt, S(i).Up in the paper
        /// The task that the coordinator has assigned (S(i).d in the paper). Here a task is just
        /// the list of participating nodes.
        IdList task;
        Loop loop = Loop::none;
        NodeId callee = no_node;  ///< the node whose answer this node is waiting for
        std::int64_t call = 0;    ///< the sequence number of the latest call
        EL_FIELDS(Memory, status, coordinator, halted_by, up, task, loop, callee, call)
    };
    using State = electionlab::State<GarciaMolina>;
    using Context = electionlab::Context<Options>;
    using Effects = electionlab::Effects<Message>;

    enum class Timer : std::uint8_t { answer, check, leader };

    // --- inputs ---
    static void on_start(State& s, const Context& ctx, Effects& effects);
    static void on_restart(State& s, const Context& ctx, Effects& effects);
    static void on_timer(State& s, const Context& ctx, Timer timer, Effects& effects);
    static void on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                           Effects& effects);

    static View view(const State& s, const Context& ctx);
    static About about();
    static Facts facts(const Options& options, NodeId nodes);
    static constexpr auto display = garcia_molina_display;
    static std::vector<Property<GarciaMolina>> properties();

 private:
    static void on(State& s, const Context& ctx, NodeId from, const AreYouThere& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const AreYouNormal& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Halt& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const NewCoordinator& m,
                   Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Ready& m, Effects& effects);
    static void on(State& s, const Context& ctx, NodeId from, const Answer& m, Effects& effects);

    static void recovery(State& s, const Context& ctx, Effects& effects);
    static void check(State& s, const Context& ctx, Effects& effects);
    static void timeout(State& s, const Context& ctx, Effects& effects);
    static void election(State& s, const Context& ctx, Effects& effects);
    static void start_loop(State& s, const Context& ctx, Loop loop, Effects& effects);
    static void call_next(State& s, const Context& ctx, Effects& effects);
    static void on_call_returned(State& s, const Context& ctx, bool yes, Effects& effects);
    static void on_call_timeout(State& s, const Context& ctx, Effects& effects);
    static void finish_loop(State& s, const Context& ctx, Effects& effects);
    static void stop_loop(State& s, Effects& effects);
    static void set_idle_timer(const State& s, const Context& ctx, Effects& effects);
};

}  // namespace electionlab
