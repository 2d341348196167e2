#include "plain_copy.h"

#include <cmath>
#include <unordered_map>

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

class Copier {
 public:
    /// Returns a deep copy of `value`, or null if this class cannot copy it. `owners` is the
    /// expected reference count of `value`. A higher count means that `value` may occur more than
    /// once in the data.
    py::object copy(PyObject* value, int depth, Py_ssize_t owners = 1) {
        if (is_atom(value)) {
            return py::reinterpret_borrow<py::object>(value);
        }
        if (depth > max_depth) {
            // Give up, because a value that is nested this deeply may contain itself.
            return {};
        }
        // If an object occurs several times in the data, copy it only once. All its occurrences
        // then share one copy, just as they shared the original.
        const bool may_be_shared = depth > 0 && Py_REFCNT(value) > owners;
        if (may_be_shared) {
            if (const auto known = copies_.find(value); known != copies_.end()) {
                return py::reinterpret_borrow<py::object>(known->second);
            }
        }
        py::object copied = copy_container(value, depth + 1);
        if (may_be_shared && copied) {
            copies_.emplace(value, copied.ptr());
        }
        return copied;
    }

 private:
    static constexpr int max_depth = 50;

    static bool is_atom(PyObject* value) {
        if (PyLong_CheckExact(value)) {
            int overflow = 0;
            PyLong_AsLongLongAndOverflow(value, &overflow);
            return overflow == 0;
        }
        if (PyFloat_CheckExact(value)) {
            return std::isfinite(PyFloat_AS_DOUBLE(value));
        }
        return PyUnicode_CheckExact(value) || value == Py_None || PyBool_Check(value);
    }

    py::object copy_container(PyObject* value, int depth) {
        if (PyDict_CheckExact(value)) {
            return copy_dict(value, depth);
        }
        if (PyList_CheckExact(value)) {
            return copy_list(value, depth);
        }
        if (PyTuple_CheckExact(value)) {
            return copy_tuple(value, depth);
        }
        if (Py_IS_TYPE(value, &PySet_Type) || Py_IS_TYPE(value, &PyFrozenSet_Type)) {
            return copy_set(value, depth);
        }
        return is_record(value) ? copy_record(value, depth) : py::object();
    }
    static bool is_record(PyObject* value) {
        // The cache has weak keys, because the methods of a class may refer to a cluster.
        static auto* const known = new py::dict;
        auto* const type = reinterpret_cast<PyObject*>(Py_TYPE(value));
        PyObject* const found =
            PyDict_GetItemWithError(known->ptr(), py::weakref(py::handle(type)).ptr());
        if (found != nullptr) {
            return found == Py_True;
        }
        const py::object answer = py::module_::import("electionlab.model.user_protocol")
                                      .attr("is_record")(py::handle(type));
        const py::object forget = known->attr("pop");
        (*known)[py::weakref(py::handle(type), forget)] = answer;
        return answer.ptr() == Py_True;
    }
    py::object copy_record(PyObject* value, int depth) {
        const py::object fields = steal(PyObject_GenericGetDict(value, nullptr));
        const py::object own = fields ? copy_dict(fields.ptr(), depth) : fields;
        if (!own) {
            return {};
        }
        py::object copied =
            steal(PyBaseObject_Type.tp_new(Py_TYPE(value), py::tuple().ptr(), nullptr));
        const py::object all =
            copied ? steal(PyObject_GenericGetDict(copied.ptr(), nullptr)) : copied;
        return all && PyDict_Update(all.ptr(), own.ptr()) == 0 ? copied : py::object();
    }
    // Copies a set by building it from a list of its items. `copy.deepcopy` does the same, so both
    // copies iterate in the same order. (The iteration order of a set depends on how the set was
    // built.)
    py::object copy_set(PyObject* value, int depth) {
        const py::object items = steal(PySequence_List(value));
        const py::object own = items ? copy_list(items.ptr(), depth, 2) : items;
        if (!own) {
            return {};
        }
        py::object copied = steal(Py_IS_TYPE(value, &PySet_Type) ? PySet_New(own.ptr())
                                                                 : PyFrozenSet_New(own.ptr()));
        // Reject a set whose items cannot be sorted, because traces print every set in ascending
        // order.
        return PyList_Sort(own.ptr()) == 0 ? copied : py::object();
    }
    py::object copy_dict(PyObject* value, int depth) {
        py::object copied = steal(PyDict_Copy(value));
        PyObject* key = nullptr;
        PyObject* item = nullptr;
        for (Py_ssize_t at = 0; copied && PyDict_Next(value, &at, &key, &item) != 0;) {
            if (!PyUnicode_CheckExact(key) && copy(key, depth).ptr() != key) {
                return {};
            }
            if (is_atom(item)) {
                continue;
            }
            const py::object own = copy(item, depth, 2);
            if (!own || (own.ptr() != item && PyDict_SetItem(copied.ptr(), key, own.ptr()) != 0)) {
                return {};
            }
        }
        return copied;
    }
    py::object copy_list(PyObject* value, int depth, Py_ssize_t owners = 1) {
        const Py_ssize_t size = PyList_GET_SIZE(value);
        py::object copied = steal(PyList_New(size));
        for (Py_ssize_t i = 0; copied && i < size; ++i) {
            py::object own = copy(PyList_GET_ITEM(value, i), depth, owners);
            if (!own) {
                return {};
            }
            PyList_SET_ITEM(copied.ptr(), i, own.release().ptr());
        }
        return copied;
    }
    py::object copy_tuple(PyObject* value, int depth) {
        const Py_ssize_t size = PyTuple_GET_SIZE(value);
        py::object copied = steal(PyTuple_New(size));
        bool is_same = static_cast<bool>(copied);
        for (Py_ssize_t i = 0; copied && i < size; ++i) {
            py::object own = copy(PyTuple_GET_ITEM(value, i), depth);
            if (!own) {
                return {};
            }
            is_same = is_same && own.ptr() == PyTuple_GET_ITEM(value, i);
            PyTuple_SET_ITEM(copied.ptr(), i, own.release().ptr());
        }
        return is_same ? py::reinterpret_borrow<py::object>(value) : copied;
    }
    static py::object steal(PyObject* object) { return py::reinterpret_steal<py::object>(object); }

    std::unordered_map<PyObject*, PyObject*> copies_;
};

}  // namespace

py::object copy_plain(py::handle value) {
    py::object copied = Copier().copy(value.ptr(), 0);
    if (!copied) {
        PyErr_Clear();
    }
    return copied;
}

}  // namespace electionlab::bindings
