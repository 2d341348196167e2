// The simulated cluster: what waits, at a node that is paused, busy or slow; and messages that a
// pause keeps from leaving.
#include <algorithm>
#include <utility>

#include "electionlab/sim/simulation.h"

namespace electionlab {

// Whether what has come must wait, which is an event: a paused node holds it, a busy one takes it
// up in turn, a slow one needs time for it.
bool Simulation::wait_for_turn(std::uint32_t slot) {
    const NodeId node = bodies_[slot].to;
    const Slot& there = slots_[node - 1];
    Line& line = lines_[node - 1];
    const bool alone = line.first == no_slot, busy = there.busy_until > now_;
    const bool takes_time =
        bodies_[slot].tags.kind == PendingKind::message && !node_config(node).processing.is_zero();
    if (!there.paused && !busy && alone && !takes_time) {
        return false;
    }
    surroundings_changed_ = true;
    (alone ? line.first : bodies_[line.last].next) = slot;
    line.last = slot;
    bodies_[slot].next = no_slot;
    WaitReason why = WaitReason::handled;
    if (there.paused) {
        ++counts_.held_by_pause;
        why = WaitReason::paused;
    } else {
        ++counts_.held_by_load;
        if (busy || !alone) {
            why = alone ? WaitReason::writing : WaitReason::busy;
        } else {
            take_up_first(node);
        }
        call_first(node);
    }
    refresh_plain(node);
    tell_wait(slot, why);
    return true;
}

// The node is free and goes on with the first that waits.
void Simulation::take_turn(NodeId node) {
    Line& line = lines_[node - 1];
    free_slot(std::exchange(line.turn, no_slot));
    const std::uint32_t slot = line.first;
    const PendingKind kind = bodies_[slot].tags.kind;
    if (kind == PendingKind::message && !line.taken_up && !node_config(node).processing.is_zero()) {
        take_up_first(node);
        call_first(node);
        return tell_wait(slot, WaitReason::handled);
    }
    line.first = bodies_[slot].next;
    line.last = line.first == no_slot ? no_slot : line.last;
    line.taken_up = false;
    refresh_plain(node);
    if (kind == PendingKind::message) {
        handle_late_message(slot);
    } else {
        const std::uint32_t timer = bodies_[slot].timer;
        const NodeId about = bodies_[slot].from;
        const auto order = static_cast<std::uint64_t>(bodies_[slot].number);
        free_slot(slot);
        if (kind == PendingKind::start) {
            handle_start(node);
        } else if (timers_.at(slot_of(node, timer, about)).order == order) {
            handle_late_timer(node, timer, about);
        } else {
            lapse(node, timer, about);
        }
    }
    call_first(node);
}

// A slow node begins to handle the message that is first in its line.
void Simulation::take_up_first(NodeId node) {
    Slot& slot = slots_[node - 1];
    const auto stream = random_stream(key_, node, Purpose::processing);
    slot.busy_until = now_ + node_config(node).processing.draw(stream.word(slot.services++));
    lines_[node - 1].taken_up = true;
}

// Sees to it that the first in line gets its turn as soon as the node is free.
void Simulation::call_first(NodeId node) {
    const Slot& slot = slots_[node - 1];
    if (lines_[node - 1].first == no_slot || lines_[node - 1].turn != no_slot || slot.paused) {
        return;
    }
    const std::uint32_t place = take_slot();
    bodies_[place].tags = {PendingKind::turn, false, 0};
    bodies_[place].to = node;
    lines_[node - 1].turn = place;
    queue_.push(QueueKey::make(std::max(now_, slot.busy_until), next_order(), place));
}

void Simulation::forget_turn(NodeId node) {
    if (const std::uint32_t turn = std::exchange(lines_[node - 1].turn, no_slot); turn != no_slot) {
        queue_.remove(turn);
        free_slot(turn);
    }
}

void Simulation::tell_wait(std::uint32_t slot, WaitReason why) {
    const Pending& what = bodies_[slot];
    begin_event(RowKind::wait, what.to);
    last_.detail = static_cast<std::uint8_t>(why);
    last_.view = views_[what.to - 1];
    if (what.tags.kind == PendingKind::message) {
        last_.peer = what.from;
        last_.message = what.number;
        last_.message_kind = static_cast<std::int8_t>(what.message_kind);
    } else if (what.tags.kind == PendingKind::timer) {
        last_.timer = static_cast<std::int8_t>(what.timer);
        last_.peer = what.from;
    }
    if (trace_) {
        TraceRow r = row_of(RowKind::wait, what.to, last_.peer);
        r.detail = last_.detail;
        r.message = last_.message;
        r.message_kind = last_.message_kind;
        r.timer = last_.timer;
        r.body = what.tags.kind == PendingKind::message ? what.body : -1;
        r.other_ns = why == WaitReason::handled ? slots_[what.to - 1].busy_until.ns : -1;
        trace_->append(r);
    }
    if (why == WaitReason::handled) {
        note_halt(what.to);
    }
}

// A leader that will handle nothing for long does not act meanwhile, as if it were paused. It acts
// again with the next thing that it handles.
void Simulation::note_halt(NodeId node) {
    View view = views_[node - 1];
    if (view.leads() && slots_[node - 1].busy_until - now_ >= long_halt) {
        view.role = Role::paused;
        change_view(node, view);
    }
}

// An expiry that had to wait, and whose timer was set anew or cancelled meanwhile.
void Simulation::lapse(NodeId node, std::uint32_t timer, NodeId about) {
    begin_event(RowKind::lapse, node);
    last_.timer = static_cast<std::int8_t>(timer);
    last_.peer = about;
    last_.view = views_[node - 1];
    if (trace_) {
        TraceRow r = row_of(RowKind::lapse, node, about);
        r.timer = last_.timer;
        trace_->append(r);
    }
}

// What waits at a node goes with it.
void Simulation::clear_line(NodeId node) {
    forget_turn(node);
    Line& line = lines_[node - 1];
    for (std::uint32_t slot = line.first; slot != no_slot;) {
        const std::uint32_t next = bodies_[slot].next;
        if (bodies_[slot].tags.kind == PendingKind::message) {
            lose(slot, DropReason::receiver_down);
        } else {
            free_slot(slot);
        }
        slot = next;
    }
    line = Line{};
    refresh_plain(node);
}

// Takes the messages that a node has not sent yet out of the queue, earliest first.
void Simulation::hold_unsent(NodeId node) {
    const std::size_t known = stopped_.size();
    queue_.for_each([&](const QueueKey& key) {
        const Pending& p = bodies_[key.slot()];
        if (p.tags.kind == PendingKind::message && p.from == node && p.sent > now_) {
            stopped_.push_back(key);
        }
    });
    const auto added = stopped_.begin() + static_cast<std::ptrdiff_t>(known);
    std::sort(added, stopped_.end(), [](const auto& a, const auto& b) { return a.before(b); });
    for (std::size_t i = known; i < stopped_.size(); ++i) {
        queue_.remove(stopped_[i].slot());
    }
}

// They leave when their writes are done, but not before now, and take the delay that they drew.
void Simulation::release_unsent(NodeId node) {
    if (stopped_.empty()) {
        return;
    }
    std::vector<Instant> latest(std::size_t{actors_} + 1);  // arrival by receiver
    std::erase_if(stopped_, [&](const QueueKey& key) {
        Pending& p = bodies_[key.slot()];
        if (p.from != node) {
            return false;
        }
        const Duration late = std::max(now_, p.sent) - p.sent;
        p.sent = p.sent + late;
        if (p.sent == now_ && network_.is_cut(p.from, p.to)) {
            ++counts_.cut;
            lose(key.slot(), DropReason::cut);
            return true;
        }
        Instant arrives = Instant{key.at} + late;
        if (network_.link(p.from, p.to).keeps_order()) {
            latest[p.to] = arrives = std::max(arrives, latest[p.to]);
            last_arrival_.at(p.from, p.to) = std::max(arrives, last_arrival_.at(p.from, p.to));
        }
        const bool as_it_was = arrives == Instant{key.at};
        queue_.push(as_it_was ? key : QueueKey::make(arrives, next_order(), key.slot()));
        return true;
    });
}

}  // namespace electionlab
