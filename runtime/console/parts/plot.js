// SPDX-License-Identifier: Apache-2.0
//
// Lines in SVG. They are drawn in a square of 100 that is stretched, and labels are placed in
// percent, so that nothing has to be measured. A null is a gap.
import { rate, time as timeText, zone, zoneOffset } from "./format.js";
import { h } from "./html.js";

const MINUTES = [1 / 60, 1 / 12, 1 / 4, 1 / 2, 1, 2, 5, 15, 30, 60, 180, 360, 720], DAY = 864e5;
const known = (values) => values.filter((v) => v != null && isFinite(v)).map(Number);
const scale = (low, high) => (v) =>
    (high > low ? +((v - low) / (high - low) * 100).toFixed(2) : 50);

function round(least) {
    const power = 10 ** Math.floor(Math.log10(least));
    return power * [1, 2, 5, 10].find((n) => n * power >= least);
}

// Round values from at most `low` to at least `high`.
export function ticks(low, high, step = round((high - low) / 4 || 1)) {
    const first = Math.floor(low / step), length = Math.max(Math.ceil(high / step) - first, 1) + 1;
    return Array.from({ length }, (_, i) => +((first + i) * step).toPrecision(15));
}

export function timeTicks(low, high) {
    const least = (high - low) / (high - low > 2 * DAY ? 3 : 4), offset = zoneOffset(low);
    const step = MINUTES.find((n) => n * 6e4 >= least) * 6e4 || round(Math.ceil(least / DAY)) * DAY;
    const part = step >= DAY ? [0, 10] : [11, step < 6e4 ? 19 : 16];
    return ticks(low + offset, high + offset, step)
        .map((t) => [t - offset, timeText(t - offset).slice(...part)]);
}

export const path = (values, x, y) => values.map((v, i) => (v == null || !isFinite(v) ? ""
    : known([values[i - 1]]).length ? `L${x(i)} ${y(v)}` : `M${x(i)} ${y(v)}h0`)).join("");

// Moves the heights of names apart until each has `gap`, within 0 to 100.
export function spread(heights, gap) {
    const result = [], order = [...heights.keys()].sort((a, b) => heights[a] - heights[b]);
    let least = 0;
    for (const [rank, i] of order.entries()) {
        result[i] = Math.min(Math.max(heights[i], least), 100 - gap * (order.length - 1 - rank));
        least = result[i] + gap;
    }
    return result;
}

const SQUARE = { viewBox: "0 0 100 100", preserveAspectRatio: "none" };

export function spark(values, label) {
    const high = Math.max(0, ...known(values));
    const d = path(values, scale(0, values.length - 1),
        (v) => Math.round(100 - v / (high || 1) * 100));
    return h("svg.spark", { ...SQUARE, class: !high && "flat", role: "img",
        "aria-label": `${label}: at most ${rate(high)}` }, h("path", { d }));
}

// The plot under the pointer, and where in it that is, in percent.
let pointed = {};

// With `bars`, which has a text for each x from 1 on, the values are bars instead of lines.
export function plot({ label, x, lines, bars, time = true, format = rate, height = 120 }) {
    const all = known(lines.flatMap((line) => line.y));
    const figure = (remark, body) => h("figure.plot.card.pad",
        h("figcaption.row", h("b.grow", label), h("span.dim.small", remark)), body);
    if (!all.length) return figure("No figures yet");
    const margin = bars ? 0.5 : 0, first = Math.min(...x) - margin, last = Math.max(...x) + margin;
    const across = scale(first, last), texts = (bars || []).map((text) => text.slice(0, 12));
    // The plot has half of the window or more, and a letter takes about 7 pixels.
    const letters = Math.max(...texts.map((text) => text.length + 1));
    const every = Math.ceil(x.length * letters * 14 / innerWidth);
    const levels = ticks(Math.min(0, ...all), Math.max(0, ...all));
    const down = (v) => scale(-levels.at(-1), -levels[0])(-v);
    const marks = bars ? x.map((v, i) => [v, texts[i]]).filter((_, i) => !(i % every))
        : time ? timeTicks(first, last) : ticks(first, last).map((v) => [v, v]);
    const away = pointed.label === label ? x.map((v) => Math.abs(across(v) - pointed.at)) : [];
    const at = away.indexOf(Math.min(...away)), ends = lines.map(({ y }) => known(y).at(-1));
    const names = spread(ends.map((v) => down(v ?? 0)), Math.min(2800 / height, 100 / ends.length));
    const onpointermove = ({ clientX, currentTarget }) => {
        const { left, right } = currentTarget.getBoundingClientRect();
        pointed = { label, at: scale(left, right)(clientX) };
    };
    function drawn({ y }, i) {
        const edge = (j, k) => across(x[j] - 0.4 + 0.8 * k / lines.length);
        const d = bars ? y.map((v, j) =>
            `M${edge(j, i)} ${down(0)}V${down(known([v])[0] ?? 0)}H${edge(j, i + 1)}V${down(0)}`)
            .join("") : path(y, (j) => across(x[j]), down);
        return h(`g.c${i % 5}`, h("path", { d, class: bars && "bars" }),
            h("path.dots", { d: d.match(/M[^ML]+h0(?!L)/g)?.join("") }));
    }
    const said = lines.map(({ name }, i) => `${name} ends at ${format(ends[i])}`);
    return figure([at >= 0 && (time ? timeText(x[at]) : (bars || x)[at]), time && " " + zone()],
        h("svg", { height, role: "img", "aria-label": `${label}: ${said.join(", ")}`,
            onpointermove, onpointerleave: () => (pointed = {}) },
        levels.map((v) => h("text.level", { x: -8, y: down(v) + "%", dy: 4 }, format(v))),
        marks.map(([v, text]) => v >= first && v <= last &&
            h("text.mark", { x: across(v) + "%", y: height + 21 }, text)),
        h("svg", SQUARE,
            h("path.rule", { d: levels.map((v) => `M0 ${down(v)}h100`).join("") }),
            at >= 0 && h("path.flat", { d: `M${across(x[at])} 0v100` }),
            lines.map(drawn)),
        lines.map(({ name, y }, i) => h(`text.c${i % 5}`, { x: "100%", dx: 8, y: names[i] + "%" },
            h("tspan", { dy: -3 }, name),
            h("tspan", { x: "100%", dx: 8, dy: 13 }, format(at < 0 ? ends[i] : y[at]))))));
}

// One series of an answer of /v1/history.
export function samples(history, of, name) {
    const y = history?.series.find((s) => s.of === of && s.name === name)?.values ?? [];
    return { x: y.map((_, i) => Date.parse(history.from) + i * history.every_ms), y };
}
