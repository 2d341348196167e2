// The simple view, which opens first. It shows who leads, one sentence, Next and the ring.
//
// It plays a preview of the coming events without changing the run. Only a click on a node, or on
// "More", advances the run to the moment on screen.

import { About } from "./about.js";
import { RunAnimation } from "./animation.js";
import { LogCells } from "./cells.js";
import { bisect, brief, clear, clip, draw, isShortcut, make, pendingIn, put } from "./elements.js";
import { KeyPanel } from "./key.js";
import { drawTimeouts } from "./lanes.js";
import { crossPath, widthOf } from "./marks.js";
import { STATUS, SimpleRing } from "./simple_ring.js";
import { showStanding } from "./standing.js";
import { lastStepOf } from "./steps.js";

export const ICONS = {
    back: "M4 5h2.6v14H4zM20 5v14L8 12z", skip: "M4 5v14l12-7zM17.4 5H20v14h-2.6z",
    play: "M7 4v16l12-8z", pause: "M6 4h4v16H6zM14 4h4v16h-4z",
};
const MAX_IDLE_SECONDS = 180; // playback pauses after this many seconds without a new sentence
// Limits the work for a moment beyond the run's end, to 3,000 events if few messages are in flight.
const MAX_PREVIEW = 180_000;
// An event that is more than MAX_GAP events away is loaded with only CONTEXT events before it.
const MAX_GAP = 1000, CONTEXT = 150;
const MIN_NAMED_LANE = 10; // in pixels; a thinner lane has no text

export const iconButton = (name, title, action) => make("button",
    { type: "button", class: `el-${name}`, "aria-label": title, title, onclick: action },
    draw("svg", { viewBox: "0 0 24 24", "aria-hidden": true }, draw("path", { d: ICONS[name] })));

// The product's name. In the course kit, it leads to the first page.
export const homeLink = (href) => (href
    ? make("a", { class: "el-home", href, "aria-label": "electionlab" },
        "←", make("span", { text: " electionlab" }))
    : make("b", { class: "el-product", text: "electionlab" }));

export class SimpleView {
    // `chapters` are {title, source}; `frame` opens the full view and enlarges.
    constructor(root, chapters, frame) {
        this.root = root;
        this.chapters = chapters;
        this.frame = frame;
        this.seconds = 0;
        this.playing = false;
        this.queue = Promise.resolve();
        this.acting = 0; // the number of the reader's requests that are not finished
        this.undone = []; // events to go back to, for "Undo"
        this.quiet = matchMedia("(prefers-reduced-motion: reduce)").matches;
        this.build();
    }

    get source() {
        return this.chapters[this.chapter].source;
    }
    get t() {
        const t = this.animation.timeAt(this.seconds), { exact } = this;
        return this.seconds >= exact?.seconds ? Math.max(t, exact.t) : t;
    }
    // The conversion to seconds and back rounds. A time just before an action would make the next
    // action replace it, so the exact time is kept.
    set t(t) {
        this.seconds = this.animation.secondsAt(t);
        this.exact = { t, seconds: this.seconds };
    }

    // The simulated time. It falls behind `t` during steps by hand.
    get ms() {
        return this.animation.steps.msAt(this.t);
    }

    // Runs the reader's requests one after another, so that a slow device loses none of them.
    enqueue(task) {
        this.acting++;
        const done = this.queue.then(() => this.loading).then(() => this.closed || task())
            .finally(() => {
                this.acting--;
                this.render();
            });
        this.queue = done.catch(() => {}); // the caller gets the error
        return done;
    }

    // --- the page --------------------------------------------------------------------------------

    build() {
        const several = this.chapters.length > 1;
        this.chapterMenu = several ? make("select", { class: "el-chapters", "aria-label": "Chapter",
            onchange: (e) => this.open(Number(e.target.value)) },
            ...this.chapters.map(({ title }, i) =>
                make("option", { value: i, text: `${i + 1}. ${title}` }))) : null;
        this.title = make("h2", {});
        this.standing = make("p", { class: "el-standing", "aria-live": "polite" });
        this.caption = make("p", { class: "el-caption", "aria-live": "polite" });
        this.main = make("button",
            { type: "button", class: "el-main", onclick: () => this.next() });
        // The crash has a button of its own, so that a reader who hurries with Next cannot hit it.
        this.crash = make("button", { type: "button", class: "el-crash", hidden: true,
            text: "Crash the leader", onclick: () => this.crashLeader() });
        this.hint = make("p", { class: "el-hint", text: LOADING });
        this.ring = new SimpleRing(this);
        this.playButton = iconButton("play", "Play", () => this.togglePlay());
        this.tenures = make("div", { class: "el-tenures" });
        this.outage = make("div", { class: "el-outage", hidden: true }, make("span", {}));
        this.key = new KeyPanel(this);
        this.head = make("div", { class: "el-playhead" });
        this.slider = make("input", { type: "range", min: 0, max: 1000, step: 1,
            "aria-label": "Time", oninput: ({ target: { value } }) => this.enqueue(() => {
                const { from, to } = this.animation;
                this.t = Math.min(from + (this.axis * value) / 1000, to);
                this.play(false);
            }) });
        this.names = make("div", { class: "el-lane-names", "aria-hidden": true });
        this.ticks = make("div", { class: "el-ticks", "aria-hidden": true });
        this.line = make("div", { class: "el-line" }, this.names, this.tenures, this.outage,
            this.ticks, this.head, this.slider);
        this.clock = make("span", { class: "el-clock" });
        const text = (label, title, action, name) => make("button",
            { type: "button", class: name, title, text: label, onclick: action });
        clear(this.root, make("div", { class: "el-scene" },
            make("nav", { class: "el-top", "aria-label": "Chapters" },
                this.frame.fillsPage ? homeLink(this.frame.home) : null, this.chapterMenu,
                make("span", { class: "el-gap" }),
                this.key.button,
                text("A+", "Enlarge for a projector", () => this.frame.enlarge(), "el-enlarge"),
                text("More", "Open the full debugger", () => this.more(), "el-more")),
            make("section", { class: "el-words" }, this.title, this.standing, this.caption,
                make("div", { class: "el-buttons" }, this.main, this.crash), this.hint),
            this.ring.svg, this.key.root,
            make("footer", { class: "el-foot" },
                iconButton("back", "Previous sentence (←)", () => this.sentence(-1)),
                this.playButton, iconButton("skip", "Next sentence (→)", () => this.sentence(1)),
                this.line, this.clock)));
        this.root.addEventListener("keydown", (e) => this.onKey(e));
        this.watchSize = new ResizeObserver(() => this.render());
        this.watchSize.observe(this.line);
        this.watchVisibility = new IntersectionObserver((entries) => {
            this.hidden = !entries.at(-1).isIntersecting; // A busy browser reports several at once.
        });
        this.watchVisibility.observe(this.root);
    }

    close() {
        this.closed = true;
        this.watchSize.disconnect();
        this.watchVisibility.disconnect();
    }

    onKey(event) {
        const { target, key } = event;
        if (target.matches("select, .el-cells-table")) return;
        if (target === this.slider && key !== " ") return;
        if (isShortcut(event)) return;
        if (key === "Escape" && (this.side || this.pausing)) return this.choose(null);
        if (key === " " && target.matches("button, [role=button]")) return;
        const does = { ArrowLeft: () => this.sentence(-1), ArrowRight: () => this.sentence(1),
            n: () => this.next(),
            " ": () => this.togglePlay() }[key];
        if (!does || !this.animation?.states.length) return;
        event.preventDefault();
        event.stopPropagation();
        does();
    }

    // --- chapters and their animations -----------------------------------------------------------

    open(chapter, moment) {
        return this.enqueue(() => this.loadChapter(chapter, moment));
    }

    async loadChapter(chapter, moment) {
        this.ready = this.pausing = false;
        this.chapter = (chapter + this.chapters.length) % this.chapters.length;
        this.frame.chapter = this.chapter;
        if (moment === undefined) this.source.restart?.();
        const turn = this.turn = {}, reply = await this.source.ask({ do: "hello" });
        if (this.closed) return;
        if (!reply.about) throw new Error(reply.error);
        this.about = new About(reply.about);
        this.undone = [];
        this.side = null; // the nodes that the reader has chosen to cut off
        this.root.classList.remove("el-choosing");
        if (this.chapterMenu) this.chapterMenu.value = this.chapter;
        this.title.textContent = this.chapters[this.chapter].title;
        const marks = reply.bookmarks.filter((mark) => mark.branch === reply.branch);
        this.story = marks.length > 0;
        // The last sentence of a chapter stays on screen until the reader changes the run.
        const holds = this.chapters.length > 1 && !this.source.changed;
        const lastMark = Math.max(-1, ...marks.map((mark) => mark.event));
        const freeFrom = !this.story || this.source.changed ? lastMark : reply.last;
        this.animation =
            new RunAnimation(this.about, marks, this.story && holds ? Infinity : freeFrom);
        // In homework, the student chooses the actions, and the task may allow only a few.
        this.animation.invites = !this.source.isHomework;
        if (!this.source.changed) this.animation.lastStep = lastStepOf(reply.timeline);
        this.animation.marks = reply.timeline.marks;
        // A run that is in progress opens at its current event.
        const now = this.story || this.source.readOnly ? 0 : reply.snapshot.event;
        const wanted = moment ?? (now ? reply.snapshot.now : 0);
        await this.load(now > MAX_GAP ? now - CONTEXT : 0);
        const short = () => this.animation.last < lastMark || (this.animation.until <= wanted &&
            (this.animation.last < reply.last ||
                this.animation.states.reduce((n, s) => n + 50 + pendingIn(s), 0) < MAX_PREVIEW));
        await this.loadWhile(short);
        if (this.closed || !this.animation.states.length) return;
        // "Undo" survives a visit to the full view, unless the run has changed there.
        const { branch, last, undone = [] } = this.frame.beforeMore ?? {};
        this.frame.beforeMore = null;
        if (branch === reply.branch && last === reply.last) {
            this.undone = undone.filter(({ event }) => event >= this.animation.states[0].event);
        }
        // The timeline begins with room for a whole story, or else for half a minute of playing.
        const { states, from } = this.animation, storyEnd = states[lastMark]?.now ?? 0;
        this.axis = 1.3 * (Math.max(this.animation.timeAt(30), storyEnd) - from);
        this.drawnAxis = null;
        this.buildLanes();
        this.ring.build();
        this.key.show(false);
        this.cells?.root.remove();
        this.cells = new LogCells(this.about, this.source.readOnly ? null : (a) => this.act(a));
        if (reply.snapshot.nodes[1].log) this.ring.svg.after(this.cells.root);
        const event = moment === undefined ? now : reply.snapshot.event;
        this.t = clip(this.animation.steps.momentOf(wanted, event),
            this.animation.from, this.animation.to);
        this.ready = true;
        this.play(moment === undefined && !this.quiet);
        this.tick(turn);
    }

    // Loads the next batch of events, or the batch that begins at the event `from`.
    load(from) {
        return this.loading ??= this.loadBatch(from).finally(() => { this.loading = null; });
    }

    async loadBatch(from) {
        const { animation } = this;
        const reply = await this.source.ask({ do: "animation", event: from ?? animation.last });
        const t = this.ready ? this.t : null;
        if (reply.error) {
            this.say(reply.error);
            animation.complete = true;
        }
        if (reply.error || this.closed) return;
        animation.add(reply);
        if (!animation.complete && this.source.isCrowded?.(animation.states.at(-1))) {
            animation.complete = true;
            this.frame.notice(`The animation ends at ${brief(animation.until)}, because too many ` +
                "messages are in flight. The run goes on under More.");
        }
        if (t === null) return;
        // The pace may have changed, so keep the simulated time and recompute the seconds.
        this.t = t;
        this.drawnAxis = null;
    }

    async loadWhile(isShort) {
        for (let more = 0; more < 99 && !this.animation.complete && isShort(); more++)
            await this.load();
    }

    // Loads the events around `event`, and also those since `from` unless they are too many.
    async loadAround(event, from) {
        await this.load(event - from > MAX_GAP ? event - CONTEXT : from);
        await this.loadWhile(() => this.animation.last < event + CONTEXT);
    }

    // Loads the next sentence. If one more batch of events has none, it skips to the next mark.
    async loadLater() {
        const { animation } = this, next = this.sentenceNow() + 1;
        const isMissing = () => !animation.sentences[next] && animation.nextMark;
        if (isMissing()) await this.load();
        if (isMissing()) {
            const [event, ms, , , action] = animation.nextMark;
            await this.loadAround(event, animation.last);
            if (action) this.t = animation.steps.momentOf(ms, event) - 0.001;
        }
        await this.loadWhile(() =>
            !animation.nextMark && animation.last < animation.marks.at(-1)?.[0] + CONTEXT);
        // One instant can take many batches, as when a node wakes up to a long queue.
        await this.loadWhile(() => animation.sentences[this.sentenceNow() + 1]?.at >= animation.to);
    }

    // Goes back over skipped events, to the last sentence before them.
    async loadEarlier() {
        const { animation } = this, [first] = animation.recorded.states;
        await this.loadAround(animation.marks.findLast(([at]) => at <= first.event)?.[0] ?? 0, 0);
        this.t = Math.min(animation.steps.momentOf(first.now), animation.to);
        this.t = animation.sentences[this.sentenceNow()].at;
    }

    // --- playing ---------------------------------------------------------------------------------

    togglePlay() {
        return this.enqueue(() => {
            const { complete, length } = this.animation;
            const isOver = !this.playing && complete && this.seconds >= length - 0.01;
            return isOver ? this.startAgain() : this.play(!this.playing);
        });
    }

    async startAgain() {
        if (this.animation.states[0].event) await this.load(0);
        this.t = this.animation.from;
        this.play(true);
    }

    play(on) {
        if (on && (this.side || this.pausing)) this.choose(null);
        this.playing = on;
        this.stopAt = Infinity;
        put(this.playButton, { title: on ? "Pause (space)" : "Play (space)",
            "aria-label": on ? "Pause" : "Play" }, []);
        this.playButton.querySelector("path").setAttribute("d", ICONS[on ? "pause" : "play"]);
        this.spoken = this.seconds;
        this.render();
    }

    tick(turn) {
        let last = performance.now();
        const frame = (now) => {
            if (this.turn !== turn || this.closed) return;
            const passed = clip((now - last) / 1000, 0, 0.1);
            last = now;
            if (this.playing && !this.hidden && !this.acting) this.advance(passed);
            requestAnimationFrame(frame);
        };
        requestAnimationFrame(frame);
    }

    advance(passed) {
        const { animation } = this, before = this.sentenceNow();
        this.seconds = Math.min(this.seconds + passed, animation.length, this.stopAt);
        if (!animation.complete && this.seconds > animation.length - 8) this.load();
        const begun = this.sentenceNow() !== before && animation.sentences[this.sentenceNow()];
        if (begun) this.spoken = this.seconds;
        const over = animation.complete && this.seconds >= animation.length;
        if (over || begun?.pauses || this.seconds >= this.stopAt ||
            this.seconds - this.spoken > MAX_IDLE_SECONDS) this.play(false);
        else this.render();
    }

    sentenceNow() {
        const { sentences } = this.animation, t = this.t + 1e-6;
        return Math.max(bisect(sentences.length, (i) => sentences[i].at > t) - 1, 0);
    }

    // Moves to the previous or next sentence. If playback is paused, it plays the next sentence and
    // pauses again.
    sentence(way) {
        this.enqueue(() => this.moveBySentence(way));
    }

    async moveBySentence(way) {
        if (way > 0) await this.loadLater();
        const { animation } = this, now = this.sentenceNow(),
            starts = (i) => animation.secondsAt(animation.sentences[i].at) + 0.002;
        if (way > 0 && this.isStuck) return undefined;
        const begun = this.seconds - starts(now) > 1.2;
        if (way < 0 && !begun && now === 0) {
            // Without a later mark, Next could not return over the skipped events.
            const [{ event }] = animation.states;
            if (event && animation.marks.at(-1)?.[0] > event) return this.loadEarlier();
            if (this.chapter > 0) return this.loadChapter(this.chapter - 1);
        }
        const to = clip(way < 0 && begun ? now : now + way, 0, animation.sentences.length - 1);
        if (to === now && way > 0) this.seconds = animation.length;
        else this.seconds = starts(to);
        if (way > 0 && to === now && !animation.complete) this.load();
        if (to > now && animation.sentences[to].pauses) return this.play(false);
        if (way < 0 || (this.playing && this.stopAt === Infinity) ||
            this.quiet) return this.render();
        this.play(true);
        const end = Math.min(animation.sentences[to].until, animation.to);
        this.stopAt = Math.max(animation.secondsAt(end) - 0.01, this.seconds);
        return undefined;
    }

    // --- the buttons below the sentence ----------------------------------------------------------

    get isLastSentence() {
        return !this.animation.sentences[this.sentenceNow() + 1] && !this.animation.nextMark;
    }

    // Whether the run goes on forever, although nothing new happens until the reader acts.
    get isStuck() {
        return !this.animation.complete && this.animation.sentences[this.sentenceNow()]?.isEnding;
    }

    // The leader that the view offers to crash, if there is one. A story is told to its end first.
    get crashable() {
        if (this.side || !this.suggests("crash") || this.source.isHomework) return undefined;
        if (this.isLastSentence ? this.chapters.length > 1 : this.story) return undefined;
        const { nodes } = this.animation.stateAt(this.t);
        return Object.keys(nodes).map(Number).find((n) => nodes[n].role === "leader");
    }

    // Returns the main button's current [label, action]. It has no action on the reader's turn.
    nextStep() {
        const { animation, isLastSentence: last } = this;
        const following = this.chapters[this.chapter + 1];
        if (this.side) return ["Split the network", () => this.split()];
        if (last && following) return [`Next: ${following.title}`,
            () => this.open(this.chapter + 1)];
        if (last && this.chapter > 0) return ["Start again", () => this.open(0)];
        if (last && (this.crashable || this.isStuck)) return ["Next"];
        if (last && animation.complete) return ["Start again",
            () => this.enqueue(() => this.startAgain())];
        return ["Next", () => this.sentence(1)];
    }

    next() {
        this.enqueue(() => { this.nextStep()[1]?.(); });
    }

    crashLeader() {
        this.enqueue(() => this.crashable &&
            this.apply({ node: this.about.label(this.crashable), action: "crash" }));
    }

    // --- injecting faults ------------------------------------------------------------------------

    // The view does not suggest an action that a homework task has ruled out.
    suggests(action) {
        return !this.source.readOnly && !this.source.ruledOut?.includes(action);
    }

    // The action that a click applies to a node with this role.
    actionOn(role) {
        return { down: "restart", absent: "restart", paused: "resume" }[role] ??
            (this.pausing ? "pause" : "crash");
    }

    toggleCrash(node) {
        if (this.side) {
            if (!this.side.delete(node)) this.side.add(node);
            return this.choose(this.side);
        }
        // Between two chapters, the click was meant for a run that the reader has left.
        if (!this.ready) return undefined;
        return this.enqueue(() => this.apply({ node: this.about.label(node),
            action: this.actionOn(this.animation.nodeAt(node, this.t).role) }));
    }

    beginPause() {
        this.pausing = true;
        this.play(false);
    }

    // Lets the reader choose the nodes to cut off. It suggests the largest minority that has the
    // leader, because that shows the most. In homework, that choice is the student's task.
    beginSplit() {
        const { order } = this.about.topology, { nodes } = this.animation.stateAt(this.t);
        const first = Math.max(order.findIndex((n) => nodes[n].role === "leader"), 0);
        const size = this.source.isHomework ? 0 : Math.max((order.length - 1) >> 1, 1);
        this.play(false);
        this.choose(new Set([...order, ...order].slice(first, first + size)));
        this.main.focus();
    }

    choose(side) {
        this.side = side;
        this.pausing = false;
        this.root.classList.toggle("el-choosing", Boolean(side));
        for (const { n, halo } of this.ring.nodes) {
            if (side) halo.setAttribute("aria-pressed", side.has(n));
            else halo.removeAttribute("aria-pressed");
        }
        this.render();
    }

    // A resource keeps its links to both sides unless the reader chose it, so that an old leader
    // can still write to it.
    split() {
        const { about, side } = this, all = about.labels.map((_, i) => i + 1);
        const rest = all.filter((n) => !side.has(n) && about.kinds[n - 1] !== "resource");
        if (!side.size || !rest.length) return this.say("Each side needs at least one node.");
        this.choose(null);
        const groups = [all.filter((n) => side.has(n)), rest];
        return this.act({ action: "partition",
            groups: groups.map((group) => group.map((n) => about.label(n))) });
    }

    act(action) {
        return this.enqueue(() => this.apply(action));
    }

    async apply(action) {
        if (this.source.readOnly) return;
        const { animation, t, ms } = this, { event } = animation.stateAt(t);
        const { bookmarks, freeFrom, lastStep } = animation;
        const before = { event, t, told: { bookmarks, freeFrom, lastStep } };
        const replaces = this.source.ownActions?.some(([after]) => after >= event);
        const done = await this.change({ do: "act", event, at_ms: ms, actions: [action] }, before);
        if (!done) return;
        this.undone.push({ ...before, replaces });
        this.play(true);
    }

    undo() {
        return this.enqueue(async () => {
            const before = this.undone.pop();
            if (before) await this.change({ do: "undo", event: before.event }, before);
            this.play(true);
        });
    }

    // Sends a request that changes the run, and reloads the animation from that event on.
    async change(request, { event, t, told }) {
        const { animation } = this, reply = await this.source.ask(request);
        if (reply.error) this.say(reply.error);
        else {
            this.title.textContent = this.chapters[this.chapter].title;
            animation.cutAfter(event);
            animation.marks = reply.timeline.marks;
            if (request.do === "undo") Object.assign(animation, told);
            await this.load(event);
            // The engine rounds the time of an action to nanoseconds.
            this.t = request.do === "act"
                ? animation.steps.momentOf(reply.snapshot.now, reply.snapshot.event) : t;
        }
        return !reply.error;
    }

    more() {
        return this.enqueue(async () => {
            this.play(false);
            const { t, ms } = this, { event } = this.animation.stateAt(t);
            const { branch, last } = await this.source.ask({ do: "seek", event, at_ms: ms });
            this.frame.beforeMore = { branch, last, undone: this.undone };
            await this.frame.open("full", this.chapter, ms);
        });
    }

    // Shows a message in place of the hint for a few seconds.
    say(text) {
        this.hint.textContent = text;
        clearTimeout(this.saying);
        this.saying = setTimeout(() => { this.hinted = ""; this.render(); }, 6000);
    }

    // --- drawing ---------------------------------------------------------------------------------

    renderWords() {
        const { animation, t } = this, told = animation.sentences[this.sentenceNow()];
        showStanding(this.standing, animation.stateAt(t), this.about, { isSimple: true });
        const sentence = this.side
            ? "The marked nodes will be cut off from the others. Click a node to change sides."
            : this.pausing
                ? "Click a node to pause it while the others go on. Another click resumes it."
                : t < told?.until ? told.text : "";
        if (this.caption.textContent !== sentence) this.caption.textContent = sentence;
    }

    renderButtons() {
        const { main, crash, crashable } = this, [words, action] = this.nextStep();
        if (main.textContent !== words) main.textContent = words;
        main.setAttribute("aria-disabled", !action);
        main.classList.toggle("el-ready", Boolean(this.side) || this.isLastSentence);
        if (!crashable && crash === document.activeElement) main.focus({ preventScroll: true });
        crash.hidden = !crashable;
    }

    render() {
        if (!this.ready || this.acting || this.closed) return;
        const { animation, seconds, t, ms } = this;
        this.renderWords();
        this.renderButtons();
        const { clientWidth: wide, clientHeight: high } = this.line;
        this.ring.draw(t, seconds);
        this.cells.render(animation.stateAt(t));
        // The timeline hides the future, and leaves room for the run to continue.
        const passed = t - animation.from;
        if (animation.complete) this.axis = animation.to - animation.from;
        else if (this.axis < 1.1 * passed) this.axis = 1.6 * passed;
        this.axis ||= animation.flight;
        const share = 100 * clip(this.shareAt(t), 0, 1);
        this.head.style.left = `${share}%`;
        this.tenures.style.clipPath = `inset(-9px ${100 - share}% -9px 0)`;
        this.slider.value = 10 * share;
        this.slider.setAttribute("aria-valuetext", `${ms.toFixed(0)} ms`);
        this.clock.textContent =
            ms < 9999.5 ? `${ms.toFixed(0)} ms` : `${(ms / 1000).toFixed(1)} s`;
        this.drawLanes(wide, high);
        for (const { bar, left, right, word } of this.periods) {
            const room = (Math.min(right, share / 100) - left) * wide;
            const text = room > 7 * word.length + 8 ? word : "";
            if (bar.textContent !== text) bar.firstChild.textContent = text;
        }
        this.drawOutage(animation.outages.findLast(({ to }) => to <= t + 1e-6));
        const state = animation.stateAt(t);
        this.renderHint(state.cuts.length > 0,
            Object.values(state.nodes).some(({ role }) => role === "down"));
    }

    renderHint(isSplit, hasCrashed) {
        const { source, side, undone, pausing } = this, replaces = undone.at(-1)?.replaces;
        const hint = String([source.readOnly, source.ruledOut,
            undone.length > 0, isSplit, hasCrashed, Boolean(side), pausing, replaces]);
        if (this.hinted === hint) return;
        this.hinted = hint;
        const link = (name, text, onclick) =>
            make("button", { type: "button", class: `el-link el-${name}`, text, onclick });
        const focused = this.hint.contains(document.activeElement);
        if (source.readOnly) {
            clear(this.hint, `This page is a replay, because ${source.whyReplay}.`);
        } else if (side || pausing) {
            clear(this.hint, link("cancel", "Cancel", () => this.choose(null)));
        } else {
            clear(this.hint,
                this.suggests("crash") && make("span", {
                    text: `Click a node to crash ${hasCrashed ? "or restart " : ""}it.` }),
                this.suggests("pause") && link("pause-node", "Pause a node",
                    () => this.enqueue(() => this.beginPause())),
                isSplit ? link("heal", "Heal the network", () => this.act({ action: "heal" }))
                    : this.about.actors > 1 && this.suggests("partition") &&
                    link("split", "Split the network", () => this.enqueue(() => this.beginSplit())),
                replaces && make("span", { text: "This action replaced your later ones." }),
                undone.length && link("undo", "Undo", () => this.undo()));
        }
        if (focused) this.root.focus({ preventScroll: true });
    }

    // Marks the time from the latest crash of a leader until all followed the next one.
    drawOutage(outage) {
        this.outage.hidden = !outage;
        if (!outage) return;
        const [from, to] = [outage.from, outage.to].map((t) => this.shareAt(t));
        this.outage.style.left = `${100 * from}%`;
        this.outage.style.width = `${100 * (to - from)}%`;
        this.outage.firstChild.textContent = `${Math.round(outage.to - outage.from)} ms`;
    }

    // The place of a time on the timeline, from 0 to 1. The timeline is to scale, so the playhead
    // slows down where the animation does.
    shareAt(t) {
        return (t - this.animation.from) / this.axis;
    }

    // The timeline has a lane for each member, and for a service, whose timeout ends a lease.
    buildLanes() {
        const { about } = this, services = about.labels.map((_, i) => i + 1).slice(about.members);
        this.lanes = [...services.filter((n) => about.kinds[n - 1] !== "resource"),
            ...about.topology.order];
        const names = this.lanes.map((n) => about.laneName(n, 9));
        clear(this.names, ...names.map((text) => make("div", {}, make("span", { text }))));
        this.line.style.setProperty("--el-lanes", names.length);
        this.line.style.setProperty("--el-names",
            `${Math.ceil(Math.max(...names.map((name) => widthOf(name, 11))))}px`);
    }

    drawLanes(width, height) {
        const { animation, axis, lanes } = this, key = String([axis, width, height]);
        if (this.drawnAxis === key) return;
        this.drawnAxis = key;
        const high = height / lanes.length, hasWords = high >= MIN_NAMED_LANE;
        const x = (t) => width * this.shareAt(t), y = (n, part) => high * (lanes.indexOf(n) + part);
        for (const name of this.names.querySelectorAll("span")) name.hidden = !hasWords;
        this.periods = lanes.flatMap((n) => animation.roles[n].flatMap((period, i, all) => {
            const { at, role } = period, [left, right] = [at, all[i + 1]?.at ?? animation.to]
                .map((t) => this.shareAt(t));
            if (!STATUS[role] || right <= left || animation.nodeAt(n, at).role !== role) return [];
            const bar = make("div", { class: "el-stint", "data-role": role }, make("span", {}));
            Object.assign(bar.style, { left: `${100 * left}%`, width: `${100 * (right - left)}%`,
                top: `${y(n, 0.12)}px`, height: `${0.88 * high}px` });
            return { bar, left, right, word: hasWords ? this.about.roleName(STATUS[role]) : "" };
        }));
        const timeouts = lanes.map((n) => put(
            drawTimeouts(animation.timeoutsOf(n), x, y(n, 1), 0.88 * high, animation.steps),
            { "data-lane": n }, []));
        // A crash that is too short for a bar gets a cross.
        const restarts = animation.restarts()
            .filter(({ node, from, at }) => lanes.includes(node) && x(at) - x(from) < 3)
            .map(({ node, at }) => draw("path", { class: "el-cross", d: crossPath(0.25 * high),
                transform: `translate(${x(at)} ${y(node, 0.56)})` }));
        clear(this.tenures, ...this.periods.map(({ bar }) => bar),
            draw("svg", { width, height, "aria-hidden": true }, ...timeouts, ...restarts));
        const { from } = animation;
        clear(this.ticks, ...animation.steps.ticks(from, from + axis, width).map(([t, text]) => {
            const tick = make("span", { text });
            tick.style.left = `${x(t)}px`;
            return tick;
        }));
    }
}
