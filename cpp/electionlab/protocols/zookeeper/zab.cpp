// The rules of Zab, with the numbers that they have in docs/protocols/zab.md. The messages, the
// state and the options are in zab.h.
#include "electionlab/protocols/zookeeper/zab.h"

#include <algorithm>
#include <string>

#include "electionlab/node/protocol_of.h"

namespace electionlab {

namespace {

// Returns an iterator to the entry for `node`, or to the place where it would be inserted. The list
// must be sorted by node id. Index `node - 1` is tried before the binary search, because the entry
// is there if no node is missing.
template <class Entries>
auto place_of(Entries& entries, NodeId node) {
    if (node <= entries.size() && entries[node - 1].node == node) {
        return entries.begin() + (node - 1);
    }
    return std::lower_bound(entries.begin(), entries.end(), node,
                            [](const auto& entry, NodeId wanted) { return entry.node < wanted; });
}

template <class Entry>
Entry& entry_of(std::vector<Entry>& entries, NodeId node) {
    const auto place = place_of(entries, node);
    if (place != entries.end() && place->node == node) {
        return *place;
    }
    Entry fresh;
    fresh.node = node;
    return *entries.insert(place, fresh);
}

template <class Entry>
const Entry* find(const std::vector<Entry>& entries, NodeId node) {
    const auto place = place_of(entries, node);
    return place != entries.end() && place->node == node ? &*place : nullptr;
}

// Returns whether two received votes (ballots) agree. If either sender is still looking for a
// leader, the votes and their election rounds must match exactly. If both senders have already
// decided on a leader, only that leader and its epoch must match, because the senders may have
// decided in different rounds.
bool same(const Zab::Ballot& a, const Zab::Ballot& b) {
    if (a.state == Zab::Peer::looking || b.state == Zab::Peer::looking) {
        return a.vote == b.vote && a.round == b.round;
    }
    return a.vote.leader == b.vote.leader && a.vote.peer_epoch == b.vote.peer_epoch;
}

// Returns a node's vote for itself.
ZabVote own_vote(const Zab::State& s, NodeId self) {
    return {self, s.disk.last_zxid, s.disk.current_epoch};
}

}  // namespace

// --- the election: FastLeaderElection (rules 1 to 5) ---------------------------------------------

// Rule 1. A looking node begins a new round, votes for itself and notifies all others.
void Zab::look_for_leader(State& s, const Context& ctx, Effects& effects) {
    const Epoch round = s.memory.round + 1;
    const std::int64_t committed = s.memory.committed;
    s.memory = {};
    s.memory.committed = committed;
    s.memory.round = round;
    s.memory.proposal = own_vote(s, ctx.self);
    send_notifications(s, ctx, effects);
    effects.set_timer(Timer::notification, ctx.options.notification_interval(0));
    count_votes(s, ctx, effects);
}

void Zab::send_notifications(State& s, const Context& ctx, Effects& effects) {
    effects.broadcast(Notification{s.memory.proposal, s.memory.round, Peer::looking});
    s.memory.votes.put({ctx.self, s.memory.proposal, s.memory.round, Peer::looking});
}

// Rule 2. Handles the vote of a node that is looking for a leader. A vote from an earlier round
// does not count, and the caller has already answered it. If the vote is from a later round, the
// receiver joins that round. If the vote is better than the receiver's own, the receiver adopts the
// vote and broadcasts it.
void Zab::on_vote(State& s, const Context& ctx, NodeId from, const Notification& m,
                  Effects& effects) {
    if (m.round < s.memory.round) {
        return;
    }
    if (m.round > s.memory.round) {
        effects.note("[joins_round] joins round {round} of node {sender:node}", m.round, from);
        s.memory.round = m.round;
        s.memory.votes.clear();
        const Vote own = own_vote(s, ctx.self);
        s.memory.proposal = better(m.vote, own) ? m.vote : own;
        send_notifications(s, ctx, effects);
    } else if (better(m.vote, s.memory.proposal)) {
        effects.note(
            "[changes_vote] changes its vote to node {candidate:node}, which is a better candidate",
            m.vote.leader);
        s.memory.proposal = m.vote;
        send_notifications(s, ctx, effects);
    }
    const Ballot* const known = s.memory.votes.find(from);
    if (known == nullptr || known->state != Peer::looking || !better(known->vote, m.vote)) {
        s.memory.votes.put({from, m.vote, m.round, m.state});
    }
    count_votes(s, ctx, effects);
}

// Rule 3. When a quorum shares its vote, a node waits for a better one. If none has come when
// `Timer::finalize` fires, it decides.
void Zab::count_votes(State& s, const Context& ctx, Effects& effects) {
    const Ballot wanted{ctx.self, s.memory.proposal, s.memory.round, Peer::looking};
    if (!has_quorum(s.memory.votes.agreeing_with(wanted), ctx.members)) {
        return;
    }
    effects.note(
        "[awaits_better_vote] sees a quorum for node {candidate:node}, but waits in case a better "
        "vote arrives",
        s.memory.proposal.leader);
    s.memory.finalizing = true;
    effects.cancel_timer(Timer::notification);
    effects.set_timer(Timer::finalize, TimerSpec::fixed(ctx.options.finalize_wait));
}

void Zab::decide(State& s, const Context& ctx, const Vote& vote, Epoch round, Effects& effects) {
    effects.cancel_timer(Timer::notification);
    effects.cancel_timer(Timer::finalize);
    s.memory.finalizing = false;
    s.memory.votes.clear();
    s.memory.ensemble.clear();
    s.memory.decided = vote;
    s.memory.decided_round = round;
    if (vote.leader == ctx.self) {
        lead(s, ctx, effects);
    } else {
        follow(s, ctx, effects);
    }
}

// Rules 2, 3 and 5. Handles a received vote. If this node already follows or leads, and the sender
// is still looking for a leader, this node replies with the vote that won the election. If both
// nodes are looking and the sender is in an older round, this node replies with its current vote.
void Zab::on(State& s, const Context& ctx, NodeId from, const Notification& m, Effects& effects) {
    if (s.memory.peer != Peer::looking) {
        // The vote of a restarted leader has overtaken its Closed. An answer from the same round
        // would make it lead again, without followers.
        const bool is_early = s.memory.peer == Peer::following && from == s.memory.decided.leader &&
                              s.memory.stage != Stage::connecting &&
                              m.round == s.memory.decided_round;
        if (m.state == Peer::looking && !is_early) {
            effects.send(from,
                         Notification{s.memory.decided, s.memory.decided_round, s.memory.peer});
        }
        return;
    }
    if (m.state == Peer::looking && m.round < s.memory.round) {
        effects.note(
            "[answers_older_round] is already in round {round}, so it sends its vote to node "
            "{sender:node}",
            s.memory.round, from);
        effects.send(from, Notification{s.memory.proposal, s.memory.round, Peer::looking});
    }
    // A node resends its own vote when a timer expires, and receiving a vote can restart that
    // timer. If every received vote did so, nodes that missed this node's vote could keep sending a
    // worse one, and this node would never resend its better vote. So the timer restarts in only
    // two cases:
    //  - The node was about to finalise the election.
    //  - The received vote is new, and the node has not resent its own vote yet.
    const Ballot* const known = s.memory.votes.find(from);
    const bool news = known == nullptr || !same(*known, {from, m.vote, m.round, m.state});
    const bool postpones = s.memory.finalizing || (news && s.memory.repeated == 0);
    if (s.memory.finalizing) {
        // This node already has a quorum, and is only waiting in case a better vote arrives. If the
        // received vote is not better, the node drops it and restarts the wait.
        if (!better(m.vote, s.memory.proposal)) {
            effects.set_timer(Timer::finalize, TimerSpec::fixed(ctx.options.finalize_wait));
            return;
        }
        effects.cancel_timer(Timer::finalize);
        s.memory.finalizing = false;
    }
    if (postpones) {
        effects.set_timer(Timer::notification,
                          ctx.options.notification_interval(s.memory.repeated));
    }
    if (m.state == Peer::looking) {
        on_vote(s, ctx, from, m, effects);
    } else {
        on_ensemble(s, ctx, from, m, effects);
    }
}

// Rule 5. Handles a vote from a node that is already following or leading. The receiver accepts a
// leader once a quorum has voted for it and the leader has confirmed that it leads. The votes may
// come from a different election round than the receiver's.
void Zab::on_ensemble(State& s, const Context& ctx, NodeId from, const Notification& m,
                      Effects& effects) {
    const Ballot ballot{from, m.vote, m.round, m.state};
    if (m.round == s.memory.round) {
        s.memory.votes.put(ballot);
        if (has_quorum(s.memory.votes.agreeing_with(ballot), ctx.members) &&
            check_leader(s, ctx, s.memory.votes, m)) {
            return decide(s, ctx, m.vote, m.round, effects);
        }
    }
    s.memory.ensemble.put(ballot);
    if (has_quorum(s.memory.ensemble.agreeing_with(ballot), ctx.members) &&
        check_leader(s, ctx, s.memory.ensemble, m)) {
        s.memory.round = m.round;
        decide(s, ctx, m.vote, m.round, effects);
    }
}

// Returns whether this node may accept the leader that the vote in `m` names.
//  - If the vote names another node, that node must itself have reported the state LEADING, so that
//    a crashed leader is not elected again and again.
//  - If the vote names this node, the vote must be from this node's current election round.
bool Zab::check_leader(const State& s, const Context& ctx, const Ballots& ballots,
                       const Notification& m) {
    if (m.vote.leader == ctx.self) {
        return m.round == s.memory.round ||
               ctx.options.mutations.has(ZabMutation::fle_backward_round);
    }
    const Ballot* const leader_ballot = ballots.find(m.vote.leader);
    return leader_ballot != nullptr && leader_ballot->state == Peer::leading;
}

// --- discovery and synchronisation (rules 6 to 8) ------------------------------------------------

// Rule 6. Each follower tells the chosen node the last epoch that it has accepted.
void Zab::follow(State& s, const Context& ctx, Effects& effects) {
    effects.note("[asks_for_epoch] follows node {leader:node} and asks for the new epoch",
                 s.memory.decided.leader);
    s.memory.peer = Peer::following;
    s.memory.stage = Stage::connecting;
    effects.send(s.memory.decided.leader, FollowerInfo{s.disk.accepted_epoch});
    effects.set_timer(Timer::connect, TimerSpec::fixed(ctx.options.connect_retry));
    effects.set_timer(Timer::read, ctx.options.init_time());
}

void Zab::lead(State& s, const Context& ctx, Effects& effects) {
    effects.note(
        "[wins_vote] wins the vote and waits for a quorum of followers to agree on a new epoch");
    s.memory.peer = Peer::leading;
    s.memory.phase = Phase::discovery;
    s.memory.epoch = s.disk.accepted_epoch + 1;
    effects.set_timer(Timer::phase, ctx.options.init_time());
    effects.set_timer(Timer::tick, ctx.options.half_tick());
    choose_epoch(s, ctx, effects);
}

// The leader waits until a quorum (including itself) has reported. Each node reports the last epoch
// that it accepted. The leader then chooses a new epoch that is higher than all reported epochs.
void Zab::on(State& s, const Context& ctx, NodeId from, const FollowerInfo& m, Effects& effects) {
    if (s.memory.peer != Peer::leading) {
        effects.send(from, Closed{});
        return;
    }
    Learner& l = entry_of(s.memory.learners, from);
    l.stage = Stage::connecting;
    l.held = 0;
    l.deadline = s.memory.tick + ctx.options.init_limit + ctx.options.sync_limit;
    if (s.memory.phase == Phase::discovery) {
        s.memory.epoch = std::max(s.memory.epoch, m.accepted_epoch + 1);
        choose_epoch(s, ctx, effects);
    } else {
        send_next_step(s, l, effects);
    }
}

void Zab::choose_epoch(State& s, const Context& ctx, Effects& effects) {
    if (!has_quorum(s.memory.learners.size() + 1, ctx.members)) {
        return;
    }
    effects.note("[proposes_epoch] proposes the new epoch {epoch}", s.memory.epoch);
    s.disk.accepted_epoch = s.memory.epoch;
    effects.persist();
    s.memory.phase = Phase::acceptance;
    effects.set_timer(Timer::phase, ctx.options.init_time());
    for (Learner& l : s.memory.learners) {
        send_next_step(s, l, effects);
    }
    accept_epoch(s, ctx, effects);
}

// Rule 7. A follower writes the new epoch to disk and replies with AckEpoch.
void Zab::on(State& s, const Context& ctx, NodeId from, const LeaderInfo& m, Effects& effects) {
    if (!is_from_leader(s, from, effects)) {
        return;
    }
    if (s.memory.stage != Stage::connecting) {
        // The leader has repeated LeaderInfo, so it missed the AckEpoch. Send the AckEpoch again.
        if (m.epoch == s.memory.epoch) {
            effects.send(from, s.memory.accepted);
        }
        return;
    }
    if (m.epoch < s.disk.accepted_epoch) {
        effects.note(
            "[refuses_older_epoch] has already accepted epoch {accepted_epoch}, so it cannot join "
            "epoch {epoch}",
            s.disk.accepted_epoch, m.epoch);
        return disconnect_and_look(s, ctx, effects);
    }
    const bool counts = m.epoch > s.disk.accepted_epoch;
    if (counts) {
        s.disk.accepted_epoch = m.epoch;
        effects.persist();
    }
    s.memory.epoch = m.epoch;
    s.memory.stage = Stage::discovered;
    s.memory.accepted = {m.epoch, counts, s.disk.current_epoch, s.disk.last_zxid};
    effects.send(from, s.memory.accepted);
    effects.cancel_timer(Timer::connect);
    effects.set_timer(Timer::read, ctx.options.init_time());
}

// Handles a follower's AckEpoch. If the follower's history is newer than the leader's, the election
// has picked the wrong leader. The leader then disconnects the follower, instead of truncating the
// follower's history.
void Zab::on(State& s, const Context& ctx, NodeId from, const AckEpoch& m, Effects& effects) {
    Learner* const l = learner_of(s, from, m.epoch, effects);
    if (l == nullptr || l->stage != Stage::connecting) {
        return;
    }
    l->stage = Stage::discovered;
    l->zxid = m.zxid;
    if (s.memory.phase != Phase::acceptance) {
        return send_next_step(s, *l, effects);
    }
    if (m.counts) {
        if (m.current_epoch > s.disk.current_epoch ||
            (m.current_epoch == s.disk.current_epoch && m.zxid > s.disk.last_zxid)) {
            effects.note(
                "[follower_is_newer] cannot lead node {follower:node}, whose history is newer",
                from);
            l->stage = Stage::gone;
            effects.send(from, Closed{});
            return;
        }
        l->accepted = true;
    }
    accept_epoch(s, ctx, effects);
}

// Rule 8. When a quorum has accepted the epoch, the chosen node sends its history in NewLeader.
// When a quorum has stored that history, it leads and sends UpToDate.
void Zab::accept_epoch(State& s, const Context& ctx, Effects& effects) {
    const auto& learners = s.memory.learners;
    const auto accepted = static_cast<std::size_t>(std::count_if(
        learners.begin(), learners.end(), [](const Learner& l) { return l.accepted; }));
    if (!has_quorum(accepted + 1, ctx.members)) {
        return;
    }
    effects.note("[quorum_accepts_epoch] has a quorum that accepts epoch {epoch}", s.memory.epoch);
    s.disk.current_epoch = s.memory.epoch;
    effects.persist();
    s.memory.phase = Phase::synchronisation;
    effects.set_timer(Timer::phase, ctx.options.init_time());
    for (Learner& l : s.memory.learners) {
        if (l.stage == Stage::discovered) {
            send_next_step(s, l, effects);
        }
    }
    establish(s, ctx, effects);
}

void Zab::on(State& s, const Context& ctx, NodeId from, const NewLeader& m, Effects& effects) {
    if (!is_from_leader(s, from, effects) || s.memory.stage == Stage::connecting ||
        m.epoch != s.memory.epoch) {
        return;
    }
    if (s.memory.stage == Stage::discovered) {
        if (m.keep > s.disk.history.last_index()) {
            effects.note(
                "[lost_history] has lost the history that it reported, so it starts a new "
                "election");
            return disconnect_and_look(s, ctx, effects);
        }
        effects.note(
            "[copies_history] copies the history of node {leader:node} and enters epoch {epoch}",
            from, m.epoch);
        synchronise(s, m, effects);
        effects.persist();
        s.memory.stage = Stage::synchronised;
        effects.set_timer(Timer::read, ctx.options.sync_time());
    }
    effects.send(from, Ack{m.epoch, s.disk.history.last_index()});
}

void Zab::on(State& s, const Context& ctx, NodeId from, const Ack& m, Effects& effects) {
    Learner* const l = learner_of(s, from, m.epoch, effects);
    if (l == nullptr || l->stage == Stage::connecting || s.memory.phase < Phase::synchronisation) {
        return;
    }
    l->deadline = s.memory.tick + ctx.options.sync_limit;
    l->held = std::max(l->held, m.held);
    commit(s, ctx, effects);
    if (s.memory.phase == Phase::synchronisation) {
        l->stage = Stage::synchronised;
        l->acknowledged = true;
        establish(s, ctx, effects);
    } else if (l->stage == Stage::discovered) {
        l->stage = Stage::synchronised;
        send_next_step(s, *l, effects);
    } else {
        // The follower is already synchronised, so this Ack is its reply to UpToDate. The handshake
        // is now complete.
        l->stage = Stage::broadcast;
    }
}

void Zab::establish(State& s, const Context& ctx, Effects& effects) {
    const auto& learners = s.memory.learners;
    const auto acknowledged = static_cast<std::size_t>(std::count_if(
        learners.begin(), learners.end(), [](const Learner& l) { return l.acknowledged; }));
    if (!has_quorum(acknowledged + 1, ctx.members)) {
        return;
    }
    effects.note("[leads_epoch] leads epoch {epoch}", s.memory.epoch);
    s.memory.phase = Phase::broadcast;
    // A quorum now has the leader's whole history, so all of that history is committed.
    s.memory.committed = s.disk.history.last_index();
    s.memory.half = false;
    s.memory.decided.peer_epoch = s.memory.epoch;
    effects.cancel_timer(Timer::phase);
    effects.set_timer(Timer::tick, ctx.options.half_tick());
    for (Learner& l : s.memory.learners) {
        if (l.stage == Stage::synchronised) {
            send_next_step(s, l, effects);
        }
    }
}

void Zab::on(State& s, const Context& ctx, NodeId from, const UpToDate& m, Effects& effects) {
    if (!is_from_leader(s, from, effects) || m.epoch != s.memory.epoch ||
        (s.memory.stage != Stage::synchronised && s.memory.stage != Stage::broadcast)) {
        return;
    }
    if (s.memory.stage == Stage::synchronised) {
        effects.note("[follows_in_epoch] follows node {leader:node} in epoch {epoch}", from,
                     m.epoch);
        s.memory.stage = Stage::broadcast;
        if (!ctx.options.mutations.has(ZabMutation::fle_mixed_epochs)) {
            // Store the new epoch in the winning vote. The node sends this vote to peers that are
            // looking for a leader. A peer joins only if the leader and its followers report the
            // same epoch.
            s.memory.decided.peer_epoch = m.epoch;
        }
    }
    effects.set_timer(Timer::read, ctx.options.sync_time());
    update_committed(s, m.committed);
    effects.send(from, Ack{m.epoch, s.disk.history.last_index()});
}

// Sends the leader's next handshake message to a follower (a "learner" in ZooKeeper). Sends nothing
// if the leader has not yet reached the phase to which that message belongs.
void Zab::send_next_step(const State& s, Learner& l, Effects& effects) {
    l.waited = false;
    const Epoch epoch = s.memory.epoch;
    switch (l.stage) {
        case Stage::connecting:
            if (s.memory.phase >= Phase::acceptance) {
                effects.send(l.node, LeaderInfo{epoch});
            }
            return;
        case Stage::discovered:
            if (s.memory.phase >= Phase::synchronisation) {
                effects.send(l.node, synchronisation(s, l));
            }
            return;
        case Stage::synchronised:
            if (s.memory.phase == Phase::broadcast) {
                effects.send(l.node, UpToDate{epoch, s.memory.committed});
            }
            return;
        case Stage::broadcast:
            if (l.held < s.disk.history.last_index()) {
                effects.send(l.node, Proposal{epoch, l.held, s.disk.history.after(l.held)});
            }
            effects.send(l.node, Ping{epoch, s.memory.committed});
            return;
        case Stage::gone:
            return;
    }
}

// --- pings, timeouts and connections (rule 9) ----------------------------------------------------

// The leader pings its followers every half tick. On every full tick, it also checks that a quorum
// is still connected, and resends any handshake message that has gone unanswered for a tick.
void Zab::half_tick(State& s, const Context& ctx, Effects& effects) {
    s.memory.half = !s.memory.half;
    const bool tick = !s.memory.half;
    if (tick && s.memory.phase == Phase::broadcast) {
        ++s.memory.tick;
        close_silent(s, effects);
        const auto& learners = s.memory.learners;
        const auto connected =
            std::count_if(learners.begin(), learners.end(),
                          [](const Learner& l) { return l.stage != Stage::gone; });
        if (!has_quorum(static_cast<std::size_t>(connected) + 1, ctx.members)) {
            effects.note(
                "[loses_quorum] has lost its quorum of followers, so it starts a new election");
            return disconnect_and_look(s, ctx, effects);
        }
    }
    for (Learner& l : s.memory.learners) {
        if (l.stage == Stage::broadcast || (tick && l.waited)) {
            send_next_step(s, l, effects);
        } else {
            l.waited = l.waited || tick;
        }
    }
    effects.set_timer(Timer::tick, ctx.options.half_tick());
}

void Zab::close_silent(State& s, Effects& effects) {
    for (Learner& l : s.memory.learners) {
        if (l.stage != Stage::gone && s.memory.tick > l.deadline) {
            effects.note(
                "[closes_connection] has not heard from node {follower:node} for too long, so it "
                "closes the connection",
                l.node);
            l.stage = Stage::gone;
            effects.send(l.node, Closed{});
        }
    }
}

// A ping shows that its sender is alive. If the receiver is the leader, it extends the deadline for
// hearing from that follower. If the receiver is a follower, it restarts its timeout for hearing
// from the leader, and answers with a ping.
void Zab::on(State& s, const Context& ctx, NodeId from, const Ping& m, Effects& effects) {
    if (s.memory.peer == Peer::leading) {
        if (Learner* const l = learner_of(s, from, m.epoch, effects); l != nullptr) {
            l->deadline = s.memory.tick + ctx.options.sync_limit;
        }
        return;
    }
    if (!is_from_leader(s, from, effects) || m.epoch != s.memory.epoch ||
        s.memory.stage != Stage::broadcast) {
        return;
    }
    effects.set_timer(Timer::read, ctx.options.sync_time());
    update_committed(s, m.committed);
    effects.send(from, Ping{m.epoch, s.memory.committed});
}

// A timer ends each wait. `notification` repeats the vote (rule 4), `finalize` ends the election
// (rule 3), and the others belong to rules 6 to 9.
void Zab::on_timer(State& s, const Context& ctx, Timer timer, Effects& effects) {
    switch (timer) {
        case Timer::notification:
            effects.note("[resends_vote] has no quorum yet, so it resends its vote");
            ++s.memory.repeated;
            send_notifications(s, ctx, effects);
            effects.set_timer(Timer::notification,
                              ctx.options.notification_interval(s.memory.repeated));
            return;
        case Timer::finalize:
            effects.note(
                "[accepts_quorum_choice] has received no better vote, so it accepts the quorum's "
                "choice of node {leader:node}",
                s.memory.proposal.leader);
            return decide(s, ctx, s.memory.proposal, s.memory.round, effects);
        case Timer::connect:
            effects.send(s.memory.decided.leader, FollowerInfo{s.disk.accepted_epoch});
            effects.set_timer(Timer::connect, TimerSpec::fixed(ctx.options.connect_retry));
            return;
        case Timer::read:
            effects.note(
                "[elected_leader_times_out] has not heard from node {leader:node} in time, so it "
                "starts a new election",
                s.memory.decided.leader);
            return disconnect_and_look(s, ctx, effects);
        case Timer::phase:
            effects.note(
                "[followers_time_out] did not get a quorum of followers in time, so it starts a "
                "new election");
            return disconnect_and_look(s, ctx, effects);
        case Timer::tick:
            return half_tick(s, ctx, effects);
    }
}

void Zab::on(State& s, const Context& ctx, NodeId from, const Closed&, Effects& effects) {
    if (s.memory.peer == Peer::leading) {
        if (Learner* const l = learner(s, from); l != nullptr) {
            effects.note("[loses_connection] loses its connection to node {peer:node}", from);
            l->stage = Stage::gone;
        }
        return;
    }
    if (s.memory.peer != Peer::following || s.memory.decided.leader != from) {
        return;
    }
    if (s.memory.stage == Stage::connecting && ++s.memory.refusals < ctx.options.connect_tries) {
        effects.note(
            "[retries_connection] is refused by node {leader:node}, but retries because that node "
            "may still become leader",
            from);
        return;
    }
    effects.note(
        "[loses_leader_connection] loses its connection to node {leader:node}, so it starts a new "
        "election",
        from);
    disconnect_and_look(s, ctx, effects);
}

// The node stops leading or following, closes its connections and starts a new election.
void Zab::disconnect_and_look(State& s, const Context& ctx, Effects& effects) {
    if (s.memory.peer == Peer::following) {
        effects.send(s.memory.decided.leader, Closed{});
        effects.cancel_timer(Timer::connect);
        effects.cancel_timer(Timer::read);
    } else {
        for (const Learner& l : s.memory.learners) {
            if (l.stage != Stage::gone) {
                effects.send(l.node, Closed{});
            }
        }
        effects.cancel_timer(Timer::phase);
        effects.cancel_timer(Timer::tick);
    }
    look_for_leader(s, ctx, effects);
}

// Returns whether the sender is this node's leader. If not, replies with Closed, which models a
// refused connection. A follower is connected only to its leader.
bool Zab::is_from_leader(const State& s, NodeId from, Effects& effects) {
    if (s.memory.peer == Peer::following && s.memory.decided.leader == from) {
        return true;
    }
    effects.send(from, Closed{});
    return false;
}

auto Zab::learner(State& s, NodeId node) -> Learner* {
    const Learner* const found = find(s.memory.learners, node);
    return found == nullptr || found->stage == Stage::gone ? nullptr : const_cast<Learner*>(found);
}

// Returns the leader's record of the follower `from`. If the follower is not connected to this
// node, sends it Closed and returns null. Also returns null if `epoch` is not the leader's epoch.
auto Zab::learner_of(State& s, NodeId from, Epoch epoch, Effects& effects) -> Learner* {
    Learner* const found = s.memory.peer == Peer::leading ? learner(s, from) : nullptr;
    if (found == nullptr) {
        effects.send(from, Closed{});
    }
    return found != nullptr && epoch == s.memory.epoch ? found : nullptr;
}

// --- counting votes ------------------------------------------------------------------------------

const Zab::Ballot* Zab::Ballots::find(NodeId node) const { return electionlab::find(all_, node); }

void Zab::Ballots::put(const Ballot& ballot) {
    Ballot& entry = entry_of(all_, ballot.node);
    agreeing_ -= same(entry, cached_) ? 1 : 0;
    entry = ballot;
    agreeing_ += same(entry, cached_) ? 1 : 0;
}

std::size_t Zab::Ballots::agreeing_with(const Ballot& ballot) {
    if (!(cached_.vote == ballot.vote && cached_.round == ballot.round &&
          cached_.state == ballot.state)) {
        cached_ = ballot;
        agreeing_ = static_cast<std::size_t>(std::count_if(
            all_.begin(), all_.end(), [&](const Ballot& b) { return same(b, cached_); }));
    }
    return agreeing_;
}

// --- what the simulator and the model checker call -----------------------------------------------

// With an initial leader, every node starts as if it had just received that leader's UpToDate.
void Zab::on_start(State& s, const Context& ctx, Effects& effects) {
    const NodeId leader = ctx.initial_leader;
    if (leader == no_node) {
        return look_for_leader(s, ctx, effects);
    }
    effects.persist();
    const Epoch epoch = s.disk.current_epoch;
    s.memory.round = s.memory.decided_round = 1;
    s.memory.decided = {leader, s.disk.last_zxid, epoch};
    s.memory.epoch = epoch;
    s.memory.committed = s.disk.history.last_index();
    if (leader != ctx.self) {
        s.memory.peer = Peer::following;
        s.memory.stage = Stage::broadcast;
        effects.set_timer(Timer::read, ctx.options.sync_time());
        return;
    }
    s.memory.peer = Peer::leading;
    s.memory.phase = Phase::broadcast;
    for (NodeId node = 1; node <= ctx.members; ++node) {
        if (node != ctx.self) {
            s.memory.learners.push_back({node, Stage::broadcast, ctx.options.sync_limit, true, true,
                                         false, s.memory.committed});
        }
    }
    effects.set_timer(Timer::tick, ctx.options.half_tick());
}

// A restarted node tells its peers that its old connections are closed.
void Zab::on_restart(State& s, const Context& ctx, Effects& effects) {
    effects.broadcast(Closed{});
    look_for_leader(s, ctx, effects);
}

void Zab::on_command(State& s, const Context& ctx, const Command& command, Effects& effects) {
    if (const auto* request = std::get_if<Propose>(&command)) {
        return propose(s, ctx, request->value, effects);
    }
    effects.expect_leader_change();
    effects.broadcast(Closed{});
}

void Zab::on_message(State& s, const Context& ctx, NodeId from, const Message& message,
                     Effects& effects) {
    std::visit([&](const auto& m) { on(s, ctx, from, m, effects); }, message);
}

View Zab::view(const State& s, const Context& ctx) {
    const Memory& m = s.memory;
    if (m.peer == Peer::following) {
        const NodeId leader = m.stage == Stage::broadcast ? m.decided.leader : no_node;
        return {Role::follower, leader, s.disk.accepted_epoch};
    }
    if (m.peer == Peer::leading && m.phase == Phase::broadcast) {
        return {Role::leader, ctx.self, s.disk.accepted_epoch};
    }
    return {Role::candidate, no_node, s.disk.accepted_epoch};
}

auto Zab::initial_disk(const Options& options, NodeId node) -> Disk {
    Disk disk;
    if (node <= options.histories.size()) {
        const ZabHistory& h = options.histories[node - 1];
        disk = {h.current_epoch, h.current_epoch, {h.zxid_epoch, h.zxid_counter}};
        for (std::int64_t counter = 1; counter <= h.zxid_counter; ++counter) {
            disk.history.push_back({{h.zxid_epoch, counter}, counter});
        }
    }
    return disk;
}

auto Zab::warm_disk(const Options& options, NodeId, NodeId leader) -> Disk {
    Disk disk = initial_disk(options, leader);
    disk.current_epoch = 1;
    for (const ZabHistory& h : options.histories) {
        disk.current_epoch = std::max(disk.current_epoch, h.current_epoch + 1);
    }
    disk.accepted_epoch = disk.current_epoch;
    return disk;
}

// The timeout of a socket's read begins only when the follower has finished its own write. So
// init_limit, and not sync_limit, decides how slow a follower's disk may be.
WriteRules Zab::write_rules(const Options&) {
    return {.timers_after_write = std::uint64_t{1} << static_cast<unsigned>(Timer::read)};
}

// --- options and metadata ------------------------------------------------------------------------

EL_SMALL void ZabOptions::derive(const Value& given) {
    unless_given(given, "max_notification_interval_ms", max_notification_interval,
                 std::max(max_notification_interval, min_notification_interval));
}

void ZabOptions::validate(NodeId nodes) const {
    const auto positive = [](const char* name, Duration value) {
        if (value.ns <= 0) {
            invalid(name, show(value.to_ms()), "must be above 0");
        }
    };
    const auto at_least_one = [](const char* name, std::int64_t value) {
        if (value < 1 || value > 1'000'000) {
            invalid(name, show(value), "must be at least 1 and at most 1000000");
        }
    };
    if (tick.ns < 2) {
        invalid("tick_ms", show(tick.to_ms()), "must be at least 2 nanoseconds");
    }
    at_least_one("init_limit", init_limit);
    at_least_one("sync_limit", sync_limit);
    positive("finalize_wait_ms", finalize_wait);
    positive("min_notification_interval_ms", min_notification_interval);
    if (max_notification_interval < min_notification_interval) {
        invalid("max_notification_interval_ms", show(max_notification_interval.to_ms()),
                "must be at least min_notification_interval_ms");
    }
    positive("connect_retry_ms", connect_retry);
    at_least_one("connect_tries", connect_tries);
    if (longest_duration.ns / std::max(init_limit, sync_limit) < tick.ns) {
        invalid("tick_ms", show(tick.to_ms()),
                "must be at most 10^9 ms divided by init_limit and by sync_limit");
    }
    if (!histories.empty() && histories.size() != nodes) {
        invalid(
            "histories", show(detail::option_value(histories)),
            "must be empty or have one entry for each of the " + std::to_string(nodes) + " nodes");
    }
    for (const ZabHistory& h : histories) {
        if (h.zxid_epoch > h.current_epoch) {
            invalid("histories", show(detail::option_value(histories)),
                    "the epoch of a zxid must be at most the current epoch of its node");
        }
        if (h.zxid_counter > 10'000) {
            invalid("histories", show(detail::option_value(histories)),
                    "the counter of a zxid must be at most 10000");
        }
        if (h.zxid_epoch == 0 && h.zxid_counter > 0) {
            invalid("histories", show(detail::option_value(histories)),
                    "a zxid of epoch 0 must have the counter 0, because nobody led before epoch 1");
        }
    }
    // A leader proposes transactions only after a majority has entered its epoch.
    Epoch newest = 0;
    for (const ZabHistory& h : histories) {
        newest = std::max(newest, h.zxid_counter > 0 ? h.zxid_epoch : 0);
    }
    const auto entered = std::ranges::count_if(
        histories, [&](const ZabHistory& h) { return h.current_epoch >= newest; });
    if (!allow_impossible && newest > 0 && !has_quorum(static_cast<std::size_t>(entered), nodes)) {
        invalid("histories", show(detail::option_value(histories)),
                "no run of Zab produces them: there is a transaction of epoch " +
                    std::to_string(newest) +
                    ", but no majority has reached that epoch; pass allow_impossible=True to use "
                    "them anyway");
    }
}

TimerSpec ZabOptions::notification_interval(std::int64_t repeated) const {
    Duration interval = min_notification_interval;
    while (repeated-- > 0 && interval < max_notification_interval) {
        interval = interval * 2;
    }
    return TimerSpec::fixed(std::min(interval, max_notification_interval));
}

About Zab::about() {
    return {
        .name = "zab",
        .title = "Zab's fast leader election, discovery and new epoch",
        .source = "Junqueira, Reed and Serafini, DSN 2011; Medeiros 2012; ZooKeeper 3.9",
        .assumptions = "crash faults, durable epochs; timing matters only for liveness",
        .cost = "(n-1)(2n-1) to n(n-1)(n+1)/2 notifications when all start, then 7(n-1)",
        .weaknesses = "needs a majority; may wait a long time for a vote, because retries back off",
        .epochs = true,
        .majority = true,
        .uses_tcp = true,
        .workload = true,
        .family = "zab",
        .summary = "Each node votes for the node with the newest data. A majority must agree."};
}

EL_SMALL Facts Zab::facts(const Options& options, NodeId) {
    // The highest node wins a cold start, but it does not take over from another leader.
    return {.usual_leader = options.histories.empty() ? UsualLeader::any : UsualLeader::unknown,
            .heartbeat_interval = {options.tick.ns / 2},
            .streams_heartbeats = true,
            .time_scale = capped_product(options.tick, options.sync_limit),
            .election_time = capped_product(options.tick, options.init_limit) +
                             options.finalize_wait + options.max_notification_interval,
            .detection_timer = "read",
            .periods = {options.tick},
            // The leader counts whole ticks.
            .deadlines = {.reply = capped_product(options.tick, options.sync_limit - 1)}};
}

// --- invariants and properties -------------------------------------------------------------------

constexpr std::array<Invariant<Zab>, 3> Zab::invariants() {
    using Observable = electionlab::Observable<Zab>;
    return {{
        {"epochs_never_decrease",
         [](const Observable& before, const Observable& after) {
             return after.disk.accepted_epoch >= before.disk.accepted_epoch &&
                    after.disk.current_epoch >= before.disk.current_epoch;
         }},
        {"accepts_before_it_takes_part",
         [](const Observable&, const Observable& after) {
             return after.disk.current_epoch <= after.disk.accepted_epoch;
         }},
        {"leader_keeps_its_epoch",
         [](const Observable& before, const Observable& after) {
             return !before.view.leads() || !after.view.leads() ||
                    before.view.epoch == after.view.epoch;
         }},
    }};
}

EL_PROTOCOL(zab, Zab)

}  // namespace electionlab
