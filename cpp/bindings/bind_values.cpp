// Python bindings for the engine's validation of settings. Python uses them to reject
// an invalid setting as soon as the user creates it.
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include "electionlab/catalog/catalog.h"
#include "electionlab/core/names.h"
#include "electionlab/node/options.h"
#include "electionlab/services/resource.h"
#include "electionlab/sim/config.h"
#include "electionlab/sim/network.h"

#include "convert.h"
#include "module.h"
#include "plain_copy.h"

namespace py = pybind11;

namespace electionlab::bindings {

void bind_values(py::module_& m) {
    m.def(
        "check_link",
        [](const py::object& value) {
            (void)Link::from_value(from_python(value, "link"), Link{}, "");
        },
        py::arg("link"), "Raises ValueError if a link's settings are invalid.");
    m.def(
        "first_resend_ms",
        [](const py::object& value, double streamed_ms) {
            const Link link = Link::from_value(from_python(value, "link"), Link{}, "");
            return link.first_resend(duration_from_ms(streamed_ms, "streamed_ms")).to_ms();
        },
        py::arg("link"), py::arg("streamed_ms"), "Returns what a first loss costs on a TCP link.");
    m.def(
        "check_machine",
        [](const py::object& value) {
            (void)NodeConfig::from_value(from_python(value, "machine"), NodeConfig{}, "");
        },
        py::arg("machine"), "Raises ValueError if a machine's settings are invalid.");
    m.def(
        "check_resource",
        [](const py::object& value) {
            options_from_value<WorkOptions>(from_python(value, "resource")).validate();
        },
        py::arg("resource"), "Raises ValueError if a resource's settings are invalid.");
    m.def(
        "check_labels",
        [](const py::list& labels, const std::vector<std::string>& services) {
            const auto members = static_cast<NodeId>(labels.size());
            (void)NodeLabels::from_value(from_python(labels, "nodes"), members)
                .with_services(services);
        },
        py::arg("labels"), py::arg("services"),
        "Raises ValueError if the members' labels are invalid.");
    m.def("check_size", &check_size, py::arg("value"), py::arg("name"),
          "Raises ValueError if nested lists, tuples and dicts are too large to write out.");
    m.def(
        "closest",
        [](const std::string& given, const std::vector<std::string>& names) {
            return closest(given, names);
        },
        py::arg("given"), py::arg("names"),
        "The name that `given` is probably a misspelling of; empty if none is close.");
    m.def(
        "copy_plain",
        [](const py::object& value) {
            py::object copy = copy_plain(value);
            return copy ? copy : py::none();
        },
        py::arg("value"),
        "A deep copy of the plain data in a state or message; None if it contains other types.");
}

}  // namespace electionlab::bindings
