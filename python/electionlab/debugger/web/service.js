// Shows the data of a coordination service: znodes and sessions, keys and leases, or a record.

const MAX_HELD = 120;
const contentOf = ({ name, owner, notes }) => JSON.stringify([name, owner, notes]);

// Returns a service's data as tables with rows {key, name, depth, owner, notes, left, share}, where
// `owner` is a node's label. It goes by the field names, so a user's own service with the same
// fields is shown too.
function holdings(node, now) {
    const disk = node.disk || {}, memory = node.memory || {};
    const parts = [];
    if (disk.service?.znodes) parts.push(...znodesAndSessions(disk.service, memory.connection_table));
    if (disk.store?.keys) parts.push(...keysAndLeases(disk.store, memory.service, now));
    if (disk.record?.holder !== undefined && disk.exists !== undefined) parts.push(leaseRecord(disk,
        now));
    if (disk.token !== undefined && disk.holder !== undefined) parts.push(grantedLease(disk, memory,
        now));
    return parts.map((part) => ({ ...part, rows: part.rows.slice(0, MAX_HELD) }));
}

function znodesAndSessions({ znodes, sessions }, connection_table) {
    const clients = new Map(sessions.map(({ id, client }) => [id, client]));
    const watchers = new Map(), links = new Map();
    for (const link of connection_table?.connections || []) {
        links.set(link.session, link);
        for (const { path } of link.watches || []) {
            watchers.set(path,
                [...(watchers.get(path) || []),
                clients.get(link.session) ?? `session ${link.session}`]);
        }
    }
    const most = Math.max(...[...links.values()].map((link) => link.ticks_left), 1);
    return [{ title: "znodes", rows: znodes.map(({ path, data, owner, version }) => ({
        key: `znode ${path}`, depth: path === "/" ? 0 : path.split("/").length - 1,
        name: path === "/" ? "/" : `/${path.split("/").pop()}`, owner: clients.get(owner),
        notes: [data !== "" && data !== null ? `= ${words(data)}` : "",
        version ? `version ${version}` : "",
            owner ? `ephemeral, session ${owner}` : "",
            watchers.has(path) ? `watched by ${watchers.get(path).sort().join(", ")}`
            : ""].filter(Boolean),
    })) }, { title: "sessions", rows: sessions.map(({ id, client }) => {
        const ticks = links.get(id)?.ticks_left;
        return { key: `session ${id}`, name: `session ${id}`, owner: client, notes: [],
            ...(ticks === undefined ? { notes: ["no connection"] }
                : { left: `${ticks} tick${ticks === 1 ? "" : "s"} left`, share: ticks / most }) };
    }) }];
}

function keysAndLeases({ keys, leases }, service, now) {
    const due = new Map((service?.expiries || []).map(({ id, at }) => [id, at]));
    const watchers = new Map();
    for (const { key, client } of service?.watches || []) {
        watchers.set(key, new Set([...(watchers.get(key) || []), client]));
    }
    const first = Math.min(...keys.map((kv) => kv.create_revision));
    return [{ title: "keys", rows: keys.map(({ key, value, lease, create_revision: made }) => ({
        key: `key ${key}`, name: key,
            notes: [`= ${words(value)}`,
            `revision ${made}${made === first ? ", the oldest, so it leads" : ""}`,
            lease ? `lease ${lease}` : "",
            watchers.has(key) ? `watched by ${[...watchers.get(key)].sort().join(", ")}`
            : ""].filter(Boolean),
    })) }, { title: "leases",
    rows: leases.map(({ id, ttl }) => ({ key: `lease ${id}`, name: `lease ${id}`,
    notes: [`of ${brief(ttl)}`],
        ...(due.has(id) ? { left: `${brief(Math.max(due.get(id) - now, 0))} left`,
        share: (due.get(id) - now) / ttl } : {}) })) }];
}

function leaseRecord({ exists, record, resource_version: version }, now) {
    const lasts = 1000 * record.lease_duration_seconds, left = record.renew_time + lasts - now;
    return { title: "Lease object",
        rows: exists ? [{ key: "Lease object",
        name: record.holder === null ? "held by nobody" : "held by", owner: record.holder,
        notes: [`resource version ${version}`, `transitions ${record.leader_transitions}`,
            `renewed at ${brief(record.renew_time)}`],
        left: left > 0 ? `${brief(left)} left of ${brief(lasts)}` : `expired ${brief(-left)} ago`,
        share: left / lasts }] : [] };
}

function grantedLease({ token, holder }, { until }, now) {
    const left = (until ?? now) - now, held = holder !== null && left > 0;
    return { title: "lease",
        rows: [{ key: "lease", name: held ? "held by" : "free", owner: held ? holder : null,
        notes: [`token ${token}`, ...(held || holder === null ? [] : [`last held by ${holder}`])],
        ...(held ? { left: `${brief(left)} left`, share: left / 150 } : {}) }] };
}

class Service extends Pane {
    constructor(page) {
        super(page);
        this.held = make("div", { class: "el-service", tabindex: 0, hidden: true, role: "group",
            "aria-label": "what the service holds" });
    }

    render() {
        const { snapshot, before } = this.state, cards = [];
        for (let n = this.about.members + 1; n <= this.about.actors; n++) {
            const node = snapshot.nodes[n], parts = node.role === "down" ? []
                : holdings(node, snapshot.now);
            const old = new Map((before ? holdings(before.nodes[n], before.now) : []).flatMap(
                ({ rows }) => rows.map((row) => [row.key, contentOf(row)])));
            cards.push(make("h3",
                { text: `${this.page.nodeName(n)}${node.role === "down" ? ": down" : ""}` }),
                ...parts.map(({ title, rows }) => make("div",
                { class: "el-held", "data-held": title },
                    make("div", { class: "el-held-title", text: rows.length ? title
                    : `no ${title}` }),
                    ...rows.map((row) => this.heldRow(row,
                    before && old.get(row.key) !== contentOf(row))))));
            const now = new Set(parts.flatMap(({ rows }) => rows.map((row) => row.key)));
            const gone = [...old.keys()].filter((key) => !now.has(key));
            if (gone.length && parts.length) {
                cards.push(make("div",
                    { class: "el-changed", text: `removed: ${gone.join(", ")}` }));
            }
        }
        this.held.hidden = !cards.length;
        clear(this.held, ...cards);
    }

    heldRow({ name, depth, notes, owner, left, share }, changed) {
        const n = this.about.id(owner), item = make("div", { class: "el-held-row" },
            make("span", { class: "el-held-name", text: name }),
            n ? make("button", { type: "button", class: "el-owner", text: `node ${owner}`,
                title: `state of node ${owner}`,
                onclick: () => this.page.inspector.select(n) }) : null,
            ...notes.map((text) => make("span", { class: "el-held-note", text })));
        if (left !== undefined) {
            const bar = make("span", { class: "el-bar-left", "aria-hidden": true },
                make("span", {}));
            bar.firstChild.style.width = `${(100 * clip(share, 0, 1)).toFixed(1)}%`;
            item.append(bar, make("span", { class: "el-held-note", text: left }));
        }
        item.style.paddingLeft = `${0.4 + 1.1 * (depth || 0)}em`;
        item.classList.toggle("el-changed", Boolean(changed));
        return item;
    }
}
