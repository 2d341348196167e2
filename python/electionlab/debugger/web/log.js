// The event log. Only the visible rows are drawn, and rows are fetched in chunks as needed.

import { bisect, clear, clip, make } from "./elements.js";
import { Pane } from "./ring.js";

export class Log extends Pane {
    constructor(page) {
        super(page);
        this.chunks = new Map();
        this.space = make("div", { class: "el-log-space" });
        this.list = make("div", { class: "el-log", tabindex: 0, role: "group",
            "aria-label": "log of events",
            onscroll: () => this.render() }, this.space);
    }

    rowHeight() {
        return this.page.frame.large ? 28 : 20;
    }

    // Returns the loaded rows in [first, last), and requests the missing ones.
    rowsIn(first, last) {
        const size = this.about.chunk, found = [];
        const version = String(this.state.version);
        for (let chunk = Math.floor(first / size); chunk * size < last; chunk++) {
            const kept = this.chunks.get(chunk);
            const whole = Math.min((chunk + 1) * size, this.state.timeline.rows) - chunk * size;
            const stale = !kept || (kept.rows.length < whole) ||
                (kept.rows.length < size && kept.version !== version);
            if (stale && kept?.asked !== version) this.load(chunk, version, kept);
            if (kept) {
                for (let i = Math.max(first - chunk * size, 0);
                    i < Math.min(last - chunk * size, kept.rows.length); i++) {
                    found.push([chunk * size + i, kept.rows[i]]);
                }
            }
        }
        return found;
    }

    // Returns the last few hundred rows up to an event.
    rowsUpTo(event) {
        const { starts, rows } = this.state.timeline, size = this.about.chunk;
        const after = bisect(starts.length, (i) => starts[i][0] > event);
        return this.rowsIn(Math.max(after - 3, 0) * size, Math.min(after * size, rows))
            .map(([, row]) => row).filter((row) => row.step <= event);
    }

    async load(chunk, version, kept) {
        const size = this.about.chunk, branch = this.state.branch;
        this.chunks.set(chunk, { rows: kept?.rows || [], version: kept?.version, asked: version });
        const reply = await this.page.source.ask({ do: "rows", first: chunk * size,
            last: (chunk + 1) * size });
        if (this.page.closed || reply.error || branch !== this.state.branch) return;
        this.chunks.set(chunk, { rows: reply.rows, version, asked: version });
        cancelAnimationFrame(this.loaded);
        this.loaded = requestAnimationFrame(() => {
            this.page.showRing();
            this.page.diagram.render();
            this.follow(true);
        });
    }

    // Returns the first row of an event, or the first row of its chunk if that is not loaded yet.
    rowOf(event) {
        const { starts } = this.state.timeline;
        const chunk = Math.max(bisect(starts.length, (i) => starts[i][0] >= event) - 1, 0);
        for (let c = chunk; c <= Math.min(chunk + 1, starts.length - 1); c++) {
            const rows = this.chunks.get(c)?.rows || [];
            const i = rows.findIndex((row) => row.step >= event);
            if (i >= 0) return c * this.about.chunk + i;
        }
        return chunk * this.about.chunk;
    }

    follow(loaded) {
        const total = this.state.timeline.rows;
        this.space.style.height = `${total * this.rowHeight()}px`;
        const { event } = this.state.snapshot;
        const key = `${this.state.version} ${event} ${this.list.clientHeight}`;
        const row = this.rowOf(event);
        if (key !== this.followed || (loaded && row !== this.followedRow)) {
            this.followed = key;
            this.followedRow = row;
            const at = row * this.rowHeight(), view = this.list.clientHeight;
            const fresh = this.list.scrollTop + view > at + 3 * this.rowHeight() &&
                this.list.scrollTop <= at;
            if (!fresh) this.list.scrollTop = Math.max(at - view / 2, 0);
        }
        this.render();
    }

    render() {
        if (!this.state) return;
        const total = this.state.timeline.rows, current = this.state.snapshot.event;
        const first = clip(Math.floor(this.list.scrollTop / this.rowHeight()) - 8, 0, total);
        const last = Math.min(first + Math.ceil(this.list.clientHeight / this.rowHeight()) + 16,
            total);
        const items = this.rowsIn(first, last).map(([index, row]) => {
            const main = ["start", "deliver", "drop", "timer", "action", "wait",
                "lapse"].includes(row.kind);
            const item = make("div", { class: "el-row", "data-event": row.step,
                title: `event ${row.step}: click to go there`, onclick: () => {
                    this.page.pause();
                    this.page.seek(row.step);
                } }, make("span", { class: "el-number", text: main ? row.step : "" }),
                make("span", { text: row.line.replace(/^ {1,4}/, "") }));
            item.style.top = `${index * this.rowHeight()}px`;
            item.classList.toggle("el-current", row.step === current);
            item.classList.toggle("el-future", row.step > current);
            item.classList.toggle("el-by-hand", row.kind === "action");
            item.classList.toggle("el-bad", row.kind === "violation");
            item.classList.toggle("el-leads", row.kind === "leader");
            return item;
        });
        clear(this.space, ...items);
    }
}
