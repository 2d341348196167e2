// The page's address, which describes what is on screen, so that a link or a reload restores it.
//
// It has the form #3@480&run=raft&actions=[...], where every part is optional: chapter 3, paused at
// 480 ms. With &play, it plays on from there. Anybody can write an address, so its size and the
// work that it can cause are limited, and its actions go through the same request as clicks.

import { clip, pendingIn } from "./elements.js";

const ADDRESS_LIMITS = { characters: 30_000, actions: 100, events: 20_000, bookmarks: 500,
    pending: 2000, work: 3e6 };
const STRIDE = 1000; // events

// Leaves readable those signs that are safe in a link and that do not separate its parts.
export const encoded = (text) =>
    encodeURIComponent(text).replaceAll("%2C", ",").replaceAll("%3A", ":");

export class Address {
    constructor(hash) {
        this.problems = []; // sentences about the parts that could not be used
        if (hash.length > ADDRESS_LIMITS.characters) {
            this.refuse(`it has ${hash.length} characters, and ${ADDRESS_LIMITS.characters} are ` +
                "allowed");
            hash = "";
        }
        this.parts = new URLSearchParams(hash.slice(1));
        const [, chapter = 1, moment] = /^#(\d+)(?:@([\d.]+))?(?:&|$)/.exec(hash) ?? [];
        this.chapter = Number(chapter) - 1;
        if (moment) this.parts.set("at", moment);
    }

    get(name) {
        return this.parts.get(name);
    }

    refuse(why) {
        this.problems.push(`A part of the link was not used: ${why.slice(0, 300)}.`);
    }

    // Returns `parse(text)` for a part. If the part is missing, or if `parse` returns undefined, it
    // returns `otherwise`.
    read(name, allowed, parse, otherwise) {
        const text = this.get(name), value = text === null ? otherwise : parse(text);
        if (text === null || value !== undefined) return value;
        this.refuse(`${name}=${text.slice(0, 40)} must be ${allowed}`);
        return otherwise;
    }

    number(name, low, high, otherwise, { whole = false } = {}) {
        const allowed = `a ${whole ? "whole " : ""}number from ${low} to ${high}`;
        return this.read(name, allowed, (text) => numberIn(text, low, high, whole), otherwise);
    }

    // Returns a part that is a JSON list of at most `most` items, which must all pass `isItem`.
    list(name, most, items, isItem) {
        return this.read(name, `a list of at most ${most} ${items}`, (text) => {
            // The engine reads nested values by recursion.
            let depth = 0;
            const signs = [...text.replace(/"(?:[^"\\]|\\.)*"/g, "")];
            if (signs.some((c) => (depth += "[{".includes(c) - "]}".includes(c)) > 12)) {
                return undefined;
            }
            try {
                const list = JSON.parse(text);
                return list.length <= most && list.every(isItem) ? list : undefined;
            } catch {
                return undefined;
            }
        }, null);
    }

    // Applies the actions, and opens the chapter and the moment that the address names.
    async restore(frame, view = "simple", otherwise = undefined) {
        const chapter = clip(this.chapter, 0, frame.chapters.length - 1);
        const { source } = frame.chapters[chapter], replay = new Replay(source);
        const { last, about } = await replay.start(), most = lastEventOf(source);
        const within = `within the first ${most} events`;
        const isEvent = (event) => Number.isInteger(event) && event >= 0 && event <= most;
        const actions = this.list("actions", ADDRESS_LIMITS.actions, `actions ${within}`,
            ([event, at_ms]) => isEvent(event) && Number.isFinite(at_ms)) ?? [];
        const marks = this.list("bookmarks", ADDRESS_LIMITS.bookmarks, `[event, label] ${within}`,
            ([event, label]) => isEvent(event) && typeof label === "string");
        const [event, near] = ["event", "near"]
            .map((name) => this.number(name, 0, most, undefined, { whole: true }));
        let at = this.number("at", 0, 1e9, undefined);
        if (at !== undefined) view = "simple";
        try {
            const acted = await this.redo(replay, actions);
            if (marks) await replay.mark(marks);
            if ((event ?? near) !== undefined) await replay.seek(event ?? near);
            const { snapshot, bookmarks, last: reached } = replay.state;
            // The simple view would have to load all events up to a story's moment.
            const far = bookmarks.length && reached > last + 2 * STRIDE;
            if (event !== undefined || far || source.isCrowded(snapshot)) view = "full";
            otherwise = acted ?? otherwise;
        } catch (error) {
            this.refuse(`its actions and its moment, because ${error.message}`);
            source.restart();
            at = undefined;
        }
        await frame.open(view, chapter, at ?? otherwise);
        if (!about.by_hand && Math.abs(frame.view.ms - at) > 1) {
            this.refuse(`at=${at}, because the page has not run that far`);
        }
        if (this.parts.has("play") && view === "simple") frame.view.play(!frame.view.quiet);
        if (this.problems.length) frame.notice(this.problems.join(" "));
    }

    // Returns the time of the last action, if there is one.
    async redo(replay, actions) {
        let time;
        for (const [i, [event, at_ms, action]] of actions.entries()) {
            const forks = action === "fork";
            if (forks) await replay.seek(event);
            else await replay.approach(event);
            const { error } = await replay.ask(forks ? { do: "fork" }
                : { do: "act", event, at_ms, actions: [action], unseen: i > 0 });
            if (error) {
                this.refuse(`the actions from number ${i + 1} on, because of "${error}"`);
                break;
            }
            time = replay.state.snapshot.now;
        }
        return time;
    }
}

// Sends the requests of an address to a source, and throws if they cause too much work.
class Replay {
    constructor(source) {
        Object.assign(this, { source, work: 0 });
    }

    async start() {
        this.state = await this.source.ask({ do: "hello" });
        if (!this.state.about) throw new Error(this.state.error);
        this.byHand = this.state.about.by_hand;
        this.crowd = pendingIn(this.state.snapshot) + ADDRESS_LIMITS.pending;
        return this.state;
    }

    async ask(request) {
        const reply = await this.source.ask({ ...request, version: this.state.version });
        if (!reply.snapshot) return reply;
        this.state = reply;
        // The cost of a reply, in about microseconds. A clock would punish slow devices.
        const pending = pendingIn(reply.snapshot);
        this.work += 2000 + 50 * pending + (reply.timeline ? reply.last : 0);
        if (pending > this.crowd || this.work > ADDRESS_LIMITS.work) {
            throw new Error("they would keep the page busy for too long");
        }
        return reply;
    }

    // Extends the run until one request can reach an event. It goes in strides, because an action
    // can make the messages in flight multiply.
    async approach(event) {
        if (this.byHand && event > this.state.last) {
            // Only "deliver_all" runs events that are not actions there.
            await this.ask({ do: "seek", event: this.state.last });
            await this.ask({ do: "deliver_all" });
        }
        for (let to = this.state.last + STRIDE; to < event; to += STRIDE) {
            await this.ask({ do: "seek", event: to, at_ms: 0 });
        }
    }

    async seek(event) {
        await this.approach(event);
        await this.ask({ do: "seek", event, at_ms: 0 });
        if (this.state.snapshot.event !== event) throw new Error(`the run has no event ${event}`);
    }

    // Replaces the bookmarks of the run.
    async mark(marks) {
        for (let i = this.state.bookmarks.length; i-- > 0;) {
            await this.ask({ do: "bookmark", remove: i });
        }
        for (const [event, label] of marks) {
            await this.seek(event);
            await this.ask({ do: "bookmark", label });
        }
    }
}

// The last event that an address may name.
const lastEventOf = (source) => source.givenEvents + (source.readOnly ? 0 : ADDRESS_LIMITS.events);

export function numberIn(text, low, high, whole) {
    const fits = (whole ? /^\d+$/ : /^\d+(\.\d+)?$/).test(text) && text >= low && text <= high;
    return fits ? Number(text) : undefined;
}

// Returns the address of what a frame shows. `settings` are the parts that say which run it is.
// Returns null if no address can describe it, and undefined while the view is loading.
function addressOf(frame, settings) {
    const { view, chapters, chapter } = frame, { source } = chapters[chapter];
    const parts = { ...settings }, actions = source.ownActions;
    const acted = actions.at(-1)?.[0] ?? 0;
    if (view?.closed) return undefined;
    if (view?.state) parts.event = view.state.snapshot.event;
    else if (view?.ready && !view.acting) {
        parts.at = Math.ceil(view.ms * 1000) / 1000;
        // In a long run, the event spares the page from loading all events before it.
        const { event } = view.animation.stateAt(view.t);
        const long = view.story ? event > source.givenEvents + 2 * STRIDE
            : Math.max(event, acted) > STRIDE / 2;
        if (long && !source.readOnly) parts.near = event;
    } else return undefined;
    if (source.ownBookmarks) parts.bookmarks = JSON.stringify(source.ownBookmarks);
    if (actions.length) parts.actions = JSON.stringify(actions);
    const first = chapters.length > 1 ? [chapter + 1] : [];
    const text = `#${[...first, ...Object.entries(parts)
        .map(([name, value]) => `${name}=${encoded(value)}`)].join("&")}`;
    const fits = text.length <= ADDRESS_LIMITS.characters && !source.fromFile &&
        actions.length <= ADDRESS_LIMITS.actions &&
        Math.max(acted, parts.event ?? parts.near ?? 0) <= lastEventOf(source);
    return fits ? text : null;
}

// Keeps the address of a page up to date, and returns the function that does it.
export function keepAddress(frame, settings) {
    let described = true, own = location.hash;
    const update = () => {
        if (location.hash !== own) return undefined; // the page is about to load another address
        const address = addressOf(frame, settings());
        if (address && address !== location.hash && top === self) {
            history.replaceState(null, "", address);
            own = location.hash;
        } else if (address === null && described) {
            frame.notice("A link cannot describe this run. To keep it, save it under More.");
        }
        if (address !== undefined) described = address !== null;
        return address;
    };
    setInterval(update, 400); // Safari allows 100 changes in 30 seconds
    update();
    return update;
}
