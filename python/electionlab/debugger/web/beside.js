// Another branch beside the one that is shown: its ring, what differs, and both logs since they
// diverged.

import { clear, make, ms, words } from "./elements.js";
import { fieldName } from "./inspector.js";
import { Pane, Ring } from "./ring.js";

export class BranchComparison extends Pane {
    constructor(page) {
        super(page);
        this.other = null;
        this.ring = new Ring(page, false);
        this.title = make("h2", {});
        this.body = make("div", { class: "el-comparison" });
    }

    async compare(value) {
        const reply = value === "" ? null
            : await this.page.source.ask({ do: "compare", branch: Number(value) });
        if (reply?.error) return this.page.say(reply.error, true);
        this.other = reply;
        if (reply) this.page.tab = "compare";
        return this.page.render();
    }

    render() {
        if (!this.other) return;
        const { snapshot, name, parted, since } = this.other;
        if (this.other.at !== this.state.snapshot.now ||
            this.other.from !== String(this.state.version)) {
            this.other.at = this.state.snapshot.now;
            this.other.from = String(this.state.version);
            this.page.source.ask({ do: "compare", branch: this.other.branch }).then((reply) => {
                if (!this.other || reply.error || reply.branch !== this.other.branch) return;
                this.other = { ...reply, at: this.other.at, from: this.other.from };
                this.render();
            });
        }
        const here = this.state.snapshot, rows = [];
        for (const n of Object.keys(here.nodes)) {
            const [a, b] = [this.page.inspector.flat(here.nodes[n]),
                this.page.inspector.flat(snapshot.nodes[n])];
            for (const path of new Set([...a.keys(), ...b.keys()])) {
                const [x, y] = [a.get(path), b.get(path)];
                if (path.startsWith("timers.") || words(x) === words(y)) continue;
                rows.push(make("tr", {}, make("td", { text: this.about.name(n) }),
                    fieldName(path === "epoch" ? this.about.epoch_word : path),
                    make("td", { text: words(x) }), make("td", { text: words(y) })));
            }
        }
        const cutText = (s) => (s.cuts.length ? `${s.cuts.length} links cut` : "no link cut");
        if (words(here.cuts) !== words(snapshot.cuts)) {
            rows.unshift(make("tr", {}, make("td", { text: "" }), make("td", { text: "network" }),
                make("td", { text: cutText(here) }), make("td", { text: cutText(snapshot) })));
        }
        this.title.textContent = `There: ${name}, event ${snapshot.event}`;
        clear(this.body, this.ring.svg, make("div", { class: "el-differences", tabindex: 0 },
            make("p", { text: `The branches diverge after event ${parted}. ` +
                (rows.length ? "What differs now:" : "Nothing differs now.") }),
            rows.length ? make("table", {},
                make("tr", {}, ...["node", "field", "here", "there"].map(
                    (text) => make("th", { text }))), ...rows.slice(0, 200)) : null),
            make("div", { class: "el-two-logs" },
            ...[["here", since.here], ["there", since.there]].map(
                ([where, log]) => make("div",
                { class: "el-since", "data-since": where, tabindex: 0 },
                    make("b", { text: `${where}, since event ${parted}` }),
                    ...log.rows.map(({ step, time_ns: ns, line }) => make("div",
                    { text: line.trimStart(),
                        title: `event ${step}, ${ms(ns / 1e6)}` })),
                    log.more ? make("div", { text: `… ${log.more} more` }) : null,
                    log.rows.length ? null : make("div", { text: "nothing yet" })))));
        this.ring.show(null, snapshot, since.there.more ? [] : since.there.rows);
    }
}
