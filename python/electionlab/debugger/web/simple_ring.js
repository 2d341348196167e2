// The picture of a run, with animated nodes and messages. Every frame is a function of the
// simulated time `t` in ms and of the animation's time `s` in seconds.
//
// It knows no protocol. It draws the labels and values that the protocol declares.

import { linkPath } from "./about.js";
import { epochShown, sidesOf } from "./animation.js";
import { clear, clip, draw, presses, put } from "./elements.js";
import { Layout, NODE, WORDS, apart, between, meeting, pathThrough } from "./layout.js";
import {
    CRASH_MARK, LABEL, SIGNS, ServiceBox, arc, drawClient, drawLoss, drawSeats, drawSign, drawValue,
    fitting, isRoutine, labelWidth, runsOut, shareLeft, shownValues, widthOf,
} from "./marks.js";
import { arrowPath } from "./ring.js";

// A longer name is shortened inside a node.
const NAME_LENGTH = 7;
export const STATUS = { down: "crashed", absent: "not started", paused: "paused", leader: "leader",
    candidate: "candidate" };
const BADGES = { down: CRASH_MARK, paused: "M22-31v14m9-14v14" };
const MAX_SEATS = 15, MAX_RING_LABELS = 40;
const countsVotes = ({ name }) => /(votes|promises)$/.test(name);

export class SimpleRing {
    // `view` owns the animation and handles clicks on nodes.
    constructor(view) {
        this.view = view;
        this.svg = draw("svg", { class: "el-scene-ring", role: "group",
            "aria-label": "The nodes" });
    }

    get scale() {
        return this.layout.scale;
    }

    build() {
        const { about } = this.view;
        this.wall = draw("path", { class: "el-wall", opacity: 0 });
        this.links = draw("g", {});
        this.edges = draw("path", { class: "el-edges" });
        this.watches = draw("path", { class: "el-watch el-far" });
        this.client = draw("g", { class: "el-client" });
        this.layer = draw("g", {});
        this.flying = new Map();
        this.ways = draw("g", { class: "el-ways" });
        this.arrows = new Map();
        const widest = about.quorum ? "2 of 5 votes"
            : about.quorum_kind === "service" ? STATUS.down : STATUS.candidate;
        this.space = { lines: 1, heights: [], width: widthOf(widest, WORDS.font) };
        this.measured = this.arranged = null;
        const names = about.topology.order.map((n) => about.shortName(n, NAME_LENGTH));
        this.nameSize = Math.min(...names.map((name) => fitting(name, 50, 27)));
        this.nodes = Array.from({ length: about.actors }, (_, i) => this.buildNode(i + 1));
        // A message that arrives slides under a member, but a watch ends inside a service's box.
        const groups = this.nodes.map((node) => node.g);
        clear(this.svg, this.edges, this.wall, this.links, ...groups.slice(about.members),
            this.watches, this.ways, this.client, this.layer, ...groups.slice(0, about.members));
        this.arrange();
    }

    buildNode(n) {
        const { about } = this.view, verb = draw("text", { class: "el-verb" });
        const g = draw("g", { "data-node": n }, draw("title", { text: about.name(n) }));
        const box = n > about.members && new ServiceBox(about, n);
        const halo = box ? box.halo : draw("circle", { class: "el-halo", r: NODE.reach });
        if (!this.view.source.readOnly) {
            // The halo is the button, because a button's name must contain all text inside it.
            put(halo, { tabindex: 0, role: "button" }, []);
            put(g, { role: "group", onclick: () => this.view.toggleCrash(n),
                onkeydown: (e) => {
                    if (!presses(e)) return;
                    e.preventDefault();
                    e.stopPropagation();
                    this.view.toggleCrash(n);
                } }, []);
        }
        if (box) {
            put(g, {}, [box.body, box.content, halo, put(verb, { y: 22 }, [])]);
            return { n, g, verb, halo, box };
        }
        const parts = {
            track: draw("circle", { class: "el-track" }),
            timer: draw("path", {}),
            body: draw("circle", { class: "el-body", r: NODE.body }),
            seats: draw("g", {}),
            name: draw("text", { class: "el-name", "font-size": this.nameSize,
                text: about.shortName(n, NAME_LENGTH) }),
            term: draw("text", { class: "el-term", y: 19 }),
            badge: draw("path", { class: "el-badge" }),
            words: draw("g", {}),
        };
        put(g, {}, [...Object.values(parts), verb, halo]);
        return { n, g, verb, halo, ...parts };
    }

    // Makes space for the most that any known state has to show. The space never shrinks, so that
    // the nodes stay where they are.
    arrange() {
        const { about, animation, frame } = this.view, { space } = this, { states } = animation;
        if (this.measured !== states.at(-1)) {
            this.measured = states.at(-1);
            if (animation.reads.length) space.width = Math.max(space.width, WORDS.widest);
            space.hasQueue ||= states.some(({ nodes }) =>
                nodes[about.members + 1]?.values?.some((value) => value.items));
            states.forEach(({ nodes }, i) => this.nodes.forEach(({ n, box }) => {
                if (nodes[n] === states[i - 1]?.nodes[n]) return;
                const values = box ? nodes[n].values ?? [] : this.valuesBeside(nodes[n]);
                if (box) {
                    space.heights[n] = Math.max(space.heights[n] ?? 0, ServiceBox.heightOf(values));
                    return;
                }
                // A tally takes a second line, unless it replaces one of the values.
                const hasTally = nodes[n].votes || (nodes[n].role === "leader" &&
                    animation.roles[n].some(({ role, votes }) => role === "leader" && votes));
                const status = hasTally && !values.some(countsVotes) ? 2 : 1;
                const lines = Math.max(values.length + status, about.quorum ? 2 : 1);
                space.lines = Math.max(space.lines, lines + Math.sign(animation.reads.length));
                space.width = Math.max(space.width, ...values.map(({ name, text }) =>
                    0.96 * widthOf(`${name} ${text}`, WORDS.font)));
            }));
        }
        const maxScale = frame.large ? 1.25 : 1, key = JSON.stringify([space, maxScale]);
        if (this.arranged === key) return;
        this.arranged = key;
        this.layout = new Layout(about, space, maxScale);
        this.svg.setAttribute("viewBox", this.layout.viewBox);
        this.layout.boxes.forEach(({ width, height }, n) =>
            this.nodes[n - 1].box.resize(width, height));
        this.drawnLinks = null;
    }

    // Returns the positions of the nodes. In a partition, the two sides drift apart and a wall is
    // drawn between them.
    place(t, s) {
        this.arrange();
        const split = this.view.animation.partitionAt(t, s), { places } = this.layout;
        const parted = split && this.layout.parted(split.sides);
        // A reader who asks for reduced motion sees the end of the drift at once.
        const gap = parted ? (this.view.quiet ? Number(!split.isOver) : split.gap) : 0;
        this.wallPoints = parted?.wall ?? [];
        put(this.wall, { opacity: gap, d: pathThrough(this.wallPoints) }, []);
        return parted ? places.map((p, n) => p && between(p, parted.places[n], gap)) : places;
    }

    draw(t, s) {
        const places = this.place(t, s), reads = this.view.animation.readsAt(t, s);
        for (const parts of this.nodes) this.drawNode(parts, places[parts.n], reads, t, s);
        this.drawLinks(places, t);
        this.drawClient(places, reads);
        this.drawMessages(places, t, s);
    }

    // --- nodes -----------------------------------------------------------------------------------

    // A service's queue repeats the values of the members, so many members leave theirs out.
    valuesBeside({ values = [] }) {
        return this.space.hasQueue && this.view.about.members > 3 ? [] : values;
    }

    // Returns the lines beside a member, each as [name, text, class].
    wordsOf({ role, node, tally, membership }, read) {
        const values = this.valuesBeside(node);
        const counted = node.votes && values.find(countsVotes);
        const share = tally && `${tally.yes} of ${tally.voters}`;
        const votesText = `${share} ${counted?.name ?? "votes"}`;
        const lines = [], status = STATUS[role] ?? (membership === "voter" ? "" : membership);
        if (tally && role === "candidate") {
            lines.push(["", votesText, "el-label"]);
            if (tally.yes < tally.needed) lines.push(["needs", String(tally.needed)]);
        } else if (status && !(role === "candidate" && values.length)) {
            lines.push(["", this.view.about.roleName(status), "el-label"]);
        }
        if (tally && role === "leader") {
            if (!tally.isHeard) lines.push(["", votesText]);
            else if (2 * tally.yes > tally.voters) lines.push(["heard", share]);
            else lines.push(["", `heard ${share}`, "el-bad"]);
        }
        for (const value of values) {
            if (!tally || value !== counted) lines.push([value.name, value.text]);
        }
        if (read?.sign === "yes") lines.push(["", "answers", "el-good"]);
        if (read?.sign === "no") lines.push(["", "must not answer", "el-bad"]);
        return lines;
    }

    drawNode(parts, place, reads, t, s) {
        const { about, animation } = this.view, { n, box } = parts, state = animation.nodeAt(n, t);
        const { role, node, tally, membership } = state, values = shownValues(node);
        const verb = this.view.actionOn ? `${this.view.actionOn(role)} it` : "";
        const lines = box ? values.map(({ name, text }) => [name, text])
            : this.wordsOf(state, reads.find((read) => read.node === n));
        const epoch = box || role === "down" || !this.layout.hasWords ? ""
            : epochShown(node, about);
        const said = [box ? about.kinds[n - 1] : `Node ${about.name(n)}`, epoch,
            box ? STATUS[role] : lines[0]?.[2] === "el-label" ? "" : about.roleName(role),
            ...lines.map(([name, text]) => `${name} ${text}`.trim())];
        put(parts.g, { class: `el-node el-is-${role}${tally ? "" : " el-plain"}`,
            "data-membership": membership,
            transform: `translate(${place.x.toFixed(2)} ${place.y.toFixed(2)}) ` +
                `scale(${(box ? 1 : this.scale).toFixed(3)})`,
            "aria-label": [...new Set(said)].filter(Boolean).join(", ") }, []);
        if (!this.view.source.readOnly) {
            const action = this.view.side ? "cut it off" : verb;
            parts.halo.setAttribute("aria-label", `${said[0]}: ${action}`);
        }
        if (parts.verb.textContent !== verb) parts.verb.textContent = verb;
        const ms = animation.steps.msAt(t);
        if (box) return box.draw(values, STATUS[role], ms);

        const fresh = (s - animation.secondsAt(state.since)) / 0.45;
        const swell = state.since > animation.from && fresh < 1 ? 5 * Math.sin(Math.PI * fresh) : 0;
        parts.body.setAttribute("r", NODE.body + swell);
        // The ring shows a lease if the node has one. The timers of a service's clients say little.
        const lease = values.find(runsOut), radius = tally ? NODE.outer : NODE.timer;
        const left = lease ? shareLeft(lease, ms)
            : about.quorum_kind === "service" ? 0 : state.left;
        parts.track.setAttribute("r", lease || left > 0 ? radius : 0);
        put(parts.timer, { class: lease ? "el-timer el-lease" : "el-timer",
            d: arc(radius, 0, left) }, []);

        const words = this.layout.wordsAt(place);
        const key = JSON.stringify([lines, tally, role, epoch, words.above, this.arranged,
            Math.round(words.x - place.x)]);
        if (parts.drawn === key) return undefined;
        parts.drawn = key;
        // Where the word does not fit into the disc, only the number is shown.
        const isLong = fitting(epoch, 54, 13) * this.scale < 9.5;
        const term = epoch && isLong ? node.epoch_text : epoch;
        put(parts.term, { text: term, y: isLong ? 22 : 19,
            "font-size": fitting(term, isLong ? 44 : 54, isLong ? 17 : 13) }, []);
        parts.name.setAttribute("y", 0.37 * this.nameSize - (epoch ? 7 : 0));
        parts.badge.setAttribute("d", BADGES[role] ?? "");
        clear(parts.seats,
            ...(tally && tally.voters <= MAX_SEATS ? drawSeats(NODE.votes, tally) : []));
        return this.drawWords(parts, this.layout.hasWords ? lines : [], place, words);
    }

    drawWords({ words, verb }, lines, place, { x, above }) {
        const { scale, font, textScale } = this.layout, line = WORDS.line * font;
        const top = above ? -NODE.reach * scale - lines.length * line : NODE.reach * scale;
        words.setAttribute("transform", `scale(${1 / scale})`);
        clear(words, ...lines.map(([name, text, style], i) => drawValue(name, text, {
            class: `el-value ${style ?? ""}`, x: x - place.x, y: top + (i + 0.78) * line,
            "font-size": fitting(`${name} ${text}`, 1.04 * WORDS.widest * textScale, font) })));
        put(verb, { y: above ? NODE.reach * scale + 16 : -NODE.reach * scale - 7,
            transform: `scale(${1 / scale})` }, []);
    }

    // --- lines between the nodes -----------------------------------------------------------------

    // The point at which a line from `other` reaches node n, and how far the node extends from it.
    port(n, places, other) {
        const box = this.layout.boxes[n], { x, y } = places[n];
        if (!box) return { x, y, r: (this.view.about.edges ? 42 : NODE.reach) * this.scale };
        const half = box.width / 2 - 40;
        return { x: x + clip(0.55 * (other.x - x), -half, half),
            y: other.y < y - box.height ? y - box.height : y, r: 2 };
    }

    // The two ends of a line between two nodes.
    ends(a, b, places) {
        const p = this.port(a, places, places[b]), q = this.port(b, places, places[a]);
        const length = Math.hypot(q.x - p.x, q.y - p.y) || 1;
        return [between(p, q, p.r / length), between(q, p, q.r / length)];
    }

    // The point at which the link from a to b is cut. It lies on the wall, if there is one.
    cutPoint(a, b, places, cuts) {
        const share = meeting(places[a], places[b], this.wallPoints);
        return share ? between(places[a], places[b], share)
            : between(...this.ends(a, b, places), cuts.includes(`${b} ${a}`) ? 0.5 : 0.7);
    }

    // Draws the links of a ring or a graph, the watches, and the cut links that no wall shows.
    drawLinks(places, t) {
        const { about, animation } = this.view, { cuts } = animation.stateAt(t);
        const watches = this.nodes.flatMap(({ n, box }) => (box?.watches ?? []).map((watch) => {
            const to = { x: places[n].x + watch.x, y: places[n].y + watch.y };
            const from = places[watch.watcher], far = Math.hypot(to.x - from.x, to.y - from.y);
            return linkPath(between(from, to, (NODE.timer * this.scale) / far), to, 9);
        })).join("");
        const key = JSON.stringify([places, cuts, watches]);
        if (this.drawnLinks === key) return;
        this.drawnLinks = key;
        this.watches.setAttribute("d", watches);
        const arrowhead = about.topology.directed ? 12 * this.layout.textScale : 0;
        this.edges.setAttribute("d", (about.topology.edges ?? [])
            .map(([a, b]) => linkPath(...this.ends(a, b, places), arrowhead)).join(""));
        const sides = sidesOf(cuts, about), pairs = cuts.map((cut) => cut.split(" ").map(Number));
        // The clients of a service hardly talk to each other, so their own links do not matter.
        const matters = ([a, b]) => about.linked(a, b) && (about.quorum_kind !== "service" ||
            Math.max(a, b) > about.members || !pairs.some(([k]) => k > about.members));
        const shown = sides && this.layout.parted(sides) ? [] : pairs.filter(matters);
        clear(this.links, ...shown.map(([a, b]) => {
            const isMutual = cuts.includes(`${b} ${a}`), [p, q] = this.ends(a, b, places);
            const { x, y } = this.cutPoint(a, b, places, cuts);
            return isMutual && a > b ? null : draw("g", { class: "el-cut" },
                draw("path", { d: linkPath(p, q, 0) }),
                draw("path", { d: `M${x - 5} ${y - 5}l10 10m0-10l-10 10` }));
        }));
    }

    // Draws a client in the middle while it asks leaders, with the state of each request.
    drawClient(places, reads) {
        const key = JSON.stringify([reads, reads.length && places]), middle = { x: 0, y: 0 };
        if (this.client.dataset.key === key) return;
        this.client.dataset.key = key;
        const requests = reads.flatMap(({ node, sign }) => {
            const far = Math.hypot(places[node].x, places[node].y) || 1;
            const end = between(places[node], middle, (NODE.reach * this.scale) / far);
            const { x, y } = between(middle, end, 0.68);
            return [draw("path", { class: "el-request", d: linkPath(middle, end, 0) }),
                draw("g", { class: `el-message el-says-${sign}`,
                    transform: `translate(${x} ${y})` }, ...drawSign(sign))];
        });
        clear(this.client, ...requests, ...(reads.length ? [
            draw("circle", { class: "el-backing", r: 31 }),
            draw("g", { transform: "translate(0 -7)" }, ...drawClient()),
            draw("text", { y: 21, "font-size": 14, text: "client" })] : []));
    }

    // --- messages --------------------------------------------------------------------------------

    // Returns the `box` of a message with its label, and the points of its arrow `behind` and
    // `ahead` of that box. The box starts clear of its sender.
    flightOf({ from, to, sign, label, share, ends, isCut, isLost }, places, cuts) {
        const size = this.layout.textScale, hasLabel = label && !isRoutine(sign);
        const ry = size * (hasLabel ? LABEL.height / 2 : SIGNS[sign].r);
        const rx = hasLabel ? (size * labelWidth(label)) / 2 : ry;
        const [p, q] = this.ends(from, to, places), length = Math.hypot(q.x - p.x, q.y - p.y) || 1;
        const x = (q.x - p.x) / length, y = (q.y - p.y) / length;
        const clearOf = (n) => (this.layout.boxes[n] ? ry / Math.max(Math.abs(y), 0.4)
            : ry + (rx - ry) * Math.abs(x));
        const start = Math.min(clearOf(from), 0.6 * length);
        const wayAt = (part) =>
            start + part * Math.max(length - start - clearOf(to) - 10, 0.25 * length);
        const at = (way, bow = 0) =>
            ({ x: p.x + x * way - y * bow, y: p.y + y * way + x * bow, rx, ry });
        const meetsWall = (...points) =>
            points.some((point, i) => i && meeting(points[i - 1], point, this.wallPoints) >= 0);
        const nose = Math.min(rx / Math.abs(x), ry / Math.abs(y), rx) + 6 * size;
        if (isCut) {
            const stop = this.cutPoint(from, to, places, cuts);
            const touches = (box) => meetsWall(...[[-1, -1], [1, -1], [1, 1], [-1, 1], [-1, -1]]
                .map(([i, k]) => ({ x: box.x + i * rx, y: box.y + k * ry })));
            let way = Math.min(wayAt(share), (stop.x - p.x) * x + (stop.y - p.y) * y - nose);
            while (way > -rx && touches(at(way))) way -= 2;
            return { box: at(way), behind: [p], ahead: [stop] };
        }
        const way = wayAt(Math.min(share, ends ?? 1));
        const end = isLost ? Math.min(wayAt(ends) + nose, length) : length;
        // The wall bulges into the larger side, whose messages go around it through the middle.
        const middle = { x: 0, y: 0 };
        const isNear = [-20, 20].some((bow) => meetsWall(p, at(length / 2, bow), q));
        if (isNear && !meetsWall(places[from], middle, places[to])) {
            const [a, b] = [from, to].map((n) =>
                between(places[n], middle, NODE.reach * this.scale / Math.hypot(places[n].x,
                    places[n].y)));
            const around = (far) => (2 * far < length ? between(a, middle, (2 * far) / length)
                : between(middle, b, (2 * far) / length - 1));
            const turn = (low, high) => (2 * low < length && length <= 2 * high ? [middle] : []);
            return { box: { ...around(way), rx, ry }, behind: [a, ...turn(0, way)],
                ahead: [...turn(way, end), around(end)] };
        }
        // The path is curved, so that messages in opposite directions do not overlap.
        const bow = isLost || isNear ? 0 : Math.min(0.5 * length, 60) * share * (1 - share);
        return { box: at(way, bow), behind: [p], ahead: [at(end)] };
    }

    // Returns the messages that show their label. The others shrink to their symbol, so that no
    // label covers another. The newest message comes first, because the sentence is about it.
    labelled(messages, places) {
        const loud = messages.filter(({ sign, label }) => label && !isRoutine(sign))
            .sort((a, b) => b.sent - a.sent || a.number - b.number).slice(0, MAX_RING_LABELS);
        const square = (place, r) => ({ x: place.x, y: place.y, rx: r, ry: r }), open = [];
        const discs = places.slice(1, this.view.about.members + 1)
            .map((place) => square(place, NODE.body * this.scale));
        const isFree = (one) => open.every((other) => apart(one.box, other.box));
        const isClear = (one) => discs.every((disc) => apart(one.box, disc)) &&
            loud.every((other) => other === one ||
                apart(one.box, square(other.box, 11 * this.layout.textScale)));
        // Each label is shown once, even if it covers a symbol, before any is shown twice.
        for (const label of new Set(loud.map((one) => one.label))) {
            const free = loud.filter((one) => one.label === label && isFree(one));
            if (free.length) open.push(free.find(isClear) ?? free[0]);
        }
        for (const one of loud) if (isFree(one) && isClear(one)) open.push(one);
        return new Set(open);
    }

    // Lays a message's arrow through its place. Only an arrow that reaches its receiver has a head.
    route(key, at) {
        const { arrow, behind, ahead, isCut, isLost } = this.arrows.get(key);
        const points = [...behind, at, ...ahead];
        arrow.setAttribute("d", isCut || isLost ? pathThrough(points)
            : pathThrough(points.slice(0, -1)) +
                arrowPath(...points.slice(-2), 9 * this.layout.textScale));
    }

    drawMessages(places, t, s) {
        const { animation } = this.view;
        const flightOf = (message) =>
            this.flightOf(message, places, animation.stateAt(message.at ?? t).cuts);
        const messages = animation.messagesAt(t, s).map((one) => ({ ...one, ...flightOf(one) }));
        const open = this.labelled(messages, places), gone = new Set(this.flying.keys());
        this.arrows = new Map(messages.map((message) => [message.key, message]));
        clear(this.ways);
        for (const message of messages) {
            // A symbol gets closer to the wall than its label would.
            if (message.isCut && !open.has(message)) {
                Object.assign(message, flightOf({ ...message, label: "" }));
            }
            const { key, sign, label, faded, box, ahead, isLost } = message;
            message.arrow = draw("path", { class: `el-arrow el-says-${sign}` });
            const end = ahead.at(-1), r = 5 * this.layout.textScale;
            const cross = !isLost ? [] : [
                draw("circle", { class: "el-backing", cx: end.x, cy: end.y, r: 1.7 * r }),
                drawLoss(end, r)];
            this.ways.append(draw("g", { opacity: 1 - faded, "data-way": message.number },
                message.arrow, ...cross));
            this.route(key, box);
            gone.delete(key);
            if (!this.flying.has(key)) {
                this.flying.set(key, draw("g", {}, draw("g", {})));
                this.layer.prepend(this.flying.get(key));
            }
            const g = this.flying.get(key), shown = open.has(message) ? label : "";
            // After a click, the same key may stand for another message.
            if (g.dataset.shows !== `${sign} ${shown}`) {
                g.dataset.shows = `${sign} ${shown}`;
                g.setAttribute("class", `el-message el-says-${sign}`);
                clear(g.firstChild, ...drawSign(sign, shown));
                if (shown) this.layer.append(g); // a label lies above the symbols
            }
            put(g, { opacity: 1 - faded, "data-number": message.number,
                transform: `translate(${box.x.toFixed(2)} ` +
                `${box.y.toFixed(2)}) scale(${this.layout.textScale.toFixed(3)})` }, []);
        }
        for (const key of gone) {
            this.flying.get(key).remove();
            this.flying.delete(key);
        }
    }
}
