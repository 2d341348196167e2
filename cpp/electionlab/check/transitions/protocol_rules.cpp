// Implements `Rules` with the classes for handlers, clocks, epochs and symmetry in this folder, and
// interns the node states and messages that they produce.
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
#include "electionlab/check/transitions/subject.h"
#include "electionlab/check/transitions/symmetry.h"
#include "electionlab/core/errors.h"

namespace electionlab::check {
namespace {

class ProtocolRules final : public Rules {
 public:
    ProtocolRules(const AnyProtocol& protocol, std::shared_ptr<const void> options, NodeId members,
                  RulesRequest request)
        : subject_(protocol, std::move(options), members, request.initial_leader,
                   std::move(request.clocks), request.options),
          handlers_(subject_, std::move(request.commands)),
          moments_(subject_, handlers_),
          epochs_(subject_, handlers_),
          twice_(request.twice),
          asks_shifts_(request.shifts) {}

    const Description& description() const override { return subject_.description(); }
    NodeId members() const override { return subject_.members; }
    NodeId actors() const override { return subject_.actors; }

    // --- reactions and properties ---

    LocalId initial(NodeId node) override {
        const std::scoped_lock lock(mutex_);
        const AnyProtocol& protocol = subject_.protocol;
        KeptNode kept{node, Box(protocol.node_type())};
        protocol.initial_disk(subject_.disk(kept), subject_.options_of(node), node,
                              subject_.initial_leader);
        protocol.disk_type().assign(subject_.stable(kept), subject_.disk(kept));
        if (protocol.has().invariants) {
            protocol.disk_type().assign(subject_.published(kept), subject_.disk(kept));
        }
        return keep(kept);
    }

    Reaction react(LocalId id, Input input) override {
        const std::scoped_lock lock(mutex_);
        situation_.node = nodes_[id];
        situation_.input = input;
        if (input.kind == InputKind::deliver) {
            situation_.message = in_flight_[input.what];
        } else {
            situation_.message.reset();
        }
        handlers_.run(situation_, outcome_);
        const bool handled = situation_.is_handled();
        if (handled) {
            draws_unseen_ = draws_unseen_ || handlers_.draws_unseen(situation_, outcome_);
            look_for_chance();
        }
        moments_.look_at(situation_, outcome_);

        Reaction reaction;
        reaction.before = id;
        reaction.shifts = !handled || (asks_shifts_ && epochs_.shifts(situation_, outcome_));
        const std::uint32_t choices = handlers_.draw_choices();
        reaction.choices = outcome_.draws > 0 && choices > 0 ? choices : 1;
        reaction.broken = outcome_.broken;
        reaction.timers = outcome_.timers;
        reaction.sends.reserve(outcome_.sends.size());
        for (KeptMessage& m : outcome_.sends) {
            reaction.sends.push_back(keep(m));
        }
        reaction.after = keep(outcome_.after);
        const View& before = locals_[id].view;
        const View& after = locals_[reaction.after].view;
        reaction.claims = after.leads() && (!before.leads() || before.epoch != after.epoch);
        return reaction;
    }

    std::string nondeterminism() const override { return nondeterminism_; }
    bool reads_clock() const override { return moments_.reads_clock(); }
    bool draws_unseen() const override { return draws_unseen_; }
    std::uint32_t draw_choices() const override { return handlers_.draw_choices(); }

    bool is_stale(LocalId receiver, MessageId message) const override {
        if (!knows_stale()) {
            return false;
        }
        const KeptNode& node = nodes_[receiver];
        const Subject::Context context(subject_, node);
        return subject_.protocol.is_stale(node.cell.get(), *context,
                                          in_flight_[message].message.get());
    }
    bool knows_stale() const override { return subject_.protocol.has().stale; }

    std::uint64_t broken_properties(std::span<const LocalId> locals) override {
        if (!subject_.protocol.has().properties) {
            return 0;
        }
        return locals.size() <= 8 ? broken_with_room<8>(locals) : broken_with_room<64>(locals);
    }

    // --- ageing, shifting epochs and permuting node ids ---

    LocalId aged(LocalId id) override {
        const std::scoped_lock lock(mutex_);
        return locals_[id].ages
                   ? changed(nodes_, aged_nodes_, id, [&](KeptNode& node) { moments_.age(node); })
                   : id;
    }
    MessageId aged_message(MessageId id) override {
        const std::scoped_lock lock(mutex_);
        return messages_[id].ages ? changed(in_flight_, aged_messages_, id,
                                            [&](KeptMessage& m) { moments_.age(m); })
                                  : id;
    }

    bool has_epochs() const override { return subject_.protocol.has().epochs; }
    LocalId raised(LocalId id, Epoch by) override {
        const std::scoped_lock lock(mutex_);
        return has_epochs() ? changed(nodes_, raised_nodes_[by], id,
                                      [&](KeptNode& node) { epochs_.raise(node, by); })
                            : id;
    }
    MessageId raised_message(MessageId id, Epoch by) override {
        const std::scoped_lock lock(mutex_);
        return has_epochs() ? changed(in_flight_, raised_messages_[by], id,
                                      [&](KeptMessage& m) { epochs_.raise(m, by); })
                            : id;
    }

    bool symmetric() const override {
        return actors() == members() && subject_.own_options.empty() &&
               subject_.protocol.is_symmetric(subject_.options.get());
    }
    std::uint64_t renamed_local(LocalId id, std::span<const NodeId> names) override {
        return symmetric() ? subject_.hash(renamed(subject_, nodes_[id], names)) : locals_[id].hash;
    }
    std::uint64_t renamed_message(MessageId id, std::span<const NodeId> names) override {
        return symmetric() ? subject_.hash(renamed(subject_, in_flight_[id], names))
                           : messages_[id].hash;
    }

    // --- conversion for display ---

    Value local_value(LocalId id) const override {
        KeptNode node = nodes_[id];
        if (subject_.clocks) {
            move(subject_.instants(node), -(subject_.clock(node) - Instant{}).ns);
        }
        Value::List timers;
        for (std::uint32_t slot = 0; slot < subject_.timers.per_node(); ++slot) {
            if ((node.armed >> slot & 1) != 0) {
                const NodeId about = timer_about(slot);
                timers.emplace_back(timer_name(slot) +
                                    (about == no_node ? "" : " about " + std::to_string(about)));
            }
        }
        const View& view = locals_[id].view;
        const AnyProtocol& protocol = subject_.protocol;
        return Value::Dict{{"node", node.node},
                           {"role", enum_name(view.role)},
                           {"leader", view.leader},
                           {"epoch", view.epoch},
                           {"disk", protocol.disk_type().to_value(subject_.disk(node))},
                           {"durable", protocol.disk_type().to_value(subject_.stable(node))},
                           {"memory", protocol.memory_type().to_value(subject_.memory(node))},
                           {"log", protocol.log(node.cell.get())},
                           {"timers", std::move(timers)}};
    }
    Value message_value(MessageId id) const override {
        KeptMessage m = in_flight_[id];
        if (subject_.clocks) {
            move(subject_.instants(m), -clocks_show().ns);
        }
        return value_of(m);
    }
    Value message_value_at(MessageId id, std::int64_t ticks) const override {
        KeptMessage m = in_flight_[id];
        bool long_ago = false;
        if (subject_.clocks && !subject_.clocks->since_start) {
            const std::vector<Instant*> instants = subject_.instants(m);
            for (std::size_t i = 0; i < instants.size(); ++i) {
                if (!Moments::is_never(*instants[i])) {
                    long_ago = long_ago || instants[i]->ns <= 0;
                    const NodeId owner = Moments::owner(m.owners, i, m.from);
                    instants[i]->ns += subject_.clocks->step[owner - 1].ns * ticks;
                }
            }
        }
        Value::Dict dict = value_of(m);
        if (long_ago) {
            dict.emplace_back("long_ago", true);
        }
        return dict;
    }
    Duration clocks_show() const override { return subject_.clocks_show; }
    std::string timer_name(std::uint32_t slot) const override {
        return description().timers[subject_.timers.place(slot).timer];
    }
    NodeId timer_about(std::uint32_t slot) const override {
        return subject_.timers.place(slot).about;
    }

 private:
    // Evaluates the properties with arrays on the stack that hold up to `most` nodes. It copies the
    // views, which are small, and only points to the states.
    template <std::size_t most>
    std::uint64_t broken_with_room(std::span<const LocalId> locals) const {
        std::array<const void*, most> states;
        std::array<View, most> views;
        EL_ASSERT(locals.size() <= most);
        for (std::size_t i = 0; i < locals.size(); ++i) {
            states[i] = nodes_[locals[i]].cell.get();
            views[i] = locals_[locals[i]].view;
        }
        return subject_.protocol.broken_properties(subject_.options.get(), AllStates(states.data()),
                                                   {views.data(), locals.size()}, members());
    }

    // If requested, runs the handler a second time, and records an error if the result differs.
    void look_for_chance() {
        if (twice_ && nondeterminism_.empty() &&
            !handlers_.same(outcome_, handlers_.run(situation_))) {
            nondeterminism_ = "node " + std::to_string(situation_.node.node) +
                              " does different things on the same input in the same state";
        }
    }

    LocalId keep(KeptNode& node) {
        const bool ages = moments_.settle(node);
        const std::uint64_t hash = subject_.hash(node);
        if (const auto known = nodes_.find(hash, node)) {
            return *known;
        }
        locals_.add({node.node, subject_.view(node), node.up, node.paused, node.started, ages,
                     node.ticks, epochs_.least(node), node.armed, hash});
        return nodes_.add(hash, node);
    }
    MessageId keep(KeptMessage& message) {
        const bool ages = moments_.settle(message);
        const std::uint64_t hash = subject_.hash(message);
        if (const auto known = in_flight_.find(hash, message)) {
            return *known;
        }
        messages_.add({message.from, message.to, message.kind, ages, epochs_.least(message), hash});
        return in_flight_.add(hash, message);
    }

    // Applies `change` to a copy of an interned node state or message, and returns the id of the
    // result. The answer is cached in `known`.
    template <class Thing, class Change>
    std::uint32_t changed(const Collection<Thing>& things,
                          std::unordered_map<std::uint32_t, std::uint32_t>& known, std::uint32_t id,
                          const Change& change) {
        const auto [place, is_new] = known.try_emplace(id, 0);
        if (is_new) {
            Thing thing = things[id];
            change(thing);
            place->second = keep(thing);
        }
        return place->second;
    }

    static void move(const std::vector<Instant*>& instants, std::int64_t by) {
        for (Instant* t : instants) {
            t->ns += Moments::is_never(*t) ? 0 : by;
        }
    }
    Value::Dict value_of(const KeptMessage& m) const {
        return Value::Dict{{"from", m.from},
                           {"to", m.to},
                           {"kind", description().messages[m.kind].name},
                           {"fields", subject_.protocol.message_type().to_value(m.message.get())}};
    }

    Subject subject_;
    Handlers handlers_;
    Moments moments_;
    Epochs epochs_;
    bool twice_;
    bool asks_shifts_;
    bool draws_unseen_ = false;
    std::string nondeterminism_;

    std::mutex mutex_;  // guards the members below, and serialises the handler calls
    Situation situation_;
    Outcome outcome_;
    Collection<KeptNode> nodes_;
    Collection<KeptMessage> in_flight_;
    std::unordered_map<LocalId, LocalId> aged_nodes_;
    std::unordered_map<MessageId, MessageId> aged_messages_;
    std::map<Epoch, std::unordered_map<LocalId, LocalId>> raised_nodes_;
    std::map<Epoch, std::unordered_map<MessageId, MessageId>> raised_messages_;
};

}  // namespace

std::unique_ptr<Rules> make_protocol_rules(const AnyProtocol& protocol,
                                           std::shared_ptr<const void> options, NodeId members,
                                           RulesRequest request) {
    return std::make_unique<ProtocolRules>(protocol, std::move(options), members,
                                           std::move(request));
}

}  // namespace electionlab::check
