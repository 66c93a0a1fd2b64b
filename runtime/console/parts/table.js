// SPDX-License-Identifier: Apache-2.0
//
// A table with arrow-key navigation; Enter or a click opens a row. A column has a `name`,
// `cell(row)`, any of STYLES, and `sort(row)`, or `sort: true` if the rows are presorted. The sort
// order is stored in the URL of `page`.
import { at } from "../api.js";
import { bytes, count, duration, visible } from "./format.js";
import { h } from "./html.js";
import { button, empty, link, loaded } from "./ui.js";

const STYLES = ["number", "mono", "wide", "wrap", "minor"];
const ORDERS = { 1: "ascending", "-1": "descending" };
const compare = (a, b) => (a > b) - (a < b);
const styles = (column) => STYLES.filter((style) => column[style]);

function onkeydown(event) {
    const row = event.target.closest("tr"), body = event.currentTarget;
    const next = { ArrowDown: row.nextSibling, ArrowUp: row.previousSibling,
        Home: body.firstChild, End: body.lastChild }[event.key];
    if (next && !event.target.matches(":read-write, select")) next.focus();
    else if (event.key === "Enter" && event.target === row) row.click();
    else return;
    event.preventDefault();
}

export function table({ label, rows, key = (_, i) => i, columns, open, current, page, empty }) {
    if (!rows.length && empty) return empty;
    columns = columns.filter(Boolean);
    const order = page?.query.sort, sign = order?.[0] === "-" ? -1 : 1;
    const by = columns.find(({ name, sort }) => sort && [name, "-" + name].includes(order));
    if (by?.sort.call) rows = rows.toSorted((a, b) => sign * compare(by.sort(a), by.sort(b)));
    const chosen = rows.findIndex((row, i) => String(key(row, i)) === String(current));
    const heading = (column) => h("th",
        { class: styles(column), "aria-sort": column === by ? ORDERS[sign] : null },
        column.sort && page ? h("button", {
            type: "button",
            onclick: () => page.set({ sort: (order === column.name ? "-" : "") + column.name }),
        }, column.name) : column.name);
    const line = (row, i) => h("tr", {
        key: key(row, i),
        class: open && "opens",
        tabindex: i === Math.max(chosen, 0) ? 0 : -1,
        "aria-current": i === chosen,
        onclick({ target, currentTarget, detail }) {
            if (target.closest("a, button, input, label, select, summary")) return;
            if (detail && !getSelection().isCollapsed) return;
            return open ? open(row) : currentTarget.querySelector("a")?.click();
        },
    }, columns.map((column) => h("td", { class: styles(column) }, [column.cell(row, i)])));
    return h("div.table.card", h("table", { "aria-label": label },
        h("thead", h("tr", columns.map(heading))), h("tbody", { onkeydown }, rows.map(line))));
}

export const wrapped = (name, k) => wrap(name, (r) => visible(r[k] ?? "none"));

export const numeric = (name, sort, format = count, minor) =>
    ({ name, number: true, minor, sort, cell: (row) => format(sort(row)) });

export const [col, mono, wide, wrap, minor] = ["", ...STYLES.slice(1)]
    .map((style) => (name, cell) => ({ name, cell, [style]: true }));

export const lagColumns =
    [numeric("Lag", (r) => r.lag), numeric("Behind", (r) => r.lag_ms || null, duration)];

export const consumer = (r) => link(at`${r.kind}s/${r.name}`, visible(r.name));

// Marks a count as an upper bound: it is derived from offsets, and compaction leaves gaps.
export const upTo = (t) => (t.compacted && t.records ? "up to " : "");

export const retention = (t) => [t.compacted && "compacted",
    t.retention_ms !== null && duration(t.retention_ms),
    t.retention_bytes !== null && bytes(t.retention_bytes)].filter(Boolean).join(", ") || "forever";

export const brokerList = (page, label, ...more) => (page.status.broker
    ? paged(page, label, ...more)
    : empty(`${label} are on the Kafka cluster ${page.status.kafka}. ` +
        "This page shows them only when leat is the broker."));

export const pager = (page, next, suffix = "") => (page.query.after || next) && h("div.row",
    page.query.after && button("First" + suffix, () => page.set({ after: null })),
    next && button("Next" + suffix, () => page.set({ after: next })));

export function paged(page, label, none, columns) {
    const { after } = page.query;
    return loaded(page.get("/v1/" + label.toLowerCase(), { after }, 5), ({ items, next }) => [
        table({ label, rows: items, key: columns[0].sort, page, columns, empty: none }),
        pager(page, next)]);
}
