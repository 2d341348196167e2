// The full view: every event, every field, every fault, and branches side by side.

import { About } from "./about.js";
import { STEP_SECONDS } from "./animation.js";
import { BranchComparison } from "./beside.js";
import { LogCells, newestConfiguration, quorumOf } from "./cells.js";
import {
    SVG_NS, clear, clip, download, draw, isShortcut, make, ms, put, words,
} from "./elements.js";
import { Inspector, contentOf } from "./inspector.js";
import { Log } from "./log.js";
import { Menus } from "./menus.js";
import { Ring } from "./ring.js";
import { ICONS, SimpleView, iconButton } from "./simple.js";
import { Diagram } from "./space_time.js";
import { showStanding } from "./standing.js";
import { AFTER_LAST_STEP, lastStepOf } from "./steps.js";

// The panes lie side by side in a page of at least this size in em, and behind tabs otherwise.
const ROOM_FOR_ALL_PANES = { width: 78, height: 40 };
// An SVG file has no style sheet, so these properties are written into its elements.
const SVG_PROPERTIES = ["display", "visibility", "opacity", "fill", "fill-opacity", "stroke",
    "stroke-width", "stroke-dasharray", "stroke-linecap", "stroke-linejoin", "paint-order",
    "font-size", "font-weight", "text-anchor"];

export class Page {
    constructor(root, source, frame) {
        this.root = root;
        this.source = source;
        this.frame = frame;
        this.playing = false;
        this.speed = 50;
        this.shown = 0; // the moment on screen in ms, which may be later than the last event
        this.unseen = false; // the run has gone further than the page shows
        this.wanted = null;
        this.closed = false;
        this.tab = "diagram";
        this.cameFrom = frame.view instanceof SimpleView ? frame.view : null;
        source.onUpdate = (reply) => this.handleUpdate(reply);
    }

    // The simple view passes its `moment`, which usually lies between two events.
    async start(moment = 0) {
        const reply = await this.source.ask({ do: "hello" });
        this.about = new About(reply.about);
        this.ring = new Ring(this, true);
        this.diagram = new Diagram(this);
        this.log = new Log(this);
        this.inspector = new Inspector(this);
        this.beside = new BranchComparison(this);
        this.menus = new Menus(this);
        this.cells = new LogCells(this.about, this.source.readOnly ? null : (a) => this.act(a));
        this.hasLogs = Boolean(reply.snapshot.nodes[1].log);
        this.build();
        this.take(reply);
        this.shown = Math.max(this.shown, Math.min(moment, this.nextAt()));
        this.render();
        this.watchSize = new ResizeObserver(() => {
            cancelAnimationFrame(this.resized);
            this.resized = requestAnimationFrame(() => this.closed || this.showTab(this.tab));
        });
        for (const part of [this.root, this.diagram.plot]) this.watchSize.observe(part);
    }

    close() {
        this.closed = true;
        this.playing = false;
        this.source.onUpdate = () => {};
        this.watchSize?.disconnect();
    }

    async ask(request) {
        const reply = await this.source.ask({ ...request, version: this.state?.version });
        if (!this.closed) this.take(reply);
        return reply;
    }

    handleUpdate(reply) {
        if (!this.state || !reply.snapshot) return;
        const same = String(reply.version) === String(this.state.version);
        if (same || reply.timeline) this.take(reply);
        else this.ask({ do: "state" });
    }

    take(reply) {
        if (reply.error) this.say(reply.error, true);
        else if (reply.note !== undefined) this.say(reply.note);
        if (!reply.snapshot) return;
        const before = this.state;
        if (!before || before.branch !== reply.branch) {
            this.log.chunks.clear();
            this.beside.other = null;
            if (before) this.ring.past = [];
        }
        this.unseen = false;
        this.state = { ...reply, timeline: reply.timeline || before.timeline };
        if (reply.timeline && reply.timeline !== before?.timeline) this.newTimeline(
            before?.timeline);
        this.shown = clip(this.shown, reply.snapshot.now, Infinity);
        if (!this.playing) this.shown = reply.snapshot.now;
        this.render();
    }

    newTimeline(old) {
        const line = this.state.timeline;
        const same = old && line.rows >= old.rows &&
            old.starts.every((start, i) => String(start) === String(line.starts[i]));
        if (!same) this.log.chunks.clear();
        this.diagram.views = Array.from({ length: this.about.actors + 1 }, () => []);
        const { event, ms: at, node, role, epoch, epoch_text: text = epoch } = line.views;
        for (let i = 0; i < event.length; i++) {
            const views = this.diagram.views[node[i]];
            const view = { event: event[i], ms: at[i], role: role[i], epoch: String(text[i]) };
            if (view.role !== views.at(-1)?.role || view.epoch !== views.at(-1).epoch) {
                views.push(view);
            }
        }
        const leaders = line.marks.filter((mark) => mark[3] === "leader");
        const broken = line.marks.filter((mark) => mark[3] === "violation");
        this.jumps = { leader: leaders, violation: broken };
        this.diagram.fit();
        this.diagram.findSteps();
    }

    say(text, bad) {
        this.said = text;
        this.status.classList.toggle("el-bad", Boolean(bad && text));
        this.renderStatus();
    }

    // An action waits for the one before it, because at the same event it would replace that one.
    act(...actions) {
        this.menus.close();
        return this.acted = Promise.allSettled([this.acted]).then(() => this.apply(actions));
    }

    async apply(actions) {
        const { snapshot, last } = this.state;
        if (snapshot.event < last) this.log.chunks.clear();
        this.say("");
        await this.ask({ do: "act", actions, event: snapshot.event, unseen: this.unseen,
            at_ms: Math.max(this.shown, snapshot.now) });
    }

    async less() {
        await this.acted;
        if (!this.closed) await this.frame.open("simple", this.frame.chapter, this.shown);
    }

    async step() {
        this.pause();
        this.say("");
        await this.ask({ do: "step" });
    }

    deliverAll() {
        this.pause();
        this.say("");
        this.log.chunks.clear();
        return this.ask({ do: "deliver_all" });
    }

    // While a request is in flight, only the newest target is kept, so the slider does not lag.
    async seek(event) {
        this.wanted = clip(event, 0, this.state.last);
        if (this.seeking) return;
        this.seeking = true;
        while (this.wanted !== null) {
            const next = this.wanted;
            this.wanted = null;
            this.shown = 0;
            await this.ask({ do: "seek", event: next });
        }
        this.seeking = false;
    }

    back() {
        this.pause();
        this.say("");
        return this.seek(this.state.snapshot.event - 1);
    }

    pause() {
        if (!this.playing) return;
        this.playing = false;
        this.renderBar();
        this.ring.render();
    }

    play() {
        if (this.playing) return this.pause();
        this.playing = true;
        this.say("");
        this.renderBar();
        this.shown = this.state.snapshot.now;
        let last = performance.now(), stepped = -Infinity;
        const tick = async (now) => {
            if (!this.playing || this.closed) return;
            const target = this.shown + (Math.min(now - last, 100) / 1000) * this.speed;
            last = now;
            const { event } = this.state.snapshot, step = this.diagram.steps.after(event);
            if (step?.ms <= target) {
                // Advancing to their time would take all steps by hand at once.
                if (now - stepped >= 1000 * STEP_SECONDS) {
                    stepped = now;
                    await this.seek(step.event);
                    if (step.event === lastStepOf(this.state.timeline) && !this.about.by_hand) {
                        this.pause();
                        this.say(AFTER_LAST_STEP);
                    }
                }
            } else if (!this.busy) {
                this.shown = target;
                const { snapshot } = this.state;
                const live = snapshot.event >= this.state.last;
                const next = live ? this.nextAt() : 0;
                if (target >= next) {
                    this.busy = true;
                    this.unseen = live;
                    const reply = await this.source.ask(
                        { do: "advance", to_ms: target, version: this.state.version });
                    this.busy = false;
                    if (!this.playing || this.closed) return;
                    if (reply.error || reply.idle) this.pause();
                    if (reply.error || reply.snapshot.event !== snapshot.event) this.take(reply);
                }
                this.ring.render();
                this.diagram.render();
                this.renderTime();
            }
            requestAnimationFrame(tick);
        };
        requestAnimationFrame(tick);
    }

    nextAt() {
        let next = Infinity;
        for (const p of Object.values(this.state.snapshot.pending)) {
            if (p.at !== null && p.at < next) next = p.at;
        }
        return next;
    }

    button(label, title, action, attributes) {
        return make("button", { type: "button", title, "aria-label": title, text: label,
            onclick: action, ...attributes });
    }

    build() {
        const { ring, diagram, inspector, menus, beside } = this, live = !this.source.readOnly;
        const control = (icon, name, title, action) =>
            put(iconButton(icon, title, action), { "data-do": name }, []);
        this.bar = {
            back: control("back", "back", "Previous event (←)", () => this.back()),
            play: control("play", "play", "Play (space)", () => this.play()),
            step: control("skip", "step", "Next event (→)", () => this.step()),
        };
        this.slider = make("input", { type: "range", min: 0, max: 1, step: 1, value: 0,
            "aria-label": "event", class: "el-slider", oninput: (e) => {
                // read first, because pause() resets the slider
                const event = Number(e.target.value);
                this.pause();
                this.seek(event);
            } });
        this.tenures = make("div", { class: "el-tenures" });
        this.head = make("div", { class: "el-playhead" });
        this.time = make("span", { class: "el-time" });
        this.status = make("div", { class: "el-status", role: "status" });
        this.title = make("h2", { class: "el-title" });
        this.standing = make("p", { class: "el-standing" });
        const heading = (text) => make("h2", { text });
        const panes = {
            diagram: ["Diagram", [heading("Space-time diagram"),
                this.button("−", "Zoom out", () => diagram.zoom(2)),
                this.button("+", "Zoom in", () => diagram.zoom(0.5))], diagram.plot],
            events: ["Events", [heading("Event log")], this.log.list],
            state: ["State", [inspector.title, inspector.picker], inspector.fields],
            next: ["Next", [inspector.nextTitle], inspector.upcoming],
            logs: ["Logs", null, this.cells.root],
            compare: ["Compare", [beside.title,
                this.button("✕", "Stop comparing", () => beside.compare(""))], beside.body],
        };
        this.panes = Object.entries(panes).map(([name, [text, head, body]]) => ({ name,
            tab: make("button", { type: "button", text, "data-tab": name,
                onclick: () => this.showTab(name) }),
            pane: make("section", { class: "el-pane", "data-pane": name },
                head && make("div", { class: "el-head" }, ...head), body) }));
        this.root.classList.add("el-debugger");
        clear(this.root, make("div", { class: "el-desk" },
            make("div", { class: "el-desk-top" }, make("div", {}, this.title, this.standing),
            make("div", { class: "el-bar" },
                menus.button("Run", () => menus.ofRun()),
                live ? menus.button("Network", () => menus.ofNetwork()) : null,
                live ? menus.button("Branches", () => menus.ofBranches()) : null,
                menus.button("Bookmarks", () => menus.ofBookmarks()),
                menus.button("Page", () => menus.ofPage()),
                make("button", { type: "button", class: "el-less", text: "Less",
                    title: "Open the simple view",
                    onclick: () => this.less() }))),
            ring.svg, make("div", { class: "el-tabs" }, ...this.panes.map(({ tab }) => tab)),
            ...this.panes.map(({ pane }) => pane), this.status,
            make("div", { class: "el-foot" }, ...Object.values(this.bar),
                make("div", { class: "el-line" }, this.tenures, this.head, this.slider),
                this.time)));
        this.root.addEventListener("keydown", (e) => this.onKey(e));
        this.root.addEventListener("pointerdown", ({ target }) => {
            // A menu's own button closes it with its click.
            const own = target.closest("[aria-expanded=true]");
            if (!own && !menus.menu?.contains(target)) menus.close();
        });
    }

    // Shows all panes if there is room for them, and otherwise the one with this name.
    showTab(chosen) {
        const em = parseFloat(getComputedStyle(this.root).fontSize), { root } = this;
        const exists = (name) => ({ logs: this.hasLogs, compare: Boolean(this.beside.other) })[name]
            ?? true;
        const tabbed = exists("compare") || root.clientWidth < ROOM_FOR_ALL_PANES.width * em ||
            root.clientHeight < ROOM_FOR_ALL_PANES.height * em;
        this.tab = exists(chosen) ? chosen : "diagram";
        root.classList.toggle("el-tabbed", tabbed);
        for (const { name, tab, pane } of this.panes) {
            tab.hidden = !exists(name);
            tab.setAttribute("aria-pressed", name === this.tab);
            pane.hidden = tab.hidden || (tabbed && name !== this.tab);
        }
        this.diagram.render();
        this.log.follow();
        this.renderTenures();
    }

    onKey(event) {
        if (event.key === "Escape" && this.menus.menu) {
            this.menus.close();
            return event.stopPropagation();
        }
        const typing = ["INPUT", "SELECT", "TEXTAREA"].includes(event.target.tagName);
        if (typing || isShortcut(event) || this.menus.menu) return;
        if (event.key === " " && event.target.closest("button, summary, [role=button]")) return;
        const keys = {
            ArrowRight: () => this.step(), ArrowLeft: () => this.back(), " ": () => this.play(),
            Home: () => this.seek(0), End: () => this.seek(this.state.last),
            b: () => this.ask({ do: "bookmark" }), n: () => this.jump("leader", 1),
            p: () => this.jump("leader", -1), v: () => this.jump("violation", 1),
        };
        if (!this.source.readOnly) {
            keys.f = () => this.ask({ do: "fork" });
            keys.h = () => this.act({ action: "heal" });
        }
        if (!keys[event.key]) return;
        event.preventDefault();
        event.stopPropagation();
        keys[event.key]();
    }

    async jump(kind, way) {
        this.pause();
        const here = this.state.snapshot.event;
        const events = this.jumps[kind].map((mark) => mark[0]);
        const found = way > 0 ? events.find((e) => e > here)
            : events.filter((e) => e < here).pop();
        const what = kind === "leader" ? "new leader" : "violation";
        this.say("");
        if (found !== undefined) return this.seek(found);
        if (way > 0 && !this.source.readOnly && !this.about.by_hand) {
            return this.ask({ do: "run_to", what: kind });
        }
        return this.say(`There is no ${what} ${way > 0 ? "after" : "before"} event ${here}.`);
    }

    async export(what) {
        const reply = await this.source.ask({ do: "export", what });
        if (reply.error) return this.say(reply.error, true);
        const [suffix, type] = what === "html" ? ["html", "text/html"] : ["jsonl", "text/plain"];
        const { protocol, seed } = this.about;
        return download(`${protocol}-seed-${seed}.${suffix}`, reply.text, type);
    }

    openTrace() {
        make("input", { type: "file", onchange: async ({ target: { files: [file] } }) => {
            try {
                await this.source.openTrace(file);
                await this.frame.open("full", this.frame.chapter);
            } catch (error) {
                this.say(`${file.name} cannot be opened: ${error.message}.`, true);
            }
        } }).click();
    }

    // Downloads the ring and the space-time diagram side by side in one SVG file.
    exportSvg() {
        const gap = 20, high = 480, paper = getComputedStyle(this.frame.root).backgroundColor;
        const whole = draw("svg", { xmlns: SVG_NS, "font-family": "sans-serif" });
        let width = gap;
        const pictures = { nodes: this.ring.svg, "space-time": this.diagram.spaceTime };
        for (const [name, svg] of Object.entries(pictures)) {
            const copy = svg.cloneNode(true), copies = copy.querySelectorAll("*");
            svg.querySelectorAll("*").forEach((element, i) => {
                const style = getComputedStyle(element);
                for (const key of SVG_PROPERTIES) {
                    copies[i].setAttribute(key, style.getPropertyValue(key));
                }
            });
            const box = svg.viewBox.baseVal;
            const wide = name === "nodes" ? (box.width / box.height) * high : box.width;
            whole.append(put(copy,
                { x: width, y: gap, width: wide, height: high, "data-picture": name }, []));
            width += wide + gap;
        }
        const size = { width: width.toFixed(0), height: high + 2 * gap };
        put(whole, { ...size, viewBox: `0 0 ${size.width} ${size.height}` }, []);
        whole.prepend(draw("rect", { ...size, fill: paper }));
        const text = new XMLSerializer().serializeToString(whole);
        const { protocol, seed } = this.about, { event } = this.state.snapshot;
        download(`${protocol}-seed-${seed}-event-${event}.svg`, text, "image/svg+xml");
    }

    nodeName(n) {
        const kind = this.about.kinds[n - 1], label = this.about.label(n);
        if (kind === "member") return `node ${label}`;
        return typeof label === "number" ? `${kind} (${label})` : label;
    }

    describe(p) {
        if (p.kind === "message") {
            return `${contentOf(p)} from ${this.nodeName(p.peer)} to ${this.nodeName(p.node)}`;
        }
        if (p.kind === "timer") {
            return `${this.nodeName(p.node)}: timer ` +
                `${p.timer}${p.peer ? ` about ${this.nodeName(p.peer)}` : ""}`;
        }
        if (p.kind === "start") return `${this.nodeName(p.node)} starts`;
        if (p.kind === "action") return `action: ${words(p.fields)}`;
        return `${this.nodeName(p.node)}: ${p.message_kind || p.timer} is queued`;
    }

    render() {
        if (!this.state) return;
        const focused = this.root.contains(document.activeElement);
        this.renderBar();
        this.renderStatus();
        this.cells.render(this.state.snapshot);
        this.inspector.render();
        this.inspector.renderNext();
        this.showTab(this.tab);
        this.showRing();
        this.beside.render();
        this.keepFocus(focused);
    }

    showRing() {
        const { before, snapshot } = this.state;
        this.ring.show(before, snapshot, this.log.rowsUpTo(snapshot.event));
    }

    // The focused element may have been redrawn, but the keys must keep working.
    keepFocus(focused) {
        if (focused && !this.root.contains(document.activeElement)) this.root.focus(
            { preventScroll: true });
    }

    renderTime() {
        const { snapshot, last } = this.state;
        const at = Math.max(this.shown, snapshot.now);
        clear(this.time, make("span", { text: `event ${snapshot.event} of ${last}` }), " ",
            make("span", { text: ms(at) }));
    }

    renderStatus() {
        const { readOnly, whyReplay } = this.source;
        const { bookmarks, branch, snapshot } = this.state ?? {};
        const here = bookmarks?.findLast((m) => m.branch === branch && m.event === snapshot.event);
        const hint = readOnly ? `This page is a replay, because ${whyReplay}.`
            : "Click a node or a message.";
        const text = this.said ||
            (here ? `★ ${here.label}${readOnly ? ` · ${hint}` : ""}` : hint);
        if (this.status.textContent !== text) this.status.textContent = text;
    }

    // The slider counts events. It shows who led, and has a dot for each bookmark.
    renderTenures() {
        const { last, bookmarks, branch, version } = this.state, wide = this.tenures.clientWidth;
        const marks = bookmarks.filter((mark) => mark.branch === branch).map((mark) => mark.event);
        const key = `${version} ${last} ${wide} ${marks}`, share = (event) => event / (last || 1);
        if (key === this.drawnTenures) return;
        this.drawnTenures = key;
        const tenures = this.diagram.views.flatMap((views, node) => views.flatMap((view, i) =>
            (view.role === "leader" ? [{ node, from: view.event, to: views[i + 1]?.event ?? last }]
                : []))).filter(({ from, to }) => share(to - from) * wide >= 1)
            .sort((a, b) => a.from - b.from);
        const placed = (attributes, from, to) => {
            const element = make("div", attributes);
            element.style.left = `${100 * share(from)}%`;
            if (to) element.style.width = `${100 * share(to - from)}%`;
            return element;
        };
        clear(this.tenures, ...tenures.map(({ node, from, to }, i) => {
            const beside = tenures.some((t, k) => k !== i && t.from < to && from < t.to);
            const name = this.about.shortName(node, 11);
            const room = share(to - from) * wide - 8 * name.length;
            return placed({ class: `el-tenure ${beside ? (i % 2 ? "el-lower" : "el-upper") : ""}`,
                text: room > 132 ? `Node ${name} leads` : room > 16 ? name : "" }, from, to);
        }), ...marks.map((event) => placed({ class: "el-mark" }, event)));
    }

    renderBar() {
        if (!this.state) return;
        const { snapshot, last, branches, branch } = this.state;
        const now = snapshot.event;
        this.slider.max = last;
        this.slider.value = now;
        this.slider.setAttribute("aria-valuetext", `event ${now} of ${last}, ${ms(snapshot.now)}`);
        this.renderTime();
        this.head.style.left = `${(100 * now) / (last || 1)}%`;
        const verb = this.playing ? "Pause" : "Play";
        put(this.bar.play, { title: `${verb} (space)`, "aria-label": verb }, []);
        this.bar.play.querySelector("path").setAttribute("d", ICONS[verb.toLowerCase()]);
        this.bar.back.disabled = now === 0;
        this.bar.step.disabled = now === last &&
            (this.source.readOnly || !Object.keys(snapshot.pending).length);
        showStanding(this.standing, snapshot, this.about);
        const quorum = this.about.quorum
            ? `, quorum ${quorumOf(newestConfiguration(snapshot), this.about)}` : "";
        const broken = snapshot.broken ? ` · violations: ${snapshot.broken}` : "";
        this.title.textContent =
            `${this.about.protocol}, ${this.about.seed ? `seed ${this.about.seed}` : "observed"}` +
            `${branches.length > 1 ? `, branch ${branch + 1}` : ""}${quorum}${broken}`;
        this.title.classList.toggle("el-bad", snapshot.broken > 0);
    }
}
