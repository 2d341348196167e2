// Prints results of the installed library as JSON, which test_library.py compares with Python's.
#include <iostream>

#include "electionlab/electionlab.h"

namespace el = electionlab::api;
using el::ms;
using List = el::Value::List;
using Dict = el::Value::Dict;

template <class P>
concept HasPreVote = requires(P protocol) { protocol.pre_vote(true); };
static_assert(HasPreVote<el::Raft> && !HasPreVote<el::Bully>);
template <class T>
concept IsTimeout = requires(T value) { el::Raft(3).election_timeout(value); };
static_assert(IsTimeout<el::Duration> && !IsTimeout<int>);

Dict run(const el::ProtocolChoice& protocol, el::NodeId initial_leader = el::no_node) {
    el::Cluster cluster(protocol, {.seed = 7,
                                   .one_way_delay = el::Distribution::exponential(ms(3)),
                                   .loss_probability = 0.02,
                                   .duplicate_probability = 0.01,
                                   .write_delay = {ms(1), ms(2)},
                                   .initial_leader = initial_leader,
                                   .actions = {el::at(ms(900), el::pause(3, ms(50)))}});
    List leaders{cluster.leader(), cluster.run_until_leader({.agreed = true})};
    el::Cluster copy = cluster;
    copy.act(el::crash("leader"));
    cluster.act(el::isolate("leader"));
    leaders.push_back(cluster.run_until_new_leader());
    for (const el::Action& action :
         {el::heal(), el::crash(1), el::restart(1, true), el::pause(2), el::resume(2),
          el::partition({{1, 2}}), el::heal(), el::cut(4, 5), el::crash("random", ms(30)),
          el::Action{{{"action", "slow"}, {"node", 2}, {"processing_ms", 5}}}}) {
        cluster.act(action);
        cluster.run_for(ms(300));
        cluster.step();
        leaders.push_back(cluster.node(4).leader);
    }
    copy = cluster;
    return {{"leaders", leaders},
            {"now", copy.now().to_ms()},
            {"explanation", copy.explain().text},
            {"no_leader_ms", copy.metrics().no_leader.to_ms()},
            {"messages", copy.metrics().messages},
            {"failovers", copy.failovers().size()},
            {"violations", copy.violations().size()}};
}

Dict columns(const el::TrialTable& table) {
    Dict all;
    el::TrialTable::for_each(table, [&](std::string_view name, const auto& column) {
        all.emplace_back(name, List(column.begin(), column.end()));
    });
    return all;
}

std::string refused_parameter(auto call) {
    try {
        (void)call();
    } catch (const el::InvalidArgument& error) {
        return error.parameter;
    }
    return "";
}

int main() {
    const el::Raft raft(5);
    const auto checked =
        el::check(el::Raft(2), {.crashes = 1, .losses = 1, .max_epoch = 1, .max_copies = 1});
    el::Cluster log(el::RaftLog(3), {.initial_leader = 1});
    log.act(el::command("leader", "Propose", {{"value", 7}}));
    log.run_for(ms(100));
    const Dict results{
        {"raft", run(el::Raft(5).election_timeout({ms(500), ms(600)}).pre_vote(true))},
        {"large", run(el::Raft(70))},
        {"bully", run(el::Bully(5), 5)},
        {"zab", run(el::Zab(5))},
        {"lease", run(el::Lease(5))},
        {"log", List{log.metrics().no_commit.value().to_ms(), log.state(2)["disk"]["current_term"],
                     log.trace()}},
        {"cold_start", columns(el::run_trials(raft, {.count = 50}, {.seed = 3}))},
        {"leader_crash",
         columns(el::run_trials(
             raft, {.count = 50, .fault = el::crash("leader"), .fault_at = {ms(50), ms(100)}},
             {.seed = 3, .initial_leader = 1}))},
        {"effects", List{log.act(el::crash(2)), log.act(el::crash(2))}},
        {"check", List{checked.states, checked.exhausted, checked.violated}},
        {"refused",
         List{refused_parameter([] { return el::Cluster(el::Raft(0)); }),
              refused_parameter([] { return el::Cluster(el::Raft(3).heartbeat_interval(ms(0))); }),
              refused_parameter([&] { return el::Cluster(raft).node(6); }),
              refused_parameter([&] { el::Cluster(raft).run_for(ms(-1)); }),
              refused_parameter([&] { return el::Cluster(raft, {.record = false}).trace(); }),
              refused_parameter([&] { return el::run_trials(raft, {.count = -1}); }),
              refused_parameter([&] {
                  return el::run_trials(raft, {.fault = el::crash("leader"), .fault_at = {}});
              }),
              refused_parameter([&] { return el::check(raft, {.invariants = {"unknown"}}); })}}};
    std::cout << el::Value(results).to_json();
}
