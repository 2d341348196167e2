// Ballots are the numbers by which Paxos orders proposals. A ballot is a pair of a round number and
// the proposer's node id, so no two nodes ever use the same ballot.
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
    /// The node that proposes this ballot. Its id breaks ties within a round.
    NodeId node = no_node;

    EL_FIELDS(Ballot, round, node)
    static constexpr bool is_ballot = true;

    friend constexpr bool operator<(const Ballot& a, const Ballot& b) {
        return a.round != b.round ? a.round < b.round : a.node < b.node;
    }
    friend constexpr bool operator>(const Ballot& a, const Ballot& b) { return b < a; }
    friend constexpr bool operator<=(const Ballot& a, const Ballot& b) { return !(b < a); }
    friend constexpr bool operator>=(const Ballot& a, const Ballot& b) { return !(a < b); }

    [[nodiscard]] constexpr bool used() const { return round > 0; }
    /// Encodes the ballot as one integer, so that a higher ballot gets a higher integer. For
    /// example, round 3 of node 2 becomes 3002.
    [[nodiscard]] constexpr Epoch epoch() const { return round * ballots_per_round + node; }
};

/// The largest cluster for which `Ballot::epoch` gives every ballot a different number.
inline constexpr NodeId max_ballot_nodes = ballots_per_round - 1;

}  // namespace electionlab
