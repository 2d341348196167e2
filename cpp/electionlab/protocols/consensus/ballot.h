// Ballots are the numbers by which Paxos orders proposals. No two nodes use the same ballot,
// because each node appends its own id to the round number.
//
// Source: L. Lamport, "Paxos Made Simple", ACM SIGACT News 32(4), 2001, sections 2.2 and 2.5
//         (different proposers choose their numbers from disjoint sets).
#pragma once

#include "electionlab/core/fields.h"
#include "electionlab/core/ids.h"

namespace electionlab {

/// A ballot number. Rounds count from 1, so a ballot of round 0 is lower than every ballot in use.
struct Ballot {
    std::int64_t round = 0;
    NodeId node = no_node;  ///< the ballot's proposer, which breaks ties within a round

    EL_FIELDS(Ballot, round, node)

    friend constexpr bool operator<(const Ballot& a, const Ballot& b) {
        return a.round != b.round ? a.round < b.round : a.node < b.node;
    }
    friend constexpr bool operator>(const Ballot& a, const Ballot& b) { return b < a; }
    friend constexpr bool operator<=(const Ballot& a, const Ballot& b) { return !(b < a); }
    friend constexpr bool operator>=(const Ballot& a, const Ballot& b) { return !(a < b); }

    [[nodiscard]] constexpr bool used() const { return round > 0; }
    /// Encodes the ballot as one integer with the same ordering. For example, 3002 is round 3 of
    /// node 2.
    [[nodiscard]] constexpr Epoch epoch() const { return round * 1000 + node; }
};

/// The largest cluster for which `Ballot::epoch` gives every ballot a different number.
inline constexpr NodeId max_ballot_nodes = 999;

}  // namespace electionlab
