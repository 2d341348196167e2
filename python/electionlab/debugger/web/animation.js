// Turns a run into an animation, which decides what is drawn at each moment and how fast time
// passes.
//
// Every frame is a function of the simulated time, so going back is exact. The animation has its
// own clock, in seconds. It runs fast through silence and slowly through an election, and it leaves
// enough time to read every sentence. In a run with steps by hand, its times are moments; see
// steps.js.

import { configurationOf, isJoint, membershipOf, votersOf } from "./cells.js";
import { FAR_MS, bisect, clip, patched } from "./elements.js";
import { isRoutine, runsOut } from "./marks.js";
import { sentencesOf } from "./sentences.js";
import { Steps } from "./steps.js";

// Seconds of animation per simulated millisecond, if a message takes TYPICAL_FLIGHT_MS to arrive.
const PACE = { silence: 0.0135, routine: 0.045, election: 0.25 };
const TYPICAL_FLIGHT_MS = 7.5;
export const STEP_SECONDS = 1.2; // the least time for which a step by hand is played
const MAX_WAIT = 15; // the most seconds between two sentences of a recorded run
const readingTime = (text) => Math.max(2.5, 0.8 + text.split(/\s+/).length / 3.6);
const LOST_AT = 0.42; // the share of its path that a message covers if the network loses it

export class RunAnimation {
    constructor(about, bookmarks, freeFrom) {
        this.about = about;
        this.bookmarks = bookmarks; // a teacher's sentences, each attached to an event
        this.freeFrom = freeFrom; // the page generates its own sentences after this event
        this.invites = true; // whether a sentence may suggest a crash or a repair
        this.lastStep = undefined; // playback pauses after this event; see `lastStepOf`
        this.marks = []; // the recorded actions, changes of leader and violations, as [event, ...]
        this.states = [];
        this.rows = [];
        this.recorded = { states: [], rows: [] }; // with the engine's times
        this.steps = new Steps();
        this.complete = false;
    }

    get last() {
        return this.states.length ? this.states[this.states.length - 1].event : 0;
    }
    get from() {
        return this.states[0].now;
    }
    // The first mark that is not loaded yet, unless a teacher's sentences tell that part.
    get nextMark() {
        const after = this.complete ? Infinity : Math.max(this.last, this.freeFrom);
        return this.marks.find(([event]) => event > after);
    }

    // Appends the states after consecutive events. The first is complete, and the others are diffs.
    // If they do not continue the loaded events, they replace them.
    add({ states, rows, complete, ahead }) {
        if (states[0].event !== this.last) this.recorded = { states: [], rows: [] };
        const { recorded } = this;
        let state = recorded.states.pop() || null;
        states.forEach((given, i) => {
            state = i ? patched(state, given) : given;
            recorded.states.push(state);
        });
        recorded.rows.push(...rows);
        this.until = state.now;
        // The state before an action has the action's time, but it begins with its own event.
        const first = recorded.states[0].event;
        for (const { step, time_ns: ns } of recorded.rows) {
            const own = recorded.states[step - first];
            if (own.now > ns / 1e6) recorded.states[step - first] = { ...own, now: ns / 1e6 };
        }
        this.steps = this.findSteps();
        Object.assign(this, this.steps.spread(recorded));
        this.complete = complete;
        this.ahead = ahead; // true if these events are a preview, which an action would change
        this.analyse();
        this.sentences = sentencesOf(this);
        this.computePace();
    }

    // A step gets the room of a typical flight. That room stays, so that no moment moves later.
    findSteps() {
        const { rows } = this.recorded, { all, room } = this.steps;
        const actions = rows.filter((row) => row.action)
            .map((row) => ({ ...row, event: row.step, ms: row.time_ns / 1e6 }));
        return new Steps(actions, all.length ? room : typicalFlight(rows));
    }

    // Discards everything after an event, because the user has changed the run there.
    cutAfter(event) {
        for (const run of [this, this.recorded]) {
            run.states = run.states.filter((state, i) => i === 0 || state.event <= event);
            run.rows = run.rows.filter((row) => row.step <= event);
        }
        this.bookmarks = this.bookmarks.filter((mark) => mark.event <= event);
        this.freeFrom = Math.min(this.freeFrom, event);
        if (this.lastStep > event) this.lastStep = undefined;
        this.complete = false;
    }

    // --- data that is recomputed whenever new events arrive --------------------------------------

    analyse() {
        const { actors } = this.about, lists = () => Array.from({ length: actors + 1 }, () => []);
        this.roles = lists();
        this.heard = lists();
        this.beats = lists();
        this.asked = lists(); // when each node last began a new epoch
        this.lost = [];
        this.cuts = [];
        this.reads = [];
        this.waits = new Map(); // the longest duration of each timer on any node
        const due = new Map(), sends = new Map();
        let before = null;
        for (const state of this.states) {
            if (String(state.cuts) !== String(before?.cuts ?? "")) {
                this.cuts.push({ at: state.now, sides: sidesOf(state.cuts, this.about) });
            }
            for (let n = 1; n <= actors; n++) {
                const node = state.nodes[n];
                if (node === before?.nodes[n]) continue;
                if (node.role !== before?.nodes[n].role) {
                    const { votes } = before?.nodes[n] ?? {};
                    this.roles[n].push({ at: state.now, role: node.role, votes });
                }
                if (node.epoch !== before?.nodes[n].epoch) this.asked[n].push(state.now);
                this.recordReads(n, readsOf(node), readsOf(before?.nodes[n]), state.now);
                for (const [timer, at] of Object.entries(node.timers)) {
                    const key = `${n} ${timer}`, wait = at - this.steps.msAt(state.now);
                    if (due.get(key) === at || wait > FAR_MS) continue;
                    due.set(key, at);
                    this.waits.set(timer, Math.max(this.waits.get(timer) || 0, wait));
                }
            }
            before = state;
        }
        for (const row of this.rows) {
            row.fields ??= {};
            const at = row.time_ns / 1e6;
            const { sign = "ask", label } = row;
            if (row.kind === "send" && sign === "beat") this.beats[row.node].push(at);
            if (row.kind === "deliver" && sign !== "ask") {
                this.heard[row.node].push({ at, from: row.peer, sign });
            }
            if (row.kind === "send") sends.set(row.message, row);
            if (row.kind === "drop") {
                // A message that is lost as it is sent has no time of arrival.
                const send = sends.get(row.message) ?? { ...row, other_ns: row.time_ns };
                const sent = send.time_ns / 1e6, hasFlown = send.other_ns >= 0;
                this.lost.push({ key: `lost ${row.step} ${row.message}`, from: row.peer,
                    to: row.node, sign, label, sent, at, number: row.message, event: row.step,
                    isLost: true, isCut: row.reason === "cut", hasFlown,
                    ends: hasFlown ? covered(sent, send.other_ns / 1e6, at) : LOST_AT });
            }
        }
        this.outages = this.findOutages();
        this.flight = this.steps.room || typicalFlight(this.rows);
    }

    // Returns the periods from a crash of the only leader to the event at which all agree on a new
    // one. A period with a further action is left out, because the crash alone does not explain it.
    findOutages() {
        const actions = new Map(this.rows.filter((row) => row.action).map((r) => [r.step, r]));
        const found = [];
        let from = null;
        this.states.forEach((state, i) => {
            const row = actions.get(state.event), before = this.states[i - 1];
            if (row) {
                from = row.action === "crash" && before?.nodes[row.node]?.role === "leader" &&
                    this.settled(before) ? state.now : null;
            } else if (from !== null && this.settled(state)) {
                found.push({ from, to: state.now, event: state.event });
                from = null;
            }
        });
        return found;
    }

    recordReads(node, now, then, at) {
        if (!now || !then) return;
        if (now.waiting > then.waiting) this.reads.push({ at, node, sign: "ask" });
        if (now.answered > then.answered) this.reads.push({ at, node, sign: "yes" });
        if (now.refused > then.refused) this.reads.push({ at, node, sign: "no" });
    }

    // --- one moment ------------------------------------------------------------------------------

    stateAt(t) {
        return this.states[Math.max(bisect(this.states.length, (i) => this.states[i].now > t) - 1,
            0)];
    }

    nodeAt(n, t) {
        const state = this.stateAt(t), node = state.nodes[n];
        const roles = this.roles[n];
        const since = roles[Math.max(bisect(roles.length, (i) => roles[i].at > t) - 1, 0)].at;
        const role = node.role === "down" && `start${n}` in state.pending ? "absent" : node.role;
        const timeout = this.timeoutOf(n, state);
        const left = timeout ? clip((timeout.due - this.steps.msAt(t)) / timeout.total, 0, 1) : 0;
        return { role, since, left, node, tally: this.tallyAt(n, node, since, t),
            membership: membershipOf(n, state, this.about) };
    }

    // Returns when a node's next timeout is `due` and its longest duration, if it has one. A lease
    // comes first. A service with a queue counts down the session of the first in line.
    timeoutOf(n, { now, nodes: { [n]: { role, values = [], timers } } }) {
        const lease = values.map((value) => value.items?.[0] ?? value).find(runsOut);
        // Where a service decides, the timers of those who wait for it say little.
        const isIdle = this.about.quorum_kind === "service" && role !== "leader";
        const all = lease ? [{ due: lease.until_ms, total: lease.total_ms }]
            : Object.entries(n > this.about.members || isIdle ? {} : timers)
                .filter(([timer]) => this.about.isTimeout(timer))
                .map(([timer, due]) => ({ due, total: this.waits.get(timer) }));
        return all.filter(({ due, total }) => due - now <= FAR_MS && total > 0)
            .sort((a, b) => a.due - b.due)[0];
    }

    // Returns each timeout of a node, `from` its start `to` the time when it is reset or runs out.
    timeoutsOf(n) {
        const found = [], isSame = (a, b) => Math.abs(a - b) < 1e-6;
        let running = null;
        this.states.forEach((state, i) => {
            if (state.nodes[n] === this.states[i - 1]?.nodes[n]) return;
            const next = this.timeoutOf(n, state), { now } = state;
            if (next) next.due = this.steps.momentOf(next.due);
            if (isSame(next?.due, running?.due)) return;
            if (running && !isSame(now, running.due)) running.to = Math.min(running.to, now);
            running = next && { ...next, from: now, to: Math.min(next.due, this.to + 1e-6) };
            if (running) found.push(running);
        });
        return found.filter(({ from, to }) => to > from);
    }

    // Returns the restarts, each with the time `from` which its node was down. That may be no time.
    restarts() {
        return this.rows.filter((row) => row.action === "restart" && row.node).map((row) => {
            const at = row.time_ns / 1e6, { node } = row;
            const before = this.roles[node].findLast((period) => period.at < at - 1e-6);
            return { node, at, from: before?.role === "down" ? before.at : at };
        });
    }

    // Returns how many voters are for and against a node, or null if it does not count them. A
    // leader counts its votes at first, and later those who answered its last three heartbeats.
    tallyAt(n, node, since, t) {
        const { role } = node, configuration = configurationOf(node);
        if (n > this.about.members || isJoint(configuration) || ["down", "paused"].includes(role)) {
            return null;
        }
        const voters = votersOf(configuration, this.about);
        const heard = (from, test) => new Set(this.heard[n]
            .filter((x) => x.at >= from && x.at <= t && test(x.sign)).map((x) => x.from));
        const beats = [...new Set(this.beats[n].filter((at) => at >= since && at <= t))];
        if (role === "leader" && (this.about.quorum || configuration) && beats.length >= 3 &&
            this.heard.some((all) => all.some((x) => x.sign === "ack" && voters.includes(x.from)))) {
            const behind = heard(beats.at(-3), (sign) => sign !== "no").add(n);
            return { voters: voters.length, yes: voters.filter((k) => behind.has(k)).length, no: 0,
                needed: majorityOf(voters), isHeard: true };
        }
        // A leader that forgets its votes has won with one more than it had as a candidate.
        const won = this.roles[n].findLast(({ at }) => at <= t)?.votes;
        const votes = node.votes ?? (role === "leader" && won && { ...won, count: won.count + 1 });
        if (!votes) return null;
        const asked = Math.max(this.asked[n].findLast((at) => at <= t) ?? since, since);
        const against = heard(asked, (sign) => sign === "no");
        return { voters: voters.length, yes: votes.count, needed: votes.needed,
            no: role === "leader" ? 0 : against.size };
    }

    // Returns the latest request of a client to each node, until shortly after its answer. A
    // leader that hears no majority has to let its client wait, which counts as a no.
    readsAt(t, s) {
        const latest = new Map(this.reads.filter(({ at }) => at <= t).map((x) => [x.node, x]));
        const answered = this.reads.findLast(({ at, sign }) => at <= t && sign === "yes");
        const isFresh = ({ at }) => s - this.secondsAt(at) < 6;
        const waits = (read) => read.sign === "ask" && this.nodeAt(read.node, t).role === "leader";
        const reads = [...latest.values()], anyWaits = reads.some(waits);
        return reads.filter((read) => waits(read) ||
            (read.sign !== "ask" && (anyWaits || isFresh(read)))).map(({ node, sign, at }) => {
            const { tally } = this.nodeAt(node, t);
            const isLate = answered?.at >= at && tally?.isHeard && tally.yes < tally.needed;
            return { node, sign: sign === "ask" && isLate ? "no" : sign };
        });
    }

    // Returns the visible messages. `share` is the fraction of its path that a message has covered,
    // and a lost one `ends` at such a fraction. If its link `isCut`, the wall stops it instead.
    messagesAt(t, s) {
        const found = [], { pending, cuts } = this.stateAt(t), cut = new Set(cuts);
        for (const [key, p] of Object.entries(pending)) {
            if (p.kind !== "message" || p.at === null) continue;
            found.push({ key, from: p.peer, to: p.node, sign: p.sign ?? "ask", label: p.label,
                sent: p.sent, number: p.message, share: covered(p.sent, p.at, t), faded: 0,
                isCut: cut.has(`${p.peer} ${p.node}`) });
        }
        for (const lost of this.lost) {
            // A message that is lost as it is sent flies for a moment, so that the reader sees it.
            const { at, hasFlown } = lost, end = hasFlown ? at : at + this.flight;
            if (t < at || t - end > 100 * this.flight) continue;
            const faded = clip((s - this.secondsAt(end)) / 0.5, 0, 1);
            if (faded < 1) found.push({ ...lost, faded, share: covered(at, end, t) });
        }
        return found;
    }

    // The sides of a partitioned network, and how far they have drifted apart, 0 to 1.
    partitionAt(t, s) {
        const i = bisect(this.cuts.length, (k) => this.cuts[k].at > t) - 1;
        const now = this.cuts[i], before = this.cuts[i - 1];
        const passed = now ? ease((s - this.secondsAt(now.at)) / 0.8) : 0;
        if (now?.sides) return { sides: now.sides, gap: before?.sides ? 1 : passed };
        return before?.sides && passed < 1 ? { sides: before.sides, gap: 1 - passed, isOver: true }
            : null;
    }

    // --- time ------------------------------------------------------------------------------------

    get to() {
        const now = this.steps.momentOf(this.until ?? this.states.at(-1).now);
        const last = this.sentences?.at(-1);
        // When a run has ended, the animation continues until its last sentence has been shown.
        return this.complete && last ? Math.max(now, last.at + this.flight) : now;
    }

    // True if no election is in progress: one node leads, and all live voters follow it.
    settled(state) {
        const members = Object.values(state.nodes).slice(0, this.about.members);
        const live = members.filter((x, i) => x.role !== "down" &&
            membershipOf(i + 1, state, this.about) === "voter");
        const [leader, rival] = members.filter((x) => x.role === "leader");
        const starting = Object.keys(state.nodes)
            .some((n) => state.pending[`start${n}`]?.at <= state.now);
        return live.includes(leader) && !rival && !starting &&
            live.every((x) => x.leader === leader.leader);
    }

    computePace() {
        const span = Math.max(this.to - this.from, this.flight);
        const grid = Math.max(this.flight / 30, span / 1e5), count = Math.ceil(span / grid);
        const scale = (grid * TYPICAL_FLIGHT_MS) / this.flight;
        const weight = new Float64Array(count).fill(PACE.silence * scale);
        const slot = (t) => clip(Math.round((t - this.from) / grid), 0, count);
        const calm = this.states.map((state) => this.settled(state));
        const told = new Set(this.sentences.map(({ at }) => at));
        for (const row of this.rows) {
            if (row.kind !== "deliver" && row.kind !== "drop") continue;
            const at = row.time_ns / 1e6, sent = row.other_ns === undefined ? at
                : row.other_ns / 1e6;
            // A message that leaves together with a sentence is what that sentence is about.
            const routine = isRoutine(row.sign) ||
                (calm[row.step - this.states[0].event] && !told.has(sent));
            const pace = (routine ? PACE.routine : PACE.election) * scale;
            for (let i = slot(sent); i < slot(at); i++) if (weight[i] < pace) weight[i] = pace;
        }
        const fit = (from, to, least, most) => {
            const part = weight.subarray(from, to), sum = part.reduce((a, b) => a + b, 0);
            const stretch = clip(sum, least, Math.max(least, most)) / sum;
            part.forEach((own, k) => { part[k] = own * stretch; });
        };
        this.sentences.forEach(({ at, text, until = Infinity }, i) => {
            const next = this.sentences[i + 1], end = slot(next ? next.at : this.to);
            const gone = Math.min(slot(until), end);
            const most = next || this.complete ? MAX_WAIT : Infinity;
            fit(slot(at), gone, readingTime(text), most);
            fit(gone, end, 0, most);
        });
        for (const { moment } of this.steps.all) {
            fit(slot(moment - this.steps.room), slot(moment), STEP_SECONDS, Infinity);
        }
        // Smooth the pace by slowing down the neighbours of slow parts. It then changes by at most
        // a factor of e in a third of a second.
        const soften = (i, beside) => {
            weight[i] = Math.max(weight[i], weight[beside] * Math.exp(-3 * weight[beside]));
        };
        for (let i = 1; i < count; i++) soften(i, i - 1);
        for (let i = count - 2; i >= 0; i--) soften(i, i + 1);
        this.seconds = new Float64Array(count + 1);
        for (let i = 0; i < count; i++) this.seconds[i + 1] = this.seconds[i] + weight[i];
        this.grid = grid;
    }

    get length() {
        return this.seconds[this.seconds.length - 1];
    }

    secondsAt(t) {
        const count = this.seconds.length - 1, x = clip((t - this.from) / this.grid, 0, count);
        const i = Math.min(Math.floor(x), count - 1);
        return this.seconds[i] + (this.seconds[i + 1] - this.seconds[i]) * (x - i);
    }

    timeAt(s) {
        const i = clip(bisect(this.seconds.length, (k) => this.seconds[k] > s) - 1, 0,
            this.seconds.length - 2);
        const part = (s - this.seconds[i]) / (this.seconds[i + 1] - this.seconds[i]);
        return Math.min(this.from + this.grid * (i + clip(part, 0, 1)), this.to);
    }

    // Returns the periods in which each node was leader, for the timeline.
    tenures() {
        const found = [];
        for (let n = 1; n <= this.about.members; n++) {
            this.roles[n].forEach(({ at, role }, i) => {
                if (role === "leader") found.push({ node: n, from: at,
                    to: this.roles[n][i + 1]?.at ?? this.to });
            });
        }
        return found.filter(({ from, to }) => to > from).sort((a, b) => a.from - b.from);
    }
}

// The median time that the first messages of a run are due to take.
function typicalFlight(rows) {
    const flights = rows.filter((row) => row.kind === "send")
        .map((row) => row.other_ns / 1e6 - row.time_ns / 1e6)
        .filter((flight) => flight > 0 && flight < FAR_MS).slice(0, 400).sort((a, b) => a - b);
    return flights[flights.length >> 1] ?? TYPICAL_FLIGHT_MS;
}

// How much of a period has passed at the time t, from 0 to 1.
const covered = (from, to, t) => (to > from ? clip((t - from) / (to - from), 0, 1) : 1);

const ease = (x) => {
    const y = clip(x, 0, 1);
    return y * y * (3 - 2 * y);
};

const readsOf = (node) => node?.memory?.reads ?? node?.memory?.extensions?.reads ?? null;

export const majorityOf = (voters) => (voters.length >> 1) + 1;

// The epoch that is written into a member, such as "term 2", or "" if its values say more.
export function epochShown({ epoch, epoch_text: text = String(epoch), values = [] }, about) {
    const isValue = text !== String(epoch) && values.some((value) => value.text === text);
    return Number(epoch) > 0 && !isValue && about.quorum_kind !== "service"
        ? `${about.epoch_word} ${text}` : "";
}

// The two sides of a network that is split in two, or null. A service may be on neither side.
export function sidesOf(cuts, about) {
    const cut = new Set(cuts), touched = new Set(cuts.flatMap((pair) => pair.split(" ")));
    const all = about.labels.map((_, i) => i + 1)
        .filter((n) => n <= about.members || touched.has(String(n)));
    const isFar = (n) => cut.has(`1 ${n}`);
    const exact = cuts.length && all.every((a) =>
        all.every((b) => cut.has(`${a} ${b}`) === (isFar(a) !== isFar(b))));
    return exact ? [all.filter((n) => !isFar(n)), all.filter(isFar)] : null;
}
