// Tests the basic guarantee of every protocol. Whenever the leader crashes, all live nodes follow
// one live leader again within a time bound that the options determine.
#pragma once

#include <functional>
#include <string>

#include "story.h"

namespace leader_crash {

using electionlab::NodeId;
using electionlab::Value;
using story::Story;

/// Which nodes are crashed, and when.
enum class Moment {
    any,                    ///< an agreed leader, at a random point between two heartbeats
    during_elections,       ///< the leader or a random node, during the first elections
    after_first_heartbeat,  ///< a new leader, while its first messages are in flight
    twice,                  ///< up to three leaders in a row, each soon after it is elected
    successor,              ///< the leader, and then the highest live node or a random one
};
inline constexpr std::int64_t moments = 5;

/// Describes the crashes of one trial to the callbacks.
struct Crash {
    const Story& story;  ///< the cluster right after the last crash
    NodeId nodes, dead;
    Moment moment;
};

struct Expectation {
    std::string protocol;
    Value options = Value::Dict{};
    Value config = Value::Dict{};
    /// The longest allowed recovery time in ms, as derived in docs/protocols/<protocol>.md.
    std::function<double(const Crash&)> bound_ms{};
    /// The most nodes that may be down. The default is a minority if the protocol needs a majority,
    /// and otherwise all nodes but one.
    std::function<NodeId(NodeId)> max_dead{};
    /// The node that must lead in the end. By default any node may.
    std::function<NodeId(const Story&)> successor{};
    /// Whether the leader must then stay for `stays_ms`, which shows that the agreement was not a
    /// coincidence.
    bool stays = true;
    double stays_ms = 1000;
    /// How long the test waits for a first leader, and the period in which `during_elections`
    /// crashes a node.
    double patience_ms = 20'000, first_elections_ms = 600;
    /// An agreed leader is crashed at a random time within this span after the agreement.
    double heartbeat_ms = 200;
    /// The slowest seed must need more than this share of its bound, which shows that the bound is
    /// tight.
    double slowest_share = 0;
    std::int64_t seeds = 5000;
    std::function<void(const Crash&, double took_ms)> seen{};
};

/// The highest-numbered node that is up.
NodeId highest_live(const Story& s);
NodeId count_down(const Story& s);

/// Runs the crash test with many seeds on a cluster of this size. A failure reports its seed.
void survives(const Expectation& expected, NodeId nodes);

}  // namespace leader_crash
