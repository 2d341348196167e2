// The full view: every event, every field, every fault, and branches side by side.

const SPEEDS = [1, 5, 10, 20, 50, 100, 200, 500, 1000, 5000]; // simulated ms per second

class Page {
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
        source.onUpdate = (reply) => this.handleUpdate(reply);
    }

    // The simple view passes its `moment`, which usually lies between two events.
    async start(moment = 0) {
        const reply = await this.source.ask({ do: "hello" });
        this.about = new About(reply.about);
        this.signs = new Signs(this);
        this.ring = new Ring(this);
        this.diagram = new Diagram(this);
        this.log = new Log(this);
        this.inspector = new Inspector(this);
        this.service = new Service(this);
        this.beside = new BranchComparison(this);
        this.menus = new Menus(this);
        this.cells = new LogCells(this.about, this.source.readOnly ? null : (a) => this.act(a));
        this.build(Boolean(reply.snapshot.nodes[1].log));
        this.take(reply);
        this.shown = Math.max(this.shown, Math.min(moment, this.nextAt()));
        this.render();
        this.watchSize = new ResizeObserver(() => {
            this.diagram.render();
            this.log.render();
        });
        this.watchSize.observe(this.diagram.plot);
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
        const { event, ms: at, node, role, epoch } = line.views;
        for (let i = 0; i < event.length; i++) {
            this.diagram.views[node[i]].push({ event: event[i], ms: at[i], role: role[i],
                epoch: epoch[i] });
        }
        const leaders = line.marks.filter((mark) => mark[3] === "leader");
        const broken = line.marks.filter((mark) => mark[3] === "violation");
        this.jumps = { leader: leaders, violation: broken };
        this.diagram.fit();
    }

    say(text, bad) {
        if (!this.status) return;
        this.status.textContent = text;
        this.status.classList.toggle("el-bad", Boolean(bad && text));
    }

    act(...actions) {
        this.menus.close();
        const { snapshot, last } = this.state;
        if (snapshot.event < last) this.log.chunks.clear();
        this.say("");
        return this.ask({ do: "act", actions, event: snapshot.event, unseen: this.unseen,
            at_ms: Math.max(this.shown, snapshot.now) });
    }

    async step() {
        this.pause();
        this.say("");
        await this.ask({ do: "step" });
    }

    settle() {
        this.pause();
        this.say("");
        this.log.chunks.clear();
        return this.ask({ do: "settle" });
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
        this.playing = false;
        this.renderBar();
    }

    play() {
        if (this.playing) return this.pause();
        this.playing = true;
        this.say("");
        this.renderBar();
        this.shown = this.state.snapshot.now;
        let last = performance.now();
        const tick = async (now) => {
            if (!this.playing || this.closed) return;
            const target = this.shown + (Math.min(now - last, 100) / 1000) * this.speed;
            last = now;
            if (!this.busy) {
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

    build(hasLogs) {
        const live = !this.source.readOnly;
        const b = (...args) => this.button(...args);
        this.bar = {
            start: b("|◀", "go to the start (Home)", () => this.seek(0)),
            back: b("◀ back", "previous event (←)", () => this.back(), { "data-do": "back" }),
            play: b("▶ play", "play or pause (space)", () => this.play(), { "data-do": "play" }),
            step: b("step ▶", "next event (→)", () => this.step(), { "data-do": "step" }),
            end: b("▶|", "go to the end (End)", () => this.seek(this.state.last)),
        };
        const speed = make("select", { "aria-label": "speed",
            onchange: (e) => { this.speed = Number(e.target.value); } },
            ...SPEEDS.map((value) => make("option", { value, text: `${value} ms/s`,
                selected: value === this.speed })));
        this.slider = make("input", { type: "range", min: 0, max: 1, step: 1, value: 0,
            "aria-label": "event", class: "el-slider", oninput: (e) => {
                // read first, because pause() resets the slider
                const event = Number(e.target.value);
                this.pause();
                this.seek(event);
            } });
        this.time = make("output", { class: "el-time" });
        const jump = (kind, way, label) => b(label, `${way < 0 ? "previous" : "next"} ` +
            (kind === "leader" ? "leader change" : "violation"), () => this.jump(kind, way),
            { "data-do": `${kind}${way}` });
        this.label = make("input", { type: "text", maxlength: 200, size: 12,
            placeholder: "bookmark name", "aria-label": "bookmark name" });
        this.bookmarks = make("span", { class: "el-bookmarks" });
        this.branches = make("select", { "aria-label": "branch", "data-do": "branch",
            onchange: (e) => this.ask({ do: "switch", branch: Number(e.target.value) }) });
        this.besidePicker = make("select", { "aria-label": "compare with", "data-do": "compare",
            onchange: (e) => this.beside.compare(e.target.value) });
        this.groups = make("input", { type: "text", size: 16, placeholder: this.exampleGroups(),
            "aria-label": `groups of the partition, such as ${this.exampleGroups()}`,
            onkeydown: (e) => { if (e.key === "Enter") this.partition(); } });
        this.themeButton = b("◐ auto", "theme: light, dark or automatic",
            () => this.frame.nextTheme());
        const bars = [
            make("div", { class: "el-bar" },
                b("Simple view", "open the simple view",
                () => this.frame.open("simple", this.frame.chapter, this.shown)),
                ...Object.values(this.bar), speed, this.slider, this.time),
            make("div", { class: "el-bar" },
                make("span", { text: "leader" }), jump("leader", -1, "‹"), jump("leader", 1, "›"),
                make("span", { text: "violation" }), jump("violation", -1, "‹"),
                jump("violation", 1, "›"),
                this.label, b("★", "bookmark this event (b)", () => this.bookmark()),
                this.bookmarks,
                make("span", { class: "el-gap" }),
                live && this.source.openTrace
                    ? b("open…", "open a trace file", () => this.openTrace()) : null,
                make("span", { text: "save as" }),
                b("trace", "save the trace file", () => this.export("trace")),
                b("HTML", "save this branch as a page", () => this.export("html")),
                b("SVG", "save the ring and the diagram", () => this.exportSvg()),
                b("A+", "enlarge for a projector", () => this.frame.enlarge()),
                this.themeButton),
        ];
        if (live) {
            bars.push(make("div", { class: "el-bar" },
                b("fork here", "branch at this event (f)", () => this.ask({ do: "fork" }),
                    { "data-do": "fork" }),
                this.branches, make("span", { text: "compare with" }), this.besidePicker,
                make("span", { class: "el-gap" }),
                b("settle", "deliver all messages without letting time pass", () => this.settle()),
                b("run…", "run until a condition holds", (e) => this.menus.ofRun(e.currentTarget),
                    { disabled: this.about.by_hand }),
                this.groups,
                b("✂ partition", "partition the network", () => this.partition(),
                    { "data-do": "part" }),
                b("heal", "restore every link (h)", () => this.act({ action: "heal" }),
                    { "data-do": "heal" })));
        } else {
            bars.push(make("div", { class: "el-bar",
                text: `This page is a replay, because ${this.source.whyReplay}.` }));
        }
        this.status = make("div", { class: "el-status", role: "status", "aria-live": "polite" });
        this.title = make("div", { class: "el-title" });
        const { ring, diagram, inspector } = this;
        const panes = make("div", { class: "el-panes" },
            make("div", { class: "el-pane" }, this.title, ring.svg, ring.legend,
                hasLogs ? this.cells.root : null, this.service.held),
            this.beside.pane,
            make("div", { class: "el-pane el-time-pane" },
                make("h3", { text: "Space-time diagram" },
                    b("−", "zoom out", () => diagram.zoom(2)),
                    b("+", "zoom in", () => diagram.zoom(0.5))),
                diagram.plot, make("h3", { text: "Event log" }), this.log.list),
            make("div", { class: "el-side" },
                make("div", { class: "el-pane" },
                    make("div", { class: "el-head" }, inspector.title, inspector.picker),
                    inspector.fields),
                make("div", { class: "el-pane" }, inspector.nextTitle, inspector.upcoming)));
        this.root.classList.add("el-debugger");
        this.root.setAttribute("tabindex", "-1");
        clear(this.root, ...bars, this.status, panes);
        this.root.addEventListener("keydown", (e) => this.onKey(e));
        this.root.addEventListener("pointerdown", (e) => {
            const { menu } = this.menus;
            if (menu && !menu.contains(e.target)) this.menus.close();
        });
    }

    onKey(event) {
        if (event.key === "Escape" && this.menus.menu) {
            this.menus.close();
            return event.stopPropagation();
        }
        const typing = ["INPUT", "SELECT", "TEXTAREA"].includes(event.target.tagName);
        if (typing || event.ctrlKey || event.metaKey || event.altKey || this.menus.menu) return;
        if (event.key === " " && event.target.closest("button, [role=button]")) return;
        const keys = {
            ArrowRight: () => this.step(), ArrowLeft: () => this.back(), " ": () => this.play(),
            Home: () => this.seek(0), End: () => this.seek(this.state.last),
            b: () => this.bookmark(), n: () => this.jump("leader", 1),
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
        const what = kind === "leader" ? "leader change" : "violation";
        this.say("");
        if (found !== undefined) return this.seek(found);
        if (way > 0 && !this.source.readOnly && !this.about.by_hand) {
            return this.ask({ do: "run_to", what: kind });
        }
        return this.say(`There is no ${what} ${way > 0 ? "after" : "before"} event ${here}.`);
    }

    async bookmark() {
        await this.ask({ do: "bookmark", label: this.label.value });
        this.label.value = "";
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
        const theme = this.colours(), gap = 20, high = 480;
        const whole = draw("svg", { xmlns: SVG_NS, "font-family": "sans-serif" });
        let width = gap;
        for (const svg of [this.ring.svg, this.diagram.spaceTime]) {
            const copy = svg.cloneNode(true);
            const [, , w, h] = svg.getAttribute("viewBox").split(" ").map(Number);
            const wide = svg === this.ring.svg ? (w / h) * high : w;
            put(copy, { x: width, y: gap, width: wide, height: svg === this.ring.svg ? high : h,
                "data-picture": svg === this.ring.svg ? "nodes" : "space-time" }, []);
            whole.append(copy);
            width += wide + gap;
        }
        const size = { width: width.toFixed(0), height: high + 2 * gap };
        put(whole, { ...size, viewBox: `0 0 ${size.width} ${size.height}` }, []);
        whole.prepend(draw("rect", { ...size, fill: theme.paper }));
        const text = new XMLSerializer().serializeToString(whole);
        const { protocol, seed } = this.about, { event } = this.state.snapshot;
        download(`${protocol}-seed-${seed}-event-${event}.svg`, text, "image/svg+xml");
    }

    // Such as "1 2 | 3 4 5". A name is quoted if it contains a separator.
    exampleGroups() {
        const names = this.about.labels.slice(0, Math.min(this.about.members, 5))
            .map((label) => (/[\s,|"]/.test(label) ? JSON.stringify(label) : label));
        names.splice(names.length >> 1, 0, "|");
        return names.join(" ");
    }

    partition() {
        const groups = [[]], { about } = this;
        for (const [word] of this.groups.value.matchAll(/"(?:[^"\\]|\\.)*"|\||[^\s,|]+/g)) {
            if (word === "|") groups.push([]);
            else groups.at(-1).push(about.label(about.id(word)) ?? typedValue(word));
        }
        if (groups.length < 2) {
            return this.say(`List the nodes on each side, such as ${this.exampleGroups()}.`, true);
        }
        return this.act({ action: "partition", groups });
    }

    nodeName(n) {
        const kind = this.about.kinds[n - 1], label = this.about.label(n);
        if (kind === "member") return `node ${label}`;
        return typeof label === "number" ? `${kind} (${label})` : label;
    }

    describe(p) {
        if (p.kind === "message") {
            const fields = p.fields && Object.keys(p.fields).length ? `(${words(p.fields)})` : "";
            return `${p.message_kind}${fields} from ${this.nodeName(p.peer)} to ` +
                `${this.nodeName(p.node)}`;
        }
        if (p.kind === "timer") {
            return `${this.nodeName(p.node)}: timer ` +
                `${p.timer}${p.peer ? ` about ${this.nodeName(p.peer)}` : ""}`;
        }
        if (p.kind === "start") return `${this.nodeName(p.node)} starts`;
        if (p.kind === "action") return `action: ${words(p.fields)}`;
        return `${this.nodeName(p.node)}: ${p.message_kind || p.timer} is queued`;
    }

    colours() {
        return THEMES[this.frame.dark ? "dark" : "light"];
    }

    render() {
        if (!this.state) return;
        this.themeButton.textContent = `◐ ${this.frame.theme}`;
        const focused = this.root.contains(document.activeElement);
        this.renderBar();
        this.ring.render();
        this.ring.renderLegend();
        this.cells.render(this.state.snapshot);
        this.service.render();
        this.beside.render();
        this.diagram.render();
        this.inspector.render();
        this.inspector.renderNext();
        this.log.follow();
        this.keepFocus(focused);
    }

    // The focused element may have been redrawn, but the keys must keep working.
    keepFocus(focused) {
        if (focused && !this.root.contains(document.activeElement)) this.root.focus(
            { preventScroll: true });
    }

    renderTime() {
        const { snapshot, last } = this.state;
        const at = Math.max(this.shown, snapshot.now);
        this.time.textContent = `event ${snapshot.event} of ${last} · ${ms(at)}`;
    }

    renderBar() {
        if (!this.state) return;
        const { snapshot, last, branches, branch, bookmarks } = this.state;
        const now = snapshot.event;
        this.slider.max = last;
        this.slider.value = now;
        this.slider.setAttribute("aria-valuetext", `event ${now} of ${last}, ${ms(snapshot.now)}`);
        this.renderTime();
        this.bar.play.textContent = this.playing ? "⏸ pause" : "▶ play";
        this.bar.start.disabled = this.bar.back.disabled = now === 0;
        this.bar.end.disabled = now === last;
        const atEnd = now === last;
        this.bar.step.disabled = atEnd &&
            (this.source.readOnly || !Object.keys(snapshot.pending).length);
        clear(this.bookmarks, ...bookmarks.map((mark, i) => make("span", { class: "el-bookmark" },
            this.button(mark.label, `go to ${mark.label}, event ${mark.event}`, async () => {
                if (mark.branch !== branch) await this.ask({ do: "switch", branch: mark.branch });
                await this.seek(mark.event);
            }),
            this.button("✕", `remove bookmark ${mark.label}`,
                () => this.ask({ do: "bookmark", remove: i })))));
        const option = (b, i) => make("option", { value: i, text: b.name });
        clear(this.branches, ...branches.map(option));
        this.branches.value = String(branch);
        const compared = this.beside.other ? String(this.beside.other.branch) : "";
        clear(this.besidePicker, make("option", { value: "", text: "nothing" }),
            ...branches.map(option).filter((_, i) => i !== branch));
        this.besidePicker.value = compared;
        const leaders = Object.entries(snapshot.nodes).filter(([, n]) => n.role === "leader");
        const names = leaders.map(([n]) => this.about.name(n));
        const quorum = this.about.quorum
            ? `, quorum ${quorumOf(newestConfiguration(snapshot), this.about)}` : "";
        const who = names.length > 1 ? `split brain: nodes ${names.join(", ")} act as leader`
            : names.length ? `node ${names[0]} leads` : "no leader";
        const broken = snapshot.broken ? ` · violations: ${snapshot.broken}` : "";
        this.title.textContent =
            `${this.about.protocol}, ${this.about.seed ? `seed ${this.about.seed}` : "observed"}` +
            ` · ${who}${quorum}${broken}`;
        this.title.classList.toggle("el-bad", names.length > 1 || snapshot.broken > 0);
    }
}
