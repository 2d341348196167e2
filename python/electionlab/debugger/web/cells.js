// Replicated logs as rows of coloured cells, with the controls that add to them. Both views use it.

import { make, put } from "./elements.js";

const NEWEST_CELLS = 8, MAX_CELLS = 40;
// The command that gives a node each kind of membership.
const MEMBERSHIP_COMMANDS =
    { voter: "AddVoter", learner: "AddLearner", "not a member": "RemoveMember" };

// A node's latest configuration, or undefined if the protocol's members are fixed.
export const configurationOf = ({ disk }) =>
    (disk.election ?? disk).configurations?.at?.(-1)?.members;

// The configuration in the newest log, which is normally the leader's.
export function newestConfiguration({ nodes }) {
    const term = (node) => node.log.at(-1)?.term ?? 0;
    const [newest] = Object.values(nodes).filter((node) => node.log && configurationOf(node))
        .sort((a, b) => term(b) - term(a) || b.log.length - a.log.length);
    return newest && configurationOf(newest);
}

export const isJoint = (configuration) => configuration?.old_voters.length > 0;

// The ids of the voters.
export const votersOf = (configuration, about) => (configuration
    ? [...new Set([...configuration.old_voters, ...configuration.voters])].map((v) => about.id(v))
    : about.voters ?? Array.from({ length: about.members }, (_, i) => i + 1));

export function membershipOf(n, snapshot, about) {
    const configuration = snapshot.nodes[n].log && newestConfiguration(snapshot);
    if (!configuration || votersOf(configuration, about).includes(n)) return "voter";
    return configuration.learners.includes(about.label(n)) ? "learner" : "not a member";
}

// Such as "2 of 3", or "2 of 3 and 3 of 5" in a joint configuration.
export function quorumOf(configuration, about) {
    if (!configuration) return `${about.quorum} of ${votersOf(configuration, about).length}`;
    return [configuration.old_voters, configuration.voters].filter(({ length }) => length)
        .map(({ length }) => `${(length >> 1) + 1} of ${length}`).join(" and ");
}

const isConfiguration = (entry) => entry.label.startsWith("{");

// Returns the log indexes to draw: the newest ones, and those at which the style of a cell changes.
// A gap that begins at index i is returned as -i.
function shownIndexes(logs) {
    const last = Math.max(...logs.map((log) => log.length)), kept = [];
    const style = (i) => String(logs.map(({ [i - 1]: e }) =>
        e && [e.term, e.committed, e.snapshot, isConfiguration(e)]));
    for (let i = last; i > 0 && kept.length < MAX_CELLS; i--) {
        const isEdge = style(i) !== style(i - 1) || style(i) !== style(i + 1);
        if (i > last - NEWEST_CELLS || isEdge) kept.unshift(i);
    }
    return kept.flatMap((i, k) => {
        const next = (kept[k - 1] ?? 0) + 1;
        return i > next ? [-next, i] : [i];
    });
}

export class LogCells {
    // `act` performs an action at the moment on screen. It is null in a replay.
    constructor(about, act) {
        this.about = about;
        this.act = act;
        this.value = 100;
        const proposal = about.commands.find(({ name }) => name === "Propose");
        this.propose = make("button", { type: "button", text: "Propose a value",
            hidden: !act || !proposal,
            onclick: () => this.command(proposal.name, { [proposal.fields[0]]: ++this.value }) });
        this.head = make("tr", {}, make("th", { text: "log index" }));
        this.rows = Array.from({ length: about.members }, (_, i) => this.buildRow(i + 1));
        this.table = make("div", { class: "el-cells-table", tabindex: 0, role: "group",
            "aria-label": "The nodes' logs" },
            make("table", {}, this.head, ...this.rows.map(({ row }) => row)));
        this.key = make("span", {});
        this.root = make("div", { class: "el-cells", hidden: true }, this.table,
            make("div", { class: "el-cells-key" }, this.propose, this.key));
    }

    buildRow(n) {
        const { about } = this, title = `node ${about.name(n)}`;
        const item = { n, name: make("span", { title, text: `node ${about.shortName(n, 11)}` }) };
        item.picker = make("select", { "aria-label": `membership of ${title}`, onchange: () => {
            this.command(MEMBERSHIP_COMMANDS[item.picker.value], { member: about.label(n) });
            item.picker.value = item.membership; // until the leader has made the change
        } }, ...Object.keys(MEMBERSHIP_COMMANDS).map((text) => make("option", { text })));
        item.row = make("tr", { "data-log": n },
            make("th", { scope: "row" }, item.name, item.picker));
        return item;
    }

    command(command, fields) {
        this.act({ action: "command", node: "leader", command, fields });
    }

    render(snapshot) {
        if (snapshot.nodes === this.nodes || !snapshot.nodes[1].log) return;
        this.nodes = snapshot.nodes;
        const nodes = this.rows.map(({ n }) => snapshot.nodes[n]);
        const logs = nodes.map((node) => node.log ?? []), indexes = shownIndexes(logs);
        const fixed = !newestConfiguration(snapshot);
        this.root.hidden = false;
        this.table.hidden = this.key.hidden = fixed && !indexes.length;
        this.propose.disabled = !this.act || !nodes.some((node) => node.role === "leader");
        const fill = (row, cells) => { // the header stays, because its picker may be open
            while (row.cells.length > 1) row.deleteCell(1);
            row.append(...cells);
        };
        fill(this.head, indexes.map((i) => make("td", { text: i > 0 ? i : "" })));
        this.rows.forEach((item, k) => {
            const membership = membershipOf(item.n, snapshot, this.about);
            if (membership !== item.membership) item.picker.value = item.membership = membership;
            Object.assign(item.picker, { hidden: fixed, disabled: this.propose.disabled });
            item.name.className = `el-log-of-${nodes[k].role}`;
            fill(item.row, indexes.map((i) => this.cell(logs[k][Math.abs(i) - 1], i < 0)));
        });
        const any = (test) => logs.some((log) => log.some(test));
        this.key.textContent = [`colour: ${this.about.epoch_word}`, "solid: committed",
            any(isConfiguration) && "rounded: {voters}+{learners}",
            any((e) => e.snapshot) && "grey band: snapshot"].filter(Boolean).join(" · ");
    }

    cell(entry, isGap) {
        const cell = make("td", { class: entry?.snapshot ? "el-snapshot" : null });
        if (entry && isGap) cell.append("…");
        if (isGap || !entry?.label) return cell;
        const { epoch_word: word } = this.about, { index, term, label, committed } = entry;
        const text = entry.term_text ?? term;
        const box = make("div", { class: "el-cell", "data-committed": committed,
            "data-configuration": isConfiguration(entry),
            title: `entry ${index}, ${word} ${text}: ${label}${committed ? ", committed" : ""}` },
            make("b", { text }), label);
        box.style.setProperty("--el-term", TERM_COLOURS[term % TERM_COLOURS.length]);
        return put(cell, {}, [box]);
    }
}
