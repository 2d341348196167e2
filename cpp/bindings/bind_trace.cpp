// Python bindings for traces. A trace is a table that records a run. Python can read the table's
// columns without copying them, and can read each row as a dictionary or as text.
#include <pybind11/numpy.h>
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/debugger/snapshot.h"
#include "electionlab/sim/action.h"

#include "convert.h"
#include "module.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

template <class E>
py::list names_of() {
    py::list names;
    for (int v = 0; v < 64; ++v) {
        const std::string_view name = enum_name(static_cast<E>(v));
        if (name.empty() && v > 0) {
            break;
        }
        names.append(py::str(name.data(), name.size()));
    }
    return names;
}

TraceRow row_at(const Trace& trace, py::ssize_t i) {
    const auto size = static_cast<py::ssize_t>(trace.size());
    if (i < 0) {
        i += size;
    }
    if (i < 0 || i >= size) {
        throw py::index_error("row " + std::to_string(i) + " of a trace with " +
                              std::to_string(size) + " rows");
    }
    return trace.row(static_cast<std::size_t>(i));
}

py::tuple to_tuple(const MessageLabel& label) {
    return py::make_tuple(label.text, enum_name(label.sign));
}

// The trace of a real system may name a protocol that the engine does not have.
const Description& description_of(const std::string& protocol) {
    static const Description unknown;
    try {
        return find_protocol(protocol).describe();
    } catch (const InvalidArgument&) {
        return unknown;
    }
}

}  // namespace

void bind_trace(py::module_& m) {
    py::class_<Trace>(
        m, "Trace", py::custom_type_setup(forbid_construction),
        "The record of a run, stored in columns. It has a row for every input, message, change of "
        "view, fault and note.")
        .def("__len__", &Trace::size)
        .def(
            "columns",
            [](const Trace& trace) {
                py::dict columns;
                TraceColumns::for_each_column(
                    trace.columns(), [&](const char* name, const auto& column) {
                        columns[name] = view_array(column.data(), trace.size(), trace.keep_alive());
                    });
                return columns;
            },
            "All columns by name, as read-only NumPy arrays over the trace's own memory.")
        .def(
            "message",
            [](const Trace& t, py::ssize_t i) {
                return to_python(t.message_of(row_at(t, i)), t.labels());
            },
            py::arg("row"), "The fields of a row's message as a dictionary; None when it has none.")
        .def(
            "message_label",
            [](const Trace& t, py::ssize_t i) -> std::optional<py::tuple> {
                const TraceRow row = row_at(t, i);
                if (row.message_kind < 0) {
                    return std::nullopt;
                }
                return to_tuple(debugger::label_of_row(t, row));
            },
            py::arg("row"), "The label and the sign of a row's message; None when it has none.")
        .def(
            "action",
            [](const Trace& t, py::ssize_t i) {
                return to_python(t.action_of(row_at(t, i)), t.labels());
            },
            py::arg("row"),
            "The action in a row of kind 'action', as a dictionary; None if nothing was done.")
        .def(
            "text", [](const Trace& t, py::ssize_t i) { return t.text_of(row_at(t, i)); },
            py::arg("row"), "A row's note, violation or action in words, or an empty string.")
        .def(
            "line", [](const Trace& t, py::ssize_t i) { return t.line(row_at(t, i)); },
            py::arg("row"), "A row as one readable line.")
        .def(
            "entry",
            [](const Trace& t, py::ssize_t i) {
                return to_python(t.entry_with_text(row_at(t, i)), t.labels());
            },
            py::arg("row"), "A row as a dictionary, with names instead of numbers.")
        .def(
            "json", [](const Trace& t, py::ssize_t i) { return t.json(row_at(t, i)); },
            py::arg("row"), "A row as a line of a trace file.")
        .def("hash", &Trace::hash_text,
             "A hash of all rows, as 16 hexadecimal digits. Equal runs have equal hashes on every "
             "machine.");
    m.def(
        "message_label",
        [](const std::string& protocol, const std::string& kind, const py::object& fields,
           const py::object& receiver) {
            const Value message = from_python(fields, "fields");
            return to_tuple(label_of(description_of(protocol).display, kind,
                                     {&message, NodeLabels()}, from_python(receiver, "receiver")));
        },
        py::arg("protocol"), py::arg("kind"), py::arg("fields"), py::arg("receiver"),
        "The label and the sign of a message that the engine has not sent.");
    m.def(
        "own_epoch",
        [](const py::object& protocol, Epoch epoch, const py::list& labels) {
            const About about =
                py::isinstance<py::str>(protocol)
                    ? description_of(protocol.cast<std::string>()).about
                    : About{.name = "",
                            .title = "",
                            .ballot_base = protocol.attr("ballot_base").cast<Epoch>()};
            return to_python(own_epoch(about, epoch),
                             NodeLabels::from_all(from_python(labels, "labels")));
        },
        py::arg("protocol"), py::arg("epoch"), py::arg("labels"),
        "An epoch in the protocol's own form: a number, a Ballot or None. The protocol is a "
        "name in the catalogue or a UserProtocol.");
    m.attr("signs") = names_of<Sign>();
    m.attr("row_kinds") = names_of<RowKind>();
    m.attr("drop_reasons") = names_of<DropReason>();
    m.attr("action_kinds") = names_of<ActionKind>();
    m.def(
        "actions_with",
        [](const std::string& property) {
            const auto wanted = value_named<ActionProperty>("property", property);
            std::vector<std::string> names;
            for (std::size_t i = 0; i < action_kinds; ++i) {
                if (const auto kind = static_cast<ActionKind>(i); has_property(kind, wanted)) {
                    names.emplace_back(enum_name(kind));
                }
            }
            return names;
        },
        py::arg("property"), "The kinds of action that have a property, such as 'is_fault'.");
    m.attr("roles") = names_of<Role>();
}

}  // namespace electionlab::bindings
