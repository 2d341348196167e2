// The debugger's page is one module. Python joins these files in the order in which `page.py` names
// them, so a file uses what the files before it define. There is no bundler and nothing to install.
//
// This file has the helpers that build elements and format numbers. All text from a run goes
// through textContent or through attributes that cannot run anything.

const SVG_NS = "http://www.w3.org/2000/svg";
const FAR_MS = 1e7; // an event that is further away only happens if the user triggers it

function put(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes || {})) {
        if (value === null || value === undefined || value === false) continue;
        if (name === "text") element.textContent = value;
        else if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
        else element.setAttribute(name, value === true ? "" : String(value));
    }
    for (const child of children) if (child !== null && child !== undefined) element.append(child);
    return element;
}
const make = (tag, attributes, ...children) => put(document.createElement(tag), attributes,
    children);
const draw = (tag, attributes, ...children) =>
    put(document.createElementNS(SVG_NS, tag), attributes, children);

function clear(element, ...children) {
    element.replaceChildren(...children.filter((child) => child));
}

const ms = (value) => (value === null || value === undefined ? "?" : `${value.toFixed(3)} ms`);
// Milliseconds below one second, and seconds above.
const brief = (value) => (value < 999.95 ? `${value.toFixed(1)} ms`
    : `${(value / 1000).toFixed(2)} s`);
const clip = (value, low, high) => Math.min(Math.max(value, low), high);

function words(value) {
    if (value === null || value === undefined) return "–";
    if (Array.isArray(value)) return value.length ? `[${value.map(words).join(", ")}]` : "[]";
    if (typeof value === "object") {
        return Object.entries(value).map(([k, v]) => `${k} ${words(v)}`).join(", ") || "{}";
    }
    return String(value);
}

// Position of the first item for which `after` holds, in a sorted list.
function bisect(size, after) {
    let low = 0, high = size;
    while (low < high) {
        const middle = (low + high) >> 1;
        if (after(middle)) high = middle;
        else low = middle + 1;
    }
    return low;
}

// Applies a diff, in the format of `difference` in snapshot.cpp, and returns the new tree.
function patched(before, change) {
    const after = { ...before, ...(change["="] || {}) };
    for (const key of change["-"] || []) delete after[key];
    for (const [key, inner] of Object.entries(change["~"] || {})) {
        after[key] = patched(before[key], inner);
    }
    return after;
}

function download(name, text, type) {
    const address = URL.createObjectURL(new Blob([text], { type }));
    const link = make("a", { href: address, download: name });
    document.body.append(link);
    link.click();
    link.remove();
    setTimeout(() => URL.revokeObjectURL(address), 1000);
}

// Returns the coordinates of the nodes around (0, 0). Unless `positions` is given, the members lie
// on a ring and the services in its middle.
function placesOf({ members, actors, positions }, radius) {
    const places = [null];
    if (positions) {
        const all = Object.values(positions);
        const xs = all.map((p) => p[0]), ys = all.map((p) => p[1]);
        const middle = [(Math.min(...xs) + Math.max(...xs)) / 2,
            (Math.min(...ys) + Math.max(...ys)) / 2];
        const half = Math.max(Math.max(...xs) - middle[0], Math.max(...ys) - middle[1], 1e-9);
        for (let n = 1; n <= actors; n++) {
            const p = positions[n] || middle;
            places.push({ x: (radius * (p[0] - middle[0])) / half,
                y: (-radius * (p[1] - middle[1])) / half });
        }
        return places;
    }
    // Four nodes are placed in an upright square, so that no two of them hide a third.
    const turn = members === 4 ? 0.5 : 0;
    for (let n = 0; n < members; n++) {
        const angle = (2 * Math.PI * (n + turn)) / members;
        places.push({ x: radius * Math.sin(angle), y: -radius * Math.cos(angle) });
    }
    const services = actors - members;
    for (let n = 0; n < services; n++) {
        const angle = (2 * Math.PI * (n + 1)) / services, away = services === 1 ? 0 : 0.32 * radius;
        places.push({ x: away * Math.sin(angle), y: -away * Math.cos(angle) });
    }
    return places;
}

// The category of a message decides its symbol. The categories are a heartbeat and its answer
// ("beat", "ack"), a request ("ask"), "yes", "no", new log "entries", and a leader's announcement
// ("lead").
const CATEGORIES = {
    yes: ["Promise", "Accepted", "AcceptReply", "PrepareOk", "AckEpoch", "DoViewChange", "Reply",
        "WriteReply", "AckProposal",
        "LeaseGrantReply", "RangeReply", "GetReply", "Connected", "Ready"],
    no: ["Ok", "Nack", "Halt", "Missing", "Expired", "ConnectionClosed", "Closed", "Accusation"],
    lead: ["Coordinator", "Elected", "NewCoordinator", "NewLeader", "LeaderInfo", "UpToDate",
    "StartView", "Chosen"],
    entries: ["InstallSnapshot"],
    beat: ["Heartbeat", "RoundHeartbeat", "Ping", "Alive", "Commit", "LeaseKeepAlive"],
    ack: ["HeartbeatReply", "RoundHeartbeatReply", "Pong", "Ack", "LeaseKeepAliveReply"],
};
const CATEGORY_OF_KIND = new Map(Object.entries(CATEGORIES)
    .flatMap(([says, names]) => names.map((name) => [name, says])));

// True if a message says yes, false if it says no, and undefined if it says neither.
const answerIn = (fields) => ["granted", "accepted", "yes", "ok", "written", "succeeded"]
    .map((name) => fields?.[name]).find((value) => typeof value === "boolean");

function categoryOf({ message_kind: kind, fields, node }) {
    if (kind === "AppendEntries" && fields?.entries) return fields.entries[0] ? "entries" : "beat";
    if (kind === "AppendReply" && fields?.index >= 0) return fields.success ? "ack" : "no";
    const answer = answerIn(fields);
    if (answer !== undefined) return answer ? "yes" : "no";
    if (kind === "Answer" && fields?.holder !== undefined) return fields.holder === node ? "yes"
        : "no";
    return CATEGORY_OF_KIND.get(kind) || "ask";
}

const family = (about) => about.protocol.replace(/_with_workload$/, "");
