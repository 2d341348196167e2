#include "electionlab/catalog/scenario.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <locale>
#include <memory>
#include <sstream>
#include <vector>

#include "electionlab/catalog/catalog.h"
#include "electionlab/core/errors.h"
#include "electionlab/core/names.h"

namespace electionlab {
namespace {

// --- values -------------------------------------------------------------------------------------

class ValueParser {
 public:
    explicit ValueParser(std::string_view text) : text_(text) {}

    Value whole() {
        Value value = any(0);
        skip();
        if (at_ != text_.size()) {
            fail();
        }
        return value;
    }

 private:
    [[noreturn]] void fail() const {
        invalid("value", "'" + std::string(text_) + "'",
                "must be a number, true, false, a word, \"text\", [list] or {\"key\": value}");
    }
    void skip() {
        while (at_ < text_.size() && text_[at_] == ' ') {
            ++at_;
        }
    }
    bool take(char c) {
        skip();
        const bool there = at_ < text_.size() && text_[at_] == c;
        at_ += there ? 1 : 0;
        return there;
    }
    Value any(int depth) {
        if (depth > 20) {
            fail();
        }
        if (take('[')) {
            Value::List list;
            while (!take(']')) {
                if (!list.empty() && !take(',')) {
                    fail();
                }
                list.push_back(any(depth + 1));
            }
            return list;
        }
        if (take('{')) {
            Value::Dict dict;
            while (!take('}')) {
                if (!dict.empty() && !take(',')) {
                    fail();
                }
                skip();
                std::string key = take('"') ? quoted() : word(" ,:]}");
                if (!take(':')) {
                    fail();
                }
                dict.emplace_back(std::move(key), any(depth + 1));
            }
            return dict;
        }
        if (take('"')) {
            return quoted();
        }
        return scalar(word(" ,]}"));  // A value may contain colons, as in host:2379.
    }
    std::string quoted() {
        const std::size_t end = text_.find('"', at_);
        if (end == std::string_view::npos) {
            fail();
        }
        const std::string inside(text_.substr(at_, end - at_));
        at_ = end + 1;
        return inside;
    }
    std::string word(std::string_view ends) {
        const std::size_t end = std::min(text_.find_first_of(ends, at_), text_.size());
        if (end == at_) {
            fail();
        }
        const std::string inside(text_.substr(at_, end - at_));
        at_ = end;
        return inside;
    }
    static Value scalar(const std::string& word) {
        if (word == "true" || word == "false") {
            return word == "true";
        }
        const char* end = word.data() + word.size();
        std::int64_t whole = 0;
        if (const auto r = std::from_chars(word.data(), end, whole);
            r.ec == std::errc() && r.ptr == end) {
            return whole;
        }
        if (word == "inf" || word == "-inf") {
            return (word == "inf" ? 1 : -1) * std::numeric_limits<double>::infinity();
        }
        if (word == "nan") {
            return std::numeric_limits<double>::quiet_NaN();
        }
        // `std::from_chars` reads a double only since libc++ 20 and macOS 26. Streams differ in the
        // other forms that they accept, such as hexadecimal numbers, so those are excluded first.
        if (word[0] != '+' && word.find_first_not_of("0123456789.eE+-") == std::string::npos) {
            std::istringstream in(word);
            in.imbue(std::locale::classic());
            if (double number = 0; in >> number && in.eof()) {
                return number;
            }
        }
        return word;
    }

    std::string_view text_;
    std::size_t at_ = 0;
};

// --- directives ---------------------------------------------------------------------------------

struct Directive {
    std::string name;
    std::vector<std::string> words;  // the positional arguments, which contain no "="
    Value::Dict entries;             // the arguments of the form key=value

    const Value* find(std::string_view key) const {
        for (const auto& [name_, value] : entries) {
            if (name_ == key) {
                return &value;
            }
        }
        return nullptr;
    }
    double number(std::string_view key, double otherwise) const {
        const Value* value = find(key);
        if (value == nullptr) {
            return otherwise;
        }
        return duration_from_ms(*value, key).to_ms();
    }
};

// Splits a line into words at spaces, except inside brackets and quotes.
std::vector<std::string> split(std::string_view line) {
    std::vector<std::string> words;
    std::string word;
    int depth = 0;
    bool in_text = false;
    for (const char c : line) {
        in_text = c == '"' ? !in_text : in_text;
        depth += in_text ? 0 : (c == '[' || c == '{') ? 1 : (c == ']' || c == '}') ? -1 : 0;
        if (c == ' ' && depth == 0 && !in_text) {
            if (!word.empty()) {
                words.push_back(std::exchange(word, {}));
            }
        } else {
            word += c;
        }
    }
    if (!word.empty()) {
        words.push_back(word);
    }
    return words;
}

Directive read_directive(std::string_view line) {
    Directive d;
    for (const std::string& word : split(line)) {
        const std::size_t equals = word.find('=');
        if (d.name.empty()) {
            d.name = word;
        } else if (equals == std::string::npos || word[0] == '[') {
            d.words.push_back(word);
        } else {
            d.entries.emplace_back(word.substr(0, equals), parse_value(word.substr(equals + 1)));
        }
    }
    return d;
}

// --- the run ------------------------------------------------------------------------------------

class Runner {
 public:
    explicit Runner(const NextBatch& next_batch) : next_batch_(next_batch) {}

    [[nodiscard]] bool has_begun() const { return cluster_ != nullptr; }

    std::string run(std::string_view line) {
        count_steps(1);
        const Directive d = read_directive(line);
        if (d.name == "cluster") {
            make(d);
            return "";
        }
        if (cluster_ == nullptr) {
            invalid("directive", "'" + d.name + "'",
                    "a scenario begins with: cluster PROTOCOL nodes=N");
        }
        if (d.name == "step") {
            return step(d);
        }
        if (d.name == "run") {
            return run_on(d);
        }
        if (d.name == "deliver_all") {
            return deliver_all();
        }
        if (d.name == "tell") {
            return tell(!d.words.empty() && d.words[0] == "brief");
        }
        if (d.name == "nodes") {
            return nodes();
        }
        if (d.name == "leaders") {
            return leaders();
        }
        if (d.name == "count") {
            return count(d);
        }
        if (d.name == "violations") {
            return violations();
        }
        if (d.name == "metrics") {
            return metrics(d);
        }
        act(d);
        return "";
    }

 private:
    /// Counts `steps` more steps of work, so that a long scenario can be interrupted. After each
    /// batch of steps, this method calls `next_batch_`. That callback either throws to stop the
    /// scenario or returns the size of the next batch.
    void count_steps(std::int64_t steps) {
        left_ -= steps;
        if (left_ <= 0) {
            left_ = next_batch_();
        }
    }

    void make(const Directive& d) {
        if (d.words.size() != 1) {
            invalid("cluster", std::to_string(d.words.size()) + " words",
                    "needs the name of a protocol");
        }
        const CatalogEntry& entry = find_protocol(d.words[0]);
        Value::Dict options, config, network;
        NodeId nodes = 0;
        const auto check_nodes = [&](bool good, const std::string& given) {
            if (!good) {
                invalid("nodes", given,
                        "must be a whole number from 1 to " +
                            std::to_string(entry.describe().about.max_nodes) +
                            ", or a list of labels");
            }
        };
        for (const auto& [key, value] : d.entries) {
            if (key == "nodes") {
                Value size = value;
                if (const auto* labels = value.get_if<Value::List>()) {
                    config.emplace_back("labels", value);
                    size = static_cast<std::int64_t>(labels->size());
                }
                const auto* n = size.get_if<std::int64_t>();
                check_nodes(n != nullptr && *n >= 1 && *n <= entry.describe().about.max_nodes,
                            show(value));
                nodes = static_cast<NodeId>(*n);
            } else if (key == "delay_ms") {
                network.emplace_back("one_way_delay_ms", value);
            } else if (key == "loss") {
                network.emplace_back("loss_probability", value);
            } else if (key == "seed" || key == "initial_leader" || key == "write_mode" ||
                       key == "options") {
                config.emplace_back(key, value);
            } else if (key == "config" && value.get_if<Value::Dict>() != nullptr) {
                for (const auto& setting : *value.get_if<Value::Dict>()) {
                    config.push_back(setting);
                }
            } else {
                options.emplace_back(key, value);
            }
        }
        if (!network.empty()) {
            config.emplace_back("network", std::move(network));
        }
        check_nodes(nodes != 0, "nothing");
        cluster_ = entry.make_cluster(options, nodes, config, true);
        rows_printed_ = 0;
    }

    std::string step(const Directive& d) {
        const Value count = d.words.empty() ? Value(1) : parse_value(d.words[0]);
        const auto* n = count.get_if<std::int64_t>();
        if (n == nullptr || *n < 1 || *n > 1'000'000) {
            invalid("step", show(count), "must be a whole number from 1 to 1000000");
        }
        for (std::int64_t i = 0; i < *n; ++i) {
            cluster_->step();
            count_steps(1);
        }
        return "";
    }

    static constexpr std::int64_t max_steps = 1'000'000;

    std::string deliver_all() {
        for (std::int64_t left = max_steps; cluster_->deliver_next() != nullptr; --left) {
            count_steps(1);
            if (left == 0) {
                invalid("deliver_all", std::to_string(max_steps) + " events",
                        "the nodes never stop answering each other's messages");
            }
        }
        return "";
    }

    // Executes the scenario directive `run`, whose arguments say when to stop. `for_ms` and
    // `until_ms` give a time. The words `elected`, `agreed` and `violation` wait for a leader,
    // for agreement on the leader, and for an invariant violation. Other key=value arguments, such
    // as `role=leader`, describe a condition to wait for.
    std::string run_on(const Directive& d) {
        Value::Dict entries;
        for (const auto& entry : d.entries) {
            if (!entry.first.ends_with("_ms")) {
                entries.push_back(entry);
            }
        }
        if (d.words.empty() && entries.empty()) {
            const Duration span = ms_of(d.number("for_ms", 0));
            const Instant until = d.find("until_ms") != nullptr
                                      ? Instant{} + ms_of(d.number("until_ms", 0))
                                      : cluster_->now() + span;
            run_until(until, StopWhen::never);
            return "";
        }
        const Instant until =
            cluster_->now() + ms_of(d.number("within_ms", cluster_->time_limit().to_ms()));
        if (d.words.empty()) {
            const Condition condition = condition_from_value(entries, cluster_->scope(), "run");
            const auto met = [&](const Event&) { return cluster_->holds(condition); };
            return met({}) || run_until(until, StopWhen::never, met)
                       ? ""
                       : "not within the time limit\n";
        }
        for (const StopWhen when : {StopWhen::elected, StopWhen::agreed, StopWhen::violation}) {
            if (d.words[0] == enum_name(when)) {
                return run_until(until, when) ? "" : "not within the time limit\n";
            }
        }
        invalid("run", "'" + d.words[0] + "'",
                "must be elected, agreed or violation, or for_ms=, or role=, epoch= or message=");
    }

    bool run_until(Instant until, StopWhen when,
                   const std::function<bool(const Event&)>& met = nullptr) {
        for (std::int64_t limit = max_steps; limit > 0;) {
            const std::int64_t before = cluster_->steps(), steps = std::min(left_, limit);
            if (cluster_->run(until, steps, when, met)) {
                return true;
            }
            const std::int64_t happened = cluster_->steps() - before;
            count_steps(happened);
            if (happened < steps) {
                break;
            }
            limit -= steps;
        }
        return false;
    }

    static Duration ms_of(double ms) { return duration_from_ms(Value(ms), "time"); }

    // Returns the parameter names for the positional arguments of an action in a scenario. For
    // example, `fire 2 leader` has the parameters "node" and "timer". The order is the same as in
    // the Python API. An argument of the form A->B (sender and receiver) is not positional.
    static std::vector<std::string_view> positional_names(std::string_view action) {
        constexpr std::pair<std::string_view, std::string_view> second[] = {
            {"fire", "timer"},  {"set_timer", "timer"},    {"command", "command"},
            {"tick", "for_ms"}, {"slow", "processing_ms"}, {"set_disk", "write_delay_ms"},
            {"delay", "by_ms"}};
        std::vector<std::string_view> positions{action == "send" ? "message" : "node"};
        for (std::size_t i = 0; i < action_kinds; ++i) {
            const auto kind = static_cast<ActionKind>(i);
            if (action == enum_name(kind) && has_property(kind, ActionProperty::has_message)) {
                positions[0] = "message";
            }
        }
        for (const auto& [name, word] : second) {
            if (action == name) {
                positions.push_back(word);
            }
        }
        if (action == "set_timer") {
            positions.emplace_back("after_ms");
        }
        return positions;
    }

    void act(const Directive& d) {
        Value::Dict action{{"action", d.name}};
        const std::vector<std::string_view> positions = positional_names(d.name);
        Value::List groups;
        for (std::size_t next = 0; const std::string& word : d.words) {
            if (const std::size_t arrow = word.find("->"); arrow != std::string::npos) {
                action.emplace_back("sender", parse_value(word.substr(0, arrow)));
                action.emplace_back("receiver", parse_value(word.substr(arrow + 2)));
            } else if (d.name == "partition") {
                groups.push_back(parse_value(word));
            } else if (next < positions.size()) {
                action.emplace_back(std::string(positions[next++]), parse_value(word));
            } else {
                invalid(d.name, "'" + word + "'", "is an unexpected extra word");
            }
        }
        if (!groups.empty()) {
            action.emplace_back("groups", std::move(groups));
        }
        const char* const rest = d.name == "set_options" ? "options" : "fields";
        const bool takes_fields = (d.name == "command" || d.name == "send" ||
                                   d.name == "set_state" || d.name == "set_options") &&
                                  d.find(rest) == nullptr;
        Value::Dict fields;
        for (const auto& entry : d.entries) {
            const bool is_end = entry.first == "sender" || entry.first == "receiver";
            (takes_fields && !is_end ? fields : action).push_back(entry);
        }
        if (takes_fields) {
            action.emplace_back(rest, std::move(fields));
        }
        cluster_->apply(action_from_value(action, cluster_->scope()));
    }

    std::string tell(bool brief) {
        while (!cluster_->write_trace(left_)) {
            count_steps(left_);
        }
        const Trace& trace = cluster_->trace();
        std::string out;
        for (; rows_printed_ < trace.size(); ++rows_printed_) {
            count_steps(1);
            const TraceRow row = trace.row(rows_printed_);
            const bool detail = row.kind == RowKind::send || row.kind == RowKind::write ||
                                row.kind == RowKind::view;
            if (!(brief && detail)) {
                out += trace.line(row) + "\n";
            }
        }
        return out;
    }

    std::string label(NodeId node) const { return cluster_->labels().text(node); }

    std::string nodes() const {
        std::string out;
        for (NodeId node = 1; node <= cluster_->actors(); ++node) {
            const View view = cluster_->view(node);
            out += "node " + label(node) + ": " + std::string(enum_name(view.role));
            out += view.leader != no_node ? ", leader " + label(view.leader) : ", no leader known";
            out +=
                epoch_suffix(cluster_->description().about, view.epoch, cluster_->labels()) + "\n";
        }
        return out;
    }

    std::string leaders() const {
        std::string who;
        for (NodeId node = 1; node <= cluster_->members(); ++node) {
            if (cluster_->view(node).leads()) {
                who += (who.empty() ? "node " : ", node ") + label(node);
            }
        }
        if (who.empty()) {
            const Diagnosis found = cluster_->explain();
            const bool is_final = found.state == Diagnosis::State::impossible ||
                                  found.state == Diagnosis::State::decided;
            return "nobody acts as leader" + (is_final ? " (" + found.text + ")" : "") + "\n";
        }
        return who + " acts as leader; all live nodes agree: " +
               (cluster_->monitor().agreed() ? "yes" : "no") + "\n";
    }

    std::string count(const Directive& d) const {
        std::string out;
        const Value traffic = cluster_->traffic();
        for (const std::string& kind : d.words) {
            const Value& kinds = *traffic.find("by_kind");
            const Value* entry = kinds.find(kind);
            if (entry == nullptr) {
                invalid("count", "'" + kind + "'", must_be_one_of(kind, kinds.keys()));
            }
            out += kind + ": " + show(*entry->find("sent")) + " sent, " +
                   show(*entry->find("delivered")) + " delivered\n";
        }
        return out;
    }

    std::string violations() const {
        std::string out;
        for (const Violation& v : cluster_->monitor().violations()) {
            const std::string at = format_number("%.3f ms", v.at.to_ms());
            out += at + ": " + std::string(v.invariant) + " at node " + label(v.node) +
                   (v.other != no_node ? " and node " + label(v.other) : "") + "\n";
        }
        return out.empty() ? "none\n" : out;
    }

    std::string metrics(const Directive& d) const {
        std::string out;
        const Value all = metrics_to_value(cluster_->monitor(), cluster_->now());
        for (const std::string& name : d.words) {
            const Value* value = all.find(name);
            if (value == nullptr) {
                invalid("metrics", "'" + name + "'", must_be_one_of(name, all.keys()));
            }
            out += name + ": " + show(*value) + "\n";
        }
        return out;
    }

    const NextBatch& next_batch_;
    // The number of steps that may still run before `next_batch_` is called again.
    std::int64_t left_ = next_batch_();
    std::unique_ptr<Cluster> cluster_;
    std::size_t rows_printed_ = 0;
};

}  // namespace

Value parse_value(std::string_view text) { return ValueParser(text).whole(); }

std::string run_scenario(std::string_view text, const NextBatch& next_batch) {
    Runner runner(next_batch);
    std::string out, output;
    bool in_output = false;
    int number = 0;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        const std::string_view line = text.substr(0, end);
        text.remove_prefix(std::min(end + 1, text.size()));
        ++number;
        if (in_output && !line.empty()) {
            // Skip this line of the old expected output, because the actual output replaces it.
            continue;
        }
        if (in_output) {
            in_output = false;
        }
        out += std::string(line) + "\n";
        if (line == "----") {
            out += std::exchange(output, {});
            in_output = true;
        } else if (!line.empty() && line[0] != '#') {
            try {
                output += runner.run(line);
            } catch (const InvalidArgument& error) {
                throw InvalidArgument("line " + std::to_string(number) + ": " + error.what());
            }
        }
    }
    if (!runner.has_begun()) {
        invalid("scenario", "nothing", "must have at least the line: cluster PROTOCOL nodes=N");
    }
    return out;
}

}  // namespace electionlab
