// The key to the signs of the picture. It lists only those that occur in the run.

import { epochShown } from "./animation.js";
import { clear, draw, make } from "./elements.js";
import { sampleTimeouts } from "./lanes.js";
import { NODE } from "./layout.js";
import {
    CRASH_MARK, arc, drawClient, drawLoss, drawSeats, drawSign, isRoutine, runsOut,
} from "./marks.js";

const MEANINGS = {
    ask: "A request", yes: "An answer that agrees", no: "An answer that refuses",
    entries: "Data to store", lead: "An announcement", beat: "A heartbeat: “I am alive.”",
    ack: "A routine reply",
};

// Explains a member's term, ballot or epoch, in the word that its protocol declares.
function meaningOfEpoch({ epoch_word: word, quorum_kind: quorum }, { epoch_text: text }) {
    const [, round, node] = /^(\d+)\.(.+)$/.exec(text) ?? [];
    return [`Each new attempt to lead gets a higher number, called its ${word}.`,
        quorum !== "none" && `A higher ${word} overrules a lower one.`,
        round && `${text} means round ${round}, started by node ${node}.`].filter(Boolean).join(" ");
}

// Returns the key as an element.
export function keyOf({ about, rows, states, reads, waits, lost }, hasTimeline = false) {
    const nodes = [...new Set(states.flatMap((state) => Object.values(state.nodes)))];
    const values = nodes.flatMap((node) => node.values ?? []);
    const items = values.flatMap((value) => value.items ?? []);
    const isServed = about.quorum_kind === "service", entries = [];
    const add = (occurs, text, shapes, [width, height] = [84, 84]) => occurs && entries.push(
        make("dt", {}, draw("svg", { class: "el-scene-ring", "aria-hidden": true,
            viewBox: `${-width / 2} ${-height / 2} ${width} ${height}` }, ...shapes)),
        make("dd", { text }));
    const disc = (role, ...more) => [draw("g", { class: `el-node el-is-${role}` },
        draw("circle", { class: "el-body", r: NODE.body }), ...more)];
    const ring = (look) => draw("path", { class: look, d: arc(NODE.timer, 0, 0.7) });
    const path = (look, d) => [draw("path", { class: look, d })];
    const has = (role) => nodes.some((node) => node.role === role);
    const counts = nodes.some((node) => node.votes);

    add(true, "A node that acts as leader", disc("leader"));
    // A number that stands beside its node, such as a promised ballot, needs explaining too.
    const epochOf = (node) => epochShown({ ...node, values: [] }, about);
    const numbered = nodes.find((node) => node.role !== "service" && epochOf(node));
    if (numbered) {
        entries.push(make("dt", { text: epochOf(numbered) }),
            make("dd", { text: meaningOfEpoch(about, numbered) }));
    }
    add(has("candidate") && !counts, "A node that is in an election", disc("candidate el-plain"));
    add(counts, "One segment for each voter. The notch marks how many are needed.",
        disc("candidate", ...drawSeats(NODE.votes, { voters: 5, yes: 2, no: 0, needed: 3 })));
    const timesOut = [...waits.keys()].some((timer) => about.isTimeout(timer));
    add(!isServed && timesOut, about.timeouts ? "The time until the node times out"
        : "The time until the node's next timer fires", disc("follower", ring("el-timer")));
    add(nodes.some((node) => node.role !== "service" && node.values?.some(runsOut)),
        "The time that its lease has left", disc("follower", ring("el-timer el-lease")));
    add(true, "A crashed node", disc("down", ...path("el-badge", CRASH_MARK)));
    const small = [64, 36], bar = (look, width) =>
        draw("rect", { class: look, x: -28, y: -3, width, height: 6, rx: 2 });
    add([...items, ...values].some(runsOut) && isServed, items.length
        ? "The time until the service gives up on a silent node" : "The time until the lease ends",
    [bar("el-used", 56), bar("el-remaining", 38)], small);
    add(hasTimeline && timesOut, "A timeout on the timeline. It jumps up when it is reset, and " +
        "runs out at the dot.", [sampleTimeouts()], small);
    add(items.some((item) => item.watchers.length),
        "A watch: the node is told when that entry is deleted.",
        path("el-watch", "M22-6v5q0 7-7 7H-15q-7 0-7-7v-7m-4 5l4-5 4 5"), small);
    const messages = rows.filter((row) => row.kind === "send");
    for (const [sign, meaning] of Object.entries(MEANINGS)) {
        const sent = messages.filter((row) => (row.sign ?? "ask") === sign);
        const kinds = new Map(sent.toReversed().map((row) => [row.message_kind, row.label]));
        const examples = isRoutine(sign) ? []
            : [...new Set(kinds.values())].filter(Boolean).slice(-2).map((text) => `“${text}”`);
        add(sent.length, examples.length ? `${meaning}, such as ${examples.join(" or ")}` : meaning,
            [draw("g", { class: `el-message el-says-${sign}` }, ...drawSign(sign))], small);
    }
    add(reads.length, "A client, which wants to read", [draw("g", { class: "el-client" },
        ...drawClient())], small);
    add(states.some((state) => state.cuts.length),
        "A wall, or a cut link with a cross. No message gets through here.",
        path("el-wall", "M-24 0h48"), small);
    add(lost.length, "A message is lost here.",
        [...path("el-arrow", "M-24 0h40"), drawLoss({ x: 16, y: 0 }, 5)], small);
    return make("dl", { class: "el-key" }, ...entries);
}

// The button that opens the key in the simple view, and the panel that holds it.
export class KeyPanel {
    constructor(view) {
        this.view = view;
        this.root = make("aside", { class: "el-key-panel", hidden: true, tabindex: 0,
            "aria-label": "Key to the signs" });
        this.button = make("button", { type: "button", class: "el-key-button", text: "Key",
            "aria-expanded": "false", title: "Key to the signs",
            onclick: () => this.show(this.root.hidden) });
    }

    show(isOpen) {
        this.root.hidden = !isOpen;
        this.button.setAttribute("aria-expanded", isOpen);
        if (!isOpen) return;
        this.view.play(false); // the key covers the sentences
        clear(this.root, keyOf(this.view.animation, true));
    }
}
