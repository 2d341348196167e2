// Tests the protocol contract without simulated time. A random adversary delivers, drops and
// duplicates messages, fires timers in any order, and crashes nodes.
#include <algorithm>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "electionlab/core/random.h"
#include "electionlab/protocols/bully/bully.h"
#include "electionlab/protocols/raft/election.h"
#include "electionlab/protocols/ring/ring.h"

#include "catch_shim.h"
#include "story.h"

namespace contract_test {

using namespace electionlab;

namespace {

template <class P>
class Untimed {
 public:
    Untimed(NodeId members, std::uint64_t seed) : stream_{mix64(seed)}, nodes_(members) {
        for (NodeId node = 1; node <= members; ++node) {
            at(node).state.disk = at(node).durable = first_disk<P>(options_, node, no_node);
            handle(node,
                   [&](auto& s, const auto& ctx, auto& effects) { P::on_start(s, ctx, effects); });
        }
    }

    void run(int events) {
        for (int i = 0; i < events; ++i) {
            const auto node =
                static_cast<NodeId>(next(1, static_cast<std::int64_t>(nodes_.size())));
            const auto what = next(0, 99);
            if (what < 85 && !in_flight_.empty()) {
                // Prefer recent messages, because otherwise an election would hardly ever finish.
                const auto size = static_cast<std::int64_t>(in_flight_.size());
                const auto oldest = next(0, 3) == 0 ? 0 : std::max<std::int64_t>(0, size - 8);
                const auto pick = static_cast<std::size_t>(next(oldest, size - 1));
                const InFlight m = in_flight_[pick];
                if (next(0, 9) != 0) {  // one in ten stays in flight as a duplicate
                    in_flight_.erase(in_flight_.begin() + static_cast<std::ptrdiff_t>(pick));
                }
                if (next(0, 19) != 0 && at(m.to).up) {
                    handle(m.to, [&](auto& s, const auto& ctx, auto& effects) {
                        P::on_message(s, ctx, m.from, m.message, effects);
                    });
                }
            } else if (what < 98) {
                const auto timers = at(node).timers;
                if (at(node).up && !timers.empty()) {
                    auto chosen = timers.begin();
                    std::advance(chosen, next(0, static_cast<std::int64_t>(timers.size()) - 1));
                    at(node).timers.erase(chosen->first);
                    handle(node, [&](auto& s, const auto& ctx, auto& effects) {
                        expire<P>(s, ctx, static_cast<TimerOf<P>>(chosen->first.first),
                                  chosen->first.second, effects);
                    });
                }
            } else if (at(node).up) {
                at(node).up = false;
                at(node).timers.clear();
                at(node).state = {at(node).durable, {}};
            } else {
                at(node).up = true;
                handle(node, [&](auto& s, const auto& ctx, auto& effects) {
                    handle_restart<P>(s, ctx, effects);
                });
            }
            if (in_flight_.size() > 200) {  // drop old messages to bound the backlog
                in_flight_.erase(in_flight_.begin(), in_flight_.begin() + 100);
            }
        }
    }

    std::int64_t sends = 0;
    std::int64_t persisted = 0;
    std::int64_t leaders = 0;

 private:
    struct InFlight {
        NodeId from, to;
        typename P::Message message;
    };
    struct Node {
        State<P> state{};
        typename P::Disk durable{};
        std::map<std::pair<std::uint32_t, NodeId>, bool> timers;  // keyed by (timer, peer)
        bool up = true;
    };

    Node& at(NodeId node) { return nodes_[node - 1]; }
    std::int64_t next(std::int64_t low, std::int64_t high) {
        return uniform_integer(stream_.word(draw_++), low, high);
    }
    [[nodiscard]] Context<typename P::Options> context(NodeId node) const {
        const auto members = static_cast<NodeId>(nodes_.size());
        return {options_, {node, members, members, no_node, {}, {}}};
    }

    template <class Handler>
    void handle(NodeId node, Handler&& handler) {
        Node& n = at(node);
        const State<P> before = n.state;
        Effects<typename P::Message>& first = effects_[0];
        first.clear();
        handler(n.state, context(node), first);
        // Equal states and inputs give equal states and effects.
        State<P> again = before;
        effects_[1].clear();
        handler(again, context(node), effects_[1]);
        REQUIRE(again == n.state);
        REQUIRE(hash_of(again) == hash_of(n.state));
        REQUIRE(first.sends().size() == effects_[1].sends().size());
        REQUIRE(first.persists() == effects_[1].persists());

        const bool changed = !(n.state.disk == before.disk);
        if (changed && !first.sends().empty()) {
            REQUIRE(first.persists());
        }
        if (first.persists()) {
            n.durable = n.state.disk;
            ++persisted;
        }
        for (const auto& change : first.timers()) {
            if (change.set) {
                REQUIRE(change.spec.min.ns > 0);
                REQUIRE(change.spec.min <= change.spec.max);
                n.timers[{change.timer, change.about}] = true;
            } else {
                n.timers.erase({change.timer, change.about});
            }
        }
        for (const auto& outgoing : first.sends()) {
            REQUIRE(outgoing.to != node);
            REQUIRE(outgoing.to <= nodes_.size());
            for (NodeId to = 1; to <= nodes_.size(); ++to) {
                if (to != node && (outgoing.to == no_node || outgoing.to == to)) {
                    in_flight_.push_back({node, to, outgoing.message});
                    ++sends;
                }
            }
        }
        REQUIRE(!n.timers.empty());  // a node without a timer might never act again
        watch(node, P::view(before, context(node)), P::view(n.state, context(node)));
    }

    void watch(NodeId node, const View& before, const View& after) {
        REQUIRE(after.role <= Role::leader);
        REQUIRE((!after.leads() || after.leader == node));
        if (after.leads() && (!before.leads() || before.epoch != after.epoch)) {
            ++leaders;
            if (P::about().epochs) {
                const auto [place, fresh] = leader_of_.try_emplace(after.epoch, node);
                CAPTURE(after.epoch);
                REQUIRE(place->second == node);
            }
        }
    }

    RandomStream stream_;
    std::uint64_t draw_ = 0;
    typename P::Options options_{};
    std::vector<Node> nodes_;
    std::vector<InFlight> in_flight_;
    std::map<Epoch, NodeId> leader_of_;
    Effects<typename P::Message> effects_[2];
};

template <class P>
void check_contract() {
    std::int64_t sends = 0, leaders = 0;
    for (std::int64_t seed = 0; seed < story::seeds(400); ++seed) {
        const auto members = static_cast<NodeId>(1 + seed % 6);
        CAPTURE(P::about().name, seed, members);
        Untimed<P> run(members, static_cast<std::uint64_t>(seed));
        run.run(600);
        sends += run.sends;
        leaders += members > 2 ? run.leaders : 0;
    }
    CHECK(sends > story::seeds(400) * 100);
    CHECK(leaders > story::seeds(400));
}

}  // namespace

TEST_CASE("contract: Raft obeys the protocol contract and has one leader per term, without timing",
          "[node][contract][raft][safety]") {
    check_contract<Raft<64>>();
}

TEST_CASE("contract: Bully obeys the protocol contract without timing", "[node][contract][bully]") {
    check_contract<Bully>();
}

TEST_CASE("contract: Ring obeys the protocol contract without timing", "[node][contract][ring]") {
    check_contract<Ring>();
}

TEST_CASE("contract: the Raft for large clusters obeys the protocol contract too",
          "[node][contract][raft]") {
    Untimed<Raft<10240>> run(3, 1);
    run.run(2000);
    CHECK(run.leaders > 0);
    STATIC_REQUIRE(std::is_trivially_copyable_v<Raft<64>::Message>);
    STATIC_REQUIRE(std::is_trivially_copyable_v<State<Raft<64>>>);
}

TEST_CASE("effects: clearing the buffer removes all effects of the last handler",
          "[node][effects]") {
    Effects<Bully::Message> effects;
    effects.want_notes(true);
    effects.persist();
    effects.send(2, Bully::Ok{});
    effects.broadcast(Bully::Election{});
    effects.set_timer(1, TimerSpec::fixed(ms(3)));
    effects.cancel_timer(2);
    effects.note("why {first} and {second}", 1, 2);
    CHECK(effects.persists());
    CHECK(effects.sends().size() == 2);
    CHECK(effects.sends()[1].to == no_node);
    CHECK(effects.timers().size() == 2);
    CHECK(effects.notes().size() == 1);
    CHECK(effects.notes()[0].sentence() == "why 1 and 2");
    effects.clear();
    CHECK_FALSE(effects.persists());
    CHECK(effects.sends().empty());
    CHECK(effects.timers().empty());
    CHECK(effects.notes().empty());
    effects.want_notes(false);
    effects.note("unheard");
    CHECK(effects.notes().empty());
}

}  // namespace contract_test
