#include "electionlab/services/workload.h"

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "electionlab/node/options.h"
#include "electionlab/services/display.h"
#include "electionlab/services/resource.h"

namespace electionlab {
namespace {

/// The fields that the workload adds to a node's disk. Only the node that acts as the shared
/// resource uses them.
struct OwnDisk {
    std::optional<Resource> resource;
    EL_FIELDS(OwnDisk, resource)
};
/// The fields that the workload adds to a member's memory.
struct OwnMemory {
    View view;  ///< The node's role, leader and epoch, as the election protocol reports them.
    Work work;
    EL_FIELDS(OwnMemory, view, work)
};
/// The workload's part of a message. The workload uses it for requests to the shared resource and
/// for the replies. It is empty (`monostate`) in a message of the election protocol.
using OwnMessage = std::variant<std::monostate, TakeOver, TakeOverReply, Write, WriteReply>;

/// The `ValueType` of a disk, memory or message that has two parts. One part belongs to the
/// election protocol. The other part belongs to the workload, and has the type `Own`.
template <class Own>
class CombinedType : public ValueType {
 public:
    static constexpr std::size_t own_size = (sizeof(Own) + alignment - 1) / alignment * alignment;

    CombinedType(const ValueType& election, bool own_first)
        : ValueType(own_size + election.size(),
                    election.is_trivial() && std::is_trivially_copyable_v<Own>),
          election_(&election),
          election_at_(own_first ? own_size : 0),
          own_at_(own_first ? 0 : election.size()) {}

    [[nodiscard]] void* election(void* value) const {
        return static_cast<std::byte*>(value) + election_at_;
    }
    [[nodiscard]] const void* election(const void* value) const {
        return static_cast<const std::byte*>(value) + election_at_;
    }
    [[nodiscard]] Own& own(void* value) const {
        return *reinterpret_cast<Own*>(static_cast<std::byte*>(value) + own_at_);
    }
    [[nodiscard]] const Own& own(const void* value) const {
        return *reinterpret_cast<const Own*>(static_cast<const std::byte*>(value) + own_at_);
    }
    [[nodiscard]] const ValueType& election_type() const { return *election_; }

    void create(void* at) const override {
        election_->create(election(at));
        ::new (static_cast<void*>(&own(at))) Own{};
    }
    void destroy(void* value) const override {
        election_->destroy(election(value));
        own(value).~Own();
    }
    void assign(void* to, const void* from) const override {
        election_->assign(election(to), election(from));
        own(to) = own(from);
    }
    [[nodiscard]] bool equal(const void* a, const void* b) const override {
        return election_->equal(election(a), election(b)) && own(a) == own(b);
    }
    void hash(std::uint64_t& hash, const void* value) const override {
        election_->hash(hash, election(value));
        if constexpr (HasFields<Own>) {
            hash_into(hash, own(value));
        }
    }
    [[nodiscard]] Value to_value(const void* value) const override {
        Value::Dict dict{{"election", election_->to_value(election(value))}};
        if constexpr (HasFields<Own>) {
            Own::for_each_field(own(value), [&](std::string_view name, const auto& field) {
                dict.emplace_back(std::string(name), electionlab::to_value(field));
            });
        }
        return dict;
    }

 private:
    const ValueType* election_;
    std::size_t election_at_;
    std::size_t own_at_;
};

/// Calls `visit(message)` for a workload message. Does nothing for a message of the election
/// protocol.
template <class Visit>
void visit_own(const OwnMessage& message, const Visit& visit) {
    std::visit(
        [&]<class Kind>(const Kind& m) {
            if constexpr (!std::same_as<Kind, std::monostate>) {
                visit(m);
            }
        },
        message);
}

/// The `ValueType` of the combined protocol's messages. Each message belongs either to the election
/// protocol or to the workload.
class MessageType final : public CombinedType<OwnMessage> {
 public:
    MessageType(const ValueType& election, std::size_t kinds)
        : CombinedType(election, false), election_kinds_(kinds) {}

    /// Returns the index of a workload message's kind. In the list of all message kinds, those of
    /// the workload follow those of the election protocol.
    [[nodiscard]] std::size_t kind(const OwnMessage& message) const {
        return election_kinds_ + message.index() - 1;
    }
    void hash(std::uint64_t& hash, const void* value) const override {
        if (own(value).index() == 0) {
            election_type().hash(hash, election(value));
        }
        visit_own(own(value), [&](const auto& m) {
            std::uint64_t of_message = mix64(kind(own(value)) + 1);
            hash_into(of_message, m);
            hash_word(hash, of_message);
        });
    }
    [[nodiscard]] Value to_value(const void* value) const override {
        Value shown;
        if (own(value).index() == 0) {
            shown = election_type().to_value(election(value));
        }
        visit_own(own(value), [&](const auto& m) { shown = electionlab::to_value(m); });
        return shown;
    }

 private:
    std::size_t election_kinds_;
};

struct OptionsWithWorkload {
    std::shared_ptr<const void> election;
    WorkOptions work;
};

/// Collects the effects of a protocol that runs with a workload. The election protocol's handlers
/// write their effects into `election_`, and `copy_election_effects` then copies them into this
/// object.
class EffectsWithWorkload final : public EffectBuffer {
 public:
    EffectsWithWorkload(const AnyProtocol& protocol, const MessageType& message)
        : EffectBuffer(message), type_(&message), election_(protocol.make_effects()) {
        election_->want_notes(true);
    }

    void send(NodeId to, const OwnMessage& message) {
        void* const made = next_message();
        type_->create(made);
        type_->own(made) = message;
        sent(to, static_cast<std::uint32_t>(type_->kind(message)));
    }

    EffectBuffer& election() { return *election_; }
    void copy_election_effects() {
        if (election_->persists()) {
            persist();
        }
        for (const TimerChange& change : election_->timers()) {
            if (change.set) {
                set_timer(change.timer, change.about, change.spec);
            } else {
                cancel_timer(change.timer, change.about);
            }
        }
        for (const Head& head : election_->sends()) {
            void* const made = next_message();
            type_->create(made);
            type_->election_type().assign(type_->election(made), &head + 1);
            sent(head.to, head.kind);
        }
        for (const Note& wanted : election_->notes()) {
            note(wanted);
        }
    }

 private:
    const MessageType* type_;
    std::unique_ptr<EffectBuffer> election_;
};

// Holds the value types that the constructor of `AnyProtocol` needs. `WithWorkload` lists this
// struct as a base class before `AnyProtocol`, because data members would be constructed too late.
struct Types {
    explicit Types(const AnyProtocol& election)
        : disks(election.disk_type(), true),
          memories(election.memory_type(), false),
          messages(election.message_type(), election.describe().messages.size()) {}

    // A node's state is laid out in this order: workload disk, election disk, election memory,
    // workload memory. The two election parts must be adjacent, because the election protocol's
    // handlers access them as one `State` struct.
    CombinedType<OwnDisk> disks;
    CombinedType<OwnMemory> memories;
    MessageType messages;
};

// A description, together with the texts and the display that it points to.
struct DescriptionWithWorkload : Description {
    EL_SMALL explicit DescriptionWithWorkload(const Description& election)
        : Description(election),
          name(std::string(about.name) + "_with_workload"),
          title(std::string(about.title) + ", with a workload"),
          own_display(display_with_workload(display)) {
        about.name = name;
        about.title = title;
        about.max_nodes = 64;
        display = &own_display;
        for (auto& kind : message_kinds(
                 std::type_identity<std::variant<TakeOver, TakeOverReply, Write, WriteReply>>{})) {
            messages.push_back(std::move(kind));
        }
        for (const char* timer : {"next_job", "write"}) {
            timers.emplace_back(timer);
            per_peer.push_back(false);
        }
        const auto wrap = [](std::vector<FieldInfo>& inner, std::vector<FieldInfo> own) {
            own.insert(own.begin(), {"election", FieldType::record, {}, std::move(inner)});
            inner = std::move(own);
        };
        wrap(disk, field_infos<OwnDisk>());
        wrap(memory, field_infos<OwnMemory>());
        for (OptionInfo& option : option_infos<WorkOptions>()) {
            options.push_back(std::move(option));
        }
        invariants.emplace_back("tokens accepted never decrease");
        invariants.emplace_back("a replaced leader no longer writes");
    }

    std::string name;
    std::string title;
    Display own_display;
};

class WithWorkload final : private Types, public AnyProtocol {
    using WithWorkloadContext = Context<OptionsWithWorkload>;

 public:
    WithWorkload(const AnyProtocol& election, std::shared_ptr<const Description> description,
                 std::shared_ptr<const AnyProtocol> owned = {})
        : Types(election),
          AnyProtocol(disks, memories, messages,
                      CombinedType<OwnDisk>::own_size + election.node_type().memory_at(),
                      {.randomness = election.has().randomness,
                       .invariants = true,
                       .properties = election.has().properties,
                       .commands = election.has().commands,
                       .counted_draws = election.has().undeclared_draws,
                       .side_effects = election.has().side_effects,
                       .log = election.has().log,
                       .history = election.has().history,
                       .undeclared_draws = election.has().undeclared_draws}),
          election_(election),
          owned_(std::move(owned)),
          description_(std::move(description)),
          next_job_(static_cast<std::uint32_t>(election.describe().timers.size())),
          write_(next_job_ + 1) {}

    const Description& describe() const override { return *description_; }
    EL_SMALL std::shared_ptr<const AnyProtocol> with_timeout_policy(
        const std::shared_ptr<const AnyTimeoutPolicy>& policy) const override {
        return with_workload(election_.with_timeout_policy(policy), description_);
    }
    std::vector<ActorKind> actors(const void* options, NodeId members) const override {
        auto kinds = election_.actors(of(options).election.get(), members);
        kinds.push_back({"resource", 1});
        return kinds;
    }
    Topology topology(const void* options, NodeId members) const override {
        return election_.topology(of(options).election.get(), members);
    }

    // --- options (those of the election protocol, then those of the workload) ---

    std::shared_ptr<const void> read_options(const Value& given, NodeId nodes) const override {
        Reader all(given, "");
        Value::Dict of_election, of_work;
        const std::size_t first_of_work = election_.describe().options.size();
        for (const OptionInfo& option : description_->options) {
            if (const Value& value = all.take(option.name); !value.is_null()) {
                const bool work = &option >= &description_->options[first_of_work];
                (work ? of_work : of_election).emplace_back(option.name, value);
            }
        }
        // A protocol written in Python declares no options, and checks those that it gets itself.
        if (first_of_work == 0 && has().side_effects) {
            for (const auto& name : given.keys()) {
                if (std::ranges::none_of(description_->options,
                                         [&](const OptionInfo& o) { return o.name == name; })) {
                    of_election.emplace_back(name, all.take(name));
                }
            }
        }
        all.finish();
        auto read = std::make_shared<OptionsWithWorkload>();
        read->election = election_.read_options(std::move(of_election), nodes);
        read->work = options_from_value<WorkOptions>(std::move(of_work));
        read->work.validate();
        return read;
    }
    Value options_to_value(const void* options) const override {
        Value all = election_.options_to_value(of(options).election.get());
        Value work = electionlab::options_to_value(of(options).work);
        auto dict = *all.get_if<Value::Dict>();
        for (const auto& option : *work.get_if<Value::Dict>()) {
            dict.push_back(option);
        }
        return dict;
    }
    std::vector<std::string> option_warnings(const void* options) const override {
        return election_.option_warnings(of(options).election.get());
    }
    Duration longest_option(const void* options) const override {
        const WorkOptions& work = of(options).work;
        return std::max(
            {election_.longest_option(of(options).election.get()), work.work_interval, work.work});
    }
    Facts facts(const void* options, NodeId members) const override {
        return election_.facts(of(options).election.get(), members);
    }
    std::optional<Decision> decision(const void* state) const override {
        return election_.decision(disks.election(state));
    }
    WriteRules write_rules(const void* options) const override {
        return election_.write_rules(of(options).election.get());
    }

    Voting voting(const void* options) const override {
        return election_.voting(of(options).election.get());
    }
    bool has_quorum(const void* options, const NodeGroup& nodes) const override {
        return election_.has_quorum(of(options).election.get(), nodes);
    }

    // --- event handlers ---

    ContextBase& make_context(void* at, const void* options,
                              const ContextBase& base) const override {
        static_assert(sizeof(WithWorkloadContext) == context_size);
        return *::new (at) WithWorkloadContext(of(options), base);
    }
    std::unique_ptr<EffectBuffer> make_effects() const override {
        return std::make_unique<EffectsWithWorkload>(election_, messages);
    }
    void initial_disk(void* disk, const void* options, NodeId node, NodeId leader) const override {
        disks.own(disk) = {};
        election_.initial_disk(disks.election(disk), of(options).election.get(), node, leader);
    }
    void empty_disk(void* disk, const void* options, NodeId node) const override {
        disks.own(disk) = {};
        election_.empty_disk(disks.election(disk), of(options).election.get(), node);
    }
    View on_start(void* state, const ContextBase& base, EffectBuffer& buffer) const override {
        return start(state, base, buffer, [&](void* s, const ContextBase& c, EffectBuffer& e) {
            return election_.on_start(s, c, e);
        });
    }
    View on_restart(void* state, const ContextBase& base, EffectBuffer& buffer) const override {
        return start(state, base, buffer, [&](void* s, const ContextBase& c, EffectBuffer& e) {
            return election_.on_restart(s, c, e);
        });
    }
    View on_message(void* state, const ContextBase& base, NodeId from, const void* message,
                    EffectBuffer& buffer) const override {
        auto& effects = static_cast<EffectsWithWorkload&>(buffer);
        const WithWorkloadContext& context = in(base);
        const OwnMessage& own = messages.own(message);
        if (const auto* take_over = std::get_if<TakeOver>(&own)) {
            answer(effects, from, resource_of(state, context).take_over(from, *take_over));
        } else if (const auto* write = std::get_if<Write>(&own)) {
            answer(effects, from, resource_of(state, context).write(*write));
        } else if (const auto* taken = std::get_if<TakeOverReply>(&own)) {
            on_take_over_reply(memory_of(state).work, context, *taken, effects);
        } else if (const auto* written = std::get_if<WriteReply>(&own)) {
            on_write_reply(memory_of(state).work, context, *written, effects);
        } else {
            run_election(state, context, effects,
                         [&](void* s, const ContextBase& c, EffectBuffer& e) {
                             return election_.on_message(s, c, from, messages.election(message), e);
                         });
        }
        return finish_input(state, context, effects);
    }
    View on_timer(void* state, const ContextBase& base, std::uint32_t timer, NodeId about,
                  EffectBuffer& buffer) const override {
        auto& effects = static_cast<EffectsWithWorkload&>(buffer);
        const WithWorkloadContext& context = in(base);
        if (timer == next_job_) {
            begin_job(memory_of(state).work, context, effects);
        } else if (timer == write_) {
            write_result(memory_of(state).work, context, effects);
        } else {
            run_election(state, context, effects,
                         [&](void* s, const ContextBase& c, EffectBuffer& e) {
                             return election_.on_timer(s, c, timer, about, e);
                         });
        }
        return finish_input(state, context, effects);
    }
    View on_command(void* state, const ContextBase& base, const std::string& name,
                    const Value& fields, EffectBuffer& buffer) const override {
        auto& effects = static_cast<EffectsWithWorkload&>(buffer);
        effects.election().take_expected_change();
        run_election(state, in(base), effects, [&](void* s, const ContextBase& c, EffectBuffer& e) {
            return election_.on_command(s, c, name, fields, e);
        });
        if (effects.election().take_expected_change()) {
            effects.expect_leader_change();
        }
        return finish_input(state, in(base), effects);
    }
    void make_message(void* message, std::size_t kind, const Value& fields) const override {
        const std::vector<KindInfo>& all = description_->messages;
        if (const std::size_t own = election_.describe().messages.size(); kind < own) {
            return election_.make_message(messages.election(message), kind, fields);
        }
        std::visit([&](const auto& made) { messages.own(message) = made; },
                   CommandTraits<std::variant<TakeOver, TakeOverReply, Write, WriteReply>>::make(
                       all[kind].name, fields));
    }
    /// Sets a field in the state of the election protocol. The workload's own fields cannot be set.
    bool set_field(void* state, const ContextBase& base, std::string_view name,
                   const Value& value) const override {
        bool found = false;
        if (!is_resource(base)) {
            with_election(in(base), [&](const ContextBase& inner) {
                found = election_.set_field(disks.election(state), inner, name, value);
                memory_of(state).view = election_.view(disks.election(state), inner);
            });
        }
        return found;
    }
    View view(const void* state, const ContextBase& base) const override {
        if (!is_resource(base)) {
            return memories.own(node_type().memory(state)).view;
        }
        const auto& resource = disks.own(state).resource;
        return {Role::service, no_node, resource ? resource->highest_token : 0};
    }

    // --- invariants (those of the election protocol, then two about the resource) ---

    std::uint64_t broken_invariants(const void* published, const View& before, const void* disk,
                                    const View& view_after) const override {
        std::uint64_t broken = 0;
        if (election_.has().invariants) {
            broken = election_.broken_invariants(disks.election(published), before,
                                                 disks.election(disk), view_after);
        }
        const auto& was = disks.own(published).resource;
        const auto& is = disks.own(disk).resource;
        const std::size_t first = election_.describe().invariants.size();
        if (is && is->fencing == Fencing::token &&
            (is->lower_tokens != 0 || (was && is->highest_token < was->highest_token))) {
            broken |= std::uint64_t{1} << first;
        }
        if (is && is->fencing == Fencing::takeover && is->stale + is->repeated != 0) {
            broken |= std::uint64_t{1} << (first + 1);
        }
        return broken;
    }
    std::uint64_t broken_properties(const void* options, const AllStates& states,
                                    std::span<const View> views, NodeId members) const override {
        return election_.broken_properties(of(options).election.get(),
                                           states.inner(CombinedType<OwnDisk>::own_size),
                                           views.first(views.size() - 1), members);
    }
    void update_history(HistoryVariable& history, NodeId node, const AllStates& states,
                        std::span<const View> views) const override {
        if (node != views.size()) {  // the election protocol does not know the resource
            election_.update_history(history, node, states.inner(CombinedType<OwnDisk>::own_size),
                                     views.first(views.size() - 1));
        }
    }
    Value log(const void* state, const NodeLabels& labels) const override {
        return election_.log(disks.election(state), labels);
    }
    LogProgress log_progress(const void* state) const override {
        return election_.log_progress(disks.election(state));
    }
    const Configuration* configuration(const void* state) const override {
        return election_.configuration(disks.election(state));
    }
    void forget(void* state, bool was_writing) const override {
        election_.forget(disks.election(state), was_writing);
        memory_of(state) = {};
    }
    ElectionState election_state(const void* state, const void* options,
                                 NodeId node) const override {
        return election_.election_state(disks.election(state), of(options).election.get(), node);
    }

    void encode(const void* message, std::vector<std::int64_t>& words) const override {
        if (messages.own(message).index() == 0) {
            return election_.encode(messages.election(message), words);
        }
        visit_own(messages.own(message), [&](const auto& m) { encode_fields(m, words); });
    }

    // --- for the checker ---

    void find_instants(Part part, void* value, std::vector<Instant*>& found) const override {
        if (part != Part::message || messages.own(value).index() == 0) {
            election_.find_instants(part, of_election(part, value), found);
        }
    }
    void find_epochs(Part, void*, std::vector<Epoch>&) const override {}
    void rename(Part, void*, std::span<const NodeId>) const override {}
    bool is_symmetric(const void*) const override { return false; }
    bool is_stale(const void*, const ContextBase&, const void*) const override { return false; }
    std::uint64_t draws_made(const void* state) const override {
        return election_.draws_made(disks.election(state));
    }
    std::int64_t draw_range(const void*, NodeId) const override { return 0; }

 private:
    static const OptionsWithWorkload& of(const void* options) {
        return *static_cast<const OptionsWithWorkload*>(options);
    }
    static const WithWorkloadContext& in(const ContextBase& base) {
        return static_cast<const WithWorkloadContext&>(base);
    }
    static bool is_resource(const ContextBase& context) { return context.self == context.actors; }
    OwnMemory& memory_of(void* state) const { return memories.own(node_type().memory(state)); }
    Resource& resource_of(void* state, const WithWorkloadContext& context) const {
        auto& resource = disks.own(state).resource;
        if (!resource) {
            resource.emplace().fencing = context.options.work.fencing;
        }
        return *resource;
    }
    void* of_election(Part part, void* value) const {
        return part == Part::disk     ? disks.election(value)
               : part == Part::memory ? memories.election(value)
                                      : messages.election(value);
    }

    View finish_input(void* state, const WithWorkloadContext& context,
                      EffectsWithWorkload& effects) const {
        effects.set_publishes_disk(effects.has_sends() && !disks.equal(effects.published(), state));
        return view(state, context);
    }

    // Calls `use` with a context for the wrapped election protocol. This protocol does not know
    // about the shared resource, so the count `actors` leaves the resource out.
    template <class Use>
    void with_election(const WithWorkloadContext& context, const Use& use) const {
        alignas(ValueType::alignment) std::byte at[context_size];
        ContextBase base = context;
        --base.actors;
        use(election_.make_context(at, context.options.election.get(), base));
    }

    // Runs a handler of the wrapped election protocol on that protocol's part of the state. Then
    // copies the handler's effects into `effects`.
    template <class Handler>
    void run_election(void* state, const WithWorkloadContext& context, EffectsWithWorkload& effects,
                      const Handler& handler) const {
        effects.election().clear();
        effects.election().set_published(disks.election(effects.published()));
        OwnMemory& own = memory_of(state);
        with_election(context, [&](const ContextBase& inner) {
            own.view = handler(disks.election(state), inner, effects.election());
        });
        effects.copy_election_effects();
        if (effects.election().take_handover()) {
            effects.accept_handover();
        }
        if (context.self <= context.members) {
            update_worker(own, context, effects);
        }
    }
    template <class Handler>
    View start(void* state, const ContextBase& base, EffectBuffer& buffer,
               const Handler& handler) const {
        auto& effects = static_cast<EffectsWithWorkload&>(buffer);
        if (!is_resource(base)) {
            run_election(state, in(base), effects, handler);
        }
        return finish_input(state, in(base), effects);
    }

    // --- the worker, which does jobs while its node is the leader ---

    // Starts the worker if the node has become leader, and stops it if the node has lost the
    // leadership. With the option `keeps_working`, a former leader's worker may continue.
    void update_worker(OwnMemory& own, const WithWorkloadContext& context,
                       EffectsWithWorkload& effects) const {
        Work& work = own.work;
        if (own.view.leads() && (!work.leads || work.token != own.view.epoch)) {
            work = {true, false, own.view.epoch, 0, 0, work.written};
            ask_to_take_over(work, context, effects);
            effects.cancel_timer(write_);
        } else if (!own.view.leads() && work.leads) {
            work.leads = false;
            if (context.options.work.keeps_working && work.takeover != 0 && !work.fenced) {
                return effects.note(
                    "[works_without_leading] keeps working, although it no longer leads");
            }
            effects.cancel_timer(next_job_);
            effects.cancel_timer(write_);
        }
    }

    void ask_to_take_over(const Work& work, const WithWorkloadContext& context,
                          EffectsWithWorkload& effects) const {
        effects.send(context.actors, TakeOver{work.token});
        if (const WorkOptions& options = context.options.work; options.jobs == 0) {
            // A busy leader rests for less than a round trip, so the rest alone is too short.
            const Duration retry = std::max(options.work, options.work_interval);
            effects.set_timer(next_job_, TimerSpec::fixed(retry));
        } else {
            effects.cancel_timer(next_job_);
        }
    }

    static bool has_jobs(const Work& work, const WithWorkloadContext& context) {
        return context.options.work.jobs == 0 || work.written < context.options.work.jobs;
    }

    void begin_job(const Work& work, const WithWorkloadContext& context,
                   EffectsWithWorkload& effects) const {
        if (work.takeover == 0) {
            ask_to_take_over(work, context, effects);
        } else {
            effects.set_timer(write_, TimerSpec::fixed(context.options.work.work));
        }
    }

    void write_result(Work& work, const WithWorkloadContext& context,
                      EffectsWithWorkload& effects) const {
        effects.send(context.actors, Write{work.token, work.takeover, work.job});
        ++work.written;
        if (has_jobs(work, context)) {
            effects.set_timer(next_job_, TimerSpec::fixed(context.options.work.work_interval));
        }
    }

    template <class Reply>
    static void answer(EffectsWithWorkload& effects, NodeId to, const Reply& reply) {
        effects.persist();
        effects.send(to, reply);
    }

    void on_take_over_reply(Work& work, const WithWorkloadContext& context,
                            const TakeOverReply& reply, EffectsWithWorkload& effects) const {
        if (!work.leads || work.fenced || work.takeover != 0 || reply.token != work.token) {
            return;
        }
        if (!reply.accepted) {
            return fence_off(work, effects);
        }
        work.takeover = reply.takeover;
        work.job = reply.next_job;
        effects.cancel_timer(next_job_);
        if (has_jobs(work, context)) {
            effects.set_timer(write_, TimerSpec::fixed(context.options.work.work));
        }
    }

    void on_write_reply(Work& work, const WithWorkloadContext& context, const WriteReply& reply,
                        EffectsWithWorkload& effects) const {
        const bool works = work.leads || context.options.work.keeps_working;
        if (!works || work.fenced || reply.takeover != work.takeover) {
            return;
        }
        if (!reply.accepted) {
            return fence_off(work, effects);
        }
        work.job = std::max(work.job, reply.next_job);
    }

    void fence_off(Work& work, EffectsWithWorkload& effects) const {
        work.fenced = true;
        effects.note(
            "[is_fenced_by_resource] is fenced off because another node has taken over the "
            "resource");
        effects.cancel_timer(next_job_);
        effects.cancel_timer(write_);
    }

    const AnyProtocol& election_;
    std::shared_ptr<const AnyProtocol> owned_;  ///< owns `election_` unless the catalog does
    std::shared_ptr<const Description> description_;
    std::uint32_t next_job_;  ///< the id of the timer that starts the worker's next job
    std::uint32_t write_;     ///< the id of the timer that makes the worker write its result
};

}  // namespace

std::unique_ptr<const AnyProtocol> with_workload(const AnyProtocol& election) {
    return std::make_unique<WithWorkload>(election, describe_with_workload(election.describe()));
}

std::shared_ptr<const Description> describe_with_workload(const Description& election) {
    return std::make_shared<const DescriptionWithWorkload>(election);
}

std::shared_ptr<const AnyProtocol> with_workload(std::shared_ptr<const AnyProtocol> election,
                                                 std::shared_ptr<const Description> description) {
    return std::make_shared<const WithWorkload>(*election, std::move(description), election);
}

const void* election_disk(const void* disk) {
    return static_cast<const std::byte*>(disk) + CombinedType<OwnDisk>::own_size;
}

}  // namespace electionlab
