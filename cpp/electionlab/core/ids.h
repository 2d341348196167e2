// Node ids and epochs. Nodes are numbered 1..n, and 0 means "no node".
#pragma once

#include <cstdint>

namespace electionlab {

/// The id of a node, from 1 to n. The Bully and Ring algorithms also use the id as the node's
/// priority.
using NodeId = std::uint32_t;

/// Means "no node", for example when no leader is known or no vote has been cast.
inline constexpr NodeId no_node = 0;

/// A protocol's logical clock, such as Raft's term or Paxos' ballot. It is 0 if the protocol has
/// none.
using Epoch = std::int64_t;
/// The epoch that stands for a ballot of Paxos is `round * ballots_per_round + node`.
inline constexpr Epoch ballots_per_round = 1000;

}  // namespace electionlab
