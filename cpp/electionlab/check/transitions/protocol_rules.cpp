// Implements the `Rules` interface by combining this folder's classes for handlers, clocks, epochs
// and symmetry. Each distinct node state and message is stored once and identified by an id.
#include "electionlab/check/transitions/protocol_rules.h"

#include <array>
#include <map>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>

#include "electionlab/check/storage/interner.h"
#include "electionlab/check/transitions/clocks.h"
#include "electionlab/check/transitions/epochs.h"
#include "electionlab/check/transitions/handlers.h"
#include "electionlab/check/transitions/protocol_instance.h"
#include "electionlab/check/transitions/symmetry.h"
#include "electionlab/core/errors.h"
#include "electionlab/node/display.h"

namespace electionlab::check {
namespace {

class ProtocolRules final : public Rules {
 public:
    ProtocolRules(const AnyProtocol& protocol, std::shared_ptr<const void> options, NodeId members,
                  RulesRequest request)
        : instance_(protocol, std::move(options), members, request.initial_leader,
                    std::move(request.clocks), request.options, request.labels),
          handlers_(instance_, std::move(request.commands)),
          clock_model_(instance_, handlers_),
          epochs_(instance_, handlers_),
          twice_(request.twice),
          asks_shifts_(request.shifts) {}

    const Description& description() const override { return instance_.description(); }
    NodeId members() const override { return instance_.members; }
    NodeId actors() const override { return instance_.actors; }
    const NodeLabels& labels() const override { return instance_.labels; }

    // --- reactions and properties ---

    LocalId initial(NodeId node) override {
        const std::scoped_lock lock(mutex_);
        const AnyProtocol& protocol = instance_.protocol;
        LocalState local{node, Box(protocol.node_type())};
        protocol.initial_disk(instance_.disk(local), instance_.options_of(node), node,
                              instance_.initial_leader);
        protocol.disk_type().assign(instance_.durable(local), instance_.disk(local));
        if (protocol.has().invariants) {
            protocol.disk_type().assign(instance_.published(local), instance_.disk(local));
        }
        return intern(local);
    }

    Reaction react(LocalId id, Input input) override {
        const std::scoped_lock lock(mutex_);
        invocation_.node = nodes_[id];
        invocation_.input = input;
        if (input.kind == InputKind::deliver) {
            invocation_.message = in_flight_[input.what];
        } else {
            invocation_.message.reset();
        }
        handlers_.run(invocation_, outcome_);
        const bool handled = invocation_.is_handled();
        if (handled) {
            has_unexplored_draws_ =
                has_unexplored_draws_ || handlers_.has_unexplored_draws(invocation_, outcome_);
            check_determinism();
        }
        clock_model_.check_handler(invocation_, outcome_);

        Reaction reaction;
        reaction.before = id;
        reaction.shifts = !handled || (asks_shifts_ && epochs_.shifts(invocation_, outcome_));
        const std::uint32_t choices = handlers_.draw_choices();
        reaction.choices = outcome_.draws > 0 && choices > 0 ? choices : 1;
        reaction.broken = outcome_.broken;
        reaction.timers = outcome_.timers;
        reaction.sends.reserve(outcome_.sends.size());
        for (InFlightMessage& m : outcome_.sends) {
            reaction.sends.push_back(intern(m));
        }
        reaction.after = intern(outcome_.after);
        const View& before = locals_[id].view;
        const View& after = locals_[reaction.after].view;
        reaction.claims = after.leads() && (!before.leads() || before.epoch != after.epoch);
        return reaction;
    }

    std::string nondeterminism() const override { return nondeterminism_; }
    bool reads_clock() const override { return clock_model_.reads_clock(); }
    bool has_unexplored_draws() const override { return has_unexplored_draws_; }
    std::uint32_t draw_choices() const override { return handlers_.draw_choices(); }

    bool is_stale(LocalId receiver, MessageId message) const override {
        if (!knows_stale()) {
            return false;
        }
        const LocalState& node = nodes_[receiver];
        const ProtocolInstance::Context context(instance_, node);
        return instance_.protocol.is_stale(node.cell.get(), *context,
                                           in_flight_[message].message.get());
    }
    bool knows_stale() const override { return instance_.protocol.has().stale; }

    std::uint64_t broken_properties(std::span<const LocalId> locals) override {
        if (!instance_.protocol.has().properties) {
            return 0;
        }
        return locals.size() <= 8 ? broken_properties_up_to<8>(locals)
                                  : broken_properties_up_to<64>(locals);
    }

    // --- ageing, shifting epochs and permuting node ids ---

    LocalId aged(LocalId id) override {
        const std::scoped_lock lock(mutex_);
        return locals_[id].ages ? changed(nodes_, aged_nodes_, id,
                                          [&](LocalState& node) { clock_model_.age(node); })
                                : id;
    }
    MessageId aged_message(MessageId id) override {
        const std::scoped_lock lock(mutex_);
        return messages_[id].ages ? changed(in_flight_, aged_messages_, id,
                                            [&](InFlightMessage& m) { clock_model_.age(m); })
                                  : id;
    }

    bool has_epochs() const override { return instance_.protocol.has().epochs; }
    LocalId raised(LocalId id, Epoch by) override {
        const std::scoped_lock lock(mutex_);
        return has_epochs() ? changed(nodes_, raised_nodes_[by], id,
                                      [&](LocalState& node) { epochs_.raise(node, by); })
                            : id;
    }
    MessageId raised_message(MessageId id, Epoch by) override {
        const std::scoped_lock lock(mutex_);
        return has_epochs() ? changed(in_flight_, raised_messages_[by], id,
                                      [&](InFlightMessage& m) { epochs_.raise(m, by); })
                            : id;
    }

    bool symmetric() const override {
        return actors() == members() && instance_.own_options.empty() &&
               instance_.protocol.is_symmetric(instance_.options.get());
    }
    std::uint64_t permuted_local_hash(LocalId id, std::span<const NodeId> names) override {
        return symmetric() ? instance_.hash(permuted(instance_, nodes_[id], names))
                           : locals_[id].hash;
    }
    std::uint64_t permuted_message_hash(MessageId id, std::span<const NodeId> names) override {
        return symmetric() ? instance_.hash(permuted(instance_, in_flight_[id], names))
                           : messages_[id].hash;
    }

    // --- conversion for display ---

    Value local_value(LocalId id) const override {
        LocalState node = nodes_[id];
        if (instance_.clocks) {
            move(instance_.instants(node), -(instance_.clock(node) - Instant{}).ns);
        }
        Value::List timers;
        for (std::uint32_t slot = 0; slot < instance_.timers.per_node(); ++slot) {
            if ((node.armed >> slot & 1) != 0) {
                const NodeId about = timer_about(slot);
                timers.emplace_back(timer_name(slot) +
                                    (about == no_node ? "" : " about " + labels().text(about)));
            }
        }
        const View& view = locals_[id].view;
        const AnyProtocol& protocol = instance_.protocol;
        Value::Dict value{{"node", node.node},
                          {"role", enum_name(view.role)},
                          {"leader", view.leader},
                          {"epoch", view.epoch},
                          {"disk", protocol.disk_type().to_value(instance_.disk(node))},
                          {"durable", protocol.disk_type().to_value(instance_.durable(node))},
                          {"memory", protocol.memory_type().to_value(instance_.memory(node))},
                          {"log", protocol.log(node.cell.get(), labels())},
                          {"timers", std::move(timers)}};
        if (const About& about = description().about; about.ballot_base != 0) {
            value.emplace_back("ballot", own_epoch(about, view.epoch));
        }
        return value;
    }
    Value message_value(MessageId id) const override {
        InFlightMessage m = in_flight_[id];
        if (instance_.clocks) {
            move(instance_.instants(m), -clock_value().ns);
        }
        return value_of(m);
    }
    Value message_value_at(MessageId id, std::int64_t ticks) const override {
        InFlightMessage m = in_flight_[id];
        bool long_ago = false;
        if (instance_.clocks && !instance_.clocks->since_start) {
            const std::vector<Instant*> instants = instance_.instants(m);
            for (std::size_t i = 0; i < instants.size(); ++i) {
                if (!ClockModel::is_never(*instants[i])) {
                    long_ago = long_ago || instants[i]->ns <= 0;
                    const NodeId owner = ClockModel::owner(m.owners, i, m.from);
                    instants[i]->ns += instance_.clocks->step[owner - 1].ns * ticks;
                }
            }
        }
        Value::Dict dict = value_of(m);
        if (long_ago) {
            dict.emplace_back("long_ago", true);
        }
        return dict;
    }
    Duration clock_value() const override { return instance_.clock_value; }
    std::string timer_name(std::uint32_t slot) const override {
        return description().timers[instance_.timers.place(slot).timer];
    }
    NodeId timer_about(std::uint32_t slot) const override {
        return instance_.timers.place(slot).about;
    }

 private:
    // Checks the node states `locals` against the protocol's cluster-wide properties, and returns
    // one bit for each violated property. To avoid heap allocation, it collects the nodes in arrays
    // on the stack, so there must be at most `capacity` nodes.
    template <std::size_t capacity>
    std::uint64_t broken_properties_up_to(std::span<const LocalId> locals) const {
        std::array<const void*, capacity> states;
        std::array<View, capacity> views;
        EL_ASSERT(locals.size() <= capacity);
        for (std::size_t i = 0; i < locals.size(); ++i) {
            states[i] = nodes_[locals[i]].cell.get();
            views[i] = locals_[locals[i]].view;
        }
        return instance_.protocol.broken_properties(instance_.options.get(),
                                                    AllStates(states.data()),
                                                    {views.data(), locals.size()}, members());
    }

    // If requested, runs the handler a second time, and records an error if the result differs.
    void check_determinism() {
        if (twice_ && nondeterminism_.empty() &&
            !handlers_.same(outcome_, handlers_.run(invocation_))) {
            nondeterminism_ = "node " + labels().text(invocation_.node.node) +
                              " does different things on the same input in the same state";
        }
    }

    LocalId intern(LocalState& node) {
        const bool ages = clock_model_.clamp(node);
        const std::uint64_t hash = instance_.hash(node);
        if (const auto known = nodes_.find(hash, node)) {
            return *known;
        }
        locals_.add({node.node, instance_.view(node), node.up, node.paused, node.started, ages,
                     node.ticks, epochs_.least(node), node.armed, hash});
        return nodes_.add(hash, node);
    }
    MessageId intern(InFlightMessage& message) {
        const bool ages = clock_model_.clamp(message);
        const std::uint64_t hash = instance_.hash(message);
        if (const auto known = in_flight_.find(hash, message)) {
            return *known;
        }
        messages_.add({message.from, message.to, message.kind, ages, epochs_.least(message), hash});
        return in_flight_.add(hash, message);
    }

    // Applies `change` to a copy of the node state or message `things[id]`, and returns the id of
    // the changed copy. The map `known` caches the result for each `id`.
    template <class Thing, class Change>
    std::uint32_t changed(const Interner<Thing>& things,
                          std::unordered_map<std::uint32_t, std::uint32_t>& known, std::uint32_t id,
                          const Change& change) {
        const auto [place, is_new] = known.try_emplace(id, 0);
        if (is_new) {
            Thing thing = things[id];
            change(thing);
            place->second = intern(thing);
        }
        return place->second;
    }

    static void move(const std::vector<Instant*>& instants, std::int64_t by) {
        for (Instant* t : instants) {
            t->ns += ClockModel::is_never(*t) ? 0 : by;
        }
    }
    Value::Dict value_of(const InFlightMessage& m) const {
        return Value::Dict{{"sender", m.from},
                           {"receiver", m.to},
                           {"kind", description().messages[m.kind].name},
                           {"fields", instance_.protocol.message_type().to_value(m.message.get())}};
    }

    ProtocolInstance instance_;
    Handlers handlers_;
    ClockModel clock_model_;
    Epochs epochs_;
    bool twice_;
    bool asks_shifts_;
    bool has_unexplored_draws_ = false;
    std::string nondeterminism_;

    // Guards the members below, and ensures that only one handler runs at a time.
    std::mutex mutex_;
    Invocation invocation_;
    Outcome outcome_;
    Interner<LocalState> nodes_;
    Interner<InFlightMessage> in_flight_;
    std::unordered_map<LocalId, LocalId> aged_nodes_;
    std::unordered_map<MessageId, MessageId> aged_messages_;
    std::map<Epoch, std::unordered_map<LocalId, LocalId>> raised_nodes_;
    std::map<Epoch, std::unordered_map<MessageId, MessageId>> raised_messages_;
};

}  // namespace

std::unique_ptr<Rules> make_protocol_rules(const AnyProtocol& protocol,
                                           std::shared_ptr<const void> options, NodeId members,
                                           RulesRequest request) {
    if (const std::string drawn = protocol.facts(options.get(), members).drawn_option;
        !drawn.empty()) {
        invalid(drawn, "True",
                "must be False or a seed such as 1, because a check explores one fixed cluster");
    }
    return std::make_unique<ProtocolRules>(protocol, std::move(options), members,
                                           std::move(request));
}

}  // namespace electionlab::check
