#include "electionlab/node/node_options.h"

#include <algorithm>
#include <utility>

namespace electionlab {
namespace {

Value::Dict overridden(Value::Dict all, const Value::Dict& changes) {
    for (const auto& change : changes) {
        std::erase_if(all, [&](const auto& entry) { return entry.first == change.first; });
        all.push_back(change);
    }
    return all;
}

void check_change(const OptionInfo& option, const Value& before, const Value& after, bool running) {
    if (before == after) {
        return;
    }
    if (option.scope == OptionScope::cluster) {
        invalid(option.name, show(after),
                "describes the whole cluster, so it cannot differ between nodes or change; pass it "
                "to the protocol");
    }
    // A value of 0 ms usually means that a feature is off. A running node must not change an option
    // from or to 0 ms, because its timers and state would no longer match its options.
    const bool switches = option.type == "ms" && (before == Value(0.0) || after == Value(0.0));
    if (running && (option.scope == OptionScope::restart || switches)) {
        invalid(option.name, show(after),
                std::string(switches ? "can change from or to 0" : "can change") +
                    " only while the node is down; crash it, set the option and restart it");
    }
}

}  // namespace

std::vector<std::string> ClusterOptions::services() const {
    std::vector<std::string> names;
    for (const ActorKind& kind : protocol->actors(options, members)) {
        for (NodeId i = 1; i <= kind.count; ++i) {
            std::string& name = names.emplace_back(kind.name);
            if (kind.count > 1) {
                name += ' ';
                name += std::to_string(i);
            }
        }
    }
    return names;
}

NodeOptions ClusterOptions::changed(const NodeOptions& before, const Value& changes, bool running,
                                    const std::string& name) const {
    const auto* dict = changes.get_if<Value::Dict>();
    if (dict == nullptr) {
        invalid(name, show(changes), "must be a dictionary of the protocol's options");
    }
    const Value old = protocol->options_to_value(before.all ? before.all.get() : options);
    NodeOptions after{overridden(before.given, *dict), nullptr};
    try {
        after.all =
            protocol->read_options(overridden(*old.get_if<Value::Dict>(), after.given), members);
        const Value now = protocol->options_to_value(after.all.get());
        for (const OptionInfo& option : protocol->describe().options) {
            check_change(option, old[option.name], now[option.name], running);
        }
    } catch (const InvalidArgument& error) {
        const bool is_inherited = old.find(error.parameter) && !changes.find(error.parameter);
        throw InvalidArgument(
            name + "." + error.what() +
            (is_inherited ? "; a node keeps the cluster's other options, so give this one too"
                          : ""));
    }
    if (ClusterOptions{protocol, after.all.get(), members}.services() != services()) {
        invalid(name, show(changes), "must not change which services the cluster has");
    }
    return after;
}

OptionsByNode ClusterOptions::read(const Value& by_node) const {
    OptionsByNode all;
    if (by_node.is_null()) {
        return all;
    }
    if (by_node.get_if<Value::Dict>() == nullptr) {
        invalid("options", show(by_node), "must be a dictionary {node: {option: value}}");
    }
    const std::vector<std::string> names = services();
    const NodeId actors = members + static_cast<NodeId>(names.size());
    for (const auto& [key, changes] : *by_node.get_if<Value::Dict>()) {
        NodeId node = labels.find_key(key, actors);
        if (node == no_node) {
            const auto service = std::find(names.begin(), names.end(), key) - names.begin();
            node = members + 1 + static_cast<NodeId>(service);
        }
        if (node > actors) {
            std::string allowed = labels.must_be_a_node(actors);
            for (const std::string& service : names) {
                allowed += ", or '" + service + "'";
            }
            invalid("options.node", key, allowed);
        }
        if (!all.emplace(node, changed({}, changes, false, "options[" + key + "]")).second) {
            invalid("options.node", key, "is given twice");
        }
    }
    return all;
}

}  // namespace electionlab
