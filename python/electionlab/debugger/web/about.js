// The facts that never change during a run, with the labels, links and places of its nodes.
//
// The page identifies a node by the engine's id, from 1 to `actors`, with 0 for no node. Everything
// that the reader sees or types, and every request, has the node's label instead. So do the fields
// of messages, disks and memories, with null for no node. A label is a whole number or a text.
// A number that JavaScript cannot represent exactly travels as text, in both directions.

export class About {
    // `facts` are those of `about` in snapshot.cpp, and the session's appearance.
    constructor(facts) {
        Object.assign(this, facts);
        this.ids = new Map(this.labels.map((label, i) => [String(label), i + 1]));
        this.edges = this.topology.edges && new Set(this.topology.edges.map(String));
        this.labelWord = this.labels.slice(0, this.members).every((label) => /^-?\d+$/.test(label))
            ? "number" : "name";
        this.shortened = new Map();
        this.timeouts = new Map(Object.entries(TIMEOUTS))
            .get(this.protocol.replace(/_with_workload$/, ""));
    }

    label(n) {
        return this.labels[n - 1];
    }
    name(n) {
        return String(this.label(n));
    }
    // The id of the node with this label or name, or 0 if there is none.
    id(label) {
        return (label !== null && this.ids.get(String(label))) || 0;
    }

    // A node's name in at most `most` characters, apart from the dots that mark what is left out.
    // The part that is kept is the first that tells all members apart, as in "…erver-1".
    shortName(n, most) {
        if (!this.shortened.has(most)) {
            const names = this.labels.map((label) => [...String(label)]);
            const cut = (from) => names.map((name) => {
                if (name.length <= most + 1) return name.join("");
                const first = Math.min(from, name.length - most), end = first + most;
                return (first ? "…" : "") + name.slice(first, end).join("") +
                    (end < name.length ? "…" : "");
            });
            const longest = Math.max(...names.map((name) => name.length));
            let from = 0;
            while (from < longest && new Set(cut(from)).size < names.length) from++;
            this.shortened.set(most, cut(from % longest));
        }
        return this.shortened.get(most)[n - 1];
    }

    // The name of a lane. That of a service is the last word of its kind, such as "manager".
    laneName(n, most) {
        return n > this.members ? this.kinds[n - 1].split(" ").at(-1) : this.shortName(n, most);
    }

    // Turns "Node alice leads" into "alice leads". A number or a single letter keeps its "node".
    byName(text) {
        const names = this.labels.filter((label) => /^\p{L}./u.test(label));
        return text.replace(/\b[Nn]odes? /g, (word, at) => {
            const rest = text.slice(at + word.length);
            return names.some((name) => rest.startsWith(name) &&
                !/^\p{L}/u.test(rest.slice(name.length))) ? "" : word;
        });
    }

    // A role in the protocol's own word, such as "proposer" for a candidate of Paxos.
    roleName(role) {
        return role === "candidate" ? this.candidate_word ?? role : role;
    }

    // Whether a timer, such as "suspect about 2", is a timeout. _util/timeouts.py declares that.
    isTimeout(timer) {
        return this.timeouts?.includes(timer.split(" ")[0]) ?? true;
    }

    // Whether the topology has a link between two nodes. A service is linked to every node.
    linked(a, b) {
        return !this.edges || Math.max(a, b) > this.members || this.edges.has(`${a},${b}`) ||
            this.edges.has(`${b},${a}`);
    }

    // Returns the coordinates of the nodes around (0, 0), by id. Unless `positions` is given, the
    // members lie clockwise on a circle in the topology's order, and the services in its middle.
    places(radius) {
        const { members, actors, positions } = this, places = [null];
        if (positions) {
            const all = Object.values(positions);
            const xs = all.map((p) => p[0]), ys = all.map((p) => p[1]);
            const middle = [(Math.min(...xs) + Math.max(...xs)) / 2,
                (Math.min(...ys) + Math.max(...ys)) / 2];
            const half = Math.max(Math.max(...xs) - middle[0], Math.max(...ys) - middle[1], 1e-9);
            for (let n = 1; n <= actors; n++) {
                const p = positions[n] || middle;
                places.push({ x: (radius * (p[0] - middle[0])) / half,
                    y: (-radius * (p[1] - middle[1])) / half });
            }
            return places;
        }
        const onCircle = (away, turns) => ({ x: away * Math.sin(2 * Math.PI * turns),
            y: -away * Math.cos(2 * Math.PI * turns) });
        // Four nodes are placed in an upright square, so that no two of them hide a third.
        const turn = members === 4 ? 0.5 : 0, services = actors - members;
        for (const [i, n] of this.topology.order.entries()) {
            places[n] = onCircle(radius, (i + turn) / members);
        }
        for (let i = 1; i <= services; i++) {
            places.push(onCircle(services === 1 ? 0 : 0.32 * radius, i / services));
        }
        return places;
    }
}

// The path of a link from p to q. A directed link has an arrowhead of this size in its middle.
export function linkPath(p, q, arrowhead) {
    const length = Math.hypot(q.x - p.x, q.y - p.y) || 1;
    const x = (arrowhead * (q.x - p.x)) / length, y = (arrowhead * (q.y - p.y)) / length;
    const tip = { x: (p.x + q.x + x) / 2, y: (p.y + q.y + y) / 2 };
    const barb = (side) => `M${tip.x} ${tip.y}l${side * y - x} ${-side * x - y}`;
    return `M${p.x} ${p.y}L${q.x} ${q.y}${arrowhead ? barb(0.5) + barb(-0.5) : ""}`;
}
