#include "electionlab/sim/config.h"

#include <algorithm>
#include <string>

#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"

namespace electionlab {
namespace {

// Reads the clock drift in parts per million, given as one number or as a range (min, max).
void read_drift(Reader& in, NodeConfig& node) {
    const Value& given = in.take("clock_drift_ppm");
    if (given.is_null()) {
        return;
    }
    const auto* list = given.get_if<Value::List>();
    const Value::List ends = list != nullptr ? *list : Value::List{given, given};
    std::int64_t ppb[2] = {};
    bool good = ends.size() == 2;
    for (std::size_t i = 0; good && i < 2; ++i) {
        const auto* d = ends[i].get_if<double>();
        const auto* whole = ends[i].get_if<std::int64_t>();
        const double ppm = d != nullptr       ? *d
                           : whole != nullptr ? static_cast<double>(*whole)
                                              : 1e300;
        good = ppm >= -max_drift_ppb / 1e3 && ppm <= max_drift_ppb / 1e3;
        ppb[i] = good ? static_cast<std::int64_t>(ppm * 1e3 + (ppm < 0 ? -0.5 : 0.5)) : 0;
    }
    if (!good || ppb[0] > ppb[1]) {
        invalid(in.name("clock_drift_ppm"), show(given),
                "must be a number from -500000 to 500000 or a pair (min, max) of such numbers");
    }
    node.clock_drift_ppb = ppb[0];
    node.clock_drift_max_ppb = ppb[1];
}

// Throws if `action` cannot be applied before the first event of a run. At that point there is no
// running node, no leader, no armed timer and no message in flight, so the action must not need any
// of them.
void refuse_before_start(const Action& action) {
    const auto refuse = [&](const std::string& what, const char* because) {
        invalid("actions", what,
                std::string("cannot take effect before the first event: ") + because +
                    "; use at or when");
    };
    const std::string kind(enum_name(action.kind));
    if (action.target != Target::node) {
        refuse("'" + kind + " " + std::string(enum_name(action.target)) + "'",
               "no node is up yet, so name the node itself");
    }
    for (const auto& group : action.groups) {
        for (const NodeId node : group) {
            if (target_of(node) != Target::node) {
                refuse("'" + kind + " " + std::string(enum_name(target_of(node))) + "'",
                       "no node is up yet, so name the node itself");
            }
        }
    }
    if (has_property(action.kind, ActionProperty::needs_first_event)) {
        refuse("'" + kind + "'", has_property(action.kind, ActionProperty::is_repair)
                                     ? "no node is down or paused yet"
                                 : action.has_message() ? "no message is in flight yet"
                                                        : "no node is up yet");
    }
}

EL_SMALL std::vector<Draw> read_draws(const Value& given, const ActionScope& scope) {
    std::vector<Draw> draws;
    if (given.is_null()) {
        return draws;
    }
    const auto* list = given.get_if<Value::List>();
    if (list == nullptr) {
        invalid("draws", show(given), "must be a list");
    }
    for (const Value& entry : *list) {
        Reader in(entry, "draws");
        Draw& draw = draws.emplace_back();
        draw.node = node_from_value(in.take("node"), scope, "draws.node");
        draw.crashes = in.integer("crashes", 0, 0, INT32_MAX);
        draw.index = in.integer("index", 0, 0, INT32_MAX);
        draw.choices = in.integer("choices", 1, 1, INT32_MAX);
        draw.choice = in.integer("choice", 0, 0, draw.choices - 1);
        in.finish();
    }
    return draws;
}

EL_SMALL Value draws_to_value(const std::vector<Draw>& draws) {
    Value::List list;
    for (const Draw& draw : draws) {
        list.push_back(Value::Dict{{"node", draw.node},
                                   {"crashes", draw.crashes},
                                   {"index", draw.index},
                                   {"choice", draw.choice},
                                   {"choices", draw.choices}});
    }
    return list;
}

}  // namespace

Value NodeConfig::to_value() const {
    Value::Dict fields{
        {"processing_ms", processing.to_value()},
        {"write_delay_ms", write_delay.to_value()},
        {"timer_lateness_ms", timer_lateness.to_value()},
        {"start_ms", start.to_value()},
        {"clock_offset_ms", clock_offset.to_ms()},
        {"clock_drift_ppm", Value::List{static_cast<double>(clock_drift_ppb) / 1e3,
                                        static_cast<double>(clock_drift_max_ppb) / 1e3}},
        {"monotonic_clock", monotonic_clock}};
    if (timeout_seed != 0) {
        fields.emplace_back("timeout_seed", std::int64_t{timeout_seed});
    }
    return fields;
}

NodeConfig NodeConfig::from_value(const Value& value, const NodeConfig& otherwise,
                                  std::string_view name) {
    if (value.is_null()) {
        return otherwise;
    }
    Reader in(value, std::string(name));
    NodeConfig node = otherwise;
    const auto read = [&](std::string_view key, Distribution& target) {
        if (const Value& given = in.take(key); !given.is_null()) {
            target = Distribution::from_value(given, in.name(key));
        }
    };
    read("processing_ms", node.processing);
    read("write_delay_ms", node.write_delay);
    read("timer_lateness_ms", node.timer_lateness);
    read("start_ms", node.start);
    const double offset = in.number("clock_offset_ms", node.clock_offset.to_ms(), -1e9, 1e9);
    node.clock_offset = {static_cast<std::int64_t>(offset * 1e6 + (offset < 0 ? -0.5 : 0.5))};
    read_drift(in, node);
    node.monotonic_clock = in.boolean("monotonic_clock", node.monotonic_clock);
    node.timeout_seed =
        static_cast<std::uint32_t>(in.integer("timeout_seed", node.timeout_seed, 1, 1'000'000'000));
    in.finish();
    return node;
}

const NodeConfig& SimulationConfig::node(NodeId id) const {
    for (const auto& [node, config] : nodes) {
        if (node == id) {
            return config;
        }
    }
    return every_node;
}

Value SimulationConfig::to_value() const {
    Value::Dict dict{{"seed", seed},
                     {"trial", trial},
                     {"network", network.to_value()},
                     {"write_mode", enum_name(write_mode)},
                     {"every_node", every_node.to_value()}};
    Value::List node_list;
    for (const auto& [node, config] : nodes) {
        node_list.push_back(Value::Dict{{"node", node}, {"config", config.to_value()}});
    }
    dict.emplace_back("nodes", std::move(node_list));
    if (!options.empty()) {
        Value::Dict by_node;
        for (const auto& [node, own] : options) {
            by_node.emplace_back(labels.text(node), own.given);
        }
        dict.emplace_back("options", std::move(by_node));
    }
    dict.emplace_back("initial_leader", initial_leader);
    Value::List action_list;
    for (const Action& action : actions) {
        action_list.push_back(action.to_value());
    }
    dict.emplace_back("actions", std::move(action_list));
    dict.emplace_back("one_leader_at_a_time", one_leader_at_a_time);
    if (stopped_clocks) {
        dict.emplace_back("stopped_clocks", true);
    }
    if (fixed_draws) {
        dict.emplace_back("fixed_draws", true);
    }
    if (!draws.empty()) {
        dict.emplace_back("draws", draws_to_value(draws));
    }
    if (!labels.are_ids()) {
        dict.emplace_back("labels", electionlab::to_value(labels.order()));
    }
    return labels.labelled(dict);
}

SimulationConfig SimulationConfig::from_value(const Value& value, NodeId members,
                                              const ActionScope& scope) {
    Reader in(value, "");
    SimulationConfig config;
    in.take("labels");
    config.labels = scope.labels();
    config.seed = static_cast<std::uint64_t>(in.integer("seed", 0, 0, INT64_MAX));
    config.trial = static_cast<std::uint64_t>(in.integer("trial", 0, 0, INT64_MAX));
    config.network = Network::from_value(in.take("network"), scope);
    const std::string mode = in.text("write_mode", "blocking");
    if (mode != "blocking" && mode != "pipelined") {
        invalid("write_mode", "'" + mode + "'", "must be 'blocking' or 'pipelined'");
    }
    config.write_mode = mode == "blocking" ? WriteMode::blocking : WriteMode::pipelined;
    config.every_node = NodeConfig::from_value(in.take("every_node"), {}, "every_node");
    if (const Value& nodes = in.take("nodes"); !nodes.is_null()) {
        const auto* list = nodes.get_if<Value::List>();
        if (list == nullptr) {
            invalid("nodes", show(nodes), "must be a list");
        }
        for (const Value& entry : *list) {
            Reader one(entry, "nodes");
            const NodeId node = node_from_value(one.take("node"), scope, "nodes.node");
            config.nodes.emplace_back(
                node,
                NodeConfig::from_value(one.take("config"), config.every_node, "nodes.config"));
            one.finish();
        }
        std::sort(config.nodes.begin(), config.nodes.end(),
                  [](const auto& a, const auto& b) { return a.first < b.first; });
        for (std::size_t i = 1; i < config.nodes.size(); ++i) {
            if (config.nodes[i].first == config.nodes[i - 1].first) {
                invalid("nodes.node", show(config.labels.label(config.nodes[i].first)),
                        "is given twice");
            }
        }
    }
    config.options = scope.options.read(in.take("options"));
    if (const Value& leader = in.take("initial_leader"); !leader.is_null()) {
        config.initial_leader = config.labels.read(leader, members, "initial_leader");
        for (NodeId node = 1; node <= scope.actors; ++node) {
            if ((node == config.initial_leader || node > members) &&
                !config.node(node).start.is_zero()) {
                invalid("initial_leader", show(leader),
                        "leads from time 0, so start_ms must be 0 for node " +
                            config.labels.text(node) + "; or start without a leader");
            }
        }
    }
    if (const Value& actions = in.take("actions"); !actions.is_null()) {
        const auto* list = actions.get_if<Value::List>();
        if (list == nullptr) {
            invalid("actions", show(actions), "must be a list");
        }
        for (const Value& action : *list) {
            config.actions.push_back(action_from_value(action, scope));
            if (config.initial_leader == no_node || !config.actions.back().needs_running_nodes()) {
                refuse_before_start(config.actions.back());
            }
        }
    }
    config.one_leader_at_a_time = in.boolean("one_leader_at_a_time", false);
    config.stopped_clocks = in.boolean("stopped_clocks", false);
    config.fixed_draws = in.boolean("fixed_draws", false);
    config.draws = read_draws(in.take("draws"), scope);
    in.finish();
    return config;
}

}  // namespace electionlab
