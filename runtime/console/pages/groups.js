// SPDX-License-Identifier: Apache-2.0
//
// Consumer groups: list, details and offset reset. A reset commits the previewed offsets.
import { ago, at, badge, brokerList, button, change, col, command, count, empty, field, form, h,
    head, lagColumns, link, loaded, minor, modal, note, notice, numeric, plot, plural, problem,
    readTime, request, samples, section, spark, table, visible, wide,
    zone } from "../parts/common.js";

const named = (group, options) => group[0] === "-" ? [options, "--", group] : [group, options];

// Reset targets: field label, example, and the prefix that the API expects.
const TARGETS = { "a time": ["Time", "-1h or 12:00", ""], oldest: [], newest: [],
    "an offset": ["Offset", "1830", ""], back: ["Records", "100", "-"],
    forward: ["Records", "100", "+"], "another group": ["Group", "its name", "group:"] };

const idOf = (p) => `${p.topic}:${p.partition}`;
const member = (m) => (m.member ? visible(`${m.client} at ${m.host}`) : "–");
const state = (g) => badge(g.state, g.state === "Stable" && "good");
const topic = (name) => link(at`topics/${name}`, name);
const effect = (m) => (m.again ? `rereads ${count(m.again)}`
    : m.skipped ? `skips ${count(m.skipped)}` : "none");
const lagOf = (page, g, query) => samples(
    page.get("/v1/history", { of: "group_lag", ...query }, 15).data, "group_lag", g.group);

const list = (page) => [
    head("Groups", { about: "Jobs are not groups: they store offsets with their tables." }),
    brokerList(page, "Groups", empty("No group has committed offsets."), [
        { name: "Group", wrap: true, sort: (g) => g.group,
            cell: (g) => link(at`groups/${g.group}`, visible(g.group)) },
        col("State", state), numeric("Members", (g) => g.members.length, count, true),
        minor("Topics", (g) => g.topics.map((t) => h("div", topic(t)))),
        ...lagColumns, minor("Lag over 24 h",
            (g) => spark(lagOf(page, g, { range: "24h" }).y, "Lag"))]),
    page.status.broker && command("groups")];

async function reset(g, chosen, { target, text }) {
    const path = at`/v1/groups/${g.group}/offsets`, [name, , before] = TARGETS[target];
    const to = name === "Time" ? readTime(text) : name ? before + text : target;
    if (!chosen.length) throw new Error("Select the partitions to reset.");
    if (!to) throw new Error("Enter a time like -1h, 12:00 or 2026-01-01 12:00.");
    const partitions = chosen.map(({ topic, partition }) => ({ topic, partition }));
    const plan = (await request("POST", path, { to, partitions, dry_run: true })).data;
    const isDone = await modal({
        title: `Reset ${visible(g.group)}`, verb: "Reset",
        body: [table({ label: "Preview", rows: plan.partitions, columns: [
            col("Partition", idOf), numeric("Old", (m) => m.old),
            numeric("New", (m) => m.new), col("Effect", effect)] }),
        command("groups", "reset", named(g.group, ["--to", to,
            chosen.length < g.partitions.length && chosen.map((p) => ["--topic", idOf(p)])]))],
        run: () => change("POST", path, { partitions: plan.partitions.map((m, i) =>
            ({ ...partitions[i], to: String(m.new) })) }),
    });
    if (isDone) notice(`Reset ${plural(chosen.length, "partition")}.`);
}

function detail(page) {
    const selected = new Set();
    let target = "a time", failure;
    const box = (label, partitions) => h("input", { type: "checkbox", "aria-label": label,
        checked: partitions.every((p) => selected.has(idOf(p))),
        onchange(e) {
            failure = null;
            for (const p of partitions) selected[e.target.checked ? "add" : "delete"](idOf(p));
        } });
    return (g) => {
        const { x, y } = lagOf(page, g, { group: g.group, range: page.range });
        const chosen = g.partitions.filter((p) => selected.has(idOf(p)));
        const [name, hint] = TARGETS[target];
        async function submit(values) {
            failure = null;
            await reset(g, chosen, values).catch((error) => (failure = error));
        }
        return [table({ label: "Partitions", rows: g.partitions, key: idOf, page, columns: [
            { name: box("All partitions", g.partitions), cell: (p) => box(idOf(p), [p]) },
            wide("Partition", (p) => [topic(p.topic), ":", p.partition]),
            numeric("Committed", (p) => p.committed, count, true),
            numeric("End", (p) => p.end, count, true), ...lagColumns,
            minor("Member", member),
            numeric("Last commit", (p) => p.committed_at, ago, true)] }),
        section("Reset selected partitions", form(submit,
            field("To", "target",
                { options: Object.keys(TARGETS), onchange: (e) => (target = e.target.value) }),
            name && field(name === "Time" ? `Time (${zone()})` : name, "text",
                { hint, required: true, pattern: +hint ? "\\d+" : null }),
            button("Preview", null, { changes: true })), problem(failure),
        g.members[0] &&
            note("warn", `Before a reset, stop its members: ${g.members.map(member).join(", ")}`)),
        plot({ label: "Lag", x, lines: [{ name: "records", y }] }),
        command("groups", "show", named(g.group))];
    };
}

export default function (page) {
    const { group } = page.params, view = detail(page);
    return () => {
        if (!group) return list(page);
        const response = page.get(at`/v1/groups/${group}`, {}, 2), g = response.data;
        return [head(visible(group), { up: ["groups", "Groups"], badge: g && state(g),
            about: g &&
                `${plural(g.members.length, "member")} · ${plural(g.lag, "record")} to read` }),
        loaded(response, view)];
    };
}
