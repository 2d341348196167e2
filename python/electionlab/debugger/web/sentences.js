// What happens and why, in sentences that a student understands at first reading.
//
// The node comes first, one event a sentence, and "so" or "because" is written out. Each
// sentence comes from the rows of the run, so a run that the reader changes gets new sentences.

const COUNTS = ["none", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"];
const count = (n) => COUNTS[n] || String(n);
const capital = (text) => text[0].toUpperCase() + text.slice(1);
const nodesOf = (list) => (list.length === 1 ? `node ${list[0]}`
    : `nodes ${list.slice(0, -1).join(", ")} and ${list[list.length - 1]}`);

// Returns the sentences about a protocol's main rule, which are shown before the first event.
function rulesOf(about) {
    const id = about.labelWord, first = about.name(1), last = about.name(about.members);
    const second = about.name(Math.min(2, about.members));
    const byRank = {
        bully: `The rule of Bully: the live node with the highest ${id} leads.`,
        ring: `A list travels around the ring. The highest ${id} on it will lead.`,
        le_lann: `Every ${id} travels around the ring once. The node with the highest ${id} leads.`,
        chang_roberts: `Each node sends its ${id} around the ring. A node with a higher ${id} ` +
            "stops it.",
        franklin: `Each node compares its ${id} with both neighbours. Only the highest of three ` +
            "goes on.",
        peterson: `Each node compares its ${id} with those of two neighbours. About half give up ` +
            "each time.",
        hirschberg_sinclair: "Each node asks its neighbours, then twice as far. A higher node " +
            "stops it.",
        flood_max: `In each round, every node passes on the highest ${id} that it knows.`,
        garcia_molina: "Each node asks the higher ones whether they are alive. The highest one " +
            "coordinates.",
        heartbeat_election: "Each node sends heartbeats. The lowest node that is not suspected " +
            "leads.",
        swim: "Each node asks another whether it is alive. The lowest live node leads.",
    }[family(about)];
    if (byRank) {
        return [byRank, id === "name" &&
            `Names are sorted, so ${first} is the lowest and ${last} the highest.`];
    }
    return [{
        raft: "Each node waits for a random time, its timeout. Its ring shows how much is left.",
        raft_log: "The leader copies its log to the others. An entry turns solid once committed.",
        itai_rodeh: `These nodes have no ${id}s, so each one draws a number at random.`,
        zk_recipe: "Each node creates a numbered entry in the service. The smallest number leads.",
        zk_lock: "Each node tries to create the same entry in the service. The first one leads.",
        zab: "Each node votes for the node with the newest data. A majority must agree.",
        invitation: "Each node leads its own group. Groups that meet are merged into one.",
        lease: "A manager grants leadership for a limited time. That is a lease.",
        kubernetes_lease: "The leader's name is stored in one record. The leader must renew it " +
            "in time.",
        etcd_recipe: "Each node writes a key with a lease. The oldest key leads.",
        paxos: "A node that wants to decide needs a majority twice: for a promise, and for a " +
            "value.",
        multi_paxos: "Each node waits to hear from a leader. The first to time out asks for " +
            "promises.",
        viewstamped: `The nodes take turns: node ${first} leads view 1, node ${second} leads ` +
            "view 2.",
        omega: "Each node counts accusations. The node that was accused least leads.",
    }[family(about)]];
}

// The facts about the run so far that the narrators below need.
class NarrationState {
    constructor(about) {
        this.about = about;
        this.n = about.members;
        this.down = new Set();
        this.leader = 0;
        this.lastLeader = 0;
        this.lostAt = null;
        this.shownKeys = new Set();
    }
    // Returns the text only the first time that its key is seen, and null afterwards.
    once(key, text) {
        if (this.shownKeys.has(key)) return null;
        this.shownKeys.add(key);
        return text;
    }
    name(n) {
        return this.about.name(n);
    }
    get up() {
        return this.voters.filter((n) => !this.down.has(n)).length;
    }
    get voters() {
        return votersOf(this.configuration, this.about);
    }
    get need() {
        return Math.floor(this.voters.length / 2) + 1;
    }
}

// --- one narrator per protocol: it returns the sentence for a row, or null -----------------------

function raft(run) {
    const asks = new Map(), yes = new Map(), won = new Set();
    return (row) => {
        const { node, kind, peer, epoch: term, fields } = row, name = run.name(node);
        if (kind === "timer" && row.timer === "election" && row.role === "candidate") {
            const rivals = [...asks].some(([other, of]) => other !== node && of === term);
            const tied = !won.has(term - 1) && [...asks.values()].includes(term - 1);
            asks.set(node, term);
            yes.set(node, new Set([node]));
            if (run.up < run.need) {
                return run.once(`few ${run.up}`,
                    `Node ${name} asks for votes, but only ${count(run.up)} of ${count(run.n)} ` +
                    `nodes are alive. It needs ${count(run.need)} votes.`);
            }
            if (rivals) return `Node ${name} times out almost at the same moment, so it asks for ` +
                `votes too.`;
            if (tied) return `Node ${name} times out first this time, so it asks again, in term ` +
                `${term}.`;
            if (run.lastLeader) return `Node ${name} has not heard from a leader in time, so it ` +
                `asks for votes in term ${term}.`;
            return `Node ${name} is the first to time out, so it asks for votes in term ${term}.`;
        }
        if (kind === "send" && row.message_kind === "VoteReply") {
            if (fields.granted) {
                return run.once("yes",
                    `Each node has one vote per term. Node ${name} still has its vote, so it ` +
                    `says yes.`);
            }
            if (asks.get(node) === fields.term) return run.once("own",
                `Node ${name} has voted for itself, so it says no.`);
            return run.once("no",
                `Node ${name} cannot vote for node ${run.name(peer)} in this term, so it says no.`);
        }
        if (kind === "deliver" && row.message_kind === "VoteReply" && fields.granted) {
            yes.set(node, (yes.get(node) || new Set([node])).add(peer));
        }
        if (kind === "leader") {
            const votes = yes.get(node)?.size ?? run.need;
            won.add(term);
            return `${capital(count(votes))} of ${count(run.n)} votes are a majority, so node ` +
                `${name} leads term ${term}.`;
        }
        if (kind === "view" && row.role === "follower" && run.roles.get(node) === "leader") {
            return `Node ${name} sees term ${term}. That is newer than its own, so it steps ` +
                `down.`;
        }
        return null;
    };
}

function bully(run) {
    return (row) => {
        const { node, kind, peer } = row, name = run.name(node), top = Math.max(...run.live());
        if (kind === "timer" && row.timer === "leader") {
            return run.once(`ask ${run.down.size}`,
                `Node ${name} hears no leader, so it asks every higher node: are you alive?`);
        }
        if (kind === "send" && row.message_kind === "Ok") {
            return run.once(`ok ${run.down.size}`,
                `Node ${name} is higher than node ${run.name(peer)}, so it answers: leave it ` +
                "to me.");
        }
        if (kind === "deliver" && row.message_kind === "Ok" && peer === top && top < run.n) {
            return run.once(`top ${top}`,
                `No node above node ${run.name(top)} is alive, so nobody answers it.`);
        }
        if (kind === "leader") {
            return row.time_ns
                ? `No higher node has answered node ${name} in time, so node ${name} leads.`
                : `Node ${name} has the highest ${run.about.labelWord}, so it leads.`;
        }
        return null;
    };
}

function lease(run) {
    return (row) => {
        const { node, kind, fields, peer } = row, name = run.name(node);
        if (kind === "leader") {
            return run.lastLeader
                ? `The old lease has expired. Node ${name} asked next, so it leads now.`
                : `Node ${name} asked first, so it leads. Its ring shows how long the lease lasts.`;
        }
        const isAnswer = kind === "send" && row.message_kind === "Answer";
        const holder = isAnswer ? run.about.id(fields.holder) : 0;
        if (holder && holder !== peer) {
            return run.once("no",
                `Node ${fields.holder} holds the lease, so the manager says no to node ` +
                `${run.name(peer)}.`);
        }
        if (kind === "view" && row.role === "follower" && run.roles.get(node) === "leader") {
            return `Node ${name} sees that its lease has expired, so it steps down.`;
        }
        return null;
    };
}

// The ids of notes that are left out, and of those about a client's request.
const MINOR_NOTE = /^(ignores_.*|adopts_term|hears_value_chosen)$/;
const REQUEST_NOTE = /^(accepts|answers|appends|refuses)_(value|change|(joint_)?configuration)/;

// The narrator for all other protocols. It shows the nodes' notes, and each kind of note once.
function reasons(run) {
    return (row) => {
        if (row.kind === "leader") return run.once(`leads ${row.node} ${row.epoch}`,
            `Node ${run.name(row.node)} leads.`);
        if (row.kind !== "note" || MINOR_NOTE.test(row.note)) return null;
        const who = row.node <= run.n ? `Node ${run.name(row.node)}`
            : `The ${run.about.kinds[row.node - 1]}`;
        const hasId = row.note && row.note !== "free_text";
        return run.once(hasId ? `note ${row.note}` : row.text.replace(/\d+/g, "#"),
            `${who} ${row.text}.`);
    };
}

// The nodes' own reasons. Those about a client's request are told every time.
function raftLog(run) {
    const other = reasons(run);
    return (row) => {
        const isRequest = row.kind === "note" && REQUEST_NOTE.test(row.note);
        return isRequest ? `Node ${run.name(row.node)} ${row.text}.` : other(row);
    };
}

const NARRATORS = { raft, raft_log: raftLog, bully, lease };

// --- actions on the nodes and the network --------------------------------------------------------

function describeAction(run, row, animation) {
    const { node, action } = row, name = run.name(node), majority = run.about.quorum > 0;
    const left = `The other ${count(run.up)} are still a majority`;
    const who = node > run.n ? `The ${run.about.kinds[node - 1]}` : `Node ${name}`;
    if (action === "crash") {
        if (node > run.n) return `${who} crashes, so nobody can become leader.`;
        if (node === run.lastLeader &&
            run.leader === 0) return `Node ${name} crashes. The others do not know it yet.`;
        if (!run.voters.includes(node)) return `Node ${name} crashes. It was not a voter.`;
        if (run.about.quorum_kind === "custom") return `${who} crashes.`;
        if (isJoint(run.configuration)) return `Node ${name} crashes while the voters change.`;
        if (majority && run.up < run.need) {
            return `Node ${name} crashes. Only ${count(run.up)} of ${count(run.voters.length)} ` +
                `${run.configuration || run.voters.length < run.n ? "voters" : "nodes"}` +
                ` are left, which is not a majority.`;
        }
        if (majority) return `Node ${name} crashes. ${left}, so ` +
            `${run.leader ? "the leader stays" : "they can elect a leader"}.`;
        return `Node ${name} crashes. It was not the leader, so little changes.`;
    }
    if (action === "restart") return `${who} restarts. It remembers only what it had written ` +
        `to its disk.`;
    if (action === "pause") return `${who} freezes. From outside, that looks like a crash.`;
    if (action === "resume") return `${who} wakes up. It does not know how long it slept.`;
    if (action === "heal") {
        return animation.states[row.step - animation.states[0].event]?.cuts?.length
            ? "Some links work again, but others are still cut."
            : "The network heals, so every node can reach every other again.";
    }
    if (action === "partition" || action === "cut") {
        const sides =
            sidesOf(animation.states[row.step - animation.states[0].event]?.cuts ?? [], run.n);
        if (!sides) return "Some links are cut. The messages on them are lost.";
        const [few, many] = sides.sort((a, b) => a.length - b.length)
            .map((side) => side.map((n) => run.name(n)));
        return `The network splits: ${nodesOf(few)} cannot reach ${nodesOf(many)}.`;
    }
    return null;
}

// --- all sentences of an animation ---------------------------------------------------------------

function sentencesOf(animation) {
    const { about, rows, states, bookmarks, freeFrom } = animation, first = states[0].event;
    const found = bookmarks.filter((mark) => mark.event >= first && mark.event <= animation.last)
        .sort((a, b) => a.event - b.event)
        .map((mark) => ({ at: states[mark.event - first].now, text: mark.label }));
    const run = new NarrationState(about), narrate = (NARRATORS[family(about)] || reasons)(run);
    run.roles = new Map();
    run.live = () => Array.from({ length: run.n }, (_, i) => i + 1).filter((n) => !run.down.has(n));
    for (let n = 1; n <= run.n; n++) run.roles.set(n, states[0].nodes[n].role);
    run.leader = run.lastLeader = [...run.roles].find(([, role]) => role === "leader")?.[0] ?? 0;
    const say = (at, text) => { if (text) found.push({ at, text }); };
    // Schedules a sentence a little later. It is dropped if another sentence comes first.
    const later = (at,
        text) => { if (text) found.push({ at: at + 10 * animation.flight, since: at, text }); };

    if (!found.length && first === 0) {
        say(0, `${capital(count(run.n))} computers need one leader.`);
        for (const rule of rulesOf(about)) say(0, rule);
    } else if (!found.length) {
        say(states[0].now, run.leader
            ? `Node ${run.name(run.leader)} leads, and the others follow it.`
            : "Nobody leads at this moment.");
    }
    let agreed = animation.settled(states[0]);
    rows.forEach((row, i) => {
        const at = row.time_ns / 1e6, free = row.step > freeFrom;
        if (row.action) run.configuration = newestConfiguration(states[row.step - first]);
        if (row.kind === "action" && row.action === "crash" &&
            row.node <= run.n) run.down.add(row.node);
        if (row.kind === "action" && row.action === "restart") run.down.delete(row.node);
        if (row.kind === "action" && row.action === "crash" && row.node === run.leader) {
            run.leader = 0;
            run.lostAt = at;
        }
        const text = row.kind === "action" ? describeAction(run, row, animation)
            : row.kind === "violation" ? `This must never happen: ${row.text || row.line.trim()}.`
            : narrate(row);
        if (row.kind === "view") run.roles.set(row.node, row.role);
        if (row.kind === "leader") run.leader = run.lastLeader = row.node;
        if (free) say(at, text);
        if (free && row.action === "crash" && row.node === run.lastLeader && !run.leader &&
            ["raft", "bully"].includes(family(about))) {
            later(at, "No heartbeats arrive any more, so the followers will time out.");
        }
        if (row.step === rows[i + 1]?.step) return;
        const state = states[row.step - first], calm = animation.settled(state);
        // Several nodes may have claimed to lead, and the last one to do so need not have won.
        if (calm) {
            run.leader = run.lastLeader =
                run.live().find((n) => state.nodes[n].role === "leader") ?? run.leader;
        }
        if (calm && !agreed && free) {
            const after = run.lostAt === null ? ""
                : `, ${Math.round(at - run.lostAt)} ms after the crash`;
            const who = newestConfiguration(state) ? "voter" : "node";
            say(at, `Every live ${who} follows node ${run.name(run.leader)}${after}.`);
            if (animation.ahead) later(at,
                run.once("calm",
                "Nothing changes now until something breaks. Click a node to crash it."));
            run.lostAt = null;
        }
        agreed = calm;
    });
    const end = states.at(-1);
    if (run.lostAt !== null && !run.leader && end.event > freeFrom &&
        !Object.keys(end.pending).length) {
        say(end.now, "No timer is running, so nobody notices, and no new leader is elected.");
    }
    return scheduled(found, animation);
}

// Sorts the sentences by time. Simultaneous sentences share the time until the next event.
function scheduled(found, animation) {
    const { states } = animation;
    const spoken = found.filter((one) => one.since === undefined ||
        !found.some((other) => other !== one && other.at > one.since && other.at <= one.at));
    spoken.sort((a, b) => a.at - b.at);
    const sentences = [];
    for (let i = 0; i < spoken.length;) {
        const at = spoken[i].at;
        let together = 1;
        while (i + together < spoken.length && spoken[i + together].at <= at +
            0.01 * animation.flight) together++;
        const after = states[bisect(states.length, (k) => states[k].now > at +
            0.01 * animation.flight)]?.now ?? at + 10 * animation.flight;
        const until = Math.min(after, spoken[i + together]?.at ?? Infinity);
        for (let k = 0; k < together; k++) {
            sentences.push({ at: at + ((until - at) * k) / together,
                text: unbroken(spoken[i + k].text) });
        }
        i += together;
    }
    return sentences;
}

// "Node 5" never breaks across lines.
const unbroken = (text) => text.replace(/\b(nodes?|term|ballot|view|epoch|number) (?=\d)/gi,
    "$1\u00a0");
