// Raft's rules for replicating, committing and compacting the log (sections 5.3, 5.4.2, 7 and 8).
// Only raft_log.cpp includes this file.
#pragma once

#include <algorithm>

#include "electionlab/protocols/raft/raft_log.h"

namespace electionlab {

// --- the log -------------------------------------------------------------------------------------

void RaftLog::append(State& s, const Entry& entry) {
    s.disk.log.push_back(entry);
    if (entry.members) {
        s.disk.configurations.push_back({s.disk.log.last_index(), *entry.members});
    }
}

// If a configuration's entry is removed, the one before it takes effect again (thesis, 4.1).
void RaftLog::truncate(State& s, const Context& ctx, Index last, Effects& effects) {
    if (last >= s.disk.log.last_index()) {
        return;
    }
    effects.note("discards its entries from index {} on", last + 1);
    s.disk.log.truncate(last);
    auto& all = s.disk.configurations;
    while (all.size() > 1 && all.back().index > last &&
           !ctx.options.has(Bug::configuration_not_rolled_back)) {
        all.truncate(all.last_index() - 1);
    }
}

// --- the leader sends (5.3) ----------------------------------------------------------------------

// A new leader does not know which entries are committed. It finds out by committing a no-op (8).
void RaftLog::on_elected(State& s, const Context& ctx, Effects& effects) {
    s.memory.progress.assign(ctx.members, {s.disk.log.last_index() + 1, 0});
    if (!ctx.options.has(Bug::no_noop)) {
        append(s, {.term = s.disk.current_term});
        effects.persist();
        effects.note("appends a no-op as entry {}", s.disk.log.last_index());
    }
}

void RaftLog::on(State& s, const Context& ctx, const Propose& asked, Effects& effects) {
    if (!leads(s)) {
        return effects.note("refuses the value {} because it is not the leader", asked.value);
    }
    if (s.memory.more.transfer_to != no_node) {  // or the target might never catch up
        return effects.note("refuses the value {} because it is handing over", asked.value);
    }
    effects.note("appends the value {} as entry {}", asked.value, s.disk.log.last_index() + 1);
    replicate(s, ctx, {.term = s.disk.current_term, .value = asked.value}, effects);
}

// A follower that is more than one message behind gets the entry when it has made progress.
void RaftLog::replicate(State& s, const Context& ctx, const Entry& entry, Effects& effects) {
    append(s, entry);
    effects.persist();
    followers(s, ctx).for_each([&](NodeId node) {
        if (fits_one_message(s, ctx, node)) {
            send_entries(s, ctx, node, effects);
        }
    });
}

bool RaftLog::fits_one_message(const State& s, const Context& ctx, NodeId to) {
    return s.disk.log.last_index() - ctx.options.max_entries < s.memory.progress[to - 1].next_index;
}

// Heartbeats carry the unacknowledged entries, so they also make up for lost messages.
void RaftLog::broadcast(const State& s, const Context& ctx, const RoundHeartbeat& m,
                        Effects& effects) {
    followers(s, ctx).for_each([&](NodeId node) { send_entries(s, ctx, node, effects, m.round); });
    if (!ctx.options.variants.heartbeats_wait_for_disk) {  // entries always wait
        followers(s, ctx).for_each([&](NodeId node) { effects.send(node, Heartbeat{m.term}); });
    }
}

void RaftLog::broadcast(const State& s, const Context& ctx, const Heartbeat& m, Effects& effects) {
    broadcast(s, ctx, RoundHeartbeat{m.term, 0}, effects);
}

// A snapshot is expensive, so it is not sent until the follower rejects the entries after it.
void RaftLog::send_entries(const State& s, const Context& ctx, NodeId to, Effects& effects,
                           std::int64_t round) {
    const Index next = s.memory.progress[to - 1].next_index;
    const Index previous = std::max(next - 1, s.disk.snapshot_index);
    const Log<Entry> allowed = s.disk.log.prefix(previous + ctx.options.max_entries);
    effects.send(to, AppendEntries{s.disk.current_term, end_at(s, previous),
                                   allowed.after(previous), s.memory.commit_index, round});
}

// --- the follower receives (Figure 2, AppendEntries) ---------------------------------------------

void RaftLog::on(State& s, const Context& ctx, NodeId from, const AppendEntries& m,
                 Effects& effects) {
    const Index last = s.disk.log.last_index(), previous = m.previous.index;
    if (!Election::accepts_leader(s, ctx, from, {m.term}, effects)) {
        return effects.send(from, AppendReply{s.disk.current_term, false, last, 0});
    }
    // A snapshot covers only committed entries, and those match every later leader's.
    const bool matches = previous < s.disk.snapshot_index || end_at(s, previous) == m.previous ||
                         ctx.options.has(Bug::no_consistency_check);
    if (previous > last || !matches) {
        effects.note("rejects the entries because it has no entry {} from term {}", previous,
                     m.previous.term);
        return effects.send(from, AppendReply{m.term, false, retry_index(s, previous), m.round});
    }
    const Index last_new = store_entries(s, ctx, m, effects);
    const Index compared =
        ctx.options.has(Bug::commit_beyond_new_entries) ? s.disk.log.last_index() : last_new;
    commit(s, ctx, std::min(m.commit, compared), effects);
    effects.send(from, AppendReply{m.term, true, last_new, m.round});
}

// The leader can skip all entries of the conflicting term at once (end of 5.3).
auto RaftLog::retry_index(const State& s, Index rejected) -> Index {
    if (rejected > s.disk.log.last_index()) {
        return s.disk.log.last_index();
    }
    const Term conflict = end_at(s, rejected).term;
    return s.disk.log.last_where([&](Index index) {
        return index <= s.memory.commit_index || end_at(s, index).term < conflict;
    });
}

// Only a conflict removes entries, because a delayed message may end before acknowledged ones.
auto RaftLog::store_entries(State& s, const Context& ctx, const AppendEntries& m, Effects& effects)
    -> Index {
    const Log<Entry> before = s.disk.log;
    Index index = m.previous.index;
    for (const Entry& entry : m.entries) {
        ++index;
        if (index > s.disk.snapshot_index && end_at(s, index).term != entry.term) {
            truncate(s, ctx, index - 1, effects);
            append(s, entry);
        }
    }
    if (ctx.options.has(Bug::truncate_on_stale_append)) {
        truncate(s, ctx, std::max(index, s.disk.snapshot_index), effects);
    }
    if (s.disk.log != before) {
        effects.note("stores the entries up to index {}", index);
        if (!ctx.options.has(Bug::entries_not_persisted)) {
            effects.persist();
        }
    }
    return index;
}

// --- the leader counts (5.3, 5.4.2) --------------------------------------------------------------

void RaftLog::on(State& s, const Context& ctx, NodeId from, const AppendReply& m,
                 Effects& effects) {
    const bool is_current =
        m.term == s.disk.current_term || ctx.options.has(Bug::stale_append_reply_counted);
    if (!leads(s) || !is_current) {
        return;
    }
    Election::on(s, ctx, from, RoundHeartbeatReply{m.term, m.round}, effects);
    const Index last = s.disk.log.last_index();
    Index index = std::min(m.index, last);
    if (!m.success) {
        return back_up(s, ctx, from, index, effects);
    }
    if (ctx.options.has(Bug::match_from_log_length)) {
        index = last;
    }
    if (index <= s.memory.progress[from - 1].match_index) {
        return;
    }
    const bool all_sent = fits_one_message(s, ctx, from) &&
                          s.memory.progress[from - 1].next_index > s.disk.snapshot_index;
    s.memory.progress[from - 1] = {index + 1, index};
    // Entries leave only after they are written, so the leader's own disk has them too.
    Index& written = s.memory.progress[ctx.self - 1].match_index;
    written = std::max(written, index);
    if (index < last && !all_sent) {
        send_entries(s, ctx, from, effects);
    } else if (index == last && from == s.memory.more.transfer_to) {
        hand_over(s, ctx, effects);
    }
}

void RaftLog::back_up(State& s, const Context& ctx, NodeId from, Index hint, Effects& effects) {
    Progress& progress = s.memory.progress[from - 1];
    if (progress.match_index == s.disk.log.last_index() &&
        ctx.options.has(Bug::rejected_heartbeat_ignored)) {
        return;
    }
    if (hint < progress.match_index && ctx.options.has(Bug::lost_disk_votes)) {
        progress.match_index = 0;
    }
    const Index next = std::max(hint, progress.match_index) + 1;
    const bool is_news = next < progress.next_index;
    progress.next_index = std::min(progress.next_index, next);
    if (const Index covered = s.disk.snapshot_index; next <= covered) {
        effects.note("sends its snapshot because node {} needs the compacted entry {}", from, next);
        effects.send(from, InstallSnapshot{s.disk.current_term, s.disk.log.prefix(covered),
                                           membership_at(s, covered)});
    } else if (is_news) {
        effects.note("goes back to entry {} for node {}", next, from);
        send_entries(s, ctx, from, effects);
    }
}

// A leader that is a quorum by itself cannot rely on a follower to show that its write is done.
void RaftLog::await_own_write(State& s, const Context& ctx, Effects& effects) {
    Nodes itself;
    itself.insert(ctx.self);
    if (s.memory.writing == 0 && s.memory.commit_index < s.disk.log.last_index() &&
        s.memory.progress[ctx.self - 1].match_index < s.disk.log.last_index() &&
        is_quorum(s, ctx, itself)) {
        s.memory.writing = s.disk.log.last_index();
        effects.set_timer(Timer::written, TimerSpec::fixed({}));
    }
}

// Only an entry of the leader's own term is committed by counting. Older ones follow (Figure 8).
void RaftLog::count_replicas(State& s, const Context& ctx, Effects& effects) {
    Index best = s.memory.commit_index;
    for (const Progress& each : s.memory.progress) {
        const Index index = each.match_index;
        if (index <= best || (end_at(s, index).term != s.disk.current_term &&
                              !ctx.options.has(Bug::commit_old_terms))) {
            continue;
        }
        Nodes replicas;
        for (NodeId node = 1; node <= ctx.members; ++node) {
            if (s.memory.progress[node - 1].match_index >= index) {
                replicas.insert(node);
            }
        }
        best = is_quorum(s, ctx, replicas) ? index : best;
    }
    if (best == s.memory.commit_index) {
        return;
    }
    Nodes removed = followers(s, ctx);
    commit(s, ctx, best, effects);
    followers(s, ctx).for_each([&](NodeId node) { removed.erase(node); });
    removed.for_each([&](NodeId node) { send_entries(s, ctx, node, effects); });  // a last message
}

void RaftLog::commit(State& s, const Context& ctx, Index index, Effects& effects) {
    if (index <= s.memory.commit_index) {
        return;
    }
    effects.note("commits and applies the entries up to index {}", index);
    answer(s, index, "answers that the value {} is applied as entry {}", effects);
    s.memory.commit_index = index;
    const Index settled = membership_at(s, index).index;
    if (settled > s.disk.committed_configuration && !ctx.options.has(Bug::configuration_on_apply)) {
        s.disk.committed_configuration = settled;
        effects.persist();
    }
}

// Clients wait for exactly the uncommitted values of the leader's term, so it needs no list of
// them. The answers are notes in the trace, which python/electionlab/traces/client_history.py collects.
void RaftLog::answer(const State& s, Index last, const char* text, Effects& effects) {
    for (Index index = std::max<Index>(s.memory.commit_index, 0); leads(s) && index < last;) {
        ++index;
        if (end_at(s, index).term == s.disk.current_term && s.disk.log.at(index).value) {
            effects.note(text, *s.disk.log.at(index).value, index);
        }
    }
}

// The next leader may commit the open entries or overwrite them.
void RaftLog::on_deposed(State& s, Effects& effects) {
    answer(s, s.disk.log.last_index(),
           "answers that the value {} in entry {} may or may not commit", effects);
    if (!s.memory.change.members.empty()) {
        effects.note("answers that the change may or may not commit");
    }
    s.memory.progress.clear();
    s.memory.change = {};
    s.memory.writing = 0;
    effects.cancel_timer(Timer::written);
}

// --- snapshots (section 7, Figure 13) ------------------------------------------------------------

void RaftLog::on(State& s, const Context& ctx, const TakeSnapshot&, Effects& effects) {
    const Index applied = std::min(s.memory.commit_index, s.disk.log.last_index());
    if (applied <= s.disk.snapshot_index) {
        return effects.note("takes no snapshot because it has applied nothing new");
    }
    Membership covered = membership_at(s, applied);
    if (ctx.options.has(Bug::snapshot_forgets_members)) {
        covered.members = membership_at(s, s.disk.snapshot_index).members;
    }
    Log<Membership> kept{covered};
    for (const Membership& each : s.disk.configurations) {
        if (each.index > applied) {
            kept.push_back(each);
        }
    }
    s.disk.configurations = kept;
    s.disk.snapshot_index = applied;
    effects.persist();
    effects.note("replaces the entries up to index {} with a snapshot", applied);
}

void RaftLog::on(State& s, const Context& ctx, NodeId from, const InstallSnapshot& m,
                 Effects& effects) {
    if (!Election::accepts_leader(s, ctx, from, {m.term}, effects) || m.applied.empty()) {
        return effects.send(from, AppendReply{s.disk.current_term, false, last_log(s).index, 0});
    }
    const Index last = m.applied.last_index();
    const bool is_prefix =
        last <= s.memory.commit_index || end_at(s, last).term == m.applied.back().term;
    if (is_prefix && !ctx.options.has(Bug::stale_snapshot_installed)) {
        effects.note("keeps its log, which already has the snapshot's last entry {}", last);
    } else {
        effects.note("replaces its log with the snapshot up to index {}", last);
        Membership covered = m.configuration;
        if (ctx.options.has(Bug::install_ignores_members)) {
            covered.members = configuration(s);
        }
        s.disk.log = m.applied;
        s.disk.snapshot_index = last;
        s.disk.configurations = {covered};
        effects.persist();
    }
    commit(s, ctx, last, effects);
    effects.send(from, AppendReply{m.term, true, last, 0});
}

}  // namespace electionlab
