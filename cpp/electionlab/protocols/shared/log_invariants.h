// The invariants of a replicated log, shared by every protocol that has such a log. Four of them
// are from Figure 3 of the Raft paper. The fifth property in that figure, election safety, is
// checked in node/election_safety.h. docs/protocols/logs.md explains them all.
//
// To use these invariants, a protocol P must provide the following members:
//
//     using Logs = LogInvariants<P>;
//     static LogView<Entry> log(const State&);    also called for a node that is down
//     GhostState<Entry> ghost;                    a field of its Memory, which no rule may touch
//     P::properties()                             returns Logs::properties() and any of its own
//
// `Entry` must be a `LogValue`, or a struct with a field `value` and a method `label()`. If `Entry`
// has no field `term`, P must also provide the first of these two functions:
//
//     P::term_at(state, index)                    the term that an entry belongs to
//     P::logs_match(state, state)                 optional: replaces Raft's form of log matching
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "electionlab/node/properties.h"
#include "electionlab/protocols/shared/log.h"

namespace electionlab {

/// The parts of one node's state that the log invariants read.
template <class Entry, class Term = Epoch>
struct LogView {
    const Log<Entry>& entries;  ///< All entries, including those that a snapshot covers.
    /// The node's current term, or the protocol's equivalent (a ballot, a view or an epoch).
    Term term{};
    std::int64_t committed = 0;
    std::int64_t applied = committed;
    std::int64_t compacted = 0;  ///< The last index that the node's snapshot covers.
};

/// Facts about a node's past that are recorded only for checking the invariants ("ghost state").
/// The protocol never reads them. They survive a crash, and even the loss of the node's disk.
///
/// The struct is kept small, because every field increases the number of states that the model
/// checker must explore. So it records only the entries that the node committed as a leader. This
/// is enough, because every entry is first committed by a leader. The flags `overwrote` and
/// `dropped` are never set in a correct run.
template <class Entry, class Term = Epoch>
struct GhostState {
    Log<Entry> committed;  ///< The longest prefix that the node has committed as a leader.
    Term term{};           ///< The term in which the node committed that prefix.
    /// Whether the node has removed or changed an entry while it was the leader.
    bool overwrote = false;
    /// Whether the node has removed or changed an entry that it knew to be committed.
    bool dropped = false;
    EL_FIELDS(GhostState, committed, term, overwrote, dropped)
};

template <class P>
class LogInvariants {
 public:
    static std::vector<Property<P>> properties() {
        return {{"leader_append_only", leader_append_only},
                {"log_matching", if_changed<log_matching, true>},
                {"leader_completeness", if_changed<leader_completeness, true>},
                {"state_machine_safety", if_changed<state_machine_safety, false>},
                {"no_committed_entry_lost", if_changed<no_committed_entry_lost, false>}};
    }

    // --- Called by the engine (node/protocol_of.h) ---

    /// Runs a protocol's handler, and records in the ghost state which log entries the handler
    /// committed, removed or changed. Returns whether the log or the ghost state has changed.
    template <class Context, class Handler>
    static bool watch(State<P>& s, const Context& ctx, const Handler& handler) {
        const auto before = P::log(s);
        const auto entries = before.entries;
        const bool led = !entries.empty() && P::view(s, ctx).leads();
        const Epoch last_term = external_last_term(s);
        // Move the ghost state aside, because the handler may reset the node's whole memory.
        auto ghost = std::move(s.memory.ghost);
        handler();
        const auto now = P::log(s);
        const bool leads = !now.entries.empty() && P::view(s, ctx).leads();
        const bool same_term = led && now.term == before.term;
        ghost.overwrote |=
            same_term && !now.entries.starts_with(entries) && P::view(s, ctx).leads();
        ghost.dropped |= !now.entries.starts_with(entries, before.committed);
        // If the node leads, record its committed entries in `ghost.committed`. Do the same if it
        // has just stepped down (`same_term`), because it may have committed entries first. If the
        // log contradicts `ghost.committed`, change nothing, so that an invariant can report the
        // contradiction.
        const bool commits = (leads || same_term) && now.committed > ghost.committed.last_index() &&
                             now.entries.starts_with(ghost.committed);
        if (commits) {
            ghost.committed = now.entries.prefix(now.committed);
            ghost.term = now.term;
        }
        s.memory.ghost = std::move(ghost);
        return commits || s.memory.ghost.dropped || now.committed != before.committed ||
               now.applied != before.applied || now.entries != entries ||
               external_last_term(s) != last_term;
    }

    /// Clears the memory of a crashed node, except for the ghost state.
    static void forget(State<P>& s, bool was_writing) {
        auto ghost = std::move(s.memory.ghost);
        s.memory = {};
        if (was_writing) {
            // The crash interrupted a disk write, so the entries of that write are lost. If the
            // leader alone forms a quorum, it may already have committed them. But no other node
            // knows of the commit, because messages are sent only after the write. So this is not a
            // violation. Remove the lost entries from `ghost.committed`.
            auto& committed = ghost.committed;
            committed.truncate(committed.last_where(
                [&](std::int64_t i) { return P::log(s).entries.starts_with(committed, i); }));
        }
        s.memory.ghost = std::move(ghost);
    }

    /// Returns the node's log as a list with one dictionary per entry. The keys are the same for
    /// all protocols.
    static Value show(const State<P>& s, const NodeLabels& labels = {}) {
        const auto log = P::log(s);
        Value::List rows;
        for (std::int64_t index = 1; index <= log.entries.last_index(); ++index) {
            rows.emplace_back(Value::Dict{{"index", index},
                                          {"term", term_at(s, index)},
                                          {"value", value_of(log.entries.at(index))},
                                          {"label", label(log.entries.at(index), labels)},
                                          {"committed", index <= log.committed},
                                          {"applied", index <= log.applied},
                                          {"snapshot", index <= log.compacted}});
        }
        return rows;
    }

 private:
    using Nodes = AllNodes<P>;

    /// Skips a property while nothing that it reads has changed. Most events are heartbeats.
    template <bool (*holds)(const Nodes&), bool reads_more_than_logs>
    static bool if_changed(const Nodes& nodes) {
        const bool changed =
            nodes.log_changed() || (reads_more_than_logs && nodes.observable_changed());
        return !changed || holds(nodes);
    }

    /// A leader never removes or changes an entry of its log.
    static bool leader_append_only(const Nodes& nodes) {
        return nodes.every_member(
            [&](NodeId node) { return !nodes.state(node).memory.ghost.overwrote; });
    }

    /// If two logs have an entry with the same index and term, they are equal up to that index.
    static bool log_matching(const Nodes& nodes) {
        return nodes.every_member([&](NodeId node) {
            const State<P>& s = nodes.state(node);
            return P::log(s).entries.empty() || all(nodes, [&](NodeId other) {
                       return other == node || match(s, nodes.state(other));
                   });
        });
    }

    /// A leader has every entry that was committed in its own term or an earlier one.
    static bool leader_completeness(const Nodes& nodes) {
        const auto has_commits_of = [&](NodeId leader, NodeId node) {
            const auto log = P::log(nodes.state(leader));
            return all_commits(nodes.state(node), [&](auto& entries, auto count, auto term) {
                return log.term < term || log.entries.starts_with(entries, count);
            });
        };
        return nodes.every_member([&](NodeId node) {
            const State<P>& s = nodes.state(node);
            if (nodes.view(node).leads() &&
                (nodes.observable_changed() || s.memory.ghost.overwrote) &&
                !all(nodes, [&](NodeId other) { return has_commits_of(node, other); })) {
                return false;
            }
            return !has_commits(s) || all(nodes, [&](NodeId other) {
                return !nodes.view(other).leads() || has_commits_of(other, node);
            });
        });
    }

    /// No two different entries are committed or applied at the same index.
    static bool state_machine_safety(const Nodes& nodes) {
        return nodes.every_member([&](NodeId node) {
            return all_commits(nodes.state(node), [&](auto& mine, auto count, auto) {
                return all(nodes, [&](NodeId other) {
                    return all_commits(nodes.state(other), [&](auto& theirs, auto limit, auto) {
                        return mine.starts_with(theirs, std::min(count, limit));
                    });
                });
            });
        });
    }

    /// Checks two conditions. No node drops an entry that it knows to be committed. And every entry
    /// that a leader has ever committed is still in the log of at least one node.
    static bool no_committed_entry_lost(const Nodes& nodes) {
        const auto keeps_its_own = [&](NodeId node) {
            const auto log = P::log(nodes.state(node));
            return !nodes.state(node).memory.ghost.dropped &&
                   log.committed <= log.entries.last_index();
        };
        const auto survives = [&](NodeId node) {
            const auto& committed = nodes.state(node).memory.ghost.committed;
            // Look for each committed entry separately. A Multi-Paxos log can have holes, so there
            // may be no single log that holds all of the entries.
            for (std::int64_t index = committed.last_index(); index > 0; --index) {
                bool held = false;
                for (NodeId other = 1; other <= nodes.members(); ++other) {
                    const auto log = P::log(nodes.state(other));
                    if (log.entries.starts_with(committed, index)) {
                        return true;
                    }
                    held = held || (index <= log.entries.last_index() &&
                                    log.entries.at(index) == committed.at(index));
                }
                if (!held) {
                    return false;
                }
            }
            return true;
        };
        return nodes.every_member(keeps_its_own) &&
               (!nodes.observable_changed() || all(nodes, survives));
    }

    static bool match(const State<P>& a, const State<P>& b) {
        if constexpr (requires { P::logs_match(a, b); }) {
            return P::logs_match(a, b);
        } else {
            // Search backwards for a violation of log matching: an index at which the terms are
            // equal, although the logs differ up to that index. If the terms at `index` differ,
            // skip back in the log with the higher term until its term is no higher than the other
            // log's. The skipped entries cannot match, because terms never decrease along a log.
            const auto first = P::log(a), second = P::log(b);
            std::int64_t index = std::min(first.entries.last_index(), second.entries.last_index());
            while (!first.entries.starts_with(second.entries, index)) {
                const Epoch of_a = term_at(a, index), of_b = term_at(b, index);
                if (of_a == of_b) {
                    return false;
                }
                index = first.entries.last_where([&](std::int64_t i) {
                    return i < index && term_at(of_a > of_b ? a : b, i) <= std::min(of_a, of_b);
                });
            }
            return true;
        }
    }

    /// Tests the predicate `holds` on the entries that a node knows to be committed. The predicate
    /// is called as holds(entries, count, term), where the first `count` of `entries` were
    /// committed in `term` or earlier. It is called for two log prefixes, unless they are empty:
    ///  - the prefix that the node now regards as committed
    ///  - the prefix that the node once committed as a leader
    /// Returns whether all calls returned true.
    static bool all_commits(const State<P>& s, const auto& holds) {
        const auto log = P::log(s);
        const auto& ghost = s.memory.ghost;
        const auto count = std::min(std::max(log.committed, log.applied), log.entries.last_index());
        return (count <= 0 || holds(log.entries, count, log.term)) &&
               (ghost.committed.empty() ||
                holds(ghost.committed, ghost.committed.last_index(), ghost.term));
    }
    static bool has_commits(const State<P>& s) {
        return !all_commits(s, [](auto&, auto, auto) { return false; });
    }
    static bool all(const Nodes& nodes, const auto& holds) {
        for (NodeId node = 1; node <= nodes.members(); ++node) {
            if (!holds(node)) {
                return false;
            }
        }
        return true;
    }

    static Epoch term_at(const State<P>& s, std::int64_t index) {
        if constexpr (requires { P::term_at(s, index); }) {
            return P::term_at(s, index);
        } else {
            return P::log(s).entries.at(index).term;
        }
    }
    /// The term of the last entry if the protocol keeps it outside of the log, and otherwise 0.
    static Epoch external_last_term(const State<P>& s) {
        if constexpr (requires { P::term_at(s, 1); }) {
            const std::int64_t last = P::log(s).entries.last_index();
            return last > 0 ? P::term_at(s, last) : 0;
        } else {
            return 0;
        }
    }
    static std::string label(const auto& entry, const NodeLabels& labels) {
        if constexpr (requires { entry.label(labels); }) {
            return entry.label(labels);
        } else {
            return entry.label();
        }
    }
    static Value value_of(LogValue entry) { return entry.to_value(); }
    static Value value_of(const HasFields auto& entry) { return to_value(entry.value); }
};

}  // namespace electionlab
