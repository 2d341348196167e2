// The menus of the toolbar, and those with the actions on a node or a message.

import { clip, make } from "./elements.js";
import { keyOf } from "./key.js";
import { Pane } from "./ring.js";

const SPEEDS = [1, 5, 10, 20, 50, 100, 200, 500, 1000, 5000]; // simulated ms per second

// Parses the user's input as a number, a boolean or a list if possible, and otherwise as text. The
// names in a list such as [alice, bob] need no quotes.
function typedValue(text) {
    const list = /^\[([^[\]{}"]+)\]$/.exec(text);
    if (list?.[1].trim()) return list[1].split(",").map((item) => typedValue(item.trim()));
    if (text === "None") return null;
    if (/^'.*'$/.test(text)) return text.slice(1, -1);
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

export class Menus extends Pane {
    // An item is an element, or [label, action, options]. `key` is the key with the same effect.
    entry(item) {
        if (!Array.isArray(item)) return item;
        const [text, action, { key, ...attributes } = {}] = item;
        return make("button", { type: "button", text, "aria-keyshortcuts": key, ...attributes,
            onclick: () => {
                this.close();
                action();
            } });
    }

    open(anchor, title, items) {
        this.close();
        const { root } = this.page, inBar = anchor.matches(".el-bar button");
        this.anchor = anchor;
        if (inBar) anchor.setAttribute("aria-expanded", true);
        const menu = this.menu = make("div", { class: "el-menu", role: "dialog", tabindex: 0,
            "aria-label": title }, ...items.map((item) => this.entry(item)));
        if (!inBar) menu.prepend(make("b", { class: "el-menu-title", text: title }));
        menu.addEventListener("keydown", (e) => {
            const way = { ArrowDown: 1, ArrowUp: -1 }[e.key];
            if (!way || e.target.matches("select, .el-menu")) return;
            e.preventDefault();
            const entries = [...menu.querySelectorAll(":enabled:not(option), summary")]
                .filter((entry) => entry.matches(":not(details:not([open]) div *)"));
            entries.at((entries.indexOf(e.target) + way) % entries.length)?.focus();
        });
        root.append(menu);
        const box = anchor.getBoundingClientRect(), frame = root.getBoundingClientRect();
        const place = () => {
            const within = (at, room) => `${clip(at, 6, Math.max(room - 6, 6))}px`;
            const { offsetWidth: width, offsetHeight: height } = menu;
            const right = box.right + width + 6 < frame.right;
            const left = inBar ? box.left : right ? box.right : box.left - width;
            menu.style.left = within(left - frame.left, frame.width - width);
            menu.style.top = within((inBar ? box.bottom : box.top) - frame.top,
                frame.height - height);
        };
        if (inBar) menu.style.maxHeight = `${frame.bottom - box.bottom - 8}px`;
        place();
        menu.addEventListener("toggle", place, true);
        (menu.querySelector(":enabled") ?? menu).focus({ preventScroll: true });
    }

    close() {
        if (!this.menu) return;
        this.menu.remove();
        this.menu = null;
        const { anchor } = this;
        if (anchor.hasAttribute("aria-expanded")) anchor.setAttribute("aria-expanded", false);
        if (anchor.isConnected) anchor.focus({ preventScroll: true });
        this.page.keepFocus(true);
    }

    // --- the toolbar -----------------------------------------------------------------------------

    // A button of the toolbar that opens and closes a menu. `items` returns its entries.
    button(name, items) {
        const button = make("button", { type: "button", text: name, "aria-haspopup": "dialog",
            "aria-expanded": "false", "data-menu": name, onclick: () => {
                if (this.menu && this.anchor === button) this.close();
                else this.open(button, name, items());
            } });
        return button;
    }

    picker(label, options, chosen, action, name = label) {
        return make("label", { class: "el-menu-row" }, make("span", { text: label }),
            make("select", { "data-do": name, onchange: (e) => {
                this.close();
                action(e.target.value);
            } }, ...options.map(([value, text]) =>
                make("option", { value, text, selected: value === chosen }))));
    }

    ofRun() {
        const { page, state, about } = this, live = !page.source.readOnly;
        const jump = (label, kind, way, key) =>
            [label, () => page.jump(kind, way), { key, "data-do": `${kind}${way}` }];
        const hints = { until: `role=leader node=${about.name(1)}`, within_ms: "within_ms" };
        const until = (typed) => {
            const what = typedFields(typed.until ?? "");
            this.close();
            page.pause();
            page.ask({ do: "run_to", what, within_ms: typed.within_ms });
        };
        return [
            jump("next leader", "leader", 1, "n"),
            jump("previous leader", "leader", -1, "p"),
            jump("next violation", "violation", 1, "v"),
            jump("previous violation", "violation", -1),
            ["go to the start", () => page.seek(0), { key: "Home" }],
            ["go to the end", () => page.seek(state.last), { key: "End" }],
            live ? ["deliver all", () => page.deliverAll(),
                { title: "Deliver all messages without letting time pass" }] : null,
            live && !about.by_hand ? this.row("run", hints, until) : null,
            this.picker("speed", SPEEDS.map((speed) => [speed, `${speed} ms per second`]),
                page.speed, (speed) => { page.speed = Number(speed); }),
        ];
    }

    ofNetwork() {
        const { page, about } = this;
        // Such as "1 2 | 3 4 5". A name is quoted if it contains a separator.
        const names = about.labels.slice(0, Math.min(about.members, 5))
            .map((label) => (/[\s,|"]/.test(label) ? JSON.stringify(label) : label));
        names.splice(names.length >> 1, 0, "|");
        const example = names.join(" ");
        const partition = (_, text) => {
            const groups = [[]];
            for (const [word] of text.matchAll(/"(?:[^"\\]|\\.)*"|\||[^\s,|]+/g)) {
                if (word === "|") groups.push([]);
                else groups.at(-1).push(about.label(about.id(word)) ?? typedValue(word));
            }
            if (groups.length < 2) throw new Error(`List the nodes of each side: ${example}.`);
            page.act({ action: "partition", groups });
        };
        return [this.row("partition", { groups: example }, partition),
            ["heal all links", () => page.act({ action: "heal" }), { key: "h", "data-do": "heal" }],
            make("p", { text: "To cut links, you can also draw a line across them." })];
    }

    ofBranches() {
        const { page, state: { branches, branch } } = this;
        const all = branches.map(({ name }, i) => [i, name]);
        return [
            ["fork here", () => page.ask({ do: "fork" }), { key: "f", "data-do": "fork" }],
            this.picker("show", all, branch,
                (chosen) => page.ask({ do: "switch", branch: Number(chosen) }), "branch"),
            this.picker("compare with", [["", "nothing"], ...all.filter(([i]) => i !== branch)],
                page.beside.other?.branch ?? "", (other) => page.beside.compare(other), "compare"),
        ];
    }

    ofBookmarks() {
        const { page, state: { bookmarks, branch } } = this;
        const visit = async (mark) => {
            page.pause();
            if (mark.branch !== branch) await page.ask({ do: "switch", branch: mark.branch });
            await page.seek(mark.event);
        };
        return [
            ...bookmarks.map((mark, i) => make("div", { class: "el-bookmark" },
                this.entry([mark.label, () => visit(mark), { title: `event ${mark.event}` }]),
                this.entry(["✕", () => page.ask({ do: "bookmark", remove: i }),
                    { "aria-label": `Remove the bookmark ${mark.label}` }]))),
            this.row("bookmark", { name: "a name for this event" }, (_, label) => {
                this.close();
                page.ask({ do: "bookmark", label });
            }),
        ];
    }

    ofPage() {
        const { page } = this, { frame, source } = page;
        const showKey = () => {
            page.pause();
            this.open(this.anchor, "Key to the signs", [keyOf(page.ring.animation)]);
        };
        return [
            ["key to the signs", showKey],
            ["save the trace", () => page.export("trace")],
            ["save as HTML", () => page.export("html")],
            ["save as SVG", () => page.exportSvg()],
            !source.readOnly && source.openTrace
                ? ["open a trace…", () => page.openTrace()] : null,
            [frame.large ? "normal size" : "enlarge for a projector", () => frame.enlarge()],
            this.picker("colours", [["auto", "automatic"], ["light", "light"], ["dark", "dark"]],
                frame.theme, (theme) => frame.setTheme(theme)),
        ];
    }

    // --- messages and nodes ----------------------------------------------------------------------

    ofMessage(key, anchor) {
        const p = this.state.snapshot.pending[key];
        if (!p) return;
        const title = this.page.describe(p);
        if (this.page.source.readOnly) return this.page.say(title);
        const message = p.message;
        const by = make("input", { type: "number", value: 10, min: 0, step: "any",
            "aria-label": "delay in ms" });
        const delay = make("div", { class: "el-menu-row" },
            make("button", { type: "button", text: "delay by", onclick: () =>
                this.page.act({ action: "delay", message, by_ms: Number(by.value) }) }),
            by, make("span", { text: "ms" }));
        this.open(anchor, title, [
            ["deliver now", () => this.page.act({ action: "deliver", message })],
            ["drop", () => this.page.act({ action: "drop", message })],
            ["duplicate", () => this.page.act({ action: "duplicate", message })],
            delay,
        ]);
    }

    fire(p) {
        const action = { action: "fire", node: this.about.label(p.node), timer: p.timer };
        if (p.peer) action.about = this.about.label(p.peer);
        return this.page.act(action);
    }

    ofNode(n, anchor) {
        this.page.inspector.select(n);
        this.page.showTab("state");
        const { role } = this.state.snapshot.nodes[n], node = this.about.label(n);
        const title = this.page.nodeName(n) + (role === "service" ? "" : `: ${role}`);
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
                : ["pause", () => this.page.act({ action: "pause", node }), { disabled: down }],
            ...timers.map((p) => [
                `time out: ${p.timer}${p.peer ? ` about ${this.about.name(p.peer)}` : ""}`,
                () => this.fire(p)]),
            ["isolate",
                () => this.page.act({ action: "partition", groups: [[node], others] })],
            make("details", {}, make("summary", { text: "commands and stepping" }),
                ...this.about.commands.map(({ name, fields: names }) => this.row(
                    `command: ${name}`, Object.fromEntries(names.map((field) => [field, field])),
                    (fields) => this.page.act({ action: "command", node, command: name, fields }))),
                ...this.steppingRows(n)),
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

    // A button with an input for each of `hints`. `action` gets the values that were filled in, and
    // the first input's text.
    row(label, hints, action) {
        const submit = (event) => {
            event.preventDefault();
            const filled = inputs.filter((input) => input.value.trim());
            try {
                action(Object.fromEntries(filled.map((i) => [i.name, typedValue(i.value.trim())])),
                    inputs[0]?.value ?? "");
            } catch (error) {
                this.page.say(error.message, true);
            }
        };
        const inputs = Object.entries(hints).map(([name, placeholder]) => make("input", {
            type: "text", name, placeholder, "aria-label": `${label} ${name}`,
            onkeydown: (e) => { if (e.key === "Enter") submit(e); } }));
        return make("div", { class: "el-menu-row" },
            make("button", { type: "button", text: label, onclick: submit }),
            ...inputs);
    }
}
