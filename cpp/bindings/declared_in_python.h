// The part of a protocol that an `electionlab.UserProtocol` declares: its names, its quorums and
// its messages. A subclass adds the nodes' states and the handlers.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include "electionlab/node/any_protocol.h"

#include "convert.h"
#include "python_protocol.h"

namespace electionlab::bindings {

// The options of a protocol that is written in Python. Such a protocol keeps its options as
// attributes of its Python object, so this struct holds that object.
struct PythonOptions {
    std::shared_ptr<const AnyProtocol> keeps_alive;
    Tracked protocol;
};
inline const pybind11::object& object_of(const void* options) {
    return static_cast<const PythonOptions*>(options)->protocol.object;
}
inline const pybind11::object& object_of(const ContextBase& context) {
    return static_cast<const Context<PythonOptions>&>(context).options.protocol.object;
}

// A `Note` only points to its text, so this buffer owns the texts that are made at run time.
class PythonEffects final : public EffectBuffer {
 public:
    PythonEffects() : EffectBuffer(value_type<PythonMessage>()) {}

    void send(NodeId to, const PythonMessage& message) {
        ::new (next_message()) PythonMessage(message);
        sent(to, static_cast<std::uint32_t>(message.kind));
    }
    void note_text(const std::string& text) {
        if (notes().empty()) {
            texts_.clear();
        }
        note(Note::unchecked(texts_.emplace_back(free_text_format(text)).c_str()));
    }

 private:
    std::deque<std::string> texts_;
};

class DeclaredInPython : public AnyProtocol, public std::enable_shared_from_this<DeclaredInPython> {
 public:
    DeclaredInPython(const Tracked& protocol, const ValueType& disk, const ValueType& memory,
                     std::size_t memory_at);

    const Description& describe() const override { return *description_; }
    std::vector<ActorKind> actors(const void*, NodeId) const override { return actors_; }
    EL_SMALL Topology topology(const void*, NodeId) const override {
        const pybind11::tuple ids = protocol_.attr("_topology")();
        return {ids[0].cast<decltype(Topology::order)>(), ids[1].cast<decltype(Topology::edges)>(),
                ids[2].cast<bool>()};
    }
    EL_SMALL Facts facts(const void* options, NodeId) const override {
        const pybind11::tuple own = object_of(options).attr("_facts")();
        const auto time = [&](std::size_t i) {
            return duration_from_ms(own[i].cast<double>(), "");
        };
        return {.usual_leader = static_cast<UsualLeader>(own[0].cast<int>()),
                .heartbeat_interval = time(1),
                .time_scale = time(2),
                .detection_timer = own[3].cast<std::string>(),
                .resign_command = own[4].cast<std::string>(),
                .success = own[5].cast<bool>() ? Success::value : Success::leader,
                .members_talk = object_of(options).attr("members_talk").cast<bool>()};
    }

    std::shared_ptr<const void> read_options(const Value& given, NodeId) const override {
        const pybind11::object own =
            given.keys().empty() ? protocol_ : protocol_.attr("_for_node")(to_python(given));
        return std::make_shared<const PythonOptions>(
            PythonOptions{shared_from_this(), {own, tracked_}});
    }
    Value options_to_value(const void*) const override { return Value::Dict{}; }
    std::vector<std::string> option_warnings(const void*) const override { return {}; }
    WriteRules write_rules(const void*) const override { return {}; }
    Duration longest_option(const void*) const override { return {}; }

    Voting voting(const void* options) const override {
        const pybind11::tuple answer = object_of(options).attr("_voting")();
        return {answer[0].cast<bool>()         ? QuorumKind::custom
                : description_->about.majority ? QuorumKind::majority
                                               : QuorumKind::none,
                answer[1].cast<std::vector<NodeId>>()};
    }
    bool has_quorum(const void* options, const NodeGroup& nodes) const override {
        pybind11::list ids;
        nodes.for_each([&](NodeId node) { ids.append(node); });
        return object_of(options).attr("_has_quorum")(ids).cast<bool>();
    }

    ContextBase& make_context(void* at, const void* own, const ContextBase& base) const override {
        return *::new (at) Context<PythonOptions>(*static_cast<const PythonOptions*>(own), base);
    }
    std::unique_ptr<EffectBuffer> make_effects() const override {
        return std::make_unique<PythonEffects>();
    }
    void make_message(void* message, std::size_t kind, const Value& fields) const override {
        *static_cast<PythonMessage*>(message) = {static_cast<std::int32_t>(kind),
                                                 Object(to_python(fields), tracked_)};
    }
    std::uint64_t broken_invariants(const void*, const View&, const void*,
                                    const View&) const override {
        return 0;
    }
    void encode(const void* message, std::vector<std::int64_t>& words) const override {
        encode_any(static_cast<const PythonMessage*>(message)->to_value(), words);
    }

    void find_instants(Part, void*, std::vector<Instant*>&) const override {}
    void find_epochs(Part, void*, std::vector<Epoch>&) const override {}
    void rename(Part, void*, std::span<const NodeId>) const override {}
    bool is_symmetric(const void*) const override { return false; }
    bool is_stale(const void*, const ContextBase&, const void*) const override { return false; }
    std::int64_t draw_range(const void*, NodeId) const override { return 0; }

 protected:
    Tracked tracked_;
    const pybind11::object& protocol_ = tracked_.object;

 private:
    const Description* description_;
    std::vector<ActorKind> actors_;
};

}  // namespace electionlab::bindings
