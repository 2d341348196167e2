#include "electionlab/debugger/snapshot.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "electionlab/core/inlining.h"
#include "electionlab/node/display.h"

namespace electionlab::debugger {
namespace {

using Dict = Value::Dict;
using List = Value::List;

// Returns a copy of `value` with `change(x)` in place of each x that is not a list or a dictionary.
template <typename Change>
EL_SMALL Value with_leaves(const Value& value, const Change& change) {
    if (const auto* list = value.get_if<List>()) {
        List items;
        for (const Value& item : *list) {
            items.push_back(with_leaves(item, change));
        }
        return items;
    }
    if (const auto* dict = value.get_if<Dict>(); dict != nullptr && !value.is_ballot()) {
        Dict items;
        for (const auto& [key, item] : *dict) {
            items.emplace_back(key, with_leaves(item, change));
        }
        return items;
    }
    return change(value);
}

Value exact(const Value& value) {
    return with_leaves(value, [](const Value& leaf) {
        constexpr std::int64_t limit = std::int64_t{1} << 53;
        const auto* whole = leaf.get_if<std::int64_t>();
        return whole && (*whole >= limit || *whole <= -limit) ? Value(std::to_string(*whole))
                                                              : leaf;
    });
}

// Returns the number of voters, or 0 if the quorums are not their majorities.
std::int64_t count_voters(const Cluster& cluster) {
    std::int64_t voters = 0;
    for (NodeId node = 1; node <= cluster.members(); ++node) {
        voters += cluster.quorums().is_voter(node, {}) ? 1 : 0;
    }
    return cluster.quorums().kind() == QuorumKind::majority ? voters : 0;
}

std::int64_t majority_of(std::int64_t voters) {
    return voters > 0 ? static_cast<std::int64_t>(quorum_size(static_cast<std::size_t>(voters)))
                      : 0;
}

void add_label(Dict& to, const MessageLabel& label) {
    to.emplace_back("label", label.text);
    to.emplace_back("sign", enum_name(label.sign));
}

std::string epoch_of(const Trace& trace, const TraceRow& row) {
    return epoch_text(trace.description().about, row.epoch, trace.labels());
}

// Does the work of `shown_of`. The caller has already fetched `fields`, which is `cluster.node`.
EL_SMALL Dict shown_with(const Cluster& cluster, NodeId node, const Value& fields,
                         const Value& options, std::int64_t voters) {
    // A lookup finds the first entry of a name, so the node's own options override the cluster's.
    Dict all_options;
    for (const Value* given : {&fields["options"], &options}) {
        if (const auto* dict = given->get_if<Dict>()) {
            all_options.insert(all_options.end(), dict->begin(), dict->end());
        }
    }
    Dict parts{{"options", std::move(all_options)},
               {"timers", fields["timers_due_ms"]},
               {"members", std::int64_t{cluster.members()}},
               {"voters", voters},
               {"quorum", majority_of(voters)}};
    for (const char* name : {"node", "kind", "role", "leader", "epoch", "disk", "memory"}) {
        parts.emplace_back(name, fields[name]);
    }
    const Value state(std::move(parts));
    const Display* display = cluster.description().display;
    ShownNode shown{{&state, cluster.labels()}, (cluster.now() - cluster.clock(node)).to_ms()};
    add_values(display, shown);
    return {{"epoch_text",
             epoch_text(cluster.description().about, cluster.view(node).epoch, cluster.labels())},
            {"values", std::move(shown.values)},
            {"votes", std::move(shown.votes)},
            {"voted_for", shown.voted_for}};
}

// Adds `term_text` to the entries of a log whose terms are encoded ballots.
EL_SMALL Value with_ballots(const Cluster& cluster, const Value& log) {
    const About& about = cluster.description().about;
    if (about.ballot_base == 0 || log.is_null()) {
        return log;
    }
    List entries;
    for (const Value& entry : *log.get_if<List>()) {
        Dict fields = *entry.get_if<Dict>();
        if (const auto* term = entry["term"].get_if<std::int64_t>()) {
            fields.emplace_back("term_text", epoch_text(about, *term, cluster.labels()));
        }
        entries.emplace_back(std::move(fields));
    }
    return entries;
}

Value node_of(const Cluster& cluster, NodeId node, const Value& options, std::int64_t voters) {
    const Value with_ids = cluster.node(node), fields = exact(cluster.labels().labelled(with_ids));
    const Value &disk = fields["disk"], &memory = fields["memory"];
    List unsaved;
    for (const std::string& key : disk.keys()) {
        if (disk[key] != fields["durable"][key]) {
            unsaved.emplace_back(key);
        }
    }
    Dict result{{"role", fields["role"]},
                {"leader", with_ids["leader"]},
                {"epoch", fields["epoch"]},
                {"disk", disk.is_null() ? Dict{} : disk},
                {"memory", memory.is_null() ? Dict{} : memory},
                {"log", with_ballots(cluster, fields["log"])},
                {"unsaved", std::move(unsaved)},
                {"timers", fields["timers_due_ms"]}};
    for (auto& entry : shown_with(cluster, node, with_ids, options, voters)) {
        result.push_back(std::move(entry));
    }
    if (!fields["options"].keys().empty()) {
        result.emplace_back("options", fields["options"]);
    }
    return result;
}

// Returns the pending events as a dictionary. An event keeps the same dictionary key for as long as
// it is pending, so that the differences between consecutive snapshots stay small.
Dict pending_of(const Cluster& cluster) {
    const Description& protocol = cluster.description();
    Dict pending;
    std::set<std::string> keys;
    for (const PendingEvent& e : cluster.pending()) {
        const std::string kind(enum_name(e.kind));
        const std::string timer = e.timer < 0 ? "" : protocol.timers[e.timer];
        std::string key =
            e.message >= 0 ? "m" + std::to_string(e.message) : kind + std::to_string(e.node);
        key += timer.empty() ? "" : " " + timer + " " + std::to_string(e.peer);
        while (!keys.insert(key).second) {
            key += '+';
        }
        Dict event{
            {"kind", kind},
            {"node", e.node},
            {"peer", e.peer},
            {"message", e.message},
            {"message_kind", e.message_kind < 0 ? "" : protocol.messages[e.message_kind].name},
            {"timer", timer},
            {"at", e.at == Instant::never() ? Value() : Value(e.at.to_ms())},
            {"sent", e.message < 0 ? Value() : Value(e.sent.to_ms())},
            {"fields", exact(cluster.labels().labelled(e.fields))}};
        if (e.message_kind >= 0) {
            add_label(event, label_of(protocol.display, protocol.messages[e.message_kind].name,
                                      {&e.fields, cluster.labels()}, e.node));
        }
        pending.emplace_back(key, std::move(event));
    }
    return pending;
}

}  // namespace

Value::Dict about(const Cluster& cluster) {
    const Description& protocol = cluster.description();
    const Quorums& quorums = cluster.quorums();
    List kinds, labels, voters, commands;
    for (NodeId node = 1; node <= cluster.actors(); ++node) {
        kinds.emplace_back(cluster.actor_kind(node));
        labels.push_back(exact(cluster.labels().label(node)));
        if (quorums.is_voter(node, {})) {
            voters.emplace_back(node);
        }
    }
    for (const KindInfo& command : protocol.commands) {
        List fields;
        for (const FieldInfo& field : command.fields) {
            fields.emplace_back(field.name);
        }
        commands.emplace_back(Dict{{"name", command.name}, {"fields", std::move(fields)}});
    }
    return {{"protocol", protocol.about.name},
            {"family", protocol.about.family},
            {"summary", protocol.about.summary},
            {"usual_leader", enum_name(cluster.facts().usual_leader)},
            {"epoch_word", protocol.about.epoch_word},
            {"candidate_word", protocol.about.candidate_word},
            {"members", cluster.members()},
            {"actors", cluster.actors()},
            {"kinds", std::move(kinds)},
            {"labels", std::move(labels)},
            {"topology", cluster.topology().to_value(cluster.members())},
            {"seed", std::to_string(cluster.config().seed)},
            {"quorum", protocol.about.majority ? majority_of(count_voters(cluster)) : 0},
            {"quorum_kind", enum_name(quorums.kind())},
            {"voters", std::move(voters)},
            {"timers", List(protocol.timers.begin(), protocol.timers.end())},
            {"commands", std::move(commands)},
            {"chunk", chunk_rows}};
}

Value with_large_labels(const Value& request, const NodeLabels& labels) {
    return with_leaves(request, [&](const Value& leaf) {
        const auto* text = leaf.get_if<std::string>();
        const Value label = labels.label(text ? labels.find_key(*text, max_nodes) : no_node);
        return exact(label) == leaf ? label : leaf;
    });
}

Value::Dict shown_of(const Cluster& cluster, NodeId node) {
    return shown_with(cluster, node, cluster.node(node), cluster.options(), count_voters(cluster));
}

MessageLabel label_of_row(const Trace& trace, const TraceRow& row) {
    const Description& protocol = trace.description();
    const Value message = trace.message_of(row);
    return label_of(protocol.display, protocol.messages[row.message_kind].name,
                    {&message, trace.labels()}, row.kind == RowKind::send ? row.peer : row.node);
}

Value snapshot(Cluster& cluster) {
    const Value options = cluster.options();
    const std::int64_t voters = count_voters(cluster);
    Dict nodes;
    List cuts;
    for (NodeId a = 1; a <= cluster.actors(); ++a) {
        nodes.emplace_back(std::to_string(a), node_of(cluster, a, options, voters));
        for (NodeId b = 1; b <= cluster.actors(); ++b) {
            if (a != b && cluster.is_cut(a, b)) {
                cuts.emplace_back(std::to_string(a) + " " + std::to_string(b));
            }
        }
    }
    return Dict{{"event", cluster.steps()},
                {"now", cluster.now().to_ms()},
                {"nodes", std::move(nodes)},
                {"pending", pending_of(cluster)},
                {"cuts", std::move(cuts)},
                {"diagnosis", exact(cluster.explain().to_value())},
                {"broken", std::uint64_t{cluster.monitor().violations().size()}}};
}

Value difference(const Value& before, const Value& after) {
    // Put the old keys into a map for fast lookup, because a dictionary may hold thousands of
    // messages in flight.
    std::map<std::string_view, const Value*> old;
    for (const auto& [key, value] : *before.get_if<Dict>()) {
        old.emplace(key, &value);
    }
    Dict set, patched, patch;
    for (const auto& [key, value] : *after.get_if<Dict>()) {
        const auto was = old.extract(key);
        if (was && *was.mapped() == value) {
            continue;
        }
        if (was && was.mapped()->get_if<Dict>() != nullptr && value.get_if<Dict>() != nullptr) {
            patched.emplace_back(key, difference(*was.mapped(), value));
        } else {
            set.emplace_back(key, value);
        }
    }
    List removed;
    for (const auto& entry : old) {
        removed.emplace_back(entry.first);
    }
    if (!set.empty()) {
        patch.emplace_back("=", std::move(set));
    }
    if (!patched.empty()) {
        patch.emplace_back("~", std::move(patched));
    }
    if (!removed.empty()) {
        patch.emplace_back("-", std::move(removed));
    }
    return patch;
}

Value::List log_rows(const Trace& trace, std::int64_t first, std::int64_t last) {
    List rows;
    last = std::min(last, static_cast<std::int64_t>(trace.size()));
    for (std::int64_t i = first; i < last; ++i) {
        const TraceRow row = trace.row(static_cast<std::size_t>(i));
        Dict entry = trace.entry_with_text(row);
        for (auto& [key, value] : entry) {
            if (key == "fields") {
                value = trace.labels().labelled(value);
            }
        }
        if (row.message_kind >= 0) {
            add_label(entry, label_of_row(trace, row));
        }
        if (row.node != no_node) {
            entry.emplace_back("epoch_text", epoch_of(trace, row));
        }
        entry.emplace_back("line", trace.line(row));
        rows.push_back(exact(std::move(entry)));
    }
    return rows;
}

Value timeline(const Trace& trace) {
    List starts, events, times, nodes, roles, epochs, epoch_texts, marks, kinds, links;
    std::set<int> kinds_sent;
    std::set<std::pair<NodeId, NodeId>> links_used;
    for (std::size_t i = 0; i < trace.size(); ++i) {
        const TraceRow row = trace.row(i);
        const bool is_action = row.kind == RowKind::action;
        if (i % chunk_rows == 0) {
            starts.emplace_back(List{row.step, row.at.to_ms()});
        }
        if (row.kind == RowKind::view) {
            events.emplace_back(row.step);
            times.emplace_back(row.at.to_ms());
            nodes.emplace_back(row.node);
            roles.emplace_back(enum_name(row.role));
            epochs.push_back(exact(row.epoch));
            epoch_texts.emplace_back(epoch_of(trace, row));
        } else if (row.kind == RowKind::send && row.message_kind >= 0) {
            kinds_sent.insert(row.message_kind);
            links_used.insert({std::min(row.node, row.peer), std::max(row.node, row.peer)});
        } else if (is_action || row.kind == RowKind::leader || row.kind == RowKind::violation) {
            const auto action = is_action ? enum_name(static_cast<ActionKind>(row.detail)) : "";
            marks.emplace_back(
                List{row.step, row.at.to_ms(), row.node, enum_name(row.kind), action});
        }
    }
    for (const int kind : kinds_sent) {
        kinds.emplace_back(trace.description().messages[kind].name);
    }
    for (const auto& [a, b] : links_used) {
        links.emplace_back(List{a, b});
    }
    const Dict views{{"event", events}, {"ms", times},     {"node", nodes},
                     {"role", roles},   {"epoch", epochs}, {"epoch_text", epoch_texts}};
    return Dict{{"rows", std::uint64_t{trace.size()}},
                {"starts", starts},
                {"views", views},
                {"marks", marks},
                {"kinds", kinds},
                {"links", links}};
}

std::int64_t rows_through(const Trace& trace, std::int64_t event) {
    const std::int64_t* steps = trace.columns().step.data();
    return std::upper_bound(steps, steps + trace.size(), event) - steps;
}

std::int64_t event_at(const Trace& trace, Instant time) {
    const std::int64_t* times = trace.columns().time_ns.data();
    const auto rows = std::upper_bound(times, times + trace.size(), time.ns) - times;
    return rows == 0 ? 0 : trace.columns().step[rows - 1];
}

std::int64_t last_shared_event(const Trace& one, const Trace& other) {
    std::int64_t event = 0;
    for (std::size_t i = 0; i < std::min(one.size(), other.size()); ++i) {
        const TraceRow a = one.row(i), b = other.row(i);
        event = std::min(a.step, b.step);
        if (one.entry(a) != other.entry(b) || one.action_of(a) != other.action_of(b)) {
            return event - 1;
        }
    }
    return event;
}

}  // namespace electionlab::debugger
