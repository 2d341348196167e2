#include "electionlab/sim/action.h"

#include <algorithm>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/names.h"
#include "electionlab/node/any_protocol.h"
#include "electionlab/sim/watchdog.h"

namespace electionlab {
namespace {

// Selects the names that a parser accepts in place of a node number. `none` accepts no name,
// `leader` accepts only "leader", and `all` accepts every name. `untriggered` accepts every name
// except "trigger", because "trigger" is valid only inside a `when` action. Each enumerator has the
// same number as the highest `Target` that it accepts.
enum class Targets : std::uint8_t { none, leader, untriggered = 3, all };
Action read_action(const Value& value, const ActionScope& scope, Targets targets);

Value node_value(NodeId node) {
    const Target target = target_of(node);
    return target == Target::node ? Value(node) : Value(enum_name(target));
}

NodeId read_node(const Value& value, const ActionScope& scope, const std::string& name,
                 Targets targets) {
    const auto members = static_cast<NodeId>(scope.actors - scope.services.size());
    std::string named;
    const auto is_named = [&](std::string_view known) {
        named += ", '" + std::string(known) + "'";
        const auto* text = value.get_if<std::string>();
        return text != nullptr && *text == known;
    };
    if (const NodeId node = scope.labels().find(value, scope.actors); node != no_node) {
        return node;
    }
    for (int t = 1; t <= static_cast<int>(targets); ++t) {
        if (is_named(enum_name(static_cast<Target>(t)))) {
            return placeholder(static_cast<Target>(t));
        }
    }
    for (NodeId i = 0; i < scope.services.size(); ++i) {
        if (is_named(scope.services[i])) {
            return members + 1 + i;
        }
    }
    invalid(name, show(value),
            scope.labels().must_be_a_node(scope.actors) +
                (named.empty() ? "" : ", or" + named.substr(1)) +
                (targets == Targets::untriggered && value == Value("trigger")
                     ? "; 'trigger' is only allowed in an action that 'when' applies immediately"
                     : ""));
}

std::vector<NodeId> read_nodes(const Value& value, const ActionScope& scope,
                               const std::string& name, Targets targets) {
    const auto* list = value.get_if<Value::List>();
    if (list == nullptr) {
        return {read_node(value, scope, name, targets)};
    }
    std::vector<NodeId> nodes;
    for (const Value& item : *list) {
        nodes.push_back(read_node(item, scope, name, targets));
    }
    if (nodes.size() > std::size_t{scope.actors} + static_cast<std::size_t>(Targets::all)) {
        invalid(name, "a list of " + std::to_string(nodes.size()), "must name each node only once");
    }
    return nodes;
}

void read_groups(Action& action, const Value& value, const ActionScope& scope, Targets targets) {
    if (value.is_null()) {
        return;
    }
    const auto* list = value.get_if<Value::List>();
    if (list == nullptr) {
        invalid("partition.groups", show(value), "must be a list of groups of nodes");
    }
    for (const Value& group : *list) {
        action.groups.push_back(read_nodes(group, scope, "partition.groups", targets));
    }
}

void refuse_shared_nodes(const Action& action, const ActionScope& scope, const std::string& name) {
    std::vector<NodeId> seen;
    for (const auto& group : action.groups) {
        for (const NodeId node : group) {
            if (std::find(seen.begin(), seen.end(), node) != seen.end()) {
                invalid(name, show(scope.labels().labelled(node_value(node))),
                        "a node must not be in two groups");
            }
            seen.push_back(node);
            Watchdog::poll();
        }
    }
}

void read_target(Action& action, Reader& in, const ActionScope& scope, Targets targets) {
    const NodeId node = read_node(in.take("node"), scope, in.name("node"), targets);
    action.target = target_of(node);
    action.node = action.target == Target::node ? node : no_node;
}

// Reads the name under `key` and returns its index in `all`. The elements of `all` are either
// strings or structs with a `name`.
template <class Named>
std::uint32_t read_name(Reader& in, std::string_view key, const std::vector<Named>& all) {
    const std::string text = in.text(key, "");
    std::vector<std::string> names;
    for (const Named& one : all) {
        if constexpr (std::is_same_v<Named, std::string>) {
            names.push_back(one);
        } else {
            names.push_back(one.name);
        }
    }
    const auto found = std::find(names.begin(), names.end(), text);
    if (found == names.end()) {
        invalid(in.name(key), "'" + text + "'",
                names.empty() ? "this protocol has none" : must_be_one_of(text, names));
    }
    return static_cast<std::uint32_t>(found - names.begin());
}

const Description& description_of(const ActionScope& scope) {
    static const Description nothing;
    return scope.protocol == nullptr ? nothing : *scope.protocol;
}

void read_timer(Action& action, Reader& in, const ActionScope& scope) {
    const Description& protocol = description_of(scope);
    action.timer = read_name(in, "timer", protocol.timers);
    action.timer_name = protocol.timers[action.timer];
    const Value& about = in.take("about");
    const bool per_peer = protocol.per_peer[action.timer];
    if (per_peer == about.is_null()) {
        invalid(in.name("about"), show(about),
                per_peer ? "must be a node, because there is one such timer for each peer"
                         : "must be left out, because this timer does not belong to a peer");
    }
    action.about = per_peer ? read_node(about, scope, in.name("about"), Targets::none) : no_node;
}

// Returns `value` with node ids in the fields that hold nodes. Throws `InvalidArgument` for an
// unknown node. Other mistakes are left for `check_value`. If `may_be_none` is set, a field that
// holds a single node may also say that there is none.
EL_SMALL Value with_node_ids(const FieldInfo& field, const Value& value, const ActionScope& scope,
                             const std::string& name, bool may_be_none) {
    const NodeLabels& labels = scope.labels();
    if (field.is_node()) {
        const bool is_none = value.is_null() || (labels.are_ids() && value == Value(0));
        return may_be_none && is_none ? no_node : labels.read(value, scope.actors, name);
    }
    if (field.is_ballot) {
        const auto* text = value.get_if<std::string>();
        const std::size_t dot = text == nullptr ? 0 : text->find_first_not_of("0123456789");
        // A longer round would overflow its epoch.
        if (dot < 1 || dot > 12 || (*text)[dot] != '.') {
            return value;
        }
        const NodeId node = labels.find_key(text->substr(dot + 1), scope.options.members);
        if (node == no_node) {
            invalid(name, show(value),
                    "the part after the dot " + labels.must_be_a_node(scope.options.members));
        }
        return Value::ballot(std::stoll(*text), node);
    }
    if (field.type == FieldType::optional) {
        return value.is_null() ? value
                               : with_node_ids(field.fields[0], value, scope, name, may_be_none);
    }
    if (const auto* list = value.get_if<Value::List>();
        list != nullptr && (field.type == FieldType::list || field.type == FieldType::node_list)) {
        Value::List items;
        for (const Value& item : *list) {
            items.push_back(field.type == FieldType::list
                                ? with_node_ids(field.fields[0], item, scope, name, may_be_none)
                                : Value(labels.read(item, scope.actors, name)));
        }
        return items;
    }
    const auto* dict = value.get_if<Value::Dict>();
    if (dict == nullptr || field.type != FieldType::record) {
        return value;
    }
    Value::Dict items = *dict;
    for (auto& [key, item] : items) {
        const auto inner = std::ranges::find(field.fields, key, &FieldInfo::name);
        if (inner != field.fields.end()) {
            item = with_node_ids(*inner, item, scope, name + "." + key, may_be_none);
        }
    }
    return items;
}

// Validates the fields of a `send` or `set_state` action, and replaces labels in them with ids.
void read_fields(Action& action, const std::string& name, const std::vector<FieldInfo>& fields,
                 const ActionScope& scope) {
    const FieldInfo record{name, FieldType::record, {}, fields};
    action.fields = with_node_ids(record, action.fields, scope, name, true);
    check_value(record, action.fields, name);
}

void read_command(Action& action, Reader& in, const ActionScope& scope) {
    action.command = in.text("command", "");
    const std::vector<KindInfo>& kinds = description_of(scope).commands;
    const auto kind = std::ranges::find(kinds, action.command, &KindInfo::name);
    try {
        if (kind != kinds.end()) {
            action.fields = with_node_ids({"", FieldType::record, {}, kind->fields}, action.fields,
                                          scope, kind->name, false);
        }
    } catch (const InvalidArgument& error) {
        // A simulation cannot create a machine, which surprises a user who adds a member.
        if (kind->name != "AddVoter" && kind->name != "AddLearner" &&
            kind->name != "ChangeVoters") {
            throw;
        }
        throw InvalidArgument(std::string(error.what()) +
                              ". Declare a machine that joins later at the start, and leave it out "
                              "of the voters, as in RaftLog(nodes=4, voters=[1, 2, 3])");
    }
    check_command(kinds, action.command, action.fields);
}

void read_message_to_send(Action& action, Reader& in, const ActionScope& scope) {
    const std::vector<KindInfo>& kinds = description_of(scope).messages;
    const KindInfo& kind = kinds[read_name(in, "message", kinds)];
    action.message_kind = kind.name;
    if (kind.is_dynamic()) {
        return (void)Reader(action.fields, kind.name);
    }
    read_fields(action, kind.name, kind.fields, scope);
}

// Validates the fields of a `set_state` action. The fields of a protocol written in Python are not
// checked here, because they are unknown until the protocol runs.
void read_state(Action& action, const ActionScope& scope) {
    std::vector<FieldInfo> all;
    for (const auto* part : {&description_of(scope).disk, &description_of(scope).memory}) {
        const bool with_workload = !part->empty() && part->front().name == "election";
        for (const FieldInfo& field : with_workload ? part->front().fields : *part) {
            all.push_back(field);
        }
    }
    const auto* fields = action.fields.get_if<Value::Dict>();
    if (fields == nullptr || fields->empty()) {
        invalid("set_state", "nothing", "needs a field of the node's state and its new value");
    }
    if (!all.empty()) {
        read_fields(action, "set_state", all, scope);
    }
}

void read_new_options(Action& action, Reader& in, const ActionScope& scope) {
    action.fields = in.take("options");
    if (action.fields.keys().empty() || scope.options.protocol == nullptr) {
        invalid("set_options", show(action.fields), "needs an option and its new value");
    }
    (void)scope.options.changed({}, action.fields, false, "set_options");
}

Condition read_condition(const Value& value, const ActionScope& scope, const std::string& name) {
    Reader in(value, name);
    Condition condition;
    if (const Value& node = in.take("node"); !node.is_null()) {
        condition.node = read_node(node, scope, in.name("node"), Targets::leader);
    }
    if (!in.take("message").is_null()) {
        const auto kind = read_name(in, "message", description_of(scope).messages);
        condition.message = scope.protocol->messages[kind].name;
    }
    if (!in.take("role").is_null()) {
        condition.role = value_named<Role>(in.name("role"), in.text("role", "leader"));
    }
    condition.epoch = in.integer("epoch", 0, 0, std::int64_t{1} << 52);
    if (condition.epoch > 0 && scope.protocol != nullptr) {
        const About& about = scope.protocol->about;
        if (!about.epochs && !about.loose_epochs) {
            invalid(in.name("epoch"), std::to_string(condition.epoch),
                    "must be left out: " + std::string(about.name) + " has no epochs");
        }
    }
    condition.occurrence = static_cast<int>(in.integer("occurrence", 1, 1, 1'000'000'000));
    condition.every = in.boolean("every", false);
    in.finish();
    if (condition.message.empty() && !condition.role && condition.epoch == 0) {
        invalid(name, show(value), "needs a 'role', an 'epoch' or a 'message'");
    }
    return condition;
}

FaultPlan read_plan(const Value& value, const ActionScope& scope) {
    Reader in(value, "plan");
    FaultPlan plan;
    plan.action =
        std::make_shared<const Action>(read_action(in.take("do"), scope, Targets::untriggered));
    const ActionKind kind = plan.action->kind;
    if (has_property(kind, ActionProperty::schedules)) {
        invalid("plan.do", std::string(enum_name(kind)), "a plan can only repeat plain actions");
    }
    if (const Value& interval = in.take("interval_ms"); !interval.is_null()) {
        plan.interval = Distribution::from_value(interval, "plan.interval_ms");
    }
    // Reject an interval that is always 0, because the action would repeat forever at the same
    // instant.
    if (std::max(plan.interval.draw(0), plan.interval.draw(~std::uint64_t{0})).ns == 0) {
        invalid("plan.interval_ms", "0", "must be above 0");
    }
    if (const Value& repair = in.take("repair_after_ms"); repair.get_if<bool>() != nullptr) {
        plan.repair = *repair.get_if<bool>();
    } else if (!repair.is_null()) {
        plan.repair_after = Distribution::from_value(repair, "plan.repair_after_ms");
    }
    if (const Value& from = in.take("from_ms"); !from.is_null()) {
        plan.from = Instant{} + duration_from_ms(from, "plan.from_ms");
    }
    if (const Value& until = in.take("until_ms"); !until.is_null()) {
        plan.until = Instant{} + duration_from_ms(until, "plan.until_ms");
        if (plan.until < plan.from) {
            invalid("plan.until_ms", show(until),
                    "must not be below plan.from_ms=" + show(plan.from.to_ms()));
        }
    }
    if (const auto* word = in.take("keep_up").get_if<std::string>()) {
        if (*word != "quorum") {
            invalid("plan.keep_up", "'" + *word + "'", "must be a number of members or 'quorum'");
        }
        plan.keeps_quorum = true;
    } else {
        plan.keep_up = static_cast<NodeId>(in.integer("keep_up", 0, 0, scope.actors));
    }
    plan.seed = static_cast<std::uint64_t>(in.integer("seed", 0, 0, INT64_MAX));
    in.finish();
    return plan;
}

Value nodes_value(const std::vector<NodeId>& nodes) {
    Value::List list;
    for (const NodeId node : nodes) {
        list.push_back(node_value(node));
    }
    return list;
}

bool has_placeholder(const std::vector<std::vector<NodeId>>& groups) {
    return std::any_of(groups.begin(), groups.end(), [](const auto& group) {
        return std::any_of(group.begin(), group.end(),
                           [](NodeId node) { return target_of(node) != Target::node; });
    });
}

bool has_links(ActionKind kind) { return has_property(kind, ActionProperty::has_links); }

// Reads an action's "sender" and "receiver" into `action.groups`. `send` needs both keys. An action
// on a message in flight may omit either key. Every other action needs both keys or neither.
void read_ends(Action& action, Reader& in, const ActionScope& scope, Targets targets) {
    const Value& sender = in.take("sender");
    const Value& receiver = in.take("receiver");
    if (sender.is_null() && receiver.is_null() && action.kind != ActionKind::send) {
        return;
    }
    const auto read = [&](const Value& end, const char* name) {
        if (action.has_message() && end.is_null()) {
            return std::vector<NodeId>{};
        }
        const std::vector<NodeId> nodes = read_nodes(end, scope, in.name(name), targets);
        if (action.has_message() && nodes.size() != 1) {
            invalid(
                in.name(name), show(end),
                "must be one node, because the action takes one message; repeat it for each node");
        }
        return nodes;
    };
    action.groups = {read(sender, "sender"), read(receiver, "receiver")};
}

// Refuses `start_election` or `resign` if it means nothing in the protocol.
EL_SMALL void require_meaning(ActionKind kind, const ActionScope& scope) {
    const ClusterOptions& cluster = scope.options;
    const Facts facts = cluster.protocol != nullptr
                            ? cluster.protocol->facts(cluster.options, cluster.members)
                            : Facts{};
    const bool resigns = kind == ActionKind::resign;
    if (!(resigns ? facts.resign_command : facts.detection_timer).empty()) {
        return;
    }
    const About& about = description_of(scope).about;
    std::string why(about.base_name);
    if (resigns) {
        why += " declares no resign_command, by which a leader leaves in good order";
    } else {
        why += " declares no detection_timer, by which a member notices a lost leader";
    }
    if (!about.fails_over) {
        why.append(", because it elects only once").append(about.failover_hint);
        if (!resigns && std::ranges::count(description_of(scope).options, "initiators",
                                           &OptionInfo::name) > 0) {
            why += "; to choose who starts that election, give the protocol initiators=[...]";
        }
    } else if (facts.resign_command.empty()) {
        why += resigns ? "; crash the leader instead" : "; use fire to let a timer expire";
        why += ", or declare it if you wrote the protocol";
    } else {
        why += "; let the leader resign, or crash it";
    }
    invalid("action", "'" + std::string(enum_name(kind)) + "'", why);
}

void read_specifics(Action& action, Reader& in, const ActionScope& scope, Targets targets) {
    switch (action.kind) {
        case ActionKind::crash:
        case ActionKind::pause: {
            const char* key =
                action.kind == ActionKind::crash ? "restart_after_ms" : "resume_after_ms";
            if (const Value& after = in.take(key); !after.is_null()) {
                action.repair_after = duration_from_ms(after, in.name(key));
            }
            [[fallthrough]];
        }
        case ActionKind::restart:
            if (action.kind != ActionKind::pause) {
                action.lose_disk = in.boolean("lose_disk", false);
            }
            break;
        case ActionKind::partition:
            read_groups(action, in.take("groups"), scope, targets);
            refuse_shared_nodes(action, scope, "partition.groups");
            break;
        case ActionKind::set_link:
            action.link = in.take("link");
            (void)Link::from_value(action.link, {}, "link");
            break;
        case ActionKind::set_clock: {
            const auto rounded = [](double x) {
                return static_cast<std::int64_t>(x + (x < 0 ? -0.5 : 0.5));
            };
            if (in.has("offset_ms")) {
                action.clock_offset = Duration{rounded(in.number("offset_ms", 0, -1e9, 1e9) * 1e6)};
            }
            if (in.has("drift_ppm")) {
                constexpr double most = max_drift_ppb / 1e3;
                action.drift_ppb = rounded(in.number("drift_ppm", 0, -most, most) * 1e3);
            }
            if (!action.clock_offset && !action.drift_ppb) {
                invalid("set_clock", "nothing", "needs an offset_ms, a drift_ppm or both");
            }
            break;
        }
        case ActionKind::slow:
            action.distribution =
                Distribution::from_value(in.take("processing_ms"), "slow.processing_ms");
            break;
        case ActionKind::set_disk:
            action.distribution =
                Distribution::from_value(in.take("write_delay_ms"), "set_disk.write_delay_ms");
            break;
        case ActionKind::delay:
            action.duration = duration_from_ms(in.take("by_ms"), "delay.by_ms");
            break;
        case ActionKind::start_election:
        case ActionKind::resign:
            require_meaning(action.kind, scope);
            break;
        case ActionKind::fire:
            read_timer(action, in, scope);
            break;
        case ActionKind::set_timer:
            read_timer(action, in, scope);
            [[fallthrough]];
        case ActionKind::start:
            if (const Value& after = in.take("after_ms");
                !after.is_null() || action.kind == ActionKind::set_timer) {
                action.duration = duration_from_ms(after, in.name("after_ms"));
            }
            break;
        case ActionKind::tick:
            action.duration = duration_from_ms(in.take("for_ms"), in.name("for_ms"));
            break;
        case ActionKind::command:
            read_command(action, in, scope);
            break;
        case ActionKind::send:
            read_message_to_send(action, in, scope);
            break;
        case ActionKind::set_state:
            read_state(action, scope);
            break;
        case ActionKind::set_options:
            read_new_options(action, in, scope);
            break;
        case ActionKind::reseed:
            action.seed = static_cast<std::uint64_t>(in.integer("seed", 0, 0, INT64_MAX));
            break;
        case ActionKind::at:
            action.at = Instant{} + duration_from_ms(in.take("at_ms"), "at.at_ms");
            action.inner = std::make_shared<const Action>(
                read_action(in.take("do"), scope, Targets::untriggered));
            break;
        case ActionKind::when:
            action.condition = read_condition(in.take("condition"), scope, "when");
            action.inner =
                std::make_shared<const Action>(read_action(in.take("do"), scope, Targets::all));
            break;
        case ActionKind::at_random:
            action.plan = read_plan(in.take("plan"), scope);
            break;
        case ActionKind::resume:
        case ActionKind::cut:
        case ActionKind::heal:
        case ActionKind::deliver:
        case ActionKind::drop:
        case ActionKind::duplicate:
            break;
    }
}

Action read_action(const Value& value, const ActionScope& scope, Targets targets) {
    Reader kind_only(value, "action");
    Action action;
    if (const Value& kind = kind_only.take("action"); kind == Value("isolate")) {
        Reader in(value, "isolate");
        in.take("action");
        action.kind = ActionKind::partition;
        action.groups = {read_nodes(in.take("node"), scope, "isolate.node", targets)};
        in.finish();
        if (!has_placeholder(action.groups)) {
            action.cut_from_all_others(scope.actors);
        }
        return action;
    }
    const std::string name = kind_only.text("action", "");
    action.kind = value_named<ActionKind>(kind_only.name("action"), name);
    Reader in(value, std::string(enum_name(action.kind)));
    in.take("action");
    if (action.has_node()) {
        read_target(action, in, scope, targets);
    }
    if (action.has_message()) {
        if (in.take("message").get_if<std::string>() != nullptr) {
            const auto kind = read_name(in, "message", description_of(scope).messages);
            action.message_kind = scope.protocol->messages[kind].name;
            read_ends(action, in, scope, targets);
        } else if ((action.message = in.integer("message", 0, 1, INT64_MAX)) == 0) {
            invalid(in.name("message"), "None",
                    "must be the number or the kind of a message in flight");
        }
        if (in.has("copy")) {
            action.copy = static_cast<std::uint8_t>(in.integer("copy", 0, 0, 255));
        }
    }
    if (has_links(action.kind) || action.kind == ActionKind::send) {
        read_ends(action, in, scope, targets);
    }
    if (has_links(action.kind)) {
        action.both_ways = in.boolean("both_ways", false);
    }
    if (action.kind == ActionKind::command || action.kind == ActionKind::send ||
        action.kind == ActionKind::set_state) {
        action.fields = in.take("fields");
        action.fields = action.fields.is_null() ? Value(Value::Dict{}) : action.fields;
    }
    read_specifics(action, in, scope, targets);
    in.finish();
    return action;
}

}  // namespace

ActionScope scope_of(const AnyProtocol& protocol, const void* options, NodeId members,
                     const NodeLabels& labels) {
    ClusterOptions cluster{&protocol, options, members};
    cluster.labels = labels.with_services(cluster.services());
    ActionScope scope{members, &protocol.describe(), cluster.services(), cluster};
    scope.actors += static_cast<NodeId>(scope.services.size());
    return scope;
}

Action action_from_value(const Value& value, const ActionScope& scope) {
    return read_action(value, scope, Targets::untriggered);
}

Condition condition_from_value(const Value& value, const ActionScope& scope,
                               const std::string& name) {
    return read_condition(value, scope, name);
}

NodeId node_from_value(const Value& value, const ActionScope& scope, const std::string& name) {
    return read_node(value, scope, name, Targets::none);
}

std::vector<NodeId> nodes_from_value(const Value& value, const ActionScope& scope,
                                     const std::string& name) {
    return read_nodes(value, scope, name, Targets::none);
}

bool Action::is_unresolved() const {
    return (has_message() && message == 0) || has_placeholder(groups);
}

void Action::cut_from_all_others(NodeId actors) {
    std::vector<NodeId> others;
    for (NodeId id = 1; id <= actors; ++id) {
        if (std::find(groups[0].begin(), groups[0].end(), id) == groups[0].end()) {
            others.push_back(id);
        }
    }
    groups.push_back(std::move(others));
}

Value Action::to_value() const {
    Value::Dict dict{{"action", enum_name(kind)}};
    const auto add = [&](const char* name, Value value) {
        dict.emplace_back(name, std::move(value));
    };
    if (has_node()) {
        add("node", target == Target::node ? Value(node) : Value(enum_name(target)));
    }
    if (has_message() || kind == ActionKind::send) {
        add("message", message > 0 ? Value(message) : Value(message_kind));
    }
    if (copy) {
        add("copy", std::int64_t{*copy});
    }
    if (kind != ActionKind::partition && groups.size() == 2) {
        for (const bool receiver : {false, true}) {
            if (!groups[receiver].empty()) {
                add(receiver ? "receiver" : "sender", nodes_value(groups[receiver]));
            }
        }
    }
    // Without ends, `heal` and `set_link` apply to all links, so there is no direction to name.
    if (has_links(kind) && (both_ways || kind == ActionKind::cut || !groups.empty())) {
        add("both_ways", both_ways);
    }
    switch (kind) {
        case ActionKind::crash:
        case ActionKind::pause:
            if (repair_after) {
                add(kind == ActionKind::crash ? "restart_after_ms" : "resume_after_ms",
                    repair_after->to_ms());
            }
            [[fallthrough]];
        case ActionKind::restart:
            if (kind != ActionKind::pause && lose_disk) {
                add("lose_disk", true);
            }
            break;
        case ActionKind::partition: {
            Value::List list;
            for (const auto& group : groups) {
                list.push_back(nodes_value(group));
            }
            add("groups", std::move(list));
            break;
        }
        case ActionKind::set_link:
            add("link", link);
            break;
        case ActionKind::set_clock:
            if (clock_offset) {
                add("offset_ms", clock_offset->to_ms());
            }
            if (drift_ppb) {
                add("drift_ppm", static_cast<double>(*drift_ppb) / 1e3);
            }
            break;
        case ActionKind::slow:
            add("processing_ms", distribution.to_value());
            break;
        case ActionKind::set_disk:
            add("write_delay_ms", distribution.to_value());
            break;
        case ActionKind::delay:
            add("by_ms", duration.to_ms());
            break;
        case ActionKind::fire:
        case ActionKind::set_timer:
            add("timer", timer_name);
            if (about != no_node) {
                add("about", about);
            }
            if (kind == ActionKind::set_timer) {
                add("after_ms", duration.to_ms());
            }
            break;
        case ActionKind::start:
            add("after_ms", duration.to_ms());
            break;
        case ActionKind::tick:
            add("for_ms", duration.to_ms());
            break;
        case ActionKind::set_options:
            add("options", fields);
            break;
        case ActionKind::reseed:
            add("seed", seed);
            break;
        case ActionKind::command:
            add("command", command);
            [[fallthrough]];
        case ActionKind::send:
        case ActionKind::set_state:
            add("fields", fields);
            break;
        case ActionKind::at:
            add("at_ms", at.to_ms());
            add("do", inner->to_value());
            break;
        case ActionKind::when: {
            Value::Dict when{
                {"node", condition.node == no_node ? Value() : node_value(condition.node)},
                {"epoch", condition.epoch},
                {"occurrence", condition.occurrence}};
            if (condition.role) {
                when.emplace_back("role", enum_name(*condition.role));
            }
            if (!condition.message.empty()) {
                when.emplace_back("message", condition.message);
            }
            if (condition.every) {
                when.emplace_back("every", true);
            }
            add("condition", std::move(when));
            add("do", inner->to_value());
            break;
        }
        case ActionKind::at_random: {
            Value::Dict out{{"do", plan.action->to_value()},
                            {"interval_ms", plan.interval.to_value()},
                            {"from_ms", plan.from.to_ms()},
                            {"keep_up", plan.keeps_quorum ? Value("quorum")
                                                          : Value(std::int64_t{plan.keep_up})},
                            {"seed", plan.seed}};
            out.emplace_back("repair_after_ms",
                             plan.repair ? plan.repair_after.to_value() : Value(false));
            if (plan.until != Instant::never()) {
                out.emplace_back("until_ms", plan.until.to_ms());
            }
            add("plan", std::move(out));
            break;
        }
        case ActionKind::resume:
        case ActionKind::cut:
        case ActionKind::heal:
        case ActionKind::deliver:
        case ActionKind::drop:
        case ActionKind::duplicate:
        case ActionKind::start_election:
        case ActionKind::resign:
            break;
    }
    return dict;
}

}  // namespace electionlab
