// The standing line of both views. It says who leads, or why nobody does. It depends only on the
// state on screen, so it cannot be out of date.

import { majorityOf } from "./animation.js";
import { isJoint, newestConfiguration, votersOf } from "./cells.js";
import { clear, make } from "./elements.js";
import { are, capital, count, listed, unbroken } from "./sentences.js";

class Standing {
    constructor(state, about) {
        Object.assign(this, { state, about, nodes: state.nodes });
        this.members = Array.from({ length: about.members }, (_, i) => i + 1);
        const configuration = newestConfiguration(state);
        this.voters = votersOf(configuration, about);
        // This is 0 if the number of nodes alone does not decide what is a quorum.
        this.needed = isJoint(configuration) || about.quorum_kind !== "majority" ? 0
            : (!configuration && about.quorum) || majorityOf(this.voters);
        this.cuts = new Set(state.cuts);
    }

    having(role) {
        return this.members.filter((n) => this.nodes[n].role === role);
    }
    running(nodes) {
        return nodes.filter((n) => !["down", "paused"].includes(this.nodes[n].role));
    }
    // The running nodes among `others` that can exchange messages with node n.
    reached(n, others = this.voters) {
        return this.running(others)
            .filter((k) => !this.cuts.has(`${n} ${k}`) && !this.cuts.has(`${k} ${n}`));
    }
    named(nodes) {
        return nodes.length > 5 ? `${nodes.length} nodes`
            : `Node${nodes.length > 1 ? "s" : ""} ${listed(nodes.map((n) => this.about.name(n)))}`;
    }
    share({ length }) {
        const all = this.voters.length;
        return `${length} of ${all} ${all < this.members.length ? "voters" : "nodes"}`;
    }

    // Returns [the CSS class, the verdict, the details].
    get line() {
        const line = this.leadership(), { kinds } = this.about;
        const stale = this.nodes[kinds.indexOf("resource") + 1]?.disk.resource?.stale;
        if (!stale) return line;
        return ["el-harm", `${stale > 1 ? `${stale} stale writes were` : "A stale write was"} ` +
            "accepted.", line.slice(1).join(" ")];
    }

    leadership() {
        const leaders = this.having("leader"), [leader] = leaders;
        const hasTerms = this.about.epoch_word === "term";
        if (!leader) return ["el-vacant", "Nobody leads.", this.whyNobody()];
        if (leaders.length === 1) {
            const near = this.reached(leader), { epoch } = this.nodes[leader];
            const newest = Math.max(...this.running(this.members).map((n) => this.nodes[n].epoch));
            return ["el-led", `${this.named(leaders)} leads.`, near.length < this.needed
                ? `It reaches only ${this.share(near)}, but a majority is ${this.needed}.`
                : hasTerms && newest > epoch
                    ? `It does not know yet that term ${newest} has begun.` : this.staleEntry()];
        }
        const terms = leaders.map((n) => this.nodes[n].epoch);
        const each = leaders.map((n, i) => `node ${this.about.name(n)} leads term ${terms[i]}`);
        return ["el-harm", `${capital(count(leaders.length))} leaders.`,
            !hasTerms ? `${this.named(leaders)} lead at the same time.`
                : new Set(terms).size > 1 ? `${capital(listed(each))}.`
                    : `${this.named(leaders)} lead the same term.`];
    }

    // A node shows its znode or key until it learns that the service has removed it.
    staleEntry() {
        const service = this.nodes[this.about.members + 1];
        const queue = service?.values?.find(({ items }) => items)?.items;
        if (!queue || service.role !== "service") return "";
        for (const n of this.running(this.members)) {
            const own = this.nodes[n].values?.find(({ name }) => ["znode", "key"].includes(name));
            if (own && !queue.some(({ node }) => node === n)) {
                return `${this.named([n])} does not know yet that its ${own.name} is gone.`;
            }
        }
        return "";
    }

    // Says why node n does not lead, although others expect it to.
    absence(n) {
        return { down: "has crashed", paused: "is paused" }[this.nodes[n].role] ??
            "does not act as leader";
    }

    // The causes that last until the reader acts come first.
    whyNobody() {
        const { about, nodes, needed } = this, pending = Object.values(this.state.pending);
        const running = this.running(this.members), able = this.running(this.voters);
        if (pending.some(({ kind, at }) => kind === "start" && at <= this.state.now)) {
            return "The nodes are starting.";
        }
        if (!running.length) return "No node is running.";
        if (able.length < needed) {
            return `Only ${this.share(able)} ${are(able)} running, but a majority is ${needed}.`;
        }
        if (running.every((n) => this.reached(n).length < needed)) {
            return `No node can reach a majority, which is ${this.share({ length: needed })}.`;
        }
        const service = about.members + 1, kind = about.kinds[about.members];
        if (kind && kind !== "resource") {
            const { role, leader, values } = nodes[service];
            if (role !== "service") return `The ${kind} is not running.`;
            if (!this.reached(service, running).length) return `No node can reach the ${kind}.`;
            const next = leader || values?.find(({ items }) => items)?.items[0]?.node;
            if (!next) return `The ${kind} names no leader.`;
            const why = !running.includes(next) ? this.absence(next)
                : this.reached(service, [next]).length ? "needs a confirmation before it leads"
                    : "is cut off";
            return leader ? `The ${kind} names node ${about.name(next)}, which ${why}.`
                : `${this.named([next])} is first in the queue, but it ${why}.`;
        }
        const candidates = this.having("candidate"), paused = this.having("paused");
        const { leader } = running.map((n) => nodes[n]).find((node) => node.leader) ?? {};
        if (about.seed && !pending.length && !paused.length) {
            return nodes[leader]?.role === "down" && !candidates.length
                ? `${this.named([leader])} was elected and has crashed, but this protocol starts ` +
                    "no new election."
                : "No timer is running, and no message is in flight.";
        }
        const split = this.splitTerm(candidates);
        if (split) return `The vote is split, so nobody can get ${needed} votes in term ${split}.`;
        if (candidates.length) {
            const term = Math.max(...candidates.map((n) => nodes[n].epoch));
            const newest = candidates
                .filter((n) => about.epoch_word !== "term" || Number(nodes[n].epoch) === term);
            return `${this.named(newest)} ${are(newest)} running for election` +
                `${newest.length < candidates.length ? ` in term ${term}` : ""}.`;
        }
        if (!leader) return "No node is running for election yet.";
        return `${this.named([leader])} ${this.absence(leader)}, but not every node has noticed.`;
    }

    // Returns the newest term if it has rivals, and too few votes are left for any of them.
    splitTerm(candidates) {
        const { nodes, about } = this, able = this.running(this.voters);
        const term = Math.max(...able.map((n) => nodes[n].epoch));
        const rivals = candidates.filter((n) => nodes[n].epoch === term && nodes[n].voted_for);
        // The vote of a node that has stopped may be counted already, or still be in flight.
        const mayGet = (rival) => this.voters.filter((n) => {
            const { current_term: own, voted_for: vote } = nodes[n].disk.election ?? nodes[n].disk;
            return own === term && about.id(vote) ? about.id(vote) === rival : able.includes(n);
        });
        return rivals.length > 1 && rivals.every((n) => mayGet(n).length < this.needed) && term;
    }
}

export function showStanding(element, state, about) {
    const [look, ...texts] = new Standing(state, about).line, [verdict, why] = texts.map(unbroken);
    if (element.textContent === `${verdict} ${why}`) return;
    element.className = `el-standing ${look}`;
    clear(element, make("b", { text: verdict }), ` ${why}`);
}
