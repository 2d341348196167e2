// The context menus with the actions on a node or a message.

// Parses the user's input as a number, a boolean or a list if possible, and otherwise as text. The
// names in a list such as [alice, bob] need no quotes.
function typedValue(text) {
    const list = /^\[([^[\]{}"]+)\]$/.exec(text);
    if (list?.[1].trim()) return list[1].split(",").map((item) => typedValue(item.trim()));
    if (text === "None") return null;
    if (/^-?\d+$/.test(text) && !Number.isSafeInteger(Number(text))) return text;
    try {
        return JSON.parse(text.replace(/^(True|False)$/, (word) => word.toLowerCase()));
    } catch {
        return text;
    }
}

// Reads "term=4 votes=[1, 2]".
function typedFields(text) {
    const pairs = String(text).trim().split(/[\s,]+(?=[\w.]+\s*=)/).filter(Boolean);
    return Object.fromEntries(pairs.map((pair) => {
        const [, name, value] = /^([\w.]+)\s*=\s*(.+)$/.exec(pair) || [];
        if (!name) throw new Error(`"${pair}": must have the form name=value`);
        return [name, typedValue(value)];
    }));
}

class Menus extends Pane {
    open(anchor, title, items) {
        this.close();
        const box = anchor.getBoundingClientRect(), frame = this.page.root.getBoundingClientRect();
        this.menuAnchor = anchor;
        this.menu = make("div", { class: "el-menu", role: "menu", "aria-label": title },
            make("div", { class: "el-menu-title", text: title }),
            ...items.map(([label, action, disabled]) => label instanceof Element ? label
                : make("button", { type: "button", role: "menuitem", text: label, disabled,
                    onclick: () => {
                        this.close();
                        action();
                    } })));
        this.menu.addEventListener("keydown", (e) => {
            const entries = [...e.currentTarget.querySelectorAll("button:not([disabled]), input")];
            const at = entries.indexOf(document.activeElement);
            const way = { ArrowDown: 1, ArrowUp: -1 }[e.key];
            if (!way) return;
            e.preventDefault();
            entries[(at + way + entries.length) % entries.length].focus();
        });
        this.page.root.append(this.menu);
        const left = clip(box.left - frame.left + box.width, 0, frame.width - 348);
        const top = clip(box.top - frame.top + box.height, 0,
            Math.max(frame.height - this.menu.offsetHeight - 8, 0)) + this.page.root.scrollTop;
        this.menu.style.left = `${left}px`;
        this.menu.style.top = `${top}px`;
        this.menu.querySelector("button:not([disabled])")?.focus();
    }

    close() {
        if (!this.menu) return;
        this.menu.remove();
        this.menu = null;
        if (this.menuAnchor?.isConnected) this.menuAnchor.focus?.({ preventScroll: true });
        this.page.keepFocus(true);
    }

    ofMessage(key, anchor) {
        const p = this.state.snapshot.pending[key];
        if (!p) return;
        const title = this.page.describe(p);
        if (this.page.source.readOnly) return this.page.say(title);
        const message = p.message;
        const by = make("input", { type: "number", value: 10, min: 0, step: "any",
            "aria-label": "delay in ms" });
        const delay = make("div", { class: "el-menu-row" },
            make("button", { type: "button", role: "menuitem", text: "delay by", onclick: () =>
                this.page.act({ action: "delay", message, by_ms: Number(by.value) }) }),
            by, make("span", { text: "ms" }));
        this.open(anchor, title, [
            ["deliver now", () => this.page.act({ action: "deliver", message })],
            ["drop", () => this.page.act({ action: "drop", message })],
            ["duplicate", () => this.page.act({ action: "duplicate", message })],
            [delay],
        ]);
    }

    fire(p) {
        const action = { action: "fire", node: this.about.label(p.node), timer: p.timer };
        if (p.peer) action.about = this.about.label(p.peer);
        return this.page.act(action);
    }

    ofNode(n, anchor) {
        this.page.inspector.select(n); // redraws the ring, which replaces the anchor
        anchor = this.page.ring.svg.querySelector(`[data-node='${n}']`) ?? anchor;
        const { role } = this.state.snapshot.nodes[n], node = this.about.label(n);
        const title = `${this.page.nodeName(n)}: ${role}`;
        if (this.page.source.readOnly) return undefined; // the inspector shows its state
        const down = role === "down", paused = role === "paused";
        const timers = Object.values(this.state.snapshot.pending)
            .filter((p) => p.kind === "timer" && p.node === n);
        const others = this.about.labels.filter((label) => label !== node);
        this.open(anchor, title, [
            down ? ["restart", () => this.page.act({ action: "restart", node })]
                : ["crash", () => this.page.act({ action: "crash", node })],
            ...(down ? [["restart with an empty disk",
                () => this.page.act({ action: "restart", node, lose_disk: true })]] : []),
            paused ? ["resume", () => this.page.act({ action: "resume", node })]
                : ["pause", () => this.page.act({ action: "pause", node }), down],
            ...timers.map((p) => [
                `time out: ${p.timer}${p.peer ? ` about ${this.about.name(p.peer)}` : ""}`,
                () => this.fire(p)]),
            ["isolate",
                () => this.page.act({ action: "partition", groups: [[node], others] })],
            ...this.about.commands.map(({ name, fields: names }) => this.row(`command: ${name}`,
                Object.fromEntries(names.map((field) => [field, field])),
                (fields) => this.page.act({ action: "command", node, command: name, fields }))),
            ...this.steppingRows(n),
        ]);
    }

    steppingRows(n) {
        const node = this.about.label(n);
        const row = (action, hints, who = { node }) => this.row(action, hints, (typed) =>
            this.page.act({ action, ...who, ...typed,
                ...(hints.options && { options: typedFields(typed.options ?? "") }),
                ...(hints.fields && { fields: typedFields(typed.fields ?? "") }) }));
        const unstarted = Object.values(this.state.snapshot.pending)
            .some((p) => p.kind === "start" && p.node === n);
        return unstarted ? [row("start", { after_ms: "after_ms" })] : [
            row("tick", { for_ms: "for_ms" }),
            row("set_timer", { timer: "timer", after_ms: "after_ms", about: "about" }),
            row("set_state", { fields: "field=value …" }),
            row("set_options", { options: "option=value …" }),
            row("send", { message: "message", receiver: "receiver", fields: "field=value …" },
                { sender: node }),
        ];
    }

    ofRun(anchor) {
        this.page.pause();
        this.open(anchor, "Continue from the last event until a condition holds, such as " +
            `role=leader node=${this.about.name(1)}`, [
            this.row("run", { until: "condition", within_ms: "within_ms" }, (typed) => {
                const what = typedFields(typed.until ?? "");
                this.close();
                this.page.ask({ do: "run_to", what, within_ms: typed.within_ms });
            })]);
    }

    // A button with an input for each of `hints`. `action` gets the values that were filled in.
    row(label, hints, action) {
        const submit = (event) => {
            event.preventDefault();
            const filled = inputs.filter((input) => input.value.trim());
            try {
                action(Object.fromEntries(filled.map((i) => [i.name, typedValue(i.value.trim())])));
            } catch (error) {
                this.page.say(error.message, true);
            }
        };
        const inputs = Object.entries(hints).map(([name, placeholder]) => make("input", {
            type: "text", name, placeholder, "aria-label": `${label} ${name}`,
            onkeydown: (e) => { if (e.key === "Enter") submit(e); } }));
        return [make("div", { class: "el-menu-row" },
            make("button", { type: "button", role: "menuitem", text: label, onclick: submit }),
            ...inputs)];
    }
}
