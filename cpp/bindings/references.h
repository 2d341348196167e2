// Shows Python's garbage collector the Python objects that the engine holds. Otherwise a cluster
// would never be freed if its protocol, its policy or a node's state referred to it.
//
// Forks share their protocol and their checkpoints, but the collector must see each reference
// exactly once. So one `References` object reports them all, and each fork refers to that object.
#pragma once

#include <memory>
#include <mutex>
#include <utility>

#include <pybind11/pybind11.h>

namespace electionlab::bindings {

/// A reference to a Python object, as a member of a circular list. A copy joins the same list.
/// All members are public, because `offsetof` needs states with a standard layout.
struct Tracked {
    Tracked() = default;
    Tracked(pybind11::object value, const Tracked& list) : object(std::move(value)) { join(list); }
    Tracked(const Tracked& other) : Tracked(other.object, other) {}
    Tracked& operator=(const Tracked& other) {
        if (this != &other) {
            join(other);
            object = other.object;
        }
        return *this;
    }
    ~Tracked() { join(*this); }

    /// Visits the other members of the list, as `tp_traverse` does.
    int traverse(visitproc visit, void* arg) const {
        for (const Tracked* at = next; at != this; at = at->next) {
            Py_VISIT(at->object.ptr());
        }
        return 0;
    }
    /// Releases the objects of the other members, as `tp_clear` does.
    void clear() {
        while (next != this) {
            const pybind11::object released = std::move(next->object);
            next->join(*next);
        }
    }

    // Moves to the list of `other`. If that is this object, it ends up in a list of its own.
    void join(const Tracked& other) {
#ifdef Py_GIL_DISABLED
        static std::mutex lists;
        const std::scoped_lock lock(lists);
#endif
        previous->next = next;
        next->previous = previous;
        next = previous = this;
        next = other.next;
        previous = next->previous;
        previous->next = next->previous = this;
    }

    pybind11::object object;
    mutable Tracked* next = this;
    mutable Tracked* previous = this;
};

/// A Python object that reports one list of `Tracked` references as its own. Whoever uses these
/// references must hold it.
struct References {
    pybind11::object object = pybind11::cast(Tracked());

    [[nodiscard]] const Tracked& list() const { return object.cast<const Tracked&>(); }
};

/// What the Python object of a cluster, a check or a session owns beside the engine's object.
struct PythonSide {
    /// The `References`. It is null for a cluster that never calls Python.
    pybind11::object references;
    /// Weak references to the snapshots of a cluster that may not have read its state yet.
    pybind11::list snapshots{};
};

/// A deleter is the only place for more data in pybind11's objects. It has the size of one pointer,
/// because a larger one makes pybind11 choose a slower layout.
struct DeleterWithPythonSide {
    std::unique_ptr<PythonSide> side;

    void operator()(auto* object) const { delete object; }
};
template <class T>
using Holder = std::unique_ptr<T, DeleterWithPythonSide>;

template <class T>
Holder<T> hold(std::unique_ptr<T> object, const pybind11::object& references) {
    DeleterWithPythonSide deleter{std::make_unique<PythonSide>(PythonSide{references})};
    return Holder<T>(object.release(), std::move(deleter));
}

/// Returns the holder in a bound object, or null while the object is being created.
template <class H>
H* holder_in(PyObject* self) {
    static const auto* const type =
        pybind11::detail::get_type_info(typeid(typename H::element_type));
    auto* const object = reinterpret_cast<pybind11::detail::instance*>(self);
    if (object->simple_layout) {
        void* const holder = &object->simple_value_holder[1];
        return object->simple_holder_constructed ? static_cast<H*>(holder) : nullptr;
    }
    if (object->nonsimple.values_and_holders == nullptr) {
        return nullptr;
    }
    const pybind11::detail::value_and_holder part = object->get_value_and_holder(type);
    return part.holder_constructed() ? &part.holder<H>() : nullptr;
}

/// Pass this function to `custom_type_setup` when binding a class with a `Holder`.
template <class T>
void report_references(PyHeapTypeObject* heap_type) {
    heap_type->ht_type.tp_flags |= Py_TPFLAGS_HAVE_GC;
    heap_type->ht_type.tp_traverse = [](PyObject* self, visitproc visit, void* arg) {
        Py_VISIT(Py_TYPE(self));
        if (const auto* const holder = holder_in<Holder<T>>(self)) {
            Py_VISIT(holder->get_deleter().side->references.ptr());
        }
        return 0;
    };
}

inline void bind_references(pybind11::module_& m) {
    const auto setup = [](PyHeapTypeObject* heap_type) {
        heap_type->ht_type.tp_flags |= Py_TPFLAGS_HAVE_GC;
        heap_type->ht_type.tp_traverse = [](PyObject* self, visitproc visit, void* arg) {
            Py_VISIT(Py_TYPE(self));
            const auto* const list = holder_in<std::unique_ptr<Tracked>>(self);
            return list != nullptr ? (*list)->traverse(visit, arg) : 0;
        };
        heap_type->ht_type.tp_clear = [](PyObject* self) {
            if (const auto* const list = holder_in<std::unique_ptr<Tracked>>(self)) {
                (*list)->clear();
            }
            return 0;
        };
    };
    pybind11::class_<Tracked>(m, "_References", pybind11::custom_type_setup(setup),
                              "Reports the engine's Python objects to the garbage collector.");
}

}  // namespace electionlab::bindings
