// What can be done to a node or a message, as a menu beside it.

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
            const entries = [...this.menu.querySelectorAll("button:not([disabled]), input")];
            const at = entries.indexOf(document.activeElement);
            const way = { ArrowDown: 1, ArrowUp: -1 }[e.key];
            if (!way) return;
            e.preventDefault();
            entries[(at + way + entries.length) % entries.length].focus();
        });
        this.page.root.append(this.menu);
        const left = clip(box.left - frame.left + box.width, 0, frame.width - 230);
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
        const action = { action: "fire", node: p.node, timer: p.timer };
        if (p.peer) action.about = p.peer;
        return this.page.act(action);
    }

    ofNode(node, anchor) {
        this.page.inspector.select(node);
        const { role } = this.state.snapshot.nodes[node];
        const title = `${this.page.nodeName(node)}: ${role}`;
        if (this.page.source.readOnly) return undefined; // its state is shown
        const down = role === "down", paused = role === "paused";
        const timers = Object.values(this.state.snapshot.pending)
            .filter((p) => p.kind === "timer" && p.node === node);
        const others = Array.from({ length: this.about.actors }, (_, i) => i + 1)
            .filter((n) => n !== node);
        this.open(anchor, title, [
            down ? ["restart", () => this.page.act({ action: "restart", node })]
                : ["crash", () => this.page.act({ action: "crash", node })],
            ...(down ? [["restart with an empty disk",
                () => this.page.act({ action: "restart", node, lose_disk: true })]] : []),
            paused ? ["resume", () => this.page.act({ action: "resume", node })]
                : ["pause", () => this.page.act({ action: "pause", node }), down],
            ...timers.map((p) => [`time out: ${p.timer}${p.peer ? ` about ${p.peer}` : ""}`,
                () => this.fire(p)]),
            ["isolate",
                () => this.page.act({ action: "partition", groups: [[node], others] })],
            ...this.about.commands.map((command) => this.commandRow(node, command)),
        ]);
    }

    commandRow(node, command) {
        const inputs = command.fields.map((name) => make("input", { type: "text", size: 4,
            placeholder: name, "aria-label": name }));
        const read = (text) => (/^-?\d+(\.\d+)?$/.test(text) ? Number(text) : text);
        return [make("div", { class: "el-menu-row" },
            make("button", { type: "button", role: "menuitem", text: `command: ${command.name}`,
                onclick: () => this.page.act({ action: "command", node, command: command.name,
                    fields: Object.fromEntries(command.fields.map(
                        (name, i) => [name, read(inputs[i].value)])) }) }), ...inputs)];
    }
}
