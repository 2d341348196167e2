#include "electionlab/node/display.h"

#include <algorithm>
#include <utility>

#include "electionlab/core/inlining.h"
#include "electionlab/core/quorum.h"
#include "electionlab/node/protocol.h"

namespace electionlab {

EL_SMALL ShownField ShownField::operator[](std::string_view path) const {
    const std::size_t dot = path.find('.');
    const ShownField inner(value().find(path.substr(0, dot)), *labels_);
    // The fields of something absent, such as a proposal that nobody has made, are absent too.
    return dot == path.npos || inner.value().is_null() ? inner : inner[path.substr(dot + 1)];
}

EL_SMALL const Value& ShownField::value() const {
    static const Value missing;
    return value_ != nullptr ? *value_ : missing;
}

EL_SMALL ShownField::operator bool() const {
    if (const auto* text = value().get_if<std::string>()) {
        return !text->empty();
    }
    if (const auto* list = value().get_if<Value::List>()) {
        return !list->empty();
    }
    return value() == Value(true) || ms() != 0 || value().get_if<Value::Dict>() != nullptr;
}

EL_SMALL std::int64_t ShownField::number() const {
    const auto* whole = value().get_if<std::int64_t>();
    return whole != nullptr ? *whole : 0;
}

EL_SMALL double ShownField::ms() const {
    const auto* real = value().get_if<double>();
    return real != nullptr ? *real : static_cast<double>(number());
}

EL_SMALL std::vector<ShownField> ShownField::items() const {
    std::vector<ShownField> all;
    if (const auto* list = value().get_if<Value::List>()) {
        for (const Value& item : *list) {
            all.emplace_back(&item, *labels_);
        }
    }
    return all;
}

EL_SMALL std::string ShownField::text() const {
    const Value shown = labels_->labelled(value());
    if (const auto* words = shown.get_if<std::string>()) {
        return *words;
    }
    if (const auto* truth = shown.get_if<bool>()) {
        return *truth ? "yes" : "no";
    }
    if (shown.get_if<Value::Dict>() != nullptr) {
        return in_words(shown);
    }
    if (!shown.is_null() && shown.get_if<Value::List>() == nullptr) {
        return show(shown);
    }
    std::string all;
    for (const ShownField& item : items()) {
        all.append(all.empty() ? "" : " ").append(item.text());
    }
    return all.empty() ? "–" : all;
}

EL_SMALL std::string ShownField::format(std::string_view pattern) const {
    std::string out;
    while (true) {
        const std::size_t open = pattern.find('{'), close = pattern.find('}', open);
        if (close == pattern.npos) {
            return out.append(pattern);
        }
        const std::string_view name = pattern.substr(open + 1, close - open - 1);
        const bool counts = name.ends_with(":count");
        const ShownField field = (*this)[counts ? name.substr(0, name.rfind(':')) : name];
        if (!field.exists()) {
            out.append(pattern.substr(0, close + 1));
        } else {
            out.append(pattern.substr(0, open));
            out.append(counts ? std::to_string(field.items().size()) : field.text());
        }
        pattern.remove_prefix(close + 1);
    }
}

namespace {

EL_SMALL void add_countdown(Value::Dict& value, const std::optional<Countdown>& countdown) {
    if (countdown) {
        value.emplace_back("until_ms", Value(countdown->until_ms));
        value.emplace_back("total_ms", Value(countdown->total_ms));
    }
}

EL_SMALL Sign default_sign(const ShownField& message) {
    for (const char* name : {"granted", "vote_granted", "accepted", "ok", "success"}) {
        if (const auto* answer = message[name].value().get_if<bool>()) {
            return *answer ? Sign::yes : Sign::no;
        }
    }
    return Sign::ask;
}

}  // namespace

EL_SMALL bool ShownNode::is_member() const {
    return state["node"].number() <= state["members"].number();
}

EL_SMALL bool ShownNode::is_up() const { return state["role"].text() != "down"; }

EL_SMALL void ShownNode::add(std::string_view name, std::string text,
                             std::optional<Countdown> countdown) {
    Value::Dict value{{"name", name}, {"text", std::move(text)}};
    add_countdown(value, countdown);
    values.emplace_back(std::move(value));
}

EL_SMALL void ShownNode::add_queue(std::string_view name, const std::vector<QueueItem>& items) {
    Value::List shown;
    std::string text;
    for (const QueueItem& item : items) {
        text.append(text.empty() ? "" : ", ").append(item.text);
        if (item.owner != no_node) {
            text.append(" (").append(state.labels().text(item.owner)).append(")");
        }
        Value::Dict one{{"text", item.text},
                        {"node", item.owner},
                        {"watchers", Value::List(item.watchers.begin(), item.watchers.end())}};
        add_countdown(one, item.countdown);
        shown.emplace_back(std::move(one));
    }
    values.emplace_back(Value::Dict{
        {"name", name}, {"text", items.empty() ? "–" : text}, {"items", std::move(shown)}});
}

EL_SMALL void ShownNode::add_votes(std::string_view name, std::int64_t count, std::int64_t voters,
                                   NodeId candidate) {
    if (count > 0) {
        add(name, std::to_string(count) + (voters > 0 ? " of " + std::to_string(voters) : ""));
        const auto needed = static_cast<std::int64_t>(
            voters > 0 ? quorum_size(static_cast<std::size_t>(voters)) : 0);
        votes = Value::Dict{
            {"count", count}, {"voters", voters}, {"needed", needed}, {"for", candidate}};
    }
}

EL_SMALL MessageLabel label_of(const Display* display, std::string_view kind,
                               const ShownField& message, const Value& receiver) {
    if (display != nullptr) {
        for (const LabelRule& rule : display->labels) {
            // A file of another version may lack the field, and then no rule is known to apply.
            if (rule.kind == kind && !rule.when.empty() && !message[rule.when].exists()) {
                break;
            }
            if (rule.kind != kind || !(rule.when.empty() || message[rule.when])) {
                continue;
            }
            if (rule.compute != nullptr) {
                return rule.compute(message, receiver);
            }
            return {rule.sign ? *rule.sign : default_sign(message), message.format(rule.text)};
        }
    }
    return {default_sign(message), std::string(kind)};
}

EL_SMALL void add_values(const Display* display, ShownNode& node) {
    if (display == nullptr) {
        return;
    }
    for (const ValueRule& rule : display->values) {
        const bool is_lost = !node.is_up() && rule.text.find("{memory") != rule.text.npos;
        if (!is_lost && (rule.when.empty() || node.state[rule.when])) {
            node.add(rule.name, node.state.format(rule.text));
        }
    }
    if (display->compute) {
        display->compute(node);
    }
}

EL_SMALL Value own_epoch(const About& about, Epoch epoch) {
    const Epoch base = about.ballot_base;
    if (base == 0 || epoch < base || epoch % base == 0) {
        return base != 0 && epoch == 0 ? Value() : Value(epoch);
    }
    return Value::ballot(epoch / base, static_cast<NodeId>(epoch % base));
}

EL_SMALL std::string epoch_text(const About& about, Epoch epoch, const NodeLabels& labels) {
    const Value own = own_epoch(about, epoch);
    return own.is_ballot() ? in_words(labels.labelled(own)) : std::to_string(epoch);
}

}  // namespace electionlab
