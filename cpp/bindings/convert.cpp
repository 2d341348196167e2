#include "convert.h"

#include <unordered_map>

#include "electionlab/core/errors.h"

namespace py = pybind11;

namespace electionlab::bindings {

py::object to_python(const Value& value) {
    if (const auto* b = value.get_if<bool>()) {
        return py::bool_(*b);
    }
    if (const auto* i = value.get_if<std::int64_t>()) {
        return py::int_(*i);
    }
    if (const auto* d = value.get_if<double>()) {
        return py::float_(*d);
    }
    if (const auto* s = value.get_if<std::string>()) {
        return py::str(*s);
    }
    if (const auto* list = value.get_if<Value::List>()) {
        py::list out;
        for (const Value& item : *list) {
            out.append(to_python(item));
        }
        return out;
    }
    if (value.is_ballot()) {
        return py::module_::import("electionlab._util.ballot")
            .attr("Ballot")(to_python(value["round"]), to_python(value["node"]));
    }
    if (const auto* dict = value.get_if<Value::Dict>()) {
        py::dict out;
        for (const auto& [key, item] : *dict) {
            out[py::str(key)] = to_python(item);
        }
        return out;
    }
    return py::none();
}

py::object to_python(const Value& value, const NodeLabels& labels) {
    return to_python(labels.labelled(value));
}

namespace {

// The maximum nesting depth of a Python value that is converted. A limit is needed because a list
// may contain itself.
constexpr int max_depth = 100;

// The longest `range` that is converted to a list.
constexpr std::size_t longest_range = 1'000'000;

// Converts a Python string to UTF-8. Throws `InvalidArgument` if the string cannot be encoded. That
// can happen with a file name, because Python represents undecodable bytes in file names as lone
// surrogates.
std::string text_of(py::handle object, const std::string& name) {
    py::ssize_t size = 0;
    const char* text = PyUnicode_AsUTF8AndSize(object.ptr(), &size);
    if (text == nullptr) {
        PyErr_Clear();
        invalid(name, py::str(py::module_::import("builtins").attr("ascii")(object)),
                "must be text that can be encoded as UTF-8");
    }
    return {text, static_cast<std::size_t>(size)};
}

void check_depth(int depth, const std::string& name) {
    if (depth > max_depth) {
        invalid(name, "...", "must not be nested deeper than " + std::to_string(max_depth));
    }
}

// Counts the values in an object, but visits each container only once. Only repetitions are
// limited, because all other values already fit in memory.
struct SizeCheck {
    static constexpr std::size_t max_repeated = 20'000'000;

    const std::string& name;
    std::unordered_map<PyObject*, std::size_t> sizes{};
    std::size_t repeated = 0;

    // `key` is the nearest key of a dict above `object`, or null.
    std::size_t count(PyObject* object, PyObject* key, int depth) {
        const bool is_sequence = PyList_Check(object) || PyTuple_Check(object);
        if (!is_sequence && !PyDict_Check(object)) {
            return 1;
        }
        const auto place = [&] { return key != nullptr ? text_of(key, name) : name; };
        if (depth > max_depth) {
            check_depth(depth, place());
        }
        if (const auto known = sizes.find(object); known != sizes.end()) {
            if ((repeated += known->second) > max_repeated) {
                invalid(place(), "...",
                        "must not repeat more than " + std::to_string(max_repeated) +
                            " values by holding the same list or dict many times");
            }
            return known->second;
        }
        std::size_t size = 1;
        if (is_sequence) {
            for (Py_ssize_t i = 0; i < PySequence_Fast_GET_SIZE(object); ++i) {
                size += count(PySequence_Fast_GET_ITEM(object, i), key, depth + 1);
            }
        } else {
            for (const auto& [own, item] : py::reinterpret_borrow<py::dict>(object)) {
                size += count(item.ptr(), PyUnicode_Check(own.ptr()) ? own.ptr() : key, depth + 1);
            }
        }
        if (depth > 0 && Py_REFCNT(object) > 1) {
            sizes.emplace(object, size);
        }
        return size;
    }
};

Value convert(py::handle object, const std::string& name, int depth) {
    check_depth(depth, name);
    if (object.is_none()) {
        return {};
    }
    if (py::isinstance<py::bool_>(object)) {
        return object.cast<bool>();
    }
    if (py::isinstance<py::int_>(object)) {
        int overflow = 0;
        const long long number = PyLong_AsLongLongAndOverflow(object.ptr(), &overflow);
        if (overflow != 0) {
            invalid(name, py::str(object), "must fit in 64 bits");
        }
        return static_cast<std::int64_t>(number);
    }
    if (py::isinstance<py::float_>(object)) {
        return object.cast<double>();
    }
    if (py::isinstance<py::str>(object)) {
        return text_of(object, name);
    }
    if (py::isinstance<py::dict>(object)) {
        Value::Dict dict;
        for (const auto& [key, item] : py::reinterpret_borrow<py::dict>(object)) {
            const std::string text = text_of(py::str(key), name);
            dict.emplace_back(text, convert(item, text, depth + 1));
        }
        return dict;
    }
    if (py::isinstance<py::list>(object) || py::isinstance<py::tuple>(object) ||
        (PyRange_Check(object.ptr()) && py::len(object) <= longest_range) ||
        py::isinstance<py::anyset>(object)) {
        const py::object items = py::isinstance<py::anyset>(object)
                                     ? py::module_::import("builtins").attr("sorted")(object)
                                     : py::reinterpret_borrow<py::object>(object);
        Value::List list;
        for (const auto& item : items) {
            list.push_back(convert(item, name, depth + 1));
        }
        return list;
    }
    if (py::hasattr(py::type::handle_of(object), "_node_label")) {
        return convert(object.attr("_node_label")(), name, depth + 1);
    }
    if (py::hasattr(object, "tolist")) {  // NumPy scalars and arrays
        const py::object items = object.attr("tolist")();
        check_size(items, name);
        return convert(items, name, depth + 1);
    }
    if (py::hasattr(object, "total_seconds")) {
        invalid(name, py::repr(object),
                "must be a number of milliseconds; use total_seconds() * 1000");
    }
    invalid(name, py::repr(object), "must be None, a bool, a number, text, a list or a dict");
}

}  // namespace

void check_size(py::handle object, const std::string& name) {
    SizeCheck{name}.count(object.ptr(), nullptr, 0);
}

Value from_python(py::handle object, const std::string& name) {
    check_size(object, name);
    return convert(object, name, 0);
}

}  // namespace electionlab::bindings
