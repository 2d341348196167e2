// The helpers that build elements and format numbers. All text from a run goes through textContent
// or through attributes that cannot run anything.

export const SVG_NS = "http://www.w3.org/2000/svg";
export const FAR_MS = 1e7; // an event that is further away only happens if the user triggers it

export function put(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes || {})) {
        if (value === null || value === undefined || value === false) continue;
        if (name === "text") element.textContent = value;
        else if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
        else element.setAttribute(name, value === true ? "" : String(value));
    }
    for (const child of children) if (child !== null && child !== undefined) element.append(child);
    return element;
}
export const make = (tag, attributes, ...children) => put(document.createElement(tag), attributes,
    children);
export const draw = (tag, attributes, ...children) =>
    put(document.createElementNS(SVG_NS, tag), attributes, children);

export function clear(element, ...children) {
    element.replaceChildren(...children.filter((child) => child));
}

export const ms = (value) =>
    (value === null || value === undefined ? "?" : `${value.toFixed(3)} ms`);
// Milliseconds below one second, and seconds above.
export const brief = (value) => (value < 999.95 ? `${value.toFixed(1)} ms`
    : `${(value / 1000).toFixed(2)} s`);
export const clip = (value, low, high) => Math.min(Math.max(value, low), high);

export function words(value) {
    if (value === null || value === undefined) return "–";
    if (Array.isArray(value)) return value.length ? `[${value.map(words).join(", ")}]` : "[]";
    if (typeof value === "object") {
        return Object.entries(value).map(([k, v]) => `${k} ${words(v)}`).join(", ") || "{}";
    }
    return String(value);
}

// Position of the first item for which `after` holds, in a sorted list.
export function bisect(size, after) {
    let low = 0, high = size;
    while (low < high) {
        const middle = (low + high) >> 1;
        if (after(middle)) high = middle;
        else low = middle + 1;
    }
    return low;
}

// Applies a diff, in the format of `difference` in snapshot.cpp, and returns the new tree.
export function patched(before, change) {
    const after = { ...before, ...(change["="] || {}) };
    for (const key of change["-"] || []) delete after[key];
    for (const [key, inner] of Object.entries(change["~"] || {})) {
        after[key] = patched(before[key], inner);
    }
    return after;
}

export function download(name, text, type) {
    const address = URL.createObjectURL(new Blob([text], { type }));
    const link = make("a", { href: address, download: name });
    document.body.append(link);
    link.click();
    link.remove();
    setTimeout(() => URL.revokeObjectURL(address), 1000);
}

// The number of messages, timers and other events that are pending in a state.
export const pendingIn = (state) => Object.keys(state.pending).length;

// Stands in for a run until the engine has started.
export const loading = () => make("p", { class: "el-loading", text: LOADING });

// Whether a key is meant for the browser or for the notebook around the view.
export const isShortcut = (e) =>
    e.ctrlKey || e.metaKey || e.altKey || (e.shiftKey && e.key === "Enter");
// Whether a key presses the shape that has the focus, as it would press a button.
export const presses = (e) => ["Enter", " "].includes(e.key) && !isShortcut(e);
