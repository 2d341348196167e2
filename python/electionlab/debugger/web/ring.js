// The full view's ring: nodes with their roles, votes and timers, links, and messages in flight.

const SMALLEST = [-135, -130, 135, 130]; // the initial bounds of the ring's SVG

class Ring extends Pane {
    constructor(page) {
        super(page);
        this.places = this.about.places(105);
        this.nameLength = this.about.longestName(NAME_LENGTH);
        this.extent = [...SMALLEST];
        this.svg = draw("svg", { class: "el-ring", viewBox: "-135 -130 270 260", role: "group",
            "aria-label": "nodes and messages" });
        this.legend = make("div", { class: "el-legend" });
        this.listen();
    }

    // The ring may be redrawn between the press of a button and its release. So the listeners are
    // on the whole SVG, and they identify the pressed element by its key.
    listen() {
        const ring = this.svg;
        const keyOf = (e) => e.target.closest("[role=button]")?.getAttribute("data-key") ?? null;
        const place = (e) => new DOMPoint(e.clientX, e.clientY)
            .matrixTransform(ring.getScreenCTM().inverse());
        let pressed = null, from = null, line = null;
        ring.addEventListener("pointerdown", (e) => {
            if (e.button !== 0) return;
            pressed = keyOf(e);
            if (pressed === null && this.page.source.readOnly) return;
            this.page.pause();
            from = place(e);
            ring.setPointerCapture(e.pointerId);
            if (pressed !== null) return;
            // A line drawn across links cuts those that it crosses.
            line = draw("line", { x1: from.x, y1: from.y, x2: from.x, y2: from.y,
                stroke: this.page.colours().alarm, "stroke-width": 2.5, "stroke-dasharray": "6 3",
                "data-drag": true });
            ring.append(line);
        });
        ring.addEventListener("pointermove", (e) => {
            if (!line) return;
            const to = place(e);
            line.setAttribute("x2", to.x);
            line.setAttribute("y2", to.y);
        });
        const end = (e) => {
            if (!from) return;
            const to = place(e), start = from, drawn = line;
            from = line = null;
            drawn?.remove();
            if (e.type !== "pointerup") return;
            if (drawn) this.cutAcross(start, to);
            else if (Math.hypot(to.x - start.x, to.y - start.y) < 8) this.activate(pressed);
        };
        ring.addEventListener("pointerup", end);
        ring.addEventListener("pointercancel", end);
        ring.addEventListener("click", (e) => {
            // detail is 0 if the click did not come from a pointer
            if (e.detail === 0 && keyOf(e) !== null) this.activate(keyOf(e));
        });
        ring.addEventListener("keydown", (e) => {
            if ((e.key !== "Enter" && e.key !== " ") || keyOf(e) === null) return;
            e.preventDefault();
            e.stopPropagation();
            this.activate(keyOf(e));
        });
    }

    activate(key) {
        const anchor = this.svg.querySelector(`[data-key="${CSS.escape(key)}"]`);
        if (!anchor) return undefined; // the message has just been delivered
        const [, what, rest] = /^(\w+) (.*)$/.exec(key);
        if (what === "node") return this.page.menus.ofNode(Number(rest), anchor);
        if (what === "message") return this.page.menus.ofMessage(rest, anchor);
        const [from, to] = rest.split(" ").map(Number);
        const both = this.state.snapshot.cuts.includes(`${to} ${from}`);
        return this.page.act(this.onLink("heal", from, to, both));
    }

    onLink(action, from, to, bothWays) {
        return { action, sender: [this.about.label(from)], receiver: [this.about.label(to)],
            both_ways: bothWays };
    }

    cutAcross(a, b) {
        if (Math.hypot(b.x - a.x, b.y - a.y) < 8) return;
        const side = (p, q, r) => (q.x - p.x) * (r.y - p.y) - (q.y - p.y) * (r.x - p.x);
        const crossed = [], n = this.about.actors;
        let between = 0;
        for (let i = 1; i <= n; i++) {
            for (let j = i + 1; j <= n; j++) {
                const [p, q] = [this.places[i], this.places[j]];
                if (!this.about.linked(i, j) || side(a, b, p) < 0 === side(a, b, q) < 0) continue;
                between++;
                if (side(p, q, a) * side(p, q, b) < 0) crossed.push([i, j]);
            }
        }
        if (!crossed.length) return this.page.say("the line crosses no link");
        const left = [], right = [];
        for (let i = 1; i <= n; i++) {
            (side(a, b, this.places[i]) < 0 ? left : right).push(this.about.label(i));
        }
        // A line that crosses every link between its two sides partitions the network. A shorter
        // line cuts single links.
        if (crossed.length === between) {
            return this.page.act({ action: "partition", groups: [left, right] });
        }
        return this.page.act(...crossed.map(([from, to]) => this.onLink("cut", from, to, true)));
    }

    radius() {
        const large = this.page.frame.large && this.about.members <= 9 ? 1.4 : 1;
        return clip(205 / Math.max(this.about.members, 1), 4.6, 15) * large;
    }

    render() {
        if (!this.state) return;
        this.paint(this.svg, this.state.snapshot, this.page.shown, true);
    }

    paint(svg, snapshot, now, active) {
        const theme = this.page.colours(), r = this.radius(), { actors } = this.about;
        const focused = active && svg.contains(document.activeElement)
            ? document.activeElement.getAttribute("data-key") : null;
        const drag = [...svg.children].filter((child) => child.dataset.drag !== undefined);
        const links = draw("g", { "pointer-events": "none" });
        const cut = new Set(snapshot.cuts);
        const { edges, directed } = this.about.topology;
        if (!this.about.positions && !edges) {
            links.append(draw("circle", { r: 105, fill: "none", stroke: theme.light,
                "stroke-width": 0.6, "stroke-dasharray": "1 5" }));
        }
        for (const [a, b] of edges ?? []) {
            if (cut.has(`${a} ${b}`) || cut.has(`${b} ${a}`)) continue;
            links.append(draw("path", { "data-edge": `${a} ${b}`, fill: "none", stroke: theme.grey,
                "stroke-width": 0.8,
                d: linkPath(this.places[a], this.places[b], directed ? 0.4 * r : 0) }));
        }
        if (actors <= 14) {
            const used = new Set(this.state.timeline.links.map(String));
            for (let a = 1; a <= actors; a++) {
                for (let b = a + 1; b <= actors; b++) {
                    if (edges && b <= this.about.members) continue;
                    if (cut.has(`${a} ${b}`) || cut.has(`${b} ${a}`)) continue;
                    const [p, q] = [this.places[a], this.places[b]];
                    links.append(draw("line", { x1: p.x, y1: p.y, x2: q.x, y2: q.y,
                        stroke: theme.light, ...(used.has(`${a},${b}`) ? { "stroke-width": 1 }
                            : { "stroke-width": 0.6, "stroke-dasharray": "1 5" }) }));
                }
            }
        }
        // An arc around a node shows a timer's remaining time, relative to the longest of all
        // nodes.
        const lefts = Object.values(snapshot.nodes).flatMap((node) => Object.values(node.timers))
            .map((due) => this.left(due, snapshot.now)).filter((left) => left !== null);
        const most = Math.max(...lefts, 1e-6);
        const nodes = draw("g", {}), labels = draw("g", {});
        const taken = this.places.slice(1).map(({ x, y }) => [x - r, y - r, x + r, y + r]);
        for (let n = 1; n <= actors; n++) {
            const [label, node, box] = this.paintNode(n, snapshot, now, r, active, most);
            taken.push(box);
            labels.append(label);
            nodes.append(node);
        }
        clear(svg, links, this.paintCuts(cut, active), this.paintVotes(snapshot, r), labels, nodes,
            this.paintMessages(snapshot, now, r, active, taken), ...drag);
        this.fit(svg, labels, nodes);
        if (focused !== null) svg.querySelector(`[data-key="${CSS.escape(focused)}"]`)?.focus();
    }

    // Enlarges the view box to fit the labels. It never shrinks, so that the ring does not jump.
    fit(svg, ...parts) {
        const next = [...this.extent];
        for (const box of parts.map((part) => part.getBBox())) {
            if (!box.width) return; // not on the screen
            next[0] = Math.min(next[0], box.x - 4);
            next[1] = Math.min(next[1], box.y - 4);
            next[2] = Math.max(next[2], box.x + box.width + 4);
            next[3] = Math.max(next[3], box.y + box.height + 4);
        }
        this.extent = next;
        for (const ring of [this.svg, this.page.beside.svg, svg]) {
            ring.setAttribute("viewBox",
                [next[0], next[1], next[2] - next[0], next[3] - next[1]].map((v) => v.toFixed(1))
                .join(" "));
        }
    }

    // In projector mode, the text inside the diagrams is enlarged too.
    textScale() {
        return this.page.frame.large ? 1.35 : 1;
    }

    paintCuts(cut, active) {
        const theme = this.page.colours(), group = draw("g", {});
        // A protocol may leave its topology, as a ring does to skip a crashed node.
        const used = new Set(this.state.timeline.links.map(String));
        const shown = [...cut].map((pair) => pair.split(" ").map(Number)).filter(([a, b]) =>
            this.about.linked(a, b) || used.has(`${Math.min(a, b)},${Math.max(a, b)}`));
        const few = shown.length <= 120;
        for (const [a, b] of shown) {
            const both = cut.has(`${b} ${a}`);
            if (both && b < a) continue;
            const [p, q] = [this.places[a], this.places[b]];
            const share = both ? 0.5 : 0.74;
            const x = p.x + share * (q.x - p.x), y = p.y + share * (q.y - p.y);
            const mark = few ? draw("path", { d: `M${x - 4} ${y - 4}l8 8m0 -8l-8 8`,
                stroke: theme.alarm, "stroke-width": 2 }) : null;
            const title = `link from ${this.about.name(a)} to ${this.about.name(b)}` +
                `${both ? " and back" : ""} is cut`;
            const can = active && few && !this.page.source.readOnly;
            group.append(draw("g", { "data-key": `cut ${a} ${b}`, ...(can ? { role: "button",
                tabindex: -1, "aria-label": `${title}: restore` } : {}) },
                draw("title", { text: title + (can ? " (click to restore it)" : "") }),
                draw("line", { x1: p.x, y1: p.y, x2: q.x, y2: q.y, stroke: theme.alarm,
                    "stroke-width": 1.1, "stroke-dasharray": "3 4",
                    opacity: few ? 0.85 : 0.3 }), mark));
        }
        return group;
    }

    paintVotes(snapshot, r) {
        const theme = this.page.colours(), many = this.about.members > 14;
        const group = draw("g", { "pointer-events": "none", opacity: many ? 0.45 : 1 });
        for (const [n, node] of Object.entries(snapshot.nodes)) {
            const to = node.voted_for, other = snapshot.nodes[to];
            if (!to || Number(n) === to || !other || other.epoch !== node.epoch) continue;
            if (other.role !== "candidate" && other.role !== "leader") continue;
            const p = this.places[n], q = this.places[to];
            const length = Math.hypot(q.x - p.x, q.y - p.y) || 1;
            const ux = (q.x - p.x) / length, uy = (q.y - p.y) / length;
            const end = { x: q.x - ux * (r + 6), y: q.y - uy * (r + 6) };
            const bend = { x: (p.x + q.x) / 2 - uy * 0.16 * length,
                y: (p.y + q.y) / 2 + ux * 0.16 * length };
            group.append(draw("path",
                { fill: "none", stroke: theme.vote, "stroke-width": many ? 0.6 : 1.1,
                "stroke-dasharray": "4 2.5",
                d: `M${p.x} ${p.y}Q${bend.x} ${bend.y} ${end.x} ${end.y}` }),
                this.page.signs.head(bend, end, theme.vote, many ? 3 : 6));
        }
        return group;
    }

    left(due, now) {
        return due - now > FAR_MS ? null : Math.max(due - now, 0);
    }

    paintNode(n, snapshot, now, r, active, most) {
        const theme = this.page.colours(), node = snapshot.nodes[n], place = this.places[n];
        // A node that is about to start is drawn as a pale follower, and not as a crashed one.
        const role = startsSoon(snapshot, n) ? "follower" : node.role;
        const style = this.about.roles[role] || this.about.roles.follower;
        const big = r > 8, service = this.about.kinds[n - 1] !== "member";
        const chosen = active && this.page.inspector.selected === n;
        const few = this.about.members <= 9; // with more, words would overlap
        const membership = membershipOf(n, snapshot, this.about),
            lines = membership === "voter" ? [] : [membership];
        // A service without a number has its name below it.
        const inside = service && typeof this.about.label(n) === "string" ? ""
            : this.about.shortName(n, NAME_LENGTH);
        if (few && !service && inside !== this.about.name(n)) {
            lines.unshift(this.about.shortName(n, 23));
        }
        if (service) {
            lines.push(this.about.kinds[n - 1]);
            for (const { title, rows } of holdings(node, now)) {
                const owner = rows.length === 1 && this.about.id(rows[0].owner);
                lines.push(owner ? `${rows[0].name} ${this.about.shortName(owner, 11)}`
                    : rows.length === 1 && !rows[0].notes.length ? rows[0].name
                    : `${title}: ${rows.length}`);
            }
        }
        const number = numberOf(node), name = this.about.epoch_word;
        if (String(number) !== "0") lines.push(few ? `${name} ${number}` : `${name[0]}${number}`);
        if (big && node.votes) lines.push(few ? votesOf(node, n, this.about)
            : `${node.votes.count} votes`);
        if (few && !service && role !== "leader" && node.role !== "down") {
            lines.push(`follows ${node.leader ? this.about.shortName(node.leader, 11) : "nobody"}`);
        }
        const timers = Object.entries(node.timers).sort((a, b) => a[1] - b[1]);
        const arcs = [];
        timers.slice(0, 3).forEach(([name, due], i) => {
            const left = this.left(due, now);
            if (left !== null) {
                arcs.push(this.page.signs.arc(r + 2.4 + 2.2 * i, left / most, theme));
            }
            if (few) {
                lines.push(left === null ? `${name}: by hand`
                    : `${name} in ${left < 999.5 ? `${left.toFixed(0)} ms` : brief(left)}`);
            }
        });
        if (few && timers.length > 3) lines.push(`and ${timers.length - 3} more timers`);
        const out = Math.hypot(place.x, place.y) || 1;
        const ux = service ? 0 : place.x / out, uy = service ? 1 : place.y / out;
        const away = r + 5 + 2.2 * Math.min(timers.length, 3);
        const anchor = Math.abs(ux) < 0.25 ? "middle" : ux > 0 ? "start" : "end";
        const size = (big ? 8.6 : 5.4) * this.textScale(), x = ux * away;
        const height = lines.length * size * 1.12;
        const y = uy * away + (uy < -0.9 ? -height + size : uy > 0.9 ? size * 0.8
            : size * 0.8 - height / 2 + 0.4 * uy * height);
        const label = draw("text", { "font-size": size, fill: theme.ink, "text-anchor": anchor,
            "pointer-events": "none", "paint-order": "stroke", stroke: theme.paper,
            "stroke-width": 2.4, "stroke-linejoin": "round" },
            ...lines.map((text, i) => draw("tspan", { x, y: y + i * size * 1.12, text })));
        const wide = 0.53 * size * Math.max(...lines.map((text) => text.length), 0);
        const left = place.x + x - { start: 0, middle: wide / 2, end: wide }[anchor];
        const box = [left, place.y + y - size, left + wide, place.y + y - size + height];
        const title = `${this.page.nodeName(n)}, ` +
            `${startsSoon(snapshot, n) ? "not started yet" : node.role}` +
            (node.leader ? `, follows ${this.about.name(node.leader)}` : "") +
            `, ${name} ${number}`;
        const down = role === "down";
        const move = `translate(${place.x} ${place.y})`;
        label.setAttribute("transform", move);
        return [label, draw("g", { transform: move, "data-key": `node ${n}`,
            "data-membership": membership,
            class: "el-node", ...(active ? { "data-node": n, role: "button", tabindex: 0,
                "aria-label": title } : {}) },
            draw("title", { text: title }),
            chosen ? draw("circle", { r: r + 1.4 + 2.2 * (timers.length ? 1 : 0), fill: "none",
                stroke: theme.now, "stroke-width": 5, opacity: 0.35 }) : null,
            ...arcs,
            draw("circle", { r: r + 3, fill: "transparent" }),
            draw("path", { d: this.page.signs.shape(role, r), opacity: role === node.role ? 1
            : 0.55, fill: style.colour,
                stroke: down ? "#767676" : "#000000",
                "stroke-width": node.role === "leader" ? 2 : 1.1,
                "stroke-dasharray": node.role === "paused" ? "3 2" : null }),
            draw("text", { "text-anchor": "middle",
                "font-size": Math.max(fitting(this.nameLength, 1.85 * r, 0.95 * r), 5),
                dy: "0.35em", fill: down ? "#000000" : style.text, "font-weight": "bold",
                "pointer-events": "none", text: inside,
                ...(down ? { "paint-order": "stroke", stroke: "#ffffff", "stroke-width": 3 }
                : {}) })), box];
    }

    paintMessages(snapshot, now, r, active, taken) {
        const theme = this.page.colours(), group = draw("g", {}), labels = draw("g", {});
        const ways = draw("g", { "pointer-events": "none" }); // drawn below the clickable elements
        const flying = Object.entries(snapshot.pending).filter(([, p]) => p.kind === "message");
        const named = flying.length <= 14, crowded = flying.length > 40;
        const lanes = new Map();
        for (const [key, p] of flying.slice(0, 400)) {
            const a = this.places[p.peer], b = this.places[p.node];
            const length = Math.hypot(b.x - a.x, b.y - a.y) || 1;
            const ux = (b.x - a.x) / length, uy = (b.y - a.y) / length;
            const lane = `${p.peer} ${p.node}`, same = lanes.get(lane) || 0;
            lanes.set(lane, same + 1);
            const gap = Math.min(r + 5, 0.35 * length);
            const from = { x: a.x + ux * gap + uy * 3, y: a.y + uy * gap - ux * 3 };
            const to = { x: b.x - ux * gap + uy * 3, y: b.y - uy * gap - ux * 3 };
            const far = p.at === null || p.at - now > FAR_MS;
            // Messages that wait for manual delivery are lined up along their link.
            const share = far || p.sent === null || p.at <= p.sent ? clip(0.62 - 0.13 * same, 0.1,
                0.62)
                : clip((now - p.sent) / (p.at - p.sent), 0, 1);
            const x = from.x + share * (to.x - from.x), y = from.y + share * (to.y - from.y);
            const colour = this.page.signs.colour(p.message_kind);
            const says = categoryOf(p, this.about), answered = says === "yes" || says === "no";
            const text = this.page.describe(p) + (far ? "" : `, arrives at ${ms(p.at)}`);
            const label = named && !this.page.signs.styles.get(p.message_kind)?.routine
                ? this.messageLabel(p.message_kind, { x, y }, { x: uy, y: -ux }, colour, taken)
                : null;
            ways.append(draw("line", { x1: from.x, y1: from.y, x2: to.x, y2: to.y, stroke: colour,
                "stroke-width": crowded ? 0.5 : 0.9, opacity: crowded ? 0.5 : 0.75 }),
                this.page.signs.head(from, to, colour, crowded ? 3 : 5));
            group.append(draw("g", { transform: `translate(${x} ${y})`, class: "el-message",
                    "data-key": `message ${key}`, ...(active ? { "data-message": p.message,
                        "data-kind": p.message_kind, role: "button", tabindex: -1,
                        "aria-label": text } : {}) },
                    draw("title", { text }),
                    draw("circle", { r: clip(0.6 * r, 3.4, 7), fill: "transparent" }),
                    answered ? this.page.signs.answer(says === "yes", 0, 0, clip(0.5 * r, 2.4, 5))
                        : this.page.signs.ofKind(p.message_kind, clip(0.4 * r, 1.9, 3.6))));
            if (label) labels.append(label);
        }
        return draw("g", {}, ways, group, labels);
    }

    // Places a label beside its message, on a side that is free. Returns null if neither is free.
    messageLabel(text, at, side, colour, taken) {
        const size = 7 * this.textScale(), width = 0.56 * size * text.length, height = 1.1 * size;
        for (const way of [1, -1]) {
            for (const far of [6, 11]) {
                const x = at.x + way * side.x * far +
                    (way * side.x < -0.3 ? -width : way * side.x < 0.3 ? -width / 2 : 0);
                const y = at.y + way * side.y * far +
                    (way * side.y > 0.3 ? size * 0.7 : size * 0.3);
                const box = [x, y - size * 0.8, x + width, y - size * 0.8 + height];
                const free = taken.every((b) => box[2] < b[0] || b[2] < box[0] || box[3] < b[1] ||
                    b[3] < box[1]);
                if (!free) continue;
                taken.push(box);
                return draw("text",
                    { x, y, "font-size": size, fill: colour, "pointer-events": "none",
                    "paint-order": "stroke", stroke: this.page.colours().paper, "stroke-width": 2.2,
                    text });
            }
        }
        return null;
    }

    renderLegend() {
        const theme = this.page.colours();
        const roles = new Set(Object.values(this.state.snapshot.nodes).map((n) => n.role));
        const roleEntry = (role) => {
            const style = this.about.roles[role];
            return make("span", {}, draw("svg", { viewBox: "-8 -8 16 16", "aria-hidden": true },
                draw("path", { d: this.page.signs.shape(role, 5.5), fill: style.colour,
                stroke: theme.grey })),
                role);
        };
        const kindEntry = (name) => make("span", {},
            draw("svg", { viewBox: "-8 -8 16 16", "aria-hidden": true },
            this.page.signs.ofKind(name, 4.5)), name);
        // List only the message kinds that occur in this run, because some protocols have many
        // more.
        const kinds = new Set(this.state.timeline.kinds);
        for (const p of Object.values(this.state.snapshot.pending)) kinds.add(p.message_kind);
        clear(this.legend, ...Object.keys(this.about.roles).filter((r) => roles.has(r))
            .map(roleEntry),
            ...[...this.page.signs.styles.keys()].filter((name) => kinds.has(name)).map(kindEntry));
    }
}

const startsSoon = (snapshot, n) => snapshot.nodes[n].role === "down" &&
    `start${n}` in snapshot.pending;

// Returns a node's epoch. For a crashed node, that is the term on its disk.
const numberOf = (node) => (node.role === "down" ? node.disk?.current_term ?? 0 : node.epoch);

// Formats a node's votes as "2 of 5 votes", where 5 is the number of voters.
const votesOf = (node, n, about) =>
    `${node.votes.count} of ${votersOf(configurationOf(node), about).length} votes` +
    (node.votes.for === n ? "" : ` for ${about.shortName(node.votes.for, 11)}`);
