// SPDX-License-Identifier: Apache-2.0
//
// SVG line and bar charts. Paths are drawn in a stretched 100 x 100 box and labels are placed in
// percent, so nothing has to be measured. A null is a gap, and an undefined is skipped.
import { rate, time as timeText, zone, zoneOffset } from "./format.js";
import { h } from "./html.js";

const MINUTES = [1 / 60, 1 / 12, 1 / 4, 1 / 2, 1, 2, 5, 15, 30, 60, 180, 360, 720], DAY = 864e5;
const finite = (values) => values.filter((v) => v != null && isFinite(v)).map(Number);
const scale = (low, high) => (v) =>
    (high > low ? +((v - low) / (high - low) * 100).toFixed(2) : 50);

function round(least) {
    const power = 10 ** Math.floor(Math.log10(least));
    return power * [1, 2, 5, 10].find((n) => n * power >= least);
}

// Returns round tick values that cover `low` to `high`.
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

export const path = (values, x, y, on) => values.map((v, i) => (v === undefined ? ""
    : v === null || !isFinite(v) ? on = ""
    : on = on ? `L${x(i)} ${y(v)}` : `M${x(i)} ${y(v)}h0`)).join("");

// Moves label positions at least `gap` apart, within 0 to 100.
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
    const high = Math.max(0, ...finite(values));
    const d = path(values, scale(0, values.length - 1),
        (v) => Math.round(100 - v / (high || 1) * 100));
    return h("svg.spark", { ...SQUARE, class: !high && "flat", role: "img",
        "aria-label": `${label}: at most ${rate(high)}` }, h("path", { d }));
}

// The hovered plot and the pointer's x position in percent.
let hover = {};

// Renders lines, or bars if `bars` has a label for each x, starting at 1.
export function plot({ label, x, lines, bars, time = true, format = rate, height = 120 }) {
    const all = finite(lines.flatMap((line) => line.y));
    const figure = (caption, body) => h("figure.plot.card.pad",
        h("figcaption.row", h("b.grow", label), h("span.dim.small", caption)), body);
    if (!all.length) return figure("No data yet");
    const margin = bars ? 0.5 : 0, first = Math.min(...x) - margin, last = Math.max(...x) + margin;
    const toX = scale(first, last), texts = (bars || []).map((text) => text.slice(0, 12));
    // Assumes a plot of at least half the window, and about 7 pixels per character.
    const chars = Math.max(...texts.map((text) => text.length + 1));
    const every = Math.ceil(x.length * chars * 14 / innerWidth);
    const levels = ticks(Math.min(0, ...all), Math.max(0, ...all));
    const toY = (v) => scale(-levels.at(-1), -levels[0])(-v);
    const marks = bars ? x.map((v, i) => [v, texts[i]]).filter((_, i) => !(i % every))
        : time ? timeTicks(first, last) : ticks(first, last).map((v) => [v, v]);
    const gaps = hover.label === label ? x.map((v) => Math.abs(toX(v) - hover.at)) : [];
    const at = gaps.indexOf(Math.min(...gaps)), ends = lines.map(({ y }) => finite(y).at(-1));
    const names = spread(ends.map((v) => toY(v ?? 0)), Math.min(2800 / height, 100 / ends.length));
    const onpointermove = ({ clientX, currentTarget }) => {
        const { left, right } = currentTarget.getBoundingClientRect();
        hover = { label, at: scale(left, right)(clientX) };
    };
    function series({ y }, i) {
        const edge = (j, k) => toX(x[j] - 0.4 + 0.8 * k / lines.length);
        const d = bars ? y.map((v, j) =>
            `M${edge(j, i)} ${toY(0)}V${toY(finite([v])[0] ?? 0)}H${edge(j, i + 1)}V${toY(0)}`)
            .join("") : path(y, (j) => toX(x[j]), toY);
        return h(`g.c${i % 5}`, h("path", { d, class: bars && "bars" }),
            h("path.dots", { d: d.match(/M[^ML]+h0(?!L)/g)?.join("") }));
    }
    const summary = lines.map(({ name }, i) => `${name} ends at ${format(ends[i])}`);
    return figure([at >= 0 && (time ? timeText(x[at]) : (bars || x)[at]), time && " " + zone()],
        h("svg", { height, role: "img", "aria-label": `${label}: ${summary.join(", ")}`,
            onpointermove, onpointerleave: () => (hover = {}) },
        levels.map((v) => h("text.level", { x: -8, y: toY(v) + "%", dy: 4 }, format(v))),
        marks.map(([v, text]) => v >= first && v <= last &&
            h("text.mark", { x: toX(v) + "%", y: height + 21 }, text)),
        h("svg", SQUARE,
            h("path.rule", { d: levels.map((v) => `M0 ${toY(v)}h100`).join("") }),
            at >= 0 && h("path.flat", { d: `M${toX(x[at])} 0v100` }),
            lines.map(series)),
        lines.map(({ name, y }, i) => h(`text.c${i % 5}`, { x: "100%", dx: 8, y: names[i] + "%" },
            h("tspan", { dy: -3 }, name),
            h("tspan", { x: "100%", dx: 8, dy: 13 }, format(at < 0 ? ends[i] : y[at]))))));
}

// Extracts one series from a /v1/history response.
export function samples(history, of, name) {
    const y = history?.series.find((s) => s.of === of && s.name === name)?.values ?? [];
    return { x: y.map((_, i) => Date.parse(history.from) + i * history.every_ms), y };
}
