// The space-time diagram, in which bars show roles and arrows show messages.

import { bisect, clear, clip, draw, make } from "./elements.js";
import { drawLossInLanes, laneOfWall } from "./lanes.js";
import { crossPath, drawSign, isRoutine } from "./marks.js";
import { Pane, arrowPath, overlap, timeLeft } from "./ring.js";
import { Steps } from "./steps.js";

const LANE_NAME_LENGTH = 12;
const MAX_ARROWS = 1500;
const MAX_CHUNKS = 24;
const MAX_LABELS = 80;
const WINDOW_PIXELS = 1200; // a narrower diagram shows less time, so that its labels still fit
const STEPS_PER_WINDOW = 18;
const SIGN_SCALE = 0.75;
// The marks of actions on a node, in a box from -5 to 5.
const ACTION_MARKS = {
    crash: crossPath(5), restart: "M-4-5L5 0-4 5z", pause: "M-3-5V5M3-5V5",
    resume: "M-5-5V5M-1-5L6 0-1 5z",
};

// A message as the ring draws it.
const signOf = ({ sign, label }) =>
    draw("g", { class: `el-message el-says-${sign}` }, ...drawSign(sign, label));

export class Diagram extends Pane {
    constructor(page) {
        super(page);
        this.windowMs = 120;
        this.zoomed = false;
        this.signSizes = new Map();
        this.plot = make("div", { class: "el-diagram", tabindex: 0, role: "group",
            "aria-label": "space-time diagram" });
        this.plot.addEventListener("wheel", (e) => {
            if (!e.ctrlKey) return;
            e.preventDefault();
            this.zoom(e.deltaY > 0 ? 1.25 : 0.8);
        }, { passive: false });
    }

    // Time scales range from milliseconds to minutes, so until the user zooms, the diagram shows
    // about a hundred rows of the log, and at least ten times the flight of a message. It rescales
    // only when it is far off, so it rarely jumps.
    fit() {
        const { starts, rows } = this.state.timeline, now = this.state.snapshot.now;
        const chunk = Math.max(starts.length - 2, 0);
        if (this.zoomed || rows < 20) return;
        const from = starts[chunk][1], to = Math.max(starts[starts.length - 1][1], now);
        const flights = Object.values(this.state.snapshot.pending)
            .map((p) => (p.sent === null ? 0 : timeLeft(p.at, p.sent) ?? 0));
        const ideal = Math.max((100 * (to - from)) / (rows - chunk * this.about.chunk),
            10 * (flights.find((flight) => flight > 0) ?? 0));
        if (!(ideal > 0) || (ideal < 10 * this.windowMs && ideal > this.windowMs / 4)) return;
        const power = 10 ** Math.floor(Math.log10(ideal));
        this.windowMs = clip([5, 2, 1].find((k) => k * power <= ideal) * power, 10, 1e6);
    }

    // The diagram goes by moments. A step keeps its room once the user zooms, so it is zoomed too.
    findSteps() {
        const actions = this.state.timeline.marks.filter((mark) => mark[4])
            .map(([event, ms, node, , action]) => ({ event, ms, node, action }));
        this.steps = new Steps(actions,
            this.zoomed ? this.steps.room : this.windowMs / STEPS_PER_WINDOW);
    }

    get now() {
        return this.steps.momentOf(this.page.shown, this.state.snapshot.event);
    }

    // The moment of a mark or of the start of a chunk.
    momentOf([event, ms]) {
        return this.steps.momentOf(ms, event);
    }

    momentOfRow(row) {
        return this.steps.momentOf(row.time_ns / 1e6, row.step);
    }

    zoom(factor) {
        this.zoomed = true;
        this.windowMs = clip(this.windowMs * factor, 1, 1e7);
        this.render();
    }

    render() {
        if (!this.state) return;
        const { actors, members } = this.about, large = this.page.frame.large ? 1.35 : 1;
        // A pane behind its tab has no size, but it can still be saved as a picture.
        const width = this.plot.clientWidth || 720, room = this.plot.clientHeight || 300;
        const top = 4, bottom = 20 * large;
        const lane = clip((room - top - bottom) / actors, 4, 80);
        const height = Math.floor(top + actors * lane + bottom), base = height - bottom;
        const span = (this.windowMs * width) / (WINDOW_PIXELS * large);
        const { now } = this, t0 = Math.max(now - 0.72 * span, 0), t1 = t0 + span;
        const names = this.about.labels.map((_, i) => this.about.laneName(i + 1, LANE_NAME_LENGTH));
        const nameSize = clip(lane * 0.8, 9, 14) * large;
        const margin = Math.max(30 * large,
            10 + 0.66 * nameSize * Math.max(...names.map((name) => name.length)));
        const x = (t) => margin + ((t - t0) / (t1 - t0)) * (width - margin);
        const y = (n) => top + (n - 0.5) * lane;
        // An inner SVG cuts off what lies outside of it.
        const inside = draw("svg", { x: margin, width: width - margin, height,
            viewBox: `${margin} 0 ${width - margin} ${height}` });
        const svg = draw("svg", { class: "el-space-time", viewBox: `0 0 ${width} ${height}`,
            width, height, "font-size": 11 * large }, inside);
        this.spaceTime = svg;
        clear(this.plot, svg);
        const half = lane < 20 ? 0.15 * lane : Math.min(0.3 * lane, 8 * large);
        const axes = { t0, t1, x, y, lane, base, large, half, taken: [] };
        const [arrows, bars, words] = [0, 1, 2].map(() => inside.appendChild(draw("g", {})));
        this.paintBars(bars, words, axes);
        const more = this.paintArrows(arrows, words, axes);
        this.paintMarks(bars, axes);
        // Messages after the current event are drawn paler.
        if (this.state.snapshot.event < this.state.last) {
            arrows.append(draw("rect", { class: "el-later", x: x(now), width, height }));
        }
        bars.append(draw("path", { class: "el-now", d: `M${x(now)} 0V${base + 4}` }));
        for (const [t, text] of this.steps.ticks(t0, t1, (width - margin) / large)) {
            svg.append(draw("path", { class: "el-tick", d: `M${x(t)} ${base}v4` }),
                draw("text", { class: "el-axis", x: x(t), y: height - 4, "text-anchor": "middle",
                    text }));
        }
        const skipped = Math.ceil(nameSize / lane); // in thin lanes, not every name fits
        names.forEach((text, i) => {
            if (i % skipped && i < members) return;
            svg.append(draw("text", { class: "el-lane", x: margin - 8, y: y(i + 1), dy: "0.35em",
                "text-anchor": "end", "font-size": nameSize, text }));
        });
        if (more) svg.append(draw("text", { class: "el-too-many", x: margin, y: 14, text: more }));
        svg.addEventListener("click", (e) => {
            const across = e.clientX - svg.getBoundingClientRect().left - margin;
            this.page.pause();
            this.seekTime(t0 + (span * across) / (width - margin));
        });
    }

    seekTime(t) {
        const { starts } = this.state.timeline;
        const chunk = Math.max(bisect(starts.length, (i) => this.momentOf(starts[i]) > t) - 1, 0);
        const kept = this.page.log.chunks.get(chunk);
        let event = starts.length ? starts[chunk][0] : 0;
        for (const row of kept?.rows || []) if (this.momentOfRow(row) <= t) event = row.step;
        return this.page.seek(event);
    }

    paintBars(group, words, { t0, t1, x, y, large, half, taken }) {
        const { steps } = this, last = this.state.timeline.starts.length ? this.endMs() : 0;
        const at = (view) => view && steps.momentOf(view.ms, view.event);
        // The roles after a last step by hand need room too.
        const rest = steps.after(this.state.last - 1) ? steps.room : 0;
        const end = Math.max(steps.momentOf(last) + rest, this.now);
        const { epoch_word: word, quorum_kind: kind } = this.about;
        for (let n = 1; n <= this.about.actors; n++) {
            const views = this.views[n];
            for (let i = Math.max(bisect(views.length, (k) => at(views[k]) > t0) - 1, 0);
                i < views.length && at(views[i]) <= t1; i++) {
                const { role, epoch } = views[i], left = x(Math.max(at(views[i]), t0));
                const wide = x(Math.min(at(views[i + 1]) ?? end, t1)) - left;
                if (wide < 0) continue;
                const thick = role === "down" ? 0.01 : half;
                group.append(draw("rect", { class: `el-span el-span-${role}`, x: left,
                    width: Math.max(wide, 1), y: y(n) - thick, height: 2 * thick, rx: 3 }));
                if (half < 6 * large || n > this.about.members || role === "down") continue;
                // Each bar says as much as fits into it, so the diagram needs no key.
                const matters = epoch !== "0" && (kind !== "service" || role === "leader");
                const number = matters ? `${word} ${epoch}` : "";
                const name = role === "follower" ? "" : this.about.roleName(role);
                const text = [[name, number].filter(Boolean).join(", "), name || number,
                    number && epoch].find((said) => 6.8 * large * said.length + 10 < wide);
                if (!text) continue;
                const width = 6.8 * large * text.length;
                taken.push({ x: left + 6 + width / 2, y: y(n), width, height: 2 * half });
                words.append(draw("text", { class: `el-span-text el-span-${role}`, x: left + 6,
                    y: y(n), dy: "0.35em", text }));
            }
        }
    }

    endMs() {
        const chunk = this.state.timeline.starts.length - 1;
        const rows = this.page.log.chunks.get(chunk)?.rows;
        return rows?.length ? rows[rows.length - 1].time_ns / 1e6
            : this.state.timeline.starts[chunk][1];
    }

    // Returns the messages between t0 and t1, or null if they are too many to load.
    messagesIn(t0, t1) {
        const { timeline: { starts, rows: total }, snapshot, last } = this.state;
        const size = this.about.chunk, { now } = this, found = [], sends = new Map();
        const sentAt = (message, ms) => this.steps.momentOf(ms, sends.get(message)?.step ?? 0);
        const from = Math.max(bisect(starts.length, (i) => this.momentOf(starts[i]) >= t0) - 1, 0);
        const to = bisect(starts.length,
            (i) => this.momentOf(starts[i]) > t1 + 0.25 * this.windowMs);
        if (to - from > MAX_CHUNKS) return null;
        for (const [, row] of this.page.log.rowsIn(from * size, Math.min(to * size, total))) {
            if (row.kind === "send") sends.set(row.message, row);
            if (!["deliver", "drop"].includes(row.kind) || !row.peer) continue;
            if (row.message === undefined) continue;
            const sent = row.other_ns ?? (sends.get(row.message) ?? row).time_ns;
            found.push({ ...row, at: this.momentOfRow(row), sent: sentAt(row.message, sent / 1e6),
                isCut: row.reason === "cut" });
        }
        for (const p of snapshot.event < last ? [] : Object.values(snapshot.pending)) {
            if (p.kind !== "message") continue;
            const sent = p.sent === null ? now : sentAt(p.message, p.sent);
            const far = timeLeft(p.at, now) === null;
            found.push({ ...p, sent,
                at: far ? Math.max(now, sent) + 0.12 * (t1 - t0) : this.steps.momentOf(p.at),
                isCut: snapshot.cuts.includes(`${p.peer} ${p.node}`) });
        }
        return found.filter(({ sent, at }) => at >= t0 && sent <= t1);
    }

    paintArrows(group, words, axes) {
        const { t0, t1, x, y, half } = axes, messages = this.messagesIn(t0, t1), labelled = [];
        if (!messages) return "Zoom in (+) to see the messages.";
        // The page knows the links that are cut now, and the messages show those of other times.
        const cuts = new Set([...this.state.snapshot.cuts,
            ...messages.filter(({ isCut }) => isCut).map(({ peer, node }) => `${peer} ${node}`)]);
        for (const message of messages.slice(0, MAX_ARROWS)) {
            const { peer, node, isCut } = message, lost = message.kind === "drop";
            const rim = Math.sign(node - peer) * half;
            const a = { x: x(message.sent), y: y(peer) + rim };
            const b = { x: x(message.at), y: isCut
                ? y(laneOfWall(peer, node, (n) => cuts.has(`${peer} ${n}`))) : y(node) - rim };
            group.append(draw("path", { d: arrowPath(a, b, lost || isCut ? 0 : 6),
                class: `el-arrow el-says-${message.sign} el-${message.kind}-arrow` }));
            if (lost) group.append(drawLossInLanes(b, isCut));
            if (!isRoutine(message.sign) && !isCut) labelled.push({ message, a, b });
        }
        if (labelled.length <= MAX_LABELS) this.paintLabels(words, labelled, axes);
        const hidden = messages.length - MAX_ARROWS;
        return hidden > 0 ? `Zoom in (+) to see ${hidden} more messages.` : "";
    }

    // A label lies on its arrow between two lanes, if there is room. A broadcast gets one label,
    // because the other copies only repeat it.
    paintLabels(group, arrows, { t0, t1, x, y, lane, large, taken }) {
        const seen = new Set(), scale = SIGN_SCALE * large;
        const lanes = ({ message }) => Math.abs(message.node - message.peer) || 1;
        const first = arrows.sort((a, b) => lanes(a) - lanes(b)).filter(({ message }) => {
            const key = `${message.peer} ${message.sent} ${message.label}`;
            return !seen.has(key) && seen.add(key);
        });
        for (const arrow of first) {
            const { message, a, b } = arrow, sign = signOf(message), count = lanes(arrow);
            group.append(sign);
            const key = `${message.sign} ${message.label}`;
            if (!this.signSizes.get(key)?.width) this.signSizes.set(key, sign.getBBox());
            const { width, height } = this.signSizes.get(key);
            const place = Array.from({ length: count }, (_, k) =>
                y(message.peer + (k + 0.5) * Math.sign(message.node - message.peer)))
                .map((down) => ({ x: a.x + ((down - a.y) / (b.y - a.y)) * (b.x - a.x), y: down,
                    width: scale * width + 2, height: scale * height - 2 }))
                .find((box) => box.x - box.width / 2 > x(t0) && box.x + box.width / 2 < x(t1) &&
                    box.height < lane && !taken.some((other) => overlap(box, other)));
            if (!place) {
                sign.remove();
                continue;
            }
            taken.push(place);
            sign.setAttribute("transform", `translate(${place.x} ${place.y}) scale(${scale})`);
        }
    }

    paintMarks(group, { t0, t1, x, y, lane, base }) {
        const { marks } = this.state.timeline, size = clip(lane / 24, 0.6, 1.2);
        const first = bisect(marks.length, (k) => this.momentOf(marks[k]) >= t0);
        for (const [event, ms, node, kind, action] of marks.slice(first, first + 400)) {
            const at = this.steps.momentOf(ms, event);
            if (at > t1) break;
            const add = (name, d, down, scale = 1) => group.append(draw("path", { class: name, d,
                transform: `translate(${x(at)} ${down}) scale(${scale})` },
            draw("title", { text: `${action || kind}, event ${event}` })));
            // A violation is marked above all lanes, so that it does not cover its cause.
            if (kind === "violation") add("el-violation", `M-6 0h12l-6 9zM0 9V${base}`, 0);
            else if (action === "heal") add("el-healed", `M0 0V${base}`, 0);
            else if (action === "partition" || action === "cut") add("el-cut", `M0 0V${base}`, 0);
            else if (action === "crash") add("el-cross", ACTION_MARKS.crash, y(node), size);
            else if (action in ACTION_MARKS) add("el-action", ACTION_MARKS[action], y(node), size);
        }
    }
}
