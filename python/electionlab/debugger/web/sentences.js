// What happens and why, in sentences that a student understands at first reading.
//
// The node comes first, one event a sentence, and "so" or "because" is written out. A sentence
// claims only what its event's rows and the states around that event show, and predicts nothing.
// It has a condition, `holds(state)`, and leaves the screen at the first state that breaks it.

import { epochShown, majorityOf, sidesOf } from "./animation.js";
import { configurationOf, isJoint, membershipOf, newestConfiguration, votersOf } from "./cells.js";
import { FAR_MS, bisect } from "./elements.js";
import { isRoutine } from "./marks.js";
import { AFTER_LAST_STEP } from "./steps.js";

const COUNTS = ["none", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"];
export const count = (n) => COUNTS[n] || String(n);
export const capital = (text) => text[0].toUpperCase() + text.slice(1);
export const listed = (list) =>
    [list.slice(0, -1).join(", "), list.at(-1)].filter(Boolean).join(" and ");

// Returns the sentences about a protocol's main rule, which are shown before the first event.
function rulesOf(about) {
    const first = about.name(1), last = about.name(about.members);
    const byRank = ["highest", "lowest"].includes(about.usual_leader);
    return [about.summary, byRank && about.labelWord === "name" &&
        `Names are sorted, so ${first} is the lowest and ${last} the highest.`];
}

// Walks through the events of a run. The narrators below ask it about the current event.
class Narration {
    constructor(animation) {
        this.animation = animation;
        this.about = animation.about;
        this.members = Array.from({ length: this.about.members }, (_, i) => i + 1);
        this.said = new Set();
        this.unnamed = new Set(); // the leaders that no sentence has named
        this.after = animation.states[0];
        this.isDeclared =
            animation.rows.some((row) => row.label && row.label !== row.message_kind) ||
            animation.states.some((state) => state.nodes[1].values?.length);
    }

    // Moves to the event that has these rows.
    enter(rows) {
        const { states } = this.animation, i = rows[0].step - states[0].event;
        Object.assign(this, { rows, before: states[i - 1], after: states[i] });
        this.lastAction = rows.find((row) => row.action)?.action ?? this.lastAction;
    }

    // Returns the text only the first time that its key is seen. Each fault starts afresh.
    once(key, text) {
        if (this.said.has(key)) return null;
        this.said.add(key);
        return text;
    }

    name(n) {
        return this.about.name(n);
    }
    // Such as "node 3" or "the lease manager".
    who(n) {
        return n > this.about.members ? `the ${this.about.kinds[n - 1]}` : `node ${this.name(n)}`;
    }
    group(nodes) {
        const names = nodes.filter((n) => n <= this.about.members).map((n) => this.name(n));
        const services = nodes.slice(names.length).map((n) => this.who(n));
        const word = ["", "node "][names.length] ?? "nodes ";
        return word + listed([...names, ...services]);
    }

    // The sender of the message that this event delivers.
    get sender() {
        return this.rows.find((row) => row.kind === "deliver")?.peer;
    }
    get sends() {
        return this.rows.filter((row) => row.kind === "send");
    }
    live(state = this.after) {
        return this.members.filter((n) => state.nodes[n].role !== "down");
    }
    leaders(state = this.after) {
        return this.members.filter((n) => state.nodes[n].role === "leader");
    }

    // The condition that these nodes are still what they are in `since`.
    unchanged(nodes, since = this.after) {
        return (state) => nodes.every((n) => ["role", "epoch", "leader", "voted_for"]
            .every((field) => state.nodes[n][field] === since.nodes[n][field]));
    }
    // A sentence about a node, which can merge with the same sentence about other nodes.
    mergeable(node, singular, plural) {
        return { text: `Node ${this.name(node)} ${singular}`, nodes: [node], plural };
    }

    // The voters, if a majority of them is a quorum, and null otherwise.
    voters(configuration = newestConfiguration(this.after)) {
        return (this.about.quorum || configuration) && !isJoint(configuration)
            ? votersOf(configuration, this.about) : null;
    }
    // Such as "two of five nodes".
    share(some, voters) {
        const word = voters.length < this.members.length ? "voters" : "nodes";
        return `${count(some.length)} of ${count(voters.length)} ${word}`;
    }
}

export const are = (some) => (some.length === 1 ? "is" : "are");

// --- the nodes' reasons --------------------------------------------------------------------------
//
// A protocol explains its decisions in notes. A narrator maps the id of a note to a function that
// tells it in easier words. The function returns null for silence, and undefined if its words do
// not fit this event. Then the note is told as the protocol wrote it.

function raft(run) {
    const voted = new Map(), yes = new Map(), silent = () => null;
    // The entry that every new leader appends would only distract from the election.
    const ofClient = () => (run.lastAction === "command" ? undefined : null);
    const votersFor = (n) => run.voters(configurationOf(run.after.nodes[n]) ?? null);
    const wins = run.animation.rows.filter((row) => row.note === "leads_term");
    // Returns the one node that goes on to win a term, because its rivals and the refusals would
    // only delay that news. A step by hand is always told, so it gets no winner.
    const comingWinner = (term) => {
        const [win, second] = wins.filter((row) => row.fields.term === term);
        return second || run.rows.some((row) => row.action) ? undefined : win?.node;
    };
    return {
        runs_for_election({ node }) {
            const { epoch: term, role } = run.after.nodes[node], name = run.name(node);
            const first = run.members.every((n) => !run.before.nodes[n].epoch);
            yes.set(`${node} ${term}`, new Set([node]));
            if (role === "leader") return null;
            const voters = votersFor(node) ?? [], needs = count(majorityOf(voters));
            const live = voters.filter((n) => run.live().includes(n));
            const near = live.filter((n) => !run.after.cuts.includes(`${node} ${n}`));
            // The standing line counts paused nodes as not running, and must not be contradicted.
            const noneIsPaused = live.every((n) => run.after.nodes[n].role !== "paused");
            if (voters.length && noneIsPaused && near.length < majorityOf(voters)) {
                const why = live.length < majorityOf(voters)
                    ? `only ${run.share(live, voters)} ${are(live)} alive`
                    : near.every((n) => n === node) ? "it reaches no other voter"
                    : `it reaches only ${run.share(near, voters)}`;
                return run.once(why, `Node ${name} asks for votes, but ${why}. It needs ` +
                    `${needs} votes.`);
            }
            if (run.members.some((n) => run.before.nodes[n].role === "candidate" &&
                run.before.nodes[n].epoch === term)) {
                if ((comingWinner(term) ?? node) !== node) return null;
                return run.mergeable(node, `times out too, so it also asks for votes in term ` +
                    `${term}.`, `time out too, so they also ask for votes in term ${term}.`);
            }
            if (run.before.nodes[node].role === "candidate") {
                return `Node ${name} has not won in time, so it asks again, in term ${term}.`;
            }
            return `Node ${name} ${first ? "is the first to time out"
                : "has not heard from a leader in time"}, so it asks for votes in term ${term}.`;
        },
        grants_vote({ node, fields: { term } }) {
            const earlier = voted.get(`${node} ${term}`) ??
                (yes.has(`${node} ${term}`) ? node : run.sender);
            const was = run.before.nodes[node];
            voted.set(`${node} ${term}`, run.sender);
            yes.get(`${run.sender} ${term}`)?.add(node);
            if (earlier !== run.sender) {
                return `Node ${run.name(node)} has already voted in term ${term}, but it says ` +
                    `yes to node ${run.name(run.sender)} too.`;
            }
            if (was.epoch === term && was.voted_for) return null;
            return run.once("yes", `Each node has one vote per term. Node ${run.name(node)} ` +
                "had not voted yet, so it says yes.");
        },
        refuses_vote_already_voted({ node, fields }) {
            if (comingWinner(run.after.nodes[node].epoch)) return null;
            const own = run.about.id(fields.voted_for) === node;
            return run.once(`no ${own}`, `Node ${run.name(node)} has voted for ` +
                `${own ? "itself" : `node ${fields.voted_for}`}, so it says no to node ` +
                `${run.name(run.sender)}.`);
        },
        leads_term({ node, fields: { term } }) {
            const votes = run.rows.find((row) => row.note === "counts_votes")?.fields.votes;
            const voters = votersFor(node);
            const leads = `node ${run.name(node)} leads term ${term}.`;
            if (voters?.length === 1) return `Its own vote is enough, so ${leads}`;
            // A node with a bug may count votes that it did not get.
            const real = yes.get(`${node} ${term}`)?.size ?? 0;
            if (!voters || !(votes >= majorityOf(voters)) || real < votes) return capital(leads);
            return `${capital(count(votes))} of ${count(voters.length)} votes are a majority, so ` +
                leads;
        },
        adopts_term: ({ node, fields: { term } }) => (run.before.nodes[node].role !== "leader"
            ? null : `Node ${run.name(node)} sees term ${term}. That is newer than its own, so ` +
                "it steps down."),
        counts_votes: silent, rejects_stale_leader: silent, appends_no_op: silent,
        stores_entries: ofClient, commits_entries: ofClient,
    };
}

function bully(run) {
    const asks = ({ node }) => {
        const asked = run.sends.filter((row) => row.peer > node).length;
        if (!asked || asked < run.members.length - node) return undefined;
        return run.once("ask", `Node ${run.name(node)} hears no leader, so it asks every higher ` +
            "node: are you alive?");
    };
    const answers = ({ node }) => (run.sender > node ? undefined : run.once("ok",
        `Node ${run.name(node)} is higher than node ${run.name(run.sender)}, so it answers Ok: ` +
        "leave it to me."));
    const silent = () => null;
    return {
        leader_times_out: asks,
        answers_during_election: answers, answers_with_leader: answers,
        answers_and_misses_leader: answers, answers_and_keeps_leader: answers,
        higher_node_answers() {
            const top = run.live().at(-1);
            if (run.sender !== top || top === run.members.length ||
                run.after.nodes[top].role !== "candidate") return null;
            return run.once("top", `No node above node ${run.name(top)} is alive, so nobody ` +
                "answers it.");
        },
        leads_without_answer({ node, step }) {
            const asked = run.animation.rows.findLast((row) => row.step < step &&
                row.kind === "send" && row.node === node && row.sign === "ask");
            return asked?.peer > node ? `No higher node has answered node ${run.name(node)} in ` +
                `time, so node ${run.name(node)} leads.` : undefined;
        },
        leads_as_highest: ({ node }) => `Node ${run.name(node)} has the highest ` +
            `${run.about.labelWord}, so it leads.`,
        knows_no_leader: silent, accepts_leader: silent,
    };
}

// The protocols in which a service decides who leads.
const services = (run) => ({
    expires_session: ({ node, fields }) => `${capital(run.who(node))} has not heard from node ` +
        `${fields.client} for too long, so that node's session ends.`,
    grants_lease: ({ node, fields }) => `The lease is free, so ${run.who(node)} gives it to ` +
        `node ${fields.holder}, with token ${fields.token}.`,
    holds_lease: ({ node, fields }) => `Node ${run.name(node)} holds the lease with token ` +
        `${fields.token}, so it leads.`,
    deletes_expired_keys: ({ node }) => `A lease has run out, so ${run.who(node)} deletes its key.`,
    acquires_lease: ({ node }) => `Node ${run.name(node)} has written its name into the record, ` +
        "so it leads.",
    rejects_conflicting_write: ({ node, fields }) => run.once("conflict", "The record has " +
        `changed since node ${fields.client} read it, so ${run.who(node)} refuses its write.`),
});

// By the family that a protocol declares.
const NARRATORS = { raft, bully };

// The ids of notes that are left out, of those about a client's request, which are told every
// time, and of those that give the reason for a change of leader.
const MINOR_NOTE = /^(ignores_.*|hears_value_chosen|counts_promises)$/;
const REQUEST_NOTE = /^(accepts|answers|appends|refuses)_(value|change|(joint_)?configuration)/;
const LEADS_NOTE = /^(leads_|becomes_|coordinates_|(holds|acquires)_lease|announces_at_once)/;
const STEPS_DOWN_NOTE = /^(steps_down_|misses_renew|adopts_term)/;

// Whether the picture shows every number of a note, apart from the names of nodes.
function isOnScreen(run, text) {
    const numbers = (words) => words.match(/\d+(\.\d+)?/g) ?? [], { about, after } = run;
    const nodes = Object.values(run.animation.stateAt(after.now).nodes);
    const epochs = nodes.slice(0, about.members).filter(({ role }) => role !== "down")
        .map((node) => epochShown(node, about));
    const values = nodes.flatMap((node) => [...(node.values ?? []).map((value) => value.text),
        ...(node.log ?? []).map((entry) => `${entry.index} ${entry.label}`)]);
    const sent = run.sends.find((row) => !isRoutine(row.sign))?.label ?? "";
    const known = new Set(numbers([...epochs, ...values, sent].join(" ")));
    const named = [...text.matchAll(/\b(\w+) \d+\b(?!\.\d)/g)];
    if (named.some(([all, word]) => word === about.epoch_word && !epochs.includes(all))) {
        return false;
    }
    const rest = text.replace(/\b(nodes?|leader|id) (\S+?)(?=[,.]?(?: |$))/g,
        (all, _, name) => (about.id(name) ? "" : all));
    return numbers(rest).every((number) => known.has(number));
}

function tellNote(run, narrator, row, always) {
    const easier = Object.hasOwn(narrator, row.note) ? narrator[row.note](row) : undefined;
    if (easier !== undefined) return easier;
    if (MINOR_NOTE.test(row.note)) return null;
    const text = `${capital(run.who(row.node))} ${row.text}.`;
    if (REQUEST_NOTE.test(row.note)) return text;
    const hasId = row.note && row.note !== "free_text";
    const key = hasId ? `note ${row.note}` : row.text.replace(/\d+/g, "#");
    if (run.said.has(key) && !always) return null;
    // A protocol that declares nothing to draw has only its notes to explain itself.
    if (run.isDeclared && !isOnScreen(run, row.text)) return null;
    run.said.add(key);
    return text;
}

// Kubernetes' elector has no note for the moment at which it gives up on the holder.
function tellTakeover(run) {
    const write = run.sends.find((row) => row.message_kind === "Update");
    const holder = write && run.before.nodes[write.node].leader;
    if (!holder || holder === write.node || run.after.nodes[write.node].leader !== holder) {
        return null;
    }
    return run.once("takeover", `Node ${run.name(write.node)} finds that the lease of node ` +
        `${run.name(holder)} has run out, so it tries to take it.`);
}

// --- actions on the nodes and the network --------------------------------------------------------

function afterCrash(run, node) {
    const live = run.live(), voters = run.voters(), [leader, rival] = run.leaders();
    if (node > run.members.length) return "";
    if (!live.length) return "No node is left.";
    if (run.before.nodes[node].role === "leader") return "The others do not know it yet.";
    if (voters && !voters.includes(node)) return "It was not a voter.";
    const left = voters?.filter((n) => live.includes(n));
    if (left && left.length < majorityOf(voters)) {
        return left.length ? `Only ${run.share(left, voters)} ${are(left)} left, which is not a ` +
            "majority." : "No voter is left.";
    }
    if (left) return `${capital(run.share(left, voters))} are still a majority.`;
    return leader && !rival ? `Node ${run.name(leader)} still leads.` : "";
}

function tellAction(run, { node, action, fields }) {
    const { before, after } = run;
    if (String(before.cuts) !== String(after.cuts)) {
        if (!after.cuts.length) return "The network heals, so no link is cut any more.";
        if (action === "heal") return "Some links work again, but others are still cut.";
        const sides = sidesOf(after.cuts, run.about);
        if (!sides) return "Some links are cut. The messages on them are lost.";
        const [few, many] = sides.sort((a, b) => a.length - b.length);
        return `The network splits: ${run.group(few)} cannot reach ${run.group(many)}.`;
    }
    if (!node || before.nodes[node].role === after.nodes[node].role) return null;
    const sentences = {
        crash: () => `crashes. ${afterCrash(run, node)}`.trim(),
        restart: () => `restarts. ${fields.lose_disk ? "It has lost its disk"
            : "It remembers only what it had written to its disk"}.`,
        pause: () => "pauses. From outside, that looks like a crash.",
        resume: () => "wakes up. It does not know how long it slept.",
    };
    return sentences[action] && `${capital(run.who(node))} ${sentences[action]()}`;
}

// Says why nothing happens yet, in a state shortly after the leader has crashed.
function whyWaiting(run, crashed, state) {
    const others = run.live(state), service = state.nodes[run.members.length + 1];
    if (!others.length || others.includes(crashed) || run.leaders(state).length) return null;
    if (service?.role === "service" && service.leader === crashed) {
        return `${capital(run.who(run.members.length + 1))} still names node ` +
            `${run.name(crashed)} as the leader, so the others must wait.`;
    }
    const waits = (node) => node.leader === crashed &&
        Object.keys(node.timers).some((timer) => run.about.isTimeout(timer));
    const isSilent = !Object.values(state.pending).some((p) => p.message >= 0 &&
        p.peer === crashed);
    return !service && isSilent && run.animation.beats[crashed].length &&
        others.every((n) => waits(state.nodes[n]))
        ? `No more heartbeats come from node ${run.name(crashed)}, so the others' timeouts run out.`
        : null;
}

// Whether nothing but a later action ends the present leader's time, as far as the run is known.
function keepsLeading(run) {
    const { after, animation: { rows, states } } = run, [leader] = run.leaders();
    const end = rows.find((row) => row.action && row.step > after.event)?.step ?? Infinity;
    return !after.cuts.length && states.every(({ event, nodes }) =>
        event < after.event || event >= end || nodes[leader].role === "leader");
}

// The causes of a diagnosis against which healing the network does nothing.
const TOO_FEW_UP = ["nobody_up", "no_quorum", "service_down"];

// The repair that the reader could try in this state, such as "heal the network".
function repairOf(run, { nodes, cuts, diagnosis }) {
    const verbs = { down: "restart", paused: "resume" };
    const out = Object.keys(nodes).map(Number).filter((n) => verbs[nodes[n].role]);
    if (cuts.length && !TOO_FEW_UP.includes(diagnosis.cause)) return "heal the network";
    // Nothing works without the service, and a paused node is a surprise when it returns.
    const node = out.find((n) => n > run.members.length) ??
        out.find((n) => nodes[n].role === "paused");
    return node ? `${verbs[nodes[node].role]} ${run.who(node)}` : out.length && "restart a node";
}

// A fault can keep the nodes from agreeing, while their timers keep the run going forever. Then the
// sentences go on until every timer has run out once, and a last one says what to try, unless the
// recording has more to show.
function ended(found, run) {
    const { animation } = run, { states, rows, freeFrom, flight } = animation, end = states.at(-1);
    const isScripted = !animation.nextMark &&
        Object.values(end.pending).some(({ kind }) => kind === "action");
    if (!animation.ahead || end.event <= freeFrom || isScripted) return found;
    const leaders = run.leaders(end), repair = repairOf(run, end);
    const isHindered = leaders.length ? end.diagnosis.state !== "agreed" || end.cuts.length
        : end.diagnosis.state === "impossible";
    if (!repair || !isHindered) return found;
    const outcome = (state) => String([state.diagnosis.state, state.broken, run.leaders(state)]);
    const acted = Math.max(freeFrom, rows.findLast((row) => row.action)?.step ?? 0);
    const since = states[1 + states.findLastIndex((state) =>
        state.event < acted || outcome(state) !== outcome(end))];
    const timers = Object.values(since.nodes).flatMap((node) => Object.values(node.timers))
        .map((due) => animation.steps.momentOf(due)).filter((due) => due - since.now < FAR_MS);
    const noticed = Math.max(since.now, ...timers) + 10 * flight;
    if (noticed > end.now && !animation.complete) return found;
    const kept = found.filter(({ at }) => at <= noticed);
    if (animation.nextMark) return kept;
    const at = Math.max(since.now, ...kept.map((one) => one.at)) + 10 * flight;
    const stays = !leaders.length ? "Waiting will not help."
        : `${capital(run.group(leaders))} ${leaders.length > 1 ? "keep" : "keeps"} leading.`;
    const text = animation.invites ? `${stays} What happens if you ${repair}?` : stays;
    return [...kept, { at, text, isEnding: true }];
}

// --- all sentences of an animation ---------------------------------------------------------------

// Returns the sentences about the current event.
function tellEvent(run, narrator) {
    const { rows, before, after, animation } = run, texts = [];
    const action = rows.find((row) => row.kind === "action");
    const agreed = animation.settled(before), agrees = animation.settled(after);
    if (action || (agreed && !agrees)) run.said.clear();
    const tell = (one, holds) => one && texts.push({ ...(one.text ? one : { text: one }), holds });
    if (action) {
        // The sentence of a crash also says what the others know, or who still leads.
        const others = before.nodes[action.node]?.role === "leader" ? run.members : run.leaders();
        tell(tellAction(run, action), run.unchanged(action.action === "crash" ? others : []));
    }
    const changed = (n, from, to) => from.nodes[n].role === "leader" &&
        !["leader", "paused"].includes(to.nodes[n].role);
    const rises = new Set(run.members.filter((n) => changed(n, after, before)));
    const falls = new Set(run.live().filter((n) => changed(n, before, after)));
    for (const row of rows.filter(({ kind }) => kind === "note")) {
        const explains = LEADS_NOTE.test(row.note) ? rises
            : STEPS_DOWN_NOTE.test(row.note) ? falls : null;
        const text = tellNote(run, narrator, row, explains?.has(row.node));
        if (text) explains?.delete(row.node);
        tell(text, run.unchanged([row.node]));
    }
    if (run.about.family === "kubernetes") {
        tell(tellTakeover(run), run.unchanged(run.sends.map((row) => row.node)));
    }
    // In some protocols, every node starts as its own leader. That is not worth a sentence each.
    const crowd = run.leaders(animation.stateAt(after.now)).length > 1;
    for (const n of rises) {
        if (crowd && rows[0].kind === "start") run.unnamed.add(n);
        else tell(run.mergeable(n, "leads.", "lead."), run.unchanged([n]));
    }
    for (const n of falls) {
        if (run.unnamed.delete(n) && !agreed) continue;
        const joins = after.nodes[n].role === "candidate" && run.about.quorum_kind === "none";
        const why = joins ? " to take part in another election." : ".";
        tell(run.mergeable(n, `steps down${why}`, `step down${why}`),
            (state) => state.nodes[n].role !== "leader");
    }
    for (const { invariant } of rows.filter(({ kind }) => kind === "violation")) {
        tell(run.once(invariant, "This must never happen: it breaks the rule " +
            `“${invariant.replaceAll("_", " ")}”.`));
    }
    if (agreed && !agrees && !texts.length) {
        tell(`Not every node follows node ${run.name(run.leaders(before)[0])} now.`,
            (state) => !animation.settled(state));
    }
    if (agrees && !agreed) {
        const outage = animation.outages.find(({ event }) => event === after.event);
        const [leader] = run.leaders();
        const who = run.live().every((n) => membershipOf(n, after, run.about) === "voter");
        run.unnamed.clear();
        tell(`Every live ${who ? "node" : "voter"} follows node ${run.name(leader)}` +
            `${outage ? `, ${Math.round(outage.to - outage.from)} ms after the crash` : ""}.`,
            (state) => animation.settled(state) && state.nodes[leader].role === "leader");
    }
    return texts;
}

// Returns {at, until, text, pauses, isEnding} for every sentence, in the order of time.
export function sentencesOf(animation) {
    const { about, rows, states, bookmarks, freeFrom } = animation, first = states[0].event;
    const found = bookmarks.filter((mark) => mark.event >= first && mark.event <= animation.last)
        .sort((a, b) => a.event - b.event)
        .map((mark) => ({ at: states[mark.event - first].now, text: mark.label, isGiven: true }));
    const run = new Narration(animation), narrator = (NARRATORS[about.family] ?? services)(run);
    const end = states.at(-1), say = (at, text, more) => text && found.push({ at, text, ...more });
    // Adds a sentence about a slightly later state. It is dropped if another sentence comes first.
    const later = (tell) => {
        const since = run.after.now, at = since + 10 * animation.flight;
        const text = (at < end.now || animation.complete) && tell(animation.stateAt(at));
        say(at, text, { since, holds: (state) => tell(state) === text });
    };

    // A teacher's first sentence is not true before its event, so it may need an opening too.
    if (first === 0 && found[0]?.at !== 0) {
        const goal = states[0].diagnosis?.success ?? "leader";
        const opening = about.members === 1 ? `One computer needs a ${goal}.`
            : `${capital(count(about.members))} computers need one ${goal}.`;
        const rules = found.length ? [] : rulesOf(about);
        for (const text of [opening, ...rules]) say(0, text, { isRule: true });
    } else if (!found.length) {
        const leaders = run.leaders();
        say(states[0].now, !leaders.length ? "Nobody leads at this moment."
            : `${capital(run.group(leaders))} ${leaders.length > 1 ? "lead" : "leads"}` +
                `${animation.settled(states[0]) ? ", and the others follow it" : ""}.`,
        { holds: run.unchanged(run.members) });
    }
    let invited = 0; // the leader that the reader was last invited to crash
    for (let i = 0, next = 0; i < rows.length; i = next) {
        while (rows[next]?.step === rows[i].step) next++;
        run.enter(rows.slice(i, next));
        const { before, after } = run, texts = tellEvent(run, narrator);
        if (after.event <= freeFrom) continue;
        const action = run.rows.find((row) => row.kind === "action");
        texts.forEach((one, k) => say(after.now, one.text, { ...one, interrupts: action && !k }));
        if (after.event === animation.lastStep && after !== end) {
            say(after.now, AFTER_LAST_STEP, { pauses: true });
        }
        if (action?.action === "crash" && before.nodes[action.node]?.role === "leader") {
            later((state) => whyWaiting(run, action.node, state));
        }
        if (action) invited = 0;
        if (animation.ahead && animation.settled(after) && !animation.settled(before) &&
            animation.invites && invited !== run.leaders()[0] && keepsLeading(run)) {
            [invited] = run.leaders();
            later((state) => animation.settled(state) && `Node ${run.name(run.leaders(state)[0])}` +
                " keeps leading. What happens if you crash it?");
        }
    }
    const stuck = run.live(end).every((n) => !["leader", "paused"].includes(end.nodes[n].role)) &&
        end.diagnosis?.success !== "value";
    if (animation.ahead && end.event > freeFrom && !Object.keys(end.pending).length && stuck &&
        run.live(end).length && !animation.nextMark) {
        say(end.now, "No timer is running and no message is in flight, so nobody is elected.");
    }
    return retired(scheduled(merged(ended(found, run), run), animation), animation);
}

// Joins equal sentences that follow each other closely. The result appears with the last of them.
function merged(found, run) {
    const { animation } = run, kept = [];
    for (const one of found) {
        const last = kept.at(-1);
        if (one.plural && one.plural === last?.plural && one.at - last.at < 2 * animation.flight &&
            !last.nodes.includes(one.nodes[0]) && last.holds(animation.stateAt(one.at))) {
            const nodes = [...kept.pop().nodes, ...one.nodes].sort((a, b) => a - b);
            kept.push({ ...one, nodes, text: `${capital(run.group(nodes))} ${one.plural}`,
                holds: (state) => last.holds(state) && one.holds(state) });
        } else kept.push(one);
    }
    return kept;
}

// Ends each sentence at the next one, or earlier if it stops being true.
function retired(sentences, { states }) {
    return sentences.map(({ at, text, holds, pauses, isEnding }, i) => {
        let until = sentences[i + 1]?.at ?? Infinity;
        const first = Math.max(bisect(states.length, (k) => states[k].now > at) - 1, 0);
        for (let k = first; holds && states[k]?.now < until; k++) {
            if (!holds(states[k])) until = states[k].now;
        }
        return { at, until, text, pauses, isEnding };
    }).filter(({ at, until }, i) => until > at || i === 0);
}

// Sorts the sentences by time. Simultaneous sentences share the time until the next event, but an
// action replaces those before it, because it may have made them false.
function scheduled(found, animation) {
    const { states } = animation, instant = 0.01 * animation.flight;
    const spoken = found.filter((one) => one.since === undefined ||
        !found.some((other) => other !== one && other.at > one.since && other.at <= one.at));
    spoken.sort((a, b) => a.at - b.at);
    const sentences = [];
    for (let i = 0, next = 0; i < spoken.length; i = next) {
        while (spoken[next]?.at <= spoken[i].at + instant) next++;
        const from = spoken.slice(i, next).findLastIndex((one) => one.interrupts);
        const together = spoken.slice(i, next).filter((one, k) => k >= from || one.isRule);
        const { at } = together[0];
        const after = states[bisect(states.length, (k) => states[k].now > at + instant)]?.now ??
            at + 10 * animation.flight;
        const until = Math.min(after, spoken[next]?.at ?? Infinity);
        together.forEach(({ text, holds, pauses, isEnding, isGiven }, k) => sentences.push({
            at: at + ((until - at) * k) / together.length, holds, pauses, isEnding,
            text: unbroken(isGiven ? text : animation.about.byName(text)) }));
    }
    return sentences;
}

// "Node 5" never breaks across lines.
export const unbroken = (text) =>
    text.replace(/\b(nodes?|term|ballot|view|epoch|number|token|znode|value|round) (?=#?\d)/gi,
        "$1\u00a0");
