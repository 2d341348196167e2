#include "electionlab/check/check.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>
#include <stdexcept>
#include <utility>

#include "electionlab/core/errors.h"
#include "electionlab/core/inlining.h"
#include "electionlab/core/names.h"
#include "electionlab/node/election_safety.h"
#include "electionlab/sim/action.h"

namespace electionlab::check {
namespace {

std::uint8_t times(Reader& in, std::string_view key, std::uint8_t otherwise, std::int64_t limit) {
    const Value& given = in.take(key);
    if (given.is_null()) {
        return otherwise;
    }
    const auto* text = given.get_if<std::string>();
    if (text != nullptr && *text == "unlimited") {
        return unlimited;
    }
    const auto* count = given.get_if<std::int64_t>();
    if (count == nullptr || *count < 0 || *count > limit) {
        invalid(in.name(key), show(given),
                "must be a whole number from 0 to " + std::to_string(limit) + ", or 'unlimited'");
    }
    return static_cast<std::uint8_t>(*count);
}

std::optional<std::int64_t> bound(Reader& in, std::string_view key, std::int64_t least) {
    const Value& given = in.take(key);
    if (given.is_null()) {
        return std::nullopt;
    }
    const auto* count = given.get_if<std::int64_t>();
    if (count == nullptr || *count < least) {
        invalid(in.name(key), show(given),
                "must be a whole number of at least " + std::to_string(least));
    }
    return *count;
}

template <class Kind>
Kind one_of(Reader& in, std::string_view key, Kind otherwise) {
    return value_named<Kind>(in.name(key), in.text(key, enum_name(otherwise)));
}

std::vector<std::vector<std::vector<NodeId>>> family(Reader& in, std::string_view key,
                                                     NodeId actors, const NodeLabels& labels) {
    std::vector<std::vector<std::vector<NodeId>>> all;
    const Value& given = in.take(key);
    if (given.is_null()) {
        return all;
    }
    const auto refuse = [&](const std::string& why) { invalid(in.name(key), show(given), why); };
    const auto* list = given.get_if<Value::List>();
    if (list == nullptr) {
        refuse("must be a list of partitions, each a list of groups of nodes");
    }
    for (const Value& partition : *list) {
        const auto* groups = partition.get_if<Value::List>();
        if (groups == nullptr || groups->size() < 2) {
            refuse("each partition must be a list of at least two groups of nodes");
        }
        auto& read = all.emplace_back();
        std::set<NodeId> seen;
        for (const Value& group : *groups) {
            const auto* nodes = group.get_if<Value::List>();
            if (nodes == nullptr || nodes->empty()) {
                refuse("each group must be a list of nodes");
            }
            auto& members = read.emplace_back();
            for (const Value& node : *nodes) {
                const NodeId id = labels.read(node, actors, in.name(key));
                if (!seen.insert(id).second) {
                    refuse("node " + labels.text(id) + " is in two groups");
                }
                members.push_back(id);
            }
        }
    }
    return all;
}

std::vector<GivenCommand> read_commands(const Value& given, const Description& protocol,
                                        NodeId actors, const NodeLabels& labels) {
    std::vector<GivenCommand> commands;
    if (given.is_null()) {
        return commands;
    }
    const auto* list = given.get_if<Value::List>();
    if (list == nullptr) {
        invalid("commands", show(given), "must be a list");
    }
    for (const Value& item : *list) {
        Reader in(item, "commands");
        GivenCommand command;
        const Value& to = in.take("node");
        command.node = labels.find(to, actors);
        if (command.node == no_node && to != Value("leader")) {
            invalid("commands.node", show(to), labels.must_be_a_node(actors) + ", or 'leader'");
        }
        command.name = in.text("command", "");
        command.fields = in.take("fields");
        in.finish();
        if (command.fields.is_null()) {
            command.fields = Value::Dict{};
        }
        // The simulator's parser validates the fields, and replaces the labels in them with ids.
        const Value action = Value::Dict{{"action", "command"},
                                         {"node", "leader"},
                                         {"command", command.name},
                                         {"fields", command.fields}};
        command.fields =
            action_from_value(action, {actors, &protocol, {}, {.labels = labels}}).fields;
        commands.push_back(std::move(command));
    }
    return commands;
}

// Appends every node id that occurs in `value` to `found`. `field` describes the type of `value`,
// and every number of type `NodeId` counts as a node id. `rename_nodes` uses the same rule.
void find_nodes(const FieldInfo& field, const Value& value, std::vector<NodeId>& found) {
    if (field.type == FieldType::record) {
        for (const FieldInfo& inner : field.fields) {
            find_nodes(inner, value[inner.name], found);
        }
    } else if (field.type == FieldType::optional) {
        find_nodes(field.fields[0], value, found);
    } else if (const auto* list = value.get_if<Value::List>()) {
        for (const Value& item : *list) {
            find_nodes(field.type == FieldType::list ? field.fields[0] : field, item, found);
        }
    } else if (const auto* number = value.get_if<std::int64_t>()) {
        if (field.is_node() || field.type == FieldType::node_list) {
            found.push_back(static_cast<NodeId>(*number));
        }
    }
}

// Returns the initial leader and every member that receives a command or is named in one. These
// nodes are not interchangeable with the others, so symmetry reduction must not permute them.
std::vector<NodeId> pinned_nodes(const RulesRequest& request, const Description& protocol,
                                 NodeId members) {
    std::vector<NodeId> pinned{request.initial_leader};
    for (const GivenCommand& command : request.commands) {
        pinned.push_back(command.node);
        for (const KindInfo& kind : protocol.commands) {
            if (kind.name == command.name) {
                find_nodes({"", FieldType::record, {}, kind.fields}, command.fields, pinned);
            }
        }
    }
    std::erase_if(pinned, [&](NodeId node) { return node == no_node || node > members; });
    return pinned;
}

// Throws if the request combines a state-space reduction with an unsupported setting. The
// reductions assume that an extra message in flight never prevents a step. That assumption fails
// with timing, with FIFO links and with a bound on the number of messages.
void check_reduction(const Request& request) {
    const auto refuse_if = [&](bool condition, const char* why) {
        if (condition && request.search.reduction != Reduction::none) {
            invalid("reduction", show(Value(enum_name(request.search.reduction))), why);
        }
    };
    refuse_if(request.search.order != Order::breadth || request.search.exact,
              "requires the search 'breadth' and cannot be combined with exact");
    refuse_if(request.space.timing.has_value(),
              "cannot be combined with timing, because messages then cannot wait forever");
    refuse_if(
        request.space.network == NetworkKind::fifo,
        "requires the network 'multiset' or 'duplicating', because a message on a 'fifo' link "
        "blocks the messages behind it");
    refuse_if(request.space.bounds.messages.has_value(),
              "cannot be combined with a bound on messages, because it keeps as many messages in "
              "flight as it can; bound the copies instead");
}

// Returns how far the clock of each member and service advances in one tick. `given` lists pairs of
// a node and its clock rate. Throws if a rate is outside the simulator's range of 0.5 to 1.5, or if
// a result is not a whole number of nanoseconds.
std::vector<Duration> clock_steps(const Value& given, Duration tick, NodeId actors,
                                  const NodeLabels& labels) {
    constexpr std::int64_t billion = 1'000'000'000;
    std::vector<Duration> steps(actors, tick);
    if (given.is_null()) {
        return steps;
    }
    const auto* list = given.get_if<Value::List>();
    const auto refuse = [&](const Value& what, const std::string& why) {
        invalid("timing.rates", show(what), why);
    };
    if (list == nullptr) {
        refuse(given, "must be a list of nodes and rates");
    }
    std::set<NodeId> seen;
    for (const Value& item : *list) {
        const auto* pair = item.get_if<Value::List>();
        if (pair == nullptr || pair->size() != 2) {
            refuse(item, "must be a node and its rate");
        }
        const NodeId node = labels.read((*pair)[0], actors, "timing.rates");
        if (!seen.insert(node).second) {
            refuse(item, "each node must appear only once");
        }
        const auto* whole = (*pair)[1].get_if<std::int64_t>();
        const auto* real = (*pair)[1].get_if<double>();
        const double rate = whole != nullptr  ? static_cast<double>(*whole)
                            : real != nullptr ? *real
                                              : 0;
        if (!(rate >= 0.5 && rate <= 1.5)) {
            refuse(item, "each rate must be from 0.5 to 1.5");
        }
        const double billionths = std::round(rate * billion);
        const auto exact = static_cast<std::int64_t>(billionths);
        if (std::abs(rate * billion - billionths) > 1e-4 || tick.ns > INT64_MAX / (2 * billion) ||
            tick.ns * exact % billion != 0) {
            refuse(item, "a tick of " + show(tick.to_ms()) +
                             " ms must be a whole number of nanoseconds on each clock");
        }
        steps[node - 1] = {tick.ns * exact / billion};
    }
    return steps;
}

std::string unquoted(const Value& value) {
    const auto* text = value.get_if<std::string>();
    return text != nullptr ? *text : show(value);
}

// Joins the texts of a list's items. A list inside it is joined with spaces.
EL_SMALL std::string joined_groups(const Value& value, const char* separator) {
    const auto* list = value.get_if<Value::List>();
    if (list == nullptr) {
        return unquoted(value);
    }
    std::string text;
    for (const Value& item : *list) {
        text += (text.empty() ? "" : separator) + joined_groups(item, " ");
    }
    return text;
}

EL_SMALL std::string event_in_words(const Value& step) {
    const auto named = [](const Value& label) { return "node " + unquoted(label); };
    const Value& message = step["message"];
    const std::string node = named(step["node"]), to = named(message["receiver"]);
    const std::string sent = with_fields(unquoted(message["kind"]), message["fields"]) + " from " +
                             named(message["sender"]);
    switch (value_named<StepKind>("step", unquoted(step["step"]))) {
        case StepKind::deliver:
            return to + " receives " + sent;
        case StepKind::drop_at_down:
            return sent + " does not reach " + to;
        case StepKind::lose:
            return sent + " to " + to + " is lost";
        case StepKind::duplicate:
            return sent + " to " + to + " is duplicated";
        case StepKind::fire:
            return node + ": timer " + unquoted(step["timer"]) +
                   (step["about"].is_null() ? "" : " about " + named(step["about"])) + " fires";
        case StepKind::crash:
            return node + " crashes";
        case StepKind::restart:
            return node + " restarts";
        case StepKind::restart_empty:
            return node + " restarts with an empty disk";
        case StepKind::reboot:
            return node + " crashes and restarts immediately";
        case StepKind::pause:
            return node + " pauses";
        case StepKind::resume:
            return node + " resumes";
        case StepKind::partition:
            return "the network is cut: " +
                   joined_groups(step["groups"], step["one_way"] == Value(true) ? " -/-> " : " | ");
        case StepKind::heal:
            return "the network heals";
        case StepKind::command:
            return node + " gets the command " +
                   with_fields(unquoted(step["command"]), step["fields"]);
        case StepKind::tick:
            return "time passes";
        case StepKind::start:
            break;
    }
    return node + " starts";
}

}  // namespace

EL_SMALL std::string step_in_words(const Value& step) {
    const auto* draw = step["draw"].get_if<std::int64_t>();
    return event_in_words(step) +
           (draw == nullptr ? "" : ", and draws " + show(*draw + 1) + " of " + show(step["of"]));
}

FaultBudget FaultBudget::from_value(const Value& value, NodeId actors, const NodeLabels& labels) {
    FaultBudget budget;
    if (value.is_null()) {
        return budget;
    }
    Reader in(value, "faults");
    budget.crashes = times(in, "crashes", 0, 31);
    budget.restarts = times(in, "restarts", unlimited, 31);
    budget.reboots = times(in, "reboots", 0, 31);
    budget.lost_disks = times(in, "lost_disks", 0, 31);
    budget.losses = times(in, "losses", 0, 63);
    budget.duplicates = times(in, "duplicates", 0, 63);
    budget.pauses = times(in, "pauses", 0, 31);
    budget.partitions = times(in, "partitions", 0, 31);
    budget.partition_family = family(in, "partition_family", actors, labels);
    budget.one_way = in.boolean("one_way", false);
    budget.heals = in.boolean("heals", true);
    budget.cut_from_start = in.boolean("cut_from_start", false);
    in.finish();
    if (budget.cut_from_start && budget.partition_family.empty()) {
        invalid("faults.cut_from_start", "true",
                "needs a partition_family, because it uses the first partition in it");
    }
    if (const bool any = budget.lost_disks == unlimited;
        budget.crashes < (any ? 1 : budget.lost_disks)) {
        invalid("faults.lost_disks", any ? "'unlimited'" : std::to_string(budget.lost_disks),
                "must not exceed the number of crashes, " + std::to_string(budget.crashes) +
                    ", because only a crashed node can lose its disk");
    }
    if (budget.duplicates == unlimited) {
        invalid("faults.duplicates", "'unlimited'",
                "must be a number; for unlimited copies use the network 'duplicating'");
    }
    return budget;
}

Timing Timing::from_value(const Value& value, NodeId actors, const NodeLabels& labels) {
    Reader in(value, "timing");
    Timing timing;
    if (const Value& tick = in.take("tick_ms"); !tick.is_null()) {
        timing.tick = duration_from_ms(tick, "timing.tick_ms");
    }
    if (timing.tick.ns <= 0) {
        invalid("timing.tick_ms", show(timing.tick.to_ms()), "must be above 0");
    }
    if (const Value& delay = in.take("one_way_delay_ms"); !delay.is_null()) {
        timing.delay = range_from_ms(delay, "timing.one_way_delay_ms");
    }
    timing.drift = in.number("clock_drift", 0, 0, 0.9);
    timing.step = clock_steps(in.take("rates"), timing.tick, actors, labels);
    if (const Value& horizon = in.take("horizon_ms"); !horizon.is_null()) {
        timing.horizon = duration_from_ms(horizon, "timing.horizon_ms");
    }
    if (const Value& until = in.take("until_ms"); !until.is_null()) {
        timing.until = duration_from_ms(until, "timing.until_ms");
    }
    in.finish();
    return timing;
}

Bounds Bounds::from_value(const Value& value) {
    Bounds bounds;
    if (value.is_null()) {
        return bounds;
    }
    Reader in(value, "bounds");
    bounds.epoch = bound(in, "epoch", 0);
    bounds.elections = bound(in, "elections", 0);
    bounds.depth = bound(in, "depth", 0);
    bounds.messages = bound(in, "messages", 0);
    bounds.copies = bound(in, "copies", 1);
    bounds.states = bound(in, "states", 1);
    bounds.memory_bytes = bound(in, "memory_bytes", 1);
    if (const Value& given = in.take("seconds"); !given.is_null()) {
        const auto* whole = given.get_if<std::int64_t>();
        const auto* real = given.get_if<double>();
        const double seconds = whole != nullptr  ? static_cast<double>(*whole)
                               : real != nullptr ? *real
                                                 : -1;
        if (!(seconds >= 0)) {
            invalid("bounds.seconds", show(given), "must be a number of at least 0");
        }
        bounds.seconds = seconds;
    }
    in.finish();
    return bounds;
}

Request Request::from_value(const Value& value, const Description& protocol, NodeId members,
                            NodeId actors, const NodeLabels& labels) {
    Request request;
    Reader in(value, "");
    request.space.network = one_of(in, "network", NetworkKind::multiset);
    request.space.budget = FaultBudget::from_value(in.take("faults"), actors, labels);
    request.space.bounds = Bounds::from_value(in.take("bounds"));
    if (const Value& timing = in.take("timing"); !timing.is_null()) {
        const Timing read = Timing::from_value(timing, actors, labels);
        Clocks clocks;
        clocks.step = read.step;
        const Duration fastest = *std::max_element(read.step.begin(), read.step.end());
        clocks.longest_delay = fastest * (read.delay.max.ns / read.tick.ns + 1);
        clocks.horizon = read.horizon;
        clocks.since_start = read.until.has_value();
        clocks.exact = read.drift == 0;
        request.rules.clocks = std::move(clocks);
        request.space.timing = read;
        if (request.space.network == NetworkKind::fifo) {
            invalid("network", "'fifo'", "cannot be combined with timing");
        }
    }
    request.space.symmetry = in.boolean("symmetry", false);
    if (const Value& leader = in.take("initial_leader"); !leader.is_null()) {
        request.rules.initial_leader = labels.read(leader, members, "initial_leader");
    }
    request.rules.options = in.take("options");
    request.rules.twice = in.boolean("twice", false);
    request.rules.commands = read_commands(in.take("commands"), protocol, actors, labels);
    request.space.commands = request.rules.commands;
    request.space.pinned = pinned_nodes(request.rules, protocol, members);
    request.search.reduction = one_of(in, "reduction", Reduction::none);
    request.search.threads = static_cast<int>(in.integer("threads", 1, 1, 256));
    request.search.stop_at_first = in.boolean("stop_at_first", true);
    request.search.order = one_of(in, "search", Order::breadth);
    request.search.exact = in.boolean("exact", false);
    request.search.seed =
        static_cast<std::uint64_t>(in.integer("seed", 0, 0, std::int64_t{1} << 62));
    request.search.runs = in.integer("runs", 1000, 1, std::int64_t{1} << 40);
    request.space.drop_stale = in.boolean("drop_stale", false);
    if (request.search.exact &&
        (request.search.order != Order::breadth || request.space.symmetry)) {
        invalid("exact", "true",
                "requires the search 'breadth' and cannot be combined with symmetry");
    }

    const auto place = [](const std::vector<std::string>& names, std::string_view name) {
        return std::find(names.begin(), names.end(), name) - names.begin();
    };
    const Value& asked = in.take("invariants");
    in.finish();
    if (asked.is_null()) {
        request.space.node_invariants = (std::uint64_t{1} << protocol.invariants.size()) - 1;
        request.space.properties = (std::uint64_t{1} << protocol.properties.size()) - 1;
        request.space.per_epoch = protocol.about.epochs;
        return request;
    }
    const auto* list = asked.get_if<Value::List>();
    std::vector<std::string> known{std::string(one_leader_per_epoch),
                                   std::string(one_leader_at_a_time)};
    for (const auto* names : {&protocol.invariants, &protocol.properties}) {
        known.insert(known.end(), names->begin(), names->end());
    }
    if (list == nullptr) {
        invalid("invariants", show(asked), "must be a list of names");
    }
    for (const Value& item : *list) {
        const auto* name = item.get_if<std::string>();
        const auto node_invariant = name == nullptr ? -1 : place(protocol.invariants, *name);
        const auto property = name == nullptr ? -1 : place(protocol.properties, *name);
        if (name != nullptr && *name == one_leader_per_epoch && protocol.about.epochs) {
            request.space.per_epoch = true;
        } else if (name != nullptr && *name == one_leader_at_a_time) {
            request.space.at_a_time = true;
        } else if (name != nullptr &&
                   node_invariant < static_cast<std::ptrdiff_t>(protocol.invariants.size())) {
            request.space.node_invariants |= std::uint64_t{1} << node_invariant;
        } else if (name != nullptr &&
                   property < static_cast<std::ptrdiff_t>(protocol.properties.size())) {
            request.space.properties |= std::uint64_t{1} << property;
        } else {
            invalid("invariants", show(item),
                    name != nullptr && *name == one_leader_per_epoch
                        ? "cannot be checked for a protocol without epochs"
                        : unknown_name_hint(name == nullptr ? "" : *name, known));
        }
    }
    return request;
}

Report::Report(std::unique_ptr<Rules> rules, Request request)
    : rules_(std::move(rules)), request_(std::move(request)) {
    check_reduction(request_);
    if (request_.space.symmetry) {
        if (!rules_->symmetric()) {
            invalid("symmetry", "true",
                    "this protocol, with these options, does not treat all nodes alike");
        }
        if (request_.space.timing || request_.space.budget.partitions != 0 ||
            request_.space.budget.cut_from_start || !request_.space.always.empty() ||
            !request_.space.between.empty() || !request_.search.sometimes.empty()) {
            invalid("symmetry", "true",
                    "cannot be combined with timing, or with partitions or predicates, "
                    "which refer to specific nodes");
        }
        if (rules_->members() > 6) {
            invalid("symmetry", "true", "takes at most 6 nodes");
        }
    }
    if (request_.space.drop_stale && !rules_->knows_stale()) {
        invalid("drop_stale", "true", "this protocol does not declare which messages are stale");
    }
    if (rules_->actors() > 64) {
        invalid("nodes", std::to_string(rules_->members()), "the checker takes at most 64 actors");
    }
    space_ = std::make_unique<Space>(*rules_, request_.space);
}

void Report::run() {
    result_ = search(*space_, request_.search);
    if (request_.rules.twice && request_.space.drop_stale && !result_.failure) {
        if (const std::string wrong = space_->wrongly_stale(); !wrong.empty()) {
            result_.failure = std::make_exception_ptr(std::runtime_error(wrong));
        }
    }
    add_bounds(result_.bounds_hit);
    const auto is_found = [](const Witness& witness) { return witness.path.has_value(); };
    if (!result_.bounds_hit.empty() && !result_.failure && !result_.interrupted &&
        result_.violations.empty() && std::ranges::none_of(result_.witnesses, is_found)) {
        require_first_step(result_.states);
    }
}

// Throws if a bound keeps every node from handling its first message, timer or command. Faults,
// starts and ticks do not count, because a search of nothing else says nothing about the protocol.
// `states` is the size of the search, beyond which this function does not look.
EL_SMALL void Report::require_first_step(std::int64_t states) {
    const auto refuse = [](const char* name, const Value& value) {
        invalid(name, show(value),
                "allows no node to take a first step, so nothing would be checked; must be higher");
    };
    const Bounds& bounds = request_.space.bounds;
    Space::Worker worker;
    worker.ignores_step_predicates = true;
    std::vector<std::uint32_t> state = space_->initial(worker);
    for (std::int64_t depth = 0;; ++depth) {
        // A reduction takes some steps without counting them.
        if (bounds.depth == depth && (depth == 0 || request_.search.reduction != Reduction::full)) {
            refuse("bounds.depth", depth);
        }
        std::vector<Transition> steps;
        space_->expand(state, worker, steps);
        const Transition* waits = nullptr;
        for (const Transition& each : steps) {
            const StepKind kind = each.step.kind;
            if (kind == StepKind::deliver || kind == StepKind::fire || kind == StepKind::command ||
                depth >= states) {
                return;
            }
            waits = kind == StepKind::tick || kind == StepKind::start ? &each : waits;
        }
        if (waits == nullptr) {
            break;
        }
        std::vector<std::uint32_t> next;
        space_->build(state, *waits, next);
        state = std::move(next);
    }
    if (worker.cut_off.epoch) {
        refuse("bounds.epoch", *bounds.epoch);
    } else if (worker.cut_off.elections) {
        refuse("bounds.elections", *bounds.elections);
    } else if (worker.cut_off.messages) {
        refuse("bounds.messages", *bounds.messages);
    } else if (worker.cut_off.time) {
        refuse("timing.until_ms", request_.space.timing->until->to_ms());
    }
}

// Appends to `bounds_hit` the reasons why the search was incomplete. This function checks the three
// reasons that all kinds of search share. "clock" means that a handler depends on clock values that
// were not explored. "draws" means that some random outcomes were not explored. "time" means that a
// run reached the limit on simulated time.
void Report::add_bounds(std::vector<std::string>& bounds_hit) const {
    if (rules_->reads_clock()) {
        bounds_hit.emplace_back("clock");
    }
    if (rules_->has_unexplored_draws()) {
        bounds_hit.emplace_back("draws");
    }
    if (space_->hit_time_bound()) {
        bounds_hit.emplace_back("time");
    }
}

void Report::run_eventually(const Predicate& goal) {
    if (request_.space.symmetry) {
        invalid("symmetry", "true", "cannot be combined with a liveness check");
    }
    if (const auto& depth = request_.space.bounds.depth) {
        invalid("bounds.depth", std::to_string(*depth),
                "does not apply to a liveness check, whose runs are endless; use bounds.states");
    }
    liveness_ = search_lasso(*space_, goal, request_.search.progress);
    add_bounds(liveness_.bounds_hit);
    if (!liveness_.bounds_hit.empty() && !liveness_.failure && !liveness_.interrupted &&
        !liveness_.counterexample && liveness_.states > 0) {
        require_first_step(liveness_.states);
    }
}

Path Report::unrolled(int rounds) {
    return unroll(*space_, liveness_.counterexample.value(), rounds);
}

Value Report::liveness_value() const {
    Value::List bounds_hit;
    for (const std::string& name : liveness_.bounds_hit) {
        bounds_hit.emplace_back(name);
    }
    const auto& lasso = liveness_.counterexample;
    return Value::Dict{
        {"states", liveness_.states},
        {"transitions", liveness_.transitions},
        {"exhausted", liveness_.exhausted},
        {"interrupted", liveness_.interrupted},
        {"bounds_hit", std::move(bounds_hit)},
        {"prefix", lasso ? path_value(lasso->prefix) : Value()},
        {"cycle", lasso ? path_value(lasso->cycle, count_ticks(lasso->prefix)) : Value()},
        {"shift", lasso ? lasso->shift : 0},
        {"clocks_show_ms", rules_->clock_value().to_ms()},
        {"seconds", liveness_.seconds}};
}

std::int64_t Report::count_ticks(const Path& path) {
    return std::count_if(path.steps.begin(), path.steps.end(),
                         [](const Step& step) { return step.kind == StepKind::tick; });
}

Value Report::step_value(const Step& step, std::int64_t ticks) const {
    Value::Dict dict{{"step", enum_name(step.kind)}};
    if (step.draw > 0) {
        dict.emplace_back("draw", static_cast<std::int64_t>(step.draw - 1));
        dict.emplace_back("of", static_cast<std::int64_t>(rules_->draw_choices()));
    }
    if (step.node != no_node) {
        dict.emplace_back("node", step.node);
    }
    switch (step.kind) {
        case StepKind::deliver:
        case StepKind::drop_at_down:
        case StepKind::lose:
        case StepKind::duplicate:
            dict.emplace_back("message",
                              rules_->message_value_at(space_->message_of(step.what), ticks));
            break;
        case StepKind::fire:
            dict.emplace_back("timer", rules_->timer_name(step.what));
            if (rules_->timer_about(step.what) != no_node) {
                dict.emplace_back("about", rules_->timer_about(step.what));
            }
            break;
        case StepKind::partition: {
            Value::List groups;
            for (const auto& group : space_->partitions().groups(step.what)) {
                Value::List nodes;
                for (const NodeId node : group) {
                    nodes.emplace_back(node);
                }
                groups.emplace_back(std::move(nodes));
            }
            dict.emplace_back("groups", std::move(groups));
            dict.emplace_back("one_way", space_->partitions().is_one_way(step.what));
            break;
        }
        case StepKind::command: {
            const GivenCommand& command = space_->settings().commands[step.what];
            dict.emplace_back("command", command.name);
            dict.emplace_back("fields", command.fields);
            break;
        }
        default:
            break;
    }
    return dict;
}

Value Report::path_value(const Path& path, std::int64_t ticks) const {
    Value::List steps;
    for (const Step& step : path.steps) {
        steps.push_back(step_value(step, ticks));
        ticks += step.kind == StepKind::tick;
    }
    return steps;
}

Value Report::to_value() const {
    Value::List levels, violations, witnesses, bounds_hit, invariants;
    for (const std::int64_t level : result_.levels) {
        levels.emplace_back(level);
    }
    for (const Violation& violation : result_.violations) {
        violations.push_back(
            Value::Dict{{"invariant", violation.invariant},
                        {"steps", path_value(violation.path)},
                        {"state", space_->state_value(violation.path.states.back())}});
    }
    for (const Witness& witness : result_.witnesses) {
        witnesses.push_back(Value::Dict{
            {"name", witness.name}, {"steps", witness.path ? path_value(*witness.path) : Value()}});
    }
    for (const std::string& name : result_.bounds_hit) {
        bounds_hit.emplace_back(name);
    }
    for (const std::string& name : space_->invariants()) {
        invariants.emplace_back(name);
    }
    return Value::Dict{{"states", result_.states},
                       {"transitions", result_.transitions},
                       {"terminal", result_.terminal},
                       {"with_leader", result_.with_leader},
                       {"depth", result_.depth},
                       {"levels", std::move(levels)},
                       {"invariants", std::move(invariants)},
                       {"violations", std::move(violations)},
                       {"witnesses", std::move(witnesses)},
                       {"bounds_hit", std::move(bounds_hit)},
                       {"exhausted", result_.exhausted},
                       {"interrupted", result_.interrupted},
                       {"peak_bytes", result_.peak_bytes},
                       {"seconds", result_.seconds},
                       {"omission_probability", result_.omission_probability},
                       {"collisions", result_.collisions},
                       {"shortest", result_.shortest},
                       {"clocks_show_ms", rules_->clock_value().to_ms()},
                       {"nondeterminism", rules_->nondeterminism()}};
}

}  // namespace electionlab::check
