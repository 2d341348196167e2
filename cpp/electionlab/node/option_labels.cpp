#include "electionlab/node/option_labels.h"

#include "electionlab/core/quorum.h"
#include "electionlab/node/visit_fields.h"

namespace electionlab {
namespace {

// Returns `value` with `change` applied to each of its entries, if it is a dictionary.
template <class Change>
EL_SMALL Value with_changed_entries(const Value& value, const Change& change) {
    const auto* dict = value.get_if<Value::Dict>();
    if (dict == nullptr) {
        return value;
    }
    Value::Dict changed;
    for (const auto& [key, item] : *dict) {
        changed.emplace_back(key, change(key, item));
    }
    return changed;
}

struct OptionTranslator {
    const NodeLabels& labels;
    NodeId members;

    // Translates a list of labels, or a list of such lists.
    EL_SMALL Value ids(const Value& value, const std::string& name) const {
        if (value.get_if<Value::Dict>() != nullptr) {
            return with_changed_entries(
                value, [&](const std::string&, const Value& item) { return ids(item, name); });
        }
        const auto* list = value.get_if<Value::List>();
        if (list == nullptr) {
            return labels.read(value, members, name);
        }
        Value::List items;
        for (const Value& item : *list) {
            items.push_back(ids(item, name));
        }
        return items;
    }

    // Sorts a list or dictionary with one entry per node by the nodes' ids.
    EL_SMALL Value by_id(const Value& value, const std::string& name, bool may_omit = false) const {
        Value::List items(members);
        if (const auto* dict = value.get_if<Value::Dict>()) {
            for (const auto& [key, item] : *dict) {
                const NodeId node = labels.find_key(key, members);
                if (node == no_node) {
                    invalid(name, show(key), "each key " + labels.must_be_a_node(members));
                }
                items[node - 1] = item;
            }
            for (NodeId node = 1; node <= members; ++node) {
                if (items[node - 1].is_null() && !may_omit) {
                    invalid(name, show(value), "needs an entry for node " + labels.text(node));
                }
            }
            return items;
        }
        const auto* list = value.get_if<Value::List>();
        if (labels.are_ids() || list == nullptr || list->size() != members) {
            return value;
        }
        for (NodeId place = 0; place < members; ++place) {
            items[labels.order()[place] - 1] = (*list)[place];
        }
        return items;
    }

    EL_SMALL Value quorum(const Value& value, const std::string& name) const {
        if (!labels.are_ids() && value.find("grid") != nullptr) {
            // The nodes fill the grid in the user's order.
            Quorum grid = Quorum::from_value(value, name);
            grid.validate(members, name);
            for (IdList& set : grid.sets) {
                rename_nodes(set, labels.order());
            }
            return grid.to_value();
        }
        return with_changed_entries(value, [&](const std::string& key, const Value& item) {
            return key == "weights"                     ? by_id(item, name)
                   : key == "sets" && !labels.are_ids() ? ids(item, name)
                                                        : item;
        });
    }
};

const OptionInfo* find_option(const std::vector<OptionInfo>& infos, const std::string& name) {
    const auto found = std::ranges::find(infos, name, &OptionInfo::name);
    return found == infos.end() ? nullptr : &*found;
}

bool is_unset(const Value& option) {
    return option.is_null() || option == Value(0) || option == Value(false) ||
           option == Value(Value::List{});
}

}  // namespace

EL_SMALL Value options_with_ids(const std::vector<OptionInfo>& infos, const Value& given,
                                const NodeLabels& labels, NodeId members) {
    const OptionTranslator translate{labels, members};
    const Value options =
        with_changed_entries(given, [&](const std::string& name, const Value& value) {
            const OptionInfo* option = find_option(infos, name);
            if (option == nullptr) {
                return value;
            }
            const bool has_labels =
                option->names_nodes && !labels.are_ids() && value.get_if<Value::List>() != nullptr;
            return has_labels         ? translate.ids(value, name)
                   : option->per_node ? translate.by_id(value, name, option->has_optional_entries)
                   : option->type == "quorum" ? translate.quorum(value, name)
                                              : value;
        });
    // The order of the labels is the order of a ring, unless an option arranges the nodes.
    const auto* dict = options.get_if<Value::Dict>();
    if (labels.are_ids() || dict == nullptr || find_option(infos, "order") == nullptr ||
        !is_unset(options["order"]) || !is_unset(options["shuffle"]) ||
        options["topology"] == Value("edges")) {
        return options;
    }
    Value::Dict ordered{{"order", to_value(labels.order())}};
    for (const auto& entry : *dict) {
        if (entry.first != "order") {
            ordered.push_back(entry);
        }
    }
    return ordered;
}

EL_SMALL Value options_with_labels(const std::vector<OptionInfo>& infos, const Value& options,
                                   const NodeLabels& labels) {
    if (labels.are_ids()) {
        return options;
    }
    const auto in_users_order = [&](const Value& value) -> Value {
        const auto* list = value.get_if<Value::List>();
        if (list == nullptr || list->size() != labels.order().size()) {
            return value;
        }
        Value::List items;
        for (const NodeId node : labels.order()) {
            items.push_back((*list)[node - 1]);
        }
        return items;
    };
    const auto reordered = [&](const std::string& name, const Value& value) -> Value {
        const OptionInfo* option = find_option(infos, name);
        if (name == "order" && value == to_value(labels.order())) {
            return Value::List{};
        }
        if (option != nullptr && option->type == "quorum") {
            return with_changed_entries(value, [&](const std::string& key, const Value& item) {
                return key == "weights" ? in_users_order(item) : item;
            });
        }
        return option != nullptr && option->per_node ? in_users_order(value) : value;
    };
    return labels.labelled(with_changed_entries(options, reordered));
}

}  // namespace electionlab
