// Steps by hand take no time, but the pictures must show them in their order. So a picture goes by
// moments: a moment is the simulated time, plus some room for each step by hand before it.

import { bisect } from "./elements.js";
import { ticksOf } from "./lanes.js";

// Two crashes, or the timeouts of two nodes, are meant to be simultaneous; see traces/steps.py.
function orderMatters(actions) {
    const nodes = actions.map(({ node }) => node).filter(Boolean);
    const actsTwice = new Set(nodes).size < nodes.length;
    return actions.some(({ action }) =>
        action === "deliver" || (actsTwice && SKIPS_TIME.includes(action)));
}

export const AFTER_LAST_STEP =
    "That was the last step by hand. Play shows how the run goes on by itself.";

// The event that ends the part of a run that was staged by hand, or undefined if there is none.
// Other actions at the time of the last step, such as a crash, belong to that part.
export function lastStepOf({ marks }) {
    const steps = [...SKIPS_TIME, "drop", "start_election"];
    const [, time] = marks.findLast(([, , , , action]) => steps.includes(action)) ?? [];
    return marks.findLast(([, ms, , , action]) => action && ms === time)?.[0];
}

export class Steps {
    // `actions` are {event, ms, node, action} in order. A step gets `room` milliseconds.
    constructor(actions = [], room = 0) {
        this.room = room;
        this.all = [];
        for (let i = 0, next = 0; i < actions.length; i = next) {
            const { ms, event: first } = actions[i];
            while (actions[next]?.ms === ms) next++;
            // A single step has a time of its own, unless the nodes start at that time.
            const isSteered = (next - i > 1 || ms === 0) && orderMatters(actions.slice(i, next));
            for (let event = first; isSteered && event <= actions[next - 1].event; event++) {
                this.all.push({ event, ms, moment: ms + room * (this.all.length + 1) });
            }
        }
    }

    // The moment of a time. Of the steps at that time, those up to `event` have happened.
    momentOf(ms, event = Infinity) {
        const { all } = this;
        return ms + this.room * bisect(all.length, (i) =>
            all[i].ms > ms || (all[i].ms === ms && all[i].event > event));
    }

    // The simulated time at a moment. It stands still during the steps.
    msAt(moment) {
        const { all } = this, taken = bisect(all.length, (i) => all[i].moment > moment);
        const { ms = 0, moment: since = 0 } = all[taken - 1] ?? {};
        return Math.min(ms + (moment - since), all[taken]?.ms ?? Infinity);
    }

    // The first step after an event, if there is one.
    after(event) {
        return this.all[bisect(this.all.length, (i) => this.all[i].event > event)];
    }

    // As `ticksOf`, but the steps have their event numbers in place of times.
    ticks(from, to, width) {
        if (!this.all.length) return ticksOf(from, to, width);
        const pixels = width / (to - from), [start, end] = [from, to].map((t) => this.msAt(t));
        const times = end > start ? ticksOf(start, end, (end - start) * pixels) : [];
        const wanted = [...times.map(([ms, text]) => [this.momentOf(ms, 0), text]),
            ...this.all.map(({ moment, event }) => [moment, `event ${event}`])];
        let free = from;
        return wanted.sort(([a], [b]) => a - b).filter(([moment]) => {
            if (moment < free || moment > to - 28 / pixels) return false;
            free = moment + 60 / pixels;
            return true;
        });
    }

    // Returns the states and rows of a run with moments in place of times. The timers keep their
    // times, because they do not run down during the steps.
    spread({ states, rows }) {
        if (!this.all.length) return { states, rows };
        const sends = new Map(), ends = new Map();
        for (const { kind, message, step, time_ns: ns } of rows) {
            if (kind === "send" && !sends.has(message)) sends.set(message, step);
            if (!["deliver", "drop", "wait"].includes(kind) || message === undefined) continue;
            ends.set(message, [...ends.get(message) ?? [], { kind, step, ms: ns / 1e6 }]);
        }
        const sent = (message, ms) => this.momentOf(ms, sends.get(message) ?? 0);
        // A message that a step delivers arrives with that step, and a dropped one gets halfway.
        const due = (message, event, from, ms) => {
            const end = ends.get(message)?.find(({ step }) => step > event);
            if (!end || end.ms >= ms) return this.momentOf(ms);
            const at = this.momentOf(end.ms, end.step);
            return end.kind === "drop" ? 2 * at - from : at;
        };
        const flying = (p, event) => {
            if (p.kind !== "message" || p.at === null) return p;
            const from = sent(p.message, p.sent);
            return { ...p, sent: from, at: due(p.message, event, from, p.at) };
        };
        return {
            states: states.map((state) => ({ ...state, now: this.momentOf(state.now, state.event),
                pending: Object.fromEntries(Object.entries(state.pending)
                    .map(([key, p]) => [key, flying(p, state.event)])) })),
            rows: rows.map((row) => {
                const { kind, message, step } = row, other = row.other_ns / 1e6;
                const at = this.momentOf(row.time_ns / 1e6, step);
                const moved = { ...row, time_ns: 1e6 * at };
                if (other >= 0 && kind === "deliver") moved.other_ns = 1e6 * sent(message, other);
                if (other >= 0 && kind === "send") {
                    moved.other_ns = 1e6 * due(message, step, at, other);
                }
                return moved;
            }),
        };
    }
}
