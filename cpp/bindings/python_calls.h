// Calls and lookups for code that runs in every event. pybind11's own build a tuple or a string
// each time.
#pragma once

#include <iterator>
#include <string_view>

#include <pybind11/pybind11.h>

namespace electionlab::bindings {

/// Takes over the result of a function of Python's C API, and throws if it has failed.
inline pybind11::object owned(PyObject* result) {
    if (result == nullptr) {
        throw pybind11::error_already_set();
    }
    return pybind11::reinterpret_steal<pybind11::object>(result);
}

/// Returns a string that Python can compare by its address.
inline pybind11::str interned(const char* text) { return owned(PyUnicode_InternFromString(text)); }

template <class... Arguments>
pybind11::object call(pybind11::handle object, pybind11::handle method,
                      const Arguments&... arguments) {
    PyObject* const all[] = {object.ptr(), arguments.ptr()...};
    return owned(PyObject_VectorcallMethod(method.ptr(), all, std::size(all), nullptr));
}

template <class... Arguments>
pybind11::object call_function(pybind11::handle function, const Arguments&... arguments) {
    PyObject* const all[] = {nullptr, arguments.ptr()...};
    return owned(PyObject_Vectorcall(
        function.ptr(), all + 1, sizeof...(arguments) | PY_VECTORCALL_ARGUMENTS_OFFSET, nullptr));
}

inline pybind11::object attribute(pybind11::handle object, pybind11::handle name) {
    return owned(PyObject_GetAttr(object.ptr(), name.ptr()));
}

/// Returns the text of a string, which must outlive the result, or "" for any other object.
inline std::string_view text_in(pybind11::handle object) {
    Py_ssize_t size = 0;
    const char* text = PyUnicode_AsUTF8AndSize(object.ptr(), &size);
    if (text == nullptr) {
        PyErr_Clear();
        return {};
    }
    return {text, static_cast<std::size_t>(size)};
}

/// Returns the item of a dict, or a null handle if there is none. The key must be hashable.
inline pybind11::handle item(pybind11::handle dict, pybind11::handle key) {
    return PyDict_GetItemWithError(dict.ptr(), key.ptr());
}

}  // namespace electionlab::bindings
