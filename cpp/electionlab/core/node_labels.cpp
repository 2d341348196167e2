#include "electionlab/core/node_labels.h"

#include <algorithm>
#include <charconv>
#include <map>

#include "electionlab/core/errors.h"
#include "electionlab/core/inlining.h"

namespace electionlab {

struct NodeLabels::Data {
    Value::List by_id;
    std::vector<NodeId> order;
    std::map<std::string, NodeId> ids;  // by the text of each label
};

namespace {

constexpr std::size_t max_label_bytes = 64;
// An error message lists at most this many labels.
constexpr NodeId max_labels_shown = 20;

std::string label_text(const Value& label) {
    const auto* name = label.get_if<std::string>();
    return name != nullptr ? *name : show(label);
}

EL_SMALL void check_label(const Value& label, const Value& first) {
    const auto* name = label.get_if<std::string>();
    if (name == nullptr && label.get_if<std::int64_t>() == nullptr) {
        invalid("nodes", show(label), "a label must be a whole number or text");
    }
    if (label.data().index() != first.data().index()) {
        invalid("nodes", "[" + show(first) + ", " + show(label) + "]",
                "labels must be all whole numbers or all text, because they rank in sorted order");
    }
    if (name == nullptr) {
        return;
    }
    const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
    if (name->empty() || name->size() > max_label_bytes || std::ranges::any_of(*name, is_control)) {
        invalid("nodes", label.to_json(),
                "a label must be text on one line, of 1 to " + std::to_string(max_label_bytes) +
                    " bytes");
    }
    if (*name == "leader" || *name == "follower" || *name == "random" || *name == "trigger") {
        invalid("nodes", show(label),
                "a label must not be 'leader', 'follower', 'random' or 'trigger', because these "
                "words already select a node, as in crash('leader')");
    }
}

}  // namespace

EL_SMALL NodeLabels NodeLabels::from_value(const Value& given, NodeId members) {
    if (given.is_null()) {
        return {};
    }
    const auto* list = given.get_if<Value::List>();
    if (list == nullptr || list->size() != members) {
        invalid(
            "labels", show(given),
            "must be a list with one label for each of the " + std::to_string(members) + " nodes");
    }
    // The map sorts the labels. Either all numbers or all names in its keys are equal.
    std::map<std::pair<std::int64_t, std::string>, std::size_t> places;
    for (const Value& label : *list) {
        check_label(label, list->front());
        const auto* number = label.get_if<std::int64_t>();
        const std::size_t place = places.size();
        if (!places.emplace(std::pair(number ? *number : 0, label_text(label)), place).second) {
            invalid("nodes", show(label), "each label must appear only once");
        }
    }
    auto data = std::make_shared<Data>();
    data->order.resize(members);
    for (const auto& [key, place] : places) {
        data->by_id.push_back((*list)[place]);
        data->ids[key.second] = data->order[place] = static_cast<NodeId>(data->by_id.size());
    }
    NodeLabels labels;
    labels.data_ = std::move(data);
    return labels;
}

EL_SMALL NodeLabels NodeLabels::with_services(const std::vector<std::string>& names) const {
    if (are_ids()) {
        return {};
    }
    auto data = std::make_shared<Data>(*data_);
    for (const std::string& name : names) {
        data->by_id.emplace_back(name);
        if (!data->ids.emplace(name, static_cast<NodeId>(data->by_id.size())).second) {
            invalid("nodes", show(name), "a label must not be the name of one of the services");
        }
    }
    NodeLabels labels;
    labels.data_ = std::move(data);
    return labels;
}

Value NodeLabels::all() const { return are_ids() ? Value() : Value(data_->by_id); }

NodeLabels NodeLabels::from_all(const Value& all) {
    NodeLabels labels;
    if (const auto* list = all.get_if<Value::List>()) {
        labels.data_ = std::make_shared<const Data>(Data{*list, {}, {}});
    }
    return labels;
}

const std::vector<NodeId>& NodeLabels::order() const {
    static const std::vector<NodeId> none;
    return are_ids() ? none : data_->order;
}

Value NodeLabels::label(NodeId node) const {
    if (node == no_node) {
        return {};
    }
    return are_ids() || node > data_->by_id.size() ? Value(std::int64_t{node})
                                                   : data_->by_id[node - 1];
}

std::string NodeLabels::text(NodeId node) const { return label_text(label(node)); }

EL_SMALL Value NodeLabels::labelled(const Value& value) const {
    if (value.is_node()) {
        return label(static_cast<NodeId>(*value.get_if<std::int64_t>()));
    }
    if (value.is_ballot()) {
        return Value::ballot(value["round"], labelled(value["node"]));
    }
    if (const auto* list = value.get_if<Value::List>()) {
        Value::List items;
        for (const Value& item : *list) {
            items.push_back(labelled(item));
        }
        return items;
    }
    if (const auto* dict = value.get_if<Value::Dict>()) {
        Value::Dict items;
        for (const auto& [key, item] : *dict) {
            items.emplace_back(key, labelled(item));
        }
        return items;
    }
    return value;
}

NodeId NodeLabels::find(const Value& label, NodeId last) const {
    if (are_ids() || label.is_node()) {
        const auto* id = label.get_if<std::int64_t>();
        return id != nullptr && *id >= 1 && *id <= last ? static_cast<NodeId>(*id) : no_node;
    }
    const NodeId node = find_key(label_text(label), last);
    return node != no_node && data_->by_id[node - 1] == label ? node : no_node;
}

NodeId NodeLabels::find_key(const std::string& key, NodeId last) const {
    NodeId node = no_node;
    if (!are_ids()) {
        const auto found = data_->ids.find(key);
        node = found == data_->ids.end() ? no_node : found->second;
    } else if (const char* const end = key.data() + key.size();
               std::from_chars(key.data(), end, node).ptr != end) {
        node = no_node;
    }
    return node <= last ? node : no_node;
}

NodeId NodeLabels::read(const Value& label, NodeId last, const std::string& name) const {
    const NodeId node = find(label, last);
    if (node == no_node) {
        invalid(name, show(label), must_be_a_node(last));
    }
    return node;
}

EL_SMALL std::string NodeLabels::must_be_a_node(NodeId last) const {
    if (are_ids()) {
        return "must be a node from 1 to " + std::to_string(last);
    }
    const NodeId members = std::min(last, static_cast<NodeId>(data_->order.size()));
    std::string allowed = "must be one of the nodes ";
    for (NodeId node = 1; node <= std::min(members, max_labels_shown); ++node) {
        allowed += (node == 1 ? "" : ", ") + show(label(node));
    }
    if (members > max_labels_shown) {
        allowed += " and " + std::to_string(members - max_labels_shown) + " more";
    }
    return allowed;
}

}  // namespace electionlab
