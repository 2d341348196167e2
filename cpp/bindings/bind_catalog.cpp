// Python bindings for the catalog, which lists the protocols with their messages, timers and
// options.
#include <span>

#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/catalog/loaded.h"
#include "electionlab/node/option_labels.h"

#include "convert.h"
#include "module.h"
#include "python_protocol.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

Value texts(const std::vector<std::string>& names) {
    Value::List list;
    for (const std::string& name : names) {
        list.emplace_back(name);
    }
    return list;
}

Value field_value(const FieldInfo& field) {
    if (field.is_ballot) {
        return Value::Dict{{"name", field.name}, {"type", "ballot"}};
    }
    Value::Dict dict{{"name", field.name}, {"type", enum_name(field.type)}};
    if (field.is_node()) {
        dict.emplace_back("is_node", true);
    }
    if (!field.names.empty()) {
        dict.emplace_back("names", texts(field.names));
    }
    if (field.type == FieldType::optional || field.type == FieldType::list) {
        dict.emplace_back("of", field_value(field.fields.front()));
    } else if (!field.fields.empty()) {
        Value::List inner;
        for (const FieldInfo& f : field.fields) {
            inner.push_back(field_value(f));
        }
        dict.emplace_back("fields", std::move(inner));
    }
    return dict;
}

Value fields_value(const std::vector<FieldInfo>& fields) {
    Value::List list;
    for (const FieldInfo& field : fields) {
        list.push_back(field_value(field));
    }
    return list;
}

Value kinds_value(const std::vector<KindInfo>& kinds) {
    Value::List list;
    for (const KindInfo& kind : kinds) {
        list.push_back(Value::Dict{{"name", kind.name}, {"fields", fields_value(kind.fields)}});
    }
    return list;
}

Value describe_value(const CatalogEntry& entry) {
    const Description& d = entry.describe();
    Value::List options;
    Value::List peer_timers;
    for (std::size_t timer = 0; timer < d.timers.size(); ++timer) {
        if (d.per_peer[timer]) {
            peer_timers.emplace_back(d.timers[timer]);
        }
    }
    for (const OptionInfo& option : d.options) {
        options.push_back(Value::Dict{{"name", option.name},
                                      {"type", option.type},
                                      {"default", option.default_value},
                                      {"doc", option.doc},
                                      {"per_node", option.per_node},
                                      {"choices", texts(option.choices)}});
    }
    return Value::Dict{{"name", d.about.name},
                       {"title", d.about.title},
                       {"base_name", d.about.base_name},
                       {"summary", d.about.summary},
                       {"family", d.about.family},
                       {"main_options", d.about.main_options},
                       {"needs_fifo", d.about.needs_fifo},
                       {"uses_tcp", d.about.uses_tcp},
                       {"source", d.about.source},
                       {"assumptions", d.about.assumptions},
                       {"cost", d.about.cost},
                       {"weaknesses", d.about.weaknesses},
                       {"clock", d.about.clock},
                       {"epochs", d.about.epochs},
                       {"epoch_word", d.about.epoch_word},
                       {"candidate_word", d.about.candidate_word},
                       {"ballot_base", d.about.ballot_base},
                       {"majority", d.about.majority},
                       {"votes_can_split", d.about.votes_can_split},
                       {"fails_over", d.about.fails_over},
                       {"failover_hint", d.about.failover_hint},
                       {"loose_epochs", d.about.loose_epochs},
                       {"max_nodes", d.about.max_nodes},
                       {"messages", kinds_value(d.messages)},
                       {"commands", kinds_value(d.commands)},
                       {"timers", texts(d.timers)},
                       {"peer_timers", std::move(peer_timers)},
                       {"disk", fields_value(d.disk)},
                       {"memory", fields_value(d.memory)},
                       {"options", std::move(options)},
                       {"invariants", texts(d.invariants)},
                       {"properties", texts(d.properties)}};
}

py::list entries(std::span<const CatalogEntry> catalogue) {
    py::list list;
    for (const CatalogEntry& entry : catalogue) {
        list.append(to_python(describe_value(entry)));
    }
    return list;
}

}  // namespace

void bind_catalog(py::module_& m) {
    m.def(
        "catalog", [] { return entries(catalog()); },
        "Every protocol of the engine as a dictionary; see electionlab.protocols.Protocol.about.");
    m.def(
        "catalog_with_workload", [] { return entries(catalog_with_workload()); },
        "Like `catalog`, but for the protocols named NAME_with_workload, whose leaders write to a "
        "resource.");
    m.def(
        "load_protocol",
        [](const std::string& path) {
            py::dict entries_by_build;
            for (const std::string& build : load_protocol(path)) {
                entries_by_build[py::str(build)] = to_python(describe_value(find_protocol(build)));
            }
            return entries_by_build;
        },
        py::arg("path"),
        "Loads the protocol in a library. Returns its entry as in `catalog`, and that of its "
        "variant with a workload if it has one, by the engine's names for this build.");
    m.def(
        "check_options",
        [](const std::string& protocol, NodeId nodes, const py::dict& options,
           const py::object& labels, bool with_ids) {
            const CatalogEntry& entry = find_protocol(protocol);
            const NodeLabels read = NodeLabels::from_value(from_python(labels, "nodes"), nodes);
            const Value checked = entry.check_options(from_python(options, "options"), nodes, read);
            return to_python(with_ids
                                 ? options_with_ids(entry.describe().options, checked, read, nodes)
                                 : checked);
        },
        py::arg("protocol"), py::arg("nodes"), py::arg("options"), py::arg("labels") = py::none(),
        py::arg("with_ids") = false,
        "The options of a protocol with defaults filled in. They name nodes by `labels`, or in the "
        "result by ids if `with_ids` is set.\n\nRaises:\n    ValueError: An option "
        "is "
        "unknown or out of range; the message names it, its value and what is allowed.");
    m.def(
        "option_warnings",
        [](const std::string& protocol, NodeId nodes, const py::dict& options) {
            return find_protocol(protocol).option_warnings(from_python(options, "options"), nodes);
        },
        py::arg("protocol"), py::arg("nodes"), py::arg("options"),
        "Warnings about options that are allowed but risky, one sentence each.");
    m.def(
        "topology",
        [](const std::string& protocol, NodeId nodes, const py::dict& options) {
            return to_python(
                find_protocol(protocol).topology(from_python(options, "options"), nodes));
        },
        py::arg("protocol"), py::arg("nodes"), py::arg("options"),
        "The links between a protocol's members, as a dictionary: order, edges, directed, "
        "uses_all_links.");
    m.def(
        "facts",
        [](const py::object& protocol, NodeId nodes, const py::dict& options) {
            const ChosenProtocol chosen = choose_protocol(protocol);
            return to_python(chosen.entry.facts(from_python(options, "options"), nodes).to_value());
        },
        py::arg("protocol"), py::arg("nodes"), py::arg("options"),
        "What a protocol declares about its behaviour. See electionlab.protocols.Protocol.facts.");
    // The Python package uses this limit to validate node ids. The limit also applies to the size
    // of a cluster whose protocol is written in Python.
    m.attr("max_nodes") = max_nodes;
}

}  // namespace electionlab::bindings
