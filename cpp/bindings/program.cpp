#include "program.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string_view>

#include "electionlab/core/distribution.h"
#include "electionlab/core/errors.h"
#include "electionlab/core/fields.h"
#include "electionlab/sim/trace.h"

#include "declared_in_python.h"

namespace py = pybind11;

namespace electionlab::bindings {
namespace {

// The interval of the ticks for a program that asks for neither ticks nor a wake-up.
constexpr double default_tick_ms = 10;
// Time must pass between two timers, even if a program keeps asking for a wake-up in the past.
constexpr double shortest_sleep_ms = 1;

double to_microseconds(double ms) { return std::floor(ms * 1000 + 0.5) / 1000; }

// A step of a process. A process cannot be copied, so the steps since its start stand for its
// state.
struct StepOfProcess {
    py::object object;

    [[nodiscard]] py::object or_none() const { return object ? object : py::none(); }
    [[nodiscard]] std::uint64_t hash() const {
        return object ? static_cast<std::uint64_t>(object.attr("key").cast<std::int64_t>()) : 0;
    }
    friend bool operator==(const StepOfProcess& a, const StepOfProcess& b) {
        return a.object.is(b.object);
    }
};

// The disk is the step that has last stored something.
struct ProgramDisk : StepOfProcess {
    [[nodiscard]] Value to_value() const {
        return Value::Dict{{"content", object ? object.attr("stored")().cast<std::string>() : ""}};
    }
};

struct ProgramMemory {
    StepOfProcess step;
    Role role = Role::follower;
    NodeId leader = no_node;
    Epoch term = 0;
    std::int64_t last_applied = 0;
    std::optional<std::int64_t> last_log_index, commit_index;
    double clock_ms = 0;  // the program's own time
    double ahead_ms = 0;  // how far that is ahead of the node's clock
    std::optional<double> wake_ms, tick_ms;

    [[nodiscard]] Value to_value() const {
        if (!step.object) {
            return {};
        }
        const auto or_null = [](std::optional<double> ms) { return ms ? Value(*ms) : Value(); };
        Value::Dict fields{{"role", enum_name(role)},
                           {"term", term},
                           {"leader", leader == no_node ? Value() : Value(leader)},
                           {"last_applied", last_applied},
                           {"clock_ms", clock_ms},
                           {"ahead_ms", ahead_ms},
                           {"wake_ms", or_null(wake_ms)},
                           {"tick_ms", or_null(tick_ms)}};
        if (last_log_index) {
            fields.emplace_back("last_log_index", *last_log_index);
        }
        if (commit_index) {
            fields.emplace_back("commit_index", *commit_index);
        }
        return fields;
    }
    [[nodiscard]] std::uint64_t hash() const {
        std::uint64_t hash = step.hash();
        hash_into(hash, clock_ms);
        hash_into(hash, ahead_ms);
        return hash;
    }
    friend bool operator==(const ProgramMemory&, const ProgramMemory&) = default;
};

struct ProgramState {
    ProgramDisk disk;
    ProgramMemory memory;
};

// What all nodes of a program share.
struct SharedByNodes {
    Tracked replicas;
    StepRecord& record;
    const Description& description;
    py::tuple kinds;  // of messages; the last stands for all others
};

// Handles one event at a node. It changes the node's state only if no request has failed.
class ProgramNode {
 public:
    ProgramNode(const SharedByNodes& shared, void* state, const ContextBase& context,
                EffectBuffer& effects)
        : shared_(shared),
          state_(*static_cast<ProgramState*>(state)),
          disk_(state_.disk),
          m_(state_.memory),
          context_(context),
          effects_(static_cast<PythonEffects&>(effects)) {}

    View start(const py::object& program) {
        m_ = {};
        m_.clock_ms = to_microseconds(node_ms());
        ask(program.attr("_start_request")(context_.self, m_.clock_ms, context_.random.word(0),
                                           disk_.or_none()));
        return finish(true);
    }

    View receive(NodeId from, const PythonMessage& message) {
        py::dict body;
        body[names_.kind] = shared_.kinds[static_cast<std::size_t>(message.kind)];
        PyDict_Update(body.ptr(), message.fields.get().ptr());
        py::dict input = request(names_.message);
        input[names_.from] = from;
        input[names_.message] = body;
        return take(input);
    }

    View propose(std::int64_t value) {
        py::dict input = request(names_.propose);
        input[names_.value] = value;
        return take(input);
    }

    // Lets time pass for this node alone, until it sends something.
    View wait(double ms) {
        const double end_ms = to_microseconds(now_ms() + ms);
        bool sends = false;
        while (!sends && m_.wake_ms && *m_.wake_ms <= end_ms) {
            sends = wake();
        }
        if (!sends && !m_.tick_ms) {
            m_.clock_ms = end_ms;
        }
        m_.ahead_ms = m_.clock_ms - node_ms();
        return finish(true);
    }

    // After a late timer, ticks follow until the program sends something.
    View time_out() {
        const double due_ms = node_ms() + m_.ahead_ms;
        now_ms();
        while (m_.wake_ms && !wake() && m_.tick_ms && m_.wake_ms <= due_ms) {
        }
        // An early timer moves the program's clock ahead, and missed ticks are not made up for.
        if (m_.clock_ms > due_ms || due_ms - m_.clock_ms > m_.tick_ms.value_or(1)) {
            m_.ahead_ms = m_.clock_ms - node_ms();
        }
        return finish(true);
    }

 private:
    [[nodiscard]] double node_ms() const { return context_.clock.to_ms(); }
    // Advances the program's clock to the node's, unless it moves only in ticks.
    double now_ms() {
        if (!m_.tick_ms) {
            m_.clock_ms = std::max(m_.clock_ms, to_microseconds(node_ms() + m_.ahead_ms));
        }
        return m_.clock_ms;
    }
    py::dict request(const py::str& op) {
        py::dict made;
        made[names_.op] = op;
        made[names_.now_ms] = op.is(names_.timer) ? m_.clock_ms : now_ms();
        return made;
    }

    View take(const py::dict& input) {
        const std::optional<double> wake_ms = m_.wake_ms;
        ask(input);
        return finish(m_.wake_ms != wake_ms);
    }
    bool wake() {
        m_.clock_ms = std::max(m_.clock_ms, *m_.wake_ms);
        m_.wake_ms.reset();
        if (m_.tick_ms) {
            m_.wake_ms = to_microseconds(m_.clock_ms + *m_.tick_ms);
        }
        return ask(request(names_.timer));
    }
    View finish(bool sets_timer) {
        if (sets_timer && m_.wake_ms) {
            // Some programs write a huge time for "never".
            const double ms =
                std::clamp(*m_.wake_ms - m_.ahead_ms - node_ms(), 0.0, longest_duration.to_ms());
            effects_.set_timer(0, no_node, TimerSpec::fixed(duration_from_ms(ms, "timer")));
        } else if (sets_timer) {
            effects_.cancel_timer(0, no_node);
        }
        state_ = {disk_, m_};
        return {m_.role, m_.leader, m_.term};
    }

    // Gets the answer to a request, does what it says, and returns whether it sends anything.
    bool ask(const py::object& input) {
        const py::object before = m_.step.or_none();
        if (m_.step.object && py::bool_(attribute(before, names_.crash))) {
            return false;
        }
        const py::object step =
            shared_.record.step(shared_.replicas.object, context_.self, before, input);
        m_.step.object = step;
        if (const py::str crash = attribute(step, names_.crash); py::len(crash) > 0) {
            m_.role = Role::follower;
            m_.leader = no_node;
            m_.wake_ms.reset();
            const std::string text = crash;
            effects_.note_text(text.substr(0, text.find('\n')));
            return false;
        }
        const py::object answer = attribute(step, names_.answer);
        read_time(answer, before.is_none());
        read_view(answer, input);
        if (item(answer, names_.store)) {
            disk_.object = step;
            effects_.persist();
        }
        if (const py::handle applied = item(answer, names_.apply)) {
            for (const py::handle entry : py::reinterpret_borrow<py::list>(applied)) {
                apply(entry);
            }
        }
        const py::handle sends = item(answer, names_.send);
        if (sends) {
            for (const py::handle sent : py::reinterpret_borrow<py::list>(sends)) {
                send(sent);
            }
        }
        return sends && py::len(sends) > 0;
    }

    void read_time(py::handle answer, bool starts) {
        const py::handle wake = item(answer, names_.wake_ms);
        if (starts && (!wake || item(answer, names_.tick_ms))) {
            const py::handle tick = item(answer, names_.tick_ms);
            m_.tick_ms = tick ? tick.cast<double>() : default_tick_ms;
            m_.wake_ms = to_microseconds(m_.clock_ms + *m_.tick_ms);
        } else if (wake && !m_.tick_ms) {
            const auto ms = wake.cast<std::optional<double>>();
            const bool is_past = ms && *ms <= m_.clock_ms && ms != m_.wake_ms;
            m_.wake_ms = is_past ? m_.clock_ms + shortest_sleep_ms : ms;
        }
    }

    void read_view(py::handle answer, py::handle input) {
        const std::string_view name = text_in(item(answer, names_.role));
        const Role role = name == "follower"    ? Role::follower
                          : name == "candidate" ? Role::candidate
                                                : Role::leader;
        const py::handle term = item(answer, names_.term), leader = item(answer, names_.leader);
        if (role != Role::follower) {
            m_.leader = role == Role::leader ? context_.self : no_node;
        } else if (leader) {
            m_.leader = leader.is_none() ? no_node : leader.cast<NodeId>();
        } else if (is_from_leader(item(input, names_.message), term)) {
            m_.leader = item(input, names_.from).cast<NodeId>();
        } else if (m_.role != role || m_.term != term.cast<Epoch>()) {
            m_.leader = no_node;
        }
        m_.role = role;
        m_.term = term.cast<Epoch>();
        if (const py::handle index = item(answer, names_.last_log_index)) {
            m_.last_log_index = index.cast<std::int64_t>();
        }
        if (const py::handle index = item(answer, names_.commit_index)) {
            m_.commit_index = index.cast<std::int64_t>();
        }
    }
    [[nodiscard]] bool is_from_leader(py::handle message, py::handle term) const {
        const py::handle own = message ? item(message, names_.term) : py::handle();
        if (!own || !own.equal(term)) {
            return false;
        }
        const std::string_view kind = text_in(item(message, names_.kind));
        return kind == "AppendEntries" || kind == "Heartbeat" || kind == "InstallSnapshot";
    }

    void apply(py::handle entry) {
        m_.last_applied = item(entry, names_.index).cast<std::int64_t>();
        const std::string value = py::str("{!r:.40}").format(item(entry, names_.value));
        effects_.note_text("applies " + value + " at index " + std::to_string(m_.last_applied));
    }

    // The engine names the kind of a message, so only an unknown kind stays among its fields.
    void send(py::handle sent) {
        const py::object fields = owned(PyDict_Copy(item(sent, names_.message).ptr()));
        const std::string_view name = text_in(item(fields, names_.kind));
        const auto& kinds = shared_.description.messages;
        std::size_t kind = 0;
        while (kind + 1 < kinds.size() && kinds[kind].name != name) {
            ++kind;
        }
        if (kinds[kind].name == name) {
            PyDict_DelItem(fields.ptr(), names_.kind.ptr());
        }
        effects_.send(
            item(sent, names_.to).cast<NodeId>(),
            PythonMessage{static_cast<std::int32_t>(kind), Object(fields, shared_.replicas)});
    }

    const ProgramNames& names_ = program_names();
    const SharedByNodes& shared_;
    ProgramState& state_;
    ProgramDisk disk_;
    ProgramMemory m_;
    const ContextBase& context_;
    PythonEffects& effects_;
};

class ProgramProtocol final : public DeclaredInPython {
 public:
    explicit ProgramProtocol(const Tracked& program)
        : DeclaredInPython(program, value_type<ProgramDisk>(), value_type<ProgramMemory>(),
                           offsetof(ProgramState, memory)),
          shared_{{protocol_.attr("_replicas"), program},
                  protocol_.attr("_replicas").cast<StepRecord&>(),
                  describe(),
                  protocol_.attr("messages")},
          history_class_(py::module_::import("electionlab.tools.test_raft.steps").attr("History")) {
    }

    void initial_disk(void* disk, const void* options, NodeId node, NodeId) const override {
        empty_disk(disk, options, node);
    }
    void empty_disk(void* disk, const void*, NodeId) const override {
        *static_cast<ProgramDisk*>(disk) = {};
    }
    View on_start(void* state, const ContextBase& context, EffectBuffer& effects) const override {
        return ProgramNode(shared_, state, context, effects).start(protocol_);
    }
    View on_restart(void* state, const ContextBase& context, EffectBuffer& effects) const override {
        return on_start(state, context, effects);
    }
    View on_message(void* state, const ContextBase& context, NodeId from, const void* message,
                    EffectBuffer& effects) const override {
        return ProgramNode(shared_, state, context, effects)
            .receive(from, *static_cast<const PythonMessage*>(message));
    }
    View on_timer(void* state, const ContextBase& context, std::uint32_t, NodeId,
                  EffectBuffer& effects) const override {
        return ProgramNode(shared_, state, context, effects).time_out();
    }
    View on_command(void* state, const ContextBase& context, const std::string& name,
                    const Value& fields, EffectBuffer& effects) const override {
        ProgramNode node(shared_, state, context, effects);
        if (name == "Wait") {
            return node.wait(duration_from_ms(fields["ms"], "ms").to_ms());
        }
        const auto* const value = fields["value"].get_if<std::int64_t>();
        if (value == nullptr || *value < 1) {
            invalid("value", show(fields["value"]), "must be a whole number of at least 1");
        }
        return node.propose(*value);
    }
    View view(const void* state, const ContextBase&) const override {
        const ProgramMemory& m = memory_of(state);
        return {m.role, m.leader, m.term};
    }
    // The state is in the process, where it cannot be set.
    bool set_field(void*, const ContextBase&, std::string_view, const Value&) const override {
        return false;
    }
    // The only random number is the seed of the process.
    std::uint64_t draws_made(const void* state) const override {
        return memory_of(state).step.object ? 1 : 0;
    }

    // Adds the node's new steps to the history of the run, and has them judged.
    void update_history(HistoryVariable& variable, NodeId node, const AllStates& states,
                        std::span<const View>) const override {
        const ProgramNames& names = program_names();
        py::object history = python_history(variable.get());
        const py::handle latest = history.is_none()
                                      ? py::handle()
                                      : item(attribute(history, names.latest), py::int_(node));
        std::vector<py::object> steps;
        for (py::object step = memory_of(states.of(node)).step.or_none();
             !step.is_none() && !step.is(latest); step = attribute(step, names.before)) {
            steps.push_back(step);
        }
        for (; !steps.empty(); steps.pop_back()) {
            history = call_function(history_class_, history, steps.back());
            if (py::bool_(attribute(protocol_, names.judges_at_once))) {
                call(protocol_, names._judge_last_step, history);
            }
        }
        variable = std::make_shared<const Tracked>(history, tracked_);
    }
    std::uint64_t broken_properties(const void*, const AllStates& states, std::span<const View>,
                                    NodeId) const override {
        const HistoryVariable* const variable = states.history();
        const py::object history = python_history(variable != nullptr ? variable->get() : nullptr);
        if (variable != nullptr &&
            (history.is_none() || attribute(history, program_names().broken).is_none())) {
            return 0;
        }
        return protocol_.attr("_broken_invariants")(py::tuple(), variable != nullptr, history)
            .cast<std::uint64_t>();
    }

 private:
    static const ProgramMemory& memory_of(const void* state) {
        return static_cast<const ProgramState*>(state)->memory;
    }

    SharedByNodes shared_;
    py::object history_class_;
};

}  // namespace

std::shared_ptr<const AnyProtocol> make_program(const Tracked& program) {
    return std::make_shared<const ProgramProtocol>(program);
}

}  // namespace electionlab::bindings
