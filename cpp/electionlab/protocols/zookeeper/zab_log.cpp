// Zab's history of transactions: synchronisation with a new leader, and the broadcast phase.
#include <algorithm>

#include "electionlab/protocols/zookeeper/zab.h"

namespace electionlab {

namespace {

bool is_synchronised(Zab::Stage stage) {
    return stage == Zab::Stage::synchronised || stage == Zab::Stage::broadcast;
}

// Appends the new transactions in `sent` to this node's history. Returns whether it appended any.
// In the leader's history, `sent` follows the first `after` transactions. If this node has fewer
// than `after`, it appends nothing, to avoid a gap.
bool extend(Zab::Disk& disk, std::int64_t after, const std::vector<Zab::Transaction>& sent) {
    const std::int64_t held = disk.history.last_index();
    if (after > held || after <= held - std::ssize(sent)) {
        return false;
    }
    disk.history.append({sent.begin() + static_cast<std::ptrdiff_t>(held - after), sent.end()});
    disk.last_zxid = sent.back().zxid;
    return true;
}

bool a_quorum_has_the_epoch_of_a_leader(const AllNodes<Zab>& nodes) {
    for (NodeId node = 1; nodes.observable_changed() && node <= nodes.members(); ++node) {
        if (!nodes.view(node).leads()) {
            continue;
        }
        std::size_t have = 0;
        for (NodeId other = 1; other <= nodes.members(); ++other) {
            have += nodes.state(other).disk.current_epoch >= nodes.view(node).epoch;
        }
        if (!has_quorum(have, nodes.members())) {
            return false;
        }
    }
    return true;
}

}  // namespace

// --- synchronisation ---

// Builds the NewLeader message that brings a follower up to date. The leader knows only the id
// (zxid) of the follower's last transaction. If the leader has transactions from that zxid's epoch,
// it can tell where the two histories diverge, and sends only what follows. Otherwise it sends its
// whole history.
auto Zab::synchronisation(const State& s, const Learner& l) -> NewLeader {
    const auto& history = s.disk.history;
    const std::int64_t index =
        history.last_where([&](std::int64_t i) { return history.at(i).zxid <= l.zxid; });
    const Zxid shared = index > 0 ? history.at(index).zxid : Zxid{};
    const Sync sync = shared == l.zxid               ? Sync::diff
                      : shared.epoch == l.zxid.epoch ? Sync::trunc
                                                     : Sync::snap;
    const std::int64_t keep = sync == Sync::snap ? 0 : index;
    return {s.memory.epoch, s.disk.last_zxid, sync, keep, history.after(keep)};
}

// Updates the follower's history from the leader's NewLeader message. The follower does not
// truncate its history if it is already in the message's epoch. The message may then be stale, and
// truncating could remove acknowledged transactions.
void Zab::synchronise(State& s, const NewLeader& m, Effects& effects) {
    if (s.disk.current_epoch != m.epoch) {
        if (m.sync == Sync::trunc) {
            effects.note(
                "[discards_transactions] discards its transactions after number {index}, because "
                "the leader lacks them",
                m.keep);
        }
        s.disk.history.truncate(m.keep);
        s.disk.last_zxid = m.zxid;
        s.disk.current_epoch = m.epoch;
    }
    extend(s.disk, m.keep, m.transactions);
}

// --- broadcast ---

void Zab::propose(State& s, const Context& ctx, LogValue value, Effects& effects) {
    if (!view(s, ctx).leads()) {
        return effects.note(
            "[refuses_client_not_leader] is not the leader, so the client must ask another node");
    }
    const Epoch epoch = s.memory.epoch;
    const Zxid zxid{epoch, s.disk.last_zxid.epoch == epoch ? s.disk.last_zxid.counter + 1 : 1};
    const Proposal proposal{epoch, s.disk.history.last_index(), {{zxid, value}}};
    extend(s.disk, proposal.after, proposal.transactions);
    effects.persist();
    for (const Learner& l : s.memory.learners) {
        if (is_synchronised(l.stage)) {
            effects.send(l.node, proposal);
        }
    }
    // In a cluster of one node, the leader alone is a quorum and can commit immediately.
    commit(s, ctx, effects);
}

void Zab::on(State& s, const Context&, NodeId from, const Proposal& m, Effects& effects) {
    if (!is_from_leader(s, from, effects) || m.epoch != s.memory.epoch ||
        !is_synchronised(s.memory.stage)) {
        return;
    }
    if (extend(s.disk, m.after, m.transactions)) {
        effects.persist();
    }
    effects.send(from, AckProposal{m.epoch, s.disk.history.last_index()});
}

void Zab::on(State& s, const Context& ctx, NodeId from, const AckProposal& m, Effects& effects) {
    if (Learner* const l = learner_of(s, from, m.epoch, effects); l != nullptr) {
        l->held = std::max(l->held, m.held);
        commit(s, ctx, effects);
    }
}

// A transaction is committed when a quorum, including the leader, has written it.
void Zab::commit(State& s, const Context& ctx, Effects& effects) {
    Memory& m = s.memory;
    const std::int64_t committed = s.disk.history.last_where([&](std::int64_t index) {
        const auto holders = static_cast<std::size_t>(std::count_if(
            m.learners.begin(), m.learners.end(), [&](auto& l) { return l.held >= index; }));
        return has_quorum(holders + 1, ctx.members);
    });
    if (m.phase != Phase::broadcast || committed <= m.committed) {
        return;
    }
    m.committed = committed;
    effects.note("[commits_transactions] commits the transactions up to number {index}", committed);
    for (const Learner& l : m.learners) {
        if (is_synchronised(l.stage)) {
            effects.send(l.node, Commit{m.epoch, committed});
        }
    }
}

void Zab::on(State& s, const Context&, NodeId from, const Commit& m, Effects& effects) {
    if (is_from_leader(s, from, effects) && m.epoch == s.memory.epoch &&
        is_synchronised(s.memory.stage)) {
        update_committed(s, m.committed);
    }
}

void Zab::update_committed(State& s, std::int64_t committed) {
    s.memory.committed =
        std::max(s.memory.committed, std::min(committed, s.disk.history.last_index()));
}

std::vector<Property<Zab>> Zab::properties() {
    auto all = Logs::properties();
    all.push_back({"a_quorum_has_the_epoch_of_a_leader", a_quorum_has_the_epoch_of_a_leader});
    return all;
}

}  // namespace electionlab
