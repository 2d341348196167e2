// What all pictures with a lane for each node share. Their time runs evenly from left to right.

import { clip, draw } from "./elements.js";
import { drawLoss } from "./marks.js";

// Returns [time, text] for round times between `from` and `to`, which are `width` pixels apart.
export function ticksOf(from, to, width) {
    const perPixel = (to - from) / Math.max(width, 64), least = 64 * perPixel, ticks = [];
    const step = [1, 2, 5, 10].map((k) => k * 10 ** Math.floor(Math.log10(least)))
        .find((ms) => ms >= least);
    const [unit, size] = step < 1000 ? ["ms", 1] : ["s", 1000];
    for (let k = Math.ceil(from / step); k * step < to - 22 * perPixel; k++) {
        ticks.push([k * step, `${Number(((k * step) / size).toPrecision(10))} ${unit}`]);
    }
    return ticks;
}

// Draws a node's timeouts, as `RunAnimation.timeoutsOf` returns them. The height is the time that
// is left, so it falls, and jumps up when the timeout is reset. A dot marks where it runs out.
export function drawTimeouts(timeouts, x, bottom, height, steps) {
    const ms = (t) => steps?.msAt(t) ?? t, place = (t) => x(t).toFixed(2);
    const slopes = timeouts.map(({ from, to, due, total }) => {
        const y = (t) => (bottom - height * clip((ms(due) - ms(t)) / total, 0, 1)).toFixed(2);
        // The slope is level during steps by hand.
        const corners = (steps?.all ?? []).flatMap(({ moment }) => [moment - steps.room, moment])
            .filter((t) => t > from && t < to);
        const slope = [...corners, to].map((t) => `L${place(t)} ${y(t)}`).join("");
        return `M${place(from)} ${bottom}V${y(from)}${slope}V${bottom}z`;
    });
    return draw("g", { class: "el-timeouts" }, draw("path", { d: slopes.join("") }),
        ...timeouts.filter(({ to, due }) => to === due).map(({ due }) =>
            draw("circle", { cx: x(due), cy: bottom - 1, r: Math.min(height / 4, 3) })));
}

// A timeout that is reset twice and then runs out, around (0, 0), for a key.
export const sampleTimeouts = () => drawTimeouts([[-30, -18], [-18, -6], [-6, 28]]
    .map(([from, to]) => ({ from, to, due: from + 34, total: 34 })), (t) => t, 10, 20);

// Returns where a cut link stops a message, in lanes from the first. That is half a lane before the
// first lane on its way that `isCutOff` from its sender.
export function laneOfWall(from, to, isCutOff) {
    const way = Math.sign(to - from);
    let lane = from + way;
    while (lane !== to && !isCutOff(lane)) lane += way;
    return lane - way / 2;
}

// Draws the cross of a lost message, on a piece of wall if a cut link has stopped it.
export const drawLossInLanes = (at, isCut) => draw("g", {},
    isCut ? draw("path", { class: "el-wall-piece", d: `M${at.x - 9} ${at.y}h18` }) : null,
    drawLoss(at, 3.5));
