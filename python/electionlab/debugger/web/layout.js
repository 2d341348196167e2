// Decides where the nodes, their words and the services go, so that none covers another.

import { clip } from "./elements.js";

export const NODE = { body: 32, votes: 37, timer: 39, outer: 46, reach: 50 };
export const WORDS = { font: 14, line: 1.2, widest: 132 };
const MAX_WITH_WORDS = 15; // at more nodes, words would be too small to read
const RADIUS = 145, DRIFT = 9; // the sides of a partition drift apart by twice DRIFT
const MARGIN = DRIFT + 5; // words drift further than their node, and they have an outline

export const apart = (a, b) =>
    Math.abs(a.x - b.x) >= a.rx + b.rx || Math.abs(a.y - b.y) >= a.ry + b.ry;
export const between = (p, q, share) =>
    ({ x: p.x + share * (q.x - p.x), y: p.y + share * (q.y - p.y) });

// Returns the share of the way from p to q at which it first meets a wall, if it does.
export function meeting(p, q, wall) {
    const side = (a, b, c) => (b.x - a.x) * (c.y - a.y) - (b.y - a.y) * (c.x - a.x);
    return wall.slice(1).flatMap((b, i) => {
        const a = wall[i], share = side(a, b, p) / (side(a, b, p) - side(a, b, q));
        return side(p, q, a) * side(p, q, b) <= 0 && share >= 0 && share <= 1 ? [share] : [];
    }).sort((a, b) => a - b)[0];
}
export const pathThrough = (points) =>
    points.map(({ x, y }, i) => `${i ? "L" : "M"}${x.toFixed(2)} ${y.toFixed(2)}`).join("");

export class Layout {
    // `space` has the most lines and the widest line of a member, and the height of each service.
    constructor(about, space, maxScale) {
        Object.assign(this, { about, space });
        const services = about.actors - about.members;
        this.hasArc = services > 0 && !about.positions;
        this.hasWords = about.members <= MAX_WITH_WORDS;
        this.isCircle = !services && !about.positions;
        this.places = this.hasArc ? this.arc() : about.places(RADIUS);
        this.boxes = [];
        for (let n = about.members + 1; n <= about.actors; n++) this.placeBox(n, services);
        // Nodes shrink first and words later, because words soon become unreadable.
        this.resize(maxScale);
        while (this.scale > 0.05 && !this.fits()) this.resize(0.95 * this.scale);
    }

    resize(scale) {
        this.scale = scale;
        this.textScale = Math.max(scale, Math.min(scale / 0.62, 1));
        this.font = WORDS.font * this.textScale;
    }

    // Members sit on an arc below the services, so that no message passes through a box.
    arc() {
        const { order } = this.about.topology, places = [null], half = (order.length - 1) / 2;
        const step = Math.min(0.95, Math.PI / 2 / half), top = order.length > 4 ? -5 : 40;
        const depth = order.length > 4 ? 150 : 70;
        order.forEach((n, i) => {
            const angle = step * (i - half);
            places[n] = { x: 168 * Math.sin(angle),
                y: top + depth * (Math.cos(angle) - Math.cos(step * half)) };
        });
        return places;
    }

    placeBox(n, services) {
        const { heights, hasQueue } = this.space, k = n - this.about.members - 1;
        const alone = hasQueue ? clip(104 * this.about.members + 12, 230, 400) : 230;
        const width = this.hasArc ? (services > 1 ? 404 / services - 10 : alone) : 150;
        const height = this.hasArc ? Math.max(...Object.values(heights)) : heights[n];
        this.boxes[n] = { width, height };
        this.places[n] = this.hasArc ? { x: (width + 10) * (k - (services - 1) / 2), y: -105 }
            : { x: this.places[n].x, y: this.places[n].y + height / 2 };
    }

    // The box for the words of a member at this place. They go outside, away from the messages.
    wordsAt({ x, y }) {
        if (!this.hasWords) return { x, y, rx: 0, ry: 0 };
        const above = !this.hasArc && y < -20, { lines, width } = this.space;
        const ry = (lines * WORDS.line * this.font) / 2, away = NODE.reach * this.scale + ry;
        const aside = Math.abs(x) > 100 && this.about.members > 4 ? 0.14 * x : 0;
        return { x: x + aside, y: y + (above ? -away : away), above, ry,
            rx: (Math.min(width, WORDS.widest) * this.textScale) / 2 };
    }

    fits() {
        const places = this.places.slice(1, this.about.members + 1), r = NODE.outer * this.scale;
        const words = places.map((place) => this.wordsAt(place));
        // The nodes of a graph leave space for the edges between them.
        const least = (this.about.edges ? 2.7 : 2.2) * r;
        const clears = (box, p) => Math.hypot(Math.max(Math.abs(box.x - p.x) - box.rx, 0),
            Math.max(Math.abs(box.y - p.y) - box.ry, 0)) >= r;
        return places.every((p, i) => places.every((q, k) => (p.x === q.x && p.y === q.y) ||
            (Math.hypot(p.x - q.x, p.y - q.y) >= least && (!this.hasWords ||
                (clears(words[i], q) && apart(words[i], words[k]))))));
    }

    get viewBox() {
        const r = NODE.reach * this.scale;
        const all = this.places.flatMap((p, n) => {
            const box = this.boxes[n];
            if (!box) return p ? [{ ...p, rx: r, ry: r }, this.wordsAt(p)] : [];
            return { x: p.x, y: p.y - box.height / 2, rx: box.width / 2, ry: box.height / 2 };
        });
        // A few nodes are not blown up to fill the picture.
        const [[x, width], [y, height]] = [["x", "rx"], ["y", "ry"]].map(([at, half]) => {
            const low = Math.min(...all.map((b) => b[at] - b[half])) - MARGIN;
            const high = Math.max(...all.map((b) => b[at] + b[half])) + MARGIN;
            const size = Math.max(high - low, 380);
            return [(low + high - size) / 2, size];
        });
        return [x, y, width, height].map(Math.round).join(" ");
    }

    // Returns the places of the nodes when the sides of a partition have drifted apart, and the
    // points of the wall between them. Returns null if no wall can separate them.
    parted([one, other]) {
        const { order } = this.about.topology, size = order.length;
        if (!this.isCircle) return null;
        const turned = (i) => [...order.slice(i), ...order.slice(0, i)];
        const strays = (seats) => seats.slice(0, one.length).filter((n) => !one.includes(n));
        const seats = order.map((_, i) => turned(i))
            .reduce((best, next) => (strays(next).length < strays(best).length ? next : best));
        // Nodes swap seats until each side sits together. In a ring, the seats are fixed.
        const leaving = strays(seats), coming = one.filter((n) => seats.indexOf(n) >= one.length);
        if (leaving.length && this.about.edges) return null;
        const places = [...this.places];
        leaving.forEach((n, i) => {
            [places[n], places[coming[i]]] = [places[coming[i]], places[n]];
        });
        const [p, q] = [one.length - 0.5, size - 0.5].map((seat) => {
            const first = this.places[seats[0]];
            const angle = Math.atan2(first.x, -first.y) + (2 * Math.PI * seat) / size;
            return (far) => ({ x: far * Math.sin(angle), y: -far * Math.cos(angle) });
        });
        for (const side of [one, other]) {
            const [x, y] = ["x", "y"].map((at) => side.reduce((sum, n) => sum + places[n][at], 0));
            const share = DRIFT / Math.hypot(x, y);
            for (const n of side) {
                places[n] = { x: places[n].x + share * x, y: places[n].y + share * y };
            }
        }
        const bend = Array.from({ length: 17 }, (_, i) =>
            between(p(100 * (1 - i / 16)), q((100 * i) / 16), i / 16));
        return { places, wall: [p(180), ...bend, q(180)] };
    }
}
