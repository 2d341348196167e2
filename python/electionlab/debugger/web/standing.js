// The standing line of both views. It shows the engine's diagnosis of the state on screen. A trace
// that the engine cannot replay has no diagnosis, so its line says only who leads.

import { clear, make } from "./elements.js";
import { capital, count, unbroken } from "./sentences.js";

const asSentences = (...clauses) => clauses.filter(Boolean).map((x) => `${capital(x)}.`).join(" ");

// These causes mostly last only until a message arrives. To a beginner they sound like a refusal,
// so the simple view leaves them out.
const BRIEF_CAUSES = ["not_followed", "holder_not_leading"];

// Returns [the CSS class, the verdict, ...the details].
function verdictOn({ nodes, diagnosis = {} }, about, isSimple) {
    const { success, state, summary, cause, reason } = diagnosis;
    const why = cause && !(isSimple && BRIEF_CAUSES.includes(cause)) && reason;
    if (success === "value") {
        return [{ decided: "el-led", disputed: "el-harm" }[state] ?? "el-vacant", summary, why];
    }
    const leaders = Object.keys(nodes).filter((n) => nodes[n].role === "leader");
    if (leaders.length > 1) {
        // Without a quorum, as in Bully, both leaders really act.
        const so = cause === "leader_cut_off" && about.quorum ? ", so it can commit nothing" : "";
        return ["el-harm", `${count(leaders.length)} leaders`, summary, why && why + so];
    }
    return leaders.length ? ["el-led", `node ${about.name(leaders[0])} leads`, why]
        : ["el-vacant", "nobody leads", why];
}

function standingOf(state, about, isSimple) {
    const line = verdictOn(state, about, isSimple);
    const stale = state.nodes[about.kinds.indexOf("resource") + 1]?.disk.resource?.stale;
    if (!stale) return line;
    return ["el-harm", `${stale > 1 ? `${stale} stale writes were` : "a stale write was"} accepted`,
        ...line.slice(1, 3)];
}

export function showStanding(element, state, about, { isSimple = false } = {}) {
    const [look, first, ...details] = standingOf(state, about, isSimple);
    const [verdict, why] = [[first], details]
        .map((clauses) => unbroken(about.byName(asSentences(...clauses))));
    if (element.textContent === `${verdict} ${why}`) return;
    element.className = `el-standing ${look}`;
    clear(element, make("b", { text: verdict }), ` ${why}`);
}
