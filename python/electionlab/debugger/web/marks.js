// The marks that the picture of a run is made of: messages, arcs, and the boxes of services.

import { clear, clip, draw, put } from "./elements.js";

// The symbol of each sign that a protocol can give a message. It repeats the meaning of the colour.
export const SIGNS = {
    beat: { r: 5 }, ack: { r: 2.6 },
    ask: { r: 10, mark: "M-5.5-3.8h11v7.6h-11zl5.5 4.6 5.5-4.6" }, // an envelope
    entries: { r: 10, isSquare: true, mark: "M-5 0h10M0-5v10" },
    yes: { r: 11, mark: "M-5 0l3.5 4 6.5-7.5" },
    no: { r: 10, isSquare: true, mark: "M-5.5 0h11" }, // a cross would look like a crash
    lead: { r: 11, mark: "M-5.5 3.5v-6l3 3 2.5-5 2.5 5 3-3v6z" }, // a crown
};
export const isRoutine = (sign) => sign === "beat" || sign === "ack";

// An estimate that is large enough for wide fonts, because measuring would slow every frame down.
export function widthOf(text, size) {
    const some = (letters) => text.match(letters)?.length ?? 0;
    return size * (0.68 * text.length - 0.3 * some(/[ .,:()ijlrtfI]/g) + 0.12 * some(/[A-Z#]/g) +
        0.35 * some(/[…mwMW]|\p{Ideo}/gu));
}
// The largest font size, up to `maxSize`, at which a text fits into a width.
export const fitting = (text, width, maxSize) => Math.min(maxSize, width / (widthOf(text, 1) || 1));
const shortened = (text, maxLength) =>
    (text.length > maxLength ? `${text.slice(0, maxLength - 1)}…` : text);

export const LABEL = { font: 13, letters: 24, height: 22 };
export const labelWidth = (label) =>
    Math.max(widthOf(shortened(label, LABEL.letters), LABEL.font) + 12, LABEL.height);

// Returns the shapes of a message around (0, 0), for a group of the classes "el-message" and
// "el-says-" + sign. Routine messages stay dots, even if they have a label.
export function drawSign(sign, label = "") {
    const { r, isSquare, mark } = SIGNS[sign], hasLabel = label && !isRoutine(sign);
    const [width, height] = hasLabel ? [labelWidth(label), LABEL.height] : [2 * r, 2 * r];
    const shape = draw("rect", { class: "shape", x: -width / 2, y: -height / 2, width, height,
        rx: isSquare ? 3 : height / 2 });
    if (!hasLabel) return mark ? [shape, draw("path", { class: "sign", d: mark })] : [shape];
    return [shape, draw("text", { y: 4.6, text: shortened(label, LABEL.letters) })];
}

// Returns the path of an arc. `from` and `to` are fractions of a turn, clockwise from the top.
export function arc(radius, from, to) {
    const end = Math.min(to, from + 0.9999);
    return end - from < 0.001 ? "" : `M${onArc(radius, from)}A${radius} ${radius} 0 ` +
        `${end - from > 0.5 ? 1 : 0} 1 ${onArc(radius, end)}`;
}
const onArc = (radius, share) => `${(radius * Math.sin(2 * Math.PI * share)).toFixed(2)} ` +
    `${(-radius * Math.cos(2 * Math.PI * share)).toFixed(2)}`;

// Returns one segment for each voter, and a notch after as many as are needed.
export function drawSeats(radius, { voters, yes, no, needed }) {
    const seats = Array.from({ length: voters }, (_, k) => draw("path", {
        d: arc(radius, (k + 0.04) / voters, (k + 0.96) / voters),
        class: `el-seat ${k < yes ? "el-yes" : k >= voters - no ? "el-no" : ""}` }));
    const notch = `M${onArc(radius - 5, needed / voters)}L${onArc(radius + 7, needed / voters)}`;
    return needed ? [...seats, draw("path", { class: "el-quorum", d: notch })] : seats;
}

export const crossPath = (r) => `M${-r} ${-r}L${r} ${r}M${r} ${-r}L${-r} ${r}`;
// The cross at which a lost message ends.
export const drawLoss = ({ x, y }, r) =>
    draw("path", { class: "el-lost", d: crossPath(r), transform: `translate(${x} ${y})` });

export const CRASH_MARK = "M20-30l12 12m0-12l-12 12";
export const drawClient = () => [draw("circle", { cy: -9, r: 7.5 }),
    draw("path", { d: "M-13 13a13 13 0 0 1 26 0z" })];

// How much is left of a value that runs out, from 0 to 1.
export const shareLeft = ({ until_ms: until, total_ms: total }, t) =>
    clip((until - t) / total, 0, 1);
export const runsOut = (value) => value.total_ms > 0;

// A line of text in which the name of a value is light and the value is bold.
export const drawValue = (name, text, attributes) => draw("text", attributes,
    name ? draw("tspan", { class: "el-of", text: `${name} ` }) : null, text);

// The values that a node declares, with accepted stale writes in red.
export const shownValues = ({ values = [] }) =>
    values.map((value) => (value.name === "stale writes" ? { ...value, look: "el-bad" } : value));

// The box of a service or a resource, with the values that it declares. (0, 0) is the middle of
// the lower edge.
export class ServiceBox {
    static HEAD = 30;
    static MAX_ITEMS = 9;

    static heightOf(values) {
        return values.reduce((sum, value) => sum + (value.items ? 72 : runsOut(value) ? 30 : 19),
            ServiceBox.HEAD + 6);
    }

    constructor(about, n) {
        Object.assign(this, { about, n });
        this.body = draw("rect", { class: "el-body", rx: 10 });
        this.halo = draw("rect", { class: "el-halo", rx: 13 });
        this.content = draw("g", {});
    }

    resize(width, height) {
        Object.assign(this, { width, height, drawn: null });
        const around = (by) => ({ x: -width / 2 - by, y: -height - by, width: width + 2 * by,
            height: height + 2 * by });
        put(this.body, around(0), []);
        put(this.halo, around(4), []);
    }

    draw(values, status, t) {
        const key = JSON.stringify([values, status]);
        if (key !== this.drawn) this.fill(values, status);
        this.drawn = key;
        for (const { bar, value, width } of this.bars) {
            bar.setAttribute("width", (width * shareLeft(value, t)).toFixed(1));
        }
    }

    fill(values, status) {
        const space = this.width - 20, kind = this.about.kinds[this.n - 1];
        const title = status ? `${kind}: ${status}` : kind;
        let y = ServiceBox.HEAD - this.height;
        this.bars = [];
        this.watches = []; // those of nodes that have no item of their own
        clear(this.content, draw("text", { class: "el-label", y: y - 9, text: title,
            "font-size": fitting(title, space, 14) }));
        for (const value of values) {
            const { name, text, items, look } = value;
            if (items) this.fillQueue(value, y);
            else {
                this.content.append(drawValue(`${name}:`, text, { class: look, y: y + 12,
                    "font-size": fitting(`${name}: ${text}`, 1.08 * space, 14) }));
                if (runsOut(value)) this.addBar(value, -space / 2, y + 20, space);
            }
            y += ServiceBox.heightOf([value]) - ServiceBox.heightOf([]);
        }
    }

    addBar(value, x, y, width) {
        const bar = draw("rect", { class: "el-remaining", x, y, height: 5, rx: 2 });
        this.content.append(draw("rect", { class: "el-used", x, y, width, height: 5, rx: 2 }), bar);
        this.bars.push({ bar, value, width });
    }

    // Draws a queue from left to right. An arrow leads from an item to the one that its node
    // watches.
    fillQueue({ name, items: all }, top) {
        const { about, content } = this, items = all.slice(0, ServiceBox.MAX_ITEMS);
        const more = all.length - items.length, slots = items.length + (more > 0);
        const step = Math.min(104, (this.width - 12) / Math.max(slots, 1)), width = step - 8;
        const middle = (i) => step * (i - (slots - 1) / 2), bottom = top + 50;
        const words = (text, x, y, size, style) => draw("text",
            { x, y, text, "font-size": fitting(text, width - 2, size), class: style });
        if (!all.length) {
            content.append(drawValue(`no ${name}`, "", { y: top + 30, "font-size": 14 }));
        }
        if (more) content.append(words(`+${more}`, middle(items.length), top + 30, 14));
        items.forEach((item, i) => {
            const x = middle(i), owner = item.node ? about.shortName(item.node, 7) : "";
            content.append(draw("rect", { class: "el-item", x: x - width / 2, y: top, width,
                height: 50, rx: 6 }), words(item.text, x, top + 18, 16),
                words(owner && width > 56 ? `node ${owner}` : owner, x, top + 35, 14, "el-of"));
            if (runsOut(item)) this.addBar(item, x - width / 2 + 4, top + 41, width - 8);
            for (const watcher of item.watchers) {
                const own = items.findIndex(({ node }) => node === watcher);
                if (own < 0 || own === i) {
                    this.watches.push({ watcher, x, y: bottom });
                    continue;
                }
                const side = (Math.sign(own - i) * width) / 6;
                const from = middle(own) - side, to = x + side;
                content.append(draw("path", { class: "el-watch", d: `M${from} ${bottom}v7q0 7 ` +
                    `${7 * Math.sign(to - from)} 7H${to - 7 * Math.sign(to - from)}Q${to} ` +
                    `${bottom + 14} ${to} ${bottom + 7}v-6m-4 5l4-5 4 5` }));
                if (step > 90) {
                    content.append(draw("text", { class: "el-watch-word", x: (from + to) / 2,
                        y: bottom + 18, text: "watches" }));
                }
            }
        });
    }
}
