// Python bindings for simulation events. An `Event` has already happened, and a `PendingEvent` may
// happen next.
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include <pybind11/pybind11.h>
#include <pybind11/typing.h>

#include "electionlab/node/display.h"
#include "electionlab/sim/action.h"

#include "cluster_guard.h"
#include "convert.h"
#include "module.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

std::string_view message_name(const Description& d, int kind) {
    return kind < 0 ? std::string_view{}
                    : std::string_view(d.messages[static_cast<std::size_t>(kind)].name);
}

std::string_view timer_name(const Description& d, int timer) {
    return timer < 0 ? std::string_view{}
                     : std::string_view(d.timers[static_cast<std::size_t>(timer)]);
}

py::typing::Union<py::int_, py::str, py::none> label_of(NodeId node, const NodeLabels& labels) {
    return to_python(labels.label(node));
}

std::string ms_text(Instant t) { return format_number("%.3f", t.to_ms()); }

// Whether two events are equal in every field that Python can read.
bool same(const BoundEvent& a, const BoundEvent& b) {
    const Event &x = a.event, &y = b.event;
    return x.step == y.step && x.at == y.at && x.kind == y.kind && x.detail == y.detail &&
           x.node == y.node && x.peer == y.peer && x.message == y.message && x.view == y.view &&
           a.labels == b.labels &&
           message_name(*a.description, x.message_kind) ==
               message_name(*b.description, y.message_kind) &&
           timer_name(*a.description, x.timer) == timer_name(*b.description, y.timer);
}

std::uint64_t hash_of_event(const BoundEvent& e) {
    std::uint64_t hash = hash_of(e.event.view);
    for (const std::int64_t word :
         {e.event.step, e.event.at.ns, static_cast<std::int64_t>(e.event.kind), e.event.message,
          std::int64_t{e.event.detail}, std::int64_t{e.event.node}, std::int64_t{e.event.peer}}) {
        hash_word(hash, static_cast<std::uint64_t>(word));
    }
    return hash;
}

// The engine stores a message's receiver as `node`. Its `peer` is the sender, or a timer's peer.
template <class Bound>
auto sender_of(const Bound& e) {
    return label_of(e.event.message_kind >= 0 ? e.event.peer : no_node, e.labels);
}
template <class Bound>
auto receiver_of(const Bound& e) {
    return label_of(e.event.message_kind >= 0 ? e.event.node : no_node, e.labels);
}
template <class Bound>
auto about_of(const Bound& e) {
    return label_of(e.event.timer >= 0 ? e.event.peer : no_node, e.labels);
}

// The part of a repr that names an event's message or timer, and its nodes.
template <class Bound>
std::string subject_repr(const Bound& e) {
    const auto node = [&](const std::string& name, NodeId id) {
        return id == no_node ? "" : ", " + name + "=" + show(e.labels.label(id));
    };
    if (e.event.message_kind >= 0) {
        return ", message_kind=" + show(message_name(*e.description, e.event.message_kind)) +
               node("sender", e.event.peer) + node("receiver", e.event.node);
    }
    if (e.event.timer >= 0) {
        return node("node", e.event.node) +
               ", timer=" + show(timer_name(*e.description, e.event.timer)) +
               node("about", e.event.peer);
    }
    return node("node", e.event.node);
}

// The first sentence that a trace has for an event, but without the contents of its message.
std::string event_sentence(const BoundEvent& e) {
    TraceRow row;
    row.kind = e.event.kind;
    row.detail = e.event.detail;
    row.node = e.event.node;
    row.peer = e.event.peer;
    row.message = e.event.message;
    row.message_kind = e.event.message_kind;
    row.timer = e.event.timer;
    return Trace(e.description, e.labels).sentence(row);
}

std::string event_repr(const BoundEvent& e) {
    std::string text = "Event(step=" + std::to_string(e.event.step) +
                       ", at_ms=" + ms_text(e.event.at) + ", kind='" +
                       std::string(enum_name(e.event.kind)) + "'" + subject_repr(e);
    if (e.event.kind == RowKind::action) {
        text +=
            ", action='" + std::string(enum_name(static_cast<ActionKind>(e.event.detail))) + "'";
    }
    if (e.event.node != no_node) {
        text += ", role='" + std::string(enum_name(e.event.view.role)) + "'";
    }
    return text + ")";
}

struct BoundPending {
    PendingEvent event;
    const Description* description;
    NodeLabels labels;
    py::object cluster = py::none();  // as in `BoundEvent`
    std::int64_t rewinds = 0;
    py::object unpickled_fields{};  // a ballot would not survive the conversion to a `Value`

    [[nodiscard]] py::object fields() const {
        return unpickled_fields ? unpickled_fields : to_python(event.fields);
    }
};

bool same_pending(const BoundPending& a, const BoundPending& b) {
    const PendingEvent &x = a.event, &y = b.event;
    return x.kind == y.kind && x.at == y.at && x.node == y.node && x.peer == y.peer &&
           x.message == y.message && x.copy == y.copy && x.sent == y.sent &&
           a.fields().equal(b.fields()) && a.labels == b.labels &&
           message_name(*a.description, x.message_kind) ==
               message_name(*b.description, y.message_kind) &&
           timer_name(*a.description, x.timer) == timer_name(*b.description, y.timer);
}

std::uint64_t hash_of_pending(const BoundPending& e) {
    std::uint64_t hash = golden_gamma;
    for (const std::int64_t word :
         {static_cast<std::int64_t>(e.event.kind), e.event.at.ns, std::int64_t{e.event.node},
          std::int64_t{e.event.peer}, e.event.message}) {
        hash_word(hash, static_cast<std::uint64_t>(word));
    }
    return hash;
}

// --- pickling ---

// Returns references to the fields that a pickle stores as integers.
auto numbers_of(Event& e) {
    return std::tie(e.step, e.at.ns, e.kind, e.detail, e.node, e.peer, e.message, e.view.role,
                    e.view.leader, e.view.epoch);
}
auto numbers_of(PendingEvent& e) {
    return std::tie(e.kind, e.at.ns, e.waits, e.node, e.peer, e.message, e.copy, e.sent.ns);
}

template <class Bound>
py::tuple reduce(Bound e, const py::object& fields) {
    py::list numbers;
    std::apply([&](auto... each) { (numbers.append(static_cast<std::int64_t>(each)), ...); },
               numbers_of(e.event));
    return py::make_tuple(
        py::module_::import("electionlab._core").attr("_restore_event"),
        py::make_tuple(std::same_as<Bound, BoundPending>, numbers,
                       std::string(message_name(*e.description, e.event.message_kind)),
                       std::string(timer_name(*e.description, e.event.timer)), fields,
                       e.description->about.epoch_word, e.description->about.ballot_base,
                       to_python(e.labels.all())));
}

// Rebuilds a pickled event. An event looks up the names of its message and timer in its protocol's
// `Description`, but that protocol may not be loaded in this process. The event therefore gets a
// minimal `Description` that holds only those two names and the form of an epoch.
py::object restore_event(bool is_pending, const py::list& numbers, const std::string& message,
                         const std::string& timer, const py::object& fields,
                         const std::string& epoch_word, Epoch ballot_base,
                         const py::object& all_labels) {
    const NodeLabels labels = NodeLabels::from_all(from_python(all_labels, "labels"));
    static std::map<std::tuple<std::string, std::string, std::string, Epoch>, Description>
        descriptions;
    auto& [key, names] = *descriptions.try_emplace({message, timer, epoch_word, ballot_base}).first;
    if (names.timers.empty()) {
        names.about.epoch_word = std::get<2>(key);
        names.about.ballot_base = ballot_base;
        names.messages.push_back({message, {}});
        names.timers.push_back(timer);
    }
    std::size_t next = 0;
    const auto read = [&]<class Number>(Number& number) {
        number = static_cast<Number>(py::cast<std::int64_t>(numbers[next++]));
    };
    const auto filled = [&](auto event) {
        std::apply([&](auto&... each) { (read(each), ...); }, numbers_of(event));
        event.message_kind = message.empty() ? -1 : 0;
        event.timer = timer.empty() ? -1 : 0;
        return event;
    };
    if (!is_pending) {
        return py::cast(BoundEvent{filled(Event{}), &names, labels});
    }
    return py::cast(BoundPending{filled(PendingEvent{}), &names, labels, py::none(), 0, fields});
}

}  // namespace

py::object pending_list(const Cluster& cluster);

static void bind_past_event(py::module_& m) {
    using B = BoundEvent;
    py::class_<B>(m, "Event", py::custom_type_setup(forbid_construction),
                  "One step of a cluster: what happened, where, and the node's view after it. "
                  "``print`` tells it in words, with what the node did.")
        .def_property_readonly(
            "step", [](const B& e) { return e.event.step; }, "The event's number, counted from 1.")
        .def_property_readonly(
            "at_ms", [](const B& e) { return e.event.at.to_ms(); },
            "Simulated time in milliseconds since the start.")
        .def_property_readonly(
            "kind", [](const B& e) { return enum_name(e.event.kind); },
            "'start', 'deliver', 'drop', 'timer', 'wait', 'lapse' or 'action'.")
        .def_property_readonly(
            "node", [](const B& e) { return label_of(e.event.node, e.labels); },
            "The node where it happened (for a message, the receiver), or None for the whole "
            "cluster.")
        .def_property_readonly("sender", &sender_of<B>,
                               "The sender of the message, or None if there is no message.")
        .def_property_readonly("receiver", &receiver_of<B>,
                               "The receiver of the message, or None if there is no message.")
        .def_property_readonly("about", &about_of<B>,
                               "The peer that the timer is for, or None if it is for no peer.")
        .def_property_readonly(
            "message", [](const B& e) { return e.event.message; },
            "The number of the message; -1 when there is none.")
        .def_property_readonly(
            "message_kind",
            [](const B& e) { return message_name(*e.description, e.event.message_kind); },
            "The kind of message, such as 'RequestVote'; empty if there is no message.")
        .def_property_readonly(
            "timer", [](const B& e) { return timer_name(*e.description, e.event.timer); },
            "The name of the timer that expired; empty otherwise.")
        .def_property_readonly(
            "reason",
            [](const B& e) {
                return e.event.kind == RowKind::drop
                           ? enum_name(static_cast<DropReason>(e.event.detail))
                           : std::string_view{};
            },
            "Why a message was lost: 'loss', 'cut', 'receiver_down', "
            "'sender_crashed' or 'by_hand'; empty otherwise.")
        .def_property_readonly(
            "action",
            [](const B& e) {
                return e.event.kind == RowKind::action
                           ? enum_name(static_cast<ActionKind>(e.event.detail))
                           : std::string_view{};
            },
            "The action that was applied, such as 'crash'; empty otherwise.")
        .def_property_readonly(
            "role", [](const B& e) { return enum_name(e.event.view.role); },
            "The node's role after the step.")
        .def_property_readonly(
            "leader", [](const B& e) { return label_of(e.event.view.leader, e.labels); },
            "The leader that the node follows after the step, or None if it has none.")
        .def_property_readonly(
            "epoch", [](const B& e) { return e.event.view.epoch; },
            "The node's epoch after the step. The protocol's own word works too, such as `term`.")
        .def_property_readonly(
            "_epoch_word", [](const B& e) { return e.description->about.epoch_word; },
            "The protocol's word for an epoch.")
        .def_property_readonly(
            "_own_epoch",
            [](const B& e) {
                return to_python(own_epoch(e.description->about, e.event.view.epoch), e.labels);
            },
            "The epoch in the protocol's own form: a number, a Ballot or None.")
        .def_readonly("_cluster", &B::cluster, "A weak reference to the cluster, or None.")
        .def_readonly("_rewinds", &B::rewinds, "How often the cluster had gone back before.")
        .def_property_readonly("_sentence", &event_sentence, "What happened, in words.")
        .def(
            "__eq__", [](const B& a, const B& b) { return same(a, b); }, py::is_operator())
        .def("__hash__", [](const B& e) { return static_cast<py::ssize_t>(hash_of_event(e) >> 1); })
        .def("__reduce__", [](const B& e) { return reduce(e, py::none()); })
        .def("__repr__", &event_repr);
}

void bind_events(py::module_& m) {
    bind_past_event(m);
    m.def("_restore_event", &restore_event, "Rebuilds a pickled Event or PendingEvent.");
    using Q = BoundPending;
    py::class_<Q>(m, "PendingEvent", py::custom_type_setup(forbid_construction),
                  "An event that may happen next: a message in flight, an armed timer, a "
                  "scheduled action, a node about to start, or a queued input.")
        .def_property_readonly(
            "kind", [](const Q& e) { return enum_name(e.event.kind); },
            "'message', 'timer', 'action', 'start' or 'waiting'.")
        .def_property_readonly(
            "waits", [](const Q& e) { return enum_name(e.event.waits); },
            "Why an event of kind 'waiting' is queued: 'paused' (its node is paused), 'writing' "
            "(it is next after a disk write), 'busy' (the node has other inputs to handle first), "
            "'handled' (a slow node is processing it) or 'sender_paused' (it has not left the "
            "sender). Empty for other kinds.")
        .def_property_readonly(
            "at_ms",
            [](const Q& e) -> py::object {
                return e.event.at == Instant::never() ? py::object(py::none())
                                                      : py::float_(e.event.at.to_ms());
            },
            "When it is due if nothing interferes, in ms since the start. For a queued input this "
            "is the earliest possible time, or None during a pause.")
        .def_property_readonly(
            "node", [](const Q& e) { return label_of(e.event.node, e.labels); },
            "The receiver of the message, or the timer's node.")
        .def_property_readonly("sender", &sender_of<Q>,
                               "The sender of the message, or None if there is no message.")
        .def_property_readonly("receiver", &receiver_of<Q>,
                               "The receiver of the message, or None if there is no message.")
        .def_property_readonly("about", &about_of<Q>,
                               "The peer that the timer is for, or None if it is for no peer.")
        .def_property_readonly(
            "message", [](const Q& e) { return e.event.message; },
            "The message's number, for deliver, drop, duplicate and delay; -1 otherwise.")
        .def_property_readonly(
            "copy", [](const Q& e) { return std::int64_t{e.event.copy}; },
            "Distinguishes the copies of a message, which all have the same number.")
        .def_property_readonly(
            "message_kind",
            [](const Q& e) { return message_name(*e.description, e.event.message_kind); },
            "The kind of message, such as 'RequestVote'; empty for other events.")
        .def_property_readonly(
            "timer", [](const Q& e) { return timer_name(*e.description, e.event.timer); },
            "The timer's name; empty for other events.")
        .def_property_readonly(
            "sent_ms",
            [](const Q& e) -> py::object {
                return e.event.message < 0 ? py::object(py::none())
                                           : py::float_(e.event.sent.to_ms());
            },
            "When the message left (or will leave), in ms; None for other events.")
        .def_property_readonly(
            "fields", [](const Q& e) { return e.fields(); },
            "The message's fields, or the scheduled action, as a dictionary.")
        .def_readonly("_cluster", &Q::cluster, "A weak reference to the cluster, or None.")
        .def_readonly("_rewinds", &Q::rewinds, "How often the cluster had gone back before.")
        .def(
            "__eq__", [](const Q& a, const Q& b) { return same_pending(a, b); }, py::is_operator())
        .def("__hash__",
             [](const Q& e) { return static_cast<py::ssize_t>(hash_of_pending(e) >> 1); })
        .def("__reduce__", [](const Q& e) { return reduce(e, e.fields()); })
        .def("__repr__", [](const Q& e) {
            std::string text =
                "PendingEvent(kind='" + std::string(enum_name(e.event.kind)) +
                "', at_ms=" + (e.event.at == Instant::never() ? "None" : ms_text(e.event.at)) +
                subject_repr(e);
            if (e.event.waits != WaitReason::none) {
                text += ", waits='" + std::string(enum_name(e.event.waits)) + "'";
            }
            if (py::bool_(e.fields())) {
                text += ", fields=" + std::string(py::repr(e.fields()));
            }
            return text + ")";
        });
}

py::object pending_list(const Cluster& cluster) {
    const py::weakref owner(python_object(cluster));
    py::list list;
    for (const PendingEvent& event : cluster.pending()) {
        PendingEvent shown = event;
        shown.fields = cluster.labels().labelled(event.fields);
        list.append(py::cast(BoundPending{std::move(shown), &cluster.description(),
                                          cluster.labels(), owner, cluster.rewinds()}));
    }
    return list;
}

}  // namespace electionlab::bindings
