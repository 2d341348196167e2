// Says who leads a cluster, or explains why nobody does. An election may be impossible, for example
// without a quorum, or merely unlikely to succeed.

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "electionlab/core/quorum.h"
#include "electionlab/sim/simulation.h"

namespace electionlab {
namespace {

constexpr std::string_view impossible = "no leader is possible: ";

bool is_up(const View& view) { return view.role != Role::down && view.role != Role::paused; }

std::string whole_ms(Duration duration) {
    return std::to_string(std::llround(duration.to_ms())) + " ms";
}

// Returns the value of a duration option in milliseconds. If the option is a range, it returns the
// upper end.
double max_ms(const Value& option) {
    const auto* pair = option.get_if<Value::List>();
    const Value& last = pair != nullptr && !pair->empty() ? pair->back() : option;
    const auto* number = last.get_if<double>();
    return number == nullptr ? 0 : *number;
}

// Returns the term and the index of the last entry in a result of `AnyProtocol::log`.
std::pair<std::int64_t, std::int64_t> log_end(const Value& log) {
    const auto* entries = log.get_if<Value::List>();
    if (entries == nullptr || entries->empty()) {
        return {0, 0};
    }
    const Value& last = entries->back();
    return {*last["term"].get_if<std::int64_t>(), *last["index"].get_if<std::int64_t>()};
}

}  // namespace

// Returns an explanation if too few voters are up to elect a leader, and otherwise an empty string.
// The membership can change, so nodes may disagree about who the voters are. Each possible
// candidate is therefore tested against its own list of voters.
std::string Simulation::why_no_voter_quorum(std::span<const View> views, NodeId candidate) const {
    const auto can_vote = [&](NodeId node) {
        return node <= members_ && is_up(views[node - 1]) &&
               !protocol_->configuration(cell(node))->empty();
    };
    std::string why, outdated;
    for (NodeId node = members_; node >= 1; --node) {
        const Configuration& own = *protocol_->configuration(cell(node));
        if ((candidate != no_node && node != candidate) || !can_vote(node) ||
            (!own.has_voter(node) && views[node - 1].role == Role::follower)) {
            continue;
        }
        // A node that has missed a change of the members gets no vote from those that know of it.
        const auto would_vote = [&](NodeId voter) {
            return can_vote(voter) &&
                   (*protocol_->configuration(cell(voter)) == own ||
                    log_end(protocol_->log(cell(voter))) <= log_end(protocol_->log(cell(node))));
        };
        if (own.is_quorum(would_vote)) {
            return "";
        }
        if (own.is_quorum(can_vote)) {
            outdated = "node " + config_->labels.text(node) +
                       " has an outdated configuration, and its log is too old to win";
            continue;
        }
        why =
            "node " + config_->labels.text(node) + " needs a majority of the voters " +
            (own.is_joint() ? show(config_->labels.labelled(to_value(own.old_voters))) + " and of "
                            : "") +
            show(config_->labels.labelled(to_value(own.voters))) + ", but too few of them can vote";
    }
    why += (why.empty() || outdated.empty() ? "" : "; ") + outdated;
    return std::string(impossible) + (why.empty() ? "no voter is up" : why);
}

std::string Simulation::why_no_quorum(std::span<const View> views, NodeId candidate) const {
    if (auto why = protocol_->why_no_leader(options_.get(), views)) {
        if (candidate != no_node && !quorums_->is_voter(candidate, {})) {
            return "the candidate is not a voter";
        }
        // With the cluster-wide options, no node can be elected. But some nodes have their own
        // options, so repeat the check with those.
        for (const auto& [node, own] : own_options_) {
            if (protocol_->why_no_leader(own.all.get(), views).value_or("").empty()) {
                return "";
            }
        }
        return *std::move(why);
    }
    if (protocol_->configuration(cell(1)) != nullptr) {
        return why_no_voter_quorum(views, candidate);
    }
    const auto is_live = [&](NodeId node) {
        return is_up(node <= members_ ? views[node - 1] : view(node));
    };
    if (!quorums_->members_vote() || quorums_->has_quorum(is_live, {})) {
        return "";
    }
    // A node with its own options may be content with fewer nodes.
    for (const auto& [node, own] : own_options_) {
        const Quorums of_node(*protocol_, own.all.get(), members_);
        if (is_live(node) && (!of_node.members_vote() || of_node.has_quorum(is_live, {}))) {
            return "";
        }
    }
    const auto live = std::ranges::count_if(views, is_up);
    return std::string(impossible) + std::to_string(live) +
           (live == 1 ? " node is up" : " nodes are up") +
           (quorums_->needs_names() ? ", which is not a quorum"
                                    : ", and a quorum of " + std::to_string(members_) + " needs " +
                                          std::to_string(quorum_size(members_)));
}

// A protocol with its own rule for quorums decides itself which of its services it needs.
std::span<const NodeId> Simulation::needed_services() const {
    return quorums_->kind() == QuorumKind::custom ? std::span<const NodeId>{}
                                                  : quorums_->services();
}

bool Simulation::linked(NodeId a, NodeId b) const { return monitor_.reaches(a, b, network_); }

EL_SMALL std::string Simulation::why_no_leader() const {
    NodeId waiting = 0;  // the number of members that have not started yet
    NodeId paused = 0;
    for (NodeId node = 1; node <= members_; ++node) {
        const Slot& slot = slots_[node - 1];
        paused += slot.paused;
        waiting += !slot.up && !slot.started;
    }
    // At time 0 the nodes are about to start, so there is no problem to report.
    if (waiting > 0 && now_ == Instant{}) {
        return "";
    }
    if (std::ranges::none_of(views(), is_up)) {
        return std::string(impossible) + (paused == members_    ? "every node is paused"
                                          : waiting == members_ ? "no node has started yet"
                                                                : "no node is up");
    }
    if (std::string why = why_no_quorum(views()); !why.empty()) {
        return why + (waiting == 0 ? "" : "; not started yet: " + std::to_string(waiting));
    }
    const std::span<const NodeId> services = needed_services();
    for (const NodeId service : services) {
        if (!is_up(view(service))) {
            return std::string(impossible) + "the service is " +
                   (slots_[service - 1].paused ? "paused" : "down") + " (node " +
                   config_->labels.text(service) + ")";
        }
    }
    if (!network_.may_be_partitioned()) {
        return "";
    }
    bool reaches_quorum = false;
    // Look for a node that has links to a quorum and to all the services that an election needs.
    for (NodeId node = 1; node <= members_; ++node) {
        if (!is_up(view(node)) ||
            !std::ranges::all_of(services, [&](NodeId service) { return linked(node, service); })) {
            continue;
        }
        std::vector<View> seen(views().begin(), views().end());
        for (NodeId other = 1; other <= members_; ++other) {
            if (!linked(node, other)) {
                seen[other - 1].role = Role::down;
            }
        }
        if (why_no_quorum(seen, node).empty()) {
            return "";
        }
        reaches_quorum = reaches_quorum || why_no_quorum(seen).empty();
    }
    return std::string(impossible) +
           (network_.cuts() > 0 ? "links are cut" : "links lose every message") +
           ", and no node can talk to " + (services.empty() ? "a quorum" : "the service") +
           (reaches_quorum ? " that would elect it" : "");
}

EL_SMALL std::optional<Duration> Simulation::median_round_trip() const {
    const auto trip = [&](NodeId a, NodeId b) {
        Duration sum = network_.link(a, b).delay.median() + network_.link(b, a).delay.median();
        for (const NodeId node : {a, b}) {
            sum = sum + node_config(node).processing.median() +
                  node_config(node).write_delay.median();
        }
        return sum;
    };
    // Limit the number of nodes to examine, because the nodes of a large cluster are similar.
    constexpr NodeId most = 50;
    const bool asks_services = quorums_->kind() == QuorumKind::service;
    std::optional<Duration> shortest;
    for (NodeId node = 1; node <= std::min(members_, most); ++node) {
        if (!quorums_->is_voter(node, monitor_.configuration())) {
            continue;
        }
        // The round trip to each node that would answer, indexed by node id.
        std::vector<std::optional<Duration>> trips(actors_ + 1);
        std::vector<Duration> limits;
        for (NodeId other = 1; other <= actors_ && is_up(view(node)); ++other) {
            const bool is_asked = other <= members_
                                      ? !asks_services
                                      : std::ranges::count(quorums_->services(), other) != 0;
            if (other != node && is_asked && is_up(view(other))) {
                limits.push_back(*(trips[other] = trip(node, other)));
            }
        }
        // Returns whether the node needs more answers than arrive within `limit`.
        const auto is_too_short = [&](Duration limit) {
            const auto answers = [&](NodeId other) {
                return other == node ||
                       (other <= actors_ && trips[other] && *trips[other] <= limit);
            };
            return quorums_->kind() != QuorumKind::none &&
                   !quorums_->has_quorum(answers, monitor_.configuration());
        };
        // A node that is a quorum by itself waits for no answer.
        if (quorums_->members_vote() && is_up(view(node)) && !is_too_short(Duration{-1})) {
            return std::nullopt;
        }
        std::ranges::sort(limits);
        if (const auto enough = std::ranges::partition_point(limits, is_too_short);
            enough != limits.end()) {
            shortest = std::min(shortest.value_or(*enough), *enough);
        }
    }
    return shortest;
}

EL_SMALL std::string Simulation::what_hinders() const {
    const std::optional<Duration> trip = median_round_trip();
    const Value options = protocol_->options_to_value(options_.get());
    const auto* const named = options.get_if<Value::Dict>();
    for (const std::string_view word :
         // Options with these words in their names limit how long a node waits for a reply.
         {"timeout", "ttl", "retry"}) {
        for (const auto& [name, value] : named != nullptr ? *named : Value::Dict{}) {
            const double limit = max_ms(value);
            if (trip && name.ends_with("_ms") && name.find(word) != std::string::npos &&
                limit > 0 && limit < trip->to_ms()) {
                std::string words = name.substr(0, name.size() - 3);
                std::ranges::replace(words, '_', ' ');
                return "a round trip takes longer than the " + words + " (about " +
                       whole_ms(*trip) + "; " + name + "=" + show(value) + ")";
            }
        }
    }
    if (counts_.lost > 0 && counts_.lost * 3 > messages_sent()) {
        return std::to_string(100 * counts_.lost / messages_sent()) +
               " % of all messages were lost";
    }
    const auto candidacies = monitor_.candidacies_since_loss();
    // If the protocol does not elect by a quorum, one missing node or cut link may block it. This
    // is not true of every protocol, so report the fault only as a likely cause.
    if (!quorums_->members_vote()) {
        // An election through a service needs no other member.
        if (const NodeId missing = members_ - monitor_.live_members();
            missing > 0 && quorums_->kind() == QuorumKind::none) {
            return std::to_string(missing) + " of " + std::to_string(members_) + " nodes " +
                   (missing == 1 ? "is" : "are") + " down or paused";
        }
        if (network_.cuts() > 0) {
            return "links are cut";
        }
        if (candidacies <= members_) {
            return "";
        }
    }
    for (NodeId node = 1; candidacies == 0 && node <= members_; ++node) {
        const NodeId followed =
            is_up(view(node)) && monitor_.is_member(node) ? view(node).leader : no_node;
        if (followed != no_node && followed <= members_ && is_up(view(followed))) {
            return "no node has run for election yet; node " + config_->labels.text(node) +
                   " still follows node " + config_->labels.text(followed) +
                   ", which is up but does not lead";
        }
    }
    const std::string attempts =
        candidacies == 0 ? "no node has run for election yet"
        : candidacies == 1
            ? "a node ran for election once, and has not won"
            : "nodes ran for election " + std::to_string(candidacies) + " times, and nobody won";
    return attempts + (network_.cuts() > 0 ? "; links are cut" : "");
}

EL_SMALL std::string Simulation::out_of_reach(NodeId leader) const {
    const auto reaches = [&](NodeId node) { return is_up(view(node)) && linked(leader, node); };
    return !monitor_.is_cut_off(leader, cluster_state())     ? ""
           : quorums_->kind() == QuorumKind::none            ? "most of the other live nodes"
           : std::ranges::all_of(needed_services(), reaches) ? "a quorum"
                                                             : "the service";
}

EL_SMALL Diagnosis Simulation::explain() const {
    using State = Diagnosis::State;
    if (monitor_.acting_leaders() == 0) {
        if (std::string why = why_no_leader(); !why.empty()) {
            return {State::impossible, std::move(why)};
        }
        return {State::no_leader, step_ == 0 ? "no node has started yet" : what_hinders()};
    }
    Diagnosis found;
    if (!monitor_.agreed()) {
        found = {State::disputed, monitor_.why_not_agreed(views(), config_->labels)};
    }
    // Name one leader that is cut off, preferably the one that `leader()` returns.
    NodeId cut_off = no_node;
    std::string what;
    for (const NodeId node : monitor_.acting()) {
        if (cut_off == no_node || node == leader()) {
            if (std::string needed = out_of_reach(node); !needed.empty()) {
                cut_off = node;
                what = std::move(needed);
            }
        }
    }
    if (cut_off != no_node) {
        found.reason += (found.reason.empty() ? "node " : ", and node ") +
                        config_->labels.text(cut_off) + " cannot reach " + what;
        found.state = cut_off == leader() ? State::cut_off : found.state;
    }
    return found;
}

NodeId Simulation::new_leader(const NewLeader& wanted) const {
    NodeId found = no_node;
    for (const NodeId node : monitor_.acting()) {
        if (monitor_.elected_in(node) <= wanted.after_step ||
            (found != no_node && view(node).epoch < view(found).epoch)) {
            continue;
        }
        // Late votes can elect a node in an epoch that another leader has already superseded.
        const bool is_superseded = description_->about.epochs &&
                                   view(node).epoch < view(monitor_.newest_leader(views())).epoch;
        if (!is_superseded &&
            !(node == wanted.previous && monitor_.is_cut_off(node, cluster_state())) &&
            (!wanted.agreed || monitor_.is_agreed_on(node, cluster_state()))) {
            found = node;
        }
    }
    return found;
}

}  // namespace electionlab
