// A saved page: the runs and the engine that are embedded in it. bundle.py writes the file.

import { Address, keepAddress } from "./address.js";
import { make, pendingIn } from "./elements.js";
import { Engine } from "./engine.js";
import { Frame } from "./frame.js";
import { Recording } from "./sources.js";

function unpacked(script) {
    const text = atob(script.textContent), bytes = new Uint8Array(text.length);
    for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
    return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip")));
}

async function packed(text) {
    const stream = new Blob([text]).stream().pipeThrough(new CompressionStream("gzip"));
    const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
    return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

// Returns the SHA-256 hash (FIPS 180-4) of a text as hex digits. Browsers have `crypto.subtle`, but
// not for a page that a teacher serves to the class over plain http://.
export function sha256(text) {
    const primes = [];
    for (let n = 2; primes.length < 64; n++) if (primes.every((p) => n % p)) primes.push(n);
    const fraction = (x) => ((x - Math.floor(x)) * 2 ** 32) | 0;
    const turn = (x, n) => (x >>> n) | (x << (32 - n));
    const constants = primes.map((p) => fraction(Math.cbrt(p)));
    const bytes = new TextEncoder().encode(text), words = new Int32Array(64);
    const padded = new Uint8Array(64 * Math.ceil((bytes.length + 9) / 64));
    const view = new DataView(padded.buffer);
    padded.set(bytes);
    padded[bytes.length] = 0x80;
    view.setBigUint64(padded.length - 8, BigInt(8 * bytes.length));
    let hash = primes.slice(0, 8).map((p) => fraction(Math.sqrt(p)));
    for (let at = 0; at < padded.length; at += 64) {
        let [a, b, c, d, e, f, g, h] = hash;
        for (let i = 0; i < 64; i++) {
            if (i < 16) words[i] = view.getInt32(at + 4 * i);
            else {
                const x = words[i - 15], y = words[i - 2];
                words[i] = words[i - 16] + (turn(x, 7) ^ turn(x, 18) ^ (x >>> 3)) + words[i - 7] +
                    (turn(y, 17) ^ turn(y, 19) ^ (y >>> 10));
            }
            const first = h + (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + ((e & f) ^ (~e & g)) +
                constants[i] + words[i];
            const second = (turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
            [a, b, c, d, e, f, g, h] = [(first + second) | 0, a, b, c, (d + first) | 0, e, f, g];
        }
        hash = [a, b, c, d, e, f, g, h].map((word, i) => (word + hash[i]) | 0);
    }
    return hash.map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

// The size of the largest trace file that Python loads (MAX_BYTES in untrusted.py).
const MAX_TRACE_MB = 64;

// Appends the checksum, which is the last line of a trace file.
function withChecksum(text) {
    const file = `${text}{"checksum": "sha256:${sha256(text)}"}\n`;
    if (new Blob([file]).size > MAX_TRACE_MB * 1e6) {
        throw new Error(`a trace above ${MAX_TRACE_MB} MB could not be loaded again, so save this `
            + "run as HTML");
    }
    return file;
}

export class SavedPage {
    constructor(document) {
        this.html = document.documentElement.cloneNode(true); // before anything is drawn
        this.runs = [...this.html.querySelectorAll("script[data-title]")];
    }

    // Returns the page's JSON block with this name, or null if it has none.
    data(name) {
        const block = this.html.querySelector(`script[data-block="${name}"]`);
        return block && unpacked(block).json();
    }

    compiled() {
        return this.module ??= unpacked(this.html.querySelector("#engine")).arrayBuffer()
            .then((bytes) => WebAssembly.compile(bytes));
    }

    async startEngine() {
        return Engine.start(await this.compiled());
    }

    // The text of a page that shows only this run.
    async withRun(title, data) {
        const copy = this.html.cloneNode(true);
        for (const old of copy.querySelectorAll("[data-title], [data-block]")) old.remove();
        copy.querySelector(".el-next-steps")?.remove();
        const code = copy.querySelector("script[type=module]"); // see `script` in bundle.py
        code.text = code.text.replace(/\n\/\* data \*\/[^]*(?=\nstartPage)/, "");
        const root = copy.querySelector("#debugger");
        root.removeAttribute("data-home");
        root.after(make("script", { type: "application/octet-stream", "data-name": "",
            "data-replay": "", "data-title": title, text: await packed(data) }));
        copy.querySelector("title").textContent = title;
        return `<!doctype html>\n${copy.outerHTML}\n`;
    }
}

// The engine needs about a second to animate 200 events with this many messages and timers pending.
const MAX_ANIMATED = 400;

// A source whose run lives in the page. A subclass has `start()`, which sets `player`.
class PageSource {
    constructor(page, title) {
        Object.assign(this, { page, title, changed: false, ownActions: [] });
    }

    get readOnly() {
        return Boolean(this.whyReplay);
    }

    // Forgets everything that the reader has done.
    restart() {
        this.started = null;
        this.ownActions = [];
        this.ownBookmarks = null; // a list of [event, label], once the reader has changed them
        this.changed = this.fromFile = false;
    }

    // Whether a state that the reader has brought about is too slow to animate.
    isCrowded(state) {
        return (this.changed || !this.script) && pendingIn(state) > MAX_ANIMATED;
    }

    async ask(request) {
        try {
            await (this.started ??= this.begin());
            if (request.do === "export") return { text: await this.export(request) };
            const reply = this.player.ask(request);
            if (["act", "undo", "fork", "switch", "deliver_all"].includes(request.do)) {
                this.changed = true;
                this.ownActions = this.changes();
            }
            if (reply.bookmarks && (this.ownBookmarks || request.do === "bookmark")) {
                this.ownBookmarks = reply.bookmarks.filter((mark) => mark.branch === reply.branch)
                    .map(({ event, label }) => [event, label]);
            }
            return reply;
        } catch (error) {
            return { error: error.message };
        }
    }

    async begin() {
        await this.start();
        this.givenActions = this.actions();
        this.givenEvents = this.player.ask({ do: "state" }).last;
    }

    // Returns the actions that turn the given run into the branch on screen. An action discards the
    // given ones after it, and the word "fork" does so where no action does.
    changes() {
        const now = this.actions(), given = this.givenActions;
        let same = 0;
        while (given[same] && JSON.stringify(given[same]) === JSON.stringify(now[same])) same++;
        const own = now.slice(same), [event, time] = given[same] ?? [], [first] = own;
        if (event === undefined || first?.[0] < event) return own;
        if (first?.[0] !== event) return [[event, 0, "fork"], ...own];
        // The given run has already waited for its action after that event.
        return first[1] < time ? [[event - 1, 0, "fork"], ...own] : own;
    }

    // The actions of the branch on screen, each as [the event before it, its time in ms, action].
    actions() {
        const journal = this.readOnly ? [] : this.player.ask({ do: "journal" }).journal;
        return journal.filter((entry) => entry.do)
            .map((entry) => [entry.after, entry.at_ns / 1e6, entry.do]);
    }

    // A trace ends at `moment`, which is {event, at_ms}, or else at the end of the branch.
    export({ what, moment }) {
        const text = (name) => {
            const reply = this.player.ask({ do: name, ...moment });
            if (reply.error) throw new Error(reply.error);
            return reply.text;
        };
        return what === "trace" ? withChecksum(text("export"))
            : this.page.withRun(this.title, text("record") + text("export"));
    }

    close() {}
}

// One run of a saved page. The engine answers if it can reproduce the run, and the recording
// answers otherwise.
export class SavedSource extends PageSource {
    constructor(page, script) {
        super(page, script.dataset.title);
        this.script = script;
    }

    async start() {
        const recording = new Recording(await unpacked(this.script).text());
        this.player = this.recording = recording;
        this.inspected = recording.head.inspected;
        this.whyReplay = this.script.dataset.replay || await this.goLive(recording);
        this.player.ask({ do: "seek", event: recording.head.opens_at ?? 0 });
    }

    // The recording already has the states, which the engine computes slowly if queues are long.
    async ask(request) {
        const { recording } = this, count = 200; // as in a reply of the engine
        const isRecorded = request.do === "animation" && !this.changed && !this.readOnly &&
            request.event + count < recording?.head.events;
        if (!isRecorded) return super.ask(request);
        return { ...recording.ask({ ...request, count }), ahead: !recording.head.about.by_hand };
    }

    // Starts the engine on the recorded run. Returns "" on success, and otherwise the reason.
    async goLive({ head, header, bookmarks }) {
        const { by_hand, positions } = head.about;
        try {
            const engine = await this.page.startEngine();
            const { error } = engine.open(header,
                { by_hand, bookmarks, appearance: { positions } });
            if (error) {
                console.warn(error);
                return "its engine does not match the one that recorded it";
            }
            this.player = engine;
            return "";
        } catch (error) {
            console.warn(error);
            return "this browser cannot run its WebAssembly";
        }
    }

    // Replaces the run with that of a trace file, or throws.
    async openTrace(file) {
        const lines = (await file.text()).trimEnd().split(/\r?\n/);
        if (!lines[0].startsWith('{"format": "electionlab-trace", "version": 1,')) {
            throw new Error("it is not a trace file of this version");
        }
        const { protocol, events, observed } = JSON.parse(lines[0]);
        if (observed || protocol.in_python || protocol.library || protocol.timeout_policy) {
            throw new Error("a page can only run simulations of the built-in protocols");
        }
        if (events > lines.length) throw new Error("it is truncated"); // every event has a row
        const engine = await this.page.startEngine();
        const { error } = engine.open(lines[0], {});
        if (error) throw new Error(error);
        const rows = (all) => all.slice(1, -1).join("\n");
        if (rows(engine.ask({ do: "export" }).text.split("\n")) !== rows(lines)) {
            throw new Error("its rows differ from those of the replay");
        }
        Object.assign(this, { player: engine, title: file.name, changed: true, fromFile: true });
    }
}

// A new run, which the page's engine simulates from time 0.
export class NewRunSource extends PageSource {
    // `trace` is the header of a trace file, whose options and config may leave out their defaults.
    // `options` are those of a session, and `prepare(engine)` may apply the first actions.
    constructor(page, title, trace, options, prepare = () => {}) {
        super(page, title);
        Object.assign(this, { trace, options, prepare });
    }

    async start() {
        this.player = await this.page.startEngine();
        const { trace, options } = this;
        const { error } = this.player.ask({ do: "start", trace, options });
        if (error) throw new Error(error);
        this.prepare(this.player);
    }
}

// Shows the runs of a page as chapters, or one of its named runs.
async function showRuns(root, page, address) {
    // Runs with names are not chapters: #run=raft picks one of them.
    const named = page.runs.filter((run) => run.dataset.name);
    // #only=3 shows the third chapter without the others.
    const only = address.number("only", 1, page.runs.length, null, { whole: true });
    const picked = only ? page.runs[only - 1]
        : named.find((run) => run.dataset.name === address.get("run")) ?? named[0];
    const chapters = (picked ? [picked] : page.runs).map((run) => new SavedSource(page, run))
        .map((source) => ({ source, get title() { return source.title; } }));
    const frame = new Frame(root, chapters, null);
    await address.restore(frame, root.dataset.view);
    keepAddress(frame, () => (only ? { only } : picked ? { run: picked.dataset.name } : {}));
}

// What a page shows, by the name of its JSON block. Each takes (root, page, data, address).
export const PAGE_KINDS = {};

// Fills `root` from a page's document. A notebook passes a document that is not on screen.
export async function showPage(root, page, address) {
    for (const [name, show] of Object.entries(PAGE_KINDS)) {
        const data = await page.data(name);
        if (data) return show(root, page, data, address);
    }
    return showRuns(root, page, address);
}

export async function startPage(document) {
    const root = document.getElementById("debugger"), page = new SavedPage(document);
    addEventListener("hashchange", () => location.reload());
    try {
        await showPage(root, page, new Address(location.hash));
    } catch (error) {
        root.textContent = `This page cannot be shown: ${error}`;
    }
}
