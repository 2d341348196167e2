// The colours and shapes of roles and message kinds in the full view.

// The palettes follow Okabe and Ito (2008) and Tol, so that colour-blind people can tell the
// colours apart on light and dark backgrounds.
const THEMES = {
    light: { ink: "#111111", paper: "#fbfaf7", grey: "#6b6b6b", light: "#d8d8d8", alarm: "#c04a00",
        now: "#0072b2", vote: "#4d4d4d", yes: "#0b6e63", no: "#b3261e", kinds: null,
        routine: null },
    dark: { ink: "#f2f2f2", paper: "#11151b", grey: "#a9afb6", light: "#3c424a", alarm: "#ff9a57",
        now: "#63b8f2", vote: "#c9c9c9", yes: "#5fd1bf", no: "#ff9182", routine: "#8f969e",
        kinds: ["#f08cc4", "#7fd48f", "#e0b45c", "#b3a8ff", "#ff8f73", "#6cd3e3", "#d3d36c"] },
};

// The base class of the full view's panes, which all show the page's current state.
class Pane {
    constructor(page) {
        this.page = page;
    }
    get about() {
        return this.page.about;
    }
    get state() {
        return this.page.state;
    }
}

class Signs extends Pane {
    constructor(page) {
        super(page);
        this.styles = this.stylesOfKinds();
    }

    // Gives each message kind a unique pair of colour and glyph. The colours repeat after seven
    // kinds, and each repetition shifts the glyphs by one.
    stylesOfKinds() {
        const styles = new Map(), seen = new Map();
        let place = 0, grey = 0;
        for (const { name, colour, routine } of this.about.messages) {
            const round = seen.get(colour) || 0;
            seen.set(colour, round + 1);
            styles.set(name, { colour, routine, place: routine ? 0 : place,
                glyph: routine ? [4, 7][grey++ % 2] : (place++ + round) % 7 });
        }
        return styles;
    }

    colour(name) {
        const theme = this.page.colours(), style = this.styles.get(name);
        if (!style) return theme.grey;
        if (!theme.kinds) return style.colour;
        return style.routine ? theme.routine : theme.kinds[style.place % theme.kinds.length];
    }

    ofKind(name, size) {
        return this.glyph(this.styles.get(name)?.glyph ?? 0, size, this.colour(name),
            this.page.colours().paper);
    }

    // Draws a yes as a tick in a circle, and a no as a cross in a square.
    answer(yes, x, y, size) {
        const theme = this.page.colours(), colour = yes ? theme.yes : theme.no;
        return draw("g", { transform: `translate(${x} ${y}) scale(${size / 11})`,
            "data-answer": yes ? "yes" : "no" },
            draw("rect", { x: -10, y: -10, width: 20, height: 20, rx: yes ? 10 : 3, fill: colour }),
            draw("path", { d: SIGNS[yes ? "yes" : "no"].mark, fill: "none", stroke: theme.paper,
            "stroke-width": 3,
                "stroke-linecap": "round", "stroke-linejoin": "round" }));
    }

    head(from, tip, colour, size) {
        const length = Math.hypot(tip.x - from.x, tip.y - from.y) || 1;
        const ux = (tip.x - from.x) / length, uy = (tip.y - from.y) / length;
        const bx = tip.x - ux * size, by = tip.y - uy * size, w = size * 0.38;
        return draw("path", { fill: colour,
            d: `M${tip.x} ${tip.y}L${bx - uy * w} ${by + ux * w}L${bx + uy * w} ${by - ux * w}Z` });
    }

    shape(role, r) {
        const polygon = (n, turn, size) => `M${Array.from({ length: n }, (_, i) => {
            const angle = turn + (2 * Math.PI * i) / n;
            return `${(size * Math.sin(angle)).toFixed(2)} ${(-size * Math.cos(angle)).toFixed(2)}`;
        }).join("L")}Z`;
        switch (role) {
            case "leader": return polygon(6, 0, r * 1.2);
            case "candidate": return polygon(4, 0, r * 1.28);
            case "service": return polygon(4, Math.PI / 4, r * 1.25);
            case "paused": return polygon(8, Math.PI / 8, r * 1.08);
            case "down": {
                const a = r * 0.42, b = r;
                return `M0 ${-a}L${b - a} ${-b}L${b} ${-b + a}L${a} 0L${b} ${b - a}L${b - a} ${b}` +
                    `L0 ${a}L${a - b} ${b}L${-b} ${b - a}L${-a} 0L${-b} ${a - b}L${a - b} ${-b}Z`;
            }
            default: return `M${-r} 0A${r} ${r} 0 1 1 ${r} 0A${r} ${r} 0 1 1 ${-r} 0Z`;
        }
    }

    arc(radius, share, theme) {
        const part = clip(share, 0.004, 0.9999) * 2 * Math.PI;
        const x = radius * Math.sin(part), y = -radius * Math.cos(part);
        return draw("path", { fill: "none", stroke: theme.grey, "stroke-width": radius > 12 ? 1.5
            : 0.8,
            d: `M0 ${-radius}A${radius} ${radius} 0 ${part > Math.PI ? 1 : 0} 1 ${x} ${y}` });
    }

    glyph(index, size, colour, paper) {
        const s = size, shapes = [
            `M${-s} ${-s}H${s}V${s}H${-s}Z`, `M0 ${-s * 1.2}L${s * 1.15} ${s}H${-s * 1.15}Z`,
            `M0 ${-s * 1.35}L${s * 1.35} 0L0 ${s * 1.35}L${-s * 1.35} 0Z`,
            `M0 ${s * 1.2}L${s * 1.15} ${-s}H${-s * 1.15}Z`,
            `M${-s} 0A${s} ${s} 0 1 1 ${s} 0A${s} ${s} 0 1 1 ${-s} 0Z`,
            `M${-s * 1.2} 0L${s} ${-s * 1.15}V${s * 1.15}Z`,
            `M${s * 1.2} 0L${-s} ${-s * 1.15}V${s * 1.15}Z`,
            `M${-0.45 * s} ${-1.2 * s}h${0.9 * s}v${0.75 * s}h${0.75 * s}v${0.9 * s}h${-0.75 * s}` +
                `v${0.75 * s}h${-0.9 * s}v${-0.75 * s}h${-0.75 * s}v${-0.9 * s}h${0.75 * s}Z`,
        ];
        return draw("path", { d: shapes[index % shapes.length], fill: colour, stroke: paper,
            "stroke-width": 0.7 });
    }
}
