// The space-time diagram, in which bars show roles and arrows show messages.

const LANE_NAME_LENGTH = 12;
const MAX_ARROWS = 1500;
const MAX_CHUNKS = 24;

class Diagram extends Pane {
    constructor(page) {
        super(page);
        this.windowMs = 120;
        this.zoomed = false;
        this.plot = make("div", { class: "el-diagram", tabindex: 0, role: "group",
            "aria-label": "space-time diagram" });
        this.plot.addEventListener("wheel", (e) => {
            if (!e.ctrlKey) return;
            e.preventDefault();
            this.zoom(e.deltaY > 0 ? 1.25 : 0.8);
        }, { passive: false });
    }

    // Time scales range from milliseconds to minutes, so until the user zooms, the diagram shows
    // about a hundred rows of the log. It rescales only when it is far off, so it rarely jumps.
    fit() {
        const { starts, rows } = this.state.timeline, now = this.state.snapshot.now;
        const chunk = Math.max(starts.length - 2, 0);
        if (this.zoomed || rows < 20) return;
        const from = starts[chunk][1], to = Math.max(starts[starts.length - 1][1], now);
        const ideal = (100 * (to - from)) / (rows - chunk * this.about.chunk);
        if (!(ideal > 0) || (ideal < 4 * this.windowMs && ideal > this.windowMs / 4)) return;
        const power = 10 ** Math.floor(Math.log10(ideal));
        this.windowMs = clip([5, 2, 1].find((k) => k * power <= ideal) * power, 20, 1e6);
    }

    zoom(factor) {
        this.zoomed = true;
        this.windowMs = clip(this.windowMs * factor, 1, 1e7);
        this.render();
    }

    render() {
        if (!this.state || !this.plot) return;
        const theme = this.page.colours(), { actors } = this.about,
            large = this.page.ring.textScale();
        const width = Math.max(this.plot.clientWidth - 2, 240);
        const lane = clip((actors > 14 ? 300 : 230) / actors, 6, 44), top = 8, bottom = 22;
        const height = top + actors * lane + bottom;
        const now = this.page.shown, t0 = Math.max(now - 0.72 * this.windowMs, 0);
        const t1 = t0 + this.windowMs;
        const names = this.about.labels.map((label, i) =>
            (i >= this.about.members && typeof label === "number" ? "◻" : "") +
            this.about.shortName(i + 1, LANE_NAME_LENGTH));
        const nameSize = clip(lane * 0.8, 9, 13) * large;
        const margin = Math.max(34, 8 + 0.66 * nameSize * Math.max(...names.map((n) => n.length)));
        const x = (t) => margin + ((t - t0) / (t1 - t0)) * (width - margin - 6);
        const y = (n) => top + (n - 0.5) * lane;
        const svg = draw("svg", { class: "el-space-time", viewBox: `0 0 ${width} ${height}`,
            width, height });
        const clipId = `el-clip-${Math.random().toString(36).slice(2)}`;
        svg.append(draw("clipPath", { id: clipId }, draw("rect", { x: margin, y: 0,
            width: width - margin, height })));
        const inside = draw("g", { "clip-path": `url(#${clipId})` });
        svg.append(inside);
        this.paintBars(inside, t0, t1, x, y, lane, theme);
        const more = this.paintArrows(inside, t0, t1, x, y, theme);
        this.paintMarks(inside, t0, t1, x, y, lane, theme);
        const at = x(now);
        // Events after the current one are drawn paler.
        if (this.state.snapshot.event < this.state.last) {
            inside.append(draw("rect", { x: at, y: 0, width: Math.max(width - at, 0), height,
                fill: theme.paper, opacity: 0.55, "pointer-events": "none" }));
        }
        inside.append(draw("line", { x1: at, x2: at, y1: 0, y2: height - bottom + 4,
            stroke: theme.now,
            "stroke-width": 2 }));
        const step = 10 ** Math.floor(Math.log10(this.windowMs / 4));
        const every = [1, 2, 5, 10].map((k) => k * step).find((s) => this.windowMs / s <= 8);
        for (let t = Math.ceil(t0 / every) * every; t <= t1; t += every) {
            svg.append(draw("line", { x1: x(t), x2: x(t), y1: height - bottom + 2,
                y2: height - bottom + 6, stroke: theme.grey }),
                draw("text", { x: x(t), y: height - 5, "font-size": 11 * large, fill: theme.grey,
                    "text-anchor": "middle", text: `${Number(t.toPrecision(10))}` }));
        }
        svg.append(draw("text", { x: 2, y: height - 5, "font-size": 11 * large, fill: theme.grey,
            text: "ms" }));
        for (let n = 1; n <= actors; n++) {
            const service = this.about.kinds[n - 1] !== "member";
            if (lane < 10 && n % 2 === 0 && !service) continue; // only every second label fits
            svg.append(draw("text", { x: margin - 6, y: y(n) + 4, "text-anchor": "end",
                "font-size": nameSize, "font-weight": "bold", fill: theme.ink, class: "el-lane",
                text: names[n - 1] }));
        }
        if (more) {
            svg.append(draw("text", { x: margin + 4, y: 14, "font-size": 12, fill: theme.alarm,
                text: more }));
        }
        svg.addEventListener("click", (e) => {
            const box = svg.getBoundingClientRect();
            const t = t0 +
                ((e.clientX - box.left - margin) / (width - margin - 6)) * (t1 - t0);
            this.page.pause();
            this.seekTime(t);
        });
        this.spaceTime = svg;
        clear(this.plot, svg);
    }

    seekTime(t) {
        const { starts } = this.state.timeline;
        const chunk = Math.max(bisect(starts.length, (i) => starts[i][1] > t) - 1, 0);
        const kept = this.page.log.chunks.get(chunk);
        let event = starts.length ? starts[chunk][0] : 0;
        for (const row of kept?.rows || []) if (row.time_ns / 1e6 <= t) event = row.step;
        return this.page.seek(event);
    }

    paintBars(group, t0, t1, x, y, lane, theme) {
        const last = this.state.timeline.starts.length ? this.endMs() : 0;
        const share = { follower: 0.11, candidate: 0.22, leader: 0.3, down: 0, paused: 0.22,
            service: 0.11 };
        for (let n = 1; n <= this.about.actors; n++) {
            const views = this.views[n];
            group.append(draw("line",
                { x1: x(t0), x2: x(t1), y1: y(n), y2: y(n), stroke: theme.light,
                "stroke-dasharray": "2 4" }));
            let i = Math.max(bisect(views.length, (k) => views[k].ms > t0) - 1, 0),
                written = -Infinity;
            let number = views.slice(0, i).findLast((view) => view.role !== "down")?.epoch ?? null;
            for (; i < views.length && views[i].ms <= t1; i++) {
                const from = Math.max(views[i].ms, t0);
                const to = Math.min(i + 1 < views.length ? views[i + 1].ms
                    : Math.max(last, this.page.shown), t1);
                if (to < from) continue;
                const role = views[i].role, style = this.about.roles[role] ||
                    this.about.roles.follower;
                const half = Math.max((share[role] ?? 0.11) * lane, role === "down" ? 0 : 1.6);
                if (half) {
                    group.append(draw("rect", { x: x(from), width: Math.max(x(to) - x(from), 0.6),
                        y: y(n) - half, height: 2 * half, fill: style.colour, stroke: "#000000",
                        "stroke-width": role === "leader" ? 0.8 : 0.3,
                        "stroke-dasharray": role === "paused" ? "3 2" : null }));
                }
                const label = `${this.about.epoch_word[0]}${views[i].epoch}`, known = number;
                if (role !== "down") number = views[i].epoch; // a crashed node keeps its epoch
                if (lane > 20 && views[i].ms >= t0 && known !== null && number !== known &&
                    x(from) >= written) {
                    written = x(from) + 7 * label.length + 4;
                    group.append(draw("text",
                        { x: x(from) + 2, y: y(n) - 0.3 * lane - 1,
                        "font-size": 10 * this.page.ring.textScale(),
                        fill: theme.ink, text: label, "paint-order": "stroke",
                        stroke: theme.paper, "stroke-width": 2 }));
                }
            }
        }
    }

    endMs() {
        const chunk = this.state.timeline.starts.length - 1;
        const rows = this.page.log.chunks.get(chunk)?.rows;
        return rows?.length ? rows[rows.length - 1].time_ns / 1e6
            : this.state.timeline.starts[chunk][1];
    }

    paintArrows(group, t0, t1, x, y, theme) {
        const { starts, rows: total } = this.state.timeline, size = this.about.chunk;
        const from = Math.max(bisect(starts.length, (i) => starts[i][1] >= t0) - 1, 0);
        const to = bisect(starts.length, (i) => starts[i][1] > t1 + 0.25 * this.windowMs);
        if (to - from > MAX_CHUNKS) return "zoom in (+) to see the messages";
        const rows = this.page.log.rowsIn(from * size, Math.min(to * size, total));
        let count = 0;
        const line = (sent, sender, at, receiver, kind, lost, dashed, yes) => {
            if (at < t0 || sent > t1 || count++ >= MAX_ARROWS) return;
            const colour = this.page.signs.colour(kind);
            const a = { x: x(sent), y: y(sender) }, b = { x: x(at), y: y(receiver) };
            group.append(draw("line", { x1: a.x, y1: a.y, x2: b.x, y2: b.y, stroke: colour,
                "stroke-width": 1.1, "stroke-dasharray": dashed ? "3 3" : null,
                opacity: dashed ? 0.8 : 1 }));
            if (lost) {
                group.append(draw("path", { d: `M${b.x - 4} ${b.y - 4}l8 8m0 -8l-8 8`,
                    stroke: theme.alarm, "stroke-width": 2 }));
            } else group.append(this.page.signs.head(a, b, colour, 7));
            if (yes !== undefined) {
                group.append(this.page.signs.answer(yes, 0.7 * a.x + 0.3 * b.x,
                    0.7 * a.y + 0.3 * b.y, 6));
            }
        };
        for (const [, row] of rows) {
            if ((row.kind === "deliver" || row.kind === "drop") && row.peer &&
                row.message !== undefined) {
                const at = row.time_ns / 1e6;
                const sent = row.other_ns === undefined ? at : row.other_ns / 1e6;
                line(sent, row.peer, at, row.node, row.message_kind, row.kind === "drop", false,
                    answerIn(row.fields));
            }
        }
        for (const p of Object.values(this.state.snapshot.pending)) {
            if (p.kind !== "message" || this.state.snapshot.event < this.state.last) continue;
            const far = p.at === null || p.at - this.page.shown > FAR_MS;
            const at = far ? Math.max(this.page.shown, p.sent ?? 0) + 0.12 * this.windowMs : p.at;
            line(p.sent ?? this.page.shown, p.peer, at, p.node, p.message_kind, false, true,
                { yes: true, no: false }[categoryOf(p, this.about)]);
        }
        return count > MAX_ARROWS ? `${count - MAX_ARROWS} messages are not drawn: zoom in (+)`
            : "";
    }

    paintMarks(group, t0, t1, x, y, lane, theme) {
        const { marks } = this.state.timeline;
        let i = bisect(marks.length, (k) => marks[k][1] >= t0);
        const s = clip(lane * 0.22, 3.5, 7);
        for (let drawn = 0; i < marks.length && marks[i][1] <= t1 && drawn < 400; i++, drawn++) {
            const [event, at, node, kind, action] = marks[i];
            // A violation is marked above all lanes, so that it does not cover the event that
            // caused it.
            const px = x(at), py = node && kind !== "violation" ? y(node) : 8;
            const add = (d, fill, stroke, title) => group.append(draw("path", { d, fill, stroke,
                "stroke-width": 1.2, transform: `translate(${px} ${py})` },
                draw("title", { text: `${title}, event ${event}` })));
            const star = `M${Array.from({ length: 10 }, (_, k) => {
                const r = (k % 2 ? 0.45 : 1.15) * s, angle = (Math.PI * k) / 5;
                return `${r * Math.sin(angle)} ${-r * Math.cos(angle)}`;
            }).join("L")}Z`;
            if (kind === "leader") add(star, "#f0e442", "#000000", "begins to lead");
            else if (kind === "violation") {
                group.append(draw("line",
                    { x1: px, x2: px, y1: 0, y2: y(this.about.actors) + lane / 2,
                    stroke: theme.alarm, "stroke-width": 2, "stroke-dasharray": "6 3" }));
                add(`M0 ${s}L${-s} ${-s}H${s}Z`, theme.alarm, "#000000", "invariant broken");
            } else if (action === "crash") {
                add(`M${-s} ${-s}L${s} ${s}M${s} ${-s}L${-s} ${s}`, "none", theme.ink, "crash");
            } else if (action === "restart") add(`M${-s} ${-s}L${s} 0L${-s} ${s}Z`, theme.ink,
                theme.ink, action);
            else if (action === "pause") add(`M${-s * 0.5} ${-s}V${s}M${s * 0.5} ${-s}V${s}`,
                "none", theme.ink, action);
            else if (action === "resume") add(
                `M${-s} ${-s}V${s}M${-s * 0.3} ${-s}L${s} 0L${-s * 0.3} ${s}Z`, theme.ink,
                theme.ink, action);
            else if (["partition", "cut", "heal"].includes(action)) {
                const healed = action === "heal";
                group.append(draw("line",
                    { x1: px, x2: px, y1: 0, y2: y(this.about.actors) + lane / 2,
                    stroke: healed ? theme.grey : theme.alarm, "stroke-dasharray": healed ? "1 3"
                    : "2 3" },
                    draw("title", { text: `${action}, event ${event}` })));
            }
        }
    }
}
